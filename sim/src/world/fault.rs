//! Starts and ends the injected faults of a scenario, and finds the nodes or links that they affect.
//!
//! A [`Fault`] starts at a planned time, or after a trigger event such as an ISR shrink. It can repeat, and each start
//! is an [`Occurrence`]. [`Cluster::start_fault`] applies an occurrence, and [`Cluster::end_fault`] reverts it.
//!
//! A parameter called `index` is the position of the fault in `ClusterSpec::faults`.

use std::collections::VecDeque;

use super::actions::Applied;
use super::{Cluster, view};
use crate::clients::MirrorTask;
use crate::engine::{RandomStream, Scheduler, SimDuration, SimTime, Streams};
use crate::event::{
    self, BrokerChangeKind, Change, Event, Evidence, Observer, RecordEvent, Removal, Scope,
};
use crate::hardware::network::{Envelope, Peer};
use crate::hardware::scheduled::Scheduled;
use crate::spec::{
    BrokerFault, BrokerRef, FailoverCause, FaultEffect, FaultSpec, FaultTrigger, Impairment,
    LinkSet, Node, OperatorCommand, PartitionAction, Stop, Target,
};
use isrlab_protocol::Offset;
use isrlab_protocol::controller::{BrokerIndex, PartitionIndex};
use isrlab_protocol::node::broker::Disk;
use isrlab_protocol::node::{Broker, ConnectionId, ControllerStop, Host, NodeEvent};

// After a pause, a broker's threads wake up at different times (see `Cluster::race_with_check`). These constants give
// the times in steps of up to `wake.time`. They are fitted to real runs; see `kafka/validation/races`.
/// The number of random steps before a resumed broker reads from a client's connection.
const CLIENT_WAKE_STEPS: u32 = 1;
/// The number of random steps before a resumed broker reads from a follower's connection.
const FOLLOWER_WAKE_STEPS: u32 = 2;
/// The time that a resumed broker needs to check the ISRs of all its partitions, as a multiple of `wake.time`.
const LATE_CHECK_STEPS: u64 = 2;

/// The reason why a fault of a stopped broker had no effect.
const NOT_RUNNING: &str = "the broker was not running";
/// The reason why a fault with a random broker had no effect.
const NONE_RUNNING: &str = "no broker was running";

/// One start of a fault, stored until it ends. A repeating fault has several occurrences.
#[derive(Clone, Debug)]
struct Occurrence {
    /// The brokers that the fault targets. A role such as "the leader" is resolved when the occurrence starts.
    brokers: Vec<BrokerIndex>,
    end: SimTime,
}

/// An occurrence that slows down brokers which were not running when it started.
#[derive(Clone, Debug)]
struct DormantOccurrence {
    brokers: Vec<BrokerIndex>,
    start: SimTime,
    /// `None` if the effect stays, as a throttle does.
    end: Option<SimTime>,
}

/// The end offset that a replica's log reached at some time.
#[derive(Clone, Copy, Debug)]
struct LogEnd {
    at: SimTime,
    host: Host,
    end: Offset,
}

/// A follower that has stopped fetching a partition, because of a `fetcher-stall` fault that has no fixed length.
#[derive(Clone, Copy, Debug)]
pub(super) struct Stall {
    /// The index of the fault.
    fault: u32,
    host: Host,
}

/// An injected fault and its state during the run.
#[derive(Clone, Debug)]
pub(super) struct Fault {
    pub spec: FaultSpec,
    /// When the next occurrence is due. The occurrence starts `delay` later. A fault with a trigger waits for its
    /// trigger event from this time on.
    next_due: Option<SimTime>,
    delay: SimDuration,
    /// The random stream for `delay`; `None` if the fault has no `spread`.
    delay_stream: Option<RandomStream>,
    /// The random stream that picks the target broker; `None` unless the target is [`BrokerRef::Random`].
    broker_stream: Option<RandomStream>,
    /// The number of occurrences that had an effect.
    pub applied: u64,
    /// The occurrences whose brokers were all stopped. Each has an effect only if a broker starts in time.
    dormant: Vec<DormantOccurrence>,
    /// Why an occurrence had no effect, such as "the broker was not running". Only the first reason is kept.
    obstacle: Option<&'static str>,
    /// The scheduled end of the first occurrence; `None` until that occurrence has started.
    pub first_end: Option<SimTime>,
    /// The active occurrences, oldest first.
    active: VecDeque<Occurrence>,
    /// The number of occurrences that have ended before their scheduled end.
    ended_early: usize,
    /// For a power loss: the flushed end offset of each log, by broker.
    flushed_ends: Vec<Vec<Offset>>,
    /// For a power loss with a trigger: the log end offsets that are not flushed yet, oldest first. The time of the
    /// power loss is not known in advance, so entries move to `flushed_ends` as they age.
    unflushed_ends: VecDeque<LogEnd>,
    /// The broker that the trigger event was about, such as the follower that left the ISR; `None` until the trigger
    /// fires. For a [`FaultEffect::Hold`] that names a broker, the broker whose message it waits for.
    subject: Option<BrokerIndex>,
}

impl Fault {
    pub(crate) fn new(spec: &FaultSpec, streams: &Streams) -> Self {
        let mut fault = Fault {
            spec: spec.clone(),
            next_due: None,
            delay: SimDuration::ZERO,
            delay_stream: (!spec.schedule.spread.is_zero())
                .then(|| streams.stream(&spec.name, "delay")),
            broker_stream: spec
                .effect
                .has_random_broker()
                .then(|| streams.stream(&spec.name, "broker")),
            applied: 0,
            dormant: Vec::new(),
            obstacle: None,
            first_end: None,
            active: VecDeque::new(),
            ended_early: 0,
            flushed_ends: Vec::new(),
            unflushed_ends: VecDeque::new(),
            subject: None,
        };
        fault.plan(Some(spec.schedule.at));
        fault
    }

    /// Sets the next occurrence to `at` if that is before `until`, and draws its delay.
    fn plan(&mut self, at: Option<SimTime>) {
        self.next_due = at.filter(|&at| self.spec.schedule.until.is_none_or(|until| at < until));
        if let Some(stream) = &mut self.delay_stream {
            self.delay = stream.duration_up_to(self.spec.schedule.spread);
        }
    }

