// The playground. The text of the scenario is all there is: each click changes it, and the simulator runs again.
"use strict";
(() => {
  const { el, button, select } = isrlab, { Figure, decoded, duration } = isrlab.figure;
  const { written, seconds, withValue, withFault, withNewFault, setting, withSetting } = isrlab.text;
  const VERSIONS_MAX = 4;
  const $ = (id) => document.getElementById(id), start = $("start").dataset;
  const state = { name: start.name, text: start.text, profiles: [], at: null, fault: null, follow: null, shown: null };

  const complain = (problem) => Object.assign($("problem"), { hidden: !problem, textContent: problem ?? "" });

  // Who answers: the server that sent this page, or the simulator in a worker.
  const ask = start.backend === "server" ? server() : module();
  function server() {
    const post = async (path, body) => (await fetch(path, { method: "POST", body })).json();
    return { answer: (question) => post("answer", JSON.stringify(question)), stop: () => post("stop", ""), progress: () => post("progress", "") };
  }
  function module() {
    let worker = null, percent = 0;
    const waiting = [], fail = (problem) => waiting.splice(0).forEach((done) => done({ problem }));
    function begin() {
      worker = new Worker("worker.js");
      worker.onmessage = ({ data }) => { if (typeof data === "number") percent = data; else waiting.shift()(JSON.parse(data)); };
      worker.onerror = () => fail("The simulator does not run in this browser.");
    }
    begin();
    return {
      answer: (question) => new Promise((resolve) => { percent = 0; waiting.push(resolve); worker.postMessage(JSON.stringify(question)); }),
      stop: () => { worker.terminate(); begin(); fail("The run was stopped."); },
      progress: async () => percent,
    };
  }

  const faults = () => isrlab.text.faults(state.text);
  const setFault = (index, table) => withFault(state.text, index, table);

  // Clicks on the cluster.
  const page = {
    chosen: null,
    choose(broker) { page.chosen = broker; goTo(state.at); },
    /** Adds a fault at the time that is shown. */
    act([title, , keys], target) {
      const names = faults().map(({ name }) => name), at = Math.min(Math.ceil(state.at), state.shown.duration_ms - 1);
      const word = `${title} ${target}`.toLowerCase().replaceAll(" ", "-");
      let name = word;
      for (let i = 2; names.includes(name); i++) name = `${word}-${i}`;
      state.fault = names.length;
      state.follow = at;
      change(withNewFault(state.text, { name, at: written(at), ...keys }));
    },
    offer(target, acts) {
      $("menu-title").textContent = `At ${seconds(state.at)}: ${target}`;
      $("menu-acts").replaceChildren(...acts.flatMap((act) => [el("button", { text: act[0], onclick: () => page.act(act, target) }), el("span", { text: act[1] })]));
      $("menu").showModal();
    },
  };

  // Running. While one run is under way, only the newest change waits.
  const past = [], future = [];
  const BEFORE = "the last change undone";
  let busy = false, waits = false;
  function change(text, isFinal = true) {
    if (isFinal && text !== past.at(-1)?.text) {
      state.before = past.length > 0 ? state.committed : null;
      past.push({ name: state.name, text, profiles: state.profiles });
      future.length = 0;
    }
    state.text = text;
    return run();
  }
  function step(from, to) {
    const least = from === past ? 1 : 0;
    if (from.length <= least) return;
    to.push(from.pop());
    Object.assign(state, past.at(-1), { fault: null });
    $("scenario").value = state.name;
    run();
  }
  async function run() {
    if (busy) { waits = true; return; }
    busy = true;
    document.body.ariaBusy = "true";
    const slow = setInterval(async () => { $("busy").hidden = false; $("progress").value = await ask.progress().catch(() => 0); }, 300);
    const { text, name, profiles } = state;
    const answer = await ask.answer({ ask: "run", text, name: name || "mine", profiles }).catch((error) => ({ problem: `No answer: ${error.message}. Is isrlab play still running?` }));
    clearInterval(slow);
    $("busy").hidden = true;
    $("progress").value = 0;
    complain(answer.problem);
    $("cluster").hidden = Boolean(answer.problem) && !state.shown;
    $("undo").disabled = past.length < 2; $("redo").disabled = future.length === 0;
    if (document.activeElement !== $("text")) $("text").value = state.text;
    // An answer to an older question must not undo the choices of the one that waits.
    if (!answer.problem && profiles === state.profiles) {
      if (text === past.at(-1)?.text) state.committed = answer.films[0];
      if (state.besideBefore && state.before) answer.films.push({ ...state.before, profile: BEFORE });
      await show(answer);
    }
    busy = false;
    if (waits) { waits = false; await run(); } else document.body.ariaBusy = "false";
  }

  let figure = null, saving = 0;
  /** Puts everything into the address: a reload shows the same again. */
  const save = () => history.replaceState(null, "", "#" + link(JSON.stringify({ name: state.name, text: state.text, profiles: state.profiles, at: state.at })));
  async function show(answer) {
    const first = state.at === null, known = state.shown?.films.map(({ profile }) => profile);
    state.shown = answer;
    state.profiles = answer.films.map(({ profile }) => profile).filter((name) => name !== BEFORE);
    showVersions();
    showSetting();
    $("title").textContent = answer.title;
    $("verdict").innerHTML = answer.verdict;
    $("time").max = answer.duration_ms;
    const events = answer.films.flatMap(({ events }) => events);
    if (first) state.at = events.length > 0 ? events[0].at : answer.duration_ms / 4;
    $("difference").replaceChildren(...answer.films.slice(1).map((film) => el("p", { text: difference(answer.films[0], film) })));
    writeStory(answer);
    showFaults();
    // A new fault is shown from its first effect on.
    if (state.follow !== null) state.at = events.map(({ at }) => at).find((at) => at >= state.follow && at < state.follow + 1000) ?? state.follow;
    state.follow = null;
    goTo(Math.min(state.at, answer.duration_ms));
    const options = state.profiles.map((profile) => ` --profile ${profile}`).join("");
    const isLibrary = state.name && state.text === state.opened;
    clearTimeout(saving);
    saving = setTimeout(save, 500);
    $("line").textContent = `isrlab replay ${isLibrary ? state.name : "mine.toml"}${options}`;
    $("command").dataset.copy = $("line").textContent;
    // The rest is further down the page, so the cluster is painted first. A hidden tab paints nothing.
    await new Promise((done) => { requestAnimationFrame(() => setTimeout(done)); setTimeout(done, 100); });
    showEvents();
    showTables(answer, first ? [] : known);
    showTimeline(answer);
    markEvents();
  }

  /** `known` are the versions whose changed values get a note. */
  function showTables(answer, known) {
    const before = metrics();
    $("results").innerHTML = answer.results;
    for (const [name, cell] of metrics()) {
      if (!known.includes(name.split(" ")[0])) continue;
      // A column that is 0 everywhere is left out.
      const was = before.get(name)?.firstChild.textContent ?? "0";
      if (was !== cell.firstChild.textContent && cell.classList.contains("num")) cell.append(el("small", { text: `was ${was}` }));
    }
  }

  function showTimeline(answer) {
    const view = figure && !figure.isWhole && figure.whole[1] === answer.duration_ms ? [figure.from, figure.to] : null;
    figure?.close();
    const host = el("div", { class: "figure" });
    $("figure").replaceChildren(host);
    $("timeline").hidden = !answer.timeline;
    figure = answer.timeline ? new Figure(host, decoded(answer.timeline)) : null;
    if (view) figure.set(...view);
    host.addEventListener("chosen", ({ detail }) => goTo(detail));
    figure?.keep(state.at);
  }

  /** The cells of the last table, which has a row for each version and a column for each metric. */
  const metrics = () => new Map([...([...$("results").querySelectorAll("table")].at(-1)?.tBodies[0].rows ?? [])]
    .flatMap(({ cells }) => [...cells].map((cell) => [`${cells[0].textContent} ${cell.dataset.head}`, cell])));

  /** The first moment at which two versions differ. */
  function difference(one, two) {
    // Heartbeats begin at random times, so that the controller acts up to a second or two earlier or later.
    const deed = ({ what }) => what.replace(/, after .*| \(.*/, "");
    const alone = (film, other) => film.events.find((event) => !other.events.some((known) => deed(known) === deed(event) && Math.abs(known.at - event.at) < 2000));
    const [first] = [alone(one, two), alone(two, one)].filter(Boolean).sort((a, b) => a.at - b.at);
    const when = ({ profile, events }) => {
      const found = events.filter((event) => deed(event) === deed(first)).sort((a, b) => Math.abs(a.at - first.at) - Math.abs(b.at - first.at))[0];
      return `${profile}: ${found ? `at ${seconds(found.at)}` : "never"}`;
    };
    return first ? `First difference – ${deed(first)}. ${when(one)}; ${when(two)}.` : `The same happens in ${one.profile} and ${two.profile}, at nearly the same times.`;
  }

  function showVersions() {
    const chosen = [...state.profiles, ...(state.besideBefore ? [BEFORE] : [])], lists = () => [...$("versions").querySelectorAll("select")];
    const wanted = [...chosen, ""].slice(0, VERSIONS_MAX);
    if (lists().map(({ value }) => value).join() === wanted.join()) return;
    const focused = lists().indexOf(document.activeElement), versions = state.versions.map((name) => [name, name]);
    const changed = () => {
      const names = new Set(lists().map(({ value }) => value).filter(Boolean));
      state.besideBefore = names.delete(BEFORE);
      state.profiles = past.at(-1).profiles = [...names];
      run();
    };
    $("versions").replaceChildren(...wanted.map((name, index) =>
      (index === 0 ? select("Kafka ", versions, name, changed) : select("beside ", [["", "nothing"], [BEFORE, BEFORE], ...versions], name, changed))));
    lists()[focused]?.focus();
  }

  const chosenSetting = () => $("key").value.split(" ");
  function showSetting() {
    $("value").value = setting(state.text, ...chosenSetting()) ?? "";
    $("meaning").textContent = $("key").selectedOptions[0].dataset.about.replaceAll("`", "");
  }

  // The story: the scenario's own paragraphs, then each event with its reasons.
  let story = [], storyStep = 0;
  function writeStory({ about, films }) {
    const paragraphs = about.replace(/`(.+?)`|\*(\w.*?)\*/g, "$1$2").split(/\n\n+/).filter(Boolean).map((text) => ({ text }));
    const events = films.flatMap(({ profile, events }) => events.map(({ at, what, why }) =>
      ({ at, head: `${seconds(at)}${films.length > 1 ? `, ${profile}` : ""}: ${what}. `, text: why.join(" ") })));
    story = [...paragraphs, ...events.sort((a, b) => a.at - b.at)];
    tell(0);
  }
  function tell(index) {
    storyStep = index;
    $("story").hidden = story.length === 0;
    $("told").replaceChildren(el("b", { text: story[index]?.head }), story[index]?.text ?? "");
    $("step").textContent = `Step ${index + 1} of ${story.length}`;
    $("back").disabled = index === 0; $("next").disabled = index >= story.length - 1;
  }
  function turn(by) {
    tell(storyStep + by);
    if ("at" in story[storyStep]) goTo(story[storyStep].at);
  }

  function showEvents() {
    const { films } = state.shown;
    $("events").replaceChildren(...films.map(({ profile, events }) => el("div", {}, films.length > 1 ? el("h3", { text: profile }) : null,
      el("ol", { tabindex: "0" }, ...events.map(({ at, what, why, mark }) => {
        const jump = el("button", { class: "jump", text: seconds(at), title: "Show the cluster at this time", onclick: () => goTo(at) });
        return el("li", { class: mark, "data-at": at }, jump, " ", what, why.length > 0 ? el("details", {}, el("summary", { text: "Why?" }), el("ul", {}, ...why.map((text) => el("li", { text })))) : null);
      }), events.length === 0 ? el("li", { text: "Nothing: every replica stays in the ISR, and producers can always write." }) : null))));
  }

  function goTo(time) {
    state.at = time;
    $("time").value = time;
    $("time").setAttribute("aria-valuetext", seconds(time));
    $("now").textContent = seconds(time);
    figure?.keep(time);
    const { films } = state.shown;
    const label = $("brokers").contains(document.activeElement) ? document.activeElement.ariaLabel : null;
    // What lasts until the end of the run is still shown at the end.
    const cluster = (film) => isrlab.cluster(film, Math.min(time, state.shown.duration_ms - 1e-3), page);
    $("brokers").replaceChildren(...films.map((film) => el("div", { class: "film" }, films.length > 1 ? el("h3", { text: film.profile }) : null, ...cluster(film))));
    if (label) [...$("brokers").querySelectorAll("button")].find((button) => button.ariaLabel === label)?.focus({ preventScroll: true });
    markEvents();
  }

  function markEvents() {
    for (const list of $("events").querySelectorAll("ol")) {
      const now = [...list.children].findLast(({ dataset }) => Number(dataset.at) <= state.at + 1e-6);
      if (now?.classList.contains("now") ?? !list.querySelector(".now")) continue;
      list.querySelector(".now")?.classList.remove("now");
      now?.classList.add("now");
      list.scrollTop = now ? now.offsetTop - list.offsetTop - 60 : 0;
    }
  }

  // Faults are bars below the slider.
  function showFaults() {
    const whole = state.shown.duration_ms, hadFocus = $("faults").contains(document.activeElement);
    $("faults").replaceChildren(...faults().map(({ name, at, lasts }, index) => {
      const bar = button(state.shown.idle_faults.includes(name) ? `no effect: ${name}` : name, `${name}: starts at ${seconds(at)}${lasts ? `, lasts ${duration(lasts)}` : ""}. Drag it, or its end; or select it to edit`, () => { state.fault = state.fault === index ? null : index; showFaults(); });
      bar.style.left = `${100 * at / whole}%`;
      bar.style.width = `${Math.min(100 - 100 * at / whole, 100 * (lasts ?? whole) / whole)}%`;
      bar.style.top = `${3 + 26 * (index % 4)}px`;
      bar.setAttribute("aria-pressed", state.fault === index);
      bar.addEventListener("pointerdown", (event) => drag(event, index));
      bar.addEventListener("keydown", (event) => {
        const by = { ArrowLeft: -1000, ArrowRight: 1000 }[event.key];
        if (!by) return;
        event.preventDefault();
        state.fault = index;
        change(setFault(index, withValue(faults()[index].table, "at", written(Math.max(0, Math.min(whole - 1000, at + by))))));
      });
      return bar;
    }), ...repeated());
    $("faults").style.height = `${32 + 26 * Math.min(3, Math.max(0, faults().length - 1))}px`;
    if (hadFocus) $("faults").children[state.fault ?? 0]?.focus({ preventScroll: true });
    const chosen = faults()[state.fault];
    $("fault").hidden = !chosen;
    if (!chosen || $("fault").contains(document.activeElement)) return;
    const field = (label, key, ms) => el("label", {}, `${label} `, el("input", { value: ms === null ? "" : written(ms), onchange: ({ target }) => {
      // 40 means 40 s.
      const text = target.value.replaceAll(" ", ""), time = /^[\d.]+$/.test(text) ? `${text}s` : text;
      change(setFault(state.fault, withValue(faults()[state.fault].table, key, time || null)));
    } }));
    const endNow = button("End now", "End the fault, or start the broker again, at the time that is shown", () => {
      const { table, key, at } = faults()[state.fault];
      if (state.at <= at) return complain("First move the slider to a time after the start of the fault.");
      endNow.blur();
      change(setFault(state.fault, withValue(table, key, written(Math.max(1, state.at - at)))));
    });
    $("fault").replaceChildren(el("b", { text: chosen.name }), field("starts at", "at", chosen.at), ...(chosen.lasts === 0 ? [] : [field(chosen.key === "for" ? "lasts" : "starts again after", chosen.key, chosen.lasts), endNow]),
      button("Delete", `Delete the fault ${chosen.name}`, () => { const index = state.fault; state.fault = null; change(setFault(index, "")); }));
  }
  /** The later times of faults that repeat. */
  function repeated() {
    const whole = state.shown.duration_ms, bands = state.shown.timeline?.panels[0]?.bands ?? [];
    return bands.flatMap(({ windows }) => windows.slice(1)).map(([from, to]) => el("span", { class: "again", style: `left:${100 * from / whole}%;width:${100 * (to - from) / whole}%` }));
  }
  function drag(event, index) {
    const bar = event.currentTarget, box = bar.getBoundingClientRect(), { at, lasts, key } = faults()[index], whole = state.shown.duration_ms;
    const isEnd = lasts > 0 && box.right - event.clientX < 8, scale = whole / $("faults").clientWidth;
    let hasMoved = false;
    const moved = ({ clientX }) => {
      const by = Math.round((clientX - event.clientX) * scale / 100) * 100, table = faults()[index].table;
      if (Math.abs(clientX - event.clientX) < 3 && !hasMoved) return null;
      hasMoved = true;
      return setFault(index, isEnd ? withValue(table, key, written(Math.max(100, lasts + by))) : withValue(table, "at", written(Math.max(0, Math.min(whole - 100, at + by)))));
    };
    const move = (event) => { const text = moved(event); if (text) change(text, false); };
    const end = (event) => {
      removeEventListener("pointermove", move); removeEventListener("pointerup", end);
      const text = moved(event);
      if (text) { state.fault = index; change(text); }
    };
    addEventListener("pointermove", move); addEventListener("pointerup", end);
  }

  // Controls.
  let playing = null;
  function play() {
    if (playing) { cancelAnimationFrame(playing); playing = null; $("run").textContent = "▶ Play"; return; }
    $("run").textContent = "❚❚ Pause";
    // The whole run in half a minute.
    let before = performance.now();
    if (state.at >= state.shown.duration_ms) state.at = 0;
    const frame = (now) => {
      const from = Math.min(state.shown.duration_ms, state.at + Math.max(0, now - before) * state.shown.duration_ms / 30_000);
      before = now;
      goTo(from);
      if (from < state.shown.duration_ms) playing = requestAnimationFrame(frame); else play();
    };
    playing = requestAnimationFrame(frame);
  }
  function toEvent(direction) {
    const times = state.shown.films.flatMap(({ events }) => events.map(({ at }) => at)).sort((a, b) => a - b);
    const target = direction > 0 ? times.find((at) => at > state.at + 1e-6) : times.findLast((at) => at < state.at - 1e-6);
    if (target === undefined) return;
    tell(story.findIndex(({ at }) => at === target));
    goTo(target);
  }
  async function open(name, text) {
    const found = text ?? (await ask.answer({ ask: "open", name })).text;
    Object.assign(state, { name, profiles: [], at: null, fault: null });
    figure?.close();
    figure = null;
    state.opened = found;
    await change(found);
  }
  const link = (text) => btoa(Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join("")).replace(/\+/g, "-").replace(/\//g, "_").replace(/=+$/, "");
  const linked = (text) => new TextDecoder().decode(Uint8Array.from(atob(text.replace(/-/g, "+").replace(/_/g, "/")), (c) => c.charCodeAt(0)));

  const isLink = () => location.hash.length > 1 && !$(location.hash.slice(1));
  addEventListener("hashchange", () => { if (isLink()) location.reload(); });
  $("time").addEventListener("input", ({ target }) => goTo(Number(target.value)));
  $("run").addEventListener("click", play);
  $("before").addEventListener("click", () => toEvent(-1));
  $("after").addEventListener("click", () => toEvent(1));
  $("undo").addEventListener("click", () => step(past, future));
  $("redo").addEventListener("click", () => step(future, past));
  $("apply").addEventListener("click", () => { state.profiles = []; change($("text").value); });
  $("scenario").addEventListener("change", ({ target }) => open(target.value));
  $("back").addEventListener("click", () => turn(-1));
  $("next").addEventListener("click", () => turn(1));
  $("stop").addEventListener("click", ask.stop);
  // Playing replaces the buttons in every frame, so a click would never end.
  $("brokers").addEventListener("pointerdown", () => { if (playing) play(); });
  $("key").addEventListener("change", showSetting);
  $("setting").addEventListener("submit", (event) => {
    event.preventDefault();
    change(withSetting(state.text, ...chosenSetting(), $("value").value.trim() || null));
  });
  $("fault").addEventListener("submit", (event) => event.preventDefault());
  $("save").addEventListener("click", () => {
    const url = URL.createObjectURL(new Blob([state.text], { type: "text/plain" }));
    el("a", { href: url, download: "mine.toml" }).click();
    setTimeout(() => URL.revokeObjectURL(url), 1000);
  });
  $("open").addEventListener("change", async ({ target }) => { if (target.files[0]) open("", await target.files[0].text()); });
  $("share").addEventListener("click", async () => {
    save();
    try { await navigator.clipboard.writeText(location.href); $("share").textContent = "Copied"; } catch { $("share").textContent = "The link is in the address bar"; }
    setTimeout(() => { $("share").textContent = "Copy a link"; }, 1600);
  });
  addEventListener("keydown", (event) => {
    if (event.target.closest("input:not([type=range]), textarea, select, summary, .figure, button")) { if (!(event.ctrlKey || event.metaKey)) return; }
    if (event.target.closest("textarea")) return;
    const isUndo = (event.ctrlKey || event.metaKey) && event.key.toLowerCase() === "z";
    if (isUndo) { event.preventDefault(); $(event.shiftKey ? "redo" : "undo").click(); }
    if (event.key === " " && state.shown) { event.preventDefault(); play(); }
  });

  (async () => {
    const { scenarios, profiles, settings } = await ask.answer({ ask: "choices" });
    $("scenario").append(el("option", { value: "", text: "My cluster" }), ...scenarios.map(([name, title]) => el("option", { value: name, text: `${name}: ${title}`, selected: name === state.name })));
    state.versions = profiles;
    $("key").append(...settings.map(([table, keys]) => el("optgroup", { label: table },
      ...keys.map(([key, about]) => el("option", { value: `${table} ${key}`, text: key, "data-about": about })))));
    let sent = null;
    try { sent = JSON.parse(linked(location.hash.slice(1))); } catch { /* Reported below. */ }
    if (typeof sent?.text !== "string") sent = null;
    const isDamaged = !sent && isLink();
    await open(sent?.name ?? state.name, sent?.text ?? (state.text || undefined));
    if (sent?.profiles?.length > 0) { state.profiles = sent.profiles; await run(); }
    if (state.shown && sent?.at > 0) goTo(Math.min(sent.at, state.shown.duration_ms));
    $("scenario").value = state.name;
    if (isDamaged) complain("This link is damaged. Ask for a new one.");
    document.body.dataset.ready = "true";
  })();
})();
