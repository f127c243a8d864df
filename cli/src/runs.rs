//! `isrlab replay` and `isrlab sweep`. A replay is a sweep that varies no key, and records the events of its runs.

use clap::Args;
use isrlab_runner::{ExitCode, Plan, Statistic};
use isrlab_scenarios::ByDefault;

use crate::execute::{Remote, RunOptions};
use crate::output::Error;

#[derive(Debug, Args)]
pub(crate) struct ReplayArgs {
    /// Number of seeds for each profile and value [default: 1; in a sweep the scenario's, or 20 if
    /// it has expectations]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..=1_000_000))]
    seeds: Option<u64>,
    #[command(flatten)]
    run: RunOptions,
}

#[derive(Debug, Args)]
pub(crate) struct SweepArgs {
    /// Try several values of a setting: a list, such as replica.lag.time.max.ms=5s,10s,30s, or a
    /// range, such as link.follower.latency=1ms..50ms/8 (8 evenly spaced values; 1ms..1s/7/log for
    /// logarithmic spacing). Repeat the option to run all combinations [default: the scenario's
    /// own]
    #[arg(long, value_name = "KEY=VALUES")]
    vary: Vec<String>,
    /// Show and plot this metric, besides those of the expectations; repeatable [default: the most
    /// serious metrics that differ]
    #[arg(long, value_name = "METRIC")]
    plot: Vec<Statistic>,
    #[command(flatten)]
    replay: ReplayArgs,
    #[command(flatten)]
    remote: Remote,
}

fn plan(args: &ReplayArgs) -> Result<Plan, Error> {
    let scenario = args.run.input.load(ByDefault::Compared)?;
    Ok(args.run.plan(scenario, args.seeds.unwrap_or(1)))
}

pub(crate) fn replay(args: &ReplayArgs) -> Result<ExitCode, Error> {
    Ok(args.run.execute(&plan(args)?, &Remote::default())?)
}

pub(crate) fn sweep(args: &SweepArgs) -> Result<ExitCode, Error> {
    let mut plan = plan(&args.replay)?.into_sweep(&args.vary, args.replay.seeds)?;
    plan.plots.clone_from(&args.plot);
    Ok(args.replay.run.execute(&plan, &args.remote)?)
}
