//! Runs stateright's breadth-first search on one thread. With more, its paths and its depth depend on a race.

use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Condvar, Mutex};
use std::time::{Duration, Instant};

use stateright::{Checker, Model};

use super::instrumented::{Instrumented, Meter};
use super::limits::{Limits, StopReason, default_memory_limit, resident_memory};
use super::options::{Options, Progress};
use super::report::{Counts, Report};
use super::{Describe, Evaluator, OnProgress, counterexample};

/// Interval between checks of the limits, and between progress reports.
const TICK: Duration = Duration::from_millis(25);

pub(super) fn check<M: Describe>(model: &M, options: &Options, progress: OnProgress<'_>) -> Report {
    let deadline = Deadline::new(&options.limits);
    let meter = Arc::new(Meter::default());
    let instrumented = Instrumented {
        model: model.clone(),
        evaluator: Evaluator::new(model),
        symmetry: options.symmetry,
        max_states: options.limits.max_states.unwrap_or(u64::MAX),
        meter: Arc::clone(&meter),
    };
    let stopped_early = deadline.limits.reached(deadline.started, resident_memory);
    meter.stop.store(stopped_early.is_some(), Relaxed);
    let mut checker = instrumented.checker().spawn_bfs();
    let stopped = watch(checker.handles(), &meter, &deadline, &|| checker.max_depth(), progress);
    let counts = Counts {
        states: meter.states.load(Relaxed),
        depth: u32::try_from(checker.max_depth()).ok(),
        stopped: stopped_early.or(stopped),
        taken: meter.taken.each_ref().map(|taken| taken.load(Relaxed)),
        premises: meter.premises.each_ref().map(|states| states.load(Relaxed)),
        violated: meter.violated.each_ref().map(|states| states.load(Relaxed)),
    };
    // stateright rebuilds a path by stepping through the model, which a stopped model refuses.
    meter.stop.store(false, Relaxed);
    let (mut paths, properties) = (checker.discoveries(), model.property_info());
    let report = Report::new(model, options, &counts, |index| {
        let states = paths.remove(properties[index].name)?.into_states();
        let path = counterexample::walk(model, &states, |state, wanted| {
            if options.symmetry { model.canonical(state) == *wanted } else { state == wanted }
        });
        Some(counterexample::trace(model, index, &path))
    });
    Report { collision_chance: Some((counts.states as f64).powi(2) / 2f64.powi(65)), ..report }
}

/// Waits for the search's thread. Reports progress, and stops it at a limit.
fn watch(
    handles: Vec<std::thread::JoinHandle<()>>,
    meter: &Meter,
    deadline: &Deadline,
    depth: &dyn Fn() -> usize,
    progress: &mut dyn FnMut(&Progress),
) -> Option<StopReason> {
    let finished = (Mutex::new(false), Condvar::new());
    let mut stopped = None;
    let outcome = std::thread::scope(|scope| {
        let waiter = scope.spawn(|| {
            let results: Vec<_> = handles.into_iter().map(|handle| handle.join()).collect();
            *finished.0.lock().expect("no one panics with this lock") = true;
            finished.1.notify_all();
            results
        });
        let mut done = finished.0.lock().expect("no one panics with this lock");
        while !*done {
            done = finished.1.wait_timeout(done, TICK).expect("no one panics with this lock").0;
            if stopped.is_none() && !*done {
                stopped = deadline.limits.reached(deadline.started, resident_memory);
                if stopped.is_some() {
                    meter.stop.store(true, Relaxed);
                }
            }
            progress(&Progress {
                resumed: 0,
                states: meter.states.load(Relaxed),
                transitions: meter.transitions(),
                depth: u32::try_from(depth()).unwrap_or(u32::MAX),
                pending: None,
                left: None,
                memory: resident_memory(),
                elapsed: deadline.started.elapsed(),
            });
        }
        drop(done);
        waiter.join()
    });
    for result in outcome.expect("the waiting thread only waits") {
        if let Err(panic) = result {
            std::panic::resume_unwind(panic);
        }
    }
    if stopped.is_none() && meter.stop.load(Relaxed) {
        stopped = Some(StopReason::MaxStates);
    }
    stopped
}

struct Deadline {
    started: Instant,
    limits: Limits,
}

impl Deadline {
    fn new(limits: &Limits) -> Self {
        let held = resident_memory().unwrap_or(0);
        let max_memory = limits.max_memory.unwrap_or_else(|| held + default_memory_limit());
        let limits = Limits { max_memory: Some(max_memory), ..limits.clone() };
        Self { started: Instant::now(), limits }
    }
}
