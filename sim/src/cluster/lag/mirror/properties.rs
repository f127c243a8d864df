//! The guarantees of `isrlab check mirror-lag`, for the rules and conditions under which that model keeps them.

use super::Mirror;
use crate::properties::Property;
use crate::protocol::Offset;
use crate::protocol::mirror::{LagMeter, LagRule, MeterState};

impl Mirror {
    /// Checks the lag that a rule has just computed from the end offset `end`. `before` is its previous state.
    pub(super) fn check_lag(&mut self, meter: LagMeter, before: MeterState, end: Offset) {
        let (rule, lag) = (meter.rule(), meter.state().reported);
        if self.has_gone_back {
            use Property::*;
            let reason = "not promised for a mirror after replaced records or reordered callbacks";
            self.suspended.add(
                &[
                    LagNeverUnderstated,
                    LagNeverNegative,
                    LagMonotone,
                    LagReachesZero,
                ],
                reason,
            );
            return;
        }
        if rule == LagRule::LastPolled {
            return;
        }
        let is_corrected = rule == LagRule::JiraCorrected;
        if is_corrected && self.task.in_flight() == 0 && self.task.committable() == Some(end - 1) {
            self.results
                .push((Property::LagReachesZero, lag == Some(0)));
        }
        let Some(lag) = lag else { return };
        let missing = self.backlog.missing(0, end);
        self.results
            .push((Property::LagNeverUnderstated, lag.max(0) >= missing));
        if is_corrected {
            self.results.push((Property::LagNeverNegative, lag >= 0));
        }
        // A restart clears the state, so it may raise the lag.
        if let (Some(previous), Some(leo)) = (before.reported, before.leo)
            && leo.offset == end
        {
            self.results.push((Property::LagMonotone, lag <= previous));
        }
    }
}
