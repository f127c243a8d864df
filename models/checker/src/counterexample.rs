//! Builds a [`Trace`] from the states on a violating path, and the reverse.

use crate::Describe;
use crate::trace::{Change, Message, PathStep, PropertyValue, Step, Trace, ViolatedProperty};

/// Returns the states and actions of a counterexample, or `None` if it is not from this model.
pub fn retrace<M: Describe>(
    model: &M,
    trace: &Trace,
) -> Option<Vec<PathStep<M::State, M::Action>>> {
    let (first, steps) = trace.steps.split_first()?;
    model
        .init_states()
        .into_iter()
        .filter(|state| model.variables(state) == first.state)
        .find_map(|state| {
            let mut path = vec![PathStep {
                action: None,
                state,
            }];
            for step in steps {
                let from = &path[path.len() - 1].state;
                let (action, state) =
                    model.next_steps(from).into_iter().find(|(action, next)| {
                        model.action_label(from, action) == step.action
                            && model.variables(next) == step.state
                    })?;
                path.push(PathStep {
                    action: Some(action),
                    state,
                });
            }
            let property = model
                .property_info()
                .iter()
                .position(|property| property.name == trace.violated.name)?;
            let violated =
                model.evaluate(&path[path.len() - 1].state).violated >> property & 1 == 1;
            violated.then_some(path)
        })
}

/// Describes a path whose last state violates the property with index `property`.
pub(crate) fn trace<M: Describe>(
    model: &M,
    property: usize,
    path: &[PathStep<M::State, M::Action>],
) -> Trace {
    let properties = model.property_info();
    let (participants, kinds) = (model.participants(), model.action_kinds());
    let mut steps: Vec<Step> = Vec::with_capacity(path.len());
    for (number, step) in path.iter().enumerate() {
        let state = model.variables(&step.state);
        let changed = steps
            .last()
            .map_or(Vec::new(), |before| Change::between(&before.state, &state));
        let (action, kind, message) = match (&step.action, number.checked_sub(1)) {
            (Some(action), Some(before)) => {
                let from = &path[before].state;
                let label = model.action_label(from, action);
                let message = model.message(action).map(|(from, to)| Message {
                    from: participants[from].clone(),
                    to: participants[to].clone(),
                    text: label.clone(),
                });
                (
                    label,
                    Some(kinds[model.action_kind(action)].clone()),
                    message,
                )
            }
            _ => (model.start(&step.state), None, None),
        };
        let results = model.evaluate(&step.state);
        let values = properties
            .iter()
            .enumerate()
            .map(|(i, property)| PropertyValue {
                name: property.name,
                premise: results.premises >> i & 1 == 1,
                holds: results.violated >> i & 1 == 0,
            });
        steps.push(Step {
            number,
            action,
            kind,
            message,
            changed,
            properties: values.collect(),
            state,
        });
    }
    let violated = &properties[property];
    Trace {
        model: model.title(),
        violated: ViolatedProperty {
            name: violated.name.to_owned(),
            statement: violated.statement.to_owned(),
        },
        holds: false,
        participants,
        steps,
        conclusion: model.conclusion(property, path),
    }
}
