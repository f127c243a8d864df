//! The logs, roles and ISRs of a cluster, rebuilt from the events.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Index, Range};

use isrlab_protocol::node::Body;
use isrlab_protocol::{Offset, StintId};
use isrlab_sim::event::{
    BrokerChangeKind, Change, Condition, Event, Evidence, PartitionIndex, RecordEvent, SentMessage,
    Span,
};
use isrlab_sim::spec::{
    ClusterSpec, FaultEffect, Node, OperatorCommand, PartitionAction, PartitionRef, PartitionStart,
};

use super::logs::{RecordSet, Run};

/// One broker's copy of a partition.
#[derive(Clone, Default)]
pub(super) struct Replica {
    pub log: RecordSet,
    pub log_start: Offset,
    pub high_watermark: Offset,
    /// Whether it has the leader's role, even if its broker does not accept connections yet.
    pub has_role: bool,
    pub serves_as_leader: bool,
    pub is_assigned: bool,
    pub is_adding: bool,
    pub is_removing: bool,
    /// Whether its broker is stopped or still starting.
    pub is_down: bool,
}

/// The broker that began to serve clients in the highest epoch.
struct Server {
    broker: i32,
    epoch: i32,
    /// Its log when it resigned.
    last_log: Option<RecordSet>,
}

impl Server {
    fn new(broker: i32, epoch: i32) -> Self {
        Server {
            broker,
            epoch,
            last_log: None,
        }
    }
}

pub(super) struct Partition {
    pub name: PartitionRef,
    /// The ids of the brokers that ever have a replica, by slot.
    slots: Vec<i32>,
    pub replicas: BTreeMap<i32, Replica>,
    pub isr: BTreeSet<i32>,
    pub min_isr: usize,
    /// The controller's leader, and the last one that it had.
    pub leader: Option<i32>,
    last_elected: i32,
    /// The broker that began to lead in the highest epoch, and that epoch.
    pub latest: i32,
    epoch: i32,
    /// The replica of `latest` when it resigned.
    resigned: Option<Replica>,
    server: Server,
    /// The first offset that was appended in each stint.
    stints: BTreeMap<StintId, Offset>,
    pub expired: RecordSet,
}

impl Partition {
    fn new(spec: &ClusterSpec, name @ (topic, number): PartitionRef) -> Self {
        let partition = &spec.topics[topic].partitions[number];
        let stored = spec.topics[topic].stored_records(number);
        let slots = spec.replicas_ever(name);

        let mut replicas = BTreeMap::new();
        let mut isr = BTreeSet::new();
        for (slot, &id) in slots.iter().enumerate() {
            let is_assigned = partition.replicas.contains(&id);
            let (end, high_watermark, is_member) = match &partition.start {
                _ if !is_assigned => (0, 0, false),
                PartitionStart::ElectedAfter(earlier) => {
                    let end = match slot {
                        0 => earlier.log_end_offset,
                        _ => earlier.followers[slot].log_end_offset,
                    };
                    (
                        end,
                        earlier.high_watermark.min(end),
                        earlier.isr.contains(slot),
                    )
                }
                _ => (stored, stored, true),
            };
            isr.extend(is_member.then_some(id));
            let replica = Replica {
                log: RecordSet::stored(end),
                high_watermark,
                has_role: slot == 0,
                serves_as_leader: slot == 0,
                is_assigned,
                ..Replica::default()
            };
            replicas.insert(id, replica);
        }

        Partition {
            name,
            replicas,
            isr,
            min_isr: partition.min_isr(&spec.replication) as usize,
            leader: Some(slots[0]),
            last_elected: slots[0],
            latest: slots[0],
            epoch: 0,
            resigned: None,
            server: Server::new(slots[0], 0),
            stints: BTreeMap::new(),
            expired: RecordSet::default(),
            slots,
        }
    }

    /// Returns the replica of the latest leader, as it was when that last led.
    pub(super) fn leading(&self) -> &Replica {
        let current = &self.replicas[&self.latest];
        self.resigned.as_ref().unwrap_or(current)
    }

    /// Returns the log of the latest leader that has served clients, as it was when that last led.
    pub(super) fn served_log(&self) -> &RecordSet {
        let Server {
            broker, last_log, ..
        } = &self.server;
        last_log.as_ref().unwrap_or(&self.replicas[broker].log)
    }

    fn serve(&mut self, broker: i32, epoch: i32) {
        self.replica(broker).serves_as_leader = true;
        if epoch >= self.server.epoch {
            self.server = Server::new(broker, epoch);
        }
    }

    /// Returns the offsets of the records that a reader can get.
    pub(super) fn committed(&self) -> Range<Offset> {
        self.replicas[&self.latest].log_start..self.leading().high_watermark
    }

