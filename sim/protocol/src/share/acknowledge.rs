//! The ways in which an acquisition ends: acknowledgement, release and lock expiry.
//!
//! A member *holds* the records that it has acquired. Acknowledging or releasing them takes two steps. First they get
//! their new state as *pending*, and the leader returns a write. Then [`SharePartition::complete_write`] makes that
//! state final, or rolls it back. An expired lock changes the state in one step.
//!
//! A *run* is a range of offsets that share one stored state: a whole batch, or one offset of a
//! batch that was split. A *write* sends new states to the share coordinator.
//! The *key* of a batch is its first offset. Unfinished records below the start offset were deleted from the log.

use super::partition::{ShareError, SharePartition};
use super::persister::{StateBatch, StateWrite};
use super::record::{Lock, MemberId, OffsetRange, Record, RecordState};
use crate::{Offset, TimeMs};

// Kafka's acknowledge types.
const GAP: i8 = 0;
const ACCEPT: i8 = 1;
const RELEASE: i8 = 2;
const REJECT: i8 = 3;

/// The fate of the states that wait for a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Resolution {
    /// The write has succeeded, so the states become final.
    Commit,
    /// The write has failed, so the states are undone.
    RollBack,
}

impl Resolution {
    /// Returns the resolution for a write with this result.
    pub fn of<T, E>(result: &Result<T, E>) -> Self {
        match result {
            Ok(_) => Self::Commit,
            Err(_) => Self::RollBack,
        }
    }
}

/// A member's acknowledgement of offsets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AcknowledgeBatch {
    /// The acknowledged offsets. The member must hold all that are not below the start offset.
    pub range: OffsetRange,
    /// Kafka's types (0 gap, 1 accept, 2 release, 3 reject): one for all offsets, or one for each.
    pub types: Vec<i8>,
}

impl AcknowledgeBatch {
    /// Acknowledges `first..=last` with one type. `id` is as in [`Self::types`].
    pub fn all(first: Offset, last: Offset, id: i8) -> AcknowledgeBatch {
        AcknowledgeBatch {
            range: OffsetRange::new(first, last),
            types: vec![id],
        }
    }

    /// Returns the target states. Fails if a type is unknown or their number is wrong.
    fn targets(&self) -> Result<Vec<RecordState>, ShareError> {
        let count = self.types.len();
        if count != 1 && count as Offset != self.range.len() {
            return Err(ShareError::InvalidRequest);
        }

        let target = |id: &i8| match *id {
            ACCEPT => Ok(RecordState::Acknowledged),
            RELEASE => Ok(RecordState::Available),
            GAP | REJECT => Ok(RecordState::Archived),
            _ => Err(ShareError::InvalidRequest),
        };
        self.types.iter().map(target).collect()
    }
}

/// Returns the entry for a record's new state in a [`StateWrite`].
fn entry(range: OffsetRange, record: &Record) -> StateBatch {
    StateBatch {
        range,
        state: record.state,
        delivery_count: record.delivery_count,
    }
}

impl SharePartition {
    /// Acknowledges records of `member`, either all or none (`SharePartition.acknowledge`).
    ///
    /// The new states are final after [`SharePartition::complete_write`]. Returns no write if all
    /// offsets are below the start offset.
    ///
    /// # Errors
    /// [`ShareError::InvalidRecordState`] or [`ShareError::InvalidRequest`].
    pub fn acknowledge(
        &mut self,
        member: MemberId,
        acknowledged: &[AcknowledgeBatch],
    ) -> Result<Option<StateWrite>, ShareError> {
        let write_number = self.next_write_number();
        let mut entries = Vec::new();
        for batch in acknowledged {
            if let Err(error) = self.acknowledge_batch(member, batch, write_number, &mut entries) {
                self.end_pending(write_number, Resolution::RollBack);
                return Err(error);
            }
        }
        Ok(self.write(write_number, entries))
    }

    /// Applies one batch of a request, and adds the new states to `entries`. After an error, the caller must roll back.
    fn acknowledge_batch(
        &mut self,
        member: MemberId,
        batch: &AcknowledgeBatch,
        write_number: u64,
        entries: &mut Vec<StateBatch>,
    ) -> Result<(), ShareError> {
        let targets = batch.targets()?;
        if batch.range.last < self.start_offset {
            return Ok(());
        }
        for key in self.batches_of(batch.range)? {
            self.acknowledge_within(key, member, batch.range, &targets, write_number, entries)?;
        }
        Ok(())
    }

