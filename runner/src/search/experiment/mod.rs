//! Explains failures by experiment.
//!
//! Runs are deterministic. So a failed run is repeated with one thing changed, and the change is reported if the failed
//! check is then tested and holds. A *variant* is a cell with one such [`Change`](crate::Change).
//!
//! - `settings` undoes the user's settings and ISR rule, and tests that a change does not help by chance.
//! - `bugs` fixes the bugs of Kafka that occurred in the run.
//! - `duration` tests a longer duration for runs that were cut short.
//! - `repetitions` does the runs of all three, within one budget.

mod bugs;
mod duration;
mod repetitions;
mod settings;

use std::collections::BTreeMap;

use isrlab_scenarios::Reversal;
use itertools::Itertools;

use self::repetitions::{Budget, Experiment};
use self::settings::UsersChanges;
use crate::execution::fuzz_results::Example;
use crate::verdicts::check::RunDigest;
use crate::verdicts::explanation::Explanation;
use crate::{
    Cell, Check, CheckTotal, Control, Finding, Outcome, Plan, Results, RunError, run_unobserved,
};

impl Experiment<'_, '_> {
    /// Explains a check that failed in `runs`, which are one or two.
    fn explain(
        &mut self,
        changes: &mut UsersChanges,
        check: &Check,
        runs: &[RunDigest],
    ) -> Explanation {
        let mut explanation = Explanation::default();
        let of_changes = self.test_changes(changes, check, runs, &mut explanation);
        let of_bugs = self.test_bugs(check, runs, &mut explanation);
        explanation.has_left_out = of_changes.is_err() || of_bugs.is_err();

        // A search has its own counts of runs.
        let lacks_cause = check.can_be_unnamed_bug()
            && check.allowing_settings.is_none()
            && explanation.advice().next().is_none();
        if lacks_cause && !self.original.is_fuzzed {
            // Even an incomplete sample says what is known.
            let _ = self.sample(changes, &check.id);
            let sample = self.summarise(changes, check);
            explanation.sample = Some(sample).filter(|sample| sample.runs > 1);
        }
        explanation
    }
}

/// Whether a total fails its command, and no known bug explains that yet.
fn needs_explanation(total: &CheckTotal) -> bool {
    total.outcome == Outcome::Failed && total.check.can_depend_on_changes()
}

impl Results {
    /// Gives each failed check its [`Explanation`] by repeating runs, and suggests a duration for runs that were cut
    /// short. It repeats no run without one of these problems.
    ///
    /// A search repeats the first example of each finding. After an interrupt, the explanations are incomplete.
    ///
    /// # Errors
    /// If a cell cannot be built.
    pub fn explain(&mut self, control: Control<'_>) -> Result<(), RunError> {
        let budget = &mut Budget::new(self.plan.threads, control);
        if self.search.is_some() {
            self.explain_examples(budget);
            return Ok(());
        }

        self.explain_cells(budget)?;
        self.suggest_duration(budget);
        Ok(())
    }

