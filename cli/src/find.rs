//! `isrlab sweep --find`: the sweep that chooses the values of one key itself, to find a threshold.

use clap::Args;
use isrlab_reports::document;
use isrlab_reports::run_log::Details;
use isrlab_reports::table::{Identity, write_thresholds};
use isrlab_runner::{ExitCode, Plan, PlanResults, RunError, threshold};

use crate::execute::{Remote, Rerun, RunArgs, parts_path, tabulate};
use crate::output::Error;
use crate::progress::with_progress;

// A doc comment would become the description of the command.
#[derive(Debug, Args)]
pub(crate) struct FindArgs {
    /// Find the value of a setting at which half of the seeds meet --where, such as
    /// producer.p.arrivals.rate=5/s..5000/s. With --vary, it finds one for each combination
    #[arg(long, value_name = "KEY=LOW..HIGH", conflicts_with_all = ["seeds", "plot"])]
    find: Option<String>,
    /// The condition for --find, written like an expectation: "isr_shrinks > 0" [default: the run fails]
    #[arg(long = "where", value_name = "CONDITION", requires = "find")]
    condition: Option<String>,
}

impl FindArgs {
    /// Adds the key of `--find` to a sweep, if the command has that option.
    pub(crate) fn apply(&self, plan: Plan) -> Result<Plan, Error> {
        let Some(range) = &self.find else {
            return Ok(plan);
        };
        let condition = self.condition.as_ref();
        let condition = condition.map(|text| plan.scenario.condition(text, "--where"));
        Ok(plan.with_find(range, condition.transpose()?)?)
    }
}

/// Searches for each threshold of a checked plan, on this machine or on Dask, and reports them.
pub(crate) fn run(plan: &Plan, options: &RunArgs, remote: &Remote) -> Result<ExitCode, Error> {
    let mut folder = options.claim_folder(plan, plan.sweep_command(), Rerun::SameResults)?;
    let identity = Identity::by_cell(plan);
    let results = with_progress(!options.output.quiet, |control| {
        let (path, _temporary) = parts_path(folder.as_ref())?;
        let mut rounds = options.open_rounds(plan, &path, remote, control);
        let thresholds = threshold::search(plan, &mut rounds)?;

        let mut results = tabulate(
            rounds.records(),
            folder.as_mut(),
            identity,
            None,
            |records| PlanResults::of_sweep(&rounds.plan(), records),
        )?;
        results.add_thresholds(thresholds);
        if let Some(folder) = &mut folder {
            write_thresholds(folder, &results)?;
        }
        Ok::<_, RunError>(results)
    })?;

    // No figure shows a single run.
    let details = Details::default();
    options.report(
        folder,
        identity,
        results,
        &details,
        |results, figures, folder| document::sweep(results, &details, figures, folder),
    )
}
