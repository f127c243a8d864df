//! The state of the share group model.
//!
//! The leader tracks the records *in flight*, from the group's start offset to its end offset. The share coordinator
//! *persists* their states, and the *delivery complete count*: the finished records from the start offset on.
//!
//! The *state epoch* rises with each reset of the group's offset. The share coordinator uses it to
//! reject writes from before the reset.

use std::ops::{Deref, Range};

use isrlab_protocol::Offset;
use isrlab_protocol::properties::lag::ReaderProgress;
use isrlab_protocol::share::{Bookkeeping, OffsetRange, RecordState, StateBatch};
use smallvec::SmallVec;

use crate::lag::Rises;
use crate::shared::Shared;

/// An item for each offset below the log's end offset.
type ByOffset<T> = SmallVec<[T; 4]>;

/// The leader's view of a record.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct RecordSlot {
    /// `None` if the record is not in flight.
    pub state: Option<RecordState>,
    /// The record's delivery count.
    pub deliveries: u16,
    /// The write that persists `state` is in flight.
    pub pending: bool,
    /// A failure of that write no longer rolls `state` back.
    pub is_final: bool,
    /// The record's acquisition lock has not expired.
    pub locked: bool,
}

impl RecordSlot {
    /// Whether the record is acknowledged or archived, and waits for no write.
    pub(super) fn is_settled(self) -> bool {
        !self.pending && self.state.is_some_and(RecordState::is_terminal)
    }
}

/// A write of one record's state to the share coordinator.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct InFlightWrite {
    pub leader_epoch: i32,
    pub state_epoch: i32,
    pub start_offset: Offset,
    /// The delivery complete count.
    pub count: Offset,
    /// The offset of the record whose state is written.
    pub offset: Offset,
    pub state: RecordState,
    pub deliveries: u16,
    pub kind: WriteKind,
}

/// Whether the leader waits for a write before a record's new state counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum WriteKind {
    /// The record is pending until the write ends, as after an acknowledgement.
    Awaited,
    /// The record has its new state already, as after an expired lock.
    Background,
}

/// The share coordinator's copy of one record's state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct SavedRecord {
    pub state: RecordState,
    pub deliveries: u16,
}

/// The share coordinator's state.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct PersistedState {
    /// The epoch of the last leader that read or wrote.
    pub leader_epoch: i32,
    pub state_epoch: i32,
    pub start_offset: Offset,
    /// The delivery complete count, if it is known.
    pub count: Option<Offset>,
    /// The saved state of each record. `None` if nothing is stored for it.
    pub records: ByOffset<Option<SavedRecord>>,
}

impl PersistedState {
    /// Returns the start offset and the delivery complete count, as the group coordinator reads them.
    pub(super) fn summary(&self) -> FirstRead {
        FirstRead {
            offset: self.start_offset,
            count: self.count,
        }
    }

    /// Returns a batch for each stored record from the start offset on.
    pub(super) fn batches(&self) -> impl Iterator<Item = StateBatch> {
        (0..).zip(&self.records).filter_map(|(offset, &record)| {
            let SavedRecord { state, deliveries } = record?;
            Some(batch(offset, state, deliveries))
        })
    }
}

/// Returns a batch of one record.
pub(super) fn batch(offset: Offset, state: RecordState, deliveries: u16) -> StateBatch {
    StateBatch {
        range: OffsetRange::new(offset, offset),
        state,
        delivery_count: deliveries,
    }
}

/// The first of the two values that the group coordinator reads to compute the lag.
///
/// It is the share coordinator's state summary (start offset and delivery complete count), or for
/// `broken-read-order` the log end offset.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct FirstRead {
    pub offset: Offset,
    /// The summary's delivery complete count, if it is known.
    pub count: Option<Offset>,
}

/// A [`ShareGroup`] and the group coordinator's readings of it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ShareLagState {
    /// States that differ only in their readings share one group.
    pub(crate) group: Shared<ShareGroup>,
    /// The group coordinator's first reading, until it makes the second.
    pub(crate) first_reading: Option<FirstRead>,
    /// The share coordinator's summary has not changed since `first_reading`.
    pub(crate) read_is_current: bool,
    pub(crate) rises: Rises,
    /// The backlog has risen without new records, after `first_reading`.
    pub(crate) backlog_rose_since_read: bool,
    /// The last step, which was not a reset, lowered the persisted delivery complete count.
    pub(crate) count_fell: bool,
}

