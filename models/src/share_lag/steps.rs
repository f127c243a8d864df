//! Steps that convert the model's state to the protocol's types, call them, and store the result.
//!
//! The rules are in [`SharePartition`] (the leader) and [`ShareState`] (the share coordinator). The model stores only
//! one small entry for each record, without times or counters of writes, so that equivalent states are equal.
//! A *write* sends a record's new state from the leader to the share coordinator.

use isrlab_protocol::share::{
    Lock, MemberId, NO_MEMBER, PendingWrite, Record, RecordState, Resolution, SharePartition,
    ShareSettings, ShareState, StateWrite, UNKNOWN_COUNT,
};
use isrlab_protocol::{Offset, TimeMs};

use super::state::{InFlightWrite, RecordSlot, SavedRecord, ShareGroup, WriteKind, batch};

/// The only member of the share group.
pub(super) const MEMBER: MemberId = 1;

/// The outcome of a write from the leader to the share coordinator.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum WriteOutcome {
    Delivered,
    RequestLost,
    ResponseLost,
}

/// The share coordinator's treatment of a write with an outdated leader epoch or state epoch.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum StaleWrites {
    Refused,
    Saved,
}

/// Derives a write's id from its record, so that the state needs no counter.
fn write_id(offset: Offset, kind: WriteKind) -> u64 {
    // The protocol numbers its own writes from 1, so these count down from the top. Each offset has two kinds.
    u64::MAX - (2 * offset as u64 + kind as u64)
}

impl ShareGroup {
    /// Returns the leader's state as the protocol's type.
    pub(super) fn partition(&self, settings: ShareSettings) -> SharePartition {
        let records = (0..).zip(&self.records).filter_map(|(offset, slot)| {
            let state = slot.state?;
            // A failed write gives the record back to its holder. `NO_MEMBER` means that it is not rolled back.
            let holder = if slot.is_final { NO_MEMBER } else { MEMBER };
            let record = Record {
                state,
                delivery_count: slot.deliveries,
                member: if state == RecordState::Acquired {
                    MEMBER
                } else {
                    NO_MEMBER
                },
                lock: slot.locked.then_some(Lock {
                    deadline: TimeMs::ZERO,
                    number: offset as u64,
                }),
                pending: slot.pending.then(|| PendingWrite {
                    number: write_id(offset, WriteKind::Awaited),
                    member: holder,
                }),
            };
            Some((offset, record))
        });

        SharePartition::restored(
            settings,
            self.leader_epoch,
            self.state_epoch,
            self.start_offset..self.end_offset,
            records,
        )
        .with_bookkeeping(self.bookkeeping)
    }

    /// Stores the leader's share partition, and tracks which records are finished.
    fn set_partition(&mut self, partition: &SharePartition) {
        self.start_offset = partition.start_offset();
        self.end_offset = partition.end_offset();
        self.start_offset_max = self.start_offset_max.max(self.start_offset);
        self.bookkeeping = partition.bookkeeping();

        self.records.fill(RecordSlot::default());
        for (range, record) in partition.runs() {
            for offset in range.first..=range.last {
                self.records[offset as usize] = RecordSlot {
                    state: Some(record.state),
                    deliveries: record.delivery_count,
                    pending: record.pending.is_some(),
                    is_final: record
                        .pending
                        .is_some_and(|write| write.member == NO_MEMBER),
                    locked: record.lock.is_some(),
                };
                self.ever_finished[offset as usize] |= record.is_settled();
            }
        }
    }

    /// Applies `change` to the leader's share partition, and returns its result. This sends no write.
    pub(super) fn change_partition<T>(
        &mut self,
        settings: ShareSettings,
        change: impl FnOnce(&mut SharePartition) -> T,
    ) -> T {
        let mut partition = self.partition(settings);
        let result = change(&mut partition);
        self.set_partition(&partition);
        result
    }

    /// Applies `update` to the leader's share partition, and sends the write that it returns.
    pub(super) fn update_partition(
        &mut self,
        settings: ShareSettings,
        kind: WriteKind,
        update: impl FnOnce(&mut SharePartition) -> Option<StateWrite>,
    ) {
        let write = self.change_partition(settings, update);
        self.writes
            .extend(write.map(|write| from_protocol(&write, kind)));
    }

    /// Returns the share coordinator's state as the protocol's type.
    pub(super) fn share_state(&self) -> ShareState {
        let persisted = &self.persisted;
        ShareState::restored(
            persisted.state_epoch,
            persisted.leader_epoch,
            persisted.start_offset,
            persisted.count.unwrap_or(UNKNOWN_COUNT),
            persisted.batches().collect(),
        )
    }

