//! Callbacks for the events of a run.

use crate::cluster::resource::Utilisation;
use crate::cluster::spec::{Node, REPLICAS_MAX};
use crate::cluster::state::AbstractState;
use crate::cluster::trace::TraceEvent;
use crate::engine::SimTime;
use crate::history::{HistoryChecker, HistoryEvent};
use crate::protocol::controller::kraft::ControllerError;
use crate::protocol::node::Body;
pub use crate::protocol::node::{BrokerChangeKind, IsrAuthor};
use crate::protocol::share::{ShareOffset, SharePartition, StateSummary};
use crate::protocol::timestamp::{SentBatch, StoredBatch, TimestampError, TimestampPolicy};
use crate::protocol::{Offset, PartitionLeader, ProduceError, ReplicaSet, ReplicaSlot, TimeMs};

/// Receives the events of a run in order. Every callback does nothing by default.
///
/// Brokers are identified by `broker.id`, and replicas by their slot in the partition's assignment.
/// Partitions are numbered across all topics, in the order of the specification.
#[expect(unused_variables, reason = "the names document the callbacks")]
pub trait Observer {
    /// The ISR of a partition changed. One change of several members is one call.
    fn isr_changed(&mut self, change: &IsrChange) {}

    /// The controller gave a partition another leader, or none.
    fn leader_changed(&mut self, change: &LeaderChange) {}

    /// A broker started or stopped acting as the leader of a partition.
    fn role_changed(&mut self, change: &LocalRoleChange) {}

    fn broker_changed(&mut self, change: &BrokerChange) {}

    /// A broker writes its high watermarks to its disk.
    fn checkpointed(&mut self, broker: i32) {}

    /// The controller rejected the ISR that a leader proposed.
    fn isr_refused(&mut self, at: SimTime, partition: usize, leader: i32, error: ControllerError) {}

    /// A period ended in which a partition could not be written with acks=all.
    fn unavailable(&mut self, period: &Unavailable) {}

    /// A log was truncated, by a fault or to match its leader.
    fn truncated(&mut self, truncation: &Truncation) {}

    /// An event that the history checker consumes. The state at time 0 is not reported.
    fn history(&mut self, at: SimTime, event: &HistoryEvent) {}

