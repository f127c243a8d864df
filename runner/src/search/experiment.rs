//! Explains failures by experiment.
//!
//! Runs are deterministic. So a failed run is repeated with one thing changed, and the change is reported if the failed
//! check is then tested and holds. A *variant* is a cell with one such [`Change`]:
//!
//! 1. a setting of the user is back at its earlier value, or at Kafka's default;
//! 2. the user's ISR rule is gone;
//! 3. all known bugs of the version are fixed, and if that helps, each one alone.
//!
//! A change also moves the timing, so it can help by chance. A second failed run confirms it, if the command has one.
//!
//! The changed runs of a command are limited by their number and their events. So the result depends neither on the
//! machine nor on the threads.

use std::collections::BTreeMap;
use std::ops::Range;

use isrlab_scenarios::{Reversal, Scenario};
use isrlab_sim::{WORK_PER_CHECK, known_bugs, with_fixes};
use itertools::Itertools;

use crate::execution::fuzz_results::Example;
use crate::execution::panic::catch_panic;
use crate::verdicts::check::FailedRun;
use crate::verdicts::explanation::{Change, Explanation, Remedy, page_of};
use crate::{
    Cell, Check, CheckId, CheckTotal, Control, Finding, Outcome, Plan, Policy, Results, RunError,
    Status, parallel, run_unobserved,
};

/// The most repetitions of one command. One failure with ten changed settings takes up to about 35.
const REPETITIONS_MAX: usize = 200;
/// The most events in all repetitions of one command.
const EVENTS_MAX: u64 = 400_000_000;
/// A repetition starts only if this multiple of its run's events is left, because a change can add events.
const EVENTS_RESERVE_FACTOR: u64 = 2;

/// A cell with one change.
struct Variant {
    change: Change,
    cell: Cell,
}

/// The variants of one cell, and the repetitions so far. The failed checks of the cell share them.
struct Variants {
    all: Vec<Variant>,
    /// The number of variants that change a setting or the rule. All fixes come next, and then each single fix.
    users_count: usize,
    /// The checks of a variant's run, by the index of the variant and the seed. Empty if it could not be simulated.
    checks: BTreeMap<(usize, u64), Vec<Check>>,
}

impl Variants {
    /// Builds the variants of `cell`. The settings are those of `base`, and `reverse` applies one to the cell's scenario.
    fn of(
        cell: &Cell,
        base: &Scenario,
        plan: &Plan,
        reverse: impl Fn(&Reversal) -> Option<Scenario>,
    ) -> Self {
        let profile = plan.profile(cell.number);
        let mut all = Vec::new();

        // One more than can run, so that the result says that some were left out.
        for reversal in base.reversals(profile).take(REPETITIONS_MAX + 1) {
            let reversed =
                reverse(&reversal).and_then(|scenario| cell.with_scenario(scenario, profile));
            let Reversal { key, from, to, .. } = reversal;
            let change = Change::Setting { key, from, to };
            all.extend(reversed.map(|cell| Variant { change, cell }));
        }

        let own_profile = &cell.spec.profile;
        if let Some(rule) = own_profile.custom_rule() {
            let mut without_rule = own_profile.clone();
            without_rule.custom = None;
            all.push(Variant {
                change: Change::WithoutRule(rule.name().to_owned()),
                cell: cell.with_profile(without_rule),
            });
        }
        let defects = own_profile.defects.iter();
        for defect in defects.filter(|defect| !defect.is_released()) {
            all.push(Variant {
                change: Change::WithoutDefect(defect.name().to_owned()),
                cell: cell.with_profile(own_profile.clone().with_defects(&[], &[defect])),
            });
        }
        let users_count = all.len();

        let bugs = known_bugs(own_profile);
        if !bugs.is_empty() {
            all.push(Variant {
                change: Change::AllFixes,
                cell: cell.with_profile(with_fixes(own_profile, &bugs)),
            });
        }
        all.extend(bugs.into_iter().map(|bug| Variant {
            change: Change::Fix {
                bug: bug.name().to_owned(),
                page: page_of(bug),
            },
            cell: cell.with_profile(with_fixes(own_profile, &[bug])),
        }));

        Variants {
            all,
            users_count,
            checks: BTreeMap::new(),
        }
    }

