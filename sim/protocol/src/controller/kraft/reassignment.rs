//! Moves partitions to other brokers (KIP-455).
//!
//! For example, a partition moves from brokers {1, 2} to {2, 3}. Meanwhile it has all three replicas, with 3 in
//! `adding` and 1 in `removing`. `partition.rs` ends the reassignment when the required replicas are in the ISR.

use super::partition::{BrokerList, Election, without};
use super::{ControllerError, KraftController};
use crate::controller::{BrokerIndex, PartitionIndex};

impl KraftController {
    /// Starts to move a partition to other replicas. It keeps the old ones until the new ones have
    /// joined the ISR.
    ///
    /// # Errors
    /// If the partition is unknown, or `replicas` is empty, has duplicates or has an unregistered
    /// broker.
    pub fn reassign(
        &mut self,
        partition: PartitionIndex,
        replicas: &[BrokerIndex],
    ) -> Result<(), ControllerError> {
        let state = self.partition_or_error(partition)?;
        self.check_assignment(replicas)?;

        let mut wanted = state.clone();
        let mut removing = without(&state.replicas, replicas);
        let keeps_lists = self.rules.keeps_replaced_lists;
        let mut adding = without(replicas, &state.replicas);
        if !keeps_lists {
            // The lists stay disjoint, because their lengths decide whether the reassignment shrinks the partition.
            adding.extend(without(&state.adding, &removing));
        }
        removing.sort_unstable();
        adding.sort_unstable();

        wanted.replicas = replicas.iter().chain(&removing).copied().collect();
        // With the defect `stuck-reassignment`, an empty list does not replace that of an earlier reassignment.
        if !(keeps_lists && removing.is_empty()) {
            wanted.removing = removing;
        }
        if !(keeps_lists && adding.is_empty()) {
            wanted.adding = adding;
        }

        // This fails if an added broker is elected, because an earlier reassignment left it in the ELR.
        // Kafka catches the exceptions of a reassignment, so that is no fault.
        self.change_partition(partition, wanted, Election::Online)?;
        Ok(())
    }

    /// Restores the replicas that a partition had before its reassignment.
    ///
    /// # Errors
    /// If there is no reassignment, or the ISR would become empty and unclean elections are off.
    pub fn cancel_reassignment(
        &mut self,
        partition: PartitionIndex,
    ) -> Result<(), ControllerError> {
        let state = self.partition_or_error(partition)?;
        if !state.is_reassigning() {
            return Err(ControllerError::NoReassignmentInProgress);
        }

        let election = self.automatic_election(self.topic_of(partition));
        let mut wanted = state.clone();
        wanted.replicas = without(&state.replicas, &state.adding);
        wanted.isr = without(&state.isr, &state.adding);
        wanted.adding.clear();
        wanted.removing.clear();

        // No original replica is in sync, so the cancellation amounts to an unclean election.
        let is_forced = wanted.isr.is_empty();
        if is_forced {
            match wanted.replicas.first() {
                Some(&first) if election == Election::Unclean => wanted.isr.push(first),
                _ => return Err(ControllerError::InvalidReplicaAssignment),
            }
        }

        self.change_partition(partition, wanted, election)?;

        let entry = &mut self.partitions[partition];
        // The check must not trust the refusal above: a member that a clean cancellation forced is a violation.
        let was_allowed = election == Election::Unclean;
        entry.has_forced_member |= is_forced && was_allowed && entry.state.leader.is_none();
        Ok(())
    }

    /// Returns the partitions whose reassignment has not ended.
    pub fn reassigning(&self) -> impl Iterator<Item = PartitionIndex> {
        self.index.reassigning.iter()
    }

    /// Checks that `replicas` is not empty, has no duplicates, and has only registered brokers.
    pub(super) fn check_assignment(&self, replicas: &[BrokerIndex]) -> Result<(), ControllerError> {
        let mut sorted: BrokerList = replicas.into();
        sorted.sort_unstable();
        sorted.dedup();
        let is_valid = !replicas.is_empty()
            && sorted.len() == replicas.len()
            && sorted.iter().all(|broker| self.broker(*broker).is_some());
        if is_valid {
            Ok(())
        } else {
            Err(ControllerError::InvalidReplicaAssignment)
        }
    }
}
