//! Runs the searches of a check, with its limits and progress.
//!
//! Several searches run side by side. Once fewer searches than threads are left, they share the spare ones.
//! The calling thread only waits and reports [`SearchProgress`]. All searches share one timeout and the memory of the
//! process.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU64, AtomicUsize};
use std::time::{Duration, Instant};

use isrlab_checker::{Limits, Report, StopReason, Verdict, free_memory, release_memory};
use itertools::Itertools;
use rayon::prelude::*;
use rayon::{ThreadBuilder, ThreadPoolBuilder};

use super::budget::SearchBudget;
use super::expected::{ExpectedResult, violated_in};
use super::{CheckRequest, Judged, StateSpace};

/// The free bytes that each thread needs. It reserves address space for its heap.
const MEMORY_PER_THREAD: u64 = 512 << 20;

/// The time between two progress reports. A longer one also delays noticing that the searches have ended.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(10);

/// The counters of a running check. They are reported many times a second.
#[derive(Clone, Copy, Debug)]
pub struct SearchProgress {
    /// The number of `searches` that have ended. Only the last report counts all of them.
    pub finished: usize,
    /// The number of searches that are known so far. The result of one search can call for another.
    pub searches: usize,
    /// Distinct states, summed over the searches. The number never falls, even if a search starts again.
    pub states: u64,
    /// Wall-clock time since the check started.
    pub elapsed: Duration,
}

/// Runs the searches of one request. They share one timeout, counted from `started`.
pub(crate) struct SearchRunner<'a> {
    pub request: &'a CheckRequest,
    on_progress: &'a mut dyn FnMut(SearchProgress),
    started: Instant,
    /// The number of states of each search that has ended, apart from those on the current threads.
    finished_state_counts: Vec<u64>,
    /// The largest [`SearchProgress::states`] so far.
    most_states: u64,
    /// The largest [`SearchProgress::finished`] so far.
    most_finished: usize,
}

impl<'a> SearchRunner<'a> {
    pub(crate) fn new(
        request: &'a CheckRequest,
        on_progress: &'a mut dyn FnMut(SearchProgress),
    ) -> Self {
        SearchRunner {
            request,
            on_progress,
            started: Instant::now(),
            finished_state_counts: Vec::new(),
            most_states: 0,
            most_finished: 0,
        }
    }

