//! A broker's process: it starts, registers with the controller or ZooKeeper, sends heartbeats, and stops.

use super::controller::{Content, ControllerNode};
use crate::cluster::Cluster;
use crate::cluster::event::{BrokerTimer, Event};
use crate::cluster::network::Direction;
use crate::cluster::node::broker::clock_ms;
use crate::cluster::node::replica::Replica;
use crate::cluster::observe::observer::{BrokerChangeKind, Observer};
use crate::engine::{SimDuration, SimTime};
use crate::history::{HistoryEvent, Removal};
use crate::protocol::controller::kraft::{
    BrokerEpoch, BrokerHeartbeat, BrokerRegistration, ControllerError, HeartbeatAnswer,
};
use crate::protocol::controller::{BrokerId, ControllerRules};
use crate::protocol::{Offset, PartitionLeader, ProduceError, ReplicaSlot};

/// Time between heartbeats while a starting broker catches up with the metadata.
const STARTING_HEARTBEATS: SimDuration = SimDuration::from_millis(10);
/// From the first heartbeat of a controlled shutdown to the second.
const SHUTDOWN_HEARTBEAT: SimDuration = SimDuration::from_millis(50);
/// From the answer that a broker is unfenced until it accepts connections. On recorded brokers it took 16 to 80 ms, and
/// followers that had learned of the new leader before were refused.
const PORTS_OPEN: SimDuration = SimDuration::from_millis(20);
/// From the death of a process until its connections close: the operating system frees its memory first. Producers
/// that were recorded lost requests that they had sent in 60 to 100 ms.
const KILLED_CLOSES: SimDuration = SimDuration::from_millis(60);
const FIRST_BACKOFF_MS: u64 = 100;

/// What a process that dies leaves on its broker's disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Disk {
    /// All that was appended: the operating system lives on.
    Kept,
    /// What was flushed in time before this power loss.
    Flushed {
        fault: u32,
    },
    Empty,
}

/// A broker as a process that the controller knows.
#[derive(Clone, Debug)]
pub(crate) struct Lifecycle {
    /// Which process of the broker this is. What belongs to an earlier one is void.
    pub(crate) life: u16,
    runs: bool,
    pub(crate) epoch: Option<BrokerEpoch>,
    /// Its epoch when it last stopped cleanly.
    clean_epoch: Option<BrokerEpoch>,
    pub(crate) logs_loaded: bool,
    /// It has applied the metadata up to `metadata_offset`.
    pub(crate) has_metadata: bool,
    pub(crate) metadata_offset: Offset,
    /// The controller is to send it the next records.
    pub(crate) awaits_metadata: bool,
    caught_up: bool,
    stopping: bool,
    /// The controller has answered that the shutdown must wait.
    was_told_to_wait: bool,
    restart_after: Option<SimDuration>,
    /// Number of the latest heartbeat, and whether it had its answer.
    heartbeat: u32,
    heartbeat_answered: bool,
    /// When it last had an answer from ZooKeeper, and whether it has given up that connection.
    heard_at: SimTime,
    reconnects: bool,
    failures: u32,
    /// Partitions whose leader here wants another ISR, and whether a request is under way.
    pub(crate) proposing: Vec<u32>,
    pub(crate) alter_under_way: bool,
    /// Brokers that may join ISRs, as this one's metadata say, with their epochs.
    pub(crate) active: Vec<Option<BrokerEpoch>>,
    pub(crate) to_controller: Direction,
    pub(crate) from_controller: Direction,
}

impl Lifecycle {
    /// A broker that has been running for long.
    pub(crate) fn running(
        active: Vec<Option<BrokerEpoch>>,
        epoch: BrokerEpoch,
        metadata_offset: Offset,
        (to_controller, from_controller): (Direction, Direction),
    ) -> Self {
        Lifecycle {
            life: 0,
            runs: true,
            epoch: Some(epoch),
            clean_epoch: None,
            logs_loaded: true,
            has_metadata: true,
            metadata_offset,
            awaits_metadata: true,
            caught_up: true,
            stopping: false,
            was_told_to_wait: false,
            restart_after: None,
            heartbeat: 0,
            heartbeat_answered: true,
            heard_at: SimTime::ZERO,
            reconnects: false,
            failures: 0,
            proposing: Vec::new(),
            alter_under_way: false,
            active,
            to_controller,
            from_controller,
        }
    }

