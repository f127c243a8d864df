//! The named properties of a run, and the checks of a leader's state.
//!
//! The simulator calls [`check_step`] after every event on the partition that it touched, and the models use the same
//! function. The history checker checks the properties that are about whole runs.
//!
//! The *maximal ISR* is the committed ISR plus any follower that the leader has proposed to add.

pub mod partition;
pub mod timestamps;

pub use crate::property::{Property, PropertySet, Suspended};
use crate::{Offset, PartitionLeader, ReplicaSet};

/// The state that [`check_step`] carries from one step to the next under one leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Default)]
pub struct InvariantState {
    /// The log end offset after the previous step.
    pub log_end_offset: Offset,
    /// The high watermark after the previous step.
    pub high_watermark: Offset,
    /// One above the highest offset acknowledged with acks=all under this leader.
    pub acknowledged_end: Offset,
    /// The maximal ISR after the previous step.
    ///
    /// It shows which replicas have just joined. A member is checked only when it joins or when the
    /// high watermark rises, because Kafka guarantees nothing in between: a member can lose its
    /// disk, or leave the assignment before it leaves the ISR.
    pub members: ReplicaSet,
}

impl InvariantState {
    /// Records an acknowledgement with acks=all of the offsets below `end`.
    #[inline]
    pub(crate) fn acknowledge(&mut self, end: Offset) {
        self.acknowledged_end = self.acknowledged_end.max(end);
    }
}

/// Checks a leader's offsets after a step, and updates `previous` for the next one.
///
/// # Errors
/// The first violated property.
#[inline(always)]
pub fn check_step<const R: usize>(
    leader: &PartitionLeader<R>,
    previous: &mut InvariantState,
) -> Result<(), Property> {
    let checked = first_violation(leader, previous).map_or(Ok(()), Err);
    previous.log_end_offset = leader.log_end_offset();
    previous.high_watermark = leader.high_watermark();
    previous.members = leader.maximal_isr();
    checked
}

#[inline(always)]
fn first_violation<const R: usize>(
    leader: &PartitionLeader<R>,
    previous: &InvariantState,
) -> Option<Property> {
    let joined = leader.maximal_isr().without(previous.members);
    let has_risen = leader.high_watermark() > previous.high_watermark;
    let violated = if leader.high_watermark() < previous.high_watermark {
        Property::HighWatermarkMonotonic
    } else if !high_watermark_within(leader, if has_risen { leader.isr() } else { joined }) {
        Property::HighWatermarkWithinIsr
    } else if leader.log_end_offset() < previous.log_end_offset {
        Property::LogEndMonotonic
    } else if !leader.isr().contains(leader.slot()) {
        Property::IsrContainsLeader
    } else if !joined.is_subset_of(leader.replicas()) {
        Property::IsrWithinReplicas
    } else if previous.acknowledged_end > leader.high_watermark() {
        Property::AcknowledgedIsCommitted
    } else {
        return None;
    };
    std::hint::cold_path();
    Some(violated)
}

/// Whether the high watermark is at most the log end offsets of the leader and of `members`.
/// Members that have not fetched from this leader are skipped.
#[inline(always)]
fn high_watermark_within<const R: usize>(leader: &PartitionLeader<R>, members: ReplicaSet) -> bool {
    let high_watermark = leader.high_watermark();
    let followers = members
        .intersection(leader.replicas())
        .without(ReplicaSet::only(leader.slot()));
    let is_behind = |slot| (0..high_watermark).contains(&leader.follower(slot).log_end_offset);
    high_watermark <= leader.log_end_offset() && !followers.iter().any(is_behind)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{FollowerState, LogOffsets, ReplicaSet};

    fn leader(log_end_offset: i64, high_watermark: i64, isr: u32) -> PartitionLeader<3> {
        let log = LogOffsets {
            log_end_offset,
            high_watermark,
        };
        let mut leader = PartitionLeader::restored(3, 0, log, 0, ReplicaSet::from_bits(isr));
        leader.set_follower(
            1,
            FollowerState {
                log_end_offset: 5,
                ..FollowerState::UNKNOWN
            },
        );
        leader.set_follower(2, FollowerState::UNKNOWN);
        leader
    }

    fn previous(log_end_offset: i64, high_watermark: i64, acknowledged_end: i64) -> InvariantState {
        InvariantState {
            log_end_offset,
            high_watermark,
            acknowledged_end,
            ..InvariantState::default()
        }
    }

    #[test]
    fn each_invariant_can_fail_and_is_named() {
        let cases = [
            (leader(9, 5, 0b111), previous(9, 5, 5), Ok(())),
            (
                leader(9, 4, 0b111),
                previous(9, 5, 0),
                Err(Property::HighWatermarkMonotonic),
            ),
            (
                leader(9, 6, 0b111),
                previous(9, 5, 0),
                Err(Property::HighWatermarkWithinIsr),
            ),
            (
                leader(9, 10, 0b001),
                previous(9, 5, 0),
                Err(Property::HighWatermarkWithinIsr),
            ),
            (leader(9, 6, 0b101), previous(9, 5, 0), Ok(())),
            (
                leader(8, 5, 0b111),
                previous(9, 5, 0),
                Err(Property::LogEndMonotonic),
            ),
            (
                leader(9, 5, 0b110),
                previous(9, 5, 0),
                Err(Property::IsrContainsLeader),
            ),
            (
                leader(9, 5, 0b1001),
                previous(9, 5, 0),
                Err(Property::IsrWithinReplicas),
            ),
            (
                leader(9, 5, 0b111),
                previous(9, 5, 6),
                Err(Property::AcknowledgedIsCommitted),
            ),
        ];
        for (leader, mut previous, expected) in cases {
            assert_eq!(check_step(&leader, &mut previous), expected);
        }
    }

    #[test]
    fn a_member_with_an_empty_log_counts() {
        let mut leader = leader(9, 1, 0b111);
        leader.set_follower(
            2,
            FollowerState {
                log_end_offset: 0,
                ..FollowerState::UNKNOWN
            },
        );
        assert!(!high_watermark_within(&leader, leader.isr()));
        leader.set_follower(
            2,
            FollowerState {
                log_end_offset: 1,
                ..FollowerState::UNKNOWN
            },
        );
        assert!(high_watermark_within(&leader, leader.isr()));
    }

    #[test]
    fn a_member_may_fall_behind_but_the_high_watermark_may_not_pass_it() {
        let mut seen = InvariantState {
            members: ReplicaSet::first(3),
            ..previous(9, 6, 0)
        };
        assert_eq!(check_step(&leader(9, 6, 0b111), &mut seen), Ok(()));
        assert_eq!(
            check_step(&leader(9, 7, 0b111), &mut seen),
            Err(Property::HighWatermarkWithinIsr)
        );
        assert_eq!(check_step(&leader(9, 7, 0b101), &mut seen), Ok(()));
        assert_eq!(
            check_step(&leader(9, 7, 0b111), &mut seen),
            Err(Property::HighWatermarkWithinIsr)
        );
    }

    #[test]
    fn each_step_updates_the_state() {
        let mut seen = previous(0, 0, 0);
        check_step(&leader(9, 5, 0b111), &mut seen).unwrap();
        assert_eq!(
            seen,
            InvariantState {
                members: ReplicaSet::first(3),
                ..previous(9, 5, 0)
            }
        );
    }
}
