//! Faults and the actions of operators.
//!
//! A variant of [`FaultKind`] is the only declaration of a kind. Its doc comment is its text in the
//! scenario reference, and it has these keywords:
//!
//! - `x-requires` and `x-allows` list its keys in a `[[fault]]` table. The loader, the JSON Schema,
//!   the fuzzer and the playground's editor follow them.
//! - `x-clause` and `x-symptom` are optional; see [`FaultKind::clause`] and [`FaultKind::symptom`].

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::LazyLock;

use schemars::{JsonSchema, Schema, schema_for};
use serde::de::value::{Error, U32Deserializer};
use serde::{Deserialize, Serialize};

use super::{LinkEnd, Node, PartitionRef, ThrottleSide};
use crate::engine::{SimDuration, SimTime};
use crate::protocol::value::{DURATION_PATTERN, Value, ValueError, parse_duration};
use crate::protocol::{named_enum, scalar};

/// The type of a fault.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum FaultKind {
    /// A broker freezes, as in a garbage collection pause.
    #[default]
    #[schemars(extend("x-requires" = ["broker", "for"]))]
    #[schemars(extend("x-clause" = "{broker} pauses"))]
    Pause,
    /// The process of a broker is killed. Its connections close, its logs keep all records, and its
    /// high watermarks fall back to their last checkpoint.
    #[schemars(extend("x-requires" = ["broker"], "x-allows" = ["restart.after"]))]
    #[schemars(extend("x-clause" = "{broker} crashes"))]
    Crash,
    /// Like `crash`, but unflushed records are lost, and connections hang until they time out.
    #[schemars(extend("x-requires" = ["broker"], "x-allows" = ["restart.after", "unflushed"]))]
    #[schemars(extend("x-clause" = "{broker} loses power"))]
    PowerLoss,
    /// Like `crash`, but the broker starts again with empty logs.
    #[schemars(extend("x-requires" = ["broker"], "x-allows" = ["restart.after"]))]
    #[schemars(extend("x-clause" = "{broker} loses its disk"))]
    DiskLoss,
    /// A broker hands over leadership of its partitions and stops (a controlled shutdown).
    #[schemars(extend("x-requires" = ["broker"], "x-allows" = ["restart.after"]))]
    #[schemars(extend("x-clause" = "{broker} shuts down"))]
    Shutdown,
    /// Each request and write takes `extra` time, or the disk's throughput falls. Give one of the
    /// two.
    #[schemars(extend("x-requires" = ["broker", "for"], "x-allows" = ["extra", "disk.throughput"]))]
    #[schemars(extend("x-clause" = "the disk of {broker} is slow", "x-symptom" = "slow disk"))]
    SlowDisk,
    /// The network card of a broker carries fewer bytes per second.
    #[schemars(extend("x-requires" = ["broker", "for", "network.bandwidth"]))]
    #[schemars(extend("x-clause" = "the network card of {broker} is slow", "x-symptom" = "slow network"))]
    SlowNetwork,
    /// The active controller fails, and another one takes over when the fault ends.
    #[schemars(extend("x-requires" = ["for"], "x-allows" = ["how"]))]
    #[schemars(extend("x-clause" = "the controller is down"))]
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
    /// A mirror waits up to 5 s for records in flight, flushes its offsets, and restarts, even if
    /// it had failed.
    #[schemars(extend("x-allows" = ["mirror", "restart.after"]))]
    MirrorRestart,
    /// The process of a mirror is killed. The next task continues from the last flushed offset, and
    /// copies the later records again.
    #[schemars(extend("x-allows" = ["mirror", "restart.after"]))]
    MirrorCrash,
    /// Writes to the share coordinator fail with `COORDINATOR_NOT_AVAILABLE`.
    #[schemars(extend("x-requires" = ["for"], "x-allows" = ["share-group"]))]
    ShareWriteFails,
    /// Writes to the share coordinator are applied, but the responses are lost.
    #[schemars(extend("x-requires" = ["for"], "x-allows" = ["share-group"]))]
    ShareWriteResponseLost,
    /// Writes to the share coordinator take longer, and later writes wait behind them.
    #[schemars(extend("x-requires" = ["for", "extra"], "x-allows" = ["share-group"]))]
    ShareWriteLate,
    /// The controller makes a broker the leader and preferred replica, if it is in the ISR.
    #[schemars(extend("x-requires" = ["leader"], "x-allows" = ["topic", "partition"]))]
    #[schemars(extend("x-clause" = "the scenario asks for {broker} as the leader"))]
    Election,
    /// An operator deletes all committed records of a partition, as `kafka-delete-records` does.
    #[schemars(extend("x-allows" = ["topic", "partition"]))]
    #[schemars(extend("x-clause" = "an operator deletes the records of {partition}"))]
    DeleteRecords,
    /// Records below the last checkpoint move to tiered storage. This matters only for KAFKA-16452.
    #[schemars(extend("x-allows" = ["topic", "partition"]))]
    #[schemars(extend("x-clause" = "records of {partition} move to tiered storage"))]
    OffloadRecords,
    /// A broker loses the file with its high watermarks.
    #[schemars(extend("x-requires" = ["broker"]))]
    #[schemars(extend("x-clause" = "{broker} loses its high watermark checkpoints"))]
    DeleteCheckpoints,
    /// The leader asks the controller for the current ISR (Kafka 2.7 and later). This matters only
    /// for KAFKA-12751.
    #[schemars(extend("x-allows" = ["topic", "partition"]))]
    EmptyIsrChange,
    /// A broker learns of later decisions of the controller only when the fault ends. It then skips
    /// to the latest.
    #[schemars(extend("x-requires" = ["broker", "for"]))]
    #[schemars(extend("x-clause" = "{broker} gets no metadata", "x-symptom" = "late metadata"))]
    MetadataDelay,
    /// Producers that have not sent anything yet take the metadata of one broker, even if they are
    /// old.
    #[schemars(extend("x-requires" = ["broker"]))]
    MetadataRefresh,
    /// A leader checks its ISRs as if `replica.lag.time.max.ms` had passed for one follower.
    /// `broker` is the leader.
    #[schemars(extend("x-requires" = ["broker", "follower"]))]
    LagTimeout,
    /// An operator moves a partition to other brokers. Give `replicas` for one partition. `file`,
    /// `add` and `remove` move many, as an operation.
    #[schemars(extend("x-allows" = ["replicas", "topic", "partition", "file", "add", "remove", "concurrency"]))]
    Reassignment,
    /// An operation that stops one broker after another, and starts each again.
    #[schemars(extend("x-allows" = ["broker", "restart.after", "wait", "crash"]))]
    RollingRestart,
    /// An operation that stops a broker, unless it is down already, and starts it with an empty
    /// disk.
    #[schemars(extend("x-requires" = ["broker"], "x-allows" = ["restart.after", "wait", "crash"]))]
    BrokerReplacement,
    /// An operator cancels the reassignment of a partition (Kafka 2.4 and later).
    #[schemars(extend("x-allows" = ["topic", "partition"]))]
    #[schemars(extend("x-clause" = "an operator cancels the reassignment of {partition}"))]
    CancelReassignment,
    /// An operator moves leadership to the first replica, if that is in the ISR.
    #[schemars(extend("x-allows" = ["topic", "partition"]))]
    #[schemars(extend("x-clause" = "an operator asks for the preferred leader of {partition}"))]
    PreferredElection,
    /// An operator gives a partition without a leader any live replica (Kafka 2.4 and later).
    #[schemars(extend("x-allows" = ["topic", "partition"]))]
    #[schemars(extend("x-clause" = "an operator asks for an unclean election in {partition}"))]
    UncleanElection,
    /// An operator changes `min.insync.replicas` of a topic. The controller forgets the topic's
    /// eligible leader replicas.
    #[schemars(extend("x-requires" = ["min.insync.replicas"], "x-allows" = ["topic"]))]
    MinIsrChange,
    /// The next such message that `broker` sends or receives arrives `for` later. Later messages on
    /// its connection wait behind it.
    #[schemars(extend("x-requires" = ["message", "for"], "x-allows" = ["broker"], "x-symptom" = "late message"))]
    Hold,
    /// An operator changes or removes the rates of replication throttles on one broker, or without
    /// `broker` on all.
    #[schemars(extend("x-allows" = ["leader.replication.throttled.rate", "follower.replication.throttled.rate", "broker"]))]
    #[schemars(extend("x-clause" = "an operator changes the replication throttle"))]
    ThrottleChange,
    /// A follower stops fetching one partition (KIP-461) until the next leader epoch, a restart, or
    /// the end of `for`.
    #[schemars(extend("x-requires" = ["broker"], "x-allows" = ["topic", "partition", "for"]))]
    #[schemars(extend("x-clause" = "{broker} stops fetching {partition}", "x-symptom" = "stalled fetcher"))]
    FetcherStall,
    /// The session of a broker ends as if it had timed out.
    #[schemars(extend("x-requires" = ["broker"]))]
    #[schemars(extend("x-clause" = "the session of {broker} expires"))]
    SessionExpiry,
    /// A registered broker sends its next heartbeat now.
    #[schemars(extend("x-requires" = ["broker"]))]
    #[schemars(extend("x-clause" = "{broker} sends a heartbeat"))]
    Heartbeat,
}

