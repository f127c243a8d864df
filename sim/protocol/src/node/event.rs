//! The events that nodes emit for metrics, traces and checks.
//!
//! A *slot* is the index of a replica among the replicas of its partition. A *handler* is one of
//! Kafka's request handler threads (`num.io.threads`).

use super::replica::Replica;
use super::{ProduceBatch, ProduceRequest, REPLICAS_MAX, Symptom};
use crate::client::SizeLimit;
use crate::controller::kraft::{ControllerError, PartitionState};
use crate::controller::{BrokerIndex, ControllerOperation, PartitionIndex};
use crate::log::{History, Span};
use crate::properties::{ObservedFollower, Property, PropertySet};
use crate::time::SimTime;
use crate::{FollowerState, LogOffsets, Offset, PartitionLeader, ReplicaSet, ReplicaSlot};

/// An event of a node. A `replica` shows the state after the event. Events change no state.
#[derive(Clone, Copy, Debug)]
pub enum NodeEvent<'a> {
    /// A broker's process or registration has changed.
    Process(BrokerIndex, BrokerChangeKind),
    /// A broker crashed, or lost the disk that recorded its clean shutdown.
    StoppedUncleanly(BrokerIndex),
    /// A broker has restarted. Not emitted if it is already shutting down again.
    LogsLoaded(BrokerIndex),
    /// A starting broker begins to accept connections.
    PortsOpened(BrokerIndex),
    /// A broker writes its high watermark checkpoints.
    Checkpointed(BrokerIndex),

    /// A handler begins to work on a request. Not emitted if that takes no time.
    ProduceHandling {
        /// The request that occupies the handler.
        request: &'a ProduceRequest,
        /// When the handler will be done.
        until: SimTime,
    },
    /// The work that [`Self::ProduceHandling`] announced is done.
    ProduceHandled(&'a ProduceRequest),
    /// The connection closed before the broker read the request.
    ProduceDropped(&'a ProduceRequest),
    /// A batch or a request is larger than this setting.
    TooLarge(SizeLimit),
    /// A batch has failed with its `error`. It may be in the log nevertheless.
    BatchRejected(&'a ProduceBatch),
    /// This leader acknowledges a batch with `acks=all`, which its high watermark has passed.
    BatchCommitted(&'a Replica, &'a ProduceBatch),
    /// A leader has written a producer's batch to its log.
    Appended {
        /// The leader.
        replica: &'a Replica,
        /// The number of new records, which end at the log end offset.
        records: Offset,
        /// The total size of the new records.
        bytes: u64,
        /// The batch as its producer sent it.
        batch: &'a ProduceBatch,
    },
    /// A leader is about to check the sequence number of a batch that was sent before.
    Retried {
        /// The leader.
        replica: &'a Replica,
        /// Resolves the stints of the leader's log.
        history: &'a History,
        /// The batch as its producer sent it.
        batch: &'a ProduceBatch,
    },
    /// The leader had no state of the producer, so it appended the batch without its predecessors.
    SequenceUnchecked(&'a ProduceBatch),

    /// A replica has begun a leader epoch. It may have led before.
    BecameLeader(&'a Replica),
    /// A replica has stopped leading.
    Resigned(&'a Replica),
    /// A follower has begun to follow in a new epoch, or a leader has applied a committed ISR or a
    /// new `min.insync.replicas`.
    RoleChanged(PartitionIndex),
    /// The backoff of a follower, or its eligibility for the ISR, may have changed.
    FollowerChanged(PartitionIndex),
    /// A leader has evaluated its high watermark.
    HighWatermark {
        /// The leader.
        replica: &'a Replica,
        /// The previous high watermark. It can equal the new one.
        from: Offset,
    },
    /// A scripted fault makes this leader act as if that follower had been silent for the lag time.
    LagTimedOut(&'a Replica, ReplicaSlot),
    /// A leader runs its periodic ISR check.
    IsrChecking {
        /// The leader.
        replica: &'a Replica,
        /// The members that it is about to remove.
        late: ReplicaSet,
    },
    /// Follows [`Self::IsrChecking`], after the leader has begun or made any removal.
    IsrChecked(&'a Replica),
    /// A leader asks the controller or ZooKeeper to add or remove these followers.
    IsrProposed(PartitionIndex, ReplicaSet),
    /// A leader up to Kafka 2.6 has changed its ISR.
    IsrWritten(&'a Replica),
    /// The controller or ZooKeeper has refused a leader's ISR change.
    IsrRefused(&'a Replica, ControllerError),
    /// A leader assumes that a follower has the offsets `from..to`, which it may lack.
    AssumedReplicated {
        /// The leader.
        replica: &'a Replica,
        /// The follower.
        slot: ReplicaSlot,
        /// The first offset in doubt.
        from: Offset,
        /// The offset after the last one in doubt.
        to: Offset,
        /// Why the assumption can be wrong.
        symptom: Symptom,
    },

    /// A broker begins the first read for a follower's fetch.
    FetchServed,
    /// A leader has processed a follower's fetch.
    FetchRead {
        /// The partition that was read. A fetch has one event for each.
        partition: PartitionIndex,
        /// The leader after the fetch.
        state: &'a PartitionLeader<REPLICAS_MAX>,
        /// The follower.
        slot: ReplicaSlot,
        /// The fetch offset in the request.
        offset: Offset,
        /// The number of records that the first read found.
        records: Offset,
        /// The leader's offsets before the fetch.
        log: LogOffsets,
        /// The leader's view of the follower before the fetch.
        before: FollowerState,
        /// The follower's earlier fetches.
        observed: &'a ObservedFollower,
        /// The follower was in the committed ISR before the fetch.
        was_in_isr: bool,
        /// The fetch skipped this partition, because nothing had changed. Such events are only
        /// emitted if [`super::Effects::emits_unchanged`] is true.
        is_unchanged: bool,
    },

    /// A follower has appended these records.
    Replicated(&'a Replica, Span),
    /// A replica's checkpoint is above the high watermark that it had when its broker stopped.
    /// Precedes its `FollowerLog`.
    StaleCheckpoint(&'a Replica),
    /// A follower has processed a response, or restarted.
    FollowerLog {
        /// The follower.
        replica: &'a Replica,
        /// The follower's offsets before the event.
        before: LogOffsets,
    },
    /// A log has lost records at its end.
    Truncated {
        /// The replica with the shorter log.
        replica: &'a Replica,
        /// The replica's offsets before the truncation.
        before: LogOffsets,
        /// The step of the protocol, or the fault of the disk, that removed the records.
        reason: LogShortening,
    },
    /// A leader deletes these records because of its retention settings.
    Expired(PartitionIndex, Span),
    /// Retention or DeleteRecords has moved the log start offset of a replica.
    LogStartMoved(PartitionIndex),
    /// Compares a leader's retention check with one under correct clocks and units.
    RetentionSkewed {
        /// The checked partition.
        partition: PartitionIndex,
        /// The number of records that it deletes before they are due.
        early: u64,
        /// The number of records that have become due, and that it keeps.
        late: u64,
        /// The number of records that have become due, kept or not.
        due: u64,
        /// Whether the leader has checked a log with records. Otherwise a new leader reports earlier
        /// deletions, or the log is empty.
        has_checked: bool,
    },
    /// A log was emptied without a truncation.
    Deleted {
        /// The replica with the empty log.
        replica: &'a Replica,
        /// A reassignment, or a leader whose log starts after this one's end.
        reason: LogShortening,
        /// False if an unassigned replica was already empty: each change of its partition deletes it again.
        is_change: bool,
    },
    /// A follower assumes that its log is a prefix of its leader's log, for a reason that can be wrong.
    Reconciled {
        /// The follower.
        replica: &'a Replica,
        /// The broker that it follows.
        leader: BrokerIndex,
        /// Why the assumption can be wrong.
        symptom: Symptom,
    },

    /// The active controller, or ZooKeeper, has accepted a heartbeat of this broker, which arrived at this time.
    Heartbeat(BrokerIndex, SimTime),
    /// The controller may fence this broker now: its heartbeat asks for that or for a shutdown, or a fault has ended
    /// its session.
    FenceRequested(BrokerIndex),
    /// Another controller has become active.
    FailedOver,
    /// The controller has changed a partition.
    PartitionChanged {
        /// The partition in the metadata record.
        partition: PartitionIndex,
        /// The whole new state.
        state: &'a PartitionState,
        /// Who caused the change.
        author: IsrAuthor,
        /// The offset of the metadata record.
        offset: Offset,
    },
    /// The controller has stored a new `min.insync.replicas`.
    MinIsrChanged(PartitionIndex, u32),

    /// A consumer has read these records.
    Read {
        /// The id given to [`super::Consumer::new`].
        consumer: u32,
        /// The partition that has the records.
        partition: PartitionIndex,
        /// Records of one stint. A response with several stints has an event for each.
        span: Span,
    },
    /// A consumer closes a connection after a timeout. Each partition that waited for the connection has an event.
    ConsumerTimedOut {
        /// The id given to [`super::Consumer::new`].
        consumer: u32,
        /// The partition that waited.
        partition: PartitionIndex,
        /// The timeout, which has the same name as a producer's.
        setting: crate::client::ProducerTimeout,
        /// When the timer began to run.
        since: SimTime,
    },
    /// A consumer has chosen a position without reading: at its start, or after a reset or truncation.
    ConsumerMoved {
        /// The partition of the position.
        partition: PartitionIndex,
        /// The index of the consumer.
        consumer: u32,
        /// The offset that it wanted next. Without a position, the one that `auto.offset.reset` gives if nothing is deleted.
        from: Offset,
        /// The offset at which it continues.
        to: Offset,
    },

    /// Something has happened that can keep a partition from recovering.
    Stalled(PartitionIndex, Symptom),
    /// The checks of these properties have passed, with true premises.
    Held(PartitionIndex, PropertySet),
    /// A property check has failed.
    Violated {
        /// The partition whose state is wrong.
        partition: PartitionIndex,
        /// The guarantee or self-check that failed.
        property: Property,
        /// The facts that can explain the violation, the most specific first.
        symptoms: &'a [Symptom],
    },
    /// The controller has not let this broker shut down, although it could. That violates `controller-acts`.
    ShutdownMissed(BrokerIndex),
}

/// Why a log lost records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogShortening {
    /// The replica truncated to follow a leader, and the symptom says why that can be wrong.
    Truncation(Option<Symptom>),
    /// A reassignment removed the replica.
    Reassignment,
    /// A reassignment removed the replica, although it was the whole ISR.
    LastIsrMember,
    /// The records were not flushed when the machine stopped.
    PowerLoss,
    /// The broker got an empty disk.
    DiskLoss,
}

/// The node that changed an ISR or a leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum IsrAuthor {
    /// The partition's leader.
    Leader,
    /// The controller, in this operation.
    Controller(ControllerOperation),
}

impl IsrAuthor {
    /// The controller fences a broker.
    pub const FENCING: Self = Self::Controller(ControllerOperation::Fence);
    /// An operator starts or cancels a reassignment, or the controller completes it.
    pub const REASSIGNMENT: Self = Self::Controller(ControllerOperation::Reassign);
    /// An operator or the controller moves the leadership to the first replica.
    pub const PREFERRED_ELECTION: Self = Self::Controller(ControllerOperation::PreferredElection);
    /// An operator requests an unclean election.
    pub const UNCLEAN_ELECTION: Self = Self::Controller(ControllerOperation::UncleanElection);
}

named_enum! {
    /// A change in the life cycle of a broker.
    pub enum BrokerChangeKind: "broker change" {
        /// The process ended. In a controlled shutdown it serves nothing more, and still closes its logs.
        Stopped = "stopped",
        /// The broker stopped itself (KAFKA-3410). Follows [`BrokerChangeKind::Stopped`].
        Halted = "halted",
        /// A new process started.
        Started = "started",
        /// The controller refused the process, because the previous one still has a session.
        RegistrationRefused = "registration-refused",
        /// The process could not register in time, and exits. Precedes [`BrokerChangeKind::Stopped`].
        RegistrationTimedOut = "registration-timed-out",
        /// The controller or ZooKeeper accepted the process.
        Registered = "registered",
        /// The broker may not lead or be in an ISR.
        Fenced = "fenced",
        /// The broker may lead and join ISRs.
        Unfenced = "unfenced",
        /// The broker began a controlled shutdown.
        ShuttingDown = "shutting-down",
        /// The controller did not approve its shutdown in time. Precedes [`BrokerChangeKind::Stopped`].
        ShutdownTimedOut = "shutdown-timed-out",
        /// The process stands still, as in a long garbage collection.
        Paused = "paused",
        /// The process continues after a pause.
        Resumed = "resumed",
        /// The process met a fatal error while it started, and exits. In a simulation, that error is the
        /// ZooKeeper session of the previous process.
        StartFailed = "start-failed",
        /// Its replica of the metadata log met a fatal error, so it exits. Precedes [`BrokerChangeKind::Stopped`].
        RaftFailed = "raft-failed",
        /// The supervisor's liveness probe kills the process. Precedes [`BrokerChangeKind::Stopped`].
        KilledByProbe = "killed-by-probe",
        /// The supervisor kills a shutdown that takes too long. Precedes [`BrokerChangeKind::Stopped`].
        KilledAfterGracePeriod = "killed-after-grace-period",
        /// The supervisor starts a broker that is down. Precedes [`BrokerChangeKind::Started`].
        RestartedBySupervisor = "restarted-by-supervisor",
    }
}

impl BrokerChangeKind {
    /// Whether the process exits by itself. Kafka leaves it to an operator or a supervisor to start it again.
    pub fn is_exit(self) -> bool {
        use BrokerChangeKind::*;
        matches!(self, RegistrationTimedOut | StartFailed | RaftFailed)
    }

    /// Whether the supervisor kills the process.
    pub fn is_kill(self) -> bool {
        matches!(self, Self::KilledByProbe | Self::KilledAfterGracePeriod)
    }
}