    /// Plans the next repetition, `every` after the current occurrence was due. A one-off fault gets no repetition.
    fn plan_repetition(&mut self) {
        let next = match (self.next_due, self.spec.schedule.every) {
            (Some(at), Some(every)) if self.spec.can_repeat() => Some(at + every),
            _ => None,
        };
        self.plan(next);
    }

    /// Schedules the next planned occurrence. If the fault has a trigger, [`Self::on_trigger`] does that instead.
    pub(crate) fn schedule(&self, index: u32, scheduler: &mut Scheduler<Scheduled>) {
        let Some(at) = self
            .next_due
            .map(|at| (at + self.delay).max(scheduler.now()))
        else {
            return;
        };

        // A power loss truncates each log to its end offset at the last flush, so schedule that flush. With a trigger,
        // the time of the power loss is unknown, so track the end offsets from the start of the run.
        if let Some(unflushed) = self.spec.effect.unflushed() {
            let flush = if self.spec.schedule.after.is_some() {
                SimTime::ZERO
            } else {
                at - unflushed
            };
            scheduler.schedule(flush.max(scheduler.now()), Scheduled::Flush(index));
        }

        if self.spec.schedule.after.is_none() {
            scheduler.schedule(at, self.first_event(index));
        }
    }

    /// Whether an occurrence is planned, or may still be triggered.
    pub(super) fn can_start_after(&self, now: SimTime) -> bool {
        let schedule = &self.spec.schedule;
        let delay = self.delay
            + schedule
                .after
                .map_or(SimDuration::ZERO, |trigger| trigger.delay);
        self.next_due.is_some() && schedule.until.is_none_or(|until| now <= until + delay)
    }

    /// Explains why the fault has never had an effect. The text is a clause, for use in a longer message.
    pub(super) fn why_idle(&self) -> String {
        let is_hold = matches!(self.spec.effect, FaultEffect::Hold { .. });
        match (self.obstacle, self.spec.schedule.after) {
            (Some(obstacle), _) => obstacle.to_owned(),
            (None, Some(trigger)) if self.subject.is_none() => {
                format!("its trigger {} did not occur in time", trigger.event.name())
            }
            (None, _) if is_hold => "no such message was sent in time".to_owned(),
            (None, _) => "the load ended before it was due".to_owned(),
        }
    }

    /// Returns the event that begins an occurrence of the fault.
    ///
    /// A [`FaultEffect::Hold`] starts only when the message that it will delay is sent.
    fn first_event(&self, index: u32) -> Scheduled {
        match self.spec.effect {
            FaultEffect::Hold { .. } => Scheduled::AwaitMessage(index),
            _ => Scheduled::FaultStarts(index),
        }
    }

    /// Schedules the fault if it is waiting for this trigger `event`. `subject` is the broker that the event is about.
    /// Only the first matching event counts.
    fn on_trigger(
        &mut self,
        index: u32,
        event: FaultTrigger,
        subject: BrokerIndex,
        scheduler: &mut Scheduler<Scheduled>,
    ) {
        let now = scheduler.now();
        let Some(trigger) = self.spec.schedule.after else {
            return;
        };
        let Some(from) = self.next_due else {
            return;
        };

        let is_waiting = self.subject.is_none()
            && from <= now
            && self.spec.schedule.until.is_none_or(|until| now < until);
        if is_waiting && event == trigger.event {
            self.subject = Some(subject);
            scheduler.schedule(now + trigger.delay + self.delay, self.first_event(index));
        }
    }

    /// Notes the new end offset of a log, so that a power loss knows which records are on the disk.
    fn on_log_end(&mut self, now: SimTime, host: Host, end: Offset) {
        // A truncation lowers the flushed end offset, because the records that replace the truncated records are not on
        // the disk yet.
        if let Some(flushed) = self.flushed_ends.get_mut(host.broker.index()) {
            flushed[host.replica] = flushed[host.replica].min(end);
        }

        if let Some(unflushed) = self.spec.effect.unflushed()
            && self.spec.schedule.after.is_some()
            && self.next_due.is_some()
        {
            self.unflushed_ends.push_back(LogEnd { at: now, host, end });
            self.flush_before(now - unflushed);
        }
    }

    /// Treats the log changes before `time` as flushed: moves their end offsets to `flushed_ends`.
    fn flush_before(&mut self, time: SimTime) {
        while let Some(LogEnd { host, end, .. }) =
            self.unflushed_ends.pop_front_if(|log| log.at < time)
        {
            self.flushed_ends[host.broker][host.replica] = end;
        }
    }

    /// Returns the end offset that each log of a broker keeps in this power loss.
    fn ends_on_disk(&self, broker: BrokerIndex) -> Vec<Offset> {
        let mut ends = self.flushed_ends[broker].clone();
        // A truncation since the flush also removes flushed records.
        for &LogEnd { host, end, .. } in &self.unflushed_ends {
            if host.broker == broker {
                ends[host.replica] = ends[host.replica].min(end);
            }
        }
        ends
    }

    /// Stores the current end offset of every log as flushed. The power loss will drop all later appends.
    pub(crate) fn flush(&mut self, brokers: &[Broker]) {
        let ends = |broker: &Broker| {
            broker
                .replicas()
                .iter()
                .map(|replica| replica.log().log_end_offset)
                .collect()
        };
        self.flushed_ends = brokers.iter().map(ends).collect();
    }
}

