//! Timers that cost one event however often they are postponed.

use crate::time::SimTime;

/// The earliest time at which something is due. Events cannot be cancelled, so one that comes too
/// early is ignored, and nothing is scheduled while an earlier one is pending.
#[derive(Clone, Copy, Debug)]
pub struct Deadline(SimTime);

impl Default for Deadline {
    fn default() -> Self {
        Deadline::NONE
    }
}

impl Deadline {
    pub const NONE: Deadline = Deadline(SimTime::MAX);

    /// Whether an event has to be scheduled for this time.
    #[inline]
    pub fn needs(&mut self, at: SimTime) -> bool {
        let earlier = at < self.0;
        if earlier {
            self.0 = at;
        }
        earlier
    }

    #[inline]
    pub fn is_pending(&self) -> bool {
        self.0 != SimTime::MAX
    }

    /// An event of this timer has come; returns whether it is the one that counts.
    pub fn is_due(&mut self, now: SimTime) -> bool {
        let due = self.0 <= now;
        if due {
            *self = Deadline::NONE;
        }
        due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_earlier_time_needs_an_event() {
        let at = SimTime::from_millis;
        let mut deadline = Deadline::NONE;
        assert!(deadline.needs(at(20)) && !deadline.needs(at(30)) && deadline.needs(at(10)));
        assert!(deadline.is_pending() && !deadline.needs(at(10)));
        assert!(deadline.is_due(at(10)) && !deadline.is_pending());
        assert!(!deadline.is_due(at(20)), "the postponed event counts no more");
    }
}
