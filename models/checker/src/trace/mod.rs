//! Counterexamples as data that does not depend on a model's types.
//!
//! A [`Trace`] is a list of [`Step`]s. Each has an action in words, and the state after it as named [`Variable`]s.
//! Reports can therefore show the counterexamples of all models in the same way. A trace also serializes to JSON.

mod value;

use serde::Serialize;
pub use value::VariableValue;

/// Begins a line of [`Trace::conclusion`] that is a shell command, and must not be wrapped.
pub const COMMAND_MARK: &str = "$ ";

/// One state on a path, and the action that led to it (`None` for the initial state).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PathStep<S, A> {
    /// The action that led to the state; `None` for the initial state.
    pub action: Option<A>,
    /// The state after the action.
    pub state: S,
}

/// A named part of a state.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Variable {
    /// A name that is unique in the state. Related variables share a prefix, as in `replica 1: log`.
    pub name: String,
    /// The value in this state.
    pub value: VariableValue,
}

impl Variable {
    /// Takes a number, a boolean, a text or a [`VariableValue`].
    pub fn new(name: impl Into<String>, value: impl Into<VariableValue>) -> Self {
        Self {
            name: name.into(),
            value: value.into(),
        }
    }
}

/// A variable that a step has changed.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct VariableChange {
    /// See [`Variable::name`].
    pub name: String,
    /// The value in the previous step.
    pub before: VariableValue,
    /// The value in this step, which differs from `before`.
    pub after: VariableValue,
}

impl VariableChange {
    /// Returns the variables whose values differ. Both lists must have the same names in the same
    /// order.
    pub fn between(before: &[Variable], after: &[Variable]) -> Vec<Self> {
        debug_assert!(
            before
                .iter()
                .map(|variable| &variable.name)
                .eq(after.iter().map(|variable| &variable.name))
        );

        let pairs = before
            .iter()
            .zip(after)
            .filter(|(before, after)| before.value != after.value);
        pairs
            .map(|(before, after)| Self {
                name: after.name.clone(),
                before: before.value.clone(),
                after: after.value.clone(),
            })
            .collect()
    }
}

/// An arrow in a sequence diagram. For a local action, sender and receiver are the same.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct TraceMessage {
    /// The sender, one of [`Trace::participants`].
    pub from: String,
    /// The receiver, one of [`Trace::participants`].
    pub to: String,
    /// The label of the arrow.
    pub text: String,
}

/// The name and statement of a [`PropertyInfo`](crate::PropertyInfo).
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ViolatedProperty {
    /// The name of the property, such as `strong-isr`.
    pub name: String,
    /// The sentence that should have been true.
    pub statement: String,
}

/// The value of a property and of its premise in one state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct PropertyValue {
    /// See [`PropertyInfo::name`](crate::PropertyInfo::name).
    pub name: &'static str,
    /// Whether this state really tests the property.
    pub premise: bool,
    /// Whether the property is true in this state.
    pub holds: bool,
}

/// One step of a trace; step 0 is the initial state.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Step {
    /// The index of the step in [`Trace::steps`].
    pub number: usize,
    /// Says what happens; in step 0, how the run starts.
    pub action: String,
    /// The kind of action; `None` for the initial state.
    pub kind: Option<String>,
    /// The message that the action stands for, if it is one.
    pub message: Option<TraceMessage>,
    /// The differences from the previous step; empty in step 0.
    pub changed: Vec<VariableChange>,
    /// The properties in `state`.
    pub properties: Vec<PropertyValue>,
    /// The state after the action.
    pub state: Vec<Variable>,
}

/// A counterexample: a path from an initial state to one that violates a property.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Trace {
    /// The model and its constants in one line.
    pub model: String,
    /// The property that the last state violates.
    pub violated: ViolatedProperty,
    /// Whether the property holds, and the path only shows its worst case.
    pub holds: bool,
    /// The columns of a sequence diagram.
    pub participants: Vec<String>,
    /// The steps; the first is the initial state, the last the violation.
    pub steps: Vec<Step>,
    /// Sentences that explain the violation.
    pub conclusion: Vec<String>,
}
