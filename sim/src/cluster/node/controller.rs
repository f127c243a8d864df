//! The controller as a node: messages reach it over a link, and what it decides reaches each broker as
//! metadata, after the way there. In older clusters the node is also ZooKeeper, which is always there.

use super::leader::Registrations;
use super::lifecycle::Lifecycle;
use crate::cluster::Cluster;
use crate::cluster::event::Event;
use crate::cluster::fault::step::HeldMetadata;
use crate::cluster::observe::observer::{BrokerChangeKind, IsrAuthor, LeaderChange, Observer};
use crate::engine::SimTime;
use crate::history::{Cause, HistoryEvent};
use crate::properties::Property;
use crate::protocol::client::{Leader, NONE};
use crate::protocol::controller::kraft::{
    BrokerEpoch, BrokerHeartbeat, BrokerRegistration, ControllerError, HeartbeatAnswer, IsrChange, IsrMember,
    LeaderRecovery, MetadataChange, MetadataRecord, PartitionState,
};
use crate::protocol::controller::{BrokerId, Controller, PartitionIndex};
use crate::protocol::profile::{Defect, Profile};
use crate::protocol::{Offset, ReplicaSet, ReplicaSlot};
use smallvec::SmallVec;
use std::collections::{BTreeSet, VecDeque};

/// Bytes of a message to or from the controller, roughly.
const LETTER_BYTES: u64 = 128;
/// Records of the metadata log that are kept before the first look for those that all brokers have.
const RECORDS_KEPT: usize = 1024;

/// The controller, and what it has to do with the brokers.
#[derive(Clone, Debug)]
pub(crate) struct ControllerNode {
    pub(crate) state: Controller,
    /// Brokers' processes, by index.
    pub(crate) brokers: Vec<Lifecycle>,
    /// Records of the metadata log that some running broker has not applied yet.
    pub(crate) log: VecDeque<MetadataRecord>,
    prune_at: usize,
    pub(crate) held: Vec<HeldMetadata>,
    /// Messages under way, by number; numbers are used again.
    letters: Vec<Letter>,
    free: Vec<u32>,
    tasks_at: Option<SimTime>,
    /// While there is no active controller: whether it only pauses.
    absent: Option<Absence>,
    /// When another controller replaces one that pauses.
    replaced_at: Option<SimTime>,
    /// One that paused was replaced, and does not know it yet.
    was_replaced: bool,
    /// Only with KAFKA-14154. Otherwise leaders turn to the new controller immediately.
    stale: Option<StaleController>,
    /// Messages that arrived in its pause.
    waiting: Vec<u32>,
    /// Who or what causes the records that are written now.
    author: IsrAuthor,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Absence {
    Paused,
    Dead,
    /// With ZooKeeper a broker is the controller, and none runs.
    NoBroker,
}

/// A controller that was replaced during its pause. Leaders are still connected to it.
#[derive(Clone, Debug)]
struct StaleController {
    state: Box<Controller>,
    /// Messages with ISR changes that wait for the end of the pause.
    waiting: Vec<u32>,
}

/// A message between a broker and the controller.
#[derive(Clone, Debug)]
pub(crate) struct Letter {
    pub(crate) broker: u32,
    /// Which process of that broker.
    pub(crate) life: u16,
    pub(crate) content: Content,
}

#[derive(Clone, Debug)]
pub(crate) enum Content {
    Register(BrokerRegistration),
    Registered(Result<BrokerEpoch, ControllerError>),
    Heartbeat {
        number: u32,
        heartbeat: BrokerHeartbeat,
    },
    HeartbeatAnswer {
        number: u32,
        answer: Result<HeartbeatAnswer, ControllerError>,
    },
    AlterPartition {
        epoch: BrokerEpoch,
        proposals: Vec<Proposal>,
    },
    PartitionsAltered(Vec<(Proposal, Result<AlteredPartition, ControllerError>)>),
    FetchMetadata,
    /// The metadata log up to this offset.
    Metadata {
        up_to: Offset,
    },
    Delivered,
}

/// An ISR that a leader asks for.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Proposal {
    pub(crate) partition: u32,
    pub(crate) leader_epoch: i32,
    pub(crate) partition_epoch: i32,
    pub(crate) isr: ReplicaSet,
    pub(crate) registrations: Registrations,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct AlteredPartition {
    pub(crate) leader_epoch: i32,
    pub(crate) partition_epoch: i32,
    pub(crate) isr: ReplicaSet,
}

impl ControllerNode {
    pub(crate) fn new(state: Controller, brokers: Vec<Lifecycle>) -> Self {
        ControllerNode {
            state,
            brokers,
            log: VecDeque::new(),
            prune_at: RECORDS_KEPT,
            held: Vec::new(),
            letters: Vec::new(),
            free: Vec::new(),
            tasks_at: None,
            absent: None,
            replaced_at: None,
            was_replaced: false,
            stale: None,
            waiting: Vec::new(),
            author: IsrAuthor::Leader,
        }
    }

