//! Sweeps on many workers. This module knows nothing about Dask.
//!
//! A *round* cuts the missing runs into *shards* of consecutive runs. A worker writes one journal
//! for each shard. Runs that a dead worker left undone are part of the next round. No file has two
//! writers, so workers need no locks.
//!
//! These shards are not those of `sweep --shard`, which splits a sweep by cells.

mod cost;
mod round;
mod segment;

use std::hash::{BuildHasher, RandomState};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};

pub use cost::Workers;
pub use round::Worker;
pub use segment::runs_done;

use super::{SweepResult, SweepRunner, claim_folder, create_queue, finish};
use crate::drive::{Progress, thread_pool};
use crate::folder::{Folder, FolderKind, SHARDS};
use crate::plan::{Plan, quoted};
use crate::{RunError, campaign};

/// An unfinished sweep whose runs are in shards. Its folder is locked.
pub struct Sharded<'a> {
    runner: SweepRunner<'a>,
    pub(crate) plan: Plan,
    notes: Vec<String>,
    folder: Folder,
}

/// A round that workers can start on.
pub struct Round {
    /// The argument of [`Worker::work`].
    pub folder: PathBuf,
    /// The number of shards in the round.
    pub shards: usize,
}

impl<'a> Sharded<'a> {
    /// Checks the plan and claims its folder. Fails like [`SweepRunner::start`].
    pub fn start(runner: SweepRunner<'a>, plan: Plan) -> Result<Self, RunError> {
        refuse_budget(&plan)?;
        let (folder, notes) = claim_folder(&plan, runner.control.stop)?;
        create_queue(&plan, &folder, runner.reporter)?;
        Ok(Sharded {
            notes,
            ..Sharded::new(runner, plan, folder)?
        })
    }

    /// Opens the sweep in a folder; `None` if it is finished. Fails like [`SweepRunner::resume`].
    pub fn open(
        runner: SweepRunner<'a>,
        path: &Path,
        threads: usize,
    ) -> Result<Option<Self>, RunError> {
        let (folder, manifest, plan) = super::open(path, threads)?;
        refuse_budget(&plan)?;
        (!manifest.is_finished())
            .then(|| Sharded::new(runner, plan, folder))
            .transpose()
    }

    pub(super) fn new(
        runner: SweepRunner<'a>,
        plan: Plan,
        folder: Folder,
    ) -> Result<Self, RunError> {
        create_folder(&folder.file(SHARDS))?;
        segment::import_journal(&plan, &folder)?;
        Ok(Sharded {
            runner,
            plan,
            notes: Vec::new(),
            folder,
        })
    }

    pub(crate) fn path(&self) -> &Path {
        self.folder.path()
    }

    /// Starts a round; `None` if no run is missing.
    ///
    /// # Errors
    /// If a journal is damaged, or the round cannot be written.
    pub fn next_round(&self, workers: Workers) -> Result<Option<Round>, RunError> {
        let missing = segment::missing(&segment::find(self.path())?, self.plan.runs());
        if missing.is_empty() {
            return Ok(None);
        }
        let shards = match self.plan.kind {
            // A run depends on the earlier runs of its campaign, so a worker repeats those.
            FolderKind::Fuzz => campaign::unfinished(&self.plan, &missing),
            _ => cost::Costs::measure(&self.plan, self.runner.simulator)?.cut(&missing, workers),
        };
        let spec = round::RoundSpec {
            manifest: self.plan.manifest(Vec::new()),
            shards,
        };
        Ok(Some(Round {
            folder: spec.write(&self.folder)?,
            shards: spec.shards.len(),
        }))
    }

