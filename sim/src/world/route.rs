//! Passes a message or timer to its node, together with the context that the node's handler needs.
//!
//! Each link joins a broker and a [`Peer`]. Requests go to the broker and responses to the peer, except on the
//! links to the controller and to voters, where the broker sends the requests.
//!
//! A message that is due takes these steps in order. Steps 2 and 3 begin in the parent module.
//!
//! 1. [`Cluster::try_drop`]: a cut link may drop it. [`Cluster::retransmit`] later resumes at step 2.
//! 2. [`Cluster::arrive`]: a fault may hold it back.
//! 3. [`Cluster::dispatch`] calls [`Cluster::defer`]: it waits while its broker is paused or its link is asleep.
//! 4. [`Cluster::receive`] discards it if it is lost for good.
//! 5. [`Cluster::deliver`] calls the receiver's handler.
//!
//! A *paused* broker is frozen, as in a garbage collection. After the pause, each of its links can stay *asleep* until
//! its own wake-up time. If a pause ends at 50 ms and a link wakes at 52 ms, a fetch due at 51 ms is handled at 52 ms.
//!
//! The functions at the end, such as [`Cluster::broker`], lend one node and its context to a closure.

use std::ops::Range;

use super::Cluster;
use crate::clients::producer::ProducerApplication;
use crate::clients::{ClientContext, MirrorClients, MirrorTask, ShareGroup};
use crate::event::{Event, Observer};
use crate::hardware::network::{Channel, Envelope, Link, MessageId, Peer};
use crate::hardware::scheduled::{NodeId, Scheduled};
use isrlab_protocol::controller::BrokerIndex;
use isrlab_protocol::node::{Body, Broker, ConnectionId, Consumer, Context, ControllerNode, Timer};

/// Borrows the fields of a [`ClientContext`], so that the clients stay mutable.
macro_rules! context {
    ($cluster:expr, $observer:expr) => {
        $crate::clients::ClientContext {
            now: $cluster.environment.scheduler.now(),
            config: &$cluster.config,
            brokers: &$cluster.brokers,
            arena: &mut $cluster.arena,
            environment: &mut $cluster.environment,
            observer: $observer,
        }
    };
}
pub(super) use context;

impl Cluster {
    /// Lets a cut link drop a message, and schedules the retransmission. Returns whether the event must wait for that.
    #[inline(never)]
    pub(super) fn try_drop(&mut self, event: &Scheduled) -> bool {
        let now = self.now();
        let scheduler = &mut self.environment.scheduler;
        let schedule =
            |at, link, channel| scheduler.schedule(at, Scheduled::Retransmit(link, channel));
        match *event {
            Scheduled::Deliver(id) => self.environment.network.drops(id, now, schedule),
            _ => false,
        }
    }

    /// Sends the dropped messages of a link again, and delivers them if they get through.
    #[cold]
    pub(super) fn retransmit(
        &mut self,
        link: ConnectionId,
        channel: Channel,
        observer: &mut dyn Observer,
    ) {
        let now = self.now();
        let environment = &mut self.environment;
        let network = &mut environment.network;
        let scheduler = &mut environment.scheduler;

        let schedule = |at| scheduler.schedule(at, Scheduled::Retransmit(link, channel));
        if let Some(messages) = network.retransmit(link, channel, now, schedule) {
            let broker = network.link(link).broker;
            environment.monitor.on_retransmitted(broker);
            for id in messages {
                self.arrive(&Scheduled::Deliver(id), observer);
            }
        }
    }

    /// Delivers a message that has crossed the network, unless it was lost.
    #[inline(always)]
    pub(super) fn receive(&mut self, id: MessageId, observer: &mut dyn Observer) {
        let network = &mut self.environment.network;
        if network.is_lost(network.peek(id)) {
            drop(network.take(id));
        } else {
            self.deliver(id, observer);
        }
    }

