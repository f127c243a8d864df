//! Acquisition of records by a member, under a lock.
//!
//! *In-flight* records are those from the share partition's start offset up to its end offset.
//! A fetch first takes the available ones among them, and then new records, which raises the end offset.
//!
//! From Kafka 4.2 on, records near the delivery limit are *throttled*: a fetch gets only a *portion* of their batch.
//! For example, with a limit of 5, a batch of 8 records is delivered whole three times. The fourth delivery has 4
//! records at a time, and the fifth has each record alone.
//!
//! The *key* of an in-flight batch is its first offset. A *run* is a range of offsets that share one stored state.
//! A *gap* is a range of in-flight offsets for which a new leader found no persisted state.
//! A *deleted* record is gone from the log, but its state may still be stored below the start offset; see `advance.rs`.

use super::partition::{SharePartition, ShareStatus};
use super::record::{Lock, MemberId, OffsetRange, Record, RecordState};
use super::rules::{AcquireMode, ShareSettings};
use crate::{Offset, TimeMs};

/// Kafka never throttles a record's first two deliveries, whatever the delivery limit is.
const UNTHROTTLED_DELIVERIES_MIN: u16 = 2;

/// Whether a batch has records near the delivery limit, which are delivered in portions.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Delivery {
    Normal,
    Throttled,
}

/// Acquired records with the same delivery count.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AcquiredRange {
    /// The acquired offsets, which the member must acknowledge before the lock expires.
    pub range: OffsetRange,
    /// The number of deliveries of each record, this one included.
    pub delivery_count: u16,
}

/// The state of one fetch while the leader acquires records for it.
struct Fetch<'a> {
    member: MemberId,
    now: TimeMs,
    /// The offsets that the fetch may acquire.
    span: OffsetRange,
    /// Returns the last offset of the log's batch that contains an offset.
    last_offset_of_batch: &'a dyn Fn(Offset) -> Offset,
    /// How many more records the fetch wants. Whole batches can make this negative.
    records_wanted: Offset,
    acquired: Vec<AcquiredRange>,
}

impl Fetch<'_> {
    /// Returns the last offset to acquire when starting at `first`: that of the last wanted record,
    /// rounded up to the end of its batch and capped at `last`.
    fn last_wanted(&self, first: Offset, last: Offset) -> Offset {
        let last_record = first + self.records_wanted - 1;
        if last_record < last {
            (self.last_offset_of_batch)(last_record).min(last)
        } else {
            last
        }
    }

    /// Adds acquired records as a range of their own.
    fn add(&mut self, range: OffsetRange, delivery_count: u16) {
        self.records_wanted -= range.len();
        self.acquired.push(AcquiredRange {
            range,
            delivery_count,
        });
    }

    /// Adds acquired records to the previous range if they continue it, or else as a range of their own.
    fn add_or_merge(&mut self, range: OffsetRange, delivery_count: u16) {
        if let Some(previous) = self.acquired.last_mut()
            && previous.range.last + 1 == range.first
            && previous.delivery_count == delivery_count
        {
            previous.range.last = range.last;
            self.records_wanted -= range.len();
        } else {
            self.add(range, delivery_count);
        }
    }
}

impl SharePartition {
    /// Acquires records from `fetched`, the ascending batches read from the log. See [`Self::acquire_within`].
    pub fn acquire(
        &mut self,
        member: MemberId,
        max_records: u32,
        fetched: &[OffsetRange],
        now: TimeMs,
    ) -> Vec<AcquiredRange> {
        let Some(last_batch) = fetched.last() else {
            return Vec::new();
        };
        let span = OffsetRange::new(fetched[0].first, last_batch.last);

        let last_offset_of_batch = |offset| {
            let batch = fetched.iter().find(|batch| batch.contains(offset));
            batch.map_or(offset, |batch| batch.last)
        };
        self.acquire_within(member, max_records, span, &last_offset_of_batch, now)
    }

