//! Leader elections and ISR removals (`PartitionStateMachine`, `ReplicaStateMachine`).

use smallvec::smallvec;

use super::{Partition, Task, ZooKeeperController};
use crate::TimeMs;
use crate::controller::kraft::{
    BrokerList, ControllerError, LeaderRecovery, ManualElection, MetadataChange,
};
use crate::controller::{BrokerIndex, PartitionIndex};

/// `leader.imbalance.per.broker.percentage`.
const IMBALANCE_PERCENT: usize = 10;

impl ZooKeeperController {
    pub(super) fn partition_indexes(&self) -> impl Iterator<Item = PartitionIndex> + use<> {
        (0..self.partitions.len() as u32).map(PartitionIndex)
    }

    /// The controller writes the leader and the ISR, in a new leader epoch, and informs the brokers.
    pub(super) fn write(
        &mut self,
        partition: PartitionIndex,
        leader: Option<BrokerIndex>,
        isr: BrokerList,
        recovery: LeaderRecovery,
    ) {
        self.store(partition, leader, isr);
        let has_live_leader = leader.is_some_and(|leader| self.is_live(leader));
        let Partition {
            state,
            is_written,
            is_offline,
            cached_isr,
            ..
        } = &mut self.partitions[partition];
        state.recovery = recovery;
        *is_written = true;
        *cached_isr = None;
        *is_offline &= !has_live_leader;
        let state = state.clone();
        self.log(MetadataChange::PartitionChanged(partition, state));
    }

    /// Writes the leader and the ISR to ZooKeeper in a new leader epoch, without informing brokers.
    fn store(&mut self, partition: PartitionIndex, leader: Option<BrokerIndex>, isr: BrokerList) {
        let state = &mut self.partitions[partition].state;
        state.leader = leader;
        state.isr = isr;
        state.leader_epoch += 1;
        state.partition_epoch += 1;
    }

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
        let clean = state
            .replicas
            .iter()
            .find(|replica| isr.contains(replica))
            .copied();
        let unclean = state
            .replicas
            .iter()
            .find(is_live)
            .copied()
            .filter(|_| allows_unclean);
        match (clean, unclean) {
            (Some(leader), _) => {
                self.write(partition, Some(leader), isr, LeaderRecovery::Recovered)
            }
            (None, Some(leader)) => self.write(
                partition,
                Some(leader),
                smallvec![leader],
                LeaderRecovery::Recovering,
            ),
            (None, None) => self.partitions[partition].is_offline = true,
        }
        clean.or(unclean).is_some()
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
                (false, ControllerError::InvalidRequest)
            }
            ManualElection::Unclean if self.needs_leader(partition) => (
                self.elect(partition, true),
                ControllerError::EligibleLeadersNotAvailable,
            ),
            _ => (false, ControllerError::ElectionNotNeeded),
        };
        if is_elected { Ok(()) } else { Err(failure) }
    }

    pub(super) fn leave_isr(&mut self, partition: PartitionIndex, broker: BrokerIndex) {
        // The controller rereads the broker's partitions from ZooKeeper, which refreshes its cache.
        let Partition {
            state, cached_isr, ..
        } = &mut self.partitions[partition];
        cached_isr.take_if(|_| state.replicas.contains(&broker));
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

    /// Returns the leader and the ISR without `broker`; `None` if it is not a member.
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
        if isr.len() > 1 || (*allows_unclean && !self.rules.keeps_last_member) {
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
        let live = self.is_live(leader);
        let state = &mut self.partitions[partition].state;
        let may_lead = live && state.isr.contains(&leader);
        if may_lead {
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
            let preferred = self.partitions.iter().map(|partition| &partition.state);
            let preferred = preferred.filter(|state| state.replicas.first() == Some(&broker));
            let count = preferred.clone().count();
            let not_led = preferred.filter(|it| !it.has_preferred_leader()).count();
            if not_led * 100 > count * IMBALANCE_PERCENT {
                self.begin(Task::Prefer(broker), "preferred-election", now_ms);
            }
        }
    }
}
