//! The leader of one partition. It decides who is in the ISR, and which records are committed.
//!
//! The *ISR* is the set of in-sync replicas. A record is *committed* once they all have it, and the
//! *high watermark* is the first offset that is not. A leader has three steps:
//!
//! - [`PartitionLeader::append`] adds a producer's records to the log.
//! - [`PartitionLeader::fetch`] learns how much a follower has. That can let it join the ISR.
//! - [`PartitionLeader::check_isr`] removes the followers that have not been caught up for too long.
//!   A broker does this in two parts, because the controller must agree (`node/broker/isr.rs`).
//!
//! Each step can raise the high watermark. The rules that differ between Kafka versions are in
//! [`crate::membership`]. The simulator and the ISR model both run this code.
//!
//! A *slot* is the index of a replica within its partition. A *proposal* is an ISR change that the
//! controller has not approved yet (KIP-497). Kafka calls the ISR without that change the *committed* ISR.

mod custom_rule;
mod proposal;
mod settings;
mod state;
#[cfg(test)]
mod tests;

pub use settings::LeaderSettings;

use crate::follower_state::{FetchObservation, FollowerState, FollowerTimers};
use crate::membership::{FollowerView, IsrRule, JoinView};
use crate::produce::{Acks, ProduceError};
use crate::profile::HighWatermarkOnFetch;
use crate::replica_set::ReplicaSet;
use crate::types::{Offset, ReplicaSlot, TimeMs, UNKNOWN_OFFSET};

/// The result of [`PartitionLeader::fetch`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct FetchEffect {
    /// The follower joined the ISR.
    pub joined: bool,
    /// The leader must ask the controller to add the follower to the ISR.
    pub(crate) proposed: bool,
    pub(crate) high_watermark_rose: bool,
}

/// The replication state of one partition on one broker (`kafka.cluster.Partition`): the log
/// offsets, the ISR and the state of each follower. `R` is the maximum number of replicas. It
/// allocates only for a custom rule that keeps state.
///
/// A follower keeps this value too, because some versions carry follower state from one leadership
/// into the next.
// `repr(C)` keeps the hot fields in the same cache line as the first followers.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[repr(C)]
pub struct PartitionLeader<const R: usize> {
    log_end_offset: Offset,
    high_watermark: Offset,
    /// The committed ISR.
    isr: ReplicaSet,
    replicas: ReplicaSet,
    /// Replicas that a proposed change adds. They already count for the high watermark.
    joining: ReplicaSet,
    /// Replicas that the controller would accept into the ISR (KIP-841).
    eligible: ReplicaSet,
    /// This broker's position in the partition's assignment.
    slot: u8,
    leading: bool,
    followers: [FollowerState; R],
    epoch_start_offset: Offset,
    /// Replicas that a proposed change removes. They still count for the high watermark.
    leaving: ReplicaSet,
    timers: [FollowerTimers; R],
    /// The bits of each [`RuleState`](crate::membership::RuleState); `None` while all are zero.
    rule_states: Option<Box<[[u64; 4]; R]>>,
}

impl<const R: usize> PartitionLeader<R> {
    /// Appends this number of `records`, and returns whether the high watermark rose
    /// (`Partition.appendRecordsToLeader`).
    ///
    /// # Errors
    /// [`ProduceError::NotLeaderOrFollower`] on a follower. [`ProduceError::NotEnoughReplicas`] for
    /// acks=all if the ISR is smaller than `min.insync.replicas`. Nothing is appended then.
    #[inline(always)]
    pub fn append(
        &mut self,
        settings: &LeaderSettings,
        records: Offset,
        acks: Acks,
        now: TimeMs,
    ) -> Result<bool, ProduceError> {
        self.check_append(settings, acks)?;
        self.log_end_offset += records;
        Ok(self.maybe_raise_high_watermark(settings, now))
    }

    /// Returns the error that [`Self::append`] would have.
    #[inline]
    pub(crate) fn check_append(
        &self,
        settings: &LeaderSettings,
        acks: Acks,
    ) -> Result<(), ProduceError> {
        if !self.leading {
            Err(ProduceError::NotLeaderOrFollower)
        } else if acks == Acks::All && self.is_under_min_isr(settings) {
            Err(ProduceError::NotEnoughReplicas)
        } else {
            Ok(())
        }
    }