    fn explain_cells(&mut self, budget: &mut Budget<'_>) -> Result<(), RunError> {
        let plan = &self.plan;
        let failed = self.checks.iter().filter(|total| needs_explanation(total));
        let mut seen = Vec::new();
        let mut quoted_cells = Vec::new();
        for total in failed.clone() {
            let key = total.check.key();
            if !seen.contains(&key) {
                seen.push(key);
                let same = failed.clone().filter(|other| other.check.key() == key);
                quoted_cells.extend(CheckTotal::quoted(same).and_then(|quoted| quoted.cell));
            }
        }

        let mut failed_by_cell: BTreeMap<usize, Vec<&mut CheckTotal>> = BTreeMap::new();
        for total in &mut self.checks {
            if let Some(cell) = total.cell.filter(|_| needs_explanation(total)) {
                failed_by_cell.entry(cell).or_default().push(total);
            }
        }

        let quoted_first = failed_by_cell
            .into_iter()
            .sorted_by_key(|(cell, _)| !quoted_cells.contains(cell));
        // A report quotes one cell of each failure, so the limits must not go to other cells before those.
        for (number, totals) in quoted_first {
            // Building the variants takes time too.
            let mut runs = totals.iter().flat_map(|total| &total.failed_runs);
            if runs.all(|run| budget.room_for(run.events) == 0) {
                for total in totals {
                    total.check.explanation = Some(Box::new(Explanation::left_out()));
                }
                continue;
            }

            let result = self.cells.iter().find(|result| result.cell == number);
            let first_runs = result
                .expect("a failed cell has a result")
                .first_runs
                .clone();
            let cell = plan.prepare(number)?;
            let base = cell.scenario.clone();
            let reverse = |reversal: &Reversal| Some(reversal.scenario.clone());

            let mut experiment = Experiment::new(budget, cell);
            let mut changes =
                experiment.users_changes(&base, plan.profile(number), reverse, first_runs);
            for total in totals {
                let mut explanation =
                    experiment.explain(&mut changes, &total.check, &total.failed_runs);
                // With more seeds than the sample has, the command's own results say more.
                explanation
                    .sample
                    .take_if(|sample| sample.runs < plan.seeds.count);
                total.check.explanation = Some(Box::new(explanation));
            }
        }
        Ok(())
    }

    fn explain_examples(&mut self, budget: &mut Budget<'_>) {
        let plan = &self.plan;
        let examples = self.search.iter().flat_map(|search| &search.examples);
        for example in examples.dedup_by(|first, next| first.finding == next.finding) {
            let total = self.checks.iter_mut().find(|total| {
                total.profile == example.profile
                    && needs_explanation(total)
                    && Finding::of(&total.check).as_ref() == Some(&example.finding)
            });
            if let Some(total) = total
                && let Some(cell) = total.cell
            {
                let explanation = explain_example(example, cell, plan, budget);
                total.check.explanation = explanation.map(Box::new);
            }
        }
    }
}

impl Explanation {
    /// Returns the explanation of a failure that was not repeated at all.
    fn left_out() -> Self {
        Explanation {
            has_left_out: true,
            ..Explanation::default()
        }
    }
}

/// Explains the finding of an example from the cell `number`; `None` if a run of its text does not show that finding.
fn explain_example(
    example: &Example,
    number: usize,
    plan: &Plan,
    budget: &mut Budget<'_>,
) -> Option<Explanation> {
    if budget.control.is_stopped() {
        return Some(Explanation::left_out());
    }

    let profile = plan.profile(number);
    let scenario = example.scenario(plan).ok()?;
    let mut cell = Cell::new(number, scenario, profile).ok()?;
    cell.is_fuzzed = true;
    cell.gate = plan.gate.with_scenario(&plan.scenario);
    cell.end_load_at(example.duration_ns);

    // The search keeps no record of its runs.
    let keep_going = &mut |_| !budget.control.is_stopped();
    let record = run_unobserved(&cell, cell.scenario.seed(), keep_going).ok()??;
    let finding = Some(example.finding_in_text(plan));
    let check = record
        .checks
        .iter()
        .find(|check| Finding::of(check) == finding)?;

    let drawn = cell.scenario.clone();
    let reverse = |reversal: &Reversal| drawn.with_reversal(reversal, &plan.scenario, profile).ok();
    let runs = [record.digest()];

    // The sample keeps the example's faults, and varies only the seed.
    let mut experiment = Experiment::new(budget, cell);
    let mut changes = experiment.users_changes(&plan.scenario, profile, reverse, runs.to_vec());
    let mut explanation = experiment.explain(&mut changes, check, &runs);

    // Users know the seed of the search. A scenario that continues an earlier one simulates with another.
    for remedy in &mut explanation.holds_with {
        remedy.seeds[0] = example.seed;
    }
    Some(explanation)
}
