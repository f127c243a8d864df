//! Tests whether a check failed because of something that the user changed: a setting, an ISR rule, or an added defect.
//!
//! Each change is undone in turn. That also shifts the timing of the run, so a single failed run can pass by chance.
//! [`Experiment::test_against_chance`] rules this out with more seeds.

use isrlab_protocol::Profile;
use isrlab_protocol::properties::Property;
use isrlab_scenarios::{Reversal, ReversalKind, Safeguard, Scenario, SettingValue, Untried};
use isrlab_sim::Retest;
use isrlab_sim::summary::MetricId;
use itertools::Itertools;

use super::repetitions::{Experiment, Variant};
use crate::execution::budget::{LeftOut, REPETITIONS_MAX};
use crate::execution::digest::RunDigest;
use crate::{Check, CheckId, Measurement, Repeat};
use isrlab_verdicts::{Explanation, Remedy, RunDifference, SeedSample, Spread};

/// The number of seeds that must fail without a change, before [`Experiment::test_against_chance`] can rule out chance.
const FAILURES_NEEDED: usize = 6;
/// The number of seeds that [`Experiment::test_against_chance`] runs at a time. It stops after the first batch in which
/// the check fails.
const BATCH_SEEDS: usize = 6;

/// The settings, ISR rule and defects that the user has changed in one cell, prepared for undoing them one at a time.
pub(super) struct UsersChanges {
    /// Indexes into [`Experiment::variants`]. Each of these variants undoes one change.
    pub variants: Vec<usize>,
    untried: Vec<Untried>,
    /// The profile of the cell in its plan.
    profile: Profile,
    /// The sample: runs of the original cell with consecutive seeds, which show how often a check fails. It starts with
    /// the user's seeds, and [`Experiment::sample`] extends it.
    pub sample: Vec<RunDigest>,
    /// The number of runs in the sample that the command itself has done.
    users_runs: usize,
}

impl Experiment<'_, '_> {
    /// Adds a [`Variant`] that undoes each change of the user.
    ///
    /// `base` is the scenario with the user's settings. `reverse` returns the cell's scenario with one of these
    /// settings undone. `first_runs` are the first runs of [`UsersChanges::sample`], and must not be empty.
    pub(super) fn users_changes(
        &mut self,
        base: &Scenario,
        profile: &Profile,
        reverse: impl Fn(&Reversal) -> Option<Scenario>,
        first_runs: Vec<RunDigest>,
    ) -> UsersChanges {
        let mut variants = Vec::new();
        let mut untried = Vec::new();

        // Take one more than the budget allows, so that the explanation reports that some changes were not tried.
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
            let without_rule = self.original.scenario.without_rule(&own_profile);
            let change = RunDifference::WithoutRule(rule.name().to_owned());
            variants.push(self.variant(change, |cell| cell.with_profile(without_rule)));
        }
        for defect in own_profile.defects.iter() {
            if !defect.is_released() {
                let without_defect = own_profile.with_defects(&[], &[defect]);
                let change = RunDifference::WithoutDefect(defect.name().to_owned());
                variants.push(self.variant(change, |cell| cell.with_profile(without_defect)));
            }
        }

