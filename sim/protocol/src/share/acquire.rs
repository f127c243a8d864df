//! Acquisition of records by a member, under a lock.
//!
//! *In-flight* records are those from the share partition's start offset up to its end offset.

use super::partition::{SharePartition, ShareStatus};
use super::record::{Lock, MemberId, OffsetRange, Record, RecordState};
use super::rules::{AcquireMode, ShareSettings};
use crate::{Offset, TimeMs};

/// Acquired records with the same delivery count.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AcquiredRange {
    /// Their offsets, which the member must acknowledge before the lock expires.
    pub range: OffsetRange,
    /// Their delivery count, this delivery included.
    pub delivery_count: u16,
}

/// The state of one fetch while the leader acquires records for it.
struct Fetch<'a> {
    member: MemberId,
    now: TimeMs,
    /// The offsets that it may acquire.
    span: OffsetRange,
    /// Returns the last offset of the log's batch that contains an offset.
    batch_last: &'a dyn Fn(Offset) -> Offset,
    /// How many more records it wants. Whole batches can make this negative.
    wanted: Offset,
    acquired: Vec<AcquiredRange>,
}

impl Fetch<'_> {
    /// Returns the last offset to acquire when starting at `first`: that of the last wanted record,
    /// rounded up to the end of its batch and capped at `last`.
    fn last_wanted(&self, first: Offset, last: Offset) -> Offset {
        let wanted = first + self.wanted - 1;
        if wanted < last {
            (self.batch_last)(wanted).min(last)
        } else {
            last
        }
    }

    /// Adds acquired records. With `may_merge`, they extend the last range if they continue it.
    fn add(&mut self, range: OffsetRange, delivery_count: u16, may_merge: bool) {
        self.wanted -= range.len();
        if may_merge
            && let Some(last) = self.acquired.last_mut()
            && (last.range.last + 1, last.delivery_count) == (range.first, delivery_count)
        {
            last.range.last = range.last;
            return;
        }
        self.acquired.push(AcquiredRange {
            range,
            delivery_count,
        });
    }
}

impl SharePartition {
    /// As [`Self::acquire_within`], for `fetched`, the ascending batches read from the log.
    pub fn acquire(
        &mut self,
        member: MemberId,
        max_records: u32,
        fetched: &[OffsetRange],
        now: TimeMs,
    ) -> Vec<AcquiredRange> {
        let (Some(first), Some(last)) = (fetched.first(), fetched.last()) else {
            return Vec::new();
        };
        let batch_last = |offset| {
            let batch = fetched.iter().find(|batch| batch.contains(offset));
            batch.map_or(offset, |batch| batch.last)
        };
        let fetched = OffsetRange::new(first.first, last.last);
        self.acquire_within(member, max_records, fetched, &batch_last, now)
    }

    /// Acquires records for `member` from the whole batches `fetched` (`SharePartition.acquire`).
    /// `batch_last` returns the last offset of the log's batch that contains an offset.
    ///
    /// `max_records` is a soft limit unless the mode is [`AcquireMode::RecordLimit`], because a
    /// batch is not split. Offsets between the in-flight records and the first fetched one hold no
    /// records (compaction, transactions). They get no state, so they count as lag until the start
    /// offset passes them.
    pub fn acquire_within(
        &mut self,
        member: MemberId,
        max_records: u32,
        fetched: OffsetRange,
        batch_last: &dyn Fn(Offset) -> Offset,
        now: TimeMs,
    ) -> Vec<AcquiredRange> {
        let mut fetch = Fetch {
            member,
            now,
            span: fetched,
            batch_last,
            wanted: max_records.into(),
            acquired: Vec::new(),
        };
        // Kafka skips the deleted part of a batch only if it stores no earlier record.
        if !self.settings.defects.keeps_deleted_records || self.batches.is_empty() {
            fetch.span.first = fetched.first.max(self.start_offset);
        }
        if self.settings.rules.caps_fetch_by_locks() {
            match self.free_locks() {
                // Records in flight can still be delivered again.
                ..=0 => fetch.span.last = fetch.span.last.min(self.end_offset - 1),
                // Kafka counts one record in flight if it stores only deleted ones.
                free @ 2.. if self.start_offset == self.end_offset && !self.batches.is_empty() => {
                    fetch.wanted = fetch.wanted.min(free - 1);
                }
                free => fetch.wanted = fetch.wanted.min(free),
            }
        }
        if self.status() == ShareStatus::Active
            && fetch.wanted > 0
            && fetch.span.first.max(self.start_offset) <= fetch.span.last
        {
            let end_offset = self.end_offset;
            self.archive_absent(fetch.span.first);
            self.acquire_again(&mut fetch);
            if self.start_offset == end_offset {
                self.books.overlooks_available = self.first_available().is_some();
            }
            self.acquire_new(&mut fetch);
            if let (Some(_), Some(last)) = (self.books.gap_search, fetch.acquired.last()) {
                self.books.gap_search = Some(last.range.last + 1).filter(|&next| next < end_offset);
            }
        }
        fetch.acquired
    }

    fn lock(&mut self, now: TimeMs) -> Lock {
        let deadline = now + self.settings.record_lock_duration_ms;
        Lock {
            deadline,
            number: Lock::next_number(&mut self.lock_count),
        }
    }

    /// Archives the undelivered records below `first`, which the log no longer has.
    fn archive_absent(&mut self, first: Offset) {
        let start = self.start_offset;
        let mut has_archived = false;
        for (range, record) in self.batches.values_mut().flat_map(|batch| batch.runs_mut()) {
            if range.first >= start
                && range.last < first
                && record.is_available()
                && record.delivery_count == 0
            {
                record.state = RecordState::Archived;
                has_archived = true;
            }
        }
        if has_archived {
            self.advance_start();
        }
    }

