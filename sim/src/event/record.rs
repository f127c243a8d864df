//! The events about records, and the evidence for the history checker.
//!
//! Events identify records in two ways. A producer numbers its records for one partition, its [`Stream`], and
//! a [`Batch`] is a range of those numbers. In a log, a [`Span`] is a range of offsets within one *stint*: the records
//! that one leader appended in one epoch. [`RecordEvent::Appended`] has both, and so links them.

use serde::Serialize;

use super::{Cause, Evaluation, LeaderChange, PartitionIndex, Span};
use crate::spec::Stream;
use isrlab_protocol::client::Shortage;
use isrlab_protocol::profile::Defect;
use isrlab_protocol::properties::Property;
use isrlab_protocol::{Offset, ProduceError, ReplicaSet};

/// A step in the life of records. It holds only data that the emitting node has.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum RecordEvent {
    /// The application passed records to its producer, which had room for them.
    Sent {
        /// The producer and the partition that it writes to.
        stream: Stream,
        /// The number of records. They get the next numbers of the stream.
        records: u32,
    },
    /// The application passed records to its producer, which cannot take them yet.
    Blocked {
        /// The producer and the partition that it writes to.
        stream: Stream,
        /// The number of records. They have no place in the stream yet.
        records: u32,
        /// Whether they wait for metadata or for memory.
        shortage: Shortage,
    },
    /// The oldest blocked records entered the producer's buffer.
    Unblocked {
        /// The producer and the partition that it writes to.
        stream: Stream,
        /// The number of records. They get the next numbers of the stream.
        records: u32,
    },
    /// The oldest blocked records failed after `max.block.ms`.
    Refused {
        /// The producer and the partition that it writes to.
        stream: Stream,
        /// The number of records. They never get a place in the stream.
        records: u32,
    },
    /// An attempt to send a batch failed. If `is_uncertain`, no response arrived, and a broker may
    /// still append it.
    AttemptFailed {
        /// The producer's numbers of the records.
        batch: Batch,
        /// The request timed out, or its connection closed.
        is_uncertain: bool,
        /// The reason for the failure; `None` if a real client did not report it.
        error: Option<ProduceError>,
        /// The time since the batch was created.
        age_ns: u64,
    },
    /// The producer reported success. With acks=0 it does so when it sends the batch.
    Acknowledged {
        /// The producer's numbers of the records.
        batch: Batch,
        /// The number of earlier attempts that failed.
        retries: u16,
    },
    /// The producer gave up. If `is_uncertain`, the batch is still in flight.
    Failed {
        /// The producer's numbers of the records.
        batch: Batch,
        /// The last attempt has no response yet. A broker may also have the batch from an earlier one.
        is_uncertain: bool,
        /// The reason for the failure; `None` if a real client did not report it.
        error: Option<ProduceError>,
        /// The time since the batch was created.
        age_ns: u64,
    },
    /// A broker dropped a batch with acks=0 without appending it.
    Discarded {
        /// The producer's numbers of the records.
        batch: Batch,
        /// The broker's reason, if it handled the batch.
        #[serde(skip_serializing_if = "Option::is_none")]
        error: Option<ProduceError>,
    },
    /// A consumer received records.
    Read {
        /// The index of the consumer in the specification.
        consumer: u32,
        /// The source of the records.
        partition: PartitionIndex,
        /// The stint and the offsets of the records.
        span: Span,
    },
    /// The consumer of an application wants to read all records from an offset on.
    Wanted {
        /// The index of the consumer in the specification.
        consumer: u32,
        /// Where the records are.
        partition: PartitionIndex,
        /// The first offset that it wants, whether or not the log still has it.
        from: Offset,
        /// The offset at which it continues. It is above `from` if the consumer skips records.
        resumes_at: Offset,
    },
    /// A mirror has polled a span of its source. It sends the records as those of `stream` from the
    /// number `first` on. Without `first`, the offsets hold no records to copy.
    Forwarded {
        /// The mirror's producer and its target partition.
        stream: Stream,
        /// The number of the first record in `stream`.
        first: Option<u64>,
        /// The stint and the offsets of the records.
        span: Span,
    },
    /// A mirror continues at another offset, because its source no longer has the previous one.
    MirrorMoved {
        /// The mirror's producer and its target partition.
        stream: Stream,
        /// The next offset that it reads from the source's log.
        offset: Offset,
    },

    /// The partition had these records at time 0. They count as acknowledged with acks=all.
    Stored {
        /// Where the records are.
        partition: PartitionIndex,
        /// The stint and the offsets of the records.
        span: Span,
    },
    /// A leader deleted records because of its retention settings. They cannot be lost any more.
    Expired {
        /// Where the records were.
        partition: PartitionIndex,
        /// The stint and the offsets of the records.
        span: Span,
    },
    /// A leader appended records.
    Appended {
        /// The partition, and the broker that has this log.
        replica: PartitionReplica,
        /// The stint and the offsets of the records.
        span: Span,
        /// The producer's numbers of the records.
        batch: Batch,
    },
    /// A replica appended records that a leader wrote.
    Replicated {
        /// The partition, and the broker that has this log.
        replica: PartitionReplica,
        /// The stint and the offsets of the records.
        span: Span,
    },
    /// A replica set its high watermark to `offset`, which can equal the former value.
    HighWatermark {
        /// The partition, and the broker that has this log.
        replica: PartitionReplica,
        /// The former value; `None` for the initial state.
        from: Option<Offset>,
        /// The new value. It can also be lower.
        #[serde(rename = "to")]
        offset: Offset,
        /// The replica leads and its broker serves requests, so it commits the records below `offset`.
        ///
        /// No other high watermark commits records. It can cover diverged ones, or come from a stale checkpoint.
        #[serde(skip)]
        is_serving_leader: bool,
    },

    /// A broker writes its high watermarks to its disk.
    Checkpointed {
        /// The `broker.id`.
        broker: i32,
    },
}

