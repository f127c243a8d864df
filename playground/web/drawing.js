// Draws a cluster's state (cluster-state.js) in a layout (layout.js), and lists it in tables.
// Nodes are HTML, and links and messages are SVG. Nothing here has a listener: an element that can
// be broken has a `data-target` with the arguments of `faultActions.of`.
"use strict";
isrlab.drawing = (() => {
  const { h } = preact;
  const { layout: layouts } = isrlab;
  const { count, compact, counted, abbreviate, seconds, duration } = isrlab.format;

  const SYMBOLS = { good: "✓", unsure: "!", bad: "✗" };
  /** The abnormal states of a link, the worst first, with their labels. */
  const LINK_LABELS = {
    cut: "✂",
    partial: "✂ some",
    saturated: "full",
    lossy: "lossy",
    slow: "slow",
  };
  /** A log bar with at most this many records shows each as a cell. */
  const CELLS_MAX = 48;
  /** A message takes at least this many milliseconds of real time, so that it can be seen. */
  const FLIGHT_MIN = 700;
  const TABLE_ROWS_MAX = 50;
  /** A longer name of a topic is shortened in a card. */
  const TOPIC_LENGTH_MAX = 10;
  /** A longer name of a rack is shown without the word "rack". */
  const RACK_LENGTH_MAX = 5;

  const span = (className, text) => h("span", { class: className }, text);
  const placed = ({ x, y, width, height }) =>
    `left:${x}px;top:${y}px;width:${width}px;height:${height}px`;
  const target = (...parts) => ({ "data-target": JSON.stringify(parts) });
  const breakButton = (text, label, attributes) =>
    h("button", { type: "button", "aria-label": label, title: label, ...attributes }, text);
  const withSymbol = (tone, text) => `${SYMBOLS[tone]} ${text}`;

  /** Draws the time that is left of `limit` as a ring. `elapsed` is null if no timer runs. */
  function timer(name, elapsed, limit) {
    const left = elapsed === null ? 0 : Math.max(0, limit - elapsed);
    const share = left / limit;
    const tone = elapsed === null ? "off" : share > 0.6 ? "good" : share > 0.3 ? "unsure" : "bad";
    const text =
      elapsed === null
        ? "–"
        : limit < 1000
          ? `${left.toFixed(1)} ms`
          : `${(left / 1000).toFixed(1)} s`;
    const label = elapsed === null ? `no ${name}` : `${name}: ${text} left`;
    return h(
      "span",
      { class: `timer ${tone}`, role: "img", "aria-label": label, title: label },
      h("i", { style: `--left:${share.toFixed(3)}` }),
      span("name", name),
      span("left", text),
      elapsed !== null && span("suffix", "left"),
    );
  }

  /** Draws the end of a log. All replicas of a partition have the same scale. */
  function logBar({ leo, hw, diverged }, leaderLeo, { low, high }) {
    const percent = (offset) => (100 * Math.max(0, Math.min(offset, high) - low)) / (high - low);
    const part = (className, from, to) =>
      h("i", {
        class: className,
        hidden: to <= Math.max(from, low),
        style: `left:${percent(from)}%;width:${percent(to) - percent(from)}%`,
      });
    return h(
      "div",
      {
        class: high - low <= CELLS_MAX ? "log cells" : "log",
        style: `--cells:${high - low}`,
        role: "img",
        "aria-label": `LEO ${count(leo)}, HW ${count(hw)}`,
      },
      part("missing", leo, leaderLeo),
      part("committed", low, Math.min(hw, leo)),
      part("uncommitted", hw, leo),
      part("diverged", ...(diverged ?? [leo, leo])),
      h("i", { class: "hw", style: `left:${percent(hw)}%` }),
    );
  }

  /** Returns the most important fact about a replica, and a second one for wide cards. */
  function replicaNotes(role, { lost, leader, outage }, log, leaderLeo) {
    const diverged = log?.diverged ? log.diverged[1] - log.diverged[0] : 0;
    const behind = leaderLeo > log?.leo && `${compact(leaderLeo - log.leo)} behind`;
    const notes = [
      diverged > 0 && span("diverged", `${compact(diverged)} diverged`),
      lost > 0 && role === "leader" && span("lost", `${compact(lost)} lost`),
      leader === null && span("out", "no leader"),
      role === "leader" && outage && span("out", outage[3] ? "no acks=all" : "outage"),
      role === "stale leader" && span("out", "stale leader"),
      log?.change && span("out", ["", "adding", "removing", "add+remove"][log.change]),
      role === "not in the ISR" && span("out", "not in ISR"),
      behind && span("", behind),
      role === "leader" && span("usual", "leader"),
      role === "in the ISR" && span("usual", "in ISR"),
    ];
    return notes.filter(Boolean).slice(0, 2);
  }

  /** Drops the first words of a topic's name if all topics have them, as in `payments.eu.`. */
  function shortTopic(playback, topic) {
    playback.topics ??= [
      ...new Set(playback.partitions.map(({ name }) => name.replace(/-\d+$/, ""))),
    ];
    const isShared = (end) => playback.topics.every((it) => it.startsWith(topic.slice(0, end)));
    const ends = [...topic.matchAll(/[-._](?=.)/g)].map(({ index }) => index + 1);
    const end = ends.findLast(isShared);
    return end && topic.length > TOPIC_LENGTH_MAX ? `…${topic.slice(end)}` : topic;
  }

  function replica(state, id, partition) {
    const role = state.role(partition, id);
    const logs = state.logs(partition);
    const log = logs?.byBroker[id];
    const leaderLeo = logs?.byBroker[partition.leader]?.leo ?? 0;
    const offsets = log ? `LEO\u00a0${count(log.leo)} ·\u00a0HW\u00a0${count(log.hw)}` : "";
    const limit = state.playback.lag_time_max;
    const [, topic, number] = /^(.*)(-\d+)$/.exec(partition.name);
    const isFollower = !role.endsWith("leader");
    return h(
      "li",
      {
        class: `replica ${role.replaceAll(" ", "-")}`,
        title: `${partition.name}: ${role}. ${offsets}`,
      },
      // A narrow card shortens the topic, and keeps the number.
      h(
        "span",
        { class: "partition" },
        role === "leader" ? "★ " : "",
        span("", shortTopic(state.playback, topic)),
        number,
      ),
      span("visually-hidden", role),
      h("span", { class: "note" }, ...replicaNotes(role, partition, log, leaderLeo)),
      log ? logBar(log, leaderLeo, logs) : h("div", { class: "log" }),
      span("offsets", offsets),
      isFollower && limit && log
        ? timer("time to catch up", state.lag(partition, id, log), limit)
        : null,
    );
  }

  /** Returns the `countMax` most affected partitions of a broker, in their own order. */
  const mostAffected = ({ hosted }, countMax) =>
    hosted
      .toSorted((a, b) => b.priority - a.priority)
      .slice(0, countMax)
      .sort((a, b) => a.index - b.index);

  function card(state, box, { detail, rows, rowHeight }) {
    const { id, tone, status, hosted, leads, isFenced, isStopped } = box.broker;
    const shown = mostAffected(box.broker, rows);
    const silence = isFenced ? null : state.silence(id);
    const hidden = hosted.length - shown.length;
    return h(
      "article",
      {
        key: id,
        class: `node card ${tone} ${detail}${isStopped ? " stopped" : ""}`,
        style: `${placed(box)};--row:${rowHeight}px`,
        "aria-label": `Broker ${id}`,
        ...target("broker", id),
      },
      h("h3", {}, `Broker ${id}`, timer("session", silence, state.playback.session_timeout)),
      h("p", { class: "status", title: status }, span("", withSymbol(tone, status))),
      h(
        "ul",
        {},
        ...shown.map((partition) => replica(state, id, partition)),
        hidden > 0 ? h("li", { class: "more" }, `and ${count(hidden)} more`) : null,
      ),
      h(
        "p",
        { class: "foot" },
        h(
          "span",
          {
            title: `It leads ${count(leads)} of its ${counted(hosted.length, "partition")}`,
          },
          h("b", {}, `leads ${count(leads)}`),
          span("optional", ` of ${count(hosted.length)}`),
        ),
        breakButton("Break", `Break broker ${id}`),
      ),
    );
  }

  function clients(state, box) {
    const [tone, headline, reason] = state.writes;
    const { acknowledged, consumed, errors } = state.traffic;
    const rates = [
      `${compact(acknowledged)} acknowledged/s`,
      errors > 0 && `${compact(errors)} errors/s`,
      state.playback.consumers.length > 0 && `${compact(consumed)} consumed/s`,
    ];
    return h(
      "article",
      { class: `node clients ${tone}`, style: placed(box), "aria-label": "Clients" },
      h("p", { class: "status", title: headline }, withSymbol(tone, headline)),
      h("p", { title: reason }, reason),
      h("p", { class: "hint" }, `Clients: ${rates.filter(Boolean).join(" · ")}`),
    );
  }

  /** Names the voters with a star at the active one, or with ZooKeeper the controller's broker. */
  function controllerNodes({ activeController, playback: { voters } }) {
    if (voters.length === 0) return activeController && h("p", {}, `in ${activeController}`);
    const voter = ({ name, label }) =>
      name === activeController
        ? h("b", { title: `${name} is active` }, ` ★${label}`)
        : h("span", { title: name }, ` ${label}`);
    return h("p", { class: "voters" }, span("optional", "voters"), ...voters.map(voter));
  }

  function controller(state, box) {
    const { isControllerDown, isControllerCutOff, playback } = state;
    const failure = isControllerDown ? "✗ down" : isControllerCutOff && "✗ cut off";
    const tone = failure ? "bad" : "good";
    return h(
      "article",
      {
        class: `node ${tone}`,
        style: placed(box),
        "aria-label": "Controller",
        ...target("controller"),
      },
      h("h3", {}, "Controller"),
      controllerNodes(state),
      h(
        "p",
        { class: "foot" },
        span("", failure || (playback.has_zookeeper ? "ZooKeeper" : "KRaft")),
        breakButton("Break", "Break the controller"),
      ),
    );
  }

  /** Returns a rack's label with its clients, and its tone: bad if all its brokers have failed. */
  function rackLabel({ brokers, playback }, name) {
    const isDown = brokers.every(({ rack, tone }) => rack !== name || tone === "bad");
    const text = `${isDown ? "✗ " : ""}${name.length > RACK_LENGTH_MAX ? "" : "rack "}${name}`;
    const clients = Object.hasOwn(playback.clients_by_rack, name) && playback.clients_by_rack[name];
    const names = clients && `${clients.length > 1 ? "clients" : "client"} ${abbreviate(clients)}`;
    const label = h(
      "header",
      {},
      breakButton(text, `Break rack ${name}`, target("rack", name)),
      names && h("span", { title: names }, names),
    );
    return [label, isDown ? "bad" : ""];
  }

  function rack(state, box) {
    const [label, tone] = rackLabel(state, box.name);
    return h(
      "div",
      { class: `rack ${tone}`, style: placed(box), ...target("rack", box.name) },
      label,
    );
  }

  function tiles(state, box) {
    const tile = ({ id, tone, status }) =>
      breakButton(`${id}`, `Broker ${id}: ${status}`, {
        key: id,
        class: tone,
        ...target("broker", id),
      });
    const group = ([name, brokers]) => {
      const [label, tone] = name === null ? [span("", "all brokers"), ""] : rackLabel(state, name);
      return h(
        "div",
        { key: name, class: `rack ${tone}` },
        label,
        h("div", {}, ...brokers.map(tile)),
      );
    };
    return h(
      "div",
      { class: "tiles", style: placed(box), role: "group", "aria-label": "All brokers" },
      ...layouts.affectedFirst(state.brokers).map(group),
    );
  }

  /** Returns the worst state of a link, `idle` if it carries nothing, or the empty string. */
  function linkState(state, { from, to }) {
    const { hosted } = state.brokers.find(({ id }) => id === to);
    const carriesRecords = (sender, receiver) =>
      [sender, receiver].includes("clients")
        ? hosted.some((partition) => state.role(partition, to).endsWith("leader"))
        : hosted.some(({ leader, brokers }) => leader === sender && brokers.includes(receiver));
    const directions = [
      [from, to],
      [to, from],
    ];
    const states = directions.flatMap((ends) =>
      state.statesOf(...ends).filter((name) => name !== "saturated" || carriesRecords(...ends)),
    );
    const isUsed = from === "controller" || directions.some((ends) => carriesRecords(...ends));
    const isDown = state.isStopped(from) || state.isStopped(to);
    return (
      Object.keys(LINK_LABELS).find((name) => states.includes(name)) ??
      (isUsed && !isDown ? "" : "idle")
    );
  }

  /** Faults of a link affect the fetches of its first end, so a follower comes first. */
  function linkTarget(state, id, other) {
    const { hosted } = state.brokers.find((broker) => broker.id === id);
    const isReversed = typeof other === "number" && !hosted.some(({ leader }) => leader === other);
    return isReversed ? target("link", other, id) : target("link", id, other);
  }

  /** Returns a link's line and its button. */
  function link(state, geometry) {
    const { from, to, curve, handleAt, tail = 0 } = geometry;
    const name = linkState(state, geometry);
    const ends = typeof from === "number" ? [from, to] : [to, from];
    const d = `M${curve[0]}C${curve.slice(1).join(" ")}v${tail}`;
    const [x, y] = layouts.pointOn(curve, handleAt);
    const isOneWay = name === "cut" && state.isCut(from, to) !== state.isCut(to, from);
    const blocked = state.isCut(...ends) ? ends : ends.toReversed();
    const status = isOneWay ? `cut from ${blocked.join(" to ")}` : name in LINK_LABELS && name;
    const label = `Break the link ${ends.join(" to ")}${status ? ` (${status})` : ""}`;
    const attributes = { key: `${ends}`, class: `link ${name}`, ...linkTarget(state, ...ends) };
    return [
      h("g", attributes, h("path", { d }), h("path", { d, class: "hit" })),
      breakButton((LINK_LABELS[name] ?? "") + (isOneWay ? " one way" : ""), label, {
        ...attributes,
        style: `left:${x}px;top:${y}px`,
      }),
    ];
  }

  /** Draws the messages in flight. `speed` is the virtual time per real time. */
  function messages(state, links, speed) {
    const { time, clip } = state;
    const flightMin = FLIGHT_MIN * speed;
    const linksByEnds = new Map(links.map((link) => [`${link.from} ${link.to}`, link]));
    return (clip?.frames.messages ?? []).flatMap(([sent, arrived, from, to, kind]) => {
      if (sent > time || (arrived !== null && Math.max(arrived, sent + flightMin) < time))
        return [];
      const link = linksByEnds.get(`${from} ${to}`) ?? linksByEnds.get(`${to} ${from}`);
      // A stretched flight must not pass a fault that began after the real one had ended.
      const isBroken = () => state.isCut(from, to) || state.isStopped(from) || state.isStopped(to);
      if (!link || (arrived !== null && arrived <= time && isBroken())) return [];
      const isForwards = link.from === from;
      let progress = (time - sent) / Math.max(flightMin, (arrived ?? sent) - sent);
      // A message waits in front of the cut.
      if (state.isCut(from, to) && (arrived ?? Infinity) > time) {
        const cutAt = isForwards ? link.handleAt : 1 - link.handleAt;
        progress = Math.min((time - sent) / flightMin, cutAt - 0.12);
      }
      if (progress > 1) return [];
      // The two directions use different sides of the line.
      const point = layouts.pointOn(link.curve, isForwards ? progress : 1 - progress);
      const [cx, cy] = point.map((at) => at + (isForwards ? 2.5 : -2.5));
      return [h("circle", { class: `message ${kind}`, cx, cy, r: kind === "other" ? 2 : 4 })];
    });
  }

  /** Returns the virtual DOM of a drawing. */
  function draw(state, layout, speed) {
    const links = layout.links.map((geometry) => link(state, geometry));
    return [
      h("div", {}, ...layout.racks.map((box) => rack(state, box))),
      h(
        "svg",
        { "aria-hidden": true },
        h("g", {}, ...links.map(([line]) => line)),
        h("g", { class: "messages" }, ...messages(state, layout.links, speed)),
      ),
      clients(state, layout.clients),
      controller(state, layout.controller),
      h("div", {}, ...layout.cards.map((box) => card(state, box, layout))),
      h("div", { role: "group", "aria-label": "Links" }, ...links.map(([, button]) => button)),
      ...(layout.tiles ? [tiles(state, layout.tiles)] : []),
    ];
  }

  /** Returns the name of the profile, and whether records were lost. */
  function heading(state) {
    const [tone, text] = state.durability;
    return [
      span("profile", state.playback.profile),
      span(`losses ${tone}`, withSymbol(tone, text)),
    ];
  }

  /** Returns the cluster's metrics, and a table of one broker's replicas. */
  function tables(state, id) {
    const { brokers, partitions, traffic } = state;
    const broker = brokers.find((it) => it.id === id) ?? brokers[0];
    const countIf = (list, test) => count(list.filter(test).length);
    const replicationFactor = (partition) =>
      partition.brokers.filter((replica) => {
        const isAdded = state.logs(partition)?.byBroker[replica]?.change % 2 === 1;
        return state.playback.counts_added_replicas || !isAdded;
      }).length;
    const metrics = {
      FencedBrokerCount: countIf(brokers, ({ isFenced }) => isFenced),
      UnderReplicatedPartitions: countIf(
        partitions,
        (it) => it.leader !== null && it.isr.length < replicationFactor(it),
      ),
      OfflinePartitionsCount: countIf(partitions, ({ leader }) => leader === null),
      "longest wait of a record sent now": traffic.wait === null ? "–" : duration(traffic.wait),
    };
    const row = (partition) => {
      const { name, leader, isr } = partition;
      const log = state.logs(partition)?.byBroker[broker.id];
      const candidates = isr.filter((member) => member !== leader);
      const cells = [
        breakButton(name, `${name}: move or break its leader`, {
          class: "jump",
          ...target("partition", name, leader, candidates),
        }),
        state.role(partition, broker.id),
        ...(log ? [count(log.leo), count(log.hw)] : ["–", "–"]),
      ];
      return h("tr", {}, ...cells.map((cell, i) => h("td", { class: i > 1 && "num" }, cell)));
    };
    const outages = Map.groupBy(
      partitions.filter(({ outage }) => outage),
      ({ outage: [from, , reason, isPartial] }) =>
        `${isPartial ? " with acks=all" : ""}: ${reason}, since ${seconds(from)}`,
    );
    const outage = ([reason, blocked]) =>
      h(
        "p",
        {},
        `Producers cannot write to ${abbreviate(blocked.map(({ name }) => name))}${reason}.`,
      );
    const peers = [...new Set(broker.hosted.flatMap(({ brokers }) => brokers))]
      .filter((peer) => peer !== broker.id)
      .sort((a, b) => a - b);
    const linkButton = (peer) =>
      breakButton(peer, `Link ${broker.id} to ${peer}`, linkTarget(state, broker.id, peer));
    const headings = ["partition", "role", "LEO", "HW"];
    const { hosted, leads, outOfSync, status } = broker;
    const summary = `${counted(hosted.length, "replica")}: ${count(leads)} lead, ${count(outOfSync)} not in the ISR`;
    return [
      h("div", {}, ...[...outages].slice(0, 5).map(outage)),
      h(
        "dl",
        { class: "facts" },
        ...Object.entries(metrics).flatMap(([name, text]) => [
          h("dt", {}, name),
          h("dd", {}, text),
        ]),
      ),
      h(
        "table",
        {},
        h("caption", {}, `Broker ${broker.id} (${status}) has ${summary}.`),
        h(
          "thead",
          {},
          h("tr", {}, ...headings.map((text, i) => h("th", { class: i > 1 && "num" }, text))),
        ),
        h("tbody", {}, ...mostAffected(broker, TABLE_ROWS_MAX).map(row)),
      ),
      h("p", { class: "tools" }, "Break its link to broker", ...peers.map(linkButton)),
    ];
  }

  return { draw, heading, tables, mostAffected };
})();
