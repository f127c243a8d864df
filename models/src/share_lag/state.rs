//! The state and its packed form.
//!
//! The *state epoch* rises with each reset of the group's offset. The share coordinator uses it to
//! reject writes from before the reset.

use isrlab_checker::Fields;
use isrlab_sim::protocol::share::{OffsetRange, RecordState, StateBatch};

use super::constants::ShareConstants;

const RECORDS: usize = ShareConstants::RECORDS_MAX as usize;

/// The leader's view of a record.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct RecordSlot {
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
pub struct InFlightWrite {
    pub leader_epoch: u8,
    pub state_epoch: u8,
    pub start_offset: u8,
    /// The delivery complete count.
    pub count: u8,
    /// The offset of the record whose state is written.
    pub offset: u8,
    pub state: RecordState,
    pub deliveries: u8,
    /// The record is pending until this write ends. False for the write after an expired lock.
    pub awaited: bool,
}

/// The packed form of a free slot in [`ShareLagState::writes`].
const NO_WRITE: InFlightWrite = InFlightWrite {
    leader_epoch: 0,
    state_epoch: 0,
    start_offset: 0,
    count: 0,
    offset: 0,
    state: RecordState::Available,
    deliveries: 0,
    awaited: false,
};

/// The share coordinator's state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct PersistedState {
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
pub struct Reading {
    pub offset: u8,
    /// The summary's delivery complete count, if it is known.
    pub count: Option<u8>,
}

/// The log, the leader and both coordinators, with the history that the properties need.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct ShareLagState {
    pub log_start: u8,
    pub log_end: u8,
    /// Nothing is produced any more.
    pub quiet: bool,
    pub leader_epoch: u8,
    /// The leader's copy of the state epoch.
    pub state_epoch: u8,
    /// The share-partition start offset (SPSO).
    pub start_offset: u8,
    /// The share-partition end offset (SPEO), exclusive.
    pub end_offset: u8,
    /// Indexed by offset.
    pub records: [RecordSlot; RECORDS],
    /// The writes in flight, oldest first.
    pub writes: [Option<InFlightWrite>; ShareConstants::WRITES],
    pub persisted: PersistedState,
    /// The group coordinator's first reading, until it makes the second.
    pub read: Option<Reading>,
    /// The share coordinator's summary has not changed since `read`.
    pub read_is_current: bool,
    /// The last lag reported while `quiet`.
    pub last_quiet_lag: Option<i8>,
    /// Failed writes so far.
    pub failures: u8,
    /// Moves of the log start offset so far.
    pub log_moves: u8,
    /// Bit set of the finished records: in a persisted terminal state, deleted from the log, or below a reset offset.
    pub done: u8,
    /// The highest SPSO since the last reset.
    pub start_offset_max: u8,
    /// The backlog has risen while `quiet`, after `read`.
    pub backlog_rose_since_read: bool,
    /// The backlog has risen after the first reading of `last_quiet_lag`.
    pub backlog_rose: bool,
    /// The last step raised `last_quiet_lag`.
    pub rose: bool,
    /// The last step raised `last_quiet_lag` without `backlog_rose`.
    pub rose_alone: bool,
    /// The last step, which was not a reset, lowered the persisted delivery complete count.
    pub count_fell: bool,
}

fn visit_record_state(state: &mut Option<RecordState>, fields: &mut Fields) {
    const STATES: [RecordState; 4] = [
        RecordState::Available,
        RecordState::Acquired,
        RecordState::Acknowledged,
        RecordState::Archived,
    ];
    let mut index = STATES
        .iter()
        .position(|&candidate| Some(candidate) == *state)
        .map(|index| index as u8);
    fields.optional(&mut index, 3);
    *state = index.map(|index| STATES[usize::from(index)]);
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

    /// Visits each field for packing or unpacking. The numeric arguments are widths in bits.
    pub(super) fn visit_fields(&mut self, fields: &mut Fields) {
        fields.number(&mut self.log_start, 2);
        fields.number(&mut self.log_end, 2);
        fields.flag(&mut self.quiet);
        fields.number(&mut self.leader_epoch, 2);
        fields.number(&mut self.state_epoch, 1);
        fields.number(&mut self.start_offset, 2);
        fields.number(&mut self.end_offset, 2);
        for record in &mut self.records {
            visit_record_state(&mut record.state, fields);
            fields.number(&mut record.deliveries, 2);
            fields.flag(&mut record.pending);
            fields.flag(&mut record.locked);
        }
        for slot in &mut self.writes {
            let (mut state, mut write) = (slot.map(|write| write.state), slot.unwrap_or(NO_WRITE));
            let mut is_in_flight = slot.is_some();
            fields.flag(&mut is_in_flight);
            fields.number(&mut write.leader_epoch, 2);
            fields.number(&mut write.state_epoch, 1);
            fields.number(&mut write.start_offset, 2);
            fields.number(&mut write.count, 2);
            fields.number(&mut write.offset, 2);
            visit_record_state(&mut state, fields);
            fields.number(&mut write.deliveries, 2);
            fields.flag(&mut write.awaited);
            *slot = state
                .filter(|_| is_in_flight)
                .map(|state| InFlightWrite { state, ..write });
        }
        fields.number(&mut self.persisted.leader_epoch, 2);
        fields.number(&mut self.persisted.state_epoch, 1);
        fields.number(&mut self.persisted.start_offset, 2);
        fields.optional(&mut self.persisted.count, 3);
        self.persisted
            .states
            .iter_mut()
            .for_each(|state| visit_record_state(state, fields));
        self.persisted
            .deliveries
            .iter_mut()
            .for_each(|count| fields.number(count, 2));
        let (mut has_read, mut read) = (self.read.is_some(), self.read.unwrap_or_default());
        fields.flag(&mut has_read);
        fields.number(&mut read.offset, 2);
        fields.optional(&mut read.count, 3);
        self.read = has_read.then_some(read);
        fields.flag(&mut self.read_is_current);
        // A lag can be as low as −6.
        let mut code = self.last_quiet_lag.map(|lag| (lag + 6) as u8);
        fields.optional(&mut code, 4);
        self.last_quiet_lag = code.map(|code| code as i8 - 6);
        fields.number(&mut self.failures, 2);
        fields.number(&mut self.log_moves, 2);
        fields.number(&mut self.done, 3);
        fields.number(&mut self.start_offset_max, 2);
        fields.flag(&mut self.backlog_rose_since_read);
        fields.flag(&mut self.backlog_rose);
        fields.flag(&mut self.rose);
        fields.flag(&mut self.rose_alone);
        fields.flag(&mut self.count_fell);
    }
}
