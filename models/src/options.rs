//! The choice of a model, with its options.
//!
//! Each model has a struct of options. An empty field selects the default, so `Default` gives the model's *survey*:
//! its default searches, which must give their stored results. Any option but `all` makes the check a *selection*,
//! whose models must keep their guarantees.

use crate::check::{CheckRequest, ModelCheckResults, ModelFamily, SearchProgress, search_spaces};
use crate::cluster::{self, ClusterOptions, RepeatCommand};
use crate::definitions::Definitions;
use crate::error::CheckError;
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

/// One check: the models to search, and how to search and judge them.
#[derive(Clone, Debug)]
pub struct ModelRequest {
    options: ModelOptions,
    /// The limits of the searches, and how to judge their results.
    pub check: CheckRequest,
    /// Writes the command that ends each counterexample of the cluster model; `None` leaves it out.
    pub repeat_command: Option<RepeatCommand>,
}

impl ModelRequest {
    /// Returns a request without limits, which judges all guarantees.
    pub fn new(options: ModelOptions) -> Self {
        let check = CheckRequest {
            is_survey: options.is_survey(),
            definitions: options.definitions().cloned(),
            ..CheckRequest::default()
        };
        Self {
            options,
            check,
            repeat_command: None,
        }
    }

    /// Returns the models to search.
    pub fn options(&self) -> &ModelOptions {
        &self.options
    }

    /// Runs the check. A search that reaches a limit is not an error: see [`isrlab_checker::Report::stopped`].
    ///
    /// # Errors
    /// If the request is invalid, or two searches disagree.
    pub fn run(
        &self,
        on_progress: &mut dyn FnMut(SearchProgress),
    ) -> Result<ModelCheckResults, CheckError> {
        let family = self.options.family();
        self.check
            .run(family, on_progress, |search, results| match &self.options {
                ModelOptions::Isr(options) => isr::search_all(options, search, results),
                ModelOptions::Cluster(options) => {
                    let spaces = cluster::models(options, self.repeat_command)?;
                    search_spaces(&spaces, search, results)
                }
                ModelOptions::Replication(options) => {
                    search_spaces(&replication::models(options)?, search, results)
                }
                ModelOptions::Timestamps(options) => {
                    search_spaces(&timestamps::models(options)?, search, results)
                }
                ModelOptions::MirrorLag(options) => {
                    mirror_lag::search_all(options, search, results)
                }
                ModelOptions::ShareLag(options) => share_lag::search_all(options, search, results),
            })
    }
}
