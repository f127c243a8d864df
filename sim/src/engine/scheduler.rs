//! The clock and what is to happen: schedule and pop.

use super::queue::EventQueue;
use super::time::{SimDuration, SimTime};

/// A virtual clock with the events that are to come.
///
/// Events are small values that say what happens, not closures; the owner of the
/// scheduler pops one and acts on it. Popping an event moves the clock to it.
#[derive(Clone, Debug)]
pub struct Scheduler<E> {
    now: SimTime,
    queue: EventQueue<E>,
}

impl<E: Copy> Default for Scheduler<E> {
    fn default() -> Self {
        Self::new()
    }
}

impl<E: Copy> Scheduler<E> {
    /// A clock at 0 and nothing to come.
    pub fn new() -> Self {
        Self { now: SimTime::ZERO, queue: EventQueue::new() }
    }

    /// The time of the last event popped.
    #[inline]
    pub fn now(&self) -> SimTime {
        self.now
    }

    /// The number of events that are still to come.
    #[inline]
    pub fn pending(&self) -> usize {
        self.queue.len()
    }

    /// Schedules an event. At equal times events run in the order scheduled.
    ///
    /// Panics if `at` is before now, which is an error of the caller that no
    /// run should go on with.
    // Not inlined, so that the event arrives in one register. If it were stored field by field, the
    // processor would stall when it is read as a whole.
    #[inline(never)]
    pub fn schedule(&mut self, at: SimTime, event: E) {
        if at < self.now {
            past(at, self.now);
        }
        self.queue.push(at, event);
    }

    /// Schedules an event `delay` from now.
    #[inline]
    pub fn schedule_in(&mut self, delay: SimDuration, event: E) {
        self.schedule(self.now + delay, event);
    }

    /// Takes the next event and moves the clock to its time.
    #[inline]
    pub fn pop(&mut self) -> Option<E> {
        self.pop_before(SimTime::MAX).copied()
    }

    /// Takes the next event unless it is later than `limit`, in which case it
    /// stays and the clock with it. An event exactly at `limit` is taken.
    // A reference, because the compiler takes an `Option<E>` apart byte by byte.
    #[inline]
    pub fn pop_before(&mut self, limit: SimTime) -> Option<&E> {
        let (time, event) = self.queue.pop_before(limit)?;
        self.now = time;
        Some(event)
    }
}

#[cold]
#[inline(never)]
fn past(at: SimTime, now: SimTime) -> ! {
    panic!("an event was scheduled at {at}, but it is already {now}");
}
