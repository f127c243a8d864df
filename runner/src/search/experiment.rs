//! Explains failures by experiment.
//!
//! Runs are deterministic. So a failed run is repeated with one thing changed, and the change is reported if the failed
//! check is then tested and holds. A *variant* is a cell with one such [`Change`]:
//!
//! 1. a setting of the user is back at its earlier value, or at Kafka's default;
//! 2. the user's ISR rule is gone;
//! 3. some bugs that occurred in the run are fixed.
//!
//! The simulator names the causes of violations by the same two rules: [`duration_that_helps`] and [`needed_fixes`].
//! A change also moves the timing, so it can help by chance. A second failed run confirms it, if the command has one.
//!
//! The changed runs of a command are limited by their number and their events. So the result depends neither on the
//! machine nor on the threads.

use std::collections::BTreeMap;

use isrlab_protocol::profile::{Defect, Fix};
use isrlab_protocol::properties::Property;
use isrlab_scenarios::{Reversal, Scenario};
use isrlab_sim::engine::SimDuration;
use isrlab_sim::spec::ClusterSpec;
use isrlab_sim::summary::MetricId;
use isrlab_sim::{Retest, WORK_PER_CHECK, duration_that_helps, needed_fixes};
use itertools::Itertools;

use crate::execution::fuzz_results::Example;
use crate::execution::panic::catch_panic;
use crate::verdicts::check::FailedRun;
use crate::verdicts::explanation::{Change, Explanation, Remedy};
use crate::{
    Cell, Check, CheckId, CheckTotal, Control, Fact, Finding, Outcome, Plan, Results, RunError,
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

/// One run of a variant.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Repetition {
    /// The index of the variant.
    variant: usize,
    seed: u64,
    /// The length of the load.
    duration: SimDuration,
}

/// A limit or an interrupt has prevented a repetition.
struct LeftOut;

/// The variants of one cell, and the repetitions so far. The failed checks of the cell share them.
struct Variants {
    original: Cell,
    all: Vec<Variant>,
    /// The checks of each repetition. Empty if it could not be simulated.
    checks: BTreeMap<Repetition, Vec<Check>>,
}

impl Variants {
    /// Builds the variants of `cell` that undo a change of the user. The settings are those of `base`, and `reverse`
    /// applies one to the cell's scenario.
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
            let change = Change::Setting {
                key: reversal.key,
                from: reversal.from,
                to: reversal.to,
                is_lowered: reversal.is_lowered,
            };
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
        let unreleased = own_profile
            .defects
            .iter()
            .filter(|defect| !defect.is_released());
        for defect in unreleased {
            all.push(Variant {
                change: Change::WithoutDefect(defect.name().to_owned()),
                cell: cell.with_profile(own_profile.with_defects(&[], &[defect])),
            });
        }

        Variants {
            original: cell.clone(),
            all,
            checks: BTreeMap::new(),
        }
    }

    /// Returns the indexes of the variants that undo a change of the user, and that could explain `check`.
    ///
    /// If the events name a setting, another one could help only by chance.
    fn undoing(&self, check: &Check, run: &FailedRun) -> Vec<usize> {
        let named: Vec<&str> = if self.limits_losses(check) {
            run.loss_settings.iter().map(String::as_str).collect()
        } else {
            check.allowing_setting().into_iter().collect()
        };
        let is_tried = |variant: &Variant| match &variant.change {
            Change::Setting { .. } => {
                let changes =
                    |name: &&str| differ_in(name, &self.original.spec, &variant.cell.spec);
                named.is_empty() || named.iter().any(changes)
            }
            Change::WithoutRule(_) | Change::WithoutDefect(_) => true,
            Change::Fixes { .. } => false,
        };
        self.all.iter().positions(is_tried).collect()
    }

    /// Whether `check` is an expectation that failed because records were lost.
    fn limits_losses(&self, check: &Check) -> bool {
        let Some(index) = check.id.expectation() else {
            return false;
        };
        let expectation = &self.original.scenario.expectations()[index];
        let failed_clause = expectation.clause_in_evidence(&check.evidence);
        failed_clause.is_some_and(|clause| clause.contains(MetricId::RecordsLost.metric().name))
    }

    /// Returns the bugs that can have occurred in `run`.
    ///
    /// Most fixes change nothing until their bug occurs. If such a fix helps, the bug has occurred.
    /// A bug whose fix has side effects counts only if the run has reported it.
    fn suspects(&self, run: &FailedRun) -> Vec<Defect> {
        let profile = &self.original.spec.profile;
        let is_suspect = |bug: &Defect| {
            let is_shown = !bug.fix_has_side_effects() || run.reported_bugs.contains(bug);
            bug.is_released() && bug.occurs_in(profile) && is_shown
        };
        profile.defects.iter().filter(is_suspect).collect()
    }

    /// Returns the index of the variant with the fixes of these `bugs`, and adds it if it is new.
    fn fixing(&mut self, bugs: &[Defect]) -> usize {
        let fixes = self
            .original
            .scenario
            .file()
            .fixed
            .iter()
            .copied()
            .filter(|&fix| fix != Fix::None)
            .chain(bugs.iter().copied().map(Fix::Of));
        let change = Change::Fixes {
            bugs: bugs.to_vec(),
            fixed: fixes.map(Fix::name).join(","),
        };

        let existing = self.all.iter().position(|variant| variant.change == change);
        existing.unwrap_or_else(|| {
            let fixed = self.original.spec.profile.with_defects(&[], bugs);
            let cell = self.original.with_profile(fixed);
            self.all.push(Variant { change, cell });
            self.all.len() - 1
        })
    }

    /// Returns the names of the checks that are violated in a repetition, but were not in the `original` run.
    fn broken(&self, repetition: Repetition, original: &FailedRun) -> impl Iterator<Item = String> {
        let checks = self.checks.get(&repetition).into_iter().flatten();
        let broken = checks.filter(|check| {
            check.status == Status::Violated && !original.violated.contains(&check.id)
        });
        broken.map(|check| check.name.clone())
    }
}

