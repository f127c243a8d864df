//! Wraps a model for stateright's search: it adds counters and a way to stop.
//!
//! stateright evaluates the properties of each new state in their order. The wrapper puts a property of its own first,
//! [`Instrumented::visit`], which evaluates the model and updates the [`Counters`]. The other properties only read that
//! result.

use std::cell::Cell;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, AtomicUsize};

use ahash::RandomState;
use itertools::Itertools;
use stateright::{Model, Property};

use crate::property::{StatePredicate, conditions};
use crate::report::SearchCounts;
use crate::{Describe, MAX_ACTION_KINDS, MAX_PROPERTIES};

/// The number of hashes in [`Counters::recent`]. They must fit into the cache of one core.
const RECENT_STATES: usize = 1 << 16;

thread_local! {
    /// The index of this thread's [`Counters`]. stateright starts new threads for each search, and only those have one.
    static WORKER: Cell<Option<usize>> = const { Cell::new(None) };
}

/// The [`SearchCounts`] of one thread. Only that thread writes them, and another reads them for progress.
#[derive(Default)]
#[repr(align(128))] // Two threads must not write to the same cache line.
struct Counters {
    states: AtomicU64,
    taken: [AtomicU64; MAX_ACTION_KINDS],
    premises: [AtomicU64; MAX_PROPERTIES],
    violated: [AtomicU64; MAX_PROPERTIES],
    checks: AtomicU64,
    /// The properties for which the current state is the first violation, as bits.
    first_violations: AtomicU32,
    /// The hashes of states that this thread has passed to stateright, each at its remainder by the length.
    recent: Vec<AtomicU64>,
}

impl Counters {
    fn new() -> Self {
        Counters {
            recent: (0..RECENT_STATES).map(|_| AtomicU64::new(0)).collect(),
            ..Counters::default()
        }
    }

    /// Notes the hash of a state, and returns whether this thread has recently produced the same.
    ///
    /// Most steps lead to a known state. To notice that, stateright copies a path, and takes a lock of all threads.
    #[inline]
    fn is_repeated(&self, hash: u64) -> bool {
        let entry = &self.recent[hash as usize % RECENT_STATES];
        let earlier = entry.load(Relaxed);
        entry.store(hash, Relaxed);
        earlier == hash
    }
}

/// Adds 1. With one writer, this needs no locked instruction.
fn increment(counter: &AtomicU64) {
    counter.store(counter.load(Relaxed) + 1, Relaxed);
}

/// The conditions on which a search stops itself. In a set of properties, bit N stands for the property at index N.
#[derive(Clone, Copy)]
pub(super) struct StopRule {
    /// A thread stops the search after this many distinct states.
    pub max_states: u64,
    /// The limit that applies instead once one of the `decisive` properties is violated.
    pub max_states_if_violated: u64,
    pub decisive: u32,
    /// The search stops once all of these properties are violated.
    pub wanted: Option<u32>,
}

impl StopRule {
    /// Whether the `violated` properties include the wanted ones.
    #[inline]
    pub(super) fn has_found_wanted(self, violated: u32) -> bool {
        self.wanted.is_some_and(|wanted| wanted & !violated == 0)
    }

    /// Whether a decisive property is among the `violated` ones.
    #[inline]
    pub(super) fn has_failed(self, violated: u32) -> bool {
        self.decisive & violated != 0
    }

    #[inline]
    fn applies(self, states: u64, violated: u32) -> bool {
        states >= self.max_states
            || self.has_found_wanted(violated)
            || (states >= self.max_states_if_violated && self.has_failed(violated))
    }
}

/// Wraps a model so that each property is false only in the first state that violates it.
///
/// stateright would otherwise overwrite the path of that violation with a later one. The first path
/// of a breadth-first search on one thread is a shortest one.
pub(super) struct Instrumented<M: Describe> {
    model: M,
    rule: StopRule,
    /// Once set, no further state is counted or expanded.
    pub stop: AtomicBool,
    /// The properties that some state has violated, as bits.
    pub violated: AtomicU32,
    /// One entry for each thread.
    counters: Vec<Counters>,
    /// The number of threads that have visited a state.
    workers: AtomicUsize,
    hasher: RandomState,
}

impl<M: Describe> Instrumented<M> {
    pub(super) fn new(model: M, rule: StopRule, threads: usize) -> Self {
        Instrumented {
            model,
            rule,
            stop: AtomicBool::new(false),
            violated: AtomicU32::new(0),
            counters: (0..threads).map(|_| Counters::new()).collect(),
            hasher: RandomState::with_seeds(5, 6, 7, 8),
            workers: AtomicUsize::new(0),
        }
    }

