//! What a leader's followers have really fetched, for the properties about the ISR and the high watermark.
//!
//! The leader keeps the same facts in a [`FollowerState`], and decides by them. A bug in that state would excuse its
//! own effect. So the checks have this second record, which only fetches and elections change.

use crate::{FollowerState, Offset, TimeMs, UNKNOWN_OFFSET};

/// The fetches of one follower under one leader. Times are on the leader's clock, on which 0 means "never".
#[derive(Clone, Copy, Debug, Hash)]
pub struct ObservedFollower {
    /// The offset of its latest fetch; −1 if the leader need not know it.
    pub offset: Offset,
    /// The time of its latest fetch.
    pub fetched_at: TimeMs,
    /// The follower has fetched all records that the leader had at this time.
    pub(crate) caught_up_at: TimeMs,
    /// The time of its latest fetch, or of a later election.
    sampled_at: TimeMs,
    /// The leader's log end offset at `sampled_at`.
    sampled_log_end: Offset,
}

impl Default for ObservedFollower {
    fn default() -> Self {
        Self::from(&FollowerState::UNKNOWN)
    }
}

/// Takes the leader's state as true. That suits the start of a run, where the scenario has set it.
impl From<&FollowerState> for ObservedFollower {
    fn from(state: &FollowerState) -> Self {
        ObservedFollower {
            offset: state.log_end_offset,
            fetched_at: state.last_fetch_time,
            caught_up_at: state.last_caught_up,
            sampled_at: state.last_fetch_time,
            sampled_log_end: state.last_fetch_leader_leo,
        }
    }
}

impl ObservedFollower {
    /// Returns a follower whose latest fetch was at `offset`, and that was last caught up at `time`.
    pub fn caught_up_at(offset: Offset, time: TimeMs) -> Self {
        ObservedFollower {
            offset,
            caught_up_at: time,
            ..Self::default()
        }
    }

    /// Records a fetch at `offset`, while the leader's log ends at `log_end`.
    #[inline(always)]
    pub(crate) fn on_fetch(&mut self, offset: Offset, log_end: Offset, now: TimeMs) {
        if offset >= log_end {
            self.caught_up_at = now;
        } else if offset >= self.sampled_log_end {
            self.caught_up_at = self.caught_up_at.max(self.sampled_at);
        }
        self.offset = offset;
        self.fetched_at = now;
        self.sampled_at = now;
        self.sampled_log_end = log_end;
    }

    /// Records the start of a leader epoch. An ISR member then counts as caught up (KAFKA-4441).
    ///
    /// `kept_offset` is the fetch offset that the leader still has. It may forget one, but not invent one.
    pub(crate) fn on_election(
        &mut self,
        is_member: bool,
        kept_offset: Offset,
        log_end: Offset,
        now: TimeMs,
    ) {
        if is_member {
            self.caught_up_at = now;
        }
        if kept_offset != self.offset {
            self.offset = UNKNOWN_OFFSET;
        }
        self.sampled_at = now;
        self.sampled_log_end = log_end;
    }

    /// Records a scripted fault, after which the follower counts as silent for the whole lag time.
    pub(crate) fn on_forced_timeout(&mut self) {
        self.caught_up_at = TimeMs::ZERO;
        self.sampled_at = TimeMs::ZERO;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_follower_is_caught_up_at_the_log_end_or_as_of_its_previous_fetch() {
        let mut follower = ObservedFollower::default();
        follower.on_election(false, UNKNOWN_OFFSET, 10, TimeMs(100));

        // Each row has the time, the fetch offset, the log end offset and the result.
        for [now, offset, log_end, caught_up_at] in [
            [110, 9, 12, follower.caught_up_at.0],
            [120, 12, 15, 110],
            [130, 14, 15, 110],
            [140, 15, 15, 140],
        ] {
            follower.on_fetch(offset, log_end, TimeMs(now));
            assert_eq!(follower.caught_up_at, TimeMs(caught_up_at), "at {now}");
        }
    }
}
