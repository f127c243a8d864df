//! `isrlab fuzz`.

use std::time::Duration;

use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use isrlab_runner::folder::FolderKind;
use isrlab_runner::fuzz::random_cluster;
use isrlab_runner::{ExitCode, Plan};
use isrlab_sim::engine::SimDuration;
use isrlab_sim::protocol::Profile;

use crate::execute::{Remote, RunOptions};
use crate::output::Error;
use crate::scenario::{ByDefault, apply, load_for};

#[derive(Debug, Args)]
#[command(
    mut_arg("duration", |arg| arg.help("Virtual time in which faults are scheduled; those that follow events or repeat can start later [default: the scenario's]")),
)]
pub struct FuzzArgs {
    /// Keep the cluster of this built-in scenario or file, and draw only faults [default: draw
    /// clusters too, under the newest Kafka version]
    #[arg(value_name = "SCENARIO-or-FILE", value_parser = NonEmptyStringValueParser::new())]
    scenario: Option<String>,
    /// Number of runs under each version; the same number gives the same results
    #[arg(long, value_name = "N", conflicts_with = "budget", value_parser = clap::value_parser!(u64).range(1..))]
    seeds: Option<u64>,
    /// Search for this much wall time, such as 30s or 5m. Shrinking comes on top
    #[arg(long, value_name = "D", default_value = "1m")]
    budget: SimDuration,
    #[command(flatten)]
    run: RunOptions,
    /// Search under every Kafka version and ISR rule
    #[arg(long, conflicts_with = "profile")]
    all_profiles: bool,
    /// Do not fail on this known finding: a cause, a property, or PROPERTY:CAUSE; repeatable
    #[arg(long, value_name = "NAME")]
    allow: Vec<String>,
    /// Save the examples only as they were found
    #[arg(long)]
    no_shrink: bool,
    #[command(flatten)]
    remote: Remote,
}

pub fn fuzz(args: &FuzzArgs) -> Result<ExitCode, Error> {
    let profiles = match args.all_profiles {
        true => &Vec::from_iter(Profile::all().map(|profile| profile.name().to_owned())),
        false => &args.run.profile,
    };
    let scenario = match &args.scenario {
        Some(reference) => load_for(reference, &args.run.changes, profiles, ByDefault::Rules)?,
        None => apply(
            random_cluster(),
            &args.run.changes,
            profiles,
            ByDefault::Rules,
        )?,
    };
    for name in &args.allow {
        scenario.file().check_allowed_name(name)?;
    }
    let reference = args.scenario.as_deref().unwrap_or_default();
    let mut plan = Plan {
        kind: FolderKind::Fuzz,
        allow: args.allow.clone(),
        ..args.run.plan(scenario, reference, args.seeds.unwrap_or(1))
    };
    if args.seeds.is_none() {
        plan.set_budget(Duration::from_millis(args.budget.as_millis()));
    }
    Ok(args.run.execute(&plan, &args.remote, !args.no_shrink)?)
}