/// Its `oneOf` has the keywords of each variant, in the order of their declaration.
static SCHEMA: LazyLock<Schema> = LazyLock::new(|| schema_for!(FaultKind));
static REQUIRED: LazyLock<Vec<Vec<&str>>> = LazyLock::new(|| keys_by_kind("x-requires"));
static OPTIONAL: LazyLock<Vec<Vec<&str>>> = LazyLock::new(|| keys_by_kind("x-allows"));

fn keys_by_kind(keyword: &str) -> Vec<Vec<&'static str>> {
    let keys = |&kind: &FaultKind| {
        Vec::deserialize(&SCHEMA.as_value()["oneOf"][kind as usize][keyword]).unwrap_or_default()
    };
    FaultKind::all().iter().map(keys).collect()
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
        fmt::from_fn(|f| self.serialize(f)).to_string()
    }

    /// Whether a `[[fault]]` table of this kind must have `key`. The keys of all kinds, such as `at`, do not count.
    pub fn requires(self, key: &str) -> bool {
        REQUIRED[self as usize].contains(&key)
    }

    /// Like [`Self::requires`], but also true for its optional keys.
    pub fn accepts(self, key: &str) -> bool {
        self.requires(key) || OPTIONAL[self as usize].contains(&key)
    }

    /// Returns what happens, as a clause for stories. `{broker}` and `{partition}` stand for its targets.
    pub fn clause(self) -> Option<&'static str> {
        self.text("x-clause")
    }

    /// Returns the label of a broker that keeps running under this fault, such as "slow disk".
    pub fn symptom(self) -> Option<&'static str> {
        self.text("x-symptom")
    }

    fn text(self, keyword: &str) -> Option<&'static str> {
        SCHEMA.as_value()["oneOf"][self as usize][keyword].as_str()
    }

    /// Whether a broker loses records that it has written.
    pub fn loses_data(self) -> bool {
        matches!(
            self,
            Self::DiskLoss | Self::PowerLoss | Self::BrokerReplacement
        )
    }

    /// Whether it stops a broker's process or the controller, other than as a step of an operation.
    pub fn stops_a_node(self) -> bool {
        use FaultKind::*;
        matches!(
            self,
            Crash | PowerLoss | DiskLoss | Shutdown | ControllerFailover
        )
    }

    /// Whether an operator stops brokers one after another, and starts them again.
    pub fn restarts_brokers(self) -> bool {
        matches!(self, Self::RollingRestart | Self::BrokerReplacement)
    }

    /// Whether it affects the links from [`FaultSpec::client`] to [`FaultSpec::broker`].
    pub fn affects_links(self) -> bool {
        matches!(self, Self::LinkStall | Self::LinkDelay | Self::LinkLoss)
    }

    /// Whether it affects a mirror, so that the cluster must have one.
    pub fn needs_mirror(self) -> bool {
        self.accepts("mirror")
    }

    /// Whether it affects a share group, so that the cluster must have one.
    pub fn needs_share_group(self) -> bool {
        self.accepts("share-group")
    }
}

