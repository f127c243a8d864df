//! Pitfalls of stateright 0.31 that the checker avoids.
//!
//! Each test first shows the pitfall in stateright itself, so that we notice when an upgrade
//! changes it. Then it shows that the checker gives the right result.

use std::time::Duration;

use isrlab_checker::{Limits, StopReason, Verdict, check};
use stateright::{Checker, Model, Property};

use super::grid::GridModel;

/// A property by name.
type Named = (&'static str, fn(&Walks, &(u32, u32)) -> bool);

/// A walk with the properties that a test gives it.
#[derive(Clone)]
struct Walks {
    grid: GridModel,
    properties: Vec<Named>,
    eventually: bool,
}

impl Walks {
    fn new(side: u32, properties: &[Named]) -> Self {
        Self {
            grid: GridModel::new(side),
            properties: properties.to_vec(),
            eventually: false,
        }
    }
}

impl Model for Walks {
    type State = (u32, u32);
    type Action = super::grid::Walk;

    fn init_states(&self) -> Vec<(u32, u32)> {
        self.grid.init_states()
    }

    fn actions(&self, state: &(u32, u32), actions: &mut Vec<super::grid::Walk>) {
        self.grid.actions(state, actions);
    }

    fn next_state(&self, state: &(u32, u32), action: super::grid::Walk) -> Option<(u32, u32)> {
        let next = self.grid.next_state(state, action);
        // For liveness: the end of the way leads back to its start.
        if self.eventually && next.is_none() {
            Some((0, 0))
        } else {
            next
        }
    }

    fn properties(&self) -> Vec<Property<Self>> {
        let each = self.properties.iter().map(|&(name, condition)| {
            if self.eventually {
                Property::eventually(name, condition)
            } else {
                Property::always(name, condition)
            }
        });
        each.collect()
    }
}

fn yes(_: &Walks, _: &(u32, u32)) -> bool {
    true
}

#[test]
fn a_search_that_was_cut_short_passes_in_stateright_and_is_inconclusive_here() {
    let far: fn(&Walks, &(u32, u32)) -> bool = |_, &(x, _)| x < 1000;
    let checker = Walks::new(1500, &[("far", far)])
        .checker()
        .target_max_depth(20)
        .spawn_bfs()
        .join();
    assert_eq!(checker.unique_state_count(), 210);
    assert!(checker.is_done());
    checker.assert_properties();

    let grid = GridModel {
        near: 1000,
        ..GridModel::new(1500)
    };
    let limits = Limits {
        max_states: Some(210),
        ..Limits::default()
    };
    let report = check(&grid, &limits, &mut |_| ());
    assert_eq!(report.distinct_states, 210);
    assert_eq!(report.stopped, Some(StopReason::MaxStates));
    assert_eq!(
        report.property("near").map(|property| property.verdict),
        Some(Verdict::Inconclusive)
    );
}

#[test]
fn with_two_properties_a_path_is_not_the_shortest_in_stateright_and_is_here() {
    let near: fn(&Walks, &(u32, u32)) -> bool = |_, &(x, y)| x + y < 2;
    let path = |properties: &[_]| {
        let checker = Walks::new(20, properties).checker().spawn_bfs().join();
        checker
            .discovery("near")
            .expect("violated")
            .into_states()
            .len()
    };
    assert_eq!(path(&[("near", near)]), 3);
    assert!(path(&[("near", near), ("true", yes)]) > 20);

    let grid = GridModel {
        near: 2,
        ..GridModel::new(20)
    };
    let report = check(&grid, &Limits::default(), &mut |_| ());
    let near = report.property("near").expect("a property");
    assert_eq!(near.counterexample_states(), Some(3));
    assert_eq!(near.violating_states, 400 - 3);
}

#[test]
fn the_time_limit_is_ignored_on_one_thread_in_stateright_and_holds_here() {
    // This search takes several times as long as its limit.
    let side = 250;
    let checker = Walks::new(side, &[("true", yes)])
        .checker()
        .timeout(Duration::from_millis(50))
        .spawn_bfs()
        .join();
    assert_eq!(checker.unique_state_count(), (side * side) as usize);

    let grid = GridModel::new(3000);
    let limits = Limits {
        timeout: Some(Duration::from_millis(20)),
        ..Limits::default()
    };

    let report = check(&grid, &limits, &mut |_| ());
    assert_eq!(report.stopped, Some(StopReason::Timeout));
    assert!(report.distinct_states < 9_000_000);
    assert_eq!(
        report.property("near").map(|property| property.verdict),
        Some(Verdict::Inconclusive)
    );
}

#[test]
fn eventually_does_not_see_cycles_in_stateright_and_is_not_used_here() {
    let never: fn(&Walks, &(u32, u32)) -> bool = |_, &(x, _)| x == 77;
    let walks = Walks {
        eventually: true,
        ..Walks::new(3, &[("reaches 77", never)])
    };
    assert!(
        isrlab_checker::Checker::new(walks.clone())
            .is_err_and(|error| error.to_string().contains("eventually"))
    );
    let checker = walks.checker().spawn_bfs().join();
    assert!(
        checker.discovery("reaches 77").is_none(),
        "a walk that goes round for ever is a violation"
    );
}

#[test]
fn without_properties_one_state_is_visited_in_stateright_and_all_are_here() {
    let checker = Walks::new(30, &[]).checker().spawn_bfs().join();
    assert!(checker.unique_state_count() < 5);

    let report = check(&GridModel::new(30), &Limits::default(), &mut |_| ());
    assert_eq!((report.distinct_states, report.depth), (900, Some(59)));
    let verdicts: Vec<_> = report
        .properties
        .iter()
        .map(|property| property.verdict)
        .collect();
    assert_eq!(
        verdicts,
        [Verdict::Holds, Verdict::Holds, Verdict::NotTested]
    );
}

#[test]
fn actions_and_premises_are_counted_and_what_was_not_exercised_is_named() {
    let report = check(&GridModel::new(10), &Limits::default(), &mut |_| ());
    let taken: Vec<_> = report
        .actions
        .iter()
        .map(|action| (action.kind.as_str(), action.taken))
        .collect();
    assert_eq!(taken, [("right", 90), ("up", 90), ("jump", 0)]);
    let premises: Vec<_> = report
        .properties
        .iter()
        .map(|property| property.premise_states)
        .collect();
    assert_eq!(premises, [99, 99, 0]);
    assert_eq!(report.transitions, 180);
    assert_eq!(
        report.unexercised(),
        [
            "action \"jump\" never happened",
            "property \"never-asked\": no state in which the walk is outside"
        ]
    );
}

#[test]
fn a_model_needs_no_other_trait_for_limits_shortest_paths_and_coverage() {
    let checker = isrlab_checker::Checker::new(GridModel {
        near: 4,
        ..GridModel::new(10)
    })
    .unwrap();
    let run = |limits: Limits| checker.run(&limits, &mut |_| ());
    let report = run(Limits::default());
    assert_eq!((report.distinct_states, report.depth), (100, Some(19)));
    let trace = report.properties[0]
        .counterexample
        .as_ref()
        .expect("violated");
    assert_eq!(
        (trace.steps.len(), trace.steps[4].action.as_str()),
        (5, "Right")
    );
    let taken: Vec<_> = report
        .actions
        .iter()
        .map(|action| (action.kind.as_str(), action.taken))
        .collect();
    assert_eq!(taken, [("Right", 90), ("Up", 90), ("Jump", 0)]);
    let verdict = |name| {
        report
            .property(name)
            .map(|property| (property.verdict, property.premise_states))
    };
    assert_eq!(verdict("the walk has begun"), Some((Verdict::Holds, 99)));
    assert_eq!(
        verdict("the walk is outside"),
        Some((Verdict::NotTested, 0))
    );

    let limits = Limits {
        max_states: Some(5),
        ..Limits::default()
    };
    let cut = run(limits);
    assert_eq!(cut.properties[0].verdict, Verdict::Inconclusive);
}
