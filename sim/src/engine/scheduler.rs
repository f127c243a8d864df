//! The virtual clock and the queue of future events.

use std::cmp::Ordering;
use std::collections::BinaryHeap;

use super::SimTime;

/// The most events in [`Scheduler::soon`].
const SOON_MAX: usize = 64;

/// A virtual clock and a queue of pending events.
///
/// Events are small values, not closures. The owner pops one, which advances the clock, and handles
/// it. Events at equal times run in the order in which they were scheduled.
#[derive(Clone, Debug)]
pub struct Scheduler<E> {
    now: SimTime,
    /// The number of events scheduled so far. It gives each event its sequence number.
    scheduled: u64,
    /// The earliest events, sorted so that the next one is last. Most events are due before nearly
    /// all others. They are inserted near the end here; in a heap they would pass every level twice.
    soon: Vec<Entry<E>>,
    /// The other events. Each runs after all of `soon`.
    later: BinaryHeap<Entry<E>>,
}

/// The greatest entry is the one that runs first.
#[derive(Clone, Debug)]
struct Entry<E> {
    at: SimTime,
    sequence: u64,
    event: E,
}

impl<E> Entry<E> {
    /// Packs time and sequence number, so that a comparison needs no branch.
    fn key(&self) -> u128 {
        u128::from(self.at.as_nanos()) << 64 | u128::from(self.sequence)
    }
}

impl<E> Ord for Entry<E> {
    fn cmp(&self, other: &Self) -> Ordering {
        other.key().cmp(&self.key())
    }
}

impl<E> PartialOrd for Entry<E> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl<E> PartialEq for Entry<E> {
    fn eq(&self, other: &Self) -> bool {
        self.key() == other.key()
    }
}

impl<E> Eq for Entry<E> {}

impl<E> Default for Scheduler<E> {
    fn default() -> Self {
        Scheduler {
            now: SimTime::ZERO,
            scheduled: 0,
            soon: Vec::new(),
            later: BinaryHeap::new(),
        }
    }
}

impl<E> Scheduler<E> {
    /// The time of the last event that was popped.
    pub fn now(&self) -> SimTime {
        self.now
    }

    /// The number of events in the queue.
    pub fn pending(&self) -> usize {
        self.soon.len() + self.later.len()
    }

    /// Adds an event. It runs after those that already have the time `at`.
    ///
    /// # Panics
    /// If `at` is before now.
    pub fn schedule(&mut self, at: SimTime, event: E) {
        assert!(
            at >= self.now,
            "an event was scheduled at {at}, but it is already {}",
            self.now
        );
        self.scheduled += 1;
        let entry = Entry {
            at,
            sequence: self.scheduled,
            event,
        };
        if self.later.peek().is_some_and(|first| first.at <= at) {
            return self.later.push(entry);
        }
        let successor = self.soon.iter().rposition(|other| other.at > at);
        self.soon
            .insert(successor.map_or(0, |index| index + 1), entry);
        if self.soon.len() > SOON_MAX {
            self.later.push(self.soon.remove(0));
        }
    }

    /// Takes the next event and moves the clock to its time. Returns `None` and keeps the clock if
    /// there is no event up to and including `limit`.
    #[inline]
    pub fn pop_before(&mut self, limit: SimTime) -> Option<E> {
        if self.soon.is_empty() {
            self.refill();
        }
        let entry = self.soon.pop_if(|entry| entry.at <= limit)?;
        self.now = entry.at;
        Some(entry.event)
    }

    /// Fills half of the empty `soon` from `later`.
    #[inline(never)]
    fn refill(&mut self) {
        let earliest = std::iter::from_fn(|| self.later.pop());
        self.soon.extend(earliest.take(SOON_MAX / 2));
        self.soon.reverse();
    }
}
