//! The rules for when a follower counts as caught up. They are the subject of KAFKA-4485.
//!
//! A leader removes a follower from the ISR if it has not been caught up for `replica.lag.time.max.ms`.
//! The leader knows only the *fetch offset*, which is the first offset that the follower lacks.
//!
//! For example, a fetch reads all records up to the log end offset (LEO) 100. Ten more arrive
//! before the next fetch, so that one asks for offset 100 while the LEO is 110.
//!
//! - The old rule, [`CaughtUpRule::AtLogEnd`], demands 110. Under a steady load the follower never
//!   gets there, and is removed although it keeps up.
//! - The fix, [`CaughtUpRule::AtPreviousLogEnd`], accepts 100. That was the LEO at the previous fetch,
//!   so the follower counts as caught up at the time of that fetch.

use crate::follower_state::{FetchObservation, FollowerState};

/// How a fetch updates a follower's last caught-up time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum CaughtUpRule {
    /// Every fetch counts, whatever its offset (Kafka up to 0.8.2).
    AnyFetch,
    /// A fetch at the leader's log end offset: caught up now (0.9.0 to 0.10.1).
    AtLogEnd,
    /// A fetch at or above both the high watermark and the leader's log end offset of the
    /// follower's previous fetch: caught up now (the text of KAFKA-4485).
    Proposed4485,
    /// A fetch at the leader's log end offset: caught up now. A fetch that reaches the leader's log end
    /// offset at the previous fetch: caught up at the time of that previous fetch
    /// (`Replica.updateLogReadResult`, KAFKA-4485 as merged).
    AtPreviousLogEnd,
}

/// The time at which a fetch shows its follower to have been caught up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum CaughtUp {
    /// The follower's last caught-up time stays as it is.
    No,
    /// The follower was caught up at the time of its previous fetch.
    AtPreviousFetch,
    /// The follower is caught up at the time of this fetch.
    Now,
}

impl CaughtUpRule {
    /// Updates `follower` with a fetch. Returns whether the fetch met the rule.
    #[inline]
    pub(crate) fn observe(self, follower: &mut FollowerState, fetch: FetchObservation) -> bool {
        let caught_up = self.test(follower, fetch);
        self.record(follower, fetch, caught_up)
    }

    /// Applies the rule to a fetch. `follower` has the state from before that fetch.
    #[inline]
    pub(crate) fn test(self, follower: &FollowerState, fetch: FetchObservation) -> CaughtUp {
        let offset = fetch.offset;
        let previous_leo = follower.last_fetch_leader_leo;
        let is_caught_up = match self {
            CaughtUpRule::AnyFetch => true,
            CaughtUpRule::AtLogEnd | CaughtUpRule::AtPreviousLogEnd => offset >= fetch.leader_leo,
            CaughtUpRule::Proposed4485 => offset >= fetch.high_watermark.max(previous_leo),
        };

        if is_caught_up {
            CaughtUp::Now
        } else if self == CaughtUpRule::AtPreviousLogEnd && offset >= previous_leo {
            CaughtUp::AtPreviousFetch
        } else {
            CaughtUp::No
        }
    }

    /// Updates the follower's last caught-up time (`lastCaughtUpTimeMs`), and stores this fetch for the next test.
    /// Returns whether the fetch met the rule.
    #[inline]
    pub(crate) fn record(
        self,
        follower: &mut FollowerState,
        fetch: FetchObservation,
        caught_up: CaughtUp,
    ) -> bool {
        let mut time = match caught_up {
            CaughtUp::No => follower.last_caught_up,
            CaughtUp::AtPreviousFetch => follower.last_fetch_time,
            CaughtUp::Now => fetch.now,
        };

        // A rule stores only the fields that it reads, so that equivalent states of a model are equal.
        match self {
            CaughtUpRule::AnyFetch | CaughtUpRule::AtLogEnd => {}
            CaughtUpRule::Proposed4485 => follower.last_fetch_leader_leo = fetch.leader_leo,
            CaughtUpRule::AtPreviousLogEnd => {
                follower.last_fetch_leader_leo = fetch.leader_leo;
                follower.last_fetch_time = fetch.now;
                time = time.max(follower.last_caught_up);
            }
        }

        follower.last_caught_up = time;
        follower.log_end_offset = fetch.offset;
        caught_up != CaughtUp::No
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::TimeMs;

    fn fetch(offset: i64, leader_leo: i64, high_watermark: i64, now: i64) -> FetchObservation {
        FetchObservation {
            offset,
            leader_leo,
            high_watermark,
            now: TimeMs(now),
        }
    }

    fn follower(
        last_caught_up: i64,
        last_fetch_time: i64,
        last_fetch_leader_leo: i64,
    ) -> FollowerState {
        FollowerState {
            log_end_offset: 5,
            last_caught_up: TimeMs(last_caught_up),
            last_fetch_time: TimeMs(last_fetch_time),
            last_fetch_leader_leo,
        }
    }

    #[test]
    fn any_fetch_counts_wherever_it_reads() {
        let mut state = follower(1, -1, -1);
        assert!(CaughtUpRule::AnyFetch.observe(&mut state, fetch(0, 100, 50, 7)));
        assert_eq!(
            state,
            FollowerState {
                log_end_offset: 0,
                last_caught_up: TimeMs(7),
                ..follower(0, -1, -1)
            }
        );
    }

    #[test]
    fn at_log_end_needs_exactly_the_log_end() {
        let mut state = follower(1, -1, -1);
        assert!(!CaughtUpRule::AtLogEnd.observe(&mut state, fetch(9, 10, 0, 7)));
        assert_eq!(state.last_caught_up, TimeMs(1));
        assert!(CaughtUpRule::AtLogEnd.observe(&mut state, fetch(10, 10, 0, 8)));
        assert_eq!(state.last_caught_up, TimeMs(8));
    }

    #[test]
    fn proposed_needs_high_watermark_and_previous_log_end() {
        let mut state = follower(1, -1, 8);
        assert!(!CaughtUpRule::Proposed4485.observe(&mut state, fetch(8, 12, 9, 7)));
        assert_eq!(
            (state.last_caught_up, state.last_fetch_leader_leo),
            (TimeMs(1), 12)
        );
        assert!(!CaughtUpRule::Proposed4485.observe(&mut state, fetch(11, 20, 9, 8)));
        assert!(CaughtUpRule::Proposed4485.observe(&mut state, fetch(20, 30, 9, 9)));
        assert_eq!(state.last_caught_up, TimeMs(9));
    }

    #[test]
    fn previous_log_end_counts_from_the_previous_fetch_and_never_back() {
        let mut state = follower(1, 4, 8);
        assert!(CaughtUpRule::AtPreviousLogEnd.observe(&mut state, fetch(8, 12, 0, 7)));
        assert_eq!(state.last_caught_up, TimeMs(4));
        assert!(!CaughtUpRule::AtPreviousLogEnd.observe(&mut state, fetch(11, 20, 0, 8)));
        assert_eq!(state.last_caught_up, TimeMs(4));
        assert!(CaughtUpRule::AtPreviousLogEnd.observe(&mut state, fetch(20, 20, 0, 9)));
        assert_eq!(state.last_caught_up, TimeMs(9));
        let mut later = follower(9, 4, 8);
        assert!(CaughtUpRule::AtPreviousLogEnd.observe(&mut later, fetch(8, 12, 0, 10)));
        assert_eq!(later.last_caught_up, TimeMs(9));
    }
}
