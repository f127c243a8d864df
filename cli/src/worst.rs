//! `isrlab worst`: tries each fault of a table on the user's cluster, ranks them, and saves the worst as scenarios.

use std::path::PathBuf;

use clap::Args;
use isrlab_reports::document::{self, Document};
use isrlab_reports::figure::{self, Figure};
use isrlab_reports::ranking;
use isrlab_reports::table::{Identity, WorstTable, write_baseline, write_checks};
use isrlab_runner::folder::Folder;
use isrlab_runner::worst::{self, WorstFaults};
use isrlab_runner::{Baseline, ExitCode, Plan, PlanResults, RankedRun, Ranking, RunError, Status};
use isrlab_scenarios::ByDefault;
use isrlab_scenarios::file::ScenarioFile;
use isrlab_sim::engine::SimDuration;
use itertools::chain;

use crate::execute::{Remote, Report, Rerun, RunArgs, table_in};
use crate::output::Error;
use crate::scenario::print_notes_for;
use crate::{estimate, examples, interrupt, paths};

#[derive(Debug, Args)]
#[command(
    mut_arg("scenario", |arg| arg.help("A scenario file with your cluster and its load, or a built-in scenario. Its faults are replaced")),
    mut_arg("duration", |arg| arg.help("The virtual time at which the latest faults begin. Each run lasts until the cluster has recovered [default: the scenario's]")),
    mut_arg("strict", |arg| arg.help("Make the command a test even if nothing is expected. A test exits with 1 if one lost disk destroys acknowledged records, and with 3 if a topic, a setting or an expectation was not tested")),
)]
pub(crate) struct WorstArgs {
    /// The most faults in one run: 1, or 2 to try pairs too. --set fuzz.kinds=crash,pause selects the kinds,
    /// --set fuzz.targets=broker,rack the targets, and --set fuzz.length.max=30s their length
    #[arg(long, value_name = "N", default_value = "1", value_parser = clap::value_parser!(u8).range(1..=2))]
    faults: u8,
    /// Show the worst fault for several values of a setting, such as replica.lag.time.max.ms=5s,10s,30s. Repeat the
    /// option to run all combinations
    #[arg(long, value_name = "KEY=VALUES")]
    vary: Vec<String>,
    /// Fail if a fault does more harm than in this folder of an earlier `isrlab worst`, or if a setting gives up
    /// durability. A check that the baseline fails too does not fail
    #[arg(long, value_name = "FOLDER", conflicts_with = "vary")]
    baseline: Option<PathBuf>,
    /// Number of runs for each target of a single fault, and for the worst pairs [default: at least 3, and 20 for each fault]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..=1_000))]
    seeds: Option<u64>,
    #[command(flatten)]
    run: RunArgs,
    #[command(flatten)]
    remote: Remote,
}

/// Plans the search, and runs it.
pub(crate) fn worst(args: &WorstArgs) -> Result<ExitCode, Error> {
    let scenario = args.run.input.load(ByDefault::Compared)?;
    let baseline = args.baseline.as_deref().map(Baseline::open).transpose()?;
    let plan =
        args.run
            .plan(scenario, 1)
            .into_worst(args.faults, &args.vary, args.seeds, baseline)?;
    run(&args.run, &args.run.reduce(plan)?, &args.remote)
}

/// Does the runs, on this machine or on Dask, and reports their ranking.
pub(crate) fn run(options: &RunArgs, plan: &Plan, remote: &Remote) -> Result<ExitCode, Error> {
    print_notes_for(&plan.scenario, &plan.axes, &options.output);
    paths::add_inputs(
        plan.baseline()
            .map(|baseline| PathBuf::from(&baseline.folder))
            .into_iter(),
    )?;
    estimate::announce(plan, &options.output, remote)?;
    worst::check(plan, interrupt::control())?;

    options.execute(
        plan,
        plan.command_line(),
        Rerun::SameResults,
        remote,
        |driver, folder| {
            let table = table_in(folder, |folder| {
                WorstTable::create(folder, Identity::by_cell(plan))
            });
            let control = driver.control;
            driver.run(plan, WorstFaults { control }, table)
        },
    )
}

