//! Log segments: when they roll (`LogSegment.shouldRoll`), and when retention deletes them
//! (`UnifiedLog.deleteOldSegments`).
//!
//! A *term* is the run of records that one leader appended in one epoch (see [`crate::log`]).

use std::collections::BTreeMap;
use std::ops::Range;

use super::{CLOCK_AT_START_MS, ProduceBatch, Replica};
use crate::records::{BatchSize, Records};
use crate::{Offset, TermId, TimeMs};

const WEEK: TimeMs = TimeMs(168 * 3_600_000);
/// The stored records of a partition form about this many segments at most.
const STORED_SEGMENTS_MAX: Offset = 1 << 16;

/// The retention settings of a topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Retention {
    /// `retention.bytes`, for each partition; `None` for no limit.
    pub bytes: Option<u64>,
    /// `retention.ms`; [`TimeMs::MAX`] for no limit.
    pub time: TimeMs,
    /// `segment.bytes`; at least 1.
    pub segment_bytes: u64,
    /// `segment.ms`; at least 1.
    pub segment_time: TimeMs,
    /// The stored records are spread evenly over this time before the run.
    pub stored_age: TimeMs,
}

impl Retention {
    /// Kafka's defaults in all versions.
    pub const DEFAULT: Retention = Retention {
        bytes: None,
        time: WEEK,
        segment_bytes: 1 << 30,
        segment_time: WEEK,
        stored_age: TimeMs::ZERO,
    };

    /// Returns the timestamp of the record at `offset`, in a partition with `stored` records at time 0.
    pub fn stored_timestamp(&self, offset: Offset, stored: Offset) -> TimeMs {
        let age = self.stored_age.0 as u128 * (stored - offset).max(0) as u128;
        CLOCK_AT_START_MS - TimeMs(age.div_ceil(stored.max(1) as u128) as i64)
    }
}

/// The state of a segment after the append that ended at `end`.
#[derive(Clone, Copy, Debug)]
struct Segment {
    start: Offset,
    end: Offset,
    bytes: u64,
    /// The largest timestamp of its first batch, and of all batches. Negative if they have none.
    first: TimeMs,
    largest: TimeMs,
    /// The true times of its first and its last append.
    created: TimeMs,
    modified: TimeMs,
}

impl Segment {
    fn of(offsets: Range<Offset>, bytes: u64, timestamp: TimeMs, now: TimeMs) -> Self {
        Segment {
            start: offsets.start,
            end: offsets.end,
            bytes,
            first: timestamp,
            largest: timestamp,
            created: now,
            modified: now,
        }
    }

    /// Appends a batch. Returns `None` if the log must roll first.
    fn with(self, batch: Segment, limits: &Retention) -> Option<Self> {
        let waited = match self.first.0 {
            0.. => batch.largest.saturating_sub(self.first),
            _ => batch.created.saturating_sub(self.created),
        };
        let bytes = self.bytes + batch.bytes;
        (waited <= limits.segment_time && bytes <= limits.segment_bytes).then_some(Segment {
            end: batch.end,
            bytes,
            largest: self.largest.max(batch.largest),
            modified: batch.modified,
            ..self
        })
    }

    /// The broker's `clock` also dates its files, so their age does not depend on its offset.
    fn age(self, clock: TimeMs, now: TimeMs) -> TimeMs {
        match self.largest.0 {
            0.. => clock.saturating_sub(self.largest),
            _ => now.saturating_sub(self.modified),
        }
    }
}

/// The segments of one term, with some of their earlier states, to which a truncation returns.
#[derive(Clone, Debug, Default)]
struct States {
    by_end: Vec<Segment>,
    thin_at: usize,
}

