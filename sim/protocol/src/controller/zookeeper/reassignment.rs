//! Partition reassignment (`KafkaController.onPartitionReassignment`).
//!
//! A reassignment moves a partition from its *original* replicas to the *target* replicas, in three steps:
//!
//! 1. `set_target` adds the new replicas to the assignment.
//! 2. When the target replicas are in the ISR, `switch_to_target` removes the others from the assignment.
//! 3. After [`REMOVAL_MS`], `finish_removal` removes them from the ISR too.

use super::ZooKeeperController;
use crate::TimeMs;
use crate::controller::kraft::{ControllerError, contains_all, without};
use crate::controller::{BrokerIndex, PartitionIndex};
use crate::partition_set::PartitionSet;

/// The time from removing replicas from the assignment until removing them from the ISR. It covers
/// two writes to ZooKeeper.
const REMOVAL_MS: TimeMs = TimeMs(5);

/// The partitions whose reassignment has not ended.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Reassignments {
    /// The partitions in the order of their latest requests.
    order: Vec<PartitionIndex>,
    all: PartitionSet,
    /// The partitions that do not wait for their ISR. The controller need not visit any other.
    ready: PartitionSet,
}

impl ZooKeeperController {
    /// Whether any partition has a reassignment that has not ended.
    pub(crate) fn is_reassigning(&self) -> bool {
        !self.reassigning.order.is_empty()
    }

    /// Starts to move a partition to other replicas. It keeps the old ones until all new ones are
    /// in the ISR. Before 2.4, a request for the current replicas is ignored.
    ///
    /// # Errors
    /// If the partition is unknown. From 2.4 on, if an added replica is not live. Before, if a
    /// reassignment is in progress; up to 0.10.0 also if any of `replicas` is not live.
    pub(crate) fn reassign(
        &mut self,
        partition: PartitionIndex,
        replicas: &[BrokerIndex],
    ) -> Result<(), ControllerError> {
        self.finish_removals();
        let current = self
            .partition(partition)
            .ok_or(ControllerError::UnknownTopicOrPartition)?;
        if self.reassigning.all.contains(partition) && !self.rules.replaces_reassignments {
            return Err(ControllerError::ReassignmentInProgress);
        }
        if current.replicas[..] == *replicas && !self.rules.replaces_reassignments {
            return Ok(());
        }

        let original = without(&current.replicas, &current.adding);
        let is_valid = |replica: &BrokerIndex| {
            self.is_live(*replica)
                || self.rules.assigns_dead_brokers
                || (self.rules.replaces_reassignments && original.contains(replica))
        };
        if replicas.is_empty() || !replicas.iter().all(is_valid) {
            return Err(ControllerError::InvalidReplicaAssignment);
        }

        self.set_target(partition, replicas)
    }

    /// Restores the original replicas.
    ///
    /// # Errors
    /// Before 2.4, or if no reassignment is in progress.
    pub(crate) fn cancel_reassignment(
        &mut self,
        partition: PartitionIndex,
    ) -> Result<(), ControllerError> {
        if !self.rules.replaces_reassignments {
            return Err(ControllerError::InvalidRequest);
        }

        self.finish_removals();
        let state = &self.partitions[partition].state;
        if !state.is_reassigning() {
            return Err(ControllerError::NoReassignmentInProgress);
        }
        self.set_target(partition, &without(&state.replicas, &state.adding))
    }

    /// Starts a reassignment from the original replicas (`ReplicaAssignment.reassignTo`).
    ///
    /// Replicas that only an earlier reassignment needed leave the ISR and the assignment
    /// immediately, even the leader (`KafkaController.updateCurrentReassignment`).
    ///
    /// # Errors
    /// If KAFKA-14424 is fixed, and they include the leader or the whole ISR.
    fn set_target(
        &mut self,
        partition: PartitionIndex,
        target: &[BrokerIndex],
    ) -> Result<(), ControllerError> {
        let state = &mut self.partitions[partition].state;
        let original = without(&state.replicas, &state.adding);
        let unneeded = without(&state.adding, target);
        let mut isr = without(&state.isr, &unneeded);
        let leader = state.leader.filter(|leader| !unneeded.contains(leader));

        let removes_all = isr.is_empty() && !state.isr.is_empty();
        if (removes_all || leader != state.leader) && !self.rules.removes_added_leader {
            return Err(ControllerError::InvalidReplicaAssignment);
        }
        // The last member stays in the ISR, although it is no longer a replica.
        if removes_all && let Some(&last) = state.isr.last() {
            isr.push(last);
        }

        state.adding = without(target, &original);
        state.removing = without(&original, target);
        state.replicas = target.iter().chain(&state.removing).copied().collect();
        let recovery = state.recovery;
        if !unneeded.is_empty() || self.waits_for_isr(partition) {
            self.write(partition, leader, isr, recovery);
        }

        let Reassignments { order, all, .. } = &mut self.reassigning;
        if all.contains(partition) {
            order.retain(|other| *other != partition);
        }
        order.push(partition);
        all.insert(partition);
        self.review_reassignment(partition);
        Ok(())
    }

