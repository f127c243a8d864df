//! The state of the model.
//!
//! The *state epoch* rises with each reset of the group's offset. The share coordinator uses it to
//! reject writes from before the reset.

use isrlab_sim::protocol::share::{OffsetRange, RecordState, StateBatch};

use super::constants::ShareConstants;

const RECORDS: usize = ShareConstants::RECORDS_MAX as usize;

/// The leader's view of a record.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct RecordSlot {
    /// `None` if the record is not in flight.
    pub state: Option<RecordState>,
    /// The record's delivery count.
    pub deliveries: u8,
    /// The write that persists `state` is in flight.
    pub pending: bool,
    /// Its acquisition lock has not expired.
    pub locked: bool,
}

/// A write of one record's state to the share coordinator.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct InFlightWrite {
    pub leader_epoch: u8,
    pub state_epoch: u8,
    pub start_offset: u8,
    /// The delivery complete count.
    pub count: u8,
    /// The offset of the record whose state is written.
    pub offset: u8,
    pub state: RecordState,
    pub deliveries: u8,
    pub kind: WriteKind,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum WriteKind {
    /// The record is pending until the write ends, as after an acknowledgement.
    Awaited,
    /// The record has its new state already, as after an expired lock.
    Background,
}

/// The share coordinator's state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct PersistedState {
    /// The epoch of the last leader that read or wrote.
    pub leader_epoch: u8,
    pub state_epoch: u8,
    pub start_offset: u8,
    /// The delivery complete count, if it is known.
    pub count: Option<u8>,
    /// By offset. `None` if nothing is stored for the record.
    pub states: [Option<RecordState>; RECORDS],
    /// The delivery count of each record, by offset.
    pub deliveries: [u8; RECORDS],
}

impl PersistedState {
    /// Returns a batch for each stored record from the start offset on.
    pub(super) fn batches(&self) -> impl Iterator<Item = StateBatch> {
        (self.start_offset..RECORDS as u8).filter_map(|offset| {
            let index = usize::from(offset);
            Some(batch(offset, self.states[index]?, self.deliveries[index]))
        })
    }
}

/// Returns a batch of one record.
pub(super) fn batch(offset: u8, state: RecordState, deliveries: u8) -> StateBatch {
    StateBatch {
        range: OffsetRange::new(offset.into(), offset.into()),
        state,
        delivery_count: deliveries.into(),
    }
}

/// The first of the two values that the group coordinator reads to compute the lag.
///
/// It is the share coordinator's state summary (start offset and delivery complete count), or for
/// `broken-read-order` the log end offset.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Reading {
    pub offset: u8,
    /// The summary's delivery complete count, if it is known.
    pub count: Option<u8>,
}

/// The log, the leader and both coordinators, with the history that the properties need.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct ShareLagState {
    pub(crate) log_start: u8,
    pub(crate) log_end: u8,
    /// Nothing is produced any more.
    pub(crate) quiet: bool,
    pub(crate) leader_epoch: u8,
    /// The leader's copy of the state epoch.
    pub(crate) state_epoch: u8,
    /// The share-partition start offset (SPSO).
    pub(crate) start_offset: u8,
    /// The share-partition end offset (SPEO), exclusive.
    pub(crate) end_offset: u8,
    /// Indexed by offset.
    pub(crate) records: [RecordSlot; RECORDS],
    /// The writes in flight, oldest first.
    pub(crate) writes: [Option<InFlightWrite>; ShareConstants::WRITES],
    pub(crate) persisted: PersistedState,
    /// The group coordinator's first reading, until it makes the second.
    pub(crate) read: Option<Reading>,
    /// The share coordinator's summary has not changed since `read`.
    pub(crate) read_is_current: bool,
    /// The last lag reported while `quiet`.
    pub(crate) last_quiet_lag: Option<i8>,
    /// Failed writes so far.
    pub(crate) failures: u8,
    /// Moves of the log start offset so far.
    pub(crate) log_moves: u8,
    /// Bit set of the finished records: in a persisted terminal state, deleted from the log, or below a reset offset.
    pub(crate) done: u8,
    /// The highest SPSO since the last reset.
    pub(crate) start_offset_max: u8,
    /// The backlog has risen while `quiet`, after `read`.
    pub(crate) backlog_rose_since_read: bool,
    /// The backlog has risen after the first reading of `last_quiet_lag`.
    pub(crate) backlog_rose: bool,
    /// The last step raised `last_quiet_lag`.
    pub(crate) rose: bool,
    /// The last step raised `last_quiet_lag` without `backlog_rose`.
    pub(crate) rose_alone: bool,
    /// The last step, which was not a reset, lowered the persisted delivery complete count.
    pub(crate) count_fell: bool,
}

impl ShareLagState {
    /// False after an offset reset, until the leader reads the persisted state again.
    pub(super) fn leader_is_current(&self) -> bool {
        self.state_epoch == self.persisted.state_epoch
    }

    /// Counts the records that the group has not finished. A record is not finished while the
    /// leader waits for the write of its acknowledgement.
    pub(super) fn backlog(&self) -> i64 {
        if !self.leader_is_current() {
            return (self.log_end - self.persisted.start_offset.max(self.log_start)).into();
        }
        (self.start_offset.max(self.log_start)..self.log_end)
            .map(|offset| self.records[usize::from(offset)])
            .filter(|slot| slot.pending || !slot.state.is_some_and(RecordState::is_terminal))
            .count() as i64
    }

    /// Returns the offsets that the leader tracks, as a bit set.
    pub(super) fn tracked(&self) -> u8 {
        (0..).zip(&self.records).fold(0, |set, (offset, record)| {
            set | u8::from(record.state.is_some()) << offset
        })
    }
}
