//! Wraps a model for stateright's search: it adds counters and a way to stop.
//!
//! stateright evaluates the properties of each new state in their order. The wrapper puts a property of its own first,
//! [`Instrumented::visit`], which evaluates the model and updates the [`Counters`]. The other properties only read that
//! result.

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
    /// The search stops after this many distinct states.
    pub max_states: u64,
    /// The indexes of the properties for which [`Describe::MAX_STATES_IF_VIOLATED`] applies.
    pub decisive: Vec<usize>,
    /// The indexes of [`Limits::until_violated`](crate::Limits::until_violated); `None` if they cannot stop the search.
    pub wanted: Option<Vec<usize>>,
    pub counters: Arc<Counters>,
}

impl<M: Describe> Instrumented<M> {
    /// Whether some state so far has violated the property at `index`.
    #[inline]
    fn has_violation(&self, index: usize) -> bool {
        self.counters.violated[index].load(Relaxed) > 0
    }

    /// Whether each of the `wanted` properties has a violation.
    pub(super) fn has_found_wanted(&self) -> bool {
        self.wanted
            .as_ref()
            .is_some_and(|wanted| wanted.iter().all(|&index| self.has_violation(index)))
    }

    /// Whether the search has reached a limit on states, or has found the wanted violations.
    #[inline]
    fn should_stop(&self) -> bool {
        let states = self.counters.states.load(Relaxed);
        let has_failed = || self.decisive.iter().any(|&index| self.has_violation(index));
        states >= self.max_states
            || self.has_found_wanted()
            || (states >= M::MAX_STATES_IF_VIOLATED && has_failed())
    }

    /// Counts and evaluates a state. As a property that always holds, it also keeps the search going.
    fn visit(&self, state: &M::State) -> bool {
        let counters = &*self.counters;
        if self.should_stop() {
            counters.stop.store(true, Relaxed);
        }

        let first_violations = if counters.stop.load(Relaxed) {
            0
        } else {
            self.count_state(state)
        };
        counters.first_violations.store(first_violations, Relaxed);
        true
    }

    /// Adds a state to the counters. Returns a bit for each property that this state is the first to violate.
    #[inline]
    fn count_state(&self, state: &M::State) -> u32 {
        let counters = &*self.counters;
        increment(&counters.states);
        let results = self.model.evaluate(state);

        // The properties above the highest set bit have nothing to count.
        let used_bits = u32::BITS - (results.premises | results.violated).leading_zeros();
        let mut first_violations = 0;
        for index in 0..used_bits as usize {
            if results.premise_holds(index) {
                increment(&counters.premises[index]);
            }
            if results.is_violated(index) {
                let earlier_violations = increment(&counters.violated[index]);
                if earlier_violations == 0 {
                    first_violations |= 1 << index;
                }
            }
        }
        first_violations
    }

    /// Returns false only if the state that was just visited is the first to violate the property at `index`.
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
        // `visit` must come first, because the others read its result. `Checker::new` reserves the empty name for it.
        [Property::always("", Self::visit)]
            .into_iter()
            .chain(first_violations)
            .collect()
    }
}