    /// Returns the log of the last elected leader.
    pub(super) fn final_log(&self) -> &RecordSet {
        &self.replicas[&self.last_elected].log
    }

    /// Returns the records that are not lost. Until an elected leader takes over, those of the previous one count too.
    pub(super) fn surviving(&self) -> RecordSet {
        let mut destroyed = self.served_log().clone();
        for replica in self.replicas.values() {
            destroyed = destroyed.without(&replica.log);
        }

        let mut surviving = self.final_log().clone();
        surviving.add_all(self.served_log().without(&destroyed));
        surviving.add_all(self.expired.clone());
        surviving
    }

    /// Returns the records of a span. A stint can begin with those that the log had at time 0.
    pub(super) fn records(&self, span: Span) -> RecordSet {
        let first = self.stints.get(&span.stint).copied().unwrap_or(Offset::MAX);
        let appended = Run {
            stint: Some(span.stint),
            offsets: first..Offset::MAX,
        };
        let stored = Run {
            stint: None,
            offsets: 0..first,
        };
        RecordSet(vec![stored, appended]).at(span.start..span.end)
    }

    fn replica(&mut self, broker: i32) -> &mut Replica {
        self.replicas.get_mut(&broker).unwrap()
    }

    fn truncate(&mut self, broker: i32, to: Offset) {
        let replica = self.replica(broker);
        replica.log = replica.log.at(0..to);
        replica.log_start = replica.log_start.min(to);
        replica.high_watermark = replica.high_watermark.min(to);
    }
}

pub(super) struct Cluster {
    pub partitions: Vec<Partition>,
    pub paused: BTreeSet<i32>,
    pub stopped: BTreeSet<i32>,
    /// No event shows the retention of a follower. This is set if a leader turns out to have another log start offset.
    pub has_missed_retention: bool,
    changed: BTreeSet<PartitionIndex>,
}

impl Index<PartitionIndex> for Cluster {
    type Output = Partition;

    fn index(&self, index: PartitionIndex) -> &Partition {
        &self.partitions[index]
    }
}

impl Cluster {
    pub(super) fn new(spec: &ClusterSpec) -> Self {
        let mut partitions = Vec::new();
        for (index, topic) in spec.topics.iter().enumerate() {
            let numbers = 0..topic.partitions.len();
            partitions.extend(numbers.map(|number| Partition::new(spec, (index, number))));
        }
        Cluster {
            changed: (0..partitions.len() as u32).map(PartitionIndex).collect(),
            partitions,
            paused: BTreeSet::new(),
            stopped: BTreeSet::new(),
            has_missed_retention: false,
        }
    }

    pub(super) fn indices(&self) -> impl Iterator<Item = PartitionIndex> + use<> {
        (0..self.partitions.len() as u32).map(PartitionIndex)
    }

    pub(super) fn take_changed(&mut self) -> BTreeSet<PartitionIndex> {
        std::mem::take(&mut self.changed)
    }

    pub(super) fn mark_changed(&mut self, index: PartitionIndex) {
        self.changed.insert(index);
    }

    fn change(&mut self, index: PartitionIndex) -> &mut Partition {
        self.mark_changed(index);
        &mut self.partitions[index]
    }

    pub(super) fn event(&mut self, spec: &ClusterSpec, event: &Event<'_>) {
        match *event {
            Event::Record(event) => self.on_record(event),
            Event::Change(ref change) => self.on_change(change),
            Event::MessageSent { message, .. } => self.on_response(message, message.from),
            Event::MessageArrived {
                message,
                is_deferred: false,
            } => self.on_response(message, message.to),

            // No change announces the start of a reassignment, or a broker that accepts connections.
            Event::States {
                partition,
                replicas,
            } => {
                let partition = self.change(partition);
                for (id, state) in partition.slots.clone().into_iter().zip(replicas) {
                    let replica = partition.replica(id);
                    replica.is_assigned = !state.contains(Condition::Unassigned);
                    replica.is_adding = state.contains(Condition::Adding);
                    replica.is_removing = state.contains(Condition::Removing);
                    replica.is_down = state.contains(Condition::Down);
                }
            }
            Event::Evidence(Evidence::LeaderServes { replica, epoch }) => {
                self.change(replica.partition).serve(replica.broker, epoch)
            }
            Event::Evidence(Evidence::FinalLog { replica, last }) => {
                let log = &self[replica.partition].replicas[&replica.broker].log;
                assert_eq!(log.end(), last.map_or(0, |span| span.end), "{replica:?}");
            }
            Event::Evidence(Evidence::FaultApplied {
                fault,
                has_effect: true,
            }) => self.on_fault(spec, &spec.faults[fault].effect),
            _ => {}
        }
    }

