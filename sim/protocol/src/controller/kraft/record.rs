//! The records of the metadata log, through which the controller's decisions reach the brokers.
//!
//! The ZooKeeper controller has no such log, but describes its decisions with the same records.

use super::partition::PartitionState;
use crate::Offset;
use crate::controller::{BrokerIndex, ControllerOperation, PartitionIndex, TopicIndex};

/// A record of the metadata log. Brokers act on it when they have read up to its offset.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct MetadataRecord {
    /// The record's position in the metadata log, from 1.
    pub offset: Offset,
    /// The controller's decision.
    pub change: MetadataChange,
    /// The controller's own task that wrote the record; `None` for a request.
    pub(crate) task: Option<ControllerOperation>,
}

/// Sets the task of the records that have none.
pub(crate) fn label(records: &mut [MetadataRecord], task: ControllerOperation) {
    for record in records {
        record.task.get_or_insert(task);
    }
}

/// The content of a [`MetadataRecord`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum MetadataChange {
    /// A process has registered. A new one starts fenced.
    BrokerRegistered(BrokerIndex),
    /// The broker may no longer lead or join ISRs.
    BrokerFenced(BrokerIndex),
    /// The broker may lead and join ISRs.
    BrokerUnfenced(BrokerIndex),
    /// The broker has begun a controlled shutdown.
    BrokerShuttingDown(BrokerIndex),
    /// An operator has removed the broker.
    BrokerUnregistered(BrokerIndex),
    /// A topic was created. Its settings and partitions follow in later records.
    TopicCreated(TopicIndex),
    /// A topic was deleted with its partitions, which get no records of their own.
    TopicDeleted(TopicIndex),
    /// A setting has changed for one topic or, with `None`, in the cluster's defaults.
    SettingChanged(Option<TopicIndex>, TopicSetting),
    /// The eligible leader replicas were cleared for one topic or, with `None`, for all.
    /// The changed partitions follow at the same offset.
    ElrCleared(Option<TopicIndex>),
    /// A partition was created with this state, in which both epochs are 0.
    PartitionCreated(PartitionIndex, PartitionState),
    /// A partition has changed. The record has the whole new state, unlike Kafka's `PartitionChangeRecord`.
    PartitionChanged(PartitionIndex, PartitionState),
}

/// One setting and its new value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum TopicSetting {
    /// `min.insync.replicas`; `None` restores the default.
    MinInsyncReplicas(Option<u32>),
    /// `unclean.leader.election.enable`; `None` restores the default.
    UncleanLeaderElection(Option<bool>),
}