    /// Whether a check was tested and held in a variant's run; `None` if that run was left out.
    fn holds(&self, variant: usize, seed: u64, id: &CheckId) -> Option<bool> {
        let checks = self.checks.get(&(variant, seed))?;
        Some(Check::holds_in(checks, id))
    }

    /// Returns the name of the allowed bug that excuses a check in a variant's run, if one does.
    fn excusing_bug(&self, variant: usize, seed: u64, id: &CheckId) -> Option<String> {
        let mut checks = self.checks.get(&(variant, seed))?.iter();
        let excused =
            checks.find(|check| check.id == *id && check.policy == Some(Policy::AllowedBug))?;
        Some(excused.cause?.name().to_owned())
    }

    /// Returns the names of the checks that are violated in a variant's run, but were not in the `original`.
    fn broken(&self, variant: usize, original: &FailedRun) -> impl Iterator<Item = String> {
        let checks = self.checks.get(&(variant, original.seed));
        let broken = checks.into_iter().flatten().filter(|check| {
            check.status == Status::Violated && !original.violated.contains(&check.id)
        });
        broken.map(|check| check.name.clone())
    }
}

/// Does the repetitions of one command, within their limits.
struct Experimenter<'a> {
    threads: usize,
    control: Control<'a>,
    repetitions_left: usize,
    events_left: u64,
}

