//! Faults: when they start and end, and which node or link they affect.

use std::collections::VecDeque;

use super::{Cluster, view};
use crate::clients::MirrorTask;
use crate::engine::{Scheduler, SimDuration, SimTime, Stream, Streams};
use crate::event::{
    self, BrokerChangeKind, Change, Event, Evidence, Observer, RecordEvent, Removal, Scope,
};
use crate::hardware::network::{Envelope, Peer};
use crate::hardware::scheduled::Scheduled;
use crate::protocol::Offset;
use crate::protocol::controller::{BrokerIndex, PartitionIndex};
use crate::protocol::node::broker::Disk;
use crate::protocol::node::{Broker, ConnectionId, Host, NodeEvent};
use crate::spec::{
    BrokerFault, BrokerRef, Command, Effect, FailoverCause, FaultSpec, FaultTrigger, Impairment,
    LinkSet, Node, PartitionAction, Stop, Target,
};

/// A fault and its occurrences.
#[derive(Clone, Debug)]
pub(super) struct Fault {
    pub spec: FaultSpec,
    /// When the next occurrence is due. It starts `delay` later.
    next: Option<SimTime>,
    delay: SimDuration,
    /// The random stream for `delay`; `None` if the fault has no `spread`.
    delays: Option<Stream>,
    /// The number of occurrences that had an effect.
    pub applied: u64,
    /// The scheduled end of the first occurrence, once that has begun.
    pub first_end: Option<SimTime>,
    /// The named brokers and the end of each active occurrence, oldest first.
    active: VecDeque<(Vec<BrokerIndex>, SimTime)>,
    /// For a power loss: the flushed end offset of each log, by broker.
    flushed: Vec<Vec<Offset>>,
    /// For a power loss with a trigger: the later end offsets of the logs, oldest first. Its time
    /// is not known in advance, so `flushed` must follow the clock.
    unflushed: VecDeque<(SimTime, Host, Offset)>,
    /// The subject of its trigger, once that has fired. For a hold, the broker that it watches.
    subject: Option<BrokerIndex>,
}

impl Fault {
    pub(crate) fn new(spec: &FaultSpec, streams: &Streams) -> Self {
        let mut fault = Fault {
            spec: spec.clone(),
            next: None,
            delay: SimDuration::ZERO,
            delays: (!spec.schedule.spread.is_zero()).then(|| streams.stream(&spec.name, "delay")),
            applied: 0,
            first_end: None,
            active: VecDeque::new(),
            flushed: Vec::new(),
            unflushed: VecDeque::new(),
            subject: None,
        };
        fault.plan(Some(spec.schedule.at));
        fault
    }

    /// Sets the next occurrence to `at` if that is before `until`, and draws its delay.
    fn plan(&mut self, at: Option<SimTime>) {
        self.next = at.filter(|&at| self.spec.schedule.until.is_none_or(|until| at < until));
        if let Some(stream) = &mut self.delays {
            self.delay = stream.duration_up_to(self.spec.schedule.spread);
        }
    }

    /// Schedules the next occurrence, if there is one and it needs no trigger.
    pub(crate) fn schedule(&self, index: u32, scheduler: &mut Scheduler<Scheduled>) {
        let Some(at) = self.next.map(|at| (at + self.delay).max(scheduler.now())) else {
            return;
        };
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
        let delay = self.delay + schedule.after.map_or(SimDuration::ZERO, |it| it.delay);
        self.next.is_some() && schedule.until.is_none_or(|until| now <= until + delay)
    }

    fn first_event(&self, index: u32) -> Scheduled {
        match self.spec.effect {
            Effect::Hold(..) => Scheduled::AwaitMessage(index),
            _ => Scheduled::FaultStarts(index),
        }
    }