    /// Returns the keys of the in-flight batches that overlap `range`.
    /// Fails if the range begins before the stored batches, or ends after them.
    fn batches_of(&self, range: OffsetRange) -> Result<Vec<Offset>, ShareError> {
        // Kafka stores no batch for offsets without a persisted state (`Batch::is_gap`), so the lookups skip those.
        let stored = |keys| {
            self.batches
                .range(keys)
                .filter(|(_, batch)| !batch.is_gap())
        };
        let last_starting_by = |offset| stored(Offset::MIN..=offset).next_back();

        // The start offset may have passed the beginning of the range.
        let begins_before_start = range.first < self.start_offset;
        let mut first = last_starting_by(range.first);
        if first.is_none() && begins_before_start {
            first = last_starting_by(self.start_offset);
        }
        let Some((&first_key, first_batch)) = first else {
            if begins_before_start && range.last >= self.end_offset {
                return Err(ShareError::InvalidRequest);
            }
            return Err(ShareError::InvalidRecordState);
        };

        let overlapping = stored(first_key..=range.last);
        let last_batch = overlapping
            .clone()
            .next_back()
            .map_or(first_batch, |(_, batch)| batch);
        if range.last > last_batch.range.last {
            return Err(ShareError::InvalidRequest);
        }
        Ok(overlapping.map(|(&key, _)| key).collect())
    }

    /// Acknowledges the offsets of `range` in the in-flight batch stored under `key`.
    ///
    /// An unsplit batch has one state for all its offsets (`shared`). It is split first if the
    /// acknowledgement does not apply to all of them alike.
    fn acknowledge_within(
        &mut self,
        key: Offset,
        member: MemberId,
        range: OffsetRange,
        targets: &[RecordState],
        write_number: u64,
        entries: &mut Vec<StateBatch>,
    ) -> Result<(), ShareError> {
        let start_offset = self.start_offset;
        let delivery_limit = self.settings.delivery_count_limit;
        let lock_count = &mut self.lock_count;
        let batch = self.batches.get_mut(&key).expect("its key was just read");
        if batch.range.last < start_offset {
            return Ok(());
        }

        let covers_batch = range.contains(batch.range.first) && range.contains(batch.range.last);
        let has_target_per_offset = targets.len() > 1;
        if let Some(record) = batch.shared() {
            check_held(record, member)?;
            if !covers_batch || has_target_per_offset || batch.range.first < start_offset {
                batch.split(lock_count);
            }
        }

        let is_split = batch.shared().is_none();
        for (run, record) in batch.runs_mut() {
            let is_affected = range.contains(run.first) && run.first >= start_offset;
            if is_split && !is_affected {
                continue;
            }
            check_held(record, member)?;
            let target = if has_target_per_offset {
                targets[(run.first - range.first) as usize]
            } else {
                targets[0]
            };
            record.leave_acquired_pending(target, delivery_limit, write_number);
            entries.push(entry(run, record));
        }
        Ok(())
    }

    /// Releases the records of a member that leaves (`SharePartition.releaseAcquiredRecords`), and
    /// returns the write, if any. Records at the delivery limit or below the start offset are
    /// archived.
    pub fn release_member(&mut self, member: MemberId) -> Option<StateWrite> {
        let write_number = self.next_write_number();
        let start_offset = self.start_offset;
        let delivery_limit = self.settings.delivery_count_limit;
        let lock_count = &mut self.lock_count;

        let mut entries = Vec::new();
        for batch in self.batches.values_mut() {
            let held = |record: &Record| check_held(record, member).is_ok();
            // The records on the two sides of the start offset get different states.
            if batch.straddles(start_offset) && batch.shared().is_some_and(held) {
                batch.split(lock_count);
            }
            for (run, record) in batch.runs_mut().filter(|(_, record)| held(record)) {
                let target = released_to(run, start_offset);
                record.leave_acquired_pending(target, delivery_limit, write_number);
                entries.push(entry(run, record));
            }
        }
        self.write(write_number, entries)
    }

