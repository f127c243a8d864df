//! Reads from a profile the facts that decide which properties its Kafka version promises.

use super::{Defect, FollowerTruncation, Profile};
use crate::membership::IsrProfile;
use crate::properties::Subject;

impl Subject {
    /// Returns a cluster of this version that only replicates records.
    // Hot paths ask about a single property. Inlining lets the compiler drop the other flags.
    #[inline(always)]
    pub fn of(profile: &Profile) -> Self {
        Subject {
            has_custom_rule: profile.custom.is_some(),
            has_zookeeper: profile.controller.has_zookeeper(),
            has_elr: profile.has_elr(),
            has_fenced_truncation: profile.follower_truncation
                >= FollowerTruncation::SharedEpochEndFenced,
            retention_keeps_uncommitted: profile.retention_keeps_uncommitted,
            sends_log_start: profile.sends_log_start,
            limits_lag_in_messages: profile.isr_profile == IsrProfile::MaxMessages,
            removes_late_followers: !matches!(
                profile.isr_profile,
                IsrProfile::MaxMessages | IsrProfile::Proposed4485
            ) && profile.defects.contains(Defect::Kafka8733),
            new_leader_trusts_isr: profile.new_leader_reset.counts_members_as_caught_up(),
            keeps_five_batches: profile.keeps_five_batches,

            has_reassignment: false,
            has_retention: false,
            has_delete_records: false,
            has_leader_throttle: false,
            has_delivery_timeout: false,
            has_mirror: false,
            has_share_group: false,
            has_timestamps: false,
        }
    }
}
