//! Who is told what happens in a run.

use crate::cluster::trace::TraceEvent;
use crate::cluster::spec::REPLICAS_MAX;
use crate::engine::{SimDuration, SimTime};
use crate::history::{HistoryChecker, HistoryEvent};
use crate::protocol::controller::kraft::ControllerError;
pub use crate::protocol::node::{BrokerChangeKind, IsrAuthor};
use crate::protocol::share::{SharePartition, StateSummary};
use crate::protocol::timestamp::{SentBatch, StoredBatch, TimestampError, TimestampPolicy};
use crate::protocol::{Offset, PartitionLeader, ReplicaSet, ReplicaSlot, TimeMs};

/// Is told what happens in a run, as it happens. Every method does nothing unless overridden.
///
/// Partitions are numbered through all topics, in the order of the specification; replicas by
/// their slot in the partition's assignment.
pub trait Observer {
    /// The ISR of a partition changed. One change of several members is one call.
    fn isr_changed(&mut self, change: &IsrChange) {
        let _ = change;
    }

    /// The controller gave a partition another leader, or none.
    fn leader_changed(&mut self, change: &LeaderChange) {
        let _ = change;
    }

    /// A broker begins or ceases to act as a partition's leader.
    fn role_changed(&mut self, belief: &LocalRoleChange) {
        let _ = belief;
    }

    fn broker_changed(&mut self, change: &BrokerChange) {
        let _ = change;
    }

    /// A broker writes its high watermarks to its disk.
    fn checkpointed(&mut self, broker: i32) {
        let _ = broker;
    }

    /// The controller refused the ISR that a leader asked for.
    fn isr_refused(&mut self, at: SimTime, partition: usize, leader: i32, error: ControllerError) {
        let _ = (at, partition, leader, error);
    }

    /// A time ends in which a partition could not be written with acks=all.
    fn unavailable(&mut self, time: &Unavailable) {
        let _ = time;
    }

    /// A log lost its last records: in a power loss, or because its leader does not have them.
    fn truncated(&mut self, truncation: &Truncation) {
        let _ = truncation;
    }

    /// An event that the history checker consumes. The state at time 0 is not reported.
    #[inline]
    fn history(&mut self, at: SimTime, event: &HistoryEvent) {
        let _ = (at, event);
    }

    /// The leader of a partition took a step.
    #[inline]
    fn stepped(&mut self, step: &Step<'_>) {
        let _ = step;
    }

    /// The state of one partition at a sampling time: as it is before any event of that very
    /// time. Partitions come in rising order.
    fn sampled(&mut self, sample: &Sample<'_>) {
        let _ = sample;
    }

    /// The lag of a mirror by one rule, or of a share group, at a sampling time.
    fn lag_sampled(&mut self, sample: &LagSample<'_>) {
        let _ = sample;
    }

    /// An attempt of a producer to send a batch failed; it may try again. `kind` is Kafka's name for
    /// the error, such as `NOT_LEADER_OR_FOLLOWER`; the batch arose `age_ns` before.
    fn produce_error(&mut self, at: SimTime, partition: usize, kind: &'static str, age_ns: u64) {
        let _ = (at, partition, kind, age_ns);
    }

    /// A producer gave up a request, `latency_ns` after it arose.
    fn produce_failed(&mut self, at: SimTime, partition: usize, latency_ns: u64) {
        let _ = (at, partition, latency_ns);
    }

    /// The leader has checked the timestamps of a batch on a topic with a policy for them, and
    /// appended or rejected it.
    fn timestamps_checked(&mut self, batch: &TimestampCheck<'_>) {
        let _ = batch;
    }

    /// A fault began (`started`) or ended; `fault` is its index in the specification.
    fn fault(&mut self, at: SimTime, fault: usize, started: bool) {
        let _ = (at, fault, started);
    }

    /// An event is next, the `number`th of the run, from 1.
    #[inline]
    fn event_started(&mut self, at: SimTime, number: u64) {
        let _ = (at, number);
    }

    /// Whether [`Observer::stepped`] also needs the fetches that change no offset. Large clusters run much faster
    /// without them. The answer must always be the same.
    #[inline]
    fn wants_idle_steps(&self) -> bool {
        true
    }

    /// Whether [`Observer::traced`] is to be called. The answer must always be the same.
    #[inline]
    fn wants_trace(&self) -> bool {
        false
    }

    /// Something happened, finer than all of the above.
    #[inline]
    fn traced(&mut self, at: SimTime, happening: &TraceEvent<'_>) {
        let _ = (at, happening);
    }
}

impl Observer for HistoryChecker {
    fn history(&mut self, at: SimTime, event: &HistoryEvent) {
        self.record(at, event);
    }
}

