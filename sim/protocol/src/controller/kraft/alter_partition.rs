//! AlterPartition requests (`ReplicationControlManager.alterPartition`).
//!
//! A leader cannot change its ISR itself. It proposes the new ISR with the epochs that it knows. The controller
//! writes the change only if those epochs are current, and every member may be in an ISR.

use super::partition::{BrokerList, LeaderRecovery, PartitionState};
use super::{BrokerEpoch, ControllerError, KraftController};
use crate::controller::{
    ALTER_PARTITION_KIP_841, ALTER_PARTITION_WITH_EPOCHS, BrokerIndex, PartitionIndex,
};

/// One partition of an AlterPartition request (KIP-497).
#[derive(Clone, Copy, Debug)]
pub struct AlterPartitionData<'a> {
    /// Version of the request, 0 to 3; brokers of the controller's version send
    /// [`super::KraftRules::alter_partition_version`].
    pub version: u8,
    /// The broker that claims to be the leader.
    pub sender: BrokerIndex,
    /// Must be the epoch of the sender's current registration.
    pub sender_epoch: BrokerEpoch,
    /// The partition whose ISR is to change.
    pub partition: PartitionIndex,
    /// The leader epoch in the sender's metadata.
    pub leader_epoch: i32,
    /// The partition epoch that the change is based on.
    pub partition_epoch: i32,
    /// The proposed ISR.
    pub isr: &'a [IsrMember],
    /// A leader can end a recovery, but not begin one.
    pub recovery: LeaderRecovery,
}

/// A member of a proposed ISR.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IsrMember {
    /// Must be a replica of the partition.
    pub broker: BrokerIndex,
    /// The broker epoch that the leader has seen (KIP-903); `None` skips the check.
    pub epoch: Option<BrokerEpoch>,
}

impl KraftController {
    /// Applies a leader's ISR change, and returns the new state.
    ///
    /// # Errors
    /// If an epoch is stale, the sender does not lead, or the ISR is invalid or has an ineligible
    /// member. With [`ControllerError::NewLeaderElected`] the change was written nevertheless.
    pub fn alter_partition(
        &mut self,
        change: &AlterPartitionData<'_>,
    ) -> Result<&PartitionState, ControllerError> {
        let partition = change.partition;
        self.check_isr_change(change)?;

        let mut wanted = self.partition_or_error(partition)?.clone();
        wanted.isr = change.isr.iter().map(|member| member.broker).collect();
        wanted.recovery = change.recovery;
        let election = self.automatic_election(self.topic_of(partition));
        self.change_partition(partition, wanted, election)?;

        // The change can complete a reassignment that removes the sender.
        let state = self.partition_or_error(partition)?;
        if state.leader == Some(change.sender) {
            Ok(state)
        } else if change.version >= ALTER_PARTITION_KIP_841 {
            Err(ControllerError::NewLeaderElected)
        } else {
            Err(ControllerError::FencedLeaderEpoch)
        }
    }

    /// Validates a request. The order of the checks is Kafka's; it decides which error a sender sees.
    fn check_isr_change(&self, change: &AlterPartitionData<'_>) -> Result<(), ControllerError> {
        self.check_epoch(change.sender, change.sender_epoch)?;
        let Some(state) = self.partition(change.partition) else {
            let uses_topic_names = change.version < ALTER_PARTITION_KIP_841;
            return Err(if uses_topic_names {
                ControllerError::UnknownTopicOrPartition
            } else {
                ControllerError::UnknownTopicId
            });
        };

        // A sender with a newer epoch has already heard from a newer controller.
        if change.leader_epoch > state.leader_epoch
            || change.partition_epoch > state.partition_epoch
        {
            return Err(ControllerError::NotController);
        }
        if change.leader_epoch < state.leader_epoch {
            return Err(ControllerError::FencedLeaderEpoch);
        }
        if state.leader != Some(change.sender) {
            return Err(ControllerError::InvalidRequest);
        }
        if change.partition_epoch < state.partition_epoch {
            return Err(ControllerError::InvalidUpdateVersion);
        }

        let isr: BrokerList = change.isr.iter().map(|member| member.broker).collect();
        let has_duplicates = || (1..isr.len()).any(|at| isr[..at].contains(&isr[at]));
        let is_valid = isr.contains(&change.sender)
            && isr.iter().all(|member| state.replicas.contains(member))
            && !has_duplicates();
        let begins_recovery = state.recovery == LeaderRecovery::Recovered
            && change.recovery == LeaderRecovery::Recovering;
        let recovers_with_followers =
            change.recovery == LeaderRecovery::Recovering && isr.len() > 1;
        if !is_valid || begins_recovery || recovers_with_followers {
            return Err(ControllerError::InvalidRequest);
        }

        let is_eligible = |member: &IsrMember| self.is_eligible(member, change.version);
        if !change.isr.iter().all(is_eligible) {
            return Err(if change.version >= ALTER_PARTITION_KIP_841 {
                ControllerError::IneligibleReplica
            } else {
                ControllerError::OperationNotAttempted
            });
        }
        Ok(())
    }

    /// Whether a broker may be in the ISR: it is active and, from request `version` 3 on, has the
    /// broker epoch that the leader names. This is unrelated to the ELR.
    fn is_eligible(&self, member: &IsrMember, version: u8) -> bool {
        let epoch = if version >= ALTER_PARTITION_WITH_EPOCHS {
            member.epoch
        } else {
            None
        };
        self.broker(member.broker).is_some_and(|state| {
            state.is_active() && epoch.is_none_or(|epoch| epoch == state.epoch)
        })
    }
}