    /// A leader handled an append, a fetch or an ISR check.
    fn stepped(&mut self, step: &Step<'_>) {}

    /// Reports one partition at a sampling time, before any event at that time. Partitions come in
    /// ascending order.
    fn sampled(&mut self, sample: &Sample<'_>) {}

    /// Reports the time since the controller last heard from a broker, as often as
    /// [`Observer::utilised`]. The broker is fenced when that exceeds the session timeout.
    fn session_sampled(&mut self, at: SimTime, broker: i32, silent_ms: TimeMs) {}

    /// The first sampling time. The result must not change during a run.
    fn sampling_start(&self) -> SimTime {
        SimTime::ZERO
    }

    /// Reports each card, disk and link between racks that can have a limit, at each sampling time.
    /// If those are rare, it reports about 300 times in a run instead, but at most once a second.
    fn utilised(&mut self, utilisation: &Utilisation<'_>) {}

    /// The lag of a mirror by one rule, or of a share group, at a sampling time.
    fn lag_sampled(&mut self, sample: &LagSample<'_>) {}

    /// A member of a share group has fetched records, which one poll will return.
    fn share_polled(&mut self, group: &str, records: i64) {}

    /// An attempt to send a batch failed; the producer may retry. `kind` is Kafka's name for the
    /// error, such as `NOT_LEADER_OR_FOLLOWER`. `age_ns` is the time since the batch was created.
    fn produce_error(&mut self, at: SimTime, partition: usize, kind: &'static str, age_ns: u64) {}

    /// A batch failed permanently, `latency_ns` after it was created.
    fn produce_failed(&mut self, at: SimTime, partition: usize, latency_ns: u64) {}

    /// A leader checked the timestamps of a batch, and appended or rejected it. This is called only
    /// for topics with a timestamp policy.
    fn timestamps_checked(&mut self, batch: &TimestampCheck<'_>) {}

    /// A fault began (`started`) or ended; `fault` is its index in the specification.
    fn fault(&mut self, at: SimTime, fault: usize, started: bool) {}

    /// A fault that names a broker, by id or by role, affects this one. The call comes immediately
    /// before the fault begins.
    fn fault_resolved(&mut self, fault: usize, broker: i32) {}

    /// The scheduler runs its next event. Events are numbered from 1.
    fn event_started(&mut self, at: SimTime, number: u64) {}

    /// Whether [`Observer::stepped`] also needs the fetches that change no offset. Large clusters
    /// run much faster without them. The result must not change during a run.
    fn wants_idle_steps(&self) -> bool {
        true
    }

    /// Whether [`Observer::states_changed`] is called. The result must not change during a run.
    fn wants_states(&self) -> bool {
        false
    }

    /// Receives the state of each replica of a partition, by slot, after a step that may have
    /// changed a role, an ISR or a broker, or that truncated a log.
    fn states_changed(&mut self, at: SimTime, partition: usize, replicas: &[AbstractState]) {}

    /// Whether [`Observer::message_sent`] and [`Observer::message_arrived`] are called. The result
    /// must not change during a run.
    fn wants_messages(&self) -> bool {
        false
    }

    /// A node passed a message to the network.
    fn message_sent(&mut self, at: SimTime, message: &SentMessage<'_>) {}

    /// The message with this [`SentMessage::id`] reached its destination, which may be paused or
    /// stopped. Some messages never arrive.
    fn message_arrived(&mut self, at: SimTime, id: u32) {}

    /// Whether [`Observer::traced`] is called. The result must not change during a run.
    fn wants_trace(&self) -> bool {
        false
    }

    /// Receives each entry of the trace, if [`Observer::wants_trace`] is true.
    fn traced(&mut self, at: SimTime, event: &TraceEvent<'_>) {}
}

impl Observer for HistoryChecker {
    fn history(&mut self, at: SimTime, event: &HistoryEvent) {
        self.record(at, event);
    }
}

/// Passes every callback to a checker and to an observer. The observer decides which optional
/// callbacks are wanted.
pub struct Tee<'a, C> {
    pub checker: &'a mut C,
    pub observer: &'a mut dyn Observer,
}

macro_rules! forward {
    ($($method:ident($($name:ident: $type:ty),*);)*) => {
        $(fn $method(&mut self, $($name: $type),*) {
            self.checker.$method($($name),*);
            self.observer.$method($($name),*);
        })*
    };
}

impl<C: Observer> Observer for Tee<'_, C> {
    fn wants_idle_steps(&self) -> bool {
        self.observer.wants_idle_steps()
    }

    fn wants_trace(&self) -> bool {
        self.observer.wants_trace()
    }

    fn wants_states(&self) -> bool {
        self.observer.wants_states()
    }

    fn wants_messages(&self) -> bool {
        self.observer.wants_messages()
    }

    fn sampling_start(&self) -> SimTime {
        self.observer.sampling_start()
    }

    forward! {
        history(at: SimTime, event: &HistoryEvent);
        states_changed(at: SimTime, partition: usize, replicas: &[AbstractState]);
        isr_changed(change: &IsrChange);
        leader_changed(change: &LeaderChange);
        role_changed(change: &LocalRoleChange);
        broker_changed(change: &BrokerChange);
        checkpointed(broker: i32);
        isr_refused(at: SimTime, partition: usize, leader: i32, error: ControllerError);
        unavailable(period: &Unavailable);
        truncated(truncation: &Truncation);
        stepped(step: &Step<'_>);
        sampled(sample: &Sample<'_>);
        session_sampled(at: SimTime, broker: i32, silent_ms: TimeMs);
        message_sent(at: SimTime, message: &SentMessage<'_>);
        message_arrived(at: SimTime, id: u32);
        utilised(utilisation: &Utilisation<'_>);
        lag_sampled(sample: &LagSample<'_>);
        share_polled(group: &str, records: i64);
        produce_error(at: SimTime, partition: usize, kind: &'static str, age_ns: u64);
        produce_failed(at: SimTime, partition: usize, latency_ns: u64);
        timestamps_checked(batch: &TimestampCheck<'_>);
        fault(at: SimTime, fault: usize, started: bool);
        fault_resolved(fault: usize, broker: i32);
        event_started(at: SimTime, number: u64);
        traced(at: SimTime, event: &TraceEvent<'_>);
    }
}

/// A message in the network.
#[derive(Clone, Copy, Debug)]
pub struct SentMessage<'a> {
    /// Unique among the messages in flight.
    pub id: u32,
    pub from: &'a Node,
    pub to: &'a Node,
    pub body: &'a Body,
}

/// The controller changed the leader of a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaderChange {
    pub at: SimTime,
    pub partition: usize,
    /// The former leader; `None` if the partition had none.
    pub from: Option<i32>,
    pub to: Option<i32>,
    pub leader_epoch: i32,
    pub partition_epoch: i32,
    /// The new leader's log may lack committed records.
    pub unclean: bool,
    pub by: IsrAuthor,
}

/// A broker starts or stops acting as the leader of a partition. Two brokers can do so at the same
/// time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LocalRoleChange {
    pub at: SimTime,
    pub partition: usize,
    pub broker: i32,
    pub leads: bool,
    pub leader_epoch: i32,
}

/// A step in the lifecycle of a broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BrokerChange {
    pub at: SimTime,
    pub broker: i32,
    pub kind: BrokerChangeKind,
}

/// A period in which a partition could not be written with acks=all, for one reason.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Unavailable {
    pub partition: usize,
    pub from: SimTime,
    pub until: SimTime,
    pub reason: Unavailability,
}

/// Why a partition cannot be written with acks=all.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Unavailability {
    /// The controller found no replica that may lead.
    NoLeader,
    /// The leader's process has stopped, or has not finished starting.
    LeaderStopped,
    LeaderPaused,
    /// No producer reaches the leader's broker over the network.
    LeaderCutOff,
    /// The new leader has not received its election yet.
    LeaderNotReady,
    /// The leader takes more than a second to handle a produce request.
    LeaderSlow,
    /// Fewer in-sync replicas than `min.insync.replicas`.
    UnderMinIsr,
    /// The high watermark waits for the follower with this `broker.id`, which is stopped, paused,
    /// cut off from the leader, or copying the log that it has just lost.
    WaitsForFollower(i32),
}

impl std::fmt::Display for Unavailability {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Unavailability::NoLeader => f.write_str("no leader"),
            Unavailability::LeaderStopped => f.write_str("leader stopped"),
            Unavailability::LeaderPaused => f.write_str("leader paused"),
            Unavailability::LeaderCutOff => f.write_str("leader cut off"),
            Unavailability::LeaderNotReady => f.write_str("new leader not ready"),
            Unavailability::LeaderSlow => f.write_str("leader slow"),
            Unavailability::UnderMinIsr => f.write_str("ISR below min.insync.replicas"),
            Unavailability::WaitsForFollower(broker) => write!(f, "waits for follower {broker}"),
        }
    }
}

/// A log lost its last records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Truncation {
    pub at: SimTime,
    pub partition: usize,
    pub broker: i32,
    /// The log end offset before.
    pub from: Offset,
    /// The log end offset now.
    pub to: Offset,
}

/// The lag of a mirror or share group at a sampling time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LagSample<'a> {
    pub at: SimTime,
    /// The partition that the mirror or share group reads.
    pub partition: usize,
    /// The mirror's or group's name.
    pub actor: &'a str,
    /// The name of the rule that computed the lag: one of a mirror's, or `kip-1226`.
    pub rule: &'a str,
    /// The reported lag in records; `None` if it is unknown.
    pub reported: Option<i64>,
    /// The true lag in records.
    pub truth: i64,
    /// The lowest and the highest lag that a correct rule could report from inputs of the same age.
    /// Both count the records below the true end offset at the time of the rule's read: those that
    /// are still unprocessed, and those that were unprocessed at the rule's progress. `None` if the
    /// rule has read nothing of the current topic.
    pub truth_since_read: Option<(i64, i64)>,
    /// The records that the mirror has copied, or that the group's members have accepted or
    /// rejected, since time 0. Deleted records are not processed.
    pub processed: u64,
    /// The age of the end offset that the rule uses, in milliseconds.
    pub end_age_ms: Option<i64>,
    /// The age of the mirror's last replicated offset (LRO) or of the share group's state summary,
    /// in milliseconds.
    pub progress_age_ms: Option<i64>,
    pub parts: LagParts<'a>,
}

impl LagSample<'_> {
    /// Compares the reported lag with the true lag, now and when the rule read its inputs.
    pub fn accuracy(&self) -> Accuracy {
        // A report about a topic that was recreated since is only old.
        let (low, high) = self.truth_since_read.unwrap_or((i64::MIN, i64::MAX));
        match self.reported {
            None => Accuracy::Unknown,
            Some(lag) if lag == self.truth => Accuracy::Exact,
            Some(lag) if lag < low => Accuracy::Wrong(low - lag),
            Some(lag) if lag > high => Accuracy::Wrong(lag - high),
            Some(_) => Accuracy::Stale,
        }
    }
}

/// How a reported lag compares with the true lag.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Accuracy {
    Exact,
    /// It differs, but only because its inputs are old.
    Stale,
    /// It differs by this many records more than the age of its inputs explains.
    Wrong(i64),
    /// The rule has no value.
    Unknown,
}

impl Accuracy {
    pub fn name(self) -> &'static str {
        match self {
            Accuracy::Exact => "exact",
            Accuracy::Stale => "stale",
            Accuracy::Wrong(_) => "wrong",
            Accuracy::Unknown => "unknown",
        }
    }
}

/// The inputs of a lag calculation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LagParts<'a> {
    /// One lag rule of a mirror.
    Mirror {
        /// The end offset that the rule uses. For `last-polled` it is the last polled offset.
        leo: Option<Offset>,
        /// The last replicated offset.
        lro: Option<Offset>,
        /// The number of unreplicated records below that end offset. `None` if the offset was read
        /// before the topic was recreated.
        truth_at_read: Option<i64>,
        task: TaskState,
    },
    /// A share group.
    Share {
        /// The share partition on its leader.
        leader: &'a SharePartition,
        /// The state that the share coordinator has persisted.
        persisted: StateSummary,
        /// The partition's high watermark.
        high_watermark: Offset,
        /// The committed records that the partition has lost. New records reuse their offsets.
        truncated: Offset,
        /// The group coordinator's latest `DescribeShareGroupOffsets` response, if any.
        described: Option<ShareOffset>,
        /// The start offset at the group's first fetch. Earlier records are not meant for it.
        first_offset: Offset,
    },
}