    /// Returns the time at which the next lock expires; `None` if no lock is running.
    pub fn next_expiry(&self) -> Option<TimeMs> {
        self.next_lock().map(|(lock, _)| lock.deadline)
    }

    /// Returns the lock that expires first, and the first offset of its run. That run may be waiting for a write.
    fn next_lock(&self) -> Option<(Lock, Offset)> {
        self.runs()
            .filter_map(|(run, record)| record.lock.map(|lock| (lock, run.first)))
            .min()
    }

    /// Expires the locks that end by `now`, and stops at the first that causes a write. The records
    /// of an expired lock change state immediately, even if the write fails.
    pub fn expire_lock(&mut self, now: TimeMs) -> Option<StateWrite> {
        loop {
            let (lock, offset) = self.next_lock()?;
            if lock.deadline > now {
                return None;
            }
            if let Some(write) = self.expire_at(offset) {
                return Some(write);
            }
        }
    }

    /// Expires the lock at `offset` regardless of its deadline, for models without time. Returns no
    /// write if the record already waits for one.
    pub fn expire_at(&mut self, offset: Offset) -> Option<StateWrite> {
        let write_number = self.next_write_number();
        let start_offset = self.start_offset;
        let delivery_limit = self.settings.delivery_count_limit;
        let lock_count = &mut self.lock_count;
        let (_, batch) = self.batches.range_mut(..=offset).next_back()?;

        // The lock of an unsplit batch covers all its records, even if the start offset forces a split now.
        let was_shared = batch.shared().is_some();
        if was_shared && batch.straddles(start_offset) {
            batch.split(lock_count);
        }

        let mut entries = Vec::new();
        for (run, record) in batch
            .runs_mut()
            .filter(|(run, _)| was_shared || run.first == offset)
        {
            record.lock = None;
            if record.state == RecordState::Acquired {
                record.leave_acquired(released_to(run, start_offset), delivery_limit);
                self.bookkeeping.notice_if_available(record);
                entries.push(entry(run, record));
            }
        }
        self.write(write_number, entries)
    }

    /// Completes a write: its states become final, or are rolled back. The start
    /// offset then advances over terminal records.
    pub fn complete_write(&mut self, write_number: u64, resolution: Resolution) {
        let had_pending = self.end_pending(write_number, resolution);

        // No record waits for the write of an expired lock, so its states are final even if it fails.
        if resolution == Resolution::Commit || !had_pending {
            self.advance_start();
        }
    }

    /// Commits or rolls back the records that wait for this write. Returns whether there were any.
    fn end_pending(&mut self, write_number: u64, resolution: Resolution) -> bool {
        let start_offset = self.start_offset;
        let delivery_limit = self.settings.delivery_count_limit;
        let defects = self.settings.defects;

        // A rollback releases a record whose lock has expired meanwhile, except with KAFKA-19476.
        let state_if_expired = |run: OffsetRange, delivery_count: u16| {
            if defects.keeps_expired_locks {
                None
            } else if delivery_count >= delivery_limit {
                Some(RecordState::Archived)
            } else if defects.keeps_deleted_records {
                Some(RecordState::Available)
            } else {
                Some(released_to(run, start_offset))
            }
        };

        let mut had_pending = false;
        for (run, record) in self.batches.values_mut().flat_map(|batch| batch.runs_mut()) {
            if !record.waits_for(write_number) {
                continue;
            }
            match resolution {
                Resolution::Commit => record.commit(),
                Resolution::RollBack => {
                    let if_expired = state_if_expired(run, record.delivery_count);
                    record.roll_back(if_expired);
                }
            }
            self.bookkeeping.notice_if_available(record);
            had_pending = true;
        }
        had_pending
    }
}

/// Returns the state of a released record. Below the start offset it is archived.
fn released_to(run: OffsetRange, start_offset: Offset) -> RecordState {
    if run.last < start_offset {
        RecordState::Archived
    } else {
        RecordState::Available
    }
}

/// Fails unless `member` has acquired the record and still holds it.
fn check_held(record: &Record, member: MemberId) -> Result<(), ShareError> {
    if record.state == RecordState::Acquired && record.member == member {
        Ok(())
    } else {
        Err(ShareError::InvalidRecordState)
    }
}
