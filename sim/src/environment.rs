//! Everything outside the nodes, and how their [`Effects`] change it.
//!
//! A *handler* is a node's function for one message or timer. A *machine* is the host of a broker.
//!
//! The [`Environment`] lasts for the whole run. Each handler borrows it as [`NodeEffects`], which turns the node's
//! messages and timers into entries of the event queue, and passes its events to the monitor.
//! A *race* is a choice that timing decides in real Kafka, and that a random draw decides here.

use std::collections::{BTreeMap, VecDeque};

use crate::engine::{RandomStream, Scheduler, SimDuration, SimTime};
use crate::event::{Event, Observer};
use crate::hardware::machine::Machine;
use crate::hardware::network::{Envelope, MessageId, Network, Peer};
use crate::hardware::scheduled::{NodeId, Scheduled, ShareEvent};
use crate::monitor::{Monitor, Reporter};
use crate::summary::TimestampStats;
use crate::timestamps::Timestamps;
use crate::view::{LatestLeader, LogVersions};
use isrlab_protocol::controller::kraft::ControllerError;
use isrlab_protocol::controller::{BrokerIndex, PartitionIndex};
use isrlab_protocol::node::{
    self, AlteredPartition, Body, BrokerChangeKind, Config, ConnectionId, ControllerNode,
    DelayKind, Effects, Generation, LargestTimestamp, Message, NodeEvent, ProduceBatch, Proposal,
    Timer,
};
use isrlab_protocol::{Offset, ProduceError, TimeMs};

/// The id in events of a message that bypasses the network, and so has no [`MessageId`].
const DIRECT_MESSAGE_ID: u32 = u32::MAX;

/// The event queue, the network, the machines and the monitor.
#[derive(Clone)]
pub(crate) struct Environment {
    pub scheduler: Scheduler<Scheduled>,
    pub network: Network,
    /// The machine of each broker.
    pub machines: Vec<Machine>,
    /// The replica of each partition that began to lead in the highest epoch.
    pub leaders: Vec<LatestLeader>,
    pub log_versions: LogVersions,
    pub monitor: Monitor,
    /// The random streams that decide the races of the controller, and of each consumer and member.
    pub races: BTreeMap<NodeId, RandomStream>,
    /// The timestamps of records; `None` unless a topic has a timestamp policy.
    pub timestamps: Option<Box<Timestamps>>,
    /// Messages that are delivered as soon as the current handler returns.
    pub notifications: VecDeque<Envelope>,
    /// The indices of the share groups that read each partition.
    pub share_groups: BTreeMap<PartitionIndex, Vec<u16>>,
    pub has_supervisor: bool,
}

