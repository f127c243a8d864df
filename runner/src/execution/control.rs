//! Threads, interrupts and progress.
//!
//! A caller passes a [`Control`] into long work, to stop it and to receive its [`PlanProgress`].
//! [`parallel`] spreads numbered tasks over threads, and returns their results in order.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use rayon::prelude::*;
use rayon::{ThreadBuilder, ThreadPoolBuilder};

use crate::RunError;

/// Limits the memory that a mistyped `--threads` takes.
const THREADS_MAX: usize = 1_024;

/// The progress of a search's classic fault sequences under one profile.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClassicsProgress {
    /// The number of finished runs.
    pub done: usize,
    /// The number of all runs.
    pub total: usize,
}

/// Why a command does runs that the user has not asked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Repeating {
    /// The first seed of a test has not failed, so further ones are tried.
    Seeds,
    /// A check has failed, and experiments look for the cause.
    Failure,
    /// A run was cut short, and a longer duration is tried.
    CutShort,
}

/// The progress of a plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct PlanProgress {
    /// The number of runs in the whole plan.
    pub runs: usize,
    /// The number of finished runs, including those of an earlier, interrupted command.
    pub runs_done: usize,
    /// Set while a search runs its classic fault sequences.
    pub classics: Option<ClassicsProgress>,
    /// Set while the command adds runs. `runs` is then the most that it may add.
    pub repeating: Option<Repeating>,
    /// The wall time after which a search ends. `runs` is then only an upper limit.
    pub budget: Option<Duration>,
    /// Total virtual time of the runs that this process has to do; 0 if it is unknown.
    pub virtual_ns: u64,
    /// The part of `virtual_ns` that has been simulated; if that is unknown, the time of the current round.
    pub virtual_ns_done: u64,
}

/// Cancellation and progress reporting.
#[derive(Clone, Copy)]
pub struct Control<'a> {
    /// Interrupts the runs when set.
    pub stop: &'a AtomicBool,
    /// Called often and from any thread, so it must be quick.
    pub progress: &'a (dyn Fn(&PlanProgress) + Sync),
}

/// Never interrupts, and ignores progress.
impl Default for Control<'_> {
    fn default() -> Self {
        static NEVER: AtomicBool = AtomicBool::new(false);
        Control::without_progress(&NEVER)
    }
}

impl<'a> Control<'a> {
    /// Creates a control that only interrupts.
    pub fn without_progress(stop: &'a AtomicBool) -> Self {
        Control {
            stop,
            progress: &|_| {},
        }
    }

    /// Whether an interrupt was requested.
    pub fn is_stopped(&self) -> bool {
        self.stop.load(Ordering::Relaxed)
    }
}

/// Calls `task` with the numbers below `count`, and returns the results in order.
///
/// No task starts after one has returned `None` or an error, and the results end before that one. With one thread
/// it starts none, so it also works in a browser.
///
/// # Errors
/// The first error in order.
pub fn parallel<T: Send>(
    threads: usize,
    count: usize,
    task: impl Fn(usize) -> Result<Option<T>, RunError> + Sync,
) -> Result<Vec<T>, RunError> {
    // The tasks without a result, with their errors.
    let unfinished = Mutex::new(BTreeMap::new());
    let lock_unfinished = || unfinished.lock().expect("no task runs under the lock");
    let indices = (0..count).take_while(|_| lock_unfinished().is_empty());
    let run = |index| match task(index) {
        Ok(Some(result)) => Some((index, result)),
        end => {
            lock_unfinished().insert(index, end.err());
            None
        }
    };

    let mut done: Vec<_> = match threads.min(count).min(THREADS_MAX) {
        0 | 1 => indices.filter_map(run).collect(),
        // Unlike a split range, `par_bridge` starts the tasks in order. So an early end discards few results.
        threads => ThreadPoolBuilder::new()
            .num_threads(threads)
            .build_scoped(ThreadBuilder::run, |pool| {
                pool.install(|| indices.par_bridge().filter_map(run).collect())
            })
            .expect("the system can start threads"),
    };

    // Other threads may have finished later tasks. Drop those, so that the results have no gap.
    done.sort_by_key(|(index, _)| *index);
    let first_unfinished = *lock_unfinished().keys().next().unwrap_or(&count);
    done.truncate(first_unfinished);

    match lock_unfinished().values_mut().find_map(Option::take) {
        Some(error) => Err(error),
        None => Ok(done.into_iter().map(|(_, result)| result).collect()),
    }
}
