//! The events of a run, and their observers.
//!
//! An [`Observer`] gets each [`Event`] with its virtual time. The history checker needs three kinds:
//!
//! - A [`Change`] is a change of the cluster, such as an election or an ISR shrink.
//! - A [`RecordEvent`] follows records from a producer, through the logs, to a consumer.
//! - [`Evidence`] helps to judge a run, and to explain a violation.
//!
//! An observer asks for more detail, such as messages, with its [`Interest`].

mod cause;
mod change;
mod evaluation;
mod lag;
mod log;
pub(crate) mod reader;
mod record;
mod resource;
mod scope;
mod state;

pub use cause::{Allowance, Cause};
pub use change::{
    BrokerChange, BrokerIds, Change, IsrCause, IsrChange, IsrChangeKind, IsrChangeReplica,
    LeaderChange, LocalRoleChange, QuorumState, Removal, Truncation, Unavailability, Unavailable,
};
pub use evaluation::{Evaluation, Evaluations};
pub(crate) use lag::LagSum;
pub use lag::{Drained, ExcessRises, LagParts, LagSample, TaskState};
pub(crate) use log::Log;
pub use log::Span;
pub use record::{Batch, Candidates, Evidence, PartitionReplica, PartitionStatus, RecordEvent};
pub(crate) use resource::Meter;
pub use resource::{FULL, Resource, ResourceUsage, Utilisation};
pub use scope::Scope;
pub use state::{AbstractState, Condition};

use serde::Serialize;

use crate::engine::SimTime;
pub use crate::spec::Stream;
use crate::spec::{Node, REPLICAS_MAX};
pub use isrlab_protocol::controller::PartitionIndex;
use isrlab_protocol::node::Body;
pub use isrlab_protocol::node::{BrokerChangeKind, IsrAuthor};
use isrlab_protocol::timestamp::{SentBatch, StoredBatch, TimestampError, TimestampPolicy};
use isrlab_protocol::{Offset, PartitionLeader, ReplicaSlot, TimeMs};

/// Receives the events of a run in order. The state at time 0 is not reported.
pub trait Observer {
    /// Returns the optional events that it needs. It may also get others. The result must not change
    /// during a run.
    fn interest(&self) -> Interest {
        Interest::default()
    }

    /// Handles an event at the virtual time `at`.
    fn event(&mut self, at: SimTime, event: &Event<'_>);
}

impl dyn Observer + '_ {
    /// Converts a value to an [`Event`], and passes it to the observer.
    #[inline(always)]
    pub(crate) fn emit<'a, E: Into<Event<'a>>>(&mut self, at: SimTime, event: E) {
        let event = event.into();
        self.event(at, &event);
        // An event made from a value without a destructor owns no memory. Forgetting it saves a call of
        // the destructor of `Event` for each record.
        if !std::mem::needs_drop::<E>() {
            std::mem::forget(event);
        }
    }
}

/// Selects the frequent events, which slow a run down. Every observer gets the others.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Interest {
    /// [`Event::Record`]. Every observer gets those of failed attempts and batches.
    pub records: bool,
    /// [`Event::Step`] and [`Event::IsrCheck`].
    pub leaders: bool,
    /// With `leaders`: also the fetches that change no offset. Large clusters have very many.
    pub idle_fetches: bool,
    /// [`Event::States`].
    pub states: bool,
    /// [`Change::LogsDiffer`], which needs a comparison of the logs.
    pub divergence: bool,
    /// [`Event::MessageSent`], [`Event::MessageArrived`], [`Event::Mirror`] and [`Event::Share`].
    pub messages: bool,
    /// [`Event::Scheduled`].
    pub scheduler: bool,
    /// The first sampling time.
    pub samples_from: SimTime,
}

impl Interest {
    /// Every event, and samples from time 0.
    pub const ALL: Self = Interest {
        records: true,
        leaders: true,
        idle_fetches: true,
        states: true,
        divergence: true,
        messages: true,
        scheduler: true,
        samples_from: SimTime::ZERO,
    };
}

