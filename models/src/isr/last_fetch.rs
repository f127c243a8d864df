//! Tests whether a built-in ISR rule depends on Kafka's `lastFetchLeaderLogEndOffset` and `lastFetchTimeMs`. The leader
//! stores these two values at each fetch of a follower.
//!
//! To have fewer states, the ISR model drops these values wherever the rule ignores them. If the model only assumed
//! that the rule ignores them, it would hide any bug in which the rule reads them. So this module runs the rule's real
//! code on small test leaders that differ only in these values, and compares the results.

use std::sync::LazyLock;

use isrlab_protocol::membership::IsrProfile;
use isrlab_protocol::{
    Acks, FollowerState, LeaderSettings, LogOffsets, Offset, PartitionLeader, Profile, ReplicaSet,
    TimeMs, UNKNOWN_OFFSET,
};
use itertools::{Itertools, iproduct};

/// A test leader. It has one follower.
type Leader = PartitionLeader<2>;

/// The position of the follower among the replicas.
const FOLLOWER_SLOT: usize = 1;
/// The log end offset of the test leaders. It is large enough to try every ordering of four other offsets: the high
/// watermark, the follower's log end offset, its next fetch offset, and `lastFetchLeaderLogEndOffset`.
const LOG_END: Offset = 4;
/// The current time of the test leaders. It exceeds `replica.lag.time.max.ms`, so no tested timestamp is negative.
const NOW: TimeMs = TimeMs(1_000_000);

/// Says when an ISR rule depends on a follower's `lastFetchTimeMs` and `lastFetchLeaderLogEndOffset`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LastFetchUse {
    /// The two values never affect the rule's decisions.
    Never,
    /// The values matter only if the last fetch read the whole log, so that the next fetch offset is at least
    /// `lastFetchLeaderLogEndOffset`. After a partial read, the next fetch overwrites the values without using them.
    AfterFullRead,
    /// The values can matter even if the last fetch read only a part of the log.
    Always,
}

impl LastFetchUse {
    /// Returns when a built-in rule depends on the last fetch. All rules are tested once, at the first call.
    pub(super) fn of(isr_profile: IsrProfile) -> Self {
        static USES: LazyLock<[LastFetchUse; IsrProfile::ALL.len()]> =
            LazyLock::new(|| IsrProfile::ALL.map(LastFetchUse::test));
        USES[isr_profile as usize]
    }

    fn test(isr_profile: IsrProfile) -> Self {
        let settings = LeaderSettings::built_in(&Profile::of_isr(isr_profile));
        let lag_time = settings.lag.time_max;
        let times = [NOW, NOW - lag_time, NOW - lag_time - TimeMs(1)];
        let offsets = || 0..=LOG_END;

        let mut is_ignored = true;
        let mut is_partial_read_ignored = true;
        for (high_watermark, known_leo, next_offset, last_caught_up, is_member) in
            iproduct!(offsets(), offsets(), offsets(), times, [false, true])
        {
            let results_from = |lowest: Offset| {
                let last_fetches = iproduct!(lowest..=LOG_END, times);
                let results = last_fetches.map(|(last_fetch_leader_leo, last_fetch_time)| {
                    let follower = FollowerState {
                        log_end_offset: known_leo,
                        last_caught_up,
                        last_fetch_time,
                        last_fetch_leader_leo,
                    };
                    let leader = leader_with(follower, high_watermark, is_member);
                    Successors::of(&leader, &settings, next_offset)
                });
                results.collect_vec()
            };

            let all = results_from(UNKNOWN_OFFSET);
            is_ignored &= all.iter().map(|results| &results.leaders).all_equal();
            is_partial_read_ignored &= results_from(next_offset + 1).iter().all_equal();
        }

        if is_ignored {
            LastFetchUse::Never
        } else if is_partial_read_ignored {
            LastFetchUse::AfterFullRead
        } else {
            LastFetchUse::Always
        }
    }
}

/// Returns a test leader with one follower, which is in the ISR if `is_member` is true.
fn leader_with(follower: FollowerState, high_watermark: Offset, is_member: bool) -> Leader {
    let log = LogOffsets {
        log_end_offset: LOG_END,
        high_watermark,
    };
    let isr = ReplicaSet::first(1 + usize::from(is_member));
    let mut leader = Leader::restored(2, 0, log, 0, isr);
    leader.set_follower(FOLLOWER_SLOT, follower);
    leader
}

/// The results of a follower's fetch, an append and an ISR check, each applied to a copy of the same leader.
#[derive(PartialEq)]
struct Successors {
    /// The leader after the fetch, after the append, and after the ISR check. `lastFetchTimeMs` and
    /// `lastFetchLeaderLogEndOffset` are cleared, so that a comparison sees only their effects.
    leaders: [Leader; 3],
    /// The follower's `lastFetchLeaderLogEndOffset` after the fetch.
    stored_log_end: Offset,
}

impl Successors {
    fn of(leader: &Leader, settings: &LeaderSettings<'_>, fetch_offset: Offset) -> Self {
        let mut leaders = [leader.clone(), leader.clone(), leader.clone()];
        let [fetched, appended, checked] = &mut leaders;
        fetched.fetch(settings, FOLLOWER_SLOT, fetch_offset, NOW);
        let appending = appended.append(settings, 1, Acks::Leader, NOW);
        appending.expect("a leader appends with acks=1");
        checked.check_isr(settings, NOW);

        let stored_log_end = fetched.follower(FOLLOWER_SLOT).last_fetch_leader_leo;
        for leader in &mut leaders {
            let follower = FollowerState {
                last_fetch_time: TimeMs::ZERO,
                last_fetch_leader_leo: UNKNOWN_OFFSET,
                ..*leader.follower(FOLLOWER_SLOT)
            };
            leader.set_follower(FOLLOWER_SLOT, follower);
        }
        Successors {
            leaders,
            stored_log_end,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_rules_since_kafka_4485_use_the_last_fetch_and_only_after_a_full_read() {
        for isr_profile in IsrProfile::ALL {
            let expected = match isr_profile {
                IsrProfile::MaxMessages | IsrProfile::Pre4485 => LastFetchUse::Never,
                _ => LastFetchUse::AfterFullRead,
            };
            assert_eq!(LastFetchUse::of(isr_profile), expected, "{isr_profile:?}");
        }
    }
}
