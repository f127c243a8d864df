// Shows the SVG drawings of reports/src/figure, with a cursor at the current time.
"use strict";
isrlab.figures = (() => {
  const { h } = preact;
  /** A shorter drag is a click. In pixels. */
  const DRAG_MIN = 5;
  const percent = (share) => `${100 * share}%`;

  function image(drawing, alt) {
    drawing.url ??= `data:image/svg+xml,${encodeURIComponent(drawing.svg)}`;
    return h("img", { src: drawing.url, alt });
  }

  /** Calls `seek(time)` after a click on a time axis, and `zoom([from, to])` after a drag. */
  function select(down, [from, to], { seek, zoom }) {
    if (down.button !== 0) return;
    const axis = down.currentTarget;
    const { left, width } = axis.getBoundingClientRect();
    const share = ({ clientX }) => Math.max(0, Math.min(1, (clientX - left) / width));
    const shares = (event) => [share(down), share(event)].sort((a, b) => a - b);
    const shade = ([start, end]) =>
      Object.assign(axis.firstChild.style, { left: percent(start), width: percent(end - start) });
    axis.setPointerCapture(down.pointerId);
    axis.onpointermove = (event) => shade(shares(event));
    axis.onpointerup = (event) => {
      const times = shares(event).map((it) => from + it * (to - from));
      if (Math.abs(event.clientX - down.clientX) < DRAG_MIN) seek(times[0]);
      else zoom(times);
    };
    axis.onlostpointercapture = () => {
      axis.onpointermove = axis.onpointerup = null;
      shade([0, 0]);
    };
  }

  function list(figures, time, isZoomed, handlers) {
    const figure = ({ name: id, title, drawing }) => {
      const { left, right, range } = drawing;
      const now = (time - range[0]) / (range[1] - range[0]);
      const axis = h(
        "div",
        {
          class: "axis",
          style: { left: percent(left), right: percent(right) },
          onPointerDown: (event) => select(event, range, handlers),
        },
        h("span", { class: "selection" }),
        now >= 0 && now <= 1 && h("span", { class: "cursor", style: { left: percent(now) } }),
      );
      return h("figure", { id }, h("div", { class: "plot" }, image(drawing, title), axis));
    };
    const reset = h(
      "button",
      { disabled: !isZoomed, onClick: () => handlers.zoom(null) },
      "Whole run",
    );
    return [
      h("p", { class: "tools hint" }, reset, "Click a figure to choose a time. Drag to zoom in."),
      figures.map(figure),
    ];
  }

  return { image, list, percent };
})();
