//! The default description, for a model that only implements [`Model`].

use std::mem::{Discriminant, discriminant};
use std::sync::{Arc, Mutex};

use stateright::{Expectation, Model, Property};

use crate::property::{Condition, conditions};
use crate::{Describe, MAX_ACTION_KINDS, PropertyInfo, PropertyResults, Searchable};

pub(super) struct Plain<M: Model>(Arc<Inner<M>>);

struct Inner<M: Model> {
    model: M,
    properties: Vec<Property<M>>,
    /// The enum variants of the actions that were taken so far, with their names.
    kinds: Mutex<Vec<(Discriminant<M::Action>, String)>>,
}

impl<M: Model> Plain<M> {
    pub(crate) fn new(model: M) -> Self {
        Self(Arc::new(Inner {
            properties: model.properties(),
            model,
            kinds: Mutex::default(),
        }))
    }

    fn condition(&self, index: usize, state: &M::State) -> bool {
        (self.0.properties[index].condition)(&self.0.model, state)
    }
}

impl<M: Model> Clone for Plain<M> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<M: Model> Model for Plain<M> {
    type State = M::State;
    type Action = M::Action;

    fn init_states(&self) -> Vec<M::State> {
        self.0.model.init_states()
    }

    fn actions(&self, state: &M::State, actions: &mut Vec<M::Action>) {
        self.0.model.actions(state, actions);
    }

    fn next_state(&self, state: &M::State, action: M::Action) -> Option<M::State> {
        self.0.model.next_state(state, action)
    }

    fn within_boundary(&self, state: &M::State) -> bool {
        self.0.model.within_boundary(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        let conditions: &[Condition<Self>] = conditions!(Self::condition);
        let forward = |(index, property): (usize, &Property<M>)| Property {
            expectation: property.expectation.clone(),
            name: property.name,
            condition: conditions[index],
        };
        self.0.properties.iter().enumerate().map(forward).collect()
    }
}

impl<M: Searchable> Describe for Plain<M> {
    fn title(&self) -> String {
        std::any::type_name::<M>().to_owned()
    }

    /// A `sometimes` property is its own premise, so it is "not tested" if it is never true.
    fn property_info(&self) -> Vec<PropertyInfo> {
        Vec::from_iter(self.0.properties.iter().map(|it| match it.expectation {
            Expectation::Sometimes => PropertyInfo::guarantee(it.name, it.name, it.name),
            _ => PropertyInfo::guarantee(it.name, it.name, ""),
        }))
    }

    fn evaluate(&self, state: &M::State) -> PropertyResults {
        PropertyResults::of(self.0.properties.iter().map(|it| {
            let is_true = (it.condition)(&self.0.model, state);
            match it.expectation {
                Expectation::Sometimes => (is_true, false),
                _ => (true, !is_true),
            }
        }))
    }

    fn action_kinds(&self) -> Vec<String> {
        self.0
            .kinds
            .lock()
            .expect("no panic with this lock")
            .iter()
            .map(|(_, name)| name.clone())
            .collect()
    }

    fn action_kind(&self, action: &M::Action) -> usize {
        let mut kinds = self.0.kinds.lock().expect("no panic with this lock");
        let index = kinds
            .iter()
            .position(|(kind, _)| *kind == discriminant(action))
            .unwrap_or_else(|| {
                let name: String = format!("{action:?}")
                    .chars()
                    .take_while(|c| c.is_alphabetic())
                    .collect();
                kinds.push((discriminant(action), name));
                kinds.len() - 1
            });
        index.min(MAX_ACTION_KINDS - 1)
    }

    fn action_label(&self, _: &M::State, action: &M::Action) -> String {
        self.0.model.format_action(action)
    }
}
