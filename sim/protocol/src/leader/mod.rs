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
//! For example, the leader's log ends at offset 10, and its two followers have fetched at 10 and 7. The high
//! watermark is 7. It rises to 10 when the slow follower fetches at 10, or when the check removes that follower.
//!
//! Each step can raise the high watermark. The rules that differ between Kafka versions are in
//! [`crate::membership`]. The simulator and the ISR model both run this code.
//!
//! A *slot* is the index of a replica within its partition. A *proposal* is an ISR change that the
//! controller has not approved yet (KIP-497). Kafka calls the ISR without that change the *committed* ISR.
//! The committed ISR plus the replicas that a proposal adds is the *maximal* ISR.
//! A *custom rule* is a user's [`IsrRule`](crate::membership::IsrRule). It gets each decision of the built-in
//! rules, and may change it.

pub(crate) mod checks;
mod custom_rule;
mod proposal;
mod settings;
mod state;
#[cfg(test)]
mod tests;

pub use settings::LeaderSettings;

use crate::follower_state::{FetchObservation, FollowerState, FollowerTimers};
use crate::membership::{ElectionKind, FollowerView, JoinView};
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
    /// More records are committed than before the fetch.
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
    /// The next offset to be written.
    log_end_offset: Offset,
    /// The first offset that is not committed.
    high_watermark: Offset,
    /// The committed ISR.
    isr: ReplicaSet,
    /// The assigned replicas, whether they are in sync or not.
    replicas: ReplicaSet,
    /// Replicas that a proposed change adds. They already count for the high watermark.
    joining: ReplicaSet,
    /// Replicas that the controller would accept into the ISR (KIP-841).
    eligible: ReplicaSet,
    /// This broker's position in the partition's assignment.
    slot: u8,
    /// Whether this broker acts as the leader.
    leading: bool,
    /// The state of each follower, by slot. The leader's own entry is meaningless.
    followers: [FollowerState; R],
    /// The log end offset at the start of this broker's latest leader epoch; −1 if it never led.
    epoch_start_offset: Offset,
    /// Replicas that a proposed change removes. They still count for the high watermark.
    leaving: ReplicaSet,
    /// The timers of each follower, by slot. Only custom rules read them.
    timers: [FollowerTimers; R],
    /// The [`RuleState`](crate::membership::RuleState) of each follower; `None` while all are zero.
    /// The numbers are stored as bits, because `f64` is neither `Eq` nor `Hash`.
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

        // Both arms also store the fetch in the follower's state.
        let is_member = self.isr.contains(slot);
        let may_join = match settings.rules.custom {
            Some(rule) => self.observe_by_rule(rule, settings, slot, observation),
            None => {
                let follower = &mut self.followers[slot];
                let caught_up = settings.rules.caught_up.observe(follower, observation);
                !is_member && self.admits(settings, offset, caught_up)
            }
        };

        // From KIP-497 on, the leader only proposes the change. Before that, it changes the ISR itself.
        let mut proposed = false;
        if may_join && settings.uses_alter_partition {
            proposed = self.propose_join(settings, slot, now);
        }
        let joined = may_join && !settings.uses_alter_partition;
        if joined {
            std::hint::cold_path();
            self.set_isr(self.isr.union(ReplicaSet::only(slot)), now);
        }

        // This comes after the join, so that the high watermark also waits for the new member.
        let checks_high_watermark = match settings.high_watermark_on_fetch {
            HighWatermarkOnFetch::Always => true,
            HighWatermarkOnFetch::WhenChanged => joined || previous_offset != offset,
        };
        let high_watermark_rose =
            checks_high_watermark && self.maybe_raise_high_watermark(settings, now);

        FetchEffect {
            joined,
            proposed,
            high_watermark_rose,
        }
    }

    /// Whether the built-in rule lets a follower join the ISR with a fetch at `offset`.
    /// `caught_up` says whether that fetch met the caught-up rule.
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

    /// Returns the members that the check would remove at `now`, given the fetches that have no response yet.
    /// `pending_offset` returns the offset of a follower's waiting fetch. Only a custom rule reads it.
    ///
    /// The rule decides on one member at a time, and sees the size of the ISR after the removals so far.
    /// The lowest slot comes first. The ISR model relies on that order: it watches the follower in the lowest slot,
    /// and lets the other follower stop earlier.
    pub(crate) fn out_of_sync_with(
        &self,
        settings: &LeaderSettings,
        now: TimeMs,
        pending_offset: impl Fn(ReplicaSlot) -> Option<Offset>,
    ) -> ReplicaSet {
        let rules = &settings.rules;
        let leo = self.log_end_offset;
        let leaves = |slot: ReplicaSlot, isr_size: usize| {
            let follower = &self.followers[slot];
            let built_in = rules.out_of_sync.applies(follower, leo, now, settings.lag);
            let Some(rule) = rules.custom else {
                return built_in;
            };
            let view = FollowerView {
                pending_offset: pending_offset(slot).unwrap_or(UNKNOWN_OFFSET),
                isr_size,
                ..self.view(settings, slot, now)
            };
            rule.leaves(&view, built_in)
        };

        let mut remaining = self.isr;
        for slot in self.followers_in(self.isr).iter() {
            if leaves(slot, remaining.union(self.joining).len()) {
                remaining = remaining.without(ReplicaSet::only(slot));
            }
        }
        self.isr.without(remaining)
    }

    /// Removes members from the ISR, and then evaluates the high watermark.
    pub fn remove_from_isr(&mut self, settings: &LeaderSettings, members: ReplicaSet, now: TimeMs) {
        if !members.is_empty() {
            self.set_isr(self.isr.without(members), now);
            self.evaluate_high_watermark(settings, now);
        }
    }

    /// Returns `replicas` without the leader itself.
    #[inline(always)]
    fn followers_in(&self, replicas: ReplicaSet) -> ReplicaSet {
        replicas.without(ReplicaSet::only(self.slot()))
    }

    /// Replaces the committed ISR, and stores the time for each replica that joins or leaves.
    fn set_isr(&mut self, isr: ReplicaSet, now: TimeMs) {
        for slot in isr.symmetric_difference(self.isr).iter() {
            self.timers[slot].isr_changed = now;
        }
        self.isr = isr;
    }

    /// Raises the high watermark to the smallest log end offset of the replicas that it waits for
    /// (`Partition.maybeIncrementLeaderHW`). Returns whether it rose.
    #[inline(always)]
    pub(crate) fn maybe_raise_high_watermark(
        &mut self,
        settings: &LeaderSettings,
        now: TimeMs,
    ) -> bool {
        if settings.high_watermark_frozen_below_min_isr && self.is_under_min_isr(settings) {
            return false;
        }

        // A shortcut for the usual case: with a full ISR, every built-in rule waits for all replicas.
        let awaited = if self.isr == self.replicas && settings.rules.custom.is_none() {
            self.replicas
        } else {
            self.awaited(settings, now)
        };

        let mut lowest = self.log_end_offset;
        for slot in self.followers_in(awaited).iter() {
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

    /// Calls [`Self::maybe_raise_high_watermark`] without inlining it, for rare callers.
    #[inline(never)]
    fn evaluate_high_watermark(&mut self, settings: &LeaderSettings, now: TimeMs) -> bool {
        self.maybe_raise_high_watermark(settings, now)
    }

    /// Returns the followers that the high watermark waits for.
    ///
    /// These are the followers in the maximal ISR. From KAFKA-4485 on, they include other followers that were caught
    /// up recently, so that those can reach the high watermark and join. A custom rule may decide otherwise.
    #[inline(never)]
    pub fn awaited(&self, settings: &LeaderSettings, now: TimeMs) -> ReplicaSet {
        let rules = &settings.rules;
        let members = self.awaited_members(settings);

        let is_awaited = |&slot: &ReplicaSlot| {
            let in_isr = members.union(self.joining).contains(slot);
            let follower = &self.followers[slot];
            let lag_time = settings.lag.time_max;
            let built_in = rules
                .high_watermark
                .waits_for(follower, in_isr, now, lag_time);

            // With KAFKA-15021 fixed, no rule can wait for a replica that the controller would keep out of the ISR.
            let is_known =
                !settings.eligibility_needs_fetch || follower.log_end_offset != UNKNOWN_OFFSET;
            let is_eligible = is_known && self.eligible.contains(slot);
            let may_wait = in_isr || settings.waits_for_ineligible || is_eligible;
            if !may_wait {
                return false;
            }
            match rules.custom {
                Some(rule) => rule.is_awaited(&self.view(settings, slot, now), built_in),
                None => built_in,
            }
        };

        let followers = self.followers_in(self.replicas.union(members));
        followers.iter().filter(is_awaited).collect()
    }

    /// Returns the members of the ISR that the high watermark waits for.
    /// Some versions skip a member that a reassignment has removed from the replicas.
    pub fn awaited_members(&self, settings: &LeaderSettings) -> ReplicaSet {
        if settings.waits_for_unassigned {
            self.isr
        } else {
            self.isr.intersection(self.replicas)
        }
    }

    /// Starts a leader epoch with the given ISR, also if this broker leads already (`Partition.makeLeader`).
    ///
    /// The high watermark can rise, because the leader may be the only member.
    pub fn become_leader(&mut self, settings: &LeaderSettings, isr: ReplicaSet, now: TimeMs) {
        let election = if self.leading {
            ElectionKind::SameLeader
        } else {
            ElectionKind::NewLeader
        };
        self.leading = true;
        if election == ElectionKind::NewLeader {
            self.timers = [FollowerTimers::started(now); R];
            self.rule_states = None;
        }

        self.set_isr(isr, now);
        self.drop_proposal();
        self.epoch_start_offset = self.log_end_offset;

        // Versions differ in what a leader assumes about its followers until they fetch.
        let tracked = self.replicas.union(self.awaited_members(settings));
        for slot in self.followers_in(tracked).iter() {
            let in_isr = isr.contains(slot);
            let follower = &mut self.followers[slot];
            settings
                .new_leader_reset
                .apply(follower, election, in_isr, self.log_end_offset, now);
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
