//! The checks of a leader's state. They only read it, and share no code with the leader's own decisions.
//!
//! The simulator calls [`check_step`] after every event on the partition that it touched, and the models use the same
//! function. The history checker checks the properties that are about whole runs.
//!
//! The *maximal ISR* is the committed ISR plus any follower that the leader has proposed to add.

use super::{LeaderSettings, PartitionLeader};
use crate::properties::{Checked, ObservedFollower, Property};
use crate::{Offset, ReplicaSet, ReplicaSlot, TimeMs};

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
/// Each `if` is the premise of a property. A property whose premise is false counts as not tested by this step.
#[inline(always)]
pub fn check_step<const R: usize>(
    leader: &PartitionLeader<R>,
    previous: &mut InvariantState,
) -> Checked {
    use Property::*;

    let log_end_offset = leader.log_end_offset();
    let high_watermark = leader.high_watermark();
    let joined = leader.maximal_isr().without(previous.members);

    let mut checked = Checked::default();
    checked.record(IsrContainsLeader, leader.isr().contains(leader.slot()));
    if previous.high_watermark > 0 {
        checked.record(
            HighWatermarkHolds,
            high_watermark >= previous.high_watermark,
        );
    }

    // A rise must not pass any member. Without a rise, only new members are checked; see `InvariantState::members`.
    if high_watermark > previous.high_watermark {
        checked.record(
            HighWatermarkWithinIsr,
            high_watermark_within(leader, leader.isr()),
        );
    } else if !joined.is_empty() && high_watermark > 0 {
        checked.record(
            HighWatermarkWithinIsr,
            high_watermark_within(leader, joined),
        );
    }

    if !joined.is_empty() {
        checked.record(IsrWithinReplicas, joined.is_subset_of(leader.replicas()));
    }
    if previous.log_end_offset > 0 {
        checked.record(LogEndHolds, log_end_offset >= previous.log_end_offset);
    }
    if previous.acknowledged_end > 0 {
        checked.record(AckedByIsr, previous.acknowledged_end <= high_watermark);
    }

    previous.log_end_offset = log_end_offset;
    previous.high_watermark = high_watermark;
    previous.members = leader.maximal_isr();
    checked
}

/// Checks `high-watermark-advances` after an append, an election, or a fetch that raised its follower's offset.
///
/// The high watermark must be at least the smallest offset of the maximal ISR and of the followers that were caught
/// up within the lag time (the comment of `Partition.maybeIncrementLeaderHW`). `observed` returns the fetches
/// of a follower, and `now` is the leader's clock. This function shares no code with the leader's own computation.
///
/// Returns `None` if the log is empty, or the ISR is too small for the version to commit anything (KAFKA-15583).
#[inline(always)]
pub fn high_watermark_advances<const R: usize>(
    leader: &PartitionLeader<R>,
    settings: &LeaderSettings<'_>,
    observed: impl Fn(ReplicaSlot) -> ObservedFollower,
    now: TimeMs,
) -> Option<bool> {
    let is_frozen = settings.high_watermark_frozen_below_min_isr
        && leader.isr() != leader.replicas()
        && leader.isr().len() < settings.min_insync_replicas as usize;
    if is_frozen || leader.log_end_offset() == 0 {
        return None;
    }

    let members = leader.maximal_isr();
    let holds_back = |slot| {
        let follower = observed(slot);
        follower.offset <= leader.high_watermark()
            && (members.contains(slot) || now - follower.caught_up_at <= settings.lag.time_max)
    };
    let followers = members
        .union(leader.replicas())
        .without(ReplicaSet::only(leader.slot()));

    // A high watermark below the log end needs a follower that justifies it.
    let is_all_committed = leader.high_watermark() >= leader.log_end_offset();
    Some(is_all_committed || followers.iter().any(holds_back))
}

/// Checks `append-needs-min-isr` for an append with acks=all (`Partition.appendRecordsToLeader`).
///
/// A proposed member does not count. From 3.7 on, the minimum is at most the number of replicas
/// (`Partition.effectiveMinIsr`). This function shares no code with the leader's own test.
#[inline(always)]
pub(crate) fn has_min_isr<const R: usize>(
    leader: &PartitionLeader<R>,
    settings: &LeaderSettings<'_>,
) -> bool {
    let members = leader.isr().len();
    members >= settings.min_insync_replicas as usize
        || (settings.min_isr_capped_by_replicas && members >= leader.replicas().len())
}

