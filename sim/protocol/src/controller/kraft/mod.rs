//! Kafka's KRaft controller, 3.3 and later.
//!
//! [`Controller`] has a method per request. What it decides becomes [`MetadataRecord`]s, which
//! the caller takes out and delivers to the brokers.

mod alter_partition;
mod broker;
mod election;
mod error;
mod index;
mod partition;
mod partition_set;
mod reassignment;
mod record;
mod rules;
mod task;
mod topic;

#[cfg(test)]
mod tests;

pub use alter_partition::{IsrChange, IsrMember};
pub use broker::{BrokerEpoch, BrokerHeartbeat, BrokerRegistration, BrokerState, HeartbeatResponse};
pub use election::ManualElection;
pub use error::ControllerError;
pub use partition::{BrokerList, LastKnownLeader, LeaderRecovery, PartitionState};
pub(super) use partition::{contains_all, without};
pub use record::{MetadataChange, MetadataRecord};
pub use rules::{ControllerRules, ReassignmentRule, RestartRule, SessionRule, ShrinkRule};
pub use task::ControllerSettings;
pub use topic::{TopicSetting, TopicSettings};

use super::{BrokerId, PartitionIndex, TopicIndex};
use crate::Offset;
use crate::properties::Property;
use index::Index;
use partition::{Election, Revision};
use task::Tasks;
use topic::Topic;

/// The active controller and its metadata.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Controller {
    rules: ControllerRules,
    settings: ControllerSettings,
    brokers: Vec<Option<BrokerState>>,
    /// Brokers with a session, longest silent first.
    sessions: Vec<BrokerId>,
    topics: Vec<Topic>,
    topic_defaults: TopicSettings,
    partitions: Vec<Partition>,
    index: Index,
    tasks: Tasks,
    next_offset: Offset,
    records: Vec<MetadataRecord>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Partition {
    topic: TopicIndex,
    state: PartitionState,
}

/// Brokers whose registration is changing, so that it does not yet say whether they may lead.
#[derive(Clone, Copy, Default)]
struct Movement {
    /// Leaves the ISR and may not lead.
    leaving: Option<BrokerId>,
    /// Also leaves the ELR.
    restarted: Option<BrokerId>,
    /// May lead.
    arriving: Option<BrokerId>,
}

impl Controller {
    pub fn new(rules: ControllerRules, settings: ControllerSettings) -> Controller {
        Controller {
            rules,
            settings,
            brokers: Vec::new(),
            sessions: Vec::new(),
            topics: Vec::new(),
            topic_defaults: TopicSettings::default(),
            partitions: Vec::new(),
            index: Index::default(),
            tasks: Tasks::default(),
            next_offset: 1,
            records: Vec::new(),
        }
    }

    /// A controller in the middle of a run, with one partition, for models that keep a state in a form of their
    /// own. The unfenced of `brokers` have sessions that began at 0; the first of them was silent longest. The next
    /// registration gets the epoch `next_offset`.
    pub fn restored(
        rules: ControllerRules,
        settings: ControllerSettings,
        next_offset: Offset,
        brokers: impl IntoIterator<Item = (BrokerId, BrokerState)>,
        min_insync_replicas: u32,
        partition: PartitionState,
    ) -> Controller {
        let mut controller = Controller { next_offset, ..Controller::new(rules, settings) };
        for (broker, state) in brokers {
            let count = controller.brokers.len().max(usize::from(broker.0) + 1);
            controller.brokers.resize(count, None);
            controller.brokers[usize::from(broker.0)] = Some(state);
            controller.index.add_broker(broker);
            if !state.fenced {
                controller.sessions.push(broker);
            }
        }
        let (topic, index) = (TopicIndex(0), PartitionIndex(0));
        let min_insync_replicas = Some(min_insync_replicas);
        let settings = TopicSettings { min_insync_replicas, ..TopicSettings::default() };
        controller.topics.push(Topic { partitions: vec![index], settings });
        controller.index.update(index, &PartitionState::default(), &partition);
        controller.partitions.push(Partition { topic, state: partition });
        controller
    }

    pub fn rules(&self) -> &ControllerRules {
        &self.rules
    }

    /// The offset of the next record in the metadata log, which starts at 1.
    pub fn next_offset(&self) -> Offset {
        self.next_offset
    }

