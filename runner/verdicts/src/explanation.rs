//! Why a check failed: the changes with which it holds. The runner's experiments find them.

use isrlab_protocol::profile::Defect;
use isrlab_scenarios::{Measurement, SettingValue, Untried};
use isrlab_sim::event::Cause;
use isrlab_sim::summary::MetricId;
use serde::{Deserialize, Serialize};

use crate::harm::TOLERABLE;

/// The result of repeating a failed run with one thing changed at a time.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Explanation {
    /// The changes with which the check was tested and held.
    pub holds_with: Vec<Remedy>,
    /// The changes that did not help, or that helped only by chance.
    pub fails_with: Vec<RunDifference>,
    /// The change that helped most, if none is a remedy and chance cannot explain its effect.
    pub best_attempt: Option<BestAttempt>,
    /// The settings of the user that were not changed, each with the reason.
    pub untried: Vec<Untried>,
    /// The bugs that occurred in the failed run, if a repetition with their fixes could not test the check.
    pub unconfirmed_bugs: Vec<Defect>,
    /// Whether a change helped in the failed run, but too few seeds failed to rule out chance.
    pub needs_more_failures: bool,
    /// How often the check fails; set if a replay or a sweep has found no cause.
    pub sample: Option<SeedSample>,
    /// If runs were cut short: a duration in seconds with which none is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub enough_duration_s: Option<u64>,
    /// Whether the limit on repetitions, or an interrupt, left some out.
    pub has_left_out: bool,
}

/// The results of a check in consecutive seeds, without any change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SeedSample {
    /// The first of the seeds.
    pub first_seed: u64,
    /// The number of seeds: at least 2, and at most 50.
    pub runs: u64,
    /// The number of those seeds that the command itself did not run.
    pub runs_added: u64,
    /// The number of seeds in which the check failed.
    pub runs_failed: u64,
    /// Set if the check limits one metric, and each seed has a value.
    pub spread: Option<Spread>,
}

/// The values of an expectation in several seeds, in the unit of its limit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Spread {
    /// The median of all seeds.
    pub median: Measurement,
    /// The value that was furthest beyond the limit.
    pub worst: Measurement,
}

/// A change with which a failed check holds.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Remedy {
    /// The one difference from the failed run.
    pub change: RunDifference,
    /// The seeds with which it worked: one or two that had failed, or all seeds of the test against chance.
    pub seeds: Vec<u64>,
    /// The seed of another failed run, if the change did not help there.
    pub unconfirmed_by: Option<u64>,
    /// The names of the properties, invariants and expectations that are violated only with the change.
    pub breaks: Vec<String>,
    /// The length of the load in nanoseconds, if the check was tested only in a longer run.
    pub longer_duration_ns: Option<u64>,
    /// The harm that the change adds.
    pub price: Price,
}

/// A change that brings a failed expectation much closer to its limit, but does not make it hold in every seed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BestAttempt {
    /// The one difference from the failed runs.
    pub change: RunDifference,
    /// The number of seeds that ran with the change.
    pub runs: u64,
    /// The number of those seeds in which the check still failed.
    pub runs_failed: u64,
    /// The median of the failed runs without the change.
    pub before: Measurement,
    /// The median of the runs with the change.
    pub after: Measurement,
    /// The harm that the change adds.
    pub price: Price,
}

/// The harm that a change adds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Price {
    /// The harms that are higher in every seed, or that no seed had without the change.
    pub increases: Vec<Increase>,
    /// Whether the change lowers `min.insync.replicas`.
    pub lowers_min_isr: bool,
}

/// A harm that a change increases.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Increase {
    /// The metric that measures the harm.
    pub metric: MetricId,
    /// Its highest value among the seeds without the change, in the metric's unit.
    pub before: f64,
    /// Its highest value among the same seeds with the change.
    pub after: f64,
}

// The values come from integers, so none is NaN.
impl Eq for Increase {}

