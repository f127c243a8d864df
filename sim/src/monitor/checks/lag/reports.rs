//! The lags that one formula has reported for one partition.
//!
//! A failed guarantee is judged by the kind of formula:
//!
//! - The *recommended* formula decides whether the guarantee has held in the run.
//! - Another built-in formula reports only failures that have no excuse.
//! - An *own* formula, which the user has written, may fail only where the recommended one fails at least as badly.
//!
//! The *backlog* is the true number of unprocessed records. A *setback* raises it without new records.

use super::Judge;
use super::excuse::Excuse;
use crate::event::{Cause, Drained, Evaluation, ExcessRises};
use crate::summary::FormulaViolation;
use isrlab_protocol::formula::{Formula, LagInputs};
use isrlab_protocol::properties::Property;
use isrlab_protocol::properties::lag::LagReport;

/// A guarantee that the recommended formula has not kept.
struct Failure {
    property: Property,
    /// The error in records; `None` if the lag was unknown.
    size: Option<u64>,
}

/// Judges the lags that the formulas compute from one end offset. Own formulas must come last.
pub(super) struct Round<'a, 'b> {
    /// The cause that a violation by a built-in formula gets.
    pub suspect: Cause,
    judge: &'a mut Judge<'b>,
    /// The backlog below that end offset.
    pub backlog: i64,
    recommended_failures: Vec<Failure>,
}

impl<'a, 'b> Round<'a, 'b> {
    pub(super) fn new(judge: &'a mut Judge<'b>, backlog: i64) -> Self {
        Round {
            judge,
            backlog,
            recommended_failures: Vec::new(),
            suspect: Cause::Unknown,
        }
    }

    /// Works like [`Judge::check`], but names `suspect` as the cause of a violation.
    fn check(&mut self, property: Property, holds: bool, excuse: Option<Excuse>) {
        if holds || excuse.is_some() {
            self.judge
                .check(property, holds, excuse.map(Excuse::clause));
        } else {
            self.judge
                .record(property, Evaluation::Violated(self.suspect));
        }
    }
}

/// A lag that the next one is compared with.
#[derive(Clone, Copy, Debug)]
pub(super) struct KnownLag {
    report: LagReport,
    /// The number of setbacks when its inputs were read.
    pub setbacks: u64,
}

/// The current lag of one partition by one formula, and the results of the earlier ones.
#[derive(Clone, Debug)]
pub(super) struct Reports {
    pub formula: Formula,
    /// The current lag; `None` if it is unknown.
    pub lag: Option<i64>,
    /// The values from which `lag` was computed.
    pub inputs: LagInputs,
    /// The last lag that was known.
    pub previous: Option<KnownLag>,
    /// The rises of the lag beyond the new records.
    pub rises: ExcessRises,
    /// The lags that were reported without a backlog.
    pub drained: Drained,
    /// For an own formula, the first violation of each guarantee.
    pub violations: Vec<FormulaViolation>,
}

impl Reports {
    pub(super) fn new(formula: Formula) -> Self {
        Reports {
            formula,
            lag: None,
            inputs: LagInputs::default(),
            previous: None,
            rises: ExcessRises::default(),
            drained: Drained::NotTested,
            violations: Vec::new(),
        }
    }

    /// Compares a report with the previous one. Returns the counts of that one comparison; `None`
    /// for the first report.
    ///
    /// `setbacks` counts the times that the backlog rose without new records, until the inputs were read.
    pub(super) fn count_rise(&mut self, report: LagReport, setbacks: u64) -> Option<ExcessRises> {
        let previous = self.previous.replace(KnownLag { report, setbacks })?;
        let rise = report.excess_rise_since(previous.report);
        let has_risen = rise > 0;
        let had_setback = setbacks != previous.setbacks;

        let counts = ExcessRises {
            is_tested: true,
            count: has_risen.into(),
            alone: (has_risen && !had_setback).into(),
            max: rise,
        };
        self.rises = self.rises.plus(counts);
        Some(counts)
    }

    /// Records whether a new lag has reached 0. It `is_drained` if it has current inputs, and no backlog.
    pub(super) fn count_zero(&mut self, is_drained: bool) {
        self.drained = match (self.drained, self.lag) {
            (Drained::Unknown | Drained::Stays(_), Some(0)) => Drained::Late,
            (earlier, _) if !is_drained => earlier,
            (earlier, Some(0)) => earlier.worse(Drained::Zero),
            (_, Some(lag)) => Drained::Stays(lag),
            (_, None) => Drained::Unknown,
        };
    }

