//! The one path of `replay`, `sweep` and `fuzz`: do the runs of a plan, write its folder, and report its checks.

use std::collections::BTreeMap;
use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::sync::Mutex;

use clap::Args;
use isrlab_reports::run_log::{Details, RunDetails, RunLog};
use isrlab_reports::table::{EventFiles, RunTables, write_checks};
use isrlab_reports::{document, figure, human};
use isrlab_runner::folder::{CommandKind, Folder, Manifest, REPORT_FILE};
use isrlab_runner::{
    Cell, Control, ExitCode, Parts, Plan, Results, RunError, Sampling, Seeds, dask, parallel,
    run_unobserved,
};
use isrlab_scenarios::Scenario;
use isrlab_sim::engine::SimTime;
use isrlab_sim::event::{NoObserver, Observer, Tee};
use serde_json::json;

use crate::args::{GateArgs, OutputOptions};
use crate::progress::with_progress;
use crate::scenario::{ScenarioArgs, default_folder, print_notes};
use crate::{examples, interrupt, output, paths};

// A doc comment would become the description of each command.
#[derive(Debug, Args)]
pub(crate) struct RunOptions {
    #[command(flatten)]
    pub input: ScenarioArgs,
    /// Exit with 1 on a loss that the settings allow, and with 3 if a fault never happened, an
    /// expectation was not decided, or a setting was not used. Records that retention deleted or a
    /// reader skipped are not losses; check them with an expectation
    #[arg(long, help_heading = "Exit code")]
    strict: bool,
    #[command(flatten)]
    gate: GateArgs,
    /// Output folder. Repeating an interrupted command continues it [default: a folder in isrlab-out]
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Replace other results in the output folder
    #[arg(long)]
    force: bool,
    /// Write no files
    #[arg(long, conflicts_with = "out")]
    no_files: bool,
    /// Number of parallel runs; it does not affect results [default: all cores]
    #[arg(long, value_name = "N")]
    threads: Option<NonZeroUsize>,
    #[command(flatten)]
    output: OutputOptions,
}

#[derive(Debug, Default, Args)]
#[command(next_help_heading = "On a cluster")]
pub(crate) struct Remote {
    /// Run on a cluster; the files are the same as on one machine
    #[arg(long, value_name = "ENGINE", value_parser = ["dask"])]
    on: Option<String>,
    /// Address of the Dask scheduler, such as tcp://head:8786 [default: start a local worker for each of --threads]
    #[arg(long, value_name = "ADDRESS", requires = "on")]
    scheduler: Option<String>,
}

impl RunOptions {
    /// Returns the plan of a replay.
    pub(crate) fn plan(&self, scenario: Scenario, seeds: u64) -> Plan {
        Plan {
            seeds: Seeds {
                first: self.input.seed.unwrap_or(scenario.seed()),
                count: seeds,
            },
            threads: self
                .threads
                .map_or_else(isrlab_runner::cores, NonZeroUsize::get),
            strict: self.strict,
            gate: self.gate.to_gate(),
            ..Plan::replay(scenario, self.input.reference())
        }
    }

    pub(crate) fn execute(&self, plan: &Plan, remote: &Remote) -> Result<ExitCode, RunError> {
        if remote.on.is_some() && plan.budget.is_some() {
            return Err(RunError::refused(
                "--on needs --seeds, because a budget cannot be split between machines",
            ));
        }
        print_notes(&plan.scenario, &plan.axes);
        let (mut results, details, mut folder) = with_progress(!self.output.quiet, |control| {
            plan.check(control)?;
            let mut folder = self.claim_folder(plan)?;
            self.run(plan, remote, folder.as_mut(), control)
                .map(|(results, details)| (results, details, folder))
        })?;
        let mut figures = Vec::new();
        if let Some(folder) = &mut folder {
            examples::save(&mut results, folder, &|line| self.output.note(line))?;
            write_checks(folder, &results)?;
            figures = figure::figures(&results, &details);
            for (name, svg) in figures.iter().map(figure::Figure::svg_file) {
                folder.write(&name, svg.as_bytes())?;
            }
            folder.add(REPORT_FILE)?;
        }
        let document = document::runs(&results, &details, &figures, folder.as_ref());
        if let Some(folder) = &mut folder {
            folder.write(REPORT_FILE, document.page().as_bytes())?;
            folder.write("plan.json", results.plan.to_json().as_bytes())?;
            if results.is_complete() && !interrupt::is_caught() {
                folder.manifest.command = results.plan.command();
                folder.finish(results.outcome().exit_code())?;
            }
        }
        let data = json!({ "event_limit_reached_ns": details.cut_at() });
        Ok(self
            .output
            .report_runs(document, results, folder.as_ref(), data))
    }

    fn claim_folder(&self, plan: &Plan) -> Result<Option<Folder>, RunError> {
        if self.no_files {
            return Ok(None);
        }
        let manifest = Manifest::of(plan);
        // A new search may not find the examples of a finished one again.
        let has_examples = |path: &PathBuf| {
            Manifest::find(path).ok().flatten().is_some_and(|earlier| {
                let is_same = earlier.plan_sha256 == manifest.plan_sha256 && plan.budget.is_none();
                !self.force
                    && !is_same
                    && earlier.exit_code.is_some()
                    && earlier
                        .files
                        .iter()
                        .any(|file| file.ends_with(examples::FOUND))
            })
        };
        let mut default = default_folder(&plan.scenario).display().to_string();
        if plan.kind != CommandKind::Replay {
            default += &format!("-{}", plan.kind.name());
        }
        let mut defaults = (1..).map(|number| {
            if number == 1 {
                default.clone()
            } else {
                format!("{default}-{number}")
            }
            .into()
        });
        let path = self
            .out
            .clone()
            .or_else(|| defaults.find(|path| !has_examples(path)))
            .expect("some number is free");
        if has_examples(&path) {
            return Err(RunError::refused(format!(
                "{} holds the examples of another search; nothing was changed: replace them with --force, or choose another folder with --out",
                path.display()
            )));
        }
        paths::check_output(&path)?;
        Folder::claim(&path, manifest, self.force || self.out.is_none()).map(Some)
    }

