//! Times the periods in which a consumer gets no records of a partition, although there are new ones.
//!
//! A consumer *lacks* a record if it has not read the last one of the latest leader's log, or if a record is still on its
//! way from a producer to that log. The consumer's own view plays no part: a former leader can tell it that it has
//! everything.
//!
//! A *gap* begins with a read and ends with the next one. It also ends if the consumer lacks nothing for longer than
//! `fetch.max.wait.ms`, and the next gap then begins with the next new record.

use std::ops::Range;

use super::records::PartitionHistory;
use super::{CheckerConfig, ConsumerGap, ConsumerGaps};
use crate::engine::{SimDuration, SimTime};
use crate::event::PartitionIndex;

/// The `fetch.max.wait.ms` of a mirror's consumer.
const MIRROR_FETCH_MAX_WAIT: SimDuration = SimDuration::from_millis(500);

/// The current gap of one consumer in one partition.
#[derive(Clone, Debug)]
struct Gap {
    consumer: u32,
    is_of_mirror: bool,
    fetch_max_wait: SimDuration,
    /// When the gap began. It is in the future until the consumer starts.
    since: SimTime,
    /// Since when the consumer has lacked nothing; `None` while it lacks a record.
    quiet_since: Option<SimTime>,
}

impl Gap {
    /// Adds a period of this consumer to the gaps that have `ended`.
    fn end(&self, partition: PartitionIndex, time: Range<SimTime>, ended: &mut ConsumerGaps) {
        let consumer = self.consumer;
        ended.add(
            ConsumerGap {
                consumer,
                partition,
                time,
            },
            self.is_of_mirror,
        );
    }

    /// Records whether the consumer `lacks` a record from `now` on. Returns a gap that a quiet time has ended.
    fn update(&mut self, lacks: bool, now: SimTime) -> Option<Range<SimTime>> {
        if !lacks {
            self.quiet_since.get_or_insert(now.max(self.since));
            return None;
        }

        let quiet_since = self.quiet_since.take()?;
        let has_ended = now - quiet_since > self.fetch_max_wait;
        has_ended.then(|| std::mem::replace(&mut self.since, now)..quiet_since)
    }
}

/// A partition and the gaps of its consumers, in the order of their indices.
#[derive(Clone, Debug, Default)]
struct PartitionGaps {
    /// The records that wait in a producer or in the network for their first append.
    unwritten: i64,
    gaps: Vec<Gap>,
}

#[derive(Clone, Debug)]
pub(super) struct GapTracker {
    /// Empty if the cluster has no consumer.
    partitions: Vec<PartitionGaps>,
    ended: ConsumerGaps,
}

impl GapTracker {
    pub(super) fn new(config: &CheckerConfig) -> Self {
        let mut partitions = Vec::new();
        let mut add = |partition: usize, consumer: usize, fetch_max_wait, start| {
            partitions.resize(config.partitions.len(), PartitionGaps::default());
            partitions[partition].gaps.push(Gap {
                consumer: consumer as u32,
                is_of_mirror: consumer >= config.consumers.len(),
                fetch_max_wait,
                since: start,
                quiet_since: Some(start),
            });
        };

        for (consumer, info) in config.consumers.iter().enumerate() {
            for partition in info.partitions.clone() {
                add(
                    partition as usize,
                    consumer,
                    info.fetch_max_wait,
                    info.start,
                );
            }
        }
        // The consumers of the mirrors' tasks follow, in the order of their producers.
        let tasks = config
            .producers
            .iter()
            .filter(|info| !info.mirror_sources.is_empty());
        for (consumer, info) in (config.consumers.len()..).zip(tasks) {
            for source in info.mirror_sources.values() {
                add(
                    source.index(),
                    consumer,
                    MIRROR_FETCH_MAX_WAIT,
                    SimTime::ZERO,
                );
            }
        }

        GapTracker {
            partitions,
            ended: ConsumerGaps::default(),
        }
    }

    #[inline(always)]
    pub(super) fn has_consumers(&self, partition: PartitionIndex) -> bool {
        let found = self.partitions.get(partition.index());
        found.is_some_and(|partition| !partition.gaps.is_empty())
    }

    /// Checks which consumers lack a record. `unwritten` is the change of [`PartitionGaps::unwritten`].
    #[inline(never)]
    pub(super) fn update(
        &mut self,
        partition: PartitionIndex,
        history: &PartitionHistory,
        unwritten: i64,
        now: SimTime,
    ) {
        let state = &mut self.partitions[partition];
        let was_waiting = state.unwritten > 0;
        state.unwritten += unwritten;
        let is_waiting = state.unwritten > 0;
        if was_waiting && is_waiting {
            return;
        }

        for gap in &mut state.gaps {
            let lacks = is_waiting || history.lacks_last_record(gap.consumer);
            if let Some(time) = gap.update(lacks, now) {
                gap.end(partition, time, &mut self.ended);
            }
        }
    }

    /// Ends the gap of a consumer that receives records.
    pub(super) fn on_read(&mut self, consumer: u32, partition: PartitionIndex, now: SimTime) {
        let Some(PartitionGaps { gaps, .. }) = self.partitions.get_mut(partition.index()) else {
            return;
        };
        let Ok(index) = gaps.binary_search_by_key(&consumer, |gap| gap.consumer) else {
            return;
        };

        let gap = &mut gaps[index];
        let had_lacked = true;
        if let Some(earlier) = gap.update(had_lacked, now) {
            gap.end(partition, earlier, &mut self.ended);
        }
        gap.end(partition, gap.since..now, &mut self.ended);
        gap.since = now;
    }

    /// Returns all gaps, as if the run ended at `end`.
    pub(super) fn finish(&self, end: SimTime) -> ConsumerGaps {
        let mut all = self.ended.clone();
        for (partition, state) in PartitionIndex::enumerate(&self.partitions) {
            for gap in &state.gaps {
                all.is_open |= !gap.is_of_mirror
                    && gap.quiet_since.is_none()
                    && end - gap.since > ConsumerGaps::LONG;
                gap.end(
                    partition,
                    gap.since..gap.quiet_since.unwrap_or(end),
                    &mut all,
                );
            }
        }
        all
    }
}
