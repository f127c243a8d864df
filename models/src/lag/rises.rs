//! The history that decides whether a lag is *monotone*, which means that it never rises without new records.
//!
//! A rise is *real* if the backlog, the number of records left to process, has risen too. For example, a mirror that
//! restarts must copy some records again. A lag that rises *alone* is an error of its formula.

use isrlab_checker::PropertyInfo;
use isrlab_sim::properties::Property;
use isrlab_sim::properties::lag::LagReport;

use crate::property::shared;
use crate::text::or_unknown;

pub(crate) const MONOTONE: PropertyInfo = shared(Property::LagMonotone);

pub(crate) const RISE_IS_REAL: PropertyInfo = shared(Property::LagRiseIsReal);

/// The part of a model's state that compares each report with the previous one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Rises {
    /// The last report since the end offset changed.
    last: Option<LagReport>,
    /// The backlog has risen since the inputs of `last` were read.
    backlog_rose: bool,
    /// The last step reported a higher lag.
    pub lag_rose: bool,
    /// The last step reported a higher lag, although the backlog had not risen.
    pub lag_rose_without_backlog: bool,
}

impl Rises {
    /// Returns the lag that the next report is compared with.
    pub(crate) fn last_lag(self) -> Option<i64> {
        self.last.map(|report| report.lag)
    }

    /// Clears the flags that describe only the last step.
    pub(crate) fn begin_step(&mut self) {
        self.lag_rose = false;
        self.lag_rose_without_backlog = false;
    }

    /// Records that the backlog rose without new records.
    pub(crate) fn note_backlog_rise(&mut self) {
        // Before the first report, there is no rise that the backlog could explain.
        self.backlog_rose = self.last.is_some();
    }

    /// Compares a report with the previous one.
    pub(crate) fn report(&mut self, report: LagReport) {
        let rise = self.last.and_then(|last| report.rise_since(last));
        self.lag_rose = rise.is_some_and(|records| records > 0);
        self.lag_rose_without_backlog = self.lag_rose && !self.backlog_rose;
        self.backlog_rose = false;
        self.last = Some(report);
    }

    /// Concludes a counterexample whose last step reported a higher lag.
    pub(crate) fn explain(self, before: Self, backlog: i64) -> String {
        let from = or_unknown(before.last_lag());
        let to = or_unknown(self.last_lag());
        let change = if self.lag_rose_without_backlog {
            "did not rise"
        } else {
            "rose too"
        };
        format!(
            "The lag rose from {from} to {to} without new records. The backlog {change}, and is {backlog}."
        )
    }
}
