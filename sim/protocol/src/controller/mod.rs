//! Controllers: the only authority on leaders, ISRs and epochs.

pub mod kraft;
pub mod zookeeper;

use super::{Offset, TimeMs};
use crate::properties::Property;
use kraft::{
    BrokerEpoch, BrokerHeartbeat, BrokerRegistration, ControllerError, ControllerSettings, HeartbeatResponse,
    IsrChange, ManualElection, MetadataRecord, PartitionState, TopicSettings,
};

/// Number of a broker, from 0 in rising order of `broker.id`. Tables are as long as the largest
/// number in use.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct BrokerId(pub u16);

/// Number of a topic, from 0 in order of creation. Not reused after deletion.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TopicIndex(pub u32);

/// Number of a partition in the whole cluster, from 0 in order of creation. Not reused after
/// deletion.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PartitionIndex(pub u32);

/// The rules of a version's controller.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ControllerRules {
    Kraft(kraft::ControllerRules),
    ZooKeeper(zookeeper::ControllerRules),
}

impl ControllerRules {
    pub const fn has_zookeeper(&self) -> bool {
        matches!(self, ControllerRules::ZooKeeper(_))
    }

    /// Version of the requests by which leaders ask for another ISR; `None` if they need not ask.
    pub const fn alter_partition_version(&self) -> Option<u8> {
        match self {
            ControllerRules::Kraft(rules) => Some(rules.alter_partition_version),
            ControllerRules::ZooKeeper(rules) => rules.alter_partition_version,
        }
    }

    /// Leaders and the controller only accept members of ISRs whose brokers are active (KIP-841, 3.3 on).
    pub const fn checks_members(&self) -> bool {
        matches!(self.alter_partition_version(), Some(2..))
    }
}

/// The controller of a cluster, of either kind. Both write the same records.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Controller {
    Kraft(kraft::Controller),
    ZooKeeper(zookeeper::Controller),
}

/// Passes a call on to the controller, whatever its kind.
macro_rules! either {
    ($self:expr, $controller:ident => $call:expr) => {
        match $self {
            Controller::Kraft($controller) => $call,
            Controller::ZooKeeper($controller) => $call,
        }
    };
}

impl Controller {
    pub fn new(rules: ControllerRules, settings: ControllerSettings) -> Self {
        match rules {
            ControllerRules::Kraft(rules) => Controller::Kraft(kraft::Controller::new(rules, settings)),
            ControllerRules::ZooKeeper(rules) => {
                Controller::ZooKeeper(zookeeper::Controller::new(rules, settings))
            }
        }
    }

    /// Creates a partition with settings of its own.
    pub fn create_partition(
        &mut self,
        replicas: &[BrokerId],
        settings: TopicSettings,
    ) -> Result<(), ControllerError> {
        match self {
            Controller::Kraft(controller) => controller.create_topic(&[replicas], settings).map(|_| ()),
            Controller::ZooKeeper(controller) => {
                controller.create_partition(replicas, settings.unclean_leader_election == Some(true));
                Ok(())
            }
        }
    }

    pub fn register_broker(
        &mut self,
        now_ms: TimeMs,
        registration: &BrokerRegistration,
    ) -> Result<BrokerEpoch, ControllerError> {
        either!(self, controller => controller.register_broker(now_ms, registration))
    }

    pub fn heartbeat(
        &mut self,
        now_ms: TimeMs,
        heartbeat: &BrokerHeartbeat,
    ) -> Result<HeartbeatResponse, ControllerError> {
        either!(self, controller => controller.heartbeat(now_ms, heartbeat))
    }

    pub fn alter_partition(&mut self, change: &IsrChange<'_>) -> Result<&PartitionState, ControllerError> {
        either!(self, controller => controller.alter_partition(change))
    }

    /// Does what is due; returns when to call again.
    pub fn run_tasks(&mut self, now_ms: TimeMs) -> Option<TimeMs> {
        either!(self, controller => controller.run_tasks(now_ms))
    }

    /// Another controller takes over.
    pub fn fail_over(&mut self, now_ms: TimeMs) {
        either!(self, controller => controller.fail_over(now_ms));
    }

    /// A controller that paused and was replaced goes on (KAFKA-2729).
    pub fn finish_after_replacement(&mut self) {
        if let Controller::ZooKeeper(controller) = self {
            controller.finish_after_replacement();
        }
    }

    /// With ZooKeeper: removes a running broker from all ISRs, and elects nobody. Returns `false` with KRaft.
    pub fn remove_from_isrs(&mut self, broker: BrokerId) -> bool {
        let Controller::ZooKeeper(controller) = self else { return false };
        controller.leave_isrs(broker);
        true
    }

    /// Moves leadership as an operator does: puts the broker first in the assignment, and then asks for
    /// a preferred election. Returns whether it became leader. A replica that is being removed does not.
    pub fn prefer_leader(&mut self, partition: PartitionIndex, leader: BrokerId) -> bool {
        if self.partition(partition).is_some_and(|state| state.removing.contains(&leader)) {
            return false;
        }
        match self {
            Controller::Kraft(controller) => {
                let Some(state) = controller.partition(partition) else { return false };
                let mut replicas = state.replicas.clone();
                replicas.sort_by_key(|replica| *replica != leader);
                let _ = controller.reassign(partition, &replicas);
                controller.elect_leader(partition, ManualElection::Preferred).is_ok()
            }
            Controller::ZooKeeper(controller) => controller.prefer_leader(partition, leader),
        }
    }

    /// Moves a partition to other brokers, as an operator asks for.
    pub fn reassign(
        &mut self,
        partition: PartitionIndex,
        replicas: &[BrokerId],
    ) -> Result<(), ControllerError> {
        either!(self, controller => controller.reassign(partition, replicas))
    }

    /// Whether it waits for the ISR of a partition that it moves, which leaders change without it.
    pub fn watches_isrs(&self) -> bool {
        matches!(self, Controller::ZooKeeper(controller) if controller.is_reassigning())
    }

    pub fn next_offset(&self) -> Offset {
        either!(self, controller => controller.next_offset())
    }

    pub fn take_records(&mut self) -> std::vec::Drain<'_, MetadataRecord> {
        either!(self, controller => controller.take_records())
    }

    pub fn partition(&self, partition: PartitionIndex) -> Option<&PartitionState> {
        either!(self, controller => controller.partition(partition))
    }

    pub fn violated_invariant(&self, partition: PartitionIndex) -> Option<Property> {
        either!(self, controller => controller.violated_invariant(partition))
    }

    /// The registration of a broker that may join ISRs and lead.
    pub fn active_epoch(&self, broker: BrokerId) -> Option<BrokerEpoch> {
        match self {
            Controller::Kraft(controller) => {
                controller.broker(broker).filter(|state| state.is_active()).map(|state| state.epoch)
            }
            Controller::ZooKeeper(controller) => controller.active_epoch(broker),
        }
    }

    /// Whether the broker gets metadata. With ZooKeeper the controller sends them to live brokers; with
    /// KRaft every broker fetches them.
    pub fn informs(&self, broker: BrokerId) -> bool {
        match self {
            Controller::Kraft(_) => true,
            Controller::ZooKeeper(controller) => controller.is_live(broker),
        }
    }
}
