//! The events about records, and the evidence for the history checker.
//!
//! A span is a range of offsets within one term. A term is the run of records that one leader
//! appended in one epoch; see [`crate::protocol::log`].

use serde::Serialize;

use super::{Cause, Span};
use crate::properties::Property;
pub use crate::protocol::node::Removal;
use crate::protocol::profile::Defect;
use crate::protocol::{Offset, ProduceError};

/// A step in the life of records. It holds only data that the emitting node has.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum RecordEvent {
    /// The application passed records to its producer, which had room for them.
    Sent { stream: Stream, records: u32 },
    /// The application passed records to its producer, and they wait for `buffer.memory`.
    Blocked { stream: Stream, records: u32 },
    /// The oldest blocked records entered the producer's buffer.
    Unblocked { stream: Stream, records: u32 },
    /// The oldest blocked records failed after `max.block.ms`.
    Refused { stream: Stream, records: u32 },
    /// An attempt to send a batch failed. If `is_uncertain`, no response arrived, and a broker may
    /// still append it.
    AttemptFailed {
        batch: Batch,
        is_uncertain: bool,
        /// `None` if a real client did not report it.
        error: Option<ProduceError>,
        /// The time since the batch was created.
        age_ns: u64,
    },
    /// The producer reported success. With acks=0 it does so when it sends the batch.
    Acknowledged {
        batch: Batch,
        /// The number of earlier attempts that failed.
        retries: u16,
    },
    /// The producer gave up. If `is_uncertain`, the batch is still in flight.
    Failed {
        batch: Batch,
        is_uncertain: bool,
        /// `None` if a real client did not report it.
        error: Option<ProduceError>,
        /// The time since the batch was created.
        age_ns: u64,
    },
    /// A broker dropped a batch with acks=0 without appending it.
    Discarded { batch: Batch },
    /// A consumer received records.
    Read {
        consumer: u32,
        partition: u32,
        span: Span,
    },
    /// A mirror has polled a span of its source. It sends the records as those of `stream` from the
    /// number `first` on. Without `first`, the offsets hold no records to copy.
    Forwarded {
        stream: Stream,
        first: Option<u64>,
        span: Span,
    },
    /// A mirror continues at another offset, because its source no longer has the previous one.
    MirrorMoved { stream: Stream, offset: Offset },

    /// The partition had these records at time 0. They count as acknowledged with acks=all.
    Stored { partition: u32, span: Span },
    /// A leader deleted records because of its retention settings. They cannot be lost any more.
    Expired { partition: u32, span: Span },
    /// A leader appended records.
    Appended {
        replica: Replica,
        span: Span,
        batch: Batch,
    },
    /// A replica appended records that a leader wrote.
    Replicated { replica: Replica, span: Span },
    /// A replica set its high watermark to `offset`, which can equal the former value.
    HighWatermark {
        replica: Replica,
        from: Option<Offset>,
        #[serde(rename = "to")]
        offset: Offset,
    },

    /// A broker writes its high watermarks to its disk.
    Checkpointed { broker: i32 },
}