impl States {
    fn push(&mut self, latest: Segment) {
        self.by_end.push(latest);
        if self.by_end.len() < self.thin_at {
            return;
        }
        // A state may stand for a quarter as many records as follow it, but not hide a jump in time.
        // Timestamps in a wrong unit always jump, so they are capped.
        let skew =
            |it: &Segment| it.largest.clamp(TimeMs::ZERO, CLOCK_AT_START_MS * 2) - it.modified;
        let mut from = self.by_end[0].start;
        self.by_end.dedup_by(|next, state| {
            let merges = next.start == state.start
                && next.end - from <= (latest.end - next.end) / 4
                && skew(next) - skew(state) < TimeMs(60_000);
            if merges {
                *state = *next;
            } else {
                from = state.end;
            }
            merges
        });
        self.thin_at = 2 * self.by_end.len();
    }
}

/// The segments of a partition with retention.
#[derive(Clone, Debug)]
pub struct PartitionSegments {
    pub(super) actual: Segments,
    /// Those that it would have with correct clocks and units. Only metrics depend on them.
    pub(super) ideal: Option<Segments>,
    /// The offset of the last DeleteRecords. Retention does not count the records below it.
    pub(super) requested_start: Offset,
}

impl PartitionSegments {
    /// Starts with `stored` records. `has_clocks` says whether timestamps can be wrong.
    pub fn new(limits: Retention, stored: Offset, has_clocks: bool) -> Self {
        let actual = Segments {
            limits,
            stored,
            terms: BTreeMap::new(),
            deleted: (TermId::EMPTY, 0),
        };
        PartitionSegments {
            ideal: has_clocks.then(|| actual.clone()),
            actual,
            requested_start: 0,
        }
    }
}

/// The segments of one partition. A follower has the same ones as the leader that it copies.
#[derive(Clone, Debug)]
pub(super) struct Segments {
    limits: Retention,
    /// The number of records at time 0.
    stored: Offset,
    terms: BTreeMap<TermId, States>,
    /// The log that a leader deleted from last, and its start offset afterwards.
    deleted: (TermId, Offset),
}

impl Segments {
    /// Returns the first state that includes the record at `offset`, cut to the replica's log.
    fn at(&self, replica: &Replica, offset: Offset, records: &Records) -> Segment {
        let mut runs = (records.history).runs(replica.term, replica.state.log_end_offset());
        let run = (runs.find(|run| run.start <= offset)).expect("the log has the record");
        let states = self.terms.get(&run.term).map_or(&[][..], |it| &it.by_end);
        let found = states.get(states.partition_point(|it| it.end <= offset));
        let stored = || self.stored_at(offset, run.end, records.batch_at(run.term, 0, run.end));
        let state = found.copied().unwrap_or_else(stored);
        let end = state.end.min(run.end);
        Segment { end, ..state }
    }

    /// Returns the segment of a record from before the run, in a log that ends at `end`.
    fn stored_at(&self, offset: Offset, end: Offset, batch: BatchSize) -> Segment {
        let Segments { limits, stored, .. } = *self;
        let by_time = (stored as u128 * limits.segment_time.0 as u128)
            .checked_div(limits.stored_age.0 as u128)
            .map_or(end, |count| count.min(end as u128) as Offset);
        let count = batch.fit(by_time, limits.segment_bytes);
        let count = count.max(stored / STORED_SEGMENTS_MAX + 1) as u64;
        let count = count.next_multiple_of(batch.records.into()) as Offset;
        let start = offset - offset % count;
        let end = end.min(start + count);
        let [first, last] = [start, end - 1].map(|it| limits.stored_timestamp(it, stored));
        Segment {
            first,
            created: first,
            ..Segment::of(start..end, 0, last, last)
        }
    }

    /// Returns the offset below which leaders have deleted the records of this log.
    fn start(&self, replica: &Replica, records: &Records) -> Offset {
        let end = self.deleted.1.min(replica.state.log_end_offset());
        let differing = (records.history).difference(self.deleted.0, replica.term, end);
        differing.map_or(end, |offsets| offsets.start)
    }