    /// Updates [`Reassignments::ready`]. Call this after each change of a partition's replicas or ISR.
    pub(super) fn review_reassignment(&mut self, partition: PartitionIndex) {
        let is_removal_due = self.partitions[partition].isr_removal_due_ms.is_some();
        let is_ready = self.reassigning.all.contains(partition)
            && (is_removal_due || !self.waits_for_isr(partition));
        self.reassigning.ready.set(partition, is_ready);
    }

    /// Takes a `step` in each ready reassignment, in their order. The step returns whether the reassignment has ended.
    fn step_reassignments(&mut self, step: impl Fn(&mut Self, PartitionIndex) -> bool) {
        if self.reassigning.ready.is_empty() {
            return;
        }

        let mut order = std::mem::take(&mut self.reassigning.order);
        order.retain(|&partition| {
            if !self.reassigning.ready.contains(partition) {
                return true;
            }
            let has_ended = step(self, partition);
            self.reassigning.all.set(partition, !has_ended);
            self.review_reassignment(partition);
            !has_ended
        });
        self.reassigning.order = order;
    }

    /// Whether a reassignment waits for replicas to join the ISR. From 2.4 on it does not if it adds
    /// and removes none, as after a cancellation (`KafkaController.isReassignmentComplete`).
    fn waits_for_isr(&self, partition: PartitionIndex) -> bool {
        let state = &self.partitions[partition].state;
        (state.is_reassigning() || !self.rules.replaces_reassignments)
            && !contains_all(&state.isr, &without(&state.replicas, &state.removing))
    }

    /// Completes all pending removals of replicas immediately. Kafka's controller has one thread,
    /// so it finishes them before it handles the next request.
    pub(super) fn finish_removals(&mut self) {
        self.step_reassignments(|controller, partition| {
            let is_removal_due = controller.partitions[partition]
                .isr_removal_due_ms
                .is_some();
            if is_removal_due {
                controller.finish_removal(partition);
            }
            is_removal_due
        });
    }

    /// Advances all reassignments. Returns when the next removal of replicas is due.
    pub(super) fn continue_reassignments(&mut self, now_ms: TimeMs) -> Option<TimeMs> {
        self.step_reassignments(|controller, partition| {
            controller.continue_reassignment(partition, now_ms)
        });
        let ready = self.reassigning.ready.iter();
        ready
            .filter_map(|partition| self.partitions[partition].isr_removal_due_ms)
            .min()
    }

    /// Takes the next step of a reassignment if it can. Returns whether the reassignment has ended.
    fn continue_reassignment(&mut self, partition: PartitionIndex, now_ms: TimeMs) -> bool {
        let Some(due_ms) = self.partitions[partition].isr_removal_due_ms else {
            return self.switch_to_target(partition, now_ms);
        };

        let is_due = due_ms <= now_ms;
        if is_due {
            self.finish_removal(partition);
        }
        is_due
    }

    /// Makes the target replicas the assignment, unless the reassignment must wait for the ISR or for a leader.
    /// Returns whether the reassignment has ended, which it has if there was no replica to remove.
    fn switch_to_target(&mut self, partition: PartitionIndex, now_ms: TimeMs) -> bool {
        let state = &self.partitions[partition].state;
        let replicas = without(&state.replicas, &state.removing);
        let isr = state.isr.clone();

        // The current leader stays if it may.
        let may_lead = |broker: &&BrokerIndex| {
            replicas.contains(broker) && isr.contains(broker) && self.is_live(**broker)
        };
        let leader = state.leader.iter().chain(&replicas).find(may_lead).copied();
        if self.waits_for_isr(partition) || (leader.is_none() && state.is_reassigning()) {
            return false;
        }

        let entry = &mut self.partitions[partition];
        let old = entry.state.clone();
        let is_finished = old.removing.is_empty();
        if !is_finished {
            entry.isr_removal_due_ms = Some(now_ms + REMOVAL_MS);
        }
        entry.state.replicas = replicas;
        entry.added = std::mem::take(&mut entry.state.adding);
        self.write(partition, leader, isr, old.recovery);

        if let Some(is_in_sync) = self.partitions[partition].state.completes_in_sync(&old) {
            self.completed.push((partition, is_in_sync));
        }
        is_finished
    }

    /// Ends a reassignment by taking the removed replicas out of the ISR.
    fn finish_removal(&mut self, partition: PartitionIndex) {
        let entry = &mut self.partitions[partition];
        let leader = entry.state.leader;
        let isr = without(&entry.state.isr, &entry.state.removing);
        let recovery = entry.state.recovery;

        entry.isr_removal_due_ms = None;
        entry.state.removing.clear();
        self.write(partition, leader, isr, recovery);
    }
}
