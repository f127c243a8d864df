//! Faults: when they start and end, and which node or link they affect.

use std::collections::VecDeque;

use super::{Cluster, view};
use crate::cluster::event::Event;
use crate::cluster::lag::Mirror;
use crate::cluster::network::{Envelope, Peer};
use crate::cluster::observer::{self, BrokerChangeKind, Change, IsrAuthor, Observer};
use crate::cluster::spec::{
    BrokerRef, FaultKind, FaultSpec, FaultTrigger, ManualElection, PartitionRef, ScriptedStep,
};
use crate::engine::{Distribution, Scheduler, SimDuration, SimTime, Stream, Streams};
use crate::history::{Evidence, RecordEvent, Removal};
use crate::protocol::Offset;
use crate::protocol::controller::{BrokerId, Controller, PartitionIndex};
use crate::protocol::node::broker::Disk;
use crate::protocol::node::{Broker, ConnectionId, Event as NodeEvent, Host, ReplicaIndex};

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
    /// Each affected broker and the end of each active occurrence, oldest first.
    active: VecDeque<(BrokerId, SimTime)>,
    /// For a power loss: the flushed end offset of each log, by broker.
    flushed: Vec<Vec<Offset>>,
    /// For a power loss with a trigger: the later end offsets of the logs, oldest first. Its time
    /// is not known in advance, so `flushed` must follow the clock.
    unflushed: VecDeque<(SimTime, Host, Offset)>,
    /// The subject of its trigger, once that has fired. For a hold, the broker that it watches.
    subject: Option<BrokerId>,
}

impl Fault {
    pub fn new(spec: &FaultSpec, streams: &Streams) -> Self {
        let mut fault = Fault {
            spec: spec.clone(),
            next: None,
            delay: SimDuration::ZERO,
            delays: (!spec.spread.is_zero()).then(|| streams.stream(&spec.name, "delay")),
            applied: 0,
            active: VecDeque::new(),
            flushed: Vec::new(),
            unflushed: VecDeque::new(),
            subject: None,
        };
        fault.plan(Some(spec.at));
        fault
    }

    /// Sets the next occurrence to `at` if that is before `until`, and draws its delay.
    fn plan(&mut self, at: Option<SimTime>) {
        self.next = at.filter(|&at| self.spec.until.is_none_or(|until| at < until));
        if let Some(stream) = &mut self.delays {
            self.delay = Distribution::Uniform {
                min: SimDuration::ZERO,
                max: self.spec.spread,
            }
            .sample(stream);
        }
    }

    /// Schedules the next occurrence, if there is one and it needs no trigger.
    pub fn schedule(&self, index: u32, scheduler: &mut Scheduler<Event>) {
        let Some(at) = self.next.map(|at| (at + self.delay).max(scheduler.now())) else {
            return;
        };
        if let FaultKind::PowerLoss { unflushed, .. } = self.spec.kind {
            let flush = if self.spec.after.is_some() {
                SimTime::ZERO
            } else {
                at - unflushed
            };
            scheduler.schedule(flush.max(scheduler.now()), Event::Flush(index));
        }
        if self.spec.after.is_none() {
            scheduler.schedule(at, self.first_event(index));
        }
    }

    fn first_event(&self, index: u32) -> Event {
        match self.spec.kind {
            FaultKind::Hold { .. } => Event::AwaitMessage(index),
            _ => Event::FaultStarts(index),
        }
    }

    /// Schedules the fault if the event is the first one that triggers it.
    fn on_trigger(
        &mut self,
        index: u32,
        event: FaultTrigger,
        subject: BrokerId,
        scheduler: &mut Scheduler<Event>,
    ) {
        let (Some(trigger), Some(from), now) = (self.spec.after, self.next, scheduler.now()) else {
            return;
        };
        let is_waiting = self.subject.is_none()
            && from <= now
            && self.spec.until.is_none_or(|until| now < until);
        if is_waiting && event == trigger.event {
            self.subject = Some(subject);
            scheduler.schedule(now + trigger.delay + self.delay, self.first_event(index));
        }
    }

