//! The traits through which results leave the runner.
//!
//! A cell is one combination of varied values under one profile. A run is a cell with one seed.
//! A shard is the part of a sweep that one machine or worker runs.

use std::path::Path;

use isrlab_scenarios::ExpectationObserver;
use isrlab_sim::cluster::{Observer, RunSummary};

use crate::RunError;
use crate::folder::{FileEntry, Folder, Manifest};
use crate::plan::{Cell, Plan};
use crate::record::{RunOutcome, RunRecord};

/// Receives the runs of a plan in order, one at a time.
///
/// An error from any method of this module's traits stops the plan.
pub trait Output: Send {
    /// The data that a [`RunObserver`] collects in one run; `()` if the record is enough.
    type Data: Default + Send;

    fn add(&mut self, record: RunRecord, data: Self::Data) -> Result<(), RunError>;
}

/// Observes one run on its thread, and collects data of type `D`.
pub trait RunObserver<D>: Observer {
    /// The observer from [`RunContext::expectations`]. It must have received every event.
    fn expectations(&self) -> &ExpectationObserver;

    /// Called once, when the run has finished or was interrupted.
    fn finish(self: Box<Self>, summary: RunSummary, outcome: &RunOutcome) -> Result<D, RunError>;
}

impl<D: Default> RunObserver<D> for ExpectationObserver {
    fn expectations(&self) -> &ExpectationObserver {
        self
    }

    fn finish(self: Box<Self>, _: RunSummary, _: &RunOutcome) -> Result<D, RunError> {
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
    fn write_if_next(&self, write: &mut dyn FnMut(&mut O) -> Result<(), RunError>);

    /// Stops the plan with this error.
    fn fail(&self, error: RunError);

    /// Returns `true` about once a second, so that users can watch a file grow.
    fn take_flush_request(&self) -> bool;
}

/// Writes the files of a sweep.
pub trait SweepReporter: Sync {
    /// The names of all files that the other methods will write.
    fn file_names(&self, plan: &Plan) -> Vec<String>;

    /// Creates the files that hold the runs.
    fn writer<'a>(
        &self,
        plan: &'a Plan,
        folder: &'a Folder,
    ) -> Result<Box<dyn SweepWriter + 'a>, RunError>;

    /// Writes the files of [`writer`](Self::writer) from those of all shards, given in order.
    fn merge(
        &self,
        plan: &Plan,
        shards: &[&Path],
        out: &Folder,
    ) -> Result<Vec<FileEntry>, RunError>;

    /// Writes the remaining files of a complete sweep, lists them in `manifest`, and sets its state.
    fn finish(&self, plan: &Plan, folder: &Folder, manifest: &mut Manifest)
    -> Result<(), RunError>;
}

/// Writes the runs of a sweep, which arrive in order.
pub trait SweepWriter: Send {
    fn write(&mut self, record: &RunRecord) -> Result<(), RunError>;

    /// Flushes the files and returns their manifest entries.
    fn close(self: Box<Self>) -> Result<Vec<FileEntry>, RunError>;
}

impl Output for Box<dyn SweepWriter + '_> {
    type Data = ();

    fn add(&mut self, record: RunRecord, (): ()) -> Result<(), RunError> {
        self.write(&record)
    }
}