    /// Stores the share coordinator's state.
    pub(super) fn set_share_state(&mut self, state: &ShareState) {
        let summary = state.summary();
        let count = Some(summary.delivery_complete_count).filter(|&count| count != UNKNOWN_COUNT);
        let persisted = &mut self.persisted;
        persisted.leader_epoch = summary.leader_epoch;
        persisted.state_epoch = summary.state_epoch;
        persisted.start_offset = summary.start_offset;
        persisted.count = count;

        persisted.records.fill(None);
        for batch in state.batches() {
            for offset in batch.range.first..=batch.range.last {
                persisted.records[offset as usize] = Some(SavedRecord {
                    state: batch.state,
                    deliveries: batch.delivery_count,
                });
            }
        }
    }

    /// The leader reads the persisted state, after its election or after it was fenced.
    pub(super) fn read_state(&mut self, settings: ShareSettings) {
        let mut state = self.share_state();
        let mut partition = SharePartition::new(settings, self.leader_epoch);
        let log_start = self.log_start;
        let read = state
            .read(self.leader_epoch)
            .expect("leader epochs only increase");
        let was_reset = read.state_epoch() != self.state_epoch;
        self.state_epoch = read.state_epoch();
        partition
            .initialize(Ok(read), log_start)
            .expect("the persisted state is valid");
        partition.log_start_moved(log_start);

        // An offset reset discards the group's progress, so the history starts again.
        if was_reset {
            self.ever_finished.fill(false);
            self.mark_finished(0..self.persisted.start_offset.max(self.log_start));
            self.start_offset_max = 0;
        }

        for batch in state
            .batches()
            .iter()
            .filter(|batch| batch.state.is_terminal())
        {
            self.mark_finished(batch.range.first..batch.range.last + 1);
        }
        self.set_share_state(&state);
        self.set_partition(&partition);

        // Kafka forgets the deliveries that were not saved.
        for (delivered, saved) in self.true_deliveries.iter_mut().zip(&self.persisted.records) {
            *delivered = saved.map_or(0, |saved| saved.deliveries);
        }
    }

    /// Ends the oldest write in flight, first at the share coordinator and then at the leader.
    /// Returns `None` if there is no such write.
    pub(super) fn end_write(
        &mut self,
        settings: ShareSettings,
        stale_writes: StaleWrites,
        outcome: WriteOutcome,
    ) -> Option<()> {
        let write = *self.writes.first()?;
        self.writes.remove(0);
        match outcome {
            WriteOutcome::Delivered => {}
            WriteOutcome::RequestLost => self.lost_writes += 1,
            WriteOutcome::ResponseLost => self.lost_responses += 1,
        }

        let mut is_saved = false;
        if outcome != WriteOutcome::RequestLost {
            let mut state = self.share_state();
            let mut request = to_protocol(&write);
            if stale_writes == StaleWrites::Saved {
                // With the current epochs, the write passes the coordinator's checks.
                request.leader_epoch = self.persisted.leader_epoch;
                request.state_epoch = self.persisted.state_epoch;
            }
            is_saved = state.write(&request, settings.rules).is_ok();
            self.set_share_state(&state);
        }

        // After a fail-over or a reload, the share partition that waited for the result no longer exists.
        if write.leader_epoch == self.leader_epoch && write.state_epoch == self.state_epoch {
            let succeeded = is_saved && outcome == WriteOutcome::Delivered;
            let mut partition = self.partition(settings);
            let resolution = if succeeded {
                Resolution::Commit
            } else {
                Resolution::RollBack
            };
            partition.complete_write(write_id(write.offset, write.kind), resolution);
            self.ever_finished[write.offset as usize] |= succeeded && write.state.is_terminal();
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
        leader_epoch: write.leader_epoch,
        state_epoch: write.state_epoch,
        start_offset: write.start_offset,
        count: write.delivery_complete_count,
        offset: batch.range.first,
        state: batch.state,
        deliveries: batch.delivery_count,
        kind,
    }
}

fn to_protocol(write: &InFlightWrite) -> StateWrite {
    StateWrite {
        number: write_id(write.offset, write.kind),
        leader_epoch: write.leader_epoch,
        state_epoch: write.state_epoch,
        start_offset: write.start_offset,
        delivery_complete_count: write.count,
        batches: vec![batch(write.offset, write.state, write.deliveries)],
    }
}
