//! The controller as a node of the cluster. In a ZooKeeper cluster, this node also plays ZooKeeper, which never fails.
//!
//! [`Controller`] makes the decisions, and writes them as records of the metadata log. [`ControllerNode`] passes the
//! brokers' requests to it, emits events for the new records, and sends the records to the brokers. A broker that has
//! no metadata yet gets a snapshot of the current state.
//!
//! A fault can pause or kill the active controller: see [`ControllerStop`]. If voters replicate its decisions, the caller
//! uses the methods in `replicated`.

mod checks;
mod lifecycle;
mod replicated;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use smallvec::SmallVec;

use self::checks::Changes;
pub use self::lifecycle::ControllerStop;
use self::lifecycle::{Phase, ReplacedController};
use super::{
    AlteredPartition, Body, BrokerChangeKind, BrokerUpdate, Config, ConnectionId, Context,
    Generation, IsrAuthor, Message, MetadataUpdate, MinIsrUpdate, NodeEvent, PartitionUpdate,
    Proposal, REPLICAS_MAX, Socket, Symptom, Timer,
};
use crate::client::{Leader, NONE};
use crate::controller::kraft::{
    AlterPartitionData, BrokerEpoch, BrokerHeartbeat, BrokerRegistration, ControllerError,
    HeartbeatResponse, IsrMember, LeaderRecovery, MetadataChange, MetadataRecord, TopicSetting,
};
use crate::controller::{BrokerIndex, Controller, ControllerOperation, PartitionIndex};
use crate::profile::Defect;
use crate::time::{SimDuration, SimTime};
use crate::{Offset, ReplicaSlot, TimeMs};

/// The minimum length at which the metadata log is pruned. It must also have doubled since it was last pruned.
const RECORDS_KEPT: usize = 1024;

/// The author that is passed while no request or command is being handled. No event shows it, because each background
/// task names itself in its changes of partitions.
const BACKGROUND: IsrAuthor = IsrAuthor::FENCING;

/// Sends a response to a broker. `generation` identifies the broker process that the response is for.
fn respond(broker: BrokerIndex, generation: Generation, body: Body, cx: &mut Context<'_>) {
    cx.respond(
        Socket::new(ConnectionId::to_controller(broker), generation),
        body,
    );
}

/// Runs a [`Controller`] as a node: handles its requests, pauses and failovers, and delivers its metadata log to the
/// brokers.
#[derive(Clone, Debug, Hash)]
pub struct ControllerNode {
    state: Controller,
    /// Each broker's progress in the metadata log, indexed by [`BrokerIndex`].
    subscribers: Vec<Subscriber>,
    /// The tail of the metadata log. It has at least the records that some running broker has not applied yet.
    log: VecDeque<MetadataRecord>,
    /// The length of `log` at which it is pruned next.
    prune_at: usize,
    /// When the timer for the controller's next background tasks fires.
    tasks_at: Option<SimTime>,
    phase: Phase,
    /// Whether voters replicate its decisions.
    is_replicated: bool,
    /// An earlier controller that was replaced during its pause. It is a second process, so it can exist in any phase.
    replaced: Option<ReplacedController>,
    /// The values of `min.insync.replicas` that operators have set. They are stored so that snapshots can include them.
    min_isrs: BTreeMap<PartitionIndex, u32>,
    /// The newest connection on which each broker process has sent AlterPartition, by broker and incarnation. A process
    /// has no entry while it uses its first connection.
    alter_connections: BTreeMap<(BrokerIndex, u16), Generation>,
}

/// The outcome of a leader's write of its ISR to ZooKeeper.
#[derive(Debug)]
pub struct IsrWrite {
    /// The new state of the partition, or why the write was refused.
    pub result: Result<AlteredPartition, ControllerError>,
    /// Whether the caller must set [`Timer::Controller`] for the time of the write.
    pub needs_timer: bool,
}