    /// Handles a fetch from the follower at `slot` (`Partition.updateFollowerFetchState`).
    ///
    /// Updates the follower's state, adds it to the ISR if it may join, and updates the high
    /// watermark if the version does so here. The caller reads the records.
    #[inline(always)]
    pub fn fetch(
        &mut self,
        settings: &LeaderSettings,
        slot: ReplicaSlot,
        offset: Offset,
        now: TimeMs,
    ) -> FetchEffect {
        let previous_offset = self.followers[slot].log_end_offset;
        let observation = FetchObservation {
            offset,
            leader_leo: self.log_end_offset,
            high_watermark: self.high_watermark,
            now,
        };
        let is_member = self.isr.contains(slot);
        let may_join = match settings.rules.custom {
            Some(rule) => self.observe_by_rule(rule, settings, slot, observation),
            None => {
                let follower = &mut self.followers[slot];
                let caught_up = settings.rules.caught_up.observe(follower, observation);
                !is_member && self.admits(settings, offset, caught_up)
            }
        };
        let proposed =
            may_join && settings.uses_alter_partition && self.propose_join(settings, slot, now);
        let joined = may_join && !settings.uses_alter_partition;
        if joined {
            std::hint::cold_path();
            self.set_isr(self.isr.union(ReplicaSet::only(slot)), now);
        }
        let evaluate = match settings.high_watermark_on_fetch {
            HighWatermarkOnFetch::Always => true,
            HighWatermarkOnFetch::WhenChanged => joined || previous_offset != offset,
        };
        let high_watermark_rose = evaluate && self.maybe_raise_high_watermark(settings, now);
        FetchEffect {
            joined,
            proposed,
            high_watermark_rose,
        }
    }

    /// Whether the built-in rule lets a fetch at `offset` join.
    #[cold]
    fn admits(&self, settings: &LeaderSettings, offset: Offset, caught_up: bool) -> bool {
        settings.rules.join.admits(JoinView {
            offset,
            high_watermark: self.high_watermark,
            epoch_start_offset: self.epoch_start_offset,
            caught_up,
        })
    }

    /// Runs the periodic ISR check (`Partition.maybeShrinkIsr`). Removes all out-of-sync members in
    /// one change, updates the high watermark, and returns the removed members.
    pub fn check_isr(&mut self, settings: &LeaderSettings, now: TimeMs) -> ReplicaSet {
        let removed = self.out_of_sync(settings, now);
        self.remove_from_isr(settings, removed, now);
        removed
    }

    /// Returns the members that the check would remove at `now` (`Partition.getOutOfSyncReplicas`).
    pub fn out_of_sync(&self, settings: &LeaderSettings, now: TimeMs) -> ReplicaSet {
        self.out_of_sync_with(settings, now, |_| None)
    }

    /// Like [`Self::out_of_sync`]. A custom rule also sees the offset of each fetch that has no response yet.
    ///
    /// The rule decides on one member at a time, and sees the size of the ISR after the removals so far. The lowest
    /// slot comes first. The ISR model relies on that: it watches that follower, and lets the other one stop earlier.
    pub(crate) fn out_of_sync_with(
        &self,
        settings: &LeaderSettings,
        now: TimeMs,
        pending_offset: impl Fn(ReplicaSlot) -> Option<Offset>,
    ) -> ReplicaSet {
        let (rules, leo) = (&settings.rules, self.log_end_offset);
        let leaves = |slot: ReplicaSlot, isr_size: usize| {
            let base = (rules.out_of_sync).applies(&self.followers[slot], leo, now, settings.lag);
            rules.custom.map_or(base, |rule| {
                let view = FollowerView {
                    pending_offset: pending_offset(slot).unwrap_or(UNKNOWN_OFFSET),
                    isr_size,
                    ..self.view(settings, slot, now)
                };
                rule.leaves(&view, base)
            })
        };
        let members = self.isr.without(ReplicaSet::only(self.slot()));
        let mut remaining = self.isr;
        for slot in members.iter() {
            if leaves(slot, remaining.len()) {
                remaining = remaining.without(ReplicaSet::only(slot));
            }
        }
        self.isr.without(remaining)
    }

