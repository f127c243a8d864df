//! The records that a topic has at time 0, how long it keeps records, and when it flushes them.

use super::{ClusterSpec, ReplicationSettings, TopicSpec};
use crate::engine::SimDuration;
use isrlab_protocol::Offset;
pub use isrlab_protocol::node::Retention;

/// The initial records and the size limits of a topic. The default is an empty topic that keeps every record.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StorageSpec {
    /// The committed records at time 0, in all partitions together. Every replica has them. A topic
    /// with [`PartitionStart::ElectedAfter`](super::PartitionStart::ElectedAfter) must have none.
    pub records: u64,
    /// The size of each record at time 0, in bytes; at least 1 if there are any.
    pub record_bytes: u32,
    /// When old records are deleted; `None` for never.
    pub retention: Option<Retention>,
    /// `max.message.bytes`; `None` for the brokers' `message.max.bytes`.
    pub max_message_bytes: Option<u32>,
    /// When its replicas flush their logs.
    pub flush: FlushPolicy,
}

/// When a broker flushes a log, so that a power loss keeps its records. The default leaves that to the operating system.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct FlushPolicy {
    /// `flush.messages`, at least 1; `None` for no limit.
    pub records: Option<Offset>,
    /// `flush.ms`; `None` for no limit.
    pub age: Option<SimDuration>,
    /// `log.flush.scheduler.interval.ms`: the time between two checks of `age`, above 0. `None` for never.
    pub check_interval: Option<SimDuration>,
}

impl ClusterSpec {
    /// Whether a [`FlushPolicy`] can save records from a power loss. Otherwise a run need not follow the flushes.
    pub(crate) fn has_relevant_flushes(&self) -> bool {
        let loses_power = self
            .faults
            .iter()
            .any(|fault| fault.effect.unflushed().is_some());
        let flushes = |topic: &TopicSpec| topic.storage.flush != FlushPolicy::default();
        loses_power && self.topics.iter().any(flushes)
    }
}

/// The sizes in bytes above which a topic refuses a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BatchLimits {
    /// `max.message.bytes`, or else the brokers' `message.max.bytes`.
    pub max_message_bytes: u32,
    /// `segment.bytes`, capped at `u32::MAX`.
    pub segment_bytes: u32,
}

impl TopicSpec {
    /// Returns its `max.message.bytes` and `segment.bytes`.
    pub fn batch_limits(&self, brokers: &ReplicationSettings) -> BatchLimits {
        let segment = self
            .storage
            .retention
            .unwrap_or(Retention::DEFAULT)
            .segment_bytes;
        let message = self
            .storage
            .max_message_bytes
            .unwrap_or(brokers.message_max_bytes);
        BatchLimits {
            max_message_bytes: message,
            segment_bytes: segment.try_into().unwrap_or(u32::MAX),
        }
    }

    /// Returns its retention, unless that cannot delete anything in a run of this length, settling included.
    pub fn retention_within(&self, duration: SimDuration) -> Option<Retention> {
        self.storage.retention.filter(|retention| {
            // Simulated timestamps can be wrong, and so make a record look old at any time.
            let can_delete_any_time = retention.bytes.is_some() || self.timestamps.is_some();
            // Otherwise the oldest records, which have `stored_age` at time 0, must expire within the run.
            can_delete_any_time || retention.time - retention.stored_age < duration.into()
        })
    }

    /// Returns the number of stored records in the partition with this number.
    ///
    /// The records are spread evenly, and the first partitions get the remainder: 8 records become 3, 3 and 2.
    pub fn stored_records(&self, partition: usize) -> Offset {
        let partitions = self.partitions.len() as u64;
        let mut records = self.storage.records / partitions;
        let remainder = self.storage.records % partitions;
        if (partition as u64) < remainder {
            records += 1;
        }
        records as Offset
    }
}
