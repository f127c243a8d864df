//! Finds a longer `--duration` for runs that were cut short, which means that they ended before the cluster had
//! settled. A duration is suggested only after the runs have been repeated with it.

use itertools::Itertools;

use crate::execution::budget::COST_MAX;
use crate::{Budget, Explanation, Fact, PlanResults, Repeat, Repeating};

/// The most runs that a command can have and still get a suggested duration. Testing a duration repeats every run.
const TESTED_RUNS_MAX: usize = 100;
/// A duration that is more than this many times the length of a run is tested only if that is cheap. A fault that ends
/// much later was probably meant to outlast the run.
const GROWTH_MAX: f64 = 20.0;
/// Runs with this cost in all take a fraction of a second.
const CHEAP_COST_MAX: u64 = COST_MAX / 16;

impl PlanResults {
    /// Adds a duration to the checks of runs that were cut short, if a duration is found that is enough for all
    /// runs.
    pub(super) fn suggest_duration(&mut self, budget: &mut Budget<'_>) {
        budget.purpose = Repeating::CutShort;
        let Some(seconds) = self.working_duration_s(budget) else {
            return;
        };
        for total in &mut self.checks {
            if total.check.is(Fact::LongEnough) && !total.check.is_tested() {
                total.check.explanation = Some(Box::new(Explanation {
                    enough_duration_s: Some(seconds),
                    ..Explanation::default()
                }));
            }
        }
    }

    /// Returns a duration, in seconds, with which no run is cut short. Returns `None` if no run was cut short in the
    /// first place, or if no such duration could be confirmed.
    fn working_duration_s(&self, budget: &mut Budget<'_>) -> Option<u64> {
        let plan = &self.plan;
        if plan.runs() > TESTED_RUNS_MAX || !self.is_complete() {
            return None;
        }

        let cut_short = self.cells.iter().flat_map(|cell| {
            let runs = cell.cut_short_runs.iter();
            runs.map(|run| (cell.cell, run))
        });
        let cut_short = cut_short.collect_vec();
        let candidates = cut_short.iter().map(|(_, run)| run.longer_duration_s);
        let seconds = candidates.collect::<Option<Vec<_>>>()?.into_iter().max()?;

        // The work of a run grows with its length, so a hopeless test need not start.
        let (first_cell, first_run) = cut_short[0];
        let growth = seconds as f64 * 1e9 / first_run.settled_ns.max(1) as f64;
        let run_count = plan.runs() as u64 * plan.further_seeds().map_or(1, |seeds| seeds.count);
        let total_cost = growth * (first_run.cost * run_count) as f64;
        if growth > GROWTH_MAX && total_cost > CHEAP_COST_MAX as f64 {
            return None;
        }
        let option = [("duration".to_owned(), format!("{seconds}s"))];

        // Repeat all runs, because `--duration` applies to all of them. A run that was long enough can now reach a
        // fault that is scheduled later, and be cut short.
        let mut runs = Vec::new();
        for number in self.cells.iter().map(|cell| cell.cell) {
            let cell = plan.prepare(number).ok()?;
            let scenario = cell.scenario.with_overrides(&option).ok()?;
            let longer = plan.cell_with(number, scenario).ok()?;
            let seeds = match plan.further_seeds() {
                Some(seeds) => seeds.iter().collect_vec(),
                None => plan.runs_of(number).map(|run| plan.run(run).1).collect(),
            };
            runs.extend(
                seeds
                    .into_iter()
                    .map(|seed| Repeat::new(longer.clone(), seed)),
            );
        }

        // Start with the first run that was cut short. If the duration is still too short, that run usually shows it.
        runs.sort_by_key(|run| (run.cell.number, run.seed) != (first_cell, first_run.seed));
        let (first, others) = runs.split_at(1);
        if budget
            .run(first, first_run.cost)
            .pop()?
            .ok()??
            .is_cut_short()
        {
            return None;
        }
        for result in budget.run(others, first_run.cost) {
            match result {
                // The seeds of a large test exceed the budget. Advice that fits those that ran is better than none.
                Err(_) if plan.further_seeds().is_some() && !budget.control.is_stopped() => {}
                result => {
                    if result.ok()??.is_cut_short() {
                        return None;
                    }
                }
            }
        }
        Some(seconds)
    }
}
