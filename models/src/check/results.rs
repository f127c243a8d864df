//! The results of a check, in one structure for all models. It serializes to the input of reports.
//!
//! A *cell* is the result for one property of one model. A *variant* is a version of the rules, and
//! a *condition* is a named set of faults or other parameters. A *guarantee* is a property that
//! must hold.

use std::collections::BTreeSet;
use std::sync::Arc;

use isrlab_checker::trace::Trace;
use isrlab_checker::{PropertyKind, PropertyReport, Report, Verdict};
use itertools::Itertools;
use serde::Serialize;

use super::StateSpace;
use super::expected::{Comparison, compare, table};
use crate::script::ReplayError;

/// The output of [`Check::run`](super::Check::run). It contains nothing that depends on the clock.
#[derive(Default, Serialize)]
pub struct Results {
    /// The name of the check.
    pub check: &'static str,
    /// The help text of the check.
    pub about: &'static str,
    /// Whether the user selected no variant, rule or bound. Such a run is called a survey. It
    /// passes if its violations are the ones in `models/expected`. Any other run fails on each
    /// violated guarantee.
    pub survey: bool,
    /// The result in a few sentences, the most important first.
    pub summary: Vec<String>,
    /// Each property as a sentence, with its result under each variant.
    pub sentences: Vec<Sentence>,
    /// The engine and the bounds, in sentences.
    pub searched: Vec<String>,
    /// Whether the user asked for `matrix`, and not only for the sentences.
    pub detailed: bool,
    pub tables: Tables,
    /// The individual results, in display order.
    pub matrix: Vec<Cell>,
    /// One for each state space that was searched.
    pub reports: Vec<Report>,
    /// Actions that were never taken and premises that were never true, one sentence each.
    pub unexercised: Vec<String>,
    /// The properties and actions that no search has tested.
    pub untested: Vec<String>,
}

/// The layout of the results on a page.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Tables {
    /// A table for each condition: properties by variants.
    #[default]
    Condition,
    /// A table for each property: variants by conditions.
    #[serde(rename = "claim")]
    Property,
}

/// The result for one property of one model.
#[derive(Serialize)]
pub struct Cell {
    pub variant: String,
    pub condition: Option<String>,
    /// [`Report::model`] of its search.
    pub model: String,
    #[serde(rename = "claim")]
    pub property: &'static str,
    pub kind: PropertyKind,
    pub verdict: Verdict,
    /// Whether this result fails the check.
    pub fails: bool,
    /// The exact bound, for properties that are about one: a number, `unbounded` or `never`.
    pub value: Option<String>,
    pub counterexample_states: Option<usize>,
    /// How the result compares with the expected one.
    pub comparison: Comparison,
    /// False only if `comparison` is [`Comparison::Changed`].
    pub as_expected: bool,
    /// The expected exact bound as a formula.
    pub formula: Option<&'static str>,
    /// The reason for the formula.
    pub why: Option<&'static str>,
    /// The cross-check of an exact bound.
    pub evidence: Option<String>,
    /// The circumstances of the search as a phrase, such as "after a task restart". May be empty.
    #[serde(skip)]
    pub(crate) when: String,
    /// An index into [`Results::reports`].
    #[serde(skip)]
    pub(crate) report: usize,
    #[serde(skip)]
    pub(crate) scenario: ToScenario,
}

/// Implements [`Results::scenario`], given the cell's counterexample.
type ToScenario = Box<dyn Fn(Option<&Trace>) -> Result<Option<String>, ReplayError>>;

impl Cell {
    /// Returns a cell without labels.
    pub(crate) fn new(
        property: &PropertyReport,
        comparison: Comparison,
        scenario: ToScenario,
    ) -> Self {
        Self {
            variant: String::new(),
            condition: None,
            model: String::new(),
            property: property.name,
            kind: property.kind,
            verdict: property.verdict,
            fails: false,
            value: None,
            counterexample_states: property.counterexample_states(),
            as_expected: !matches!(comparison, Comparison::Changed(_)),
            comparison,
            formula: None,
            why: None,
            evidence: None,
            when: String::new(),
            report: 0,
            scenario,
        }
    }

    fn is_failure(&self, survey: bool) -> bool {
        let violated = self.kind == PropertyKind::Guarantee && self.verdict == Verdict::Violated;
        if survey {
            !self.as_expected || violated && self.comparison == Comparison::NotInTable
        } else {
            // An exact bound is a guarantee, too.
            violated || self.value.is_some() && !self.as_expected
        }
    }
}

/// A property as a sentence, with its result under each variant.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Sentence {
    pub sentence: String,
    #[serde(rename = "claim")]
    pub property: &'static str,
    pub kind: PropertyKind,
    pub results: Vec<VariantResult>,
}

