//! Faults: when they begin and end, and what they do.

mod election;
mod link;
pub(crate) mod step;
mod storage;

use crate::cluster::Cluster;
use crate::cluster::event::Event;
use crate::cluster::node::lifecycle::Disk;
use crate::cluster::observe::observer::{BrokerChangeKind, Observer};
use crate::cluster::spec::{BrokerRef, FaultKind, FaultSpec, PartitionRef};
use crate::engine::{Distribution, SimDuration, SimTime, Stream, Streams};
use crate::history::HistoryEvent;
use crate::protocol::Offset;

/// A fault and its next turn.
#[derive(Clone, Debug)]
pub(crate) struct Fault {
    pub(crate) spec: FaultSpec,
    /// When its next turn is due, and how much later it begins.
    next: Option<SimTime>,
    delay: SimDuration,
    delays: Option<Stream>,
    /// Times it did something.
    pub(crate) applied: u64,
    /// While it lasts: when it ends.
    ends: Option<SimTime>,
    /// Index of the broker that its latest turn struck.
    broker: u32,
    /// Of a power loss: how much of each replica's log is on its disk.
    pub(crate) flushed_ends: Vec<Offset>,
}

impl Fault {
    pub(crate) fn new(spec: &FaultSpec, streams: &Streams) -> Self {
        let next = spec.until.is_none_or(|until| spec.at < until).then_some(spec.at);
        let delays = (!spec.spread.is_zero()).then(|| streams.stream(&spec.name, "delay"));
        let (delay, applied, ends, broker) = (SimDuration::ZERO, 0, None, 0);
        let flushed_ends = Vec::new();
        let mut fault =
            Fault { spec: spec.clone(), next, delay, delays, applied, ends, broker, flushed_ends };
        fault.draw_delay();
        fault
    }

    fn draw_delay(&mut self) {
        if let Some(stream) = &mut self.delays {
            let spread = Distribution::Uniform { min: SimDuration::ZERO, max: self.spec.spread };
            self.delay = spread.sample(stream);
        }
    }

    /// When it next begins, if it does.
    pub(crate) fn next_start(&self) -> Option<SimTime> {
        self.next.map(|at| at + self.delay)
    }

    /// What was appended after this time is lost when it next begins.
    pub(crate) fn next_flush(&self) -> Option<SimTime> {
        match self.spec.kind {
            FaultKind::PowerLoss { unflushed, .. } => self.next_start().map(|at| at - unflushed),
            _ => None,
        }
    }

    fn take_turn(&mut self) {
        let later = self.next.zip(self.spec.every).map(|(at, every)| at + every);
        self.next = later.filter(|&at| self.spec.until.is_none_or(|until| at < until));
        self.draw_delay();
    }
}

impl Cluster {
    pub(crate) fn schedule_fault(&mut self, fault: u32, now: SimTime) {
        let state = &self.faults[fault as usize];
        if let Some(at) = state.next_flush() {
            self.scheduler.schedule(at.max(now), Event::DisksFlushed { fault });
        }
        if let Some(at) = state.next_start() {
            self.scheduler.schedule(at, Event::FaultStarts { fault });
        }
    }

    #[inline(never)]
    pub(crate) fn fault_starts(&mut self, fault: u32, now: SimTime, observer: &mut dyn Observer) {
        let index = fault as usize;
        self.faults[index].take_turn();
        self.schedule_fault(fault, now);
        let kind = self.faults[index].spec.kind.clone();
        let length = kind.length();
        let broker = kind.broker().map_or(0, |broker| self.broker_index(broker));
        self.faults[index].broker = broker;
        self.faults[index].ends = Some(now + length);
        let end = now + length;
        let stops_broker = kind.stops_a_node() && kind.broker().is_some();
        observer.history(now, &HistoryEvent::FaultStarted);
        let applied = match kind {
            FaultKind::Pause { .. } => {
                self.pause_broker(broker, now, observer);
                true
            }
            FaultKind::Crash { restart_after, .. } => {
                self.crash(broker, Disk::Kept, restart_after, now, observer)
            }
            FaultKind::PowerLoss { restart_after, .. } => {
                self.crash(broker, Disk::Flushed { fault }, restart_after, now, observer)
            }
            FaultKind::DiskLoss { restart_after, .. } => {
                self.crash(broker, Disk::Empty, restart_after, now, observer)
            }
            FaultKind::Shutdown { restart_after, .. } => self.begin_shutdown(broker, restart_after, now),
            FaultKind::SlowDisk { extra, .. } => {
                self.brokers[broker as usize].extra_service_time += extra;
                true
            }
            FaultKind::Partition { from, to, both_ways, .. } => {
                self.cut_off_brokers((&from, &to), true, now, observer);
                self.for_each_between((&from, &to), both_ways, |direction| direction.stall_until(end))
            }
            FaultKind::LinkStall { link, .. } => {
                self.note_availability_of_all(now, observer);
                self.for_each_direction(&link, |direction| direction.stall_until(end))
            }
            FaultKind::LinkDelay { link, extra, .. } => {
                self.for_each_direction(&link, |direction| direction.add_delay(extra))
            }
            FaultKind::LinkLoss { link, one_in, .. } => {
                let (streams, name) = (self.streams, self.faults[index].spec.name.clone());
                let mut number = 0;
                self.for_each_direction(&link, |direction| {
                    number += 1;
                    let stream = streams.stream(&name, &format!("lost messages {number}"));
                    direction.lose(Some((one_in, stream)));
                })
            }
            FaultKind::ControllerFailover { pauses, .. } => self.stop_controller(pauses, now),
            FaultKind::Election { topic, partition, leader } => {
                self.elect((topic, partition), leader, now, observer)
            }
            FaultKind::DeleteRecords { topic, partition } => self.delete_records((topic, partition)),
            FaultKind::OffloadRecords { topic, partition } => self.offload_records((topic, partition)),
            FaultKind::Step { step, .. } => self.take_step(broker, step, now, observer),
            FaultKind::MetadataDelay { .. } => self.hold_metadata(fault, broker),
            FaultKind::DeleteCheckpoints { .. } => self.delete_checkpoints(broker),
            FaultKind::EmptyIsrChange { topic, partition } => self.propose_same_isr((topic, partition), now),
            FaultKind::Reassignment { topic, partition, replicas } => {
                self.reassign((topic, partition), &replicas, now, observer)
            }
            FaultKind::ShareWrites { group, fault, .. } => {
                self.set_share_write_fault(group, fault, true);
                true
            }
        };
        self.faults[index].applied += u64::from(applied);
        if applied && stops_broker {
            observer.history(now, &HistoryEvent::BrokerStopped { broker: self.brokers[broker as usize].id });
        }
        observer.fault(now, index, true);
        if length > SimDuration::ZERO {
            self.scheduler.schedule(end, Event::FaultEnds { fault });
        } else {
            self.fault_ends(fault, now, observer);
        }
    }

