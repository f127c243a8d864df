//! The mark of each cell in a table. A *cell* is one profile with one value of each varied key, over all seeds.

use std::collections::{BTreeMap, BTreeSet};

use isrlab_runner::estimates::wilson_interval;
use isrlab_runner::{CellResult, Outcome, PlanResults};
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

    /// Explains each mark that a grid has.
    pub(super) fn legend(&self, seeds: u64) -> String {
        let (all, some) = match seeds {
            1 => ("the run ".to_owned(), "the run "),
            _ => (format!("all {} seeds ", count(seeds)), "some seeds "),
        };
        let meanings = [
            (Mark::Ok, format!("{all}passed")),
            (Mark::Warning, "a warning below applies".to_owned()),
            (Mark::Inconclusive, "the result is incomplete".to_owned()),
            (Mark::Failed, format!("{some}failed")),
        ];
        let marks = self.outcomes.values().map(|&outcome| Mark::from(outcome));
        let marks = marks.collect_vec();
        meanings
            .into_iter()
            .filter(|(mark, _)| marks.contains(mark))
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

        let highest = share(wilson_interval(0, seeds)?.high);
        Some(format!(
            "If {} seeds pass, up to {highest} of all seeds may still fail (95 % confidence).",
            count(seeds)
        ))
    }
}

/// Whether any run of the cell lost acknowledged records.
pub(super) fn has_loss(cell: &CellResult) -> bool {
    cell.metric(MetricId::RecordsLost).max() > Some(0.0)
}