/// Whether two clusters differ in a setting that can allow a loss.
///
/// It compares the values that take effect. For example, `client.version` sets the default of `acks`, and the number
/// of replicas limits `min.insync.replicas`.
fn differ_in(setting: &str, first: &ClusterSpec, second: &ClusterSpec) -> bool {
    let values = |cluster: &ClusterSpec| -> Vec<u32> {
        let brokers = &cluster.replication;
        let partitions = cluster.topics.iter().flat_map(|topic| &topic.partitions);
        match setting {
            "acks" => cluster
                .producers
                .iter()
                .map(|producer| producer.settings.acks as u32)
                .collect(),
            "min.insync.replicas" => partitions
                .map(|partition| {
                    partition
                        .min_isr(brokers)
                        .min(partition.replicas.len() as u32)
                })
                .collect(),
            "unclean.leader.election.enable" => partitions
                .map(|partition| partition.allows_unclean_election(brokers).into())
                .collect(),
            // An operator's request is no setting.
            _ => Vec::new(),
        }
    };
    values(first) != values(second)
}

/// Returns the result of the check with this subject, among the `checks` of a repetition.
fn retest(checks: &[Check], id: &CheckId) -> Retest {
    let status_of = |id: &CheckId| {
        let same = checks.iter().filter(|check| check.id == *id);
        same.map(|check| check.status).max()
    };

    // `recovers` needs a quiet time, even if the cluster has come to rest.
    let can_time_help = *id == Property::Recovers.into()
        || status_of(&Fact::LongEnough.into()) == Some(Status::NotTested);
    match status_of(id) {
        Some(Status::Held) => Retest::Held,
        Some(Status::NotTested) if can_time_help => Retest::TooShort,
        _ => Retest::Failed,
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
        indexes: &[usize],
        run: &FailedRun,
        duration: SimDuration,
    ) {
        let seed = run.seed;
        let mut missing: Vec<Repetition> = indexes
            .iter()
            .map(|&variant| Repetition {
                variant,
                seed,
                duration,
            })
            .filter(|repetition| !variants.checks.contains_key(repetition))
            .collect();

        while !missing.is_empty() && self.room_for(run) > 0 {
            // The repetitions of a round share the remaining events equally, so that none depends on another.
            let count = missing.len().min(self.room_for(run));
            let round: Vec<_> = missing.drain(..count).collect();
            let events_max = self.events_left / count as u64;
            let results = parallel(self.threads, count, |position| {
                let mut cell = variants.all[round[position].variant].cell.clone();
                cell.end_load_at(duration.as_nanos());
                Ok(Some(simulate(&cell, seed, events_max, self.control)))
            });

            self.repetitions_left -= count;
            for (repetition, (events, checks)) in round.into_iter().zip(results.unwrap_or_default())
            {
                self.events_left = self.events_left.saturating_sub(events);
                variants
                    .checks
                    .extend(checks.map(|checks| (repetition, checks)));
            }
        }
    }

    /// Returns the repetition of `run` in which a variant makes `check` hold; `None` if the variant does not help.
    fn try_variant(
        &mut self,
        variants: &mut Variants,
        variant: usize,
        check: &Check,
        run: &FailedRun,
    ) -> Result<Option<Repetition>, LeftOut> {
        let repetition = |duration| Repetition {
            variant,
            seed: run.seed,
            duration,
        };
        let spec = &variants.original.spec;
        let duration = duration_that_helps(spec.duration, spec.quiet_time(), |duration| {
            self.repeat(variants, &[variant], run, duration);
            let checks = variants.checks.get(&repetition(duration)).ok_or(LeftOut)?;
            Ok(retest(checks, &check.id))
        })?;
        Ok(duration.map(repetition))
    }

    /// Returns the index of the variant with the fixes that `check` needs in `run`, or else with those of all suspects.
    /// Returns `None` without a suspect.
    fn choose_fixes(
        &mut self,
        variants: &mut Variants,
        check: &Check,
        run: &FailedRun,
    ) -> Result<Option<usize>, LeftOut> {
        let suspects = variants.suspects(run);
        if suspects.is_empty() || !check.can_be_unnamed_bug() {
            return Ok(None);
        }

        let needed = needed_fixes(&suspects, |bugs| {
            let variant = variants.fixing(bugs);
            Ok(self.try_variant(variants, variant, check, run)?.is_some())
        })?;
        let bugs = if needed.is_empty() { suspects } else { needed };
        Ok(Some(variants.fixing(&bugs)))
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
        let mut explanation = Explanation::default();

        // These are independent, so they run in parallel. Each choice of fixes depends on the one before.
        let mut tried = variants.undoing(check, run);
        let duration = variants.original.spec.duration;
        self.repeat(variants, &tried, run, duration);
        match self.choose_fixes(variants, check, run) {
            Ok(variant) => tried.extend(variant),
            Err(LeftOut) => explanation.has_left_out = true,
        }

        for variant in tried {
            let change = variants.all[variant].change.clone();
            let mut remedy = match self.try_variant(variants, variant, check, run) {
                Ok(Some(repetition)) => Remedy {
                    change,
                    seeds: vec![run.seed],
                    unconfirmed_by: None,
                    breaks: variants.broken(repetition, run).unique().collect(),
                    longer_duration_ns: (repetition.duration > duration)
                        .then(|| repetition.duration.as_nanos()),
                },
                Ok(None) => {
                    explanation.fails_with.push(change);
                    continue;
                }
                Err(LeftOut) => {
                    explanation.has_left_out = true;
                    continue;
                }
            };

            if let Some(other) = other {
                let confirmation = self.confirm(&mut remedy, variants, variant, check, other);
                explanation.has_left_out |= confirmation.is_err();
            }
            explanation.holds_with.push(remedy);
        }

        // Of the values of one setting, keep the latest that helps in most runs.
        let remedies = std::mem::take(&mut explanation.holds_with).into_iter();
        for remedy in remedies.sorted_by_key(|remedy| remedy.unconfirmed_by.is_some()) {
            let is_listed = explanation
                .holds_with
                .iter()
                .any(|other| is_same_setting(&other.change, &remedy.change));
            if !is_listed {
                explanation.holds_with.push(remedy);
            }
        }
        explanation
    }

    /// Tries the `remedy` of a variant in a second failed run, and adds the result to it.
    fn confirm(
        &mut self,
        remedy: &mut Remedy,
        variants: &mut Variants,
        variant: usize,
        check: &Check,
        run: &FailedRun,
    ) -> Result<(), LeftOut> {
        // A fix is no evidence in a run without its bug.
        if let Change::Fixes { bugs, .. } = &remedy.change {
            let suspects = variants.suspects(run);
            if !bugs.iter().all(|bug| suspects.contains(bug)) {
                return Ok(());
            }
        }

        let Some(repetition) = self.try_variant(variants, variant, check, run)? else {
            remedy.unconfirmed_by = Some(run.seed);
            return Ok(());
        };
        remedy.seeds.push(run.seed);
        if repetition.duration > variants.original.spec.duration {
            remedy.longer_duration_ns = Some(repetition.duration.as_nanos());
        }
        let breaks = remedy
            .breaks
            .drain(..)
            .chain(variants.broken(repetition, run));
        remedy.breaks = breaks.unique().collect();
        Ok(())
    }
}

/// Whether both changes are reversals of one setting.
fn is_same_setting(first: &Change, second: &Change) -> bool {
    use Change::Setting;
    matches!((first, second), (Setting { key, from, .. }, Setting { key: other_key, from: other_from, .. })
        if key == other_key && from == other_from)
}

/// Runs a variant. Returns about how many events that took, and its checks unless it was stopped.
fn simulate(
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
            let has_room = totals
                .iter()
                .flat_map(|total| &total.failed_runs)
                .any(|run| experimenter.room_for(run) > 0);
            let mut variants = None;
            if has_room {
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
    let check = record
        .checks
        .iter()
        .find(|check| Finding::of(check) == finding)?;

    let reverse = |reversal: &Reversal| {
        let reversed = cell
            .scenario
            .with_reversal(reversal, &plan.scenario, profile);
        reversed.ok()
    };
    let mut variants = Variants::of(&cell, &plan.scenario, plan, reverse);
    let mut explanation = experimenter.explain(&mut variants, check, &[record.as_failed()]);

    // Users know the seed of the search. A scenario that continues an earlier one simulates with another.
    for remedy in &mut explanation.holds_with {
        remedy.seeds = vec![example.seed];
    }
    Some(explanation)
}
