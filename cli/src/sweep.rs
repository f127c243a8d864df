//! `isrlab sweep` and `isrlab merge`.

use crate::args::{MergeArgs, SweepArgs, Wanted};
use crate::library::refuse;
use crate::progress::Bar;
use crate::replay::{chosen, default_folder, load, print_notes};
use crate::{interrupt, output};
use isrlab_reports::{SweepReport, document};
use isrlab_reports::folder::{DATASET, FolderKind, Replace, Seeds};
use isrlab_reports::output::SweepFiles;
use isrlab_runner::remote::Sweep;
use isrlab_runner::shards::add_dataset;
use isrlab_runner::{Control, ExitCode, Plan, ReportError, SweepResult, cores, default_plots};
use isrlab_scenarios::{Axis, VaryError};

pub fn sweep(args: &SweepArgs) -> ExitCode {
    let plan = match &args.resume {
        Some(_) => None,
        None => match plan(args) {
            Ok(plan) => Some(plan),
            Err(code) => return code,
        },
    };
    let bar = Bar::new(!args.wanted.quiet);
    let stop = interrupt::catch();
    let control = Control { stop: &stop, progress: &|progress| bar.update(progress) };
    let report = run(args, plan.as_ref(), control);
    bar.finish();
    end(report, &args.wanted)
}

/// Without a plan, the sweep is resumed.
fn run(args: &SweepArgs, plan: Option<&Plan>, control: Control<'_>) -> Result<SweepResult, ReportError> {
    let sweep = plan.map(Sweep::New).unwrap_or_else(|| Sweep::Resumed {
        folder: args.resume.as_deref().expect("the command line has a scenario or --resume"),
        threads: args.threads.map_or_else(cores, |threads| threads.get()),
    });
    let mut result = args.remote.run(sweep, control)?;
    if args.remote.dataset && result.manifest.is_finished() {
        add_dataset(&result.folder, &SweepFiles)?;
        result.notes.push(format!("The data set is {}", result.folder.join(DATASET).display()));
    }
    Ok(result)
}

pub fn merge(args: &MergeArgs) -> ExitCode {
    end(isrlab_runner::merge(&args.folders, &args.out, &SweepFiles), &args.wanted)
}

fn end(result: Result<SweepResult, ReportError>, wanted: &Wanted) -> ExitCode {
    match result.and_then(SweepReport::try_from) {
        Ok(report) => wanted.report(&document::sweep(&report), report.cases(), report.exit_code()),
        Err(error) => output::failure(&error),
    }
}

/// The plan on the command line; or, if it is wrong, the exit code after the error was printed.
fn plan(args: &SweepArgs) -> Result<Plan, ExitCode> {
    let usage = |message: String| {
        output::error(&message);
        ExitCode::BadInput
    };
    let reference = args.scenario.as_deref().unwrap_or_default();
    let scenario = load(reference, &args.changes).map_err(|wrong| refuse(&wrong))?;
    let given = args.vary.iter().map(|text| {
        let wrong =
            |error: VaryError| usage(format!("--vary {text}: {error}\n  accepted: {}", VaryError::ACCEPTED));
        text.parse::<Axis>().map_err(wrong)
    });
    let mut axes = given.collect::<Result<Vec<Axis>, ExitCode>>()?;
    let own = scenario.sweep();
    if let (true, Some(own)) = (axes.is_empty(), own) {
        axes.clone_from(&own.axes);
    }
    let seeds = args.seeds.or(own.map(|own| own.seeds)).unwrap_or(1);
    if axes.is_empty() && seeds == 1 {
        return Err(usage(format!(
            "there is nothing to sweep: the scenario has no [sweep] table; use --vary {}, or --seeds N",
            VaryError::ACCEPTED
        )));
    }
    let mut default_folder = default_folder(&scenario).into_os_string();
    default_folder.push("-sweep");
    let mut plan = Plan {
        kind: FolderKind::Sweep,
        axes,
        seeds: Seeds { first: args.seed.unwrap_or(scenario.seed()), count: seeds },
        shard: args.shard,
        threads: args.threads.map_or_else(cores, |threads| threads.get()),
        out: Some(args.out.clone().unwrap_or_else(|| default_folder.into())),
        plots: if args.plot.is_empty() { default_plots() } else { args.plot.clone() },
        replace: match (args.restart, args.force) {
            (true, _) => Replace::Unfinished,
            (false, true) => Replace::Any,
            (false, false) => Replace::Same,
        },
        strict: args.strict,
        ..Plan::replay(scenario, reference)
    };
    let chosen = chosen(&args.profile);
    if !chosen.is_empty() {
        plan.profiles = chosen;
    }
    print_notes(&plan);
    Ok(plan)
}