/// The state of a mirror's Connect task.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum TaskState {
    #[default]
    Running,
    /// A fault has stopped the task.
    Stopped,
    /// The target refused a record. Connect does not restart a failed task.
    Failed(ProduceError),
}

/// Ignores every callback.
#[derive(Clone, Copy, Debug, Default)]
pub struct NoObserver;

impl Observer for NoObserver {
    fn wants_idle_steps(&self) -> bool {
        false
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum IsrChangeKind {
    /// Members were removed.
    Shrink,
    /// A replica joined.
    Expand,
}

impl IsrChangeKind {
    /// `shrink` or `expand`.
    pub fn name(self) -> &'static str {
        match self {
            IsrChangeKind::Shrink => "shrink",
            IsrChangeKind::Expand => "expand",
        }
    }
}

/// Why a replica left or joined.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum IsrCause {
    /// It had not been caught up for longer than `replica.lag.time.max.ms`.
    LagTime,
    /// It was more than `replica.lag.max.messages` behind (`max-messages`).
    LagMessages,
    /// A custom ISR rule removed it.
    Rule,
    /// Its fetch met the condition to join.
    Fetch,
    /// The controller made the change without a request from the leader.
    Controller,
}

impl IsrCause {
    /// `lag-time`, `lag-messages`, `rule`, `fetch` or `controller`.
    pub fn name(self) -> &'static str {
        match self {
            IsrCause::LagTime => "lag-time",
            IsrCause::LagMessages => "lag-messages",
            IsrCause::Rule => "rule",
            IsrCause::Fetch => "fetch",
            IsrCause::Controller => "controller",
        }
    }
}

