//! Threads, interrupts and progress.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use crate::RunError;

/// Limits the memory that a mistyped `--threads` takes.
const THREADS_MAX: usize = 1_024;

/// The progress of a plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct Progress {
    /// The number of runs in the whole plan.
    pub runs: usize,
    /// Includes the runs of an earlier, interrupted command.
    pub runs_done: usize,
    /// The wall time after which a search ends. `runs` is then only an upper limit.
    pub budget: Option<Duration>,
    /// Total virtual time of the runs that this process has to do; 0 if it is unknown.
    pub virtual_ns: u64,
    /// The part of `virtual_ns` that has been simulated.
    pub virtual_ns_done: u64,
}

/// Cancellation and progress reporting.
#[derive(Clone, Copy)]
pub struct Control<'a> {
    /// Interrupts the runs when set.
    pub stop: &'a AtomicBool,
    /// Called often and from any thread, so it must be quick.
    pub progress: &'a (dyn Fn(&Progress) + Sync),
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
    let next = AtomicUsize::new(0);
    let work = || {
        let mut done = Vec::new();
        loop {
            let index = next.fetch_add(1, Ordering::Relaxed);
            match if index < count { task(index) } else { Ok(None) } {
                Ok(Some(result)) => done.push((index, result)),
                end => {
                    next.store(count, Ordering::Relaxed);
                    return (done, (index, end.err()));
                }
            }
        }
    };
    let (done, mut ends): (Vec<_>, Vec<_>) = match threads.min(count).min(THREADS_MAX) {
        0 | 1 => [work()].into_iter().unzip(),
        threads => std::thread::scope(|scope| {
            let handles = Vec::from_iter((0..threads).map(|_| scope.spawn(work)));
            handles
                .into_iter()
                .map(|it| {
                    it.join()
                        .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
                })
                .unzip()
        }),
    };
    ends.sort_by_key(|(index, _)| *index);
    let mut done = Vec::from_iter(
        done.into_iter()
            .flatten()
            .filter(|(index, _)| *index < ends[0].0),
    );
    done.sort_by_key(|(index, _)| *index);
    match ends.into_iter().find_map(|(_, error)| error) {
        Some(error) => Err(error),
        None => Ok(done.into_iter().map(|(_, result)| result).collect()),
    }
}
