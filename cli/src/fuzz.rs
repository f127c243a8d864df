//! `isrlab fuzz`.

use std::time::Duration;

use clap::Args;
use isrlab_runner::folder::CommandKind;
use isrlab_runner::fuzz::random_cluster;
use isrlab_runner::{ExitCode, Plan};
use isrlab_scenarios::ByDefault;
use isrlab_sim::engine::SimDuration;
use isrlab_sim::protocol::Profile;

use crate::execute::{Remote, RunOptions};
use crate::output::Error;
use crate::scenario::apply;

#[derive(Debug, Args)]
#[command(
    mut_arg("scenario", |arg| arg.required(false).help("Keep the cluster of this built-in scenario or file, and draw only faults. Most seeds run with a thinner load, unless fuzz.thin is false [default: draw clusters too, under the newest profile]")),
    mut_arg("duration", |arg| arg.help("Virtual time in which faults are scheduled; those that follow events or repeat can start later [default: the scenario's]")),
)]
pub(crate) struct FuzzArgs {
    /// Number of runs under each profile; the same number gives the same results
    #[arg(long, value_name = "N", conflicts_with = "budget", value_parser = clap::value_parser!(u64).range(1..))]
    seeds: Option<u64>,
    /// Search for this much wall time, such as 30s or 5m. Shrinking comes on top
    #[arg(long, value_name = "DURATION", default_value = "1m")]
    budget: SimDuration,
    #[command(flatten)]
    run: RunOptions,
    /// Search under every profile
    #[arg(long, conflicts_with = "profile")]
    all_profiles: bool,
    /// Save the examples only as they were found
    #[arg(long)]
    no_shrink: bool,
    #[command(flatten)]
    remote: Remote,
}

pub(crate) fn fuzz(args: &FuzzArgs) -> Result<ExitCode, Error> {
    let mut input = args.run.input.clone();
    if args.all_profiles {
        input.profile = Vec::from_iter(Profile::all().map(|profile| profile.name().to_owned()));
    }
    let scenario = match input.scenario {
        Some(_) => input.load(ByDefault::Rules)?,
        None => apply(random_cluster(), &input, ByDefault::Rules)?,
    };
    let mut plan = Plan {
        kind: CommandKind::Fuzz,
        no_shrink: args.no_shrink,
        ..args.run.plan(scenario, args.seeds.unwrap_or(1))
    };
    if args.seeds.is_none() {
        plan.set_budget(Duration::from_millis(args.budget.as_millis()));
    }
    Ok(args.run.execute(&plan, &args.remote)?)
}
