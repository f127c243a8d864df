//! The options and steps that `replay`, `sweep`, `worst` and `fuzz` share: claim a folder, drive the runs, and report.
//!
//! To *claim* a folder is to lock it for the command's output. A *part* is a range of runs that is saved as one
//! file, so that repeating an interrupted command continues it.

use std::cell::RefCell;
use std::path::PathBuf;

use clap::Args;
use isrlab_reports::document::Document;
use isrlab_reports::figure::Figure;
use isrlab_reports::human;
use isrlab_runner::folder::{Folder, Manifest, Original, PLAN_FILE, REPORT_FILE};
use isrlab_runner::{Driver, ExitCode, Finished, Parts, Plan, PlanResults, RunError, Seeds, dask};
use isrlab_scenarios::Scenario;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::args::{GateArgs, OutputOptions};
use crate::report::{correct_page, write_page};
use crate::scenario::ScenarioArgs;
use crate::{folder, interrupt, output, paths, progress};

// A doc comment would become the description of each command.
#[derive(Debug, Args)]
pub(crate) struct RunArgs {
    #[command(flatten)]
    pub input: ScenarioArgs,
    /// Run a small copy of a large cluster: the same brokers and settings, with few partitions and a light load. A test
    /// that finds nothing is then incomplete, unless it allows not-simulated.full-load
    #[arg(long)]
    reduce: bool,
    /// Make the command a test even if nothing is expected. A test exits with 1 if acknowledged records are lost
    /// unexpectedly, even if a setting such as acks=1 allows it. It exits with 3 if a run was cut short, a fault or
    /// a setting had no effect, or an expectation or invariant was not tested
    #[arg(long, help_heading = "Exit code")]
    strict: bool,
    #[command(flatten)]
    gate: GateArgs,
    /// Output folder. Repeating an interrupted command continues it [default: a folder in isrlab-out]
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Write no files
    #[arg(long, conflicts_with = "out")]
    no_files: bool,
    /// Number of parallel runs; it does not affect results [default: all cores]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=1_024))]
    threads: Option<u16>,
    #[command(flatten)]
    pub output: OutputOptions,
    /// The folder whose command is repeated, if any.
    #[arg(skip)]
    pub original: Option<Original>,
    /// The output folder of a repetition that keeps no files. It needs its tables for the comparison.
    #[arg(skip)]
    scratch: Option<TempDir>,
}

#[derive(Debug, Default, Args)]
#[command(next_help_heading = "On a cluster")]
pub(crate) struct Remote {
    /// Run on a cluster; the files are the same as on one machine
    #[arg(long, value_name = "ENGINE", value_parser = ["dask"])]
    pub on: Option<String>,
    /// Address of the Dask scheduler, such as tcp://head:8786 [default: start a local worker for each of --threads]
    #[arg(long, value_name = "ADDRESS", requires = "on")]
    pub scheduler: Option<String>,
}

impl Remote {
    /// Returns `None` if the runs stay on this machine.
    pub(crate) fn session<F: Finished>(&self) -> Option<dask::Session<F>> {
        let scheduler = self.scheduler.as_deref();
        self.on.is_some().then(|| dask::Session::new(scheduler))
    }
}

/// The effect of running the same command again.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Rerun {
    /// The command line decides all results.
    SameResults,
    /// The results depend on the wall clock, as with `fuzz --budget`.
    MayDiffer,
}

/// The part of a command's output that depends on its strategy.
pub(crate) trait Report {
    /// Writes `checks.csv` and the other files of its findings. Returns the figures.
    fn write(
        &mut self,
        results: &mut PlanResults,
        folder: &mut Folder,
    ) -> Result<Vec<Figure>, RunError>;

    fn document(
        &self,
        results: &PlanResults,
        figures: &[Figure],
        folder: Option<&Folder>,
    ) -> Document;

    /// Sets the fields of the JSON output that are not in the document.
    fn add_fields(&self, _: &mut Value) {}
}

impl RunArgs {
    /// Returns the plan of a replay.
    pub(crate) fn plan(&self, scenario: Scenario, seeds: u64) -> Plan {
        Plan {
            seeds: Seeds {
                first: self.input.seed.unwrap_or(scenario.seed()),
                count: seeds,
            },
            threads: self.threads(),
            strict: self.strict,
            gate: self.gate.to_gate(),
            ..Plan::replay(scenario, self.input.reference())
        }
    }

