//! Runs the searches of a check, with its limits and progress.
//!
//! Each search uses one thread, and several searches run side by side. The calling thread only waits and reports
//! [`Progress`]. All searches share one timeout and the memory of the process.

use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU64, AtomicUsize};
use std::time::{Duration, Instant};

use isrlab_checker::{Limits, Report, StopReason, Verdict, free_memory, release_memory};
use itertools::Itertools;

use super::budget::Budget;
use super::expected::{ExpectedResult, violated_in};
use super::{Request, StateSpace};

/// The free bytes that each parallel search needs. Its threads reserve address space for their heaps.
const MEMORY_PER_SEARCH: u64 = 512 << 20;

/// The time between two progress reports. A longer one also delays noticing that the searches have ended.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(10);

/// The counters of a running check. They are reported many times a second.
#[derive(Clone, Copy, Debug)]
pub struct Progress {
    /// The number of `searches` that have ended. Only the last report counts all of them.
    pub finished: usize,
    /// The number of searches that are known so far. The result of one search can call for another.
    pub searches: usize,
    /// Distinct states, summed over the searches.
    pub states: u64,
    /// Wall-clock time since the check started.
    pub elapsed: Duration,
}

/// Runs the searches of one request. They share one timeout, counted from `started`.
pub(crate) struct Search<'a> {
    pub request: &'a Request,
    on_progress: &'a mut dyn FnMut(Progress),
    started: Instant,
    /// The number of states of each search that has ended, apart from those on the current threads.
    finished_state_counts: Vec<u64>,
}

impl<'a> Search<'a> {
    pub(crate) fn new(request: &'a Request, on_progress: &'a mut dyn FnMut(Progress)) -> Self {
        Search {
            request,
            on_progress,
            started: Instant::now(),
            finished_state_counts: Vec::new(),
        }
    }

