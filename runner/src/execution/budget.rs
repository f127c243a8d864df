//! Bounds the experiments: the runs that a command repeats to explain its result.
//!
//! The budget counts runs and simulated events instead of wall time. So the results do not depend on the machine or on
//! the number of threads. The *cost* of a run is its number of events, times their [`event_cost`].

use std::sync::atomic::{AtomicU64, Ordering};

use isrlab_sim::WORK_PER_CHECK;
use isrlab_sim::event::NoObserver;

use crate::execution::panic::catch_panic;
use crate::execution::run::event_cost;
use crate::{Control, PlanProgress, Repeat, Repeating, RunError, RunRecord, parallel};

/// The most runs that the experiments of one command repeat.
pub(crate) const REPETITIONS_MAX: usize = 200;
/// The highest cost of all experiments of one command. They take a few CPU seconds in a release build.
pub(crate) const COST_MAX: u64 = 40_000_000;
/// A run is repeated only if the budget still has this many times the cost of the original run. The margin is needed
/// because a changed run can have more events.
const COST_RESERVE_FACTOR: u64 = 2;

/// The error for a run that was not repeated to its end, because the [`Budget`] ran out or the user interrupted.
pub(crate) struct LeftOut;

/// The runs and the cost that a command may still add.
pub struct Budget<'a> {
    threads: usize,
    pub(crate) control: Control<'a>,
    repetitions_left: usize,
    cost_left: u64,
    /// The reason for the next experiments, for the progress.
    pub(crate) purpose: Repeating,
}

impl<'a> Budget<'a> {
    /// Creates the whole budget of a command.
    pub fn new(threads: usize, control: Control<'a>) -> Self {
        Budget {
            threads,
            control,
            repetitions_left: REPETITIONS_MAX,
            cost_left: COST_MAX,
            purpose: Repeating::Failure,
        }
    }

    /// Returns how many experiments may start now, if each has about this `cost`.
    pub(crate) fn room_for(&self, cost: u64) -> usize {
        if self.control.is_stopped() {
            return 0;
        }
        let reserve = (cost + WORK_PER_CHECK) * COST_RESERVE_FACTOR;
        self.repetitions_left
            .min((self.cost_left / reserve) as usize)
    }

    /// Does the runs, and returns the results in the same order. `cost` is the estimate for one run.
    ///
    /// A result is `Ok(None)` if the simulation returned an error or panicked.
    pub(crate) fn run(
        &mut self,
        runs: &[Repeat],
        cost: u64,
    ) -> Vec<Result<Option<RunRecord>, LeftOut>> {
        let mut results = Vec::new();
        while results.len() < runs.len() && self.room_for(cost) > 0 {
            // Give each parallel run an equal share of the remaining cost, so that no result depends on which thread
            // is faster.
            let waiting = &runs[results.len()..];
            let count = waiting.len().min(self.room_for(cost));
            let cost_max = self.cost_left / count as u64;
            let runs_done = REPETITIONS_MAX - self.repetitions_left;
            let progress = PlanProgress {
                runs: runs_done + self.room_for(cost).max(1),
                runs_done,
                repeating: Some(self.purpose),
                ..PlanProgress::default()
            };
            let round = parallel(self.threads, count, |position| {
                let meter = Meter::new(cost_max, self.control, progress);
                let result = match catch_panic(|| meter.run(&waiting[position])) {
                    Ok(Ok(record)) => record.map(Some).ok_or(LeftOut),
                    Ok(Err(_)) | Err(_) => Ok(None),
                };
                Ok(Some((meter.cost(), result)))
            });

            self.repetitions_left -= count;
            for (cost, result) in round.unwrap_or_default() {
                self.cost_left = self.cost_left.saturating_sub(cost);
                results.push(result);
            }
        }
        results.resize_with(runs.len(), || Err(LeftOut));
        results
    }
}

/// Adds up the cost of a run, stops it at a limit, and reports its progress.
struct Meter<'a> {
    cost: AtomicU64,
    cost_max: u64,
    control: Control<'a>,
    progress: PlanProgress,
}

impl<'a> Meter<'a> {
    fn new(cost_max: u64, control: Control<'a>, progress: PlanProgress) -> Self {
        Meter {
            cost: AtomicU64::new(0),
            cost_max,
            control,
            progress,
        }
    }

    /// Returns the approximate cost so far, with that of the repetitions that confirm a bug.
    fn cost(&self) -> u64 {
        self.cost.load(Ordering::Relaxed)
    }

    /// Does a run. Returns `None` after an interrupt, or at the limit.
    fn run(&self, repeat: &Repeat) -> Result<Option<RunRecord>, RunError> {
        (self.control.progress)(&self.progress);
        let step = WORK_PER_CHECK * event_cost(&repeat.cell.spec);
        let run = repeat.run(&mut NoObserver, &mut |_| {
            self.cost.fetch_add(step, Ordering::Relaxed);
            (self.control.progress)(&self.progress);
            self.cost() <= self.cost_max && !self.control.is_stopped()
        })?;
        let record = run.map(|run| run.record);

        // The events after the last call are not counted yet.
        let rest = record.as_ref().map_or(0, |record| record.cost % step);
        self.cost.fetch_add(rest, Ordering::Relaxed);
        Ok(record)
    }
}