/// Calls `fire` with each trigger that an event may match, and the `broker.id` that the event is about. The id is
/// `None` if the trigger does not match after all, such as `IsrShrink` when no broker left the ISR.
fn find_triggers(event: &Event<'_>, mut fire: impl FnMut(FaultTrigger, Option<i32>)) {
    use FaultTrigger::*;
    let change = match event {
        Event::Record(RecordEvent::Appended { replica, .. }) => {
            return fire(Append, Some(replica.broker));
        }
        Event::Change(change) => change,
        _ => return,
    };

    let only_in = |one: &[i32], other: &[i32]| one.iter().copied().find(|id| !other.contains(id));
    match change {
        Change::IsrProposed { followers, .. } => fire(IsrProposal, followers.first().copied()),
        Change::Isr(isr) => {
            fire(IsrShrink, only_in(&isr.old_isr, &isr.new_isr));
            fire(IsrExpand, only_in(&isr.new_isr, &isr.old_isr));
        }
        Change::Election(election) => fire(Election, election.to),
        Change::Role(role) if role.leads => fire(BecomeLeader, Some(role.broker)),
        Change::Reassigned { added, removed, .. } => fire(
            ReassignmentCompleted,
            added.first().or(removed.first()).copied(),
        ),
        Change::Truncation(truncation)
            if matches!(truncation.reason, Removal::Truncation(_))
                && truncation.to < truncation.from =>
        {
            fire(Truncation, Some(truncation.broker))
        }
        Change::Broker(change) => match change.kind {
            BrokerChangeKind::Fenced => fire(BrokerFenced, Some(change.broker)),
            BrokerChangeKind::Unfenced => fire(BrokerUnfenced, Some(change.broker)),
            BrokerChangeKind::Registered => fire(BrokerRegistered, Some(change.broker)),
            _ => {}
        },
        _ => {}
    }
}

/// Returns the replica and its new end offset if an event changes a log.
fn new_log_end(event: &Event<'_>) -> Option<(event::PartitionReplica, Offset)> {
    match *event {
        Event::Record(
            RecordEvent::Appended { replica, span, .. } | RecordEvent::Replicated { replica, span },
        ) => Some((replica, span.end)),
        Event::Change(Change::Truncation(event::Truncation {
            partition,
            broker,
            to,
            ..
        })) => Some((event::PartitionReplica { partition, broker }, to)),
        Event::Change(Change::LogDeleted {
            partition, broker, ..
        }) => Some((event::PartitionReplica { partition, broker }, 0)),
        _ => None,
    }
}

fn ascending(partitions: impl Iterator<Item = PartitionIndex>) -> Vec<PartitionIndex> {
    let mut sorted: Vec<_> = partitions.collect();
    sorted.sort_unstable();
    sorted
}

impl Cluster {
    /// Passes the events that the last handler emitted to the faults that wait for a trigger.
    ///
    /// Triggers fire in the order of the variants of `FaultTrigger`, which matters only for faults that start at the
    /// same time. The sort is stable, so each fault still sees its earliest matching event first.
    #[cold]
    pub(super) fn fire_triggers(&mut self) {
        let now = self.now();
        let monitor = &mut self.environment.monitor;
        let mut fired = smallvec::SmallVec::<[_; 4]>::new();
        for event in monitor.take_triggers() {
            find_triggers(&event, |trigger, subject| {
                fired.extend(subject.map(|id| (trigger, id)))
            });

            if let Some((event::PartitionReplica { partition, broker }, end)) = new_log_end(&event)
                && let Some(&host) = self.config.partitions[partition]
                    .hosts
                    .iter()
                    .find(|host| self.spec.brokers[host.broker].id == broker)
            {
                for fault in &mut self.faults {
                    fault.on_log_end(now, host, end);
                }
                if let Some(flushes) = &mut self.flushes {
                    flushes.on_log_end(host, end, now);
                }
            }

            if let Some(flushes) = &mut self.flushes
                && let Event::Change(Change::Broker(change)) = &event
            {
                flushes.on_process(self.spec.broker_index(change.broker), change.kind, now);
            }
        }

        fired.sort_by_key(|&(trigger, _)| trigger);
        for (trigger, subject) in fired {
            let subject = self.spec.broker_index(subject);
            for (index, fault) in (0..).zip(&mut self.faults) {
                fault.on_trigger(index, trigger, subject, &mut self.environment.scheduler);
            }
        }
    }

    /// Returns the broker that a reference, such as "the leader of this partition", means now for the fault with this
    /// `index`. Returns `None` if no broker matches.
    fn resolve(&mut self, index: usize, broker: BrokerRef) -> Option<BrokerIndex> {
        match broker {
            BrokerRef::Id(id) => Some(self.spec.broker_index(id)),
            BrokerRef::LeaderOf { topic, partition } => {
                let partition = self.spec.partition_index((topic, partition));
                let (leader, _) = view!(self).latest_leader(partition);
                Some(leader.broker)
            }
            BrokerRef::Subject => self.faults[index].subject,
            BrokerRef::Random => self.pick_running_broker(index),
        }
    }

    /// Draws a broker for the fault with this `index`; `None` if no broker is running.
    fn pick_running_broker(&mut self, index: usize) -> Option<BrokerIndex> {
        let all = self.spec.brokers.iter();
        let all = all.map(|broker| self.spec.broker_index(broker.id));
        let running: Vec<_> = all
            .filter(|&broker| self.brokers[broker].is_running())
            .collect();
        if running.is_empty() {
            return None;
        }

        let stream = self.faults[index].broker_stream.as_mut()?;
        Some(running[stream.below(running.len() as u64) as usize])
    }

    /// Tells the network to catch the next message that a [`FaultEffect::Hold`] fault wants to delay.
    pub(super) fn await_message(&mut self, index: u32) {
        let fault = index as usize;
        let FaultEffect::Hold {
            broker: named,
            message,
            ..
        } = self.faults[fault].spec.effect
        else {
            return;
        };

        // The network reads `None` as "any broker". So give up if the fault names a broker that cannot be resolved.
        let broker = named.and_then(|named| self.resolve(fault, named));
        if named.is_some() && broker.is_none() {
            self.faults[fault].obstacle = Some(NONE_RUNNING);
            return;
        }

        let fault = &mut self.faults[fault];
        let network = &mut self.environment.network;
        network.await_message(index, message, broker, fault.spec.schedule.until);
        fault.subject = broker.or(fault.subject);
    }

    /// Returns the brokers that the fault with this `index` targets if it starts now.
    fn named_brokers(&mut self, index: usize) -> Vec<BrokerIndex> {
        let fault = &self.faults[index];
        match (fault.spec.effect.target(), &fault.spec.effect) {
            (None, _) => Vec::new(),
            (_, FaultEffect::Hold { .. }) => fault.subject.into_iter().collect(),
            (Some(Target::One(broker)), _) => self.resolve(index, broker).into_iter().collect(),
            (Some(Target::List(ids)), _) => {
                ids.iter().map(|&id| self.spec.broker_index(id)).collect()
            }
        }
    }

