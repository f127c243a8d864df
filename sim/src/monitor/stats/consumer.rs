//! The backlog of each consumer, added up over its partitions, and the periods in which it got no records.
//!
//! The backlog is the committed records that the consumer has not fetched, and those that it has not processed yet.

use std::ops::Range;

use crate::engine::{SimDuration, SimTime};
use crate::spec::ClusterSpec;
use crate::summary::{Backlog, ConsumerStats, RunSummary};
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
    backlog: Backlog,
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
    fn new(partitions: Range<u32>) -> Self {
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
    fn catch_up_time(&self, consumer: &Consumer, now: SimTime) -> Option<SimDuration> {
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
    fn sample(&mut self, consumer: &Consumer, view: &View<'_>, cycle: SimDuration, now: SimTime) {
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

/// The consumers of applications, without those of mirrors.
#[derive(Clone, Debug)]
pub(super) struct Consumers {
    pub records: Vec<ConsumerRecord>,
}

impl Consumers {
    pub(super) fn new(spec: &ClusterSpec) -> Self {
        let records = spec.application_consumers().iter().map(|consumer| {
            ConsumerRecord::new(spec.select_partitions(consumer.topic, consumer.partition))
        });
        Consumers {
            records: records.collect(),
        }
    }

    /// Adds a sample to the backlog of each consumer.
    pub(super) fn sample(
        &mut self,
        spec: &ClusterSpec,
        view: &View<'_>,
        consumers: &[Consumer],
        now: SimTime,
    ) {
        for (index, record) in self.records.iter_mut().enumerate() {
            let consumer_spec = &spec.consumers[index];
            if consumer_spec.start <= now {
                let cycle =
                    consumer_spec.client.consumer.fetch_max_wait + consumer_spec.record_time;
                record.sample(&consumers[index], view, cycle, now);
            }
        }
    }

    /// Stores how long the consumers of applications needed to catch up, and what they still have to process.
    pub(super) fn summarise_catch_up(
        &self,
        consumers: &[Consumer],
        stats: &mut ConsumerStats,
        now: SimTime,
    ) {
        let mut longest = SimDuration::ZERO;
        let mut have_all_caught_up = !consumers.is_empty();
        let mut backlog = 0;
        let mut is_behind = false;
        let mut is_falling_behind = false;
        let mut behind_max = SimDuration::ZERO;
        for (consumer, record) in consumers.iter().zip(&self.records) {
            let time = record.catch_up_time(consumer, now);
            have_all_caught_up &= time.is_some();
            longest = longest.max(time.unwrap_or(now - consumer.start()));
            backlog += record.backlog.records;
            is_behind |= record.backlog.progress().is_behind();
            is_falling_behind |= record.backlog.growth_per_s() > 0.0;
            behind_max = behind_max.max(record.backlog.longest_time_behind());
        }

        stats.backlog = backlog;
        stats.is_behind = is_behind;
        stats.is_falling_behind = is_falling_behind;
        stats.behind_max_ns = behind_max.as_nanos();
        stats.caught_up_min_ns = longest.as_nanos();
        stats.caught_up_ns = have_all_caught_up.then_some(longest.as_nanos());
    }

    /// Returns the index of the first consumer that is [falling behind](Backlog::is_falling_behind).
    pub(super) fn first_falling_behind(&self) -> Option<usize> {
        self.records
            .iter()
            .position(|record| record.backlog.is_falling_behind())
    }
}

/// Counts a period in which a consumer was behind and got no records, and lists it if it was long.
pub(super) fn count_gap(partition: PartitionIndex, time: Range<SimTime>, totals: &mut RunSummary) {
    let gap = time.end - time.start;
    let listed = &mut totals.consumer_gaps;
    if gap > ConsumerStats::LONG_GAP && listed.len() < ConsumerStats::LISTED_GAPS_MAX {
        listed.push((partition, time));
    }
    let longest = &mut totals.consumers.gap_max_ns;
    *longest = gap.as_nanos().max(*longest);
}

/// Counts the gaps that are still open as if they ended `now`.
pub(super) fn add_open_gaps(
    view: &View<'_>,
    consumers: &[Consumer],
    totals: &mut RunSummary,
    now: SimTime,
) {
    for position in consumers.iter().flat_map(Consumer::positions) {
        let (_, log) = view.latest_leader(position.partition);
        if log.log_end_offset > position.offset {
            totals.consumers.has_open_gap |= now - position.up_to_date > ConsumerStats::LONG_GAP;
            count_gap(position.partition, position.up_to_date..now, totals);
        }
    }
}
