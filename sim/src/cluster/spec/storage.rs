//! The records that a topic has at time 0, and how long it keeps records.

use super::TopicSpec;
use crate::protocol::Offset;
pub use crate::protocol::node::Retention;

/// The default is an empty topic that keeps every record.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StorageSpec {
    /// The committed records at time 0, in all partitions together. Every replica has them. A topic
    /// with [`PartitionStart::ElectedAfter`](super::PartitionStart::ElectedAfter) must have none.
    pub records: u64,
    /// The size of each of those records; at least 1 if there are any.
    pub record_bytes: u32,
    /// When old records are deleted; `None` for never.
    pub retention: Option<Retention>,
}

impl TopicSpec {
    /// Returns the number of stored records in the partition with this number.
    pub fn stored_records(&self, partition: usize) -> Offset {
        let (records, partitions) = (self.storage.records, self.partitions.len() as u64);
        (records / partitions + u64::from((partition as u64) < records % partitions)) as Offset
    }
}