/// The controller's view of one broker that reads the metadata log.
#[derive(Clone, Debug, Hash)]
struct Subscriber {
    /// The incarnation of the broker's current process.
    process: Generation,
    is_registered: bool,
    /// The offset of the last metadata record that the broker has; `None` if the broker needs a snapshot.
    offset: Option<Offset>,
    /// Whether the broker's metadata fetch is waiting for new records.
    is_waiting: bool,
    /// The faults that delay the broker's metadata, oldest first.
    holds: Vec<Hold>,
    /// The last metadata offset that the broker's own replica of the log knows to be committed.
    committed: Offset,
}

/// An injected fault that withholds metadata records from one broker.
#[derive(Clone, Debug, Hash)]
struct Hold {
    /// The index that identifies the injected fault.
    fault: u32,
    /// The last metadata offset that the broker may get while the fault lasts.
    last_offset: Offset,
}

/// How a metadata update reaches a broker.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Delivery {
    /// The update answers the broker's metadata fetch.
    Fetched,
    /// The update is sent without a fetch, and has only the last change of each partition.
    Pushed,
}

impl ControllerNode {
    /// Returns a controller whose brokers are all registered and have the whole metadata log.
    pub fn new(state: Controller, brokers: usize) -> Self {
        let subscriber = Subscriber {
            process: Generation::default(),
            is_registered: true,
            offset: Some(state.next_offset() - 1),
            is_waiting: true,
            holds: Vec::new(),
            committed: Offset::MAX,
        };
        ControllerNode {
            state,
            subscribers: vec![subscriber; brokers],
            log: VecDeque::new(),
            prune_at: RECORDS_KEPT,
            tasks_at: None,
            phase: Phase::Active,
            is_replicated: false,
            replaced: None,
            min_isrs: BTreeMap::new(),
            alter_connections: BTreeMap::new(),
        }
    }

    /// Returns the latest metadata, which the brokers may not have yet.
    pub fn state(&self) -> &Controller {
        &self.state
    }

    /// Schedules the background tasks for the earliest time at which a broker session can expire. Call it at time 0.
    ///
    /// Requests also run these tasks, but sessions must expire even if no broker ever sends a request.
    pub fn set_first_timer(&mut self, cx: &mut Context<'_>) {
        let at = cx.now + cx.config.session_timeout() + SimDuration::from_millis(1);
        if self.schedule_tasks(at) {
            cx.effects.set_timer(at, Timer::Controller);
        }
    }

    /// Whether a controller runs and, with KRaft, has its quorum.
    pub fn is_active(&self) -> bool {
        matches!(self.phase, Phase::Active)
    }

    /// Turns off `auto.leader.rebalance.enable`.
    pub fn stop_balancing(&mut self) {
        self.state.stop_balancing();
    }

    /// Notes that a broker has the metadata up to `offset`, and that its next metadata fetch has not arrived yet. The
    /// controller answers with later records only when that fetch arrives.
    pub fn expect_metadata_fetch(&mut self, broker: BrokerIndex, offset: Offset) {
        let subscriber = &mut self.subscribers[broker];
        subscriber.offset = Some(offset);
        subscriber.is_waiting = false;
    }

    /// Resets the fields that only depend on how this state was reached, so that the model checker recognises
    /// equivalent states. This changes no behaviour as long as the clock does not advance.
    pub fn normalise(&mut self) {
        self.prune_at = 0;
        self.tasks_at = None;
        self.prune();
        self.state.requested().normalise();
        if let Controller::Kraft(controller) = &mut self.state {
            controller.normalise();
        }
    }

    /// Handles a broker's request. A paused controller queues the request, and a dead controller responds with
    /// NOT_CONTROLLER. In a ZooKeeper cluster, registrations and heartbeats go to ZooKeeper, which always answers.
    pub fn on_message(&mut self, broker: BrokerIndex, message: Message, cx: &mut Context<'_>) {
        if matches!(message.body, Body::Closed) {
            self.disconnect(broker, message.generation, cx);
        } else if let Some(inbox) = self.inbox_for(broker, &message, cx) {
            inbox.push((broker, message));
        } else {
            self.handle_request(broker, message, cx);
        }
    }

