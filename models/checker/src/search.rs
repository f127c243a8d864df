//! Runs stateright's breadth-first search on one thread. With more, its paths and its depth depend on a race.
//!
//! The search runs in the background, on a model that [`Instrumented`] wraps. The calling thread checks the [`Limits`]
//! and reports progress. Afterwards it builds the [`Report`], with a shortest counterexample for each violation.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use stateright::{Checker, Model};

use crate::instrumented::{Counters, Instrumented};
use crate::limits::{Limits, StopReason};
use crate::report::Report;
use crate::trace::PathStep;
use crate::{Describe, PropertyKind, counterexample};

/// Receives the number of distinct states visited so far, on the thread that started the search.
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

/// As [`check`], and also returns the counterexamples in the model's own types.
///
/// # Panics
/// If the model panics.
pub fn check_with_paths<M: Describe>(
    model: &M,
    limits: &Limits,
    progress: OnProgress<'_>,
) -> (Report, Paths<M>) {
    let started = Instant::now();
    if let Some(reason) = limits.reached(started) {
        let empty_report = Report::new(model, &Counters::default(), Some(reason));
        return (empty_report, BTreeMap::new());
    }

    let counters = Arc::new(Counters::default());
    let instrumented = instrument(model, limits, Arc::clone(&counters));
    let mut checker = instrumented.checker().spawn_bfs();
    let mut reached_limit: Option<StopReason> = None;
    join_with_ticks(checker.handles(), &mut || {
        reached_limit = reached_limit.or_else(|| limits.reached(started));
        if reached_limit.is_some() {
            counters.stop.store(true, Relaxed);
        }
        progress(counters.states.load(Relaxed));
    });
    progress(counters.states.load(Relaxed));

    // The search also stops itself: when it has the wanted violations, or too many states.
    let reason = if checker.model().has_found_wanted() {
        StopReason::Found
    } else {
        reached_limit.unwrap_or(StopReason::MaxStates)
    };
    let stopped = counters.stop.load(Relaxed).then_some(reason);
    let mut report = Report::new(model, &counters, stopped);
    report.depth = u32::try_from(checker.max_depth()).ok();

    // stateright rebuilds a path by stepping through the model, which a stopped model refuses.
    counters.stop.store(false, Relaxed);
    let mut discoveries = checker.discoveries();
    let mut paths = BTreeMap::new();
    for (index, property) in report.properties.iter_mut().enumerate() {
        let Some(path) = discoveries.remove(&*property.name) else {
            continue;
        };
        let path = path_steps(path.into_vec());
        property.counterexample = Some(counterexample::trace(model, index, &path));
        paths.insert(index, path);
    }
    (report, paths)
}

/// Wraps a model with the limits that the search checks in each state.
fn instrument<M: Describe>(model: &M, limits: &Limits, counters: Arc<Counters>) -> Instrumented<M> {
    let properties = model.property_info();

    // A limit from the caller replaces the model's own, `MAX_STATES_IF_VIOLATED`.
    let has_limit = limits.max_states.is_some() || limits.timeout.is_some();
    let decisive = if has_limit {
        Vec::new()
    } else {
        (0..properties.len())
            .filter(|&index| properties[index].kind == PropertyKind::Guarantee)
            .collect()
    };

    // A property that the model lacks is never violated, so one unknown name makes this `None`.
    let index_of = |name: &String| properties.iter().position(|property| property.name == name);
    let wanted: Option<Vec<usize>> = limits.until_violated.iter().map(index_of).collect();

    Instrumented {
        model: model.clone(),
        max_states: limits.max_states.unwrap_or(u64::MAX),
        decisive,
        wanted: wanted.filter(|indices| !indices.is_empty()),
        counters,
    }
}

/// Pairs each state with the action that led to it. stateright pairs it with the action that leaves it.
fn path_steps<S, A>(path: Vec<(S, Option<A>)>) -> Vec<PathStep<S, A>> {
    let mut steps = Vec::with_capacity(path.len());
    let mut action = None;
    for (state, next_action) in path {
        steps.push(PathStep { action, state });
        action = next_action;
    }
    steps
}

/// Joins the threads, and passes on their panics. Meanwhile, calls `tick` every [`Limits::POLL_INTERVAL`].
fn join_with_ticks(handles: Vec<JoinHandle<()>>, tick: &mut dyn FnMut()) {
    let mut last_tick = Instant::now();
    while !handles.iter().all(JoinHandle::is_finished) {
        // A short sleep, so that a small search does not take a whole poll interval.
        std::thread::sleep(Duration::from_millis(1));
        if last_tick.elapsed() >= Limits::POLL_INTERVAL {
            tick();
            last_tick = Instant::now();
        }
    }

    if let Err(panic) = handles.into_iter().try_for_each(JoinHandle::join) {
        std::panic::resume_unwind(panic);
    }
}
