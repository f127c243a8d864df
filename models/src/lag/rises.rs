//! The history that decides whether a lag is *monotone*, which means that it rises by no more than the new records.
//!
//! A larger rise is *real* if the backlog, the number of records left to process, has had one too. For example, a
//! mirror that restarts must copy some records again. A lag that rises *alone* is an error of its formula.

use isrlab_checker::PropertyInfo;
use isrlab_protocol::properties::Property;
use isrlab_protocol::properties::lag::LagReport;

use crate::property::shared;
use crate::text::counted;

pub(crate) const MONOTONE: PropertyInfo = shared(Property::Monotone);

pub(crate) const RISE_IS_REAL: PropertyInfo = shared(Property::RiseIsReal);

/// The part of a model's state that compares each report with the previous one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Rises {
    /// The report that the next one is compared with.
    last: Option<LagReport>,
    /// The backlog has risen without new records since the inputs of `last` were read.
    backlog_rose: bool,
    /// The last step reported a lag that rose by more than the new records.
    pub lag_rose: bool,
    /// As `lag_rose`, although only new records had raised the backlog.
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
        let excess = self.last.map(|last| report.excess_rise_since(last));
        self.lag_rose = excess.is_some_and(|records| records > 0);
        self.lag_rose_without_backlog = self.lag_rose && !self.backlog_rose;
        self.backlog_rose = false;
        self.last = Some(report);
    }

    /// Concludes a counterexample whose last step reported a lag that rose by more than the new records.
    pub(crate) fn explain(self, before: Self, backlog: i64) -> String {
        let previous = before.last.expect("a rise needs two reports");
        let report = self.last.expect("a rise needs two reports");
        let rise = format!("The lag rose from {} to {}", previous.lag, report.lag);

        let new_records = report.new_records_since(previous);
        let cause = match new_records {
            0 => "without new records".to_owned(),
            _ => format!("with only {}", counted(new_records, "new record")),
        };
        let change = match (self.lag_rose_without_backlog, new_records) {
            (true, 0) => "did not rise",
            (true, _) => "rose only by new records",
            (false, 0) => "rose too",
            (false, _) => "also rose without new records",
        };
        format!("{rise} {cause}. The backlog {change}, and is {backlog}.")
    }
}