/// Whether the high watermark is at most the log end offsets of the leader and of `members`.
/// Members that have not fetched from this leader are skipped.
#[inline(always)]
fn high_watermark_within<const R: usize>(leader: &PartitionLeader<R>, members: ReplicaSet) -> bool {
    let high_watermark = leader.high_watermark();
    let followers = members
        .intersection(leader.replicas())
        .without(ReplicaSet::only(leader.slot()));
    // An unknown offset is −1, which is outside this range.
    let is_behind = |slot| (0..high_watermark).contains(&leader.follower(slot).log_end_offset);
    high_watermark <= leader.log_end_offset() && !followers.iter().any(is_behind)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{FollowerState, LogOffsets, ReplicaSet};

    /// Returns a leader in slot 0. Follower 1 is at offset 5, and follower 2 has not fetched. `isr` is a bit mask.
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
            (leader(9, 5, 0b111), previous(9, 5, 5), None),
            (
                leader(9, 4, 0b111),
                previous(9, 5, 0),
                Some(Property::HighWatermarkHolds),
            ),
            (
                leader(9, 6, 0b111),
                previous(9, 5, 0),
                Some(Property::HighWatermarkWithinIsr),
            ),
            (
                leader(9, 10, 0b001),
                previous(9, 5, 0),
                Some(Property::HighWatermarkWithinIsr),
            ),
            (leader(9, 6, 0b101), previous(9, 5, 0), None),
            (
                leader(8, 5, 0b111),
                previous(9, 5, 0),
                Some(Property::LogEndHolds),
            ),
            (
                leader(9, 5, 0b110),
                previous(9, 5, 0),
                Some(Property::IsrContainsLeader),
            ),
            (
                leader(9, 5, 0b1001),
                previous(9, 5, 0),
                Some(Property::IsrWithinReplicas),
            ),
            (
                leader(9, 5, 0b111),
                previous(9, 5, 6),
                Some(Property::AckedByIsr),
            ),
        ];
        for (leader, mut previous, expected) in cases {
            assert_eq!(
                check_step(&leader, &mut previous).first_violation(),
                expected
            );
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
        assert_eq!(
            check_step(&leader(9, 6, 0b111), &mut seen).first_violation(),
            None
        );
        assert_eq!(
            check_step(&leader(9, 7, 0b111), &mut seen).first_violation(),
            Some(Property::HighWatermarkWithinIsr)
        );
        assert_eq!(
            check_step(&leader(9, 7, 0b101), &mut seen).first_violation(),
            None
        );
        assert_eq!(
            check_step(&leader(9, 7, 0b111), &mut seen).first_violation(),
            Some(Property::HighWatermarkWithinIsr)
        );
    }

    #[test]
    fn a_leader_without_records_tests_no_offset() {
        let held = check_step(&leader(0, 0, 0b111), &mut previous(0, 0, 0)).held;
        assert!(
            held.iter()
                .eq([Property::IsrContainsLeader, Property::IsrWithinReplicas])
        );
    }

    #[test]
    fn only_members_and_recently_caught_up_followers_may_hold_the_high_watermark_back() {
        let advances = |high_watermark, isr, min_insync_replicas, caught_up_age: i64| {
            let settings = LeaderSettings {
                min_insync_replicas,
                ..LeaderSettings::built_in(&"kafka-4.4".parse().unwrap())
            };
            let now = TimeMs(1_000_000);
            let mut observed = [ObservedFollower::default(); 3];
            observed[1].on_fetch(5, 5, now - TimeMs(caught_up_age));

            // The leader wrongly believes that the follower is caught up now.
            let mut leader = leader(9, high_watermark, isr);
            let follower = FollowerState {
                last_caught_up: now,
                ..*leader.follower(1)
            };
            leader.set_follower(1, follower);
            high_watermark_advances(&leader, &settings, |slot| observed[slot], now)
        };
        assert_eq!(advances(5, 0b011, 1, 30_001), Some(true));
        assert_eq!(advances(4, 0b011, 1, 0), Some(false));
        assert_eq!(advances(5, 0b001, 1, 30_000), Some(true));
        assert_eq!(advances(5, 0b001, 1, 30_001), Some(false));
        assert_eq!(advances(9, 0b001, 1, 30_001), Some(true));
        assert_eq!(advances(5, 0b001, 2, 30_001), None);
    }

    #[test]
    fn each_step_updates_the_state() {
        let mut seen = previous(0, 0, 0);
        check_step(&leader(9, 5, 0b111), &mut seen).first_violation();
        assert_eq!(
            seen,
            InvariantState {
                members: ReplicaSet::first(3),
                ..previous(9, 5, 0)
            }
        );
    }
}