    /// Whether a message to the controller would be held up for longer than this.
    pub(crate) fn is_cut_off(&mut self, now: SimTime, longest: SimDuration) -> bool {
        self.to_controller.arrival(now, 0) > now + longest
    }

    /// The wait before the next attempt after a failure, which doubles up to the session timeout.
    fn backoff(&mut self, longest: SimDuration) -> SimDuration {
        let wait = SimDuration::from_millis(FIRST_BACKOFF_MS << self.failures.min(16));
        self.failures += 1;
        wait.min(longest)
    }
}

impl Cluster {
    /// Which process of a broker runs, or ran last.
    pub(crate) fn life_of(&self, broker: u32) -> u16 {
        self.controller.as_ref().map_or(0, |node| node.brokers[broker as usize].life)
    }

    pub(crate) fn set_broker_timer(
        &mut self,
        node: &ControllerNode,
        broker: u32,
        timer: BrokerTimer,
        at: SimTime,
    ) {
        let life = node.brokers[broker as usize].life;
        self.scheduler.schedule(at, Event::BrokerTimer { broker: broker as u16, life, timer });
    }

    pub(crate) fn broker_timer(
        &mut self,
        (broker, life): (u16, u16),
        timer: BrokerTimer,
        now: SimTime,
        observer: &mut dyn Observer,
    ) {
        let broker = u32::from(broker);
        self.with_controller(|cluster, node| {
            let process = &mut node.brokers[broker as usize];
            if process.life != life {
                return;
            }
            match timer {
                BrokerTimer::Start => cluster.start_process(node, broker, now, observer),
                BrokerTimer::Register => cluster.register(node, broker, now),
                BrokerTimer::Loaded => {
                    process.logs_loaded = true;
                    let id = cluster.brokers[broker as usize].id;
                    observer.history(now, &HistoryEvent::BrokerRestarted { broker: id });
                    if process.has_metadata {
                        cluster.end_idle();
                        cluster.take_roles(node, broker, now, observer);
                    }
                    if cluster.spec.profile.controller.has_zookeeper() {
                        cluster.register(node, broker, now);
                    }
                    cluster.send_heartbeat(node, broker, now);
                }
                BrokerTimer::PortsOpen => cluster.open_ports(broker, now, observer),
                BrokerTimer::Heartbeat => cluster.send_heartbeat(node, broker, now),
                BrokerTimer::HeartbeatTimeout => {
                    if !process.heartbeat_answered {
                        cluster.heartbeat_failed(node, broker, now);
                    }
                }
                BrokerTimer::Checkpoint => {
                    cluster.write_checkpoints(broker, observer);
                    let at = now + cluster.limits.high_watermark_checkpoint_interval;
                    cluster.set_broker_timer(node, broker, timer, at);
                }
                BrokerTimer::AlterPartition => cluster.send_proposals(node, broker, now),
            }
        });
    }

    fn start_process(
        &mut self,
        node: &mut ControllerNode,
        broker: u32,
        now: SimTime,
        observer: &mut dyn Observer,
    ) {
        let process = &mut node.brokers[broker as usize];
        if process.runs {
            return;
        }
        process.runs = true;
        self.tell_broker(broker, BrokerChangeKind::Started, now, observer);
        let clean = process.clean_epoch.is_some();
        let state = &mut self.brokers[broker as usize];
        let registers = now + state.startup_time.sample();
        let recovery = state.recovery_time.sample();
        let loaded = if clean { registers } else { registers + recovery };
        // With ZooKeeper it registers when it has loaded its logs.
        if !self.spec.profile.controller.has_zookeeper() {
            self.set_broker_timer(node, broker, BrokerTimer::Register, registers);
        }
        self.set_broker_timer(node, broker, BrokerTimer::Loaded, loaded);
        let checkpoint = loaded + self.limits.high_watermark_checkpoint_interval;
        self.set_broker_timer(node, broker, BrokerTimer::Checkpoint, checkpoint);
    }

