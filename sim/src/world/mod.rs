//! The event loop of the cluster: it pops an event and passes it to one node.

mod build;
mod fault;
mod lag;
mod operator;
mod settle;
mod throttle;

use std::collections::BTreeMap;
use std::ops::Range;

use self::fault::Fault;
use self::operator::Operator;
use crate::clients::producer::{Producer, ProducerContext};
use crate::clients::{LagActors, MirrorClients, MirrorTask, ShareContext, ShareGroup};
use crate::engine::{SimDuration, SimTime};
use crate::environment::Environment;
use crate::event::{self, Event, Observer};
use crate::hardware::network::{Envelope, HoldOutcome, Link, MessageId, Peer};
use crate::hardware::scheduled::{NodeId, Scheduled};
use crate::protocol::TimeMs;
use crate::protocol::controller::{BrokerId, PartitionIndex};
use crate::protocol::node::{
    Arena, Body, Broker, Config, Consumer, Context, ControllerNode, Host, Timer,
};
use crate::spec::ClusterSpec;
use crate::summary::{Forecast, RunSummary};

/// All nodes and their environment. A clone produces the same future events as the original.
#[derive(Clone)]
pub(crate) struct Cluster {
    pub spec: ClusterSpec,
    config: Config,
    arena: Arena,
    brokers: Vec<Broker>,
    controller: ControllerNode,
    producers: Vec<Producer>,
    consumers: Vec<Consumer>,
    /// The mirrors and share groups.
    lag: LagActors,
    faults: Vec<Fault>,
    /// By the index of their faults.
    operators: BTreeMap<u32, Operator>,
    /// The replicas that a `fetcher-stall` without an end still stops, each with that fault.
    stalls: Vec<(u32, Host)>,
    /// A broker has been paused, so events may have to wait. An ISR check clears it once none has to.
    has_paused: bool,
    /// When the latest fault or step of an operation began.
    last_fault: Option<SimTime>,
    /// The load has ended.
    is_settling: bool,
    environment: Environment,
}

/// How a run is observed. It does not change what the cluster does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct RunOptions {
    /// The sampling interval. `None` takes no samples. The first is at
    /// [`event::Interest::samples_from`].
    pub sample_every: Option<SimDuration>,
}

/// How a run ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RunEnd {
    /// It reached the end of its duration, and then settled or reached the limit for that.
    Finished,
    /// The caller stopped it early.
    Interrupted,
    /// It stopped because the backlog would exhaust memory.
    Overloaded(Overload),
}

/// Too many requests and events are waiting for the run to continue.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "at {at} more than {BACKLOG_MAX} requests and events wait, most of them {node}; accepted: a lower rate, fewer \
     producers, larger batches, shorter faults, or acks=1 or all in place of 0"
)]
pub struct Overload {
    at: SimTime,
    /// The node with the largest backlog, such as `for broker 1`.
    node: String,
}

/// The number of events and partition samples between two checks for cancellation and overload.
const WORK_PER_CHECK: u64 = 1 << 15;
/// A run that takes samples has at least this many of each resource, or one every second.
const UTILISATION_SAMPLES: u64 = 300;
/// The most requests and events that may wait. Each takes up to 400 bytes.
const BACKLOG_MAX: usize = 2_500_000;

/// Borrows the fields of a [`View`](crate::view::View), so that the monitor stays
/// mutable.
macro_rules! view {
    ($cluster:expr) => {
        &$crate::view::View {
            config: &$cluster.config,
            history: &$cluster.arena.records.history,
            brokers: &$cluster.brokers,
            machines: &$cluster.environment.machines,
            network: &$cluster.environment.network,
            leaders: &$cluster.environment.leaders,
        }
    };
}
use view;

