//! Secondary indexes over the partitions (Kafka's `BrokersToIsrs` and `BrokersToElrs`).
//!
//! For example, fencing a broker visits only the partitions that have it in their ISR. Every change of a
//! partition's state must go through [`Index::update`].

use super::partition::PartitionState;
use crate::controller::{BrokerIndex, PartitionIndex};
use crate::partition_set::PartitionSet;

/// Finds the partitions that an event affects without scanning all of them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Index {
    brokers: Vec<BrokerPartitions>,
    pub leaderless: PartitionSet,
    /// Partitions that are not led by their first replica.
    pub imbalanced: PartitionSet,
    pub reassigning: PartitionSet,
}

/// The partitions that have one broker in their ISR, or among their eligible leader replicas (ELR).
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

    /// Whether a broker leads any partition.
    pub(crate) fn leads(&self, broker: BrokerIndex) -> bool {
        self.brokers[broker].leaderships > 0
    }

    /// Updates all indexes for a partition whose state changes from `old` to `new`.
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
        // The default state has no brokers, but counts as leaderless.
        self.update(partition, old, &PartitionState::default());
        self.leaderless.remove(partition);
    }
}
