//! The steps that change the [`ShareGroup`]: those of the producer, the member, the writes and the faults.
//!
//! None of them depends on the group coordinator's readings. A group has far fewer states than the model, so its
//! transitions are cached.

use std::cell::RefCell;

use ahash::HashMap;
use isrlab_protocol::share::{AcknowledgeBatch, OffsetRange, RecordState};
use isrlab_protocol::{Offset, TimeMs};

use super::{ShareAction, ShareLag};
use crate::share_lag::constants::ShareProfile;
use crate::share_lag::state::{ShareGroup, WriteKind};
use crate::share_lag::steps::{MEMBER, StaleWrites, WriteOutcome};
use crate::shared::{CACHE_ENTRIES_MAX, Shared, fingerprint, free_unused};

// The ids of Kafka's `AcknowledgeType`.
const ACCEPT: i8 = 1;
const RELEASE: i8 = 2;
const REJECT: i8 = 3;

/// The time of each acquisition. A lock lasts 1 ms, so its deadline is 0, like that of a restored lock.
const ACQUIRED_AT: TimeMs = TimeMs(-1);

thread_local! {
    /// The transitions of each group, by the fingerprint of the group and its model.
    static TRANSITIONS: RefCell<HashMap<u64, Box<[Transition]>>> = RefCell::default();
}

/// A possible action of a group, and its result.
pub(super) struct Transition {
    pub action: ShareAction,
    pub next: Shared<ShareGroup>,
    /// Whether the share coordinator's summary changes.
    pub changes_summary: bool,
    /// Whether the persisted delivery complete count falls, other than by a reset.
    pub lowers_count: bool,
    /// Whether finished records return to the backlog.
    pub raises_backlog: bool,
}

impl ShareLag {
    /// Lends the transitions of a group to `read`, which must not ask for others.
    pub(super) fn with_transitions<R>(
        &self,
        group: &Shared<ShareGroup>,
        read: impl FnOnce(&[Transition]) -> R,
    ) -> R {
        TRANSITIONS.with_borrow_mut(|cache| {
            if cache.len() >= CACHE_ENTRIES_MAX {
                cache.clear();
                free_unused();
            }

            let entry = cache.entry(fingerprint((self.key, group)));
            read(entry.or_insert_with(|| self.transitions(group)))
        })
    }

    #[inline(never)]
    fn transitions(&self, group: &ShareGroup) -> Box<[Transition]> {
        let mut actions = Vec::new();
        if group.log_end < self.constants.records.into() {
            actions.push(ShareAction::Produce);
        }
        self.member_actions(group, &mut actions);
        if !group.writes.is_empty() {
            actions.push(ShareAction::WriteArrives);
        }
        self.fault_actions(group, &mut actions);

        let transition = |action| {
            let next = self.next_group(group, action)?;
            let is_reset = matches!(action, ShareAction::Alter { .. });
            Some(Transition {
                action,
                changes_summary: next.persisted.summary() != group.persisted.summary(),
                // `None` is below every count, so a count that becomes unknown has fallen too.
                lowers_count: !is_reset && next.persisted.count < group.persisted.count,
                raises_backlog: next.log_end == group.log_end && next.backlog() > group.backlog(),
                next: Shared::new(next),
            })
        };
        actions.into_iter().filter_map(transition).collect()
    }

    /// Returns the group after an action. `None` if that has too many writes in flight.
    fn next_group(&self, group: &ShareGroup, action: ShareAction) -> Option<ShareGroup> {
        let mut next = group.clone();
        let settings = self.settings();

        match action {
            ShareAction::Produce => next.produce(),
            ShareAction::Acquire { offset } => self.acquire(&mut next, offset),
            ShareAction::Accept { offset } => self.acknowledge(&mut next, offset, ACCEPT),
            ShareAction::Release { offset } => self.acknowledge(&mut next, offset, RELEASE),
            ShareAction::Reject { offset } => self.acknowledge(&mut next, offset, REJECT),
            ShareAction::Expire { offset } => {
                next.update_partition(settings, WriteKind::Background, |partition| {
                    partition.expire_at(offset)
                })
            }
            ShareAction::WriteArrives => self.end_write(&mut next, WriteOutcome::Delivered)?,
            ShareAction::WriteLost => self.end_write(&mut next, WriteOutcome::RequestLost)?,
            ShareAction::ResponseLost => self.end_write(&mut next, WriteOutcome::ResponseLost)?,
            ShareAction::FailOver => {
                next.leader_epoch += 1;
                next.read_state(settings);
            }
            ShareAction::ReadAgain => next.read_state(settings),
            ShareAction::MoveLogStart { offset } => self.move_log_start(&mut next, offset),
            ShareAction::Alter { offset } => {
                let mut persisted = group.share_state();
                persisted.alter(offset);
                next.set_share_state(&persisted);
            }
            ShareAction::FirstReading | ShareAction::SecondReading => {}
        }

        next.forget_final_deliveries(self.constants.deliveries);
        let is_within_bound = next.writes.len() <= self.constants.writes as usize;
        is_within_bound.then_some(next)
    }