/// One replica that left or joined in an ISR change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IsrChangeReplica {
    pub slot: usize,
    pub broker: i32,
    pub cause: IsrCause,
    /// Its log end offset in the leader's state; −1 if unknown.
    pub known_leo: Offset,
    /// Milliseconds since it was last caught up (with `max-messages`: since its last fetch). `None`
    /// if it never was under this leader.
    pub since_caught_up_ms: Option<i64>,
}

/// One ISR change of one partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IsrChange {
    pub at: SimTime,
    pub partition: usize,
    pub kind: IsrChangeKind,
    pub replicas: Vec<IsrChangeReplica>,
    /// The ISR before, as slots.
    pub old_isr: ReplicaSet,
    /// The ISR after, as slots.
    pub new_isr: ReplicaSet,
    /// The leader's log end offset.
    pub leo: Offset,
    /// The high watermark after the change.
    pub high_watermark: Offset,
    pub by: IsrAuthor,
}

/// The input that a leader handled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StepKind {
    /// It appended records.
    Appended { records: Offset },
    /// It updated its state of a follower from a fetch.
    Fetched {
        slot: ReplicaSlot,
        offset: Offset,
        /// The number of records available when the fetch was first read, before any wait.
        records: Offset,
    },
    /// It ran the ISR check.
    Checked,
}

