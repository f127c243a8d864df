//! The traits through which results leave the runner.

use crate::ReportError;
use crate::folder::{FileEntry, Folder, Manifest};
use crate::plan::{Cell, Plan};
use crate::record::{RunOutcome, RunRecord};
use isrlab_scenarios::ExpectationObserver;
use isrlab_sim::cluster::{Observer, RunSummary};
use std::ops::Range;
use std::path::Path;

/// Receives the runs of a plan in order, one at a time.
///
/// An error from any method of this module's traits stops the plan.
pub trait Output: Send {
    /// The data that a [`RunObserver`] collects in one run; `()` if the record is enough.
    type Data: Default + Send;

    fn add(&mut self, record: RunRecord, data: Self::Data) -> Result<(), ReportError>;
}

/// Observes one run on its thread, and collects data of type `D`.
pub trait RunObserver<D>: Observer {
    /// The observer from [`RunContext::expectations`]. It must have received every event.
    fn expectations(&self) -> &ExpectationObserver;

    /// Called once, when the run has finished or was interrupted.
    fn finish(self: Box<Self>, summary: RunSummary, outcome: &RunOutcome) -> Result<D, ReportError>;
}

impl<D: Default> RunObserver<D> for ExpectationObserver {
    fn expectations(&self) -> &ExpectationObserver {
        self
    }

    fn finish(self: Box<Self>, _: RunSummary, _: &RunOutcome) -> Result<D, ReportError> {
        Ok(D::default())
    }
}

/// A run that is about to start.
pub struct RunContext<'a, O> {
    pub cell: &'a Cell,
    pub seed: u64,
    pub expectations: ExpectationObserver,
    pub output: &'a dyn RunOutput<O>,
}

/// Lets a long run write to the [`Output`] before it has finished.
pub trait RunOutput<O> {
    /// Calls `write` if all earlier runs were delivered, and does nothing otherwise.
    fn write_if_next(&self, write: &mut dyn FnMut(&mut O) -> Result<(), ReportError>);

    /// Stops the plan with this error.
    fn fail(&self, error: ReportError);

    /// Returns `true` about once a second, so that users can watch a file grow.
    fn take_flush_request(&self) -> bool;
}

/// Writes the files of a sweep.
pub trait SweepReporter: Sync {
    /// The names of all files that the other methods will write.
    fn file_names(&self, plan: &Plan) -> Vec<String>;

    /// Creates the files that hold the runs.
    fn writer<'a>(&self, plan: &'a Plan, folder: &Folder) -> Result<Box<dyn SweepWriter + 'a>, ReportError>;

    /// Writes the files of [`writer`](Self::writer) from those of all shards, given in order.
    fn merge(&self, plan: &Plan, shards: &[&Path], out: &Folder) -> Result<Vec<FileEntry>, ReportError>;

    /// Writes the remaining files of a complete sweep, lists them in `manifest`, and sets its state.
    fn finish(&self, plan: &Plan, folder: &Folder, manifest: &mut Manifest) -> Result<(), ReportError>;

    /// Writes `runs` into `target` as a partitioned data set. `records` passes them to its argument.
    fn write_dataset(
        &self,
        plan: &Plan,
        runs: Range<usize>,
        records: &dyn Fn(&mut VisitRecord<'_>) -> Result<(), ReportError>,
        target: &Path,
    ) -> Result<(), ReportError>;

    /// Writes the data set of a finished sweep into `target`.
    fn export_dataset(&self, plan: &Plan, sweep: &Folder, target: &Path) -> Result<(), ReportError>;
}

/// A callback for each record of a journal.
pub type VisitRecord<'a> = dyn FnMut(RunRecord) -> Result<(), ReportError> + 'a;

/// Writes the runs of a sweep, which arrive in order.
pub trait SweepWriter: Send {
    fn write(&mut self, record: &RunRecord) -> Result<(), ReportError>;

    /// Flushes the files and returns their manifest entries.
    fn close(self: Box<Self>) -> Result<Vec<FileEntry>, ReportError>;
}

impl Output for Box<dyn SweepWriter + '_> {
    type Data = ();

    fn add(&mut self, record: RunRecord, (): ()) -> Result<(), ReportError> {
        self.write(&record)
    }
}
