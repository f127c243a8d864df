//! Faults: when they start and end, and which node or link they affect.

use std::collections::VecDeque;

use super::{Cluster, view};
use crate::clients::MirrorTask;
use crate::engine::{Scheduler, SimDuration, SimTime, Stream, Streams};
use crate::event::{
    self, BrokerChangeKind, Change, Event, Evidence, IsrAuthor, Observer, RecordEvent, Removal,
};
use crate::hardware::network::{Envelope, Peer};
use crate::hardware::scheduled::Scheduled;
use crate::protocol::Offset;
use crate::protocol::controller::kraft::ManualElection;
use crate::protocol::controller::{BrokerId, Controller, PartitionIndex};
use crate::protocol::node::broker::Disk;
use crate::protocol::node::{Broker, ConnectionId, Host, NodeEvent};
use crate::spec::{BrokerRef, FaultKind, FaultSpec, FaultTrigger};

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
    pub(crate) fn new(spec: &FaultSpec, streams: &Streams) -> Self {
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
            self.delay = stream.duration_up_to(self.spec.spread);
        }
    }

    /// Schedules the next occurrence, if there is one and it needs no trigger.
    pub(crate) fn schedule(&self, index: u32, scheduler: &mut Scheduler<Scheduled>) {
        let Some(at) = self.next.map(|at| (at + self.delay).max(scheduler.now())) else {
            return;
        };
        if self.spec.kind == FaultKind::PowerLoss {
            let flush = if self.spec.after.is_some() {
                SimTime::ZERO
            } else {
                at - self.spec.unflushed
            };
            scheduler.schedule(flush.max(scheduler.now()), Scheduled::Flush(index));
        }
        if self.spec.after.is_none() {
            scheduler.schedule(at, self.first_event(index));
        }
    }

    fn first_event(&self, index: u32) -> Scheduled {
        match self.spec.kind {
            FaultKind::Hold => Scheduled::AwaitMessage(index),
            _ => Scheduled::FaultStarts(index),
        }
    }

    /// Schedules the fault if the event is the first one that triggers it.
    fn on_trigger(
        &mut self,
        index: u32,
        event: FaultTrigger,
        subject: BrokerId,
        scheduler: &mut Scheduler<Scheduled>,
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
        // The records that replace truncated ones are not on the disk yet.
        if let Some(flushed) = self.flushed.get_mut(host.broker.index()) {
            flushed[host.replica] = flushed[host.replica].min(end);
        }
        if self.spec.kind == FaultKind::PowerLoss
            && self.spec.after.is_some()
            && self.next.is_some()
        {
            self.unflushed.push_back((now, host, end));
            self.flush_before(now - self.spec.unflushed);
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

    /// Returns the broker that a fault names now.
    fn resolve(&self, fault: &Fault) -> Option<BrokerId> {
        match fault.spec.broker? {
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
        let broker = self.resolve(&self.faults[index as usize]);
        let fault = &mut self.faults[index as usize];
        if let Some(message) = fault.spec.message {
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
            FaultKind::Hold => spec.broker.and(fault.subject),
            _ => self.resolve(&self.faults[index as usize]),
        };
        let brokers = match &spec.brokers[..] {
            // Broker 0 is a placeholder for the faults that name no broker.
            [] => vec![named.unwrap_or(BrokerId(0))],
            ids => ids.iter().map(|&id| self.spec.broker_index(id)).collect(),
        };
        let end = now + spec.active_time();
        let active = &mut self.faults[index as usize].active;
        active.extend(brokers.iter().map(|&broker| (broker, end)));
        let (fault, broker) = (index as usize, named.map(|id| self.spec.brokers[id].id));
        observer.emit(now, Change::FaultStarted { fault, broker });
        let (mut has_effect, mut stopped, mut has_end) = (false, Vec::new(), true);
        if spec.is_operation() {
            self.begin_operation(index, &spec, &brokers);
            has_effect = true;
            has_end = self.operate(index, observer);
        } else {
            for broker in brokers {
                let id = self.spec.brokers[broker].id;
                let was_running = self.brokers[broker].is_running();
                let applied = self.apply_fault(index, &spec, broker, end, observer);
                self.propagate(observer);
                has_effect |= applied;
                if applied && was_running && spec.kind.stops_a_node() && spec.names_a_broker() {
                    observer.emit(now, Evidence::StoppedByFault { broker: id });
                    stopped.push(broker);
                }
            }
        }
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
        use FaultKind::*;
        let partition = self.spec.partition_index(spec.partition);
        match spec.kind {
            Pause if !self.brokers[id].is_running() => false,
            Pause => {
                self.has_paused = true;
                if self.environment.machines[id].pause(index) {
                    self.emit_process_event(id, BrokerChangeKind::Paused, observer);
                }
                true
            }
            Crash | PowerLoss | DiskLoss => self.crash(index, spec, id, observer),
            Shutdown => self.broker(id, observer, |broker, cx| {
                broker.shut_down(spec.restart_after, cx)
            }),
            SlowDisk | SlowNetwork => {
                self.environment.machines[id].disk_delay += spec.extra;
                if let Some(limit) = spec.limit {
                    self.environment.network.degrade(id, spec.kind, limit, true);
                    self.environment.advance_transfers();
                }
                true
            }
            MetadataDelay => {
                self.controller.hold_metadata(id, index);
                true
            }
            MirrorRestart | MirrorCrash => spec.mirror.is_some_and(|mirror| {
                let tasks = self.spec.lag.tasks_of(mirror);
                let stop =
                    |it| self.mirror(it, observer, |task, cx| task.start_fault(spec.kind, cx));
                tasks.map(stop).max() == Some(true)
            }),
            ShareWriteFails | ShareWriteResponseLost | ShareWriteLate => {
                self.lag.set_write_fault(spec, true);
                true
            }
            Partition | LinkStall | LinkDelay | LinkLoss => {
                self.environment.monitor.on_network_fault(spec.kind);
                let part = spec.part(self.spec.brokers[id].id);
                self.environment.network.start_fault(&part, end)
            }
            ControllerFailover => self.stop_controller(spec.pauses, observer),
            Election => self.administer(IsrAuthor::PREFERRED_ELECTION, observer, |it| {
                it.prefer_leader(partition, id)
            }),
            Reassignment => spec.reassignment.targets.iter().all(|(&target, ids)| {
                let partition = self.spec.partition_index(target);
                let brokers = Vec::from_iter(ids.iter().map(|&id| self.spec.broker_index(id)));
                self.administer(IsrAuthor::REASSIGNMENT, observer, |it| {
                    it.reassign(partition, &brokers).is_ok()
                })
            }),
            CancelReassignment => self.administer(IsrAuthor::REASSIGNMENT, observer, |it| {
                it.cancel_reassignment(partition).is_ok()
            }),
            PreferredElection => self.administer(IsrAuthor::PREFERRED_ELECTION, observer, |it| {
                it.elect_leader(partition, ManualElection::Preferred)
                    .is_ok()
            }),
            UncleanElection => self.administer(IsrAuthor::UNCLEAN_ELECTION, observer, |it| {
                it.elect_leader(partition, ManualElection::Unclean).is_ok()
            }),
            MinIsrChange => {
                let partitions = self.spec.partitions_of(spec.partition.0);
                self.administer(
                    IsrAuthor::Controller("min-isr-change"),
                    observer,
                    |controller| {
                        for partition in partitions.map(PartitionIndex) {
                            controller.set_min_insync_replicas(partition, spec.min_insync_replicas);
                        }
                        true
                    },
                )
            }
            ThrottleChange => {
                let affected = if spec.names_a_broker() {
                    std::slice::from_mut(&mut self.brokers[id])
                } else {
                    &mut self.brokers[..]
                };
                for broker in affected {
                    for &(side, rate) in &spec.rates {
                        broker.set_throttle_rate(side, rate);
                    }
                }
                true
            }
            FetcherStall => self.host_on(id, partition).is_some_and(|host| {
                let is_stalled = self.broker(id, observer, |broker, cx| {
                    broker.stall_replica(host.replica, index, cx)
                });
                // This fault lasts until something starts the partition again.
                if is_stalled && spec.length.is_zero() {
                    observer.emit(self.now(), Evidence::DisturbanceBegan);
                    self.stalls.push((index, host));
                }
                is_stalled
            }),
            // The network has already taken the message.
            Hold => true,
            // The operator runs the commands.
            RollingRestart | BrokerReplacement => true,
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
            DeleteCheckpoints => self.brokers[id].delete_checkpoints(),
            EmptyIsrChange => self.serving_leader(partition).is_some_and(|host| {
                self.broker(host.broker, observer, |broker, cx| {
                    broker.propose_same_isr(host.replica, cx)
                })
            }),
            SessionExpiry => self.controller(observer, |node, cx| node.expire_session(id, cx)),
            Heartbeat if self.environment.machines[id].is_paused() => false,
            Heartbeat => self.broker(id, observer, Broker::heartbeat_now),
            LagTimeout | MetadataRefresh if !self.is_responsive(id) => false,
            LagTimeout => {
                let follower = self.spec.broker_index(spec.follower);
                self.broker(id, observer, |broker, cx| broker.time_out(follower, cx))
            }
            MetadataRefresh => {
                let version = self.brokers[id].metadata_version();
                for producer in &mut self.producers {
                    producer.set_metadata(version);
                }
                !self.producers.is_empty()
            }
        }
    }

    /// Kills a broker's process. Returns whether that had an effect.
    fn crash(
        &mut self,
        index: u32,
        spec: &FaultSpec,
        id: BrokerId,
        observer: &mut dyn Observer,
    ) -> bool {
        let mut ends;
        let disk = match spec.kind {
            FaultKind::PowerLoss => {
                let (now, fault) = (self.now(), &mut self.faults[index as usize]);
                fault.flush_before(now - spec.unflushed);
                ends = fault.flushed[id].clone();
                for &(_, host, end) in fault.unflushed.iter().filter(|it| it.1.broker == id) {
                    ends[host.replica] = ends[host.replica].min(end);
                }
                Disk::Flushed(&ends)
            }
            FaultKind::DiskLoss => Disk::Empty,
            _ => Disk::Kept,
        };
        let loses_power = spec.kind == FaultKind::PowerLoss && self.brokers[id].may_be_unflushed();
        if loses_power {
            self.environment.machines[id].resets.get_or_insert_default();
        }
        let has_effect = self.broker(id, observer, |broker, cx| {
            broker.crash(disk, spec.restart_after, cx)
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
        use FaultKind::*;
        let Fault { spec, active, .. } = &mut self.faults[index as usize];
        let (id, _) = active.pop_front().expect("the fault has started");
        match spec.kind {
            Pause => self.resume(index, id, observer),
            SlowDisk | SlowNetwork => {
                self.environment.machines[id].disk_delay -= spec.extra;
                if let Some(limit) = spec.limit {
                    self.environment
                        .network
                        .degrade(id, spec.kind, limit, false);
                    self.environment.advance_transfers();
                }
            }
            MetadataDelay => self.release_metadata(index, id, observer),
            Hold => {
                for message in self.environment.network.release(index) {
                    self.arrive(&Scheduled::Deliver(message), observer);
                }
            }
            FetcherStall if !spec.length.is_zero() => {
                let partition = self.spec.partition_index(spec.partition);
                if let Some(host) = self.host_on(id, partition) {
                    self.broker(id, observer, |broker, cx| {
                        broker.resume_replica(host.replica, index, cx)
                    });
                }
            }
            MirrorRestart | MirrorCrash => {
                for task in spec.mirror.map_or(0..0, |it| self.spec.lag.tasks_of(it)) {
                    self.mirror(task, observer, MirrorTask::end_fault);
                }
            }
            ShareWriteFails | ShareWriteResponseLost | ShareWriteLate => {
                self.lag.set_write_fault(spec, false)
            }
            Partition | LinkStall | LinkDelay | LinkLoss => {
                self.environment.monitor.on_network_fault(spec.kind);
                let part = spec.part(self.spec.brokers[id].id);
                self.environment.network.end_fault(&part);
            }
            ControllerFailover => {
                let mut active = self.faults.iter().filter(|other| !other.active.is_empty());
                if !active.any(|other| other.spec.kind == ControllerFailover) {
                    self.controller(observer, |node, cx| node.start(cx));
                }
            }
            _ => {}
        }
    }

    /// Runs an operator's command on the controller, as `author`. Returns whether it succeeded.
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
        self.propagate(observer);
    }

    pub(super) fn host_on(&self, id: BrokerId, partition: PartitionIndex) -> Option<Host> {
        let mut hosts = self.config.partitions[partition].hosts.iter().copied();
        hosts.find(|host| host.broker == id)
    }

    /// Returns the leader in the controller's metadata, if it would handle an operator's request.
    fn serving_leader(&self, partition: PartitionIndex) -> Option<Host> {
        let leader = self.controller.state().partition(partition)?.leader?;
        self.host_on(leader, partition)
            .filter(|&it| view!(self).serves_as_leader(it))
    }

    fn is_responsive(&self, id: BrokerId) -> bool {
        self.brokers[id].is_serving() && !self.environment.machines[id].is_paused()
    }

    fn resume(&mut self, fault: u32, id: BrokerId, observer: &mut dyn Observer) {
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
    fn race_with_check(&mut self, id: BrokerId) {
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
            self.deliver_directly(envelope, observer);
        }
        self.controller(observer, |node, cx| node.administer(cx, |_| true));
    }
}
