//! Runs the breadth-first search of the stateright model checker, and makes its report the same on any number of
//! threads.
//!
//! A search consists of one or more [`Attempt`]s:
//!
//! - The first attempt uses one thread. Most searches end there.
//! - A large search starts again when more threads are available, because stateright cannot add threads to a running
//!   search. If a parallel attempt visits all states, its counts do not depend on the order of the visits.
//! - The counterexamples of a parallel attempt, and the state at which it stops early, depend on a race between its
//!   threads. If the report needs either, a last attempt on one thread finds them again.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering::Relaxed;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use itertools::Itertools;
use stateright::{Checker, Model};

use crate::instrumented::{Instrumented, NO_FIRST_VIOLATION, Reached, StopRule};
use crate::limits::{Limits, StopReason};
use crate::report::{Report, SearchCounts};
use crate::trace::PathStep;
use crate::{Describe, MAX_PROPERTIES, PropertyInfo, PropertyKind, counterexample, release_memory};

/// The number of states that an attempt must visit before it may restart with more threads. A smaller search ends too
/// soon for a restart to save time.
const LARGE_STATES: u64 = 20_000;

/// The queue of unvisited states counts as growing while its length is at least this percentage of its peak so far. The
/// tolerance is needed because the length varies a little within each level of the breadth-first search.
const GROWING_PERCENT: u64 = 90;

/// The calling thread sleeps for this fraction of the time that an attempt has taken so far. So a small search ends
/// without delay, and a large one is rarely interrupted.
const SLEEP_DIVISOR: u32 = 32;

/// A callback that receives the number of distinct states visited so far. It runs on the thread that started the
/// search. The number never decreases, even if the search restarts.
pub type OnProgress<'a> = &'a mut dyn FnMut(u64);

/// Visits every reachable state of a model, unless one of the `limits` stops it.
///
/// # Panics
/// If the model panics.
pub fn check<M: Describe>(model: &M, limits: &Limits, progress: OnProgress<'_>) -> Report {
    let (report, _) = check_with_paths(model, limits, progress);
    report
}

/// The states and actions of each counterexample, by the index of its property.
pub type Paths<M> = BTreeMap<usize, Vec<PathStep<<M as Model>::State, <M as Model>::Action>>>;

/// Checks a model like [`check`], and also returns the counterexamples as the model's own states and actions.
///
/// # Panics
/// If the model panics.
pub fn check_with_paths<M: Describe>(
    model: &M,
    limits: &Limits,
    progress: OnProgress<'_>,
) -> (Report, Paths<M>) {
    let mut search = Search {
        model,
        limits,
        started: Instant::now(),
        progress,
        most_states: 0,
    };
    let attempt = search.run();

    let mut report = attempt.report(model, &attempt.counts);
    report.without_history = model
        .without_history()
        .map(|plain| Box::new(attempt.report(&plain, &attempt.counts_without_history)));
    (report, attempt.paths)
}

/// The result of an attempt, which is one run of stateright's search from the initial states. [`Attempt::add`] merges
/// the results of several attempts.
struct Attempt<M: Model> {
    counts: SearchCounts,
    counts_without_history: SearchCounts,
    paths: Paths<M>,
    /// Whether the search has stayed on one thread, so that its counts have the exact [`Report::depth`].
    has_depth: bool,
    /// Why the attempt stopped early. `None` if it visited all states, or if it ended to restart with `more_threads`.
    stopped: Option<StopReason>,
    /// The number of threads with which the search should start again.
    more_threads: Option<usize>,
}

impl<M: Describe> Attempt<M> {
    /// Returns the report on `model`, which is the searched one or its variant without history.
    fn report(&self, model: &M, counts: &SearchCounts) -> Report {
        let mut report = Report::new(model, counts, self.stopped);
        report.depth = self.has_depth.then_some(counts.depth);
        for (&index, path) in self.paths.range(..report.properties.len()) {
            report.properties[index].counterexample =
                Some(counterexample::trace(model, index, path));
        }
        report
    }

    /// Returns the violated properties as a bit set, in which bit N stands for the property at index N.
    fn violated(&self) -> u32 {
        self.paths.keys().map(|index| 1 << index).sum()
    }

    /// Whether a timeout, the memory limit or an interrupt stopped the attempt.
    fn is_cut_off(&self) -> bool {
        self.stopped.is_some_and(StopReason::depends_on_machine)
    }

