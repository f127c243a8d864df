//! `isrlab replay` and `isrlab sweep`. A replay is a sweep that varies no key, and records the events of its runs.
//!
//! A *cell* is one profile with one value for each varied key. It runs once with each seed. Every run leaves a
//! *record* with its metrics and checks. A replay also needs the *details* of one seed: the changes and samples
//! from which its figures and stories are made.

use std::collections::BTreeMap;
use std::sync::Mutex;

use clap::Args;
use isrlab_reports::run_log::{Details, RunDetails, RunLog};
use isrlab_reports::table::{EventFiles, Identity, write_differences};
use isrlab_reports::{document, story};
use isrlab_runner::folder::Folder;
use isrlab_runner::{
    Budget, Cell, Control, ExitCode, Parts, Plan, PlanResults, RunError, Sampling, SeedTrial,
    Statistic, TrialLength, parallel, run_unobserved,
};
use isrlab_scenarios::ByDefault;
use isrlab_sim::engine::SimTime;
use isrlab_sim::event::{NoObserver, Observer, Tee};

use crate::execute::{Remote, Rerun, RunArgs, parts_path, tabulate};
use crate::find::{self, FindArgs};
use crate::interrupt;
use crate::output::Error;
use crate::progress::{self, check_with_progress, set_activity, with_progress};
use crate::scenario::print_notes_for;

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
    run_replay(options, &plan)
}

/// Runs the scenario under each profile, and reports the results with the details of the worst seed.
pub(crate) fn run_replay(options: &RunArgs, plan: &Plan) -> Result<ExitCode, Error> {
    print_notes_for(&plan.scenario, &[], &options.output);
    plan.check(interrupt::control())?;

    let mut folder = options.claim_folder(plan, plan.replay_command(), Rerun::SameResults)?;
    let (results, details) = with_progress(!options.output.quiet, |control| {
        run_observed(options, plan, folder.as_mut(), control)
    })?;

    let shown = results.plan.clone();
    options.report(
        folder,
        Identity::by_profile(&shown),
        results,
        &details,
        |results, figures, folder| document::replay(results, &details, figures, folder),
    )
}

/// Plans a sweep, and runs it.
pub(crate) fn sweep(args: &SweepArgs) -> Result<ExitCode, Error> {
    let mut plan = plan(&args.replay)?.into_sweep(&args.vary, args.replay.seeds)?;
    plan.plots.clone_from(&args.plot);
    let plan = args.find.apply(plan)?;
    run_sweep(&args.replay.run, &plan, &args.remote)
}

/// Runs each cell, on this machine or on Dask, and reports how the cells differ.
pub(crate) fn run_sweep(
    options: &RunArgs,
    plan: &Plan,
    remote: &Remote,
) -> Result<ExitCode, Error> {
    print_notes_for(&plan.scenario, &plan.axes, &options.output);
    check_with_progress(plan, !options.output.quiet)?;
    if plan.find.is_some() {
        return find::run(plan, options, remote);
    }

    let mut folder = options.claim_folder(plan, plan.sweep_command(), Rerun::SameResults)?;
    let identity = Identity::by_cell(plan);
    let (results, failed_run) = with_progress(!options.output.quiet, |control| {
        let (path, _temporary) = parts_path(folder.as_ref())?;
        let parts: Parts<'_> = options.open_parts(plan, &path, control)?;
        match remote.session() {
            Some(mut session) => session.run(&parts)?,
            None => parts.run(&run_unobserved)?,
        }

        let mut results = tabulate(
            parts.records(),
            folder.as_mut(),
            identity,
            None,
            |records| PlanResults::of_sweep(plan, records),
        )?;
        match &mut folder {
            Some(folder) => write_differences(folder, &parts, &mut results)?,
            None => results.compare(&parts, |_| Ok(()))?,
        }
        results.rank_keys(&parts)?;
        results.explain(&mut Budget::new(plan.threads, control))?;
        let failed_run = observe_worst_failure(&results, control)?;
        Ok::<_, RunError>((results, failed_run))
    })?;

    // The figures of a sweep show no single run.
    let details = Details::default();
    options.report(
        folder,
        identity,
        results,
        &details,
        |results, figures, folder| document::sweep(results, &failed_run, figures, folder),
    )
}

/// Repeats the worst run of a complete sweep for its details, if it failed.
fn observe_worst_failure(results: &PlanResults, control: Control<'_>) -> Result<Details, RunError> {
    let has_failed = results.is_complete() && results.outcome().is_failure();
    let Some(worst) = results.worst_cell().filter(|_| has_failed) else {
        return Ok(Details::default());
    };

    set_activity("recording the worst run for the report");
    let cell = results.plan.prepare(worst.cell)?;
    let log = RunLog::new(cell.layout.clone());
    let run = observe(&cell, worst.worst_seed, None, log, &mut |_| {
        !control.is_stopped()
    })?;
    let runs: Vec<_> = run.into_iter().collect();
    Ok(Details { runs })
}

