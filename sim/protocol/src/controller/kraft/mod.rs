//! Kafka's KRaft controller, 3.3 and later (`QuorumController`).
//!
//! [`KraftController`] has one method per request. Its decisions become [`MetadataRecord`]s, which the
//! caller drains and delivers to the brokers.
//!
//! A broker is *active* if it is registered, unfenced and not in a controlled shutdown. The ELR is
//! the set of eligible leader replicas (KIP-966). A *fault* is an exception that Kafka's controller does not
//! catch. The event then changes nothing. Kafka's controller also resigns, which this one does not.
//!
//! # Simplifications
//!
//! - If one event shrinks partition 0 and changes another partition of its topic, Kafka caps `min.insync.replicas` by
//!   the old number of replicas. isrlab uses the new number, so it can empty an ELR that Kafka keeps.
//! - If brokers fail together, the one with the oldest heartbeat is fenced first. Kafka 4 uses no particular order.

mod alter_partition;
mod broker;
mod checks;
mod directory;
mod election;
mod error;
mod index;
mod partition;
mod progress;
mod reassignment;
mod record;
mod requested;
mod rules;
mod task;
mod topic;

#[cfg(test)]
mod tests;

pub use alter_partition::{AlterPartitionData, IsrMember};
pub use broker::{
    BrokerEpoch, BrokerHeartbeat, BrokerRegistration, BrokerState, HeartbeatResponse,
};
pub use directory::{AssignReplicasToDirs, SenderEpoch};
pub use election::ManualElection;
pub use error::ControllerError;
use index::Index;
pub use partition::{
    BrokerList, Directories, DirectoryId, LastKnownLeader, LeaderRecovery, PartitionState,
};
use partition::{Election, PartitionChangeBuilder};
pub(super) use partition::{contains_all, without};
pub(crate) use progress::{Duty, Occasion};
pub(crate) use record::label;
pub use record::{MetadataChange, MetadataRecord, TopicSetting};
pub(super) use requested::RequestedReplicas;
pub use rules::{
    AssignmentRule, KraftRules, ReassignmentRule, RestartRule, SessionRule, ShrinkRule,
};
pub use task::ControllerSettings;
use task::Tasks;
use topic::Topic;
pub use topic::TopicSettings;

use super::{BrokerIndex, PartitionIndex, TopicIndex};
use crate::Offset;

/// The active controller and its metadata.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct KraftController {
    rules: KraftRules,
    settings: ControllerSettings,
    /// Indexed by [`BrokerIndex`]; `None` if the broker is not registered.
    brokers: Vec<Option<BrokerState>>,
    /// Brokers with a session, ordered by last contact.
    sessions: Vec<BrokerIndex>,
    /// New broker epochs count the processes of their broker, and so do not record the order of events.
    is_normalised: bool,
    topics: Vec<Topic>,
    /// The cluster's defaults for the settings that a topic does not set.
    topic_defaults: TopicSettings,
    partitions: Vec<Partition>,
    index: Index,
    tasks: Tasks,
    next_offset: Offset,
    /// Records that [`KraftController::take_records`] has not drained yet.
    records: Vec<MetadataRecord>,
    /// The results of `reassigned-in-sync` that the node has not reported yet. Empty between two handlers.
    pub(super) completed: Vec<(PartitionIndex, bool)>,
    /// The results of `controller-acts` that the node has not reported yet. Empty between two handlers.
    duties: Vec<(Duty, bool)>,
    /// The partition of each fault that the node has not reported yet. Empty between two handlers.
    pub(super) faults: Vec<PartitionIndex>,
    /// The state of the check of `reassigned-to-target`.
    pub(super) requested: RequestedReplicas,
}

/// A partition's state, and its place in a topic.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Partition {
    topic: TopicIndex,
    /// The partition whose replicas cap `min.insync.replicas` for the ELR.
    capped_by: PartitionIndex,
    /// An unclean cancellation has put a broker that cannot lead into the empty ISR, and it is still there.
    /// Only the check of `fenced-not-in-isr` reads this.
    has_forced_member: bool,
    state: PartitionState,
}

/// Brokers whose registration is about to change. This overrides their stored state in an election.
#[derive(Clone, Copy, Default)]
struct BrokerTransition {
    /// A broker that is being fenced, shut down or removed. It leaves the ISR and may not lead.
    leaving: Option<BrokerIndex>,
    /// A broker that restarted uncleanly. It leaves the ISR and the ELR, and may not lead.
    restarted: Option<BrokerIndex>,
    /// A broker that is being unfenced. It may lead.
    arriving: Option<BrokerIndex>,
}