    /// Whether the formula must keep every guarantee. Each other one breaks some without any fault.
    pub(super) fn promises_all(&self) -> bool {
        self.formula.is_own() || self.formula.is_recommended()
    }

    /// Checks a guarantee about the lag's value. A failure is as large as the distance from the backlog.
    pub(super) fn check(
        &mut self,
        property: Property,
        holds: bool,
        excuse: Option<Excuse>,
        round: &mut Round<'_, '_>,
    ) {
        let distance = self.lag.map(|lag| lag.abs_diff(round.backlog));
        self.judge(property, holds, distance, excuse, round);
    }

    /// Checks that the lag rises by no more than the new records, and that any excess rise is *real*: it comes with a
    /// setback, and not `alone`. A failure is as large as the excess.
    pub(super) fn check_rise(
        &mut self,
        rise: ExcessRises,
        excuse: Option<Excuse>,
        round: &mut Round<'_, '_>,
    ) {
        let size = Some(rise.max.unsigned_abs());
        self.judge(Property::Monotone, rise.count == 0, size, excuse, round);
        self.judge(Property::RiseIsReal, rise.alone == 0, size, excuse, round);
    }

    /// Records a check by the rules at the top of this file. `size` is the error in records if it fails.
    fn judge(
        &mut self,
        property: Property,
        holds: bool,
        size: Option<u64>,
        excuse: Option<Excuse>,
        round: &mut Round<'_, '_>,
    ) {
        if self.formula.is_recommended() {
            round.check(property, holds, excuse);
            if !holds {
                round.recommended_failures.push(Failure { property, size });
            }
        } else if self.formula.is_own() {
            // An unknown lag has no size. It counts as the smallest error, because `None` is below every `Some`.
            let is_excused = round
                .recommended_failures
                .iter()
                .any(|failure| failure.property == property && size <= failure.size);
            if !holds && !is_excused {
                self.add_violation(property, round);
            }
        } else if !holds && excuse.is_none() {
            round.check(property, holds, None);
        }
    }

    /// Reports a violation by an own formula, if it is the first one of this property.
    fn add_violation(&mut self, property: Property, round: &mut Round<'_, '_>) {
        if self
            .violations
            .iter()
            .all(|violation| violation.property != property)
        {
            round
                .judge
                .record(property, Evaluation::Violated(Cause::OwnFormula));
            self.violations.push(FormulaViolation {
                formula: self.formula.clone(),
                property,
                at: round.judge.now,
                lag: self.lag,
                inputs: self.inputs,
                backlog: round.backlog,
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use isrlab_protocol::formula::MirrorFormula;

    #[test]
    fn a_rise_counts_beyond_the_new_records_and_is_alone_without_a_setback() {
        let mut reports = Reports::new(Formula::Mirror(MirrorFormula::Flushed));
        let mut rise = |lag, end, setbacks| {
            let counts = reports.count_rise(LagReport { lag, end }, setbacks)?;
            Some((counts.count, counts.alone))
        };

        assert_eq!(rise(5, 10, 0), None);
        assert_eq!(rise(8, 13, 0), Some((0, 0)));
        assert_eq!(rise(10, 13, 1), Some((1, 0)));
        assert_eq!(rise(11, 13, 1), Some((1, 1)));
    }

    #[test]
    fn a_lag_stays_only_until_it_is_0() {
        let mut reports = Reports::new(Formula::Mirror(MirrorFormula::Flushed));
        for (lag, is_drained, expected) in [
            (Some(0), false, Drained::NotTested),
            (Some(0), true, Drained::Zero),
            (Some(9), true, Drained::Stays(9)),
            (Some(2), true, Drained::Stays(2)),
            (Some(5), false, Drained::Stays(2)),
            (Some(0), false, Drained::Late),
            (None, true, Drained::Unknown),
            (Some(0), true, Drained::Late),
            (Some(0), true, Drained::Late),
        ] {
            reports.lag = lag;
            reports.count_zero(is_drained);
            assert_eq!(reports.drained, expected);
        }
    }
}
