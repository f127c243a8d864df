//! `isrlab replay` and `isrlab sweep`. A replay is a sweep that varies no key, and records the events of its runs.
//!
//! A *cell* is one profile with one value for each varied key. It runs once with each seed. Every run leaves a
//! *record* with its metrics and checks. A replay also needs the *details* of one seed: the changes and samples
//! from which its figures and stories are made.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard};

use clap::Args;
use isrlab_reports::document::{self, Document};
use isrlab_reports::figure::{self, Figure};
use isrlab_reports::run_log::{Details, RunDetails, RunLog};
use isrlab_reports::story;
use isrlab_reports::table::{
    EventFiles, Identity, RunTables, write_checks, write_differences, write_effects, write_map,
};
use isrlab_runner::folder::Folder;
use isrlab_runner::{
    AllRuns, Cell, Control, Driver, ExitCode, FurtherSeeds, ObservedRun, Parts, Plan, PlanResults,
    Repeat, RunError, RunRecord, Statistic, parallel,
};
use isrlab_scenarios::ByDefault;
use isrlab_sim::event::{NoObserver, Observer, Tee};
use serde_json::{Value, json};

use crate::details::details;
use crate::execute::{Remote, Report, Rerun, RunArgs, table_in};
use crate::find::{self, FindArgs};
use crate::output::Error;
use crate::progress::{check_with_progress, set_activity};
use crate::scenario::print_notes_for;
use crate::{estimate, interrupt};

#[derive(Debug, Args)]
pub(crate) struct ReplayArgs {
    /// Repeat each run with this many random seeds [default: a replay of your own test tries 20 and shows one, and any
    /// other runs 1; a sweep runs the scenario's, or 20 if it has expectations]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..=1_000_000))]
    seeds: Option<u64>,
    #[command(flatten)]
    pub run: RunArgs,
}

#[derive(Debug, Args)]
pub(crate) struct SweepArgs {
    /// Try several values of a setting: a list, such as replica.lag.time.max.ms=5s,10s,30s, or a
    /// range, such as link.follower.latency=1ms..50ms/8 (8 evenly spaced values; 1ms..1s/7/log for
    /// logarithmic spacing). Repeat the option to run all combinations; three or more keys are
    /// ranked by their effect [default: the scenario's own]
    #[arg(long, value_name = "KEY=VALUES")]
    vary: Vec<String>,
    #[command(flatten)]
    find: FindArgs,
    /// Show and plot this metric, besides those of the expectations; repeatable [default: the most
    /// serious metrics that differ]
    #[arg(long, value_name = "METRIC")]
    plot: Vec<Statistic>,
    #[command(flatten)]
    replay: ReplayArgs,
    #[command(flatten)]
    remote: Remote,
}

/// Loads the scenario, and plans a run for each profile and seed.
fn plan(args: &ReplayArgs) -> Result<Plan, Error> {
    let scenario = args.run.input.load(ByDefault::Compared)?;
    Ok(args.run.plan(scenario, args.seeds.unwrap_or(1)))
}

/// Plans a replay, and runs it.
pub(crate) fn replay(args: &ReplayArgs) -> Result<ExitCode, Error> {
    let options = &args.run;
    let mut plan = plan(args)?;
    if args.seeds.is_none() && options.input.seed.is_none() {
        plan = plan.with_further_seeds();
    }
    run_replay(options, &options.reduce(plan)?)
}

