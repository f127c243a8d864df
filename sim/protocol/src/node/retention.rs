//! Log segments: when they roll (`LogSegment.shouldRoll`), and when retention deletes them
//! (`UnifiedLog.deleteOldSegments`).
//!
//! A log appends to its last, *active* segment. It *rolls* (starts a new segment) when that is too
//! large or too old. Retention deletes whole segments, oldest first.
//!
//! A truncation can cut a segment, which then needs its earlier timestamps. So we keep several *states*
//! of it. For example, two appends of ten records leave the states `0..10` and `0..20`. A log that is
//! truncated to offset 10 uses the first. Old states are thinned out to save memory.
//!
//! - [`StintId`] defines a stint.
//! - *Stored* records exist before the run starts. Their segments are computed on demand.
//! - The *true time* (`now`) is what a correct clock reads. A broker's `clock` and timestamps can be wrong.
//!
//! # Simplifications
//!
//! - A retention check deletes only committed records, and dates a batch by its first record.
//! - Followers have the same segments as their leader. Full indexes and `segment.jitter.ms` roll no segment.

use std::collections::BTreeMap;
use std::ops::Range;

use super::{CLOCK_AT_START_MS, ProduceBatch, Replica};
use crate::log::Span;
use crate::properties::retention::{DatedBatch, YoungestBatches};
use crate::records::{BatchSize, Records};
use crate::timestamp::NO_TIMESTAMP;
use crate::{Offset, Profile, StintId, TimeMs};

const WEEK: TimeMs = TimeMs(168 * 3_600_000);
/// The stored records of a partition form about this many segments at most.
const STORED_SEGMENTS_MAX: Offset = 1 << 16;
/// A thinned state must be followed by this many times as many records as it stands for.
/// A higher value makes truncations more exact, and needs more memory.
const THINNING_RATIO: Offset = 4;
/// Timestamps that gain this much on the true time have jumped. Thinning keeps the state before a jump.
/// A lower value keeps more states.
const TIMESTAMP_JUMP: TimeMs = TimeMs(60_000);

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

    /// Returns the timestamp of the record at `offset`, in a partition with `stored_records` at time 0.
    pub fn stored_timestamp(&self, offset: Offset, stored_records: Offset) -> TimeMs {
        let age = self.stored_age.as_millis() as u128 * (stored_records - offset).max(0) as u128;
        CLOCK_AT_START_MS - TimeMs(age.div_ceil(stored_records.max(1) as u128) as i64)
    }
}

/// Returns the size of the active segment of a log with `log_bytes`. In a log of several segments, we assume that it is
/// half full, which is the mean over many partitions.
pub fn open_segment_bytes(log_bytes: u64, segment_bytes: u32) -> u64 {
    if log_bytes <= segment_bytes.into() {
        log_bytes
    } else {
        u64::from(segment_bytes) / 2
    }
}

/// The state of a segment after the append that ended at `end`.
#[derive(Clone, Copy, Debug)]
struct Segment {
    start: Offset,
    end: Offset,
    bytes: u64,
    /// The largest timestamp of the first batch. Negative if that has none.
    first_timestamp: TimeMs,
    /// The largest timestamp of all batches. Negative if they have none.
    largest_timestamp: TimeMs,
    /// The true time of the first append.
    created: TimeMs,
    /// The true time of the last append.
    modified: TimeMs,
}

impl Segment {
    /// Returns a segment with a single batch.
    fn of(offsets: Range<Offset>, bytes: u64, timestamp: TimeMs, now: TimeMs) -> Self {
        Segment {
            start: offsets.start,
            end: offsets.end,
            bytes,
            first_timestamp: timestamp,
            largest_timestamp: timestamp,
            created: now,
            modified: now,
        }
    }

    /// Appends a batch. Returns `None` if the log must roll first.
    fn with(self, batch: Segment, limits: &Retention) -> Option<Self> {
        // Without timestamps, `segment.ms` counts in true time.
        let waited = if self.first_timestamp >= TimeMs::ZERO {
            batch.largest_timestamp.saturating_sub(self.first_timestamp)
        } else {
            batch.created.saturating_sub(self.created)
        };
        let bytes = self.bytes + batch.bytes;
        if waited > limits.segment_time || bytes > limits.segment_bytes {
            return None;
        }

        Some(Segment {
            end: batch.end,
            bytes,
            largest_timestamp: self.largest_timestamp.max(batch.largest_timestamp),
            modified: batch.modified,
            ..self
        })
    }

