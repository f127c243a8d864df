//! Repeats the runs of one [`Cell`] with one thing changed, within the command's [`Budget`].

use std::collections::BTreeMap;

use isrlab_protocol::properties::Property;
use isrlab_scenarios::{Measurement, Safeguard};
use isrlab_sim::engine::SimDuration;
use isrlab_sim::summary::MetricId;
use isrlab_sim::{Retest, retest_and_lengthen};
use itertools::Itertools;

use crate::execution::budget::{Budget, LeftOut};
use crate::execution::digest::{RunDigest, lacks_test};
use crate::{Cell, Check, CheckId, Fact, Repeat, Status};
use isrlab_verdicts::harm::PRICED;
use isrlab_verdicts::{Increase, Price, Remedy, RunDifference};

/// Any change moves the timing a little, so an outage that grows by less than this has not become longer.
const OUTAGE_NOISE_MS: f64 = 100.0;
/// The same for a long outage, as a share of its length.
const OUTAGE_NOISE_SHARE: f64 = 0.05;

/// A copy of the failed [`Cell`] with one [`RunDifference`], such as an undone setting or a fixed bug.
pub(super) struct Variant {
    pub change: RunDifference,
    pub cell: Cell,
}

/// Identifies one run of a [`Variant`].
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Repetition {
    /// The index in [`Experiment::variants`].
    pub variant: usize,
    pub seed: u64,
    /// How long the producers send records.
    pub duration: SimDuration,
}

/// The [`Variant`]s of one failed cell, and the results of their runs so far. All failed checks of the cell share one
/// experiment, so that no [`Repetition`] is simulated twice.
pub(super) struct Experiment<'a, 'b> {
    pub budget: &'a mut Budget<'b>,
    pub original: Cell,
    pub variants: Vec<Variant>,
    /// The results of the checks in each repetition. The list is empty if the simulation failed.
    checks: BTreeMap<Repetition, Vec<Check>>,
    /// The [`RunDigest::harms`] of each repetition that the simulator finished.
    harms: BTreeMap<Repetition, Vec<f64>>,
}

impl<'a, 'b> Experiment<'a, 'b> {
    pub(super) fn new(budget: &'a mut Budget<'b>, original: Cell) -> Self {
        Experiment {
            budget,
            original,
            variants: Vec::new(),
            checks: BTreeMap::new(),
            harms: BTreeMap::new(),
        }
    }

    /// Returns the index of the variant with this `change`. If the variant is new, `build` derives its cell from the
    /// original cell.
    pub(super) fn variant(
        &mut self,
        change: RunDifference,
        build: impl FnOnce(&Cell) -> Cell,
    ) -> usize {
        let mut variants = self.variants.iter();
        let existing = variants.position(|variant| variant.change == change);
        existing.unwrap_or_else(|| {
            let cell = build(&self.original);
            self.variants.push(Variant { change, cell });
            self.variants.len() - 1
        })
    }

    /// Returns the [`Repetition`] that runs `variant` with `seed` for the original duration.
    pub(super) fn repetition(&self, variant: usize, seed: u64) -> Repetition {
        Repetition {
            variant,
            seed,
            duration: self.original.spec.duration,
        }
    }

    /// Simulates the `repetitions` that have no result yet, in parallel and as far as the budget allows. `cost` is
    /// the estimate for one run.
    pub(super) fn repeat(&mut self, repetitions: &[Repetition], cost: u64) {
        let is_missing = |repetition: &&Repetition| !self.checks.contains_key(repetition);
        let missing = repetitions.iter().filter(is_missing).collect_vec();
        let runs = missing.iter().map(|repetition| {
            let cell = self.variants[repetition.variant].cell.clone();
            Repeat::new(cell, repetition.seed).ending_load_at(repetition.duration.as_nanos())
        });

        let results = self.budget.run(&runs.collect_vec(), cost);
        for (&repetition, result) in missing.into_iter().zip(results) {
            if let Ok(record) = result {
                self.harms.extend(
                    record
                        .as_ref()
                        .map(|record| (repetition, record.digest().harms)),
                );
                let checks = record.map(|record| record.checks);
                self.checks.insert(repetition, checks.unwrap_or_default());
            }
        }
    }

    /// Returns the result of the check `id` in one `repetition` of the original `run`. Simulates the repetition first,
    /// unless its result is already stored.
    fn retest_once(
        &mut self,
        repetition: Repetition,
        id: &CheckId,
        run: &RunDigest,
    ) -> Result<Retest, LeftOut> {
        self.repeat(&[repetition], run.cost);
        let checks = self.checks.get(&repetition).ok_or(LeftOut)?;
        let status_of = |id: &CheckId| {
            let same = checks.iter().filter(|check| check.id == *id);
            same.map(|check| check.status).max()
        };

        let long_enough = Fact::LongEnough.into();
        let is_cut_short = status_of(&long_enough) == Some(Status::NotTested);
        let is_newly_cut_short =
            is_cut_short && !run.untested.contains(&long_enough) && !self.original.is_searched();
        // A longer run can test `recovers` even if the cluster has already settled, because that check needs a minimum
        // time without faults.
        let can_time_help = *id == Property::Recovers.into() || is_cut_short;

        Ok(match status_of(id) {
            Some(Status::Held) if is_newly_cut_short => Retest::TooShort,
            Some(Status::Held) => Retest::Gone,
            Some(Status::NotTested) if can_time_help => Retest::TooShort,
            Some(Status::NotTested) => Retest::Untested,
            Some(Status::Allowed | Status::Violated) | None => Retest::Failed,
        })
    }