    /// Acquires records for `member` from the whole batches `fetched` (`SharePartition.acquire`).
    /// `last_offset_of_batch` returns the last offset of the log's batch that contains an offset.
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
        last_offset_of_batch: &dyn Fn(Offset) -> Offset,
        now: TimeMs,
    ) -> Vec<AcquiredRange> {
        let mut fetch = Fetch {
            member,
            now,
            span: fetched,
            last_offset_of_batch,
            records_wanted: max_records.into(),
            acquired: Vec::new(),
        };

        // Kafka skips the deleted part of a batch only if it stores no earlier record.
        if !self.settings.defects.keeps_deleted_records || self.batches.is_empty() {
            fetch.span.first = fetched.first.max(self.start_offset);
        }
        if self.settings.rules.caps_fetch_by_locks() {
            self.cap_by_free_locks(&mut fetch);
        }

        let has_offsets = fetch.span.first.max(self.start_offset) <= fetch.span.last;
        if self.status() == ShareStatus::Active && fetch.records_wanted > 0 && has_offsets {
            self.fill(&mut fetch);
        }
        fetch.acquired
    }

    /// Limits a fetch to the number of records that may still become in flight.
    fn cap_by_free_locks(&self, fetch: &mut Fetch<'_>) {
        let free = self.free_locks();
        let stores_only_deleted = self.start_offset == self.end_offset && !self.batches.is_empty();
        if free <= 0 {
            // Records in flight can still be delivered again.
            fetch.span.last = fetch.span.last.min(self.end_offset - 1);
        } else if free > 1 && stores_only_deleted {
            // Kafka counts one record in flight in this case.
            fetch.records_wanted = fetch.records_wanted.min(free - 1);
        } else {
            fetch.records_wanted = fetch.records_wanted.min(free);
        }
    }

    /// Acquires in-flight records and then new ones, and updates the [`Bookkeeping`](super::Bookkeeping).
    fn fill(&mut self, fetch: &mut Fetch<'_>) {
        let previous_end = self.end_offset;
        self.archive_absent(fetch.span.first);
        self.acquire_again(fetch);

        // With nothing in flight, any available record is a deleted one. The fetch now passes it.
        if self.start_offset == previous_end {
            self.bookkeeping.overlooks_available = self.first_available().is_some();
        }
        self.acquire_new(fetch);

        // The search for gaps continues after the acquired records, until it has passed all that were in flight.
        if self.bookkeeping.gap_search.is_some()
            && let Some(last) = fetch.acquired.last()
        {
            let next = last.range.last + 1;
            self.bookkeeping.gap_search = (next < previous_end).then_some(next);
        }
    }

    /// Returns a lock that starts at `now`, with the partition's next lock number.
    fn new_lock(&mut self, now: TimeMs) -> Lock {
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
            let is_absent = range.first >= start && range.last < first;
            if is_absent && record.is_available() && record.delivery_count == 0 {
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
        // The span can begin within a batch. The keys are copied, because the loop changes the batches.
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
            if fetch.records_wanted <= 0 {
                break;
            }
            self.cut_undelivered(key, fetch);
            let is_throttled = self.batches[&key].runs().any(|(run, record)| {
                span.contains(run.first)
                    && record.is_available()
                    && self.settings.halvings(record) > 0
            });

            if is_throttled {
                // A throttled batch never shares a fetch with other records.
                if fetch.acquired.is_empty() {
                    self.acquire_batch(key, Delivery::Throttled, fetch);
                }
                fetch.records_wanted = 0;
            } else {
                self.acquire_batch(key, Delivery::Normal, fetch);
            }
        }
    }

    /// Splits the in-flight batch that starts at `key` after the wanted records, so that the fetch
    /// does not acquire all of it. Applies only to a gap in the persisted state.
    fn cut_undelivered(&mut self, key: Offset, fetch: &Fetch<'_>) {
        let batch = &self.batches[&key];
        if !batch.is_gap() {
            return;
        }
        let record = *batch.record(key);
        let end = batch.range.last;

        let last = fetch.last_wanted(key.max(fetch.span.first), end.min(fetch.span.last));
        if last < end {
            self.insert(OffsetRange::new(key, last), record);
            self.insert(OffsetRange::new(last + 1, end), record);
        }
    }

    /// Acquires available records of the in-flight batch under `key`
    /// (`SharePartition.acquireSubsetBatchRecords`).
    fn acquire_batch(&mut self, key: Offset, delivery: Delivery, fetch: &mut Fetch<'_>) {
        let mut lock = self.new_lock(fetch.now);
        let settings = self.settings;
        let span = fetch.span;
        let lock_count = &mut self.lock_count;
        let batch = self.batches.get_mut(&key).expect("its key was just read");
        if batch.shared().is_some_and(|record| !record.is_available()) {
            return;
        }

        // If the fetch may take only a part of the batch, each record needs its own state.
        let batch_records = batch.range.len();
        let mut take_max = match settings.acquire_mode {
            AcquireMode::BatchOptimized => batch_records,
            AcquireMode::RecordLimit => fetch.records_wanted,
        };
        let covers_batch = span.contains(batch.range.first) && span.contains(batch.range.last);
        if !covers_batch || delivery == Delivery::Throttled || take_max < batch_records {
            batch.split(lock_count);
        }

        let mut taken = 0;
        let mut has_portion = false;
        let available = batch
            .runs_mut()
            .filter(|(run, record)| span.contains(run.first) && record.is_available());
        for (run, record) in available {
            let is_alone = settings.is_delivered_alone(record);
            if is_alone && taken > 0 {
                break;
            }

            // The first throttled record sets the portion: the number of records to take from this
            // batch. Kafka ignores the portion if the fetch has already taken that many.
            let halvings = settings.halvings(record);
            if halvings > 0 && !has_portion {
                has_portion = true;
                let portion = batch_records.checked_shr(halvings).unwrap_or(0).max(1);
                if portion > taken {
                    take_max = take_max.min(portion);
                }
            }

            *record = Record::acquired(fetch.member, record.delivery_count + 1, lock);
            if taken > 0 && settings.rules.merges_acquired_ranges() {
                fetch.add_or_merge(run, record.delivery_count);
            } else {
                fetch.add(run, record.delivery_count);
            }
            // The next run gets a lock of its own, with the same deadline.
            lock.number = Lock::next_number(lock_count);

            taken += run.len();
            if is_alone || taken >= take_max {
                break;
            }
        }
    }

    /// Acquires the fetched records that follow those in flight
    /// (`SharePartition.acquireNewBatchRecords`). The whole last batch becomes in flight, even if
    /// the member gets only a part of it.
    fn acquire_new(&mut self, fetch: &mut Fetch<'_>) {
        let preceding = self.batches.range(..=fetch.span.last).next_back();
        let after_stored = preceding.map_or(self.start_offset, |(_, batch)| batch.range.last + 1);
        let first = fetch.span.first.max(after_stored);
        if fetch.records_wanted <= 0 || first > fetch.span.last {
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

        self.acquire_batch(first, Delivery::Normal, fetch);
        // With a record limit, the end of the batch can stay available.
        self.bookkeeping
            .notice_if_available(self.batches[&first].record(last));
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
        let unthrottled = self
            .delivery_count_limit
            .div_ceil(2)
            .max(UNTHROTTLED_DELIVERIES_MIN);
        let next_delivery = record.delivery_count + 1;
        next_delivery.saturating_sub(unthrottled).into()
    }

    /// Whether this available record is delivered alone, because the next delivery is its last.
    fn is_delivered_alone(&self, record: &Record) -> bool {
        self.rules.throttles_redelivery()
            && self.delivery_count_limit > UNTHROTTLED_DELIVERIES_MIN
            && record.delivery_count + 1 == self.delivery_count_limit
    }
}
