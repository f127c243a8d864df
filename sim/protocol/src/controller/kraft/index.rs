use super::partition::PartitionState;
use super::partition_set::PartitionSet;
use crate::controller::{BrokerId, PartitionIndex};

/// Finds the partitions that an event affects without scanning all of them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Index {
    brokers: Vec<OfBroker>,
    pub leaderless: PartitionSet,
    /// Partitions that are not led by their first replica.
    pub imbalanced: PartitionSet,
    pub reassigning: PartitionSet,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct OfBroker {
    pub in_isr: PartitionSet,
    pub in_elr: PartitionSet,
    pub leaderships: u32,
}

impl Index {
    /// Adds a broker. The other methods panic if a broker was not added.
    pub fn add_broker(&mut self, broker: BrokerId) {
        let count = self.brokers.len().max(usize::from(broker.0) + 1);
        self.brokers.resize_with(count, OfBroker::default);
    }

    pub fn of(&mut self, broker: BrokerId) -> &mut OfBroker {
        &mut self.brokers[usize::from(broker.0)]
    }

    pub fn leads(&self, broker: BrokerId) -> bool {
        self.brokers[usize::from(broker.0)].leaderships > 0
    }

    pub fn update(&mut self, partition: PartitionIndex, old: &PartitionState, new: &PartitionState) {
        for broker in &old.isr {
            self.of(*broker).in_isr.set(partition, new.isr.contains(broker));
        }
        for broker in &new.isr {
            self.of(*broker).in_isr.insert(partition);
        }
        for broker in &old.elr {
            self.of(*broker).in_elr.set(partition, new.elr.contains(broker));
        }
        for broker in &new.elr {
            self.of(*broker).in_elr.insert(partition);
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

    pub fn forget(&mut self, partition: PartitionIndex, old: &PartitionState) {
        self.update(partition, old, &PartitionState::default());
        self.leaderless.remove(partition);
    }
}
