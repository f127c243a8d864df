//! Tests that counterexamples are paths of the model, have a conclusion, and serialize correctly.

use isrlab_checker::trace::{Trace, VariableChange};
use isrlab_checker::{Describe, Limits, check};
use isrlab_models::replication::{CommitTracking, Constants, Replication, ReplicationProfile};

use crate::checker::grid::GridModel;

fn counterexamples<M: Describe>(model: &M) -> Vec<Trace> {
    let report = check(model, &Limits::default(), &mut |_| ());
    report
        .properties
        .into_iter()
        .filter_map(|property| property.counterexample)
        .collect()
}

/// Follows a trace from the initial state by its labels and variables alone.
fn assert_is_a_path<M: Describe>(model: &M, trace: &Trace) {
    let first = model
        .init_states()
        .into_iter()
        .find(|s| model.variables(s) == trace.steps[0].state);
    let mut state = first.expect("the first step is an initial state");
    for step in &trace.steps[1..] {
        let [names, initial] =
            [step, &trace.steps[0]].map(|compared| compared.state.iter().map(|v| &v.name));
        assert!(names.eq(initial), "every state names the same variables");
        let before = state;
        let next = model
            .next_steps(&before)
            .into_iter()
            .find(|(action, next)| {
                model.action_label(&before, action) == step.action
                    && model.variables(next) == step.state
            });
        state = next
            .unwrap_or_else(|| panic!("no such step: {}", step.action))
            .1;
        assert_eq!(
            step.changed,
            VariableChange::between(&model.variables(&before), &step.state)
        );
        assert!(
            !step.changed.is_empty(),
            "a shortest path has no idle steps"
        );
    }
    let results = model.evaluate(&state);
    let property = model
        .property_info()
        .iter()
        .position(|property| property.name == trace.violated.name)
        .expect("a property");
    assert_eq!(
        results.violated >> property & 1,
        1,
        "the last state violates the property"
    );
    let violated_at = |step: usize| trace.steps[step].properties[property].holds;
    assert!(
        (0..trace.steps.len() - 1).all(violated_at),
        "only the last state violates the property"
    );
    assert!(trace.conclusion.len() >= 2, "{:?}", trace.conclusion);
    assert!(
        trace
            .conclusion
            .iter()
            .all(|sentence| sentence.ends_with('.')),
        "{:?}",
        trace.conclusion
    );
}

#[test]
fn counterexamples_are_shortest_paths_of_the_model() {
    for profile in ReplicationProfile::ALL {
        let constants = Constants::new(2, 2, 2, 2);
        let model = Replication::new(profile, constants, CommitTracking::Tracked).expect("fits");
        for trace in counterexamples(&model) {
            assert_is_a_path(&model, &trace);
        }
    }
}

#[test]
#[ignore = "a large search: .ci/full searches"]
fn counterexamples_of_three_replicas_are_paths_of_the_model() {
    for profile in ReplicationProfile::ALL {
        let model = Replication::new(profile, Constants::new(3, 1, 2, 2), CommitTracking::Tracked)
            .expect("fits");
        for trace in counterexamples(&model) {
            assert_is_a_path(&model, &trace);
        }
    }
}

fn grid_trace() -> Trace {
    let grid = GridModel {
        near: 2,
        ..GridModel::new(3)
    };
    let report = check(&grid, &Limits::default(), &mut |_| ());
    report.properties[0]
        .counterexample
        .clone()
        .expect("violated")
}

#[test]
fn json_holds_every_step_with_the_whole_state() {
    let value: serde_json::Value = serde_json::to_value(grid_trace()).expect("JSON");
    assert_eq!(value["violated"]["name"], "near");
    assert_eq!(value["steps"][2]["action"], "walks Right");
    assert_eq!(value["steps"][2]["changed"][0]["after"], 2);
    assert_eq!(value["steps"][2]["state"][1]["name"], "point: y");
    assert_eq!(value["steps"][2]["properties"][0]["holds"], false);
    assert_eq!(value["conclusion"][0], "2 steps away; too far.");
}

#[test]
fn a_message_has_a_sender_and_a_receiver_among_the_participants() {
    let model = Replication::new(
        ReplicationProfile::Kip101,
        Constants::new(2, 2, 2, 2),
        CommitTracking::Omitted,
    )
    .expect("fits");
    let trace = counterexamples(&model).remove(0);
    assert_eq!(
        trace.participants,
        ["producer", "controller", "replica 1", "replica 2"]
    );
    for step in &trace.steps[1..] {
        let message = step
            .message
            .as_ref()
            .expect("every action of this model is a message");
        assert!(
            trace.participants.contains(&message.from) && trace.participants.contains(&message.to)
        );
        let by_producer = step.kind.as_deref() == Some("write");
        assert_eq!(message.from == "producer", by_producer, "{}", step.action);
    }
}