    /// Handles a request that does not wait for the end of a pause.
    fn handle_request(&mut self, broker: BrokerIndex, message: Message, cx: &mut Context<'_>) {
        let generation = message.generation;
        if let Some((body, author)) = self.answer(broker, message, cx.now, cx) {
            respond(broker, generation, body, cx);
            self.publish_and_run_tasks(author, cx.now, cx);
        }
    }

    /// Decides a request that arrived at the time `at`. Returns its response, and the author of its changes.
    fn answer(
        &mut self,
        broker: BrokerIndex,
        message: Message,
        at: SimTime,
        cx: &mut Context<'_>,
    ) -> Option<(Body, IsrAuthor)> {
        let generation = message.generation;
        let available = if self.is_active() || is_for_zookeeper(&message.body, cx) {
            Ok(())
        } else {
            Err(ControllerError::NotController)
        };

        Some(match message.body {
            Body::ApiVersions(number) => (Body::ApiVersionsResponse(number), BACKGROUND),
            Body::Register(registration) => {
                let response = available
                    .and_then(|()| self.register(broker, generation, &registration, at, cx));
                let author = IsrAuthor::Controller(ControllerOperation::Register);
                (Body::RegisterResponse(response), author)
            }
            Body::Heartbeat { number, heartbeat } => {
                let response = available.and_then(|()| self.on_heartbeat(heartbeat, at));
                if response.is_ok() {
                    cx.emit(NodeEvent::Heartbeat(broker, at));
                    if heartbeat.want_fence || heartbeat.want_shut_down {
                        cx.emit(NodeEvent::FenceRequested(broker));
                    }
                }
                (
                    Body::HeartbeatResponse { number, response },
                    author_of(&heartbeat),
                )
            }
            Body::AlterPartition {
                connection,
                epoch,
                proposals,
            } => {
                if !self.accept_connection(broker, generation, connection, cx) {
                    return None;
                }
                let mut alter = |proposal| self.alter_and_verify(broker, epoch, &proposal, cx);
                let results = proposals
                    .into_iter()
                    .map(|proposal| (proposal, available.and_then(|()| alter(proposal))));
                let body = Body::AlterPartitionResponse {
                    connection,
                    results: results.collect(),
                };
                (body, IsrAuthor::Leader)
            }
            Body::AssignReplicasToDirs(request) => {
                // Only the brokers of a KRaft cluster send this request.
                let Controller::Kraft(controller) = &mut self.state else {
                    return None;
                };
                let body = Body::AssignReplicasToDirsResponse {
                    response: available.and_then(|()| controller.assign_replicas_to_dirs(&request)),
                    partitions: request.partitions,
                };
                (
                    body,
                    IsrAuthor::Controller(ControllerOperation::AssignDirectory),
                )
            }
            Body::FetchMetadata(offset) => {
                self.on_metadata_fetch(broker, generation, offset, cx);
                return None;
            }
            _ => return None,
        })
    }

    /// Handles the registration of a broker's `process`, and emits an event that says whether it was accepted.
    fn register(
        &mut self,
        broker: BrokerIndex,
        process: Generation,
        registration: &BrokerRegistration,
        at: SimTime,
        cx: &mut Context<'_>,
    ) -> Result<BrokerEpoch, ControllerError> {
        let now_ms = TimeMs::from(at);
        let response = self.state.register_broker(now_ms, registration);
        if let Err(error) = response {
            // UNKNOWN_SERVER_ERROR means that the controller threw, so do not log a rejected registration. The `checks`
            // module reports the exception.
            if error != ControllerError::UnknownServerError {
                cx.emit(NodeEvent::Process(
                    broker,
                    BrokerChangeKind::RegistrationRefused,
                ));
            }
            return response;
        }

        let subscriber = &mut self.subscribers[broker];
        subscriber.is_registered |= subscriber.process == process;

        // With ZooKeeper, the first broker that registers after all brokers were down becomes the controller.
        if matches!(self.phase, Phase::NoBroker) {
            self.phase = Phase::Active;
            self.tasks_at = None;
            self.state.fail_over(now_ms);
        }
        cx.emit(NodeEvent::Process(broker, BrokerChangeKind::Registered));
        response
    }

