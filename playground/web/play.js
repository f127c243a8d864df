// The playground's page. The scenario's TOML text is its only model: each click edits the text and runs it again.
// Times are milliseconds of virtual time.
// A profile is the rule set of one Kafka version. A playback is the recorded run of one profile
// (src/playback.rs).
"use strict";
(() => {
  const { h } = preact;
  const { controls, drawing, figures, faultActions, faultEditor, shareLink, ClusterState } = isrlab;
  const { seconds, tomlDuration } = isrlab.format;

  const PROFILES_MAX = 4;
  /** A larger cluster opens with one drawing, because two would not show all its brokers. */
  const SIDE_BY_SIDE_BROKERS_MAX = 4;
  /** Times that differ by fewer milliseconds than this count as equal. */
  const EPSILON = 1e-6;
  /** The cursor waits for the first effect of a new fault, if that comes within this time. */
  const FIRST_EFFECT_WAIT = 1000;
  /** The cursor stops this long after that effect, because an outage begins with the next write. */
  const CONSEQUENCES_WAIT = 100;

  const $ = (id) => document.getElementById(id);
  const initial = $("start").dataset;
  const backend = isrlab.backends[initial.backend]();
  const clips = new isrlab.ClipLoader(backend, $("tracing"), showCluster);

  const state = {
    /** Empty for the user's own scenario. */
    name: initial.name,
    text: initial.text,
    /** The text as it was opened. */
    originalText: null,
    /** Whether the scenario was chosen in the list, and is not from a file or a link. */
    isFromList: false,
    /** The profiles to run. If empty, the scenario decides. */
    profiles: [],
    /** The scenarios, profiles and settings of the menus. */
    options: null,
    /** The latest successful response to a run request. */
    run: null,
    /** The time that the cluster shows; null until the scenario has run. */
    time: null,
    /** The start and end of the time that the figures show; null for the whole run. */
    range: null,
    /** Index into `run.outline.faults`. */
    selectedFault: null,
    /** Whether a fault was removed since `run`, whose indexes are then outdated. */
    isRemovingFault: false,
    /** The id of the broker that was clicked last. */
    selectedBroker: null,
    /** Whether each profile has a drawing, and not only the last one. */
    isSideBySide: false,
    /** Start of a fault that was just added. */
    newFaultTime: null,
  };

  /** Renders into an element. A child that moves keeps the focus, and one that is removed passes it on. */
  function render(id, content) {
    const focused = document.activeElement;
    preact.render(content, $(id));
    if (document.activeElement === focused) return;
    const next = focused.isConnected ? focused : ($(id).querySelector("button") ?? $("time"));
    next.focus({ preventScroll: true });
  }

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
  /** The width of the window for which the latest run drew its charts. */
  let drawnWidth = innerWidth;

  /** Queues an edit (src/edit.rs). A preview is not an undo step, and the next edit replaces it. */
  function edit(change, isPreview = false) {
    pendingEdits = [...pendingEdits.filter((pending) => !pending.isPreview), { change, isPreview }];
    run();
  }

  /** Returns the name of the built-in scenario that the user chose, or null once it is edited. */
  function builtInName() {
    return (state.isFromList && state.text === state.originalText && state.name) || null;
  }

  /** Returns an error message if an edit fails. */
  async function applyPendingEdits() {
    while (pendingEdits.length > 0) {
      const { change, isPreview } = pendingEdits.shift();
      const before = state.text;
      const request = { type: "edit", text: before, edit: change, built_in: builtInName() };
      const { text, problem } = await backend.send(request);
      if (problem) return problem;
      // The user may have opened another scenario in the meantime.
      if (state.text !== before) continue;
      state.text = text;
      if (!isPreview) pushUndoStep();
    }
    return null;
  }

  function pushUndoStep() {
    const { name, text, originalText, isFromList, profiles } = state;
    if (text === undoStack.at(-1)?.text) return;
    undoStack.push({ name, text, originalText, isFromList, profiles });
    redoStack.length = 0;
  }

  function replaceText(text, profiles = []) {
    pendingEdits = [];
    state.text = text;
    state.profiles = profiles;
    pushUndoStep();
    return run();
  }

  /** Undoes or redoes one change. */
  function moveUndoStep(from, to) {
    if (from.length <= (from === undoStack ? 1 : 0)) return;
    pendingEdits = [];
    to.push(from.pop());
    if (undoStack.at(-1).originalText !== state.originalText) resetView();
    Object.assign(state, undoStack.at(-1), { selectedFault: null });
    run();
  }

  /** Drops everything that belongs to the previous scenario. */
  function resetView() {
    Object.assign(state, {
      time: null,
      range: null,
      selectedFault: null,
      selectedBroker: null,
    });
    pause();
  }

  /** Opens a scenario. Without `text`, it loads the scenario from the library. */
  async function open(name, text, profiles) {
    const opened = text === undefined ? await backend.send({ type: "open", name }) : { text };
    if (opened.problem) return showProblem(opened.problem);
    Object.assign(state, { name, originalText: opened.text, isFromList: text === undefined });
    resetView();
    await replaceText(state.originalText, profiles);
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
    clips.load();
  }

  async function runOnce() {
    // Each request cancels the clip that is loading.
    clips.abandon();
    const editProblem = await applyPendingEdits();
    const progressTimer = setInterval(async () => {
      $("busy").hidden = false;
      $("progress").value = await backend.progress();
    }, 300);
    const { text, name, profiles } = state;
    drawnWidth = innerWidth;
    const view = {
      range: state.range,
      slider_width: $("track").clientWidth || innerWidth,
      figure_width: $("figures").clientWidth,
    };
    const startedAt = performance.now();
    const response = await backend.send({
      type: "run",
      text,
      name: name || "mine",
      built_in: builtInName(),
      profiles,
      view,
    });
    clearInterval(progressTimer);
    $("busy").hidden = true;
    $("progress").value = 0;
    showProblem(response.problem ?? editProblem);
    // If a scenario fails to open, nothing of the previous one may remain.
    const hasNoRun = Boolean(response.problem) && state.time === null;
    document.body.classList.toggle("without-run", hasNoRun);
    document.body.classList.toggle("outdated", Boolean(response.problem));
    if (hasNoRun) showTab("scenario");
    $("undo").disabled = undoStack.length < 2;
    $("redo").disabled = redoStack.length === 0;
    showText();
    // Showing an outdated response would reset the profiles that the user has chosen since.
    if (response.problem || profiles !== state.profiles) return;
    const elapsed = performance.now() - startedAt;
    // A playback remembers how to request its clips.
    for (const playback of response.playbacks)
      playback.source = { text, profile: playback.profile, elapsed };
    state.profiles = response.playbacks.map(({ profile }) => profile);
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
    const isListed = titles.get(name) === run.title;
    render("scenario", controls.scenarios(state.options.scenarios, isListed ? null : run.title));
    $("scenario").value = isListed ? name : controls.OWN_SCENARIO;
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
    const { left, top } = event.target.getBoundingClientRect();
    pause();
    if (target[0] === "broker") selectBroker(target[1]);
    $("menu-title").textContent = `At ${seconds(state.time)}: ${name}`;
    render(
      "menu-actions",
      controls.menu(actions, (action) => addFault(action, name)),
    );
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
    state.run = response;
    state.isRemovingFault &&= isRunQueued;
    if (isFirstRun)
      state.isSideBySide =
        response.results_differ && playbacks[0].brokers.length <= SIDE_BY_SIDE_BROKERS_MAX;
    showScenarioName();
    showProfiles();
    showSetting();
    $("title").textContent = response.title;
    $("verdict").innerHTML = $("full-verdict").innerHTML = response.verdict;
    $("verdict").title = "Show all checks";
    $("time").max = duration_ms;
    render("difference", controls.differences(playbacks));
    render("broker", controls.brokers(playbacks[0].brokers, state.selectedBroker));
    buildStory();
    showFaults();
    if (isFirstRun) state.time = eventTimes().sort((a, b) => a - b)[0] ?? duration_ms / 4;
    if (state.newFaultTime !== null) moveBeyondFault(state.newFaultTime);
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
    $("results").innerHTML = response.results;
    showSlider();
  }

  /** Chooses the step and the time that show the first effects of a fault. */
  function moveBeyondFault(start) {
    const effects = eventTimes().filter((at) => at >= start && at < start + FIRST_EFFECT_WAIT);
    const first = effects.length > 0 ? Math.min(...effects) : start;
    const stepIndex = story.findIndex(({ at, heading }) => heading && at === first);
    if (stepIndex >= 0) showStoryStep(stepIndex);
    state.time = first + CONSEQUENCES_WAIT;
  }

  function drawnPlaybacks() {
    const { playbacks } = state.run;
    return state.isSideBySide ? playbacks : playbacks.slice(-1);
  }

  /** The width and height of each drawing. It is cached, because measuring forces a layout. */
  let drawingSize = null;

  const drawingBox = (heading, content) =>
    h("div", {}, h("h2", {}, heading), h("div", { class: "drawing" }, content));

  /** Draws the cluster at the current time, and fills its tables if they are visible. */
  function showCluster() {
    if (!state.run || state.time === null) return;
    // Intervals exclude their end, so the end of the run is drawn as the moment before it.
    const time = Math.min(state.time, state.run.duration_ms - 1e-3);
    const playbacks = drawnPlaybacks();
    const boxes = $("drawings").getElementsByClassName("drawing");
    if (boxes.length !== playbacks.length) {
      // The grid decides the size, so empty boxes are enough to measure it.
      render(
        "drawings",
        playbacks.map(() => drawingBox()),
      );
      drawingSize = null;
    }
    drawingSize ??= [boxes[0].clientWidth, boxes[0].clientHeight];
    clips.moveTo(state.time, state.run.duration_ms, speed());
    const clusters = playbacks.map((it) => new ClusterState(it, time, clips.current(it)));
    const draw = (cluster) => {
      const layout = isrlab.layout.of(cluster, ...drawingSize, state.selectedBroker);
      clips.want(cluster.playback, layout, animation !== null);
      return drawingBox(drawing.heading(cluster), drawing.draw(cluster, layout, speed()));
    };
    render("drawings", clusters.map(draw));
    if (!$("replicas").parentNode.hidden) {
      const tables = (_, index) => drawing.tables(clusters[index], state.selectedBroker);
      render("replicas", controls.perPlayback(playbacks, tables));
    }
    if (!isRunning) clips.load();
  }

  /** Returns the virtual time that passes per real time. */
  const speed = () => Number($("speed").value) || state.run.duration_ms / isrlab.ClipLoader.LENGTH;

  function showCommand() {
    const scenario = builtInName() ?? "mine.toml";
    const command = `isrlab replay ${scenario}${state.profiles.map((profile) => ` --profile ${profile}`).join("")}`;
    $("command").textContent = command;
  }

  function showSlider() {
    const { slider } = state.run;
    render(
      "slider",
      figures.image(slider, "Throughput or lag, and state of the cluster over time"),
    );
    for (const side of ["left", "right"])
      $("track").style.setProperty(`--plot-${side}`, figures.percent(slider[side]));
    // These margins decide which labels fit into their bars.
    showFaultBars();
  }

  let areLargeFiguresVisible = false;

  /** Shows the figures below the first screen, once the user has scrolled to them. */
  function showLargeFigures() {
    if (!state.run || !areLargeFiguresVisible) return;
    const zoom = (range) => {
      state.range = range;
      run();
    };
    render(
      "figures",
      figures.list(state.run.figures, state.time, state.range !== null, { seek, zoom }),
    );
  }

  /** Shows one list for each profile in the run, and an empty one for adding a profile. */
  function showProfiles() {
    const chosen = [...state.profiles, ""];
    const offered = [...(state.run.rules ?? []), ...state.options.profiles];
    render("profiles", controls.profiles(chosen.slice(0, PROFILES_MAX), offered));
    $("side-by-side").checked = state.isSideBySide;
    $("side-by-side").disabled = state.run.playbacks.length < 2;
  }

  function runChosenProfiles() {
    const lists = [...$("profiles").querySelectorAll("select")];
    const names = new Set(lists.map(({ value }) => value).filter(Boolean));
    state.profiles = undoStack.at(-1).profiles = [...names];
    state.isSideBySide = true;
    run();
  }

  function showSetting() {
    const [table, key] = $("key").value.split(" ");
    $("value").value = state.run?.outline.settings[table][key] ?? "";
    $("meaning").textContent = $("key").selectedOptions[0].dataset.about.replaceAll("`", "");
  }

  function showEvents() {
    const list = ({ profile, events }) =>
      controls.events(events, (at, summary) =>
        seekStep(at, (step) => step.profile === profile && step.summary === summary),
      );
    render("events", controls.perPlayback(drawnPlaybacks(), list));
    highlightCurrentEvent();
  }

  // ---- The story: the scenario's own steps, and unless they have times, each event with its causes

  let story = [];
  let storyIndex = 0;

  function buildStory() {
    const playbacks = drawnPlaybacks();
    const events = playbacks.flatMap(({ profile, events }) =>
      events.map(({ at, summary, causes }) => ({
        at,
        profile,
        summary,
        heading: `${seconds(at)}${playbacks.length > 1 ? `, ${profile}` : ""}: ${summary}. `,
        text: causes.join(" "),
      })),
    );
    const isTimed = state.run.story.filter(({ at }) => at !== null).length > 1;
    const isComplete = isTimed && state.text === state.originalText;
    const previous = JSON.stringify(story);
    story = [...state.run.story, ...(isComplete ? [] : events.sort((a, b) => a.at - b.at))];
    // A run that only redraws the charts keeps the current step.
    showStoryStep(JSON.stringify(story) === previous ? storyIndex : 0);
  }

  function showStoryStep(index) {
    storyIndex = index;
    $("story").hidden = story.length === 0;
    render("story-text", [h("b", {}, story[index]?.heading), story[index]?.text]);
    $("step").textContent = `Step ${index + 1} of ${story.length}`;
    $("back").disabled = index === 0;
    $("next").disabled = index >= story.length - 1;
  }

  function advanceStory(steps) {
    showStoryStep(storyIndex + steps);
    const { at, heading } = story[storyIndex];
    if (at === null) return;
    if (heading) return seek(at);
    const next =
      story.slice(storyIndex).find((step) => !step.heading && step.at > at)?.at ?? Infinity;
    const windowEnd = Math.min(next, at + state.run.step_window_ms);
    const last = Math.max(at, ...eventTimes().filter((time) => time < windowEnd));
    // A frame precedes the events of its time, so only the next one shows a step's effect on the logs.
    const frameTime = drawnPlaybacks()[0].frames.times.find((time) => time > last) ?? last;
    seek(Math.min(frameTime <= next ? frameTime : last, state.run.duration_ms));
  }

  // ---- Moving through time

  function seek(time) {
    state.time = time;
    $("time").value = time;
    $("time").setAttribute("aria-valuetext", seconds(time));
    $("now").textContent = seconds(time);
    showLargeFigures();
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
    if (target !== undefined) seekStep(target, ({ heading }) => heading);
  }

  /** Moves to the time of an event, and shows its step. Without one, it shows the latest step before. */
  function seekStep(time, isWanted) {
    const earlier = story.filter(({ at }) => at !== null && at <= time).sort((a, b) => a.at - b.at);
    const step = earlier.find((step) => step.at === time && isWanted(step)) ?? earlier.at(-1);
    showStoryStep(step ? story.indexOf(step) : 0);
    seek(time);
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

  const faultHandlers = {
    select(index) {
      state.selectedFault = index;
      showFaults();
    },
    set(index, key, value, isPreview) {
      if (!state.isRemovingFault) edit({ type: "set_fault_key", index, key, value }, isPreview);
    },
    remove(index) {
      if (state.isRemovingFault) return;
      Object.assign(state, { isRemovingFault: true, selectedFault: null });
      edit({ type: "remove_fault", index });
    },
    endNow(index) {
      const fault = state.run.outline.faults[index];
      const elapsed = state.time - faultEditor.start(state.run, fault);
      if (elapsed > 0)
        faultHandlers.set(index, fault.length_key, tomlDuration(Math.max(1, elapsed)));
      else showProblem("First move the slider to a time after the start of the fault.");
    },
  };

  function showFaultBars() {
    render("faults", faultEditor.bars(state.run, state.selectedFault, faultHandlers, $("faults")));
  }

  function showFaults() {
    const { run, selectedFault } = state;
    const selected = run.outline.faults[selectedFault];
    showFaultBars();
    $("fault").hidden = !selected;
    // Rendering would discard what the user is typing.
    if (selected && !document.activeElement.matches("#fault input"))
      render("fault", faultEditor.form(selected, selectedFault, faultHandlers));
  }

  function saveLink() {
    const { name, text, profiles, time, isSideBySide } = state;
    shareLink.write({ name, text, profiles, at: time, isSideBySide, isBuiltIn: !!builtInName() });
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
  on("stop-tracing", "click", () => clips.stop());
  on("drawings", "click", openMenu);
  on("replicas", "click", openMenu);
  on("tabs", "change", ({ target }) => showTab(target.value));
  on("broker", "change", ({ target }) => selectBroker(Number(target.value)));
  on("profiles", "change", runChosenProfiles);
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
  // A run draws the charts, so it is repeated only when their text is visibly stretched.
  let resizeTimer = 0;
  addEventListener("resize", () => {
    clearTimeout(resizeTimer);
    if (state.run && Math.abs(innerWidth / drawnWidth - 1) > 0.05)
      resizeTimer = setTimeout(run, 300);
  });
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
    Object.assign(document.createElement("a"), { href: url, download: "mine.toml" }).click();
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
  addEventListener("hashchange", () => shareLink.isPresent() && location.reload());
  addEventListener("keydown", (event) => {
    const { target, key } = event;
    if (target.closest("textarea, dialog")) return;
    if ((event.ctrlKey || event.metaKey) && key.toLowerCase() === "z") {
      event.preventDefault();
      $(event.shiftKey ? "redo" : "undo").click();
    } else if (
      key === " " &&
      state.time !== null &&
      !target.closest("input:not([type=range]), select, summary, button")
    ) {
      event.preventDefault();
      togglePlay();
    }
  });

  async function start() {
    document.body.classList.add("without-run");
    state.options = await backend.send({ type: "options" });
    const { scenarios, settings, problem } = state.options;
    if (problem) return showProblem(problem);
    for (const [name, title] of scenarios.flatMap(([, group]) => group)) titles.set(name, title);
    render("scenario", controls.scenarios(scenarios, null));
    render("key", controls.settings(settings));
    const link = shareLink.read();
    const isLinkDamaged = !link && shareLink.isPresent();
    const profiles = link ? [] : initial.profiles.split(" ").filter(Boolean);
    const text = link?.isBuiltIn ? undefined : (link?.text ?? (state.text || undefined));
    await open(link?.name ?? state.name, text, profiles);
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
