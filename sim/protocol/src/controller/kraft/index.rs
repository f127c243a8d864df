//! Secondary indexes over the partitions (Kafka's `BrokersToIsrs` and `BrokersToElrs`).

use super::partition::PartitionState;
use super::partition_set::PartitionSet;
use crate::controller::{BrokerIndex, PartitionIndex};

/// Finds the partitions that an event affects without scanning all of them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Index {
    brokers: Vec<BrokerPartitions>,
    pub leaderless: PartitionSet,
    /// Partitions that are not led by their first replica.
    pub imbalanced: PartitionSet,
    pub reassigning: PartitionSet,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct BrokerPartitions {
    pub in_isr: PartitionSet,
    pub in_elr: PartitionSet,
    /// The number of partitions that the broker leads.
    pub leaderships: u32,
}

impl Index {
    /// Adds a broker. The other methods panic if a broker was not added.
    pub(crate) fn add_broker(&mut self, broker: BrokerIndex) {
        let count = self.brokers.len().max(broker.index() + 1);
        self.brokers.resize_with(count, BrokerPartitions::default);
    }

    /// Returns the index entry of a broker.
    pub(crate) fn of(&mut self, broker: BrokerIndex) -> &mut BrokerPartitions {
        &mut self.brokers[broker]
    }

    pub(crate) fn leads(&self, broker: BrokerIndex) -> bool {
        self.brokers[broker].leaderships > 0
    }

    pub(crate) fn update(
        &mut self,
        partition: PartitionIndex,
        old: &PartitionState,
        new: &PartitionState,
    ) {
        for &broker in old.isr.iter().chain(&new.isr) {
            self.of(broker)
                .in_isr
                .set(partition, new.isr.contains(&broker));
        }
        for &broker in old.elr.iter().chain(&new.elr) {
            self.of(broker)
                .in_elr
                .set(partition, new.elr.contains(&broker));
        }
        if let Some(leader) = old.leader {
            self.of(leader).leaderships -= 1;
        }
        if let Some(leader) = new.leader {
            self.of(leader).leaderships += 1;
        }
        self.leaderless.set(partition, new.leader.is_none());
        self.imbalanced.set(partition, !new.has_preferred_leader());
        self.reassigning.set(partition, new.is_reassigning());
    }

    /// Removes a deleted partition from the indexes. `old` is its last state.
    pub(crate) fn forget(&mut self, partition: PartitionIndex, old: &PartitionState) {
        self.update(partition, old, &PartitionState::default());
        self.leaderless.remove(partition);
    }
}
