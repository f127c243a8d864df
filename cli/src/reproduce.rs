//! `isrlab reproduce`: runs a scenario on real brokers, and compares the worst run with simulations.
//!
//! - A *build* is the Kafka under test: a release or a folder of jars, with any patches.
//! - The *trigger* is the faults, ISR changes and elections without which a run has not tested its scenario.
//! - The *prediction* is the result of simulating the same scenario with several seeds.

use std::mem::discriminant;
use std::path::{Path, PathBuf};

use clap::builder::NonEmptyStringValueParser;
use isrlab_logs::Period;
use isrlab_reports::table::{Identity, RunTables, write_checks};
use isrlab_runner::folder::{AtomicFile, Folder, Manifest, REPORT_FILE, RUN_PREFIX};
use isrlab_runner::{
    ExitCode, Mode, Plan, PlanResults, RunError, RunRecord, RunTable, Stop, options,
};
use isrlab_scenarios::{ByDefault, OutsideFiles, key_value};
use isrlab_validation::compare::{Prediction, SEEDS};
use isrlab_validation::{
    self as real, Build, Kafka, Phase, RealRun, Reproduction, RequiredEvents, RunControl,
};
use serde_json::json;

use crate::args::OutputOptions;
use crate::output::Error;
use crate::progress::Display;
use crate::report::{correct_page, write_page};
use crate::scenario::{self, ScenarioArgs};
use crate::{folder, interrupt, output, paths};

/// The text below the help of `reproduce`.
pub(crate) const EXIT_CODES: &str = "\
Exit codes:
  0  the build violated no guarantee that the run tested
  1  it violated a guarantee, even an expected one, or exceeded the limit of an expectation
  2  invalid options or input, or a scenario that real brokers cannot run
  3  no verdict: a step of the scenario never happened, the machine was too slow, a process
     failed, or the run was interrupted
  5  a self-check failed: this is a bug in isrlab";

#[derive(Debug, clap::Args)]
pub(crate) struct ReproduceArgs {
    /// Name of a built-in scenario (see `isrlab list`), or a scenario file
    #[arg(value_name = "SCENARIO-or-FILE", value_parser = NonEmptyStringValueParser::new())]
    scenario: String,
    /// A release such as 4.4.0, which Maven fetches once, or a folder with a distribution or with jars
    #[arg(long, value_name = "VERSION-or-DIR", value_parser = NonEmptyStringValueParser::new())]
    kafka: String,
    /// Load these jars or folders of classes before Kafka's own; separated by `:`, or repeated
    #[arg(long, value_name = "PATH")]
    classpath: Vec<PathBuf>,
    /// Apply one of our fixes to Kafka 4.4.0 and to the prediction, such as forgotten-proposal or the rule
    /// caught-up-join; repeatable
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    fixed: Vec<String>,
    /// Configure and simulate the build like this version, such as kafka-4.4 [default: its own]
    #[arg(long, value_name = "NAME")]
    profile: Option<String>,
    /// Number of runs, each on a new cluster
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..=1_000))]
    repeat: u64,
    /// Random seed of the load and of the times of faults [default: the scenario's]
    #[arg(long, value_name = "N")]
    seed: Option<u64>,
    /// Change a setting of the scenario, such as replica.lag.time.max.ms=5s; repeatable
    #[arg(long, value_name = "KEY=VALUE", value_parser = key_value)]
    set: Vec<(String, String)>,
    /// Exit with 1 on a loss that the settings allow, and with 3 if an expectation or invariant was not tested. That is
    /// the default for a file with expectations or invariants
    #[arg(long)]
    strict: bool,
    /// Output folder [default: one in isrlab-out]
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    #[command(flatten)]
    output: OutputOptions,
}

impl ReproduceArgs {
    /// Finds the build, and plans the runs under the profile of its version.
    fn plan(&self) -> Result<(Plan, Build), Error> {
        let written = scenario::read(&self.scenario, OutsideFiles::Refuse)?;
        let profile = self.profile.as_ref().map(|name| written.profile(name));
        let profile = profile.transpose().map_err(RunError::refused)?;
        let build = Build::find(&self.kafka, &self.classpath, profile)?.with_fixes(&self.fixed)?;

        let input = ScenarioArgs {
            profile: vec![build.version.profile.name().to_owned()],
            seed: self.seed,
            set: self.set.clone(),
            ..ScenarioArgs::default()
        };
        let scenario = scenario::apply(written, &input.with_seed_as_key(), ByDefault::First)?;
        scenario::print_notes(&scenario, &[]);

        let mut plan = Plan::replay(scenario, &self.scenario);
        plan.mode = Mode::Reproduce;
        // A plan counts its runs in seeds, although all repetitions use the same one.
        plan.seeds.count = self.repeat;
        plan.strict = self.strict;
        Ok((plan, build))
    }