    /// Returns the age of the largest timestamp by the broker's `clock`, or else the age of the file.
    fn age(self, clock: TimeMs, now: TimeMs) -> TimeMs {
        if self.largest_timestamp >= TimeMs::ZERO {
            clock.saturating_sub(self.largest_timestamp)
        } else {
            // The broker's clock also dates its files, so an offset of that clock cancels out.
            now.saturating_sub(self.modified)
        }
    }

    /// Returns how far the largest timestamp is ahead of the true time of the last append.
    fn skew(&self) -> TimeMs {
        // Timestamps in a wrong unit would jump with every append, so they are capped.
        self.largest_timestamp
            .clamp(TimeMs::ZERO, CLOCK_AT_START_MS * 2)
            - self.modified
    }
}

/// The segments of one stint, with some of their earlier states, to which a truncation returns.
#[derive(Clone, Debug, Default)]
struct States {
    /// The states, in ascending order of their end offsets.
    by_end: Vec<Segment>,
    /// The length of `by_end` at which it is thinned next.
    thin_at: usize,
}

impl States {
    /// Adds the state after an append. Thins out the states whenever their number has doubled.
    fn push(&mut self, latest: Segment) {
        self.by_end.push(latest);
        if self.by_end.len() < self.thin_at {
            return;
        }

        // `kept` stands for the records from `kept_from` on. A merge replaces it with the next state.
        let mut kept_from = self.by_end[0].start;
        self.by_end.dedup_by(|next, kept| {
            let is_same_segment = next.start == kept.start;
            let is_short = next.end - kept_from <= (latest.end - next.end) / THINNING_RATIO;
            let merges = is_same_segment && is_short && next.skew() - kept.skew() < TIMESTAMP_JUMP;
            if merges {
                *kept = *next;
            } else {
                kept_from = kept.end;
            }
            merges
        });
        self.thin_at = 2 * self.by_end.len();
    }
}

/// The segments of a partition with retention.
#[derive(Clone, Debug)]
pub struct PartitionSegments {
    /// The segments that decide what retention deletes.
    pub(super) actual: Segments,
    /// The segments that it would have with correct clocks and units. Only metrics depend on them.
    pub(super) ideal: Option<Segments>,
    /// The offset of the last DeleteRecords. Retention does not count the records below it.
    pub(super) requested_start: Offset,
    /// The times of the records that no leader has deleted. Only `retention-keeps-recent` reads them.
    pub(super) youngest: YoungestBatches,
    /// The stint of the stored records.
    stored_stint: StintId,
}

impl PartitionSegments {
    /// Starts with the `stored` records in the log. `has_clocks` says whether timestamps can be wrong.
    pub fn new(limits: Retention, stored: Span, profile: &Profile, has_clocks: bool) -> Self {
        let actual = Segments {
            limits,
            stored_records: stored.end,
            has_time_index: profile.has_time_index,
            states_by_stint: BTreeMap::new(),
            deleted_log: StintId::EMPTY,
            deleted_until: 0,
        };
        PartitionSegments {
            ideal: has_clocks.then(|| actual.clone()),
            actual,
            requested_start: 0,
            youngest: YoungestBatches::default(),
            stored_stint: stored.stint,
        }
    }

    /// Checks `retention-keeps-recent` for a deletion at `offsets`, when the broker's clock reads `clock`.
    /// `log` is the last stint of the log, and `end` is its log end offset.
    ///
    /// Returns `None` if the deleted records have no time, or `retention.bytes` allows deleting them.
    pub(super) fn keeps_recent(
        &self,
        log: StintId,
        end: Offset,
        offsets: Range<Offset>,
        clock: TimeMs,
        records: &Records,
    ) -> Option<bool> {
        let limits = self.actual.limits;
        let mut deleted = Vec::new();
        for span in records.history.spans(log, offsets) {
            if span.stint == self.stored_stint {
                // Stored records are in order of time.
                let time = limits.stored_timestamp(span.end - 1, self.actual.stored_records);
                deleted.push(DatedBatch { span, time });
            } else {
                deleted.extend(self.youngest.within(span));
            }
        }

        // A batch of any age may go if the later ones fill `retention.bytes`.
        if let Some(limit) = limits.bytes {
            deleted.retain(|batch| {
                let (_, later_bytes) = records.fit(log, batch.span.end..end, u64::MAX);
                later_bytes < limit
            });
        }

        let latest = deleted.iter().map(|batch| batch.time).max()?;
        Some(clock.saturating_sub(latest) >= limits.time)
    }
}