impl Price {
    /// Whether the change keeps more records from their readers, so that it is no remedy.
    pub fn drops_records(&self) -> bool {
        self.increases
            .iter()
            .any(|increase| !TOLERABLE.contains(&increase.metric))
    }
}

/// One difference between a run and its repetition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RunDifference {
    /// A setting has an earlier value. The fields are those of a [`Reversal`](isrlab_scenarios::Reversal).
    Setting {
        /// The name of the setting.
        key: String,
        /// The value that the user set.
        from: SettingValue,
        /// The earlier value, if it is known.
        to: Option<SettingValue>,
        /// Whether `to` is just a lower value, and neither an earlier value nor a default.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        is_lowered: bool,
        /// Whether `from` is in a file of `--properties`, so that `to` has no unit.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        is_property: bool,
    },
    /// The command lacks an override of a key that Kafka does not have, such as `link.producer.latency`.
    WithoutOverride {
        /// The key of the override.
        key: String,
        /// Its value, and the option that gave it.
        from: SettingValue,
    },
    /// The profile lacks the custom ISR rule of this name.
    WithoutRule(String),
    /// The profile lacks this defect, which the user added and no release of Kafka has.
    WithoutDefect(String),
    /// Some known bugs of Kafka are fixed.
    Fixes {
        /// The bugs; at least one.
        bugs: Vec<Defect>,
        /// The value for `--set fixed=`. It replaces the scenario's value, so it includes that.
        fixed: String,
    },
}

impl RunDifference {
    /// Whether it changes a value of the scenario, and not the code of Kafka.
    pub fn is_setting(&self) -> bool {
        matches!(
            self,
            RunDifference::Setting { .. } | RunDifference::WithoutOverride { .. }
        )
    }
}

impl Explanation {
    /// Returns the changes that helped in each run in which they were tried.
    pub fn confirmed(&self) -> impl Iterator<Item = &RunDifference> {
        let confirmed = self
            .holds_with
            .iter()
            .filter(|remedy| remedy.unconfirmed_by.is_none());
        confirmed.map(|remedy| &remedy.change)
    }

    /// Returns the changes that a user can follow.
    pub fn advice(&self) -> impl Iterator<Item = &RunDifference> {
        let advice = self.holds_with.iter().filter(|remedy| remedy.is_advice());
        advice.map(|remedy| &remedy.change)
    }
}

impl Remedy {
    /// Whether the change helped in each run in which it was tried, broke no other check, and dropped no more records.
    pub fn is_advice(&self) -> bool {
        self.unconfirmed_by.is_none() && self.breaks.is_empty() && !self.price.drops_records()
    }
}

/// Returns the page that describes a known bug, as a path in isrlab's repository. It may end with an anchor.
pub fn page_of(bug: Cause) -> String {
    let page = match bug {
        Cause::LastReplicaStanding => "findings/kip-966.md",
        Cause::Defect(Defect::Kafka4485) => "findings/isr.md",
        Cause::Defect(Defect::MinIsrOfPartition0) => {
            "bugs/leads.md#partition-0-caps-the-minimum-of-the-other-partitions"
        }
        Cause::Defect(Defect::LateProposal) => {
            "bugs/leads.md#an-isr-change-arrives-after-its-retry"
        }
        Cause::Defect(Defect::UnregisteredLeader) => {
            "bugs/leads.md#a-restarted-leader-commits-before-it-has-registered"
        }
        Cause::Defect(Defect::NewDiskClearsElr) => "bugs/new-disk-clears-elr.md",
        Cause::Defect(Defect::UnassignedIsrMember) => "bugs/index.md#with-zookeeper",
        Cause::Defect(defect) if Defect::WITH_PROPOSED_FIX.contains(&defect) => {
            &format!("bugs/{}.md", defect.name().to_lowercase())
        }
        Cause::Defect(_) => "reference/versions.md#known-bugs",
        _ => "reference/guarantees.md#all-guarantees-and-causes",
    };
    format!("docs/{page}")
}