    /// Returns the part of the cluster that an effect touches. `ids` has the `broker.id`s of the targeted brokers.
    fn scope(&self, effect: &FaultEffect, ids: Vec<i32>) -> Scope {
        use OperatorCommand::*;
        let index_of = |&target| self.spec.partition_index(target);

        match effect {
            FaultEffect::Controller(..) | FaultEffect::Hold { broker: None, .. } => Scope::Cluster,
            FaultEffect::Brokers(..)
            | FaultEffect::Restarts(..)
            | FaultEffect::Hold { .. }
            | FaultEffect::Admin(PreferLeader(..)) => Scope::Brokers(ids),
            FaultEffect::Links { links, .. } => match links.clone() {
                LinkSet::Between {
                    from,
                    to,
                    both_ways,
                } => Scope::Links {
                    from: Some(self.with_controller(from)),
                    to: Some(self.with_controller(to)),
                    both_ways,
                    client: None,
                },
                LinkSet::Internal => {
                    let nodes: Vec<_> = self
                        .spec
                        .brokers
                        .iter()
                        .map(|broker| Node::Broker(broker.id))
                        .collect();
                    Scope::Links {
                        from: Some([&nodes[..], &[Node::Controller]].concat()),
                        to: Some(nodes),
                        both_ways: true,
                        client: None,
                    }
                }
                LinkSet::OfBrokers(_) => Scope::Links {
                    to: Some(self.other_brokers_and_clients(&ids)),
                    from: Some(ids.into_iter().map(Node::Broker).collect()),
                    both_ways: true,
                    client: None,
                },
                LinkSet::Connections(client, servers) => Scope::Links {
                    client: match client {
                        Some(Node::Broker(id)) => Some(id),
                        _ => None,
                    },
                    from: client.map(|node| vec![node]),
                    to: servers.map(|_| ids.into_iter().map(Node::Broker).collect()),
                    both_ways: true,
                },
            },
            FaultEffect::Partition(partition, _)
            | FaultEffect::Admin(CancelReassignment(partition)) => {
                Scope::Partitions(vec![index_of(partition)])
            }
            FaultEffect::Admin(Elect(partitions, _)) => {
                Scope::Partitions(ascending(partitions.iter().map(index_of)))
            }
            FaultEffect::Admin(Reassign(moves)) => {
                Scope::Partitions(moves.targets.keys().map(index_of).collect())
            }
            &FaultEffect::Admin(SetMinIsr(topic, _)) => {
                Scope::Partitions(self.spec.partitions_of(topic).map(PartitionIndex).collect())
            }
            &FaultEffect::Mirror { mirror, .. } => {
                let copies = self.spec.lag.mirrors[mirror].partitions.iter();
                Scope::Reader(ascending(copies.map(|(_, target)| index_of(target))))
            }
            FaultEffect::ShareWrites { .. } => Scope::Reader(Vec::new()),
        }
    }

    /// Returns all clients, and the brokers whose `broker.id` is not among `ids`.
    fn other_brokers_and_clients(&self, ids: &[i32]) -> Vec<Node> {
        let spec = &self.spec;
        let brokers = spec.brokers.iter().map(|broker| broker.id);
        let others = brokers.filter(|id| !ids.contains(id)).map(Node::Broker);

        let producers = spec.producers.iter().map(|producer| &producer.name);
        let consumers = spec.consumers.iter().map(|consumer| &consumer.name);
        let groups = spec.lag.share_groups.iter().map(|group| &group.name);
        let clients = producers.chain(consumers).chain(groups);
        others.chain(clients.cloned().map(Node::Client)).collect()
    }

    /// Starts an occurrence of a fault, and schedules its end and the next occurrence.
    pub(super) fn start_fault(&mut self, index: u32, observer: &mut dyn Observer) {
        let now = self.now();
        let fault = index as usize;
        self.faults[fault].plan_repetition();
        self.faults[fault].schedule(index, &mut self.environment.scheduler);

        let mut spec = self.faults[fault].spec.clone();
        self.faults[fault]
            .first_end
            .get_or_insert(now + spec.effect.length());
        let end = now + spec.effect.active_time();
        let brokers = self.named_brokers(fault);
        self.faults[fault].active.push_back(Occurrence {
            brokers: brokers.clone(),
            end,
        });

        let ids: Vec<_> = brokers
            .iter()
            .map(|&broker| self.spec.brokers[broker].id)
            .collect();
        let names_one_broker = matches!(spec.effect.target(), Some(Target::One(_)));
        let broker = ids.first().copied().filter(|_| names_one_broker);
        let lacks_broker = names_one_broker && broker.is_none();
        if let FaultEffect::Links { links, .. } = &mut spec.effect {
            links.resolve(&ids);
        }
        let scope = self.scope(&spec.effect, ids);
        observer.emit(
            now,
            Change::FaultStarted {
                fault,
                broker,
                scope,
            },
        );

        self.environment.monitor.end_actions(now);
        let mut applied = Applied {
            fault,
            spec: &spec,
            brokers: &brokers,
            stopped: Vec::new(),
            has_truncated: false,
        };
        // After a deletion, the records that a reader had still to read are gone. So find those first.
        if matches!(spec.effect, FaultEffect::Partition(..)) {
            self.begin_actions(&applied);
            self.measure_lags();
        }

        let truncations = self.environment.monitor.tracker().truncations();
        let mut has_effect = self.apply(index, &spec, &brokers, &mut applied.stopped, observer);
        self.supersede_restarts(fault, &applied.stopped);
        applied.has_truncated = self.environment.monitor.tracker().truncations() > truncations;
        // A link or a broker that the fault does not find now can appear while it lasts.
        let may_act = has_effect || matches!(spec.effect, FaultEffect::Links { .. });
        if has_effect && self.slows_only_stopped_brokers(&spec.effect, &brokers) {
            has_effect = false;
            let stays = matches!(
                spec.effect,
                FaultEffect::Brokers(_, BrokerFault::Throttle(_))
            );
            self.faults[fault].obstacle.get_or_insert(NOT_RUNNING);
            self.faults[fault].dormant.push(DormantOccurrence {
                brokers: brokers.clone(),
                start: now,
                end: (!stays).then_some(end),
            });
        }
        has_effect |= self.apply_to_voters(&spec);
        if has_effect || may_act {
            self.begin_actions(&applied);
        }
        self.check_quorum(observer);
        // A fault with several steps, such as a rolling restart, takes its first step now. It ends only with the
        // operator's last command.
        let may_end = if spec.effect.is_operation() {
            self.operate(index, observer)
        } else {
            true
        };
        self.propagate(observer);

        if has_effect {
            self.last_fault = Some(now);
            self.faults[fault].applied += 1;
        } else if lacks_broker {
            self.faults[fault].obstacle.get_or_insert(NONE_RUNNING);
        } else {
            let obstacle = self.obstacle(&spec.effect, &brokers);
            self.faults[fault].obstacle.get_or_insert(obstacle);
        }
        observer.emit(now, Evidence::FaultApplied { fault, has_effect });
        self.environment
            .monitor
            .on_fault_started(index, &applied.stopped);
        self.check_invariants();
        self.end_killed_pauses(&applied.stopped, observer);

        if end > now {
            self.environment
                .scheduler
                .schedule(end, Scheduled::FaultEnds(index));
        } else if may_end {
            self.end_fault(index, observer);
        }
    }

