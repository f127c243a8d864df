//! The instructions for a round, and the worker that follows them.
//!
//! A round cuts the missing runs of a sweep into shards: ranges of consecutive runs.

use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};

use serde::{Deserialize, Serialize};

use super::create_round;
use super::segment::journal_path;
use crate::drive::{Control, Driver, RunQueue};
use crate::folder::{AtomicFile, Folder, Manifest, read_member_text};
use crate::journal::Journal;
use crate::output::Output;
use crate::{Plan, RunError, RunRecord, Simulator, VERSION};

const SPEC_FILE: &str = "round.json";

/// Everything that a worker needs.
#[derive(Serialize, Deserialize)]
pub struct RoundSpec {
    pub manifest: Manifest,
    /// The run numbers of each shard. Workers take the shards in this order.
    pub shards: Vec<Range<usize>>,
}

impl RoundSpec {
    /// Writes itself into a new round, and returns the round's folder.
    pub fn write(&self, folder: &Folder) -> Result<PathBuf, RunError> {
        let round = create_round(folder)?;
        AtomicFile::write(
            &round.join(SPEC_FILE),
            &serde_json::to_vec(self).expect("it is plain data"),
        )?;
        Ok(round)
    }

    fn read(round: &Path) -> Result<(Self, Plan), RunError> {
        let path = round.join(SPEC_FILE);
        let input_error = |problem: String| RunError::input(&path, None, problem);
        let text = read_member_text(&path)?
            .ok_or_else(|| RunError::io("read", &path, std::io::ErrorKind::NotFound.into()))?;
        let spec: RoundSpec =
            serde_json::from_str(&text).map_err(|error| input_error(error.to_string()))?;
        if spec.manifest.version != VERSION {
            return Err(RunError::refused(format!(
                "a worker has isrlab {VERSION}, but the sweep needs {}; install the same version on all machines",
                spec.manifest.version
            )));
        }
        let plan = Plan::from_manifest(&spec.manifest, round, 1)?;
        if spec
            .shards
            .iter()
            .any(|shard| shard.is_empty() || shard.end > plan.runs())
        {
            return Err(input_error(format!(
                "a shard is not within the {} runs of the sweep",
                plan.runs()
            )));
        }
        Ok((spec, plan))
    }
}

/// Does the shards of a round on one thread.
#[derive(Clone, Copy)]
pub struct Worker<'a> {
    pub simulator: &'a dyn Simulator,
    /// Interrupts the worker when set.
    pub stop: &'a AtomicBool,
    /// Called after each finished run, to report progress.
    pub after_run: &'a (dyn Fn() + Sync),
}

impl Worker<'_> {
    /// Does shards until none is left. A worker claims a shard by creating its journal.
    ///
    /// # Errors
    /// If the round is from another version of isrlab, or a file cannot be read or written.
    pub fn work(&self, round: &Path) -> Result<(), RunError> {
        let (spec, plan) = RoundSpec::read(round)?;
        let (header, mut rest) = (plan.journal_header(), spec.shards.as_slice());
        let control = Control {
            stop: self.stop,
            progress: &|_| {},
        };
        loop {
            let claimed = rest.partition_point(|shard| journal_path(round, shard.start).exists());
            let Some((shard, later)) = rest[claimed..].split_first() else {
                return Ok(());
            };
            rest = later;
            let path = journal_path(round, shard.start);
            let Some(journal) = Journal::claim(&path, &header)? else {
                continue;
            };
            let driver = Driver {
                plan: &plan,
                simulator: self.simulator,
                control,
                journal: Some(&journal),
                observe: None,
            };
            driver.run(RunQueue::for_plan(
                &plan,
                AfterRun(self.after_run),
                shard.clone(),
            ))?;
            if self.stop.load(Ordering::Relaxed) {
                return Ok(());
            }
        }
    }
}

/// Discards each run and calls the function.
pub struct AfterRun<'a>(pub &'a (dyn Fn() + Sync));

impl Output for AfterRun<'_> {
    type Data = ();

    fn add(&mut self, _: RunRecord, (): ()) -> Result<(), RunError> {
        (self.0)();
        Ok(())
    }
}
