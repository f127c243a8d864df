//! Explains why a check failed, by repeating the failed run with one thing changed.
//!
//! Runs are deterministic, so any difference in the result comes from the [`RunDifference`](crate::RunDifference). The
//! change is reported if the repeated run tests the failed check, and the check holds.
//!
//! - `settings` undoes the user's settings and ISR rule, and tests that a change does not help by chance.
//! - `bugs` applies the fixes of the Kafka bugs that may have occurred in the run.
//! - `attempt` names the change that helped most, if none makes the check hold.
//! - `duration` tries a longer duration for runs that ended before the cluster had settled.
//! - `repetitions` runs the simulations for these modules, within one [`Budget`].

mod attempt;
mod bugs;
mod duration;
mod repetitions;
mod settings;

use std::collections::BTreeMap;

use isrlab_protocol::Profile;
use isrlab_scenarios::{Reversal, Scenario};
use isrlab_sim::event::{Cause, NoObserver};
use isrlab_sim::wait::Wait;
use itertools::Itertools;

use self::repetitions::Experiment;
use self::settings::UsersChanges;
use crate::execution::budget::{Budget, LeftOut};
use crate::execution::digest::RunDigest;
use crate::execution::fuzz_results::Example;
use crate::faults::template::kept_expectations;
use crate::{
    Check, CheckId, CheckKind, CheckTotal, Finding, Outcome, Plan, PlanResults, Ranking, Repeat,
    RunError,
};
use isrlab_verdicts::Explanation;

impl Experiment<'_, '_> {
    /// Explains a failed `check` by undoing the user's `changes` and by fixing Kafka bugs. `runs` has one or two runs
    /// in which the check failed.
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

        // If no cause was found, run more seeds to report how often the check fails. A search skips this, because
        // it already counts its failed runs.
        let lacks_cause = can_be_unnamed_bug(check)
            && check.allowing_settings.is_none()
            && explanation.advice().next().is_none();
        if lacks_cause && !self.original.is_searched() {
            // Ignore an exhausted budget: the seeds that did run are still worth reporting.
            let _ = self.sample(changes, &check.id);
            let sample = self.summarise(changes, check);
            explanation.sample = Some(sample).filter(|sample| sample.runs > 1);

            match self.best_attempt(changes, check, runs, &explanation) {
                Ok(attempt) => explanation.best_attempt = attempt,
                Err(LeftOut) => explanation.has_left_out = true,
            }
        }
        explanation
    }
}

/// Whether a setting, a rule or a bug may explain a failed check, because no known bug does so far.
fn can_depend_on_changes(check: &Check) -> bool {
    let is_about_cluster = check.kind.is_property() || check.kind == CheckKind::Expectation;
    let has_culprit = check
        .cause
        .is_some_and(|cause| cause.defect().is_some() || cause == Cause::OwnFormula);
    check.outcome() == Outcome::Failed && is_about_cluster && !has_culprit
}

/// Like [`can_depend_on_changes`], and the events name no fault or setting as its cause either.
fn can_be_unnamed_bug(check: &Check) -> bool {
    can_depend_on_changes(check) && check.cause.is_none_or(|cause| cause == Cause::Unknown)
}

impl PlanResults {
    /// Adds an [`Explanation`] to each failed check by repeating runs, and suggests a longer duration for runs that
    /// ended before the cluster had settled. Repeats nothing if neither problem occurred.
    ///
    /// After an interrupt, the explanations are incomplete.
    ///
    /// # Errors
    /// If a cell cannot be built.
    pub fn explain(&mut self, budget: &mut Budget<'_>) -> Result<(), RunError> {
        let repeat = |results: &PlanResults, total: &CheckTotal| {
            let run = total.cell.zip(total.seed);
            run.map(|(cell, seed)| Repeat::of(&results.plan, cell, seed))
                .transpose()
        };
        self.explain_waits(repeat, budget.control)?;
        self.explain_cells(budget)?;
        self.suggest_duration(budget);
        Ok(())
    }

    fn explain_cells(&mut self, budget: &mut Budget<'_>) -> Result<(), RunError> {
        let plan = &self.plan;
        let seeds = self.seeds_judged().count;
        let failed = self
            .checks
            .iter()
            .filter(|total| can_depend_on_changes(&total.check));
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
            if let Some(cell) = total.cell.filter(|_| can_depend_on_changes(&total.check)) {
                failed_by_cell.entry(cell).or_default().push(total);
            }
        }

