//! The backlog of a consumer, added up over its partitions.
//!
//! The backlog is the committed records that the consumer has not fetched, and those that it has not processed yet.

use std::ops::Range;

use crate::engine::{SimDuration, SimTime};
use crate::summary::Backlog;
use crate::view::View;
use isrlab_protocol::Offset;
use isrlab_protocol::controller::PartitionIndex;
use isrlab_protocol::node::{Consumer, ReadProgress};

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
    /// The high watermark after its latest change.
    latest_high_watermark: Offset,
    /// When the consumer first had processed every committed record, as far as the changes so far have shown.
    emptied_at: Option<SimTime>,
}

impl SampledPartition {
    /// Returns when the consumer first had processed every committed record.
    fn emptied_by(&self, progress: ReadProgress, now: SimTime) -> Option<SimTime> {
        let has_all = progress.offset >= self.latest_high_watermark;
        let latest = progress.processed_at.filter(|&at| has_all && at <= now);
        self.emptied_at.or(latest)
    }
}

impl ConsumerRecord {
    /// Creates the record of a consumer that reads the partitions with these indexes.
    pub(super) fn new(partitions: Range<u32>) -> Self {
        let unread = SampledPartition {
            high_watermark: 0,
            is_active: true,
            latest_high_watermark: 0,
            emptied_at: None,
        };
        ConsumerRecord {
            backlog: Backlog::default(),
            first: PartitionIndex(partitions.start),
            partitions: vec![unread; partitions.len()],
            active: partitions.map(PartitionIndex).collect(),
            committed: 0,
        }
    }

    /// Handles a partition whose high watermark or backlog may have changed. The next sample reads it.
    pub(super) fn on_change(
        &mut self,
        progress: ReadProgress,
        high_watermark: Offset,
        now: SimTime,
    ) {
        let partition = progress.partition;
        let sampled = &mut self.partitions[partition.index() - self.first.index()];
        sampled.emptied_at = sampled.emptied_by(progress, now);
        sampled.latest_high_watermark = high_watermark;

        if !sampled.is_active {
            sampled.is_active = true;
            self.active.push(partition);
        }
    }

    /// Returns the time from the consumer's start until it had caught up in each partition once; `None` if it has not.
    pub(super) fn catch_up_time(&self, consumer: &Consumer, now: SimTime) -> Option<SimDuration> {
        let mut last = consumer.start();
        for (progress, sampled) in consumer.positions().zip(&self.partitions) {
            let prompt = progress.caught_up_at.filter(|&at| at <= now);
            let first = prompt
                .into_iter()
                .chain(sampled.emptied_by(progress, now))
                .min();
            last = last.max(first?);
        }
        Some(last - consumer.start())
    }

    /// Adds a sample to the backlog. `cycle` is the time that the consumer needs for one poll and its record.
    pub(super) fn sample(
        &mut self,
        consumer: &Consumer,
        view: &View<'_>,
        cycle: SimDuration,
        now: SimTime,
    ) {
        let mut records = 0;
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
