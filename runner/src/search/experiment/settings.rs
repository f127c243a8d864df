//! Tests whether a failed check depends on a change of the user: a setting, an ISR rule, or an added defect.
//!
//! Any change redraws the timing, so it can make one failed run pass by chance. A change that does so must also pass
//! the *test against chance*. That test uses a *sample*: the user's seeds, and further ones until [`FAILURES_NEEDED`]
//! have failed. The check must hold in the whole sample with the change.
//!
//! For example, 15 % of the seeds exceed a limit. The sample then has about 40 seeds, and a change without any effect
//! passes all of them with a probability of 0.85^40, or 0.15 %.

use isrlab_protocol::Profile;
use isrlab_scenarios::{Reversal, ReversalKind, Scenario, Untried};
use isrlab_sim::Retest;
use itertools::Itertools;

use super::repetitions::{Experiment, LeftOut, REPETITIONS_MAX, Variant};
use crate::verdicts::check::RunDigest;
use crate::verdicts::explanation::{Change, Explanation, Remedy, SeedSample, Spread};
use crate::{Check, CheckId, Measurement};

/// The number of failed seeds that the test against chance needs in its sample.
const FAILURES_NEEDED: usize = 6;
/// The number of seeds that a variant runs at a time. It stops after a batch in which the check fails.
const BATCH_SEEDS: usize = 6;

/// The changes of the user in one cell.
pub(super) struct UsersChanges {
    /// The indexes of the variants that undo one each.
    variants: Vec<usize>,
    untried: Vec<Untried>,
    /// The unchanged runs so far, with consecutive seeds.
    sample: Vec<RunDigest>,
}

impl Experiment<'_, '_> {
    /// Adds a variant for each change of the user. The settings are those of `base`, and `reverse` applies one to the
    /// cell's scenario. `first_runs` start the sample, and must not be empty.
    pub(super) fn users_changes(
        &mut self,
        base: &Scenario,
        profile: &Profile,
        reverse: impl Fn(&Reversal) -> Option<Scenario>,
        first_runs: Vec<RunDigest>,
    ) -> UsersChanges {
        let mut variants = Vec::new();
        let mut untried = Vec::new();

        // One more than can run, so that the result says that some were left out.
        for reversal in base.reversals(profile).take(REPETITIONS_MAX + 1) {
            let reversal = match reversal {
                Ok(reversal) => reversal,
                Err(setting) => {
                    untried.push(setting);
                    continue;
                }
            };
            let scenario = reverse(&reversal);
            let cell = scenario.and_then(|scenario| self.original.with_scenario(scenario, profile));
            match cell {
                Some(cell) => variants.push(self.variant(change_of(reversal), |_| cell)),
                None => untried.push(Untried::Needed(reversal.key)),
            }
        }

        let own_profile = self.original.spec.profile.clone();
        if let Some(rule) = own_profile.custom_rule() {
            let mut without_rule = own_profile.clone();
            without_rule.custom = None;
            let change = Change::WithoutRule(rule.name().to_owned());
            variants.push(self.variant(change, |cell| cell.with_profile(without_rule)));
        }
        for defect in own_profile.defects.iter() {
            if !defect.is_released() {
                let without_defect = own_profile.with_defects(&[], &[defect]);
                let change = Change::WithoutDefect(defect.name().to_owned());
                variants.push(self.variant(change, |cell| cell.with_profile(without_defect)));
            }
        }

        UsersChanges {
            variants,
            untried,
            sample: first_runs,
        }
    }

    /// Undoes each of the user's `changes` for a `check` that failed in `runs`, and adds the results to `explanation`.
    pub(super) fn test_changes(
        &mut self,
        changes: &mut UsersChanges,
        check: &Check,
        runs: &[RunDigest],
        explanation: &mut Explanation,
    ) -> Result<(), LeftOut> {
        let first = &runs[0];
        explanation.untried.clone_from(&changes.untried);
        let mut variants = Vec::new();
        for &variant in &changes.variants {
            match self.unrelated_setting(variant, check) {
                Some(key) => explanation.untried.push(Untried::Unrelated(key.to_owned())),
                None => variants.push(variant),
            }
        }
        explanation.untried.dedup();

        let repetitions = variants.iter();
        let repetitions = repetitions.map(|&variant| self.repetition(variant, first.seed));
        self.repeat(&repetitions.collect_vec(), first.events);

        for variant in variants {
            // Of the values of one setting, the latest that helps is enough.
            let change = self.variants[variant].change.clone();
            if explanation
                .advice()
                .any(|other| is_same_setting(other, &change))
            {
                continue;
            }

            let can_help_by_chance = match change {
                Change::Setting { .. } | Change::WithoutOverride { .. } => {
                    check.allowing_settings.is_none()
                }
                Change::WithoutRule(_) => check.cause.is_none(),
                Change::WithoutDefect(_) | Change::Fixes { .. } => false,
            };
            let remedy = if !can_help_by_chance {
                self.try_in(variant, &check.id, &runs.iter().collect_vec())?
            } else if self.try_in(variant, &check.id, &[first])?.is_none() {
                None
            } else {
                explanation.needs_more_failures = true;
                let sample = self.sample(changes, &check.id)?;
                if failures(sample, &check.id) < FAILURES_NEEDED {
                    continue;
                }
                explanation.needs_more_failures = false;
                self.test_against_chance(variant, &check.id, sample, runs)?
            };

            match remedy {
                Some(remedy) => explanation.holds_with.push(remedy),
                None => explanation.fails_with.push(change),
            }
        }
        Ok(())
    }

