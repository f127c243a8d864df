// Builds the virtual DOM of the faults' bars below the slider, and of the form for one fault.
// `run` is the response to a run request. `handlers` has the functions `select`, `set`, `remove`
// and `endNow`, which take the index of a fault first.
"use strict";
isrlab.faultEditor = (() => {
  const { h } = preact;
  const { seconds, tomlDuration, duration } = isrlab.format;

  const ROWS_MAX = 4;
  /** About this many letters of a label fit across the whole run. */
  const TRACK_LETTERS = 130;
  /** The milliseconds by which a drag or an arrow key moves a fault. */
  const DRAG_STEP = 100;
  const KEY_STEP = 1000;

  const button = (text, title, attributes) =>
    h("button", { type: "button", title, "aria-label": title, ...attributes }, text);

  /** A fault that waits for an event or a message begins later than `at`. */
  const start = (run, { name, at }) => run.fault_starts_ms?.[name] ?? at;

  /** Formats a fault's start, limited to the run without its last `margin` milliseconds. */
  const clampedStart = (run, at, margin) =>
    tomlDuration(Math.max(0, Math.min(run.duration_ms - margin, at)));

  /** Returns a row for each fault: the first that is free, or else the one that is free soonest. */
  function assignRows(run) {
    const freeFrom = new Array(ROWS_MAX).fill(0);
    // A bar is at least as long as its label.
    const msPerLetter = run.duration_ms / TRACK_LETTERS;
    return run.outline.faults.map((fault) => {
      const from = start(run, fault);
      const soonest = Math.max(from, Math.min(...freeFrom));
      const row = freeFrom.findIndex((time) => time <= soonest);
      freeFrom[row] = from + Math.max(fault.length ?? Infinity, msPerLetter * fault.name.length);
      return row;
    });
  }

  /** Whether a bar is being dragged. The click that ends a drag must not deselect it. */
  let isDragging = false;

  /** Moves a fault, or changes its length if the pointer is on its right end. */
  function drag({ clientX: startX, currentTarget: bar, pointerId }, run, index, { set, select }) {
    const { at, length, length_key } = run.outline.faults[index];
    const isResize = length > 0 && bar.getBoundingClientRect().right - startX < 8;
    const msPerPixel = run.duration_ms / bar.parentNode.clientWidth;
    let shift = 0;
    const update = (isPreview) =>
      isResize
        ? set(index, length_key, tomlDuration(Math.max(DRAG_STEP, length + shift)), isPreview)
        : set(index, "at", clampedStart(run, at + shift, DRAG_STEP), isPreview);
    bar.setPointerCapture(pointerId);
    bar.onpointermove = ({ clientX }) => {
      isDragging ||= Math.abs(clientX - startX) >= 3;
      shift = Math.round(((clientX - startX) * msPerPixel) / DRAG_STEP) * DRAG_STEP;
      if (isDragging) update(true);
    };
    bar.onlostpointercapture = () => {
      bar.onpointermove = null;
      if (!isDragging) return;
      select(index);
      update(false);
      setTimeout(() => (isDragging = false));
    };
  }

  function onKey(event, run, index, { set, select, remove }) {
    const shift = { ArrowLeft: -KEY_STEP, ArrowRight: KEY_STEP }[event.key];
    if (event.key === "Delete") remove(index);
    if (!shift) return;
    event.preventDefault();
    select(index);
    set(index, "at", clampedStart(run, run.outline.faults[index].at + shift, KEY_STEP));
  }

  function bars(run, selected, handlers) {
    const { duration_ms: end, outline } = run;
    const rows = assignRows(run);
    const style = (from, until, row) => ({
      left: `${(100 * from) / end}%`,
      width: `${(100 * (Math.min(until, end) - from)) / end}%`,
      "--row": row,
      "--rows": Math.max(1, ...rows) + 1,
    });
    const bar = (fault, index) => {
      const { name, length } = fault;
      const from = start(run, fault);
      const label = run.ineffective_faults.includes(name) ? `no effect: ${name}` : name;
      const timing = `starts at ${seconds(from)}${length ? `, lasts ${duration(length)}` : ""}`;
      return button(label, `${name}: ${timing}. Drag it or its end, or select it to edit it`, {
        class: rows.length > 2 * ROWS_MAX && "crowded",
        style: style(from, from + (length ?? Infinity), rows[index]),
        "aria-pressed": selected === index,
        onClick: () => isDragging || handlers.select(selected === index ? null : index),
        onPointerDown: (event) => drag(event, run, index, handlers),
        onKeyDown: (event) => onKey(event, run, index, handlers),
      });
    };
    const repetition = (window) => h("span", { class: "repetition", style: style(...window, 0) });
    return [outline.faults.map(bar), run.fault_repetitions_ms.map(repetition)];
  }

  function form({ name, at, length, length_key }, index, { set, remove, endNow }) {
    function field(label, key, ms) {
      const onChange = ({ target }) => {
        // A number without a unit is in seconds.
        const text = target.value.replaceAll(" ", "");
        set(index, key, /^[\d.]+$/.test(text) ? `${text}s` : text);
      };
      const value = ms === null ? "" : tomlDuration(ms);
      return h("label", {}, `${label} `, h("input", { value, onChange }));
    }
    const endTitle = "End the fault, or restart the broker, at the current time";
    return [
      h("b", {}, name),
      length !== 0 && button("End now", endTitle, { onClick: () => endNow(index) }),
      button("Delete", `Delete the fault ${name}`, { onClick: () => remove(index) }),
      field("starts at", "at", at),
      length !== 0 && field(length_key === "for" ? "lasts" : "restarts after", length_key, length),
    ];
  }

  return { start, bars, form };
})();
