//! The rules for which followers the high watermark waits for.
//!
//! The *high watermark* is the first offset that is not committed. It *waits for* a follower if it may not pass that
//! follower's log end offset.
//!
//! The "lag time" is `replica.lag.time.max.ms`.

use crate::follower_state::FollowerState;
use crate::types::TimeMs;

/// The followers that the high watermark waits for (`Partition.maybeIncrementLeaderHW`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum HighWatermarkRule {
    /// The members of the ISR (Kafka up to 0.10.1).
    Isr,
    /// The members of the ISR, and every follower that was caught up within the lag time. This lets
    /// a follower reach the high watermark and join (KAFKA-4485).
    IsrAndCaughtUp,
}

impl HighWatermarkRule {
    /// Whether the high watermark waits for `follower`.
    #[inline]
    pub(crate) fn waits_for(
        self,
        follower: &FollowerState,
        in_isr: bool,
        now: TimeMs,
        lag_time_max: TimeMs,
    ) -> bool {
        in_isr || (self == Self::IsrAndCaughtUp && follower.caught_up_age(now) <= lag_time_max)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_caught_up_outsider_is_waited_for_up_to_the_lag_time() {
        let follower = FollowerState {
            last_caught_up: TimeMs(0),
            ..FollowerState::UNKNOWN
        };
        let rule = HighWatermarkRule::IsrAndCaughtUp;
        assert!(rule.waits_for(&follower, false, TimeMs(10), TimeMs(10)));
        assert!(!rule.waits_for(&follower, false, TimeMs(11), TimeMs(10)));
        assert!(rule.waits_for(&follower, true, TimeMs(11), TimeMs(10)));
        assert!(!HighWatermarkRule::Isr.waits_for(&follower, false, TimeMs(0), TimeMs(10)));
        assert!(HighWatermarkRule::Isr.waits_for(&follower, true, TimeMs(0), TimeMs(10)));
    }
}
