//! Sweeps: a grid of values under every profile and many seeds.
//!
//! A cell is one combination of varied values under one profile. A run is a cell with one seed.
//! An axis is a varied key with its values. The journal is the file that lists the finished runs.

mod merge;
pub mod shards;

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};

use isrlab_sim::Simulation;
pub use merge::merge;
use rayon::prelude::*;
use shards::Sharded;

use crate::drive::{Control, Driver, RunQueue, thread_pool};
use crate::folder::{
    FileEntry, Folder, FolderKind, Manifest, REPORT_FILE, RunState, SHARDS, check_files,
};
use crate::journal::{JOURNAL, Journal};
use crate::output::{Output, SweepReporter, SweepWriter};
use crate::plan::Plan;
use crate::simulate::Simulator;
use crate::{RunError, campaign};

/// Starts and resumes sweeps.
#[derive(Clone, Copy)]
pub struct SweepRunner<'a> {
    pub simulator: &'a dyn Simulator,
    pub reporter: &'a dyn SweepReporter,
    pub control: Control<'a>,
}

/// A sweep that is complete or was interrupted. Its results are in the files of `folder`.
#[derive(Debug)]
pub struct SweepResult {
    pub folder: PathBuf,
    pub manifest: Manifest,
    /// Lines for the user, such as `note: nothing was missing`.
    pub notes: Vec<String>,
    /// Whether the sweep replaced an earlier result in the folder.
    pub replaced: bool,
}

impl SweepRunner<'_> {
    /// Runs a sweep from its first run. `plan.out` must be set.
    ///
    /// # Errors
    /// If a cell is invalid, the folder cannot be claimed, or a file cannot be written. Finished runs
    /// stay in the journal for [`resume`](Self::resume).
    pub fn start(&self, plan: &Plan) -> Result<SweepResult, RunError> {
        let (folder, notes) = claim_folder(plan, self.control.stop)?;
        let journal = Journal::create(&folder, &plan.journal_header())?;
        let queue = create_queue(plan, &folder, self.reporter)?;
        self.run(plan, &folder, &journal, queue, notes)
    }

    /// Finishes the sweep in a folder without repeating a finished run.
    ///
    /// # Errors
    /// If the folder holds no sweep of this version, or its journal or inputs were changed.
    pub fn resume(&self, path: &Path, threads: usize) -> Result<SweepResult, RunError> {
        let (folder, manifest, plan) = open(path, threads)?;
        if manifest.is_finished() {
            check_files(path, &manifest.files)?;
            remove_journals(&folder)?;
            let notes = vec!["note: nothing was missing".to_owned()];
            return Ok(SweepResult {
                folder: path.to_owned(),
                manifest,
                notes,
                replaced: false,
            });
        }
        if folder.file(SHARDS).exists() {
            let sharded = Sharded::new(*self, plan, folder)?;
            sharded.run_here()?;
            return sharded.merge();
        }
        let queue = create_queue(&plan, &folder, self.reporter)?;
        let (journal, queue) = read_journal(&plan, &folder, queue)?;
        let total = match plan.fuzz.budget_ms {
            Some(_) => String::new(),
            None => format!(" of {}", plan.runs()),
        };
        let note = format!(
            "note: {}{total} runs were already finished",
            queue.runs_finished()
        );
        self.run(&plan, &folder, &journal, queue, vec![note])
    }

    fn run(
        &self,
        plan: &Plan,
        folder: &Folder,
        journal: &Journal,
        queue: RunQueue<Box<dyn SweepWriter + '_>>,
        notes: Vec<String>,
    ) -> Result<SweepResult, RunError> {
        let SweepRunner {
            simulator,
            reporter,
            control,
        } = *self;
        let queue = Driver {
            plan,
            simulator,
            control,
            journal: Some(journal),
            observe: None,
        }
        .run(queue)?;
        let runs_finished = queue.runs_finished();
        let mut plan = plan.clone();
        // A search that has used up its budget equals one with that number of seeds.
        if queue.is_complete() && plan.fuzz.budget_ms.take().is_some() {
            plan.seeds.count = (runs_finished / plan.profiles.len()) as u64;
        }
        let result = finish(
            &plan,
            folder,
            reporter,
            runs_finished,
            queue.output.close()?,
        )?;
        Ok(SweepResult { notes, ..result })
    }
}

/// Checks a new sweep and claims its folder. Also returns notes for the user.
fn claim_folder(plan: &Plan, stop: &AtomicBool) -> Result<(Folder, Vec<String>), RunError> {
    let out = plan.out.as_deref().expect("a sweep has a folder");
    let notes = thread_pool(plan)?.install(|| check(plan, stop))?;
    Ok((
        Folder::claim(out, plan.kind, plan.scenario.name(), plan.replace)?,
        notes,
    ))
}