impl Environment {
    /// Returns the effects of a node that does not write to ZooKeeper.
    pub(crate) fn effects<'a>(
        &'a mut self,
        node: NodeId,
        config: &'a Config,
        observer: &'a mut dyn Observer,
    ) -> NodeEffects<'a> {
        NodeEffects {
            node,
            config,
            environment: self,
            zookeeper: None,
            observer,
        }
    }

    /// Sends a message at the time `at`.
    #[inline(always)]
    pub(crate) fn send(&mut self, envelope: Envelope, at: SimTime, observer: &mut dyn Observer) {
        let id = self.network.store(envelope);
        self.transmit(id, at, observer);
    }

    /// Reports a stored message as sent. Schedules its arrival, or queues it for the shared resources of its route.
    fn transmit(&mut self, id: MessageId, at: SimTime, observer: &mut dyn Observer) {
        // A machine without power cannot close a connection. Only such a machine has `resets`, where the message
        // waits until the power is back.
        let envelope = self.network.peek(id);
        if matches!(envelope.message.body, Body::Closed)
            && let Some(resets) =
                &mut self.machines[self.network.link(envelope.connection).broker].resets
        {
            resets.insert(envelope.connection, self.network.take(id));
            return;
        }

        let arrives = self.network.arrival(id, at);
        self.monitor
            .stats
            .on_sent(self.network.peek(id), &self.network, at, arrives);
        if self.monitor.tracker().interest.messages && self.network.is_shown(id) {
            let message = self.network.describe(id);
            observer.emit(
                self.scheduler.now(),
                Event::MessageSent {
                    message,
                    departs: at,
                },
            );
        }

        match arrives {
            Some(arrival) => self.scheduler.schedule(arrival, Scheduled::Deliver(id)),
            None => {
                self.network.enqueue(id, at);
                self.advance_transfers();
            }
        }
    }

    /// Reports a message that bypasses the network. It is sent and arrives now.
    pub(crate) fn report_direct(&self, envelope: &Envelope, observer: &mut dyn Observer) {
        if self.monitor.tracker().interest.messages {
            let message = self.network.describe_as(DIRECT_MESSAGE_ID, envelope);
            let departs = self.scheduler.now();
            observer.emit(departs, Event::MessageSent { message, departs });
            observer.emit(
                departs,
                Event::MessageArrived {
                    message,
                    is_deferred: false,
                },
            );
        }
    }

    /// Schedules the arrival of the messages that have passed the shared resources by now.
    #[inline(never)]
    pub(crate) fn advance_transfers(&mut self) {
        let now = self.scheduler.now();
        let scheduler = &mut self.scheduler;
        let deliver = |id, at| scheduler.schedule(at, Scheduled::Deliver(id));
        if let Some(at) = self.network.advance(now, deliver) {
            scheduler.schedule(at, Scheduled::Transfer);
        }
    }

    /// Lets the controller follow a change of a process, after the current event.
    pub(crate) fn schedule_check(&mut self) {
        self.scheduler
            .schedule(self.scheduler.now(), Scheduled::CheckQuorum);
    }

    /// Lets the supervisor follow a change of a broker's process, after the current event.
    pub(crate) fn supervise(&mut self, broker: BrokerIndex) {
        if self.has_supervisor {
            self.scheduler
                .schedule(self.scheduler.now(), Scheduled::Supervise(broker));
        }
    }

    /// Sends the dropped messages of some links again now.
    pub(crate) fn retransmit_now(&mut self, is_wanted: impl Fn(ConnectionId) -> bool) {
        let now = self.scheduler.now();
        for (link, channel) in self.network.advance_retransmissions(now, is_wanted) {
            self.scheduler
                .schedule(now, Scheduled::Retransmit(link, channel));
        }
    }

    /// Passes a message to the server of a connection as soon as the current handler returns.
    fn notify(&mut self, connection: ConnectionId, message: Message) {
        self.notifications
            .push_back(Envelope::request(connection, message));
    }

    /// Closes the connections of the fetchers from and to a broker that has stopped. Each leader is notified
    /// immediately, and the followers on other brokers over the network.
    fn reset_fetchers(&mut self, stopped: BrokerIndex, observer: &mut dyn Observer) {
        let mut fetchers = Vec::new();
        for (connection, link) in self.network.links() {
            if let Peer::Fetcher(follower, _) = link.peer
                && (follower == stopped || link.broker == stopped)
            {
                fetchers.push((connection, follower));
            }
        }

        for (connection, follower) in fetchers {
            let Some(generation) = self.network.reset(connection) else {
                continue;
            };
            let message = Message {
                generation,
                body: Body::Closed,
            };
            self.notify(connection, message.clone());
            if follower != stopped {
                let envelope = Envelope::response(connection, message);
                self.send(envelope, self.scheduler.now(), observer);
            }
        }
    }

    /// Lets the share groups that read a partition retry the fetches that wait at a broker.
    #[inline(always)]
    fn retry_share_fetches(&mut self, broker: BrokerIndex, partition: PartitionIndex) {
        let Some(groups) = self.share_groups.get(&partition) else {
            return;
        };
        let now = self.scheduler.now();
        let event = ShareEvent::RetryFetches(broker, partition);
        for &group in groups {
            self.scheduler.schedule(now, Scheduled::Share(group, event));
        }
    }

    /// Handles the end of a broker's process, whose connections the operating system closes.
    fn on_stopped(&mut self, broker: BrokerIndex, observer: &mut dyn Observer) {
        self.reset_fetchers(broker, observer);

        // The events that a pause has deferred are due now.
        for event in self.machines[broker].stop() {
            self.scheduler.schedule(self.scheduler.now(), event);
        }
    }
}

