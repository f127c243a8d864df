//! `isrlab sweep` and `isrlab merge`.

use std::path::PathBuf;

use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use isrlab_reports::output::SweepFiles;
use isrlab_reports::{SweepReport, document};
use isrlab_runner::folder::{FolderKind, Replace, Shard};
use isrlab_runner::remote::Sweep;
use isrlab_runner::{ExitCode, Plan, RunError, SweepResult, plottable};
use isrlab_scenarios::{Axis, VaryError};

use crate::args::{OutputOptions, RunOptions};
use crate::output::Error;
use crate::progress::with_progress;
use crate::scenario::{ByDefault, Changes, default_folder, load_for, print_notes};

#[derive(Debug, Args)]
pub struct SweepArgs {
    /// Name of a built-in scenario (see `isrlab list`), or a scenario file
    #[arg(value_name = "SCENARIO-or-FILE", value_parser = NonEmptyStringValueParser::new(), required_unless_present = "resume")]
    scenario: Option<String>,
    /// Try several values of a setting: a list, such as replica.lag.time.max.ms=5s,10s,30s, or a
    /// range, such as link.follower.latency=1ms..50ms/8 (8 evenly spaced values; 1ms..1s/7/log for
    /// logarithmic spacing). Repeat the option to run all combinations [default: the scenario's
    /// own]
    #[arg(long, value_name = "KEY=VALUES")]
    vary: Vec<String>,
    /// Number of seeds per combination of values [default: the scenario's, or 1]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..=1_000_000))]
    seeds: Option<u64>,
    #[command(flatten)]
    run: RunOptions,
    #[command(flatten)]
    changes: Changes,
    /// Output folder for tables, plots and manifest [default: isrlab-out/SCENARIO-sweep]
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Split the sweep across N machines and run part K here; `isrlab merge` combines the results
    #[arg(long, value_name = "K/N", default_value = "1/1")]
    shard: Shard,
    /// Resume the interrupted sweep in this folder; finished runs are skipped
    #[arg(long, value_name = "DIR", conflicts_with_all = ["scenario", "vary", "seeds", "seed", "profile", "rule", "invariants", "set", "properties", "duration", "out", "shard", "plot", "force", "restart", "strict"])]
    resume: Option<PathBuf>,
    /// Print this metric, and plot it as a heat map (last two --vary keys) and a line chart (last key);
    /// repeatable [default: print the main metrics that differ; plot backlog and throughput, rejected
    /// timestamps, or else isr_flaps and isr_shrinks]
    #[arg(long, value_name = "METRIC", value_parser = plottable)]
    plot: Vec<String>,
    /// Replace an unfinished sweep in the output folder
    #[arg(long)]
    restart: bool,
    /// Exit with 1 on a loss that the settings allow, and with 3 if an expectation was skipped or never tested
    #[arg(long)]
    strict: bool,
    #[command(flatten)]
    output: OutputOptions,
    #[command(flatten)]
    remote: crate::remote::Remote,
}

#[derive(Debug, Args)]
pub struct MergeArgs {
    /// Output folders of all parts, in any order
    #[arg(required = true, value_name = "DIR")]
    folders: Vec<PathBuf>,
    /// Output folder for the whole sweep
    #[arg(long, value_name = "DIR")]
    out: PathBuf,
    #[command(flatten)]
    output: OutputOptions,
}

pub fn sweep(args: &SweepArgs) -> Result<ExitCode, Error> {
    let sweep = match &args.resume {
        Some(folder) => Sweep::Resumed {
            folder,
            threads: args.run.threads(),
        },
        None => Sweep::New(&plan(args)?),
    };
    let result = with_progress(!args.output.quiet, |control| {
        args.remote.run(FolderKind::Sweep, sweep, control)
    })?;
    print(result, &args.output)
}

pub fn merge(args: &MergeArgs) -> Result<ExitCode, Error> {
    print(
        isrlab_runner::merge(&args.folders, &args.out, &SweepFiles)?,
        &args.output,
    )
}

fn print(result: SweepResult, options: &OutputOptions) -> Result<ExitCode, Error> {
    let report = SweepReport::try_from(result)?;
    Ok(options.report(
        &document::sweep(&report),
        report.cases(),
        report.exit_code(),
    ))
}

fn plan(args: &SweepArgs) -> Result<Plan, Error> {
    let reference = args.scenario.as_deref().unwrap_or_default();
    let scenario = load_for(
        reference,
        &args.changes,
        &args.run.profile,
        ByDefault::Compared,
    )?;
    let axes = args.vary.iter().map(|text| {
        let invalid = |error| {
            RunError::refused(format!(
                "--vary {text}: {error}\n  accepted: {}",
                VaryError::ACCEPTED
            ))
        };
        text.parse::<Axis>().map_err(invalid)
    });
    let mut axes = axes.collect::<Result<Vec<Axis>, _>>()?;
    if let Some(sweep) = scenario.sweep().filter(|_| axes.is_empty()) {
        axes.clone_from(&sweep.axes);
    }
    let seeds = args
        .seeds
        .or(scenario.sweep().map(|sweep| sweep.seeds))
        .unwrap_or(1);
    if axes.is_empty() && seeds == 1 {
        let message = format!(
            "there is nothing to sweep: the scenario has no [sweep] table; use --vary {}, or --seeds N",
            VaryError::ACCEPTED
        );
        return Err(RunError::refused(message).into());
    }
    let mut default_folder = default_folder(&scenario).into_os_string();
    default_folder.push("-sweep");
    let replay = args.run.plan(scenario, reference, seeds);
    let mut plan = Plan {
        kind: FolderKind::Sweep,
        axes,
        shard: args.shard,
        out: Some(args.out.clone().unwrap_or_else(|| default_folder.into())),
        plots: args.plot.clone(),
        replace: if args.restart {
            Replace::Unfinished
        } else {
            replay.replace
        },
        strict: args.strict,
        ..replay
    };
    if plan.plots.is_empty() {
        plan.plots = plan.default_plots();
    }
    print_notes(&plan);
    Ok(plan)
}