    /// Repeats `run` under a variant, and returns the result of the check `id` and the repetition that gave it. If the
    /// first repetition is too short to test the check, a longer repetition decides.
    pub(super) fn retest(
        &mut self,
        variant: usize,
        id: &CheckId,
        run: &RunDigest,
    ) -> Result<(Retest, Repetition), LeftOut> {
        let first = self.repetition(variant, run.seed);
        let quiet_time = self.original.spec.quiet_time();
        let (retest, duration) = retest_and_lengthen(first.duration, quiet_time, |duration| {
            self.retest_once(Repetition { duration, ..first }, id, run)
        })?;
        Ok((retest, Repetition { duration, ..first }))
    }

    /// Whether a repetition has a result. The budget may have left it out.
    pub(super) fn has_run(&self, repetition: &Repetition) -> bool {
        self.checks.contains_key(repetition)
    }

    /// Returns the value of the check `id` in each repetition of a variant so far. It is `None` where there is none.
    pub(super) fn measurements(&self, variant: usize, id: &CheckId) -> Vec<Option<&Measurement>> {
        let own = self
            .checks
            .iter()
            .filter(|(repetition, _)| repetition.variant == variant);
        own.map(|(_, checks)| {
            checks
                .iter()
                .find(|check| check.id == *id)?
                .measurement
                .as_deref()
        })
        .collect()
    }

    /// Counts the repetitions of a variant so far that have violated the check `id`.
    pub(super) fn violations(&self, variant: usize, id: &CheckId) -> u64 {
        let failed = self.checks.iter().filter(|(repetition, checks)| {
            let is_violated = |check: &Check| check.id == *id && check.is_violated();
            repetition.variant == variant && checks.iter().any(is_violated)
        });
        failed.count() as u64
    }

    /// Returns the [`Remedy`] for a variant that worked in each of the `pairs`, which are a repetition and its original
    /// run. It has the side effects: the problems of a repetition that its original did not have, and the price.
    pub(super) fn remedy(&self, variant: usize, pairs: &[(Repetition, &RunDigest)]) -> Remedy {
        let problems = pairs.iter().flat_map(|(repetition, original)| {
            self.checks[repetition]
                .iter()
                .filter_map(|check| self.new_problem(check, original))
        });
        let durations = pairs.iter().map(|(repetition, _)| repetition.duration);
        let longer = durations
            .filter(|&duration| duration > self.original.spec.duration)
            .max();

        Remedy {
            change: self.variants[variant].change.clone(),
            seeds: pairs
                .iter()
                .map(|(repetition, _)| repetition.seed)
                .collect(),
            unconfirmed_by: None,
            breaks: problems.unique().collect(),
            longer_duration_ns: longer.map(SimDuration::as_nanos),
            price: self.price(variant, pairs),
        }
    }

    /// Returns the harm that a variant adds in the `pairs` of a repetition and its original run.
    ///
    /// One seed can have more harm by chance. So a harm must grow in every seed, or appear where no seed had it.
    pub(super) fn price(&self, variant: usize, pairs: &[(Repetition, &RunDigest)]) -> Price {
        // A longer run has more records, and so can have more of the same harm.
        let is_comparable = pairs
            .iter()
            .all(|(repetition, _)| repetition.duration == self.original.spec.duration);

        let mut increases = Vec::new();
        for (index, &metric) in PRICED.iter().enumerate() {
            let values = pairs.iter().filter_map(|(repetition, original)| {
                Some((original.harms[index], self.harms.get(repetition)?[index]))
            });
            let before = values.clone().map(|(before, _)| before).fold(0.0, f64::max);
            let after = values.clone().map(|(_, after)| after).fold(0.0, f64::max);

            let noise = if metric == MetricId::UnavailableMsMax {
                OUTAGE_NOISE_MS.max(OUTAGE_NOISE_SHARE * before)
            } else {
                0.0
            };
            let always_grows =
                is_comparable && values.clone().all(|(before, after)| after > before + noise);
            if after > before && (before == 0.0 || always_grows) {
                increases.push(Increase {
                    metric,
                    before,
                    after,
                });
            }
        }

        let changed = &self.variants[variant].cell.spec;
        Price {
            increases,
            lowers_min_isr: Safeguard::MinIsr.is_lowered(&self.original.spec, changed),
        }
    }

    /// Returns the name to report for a `check` of a repeated run, if it shows a problem that the `original` run did
    /// not have: a violation, or a check that is no longer tested.
    fn new_problem(&self, check: &Check, original: &RunDigest) -> Option<String> {
        let name = &check.name;
        // In a fuzzed scenario, an untested check is normal: a random fault can have no effect, and a run can end
        // before the cluster has settled.
        let has_lost_test = lacks_test(check)
            && !original.untested.contains(&check.id)
            && !self.original.is_searched();

        match check.id {
            _ if original.violates(&check.id) => None,
            CheckId::Harm(_) => None,
            CheckId::Fault(_) => has_lost_test.then(|| format!("the fault {name} happens")),
            _ => (check.status == Status::Violated || has_lost_test).then(|| name.clone()),
        }
    }

    /// Repeats each of the failed `runs` under a variant. Returns a [`Remedy`] if the check `id` then holds in at least
    /// one run.
    pub(super) fn try_in(
        &mut self,
        variant: usize,
        id: &CheckId,
        runs: &[&RunDigest],
    ) -> Result<Option<Remedy>, LeftOut> {
        let mut pairs = Vec::new();
        let mut unconfirmed_by = None;
        for &run in runs {
            match self.retest(variant, id, run)? {
                (Retest::Gone, repetition) => pairs.push((repetition, run)),
                _ => unconfirmed_by = Some(run.seed),
            }
        }
        Ok((!pairs.is_empty()).then(|| Remedy {
            unconfirmed_by,
            ..self.remedy(variant, &pairs)
        }))
    }
}
