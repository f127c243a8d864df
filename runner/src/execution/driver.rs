//! The one sequence of steps of a command that does runs: rounds of runs, their totals, and the explanations.
//!
//! A [`Strategy`] chooses the runs, and ends with its findings. The [`Driver`] does the rest.

mod rounds;

use std::path::Path;

use isrlab_sim::event::Observer;

pub use self::rounds::Rounds;
use crate::{Budget, Cell, Control, FinishedRun, Parts, Plan, PlanResults, RunError, RunRecord};

/// The finished runs of a command, in the order of their cells and seeds.
pub type Records<'a> = &'a mut dyn Iterator<Item = Result<RunRecord, RunError>>;

/// Chooses the runs of a command.
///
/// Its choices may depend only on the plan and on earlier records. A repeated command then chooses the same rounds, and
/// finds their saved parts.
pub trait Strategy {
    /// What it has found, besides the totals of its runs.
    type Findings;

    /// Does one round after another. It must return when a round reports an interrupt.
    ///
    /// # Errors
    /// The error of a round.
    fn run(&mut self, rounds: &mut Rounds<'_>) -> Result<(), RunError>;

    /// Restates the checks of a run, before any table or total gets them.
    fn restate(_: &Plan, record: RunRecord) -> RunRecord {
        record
    }

    /// Adds up the runs of all rounds, usually with [`PlanResults::of`]. `plan` has exactly those runs.
    ///
    /// # Errors
    /// The first error among `records`.
    fn add_up(
        self,
        plan: &Plan,
        records: Records<'_>,
    ) -> Result<(PlanResults, Self::Findings), RunError>;

    /// Repeats runs to explain the failed checks.
    ///
    /// # Errors
    /// If a cell cannot be built.
    fn explain(
        results: &mut PlanResults,
        _: &Self::Findings,
        budget: &mut Budget<'_>,
    ) -> Result<(), RunError> {
        results.explain(budget)
    }
}

/// Gets each run while the runs are added up, so that each part is read once.
pub trait RunTable {
    /// Adds the next run.
    ///
    /// # Errors
    /// If its rows cannot be written.
    fn add(&mut self, record: &RunRecord) -> Result<(), RunError>;

    /// Completes the table.
    ///
    /// # Errors
    /// If it cannot be written.
    fn commit(self) -> Result<(), RunError>;
}

impl RunTable for &mut Vec<RunRecord> {
    fn add(&mut self, record: &RunRecord) -> Result<(), RunError> {
        self.push(record.clone());
        Ok(())
    }

    fn commit(self) -> Result<(), RunError> {
        Ok(())
    }
}

/// Opens no table, for a caller of [`Driver::run`] that needs only the totals.
///
/// # Errors
/// Never.
pub fn no_table() -> Result<Option<&'static mut Vec<RunRecord>>, RunError> {
    Ok(None)
}

/// Does a run with an observer, for as long as the function returns `true`. Returns `None` if the run did not finish.
pub type ObservedRun<'a> =
    dyn FnMut(&mut dyn Observer, &dyn Fn() -> bool) -> Result<Option<FinishedRun>, RunError> + 'a;

/// Observes the run of a cell with a seed, and returns its record.
pub type Recorder<'a> =
    dyn Fn(&Cell, u64, &mut ObservedRun<'_>) -> Result<Option<RunRecord>, RunError> + Sync + 'a;

/// Finishes the parts of a round on other machines.
pub type RunRemotely<'a> = dyn Fn(&Parts<'_>) -> Result<(), RunError> + 'a;

/// Where and how runs are done. By default they use the threads of this process, and stay in memory.
#[derive(Clone, Copy, Default)]
pub struct Driver<'a> {
    /// Interrupts the runs, and gets their progress.
    pub control: Control<'a>,
    /// The folder in which finished runs are saved, as for [`Parts::open`].
    pub parts: Option<&'a Path>,
    /// Does the runs that are saved in `parts`.
    pub remote: Option<&'a RunRemotely<'a>>,
    /// Gets the number of runs that an earlier command has finished, if this one continues it.
    pub on_resume: Option<&'a dyn Fn(usize)>,
    /// Observes each run of a round on this machine.
    pub recorder: Option<&'a Recorder<'a>>,
}

impl Driver<'_> {
    /// Does the runs of a [checked](Plan::check) plan that `strategy` chooses, until an interrupt. Then adds them up,
    /// and explains the failures. `open_table` is called after the last run.
    ///
    /// # Errors
    /// If a cell cannot be simulated, a file cannot be read or written, or Dask fails.
    pub fn run<S: Strategy, T: RunTable>(
        self,
        plan: &Plan,
        mut strategy: S,
        open_table: impl FnOnce() -> Result<Option<T>, RunError>,
    ) -> Result<(PlanResults, S::Findings), RunError> {
        let mut rounds = Rounds::new(self, plan);
        strategy.run(&mut rounds)?;

        let mut table = open_table()?;
        let chosen = rounds.chosen_runs();
        let mut records = rounds.into_records().map(|record| {
            let record = S::restate(plan, record?);
            table.as_mut().map_or(Ok(()), |table| table.add(&record))?;
            Ok(record)
        });
        let (mut results, findings) = strategy.add_up(&chosen, &mut records)?;
        drop(records);
        table.map_or(Ok(()), T::commit)?;

        let budget = &mut Budget::new(plan.threads, self.control);
        S::explain(&mut results, &findings, budget)?;
        Ok((results, findings))
    }
}
