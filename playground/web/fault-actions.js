// The faults that a click can add. `fault` has the keys of a [[fault]] table, except for `name` and `at`.
"use strict";
isrlab.faultActions = (() => {
  const action = (label, description, fault) => ({ label, description, fault });

  /** The first four apply to the leader of a partition, too. */
  function ofBroker(broker) {
    const stop = (kind, downtime = "30s") => ({ kind, broker, "restart.after": downtime });
    const delay = { extra: "200ms", for: "20s" };
    return [
      action("Kill", "kill -9; it starts again after 30 s", stop("crash")),
      action("Pause", "A garbage collection pause of 20 s", { kind: "pause", broker, for: "20s" }),
      action("Shut down", "A controlled shutdown; it starts again after 30 s", stop("shutdown")),
      action("Cut off", "No other node can reach it for 20 s", {
        kind: "partition",
        from: [broker],
        for: "20s",
      }),
      action("Restart", "A controlled shutdown; it starts again after 1 s", stop("shutdown", "1s")),
      action("Slow disk", "Each request takes 200 ms longer, for 20 s", {
        kind: "slow-disk",
        broker,
        ...delay,
      }),
      action("Slow fetches", "Its fetches take 200 ms longer each way, for 20 s", {
        kind: "link-delay",
        "client.broker": broker,
        ...delay,
      }),
      action(
        "Power loss",
        "It loses unflushed records and starts again after 30 s",
        stop("power-loss"),
      ),
      action("Disk loss", "It starts again with empty logs after 30 s", stop("disk-loss")),
      action(
        "Replace",
        "A controlled shutdown; it returns with an empty disk after 30 s",
        stop("broker-replacement"),
      ),
    ];
  }

  const failover = { kind: "controller-failover", for: "20s" };
  const ofController = [
    action("Kill", "Another controller takes over after 20 s", failover),
    action("Pause", "It continues after 20 s", { ...failover, how: "pause" }),
  ];

  /** `from` is a broker id. `to` is a broker id, or a list of the names of other nodes. */
  function ofLink(from, to) {
    const cut = action("Cut", "No messages in either direction for 20 s", {
      kind: "partition",
      from: [from],
      to: [to].flat(),
      for: "20s",
    });
    if (Array.isArray(to)) return [cut];
    const link = { "client.broker": from, broker: to, for: "20s" };
    return [
      cut,
      action("Slow down", `Fetches of broker ${from} take 200 ms longer each way, for 20 s`, {
        kind: "link-delay",
        ...link,
        extra: "200ms",
      }),
      action("Lose messages", `Fetches of broker ${from} lose one message in ten, for 20 s`, {
        kind: "link-loss",
        ...link,
        "one.in": 10,
      }),
    ];
  }

  // `name` is like `orders-0`. `candidates` are the ids of the ISR members other than `leader`.
  function ofPartition(name, leader, candidates) {
    const [, topic, partition] = /^(.*)-(\d+)$/.exec(name);
    const election = { kind: "election", topic, partition: Number(partition) };
    const leaderActions = leader === null ? [] : ofBroker(leader).slice(0, 4);
    return [
      ...candidates.map((id) =>
        action(`Elect ${id}`, `Broker ${id} becomes the leader`, { ...election, leader: id }),
      ),
      ...leaderActions.map((action) => ({ ...action, label: `${action.label} leader` })),
    ];
  }

  function ofRack(rack) {
    const stop = (kind) => ({ kind, rack, "restart.after": "30s" });
    return [
      action("Cut off", "No other node can reach its brokers and clients for 30 s", {
        kind: "partition",
        from: [`rack ${rack}`],
        for: "30s",
      }),
      action("Kill", "kill -9 of all its brokers; they start again after 30 s", stop("crash")),
      action("Power loss", "Its brokers lose unflushed records too", stop("power-loss")),
      action("Rolling restart", "Its brokers restart one after another", {
        kind: "rolling-restart",
        rack,
      }),
    ];
  }

  /** For each kind of target: its name and its actions. `clients` has the names of all clients. */
  const TARGETS = {
    broker: (_, id) => [`broker ${id}`, ofBroker(id)],
    controller: () => ["controller", ofController],
    rack: (_, name) => [`rack ${name}`, ofRack(name)],
    link: (clients, from, to) => [
      `link ${from} to ${to}`,
      ofLink(from, { clients, controller: [to] }[to] ?? to),
    ],
    partition: (_, name, ...rest) => [name, ofPartition(name, ...rest)],
  };

  return { of: (clients, kind, ...target) => TARGETS[kind](clients, ...target) };
})();
