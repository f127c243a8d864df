// Draws the cluster of one run at one time.
"use strict";
isrlab.cluster = (() => {
  const { el, button, acts } = isrlab, { last, duration } = isrlab.figure, { seconds } = isrlab.text;
  const CARDS_MAX = 6, ROWS_MAX = 6, ACTS_SHOWN = 4;
  const at = (list, time) => list.findLast(([since]) => since <= time)?.[1];
  const during = (time) => ([from, until]) => from <= time && time < until;
  const count = new Intl.NumberFormat("en", { maximumFractionDigits: 0 }).format, rounded = new Intl.NumberFormat("en", { maximumSignificantDigits: 3 }).format;
  const some = (names) => (names.length > 6 ? `${names.slice(0, 5).join(", ")} and ${count(names.length - 5)} others` : names.join(", "));
  const styled = (name, node) => Object.assign(node, { className: name });

  const STARTING = ["starting", "unsure"];
  const STATES = { stopped: ["stopped", "bad"], paused: ["paused", "bad"], started: STARTING, registered: STARTING, "registration-refused": STARTING, "shutting-down": ["shutting down", "unsure"] };
  function brokerAt({ id, changes }, time) {
    let now = null, isFenced = false;
    for (const [since, what] of changes) {
      if (since > time) break;
      if (what.endsWith("fenced")) isFenced = what === "fenced";
      if (what !== "fenced") now = STATES[what];
    }
    const [words, mark] = now ?? ["running", isFenced ? "unsure" : ""];
    return { id, isFenced, mark, words: isFenced ? `${words}, fenced` : words, isEverHit: changes.length > 0 };
  }

  function partitionAt({ name, brokers, history }, time) {
    if (!history) return { name, brokers, leader: brokers[0], isr: brokers, stale: [], logs: {}, rank: 0 };
    const member = history.replicas.map(({ isr }) => at(isr, time)), sample = Math.max(0, last(history.at, time));
    const outage = history.outages.find(during(time)), stale = history.stale_leaders.filter(during(time)).map((span) => span[2]);
    return {
      name, outage, stale, leader: at(history.leaders, time),
      brokers: brokers.filter((_, slot) => member[slot] !== null), isr: brokers.filter((_, slot) => member[slot]),
      logs: Object.fromEntries(brokers.map((id, slot) => [id, history.replicas[slot].log[sample]])),
      rank: (outage || stale.length > 0 ? 4 : 0) + (member.includes(false) ? 2 : 0) + (history.at.length > 0 ? 1 : 0),
    };
  }

  const card = (title, words, mark, ...parts) => el("article", { class: `node ${mark}` }, el("h3", {}, title, el("span", { text: words })), ...parts);
  const facts = (...pairs) => el("dl", {}, ...pairs.flatMap(([name, value]) => [el("dt", { text: name }), el("dd", { text: value })]));
  const buttons = ({ page }, target, all) => el("div", { class: "acts" },
    ...all.slice(0, ACTS_SHOWN).map((act) => button(act[0], `${act[0]} ${target}. ${act[1]}`, () => page.act(act, target))),
    all.length > ACTS_SHOWN ? button("More…", `More faults of ${target}`, () => page.offer(target, all.slice(ACTS_SHOWN))) : null);

  function writable({ partitions }) {
    const stuck = partitions.filter(({ outage }) => outage), reasons = {}, fine = partitions.filter(({ outage, stale }) => !outage && stale.length === 0).length;
    for (const { name, outage: [from, , why] } of stuck) (reasons[why] ??= { from, names: [] }).names.push(name);
    const stale = partitions.filter(({ stale }) => stale.length > 0).map(({ name }) => name);
    return el("ul", { class: "chips", "aria-label": "What producers see" },
      ...Object.entries(reasons).map(([why, { from, names }]) => el("li", { class: "bad", text: `Producers cannot write ${some(names)}: ${why}, since ${seconds(from)}` })),
      stale.length > 0 ? el("li", { class: "unsure", text: `Producers may still be sending to a replaced leader of ${some(stale)}` }) : null,
      fine > 0 ? el("li", { class: "good", text: fine === partitions.length ? "Producers can write to all partitions" : `Producers can write to ${count(fine)} of ${count(partitions.length)} partitions` }) : null);
  }

  function controller(view) {
    const { film, time, brokers, partitions } = view, isDown = film.no_controller.some(during(time));
    const such = (list, test) => count(list.filter(test).length);
    return card(film.has_zookeeper ? "Controller (ZooKeeper)" : "Controller (KRaft)", isDown ? "down" : "active", isDown ? "bad" : "",
      facts(["FencedBrokerCount", such(brokers, ({ isFenced }) => isFenced)],
        ["UnderReplicatedPartitions", such(partitions, ({ leader, isr, brokers }) => leader !== null && isr.length < brokers.length)],
        ["OfflinePartitionsCount", such(partitions, ({ leader }) => leader === null)]),
      buttons(view, "controller", acts.controller()));
  }

  function clients({ film: { producers, consumers, traffic, interval }, time }) {
    const index = Math.min(traffic.length - 1, Math.floor(time / interval)), now = traffic[index];
    const rate = (number) => `${rounded(number * 1000 / interval)}/s`;
    const when = () => el("p", { class: "hint", text: `From ${seconds(index * interval)} to ${seconds((index + 1) * interval)}` });
    return [
      producers.length === 0 ? null : card("Producers", some(producers), now.errors > 0 ? "bad" : now.acknowledged > 0 ? "" : "unsure",
        facts(["acknowledged records", rate(now.acknowledged)], ["errors", rate(now.errors)], ["longest wait", now.wait_max > 0 ? duration(now.wait_max) : "–"]), when()),
      consumers.length === 0 ? null : card("Consumers", some(consumers), now.read > 0 ? "" : "unsure", facts(["records-consumed-rate", rate(now.read)]), when()),
    ];
  }

  function replica({ page }, id, { name, leader, isr, stale, logs }) {
    const [role, mark] = leader === id ? ["leads", "leads"] : stale.includes(id) ? ["believes it leads", "leads out"] : isr.includes(id) ? ["in the ISR", ""] : ["not in the ISR", "out"];
    const offer = () => page.offer(name, acts.partition(name, leader, isr.filter((member) => member !== leader)));
    return el("tr", { class: mark }, el("td", {}, styled("jump", button(name, `${name} on broker ${id}: move or break its leader`, offer))), el("td", { text: role }),
      ...(logs[id]?.map(count) ?? ["–", "–"]).map((text) => el("td", { text })));
  }

  function links({ film, time, page }, id, peers) {
    const has = (end, node) => (end.length === 0 ? node !== "controller" : end.includes(String(node)));
    const faults = film.link_faults.filter(({ windows }) => windows.some(during(time)));
    const nodes = { controller: ["controller"], clients: [...film.producers, ...film.consumers] };
    return el("p", { class: "links" }, "Links: ", ...[...peers, "controller", "clients"].filter((to) => nodes[to]?.length !== 0).map((to) => {
      const state = faults.find(({ ends: [one, two] }) => (has(one, id) && has(two, to)) || (has(one, to) && has(two, id)))?.state;
      const target = `link ${id} to ${to}`;
      return styled(state ? "jump out" : "jump", button(state ? `${to} (${state})` : `${to}`, `Break the ${target}${state ? ` (${state})` : ""}`, () => page.offer(target, acts.link(id, nodes[to] ?? to))));
    }));
  }

  function broker(view, { id, words, mark }) {
    const own = view.partitions.filter(({ brokers }) => brokers.includes(id)), isCut = own.length > ROWS_MAX;
    const rows = isCut ? own.toSorted((a, b) => b.rank - a.rank).slice(0, ROWS_MAX) : own;
    const peers = [...new Set(rows.flatMap(({ brokers }) => brokers))].filter((peer) => peer !== id).sort((a, b) => a - b);
    const head = el("tr", {}, ...[["partition"], ["role"], ["LEO", "Log end offset"], ["HW", "High watermark"]].map(([text, title]) => el("th", { text, title })));
    const sum = `${count(own.length)} replicas: ${count(own.filter(({ leader }) => leader === id).length)} lead, ${count(own.filter(({ isr }) => !isr.includes(id)).length)} not in the ISR. Affected ones first.`;
    const made = card(`Broker ${id}`, words, mark, el("table", {}, el("thead", {}, head), el("tbody", {}, ...rows.map((row) => replica(view, id, row)))),
      isCut ? el("p", { class: "hint", text: sum }) : null, links(view, id, peers), buttons(view, `broker ${id}`, acts.broker(id)));
    made.dataset.broker = id;
    return made;
  }

  /** `page` holds the chosen broker and handles clicks. */
  return (film, time, page) => {
    const brokers = film.brokers.map((one) => brokerAt(one, time)), isLarge = brokers.length > CARDS_MAX;
    const view = { film, time, page, brokers, partitions: film.partitions.map((one) => partitionAt(one, time)) };
    const rank = ({ id, mark, isEverHit }) => (id === page.chosen ? 3 : mark ? 2 : Number(isEverHit));
    const shown = isLarge ? brokers.toSorted((a, b) => rank(b) - rank(a)).slice(0, 3) : brokers;
    const tile = ({ id, mark, words }) => styled(mark, button(`${id}`, `Show broker ${id}: ${words}`, () => page.choose(id)));
    return [writable(view), isLarge ? el("div", { class: "tiles", role: "group", "aria-label": "All brokers" }, ...brokers.map(tile)) : null,
      el("div", { class: "grid" }, ...shown.map((one) => broker(view, one))), el("div", { class: "grid" }, controller(view), ...clients(view))];
  };
})();
