//! Leader elections and ISR removals (`PartitionStateMachine`, `ReplicaStateMachine`).
//!
//! Each write of the ZooKeeper controller in this file raises the leader epoch, even if only the ISR changes.
//! The *preferred* leader is the first replica. An *unclean* election chooses a replica outside the ISR.

use smallvec::smallvec;

use super::{Partition, Task, ZooKeeperController};
use crate::TimeMs;
use crate::controller::kraft::{
    BrokerList, ControllerError, LeaderRecovery, ManualElection, MetadataChange,
};
use crate::controller::{BrokerIndex, ControllerOperation, PartitionIndex};

/// The default of `leader.imbalance.per.broker.percentage`.
const IMBALANCE_PERCENT: usize = 10;

impl ZooKeeperController {
    pub(super) fn partition_indexes(&self) -> impl Iterator<Item = PartitionIndex> + use<> {
        (0..self.partitions.len() as u32).map(PartitionIndex)
    }

    /// Writes the leader and the ISR in a new leader epoch, and informs the brokers.
    pub(super) fn write(
        &mut self,
        partition: PartitionIndex,
        leader: Option<BrokerIndex>,
        isr: BrokerList,
        recovery: LeaderRecovery,
    ) {
        self.store(partition, leader, isr);

        let has_live_leader = leader.is_some_and(|leader| self.is_live(leader));
        let entry = &mut self.partitions[partition];
        entry.state.recovery = recovery;
        entry.is_written_since_failover = true;
        entry.cached_isr = None;
        if has_live_leader {
            entry.is_offline = false;
        }

        let state = entry.state.clone();
        self.log(MetadataChange::PartitionChanged(partition, state));
    }

    /// Writes the leader and the ISR to ZooKeeper in a new leader epoch, without informing brokers.
    fn store(&mut self, partition: PartitionIndex, leader: Option<BrokerIndex>, isr: BrokerList) {
        let state = &mut self.partitions[partition].state;
        state.leader = leader;
        state.isr = isr;
        state.leader_epoch += 1;
        state.partition_epoch += 1;
        self.review_reassignment(partition);
    }

    /// Whether a partition is offline, or has no live leader.
    pub(super) fn needs_leader(&self, partition: PartitionIndex) -> bool {
        let Partition {
            state, is_offline, ..
        } = &self.partitions[partition];
        *is_offline || !state.leader.is_some_and(|leader| self.is_live(leader))
    }

    /// Elects the first live member of the ISR, or else, if `allows_unclean`, the first live
    /// replica. Returns whether there was one.
    pub(super) fn elect(&mut self, partition: PartitionIndex, allows_unclean: bool) -> bool {
        let state = &self.partitions[partition].state;
        let is_live = |broker: &&BrokerIndex| self.is_live(**broker);
        let isr: BrokerList = state.isr.iter().filter(is_live).copied().collect();
        if let Some(&leader) = state.replicas.iter().find(|replica| isr.contains(replica)) {
            self.write(partition, Some(leader), isr, LeaderRecovery::Recovered);
            return true;
        }

        if allows_unclean && let Some(&leader) = state.replicas.iter().find(is_live) {
            let isr = smallvec![leader];
            self.write(partition, Some(leader), isr, LeaderRecovery::Recovering);
            return true;
        }

        self.partitions[partition].is_offline = true;
        false
    }

    /// Runs an operator's election (`KafkaController.processReplicaLeaderElection`).
    ///
    /// # Errors
    /// If the partition needs no election or has no candidate, or for an unclean election before 2.4.
    pub(crate) fn elect_leader(
        &mut self,
        partition: PartitionIndex,
        election: ManualElection,
    ) -> Result<(), ControllerError> {
        self.finish_removals();

        let state = &self.partitions[partition].state;
        let (is_elected, failure) = match election {
            ManualElection::Preferred if !state.has_preferred_leader() => {
                let preferred = state.replicas[0];
                let is_elected = self.active_epoch(preferred).is_some()
                    && self.prefer_leader(partition, preferred);
                (is_elected, ControllerError::PreferredLeaderNotAvailable)
            }
            ManualElection::Unclean if !self.rules.elects_uncleanly_on_request => {
                return Err(ControllerError::InvalidRequest);
            }
            ManualElection::Unclean if self.needs_leader(partition) => {
                // The operator's request overrides the topic's setting.
                let allows_unclean = true;
                let is_elected = self.elect(partition, allows_unclean);
                (is_elected, ControllerError::EligibleLeadersNotAvailable)
            }
            _ => return Err(ControllerError::ElectionNotNeeded),
        };
        if is_elected { Ok(()) } else { Err(failure) }
    }

