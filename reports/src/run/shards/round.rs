//! What the workers of a round are told, and what a worker does.

use super::pieces::{Piece, journal_path};
use crate::VERSION;
use crate::error::ReportError;
use crate::folder::{Folder, Manifest, SHARDS, WholeFile};
use crate::run::drive::{Control, Ended, Output, State, Watched, drive};
use crate::run::journal::Journal;
use crate::run::{Plan, Simulator};
use serde::{Deserialize, Serialize};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};

const ORDER: &str = "order.json";

/// Everything that a worker needs.
#[derive(Serialize, Deserialize)]
pub struct Order {
    pub manifest: Manifest,
    /// Workers take them in this order.
    pub shards: Vec<Range<usize>>,
    pub dataset: bool,
}

impl Order {
    /// Writes the order into a new round, and returns the round's folder.
    pub fn write(&self, folder: &Folder) -> Result<PathBuf, ReportError> {
        let round = create_round(folder)?;
        WholeFile::write(&round.join(ORDER), &serde_json::to_vec(self).expect("an order is plain data"))?;
        Ok(round)
    }

    fn read(round: &Path) -> Result<(Self, Plan), ReportError> {
        let path = round.join(ORDER);
        let wrong = |problem: String| ReportError::input(&path, None, problem);
        let text = std::fs::read(&path).map_err(|source| ReportError::io("read", &path, source))?;
        let order: Order = serde_json::from_slice(&text).map_err(|error| wrong(error.to_string()))?;
        if order.manifest.version != VERSION {
            return Err(ReportError::refused(format!(
                "a worker has isrlab {VERSION}, but the sweep needs {}; install the same version on all machines",
                order.manifest.version
            )));
        }
        let plan = Plan::of_manifest(&order.manifest, round, 1)?;
        if order.shards.iter().any(|shard| shard.is_empty() || shard.end > plan.runs()) {
            return Err(wrong(format!("a shard is not within the {} runs of the sweep", plan.runs())));
        }
        Ok((order, plan))
    }
}

/// The name is random, so that a worker of a replaced sweep cannot write into the new one.
pub fn create_round(folder: &Folder) -> Result<PathBuf, ReportError> {
    let round = folder.file(SHARDS).join(format!("round-{}", super::unique()));
    super::create_folder(&round).map(|()| round)
}

/// Does shards of a round until none is left. A worker takes a shard by creating its journal.
pub fn work(
    round: &Path,
    simulator: &dyn Simulator,
    stop: &AtomicBool,
    after_run: &(dyn Fn() + Sync),
) -> Result<(), ReportError> {
    let (order, plan) = Order::read(round)?;
    let (header, mut rest) = (plan.journal_header(), order.shards.as_slice());
    loop {
        let taken = rest.partition_point(|shard| journal_path(round, shard.start).exists());
        let Some((shard, later)) = rest[taken..].split_first() else { return Ok(()) };
        rest = later;
        let path = journal_path(round, shard.start);
        let Some(journal) = Journal::claim(&path, &header)? else { continue };
        run_range(&plan, shard.clone(), simulator, Some(&journal), stop, after_run)?;
        if stop.load(Ordering::Relaxed) {
            return Ok(());
        }
        if order.dataset {
            super::dataset::write_piece(&plan, &Piece { path, runs: shard.clone() })?;
        }
    }
}

/// Does runs in order; the plan must have one thread.
pub fn run_range(
    plan: &Plan,
    runs: Range<usize>,
    simulator: &dyn Simulator,
    journal: Option<&Journal>,
    stop: &AtomicBool,
    after_run: &(dyn Fn() + Sync),
) -> Result<(), ReportError> {
    let (control, state) = (Control { stop, progress: &|_| {} }, State::of_runs(AfterRun(after_run), runs));
    drive(plan, simulator, control, journal, &Watched::default(), state).map(drop)
}

struct AfterRun<'a>(&'a (dyn Fn() + Sync));

impl Output for AfterRun<'_> {
    fn add(&mut self, _: Ended) -> Result<(), ReportError> {
        (self.0)();
        Ok(())
    }
}
