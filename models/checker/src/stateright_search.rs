//! Runs stateright's breadth-first search on one thread. With more, its paths and its depth depend on a race.

use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, mpsc};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use stateright::{Checker, Model};

use super::instrumented::{Counters, Instrumented};
use super::limits::{StopReason, default_memory_limit, resident_memory};
use super::options::{Options, Progress};
use super::report::{Counts, Report};
use super::{Describe, Evaluator, OnProgress, counterexample};

/// Interval between checks of the limits, and between progress reports.
const TICK: Duration = Duration::from_millis(25);

pub(super) fn check<M: Describe>(model: &M, options: &Options, progress: OnProgress<'_>) -> Report {
    let started = Instant::now();
    let mut limits = options.limits.clone();
    limits
        .max_memory
        .get_or_insert_with(|| resident_memory().unwrap_or(0) + default_memory_limit());
    let counters = Arc::new(Counters::default());
    let instrumented = Instrumented {
        model: model.clone(),
        evaluator: Evaluator::new(model),
        symmetry: options.symmetry,
        max_states: options.limits.max_states.unwrap_or(u64::MAX),
        counters: Arc::clone(&counters),
    };
    let mut stopped = limits.reached(started, resident_memory);
    counters.stop.store(stopped.is_some(), Relaxed);
    let mut checker = instrumented.checker().spawn_bfs();
    join_with_ticks(checker.handles(), &mut |finished| {
        if stopped.is_none() && !finished {
            stopped = limits.reached(started, resident_memory);
            counters.stop.fetch_or(stopped.is_some(), Relaxed);
        }
        progress(&Progress {
            states: counters.states.load(Relaxed),
            depth: u32::try_from(checker.max_depth()).unwrap_or(u32::MAX),
            memory: resident_memory(),
            elapsed: started.elapsed(),
            ..Progress::default()
        });
    });
    let counts = Counts {
        states: counters.states.load(Relaxed),
        depth: u32::try_from(checker.max_depth()).ok(),
        stopped: stopped.or(counters.stop.load(Relaxed).then_some(StopReason::MaxStates)),
        taken: counters.taken.each_ref().map(|taken| taken.load(Relaxed)),
        premises: counters
            .premises
            .each_ref()
            .map(|states| states.load(Relaxed)),
        violated: counters
            .violated
            .each_ref()
            .map(|states| states.load(Relaxed)),
    };
    // stateright rebuilds a path by stepping through the model, which a stopped model refuses.
    counters.stop.store(false, Relaxed);
    let (mut paths, properties) = (checker.discoveries(), model.property_info());
    let report = Report::new(model, options, &counts, |index| {
        let states = paths.remove(properties[index].name)?.into_states();
        let path = counterexample::walk(model, &states, |state, wanted| {
            if options.symmetry {
                model.canonical(state) == *wanted
            } else {
                state == wanted
            }
        });
        Some(counterexample::trace(model, index, &path))
    });
    Report {
        // stateright compares 64-bit fingerprints, so the bound for n states is n² / 2⁶⁵.
        collision_chance: Some((counts.states as f64).powi(2) / 2f64.powi(65)),
        ..report
    }
}

/// Joins the threads, and passes on their panics. Calls `tick(false)` every [`TICK`], and `tick(true)` at the end.
fn join_with_ticks(handles: Vec<JoinHandle<()>>, tick: &mut dyn FnMut(bool)) {
    let (sender, finished) = mpsc::channel();
    std::thread::spawn(move || sender.send(handles.into_iter().try_for_each(JoinHandle::join)));
    loop {
        match finished.recv_timeout(TICK) {
            Ok(Ok(())) => return tick(true),
            Ok(Err(panic)) => std::panic::resume_unwind(panic),
            Err(_) => tick(false),
        }
    }
}
