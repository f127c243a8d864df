// The playground's page. The scenario's TOML text is its only model: each click edits the text and runs it again.
// Times are milliseconds of virtual time.
// A profile is the rule set of one Kafka version. A playback is the recorded run of one profile
// (src/playback.rs).
"use strict";
(() => {
  const { el, button, select, drawing, faultActions, ClusterState } = isrlab;
  const { duration } = isrlab.figure;
  const { seconds, tomlDuration } = isrlab.format;

  const VERSIONS_MAX = 4;
  /** A larger cluster opens with one drawing, because two would not show all its brokers. */
  const SIDE_BY_SIDE_BROKERS_MAX = 4;
  /** An entry in the lists of versions that compares with the run before the last change. */
  const PREVIOUS_RUN = "before the last change";
  /** Times that differ by fewer milliseconds than this count as equal. */
  const EPSILON = 1e-6;
  /** The milliseconds of real time in which a clip (src/frames.rs) or the whole run is played. */
  const CLIP_LENGTH = 30_000;
  /** A run that took longer than this many milliseconds is traced only while it plays. */
  const QUICK_RUN = 2000;

  const $ = (id) => document.getElementById(id);
  const initial = $("start").dataset;
  const backend = isrlab.backends[initial.backend]();

  const state = {
    /** Empty for the user's own scenario. */
    name: initial.name,
    text: initial.text,
    /** The text as it was opened. */
    originalText: null,
    /** Whether the scenario was chosen in the list, and is not from a file or a link. */
    isFromList: false,
    /** The Kafka versions to run. If empty, the scenario decides. */
    profiles: [],
    allProfiles: [],
    /** The latest successful response to a run request. */
    run: null,
    /** The time that the cluster shows; null until the scenario has run. */
    time: null,
    /** Index into `run.outline.faults`. */
    selectedFault: null,
    /** The id of the broker that was clicked last. */
    selectedBroker: null,
    /** Whether each version has a drawing, and not only the last one. */
    isSideBySide: false,
    /** Start of a fault that was just added. */
    newFaultTime: null,
    /** The first version's playback for the current scenario, and for the one before the edit. */
    currentPlayback: null,
    previousPlayback: null,
    showsPreviousRun: false,
  };

  const showProblem = (problem) =>
    Object.assign($("problem"), { hidden: !problem, textContent: problem ?? "" });
  const eventTimes = () => drawnPlaybacks().flatMap(({ events }) => events.map(({ at }) => at));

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
    run();
  }

  /** Opens a scenario. Without `text`, it loads the scenario from the library. */
  async function open(name, text) {
    const opened = text === undefined ? await backend.send({ type: "open", name }) : { text };
    if (opened.problem) return showProblem(opened.problem);
    Object.assign(state, {
      name,
      originalText: opened.text,
      isFromList: text === undefined,
      time: null,
      selectedFault: null,
      selectedBroker: null,
      showsPreviousRun: false,
    });
    pause();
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
    loadClips();
  }

  async function runOnce() {
    // Each request cancels the clip that is loading.
    setLoadingClip(null);
    const editProblem = await applyPendingEdits();
    const progressTimer = setInterval(async () => {
      $("busy").hidden = false;
      $("progress").value = await backend.progress();
    }, 300);
    const { text, name, profiles } = state;
    const startedAt = performance.now();
    const response = await backend.send({ type: "run", text, name: name || "mine", profiles });
    clearInterval(progressTimer);
    $("busy").hidden = true;
    $("progress").value = 0;
    showProblem(response.problem ?? editProblem);
    // If a scenario fails to open, nothing of the previous one may remain.
    const hasNoRun = Boolean(response.problem) && state.time === null;
    document.body.classList.toggle("without-run", hasNoRun);
    if (hasNoRun) showTab("scenario");
    $("undo").disabled = undoStack.length < 2;
    $("redo").disabled = redoStack.length === 0;
    showText();
    // Showing an outdated response would reset the versions that the user has chosen since.
    if (response.problem || profiles !== state.profiles) return;
    const isQuick = performance.now() - startedAt < QUICK_RUN;
    // A playback remembers how to request its clips.
    for (const playback of response.playbacks)
      playback.source = { text, profile: playback.profile, isQuick };
    if (text === undoStack.at(-1)?.text) state.currentPlayback = response.playbacks[0];
    state.profiles = response.playbacks.map(({ profile }) => profile);
    if (state.showsPreviousRun && state.previousPlayback) {
      response.playbacks.push({ ...state.previousPlayback, profile: PREVIOUS_RUN });
    }
    await showRun(response);
  }

  /** The text that was last put into the editor, or run from it. */
  let editorText = "";

  /** Shows the scenario in the editor, unless that would discard what the user has typed. */
  function showText() {
    const hasDraft = $("text").value !== editorText;
    if (!hasDraft) $("text").value = state.text;
    // The editor changes line endings, so its value can differ from the scenario.
    if (!hasDraft) editorText = $("text").value;
    $("draft").hidden = !hasDraft;
  }

  /** The title of each entry in the list of scenarios, by name. */
  const titles = new Map();

  /** Selects the scenario in the list. A file or a pasted text gets an entry of its own. */
  function showScenarioName() {
    const { name, run } = state;
    if (state.text === state.originalText && state.isFromList) titles.set(name, run.title);
    const own = $("own-scenario");
    own.hidden = titles.get(name) === run.title;
    own.text = run.title;
    $("scenario").value = own.hidden ? name : own.value;
  }

  /** Adds the action's fault at the current time. */
  function addFault({ label, fault }, target) {
    $("menu-actions").inert = true;
    const name = `${label} ${target}`.toLowerCase().replaceAll(" ", "-");
    state.selectedFault = state.run.outline.faults.length;
    state.newFaultTime = Math.min(Math.ceil(state.time), state.run.duration_ms - 1);
    edit({ type: "add_fault", fault: { name, at: tomlDuration(state.newFaultTime), ...fault } });
    // Closing the menu repaints the page, which would delay the start of the run.
    setTimeout(() => $("menu").close(), 20);
  }

  /** Offers the faults of the broker, link, rack or partition that was clicked. */
  function openMenu(event) {
    const element = event.target.closest("[data-target]");
    if (!element) return;
    const target = JSON.parse(element.dataset.target);
    const { producers, consumers } = state.run.playbacks[0];
    const [name, actions] = faultActions.of([...producers, ...consumers], ...target);
    const row = (action) => [
      el("button", { type: "button", text: action.label, onclick: () => addFault(action, name) }),
      el("span", { text: action.description }),
    ];
    const { left, top } = event.target.getBoundingClientRect();
    pause();
    if (target[0] === "broker") selectBroker(target[1]);
    $("menu-title").textContent = `At ${seconds(state.time)}: ${name}`;
    $("menu-actions").replaceChildren(...actions.flatMap(row));
    $("menu-actions").inert = false;
    const menu = $("menu");
    menu.showModal();
    const clamp = (at, space) => `${Math.max(0, Math.min(at, space - 8))}px`;
    menu.style.left = clamp(event.clientX || left, innerWidth - menu.offsetWidth);
    menu.style.top = clamp(event.clientY || top, innerHeight - menu.offsetHeight);
  }

  function selectBroker(id) {
    $("broker").value = state.selectedBroker = id;
    showCluster();
  }

  function showTab(name) {
    for (const tab of $("side").querySelectorAll("[data-tab]"))
      tab.hidden = tab.dataset.tab !== name;
    $("tabs").querySelector(`[value=${name}]`).checked = true;
    showCluster();
  }

  // ---- Showing a run

  // The id of the timeout that will save the scenario in the URL.
  let linkTimer = 0;

  async function showRun(response) {
    const { playbacks, duration_ms } = response;
    const isFirstRun = state.time === null;
    const earlierProfiles = isFirstRun ? [] : state.run.playbacks.map(({ profile }) => profile);
    state.run = response;
    if (isFirstRun)
      state.isSideBySide =
        response.results_differ && playbacks[0].brokers.length <= SIDE_BY_SIDE_BROKERS_MAX;
    showScenarioName();
    showVersions();
    showSetting();
    $("title").textContent = response.title;
    $("verdict").innerHTML = $("findings").innerHTML = response.verdict;
    $("verdict").title = $("verdict").querySelector(".headline span:last-child").textContent;
    $("time").max = duration_ms;
    $("difference").replaceChildren(
      ...playbacks.slice(1).map((other) => el("p", { text: firstDifference(playbacks[0], other) })),
    );
    $("broker").replaceChildren(
      ...playbacks[0].brokers.map(({ id }) =>
        el("option", { text: id, selected: id === state.selectedBroker }),
      ),
    );
    buildStory();
    showFaults();
    if (isFirstRun) state.time = eventTimes().sort((a, b) => a - b)[0] ?? duration_ms / 4;
    // Jump to the first effect of a new fault, if that comes within a second.
    const start = state.newFaultTime;
    if (start !== null)
      state.time = eventTimes().find((at) => at >= start && at < start + 1000) ?? start;
    state.newFaultTime = null;
    seek(Math.min(state.time, duration_ms));
    showCommand();
    clearTimeout(linkTimer);
    linkTimer = setTimeout(saveLink, 500);
    // Paint the cluster before the other parts. The timeout is for hidden tabs, which get no frames.
    await new Promise((resolve) => {
      requestAnimationFrame(() => setTimeout(resolve));
      setTimeout(resolve, 100);
    });
    showEvents();
    showTables(earlierProfiles);
    showSlider();
    showLargeFigures();
  }

  function drawnPlaybacks() {
    const { playbacks } = state.run;
    const isCurrent = ({ profile }) => profile !== PREVIOUS_RUN;
    return state.isSideBySide ? playbacks : [playbacks.findLast(isCurrent)];
  }

  /** The width and height of each drawing. It is cached, because measuring forces a layout. */
  let drawingSize = null;

  /** Draws the cluster at the current time, and fills its tables if they are visible. */
  function showCluster() {
    if (!state.run || state.time === null) return;
    // Intervals exclude their end, so the end of the run is drawn as the moment before it.
    const time = Math.min(state.time, state.run.duration_ms - 1e-3);
    const playbacks = drawnPlaybacks();
    const hosts = $("drawings").children;
    if (hosts.length !== playbacks.length) drawingSize = null;
    while (hosts.length > playbacks.length) hosts[0].remove();
    while (hosts.length < playbacks.length)
      $("drawings").append(el("div", {}, el("h2"), el("div", { class: "drawing" })));
    const times = clipTimes();
    wantedClips = [];
    const states = playbacks.map((playback, index) => {
      const [heading, canvas] = hosts[index].children;
      const { clip } = playback;
      const cluster = new ClusterState(playback, time, clip?.times === `${times}` ? clip : null);
      drawingSize ??= [canvas.clientWidth, canvas.clientHeight];
      const layout = isrlab.layout.of(cluster, ...drawingSize, state.selectedBroker);
      drawing.morph(heading, drawing.heading(cluster));
      drawing.morph(canvas, drawing.draw(cluster, layout, speed()));
      wantClip(playback, times, layout);
      return cluster;
    });
    if (!$("replicas").parentNode.hidden) {
      const tables = (index) => drawing.tables(states[index], state.selectedBroker);
      drawing.morph(
        $("replicas"),
        perPlayback((_, index) => tables(index)),
      );
    }
    loadClips();
  }

  // ---- Clips: the messages and the fine frames around the current time

  /** Returns the virtual time that passes per real time. */
  const speed = () => Number($("speed").value) || state.run.duration_ms / CLIP_LENGTH;

  /** Returns the start and the end of the clip that contains the current time. */
  function clipTimes() {
    const length = CLIP_LENGTH * speed();
    if (length > state.run.duration_ms - EPSILON) return [0, state.run.duration_ms];
    const start = Math.floor(state.time / length) * length;
    // The margins hold the messages that are in flight at either end.
    return [Math.max(0, start - length / 20), start + length + length / 20];
  }

  /** The clips that the drawings lack, each with its playback. */
  let wantedClips = [];
  /** The entry of `wantedClips` that was requested last, until it arrives or is cancelled. */
  let loadingClip = null;

  function setLoadingClip(wanted) {
    loadingClip = wanted && { ...wanted, since: performance.now() };
    $("tracing").hidden = !wanted;
    return loadingClip;
  }

  function wantClip(playback, [from, until], { cards, rows }) {
    const brokers = cards.map(({ broker }) => broker.id);
    const key = `${from} ${until} ${brokers}`;
    const isWhole = from === 0 && until === state.run.duration_ms;
    if (playback.clip?.key === key || (isWhole && !playback.source.isQuick && !animation)) return;
    const shown = cards.flatMap(({ broker }) => drawing.mostAffected(broker, 4 * rows));
    const clip = { from, until, brokers, partitions: shown.map(({ index }) => index) };
    wantedClips.push({ playback, clip, key, isWhole, times: `${[from, until]}` });
  }

  async function loadClips() {
    if (isRunning || wantedClips.length === 0) return;
    const isStillWanted = wantedClips.some(({ key }) => key === loadingClip?.key);
    // An obsolete clip is cancelled only if it is slow, because a drag makes many clips obsolete.
    if (isStillWanted || performance.now() - loadingClip?.since < QUICK_RUN) return;
    const request = setLoadingClip(wantedClips[0]);
    const { playback, clip, key, isWhole, times } = request;
    const { text, profile } = playback.source;
    const frames = await backend.clip({ type: "clip", text, profile, clip });
    if (loadingClip !== request) return;
    setLoadingClip(null);
    // A clip that failed or was stopped is not requested again.
    playback.clip = frames.problem ? { key } : { key, isWhole, times, frames };
    showCluster();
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

  /** The figures on the page, by the id of their element. */
  const figures = new Map();
  let areLargeFiguresVisible = false;

  /** Draws a figure, and keeps its zoom. Without `json` it removes the figure. */
  function showFigure(id, json, options) {
    const old = figures.get(id);
    if (old?.json === json) return;
    old?.figure.close();
    figures.delete(id);
    const host = el("div", { class: "figure", ontimeselected: ({ detail }) => seek(detail) });
    $(id).replaceChildren(host);
    if (!json) return;
    const figure = isrlab.figure.show(host, json, options);
    figures.set(id, { figure, json });
    if (old && !old.figure.showsFullRange && old.json.x.high === json.x.high)
      figure.set(old.figure.from, old.figure.to);
    figure.pinCursor(state.time);
  }

  function showSlider() {
    showFigure("slider", state.run.slider, { isCompact: true });
    for (const side of ["--plot-left", "--plot-right"])
      $("track").style.setProperty(side, $("slider").firstChild.style.getPropertyValue(side));
  }

  /** Draws the figures below the first screen, once the user has scrolled to them. */
  function showLargeFigures() {
    if (!state.run || !areLargeFiguresVisible) return;
    for (const { id, parentNode } of $("figures").querySelectorAll("section > div")) {
      parentNode.hidden = !state.run.figures[id];
      showFigure(id, state.run.figures[id], {});
    }
  }

  /** Describes the first event that only one of two playbacks has. */
  function firstDifference(left, right) {
    // Heartbeats start at random times, so the controller may act this many ms earlier or later.
    const TOLERANCE = 2000;
    const withoutDetails = ({ summary }) => summary.replace(/, after .*| \(.*/, "");
    // Versions group partitions differently, so their names are not compared.
    const PARTITIONS = /(,| and)? ([\w.-]+-\d+|[\d,]+ others?)/g;
    const kind = (event) => (event.kind ??= withoutDetails(event).replace(PARTITIONS, ""));
    const similar = ({ events }, event) => events.filter((other) => kind(other) === kind(event));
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
    $("side-by-side").checked = state.isSideBySide;
    $("side-by-side").disabled = state.run.playbacks.length < 2;
    const offered = [...(state.run?.rules ?? []), ...state.allProfiles];
    const isCurrent =
      values().join() === wanted.join() && $("versions").dataset.offered === offered.join();
    if (isCurrent) return;
    $("versions").dataset.offered = offered.join();
    const onChange = () => {
      const names = new Set(values().filter(Boolean));
      state.showsPreviousRun = names.delete(PREVIOUS_RUN);
      state.profiles = undoStack.at(-1).profiles = [...names];
      state.isSideBySide = true;
      run();
    };
    const versions = offered.map((name) => [name, name]);
    const comparisons = [["", "no other"], [PREVIOUS_RUN, PREVIOUS_RUN], ...versions];
    const focused = lists().indexOf(document.activeElement);
    $("versions").replaceChildren(
      select("Kafka ", versions, wanted[0], onChange),
      ...wanted.slice(1).map((name) => select("and ", comparisons, name, onChange)),
    );
    for (const list of lists().slice(1)) list.ariaLabel = "compare with";
    lists()[focused]?.focus();
  }

  function showSetting() {
    const [table, key] = $("key").value.split(" ");
    $("value").value = state.run?.outline.settings[table][key] ?? "";
    $("meaning").textContent = $("key").selectedOptions[0].dataset.about.replaceAll("`", "");
  }

  /** Returns one element for each drawn playback, with a heading if there are several. */
  function perPlayback(draw) {
    const playbacks = drawnPlaybacks();
    const heading = ({ profile }) => (playbacks.length > 1 ? el("h3", { text: profile }) : null);
    return playbacks.map((playback, index) =>
      el("div", {}, heading(playback), ...draw(playback, index)),
    );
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
    highlightCurrentEvent();
  }

  // ---- The story: the scenario's own steps, then each event with its causes

  let story = [];
  let storyIndex = 0;

  function buildStory() {
    const playbacks = drawnPlaybacks();
    const events = playbacks.flatMap(({ profile, events }) =>
      events.map(({ at, summary, causes }) => ({
        at,
        heading: `${seconds(at)}${playbacks.length > 1 ? `, ${profile}` : ""}: ${summary}. `,
        text: causes.join(" "),
      })),
    );
    story = [...state.run.story, ...events.sort((a, b) => a.at - b.at)];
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
    const { at, heading } = story[storyIndex];
    if (at === null) return;
    // A frame precedes the events of its time, so only the next one shows a step's effect on the logs.
    const frameTime = drawnPlaybacks()[0].frames.times.find((time) => time > at) ?? at;
    const isBeforeNextStep = frameTime <= (story[storyIndex + 1]?.at ?? Infinity);
    seek(Math.min(!heading && isBeforeNextStep ? frameTime : at, state.run.duration_ms));
  }

  // ---- Moving through time

  function seek(time) {
    state.time = time;
    $("time").value = time;
    $("time").setAttribute("aria-valuetext", seconds(time));
    $("now").textContent = seconds(time);
    figures.forEach(({ figure }) => figure.pinCursor(time));
    showCluster();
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
      list.scrollTop = current ? current.offsetTop - list.clientHeight / 3 : 0;
    }
  }

  function seekEvent(direction) {
    const times = eventTimes().sort((a, b) => direction * (a - b));
    const target = times.find((at) => direction * (at - state.time) > EPSILON);
    if (target === undefined) return;
    showStoryStep(story.findIndex(({ at, heading }) => heading && at === target));
    seek(target);
  }

  /** The requested animation frame; null while paused. */
  let animation = null;

  function pause() {
    cancelAnimationFrame(animation);
    animation = null;
    $("play").textContent = "▶ Play";
  }

  function togglePlay() {
    if (animation) return pause();
    $("play").textContent = "❚❚ Pause";
    if (state.time >= state.run.duration_ms) state.time = 0;
    let lastFrame = performance.now();
    const frame = (now) => {
      const end = state.run.duration_ms;
      seek(Math.min(end, state.time + Math.max(0, now - lastFrame) * speed()));
      lastFrame = now;
      if (state.time < end) animation = requestAnimationFrame(frame);
      else pause();
    };
    animation = requestAnimationFrame(frame);
  }

  // ---- Faults: bars below the slider, and a form for the selected one

  const BAR_ROWS_MAX = 4;
  /** About this many letters of a label fit across the whole run. */
  const TRACK_LETTERS = 130;

  function barStyle(from, until) {
    const end = state.run.duration_ms;
    return `left:${(100 * from) / end}%;width:${(100 * (Math.min(until, end) - from)) / end}%`;
  }

  /** Formats a fault's start, limited to the run without its last `margin` milliseconds. */
  const clampedStart = (at, margin) =>
    tomlDuration(Math.max(0, Math.min(state.run.duration_ms - margin, at)));

  function showFaults() {
    const { timeline } = state.run.figures;
    const { faults } = state.run.outline;
    const hadFocus = $("faults").contains(document.activeElement);
    const repetitions = (timeline?.panels[0]?.bands ?? []).flatMap(({ windows }) =>
      windows.slice(1),
    );
    const rows = barRows(faults);
    $("faults").replaceChildren(
      ...faults.map((fault, index) => faultBar(fault, index, rows[index])),
      ...repetitions.map(([from, until]) =>
        el("span", { class: "repetition", style: barStyle(from, until) }),
      ),
    );
    $("faults").classList.toggle("crowded", faults.length > 2 * BAR_ROWS_MAX);
    $("faults").style.setProperty("--rows", Math.max(1, ...rows) + 1);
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

  /** Returns a row for each fault: the first that is free, or else the one that is free soonest. */
  function barRows(faults) {
    const freeFrom = new Array(BAR_ROWS_MAX).fill(0);
    // A bar is at least as long as its label.
    const msPerLetter = state.run.duration_ms / TRACK_LETTERS;
    return faults.map((fault) => {
      const start = faultStart(fault);
      const soonest = Math.max(start, Math.min(...freeFrom));
      const row = freeFrom.findIndex((time) => time <= soonest);
      freeFrom[row] = start + Math.max(fault.length ?? Infinity, msPerLetter * fault.name.length);
      return row;
    });
  }

  function faultBar({ name, at, length }, index, row) {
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
    bar.style.cssText = `${barStyle(start, start + (length ?? Infinity))};--row:${row}`;
    bar.setAttribute("aria-pressed", state.selectedFault === index);
    bar.addEventListener("pointerdown", (event) => dragFault(event, index));
    bar.addEventListener("keydown", (event) => {
      const shift = { ArrowLeft: -1000, ArrowRight: 1000 }[event.key];
      if (event.key === "Delete") removeFault(index);
      if (!shift) return;
      event.preventDefault();
      state.selectedFault = index;
      editFault(index, "at", clampedStart(at + shift, 1000));
    });
    return bar;
  }

  function removeFault(index) {
    // Until the run ends, a second request would delete the next fault.
    $("faults").children[index].disabled = true;
    state.selectedFault = null;
    edit({ type: "remove_fault", index });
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
        const elapsed = state.time - faultStart(state.run.outline.faults[index]);
        if (elapsed <= 0)
          return showProblem("First move the slider to a time after the start of the fault.");
        endNow.blur();
        editFault(index, length_key, tomlDuration(Math.max(1, elapsed)));
      },
    );
    const remove = button("Delete", `Delete the fault ${name}`, () => {
      remove.disabled = true;
      removeFault(index);
    });
    const lengthField = field(
      length_key === "for" ? "lasts" : "restarts after",
      length_key,
      length,
    );
    $("fault").replaceChildren(
      el("b", { text: name }),
      ...(length === 0 ? [] : [endNow]),
      remove,
      field("starts at", "at", at),
      ...(length === 0 ? [] : [lengthField]),
    );
  }

  /** Moves a fault, or changes its length if the pointer is on its right end. */
  function dragFault({ clientX: startX, currentTarget: bar }, index) {
    // Dragging snaps to multiples of this many milliseconds.
    const STEP = 100;
    const { at, length, length_key } = state.run.outline.faults[index];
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
    const { name, text, profiles, time, isSideBySide } = state;
    const link = { name, text, profiles, at: time, isSideBySide };
    const bytes = new TextEncoder().encode(JSON.stringify(link));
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
  on("apply", "click", () => replaceText((editorText = $("text").value)));
  on("text", "input", () => ($("draft").hidden = false));
  on("discard", "click", () => {
    editorText = $("text").value;
    showText();
  });
  on("verdict", "click", () => showTab("tables"));
  on("scenario", "change", ({ target }) => open(target.value));
  on("back", "click", () => advanceStory(-1));
  on("next", "click", () => advanceStory(1));
  on("stop", "click", backend.stop);
  on("stop-tracing", "click", backend.stop);
  on("drawings", "click", openMenu);
  on("replicas", "click", openMenu);
  on("tabs", "change", ({ target }) => showTab(target.value));
  on("broker", "change", ({ target }) => selectBroker(Number(target.value)));
  on("speed", "change", showCluster);
  on("side-by-side", "change", ({ target }) => {
    state.isSideBySide = target.checked;
    buildStory();
    showEvents();
    showCluster();
  });
  new ResizeObserver(() => {
    drawingSize = null;
    showCluster();
  }).observe($("drawings"));
  new IntersectionObserver(([{ isIntersecting }]) => {
    areLargeFiguresVisible = isIntersecting;
    showLargeFigures();
  }).observe($("figures"));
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
      state.time !== null &&
      !target.closest("input:not([type=range]), select, summary, .figure, button")
    ) {
      event.preventDefault();
      togglePlay();
    }
  });

  async function start() {
    const { scenarios, profiles, settings } = await backend.send({ type: "options" });
    state.allProfiles = profiles;
    for (const [name, title] of scenarios.flatMap(([, group]) => group)) titles.set(name, title);
    const option = ([name, title]) => el("option", { value: name, text: `${name}: ${title}` });
    $("scenario").append(
      el("option", { value: "", text: "My cluster" }),
      el("option", { id: "own-scenario", value: "/", disabled: true, hidden: true }),
      ...scenarios.map(([label, group]) => el("optgroup", { label }, ...group.map(option))),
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
      state.isSideBySide = link.isSideBySide ?? true;
      await run();
    }
    if (state.run && link?.at > 0) seek(Math.min(link.at, state.run.duration_ms));
    if (isLinkDamaged) showProblem("This link is damaged. Ask for a new one.");
    document.body.dataset.ready = "true";
  }
  start();
})();