impl Cluster {
    /// Runs under load, to the end of the duration. Returns how and when it stopped.
    pub(crate) fn run(
        &mut self,
        options: &RunOptions,
        observer: &mut dyn Observer,
        keep_going: &mut dyn FnMut(SimTime) -> bool,
    ) -> (RunEnd, SimTime) {
        self.environment.monitor.begin(observer);
        self.check_invariants();
        let end = self.spec.end_of_load();
        let interest = observer.interest();
        let first_sample = options.sample_every.map(|_| interest.samples_from);
        let (mut next_sample, mut work) = (first_sample, 0);
        // Many partitions make their samples rare. Resources are few, so they can have more.
        let seconds = (self.spec.duration.as_millis() / 1_000 / UTILISATION_SAMPLES).max(1);
        let usage_every = options
            .sample_every
            .map(|every| every.min(SimDuration::from_secs(seconds)));
        let after = |at: SimTime, every: Option<SimDuration>| {
            every.map(|every| at + every.max(SimDuration::from_nanos(1)))
        };
        let (mut next_partitions, mut next_usage) = (next_sample, next_sample);
        loop {
            // A sample comes before the events of its time.
            let limit = next_sample.map_or(Some(end), |at| {
                at.as_nanos().checked_sub(1).map(SimTime::from_nanos)
            });
            let now = if let Some(limit) = limit
                && let Some(&event) = self.environment.scheduler.pop_before(limit.min(end))
            {
                let now = self.now();
                work += 1;
                self.step(&event, observer);
                if self.environment.monitor.is_backlog_due(now) {
                    self.read_backlog(now);
                }
                now
            } else if let Some(at) = next_sample.filter(|&at| at <= end && at != SimTime::MAX) {
                if next_partitions == next_sample {
                    self.environment.monitor.sample(view!(self), at, observer);
                    next_partitions = after(at, options.sample_every);
                    work += self.config.partitions.len() as u64;
                }
                if next_usage == next_sample {
                    self.environment.network.sample(at, observer);
                    self.sample_sessions(at, observer);
                    next_usage = after(at, usage_every);
                }
                next_sample = next_partitions.min(next_usage);
                at
            } else {
                break (RunEnd::Finished, end);
            };
            if work >= WORK_PER_CHECK {
                work = 0;
                if let Some(end) = self.early_end(now, keep_going) {
                    break (end, now);
                }
            }
        }
    }

    /// Counts and handles the event that the scheduler has just returned.
    #[inline(always)]
    fn step(&mut self, event: &Scheduled, observer: &mut dyn Observer) {
        let (now, monitor) = (self.now(), &mut self.environment.monitor);
        monitor.stats.events += 1;
        if monitor.interest.scheduler {
            let number = monitor.stats.events;
            observer.emit(now, Event::Scheduled { number });
        }
        if monitor.has_invariants() {
            monitor.check_due(view!(self), now);
        }
        self.arrive(event, observer);
    }

    /// Returns why the run must stop now, if it must.
    fn early_end(
        &self,
        now: SimTime,
        keep_going: &mut dyn FnMut(SimTime) -> bool,
    ) -> Option<RunEnd> {
        if keep_going(now) {
            self.overload(now).map(RunEnd::Overloaded)
        } else {
            Some(RunEnd::Interrupted)
        }
    }

    /// Returns the totals so far, without the history. The run can continue.
    pub(crate) fn snapshot(&mut self, now: SimTime) -> RunSummary {
        let monitor = self.environment.monitor.clone();
        let summary = self.finish(now, &mut event::NoObserver);
        self.environment.monitor = monitor;
        summary
    }