    /// Adds the possible acquisitions, acknowledgements and expiries of locks.
    fn member_actions(&self, group: &ShareGroup, actions: &mut Vec<ShareAction>) {
        let mut partition = group.partition(self.settings());
        partition.log_start_moved(group.log_start);
        let next = partition.next_fetch_offset();
        if (group.log_start..group.log_end).contains(&next) {
            actions.push(ShareAction::Acquire { offset: next });
        }

        for (offset, record) in (0..).zip(&group.records) {
            if record.state == Some(RecordState::Acquired) && offset >= group.start_offset {
                actions.extend([
                    ShareAction::Accept { offset },
                    ShareAction::Release { offset },
                    ShareAction::Reject { offset },
                ]);
            }
            if record.locked {
                actions.push(ShareAction::Expire { offset });
            }
        }
    }

    /// Adds the faults that the bound still allows, and the leader's reaction to an offset reset.
    fn fault_actions(&self, group: &ShareGroup, actions: &mut Vec<ShareAction>) {
        let constants = self.constants;
        if !group.writes.is_empty() && group.lost_writes < constants.lost_writes {
            actions.push(ShareAction::WriteLost);
        }
        if !group.writes.is_empty() && group.lost_responses < constants.lost_responses {
            actions.push(ShareAction::ResponseLost);
        }

        // The leader epoch counts the fail-overs so far.
        if group.leader_epoch.unsigned_abs() < constants.failovers {
            actions.push(ShareAction::FailOver);
        }
        if !group.leader_is_current() {
            actions.push(ShareAction::ReadAgain);
        }

        if group.log_moves < constants.log_moves {
            actions.extend(
                (group.log_start + 1..=group.log_end)
                    .map(|offset| ShareAction::MoveLogStart { offset }),
            );
        }

        // Only an idle group can be reset. The state epoch counts the resets so far.
        let has_acquired_or_pending = group
            .records
            .iter()
            .any(|record| record.pending || record.state == Some(RecordState::Acquired));
        if !has_acquired_or_pending
            && group.persisted.state_epoch.unsigned_abs() < constants.alterations
        {
            actions.extend(
                (group.log_start..=group.log_end).map(|offset| ShareAction::Alter { offset }),
            );
        }
    }

    /// Lets the member fetch the record at `offset`, and counts the delivery if the leader hands it out.
    fn acquire(&self, group: &mut ShareGroup, offset: Offset) {
        let log_start = group.log_start;
        let fetched = [OffsetRange::new(offset, offset)];
        let is_delivered = group.change_partition(self.settings(), |partition| {
            // The start offset may have moved back to a deleted record.
            partition.log_start_moved(log_start);
            let acquired = partition.acquire(MEMBER, 1, &fetched, ACQUIRED_AT);
            !acquired.is_empty()
        });

        if is_delivered {
            group.true_deliveries[offset as usize] += 1;
        }
    }

    /// Acknowledges one record. `kind` is [`ACCEPT`], [`RELEASE`] or [`REJECT`].
    fn acknowledge(&self, group: &mut ShareGroup, offset: Offset, kind: i8) {
        group.update_partition(self.settings(), WriteKind::Awaited, |partition| {
            let batch = AcknowledgeBatch::all(offset, offset, kind);
            partition
                .acknowledge(MEMBER, &[batch])
                .expect("the member holds the record")
        })
    }

    /// Ends the oldest write in flight. Returns `None` if there is none.
    fn end_write(&self, group: &mut ShareGroup, outcome: WriteOutcome) -> Option<()> {
        let stale_writes = match self.profile {
            ShareProfile::NoFencing => StaleWrites::Saved,
            _ => StaleWrites::Refused,
        };
        group.end_write(self.settings(), stale_writes, outcome)
    }

    /// Deletes the records below `offset`, and informs the leader.
    fn move_log_start(&self, group: &mut ShareGroup, offset: Offset) {
        group.log_start = offset;
        group.log_moves += 1;
        group.mark_finished(0..offset);
        group.change_partition(self.settings(), |partition| {
            partition.log_start_moved(offset);
        });
    }
}