    /// Returns the key that a variant changes, if the events name other settings as the cause of `check`.
    fn unrelated_setting(&self, variant: usize, check: &Check) -> Option<&str> {
        let Variant { change, cell } = &self.variants[variant];
        let (Change::Setting { key, .. } | Change::WithoutOverride { key, .. }) = change else {
            return None;
        };

        let mut named = check.allowing_settings.as_ref()?.iter();
        let changes_named = named.any(|setting| setting.differs(&self.original.spec, &cell.spec));
        (!changes_named).then_some(key)
    }

    /// Returns the sample for the check `id`, and runs its missing seeds.
    ///
    /// It has fewer failures than [`FAILURES_NEEDED`] only if it has [`RunDigest::SAMPLE_MAX`] seeds.
    pub(super) fn sample<'c>(
        &mut self,
        changes: &'c mut UsersChanges,
        id: &CheckId,
    ) -> Result<&'c [RunDigest], LeftOut> {
        let sample = &mut changes.sample;
        loop {
            // A batch of this size cannot go past the last failure that is needed.
            let missing = FAILURES_NEEDED.saturating_sub(failures(sample, id));
            let count = missing.min(RunDigest::SAMPLE_MAX - sample.len());
            if count == 0 {
                return Ok(sample);
            }

            let last = sample.last().expect("a sample starts with a run");
            let seeds = (1..=count as u64).map(|step| last.seed.wrapping_add(step));
            let runs = seeds.map(|seed| (self.original.clone(), seed));
            for result in self.budget.run(&runs.collect_vec(), last.events) {
                // A run that cannot be simulated would leave a gap in the sample.
                sample.push(result?.ok_or(LeftOut)?.digest());
            }
        }
    }

    /// Returns the remedy of a variant if the check `id` holds with it in the `sample`, and in the failed `runs`.
    fn test_against_chance(
        &mut self,
        variant: usize,
        id: &CheckId,
        sample: &[RunDigest],
        runs: &[RunDigest],
    ) -> Result<Option<Remedy>, LeftOut> {
        let all = sample.iter().chain(runs).unique_by(|run| run.seed);
        let mut remedy = self.remedy(variant);

        for batch in all.collect_vec().chunks(BATCH_SEEDS) {
            let repetitions = batch.iter().map(|run| self.repetition(variant, run.seed));
            self.repeat(&repetitions.collect_vec(), runs[0].events);

            for run in batch {
                // If a seed that passed no longer tests the check, `add_evidence` reports that.
                let (retest, repetition) = self.retest(variant, id, run)?;
                let works =
                    retest == Retest::Gone || (retest != Retest::Failed && !run.violates(id));
                if !works {
                    return Ok(None);
                }
                self.add_evidence(&mut remedy, repetition, run);
            }
        }
        Ok(Some(remedy))
    }

    /// Says how often and how badly `check` has failed in the sample so far.
    pub(super) fn summarise(&self, changes: &UsersChanges, check: &Check) -> SeedSample {
        let sample = &changes.sample;
        // With several metrics, the runs can have the values of different ones.
        let has_one_value = |&index: &usize| {
            let expectation = &self.original.scenario.expectations()[index];
            expectation.metrics().len() == 1
        };
        let index = check.id.expectation().filter(has_one_value);
        let spread = index.zip(check.measurement.as_deref());

        SeedSample {
            first_seed: sample[0].seed,
            runs: sample.len() as u64,
            runs_failed: failures(sample, &check.id) as u64,
            spread: spread.and_then(|(index, quoted)| spread_of(sample, index, quoted)),
        }
    }
}

/// Describes a reversal for reports.
fn change_of(reversal: Reversal) -> Change {
    let Reversal {
        key,
        from,
        to,
        kind,
        ..
    } = reversal;
    match kind {
        ReversalKind::Removed => Change::WithoutOverride { key, from },
        ReversalKind::Earlier | ReversalKind::Lowered => Change::Setting {
            key,
            from,
            to,
            is_lowered: kind == ReversalKind::Lowered,
        },
    }
}

/// Counts the runs in which the check `id` failed.
fn failures(runs: &[RunDigest], id: &CheckId) -> usize {
    runs.iter().filter(|run| run.violates(id)).count()
}

/// Returns the spread of the expectation with this `index`; `None` unless each run has a value, and one has failed.
/// `quoted` has its unit and its limits.
fn spread_of(runs: &[RunDigest], index: usize, quoted: &Measurement) -> Option<Spread> {
    let with_value = |value| Measurement {
        value,
        ..quoted.clone()
    };
    let values: Option<Vec<f64>> = runs.iter().map(|run| run.value(index)).collect();
    let values = values?.into_iter().sorted_by(f64::total_cmp).collect_vec();
    let median = values[(values.len() - 1) / 2].midpoint(values[values.len() / 2]);

    let id = CheckId::Expectation(index);
    let failed = runs.iter().filter(|run| run.violates(&id));
    let failed = failed.filter_map(|run| run.value(index)).map(with_value);
    let worst = failed.max_by(|one, other| one.distance().total_cmp(&other.distance()))?;
    Some(Spread {
        median: with_value(median),
        worst,
    })
}

/// Whether both changes are reversals of one setting.
fn is_same_setting(first: &Change, second: &Change) -> bool {
    use Change::Setting;
    matches!((first, second), (Setting { key, from, .. }, Setting { key: other_key, from: other_from, .. })
        if key == other_key && from == other_from)
}