        UsersChanges {
            variants,
            untried,
            profile: profile.clone(),
            users_runs: first_runs.len(),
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
        for variant in self.timer_first(changes, check) {
            match self.useless_change(variant, check) {
                Some(untried) if explanation.untried.contains(&untried) => {}
                Some(untried) => explanation.untried.push(untried),
                None => variants.push(variant),
            }
        }

        let repetitions = variants.iter();
        let repetitions = repetitions.map(|&variant| self.repetition(variant, first.seed));
        self.repeat(&repetitions.collect_vec(), first.cost);

        for variant in variants {
            // A setting can have several earlier values, which are tried newest first. Skip the rest once a value
            // helps.
            let change = self.variants[variant].change.clone();
            if explanation
                .advice()
                .any(|other| is_same_setting(other, &change))
            {
                continue;
            }

            let can_help_by_chance = match change {
                RunDifference::Setting { .. } | RunDifference::WithoutOverride { .. } => {
                    check.allowing_settings.is_none()
                }
                RunDifference::WithoutRule(_) => check.cause.is_none(),
                RunDifference::WithoutDefect(_) | RunDifference::Fixes { .. } => false,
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

    /// Returns the variants to try for a `check`. If a timer ran for most of its wait, the earlier values of that setting
    /// come first, and then half of the limit as its value.
    fn timer_first(&mut self, changes: &UsersChanges, check: &Check) -> Vec<usize> {
        let Some((_, timer)) = check.wait.as_ref().and_then(|wait| wait.blamed()) else {
            return changes.variants.clone();
        };
        // A clone has the name of its table, and a number.
        let tables = self.original.scenario.file().producers.iter();
        let tables = tables
            .map(|table| format!("producer.{}", table.name))
            .collect_vec();
        let table = timer
            .client
            .as_deref()
            .map(|client| match client.rsplit_once('-') {
                Some((table, _))
                    if !tables.iter().contains(&client.to_owned())
                        && tables.iter().any(|own| own == table) =>
                {
                    table
                }
                _ => client,
            });
        let key = table.into_iter().chain([timer.setting.as_str()]).join(".");
        // The name of a client's table is missing if several tables share the value.
        let short_key = key
            .split('.')
            .take(1)
            .chain([timer.setting.as_str()])
            .join(".");
        let users_value = |variant: usize| match &self.variants[variant].change {
            RunDifference::Setting {
                key: own,
                from,
                is_property,
                ..
            } if *own == key || *own == short_key => {
                Some((own.clone(), from.clone(), *is_property))
            }
            _ => None,
        };
        let (mut first, others): (Vec<_>, Vec<_>) = changes
            .variants
            .iter()
            .partition(|&&variant| users_value(variant).is_some());

        let length_ms = timer.length_ns / 1_000_000;
        let default = (
            key.clone(),
            SettingValue {
                text: length_ms.to_string(),
                place: None,
            },
            false,
        );
        let (shown_key, from, is_property) = first
            .first()
            .and_then(|&variant| users_value(variant))
            .unwrap_or(default);

        // A lower delivery timeout would only make the records fail sooner.
        let drops_records =
            ["delivery.timeout.ms", "max.block.ms"].contains(&timer.setting.as_str());
        let lower_ms = half_of_limit_ms(check)
            .filter(|&lower| 0 < lower && lower < length_ms && !drops_records);
        if let Some(lower_ms) = lower_ms
            && let Ok(scenario) = self
                .original
                .scenario
                .with_overrides(&[(key, lower_ms.to_string())])
            && let Some(cell) = self.original.with_scenario(scenario, &changes.profile)
        {
            let to = Some(SettingValue {
                text: lower_ms.to_string(),
                place: None,
            });
            let change = RunDifference::Setting {
                key: shown_key,
                from,
                to,
                is_lowered: true,
                is_property,
            };
            first.push(self.variant(change, |_| cell));
        }
        [first, others].concat()
    }

    /// Returns why `variant` is not worth trying for a failed `check`; `None` if it is.
    ///
    /// A lower `min.insync.replicas` is no remedy for a loss. And if Kafka allows the loss, only a higher value of a
    /// setting that allows it can help other than by chance.
    fn useless_change(&self, variant: usize, check: &Check) -> Option<Untried> {
        let Variant { change, cell } = &self.variants[variant];
        let (RunDifference::Setting { key, .. } | RunDifference::WithoutOverride { key, .. }) =
            change
        else {
            return None;
        };

        let own = &self.original.spec;
        if is_about_loss(check) && Safeguard::MinIsr.is_lowered(own, &cell.spec) {
            return Some(Untried::UnsafeValue(key.clone()));
        }

        let mut named = check.allowing_settings.as_ref()?.iter();
        let changes_named = named.any(|setting| {
            setting.differs(own, &cell.spec) && !setting.is_lowered(own, &cell.spec)
        });
        (!changes_named).then(|| Untried::Unrelated(key.clone()))
    }

    /// Runs more seeds of the original cell until the check `id` has failed in [`FAILURES_NEEDED`] runs, or until the
    /// sample has [`RunDigest::SAMPLE_MAX`] runs. Returns all runs of the sample.
    pub(super) fn sample<'c>(
        &mut self,
        changes: &'c mut UsersChanges,
        id: &CheckId,
    ) -> Result<&'c [RunDigest], LeftOut> {
        let sample = &mut changes.sample;
        loop {
            // Run only as many seeds as failures are missing, so that no seed runs after the last needed failure.
            let missing = FAILURES_NEEDED.saturating_sub(failures(sample, id));
            let count = missing.min(RunDigest::SAMPLE_MAX - sample.len());
            if count == 0 {
                return Ok(sample);
            }

            let last = sample.last().expect("a sample starts with a run");
            let seeds = (1..=count as u64).map(|step| last.seed.wrapping_add(step));
            let runs = seeds.map(|seed| Repeat::new(self.original.clone(), seed));
            for result in self.budget.run(&runs.collect_vec(), last.cost) {
                // Stop if a simulation fails, because the seeds of the sample must be consecutive.
                sample.push(result?.ok_or(LeftOut)?.digest());
            }
        }
    }

    /// Tests that a variant does not help only by chance. Repeats all seeds of `sample` and of the failed `runs` under
    /// the variant. Returns a [`Remedy`] if the check `id` now holds wherever it had failed, and fails nowhere else.
    ///
    /// For example, 15 % of the seeds exceed a limit. A sample with [`FAILURES_NEEDED`] failures then has about 40
    /// seeds. A change without any effect passes all 40 with a probability of 0.85^40, or 0.15 %.
    fn test_against_chance(
        &mut self,
        variant: usize,
        id: &CheckId,
        sample: &[RunDigest],
        runs: &[RunDigest],
    ) -> Result<Option<Remedy>, LeftOut> {
        let all = sample.iter().chain(runs).unique_by(|run| run.seed);
        let mut pairs = Vec::new();

        for batch in all.collect_vec().chunks(BATCH_SEEDS) {
            let repetitions = batch.iter().map(|run| self.repetition(variant, run.seed));
            self.repeat(&repetitions.collect_vec(), runs[0].cost);

            for run in batch {
                // A seed that passed originally may now leave the check untested. That does not reject the variant, but
                // the remedy reports it as a side effect.
                let (retest, repetition) = self.retest(variant, id, run)?;
                let works =
                    retest == Retest::Gone || (retest != Retest::Failed && !run.violates(id));
                if !works {
                    return Ok(None);
                }
                pairs.push((repetition, *run));
            }
        }
        Ok(Some(self.remedy(variant, &pairs)))
    }

    /// Returns the index and the value of an expectation about one metric. With more, each run may report another one.
    pub(super) fn single_value<'c>(&self, check: &'c Check) -> Option<(usize, &'c Measurement)> {
        let index = check.id.expectation()?;
        let has_one_metric = self.original.scenario.expectations()[index].metrics().len() == 1;
        Some((
            index,
            check.measurement.as_deref().filter(|_| has_one_metric)?,
        ))
    }

