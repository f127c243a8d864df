//! `isrlab reproduce`.

use std::mem::discriminant;
use std::path::{Path, PathBuf};

use clap::builder::NonEmptyStringValueParser;
use isrlab_kafka::logs::Period;
use isrlab_reports::table::{RunTables, logs_tables, write_checks};
use isrlab_reports::{document, figure};
use isrlab_runner::folder::{AtomicFile, Folder, FolderKind, Manifest, REPORT_FILE, RUN_PREFIX};
use isrlab_runner::{
    Check, CheckKind, CheckTotal, ExitCode, HEADLINES, Plan, Results, RunError, Status,
};
use isrlab_scenarios::{ByDefault, key_value};
use isrlab_validation::compare::{Prediction, SEEDS};
use isrlab_validation::{self as real, Build, Kafka, Monitor, Phase, RealRun, Trigger};
use serde_json::json;

use crate::args::OutputOptions;
use crate::output::Error;
use crate::progress::Display;
use crate::scenario::{self, ScenarioArgs};
use crate::{interrupt, paths};

pub(crate) const EXIT_CODES: &str = "\
Exit codes:
  0  the build violated no guarantee that the run tested
  1  it violated a guarantee, even an expected one, or an expectation that limits harm
  2  invalid options or input, or a scenario that real brokers cannot run
  3  no verdict: the trigger never occurred, the machine was too slow, a process failed, or Ctrl-C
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
    /// Exit with 1 on a loss that the settings allow, and with 3 if an expectation or invariant was not tested
    #[arg(long)]
    strict: bool,
    /// Output folder [default: one in isrlab-out]
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Replace other results in the output folder
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    output: OutputOptions,
}

impl ReproduceArgs {
    fn plan(&self) -> Result<(Plan, Build), Error> {
        let written = scenario::read(&self.scenario, false)?;
        let profile = self
            .profile
            .as_ref()
            .map(|name| written.profile(name))
            .transpose();
        let build = Build::find(
            &self.kafka,
            &self.classpath,
            profile.map_err(RunError::refused)?,
        )?;
        let input = ScenarioArgs {
            profile: vec![build.version.profile.name().to_owned()],
            seed: self.seed,
            set: self.set.clone(),
            ..ScenarioArgs::default()
        };
        let scenario = scenario::apply(written, &input.with_seed_as_key(), ByDefault::First)?;
        scenario::print_notes(&scenario, &[]);
        let mut plan = Plan::replay(scenario, &self.scenario);
        (plan.kind, plan.seeds.count, plan.strict) =
            (FolderKind::Reproduce, self.repeat, self.strict);
        plan.build.push(("--kafka", self.kafka.clone()));
        plan.build.extend(
            self.classpath
                .iter()
                .map(|it| ("--classpath", it.display().to_string())),
        );
        Ok((plan, build))
    }

    fn claim_folder(&self, plan: &Plan) -> Result<Folder, RunError> {
        let default = format!(
            "{}-reproduce",
            scenario::default_folder(&plan.scenario).display()
        );
        let path = self.out.clone().unwrap_or(default.into());
        paths::check_folder(&path)?;
        let mut folder =
            Folder::claim(&path, Manifest::of(plan), self.force || self.out.is_none())?;
        let text = plan.scenario.merged_text().map_err(RunError::refused)?;
        folder.write("scenario.toml", text.as_bytes())?;
        Ok(folder)
    }
}