impl Deref for ShareLagState {
    type Target = ShareGroup;

    fn deref(&self) -> &ShareGroup {
        &self.group
    }
}

/// The log, the leader and the share coordinator, with the history that the properties need.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct ShareGroup {
    pub(crate) log_start: Offset,
    pub(crate) log_end: Offset,
    pub(crate) leader_epoch: i32,
    /// The leader's copy of the state epoch.
    pub(crate) state_epoch: i32,
    /// The share-partition start offset (SPSO).
    pub(crate) start_offset: Offset,
    /// The share-partition end offset (SPEO), exclusive.
    pub(crate) end_offset: Offset,
    /// The remaining state of the leader's share partition, which the model only stores and restores.
    pub(crate) bookkeeping: Bookkeeping,
    pub(crate) records: ByOffset<RecordSlot>,
    /// The writes in flight, oldest first.
    pub(crate) writes: SmallVec<[InFlightWrite; 2]>,
    pub(crate) persisted: PersistedState,
    /// Lost writes so far.
    pub(crate) lost_writes: u32,
    /// Lost responses so far.
    pub(crate) lost_responses: u32,
    /// Moves of the log start offset so far.
    pub(crate) log_moves: u32,
    /// Whether each record was ever finished: in a persisted terminal state, deleted from the log,
    /// or below a reset offset.
    pub(crate) ever_finished: ByOffset<bool>,
    /// The deliveries of each unfinished record: the saved ones that the leader loaded, and all since. The model counts
    /// them itself, so `within-delivery-limit` does not rely on the leader's counts.
    pub(crate) true_deliveries: ByOffset<u16>,
    /// The highest SPSO of any leader since the last offset reset.
    pub(crate) start_offset_max: Offset,
}

impl ShareGroup {
    /// False after an offset reset, until the leader reads the persisted state again.
    pub(super) fn leader_is_current(&self) -> bool {
        self.state_epoch == self.persisted.state_epoch
    }

    /// Counts the records of the log that the group has not finished.
    pub(super) fn backlog(&self) -> i64 {
        self.backlog_in(0..self.log_end)
    }

    /// Appends a record to the log.
    pub(super) fn produce(&mut self) {
        self.log_end += 1;
        self.records.push(RecordSlot::default());
        self.persisted.records.push(None);
        self.ever_finished.push(false);
        self.true_deliveries.push(0);
    }

    /// Gives one delivery count to all records that are finished for good, which merges equivalent states.
    /// No later write competes with their persisted state, so nothing reads their counts again.
    pub(super) fn forget_final_deliveries(&mut self, limit: u16) {
        for (slot, delivered) in self.records.iter().zip(&mut self.true_deliveries) {
            if slot.state.is_none() || slot.is_settled() {
                *delivered = 0;
            }
        }

        if !self.leader_is_current() {
            return;
        }
        let records = self.records.iter_mut().zip(&mut self.persisted.records);
        for (offset, (slot, persisted)) in (0..).zip(records) {
            if slot.is_settled() {
                slot.deliveries = limit;
            }

            let is_passed = slot.state.is_none() && offset < self.start_offset;
            if let Some(saved) = persisted
                && saved.state.is_terminal()
                && (slot.is_settled() || is_passed)
                && self.writes.iter().all(|write| write.offset != offset)
            {
                saved.deliveries = limit;
            }
        }
    }

    /// Returns the first record with more than `limit` deliveries.
    pub(super) fn delivered_too_often(&self, limit: u16) -> Option<usize> {
        self.true_deliveries.iter().position(|&count| count > limit)
    }

    pub(super) fn mark_finished(&mut self, offsets: Range<Offset>) {
        self.ever_finished[offsets.start as usize..offsets.end as usize].fill(true);
    }
}

impl ReaderProgress for ShareGroup {
    /// Deleted records are finished. A record is not, while the leader waits for the write of its acknowledgement.
    fn finished(&self) -> impl Iterator<Item = Range<Offset>> {
        // After an offset reset, the leader's records are outdated until it reads the state again.
        let (start, records) = if self.leader_is_current() {
            (self.start_offset, &self.records[..])
        } else {
            (self.persisted.start_offset, &[][..])
        };
        let start = start.max(self.log_start);

        let settled = (0..)
            .zip(records)
            .filter(move |(offset, slot)| *offset >= start && slot.is_settled());
        std::iter::once(0..start).chain(settled.map(|(offset, _)| offset..offset + 1))
    }
}
