//! The result for one property in one setting, and its comparison with the documented one.
//!
//! A property is a counter with a limit. Its *bound* is its largest value in any run, and a *witness* is a run
//! that reaches the bound. A [`Finding`] has both. This file converts it into the types that all checks share: a
//! [`PropertyReport`] and a [`ModelCell`].

use std::sync::{Arc, LazyLock};

use isrlab_checker::{Checker, PropertyReport, Report, Verdict};
use isrlab_protocol::Profile;
use itertools::Itertools;

use crate::check::expected::rows;
use crate::check::{CellSource, CheckRequest, ModelCell, Situation, SnapshotComparison};
use crate::isr::bounds::Bound;
use crate::isr::counter::{Counter, Limit};
use crate::isr::model::{IsrModel, Monitor};
use crate::isr::properties::G1;
use crate::isr::setting::Setting;
use crate::isr::witness::Witness;
use crate::isr::witness::scenario::scenario;

/// The documented results: a row for each cell of `check isr --all`.
static EXPECTED: LazyLock<Vec<ExpectedBound>> =
    LazyLock::new(|| rows(include_str!("../../../expected/isr.csv")));

/// One row of `models/expected/isr.csv`.
#[derive(serde::Deserialize)]
struct ExpectedBound {
    model: String,
    property: String,
    verdict: Verdict,
    /// The bound with its unit, such as `15000 ms` or `unbounded`; empty if the counter has no unit.
    bound: String,
}

/// The result for one counter in one setting.
pub(super) struct Finding {
    pub setting: Setting,
    pub counter: &'static Counter,
    /// The verdict, which is `Violated` only with a counterexample of real followers.
    pub verdict: Verdict,
    /// The graph has a violation, but no run of real followers shows it. Or the bound [needs a rate](Self::needs_rate).
    /// The verdict is then `Inconclusive`.
    pub is_unconfirmed: bool,
    /// The counter's worst value; `None` if the search ended early.
    pub bound: Option<Bound>,
    /// A counterexample, or the worst case of a property that holds.
    pub witness: Option<Witness>,
}

impl Finding {
    /// Returns the finding of a search that has no result yet.
    pub(super) fn undecided(setting: &Setting, counter: &'static Counter) -> Self {
        Finding {
            setting: setting.clone(),
            counter,
            verdict: Verdict::Inconclusive,
            is_unconfirmed: false,
            bound: None,
            witness: None,
        }
    }

    /// Judges a bound by the limit of its property.
    pub(super) fn new(
        setting: &Setting,
        counter: &'static Counter,
        bound: Bound,
        witness: Option<Witness>,
    ) -> Self {
        let verdict = bound.verdict(counter.limit_in(setting));
        let lacks_real_run =
            verdict == Verdict::Violated && (setting.has_hidden_followers() || witness.is_none());
        let mut finding = Finding {
            verdict,
            bound: Some(bound),
            witness,
            ..Finding::undecided(setting, counter)
        };

        if lacks_real_run || finding.needs_rate() {
            finding.verdict = Verdict::Inconclusive;
            finding.is_unconfirmed = true;
        }
        finding
    }

    /// Whether the bound is a delay that is only known from some rate of appends on.
    ///
    /// A rule that counts records can wait longer under less load, and a producer whose records wait stops appending.
    pub(super) fn needs_rate(&self) -> bool {
        self.counter.limit == Limit::FiniteDelay
            && self.counter.is_duration(&self.setting)
            && self.setting.counts_records()
            && matches!(self.bound, Some(Bound::Exactly(_)))
    }

    pub(super) fn name(&self) -> &str {
        self.counter.name_in(&self.setting)
    }

    /// Returns [`ModelCell::excuse`].
    pub(super) fn excuse(&self, request: &CheckRequest) -> Option<&'static str> {
        if self.verdict != Verdict::Violated && !self.is_unconfirmed {
            return None;
        }

        // A version's known violations are those of its own rule, and not of a `base` that replaces that rule.
        let named: Profile = self.setting.base_name.parse().ok()?;
        if named.isr_profile != self.setting.isr_profile {
            return None;
        }