    /// Returns the command line that repeats these runs.
    fn command(&self, plan: &Plan) -> String {
        plan.command(&[
            options("--kafka", [&self.kafka]),
            options(
                "--classpath",
                self.classpath.iter().map(|path| path.display()),
            ),
            options("--fixed", &self.fixed),
            options("--repeat", (self.repeat > 1).then_some(self.repeat)),
        ])
    }

    /// Claims the output folder, and writes the scenario to it.
    ///
    /// The default folder names the build, so that a run with a patch keeps the logs of the run without it.
    fn claim_folder(&self, plan: &Plan, reproduction: &Reproduction) -> Result<Folder, RunError> {
        let mut default = folder::default_folder(plan.scenario.name(), plan.kind());
        let patched = if reproduction.is_patched {
            "-patched"
        } else {
            ""
        };
        default += &format!("-{}{patched}", reproduction.kafka);
        for name in &reproduction.fixed {
            default += &format!("-fixed-{name}");
        }
        let path = self.out.clone().unwrap_or(default.into());
        paths::check_output(&path)?;

        let manifest = Manifest::of(plan, self.command(plan));
        let replace = self.output.overwrite.in_folder(self.out.as_deref());
        let mut folder = folder::claim(&path, manifest, replace)?;
        let text = plan.scenario.merged_text()?;
        folder.write("scenario.toml", text.as_bytes())?;
        Ok(folder)
    }
}

/// Does the real runs, simulates the prediction, and reports both.
pub(crate) fn reproduce(args: &ReproduceArgs) -> Result<ExitCode, Error> {
    let stop = &interrupt::catch();
    let (plan, build) = args.plan()?;
    let real_plan = real::RealRunPlan::new(&plan.scenario, &build.version)?;
    for note in &real_plan.notes {
        args.output.input_note(note);
    }

    // The plan has one profile and varies no key, so this is its only cell.
    let cell = plan.prepare(0)?;
    // The trigger is simulated without the fixes, because a fixed build must still take the steps that lead to the bug.
    let trigger = RequiredEvents::new(&cell, interrupt::is_caught)?;

    let progress = &progress(&args.output, &plan);
    // This can refuse the command, so it comes before an earlier result is removed.
    let kafka = Kafka::open(&build, &real_plan, RunControl { stop, progress })?;
    let mut reproduction = Reproduction {
        kafka: build.version.name,
        is_patched: !args.classpath.is_empty(),
        fixed: build.fixes,
        ..Reproduction::default()
    };

    let mut folder = args.claim_folder(&plan, &reproduction)?;
    let lines = kafka
        .hashes
        .iter()
        .map(|(path, hash)| format!("{hash}  {}\n", path.display()));
    folder.write("jars.sha256", lines.collect::<String>().as_bytes())?;

    let (mut results, worst) = repeat(args, &plan, &mut folder, &mut reproduction, |path| {
        let mut run = real::record(&kafka, &real_plan, path)?;
        write_run(&mut run, &plan, path)?;
        Ok((trigger.judge(&run), run))
    })?;

    if let Some(run) = &worst {
        let setup = &run.recording.setup;
        let threads = isrlab_runner::cores();
        let startup_ms = setup.startup.unwrap_or_default().broker_ms;
        args.output.note(&format!(
            "simulating {SEEDS} seeds, with this machine's start-up time of {startup_ms} ms"
        ));
        match Prediction::new(&plan.scenario, &cell.spec.profile, setup, threads, stop) {
            Ok(Some(prediction)) => {
                reproduction.comparison = prediction.compare(&run.recording.observed)
            }
            Ok(None) => {}
            Err(error) => output::note(&format!("note: the simulation failed: {error}")),
        }
        reproduction.simulated = trigger.violation;
        reproduction.late_faults = run.recording.late_faults();
        reproduction.controller_resignations = run.recording.controller_resignations();
    }

    let figures: Vec<_> = worst
        .and_then(|run| isrlab_log_reports::timeline(&run.logs))
        .into_iter()
        .collect();
    // List the page before it is built, so that the document sees all files of the folder.
    folder.add(REPORT_FILE)?;
    let build_document = |results: &PlanResults, folder: &Folder| {
        let mut document = real::reproduction(results, &reproduction, &figures, Some(folder));
        document.notes = output::input_notes();
        document.link_files(&folder.manifest.files);
        document
    };
    let document = build_document(&results, &folder);
    let code_on_page = results.outcome().exit_code();
    write_page(
        &mut folder,
        &document.page(),
        results.is_complete().then_some(code_on_page),
    )?;

    let code = args
        .output
        .report_runs(document, &mut results, Some(&folder), json!(reproduction));
    if code != code_on_page {
        let page = build_document(&results, &folder).page();
        correct_page(&mut folder, &page, code);
    }
    Ok(code)
}

