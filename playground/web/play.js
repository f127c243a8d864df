// The playground's page. It shows the runs of the user's work (work.js), and turns each click into an edit of that work.
// Times are milliseconds of virtual time.
// A profile is the rule set of one Kafka version. A playback is the recorded run of one profile
// (src/playback.rs).
"use strict";
/* global EarlierEdits, Messages, ScenarioTab, Simulation, Story, WorkStore */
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
  /** The scenario that the command was given. */
  const given = {
    name: initial.name,
    isBuiltIn: initial.listed !== undefined,
    text: initial.text,
    filesDigest: initial.filesDigest ?? null,
    profiles: initial.profiles.split(" ").filter(Boolean),
  };
  const backend = isrlab.backends[initial.backend](initial);
  const clips = new isrlab.ClipLoader(backend, $("tracing"), showCluster);
  const store = new WorkStore(showOtherWork);
  const messages = new Messages(store);
  const story = new Story();
  const simulation = new Simulation(backend, store, {
    onRunStart,
    onRun,
    onEdit,
    onSubmit() {
      messages.clear();
      scenarioTab.render();
    },
    onIdle() {
      document.body.dataset.ready = "true";
      clips.load();
    },
  });
  const scenarioTab = new ScenarioTab(store, simulation, messages);

  /** The scenarios, profiles and settings of the menus. They stay empty without a simulator. */
  let options = { scenarios: [], profiles: [], settings: [] };

  /** What the page shows of a scenario before its first run. A reload forgets all of this. */
  const EMPTY_VIEW = {
    /** The latest successful response to a run request, with the outline of the latest text. */
    run: null,
    /** The start and end of the time that the figures show; null for the whole run. */
    range: null,
    /** The name of the fault that the form shows. */
    selectedFault: null,
    /** The id of the broker that was clicked last. */
    selectedBroker: null,
    /** The name of a fault whose first effects have not been shown yet. */
    newFault: null,
  };
  const state = { ...EMPTY_VIEW };

  /** Renders into an element. A child that moves keeps the focus, and one that is removed passes it on. */
  function render(id, content) {
    const focused = document.activeElement;
    preact.render(content, $(id));
    if (document.activeElement === focused) return;
    const next = focused.isConnected ? focused : ($(id).querySelector("button") ?? $("time"));
    next.focus({ preventScroll: true });
  }

  const faultNamed = (wanted) => state.run.outline.faults.find(({ name }) => name === wanted);
  const eventTimes = () => drawnPlaybacks().flatMap(({ events }) => events.map(({ at }) => at));

  // ---- Editing and running

  /** The width of the window for which the latest run drew its charts. */
  let drawnWidth = innerWidth;

  /** Runs work that was opened, or that undo or the browser's history has brought back. */
  function showOtherWork(isOtherScenario) {
    if (isOtherScenario) {
      pause();
      $("menu").close();
      Object.assign(state, EMPTY_VIEW);
      document.body.classList.add("without-run");
      document.body.classList.remove("outdated");
      messages.showRun({});
    }
    showMenus();
    simulation.submitAsItIs();
  }

  async function openListed(name) {
    const earlier = EarlierEdits.list().find(({ time }) => `/${time}` === name);
    if (earlier || name === controls.GIVEN_SCENARIO) return store.open(earlier?.work ?? given);

    const reply = await backend.ask({ type: "open", name });
    if (!reply.problem) return store.open({ name, isBuiltIn: true, text: reply.text });
    messages.show(reply);
    showMenus();
  }

  function onEdit(reply) {
    messages.show(reply);
    if (reply.added) state.selectedFault = state.newFault = reply.added;
  }

  function onRunStart() {
    // Each run cancels the clip that is loading.
    clips.abandon();
    drawnWidth = innerWidth;
    return {
      range: state.range,
      slider_width: $("track").clientWidth || innerWidth,
      figure_width: $("figures").clientWidth,
    };
  }

  async function onRun(reply, work) {
    document.body.classList.toggle("outdated", Boolean(reply.problem));
    if (!reply.problem) {
      messages.showRun(reply);
      return showRun(reply, work);
    }

    if (state.run) {
      state.run.outline = reply.outline ?? state.run.outline;
      showFaults();
      showSetting();
    } else {
      showTab("scenario");
    }
    showMenus();
    const hasOtherFiles = given.filesDigest !== null && given.filesDigest !== work.filesDigest;
    messages.showRun({ ...reply, can_use_files: reply.lacks_file && hasOtherFiles });
  }

  /** Shows the list of scenarios. A file or a new title gets an entry of its own. */
  function showScenarios() {
    const { name, isBuiltIn, text, filesDigest } = store.work;
    const { run } = state;
    const titles = new Map([
      ["", options.default_title],
      ...options.scenarios.flatMap(([, group]) => group),
    ]);
    const isListed = isBuiltIn && titles.has(name) && (!run || titles.get(name) === run.title);
    const givenTitle = given.isBuiltIn || !given.text ? null : `${given.name}: ${initial.title}`;
    const isGiven =
      givenTitle !== null &&
      name === given.name &&
      text === given.text &&
      filesDigest === given.filesDigest;
    const ownTitle = isListed || isGiven ? null : (run?.title ?? store.fileName);
    const earlier = EarlierEdits.list().map(({ work, time }) => [
      `/${time}`,
      `${WorkStore.fileNameOf(work)}, as it was at ${new Date(time).toLocaleTimeString()}`,
    ]);

    render("scenario", controls.scenarios(options.scenarios, givenTitle, ownTitle, earlier));
    const unlisted = isGiven ? controls.GIVEN_SCENARIO : controls.OWN_SCENARIO;
    $("scenario").value = isListed ? name : unlisted;
  }

  /** Shows the scenario and its profiles in the header. */
  function showMenus() {
    const { profiles, isSideBySide } = store.work;
    const { run } = state;
    showScenarios();

    // There is one list for each profile, and an empty one for adding a profile.
    const shown =
      profiles.length > 0 ? profiles : (run?.playbacks.map(({ profile }) => profile) ?? []);
    const offered = new Set([...(run?.rules ?? []), ...options.profiles, ...shown]);
    render("profiles", controls.profiles([...shown, ""].slice(0, PROFILES_MAX), [...offered]));
    $("comparison").style.visibility = shown.length > 0 ? "" : "hidden";
    $("side-by-side").checked = isSideBySide;
    $("side-by-side").disabled = shown.length < 2;
  }

  /** Adds the action's fault. */
  function addFault({ label, fault }, target, at) {
    $("menu-actions").inert = true;
    const name = `${label} ${target}`.toLowerCase().replaceAll(" ", "-");
    simulation.edit({ type: "add_fault", fault: { name, at: tomlDuration(at), ...fault } });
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
    // The fault must follow the event that the page shows.
    const at = Math.ceil(store.work.at);
    $("menu-title").textContent = `At ${seconds(at)}: ${name}`;
    render(
      "menu-actions",
      controls.menu(actions, (action) => addFault(action, name, at)),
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

  /** Shows the response to a run of `work`. */
  async function showRun(response, work) {
    const { playbacks, duration_ms } = response;
    state.run = response;
    if (store.work.isSideBySide === null) {
      const isSmall = playbacks[0].brokers.length <= SIDE_BY_SIDE_BROKERS_MAX;
      store.update({ isSideBySide: response.results_differ && isSmall });
    }
    document.body.classList.remove("without-run");
    showMenus();
    showSetting();
    $("title").textContent = response.title;
    $("verdict").innerHTML = $("full-verdict").innerHTML = response.verdict;
    for (const headline of document.querySelectorAll(".verdict .headline"))
      headline.prepend(`Seed ${response.seed}: `);
    $("verdict").title = "Show all checks";
    $("time").max = duration_ms;
    render("difference", controls.differences(response.differences));
    render("broker", controls.brokers(playbacks[0].brokers, state.selectedBroker));
    $("command").textContent = response.command;
    story.build(response.story, drawnPlaybacks(), work.isEdited);
    showFaults();
    // Events can follow the end of the load.
    const times = eventTimes().sort((a, b) => a - b);
    const time = timeAfterNewFault() ?? store.work.at ?? times[0] ?? duration_ms / 4;
    seek(Math.min(time, Math.max(duration_ms, times.at(-1) ?? 0)), time === store.work.at);
    // Paint the cluster before the other parts. The timeout is for hidden tabs, which get no frames.
    await new Promise((resolve) => {
      requestAnimationFrame(() => setTimeout(resolve));
      setTimeout(resolve, 100);
    });
    if (state.run !== response) return;
    showEvents();
    $("results").innerHTML = response.results;
    showSlider();
  }

  /** Shows the step with the first effects of a new fault, and returns a time that shows them too. */
  function timeAfterNewFault() {
    const start = faultNamed(state.newFault)?.at;
    if (start === undefined) return null;
    state.newFault = null;
    const effects = eventTimes().filter((at) => at >= start && at < start + FIRST_EFFECT_WAIT);
    const first = effects.length > 0 ? Math.min(...effects) : start;
    if (effects.length > 0) story.showAt(first, ({ heading }) => heading);
    return first + CONSEQUENCES_WAIT;
  }

  function drawnPlaybacks() {
    const { playbacks } = state.run;
    return store.work.isSideBySide ? playbacks : playbacks.slice(-1);
  }

  /** The width and height of each drawing. It is cached, because measuring forces a layout. */
  let drawingSize = null;

  const drawingBox = (heading, content) =>
    h("div", {}, h("h2", {}, heading), h("div", { class: "drawing" }, content));

  /** Draws the cluster at the current time, and fills its tables if they are visible. */
  function showCluster() {
    if (!state.run) return;
    // Intervals exclude their end, so the end of the run is drawn as the moment before it.
    const time = Math.min(store.work.at, state.run.duration_ms - 1e-3);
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
    clips.moveTo(store.work.at, state.run.duration_ms, speed());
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
    if (!simulation.isBusy) clips.load();
  }

  /** Returns the virtual time that passes per real time. */
  const speed = () => Number($("speed").value) || state.run.duration_ms / isrlab.ClipLoader.LENGTH;

  function showSlider() {
    const { slider } = state.run;
    render(
      "slider",
      figures.image(slider, "Throughput or lag, and state of the cluster over time"),
    );
    for (const side of ["left", "right"])
      $("track").style.setProperty(`--plot-${side}`, figures.percent(slider[side]));
    $("track").style.setProperty("--legend-lines", slider.legend_lines);
    // These margins decide which labels fit into their bars.
    showFaultBars();
  }

  let areLargeFiguresVisible = false;

  /** Shows the figures below the first screen, once the user has scrolled to them. */
  function showLargeFigures() {
    if (!state.run || !areLargeFiguresVisible) return;
    const zoom = (range) => {
      state.range = range;
      simulation.repeat();
    };
    render(
      "figures",
      figures.list(state.run.figures, store.work.at, state.range !== null, { seek, zoom }),
    );
  }

  function runChosenProfiles() {
    const lists = [...$("profiles").querySelectorAll("select")];
    const names = new Set(lists.map(({ value }) => value).filter(Boolean));
    store.update({ profiles: [...names], isSideBySide: true }, { isUndoStep: true });
    simulation.submitAsItIs();
  }

  function showSetting() {
    if (!$("key").value) return;
    const [header, key] = $("key").value.split(" ");
    const tables = state.run?.outline.settings[header] ?? [];
    const chosen = tables.find(({ name }) => name === $("table").value) ?? tables[0];
    render("table", controls.tables(header, tables, chosen?.name ?? ""));
    $("value").value = chosen?.[key] ?? "";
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

  // ---- Moving through time

  function advanceStory(count) {
    const time = story.advance(count, drawnPlaybacks(), state.run.step_window_ms);
    if (time !== null) seek(time);
  }

  function seek(time, isFrequent = false) {
    store.update({ at: time }, { isFrequent });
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
        [...list.children].findLast(
          ({ dataset }) => Number(dataset.at) <= store.work.at + EPSILON,
        ) ?? null;
      const highlighted = list.querySelector(".now");
      if (current === highlighted) continue;
      highlighted?.classList.remove("now");
      current?.classList.add("now");
      list.scrollTop = current ? current.offsetTop - list.clientHeight / 3 : 0;
    }
  }

  function seekEvent(direction) {
    const times = eventTimes().sort((a, b) => direction * (a - b));
    const target = times.find((at) => direction * (at - store.work.at) > EPSILON);
    if (target !== undefined) seekStep(target, ({ heading }) => heading);
  }

  /** Moves to the time of an event, and shows its step. Without one, it shows the latest step before. */
  function seekStep(time, isWanted) {
    story.showAt(time, isWanted);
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
    if (animation) {
      pause();
      return store.save();
    }
    $("play").textContent = "❚❚ Pause";
    if (store.work.at >= state.run.duration_ms) seek(0);
    let lastFrame = performance.now();
    const frame = (now) => {
      const end = state.run.duration_ms;
      seek(Math.min(end, store.work.at + Math.max(0, now - lastFrame) * speed()), true);
      lastFrame = now;
      if (store.work.at < end) animation = requestAnimationFrame(frame);
      else pause();
    };
    animation = requestAnimationFrame(frame);
  }

  // ---- Faults: bars below the slider, and a form for the selected one

  const faultHandlers = {
    select(name) {
      state.selectedFault = name;
      store.save();
      showFaults();
    },
    set: (name, key, value, continuesDrag) =>
      simulation.edit({ type: "set_fault_time", name, key, value }, continuesDrag),
    move: (name, by_ms) => simulation.edit({ type: "move_fault", name, by_ms }),
    remove: (name) => simulation.edit({ type: "remove_fault", name }),
    endNow(name) {
      const fault = faultNamed(name);
      const elapsed = store.work.at - faultEditor.start(state.run, fault);
      if (elapsed > 0)
        faultHandlers.set(name, fault.length_key, tomlDuration(Math.max(1, elapsed)));
      else
        messages.show({ problem: "First move the slider to a time after the start of the fault." });
    },
  };

  function showFaultBars() {
    render("faults", faultEditor.bars(state.run, state.selectedFault, faultHandlers, $("faults")));
  }

  function showFaults() {
    const selected = faultNamed(state.selectedFault);
    showFaultBars();
    $("fault").hidden = !selected;
    // Rendering would discard what the user is typing.
    if (selected && !document.activeElement.matches("#fault input"))
      render("fault", faultEditor.form(selected, faultHandlers));
  }

  // ---- Event listeners and startup

  const on = (id, type, listener) => $(id).addEventListener(type, listener);
  on("time", "input", ({ target }) => seek(Number(target.value), true));
  on("time", "change", () => store.save());
  on("play", "click", togglePlay);
  on("previous-event", "click", () => seekEvent(-1));
  on("next-event", "click", () => seekEvent(1));
  on("undo", "click", () => store.undo());
  on("redo", "click", () => store.redo());
  on("verdict", "click", () => showTab("tables"));
  on("scenario", "change", ({ target }) => openListed(target.value));
  on("use-files", "click", () => {
    store.update({ filesDigest: given.filesDigest }, { isUndoStep: true });
    simulation.submit();
  });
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
    store.update({ isSideBySide: target.checked });
    if (!state.run) return;
    story.build(state.run.story, drawnPlaybacks(), store.work.isEdited);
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
      resizeTimer = setTimeout(() => simulation.repeat(), 300);
  });
  new IntersectionObserver(([{ isIntersecting }]) => {
    areLargeFiguresVisible = isIntersecting;
    showLargeFigures();
  }).observe($("figures"));
  on("key", "change", showSetting);
  on("table", "change", showSetting);
  on("setting", "submit", (event) => {
    event.preventDefault();
    const [table, key] = $("key").value.split(" ");
    const name = $("table").value || null;
    simulation.edit({ type: "set_setting", table, name, key, value: $("value").value.trim() });
  });
  on("fault", "submit", (event) => event.preventDefault());
  // An anchor such as "Skip to the result" must not replace the work in the address.
  addEventListener("click", (event) => {
    const anchor = event.target.closest("a[href^='#']");
    const destination = anchor && $(anchor.hash.slice(1));
    if (!destination) return;
    event.preventDefault();
    destination.tabIndex = -1;
    destination.focus();
  });
  // The page cache keeps the page, but leaving it has stopped its requests.
  addEventListener("pagehide", () => clips.abandon());
  addEventListener("pageshow", ({ persisted }) => {
    if (!persisted) return;
    const isUnfinished = simulation.isBusy || store.work.edits.length > 0;
    if (isUnfinished || document.body.matches(".outdated")) simulation.submitAsItIs();
    else showCluster();
  });
  addEventListener("keydown", (event) => {
    const { target, key } = event;
    // A text field has its own undo.
    if (target.closest("textarea, input:not([type]), dialog")) return;
    if ((event.ctrlKey || event.metaKey) && key.toLowerCase() === "z") {
      event.preventDefault();
      $(event.shiftKey ? "redo" : "undo").click();
    } else if (
      key === " " &&
      state.run &&
      !target.closest("input:not([type=range]), select, summary, button")
    ) {
      event.preventDefault();
      togglePlay();
    }
  });

  /** Opens the work in the address, or else `fallback`. */
  function followAddress(fallback) {
    const linked = shareLink.read();
    const isDamaged = !linked && shareLink.isPresent();
    store.restore(linked ?? fallback);
    if (isDamaged) messages.show({ problem: "This link is damaged. Ask for a new one." });
  }

  async function start() {
    document.body.classList.add("without-run");
    // Without a simulator, the first run reports the same problem.
    const reply = await backend.ask({ type: "options" });
    if (!reply.problem) options = reply;
    render("key", controls.settings(options.settings));
    $("use-files").textContent = `Use the files that isrlab play read for ${given.name}`;

    followAddress(given);
    addEventListener("popstate", () => followAddress(store.work));
  }
  start();
})();