    /// Ends the run. Returns its totals, without the history.
    pub(crate) fn finish(&mut self, now: SimTime, observer: &mut dyn Observer) -> RunSummary {
        self.lag
            .copy_counters(&mut self.environment.monitor.stats.lag);
        self.environment
            .monitor
            .summarise_lags(&self.spec, view!(self));
        self.read_backlog(now);
        // The consumers of mirrors come last. Their delays are reported as backlogs.
        let applications = &self.consumers[..self.consumers.len() - self.lag.mirrors.len()];
        let mut summary = self
            .environment
            .monitor
            .finish(view!(self), applications, now, observer);
        // The trend does not tell how long the later brokers will take.
        if matches!(summary.catch_up.forecast, Forecast::Needs(_))
            && self.operators.values().any(Operator::has_pending_brokers)
        {
            summary.catch_up.forecast = Forecast::Unknown;
        }
        summary.last_fault = self.last_fault;
        summary.throttled = self.throttle_usages();
        summary.exercised.has_throttle = self.spec.has_throttle();
        summary.resources = self.environment.network.usage(now);
        summary.operations = Vec::from_iter(self.operators.values().map(|it| it.summary.clone()));
        summary.exercised.faults = self
            .faults
            .iter()
            .map(|fault| {
                let late = self.environment.network.late_occurrences(&fault.spec.name);
                (fault.spec.name.clone(), fault.applied + late)
            })
            .collect();
        summary
    }

    /// Returns for each partition when a bottleneck on or between its brokers was last full.
    pub(crate) fn last_at_capacity(
        &self,
        summary: &RunSummary,
    ) -> impl Iterator<Item = Option<SimTime>> {
        let full = Vec::from_iter(summary.full_resources());
        (0..self.config.partitions.len() as u32).map(move |partition| {
            let state = self
                .controller
                .state()
                .partition(PartitionIndex(partition))?;
            let brokers = Vec::from_iter(state.replicas.iter().map(|&id| &self.spec.brokers[id]));
            let needed = full.iter().filter(|it| it.resource.serves(&brokers));
            let machines = state
                .replicas
                .iter()
                .map(|&id| &self.environment.machines[id]);
            let handlers = machines.filter_map(|it| it.saturated_until);
            needed.filter_map(|it| it.last_full).chain(handlers).max()
        })
    }

    fn sample_sessions(&self, at: SimTime, observer: &mut dyn Observer) {
        for (index, broker) in (0..).zip(&self.spec.brokers) {
            if let Some(last_ms) = self.controller.state().last_contact_ms(BrokerId(index)) {
                let (broker, silent_ms) = (broker.id, TimeMs::from(at) - last_ms);
                observer.emit(at, Event::Session { broker, silent_ms });
            }
        }
    }

    fn now(&self) -> SimTime {
        self.environment.scheduler.now()
    }

    fn read_backlog(&mut self, now: SimTime) {
        let monitor = &mut self.environment.monitor;
        let pending = self.operators.values().flat_map(Operator::pending_moves);
        monitor.read_backlog(view!(self), &self.arena.records, pending, now);
        monitor.sample_consumers(&self.spec, view!(self), &self.consumers, now);
    }

    /// Handles an event that is due, unless it is a message that a fault holds back.
    #[inline(always)]
    fn arrive(&mut self, event: &Scheduled, observer: &mut dyn Observer) {
        let (now, network) = (self.now(), &mut self.environment.network);
        if network.has_holds()
            && let Scheduled::Deliver(id) = *event
        {
            match network.hold(id, now) {
                HoldOutcome::Passes => {}
                HoldOutcome::Taken(fault) => {
                    return self.dispatch(&Scheduled::FaultStarts(fault), observer);
                }
                HoldOutcome::Queued => return,
            }
        }
        self.dispatch(event, observer);
    }

