//! Partition reassignment (`KafkaController.onPartitionReassignment`).

use super::{Controller, Partition};
use crate::TimeMs;
use crate::controller::kraft::{ControllerError, contains_all, without};
use crate::controller::{BrokerId, PartitionIndex};

/// The time from removing replicas from the assignment until removing them from the ISR. It covers
/// two writes to ZooKeeper.
const REMOVAL_MS: TimeMs = 5;

impl Controller {
    pub(crate) fn is_reassigning(&self) -> bool {
        !self.reassigning.is_empty()
    }

    /// Starts to move a partition to other replicas. It keeps the old ones until all new ones are
    /// in the ISR.
    ///
    /// # Errors
    /// If the partition is unknown, a replica is not live, or, before 2.4, a reassignment is in
    /// progress.
    pub fn reassign(
        &mut self,
        partition: PartitionIndex,
        replicas: &[BrokerId],
    ) -> Result<(), ControllerError> {
        self.finish_removals();
        let current = self
            .partition(partition)
            .ok_or(ControllerError::UnknownTopicOrPartition)?;
        if self.reassigning.contains(&partition) && !self.rules.replaces_reassignments {
            return Err(ControllerError::ReassignmentInProgress);
        }
        if replicas.is_empty() || !replicas.iter().all(|replica| self.is_live(*replica)) {
            return Err(ControllerError::InvalidReplicaAssignment);
        }
        let (removing, adding) = (
            without(&current.replicas, replicas),
            without(replicas, &current.replicas),
        );
        let (leader, isr, recovery) = (current.leader, current.isr.clone(), current.recovery);
        let waits_for_isr = !contains_all(&isr, replicas);
        let Partition {
            state, removal_ms, ..
        } = &mut self.partitions[partition];
        state.replicas = replicas.iter().chain(&removing).copied().collect();
        (state.adding, state.removing, *removal_ms) = (adding, removing, None);
        if waits_for_isr {
            self.write(partition, leader, isr, recovery);
        }
        self.reassigning.retain(|other| *other != partition);
        self.reassigning.push(partition);
        Ok(())
    }

    /// Restores the original replicas. The added ones leave the ISR and the assignment immediately
    /// (`KafkaController.updateCurrentReassignment`).
    ///
    /// Unlike KRaft, this controller does not check whether they lead or are the last ISR members.
    /// It elects another leader only when all original replicas are in the ISR.
    ///
    /// # Errors
    /// Before 2.4, or if no reassignment is in progress.
    pub fn cancel_reassignment(
        &mut self,
        partition: PartitionIndex,
    ) -> Result<(), ControllerError> {
        if !self.rules.replaces_reassignments {
            return Err(ControllerError::InvalidRequest);
        }
        self.finish_removals();
        let state = &mut self.partitions[partition].state;
        if !state.is_reassigning() {
            return Err(ControllerError::NoReassignmentInProgress);
        }
        let added = std::mem::take(&mut state.adding);
        state.replicas = without(&state.replicas, &added);
        state.removing.clear();
        let mut isr = without(&state.isr, &added);
        if isr.is_empty() {
            isr.extend(state.isr.last().copied());
        }
        let (leader, recovery) = (
            state.leader.filter(|leader| !added.contains(leader)),
            state.recovery,
        );
        self.write(partition, leader, isr, recovery);
        Ok(())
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
        let may_lead = |broker: &&BrokerId| replicas.contains(broker) && self.is_live(**broker);
        let leader = state.leader.iter().chain(&replicas).find(may_lead).copied();
        if leader.is_none() || !contains_all(&isr, &replicas) {
            return false;
        }
        let Partition {
            state, removal_ms, ..
        } = &mut self.partitions[partition];
        let is_finished = state.removing.is_empty();
        *removal_ms = (!is_finished).then_some(now_ms + REMOVAL_MS);
        state.replicas = replicas;
        state.adding.clear();
        self.write(partition, leader, isr, recovery);
        is_finished
    }
}
