//! `isrlab fuzz`.

mod examples;

use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Instant;

use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use examples::shrink_examples;
use isrlab_reports::{FuzzReport, document, human};
use isrlab_runner::folder::{FolderKind, FuzzOptions, Manifest, Replace};
use isrlab_runner::fuzz::random_cluster;
use isrlab_runner::remote::Sweep;
use isrlab_runner::{Control, ExitCode, Plan, Progress, RunError, SweepResult};
use isrlab_sim::engine::SimDuration;
use isrlab_sim::protocol::Profile;

use crate::args::{Format, OutputOptions, RunOptions};
use crate::output::{self, Error};
use crate::progress::with_progress;
use crate::scenario::{ByDefault, Changes, apply, default_folder, load_for, print_notes};

#[derive(Debug, Args)]
#[command(
    mut_arg("duration", |arg| arg.help("Virtual time in which faults are scheduled; those that follow events or repeat can start later [default: the scenario's]")),
    mut_arg("junit", |arg| arg.help("Write a JUnit report with a test case for each finding and expectation")),
    mut_arg("force", |arg| arg.help("Replace the results of another search or command in the output folder")),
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
    #[command(flatten)]
    changes: Changes,
    /// Do not fail on this known finding: a cause, a property, or PROPERTY:CAUSE; repeatable
    #[arg(long, value_name = "NAME")]
    allow: Vec<String>,
    /// Draw every scenario independently, without guidance by coverage
    #[arg(long)]
    uniform: bool,
    /// Number of scenarios to save for each finding [default: 1, or 3 if the cause is unknown]
    #[arg(long, value_name = "N")]
    examples: Option<NonZeroUsize>,
    /// Save the examples only as they were found
    #[arg(long)]
    no_shrink: bool,
    /// Output folder for examples, tables and manifest [default: isrlab-out/SCENARIO-fuzz]
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Resume the interrupted search in this folder; a budget starts again
    #[arg(long, value_name = "DIR", conflicts_with_all = ["scenario", "seeds", "budget", "seed", "profile", "all_profiles", "rule", "invariants", "set", "properties", "duration", "allow", "uniform", "examples", "out", "force", "restart", "strict"])]
    resume: Option<PathBuf>,
    /// Replace an unfinished search in the output folder
    #[arg(long)]
    restart: bool,
    /// Exit with 1 on a loss that the settings allow, and with 3 if a run, recovery or an expectation was not tested
    #[arg(long)]
    strict: bool,
    #[command(flatten)]
    output: OutputOptions,
    #[command(flatten)]
    remote: crate::remote::Remote,
}

pub fn fuzz(args: &FuzzArgs) -> Result<ExitCode, Error> {
    let sweep = match &args.resume {
        Some(folder) => Sweep::Resumed {
            folder,
            threads: args.run.threads(),
        },
        None => Sweep::New(&plan(args)?),
    };
    let result = with_progress(!args.output.quiet, |control| search(args, sweep, control))?;
    let note = |line: &str| {
        if !args.output.quiet {
            output::note(line);
        }
    };
    result.notes.iter().for_each(|line| note(line));
    let mut report = FuzzReport::read(&result.folder)?;
    if report.manifest.is_finished() && !args.no_shrink {
        let stop = crate::interrupt::catch();
        shrink_examples(&mut report, args.run.threads(), &stop, &note)?;
        if stop.load(Ordering::Relaxed) {
            note("note: shrinking was interrupted; --resume finishes it");
        }
    }
    let (mut document, cases) = (document::fuzz(&report), report.cases());
    if args.output.quiet && args.output.format == Format::Text {
        document.sections.retain(|section| section.id == "findings");
    }
    Ok(args.output.report(&document, Ok(cases), report.exit_code()))
}

/// Does the runs, and adds their speed to the notes.
fn search(
    args: &FuzzArgs,
    sweep: Sweep<'_>,
    control: Control<'_>,
) -> Result<SweepResult, RunError> {
    let (started, first_reported) = (Instant::now(), AtomicUsize::new(usize::MAX));
    let progress = &|progress: &Progress| {
        first_reported.fetch_min(progress.runs_done, Ordering::Relaxed);
        (control.progress)(progress);
    };
    let control = Control {
        progress,
        ..control
    };
    let mut result = args.remote.run(FolderKind::Fuzz, sweep, control)?;
    let done_before = match sweep {
        Sweep::New(_) => 0,
        Sweep::Resumed { .. } => first_reported.into_inner().saturating_sub(1),
    };
    if let runs @ 1.. = result.manifest.runs_finished.saturating_sub(done_before) {
        let seconds = started.elapsed().as_secs_f64();
        result.notes.push(format!(
            "{} in {seconds:.1} s, {} runs/s",
            human::counted(runs, "run"),
            human::count((runs as f64 / seconds).round())
        ));
    }
    Ok(result)
}

fn plan(args: &FuzzArgs) -> Result<Plan, Error> {
    let profiles = match args.all_profiles {
        true => &Vec::from_iter(Profile::all().map(|profile| profile.name.to_owned())),
        false => &args.run.profile,
    };
    let scenario = match &args.scenario {
        Some(reference) => load_for(reference, &args.changes, profiles, ByDefault::Rules)?,
        None => apply(random_cluster(), &args.changes, profiles, ByDefault::Rules)?,
    };
    for name in &args.allow {
        scenario.file().check_allowed_name(name)?;
    }
    let mut default_folder = default_folder(&scenario).into_os_string();
    default_folder.push("-fuzz");
    let reference = (args.scenario.clone()).unwrap_or_else(|| scenario.name().to_owned());
    let replay = args.run.plan(scenario, &reference, args.seeds.unwrap_or(1));
    let mut plan = Plan {
        kind: FolderKind::Fuzz,
        out: Some(
            args.out
                .clone()
                .unwrap_or_else(|| default_folder.clone().into()),
        ),
        replace: if args.restart {
            Replace::Unfinished
        } else {
            replay.replace
        },
        strict: args.strict,
        fuzz: FuzzOptions {
            budget_ms: None,
            uniform: args.uniform,
            allow: args.allow.clone(),
            examples: args.examples.map(NonZeroUsize::get),
        },
        ..replay
    };
    if args.seeds.is_none() {
        plan.set_budget(args.budget.as_millis());
    }
    // The default folder gets a number, so that the same command can be given twice.
    for number in 2.. {
        match protect_examples(&plan) {
            Err(_) if args.run.force => break,
            Err(_) if args.out.is_none() => {
                let mut numbered = default_folder.clone();
                numbered.push(format!("-{number}"));
                plan.out = Some(numbered.into());
            }
            checked => {
                checked?;
                break;
            }
        }
    }
    print_notes(&plan);
    Ok(plan)
}

/// Refuses to replace a finished search with examples that the new one may not find again.
fn protect_examples(plan: &Plan) -> Result<(), RunError> {
    if let Some(folder) = &plan.out
        && let Ok(Some(earlier)) = Manifest::find(folder)
        && earlier.is_finished()
        && (earlier.files.iter()).any(|entry| entry.file.ends_with(".found.toml"))
        && !earlier.is_same_search(&plan.manifest(Vec::new()))
    {
        return Err(RunError::refused(format!(
            "{} holds the examples of another search ({}); nothing was changed: choose another \
             folder with --out, or replace them with --force",
            folder.display(),
            earlier.command
        )));
    }
    Ok(())
}