impl Experimenter<'_> {
    /// Returns how many repetitions of `run` may start now.
    fn room_for(&self, run: &FailedRun) -> usize {
        if self.control.is_stopped() {
            return 0;
        }
        let reserve = (run.events + WORK_PER_CHECK) * EVENTS_RESERVE_FACTOR;
        self.repetitions_left
            .min((self.events_left / reserve) as usize)
    }

    /// Repeats `run` under the variants with these indexes, as far as the limits allow.
    fn repeat(
        &mut self,
        variants: &mut Variants,
        indexes: impl Iterator<Item = usize>,
        run: &FailedRun,
    ) {
        let is_missing = |index: &usize| !variants.checks.contains_key(&(*index, run.seed));
        let mut missing = Vec::from_iter(indexes.filter(is_missing));

        while !missing.is_empty() && self.room_for(run) > 0 {
            // The repetitions of a round share the remaining events equally, so that none depends on another.
            let count = missing.len().min(self.room_for(run));
            let round = Vec::from_iter(missing.drain(..count));
            let events_max = self.events_left / count as u64;
            let results = parallel(self.threads, count, |position| {
                let cell = &variants.all[round[position]].cell;
                Ok(Some(repetition(cell, run.seed, events_max, self.control)))
            });

            self.repetitions_left -= count;
            for (index, (events, checks)) in round.into_iter().zip(results.unwrap_or_default()) {
                self.events_left = self.events_left.saturating_sub(events);
                variants
                    .checks
                    .extend(checks.map(|checks| ((index, run.seed), checks)));
            }
        }
    }

    /// Explains a check that failed in `runs`, which are one or two.
    fn explain(
        &mut self,
        variants: &mut Variants,
        check: &Check,
        runs: &[FailedRun],
    ) -> Explanation {
        let first = &runs[0];
        let Some(second) = runs.get(1) else {
            return self.explain_run(variants, check, first, None);
        };

        // The runs can fail for different reasons. So a change can help in the second, although none does in the first.
        let explanation = self.explain_run(variants, check, first, Some(second));
        if !explanation.holds_with.is_empty() || explanation.has_left_out {
            return explanation;
        }
        self.explain_run(variants, check, second, Some(first))
    }

    /// Tries each change in `run`, and those that help in the `other` run too.
    fn explain_run(
        &mut self,
        variants: &mut Variants,
        check: &Check,
        run: &FailedRun,
        other: Option<&FailedRun>,
    ) -> Explanation {
        let tried = self.try_changes(variants, check, run);
        let mut explanation = Explanation::default();

        let mut helpful: Vec<usize> = Vec::new();
        for index in tried {
            let change = &variants.all[index].change;
            match variants.holds(index, run.seed, &check.id) {
                None => explanation.has_left_out = true,
                Some(false) => explanation.fails_with.push(change.clone()),
                Some(true) => {
                    // A single fix says more than all together.
                    helpful.retain(|&other| variants.all[other].change != Change::AllFixes);
                    helpful.push(index);
                }
            }
        }

        if let Some(other) = other {
            self.repeat(variants, helpful.iter().copied(), other);
        }
        for index in helpful {
            let mut remedy = Remedy {
                change: variants.all[index].change.clone(),
                seeds: vec![run.seed],
                unconfirmed_by: None,
                breaks: Vec::new(),
                needs_allowed_bug: variants.excusing_bug(index, run.seed, &check.id),
            };
            let runs = [run].into_iter().chain(other);
            let broken = runs.flat_map(|run| variants.broken(index, run));
            remedy.breaks = broken.unique().collect();

            if let Some(other) = other {
                match variants.holds(index, other.seed, &check.id) {
                    Some(true) => remedy.seeds.push(other.seed),
                    Some(false) => remedy.unconfirmed_by = Some(other.seed),
                    None => explanation.has_left_out = true,
                }
            }
            explanation.holds_with.push(remedy);
        }

        // Of the values of one setting, keep the latest that helps in most runs.
        let remedies = std::mem::take(&mut explanation.holds_with).into_iter();
        for remedy in remedies.sorted_by_key(|remedy| remedy.unconfirmed_by.is_some()) {
            let mut kept = explanation.holds_with.iter();
            if !kept.any(|other| is_same_setting(&other.change, &remedy.change)) {
                explanation.holds_with.push(remedy);
            }
        }
        explanation
    }

    /// Repeats `run` with each change that could explain `check`. Returns the indexes of those variants.
    fn try_changes(
        &mut self,
        variants: &mut Variants,
        check: &Check,
        run: &FailedRun,
    ) -> Range<usize> {
        let all_fixes = variants.users_count;
        let count = variants.all.len();
        let first_round = if check.can_be_unnamed_bug() {
            0..count.min(all_fixes + 1)
        } else {
            0..all_fixes
        };
        self.repeat(variants, first_round.clone(), run);

        let do_fixes_help = first_round.contains(&all_fixes)
            && variants.holds(all_fixes, run.seed, &check.id) == Some(true);
        if !do_fixes_help {
            return first_round;
        }
        self.repeat(variants, all_fixes + 1..count, run);
        0..count
    }
}

/// Whether both changes are reversals of one setting.
fn is_same_setting(first: &Change, second: &Change) -> bool {
    use Change::Setting;
    matches!((first, second), (Setting { key, from, .. }, Setting { key: other_key, from: other_from, .. })
        if key == other_key && from == other_from)
}

/// Runs a variant. Returns about how many events that took, and its checks unless it was stopped.
fn repetition(
    cell: &Cell,
    seed: u64,
    events_max: u64,
    control: Control<'_>,
) -> (u64, Option<Vec<Check>>) {
    let mut events = 0;
    let mut keep_going = |_| {
        events += WORK_PER_CHECK;
        events <= events_max && !control.is_stopped()
    };
    let checks = match catch_panic(|| run_unobserved(cell, seed, &mut keep_going)) {
        Ok(Ok(record)) => record.map(|record| record.checks),
        // Nothing holds in a run that cannot be simulated.
        Ok(Err(_)) | Err(_) => Some(Vec::new()),
    };
    (events, checks)
}

