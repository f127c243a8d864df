//! The constructors, getters and setters of [`PartitionLeader`]. Its protocol steps are in the parent module.
//!
//! A *slot* is the index of a replica within its partition.

use super::{LeaderSettings, PartitionLeader};
use crate::follower_state::{FollowerState, FollowerTimers};
use crate::log_offsets::LogOffsets;
use crate::replica_set::ReplicaSet;
use crate::types::{Offset, ReplicaSlot, TimeMs, UNKNOWN_OFFSET};

impl<const R: usize> PartitionLeader<R> {
    /// Returns replica `slot` of `replicas` as a follower with an empty log.
    ///
    /// # Panics
    /// If `replicas` is above `R`, or `slot` is not below `replicas`.
    pub fn new(replicas: usize, slot: ReplicaSlot, now: TimeMs) -> Self {
        assert!(
            replicas <= R && slot < replicas,
            "slot {slot} of {replicas} replicas, at most {R}"
        );
        PartitionLeader {
            log_end_offset: 0,
            high_watermark: 0,
            epoch_start_offset: UNKNOWN_OFFSET,
            isr: ReplicaSet::EMPTY,
            replicas: ReplicaSet::first(replicas),
            joining: ReplicaSet::EMPTY,
            leaving: ReplicaSet::EMPTY,
            eligible: ReplicaSet::first(replicas),
            slot: slot as u8,
            leading: false,
            followers: [FollowerState::created(now); R],
            timers: [FollowerTimers::started(now); R],
            rule_states: None,
        }
    }

    /// Returns the next offset to be written.
    #[inline]
    pub fn log_end_offset(&self) -> Offset {
        self.log_end_offset
    }

    /// Returns the first offset that is not committed.
    #[inline]
    pub fn high_watermark(&self) -> Offset {
        self.high_watermark
    }

    /// Returns the log end offset at the start of the current leader epoch, or −1 if it never led.
    pub fn epoch_start_offset(&self) -> Offset {
        self.epoch_start_offset
    }

    /// Returns the committed ISR, including the leader. It is empty on a follower.
    #[inline]
    pub fn isr(&self) -> ReplicaSet {
        self.isr
    }

    /// Returns the assigned replicas, including those that a reassignment adds or removes.
    #[inline]
    pub fn replicas(&self) -> ReplicaSet {
        self.replicas
    }

    pub(crate) fn set_replicas(&mut self, replicas: ReplicaSet) {
        self.replicas = replicas;
    }

    /// The leader's own slot.
    #[inline]
    pub fn slot(&self) -> ReplicaSlot {
        self.slot.into()
    }

    /// Whether this broker acts as the leader. The controller may have elected another one since.
    #[inline]
    pub fn is_leading(&self) -> bool {
        self.leading
    }

    /// Returns the state of the follower at `slot`. The leader's own entry is meaningless.
    #[inline]
    pub fn follower(&self, slot: ReplicaSlot) -> &FollowerState {
        &self.followers[slot]
    }

    /// Returns the follower states by slot. Only those in [`Self::follower_slots`] are meaningful.
    #[inline]
    pub fn followers(&self) -> &[FollowerState; R] {
        &self.followers
    }

    /// Makes the high watermark wait for the next fetch of each follower.
    pub(crate) fn forget_fetch_offsets(&mut self) {
        for follower in &mut self.followers {
            follower.log_end_offset = FollowerState::UNKNOWN.log_end_offset;
        }
    }

    /// The slots of all other replicas.
    #[inline]
    pub fn follower_slots(&self) -> impl Iterator<Item = ReplicaSlot> + use<R> {
        self.followers_in(self.replicas).iter()
    }

    /// The slots of the followers that are in the ISR.
    #[inline]
    pub fn isr_followers(&self) -> impl Iterator<Item = ReplicaSlot> {
        self.follower_slots()
            .filter(|&slot| self.isr().contains(slot))
    }

    /// Overwrites the state of a follower.
    pub fn set_follower(&mut self, slot: ReplicaSlot, state: FollowerState) {
        self.followers[slot] = state;
    }

    /// Returns a leader with the given state. Models use it to expand their compact states.
    ///
    /// # Panics
    /// As [`PartitionLeader::new`].
    pub fn restored(
        replicas: usize,
        slot: ReplicaSlot,
        log: LogOffsets,
        epoch_start_offset: Offset,
        isr: ReplicaSet,
    ) -> Self {
        let mut leader = PartitionLeader::new(replicas, slot, TimeMs::ZERO);
        leader.set_log(log);
        leader.epoch_start_offset = epoch_start_offset;
        leader.isr = isr;
        leader.leading = true;
        leader
    }

    /// Sets this replica's own log offsets while it is a follower.
    pub fn set_log(&mut self, log: LogOffsets) {
        self.log_end_offset = log.log_end_offset;
        self.high_watermark = log.high_watermark;
    }

    /// Returns this replica's own log end offset and high watermark.
    pub fn log(&self) -> LogOffsets {
        LogOffsets {
            log_end_offset: self.log_end_offset,
            high_watermark: self.high_watermark,
        }
    }

    /// Whether the ISR is smaller than `min.insync.replicas`.
    #[inline]
    pub fn is_under_min_isr(&self, settings: &LeaderSettings) -> bool {
        self.is_below_minimum(self.isr, settings)
    }

    /// Whether the maximal ISR is below the minimum. A committed request then fails with
    /// `NOT_ENOUGH_REPLICAS_AFTER_APPEND` (`Partition.checkEnoughReplicasReachOffset`).
    #[inline]
    pub(crate) fn is_maximal_isr_under_min(&self, settings: &LeaderSettings) -> bool {
        self.is_below_minimum(self.maximal_isr(), settings)
    }

    /// Whether `members` are fewer than `min.insync.replicas`, which some versions cap at the number of replicas.
    #[inline]
    pub fn is_below_minimum(&self, members: ReplicaSet, settings: &LeaderSettings) -> bool {
        (members.len() as u32) < settings.min_insync_replicas
            && (!settings.min_isr_capped_by_replicas || members.len() < self.replicas.len())
    }
}