    /// Schedules the fault if the event is the first one that triggers it.
    fn on_trigger(
        &mut self,
        index: u32,
        event: FaultTrigger,
        subject: BrokerIndex,
        scheduler: &mut Scheduler<Scheduled>,
    ) {
        let (Some(trigger), Some(from), now) =
            (self.spec.schedule.after, self.next, scheduler.now())
        else {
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

    fn on_log_end(&mut self, now: SimTime, host: Host, end: Offset) {
        // The records that replace truncated ones are not on the disk yet.
        if let Some(flushed) = self.flushed.get_mut(host.broker.index()) {
            flushed[host.replica] = flushed[host.replica].min(end);
        }
        if let Some(unflushed) = self.spec.effect.unflushed()
            && self.spec.schedule.after.is_some()
            && self.next.is_some()
        {
            self.unflushed.push_back((now, host, end));
            self.flush_before(now - unflushed);
        }
    }

    /// Moves the end offsets from before `time` to `flushed`.
    fn flush_before(&mut self, time: SimTime) {
        while let Some((_, host, end)) = self.unflushed.pop_front_if(|(at, ..)| *at < time) {
            self.flushed[host.broker][host.replica] = end;
        }
    }

    /// Records the end of every log. This power loss drops all later appends.
    pub(crate) fn flush(&mut self, brokers: &[Broker]) {
        let ends = |broker: &Broker| {
            broker
                .replicas()
                .iter()
                .map(|replica| replica.log().log_end_offset)
                .collect()
        };
        self.flushed = brokers.iter().map(ends).collect();
    }
}

/// Calls `fire` with each trigger that an event may match, and with its subject if it does.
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
        Change::Isr(it) => {
            fire(IsrShrink, only_in(&it.old_isr, &it.new_isr));
            fire(IsrExpand, only_in(&it.new_isr, &it.old_isr));
        }
        Change::Election(it) => fire(Election, it.to),
        Change::Role(it) if it.leads => fire(BecomeLeader, Some(it.broker)),
        Change::Reassigned { added, removed, .. } => fire(
            ReassignmentCompleted,
            added.first().or(removed.first()).copied(),
        ),
        Change::Truncation(it)
            if matches!(it.reason, Removal::Truncation(_)) && it.to < it.from =>
        {
            fire(Truncation, Some(it.broker))
        }
        Change::Broker(it) => match it.kind {
            BrokerChangeKind::Fenced => fire(BrokerFenced, Some(it.broker)),
            BrokerChangeKind::Unfenced => fire(BrokerUnfenced, Some(it.broker)),
            BrokerChangeKind::Registered => fire(BrokerRegistered, Some(it.broker)),
            _ => {}
        },
        _ => {}
    }
}

/// Returns the partition, the broker and the new end offset if an event changes a log.
fn new_log_end(event: &Event<'_>) -> Option<(PartitionIndex, i32, Offset)> {
    match *event {
        Event::Record(
            RecordEvent::Appended { replica, span, .. } | RecordEvent::Replicated { replica, span },
        ) => Some((replica.partition, replica.broker, span.end)),
        Event::Change(Change::Truncation(it)) => Some((it.partition, it.broker, it.to)),
        Event::Change(Change::LogDeleted {
            partition, broker, ..
        }) => Some((partition, broker, 0)),
        _ => None,
    }
}