/// Whether a total fails its command, and no known bug explains that yet.
fn needs_explanation(total: &CheckTotal) -> bool {
    total.outcome == Outcome::Failed && total.check.can_depend_on_changes()
}

impl Results {
    /// Gives each failed check its [`Explanation`], by repeating runs. It does nothing if no check failed.
    ///
    /// A search repeats the first example of each finding. After an interrupt, the explanations are incomplete.
    ///
    /// # Errors
    /// If a cell cannot be built.
    pub fn explain(&mut self, control: Control<'_>) -> Result<(), RunError> {
        let mut experimenter = Experimenter {
            threads: self.plan.threads,
            control,
            repetitions_left: REPETITIONS_MAX,
            events_left: EVENTS_MAX,
        };
        match self.search {
            Some(_) => {
                self.explain_examples(&mut experimenter);
                Ok(())
            }
            None => self.explain_cells(&mut experimenter),
        }
    }

    fn explain_cells(&mut self, experimenter: &mut Experimenter<'_>) -> Result<(), RunError> {
        let plan = &self.plan;
        let mut failed_by_cell: BTreeMap<usize, Vec<&mut CheckTotal>> = BTreeMap::new();
        let mut seen = Vec::new();
        let mut quoted_cells = Vec::new();
        for total in &mut self.checks {
            let Some(cell) = total.cell.filter(|_| needs_explanation(total)) else {
                continue;
            };
            let finding = Finding::shown_by(&total.check);
            if !seen.contains(&finding) {
                seen.push(finding);
                quoted_cells.push(cell);
            }
            failed_by_cell.entry(cell).or_default().push(total);
        }

        // A report quotes the first cell of each failure, so the limits must not go to other cells before those.
        let cells = failed_by_cell.into_iter();
        for (number, totals) in cells.sorted_by_key(|(cell, _)| !quoted_cells.contains(cell)) {
            // Building the variants takes time too.
            let mut runs = totals.iter().flat_map(|total| &total.failed_runs);
            let mut variants = None;
            if runs.any(|run| experimenter.room_for(run) > 0) {
                let cell = plan.prepare(number)?;
                let reverse = |reversal: &Reversal| Some(reversal.scenario.clone());
                variants = Some(Variants::of(&cell, &cell.scenario, plan, reverse));
            }

            for total in totals {
                let explanation = match &mut variants {
                    Some(variants) => {
                        experimenter.explain(variants, &total.check, &total.failed_runs)
                    }
                    None => Explanation::left_out(),
                };
                total.check.explanation = Some(Box::new(explanation));
            }
        }
        Ok(())
    }

    fn explain_examples(&mut self, experimenter: &mut Experimenter<'_>) {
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
                let explanation = explain_example(example, cell, plan, experimenter);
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
    experimenter: &mut Experimenter<'_>,
) -> Option<Explanation> {
    if experimenter.control.is_stopped() {
        return Some(Explanation::left_out());
    }

    let profile = plan.profile(number);
    let scenario = example.scenario(plan).ok()?;
    let mut cell = Cell::new(number, scenario, profile).ok()?;
    cell.is_fuzzed = true;
    cell.gate = plan.gate.with_scenario(&plan.scenario);
    cell.end_load_at(example.duration_ns);

    // The search keeps no record of its runs.
    let keep_going = &mut |_| !experimenter.control.is_stopped();
    let record = run_unobserved(&cell, cell.scenario.seed(), keep_going).ok()??;
    let finding = Some(example.finding_in_text(plan));
    let mut checks = record.checks.iter();
    let check = checks.find(|check| Finding::of(check) == finding)?;

    let reverse = |reversal: &Reversal| {
        let reversed = cell
            .scenario
            .with_reversal(reversal, &plan.scenario, profile);
        reversed.ok()
    };
    let mut variants = Variants::of(&cell, &plan.scenario, plan, reverse);
    Some(experimenter.explain(&mut variants, check, &[record.as_failed()]))
}
