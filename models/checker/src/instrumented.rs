//! Wraps a model for stateright's search: it adds counters and a way to stop.
//!
//! For each property and state, stateright hashes the name and takes a lock. So the wrapper has only two properties.
//! [`Instrumented::visit`] evaluates the model and updates the [`Counters`]. The second is false in each state that is
//! the first to violate some property of the model, so that stateright stores the path to it.

use std::cell::Cell;
use std::hash::{Hash, Hasher};
use std::sync::atomic::Ordering::{Relaxed, SeqCst};
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, AtomicUsize};
use std::time::Duration;

use ahash::RandomState;
use itertools::Itertools;
use stateright::{Model, Property};

use crate::Describe;
use crate::history::Repetitions;
use crate::report::SearchCounts;
use crate::tally::Tally;

/// The name under which stateright stores the path to a first violation.
pub(super) const NO_FIRST_VIOLATION: &str = "no first violation";

/// The pause of a thread that waits for [`Instrumented::fetch_path`].
const WAIT_INTERVAL: Duration = Duration::from_micros(200);

/// The number of hashes in [`Counters::recent`]. They must fit into the cache of one core.
const RECENT_STATES: usize = 1 << 16;

thread_local! {
    /// The index of this thread's [`Counters`]. stateright starts new threads for each search, and only those have one.
    static WORKER: Cell<Option<usize>> = const { Cell::new(None) };
}

/// A state of the model as stateright gets it.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Reached<S> {
    pub state: S,
    /// The hash of `state`, so that stateright need not read it again.
    hash: u64,
    /// The states on the path to it, the initial one included.
    depth: u32,
}

impl<S> Hash for Reached<S> {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        hasher.write_u64(self.hash);
    }
}

/// All that one thread records.
#[derive(Default)]
#[repr(align(128))] // Two threads must not write to the same cache line.
struct Counters {
    tally: Tally,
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

/// Wraps a model, and finds the first state that violates each of its properties.
///
/// The first path of a breadth-first search on one thread is a shortest one.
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
    /// The properties whose path stateright has or is about to store, as bits. It keeps only one path, so the next
    /// violation waits until [`Self::fetch_path`] has reset this to 0.
    unfetched: AtomicU32,
    /// Whether stateright has stored the path of the `unfetched` properties.
    has_path: AtomicBool,
    /// `None` if the model has no history.
    repetitions: Option<Repetitions<M>>,
}

