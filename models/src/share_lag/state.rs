//! The state, and how it is packed.

use super::constants::ShareConstants;
use isrlab_checker::Fields;

const RECORDS: usize = ShareConstants::RECORDS_MAX as usize;

/// A record as the leader sees it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct RecordSlot {
    /// 0: not in flight; else 1 + the position of its state among Available, Acquired,
    /// Acknowledged, Archived.
    pub state: u8,
    pub deliveries: u8,
    /// A write is under way that is to make the state lasting.
    pub pending: bool,
    /// Its acquisition lock has not expired.
    pub locked: bool,
}

/// A write on its way to the share coordinator: one record each.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct WriteUnderWay {
    pub there: bool,
    pub leader_epoch: u8,
    /// The state epoch that leader knew.
    pub state_epoch: u8,
    pub start_offset: u8,
    pub count: u8,
    pub offset: u8,
    /// The record's new state, as in [`RecordSlot::state`].
    pub state: u8,
    pub deliveries: u8,
    /// The record waits for it: not so when a lock expired.
    pub awaited: bool,
}

/// What the share coordinator keeps.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct PersistedState {
    /// The last leader that read or wrote.
    pub leader_epoch: u8,
    pub state_epoch: u8,
    pub start_offset: u8,
    /// The delivery complete count, plus 1; 0: not known.
    pub count: u8,
    /// Each record's state, as in [`RecordSlot::state`]; 0: nothing is kept of it.
    pub states: [u8; RECORDS],
    pub deliveries: [u8; RECORDS],
}

/// Log, leader, share coordinator, group coordinator and what has been.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct ShareLagState {
    pub log_start: u8,
    pub log_end: u8,
    pub quiet: bool,
    pub leader_epoch: u8,
    /// The state epoch as the leader knows it.
    pub state_epoch: u8,
    pub start_offset: u8,
    /// SPEO, exclusive.
    pub end_offset: u8,
    pub records: [RecordSlot; RECORDS],
    /// Writes under way, the older first.
    pub writes: [WriteUnderWay; ShareConstants::WRITES],
    pub persisted: PersistedState,
    /// The summary that the group coordinator has read (start offset; count plus 1), before it
    /// knows the end offset. With the end offset first: that, and 0.
    pub read: Option<(u8, u8)>,
    /// What it reads now is what the share coordinator has now.
    pub read_is_current: bool,
    /// The last lag answered, plus 1; 0: none yet, or not since the producers stopped.
    pub answered: u8,
    pub failures: u8,
    pub log_moves: u8,
    pub write_failed: bool,
    /// Records that are done with: terminal and lasting, or gone from the log, or below what the
    /// offset was altered to.
    pub done: u8,
    /// The highest SPSO since the last alteration.
    pub start_offset_max: u8,
    /// A lag answered in the quiet was higher than the one before.
    pub rose_in_quiet: bool,
    pub count_fell: bool,
}

impl ShareLagState {
    pub(super) fn visit_fields(&mut self, fields: &mut Fields) {
        fields.number(&mut self.log_start, 2);
        fields.number(&mut self.log_end, 2);
        fields.flag(&mut self.quiet);
        fields.number(&mut self.leader_epoch, 2);
        fields.number(&mut self.state_epoch, 1);
        fields.number(&mut self.start_offset, 2);
        fields.number(&mut self.end_offset, 2);
        for record in &mut self.records {
            fields.number(&mut record.state, 3);
            fields.number(&mut record.deliveries, 2);
            fields.flag(&mut record.pending);
            fields.flag(&mut record.locked);
        }
        for write in &mut self.writes {
            fields.flag(&mut write.there);
            fields.number(&mut write.leader_epoch, 2);
            fields.number(&mut write.state_epoch, 1);
            fields.number(&mut write.start_offset, 2);
            fields.number(&mut write.count, 2);
            fields.number(&mut write.offset, 2);
            fields.number(&mut write.state, 3);
            fields.number(&mut write.deliveries, 2);
            fields.flag(&mut write.awaited);
        }
        fields.number(&mut self.persisted.leader_epoch, 2);
        fields.number(&mut self.persisted.state_epoch, 1);
        fields.number(&mut self.persisted.start_offset, 2);
        fields.number(&mut self.persisted.count, 3);
        self.persisted.states.iter_mut().for_each(|state| fields.number(state, 3));
        self.persisted.deliveries.iter_mut().for_each(|count| fields.number(count, 2));
        let (mut there, (mut start, mut count)) = (self.read.is_some(), self.read.unwrap_or_default());
        fields.flag(&mut there);
        fields.number(&mut start, 2);
        fields.number(&mut count, 3);
        self.read = there.then_some((start, count));
        fields.flag(&mut self.read_is_current);
        fields.number(&mut self.answered, 3);
        fields.number(&mut self.failures, 2);
        fields.number(&mut self.log_moves, 2);
        fields.flag(&mut self.write_failed);
        fields.number(&mut self.done, 3);
        fields.number(&mut self.start_offset_max, 2);
        fields.flag(&mut self.rose_in_quiet);
        fields.flag(&mut self.count_fell);
    }
}