    fn register(&mut self, node: &mut ControllerNode, broker: u32, now: SimTime) {
        let process = &node.brokers[broker as usize];
        let fetches_metadata = process.failures == 0 && !self.spec.profile.controller.has_zookeeper();
        let registration = BrokerRegistration {
            broker: BrokerId(broker as u16),
            incarnation: process.life.into(),
            previous_epoch: process.clean_epoch,
        };
        self.send_to_controller(node, broker, Content::Register(registration), now);
        if fetches_metadata {
            self.send_to_controller(node, broker, Content::FetchMetadata, now);
        }
    }

    pub(crate) fn registered(
        &mut self,
        node: &mut ControllerNode,
        broker: u32,
        answer: Result<BrokerEpoch, ControllerError>,
        now: SimTime,
    ) {
        let process = &mut node.brokers[broker as usize];
        match answer {
            Ok(epoch) => {
                process.epoch = Some(epoch);
                process.failures = 0;
                process.heard_at = now;
                for fetcher in &mut self.fetchers {
                    if fetcher.follower_broker == broker {
                        fetcher.register();
                    }
                }
                if self.spec.profile.controller.has_zookeeper() {
                    // The controller sends every role anew.
                    node.brokers[broker as usize].has_metadata = false;
                    self.send_to_controller(node, broker, Content::FetchMetadata, now);
                }
                self.send_heartbeat(node, broker, now);
            }
            Err(_) => {
                let session_timeout = self.limits.broker_session_timeout;
                let wait = match self.spec.profile.controller {
                    ControllerRules::Kraft(_) => process.backoff(session_timeout),
                    ControllerRules::ZooKeeper(rules) if rules.waits_for_old_session => session_timeout,
                    // The process ends, and is started again.
                    ControllerRules::ZooKeeper(_) => self.brokers[broker as usize].startup_time.sample(),
                };
                self.set_broker_timer(node, broker, BrokerTimer::Register, now + wait);
            }
        }
    }

    /// Sends a heartbeat, unless one is under way: then the next follows its answer.
    pub(crate) fn send_heartbeat(&mut self, node: &mut ControllerNode, broker: u32, now: SimTime) {
        let process = &mut node.brokers[broker as usize];
        let Some(epoch) = process.epoch else { return };
        if !process.heartbeat_answered {
            return;
        }
        // A client that has not heard from ZooKeeper for two of the three pings of a session looks for
        // another connection.
        let silence = self.limits.broker_heartbeat_interval * 2;
        let gives_up = self.spec.profile.controller.has_zookeeper() && now > process.heard_at + silence;
        if gives_up && !std::mem::replace(&mut process.reconnects, true) {
            let at = now + self.brokers[broker as usize].reconnect_time.sample();
            return self.set_broker_timer(node, broker, BrokerTimer::Heartbeat, at);
        }
        process.heartbeat = process.heartbeat.wrapping_add(1);
        process.heartbeat_answered = false;
        let heartbeat = BrokerHeartbeat {
            broker: BrokerId(broker as u16),
            epoch,
            metadata_offset: process.metadata_offset,
            want_fence: !(process.logs_loaded && process.has_metadata),
            want_shut_down: process.stopping,
        };
        let number = process.heartbeat;
        self.send_to_controller(node, broker, Content::Heartbeat { number, heartbeat }, now);
        let timeout = self.limits.broker_session_timeout / 2;
        self.set_broker_timer(node, broker, BrokerTimer::HeartbeatTimeout, now + timeout);
    }

    fn heartbeat_failed(&mut self, node: &mut ControllerNode, broker: u32, now: SimTime) {
        let process = &mut node.brokers[broker as usize];
        process.heartbeat_answered = true;
        let at = now + process.backoff(self.limits.broker_session_timeout);
        self.set_broker_timer(node, broker, BrokerTimer::Heartbeat, at);
    }