impl<M: Describe> Instrumented<M> {
    pub(super) fn new(model: M, rule: StopRule, threads: usize) -> Self {
        Instrumented {
            repetitions: model
                .without_history()
                .map(|plain| Repetitions::new(plain, threads)),
            unfetched: AtomicU32::new(0),
            has_path: AtomicBool::new(false),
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
        let counters = self.counters.iter();
        counters
            .map(|counters| counters.tally.states.load(Relaxed))
            .sum()
    }

    /// Adds up the counters of all threads.
    pub(super) fn counts(&self) -> SearchCounts {
        Tally::total(self.counters.iter().map(|counters| &counters.tally))
    }

    /// Returns the counts that a search of [`Describe::without_history`] would have.
    pub(super) fn counts_without_history(&self) -> SearchCounts {
        let subtract = |repetitions: &Repetitions<M>| repetitions.subtract_from(self.counts());
        self.repetitions.as_ref().map(subtract).unwrap_or_default()
    }

    /// Calls `fetch` if stateright has a new path under [`NO_FIRST_VIOLATION`], with the properties that it violates
    /// first, as bits. Call this regularly, because the search can wait for it.
    pub(super) fn fetch_path(&self, fetch: impl FnOnce(u32)) {
        if self.has_path.swap(false, SeqCst) {
            fetch(self.unfetched.load(SeqCst));
            self.unfetched.store(0, SeqCst);
        }
    }

    /// Returns the counters of this thread; `None` outside the search, such as while a path is rebuilt.
    #[inline]
    fn own_counters(&self) -> Option<&Counters> {
        WORKER.get().map(|index| &self.counters[index])
    }

    /// Counts and evaluates a state. As a property that always holds, it also keeps the search going.
    fn visit(&self, reached: &Reached<M::State>) -> bool {
        let counters = self.own_counters().unwrap_or_else(|| {
            let index = self.workers.fetch_add(1, Relaxed);
            WORKER.set(Some(index));
            &self.counters[index]
        });

        let states = counters.tally.states.load(Relaxed);
        if self.rule.applies(states, self.violated.load(Relaxed)) {
            self.stop.store(true, Relaxed);
        }

        let first_violations = if self.stop.load(Relaxed) {
            0
        } else {
            self.count_state(counters, reached)
        };
        counters.first_violations.store(first_violations, Relaxed);

        let claim = || {
            self.unfetched
                .compare_exchange(0, first_violations, SeqCst, SeqCst)
        };
        while first_violations != 0 && claim().is_err() {
            std::thread::sleep(WAIT_INTERVAL);
        }
        true
    }

    /// Adds a state to the counters. Returns a bit for each property that this state is the first to violate.
    #[inline]
    fn count_state(&self, counters: &Counters, reached: &Reached<M::State>) -> u32 {
        let results = self.model.evaluate(&reached.state);
        counters.tally.add_state(reached.depth, results);

        if let Some(repetitions) = &self.repetitions
            && let Some(worker) = WORKER.get()
        {
            repetitions.add(
                worker,
                self.model.forget_history(&reached.state),
                reached.depth,
            );
        }

        // All threads read the violated properties, so only a new violation may write them.
        if results.violated & !self.violated.load(Relaxed) == 0 {
            return 0;
        }
        results.violated & !self.violated.fetch_or(results.violated, Relaxed)
    }

    /// Whether the state that this thread has just visited is the first to violate some property.
    #[inline]
    fn is_at_first_violation(&self) -> bool {
        self.own_counters()
            .is_some_and(|counters| counters.first_violations.load(Relaxed) != 0)
    }
}

impl<M: Describe> Model for Instrumented<M> {
    type State = Reached<M::State>;
    type Action = M::Action;

    fn init_states(&self) -> Vec<Self::State> {
        // stateright visits an initial state once for each time that it is listed.
        self.model
            .init_states()
            .into_iter()
            .filter(|state| self.model.within_boundary(state))
            .unique()
            .map(|state| Reached {
                hash: self.hasher.hash_one(&state),
                depth: 1,
                state,
            })
            .collect()
    }

    fn actions(&self, from: &Self::State, actions: &mut Vec<M::Action>) {
        // stateright asks for the actions of a state after it has evaluated the properties.
        if self.is_at_first_violation() {
            self.has_path.store(true, SeqCst);
        }

        // stateright ignores its own time limit on one thread. So a stopped search drains its queue instead.
        let is_draining = self.stop.load(Relaxed) && self.own_counters().is_some();
        if !is_draining {
            self.model.actions(&from.state, actions);
        }
    }

    fn next_state(&self, from: &Self::State, action: M::Action) -> Option<Self::State> {
        let kind = self.model.action_kind(&action);
        let checks = self.model.checks_in(&action);
        let state = self.model.next_state(&from.state, action)?;
        if !self.model.within_boundary(&state) {
            return None;
        }

        let hash = self.hasher.hash_one(&state);
        if let Some(counters) = self.own_counters() {
            counters.tally.add_transition(kind, checks);
            if counters.is_repeated(hash) {
                return None;
            }
        }
        Some(Reached {
            state,
            hash,
            depth: from.depth + 1,
        })
    }

    fn properties(&self) -> Vec<Property<Self>> {
        // `visit` must come first, because the other reads its result.
        vec![
            Property::always("visit", Self::visit),
            Property::always(NO_FIRST_VIOLATION, |model: &Self, _| {
                !model.is_at_first_violation()
            }),
        ]
    }
}
