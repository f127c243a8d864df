//! The command line of the timestamp model.

use clap::Args;
use isrlab_models::CheckError;
use isrlab_models::timestamps::{TimestampCondition, TimestampOptions};
use isrlab_protocol::timestamp::TimestampRules;

use super::resolve::{ProfileNames, Report};
use super::value::{Checked, with_default, with_names};

const PROFILE: &str = "\
Check only this profile; repeatable. proposed-3026 is the ticket, and kafka-* are releases \
[default: proposed-3026, kafka-0.10, kafka-4.0]";

const CONDITION: &str = "Check only this case; repeatable";

/// The arguments of `check timestamps`.
#[derive(Args, Clone, Debug)]
#[group(skip)]
pub struct TimestampArgs {
    #[arg(long, value_name = "NAME", value_delimiter = ',', help = with_names(PROFILE, &TimestampRules::NAMES))]
    profile: Vec<String>,
    #[arg(long, value_name = "NAME", value_delimiter = ',', value_parser = Checked(parse_condition), help = with_names(CONDITION, &condition_names()))]
    condition: Vec<TimestampCondition>,
    /// Check every profile
    #[arg(long)]
    all: bool,
    #[arg(long, value_name = "N", help = with_default("Highest time of a clock, in ticks (1 to 4)", TimestampOptions::DEFAULT_MAX_CLOCK))]
    max_clock: Option<u32>,
    #[arg(long, value_name = "N", help = with_default("Maximum records in the log (1 to 4)", TimestampOptions::DEFAULT_RECORDS))]
    records: Option<u32>,
    #[arg(long, value_name = "N", help = with_default("Highest leader epoch; the first is 0 (0 to 3)", TimestampOptions::DEFAULT_MAX_LEADER_EPOCH))]
    max_leader_epoch: Option<u32>,
}

impl TimestampArgs {
    pub(super) fn into_options(self, report: Report) -> Result<TimestampOptions, CheckError> {
        let names = ProfileNames {
            built_in: &TimestampRules::NAMES,
            covering: |profile| profile.timestamp_rules.map(TimestampRules::name),
        };
        Ok(TimestampOptions {
            profiles: names.parse(&self.profile, report)?,
            conditions: self.condition,
            all: self.all,
            max_clock: self.max_clock,
            records: self.records,
            max_leader_epoch: self.max_leader_epoch,
        })
    }
}

fn condition_names() -> Vec<&'static str> {
    TimestampCondition::named().map(|(name, _)| name).collect()
}

/// Parses the name of a condition. The error lists the accepted names.
fn parse_condition(text: &str) -> Result<TimestampCondition, String> {
    TimestampCondition::named()
        .find_map(|(name, condition)| (name == text).then_some(condition))
        .ok_or_else(|| condition_names().join(", "))
}
