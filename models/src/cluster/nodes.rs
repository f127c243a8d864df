//! Calls the handlers of the protocol's brokers and controller.
//!
//! A *node* is a broker or the controller, and a *handler* is its code for one [`HandlerInput`]. A call runs on a copy
//! of the node, and returns a [`HandlerOutput`]. If the handler has a race, there is one outcome for each way it can
//! end.
//!
//! After a call the node is *normalised*: it resets counters and other values that do not affect its behaviour, so
//! equivalent states become equal. A node has far fewer states than the cluster, so each call's result is cached.

use std::cell::RefCell;
use std::hash::{Hash, Hasher};
use std::ops::Range;

use ahash::HashMap;
use isrlab_protocol::client::{Leader, RequestKind, VersionedLeaders};
use isrlab_protocol::controller::kraft::PartitionState;
use isrlab_protocol::controller::{BrokerIndex, Controller, ControllerOperation, PartitionIndex};
use isrlab_protocol::node::broker::{BrokerTimer, Disk};
use isrlab_protocol::node::{
    Arena, Body, Broker, CLOCK_AT_START_MS, Config, ConnectionId, Context, ControllerNode,
    Generation, Host, IsrAuthor, Message, PartitionConfig, ProduceBatch, ProduceRequest, Replica,
    ReplicaIndex, setup,
};
use isrlab_protocol::partition::Epochs;
use isrlab_protocol::properties::partition::PartitionView;
use isrlab_protocol::records::Records;
use isrlab_protocol::settings::ReplicationSettings;
use isrlab_protocol::{Acks, LeaderSettings, StintId, TimeMs};
use smallvec::SmallVec;

use super::bounds::{BROKERS_MAX, Bounds};
use super::choices::Choices;
use super::effects::{HandlerEffect, HandlerEffects, NOW, Recorder};
use super::step::{ClusterStep, FIRST_PRODUCER_LINK, Lane, brokers_of};
use crate::shared::{CACHE_ENTRIES_MAX, Shared, fingerprint, free_unused};

/// The model's only partition.
const PARTITION: PartitionIndex = PartitionIndex(0);
/// Each broker's only replica.
pub(crate) const REPLICA: ReplicaIndex = ReplicaIndex(0);

thread_local! {
    static CALLS: RefCell<CallCache> = RefCell::default();
}

/// The results of the calls that one thread has made.
#[derive(Default)]
pub(crate) struct CallCache {
    /// The outcomes of all calls, oldest first. A search often repeats calls in the same order.
    outcomes: Vec<HandlerOutput>,
    /// The part of `outcomes` for each call, by the fingerprint of all that it can read.
    ranges: HashMap<u64, Range<u32>>,
}

impl CallCache {
    /// Lends this thread's cache to `work`, which must not ask for it again.
    pub(crate) fn with<R>(work: impl FnOnce(&mut CallCache) -> R) -> R {
        CALLS.with_borrow_mut(work)
    }

    /// Returns an outcome for each distinct result of the handler's races; none if it refuses a command.
    #[inline]
    pub(crate) fn call(
        &mut self,
        handlers: &Handlers,
        nodes: &Nodes,
        input: &HandlerInput,
    ) -> &[HandlerOutput] {
        let key = handlers.key_of(nodes, input);
        let known = self.ranges.get(&key).cloned();
        let range = known.unwrap_or_else(|| self.insert(key, handlers.call(nodes, input)));
        &self.outcomes[range.start as usize..range.end as usize]
    }

    fn insert(&mut self, key: u64, outcomes: Vec<HandlerOutput>) -> Range<u32> {
        if self.ranges.len() >= CACHE_ENTRIES_MAX {
            self.ranges.clear();
            self.outcomes.clear();
            free_unused();
        }

        let start = self.outcomes.len() as u32;
        self.outcomes.extend(outcomes);
        let range = start..self.outcomes.len() as u32;
        self.ranges.insert(key, range.clone());
        range
    }
}

/// The stints of all logs. Every record has one byte and no sequence number.
#[derive(Clone, Debug)]
struct Logs(Records);

impl Hash for Logs {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.0.history.hash(hasher);
    }
}

