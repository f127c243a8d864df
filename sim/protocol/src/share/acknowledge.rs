//! The ways in which an acquisition ends: acknowledgement, release and lock expiry.
//!
//! A *run* is a range of offsets that share one stored state: a whole batch, or one offset of a
//! batch that was split. A *write* sends new states to the share coordinator.

use super::partition::{ShareError, SharePartition};
use super::persister::{StateBatch, StateWrite};
use super::record::{Lock, MemberId, OffsetRange, Record, RecordState};
use crate::{Offset, TimeMs};

/// A member's acknowledgement of offsets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AcknowledgeBatch {
    /// The member must hold those of them that are not below the start offset.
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
        let target = |id: &i8| match id {
            1 => Ok(RecordState::Acknowledged),
            2 => Ok(RecordState::Available),
            0 | 3 => Ok(RecordState::Archived),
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
                self.end_pending(write_number, false);
                return Err(error);
            }
        }
        Ok(self.write(write_number, entries))
    }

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
    fn batches_of(&self, range: OffsetRange) -> Result<Vec<Offset>, ShareError> {
        let begins_before_start = range.first < self.start_offset;
        let past_end = begins_before_start && range.last >= self.end_offset;
        let stored = |keys| {
            self.batches
                .range(keys)
                .filter(|(_, batch)| !batch.is_gap())
        };
        let floor = |offset| stored(Offset::MIN..=offset).next_back();
        let from = floor(range.first)
            .or_else(|| floor(self.start_offset).filter(|_| begins_before_start))
            .ok_or(if past_end {
                ShareError::InvalidRequest
            } else {
                ShareError::InvalidRecordState
            })?;
        let overlapping = stored(*from.0..=range.last);
        let (_, last) = overlapping.clone().next_back().unwrap_or(from);
        if range.last > last.range.last {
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
        let (start, limit) = (self.start_offset, self.settings.delivery_count_limit);
        let lock_count = &mut self.lock_count;
        let batch = self.batches.get_mut(&key).expect("its key was just read");
        if batch.range.last < start {
            return Ok(());
        }
        let whole = range.contains(batch.range.first) && range.contains(batch.range.last);
        if let Some(record) = batch.shared() {
            check_held(record, member)?;
            if !whole || targets.len() > 1 || batch.range.first < start {
                batch.split(lock_count);
            }
        }
        let shared = batch.shared().is_some();
        for (run, record) in batch.runs_mut() {
            if !shared && (!range.contains(run.first) || run.first < start) {
                continue;
            }
            check_held(record, member)?;
            let target = if targets.len() > 1 {
                targets[(run.first - range.first) as usize]
            } else {
                targets[0]
            };
            record.leave_acquired_pending(target, limit, write_number);
            entries.push(entry(run, record));
        }
        Ok(())
    }

    /// Releases the records of a member that leaves (`SharePartition.releaseAcquiredRecords`), and
    /// returns the write, if any. Records at the delivery limit or below the start offset are
    /// archived.
    pub fn release_member(&mut self, member: MemberId) -> Option<StateWrite> {
        let write_number = self.next_write_number();
        let (start, limit) = (self.start_offset, self.settings.delivery_count_limit);
        let lock_count = &mut self.lock_count;
        let mut entries = Vec::new();
        for batch in self.batches.values_mut() {
            let held = |record: &Record| check_held(record, member).is_ok();
            if batch.range.first < start
                && batch.range.last >= start
                && batch.shared().is_some_and(held)
            {
                batch.split(lock_count);
            }
            for (run, record) in batch.runs_mut().filter(|(_, record)| held(record)) {
                let target = released_to(run, start);
                record.leave_acquired_pending(target, limit, write_number);
                entries.push(entry(run, record));
            }
        }
        self.write(write_number, entries)
    }

    /// When the next lock expires, if one will.
    pub fn next_expiry(&self) -> Option<TimeMs> {
        self.next_lock().map(|(lock, _)| lock.deadline)
    }

    /// The lock that expires first, whether its record is Acquired or waits for a write.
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
        let (start, limit) = (self.start_offset, self.settings.delivery_count_limit);
        let lock_count = &mut self.lock_count;
        let batch = self.batches.range_mut(..=offset).next_back()?.1;
        let was_shared = batch.shared().is_some();
        if was_shared && batch.range.first < start && batch.range.last >= start {
            batch.split(lock_count);
        }
        let mut entries = Vec::new();
        for (run, record) in batch
            .runs_mut()
            .filter(|(run, _)| was_shared || run.first == offset)
        {
            record.lock = None;
            if record.state == RecordState::Acquired {
                record.leave_acquired(released_to(run, start), limit);
                self.books.overlooks_available &= !record.is_available();
                entries.push(entry(run, record));
            }
        }
        self.write(write_number, entries)
    }

    /// Completes a write: its states become final if `written`, or else are rolled back. The start
    /// offset then advances over terminal records.
    pub fn complete_write(&mut self, write_number: u64, written: bool) {
        let changed = self.end_pending(write_number, written);
        if written || !changed {
            self.advance_start();
        }
    }

    /// Commits or rolls back the records that wait for this write. Returns whether there were any.
    fn end_pending(&mut self, write_number: u64, written: bool) -> bool {
        let (start, limit) = (self.start_offset, self.settings.delivery_count_limit);
        let releases_expired_locks = !self.settings.defects.keeps_expired_locks;
        let mut any = false;
        for (run, record) in self.batches.values_mut().flat_map(|batch| batch.runs_mut()) {
            if record
                .pending
                .is_some_and(|(write, _)| write == write_number)
            {
                let is_at_limit = record.delivery_count >= limit;
                let released = if is_at_limit {
                    RecordState::Archived
                } else if self.settings.defects.keeps_deleted_records {
                    RecordState::Available
                } else {
                    released_to(run, start)
                };
                record.end_write(written, releases_expired_locks.then_some(released));
                self.books.overlooks_available &= !record.is_available();
                any = true;
            }
        }
        any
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

fn check_held(record: &Record, member: MemberId) -> Result<(), ShareError> {
    let held = record.state == RecordState::Acquired && record.member == member;
    held.then_some(()).ok_or(ShareError::InvalidRecordState)
}
