//! The named properties of a run, and the checks of a leader's state.
//!
//! The simulator calls [`check_step`] after every event on the partition that it touched, and the models use the same
//! function. The history checker checks the properties that are about whole runs.

pub mod timestamps;

use crate::{Offset, PartitionLeader, ReplicaSet};

/// Declares [`Property`] from rows of `variant, is a self-check, name, statement;`.
macro_rules! properties {
    ($($variant:ident, $is_self_check:literal, $name:literal, $sentence:literal;)*) => {
        /// A guarantee of Kafka, or a self-check of isrlab. A model that checks the same uses the same name.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
        pub enum Property {
            $(#[doc = $sentence] $variant,)*
        }

        impl Property {
            pub const ALL: &[Property] = &[$(Property::$variant),*];

            /// Its name in scenarios and reports.
            pub const fn name(self) -> &'static str {
                match self { $(Property::$variant => $name,)* }
            }

            /// The statement, in lower case and without a full stop.
            pub const fn sentence(self) -> &'static str {
                match self { $(Property::$variant => $sentence,)* }
            }

            /// Whether a violation is a bug in isrlab. No version of Kafka can cause one.
            pub const fn is_self_check(self) -> bool {
                match self { $(Property::$variant => $is_self_check,)* }
            }
        }
    };
}

properties! {
    AcknowledgedIsKept, false, "committed-is-kept", "no acknowledged record is lost";
    ReadIsKept, false, "read-consistent", "no record that a consumer has read is lost";
    NoDuplicates, false, "no-duplicates", "no record of an idempotent producer is in a log twice";
    NoReordering, false, "no-reordering", "the records of an idempotent producer are appended in order";
    LogsAgree, false, "no-divergence", "two replicas have the same records below the high watermarks of both";
    Recovers, false, "recovers", "every partition has a leader and a full ISR again after the last fault";
    HighWatermarkMonotonic, false, "high-watermark-holds", "the high watermark never falls under one leader";
    HighWatermarkWithinIsr, false, "high-watermark-within-isr",
        "the high watermark does not pass an ISR member, and no replica joins below it, as far as the leader knows";
    IsrContainsLeader, false, "isr-contains-leader", "the ISR contains the leader";
    IsrWithinReplicas, false, "isr-within-replicas", "only replicas of the partition join its ISR";
    OneLeaderPerEpoch, false, "one-leader-per-epoch", "only one broker leads a partition in each leader epoch";
    FencedNotInIsr, false, "fenced-not-in-isr", "no fenced broker is in the ISR, unless it is the last member";
    IsrAndElrDisjoint, false, "isr-and-elr-apart",
        "no broker is both in the ISR and among the eligible leader replicas";
    CreateTimeWithinLimits, false, "create-time-within-limits",
        "every stored CreateTime is within the limits of the leader's clock at its append";
    LogAppendTimeMonotonic, false, "log-append-time-holds", "LogAppendTime never falls under one leader";
    LogEndMonotonic, true, "log-end-holds", "the log end offset never falls under one leader";
    AcknowledgedIsCommitted, true, "acked-by-isr",
        "no record acknowledged with acks=all is at or above the high watermark";
    TimeMonotonic, true, "time-moves-forward", "events happen in the order of their times";
    HistoryIsConsistent, true, "history-adds-up",
        "every record has exactly one outcome, and the final logs match the events";
}

impl Property {
    /// The properties that a single leader can violate.
    pub const LEADER_PROPERTIES: [Property; 9] = [
        Property::HighWatermarkMonotonic,
        Property::HighWatermarkWithinIsr,
        Property::LogEndMonotonic,
        Property::IsrContainsLeader,
        Property::IsrWithinReplicas,
        Property::AcknowledgedIsCommitted,
        Property::AcknowledgedIsKept,
        Property::CreateTimeWithinLimits,
        Property::LogAppendTimeMonotonic,
    ];
}

impl std::fmt::Display for Property {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.sentence())
    }
}

/// What a partition's observer remembers from one step to the next, under one leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Default)]
pub struct InvariantState {
    /// The log end offset after the previous step.
    pub log_end_offset: Offset,
    /// The high watermark after the previous step.
    pub high_watermark: Offset,
    /// One above the highest offset acknowledged with acks=all under this leader.
    pub acknowledged_end: Offset,
    /// One above the highest offset acknowledged with acks=all under any leader: below it a
    /// record that is missing is lost.
    pub lost_below: Offset,
    /// The maximal ISR after the previous step.
    ///
    /// Kafka guarantees something only for the moment at which a replica joins or the high watermark rises. Later a
    /// member can lose its disk, or leave the assignment before it leaves the ISR.
    pub members: ReplicaSet,
}

impl InvariantState {
    /// A request whose last record is at `end` − 1 is acknowledged with acks=all.
    #[inline]
    pub fn acknowledge(&mut self, end: Offset) {
        self.acknowledged_end = self.acknowledged_end.max(end);
        self.lost_below = self.lost_below.max(end);
    }
}

/// Checks every [`Property`] of a leader's offsets after a step, and remembers its ends for the next one.
///
/// # Errors
/// The first invariant that does not hold, in the order of [`Property::LEADER_PROPERTIES`].
#[inline(always)]
pub fn check_step<const R: usize>(
    leader: &PartitionLeader<R>,
    memory: &mut InvariantState,
) -> Result<(), Property> {
    let checked = first_broken(leader, memory).map_or(Ok(()), Err);
    memory.log_end_offset = leader.log_end_offset();
    memory.high_watermark = leader.high_watermark();
    memory.members = leader.maximal_isr();
    checked
}