/// The state of all brokers, of the controller and of the logs.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Nodes {
    pub brokers: SmallVec<[Shared<Broker>; BROKERS_MAX]>,
    controller: Shared<ControllerNode>,
    logs: Shared<Logs>,
}

impl Nodes {
    pub(crate) fn controller(&self) -> &Controller {
        self.controller.state()
    }

    /// Returns the controller's state of the partition.
    pub(crate) fn partition(&self) -> &PartitionState {
        self.controller()
            .partition(PARTITION)
            .expect("it is never deleted")
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (BrokerIndex, &Broker)> {
        (0..)
            .map(BrokerIndex)
            .zip(self.brokers.iter().map(|broker| &**broker))
    }

    /// Whether a broker serves clients, and may lead.
    pub(crate) fn is_up(&self, id: BrokerIndex) -> bool {
        let broker = &self.brokers[id.index()];
        broker.is_serving() && !broker.is_stopping() && self.controller().active_epoch(id).is_some()
    }

    /// Returns the partition as the properties read it.
    pub(crate) fn view(&self) -> PartitionView<'_> {
        let partition = self.partition();
        PartitionView {
            history: &self.logs.0.history,
            replicas: self
                .brokers
                .iter()
                .map(|broker| broker.view(REPLICA))
                .collect(),
            leader_epoch: partition.leader_epoch,
            candidates: partition
                .isr
                .iter()
                .chain(&partition.elr)
                .map(|id| id.index())
                .collect(),
        }
    }

    /// Replaces the nodes that a call has changed. The caller applies the outcome's effects.
    pub(crate) fn apply(&mut self, outcome: &HandlerOutput) {
        if let Some(ChangedBroker { id, broker, logs }) = &outcome.broker {
            self.brokers[id.index()].set(broker);
            self.logs.set(logs);
        }
        if let Some(controller) = &outcome.controller {
            self.controller.set(controller);
        }
    }
}

/// The input of one handler.
#[derive(Debug, Hash)]
pub(crate) enum HandlerInput {
    /// Any step but [`ClusterStep::Deliver`].
    Step(ClusterStep),
    Message(Lane, Shared<Message>),
    /// The controller reacts to a leader's write to ZooKeeper.
    Watch,
}

impl HandlerInput {
    /// Returns the node that handles the input. `None` is the controller.
    pub(crate) fn node(&self) -> Option<BrokerIndex> {
        match self {
            HandlerInput::Step(step) => step.node(),
            HandlerInput::Message(lane, _) => lane.receiver(),
            HandlerInput::Watch => None,
        }
    }
}

/// A broker after a call, with the logs that it may have appended to.
#[derive(PartialEq)]
struct ChangedBroker {
    id: BrokerIndex,
    broker: Shared<Broker>,
    logs: Shared<Logs>,
}

/// The new nodes and the effects of one call.
#[derive(PartialEq)]
pub(crate) struct HandlerOutput {
    broker: Option<ChangedBroker>,
    controller: Option<Shared<ControllerNode>>,
    /// Whether the call has changed [`Nodes::view`] or [`Nodes::partition`]. Most calls change neither.
    pub changes_view: bool,
    pub effects: HandlerEffects,
}

impl HandlerOutput {
    fn new(
        before: &Nodes,
        broker: Option<ChangedBroker>,
        controller: Option<Shared<ControllerNode>>,
        effects: HandlerEffects,
    ) -> Self {
        let changes_replica = broker
            .as_ref()
            .is_some_and(|ChangedBroker { id, broker, logs }| {
                *logs != before.logs
                    || broker.view(REPLICA) != before.brokers[id.index()].view(REPLICA)
            });
        let changes_partition = controller.as_ref().is_some_and(|controller| {
            controller.state().partition(PARTITION) != Some(before.partition())
        });
        HandlerOutput {
            broker,
            controller,
            changes_view: changes_replica || changes_partition,
            effects,
        }
    }
}

/// Runs the nodes' code under one configuration.
#[derive(Clone)]
pub(crate) struct Handlers {
    pub config: Config,
    /// Distinguishes the configurations in the caches.
    pub key: u64,
    /// Whether nodes are normalised. Otherwise the states never repeat, so only tests turn this off.
    pub normalises: bool,
}

