// Builds the virtual DOM of the faults' bars below the slider, and of the form for one fault.
// `run` is the latest successful response to a run request, with the outline of the latest text.
// `handlers` has the functions `select`, `set`, `move`, `remove` and `endNow`, which take the name of a fault first.
"use strict";
isrlab.faultEditor = (() => {
  const { h } = preact;
  const { seconds, tomlDuration, duration } = isrlab.format;

  const ROWS_MAX = 4;
  /** In pixels: the narrowest bar, and the space between its edge and its label, as in play.css. */
  const BAR_WIDTH_MIN = 10;
  const LABEL_GAP = 6;
  const LABEL_FONT_SIZE = "0.72rem";
  /** The milliseconds by which a drag or an arrow key moves a fault. */
  const DRAG_STEP = 100;
  const KEY_STEP = 1000;

  const button = (text, title, attributes) =>
    h("button", { type: "button", title, "aria-label": title, ...attributes }, text);

  /** A fault that waits for an event or a message begins later than `at`. */
  const start = (run, { name, at }) => run.fault_starts_ms?.[name] ?? at;

  const ruler = document.createElement("canvas").getContext("2d");

  /**
   * Places a label inside its bar, or else after it, or else before it. All values are pixels.
   * `indent` moves it from the inside, and `from` and `until` are the ends of both together.
   */
  function placeLabel(label, left, right, trackWidth) {
    const width = ruler.measureText(label).width + 2 * LABEL_GAP;
    if (left + width <= right) return { indent: 0, from: left, until: right };
    if (right + width <= trackWidth || left < width)
      return { indent: right - left, from: left, until: right + width };
    return { indent: -width, from: left - width, until: right };
  }

  /** Returns a row for each place: the first that is free, or else the one that is free soonest. */
  function assignRows(places) {
    const freeFrom = new Array(ROWS_MAX).fill(0);
    return places.map(({ from, until }) => {
      const soonest = Math.max(from, Math.min(...freeFrom));
      const row = freeFrom.findIndex((x) => x <= soonest);
      freeFrom[row] = until;
      return row;
    });
  }

  /** Whether a bar is being dragged. The click that ends a drag must not deselect it. */
  let isDragging = false;

  /** Moves a fault, or changes its length if the pointer is on its right end. */
  function drag({ clientX: startX, currentTarget: bar, pointerId }, run, fault, { set, select }) {
    const { name, at, length, length_key } = fault;
    const isResize = length > 0 && bar.getBoundingClientRect().right - startX < 8;
    const msPerPixel = run.duration_ms / bar.parentNode.clientWidth;
    let shift = null;
    bar.setPointerCapture(pointerId);
    bar.onpointermove = ({ clientX }) => {
      isDragging ||= Math.abs(clientX - startX) >= 3;
      const next = Math.round(((clientX - startX) * msPerPixel) / DRAG_STEP) * DRAG_STEP;
      if (!isDragging || next === shift) return;
      const continuesDrag = shift !== null;
      shift = next;
      const start = Math.max(0, Math.min(run.duration_ms - DRAG_STEP, at + shift));
      const [key, ms] = isResize
        ? [length_key, Math.max(DRAG_STEP, length + shift)]
        : ["at", start];
      set(name, key, tomlDuration(ms), continuesDrag);
    };
    bar.onlostpointercapture = () => {
      bar.onpointermove = null;
      if (!isDragging) return;
      select(name);
      setTimeout(() => (isDragging = false));
    };
  }

  function onKey(event, name, { move, select, remove }) {
    const shift = { ArrowLeft: -KEY_STEP, ArrowRight: KEY_STEP }[event.key];
    if (event.key === "Delete") remove(name);
    // With Alt, the arrow keys are the browser's Back and Forward.
    if (!shift || event.altKey) return;
    event.preventDefault();
    select(name);
    move(name, shift);
  }

  /** `track` is the element that will contain the bars. */
  function bars(run, selected, handlers, track) {
    const { duration_ms: end, outline } = run;
    const trackWidth = track.clientWidth;
    ruler.font = `${LABEL_FONT_SIZE} ${getComputedStyle(track).fontFamily}`;

    const label = ({ name }) =>
      run.ineffective_faults.includes(name) ? `no effect: ${name}` : name;
    const x = (time) => (trackWidth * Math.min(time, end)) / end;
    const places = outline.faults.map((fault) => {
      const from = start(run, fault);
      const right = Math.max(x(from + (fault.length ?? Infinity)), x(from) + BAR_WIDTH_MIN);
      return placeLabel(label(fault), x(from), right, trackWidth);
    });
    const rows = assignRows(places);
    // Many labels would cover each other, so each is cut off at the end of its bar.
    const isCrowded = rows.length > 2 * ROWS_MAX;

    const style = (from, until, row) => ({
      // A fault that starts too late must still be in reach.
      left: `${(100 * Math.min(from, end)) / end}%`,
      width: `${(100 * Math.max(0, Math.min(until, end) - from)) / end}%`,
      "--row": row,
      "--rows": Math.max(1, ...rows) + 1,
    });
    const bar = (fault, index) => {
      const { name, length } = fault;
      const from = start(run, fault);
      const textIndent = `${isCrowded ? 0 : places[index].indent}px`;
      const timing = `starts at ${seconds(from)}${length ? `, lasts ${duration(length)}` : ""}`;
      return button(
        label(fault),
        `${name}: ${timing}. Drag it or its end, or select it to edit it`,
        {
          key: name,
          class: isCrowded && "crowded",
          style: { ...style(from, from + (length ?? Infinity), rows[index]), textIndent },
          "aria-pressed": selected === name,
          onClick: () => isDragging || handlers.select(selected === name ? null : name),
          onPointerDown: (event) => drag(event, run, fault, handlers),
          onKeyDown: (event) => onKey(event, name, handlers),
        },
      );
    };
    const repetition = (window) => h("span", { class: "repetition", style: style(...window, 0) });
    return [outline.faults.map(bar), run.fault_repetitions_ms.map(repetition)];
  }

  function form({ name, at, length, length_key }, { set, remove, endNow }) {
    function field(label, key, ms) {
      const onChange = ({ target }) => {
        // A number without a unit is in seconds.
        const text = target.value.replaceAll(" ", "");
        set(name, key, /^[\d.]+$/.test(text) ? `${text}s` : text);
      };
      // A time that is complete must survive a reload, also while its field has the focus.
      const onInput = (event) => /^[\d.]+ ?m?s$/.test(event.target.value) && onChange(event);
      const value = ms === null ? "" : tomlDuration(ms);
      return h("label", {}, `${label} `, h("input", { value, onChange, onInput }));
    }
    const endTitle = "End the fault, or restart the broker, at the current time";
    return [
      h("b", {}, name),
      length !== 0 && button("End now", endTitle, { onClick: () => endNow(name) }),
      button("Delete", `Delete the fault ${name}`, { onClick: () => remove(name) }),
      field("starts at", "at", at),
      length !== 0 && field(length_key === "for" ? "lasts" : "restarts after", length_key, length),
    ];
  }

  return { start, bars, form };
})();