/// Returns a callback that prints each new phase of a run, and the elapsed time of the scenario.
fn progress(options: &OutputOptions, plan: &Plan) -> impl Fn(Phase) {
    let display = Display::new(!options.quiet, "{msg}");
    let last_kind = std::cell::Cell::new(None);
    let length = plan.scenario.duration();
    move |phase| {
        let kind = Some(discriminant(&phase));
        if last_kind.get() != kind {
            last_kind.set(kind);
            display.suspend(|| options.note(&phase.to_string()));
        } else if let Phase::Running { elapsed_ms } = phase {
            display.update(|_| format!("{}s of {length}", elapsed_ms / 1_000));
        }
    }
}

/// Calls `run_in` with the subfolder of each run, and writes the tables. Also returns the worst run.
fn repeat(
    args: &ReproduceArgs,
    plan: &Plan,
    folder: &mut Folder,
    reproduction: &mut Reproduction,
    run_in: impl Fn(&Path) -> real::Result<(RunRecord, RealRun)>,
) -> Result<(PlanResults, Option<RealRun>), Error> {
    let mut records = Vec::new();
    let mut worst = None;
    let mut stop = Stop::Interrupt;
    for number in 1..=args.repeat {
        if args.repeat > 1 {
            args.output
                .note(&format!("run {number} of {}", args.repeat));
        }

        let subfolder = folder.add(&format!("{RUN_PREFIX}{number}"))?;
        let (record, run) = match run_in(&subfolder) {
            Ok(finished) => finished,
            Err(real::Error::Interrupted) => break,
            Err(error) if records.is_empty() => return Err(error.into()),
            // The results are incomplete, but the violations of earlier runs still count.
            Err(error) => {
                output::error(&error.to_string());
                stop = Stop::Because(format!("the harness failed in run {number}"));
                break;
            }
        };

        let outcome = record.outcome();
        let is_worst_so_far = reproduction
            .outcomes
            .iter()
            .all(|earlier| outcome > *earlier);
        if is_worst_so_far {
            worst = Some(run);
            reproduction.compared_run = number;
        }
        reproduction.outcomes.push(outcome);
        records.push(record);
    }

    let mut tables = RunTables::without_producers(folder, Identity::by_profile(plan), None)?;
    let records = records
        .into_iter()
        .map(|record| tables.add(&record).map(|()| record));
    let results = PlanResults::of_real(plan, args.command(plan), stop, records)?;
    tables.commit()?;
    write_checks(folder, Identity::by_profile(plan), &results)?;
    Ok((results, worst))
}

/// Adds the recording, the tables and the timeline to the folder of a run. Times count from the scenario's start.
fn write_run(run: &mut RealRun, plan: &Plan, folder: &Path) -> Result<(), RunError> {
    run.logs.input.period = Some(Period {
        first_ms: run.start_ms,
        last_ms: run.start_ms + plan.scenario.duration().as_millis() as i64,
    });

    isrlab_log_reports::write_tables(&run.logs, |name| Ok(folder.join(name)))?;
    let mut files: Vec<(String, Vec<u8>)> = Vec::new();
    let timeline = isrlab_log_reports::timeline(&run.logs).map(|figure| figure.svg_file());
    files.extend(timeline.map(|(name, svg)| (name, svg.into())));
    files.push(("recording.json".into(), run.recording.to_json().into()));
    files.push(("offsets.csv".into(), run.offsets.clone().into()));

    for (name, content) in &files {
        AtomicFile::write(&folder.join(name), content)?;
    }
    Ok(())
}