/// The effects of one node during one handler.
pub(crate) struct NodeEffects<'a> {
    pub node: NodeId,
    pub config: &'a Config,
    pub environment: &'a mut Environment,
    /// The controller node, which acts as ZooKeeper for a broker's blocking ISR writes.
    pub zookeeper: Option<&'a mut ControllerNode>,
    pub observer: &'a mut dyn Observer,
}

impl NodeEffects<'_> {
    /// Calls a handler with these effects.
    pub(crate) fn call<T>(
        mut self,
        arena: &mut node::Arena,
        handler: impl FnOnce(&mut node::Context<'_>) -> T,
    ) -> T {
        handler(&mut node::Context {
            now: self.now(),
            config: self.config,
            arena,
            effects: &mut self,
        })
    }

    /// Passes an event to the monitor, and applies its effect on the environment.
    #[inline(never)]
    fn report(&mut self, event: &NodeEvent<'_>) {
        let now = self.now();
        if let NodeEvent::BecameLeader(replica) | NodeEvent::Resigned(replica) = event {
            self.environment.leaders[replica.partition()].update(replica);
        }

        let Environment {
            monitor,
            timestamps,
            leaders,
            log_versions,
            ..
        } = &mut *self.environment;
        log_versions.on_event(event, leaders, self.config);

        let broker = match self.node {
            NodeId::Broker(broker) => broker,
            // A placeholder: `broker` matters only for the events that a broker emits.
            _ => BrokerIndex(0),
        };
        let out = &mut Reporter {
            config: self.config,
            now,
            observer: self.observer,
        };
        monitor.on_event(event, broker, out);

        match (*event, timestamps) {
            (NodeEvent::Process(broker, BrokerChangeKind::Stopped), _) => {
                self.environment.on_stopped(broker, self.observer)
            }
            (
                NodeEvent::RetentionSkewed {
                    partition,
                    early,
                    late,
                    due,
                    has_checked,
                },
                Some(timestamps),
            ) => {
                let stats = TimestampStats {
                    deleted_early: early,
                    kept_late: late,
                    records_due: due,
                    retention_checks: has_checked.into(),
                    ..TimestampStats::default()
                };
                // Retention concerns a whole topic, and no single producer.
                monitor
                    .stats
                    .add_timestamps(timestamps.topic_of(partition), None, &stats);
            }
            (NodeEvent::Process(_, BrokerChangeKind::Started), _) => {
                self.machine().restarts.push(now);

                // After a power loss, the peers only now learn that their connections are gone.
                for (connection, reset) in self.machine().resets.take().unwrap_or_default() {
                    self.respond(connection, reset, now);
                }
            }
            (NodeEvent::HighWatermark { replica, .. }, _) => {
                self.environment
                    .retry_share_fetches(broker, replica.partition());
            }
            (NodeEvent::BecameLeader(replica), Some(timestamps)) => {
                timestamps.elected(
                    replica.partition(),
                    replica.leader_epoch(),
                    replica.log().log_end_offset,
                );
            }
            (NodeEvent::Appended { replica, batch, .. }, Some(timestamps)) => {
                timestamps.appended(batch, replica, monitor, out);
            }
            _ => {}
        }

        if let NodeEvent::Process(broker, _) | NodeEvent::PortsOpened(broker) = *event {
            self.environment.supervise(broker);
        }
    }

    fn now(&self) -> SimTime {
        self.environment.scheduler.now()
    }

    fn broker(&self) -> BrokerIndex {
        let NodeId::Broker(broker) = self.node else {
            unreachable!("only brokers have machines")
        };
        broker
    }

    fn machine(&mut self) -> &mut Machine {
        let broker = self.broker();
        &mut self.environment.machines[broker]
    }
}

