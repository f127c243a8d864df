//! The `[[fault]]` tables.

use std::sync::LazyLock;

use isrlab_sim::cluster::spec::{FaultTrigger, MessageKind, REPLICAS_MAX};
use isrlab_sim::engine::SimDuration;
use schemars::JsonSchema;
use serde::de::value::{Error, U32Deserializer};
use serde::{Deserialize, Serialize};

use super::{
    Bandwidth, BrokerRef, Duration, ListedBroker, NAME_PATTERN, Named, Node, NonZeroDuration,
    ThrottleRate, Wait,
};

/// A failure or an admin action. Its `kind` decides which other keys it has.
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
    /// The fault follows the first such event from `at` to `until`, in any partition. Without such
    /// an event it never happens. `broker = "subject"` names the broker that the event is about: the
    /// follower that joins or leaves, the new or appending leader, the truncating, fenced or
    /// registered broker, or an added (or else removed) replica. Default: no event.
    pub after: Option<Named<FaultTrigger>>,
    /// Time from the event in `after` to the fault. Default: no delay.
    pub delay: Option<Duration>,
    /// The fault begins up to this much later, at random; other seeds give other times. Default:
    /// `"0s"`.
    pub spread: Option<Duration>,
    /// Repeat interval, counted from `at`; longer than `spread` and the fault together. Not with
    /// `after` or `hold`. Default: once.
    pub every: Option<NonZeroDuration>,
    /// The fault does not happen at this time or later. Default: the end of the run.
    pub until: Option<NonZeroDuration>,
    /// The affected broker. The `link-` kinds affect only the links to this broker, and need an id.
    /// Default: any broker, for the `link-` kinds and `hold`; all, for `rolling-restart`.
    pub broker: Option<BrokerRef>,
    /// Several brokers, in place of `broker`; not for `hold`. A fault affects them at the same time,
    /// and an operation in this order. Default: none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(extend("x-one-or-many" = true))]
    pub brokers: Vec<ListedBroker>,
    /// Like `brokers`, with the brokers of this rack. Default: none.
    pub rack: Option<String>,
    /// Only links over which the fetchers of this broker send requests. Default: any client.
    #[serde(rename = "client.broker")]
    pub client_broker: Option<i32>,
    /// Only links over which this producer sends requests. Default: any client.
    #[serde(rename = "client.producer")]
    pub client_producer: Option<String>,
    /// One side of a network partition: ids of brokers, names of producers, consumers and mirrors,
    /// `controller`, or `rack NAME` for the brokers and clients in a rack. Default: none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(extend("x-one-or-many" = true))]
    pub from: Vec<Node>,
    /// The other side of the network partition. Default: all other nodes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(extend("x-one-or-many" = true))]
    pub to: Vec<Node>,
    /// Whether messages from `to` to `from` are held back, too. Default: `true`.
    #[serde(rename = "both.ways")]
    pub both_ways: Option<bool>,
    /// The mirror whose task stops. Default: the only mirror.
    pub mirror: Option<String>,
    /// The share group whose writes are affected. Default: the only share group.
    #[serde(rename = "share-group")]
    pub share_group: Option<String>,
    /// The topic of the affected partition. Default: the only topic.
    pub topic: Option<String>,
    /// The affected partition. Default: `0`.
    pub partition: Option<usize>,
    /// The new leader; it must have a replica of the partition. Default: none.
    pub leader: Option<i32>,
    /// The follower that times out. Default: none.
    pub follower: Option<i32>,
    /// The brokers that are to have a replica, the preferred leader first. Default: none.
    #[schemars(length(min = 1, max = REPLICAS_MAX))]
    pub replicas: Option<Vec<i32>>,
    /// A JSON file for `kafka-reassign-partitions`, relative to the scenario's folder. It replaces
    /// `topic`, `partition` and `replicas`. Default: none.
    pub file: Option<String>,
    /// A broker that gets a replica of each partition of `topic`, or else of all topics. With
    /// `remove`, it takes the place of that broker. Partitions that have it already are skipped.
    /// Default: none.
    pub add: Option<i32>,
    /// A broker that loses its replicas of `topic`, or else of all topics. `add` and `remove` apply
    /// to the result of the reassignments that are earlier both in the file and in time. Default: none.
    pub remove: Option<i32>,
    /// The most partitions that move at the same time. Default: all.
    #[schemars(range(min = 1))]
    pub concurrency: Option<usize>,
    /// When the operator goes on to the next broker: this long after it has started the process, or
    /// when the broker serves and no partition is under-replicated. Default: `"full-isr"`.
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
    pub message: Option<Named<MessageKind>>,
    /// How long the fault lasts. Default: none.
    #[serde(rename = "for")]
    pub length: Option<NonZeroDuration>,
    /// Time until the process starts again. It counts from the fault; for `shutdown` and operations,
    /// from the end of the process. Default: never; immediately for operations and the task of a mirror.
    #[serde(rename = "restart.after")]
    pub restart_after: Option<NonZeroDuration>,
    /// Records that were appended this long before the power loss, or later, are lost. Default:
    /// `"30s"`.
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
    #[schemars(range(min = 1, max = 1_000_000))]
    pub one_in: Option<u32>,
    /// Whether the controller dies, or only pauses and then continues. Default: `"crash"`.
    pub how: Option<FailoverCause>,
}