    #[inline(never)]
    pub(crate) fn fault_ends(&mut self, fault: u32, now: SimTime, observer: &mut dyn Observer) {
        observer.fault(now, fault as usize, false);
        observer.history(now, &HistoryEvent::FaultEnded);
        let state = &mut self.faults[fault as usize];
        if state.ends.is_some_and(|ends| ends <= now) {
            state.ends = None;
        }
        let broker = state.broker;
        match state.spec.kind.clone() {
            FaultKind::Pause { .. } => self.resume_broker(broker, now, observer),
            FaultKind::SlowDisk { extra, .. } => {
                let time = &mut self.brokers[broker as usize].extra_service_time;
                *time = SimDuration::from_nanos(time.as_nanos() - extra.as_nanos());
            }
            FaultKind::LinkDelay { link, extra, .. } => {
                self.for_each_direction(&link, |direction| direction.remove_delay(extra));
            }
            FaultKind::LinkLoss { link, .. } => {
                self.for_each_direction(&link, |direction| direction.lose(None));
            }
            FaultKind::ControllerFailover { .. } => self.start_controller(now, observer),
            FaultKind::ShareWrites { group, fault, .. } => self.set_share_write_fault(group, fault, false),
            FaultKind::Partition { from, to, .. } => {
                self.cut_off_brokers((&from, &to), false, now, observer);
            }
            FaultKind::LinkStall { .. } => self.note_availability_of_all(now, observer),
            FaultKind::MetadataDelay { .. } => self.release_metadata(fault, broker, now, observer),
            FaultKind::Step { .. }
            | FaultKind::Election { .. }
            | FaultKind::DeleteRecords { .. }
            | FaultKind::OffloadRecords { .. }
            | FaultKind::EmptyIsrChange { .. }
            | FaultKind::DeleteCheckpoints { .. }
            | FaultKind::Reassignment { .. }
            | FaultKind::Crash { .. }
            | FaultKind::PowerLoss { .. }
            | FaultKind::DiskLoss { .. }
            | FaultKind::Shutdown { .. } => {}
        }
    }

    fn pause_broker(&mut self, broker: u32, now: SimTime, observer: &mut dyn Observer) {
        if self.brokers[broker as usize].pause(now) {
            self.paused_brokers += 1;
            self.tell_broker(broker, BrokerChangeKind::Paused, now, observer);
            self.note_availability_of(broker, now, observer);
        }
    }

    fn resume_broker(&mut self, broker: u32, now: SimTime, observer: &mut dyn Observer) {
        let index = broker as usize;
        if self.brokers[index].is_paused() && self.brokers[index].resume() {
            self.paused_brokers -= 1;
            self.tell_broker(broker, BrokerChangeKind::Resumed, now, observer);
            self.note_availability_of(broker, now, observer);
            let timeout = self.spec.profile.defaults.replica_socket_timeout_ms as u64;
            let fetches_timed_out = (now - self.brokers[index].paused_at).as_millis() >= timeout;
            while let Some(event) = self.brokers[index].next_deferred() {
                match event {
                    Event::FetchAnswered { fetcher, life }
                        if fetches_timed_out && self.fetchers[fetcher as usize].life == life =>
                    {
                        self.fetcher_disconnected(fetcher, now);
                    }
                    _ => self.dispatch_deferred(event, now, observer),
                }
            }
        }
    }

    /// The index of a partition that a fault names.
    pub(crate) fn partition_index(&self, (topic, number): PartitionRef) -> usize {
        let place = (topic as u32, number as u32);
        let found = self.partitions.iter().position(|facts| (facts.topic, facts.number) == place);
        found.expect("the specification was checked")
    }

    /// The index of the broker that a fault names.
    fn broker_index(&self, broker: BrokerRef) -> u32 {
        let id = match broker {
            BrokerRef::Id(id) => id,
            BrokerRef::LeaderOf { topic, partition } => {
                return self.leaders[self.partition_index((topic, partition))].broker;
            }
        };
        let found = self.brokers.iter().position(|broker| broker.id == id);
        found.expect("the specification was checked") as u32
    }
}