/// Does the missing runs of a replay, and writes the tables of all. The details are those of the worst seed.
fn run_observed(
    options: &RunArgs,
    plan: &Plan,
    folder: Option<&mut Folder>,
    control: Control<'_>,
) -> Result<(PlanResults, Details), RunError> {
    let (path, _temporary) = parts_path(folder.as_deref())?;
    let has_files = folder.is_some();
    let events_of = |plan| {
        has_files.then_some(EventFiles {
            identity: Identity::by_profile(plan),
            parts: &path,
        })
    };
    let mut parts: Parts<'_> = options.open_parts(plan, &path, control)?;
    let length = TrialLength::default();
    let warn_if_long = |cell: &Cell| {
        if length.turns_long(plan, cell) && !options.output.quiet {
            progress::note(&long_trial_note(plan));
        }
    };
    let mut kept_runs = record(plan, &parts, events_of(plan).as_ref(), &warn_if_long)?;

    let trial = SeedTrial::run(plan, parts.records(), control)?;
    let shown = trial.as_ref().map(|trial| trial.shown_plan(plan));
    let shown = shown.filter(|shown| shown.seeds != plan.seeds);
    if let Some(shown) = &shown {
        // A further seed has failed or is incomplete. Its runs replace those of the first seed, also in the parts.
        kept_runs.clear();
        parts = Parts::open(shown, &path, control)?;
        kept_runs = record(shown, &parts, events_of(shown).as_ref(), &|_| ())?;
    }
    let plan = shown.as_ref().unwrap_or(plan);

    let events = events_of(plan);
    let identity = Identity::by_profile(plan);
    let mut results = tabulate(
        parts.records(),
        folder,
        identity,
        events.as_ref(),
        |records| PlanResults::of_trial(plan, trial, records),
    )?;
    results.explain(&mut Budget::new(plan.threads, control))?;

    set_activity("recording the run for the report");
    let kept_runs = Mutex::new(kept_runs);
    let seed = match results.worst_cell() {
        Some(cell) if results.is_complete() => cell.worst_seed,
        _ => return Ok((results, Details::default())),
    };
    let runs = parallel(plan.threads, plan.cells(), |cell| {
        let kept_run = kept_runs
            .lock()
            .expect("no thread has panicked")
            .remove(&(cell, seed));
        // Following every record is slow, so a run is repeated for that only if a story needs it.
        let needs_writes = results
            .checks
            .iter()
            .any(|total| total.cell == Some(cell) && story::needs_writes(&total.check));
        if kept_run.is_some() && !needs_writes {
            return Ok(kept_run);
        }

        // Free the memory of the old log before the new one grows.
        drop(kept_run);
        let cell = plan.prepare(cell)?;
        let log = log_with_samples(plan, &cell);
        let log = if needs_writes { log.with_writes() } else { log };
        observe(&cell, seed, None, log, &mut |_| !control.is_stopped())
    })?;
    Ok((results, Details { runs }))
}

/// Says that the seeds of a test take long, and how to run only one.
fn long_trial_note(plan: &Plan) -> String {
    let seeds = plan.trial.unwrap_or(plan.seeds);
    format!(
        "note: this test runs {} seeds, and they are large, so that takes a while; --seed {} runs only the first",
        seeds.count, seeds.first
    )
}

/// Does the missing runs of `parts`, and writes their `events`. Returns the details of the first seed by cell and seed.
///
/// That seed is often the only one, so it need not run again for the figures. `on_work` is called at each
/// cancellation check.
fn record(
    plan: &Plan,
    parts: &Parts<'_>,
    events: Option<&EventFiles<'_>>,
    on_work: &(dyn Fn(&Cell) + Sync),
) -> Result<BTreeMap<(usize, u64), RunDetails>, RunError> {
    let kept_runs = Mutex::new(BTreeMap::new());
    parts.run(&|cell, seed, keep_going| {
        let is_kept = seed == plan.seeds.first;
        let log = if is_kept {
            log_with_samples(plan, cell)
        } else {
            RunLog::new(cell.layout.clone())
        };
        let run = observe(cell, seed, events, log, &mut |now| {
            on_work(cell);
            keep_going(now)
        })?;
        let record = run.as_ref().map(|run| run.record.clone());
        if is_kept && let Some(run) = run {
            let mut kept_runs = kept_runs.lock().expect("no thread has panicked");
            kept_runs.insert((cell.number, seed), run);
        }
        Ok(record)
    })?;
    Ok(kept_runs.into_inner().expect("no thread has panicked"))
}

/// Returns an empty log that also keeps the samples for figures.
fn log_with_samples(plan: &Plan, cell: &Cell) -> RunLog {
    RunLog::new(cell.layout.clone()).with_samples(cell.spec.duration, plan.profiles.len())
}

/// Does one run of a replay, and passes its events to `log` and `files`. Returns `None` after an interrupt.
fn observe(
    cell: &Cell,
    seed: u64,
    files: Option<&EventFiles<'_>>,
    mut log: RunLog,
    keep_going: &mut dyn FnMut(SimTime) -> bool,
) -> Result<Option<RunDetails>, RunError> {
    let run_with = |rows: &mut dyn Observer, has_write_failed: &dyn Fn() -> bool| {
        let keep_going = &mut |now| !has_write_failed() && keep_going(now);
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
        Some(files) => files.write(cell, seed, run_with),
        None => run_with(&mut NoObserver, &|| false),
    }
}