    /// Handles a broker's heartbeat.
    fn on_heartbeat(
        &mut self,
        mut heartbeat: BrokerHeartbeat,
        at: SimTime,
    ) -> Result<HeartbeatResponse, ControllerError> {
        // ZooKeeper answers pings without an active controller, but a controlled shutdown needs the controller.
        heartbeat.want_shut_down &= self.is_active();

        let shutdown_is_due = checks::must_allow_shutdown(&self.state, &heartbeat);
        let response = self.state.heartbeat(TimeMs::from(at), &heartbeat);
        if shutdown_is_due && let Controller::Kraft(controller) = &mut self.state {
            controller.judge_shutdown(heartbeat.broker, response);
        }
        response
    }

    /// Handles a metadata fetch from a broker's `process`. The fetch asks for the records after `offset`, or for a
    /// snapshot if `offset` is `None`. It waits until the controller has something to send.
    fn on_metadata_fetch(
        &mut self,
        broker: BrokerIndex,
        process: Generation,
        offset: Option<Offset>,
        cx: &mut Context<'_>,
    ) {
        let subscriber = &mut self.subscribers[broker];
        if subscriber.process == process {
            subscriber.offset = offset;
            subscriber.is_waiting = true;
        }
        if self.is_active() || self.is_replicated {
            self.publish(BACKGROUND, cx);
        }
    }

    /// Returns whether the controller should handle an AlterPartition request that arrived on `connection`.
    ///
    /// With the bug `late-proposal`, and before Kafka 3.3, it handles every request. With the fix, it stores the newest
    /// connection of each broker process, and ignores requests on older connections.
    fn accept_connection(
        &mut self,
        broker: BrokerIndex,
        process: Generation,
        connection: Generation,
        cx: &Context<'_>,
    ) -> bool {
        if cx.has(Defect::LateProposal) || !cx.config.profile.controller.checks_members() {
            return true;
        }

        // Connection generations wrap around, so use their signed difference to decide which connection is newer.
        let key = (broker, process.0);
        let latest = self
            .alter_connections
            .get(&key)
            .map_or(0, |generation| generation.0);
        let ahead = connection.0.wrapping_sub(latest).cast_signed();
        if ahead > 0 {
            self.alter_connections.insert(key, connection);
        }
        ahead >= 0
    }

    /// Handles a [`Timer::Controller`]: runs the tasks that are due, or replaces a paused controller.
    pub fn on_timer(&mut self, cx: &mut Context<'_>) {
        if self.phase.expires_at(cx.now) {
            self.replace_paused(cx);
            self.start(cx);
        } else if self.is_active() && self.tasks_at.is_some_and(|at| at <= cx.now) {
            self.tasks_at = None;
            self.run_tasks(cx);
        }
    }

    /// Handles the exit of a broker's process. `next` is the incarnation that the broker has after a restart.
    fn disconnect(&mut self, broker: BrokerIndex, next: Generation, cx: &Context<'_>) {
        let subscriber = &mut self.subscribers[broker];
        let holds = std::mem::take(&mut subscriber.holds);
        *subscriber = Subscriber {
            process: next,
            is_registered: false,
            offset: None,
            is_waiting: false,
            holds,
            committed: subscriber.committed,
        };
        self.check_for_brokers(cx);
    }

    /// Applies a leader's ISR proposal. If the partition changes, checks the guarantee `current-partition-epoch`.
    fn alter_and_verify(
        &mut self,
        sender: BrokerIndex,
        sender_epoch: BrokerEpoch,
        proposal: &Proposal,
        cx: &mut Context<'_>,
    ) -> Result<AlteredPartition, ControllerError> {
        let before = self.state.partition(proposal.partition).cloned();
        let result = Self::alter(&mut self.state, sender, sender_epoch, proposal, cx.config);
        checks::verify_proposal(&self.state, proposal, before, cx);
        result
    }

