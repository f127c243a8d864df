// Draws the cluster of one playback (src/playback.rs) at one time.
// Times are milliseconds. A card shows a node's details; a tile is a small button that selects a
// broker. A tone is a CSS class: good, bad, unsure, or empty for normal.
"use strict";
isrlab.drawCluster = (() => {
  const { el, button, faultActions } = isrlab;
  const { lastIndexAtMost, duration } = isrlab.figure;
  const { seconds } = isrlab.format;

  /** With more brokers, all get a tile and only three get a card. */
  const CARDS_MAX = 6;
  const ROWS_MAX = 6;
  const BUTTONS_MAX = 4;

  /** Returns the value in effect at `time`, from a sorted list of [since, value] pairs. */
  const valueAt = (steps, time) => steps.findLast(([since]) => since <= time)?.[1];
  /** Returns a test of whether a [from, until, …] interval contains the time. */
  const contains =
    (time) =>
    ([from, until]) =>
      from <= time && time < until;
  const count = new Intl.NumberFormat("en", { maximumFractionDigits: 0 }).format;
  const rounded = new Intl.NumberFormat("en", { maximumSignificantDigits: 3 }).format;
  const countIf = (list, test) => count(list.filter(test).length);
  const abbreviate = (names) =>
    names.length > 6
      ? `${names.slice(0, 5).join(", ")} and ${count(names.length - 5)} others`
      : names.join(", ");
  const withClass = (className, node) => Object.assign(node, { className });

  /** A broker's status and CSS class after each kind of change. Other changes mean running. */
  const STARTING = ["starting", "unsure"];
  const STATUSES = {
    stopped: ["stopped", "bad"],
    paused: ["paused", "bad"],
    started: STARTING,
    registered: STARTING,
    "registration-refused": STARTING,
    "shutting-down": ["shutting down", "unsure"],
  };

  function brokerAt({ id, changes }, time) {
    let latest = null;
    let isFenced = false;
    for (const [since, change] of changes) {
      if (since > time) break;
      if (change.endsWith("fenced")) isFenced = change === "fenced";
      if (change !== "fenced") latest = STATUSES[change];
    }
    const [status, tone] = latest ?? ["running", isFenced ? "unsure" : ""];
    return {
      id,
      isFenced,
      tone,
      status: isFenced ? `${status}, fenced` : status,
      hasChanges: changes.length > 0,
    };
  }

  /** Returns a partition's state at `time`. A full card keeps the highest `priority` rows. */
  function partitionAt({ name, brokers, history }, time) {
    if (!history)
      return {
        name,
        brokers,
        leader: brokers[0],
        isr: brokers,
        staleLeaders: [],
        offsets: {},
        priority: 0,
      };
    const isInIsr = history.replicas.map(({ isr }) => valueAt(isr, time));
    const sample = Math.max(0, lastIndexAtMost(history.sample_times, time));
    const outage = history.outages.find(contains(time));
    const staleLeaders = history.stale_leaders.filter(contains(time)).map(([, , broker]) => broker);
    return {
      name,
      outage,
      staleLeaders,
      leader: valueAt(history.leaders, time),
      brokers: brokers.filter((_, replicaIndex) => isInIsr[replicaIndex] !== null),
      isr: brokers.filter((_, replicaIndex) => isInIsr[replicaIndex]),
      offsets: Object.fromEntries(
        brokers.map((id, replicaIndex) => [id, history.replicas[replicaIndex].offsets[sample]]),
      ),
      priority:
        (outage || staleLeaders.length > 0 ? 4 : 0) +
        (isInIsr.includes(false) ? 2 : 0) +
        (history.sample_times.length > 0 ? 1 : 0),
    };
  }

  const card = (title, subtitle, tone, ...children) =>
    el(
      "article",
      { class: `node ${tone}` },
      el("h3", {}, title, el("span", { text: subtitle })),
      ...children,
    );
  const metricList = (metrics) =>
    el(
      "dl",
      {},
      ...Object.entries(metrics).flatMap(([name, value]) => [
        el("dt", { text: name }),
        el("dd", { text: value }),
      ]),
    );

  function actionButtons({ controls }, target, actions) {
    const buttons = actions
      .slice(0, BUTTONS_MAX)
      .map((action) =>
        button(action.label, `${action.label} ${target}. ${action.description}`, () =>
          controls.addFault(action, target),
        ),
      );
    if (actions.length > BUTTONS_MAX) {
      buttons.push(
        button("More…", `More faults of ${target}`, () =>
          controls.openMenu(target, actions.slice(BUTTONS_MAX)),
        ),
      );
    }
    return el("div", { class: "actions" }, ...buttons);
  }

  function producerStatus({ partitions }) {
    const outagesByReason = {};
    for (const { name, outage } of partitions.filter(({ outage }) => outage)) {
      const [from, , reason] = outage;
      (outagesByReason[reason] ??= { from, names: [] }).names.push(name);
    }
    const stale = partitions
      .filter(({ staleLeaders }) => staleLeaders.length > 0)
      .map(({ name }) => name);
    const healthy = partitions.filter(
      ({ outage, staleLeaders }) => !outage && staleLeaders.length === 0,
    ).length;
    const list = el("ul", { class: "chips", "aria-label": "What producers see" });
    const add = (tone, text) => list.append(el("li", { class: tone, text }));
    for (const [reason, { from, names }] of Object.entries(outagesByReason)) {
      add(
        "bad",
        `Producers cannot write to ${abbreviate(names)}: ${reason}, since ${seconds(from)}`,
      );
    }
    if (stale.length > 0)
      add("unsure", `Producers may still be sending to a replaced leader of ${abbreviate(stale)}`);
    const share =
      healthy === partitions.length ? "all" : `${count(healthy)} of ${count(partitions.length)}`;
    if (healthy > 0) add("good", `Producers can write to ${share} partitions`);
    return list;
  }

  function controllerCard(view) {
    const { playback, time, brokers, partitions } = view;
    const isDown = playback.controller_outages.some(contains(time));
    return card(
      `Controller (${playback.has_zookeeper ? "ZooKeeper" : "KRaft"})`,
      isDown ? "down" : "active",
      isDown ? "bad" : "",
      metricList({
        FencedBrokerCount: countIf(brokers, ({ isFenced }) => isFenced),
        UnderReplicatedPartitions: countIf(
          partitions,
          ({ leader, isr, brokers }) => leader !== null && isr.length < brokers.length,
        ),
        OfflinePartitionsCount: countIf(partitions, ({ leader }) => leader === null),
      }),
      actionButtons(view, "controller", faultActions.ofController),
    );
  }

  function clientCards({ playback: { producers, consumers, traffic, interval }, time }) {
    const index = Math.min(traffic.length - 1, Math.floor(time / interval));
    const { acknowledged, errors, wait_max, consumed } = traffic[index];
    const rate = (number) => `${rounded((number * 1000) / interval)}/s`;
    const period = `From ${seconds(index * interval)} to ${seconds((index + 1) * interval)}`;
    const clientCard = (title, names, tone, metrics) =>
      names.length === 0
        ? null
        : card(
            title,
            abbreviate(names),
            tone,
            metricList(metrics),
            el("p", { class: "hint", text: period }),
          );
    return [
      clientCard("Producers", producers, errors > 0 ? "bad" : acknowledged > 0 ? "" : "unsure", {
        "acknowledged records": rate(acknowledged),
        errors: rate(errors),
        "longest wait": wait_max > 0 ? duration(wait_max) : "–",
      }),
      clientCard("Consumers", consumers, consumed > 0 ? "" : "unsure", {
        "records-consumed-rate": rate(consumed),
      }),
    ];
  }

  /** Returns the role of a broker's replica, and its CSS classes. */
  function roleOf(id, { leader, isr, staleLeaders }) {
    if (leader === id) return ["leader", "leader"];
    if (staleLeaders.includes(id)) return ["stale leader", "leader out"];
    return isr.includes(id) ? ["in the ISR", ""] : ["not in the ISR", "out"];
  }

  function replicaRow({ controls }, id, partition) {
    const { name, leader, isr, offsets } = partition;
    const [role, classes] = roleOf(id, partition);
    const candidates = isr.filter((member) => member !== leader);
    const openMenu = () =>
      controls.openMenu(name, faultActions.ofPartition(name, leader, candidates));
    const link = withClass(
      "jump",
      button(name, `${name} on broker ${id}: move or break its leader`, openMenu),
    );
    const cells = [link, role, ...(offsets[id]?.map(count) ?? ["–", "–"])];
    return el("tr", { class: classes }, ...cells.map((content) => el("td", {}, content)));
  }

  function linkButtons({ playback, time, controls }, id, peers) {
    const includes = (end, node) =>
      end.length === 0 ? node !== "controller" : end.includes(String(node));
    const faults = playback.link_faults.filter(({ windows }) => windows.some(contains(time)));
    const groups = {
      controller: ["controller"],
      clients: [...playback.producers, ...playback.consumers],
    };
    const peersAndGroups = [
      ...peers,
      ...Object.keys(groups).filter((name) => groups[name].length > 0),
    ];
    const buttons = peersAndGroups.map((to) => {
      const fault = faults.find(
        ({ ends: [a, b] }) =>
          (includes(a, id) && includes(b, to)) || (includes(a, to) && includes(b, id)),
      );
      const target = `link ${id} to ${to}`;
      const status = fault ? ` (${fault.state})` : "";
      const openMenu = () => controls.openMenu(target, faultActions.ofLink(id, groups[to] ?? to));
      return withClass(
        fault ? "jump out" : "jump",
        button(to + status, `Break the ${target}${status}`, openMenu),
      );
    });
    return el("p", { class: "links" }, "Links: ", ...buttons);
  }

  function brokerCard(view, { id, status, tone }) {
    const hosted = view.partitions.filter(({ brokers }) => brokers.includes(id));
    const isAbridged = hosted.length > ROWS_MAX;
    const rows = isAbridged
      ? hosted.toSorted((a, b) => b.priority - a.priority).slice(0, ROWS_MAX)
      : hosted;
    const peers = [...new Set(rows.flatMap(({ brokers }) => brokers))]
      .filter((peer) => peer !== id)
      .sort((a, b) => a - b);
    const headings = [["partition"], ["role"], ["LEO", "Log end offset"], ["HW", "High watermark"]];
    const head = el(
      "thead",
      {},
      el("tr", {}, ...headings.map(([text, title]) => el("th", { text, title }))),
    );
    const leaders = countIf(hosted, ({ leader }) => leader === id);
    const outOfSync = countIf(hosted, ({ isr }) => !isr.includes(id));
    const summary = `${count(hosted.length)} replicas: ${leaders} lead, ${outOfSync} not in the ISR. Affected ones first.`;
    const node = card(
      `Broker ${id}`,
      status,
      tone,
      el(
        "table",
        {},
        head,
        el("tbody", {}, ...rows.map((partition) => replicaRow(view, id, partition))),
      ),
      isAbridged ? el("p", { class: "hint", text: summary }) : null,
      linkButtons(view, id, peers),
      actionButtons(view, `broker ${id}`, faultActions.ofBroker(id)),
    );
    node.dataset.broker = id;
    return node;
  }

  /** Returns a list of elements. `controls` (in play.js) holds the selected broker and handles clicks. */
  return (playback, time, controls) => {
    const brokers = playback.brokers.map((broker) => brokerAt(broker, time));
    const partitions = playback.partitions.map((partition) => partitionAt(partition, time));
    const view = { playback, time, controls, brokers, partitions };
    const isLarge = brokers.length > CARDS_MAX;
    const priority = ({ id, tone, hasChanges }) =>
      id === controls.selectedBroker ? 3 : tone ? 2 : Number(hasChanges);
    const withCards = isLarge
      ? brokers.toSorted((a, b) => priority(b) - priority(a)).slice(0, 3)
      : brokers;
    const tile = ({ id, tone, status }) =>
      withClass(
        tone,
        button(`${id}`, `Show broker ${id}: ${status}`, () => controls.selectBroker(id)),
      );
    return [
      producerStatus(view),
      isLarge
        ? el(
            "div",
            { class: "tiles", role: "group", "aria-label": "All brokers" },
            ...brokers.map(tile),
          )
        : null,
      el("div", { class: "grid" }, ...withCards.map((broker) => brokerCard(view, broker))),
      el("div", { class: "grid" }, controllerCard(view), ...clientCards(view)),
    ];
  };
})();