    /// Counts these searches in the progress of the next ones.
    pub(crate) fn set_finished<'r>(&mut self, reports: impl IntoIterator<Item = &'r Report>) {
        self.finished_state_counts = reports
            .into_iter()
            .map(|report| report.distinct_states)
            .collect();
    }

    /// Reports the last progress, which counts all searches.
    pub(crate) fn finish(&mut self, reports: &[Report]) {
        let states = reports.iter().map(|report| report.distinct_states).sum();
        self.report_progress(reports.len(), reports.len(), states);
    }

    fn report_progress(&mut self, finished: usize, searches: usize, states: u64) {
        self.most_states = self.most_states.max(states);
        self.most_finished = self.most_finished.max(finished);

        // A search that starts again is counted twice, so that neither number falls.
        (self.on_progress)(SearchProgress {
            finished: self.most_finished,
            searches: self.most_finished + (searches - finished),
            states: self.most_states,
            elapsed: self.started.elapsed(),
        });
    }

    /// Searches the models in parallel.
    ///
    /// With [`CheckRequest::stops_at_counterexample`], they run one at a time on one thread, and the last ones may get
    /// no report.
    pub(crate) fn run(&mut self, spaces: &[StateSpace], table: &[ExpectedResult]) -> Vec<Report> {
        let request = self.request;
        let properties = spaces.iter().flat_map(|space| &space.checker.properties);
        let judged = Judged::of(request, properties.map(|info| (info.name, info.kind)));
        let search = |space: &StateSpace, limits: &Limits, states: &AtomicU64| {
            let mut limits = limits.clone();
            limits.tolerated = judged.tolerated(request, &space.checker.properties);
            if let Some(names) = judged.answered_by(request, &space.checker.properties) {
                if names.is_empty() {
                    return space.checker.skip();
                }
                limits.until_violated = names;
            } else if space.stops_at_documented
                && request.properties.is_empty()
                && request.gate.require.is_empty()
            {
                limits.until_violated = violated_in(table, &space.checker.title);
                // Only one thread finds the shortest paths to these violations.
                limits
                    .threads
                    .take_if(|_| !limits.until_violated.is_empty());
            }

            let mut progress = |visited| states.store(visited, Relaxed);
            space.checker.run(&limits, &mut progress)
        };

        // The searches for the user's formulas matter most, but do not come first. So with formulas, none is skipped.
        let definitions = request.definitions.as_ref();
        let has_formulas = definitions.is_some_and(|definitions| !definitions.formulas.is_empty());
        if !request.stops_at_counterexample || has_formulas {
            return self.run_all(spaces, table, search);
        }

        let has_wanted_counterexample = |report: &Report| {
            report
                .properties
                .iter()
                .filter(|property| property.verdict == Verdict::Violated)
                .any(|property| request.wants_counterexample(&property.name, property.kind))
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

    /// Returns a report for each of the `spaces`, from as few parallel calls of `search` as possible.
    fn run_all(
        &mut self,
        spaces: &[StateSpace],
        table: &[ExpectedResult],
        search: impl Fn(&StateSpace, &Limits, &AtomicU64) -> Report + Sync,
    ) -> Vec<Report> {
        let limits = &self.request.limits;
        // A model without its history has fewer states, so it can be complete where the other reaches `max_states`.
        let needs_search =
            |space: &StateSpace| !space.is_within_next || limits.max_states.is_some();
        let mut order = spaces.iter().positions(needs_search).collect_vec();

        // A large search that comes last would start again on the idle threads. But it must not use up a timeout.
        if limits.timeout.is_none() {
            order.sort_by_cached_key(|&index| {
                let title = &spaces[index].checker.title;
                let row = table.iter().find(|row| row.model == *title);
                Reverse(row.map(|row| row.distinct_states))
            });
        }

        let searched = self.in_parallel(
            &order,
            |&index, limits, states| search(&spaces[index], limits, states),
            |report| Some(report),
        );
        let mut reports = BTreeMap::new();
        for (index, mut report) in order.into_iter().zip(searched) {
            if let Some(plain) = report.without_history.take() {
                reports.entry(index - 1).or_insert(*plain);
            }
            reports.insert(index, report);
        }
        reports.into_values().collect()
    }

    /// Calls `search` for each item on one of several threads, and returns the results in the order of the items.
    /// `search` reports progress by storing its number of visited states in the `AtomicU64`.
    /// `report_of` finds the report in a result, if it has one.
    ///
    /// Parallel searches share the memory. So those that run out of it are repeated, one at a time and on one thread.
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
        let search_item = |index: usize, limits: &Limits, states: &AtomicU64| {
            let result = search(&items[index], limits, states);
            release_memory();
            result
        };
        release_memory();

        let threads = self.threads();
        let all_indices: Vec<_> = (0..items.len()).collect();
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
                Some(report) => {
                    let violated = report
                        .properties
                        .iter()
                        .filter(|property| property.verdict == Verdict::Violated);
                    let has_ended = !report.stopped.is_some_and(StopReason::depends_on_machine);
                    (has_ended, violated.count(), report.distinct_states)
                }
                None => (true, usize::MAX, u64::MAX),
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
    pub(crate) fn remaining_budget(&self) -> SearchBudget<'static> {
        SearchBudget::new(&self.request.limits.remaining(self.started), None)
    }

    /// Returns the number of threads for all searches together: as requested, but no more than fit into the free memory.
    fn threads(&self) -> usize {
        let fitting = free_memory().map_or(usize::MAX, |free| (free / MEMORY_PER_THREAD) as usize);
        self.request
            .threads
            .or_else(|| std::thread::available_parallelism().ok().map(usize::from))
            .unwrap_or(1)
            .min(fitting)
            .max(1)
    }

    /// Calls `search` with each of `indices`, and reports progress until all calls have returned.
    fn on_threads<R: Send>(
        &mut self,
        threads: usize,
        indices: &[usize],
        search: &(dyn Fn(usize, &Limits, &AtomicU64) -> R + Sync),
    ) -> Vec<R> {
        // Each search may use an equal share of the threads. The share only grows, so together they never use too many.
        let share = |unfinished: usize| threads / unfinished.clamp(1, threads);
        let threads_per_search = Arc::new(AtomicUsize::new(share(indices.len())));
        let limits = Limits {
            threads: Some(Arc::clone(&threads_per_search)),
            ..self.request.limits.clone()
        };

        let started = self.started;
        let states: Vec<AtomicU64> = indices.iter().map(|_| AtomicU64::new(0)).collect();
        let finished = AtomicUsize::new(0);
        let task = |number: usize| {
            let result = search(indices[number], &limits.remaining(started), &states[number]);
            let unfinished = indices.len() - finished.fetch_add(1, Relaxed) - 1;
            threads_per_search.fetch_max(share(unfinished), Relaxed);
            result
        };

        let earlier_searches = self.finished_state_counts.len();
        let earlier_states: u64 = self.finished_state_counts.iter().sum();
        std::thread::scope(|scope| {
            let pool = scope.spawn(|| in_order(threads, indices.len(), task));
            while !pool.is_finished() {
                std::thread::sleep(PROGRESS_INTERVAL);
                let finished = finished.load(Relaxed);
                if finished < indices.len() {
                    let visited: u64 = states.iter().map(|count| count.load(Relaxed)).sum();
                    self.report_progress(
                        earlier_searches + finished,
                        earlier_searches + indices.len(),
                        earlier_states + visited,
                    );
                }
            }
            pool.join().expect("no search panics")
        })
    }
}

/// Starts `task` with each number below `count`, from the lowest, and returns the results in that order.
fn in_order<R: Send>(threads: usize, count: usize, task: impl Fn(usize) -> R + Sync) -> Vec<R> {
    let pool = ThreadPoolBuilder::new().num_threads(threads.min(count).max(1));
    let numbered = || (0..count).par_bridge().map(|number| (number, task(number)));
    let mut results: Vec<_> = pool
        .build_scoped(ThreadBuilder::run, |pool| {
            pool.install(|| numbered().collect())
        })
        .expect("the system can start threads");
    results.sort_by_key(|(number, _)| *number);
    results.into_iter().map(|(_, result)| result).collect()
}
