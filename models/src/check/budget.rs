//! The limits and the progress that all phases of one search share.
//!
//! A search can have several *phases*. For example, `check isr` builds a graph, analyses it, and then runs stateright.
//! Each long loop calls [`SearchBudget::poll`], which fails after a timeout or an interrupt, or if memory runs out.

use std::cell::Cell;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Instant;

use isrlab_checker::{Describe, Limits, Paths, Report, StopReason, check_with_paths};

/// The number of steps between two readings of the clock. A larger one costs less, but notices a limit later.
const POLL_EVERY: usize = 4_096;

/// The limits of one search, and the time that it has used.
pub struct SearchBudget<'a> {
    limits: Limits,
    started: Instant,
    /// The earliest time at which the limits are checked again.
    next_poll: Cell<Instant>,
    /// Receives the largest number of states that a phase has visited.
    visited: Option<&'a AtomicU64>,
}

impl<'a> SearchBudget<'a> {
    /// Returns a budget that only the free memory limits.
    pub fn unlimited() -> Self {
        Self::new(&Limits::default(), None)
    }

    /// Starts the clock of the timeout.
    pub(crate) fn new(limits: &Limits, visited: Option<&'a AtomicU64>) -> Self {
        SearchBudget {
            limits: limits.clone(),
            started: Instant::now(),
            next_poll: Cell::new(Instant::now()),
            visited,
        }
    }

    /// Checks the limits in step 0 of the first loop, and then about every [`Limits::POLL_INTERVAL`].
    ///
    /// `step` counts the iterations of the caller's loop. The error is the limit that the search has reached.
    pub(crate) fn poll(&self, step: usize) -> Result<(), StopReason> {
        if !step.is_multiple_of(POLL_EVERY) || Instant::now() < self.next_poll.get() {
            return Ok(());
        }

        if let Some(reason) = self.limits.reached(self.started) {
            return Err(reason);
        }
        self.next_poll.set(Instant::now() + Limits::POLL_INTERVAL);
        Ok(())
    }

    /// As [`SearchBudget::poll`], and reports this many `states` as progress.
    pub(crate) fn poll_states(&self, step: usize, states: usize) -> Result<(), StopReason> {
        self.report(states as u64);
        self.poll(step)
    }

    /// Returns the limit on the states of each phase.
    pub(crate) fn max_states(&self) -> usize {
        let limit = self
            .limits
            .max_states
            .and_then(|states| states.try_into().ok());
        limit.unwrap_or(usize::MAX)
    }

    /// Searches a model with stateright, in the time that is left. See [`Limits::until_violated`].
    pub(crate) fn search<M: Describe>(
        &self,
        model: &M,
        until_violated: Vec<String>,
    ) -> (Report, Paths<M>) {
        let mut limits = self.limits.remaining(self.started);
        // The caller expects these violations, and only one thread finds their shortest paths.
        limits.threads.take_if(|_| !until_violated.is_empty());
        limits.until_violated = until_violated;
        check_with_paths(model, &limits, &mut |states| self.report(states))
    }

    /// Returns the largest number of states that a phase has reported as progress.
    pub(crate) fn visited(&self) -> u64 {
        self.visited.map_or(0, |visited| visited.load(Relaxed))
    }

    /// Publishes the progress of a phase. The number never falls when a later phase starts again from 0.
    fn report(&self, states: u64) {
        if let Some(visited) = self.visited {
            visited.fetch_max(states, Relaxed);
        }
    }
}
