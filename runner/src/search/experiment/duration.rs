//! Tests a longer duration for the runs that were cut short. A command suggests only one that has worked.

use itertools::Itertools;

use super::repetitions::Budget;
use crate::{Cell, Fact, Results, Status};

/// A command with more runs suggests no duration, because each of its runs must be tested with it.
const TESTED_RUNS_MAX: usize = 100;

impl Results {
    /// Adds `--duration` to the advice for runs that were cut short, if they are long enough with it.
    pub(super) fn suggest_duration(&mut self, budget: &mut Budget<'_>) {
        let Some(seconds) = self.working_duration_s(budget) else {
            return;
        };
        for total in &mut self.checks {
            let check = &mut total.check;
            if check.is(Fact::LongEnough) && check.status == Status::NotTested {
                check.advice = format!("--duration {seconds}s (or {})", check.advice);
            }
        }
    }

    /// Returns a duration with which no run is cut short; `None` if none is now, or if none was found.
    fn working_duration_s(&self, budget: &mut Budget<'_>) -> Option<u64> {
        let plan = &self.plan;
        if plan.runs() > TESTED_RUNS_MAX {
            return None;
        }

        let cut_short = self.cells.iter().flat_map(|cell| {
            let runs = cell.cut_short_runs.iter();
            runs.map(|run| (cell.cell, run))
        });
        let cut_short = cut_short.collect_vec();
        let candidates = cut_short.iter().map(|(_, run)| run.longer_duration_s);
        let seconds = candidates.collect::<Option<Vec<_>>>()?.into_iter().max()?;
        let option = [("duration".to_owned(), format!("{seconds}s"))];

        // The option applies to all runs. It can bring a later fault into one that was long enough.
        let mut runs = Vec::new();
        for number in 0..plan.cells() {
            let cell = plan.prepare(number).ok()?;
            let scenario = cell.scenario.with_overrides(&option).ok()?;
            let mut longer = Cell::new(number, scenario, plan.profile(number)).ok()?;
            longer.gate = cell.gate;
            let seeds = (0..plan.seeds.count).map(|index| plan.seeds.first + index);
            runs.extend(seeds.map(|seed| (longer.clone(), seed)));
        }

        // Most durations that do not work fail in the first run that was cut short.
        let (first_cell, first_run) = cut_short[0];
        runs.sort_by_key(|(cell, seed)| (cell.number, *seed) != (first_cell, first_run.seed));
        let (first, others) = runs.split_at(1);
        for batch in [first, others] {
            for result in budget.run(batch, first_run.events) {
                if result.ok()??.is_cut_short() {
                    return None;
                }
            }
        }
        Some(seconds)
    }
}
