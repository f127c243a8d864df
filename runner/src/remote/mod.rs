//! Runs the shards of a sweep on Dask. Each worker is a process of `isrlab worker`.
//!
//! A shard is a range of runs that one worker does. A round is one attempt to do all missing runs.

pub mod dask;

use std::path::Path;

use crate::shards::Sharded;
use crate::{Plan, RunError, SweepResult, SweepRunner};

/// The sweep to run.
#[derive(Clone, Copy)]
pub enum Sweep<'a> {
    New(&'a Plan),
    /// `threads` is the number of threads for the merge.
    Resumed {
        folder: &'a Path,
        threads: usize,
    },
}

impl Sweep<'_> {
    /// Claims or locks the folder, and passes the sweep to `run` unless it is finished.
    fn run<'r>(
        self,
        runner: SweepRunner<'r>,
        run: impl FnOnce(Sharded<'r>) -> Result<SweepResult, RunError>,
    ) -> Result<SweepResult, RunError> {
        match self {
            Sweep::New(plan) => run(Sharded::start(runner, plan.clone())?),
            Sweep::Resumed { folder, threads } => Sharded::open(runner, folder, threads)?
                .map_or_else(|| runner.resume(folder, threads), run),
        }
    }
}