    /// Takes out the records written since the last call.
    pub fn take_records(&mut self) -> std::vec::Drain<'_, MetadataRecord> {
        self.records.drain(..)
    }

    pub fn broker(&self, broker: BrokerId) -> Option<&BrokerState> {
        self.brokers.get(usize::from(broker.0))?.as_ref()
    }

    /// `None` if it was never created or its topic is deleted.
    pub fn partition(&self, partition: PartitionIndex) -> Option<&PartitionState> {
        let found = self.partitions.get(partition.0 as usize)?;
        (!self.topic(found.topic).partitions.is_empty()).then_some(&found.state)
    }

    /// The rule that the state of a partition breaks, if there is one.
    pub fn violated_invariant(&self, partition: PartitionIndex) -> Option<Property> {
        let state = self.partition(partition)?;
        let is_fenced = |member: &BrokerId| self.broker(*member).is_none_or(|broker| broker.fenced);
        let has_elr = self.rules.eligible_leader_replicas;
        let is_last_member = !has_elr && state.isr.len() == 1 && state.leader.is_none();
        if !state.isr.iter().all(|member| state.replicas.contains(member)) {
            Some(Property::IsrWithinReplicas)
        } else if state.leader.is_some_and(|leader| !state.isr.contains(&leader)) {
            Some(Property::IsrContainsLeader)
        } else if state.isr.iter().any(|member| state.elr.contains(member)) {
            Some(Property::IsrAndElrDisjoint)
        } else if !is_last_member && state.isr.iter().any(is_fenced) {
            Some(Property::FencedNotInIsr)
        } else {
            None
        }
    }

    /// The partitions of a topic by their numbers; none if the topic is deleted.
    pub fn partitions_of(&self, topic: TopicIndex) -> &[PartitionIndex] {
        self.topics.get(topic.0 as usize).map_or(&[], |topic| &topic.partitions)
    }

    fn known(&self, partition: PartitionIndex) -> Result<&PartitionState, ControllerError> {
        self.partition(partition).ok_or(ControllerError::UnknownTopicOrPartition)
    }

    fn topic(&self, topic: TopicIndex) -> &Topic {
        &self.topics[topic.0 as usize]
    }

    fn topic_of(&self, partition: PartitionIndex) -> TopicIndex {
        self.partitions[partition.0 as usize].topic
    }

    fn is_active(&self, broker: BrokerId) -> bool {
        self.broker(broker).is_some_and(BrokerState::is_active)
    }

    fn log(&mut self, change: MetadataChange) {
        self.records.push(MetadataRecord { offset: self.next_offset, change });
        self.next_offset += 1;
    }

    /// Writes the wanted state and what follows from it, such as a new leader. Returns whether
    /// anything changed.
    fn revise(
        &mut self,
        partition: PartitionIndex,
        wanted: PartitionState,
        election: Election,
        movement: Movement,
    ) -> bool {
        let Partition { topic, state: old } = &self.partitions[partition.0 as usize];
        let min_isr = self.min_isr(*topic);
        let revision = Revision { rules: &self.rules, old, election, min_isr, restarted: movement.restarted };
        let new = revision.settle(wanted, |broker| {
            let this = Some(broker);
            this != movement.leaving
                && this != movement.restarted
                && (this == movement.arriving || self.is_active(broker))
        });
        let Some(new) = new else { return false };
        self.write(partition, new);
        true
    }

    fn write(&mut self, partition: PartitionIndex, new: PartitionState) {
        let old = &mut self.partitions[partition.0 as usize].state;
        self.index.update(partition, old, &new);
        old.clone_from(&new);
        self.log(MetadataChange::PartitionChanged(partition, new));
    }

    /// Removes a broker that leaves from a partition's ISR and elects a new leader if necessary.
    fn follow(&mut self, partition: PartitionIndex, movement: Movement) {
        let mut wanted = self.partitions[partition.0 as usize].state.clone();
        wanted.isr.retain(|member| ![movement.leaving, movement.restarted].contains(&Some(*member)));
        let election = self.automatic_election(self.topic_of(partition));
        self.revise(partition, wanted, election, movement);
    }

    fn leave_isrs(&mut self, broker: BrokerId, movement: Movement) {
        let mut from = 0;
        while let Some(partition) = self.index.of(broker).in_isr.next(from) {
            self.follow(partition, movement);
            from = partition.0 + 1;
        }
    }

    /// Like [`Controller::leave_isrs`], but also visits the partitions that had the broker in their
    /// ELR before.
    fn leave_isrs_and_elrs(&mut self, broker: BrokerId, movement: Movement) {
        let in_elr = self.index.of(broker).in_elr.clone();
        self.leave_isrs(broker, movement);
        for partition in in_elr.iter() {
            self.follow(partition, movement);
        }
    }

    fn elect_leaderless(&mut self, movement: Movement) {
        let mut from = 0;
        while let Some(partition) = self.index.leaderless.next(from) {
            self.follow(partition, movement);
            from = partition.0 + 1;
        }
    }
}
