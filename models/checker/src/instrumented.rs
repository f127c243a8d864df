//! Wraps a model for stateright's search: it adds counters and a way to stop.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64};

use itertools::Itertools;
use stateright::{Model, Property};

use crate::property::{Condition, conditions};
use crate::{Describe, MAX_ACTION_KINDS, MAX_PROPERTIES};

/// Counters of a search. One thread writes them, and another reads them for progress.
#[derive(Default)]
pub(super) struct Counters {
    /// Once set, no further state is counted or expanded.
    pub stop: AtomicBool,
    /// The number of distinct states visited.
    pub states: AtomicU64,
    /// Transitions by action kind.
    pub taken: [AtomicU64; MAX_ACTION_KINDS],
    /// States in which the premise is true, by property.
    pub premises: [AtomicU64; MAX_PROPERTIES],
    /// Violating states, by property.
    pub violated: [AtomicU64; MAX_PROPERTIES],
    /// The properties for which the current state is the first violation, as bits.
    first_violations: AtomicU32,
}

/// Adds 1 and returns the old value. With one writer, this needs no locked instruction.
fn increment(counter: &AtomicU64) -> u64 {
    let old = counter.load(Relaxed);
    counter.store(old + 1, Relaxed);
    old
}

/// Wraps a model so that each property is false only in the first state that violates it.
///
/// stateright would otherwise overwrite the path of that violation with a later one. The first path
/// of a breadth-first search on one thread is a shortest one.
pub(super) struct Instrumented<M: Describe> {
    pub model: M,
    pub max_states: u64,
    /// The indexes of the properties for which [`Describe::MAX_STATES_IF_VIOLATED`] applies.
    pub decisive: Vec<usize>,
    /// The indexes of [`Limits::until_violated`](crate::Limits::until_violated); `None` if they cannot stop the search.
    pub wanted: Option<Vec<usize>>,
    pub counters: Arc<Counters>,
}

impl<M: Describe> Instrumented<M> {
    /// Whether each of the `wanted` properties has a violation.
    pub(super) fn has_found_wanted(&self) -> bool {
        let is_violated = |&index: &usize| self.counters.violated[index].load(Relaxed) > 0;
        self.wanted
            .as_ref()
            .is_some_and(|it| it.iter().all(is_violated))
    }

    /// Counts and evaluates a state. As a property that always holds, it also keeps the search going.
    fn visit(&self, state: &M::State) -> bool {
        let counters = &*self.counters;
        let mut first_violations = 0;
        let states = counters.states.load(Relaxed);
        let is_violated = |&index: &usize| counters.violated[index].load(Relaxed) > 0;
        if states >= self.max_states
            || self.has_found_wanted()
            || (states >= M::MAX_STATES_IF_VIOLATED && self.decisive.iter().any(is_violated))
        {
            counters.stop.store(true, Relaxed);
        }
        if !counters.stop.load(Relaxed) {
            increment(&counters.states);
            let results = self.model.evaluate(state);
            for index in
                0..(u32::BITS - (results.premises | results.violated).leading_zeros()) as usize
            {
                if results.premises >> index & 1 == 1 {
                    increment(&counters.premises[index]);
                }
                if results.violated >> index & 1 == 1 && increment(&counters.violated[index]) == 0 {
                    first_violations |= 1 << index;
                }
            }
        }
        counters.first_violations.store(first_violations, Relaxed);
        true
    }

    fn condition(&self, index: usize, _: &M::State) -> bool {
        self.counters.first_violations.load(Relaxed) >> index & 1 == 0
    }
}

impl<M: Describe> Model for Instrumented<M> {
    type State = M::State;
    type Action = M::Action;

    fn init_states(&self) -> Vec<M::State> {
        // stateright visits an initial state once for each time that it is listed.
        let states = self.model.init_states().into_iter();
        states
            .filter(|state| self.model.within_boundary(state))
            .unique()
            .collect()
    }

    fn actions(&self, state: &M::State, actions: &mut Vec<M::Action>) {
        // stateright ignores its own time limit on one thread. So a stopped search drains its queue instead.
        if !self.counters.stop.load(Relaxed) {
            self.model.actions(state, actions);
        }
    }

    fn next_state(&self, state: &M::State, action: M::Action) -> Option<M::State> {
        let kind = self.model.action_kind(&action);
        let next = self
            .model
            .next_state(state, action)
            .filter(|next| self.model.within_boundary(next))?;
        increment(&self.counters.taken[kind]);
        Some(next)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        let conditions: &[Condition<Self>] = conditions!(Self::condition);
        let infos = self.model.property_info().into_iter().enumerate();
        let first_violations =
            infos.map(|(index, info)| Property::always(info.name, conditions[index]));
        [Property::always("", Self::visit)]
            .into_iter()
            .chain(first_violations)
            .collect()
    }
}