    pub(crate) fn heartbeat_answered(
        &mut self,
        node: &mut ControllerNode,
        broker: u32,
        (number, answer): (u32, Result<HeartbeatAnswer, ControllerError>),
        now: SimTime,
        observer: &mut dyn Observer,
    ) {
        let process = &mut node.brokers[broker as usize];
        if process.heartbeat_answered || process.heartbeat != number {
            return;
        }
        (process.heard_at, process.reconnects) = (now, false);
        let has_zookeeper = self.spec.profile.controller.has_zookeeper();
        if has_zookeeper && answer == Err(ControllerError::StaleBrokerEpoch) {
            process.heartbeat_answered = true;
            return self.register(node, broker, now);
        }
        let Ok(answer) = answer else { return self.heartbeat_failed(node, broker, now) };
        process.heartbeat_answered = true;
        process.failures = 0;
        process.caught_up |= answer.is_caught_up;
        if answer.should_shut_down && process.stopping {
            return self.stop_process(node, broker, (true, Disk::Kept), now, observer);
        }
        let ready = process.logs_loaded && process.has_metadata;
        let unfenced = !answer.is_fenced;
        let interval = if !process.caught_up || (ready && answer.is_fenced) {
            STARTING_HEARTBEATS
        } else if process.stopping && !std::mem::replace(&mut process.was_told_to_wait, true) {
            SHUTDOWN_HEARTBEAT
        } else {
            self.limits.broker_heartbeat_interval
        };
        let opens_early = !self.spec.profile.opens_ports_when_unfenced && ready;
        if (unfenced || opens_early) && !self.brokers[broker as usize].serves {
            let at = if opens_early { now } else { now + PORTS_OPEN };
            self.set_broker_timer(node, broker, BrokerTimer::PortsOpen, at);
        }
        self.set_broker_timer(node, broker, BrokerTimer::Heartbeat, now + interval);
    }

    fn open_ports(&mut self, broker: u32, now: SimTime, observer: &mut dyn Observer) {
        if std::mem::replace(&mut self.brokers[broker as usize].serves, true) {
            return;
        }
        self.note_availability_of(broker, now, observer);
    }

    /// A controlled shutdown begins. Returns whether the broker was running.
    pub(crate) fn begin_shutdown(
        &mut self,
        broker: u32,
        restart_after: Option<SimDuration>,
        now: SimTime,
    ) -> bool {
        self.with_controller(|cluster, node| {
            let process = &mut node.brokers[broker as usize];
            let begins = process.runs && !process.stopping;
            if begins {
                (process.stopping, process.restart_after) = (true, restart_after);
                cluster.send_heartbeat(node, broker, now);
            }
            begins
        })
        .unwrap_or(false)
    }

    /// The process is killed. Returns whether there was one.
    pub(crate) fn crash(
        &mut self,
        broker: u32,
        disk: Disk,
        restart_after: Option<SimDuration>,
        now: SimTime,
        observer: &mut dyn Observer,
    ) -> bool {
        self.with_controller(|cluster, node| {
            let process = &mut node.brokers[broker as usize];
            let runs = process.runs;
            if runs {
                process.restart_after = restart_after;
                cluster.stop_process(node, broker, (false, disk), now, observer);
            }
            runs
        })
        .unwrap_or(false)
    }

    /// The process ends: its memory is gone, its connections close, its logs stay.
    fn stop_process(
        &mut self,
        node: &mut ControllerNode,
        broker: u32,
        (clean, disk): (bool, Disk),
        now: SimTime,
        observer: &mut dyn Observer,
    ) {
        self.end_idle();
        if clean {
            self.write_checkpoints(broker, observer);
        }
        let old = &mut node.brokers[broker as usize];
        let (to_controller, from_controller) = (old.to_controller.clone(), old.from_controller.clone());
        let process = Lifecycle {
            life: old.life.wrapping_add(1),
            runs: false,
            epoch: None,
            clean_epoch: old.epoch.filter(|_| clean),
            logs_loaded: false,
            has_metadata: false,
            metadata_offset: -1,
            awaits_metadata: false,
            caught_up: false,
            ..Lifecycle::running(vec![None; self.brokers.len()], 0, 0, (to_controller, from_controller))
        };
        let restart_after = std::mem::replace(old, process).restart_after;
        node.check_for_brokers(&self.spec.profile);
        self.brokers[broker as usize].serves = false;
        let closed = if clean { now } else { now + KILLED_CLOSES };
        self.disconnect_producers(broker, closed, now, observer);
        self.disconnect_consumers(broker, closed);
        self.tell_broker(broker, BrokerChangeKind::Stopped, now, observer);
        for index in 0..self.brokers[broker as usize].replicas.len() {
            let replica = self.brokers[broker as usize].replicas[index] as usize;
            self.lose_memory(replica, disk, now, observer);
        }
        for fetcher in 0..self.fetchers.len() as u32 {
            let state = &mut self.fetchers[fetcher as usize];
            if state.follower_broker == broker {
                self.waiting_fetches -= u32::from(state.reset());
                state.forget_partitions();
            } else if state.leader_broker == broker && state.is_busy() {
                self.disconnect_fetcher(fetcher, now);
            }
        }
        self.paused_brokers -= u32::from(self.brokers[broker as usize].is_paused());
        self.note_availability_of(broker, now, observer);
        for event in self.brokers[broker as usize].take_deferred() {
            self.scheduler.schedule(now, event);
        }
        if let Some(wait) = restart_after {
            self.set_broker_timer(node, broker, BrokerTimer::Start, now + wait);
        }
    }