    /// Returns how often `check` has failed in the sample so far, and the median and the worst value of its metric.
    pub(super) fn summarise(&self, changes: &UsersChanges, check: &Check) -> SeedSample {
        let sample = &changes.sample;
        let spread = self.single_value(check);

        SeedSample {
            first_seed: sample[0].seed,
            runs: sample.len() as u64,
            runs_added: (sample.len() - changes.users_runs) as u64,
            runs_failed: failures(sample, &check.id) as u64,
            spread: spread.and_then(|(index, quoted)| spread_of(sample, index, quoted)),
        }
    }
}

/// Returns half of a check's upper limit on a time; `None` for any other limit.
fn half_of_limit_ms(check: &Check) -> Option<u64> {
    let measured = check.measurement.as_deref()?;
    let is_time = !measured.unit.is_empty() && !measured.unit.starts_with('/');
    let limit = Measurement {
        value: *measured.limits.last()?,
        ..measured.clone()
    };
    is_time.then(|| (limit.base_value() / 1e6 / 2.0) as u64)
}

/// Converts an undone setting into the [`RunDifference`] that reports show.
fn change_of(reversal: Reversal) -> RunDifference {
    let Reversal {
        key,
        from,
        to,
        is_property,
        kind,
        ..
    } = reversal;
    match kind {
        ReversalKind::Removed => RunDifference::WithoutOverride { key, from },
        ReversalKind::Earlier | ReversalKind::Lowered => RunDifference::Setting {
            key,
            from,
            to,
            is_lowered: kind == ReversalKind::Lowered,
            is_property,
        },
    }
}

/// Whether a check failed because records were lost, or could have been.
fn is_about_loss(check: &Check) -> bool {
    let properties = [
        Property::CommittedIsKept,
        Property::ReadConsistent,
        Property::NoDivergence,
        Property::CandidatesComplete,
    ];
    let metrics = [MetricId::RecordsLost, MetricId::RecordsReadThenLost];
    let measured = check
        .measurement
        .as_ref()
        .map_or("", |value| &value.quantity);
    properties.into_iter().any(|property| check.is(property))
        || metrics.iter().any(|id| measured.contains(id.metric().name))
}

/// Counts the runs in which the check `id` failed.
fn failures(runs: &[RunDigest], id: &CheckId) -> usize {
    runs.iter().filter(|run| run.violates(id)).count()
}

/// Returns the median and the worst value of the expectation with this `index` in `runs`. `quoted` supplies the unit
/// and the limits.
///
/// Returns `None` if any run lacks a value, or if no run violated the expectation.
fn spread_of(runs: &[RunDigest], index: usize, quoted: &Measurement) -> Option<Spread> {
    let with_value = |value| Measurement {
        value,
        ..quoted.clone()
    };
    let values: Option<Vec<f64>> = runs.iter().map(|run| run.value(index, quoted)).collect();
    let median = median(values?)?;

    let id = CheckId::Expectation(index);
    let failed = runs.iter().filter(|run| run.violates(&id));
    let failed = failed
        .filter_map(|run| run.value(index, quoted))
        .map(with_value);
    let worst = failed.max_by(|one, other| one.distance().total_cmp(&other.distance()))?;
    Some(Spread {
        median: with_value(median),
        worst,
    })
}

/// Returns the median of some values; `None` if there are none.
pub(super) fn median(mut values: Vec<f64>) -> Option<f64> {
    values.sort_by(f64::total_cmp);
    let upper = values.get(values.len() / 2)?;
    Some(values[(values.len() - 1) / 2].midpoint(*upper))
}

/// Whether both changes undo the same value of the same setting. They may restore different earlier values.
fn is_same_setting(first: &RunDifference, second: &RunDifference) -> bool {
    use RunDifference::Setting;
    matches!((first, second), (Setting { key, from, .. }, Setting { key: other_key, from: other_from, .. })
        if key == other_key && from == other_from)
}