impl Fault {
    /// Returns `at` plus `for` or `restart.after`; `None` if the fault has neither.
    pub fn end(&self) -> Option<SimDuration> {
        Some(self.at.0 + self.length.or(self.restart_after)?.0)
    }

    /// Replaces `for` or `restart.after`, whichever the fault has.
    pub fn set_length(&mut self, length: SimDuration) {
        for key in self.length.iter_mut().chain(&mut self.restart_after) {
            key.0 = length;
        }
    }

    /// Moves its start, its end and `until`. `map` takes and returns a time since the start of the run.
    pub fn map_times(&mut self, map: impl Fn(SimDuration) -> SimDuration) {
        let end = self.end().map(&map);
        self.at.0 = map(self.at.0);
        self.until = self.until.map(|until| map(until.0).into());
        if let Some(end) = end {
            self.set_length(end - self.at.0);
        }
    }
}

/// The type of a fault.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum FaultKind {
    /// A broker freezes for a while, as in a garbage collection pause. Then it handles everything
    /// that has arrived, in order.
    #[default]
    #[schemars(extend("x-requires" = ["broker", "for"]))]
    Pause,
    /// The process of a broker is killed. Its connections close, its logs keep all records, and its
    /// high watermarks fall back to their last checkpoint.
    #[schemars(extend("x-requires" = ["broker"], "x-allows" = ["restart.after"]))]
    Crash,
    /// Like `crash`, but the logs also lose the latest records, which were not on disk yet.
    #[schemars(extend("x-requires" = ["broker"], "x-allows" = ["restart.after", "unflushed"]))]
    PowerLoss,
    /// Like `crash`, but the broker starts again with empty logs.
    #[schemars(extend("x-requires" = ["broker"], "x-allows" = ["restart.after"]))]
    DiskLoss,
    /// A broker hands over leadership of its partitions and stops (a controlled shutdown).
    #[schemars(extend("x-requires" = ["broker"], "x-allows" = ["restart.after"]))]
    Shutdown,
    /// With `extra`, a broker needs more time for each request, and for each write of replicated
    /// records. With `disk.throughput`, its disk carries fewer bytes per second. Give one of the two.
    #[schemars(extend("x-requires" = ["broker", "for"], "x-allows" = ["extra", "disk.throughput"]))]
    SlowDisk,
    /// The network card of a broker carries fewer bytes per second.
    #[schemars(extend("x-requires" = ["broker", "for", "network.bandwidth"]))]
    SlowNetwork,
    /// The active controller fails, and another one takes over when the fault ends.
    #[schemars(extend("x-requires" = ["for"], "x-allows" = ["how"]))]
    ControllerFailover,
    /// Two groups of nodes cannot reach each other. Messages between them arrive when the fault
    /// ends.
    #[schemars(extend("x-requires" = ["for", "from"], "x-allows" = ["to", "both.ways"]))]
    Partition,
    /// Messages sent over the links are held back until the fault ends, and then arrive in order.
    #[schemars(extend("x-requires" = ["for"], "x-allows" = ["client.broker", "client.producer", "broker"]))]
    LinkStall,
    /// Messages sent over the links take longer.
    #[schemars(extend("x-requires" = ["for", "extra"], "x-allows" = ["client.broker", "client.producer", "broker"]))]
    LinkDelay,
    /// Some messages sent over the links are lost. TCP sends them again after 200 ms.
    #[schemars(extend("x-requires" = ["for"], "x-allows" = ["one.in", "client.broker", "client.producer", "broker"]))]
    LinkLoss,
    /// The task of a mirror stops in an orderly way, and starts again. It waits up to 5 s for the
    /// records in flight, and flushes its offset. This also restarts a task that has failed.
    #[schemars(extend("x-allows" = ["mirror", "restart.after"]))]
    MirrorRestart,
    /// The process of a mirror is killed. The next task continues from the last flushed offset, and
    /// copies the later records again.
    #[schemars(extend("x-allows" = ["mirror", "restart.after"]))]
    MirrorCrash,
    /// Writes of a share-partition leader to the share coordinator (`WriteShareGroupState`) are not
    /// applied, and the leader gets the error `COORDINATOR_NOT_AVAILABLE`.
    #[schemars(extend("x-requires" = ["for"], "x-allows" = ["share-group"]))]
    ShareWriteFails,
    /// Writes to the share coordinator are applied, but the responses are lost. The leader assumes
    /// that the writes failed.
    #[schemars(extend("x-requires" = ["for"], "x-allows" = ["share-group"]))]
    ShareWriteResponseLost,
    /// Writes to the share coordinator take longer, and later writes wait behind them.
    #[schemars(extend("x-requires" = ["for", "extra"], "x-allows" = ["share-group"]))]
    ShareWriteLate,
    /// The controller moves leadership to another broker, or elects the current leader again. All
    /// replicas learn of it immediately. Nothing happens if the broker is not in the ISR.
    #[schemars(extend("x-requires" = ["leader"], "x-allows" = ["topic", "partition"]))]
    Election,
    /// An operator deletes all committed records of a partition, as `kafka-delete-records` does. A
    /// follower whose log ends earlier starts anew. A consumer that has not read them
    /// resets its offset.
    #[schemars(extend("x-allows" = ["topic", "partition"]))]
    DeleteRecords,
    /// The replicas of a partition move the records below their last checkpoint to tiered storage.
    /// Followers and consumers can still read them. This matters only for KAFKA-16452.
    #[schemars(extend("x-allows" = ["topic", "partition"]))]
    OffloadRecords,
    /// A broker loses the file with its high watermarks. A running broker soon writes it again. A
    /// stopped broker starts with high watermarks of 0.
    #[schemars(extend("x-requires" = ["broker"]))]
    DeleteCheckpoints,
    /// The leader asks the controller for the current ISR (Kafka 2.7 and later). This matters only
    /// for KAFKA-12751.
    #[schemars(extend("x-allows" = ["topic", "partition"]))]
    EmptyIsrChange,
    /// A broker learns of later decisions of the controller only when the fault ends. It then skips
    /// to the last one that no other delay holds back. A broker that restarts gets nothing until
    /// all delays end.
    #[schemars(extend("x-requires" = ["broker", "for"]))]
    MetadataDelay,
    /// Producers that have not sent anything yet take the metadata of one broker, even if they are
    /// old.
    #[schemars(extend("x-requires" = ["broker"]))]
    MetadataRefresh,
    /// A leader checks its ISRs as if `replica.lag.time.max.ms` had passed for one follower.
    /// `broker` is the leader.
    #[schemars(extend("x-requires" = ["broker", "follower"]))]
    LagTimeout,
    /// An operator moves a partition to other brokers. New replicas fetch the whole log. The old
    /// ones leave when the new ones are in the ISR. Give `replicas` for one partition. `file`, `add`
    /// and `remove` move many, as an operation.
    #[schemars(extend("x-allows" = ["replicas", "topic", "partition", "file", "add", "remove", "concurrency"]))]
    Reassignment,
    /// An operation that stops one broker after another, and starts each again.
    #[schemars(extend("x-allows" = ["broker", "restart.after", "wait", "crash"]))]
    RollingRestart,
    /// An operation that stops a broker, unless it is down already, and starts it with an empty
    /// disk. Several brokers are replaced one after another.
    #[schemars(extend("x-requires" = ["broker"], "x-allows" = ["restart.after", "wait", "crash"]))]
    BrokerReplacement,
    /// An operator cancels the reassignment of a partition (Kafka 2.4 and later). The added replicas
    /// are deleted. Nothing happens if no reassignment is in progress.
    #[schemars(extend("x-allows" = ["topic", "partition"]))]
    CancelReassignment,
    /// An operator moves leadership to the first replica, as `kafka-leader-election` does. Nothing
    /// happens if that replica leads already or is not in the ISR.
    #[schemars(extend("x-allows" = ["topic", "partition"]))]
    PreferredElection,
    /// An operator gives a partition without a leader any live replica, as `kafka-leader-election`
    /// does (Kafka 2.4 and later). This can lose records. Nothing happens if it has a leader.
    #[schemars(extend("x-allows" = ["topic", "partition"]))]
    UncleanElection,
    /// An operator changes `min.insync.replicas` of a topic, as `kafka-configs` does. Brokers learn
    /// the value with their metadata. The controller forgets the topic's eligible leader replicas.
    #[schemars(extend("x-requires" = ["min.insync.replicas"], "x-allows" = ["topic"]))]
    MinIsrChange,
    /// The next such message that `broker` sends or receives arrives `for` later. Later messages on
    /// its connection wait behind it; other connections are not affected. The fault begins when the
    /// message was due, and never if none comes before `until`.
    #[schemars(extend("x-requires" = ["message", "for"], "x-allows" = ["broker"]))]
    Hold,
    /// An operator changes or removes the rates of replication throttles on one broker, or without
    /// `broker` on all (Kafka 0.10.1 and later). The new rates apply immediately, and survive restarts.
    #[schemars(extend("x-allows" = ["leader.replication.throttled.rate", "follower.replication.throttled.rate", "broker"]))]
    ThrottleChange,
    /// A follower stops fetching one partition, as after an error that marks it as failed (KIP-461).
    /// It continues with the next leader epoch, after a restart, or after `for`. Nothing happens if
    /// the broker does not follow the partition.
    #[schemars(extend("x-requires" = ["broker"], "x-allows" = ["topic", "partition", "for"]))]
    FetcherStall,
    /// The session of a broker ends as if it had timed out. A running broker gets a new one with its
    /// next heartbeat.
    #[schemars(extend("x-requires" = ["broker"]))]
    SessionExpiry,
    /// A registered broker sends its next heartbeat now.
    #[schemars(extend("x-requires" = ["broker"]))]
    Heartbeat,
}

impl FaultKind {
    /// Returns every kind, in the order of their declaration.
    pub fn all() -> &'static [FaultKind] {
        static ALL: LazyLock<Vec<FaultKind>> = LazyLock::new(|| {
            let at_index = |index| FaultKind::deserialize(U32Deserializer::<Error>::new(index));
            (0..).map_while(|index| at_index(index).ok()).collect()
        });
        &ALL
    }

    /// Returns its name in scenarios.
    pub fn name(self) -> String {
        let value = toml::Value::try_from(self).expect("a kind is a string");
        value.as_str().unwrap_or_default().to_owned()
    }

    /// Whether a broker loses records that it has written.
    pub fn loses_data(self) -> bool {
        matches!(
            self,
            Self::DiskLoss | Self::PowerLoss | Self::BrokerReplacement
        )
    }

    pub fn needs_mirror(self) -> bool {
        matches!(self, Self::MirrorRestart | Self::MirrorCrash)
    }

    pub fn needs_share_group(self) -> bool {
        matches!(
            self,
            Self::ShareWriteFails | Self::ShareWriteResponseLost | Self::ShareWriteLate
        )
    }
}

/// The reason for a controller failover.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum FailoverCause {
    Crash,
    Pause,
}
