//! The enabled actions of a state, and their next states. This is the search's hot path.
//!
//! The functions get the state in two forms. They read the unpacked `view`, and build the next state from the packed
//! `word`: `field.set(word, value)` returns a changed copy. They pass each action and its result to `visit`.
//!
//! Leaders, epochs and records are stored as their index plus 1, so that 0 means none. An ISR is a bit set.
//! [The parent module](super) defines the quorum, presumed leaders and the true leader.

use isrlab_protocol::FollowerTruncation;
use isrlab_protocol::log::NO_EPOCH;
use isrlab_protocol::truncation::{EpochLog, divergence, truncation_offset};

use super::action::Action;
use super::model::{Replication, State};
use super::profile::TruncateWhen;
use super::view::View;
use crate::bit_set::indexes;

/// The stored leader of an epoch that has none.
const NO_LEADER: u32 = 0;
/// A leader's current epoch that is above every epoch in a log, so the leader never responds that one is unknown.
const ABOVE_ALL_EPOCHS: i32 = i32::MAX;

impl Replication {
    /// Calls `visit` with each enabled action and its next state, in a fixed order. `view` is the unpacked `state`.
    #[inline]
    pub(super) fn steps(
        &self,
        state: State,
        view: &View<'_>,
        mut visit: impl FnMut(Action, State),
    ) {
        let mut visit = |action, mut next: u128| {
            // No other action adds a record below the high watermark of a true leader.
            let may_commit = matches!(
                action,
                Action::BecomeLeader { .. } | Action::RaiseHighWatermark { .. }
            );
            if may_commit && self.has_history() {
                next = self.record_committed(next);
            }
            visit(action, State(next))
        };

        let State(word) = state;
        self.controller_steps(word, view, &mut visit);
        self.request_steps(word, view, &mut visit);
        self.replication_steps(word, view, &mut visit);
        if let Some(leader) = view.true_leader() {
            self.leader_isr_steps(word, view, leader, &mut visit);
        }
        if self.layout.crashes.get(word) < self.constants.crashes {
            self.crash_steps(word, view, &mut visit);
        }
    }

    /// Visits the checkpoint and the crash of each replica.
    ///
    /// A crash keeps the log. The replica forgets its role, and its high watermark falls back to its checkpoint.
    #[inline(never)]
    fn crash_steps(&self, word: u128, view: &View<'_>, visit: &mut impl FnMut(Action, u128)) {
        let crashes = self.layout.crashes;
        for (replica, replica_view) in view.replicas().iter().enumerate() {
            let fields = &self.layout.replicas[replica];
            let checkpoint = fields.checkpoint.get(word);
            if checkpoint != replica_view.high_watermark {
                visit(
                    Action::Checkpoint { replica },
                    fields.checkpoint.set(word, replica_view.high_watermark),
                );
            }

            let next = fields
                .high_watermark
                .set(word, checkpoint.min(replica_view.end_offset));
            let next = fields.epoch.set(next, 0);
            let next = fields.isr.set(next, 0);
            let next = fields.crashed_in.set(next, view.quorum_epoch);
            visit(
                Action::Crash { replica },
                crashes.set(next, crashes.get(word) + 1),
            );
        }
    }

    /// Adds the records below the true leader's high watermark to the history.
    #[inline(never)]
    fn record_committed(&self, word: u128) -> u128 {
        let view = self.view(State(word));
        let Some(leader) = view.true_leader() else {
            return word;
        };
        let committed = view.records_below(leader, view.replica(leader).high_watermark);
        self.layout.committed.set(word, view.committed | committed)
    }

    /// Starts the next epoch: the controller updates the quorum and sends a request.
    /// `leader` is an index plus 1, or [`NO_LEADER`].
    #[inline]
    fn decide(&self, word: u128, view: &View<'_>, leader: u32, isr: u32) -> u128 {
        let layout = &self.layout;
        let request = &layout.requests[view.next_epoch() as usize];
        let word = layout.quorum_epoch.set(word, view.quorum_epoch + 1);
        let word = layout.quorum_isr.set(word, isr);
        let word = request.leader.set(word, leader);
        request.isr.set(word, isr)
    }

    /// Visits each removal from the ISR and each election. Both need a new epoch, so they stop at the highest one.
    #[inline]
    fn controller_steps(&self, word: u128, view: &View<'_>, visit: &mut impl FnMut(Action, u128)) {
        if view.next_epoch() > self.constants.max_leader_epoch {
            return;
        }

        let isr = view.quorum_isr;
        for replica in 0..view.replica_count {
            let rest = isr & !(1 << replica);
            let next = if view.is_quorum_leader(replica) {
                // The last member stays in the ISR, so that it can be elected again.
                self.decide(word, view, NO_LEADER, if rest == 0 { isr } else { rest })
            } else if rest != isr {
                self.decide(word, view, view.quorum_leader, rest)
            } else {
                continue;
            };
            visit(Action::ControllerShrinkIsr { replica }, next);
        }

        for leader in indexes(isr).filter(|&member| !view.is_quorum_leader(member)) {
            let next = self.decide(word, view, leader as u32 + 1, isr);
            visit(Action::ElectLeader { leader }, next);
        }
    }

