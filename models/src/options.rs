//! The choice of a model, with its options.
//!
//! Each model has a struct of options. An empty field selects the default, so `Default` gives the model's *survey*:
//! its default searches, which must give their stored results. Any option but `all` makes the check a *selection*,
//! whose models must keep their guarantees.

use crate::check::ModelFamily;
use crate::cluster::{self, ClusterOptions};
use crate::definitions::Definitions;
use crate::isr::{self, IsrOptions};
use crate::lag::LagOptions;
use crate::mirror_lag;
use crate::replication::{self, ReplicationOptions};
use crate::share_lag::{self, ShareLagOptions};
use crate::timestamps::{self, TimestampOptions};

/// A family of models, with the options that select some of them.
#[derive(Clone, Debug)]
pub enum ModelOptions {
    /// See [`isr`].
    Isr(IsrOptions),
    /// See [`cluster`].
    Cluster(ClusterOptions),
    /// See [`replication`].
    Replication(ReplicationOptions),
    /// See [`timestamps`].
    Timestamps(TimestampOptions),
    /// See [`mirror_lag`].
    MirrorLag(LagOptions),
    /// See [`share_lag`].
    ShareLag(ShareLagOptions),
}

impl ModelOptions {
    /// Returns the name and the question of the check.
    pub fn family(&self) -> &'static ModelFamily {
        match self {
            Self::Isr(_) => &isr::CHECK,
            Self::Cluster(_) => &cluster::CHECK,
            Self::Replication(_) => &replication::CHECK,
            Self::Timestamps(_) => &timestamps::CHECK,
            Self::MirrorLag(_) => &mirror_lag::CHECK,
            Self::ShareLag(_) => &share_lag::CHECK,
        }
    }

    /// Returns the user's rules, formulas and invariants; `None` if the model takes none.
    pub fn definitions(&self) -> Option<&Definitions> {
        match self {
            Self::Isr(options) => Some(&options.definitions),
            Self::MirrorLag(options) => Some(&options.definitions),
            Self::ShareLag(options) => Some(&options.lag.definitions),
            Self::Cluster(_) | Self::Replication(_) | Self::Timestamps(_) => None,
        }
    }

    /// Whether no option selects a profile, a rule, a condition or a bound.
    pub(crate) fn is_survey(&self) -> bool {
        match self {
            Self::Isr(options) => options.is_survey(),
            Self::Cluster(options) => options.is_survey(),
            Self::Replication(options) => options.is_survey(),
            Self::Timestamps(options) => options.is_survey(),
            Self::MirrorLag(options) => options.is_survey(),
            Self::ShareLag(options) => options.is_survey(),
        }
    }
}

/// Returns the `named` items once each, in the order of `all`. If none is named, it returns all.
pub(crate) fn chosen<T: Copy + PartialEq>(all: &[T], named: &[T]) -> Vec<T> {
    let is_chosen = |item: &T| named.is_empty() || named.contains(item);
    all.iter().copied().filter(is_chosen).collect()
}