    /// Does the missing runs on this machine.
    pub(super) fn run_here(&self) -> Result<(), RunError> {
        let SweepRunner {
            simulator, control, ..
        } = self.runner;
        let workers = Workers {
            count: self.plan.threads,
            short_shards: false,
        };
        let Some(round) = self.next_round(workers)? else {
            return Ok(());
        };
        let before = runs_done(self.path())?;
        let done = AtomicUsize::new(before);
        let after_run = || {
            (control.progress)(&progress(
                &self.plan,
                before,
                done.fetch_add(1, Ordering::Relaxed) + 1,
            ));
        };
        let worker = Worker {
            simulator,
            stop: control.stop,
            after_run: &after_run,
        };
        thread_pool(&self.plan)?
            .broadcast(|_| worker.work(&round.folder))
            .into_iter()
            .collect()
    }

    /// Writes the files that a sweep on one machine writes, and removes the shards.
    ///
    /// # Errors
    /// If runs are missing, a journal is damaged, or the merge is interrupted.
    pub fn merge(self) -> Result<SweepResult, RunError> {
        let SweepRunner {
            reporter, control, ..
        } = self.runner;
        let segments = self.all_segments()?;
        let mut queue = create_queue(&self.plan, &self.folder, reporter)?;
        for segment in segments {
            segment.read(&self.plan, |record| {
                if control.stop.load(Ordering::Relaxed) {
                    return Err(unfinished(&self.plan, "the merge was interrupted"));
                }
                queue.push(record, ());
                Ok(())
            })?;
            queue = queue.into_result()?;
        }
        let result = finish(
            &self.plan,
            &self.folder,
            reporter,
            self.plan.runs(),
            queue.output.close()?,
        )?;
        Ok(SweepResult {
            notes: self.notes,
            ..result
        })
    }

    fn all_segments(&self) -> Result<Vec<segment::Segment>, RunError> {
        let segments = segment::find(self.path())?;
        match segment::missing(&segments, self.plan.runs()).is_empty() {
            true => Ok(segments),
            false => Err(unfinished(&self.plan, "the sweep was interrupted")),
        }
    }
}

/// # Errors
/// If the plan is a search with a budget, which cannot run on a cluster.
pub fn refuse_budget(plan: &Plan) -> Result<(), RunError> {
    plan.fuzz.budget_ms.map_or(Ok(()), |_| {
        Err(RunError::refused(
            "a search on a cluster needs --seeds N, because workers cannot share a --budget",
        ))
    })
}

/// The progress of all workers together; `before` runs were finished when this process started.
pub(crate) fn progress(plan: &Plan, before: usize, runs_done: usize) -> Progress {
    let virtual_ns = |runs: usize| plan.virtual_ns(runs.saturating_sub(before));
    let runs = plan.runs();
    Progress {
        runs,
        runs_done: runs_done.min(runs),
        budget: None,
        virtual_ns: virtual_ns(runs),
        virtual_ns_done: virtual_ns(runs_done),
    }
}

/// An error that says how many runs are saved, and how to continue.
pub(crate) fn unfinished(plan: &Plan, reason: &str) -> RunError {
    let out = plan.out.as_deref().expect("a sweep has a folder");
    match runs_done(out) {
        Ok(done) => RunError::Incomplete(format!(
            "{reason}\n{done} of {} runs are saved. Continue with isrlab {} --resume {}, and add --on to use a cluster",
            plan.runs(),
            plan.kind.name(),
            quoted(&out.to_string_lossy())
        )),
        Err(error) => error,
    }
}

/// Creates the folder of a new round.
/// Its name is random, so that a worker of a replaced sweep cannot write into the new one.
fn create_round(folder: &Folder) -> Result<PathBuf, RunError> {
    let round = folder
        .file(SHARDS)
        .join(format!("round-{:016x}", RandomState::new().hash_one(0)));
    create_folder(&round).map(|()| round)
}

fn create_folder(path: &Path) -> Result<(), RunError> {
    std::fs::create_dir_all(path).map_err(|source| RunError::results("create folder", path, source))
}

/// The entries of a folder; none if the folder is gone.
fn entries(folder: &Path) -> Result<Vec<PathBuf>, RunError> {
    match std::fs::read_dir(folder)
        .and_then(|entries| entries.map(|entry| Ok(entry?.path())).collect())
    {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(Vec::new()),
        listed => listed.map_err(|source| RunError::io("list", folder, source)),
    }
}
