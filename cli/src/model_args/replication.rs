//! The command line of the replication model.

use clap::Args;
use isrlab_models::CheckError;
use isrlab_models::replication::{ReplicationOptions, ReplicationProfile};

use super::resolve::{ProfileNames, Report};
use super::value::{with_default, with_names};

/// The arguments of `check replication`.
#[derive(Args, Clone, Debug)]
#[group(skip)]
pub struct ReplicationArgs {
    #[arg(long, value_name = "NAME", value_delimiter = ',', help = with_names("Check only this profile; repeatable", &ReplicationProfile::NAMES))]
    profile: Vec<String>,
    #[arg(long, value_name = "N", help = with_default("Number of replicas (1 to 8)", ReplicationOptions::DEFAULT_REPLICAS))]
    replicas: Option<u32>,
    #[arg(long, value_name = "N", help = with_default("Maximum records in a log (1 to 8)", ReplicationOptions::DEFAULT_LOG_SIZE))]
    log_size: Option<u32>,
    #[arg(long, value_name = "N", help = with_default("Maximum records written in total (0 to 14)", ReplicationOptions::DEFAULT_RECORDS))]
    records: Option<u32>,
    #[arg(long, value_name = "N", help = with_default("Highest leader epoch; the first is 0 (0 to 14)", ReplicationOptions::DEFAULT_MAX_LEADER_EPOCH))]
    max_leader_epoch: Option<u32>,
    #[arg(long, value_name = "N", help = with_default("How often a replica may crash and restart from its checkpoint (0 to 7)", ReplicationOptions::DEFAULT_CRASHES))]
    crashes: Option<u32>,
}

impl ReplicationArgs {
    pub(super) fn into_options(self, report: Report) -> Result<ReplicationOptions, CheckError> {
        let names = ProfileNames {
            built_in: &ReplicationProfile::NAMES,
            covering: ReplicationProfile::covering,
        };
        Ok(ReplicationOptions {
            profiles: names.parse(&self.profile, report)?,
            replicas: self.replicas,
            log_size: self.log_size,
            records: self.records,
            max_leader_epoch: self.max_leader_epoch,
            crashes: self.crashes,
        })
    }
}
