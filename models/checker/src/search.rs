//! Runs stateright's breadth-first search on one thread. With more, its paths and its depth depend on a race.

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
    check_with_paths(model, limits, progress).0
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
    let mut stopped = limits.reached(started);
    if stopped.is_some() {
        return (
            Report::new(model, &Counters::default(), stopped),
            BTreeMap::new(),
        );
    }

    let counters = Arc::new(Counters::default());
    let properties = model.property_info();
    let has_limit = limits.max_states.is_some() || limits.timeout.is_some();
    let index_of = |name: &String| properties.iter().position(|it| it.name == name);
    let wanted: Option<Vec<usize>> = limits.until_violated.iter().map(index_of).collect();
    let instrumented = Instrumented {
        model: model.clone(),
        max_states: limits.max_states.unwrap_or(u64::MAX),
        decisive: (0..properties.len())
            .filter(|&it| !has_limit && properties[it].kind == PropertyKind::Guarantee)
            .collect(),
        wanted: wanted.filter(|it| !it.is_empty()),
        counters: Arc::clone(&counters),
    };

    let mut checker = instrumented.checker().spawn_bfs();
    join_with_ticks(checker.handles(), &mut || {
        stopped = stopped.or_else(|| limits.reached(started));
        counters.stop.fetch_or(stopped.is_some(), Relaxed);
        progress(counters.states.load(Relaxed));
    });
    progress(counters.states.load(Relaxed));

    let reason = if checker.model().has_found_wanted() {
        StopReason::Found
    } else {
        stopped.unwrap_or(StopReason::MaxStates)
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
        let mut action = None;
        // stateright pairs a state with the action that leaves it.
        let steps = path.into_vec().into_iter();
        let path = steps.map(|(state, next)| PathStep {
            action: std::mem::replace(&mut action, next),
            state,
        });
        let path = Vec::from_iter(path);
        property.counterexample = Some(counterexample::trace(model, index, &path));
        paths.insert(index, path);
    }
    (report, paths)
}

/// Joins the threads, and passes on their panics. Meanwhile, calls `tick` every [`Limits::POLL_INTERVAL`].
fn join_with_ticks(handles: Vec<JoinHandle<()>>, tick: &mut dyn FnMut()) {
    let mut last_tick = Instant::now();
    while !handles.iter().all(JoinHandle::is_finished) {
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
