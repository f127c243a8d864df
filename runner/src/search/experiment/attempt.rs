//! Finds the change that helped most, for a failed expectation that no change makes hold in every seed.
//!
//! For example, the default session timeout cuts an outage from 32 s to 9 s, but a few seeds still exceed 10 s.

use isrlab_scenarios::{Measurement, Side};
use itertools::Itertools;

use super::repetitions::Experiment;
use super::settings::{UsersChanges, median};
use crate::execution::budget::LeftOut;
use crate::execution::digest::RunDigest;
use crate::{Check, CheckId};
use isrlab_verdicts::{BestAttempt, Explanation};

/// The number of seeds on each side of the comparison. If a change has no effect, its six values are all better than
/// six others with a probability of 1 in 924.
const SEEDS: usize = 6;

/// The values of one expectation without any change.
struct Baseline<'a> {
    id: &'a CheckId,
    /// Has the unit and the limits.
    quoted: &'a Measurement,
    /// The runs that each change repeats.
    runs: Vec<&'a RunDigest>,
    /// The median of the failed runs.
    median: f64,
    /// The lowest [`excess`] of all runs, also of those that passed.
    best_excess: f64,
}

impl Experiment<'_, '_> {
    /// Returns the setting that brings the value of `check` closest to its limit, unless chance can explain that or it
    /// helps too little. The check failed in `runs`, and `explanation` has the results so far.
    pub(super) fn best_attempt(
        &mut self,
        changes: &UsersChanges,
        check: &Check,
        runs: &[RunDigest],
        explanation: &Explanation,
    ) -> Result<Option<BestAttempt>, LeftOut> {
        let Some(baseline) = self.baseline(changes, check, runs) else {
            return Ok(None);
        };

        let mut attempts = Vec::new();
        for &variant in &changes.variants {
            let change = &self.variants[variant].change;
            // A change with which the check held already has a line of its own.
            let has_line = explanation
                .holds_with
                .iter()
                .any(|remedy| remedy.change == *change);
            if change.is_setting() && !has_line {
                attempts.extend(self.attempt(variant, &baseline)?);
            }
        }

        let excess_of = |attempt: &BestAttempt| excess(baseline.quoted, attempt.after.value);
        Ok(attempts
            .into_iter()
            .min_by(|one, other| excess_of(one).total_cmp(&excess_of(other))))
    }

    /// Returns `None` unless at least [`SEEDS`] seeds have run, and each has a value.
    fn baseline<'a>(
        &self,
        changes: &'a UsersChanges,
        check: &'a Check,
        runs: &'a [RunDigest],
    ) -> Option<Baseline<'a>> {
        let (index, quoted) = self.single_value(check)?;
        let all = runs
            .iter()
            .chain(&changes.sample)
            .unique_by(|run| run.seed)
            .collect_vec();
        let values: Vec<f64> = all
            .iter()
            .map(|run| run.value(index, quoted))
            .collect::<Option<_>>()?;

        let excesses = values.iter().map(|&value| excess(quoted, value));
        let failed = all
            .iter()
            .zip(&values)
            .filter(|(run, _)| run.violates(&check.id));
        Some(Baseline {
            id: &check.id,
            quoted,
            median: median(failed.map(|(_, &value)| value).collect())?,
            best_excess: excesses.fold(f64::INFINITY, f64::min),
            runs: all.get(..SEEDS)?.to_vec(),
        })
    }

    /// Repeats the runs of a baseline under one variant. Returns `None` unless that clearly helps, and drops no records.
    fn attempt(
        &mut self,
        variant: usize,
        baseline: &Baseline<'_>,
    ) -> Result<Option<BestAttempt>, LeftOut> {
        // The first failed run was already repeated, and rules out most changes.
        if self.better_values(variant, baseline).is_none() {
            return Ok(None);
        }

        let pairs = baseline
            .runs
            .iter()
            .map(|&run| (self.repetition(variant, run.seed), run))
            .collect_vec();
        let repetitions = pairs
            .iter()
            .map(|&(repetition, _)| repetition)
            .collect_vec();
        self.repeat(&repetitions, baseline.runs[0].cost);
        if !repetitions
            .iter()
            .all(|repetition| self.has_run(repetition))
        {
            return Err(LeftOut);
        }

        let values = self.better_values(variant, baseline).unwrap_or_default();
        let runs = values.len() as u64;
        let Some(after) = median(values) else {
            return Ok(None);
        };

        let quoted = baseline.quoted;
        let closes_half = excess(quoted, after) <= excess(quoted, baseline.median) / 2.0;
        let price = self.price(variant, &pairs);
        Ok(
            (closes_half && !price.drops_records()).then(|| BestAttempt {
                change: self.variants[variant].change.clone(),
                runs,
                runs_failed: self.violations(variant, baseline.id),
                before: Measurement {
                    value: baseline.median,
                    ..quoted.clone()
                },
                after: Measurement {
                    value: after,
                    is_lower_bound: false,
                    ..quoted.clone()
                },
                price,
            }),
        )
    }

    /// Returns the values of a variant so far, if each is exact and better than every value of the baseline.
    fn better_values(&self, variant: usize, baseline: &Baseline<'_>) -> Option<Vec<f64>> {
        let quoted = baseline.quoted;
        let better_value = |measurement: Option<&Measurement>| {
            let exact = measurement.filter(|measurement| !measurement.is_lower_bound)?;
            let value = quoted.in_own_unit(exact.base_value());
            (excess(quoted, value) < baseline.best_excess).then_some(value)
        };
        let measurements = self.measurements(variant, baseline.id);
        measurements.into_iter().map(better_value).collect()
    }
}

/// Returns how far a value is beyond the limits of `quoted`, in their unit. It is negative within the limits.
fn excess(quoted: &Measurement, value: f64) -> f64 {
    let below = quoted.limits[0] - value;
    let above = value - quoted.limits[quoted.limits.len() - 1];
    match quoted.side {
        Side::Upper => above,
        Side::Lower => below,
        Side::Both => above.max(below),
    }
}