    /// Visits each request that a replica can receive: any that has a later epoch than its own and names a leader.
    #[inline]
    fn request_steps(&self, word: u128, view: &View<'_>, visit: &mut impl FnMut(Action, u128)) {
        for (replica, replica_view) in view.replicas().iter().enumerate() {
            let requests = view.requests().iter().enumerate();
            let fields = &self.layout.replicas[replica];

            // After a crash it only gets later requests, because the controller notices the end of its session.
            // Both fields store an epoch plus 1, which is also the first epoch after it.
            let first_new_epoch = replica_view.epoch.max(fields.crashed_in.get(word));
            let word = fields.crashed_in.set(word, 0);

            for (epoch, request) in requests.skip(first_new_epoch as usize) {
                let Some(leader) = (request.leader as usize).checked_sub(1) else {
                    continue;
                };
                let next = fields.epoch.set(word, epoch as u32 + 1);
                let next = fields.isr.set(next, request.isr.into());
                if leader == replica {
                    visit(Action::BecomeLeader { replica, epoch }, next);
                } else if let Some(next) =
                    self.truncate_on_request(next, view, replica, leader, epoch)
                {
                    visit(Action::BecomeFollower { replica, epoch }, next);
                }
            }
        }
    }

    /// Truncates the log of a new follower, if the profile does so. `None` if the request cannot be handled now.
    #[inline]
    fn truncate_on_request(
        &self,
        word: u128,
        view: &View<'_>,
        replica: usize,
        leader: usize,
        epoch: usize,
    ) -> Option<u128> {
        match self.rules.truncate_when {
            TruncateWhen::Fetching => return Some(word),
            TruncateWhen::BecomingFollower => {}
            TruncateWhen::BecomingFollowerOfSameEpoch => {
                let leads = view.presumes_leadership(leader)
                    && view.replica(leader).epoch == epoch as u32 + 1;
                if !leads {
                    return None;
                }
            }
        }
        self.truncate(word, view, replica, leader)
    }

    /// Truncates a follower's log by the profile's rule. `None` if the rule gives an offset beyond the end of the log,
    /// which the specification does not allow.
    #[inline]
    fn truncate(
        &self,
        word: u128,
        view: &View<'_>,
        follower: usize,
        leader: usize,
    ) -> Option<u128> {
        let follower_view = view.replica(follower);
        // In the specification, only under KIP-101 can the leader respond that an epoch is unknown.
        let rule = self.rules.truncation;
        let current_epoch = if rule == FollowerTruncation::EpochEnd {
            NO_EPOCH
        } else {
            ABOVE_ALL_EPOCHS
        };

        let log = view.log(follower, rule);
        let high_watermark = follower_view.high_watermark.into();
        let offset = truncation_offset(
            rule,
            &log,
            high_watermark,
            &view.log(leader, rule),
            current_epoch,
        );

        let offset = u32::try_from(offset).ok()?;
        let is_allowed = offset <= follower_view.end_offset || self.rules.handles_out_of_range;
        is_allowed
            .then(|| self.truncate_to(word, view, follower, offset.min(follower_view.end_offset)))
    }

    /// Whether a follower that is ahead of its leader truncates to the leader's log end offset.
    pub(super) fn truncates_to_leader_end(&self) -> bool {
        self.rules.handles_out_of_range
            && self.rules.truncation == FollowerTruncation::ToHighWatermark
    }

    /// Removes a follower's records from `offset` on, and caps its high watermark there.
    #[inline]
    fn truncate_to(&self, word: u128, view: &View<'_>, follower: usize, offset: u32) -> u128 {
        let follower_view = view.replica(follower);
        let fields = &self.layout.replicas[follower];
        let mut word = fields
            .log
            .set(word, self.layout.first_records(follower_view.log, offset));
        for removed in offset..follower_view.end_offset {
            word = self.clear_epoch_of_last_copy(word, view, follower, removed);
        }
        fields
            .high_watermark
            .set(word, follower_view.high_watermark.min(offset))
    }

    /// Clears the epoch of the record that `replica` loses at `offset`, if no other log has it. Otherwise equal states
    /// would pack differently.
    #[inline]
    fn clear_epoch_of_last_copy(
        &self,
        word: u128,
        view: &View<'_>,
        replica: usize,
        offset: u32,
    ) -> u128 {
        // A record has the same offset in every log.
        let record = view.record_at(replica, offset);
        if (0..view.replica_count)
            .any(|other| other != replica && view.record_at(other, offset) == record)
        {
            return word;
        }
        self.layout.record_epochs[record as usize - 1].set(word, 0)
    }

