//! Expectations: the checks of `[[expect]]` tables, the observer that collects their data during a
//! run, and their verdicts.
//!
//! A cell of a sweep is one combination of varied values under one profile. It runs once per seed.

mod evaluate;
mod observer;
mod state;

pub use evaluate::Verdict;
pub(crate) use evaluate::{RunLength, evaluate};
use isrlab_sim::cluster::MetricValue;
use isrlab_sim::cluster::metric::Metric;
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::history::{Cause, Violation};
use isrlab_sim::properties::Property;
use isrlab_sim::protocol::Profile;
pub use observer::ExpectationObserver;
pub(crate) use state::{State, StateValue, Subject};

use crate::source::Span;
use crate::sweep::Cells;

/// One checked `[[expect]]` table.
#[derive(Clone, Debug)]
pub struct Expectation {
    pub(crate) index: usize,
    /// Whether the replay or sweep cell that the scenario was loaded for is among `cells`.
    pub(crate) in_scope: bool,
    pub(crate) cells: Cells,
    /// The expectation as a sentence.
    pub(crate) that: String,
    /// The profiles that it applies to; `None` for every profile.
    pub(crate) under: Option<Vec<Profile>>,
    /// The names of the faults that must happen for the expectation to count as tested.
    pub(crate) given_faults: Vec<String>,
    pub(crate) metric: Option<&'static Metric>,
    pub(crate) check: Check,
    pub(crate) span: Span,
}

impl Expectation {
    /// Returns the value of `that`: the expectation as a sentence.
    pub fn that(&self) -> &str {
        &self.that
    }

    /// Returns its index among the `[[expect]]` tables, from 0.
    pub fn index(&self) -> usize {
        self.index
    }

    /// Returns the metric that it limits, also if it is about other cells of a sweep.
    pub fn metric(&self) -> Option<&'static Metric> {
        self.metric
    }

    /// Returns the lowest and the highest value that it allows for a metric of the whole cluster. An open end is infinite.
    pub fn bounds(&self, metric: &str) -> Option<(f64, f64)> {
        match &self.check {
            Check::Metric(check) if check.metric.name == metric && check.topic.is_none() => Some((
                check.min.map_or(f64::NEG_INFINITY, |it| it.as_f64()),
                check.max.map_or(f64::INFINITY, |it| it.as_f64()),
            )),
            _ => None,
        }
    }

    /// Whether it selects sweep cells by conditions, so that it never applies to a replay.
    pub fn is_only_for_sweeps(&self) -> bool {
        matches!(self.cells, Cells::Where(_))
    }

    /// Explains why it applies to none of the runs under `profiles`, as a clause.
    pub fn skip_reason(&self, profiles: &[Profile]) -> String {
        match &self.under {
            Some(under) if !profiles.iter().any(|profile| self.is_under(profile)) => {
                let names: Vec<&str> = under.iter().map(|profile| profile.name()).collect();
                format!("no run uses {}", names.join(" or "))
            }
            _ if self.is_only_for_sweeps() => "no cell meets the conditions in `cells`".to_owned(),
            _ => "no run has the cluster as written in the scenario file".to_owned(),
        }
    }

    /// Whether `under` includes the profile. Unlike [`Expectation::applies_to`], this ignores `cells`.
    pub fn is_under(&self, profile: &Profile) -> bool {
        self.under
            .as_ref()
            .is_none_or(|under| under.iter().any(|listed| listed.name() == profile.name()))
    }

    /// Whether it expects a violation. It must name the property; for a loss that the settings
    /// allow, a positive lower bound on `records_lost` is enough.
    pub(crate) fn expects(&self, violation: &Violation) -> bool {
        match &self.check {
            Check::Violates { property, cause } => {
                *property == violation.property
                    && cause.is_none_or(|cause| cause == violation.cause)
            }
            Check::Metric(MetricCheck {
                metric,
                min: Some(min),
                ..
            }) => {
                metric.name == "records_lost"
                    && min.as_f64() > 0.0
                    && violation.allowed_by.is_some()
            }
            _ => false,
        }
    }

    /// Returns the property in `violates` and the time in `when`, if it has both.
    pub fn violation_at(&self) -> Option<(&str, SimTime)> {
        let Check::State(check) = &self.check else {
            return None;
        };
        check.expected.iter().find_map(|entry| match entry {
            ("violates", StateValue::Name(name)) if name != "nothing" => {
                Some((name.as_str(), check.at))
            }
            _ => None,
        })
    }

    /// Whether the run must sample its partitions for this expectation.
    pub fn needs_samples(&self) -> bool {
        self.in_scope
            && matches!(
                self.check,
                Check::State(StateCheck {
                    subject: Subject::Partition(_),
                    ..
                })
            )
    }

    /// Whether it must hold in this replay or sweep cell under the profile.
    pub fn applies_to(&self, profile: &Profile) -> bool {
        self.in_scope && self.is_under(profile)
    }
}

#[derive(Clone, Debug)]
pub(crate) enum Check {
    /// The expectation is about other sweep cells, so its check was not resolved.
    OutOfScope,
    Metric(MetricCheck),
    Violates {
        property: Property,
        cause: Option<Cause>,
    },
    /// Has the name of an `[[invariant]]`.
    ViolatesInvariant(String),
    Isr(IsrCheck),
    Leaders(LeaderCheck),
    State(StateCheck),
}

/// Inclusive bounds on a metric. At least one of `min` and `max` is set.
#[derive(Clone, Debug)]
pub(crate) struct MetricCheck {
    pub metric: &'static Metric,
    /// The name and index of the topic; `None` for the whole cluster.
    pub topic: Option<(String, usize)>,
    pub min: Option<MetricValue>,
    pub max: Option<MetricValue>,
}

/// The times at which replicas leave and join an ISR. `within` is the tolerance for each time.
#[derive(Clone, Debug)]
pub(crate) struct IsrCheck {
    pub partition: Partition,
    /// `None` stands for all replicas.
    pub broker: Option<i32>,
    /// `None` is not checked, and an empty list means never. The same holds for `expands`.
    pub shrinks: Option<Vec<SimTime>>,
    pub expands: Option<Vec<SimTime>>,
    pub within: SimDuration,
}

/// The leaders of a partition, and the times at which they change.
#[derive(Clone, Debug)]
pub(crate) struct LeaderCheck {
    pub partition: Partition,
    /// The id of the broker that leads at the start of the run.
    pub first_leader: i32,
    /// An element is `None` while the partition has no leader.
    pub leaders: Option<Vec<Option<i32>>>,
    pub changes: Option<Vec<SimTime>>,
    pub within: SimDuration,
}

/// The state of a partition, a mirror or a share group in one sample.
#[derive(Clone, Debug)]
pub(crate) struct StateCheck {
    pub subject: Subject,
    pub at: SimTime,
    pub expected: State,
}

#[derive(Clone, Debug)]
pub(crate) struct Partition {
    /// Such as `orders-0`.
    pub name: String,
    /// The cluster-wide partition index.
    pub index: usize,
}