/// Passes history events to a checker, and everything to an observer.
pub(crate) struct Tee<'a> {
    pub checker: &'a mut HistoryChecker,
    pub observer: &'a mut dyn Observer,
}

macro_rules! forward {
    ($($method:ident($($name:ident: $type:ty),*);)*) => {
        $(fn $method(&mut self, $($name: $type),*) {
            self.observer.$method($($name),*);
        })*
    };
}

impl Observer for Tee<'_> {
    fn history(&mut self, at: SimTime, event: &HistoryEvent) {
        self.checker.record(at, event);
        self.observer.history(at, event);
    }

    fn wants_idle_steps(&self) -> bool {
        self.observer.wants_idle_steps()
    }

    fn wants_trace(&self) -> bool {
        self.observer.wants_trace()
    }

    forward! {
        isr_changed(change: &IsrChange);
        leader_changed(change: &LeaderChange);
        role_changed(belief: &LocalRoleChange);
        broker_changed(change: &BrokerChange);
        checkpointed(broker: i32);
        isr_refused(at: SimTime, partition: usize, leader: i32, error: ControllerError);
        unavailable(time: &Unavailable);
        truncated(truncation: &Truncation);
        stepped(step: &Step<'_>);
        sampled(sample: &Sample<'_>);
        lag_sampled(sample: &LagSample<'_>);
        produce_error(at: SimTime, partition: usize, kind: &'static str, age_ns: u64);
        produce_failed(at: SimTime, partition: usize, latency_ns: u64);
        timestamps_checked(batch: &TimestampCheck<'_>);
        fault(at: SimTime, fault: usize, started: bool);
        event_started(at: SimTime, number: u64);
        traced(at: SimTime, happening: &TraceEvent<'_>);
    }
}

/// Another leader of a partition, by decision of the controller.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaderChange {
    pub at: SimTime,
    pub partition: usize,
    /// The former leader's broker; none: the partition had no leader.
    pub from: Option<i32>,
    pub to: Option<i32>,
    pub leader_epoch: i32,
    pub partition_epoch: i32,
    /// The new leader's log may lack committed records.
    pub unclean: bool,
    pub by: IsrAuthor,
}

/// A broker takes itself for a partition's leader, or no longer does. Two brokers may do so at the
/// same time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LocalRoleChange {
    pub at: SimTime,
    pub partition: usize,
    pub broker: i32,
    pub leads: bool,
    pub leader_epoch: i32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BrokerChange {
    pub at: SimTime,
    pub broker: i32,
    pub kind: BrokerChangeKind,
}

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
    /// The controller finds nobody who may lead.
    NoLeader,
    /// The leader's process has stopped, or has not finished starting.
    LeaderStopped,
    LeaderPaused,
    /// No producer reaches the leader's broker over the network.
    LeaderCutOff,
    /// The new leader does not know yet that it leads.
    LeaderNotReady,
    /// The leader takes more than a second to handle a produce request.
    LeaderSlow,
    /// Fewer in-sync replicas than `min.insync.replicas`.
    UnderMinIsr,
    /// The high watermark waits for a follower whose broker is stopped, paused or cut off from the leader.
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

/// A lag at a sampling time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LagSample<'a> {
    /// The sampling time.
    pub at: SimTime,
    /// Which partition: a mirror's source, or the share group's.
    pub partition: usize,
    /// The mirror's or group's name.
    pub actor: &'a str,
    /// The rule's name.
    pub rule: &'a str,
    /// What it reports; none: unknown.
    pub reported: Option<i64>,
    /// The true number of records.
    pub truth: i64,
    /// Milliseconds since the end offset that it goes by was read at the partition.
    pub end_age_ms: Option<i64>,
    /// Milliseconds since the other constituent was read: a mirror's LRO, a share group's summary.
    pub progress_age_ms: Option<i64>,
    /// What the lag is made of.
    pub parts: LagParts<'a>,
}

/// What a lag is made of, and what else can be seen of its actor.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LagParts<'a> {
    /// Of one rule of a mirror.
    Mirror {
        /// The end offset that the rule goes by (`last-polled`: the last polled offset).
        leo: Option<Offset>,
        /// The last replicated offset.
        lro: Option<Offset>,
        /// Of the records that were in the source when that end offset was read, those that are
        /// still to be replicated; none: it was not read of the topic that is there now.
        truth_at_read: Option<i64>,
    },
    /// Of a share group.
    Share {
        /// The share partition on its leader.
        leader: &'a SharePartition,
        /// What the share coordinator has.
        persisted: StateSummary,
    },
}

/// Ignores every callback.
#[derive(Clone, Copy, Debug, Default)]
pub struct NoObserver;

impl Observer for NoObserver {
    #[inline]
    fn wants_idle_steps(&self) -> bool {
        false
    }
}

/// Which way an ISR changed.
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
    /// The check found it not caught up for longer than `replica.lag.time.max.ms`.
    LagTime,
    /// The check found it more than `replica.lag.max.messages` behind (`max-messages`).
    LagMessages,
    /// Its fetch met the join test.
    Fetch,
    /// The controller decided it alone.
    Controller,
}

impl IsrCause {
    /// `lag-time`, `lag-messages`, `fetch` or `controller`.
    pub fn name(self) -> &'static str {
        match self {
            IsrCause::LagTime => "lag-time",
            IsrCause::LagMessages => "lag-messages",
            IsrCause::Fetch => "fetch",
            IsrCause::Controller => "controller",
        }
    }
}

