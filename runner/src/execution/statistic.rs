//! The quantities that a cell reports over its seeds: metrics, and proportions of runs.
//!
//! A *cell* is the runs that differ only in their seed. For example, its metric `isr_shrinks` counts the removals from
//! the ISR in each run. Its proportion `shrunk` is the *share* of runs, from 0 to 1, with at least one removal.

use std::str::FromStr;

use isrlab_scenarios::similar_metrics;
use isrlab_sim::summary::{METRICS, Metric, MetricId};

use crate::RunError;

/// The fraction of runs in which a metric is above 0. Its unit in tables is `share`.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Proportion {
    pub(crate) metric: MetricId,
    /// The name in `--plot` and in `cells.csv`.
    pub name: &'static str,
    /// The name in reports, in plain words.
    pub label: &'static str,
    /// The event that is counted, as a clause.
    pub doc: &'static str,
}

const FLAPPED: Proportion = Proportion {
    metric: MetricId::IsrFlaps,
    name: "flapped",
    label: "runs with a flap",
    doc: "a removed replica returned to the ISR.",
};

const SHRUNK: Proportion = Proportion {
    metric: MetricId::IsrShrinks,
    name: "shrunk",
    label: "runs with a removal",
    doc: "a replica was removed from the ISR.",
};

/// The proportions that a sweep reports for each cell.
pub static PROPORTIONS: [Proportion; 5] = [
    FLAPPED,
    SHRUNK,
    Proportion {
        metric: MetricId::UnderMinIsrMs,
        name: "under_min_isr",
        label: "runs below min ISR",
        doc: "a partition had fewer in-sync replicas than `min.insync.replicas`.",
    },
    Proportion {
        metric: MetricId::HwStalls,
        name: "hw_stalled",
        label: "runs with a commit stall",
        doc: "a high watermark stood still below the log end for more than a second.",
    },
    Proportion {
        metric: MetricId::RequestsFailed,
        name: "requests_lost",
        label: "runs with a failed request",
        doc: "a producer gave up a request.",
    },
];

/// A row of `cells.csv`, and a value of `--plot`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Statistic {
    /// Each run counts with its value, if it has one.
    Metric(MetricId),
    /// Each run counts as 0 or 1.
    Share(&'static Proportion),
}

impl Statistic {
    /// The share of runs in which a removed replica returned to the ISR.
    pub const FLAPPED: Self = Self::Share(&FLAPPED);
    /// The share of runs in which a replica left the ISR.
    pub const SHRUNK: Self = Self::Share(&SHRUNK);

    pub(crate) fn all() -> impl Iterator<Item = Self> {
        let shares = PROPORTIONS.iter().map(Self::Share);
        shares.chain(METRICS.iter().map(|metric| metric.id.into()))
    }

    /// Returns its name in options and files.
    pub fn name(self) -> &'static str {
        match self {
            Self::Metric(id) => id.metric().name,
            Self::Share(share) => share.name,
        }
    }

    /// Returns the definition of the metric; `None` for a share of runs.
    pub fn metric(self) -> Option<&'static Metric> {
        match self {
            Self::Metric(id) => Some(id.metric()),
            Self::Share(_) => None,
        }
    }

    /// Whether it is a share of runs.
    pub fn is_share(self) -> bool {
        matches!(self, Self::Share(_))
    }
}

impl From<MetricId> for Statistic {
    fn from(id: MetricId) -> Self {
        Self::Metric(id)
    }
}

/// The error for an unknown name suggests similar ones.
impl FromStr for Statistic {
    type Err = RunError;

    fn from_str(name: &str) -> Result<Self, RunError> {
        let found = Self::all().find(|statistic| statistic.name() == name);
        found.ok_or_else(|| RunError::Refused(similar_metrics(name, Self::all().map(Self::name))))
    }
}