/// The worst result of one variant over all its searches.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct VariantResult {
    pub variant: String,
    pub verdict: Verdict,
    /// The conditions under which it is violated, or its exact bound. May be empty.
    pub detail: String,
}

impl Sentence {
    /// Returns the variants with this verdict.
    pub fn variants_with(&self, verdict: Verdict) -> Vec<&str> {
        self.results
            .iter()
            .filter(|result| result.verdict == verdict)
            .map(|result| result.variant.as_str())
            .collect()
    }
}

impl Results {
    /// Adds a report for each state space, and compares them with the expected results.
    pub(super) fn add(&mut self, spaces: &[StateSpace], reports: Vec<Report>) {
        let table = table();
        let mut seen = BTreeSet::new();
        for (space, report) in spaces.iter().zip(reports) {
            for property in &report.properties {
                // A model may be searched a second time with a history in its states, to check one
                // more property. Keep only the first result of each property.
                if !seen.insert((&space.variant, report.bound.clone(), property.name)) {
                    continue;
                }
                let replay = Arc::clone(&space.replay);
                let scenario: ToScenario =
                    Box::new(move |trace| trace.map(|trace| replay.scenario(trace)).transpose());
                self.matrix.push(Cell {
                    variant: space.variant.clone(),
                    condition: space.condition.map(str::to_owned),
                    model: report.model.clone(),
                    when: space.when.clone(),
                    report: self.reports.len(),
                    ..Cell::new(property, compare(&table, &report, property), scenario)
                });
            }
            self.reports.push(report);
        }
        self.searched = self
            .reports
            .iter()
            .map(|report| format!("{}.", report.bound))
            .unique()
            .collect();
    }

    /// Fills in the fields that depend on all searches.
    pub(super) fn finish(&mut self) {
        self.matrix
            .iter_mut()
            .for_each(|cell| cell.fails = cell.is_failure(self.survey));
        self.untested = self.untested();
        for report in &self.reports {
            self.unexercised.extend(
                report
                    .unexercised()
                    .iter()
                    .map(|gap| format!("{}: {gap}", report.model)),
            );
        }
    }

    /// Whether any result fails the check.
    pub fn fails(&self) -> bool {
        self.matrix.iter().any(|cell| cell.fails)
    }

    /// Returns the report of the search that a cell comes from.
    pub fn report(&self, cell: &Cell) -> &Report {
        &self.reports[cell.report]
    }

    /// Returns the details of a cell.
    pub fn property(&self, cell: &Cell) -> &PropertyReport {
        self.report(cell)
            .property(cell.property)
            .expect("the cell was made from this report")
    }

    /// Returns the counterexample of a cell.
    pub fn trace(&self, cell: &Cell) -> Option<&Trace> {
        self.property(cell).counterexample.as_ref()
    }

    /// Returns the counterexample of a cell as the text of a scenario file, or `None` if there is no counterexample.
    ///
    /// # Errors
    /// If the simulator cannot replay it.
    pub fn scenario(&self, cell: &Cell) -> Result<Option<String>, ReplayError> {
        (cell.scenario)(self.trace(cell))
    }

    /// Keeps one counterexample for each property, variant and verdict. It only changes
    /// [`Results::detailed`] results, which have hundreds of conditions.
    pub fn drop_similar_counterexamples(&mut self) {
        let mut seen = BTreeSet::new();
        for cell in self.matrix.iter().filter(|_| self.detailed) {
            let properties = &mut self.reports[cell.report].properties;
            for property in properties
                .iter_mut()
                .filter(|property| property.name == cell.property)
            {
                property
                    .counterexample
                    .take_if(|_| !seen.insert((cell.property, &cell.variant, cell.verdict)));
            }
        }
    }

    fn untested(&self) -> Vec<String> {
        let properties = self
            .matrix
            .iter()
            .map(|cell| cell.property)
            .unique()
            .filter(|name| {
                self.matrix
                    .iter()
                    .all(|cell| cell.property != *name || cell.verdict == Verdict::NotTested)
            });
        let guarantees = self.sentences.iter().filter(|sentence| {
            sentence.kind == PropertyKind::Guarantee
                && sentence
                    .results
                    .iter()
                    .all(|result| result.verdict == Verdict::NotTested)
        });
        let properties = properties
            .chain(guarantees.map(|sentence| sentence.property))
            .unique();
        let counts = || self.reports.iter().flat_map(|report| &report.actions);
        let actions = counts().map(|count| &count.kind).unique();
        let actions =
            actions.filter(|kind| counts().all(|count| count.kind != **kind || count.taken == 0));
        let properties = properties.map(|name| format!("property \"{name}\""));
        properties
            .chain(actions.map(|kind| format!("action \"{kind}\"")))
            .collect()
    }
}