    /// Merges the counts and counterexamples of another attempt. If both attempts have a counterexample for a property,
    /// the counterexample in `self` stays.
    fn add(&mut self, other: Self) {
        self.counts.raise_to(&other.counts);
        self.counts_without_history
            .raise_to(&other.counts_without_history);
        for (index, path) in other.paths {
            self.paths.entry(index).or_insert(path);
        }
    }
}

/// Says whether an attempt may end so that the search can start again with more threads.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Restart {
    Allowed,
    Never,
}

/// The state that all [`Attempt`]s to check one model share.
struct Search<'a, 'p, M: Describe> {
    model: &'a M,
    limits: &'a Limits,
    started: Instant,
    progress: OnProgress<'p>,
    /// The largest number of states that an attempt has visited.
    most_states: u64,
}

impl<M: Describe> Search<'_, '_, M> {
    fn run(&mut self) -> Attempt<M> {
        // A parallel attempt would reach `max_states` at a random state, and would have to be repeated on one thread.
        let rule = stop_rule(self.model, self.limits);
        let restart = if self.limits.max_states.is_some() || self.limits.measures_depth {
            Restart::Never
        } else {
            Restart::Allowed
        };
        let mut result = self.attempt(rule, 1, restart);
        if result.more_threads.is_none() {
            return result;
        }

        // The first attempt ran on one thread, so its counterexamples are the shortest. `add` never replaces them.
        let with_shortest_path = result.violated();
        let parallel_rule = StopRule {
            max_states_if_violated: 0,
            ..rule
        };
        while let Some(threads) = result.more_threads {
            let parallel = self.attempt(parallel_rule, threads, Restart::Allowed);
            result.stopped = parallel.stopped;
            result.more_threads = parallel.more_threads;
            result.add(parallel);
        }
        result.has_depth = false;
        if result.is_cut_off() {
            return result;
        }

        // The search must stop at the wanted violations, or at the model's `MAX_STATES_IF_VIOLATED`. Repeat it on one
        // thread, because only a single thread stops at the same state every time.
        if rule.has_found_wanted(result.violated()) || rule.has_failed(result.violated()) {
            let mut repeated = self.attempt(rule, 1, Restart::Never);
            repeated.has_depth = false;
            if repeated.is_cut_off() {
                repeated.add(result);
            }
            return repeated;
        }

        let with_random_path = result.violated() & !with_shortest_path;
        if with_random_path != 0 {
            let until_found = StopRule {
                wanted: Some(with_random_path),
                ..rule
            };
            let repeated = self.attempt(until_found, 1, Restart::Never);
            result.stopped = repeated.stopped.filter(|_| repeated.is_cut_off());
            result.paths.extend(repeated.paths);
        }
        result
    }

    /// Runs stateright's search once, on background threads. Meanwhile, the calling thread fetches the
    /// counterexamples, checks the [`Limits`], reports progress, and decides whether to restart with more threads.
    fn attempt(&mut self, rule: StopRule, threads: usize, restart: Restart) -> Attempt<M> {
        if self.most_states > 0 {
            release_memory();
        }
        let mut attempt = Attempt {
            counts: SearchCounts::default(),
            counts_without_history: SearchCounts::default(),
            paths: BTreeMap::new(),
            has_depth: false,
            stopped: self.limits.reached(self.started),
            more_threads: None,
        };
        if attempt.stopped.is_some() {
            return attempt;
        }

        let instrumented = Instrumented::new(self.model.clone(), rule, threads);
        let mut checker = instrumented.checker().threads(threads).spawn_bfs();
        let handles = checker.handles();
        let instrumented = checker.model();
        let mut paths = BTreeMap::new();
        let mut fetch_path = || {
            instrumented.fetch_path(|properties| {
                let path = checker.discoveries().remove(NO_FIRST_VIOLATION);
                let path = path.expect("stateright has stored it").into_vec();
                let indices = (0..MAX_PROPERTIES).filter(|index| properties >> index & 1 == 1);
                paths.extend(indices.map(|index| (index, path_steps(path.clone()))));
            });
        };

        let mut longest_queue = 0;
        let mut last_poll = Instant::now();
        join_with_ticks(handles, &mut || {
            fetch_path();
            let states = instrumented.states();
            if last_poll.elapsed() >= Limits::POLL_INTERVAL {
                last_poll = Instant::now();
                attempt.stopped = attempt
                    .stopped
                    .or_else(|| self.limits.reached(self.started));
                self.report_progress(states);
            }

            // While the queue of unvisited states grows, more than half of the work is usually left. A restart with at
            // least twice the threads then saves more time than it loses.
            let available = self.limits.available_threads();
            if restart == Restart::Allowed && attempt.more_threads.is_none() {
                // Read the known states before the visited states. If this thread is descheduled between the two reads,
                // the queue then looks shorter, and cannot set a false peak.
                let known_states = checker.unique_state_count() as u64;
                let queue = known_states.saturating_sub(instrumented.states());
                longest_queue = longest_queue.max(queue);
                let is_growing = 100 * queue >= GROWING_PERCENT * longest_queue;
                let has_failed = rule.has_failed(instrumented.violated.load(Relaxed));
                if available >= 2 * threads && states >= LARGE_STATES && is_growing && !has_failed {
                    attempt.more_threads = Some(available);
                }
            }

            if attempt.stopped.is_some() || attempt.more_threads.is_some() {
                instrumented.stop.store(true, Relaxed);
            }
        });

        fetch_path();
        attempt.paths = paths;
        attempt.counts = instrumented.counts();
        attempt.counts_without_history = instrumented.counts_without_history();
        attempt.has_depth = true;
        self.report_progress(attempt.counts.states);

        // The search threads also set `stop` themselves, when they have found the violations that the caller wants, or
        // have reached the limit on states.
        let has_stopped = instrumented.stop.load(Relaxed);
        if has_stopped && rule.has_found_wanted(instrumented.violated.load(Relaxed)) {
            attempt.stopped = Some(StopReason::Found);
        } else if has_stopped && attempt.more_threads.is_none() {
            attempt.stopped = attempt.stopped.or(Some(StopReason::MaxStates));
        }
        attempt.more_threads = attempt.more_threads.filter(|_| attempt.stopped.is_none());
        attempt
    }

