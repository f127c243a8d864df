//! Checks the guarantees about the leader and the ISR in a partition's state in ZooKeeper.

use super::ZooKeeperController;
use crate::controller::kraft::PartitionState;
use crate::properties::{Checked, Property};

impl ZooKeeperController {
    /// Checks the properties of a partition's state.
    pub(crate) fn check(state: &PartitionState) -> Checked {
        let is_replica =
            |member| state.replicas.contains(member) || state.removing.contains(member);
        let mut checked = Checked::of(
            Property::IsrWithinReplicas,
            state.isr.iter().all(is_replica),
        );
        if let Some(leader) = state.leader {
            checked.record(Property::IsrContainsLeader, state.isr.contains(&leader));
        }
        checked
    }
}