    /// Applies `--reduce` to a complete plan.
    pub(crate) fn reduce(&self, plan: Plan) -> Result<Plan, RunError> {
        if self.reduce {
            plan.into_reduced()
        } else {
            Ok(plan)
        }
    }

    pub(crate) fn threads(&self) -> usize {
        self.threads.map_or_else(isrlab_runner::cores, usize::from)
    }

    /// Returns the options for a repetition of the `original` folder. Its default output is `isrlab-out/NAME-repeat`.
    pub(crate) fn repeating(mut self, original: Original) -> Result<Self, RunError> {
        if self.out.is_none()
            && !self.no_files
            && paths::check_output(folder::repeat_folder(&original.path).as_ref()).is_err()
        {
            self.output.note("note: no files are kept, because isrlab-out would be in the repeated folder; choose another with --out");
            self.no_files = true;
        }
        if self.no_files {
            let scratch = self.scratch.insert(temporary_folder()?);
            self.out = Some(scratch.path().to_owned());
            self.no_files = false;
        }
        self.original = Some(original);
        Ok(self)
    }

    /// Returns the folder to which a repetition writes.
    pub(crate) fn repetition_folder(&self) -> Option<PathBuf> {
        let default = |original: &Original| folder::repeat_folder(&original.path).into();
        self.out.clone().or(self.original.as_ref().map(default))
    }

    /// Whether the folder is deleted when the command ends.
    pub(crate) fn has_scratch_folder(&self) -> bool {
        self.scratch.is_some()
    }

    /// Claims `--out`, or else the scenario's default folder; `None` with `--no-files`.
    fn claim_folder(
        &self,
        plan: &Plan,
        command: String,
        rerun: Rerun,
    ) -> Result<Option<Folder>, RunError> {
        if self.no_files {
            return Ok(None);
        }

        let manifest = Manifest::of(plan, command);
        let is_protected = |path: &PathBuf| {
            let Ok(Some(earlier)) = Manifest::find(path) else {
                return false;
            };
            // An older format has another digest for the same plan.
            let has_same_plan = || {
                earlier.plan_sha256 == manifest.plan_sha256
                    || Original::open(path).is_ok_and(|(_, old)| old.to_json() == plan.to_json())
            };
            folder::has_examples(&earlier)
                && !self.output.overwrite.force
                && !(rerun == Rerun::SameResults && has_same_plan())
        };

        let default = match &self.original {
            Some(original) => folder::repeat_folder(&original.path),
            None => folder::default_folder(plan.scenario.name(), plan.kind()),
        };
        let is_taken =
            |path: &PathBuf| is_protected(path) || (folder::keeps_all() && path.exists());
        let path = match &self.out {
            Some(out) => out.clone(),
            None => folder::numbered(default)
                .find(|path| !is_taken(path))
                .expect("some number is free"),
        };
        folder::choose(&path, &manifest);
        if is_protected(&path) {
            return Err(RunError::Occupied(format!(
                "{} holds the examples of another search; no result was replaced: replace them with --force, or choose another folder with --out",
                path.display()
            )));
        }

        paths::check_output(&path)?;
        let replace = self.output.overwrite.in_folder(self.out.as_deref());
        Folder::claim(&path, manifest, replace).map(Some)
    }