        let situation = Situation {
            check: super::CHECK.name,
            profile: self.setting.isr_profile.name(),
            condition: None,
        };
        request.excuse(situation, self.name())
    }

    /// Whether the finding has the counterexample that the user asks for.
    pub(super) fn is_wanted(&self, request: &CheckRequest) -> bool {
        self.verdict == Verdict::Violated
            && self.excuse(request).is_none()
            && request.wants_counterexample(self.name(), self.counter.info.kind)
    }

    /// Whether the finding makes the command fail, whatever the other searches find.
    pub(super) fn fails(&self, request: &CheckRequest) -> bool {
        let name = self.name();
        let is_listed = request.expects(name, &self.compare()) || self.excuse(request).is_some();
        self.verdict == Verdict::Violated
            && request.fails_on(name, self.counter.info.kind, is_listed)
    }

    pub(super) fn name_and_statement(&self) -> (&str, &str) {
        let counter = self.counter;
        let setting = &self.setting;
        (counter.name_in(setting), counter.statement_in(setting))
    }

    /// Converts the finding into the report of its property.
    ///
    /// `search` is the report of stateright, whose properties are about the exact bounds. A property that holds gets
    /// its worst case instead of a counterexample, if the request names it.
    pub(super) fn property(&self, search: &Report, request: &CheckRequest) -> PropertyReport {
        let info = self.counter.info;
        let (name, statement) = self.name_and_statement();
        let is_named = request.properties.iter().any(|named| named == name);
        let searched = search.property(info.name);

        PropertyReport {
            name: name.to_owned(),
            statement: statement.to_owned(),
            premise: info.premise,
            kind: info.kind,
            verdict: self.verdict,
            premise_states: searched.map_or(0, |property| property.premise_states),
            is_checked_in_actions: false,
            violating_states: match searched {
                Some(property) if self.verdict == Verdict::Violated => property.violating_states,
                _ => 0,
            },
            counterexample: self
                .witness
                .as_ref()
                .filter(|witness| witness.violates() || is_named)
                .map(Witness::trace),
        }
    }

    /// Returns [`ModelCell::value`] and [`ModelCell::unit`].
    fn value_and_unit(&self) -> (Option<String>, Option<&'static str>) {
        let (unit, factor) = match self.counter.limit {
            Limit::FiniteRemovals => ("removals", 1),
            _ if self.counter.is_duration(&self.setting) => ("ms", self.setting.tick_ms),
            _ => return (None, None),
        };
        match self.bound.as_ref().and_then(Bound::size) {
            None => (None, None),
            Some(u16::MAX) => (Some("unbounded".to_owned()), None),
            Some(value) => (Some((i64::from(value) * factor).to_string()), Some(unit)),
        }
    }

    /// Compares the finding with its row in `models/expected/isr.csv`.
    fn compare(&self) -> SnapshotComparison {
        let title = self.setting.to_string();
        let Some(row) = EXPECTED
            .iter()
            .find(|row| row.model == title && row.property == self.name())
        else {
            return SnapshotComparison::Changed("there is no documented result".to_owned());
        };

        let (value, unit) = self.value_and_unit();
        let bound = value.as_deref().into_iter().chain(unit).join(" ");
        // A search that ends early has a violation without its bound.
        if row.verdict == self.verdict && (row.bound == bound || self.bound.is_none()) {
            return SnapshotComparison::AsExpected;
        }

        let describe = |verdict: Verdict, bound: &str| match bound {
            "" => verdict.name().to_owned(),
            _ => format!("{}: {bound}", verdict.name()),
        };
        let expected = describe(row.verdict, &row.bound);
        let actual = describe(self.verdict, &bound);
        SnapshotComparison::Changed(format!("expected {expected}, got {actual}"))
    }

    /// Returns the finding's cell. `report` is the index of the report of its search.
    pub(super) fn cell(
        &self,
        property: &PropertyReport,
        request: &CheckRequest,
        report: usize,
    ) -> ModelCell {
        let setting = &self.setting;
        let counter = self.counter;
        let (value, unit) = self.value_and_unit();
        let comparison = match self.verdict {
            Verdict::Inconclusive => SnapshotComparison::Unfinished,
            _ if request.is_survey => self.compare(),
            _ => SnapshotComparison::NotInTable,
        };

        // Where any bound would do, the Explorer tests the exact one, or one that the cycle exceeds.
        let fallback_limit = match &self.witness {
            Some(witness) if witness.violates() => witness.value - 1,
            Some(witness) => witness.value,
            None => 0,
        };
        let model = IsrModel {
            setting: setting.clone(),
            monitors: vec![Monitor {
                counter,
                max: counter.limit_in(setting).unwrap_or(fallback_limit),
                exact: None,
            }],
        };

        let witness = self.witness.clone();
        let source = CellSource {
            profile: setting.profile_name().to_owned(),
            condition: None,
            model: setting.to_string(),
            report,
        };
        ModelCell {
            excuse: self.excuse(request),
            is_unconfirmed: self.is_unconfirmed,
            counted_replicas: setting.counts_replicas().then(|| setting.replicas()),
            value,
            unit,
            ..ModelCell::new(
                request,
                source,
                property,
                comparison,
                Arc::new(Checker::described(model)),
                // The scenario comes from the witness, but exists only if the results show that run.
                Box::new(move |trace| trace.and(witness.as_ref()).map(scenario).transpose()),
            )
        }
    }

    /// Returns the bound in a few words; empty if the counter has no unit.
    pub(super) fn detail(&self) -> String {
        match (&self.bound, self.counter.limit) {
            (Some(Bound::Unbounded(_) | Bound::AtLeast(None)), _) => "no limit".to_owned(),
            (Some(Bound::AtLeast(Some(run))), _) => self.setting.time(run.value),
            // No ISR member lacks a committed record for even one tick.
            (Some(Bound::Exactly(0)), _) if self.counter == G1 => "always".to_owned(),
            (Some(Bound::Exactly(0)), Limit::FiniteRemovals) => "never".to_owned(),
            (Some(Bound::Exactly(1)), Limit::FiniteRemovals) => "once".to_owned(),
            (Some(Bound::Exactly(count)), Limit::FiniteRemovals) => format!("{count} times"),
            (Some(Bound::Exactly(ticks)), _) if self.counter.is_duration(&self.setting) => {
                let setting = &self.setting;
                let time = setting.time(*ticks);
                if self.needs_rate() {
                    // The smallest load is one batch in each tick.
                    let rate = setting.records(1) as f64 * 1_000.0 / setting.tick_ms as f64;
                    let rounded_up = (rate * 100.0).ceil() / 100.0;
                    format!("{time} from {rounded_up} records/s")
                } else {
                    time
                }
            }
            _ => String::new(),
        }
    }
}