impl BrokerTransition {
    fn arriving(broker: BrokerIndex) -> Self {
        BrokerTransition {
            arriving: Some(broker),
            ..BrokerTransition::default()
        }
    }

    fn leaving(broker: BrokerIndex) -> Self {
        BrokerTransition {
            leaving: Some(broker),
            ..BrokerTransition::default()
        }
    }
}

impl KraftController {
    /// Returns a controller without brokers or topics.
    pub fn new(rules: KraftRules, settings: ControllerSettings) -> KraftController {
        KraftController {
            rules,
            settings,
            brokers: Vec::new(),
            sessions: Vec::new(),
            is_normalised: false,
            topics: Vec::new(),
            topic_defaults: TopicSettings::default(),
            partitions: Vec::new(),
            index: Index::default(),
            tasks: Tasks::default(),
            next_offset: 1,
            records: Vec::new(),
            completed: Vec::new(),
            duties: Vec::new(),
            faults: Vec::new(),
            requested: RequestedReplicas::default(),
        }
    }

    /// Returns the rules that the controller was created with.
    pub fn rules(&self) -> &KraftRules {
        &self.rules
    }

    /// Returns the offset of the next record in the metadata log, which starts at 1.
    pub fn next_offset(&self) -> Offset {
        self.next_offset
    }

