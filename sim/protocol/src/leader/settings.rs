//! The rules of a leader under one Kafka version.
//!
//! A [`Profile`] describes a whole version, with its known bugs (*defects*). [`LeaderSettings`] holds the part that
//! a partition leader needs, as plain values. Each step of the leader takes them as an argument.

use crate::membership::{
    HighWatermarkRule, IsrRule, IsrRules, JoinRule, LagLimits, NewLeaderReset,
};
use crate::profile::{Defect, HighWatermarkOnFetch, Profile};

/// The rules and settings of a partition leader. They borrow a custom rule, so each step can copy them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaderSettings<'a> {
    /// The rules that decide which followers are in the ISR.
    pub rules: IsrRules<'a>,
    /// `replica.lag.time.max.ms` and `replica.lag.max.messages`.
    pub lag: LagLimits,
    /// `min.insync.replicas`.
    pub min_insync_replicas: u32,
    /// How the leader resets the state of its followers at the start of an epoch.
    pub new_leader_reset: NewLeaderReset,
    /// Which fetches make the leader recompute the high watermark.
    pub high_watermark_on_fetch: HighWatermarkOnFetch,
    /// KAFKA-15583: the high watermark does not rise while the ISR is smaller than
    /// `min.insync.replicas`.
    pub high_watermark_frozen_below_min_isr: bool,
    /// `min.insync.replicas` is capped at the number of replicas.
    pub min_isr_capped_by_replicas: bool,
    /// The leader proposes ISR changes to the controller, which must approve them (KIP-497).
    pub uses_alter_partition: bool,
    /// KAFKA-13091: the high watermark is not evaluated when the controller has approved an ISR change.
    pub approval_keeps_high_watermark: bool,
    /// KAFKA-15021: the high watermark also waits for caught-up replicas that the controller would
    /// not accept into the ISR, such as fenced ones.
    pub waits_for_ineligible: bool,
    /// With KRaft, a follower is eligible only after a fetch has told the leader its broker epoch
    /// (`Partition.isReplicaIsrEligible`).
    pub eligibility_needs_fetch: bool,
    /// The high watermark also waits for members of the ISR that a reassignment has removed (up to
    /// 0.10.1, and the fix for `unassigned-isr-member`).
    pub waits_for_unassigned: bool,
    /// The fix for KAFKA-19996: below `min.insync.replicas` only a caught-up follower may join.
    pub joins_caught_up_below_min_isr: bool,
}

impl<'a> LeaderSettings<'a> {
    /// Sets the custom rule, such as [`Profile::custom_rule`].
    #[inline]
    pub fn with_rule(mut self, rule: Option<&'a dyn IsrRule>) -> Self {
        self.rules.custom = rule;
        self
    }

    /// Returns the built-in rules and defaults of a profile, for a leader that changes its ISR without a
    /// controller. [`Self::with_rule`] adds a custom rule.
    pub fn built_in(profile: &Profile) -> Self {
        LeaderSettings {
            rules: profile.isr_profile.rules(),
            lag: LagLimits {
                time_max: profile.defaults.replica_lag_time_max.into(),
                messages_max: profile.defaults.replica_lag_max_messages,
            },
            min_insync_replicas: profile.defaults.min_insync_replicas,
            new_leader_reset: profile.new_leader_reset,
            high_watermark_on_fetch: profile.high_watermark_on_fetch,
            high_watermark_frozen_below_min_isr: profile.high_watermark_frozen_below_min_isr,
            min_isr_capped_by_replicas: profile.min_isr_capped_by_replicas,
            uses_alter_partition: false,
            approval_keeps_high_watermark: false,
            waits_for_ineligible: false,
            eligibility_needs_fetch: false,
            waits_for_unassigned: false,
            joins_caught_up_below_min_isr: false,
        }
    }

    /// Returns the built-in rules, defaults and defects of a profile, for a leader in a cluster with a
    /// controller. [`Self::with_rule`] adds a custom rule.
    pub fn with_controller(profile: &Profile) -> Self {
        let controller = &profile.controller;
        let defects = profile.defects;

        let mut rules = profile.isr_profile.rules();
        // `produce-stall` comes from waiting for followers outside the ISR, so its fix waits only for members.
        if !defects.contains(Defect::ProduceStall) {
            rules.high_watermark = HighWatermarkRule::Isr;
        }
        if defects.contains(Defect::NoHighWatermarkCheck) {
            rules.join = JoinRule::AtEpochStart;
        } else if defects.contains(Defect::NoEpochStartCheck) {
            rules.join = JoinRule::AtHighWatermark;
        }

        LeaderSettings {
            rules,
            high_watermark_frozen_below_min_isr: profile.high_watermark_frozen_below_min_isr
                && !defects.contains(Defect::NoMinIsrGuard),
            uses_alter_partition: controller.alter_partition_version().is_some(),
            approval_keeps_high_watermark: defects.contains(Defect::Kafka13091),
            waits_for_ineligible: defects.contains(Defect::Kafka15021)
                || !controller.checks_members(),
            eligibility_needs_fetch: !controller.has_zookeeper(),
            waits_for_unassigned: controller.has_zookeeper()
                && !defects.contains(Defect::UnassignedIsrMember),
            // Versions without the frozen high watermark have neither KAFKA-19996 nor its fix.
            joins_caught_up_below_min_isr: profile.high_watermark_frozen_below_min_isr
                && !defects.contains(Defect::Kafka19996),
            ..LeaderSettings::built_in(profile)
        }
    }
}
