//! The leader's state for one follower.
//!
//! A leader learns about a follower only from its fetches. The rules in [`crate::membership`] turn each
//! [`FetchObservation`] into a new [`FollowerState`], and decide from that state who is in the ISR.

use super::types::{Offset, TimeMs, UNKNOWN_OFFSET};

/// The leader's view of one follower (Kafka's `Replica`). As in Kafka, −1 means never or unknown.
///
/// An ISR profile writes only the fields that it reads. This keeps equivalent states equal in the
/// models.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct FollowerState {
    /// The offset of the follower's latest fetch.
    pub log_end_offset: Offset,
    /// The latest time at which the follower was caught up, as defined by
    /// [`CaughtUpRule`](crate::membership::CaughtUpRule).
    pub last_caught_up: TimeMs,
    /// When the latest fetch arrived.
    pub last_fetch_time: TimeMs,
    /// The leader's log end offset when the latest fetch arrived.
    pub last_fetch_leader_leo: Offset,
}

impl FollowerState {
    /// A follower that has never fetched.
    pub const UNKNOWN: FollowerState = FollowerState {
        log_end_offset: UNKNOWN_OFFSET,
        last_caught_up: TimeMs(-1),
        last_fetch_time: TimeMs(-1),
        last_fetch_leader_leo: UNKNOWN_OFFSET,
    };

    /// Returns the state of a follower that the broker starts to track at `now`. Before KAFKA-4485
    /// the lag time counted from that moment.
    pub(crate) fn created(now: TimeMs) -> Self {
        FollowerState {
            last_caught_up: now,
            ..FollowerState::UNKNOWN
        }
    }

    /// Returns the time since the follower was last caught up, in the unit of `now`. The
    /// subtraction wraps, as in Java.
    #[inline]
    pub fn caught_up_age(&self, now: TimeMs) -> TimeMs {
        now.wrapping_sub(self.last_caught_up)
    }

    /// Returns the follower's lag in records. An unknown offset counts as 0.
    #[inline]
    pub fn lag_messages(&self, leader_leo: Offset) -> Offset {
        leader_leo - self.log_end_offset.max(0)
    }
}

/// The times of a follower that only an [`IsrRule`](crate::membership::IsrRule) reads. A new leader
/// sets both to the current time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct FollowerTimers {
    /// When the follower last joined or left the committed ISR.
    pub isr_changed: TimeMs,
    /// When the rule last restarted its timer.
    pub restarted: TimeMs,
}

impl FollowerTimers {
    /// Returns timers that both start at `now`.
    pub(crate) fn started(now: TimeMs) -> Self {
        FollowerTimers {
            isr_changed: now,
            restarted: now,
        }
    }
}

/// A fetch and the leader's offsets at its arrival.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct FetchObservation {
    /// The fetch offset: the first offset that the follower lacks.
    pub offset: Offset,
    /// The leader's log end offset before the read.
    pub leader_leo: Offset,
    /// The leader's high watermark before the read.
    pub high_watermark: Offset,
    /// The leader's clock.
    pub now: TimeMs,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lag_and_age_treat_an_unknown_offset_as_zero() {
        let follower = FollowerState {
            log_end_offset: 4,
            last_caught_up: TimeMs(7),
            ..FollowerState::UNKNOWN
        };
        assert_eq!(
            (
                follower.lag_messages(10),
                follower.caught_up_age(TimeMs(20))
            ),
            (6, TimeMs(13))
        );
        assert_eq!(FollowerState::UNKNOWN.lag_messages(10), 10);
        assert_eq!(
            FollowerState::created(TimeMs(5)).caught_up_age(TimeMs(5)),
            TimeMs(0)
        );
    }
}