    /// Drains the records written since the last call.
    pub fn take_records(&mut self) -> std::vec::Drain<'_, MetadataRecord> {
        self.records.drain(..)
    }

    /// Returns the state of a broker; `None` if it is not registered.
    pub fn broker(&self, broker: BrokerIndex) -> Option<&BrokerState> {
        self.brokers.get(broker.index())?.as_ref()
    }

    /// Returns the state of a partition; `None` if it was never created or its topic is deleted.
    pub fn partition(&self, partition: PartitionIndex) -> Option<&PartitionState> {
        let entry = self.partitions.get(partition.index())?;
        let is_deleted = self.topic(entry.topic).partitions.is_empty();
        if is_deleted { None } else { Some(&entry.state) }
    }

    /// Returns the partitions of a topic in order; empty if the topic is deleted.
    pub fn partitions_of(&self, topic: TopicIndex) -> &[PartitionIndex] {
        self.topics
            .get(topic.index())
            .map_or(&[], |topic| &topic.partitions)
    }

    fn partition_or_error(
        &self,
        partition: PartitionIndex,
    ) -> Result<&PartitionState, ControllerError> {
        self.partition(partition)
            .ok_or(ControllerError::UnknownTopicOrPartition)
    }

    fn topic(&self, topic: TopicIndex) -> &Topic {
        &self.topics[topic]
    }

    fn topic_of(&self, partition: PartitionIndex) -> TopicIndex {
        self.partitions[partition].topic
    }

    fn is_active(&self, broker: BrokerIndex) -> bool {
        self.broker(broker).is_some_and(BrokerState::is_active)
    }

    /// Appends a record to the metadata log.
    fn log(&mut self, change: MetadataChange) {
        self.records.push(MetadataRecord {
            offset: self.next_offset,
            change,
            task: None,
        });
        self.next_offset += 1;
    }

    /// Completes the `wanted` state with a leader, an ELR and epochs. Returns `None` if nothing changes.
    ///
    /// # Errors
    /// [`ControllerError::UnknownServerError`] if the election picks an active broker that is not a replica yet, or
    /// no longer. Kafka 3.9 to 4.4 look up its log directory among the old replicas, and throw (`LeaderAcceptor`).
    fn build_change(
        &self,
        partition: PartitionIndex,
        wanted: PartitionState,
        election: Election,
        transition: BrokerTransition,
    ) -> Result<Option<PartitionState>, ControllerError> {
        self.build_change_under(&self.rules, partition, wanted, election, transition)
    }

    /// Like [`Self::build_change`], with other `rules` than the controller's own.
    fn build_change_under(
        &self,
        rules: &KraftRules,
        partition: PartitionIndex,
        wanted: PartitionState,
        election: Election,
        transition: BrokerTransition,
    ) -> Result<Option<PartitionState>, ControllerError> {
        let old = &self.partitions[partition];
        let builder = PartitionChangeBuilder {
            rules,
            old: &old.state,
            election,
            min_isr: self.min_isr(old.topic, partition),
            elr_min_isr: self.min_isr(old.topic, old.capped_by),
            restarted: transition.restarted,
        };
        let is_replica = |broker: BrokerIndex| old.state.replicas.contains(&broker);
        let may_lead = |broker: BrokerIndex| {
            let candidate = Some(broker);
            candidate != transition.leaving
                && candidate != transition.restarted
                && (candidate == transition.arriving || self.is_active(broker))
                // Kafka throws for a candidate that is no replica. Accept it, so that the check below returns that fault.
                && (self.has_online_directory(&old.state, broker) || !is_replica(broker))
        };

        let Some(mut new) = builder.build(wanted, may_lead) else {
            return Ok(None);
        };
        if new
            .leader
            .is_some_and(|leader| !is_replica(leader) && may_lead(leader))
        {
            return Err(ControllerError::UnknownServerError);
        }
        self.place_replicas(&mut new, &old.state.replicas);
        Ok(Some(new))
    }

    /// Writes the result of [`Self::build_change`], or returns its error. Returns whether anything changed.
    fn change_partition(
        &mut self,
        partition: PartitionIndex,
        wanted: PartitionState,
        election: Election,
    ) -> Result<bool, ControllerError> {
        let transition = BrokerTransition::default();
        let Some(new) = self.build_change(partition, wanted, election, transition)? else {
            return Ok(false);
        };
        self.write(partition, new);
        Ok(true)
    }

    /// Stores the new state of a partition, updates the indexes, and logs the change.
    fn write(&mut self, partition: PartitionIndex, new: PartitionState) {
        self.judge_change(partition, &new);

        let entry = &mut self.partitions[partition];
        entry.has_forced_member &= new.leader.is_none() && new.isr == entry.state.isr;

        let old = &mut entry.state;
        if let Some(is_in_sync) = new.completes_in_sync(old) {
            self.completed.push((partition, is_in_sync));
        }

        self.index.update(partition, old, &new);
        old.clone_from(&new);
        self.log(MetadataChange::PartitionChanged(partition, new));
    }

    /// Calls [`Self::build_change`] for a partition's state without a leaving broker in the ISR.
    fn build_transition(
        &self,
        partition: PartitionIndex,
        transition: BrokerTransition,
    ) -> Result<Option<PartitionState>, ControllerError> {
        let mut wanted = self.partitions[partition].state.clone();
        wanted
            .isr
            .retain(|member| ![transition.leaving, transition.restarted].contains(&Some(*member)));
        let election = self.automatic_election(self.topic_of(partition));
        self.build_change(partition, wanted, election, transition)
    }

    /// Records a fault if `transition` fails for a partition that it `visits`. Call it before an event changes anything.
    ///
    /// Only a leaderless partition has a last known leader, so no other can fail. Neither can a broker that is
    /// only leaving, because it enters the ELR.
    fn check_transition(
        &mut self,
        transition: BrokerTransition,
        visits: impl Fn(&PartitionState) -> bool,
    ) -> Result<(), ControllerError> {
        let failing = self.index.leaderless.iter().find(|&partition| {
            visits(&self.partitions[partition].state)
                && self.build_transition(partition, transition).is_err()
        });
        let Some(partition) = failing else {
            return Ok(());
        };
        self.faults.push(partition);
        Err(ControllerError::UnknownServerError)
    }

    /// Removes a leaving broker from a partition's ISR, and elects a leader if necessary.
    /// [`Self::check_transition`] rules out an error.
    fn apply_transition(&mut self, partition: PartitionIndex, transition: BrokerTransition) {
        if let Ok(Some(new)) = self.build_transition(partition, transition) {
            self.write(partition, new);
        }
    }

    /// Applies `transition` to each partition that has the broker in its ISR.
    fn leave_isrs(&mut self, broker: BrokerIndex, transition: BrokerTransition) {
        // Each step changes the index, so an iterator cannot borrow it.
        let mut from = 0;
        while let Some(partition) = self.index.of(broker).in_isr.next(from) {
            self.apply_transition(partition, transition);
            from = partition.0 + 1;
        }
    }

    /// Like [`KraftController::leave_isrs`], but also visits the partitions that had the broker in their
    /// ELR before.
    fn leave_isrs_and_elrs(&mut self, broker: BrokerIndex, transition: BrokerTransition) {
        let in_elr = self.index.of(broker).in_elr.clone();
        self.leave_isrs(broker, transition);
        for partition in in_elr.iter() {
            self.apply_transition(partition, transition);
        }
    }

    /// Tries to elect a leader for each partition that has none.
    fn elect_leaderless(&mut self, transition: BrokerTransition) {
        let mut from = 0;
        while let Some(partition) = self.index.leaderless.next(from) {
            self.apply_transition(partition, transition);
            from = partition.0 + 1;
        }
    }
}