/// Everything that a run reports. It is serialised as `{"kind": {fields}}`, with times in nanoseconds.
///
/// Brokers are identified by `broker.id`. Producers,
/// consumers and faults are identified by their index in the specification.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Event<'a> {
    /// One partition at a sampling time, before any event at that time. Partitions come in
    /// ascending order.
    Sample(Sample<'a>),
    /// A card, disk or link between racks that can have a limit, at each sampling time. If those
    /// are rare, it comes about 300 times in a run instead, but at most once a second.
    Utilisation(Utilisation<'a>),
    /// The time since the controller last heard from a broker, as often as `Utilisation`.
    Session {
        /// The `broker.id`.
        broker: i32,
        /// The age of its last contact.
        silent_ms: TimeMs,
    },
    /// One formula's lag of a mirror or share group: for each partition, and then their sum if there
    /// are several.
    Lag(&'a LagSample<'a>),
    /// A member of a share group has fetched records, which one poll will return.
    SharePolled {
        /// The group's name in the scenario.
        group: &'a str,
        /// The number of records in the poll.
        records: i64,
    },
    /// A leader appended or rejected a batch of a topic with a timestamp policy.
    Timestamps(TimestampCheck<'a>),
    /// The periodic ISR check of the leader `broker` evaluated a follower in the ISR.
    IsrCheck {
        /// The partition whose ISR was checked.
        partition: PartitionIndex,
        /// The leader's `broker.id`.
        broker: i32,
        /// The follower's `broker.id`.
        follower: i32,
        /// The records that the follower lacks, as far as the leader knows.
        lag_messages: Offset,
        /// The time since the follower was last caught up, as in [`StepKind::Fetched`].
        lag_ms: Option<TimeMs>,
        /// `replica.lag.time.max.ms`; `None` under a custom ISR rule.
        limit_ms: Option<TimeMs>,
        /// The check wants to remove it from the ISR.
        out_of_sync: bool,
    },
    /// A task of a mirror takes a step.
    Mirror {
        /// The name of the step, such as `poll` or `offset-flush`.
        kind: &'static str,
        /// The mirror's name in the scenario and in reports.
        actor: &'a str,
        /// The number of the task, from 0.
        task: u32,
    },
    /// A share group takes a step.
    Share {
        /// The name of the step, such as `fetch` or `acknowledge`.
        kind: &'static str,
        /// The group's name in the scenario and in reports.
        actor: &'a str,
        /// The partition that the group reads.
        partition: PartitionIndex,
        /// The member that fetches or acknowledges, counted from 1.
        #[serde(skip_serializing_if = "Option::is_none")]
        member: Option<u32>,
        /// The first and the last offset of an acknowledgement.
        #[serde(skip_serializing_if = "Option::is_none")]
        offsets: Option<(Offset, Offset)>,
    },
    /// The state of each replica, by slot, after a step that may have changed a role, an ISR or a
    /// broker, or that truncated a log.
    States {
        /// The partition whose replicas are described.
        partition: PartitionIndex,
        /// One for each broker that has a replica at some time of the run.
        replicas: &'a [AbstractState],
    },
    /// A node passed a message to the network. It leaves the node at `departs`.
    MessageSent {
        /// The message. Its id stays the same until it arrives.
        message: SentMessage<'a>,
        /// When the message leaves. That is later than the event if the broker needs time for the request.
        departs: SimTime,
    },
    /// A message reached its destination, which may be stopped. Some messages never arrive.
    ///
    /// A message that bypasses the network, such as a client's `Closed`, arrives when it is sent.
    MessageArrived {
        /// The message, with the id that it had when it was sent.
        message: SentMessage<'a>,
        /// The broker is paused. The message arrives again when the pause ends.
        is_deferred: bool,
    },
    /// The scheduler runs its next event.
    Scheduled {
        /// The position of that event in the run, from 1.
        number: u64,
    },
    /// A rare change of a partition, a broker or a fault.
    #[serde(untagged)]
    Change(Change),
    /// A step in the life of records; see [`Interest::records`].
    #[serde(untagged)]
    Record(RecordEvent),
    /// A detail for the history checker.
    #[serde(untagged)]
    Evidence(Evidence),
    /// A leader handled an append, a fetch or an ISR check; see [`Interest::leaders`].
    #[serde(untagged)]
    Step(ObservedStep<'a>),
}

impl From<Change> for Event<'_> {
    #[inline]
    fn from(event: Change) -> Self {
        Event::Change(event)
    }
}

impl From<RecordEvent> for Event<'_> {
    #[inline]
    fn from(event: RecordEvent) -> Self {
        Event::Record(event)
    }
}

impl From<Evidence> for Event<'_> {
    #[inline]
    fn from(event: Evidence) -> Self {
        Event::Evidence(event)
    }
}

/// Passes the events to two observers.
pub struct Tee<'a, A> {
    first: &'a mut A,
    second: &'a mut dyn Observer,
    second_wants_records: bool,
}

impl<'a, A> Tee<'a, A> {
    /// Combines two observers. Sampling starts at the later of their two first sampling times.
    pub fn new(first: &'a mut A, second: &'a mut dyn Observer) -> Self {
        Tee {
            second_wants_records: second.interest().records,
            first,
            second,
        }
    }
}

impl<A: Observer> Observer for Tee<'_, A> {
    fn interest(&self) -> Interest {
        let first = self.first.interest();
        let second = self.second.interest();
        Interest {
            records: first.records || second.records,
            leaders: first.leaders || second.leaders,
            idle_fetches: first.idle_fetches || second.idle_fetches,
            states: first.states || second.states,
            divergence: first.divergence || second.divergence,
            messages: first.messages || second.messages,
            scheduler: first.scheduler || second.scheduler,
            samples_from: first.samples_from.max(second.samples_from),
        }
    }

    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        self.first.event(at, event);
        let is_wanted = match event {
            Event::Record(RecordEvent::AttemptFailed { .. } | RecordEvent::Failed { .. }) => true,
            Event::Record(_) => self.second_wants_records,
            _ => true,
        };
        if is_wanted {
            self.second.event(at, event);
        }
    }
}