    /// Returns where the first remaining segment in `offsets` begins that was written to within
    /// `retention.ms` of the true time `now`, or else the end of `offsets`.
    pub(super) fn first_recent(
        &self,
        replica: &Replica,
        offsets: Range<Offset>,
        now: TimeMs,
        records: &Records,
    ) -> Offset {
        let mut offset = offsets.start.max(self.start(replica, records));
        while offset < offsets.end.min(replica.state.log_end_offset()) {
            let state = self.at(replica, offset, records);
            if now.saturating_sub(state.modified) <= self.limits.time {
                return state.start;
            }
            offset = state.end;
        }
        offsets.end
    }

    /// Adds a batch before the leader appends it. `timestamp` is its largest one, or −1.
    pub(super) fn append(
        &mut self,
        leader: &Replica,
        batch: &ProduceBatch,
        timestamp: TimeMs,
        now: TimeMs,
        records: &Records,
    ) {
        let (term, base) = (leader.term, leader.state.log_end_offset());
        let end = base + Offset::from(batch.records);
        let batch = Segment::of(base..end, batch.bytes.into(), timestamp, now);
        let active = match self.terms.get(&term).and_then(|it| it.by_end.last()) {
            Some(&active) => Some(active),
            None if self.start(leader, records) == base => None,
            None => {
                let last = self.at(leader, base - 1, records);
                let (_, bytes) = records.fit(term, last.start.min(base - 1)..base, u64::MAX);
                Some(Segment { bytes, ..last })
            }
        };
        let extended = active.and_then(|active| active.with(batch, &self.limits));
        (self.terms.entry(term).or_default()).push(extended.unwrap_or(batch));
    }

    /// Returns the start of a log after a check at the true time `now`, when the broker's clock reads
    /// `clock`. Deletion begins at `start`, and stops at the first segment that is kept or not committed.
    pub(super) fn start_after_check(
        &self,
        replica: &Replica,
        start: Offset,
        clock: TimeMs,
        now: TimeMs,
        records: &Records,
    ) -> Offset {
        let (end, committed) = (replica.log().log_end_offset, replica.log().high_watermark);
        let start = start.max(self.start(replica, records).min(committed));
        let at = |offset| self.at(replica, offset, records);
        // The active segment can be deleted too.
        let segment_start = |offset| if offset < end { at(offset).start } else { end };
        let mut offset = start;
        if let Some(limit) = self.limits.bytes.filter(|_| start < end) {
            let fit = |bytes| records.fit(replica.term, start..end, bytes);
            offset += fit(fit(u64::MAX).1.saturating_sub(limit)).0;
        }
        while offset < committed {
            let state = at(offset);
            if segment_start(state.end) != state.start && state.age(clock, now) <= self.limits.time
            {
                break;
            }
            offset = state.end;
        }
        segment_start(offset.min(committed))
            .min(committed)
            .max(start)
    }

    /// Drops the segments of a leader at `offsets`. Returns the offsets that were not deleted before.
    pub(super) fn delete(
        &mut self,
        leader: &Replica,
        mut offsets: Range<Offset>,
        records: &Records,
    ) -> Range<Offset> {
        offsets.start = offsets.start.max(self.start(leader, records));
        if !offsets.is_empty() {
            self.deleted = (leader.term, offsets.end);
            for run in records.history.runs(leader.term, offsets.end) {
                if let Some(states) = self.terms.get_mut(&run.term) {
                    states.by_end.retain(|it| it.end > run.end);
                }
            }
        }
        offsets
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_segment_keeps_few_states_and_the_one_before_a_jump() {
        let mut states = States::default();
        for end in 1..=100_000 {
            let now = CLOCK_AT_START_MS + TimeMs(end * 1_000);
            let timestamp = if end > 777 { now * 1_000 } else { now };
            states.push(Segment::of(0..end, 0, timestamp, now));
        }
        assert!(states.by_end.len() < 200, "{}", states.by_end.len());
        assert!(states.by_end.iter().any(|it| it.end == 777));
    }
}