    /// Applies a leader's ISR proposal.
    ///
    /// # Errors
    /// If the broker epoch, leader epoch or partition epoch is stale, or the ISR is invalid or has an ineligible
    /// member.
    pub fn alter(
        controller: &mut Controller,
        sender: BrokerIndex,
        sender_epoch: BrokerEpoch,
        proposal: &Proposal,
        config: &Config,
    ) -> Result<AlteredPartition, ControllerError> {
        let Proposal {
            partition,
            leader_epoch,
            partition_epoch,
            isr,
            broker_epochs,
        } = *proposal;
        let layout = &config.partitions[partition];
        let member = |slot: ReplicaSlot| {
            let broker = layout.hosts[slot].broker;
            IsrMember {
                broker,
                epoch: if broker == sender {
                    Some(sender_epoch)
                } else {
                    broker_epochs[slot]
                },
            }
        };
        let isr: SmallVec<[IsrMember; REPLICAS_MAX]> = isr.iter().map(member).collect();

        let altered = controller.alter_partition(&AlterPartitionData {
            // A direct write to ZooKeeper is not an AlterPartition request, so it has no version. Use version 0, which
            // does not check whether the ISR members are eligible either.
            version: config
                .profile
                .controller
                .alter_partition_version()
                .unwrap_or(0),
            sender,
            sender_epoch,
            partition,
            leader_epoch,
            partition_epoch,
            isr: &isr,
            recovery: LeaderRecovery::Recovered,
        })?;

        Ok(AlteredPartition {
            leader_epoch: altered.leader_epoch,
            partition_epoch: altered.partition_epoch,
            isr: layout.slots(&altered.isr),
        })
    }

    /// Writes a leader's new ISR directly to ZooKeeper, as leaders did before AlterPartition (KIP-497).
    pub fn write_isr(
        &mut self,
        broker: BrokerIndex,
        proposal: &Proposal,
        now: SimTime,
        config: &Config,
    ) -> IsrWrite {
        let old_isr = self
            .state
            .partition(proposal.partition)
            .map(|state| state.isr.clone());
        // A direct write has no broker epoch. ZooKeeper compares only the partition epoch.
        let unchecked_epoch = 0;
        let written = Self::alter(&mut self.state, broker, unchecked_epoch, proposal, config);
        if written.is_ok()
            && let Controller::ZooKeeper(controller) = &mut self.state
            && let Some(old_isr) = old_isr
        {
            controller.record_isr_write(TimeMs::from(now), broker, proposal.partition, old_isr);
        }

        let needs_timer = self.state.watches_isrs() && self.schedule_tasks(now);
        IsrWrite {
            result: written,
            needs_timer,
        }
    }

    /// Schedules the background tasks for `at`, unless they are already due by then. Returns whether the caller must
    /// set a timer for `at`.
    fn schedule_tasks(&mut self, at: SimTime) -> bool {
        let is_earlier = self.tasks_at.is_none_or(|scheduled| at < scheduled);
        if is_earlier {
            self.tasks_at = Some(at);
        }
        is_earlier
    }

    /// Runs an operator's command, and sends the resulting metadata to the brokers. The events name `author` as the
    /// cause of the changes. Returns whether the command succeeded. It fails if no controller is active.
    pub fn administer(
        &mut self,
        author: IsrAuthor,
        cx: &mut Context<'_>,
        command: impl FnOnce(&mut Controller) -> bool,
    ) -> bool {
        let result = self.is_active() && command(&mut self.state);
        self.publish_and_run_tasks(author, cx.now, cx);
        result
    }

    /// Ends a broker's session as if it had timed out. Returns whether a session was ended.
    ///
    /// KRaft needs an active controller for this, but ZooKeeper does not.
    pub fn expire_session(&mut self, broker: BrokerIndex, cx: &mut Context<'_>) -> bool {
        let is_available = self.is_active() || cx.has_zookeeper();
        let had_session = is_available && self.state.expire_session(TimeMs::from(cx.now), broker);
        if had_session {
            cx.emit(NodeEvent::FenceRequested(broker));
        }
        self.publish_and_run_tasks(IsrAuthor::FENCING, cx.now, cx);
        had_session
    }

    /// Runs the background tasks that are due, and sends the brokers the metadata that they wait for. Does nothing if
    /// no controller is active.
    pub fn run_tasks(&mut self, cx: &mut Context<'_>) {
        self.publish_and_run_tasks(BACKGROUND, cx.now, cx);
    }

