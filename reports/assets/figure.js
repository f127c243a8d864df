// Shows the figures of reports/src/figure on a canvas, with zoom down to a single step of the leader.
// Rust decides how they look: page.rs sends the markup, and layer.rs the layers of each mark. This
// script projects the data into the view and handles input. Lengths on the canvas are in points.
"use strict";
isrlab.figure = (() => {
  const { el, colour } = isrlab;
  // A panel with more than this many steps in view counts as zoomed out.
  const STEPS_MAX = 5000;
  // The most steps that are drawn one by one, and the most that the table of steps lists.
  const DRAWN_STEPS_MAX = 400,
    ROWS_MAX = 300;
  const COMPACT_MARGIN_PX = 84;
  const clamp = (value, low, high) => Math.max(low, Math.min(value, high));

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
  function formatValue(value, unit) {
    if (value === null || value === undefined) return "–";
    if (unit === "time") return duration(value);
    if (unit === "share") return count(value * 100, value > 0 && value < 0.1 ? 1 : 0) + " %";
    return count(value, Math.abs(value) < 10 ? 2 : 1);
  }

  /** Reverses `delta_encode` in reports/src/figure/mod.rs. */
  const deltaDecode = ([unit, deltas]) => {
    let sum = 0;
    return deltas.map((delta) => (sum += delta * unit));
  };
  /** Returns a copy of a series whose `x` is a plain list. */
  const decodeTimes = (data) =>
    Array.isArray(data?.x?.[1]) ? { ...data, x: deltaDecode(data.x).map((ns) => ns / 1e6) } : data;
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

  // The transform of each `ScaleKind`.
  const TRANSFORMS = {
    linear: (value) => value,
    log: (value) => Math.log10(Math.max(value, 1e-300)),
    symlog: (ms) =>
      Math.abs(ms) <= 1000 ? ms / 1000 : Math.sign(ms) * Math.log10(Math.abs(ms) / 100),
  };
  /** Returns a function that maps a scale's values to the coordinates from `start` to `end`. */
  function projection({ kind, low, high }, start, end) {
    const at = TRANSFORMS[kind];
    return (value) => start + ((end - start) * (at(value) - at(low))) / (at(high) - at(low));
  }
  /** Returns the scale's fixed ticks, or else round ones, as pairs of value and label. */
  function ticks({ ticks, low, high, unit }, countMax) {
    if (ticks.length > 0) return ticks;
    const time = unitOf(Math.max(-low, high), 2).slice(1),
      [divisor, suffix] = { time, share: [0.01, " %"], count: [1, ""] }[unit];
    const smallest = Math.max(
      (high - low) / divisor / Math.max(1, countMax),
      unit === "count" ? 1 : 0,
    );
    const isSexagesimal = [6e4, 3.6e6].includes(divisor) && smallest > 1 && smallest <= 30,
      power = 10 ** Math.floor(Math.log10(smallest));
    const step = (
      isSexagesimal ? [2, 5, 10, 15, 30] : [1, 2, 5, 10].map((digit) => digit * power)
    ).find((round) => round >= smallest * 0.999999);
    const decimals = Math.max(0, -Math.floor(Math.log10(step) + 1e-9)),
      round = [];
    for (let i = Math.ceil(low / divisor / step - 1e-9); i <= high / divisor / step + 1e-9; i++) {
      const digits = groupDigits(Math.abs(i * step).toFixed(decimals));
      round.push([i * step * divisor, (i < 0 ? "−" : "") + digits + (i === 0 ? "" : suffix)]);
    }
    return round;
  }

  /** Returns the value of a line at the time `at`, given the index of the point before it. */
  const valueAt = ({ x, y, interpolation }, i, at) =>
    y[i] + (interpolation === "ramp" ? at - x[i] : 0);

  /** Returns the y scale of a subplot. After zooming, it is fitted to the data in view. */
  function fittedScale({ y, marks, visibility }, { from, to, showsFullRange }) {
    if (y.ticks.length > 0 || (showsFullRange && visibility !== "zoomed-in")) return y;
    let [low, high] = [Infinity, -Infinity];
    const include = (value) => ([low, high] = [Math.min(low, value), Math.max(high, value)]);
    for (const { data } of marks) {
      if (data.kind === "level") include(data.y);
      if (!data.x) continue;
      for (let i = Math.max(0, lastIndexAtMost(data.x, from)); data.x[i] <= to; i++) {
        if (data.y[i] === null) continue;
        include(data.y[i]);
        include(valueAt(data, i, Math.min(to, data.x[i + 1] ?? to)));
      }
    }
    if (low > high) return y;
    // Start at 0 for lags, but not for offsets, which are far from it.
    if (low > 0 && (high - low) * 4 > high) low = 0;
    const padding = Math.max(high - low, y.unit === "count" ? 2 : 0.02) * 0.08;
    return { ...y, low: low === 0 ? 0 : low - padding, high: high + padding };
  }

  /** Fills or strokes a path as a `Layer` says. `path` is a Path2D or SVG path data. */
  function paint(ctx, path, { colour: name, opacity, width, dash = [], tile }) {
    if (!path) return;
    ctx.fillStyle = ctx.strokeStyle = colour(name);
    if (tile) {
      const pixels = Math.round(tile[0] * ctx.getTransform().a),
        image = el("canvas", { width: pixels, height: pixels }).getContext("2d");
      image.scale(pixels / tile[0], pixels / tile[0]);
      paint(image, tile[1], { colour: name, width });
      ctx.fillStyle = ctx.createPattern(image.canvas, "repeat");
      ctx.fillStyle.setTransform(ctx.getTransform().inverse());
    }
    Object.assign(ctx, { globalAlpha: opacity, lineWidth: width, lineJoin: "round" });
    ctx.setLineDash(dash);
    ctx[width && !tile ? "stroke" : "fill"](new Path2D(path));
    ctx.globalAlpha = 1;
  }

  /** Returns the path of one layer of a mark, as far as it is in view. `lane` is the height of a lane. */
  function project(data, layer, { from, to, x, y, top, height, lane }) {
    const { marker, points = [0, Infinity], offset = 0, spanWidthMin = 0 } = layer,
      path = new Path2D();
    if (data.kind === "level") return `M${x(from)} ${y(data.y)}H${x(to)}`;
    if (data.kind === "spans") {
      const row = data.lane === null ? height : lane,
        spanTop = top + row * ((data.lane ?? 0) + 0.5 + offset - layer.height / 2);
      const rectangle = ([start, end]) => {
        const [a, b] = [x(Math.max(from, start)), x(Math.min(to, end))];
        return `M${a} ${spanTop}H${Math.max(a + spanWidthMin, b)}v${row * layer.height}H${a}z`;
      };
      return data.spans
        .filter(([start, end]) => end >= from && start <= to)
        .map(rectangle)
        .join("");
    }
    const first = Math.max(0, lastIndexAtMost(data.x, from - 1e-9)),
      end = Math.min(data.x.length, lastIndexAtMost(data.x, to) + 2);
    if (end - first < points[0] || end - first > points[1]) return "";
    let markers = "";
    for (let i = first; i < end; i++) {
      const value = data.y[i],
        next = data.x[i + 1] ?? to;
      if (value === null) continue;
      if (marker) {
        markers += `M${x(data.x[i]).toFixed(2)} ${(y(value) + lane * offset).toFixed(2)}${marker}`;
        continue;
      }
      const isStart = i === first || data.y[i - 1] === null;
      // Points in the middle of a horizontal segment change nothing and are slow to draw.
      const isLevel = !isStart && value === data.y[i - 1] && value === data.y[i + 1];
      if (isLevel && i < end - 1 && data.interpolation !== "ramp") continue;
      path[isStart ? "moveTo" : "lineTo"](x(data.x[i]), y(value));
      if (data.interpolation !== "linear") path.lineTo(x(next), y(valueAt(data, i, next)));
    }
    return markers || path;
  }

  const swatch = (name) => el("span", { class: "swatch", style: `background:var(--${name})` });

  class Panel {
    constructor(owner, { title, summary, bands, subplots, steps }) {
      const box = owner.find("template").content.firstChild.cloneNode(true),
        find = (selector) => box.querySelector(selector);
      Object.assign(this, { owner, box, find, bands, look: owner.json.look });
      this.subplots = subplots.map((subplot) => ({
        ...subplot,
        marks: subplot.marks.map((mark) => ({ ...mark, data: decodeTimes(mark.data) })),
      }));
      this.steps = owner.isCompact ? null : decodeTimes(steps);
      this.columns = this.steps?.columns.map(({ values }) => deltaDecode(values));
      this.ctx = find("canvas").getContext("2d");
      find("canvas").setAttribute("aria-label", `${title}: ${summary || owner.json.title}`);
      find("h3").prepend(title);
      find(".facts").append(summary);
      find("details").ontoggle = () => this.fillRows();
      if (owner.isCompact) find("h3").remove();
    }

    /** Returns the indexes of the steps in view, or null if there are too many or some were not recorded. */
    findSteps({ from, to }) {
      if (!this.steps?.spans.some(([start, end]) => start <= from + 1e-6 && to <= end + 1e-6))
        return null;
      const first = lastIndexAtMost(this.steps.x, from - 1e-9) + 1,
        length = lastIndexAtMost(this.steps.x, to) + 1 - first;
      return length <= STEPS_MAX ? Array.from({ length }, (_, i) => first + i) : null;
    }

    textWidth(text) {
      return this.ctx.measureText(text).width;
    }
    /** Draws a text that is vertically centred on `y`. */
    text(text, x, y, textAlign = "left", name = "soft") {
      Object.assign(this.ctx, { textAlign, fillStyle: colour(name) }).fillText(text, x, y);
    }

    draw() {
      const { owner, look, ctx } = this,
        { from, to, isCompact } = owner,
        { pixelsPerPoint: px, fontSize, gap } = look;
      this.stepsInView = this.findSteps(owner);
      const subplots = (this.shown = this.subplots.filter(
        ({ visibility }) =>
          visibility === "always" || (visibility === "zoomed-in") === Boolean(this.stepsInView),
      ));
      const sum = (part) => subplots.reduce((sum, subplot) => sum + part(subplot), 0);
      const hasBandLabels = !isCompact && this.bands.length > 0,
        axisHeight = look.axisHeight - (isCompact ? look.titleHeight : 0);
      let top = hasBandLabels ? look.bandLabelHeight : gap;
      const fixed = top + sum(({ title }) => gap + (title ? look.titleHeight : 0)) + axisHeight,
        flexible = sum(({ height }) => height),
        { clientWidth, clientHeight } = this.find(".plot");
      const width = Math.max(240, clientWidth) / px,
        height = isCompact ? clientHeight / px : fixed + flexible,
        bottom = height - axisHeight,
        ratio = px * devicePixelRatio;
      Object.assign(ctx.canvas, {
        width: Math.round(width * ratio),
        height: Math.round(height * ratio),
      });
      ctx.canvas.style.height = `${height * px}px`;
      ctx.scale(ratio, ratio);
      ctx.font = `${fontSize}px system-ui, sans-serif`;
      Object.assign(ctx, { textBaseline: "middle", textRendering: "geometricPrecision" });

      const scales = subplots.map((subplot) => fittedScale(subplot, owner)),
        labels = scales.flatMap((scale) => ticks(scale, 4)).map(([, text]) => this.textWidth(text));
      const left = isCompact
          ? COMPACT_MARGIN_PX / px
          : clamp(Math.max(...labels) + 6, 26, width / 3),
        right = width - 8,
        xScale = { ...owner.json.x, low: from, high: to },
        x = projection(xScale, left, right),
        view = { from, to, x, left, right };
      // In pixels from the left of the canvas.
      [this.left, this.right] = [left * px, right * px];
      this.box.style.setProperty("--axis-height", `${axisHeight * px}px`);

      const faults = {
        kind: "spans",
        lane: null,
        spans: this.bands.flatMap((band) => band.windows),
      };
      paint(ctx, project(faults, look.fault, { ...view, top: 0, height: bottom }), look.fault);
      if (hasBandLabels) this.drawBandLabels(view);
      subplots.forEach((subplot, i) => {
        if (subplot.title) {
          this.text(subplot.title, left, top + fontSize / 2);
          top += look.titleHeight;
        }
        const share = (subplot.height * Math.max(0, height - fixed)) / flexible;
        this.drawSubplot(subplot, scales[i], { ...view, top, height: share });
        top += share + gap;
      });

      let axis = `M${left} ${bottom}H${right}`,
        freeFrom = -Infinity;
      for (const [value, label] of ticks(xScale, (right - left) / look.tickSpacing[0])) {
        const half = this.textWidth(label) / 2,
          at = Math.min(x(value), width - half);
        axis += `M${x(value)} ${bottom}v2.5`;
        if (at - half < freeFrom) continue;
        this.text(label, at, bottom + fontSize + 1, "center");
        freeFrom = at + half + 4;
      }
      paint(ctx, axis, look.axis);
      if (!isCompact) this.text(xScale.title, right, height - fontSize * 0.7, "right");
      this.fillRows();
      this.showCursor();
    }

    /** Labels the first window in view of each fault, as long as there is space. */
    drawBandLabels({ from, to, x, left, right }) {
      const starts = this.bands
        .map(({ name, windows }) => [name, windows.find(([a, b]) => b >= from && a <= to)?.[0]])
        .filter(([, start]) => start !== undefined);
      for (const [name, start] of starts.sort((a, b) => a[1] - b[1])) {
        const at = Math.min(Math.max(x(start), left) + 1, right - this.textWidth(name));
        if (at < left) break;
        this.text(name, at, this.look.bandLabelHeight / 2);
        left = at + this.textWidth(name) + 6;
      }
    }

    drawSubplot({ marks, laneColours }, scale, area) {
      const { ctx, look } = this,
        { left, right, top, height } = area,
        y = projection(scale, top + height, top),
        view = { ...area, y, lane: height / Math.max(1, scale.ticks.length) };
      let labelY = Infinity;
      ticks(scale, height / look.tickSpacing[1]).forEach(([value, label], i) => {
        if (!laneColours) paint(ctx, `M${left} ${y(value)}H${right}`, look.grid);
        if (Math.abs(y(value) - labelY) < look.fontSize) return;
        labelY = y(value);
        this.text(label, left - 4, labelY, "right", laneColours?.[i]);
      });
      ctx.save();
      ctx.rect(left - 0.5, top - look.gap, right - left + 1, height + 2 * look.gap);
      ctx.clip();
      ctx.beginPath();
      for (const { layers, data } of marks)
        for (const layer of layers) paint(ctx, project(data, layer, view), layer);
      if (laneColours && this.stepsInView?.length <= DRAWN_STEPS_MAX) this.drawSteps(view);
      ctx.restore();
    }

    /** Draws a tick for each step, labelled with its fetch offset or number of records if there is space. */
    drawSteps({ x, y, lane }) {
      const { ctx, look, steps } = this,
        [paths, labels, freeFrom] = [{}, [], []];
      for (const i of this.stepsInView) {
        const [name, row, tint] = steps.kinds[steps.kind[i]],
          at = x(steps.x[i]);
        paths[tint] = `${paths[tint] ?? ""}M${at} ${y(row - 0.45)}v${lane * 0.9}`;
        if (at <= freeFrom[row]) continue;
        const [offset, records] = this.step(i).cells,
          text = offset || (name === "append" ? "+" + records : name),
          width = this.textWidth(text) + 2;
        labels.push({
          text,
          at,
          row,
          box: `M${at + 1} ${y(row - 0.27)}h${width}v${lane * 0.54}h-${width}`,
        });
        freeFrom[row] = at + width + 3;
      }
      for (const tint in paths) paint(ctx, paths[tint], { ...look.step, colour: tint });
      paint(ctx, labels.map(({ box }) => box).join(""), look.stepLabel);
      for (const { text, at, row } of labels)
        this.text(text, at + 2, y(row), "left", look.step.colour);
    }

    /** Describes step `i`, with a text for each column. Only fetches have an offset and a lag. */
    step(i) {
      const [name, , tint] = this.steps.kinds[this.steps.kind[i]];
      const cells = this.steps.columns.map(({ unit }, n) =>
        this.columns[n][i] < 0 || (!name.startsWith("fetch") && (n === 0 || n === 4))
          ? ""
          : formatValue(this.columns[n][i], unit),
      );
      return { name, tint, cells };
    }

    /** Shows the cursor, and a tooltip with the values at its time. */
    showCursor() {
      const { cursor: at, from, to, isCompact } = this.owner,
        readout = this.find(".readout");
      readout.hidden = at === null || at < from || at > to;
      if (readout.hidden) return;
      const x = this.left + ((this.right - this.left) * (at - from)) / (to - from),
        style =
          x > (this.left + this.right) / 2 ? `right:calc(100% - ${x - 8}px)` : `left:${x + 8}px`;
      readout.replaceChildren(el("span", { class: "cursor", style: `left:${x}px` }));
      if (!isCompact)
        readout.append(el("div", { class: "tip", style }, ...this.tooltip(at, to - from)));
    }

    /** Returns the lines of the tooltip at the time `at`, in a view that is `length` ms long. */
    tooltip(at, length) {
      // The nearest step in view. Of several at one time, the last one shows the resulting state.
      const distance = (i) => Math.abs(this.steps.x[i] - at),
        step = this.stepsInView?.reduce(
          (best, i) => (distance(i) <= distance(best) ? i : best),
          this.stepsInView[0],
        ),
        time = this.steps?.x[step] ?? at;
      const lines = [el("b", { text: `${(time / 1000).toFixed(length < 1000 ? 6 : 3)} s` })],
        add = (...content) => lines.push(el("p", {}, ...content));
      if (step !== undefined) {
        const { name, cells } = this.step(step);
        add(name);
        cells.forEach((text, n) => text && add(`${this.steps.columns[n].title} ${text}`));
        this.find("tr.now")?.classList.remove("now");
        const row = this.find(`details[open] tr[data-step="${step}"]`),
          rows = this.find(".steps");
        row?.classList.add("now");
        if (row) rows.scrollTop = row.offsetTop - rows.clientHeight / 2;
      }
      const isInside = ([from, to]) => from <= at && at <= Math.max(to, from + length / 200);
      const reading = ({ name, data }, unit) => {
        if (data.kind === "spans") return data.spans.some(isInside) && name;
        if (!name || !data.x) return null;
        let i = lastIndexAtMost(data.x, at);
        if (data.kind === "points")
          i = [i, i + 1].find((i) => Math.abs(data.x[i] - at) < length / 150);
        return Number.isFinite(data.y[i]) && `${name}: ${formatValue(valueAt(data, i, at), unit)}`;
      };
      for (const { title, y, marks, laneColours } of this.shown) {
        if (laneColours) {
          // Group lanes by state: `in the ISR: broker 1, broker 3`.
          const states = new Map();
          for (const { name, data } of marks)
            if (y.ticks[data.lane] && data.spans.some(([from, to]) => from <= at && at < to))
              states.set(name, [...(states.get(name) ?? []), y.ticks[data.lane][1]]);
          states.forEach((labels, name) => add(`${name}: ${labels.join(", ")}`));
        } else if (step === undefined) {
          const shown = marks.filter((mark) => reading(mark, y.unit));
          if (shown.length > 0 && title) lines.push(el("i", { text: title }));
          for (const mark of shown) add(swatch(mark.layers[0].colour), reading(mark, y.unit));
        }
      }
      for (const { name, windows } of this.bands) if (windows.some(isInside)) add(name);
      return lines;
    }

    /** Updates the table of steps. */
    fillRows() {
      const { steps, stepsInView, find } = this;
      find("details").hidden = !stepsInView;
      if (!stepsInView) return;
      find("summary").textContent = `${count(stepsInView.length)} steps in view`;
      if (!find("details").open) return;
      const cell = (tag) => (content, n) =>
        el(tag, { class: n !== 1 && "num", scope: tag === "th" && "col" }, ...[content].flat());
      const heads = ["time", "step", ...steps.columns.map(({ title }) => title)].map(cell("th"));
      const rows = stepsInView.slice(0, ROWS_MAX).map((i) => {
        const { name, tint, cells } = this.step(i),
          contents = [`${(steps.x[i] / 1000).toFixed(6)} s`, [swatch(tint), name], ...cells];
        return el("tr", { "data-step": i }, ...contents.map(cell("td")));
      });
      const hint = el("p", {
        class: "hint",
        text: `The first ${ROWS_MAX}: zoom in for the others.`,
      });
      find(".steps").replaceChildren(
        el("table", {}, el("thead", {}, el("tr", {}, ...heads)), el("tbody", {}, ...rows)),
        stepsInView.length > ROWS_MAX ? hint : "",
      );
    }
  }

  class Figure {
    listeners = new AbortController();
    cursor = null;
    pinned = null;

    constructor(host, json, isCompact) {
      Object.assign(this, { host, json, isCompact, fullRange: [json.x.low, json.x.high] });
      [this.from, this.to] = this.fullRange;
      this.isZoomable = json.isZoomable && !isCompact;
      host.innerHTML = json.markup;
      host.classList.toggle("compact", isCompact);
      this.find(".tools").onchange = () => this.build();
      if (isCompact) this.find(".tools").remove();
      if (this.isZoomable) this.listen();
      this.build();
      // Only a compact figure takes its height from the page.
      const size = () => `${host.clientWidth} ${isCompact && host.clientHeight}`;
      let drawnSize = size();
      this.resizes = new ResizeObserver(() => {
        if (size() !== drawnSize) this.draw();
        drawnSize = size();
      });
      this.resizes.observe(host);
      isrlab.onRepaint(() => this.draw(), this.listeners);
    }
    /** Removes the listeners that would keep a replaced figure in memory. */
    close() {
      this.listeners.abort();
      this.resizes.disconnect();
    }
    find(selector) {
      return this.host.querySelector(selector);
    }
    get showsFullRange() {
      return this.to - this.from >= (this.fullRange[1] - this.fullRange[0]) * 0.999999;
    }

    /** Shows the panels of the selected partition, or else those of the first one. */
    build() {
      const { panels } = this.json;
      const selected = this.find("select")?.value ?? panels[0]?.partition;
      this.panels = panels
        .filter(({ partition }) => partition === selected)
        .map((panel) => new Panel(this, panel));
      this.find(".panels").replaceChildren(...this.panels.map(({ box }) => box));
      // The points in lanes are the ISR changes.
      this.isrChanges = this.panels
        .flatMap(({ subplots }) => subplots.filter(({ laneColours }) => laneColours))
        .flatMap(({ marks }) => marks.flatMap(({ data }) => data.x ?? []))
        .sort((a, b) => a - b);
      for (const button of this.host.querySelectorAll("button[value=n], button[value=p]"))
        button.hidden = this.isrChanges.length === 0;
      this.draw();
    }
    draw() {
      const {
        from,
        to,
        fullRange: [start, end],
        host,
        panels,
        showsFullRange,
      } = this;
      panels.forEach((panel) => panel.draw());
      const exact = panels.some(({ stepsInView }) => stepsInView);
      Object.assign(host.dataset, { from: from / 1000, to: to / 1000, exact });
      if (this.isCompact && panels.length > 0) {
        const { left, right } = host.getBoundingClientRect();
        host.style.setProperty("--plot-left", `${Math.round(this.edges()[0] - left)}px`);
        host.style.setProperty("--plot-right", `${Math.round(right - this.edges()[1])}px`);
      }
      if (!this.isZoomable) return;
      const seconds = (ms) => (ms / 1000).toFixed(to - from < 1000 ? 4 : 1);
      this.find(".range").textContent = showsFullRange
        ? ""
        : `${seconds(from)} to ${seconds(to)} s`;
      this.find("button[value=Home]").disabled = this.find(".overview").hidden = showsFullRange;
      this.find(".view").style.left = `${(100 * (from - start)) / (end - start)}%`;
      this.find(".view").style.width = `max(6px, ${(100 * (to - from)) / (end - start)}%)`;
    }
    /** Returns the left and right edge of the plot area in the window. */
    edges() {
      const [{ ctx, left, right }] = this.panels;
      return [left, right].map((edge) => edge + ctx.canvas.getBoundingClientRect().left);
    }

    /** Shows a range of x, clamped to the figure's. */
    set(from, to) {
      const [start, end] = this.fullRange,
        width = Math.min(Math.max(0.02, to - from), end - start);
      this.from = clamp((from + to - width) / 2, start, end - width);
      this.to = this.from + width;
      this.draw();
    }
    /** Multiplies the view's width by `factor`, and keeps the time `at` in place. */
    zoom(factor, at = this.cursor ?? (this.from + this.to) / 2) {
      this.set(at - (at - this.from) * factor, at + (this.to - at) * factor);
    }
    centre(at) {
      this.set(at - (this.to - this.from) / 2, at + (this.to - this.from) / 2);
    }
    /** Moves the view by a fraction of its width. A negative `share` moves to earlier times. */
    pan(share) {
      this.centre(this.from + (this.to - this.from) * (0.5 + share));
    }
    setCursor(at) {
      this.host.classList.toggle("pinned", at !== null && at === this.pinned);
      this.cursor = at;
      this.panels.forEach((panel) => panel.showCursor());
    }
    /** Pins the cursor to a time. It returns there when the pointer leaves the figure. */
    pinCursor(at) {
      this.pinned = at;
      this.setCursor(at);
    }

    /** Zooms in on a time until single steps are visible. */
    zoomTo(at) {
      const x = this.panels.find((panel) => panel.findSteps({ from: at, to: at }))?.steps.x ?? [],
        i = lastIndexAtMost(x, at),
        near = (this.fullRange[1] - this.fullRange[0]) / 400;
      if (i < 0) this.set(at - near, at + near);
      else this.set(x[i - 26] ?? x[0], x[i + 14] ?? x.at(-1));
      this.setCursor(at);
    }
    goToIsrChange(direction) {
      const { cursor, from, to } = this,
        here = cursor !== null && cursor >= from && cursor <= to ? cursor : (from + to) / 2;
      const target = this.isrChanges
        .filter((at) => this.showsFullRange || (at - here) * direction > 1e-6)
        .at(direction > 0 ? 0 : -1);
      if (target !== undefined) this.zoomTo(target);
    }
    /** Moves the cursor to the next step if steps are visible, and otherwise by 1 % of the view. */
    moveCursor(direction) {
      const at = this.cursor ?? (this.from + this.to) / 2,
        x = this.panels.find(({ stepsInView }) => stepsInView)?.steps.x,
        next = x?.[lastIndexAtMost(x, at + direction * 1e-7) + (direction > 0 ? 1 : 0)];
      const target = clamp(
        next ?? at + (direction * (this.to - this.from)) / 100,
        ...this.fullRange,
      );
      if (target < this.from || target > this.to) this.centre(target);
      this.setCursor(target);
    }

    listen() {
      const { host, listeners, fullRange } = this,
        panels = this.find(".panels"),
        overview = this.find(".overview");
      const KEYS = {
        "+": () => this.zoom(0.5),
        "=": () => this.zoom(0.5),
        "-": () => this.zoom(2),
        Home: () => this.set(...fullRange),
        ArrowLeft: () => this.moveCursor(-1),
        ArrowRight: () => this.moveCursor(1),
        PageUp: () => this.pan(-0.5),
        PageDown: () => this.pan(0.5),
        n: () => this.goToIsrChange(1),
        p: () => this.goToIsrChange(-1),
      };
      for (const button of host.querySelectorAll("button")) button.onclick = KEYS[button.value];
      const onKey = (event) => {
        if (event.ctrlKey || event.metaKey || event.altKey) return;
        if (event.target.closest("select, .steps") || !KEYS[event.key]) return;
        event.preventDefault();
        KEYS[event.key]();
      };
      host.tabIndex = 0;
      host.addEventListener("keydown", onKey, listeners);

      const timeAt = ({ clientX }) => {
        const [left, right] = this.edges();
        return this.from + ((this.to - this.from) * (clientX - left)) / (right - left);
      };
      // The last event of each pressed pointer, and the first event of a click or drag.
      const pressed = new Map();
      let start = null;
      const isDrag = (event) =>
        start && event.pointerType !== "touch" && Math.abs(event.clientX - start.clientX) >= 4;
      panels.onpointerdown = (event) => {
        if (event.target.tagName !== "CANVAS" || event.button !== 0) return;
        event.target.setPointerCapture(event.pointerId);
        pressed.set(event.pointerId, event);
        start = pressed.size === 1 ? event : null;
      };
      panels.onpointermove = (event) => {
        const last = pressed.get(event.pointerId),
          other = [...pressed.values()].find((pointer) => pointer !== last);
        if (last) pressed.set(event.pointerId, event);
        if (last && other) {
          // In a pinch, the two times stay under the two fingers.
          const [before, after] = [last, event].map(({ clientX }) =>
            Math.max(10, Math.abs(clientX - other.clientX)),
          );
          this.zoom(before / after, timeAt(other));
        } else if (event.target.tagName === "CANVAS") this.setCursor(timeAt(event));
        if (!isDrag(event)) return;
        const selection = start.target.nextSibling,
          left = Math.min(event.clientX, start.clientX) - start.target.getBoundingClientRect().left;
        selection.style = `left:${left}px;width:${Math.abs(event.clientX - start.clientX)}px`;
        selection.hidden = false;
      };
      panels.onpointerup = panels.onpointercancel = (event) => {
        pressed.delete(event.pointerId);
        if (start) start.target.nextSibling.hidden = true;
        if (start && event.type === "pointerup") {
          if (isDrag(event)) this.set(...[start, event].map(timeAt).sort((a, b) => a - b));
          else host.dispatchEvent(new CustomEvent("timeselected", { detail: timeAt(start) }));
        }
        start = null;
      };
      panels.onpointerleave = () => this.setCursor(this.pinned);
      panels.ondblclick = KEYS.Home;
      panels.onwheel = (event) => {
        const { deltaX, deltaY } = event;
        if (event.ctrlKey || event.metaKey)
          this.zoom(Math.exp(clamp(deltaY / 200, -1, 1)), timeAt(event));
        else if (event.shiftKey || Math.abs(deltaX) > Math.abs(deltaY))
          this.pan((deltaX || deltaY) / 600);
        else return;
        event.preventDefault();
      };
      overview.onpointerdown = overview.onpointermove = ({ type, pointerId, clientX }) => {
        if (type === "pointerdown") overview.setPointerCapture(pointerId);
        if (!overview.hasPointerCapture(pointerId)) return;
        const { left, width } = overview.getBoundingClientRect();
        this.centre(fullRange[0] + ((fullRange[1] - fullRange[0]) * (clientX - left)) / width);
      };
    }
  }

  /**
   * Fills the element `host` with a serialized `Figure`. A compact figure has only its legend and
   * plots, takes no input, and is as high as CSS makes `.plot`. It sets `--plot-left` and
   * `--plot-right` on the host to the margins of the plot area.
   */
  const show = (host, json, { isCompact = false } = {}) => new Figure(host, json, isCompact);

  for (const host of document.querySelectorAll("[data-figure]"))
    show(host, JSON.parse(host.nextElementSibling.textContent));
  return { show, lastIndexAtMost, duration };
})();
