//! The mark of each cell in a table. A *cell* is one profile with one value of each varied key, over all seeds.

use std::collections::{BTreeMap, BTreeSet};

use isrlab_runner::estimates::wilson_interval;
use isrlab_runner::{CellResult, CheckTotal, Outcome, PlanResults, Statistic};
use isrlab_sim::summary::MetricId;
use itertools::Itertools;

use crate::document::{Mark, TableCell};
use crate::human::{count, counted, share};

/// The fewest seeds for an estimate of the failure rate. With fewer, Wilson's upper limit is below the exact one.
const RATE_SEEDS_MIN: u64 = 5;

/// The outcome of each cell that gets a mark.
///
/// A cell without expectations and invariants only measures. It has no `✓`, which would praise any value.
pub(super) struct CellMarks {
    outcomes: BTreeMap<usize, Outcome>,
    /// The cells to which an expectation or an invariant applies.
    pub judged: BTreeSet<usize>,
}

impl CellMarks {
    pub(super) fn of(results: &PlanResults) -> Self {
        let totals = results.checks.iter();
        let by_cell = totals.filter_map(|total| Some((total.cell?, total)));
        let by_cell = by_cell.into_group_map();

        let mut marks = CellMarks {
            outcomes: BTreeMap::new(),
            judged: BTreeSet::new(),
        };
        for cell in &results.cells {
            let totals = by_cell.get(&cell.cell).map_or(&[][..], Vec::as_slice);
            let of_checks = Outcome::of(totals.iter().copied());
            if totals.iter().any(|total| total.check.kind.is_users()) {
                marks.judged.insert(cell.cell);
                marks.outcomes.insert(cell.cell, cell.outcome);
            } else if of_checks.needs_attention() {
                marks.outcomes.insert(cell.cell, of_checks);
            }
        }
        marks
    }

    pub(super) fn has_any(&self) -> bool {
        !self.outcomes.is_empty()
    }

    pub(super) fn mark(&self, cell: &CellResult) -> Mark {
        let outcome = self.outcomes.get(&cell.cell);
        outcome.map_or(Mark::Unmarked, |&outcome| outcome.into())
    }

    /// Describes the outcome of a cell, such as `✓ 20 passed` or `✗ 4 of 20 failed`.
    pub(super) fn result(&self, cell: &CellResult) -> TableCell {
        let Some(outcome) = self.outcomes.get(&cell.cell) else {
            return TableCell::default();
        };

        let runs = count(cell.runs);
        let text = match outcome {
            Outcome::Failed | Outcome::Bug if cell.runs == 1 => "failed".to_owned(),
            Outcome::Failed | Outcome::Bug => {
                format!("{} of {runs} failed", count(cell.runs_failed))
            }
            Outcome::Skipped | Outcome::Incomplete if cell.is_cut_short => "cut short".to_owned(),
            Outcome::Skipped => "not fully tested".to_owned(),
            Outcome::Incomplete | Outcome::NothingRan => "incomplete".to_owned(),
            Outcome::Tolerated if has_loss(cell) => "lost records".to_owned(),
            Outcome::Tolerated if cell.runs > 1 && self.judged.contains(&cell.cell) => {
                format!("{runs} passed, with a warning")
            }
            Outcome::Tolerated => "warning".to_owned(),
            Outcome::NotApplicable | Outcome::Passed if cell.runs == 1 => "passed".to_owned(),
            Outcome::NotApplicable | Outcome::Passed => format!("{runs} passed"),
        };
        TableCell {
            mark: Some(self.mark(cell)),
            ..text.into()
        }
    }