    /// Publishes the metadata records that `author` has caused. Then runs the background tasks that are due at the
    /// time `at`, publishes their records, and sets the timer for the next tasks. Does nothing if no controller is active.
    fn publish_and_run_tasks(&mut self, author: IsrAuthor, at: SimTime, cx: &mut Context<'_>) {
        if !self.is_active() {
            return;
        }
        self.publish(author, cx);
        // With voters, due tasks wait for a commit of their own.
        if self.is_replicated && self.tasks_at.is_some_and(|due| due <= at) {
            return;
        }
        let next = self.state.run_tasks(TimeMs::from(at));
        self.publish(BACKGROUND, cx);

        let Some(next) = next else {
            return;
        };
        let due = SimTime::from_millis(next.as_millis() as u64).max(at);
        if self.schedule_tasks(due) {
            cx.effects.set_timer(due.max(cx.now), Timer::Controller);
        }
    }

    /// Publishes the controller's new records: emits their events, checks the controller's guarantees, and sends the
    /// records to the brokers whose metadata fetch is waiting.
    fn publish(&mut self, author: IsrAuthor, cx: &mut Context<'_>) {
        let changes = self.log_new_records(author, cx);
        checks::verify(&mut self.state, &changes, cx);

        self.prune();
        for broker in (0..self.subscribers.len() as u16).map(BrokerIndex) {
            self.answer_metadata_fetch(broker, cx);
        }
    }

    /// Moves the controller's new records to the metadata log, and emits their events. Returns a summary of the changes
    /// for the `checks` module. `author` is the cause of each record that names no task of the controller.
    fn log_new_records(&mut self, author: IsrAuthor, cx: &mut Context<'_>) -> Changes {
        let mut changes = Changes::default();
        for mut record in self.state.take_records() {
            let author = record.task.take().map_or(author, IsrAuthor::Controller);
            announce(&record, author, cx);

            changes.add(&record.change, author);
            if let Some(MinIsrUpdate {
                partition, value, ..
            }) = min_isr_change(&record)
            {
                self.min_isrs.insert(partition, value);
                cx.emit(NodeEvent::MinIsrChanged(partition, value));
            }
            self.log.push_back(record);
        }
        changes
    }

    /// Answers a broker's waiting metadata fetch, if the broker may get new records or a snapshot.
    #[inline]
    fn answer_metadata_fetch(&mut self, broker: BrokerIndex, cx: &mut Context<'_>) {
        let subscriber = &self.subscribers[broker];
        let last = self.last_offset_for(broker);
        let has_changes = subscriber.offset.is_none_or(|offset| offset < last);
        if subscriber.is_waiting && has_changes && self.may_update(broker) {
            let Message { generation, body } =
                self.update_for(broker, Delivery::Fetched, cx.config);
            self.subscribers[broker].is_waiting = false;
            respond(broker, generation, body, cx);
        }
    }

    /// Drops the metadata records that no broker needs any more, if the length of the log has reached `prune_at`.
    fn prune(&mut self) {
        if self.log.len() >= self.prune_at {
            let applied = self
                .subscribers
                .iter()
                .filter_map(|subscriber| subscriber.offset)
                .min()
                .unwrap_or(Offset::MAX);
            self.log
                .drain(..self.log.partition_point(|record| record.offset <= applied));
            self.prune_at = RECORDS_KEPT.max(2 * self.log.len());
        }
    }

    /// Returns the last metadata offset that a broker may get: the end of the metadata log, unless a [`Hold`] withholds
    /// records from the broker, or its replica has not seen their commit.
    fn last_offset_for(&self, broker: BrokerIndex) -> Offset {
        let subscriber = &self.subscribers[broker];
        let hold = subscriber.holds.first();
        let last = hold.map_or(self.state.next_offset() - 1, |hold| hold.last_offset);
        last.min(subscriber.committed)
    }

    /// Whether the controller may send metadata to a broker now. A snapshot always has the latest state, so a broker
    /// gets no snapshot while it may not get all records.
    fn may_update(&self, broker: BrokerIndex) -> bool {
        let is_held = self.last_offset_for(broker) < self.state.next_offset() - 1;
        self.state.sends_metadata_to(broker)
            && (self.subscribers[broker].offset.is_some() || !is_held)
    }

