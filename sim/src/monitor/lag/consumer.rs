//! The backlog of a consumer, added up over its partitions.
//!
//! The backlog is the committed records that the consumer has not fetched, and those that it has not processed yet.

use std::ops::Range;

use crate::engine::{SimDuration, SimTime};
use crate::protocol::Offset;
use crate::protocol::controller::PartitionIndex;
use crate::protocol::node::Consumer;
use crate::summary::Backlog;
use crate::view::View;

/// Samples the backlog of one consumer.
///
/// A partition is *active* if it had a backlog at the last sample, or has changed since. A sample reads only
/// the active partitions, so quiet ones cost nothing.
#[derive(Clone, Debug)]
pub(super) struct ConsumerRecord {
    pub backlog: Backlog,
    /// The partition that `partitions[0]` describes.
    first: PartitionIndex,
    partitions: Vec<SampledPartition>,
    active: Vec<PartitionIndex>,
    /// The sum of the high watermarks in `partitions`.
    committed: Offset,
}

/// One of the consumer's partitions.
#[derive(Clone, Copy, Debug)]
struct SampledPartition {
    /// The value at the last sample.
    high_watermark: Offset,
    is_active: bool,
}

impl ConsumerRecord {
    /// Creates the record of a consumer that reads the partitions with these indexes.
    pub(super) fn new(partitions: Range<u32>) -> Self {
        let unread = SampledPartition {
            high_watermark: 0,
            is_active: true,
        };
        ConsumerRecord {
            backlog: Backlog::default(),
            first: PartitionIndex(partitions.start),
            partitions: vec![unread; partitions.len()],
            active: partitions.map(PartitionIndex).collect(),
            committed: 0,
        }
    }

    /// Makes the next sample read a partition, because its high watermark or its backlog may have changed.
    pub(super) fn activate(&mut self, partition: PartitionIndex) {
        let sampled = &mut self.partitions[partition.index() - self.first.index()];
        if !sampled.is_active {
            sampled.is_active = true;
            self.active.push(partition);
        }
    }

    /// Adds a sample to the backlog. `cycle` is the time that the consumer needs for one poll and its record.
    pub(super) fn sample(
        &mut self,
        consumer: &Consumer,
        view: &View<'_>,
        cycle: SimDuration,
        now: SimTime,
    ) {
        let mut records = consumer.unprocessed(now);
        self.active.retain(|&partition| {
            let sampled = &mut self.partitions[partition.index() - self.first.index()];
            let committed = view.committed(partition);
            self.committed += committed.end - sampled.high_watermark;
            sampled.high_watermark = committed.end;

            let lag = consumer.lag(partition, committed, now);
            records += lag;
            sampled.is_active = lag > 0;
            sampled.is_active
        });

        self.backlog
            .record_consumer(now, records, self.committed, cycle);
    }
}