/// One replica that left or joined in an ISR change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IsrChangeReplica {
    /// Its slot in the assignment.
    pub slot: usize,
    /// Its broker.
    pub broker: i32,
    /// Why.
    pub cause: IsrCause,
    /// Its log end offset as the leader knows it; −1: unknown.
    pub known_leo: Offset,
    /// Milliseconds since it was last caught up as the leader knows (for `max-messages`: since
    /// its last fetch); none: never under this leader.
    pub since_caught_up_ms: Option<i64>,
}

/// One ISR change of one partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IsrChange {
    /// When.
    pub at: SimTime,
    /// Which partition.
    pub partition: usize,
    /// Which way.
    pub kind: IsrChangeKind,
    /// Who left or joined.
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

/// What a leader did in one step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StepKind {
    /// It appended so many records.
    Appended {
        /// How many.
        records: Offset,
    },
    /// It took a fetch into its state.
    Fetched {
        /// The follower's slot.
        slot: ReplicaSlot,
        /// The fetch offset.
        offset: Offset,
        /// Records that the first read found.
        records: Offset,
    },
    /// It looked for followers that are out of sync.
    Checked,
}

/// One step of a partition's leader.
#[derive(Clone, Copy, Debug)]
pub struct Step<'a> {
    /// When.
    pub at: SimTime,
    /// What the broker's clock read.
    pub clock_ms: TimeMs,
    /// Which partition.
    pub partition: usize,
    /// What it did.
    pub kind: StepKind,
    /// The leader after the step.
    pub leader: &'a PartitionLeader<REPLICAS_MAX>,
}

/// One partition at a sampling time.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Sample<'a> {
    /// The sampling time.
    pub at: SimTime,
    /// Which partition.
    pub partition: usize,
    /// The leader's broker.
    pub leader: i32,
    /// The leader's log end offset.
    pub leo: Offset,
    /// The leader's high watermark.
    pub high_watermark: Offset,
    /// Number of ISR members.
    pub isr_size: usize,
    /// Each replica in the order of the assignment, the leader included.
    pub replicas: &'a [ReplicaSample],
}

/// One replica at a sampling time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReplicaSample {
    /// Its broker.
    pub broker: i32,
    /// The log end offset of its own log: what it holds.
    pub leo: Offset,
    /// The high watermark of its own log.
    pub high_watermark: Offset,
    /// Its log end offset as the leader knows it; −1: unknown. The leader's own is its LEO.
    pub known_leo: Offset,
    /// Records that the leader has and the replica does not hold.
    pub lag_messages: Offset,
    /// Milliseconds since it was last caught up as the leader knows; 0 for the leader; none:
    /// never under this leader.
    pub lag_ms: Option<i64>,
    /// Whether it is in the ISR.
    pub in_isr: bool,
    /// False while the broker has no replica: before a reassignment has added it, or after one has removed it.
    pub is_assigned: bool,
}

/// A batch whose timestamps were checked.
#[derive(Clone, Copy, Debug)]
pub struct TimestampCheck<'a> {
    /// When.
    pub at: SimTime,
    /// Which partition.
    pub partition: usize,
    /// How its topic treats timestamps.
    pub policy: &'a TimestampPolicy,
    /// What the leader's clock read.
    pub broker_clock: TimeMs,
    /// When its first record was made.
    pub first_created: SimTime,
    /// Time from one record to the next.
    pub spacing: SimDuration,
    /// The batch as sent.
    pub batch: SentBatch<'a>,
    /// What became of it.
    pub outcome: BatchOutcome<'a>,
}

/// What became of a batch.
#[derive(Clone, Copy, Debug)]
pub enum BatchOutcome<'a> {
    /// It was appended, as this says.
    Appended(&'a StoredBatch),
    /// It was rejected: nothing of it was appended.
    Rejected(&'a TimestampError),
}