        let quoted_first = failed_by_cell
            .into_iter()
            .sorted_by_key(|(cell, _)| !quoted_cells.contains(cell));
        // A report shows only one cell for each failed check. Explain those cells first, before the budget runs out.
        for (number, totals) in quoted_first {
            // Skip the cell if the budget allows no repetition, because even preparing the changed scenarios is slow.
            let result = self.cells.iter().find(|result| result.cell == number);
            let result = result.expect("a failed cell has a result");
            let failed_runs = |check: &Check| result.failed_runs.of(check);
            let mut runs = totals.iter().flat_map(|total| failed_runs(&total.check));
            if runs.all(|run| budget.room_for(run.cost) == 0) {
                for total in totals {
                    total.check.explanation = Some(Box::new(left_out()));
                }
                continue;
            }

            let first_runs = result.first_runs.clone();
            let cell = plan.prepare(number)?;
            let base = cell.scenario.clone();
            let reverse = |reversal: &Reversal| Some(reversal.scenario.clone());

            let mut experiment = Experiment::new(budget, cell);
            let mut changes =
                experiment.users_changes(&base, plan.profile(number), reverse, first_runs);
            for total in totals {
                let mut explanation =
                    experiment.explain(&mut changes, &total.check, failed_runs(&total.check));
                // Drop the sample if the command itself ran more seeds, because its own failure count is more precise.
                explanation.sample.take_if(|sample| sample.runs < seeds);
                total.check.explanation = Some(Box::new(explanation));
            }
        }
        Ok(())
    }

    /// Explains each failed check of `isrlab worst` in the run that a report quotes.
    pub(crate) fn explain_worst_faults(
        &mut self,
        ranking: &Ranking,
        budget: &mut Budget<'_>,
    ) -> Result<(), RunError> {
        let repeat = |results: &PlanResults, total: &CheckTotal| {
            let Some(run) = ranking.run_of(total) else {
                return Ok(None);
            };
            Ok(Some(
                Repeat::of(&results.plan, run.cell, run.seed)?.ending_load_at(run.duration_ns),
            ))
        };
        self.explain_waits(repeat, budget.control)?;

        let plan = &self.plan;
        let failed = self
            .checks
            .iter()
            .filter(|total| can_depend_on_changes(&total.check));
        let quoted = failed.clone().filter_map(|total| {
            let same = failed
                .clone()
                .filter(|other| other.check.key() == total.check.key());
            CheckTotal::quoted(same)
        });
        let quoted = quoted.cloned().collect_vec();

        for total in self
            .checks
            .iter_mut()
            .filter(|total| quoted.contains(total))
        {
            let Some(run) = ranking.run_of(total) else {
                continue;
            };
            let repeat = Repeat::of(plan, run.cell, run.seed)?.ending_load_at(run.duration_ns);

            let profile = plan.profile(run.cell);
            let kept = kept_expectations(&plan.scenario, profile).collect_vec();
            let is_same = |check: &Check| match check.id.expectation() {
                // The scenario of a run keeps only some expectations, so their indexes differ.
                Some(index) => total.check.is(CheckId::Expectation(kept[index].index())),
                None => check.key() == total.check.key(),
            };
            let base = &plan.cases(run.cell)?.base;
            let wait = total.check.wait.as_deref();
            let explanation = explain_run(repeat, base, profile, is_same, wait, budget);
            total.check.explanation = explanation.map(Box::new);
        }
        Ok(())
    }

    /// Like [`Self::explain`], for `isrlab fuzz`. It repeats the first of the `examples` of each [`Finding`].
    pub fn explain_examples(&mut self, examples: &[Example], budget: &mut Budget<'_>) {
        // The story of an example has its wait.
        self.checks
            .iter_mut()
            .for_each(|total| total.check.wait = None);

        let plan = &self.plan;
        for example in examples
            .iter()
            .dedup_by(|first, next| first.finding == next.finding)
        {
            let total = self.checks.iter_mut().find(|total| {
                total.profile == example.profile
                    && can_depend_on_changes(&total.check)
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

/// Returns an empty explanation, which says that the budget or an interrupt prevented all repetitions.
fn left_out() -> Explanation {
    Explanation {
        has_left_out: true,
        ..Explanation::default()
    }
}

/// Explains the failure in an `example` that the fuzzer found in the cell `number`. Returns `None` if running the
/// example's scenario text does not reproduce the failure.
fn explain_example(
    example: &Example,
    number: usize,
    plan: &Plan,
    budget: &mut Budget<'_>,
) -> Option<Explanation> {
    let scenario = example.scenario(plan).ok()?;
    let seed = scenario.seed();
    let mut cell = plan.cell_with(number, scenario).ok()?;
    cell.policy = plan.policy();
    let repeat = Repeat::new(cell, seed).ending_load_at(example.duration_ns);

    let finding = Some(example.finding_in_text(plan));
    let is_same = |check: &Check| Finding::of(check) == finding;
    let profile = plan.profile(number);
    let mut explanation = explain_run(repeat, &plan.scenario, profile, is_same, None, budget)?;

    // Report the fuzzer's seed, which the user has seen. The simulation's seed differs from it if the fuzzer derived
    // this scenario from an earlier scenario.
    for remedy in &mut explanation.holds_with {
        remedy.seeds[0] = example.seed;
    }
    Some(explanation)
}

/// Explains the check that `is_wanted` selects, in a run whose faults have replaced those of the user's scenario `base`.
/// Returns `None` if the run has no such check.
fn explain_run(
    repeat: Repeat,
    base: &Scenario,
    profile: &Profile,
    is_wanted: impl Fn(&Check) -> bool,
    wait: Option<&Wait>,
    budget: &mut Budget<'_>,
) -> Option<Explanation> {
    if budget.control.is_stopped() {
        return Some(left_out());
    }

    // Do the run again, because a search does not keep the results of single runs.
    let keep_going = &mut |_| !budget.control.is_stopped();
    let record = repeat.run(&mut NoObserver, keep_going).ok()??.record;
    let mut check = record.checks.iter().find(|check| is_wanted(check))?.clone();
    check.wait = wait.cloned().map(Box::new);

    let drawn = repeat.cell.scenario.clone();
    let reverse = |reversal: &Reversal| drawn.with_reversal(reversal, base, profile).ok();
    let runs = [record.digest()];

    // If more seeds are needed, they run with the same faults. Only the simulation's seed varies.
    let mut experiment = Experiment::new(budget, repeat.cell);
    let mut changes = experiment.users_changes(base, profile, reverse, runs.to_vec());
    Some(experiment.explain(&mut changes, &check, &runs))
}