impl Cluster {
    /// Passes the events of the last handler to the faults that wait for a trigger. If several
    /// triggers fire, they do so in the order of the variants of `FaultTrigger`. That only orders
    /// faults that start at the same time. The sort is stable, so each fault gets its first event.
    #[cold]
    pub(super) fn fire_triggers(&mut self) {
        let (now, monitor) = (self.now(), &mut self.environment.monitor);
        let mut fired = smallvec::SmallVec::<[_; 4]>::new();
        for event in monitor.for_triggers.drain(..) {
            find_triggers(&event, |trigger, subject| {
                fired.extend(subject.map(|id| (trigger, id)))
            });
            if let Some((partition, broker, end)) = new_log_end(&event)
                && let Some(&host) = self.config.partitions[partition]
                    .hosts
                    .iter()
                    .find(|host| self.spec.brokers[host.broker].id == broker)
            {
                for fault in &mut self.faults {
                    fault.on_log_end(now, host, end);
                }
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

    /// Returns the broker that has an id or a role now.
    fn resolve(&self, fault: &Fault, broker: BrokerRef) -> Option<BrokerIndex> {
        match broker {
            BrokerRef::Id(id) => Some(self.spec.broker_index(id)),
            BrokerRef::LeaderOf { topic, partition } => {
                let partition = self.spec.partition_index((topic, partition));
                Some(view!(self).latest_leader(partition).0.broker)
            }
            BrokerRef::Subject => fault.subject,
        }
    }

    /// Lets a hold wait for its message.
    pub(super) fn await_message(&mut self, index: u32) {
        let fault = &self.faults[index as usize];
        if let Effect::Hold(broker, message, _) = fault.spec.effect {
            let broker = broker.and_then(|it| self.resolve(fault, it));
            let network = &mut self.environment.network;
            network.await_message(index, message, broker, fault.spec.schedule.until);
            self.faults[index as usize].subject = broker.or(fault.subject);
        }
    }

    /// Returns the brokers that a fault names as it starts.
    fn named_brokers(&self, fault: &Fault) -> Vec<BrokerIndex> {
        match (fault.spec.effect.target(), &fault.spec.effect) {
            (None, _) => Vec::new(),
            (_, Effect::Hold(..)) => Vec::from_iter(fault.subject),
            (Some(Target::One(broker)), _) => Vec::from_iter(self.resolve(fault, broker)),
            (Some(Target::List(ids)), _) => {
                ids.iter().map(|&id| self.spec.broker_index(id)).collect()
            }
        }
    }

    /// Returns what an effect touches. `ids` are the brokers that it names.
    fn scope(&self, effect: &Effect, ids: Vec<i32>) -> Scope {
        use Command::*;
        let index = |&target| self.spec.partition_index(target);
        match effect {
            Effect::Controller(..) | Effect::Hold(None, ..) => Scope::Cluster,
            Effect::Brokers(..)
            | Effect::Restarts(..)
            | Effect::Hold(..)
            | Effect::Admin(PreferLeader(..)) => Scope::Brokers(ids),
            Effect::Links(links, ..) => match links.clone() {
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
                LinkSet::Connections(client, servers) => Scope::Links {
                    client: match client {
                        Some(Node::Broker(id)) => Some(id),
                        _ => None,
                    },
                    from: client.map(|it| vec![it]),
                    to: servers.map(|_| ids.into_iter().map(Node::Broker).collect()),
                    both_ways: true,
                },
            },
            Effect::Partition(it, _) | Effect::Admin(Elect(it, _) | CancelReassignment(it)) => {
                Scope::Partitions(vec![index(it)])
            }
            Effect::Admin(Reassign(it)) => {
                Scope::Partitions(it.targets.keys().map(index).collect())
            }
            &Effect::Admin(SetMinIsr(topic, _)) => {
                Scope::Partitions(self.spec.partitions_of(topic).map(PartitionIndex).collect())
            }
            &Effect::Mirror(mirror, ..) => {
                let copies = self.spec.lag.mirrors[mirror].partitions.iter();
                Scope::Reader(copies.map(|(_, target)| index(target)).collect())
            }
            Effect::ShareWrites(..) => Scope::Reader(Vec::new()),
        }
    }

    pub(super) fn start_fault(&mut self, index: u32, observer: &mut dyn Observer) {
        let (now, fault) = (self.now(), &mut self.faults[index as usize]);
        let every = fault
            .spec
            .schedule
            .every
            .filter(|_| fault.spec.can_repeat());
        fault.plan(fault.next.zip(every).map(|(at, every)| at + every));
        fault.schedule(index, &mut self.environment.scheduler);
        let spec = fault.spec.clone();
        fault.first_end.get_or_insert(now + spec.effect.length());
        let (fault, end) = (index as usize, now + spec.effect.active_time());
        let brokers = self.named_brokers(&self.faults[fault]);
        self.faults[fault].active.push_back((brokers.clone(), end));
        let ids = Vec::from_iter(brokers.iter().map(|&it| self.spec.brokers[it].id));
        let broker = matches!(spec.effect.target(), Some(Target::One(_))).then(|| ids[0]);
        let scope = self.scope(&spec.effect, ids);
        observer.emit(
            now,
            Change::FaultStarted {
                fault,
                broker,
                scope,
            },
        );
        let mut stopped = Vec::new();
        let mut has_effect = self.apply(index, &spec, &brokers, &mut stopped, observer);
        has_effect |= self.apply_to_voters(&spec);
        self.check_quorum(observer);
        let has_end = !spec.effect.is_operation() || self.operate(index, observer);
        self.propagate(observer);
        if has_effect {
            self.last_fault = Some(now);
        }
        self.faults[index as usize].applied += u64::from(has_effect);
        observer.emit(now, Evidence::FaultApplied { fault, has_effect });
        self.environment.monitor.on_fault_started(index, &stopped);
        self.check_invariants();
        if end > now {
            self.environment
                .scheduler
                .schedule(end, Scheduled::FaultEnds(index));
        } else if has_end {
            self.end_fault(index, observer);
        }
    }

    /// Starts the fault with this `index`, which names `brokers`. Returns whether it had an effect,
    /// and adds the brokers that it stops to `stopped`.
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
            Effect::Brokers(_, ref fault) => {
                let mut has_effect = false;
                for &id in brokers {
                    let was_running = self.brokers[id].is_running();
                    let applied = self.apply_to_broker(index, fault, id, observer);
                    self.propagate(observer);
                    has_effect |= applied;
                    if applied && was_running && spec.effect.stop().is_some() {
                        let broker = self.spec.brokers[id].id;
                        observer.emit(now, Evidence::StoppedByFault { broker });
                        stopped.push(id);
                    }
                }
                has_effect
            }
            Effect::Restarts(_, restart) => {
                self.begin_restarts(index, restart, brokers);
                true
            }
            Effect::Links(ref links, how, length) => {
                self.environment.monitor.on_network_fault(how);
                let (network, voters) = (&mut self.environment.network, &self.spec.quorum.voters);
                network.start_fault(&spec.name, links, how, now, now + length, voters)
            }
            // The network has already taken the message.
            Effect::Hold(..) => true,
            Effect::Controller(how, _) => {
                self.stop_controller(how == FailoverCause::Pause, observer)
            }
            Effect::Admin(ref command) => self.send_command(index, command, observer),
            Effect::Partition(target, action) => {
                self.apply_to_partition(action, self.spec.partition_index(target), observer)
            }
            Effect::Mirror(mirror, how, _) => {
                let tasks = self.spec.lag.tasks_of(mirror);
                let stop = |it| self.mirror(it, observer, |task, cx| task.start_fault(how, cx));
                tasks.map(stop).max() == Some(true)
            }
            Effect::ShareWrites(group, fault, _) => {
                self.share_groups[group].set_write_fault(fault, true);
                true
            }
        }
    }

    fn apply_to_broker(
        &mut self,
        index: u32,
        fault: &BrokerFault,
        id: BrokerIndex,
        observer: &mut dyn Observer,
    ) -> bool {
        use BrokerFault::*;
        match *fault {
            Pause(_) if !self.brokers[id].is_running() => false,
            Pause(_) => {
                self.has_paused = true;
                if self.environment.machines[id].pause(index) {
                    self.emit_process_event(id, BrokerChangeKind::Paused, observer);
                }
                true
            }
            Stop(how, restart_after) => self.stop(index, how, restart_after, id, observer),
            DiskDelay { extra, .. } => {
                self.environment.machines[id].disk_delay += extra;
                true
            }
            Limit(device, limit, _) => {
                self.environment.network.degrade(id, device, limit, true);
                self.environment.advance_transfers();
                true
            }
            MetadataDelay(_) => {
                self.controller.hold_metadata(id, index);
                true
            }
            Throttle(ref rates) => {
                for &(side, rate) in rates {
                    self.brokers[id].set_throttle_rate(side, rate);
                }
                true
            }
            FetcherStall(target, length) => {
                let Some(host) = self.host_on(id, self.spec.partition_index(target)) else {
                    return false;
                };
                let is_stalled = self.broker(id, observer, |broker, cx| {
                    broker.stall_replica(host.replica, index, cx)
                });
                // This fault lasts until something starts the partition again.
                if is_stalled && length.is_none() {
                    observer.emit(self.now(), Evidence::DisturbanceBegan);
                    self.stalls.push((index, host));
                }
                is_stalled
            }
            DeleteCheckpoints => self.brokers[id].delete_checkpoints(),
            SessionExpiry => self.controller(observer, |node, cx| node.expire_session(id, cx)),
            Heartbeat if self.environment.machines[id].is_paused() => false,
            Heartbeat => self.broker(id, observer, Broker::heartbeat_now),
            LagTimeout(_) | MetadataRefresh if !self.is_responsive(id) => false,
            LagTimeout(follower) => {
                let follower = self.spec.broker_index(follower);
                self.broker(id, observer, |broker, cx| broker.time_out(follower, cx))
            }
            MetadataRefresh => {
                let version = self.brokers[id].metadata_version();
                for producer in &mut self.producers {
                    producer.client.set_metadata(version);
                }
                !self.producers.is_empty()
            }
        }
    }

    fn apply_to_partition(
        &mut self,
        action: PartitionAction,
        partition: PartitionIndex,
        observer: &mut dyn Observer,
    ) -> bool {
        use PartitionAction::*;
        match action {
            DeleteRecords => self.serving_leader(partition).is_some_and(|leader| {
                self.broker(leader.broker, observer, |broker, cx| {
                    broker.delete_records(leader.replica, cx)
                });
                true
            }),
            OffloadRecords => {
                let hosts = self.config.partitions[partition].hosts.iter();
                hosts
                    .filter(|host| self.brokers[host.broker].offload_records(host.replica))
                    .count()
                    > 0
            }
            EmptyIsrChange => self.serving_leader(partition).is_some_and(|host| {
                self.broker(host.broker, observer, |broker, cx| {
                    broker.propose_same_isr(host.replica, cx)
                })
            }),
        }
    }

    /// Ends a broker's process. Returns whether that had an effect.
    fn stop(
        &mut self,
        index: u32,
        how: Stop,
        restart_after: Option<SimDuration>,
        id: BrokerIndex,
        observer: &mut dyn Observer,
    ) -> bool {
        let mut ends;
        let disk = match how {
            Stop::Shutdown => {
                return self.broker(id, observer, |it, cx| it.shut_down(restart_after, cx));
            }
            Stop::PowerLoss(unflushed) => {
                let (now, fault) = (self.now(), &mut self.faults[index as usize]);
                fault.flush_before(now - unflushed);
                ends = fault.flushed[id].clone();
                for &(_, host, end) in fault.unflushed.iter().filter(|it| it.1.broker == id) {
                    ends[host.replica] = ends[host.replica].min(end);
                }
                Disk::Flushed(&ends)
            }
            Stop::DiskLoss => Disk::Empty,
            Stop::Crash => Disk::Kept,
        };
        let loses_power = matches!(how, Stop::PowerLoss(_)) && self.brokers[id].may_be_unflushed();
        if loses_power {
            self.environment.machines[id].resets.get_or_insert_default();
        }
        let has_effect = self.broker(id, observer, |broker, cx| {
            broker.crash(disk, restart_after, cx)
        });
        // These only free the state of its connections, and are no messages.
        if loses_power {
            self.deliver_notifications(&mut event::NoObserver);
        }
        has_effect || loses_power
    }

    pub(super) fn end_fault(&mut self, index: u32, observer: &mut dyn Observer) {
        self.environment.monitor.on_fault_ended(index);
        self.check_invariants();
        let fault = index as usize;
        observer.emit(self.now(), Change::FaultEnded { fault });
        let Fault { spec, active, .. } = &mut self.faults[fault];
        let (brokers, _) = active.pop_front().expect("the fault has started");
        match spec.effect.clone() {
            Effect::Brokers(_, fault) => {
                for id in brokers {
                    self.revert_on_broker(index, &fault, id, observer);
                }
            }
            Effect::Links(links, how, _) => {
                self.environment.monitor.on_network_fault(how);
                self.environment.network.end_fault(&spec.name);
                if let (LinkSet::Between { .. }, Impairment::Stall) = (links, how) {
                    self.retry_controller();
                }
            }
            Effect::Hold(..) => {
                for message in self.environment.network.release(index) {
                    self.arrive(&Scheduled::Deliver(message), observer);
                }
            }
            Effect::Controller(..) => self.start_controller(observer),
            Effect::Mirror(mirror, ..) => {
                for task in self.spec.lag.tasks_of(mirror) {
                    self.mirror(task, observer, MirrorTask::end_fault);
                }
            }
            Effect::ShareWrites(group, fault, _) => {
                self.share_groups[group].set_write_fault(fault, false)
            }
            Effect::Restarts(..) | Effect::Admin(_) | Effect::Partition(..) => {}
        }
        self.check_quorum(observer);
    }

    fn revert_on_broker(
        &mut self,
        index: u32,
        fault: &BrokerFault,
        id: BrokerIndex,
        observer: &mut dyn Observer,
    ) {
        use BrokerFault::*;
        match *fault {
            Pause(_) => self.resume(index, id, observer),
            DiskDelay { extra, .. } => self.environment.machines[id].disk_delay -= extra,
            Limit(device, limit, _) => {
                self.environment.network.degrade(id, device, limit, false);
                self.environment.advance_transfers();
            }
            MetadataDelay(_) => self.release_metadata(index, id, observer),
            FetcherStall(target, Some(_)) => {
                if let Some(host) = self.host_on(id, self.spec.partition_index(target)) {
                    self.broker(id, observer, |broker, cx| {
                        broker.resume_replica(host.replica, index, cx)
                    });
                }
            }
            // The broker ends these itself.
            Stop(..) | FetcherStall(_, None) => {}
            Throttle(_) | LagTimeout(_) | DeleteCheckpoints | MetadataRefresh | SessionExpiry
            | Heartbeat => {}
        }
    }

    /// Ends the stalls that a restart or a new leader epoch has cleared.
    #[cold]
    pub(super) fn end_cleared_stalls(&mut self, observer: &mut dyn Observer) {
        let now = self.now();
        let cleared = self.stalls.extract_if(.., |(fault, host)| {
            !self.brokers[host.broker].is_stalled(host.replica, *fault)
        });
        cleared.for_each(|_| observer.emit(now, Evidence::DisturbanceEnded));
    }

    fn emit_process_event(
        &mut self,
        id: BrokerIndex,
        kind: BrokerChangeKind,
        observer: &mut dyn Observer,
    ) {
        self.broker(id, observer, |_, cx| {
            cx.effects.emit(NodeEvent::Process(id, kind))
        });
        self.propagate(observer);
    }

    pub(super) fn host_on(&self, id: BrokerIndex, partition: PartitionIndex) -> Option<Host> {
        let mut hosts = self.config.partitions[partition].hosts.iter().copied();
        hosts.find(|host| host.broker == id)
    }

    /// Returns the leader in the controller's metadata, if it would handle an operator's request.
    fn serving_leader(&self, partition: PartitionIndex) -> Option<Host> {
        self.acting_leader(partition)
            .filter(|it| self.is_responsive(it.broker))
    }

    fn is_responsive(&self, id: BrokerIndex) -> bool {
        self.brokers[id].is_serving() && !self.environment.machines[id].is_paused()
    }

    fn resume(&mut self, fault: u32, id: BrokerIndex, observer: &mut dyn Observer) {
        if !self.environment.machines[id].resume(fault) {
            return;
        }
        self.emit_process_event(id, BrokerChangeKind::Resumed, observer);
        let check = Scheduled::IsrCheck(id);
        let deferred = &mut self.environment.machines[id].deferred;
        if deferred.contains(&check) {
            deferred.retain(|&event| event != check);
            if self.config.settings.wake_time.is_zero() {
                deferred.push_front(check);
            } else {
                self.race_with_check(id);
            }
        }
        while let Some(event) = self.environment.machines[id].deferred.pop_front() {
            self.dispatch(&event, observer);
        }
    }

    /// Lets the links of a waking broker race with its overdue ISR check. A client's link needs one
    /// step, and a follower's two. The check begins after one step, at any partition, and then
    /// takes twice `wake.time`. These numbers are fitted; see `kafka/validation/races`.
    fn race_with_check(&mut self, id: BrokerIndex) {
        let (now, time) = (self.now(), self.config.settings.wake_time);
        let environment = &mut self.environment;
        let (machine, scheduler) = (&mut environment.machines[id], &mut environment.scheduler);
        let count = self.brokers[id].replicas().len() as u64;
        let start = now + machine.races.duration_up_to(time);
        let first = machine.races.below(count.max(1));
        for rank in 0..count {
            let check = Scheduled::LateCheck(id, ((first + rank) % count) as u32);
            scheduler.schedule(start + time * 2 * rank / count, check);
        }
        // Each client has its own stream, so another one does not change its time.
        let streams = Streams::new(machine.races.next_u64());
        for (connection, link) in environment.network.links().filter(|it| it.1.broker == id) {
            let steps = match link.peer {
                Peer::Controller => continue,
                Peer::Fetcher(..) => 2,
                _ => 1,
            };
            let mut stream = streams.stream(&link.ends[0].to_string(), "wake time");
            let delay: SimDuration = (0..steps).map(|_| stream.duration_up_to(time)).sum();
            machine.asleep.entry(connection).or_default();
            scheduler.schedule(now + delay, Scheduled::Wake(id, connection));
        }
    }

    /// Starts the controller, unless a fault or the quorum still keeps it down.
    pub(super) fn start_controller(&mut self, observer: &mut dyn Observer) {
        let mut active = self.faults.iter().filter(|it| !it.active.is_empty());
        if self.quorum.has_active()
            && !active.any(|it| matches!(it.spec.effect, Effect::Controller(..)))
        {
            self.controller(observer, |node, cx| node.start(cx));
        }
    }

    /// Pauses the controller if `pauses`, and kills it otherwise. Returns whether it was active.
    fn stop_controller(&mut self, pauses: bool, observer: &mut dyn Observer) -> bool {
        let was_active = self.controller(observer, |node, cx| node.stop(pauses, cx));
        if was_active && !pauses && self.spec.profile.controller.has_zookeeper() {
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

    fn release_metadata(&mut self, fault: u32, id: BrokerIndex, observer: &mut dyn Observer) {
        let (now, other_delays) = (self.now(), self.controller.release_metadata(id, fault));
        // If another delay of this broker also ends now, the last one delivers the metadata.
        if other_delays
            .iter()
            .flat_map(|&other| &self.faults[other as usize].active)
            .any(|(brokers, end)| *end == now && brokers.contains(&id))
        {
            return;
        }
        if let Some(message) = self
            .is_responsive(id)
            .then(|| self.controller.push_metadata(id, &self.config))
            .flatten()
        {
            let envelope = Envelope::response(ConnectionId::to_controller(id), message);
            self.deliver_directly(envelope, observer);
        }
        self.controller(observer, |node, cx| node.administer(cx, |_| true));
    }
}