/// The first invariant that does not hold, of those in [`check_step`].
#[inline(always)]
fn first_broken<const R: usize>(leader: &PartitionLeader<R>, memory: &InvariantState) -> Option<Property> {
    let joined = leader.maximal_isr().without(memory.members);
    let has_risen = leader.high_watermark() > memory.high_watermark;
    let broken = if leader.high_watermark() < memory.high_watermark {
        Property::HighWatermarkMonotonic
    } else if !high_watermark_within(leader, if has_risen { leader.isr() } else { joined }) {
        Property::HighWatermarkWithinIsr
    } else if leader.log_end_offset() < memory.log_end_offset {
        Property::LogEndMonotonic
    } else if !leader.isr().contains(leader.slot()) {
        Property::IsrContainsLeader
    } else if !joined.is_subset_of(leader.replicas()) {
        Property::IsrWithinReplicas
    } else if memory.acknowledged_end > leader.high_watermark() {
        Property::AcknowledgedIsCommitted
    } else if memory.lost_below > leader.log_end_offset() {
        Property::AcknowledgedIsKept
    } else {
        return None;
    };
    std::hint::cold_path();
    Some(broken)
}

/// Whether the high watermark is at most the known log end offset of the leader and of each of `members`. One that
/// has not fetched from this leader yet is not counted.
#[inline(always)]
fn high_watermark_within<const R: usize>(leader: &PartitionLeader<R>, members: ReplicaSet) -> bool {
    let high_watermark = leader.high_watermark();
    let followers = members.intersection(leader.replicas()).without(ReplicaSet::only(leader.slot()));
    let is_behind = |slot| (0..high_watermark).contains(&leader.follower(slot).log_end_offset);
    high_watermark <= leader.log_end_offset() && !followers.iter().any(is_behind)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{FollowerLog, FollowerState, ReplicaSet};

    fn leader(log_end_offset: i64, high_watermark: i64, isr: u32) -> PartitionLeader<3> {
        let log = FollowerLog { log_end_offset, high_watermark };
        let mut leader = PartitionLeader::restored(3, 0, log, 0, ReplicaSet::from_bits(isr));
        leader.set_follower(1, FollowerState { log_end_offset: 5, ..FollowerState::UNKNOWN });
        leader.set_follower(2, FollowerState::UNKNOWN);
        leader
    }

    fn memory(log_end_offset: i64, high_watermark: i64, acknowledged_end: i64) -> InvariantState {
        InvariantState { log_end_offset, high_watermark, acknowledged_end, ..InvariantState::default() }
    }

    #[test]
    fn each_invariant_can_fail_and_is_named() {
        let cases = [
            (leader(9, 5, 0b111), memory(9, 5, 5), Ok(())),
            (leader(9, 4, 0b111), memory(9, 5, 0), Err(Property::HighWatermarkMonotonic)),
            (leader(9, 6, 0b111), memory(9, 5, 0), Err(Property::HighWatermarkWithinIsr)),
            (leader(9, 10, 0b001), memory(9, 5, 0), Err(Property::HighWatermarkWithinIsr)),
            (leader(9, 6, 0b101), memory(9, 5, 0), Ok(())),
            (leader(8, 5, 0b111), memory(9, 5, 0), Err(Property::LogEndMonotonic)),
            (leader(9, 5, 0b110), memory(9, 5, 0), Err(Property::IsrContainsLeader)),
            (leader(9, 5, 0b1001), memory(9, 5, 0), Err(Property::IsrWithinReplicas)),
            (leader(9, 5, 0b111), memory(9, 5, 6), Err(Property::AcknowledgedIsCommitted)),
        ];
        for (leader, mut memory, expected) in cases {
            assert_eq!(check_step(&leader, &mut memory), expected);
        }
    }

    #[test]
    fn a_member_that_is_known_to_hold_nothing_counts() {
        let mut leader = leader(9, 1, 0b111);
        leader.set_follower(2, FollowerState { log_end_offset: 0, ..FollowerState::UNKNOWN });
        assert!(!high_watermark_within(&leader, leader.isr()));
        leader.set_follower(2, FollowerState { log_end_offset: 1, ..FollowerState::UNKNOWN });
        assert!(high_watermark_within(&leader, leader.isr()));
    }

    #[test]
    fn a_member_may_fall_behind_but_the_high_watermark_may_not_pass_it() {
        let mut seen = InvariantState { members: ReplicaSet::first(3), ..memory(9, 6, 0) };
        assert_eq!(check_step(&leader(9, 6, 0b111), &mut seen), Ok(()));
        assert_eq!(check_step(&leader(9, 7, 0b111), &mut seen), Err(Property::HighWatermarkWithinIsr));
        assert_eq!(check_step(&leader(9, 7, 0b101), &mut seen), Ok(()));
        assert_eq!(check_step(&leader(9, 7, 0b111), &mut seen), Err(Property::HighWatermarkWithinIsr));
    }

    #[test]
    fn a_lost_acknowledged_record_is_found_under_a_later_leader() {
        let mut seen = InvariantState::default();
        seen.acknowledge(10);
        assert_eq!((seen.acknowledged_end, seen.lost_below), (10, 10));
        let mut later = InvariantState { lost_below: seen.lost_below, ..InvariantState::default() };
        assert_eq!(check_step(&leader(9, 5, 0b111), &mut later), Err(Property::AcknowledgedIsKept));
        assert_eq!(check_step(&leader(10, 5, 0b111), &mut later), Ok(()));
    }

    #[test]
    fn the_memory_moves_on() {
        let mut seen = memory(0, 0, 0);
        check_step(&leader(9, 5, 0b111), &mut seen).unwrap();
        assert_eq!(seen, InvariantState { members: ReplicaSet::first(3), ..memory(9, 5, 0) });
    }
}