/// A `[[fault]]` table with its names resolved and its defaults filled in.
///
/// The fields up to `after` apply to all kinds. Each later one matters only to the kinds that
/// [accept](FaultKind::accepts) its key. For other kinds, options are `None` and lists are empty.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct FaultSpec {
    /// Its name in reports; unique.
    pub name: String,
    /// The type of failure or action.
    pub kind: FaultKind,
    /// When it first happens.
    pub at: SimTime,
    /// Each occurrence starts after a random delay of up to this length.
    pub spread: SimDuration,
    /// The repeat interval, counted from `at`; `None` for a one-off fault. It is longer than the
    /// fault.
    pub every: Option<SimDuration>,
    /// Occurrences stop before this time.
    pub until: Option<SimTime>,
    /// The fault waits for an event from `at` to `until`, and happens at most once.
    pub after: Option<Trigger>,
    /// The affected broker, or the candidate of an election. For links it is the id of the end that
    /// receives requests; `None` for any. A hold resolves a role when it begins to wait.
    pub broker: Option<BrokerRef>,
    /// Several broker ids, in place of `broker`.
    pub brokers: Vec<i32>,
    /// The end of the affected links that sends requests; `None` for any.
    pub client: Option<LinkEnd>,
    /// One side of a network partition.
    pub from: Vec<Node>,
    /// The other side of the network partition.
    pub to: Vec<Node>,
    /// Whether messages from `to` to `from` are held back, too.
    pub both_ways: bool,
    /// The affected partition, or the first one of the affected topic.
    pub partition: PartitionRef,
    /// An index into the cluster's mirrors.
    pub mirror: Option<usize>,
    /// An index into the cluster's share groups.
    pub share_group: Option<usize>,
    /// The key `for`; zero without it. See also [`Self::active_time`].
    pub length: SimDuration,
    /// The time until the process starts again. `None` means never, but immediately for operations and mirrors.
    pub restart_after: Option<SimDuration>,
    /// A power loss drops the records that were appended this long before it, or later.
    pub unflushed: SimDuration,
    /// Additional time for each request, message or write.
    pub extra: SimDuration,
    /// The bytes per second that a slow disk or network card carries.
    pub limit: Option<u64>,
    /// One in this many messages is lost; at least 1.
    pub one_in: u32,
    /// The controller only pauses, and then continues.
    pub pauses: bool,
    /// The operator kills each broker, without a controlled shutdown.
    pub crashes: bool,
    /// When the operator goes on to the next broker.
    pub wait: Wait,
    /// The broker id of the follower that times out.
    pub follower: i32,
    /// The new value for the topic; at least 1.
    pub min_insync_replicas: u32,
    /// New throttles in bytes per second; `None` for no limit. A side that is not listed keeps its rate.
    pub rates: Vec<(ThrottleSide, Option<u64>)>,
    /// The kind of message that a hold waits for.
    pub message: Option<MessageKind>,
    /// The partitions that move.
    pub reassignment: Reassignment,
}