impl Handlers {
    pub(crate) fn new(bounds: &Bounds) -> Self {
        let profile = bounds.profile.clone();
        let host = |id| Host {
            broker: BrokerIndex(id),
            replica: REPLICA,
        };
        let partition = PartitionConfig {
            hosts: (0..bounds.brokers.into()).map(host).collect(),
            min_insync_replicas: bounds.min_isr.into(),
            min_isr_capped_by: None,
            unclean_leader_election: false,
            fetcher: 0,
            cached_bytes: u64::MAX,
            max_message_bytes: u32::MAX,
            segment_bytes: u32::MAX,
        };

        let settings = ReplicationSettings {
            auto_leader_rebalance: false,
            // Every record has one byte, so a fetch returns one record.
            replica_fetch_max_bytes: 1,
            ..profile.defaults.without_races()
        };

        Handlers {
            config: Config {
                read_limits: Vec::new(),
                leader: LeaderSettings::with_controller(&profile),
                profile,
                settings,
                brokers: bounds.brokers.into(),
                partitions: vec![partition],
            },
            key: fingerprint(format!("{bounds:?}")),
            normalises: true,
        }
    }

    /// Returns a healthy cluster whose brokers have sent no fetch yet, for records or for metadata.
    pub(crate) fn healthy_nodes(&self, replicas: usize) -> Nodes {
        let config = &self.config;
        let partition = &self.config.partitions[PARTITION];
        let (mut controller, epochs) = setup::controller(config, [replicas]);
        controller.run_tasks(TimeMs::ZERO);
        controller.take_records();
        let offset = controller.next_offset() - 1;
        let mut controller = ControllerNode::new(controller, config.brokers);

        // The first broker leads, and all replicas are in the ISR.
        let leader_slot = 0;
        let mut states: Vec<_> = setup::replicas(partition, replicas, 0).collect();
        let isr = states[leader_slot].replicas();
        let settings = config.leader_settings(partition.min_insync_replicas);
        states[leader_slot].become_leader(&settings, isr, CLOCK_AT_START_MS);

        let mut arena = Arena::default();
        let mut races = Choices::default();
        let brokers = partition.hosts.iter().map(|&Host { broker: id, .. }| {
            let mut replica = Replica::new(PARTITION, id.index(), config, CLOCK_AT_START_MS);
            if let Some(state) = states.get(id.index()).cloned() {
                let first_epochs = Epochs {
                    leader: 0,
                    partition: 0,
                };
                replica =
                    replica.with_state(state, StintId::EMPTY, first_epochs, &mut arena.records);
            }

            let mut broker = Broker::running(id, vec![replica], &epochs, offset);
            if (1..replicas).contains(&id.index()) {
                let mut recorder = Recorder::new(config, Some(id), &mut races);
                broker.assign_fetcher(REPLICA, BrokerIndex(0), &mut recorder.context(&mut arena));
            }
            controller.expect_metadata_fetch(id, offset);
            Shared::new(broker)
        });

        Nodes {
            brokers: brokers.collect(),
            controller: self.share(controller),
            logs: Shared::new(Logs(arena.records)),
        }
    }

    /// Returns the fingerprint of a call. It has only the nodes that the call can read, so that many states share it.
    #[inline]
    fn key_of(&self, nodes: &Nodes, input: &HandlerInput) -> u64 {
        let node = input.node();
        let broker = node.map(|id| (&nodes.brokers[id.index()], &nodes.logs));
        let controller = (node.is_none() || self.writes_zookeeper()).then_some(&nodes.controller);
        fingerprint((self.key, self.normalises, input, broker, controller))
    }

    /// Runs a handler once for each way in which its races can end.
    #[inline(never)]
    fn call(&self, nodes: &Nodes, input: &HandlerInput) -> Vec<HandlerOutput> {
        let node = input.node();
        let mut outcomes = Vec::with_capacity(1);
        Choices::for_each(|races| {
            let recorder = Recorder::new(&self.config, node, races);
            outcomes.extend(match node {
                Some(id) => Some(self.call_broker(nodes, id, input, recorder)),
                None => self.call_controller(nodes, input, recorder),
            });
        });
        outcomes.dedup();
        outcomes
    }

