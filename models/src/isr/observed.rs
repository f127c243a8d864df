//! The model's own record of when a follower was last caught up.
//!
//! `high-watermark-advances` lets the leader wait for a follower outside the ISR only if that follower was recently
//! caught up. The leader stores such a time too, but a wrong one would excuse its own effect. So only the actions of
//! the model change this record. It follows the rule of [`ObservedFollower`], in ticks.

use isrlab_protocol::properties::ObservedFollower;
use isrlab_protocol::{Offset, TimeMs};

use super::setting::Setting;

/// Two times of one follower. Each is stored as the ticks for which it stays *recent*, which means within the lag time.
///
/// 0 stands for an older time, and for "never".
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct ObservedTimes {
    /// The follower has fetched all records that the leader had at this time.
    caught_up: u8,
    /// The follower had all records at this later time. Its next fetch will show that to the leader.
    complete: u8,
}

impl ObservedTimes {
    /// Records that the follower counts as caught up now: it fetches at the log end, or is a member at an election.
    pub(super) fn on_caught_up(&mut self, setting: &Setting) {
        *self = ObservedTimes {
            caught_up: recent_ticks(setting),
            complete: 0,
        };
    }

    /// Records a fetch below the log end.
    pub(super) fn on_fetch_below_log_end(&mut self) {
        self.caught_up = self.caught_up.max(self.complete);
        self.complete = 0;
    }

    /// Records that the follower now has all records, after a read or at an election.
    pub(super) fn on_complete_log(&mut self, setting: &Setting) {
        if self.caught_up < recent_ticks(setting) {
            self.complete = recent_ticks(setting);
        }
    }

    /// Lets one tick pass.
    pub(super) fn on_tick(&mut self) {
        self.caught_up = self.caught_up.saturating_sub(1);
        self.complete = self.complete.saturating_sub(1);
    }

    /// Returns the follower as the check needs it. `offset` is that of its latest fetch.
    pub(super) fn to_follower(self, offset: Offset, now: TimeMs) -> ObservedFollower {
        // The check only asks whether the time is recent.
        let caught_up_at = if self.caught_up > 0 {
            now
        } else {
            TimeMs::ZERO
        };
        ObservedFollower::caught_up_at(offset, caught_up_at)
    }
}

/// Returns the ticks for which the current time is recent, with this tick.
///
/// It is 0 if the search needs no record. All times then stay 0, and add no states.
fn recent_ticks(setting: &Setting) -> u8 {
    if setting.observes_outsiders() {
        setting.lag + 1
    } else {
        0
    }
}

#[cfg(test)]
mod tests {
    use isrlab_protocol::IsrProfile;

    use super::*;

    #[test]
    fn a_complete_read_counts_from_the_next_fetch_until_a_lag_time_after_the_read() {
        let setting = Setting::of(IsrProfile::Post4485).with_lag(2);
        let mut times = ObservedTimes::default();

        times.on_complete_log(&setting);
        times.on_tick();
        assert_eq!(times.caught_up, 0);

        times.on_fetch_below_log_end();
        times.on_tick();
        assert_eq!(times.caught_up, 1);

        times.on_fetch_below_log_end();
        times.on_tick();
        assert_eq!(times, ObservedTimes::default());
    }
}