    /// Acquires available in-flight records.
    fn acquire_again(&mut self, fetch: &mut Fetch<'_>) {
        let span = fetch.span;
        let preceding = self.batches.range(..=span.first).next_back();
        let from = preceding
            .filter(|(_, batch)| batch.range.contains(span.first))
            .map_or(span.first, |(&key, _)| key);
        let keys: Vec<Offset> = self
            .batches
            .range(from..=span.last)
            .map(|(&key, _)| key)
            .collect();
        for key in keys {
            if fetch.wanted <= 0 {
                break;
            }
            self.cut_undelivered(key, fetch);
            let is_throttled = self.batches[&key].runs().any(|(run, record)| {
                span.contains(run.first)
                    && record.is_available()
                    && self.settings.halvings(record) > 0
            });
            // A throttled batch never shares a fetch with other records.
            if !is_throttled || fetch.acquired.is_empty() {
                self.acquire_batch(key, is_throttled, fetch);
            }
            if is_throttled {
                fetch.wanted = 0;
            }
        }
    }

    /// Splits the in-flight batch that starts at `key` after the wanted records, so that the fetch
    /// does not acquire all of it. Applies only to a gap in the persisted state.
    fn cut_undelivered(&mut self, key: Offset, fetch: &Fetch<'_>) {
        let batch = &self.batches[&key];
        let gap = batch.shared().filter(|_| batch.is_gap());
        let (Some(&record), end) = (gap, batch.range.last) else {
            return;
        };
        let last = fetch.last_wanted(key.max(fetch.span.first), end.min(fetch.span.last));
        if last < end {
            self.insert(OffsetRange::new(key, last), record);
            self.insert(OffsetRange::new(last + 1, end), record);
        }
    }

    /// Acquires available records of the in-flight batch under `key`
    /// (`SharePartition.acquireSubsetBatchRecords`).
    fn acquire_batch(&mut self, key: Offset, is_throttled: bool, fetch: &mut Fetch<'_>) {
        let mut lock = self.lock(fetch.now);
        let (settings, span, lock_count) = (self.settings, fetch.span, &mut self.lock_count);
        let batch = self.batches.get_mut(&key).expect("its key was just read");
        if !batch.shared().is_none_or(Record::is_available) {
            return;
        }
        let size = batch.range.len();
        let mut limit = match settings.acquire_mode {
            AcquireMode::BatchOptimized => size,
            AcquireMode::RecordLimit => fetch.wanted,
        };
        let whole = span.contains(batch.range.first) && span.contains(batch.range.last);
        if !whole || is_throttled || limit < size {
            batch.split(lock_count);
        }
        let (mut count, mut has_throttled) = (0, false);
        let available = batch
            .runs_mut()
            .filter(|(run, record)| span.contains(run.first) && record.is_available());
        for (run, record) in available {
            let is_alone = settings.is_delivered_alone(record);
            if is_alone && count > 0 {
                break;
            }
            // The first throttled record sets the portion: the number of records to take from this
            // batch. Kafka ignores the portion if the fetch has already taken that many.
            let halvings = settings.halvings(record);
            if halvings > 0 && !std::mem::replace(&mut has_throttled, true) {
                let portion = size.checked_shr(halvings).unwrap_or(0).max(1);
                if portion > count {
                    limit = limit.min(portion);
                }
            }
            *record = Record::acquired(fetch.member, record.delivery_count + 1, lock);
            let may_merge = count > 0 && settings.rules.merges_acquired_ranges();
            fetch.add(run, record.delivery_count, may_merge);
            lock.number = Lock::next_number(lock_count);
            count += run.len();
            if is_alone || count >= limit {
                break;
            }
        }
    }

    /// Acquires the fetched records that follow those in flight
    /// (`SharePartition.acquireNewBatchRecords`). The whole last batch becomes in flight, even if
    /// the member gets only a part of it.
    fn acquire_new(&mut self, fetch: &mut Fetch<'_>) {
        let preceding = self.batches.range(..=fetch.span.last).next_back();
        let first = fetch
            .span
            .first
            .max(preceding.map_or(self.start_offset, |(_, batch)| batch.range.last + 1));
        if fetch.wanted <= 0 || first > fetch.span.last {
            return;
        }
        let last = fetch.last_wanted(first, fetch.span.last);
        if self.batches.is_empty() {
            self.start_offset = first;
        }
        self.insert(
            OffsetRange::new(first, last),
            Record::unowned(RecordState::Available, 0),
        );
        self.end_offset = self.end_offset.max(last + 1);
        self.acquire_batch(first, false, fetch);
        self.books.overlooks_available &= !self.batches[&first].record(last).is_available();
    }
}

impl ShareSettings {
    /// Returns how many times to halve a batch's size to get the number of records that one fetch
    /// may take with this record; 0 means no throttling. Throttling starts once the record has been
    /// delivered half the delivery limit (rounded up) and at least twice.
    fn halvings(&self, record: &Record) -> u32 {
        if !self.rules.throttles_redelivery() {
            return 0;
        }
        let unthrottled = self.delivery_count_limit.div_ceil(2).max(2);
        (record.delivery_count + 1)
            .saturating_sub(unthrottled)
            .into()
    }

    /// Whether this available record is delivered alone, because the next delivery is its last.
    fn is_delivered_alone(&self, record: &Record) -> bool {
        self.rules.throttles_redelivery()
            && self.delivery_count_limit > 2
            && record.delivery_count + 1 == self.delivery_count_limit
    }
}