    fn post(&mut self, letter: Letter) -> u32 {
        match self.free.pop() {
            Some(number) => {
                self.letters[number as usize] = letter;
                number
            }
            None => {
                self.letters.push(letter);
                self.letters.len() as u32 - 1
            }
        }
    }

    fn open(&mut self, number: u32) -> Letter {
        self.free.push(number);
        let letter = &mut self.letters[number as usize];
        let content = std::mem::replace(&mut letter.content, Content::Delivered);
        Letter { content, ..*letter }
    }

    /// The last record of the metadata log that a broker may get now.
    pub(crate) fn last_offset_for(&self, broker: u32) -> Offset {
        let held = self.held.iter().find(|held| held.broker == broker);
        held.map_or(self.state.next_offset() - 1, |held| held.after)
    }

    /// The broker that a letter belongs to.
    pub(crate) fn broker_of(&self, letter: u32) -> u32 {
        self.letters[letter as usize].broker
    }

    /// With ZooKeeper a broker is the controller: without brokers there is none, until one registers.
    pub(crate) fn check_for_brokers(&mut self, profile: &Profile) {
        if profile.controller.has_zookeeper() && self.brokers.iter().all(|process| process.epoch.is_none()) {
            self.absent.get_or_insert(Absence::NoBroker);
        }
    }

    /// A controller with ZooKeeper dies. What it has sent is lost unless it has arrived, and the next one
    /// sends only the latest state of each partition.
    fn close_connections(&mut self) {
        for letter in &mut self.letters {
            match &mut letter.content {
                Content::Metadata { .. } => {
                    let process = &mut self.brokers[letter.broker as usize];
                    process.awaits_metadata |= process.life == letter.life;
                    letter.content = Content::Delivered;
                }
                Content::PartitionsAltered(answers) => {
                    answers.iter_mut().for_each(|answer| answer.1 = Err(ControllerError::NotController));
                }
                _ => {}
            }
        }
        let mut later = BTreeSet::new();
        let mut is_latest = |record: &MetadataRecord| match record.change {
            MetadataChange::PartitionChanged(partition, _) => later.insert(partition),
            _ => true,
        };
        let latest: VecDeque<_> = self.log.drain(..).rev().filter(|record| is_latest(record)).collect();
        self.log = latest.into_iter().rev().collect();
    }

    /// Forgets the records that every running broker has applied.
    fn prune(&mut self) {
        if self.log.len() < self.prune_at {
            return;
        }
        let running = self.brokers.iter().filter(|broker| broker.has_metadata);
        let applied = running.map(|broker| broker.metadata_offset).min().unwrap_or(Offset::MAX);
        while self.log.front().is_some_and(|record| record.offset <= applied) {
            self.log.pop_front();
        }
        self.prune_at = RECORDS_KEPT.max(2 * self.log.len());
    }
}

impl Cluster {
    /// Sends a message of a broker's current process to the controller.
    pub(crate) fn send_to_controller(
        &mut self,
        node: &mut ControllerNode,
        broker: u32,
        content: Content,
        now: SimTime,
    ) {
        let process = &mut node.brokers[broker as usize];
        let at = process.to_controller.arrival(now, LETTER_BYTES);
        let life = process.life;
        let letter = node.post(Letter { broker, life, content });
        self.scheduler.schedule(at, Event::ControllerReceives { letter });
    }