impl FaultSpec {
    /// Whether it waits for an append, or must know the unflushed records whenever its trigger fires.
    pub(crate) fn watches_records(&self) -> bool {
        self.after
            .is_some_and(|it| it.event == FaultTrigger::Append || self.kind == FaultKind::PowerLoss)
    }

    /// Returns the time from the start of an occurrence to its end. It is zero for an instantaneous
    /// fault, and if the end depends on the run.
    pub fn active_time(&self) -> SimDuration {
        if self.kind == FaultKind::Shutdown || self.is_operation() {
            return SimDuration::ZERO;
        }
        self.restart_after.unwrap_or(self.length)
    }

    /// Whether an operator takes several steps, each after an earlier one has completed. The fault
    /// ends with the last command.
    pub fn is_operation(&self) -> bool {
        self.kind.restarts_brokers() || self.reassignment.concurrency.is_some()
    }

    /// Whether `every` applies. An operation, or a fault that waits for an event or a message,
    /// happens at most once.
    pub fn can_repeat(&self) -> bool {
        self.after.is_none() && self.kind != FaultKind::Hold && !self.is_operation()
    }

    /// Whether it has `broker` or `brokers`.
    pub fn names_a_broker(&self) -> bool {
        self.broker.is_some() || !self.brokers.is_empty()
    }

    /// Returns `broker` if that is an id, not a role.
    pub fn broker_id(&self) -> Option<i32> {
        match self.broker {
            Some(BrokerRef::Id(id)) => Some(id),
            _ => None,
        }
    }

    /// Returns the replicas that it assigns to a partition, if it reassigns that partition.
    pub fn new_replicas(&self, target: PartitionRef) -> Option<&[i32]> {
        self.reassignment.targets.get(&target).map(Vec::as_slice)
    }

    /// Returns the part of a network fault that affects one of its [`FaultSpec::brokers`]. The network
    /// tells faults apart by name, so each part has its own.
    pub(crate) fn part(&self, id: i32) -> Cow<'_, FaultSpec> {
        if self.brokers.is_empty() {
            return Cow::Borrowed(self);
        }
        Cow::Owned(FaultSpec {
            name: format!("{} {id}", self.name),
            broker: Some(id.into()),
            ..self.clone()
        })
    }
}