    /// Removes a broker from a partition's ISR. If it leads, the partition becomes leaderless.
    pub(super) fn leave_isr(&mut self, partition: PartitionIndex, broker: BrokerIndex) {
        // The controller rereads the broker's partitions from ZooKeeper, which refreshes its cache.
        let entry = &mut self.partitions[partition];
        if entry.state.replicas.contains(&broker) {
            entry.cached_isr = None;
        }

        if let Some((leader, isr)) = self.without(partition, broker) {
            let recovery = self.partitions[partition].state.recovery;
            self.write(partition, leader, isr, recovery);
        }
    }

    /// As [`Self::leave_isr`], but the brokers ignore the change, because the controller was
    /// replaced.
    pub(super) fn leave_isr_unnoticed(&mut self, partition: PartitionIndex, broker: BrokerIndex) {
        if let Some((leader, isr)) = self.without(partition, broker) {
            self.store(partition, leader, isr);
        }
    }

    /// Returns the leader and the ISR without `broker`; `None` if it is not a member. The last member usually stays.
    fn without(
        &self,
        partition: PartitionIndex,
        broker: BrokerIndex,
    ) -> Option<(Option<BrokerIndex>, BrokerList)> {
        let Partition {
            state,
            allows_unclean,
            ..
        } = &self.partitions[partition];
        if !state.isr.contains(&broker) {
            return None;
        }

        let mut isr = state.isr.clone();
        let may_become_empty = *allows_unclean && !self.rules.keeps_last_member;
        if isr.len() > 1 || may_become_empty {
            isr.retain(|member| *member != broker);
        }
        Some((state.leader.filter(|leader| *leader != broker), isr))
    }

    /// Takes the leadership or the ISR membership from a stopping broker, if possible.
    pub(super) fn move_away(&mut self, partition: PartitionIndex, broker: BrokerIndex) {
        let state = &self.partitions[partition].state;
        if state.leader != Some(broker) {
            return self.leave_isr(partition, broker);
        }

        let isr: BrokerList = state
            .isr
            .iter()
            .copied()
            .filter(|member| self.active_epoch(*member).is_some())
            .collect();

        let order = if self.rules.shutdown_in_isr_order {
            &isr
        } else {
            &state.replicas
        };
        if let Some(&leader) = order.iter().find(|replica| isr.contains(replica)) {
            self.write(partition, Some(leader), isr, LeaderRecovery::Recovered);
        }
    }

    /// Makes a member of the ISR the preferred leader and elects it, even if it leads already.
    /// Returns whether it was elected.
    pub(crate) fn prefer_leader(&mut self, partition: PartitionIndex, leader: BrokerIndex) -> bool {
        let is_live = self.is_live(leader);
        let state = &mut self.partitions[partition].state;
        let may_lead = is_live && state.isr.contains(&leader);
        if may_lead {
            // `false` sorts first, and the other replicas keep their order.
            state.replicas.sort_by_key(|replica| *replica != leader);
            let isr = state.isr.clone();
            self.write(partition, Some(leader), isr, LeaderRecovery::Recovered);
        }
        may_lead
    }

    /// Runs preferred elections for each broker whose imbalance is above [`IMBALANCE_PERCENT`]. The
    /// imbalance is the share of its preferred partitions that it does not lead.
    pub(super) fn balance_leaders(&mut self, now_ms: TimeMs) {
        for broker in (0..self.brokers.len() as u16).map(BrokerIndex) {
            let states = self.partitions.iter().map(|partition| &partition.state);
            let preferred = states.filter(|state| state.replicas.first() == Some(&broker));
            let count = preferred.clone().count();
            let not_led = preferred
                .filter(|state| !state.has_preferred_leader())
                .count();
            if not_led * 100 > count * IMBALANCE_PERCENT {
                self.queue_task(
                    Task::Prefer(broker),
                    ControllerOperation::PreferredElection,
                    now_ms,
                );
            }
        }
    }
}
