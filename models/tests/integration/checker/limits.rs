//! The ways in which a search ends.

use std::sync::Arc;

use isrlab_checker::{Limits, StopReason, Verdict, check};

use super::grid::GridModel;

fn max_states(states: u64) -> Limits {
    Limits {
        max_states: Some(states),
        ..Limits::default()
    }
}

#[test]
fn a_stopped_search_keeps_its_counterexamples() {
    let grid = GridModel {
        near: 3,
        ..GridModel::new(2000)
    };
    let report = check(&grid, &max_states(10_000), &mut |_| ());
    assert_eq!(
        (report.stopped, report.distinct_states),
        (Some(StopReason::MaxStates), 10_000)
    );
    assert_eq!(report.properties[0].counterexample_states(), Some(4));
    assert_eq!(report.properties[1].verdict, Verdict::Inconclusive);
}

#[test]
fn a_search_stops_once_all_wanted_properties_are_violated() {
    let search = |names: &[&str]| {
        let grid = GridModel {
            near: 3,
            ..GridModel::new(10)
        };
        let limits = Limits {
            until_violated: names.iter().map(|&name| name.to_owned()).collect(),
            ..Limits::default()
        };
        check(&grid, &limits, &mut |_| ())
    };
    // Six points have a sum below 3.
    let report = search(&["near"]);
    assert_eq!(
        (report.stopped, report.distinct_states),
        (Some(StopReason::Found), 7)
    );
    assert_eq!(report.properties[0].counterexample_states(), Some(4));
    assert_eq!(report.properties[1].verdict, Verdict::Inconclusive);
    for names in [&[][..], &["near", "true"], &["near", "unknown"]] {
        assert!(search(names).is_complete(), "{names:?}");
    }
}

#[test]
fn an_interrupt_stops_a_search() {
    let limits = Limits {
        interrupt: Some(Arc::new(true.into())),
        ..Limits::default()
    };
    let report = check(&GridModel::new(2000), &limits, &mut |_| ());
    assert_eq!(report.stopped, Some(StopReason::Interrupt));
}

#[test]
fn a_limit_that_is_just_enough_is_no_limit() {
    let report = check(&GridModel::new(30), &max_states(900), &mut |_| ());
    assert_eq!((report.distinct_states, report.stopped), (900, None));
}

#[test]
#[should_panic(expected = "stepped into the trap")]
fn a_panic_of_the_model_comes_through() {
    let grid = GridModel {
        trap: Some((100, 100)),
        ..GridModel::new(300)
    };
    check(&grid, &Limits::default(), &mut |_| ());
}

#[test]
fn progress_ends_at_the_total_count() {
    let mut last = 0;
    check(&GridModel::new(100), &Limits::default(), &mut |states| {
        last = states
    });
    assert_eq!(last, 10_000);
}

#[test]
fn a_large_search_without_limits_stops_only_after_a_violation_that_fails() {
    let states = |near, tolerated: &str| {
        let grid = GridModel {
            near,
            ..GridModel::new(100)
        };
        let limits = Limits {
            tolerated: vec![tolerated.to_owned()],
            ..Limits::default()
        };
        let report = check(&grid, &limits, &mut |_| ());
        (report.distinct_states, report.stopped)
    };
    assert_eq!(states(3, "true"), (5_000, Some(StopReason::MaxStates)));
    assert_eq!(states(3, "near"), (10_000, None));
    assert_eq!(states(u32::MAX, "true"), (10_000, None));
}