impl Report for Ranking {
    fn write(
        &mut self,
        results: &mut PlanResults,
        folder: &mut Folder,
    ) -> Result<Vec<Figure>, RunError> {
        save_scenarios(results, self, folder)?;
        write_checks(folder, Identity::by_cell(&results.plan), results)?;
        if results.plan.baseline().is_some() {
            write_baseline(folder, &results.plan, self)?;
        }
        Ok(figure::of_worst(&results.plan, self))
    }

    fn document(
        &self,
        results: &PlanResults,
        figures: &[Figure],
        folder: Option<&Folder>,
    ) -> Document {
        document::worst(results, self, figures, folder)
    }
}

/// Saves each run that the table shows or that a violated check quotes, and gives those checks their commands.
fn save_scenarios(
    results: &mut PlanResults,
    ranking: &mut Ranking,
    folder: &mut Folder,
) -> Result<(), RunError> {
    let plan = &results.plan;
    let shown = ranking.rows.iter().flatten().map(|tally| &tally.worst);
    let worse = ranking.comparisons.iter().flat_map(|fault| &fault.worse);
    let worse = worse.map(|regression| &ranking.runs[&regression.worst]);
    let mut runs: Vec<_> = chain!(shown, worse).cloned().collect();
    let violated = results
        .checks
        .iter()
        .filter(|total| total.check.status == Status::Violated);
    runs.extend(violated.filter_map(|total| ranking.run_of(total)).cloned());

    for run in runs {
        if ranking.files.contains_key(&(run.cell, run.seed)) {
            continue;
        }
        let mut stem = run.fault.name();
        if plan.profiles.len() > 1 {
            let profile = plan.profile(run.cell).name();
            stem += &format!(
                ".{}",
                profile.replace(|c: char| !c.is_ascii_alphanumeric() && c != '.', "-")
            );
        }
        let numbered = (2..).map(|number| format!("{stem}-{number}.toml"));
        let mut names = std::iter::once(format!("{stem}.toml")).chain(numbered);
        let name = names.find(|name| !ranking.files.values().any(|taken| taken == name));
        let name = name.expect("some number is free");

        folder.write(&name, scenario_text(plan, &run)?.as_bytes())?;
        ranking.files.insert((run.cell, run.seed), name);
    }

    for total in results
        .checks
        .iter_mut()
        .filter(|total| !total.command.is_empty())
    {
        if let Some(name) = total
            .cell
            .zip(total.seed)
            .and_then(|run| ranking.files.get(&run))
        {
            total.command = document::replay_command(plan, total, name.as_ref());
        }
    }
    examples::copy_inputs(plan, folder)
}

/// Returns a scenario that has exactly this run.
fn scenario_text(plan: &Plan, run: &RankedRun) -> Result<String, RunError> {
    let file = plan.prepare(run.cell)?.scenario.file().clone();
    let mut file = plan.cases(run.cell)?.base.with_full_cluster(file);

    // A replay would fail on the losses that this command excuses, unless the settings allow them in an exploration.
    if run.has_unavoidable_loss || plan.strictness().is_test() {
        file.allow = run
            .excused
            .iter()
            .map(|cause| cause.name().to_owned())
            .collect();
    }
    // What the user accepts as not simulated, the saved run must accept too.
    let allowed = plan.policy().gate.allow.into_iter();
    file.allow
        .extend(allowed.filter(|name| name.starts_with("not-simulated.")));
    if run.has_unavoidable_loss {
        file.expectations.clear();
        file.retain_invariants(|name| plan.gate.requires(name));
    }

    let saved = ScenarioFile {
        title: format!(
            "{}: {}",
            file.title.trim_end_matches('.'),
            ranking::run_clause(plan, run)
        ),
        seed: Some(run.seed),
        duration: SimDuration::from_nanos(run.duration_ns).into(),
        ..file
    };
    Ok(saved.to_toml()?)
}
