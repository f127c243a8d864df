//! The keys of a `[[fault]]` table.
//!
//! One struct has the keys of all kinds, and [`FaultKind`] says which of them each kind takes.
//! `build/faults.rs` fills in the defaults. The doc comments of the keys are the text of the scenario reference.

use isrlab_protocol::named_enum;
use isrlab_sim::engine::SimDuration;
use isrlab_sim::spec::REPLICAS_MAX;
pub use isrlab_sim::spec::{FailoverCause, FaultTrigger, MessageKind};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{
    Bandwidth, BrokerRef, Duration, FaultKind, ListedBroker, NAME_PATTERN, Node, NonZeroDuration,
    ThrottleRate, Wait,
};

/// A failure or an admin action. The second table lists the keys that belong to each `kind`. The
/// others apply to all kinds.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(title = "[[fault]]")]
pub struct Fault {
    /// Unique name of the fault in reports.
    #[schemars(pattern(NAME_PATTERN))]
    pub name: String,
    /// The type of failure or action.
    pub kind: FaultKind,
    /// Time of the first occurrence; before the end of the run.
    pub at: Duration,
    /// The fault waits for the first such event from `at` on. Without such an event it never
    /// happens. `broker = "subject"` names the broker that the event is about.
    ///
    /// That is the follower that joins or leaves, the new or appending leader, the truncating,
    /// fenced or registered broker, or an added (or else removed) replica. Default: no event.
    pub after: Option<FaultTrigger>,
    /// Time from the event in `after` to the fault. Default: no delay.
    pub delay: Option<Duration>,
    /// Delays the start randomly by up to this time.
    ///
    /// Without it, the fault starts at the same time in every
    /// run. Default: `"0s"`.
    pub spread: Option<Duration>,
    /// Repeat interval, counted from `at`.
    ///
    /// It is longer than `spread` and the fault together. Not with `after` or `hold`. Default:
    /// once.
    pub every: Option<NonZeroDuration>,
    /// No occurrence is due at this time or later, although `spread` can delay one beyond it. Default: `duration`.
    pub until: Option<NonZeroDuration>,
    /// The affected broker: an id, `"leader of orders-0"`, a `"random"` one that is running, or the
    /// `"subject"` of the event in `after`.
    ///
    /// The `link-` kinds need an id or `"random"`. They affect the links to this broker and its own fetches, but
    /// not its heartbeats. With a `client.` key, they affect only that client's links to it.
    /// Default: any broker, for the `link-` kinds and `hold`; all, for `rolling-restart`.
    pub broker: Option<BrokerRef>,
    /// Several brokers, in place of `broker`; not for `hold`. A rolling restart or a replacement takes them
    /// in this order. Other faults affect them at the same time. Default: none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(extend("x-one-or-many" = true))]
    pub brokers: Vec<ListedBroker>,
    /// Like `brokers`, with the brokers of this rack. Default: none.
    pub rack: Option<String>,
    /// Only links over which the fetchers of this broker send requests. Default: any client.
    #[serde(rename = "client.broker")]
    pub client_broker: Option<i32>,
    /// Only links over which this producer or share group sends requests. Default: any client.
    #[serde(rename = "client.producer")]
    pub client_producer: Option<String>,
    /// Only links over which this broker receives requests. Default: any broker.
    #[serde(rename = "server.broker")]
    pub server_broker: Option<i32>,
    /// One side of a network partition: broker ids, client names, `"controller"` or `"rack NAME"`.
    /// Default: none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(extend("x-one-or-many" = true))]
    pub from: Vec<Node>,
    /// The other side of the network partition. Default: all other nodes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(extend("x-one-or-many" = true))]
    pub to: Vec<Node>,
    /// Whether messages from `to` to `from` are blocked, too. Default: `true`.
    #[serde(rename = "both.ways")]
    pub both_ways: Option<bool>,
    /// The mirror whose task stops. Default: the only mirror.
    pub mirror: Option<String>,
    /// The share group whose writes are affected. Default: the only share group.
    #[serde(rename = "share-group")]
    pub share_group: Option<String>,
    /// The topic of the affected partition. Default: the only topic.
    pub topic: Option<String>,
    /// The affected partition. Default: 0, but all for a preferred or unclean election.
    pub partition: Option<usize>,
    /// The new leader; it must have a replica of the partition. Default: none.
    pub leader: Option<i32>,
    /// The follower that times out. Default: none.
    pub follower: Option<i32>,
    /// The brokers that are to have a replica, the preferred leader first. Default: none.
    #[schemars(length(min = 1, max = REPLICAS_MAX))]
    pub replicas: Option<Vec<i32>>,
    /// A JSON file for `kafka-reassign-partitions`, relative to the scenario's folder.
    ///
    /// It replaces `topic`, `partition` and `replicas`. Default: none.
    pub file: Option<String>,
    /// A broker that gets a replica of each partition of `topic`, or of all topics. With `remove`,
    /// it takes the place of that broker.
    ///
    /// Partitions that have it already are skipped. Default:
    /// none.
    pub add: Option<i32>,
    /// A broker that loses its replicas of `topic`, or else of all topics. Without `add`, that lowers
    /// the replication factor.
    ///
    /// `add` and `remove` apply to the result of the reassignments that are earlier both in the
    /// file and in time. Default: none.
    pub remove: Option<i32>,
    /// The most partitions that move at the same time. Default: all.
    #[schemars(range(min = 1))]
    pub concurrency: Option<usize>,
    /// When the operator continues: this long after a start, or once no partition is
    /// under-replicated. Default: `"full-isr"`.
    pub wait: Option<Wait>,
    /// Whether the operator kills each broker, without a controlled shutdown. Default: `false`.
    pub crash: Option<bool>,
    /// The new value for the topic. Default: none.
    #[serde(rename = "min.insync.replicas")]
    #[schemars(range(min = 1))]
    pub min_insync_replicas: Option<u32>,
    /// The new rate of leaders; `"unlimited"` removes it. Default: unchanged.
    #[serde(rename = "leader.replication.throttled.rate")]
    pub leader_throttled_rate: Option<ThrottleRate>,
    /// The new rate of followers; `"unlimited"` removes it. Default: unchanged.
    #[serde(rename = "follower.replication.throttled.rate")]
    pub follower_throttled_rate: Option<ThrottleRate>,
    /// The kind of message that is held back. `fetch` is a follower's, and `metadata` goes from the
    /// controller to a broker. Default: none.
    pub message: Option<MessageKind>,
    /// How long the fault lasts. Default: none.
    #[serde(rename = "for")]
    pub length: Option<NonZeroDuration>,
    /// Time until the process starts again. It counts from the fault; for `shutdown`, `rolling-restart` and
    /// `broker-replacement`, from the end of the process. Default: that of `[supervisor]` for a kill, or never; immediately for a rolling restart,
    /// a replacement and a mirror.
    #[serde(rename = "restart.after")]
    pub restart_after: Option<NonZeroDuration>,
    /// Records that were appended this long before the power loss, or later, are lost, unless
    /// `flush.messages` or `flush.ms` has flushed them. Default: `"30s"`.
    pub unflushed: Option<Duration>,
    /// Additional time for each request, message or write. Default: none.
    pub extra: Option<NonZeroDuration>,
    /// The capacity of the network card in each direction, while the fault lasts. Default: none.
    #[serde(rename = "network.bandwidth")]
    pub network_bandwidth: Option<Bandwidth>,
    /// The throughput of the disk, while the fault lasts. Default: none.
    #[serde(rename = "disk.throughput")]
    pub disk_throughput: Option<Bandwidth>,
    /// 100 means that 1 in 100 messages is lost, at random. Default: `100`.
    #[serde(rename = "one.in")]
    #[schemars(range(min = 2, max = 1_000_000))]
    pub one_in: Option<u32>,
    /// Whether the controller dies, or only pauses. Voters replace a paused one after their timeout. Default: `"crash"`.
    pub how: Option<FailoverCause>,
}

impl Fault {
    /// Returns `at` plus `for` or `restart.after`; `None` if the fault has neither.
    pub fn end(&self) -> Option<SimDuration> {
        let Duration(length) = self.length.or(self.restart_after)?;
        Some(self.at.0 + length)
    }

    /// Replaces `for` or `restart.after`, whichever the fault has.
    pub fn set_length(&mut self, length: SimDuration) {
        for Duration(value) in self.length.iter_mut().chain(&mut self.restart_after) {
            *value = length;
        }
    }

    /// Moves the fault's start, its end and `until`. `map` takes and returns a time since the start of the run.
    pub fn map_times(&mut self, map: impl Fn(SimDuration) -> SimDuration) {
        let end = self.end().map(&map);
        self.at.0 = map(self.at.0);
        self.until = self.until.map(|until| map(until.0).into());
        if let Some(end) = end {
            self.set_length(end - self.at.0);
        }
    }
}

named_enum! {
    /// What a network partition does to packets.
    pub enum Packets: "treatment of packets" {
        /// Packets are lost, as in a failed switch. TCP sends them again after ever longer waits.
        Dropped = "dropped",
        /// Packets arrive as soon as the fault ends, as behind a proxy that stalls.
        Held = "held",
    }
}