    /// Whether an `effect` only slows down its `brokers`, and none of them is running.
    ///
    /// A cut is more than that, because it also keeps a stopped broker's machine from refusing connections.
    fn slows_only_stopped_brokers(&self, effect: &FaultEffect, brokers: &[BrokerIndex]) -> bool {
        use BrokerFault::*;
        let only_slows = match effect {
            FaultEffect::Brokers(_, fault) => {
                matches!(
                    fault,
                    DiskDelay { .. } | Limit { .. } | MetadataDelay(_) | Throttle(_)
                )
            }
            FaultEffect::Links { how, .. } => !how.is_cut(),
            _ => false,
        };
        let is_down = |&broker: &BrokerIndex| !self.brokers[broker].is_running();
        only_slows && !brokers.is_empty() && brokers.iter().all(is_down)
    }

    /// Counts the occurrences of a fault that had an effect only when one of their brokers started.
    pub(super) fn occurrences_after_restart(&self, fault: &Fault) -> u64 {
        let has_restart = |occurrence: &&DormantOccurrence| {
            let brokers = occurrence.brokers.iter();
            let mut restarts =
                brokers.flat_map(|&broker| &self.environment.machines[broker].restarts);
            restarts.any(|&at| occurrence.start <= at && occurrence.end.is_none_or(|end| at < end))
        };
        fault.dormant.iter().filter(has_restart).count() as u64
    }

    /// Explains why an `effect` on these `brokers` has just changed nothing. The text is a clause, for use in a longer
    /// message.
    fn obstacle(&self, effect: &FaultEffect, brokers: &[BrokerIndex]) -> &'static str {
        use BrokerFault::*;
        let is_down = |&broker: &BrokerIndex| !self.brokers[broker].is_running();

