//! Steps that convert the model's state to the protocol's types, call them, and store the result.

use isrlab_sim::protocol::share::{
    Lock, MemberId, NO_MEMBER, Record, RecordState, SharePartition, ShareState, StateWrite,
    UNKNOWN_COUNT,
};
use isrlab_sim::protocol::{Offset, TimeMs};

use super::constants::ShareProfile;
use super::state::{InFlightWrite, PersistedState, RecordSlot, ShareLagState, WriteKind, batch};
use crate::bit_set::below;

/// The only member of the share group.
pub(super) const MEMBER: MemberId = 1;

/// The outcome of a write from the leader to the share coordinator.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum WriteOutcome {
    Delivered,
    RequestLost,
    ResponseLost,
}

/// Derives a write's id from its record, so that the state needs no counter.
fn write_id(offset: u8, kind: WriteKind) -> u64 {
    u64::from(offset)
        + match kind {
            WriteKind::Awaited => 100,
            WriteKind::Background => 200,
        }
}

impl ShareLagState {
    /// Returns the leader's state as the protocol's type.
    pub(super) fn partition(&self, profile: ShareProfile) -> SharePartition {
        let records = (0..).zip(&self.records).filter_map(|(offset, slot)| {
            let state = slot.state?;
            let record = Record {
                state,
                delivery_count: slot.deliveries.into(),
                member: if state == RecordState::Acquired {
                    MEMBER
                } else {
                    NO_MEMBER
                },
                lock: slot.locked.then_some(Lock {
                    deadline: TimeMs::ZERO,
                    number: u64::from(offset),
                }),
                pending: slot
                    .pending
                    .then(|| (write_id(offset, WriteKind::Awaited), MEMBER)),
            };
            Some((Offset::from(offset), record))
        });
        let leader_epoch = i32::from(self.leader_epoch);
        let state_epoch = i32::from(self.state_epoch);
        let offsets = Offset::from(self.start_offset)..Offset::from(self.end_offset);
        SharePartition::restored(
            profile.settings(),
            leader_epoch,
            state_epoch,
            offsets,
            records,
        )
    }

    /// Stores the leader's share partition, and tracks which records are finished.
    fn set_partition(&mut self, partition: &SharePartition) {
        self.start_offset = partition.start_offset() as u8;
        self.end_offset = partition.end_offset() as u8;
        self.start_offset_max = self.start_offset_max.max(self.start_offset);
        self.records = Default::default();
        for (range, record) in partition.runs() {
            for at in range.first..=range.last {
                self.records[at as usize] = RecordSlot {
                    state: Some(record.state),
                    deliveries: record.delivery_count as u8,
                    pending: record.pending.is_some(),
                    locked: record.lock.is_some(),
                };
                self.done |= u8::from(record.is_settled()) << at;
            }
        }
    }

    /// Applies `update` to the leader's share partition, and sends the write that it returns. `None` if too many writes
    /// are in flight.
    pub(super) fn update_partition(
        &mut self,
        profile: ShareProfile,
        kind: WriteKind,
        update: impl FnOnce(&mut SharePartition) -> Option<StateWrite>,
    ) -> Option<()> {
        let mut partition = self.partition(profile);
        let write = update(&mut partition);
        self.set_partition(&partition);
        if let Some(write) = write {
            *self.writes.iter_mut().find(|slot| slot.is_none())? =
                Some(from_protocol(&write, kind));
        }
        Some(())
    }

    /// Returns the share coordinator's state as the protocol's type.
    pub(super) fn share_state(&self) -> ShareState {
        let persisted = &self.persisted;
        ShareState::restored(
            persisted.state_epoch.into(),
            persisted.leader_epoch.into(),
            persisted.start_offset.into(),
            persisted.count.map_or(UNKNOWN_COUNT, Offset::from),
            persisted.batches().collect(),
        )
    }