    /// A replica's broker forgets all but the log, and of that the latest high watermark.
    fn lose_memory(&mut self, index: usize, disk: Disk, now: SimTime, observer: &mut dyn Observer) {
        let (partition, slot) = (index / self.replicas_each, index % self.replicas_each);
        let broker = self.replicas[index].broker;
        self.forget_leadership((partition, broker), ProduceError::NetworkException, now, observer);
        let kept = match disk {
            Disk::Kept => Offset::MAX,
            Disk::Flushed { fault } => self.faults[fault as usize].flushed_ends[index],
            Disk::Empty => 0,
        };
        let reason = if disk == Disk::Empty { Removal::DiskLoss } else { Removal::PowerLoss };
        self.truncate_follower((partition, slot), kept, reason, now, observer);
        self.replicas[index].forget();
        let (replica, offset) = (self.replica_id(partition, slot), self.replicas[index].log.high_watermark);
        observer.history(now, &HistoryEvent::HighWatermark { replica, offset });
    }

    /// A broker no longer knows anything of a partition as its leader.
    fn forget_leadership(
        &mut self,
        (partition, broker): (usize, u32),
        error: ProduceError,
        now: SimTime,
        observer: &mut dyn Observer,
    ) {
        let Some(place) = self.leader_on(partition, broker) else { return };
        let waiters = self.stop_leading(place, now, observer);
        self.fail_waiters(waiters, error, now, observer);
        let slots = self.partitions[partition].slot_count as usize;
        let state = &mut self.leaders[place].state;
        let (ends, slot) = (state.log(), state.slot());
        *state = PartitionLeader::new(slots, slot, clock_ms(now));
        state.set_log(ends);
    }

    /// A reassignment has removed a replica: its broker stops it and deletes its log.
    pub(crate) fn delete_replica(
        &mut self,
        partition: usize,
        slot: ReplicaSlot,
        now: SimTime,
        observer: &mut dyn Observer,
    ) {
        let Replica { broker, broker_id, .. } = *self.replica(partition, slot);
        let error = ProduceError::NotLeaderOrFollower;
        self.forget_leadership((partition, broker), error, now, observer);
        self.stop_fetching(partition, slot, now, observer);
        let was_empty = self.replica(partition, slot).log.log_end_offset == 0;
        *self.replica_mut(partition, slot) = Replica::new(broker, broker_id);
        if !was_empty {
            let (replica, reason) = (self.replica_id(partition, slot), Removal::Reassignment);
            observer.history(now, &HistoryEvent::Truncated { replica, to: 0, reason });
        }
        self.limit_local_start(partition, slot, 0);
    }

    /// All logs are on the disk as they are now; what comes later is lost in this power loss.
    pub(crate) fn note_flushed(&mut self, fault: u32) {
        self.faults[fault as usize].flushed_ends = (0..self.replicas.len())
            .map(|index| {
                let (partition, slot) = (index / self.replicas_each, index % self.replicas_each);
                let is_used = slot < self.partitions[partition].slot_count as usize;
                if is_used { self.log_of(partition, slot).log_end_offset } else { 0 }
            })
            .collect();
    }

    fn write_checkpoints(&mut self, broker: u32, observer: &mut dyn Observer) {
        observer.checkpointed(self.brokers[broker as usize].id);
        for at in 0..self.brokers[broker as usize].replicas.len() {
            let index = self.brokers[broker as usize].replicas[at] as usize;
            let (partition, slot) = (index / self.replicas_each, index % self.replicas_each);
            self.replicas[index].checkpoint = self.log_of(partition, slot).high_watermark;
        }
    }
}