impl Effects for NodeEffects<'_> {
    fn request(&mut self, connection: ConnectionId, message: Message) {
        self.environment.send(
            Envelope::request(connection, message),
            self.now(),
            self.observer,
        );
    }

    fn respond(&mut self, connection: ConnectionId, message: Message, at: SimTime) {
        self.environment
            .send(Envelope::response(connection, message), at, self.observer);
    }

    fn notify(&mut self, connection: ConnectionId, message: Message) {
        self.environment.notify(connection, message);
    }

    fn set_timer(&mut self, at: SimTime, timer: Timer) {
        self.environment
            .scheduler
            .schedule(at, Scheduled::Timer(self.node, timer));
    }

    fn emit(&mut self, event: NodeEvent<'_>) {
        // Some frequent events are only counted.
        let needs_report = self.environment.monitor.tally(&event);
        if needs_report {
            self.report(&event);
        }
    }

    fn emits_unchanged(&self) -> bool {
        self.environment.monitor.tracker().interest.idle_fetches
    }

    fn watches_fetches(&self) -> bool {
        self.environment.monitor.watches_fetches()
    }

    fn connect(&mut self, leader: BrokerIndex, number: u32) -> (ConnectionId, Generation) {
        self.environment
            .network
            .connect(self.broker(), leader, number)
    }

    fn fetch_time(&mut self, connection: ConnectionId) -> Option<SimTime> {
        self.environment.network.fetch_time(connection, self.now())
    }

    fn write_to_disk(&mut self) -> Option<SimTime> {
        let delay = self.machine().disk_delay;
        (!delay.is_zero()).then(|| self.now() + delay)
    }

    fn unreachable_until(&mut self, connection: ConnectionId) -> Option<SimTime> {
        let now = self.now();
        let network = &mut self.environment.network;
        let broker = network.link(connection).broker;
        if self.environment.machines[broker].is_powered_off() {
            Some(SimTime::MAX)
        } else {
            network.start_blocking_call(connection, now)
        }
    }

    fn race(&mut self, count: usize) -> usize {
        let races = match self.node {
            NodeId::Broker(_) => &mut self.machine().races,
            node => self
                .environment
                .races
                .get_mut(&node)
                .expect("each node has a stream"),
        };
        races.below(count as u64) as usize
    }

    fn is_start_slow(&mut self) -> bool {
        self.machine().draw_slow_start()
    }

    fn recovery_time(&mut self, open_bytes: &dyn Fn() -> u64) -> SimDuration {
        self.machine().recovery_time(open_bytes)
    }

    fn occupy_handler(&mut self) -> Option<SimTime> {
        let now = self.now();
        self.machine().occupy_handler(now)
    }

    fn draw(&mut self, delay: DelayKind) -> SimDuration {
        let time = self.machine().draw(delay);
        if matches!(delay, DelayKind::Startup) && self.environment.network.has_voters() {
            let start = Scheduled::StartRaft(self.broker(), self.machine().restarts.len() as u32);
            self.environment
                .scheduler
                .schedule(self.now() + time, start);
        }
        time
    }

    fn write_zookeeper(
        &mut self,
        proposal: &Proposal,
    ) -> Result<AlteredPartition, ControllerError> {
        let broker = self.broker();
        let now = self.now();

        // The write fails if the link is cut, or if it would take longer than a heartbeat interval.
        let connection = ConnectionId::to_controller(broker);
        if self.unreachable_until(connection).is_some() {
            return Err(ControllerError::NotController);
        }
        let arrival = self.environment.network.zookeeper_arrival(broker, now);
        if arrival > now + self.config.heartbeat_interval() {
            return Err(ControllerError::NotController);
        }
        let Some(zookeeper) = &mut self.zookeeper else {
            return Err(ControllerError::NotController);
        };

        let write = zookeeper.write_isr(broker, proposal, now, self.config);
        if write.needs_timer {
            self.environment
                .scheduler
                .schedule(now, Scheduled::Timer(NodeId::Controller, Timer::Controller));
        }
        write.result
    }

    fn wall_clock(&self) -> TimeMs {
        let timestamps = self.environment.timestamps.as_ref();
        let clock = timestamps.map(|state| state.broker_clocks[self.broker()]);
        clock.unwrap_or_default().read_ms(self.now())
    }

    fn check_timestamps(
        &mut self,
        batch: &ProduceBatch,
        base: Offset,
    ) -> Result<Option<LargestTimestamp>, ProduceError> {
        let broker = self.broker();
        let now = self.now();
        let Environment {
            timestamps: Some(timestamps),
            monitor,
            ..
        } = self.environment
        else {
            return Ok(None);
        };

        let out = &mut Reporter {
            config: self.config,
            now,
            observer: self.observer,
        };
        timestamps.check(batch, base, broker, monitor, out)
    }
}