    /// Queues an event while its broker is paused, and returns whether it did. Reports each message.
    #[inline(never)]
    fn defer(&mut self, event: Scheduled, observer: &mut dyn Observer) -> bool {
        let (now, environment) = (self.now(), &mut self.environment);
        let network = &environment.network;
        let queue = event
            .process(network)
            .and_then(|broker| environment.machines[broker].queue_for(event, network));
        let is_deferred = queue.map(|queue| queue.push_back(event)).is_some();
        if environment.monitor.interest.messages
            && let Scheduled::Deliver(id) = event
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

    /// Handles an event, or defers it while its broker is paused.
    fn dispatch(&mut self, event: &Scheduled, observer: &mut dyn Observer) {
        let now = self.now();
        if let Scheduled::IsrCheck(broker) = *event
            && let Some(at) = self.environment.machines[broker].advance_check(now)
        {
            self.environment.scheduler.schedule(at, *event);
            let mut machines = self.environment.machines.iter();
            self.has_paused =
                self.has_paused && machines.any(|it| it.is_paused() || !it.asleep.is_empty());
        }
        if (self.has_paused || self.environment.monitor.interest.messages)
            && self.defer(*event, observer)
        {
            return;
        }
        match *event {
            Scheduled::Deliver(id) => {
                let network = &mut self.environment.network;
                if network.is_lost(network.peek(id)) {
                    drop(network.take(id));
                } else {
                    self.deliver(id, observer);
                }
            }
            Scheduled::Timer(NodeId::Broker(id), Timer::Broker(generation, timer)) => {
                self.broker(id, observer, |broker, cx| {
                    broker.on_timer(generation, timer, cx)
                });
            }
            Scheduled::Timer(NodeId::Consumer(id), Timer::Consumer(broker, timer)) => {
                self.consumer(id, observer, |consumer, cx| {
                    consumer.on_timer(broker, timer, cx)
                });
            }
            Scheduled::Timer(NodeId::Member(group, id), Timer::Consumer(broker, timer)) => {
                self.share(observer, |groups, cx| {
                    groups[usize::from(group)]
                        .member(id)
                        .on_timer(broker, timer, cx)
                });
            }
            Scheduled::Timer(..) => self.controller(observer, ControllerNode::on_timer),
            Scheduled::Transfer => self.environment.advance_transfers(),
            Scheduled::Arrival(id) => {
                self.producer(id, observer, |producer, cx| producer.on_arrival(now, cx))
            }
            Scheduled::ProducerTimer(id, broker, timer) => {
                self.producer(id, observer, |producer, cx| {
                    producer.on_timer(broker, timer, cx)
                });
            }
            Scheduled::IsrCheck(id) => {
                self.check_isrs(id, 0..self.brokers[id].replicas().len(), observer)
            }
            Scheduled::LateCheck(id, index) => {
                self.check_isrs(id, index as usize..index as usize + 1, observer)
            }
            Scheduled::Wake(id, link) => {
                let waiting = self.environment.machines[id].asleep.remove(&link);
                for event in waiting.unwrap_or_default() {
                    self.dispatch(&event, observer);
                }
            }
            Scheduled::FaultStarts(fault) => {
                self.environment.monitor.restart_trend();
                self.start_fault(fault, observer);
            }
            Scheduled::FaultEnds(fault) => {
                self.environment.monitor.restart_trend();
                self.end_fault(fault, observer);
            }
            Scheduled::OperatorStep(fault) => {
                if self.operate(fault, observer) {
                    self.end_fault(fault, observer);
                }
            }
            Scheduled::AwaitMessage(fault) => self.await_message(fault),
            Scheduled::Flush(fault) => self.faults[fault as usize].flush(&self.brokers),
            Scheduled::MirrorStep(task) => self.mirror(task as usize, observer, MirrorTask::step),
            Scheduled::Share(group, event) => {
                let group = usize::from(group);
                self.share(observer, |groups, cx| groups[group].on_event(event, cx));
            }
            Scheduled::CheckLags => self.check_lags(observer),
            Scheduled::SampleLags => self.sample_lags(observer),
        }
        self.propagate(observer);
        self.check_invariants();
    }

    /// Runs a broker's periodic ISR check, and lets the monitor judge it.
    #[inline(never)]
    fn check_isrs(&mut self, id: BrokerId, indices: Range<usize>, observer: &mut dyn Observer) {
        let (now, monitor) = (self.now(), &mut self.environment.monitor);
        let replicas = &self.brokers[id].replicas()[indices.clone()];
        let must_remove = monitor.before_isr_check(replicas, &self.config, now);
        self.broker(id, observer, |broker, cx| broker.check_isrs(indices, cx));
        if must_remove {
            self.environment
                .monitor
                .after_isr_check(&self.brokers[id], now, observer);
        }
    }

    /// Evaluates the invariants of the partitions that have changed.
    #[inline(always)]
    fn check_invariants(&mut self) {
        if self.environment.monitor.has_invariants() {
            let now = self.now();
            self.environment.monitor.check_touched(view!(self), now);
        }
    }

    /// Delivers the notifications of the last handler, and lets the monitor report the changes.
    #[inline(always)]
    fn propagate(&mut self, observer: &mut dyn Observer) {
        if !self.environment.notifications.is_empty() {
            self.deliver_notifications(observer);
        }
        self.environment
            .monitor
            .flush(view!(self), self.now(), observer);
        if self.environment.monitor.has_stale_lags() {
            self.measure_lags();
        }
        if !self.environment.monitor.for_triggers.is_empty() {
            self.fire_triggers();
        }
        if !self.stalls.is_empty() {
            self.end_cleared_stalls(observer);
        }
    }

    #[cold]
    fn deliver_notifications(&mut self, observer: &mut dyn Observer) {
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
    fn deliver_directly(&mut self, envelope: Envelope, observer: &mut dyn Observer) {
        self.environment.report_direct(&envelope, observer);
        let id = self.environment.network.store(envelope);
        self.deliver(id, observer);
    }

    #[inline(always)]
    fn deliver(&mut self, id: MessageId, observer: &mut dyn Observer) {
        let network = &mut self.environment.network;
        let Envelope {
            connection,
            is_request,
            ..
        } = *network.peek(id);
        let Link { peer, broker, .. } = *network.link(connection);
        // Each arm takes the message itself, so that it is copied only once.
        let mut take = || network.take(id);
        match (peer, is_request, broker) {
            (Peer::Controller, true, from) => {
                let message = take();
                self.controller(observer, |node, cx| node.on_message(from, message, cx))
            }
            (Peer::Producer(id), false, from) => {
                let message = take();
                self.producer(id, observer, |producer, cx| {
                    producer.on_message(from, message, cx)
                });
            }
            (Peer::Consumer(id), false, from) => {
                let message = take();
                let polled = self.consumer(id, observer, |consumer, cx| {
                    consumer.on_message(from, message, cx)
                });
                if let Some(polled) = polled
                    && let Some(mirror) = self.spec.lag.task_of_consumer(id)
                {
                    self.mirror(mirror, observer, |mirror, clients| {
                        mirror.on_polled(from, polled, clients)
                    });
                }
            }
            (Peer::Member(group, id), false, from) => {
                let message = take();
                self.share(observer, |groups, cx| {
                    groups[usize::from(group)]
                        .member(id)
                        .on_message(from, message, cx)
                });
            }
            (Peer::Member(group, id), true, to) => {
                let message = take();
                self.broker(to, observer, |broker, cx| {
                    broker.on_message(connection, message.clone(), cx)
                });
                self.share(observer, |groups, cx| {
                    groups[usize::from(group)].on_request(to, id.into(), connection, message, cx)
                });
            }
            (Peer::Fetcher(id, _), false, _) | (_, _, id) => {
                let message = take();
                self.broker(id, observer, |broker, cx| {
                    broker.on_message(connection, message, cx)
                });
            }
        }
    }

    /// Calls a handler of a broker.
    #[inline(always)]
    fn broker<T>(
        &mut self,
        id: BrokerId,
        observer: &mut dyn Observer,
        handler: impl FnOnce(&mut Broker, &mut Context<'_>) -> T,
    ) -> T {
        let mut effects = self
            .environment
            .effects(NodeId::Broker(id), &self.config, observer);
        effects.zookeeper = Some(&mut self.controller);
        effects.call(&mut self.arena, |cx| handler(&mut self.brokers[id], cx))
    }

    fn controller<T>(
        &mut self,
        observer: &mut dyn Observer,
        handler: impl FnOnce(&mut ControllerNode, &mut Context<'_>) -> T,
    ) -> T {
        self.environment
            .effects(NodeId::Controller, &self.config, observer)
            .call(&mut self.arena, |cx| handler(&mut self.controller, cx))
    }

    fn consumer<T>(
        &mut self,
        id: u32,
        observer: &mut dyn Observer,
        handler: impl FnOnce(&mut Consumer, &mut Context<'_>) -> T,
    ) -> T {
        self.environment
            .effects(NodeId::Consumer(id), &self.config, observer)
            .call(&mut self.arena, |cx| {
                handler(&mut self.consumers[id as usize], cx)
            })
    }

    #[inline(always)]
    fn producer(
        &mut self,
        id: u32,
        observer: &mut dyn Observer,
        handler: impl FnOnce(&mut Producer, &mut ProducerContext<'_>),
    ) {
        let Cluster {
            arena,
            environment,
            producers,
            ..
        } = self;
        handler(
            &mut producers[id as usize],
            &mut ProducerContext {
                environment,
                arena,
                observer,
            },
        );
        if producers[id as usize].has_application()
            && let Some(mirror) = self.spec.lag.task_of_producer(id)
        {
            self.mirror(mirror, observer, MirrorTask::run_callbacks);
        }
    }

    /// Calls a handler of a mirror's task, which drives its own consumer and producer.
    fn mirror<T>(
        &mut self,
        index: usize,
        observer: &mut dyn Observer,
        handler: impl FnOnce(&mut MirrorTask, &mut MirrorClients<'_>) -> T,
    ) -> T {
        let mirror = &mut self.lag.mirrors[index];
        let clients = &mut MirrorClients {
            consumer: &mut self.consumers[(mirror.spec.consumer + mirror.number) as usize],
            producer: &mut self.producers[(mirror.spec.producer + mirror.number) as usize],
            brokers: &self.brokers,
            config: &self.config,
            cx: ProducerContext {
                environment: &mut self.environment,
                arena: &mut self.arena,
                observer,
            },
        };
        let result = handler(mirror, clients);
        mirror.schedule(index, &mut self.environment.scheduler);
        result
    }

    /// Calls a handler of the share groups.
    #[inline(never)]
    fn share(
        &mut self,
        observer: &mut dyn Observer,
        handler: impl FnOnce(&mut Vec<ShareGroup>, &mut ShareContext<'_>),
    ) {
        let cx = &mut ShareContext {
            now: self.now(),
            config: &self.config,
            brokers: &self.brokers,
            arena: &mut self.arena,
            environment: &mut self.environment,
            observer,
        };
        handler(&mut self.lag.share_groups, cx);
    }

    /// Returns the node with the largest backlog if the total exceeds `BACKLOG_MAX`.
    fn overload(&self, now: SimTime) -> Option<Overload> {
        let machines = &self.environment.machines;
        let brokers = self
            .brokers
            .iter()
            .zip(machines)
            .map(|(broker, machine)| broker.queued_requests() + machine.deferred.len());
        let counts = brokers.chain(self.producers.iter().map(Producer::backlog));
        let pending = self
            .environment
            .scheduler
            .pending()
            .max(self.environment.network.backlog());
        if counts.clone().sum::<usize>() + pending <= BACKLOG_MAX {
            return None;
        }
        let (index, _) = counts.enumerate().max_by_key(|&(_, count)| count)?;
        let node = match machines.get(index) {
            Some(machine) if machine.is_paused() => {
                format!("for paused broker {}", self.spec.brokers[index].id)
            }
            Some(_) => format!("for broker {}", self.spec.brokers[index].id),
            None => {
                format!(
                    "in producer {}",
                    self.spec.producers[index - machines.len()].name
                )
            }
        };
        Some(Overload { at: now, node })
    }
}