/// A detail that the history checker needs to judge a run, or to name the cause of a violation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Evidence {
    /// A timeout of a client has ended its wait for a partition.
    TimedOut {
        /// Whether the client is a consumer, and not a producer.
        is_consumer: bool,
        /// Its index in the specification.
        client: u32,
        /// The partition that it waited for.
        partition: PartitionIndex,
        /// The timeout.
        setting: isrlab_protocol::client::ProducerTimeout,
        /// When the timer began to run.
        since: crate::engine::SimTime,
    },
    /// The producer has returned to a former leader, because it forgot the leader epoch.
    LeaderEpochFell {
        /// The producer and the partition that it writes to.
        stream: Stream,
    },
    /// The producer gave the sequence numbers of a new epoch to a batch that may already be stored.
    Renumbered {
        /// The producer's numbers of the records.
        batch: Batch,
    },
    /// The leader had no state of the producer, and accepted a batch that is not the producer's
    /// first. Follows its `Appended`.
    SequenceUnchecked {
        /// The producer's numbers of the records.
        batch: Batch,
    },
    /// A crash raises the high watermark of a replica to `offset`, because it has fallen since the
    /// last checkpoint. Precedes its `HighWatermark`.
    StaleCheckpoint {
        /// The partition, and the broker that has this log.
        replica: PartitionReplica,
        /// The high watermark in the checkpoint.
        offset: Offset,
    },
    /// A follower finished truncating, and will fetch from broker `leader`. `rule` is the defect of
    /// the truncation rule that it used.
    Reconciled {
        /// The partition, and the broker that has this log.
        replica: PartitionReplica,
        /// The leader's `broker.id`.
        leader: i32,
        /// The defect to blame if the logs still differ.
        rule: Defect,
    },
    /// A leader served a fetch from outside the ISR. If `is_behind`, the fetch offset is too low to
    /// join.
    FetchedOutsideIsr {
        /// The fetched partition.
        partition: PartitionIndex,
        /// The offset is below the high watermark or the start of the leader's epoch.
        is_behind: bool,
    },
    /// At the end of the run, a follower's throttle keeps it from fetching.
    Throttled {
        /// The partition that is not fetched.
        partition: PartitionIndex,
    },
    /// The run ends. `last` is the last span of the replica's log; `None` if the log is empty.
    FinalLog {
        /// The partition, and the broker that has this log.
        replica: PartitionReplica,
        /// The checker's own copy of the log must end with it.
        last: Option<Span>,
    },
    /// A reassignment completed, and reduced the replicas in the ISR and the ELR to fewer than
    /// `min.insync.replicas`. Precedes the election in the same change.
    ReassignedBelowMinIsr {
        /// The reassigned partition.
        partition: PartitionIndex,
    },
    /// A cancelled reassignment left only a replica in the ISR that was not eligible. That is as good as
    /// an unclean election of it, although its broker cannot lead yet.
    UncleanIsr(LeaderChange),
    /// While one `exists`, the controller must elect a replica that has all committed records, so the partition
    /// must survive lost disks. Precedes the election in the same change.
    IntactReplica {
        /// The partition whose replicas were checked.
        partition: PartitionIndex,
        /// An eligible replica has not stopped uncleanly since it was last in sync.
        exists: bool,
    },
    /// The serving replicas that the controller could elect cleanly differ from the last ones reported.
    CandidatesChanged {
        /// The partition whose ISR, ELR or brokers changed.
        partition: PartitionIndex,
        /// The candidates from now on.
        #[serde(skip)]
        candidates: Candidates,
    },
    /// The health of a partition differs from the last one reported.
    StatusChanged {
        /// The partition whose health changed.
        partition: PartitionIndex,
        /// The health from now on.
        status: PartitionStatus,
    },
    /// A leader assumes that a replica has records that it may lack: those in `span`, and older
    /// ones at the same offsets.
    AssumedReplicated {
        /// The partition, and the broker that has this log.
        replica: PartitionReplica,
        /// The stint and the offsets of the records.
        span: Span,
        /// The cause to blame if the replica later leads without the records.
        cause: Cause,
    },
    /// A defect keeps a partition from making progress.
    Stalled {
        /// The stuck partition.
        partition: PartitionIndex,
        /// The defect. If the partition does not recover, the run is repeated with its fix.
        cause: Cause,
    },
    /// A node or the monitor has checked a property. Only violations are reported more than once.
    Evaluated {
        /// Where it was checked.
        partition: PartitionIndex,
        /// A guarantee or a self-check.
        property: Property,
        /// The result of this check.
        evaluation: Evaluation,
    },
    /// The controller did not let a broker shut down, although it could. That violates `controller-acts`.
    ShutdownMissed {
        /// The `broker.id`.
        broker: i32,
    },
    /// A fault stopped a broker, or began its shutdown.
    StoppedByFault {
        /// The `broker.id`.
        broker: i32,
    },
    /// A broker loaded its logs after a restart.
    LogsLoaded {
        /// The `broker.id`.
        broker: i32,
    },
    /// A broker that became the leader while it was starting now accepts connections.
    LeaderServes {
        /// The partition, and the broker that has this log.
        replica: PartitionReplica,
        /// The leader epoch in which it leads.
        epoch: i32,
    },
    /// Follows the immediate effects of a fault.
    FaultApplied {
        /// The index of the fault in the scenario.
        fault: usize,
        /// False if it changed nothing at its start, as with a pause of a stopped broker.
        has_effect: bool,
    },
    /// The cluster need not recover until the matching `DisturbanceEnded`, as during a fault.
    DisturbanceBegan,
    /// A disturbance ends. This also suspends a fault whose operator waits for the cluster.
    DisturbanceEnded,
}

