//! ISR changes that need the approval of the controller (KIP-497).
//!
//! A *proposal* is a change that the leader has requested, and the controller has not approved yet. At most one is
//! pending. Meanwhile the high watermark waits for the members of both the old and the proposed ISR, because the
//! leader does not know which of them the controller has.

use super::{LeaderSettings, PartitionLeader};
use crate::replica_set::ReplicaSet;
use crate::types::{ReplicaSlot, TimeMs};

impl<const R: usize> PartitionLeader<R> {
    /// Proposes to add a replica if it is eligible and no proposal is pending. Returns whether it made a proposal.
    #[cold]
    pub(super) fn propose_join(
        &mut self,
        settings: &LeaderSettings,
        slot: ReplicaSlot,
        now: TimeMs,
    ) -> bool {
        // With KAFKA-19996 fixed, only a caught-up follower may join an ISR below `min.insync.replicas`.
        let follower = &self.followers[slot];
        let is_caught_up = follower.log_end_offset >= self.log_end_offset
            || follower.caught_up_age(now) <= settings.lag.time_max;
        let lag_allows_join = is_caught_up
            || !settings.joins_caught_up_below_min_isr
            || !self.is_under_min_isr(settings);

        let proposes =
            self.proposed_isr().is_none() && self.eligible.contains(slot) && lag_allows_join;
        if proposes {
            self.joining = ReplicaSet::only(slot);
        }
        proposes
    }

    /// Proposes to remove `members`, unless a proposal is pending. Returns whether it made a
    /// proposal.
    pub(crate) fn propose_shrink(&mut self, members: ReplicaSet) -> bool {
        let proposes = self.proposed_isr().is_none() && !members.is_empty();
        if proposes {
            self.leaving = members;
        }
        proposes
    }

    /// Proposes the current ISR, unless a proposal is pending. Returns whether it made a proposal.
    pub(crate) fn propose_same_isr(&mut self) -> bool {
        let proposes = self.proposed_isr().is_none();
        if proposes {
            // The leader is already in the ISR, so this marks a proposal that changes nothing.
            self.joining = ReplicaSet::only(self.slot());
        }
        proposes
    }

    /// Applies an ISR that the controller has written, and clears the proposal. Returns whether the
    /// high watermark rose.
    #[must_use]
    pub(crate) fn commit_isr(
        &mut self,
        settings: &LeaderSettings,
        isr: ReplicaSet,
        now: TimeMs,
    ) -> bool {
        self.set_isr(isr, now);
        self.drop_proposal();

        // With KAFKA-13091, the high watermark waits for the next append or fetch.
        if settings.approval_keeps_high_watermark {
            return false;
        }
        self.evaluate_high_watermark(settings, now)
    }

    /// Discards the pending proposal. The committed ISR stays.
    pub(crate) fn drop_proposal(&mut self) {
        self.joining = ReplicaSet::EMPTY;
        self.leaving = ReplicaSet::EMPTY;
    }

    /// Returns the proposed ISR, if a proposal is pending.
    pub fn proposed_isr(&self) -> Option<ReplicaSet> {
        if self.joining.is_empty() && self.leaving.is_empty() {
            return None;
        }
        Some(self.isr.union(self.joining).without(self.leaving))
    }

    /// Returns the committed ISR plus the members that a pending proposal adds (KIP-497).
    #[inline]
    pub fn maximal_isr(&self) -> ReplicaSet {
        self.isr.union(self.joining)
    }

    /// Sets the replicas that may join the ISR according to the leader's metadata (KIP-841).
    pub(crate) fn set_eligible(&mut self, eligible: ReplicaSet) {
        self.eligible = eligible;
    }
}
