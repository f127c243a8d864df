//! Topics and their settings (`ReplicationControlManager`, `ConfigurationControlManager`).
//!
//! An *assignment* is the ordered list of a partition's replicas. The *ELR* is its set of eligible leader
//! replicas (KIP-966). The ELR depends on `min.insync.replicas`, so a change of that setting can clear it.

use super::{
    ControllerError, KraftController, MetadataChange, Partition, PartitionState, TopicSetting,
};
use crate::controller::{BrokerIndex, PartitionIndex, TopicIndex};

/// The topic settings that the controller uses. `None` selects the cluster default.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct TopicSettings {
    /// `min.insync.replicas`, 1 by default.
    pub min_insync_replicas: Option<u32>,
    /// `unclean.leader.election.enable`, false by default.
    pub unclean_leader_election: Option<bool>,
}

impl TopicSettings {
    /// Applies a setting. Returns whether the value changed.
    fn change(&mut self, setting: TopicSetting) -> bool {
        let before = *self;
        match setting {
            TopicSetting::MinInsyncReplicas(value) => self.min_insync_replicas = value,
            TopicSetting::UncleanLeaderElection(value) => self.unclean_leader_election = value,
        }
        *self != before
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Topic {
    /// The topic's partitions in order; empty after its deletion.
    pub partitions: Vec<PartitionIndex>,
    pub settings: TopicSettings,
}

impl KraftController {
    /// Creates a topic with one partition per assignment.
    ///
    /// # Errors
    /// If there is no assignment, or one is invalid, has no active broker or differs in length.
    pub fn create_topic(
        &mut self,
        assignments: &[&[BrokerIndex]],
        settings: TopicSettings,
    ) -> Result<TopicIndex, ControllerError> {
        let Some(first) = assignments.first() else {
            return Err(ControllerError::InvalidPartitions);
        };
        let states = self.new_partitions(assignments, first.len())?;

        let topic = TopicIndex(self.topics.len() as u32);
        self.topics.push(Topic::default());
        self.log(MetadataChange::TopicCreated(topic));

        let min_isr = TopicSetting::MinInsyncReplicas(settings.min_insync_replicas);
        let unclean = TopicSetting::UncleanLeaderElection(settings.unclean_leader_election);
        let clears_elr = self.write_setting(Some(topic), min_isr);
        self.write_setting(Some(topic), unclean);
        if clears_elr {
            // The topic has no partitions yet.
            self.log(MetadataChange::ElrCleared(Some(topic)));
        }

        self.add_partitions(topic, states);
        Ok(topic)
    }

    /// Raises the number of a topic's partitions to `count`, with one assignment for each new one.
    ///
    /// # Errors
    /// If the topic is unknown, `count` is no increase, or an assignment is missing or invalid.
    pub fn create_partitions(
        &mut self,
        topic: TopicIndex,
        count: usize,
        assignments: &[&[BrokerIndex]],
    ) -> Result<(), ControllerError> {
        let existing = self.partitions_of(topic);
        if existing.is_empty() {
            return Err(ControllerError::UnknownTopicOrPartition);
        }
        if count <= existing.len() {
            return Err(ControllerError::InvalidPartitions);
        }
        if assignments.len() != count - existing.len() {
            return Err(ControllerError::InvalidReplicaAssignment);
        }

        let template = existing[first_in_hash_order(existing.len())];
        let replication_factor = self.partition_or_error(template)?.replicas.len();
        let states = self.new_partitions(assignments, replication_factor)?;
        self.add_partitions(topic, states);
        Ok(())
    }

    /// Deletes a topic and its partitions.
    ///
    /// # Errors
    /// [`ControllerError::UnknownTopicId`].
    pub fn delete_topic(&mut self, topic: TopicIndex) -> Result<(), ControllerError> {
        if self.partitions_of(topic).is_empty() {
            return Err(ControllerError::UnknownTopicId);
        }

        for partition in std::mem::take(&mut self.topics[topic].partitions) {
            let state = std::mem::take(&mut self.partitions[partition].state);
            self.index.forget(partition, &state);
        }
        self.log(MetadataChange::TopicDeleted(topic));
        Ok(())
    }

    /// Changes a setting of one topic or, with `None`, the default of the cluster. In some versions a new
    /// `min.insync.replicas` clears the ELRs. Other effects follow at the next change of a partition.
    ///
    /// # Panics
    /// If the topic was never created.
    pub fn change_setting(&mut self, topic: Option<TopicIndex>, setting: TopicSetting) {
        let clears_elr = self.write_setting(topic, setting);
        if clears_elr {
            self.clear_elr(topic);
        }
    }

    /// Stores and logs a setting. Returns whether the affected ELRs must be cleared.
    fn write_setting(&mut self, topic: Option<TopicIndex>, setting: TopicSetting) -> bool {
        let settings = match topic {
            Some(topic) => &mut self.topics[topic].settings,
            None => &mut self.topic_defaults,
        };
        let has_changed = settings.change(setting);
        // Kafka writes a default again even if it is the same.
        if !has_changed && topic.is_some() {
            return false;
        }

        self.log(MetadataChange::SettingChanged(topic, setting));
        self.rules.eligible_leader_replicas
            && self.rules.min_isr_change_clears_elr
            && matches!(setting, TopicSetting::MinInsyncReplicas(_))
    }

    /// Clears the ELRs of one topic or, with `None`, of all topics.
    fn clear_elr(&mut self, topic: Option<TopicIndex>) {
        let offset = self.next_offset;
        self.log(MetadataChange::ElrCleared(topic));

        for index in (0..self.partitions.len() as u32).map(PartitionIndex) {
            let own_topic = self.topic_of(index);
            if topic.is_some_and(|topic| topic != own_topic) {
                continue;
            }
            let Some(old) = self.partition(index).cloned() else {
                continue;
            };

            let mut new = old.clone();
            if self.rules.clears_elr_below_min_isr
                || new.isr.len() >= self.min_isr(own_topic, index)
            {
                new.elr.clear();
                new.last_known_leader = Default::default();
            }
            if new == old && !self.rules.min_isr_change_fences_leaders {
                continue;
            }

            // The changes share the offset of `ElrCleared`, whereas `write` would give each its own.
            new.partition_epoch += 1;
            self.index.update(index, &old, &new);
            self.partitions[index].state = new.clone();
            let change = MetadataChange::PartitionChanged(index, new);
            self.records.push(super::MetadataRecord {
                offset,
                change,
                task: None,
            });
        }
    }

    /// Makes the replicas of partition `by` cap the `min.insync.replicas` that the ELR of `partition` uses.
    pub(crate) fn cap_min_isr(&mut self, partition: PartitionIndex, by: PartitionIndex) {
        self.partitions[partition].capped_by = by;
    }

    /// Returns a topic's `min.insync.replicas`, capped at the number of replicas of the partition `capped_by`.
    pub(super) fn min_isr(&self, topic: TopicIndex, capped_by: PartitionIndex) -> usize {
        let topic = self.topic(topic);
        let wanted = topic
            .settings
            .min_insync_replicas
            .or(self.topic_defaults.min_insync_replicas);
        let replicas = self.partitions[capped_by].state.replicas.len();
        replicas.min(wanted.unwrap_or(1) as usize)
    }

    /// Validates assignments, and returns the first state of each partition. The active replicas form the ISR,
    /// and the first of them leads.
    fn new_partitions(
        &self,
        assignments: &[&[BrokerIndex]],
        replication_factor: usize,
    ) -> Result<Vec<PartitionState>, ControllerError> {
        let new_partition = |replicas: &&[BrokerIndex]| {
            self.check_assignment(replicas)?;
            let mut state = PartitionState {
                replicas: (*replicas).into(),
                isr: replicas
                    .iter()
                    .copied()
                    .filter(|broker| self.is_active(*broker))
                    .collect(),
                ..PartitionState::default()
            };
            self.place_replicas(&mut state, &[]);

            match state.isr.first() {
                Some(leader) if replicas.len() == replication_factor => Ok(PartitionState {
                    leader: Some(*leader),
                    ..state
                }),
                _ => Err(ControllerError::InvalidReplicaAssignment),
            }
        };
        assignments.iter().map(new_partition).collect()
    }

    /// Stores and logs new partitions of a topic.
    fn add_partitions(&mut self, topic: TopicIndex, states: Vec<PartitionState>) {
        for state in states {
            let partition = PartitionIndex(self.partitions.len() as u32);
            self.index
                .update(partition, &PartitionState::default(), &state);
            self.topics[topic].partitions.push(partition);
            self.partitions.push(Partition {
                topic,
                // Kafka uses the topic's first partition (the defect `min-isr-of-partition-0`).
                capped_by: self.topics[topic].partitions[0],
                has_forced_member: false,
                state: state.clone(),
            });
            self.log(MetadataChange::PartitionCreated(partition, state));
        }
    }
}

/// Returns the number of the partition that comes first in Kafka's hash table of a topic with this
/// many `partitions`. New partitions must match its replication factor. The code imitates the size
/// and the hash function of `BaseHashTable`.
fn first_in_hash_order(partitions: usize) -> usize {
    /// The factor of Fibonacci hashing: 2^64 divided by the golden ratio.
    const HASH_FACTOR: u64 = 0x9E37_79B9_7F4A_7C15;

    // The table doubles until it has at most four entries for every three slots.
    let mut slots = 2usize;
    while partitions * 3 > slots * 4 {
        slots *= 2;
    }

    let slot =
        |number: usize| (number as u64).wrapping_mul(HASH_FACTOR) >> (u64::BITS - slots.ilog2());
    // The last entry of slot 0 comes first. That slot always has partition 0.
    (0..partitions)
        .rev()
        .find(|number| slot(*number) == 0)
        .unwrap_or(0)
}

#[cfg(test)]
mod tests {
    /// The expected values are the last entry in the first slot of Kafka 3.9's `BaseHashTable`.
    #[test]
    fn the_hash_table_grows_as_in_kafka() {
        let sizes = [2, 3, 5, 6, 10, 11, 14, 21, 22, 35];
        assert_eq!(
            sizes.map(super::first_in_hash_order),
            [0, 2, 2, 5, 5, 0, 13, 13, 0, 34]
        );
    }
}