    fn report_progress(&mut self, states: u64) {
        self.most_states = self.most_states.max(states);
        (self.progress)(self.most_states);
    }
}

/// Returns the stop conditions that the search threads check at each state.
fn stop_rule<M: Describe>(model: &M, limits: &Limits) -> StopRule {
    let properties = model.property_info();
    let bits = |selects: &dyn Fn(&PropertyInfo) -> bool| -> u32 {
        let selected = properties.iter().positions(selects);
        selected.map(|index| 1 << index).sum()
    };

    // If the caller sets `max_states` or a timeout, the model's own limit `MAX_STATES_IF_VIOLATED` does not apply.
    let has_limit = limits.max_states.is_some() || limits.timeout.is_some();
    let has_own_limit = !has_limit && M::MAX_STATES_IF_VIOLATED < u64::MAX;
    let can_fail = |property: &PropertyInfo| {
        property.kind == PropertyKind::Guarantee
            && !limits.tolerated.iter().any(|name| name == property.name)
    };

    // The search stops once all properties in `until_violated` are violated. If the model lacks any of these
    // properties, that can never happen, so the condition is dropped.
    let names = &limits.until_violated;
    let is_known = |name: &String| properties.iter().any(|property| property.name == name);
    let wanted = bits(&|property| names.iter().any(|name| name == property.name));

    StopRule {
        max_states: limits.max_states.unwrap_or(u64::MAX),
        max_states_if_violated: M::MAX_STATES_IF_VIOLATED,
        decisive: bits(&|property| has_own_limit && can_fail(property)),
        wanted: (wanted != 0 && names.iter().all(is_known)).then_some(wanted),
    }
}

/// Pairs each state with the action that led to it. stateright pairs it with the action that leaves it.
fn path_steps<S, A>(path: Vec<(Reached<S>, Option<A>)>) -> Vec<PathStep<S, A>> {
    let mut steps = Vec::with_capacity(path.len());
    let mut action = None;
    for (Reached { state, .. }, next_action) in path {
        steps.push(PathStep { action, state });
        action = next_action;
    }
    steps
}

/// Joins the threads, and passes on their panics. Meanwhile, calls `tick` at growing intervals.
fn join_with_ticks(handles: Vec<JoinHandle<()>>, tick: &mut dyn FnMut()) {
    let started = Instant::now();
    loop {
        let pause = started.elapsed() / SLEEP_DIVISOR;
        std::thread::sleep(pause.clamp(Duration::from_millis(1), Limits::POLL_INTERVAL));
        if handles.iter().all(JoinHandle::is_finished) {
            break;
        }
        tick();
    }

    if let Err(panic) = handles.into_iter().try_for_each(JoinHandle::join) {
        std::panic::resume_unwind(panic);
    }
}
