// The heat map of a sweep: one metric over two varied keys. Selecting a cell shows its command and a line chart of its row.
// A cell is one profile (the rules of a Kafka version) with one value for each varied key. Its
// number is a mixed-radix integer: the keys' value indexes, then the profile's index as the last
// digit.
"use strict";
for (const host of document.querySelectorAll("[data-map]"))
  (() => {
    const { el, select, button, colour } = isrlab,
      { show, formatValue } = isrlab.figure;
    const { keys, profiles, plots, cells, metrics, charts, commands } = JSON.parse(
      host.nextElementSibling.textContent,
    );
    const COLUMNS_MAX = 250;
    const lengths = keys.map(({ values }) => values.length),
      indexByCell = new Map(cells.map((cell, at) => [cell, at]));
    // Returns a cell's index into the metrics' arrays. `point` has one value index per varied key.
    const indexOf = (point, profile) =>
      indexByCell.get(
        point.reduce((sum, value, key) => sum * lengths[key] + value, 0) * profiles.length +
          profile,
      );
    const command = (point, profile) =>
      commands.first +
      commands.profiles[profile] +
      commands.overrides +
      point.map((value, key) => commands.values[key][value]).join("") +
      commands.seeds;
    const unitOf = ({ unit }) => (unit === "ms" ? "time" : unit === "share" ? "share" : "count");

    // If seeds differ, the share of runs that flapped says more than the mean number of flaps.
    const metricIndex = (name) => metrics.findIndex((metric) => metric.name === name);
    const flapped = metricIndex("flapped"),
      differs = flapped >= 0 && metrics[flapped].mean.some((share) => share > 0 && share < 1);
    // `x` and `y` are the indexes of the keys on the axes; negative if there are too few keys.
    const state = {
      metric: Math.max(0, differs && plots[0] === "isr_flaps" ? flapped : metricIndex(plots[0])),
      x: keys.length - 1,
      y: keys.length - 2,
      point: keys.map(({ order }) => order[0]),
      profile: 0,
    };
    const metric = () => metrics[state.metric];
    /** Selects the cell with the highest value. */
    function selectHighest() {
      const { mean } = metric(),
        cell = cells[mean.reduce((best, value, i) => (value > mean[best] ? i : best), 0)];
      state.profile = cell % profiles.length;
      let rest = (cell - state.profile) / profiles.length;
      for (let key = keys.length - 1; key >= 0; key--) {
        state.point[key] = rest % lengths[key];
        rest = Math.floor(rest / lengths[key]);
      }
    }
    const format = (value) => formatValue(value, unitOf(metric()));

    /** Groups the profiles whose values are equal in every cell. They share a map. */
    function groups() {
      const { mean, low, high } = metric(),
        groupsByValues = new Map();
      profiles.forEach((name, profile) => {
        const profileCells = cells
          .map((cell, i) => [cell, i])
          .filter(([cell]) => cell % profiles.length === profile);
        const text = profileCells
          .map(([cell, i]) => [(cell - profile) / profiles.length, mean[i], low[i], high[i]].join())
          .join(";");
        if (!groupsByValues.has(text)) groupsByValues.set(text, { names: [], profile });
        groupsByValues.get(text).names.push(name);
      });
      return [...groupsByValues.values()];
    }
    function range() {
      const values = metric().mean.filter((value) => value !== null);
      const high = values.reduce((a, b) => Math.max(a, b), 0),
        low = values.reduce((a, b) => Math.min(a, b), 0);
      return { low, high, share: (value) => (high > low ? (value - low) / (high - low) : 0) };
    }
    // Returns the red, green and blue (0 to 255) of a palette colour.
    const channels = (name) => [1, 3, 5].map((i) => parseInt(colour(name).slice(i, i + 2), 16));
    function heatStyle(share) {
      const position = Math.max(0, Math.min(1, share)) * 4,
        i = Math.min(3, Math.floor(position)),
        to = channels("m" + (i + 1));
      const mixed = channels("m" + i).map((from, n) =>
        Math.round(from + (to[n] - from) * (position - i)),
      );
      const isLight = 0.299 * mixed[0] + 0.587 * mixed[1] + 0.114 * mixed[2] > 130;
      return `background:rgb(${mixed});color:${isLight ? "#101418" : "#fff"}`;
    }

    const tools = el("div", { class: "tools" }),
      meaning = el("p", { class: "hint" }),
      maps = el("div", { class: "maps" }),
      flatNote = el("p");
    const selection = el("div", { class: "selected-cell", "aria-live": "polite" }),
      lines = el("div", { class: "figure" });
    host.append(tools, meaning, maps, flatNote, selection, lines);

    function table({ names, profile }, colours) {
      const rows = state.y < 0 ? [null] : [...keys[state.y].order].reverse(),
        columns = state.x < 0 ? [null] : keys[state.x].order.slice(0, COLUMNS_MAX);
      const pointOf = (row, column) =>
        state.point.map((value, key) => (key === state.y ? row : key === state.x ? column : value));
      const cell = (row, r) => (column, c) => {
        const point = pointOf(row, column),
          i = indexOf(point, profile),
          value = i === undefined ? null : metric().mean[i];
        const choose = () => {
          Object.assign(state, { point, profile });
          showSelection();
        };
        return el("td", {
          class: "heat",
          tabindex: "-1",
          "data-row": r,
          "data-column": c,
          style: value === null ? null : heatStyle(colours.share(value)),
          text: value === null ? "–" : format(value),
          onclick: choose,
          onfocus: choose,
        });
      };
      const name = (key, value) => (value === null ? "" : keys[key].values[value]);
      const isDense = columns.length * 46 > Math.min(host.clientWidth, 620);
      const element = el(
        "table",
        { class: isDense ? "heat-map dense" : "heat-map" },
        el("caption", {
          class: "visually-hidden",
          text: `${metric().name} of ${names.join(", ")}`,
        }),
        el(
          "tbody",
          {},
          ...rows.map((row, r) =>
            el(
              "tr",
              {},
              el("th", { scope: "row", text: name(state.y, row) }),
              ...columns.map(cell(row, r)),
            ),
          ),
        ),
        // The column labels go below the map, as on any x axis.
        el(
          "tfoot",
          {},
          el(
            "tr",
            {},
            el("td"),
            ...columns.map((column, i) =>
              el("th", {
                scope: "col",
                text: !isDense || i % 8 === 0 ? name(state.x, column) : "",
              }),
            ),
          ),
        ),
      );
      element.querySelector("td.heat").tabIndex = 0;
      element.addEventListener("keydown", (event) => {
        const step = {
            ArrowLeft: [0, -1],
            ArrowRight: [0, 1],
            ArrowUp: [-1, 0],
            ArrowDown: [1, 0],
          }[event.key],
          from = event.target.dataset;
        const to =
          step &&
          element.querySelector(
            `td[data-row="${+from.row + step[0]}"][data-column="${+from.column + step[1]}"]`,
          );
        if (!to) return;
        event.preventDefault();
        event.target.tabIndex = -1;
        to.tabIndex = 0;
        to.focus();
      });
      return el(
        "article",
        { class: "panel" },
        el("h3", { text: names.join(", ") }),
        state.y < 0 ? null : el("p", { class: "axis", text: "↑ " + keys[state.y].title }),
        el("div", { class: "scroll" }, element),
        state.x < 0 ? null : el("p", { class: "axis end", text: keys[state.x].title + " →" }),
        metric().mean.includes(null) ? el("p", { class: "hint", text: "–: no value" }) : null,
        state.x >= 0 && keys[state.x].order.length > COLUMNS_MAX
          ? el("p", {
              class: "hint",
              text: `The first ${COLUMNS_MAX} of ${keys[state.x].order.length} columns.`,
            })
          : null,
      );
    }

    /** Describes the selected cell, with the command that repeats it, and draws its row. */
    function showSelection() {
      const { point, profile } = state,
        i = indexOf(point, profile),
        current = metric();
      const where = keys
        .map(({ title, values }, key) => `${title}: ${values[point[key]]}`)
        .join(" · ");
      if (i === undefined) {
        selection.replaceChildren(el("p", { text: `${where}: not in this folder.` }));
        return;
      }
      const interval =
        current.low[i] === null || current.low[i] === current.high[i]
          ? ""
          : `, 95 % interval ${format(current.low[i])} to ${format(current.high[i])}`;
      const spread =
        current.min[i] === null || current.min[i] === current.max[i]
          ? ""
          : `, from ${format(current.min[i])} to ${format(current.max[i])}`;
      const line = command(point, profile);
      selection.replaceChildren(
        el(
          "p",
          {},
          el("b", { text: `${profiles[profile]}: ${current.name} ${format(current.mean[i])}` }),
          `${interval}${spread}, ${formatValue(current.runs[i], "count")} runs`,
          keys.length > 0 ? ` · ${where}` : "",
        ),
        el(
          "div",
          { class: "command" },
          el(
            "div",
            { class: "line" },
            el("code", { tabindex: "0", text: line }),
            el("button", { type: "button", class: "copy", "data-copy": line, text: "Copy" }),
          ),
        ),
      );
      drawLines();
    }

    let chart;
    /** Draws the row of the selected cell as a chart, with a line for each group of profiles. */
    function drawLines() {
      chart?.close();
      lines.replaceChildren();
      if (state.x < 0 || keys[state.x].order.length < 2) return;
      // The chart comes from `line_template` in reports/src/figure/sweep.rs.
      const figure = structuredClone(charts[state.x]),
        [panel] = figure.panels,
        [subplot] = panel.subplots,
        x = figure.x.ticks.map(([position]) => position),
        series = groups();
      subplot.marks = series.flatMap(({ names, profile }, i) => {
        const [band, line] = subplot.marks.slice(2 * i),
          row = keys[state.x].order.map((value) =>
            indexOf(state.point.with(state.x, value), profile),
          );
        const [y, low, high] = ["mean", "low", "high"].map((column) =>
          row.map((cell) => metric()[column][cell] ?? null),
        );
        const withInterval = (list) => list.filter((_, i) => low[i] !== null);
        Object.assign(band.data, {
          x: withInterval(x),
          low: withInterval(low),
          high: withInterval(high),
        });
        Object.assign(line.data, { x, y });
        line.name = names.join(", ");
        return [band, line];
      });
      const unit = unitOf(metric()),
        { low, high } = range();
      Object.assign(subplot.y, { unit, low, high: (unit === "share" ? 1 : high || 1) * 1.05 });
      panel.title = metric().name;
      panel.summary = keys
        .flatMap((key, i) => (i === state.x ? [] : `${key.title}: ${key.values[state.point[i]]}`))
        .join(" · ");
      chart = show(lines, figure);
      lines
        .querySelectorAll(".legend li")
        .forEach((entry, i) =>
          series[i] ? entry.append(series[i].names.join(", ")) : entry.remove(),
        );
    }

    function build() {
      const all = keys.map(({ title }, i) => [i, title]),
        swapAxes = () => {
          [state.x, state.y] = [state.y, state.x];
          build();
        };
      const choose = (part, other) => (i) => {
        if (state[other] === +i) state[other] = state[part];
        state[part] = +i;
        build();
      };
      tools.replaceChildren(
        select(
          "metric",
          metrics.map(({ name }, i) => [i, name]),
          state.metric,
          (i) => {
            state.metric = +i;
            build();
          },
        ),
        ...(keys.length > 2
          ? [
              select("across", all, state.x, choose("x", "y")),
              select("up", all, state.y, choose("y", "x")),
            ]
          : []),
        ...(keys.length === 2 ? [button("Swap axes", "Swap rows and columns", swapAxes)] : []),
        ...keys.flatMap(({ title, values }, key) =>
          key === state.x || key === state.y
            ? []
            : [
                select(
                  title,
                  values.map((value, i) => [i, value]),
                  state.point[key],
                  (i) => {
                    state.point[key] = +i;
                    build();
                  },
                ),
              ],
        ),
      );
      meaning.textContent = metric().meaning + ".";
      const colours = range();
      // A sentence replaces a map whose cells are all equal.
      const isFlat = ({ profile }) =>
        new Set(
          cells
            .filter((cell) => cell % profiles.length === profile)
            .map((cell) => metric().mean[indexByCell.get(cell)]),
        ).size < 2;
      const allGroups = groups(),
        flat = allGroups.length > 1 ? allGroups.filter(isFlat) : [];
      maps.replaceChildren(
        ...allGroups.filter((group) => !flat.includes(group)).map((group) => table(group, colours)),
      );
      flatNote.textContent = flat
        .map(
          ({ names, profile }) =>
            `${names.join(", ")}: ${format(metric().mean[indexByCell.get(cells.find((cell) => cell % profiles.length === profile))])} everywhere.`,
        )
        .join(" ");
      host.dataset.metric = metric().name;
      showSelection();
    }
    selectHighest();
    build();
    isrlab.onRepaint(build);
  })();