    fn send_to_broker(
        &mut self,
        node: &mut ControllerNode,
        (broker, life): (u32, u16),
        content: Content,
        now: SimTime,
    ) {
        let at = node.brokers[broker as usize].from_controller.arrival(now, LETTER_BYTES);
        let letter = node.post(Letter { broker, life, content });
        self.scheduler.schedule(at, Event::BrokerReceives { letter });
    }

    /// Does something with the controller taken out of the cluster.
    pub(crate) fn with_controller<T>(
        &mut self,
        act: impl FnOnce(&mut Self, &mut ControllerNode) -> T,
    ) -> Option<T> {
        let mut node = self.controller.take()?;
        let done = act(self, &mut node);
        self.controller = Some(node);
        Some(done)
    }

    pub(crate) fn controller_receives(&mut self, letter: u32, now: SimTime, observer: &mut dyn Observer) {
        self.with_controller(|cluster, node| {
            if let Some(stale) = &mut node.stale
                && matches!(node.letters[letter as usize].content, Content::AlterPartition { .. })
            {
                return stale.waiting.push(letter);
            }
            let is_for_zookeeper = cluster.spec.profile.controller.has_zookeeper()
                && matches!(
                    node.letters[letter as usize].content,
                    Content::Register(_) | Content::Heartbeat { .. }
                );
            if node.absent == Some(Absence::Paused) && !is_for_zookeeper {
                node.waiting.push(letter);
                return;
            }
            let Letter { broker, life, content } = node.open(letter);
            if node.absent.is_some() && !is_for_zookeeper {
                return cluster.find_no_controller(node, (broker, life), content, now);
            }
            let now_ms = now.as_millis() as i64;
            let answer = match content {
                Content::Register(registration) => {
                    node.author = IsrAuthor::Controller("register");
                    let answer = node.state.register_broker(now_ms, &registration);
                    if node.absent == Some(Absence::NoBroker) && answer.is_ok() {
                        (node.absent, node.tasks_at) = (None, None);
                        node.state.fail_over(now_ms);
                    }
                    let kind = match answer {
                        Ok(_) => BrokerChangeKind::Registered,
                        Err(_) => BrokerChangeKind::RegistrationRefused,
                    };
                    cluster.tell_broker(broker, kind, now, observer);
                    Content::Registered(answer)
                }
                Content::Heartbeat { number, mut heartbeat } => {
                    heartbeat.want_shut_down &= node.absent.is_none();
                    let stops = heartbeat.want_shut_down;
                    node.author = IsrAuthor::Controller(if stops { "shutdown" } else { "unfence" });
                    Content::HeartbeatAnswer { number, answer: node.state.heartbeat(now_ms, &heartbeat) }
                }
                Content::AlterPartition { epoch, proposals } => {
                    node.author = IsrAuthor::Leader;
                    let altered = proposals.into_iter().map(|proposal| {
                        (proposal, cluster.alter_partition(&mut node.state, broker, epoch, &proposal))
                    });
                    Content::PartitionsAltered(altered.collect())
                }
                Content::FetchMetadata => {
                    node.brokers[broker as usize].awaits_metadata =
                        node.brokers[broker as usize].life == life;
                    cluster.publish(node, now, observer);
                    return;
                }
                _ => return,
            };
            cluster.send_to_broker(node, (broker, life), answer, now);
            cluster.run_controller_tasks(node, now, observer);
        });
    }

    pub(crate) fn controller_tasks(&mut self, now: SimTime, observer: &mut dyn Observer) {
        if let Some(node) = &mut self.controller
            && node.replaced_at == Some(now)
            && node.absent.is_some()
        {
            (node.absent, node.was_replaced) = (Some(Absence::Dead), true);
            let stays = self.spec.profile.defects.contains(Defect::Kafka14154);
            let stale =
                stays.then(|| StaleController { state: Box::new(node.state.clone()), waiting: Vec::new() });
            self.start_controller(now, observer);
            self.with_controller(|_, node| node.stale = stale);
            return;
        }
        self.with_controller(|cluster, node| {
            if node.absent.is_none() && node.tasks_at.is_some_and(|at| at <= now) {
                node.tasks_at = None;
                node.author = IsrAuthor::Controller("fence");
                cluster.run_controller_tasks(node, now, observer);
            }
        });
    }