    /// Whether leaders write their ISRs to ZooKeeper. A broker's handler then changes the controller's state too.
    fn writes_zookeeper(&self) -> bool {
        !self.config.leader.uses_alter_partition
    }

    /// Runs a broker's handler, and then the timers that are due in the same step.
    fn call_broker(
        &self,
        nodes: &Nodes,
        id: BrokerIndex,
        input: &HandlerInput,
        mut recorder: Recorder<'_>,
    ) -> HandlerOutput {
        let mut broker = Broker::clone(&nodes.brokers[id.index()]);
        let mut arena = Arena {
            records: nodes.logs.0.clone(),
            ..Arena::default()
        };
        recorder.zookeeper = self.writes_zookeeper().then(|| (*nodes.controller).clone());

        handle(&mut broker, input, &mut recorder.context(&mut arena));
        while let Some((generation, timer)) = recorder.due.pop_front() {
            // A refused registration is repeated in a later step.
            if timer != BrokerTimer::Register
                || matches!(input, HandlerInput::Step(ClusterStep::Start(_)))
            {
                broker.on_timer(generation, timer, &mut recorder.context(&mut arena));
            }
        }

        if self.normalises {
            broker.normalise(&recorder.context(&mut arena));
        }

        let changed = ChangedBroker {
            id,
            broker: Shared::new(broker),
            logs: Shared::new(Logs(arena.records)),
        };
        let controller = recorder.zookeeper.map(|controller| self.share(controller));
        HandlerOutput::new(nodes, Some(changed), controller, recorder.effects)
    }

    /// Runs the controller's handler. Returns `None` if the controller refuses an operator's command.
    fn call_controller(
        &self,
        nodes: &Nodes,
        input: &HandlerInput,
        mut recorder: Recorder<'_>,
    ) -> Option<HandlerOutput> {
        let mut node = ControllerNode::clone(&nodes.controller);

        // The controller writes the metadata of clients, which nothing here reads.
        let mut arena = Arena {
            metadata: VersionedLeaders::new(
                0,
                [Leader {
                    broker: 0,
                    epoch: 0,
                }],
            ),
            ..Arena::default()
        };
        let cx = &mut recorder.context(&mut arena);
        match *input {
            HandlerInput::Message(lane, ref message) => {
                node.on_message(lane.client, Message::clone(message), cx)
            }
            HandlerInput::Step(ClusterStep::Fence(id) | ClusterStep::Expire(id)) => {
                _ = node.expire_session(id, cx)
            }
            HandlerInput::Step(step) => {
                let is_accepted = node.administer(author_of(step), cx, |controller| {
                    administer(controller, step)
                });
                if !is_accepted {
                    return None;
                }
            }
            HandlerInput::Watch => node.run_tasks(cx),
        }

        if self.config.profile.controller.has_zookeeper() {
            node.administer(IsrAuthor::REASSIGNMENT, cx, end_waits);
        }
        if self.normalises {
            forget_sent_metadata(&mut node, &recorder.effects);
        }

        let controller = Some(self.share(node));
        Some(HandlerOutput::new(
            nodes,
            None,
            controller,
            recorder.effects,
        ))
    }

    /// Normalises and interns a controller.
    fn share(&self, mut controller: ControllerNode) -> Shared<ControllerNode> {
        if self.normalises {
            controller.normalise();
        }
        Shared::new(controller)
    }
}

/// Lets the controller drop the metadata records that it has sent. That is safe because no response is lost.
fn forget_sent_metadata(controller: &mut ControllerNode, effects: &[HandlerEffect]) {
    for effect in effects {
        if let HandlerEffect::Send(lane, message) = effect
            && let Body::MetadataUpdate(update) = &message.body
        {
            controller.expect_metadata_fetch(lane.client, update.offset);
        }
    }
}