    fn on_log_end(&mut self, now: SimTime, host: Host, end: Offset) {
        if let FaultKind::PowerLoss { unflushed, .. } = self.spec.kind
            && self.spec.after.is_some()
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
    pub fn flush(&mut self, brokers: &[Broker]) {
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
fn find_triggers(event: &observer::Event<'_>, mut fire: impl FnMut(FaultTrigger, Option<i32>)) {
    use FaultTrigger::*;
    let change = match event {
        observer::Event::Record(RecordEvent::Appended { replica, .. }) => {
            return fire(Append, Some(replica.broker));
        }
        observer::Event::Change(change) => change,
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
fn new_log_end(event: &observer::Event<'_>) -> Option<(usize, i32, Offset)> {
    match *event {
        observer::Event::Record(
            RecordEvent::Appended { replica, span, .. } | RecordEvent::Replicated { replica, span },
        ) => Some((replica.partition as usize, replica.broker, span.end)),
        observer::Event::Change(Change::Truncation(it)) => Some((it.partition, it.broker, it.to)),
        observer::Event::Change(Change::LogDeleted {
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
                    .find(|host| monitor.ids[host.broker] == broker)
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

    /// Returns the broker that a fault names now.
    fn resolve(&self, fault: &Fault) -> Option<BrokerId> {
        match fault.spec.kind.broker()? {
            BrokerRef::Id(id) => Some(self.spec.broker_index(id)),
            BrokerRef::LeaderOf { topic, partition } => {
                let partition = self.spec.partition_index((topic, partition));
                Some(
                    self.environment
                        .monitor
                        .latest_leader(view!(self), partition)
                        .0
                        .broker,
                )
            }
            BrokerRef::Subject => fault.subject,
            BrokerRef::Listed => None,
        }
    }

    /// Lets a hold wait for its message.
    pub(super) fn await_message(&mut self, index: u32) {
        let broker = self.resolve(&self.faults[index as usize]);
        let fault = &mut self.faults[index as usize];
        if let FaultKind::Hold { message, .. } = fault.spec.kind {
            fault.subject = broker.or(fault.subject);
            self.environment
                .network
                .await_message(index, message, broker, fault.spec.until);
        }
    }

    pub(super) fn start_fault(&mut self, index: u32, observer: &mut dyn Observer) {
        let (now, fault) = (self.now(), &mut self.faults[index as usize]);
        fault.plan(
            fault
                .next
                .zip(fault.spec.every.filter(|_| fault.spec.can_repeat()))
                .map(|(at, every)| at + every),
        );
        fault.schedule(index, &mut self.environment.scheduler);
        let spec = fault.spec.clone();
        let named = match spec.kind {
            FaultKind::Hold { broker, .. } => broker.and(fault.subject),
            _ => self.resolve(&self.faults[index as usize]),
        };
        let brokers = match &spec.brokers[..] {
            // Broker 0 is a placeholder for the faults that name no broker.
            [] => vec![named.unwrap_or(BrokerId(0))],
            ids => ids.iter().map(|&id| self.spec.broker_index(id)).collect(),
        };
        let end = now + spec.kind.length();
        let active = &mut self.faults[index as usize].active;
        active.extend(brokers.iter().map(|&broker| (broker, end)));
        let (fault, broker) = (index as usize, named.map(|id| self.spec.brokers[id].id));
        observer.emit(now, Change::FaultStarted { fault, broker });
        let (mut has_effect, mut stopped, mut has_end) = (false, Vec::new(), true);
        if let FaultKind::Operation(operation) = &spec.kind {
            self.begin_operation(index, operation, &brokers);
            (has_effect, has_end) = (true, self.operate(index, observer));
        } else {
            for broker in brokers {
                let id = self.spec.brokers[broker].id;
                let applied = self.apply_fault(index, &spec.part(id), broker, end, observer);
                self.settle(observer);
                has_effect |= applied;
                if applied && spec.kind.stops_a_node() && spec.kind.broker().is_some() {
                    observer.emit(now, Evidence::StoppedByFault { broker: id });
                    stopped.push(broker);
                }
            }
        }
        self.faults[index as usize].applied += u64::from(has_effect);
        observer.emit(now, Evidence::FaultApplied { fault, has_effect });
        self.environment.monitor.on_fault_started(index, &stopped);
        self.check_invariants();
        if end > now {
            self.environment
                .scheduler
                .schedule(end, Event::FaultEnds(index));
        } else if has_end {
            self.end_fault(index, observer);
        }
    }

    /// Applies the fault with this `index` to broker `id` until `end`. Faults that name no broker
    /// ignore `id`. Returns whether the fault had an effect.
    fn apply_fault(
        &mut self,
        index: u32,
        spec: &FaultSpec,
        id: BrokerId,
        end: SimTime,
        observer: &mut dyn Observer,
    ) -> bool {
        match spec.kind {
            FaultKind::Pause { .. } if !self.brokers[id].is_running() => return false,
            FaultKind::Pause { .. } => {
                if self.environment.machines[id].pause(index) {
                    self.emit_process_event(id, BrokerChangeKind::Paused, observer);
                }
            }
            FaultKind::SlowDisk { extra, .. } => self.environment.machines[id].disk_delay += extra,
            FaultKind::Degrade { device, limit, .. } => {
                self.environment.network.degrade(id, device, limit, true);
                self.environment.advance_transfers();
            }
            FaultKind::MetadataDelay { .. } => self.controller.hold_metadata(id, index),
            FaultKind::Mirror { mirror, fault, .. } => {
                return self.mirror(mirror, observer, |mirror, clients| {
                    mirror.start_fault(fault, clients)
                });
            }
            FaultKind::ShareWrites { group, fault, .. } => {
                self.lag.set_write_fault(group, fault, true)
            }
            FaultKind::Crash { restart_after, .. } => {
                return self.broker(id, observer, |broker, cx| {
                    broker.crash(Disk::Kept, restart_after, cx)
                });
            }
            FaultKind::PowerLoss {
                restart_after,
                unflushed,
                ..
            } => {
                let (now, fault) = (self.now(), &mut self.faults[index as usize]);
                fault.flush_before(now - unflushed);
                let ends = fault.flushed[id].clone();
                return self.broker(id, observer, |broker, cx| {
                    broker.crash(Disk::Flushed(&ends), restart_after, cx)
                });
            }
            FaultKind::DiskLoss { restart_after, .. } => {
                return self.broker(id, observer, |broker, cx| {
                    broker.crash(Disk::Empty, restart_after, cx)
                });
            }
            FaultKind::Shutdown { restart_after, .. } => {
                return self.broker(id, observer, |broker, cx| {
                    broker.shut_down(restart_after, cx)
                });
            }
            FaultKind::Partition { .. }
            | FaultKind::LinkStall { .. }
            | FaultKind::LinkDelay { .. }
            | FaultKind::LinkLoss { .. } => {
                self.environment.monitor.on_network_fault(&spec.kind);
                return self.environment.network.start_fault(spec, end);
            }
            FaultKind::ControllerFailover { pauses, .. } => {
                return self.stop_controller(pauses, observer);
            }
            FaultKind::Election {
                topic,
                partition,
                leader,
            } => {
                return self.elect((topic, partition), leader, observer);
            }
            FaultKind::Reassignment {
                topic,
                partition,
                ref replicas,
            } => {
                let partition = self.spec.partition_index((topic, partition));
                let brokers: Vec<_> = replicas
                    .iter()
                    .map(|&id| self.spec.broker_index(id))
                    .collect();
                return self.controller(observer, |node, cx| {
                    node.administer(cx, |controller| {
                        controller.reassign(partition, &brokers).is_ok()
                    })
                });
            }
            FaultKind::CancelReassignment { topic, partition } => {
                let partition = self.spec.partition_index((topic, partition));
                return self.administer(IsrAuthor::REASSIGNMENT, observer, |controller| {
                    controller.cancel_reassignment(partition).is_ok()
                });
            }
            FaultKind::ElectLeader {
                topic,
                partition,
                election,
            } => {
                let partition = self.spec.partition_index((topic, partition));
                let author = match election {
                    ManualElection::Preferred => IsrAuthor::PREFERRED_ELECTION,
                    ManualElection::Unclean => IsrAuthor::UNCLEAN_ELECTION,
                };
                return self.administer(author, observer, |controller| {
                    controller.elect_leader(partition, election).is_ok()
                });
            }
            FaultKind::MinIsrChange {
                topic,
                min_insync_replicas,
            } => {
                let partitions = self.spec.partitions_of(topic).map(PartitionIndex);
                let change = |controller: &mut Controller| {
                    partitions.for_each(|partition| {
                        controller.set_min_insync_replicas(partition, min_insync_replicas)
                    });
                    true
                };
                return self.controller(observer, |node, cx| node.administer(cx, change));
            }
            FaultKind::ThrottleChange { broker, ref rates } => {
                let affected = match broker {
                    Some(_) => std::slice::from_mut(&mut self.brokers[id]),
                    None => &mut self.brokers[..],
                };
                for broker in affected {
                    for &(side, rate) in rates {
                        broker.set_throttle_rate(side, rate);
                    }
                }
            }
            FaultKind::FetcherStall {
                topic,
                partition,
                length,
                ..
            } => {
                let Some(replica) = self.replica_on(id, (topic, partition)) else {
                    return false;
                };
                let is_stalled = self.broker(id, observer, |broker, cx| {
                    broker.stall_replica(replica, index, cx)
                });
                // This fault lasts until something starts the partition again.
                if is_stalled && length.is_none() {
                    observer.emit(self.now(), Evidence::DisturbanceBegan);
                    self.stalls.push((
                        index,
                        Host {
                            broker: id,
                            replica,
                        },
                    ));
                }
                return is_stalled;
            }
            // The network has already taken the message.
            FaultKind::Hold { .. } => {}
            // Its operator runs the commands.
            FaultKind::Operation(_) => {}
            FaultKind::DeleteRecords { topic, partition } => {
                let Some(leader) = self.reachable_leader((topic, partition)) else {
                    return false;
                };
                let high_watermark = self.brokers[leader.broker]
                    .replica(leader.replica)
                    .log()
                    .high_watermark;
                for host in self.hosts((topic, partition)) {
                    self.broker(host.broker, observer, |broker, cx| {
                        broker.delete_records(host.replica, high_watermark, cx)
                    });
                }
            }
            FaultKind::OffloadRecords { topic, partition } => {
                let hosts = self.hosts((topic, partition)).into_iter();
                return hosts
                    .filter(|host| self.brokers[host.broker].offload_records(host.replica))
                    .count()
                    > 0;
            }
            FaultKind::DeleteCheckpoints { .. } => return self.brokers[id].delete_checkpoints(),
            FaultKind::EmptyIsrChange { topic, partition } => {
                let Some(host) = self.reachable_leader((topic, partition)) else {
                    return false;
                };
                return self.broker(host.broker, observer, |broker, cx| {
                    broker.propose_same_isr(host.replica, cx)
                });
            }
            FaultKind::Step { step, .. } => return self.take_step(id, step, observer),
        }
        true
    }

    pub(super) fn end_fault(&mut self, index: u32, observer: &mut dyn Observer) {
        self.environment.monitor.on_fault_ended(index);
        self.check_invariants();
        let (now, fault) = (self.now(), &mut self.faults[index as usize]);
        observer.emit(
            now,
            Change::FaultEnded {
                fault: index as usize,
            },
        );
        for _ in 0..fault.spec.brokers.len().max(1) {
            self.revert_fault(index, observer);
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

    /// Ends the effect of a fault on the first of its `active` brokers.
    fn revert_fault(&mut self, index: u32, observer: &mut dyn Observer) {
        let fault = &mut self.faults[index as usize];
        let (id, _) = fault.active.pop_front().expect("the fault has started");
        match fault.spec.kind {
            FaultKind::Pause { .. } => self.resume(index, id, observer),
            FaultKind::SlowDisk { extra, .. } => self.environment.machines[id].disk_delay -= extra,
            FaultKind::Degrade { device, limit, .. } => {
                self.environment.network.degrade(id, device, limit, false);
                self.environment.advance_transfers();
            }
            FaultKind::MetadataDelay { .. } => self.release_metadata(index, id, observer),
            FaultKind::Hold { .. } => {
                for message in self.environment.network.release(index) {
                    self.arrive(Event::Deliver(message), observer);
                }
            }
            FaultKind::FetcherStall {
                topic,
                partition,
                length: Some(_),
                ..
            } => {
                if let Some(replica) = self.replica_on(id, (topic, partition)) {
                    self.broker(id, observer, |broker, cx| {
                        broker.resume_replica(replica, index, cx)
                    });
                }
            }
            FaultKind::Mirror { mirror, .. } => self.mirror(mirror, observer, Mirror::end_fault),
            FaultKind::ShareWrites { group, fault, .. } => {
                self.lag.set_write_fault(group, fault, false)
            }
            FaultKind::Partition { .. }
            | FaultKind::LinkStall { .. }
            | FaultKind::LinkDelay { .. }
            | FaultKind::LinkLoss { .. } => {
                self.environment.monitor.on_network_fault(&fault.spec.kind);
                self.environment
                    .network
                    .end_fault(&fault.spec.part(self.spec.brokers[id].id));
            }
            FaultKind::ControllerFailover { .. } => {
                let mut active = self.faults.iter().filter(|other| !other.active.is_empty());
                if !active
                    .any(|other| matches!(other.spec.kind, FaultKind::ControllerFailover { .. }))
                {
                    self.controller(observer, |node, cx| node.start(cx));
                }
            }
            _ => {}
        }
    }

    /// Runs an operator's command on the controller. Returns whether it succeeded.
    fn administer(
        &mut self,
        author: IsrAuthor,
        observer: &mut dyn Observer,
        command: impl FnOnce(&mut Controller) -> bool,
    ) -> bool {
        self.controller(observer, |node, cx| node.administer_as(author, cx, command))
    }

    fn emit_process_event(
        &mut self,
        id: BrokerId,
        kind: BrokerChangeKind,
        observer: &mut dyn Observer,
    ) {
        self.broker(id, observer, |_, cx| {
            cx.effects.emit(NodeEvent::Process(id, kind))
        });
        self.settle(observer);
    }

    fn hosts(&self, partition: PartitionRef) -> Vec<Host> {
        self.config.partitions[self.spec.partition_index(partition)]
            .hosts
            .clone()
    }

    fn replica_on(&self, id: BrokerId, partition: PartitionRef) -> Option<ReplicaIndex> {
        let mut hosts = self.hosts(partition).into_iter();
        Some(hosts.find(|host| host.broker == id)?.replica)
    }

    fn reachable_leader(&self, partition: PartitionRef) -> Option<Host> {
        self.environment
            .monitor
            .reachable_leader(view!(self), self.spec.partition_index(partition))
            .ok()
    }

    fn is_responsive(&self, id: BrokerId) -> bool {
        self.brokers[id].is_serving() && !self.environment.machines[id].is_paused()
    }

    fn resume(&mut self, fault: u32, id: BrokerId, observer: &mut dyn Observer) {
        if !self.environment.machines[id].resume(fault) {
            return;
        }
        self.emit_process_event(id, BrokerChangeKind::Resumed, observer);
        while let Some(event) = self.environment.machines[id].deferred.pop_front() {
            self.dispatch(event, observer);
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

    /// An election fails if the candidate is dead or outside the ISR.
    fn elect(
        &mut self,
        partition: PartitionRef,
        candidate: i32,
        observer: &mut dyn Observer,
    ) -> bool {
        let (partition, broker) = (
            self.spec.partition_index(partition),
            self.spec.broker_index(candidate),
        );
        self.controller(observer, |node, cx| {
            node.administer(cx, |controller| controller.prefer_leader(partition, broker))
        })
    }

    fn release_metadata(&mut self, fault: u32, id: BrokerId, observer: &mut dyn Observer) {
        let (now, other_delays) = (self.now(), self.controller.release_metadata(id, fault));
        // If another delay of this broker also ends now, the last one delivers the metadata.
        if other_delays
            .iter()
            .any(|&other| self.faults[other as usize].active.contains(&(id, now)))
        {
            return;
        }
        if let Some(message) = self
            .is_responsive(id)
            .then(|| self.controller.push_metadata(id, &self.config))
            .flatten()
        {
            let envelope = Envelope {
                connection: ConnectionId::to_controller(id),
                is_request: false,
                message,
            };
            self.environment.report_direct(&envelope, observer);
            self.deliver(envelope, observer);
        }
        self.controller(observer, |node, cx| node.administer(cx, |_| true));
    }

    /// Runs one protocol step now. Saved counterexamples consist of such steps.
    fn take_step(&mut self, id: BrokerId, step: ScriptedStep, observer: &mut dyn Observer) -> bool {
        match step {
            ScriptedStep::IsrRemoval => {
                let leads = self.brokers[id]
                    .replicas()
                    .iter()
                    .any(|replica| replica.state().is_leading());
                let is_removed = self.controller(observer, |node, cx| {
                    node.administer(cx, |controller| controller.remove_from_isrs(id))
                });
                // No other leader is elected, so this fault has no end.
                if is_removed && leads {
                    observer.emit(self.now(), Evidence::DisturbanceBegan);
                }
                is_removed
            }
            _ if !self.is_responsive(id) => false,
            ScriptedStep::Fetch { response_lost } => {
                let is_responsive: Vec<_> = (0..self.brokers.len() as u16)
                    .map(|other| self.is_responsive(BrokerId(other)))
                    .collect();
                let fetches = self.broker(id, observer, |broker, cx| {
                    broker.take_fetches(|leader| is_responsive[leader], cx)
                });
                let has_fetched = !fetches.is_empty();
                for (connection, message) in fetches {
                    let envelope = Envelope {
                        connection,
                        is_request: true,
                        message,
                    };
                    self.environment.report_direct(&envelope, observer);
                    let leader = self.environment.network.link(connection).broker;
                    self.broker(leader, observer, |broker, cx| {
                        broker.serve_now(connection, envelope.message, cx)
                    });
                    if response_lost {
                        self.environment.reset(connection, true, observer);
                    }
                }
                has_fetched
            }
            ScriptedStep::LateFetch { follower } => {
                let follower = self.spec.broker_index(follower);
                self.broker(id, observer, |broker, cx| broker.repeat_fetch(follower, cx))
            }
            ScriptedStep::LagTimeout { follower } => {
                let follower = self.spec.broker_index(follower);
                self.broker(id, observer, |broker, cx| broker.time_out(follower, cx))
            }
            ScriptedStep::MetadataRefresh => {
                let version = self.brokers[id].metadata_version();
                self.producers
                    .iter_mut()
                    .for_each(|producer| producer.set_metadata(version));
                !self.producers.is_empty()
            }
        }
    }
}
