//! Partition reassignment (`KafkaController.onPartitionReassignment`).

use super::{Partition, ZooKeeperController};
use crate::TimeMs;
use crate::controller::kraft::{ControllerError, contains_all, without};
use crate::controller::{BrokerIndex, PartitionIndex};

/// The time from removing replicas from the assignment until removing them from the ISR. It covers
/// two writes to ZooKeeper.
const REMOVAL_MS: TimeMs = TimeMs(5);

impl ZooKeeperController {
    pub(crate) fn is_reassigning(&self) -> bool {
        !self.reassigning.is_empty()
    }

    /// Starts to move a partition to other replicas. It keeps the old ones until all new ones are
    /// in the ISR.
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
        if self.reassigning.contains(&partition) && !self.rules.replaces_reassignments {
            return Err(ControllerError::ReassignmentInProgress);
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
        self.reassigning.retain(|other| *other != partition);
        self.reassigning.push(partition);
        Ok(())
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
        for partition in std::mem::take(&mut self.reassigning) {
            let is_removing = self.partitions[partition].removal_ms.is_some();
            if !(is_removing && self.continue_reassignment(partition, TimeMs::MAX)) {
                self.reassigning.push(partition);
            }
        }
    }

    /// Advances all reassignments. Returns when the next removal of replicas is due.
    pub(super) fn continue_reassignments(&mut self, now_ms: TimeMs) -> Option<TimeMs> {
        for partition in std::mem::take(&mut self.reassigning) {
            if !self.continue_reassignment(partition, now_ms) {
                self.reassigning.push(partition);
            }
        }
        let partitions = self
            .reassigning
            .iter()
            .map(|partition| &self.partitions[*partition]);
        partitions
            .filter_map(|partition| partition.removal_ms)
            .min()
    }

    /// Returns whether the reassignment has ended.
    fn continue_reassignment(&mut self, partition: PartitionIndex, now_ms: TimeMs) -> bool {
        let Partition {
            state, removal_ms, ..
        } = &self.partitions[partition];
        let recovery = state.recovery;
        if let Some(due_ms) = *removal_ms {
            let (leader, isr) = (state.leader, without(&state.isr, &state.removing));
            if due_ms <= now_ms {
                let Partition {
                    state, removal_ms, ..
                } = &mut self.partitions[partition];
                *removal_ms = None;
                state.removing.clear();
                self.write(partition, leader, isr, recovery);
            }
            return due_ms <= now_ms;
        }
        let (replicas, isr) = (without(&state.replicas, &state.removing), state.isr.clone());
        let may_lead = |broker: &&BrokerIndex| {
            replicas.contains(broker) && isr.contains(broker) && self.is_live(**broker)
        };
        let leader = state.leader.iter().chain(&replicas).find(may_lead).copied();
        if self.waits_for_isr(partition) || (leader.is_none() && state.is_reassigning()) {
            return false;
        }
        let Partition {
            state,
            removal_ms,
            added,
            ..
        } = &mut self.partitions[partition];
        let (old, is_finished) = (state.clone(), state.removing.is_empty());
        *removal_ms = (!is_finished).then_some(now_ms + REMOVAL_MS);
        state.replicas = replicas;
        *added = std::mem::take(&mut state.adding);
        self.write(partition, leader, isr, recovery);
        if let Some(is_in_sync) = self.partitions[partition].state.completes_in_sync(&old) {
            self.completed.push((partition, is_in_sync));
        }
        is_finished
    }
}
