//! Collects the effects of one *handler*: the code that a node runs for a message, a timer or a fault.
//!
//! A node acts on the world only through [`Effects`]. The [`Recorder`] implements that trait with a list, so the
//! search can cache the result and apply it to many states. The clock stands still, and nothing takes time.

use std::collections::VecDeque;

use isrlab_protocol::controller::BrokerIndex;
use isrlab_protocol::controller::kraft::ControllerError;
use isrlab_protocol::node::broker::BrokerTimer;
use isrlab_protocol::node::{
    AlteredPartition, Arena, Body, BrokerChangeKind, Config, ConnectionId, Context, ControllerNode,
    DelayKind, Effects, Generation, LargestTimestamp, Message, NodeEvent, ProduceBatch, Proposal,
    Timer,
};
use isrlab_protocol::properties::partition::RecordId;
use isrlab_protocol::properties::{Property, PropertySet};
use isrlab_protocol::time::{SimDuration, SimTime};
use isrlab_protocol::{Offset, ProduceError, TimeMs};
use smallvec::SmallVec;

use super::choices::Choices;
use super::step::{FIRST_PRODUCER_LINK, Lane, LinkDirection};
use crate::shared::Shared;

/// The time of every step.
pub(crate) const NOW: SimTime = SimTime::ZERO;

/// An effect of a handler outside its node.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum HandlerEffect {
    Send(Lane, Shared<Message>),
    /// A leader has appended a record under this `min.insync.replicas`.
    Appended(RecordId, u8),
    /// A leader has acknowledged the record with this index.
    Acknowledged(usize),
    /// A broker's process has ended.
    Stopped(BrokerIndex),
    /// A broker has stopped itself, and stays down.
    Halted(BrokerIndex),
    /// The node has checked these properties, and they hold.
    Held(PropertySet),
    /// The node's own check of this property has failed.
    Violated(Property),
    /// A leader has tried to write its ISR to ZooKeeper, which the controller watches.
    WroteZooKeeper,
}

/// The effects of one call. Most calls need no allocation for them.
pub(crate) type HandlerEffects = SmallVec<[HandlerEffect; 3]>;

/// The world as one call of a handler sees it.
pub(crate) struct Recorder<'a> {
    config: &'a Config,
    /// The node whose handler runs. `None` is the controller.
    node: Option<BrokerIndex>,
    /// Decides how each race within the handler ends.
    races: &'a mut Choices,
    /// A copy of the controller, if the broker writes its ISRs there.
    pub zookeeper: Option<ControllerNode>,
    pub effects: HandlerEffects,
    /// The timers that fire within the same step. The search chooses when the others do.
    pub due: VecDeque<(Generation, BrokerTimer)>,
}

impl<'a> Recorder<'a> {
    pub(crate) fn new(
        config: &'a Config,
        node: Option<BrokerIndex>,
        races: &'a mut Choices,
    ) -> Self {
        Recorder {
            config,
            node,
            races,
            zookeeper: None,
            effects: HandlerEffects::new(),
            due: VecDeque::new(),
        }
    }

    pub(crate) fn context<'b>(&'b mut self, arena: &'b mut Arena) -> Context<'b> {
        Context {
            now: NOW,
            config: self.config,
            arena,
            effects: self,
        }
    }

    fn broker(&self) -> BrokerIndex {
        self.node.expect("only brokers fetch and write ISRs")
    }

    fn send(&mut self, link: ConnectionId, direction: LinkDirection, mut message: Message) {
        // Messages have no size here, and equal fetches must be equal states.
        if let Body::Fetch(fetch) = &mut message.body {
            fetch.partitions = 0;
            fetch.changed.dedup_by_key(|changed| changed.partition);
        }

        // Producers are not nodes here. `HandlerEffect::Acknowledged` stands for the response to them.
        if link.0 < FIRST_PRODUCER_LINK {
            let lane = Lane::of(link, direction, &message.body);
            self.effects
                .push(HandlerEffect::Send(lane, Shared::new(message)));
        }
    }
}

impl Effects for Recorder<'_> {
    fn request(&mut self, link: ConnectionId, message: Message) {
        self.send(link, LinkDirection::Request, message);
    }

    fn respond(&mut self, link: ConnectionId, message: Message, _: SimTime) {
        self.send(link, LinkDirection::Response, message);
    }

    fn notify(&mut self, link: ConnectionId, message: Message) {
        self.send(link, LinkDirection::Request, message);
    }

    fn set_timer(&mut self, at: SimTime, timer: Timer) {
        if let Timer::Broker(generation, timer) = timer
            && (at == NOW || timer == BrokerTimer::OpenPorts)
        {
            self.due.push_back((generation, timer));
        }
    }

    fn emit(&mut self, event: NodeEvent<'_>) {
        self.effects.push(match event {
            NodeEvent::Appended { replica, .. } => HandlerEffect::Appended(
                (replica.stint(), replica.log().log_end_offset - 1),
                replica.settings(self.config).min_insync_replicas as u8,
            ),
            // Each record has its own producer, with the record's index.
            NodeEvent::BatchCommitted(_, batch) => {
                HandlerEffect::Acknowledged(batch.producer as usize)
            }
            NodeEvent::Process(id, BrokerChangeKind::Stopped) => HandlerEffect::Stopped(id),
            NodeEvent::Process(id, BrokerChangeKind::Halted) => HandlerEffect::Halted(id),
            NodeEvent::Held(_, properties) => HandlerEffect::Held(properties),
            NodeEvent::Violated { property, .. } => HandlerEffect::Violated(property),
            NodeEvent::ShutdownMissed(_) => HandlerEffect::Violated(Property::ControllerActs),
            _ => return,
        });
    }

    fn connect(&mut self, leader: BrokerIndex, _: u32) -> (ConnectionId, Generation) {
        (
            Lane::fetch(self.broker(), leader).link(),
            Generation::default(),
        )
    }

    fn write_zookeeper(
        &mut self,
        proposal: &Proposal,
    ) -> Result<AlteredPartition, ControllerError> {
        self.effects.push(HandlerEffect::WroteZooKeeper);
        let broker = self.broker();
        let zookeeper = self
            .zookeeper
            .as_mut()
            .expect("the version has no AlterPartition");
        zookeeper
            .write_isr(broker, proposal, NOW, self.config)
            .result
    }

    fn race(&mut self, count: usize) -> usize {
        self.races.choose(count)
    }

    fn emits_unchanged(&self) -> bool {
        false
    }

    fn fetch_time(&mut self, _: ConnectionId) -> Option<SimTime> {
        Some(NOW)
    }

    fn write_to_disk(&mut self) -> Option<SimTime> {
        None
    }

    fn unreachable_until(&mut self, _: ConnectionId) -> Option<SimTime> {
        None
    }

    fn occupy_handler(&mut self) -> Option<SimTime> {
        None
    }

    fn draw(&mut self, _: DelayKind) -> SimDuration {
        SimDuration::ZERO
    }

    fn check_timestamps(
        &mut self,
        _: &ProduceBatch,
        _: Offset,
    ) -> Result<Option<LargestTimestamp>, ProduceError> {
        Ok(None)
    }

    fn wall_clock(&self) -> TimeMs {
        unreachable!("the model has no retention")
    }
}
