//! `isrlab fuzz`: runs random scenarios, and saves an example of each failure that it finds.
//!
//! A search ends after a number of seeds, unless the user gives it a *budget* of wall time. [`Fuzzer`] does the search itself.

use std::time::Duration;

use clap::Args;
use isrlab_models::isr::properties::LIVENESS_ADVICE;
use isrlab_protocol::Profile;
use isrlab_reports::document::{self, Document};
use isrlab_reports::figure::Figure;
use isrlab_reports::table::{Identity, write_checks};
use isrlab_runner::folder::Folder;
use isrlab_runner::fuzz::{FuzzFindings, Fuzzer, Shrinking, random_cluster, with_default_fixes};
use isrlab_runner::{Budget, Control, ExitCode, Parts, PlanProgress, PlanResults, RunError};
use isrlab_scenarios::ByDefault;
use isrlab_sim::engine::SimDuration;
use serde_json::{Value, json};

use crate::execute::{Remote, Report, Rerun, RunArgs};
use crate::output::Error;
use crate::progress::{BAR, Display, set_activity};
use crate::scenario::{apply, print_notes_for};
use crate::{estimate, examples, interrupt};

/// The default number of seeds for random clusters. They take about a CPU minute.
const RANDOM_CLUSTER_SEEDS: u64 = 10_000;
/// The default for the user's cluster, which can have a much higher load.
const OWN_CLUSTER_SEEDS: u64 = 1_000;

#[derive(Debug, Args)]
#[command(
    mut_arg("scenario", |arg| arg.required(false).help("Apply random faults to the cluster of this built-in scenario or file [default: random clusters of the newest Kafka version]")),
    mut_arg("duration", |arg| arg.help("Virtual time in which faults start. A fault that repeats or waits for an event can start later [default: the scenario's]")),
)]
pub(crate) struct FuzzArgs {
    /// Number of random runs under each profile; the same number gives the same results [default: 1,000 for a scenario, and 10,000 without]
    #[arg(long, value_name = "N", conflicts_with = "budget", value_parser = clap::value_parser!(u64).range(1..))]
    seeds: Option<u64>,
    /// Search for this much wall time instead, such as 30s or 5m. If it ends during the classic faults, the search is incomplete. Minimising the examples takes extra time
    #[arg(long, value_name = "DURATION")]
    budget: Option<SimDuration>,
    #[command(flatten)]
    run: RunArgs,
    /// Search under every profile
    #[arg(long, conflicts_with = "profile")]
    all_profiles: bool,
    /// Do not minimise the examples
    #[arg(long)]
    no_shrink: bool,
    #[command(flatten)]
    remote: Remote,
}

/// Loads the scenario, and sets up the search that the options describe.
fn fuzzer(args: &FuzzArgs) -> Result<Fuzzer, Error> {
    let mut input = args.run.input.clone();
    if args.all_profiles {
        input.profile = Profile::all()
            .map(|profile| profile.name().to_owned())
            .collect();
    }
    let mut scenario = match input.scenario {
        Some(_) => input.load(ByDefault::Rules)?,
        None => apply(random_cluster(), &input, ByDefault::Rules)?,
    };

    print_notes_for(&scenario, &[], &args.run.output);
    if let Some(fixed) = with_default_fixes(&scenario)? {
        args.run.output.input_note(
            "the search applies all our proposed fixes of Kafka's bugs, so that it tests your rule; --set fixed=none keeps the bugs",
        );
        scenario = fixed;
    }
    if scenario
        .profiles()
        .iter()
        .any(|profile| profile.custom_rule().is_some())
    {
        args.run.output.note(&format!("note: {LIVENESS_ADVICE}"));
    }

    if args.remote.on.is_some() && args.budget.is_some() {
        let reason = "--on needs --seeds, because a budget cannot be split between machines";
        return Err(RunError::refused(reason).into());
    }

    let default_seeds = match input.scenario {
        Some(_) => OWN_CLUSTER_SEEDS,
        None => RANDOM_CLUSTER_SEEDS,
    };
    // With a budget, `Fuzzer::new` replaces the number of seeds.
    let plan = args.run.plan(scenario, args.seeds.unwrap_or(default_seeds));
    let plan = args.run.reduce(plan)?;
    let budget = args
        .budget
        .map(|budget| Duration::from_millis(budget.as_millis()));
    let shrinking = if args.no_shrink {
        Shrinking::Off
    } else {
        Shrinking::On
    };
    Ok(Fuzzer::new(plan, budget, shrinking))
}

/// Sets up a search, and runs it.
pub(crate) fn fuzz(args: &FuzzArgs) -> Result<ExitCode, Error> {
    run(&args.run, &fuzzer(args)?, &args.remote)
}

/// Does the search, saves its examples, and reports the results.
pub(crate) fn run(options: &RunArgs, fuzzer: &Fuzzer, remote: &Remote) -> Result<ExitCode, Error> {
    let plan = &fuzzer.plan;
    let budget = fuzzer.budget;

    if budget.is_none() {
        estimate::announce(plan, &options.output, remote)?;
    }
    fuzzer.check(interrupt::control())?;

    let rerun = match budget {
        Some(_) => Rerun::MayDiffer,
        None => Rerun::SameResults,
    };
    options.execute(plan, fuzzer.command(), rerun, remote, |driver, _| {
        // The display needs the budget to estimate the remaining time.
        let Control { stop, progress } = driver.control;
        let progress = &|current: &PlanProgress| progress(&PlanProgress { budget, ..*current });
        let control = Control { stop, progress };

        let parts = Parts::open(
            plan,
            driver.parts.expect("a command saves its runs"),
            control,
        )?;
        if let Some(on_resume) = driver.on_resume.filter(|_| parts.runs_resumed > 0) {
            on_resume(parts.runs_resumed);
        }
        let (mut results, findings) = match remote.session() {
            Some(mut session) => session.run(&parts).and_then(|()| fuzzer.results(&parts))?,
            None => fuzzer.run(&parts)?,
        };
        results.explain_examples(&findings.examples, &mut Budget::new(plan.threads, control));

        let shows_progress = !options.output.quiet;
        Ok((
            results,
            Search {
                findings,
                shows_progress,
            },
        ))
    })
}

struct Search {
    findings: FuzzFindings,
    shows_progress: bool,
}

impl Report for Search {
    fn write(
        &mut self,
        results: &mut PlanResults,
        folder: &mut Folder,
    ) -> Result<Vec<Figure>, RunError> {
        set_activity("minimising the examples");
        let display = Display::new(self.shows_progress, BAR);
        examples::save(results, &mut self.findings.examples, folder, &display)?;

        set_activity("writing the report");
        write_checks(folder, Identity::by_profile(&results.plan), results)?;
        Ok(Vec::new())
    }

    fn document(&self, results: &PlanResults, _: &[Figure], folder: Option<&Folder>) -> Document {
        document::search(results, &self.findings, folder)
    }

    fn add_fields(&self, json: &mut Value) {
        json["search"] = json!(self.findings);
    }
}
