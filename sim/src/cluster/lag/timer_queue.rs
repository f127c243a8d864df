//! An actor's own steps to come. The cluster's queue holds one small event for each.

use crate::engine::SimTime;
use std::collections::BTreeMap;

/// Steps by time, and at equal times in the order in which they were put down.
#[derive(Clone, Debug)]
pub(crate) struct TimerQueue<S> {
    steps: BTreeMap<(SimTime, u64), S>,
    made: u64,
    /// Times of steps that the cluster's queue does not know yet.
    pub(crate) fresh: Vec<SimTime>,
}

impl<S> TimerQueue<S> {
    pub(crate) fn new() -> Self {
        TimerQueue { steps: BTreeMap::new(), made: 0, fresh: Vec::new() }
    }

    pub(crate) fn add(&mut self, at: SimTime, step: S) {
        self.made += 1;
        self.steps.insert((at, self.made), step);
        self.fresh.push(at);
    }

    /// Puts the next step off.
    pub(crate) fn postpone(&mut self, until: SimTime) {
        if let Some(step) = self.next() {
            self.add(until, step);
        }
    }

    /// Does something else in place of the next step.
    pub(crate) fn replace(&mut self, step: S) {
        if let Some(mut next) = self.steps.first_entry() {
            next.insert(step);
        }
    }

    /// The next step, left where it is.
    pub(crate) fn peek(&self) -> Option<&S> {
        self.steps.first_key_value().map(|(_, step)| step)
    }

    /// The next step, whose time has come.
    pub(crate) fn next(&mut self) -> Option<S> {
        self.steps.pop_first().map(|(_, step)| step)
    }
}