/// Passes an input to the matching handler of a broker.
///
/// The return values of faults are ignored. The search only needs the broker's new state and its effects.
fn handle(broker: &mut Broker, input: &HandlerInput, cx: &mut Context<'_>) {
    match *input {
        // With ZooKeeper a refused process exits before it has done anything. Its next start would lead to the same
        // state, so the model keeps the process, and its next registration stands for that start.
        HandlerInput::Message(_, ref message)
            if cx.config.profile.controller.has_zookeeper()
                && matches!(message.body, Body::RegisterResponse(Err(_))) => {}
        HandlerInput::Message(lane, ref message) => {
            broker.on_message(lane.link(), Message::clone(message), cx)
        }
        HandlerInput::Step(ClusterStep::Produce(_, record)) => produce(broker, record.into(), cx),
        HandlerInput::Step(ClusterStep::Crash(_)) => _ = broker.crash(Disk::Kept, None, cx),
        HandlerInput::Step(ClusterStep::LoseDisk(_)) => _ = broker.crash(Disk::Empty, None, cx),
        HandlerInput::Step(ClusterStep::ShutDown(_)) => _ = broker.shut_down(None, cx),
        HandlerInput::Step(ClusterStep::Start(_)) => broker.start(cx),
        HandlerInput::Step(ClusterStep::LagTimeout { follower, .. }) => {
            _ = broker.time_out(follower, cx)
        }
        HandlerInput::Step(ClusterStep::ProposalTimeout(_)) => broker.repeat_alter_request(cx),
        HandlerInput::Step(ClusterStep::Timer(_, timer)) => {
            // These two compare the clock with a deadline. They store no time but a request's timeout.
            match timer {
                BrokerTimer::Fetch(..) => cx.now = NOW + cx.config.settings.replica_fetch_backoff,
                BrokerTimer::FetchExpires(..) => {
                    cx.now = NOW + cx.config.settings.replica_fetch_wait_max
                }
                _ => {}
            }
            broker.on_timer(broker.incarnation(), timer, cx);
        }
        _ => unreachable!("the controller handles {input:?}"),
    }
}

/// Sends one record with `acks=all`. Each record has its own producer.
fn produce(broker: &mut Broker, producer: u32, cx: &mut Context<'_>) {
    let batch = ProduceBatch {
        producer,
        partition: PARTITION,
        records: 1,
        bytes: 1,
        header_bytes: 0,
        acks: Acks::All,
        sequence: None,
        is_first_of_epoch: false,
        is_merged: false,
        first_record: 0,
        created: NOW,
        attempts: 0,
        error: None,
    };
    let request = ProduceRequest {
        kind: RequestKind::Produce,
        correlation: 0,
        timeout: cx.config.settings.request_timeout,
        batches: vec![batch],
        metadata: 0,
    };

    let link = ConnectionId(FIRST_PRODUCER_LINK + producer);
    broker.accept(link);
    broker.on_message(link, message(Body::Produce(request)), cx);
}

/// Returns a message on the first connection of its link.
pub(crate) fn message(body: Body) -> Message {
    Message {
        generation: Generation::default(),
        body,
    }
}

/// Runs an operator's command, and returns whether the controller accepted it.
fn administer(controller: &mut Controller, step: ClusterStep) -> bool {
    match step {
        ClusterStep::Elect(id) => controller.prefer_leader(PARTITION, id),
        ClusterStep::Reassign(target) => {
            controller.reassign(PARTITION, &brokers_of(target)).is_ok()
        }
        ClusterStep::Cancel => controller.cancel_reassignment(PARTITION).is_ok(),
        ClusterStep::MinIsr(value) => {
            controller.set_min_insync_replicas(PARTITION, value.into());
            true
        }
        _ => unreachable!("{step} is no command"),
    }
}

/// Returns the operation that an operator's command belongs to.
fn author_of(step: ClusterStep) -> IsrAuthor {
    match step {
        ClusterStep::Elect(_) => IsrAuthor::PREFERRED_ELECTION,
        ClusterStep::Reassign(_) | ClusterStep::Cancel => IsrAuthor::REASSIGNMENT,
        ClusterStep::MinIsr(_) => IsrAuthor::Controller(ControllerOperation::MinIsrChange),
        _ => unreachable!("{step} is no command"),
    }
}

/// Ends the waits of a ZooKeeper controller immediately, as a command that always succeeds.
///
/// Only a failover can interrupt the end of a reassignment. The model has none, so that end needs no step of its own.
fn end_waits(controller: &mut Controller) -> bool {
    if let Controller::ZooKeeper(controller) = controller {
        controller.end_waits(TimeMs::ZERO);
    }
    true
}
