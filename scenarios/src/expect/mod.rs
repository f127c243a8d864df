//! The `[[expect]]` tables, and whether they held.

mod evaluate;
mod observer;
mod state;

pub use evaluate::Verdict;
pub(crate) use evaluate::{Length, evaluate};
pub use observer::ExpectationObserver;
pub(crate) use state::{Subject, Value};

use isrlab_sim::cluster::MetricValue;
use isrlab_sim::cluster::metric::Metric;
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::history::{Cause, Violation};
use isrlab_sim::properties::Property;
use isrlab_sim::protocol::Profile;

use crate::source::Span;
use crate::sweep::Cells;

/// The share of a cell's runs in which an expectation must hold.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct ShareRule {
    /// The share of all possible runs, from 0 to 1.
    pub share: f64,
    /// The probability that each bound of the share is right, from 0.5 to below 1.
    pub confidence: f64,
}

#[derive(Clone, Debug)]
pub struct Expectation {
    /// Its number among the tables of the file, from 0.
    pub(crate) index: usize,
    /// Whether it is about this run. One about certain cells of a sweep is not about a replay.
    pub(crate) judged: bool,
    pub(crate) cells: Cells,
    pub(crate) share: Option<ShareRule>,
    pub(crate) that: String,
    /// `None`: every profile.
    pub(crate) under: Option<Vec<Profile>>,
    pub(crate) given_faults: Vec<String>,
    pub(crate) check: Check,
    pub(crate) span: Span,
}

impl Expectation {
    /// The expectation as a sentence.
    pub fn that(&self) -> &str {
        &self.that
    }

    /// Its number among the `[[expect]]` tables, from 0.
    pub fn index(&self) -> usize {
        self.index
    }

    /// Whether it names cells of a sweep by conditions, so that it never applies to a replay.
    pub fn is_only_for_sweeps(&self) -> bool {
        matches!(self.cells, Cells::Where(_))
    }

    /// Explains why it applies to none of the runs under `profiles`, as a clause.
    pub fn skip_reason(&self, profiles: &[Profile]) -> String {
        match &self.under {
            Some(under) if !profiles.iter().any(|profile| self.is_under(profile)) => {
                let names: Vec<&str> = under.iter().map(|profile| profile.name).collect();
                format!("no run uses {}", names.join(" or "))
            }
            _ if self.is_only_for_sweeps() => "no cell meets the conditions in `cells`".to_owned(),
            _ => "no run has the cluster as written in the scenario file".to_owned(),
        }
    }

    /// Whether it is about a profile, in the cells that it applies to.
    pub fn is_under(&self, profile: &Profile) -> bool {
        self.under.as_ref().is_none_or(|under| under.iter().any(|own| own.name == profile.name))
    }

    /// Whether it expects a violation: by the name of its property, or, if the settings allow the loss, by a
    /// positive lower bound on `records_lost`.
    pub(crate) fn expects(&self, violation: &Violation) -> bool {
        match &self.check {
            Check::Violates { property, cause } => {
                *property == violation.property && cause.is_none_or(|cause| cause == violation.cause)
            }
            Check::Metric { metric, bounds, .. } => {
                let expects_loss =
                    metric.name == "records_lost" && bounds.least.is_some_and(|least| least.as_f64() > 0.0);
                expects_loss && violation.allowed_by.is_some()
            }
            _ => false,
        }
    }

    /// The share of runs in which it must hold; all if `None`.
    pub fn share(&self) -> Option<ShareRule> {
        self.share
    }

    /// Whether the run must be sampled for it.
    pub fn needs_samples(&self) -> bool {
        self.judged && matches!(self.check, Check::State { subject: Subject::Partition { .. }, .. })
    }

    /// Whether it must hold under a profile.
    pub fn applies_to(&self, profile: &Profile) -> bool {
        self.judged && self.is_under(profile)
    }
}

#[derive(Clone, Debug)]
pub(crate) enum Check {
    /// The expectation does not apply to this cluster, so its check was not read.
    Unread,
    /// A metric of the run, or of one topic: its name and number.
    Metric { metric: &'static Metric, topic: Option<(String, usize)>, bounds: Bounds },
    /// A property is violated, with this cause if one is given.
    Violates { property: Property, cause: Option<Cause> },
    /// The times at which a replica, or any replica, left or joined an ISR.
    IsrTimes {
        /// `orders-0`.
        partition: String,
        /// Counted through all topics.
        global_partition: usize,
        broker: Option<i32>,
        shrinks: Option<Vec<SimTime>>,
        expands: Option<Vec<SimTime>>,
        within: SimDuration,
    },
    /// Who led a partition, and when that changed.
    Leaders {
        partition: String,
        global_partition: usize,
        /// The leader at the start of the run.
        first: i32,
        /// An unknown number stands for no leader.
        leaders: Option<Vec<Value>>,
        changes: Option<Vec<SimTime>>,
        within: SimDuration,
    },
    /// The state of a partition, a mirror or a share group at a sampling time: keys of the
    /// expectation and the value of each.
    State { subject: Subject, at: SimTime, wanted: Vec<(&'static str, Value)> },
}

/// The smallest and largest value of a metric, in its unit.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Bounds {
    pub least: Option<MetricValue>,
    pub most: Option<MetricValue>,
}
