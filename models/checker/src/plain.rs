//! The default description, for a model that only implements [`Model`].
//!
//! A search needs [`Describe`], so [`Plain`] derives it. The title is the name of the model's type. Each property is a
//! guarantee, and each enum variant of the actions is one kind of action.

use std::mem::{Discriminant, discriminant};
use std::sync::{Arc, Mutex};

use stateright::{Expectation, Model, Property};

use crate::property::{StatePredicate, conditions};
use crate::{
    Describe, MAX_ACTION_KINDS, PropertyInfo, PropertyResults, Searchable, StateEvaluation,
};

/// Wraps a model, and forwards [`Model`] to it. Clones share the model, so it need not implement [`Clone`].
pub(super) struct Plain<M: Model> {
    inner: Arc<Inner<M>>,
}

struct Inner<M: Model> {
    model: M,
    properties: Vec<Property<M>>,
    /// The enum variants of the actions that were taken so far, with their names.
    kinds: Mutex<Vec<(Discriminant<M::Action>, String)>>,
}

impl<M: Model> Plain<M> {
    pub(crate) fn new(model: M) -> Self {
        let inner = Arc::new(Inner {
            properties: model.properties(),
            model,
            kinds: Mutex::default(),
        });
        Self { inner }
    }

    /// Evaluates the wrapped model's property at `index`.
    fn condition(&self, index: usize, state: &M::State) -> bool {
        (self.inner.properties[index].condition)(&self.inner.model, state)
    }
}

impl<M: Model> Clone for Plain<M> {
    fn clone(&self) -> Self {
        Self {
            inner: Arc::clone(&self.inner),
        }
    }
}

impl<M: Model> Model for Plain<M> {
    type State = M::State;
    type Action = M::Action;

    fn init_states(&self) -> Vec<M::State> {
        self.inner.model.init_states()
    }

    fn actions(&self, state: &M::State, actions: &mut Vec<M::Action>) {
        self.inner.model.actions(state, actions);
    }

    fn next_state(&self, state: &M::State, action: M::Action) -> Option<M::State> {
        self.inner.model.next_state(state, action)
    }

    fn within_boundary(&self, state: &M::State) -> bool {
        self.inner.model.within_boundary(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        let conditions: &[StatePredicate<Self>] = conditions!(Self::condition);
        let forward = |(index, property): (usize, &Property<M>)| Property {
            expectation: property.expectation.clone(),
            name: property.name,
            condition: conditions[index],
        };
        self.inner
            .properties
            .iter()
            .enumerate()
            .map(forward)
            .collect()
    }
}

impl<M: Searchable> Describe for Plain<M> {
    fn title(&self) -> String {
        std::any::type_name::<M>().to_owned()
    }

    /// A `sometimes` property is its own premise, so it is "not tested" if it is never true.
    fn property_info(&self) -> Vec<PropertyInfo> {
        let describe = |property: &Property<M>| {
            let premise = match property.expectation {
                Expectation::Sometimes => property.name,
                _ => "",
            };
            PropertyInfo::guarantee(property.name, property.name, premise)
        };
        self.inner.properties.iter().map(describe).collect()
    }

    fn evaluate(&self, state: &M::State) -> PropertyResults {
        PropertyResults::of(self.inner.properties.iter().map(|property| {
            let is_true = (property.condition)(&self.inner.model, state);
            let is_sometimes = property.expectation == Expectation::Sometimes;
            StateEvaluation {
                is_tested: !is_sometimes || is_true,
                is_violated: !is_sometimes && !is_true,
            }
        }))
    }

    fn action_kinds(&self) -> Vec<String> {
        self.inner
            .kinds
            .lock()
            .expect("no panic with this lock")
            .iter()
            .map(|(_, name)| name.clone())
            .collect()
    }

    /// Numbers the variants in the order in which the search first takes them.
    fn action_kind(&self, action: &M::Action) -> usize {
        let mut kinds = self.inner.kinds.lock().expect("no panic with this lock");
        let variant = discriminant(action);
        let index = match kinds.iter().position(|(kind, _)| *kind == variant) {
            Some(index) => index,
            None => {
                // A derived `Debug` text starts with the name of the variant.
                let name: String = format!("{action:?}")
                    .chars()
                    .take_while(|letter| letter.is_alphabetic())
                    .collect();
                kinds.push((variant, name));
                kinds.len() - 1
            }
        };

        // Any further kinds share the last counter.
        index.min(MAX_ACTION_KINDS - 1)
    }

    fn action_label(&self, _: &M::State, action: &M::Action) -> String {
        self.inner.model.format_action(action)
    }
}