    /// Takes a message from the network, and calls the handler of its receiver.
    #[inline(always)]
    fn deliver(&mut self, id: MessageId, observer: &mut dyn Observer) {
        let network = &mut self.environment.network;
        let Envelope {
            connection,
            is_request,
            ..
        } = *network.peek(id);
        let Link {
            peer,
            broker: link_broker,
            ..
        } = *network.link(connection);

        // Each arm takes the message itself, so that it is copied only once.
        let mut take = || network.take(id);
        match peer {
            Peer::Controller if is_request => {
                let message = take();
                self.on_controller_request(link_broker, message, observer);
            }
            Peer::Raft(..) | Peer::Voter(_) => {
                let envelope = Envelope {
                    connection,
                    is_request,
                    message: take(),
                };
                self.quorum(observer).on_voter_link(envelope);
            }
            Peer::Producer(index) if !is_request => {
                let message = take();
                self.producer(index, observer, |producer, cx| {
                    producer.on_message(link_broker, message, cx)
                });
            }
            Peer::Consumer(index) if !is_request => {
                let message = take();
                let polled = self.consumer(index, observer, |consumer, cx| {
                    consumer.on_message(link_broker, message, cx)
                });
                if let Some(polled) = polled
                    && let Some(mirror) = self.spec.lag.task_of_consumer(index)
                {
                    self.mirror(mirror, observer, |mirror, clients| {
                        mirror.on_polled(link_broker, polled, clients)
                    });
                }
            }
            Peer::Member(group, member) if !is_request => {
                let message = take();
                self.share(observer, |groups, cx| {
                    groups[usize::from(group)]
                        .member(member)
                        .on_message(link_broker, message, cx)
                });
            }
            // The share group holds the broker's side of its requests, so both get the message.
            Peer::Member(group, member) => {
                let message = take();
                self.broker(link_broker, observer, |broker, cx| {
                    broker.on_message(connection, message.clone(), cx)
                });
                self.share(observer, |groups, cx| {
                    groups[usize::from(group)].on_request(
                        link_broker,
                        member.into(),
                        connection,
                        message,
                        cx,
                    )
                });
            }
            // The main path, to a broker: a fetcher's request or response, a client's request, or the
            // controller's response.
            Peer::Fetcher(..) | Peer::Producer(_) | Peer::Consumer(_) | Peer::Controller => {
                let receiver = match peer {
                    Peer::Fetcher(follower, _) if !is_request => follower,
                    _ => link_broker,
                };
                let message = take();
                self.broker(receiver, observer, |broker, cx| {
                    broker.on_message(connection, message, cx)
                });
            }
        }
    }

    /// Delivers the messages that must arrive as soon as the handler that sent them has returned.
    #[cold]
    pub(super) fn deliver_notifications(&mut self, observer: &mut dyn Observer) {
        while let Some(envelope) = self.environment.notifications.pop_front() {
            if matches!(envelope.message.body, Body::Closed) {
                self.environment
                    .network
                    .abort(envelope.connection, envelope.message.generation);
                self.environment.advance_transfers();
            }
            self.deliver_directly(envelope, observer);
        }
    }

    /// Delivers a message that bypasses the network.
    #[inline(never)]
    pub(super) fn deliver_directly(&mut self, envelope: Envelope, observer: &mut dyn Observer) {
        self.environment.report_direct(&envelope, observer);
        let id = self.environment.network.store(envelope);
        self.deliver(id, observer);
    }

    #[inline(always)]
    pub(super) fn fire_timer(&mut self, node: NodeId, timer: Timer, observer: &mut dyn Observer) {
        match (node, timer) {
            (NodeId::Broker(index), Timer::Broker(generation, timer)) => {
                self.broker(index, observer, |broker, cx| {
                    broker.on_timer(generation, timer, cx)
                });
            }
            (NodeId::Consumer(index), Timer::Consumer(broker, timer)) => {
                self.consumer(index, observer, |consumer, cx| {
                    consumer.on_timer(broker, timer, cx)
                });
            }
            (NodeId::Member(group, member), Timer::Consumer(broker, timer)) => {
                self.share(observer, |groups, cx| {
                    groups[usize::from(group)]
                        .member(member)
                        .on_timer(broker, timer, cx)
                });
            }
            // Only the controller is left. Producers have `Scheduled::ProducerTimer`.
            _ => self.on_controller_timer(observer),
        }
    }

    /// Queues an event if its broker is paused or its link is asleep, and returns whether it did.
    /// Reports the arrival of a message either way, if the observer wants messages.
    #[inline(never)]
    pub(super) fn defer(&mut self, event: Scheduled, observer: &mut dyn Observer) -> bool {
        let now = self.now();
        let environment = &mut self.environment;
        let network = &environment.network;
        let queue = event
            .process(network)
            .and_then(|broker| environment.machines[broker].queue_for(event, network));
        let is_deferred = queue.is_some();
        if let Some(queue) = queue {
            queue.push_back(event);
        }

        if environment.monitor.tracker().interest.messages
            && let Scheduled::Deliver(id) = event
            && network.is_shown(id)
        {
            let message = network.describe(id);
            observer.emit(
                now,
                Event::MessageArrived {
                    message,
                    is_deferred,
                },
            );
        }
        is_deferred
    }