    /// Does the missing runs, and writes the tables of all.
    fn run(
        &self,
        plan: &Plan,
        remote: &Remote,
        folder: Option<&mut Folder>,
        control: Control<'_>,
    ) -> Result<(Results, Details), RunError> {
        let temporary;
        let path = match &folder {
            Some(folder) => folder.parts()?,
            None => {
                temporary = tempfile::tempdir().map_err(|source| {
                    RunError::io("create a folder in", &std::env::temp_dir(), source)
                })?;
                temporary.path().to_owned()
            }
        };
        let mut parts = Parts::open(plan, &path, control)?;
        if parts.runs_resumed > 0 {
            self.output.note(&format!(
                "note: continuing after {}",
                human::counted(parts.runs_resumed, "finished run")
            ));
        }
        let is_replay = plan.kind == CommandKind::Replay;
        let events = (is_replay && folder.is_some()).then_some(EventFiles { plan, parts: &path });
        // The first seed is often the only one. Its details are kept, so that it need not run again.
        let kept = Mutex::new(BTreeMap::new());
        let kept = || kept.lock().expect("no thread has panicked");
        let drawn_log = |cell: &Cell| {
            RunLog::new(cell.layout.clone()).with_samples(cell.spec.duration, plan.profiles.len())
        };
        if remote.on.is_some() {
            dask::run(&parts, remote.scheduler.as_deref())?;
        } else if is_replay {
            parts.run(&|cell, seed, keep_going| {
                let is_kept = seed == plan.seeds.first;
                let log = if is_kept {
                    drawn_log(cell)
                } else {
                    RunLog::new(cell.layout.clone())
                };
                let run = observe(cell, seed, events.as_ref(), log, keep_going)?;
                let record = run.as_ref().map(|run| run.record.clone());
                kept().extend(
                    run.filter(|_| is_kept)
                        .map(|run| ((cell.number, seed), run)),
                );
                Ok(record)
            })?;
        } else {
            parts.run(&run_unobserved)?;
        }
        let folder = folder.filter(|_| plan.kind != CommandKind::Fuzz);
        let mut tables = folder
            .map(|folder| RunTables::create(folder, plan, events.as_ref()))
            .transpose()?;
        let results =
            parts.results(|record| tables.as_mut().map_or(Ok(()), |tables| tables.add(record)))?;
        tables.map_or(Ok(()), RunTables::commit)?;
        let Some(seed) = results
            .worst_cell()
            .filter(|_| is_replay && results.is_complete())
            .map(|cell| cell.worst_seed)
        else {
            return Ok((results, Details::default()));
        };
        let runs = parallel(plan.threads, plan.cells(), |cell| {
            let first = kept().remove(&(cell, seed));
            // Only a violation has a story, so its run is repeated with more detail.
            let has_story = results
                .checks
                .iter()
                .any(|it| it.cell == Some(cell) && it.check.violation.is_some());
            if first.is_some() && !has_story {
                return Ok(first);
            }
            drop(first);
            let cell = plan.prepare(cell)?;
            let log = drawn_log(&cell);
            let log = if has_story { log.with_writes() } else { log };
            observe(&cell, seed, None, log, &mut |_| !control.is_stopped())
        })?;
        Ok((results, Details { runs }))
    }
}

/// Does one run of a replay; `None` after an interrupt.
fn observe(
    cell: &Cell,
    seed: u64,
    files: Option<&EventFiles<'_>>,
    mut log: RunLog,
    keep_going: &mut dyn FnMut(SimTime) -> bool,
) -> Result<Option<RunDetails>, RunError> {
    let run = |rows: &mut dyn Observer, has_failed: &dyn Fn() -> bool| {
        let keep_going = &mut |now| !has_failed() && keep_going(now);
        let run = isrlab_runner::run(
            cell,
            seed,
            Sampling::Always,
            &mut Tee::new(&mut log, rows),
            keep_going,
        )?;
        Ok(run.map(|run| RunDetails::new(cell, run, log)))
    };
    match files {
        Some(files) => files.write(cell, seed, run),
        None => run(&mut NoObserver, &|| false),
    }
}

/// `isrlab worker` reads a plan and a part, one line each, and prints the continued part.
pub(crate) fn worker() -> Result<ExitCode, RunError> {
    let [plan, part] = [(); 2].map(|()| {
        std::io::stdin()
            .lines()
            .next()
            .and_then(Result::ok)
            .unwrap_or_default()
    });
    // Standard input closes if the Dask worker that started this process dies.
    std::thread::spawn(|| {
        let _ = std::io::copy(&mut std::io::stdin(), &mut std::io::sink());
        std::process::exit(ExitCode::Inconclusive as i32)
    });
    Ok(output::result(
        &(isrlab_runner::work(&plan, &part)? + "\n"),
        ExitCode::Held,
    ))
}