    /// Removes members from the ISR, and then evaluates the high watermark.
    pub(crate) fn remove_from_isr(
        &mut self,
        settings: &LeaderSettings,
        members: ReplicaSet,
        now: TimeMs,
    ) {
        if !members.is_empty() {
            self.set_isr(self.isr.without(members), now);
            self.evaluate_high_watermark(settings, now);
        }
    }

    fn set_isr(&mut self, isr: ReplicaSet, now: TimeMs) {
        for slot in isr.symmetric_difference(self.isr).iter() {
            self.timers[slot].isr_changed = now;
        }
        self.isr = isr;
    }

    /// Raises the high watermark to the smallest log end offset of the replicas that it waits for
    /// (`Partition.maybeIncrementLeaderHW`). Returns whether it rose.
    #[inline(always)]
    fn maybe_raise_high_watermark(&mut self, settings: &LeaderSettings, now: TimeMs) -> bool {
        if settings.high_watermark_frozen_below_min_isr && self.is_under_min_isr(settings) {
            return false;
        }
        let awaited = if self.isr == self.replicas && settings.rules.custom.is_none() {
            self.replicas
        } else {
            self.awaited(settings, now)
        };
        let mut lowest = self.log_end_offset;
        for slot in awaited.without(ReplicaSet::only(self.slot())).iter() {
            // `% R` has no effect except to remove the bounds check.
            lowest = lowest.min(self.followers[slot % R].log_end_offset);
            if lowest <= self.high_watermark {
                return false;
            }
        }
        let rises = lowest > self.high_watermark;
        if rises {
            self.high_watermark = lowest;
        }
        rises
    }

    /// [`Self::maybe_raise_high_watermark`] without inlining, for rare callers.
    #[inline(never)]
    fn evaluate_high_watermark(&mut self, settings: &LeaderSettings, now: TimeMs) -> bool {
        self.maybe_raise_high_watermark(settings, now)
    }

    /// Returns the followers that the high watermark waits for.
    #[inline(never)]
    pub fn awaited(&self, settings: &LeaderSettings, now: TimeMs) -> ReplicaSet {
        let (rules, members) = (&settings.rules, self.awaited_members(settings));
        let is_awaited = |&slot: &ReplicaSlot| {
            let in_isr = members.union(self.joining).contains(slot);
            let follower = &self.followers[slot];
            let base =
                (rules.high_watermark).waits_for(follower, in_isr, now, settings.lag.time_max);
            let decide =
                |rule: &dyn IsrRule| rule.is_awaited(&self.view(settings, slot, now), base);
            (in_isr || settings.waits_for_ineligible || self.eligible.contains(slot))
                && rules.custom.map_or(base, decide)
        };
        let followers = (self.replicas.union(members)).without(ReplicaSet::only(self.slot()));
        followers.iter().filter(is_awaited).collect()
    }

    /// Returns the members of the ISR that the high watermark waits for.
    pub fn awaited_members(&self, settings: &LeaderSettings) -> ReplicaSet {
        if settings.waits_for_unassigned {
            self.isr
        } else {
            self.isr.intersection(self.replicas)
        }
    }

    /// Starts a leader epoch with the given ISR, also if it leads already (`Partition.makeLeader`).
    ///
    /// The high watermark can rise, because the leader may be the only member.
    pub fn become_leader(&mut self, settings: &LeaderSettings, isr: ReplicaSet, now: TimeMs) {
        let new_leader = !self.leading;
        self.leading = true;
        if new_leader {
            self.timers = [FollowerTimers::started(now); R];
            self.rule_states = None;
        }
        self.set_isr(isr, now);
        self.drop_proposal();
        self.epoch_start_offset = self.log_end_offset;
        let tracked = self.replicas.union(self.awaited_members(settings));
        for slot in tracked.without(ReplicaSet::only(self.slot())).iter() {
            let in_isr = isr.contains(slot);
            let follower = &mut self.followers[slot];
            settings
                .new_leader_reset
                .apply(follower, new_leader, in_isr, self.log_end_offset, now);
        }
        self.evaluate_high_watermark(settings, now);
    }

    /// Stops leading. Clears the ISR but keeps the follower states (`Partition.makeFollower`).
    pub fn become_follower(&mut self) {
        self.leading = false;
        self.isr = ReplicaSet::EMPTY;
        self.drop_proposal();
    }
}
