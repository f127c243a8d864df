//! A search that moves to several threads gives the report of one thread.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use isrlab_checker::{Describe, Limits, Report, StopReason, Verdict, check};

use super::grid::GridModel;

/// The queue grows for half of the 90,000 states, so the search starts again.
const SIDE: u32 = 300;

/// The first violation comes after about 80,000 states, long after the restart.
const LATE_VIOLATION: u32 = 460;

/// With a timeout, a violation does not stop the search.
fn with_timeout() -> Limits {
    Limits {
        timeout: Some(Duration::from_secs(3_600)),
        ..Limits::default()
    }
}

fn on_threads(threads: usize, limits: Limits) -> Limits {
    Limits {
        threads: Some(Arc::new(threads.into())),
        ..limits
    }
}

/// Returns the report of two threads, after comparing it with that of one.
fn compare(near: u32, limits: Limits) -> Report {
    let grid = GridModel {
        near,
        ..GridModel::new(SIDE)
    };
    let one = check(&grid, &limits, &mut |_| ());

    let mut progress = Vec::new();
    let two = check(&grid, &on_threads(2, limits), &mut |states| {
        progress.push(states)
    });
    assert!(progress.is_sorted());

    let depth = two.depth;
    assert_eq!(Report { depth, ..one }, two);
    two
}

#[test]
fn a_complete_search_has_the_same_counts_and_counterexamples() {
    let report = compare(LATE_VIOLATION, with_timeout());
    assert_eq!(report.depth, None, "the search used one thread");
    assert_eq!((report.distinct_states, report.stopped), (90_000, None));
    assert_eq!(report.properties[0].counterexample_states(), Some(461));
}

#[test]
fn a_search_stops_at_the_same_violation() {
    let report = compare(LATE_VIOLATION, Limits::default());
    assert_eq!(report.depth, None, "the search used one thread");
    assert_eq!(report.stopped, Some(StopReason::MaxStates));
}

#[test]
fn a_search_stops_at_the_same_wanted_violation() {
    let name = GridModel::new(SIDE).property_info()[0].name;
    let limits = Limits {
        until_violated: vec![name.to_owned()],
        ..with_timeout()
    };
    let report = compare(LATE_VIOLATION, limits);
    assert_eq!(report.depth, None, "the search used one thread");
    assert_eq!(report.stopped, Some(StopReason::Found));
}

#[test]
fn a_search_stops_at_the_same_limit_on_states() {
    let limits = Limits {
        max_states: Some(40_000),
        ..Limits::default()
    };
    assert_eq!(compare(u32::MAX, limits).distinct_states, 40_000);
}

#[test]
fn an_interrupt_keeps_the_violations_from_before_the_restart() {
    let grid = GridModel {
        near: 3,
        ..GridModel::new(10_000)
    };
    let interrupt = Arc::new(AtomicBool::new(false));
    let limits = Limits {
        interrupt: Some(Arc::clone(&interrupt)),
        ..on_threads(2, with_timeout())
    };

    let report = check(&grid, &limits, &mut |states| {
        interrupt.store(states > 50_000, Relaxed)
    });
    assert_eq!(report.depth, None, "the search used one thread");
    assert_eq!(report.stopped, Some(StopReason::Interrupt));
    assert_eq!(report.properties[0].counterexample_states(), Some(4));
    assert_eq!(report.properties[1].verdict, Verdict::Inconclusive);
}

#[test]
fn a_search_that_measures_its_depth_has_it_with_any_threads() {
    let limits = Limits {
        measures_depth: true,
        ..on_threads(2, with_timeout())
    };
    let report = check(&GridModel::new(SIDE), &limits, &mut |_| ());
    assert_eq!(report.depth, Some(2 * SIDE - 1));
}