    /// Returns the marks of the expectations on a metric, by cell, if they say all about which cells pass.
    /// Only such marks may stand beside its values. Another mark would blame the metric for something else.
    pub(super) fn of_metric(
        &self,
        results: &PlanResults,
        metric: Statistic,
    ) -> Option<BTreeMap<usize, Mark>> {
        let mut marks = BTreeMap::new();
        for total in &results.checks {
            let Some(cell) = total.cell else {
                continue;
            };
            let is_own = is_limit_on(results, total, metric);
            match Mark::from(total.outcome) {
                Mark::Failed if is_own => {
                    marks.insert(cell, Mark::Failed);
                }
                Mark::Ok if is_own => {
                    marks.entry(cell).or_insert(Mark::Ok);
                }
                _ => {}
            }
        }

        let says_all = self
            .outcomes
            .iter()
            .all(|(cell, outcome)| outcome.is_pass() || marks.get(cell) == Some(&Mark::Failed));
        (says_all && !marks.is_empty()).then_some(marks)
    }

    /// Returns the mark of a cell that failed, or that was not fully tested.
    pub(super) fn problem(&self, cell: &CellResult) -> Option<Mark> {
        let outcome = *self.outcomes.get(&cell.cell)?;
        (!outcome.is_pass()).then(|| outcome.into())
    }

    /// Whether some cell has this mark.
    pub(super) fn has(&self, mark: Mark) -> bool {
        let mut outcomes = self.outcomes.values();
        outcomes.any(|&outcome| Mark::from(outcome) == mark)
    }

    /// Explains the marks of [`Self::of_metric`].
    pub(super) fn legend(&self, seeds: u64) -> String {
        let (all, some) = match seeds {
            1 => ("the run ".to_owned(), "the run "),
            _ => (format!("all {} seeds ", count(seeds)), "some seeds "),
        };
        let has_pass = self.has(Mark::Ok) || self.has(Mark::Warning);
        let meanings = [
            has_pass.then(|| (Mark::Ok, format!("{all}passed"))),
            self.has(Mark::Failed)
                .then(|| (Mark::Failed, format!("{some}failed"))),
        ];
        meanings
            .into_iter()
            .flatten()
            .map(|(mark, meaning)| format!("{} means that {meaning}.", mark.symbol()))
            .join(" ")
    }

    /// Says how often the runs of a passing cell can still fail; `None` unless the user's checks held in some cell.
    pub(super) fn failure_rate(&self, seeds: u64) -> Option<String> {
        let has_pass = self.outcomes.values().any(|outcome| outcome.is_pass());
        if self.judged.is_empty() || !has_pass {
            return None;
        }
        if seeds < RATE_SEEDS_MIN {
            let seeds = counted(seeds, "seed");
            return Some(format!(
                "A pass with {seeds} says little about other seeds; raise --seeds."
            ));
        }

        remaining_failures(seeds)
    }
}

/// Says how many other seeds can fail although these passed.
pub(super) fn remaining_failures(seeds: u64) -> Option<String> {
    let highest = share(wilson_interval(0, seeds)?.high);
    Some(format!(
        "If {} seeds pass, up to {highest} of all seeds may still fail (95 % confidence).",
        count(seeds)
    ))
}

/// Whether a check is an expectation on a metric. If it has failed, that metric must be the reason.
fn is_limit_on(results: &PlanResults, total: &CheckTotal, metric: Statistic) -> bool {
    let mut expectations = results.plan.scenario.expectations().iter();
    let index = total.check.id.expectation();
    let Some(expectation) = expectations.find(|expectation| Some(expectation.index()) == index)
    else {
        return false;
    };

    let limited = expectation
        .metrics()
        .into_iter()
        .map(|limited| Statistic::from(limited.id));
    let limited = limited.unique().collect_vec();
    let measurement = total.check.measurement.as_ref();
    let is_reason = limited.len() == 1
        || measurement.is_some_and(|measurement| measurement.quantity == metric.name());
    limited.contains(&metric) && (is_reason || !total.outcome.is_failure())
}

/// Whether any run of the cell lost acknowledged records.
pub(super) fn has_loss(cell: &CellResult) -> bool {
    cell.metric(MetricId::RecordsLost).max() > Some(0.0)
}
