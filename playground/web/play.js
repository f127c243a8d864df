// The playground's page. The scenario's TOML text is its only model: each click edits the text and runs it again.
// Times are milliseconds of virtual time.
// A profile is the rule set of one Kafka version. A playback is the recorded run of one profile
// (src/playback.rs).
"use strict";
(() => {
  const { el, button, select, drawCluster } = isrlab;
  const { duration } = isrlab.figure;
  const { seconds, tomlDuration } = isrlab.format;

  const VERSIONS_MAX = 4;
  /** An entry in the lists of versions that compares with the run before the last change. */
  const PREVIOUS_RUN = "before the last change";
  /** Times that differ by fewer milliseconds than this count as equal. */
  const EPSILON = 1e-6;

  const $ = (id) => document.getElementById(id);
  const initial = $("start").dataset;
  const backend = isrlab.backends[initial.backend]();

  const state = {
    /** Empty for the user's own scenario. */
    name: initial.name,
    text: initial.text,
    /** The text as it was opened. */
    originalText: null,
    /** The Kafka versions to run. If empty, the scenario decides. */
    profiles: [],
    allProfiles: [],
    /** The latest successful response to a run request. */
    run: null,
    /** The time that the cluster shows; null until the scenario has run. */
    time: null,
    /** Index into `run.faults`. */
    selectedFault: null,
    /** Start of a fault that was just added. */
    newFaultTime: null,
    /** The first version's playback for the current scenario, and for the one before the edit. */
    currentPlayback: null,
    previousPlayback: null,
    showsPreviousRun: false,
  };

  const showProblem = (problem) =>
    Object.assign($("problem"), { hidden: !problem, textContent: problem ?? "" });
  const eventTimes = () => state.run.playbacks.flatMap(({ events }) => events.map(({ at }) => at));

  // ---- Editing and running

  /** The top of the undo stack is the current scenario. */
  const undoStack = [];
  const redoStack = [];
  let pendingEdits = [];
  let isRunning = false;
  let isRunQueued = false;

  /** Queues an edit (src/edit.rs). A preview is not an undo step, and the next edit replaces it. */
  function edit(change, isPreview = false) {
    pendingEdits = [...pendingEdits.filter((pending) => !pending.isPreview), { change, isPreview }];
    run();
  }

  const editFault = (index, key, value, isPreview) =>
    edit({ type: "set_fault_key", index, key, value }, isPreview);

  /** Returns an error message if an edit fails. */
  async function applyPendingEdits() {
    while (pendingEdits.length > 0) {
      const { change, isPreview } = pendingEdits.shift();
      const before = state.text;
      const { text, problem } = await backend.send({ type: "edit", text: before, edit: change });
      if (problem) return problem;
      // The user may have opened another scenario in the meantime.
      if (state.text !== before) continue;
      state.text = text;
      if (!isPreview) pushUndoStep();
    }
    return null;
  }

  function pushUndoStep() {
    const { name, text, profiles } = state;
    if (text === undoStack.at(-1)?.text) return;
    state.previousPlayback = state.currentPlayback;
    undoStack.push({ name, text, profiles });
    redoStack.length = 0;
  }

  function replaceText(text) {
    pendingEdits = [];
    state.text = text;
    state.profiles = [];
    pushUndoStep();
    return run();
  }

  /** Undoes or redoes one change. */
  function moveUndoStep(from, to) {
    if (from.length <= (from === undoStack ? 1 : 0)) return;
    pendingEdits = [];
    to.push(from.pop());
    Object.assign(state, undoStack.at(-1), { selectedFault: null });
    $("scenario").value = state.name;
    run();
  }

  /** Opens a scenario. Without `text`, it loads the scenario from the library. */
  async function open(name, text) {
    state.originalText = text ?? (await backend.send({ type: "open", name })).text;
    Object.assign(state, { name, time: null, selectedFault: null });
    figure?.close();
    figure = null;
    overviewFigure?.close();
    overviewFigure = null;
    await replaceText(state.originalText);
  }

  /** Runs the scenario. Calls made during a run are merged into one follow-up run. */
  async function run() {
    isRunQueued = true;
    if (isRunning) return;
    isRunning = true;
    document.body.ariaBusy = "true";
    while (isRunQueued) {
      isRunQueued = false;
      await runOnce();
    }
    isRunning = false;
    document.body.ariaBusy = "false";
  }

  async function runOnce() {
    const editProblem = await applyPendingEdits();
    const progressTimer = setInterval(async () => {
      $("busy").hidden = false;
      $("progress").value = await backend.progress();
    }, 300);
    const { text, name, profiles } = state;
    const response = await backend.send({ type: "run", text, name: name || "mine", profiles });
    clearInterval(progressTimer);
    $("busy").hidden = true;
    $("progress").value = 0;
    showProblem(response.problem ?? editProblem);
    $("cluster").hidden = Boolean(response.problem) && !state.run;
    $("undo").disabled = undoStack.length < 2;
    $("redo").disabled = redoStack.length === 0;
    if (document.activeElement !== $("text")) $("text").value = state.text;
    // Showing an outdated response would reset the versions that the user has chosen since.
    if (response.problem || profiles !== state.profiles) return;
    if (text === undoStack.at(-1)?.text) state.currentPlayback = response.playbacks[0];
    state.profiles = response.playbacks.map(({ profile }) => profile);
    if (state.showsPreviousRun && state.previousPlayback) {
      response.playbacks.push({ ...state.previousPlayback, profile: PREVIOUS_RUN });
    }
    await showRun(response);
  }

  /** Handles clicks on the cluster. */
  const controls = {
    selectedBroker: null,
    selectBroker(id) {
      controls.selectedBroker = id;
      seek(state.time);
    },
    /** Adds the action's fault at the current time. */
    addFault({ label, fault }, target) {
      const name = `${label} ${target}`.toLowerCase().replaceAll(" ", "-");
      state.selectedFault = state.run.faults.length;
      state.newFaultTime = Math.min(Math.ceil(state.time), state.run.duration_ms - 1);
      edit({ type: "add_fault", fault: { name, at: tomlDuration(state.newFaultTime), ...fault } });
    },
    openMenu(target, actions) {
      const row = (action) => [
        el("button", { text: action.label, onclick: () => controls.addFault(action, target) }),
        el("span", { text: action.description }),
      ];
      $("menu-title").textContent = `At ${seconds(state.time)}: ${target}`;
      $("menu-actions").replaceChildren(...actions.flatMap(row));
      $("menu").showModal();
    },
  };

  // ---- Showing a run

  let figure = null;
  let overviewFigure = null;
  // The id of the timeout that will save the scenario in the URL.
  let linkTimer = 0;

  async function showRun(response) {
    const { playbacks, duration_ms } = response;
    const isFirstRun = state.time === null;
    const earlierProfiles = isFirstRun ? [] : state.run.playbacks.map(({ profile }) => profile);
    state.run = response;
    showVersions();
    showSetting();
    $("title").textContent = response.title;
    $("verdict").innerHTML = response.verdict;
    $("time").max = duration_ms;
    $("difference").replaceChildren(
      ...playbacks.slice(1).map((other) => el("p", { text: firstDifference(playbacks[0], other) })),
    );
    buildStory();
    showFaults();
    if (isFirstRun) state.time = eventTimes()[0] ?? duration_ms / 4;
    // Jump to the first effect of a new fault, if that comes within a second.
    const start = state.newFaultTime;
    if (start !== null)
      state.time = eventTimes().find((at) => at >= start && at < start + 1000) ?? start;
    state.newFaultTime = null;
    seek(Math.min(state.time, duration_ms));
    showCommand();
    clearTimeout(linkTimer);
    linkTimer = setTimeout(saveLink, 500);
    // Paint the cluster before the parts further down. The timeout is for hidden tabs, which get no frames.
    await new Promise((resolve) => {
      requestAnimationFrame(() => setTimeout(resolve));
      setTimeout(resolve, 100);
    });
    showEvents();
    showTables(earlierProfiles);
    showOverview();
    showTimeline();
    highlightCurrentEvent();
  }

  function showCommand() {
    const scenario = state.name && state.text === state.originalText ? state.name : "mine.toml";
    const command = `isrlab replay ${scenario}${state.profiles.map((profile) => ` --profile ${profile}`).join("")}`;
    $("command").textContent = command;
    $("copy-command").dataset.copy = command;
  }

  /** Maps "version metric" to its cell in the last table, which has one row per version. */
  function metricCells() {
    const rows = [...$("results").querySelectorAll("table")].at(-1)?.tBodies[0].rows ?? [];
    const entries = ({ cells }) =>
      [...cells].map((cell) => [`${cells[0].textContent} ${cell.dataset.head}`, cell]);
    return new Map([...rows].flatMap(entries));
  }

  /** Shows the results, with the previous value of each number that has changed. */
  function showTables(earlierProfiles) {
    const earlierCells = metricCells();
    $("results").innerHTML = state.run.results;
    for (const [key, cell] of metricCells()) {
      if (!earlierProfiles.includes(key.split(" ")[0]) || !cell.classList.contains("num")) continue;
      // The table omits a column that is 0 in every row.
      const earlier = earlierCells.get(key)?.firstChild.textContent ?? "0";
      if (earlier !== cell.firstChild.textContent)
        cell.append(el("small", { text: `was ${earlier}` }));
    }
  }

  function showOverview() {
    const { overview } = state.run;
    overviewFigure?.close();
    const host = el("div", { class: "figure" });
    $("overview-figure").replaceChildren(host);
    $("overview").hidden = !overview;
    overviewFigure = overview ? isrlab.figure.show(host, overview) : null;
    host.addEventListener("timeselected", ({ detail }) => seek(detail));
    overviewFigure?.pinCursor(state.time);
  }

  function showTimeline() {
    const { timeline, duration_ms } = state.run;
    const zoom =
      figure && !figure.showsFullRange && figure.fullRange[1] === duration_ms
        ? [figure.from, figure.to]
        : null;
    figure?.close();
    const host = el("div", { class: "figure" });
    $("figure").replaceChildren(host);
    $("timeline").hidden = !timeline;
    figure = timeline ? isrlab.figure.show(host, timeline) : null;
    if (zoom) figure?.set(...zoom);
    host.addEventListener("timeselected", ({ detail }) => seek(detail));
    figure?.pinCursor(state.time);
  }

  /** Describes the first event that only one of two playbacks has. */
  function firstDifference(left, right) {
    // Heartbeats start at random times, so the controller may act this many ms earlier or later.
    const TOLERANCE = 2000;
    const withoutDetails = ({ summary }) => summary.replace(/, after .*| \(.*/, "");
    const similar = ({ events }, event) =>
      events.filter((other) => withoutDetails(other) === withoutDetails(event));
    const firstUnmatched = ({ events }, other) =>
      events.find(
        (event) => !similar(other, event).some(({ at }) => Math.abs(at - event.at) < TOLERANCE),
      );
    const [first] = [firstUnmatched(left, right), firstUnmatched(right, left)]
      .filter(Boolean)
      .sort((a, b) => a.at - b.at);
    if (!first)
      return `${left.profile} and ${right.profile} have the same events, at nearly the same times.`;
    const timeIn = (playback) => {
      const [nearest] = similar(playback, first).sort(
        (a, b) => Math.abs(a.at - first.at) - Math.abs(b.at - first.at),
      );
      return `${playback.profile}: ${nearest ? `at ${seconds(nearest.at)}` : "never"}`;
    };
    return `First difference – ${withoutDetails(first)}. ${timeIn(left)}; ${timeIn(right)}.`;
  }

  /** Shows one list for each version in the run, and an empty one for adding a version. */
  function showVersions() {
    const lists = () => [...$("versions").querySelectorAll("select")];
    const values = () => lists().map(({ value }) => value);
    const wanted = [...state.profiles, ...(state.showsPreviousRun ? [PREVIOUS_RUN] : []), ""].slice(
      0,
      VERSIONS_MAX,
    );
    const offered = [...(state.run?.rules ?? []), ...state.allProfiles];
    const isCurrent =
      values().join() === wanted.join() && $("versions").dataset.offered === offered.join();
    if (isCurrent) return;
    $("versions").dataset.offered = offered.join();
    const onChange = () => {
      const names = new Set(values().filter(Boolean));
      state.showsPreviousRun = names.delete(PREVIOUS_RUN);
      state.profiles = undoStack.at(-1).profiles = [...names];
      run();
    };
    const versions = offered.map((name) => [name, name]);
    const comparisons = [["", "nothing"], [PREVIOUS_RUN, PREVIOUS_RUN], ...versions];
    const focused = lists().indexOf(document.activeElement);
    $("versions").replaceChildren(
      select("Kafka ", versions, wanted[0], onChange),
      ...wanted.slice(1).map((name) => select("compare with ", comparisons, name, onChange)),
    );
    lists()[focused]?.focus();
  }

  function showSetting() {
    const [table, key] = $("key").value.split(" ");
    $("value").value = state.run?.settings[table][key] ?? "";
    $("meaning").textContent = $("key").selectedOptions[0].dataset.about.replaceAll("`", "");
  }

  /** Returns one element for each playback, with a heading if there are several. */
  function perPlayback(draw) {
    const { playbacks } = state.run;
    const heading = ({ profile }) => (playbacks.length > 1 ? el("h3", { text: profile }) : null);
    return playbacks.map((playback) => el("div", {}, heading(playback), ...draw(playback)));
  }

  function showEvents() {
    const item = ({ at, summary, causes, tone }) => {
      const jump = el("button", {
        class: "jump",
        text: seconds(at),
        title: "Show the cluster at this time",
        onclick: () => seek(at),
      });
      const details = el(
        "details",
        {},
        el("summary", { text: "Why?" }),
        el("ul", {}, ...causes.map((text) => el("li", { text }))),
      );
      return el(
        "li",
        { class: tone, "data-at": at },
        jump,
        " ",
        summary,
        causes.length > 0 ? details : null,
      );
    };
    const none = () => [
      el("li", {
        text: "Nothing: every replica stays in the ISR, and producers can always write.",
      }),
    ];
    const list = ({ events }) => [
      el("ol", { tabindex: "0" }, ...(events.length > 0 ? events.map(item) : none())),
    ];
    $("events").replaceChildren(...perPlayback(list));
  }

  // ---- The story: the scenario's own paragraphs, then each event with its causes

  let story = [];
  let storyIndex = 0;

  function buildStory() {
    const { about, playbacks } = state.run;
    const withoutMarkdown = about.replace(/`(.+?)`|\*(\w.*?)\*/g, "$1$2");
    const paragraphs = withoutMarkdown
      .split(/\n\n+/)
      .filter(Boolean)
      .map((text) => ({ text }));
    const events = playbacks.flatMap(({ profile, events }) =>
      events.map(({ at, summary, causes }) => ({
        at,
        heading: `${seconds(at)}${playbacks.length > 1 ? `, ${profile}` : ""}: ${summary}. `,
        text: causes.join(" "),
      })),
    );
    story = [...paragraphs, ...events.sort((a, b) => a.at - b.at)];
    showStoryStep(0);
  }

  function showStoryStep(index) {
    storyIndex = index;
    $("story").hidden = story.length === 0;
    $("story-text").replaceChildren(
      el("b", { text: story[index]?.heading }),
      story[index]?.text ?? "",
    );
    $("step").textContent = `Step ${index + 1} of ${story.length}`;
    $("back").disabled = index === 0;
    $("next").disabled = index >= story.length - 1;
  }

  function advanceStory(steps) {
    showStoryStep(storyIndex + steps);
    if ("at" in story[storyIndex]) seek(story[storyIndex].at);
  }

  // ---- Moving through time

  function seek(time) {
    state.time = time;
    $("time").value = time;
    $("time").setAttribute("aria-valuetext", seconds(time));
    $("now").textContent = seconds(time);
    figure?.pinCursor(time);
    overviewFigure?.pinCursor(time);
    const focusedLabel =
      $("brokers").contains(document.activeElement) && document.activeElement.ariaLabel;
    // Intervals exclude their end, so the end of the run is drawn as the moment before it.
    const drawnTime = Math.min(time, state.run.duration_ms - 1e-3);
    $("brokers").replaceChildren(
      ...perPlayback((playback) => drawCluster(playback, drawnTime, controls)),
    );
    if (focusedLabel) {
      const buttons = [...$("brokers").querySelectorAll("button")];
      buttons.find(({ ariaLabel }) => ariaLabel === focusedLabel)?.focus({ preventScroll: true });
    }
    highlightCurrentEvent();
  }

  function highlightCurrentEvent() {
    for (const list of $("events").querySelectorAll("ol")) {
      const current =
        [...list.children].findLast(({ dataset }) => Number(dataset.at) <= state.time + EPSILON) ??
        null;
      const highlighted = list.querySelector(".now");
      if (current === highlighted) continue;
      highlighted?.classList.remove("now");
      current?.classList.add("now");
      list.scrollTop = current ? current.offsetTop - list.offsetTop - 60 : 0;
    }
  }

  function seekEvent(direction) {
    const times = eventTimes().sort((a, b) => direction * (a - b));
    const target = times.find((at) => direction * (at - state.time) > EPSILON);
    if (target === undefined) return;
    showStoryStep(story.findIndex(({ at }) => at === target));
    seek(target);
  }

  /** The requested animation frame; null while paused. */
  let animation = null;

  /** Plays the whole run in 30 s of real time. */
  function togglePlay() {
    $("play").textContent = animation ? "▶ Play" : "❚❚ Pause";
    if (animation) {
      cancelAnimationFrame(animation);
      animation = null;
      return;
    }
    if (state.time >= state.run.duration_ms) state.time = 0;
    let lastFrame = performance.now();
    const frame = (now) => {
      const end = state.run.duration_ms;
      seek(Math.min(end, state.time + (Math.max(0, now - lastFrame) * end) / 30_000));
      lastFrame = now;
      if (state.time < end) animation = requestAnimationFrame(frame);
      else togglePlay();
    };
    animation = requestAnimationFrame(frame);
  }

  // ---- Faults: bars below the slider, and a form for the selected one

  const BAR_ROWS = 4;
  const BAR_ROW_HEIGHT = 26;

  function barStyle(from, until) {
    const end = state.run.duration_ms;
    return `left:${(100 * from) / end}%;width:${(100 * (Math.min(until, end) - from)) / end}%`;
  }

  /** Formats a fault's start, limited to the run without its last `margin` milliseconds. */
  const clampedStart = (at, margin) =>
    tomlDuration(Math.max(0, Math.min(state.run.duration_ms - margin, at)));

  function showFaults() {
    const { faults, timeline } = state.run;
    const hadFocus = $("faults").contains(document.activeElement);
    const repetitions = (timeline?.panels[0]?.bands ?? []).flatMap(({ windows }) =>
      windows.slice(1),
    );
    $("faults").replaceChildren(
      ...faults.map(faultBar),
      ...repetitions.map(([from, until]) =>
        el("span", { class: "repetition", style: barStyle(from, until) }),
      ),
    );
    $("faults").style.height = `${6 + BAR_ROW_HEIGHT * Math.min(BAR_ROWS, faults.length || 1)}px`;
    if (hadFocus) $("faults").children[state.selectedFault ?? 0]?.focus({ preventScroll: true });
    const selected = faults[state.selectedFault];
    $("fault").hidden = !selected;
    if (selected && !$("fault").contains(document.activeElement))
      showFaultForm(selected, state.selectedFault);
  }

  /** A fault that waits for an event or a message begins later than `at`. */
  function faultStart({ name, at }) {
    return state.run.fault_starts_ms?.[name] ?? at;
  }

  function faultBar({ name, at, length }, index) {
    const start = faultStart({ name, at });
    const label = state.run.ineffective_faults.includes(name) ? `no effect: ${name}` : name;
    const timing = `starts at ${seconds(start)}${length ? `, lasts ${duration(length)}` : ""}`;
    const bar = button(
      label,
      `${name}: ${timing}. Drag it or its end, or select it to edit it`,
      () => {
        state.selectedFault = state.selectedFault === index ? null : index;
        showFaults();
      },
    );
    bar.style.cssText = `${barStyle(start, start + (length ?? Infinity))};top:${3 + BAR_ROW_HEIGHT * (index % BAR_ROWS)}px`;
    bar.setAttribute("aria-pressed", state.selectedFault === index);
    bar.addEventListener("pointerdown", (event) => dragFault(event, index));
    bar.addEventListener("keydown", (event) => {
      const shift = { ArrowLeft: -1000, ArrowRight: 1000 }[event.key];
      if (!shift) return;
      event.preventDefault();
      state.selectedFault = index;
      editFault(index, "at", clampedStart(at + shift, 1000));
    });
    return bar;
  }

  function showFaultForm({ name, at, length, length_key }, index) {
    function field(label, key, ms) {
      const onchange = ({ target }) => {
        // A number without a unit is in seconds.
        const text = target.value.replaceAll(" ", "");
        editFault(index, key, /^[\d.]+$/.test(text) ? `${text}s` : text);
      };
      return el(
        "label",
        {},
        `${label} `,
        el("input", { value: ms === null ? "" : tomlDuration(ms), onchange }),
      );
    }
    const endNow = button(
      "End now",
      "End the fault, or restart the broker, at the current time",
      () => {
        // The form is not redrawn while it has the focus, so `at` may be outdated.
        const elapsed = state.time - faultStart(state.run.faults[index]);
        if (elapsed <= 0)
          return showProblem("First move the slider to a time after the start of the fault.");
        endNow.blur();
        editFault(index, length_key, tomlDuration(Math.max(1, elapsed)));
      },
    );
    const remove = button("Delete", `Delete the fault ${name}`, () => {
      state.selectedFault = null;
      // A second click would delete the next fault.
      remove.remove();
      edit({ type: "remove_fault", index });
    });
    const lengthField = field(
      length_key === "for" ? "lasts" : "restarts after",
      length_key,
      length,
    );
    $("fault").replaceChildren(
      el("b", { text: name }),
      field("starts at", "at", at),
      ...(length === 0 ? [] : [lengthField, endNow]),
      remove,
    );
  }

  /** Moves a fault, or changes its length if the pointer is on its right end. */
  function dragFault({ clientX: startX, currentTarget: bar }, index) {
    // Dragging snaps to multiples of this many milliseconds.
    const STEP = 100;
    const { at, length, length_key } = state.run.faults[index];
    const isResize = length > 0 && bar.getBoundingClientRect().right - startX < 8;
    const msPerPixel = state.run.duration_ms / $("faults").clientWidth;
    let hasMoved = false;
    function update({ clientX }, isPreview) {
      hasMoved ||= Math.abs(clientX - startX) >= 3;
      if (!hasMoved) return;
      if (!isPreview) state.selectedFault = index;
      const shift = Math.round(((clientX - startX) * msPerPixel) / STEP) * STEP;
      if (isResize)
        editFault(index, length_key, tomlDuration(Math.max(STEP, length + shift)), isPreview);
      else editFault(index, "at", clampedStart(at + shift, STEP), isPreview);
    }
    const onMove = (event) => update(event, true);
    const onUp = (event) => {
      removeEventListener("pointermove", onMove);
      update(event, false);
    };
    addEventListener("pointermove", onMove);
    addEventListener("pointerup", onUp, { once: true });
  }

  // ---- Links: the URL's fragment holds the scenario as JSON in base64url

  const hasLink = () => location.hash.length > 1 && !$(location.hash.slice(1));

  function saveLink() {
    const { name, text, profiles, time } = state;
    const bytes = new TextEncoder().encode(JSON.stringify({ name, text, profiles, at: time }));
    const base64 = btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(""));
    history.replaceState(
      null,
      "",
      `#${base64.replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "")}`,
    );
  }

  /** Returns null if there is no valid link. */
  function readLink() {
    try {
      const binary = atob(location.hash.slice(1).replaceAll("-", "+").replaceAll("_", "/"));
      const link = JSON.parse(
        new TextDecoder().decode(Uint8Array.from(binary, (char) => char.charCodeAt(0))),
      );
      return typeof link.text === "string" ? link : null;
    } catch {
      return null;
    }
  }

  // ---- Event listeners and startup

  const on = (id, type, listener) => $(id).addEventListener(type, listener);
  on("time", "input", ({ target }) => seek(Number(target.value)));
  on("play", "click", togglePlay);
  on("previous-event", "click", () => seekEvent(-1));
  on("next-event", "click", () => seekEvent(1));
  on("undo", "click", () => moveUndoStep(undoStack, redoStack));
  on("redo", "click", () => moveUndoStep(redoStack, undoStack));
  on("apply", "click", () => replaceText($("text").value));
  on("scenario", "change", ({ target }) => open(target.value));
  on("back", "click", () => advanceStory(-1));
  on("next", "click", () => advanceStory(1));
  on("stop", "click", backend.stop);
  // Each frame replaces the buttons, so a click on one would never complete.
  on("brokers", "pointerdown", () => animation && togglePlay());
  on("key", "change", showSetting);
  on("setting", "submit", (event) => {
    event.preventDefault();
    const [table, key] = $("key").value.split(" ");
    edit({ type: "set_setting", table, key, value: $("value").value.trim() });
  });
  on("fault", "submit", (event) => event.preventDefault());
  on("save", "click", () => {
    const url = URL.createObjectURL(new Blob([state.text], { type: "text/plain" }));
    el("a", { href: url, download: "mine.toml" }).click();
    setTimeout(() => URL.revokeObjectURL(url), 1000);
  });
  on("open", "change", async ({ target }) => {
    if (target.files[0]) open("", await target.files[0].text());
  });
  on("share", "click", async () => {
    saveLink();
    try {
      await navigator.clipboard.writeText(location.href);
      $("share").textContent = "Copied";
    } catch {
      $("share").textContent = "The link is in the address bar";
    }
    setTimeout(() => ($("share").textContent = "Copy a link"), 1600);
  });
  addEventListener("hashchange", () => hasLink() && location.reload());
  addEventListener("keydown", (event) => {
    const { target, key } = event;
    if (target.closest("textarea")) return;
    if ((event.ctrlKey || event.metaKey) && key.toLowerCase() === "z") {
      event.preventDefault();
      $(event.shiftKey ? "redo" : "undo").click();
    } else if (
      key === " " &&
      state.run &&
      !target.closest("input:not([type=range]), select, summary, .figure, button")
    ) {
      event.preventDefault();
      togglePlay();
    }
  });

  async function start() {
    const { scenarios, profiles, settings } = await backend.send({ type: "options" });
    state.allProfiles = profiles;
    $("scenario").append(
      el("option", { value: "", text: "My cluster" }),
      ...scenarios.map(([name, title]) =>
        el("option", { value: name, text: `${name}: ${title}`, selected: name === state.name }),
      ),
    );
    for (const [table, keys] of settings) {
      const options = keys.map(([key, about]) =>
        el("option", { value: `${table} ${key}`, text: key, "data-about": about }),
      );
      $("key").append(el("optgroup", { label: table }, ...options));
    }
    const link = readLink();
    const isLinkDamaged = !link && hasLink();
    await open(link?.name ?? state.name, link?.text ?? (state.text || undefined));
    if (link?.profiles?.length > 0) {
      state.profiles = link.profiles;
      await run();
    }
    if (state.run && link?.at > 0) seek(Math.min(link.at, state.run.duration_ms));
    $("scenario").value = state.name;
    if (isLinkDamaged) showProblem("This link is damaged. Ask for a new one.");
    document.body.dataset.ready = "true";
  }
  start();
})();