    /// Lets the controller do what is due, and publishes what it has written.
    pub(crate) fn run_controller_tasks(
        &mut self,
        node: &mut ControllerNode,
        now: SimTime,
        observer: &mut dyn Observer,
    ) {
        if node.absent.is_some() {
            return;
        }
        self.publish(node, now, observer);
        node.author = IsrAuthor::Controller("fence");
        let next = node.state.run_tasks(now.as_millis() as i64);
        self.publish(node, now, observer);
        if let Some(next) = next {
            self.wake_controller(node, SimTime::from_millis(next as u64).max(now));
        }
    }

    /// The controller has something to do at this time.
    pub(crate) fn wake_controller(&mut self, node: &mut ControllerNode, at: SimTime) {
        if node.tasks_at.is_none_or(|known| at < known) {
            node.tasks_at = Some(at);
            self.scheduler.schedule(at, Event::ControllerTasks);
        }
    }

    /// A broker sends a message, and no controller is there to take it.
    fn find_no_controller(
        &mut self,
        node: &mut ControllerNode,
        sender: (u32, u16),
        content: Content,
        now: SimTime,
    ) {
        let error = ControllerError::NotController;
        let answer = match content {
            Content::Register(_) => Content::Registered(Err(error)),
            Content::Heartbeat { number, .. } => Content::HeartbeatAnswer { number, answer: Err(error) },
            Content::AlterPartition { proposals, .. } => {
                let refused = proposals.into_iter().map(|proposal| (proposal, Err(error)));
                Content::PartitionsAltered(refused.collect())
            }
            // The next controller finds it waiting.
            Content::FetchMetadata => {
                let process = &mut node.brokers[sender.0 as usize];
                process.awaits_metadata = process.life == sender.1;
                return;
            }
            _ => return,
        };
        self.send_to_broker(node, sender, answer, now);
    }

    /// The active controller pauses or dies. Returns whether there was one. With ZooKeeper another one
    /// takes over when the session of one that pauses ends. Brokers then ignore the old one.
    pub(crate) fn stop_controller(&mut self, pauses: bool, now: SimTime) -> bool {
        let Some(node) = &mut self.controller else { return false };
        let was_there = node.absent.is_none();
        if was_there {
            node.absent = Some(if pauses { Absence::Paused } else { Absence::Dead });
            let has_zookeeper = self.spec.profile.controller.has_zookeeper();
            if has_zookeeper && !pauses {
                node.close_connections();
            }
            if has_zookeeper && pauses {
                let at = now + self.limits.broker_session_timeout;
                node.replaced_at = Some(at);
                self.scheduler.schedule(at, Event::ControllerTasks);
            }
        }
        was_there
    }

    /// The controller goes on, or another one takes over, which gives every broker a new session.
    pub(crate) fn start_controller(&mut self, now: SimTime, observer: &mut dyn Observer) {
        let waiting = self.with_controller(|cluster, node| {
            node.replaced_at = None;
            cluster.wake_stale_controller(node, now);
            match node.absent.take() {
                Some(Absence::Dead) => node.state.fail_over(now.as_millis() as i64),
                None if std::mem::take(&mut node.was_replaced)
                    && cluster.spec.profile.defects.contains(Defect::Kafka2729) =>
                {
                    let before = node.state.clone();
                    node.state.finish_after_replacement();
                    for partition in 0..cluster.partitions.len() as u32 {
                        let index = PartitionIndex(partition);
                        if node.state.partition(index) != before.partition(index) {
                            let cause = Cause::Defect(Defect::Kafka2729);
                            observer.history(now, &HistoryEvent::Stalled { partition, cause });
                        }
                    }
                }
                _ => {}
            }
            node.check_for_brokers(&cluster.spec.profile);
            // It looks for ended sessions before it reads what has arrived.
            node.tasks_at = None;
            cluster.run_controller_tasks(node, now, observer);
            std::mem::take(&mut node.waiting)
        });
        for letter in waiting.into_iter().flatten() {
            self.controller_receives(letter, now, observer);
        }
    }

