//! Counts the states and transitions of a running search.

use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU32, AtomicU64};

use crate::report::SearchCounts;
use crate::{MAX_ACTION_KINDS, MAX_PROPERTIES, PropertyResults};

/// The [`SearchCounts`] of one thread. Only that thread writes them, and another reads them for progress.
#[derive(Default)]
pub(super) struct Tally {
    pub states: AtomicU64,
    depth: AtomicU32,
    taken: [AtomicU64; MAX_ACTION_KINDS],
    premises: [AtomicU64; MAX_PROPERTIES],
    violated: [AtomicU64; MAX_PROPERTIES],
    checks: AtomicU64,
}

impl Tally {
    #[inline]
    pub(super) fn add_state(&self, depth: u32, results: PropertyResults) {
        increment(&self.states);
        self.depth
            .store(depth.max(self.depth.load(Relaxed)), Relaxed);

        // The properties above the highest set bit have nothing to count.
        let used_bits = u32::BITS - (results.premises | results.violated).leading_zeros();
        for index in 0..used_bits as usize {
            if results.premise_holds(index) {
                increment(&self.premises[index]);
            }
            if results.is_violated(index) {
                increment(&self.violated[index]);
            }
        }
    }

    #[inline]
    pub(super) fn add_transition(&self, kind: usize, checks: u64) {
        increment(&self.taken[kind]);
        self.checks
            .store(self.checks.load(Relaxed) | checks, Relaxed);
    }

    /// Adds up the tallies of several threads.
    pub(super) fn total<'a>(tallies: impl Iterator<Item = &'a Tally>) -> SearchCounts {
        let add = |sums: &mut [u64], counts: &[AtomicU64]| {
            for (sum, count) in sums.iter_mut().zip(counts) {
                *sum += count.load(Relaxed);
            }
        };

        let mut total = SearchCounts::default();
        for tally in tallies {
            total.states += tally.states.load(Relaxed);
            total.depth = total.depth.max(tally.depth.load(Relaxed));
            add(&mut total.taken, &tally.taken);
            add(&mut total.premises, &tally.premises);
            add(&mut total.violated, &tally.violated);
            total.checks |= tally.checks.load(Relaxed);
        }
        total
    }
}

/// Adds 1. With one writer, this needs no locked instruction.
#[inline]
fn increment(counter: &AtomicU64) {
    counter.store(counter.load(Relaxed) + 1, Relaxed);
}