/// Consecutive records of a stream. All attempts to send a batch have the same value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Batch {
    /// The producer and the partition that it writes to.
    pub stream: Stream,
    /// The number of the first record in its stream.
    #[serde(rename = "first_record")]
    pub first: u64,
    /// The number of records, from `first` on.
    pub records: u32,
}

impl Batch {
    /// Returns the numbers of its records in their stream.
    pub(crate) fn numbers(self) -> std::ops::Range<u64> {
        self.first..self.first + u64::from(self.records)
    }
}

/// The replica of a partition on one broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct PartitionReplica {
    /// The partition that it copies.
    pub partition: PartitionIndex,
    /// The `broker.id`.
    pub broker: i32,
}

/// The replicas that must have every committed record.
///
/// Slots index [`PartitionInfo::brokers`](crate::history::PartitionInfo::brokers).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Candidates {
    /// The members of the controller's ISR and ELR whose brokers accept connections.
    pub serving: ReplicaSet,
    /// The members of the ELR that a reassignment has removed (`removed-replica-elected`).
    /// They only serve to name a cause.
    pub removed: ReplicaSet,
}

/// The health of a partition, as the controller and an operator see it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct PartitionStatus {
    /// The number of replicas, without those that a reassignment is adding.
    pub replication_factor: u8,
    /// The replication factor minus the size of the ISR, at least 0.
    pub missing_replicas: u8,
    /// The partition counts as under-replicated during a reassignment (before KIP-352). That is no failure.
    pub lacks_added_replica: bool,
    /// The ISR is smaller than `min.insync.replicas`. That alone does not count as unhealthy,
    /// because the setting can be too high.
    pub is_under_min_isr: bool,
    /// The ISR has exactly `min.insync.replicas` members.
    pub is_at_min_isr: bool,
    /// The partition has no leader (`OfflinePartitionsCount`).
    pub is_offline: bool,
    /// The partition is offline, or its leader is stopped, paused or not leading yet.
    pub is_leaderless: bool,
    /// During a reassignment, the number of old and new replicas outside the ISR.
    pub reassignment_backlog: Option<u8>,
}

impl PartitionStatus {
    /// Whether it differs from `old` only in `is_at_min_isr`. That alone is no progress.
    pub(crate) fn only_crosses_min_isr(self, old: PartitionStatus) -> bool {
        self == PartitionStatus {
            is_at_min_isr: !old.is_at_min_isr,
            ..old
        }
    }

    /// Whether the partition is under-replicated, or has no working leader.
    pub(crate) fn is_failing(self) -> bool {
        self.missing_replicas > 0 || self.is_leaderless || self.is_offline
    }

    /// Whether a replica is missing from the ISR, or is being added to it.
    pub(crate) fn is_out_of_sync(self) -> bool {
        self.missing_replicas > 0 || self.reassignment_backlog.is_some_and(|count| count > 0)
    }
}