    /// Counts these searches in the progress of the next ones.
    pub(crate) fn set_finished<'r>(&mut self, reports: impl IntoIterator<Item = &'r Report>) {
        self.finished_state_counts = reports
            .into_iter()
            .map(|report| report.distinct_states)
            .collect();
    }

    /// Reports the last progress, which agrees with the results.
    pub(crate) fn finish(&mut self, reports: &[Report]) {
        (self.on_progress)(Progress {
            finished: reports.len(),
            searches: reports.len(),
            states: reports.iter().map(|report| report.distinct_states).sum(),
            elapsed: self.started.elapsed(),
        });
    }

    /// Searches the models in parallel, with one thread each.
    ///
    /// With [`Request::stops_at_counterexample`], they run one at a time, and the last ones may get no report.
    pub(crate) fn run(&mut self, spaces: &[StateSpace], table: &[ExpectedResult]) -> Vec<Report> {
        let request = self.request;
        // A property that the user names must be decided in every search.
        let may_stop = request.properties.is_empty() && request.gate.require.is_empty();
        let search = |space: &StateSpace, limits: &Limits, states: &AtomicU64| {
            let mut limits = limits.clone();
            if may_stop && space.stops_at_documented {
                limits.until_violated = violated_in(table, &space.checker.title);
            }
            space
                .checker
                .run(&limits, &mut |visited| states.store(visited, Relaxed))
        };

        // The searches for the user's formulas matter most, but do not come first. So with formulas, none is skipped.
        let has_formulas = !request.values.definitions.formulas.is_empty();
        if !request.stops_at_counterexample || has_formulas {
            return self.in_parallel(spaces, search, |report| Some(report));
        }

        let has_wanted_counterexample = |report: &Report| {
            let mut violated = report
                .properties
                .iter()
                .filter(|property| property.verdict == Verdict::Violated);
            violated.any(|property| request.wants_counterexample(&property.name, property.kind))
        };
        let unreported_progress = AtomicU64::new(0);
        let mut reports = Vec::new();
        for space in spaces {
            release_memory();
            let limits = request.limits.remaining(self.started);
            let report = search(space, &limits, &unreported_progress);
            let is_last = has_wanted_counterexample(&report);
            reports.push(report);
            if is_last {
                break;
            }
        }
        reports
    }

    /// Calls `search` for each item on one of several threads, and returns the results in the order of the items.
    /// `search` reports progress by storing its number of visited states in the `AtomicU64`.
    /// `report_of` finds the report in a result, if it has one.
    ///
    /// Parallel searches share the memory. So those that run out of it are repeated, one at a time.
    pub(crate) fn in_parallel<T: Sync, R: Send>(
        &mut self,
        items: &[T],
        search: impl Fn(&T, &Limits, &AtomicU64) -> R + Sync,
        report_of: fn(&R) -> Option<&Report>,
    ) -> Vec<R> {
        if items.is_empty() {
            return Vec::new();
        }

        let is_out_of_memory = |result: &R| {
            report_of(result).is_some_and(|report| report.stopped == Some(StopReason::Memory))
        };
        let limits = &self.request.limits;
        let started = self.started;
        let search_item = |index: usize, states: &AtomicU64| {
            let result = search(&items[index], &limits.remaining(started), states);
            release_memory();
            result
        };
        release_memory();

        let threads = self.threads().min(items.len());
        let all_indices = Vec::from_iter(0..items.len());
        let mut results = self.on_threads(threads, &all_indices, &search_item);

        let to_repeat = results.iter().positions(is_out_of_memory).collect_vec();
        if threads > 1 && !to_repeat.is_empty() {
            let others = results.iter().filter(|result| !is_out_of_memory(result));
            self.finished_state_counts.extend(
                others
                    .filter_map(report_of)
                    .map(|report| report.distinct_states),
            );

            // Orders attempts by how far they got. A result without a report ranks highest, so that no error is lost.
            let extent = |result: &R| match report_of(result) {
                Some(report) => (report.is_complete(), report.distinct_states),
                None => (true, u64::MAX),
            };
            let second_attempts = self.on_threads(1, &to_repeat, &search_item);
            for (&index, repeated) in to_repeat.iter().zip(second_attempts) {
                // The timeout can stop the second attempt before the violations of the first.
                if extent(&repeated) >= extent(&results[index]) {
                    results[index] = repeated;
                }
            }
        }
        results
    }

    /// Returns the limits for work that follows the searches.
    pub(crate) fn remaining_budget(&self) -> Budget<'static> {
        Budget::new(&self.request.limits.remaining(self.started), None)
    }

    /// Returns the number of searches to run side by side: as requested, but no more than fit into the free memory.
    fn threads(&self) -> usize {
        let fitting = free_memory().map_or(usize::MAX, |free| (free / MEMORY_PER_SEARCH) as usize);
        self.request
            .threads
            .unwrap_or_else(isrlab_runner::cores)
            .min(fitting)
            .max(1)
    }

    /// Calls `search` with each of `indices`, and reports progress until all calls have returned.
    fn on_threads<R: Send>(
        &mut self,
        threads: usize,
        indices: &[usize],
        search: &(dyn Fn(usize, &AtomicU64) -> R + Sync),
    ) -> Vec<R> {
        let states = Vec::from_iter(indices.iter().map(|_| AtomicU64::new(0)));
        let finished = AtomicUsize::new(0);
        let task = |number: usize| {
            let result = search(indices[number], &states[number]);
            finished.fetch_add(1, Relaxed);
            Ok(Some(result))
        };

        let progress = || {
            let current = states.iter().map(|count| count.load(Relaxed));
            Progress {
                finished: self.finished_state_counts.len() + finished.load(Relaxed),
                searches: self.finished_state_counts.len() + indices.len(),
                states: current
                    .chain(self.finished_state_counts.iter().copied())
                    .sum(),
                elapsed: self.started.elapsed(),
            }
        };

        let results = std::thread::scope(|scope| {
            let pool = scope.spawn(|| isrlab_runner::parallel(threads, indices.len(), task));
            while !pool.is_finished() {
                std::thread::sleep(PROGRESS_INTERVAL);
                let progress = progress();
                if progress.finished < progress.searches {
                    (self.on_progress)(progress);
                }
            }
            pool.join().expect("no search panics")
        });
        results.expect("no task returns an error")
    }
}