    /// Visits the writes, fetches and high watermark changes of each presumed leader.
    #[inline]
    fn replication_steps(&self, word: u128, view: &View<'_>, visit: &mut impl FnMut(Action, u128)) {
        for leader in 0..view.replica_count {
            if !view.presumes_leadership(leader) {
                continue;
            }
            self.write(word, view, leader, visit);
            for follower in 0..view.replica_count {
                if view.follows(follower, leader) && follower != leader {
                    self.fetch(word, view, leader, follower, visit);
                }
            }
            self.raise_high_watermark(word, view, leader, visit);
        }
    }

    /// Visits a leader's append of the next record, unless its log is full or all records are written.
    #[inline]
    fn write(
        &self,
        word: u128,
        view: &View<'_>,
        leader: usize,
        visit: &mut impl FnMut(Action, u128),
    ) {
        let layout = &self.layout;
        let leader_view = view.replica(leader);
        let id = view.next_record;
        if leader_view.end_offset == self.constants.log_size || id == self.constants.max_records {
            return;
        }

        let record = (id + 1) << (leader_view.end_offset * layout.record_bits);
        let log = leader_view.log | record;
        let word = layout.replicas[leader].log.set(word, log);
        let word = layout.record_epochs[id as usize].set(word, leader_view.epoch - 1);
        visit(
            Action::Write { leader },
            layout.next_record.set(word, id + 1),
        );
    }

    /// A follower copies one record, or truncates if the fetch shows that the logs diverge.
    #[inline]
    fn fetch(
        &self,
        word: u128,
        view: &View<'_>,
        leader: usize,
        follower: usize,
        visit: &mut impl FnMut(Action, u128),
    ) {
        let layout = &self.layout;
        let leader_view = view.replica(leader);
        let follower_view = view.replica(follower);
        let truncate = Action::Truncate { follower, leader };
        let offset = follower_view.end_offset;

        if leader_view.end_offset > offset
            && view.is_caught_up(self.rules.fetch, leader, follower, offset)
        {
            let record = layout.record_at(leader_view.log, offset) << (offset * layout.record_bits);
            let fields = &layout.replicas[follower];
            let next = fields.log.set(word, follower_view.log | record);
            // This can lower the follower's high watermark.
            let next = fields
                .high_watermark
                .set(next, leader_view.high_watermark.min(offset + 1));
            visit(Action::Fetch { follower, leader }, next);
        }

        if self.truncates_to_leader_end() && leader_view.end_offset < offset {
            let next = self.truncate_to(word, view, follower, leader_view.end_offset);
            visit(truncate, next);
        }

        if self.rules.truncate_when == TruncateWhen::Fetching {
            let rule = self.rules.truncation;
            let leader_log = view.log(leader, rule);
            let last_epoch = view.log(follower, rule).latest_epoch();
            let diverges =
                divergence(&leader_log, ABOVE_ALL_EPOCHS, last_epoch, offset.into()).is_some();
            if diverges && let Some(next) = self.truncate(word, view, follower, leader) {
                visit(truncate, next);
            }
        }
    }

    /// Visits the commit of one more record, if every member of the leader's own ISR has it.
    #[inline]
    fn raise_high_watermark(
        &self,
        word: u128,
        view: &View<'_>,
        leader: usize,
        visit: &mut impl FnMut(Action, u128),
    ) {
        let leader_view = view.replica(leader);
        let raised = leader_view.high_watermark + 1;
        let everyone_has_it = || {
            indexes(leader_view.isr)
                .all(|member| view.is_caught_up(self.rules.high_watermark, leader, member, raised))
        };
        if leader_view.end_offset >= raised && everyone_has_it() {
            let next = self.layout.replicas[leader]
                .high_watermark
                .set(word, raised);
            visit(Action::RaiseHighWatermark { leader }, next);
        }
    }

    /// The true leader changes its own and the quorum's ISR, without a new epoch or request.
    #[inline]
    fn leader_isr_steps(
        &self,
        word: u128,
        view: &View<'_>,
        leader: usize,
        visit: &mut impl FnMut(Action, u128),
    ) {
        let layout = &self.layout;
        let leader_view = view.replica(leader);
        let with_isr = |isr| {
            let next = layout.replicas[leader].isr.set(word, isr);
            layout.quorum_isr.set(next, isr)
        };
        let may_expand =
            !self.rules.expand_waits_for_own_epoch || view.high_watermark_reached_own_epoch(leader);
        let fencing = self.rules.isr;

        for replica in (0..view.replica_count).filter(|&replica| replica != leader) {
            let bit = 1 << replica;
            let caught_up = |offset| view.is_caught_up(fencing, leader, replica, offset);

            // Staying in the ISR can require the whole log, but joining only requires the high watermark.
            if leader_view.isr & bit != 0 {
                if !caught_up(leader_view.end_offset) {
                    visit(
                        Action::LeaderShrinkIsr { leader, replica },
                        with_isr(leader_view.isr & !bit),
                    );
                }
            } else if may_expand && caught_up(leader_view.high_watermark) {
                visit(
                    Action::LeaderExpandIsr { leader, replica },
                    with_isr(leader_view.isr | bit),
                );
            }
        }
    }
}
