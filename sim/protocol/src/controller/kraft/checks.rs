//! Checks the guarantees about the leader, the ISR and the ELR in a partition's metadata.

use super::KraftController;
use super::partition::contains_all;
use crate::controller::{BrokerIndex, PartitionIndex};
use crate::properties::{Checked, Property};

impl KraftController {
    /// Checks the properties of a partition's state.
    ///
    /// # Panics
    /// If the partition was never created.
    pub(crate) fn check(&self, partition: PartitionIndex) -> Checked {
        let entry = &self.partitions[partition];
        let state = &entry.state;
        let is_fenced =
            |member: &BrokerIndex| self.broker(*member).is_none_or(|broker| broker.fenced);

        // Without ELR the last member stays in the ISR of a leaderless partition, even if fenced.
        // With ELR it must leave, unless a cancellation has put it there (`PartitionReassignmentRevert`).
        let may_stay = !self.rules.eligible_leader_replicas || entry.has_forced_member;
        let is_last_member = may_stay && state.isr.len() == 1 && state.leader.is_none();

        let mut checked = Checked::of(
            Property::IsrWithinReplicas,
            contains_all(&state.replicas, &state.isr),
        );
        if let Some(leader) = state.leader {
            checked.record(Property::IsrContainsLeader, state.isr.contains(&leader));
        }
        if !state.elr.is_empty() {
            let overlap = state.isr.iter().any(|member| state.elr.contains(member));
            checked.record(Property::IsrAndElrApart, !overlap);
        }
        if !is_last_member {
            checked.record(Property::FencedNotInIsr, !state.isr.iter().any(is_fenced));
        }
        checked
    }
}
