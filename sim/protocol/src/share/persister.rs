//! The state that the share coordinator persists for a share partition, and its fencing.
//!
//! A record is *terminal* if it is Acknowledged or Archived. The *state epoch* rises whenever the
//! group's offset is altered or deleted.
//! A request is *fenced*, or refused, if its leader epoch or state epoch is older than the stored one.
//!
//! A write has only the changed records, and is laid over the stored batches. For example, writing 3–4 as
//! Acknowledged over the Available batch 0–9 leaves three batches: 0–2, 3–4 and 5–9.

use std::ops::Range;

use super::record::{OffsetRange, RecordState};
use super::rules::ShareRules;
use crate::Offset;

/// The start offset of a group that has none yet. It then starts according to its reset policy.
pub const UNINITIALIZED_OFFSET: Offset = -1;

/// The delivery complete count of a state that was written before KIP-1226.
pub const UNKNOWN_COUNT: Offset = -1;

/// Persisted records with the same state and delivery count.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct StateBatch {
    /// The offsets of the records in the log.
    pub range: OffsetRange,
    /// The state of all these records. A leader never writes Acquired.
    pub state: RecordState,
    /// How often each record was delivered.
    pub delivery_count: u16,
}

/// A write by the share-partition leader.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct StateWrite {
    /// Identifies the write within one leader epoch.
    pub number: u64,
    /// The writer's epoch. The write is fenced if the coordinator has seen a later one.
    pub leader_epoch: i32,
    /// The state epoch that the leader read at its initialization.
    pub state_epoch: i32,
    /// The start offset *before* it advances over the records that this write makes terminal.
    pub start_offset: Offset,
    /// Terminal records from that start offset on, those of this write included.
    pub delivery_complete_count: Offset,
    /// The changed records.
    pub batches: Vec<StateBatch>,
}

/// The error of a request to the share coordinator.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum PersisterError {
    /// `FENCED_LEADER_EPOCH` (74): a newer leader has read the state.
    FencedLeaderEpoch,
    /// `FENCED_STATE_EPOCH` (124): the state was altered, reset or deleted since.
    FencedStateEpoch,
    /// `COORDINATOR_NOT_AVAILABLE` (15). It also stands for the other retriable coordinator errors.
    CoordinatorNotAvailable,
    /// `UNKNOWN_TOPIC_OR_PARTITION` (3): the coordinator has no state for the partition.
    UnknownPartition,
    /// `GROUP_ID_NOT_FOUND` (69).
    GroupIdNotFound,
    /// `UNKNOWN_SERVER_ERROR` (−1). The leader turns every other error into it, such as
    /// `INVALID_REQUEST` (`SharePartition.fetchPersisterError`).
    UnknownServerError,
}

impl PersisterError {
    /// Converts Kafka's name of a share coordinator's error to the error that the leader sees.
    pub fn named(name: &str) -> Self {
        match name {
            "FENCED_STATE_EPOCH" => Self::FencedStateEpoch,
            "FENCED_LEADER_EPOCH" => Self::FencedLeaderEpoch,
            "NOT_COORDINATOR" | "COORDINATOR_NOT_AVAILABLE" | "COORDINATOR_LOAD_IN_PROGRESS" => {
                Self::CoordinatorNotAvailable
            }
            "GROUP_ID_NOT_FOUND" => Self::GroupIdNotFound,
            "UNKNOWN_TOPIC_OR_PARTITION" => Self::UnknownPartition,
            _ => Self::UnknownServerError,
        }
    }

    /// Kafka's error code.
    pub(crate) fn code(self) -> i16 {
        match self {
            PersisterError::FencedLeaderEpoch => 74,
            PersisterError::FencedStateEpoch => 124,
            PersisterError::CoordinatorNotAvailable => 15,
            PersisterError::UnknownPartition => 3,
            PersisterError::GroupIdNotFound => 69,
            PersisterError::UnknownServerError => -1,
        }
    }
}

/// A [`ShareState`] without its batches (ReadShareGroupStateSummary).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct StateSummary {
    /// Rises whenever the group's offset is altered or deleted.
    pub state_epoch: i32,
    /// Epoch of the last leader that read or wrote.
    pub leader_epoch: i32,
    /// Persisted start offset; [`UNINITIALIZED_OFFSET`]: none.
    pub start_offset: Offset,
    /// Persisted delivery complete count; [`UNKNOWN_COUNT`]: none.
    pub delivery_complete_count: Offset,
}

/// The persisted state of one share partition.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ShareState {
    state_epoch: i32,
    leader_epoch: i32,
    start_offset: Offset,
    delivery_complete_count: Offset,
    batches: Vec<StateBatch>,
}

impl ShareState {
    /// Returns a new state. The delivery complete count is 0, or unknown if there is no start
    /// offset.
    pub fn initialized(state_epoch: i32, start_offset: Offset) -> ShareState {
        let count = if start_offset >= 0 { 0 } else { UNKNOWN_COUNT };
        ShareState::restored(state_epoch, 0, start_offset, count, Vec::new())
    }

    /// Returns the given state. `batches` must ascend and not overlap. The count may be
    /// [`UNKNOWN_COUNT`].
    pub fn restored(
        state_epoch: i32,
        leader_epoch: i32,
        start_offset: Offset,
        delivery_complete_count: Offset,
        batches: Vec<StateBatch>,
    ) -> ShareState {
        ShareState {
            state_epoch,
            leader_epoch,
            start_offset,
            delivery_complete_count,
            batches,
        }
    }