    /// A replaced controller answers by what it knew before its pause. It cannot write to ZooKeeper.
    fn wake_stale_controller(&mut self, node: &mut ControllerNode, now: SimTime) {
        let Some(StaleController { state, waiting }) = node.stale.take() else { return };
        let refuse = |proposal: Proposal| {
            let known = state.partition(PartitionIndex(proposal.partition));
            let is_same = known.is_some_and(|known| known.leader_epoch == proposal.leader_epoch);
            let error =
                if is_same { ControllerError::NotController } else { ControllerError::FencedLeaderEpoch };
            (proposal, Err(error))
        };
        for letter in waiting {
            let Letter { broker, life, content } = node.open(letter);
            if let Content::AlterPartition { proposals, .. } = content {
                let answer = Content::PartitionsAltered(proposals.into_iter().map(refuse).collect());
                self.send_to_broker(node, (broker, life), answer, now);
            }
        }
    }

    pub(crate) fn alter_partition(
        &self,
        controller: &mut Controller,
        sender: u32,
        sender_epoch: BrokerEpoch,
        proposal: &Proposal,
    ) -> Result<AlteredPartition, ControllerError> {
        let Proposal { partition, leader_epoch, partition_epoch, isr, registrations } = *proposal;
        let member = |slot: ReplicaSlot| {
            let broker = BrokerId(self.replica(partition as usize, slot).broker as u16);
            let is_sender = u32::from(broker.0) == sender;
            IsrMember { broker, epoch: if is_sender { Some(sender_epoch) } else { registrations[slot] } }
        };
        let isr: SmallVec<[IsrMember; 8]> = isr.iter().map(member).collect();
        let change = IsrChange {
            version: self.spec.profile.controller.alter_partition_version().unwrap_or(0),
            sender: BrokerId(sender as u16),
            sender_epoch,
            partition: PartitionIndex(partition),
            leader_epoch,
            partition_epoch,
            isr: &isr,
            recovery: LeaderRecovery::Recovered,
        };
        let altered = controller.alter_partition(&change)?;
        Ok(AlteredPartition {
            leader_epoch: altered.leader_epoch,
            partition_epoch: altered.partition_epoch,
            isr: self.slots(partition as usize, &altered.isr),
        })
    }

    /// The replicas on these brokers.
    pub(crate) fn slots(&self, partition: usize, brokers: &[BrokerId]) -> ReplicaSet {
        let slots = brokers.iter().filter_map(|broker| self.slot_on(partition, u32::from(broker.0)));
        slots.collect()
    }

    /// Enters what the controller has written into the books, and sends it to the brokers that wait
    /// for metadata.
    fn publish(&mut self, node: &mut ControllerNode, now: SimTime, observer: &mut dyn Observer) {
        let author = node.author;
        let (mut changed, mut fenced) = (Vec::new(), 0);
        for record in node.state.take_records() {
            match &record.change {
                MetadataChange::PartitionChanged(partition, state) => {
                    let broker = state.leader.map_or(NONE, |leader| leader.0.into());
                    let leader = Leader { broker, epoch: state.leader_epoch };
                    self.metadata.change_at(record.offset as u32, partition.0, leader);
                    let is_unclean = self.note_partition(partition.0 as usize, state, author, now, observer);
                    changed.push((*partition, is_unclean));
                }
                MetadataChange::BrokerFenced(broker) => {
                    self.stats.brokers_fenced += 1;
                    fenced += 1;
                    self.tell_broker(broker.0.into(), BrokerChangeKind::Fenced, now, observer);
                }
                MetadataChange::BrokerUnfenced(broker) => {
                    self.tell_broker(broker.0.into(), BrokerChangeKind::Unfenced, now, observer);
                }
                MetadataChange::BrokerShuttingDown(broker) => {
                    self.tell_broker(broker.0.into(), BrokerChangeKind::ShuttingDown, now, observer);
                }
                _ => {}
            }
            node.log.push_back(record);
        }
        for (partition, is_unclean) in changed {
            let Some(property) = node.state.broken_invariant(partition) else { continue };
            let defect = match (is_unclean, fenced) {
                (true, _) if self.spec.profile.defects.contains(Defect::Kafka19522) => {
                    Some(Defect::Kafka19522)
                }
                (_, 2..) if self.spec.profile.defects.contains(Defect::Kafka13173) => {
                    Some(Defect::Kafka13173)
                }
                _ => None,
            };
            let cause =
                defect.filter(|_| property == Property::FencedNotInIsr).map_or(Cause::Unknown, Cause::Defect);
            observer.history(now, &HistoryEvent::Violated { partition: partition.0, property, cause });
        }
        node.prune();
        for broker in 0..node.brokers.len() {
            let up_to = node.last_offset_for(broker as u32);
            let is_latest = up_to == node.state.next_offset() - 1;
            let process = &mut node.brokers[broker];
            let is_behind = if process.has_metadata { process.metadata_offset < up_to } else { is_latest };
            if process.awaits_metadata && is_behind && node.state.informs(BrokerId(broker as u16)) {
                process.awaits_metadata = false;
                let life = process.life;
                self.send_to_broker(node, (broker as u32, life), Content::Metadata { up_to }, now);
            }
        }
    }