    /// Builds a metadata update with the records that a broker lacks and may get. A broker without any metadata gets a
    /// snapshot.
    fn update_for(&self, broker: BrokerIndex, delivery: Delivery, config: &Config) -> Message {
        let subscriber = &self.subscribers[broker];
        let mut update = MetadataUpdate {
            offset: self.last_offset_for(broker),
            is_snapshot: subscriber.offset.is_none(),
            is_pushed: delivery == Delivery::Pushed,
            ..MetadataUpdate::default()
        };

        match subscriber.offset {
            None => self.add_snapshot(&mut update, broker, config),
            Some(last_seen) => self.add_records(&mut update, broker, last_seen, config),
        }
        Message {
            generation: subscriber.process,
            body: Body::MetadataUpdate(Box::new(update)),
        }
    }

    /// Fills an update with a snapshot: the receiver's partitions, the changed values of `min.insync.replicas`, and the
    /// state of all brokers.
    fn add_snapshot(&self, update: &mut MetadataUpdate, receiver: BrokerIndex, config: &Config) {
        let offset = update.offset;
        for partition in (0..config.partitions.len() as u32).map(PartitionIndex) {
            let is_hosted = config.partitions[partition].slot_of(receiver).is_some();
            if is_hosted && let Some(state) = self.state.partition(partition) {
                update.partitions.push(PartitionUpdate {
                    offset,
                    partition,
                    state: state.clone(),
                });
            }
        }

        for (&partition, &value) in &self.min_isrs {
            update.min_isrs.push(MinIsrUpdate {
                offset,
                partition,
                value,
            });
        }

        let brokers = (0..config.brokers as u16).map(BrokerIndex);
        update.brokers.extend(brokers.map(|broker| BrokerUpdate {
            offset,
            broker,
            epoch: self.state.listed_epoch(broker),
        }));
    }

    /// Fills an update with the records that concern the receiver, after `last_seen` and up to the update's offset.
    fn add_records(
        &self,
        update: &mut MetadataUpdate,
        receiver: BrokerIndex,
        last_seen: Offset,
        config: &Config,
    ) {
        let index_after = |last: Offset| self.log.partition_point(|record| record.offset <= last);
        let first = index_after(last_seen);
        let end = index_after(update.offset);
        let records = self.log.range(first..end.max(first));
        let records = if update.is_pushed {
            latest_of_each_partition(records)
        } else {
            records.collect()
        };

        let is_hosted =
            |partition: PartitionIndex| config.partitions[partition].slot_of(receiver).is_some();
        for record in records {
            let offset = record.offset;
            match record.change {
                MetadataChange::PartitionChanged(partition, ref state) if is_hosted(partition) => {
                    update.partitions.push(PartitionUpdate {
                        offset,
                        partition,
                        state: state.clone(),
                    });
                }
                MetadataChange::BrokerUnfenced(other) => {
                    update.brokers.push(BrokerUpdate {
                        offset,
                        broker: other,
                        epoch: self.state.listed_epoch(other),
                    });
                }
                // With ZooKeeper, the other brokers are not told that a broker is in controlled shutdown.
                MetadataChange::BrokerShuttingDown(_)
                    if config.profile.controller.has_zookeeper() => {}
                MetadataChange::BrokerRegistered(other)
                | MetadataChange::BrokerFenced(other)
                | MetadataChange::BrokerShuttingDown(other)
                | MetadataChange::BrokerUnregistered(other) => update.brokers.push(BrokerUpdate {
                    offset,
                    broker: other,
                    epoch: None,
                }),
                _ => update.min_isrs.extend(min_isr_change(record)),
            }
        }
    }

    /// Starts withholding all future metadata records from a broker. `fault` identifies the injected fault.
    pub fn hold_metadata(&mut self, broker: BrokerIndex, fault: u32) {
        let last_offset = self.state.next_offset() - 1;
        self.subscribers[broker]
            .holds
            .push(Hold { fault, last_offset });
    }

