//! Reports the directory of a new disk to the controller (`AssignmentsManager`, Kafka 3.7 and later).
//!
//! A broker compares its directory with the metadata of each replica. It queues the partitions that differ, waits
//! briefly for more, and sends them in one AssignReplicasToDirs request. It repeats a failed request after a backoff.
//!
//! Meanwhile the broker completes its start, and asks to be unfenced. That usually comes first, and the controller
//! then cannot elect the broker yet. After a *slow start* the report comes first, and the empty replica can be elected.

use std::collections::{BTreeMap, BTreeSet};

use super::{Broker, BrokerTimer};
use crate::controller::PartitionIndex;
use crate::controller::kraft::{
    AssignReplicasToDirs, AssignmentRule, ControllerError, DirectoryId, PartitionState, SenderEpoch,
};
use crate::node::{Body, Context};
use crate::time::SimDuration;

/// The wait before every request in Kafka 3.7 and 3.8 (`DISPATCH_INTERVAL_NS`).
const DISPATCH_INTERVAL: SimDuration = SimDuration::from_millis(500);
/// The backoff before it doubles for each failure. From Kafka 3.9 on, it is also the wait before a first attempt.
const FIRST_BACKOFF: SimDuration = SimDuration::from_millis(100);
/// The longest backoff from Kafka 3.9 on. Earlier versions pass their limit in the wrong unit, and so have none.
const BACKOFF_MAX: SimDuration = SimDuration::from_secs(10);
/// The most doublings of the backoff. It then lasts for more than a day.
const FAILURES_MAX: u32 = 20;

/// The progress of the next request.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
enum Dispatch {
    #[default]
    Idle,
    Scheduled,
    InFlight,
}

/// The reports that a process still has to make.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Assignments {
    /// The directory in the metadata of each replica for which it is wrong. Only a change causes another report.
    stale_directories: BTreeMap<PartitionIndex, DirectoryId>,
    /// The partitions of the next request.
    queued: BTreeSet<PartitionIndex>,
    dispatch: Dispatch,
    /// Consecutive refused requests. Sets the backoff.
    failures: u32,
    /// The process has a slow start, and has not asked to be unfenced yet.
    pub is_start_slow: bool,
}

impl Assignments {
    /// Returns the timer for the next request, if one is scheduled.
    pub(crate) fn awaited_timer(&self) -> Option<BrokerTimer> {
        (self.dispatch == Dispatch::Scheduled).then_some(BrokerTimer::AssignReplicas)
    }

    /// Resets what only affects timing, for [`Broker::normalise`].
    pub(crate) fn normalise(&mut self) {
        self.failures = 0;
    }

    /// Whether a broker that has its roles is still starting. A slow start ends when the first report is sent, or
    /// immediately if there is nothing to report.
    pub(super) fn delays_unfencing(&mut self) -> bool {
        self.is_start_slow &= self.dispatch == Dispatch::Scheduled && self.failures == 0;
        self.is_start_slow
    }

    /// Returns the wait before the next request.
    fn delay(&self, rule: AssignmentRule) -> SimDuration {
        let backoff = FIRST_BACKOFF * (1 << self.failures);
        match rule {
            AssignmentRule::EpochOfProcess if self.failures == 0 => DISPATCH_INTERVAL,
            AssignmentRule::EpochOfProcess => DISPATCH_INTERVAL + backoff,
            AssignmentRule::EpochInMetadata => backoff.min(BACKOFF_MAX),
        }
    }
}

impl Broker {
    /// Gives the broker the directory of a freshly formatted disk, if its version has directory ids.
    pub(super) fn format_directory(&mut self, cx: &Context<'_>) {
        self.knows_producers = false;
        if cx.config.profile.controller.assignment_rule().is_some() {
            self.directory.0 += 1;
        }
    }

    /// Queues a report if `state` has another directory for this broker's replica
    /// (`ReplicaManager.maybeUpdateTopicAssignment`).
    pub(super) fn check_directory(
        &mut self,
        partition: PartitionIndex,
        state: &PartitionState,
        cx: &mut Context<'_>,
    ) {
        let assignments = &mut self.process.assignments;
        let stored = state.directories.of(self.id);
        if stored == self.directory || !state.replicas.contains(&self.id) {
            assignments.stale_directories.remove(&partition);
            return;
        }

        let previous = assignments.stale_directories.insert(partition, stored);
        if previous != Some(stored) {
            assignments.queued.insert(partition);
            self.schedule_assignments(cx);
        }
    }

    /// Sets the timer for a request, unless nothing is queued, or a request is scheduled or in flight.
    fn schedule_assignments(&mut self, cx: &mut Context<'_>) {
        let assignments = &mut self.process.assignments;
        if let Some(rule) = cx.config.profile.controller.assignment_rule()
            && assignments.dispatch == Dispatch::Idle
            && !assignments.queued.is_empty()
        {
            assignments.dispatch = Dispatch::Scheduled;
            let at = cx.now + assignments.delay(rule);
            self.set_timer(at, BrokerTimer::AssignReplicas, cx);
        }
    }

    /// Sends the queued partitions to the controller.
    pub(super) fn send_assignments(&mut self, cx: &mut Context<'_>) {
        let process = &mut self.process;
        let epoch = match cx.config.profile.controller.assignment_rule() {
            Some(AssignmentRule::EpochInMetadata) => {
                SenderEpoch::InMetadata(process.metadata.offset())
            }
            _ => SenderEpoch::OfProcess(process.lifecycle.epoch),
        };

        process.assignments.dispatch = Dispatch::InFlight;
        let queued = std::mem::take(&mut process.assignments.queued);
        let request = AssignReplicasToDirs {
            broker: self.id,
            epoch,
            directory: self.directory,
            partitions: queued.into_iter().collect(),
        };
        self.send_to_controller(Body::AssignReplicasToDirs(Box::new(request)), cx);
    }

    /// Handles the response for these `partitions`. After an error they are queued again.
    pub(super) fn on_assigned(
        &mut self,
        partitions: Vec<PartitionIndex>,
        response: Result<(), ControllerError>,
        cx: &mut Context<'_>,
    ) {
        let assignments = &mut self.process.assignments;
        assignments.dispatch = Dispatch::Idle;
        match response {
            Ok(()) => assignments.failures = 0,
            // The channel to the controller repeats this request itself, so the backoff does not grow.
            Err(ControllerError::NotController) => assignments.queued.extend(partitions),
            Err(_) => {
                assignments.failures = FAILURES_MAX.min(assignments.failures + 1);
                assignments.queued.extend(partitions);
            }
        }
        self.schedule_assignments(cx);
    }
}