    /// The controller has changed a partition. Returns whether it elected a leader that may lack committed records.
    fn note_partition(
        &mut self,
        partition: usize,
        state: &PartitionState,
        author: IsrAuthor,
        now: SimTime,
        observer: &mut dyn Observer,
    ) -> bool {
        self.note_isr_time(partition, now);
        let (isr, elr) = (self.slots(partition, &state.isr), self.slots(partition, &state.elr));
        let leader = state.leader.and_then(|leader| self.slot_on(partition, leader.0.into()));
        let replicas = self.slots(partition, &state.replicas);
        let books = &mut self.partitions[partition];
        let is_moving = replicas != books.replicas || !books.isr.is_subset_of(replicas);
        let author = if is_moving { IsrAuthor::Controller("reassign") } else { author };
        books.replicas = replicas;
        books.replication_factor = (state.replicas.len() - state.adding.len()) as u32;
        let (old_isr, former) = (books.isr, books.leader);
        books.leader = leader;
        let eligible = old_isr.union(std::mem::replace(&mut books.elr, elr));
        let elected = leader.filter(|_| leader != former);
        let is_recovering = state.recovery == LeaderRecovery::Recovering;
        let was_recovering = std::mem::replace(&mut books.is_recovering, is_recovering);
        let unclean =
            is_recovering && elected.is_some_and(|slot| !was_recovering || !eligible.contains(slot));
        if let Some(slot) = elected {
            // Without an eligible replica the controller elects the last known leader, whatever the setting says.
            let is_unclean = unclean && self.limits.unclean_leader_election;
            observer.history(
                now,
                &HistoryEvent::Elected { replica: self.replica_id(partition, slot), is_unclean },
            );
        }
        if leader != former {
            self.stats.leader_changes += 1;
            let id = |slot: ReplicaSlot| self.replica(partition, slot).broker_id;
            observer.leader_changed(&LeaderChange {
                at: now,
                partition,
                from: former.map(id),
                to: leader.map(id),
                leader_epoch: state.leader_epoch,
                partition_epoch: state.partition_epoch,
                unclean,
                by: author,
            });
        }
        if is_moving && !isr.is_subset_of(old_isr) {
            // The leader has added the last new replica, and the controller then removes the old ones.
            let both = old_isr.union(isr);
            self.note_isr_change(partition, both, IsrAuthor::Leader, now, observer);
        }
        if isr != self.partitions[partition].isr {
            self.note_isr_change(partition, isr, author, now, observer);
        }
        self.note_availability(partition, now, observer);
        unclean
    }

    pub(crate) fn broker_receives(&mut self, letter: u32, now: SimTime, observer: &mut dyn Observer) {
        self.with_controller(|cluster, node| {
            let Letter { broker, life, content } = node.open(letter);
            if node.brokers[broker as usize].life != life {
                return;
            }
            if !matches!(content, Content::HeartbeatAnswer { .. }) {
                cluster.end_idle();
            }
            match content {
                Content::Registered(answer) => cluster.registered(node, broker, answer, now),
                Content::HeartbeatAnswer { number, answer } => {
                    cluster.heartbeat_answered(node, broker, (number, answer), now, observer);
                }
                Content::PartitionsAltered(answers) => {
                    cluster.partitions_altered(node, broker, answers, now, observer);
                }
                Content::Metadata { up_to } => {
                    cluster.apply_metadata(node, broker, (up_to, false), now, observer);
                    cluster.send_to_controller(node, broker, Content::FetchMetadata, now);
                }
                _ => {}
            }
        });
    }
}
