//! Adapts a model to stateright's Explorer, with readable labels and states.
//!
//! The Explorer is a web page on which the user steps through a model. It prints states and actions with `Debug`.
//! [`StateTable`] replaces the states of any model by numbers. [`ExplorerModel`] pairs each number with a text from
//! [`Describe`], which is all that the Explorer prints.

use std::collections::HashMap;
use std::fmt;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::sync::{Arc, Mutex, PoisonError};

use itertools::Itertools;
use stateright::{Expectation, Model, Property};

use crate::property::{StatePredicate, conditions};
use crate::trace::Trace;
use crate::{Describe, PropertyResults, retrace};

/// A model whose states are numbers. It erases the types, so stateright's server is compiled only
/// once.
trait Numbered: Send + Sync {
    fn init_states(&self) -> Vec<usize>;
    /// Returns the label and the next state of each enabled action.
    fn steps(&self, state: usize) -> Vec<(String, usize)>;
    /// Returns the state's variables, one `name = value` per line.
    fn text(&self, state: usize) -> String;
    /// See [`Describe::evaluate`].
    fn evaluate(&self, state: usize) -> PropertyResults;
    /// See [`ExplorerModel::path`].
    fn path(&self, trace: &Trace) -> Option<Vec<usize>>;
    /// Returns the kind and the name of each property.
    fn properties(&self) -> Vec<(Expectation, &'static str)>;
    /// Evaluates the property with this index in `properties`.
    fn condition(&self, index: usize, state: usize) -> bool;
}

/// A model and the states that were shown so far, by their hash.
struct StateTable<M: Describe> {
    model: M,
    properties: Vec<Property<M>>,
    states: Mutex<HashMap<usize, M::State>>,
}

impl<M: Describe> StateTable<M> {
    /// Stores a state and returns its number, which is its hash.
    fn number(&self, state: M::State) -> usize {
        let number = BuildHasherDefault::<DefaultHasher>::default().hash_one(&state) as usize;
        self.states
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .insert(number, state);
        number
    }

    /// Returns the state that [`Self::number`] has stored under this number.
    fn state(&self, number: usize) -> M::State {
        self.states.lock().unwrap_or_else(PoisonError::into_inner)[&number].clone()
    }
}

impl<M: Describe> Numbered for StateTable<M> {
    fn init_states(&self) -> Vec<usize> {
        self.model
            .init_states()
            .into_iter()
            .filter(|state| self.model.within_boundary(state))
            .map(|state| self.number(state))
            .collect()
    }

    fn steps(&self, state: usize) -> Vec<(String, usize)> {
        let state = self.state(state);
        let steps = self
            .model
            .next_steps(&state)
            .into_iter()
            .filter(|(_, next)| self.model.within_boundary(next));
        steps
            .map(|(action, next)| (self.model.action_label(&state, &action), self.number(next)))
            .collect()
    }

    fn text(&self, state: usize) -> String {
        let variables = self.model.variables(&self.state(state));
        variables
            .iter()
            .map(|variable| format!("{} = {}", variable.name, variable.value))
            .join("\n")
    }

    fn evaluate(&self, state: usize) -> PropertyResults {
        self.model.evaluate(&self.state(state))
    }

    fn path(&self, trace: &Trace) -> Option<Vec<usize>> {
        let mut path = retrace(&self.model, trace)?
            .into_iter()
            .map(|step| self.number(step.state));
        let mut state = path.next()?;
        let mut indices = vec![
            self.init_states()
                .iter()
                .position(|&initial| initial == state)?,
        ];

        // Step 0 of a trace is the initial state, and has no action.
        for (next, step) in path.zip(&trace.steps[1..]) {
            let taken = (step.action.clone(), next);
            indices.push(
                self.steps(state)
                    .iter()
                    .position(|enabled| *enabled == taken)?,
            );
            state = next;
        }
        Some(indices)
    }

    fn properties(&self) -> Vec<(Expectation, &'static str)> {
        self.properties
            .iter()
            .map(|property| (property.expectation.clone(), property.name))
            .collect()
    }

    fn condition(&self, index: usize, state: usize) -> bool {
        (self.properties[index].condition)(&self.model, &self.state(state))
    }
}

/// A state or an action with its text. The Explorer prints it with [`Debug`], without the model.
#[derive(Clone, PartialEq, Hash)]
pub struct Labeled {
    text: String,
    /// The number of the state, or of the action's next state.
    state: usize,
}

impl fmt::Debug for Labeled {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

/// A model for [`stateright::CheckerBuilder::serve`]. It shows the labels and variables of [`Describe`].
#[derive(Clone)]
pub struct ExplorerModel {
    model: Arc<dyn Numbered>,
}

impl ExplorerModel {
    pub(crate) fn new<M: Describe>(model: M) -> Self {
        let table = StateTable {
            properties: model.properties(),
            model,
            states: Mutex::default(),
        };
        Self {
            model: Arc::new(table),
        }
    }

    /// Returns a counterexample as the Explorer addresses it: the index of the initial state, and that of each action.
    /// `None` if the counterexample is not from this model.
    pub fn path(&self, trace: &Trace) -> Option<Vec<usize>> {
        self.model.path(trace)
    }

    /// Evaluates the properties in each state that can follow a [path](Self::path), in the order of the actions.
    /// The initial states follow the empty path. `None` if the model has no such path.
    pub fn evaluate_next(&self, path: &[usize]) -> Option<Vec<PropertyResults>> {
        let mut states = self.model.init_states();
        for &index in path {
            let steps = self.model.steps(*states.get(index)?);
            states = steps.into_iter().map(|(_, next)| next).collect();
        }
        Some(
            states
                .iter()
                .map(|&state| self.model.evaluate(state))
                .collect(),
        )
    }

    fn describe(&self, state: usize) -> Labeled {
        Labeled {
            text: self.model.text(state),
            state,
        }
    }

    fn condition(&self, index: usize, state: &Labeled) -> bool {
        self.model.condition(index, state.state)
    }
}

impl Model for ExplorerModel {
    type State = Labeled;
    type Action = Labeled;

    fn init_states(&self) -> Vec<Labeled> {
        self.model
            .init_states()
            .into_iter()
            .map(|state| self.describe(state))
            .collect()
    }

    fn actions(&self, state: &Labeled, actions: &mut Vec<Labeled>) {
        let steps = self.model.steps(state.state).into_iter();
        actions.extend(steps.map(|(text, state)| Labeled { text, state }));
    }

    fn next_state(&self, _: &Labeled, action: Labeled) -> Option<Labeled> {
        Some(self.describe(action.state))
    }

    fn properties(&self) -> Vec<Property<Self>> {
        let conditions: &[StatePredicate<Self>] = conditions!(Self::condition);
        let property = |(index, (expectation, name)): (usize, _)| Property {
            expectation,
            name,
            condition: conditions[index],
        };
        self.model
            .properties()
            .into_iter()
            .enumerate()
            .map(property)
            .collect()
    }
}