    /// Returns the offset at which a new leader begins, or [`UNINITIALIZED_OFFSET`].
    pub fn start_offset(&self) -> Offset {
        self.start_offset
    }

    /// Returns the epoch below which writes are fenced. [`Self::alter`] raises it.
    pub fn state_epoch(&self) -> i32 {
        self.state_epoch
    }

    /// Returns the batches from the start offset on, in ascending order.
    pub fn batches(&self) -> &[StateBatch] {
        &self.batches
    }

    /// Reads the state for a leader, and fences all earlier leader epochs.
    ///
    /// # Errors
    /// [`PersisterError::FencedLeaderEpoch`] if a later leader has read or written it.
    pub fn read(&mut self, leader_epoch: i32) -> Result<&ShareState, PersisterError> {
        if leader_epoch < self.leader_epoch {
            return Err(PersisterError::FencedLeaderEpoch);
        }
        self.leader_epoch = leader_epoch;
        Ok(self)
    }

    /// Returns the values that the lag is computed from. Unlike [`Self::read`], it fences nobody.
    pub fn summary(&self) -> StateSummary {
        StateSummary {
            state_epoch: self.state_epoch,
            leader_epoch: self.leader_epoch,
            start_offset: self.start_offset,
            delivery_complete_count: self.delivery_complete_count,
        }
    }

    /// Applies a leader's write. Each offset keeps the higher delivery count, or at equal counts the
    /// state with the higher id (`PersisterStateBatchCombiner`). Offsets below the start offset are
    /// dropped.
    ///
    /// # Errors
    /// If the leader epoch or the state epoch is fenced. Nothing changes then.
    pub fn write(&mut self, write: &StateWrite, rules: ShareRules) -> Result<(), PersisterError> {
        if write.leader_epoch < self.leader_epoch {
            return Err(PersisterError::FencedLeaderEpoch);
        }
        if write.state_epoch < self.state_epoch {
            return Err(PersisterError::FencedStateEpoch);
        }
        self.leader_epoch = write.leader_epoch;

        // The start offset decides which is further. At equal start offsets the count does.
        let written_progress = (write.start_offset, write.delivery_complete_count);
        let stored_progress = (self.start_offset, self.delivery_complete_count);
        if !rules.keeps_persisted_progress() || written_progress > stored_progress {
            self.start_offset = write.start_offset;
            self.delivery_complete_count = write.delivery_complete_count;
        }

        for batch in &write.batches {
            combine(&mut self.batches, *batch);
        }
        self.drop_below_start();
        merge_adjacent(&mut self.batches);
        Ok(())
    }

    /// Drops the states of all offsets below the start offset.
    fn drop_below_start(&mut self) {
        self.batches
            .retain(|batch| batch.range.last >= self.start_offset);
        if let Some(first) = self.batches.first_mut() {
            first.range.first = first.range.first.max(self.start_offset);
        }
    }

    /// Makes the delivery complete count unknown until the next write (KAFKA-20034).
    pub fn forget_count(&mut self) {
        self.delivery_complete_count = UNKNOWN_COUNT;
    }

    /// Resets the group's offset to `start_offset` in a new state epoch, which fences leaders with
    /// the old state. [`UNINITIALIZED_OFFSET`] deletes the offset.
    pub fn alter(&mut self, start_offset: Offset) {
        let leader_epoch = self.leader_epoch;
        *self = ShareState::initialized(self.state_epoch + 1, start_offset);
        self.leader_epoch = leader_epoch;
    }
}

/// Inserts `new`, except where an old batch has priority.
fn combine(batches: &mut Vec<StateBatch>, new: StateBatch) {
    let priority = |batch: &StateBatch| (batch.delivery_count, batch.state.id());
    let kept: Vec<StateBatch> = batches[overlapping(batches, new.range)]
        .iter()
        .filter(|old| priority(old) > priority(&new))
        .copied()
        .collect();

    // Overwrite the whole range, and then put back the old batches that win.
    overlay(batches, new);
    for batch in kept {
        overlay(batches, batch);
    }
}

/// Returns the indices of the batches that overlap `range`.
fn overlapping(batches: &[StateBatch], range: OffsetRange) -> Range<usize> {
    let start = batches.partition_point(|old| old.range.last < range.first);
    start..batches.partition_point(|old| old.range.first <= range.last)
}

/// Inserts `new`, and trims the batches that it overlaps.
fn overlay(batches: &mut Vec<StateBatch>, new: StateBatch) {
    let Range { start, end } = overlapping(batches, new.range);
    let part = |old: &StateBatch, first, last| {
        let range = OffsetRange::new(first, last);
        (first <= last).then_some(StateBatch { range, ..*old })
    };

    // Only the first and the last overlapped batch can reach beyond `new`.
    let overlapped = &batches[start..end];
    let before = overlapped
        .first()
        .and_then(|old| part(old, old.range.first, new.range.first - 1));
    let after = overlapped
        .last()
        .and_then(|old| part(old, new.range.last + 1, old.range.last));
    batches.splice(start..end, before.into_iter().chain([new]).chain(after));
}

/// Merges adjacent batches with the same state and delivery count.
fn merge_adjacent(batches: &mut Vec<StateBatch>) {
    // `dedup_by` removes `later` if the closure returns true. `earlier` then covers its offsets.
    batches.dedup_by(|later, earlier| {
        let can_merge = earlier.range.last + 1 == later.range.first
            && earlier.state == later.state
            && earlier.delivery_count == later.delivery_count;
        if can_merge {
            earlier.range.last = later.range.last;
        }
        can_merge
    });
}