/// One step of a partition's leader.
#[derive(Clone, Copy, Debug)]
pub struct Step<'a> {
    pub at: SimTime,
    /// The broker's clock, in milliseconds since the Unix epoch.
    pub clock_ms: TimeMs,
    pub partition: usize,
    pub kind: StepKind,
    /// The leader after the step.
    pub leader: &'a PartitionLeader<REPLICAS_MAX>,
}

/// One partition at a sampling time.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Sample<'a> {
    pub at: SimTime,
    pub partition: usize,
    /// The leader's `broker.id`; −1 if the partition has no leader.
    pub leader: i32,
    /// The leader's log end offset.
    pub leo: Offset,
    /// The leader's high watermark.
    pub high_watermark: Offset,
    pub isr_size: usize,
    /// Each replica in the order of the assignment, the leader included.
    pub replicas: &'a [ReplicaSample],
}

/// One replica at a sampling time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReplicaSample {
    pub broker: i32,
    /// The log end offset of its own log.
    pub leo: Offset,
    /// The high watermark of its own log.
    pub high_watermark: Offset,
    /// The first offset and the exclusive end of its records that the latest leader's log lacks.
    pub diverged: Option<(Offset, Offset)>,
    /// Its log end offset in the leader's state; −1 if unknown. For the leader it equals `leo`.
    pub known_leo: Offset,
    /// The number of records by which its log is behind the leader's.
    pub lag_messages: Offset,
    /// Milliseconds since it was last caught up; 0 for the leader. `None` if it never was under
    /// this leader.
    pub lag_ms: Option<i64>,
    pub in_isr: bool,
    /// False while the broker has no replica: before a reassignment has added it, or after one has
    /// removed it.
    pub is_assigned: bool,
    /// A reassignment that has not completed adds it.
    pub is_adding: bool,
    /// A reassignment that has not completed removes it.
    pub is_removing: bool,
}

/// A batch whose timestamps were checked.
#[derive(Clone, Copy, Debug)]
pub struct TimestampCheck<'a> {
    pub at: SimTime,
    pub partition: usize,
    /// The policy of its topic.
    pub policy: &'a TimestampPolicy,
    /// The leader's clock, in milliseconds since the Unix epoch.
    pub broker_clock: TimeMs,
    /// The true time at which each record was created.
    pub created: &'a [SimTime],
    /// The batch as sent.
    pub batch: SentBatch<'a>,
    pub outcome: BatchOutcome<'a>,
}

/// The result of a timestamp check.
#[derive(Clone, Copy, Debug)]
pub enum BatchOutcome<'a> {
    /// The batch was appended in this form.
    Appended(&'a StoredBatch),
    /// The whole batch was rejected.
    Rejected(&'a TimestampError),
}
