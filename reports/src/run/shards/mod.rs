//! Sweeps on many workers. This module knows nothing about Slurm or Dask.
//!
//! A *round* cuts the missing runs into *shards* of consecutive runs. A worker writes one journal
//! for each shard. Runs that a dead worker left undone are part of the next round. No file has two
//! writers, so workers need no locks.

mod cost;
mod dataset;
mod pieces;
mod round;

pub use cost::Workers;
pub use dataset::{check_dataset, dataset_of_table};
pub use pieces::runs_done;
pub use round::work;

use super::drive::{Control, Output, Progress, pool};
use super::plan::Plan;
use super::simulate::Simulator;
use super::sweep::{SweepOutput, check, finish};
use crate::document::SweepReport;
use crate::error::ReportError;
use crate::folder::{Folder, FolderKind, Manifest, SHARDS};
use std::hash::{BuildHasher, RandomState};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

/// An unfinished sweep whose runs are in shards. Its folder is locked.
pub struct Sharded {
    pub plan: Plan,
    pub notes: Vec<String>,
    folder: Folder,
}

impl Sharded {
    /// Checks the plan and claims its folder.
    pub fn begin(plan: Plan, stop: &AtomicBool) -> Result<Self, ReportError> {
        let out = plan.out.as_deref().expect("a sweep has a folder");
        let notes = pool(&plan)?.install(|| check(&plan, stop))?;
        let folder = Folder::claim(out, FolderKind::Sweep, plan.scenario.name(), plan.replace)?;
        SweepOutput::begin(&plan, &folder)?;
        Ok(Sharded { notes, ..Sharded::of(plan, folder)? })
    }

    /// Opens the sweep in a folder; `None` if it is finished.
    pub fn open(path: &Path, threads: usize) -> Result<Option<Self>, ReportError> {
        let (folder, manifest, plan) = super::sweep::open(path, threads)?;
        (!manifest.is_finished()).then(|| Sharded::of(plan, folder)).transpose()
    }

    pub(super) fn of(plan: Plan, folder: Folder) -> Result<Self, ReportError> {
        create_folder(&folder.file(SHARDS))?;
        pieces::import_journal(&plan, &folder)?;
        Ok(Sharded { plan, notes: Vec::new(), folder })
    }

    pub fn path(&self) -> &Path {
        self.folder.path()
    }

    /// Begins a round. Returns the folder to give to [`work`] and the number of shards, or `None` if
    /// no run is missing. With `dataset`, workers also write their rows as Parquet.
    pub fn next_round(
        &self,
        workers: Workers,
        dataset: bool,
        simulator: &dyn Simulator,
    ) -> Result<Option<(PathBuf, usize)>, ReportError> {
        let missing = pieces::missing(&pieces::find(self.path())?, self.plan.runs());
        if missing.is_empty() {
            return Ok(None);
        }
        let shards = cost::Costs::measure(&self.plan, simulator)?.cut(&missing, workers);
        let order = round::Order { manifest: Manifest::begun(&self.plan, Vec::new()), shards, dataset };
        Ok(Some((order.write(&self.folder)?, order.shards.len())))
    }

    /// Does the missing runs on this machine.
    pub(super) fn run_here(
        &self,
        simulator: &dyn Simulator,
        control: Control<'_>,
    ) -> Result<(), ReportError> {
        let workers = Workers { count: self.plan.threads, short_shards: false };
        let Some((round, _)) = self.next_round(workers, false, simulator)? else { return Ok(()) };
        let before = runs_done(self.path())?;
        let done = AtomicUsize::new(before);
        let count = || {
            (control.progress)(&progress(&self.plan, before, done.fetch_add(1, Ordering::Relaxed) + 1));
        };
        pool(&self.plan)?.broadcast(|_| work(&round, simulator, control.stop, &count)).into_iter().collect()
    }

    /// Writes the files that a sweep on one machine writes, and removes the shards.
    pub fn merge(self, stop: &AtomicBool) -> Result<SweepReport, ReportError> {
        let pieces = self.all_pieces()?;
        let mut output = SweepOutput::begin(&self.plan, &self.folder)?;
        for piece in pieces {
            piece.read(&self.plan, |record| match stop.load(Ordering::Relaxed) {
                true => Err(unfinished(&self.plan, "the merge was interrupted")),
                false => output.add(record.into()),
            })?;
        }
        let files = output.end()?;
        pool(&self.plan)?.install(|| finish(&self.plan, &self.folder, self.plan.runs(), files, self.notes))
    }

    fn all_pieces(&self) -> Result<Vec<pieces::Piece>, ReportError> {
        let pieces = pieces::find(self.path())?;
        match pieces::missing(&pieces, self.plan.runs()).is_empty() {
            true => Ok(pieces),
            false => Err(unfinished(&self.plan, "the sweep was interrupted")),
        }
    }
}

/// The progress of all workers together; `before` runs were finished when this process started.
pub fn progress(plan: &Plan, before: usize, runs_done: usize) -> Progress {
    let virtual_ns =
        |runs: usize| plan.scenario.duration().as_nanos().saturating_mul(runs.saturating_sub(before) as u64);
    let runs = plan.runs();
    Progress { runs, runs_done, virtual_ns: virtual_ns(runs), virtual_ns_done: virtual_ns(runs_done) }
}

/// An error that says how many runs are saved, and how to continue.
pub fn unfinished(plan: &Plan, reason: &str) -> ReportError {
    let out = plan.out.as_deref().expect("a sweep has a folder");
    match runs_done(out) {
        Ok(done) => ReportError::Incomplete(format!(
            "{reason}\n{done} of {} runs are saved. Continue with isrlab sweep --resume {}, and add --on to use a cluster",
            plan.runs(),
            super::quoted(&out.to_string_lossy())
        )),
        Err(error) => error,
    }
}

/// A random name for a job or a temporary folder.
pub fn unique() -> String {
    format!("{:016x}", RandomState::new().hash_one(0))
}

fn create_folder(path: &Path) -> Result<(), ReportError> {
    std::fs::create_dir_all(path).map_err(|source| ReportError::results("create folder", path, source))
}

/// The entries of a folder; none if the folder is gone.
fn entries(folder: &Path) -> Result<Vec<PathBuf>, ReportError> {
    match std::fs::read_dir(folder).and_then(|entries| entries.map(|entry| Ok(entry?.path())).collect()) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(Vec::new()),
        listed => listed.map_err(|source| ReportError::io("list", folder, source)),
    }
}
