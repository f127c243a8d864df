//! The command lines of the two models of a lag.

use clap::Args;
use isrlab_models::mirror_lag::{self, MirrorProfile};
use isrlab_models::share_lag::{self, ShareConstants, ShareLagOptions, ShareProfile};
use isrlab_models::{CheckError, LagOptions};

use super::resolve::{InputFiles, ProfileNames, Report};
use super::value::{with_default, with_names};

const SET: &str = "Change a parameter of your formula, as in rule.NAME=VALUE; repeatable";

const CONDITION: &str = "Check only with this fault; repeatable. A+B allows both faults in one run";

const MIRROR_PROFILE: &str = "\
Check only this formula; repeatable. Released Kafka offers `flushed`, and the others are proposals \
[default: proposed-14112, corrected-14112, flushed]";

const SHARE_PROFILE: &str = "\
Check only this profile; repeatable. The defaults are the formulas end-minus-start and kip-1226, on Kafka 4.4. \
The others vary kip-1226: bug-* add a fixed bug of Kafka, and broken-* are deliberately wrong";

const SHARE_RECORDS: &str = "Number of records produced. Without it, --rule has 3 under `deletion`";

const DELIVERIES: &str = "\
Maximum deliveries of a record (group.share.delivery.count.limit). Without it, `fail-over` has 3";

/// The arguments of `check mirror-lag`.
#[derive(Args, Clone, Debug)]
#[group(skip)]
pub struct MirrorLagArgs {
    #[arg(long, value_name = "NAME", value_delimiter = ',', help = with_names(MIRROR_PROFILE, &mirror_profiles()))]
    profile: Vec<String>,
    /// Check your own formula, such as "end_offset - lro - 1"; repeatable
    #[arg(long, value_name = "FILE|EXPRESSION")]
    rule: Vec<String>,
    #[arg(long, value_name = "KEY=VALUE", help = SET)]
    set: Vec<String>,
    #[arg(long, value_name = "NAME", value_delimiter = ',', help = with_names(CONDITION, &mirror_lag::condition_names()))]
    condition: Vec<String>,
    /// Also check the other proposals, and the case `timed`
    #[arg(long)]
    all: bool,
    #[arg(long, value_name = "N", help = with_default("Number of records produced", mirror_lag::DEFAULT_RECORDS))]
    records: Option<u32>,
}

impl MirrorLagArgs {
    pub(super) fn into_options(
        self,
        report: Report,
        files: &mut InputFiles,
    ) -> Result<LagOptions, CheckError> {
        let definitions = files.definitions(&self.rule, &[], &self.set)?;
        let names = ProfileNames {
            built_in: &mirror_profiles(),
            covering: |_| None,
        };
        Ok(LagOptions {
            profiles: names.resolve(&self.profile, &definitions, report)?,
            definitions,
            conditions: self.condition,
            all: self.all,
            records: self.records,
        })
    }
}

/// The arguments of `check share-lag`.
#[derive(Args, Clone, Debug)]
#[group(skip)]
pub struct ShareLagArgs {
    #[arg(long, value_name = "NAME", value_delimiter = ',', help = with_names(SHARE_PROFILE, &share_profiles()))]
    profile: Vec<String>,
    /// Check your own formula, such as "end_offset - start_offset"; repeatable
    #[arg(long, value_name = "FILE|EXPRESSION")]
    rule: Vec<String>,
    #[arg(long, value_name = "KEY=VALUE", help = SET)]
    set: Vec<String>,
    #[arg(long, value_name = "NAME", value_delimiter = ',', help = with_names(CONDITION, &share_lag::condition_names()))]
    condition: Vec<String>,
    /// Check every profile
    #[arg(long)]
    all: bool,
    #[arg(long, value_name = "N", help = with_default(SHARE_RECORDS, ShareLagOptions::DEFAULT_RECORDS))]
    records: Option<u32>,
    #[arg(long, value_name = "N", help = with_default("Maximum writes in flight to the share coordinator", ShareConstants::WRITES))]
    writes: Option<u32>,
    #[arg(long, value_name = "N", help = with_default(DELIVERIES, ShareConstants::DELIVERIES))]
    deliveries: Option<u32>,
}

impl ShareLagArgs {
    pub(super) fn into_options(
        self,
        report: Report,
        files: &mut InputFiles,
    ) -> Result<ShareLagOptions, CheckError> {
        let definitions = files.definitions(&self.rule, &[], &self.set)?;
        let names = ProfileNames {
            built_in: &share_profiles(),
            covering: ShareProfile::covering,
        };
        Ok(ShareLagOptions {
            lag: LagOptions {
                profiles: names.resolve(&self.profile, &definitions, report)?,
                definitions,
                conditions: self.condition,
                all: self.all,
                records: self.records,
            },
            writes: self.writes,
            deliveries: self.deliveries,
        })
    }
}

pub(super) fn mirror_profiles() -> Vec<&'static str> {
    MirrorProfile::ALL.map(MirrorProfile::name).to_vec()
}

pub(super) fn share_profiles() -> Vec<&'static str> {
    ShareProfile::ALL.map(ShareProfile::name).to_vec()
}