/// The segments of one partition. A follower has the same ones as the leader that it copies.
#[derive(Clone, Debug)]
pub(super) struct Segments {
    limits: Retention,
    /// The number of records at time 0.
    stored_records: Offset,
    /// Whether segments know their timestamps (KIP-33). Otherwise they have only the times of their files.
    has_time_index: bool,
    states_by_stint: BTreeMap<StintId, States>,
    /// The last stint of the log that a leader deleted from last.
    deleted_log: StintId,
    /// The start offset of `deleted_log` after that deletion.
    deleted_until: Offset,
}

impl Segments {
    /// Returns the first state that includes the record at `offset`, cut to the replica's log.
    fn at(&self, replica: &Replica, offset: Offset, records: &Records) -> Segment {
        // The runs come newest first.
        let run = records
            .history
            .runs(replica.stint, replica.state.log_end_offset())
            .find(|run| run.start <= offset)
            .expect("the log has the record");
        let states = self
            .states_by_stint
            .get(&run.stint)
            .map_or(&[][..], |states| &states.by_end);

        let position = states.partition_point(|state| state.end <= offset);
        let state = match states.get(position) {
            Some(&state) => state,
            // No append has left a state, so the record is from before the run.
            None => self.stored_at(offset, run.end, records.batch_at(run.stint, 0, run.end)),
        };
        let end = state.end.min(run.end);
        Segment { end, ..state }
    }

    /// Returns the segment of a record from before the run, in a log that ends at `end`.
    fn stored_at(&self, offset: Offset, end: Offset, batch: BatchSize) -> Segment {
        let Segments {
            limits,
            stored_records,
            ..
        } = *self;

        // All such segments have the same number of records: as many as both limits allow, in whole batches.
        let by_time = (stored_records as u128 * limits.segment_time.as_millis() as u128)
            .checked_div(limits.stored_age.as_millis() as u128)
            .map_or(end, |count| count.min(end as u128) as Offset);
        let by_time_and_size = batch.fit(by_time, limits.segment_bytes);
        let unrounded = by_time_and_size.max(stored_records / STORED_SEGMENTS_MAX + 1) as u64;
        let per_segment = unrounded.next_multiple_of(batch.records.into()) as Offset;

        let start = offset - offset % per_segment;
        let end = end.min(start + per_segment);
        let created = limits.stored_timestamp(start, stored_records);
        let modified = limits.stored_timestamp(end - 1, stored_records);
        let (first_timestamp, largest_timestamp) = if self.has_time_index {
            (created, modified)
        } else {
            (NO_TIMESTAMP, NO_TIMESTAMP)
        };
        Segment {
            start,
            end,
            // Only an active segment needs its size, and `append` computes it then.
            bytes: 0,
            first_timestamp,
            largest_timestamp,
            created,
            modified,
        }
    }

