//! Derives the counts of a model [without its history](Describe::without_history) from a search with it.
//!
//! A state is a *repetition* if an earlier one differs from it only in the history. Without the repetitions and their
//! transitions, a breadth-first search visits the states of the model without history, in the same order.

use std::iter::zip;
use std::sync::{Mutex, MutexGuard};

use ahash::{HashSet, RandomState};
use itertools::Itertools;

use crate::Describe;
use crate::report::SearchCounts;
use crate::tally::Tally;

/// The number of states that are looked up together, so that the processor can overlap their cache misses.
const BATCH_STATES: usize = 256;

/// Visited states without their history, each with its depth.
type Batch<S> = Vec<(S, u32)>;

/// Finds the repetitions in one search.
pub(super) struct Repetitions<M: Describe> {
    /// The model without history.
    model: M,
    /// The states that each thread has yet to look up.
    batches: Vec<Mutex<Batch<M::State>>>,
    found: Mutex<Found>,
}

#[derive(Default)]
struct Found {
    /// The hashes of the distinct states.
    hashes: HashSet<u64>,
    /// The largest depth at which one of them was first visited.
    depth: u32,
    repetitions: Tally,
}

impl<M: Describe> Repetitions<M> {
    pub(super) fn new(model: M, threads: usize) -> Self {
        Repetitions {
            model,
            batches: (0..threads).map(|_| Mutex::default()).collect(),
            found: Mutex::default(),
        }
    }

    /// Notes a state without its history, which the thread with the index `worker` has visited.
    pub(super) fn add(&self, worker: usize, state: M::State, depth: u32) {
        let mut batch = lock(&self.batches[worker]);
        batch.push((state, depth));
        if batch.len() == BATCH_STATES {
            self.look_up(&mut batch);
        }
    }

    /// Empties a batch, and counts its repetitions.
    fn look_up(&self, batch: &mut Batch<M::State>) {
        let hasher = RandomState::with_seeds(9, 10, 11, 12);
        let found = &mut *lock(&self.found);
        let are_new = batch
            .iter()
            .map(|(state, _)| found.hashes.insert(hasher.hash_one(state)))
            .collect_vec();

        let model = &self.model;
        let mut actions = Vec::new();
        for ((state, depth), is_new) in zip(batch.drain(..), are_new) {
            if is_new {
                found.depth = found.depth.max(depth);
                continue;
            }

            found.repetitions.add_state(depth, model.evaluate(&state));
            model.actions(&state, &mut actions);
            for action in actions.drain(..) {
                let kind = model.action_kind(&action);
                if model
                    .next_state(&state, action)
                    .is_some_and(|next| model.within_boundary(&next))
                {
                    found.repetitions.add_transition(kind, 0);
                }
            }
        }
    }

    /// Takes the repetitions out of the `counts` of the search, which must have ended.
    pub(super) fn subtract_from(&self, mut counts: SearchCounts) -> SearchCounts {
        for batch in &self.batches {
            self.look_up(&mut lock(batch));
        }
        let found = lock(&self.found);

        // An interrupt can come between the visit of a state and its transitions.
        counts.combine(
            &Tally::total([&found.repetitions].into_iter()),
            u64::saturating_sub,
        );
        counts.depth = found.depth;
        counts
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().expect("no panic with this lock")
}