pub(crate) fn reproduce(args: &ReproduceArgs) -> Result<ExitCode, Error> {
    let stop = &interrupt::catch();
    let (plan, build) = args.plan()?;
    let staged = real::Plan::new(&plan.scenario, &build.version)?;
    staged
        .notes
        .iter()
        .for_each(|note| args.output.note(&format!("note: {note}")));
    let cell = plan.prepare(0)?;
    let trigger = Trigger::new(&cell, interrupt::is_caught)?;
    let mut folder = args.claim_folder(&plan)?;
    let display = Display::new(!args.output.quiet, "{msg}");
    let last_phase = std::cell::Cell::new(None);
    let progress = &|phase: Phase| {
        let is_new = last_phase.replace(Some(discriminant(&phase))) != Some(discriminant(&phase));
        match phase {
            _ if is_new => display.suspend(|| args.output.note(&phase.to_string())),
            Phase::Running { elapsed_ms } => display
                .update(|_| format!("{}s of {}", elapsed_ms / 1_000, plan.scenario.duration())),
            _ => {}
        }
    };
    let kafka = Kafka::open(&build, &staged, Monitor { stop, progress })?;
    let hashes = kafka
        .hashes
        .iter()
        .map(|(path, hash)| format!("{hash}  {}\n", path.display()));
    folder.write("jars.sha256", String::from_iter(hashes).as_bytes())?;

    let (mut records, mut failure) = (Vec::new(), None);
    let mut worst: Option<(_, u64, RealRun)> = None;
    for number in 1..=args.repeat {
        if args.repeat > 1 {
            display.suspend(|| {
                args.output
                    .note(&format!("run {number} of {}", args.repeat))
            });
        }
        let path = folder.add(&format!("{RUN_PREFIX}{number}"))?;
        let mut run = match real::record(&kafka, &staged, &path) {
            Ok(run) => run,
            Err(real::Error::Interrupted) => break,
            Err(error) if records.is_empty() => return Err(error.into()),
            // The violations of earlier runs still count.
            Err(error) => {
                failure = Some(Check::new(
                    CheckKind::Completion,
                    "a cluster failed",
                    Status::Undecided,
                    error.to_string(),
                ));
                break;
            }
        };
        write_run(&mut run, &plan, &path)?;
        let record = trigger.judge(&run);
        let outcome = record.outcome(plan.strict);
        if worst.as_ref().is_none_or(|(other, ..)| outcome > *other) {
            worst = Some((outcome, number, run));
        }
        records.push(record);
    }
    let mut tables = RunTables::create(&mut folder, &plan, None)?;
    let mut results = Results::of(
        &plan,
        records.into_iter().map(|it| tables.add(&it).map(|()| it)),
    )?;
    tables.commit()?;
    results
        .checks
        .extend(failure.map(|check| CheckTotal::new(check, plan.strict)));
    write_checks(&mut folder, &results)?;

    let (mut rows, mut figures, mut findings) = (Vec::new(), Vec::new(), Vec::new());
    if let Some((_, number, run)) = &worst {
        display.suspend(|| args.output.note(&format!("simulating {SEEDS} seeds")));
        let (profile, threads) = (&build.version.profile, isrlab_runner::cores());
        match Prediction::new(&plan.scenario, profile, &run.recording.setup, threads, stop) {
            Ok(prediction) => rows.extend(
                prediction
                    .iter()
                    .flat_map(|it| it.compare(&run.recording.observed)),
            ),
            Err(error) => findings.push(format!("The simulation failed: {error}.")),
        }
        figures.extend(figure::observed(&run.logs));
        if args.repeat > 1 {
            let (failed, finished) = (results.cells[0].runs_failed, results.runs_finished);
            let flapped =
                results.cells[0].metric("flapped").mean().unwrap_or(0.0) * finished as f64;
            findings.push(format!(
                "{failed} of {finished} runs failed a check. Replicas left the ISR and came back in {flapped:.0}. \
                 The table and the figure show run {number}."
            ));
        }
        findings.extend(trigger.violation.map(|it| {
            let (profile, property, cause) = (profile.name(), it.property.name(), it.cause.name());
            format!("The simulation of {profile} violates {property} (cause: {cause}).")
        }));
    }
    // The terminal has room only for the first rows.
    let rank = |name: &str| {
        HEADLINES
            .iter()
            .position(|it| it.metric == name)
            .unwrap_or(usize::MAX)
    };
    rows.sort_by_key(|row| (row.agrees, rank(&row.name)));
    let shown = rows.iter().filter(|row| !row.is_trivial);
    let shown = Vec::from_iter(shown.map(|row| {
        (
            [&row.name, &row.real, &row.simulated].map(String::clone),
            row.agrees,
        )
    }));
    let patched = if args.classpath.is_empty() {
        ""
    } else {
        " with patched classes"
    };
    let name = format!("real Kafka {}{patched}", build.version.name);
    folder.add(REPORT_FILE)?;
    let mut document = document::reproduction(&results, &name, &shown, &figures, &folder);
    document.verdict.findings = findings;
    folder.write(REPORT_FILE, document.page().as_bytes())?;
    if results.is_complete() {
        folder.finish(results.outcome().exit_code())?;
    }
    let data = json!({ "kafka": build.version.name, "comparison": rows });
    Ok(args
        .output
        .report_runs(document, results, Some(&folder), data))
}

/// Adds the recording, the tables and the timeline to the logs of a run. Their times count from the scenario's start.
fn write_run(run: &mut RealRun, plan: &Plan, folder: &Path) -> Result<(), RunError> {
    run.logs.input.period = Some(Period {
        first_ms: run.start_ms,
        last_ms: run.start_ms + plan.scenario.duration().as_millis() as i64,
    });
    let mut files = logs_tables(&run.logs);
    files.extend(
        figure::observed(&run.logs)
            .map(|it| it.svg_file())
            .map(|(name, svg)| (name, svg.into())),
    );
    files.push(("recording.json".into(), run.recording.to_json().into()));
    files.push(("offsets.csv".into(), run.offsets.clone().into()));
    files
        .iter()
        .try_for_each(|(name, content)| AtomicFile::write(&folder.join(name), content))
}