/// A message in the network.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct SentMessage<'a> {
    /// A number that is unique among the messages in flight.
    pub id: u32,
    /// The sender: the client for a request, the server for a response.
    pub from: &'a Node,
    /// The receiver.
    pub to: &'a Node,
    /// The request, the response or the change of the connection.
    pub body: &'a Body,
}

/// Ignores every event.
#[derive(Clone, Copy, Debug, Default)]
pub struct NoObserver;

impl Observer for NoObserver {
    fn event(&mut self, _: SimTime, _: &Event<'_>) {}
}

/// The input that a leader handled.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum StepKind {
    /// The leader appended records.
    Appended {
        /// The number of records in the batch.
        records: Offset,
    },
    /// The leader `broker` read a partition for a fetch. `leo` and `hw` are its own, before the fetch.
    #[serde(rename = "fetch-read")]
    Fetched {
        /// The partition that was read.
        partition: PartitionIndex,
        /// The leader's `broker.id`.
        broker: i32,
        /// The follower's `broker.id`.
        follower: i32,
        /// The follower's index in the assignment.
        #[serde(skip)]
        slot: ReplicaSlot,
        /// The fetch offset, which is the follower's log end offset.
        offset: Offset,
        /// The number of records available when the fetch was first read, before any wait.
        records: Offset,
        /// The leader's log end offset.
        leo: Offset,
        /// The leader's high watermark.
        hw: Offset,
        /// The follower's last caught-up time advanced, or is the present.
        caught_up: bool,
        /// The time since the follower was last caught up (with `max-messages`: since its last
        /// fetch). `None` if it never was under this leader.
        lag_ms: Option<TimeMs>,
    },
    /// The leader ran the ISR check.
    Checked,
}

/// One step of a partition's leader.
#[derive(Clone, Copy, Debug, Serialize)]
#[serde(transparent)]
pub struct ObservedStep<'a> {
    /// The broker's clock, in milliseconds since the Unix epoch.
    #[serde(skip)]
    pub clock_ms: TimeMs,
    /// The input that caused the step.
    pub kind: StepKind,
    /// The leader after the step.
    #[serde(skip)]
    pub leader: &'a PartitionLeader<REPLICAS_MAX>,
}

/// One partition at a sampling time.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct Sample<'a> {
    /// The sampled partition.
    pub partition: PartitionIndex,
    /// The leader's `broker.id`; −1 if the partition has no leader.
    pub leader: i32,
    /// Whether that broker acts as the leader. If not, the offsets are those of the last one that did.
    #[serde(skip)]
    pub is_led: bool,
    /// The leader's log end offset.
    pub leo: Offset,
    /// The leader's high watermark.
    pub high_watermark: Offset,
    /// The size of the controller's ISR, including the leader.
    pub isr_size: usize,
    /// Each replica in the order of the assignment, the leader included.
    pub replicas: &'a [ReplicaSample],
}

/// One replica at a sampling time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct ReplicaSample {
    /// The `broker.id`.
    pub broker: i32,
    /// The log end offset of its own log.
    pub leo: Offset,
    /// The high watermark of its own log.
    pub high_watermark: Offset,
    /// The first offset and the exclusive end of its records that the latest leader's log lacks.
    pub diverged: Option<(Offset, Offset)>,
    /// The replica's log end offset in the leader's state; −1 if unknown. For the leader it equals `leo`.
    pub known_leo: Offset,
    /// The number of records by which its log is behind the leader's.
    pub lag_messages: Offset,
    /// Milliseconds since it was last caught up; 0 for the leader. `None` if it never was under
    /// this leader, or if no broker leads.
    pub lag_ms: Option<TimeMs>,
    /// Whether the replica is in the controller's ISR. The leader's ISR may differ.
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
#[derive(Clone, Copy, Debug, Serialize)]
pub struct TimestampCheck<'a> {
    /// The destination of the batch.
    pub partition: PartitionIndex,
    /// The policy of its topic.
    #[serde(skip)]
    pub policy: &'a TimestampPolicy,
    /// The leader's clock, in milliseconds since the Unix epoch.
    pub broker_clock: TimeMs,
    /// The true time at which each record was created, since the Unix epoch.
    #[serde(skip)]
    pub created: &'a [TimeMs],
    /// The batch as sent.
    #[serde(skip)]
    pub batch: SentBatch<'a>,
    /// The result of the check. It is serialised as the error of the response, or as null.
    #[serde(rename = "error", serialize_with = "error_of")]
    pub outcome: BatchOutcome<'a>,
}

/// The batch that a leader appended, or the reason why it appended nothing.
pub type BatchOutcome<'a> = Result<&'a StoredBatch, &'a TimestampError>;

fn error_of<S: serde::Serializer>(
    outcome: &BatchOutcome<'_>,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    outcome
        .err()
        .map(TimestampError::produce_error)
        .serialize(serializer)
}