    /// Returns the number of distinct states that all threads have visited so far.
    pub(super) fn states(&self) -> u64 {
        self.sum(|counters| &counters.states)
    }

    /// Adds up the counters of all threads.
    pub(super) fn counts(&self) -> SearchCounts {
        let checks = self
            .counters
            .iter()
            .map(|counters| counters.checks.load(Relaxed));
        SearchCounts {
            states: self.states(),
            taken: std::array::from_fn(|kind| self.sum(|counters| &counters.taken[kind])),
            premises: std::array::from_fn(|index| self.sum(|counters| &counters.premises[index])),
            violated: std::array::from_fn(|index| self.sum(|counters| &counters.violated[index])),
            checks: checks.fold(0, |all, checks| all | checks),
        }
    }

    fn sum(&self, select: impl Fn(&Counters) -> &AtomicU64) -> u64 {
        self.counters
            .iter()
            .map(|counters| select(counters).load(Relaxed))
            .sum()
    }

    /// Returns the counters of this thread; `None` outside the search, such as while a path is rebuilt.
    #[inline]
    fn own_counters(&self) -> Option<&Counters> {
        WORKER.get().map(|index| &self.counters[index])
    }

    /// Counts and evaluates a state. As a property that always holds, it also keeps the search going.
    fn visit(&self, state: &M::State) -> bool {
        let counters = self.own_counters().unwrap_or_else(|| {
            let index = self.workers.fetch_add(1, Relaxed);
            WORKER.set(Some(index));
            &self.counters[index]
        });

        let states = counters.states.load(Relaxed);
        if self.rule.applies(states, self.violated.load(Relaxed)) {
            self.stop.store(true, Relaxed);
        }

        let first_violations = if self.stop.load(Relaxed) {
            0
        } else {
            self.count_state(counters, state)
        };
        counters.first_violations.store(first_violations, Relaxed);
        true
    }

    /// Adds a state to the counters. Returns a bit for each property that this state is the first to violate.
    #[inline]
    fn count_state(&self, counters: &Counters, state: &M::State) -> u32 {
        increment(&counters.states);
        let results = self.model.evaluate(state);

        // The properties above the highest set bit have nothing to count.
        let used_bits = u32::BITS - (results.premises | results.violated).leading_zeros();
        for index in 0..used_bits as usize {
            if results.premise_holds(index) {
                increment(&counters.premises[index]);
            }
            if results.is_violated(index) {
                increment(&counters.violated[index]);
            }
        }

        // All threads read the violated properties, so only a new violation may write them.
        if results.violated & !self.violated.load(Relaxed) == 0 {
            return 0;
        }
        results.violated & !self.violated.fetch_or(results.violated, Relaxed)
    }

    /// Returns false only if the state that this thread has just visited is the first to violate the property at `index`.
    fn condition(&self, index: usize, _: &M::State) -> bool {
        self.own_counters()
            .is_none_or(|counters| counters.first_violations.load(Relaxed) >> index & 1 == 0)
    }
}

impl<M: Describe> Model for Instrumented<M> {
    type State = M::State;
    type Action = M::Action;

    fn init_states(&self) -> Vec<M::State> {
        // stateright visits an initial state once for each time that it is listed.
        self.model
            .init_states()
            .into_iter()
            .filter(|state| self.model.within_boundary(state))
            .unique()
            .collect()
    }

    fn actions(&self, state: &M::State, actions: &mut Vec<M::Action>) {
        // stateright ignores its own time limit on one thread. So a stopped search drains its queue instead.
        let is_draining = self.stop.load(Relaxed) && self.own_counters().is_some();
        if !is_draining {
            self.model.actions(state, actions);
        }
    }

    fn next_state(&self, state: &M::State, action: M::Action) -> Option<M::State> {
        let kind = self.model.action_kind(&action);
        let checks = self.model.checks_in(&action);
        let next = self
            .model
            .next_state(state, action)
            .filter(|next| self.model.within_boundary(next))?;

        let Some(counters) = self.own_counters() else {
            return Some(next);
        };
        increment(&counters.taken[kind]);
        let earlier_checks = counters.checks.load(Relaxed);
        counters.checks.store(earlier_checks | checks, Relaxed);

        let is_known = counters.is_repeated(self.hasher.hash_one(&next));
        (!is_known).then_some(next)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        let conditions: &[StatePredicate<Self>] = conditions!(Self::condition);
        let first_violations = self
            .model
            .property_info()
            .into_iter()
            .enumerate()
            .map(|(index, info)| Property::always(info.name, conditions[index]));
        // `visit` must come first, because the others read its result. `Checker::new` reserves the empty name for it.
        [Property::always("", Self::visit)]
            .into_iter()
            .chain(first_violations)
            .collect()
    }
}
