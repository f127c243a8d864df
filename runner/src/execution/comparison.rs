//! Paired differences between the profiles of a sweep.
//!
//! The first profile is the *baseline*. A *pair* is a run of another profile and the baseline's run with the same
//! varied values and the same seed.

use std::collections::BTreeMap;

use serde::{Serialize, Serializer};
use serde_json::json;

use crate::execution::estimates::{Contrast, Difference, Pairs};
use crate::{RunRecord, Statistic};

/// One profile against the baseline, with one value of each varied key.
#[derive(Clone, Debug, Serialize)]
pub struct ProfileComparison {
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
pub(super) fn serialize_metrics<S: Serializer>(
    metrics: &BTreeMap<Statistic, Pairs>,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    let entries = metrics.iter().map(|(metric, pairs)| {
        let difference = pairs.estimate(*metric, Contrast::Runs);
        let statistics = json!({
            "pairs": pairs.difference.count(),
            "baseline_mean": pairs.from.mean(),
            "profile_mean": pairs.to.mean(),
            "difference": pairs.difference.mean(),
            "interval_95": difference.interval,
            "result": difference.direction.name(),
        });
        (metric.name(), statistics)
    });
    serializer.collect_map(entries.into_iter().collect::<BTreeMap<_, _>>())
}

impl ProfileComparison {
    /// Returns the pairs in which both runs have a value of `metric`. There may be none.
    pub fn metric(&self, metric: Statistic) -> Pairs {
        self.metrics.get(&metric).copied().unwrap_or_default()
    }

    /// Returns the profile's mean difference from the baseline.
    pub fn difference(&self, metric: Statistic) -> Difference {
        self.metric(metric).estimate(metric, Contrast::Runs)
    }

    /// Adds a pair of runs to each metric that has a value in both.
    pub(crate) fn add(&mut self, baseline: &RunRecord, other: &RunRecord) {
        for (metric, value) in other.values() {
            if let Some(baseline_value) = baseline.statistic(metric) {
                self.metrics.entry(metric).or_default().add_within([
                    (baseline_value, baseline.possible(metric)),
                    (value, other.possible(metric)),
                ]);
            }
        }
    }
}