        match effect {
            FaultEffect::Controller(..)
            | FaultEffect::Admin(_)
            | FaultEffect::Brokers(_, SessionExpiry)
                if !self.controller.is_active() =>
            {
                "no controller was active"
            }
            FaultEffect::Admin(OperatorCommand::CancelReassignment(_)) => {
                "the controller found no reassignment that it could cancel"
            }
            FaultEffect::Admin(OperatorCommand::Elect(..) | OperatorCommand::PreferLeader(..)) => {
                "the command elected no other leader"
            }
            FaultEffect::Admin(OperatorCommand::Reassign(moves)) if self.moves_nothing(moves) => {
                "the partitions already had those replicas"
            }
            FaultEffect::Admin(_) => "the controller refused the request",

            FaultEffect::Brokers(_, DeleteCheckpoints) if brokers.iter().all(is_down) => {
                "the broker had no checkpoints"
            }
            FaultEffect::Brokers(_, DeleteCheckpoints) => "the broker was running",
            FaultEffect::Brokers(..) if brokers.iter().all(is_down) => NOT_RUNNING,
            FaultEffect::Brokers(_, Stop(..)) => "the broker was already shutting down",
            FaultEffect::Brokers(_, FetcherStall(..)) => {
                "the broker was no follower of that partition"
            }
            FaultEffect::Brokers(_, SessionExpiry) => "the broker had no session",
            FaultEffect::Brokers(..) => "the broker was not in a state to do that",

            FaultEffect::Partition(_, PartitionAction::OffloadRecords) => {
                "no replica had records to offload"
            }
            FaultEffect::Partition(..) => "no leader carried out the request",
            FaultEffect::Links { .. } => "those nodes had no connection while it lasted",
            FaultEffect::Mirror { .. } => "no task of the mirror was running",
            FaultEffect::Controller(..)
            | FaultEffect::Restarts(..)
            | FaultEffect::Hold { .. }
            | FaultEffect::ShareWrites { .. } => "it changed nothing",
        }
    }

    /// Applies the fault with this `index`, which targets `brokers`. Returns whether the fault had an effect, and adds
    /// the brokers that it stops to `stopped`.
    fn apply(
        &mut self,
        index: u32,
        spec: &FaultSpec,
        brokers: &[BrokerIndex],
        stopped: &mut Vec<BrokerIndex>,
        observer: &mut dyn Observer,
    ) -> bool {
        let now = self.now();
        match spec.effect {
            FaultEffect::Brokers(_, ref fault) => {
                let mut has_effect = false;
                for &affected in brokers {
                    let was_running = self.brokers[affected].is_running();
                    let applied = self.apply_to_broker(index, fault, affected, observer);
                    self.propagate(observer);
                    has_effect |= applied;
                    // A stopped broker that loses its disk counts as stopped by this fault from now on.
                    let how = spec.effect.stop();
                    let stops = how.is_some_and(|how| was_running || how == Stop::DiskLoss);
                    if applied && stops {
                        let broker = self.spec.brokers[affected].id;
                        observer.emit(now, Evidence::StoppedByFault { broker });
                        stopped.push(affected);

                        // The latest stop decides whether the broker restarts. For example, a crash during a controlled
                        // shutdown cancels the restart that the shutdown had planned.
                        if let BrokerFault::Stop(_, None) = fault {
                            self.never_restarted.insert(affected);
                        } else {
                            self.never_restarted.remove(&affected);
                        }
                    }
                }
                has_effect
            }

            FaultEffect::Restarts(_, restart) => {
                self.begin_restarts(index, restart, brokers);
                !brokers.is_empty()
            }

            FaultEffect::Links {
                ref links,
                how,
                length,
            } => {
                self.environment.monitor.on_network_fault(how);
                let network = &mut self.environment.network;
                let voters = &self.spec.quorum.voters;
                network.start_fault(&spec.name, links, how, now, now + length, voters)
            }

            // The network has already caught the message, and keeps it until the fault ends.
            FaultEffect::Hold { .. } => true,
            FaultEffect::Controller(_, length) if !self.spec.suspends_controller(&spec.effect) => {
                self.quorum.pause_active(now + length)
            }
            FaultEffect::Controller(cause, _) => self.stop_controller(cause, observer),
            FaultEffect::Admin(ref command) => self.send_command(index, command, observer),
            FaultEffect::Partition(target, action) => {
                self.apply_to_partition(action, self.spec.partition_index(target), observer)
            }

            FaultEffect::Mirror { mirror, how, .. } => {
                let mut has_effect = false;
                for task in self.spec.lag.tasks_of(mirror) {
                    has_effect |= self.mirror(task, observer, |task, cx| task.start_fault(how, cx));
                }
                has_effect
            }
            FaultEffect::ShareWrites { group, fault, .. } => {
                self.share_groups[group].start_write_fault(fault);
                true
            }
        }
    }

    /// Starts a fault on one broker. Returns whether it had an effect.
    fn apply_to_broker(
        &mut self,
        index: u32,
        fault: &BrokerFault,
        affected: BrokerIndex,
        observer: &mut dyn Observer,
    ) -> bool {
        use BrokerFault::*;
        match *fault {
            Pause(_) if !self.brokers[affected].is_running() => false,
            Pause(_) => {
                self.may_defer = true;
                if self.environment.machines[affected].pause(index) {
                    self.emit_process_event(affected, BrokerChangeKind::Paused, observer);
                }
                true
            }
            Stop(how, restart_after) => self.stop(index, how, restart_after, affected, observer),

            DiskDelay { extra, .. } => {
                self.environment.machines[affected].disk_delay += extra;
                true
            }
            Limit { device, limit, .. } => {
                self.environment.network.add_limit(affected, device, limit);
                self.environment.advance_transfers();
                true
            }
            MetadataDelay(_) => {
                self.controller.hold_metadata(affected, index);
                true
            }
            Throttle(ref rates) => {
                for &(side, rate) in rates {
                    self.brokers[affected].set_throttle_rate(side, rate);
                }
                true
            }

            FetcherStall(target, length) => {
                let Some(host) = self.host_on(affected, self.spec.partition_index(target)) else {
                    return false;
                };
                let is_stalled = self.broker(affected, observer, |broker, cx| {
                    broker.stall_replica(host.replica, index, cx)
                });
                // Without a fixed length, the stall lasts until a restart or a new leader epoch clears it.
                if is_stalled && length.is_none() {
                    observer.emit(self.now(), Evidence::DisturbanceBegan);
                    self.stalls.push(Stall { fault: index, host });
                }
                is_stalled
            }

            DeleteCheckpoints => self.brokers[affected].delete_checkpoints(),
            SessionExpiry => {
                self.controller(observer, |node, cx| node.expire_session(affected, cx))
            }
            Heartbeat if self.environment.machines[affected].is_paused() => false,
            Heartbeat => self.broker(affected, observer, Broker::heartbeat_now),
            LagTimeout(_) | MetadataRefresh if !self.is_responsive(affected) => false,
            LagTimeout(follower) => {
                let follower = self.spec.broker_index(follower);
                self.broker(affected, observer, |broker, cx| {
                    broker.time_out(follower, cx)
                })
            }
            MetadataRefresh => {
                let version = self.brokers[affected].metadata_version();
                for producer in &mut self.producers {
                    producer.client.set_metadata(version);
                }
                !self.producers.is_empty()
            }
        }
    }

    /// Applies an action to a partition. Returns whether it had an effect.
    fn apply_to_partition(
        &mut self,
        action: PartitionAction,
        partition: PartitionIndex,
        observer: &mut dyn Observer,
    ) -> bool {
        use PartitionAction::*;
        match action {
            DeleteRecords => {
                let Some(leader) = self.serving_leader(partition) else {
                    return false;
                };
                self.broker(leader.broker, observer, |broker, cx| {
                    broker.delete_records(leader.replica, cx)
                });
                true
            }

            OffloadRecords => {
                let mut has_effect = false;
                for host in &self.config.partitions[partition].hosts {
                    has_effect |= self.brokers[host.broker].offload_records(host.replica);
                }
                has_effect
            }

            EmptyIsrChange => {
                let Some(leader) = self.serving_leader(partition) else {
                    return false;
                };
                self.broker(leader.broker, observer, |broker, cx| {
                    broker.propose_same_isr(leader.replica, cx)
                })
            }
        }
    }

    /// Ends a broker's process. Returns whether that had an effect.
    fn stop(
        &mut self,
        index: u32,
        how: Stop,
        restart_after: Option<SimDuration>,
        affected: BrokerIndex,
        observer: &mut dyn Observer,
    ) -> bool {
        let mut surviving_ends;
        let disk = match how {
            Stop::Shutdown => {
                return self.broker(affected, observer, |broker, cx| {
                    broker.shut_down(restart_after, cx)
                });
            }
            Stop::PowerLoss(unflushed_time) => {
                let now = self.now();
                let last_flush = now - unflushed_time;
                let fault = &mut self.faults[index as usize];
                fault.flush_before(last_flush);
                surviving_ends = fault.ends_on_disk(affected);
                if let Some(flushes) = &mut self.flushes {
                    let flushed_ends = flushes.recovery_points(affected, now);
                    for (end, flushed) in surviving_ends.iter_mut().zip(flushed_ends) {
                        *end = flushed.max(*end);
                    }
                }
                Disk::Flushed(&surviving_ends)
            }
            Stop::DiskLoss => Disk::Empty,
            Stop::Crash => Disk::Kept,
        };

        // A machine without power cannot close its connections, so its peers get the TCP resets only when it starts
        // again.
        let loses_power =
            matches!(how, Stop::PowerLoss(_)) && self.brokers[affected].may_be_unflushed();
        if loses_power {
            self.environment.machines[affected]
                .resets
                .get_or_insert_default();
        }
        let was_running = self.broker(affected, observer, |broker, cx| {
            broker.crash(disk, restart_after, cx)
        });
        let loses_disk = how == Stop::DiskLoss;
        if loses_disk {
            let node = Node::Broker(self.spec.brokers[affected].id);
            self.quorum.on_disk_loss(&self.spec.quorum, &node);
        }

        // Deliver the pending notifications of closed connections. They only free the simulator's state and are not
        // real network traffic, so hide them from the observer.
        if loses_power {
            self.deliver_notifications(&mut event::NoObserver);
        }
        was_running || loses_power || loses_disk
    }

    /// Notes the end of each earlier stop whose restart the `latest` fault has cancelled for all its brokers.
    fn supersede_restarts(&mut self, latest: usize, stopped: &[BrokerIndex]) {
        if stopped.is_empty() {
            return;
        }

        let now = self.now();
        for (index, fault) in self.faults.iter_mut().enumerate() {
            let is_cancelled = fault.active.front().is_some_and(|occurrence| {
                occurrence
                    .brokers
                    .iter()
                    .all(|broker| stopped.contains(broker))
            });
            if is_cancelled && index != latest && fault.spec.effect.stop().is_some() {
                fault.first_end = fault.first_end.min(Some(now));
            }
        }
    }

    /// Ends each pause whose processes are all gone, after a fault or an operator has `stopped` some brokers.
    pub(super) fn end_killed_pauses(
        &mut self,
        stopped: &[BrokerIndex],
        observer: &mut dyn Observer,
    ) {
        if stopped.is_empty() {
            return;
        }

        let now = self.now();
        for index in 0..self.faults.len() as u32 {
            let fault = &self.faults[index as usize];
            let is_pause = matches!(
                fault.spec.effect,
                FaultEffect::Brokers(_, BrokerFault::Pause(_))
            );
            let mut brokers = fault
                .active
                .iter()
                .flat_map(|occurrence| &occurrence.brokers);
            let was_hit = is_pause && brokers.clone().any(|broker| stopped.contains(broker));
            if !was_hit
                || brokers.any(|&broker| self.environment.machines[broker].is_paused_by(index))
            {
                continue;
            }

            let fault = &mut self.faults[index as usize];
            let occurrences = fault.active.len();
            fault.first_end = fault.first_end.min(Some(now));
            fault.ended_early += occurrences;
            for _ in 0..occurrences {
                self.end_fault(index, observer);
            }
        }
    }

    /// Handles the scheduled end of a fault's oldest occurrence, unless that has ended early.
    pub(super) fn on_scheduled_end(&mut self, index: u32, observer: &mut dyn Observer) {
        let ended_early = &mut self.faults[index as usize].ended_early;
        if *ended_early > 0 {
            *ended_early -= 1;
        } else {
            self.end_fault(index, observer);
        }
    }

    /// Ends the oldest active occurrence of a fault.
    pub(super) fn end_fault(&mut self, index: u32, observer: &mut dyn Observer) {
        // A reader may have started during the fault, and waited without any event.
        self.environment.monitor.request_scan();
        self.measure_lags();

        self.environment.monitor.on_fault_ended(index);
        self.check_invariants();
        let fault = index as usize;
        observer.emit(self.now(), Change::FaultEnded { fault });

        let Fault { spec, active, .. } = &mut self.faults[fault];
        let Occurrence { brokers, .. } = active.pop_front().expect("the fault has started");
        match spec.effect.clone() {
            FaultEffect::Brokers(_, fault) => {
                for affected in brokers {
                    self.revert_on_broker(index, &fault, affected, observer);
                }
            }
            FaultEffect::Links { links, how, .. } => {
                self.environment.monitor.on_network_fault(how);
                self.environment.network.end_fault(&spec.name);
                if let (LinkSet::Between { .. }, Impairment::Stall) = (links, how) {
                    self.retry_controller();
                }
            }
            FaultEffect::Hold { .. } => {
                for message in self.environment.network.release(index) {
                    self.arrive(&Scheduled::Deliver(message), observer);
                }
            }
            FaultEffect::Controller(..) => self.start_controller(observer),
            FaultEffect::Mirror { mirror, .. } => {
                for task in self.spec.lag.tasks_of(mirror) {
                    self.mirror(task, observer, MirrorTask::end_fault);
                }
            }
            FaultEffect::ShareWrites { group, fault, .. } => {
                self.share_groups[group].end_write_fault(fault)
            }
            FaultEffect::Restarts(..) | FaultEffect::Admin(_) | FaultEffect::Partition(..) => {}
        }

        self.check_quorum(observer);
    }

    /// Undoes [`Self::apply_to_broker`].
    fn revert_on_broker(
        &mut self,
        index: u32,
        fault: &BrokerFault,
        affected: BrokerIndex,
        observer: &mut dyn Observer,
    ) {
        use BrokerFault::*;
        match *fault {
            Pause(_) => self.resume(index, affected, observer),
            DiskDelay { extra, .. } => self.environment.machines[affected].disk_delay -= extra,
            Limit { device, limit, .. } => {
                self.environment
                    .network
                    .remove_limit(affected, device, limit);
                self.environment.advance_transfers();
            }
            MetadataDelay(_) => self.release_metadata(index, affected, observer),
            FetcherStall(target, Some(_)) => {
                if let Some(host) = self.host_on(affected, self.spec.partition_index(target)) {
                    self.broker(affected, observer, |broker, cx| {
                        broker.resume_replica(host.replica, index, cx)
                    });
                }
            }
            // The broker ends these faults itself, when it restarts or gets a new leader epoch.
            Stop(..) | FetcherStall(_, None) => {}
            Throttle(_) | LagTimeout(_) | DeleteCheckpoints | MetadataRefresh | SessionExpiry
            | Heartbeat => {}
        }
    }

    /// Ends each [`Stall`] that a restart or a new leader epoch has cleared.
    #[cold]
    pub(super) fn end_cleared_stalls(&mut self, observer: &mut dyn Observer) {
        let now = self.now();
        let cleared = self.stalls.extract_if(.., |Stall { fault, host }| {
            !self.brokers[host.broker].is_stalled(host.replica, *fault)
        });
        cleared.for_each(|_| observer.emit(now, Evidence::DisturbanceEnded));
    }

    /// Reports a change of a broker's process, as if the broker had emitted it.
    fn emit_process_event(
        &mut self,
        broker: BrokerIndex,
        kind: BrokerChangeKind,
        observer: &mut dyn Observer,
    ) {
        self.broker(broker, observer, |_, cx| {
            cx.effects.emit(NodeEvent::Process(broker, kind))
        });
        self.propagate(observer);
    }

    /// Returns a broker's replica of a partition; `None` if the partition is never assigned to that broker.
    pub(super) fn host_on(&self, broker: BrokerIndex, partition: PartitionIndex) -> Option<Host> {
        self.config.partitions[partition]
            .hosts
            .iter()
            .copied()
            .find(|host| host.broker == broker)
    }

    /// Returns the leader according to the controller's metadata, if that broker can handle an admin request now.
    fn serving_leader(&self, partition: PartitionIndex) -> Option<Host> {
        self.acting_leader(partition)
            .filter(|leader| self.is_responsive(leader.broker))
    }

    fn is_responsive(&self, broker: BrokerIndex) -> bool {
        self.brokers[broker].is_serving() && !self.environment.machines[broker].is_paused()
    }

    /// Ends one pause of a broker. If no other pause is active, the broker handles the events that were deferred.
    fn resume(&mut self, fault: u32, broker: BrokerIndex, observer: &mut dyn Observer) {
        if !self.environment.machines[broker].resume(fault) {
            return;
        }
        self.emit_process_event(broker, BrokerChangeKind::Resumed, observer);

        // Merge the ISR checks (Kafka's `isr-expiration` task) that were missed during the pause into a single check.
        // It runs first if `wake.time` is 0, and otherwise races with the waiting requests.
        let check = Scheduled::IsrCheck(broker);
        let deferred = &mut self.environment.machines[broker].deferred;
        if deferred.contains(&check) {
            deferred.retain(|&event| event != check);
            if self.config.settings.wake_time.is_zero() {
                deferred.push_front(check);
            } else {
                self.race_with_check(broker);
            }
        }

        while let Some(event) = self.environment.machines[broker].deferred.pop_front() {
            self.dispatch(&event, observer);
        }
    }

    /// Schedules the race between a resumed broker's overdue ISR check and the requests that wait on its connections.
    ///
    /// The delays are sums of random steps, each up to `wake.time` long. The ISR check begins after one step, at a
    /// random partition. The broker reads from each connection after [`CLIENT_WAKE_STEPS`] or [`FOLLOWER_WAKE_STEPS`]
    /// steps.
    fn race_with_check(&mut self, broker: BrokerIndex) {
        let now = self.now();
        let wake_time = self.config.settings.wake_time;
        let environment = &mut self.environment;
        let machine = &mut environment.machines[broker];
        let scheduler = &mut environment.scheduler;

        let count = self.brokers[broker].replicas().len() as u64;
        let start = now + machine.races.duration_up_to(wake_time);
        let first = machine.races.below(count.max(1));
        for rank in 0..count {
            let check = Scheduled::LateCheck(broker, ((first + rank) % count) as u32);
            scheduler.schedule(start + wake_time * LATE_CHECK_STEPS * rank / count, check);
        }

        // Each client has its own random stream, so adding a client does not change the delays of other clients.
        let streams = Streams::new(machine.races.next_u64());
        let links = environment.network.links();
        for (connection, link) in links.filter(|(_, link)| link.broker == broker) {
            let steps = match link.peer {
                Peer::Controller => continue,
                Peer::Fetcher(..) => FOLLOWER_WAKE_STEPS,
                _ => CLIENT_WAKE_STEPS,
            };
            let [client, _server] = &*link.ends;
            let mut stream = streams.stream(&client.to_string(), "wake time");
            let delay: SimDuration = (0..steps).map(|_| stream.duration_up_to(wake_time)).sum();
            // The link's messages wait in this queue until `Wake`.
            machine.asleep.entry(connection).or_default();
            scheduler.schedule(now + delay, Scheduled::Wake(broker, connection));
        }
    }

    /// Starts the controller, unless a controller fault is still active or the quorum has no active controller.
    pub(super) fn start_controller(&mut self, observer: &mut dyn Observer) {
        if self.quorum.has_active()
            && !self
                .faults
                .iter()
                .filter(|fault| !fault.active.is_empty())
                .any(|fault| self.spec.suspends_controller(&fault.spec.effect))
        {
            self.controller(observer, |node, cx| {
                node.resume_replaced(cx);
                node.start(cx);
            });
        }
    }

    /// Pauses or kills the controller. Returns whether it was active.
    fn stop_controller(&mut self, cause: FailoverCause, observer: &mut dyn Observer) -> bool {
        let how = if cause == FailoverCause::Pause {
            ControllerStop::Pause
        } else {
            ControllerStop::Kill
        };
        let was_active = self.controller(observer, |node, cx| node.stop(how, cx));

        // With ZooKeeper, a killed controller loses its messages in flight.
        if was_active && how == ControllerStop::Kill && self.spec.profile.controller.has_zookeeper()
        {
            for (link, envelope) in self
                .environment
                .network
                .in_flight()
                .filter(|(link, _)| link.peer == Peer::Controller)
            {
                self.controller.revoke(link.broker, &mut envelope.message);
            }
        }
        was_active
    }

    /// Ends a `MetadataDelay` fault on a broker, and delivers the metadata that the broker has missed.
    fn release_metadata(&mut self, fault: u32, broker: BrokerIndex, observer: &mut dyn Observer) {
        let now = self.now();
        let other_delays = self.controller.release_metadata(broker, fault);

        // If several metadata delays of this broker end now, only the last delay delivers the metadata.
        let another_ends_now = other_delays
            .iter()
            .flat_map(|&other| &self.faults[other as usize].active)
            .any(|delay| delay.end == now && delay.brokers.contains(&broker));
        if another_ends_now {
            return;
        }

        if self.is_responsive(broker)
            && let Some(message) = self.controller.push_metadata(broker, &self.config)
        {
            let envelope = Envelope::response(ConnectionId::to_controller(broker), message);
            self.deliver_directly(envelope, observer);
        }

        self.controller(observer, |node, cx| node.run_tasks(cx));
    }
}
