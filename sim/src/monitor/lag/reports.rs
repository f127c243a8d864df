//! The lags that one formula has reported for one partition.

use super::Judge;
use crate::event::{Cause, Drained, Evaluation, QuietRises};
use crate::properties::lag::LagReport;
use crate::properties::{Property, PropertySet};
use crate::protocol::formula::{Formula, LagInputs};

#[derive(Clone, Debug)]
pub(super) struct Reports {
    pub formula: Formula,
    /// The current lag; `None` if it is unknown.
    pub lag: Option<i64>,
    /// The values from which `lag` was computed.
    pub inputs: LagInputs,
    /// The last known lag, and the number of setbacks when its inputs were read.
    pub previous: Option<(LagReport, u64)>,
    pub rises: QuietRises,
    pub drained: Drained,
    /// The guarantees that an own formula has violated.
    pub violated: PropertySet,
}

impl Reports {
    pub(super) fn new(formula: Formula) -> Self {
        Reports {
            formula,
            lag: None,
            inputs: LagInputs::default(),
            previous: None,
            rises: QuietRises::default(),
            drained: Drained::NotTested,
            violated: PropertySet::default(),
        }
    }

    /// Compares a report with the previous one. Returns its rise, as in [`LagReport::rise_since`].
    ///
    /// `setbacks` counts the times that the backlog rose without new records, until the inputs were read.
    pub(super) fn count_rise(&mut self, report: LagReport, setbacks: u64) -> Option<i64> {
        let (previous, earlier) = self.previous.replace((report, setbacks))?;
        let rise = report.rise_since(previous)?;
        self.rises = self.rises.plus(QuietRises {
            compared: 1,
            count: (rise > 0).into(),
            alone: (rise > 0 && setbacks == earlier).into(),
            max: rise,
        });
        Some(rise)
    }

    /// Records that the current lag was computed from current inputs, and without a backlog.
    pub(super) fn count_drained(&mut self) {
        self.drained = self.drained.worse(match self.lag {
            None => Drained::Unknown,
            Some(0) => Drained::Zero,
            Some(lag) => Drained::Stays(lag),
        });
    }

    /// Whether the formula must keep every guarantee. Each other one breaks some without any fault.
    pub(super) fn promises_all(&self) -> bool {
        self.formula.is_own() || self.formula.is_recommended()
    }

    /// As [`Judge::check`]. The guarantees of a run describe the recommended formula, so the others
    /// report only their violations.
    pub(super) fn check(
        &mut self,
        property: Property,
        holds: bool,
        excuse: Option<&'static str>,
        judge: &mut Judge<'_>,
    ) {
        let is_violated = !holds && excuse.is_none();
        if is_violated && self.formula.is_own() {
            if self.violated.insert(property) {
                judge.record(property, Evaluation::Violated(Cause::OwnFormula));
            }
        } else if is_violated || self.formula.is_recommended() {
            judge.check(property, holds, excuse);
        }
    }
}
