// Renders the figures of reports/src/figure on a canvas, with zoom down to a single step of the leader.
// A step is one append, fetch or ISR check of a leader. A figure has panels (one for each run,
// partition or profile), a panel has subplots, and a subplot has marks (a data series with its
// style). A lane is one row of a subplot. A band shades the time in which a fault is active.
"use strict";
isrlab.figure = (() => {
  const { el, colour, select, button } = isrlab;
  const PIXELS_PER_POINT = 1.7;
  // Heights in pixels.
  const TITLE_HEIGHT = 15,
    AXIS_HEIGHT = 30;
  // A panel with more than this many steps in view counts as zoomed out.
  const STEPS_MAX = 5000;
  // The most steps that are drawn one by one, and the most that the table of steps lists.
  const DRAWN_STEPS_MAX = 400,
    ROWS_MAX = 300;

  // Number formats. Times are in milliseconds.
  const groupDigits = (text) =>
    text.replace(/^\d+/, (digits) => digits.replace(/\B(?=(\d{3})+$)/g, ","));
  const count = (value, decimals = 3) =>
    (value < 0 ? "−" : "") + groupDigits(String(Number(Math.abs(value).toFixed(decimals))));
  // The smallest duration that uses each unit, the unit's size, and its suffix.
  const UNITS = [
    [3.15576e13, 1e3 * 3.15576e10, " thousand years"],
    [6.3e10, 3.15576e10, " years"],
    [1.7e8, 8.64e7, " days"],
    [1.08e7, 3.6e6, " h"],
    [6e5, 6e4, " min"],
    [1e3, 1e3, " s"],
    [1, 1, " ms"],
    [0, 1e-3, " µs"],
  ];
  const unitOf = (ms, factor = 1) =>
    UNITS.find(([smallest]) => Math.abs(ms) >= smallest * factor) ?? UNITS.at(-1);
  const duration = (ms) => {
    if (ms === 0) return "0";
    const [, unit, name] = unitOf(ms);
    return count(ms / unit, Math.abs(ms / unit) < 100 ? 3 : 1) + name;
  };
  const formatValue = (value, unit) =>
    value === null || value === undefined
      ? "–"
      : unit === "time"
        ? duration(value)
        : unit === "share"
          ? count(value * 100, value > 0 && value < 0.1 ? 1 : 0) + " %"
          : count(value, Math.abs(value) < 10 ? 2 : 1);

  /** Reverses `delta_encode` in reports/src/figure/mod.rs. */
  const deltaDecode = ([unit, deltas]) => {
    let sum = 0;
    return deltas.map((delta) => (sum += delta * unit));
  };
  const decodeTimes = (encoded) => deltaDecode(encoded).map((ns) => ns / 1e6);
  /** Returns the index of the last element of a sorted list that is at most `value`, or −1. */
  function lastIndexAtMost(list, value) {
    let low = 0,
      high = list.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (list[middle] <= value) low = middle + 1;
      else high = middle;
    }
    return low - 1;
  }

  /** Returns the position of a value on a scale: 0 at `low`, 1 at `high`. */
  function position({ kind, low, high }, value) {
    // The third kind is symlog: linear within 1000 ms of 0, and logarithmic beyond.
    const at = (value) =>
      kind === "log"
        ? Math.log10(Math.max(value, 1e-300))
        : kind === "linear"
          ? value
          : Math.abs(value) <= 1000
            ? value / 1000
            : Math.sign(value) * (1 + Math.log10(Math.abs(value) / 1000));
    return (at(value) - at(low)) / (at(high) - at(low));
  }
  /** Returns the scale's fixed ticks, or else round ones, as pairs of value and label. */
  function ticks(scale, countMax) {
    if (scale.ticks.length > 0) return scale.ticks;
    const magnitude = Math.max(Math.abs(scale.low), Math.abs(scale.high));
    const [, divisor, unit] =
      scale.unit === "time"
        ? unitOf(magnitude, 2)
        : scale.unit === "share"
          ? [0, 0.01, " %"]
          : [0, 1, ""];
    const smallest = (scale.high - scale.low) / divisor / Math.max(1, countMax),
      power = 10 ** Math.floor(Math.log10(smallest));
    let step = [1, 2, 5, 10]
      .map((digit) => digit * power)
      .find((round) => round >= smallest * 0.999999);
    if ([6e4, 3.6e6].includes(divisor) && smallest > 1 && smallest <= 30)
      step = [2, 5, 10, 15, 30].find((round) => round >= smallest);
    if (scale.unit === "count") step = Math.max(1, step);
    const decimals = Math.max(0, -Math.floor(Math.log10(step) + 1e-9)),
      roundTicks = [];
    for (
      let i = Math.ceil(scale.low / divisor / step - 1e-9);
      i * step * divisor <= scale.high * (1 + 1e-12) + 1e-12;
      i++
    ) {
      roundTicks.push([
        i * step * divisor,
        (i < 0 ? "−" : "") +
          groupDigits(Math.abs(i * step).toFixed(decimals)) +
          (i === 0 ? "" : unit),
      ]);
    }
    return roundTicks;
  }

  const dashOf = ({ dash }) => dash.map((length) => length * PIXELS_PER_POINT);
  const widthOf = ({ shape }) => (shape === "wide" ? 5 : shape === "bar" ? 2.6 : 1.7);
  /** Draws a sample of a style for the legend. */
  function legendSymbol(style) {
    const canvas = el("canvas", { width: 52, height: 24, "aria-hidden": "true" }),
      ctx = canvas.getContext("2d");
    ctx.scale(2, 2);
    if (["line", "wide", "bar"].includes(style.shape))
      stroke(ctx, style, [
        [1, 6],
        [25, 6],
      ]);
    else if (["box", "hatch", "band"].includes(style.shape)) drawSpan(ctx, style, 1, 1, 24, 10);
    else points(ctx, style, [[13, 6]], 5);
    return canvas;
  }
  function stroke(ctx, style, path) {
    ctx.strokeStyle = colour(style.colour);
    ctx.lineWidth = widthOf(style);
    ctx.setLineDash(dashOf(style));
    ctx.lineJoin = "round";
    ctx.beginPath();
    // Points in the middle of a horizontal segment change nothing and are slow to draw.
    path.forEach(([x, y], i) => {
      if (y !== path[i - 1]?.[1] || y !== path[i + 1]?.[1]) ctx.lineTo(x, y);
    });
    ctx.stroke();
    ctx.setLineDash([]);
  }
  function drawSpan(ctx, { shape, colour: name }, x, y, width, height) {
    ctx.fillStyle = ctx.strokeStyle = colour(name);
    if (shape === "band") {
      ctx.fillRect(x, y, width, height);
      return;
    }
    ctx.globalAlpha = shape === "box" ? 0.38 : 0.14;
    ctx.fillRect(x, y, width, height);
    ctx.globalAlpha = 1;
    if (shape === "box") {
      ctx.fillRect(x, y + height - 1.5, width, 1.5);
      return;
    }
    ctx.save();
    ctx.beginPath();
    ctx.rect(x, y, width, height);
    ctx.clip();
    ctx.globalAlpha = 0.6;
    ctx.lineWidth = 0.8;
    ctx.beginPath();
    for (let at = x - height; at < x + width; at += 6) {
      ctx.moveTo(at, y + height);
      ctx.lineTo(at + height, y);
    }
    ctx.stroke();
    ctx.restore();
  }
  function points(ctx, { shape, colour: name }, centres, half) {
    ctx.fillStyle = ctx.strokeStyle = colour(name);
    ctx.lineWidth = 1.4;
    ctx.beginPath();
    for (const [x, y] of centres) {
      if (shape === "cross") {
        ctx.moveTo(x - 3, y - 3);
        ctx.lineTo(x + 3, y + 3);
        ctx.moveTo(x + 3, y - 3);
        ctx.lineTo(x - 3, y + 3);
      } else if (shape === "dot") {
        ctx.moveTo(x + 2.4, y);
        ctx.arc(x, y, 2.4, 0, 7);
      } else {
        const down = shape === "down" ? 1 : -1,
          base = y - down * half;
        ctx.moveTo(x - 4, base);
        ctx.lineTo(x + 4, base);
        ctx.lineTo(x, base + down * 7);
        ctx.closePath();
      }
    }
    if (shape === "cross") ctx.stroke();
    else ctx.fill();
  }

  /** Decodes a figure's delta-encoded series in place. */
  function decodeFigure(figure) {
    for (const panel of figure.panels) {
      for (const { data } of panel.subplots.flatMap(({ marks }) => marks))
        if (Array.isArray(data.x?.[1])) data.x = decodeTimes(data.x);
      if (panel.steps) {
        panel.steps.x = decodeTimes(panel.steps.x);
        for (const column of panel.steps.columns) column.values = deltaDecode(column.values);
      }
    }
    return figure;
  }

  class Panel {
    constructor(figure, panel, owner) {
      Object.assign(this, { figure, panel, owner });
      this.canvas = el("canvas", {
        role: "img",
        "aria-label": `${panel.title}: ${panel.summary || figure.title}`,
      });
      this.readout = el("div", { class: "readout", hidden: true });
      this.rows = el("div", {
        class: "steps",
        tabindex: "0",
        role: "region",
        "aria-label": "Steps in view",
      });
      this.summary = el("summary");
      this.details = el(
        "details",
        { hidden: true, ontoggle: () => this.fillRows() },
        this.summary,
        this.rows,
      );
      this.box = el(
        "article",
        { class: "panel" },
        el("h3", {}, panel.title, el("span", { class: "facts", text: panel.summary })),
        el("div", { class: "plot" }, this.canvas, this.readout),
        this.details,
      );
    }

    /** Returns the index range of the steps in view, or null if there are too many or some were not recorded. */
    steps() {
      const { steps } = this.panel,
        { from, to } = this.owner;
      if (!steps || !steps.spans.some(([start, end]) => start <= from + 1e-6 && to <= end + 1e-6))
        return null;
      const [first, end] = [
        lastIndexAtMost(steps.x, from - 1e-9) + 1,
        lastIndexAtMost(steps.x, to) + 1,
      ];
      return end - first <= STEPS_MAX ? { first, end } : null;
    }

    draw() {
      const { figure, panel, owner, canvas } = this,
        { from, to } = owner;
      this.stepsInView = this.steps();
      const subplots = panel.subplots.filter(
        ({ visibility }) =>
          visibility === "always" || (visibility === "zoomed-in") === Boolean(this.stepsInView),
      );
      const heights = subplots.map(
        (subplot) =>
          subplot.height * PIXELS_PER_POINT * (subplot.y.low > subplot.y.high ? 1.25 : 1),
      );
      const bandRow = panel.bands.length > 0 ? 14 : 2;
      const width = Math.max(240, canvas.parentNode.clientWidth);
      const height =
        bandRow +
        subplots.reduce(
          (sum, { title }, i) => sum + heights[i] + (title ? TITLE_HEIGHT : 0) + 6,
          0,
        ) +
        AXIS_HEIGHT;
      const ratio = devicePixelRatio || 1,
        ctx = canvas.getContext("2d");
      canvas.width = width * ratio;
      canvas.height = height * ratio;
      canvas.style.height = height + "px";
      ctx.scale(ratio, ratio);
      ctx.font = "11px system-ui, sans-serif";
      ctx.textBaseline = "middle";
      const labels = subplots
        .flatMap((subplot) => ticks(subplot.y, 4))
        .map(([, label]) => ctx.measureText(label).width);
      const left = Math.min(width * 0.35, Math.max(34, ...labels) + 10),
        right = width - 14;
      const xScale = { ...figure.x, low: from, high: to };
      const x = (value) => left + (right - left) * position(xScale, value);
      Object.assign(this, { left, right, layout: [] });
      const bottom = height - AXIS_HEIGHT;

      // Fault bands and their labels go behind everything else.
      const inView = panel.bands.map(({ name, windows }) => ({
        name,
        windows: windows.filter(([start, end]) => end >= from && start <= to),
      }));
      ctx.fillStyle = colour("band");
      for (const [start, end] of inView.flatMap(({ windows }) => windows)) {
        const [a, b] = [Math.max(left, x(start)), Math.min(right, x(end))];
        ctx.fillRect(a, 0, Math.max(1, b - a), bottom);
      }
      let freeFrom = left;
      ctx.fillStyle = colour("soft");
      for (const { name, windows } of inView
        .filter(({ windows }) => windows.length > 0)
        .sort((a, b) => a.windows[0][0] - b.windows[0][0])) {
        const size = ctx.measureText(name).width,
          at = Math.min(Math.max(x(windows[0][0]) + 2, freeFrom), right - size);
        if (at < freeFrom) break;
        ctx.fillText(name, at, 7);
        freeFrom = at + size + 10;
      }
      let y = bandRow;
      subplots.forEach((subplot, i) => {
        if (subplot.title) {
          ctx.fillStyle = colour("soft");
          ctx.fillText(subplot.title, left, y + TITLE_HEIGHT / 2 + 1);
          y += TITLE_HEIGHT;
        }
        this.drawSubplot(ctx, subplot, this.scaleOf(subplot), { x, top: y, height: heights[i] });
        this.layout.push({ subplot, top: y, height: heights[i] });
        y += heights[i] + 6;
      });

      ctx.strokeStyle = ctx.fillStyle = colour("soft");
      ctx.lineWidth = 1;
      ctx.textAlign = "center";
      ctx.beginPath();
      ctx.moveTo(left, bottom);
      ctx.lineTo(right, bottom);
      let end = -Infinity;
      for (const [value, label] of ticks(xScale, (right - left) / 80)) {
        const at = x(value),
          half = ctx.measureText(label).width / 2;
        if (at < left - 1 || at > right + 1) continue;
        ctx.moveTo(at, bottom);
        ctx.lineTo(at, bottom + 4);
        if (at - half > end + 6) {
          ctx.fillText(label, Math.min(at, width - half), bottom + 12);
          end = at + half;
        }
      }
      ctx.stroke();
      ctx.textAlign = "right";
      ctx.fillText(figure.x.title, right, bottom + 24);
      ctx.textAlign = "left";
      this.details.hidden = !this.stepsInView;
      if (this.stepsInView) {
        this.summary.textContent = `${count(this.stepsInView.end - this.stepsInView.first)} steps in view`;
        this.fillRows();
      }
      this.showCursor();
    }

    /** Returns the y scale of a subplot. After zooming, it is fitted to the data in view. */
    scaleOf({ y, marks, visibility }) {
      const { from, to, showsFullRange } = this.owner;
      if (y.ticks.length > 0 || (showsFullRange && visibility !== "zoomed-in")) return y;
      let [low, high] = [Infinity, -Infinity];
      for (const { data } of marks) {
        if (data.kind === "level" && visibility !== "zoomed-in") {
          low = Math.min(low, data.y);
          high = Math.max(high, data.y);
        }
        if (!data.x) continue;
        for (
          let i = Math.max(0, lastIndexAtMost(data.x, from));
          i < data.x.length && data.x[i] <= to;
          i++
        ) {
          const value = data.y[i];
          if (value === null) continue;
          // A lag grows until the next fetch.
          const top =
            data.interpolation === "ramp"
              ? value + Math.min(to, data.x[i + 1] ?? to) - Math.max(from, data.x[i])
              : value;
          low = Math.min(low, value);
          high = Math.max(high, top);
        }
      }
      if (low > high) return y;
      // Start at 0 for lags, but not for offsets, which are far from it.
      if (low > 0 && (high - low) * 4 > high) low = 0;
      const padding = Math.max(high - low, y.unit === "count" ? 2 : 0.02) * 0.08;
      return { ...y, low: low === 0 ? 0 : low - padding, high: high + padding };
    }

    drawSubplot(ctx, subplot, scale, { x, top, height }) {
      const { left, right } = this,
        y = (value) => top + height * (1 - position(scale, value));
      const isLanes = scale.low > scale.high,
        lane = height / Math.max(1, scale.ticks.length);
      ctx.lineWidth = 1;
      ctx.textAlign = "right";
      ticks(scale, height / 26).forEach(([value, label], i) => {
        const at = y(value);
        ctx.strokeStyle = colour("grid");
        ctx.beginPath();
        if (!isLanes) {
          ctx.moveTo(left, at);
          ctx.lineTo(right, at);
          ctx.stroke();
        }
        const laneMark =
          isLanes && subplot.marks.find(({ data }) => data.kind === "spans" && data.lane === i);
        ctx.fillStyle = colour(laneMark ? laneMark.style.colour : "soft");
        if (lane > 9 || !isLanes) ctx.fillText(label, left - 6, at);
      });
      ctx.textAlign = "left";
      ctx.save();
      ctx.beginPath();
      ctx.rect(left - 1, top - 4, right - left + 2, height + 8);
      ctx.clip();
      for (const { style, data } of subplot.marks)
        this.drawMark(ctx, style, data, { x, y, top, height, lane });
      if (isLanes && this.stepsInView) this.drawSteps(ctx, { x, top, lane });
      ctx.restore();
    }

    drawMark(ctx, style, data, { x, y, top, height, lane }) {
      const { from, to } = this.owner,
        { left, right } = this;
      if (data.kind === "level")
        stroke(ctx, style, [
          [left, y(data.y)],
          [right, y(data.y)],
        ]);
      if (data.kind === "spans") {
        const [spanTop, spanHeight] =
          data.lane === null ? [top, height] : [top + lane * data.lane + 2, lane - 4];
        for (const [start, end] of data.spans) {
          if (end < from || start > to) continue;
          const [a, b] = [Math.max(left - 20, x(start)), Math.min(right + 20, x(end))];
          if (style.shape === "bar")
            stroke(ctx, style, [
              [a, spanTop + spanHeight / 2],
              [b, spanTop + spanHeight / 2],
            ]);
          else
            drawSpan(
              ctx,
              style,
              a,
              spanTop,
              Math.max(style.shape === "hatch" ? 1.5 : 0, b - a),
              spanHeight,
            );
        }
      }
      if (data.kind === "points") {
        const first = lastIndexAtMost(data.x, from - (to - from) * 0.01) + 1,
          end = lastIndexAtMost(data.x, to + (to - from) * 0.01) + 1;
        if (end - first > 3000 && !["dot", "cross"].includes(style.shape)) return;
        points(
          ctx,
          style,
          data.x.slice(first, end).map((at, i) => [x(at), y(data.y[first + i])]),
          lane / 2 - 1,
        );
      }
      if (data.kind === "between") {
        ctx.fillStyle = colour(style.colour);
        ctx.globalAlpha = 0.18;
        ctx.beginPath();
        data.x.forEach((at, i) => ctx.lineTo(x(at), y(data.high[i])));
        for (let i = data.x.length - 1; i >= 0; i--) ctx.lineTo(x(data.x[i]), y(data.low[i]));
        ctx.fill();
        ctx.globalAlpha = 1;
      }
      if (data.kind !== "line") return;
      let path = [];
      const flush = () => {
        if (path.length > 0) stroke(ctx, style, path);
        path = [];
      };
      const begin = Math.max(0, lastIndexAtMost(data.x, from)),
        stop = Math.min(data.x.length, lastIndexAtMost(data.x, to) + 2);
      for (let i = begin; i < stop; i++) {
        const value = data.y[i],
          next = data.x[i + 1] ?? (data.interpolation === "linear" ? data.x[i] : to);
        if (value === null) {
          flush();
          continue;
        }
        path.push([x(data.x[i]), y(value)]);
        if (data.interpolation !== "linear")
          path.push([x(next), y(data.interpolation === "ramp" ? value + next - data.x[i] : value)]);
      }
      flush();
      if (data.x.length <= 30 && data.interpolation === "linear") {
        points(
          ctx,
          { ...style, shape: "dot" },
          data.x
            .map((at, i) => [x(at), data.y[i]])
            .filter(([, v]) => v !== null)
            .map(([at, v]) => [at, y(v)]),
          0,
        );
      }
    }

    /** Draws a tick for each step, labelled with its fetch offset or number of records if there is space. */
    drawSteps(ctx, { x, top, lane }) {
      const { steps } = this.panel,
        { first, end } = this.stepsInView,
        freeFrom = [];
      if (end - first > DRAWN_STEPS_MAX) return;
      for (let i = first; i < end; i++) {
        const [name, row, tint] = steps.kinds[steps.kind[i]],
          at = x(steps.x[i]),
          laneTop = top + lane * row;
        ctx.strokeStyle = colour(tint);
        ctx.lineWidth = 1.2;
        ctx.beginPath();
        ctx.moveTo(at, laneTop + 1);
        ctx.lineTo(at, laneTop + lane - 1);
        ctx.stroke();
        const text = name.startsWith("fetch")
          ? String(steps.columns[0].values[i])
          : name === "append"
            ? "+" + steps.columns[1].values[i]
            : name;
        if (at <= (freeFrom[row] ?? -Infinity)) continue;
        const size = ctx.measureText(text).width;
        ctx.globalAlpha = 0.85;
        ctx.fillStyle = colour("paper");
        ctx.fillRect(at + 1.5, laneTop + lane / 2 - 6, size + 4, 12);
        ctx.globalAlpha = 1;
        ctx.fillStyle = colour("ink");
        ctx.fillText(text, at + 3, laneTop + lane / 2);
        freeFrom[row] = at + size + 8;
      }
    }

    /** Returns the title and formatted value of each column for step `i`. Only fetches have an offset and a lag. */
    values(i) {
      const { steps } = this.panel,
        isFetch = steps.kinds[steps.kind[i]][0].startsWith("fetch");
      return steps.columns.map(({ title, unit, values }, n) => ({
        title,
        text:
          values[i] < 0 || (!isFetch && (n === 0 || n === 4)) ? "" : formatValue(values[i], unit),
      }));
    }
    // Returns the index of the step in view that is closest to the time `at`.
    nearest(at) {
      const { x } = this.panel.steps,
        { first, end } = this.stepsInView;
      let i = Math.max(first, Math.min(end - 1, lastIndexAtMost(x, at)));
      if (i + 1 < end && x[i + 1] - at < at - x[i]) i++;
      return i;
    }

    /** Shows the cursor, and a tooltip with the values at its time. */
    showCursor() {
      const { panel, owner, readout, left, right } = this,
        at = owner.cursor;
      readout.hidden = at === null || at < owner.from || at > owner.to;
      if (readout.hidden) return;
      const cursorX = left + ((right - left) * (at - owner.from)) / (owner.to - owner.from);
      const step =
        this.stepsInView && this.stepsInView.end > this.stepsInView.first ? this.nearest(at) : null;
      const decimals = owner.to - owner.from < 1000 ? 6 : 3;
      const lines = [
        el("b", {
          text: `${((step === null ? at : panel.steps.x[step]) / 1000).toFixed(decimals)} s`,
        }),
      ];
      if (step !== null) {
        lines.push(el("p", { text: panel.steps.kinds[panel.steps.kind[step]][0] }));
        for (const { title, text } of this.values(step))
          if (text) lines.push(el("p", { text: `${title} ${text}` }));
        this.rows.querySelector("tr.now")?.classList.remove("now");
        const row = this.details.open && this.rows.querySelector(`tr[data-step="${step}"]`);
        if (row) {
          row.classList.add("now");
          this.rows.scrollTop = row.offsetTop - this.rows.clientHeight / 2;
        }
      }
      const inside = ([from, to]) =>
        from <= at && at <= Math.max(to, from + (owner.to - owner.from) / 200);
      for (const { subplot } of this.layout) {
        const readings = subplot.marks
          .map(({ name, style, data }) => {
            if (!name) return null;
            if (data.kind === "spans")
              return data.lane === null && data.spans.some(inside) ? [style, name] : null;
            if (!data.x || ["down", "up"].includes(style.shape)) return null;
            const i = lastIndexAtMost(data.x, at),
              value = data.y[i];
            if (data.kind === "points") {
              const near = [i, i + 1].find(
                (i) => Math.abs(data.x[i] - at) < (owner.to - owner.from) / 150,
              );
              return near === undefined
                ? null
                : [style, `${name}: ${formatValue(data.y[near], subplot.y.unit)}`];
            }
            if (i < 0 || value === null) return null;
            return [
              style,
              `${name}: ${formatValue(data.interpolation === "ramp" ? value + at - data.x[i] : value, subplot.y.unit)}`,
            ];
          })
          .filter(Boolean);
        // Group lanes by state: `in the ISR: broker 1, broker 3`.
        const lanes = new Map();
        for (const { name, data } of subplot.marks)
          if (data.lane >= 0 && data.spans?.some(([from, to]) => from <= at && at < to)) {
            lanes.set(name, [...(lanes.get(name) ?? []), subplot.y.ticks[data.lane][1]]);
          }
        lines.push(
          ...[...lanes].map(([name, labels]) => el("p", { text: `${name}: ${labels.join(", ")}` })),
        );
        if (readings.length > 0 && subplot.title && step === null)
          lines.push(el("i", { text: subplot.title }));
        if (step === null)
          lines.push(
            ...readings.map(([style, text]) =>
              el(
                "p",
                {},
                el("span", { class: "swatch", style: `background:${colour(style.colour)}` }),
                text,
              ),
            ),
          );
      }
      for (const { name, windows } of panel.bands)
        if (windows.some(inside)) lines.push(el("p", { text: name }));
      readout.replaceChildren(
        el("span", { class: "cursor", style: `left:${cursorX}px` }),
        el(
          "div",
          {
            class: cursorX > (left + right) / 2 ? "tip before" : "tip",
            style:
              cursorX > (left + right) / 2
                ? `right:calc(100% - ${cursorX - 8}px)`
                : `left:${cursorX + 8}px`,
          },
          ...lines,
        ),
      );
    }

    fillRows() {
      if (!this.details.open || !this.stepsInView) return;
      const { steps } = this.panel,
        { first, end } = this.stepsInView,
        shown = Math.min(end, first + ROWS_MAX),
        rows = [];
      for (let i = first; i < shown; i++) {
        const [name, , tint] = steps.kinds[steps.kind[i]];
        rows.push(
          el(
            "tr",
            { "data-step": i },
            el("td", { class: "num", text: (steps.x[i] / 1000).toFixed(6) + " s" }),
            el(
              "td",
              {},
              el("span", { class: "swatch", style: `background:${colour(tint)}` }),
              name,
            ),
            ...this.values(i).map(({ text }) => el("td", { class: "num", text })),
          ),
        );
      }
      const heads = ["time", "step", ...steps.columns.map(({ title }) => title)];
      this.rows.replaceChildren(
        el(
          "table",
          {},
          el(
            "thead",
            {},
            el(
              "tr",
              {},
              ...heads.map((text, i) =>
                el("th", { scope: "col", class: i === 1 ? null : "num", text }),
              ),
            ),
          ),
          el("tbody", {}, ...rows),
        ),
        shown < end
          ? el("p", { class: "hint", text: `The first ${ROWS_MAX}: zoom in for the others.` })
          : "",
      );
    }
  }

  const renderLegend = (entries) =>
    el(
      "ul",
      { class: "legend" },
      ...entries.map(({ text, style }) => el("li", {}, legendSymbol(style), text)),
    );

  class Figure {
    constructor(host, figure) {
      Object.assign(this, {
        host,
        figure,
        fullRange: [figure.x.low, figure.x.high],
        cursor: null,
        selected: {},
        listeners: new AbortController(),
      });
      [this.from, this.to] = this.fullRange;
      // Only a time axis can be zoomed.
      this.isZoomable =
        figure.x.kind === "linear" && figure.x.unit === "time" && figure.x.ticks.length === 0;
      this.choices = {};
      for (const { choices } of figure.panels)
        for (const [name, value] of choices) {
          (this.choices[name] ??= []).includes(value) || this.choices[name].push(value);
          this.selected[name] ??= value;
        }
      this.range = el("span", { class: "range", "aria-live": "polite" });
      this.view = el("div", { class: "view" });
      this.overview = el("div", { class: "overview", hidden: !this.isZoomable }, this.view);
      this.panels = el("div");
      this.isrChanges = () =>
        [
          ...new Set(
            this.visiblePanels
              .flatMap(({ panel }) => panel.subplots)
              .flatMap(({ marks }) => marks)
              .filter(({ style }) => ["down", "up"].includes(style.shape))
              .flatMap(({ data }) => data.x),
          ),
        ].sort((a, b) => a - b);
      host.append(
        el(
          "div",
          { class: "tools" },
          ...Object.entries(this.choices)
            .filter(([, values]) => values.length > 1)
            .map(([name, values]) =>
              select(
                name,
                values.map((value) => [value, value]),
                this.selected[name],
                (value) => this.selectChoice(name, value),
              ),
            ),
          ...(this.isZoomable
            ? [
                button("−", "Zoom out (−)", () => this.zoom(2)),
                button("+", "Zoom in (+)", () => this.zoom(0.5)),
                button("◀", "Earlier (Page up)", () => this.pan(-0.5)),
                button("▶", "Later (Page down)", () => this.pan(0.5)),
                (this.reset = button("Whole run", "The whole run (Home)", () =>
                  this.set(...this.fullRange),
                )),
                (this.previous = button("◀ ISR change", "The ISR change before (p)", () =>
                  this.goToIsrChange(-1),
                )),
                (this.next = button("ISR change ▶", "The next ISR change (n)", () =>
                  this.goToIsrChange(1),
                )),
                this.range,
              ]
            : []),
        ),
        this.overview,
        (this.legendElement = this.legend()),
        this.panels,
      );
      if (this.isZoomable) this.listen();
      this.build();
      let width = host.clientWidth;
      this.resizes = new ResizeObserver(() => {
        if (host.clientWidth !== width) {
          width = host.clientWidth;
          this.draw();
        }
      });
      this.resizes.observe(host);
      isrlab.onRepaint(() => {
        if (!host.isConnected) return;
        const legend = this.legend();
        this.legendElement.replaceWith(legend);
        this.legendElement = legend;
        this.build();
      }, this.listeners);
    }
    /** Removes the listeners that would keep a replaced figure in memory. */
    close() {
      this.listeners.abort();
      this.resizes.disconnect();
    }
    /** Builds the figure's legend, plus an entry for each line that has no other label. */
    legend() {
      const { legend: entries, panels } = this.figure,
        subplots = panels.flatMap(({ subplots }) => subplots),
        lines = new Map();
      const existingLabels = [
        ...entries.map(({ text }) => text),
        ...subplots.flatMap(({ y }) => y.ticks.map(([, label]) => label)),
      ];
      for (const { name, style, data } of subplots.flatMap(({ marks }) => marks)) {
        if (data.kind === "line" && name && !existingLabels.some((text) => text.startsWith(name)))
          lines.set(name, style);
      }
      return renderLegend([...entries, ...[...lines].map(([text, style]) => ({ text, style }))]);
    }
    get showsFullRange() {
      return this.to - this.from >= (this.fullRange[1] - this.fullRange[0]) * 0.999999;
    }

    selectChoice(name, value) {
      this.selected[name] = value;
      for (const box of this.host.querySelectorAll(".tools select"))
        if (box.parentNode.firstChild.textContent === name) box.value = value;
      this.build();
    }
    build() {
      const shown = this.figure.panels.filter(({ choices }) =>
        choices.every(([name, value]) => this.selected[name] === value),
      );
      this.visiblePanels = shown.map((panel) => new Panel(this.figure, panel, this));
      this.panels.replaceChildren(...this.visiblePanels.map(({ box }) => box));
      if (this.isZoomable) this.previous.hidden = this.next.hidden = this.isrChanges().length === 0;
      this.draw();
    }
    draw() {
      this.visiblePanels.forEach((panel) => panel.draw());
      const { from, to, fullRange, host } = this,
        length = fullRange[1] - fullRange[0];
      host.dataset.from = from / 1000;
      host.dataset.to = to / 1000;
      host.dataset.exact = this.visiblePanels.some(({ stepsInView }) => stepsInView);
      if (!this.isZoomable) return;
      const seconds = (ms) => (ms / 1000).toFixed(to - from < 1000 ? 4 : 1);
      this.range.textContent = this.showsFullRange ? "" : `${seconds(from)} to ${seconds(to)} s`;
      this.reset.disabled = this.showsFullRange;
      this.overview.hidden = this.showsFullRange;
      this.view.style.left = `${(100 * (from - fullRange[0])) / length}%`;
      this.view.style.width = `max(6px, ${(100 * (to - from)) / length}%)`;
    }

    /** Shows a range of x, clamped to the figure's. */
    set(from, to) {
      const [start, end] = this.fullRange,
        width = Math.max(Math.min(0.02, end - start), Math.min(to - from, end - start));
      this.from = Math.max(start, Math.min((from + to - width) / 2, end - width));
      this.to = this.from + width;
      this.draw();
    }
    // Multiplies the view's width by `factor`, and keeps the time `at` in place.
    zoom(factor, at = this.cursor ?? (this.from + this.to) / 2) {
      this.set(at - (at - this.from) * factor, at + (this.to - at) * factor);
    }
    // Moves the view by a fraction of its width. A negative `share` moves to earlier times.
    pan(share) {
      const by = (this.to - this.from) * share;
      this.set(this.from + by, this.to + by);
    }
    setCursor(at) {
      this.host.classList.toggle("pinned", at !== null && at === this.pinned);
      this.cursor = at;
      this.visiblePanels.forEach((panel) => panel.showCursor());
    }
    /** Pins the cursor to a time. It returns there when the pointer leaves the figure. */
    pinCursor(at) {
      this.pinned = at;
      this.setCursor(at);
    }

    /** Zooms in on a time until single steps are visible. */
    zoomTo(at) {
      const steps = this.visiblePanels
        .map(({ panel }) => panel.steps)
        .find((steps) => steps?.spans.some(([from, to]) => from <= at && at <= to));
      const i = steps ? lastIndexAtMost(steps.x, at) : -1,
        near = (this.fullRange[1] - this.fullRange[0]) / 400;
      if (i < 0) this.set(at - near, at + near);
      else this.set(steps.x[Math.max(0, i - 26)], steps.x[Math.min(steps.x.length - 1, i + 14)]);
      this.setCursor(at);
    }
    goToIsrChange(direction) {
      const isrChanges = this.isrChanges(),
        isInView = this.cursor !== null && this.cursor >= this.from && this.cursor <= this.to;
      const from = this.showsFullRange
        ? direction > 0
          ? -1
          : Infinity
        : isInView
          ? this.cursor
          : (this.from + this.to) / 2;
      const target =
        direction > 0
          ? isrChanges.find((at) => at > from + 1e-6)
          : isrChanges.filter((at) => at < from - 1e-6).pop();
      if (target !== undefined) this.zoomTo(target);
    }
    /** Moves the cursor to the next step if steps are visible, and otherwise by 1 % of the view. */
    moveCursor(direction) {
      const at = this.cursor ?? (this.from + this.to) / 2,
        stepTimes = this.visiblePanels.find(({ stepsInView }) => stepsInView)?.panel.steps.x;
      const next =
        stepTimes?.[lastIndexAtMost(stepTimes, at + direction * 1e-7) + (direction > 0 ? 1 : 0)];
      const target = Math.max(
        this.fullRange[0],
        Math.min(next ?? at + (direction * (this.to - this.from)) / 100, this.fullRange[1]),
      );
      const half = (this.to - this.from) / 2;
      if (target < this.from || target > this.to) this.set(target - half, target + half);
      this.setCursor(target);
    }

    listen() {
      const { panels, overview, host } = this,
        KEYS = {
          "+": () => this.zoom(0.5),
          "=": () => this.zoom(0.5),
          "-": () => this.zoom(2),
          Home: () => this.set(...this.fullRange),
          ArrowLeft: () => this.moveCursor(-1),
          ArrowRight: () => this.moveCursor(1),
          PageUp: () => this.pan(-0.5),
          PageDown: () => this.pan(0.5),
          n: () => this.goToIsrChange(1),
          p: () => this.goToIsrChange(-1),
        };
      host.tabIndex = 0;
      host.addEventListener("keydown", (event) => {
        if (
          event.ctrlKey ||
          event.metaKey ||
          event.altKey ||
          event.target.closest("select, .steps") ||
          !KEYS[event.key]
        )
          return;
        event.preventDefault();
        KEYS[event.key]();
      });
      const timeAt = (event) => {
        const { left, right } = this.visiblePanels[0],
          box = this.visiblePanels[0].canvas.getBoundingClientRect();
        return (
          this.from + ((this.to - this.from) * (event.clientX - box.left - left)) / (right - left)
        );
      };
      const touches = new Map();
      let start = null,
        pinch = null;
      const selection = el("span", { class: "selection", hidden: true });
      panels.addEventListener("pointerdown", (event) => {
        if (event.target.tagName !== "CANVAS") return;
        touches.set(event.pointerId, event);
        if (touches.size === 2) {
          start = null;
          selection.hidden = true;
          pinch = [...touches.values()].map((touch) => ({ at: timeAt(touch), x: touch.clientX }));
        } else if (event.button === 0) {
          start = { at: timeAt(event), x: event.clientX, id: event.pointerId };
          event.target.after(selection);
        }
      });
      panels.addEventListener("pointermove", (event) => {
        if (touches.has(event.pointerId)) touches.set(event.pointerId, event);
        if (pinch && touches.size === 2) {
          // The two times stay under the two fingers.
          const [a, b] = [...touches.values()].map((touch) => touch.clientX),
            { left, right, canvas } = this.visiblePanels[0];
          if (Math.abs(b - a) < 10) return;
          const scale = (pinch[1].at - pinch[0].at) / (b - a),
            edge = canvas.getBoundingClientRect().left + left;
          this.set(
            pinch[0].at - (a - edge) * scale,
            pinch[0].at + (edge + right - left - a) * scale,
          );
          return;
        }
        if (event.target.tagName === "CANVAS") this.setCursor(timeAt(event));
        if (!start || event.pointerType === "touch") return;
        const edge = selection.parentNode.getBoundingClientRect().left;
        selection.hidden = Math.abs(event.clientX - start.x) < 4;
        selection.style.left = `${Math.min(event.clientX, start.x) - edge}px`;
        selection.style.width = `${Math.abs(event.clientX - start.x)}px`;
      });
      const end = (event) => {
        touches.delete(event.pointerId);
        if (touches.size < 2) pinch = null;
        if (start && event.pointerType !== "touch" && Math.abs(event.clientX - start.x) >= 4) {
          const at = timeAt(event);
          this.set(Math.min(at, start.at), Math.max(at, start.at));
        } else if (start) host.dispatchEvent(new CustomEvent("timeselected", { detail: start.at }));
        start = null;
        selection.hidden = true;
      };
      addEventListener("pointerup", end, this.listeners);
      addEventListener("pointercancel", end, this.listeners);
      panels.addEventListener("pointerleave", () => this.setCursor(this.pinned ?? null));
      panels.addEventListener("dblclick", () => this.set(...this.fullRange));
      panels.addEventListener(
        "wheel",
        (event) => {
          const isZoom = event.ctrlKey || event.metaKey,
            isPan = event.shiftKey || Math.abs(event.deltaX) > Math.abs(event.deltaY);
          if (!isZoom && !isPan) return;
          event.preventDefault();
          if (isZoom)
            this.zoom(Math.exp(Math.max(-1, Math.min(1, event.deltaY / 200))), timeAt(event));
          else this.pan((event.deltaX || event.deltaY) / 600);
        },
        { passive: false },
      );
      overview.addEventListener("pointerdown", (event) => {
        overview.setPointerCapture(event.pointerId);
        const drag = (event) => {
          const box = overview.getBoundingClientRect(),
            half = (this.to - this.from) / 2;
          const at =
            this.fullRange[0] +
            ((this.fullRange[1] - this.fullRange[0]) * (event.clientX - box.left)) / box.width;
          this.set(at - half, at + half);
        };
        drag(event);
        overview.addEventListener("pointermove", drag);
        overview.addEventListener(
          "pointerup",
          () => overview.removeEventListener("pointermove", drag),
          { once: true },
        );
      });
    }
  }

  const figures = new Map();
  for (const host of document.querySelectorAll("[data-figure]")) {
    figures.set(
      host.dataset.figure,
      new Figure(host, decodeFigure(JSON.parse(host.nextElementSibling.textContent))),
    );
  }
  // A click on a time in a table zooms the timeline to it.
  document.addEventListener("click", (event) => {
    const button = event.target.closest("button[data-time]"),
      timeline = figures.get("timeline");
    if (!button || !timeline) return;
    const partition = [...button.closest("tr").cells]
      .map(({ textContent }) => textContent)
      .find((text) => timeline.choices.partition?.includes(text));
    if (partition && partition !== timeline.selected.partition)
      timeline.selectChoice("partition", partition);
    timeline.zoomTo(Number(button.dataset.time));
    timeline.host.scrollIntoView();
  });
  return { Figure, decodeFigure, lastIndexAtMost, formatValue, duration };
})();