/// The new replicas of one or more partitions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Reassignment {
    /// The broker ids of the new replicas. Partitions move in the order of the map.
    pub targets: BTreeMap<PartitionRef, Vec<i32>>,
    /// The most partitions that an operation moves at the same time; at least 1. `None` for a single
    /// request, which is not repeated if it fails.
    pub concurrency: Option<usize>,
    /// The partitions that do not move, because they already have a replica on the added broker.
    pub skipped: usize,
}

/// The condition under which the restart of one broker is complete.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Wait {
    /// This much time has passed since its process started. There is no wait after the last broker.
    Fixed(SimDuration),
    /// It accepts connections, and no partition is offline or under-replicated.
    #[default]
    FullIsr,
}

scalar! {
    impl [] Wait;
    read {
        Value::String(text) if text == "full-isr" => Ok(Self::FullIsr),
        Value::String(text) => parse_duration(&text).map(Self::Fixed),
    }
    write |wait| match wait {
        Self::Fixed(wait) => wait.to_string().into(),
        Self::FullIsr => "full-isr".into(),
    };
    schema {
        "type": "string",
        "pattern": format!("^full-isr$|{DURATION_PATTERN}"),
        "x-label": "duration or `full-isr`",
        "x-accepts": "a duration such as \"30s\", or \"full-isr\"",
    }
}

/// The event that starts a fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Trigger {
    /// Only its first occurrence counts.
    pub event: FaultTrigger,
    /// The time from the event to the fault.
    pub delay: SimDuration,
}

named_enum! {
    /// A kind of protocol event, in any partition. Each has a subject ([`BrokerRef::Subject`]). If an
    /// event concerns several replicas, the subject is the one with the lowest slot.
    pub enum FaultTrigger: "event" {
        /// A leader asks for another ISR. The subject is the follower that would join or leave.
        IsrProposal = "isr-proposal",
        /// The controller or ZooKeeper stores an ISR without the subject.
        IsrShrink = "isr-shrink",
        /// The controller or ZooKeeper stores an ISR that adds the subject.
        IsrExpand = "isr-expand",
        /// The controller moves the leadership to the subject.
        Election = "election",
        /// The subject begins to lead in a new epoch.
        BecomeLeader = "become-leader",
        /// The subject removes records to follow its leader.
        Truncation = "truncation",
        /// The subject appends records as a leader.
        Append = "append",
        /// The controller fences the subject, or its ZooKeeper session ends.
        BrokerFenced = "broker-fenced",
        /// The controller counts the subject as live again.
        BrokerUnfenced = "broker-unfenced",
        /// The controller accepts a registration of the subject.
        BrokerRegistered = "broker-registered",
        /// A partition has other replicas than before its reassignment. The subject is an added
        /// replica, or else a removed one.
        ReassignmentCompleted = "reassignment-completed",
    }
}

named_enum! {
    /// A kind of message that a fault can hold back.
    pub enum MessageKind: "kind of message" {
        /// A leader's request to the controller for another ISR.
        AlterPartition = "alter-partition",
        /// The controller's decision on a proposed ISR.
        AlterPartitionResponse = "alter-partition-response",
        /// A follower's fetch.
        Fetch = "fetch",
        /// A leader's response to a follower, not to a consumer.
        FetchResponse = "fetch-response",
        /// A request for the end offset of a leader epoch (KIP-101).
        OffsetForLeaderEpoch = "offset-for-leader-epoch",
        /// The end offset of a leader epoch, from the leader.
        OffsetForLeaderEpochResponse = "offset-for-leader-epoch-response",
        /// LeaderAndIsr or metadata records, from the controller to a broker.
        Metadata = "metadata",
        /// With ZooKeeper, the ping of a session.
        Heartbeat = "heartbeat",
        /// The response to a heartbeat or ping.
        HeartbeatResponse = "heartbeat-response",
        /// A producer's request with at least one batch.
        Produce = "produce",
        /// A broker's response for at least one batch.
        ProduceResponse = "produce-response",
    }
}

/// The broker that a fault affects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BrokerRef {
    /// The broker with this `broker.id`.
    Id(i32),
    /// The leader of this partition when the fault starts.
    LeaderOf {
        /// An index into the cluster's topics.
        topic: usize,
        /// The number within that topic.
        partition: usize,
    },
    /// The subject of the event in [`FaultSpec::after`].
    Subject,
}

impl From<i32> for BrokerRef {
    fn from(id: i32) -> Self {
        BrokerRef::Id(id)
    }
}