    /// Returns the offset below which leaders have deleted the records of this log.
    pub(super) fn start(&self, replica: &Replica, records: &Records) -> Offset {
        let end = self.deleted_until.min(replica.state.log_end_offset());
        let differing = records
            .history
            .difference(self.deleted_log, replica.stint, end);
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
    /// Returns whether the batch begins a segment.
    pub(super) fn append(
        &mut self,
        leader: &Replica,
        batch: &ProduceBatch,
        timestamp: TimeMs,
        now: TimeMs,
        records: &Records,
    ) -> bool {
        let stint = leader.stint;
        let base = leader.state.log_end_offset();
        let end = base + Offset::from(batch.records);
        let batch = Segment::of(base..end, batch.bytes.into(), timestamp, now);

        let active = match self
            .states_by_stint
            .get(&stint)
            .and_then(|states| states.by_end.last())
        {
            Some(&active) => Some(active),
            // The log is empty.
            None if self.start(leader, records) == base => None,
            // The first batch of a stint continues the last segment of the earlier records.
            None => {
                let last = self.at(leader, base - 1, records);
                let (_, bytes) = records.fit(stint, last.start.min(base - 1)..base, u64::MAX);
                Some(Segment { bytes, ..last })
            }
        };

        let extended = active.and_then(|active| active.with(batch, &self.limits));
        self.states_by_stint
            .entry(stint)
            .or_default()
            .push(extended.unwrap_or(batch));
        extended.is_none()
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
        let end = replica.log().log_end_offset;
        let committed = replica.log().high_watermark;
        let start = start.max(self.start(replica, records).min(committed));
        let at = |offset| self.at(replica, offset, records);
        // The active segment can be deleted too.
        let segment_start = |offset| if offset < end { at(offset).start } else { end };

        // Skip the records that exceed `retention.bytes`.
        let mut offset = start;
        if let Some(limit) = self.limits.bytes
            && start < end
        {
            let (_, log_bytes) = records.fit(replica.stint, start..end, u64::MAX);
            let excess_bytes = log_bytes.saturating_sub(limit);
            let (excess_records, _) = records.fit(replica.stint, start..end, excess_bytes);
            offset += excess_records;
        }

        // Skip the segments that are older than `retention.ms`. Only a segment's last state has its age.
        while offset < committed {
            let state = at(offset);
            let is_last_state = segment_start(state.end) != state.start;
            if is_last_state && state.age(clock, now) <= self.limits.time {
                break;
            }
            offset = state.end;
        }

        // Only whole segments of committed records are deleted.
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
            self.deleted_log = leader.stint;
            self.deleted_until = offsets.end;
            for run in records.history.runs(leader.stint, offsets.end) {
                if let Some(states) = self.states_by_stint.get_mut(&run.stint) {
                    states.by_end.retain(|state| state.end > run.end);
                }
            }
        }
        offsets
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Checks a deletion of the offsets up to `new_start`, at `clock_s` seconds, with a `retention.ms` of 60 s.
    ///
    /// The log has four records of 1 byte. The first is stored, and has the time 0.
    /// The others form one segment, and have the times 10 s, 30 s and 20 s.
    fn keeps_recent(new_start: Offset, clock_s: i64, bytes: Option<u64>) -> Option<bool> {
        let time = |seconds: i64| CLOCK_AT_START_MS + TimeMs(seconds * 1_000);
        let record = |stint, start| Span {
            stint,
            start,
            end: start + 1,
        };
        let mut records = Records::default();
        let stored = records.begin(StintId::EMPTY, 0, 0);
        let stint = records.begin(stored, 1, 0);

        let limits = Retention {
            bytes,
            time: TimeMs(60_000),
            ..Retention::DEFAULT
        };
        let profile = Profile::LATEST.clone();
        let mut segments = PartitionSegments::new(limits, record(stored, 0), &profile, false);
        for (offset, seconds) in [(1, 10), (2, 30), (3, 20)] {
            let batch = DatedBatch {
                span: record(stint, offset),
                time: time(seconds),
            };
            segments.youngest.extend_segment(batch);
        }
        segments.keeps_recent(stint, 4, 0..new_start, time(clock_s), &records)
    }

    #[test]
    fn the_youngest_deleted_record_decides_whether_retention_keeps_recent_ones() {
        assert_eq!(keeps_recent(1, 59, None), Some(false));
        assert_eq!(keeps_recent(1, 61, None), Some(true));
        assert_eq!(keeps_recent(4, 89, None), Some(false));
        assert_eq!(keeps_recent(4, 91, None), Some(true));
    }

    #[test]
    fn only_a_full_log_may_lose_recent_records() {
        assert_eq!(keeps_recent(1, 0, Some(3)), None);
        assert_eq!(keeps_recent(1, 0, Some(4)), Some(false));
        assert_eq!(keeps_recent(4, 0, Some(2)), Some(false));
    }

    #[test]
    fn a_segment_keeps_few_states_and_the_one_before_a_jump() {
        let mut states = States::default();
        for end in 1..=100_000 {
            let now = CLOCK_AT_START_MS + TimeMs(end * 1_000);
            let timestamp = if end > 777 { now * 1_000 } else { now };
            states.push(Segment::of(0..end, 0, timestamp, now));
        }
        assert!(states.by_end.len() < 200, "{}", states.by_end.len());
        assert!(states.by_end.iter().any(|state| state.end == 777));
    }
}