    /// Schedules a broker's next ISR check if a period has ended, even during a pause. Returns whether it did.
    pub(super) fn schedule_next_isr_check(&mut self, index: BrokerIndex) -> bool {
        let now = self.now();
        let environment = &mut self.environment;
        if let Some(at) = environment.machines[index].advance_check(now) {
            environment
                .scheduler
                .schedule(at, Scheduled::IsrCheck(index));
            true
        } else {
            false
        }
    }

    /// Clears `may_defer` once no broker is paused and no link is asleep. This only saves calls of `defer`.
    pub(super) fn refresh_may_defer(&mut self) {
        self.may_defer = self.may_defer
            && self
                .environment
                .machines
                .iter()
                .any(|machine| machine.is_paused() || !machine.asleep.is_empty());
    }

    /// Runs a broker's periodic ISR check on the replicas with these `indices`, and lets the monitor judge it.
    #[inline(never)]
    pub(super) fn check_isrs(
        &mut self,
        index: BrokerIndex,
        indices: Range<usize>,
        observer: &mut dyn Observer,
    ) {
        let now = self.now();
        let monitor = &mut self.environment.monitor;
        let replicas = &self.brokers[index].replicas()[indices.clone()];
        monitor.before_isr_check(replicas, &self.config, now);

        self.broker(index, observer, |broker, cx| broker.check_isrs(indices, cx));
        context!(self, observer)
            .report(|monitor, out| monitor.after_isr_check(&self.brokers[index], out));
    }

    /// Calls a handler of a broker.
    #[inline(always)]
    pub(super) fn broker<T>(
        &mut self,
        index: BrokerIndex,
        observer: &mut dyn Observer,
        handler: impl FnOnce(&mut Broker, &mut Context<'_>) -> T,
    ) -> T {
        let mut effects = self
            .environment
            .effects(NodeId::Broker(index), &self.config, observer);
        // The controller's node also plays ZooKeeper, to which leaders of old versions write directly.
        effects.zookeeper = Some(&mut self.controller);
        effects.call(&mut self.arena, |cx| handler(&mut self.brokers[index], cx))
    }

    /// Calls a handler of the controller.
    pub(super) fn controller<T>(
        &mut self,
        observer: &mut dyn Observer,
        handler: impl FnOnce(&mut ControllerNode, &mut Context<'_>) -> T,
    ) -> T {
        context!(self, observer)
            .report(|monitor, out| monitor.before_controller(&self.controller, out));
        context!(self, observer).call(NodeId::Controller, |cx| handler(&mut self.controller, cx))
    }

    /// Calls a handler of a consumer.
    pub(super) fn consumer<T>(
        &mut self,
        index: u32,
        observer: &mut dyn Observer,
        handler: impl FnOnce(&mut Consumer, &mut Context<'_>) -> T,
    ) -> T {
        context!(self, observer).call(NodeId::Consumer(index), |cx| {
            handler(&mut self.consumers[index as usize], cx)
        })
    }

    /// Calls a handler of a producer. If the producer belongs to a mirror, that mirror's callbacks run next.
    #[inline(always)]
    pub(super) fn producer(
        &mut self,
        index: u32,
        observer: &mut dyn Observer,
        handler: impl FnOnce(&mut ProducerApplication, &mut ClientContext<'_>),
    ) {
        let producer = &mut self.producers[index as usize];
        handler(producer, &mut context!(self, observer));
        if producer.has_application()
            && let Some(mirror) = self.spec.lag.task_of_producer(index)
        {
            self.mirror(mirror, observer, MirrorTask::run_callbacks);
        }
    }

    /// Calls a handler of a mirror's task, which drives its own consumer and producer.
    pub(super) fn mirror<T>(
        &mut self,
        index: usize,
        observer: &mut dyn Observer,
        handler: impl FnOnce(&mut MirrorTask, &mut MirrorClients<'_>) -> T,
    ) -> T {
        let mirror = &mut self.mirrors[index];
        let clients = &mut MirrorClients {
            consumer: &mut self.consumers[(mirror.spec.consumer + mirror.number) as usize],
            producer: &mut self.producers[(mirror.spec.producer + mirror.number) as usize],
            cx: context!(self, observer),
        };
        let result = handler(mirror, clients);
        mirror.schedule(index, &mut self.environment.scheduler);
        result
    }

    /// Calls a handler of the share groups.
    #[inline(never)]
    pub(super) fn share(
        &mut self,
        observer: &mut dyn Observer,
        handler: impl FnOnce(&mut Vec<ShareGroup>, &mut ClientContext<'_>),
    ) {
        handler(&mut self.share_groups, &mut context!(self, observer));
    }
}