/// Runs the scenario under each profile, and reports the results with the details of the worst seed.
pub(crate) fn run_replay(options: &RunArgs, plan: &Plan) -> Result<ExitCode, Error> {
    print_notes_for(&plan.scenario, &[], &options.output);
    let here = &Remote::default();
    plan.check(interrupt::control())?;
    estimate::announce(plan, &options.output, here)?;

    options.execute(
        plan,
        plan.command_line(),
        Rerun::SameResults,
        here,
        |driver, folder| {
            let identity = Identity::by_profile(plan);
            let parts = driver.parts.filter(|_| folder.is_some());
            let recorder = Recorder {
                plan,
                events: parts.map(|parts| EventFiles { identity, parts }),
                kept: Mutex::default(),
            };
            let driver = Driver {
                recorder: Some(&|cell, seed, run| recorder.record(cell, seed, run)),
                ..driver
            };

            let events = recorder.events.as_ref();
            let table = table_in(folder, |folder| RunTables::create(folder, identity, events));
            let (results, ()) = driver.run(plan, FurtherSeeds::default(), table)?;
            let details = recorder.details_of_worst_seed(&results, driver.control)?;
            Ok((results, Replay(details)))
        },
    )
}

/// The report of a replay, with the details of its worst seed.
struct Replay(Details);

impl Report for Replay {
    fn write(
        &mut self,
        results: &mut PlanResults,
        folder: &mut Folder,
    ) -> Result<Vec<Figure>, RunError> {
        write_checks(folder, Identity::by_profile(&results.plan), results)?;
        Ok(figure::figures(results, &self.0))
    }

    fn document(
        &self,
        results: &PlanResults,
        figures: &[Figure],
        folder: Option<&Folder>,
    ) -> Document {
        document::replay(results, &self.0, figures, folder)
    }

    fn add_fields(&self, json: &mut Value) {
        json["event_limit_reached_ns"] = json!(self.0.cut_at());
    }
}

/// Plans a sweep, and runs it.
pub(crate) fn sweep(args: &SweepArgs) -> Result<ExitCode, Error> {
    let mut plan = plan(&args.replay)?.into_sweep(&args.vary, args.replay.seeds)?;
    plan.plots.clone_from(&args.plot);
    let plan = args.replay.run.reduce(args.find.apply(plan)?)?;
    run_sweep(&args.replay.run, &plan, &args.remote)
}

/// Runs each cell, on this machine or on Dask, and reports how the cells differ.
pub(crate) fn run_sweep(
    options: &RunArgs,
    plan: &Plan,
    remote: &Remote,
) -> Result<ExitCode, Error> {
    print_notes_for(&plan.scenario, &plan.axes, &options.output);
    estimate::announce(plan, &options.output, remote)?;
    check_with_progress(plan, !options.output.quiet)?;
    if plan.find().is_some() {
        return find::run(plan, options, remote);
    }

    options.execute(
        plan,
        plan.command_line(),
        Rerun::SameResults,
        remote,
        |driver, mut folder| {
            let table = table_in(folder.as_deref_mut(), |folder| {
                RunTables::create(folder, Identity::by_cell(plan), None)
            });
            let (mut results, ()) = driver.run(plan, AllRuns, table)?;

            let path = driver.parts.expect("a command saves its runs");
            let parts = Parts::new(plan, path, driver.control);
            match folder {
                Some(folder) => write_differences(folder, &parts, &mut results)?,
                None => results.compare(&parts, |_| Ok(()))?,
            }
            results.rank_keys(&parts)?;
            let failed_run = observe_worst_failure(&results, driver.control)?;
            Ok((results, Sweep(failed_run)))
        },
    )
}

/// The report of a sweep, with the details of its worst run if that failed.
struct Sweep(Details);

impl Report for Sweep {
    fn write(
        &mut self,
        results: &mut PlanResults,
        folder: &mut Folder,
    ) -> Result<Vec<Figure>, RunError> {
        write_checks(folder, Identity::by_cell(&results.plan), results)?;
        write_map(folder, results)?;
        write_effects(folder, results)?;
        // The figures of a sweep show no single run.
        Ok(figure::figures(results, &Details::default()))
    }

    fn document(
        &self,
        results: &PlanResults,
        figures: &[Figure],
        folder: Option<&Folder>,
    ) -> Document {
        document::sweep(results, &self.0, figures, folder)
    }
}