    /// Ends a fault that [`Self::hold_metadata`] started. Returns the faults that still withhold records from the
    /// broker.
    pub fn release_metadata(&mut self, broker: BrokerIndex, fault: u32) -> Vec<u32> {
        let holds = &mut self.subscribers[broker].holds;
        holds.retain(|hold| hold.fault != fault);
        holds.iter().map(|hold| hold.fault).collect()
    }

    /// Returns one update with the metadata that a broker may get now, without waiting for its metadata fetch. Returns
    /// `None` if the controller may not send metadata to the broker.
    pub fn push_metadata(&mut self, broker: BrokerIndex, config: &Config) -> Option<Message> {
        if !self.may_update(broker) {
            return None;
        }
        let message = self.update_for(broker, Delivery::Pushed, config);
        self.subscribers[broker].offset = Some(self.last_offset_for(broker));
        Some(message)
    }
}

/// Whether ZooKeeper handles this request, and not the controller.
fn is_for_zookeeper(body: &Body, cx: &Context<'_>) -> bool {
    cx.has_zookeeper() && matches!(body, Body::Register(_) | Body::Heartbeat { .. })
}

/// Returns the operation that a heartbeat asks for.
fn author_of(heartbeat: &BrokerHeartbeat) -> IsrAuthor {
    IsrAuthor::Controller(if heartbeat.want_shut_down {
        ControllerOperation::Shutdown
    } else if heartbeat.want_fence {
        ControllerOperation::Fence
    } else {
        ControllerOperation::Unfence
    })
}

/// Emits the events for a metadata record about a partition or a broker. Also updates the leaders and the fenced
/// brokers in the metadata that clients get.
fn announce(record: &MetadataRecord, author: IsrAuthor, cx: &mut Context<'_>) {
    let version = record.offset as u32;
    match record.change {
        MetadataChange::PartitionChanged(partition, ref state) => {
            let leader = Leader {
                broker: state.leader.map_or(NONE, |leader| leader.0.into()),
                epoch: state.leader_epoch,
            };
            cx.arena.metadata.change_at(version, partition.0, leader);

            cx.emit(NodeEvent::PartitionChanged {
                partition,
                state,
                author,
                offset: record.offset,
            });
            if state.is_blocked_by_removed_replicas() {
                cx.emit(NodeEvent::Stalled(
                    partition,
                    Symptom::ElrHasRemovedReplicas,
                ));
            }
        }
        MetadataChange::BrokerFenced(broker) => {
            cx.arena.metadata.fence(version, broker.index());
            cx.emit(NodeEvent::Process(broker, BrokerChangeKind::Fenced));
        }
        MetadataChange::BrokerUnfenced(broker) => {
            cx.arena.metadata.unfence(version, broker.index());
            cx.emit(NodeEvent::Process(broker, BrokerChangeKind::Unfenced));
        }
        MetadataChange::BrokerShuttingDown(broker) => {
            cx.emit(NodeEvent::Process(broker, BrokerChangeKind::ShuttingDown));
        }
        _ => {}
    }
}

/// Returns the partition and its new `min.insync.replicas`, if the record changes that setting. The controller treats
/// each partition as a separate topic, so the topic's index is also the partition's index.
fn min_isr_change(record: &MetadataRecord) -> Option<MinIsrUpdate> {
    match record.change {
        MetadataChange::SettingChanged(topic, TopicSetting::MinInsyncReplicas(value)) => {
            Some(MinIsrUpdate {
                offset: record.offset,
                partition: PartitionIndex(topic?.0),
                value: value?,
            })
        }
        _ => None,
    }
}

/// Drops all but the last change of each partition from `records`. Keeps all other records, and their order.
fn latest_of_each_partition<'a>(
    records: impl DoubleEndedIterator<Item = &'a MetadataRecord>,
) -> Vec<&'a MetadataRecord> {
    let mut seen = BTreeSet::new();
    let is_latest = |record: &&MetadataRecord| match record.change {
        MetadataChange::PartitionChanged(partition, _) => seen.insert(partition),
        _ => true,
    };
    let mut latest: Vec<_> = records.rev().filter(is_latest).collect();
    latest.reverse();
    latest
}