    pub(super) fn set_share_state(&mut self, state: &ShareState) {
        let summary = state.summary();
        let before = self.persisted;
        self.persisted = PersistedState {
            leader_epoch: summary.leader_epoch as u8,
            state_epoch: summary.state_epoch as u8,
            start_offset: summary.start_offset as u8,
            count: summary.delivery_complete_count.try_into().ok(),
            ..PersistedState::default()
        };
        for batch in state.batches() {
            for at in batch.range.first..=batch.range.last {
                self.persisted.states[at as usize] = Some(batch.state);
                self.persisted.deliveries[at as usize] = batch.delivery_count as u8;
            }
        }
        let summary_unchanged = (before.start_offset, before.count)
            == (self.persisted.start_offset, self.persisted.count);
        self.read_is_current &= summary_unchanged;
        self.count_fell |= self.persisted.count < before.count;
    }

    /// The leader reads the persisted state, after its election or after it was fenced.
    pub(super) fn read_state(&mut self, profile: ShareProfile) {
        let mut state = self.share_state();
        let mut partition = SharePartition::new(profile.settings(), i32::from(self.leader_epoch));
        let log_start = Offset::from(self.log_start);
        let read = state
            .read(i32::from(self.leader_epoch))
            .expect("leader epochs only increase");
        let altered = read.state_epoch() != i32::from(self.state_epoch);
        self.state_epoch = read.state_epoch() as u8;
        partition
            .initialize(Ok(read), log_start)
            .expect("the persisted state is valid");
        partition.log_start_moved(log_start);
        if altered {
            self.done = below(self.persisted.start_offset.max(self.log_start));
            self.start_offset_max = 0;
        }
        for batch in state
            .batches()
            .iter()
            .filter(|batch| batch.state.is_terminal())
        {
            self.done |= below(batch.range.last as u8 + 1) & !below(batch.range.first as u8);
        }
        self.set_share_state(&state);
        self.set_partition(&partition);
    }

    /// Ends the oldest write in flight. `None` if there is none.
    pub(super) fn end_write(&mut self, profile: ShareProfile, outcome: WriteOutcome) -> Option<()> {
        let write = self.writes[0]?;
        self.writes = [self.writes[1], None];
        let mut succeeded = outcome == WriteOutcome::Delivered;
        self.failures += u8::from(!succeeded);
        if outcome != WriteOutcome::RequestLost {
            let mut state = self.share_state();
            let mut request = to_protocol(&write);
            if profile == ShareProfile::NoFencing {
                request.leader_epoch = self.persisted.leader_epoch.into();
                request.state_epoch = self.persisted.state_epoch.into();
            }
            succeeded &= state.write(&request, profile.settings().rules).is_ok();
            self.set_share_state(&state);
        }
        if write.leader_epoch == self.leader_epoch && write.state_epoch == self.state_epoch {
            let mut partition = self.partition(profile);
            partition.complete_write(write_id(write.offset, write.kind), succeeded);
            self.done |= u8::from(succeeded && write.state.is_terminal()) << write.offset;
            self.set_partition(&partition);
        }
        Some(())
    }
}

fn from_protocol(write: &StateWrite, kind: WriteKind) -> InFlightWrite {
    let [batch] = write.batches[..] else {
        panic!("each record of the model is a batch of its own")
    };
    InFlightWrite {
        leader_epoch: write.leader_epoch as u8,
        state_epoch: write.state_epoch as u8,
        start_offset: write.start_offset as u8,
        count: write.delivery_complete_count as u8,
        offset: batch.range.first as u8,
        state: batch.state,
        deliveries: batch.delivery_count as u8,
        kind,
    }
}

fn to_protocol(write: &InFlightWrite) -> StateWrite {
    StateWrite {
        number: write_id(write.offset, write.kind),
        leader_epoch: write.leader_epoch.into(),
        state_epoch: write.state_epoch.into(),
        start_offset: write.start_offset.into(),
        delivery_complete_count: write.count.into(),
        batches: vec![batch(write.offset, write.state, write.deliveries)],
    }
}