/// Repeats the worst run of a complete sweep for its details, if it failed.
fn observe_worst_failure(results: &PlanResults, control: Control<'_>) -> Result<Details, RunError> {
    let has_failed = results.is_complete() && results.outcome().is_failure();
    let Some(worst) = results.worst_cell().filter(|_| has_failed) else {
        return Ok(Details::default());
    };

    set_activity("recording the worst run for the report");
    let repeat = Repeat::of(&results.plan, worst.cell, worst.worst_seed)?.with_samples();
    let run = details(
        &repeat,
        RunLog::new(repeat.cell.layout.clone()),
        None,
        control,
    )?;
    Ok(Details {
        runs: run.into_iter().collect(),
    })
}

/// Observes the runs of a replay.
struct Recorder<'a> {
    plan: &'a Plan,
    /// `None` with `--no-files`.
    events: Option<EventFiles<'a>>,
    /// By cell: the details of the first or only seed, so that it need not run again for the figures.
    kept: Mutex<BTreeMap<usize, RunDetails>>,
}

impl Recorder<'_> {
    fn kept(&self) -> MutexGuard<'_, BTreeMap<usize, RunDetails>> {
        self.kept.lock().expect("no thread has panicked")
    }

    /// Passes the events of a run to its log and its files. Returns `None` after an interrupt.
    fn record(
        &self,
        cell: &Cell,
        seed: u64,
        run: &mut ObservedRun<'_>,
    ) -> Result<Option<RunRecord>, RunError> {
        let is_kept = seed == self.plan.seeds.first || self.plan.seeds.count == 1;
        let mut log = RunLog::new(cell.layout.clone());
        if is_kept {
            self.kept().remove(&cell.number);
            log = self.log_with_samples(cell);
        }

        let run_with = |rows: &mut dyn Observer, has_write_failed: &dyn Fn() -> bool| {
            let run = run(&mut Tee::new(&mut log, rows), &|| !has_write_failed())?;
            Ok(run.map(|mut run| {
                // Otherwise neither a table nor the report shows the waits of this run.
                if is_kept || self.events.is_some() {
                    run.explain_longest_waits(cell, interrupt::control());
                }
                RunDetails::new(cell, run, log)
            }))
        };
        let details = match &self.events {
            Some(files) => files.write(cell, seed, run_with)?,
            None => run_with(&mut NoObserver, &|| false)?,
        };

        let record = details.as_ref().map(|run| run.record.clone());
        self.kept()
            .extend(details.filter(|_| is_kept).map(|run| (cell.number, run)));
        Ok(record)
    }

    /// Returns an empty log that also keeps the samples for figures.
    fn log_with_samples(&self, cell: &Cell) -> RunLog {
        RunLog::new(cell.layout.clone()).with_samples(cell.spec.duration, self.plan.profiles.len())
    }

    /// Returns the details of each cell with the worst seed; none unless the results are complete.
    fn details_of_worst_seed(
        &self,
        results: &PlanResults,
        control: Control<'_>,
    ) -> Result<Details, RunError> {
        set_activity("recording the run for the report");
        let seed = match results.worst_cell() {
            Some(cell) if results.is_complete() => cell.worst_seed,
            _ => return Ok(Details::default()),
        };

        let runs = parallel(self.plan.threads, self.plan.cells(), |cell| {
            // Following every record is slow, so a run is repeated for that only if a story needs it.
            let mut checks = results.checks.iter();
            let needs_writes =
                checks.any(|total| total.cell == Some(cell) && story::needs_writes(&total.check));
            let kept = self.kept().remove(&cell);
            let waits = match kept.filter(|run| run.record.seed == seed) {
                Some(run) if !needs_writes => return Ok(Some(run)),
                run => run.map(|run| run.waits),
            };
            let repeat = Repeat::of(self.plan, cell, seed)?.with_samples();
            let log = self.log_with_samples(&repeat.cell);
            details(
                &repeat,
                if needs_writes { log.with_writes() } else { log },
                waits,
                control,
            )
        })?;
        Ok(Details { runs })
    }
}
