//! `isrlab sweep --find`: the sweep that chooses the values of one key itself, to find a threshold.

use clap::Args;
use isrlab_reports::document::{self, Document};
use isrlab_reports::figure::{self, Figure};
use isrlab_reports::table::{Identity, RunTables, write_checks, write_thresholds};
use isrlab_runner::folder::Folder;
use isrlab_runner::threshold::{FindThresholds, Threshold};
use isrlab_runner::{ExitCode, Plan, PlanResults, RunError};

use crate::execute::{Remote, Report, Rerun, RunArgs, table_in};
use crate::output::Error;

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
    options.execute(
        plan,
        plan.command_line(),
        Rerun::SameResults,
        remote,
        |driver, folder| {
            let table = table_in(folder, |folder| {
                RunTables::create(folder, Identity::by_cell(plan), None)
            });
            driver.run(plan, FindThresholds::default(), table)
        },
    )
}

impl Report for Vec<Threshold> {
    fn write(
        &mut self,
        results: &mut PlanResults,
        folder: &mut Folder,
    ) -> Result<Vec<Figure>, RunError> {
        write_thresholds(folder, results, self)?;
        write_checks(folder, Identity::by_cell(&results.plan), results)?;
        Ok(figure::of_thresholds(results, self))
    }

    fn document(
        &self,
        results: &PlanResults,
        figures: &[Figure],
        folder: Option<&Folder>,
    ) -> Document {
        document::thresholds(results, self, figures, folder)
    }
}
