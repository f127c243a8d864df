//! Decides when the backlog of the replicas outside their ISRs is read.
//!
//! The readings have a fixed interval. After a fault or a reassignment, an extra reading catches the peak.

use crate::engine::{SimDuration, SimTime};

/// The number of regular readings in a whole run. More would be more exact, but each visits every partition.
const READINGS: u64 = 128;

#[derive(Clone, Debug, Default)]
pub(crate) struct BacklogTimer {
    interval: SimDuration,
    due: SimTime,
    /// The last reading included moves that had not begun, so their start adds no backlog.
    has_pending_moves: bool,
    /// A fault, a broker or an assignment has changed, and no replica has fetched from behind since.
    may_peak: bool,
}

impl BacklogTimer {
    /// Returns the timer for a load of this `duration`. The first reading is due at time 0.
    pub(super) fn new(duration: SimDuration) -> Self {
        BacklogTimer {
            interval: (duration / READINGS).max(SimDuration::from_millis(1)),
            may_peak: true,
            ..BacklogTimer::default()
        }
    }

    #[inline(always)]
    pub(super) fn is_due(&self, now: SimTime) -> bool {
        now >= self.due
    }

    /// Plans a reading for when the next replica begins to catch up, because the backlog is largest then.
    pub(crate) fn expect_peak(&mut self) {
        self.may_peak = true;
    }

    pub(super) fn on_reassignment_started(&mut self) {
        self.may_peak |= !self.has_pending_moves;
    }

    /// Handles a fetch of a replica that is too far behind to join the ISR.
    pub(super) fn on_catching_up(&mut self, now: SimTime) {
        if std::mem::take(&mut self.may_peak) {
            self.due = now;
        }
    }

    /// Plans the next regular reading.
    pub(crate) fn on_read(&mut self, has_pending_moves: bool, now: SimTime) {
        self.has_pending_moves = has_pending_moves;
        self.due = now + self.interval;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_first_fetch_after_a_change_adds_a_reading() {
        let at = SimTime::from_millis;
        let mut timer = BacklogTimer::new(SimDuration::from_secs(READINGS));
        timer.on_catching_up(at(0));
        timer.on_read(true, at(0));

        timer.on_reassignment_started();
        timer.on_catching_up(at(10));
        assert!(!timer.is_due(at(999)), "the last reading included the move");
        assert!(timer.is_due(at(1_000)));

        timer.expect_peak();
        timer.on_catching_up(at(20));
        assert!(timer.is_due(at(20)));
    }
}
