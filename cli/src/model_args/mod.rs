//! The command line of each model: how its options are spelt, described and parsed.
//!
//! Each model has a file here with a clap struct, and its conversion to the typed options of `isrlab_models`.
//! `isrlab check` and `isrlab explore` parse a [`ModelArgs`] from their arguments, and
//! [`ModelCheck`](crate::ModelCheck) parses one from names and values (`parameters.rs`).

mod cluster;
mod isr;
mod lag;
mod parameters;
mod replication;
mod resolve;
mod timestamps;
mod value;

use clap::{Command, Subcommand};
use isrlab_models::cluster::SurveySearch;
use isrlab_models::replication::ReplicationProfile;
use isrlab_models::{self as models, CheckError, ModelOptions, ModelRequest};
use isrlab_protocol::IsrProfile;
use isrlab_protocol::timestamp::TimestampRules;
pub use resolve::InputFiles;

/// A model, with the arguments for its options. An alias is the name of the scenario that replays the same ticket.
#[derive(Clone, Debug, Subcommand)]
pub enum ModelArgs {
    #[command(name = models::isr::CHECK.name, about = models::isr::CHECK.about, visible_alias = "kafka-4485")]
    Isr(isr::IsrArgs),
    #[command(name = models::cluster::CHECK.name, about = models::cluster::CHECK.about)]
    Cluster(cluster::ClusterArgs),
    #[command(name = models::replication::CHECK.name, about = models::replication::CHECK.about)]
    Replication(replication::ReplicationArgs),
    #[command(name = models::timestamps::CHECK.name, about = models::timestamps::CHECK.about, visible_alias = "kafka-3026")]
    Timestamps(timestamps::TimestampArgs),
    #[command(name = models::mirror_lag::CHECK.name, about = models::mirror_lag::CHECK.about, visible_alias = "kafka-14112")]
    MirrorLag(lag::MirrorLagArgs),
    #[command(name = models::share_lag::CHECK.name, about = models::share_lag::CHECK.about, visible_alias = "kip-1226")]
    ShareLag(lag::ShareLagArgs),
}

impl ModelArgs {
    /// Returns a command with a subcommand for each model. These have only the options of their model.
    pub fn command() -> Command {
        Self::augment_subcommands(Command::new("check"))
    }

    /// Reads the files that the arguments name into `files`, unless that has them, and returns the request for the selected models.
    ///
    /// A release in `--profile`, such as `kafka-3.9.1`, becomes the model's profile that covers it. `report` gets each
    /// name before and after.
    ///
    /// # Errors
    /// If a file or an override has a mistake, or the model has no such profile or rule.
    pub fn request(
        &self,
        report: resolve::Report,
        files: &mut InputFiles,
    ) -> Result<ModelRequest, CheckError> {
        let options = match self.clone() {
            Self::Isr(args) => ModelOptions::Isr(args.into_options(report, files)?),
            Self::Cluster(args) => ModelOptions::Cluster(args.into_options(report)?),
            Self::Replication(args) => ModelOptions::Replication(args.into_options(report)?),
            Self::Timestamps(args) => ModelOptions::Timestamps(args.into_options(report)?),
            Self::MirrorLag(args) => ModelOptions::MirrorLag(args.into_options(report, files)?),
            Self::ShareLag(args) => ModelOptions::ShareLag(args.into_options(report, files)?),
        };
        let mut request = ModelRequest::new(options);
        request.repeat_command = Some(cluster::repeat_command);
        Ok(request)
    }

    /// Returns the option that selects one column of the results, and the built-in names that it takes.
    pub fn column_option(&self) -> (&'static str, Vec<&'static str>) {
        match self {
            Self::Isr(_) => ("profile", IsrProfile::NAMES.to_vec()),
            Self::Cluster(_) => (
                "search",
                SurveySearch::all().map(|search| &*search.name).collect(),
            ),
            Self::Replication(_) => ("profile", ReplicationProfile::NAMES.to_vec()),
            Self::Timestamps(_) => ("profile", TimestampRules::NAMES.to_vec()),
            Self::MirrorLag(_) => ("profile", lag::mirror_profiles()),
            Self::ShareLag(_) => ("profile", lag::share_profiles()),
        }
    }
}
