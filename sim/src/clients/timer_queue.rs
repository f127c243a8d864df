//! The pending steps of a mirror or share group. The scheduler holds one small event for each.
//!
//! A step can own data, but an event of the scheduler must be `Copy`. So the step stays here. The owner of the
//! queue schedules an event for each time in `unscheduled`, and calls [`TimerQueue::next`] when one is due.

use std::collections::VecDeque;

use crate::engine::SimTime;

/// Steps in order of time, and at equal times in order of insertion.
#[derive(Clone, Debug)]
pub(crate) struct TimerQueue<S> {
    steps: VecDeque<(SimTime, S)>,
    /// The times of the steps that have no event in the scheduler yet.
    pub unscheduled: Vec<SimTime>,
}

impl<S> Default for TimerQueue<S> {
    fn default() -> Self {
        TimerQueue {
            steps: VecDeque::new(),
            unscheduled: Vec::new(),
        }
    }
}

impl<S> TimerQueue<S> {
    pub(crate) fn add(&mut self, at: SimTime, step: S) {
        let position = self.steps.partition_point(|&(other, _)| other <= at);
        self.steps.insert(position, (at, step));
        self.unscheduled.push(at);
    }

    /// Removes and returns the earliest step.
    pub(crate) fn next(&mut self) -> Option<S> {
        self.steps.pop_front().map(|(_, step)| step)
    }
}