/// Locks the folder of a sweep, and makes sure that this program can continue it.
fn open(path: &Path, threads: usize) -> Result<(Folder, Manifest, Plan), RunError> {
    Manifest::of_sweep(path)?;
    let folder = Folder::open(path)?;
    // Read it again: another process may have finished the sweep before we got the lock.
    let manifest = Manifest::of_sweep(path)?;
    Plan::check_version(&manifest, path)?;
    let plan = Plan::from_manifest(&manifest, path, threads)?;
    if !manifest.is_finished() {
        plan.check_inputs(&manifest.inputs)?;
        folder.remove_temporary_files()?;
    }
    Ok((folder, manifest, plan))
}

/// Pushes the runs in the folder's journal to `queue`, and opens the journal for appending.
fn read_journal<O: Output>(
    plan: &Plan,
    folder: &Folder,
    mut queue: RunQueue<O>,
) -> Result<(Journal, RunQueue<O>), RunError> {
    let journal = Journal::resume(folder, &plan.journal_header(), |record| {
        let is_new = record.belongs_to(plan) && !queue.is_finished(record.run);
        if is_new {
            queue.push(record, O::Data::default());
        }
        is_new
    })?;
    Ok((journal, queue.into_result()?))
}

fn remove_journals(folder: &Folder) -> Result<(), RunError> {
    // NFS cannot remove a folder with an open file, such as the log of the merge job. The result is complete anyway.
    let _ = folder.remove_tree(SHARDS);
    folder.remove(JOURNAL)
}

/// Checks every cell before the first run. Returns notes about keys that make no difference.
fn check(plan: &Plan, stop: &AtomicBool) -> Result<Vec<String>, RunError> {
    plan.check()?;
    // Every shard checks the whole grid, so that one invalid cell fails all shards.
    (0..plan.cells_in_all())
        .into_par_iter()
        .try_for_each(|number| {
            if stop.load(Ordering::Relaxed) {
                return Err(RunError::Interrupted);
            }
            let cell = plan.prepare(number)?;
            if plan.kind == FolderKind::Fuzz {
                campaign::check(plan, number)?;
            }
            match Simulation::new(&cell.spec, plan.seeds.first) {
                Ok(_) => Ok(()),
                Err(error) => Err(plan.cannot_run(number, &error.to_string())),
            }
        })?;
    Ok((0..plan.axes.len())
        .filter_map(|axis| ineffective_axis(plan, axis))
        .collect())
}

/// A note if the values of a key make no difference, with the other keys at their first values.
fn ineffective_axis(plan: &Plan, axis: usize) -> Option<String> {
    let values = plan.axes[axis].values().len();
    let stride: usize = plan.axes[axis + 1..]
        .iter()
        .map(|axis| axis.values().len())
        .product();
    let spec = |value: usize| {
        Some(
            plan.prepare(value * stride * plan.profiles.len())
                .ok()?
                .spec,
        )
    };
    let first = spec(0)?;
    let is_ineffective =
        values > 1 && (1..values).all(|value| spec(value).as_ref() == Some(&first));
    is_ineffective.then(|| {
        format!(
            "note: {} makes no difference: all its values give the same cluster under {}. A more specific setting, such \
             as [link.NAME] for one broker, may override it",
            plan.axes[axis].key(),
            plan.profiles[0].name
        )
    })
}

/// Writes the first manifest, which marks the folder as isrlab's.
fn write_first_manifest(
    plan: &Plan,
    folder: &Folder,
    reporter: &dyn SweepReporter,
) -> Result<(), RunError> {
    // An existing report would be out of date.
    folder.remove(REPORT_FILE)?;
    let names = reporter.file_names(plan);
    let names = names.iter().map(String::as_str).chain([JOURNAL]);
    plan.manifest(names.map(FileEntry::planned).collect())
        .write(folder)
}

/// Creates the files of the runs, and a queue that writes to them.
fn create_queue<'a>(
    plan: &'a Plan,
    folder: &'a Folder,
    reporter: &dyn SweepReporter,
) -> Result<RunQueue<Box<dyn SweepWriter + 'a>>, RunError> {
    write_first_manifest(plan, folder, reporter)?;
    let writer = reporter.writer(plan, folder)?;
    Ok(RunQueue::for_plan(plan, writer, 0..plan.runs()))
}

/// Writes the final manifest and, if no run is missing, the remaining files.
fn finish(
    plan: &Plan,
    folder: &Folder,
    reporter: &dyn SweepReporter,
    runs_finished: usize,
    files: Vec<FileEntry>,
) -> Result<SweepResult, RunError> {
    let mut manifest = Manifest {
        runs_finished,
        state: RunState::Interrupted,
        ..plan.manifest(files)
    };
    if runs_finished == manifest.runs {
        thread_pool(plan)?.install(|| reporter.finish(plan, folder, &mut manifest))?;
        // The journal is the only record of the finished runs until the manifest is written.
        manifest.write(folder)?;
        remove_journals(folder)?;
    } else {
        manifest.files.push(FileEntry::planned(JOURNAL));
        manifest.write(folder)?;
    }
    Ok(SweepResult {
        folder: folder.path().to_owned(),
        manifest,
        notes: Vec::new(),
        replaced: folder.replaced,
    })
}
