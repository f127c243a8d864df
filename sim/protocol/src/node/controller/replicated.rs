//! The controller of a quorum of voters: it commits first, and decides afterwards.
//!
//! There is one state of the metadata, which never goes back. So the caller keeps each input until the voters have
//! committed an entry for it, and only then passes it here, with the time at which it arrived. A real controller
//! decides immediately, and holds back the result for the same time. An input that is never committed has no effect.

use super::{BACKGROUND, ControllerNode, Phase};
use crate::controller::{BrokerIndex, Controller};
use crate::node::{Body, Context, Message};
use crate::time::SimTime;
use crate::{Offset, TimeMs};

impl ControllerNode {
    /// Lets voters replicate the decisions from now on. Each broker has seen the commit of the metadata so far.
    pub fn replicate(&mut self) {
        self.is_replicated = true;
        for subscriber in &mut self.subscribers {
            subscriber.committed = self.state.next_offset() - 1;
        }
    }

    /// Returns when the background tasks are due next.
    pub fn tasks_due(&self) -> Option<SimTime> {
        self.tasks_at
    }

    /// Returns the latest time up to `now` by which no background task waits for a voter or for its commit.
    pub fn decided_until(&self, now: SimTime) -> SimTime {
        let due = self.tasks_at.filter(|_| self.is_replicated);
        due.map_or(now, |due| due.min(now))
    }

    /// Whether a `request` may change the metadata. With `None`, whether the tasks that are due at the time `at` may.
    pub fn may_write(&self, request: Option<&Body>, at: SimTime) -> bool {
        match (&self.state, request) {
            (Controller::Kraft(state), Some(Body::Heartbeat { heartbeat, .. })) => {
                state.changes_phase(heartbeat)
            }
            (Controller::Kraft(state), None) => state.has_due_work(TimeMs::from(at)),
            _ => true,
        }
    }

    /// Lets a new leader decide the inputs that its predecessor has appended, before it takes over.
    pub fn reopen(&mut self) {
        self.phase = Phase::Active;
    }

    /// Decides a request that arrived at the time `at`, and returns its response.
    pub fn decide(
        &mut self,
        broker: BrokerIndex,
        request: Message,
        at: SimTime,
        cx: &mut Context<'_>,
    ) -> Option<Body> {
        let (response, author) = self.answer(broker, request, at, cx)?;
        self.publish_and_run_tasks(author, at, cx);
        Some(response)
    }

    /// Runs the background tasks that were due at the time `at`.
    pub fn decide_tasks(&mut self, at: SimTime, cx: &mut Context<'_>) {
        self.tasks_at = None;
        self.publish_and_run_tasks(BACKGROUND, at, cx);
    }

    /// Returns the last metadata offset whose commit a broker has seen.
    pub fn committed_on(&self, broker: BrokerIndex) -> Offset {
        self.subscribers[broker].committed
    }

    /// Lets a broker get the metadata up to `offset`, whose commit its replica has seen.
    pub fn commit_on(&mut self, broker: BrokerIndex, offset: Offset, cx: &mut Context<'_>) {
        self.subscribers[broker].committed = offset;
        self.answer_metadata_fetch(broker, cx);
    }
}
