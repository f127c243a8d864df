//! The records of the metadata log.

use super::partition::PartitionState;
use super::topic::TopicSetting;
use crate::Offset;
use crate::controller::{BrokerId, PartitionIndex, TopicIndex};

/// A record of the metadata log. Brokers act on it when they have read up to its offset.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct MetadataRecord {
    pub offset: Offset,
    pub change: MetadataChange,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum MetadataChange {
    BrokerRegistered(BrokerId),
    BrokerFenced(BrokerId),
    BrokerUnfenced(BrokerId),
    BrokerShuttingDown(BrokerId),
    BrokerUnregistered(BrokerId),
    TopicCreated(TopicIndex),
    TopicDeleted(TopicIndex),
    /// For one topic, or with `None` for the cluster default.
    SettingChanged(Option<TopicIndex>, TopicSetting),
    /// For one topic, or with `None` for all. The changed partitions follow at the same offset.
    ElrCleared(Option<TopicIndex>),
    PartitionCreated(PartitionIndex, PartitionState),
    PartitionChanged(PartitionIndex, PartitionState),
}
