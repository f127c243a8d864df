//! The conclusions that a run with a coarse load (`load.scale`) allows about the exact run.
//!
//! Fewer requests miss races, and leave most partitions idle at any moment. So such a run can show
//! that a problem exists, but rarely that it does not.

use super::RunSummary;
use crate::interval::{INFINITY, Interval};
use crate::properties::Property;
use crate::spec::ClusterSpec;

/// Whether a run simulated every send.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Load {
    /// No producer merged its sends.
    #[default]
    Exact,
    /// At least one producer did.
    Coarse {
        /// Whether the ISR rule depends on the size or the rate of requests.
        distorts_isr: bool,
    },
}

impl Load {
    /// The reason why a check was not tested, as a clause.
    pub const NOT_TESTED: &str =
        "a coarse load distorts this; for an exact run, add --set load.scale=1";

    pub(crate) fn of(spec: &ClusterSpec) -> Self {
        match spec.load_scale() {
            1 => Load::Exact,
            _ => Load::Coarse {
                distorts_isr: spec.profile.isr_depends_on_requests(),
            },
        }
    }

    /// Whether a property that held counts as tested. With a coarse load, it must not depend on the records in flight.
    pub fn tests(self, property: Property) -> bool {
        use Property::*;
        let Load::Coarse { distorts_isr } = self else {
            return true;
        };
        match property {
            IsrContainsLeader
            | IsrWithinReplicas
            | OneLeaderPerEpoch
            | FencedNotInIsr
            | IsrAndElrDisjoint
            | CurrentPartitionEpoch
            | ReassignedInSync
            | ReassignedToTarget => true,
            Recovers => !distorts_isr,
            // A self-check is about the run as it was simulated.
            _ => property.is_self_check(),
        }
    }
}

/// How much of a metric a coarse load keeps. If in doubt, choose `Distorted`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IfCoarse {
    /// The value is exact.
    Kept,
    /// The value is within 10 %.
    Close,
    /// A time to copy data, within 10 % and a second. Distorted if it is 0, or if the ISR is distorted.
    Recovery,
    /// A time that is at least as long as a partition was impaired, less 10 % and a second.
    Outage,
    /// A value above 0 shows that this happens, but not how much. 0 shows nothing.
    Occurs,
    /// Like `Occurs`, unless the ISR is distorted.
    OccursInIsr,
    /// The value shows nothing.
    Distorted,
}

impl IfCoarse {
    /// Returns the values that an exact run could have, if this run has `seen`. Times are in nanoseconds.
    pub fn widen(self, seen: Interval, summary: &RunSummary) -> Interval {
        /// The longest time for which a producer collects records.
        const GAP_NS: i128 = 1_000_000_000;
        let Load::Coarse { distorts_isr } = summary.exercised.load else {
            return seen;
        };
        let Interval(low, high) = seen;
        let below = |value: i128, gap: i128| (value - value / 10 - gap).max(1);
        let around = |gap| Interval(below(low, gap), high.saturating_add(high / 10 + gap));
        match self {
            Self::Kept => seen,
            _ if low <= 0 => Interval::UNKNOWN,
            Self::Recovery | Self::OccursInIsr if distorts_isr => Interval::UNKNOWN,
            Self::Close => around(0),
            Self::Recovery => around(GAP_NS),
            Self::Outage => match summary.history.outages.impaired.longest().as_nanos() {
                0 => Interval::UNKNOWN,
                impaired => Interval(below(low.min(impaired.into()), GAP_NS), INFINITY),
            },
            Self::Occurs | Self::OccursInIsr => Interval(1, INFINITY),
            Self::Distorted => Interval::UNKNOWN,
        }
    }
}
