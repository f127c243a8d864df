// What a click can do to the cluster. Each act is a title, an explanation, and the keys of its [[fault]].
"use strict";
isrlab.acts = {
  broker: (broker) => [
    ["Kill", "kill -9; it starts again after 30 s", { kind: "crash", broker, "restart.after": "30s" }],
    ["Pause", "A garbage collection pause of 20 s", { kind: "pause", broker, for: "20s" }],
    ["Shut down", "A controlled shutdown; it starts again after 30 s", { kind: "shutdown", broker, "restart.after": "30s" }],
    ["Cut off", "No other node can reach it for 20 s", { kind: "partition", from: broker, for: "20s" }],
    ["Restart", "A controlled shutdown; it starts again after 1 s", { kind: "shutdown", broker, "restart.after": "1s" }],
    ["Slow disk", "Each request takes 200 ms longer, for 20 s", { kind: "slow-disk", broker, extra: "200ms", for: "20s" }],
    ["Slow fetches", "Its fetches take 200 ms longer each way, for 20 s", { kind: "link-delay", "client.broker": broker, extra: "200ms", for: "20s" }],
    ["Power loss", "It loses unflushed records and starts again after 30 s", { kind: "power-loss", broker, "restart.after": "30s" }],
    ["Disk loss", "It starts again with empty logs after 30 s", { kind: "disk-loss", broker, "restart.after": "30s" }],
  ],
  controller: () => [
    ["Kill", "Another controller takes over after 20 s", { kind: "controller-failover", for: "20s" }],
    ["Pause", "It continues after 20 s", { kind: "controller-failover", how: "pause", for: "20s" }],
  ],
  /** `to` is a broker, or a list of names of other nodes. */
  link: (from, to) => [
    ["Cut", "No messages in either direction for 20 s", { kind: "partition", from, to: JSON.stringify(to), for: "20s" }],
    ...(Array.isArray(to) ? [] : [
      ["Slow down", `Fetches of broker ${from} take 200 ms longer each way, for 20 s`, { kind: "link-delay", "client.broker": from, broker: to, extra: "200ms", for: "20s" }],
      ["Lose messages", `Fetches of broker ${from} lose one message in ten, for 20 s`, { kind: "link-loss", "client.broker": from, broker: to, "one.in": 10, for: "20s" }],
    ]),
  ],
  partition(name, leader, candidates) {
    const [, topic, partition] = /^(.*)-(\d+)$/.exec(name);
    return [
      ...candidates.map((to) => [`Elect ${to}`, `Broker ${to} becomes the leader`, { kind: "election", topic: JSON.stringify(topic), partition, leader: to }]),
      ...(leader === null ? [] : isrlab.acts.broker(leader).slice(0, 4).map(([title, ...rest]) => [`${title} leader`, ...rest])),
    ];
  },
};
