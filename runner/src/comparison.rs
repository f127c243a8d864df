//! Paired differences between the profiles of a sweep.
//!
//! The first profile is the *baseline*. A *pair* is a run of another profile and the baseline's run with the same
//! varied values and the same seed.

use std::collections::BTreeMap;

use serde::{Serialize, Serializer};
use serde_json::json;

use crate::parts::Reader;
use crate::results::trim_metrics;
use crate::stats::Pairs;
use crate::{Parts, Results, RunError, RunRecord, Statistic};

/// One profile against the baseline, with one value of each varied key.
#[derive(Clone, Debug, Serialize)]
pub struct Comparison {
    /// The number of the profile's cell. Its runs are those of its [source](crate::Plan::source).
    #[serde(skip)]
    pub cell: usize,
    /// The name of the compared profile.
    pub profile: String,
    /// The name of the first profile.
    pub baseline: String,
    /// The value of each varied key.
    pub settings: BTreeMap<String, String>,
    /// Each metric that has a value in both runs of some pair.
    #[serde(serialize_with = "serialize_metrics")]
    pub metrics: BTreeMap<Statistic, Pairs>,
}

/// Writes the statistics of each metric, sorted by the metric's name.
fn serialize_metrics<S: Serializer>(
    metrics: &BTreeMap<Statistic, Pairs>,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    let entries = metrics.iter().map(|(metric, pairs)| {
        let statistics = json!({
            "pairs": pairs.difference.count(),
            "baseline_mean": pairs.baseline.mean(),
            "profile_mean": pairs.profile.mean(),
            "difference": pairs.difference.mean(),
            "interval_95": pairs.interval(),
            "result": pairs.direction().name(),
        });
        (metric.name(), statistics)
    });
    serializer.collect_map(BTreeMap::from_iter(entries))
}

impl Comparison {
    /// Returns the pairs in which both runs have a value of `metric`. There may be none.
    pub fn metric(&self, metric: Statistic) -> Pairs {
        self.metrics.get(&metric).copied().unwrap_or_default()
    }

    /// Adds a pair of runs to each metric that has a value in both.
    fn add(&mut self, baseline: &RunRecord, other: &RunRecord) {
        for (metric, value) in other.values() {
            if let Some(baseline_value) = baseline.statistic(metric) {
                self.metrics
                    .entry(metric)
                    .or_default()
                    .add(baseline_value, value);
            }
        }
    }
}

impl Results {
    /// Fills [`differences`](Self::differences) from the finished pairs. It holds two parts in memory at a time.
    ///
    /// `write` gets each comparison with all its metrics, of which a large sweep then keeps only some.
    ///
    /// # Errors
    /// If a part cannot be read, or `write` fails.
    pub fn compare(
        &mut self,
        parts: &Parts<'_>,
        mut write: impl FnMut(&Comparison) -> Result<(), RunError>,
    ) -> Result<(), RunError> {
        let plan = &self.plan;
        let mut baselines = Reader::new(parts);
        let mut others = Reader::new(parts);

        for cell in 0..plan.cells() {
            // The cells with the same varied values are consecutive, in the order of the profiles.
            let baseline = cell - cell % plan.profiles.len();
            if cell == baseline || self.cell(cell).is_none() {
                continue;
            }

            let settings = plan.point(cell).into_iter().map(|(axis, value)| {
                (
                    axis.key().to_owned(),
                    axis.values()[value].text().to_owned(),
                )
            });
            let mut comparison = Comparison {
                cell,
                profile: plan.profile(cell).name().to_owned(),
                baseline: plan.profile(baseline).name().to_owned(),
                settings: settings.collect(),
                metrics: BTreeMap::new(),
            };

            for (baseline_run, run) in plan.runs_of(baseline).zip(plan.runs_of(cell)) {
                let baseline_record = baselines.get(baseline_run)?;
                let record = others.get(run)?;
                if let Some(baseline_record) = baseline_record
                    && let Some(record) = record
                {
                    comparison.add(baseline_record, record);
                }
            }

            write(&comparison)?;
            trim_metrics(plan, &mut comparison.metrics);
            self.differences.push(comparison);
        }
        Ok(())
    }
}
