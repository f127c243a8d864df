//! Measures the depth of a model on several threads.
//!
//! The threads of stateright do not wait for each other, so one can reach a state by a detour before another finds its
//! shortest path. This pass finishes each *level*, the states at one distance, before it starts the next.
//! It evaluates no property.

use std::sync::Mutex;
use std::time::Instant;

use ahash::{AHashSet, RandomState};

use crate::{Describe, Limits, release_memory};

/// The number of locks that share the visited states, so that threads rarely wait.
const SHARDS: usize = 256;

/// The fingerprints of the states that any thread has reached.
struct Visited {
    hasher: RandomState,
    shards: Vec<Mutex<AHashSet<u64>>>,
}

impl Visited {
    /// Adds a state, and returns whether it is new and within the model's boundary.
    fn admits<M: Describe>(&self, model: &M, state: &M::State) -> bool {
        let fingerprint = self.hasher.hash_one(state);
        let shard = &self.shards[fingerprint as usize % SHARDS];
        model.within_boundary(state) && shard.lock().expect("no holder panics").insert(fingerprint)
    }
}

/// Returns the number of levels; `None` if one of the `limits` is reached. Their timeout counts from `started`.
pub(crate) fn measure<M: Describe>(model: &M, limits: &Limits, started: Instant) -> Option<u32> {
    release_memory();
    let visited = Visited {
        hasher: RandomState::with_seeds(1, 2, 3, 4),
        shards: (0..SHARDS).map(|_| Mutex::default()).collect(),
    };

    // Returns the states that these are the first to reach.
    let expand = |states: &[M::State]| {
        let mut reached = Vec::new();
        let mut actions = Vec::new();
        let mut last_poll = Instant::now();
        for state in states {
            if last_poll.elapsed() >= Limits::POLL_INTERVAL {
                last_poll = Instant::now();
                if limits.reached(started).is_some() {
                    return None;
                }
            }
            model.actions(state, &mut actions);
            let successors = actions
                .drain(..)
                .filter_map(|action| model.next_state(state, action));
            reached.extend(successors.filter(|next| visited.admits(model, next)));
        }
        Some(reached)
    };

    let mut level = model.init_states();
    level.retain(|state| visited.admits(model, state));
    let mut depth = 0;
    while !level.is_empty() {
        if limits.reached(started).is_some() {
            return None;
        }
        depth += 1;

        let shares = level.chunks(level.len().div_ceil(limits.available_threads()));
        let reached: Option<Vec<_>> = std::thread::scope(|scope| {
            let threads: Vec<_> = shares.map(|share| scope.spawn(|| expand(share))).collect();
            let results = threads.into_iter().map(|thread| thread.join());
            results
                .map(|result| result.expect("the search has taken the same steps"))
                .collect()
        });
        level.clear();
        level.extend(reached?.into_iter().flatten());
    }
    Some(depth)
}