/// A detail that the history checker needs to judge a run, or to name the cause of a violation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Evidence {
    /// The producer has returned to a former leader, because it forgot the leader epoch.
    LeaderEpochFell {
        stream: Stream,
    },
    /// The producer gave the sequence numbers of a new epoch to a batch that may already be stored.
    Renumbered {
        batch: Batch,
    },
    /// The leader had no state of the producer, and accepted a batch that is not the producer's
    /// first. Follows its `Appended`.
    SequenceUnchecked {
        batch: Batch,
    },
    /// A crash raises the high watermark of a replica to `offset`, because it has fallen since the
    /// last checkpoint. Precedes its `HighWatermark`.
    StaleCheckpoint {
        replica: Replica,
        offset: Offset,
    },
    /// A follower finished truncating, and will fetch from broker `leader`. `rule` is the defect of
    /// the truncation rule that it used.
    Reconciled {
        replica: Replica,
        leader: i32,
        rule: Defect,
    },
    /// A leader served a fetch from outside the ISR. If `is_behind`, the fetch offset is too low to
    /// join.
    FetchedOutsideIsr {
        partition: u32,
        is_behind: bool,
    },
    /// At the end of the run, a follower's throttle keeps it from fetching.
    Throttled {
        partition: u32,
    },
    /// The run ends. `last` is the last span of the replica's log; `None` if the log is empty.
    FinalLog {
        replica: Replica,
        last: Option<Span>,
    },
    /// A reassignment completed, and reduced the replicas in the ISR and the ELR to fewer than
    /// `min.insync.replicas`. Precedes the election in the same change.
    ReassignedBelowMinIsr {
        partition: u32,
    },
    /// While one `exists`, the controller must elect a replica that has all committed records, so the partition
    /// must survive lost disks. Precedes the election in the same change.
    IntactReplica {
        partition: u32,
        exists: bool,
    },
    StatusChanged {
        partition: u32,
        status: Status,
    },
    /// A leader assumes that a replica has records that it may lack: those in `span`, and older
    /// ones at the same offsets.
    AssumedReplicated {
        replica: Replica,
        span: Span,
        cause: Cause,
    },
    /// A defect keeps a partition from making progress.
    Stalled {
        partition: u32,
        cause: Cause,
    },
    /// A node found that its own state violates a property.
    Violated {
        partition: u32,
        property: Property,
        cause: Cause,
    },
    /// A fault stopped a broker, or began its shutdown.
    StoppedByFault {
        broker: i32,
    },
    /// A broker loaded its logs after a restart.
    LogsLoaded {
        broker: i32,
    },
    /// A broker that became the leader while it was starting now accepts connections.
    LeaderServes {
        replica: Replica,
        epoch: i32,
    },
    /// Follows the immediate effects of a fault.
    FaultApplied {
        fault: usize,
        has_effect: bool,
    },
    /// The cluster need not recover until the matching `DisturbanceEnded`, as during a fault.
    DisturbanceBegan,
    /// It also suspends a fault whose operator waits for the cluster.
    DisturbanceEnded,
}

/// The records of one producer for one partition. They are numbered from 0, in the order in which
/// they enter the producer's buffer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Stream {
    pub producer: u32,
    pub partition: u32,
}

/// Consecutive records of a stream. All attempts to send a batch have the same value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Batch {
    pub stream: Stream,
    /// The number of the first record in its stream.
    #[serde(rename = "first_record")]
    pub first: u64,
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
pub struct Replica {
    pub partition: u32,
    pub broker: i32,
}

/// The health of a partition, as the controller and an operator see it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Status {
    /// The number of replicas, without those that a reassignment is adding.
    pub replication_factor: u8,
    /// The replication factor minus the size of the ISR, at least 0.
    pub missing_replicas: u8,
    /// The ISR is smaller than `min.insync.replicas`. That alone does not count as unhealthy,
    /// because the setting can be too high.
    pub is_under_min_isr: bool,
    /// The ISR has exactly `min.insync.replicas` members.
    pub is_at_min_isr: bool,
    /// It has no leader (`OfflinePartitionsCount`).
    pub is_offline: bool,
    /// A failure keeps it from committing records.
    pub is_unavailable: bool,
    /// During a reassignment, the number of old and new replicas outside the ISR.
    pub reassignment_backlog: Option<u8>,
    /// The reassignment lists a replica as both added and removed.
    pub removes_added_replica: bool,
}

impl Status {
    pub(super) fn is_failing(self) -> bool {
        self.missing_replicas > 0 || self.is_offline || self.is_unavailable
    }

    /// Includes a full ISR that is smaller than `min.insync.replicas`.
    pub(super) fn is_unwritable(self) -> bool {
        self.is_unavailable || self.is_under_min_isr && self.missing_replicas == 0
    }

    /// Whether a replica is missing from the ISR, or is being added to it.
    pub(crate) fn is_out_of_sync(self) -> bool {
        self.missing_replicas > 0 || self.reassignment_backlog.is_some_and(|count| count > 0)
    }
}