    fn on_record(&mut self, event: RecordEvent) {
        match event {
            RecordEvent::Appended { replica, span, .. }
            | RecordEvent::Replicated { replica, span } => {
                let partition = self.change(replica.partition);
                if matches!(event, RecordEvent::Appended { .. }) {
                    partition.stints.entry(span.stint).or_insert(span.start);
                }
                let records = partition.records(span);
                partition.replica(replica.broker).log.add_all(records);
            }
            RecordEvent::HighWatermark {
                replica, offset, ..
            } => {
                let partition = self.change(replica.partition);
                partition.replica(replica.broker).high_watermark = offset;
            }
            RecordEvent::Expired { partition, span } => {
                let partition = self.change(partition);
                let records = partition.records(span);
                partition.expired.add_all(records);
            }
            RecordEvent::Read { partition, .. } | RecordEvent::Wanted { partition, .. } => {
                self.mark_changed(partition)
            }
            _ => {}
        }
    }

    fn on_change(&mut self, change: &Change) {
        match *change {
            Change::Isr(ref change) => {
                self.change(change.partition).isr = change.new_isr.iter().copied().collect()
            }
            Change::Election(election) => {
                let partition = self.change(election.partition);
                partition.leader = election.to;
                partition.last_elected = election.to.unwrap_or(partition.last_elected);
            }
            Change::Role(role) => {
                let partition = self.change(role.partition);
                let replica = partition.replica(role.broker);
                replica.has_role = role.leads;
                replica.serves_as_leader = false;
                if role.leads && !role.is_starting {
                    partition.serve(role.broker, role.leader_epoch);
                } else if !role.leads && role.broker == partition.server.broker {
                    partition.server.last_log = Some(partition.served_log().clone());
                }

                let is_latest = role.broker == partition.latest;
                if role.leads && (is_latest || role.leader_epoch >= partition.epoch) {
                    partition.latest = role.broker;
                    partition.epoch = role.leader_epoch;
                    partition.resigned = None;
                } else if is_latest {
                    partition.resigned = Some(partition.replicas[&role.broker].clone());
                }
            }

            Change::Truncation(cut) => self.change(cut.partition).truncate(cut.broker, cut.to),
            Change::LogDeleted {
                partition, broker, ..
            } => self.change(partition).truncate(broker, 0),
            Change::Retention {
                partition,
                broker,
                offset,
                ..
            } => self.change(partition).replica(broker).log_start = offset,

            Change::Broker(change) => {
                self.changed.extend(self.indices());
                match change.kind {
                    BrokerChangeKind::Paused => _ = self.paused.insert(change.broker),
                    BrokerChangeKind::Resumed => _ = self.paused.remove(&change.broker),
                    BrokerChangeKind::Started => _ = self.stopped.remove(&change.broker),
                    BrokerChangeKind::Stopped => {
                        self.paused.remove(&change.broker);
                        self.stopped.insert(change.broker);
                    }
                    _ => {}
                }
            }
            _ => {}
        }
    }

    /// Reads the log start offsets in a fetch response that `node` sends or gets. A follower adopts them.
    fn on_response(&mut self, message: SentMessage<'_>, node: &Node) {
        let (Body::FetchResponse(response), Node::Broker(broker)) = (message.body, node) else {
            return;
        };
        for result in &response.results {
            let replica = &self[result.partition].replicas[broker];
            let start = result.log_start_offset.min(replica.high_watermark);
            let is_sender = node == message.from;
            // A follower can also have ignored a response.
            let starts_earlier = (1..replica.log_start).contains(&result.log_start_offset);
            if is_sender && replica.has_role && starts_earlier {
                self.has_missed_retention = true;
            } else if start > replica.log_start && is_sender == replica.has_role {
                self.has_missed_retention |= *broker == self[result.partition].latest;
                self.change(result.partition).replica(*broker).log_start = start;
            }
        }
    }

    fn on_fault(&mut self, spec: &ClusterSpec, effect: &FaultEffect) {
        match *effect {
            FaultEffect::Admin(OperatorCommand::SetMinIsr(topic, value)) => {
                for number in 0..spec.topics[topic].partitions.len() {
                    self.change(spec.partition_index((topic, number))).min_isr = value as usize;
                }
            }
            FaultEffect::Partition(name, PartitionAction::DeleteRecords) => {
                let partition = self.change(spec.partition_index(name));
                let leader = partition.replica(partition.leader.unwrap());
                leader.log_start = leader.log_start.max(leader.high_watermark);
            }
            _ => {}
        }
    }
}