    /// Claims the folder, lets `work` do the runs with a driver that saves them there, and reports the results.
    pub(crate) fn execute<R: Report>(
        &self,
        plan: &Plan,
        command: String,
        rerun: Rerun,
        remote: &Remote,
        work: impl FnOnce(Driver<'_>, Option<&mut Folder>) -> Result<(PlanResults, R), RunError>,
    ) -> Result<ExitCode, output::Error> {
        let mut folder = self.claim_folder(plan, command, rerun)?;
        let (results, mut report) = progress::with_progress(!self.output.quiet, |control| {
            let (path, _temporary) = parts_path(folder.as_ref())?;
            let on_dask = remote
                .session()
                .map(RefCell::new)
                .map(|session| move |parts: &Parts<'_>| session.borrow_mut().run(parts));
            let on_resume = |runs| {
                let runs = human::counted(runs, "finished run");
                self.output.note(&format!("note: continuing after {runs}"));
            };
            let driver = Driver {
                control,
                parts: Some(&path),
                remote: on_dask.as_ref().map(|run| run as _),
                on_resume: Some(&on_resume),
                recorder: None,
            };
            work(driver, folder.as_mut())
        })?;
        self.report(folder, results, &mut report)
    }

    /// Writes the files, the figures and the page, finishes the folder, and prints the document.
    fn report(
        &self,
        mut folder: Option<Folder>,
        mut results: PlanResults,
        report: &mut dyn Report,
    ) -> Result<ExitCode, output::Error> {
        progress::set_activity("writing the report");
        let mut figures = Vec::new();
        if let Some(folder) = &mut folder {
            figures = report.write(&mut results, folder)?;
            for (name, svg) in figures.iter().map(Figure::svg_file) {
                folder.write(&name, svg.as_bytes())?;
            }
            // List the page before it is built, so that the document finds it among the files.
            folder.add(REPORT_FILE)?;
        }

        let complete_document = |results: &PlanResults, folder: Option<&Folder>| {
            let folder = folder.filter(|_| self.scratch.is_none());
            let mut document = report.document(results, &figures, folder);
            document.notes = output::input_notes();
            if let Some(folder) = folder {
                document.link_files(&folder.manifest.files);
            }
            document
        };
        let mut document = complete_document(&results, folder.as_ref());
        let code_on_page = results.outcome().exit_code();
        if let Some(folder) = &mut folder {
            folder.write(
                PLAN_FILE,
                results.plan.to_file(output::input_notes()).as_bytes(),
            )?;
            let is_finished = results.is_complete() && !interrupt::is_caught();
            if is_finished {
                // The command can have changed: a finished search names its `--seeds` in place of its `--budget`.
                folder.manifest.command.clone_from(&results.command);
                folder.manifest.seeds = Some(results.seeds_judged());
            }
            write_page(
                folder,
                &document.page(),
                is_finished.then_some(code_on_page),
            )?;

            // No file mentions the comparison, so that a repetition has the same bytes.
            if is_finished && let Some(original) = &self.original {
                document.add_repetition(original, folder, &mut results.checks);
            }
        }

        let mut folder = folder.filter(|_| self.scratch.is_none());
        let code_before_report = results.outcome().exit_code();
        let mut data = json!({ "event_limit_reached_ns": null });
        if let Some(reduction) = results.plan.reduction() {
            data["reduction"] = json!(reduction);
        }
        report.add_fields(&mut data);
        let code = self
            .output
            .report_runs(document, &mut results, folder.as_ref(), data);
        if code != code_before_report
            && let Some(folder) = &mut folder
        {
            let page = complete_document(&results, Some(folder)).page();
            correct_page(folder, &page, code);
        }
        Ok(code)
    }
}

/// Returns the path for the parts. Without a `folder`, it exists until the second value is dropped.
fn parts_path(folder: Option<&Folder>) -> Result<(PathBuf, Option<TempDir>), RunError> {
    if let Some(folder) = folder {
        return Ok((folder.parts()?, None));
    }
    let temporary = temporary_folder()?;
    Ok((temporary.path().to_owned(), Some(temporary)))
}

fn temporary_folder() -> Result<TempDir, RunError> {
    tempfile::tempdir().map_err(RunError::io("create a folder in", &std::env::temp_dir()))
}

/// Returns the function with which a [`Driver`] opens its table. It calls `create` if there is a folder.
pub(crate) fn table_in<T>(
    folder: Option<&mut Folder>,
    create: impl FnOnce(&mut Folder) -> Result<T, RunError>,
) -> impl FnOnce() -> Result<Option<T>, RunError> {
    || {
        progress::set_activity("adding up the runs");
        folder.map(create).transpose()
    }
}

/// `isrlab worker` reads a plan and a part, one line each, and prints the continued part.
pub(crate) fn worker() -> Result<ExitCode, RunError> {
    let read_line = || {
        let line = std::io::stdin().lines().next();
        line.and_then(Result::ok).unwrap_or_default()
    };
    let plan = read_line();
    let part = read_line();

    // Standard input closes if the Dask worker that started this process dies.
    interrupt::exit_with_input();

    Ok(output::result(
        &(dask::work(&plan, &part)? + "\n"),
        ExitCode::Held,
    ))
}
