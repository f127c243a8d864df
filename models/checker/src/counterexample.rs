//! Builds a [`Trace`] from the states on a violating path, and the reverse.
//!
//! A *path* has the model's own states and actions. A *trace* has only their descriptions, so it does not depend on the
//! model's types. [`retrace`] recovers the path by looking for the steps that have those descriptions.

use crate::Describe;
use crate::trace::{
    PathStep, PropertyValue, Step, Trace, TraceMessage, VariableChange, ViolatedProperty,
};

/// Returns the states and actions of a counterexample, or `None` if it is not from this model.
pub fn retrace<M: Describe>(
    model: &M,
    trace: &Trace,
) -> Option<Vec<PathStep<M::State, M::Action>>> {
    let (first, steps) = trace.steps.split_first()?;
    let violated = model
        .property_info()
        .iter()
        .position(|property| property.name == trace.violated.name)?;

    // Several initial states can have the same description, so try each.
    for start in model.init_states() {
        if model.variables(&start) == first.state
            && let Some(path) = follow(model, start, steps)
            && let Some(last) = path.last()
            && model.evaluate(&last.state).is_violated(violated)
        {
            return Some(path);
        }
    }
    None
}

/// Takes the first action that matches each of the `steps`. Returns `None` if a step has no such action.
fn follow<M: Describe>(
    model: &M,
    start: M::State,
    steps: &[Step],
) -> Option<Vec<PathStep<M::State, M::Action>>> {
    let mut path = vec![PathStep {
        action: None,
        state: start,
    }];
    for step in steps {
        let from = &path[path.len() - 1].state;
        let (action, state) = model.next_steps(from).into_iter().find(|(action, next)| {
            model.action_label(from, action) == step.action && model.variables(next) == step.state
        })?;
        path.push(PathStep {
            action: Some(action),
            state,
        });
    }
    Some(path)
}

/// Describes a path whose last state violates the property with index `property`.
pub(crate) fn trace<M: Describe>(
    model: &M,
    property: usize,
    path: &[PathStep<M::State, M::Action>],
) -> Trace {
    let properties = model.property_info();
    let participants = model.participants();
    let kinds = model.action_kinds();

    let mut steps: Vec<Step> = Vec::with_capacity(path.len());
    for (number, step) in path.iter().enumerate() {
        let state = model.variables(&step.state);
        let changed = steps.last().map_or(Vec::new(), |before| {
            VariableChange::between(&before.state, &state)
        });

        // The first step has no action, and describes the start instead.
        let action = step.action.as_ref();
        let label = match action {
            Some(action) => model.action_label(&path[number - 1].state, action),
            None => model.start(&step.state),
        };
        let route = action.and_then(|action| model.message(action));
        let message = route.map(|(from, to)| TraceMessage {
            from: participants[from].clone(),
            to: participants[to].clone(),
            text: label.clone(),
        });
        let kind = action.map(|action| kinds[model.action_kind(action)].clone());

        let results = model.evaluate(&step.state);
        let values = properties
            .iter()
            .enumerate()
            .map(|(index, property)| PropertyValue {
                name: property.name,
                premise: results.premise_holds(index),
                holds: !results.is_violated(index),
            });

        steps.push(Step {
            number,
            action: label,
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
