//! The life cycle of the controller: it pauses or dies, and then resumes or fails over.
//!
//! With ZooKeeper, a new controller takes over if a pause outlasts the session. The old process is then a
//! [`ReplacedController`], which can still do harm when it resumes.

use super::{BACKGROUND, ControllerNode, is_for_zookeeper, latest_of_each_partition, respond};
use crate::TimeMs;
use crate::controller::kraft::{ControllerError, HeartbeatResponse, SessionRule};
use crate::controller::{BrokerIndex, Controller, ControllerRules, PartitionIndex};
use crate::node::{Body, Context, Generation, Message, NodeEvent, Proposal, Symptom, Timer};
use crate::profile::Defect;
use crate::time::{SimDuration, SimTime};

/// When a paused controller resumes, each queued heartbeat races against the check for expired broker sessions. The
/// heartbeat loses with a probability of 1 in this number, which is fitted in `kafka/validation/races`.
const HEARTBEAT_RACE_OUTCOMES: usize = 3;

/// The requests that a paused controller has queued, each with its sender, oldest first.
type Inbox = Vec<(BrokerIndex, Message)>;

/// The way in which the active controller stops.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ControllerStop {
    /// The process freezes and keeps its state. Requests queue up until it resumes or is replaced.
    Pause,
    /// The process dies. Until a new controller starts, requests to the controller fail with NOT_CONTROLLER.
    Kill,
}

/// Whether a controller is active, and otherwise why not.
#[derive(Clone, Debug, Hash)]
pub(super) enum Phase {
    Active,
    Paused {
        inbox: Inbox,
        /// When the ZooKeeper session expires, so that a new controller takes over; `None` with KRaft.
        expires_at: Option<SimTime>,
    },
    Dead {
        /// The requests from an earlier pause, which the brokers resend to the next controller.
        inbox: Inbox,
    },
    /// With ZooKeeper the controller runs in a broker, and no broker is running.
    NoBroker,
}

impl Phase {
    /// Whether the controller is paused, and its ZooKeeper session expires at `now`.
    pub(super) fn expires_at(&self, now: SimTime) -> bool {
        matches!(self, Phase::Paused { expires_at, .. } if *expires_at == Some(now))
    }

    /// Removes and returns the queued requests.
    fn take_inbox(&mut self) -> Inbox {
        match self {
            Phase::Paused { inbox, .. } | Phase::Dead { inbox } => std::mem::take(inbox),
            Phase::Active | Phase::NoBroker => Inbox::new(),
        }
    }
}

/// A paused controller that does not know yet that a new controller has taken over.
#[derive(Clone, Debug, Hash)]
pub(super) enum ReplacedController {
    /// It has refused their requests, so no broker sends more.
    Abandoned,
    /// Partition leaders keep its address until an AlterPartition request to it fails.
    Addressed {
        /// The metadata at the time of the replacement.
        state: Box<Controller>,
        /// The process of each broker at that time. Later processes never had its address.
        processes: Vec<Generation>,
        /// The first AlterPartition request of each broker since the replacement.
        inbox: Inbox,
    },
}

impl ControllerNode {
    /// Pauses or kills the active controller. Returns `false` if no controller was active.
    ///
    /// With ZooKeeper, a paused controller is replaced when its session expires. A killed controller loses its messages
    /// in flight (see [`Self::revoke`]), and the new controller sends only the latest state of each partition.
    pub fn stop(&mut self, how: ControllerStop, cx: &mut Context<'_>) -> bool {
        if !self.is_active() {
            return false;
        }

        let inbox = Inbox::new();
        match how {
            ControllerStop::Pause => {
                let expires_at = cx
                    .has_zookeeper()
                    .then(|| cx.now + cx.config.session_timeout());
                if let Some(at) = expires_at {
                    cx.effects.set_timer(at, Timer::Controller);
                }
                self.phase = Phase::Paused { inbox, expires_at };
            }
            ControllerStop::Kill => {
                if cx.has_zookeeper() {
                    let latest = latest_of_each_partition(self.log.iter());
                    self.log = latest.into_iter().cloned().collect();
                }
                self.phase = Phase::Dead { inbox };
            }
        }
        true
    }

    /// Returns the inbox in which a request must wait; `None` if the request is handled immediately.
    pub(super) fn inbox_for(
        &mut self,
        broker: BrokerIndex,
        request: &Message,
        cx: &Context<'_>,
    ) -> Option<&mut Inbox> {
        // Each broker's first AlterPartition request still goes to the replaced controller. The broker's
        // second request uses a new connection, so it reaches the new controller.
        if let Some(ReplacedController::Addressed {
            processes, inbox, ..
        }) = &mut self.replaced
            && matches!(request.body, Body::AlterPartition { .. })
            && request.generation == processes[broker]
            && inbox.iter().all(|(sender, _)| *sender != broker)
        {
            return Some(inbox);
        }

        match &mut self.phase {
            Phase::Paused { inbox, .. } if !is_for_zookeeper(&request.body, cx) => Some(inbox),
            _ => None,
        }
    }

    /// Pauses or kills the controller of a ZooKeeper cluster together with its broker. The next controller starts only
    /// with [`Self::start`], because the broker's session decides when.
    pub fn stop_with_broker(&mut self, how: ControllerStop, cx: &mut Context<'_>) {
        if how == ControllerStop::Kill || self.is_active() {
            let inbox = self.phase.take_inbox();
            self.phase = Phase::Active;
            self.stop(how, cx);
            if let Phase::Dead { inbox: resent } = &mut self.phase {
                *resent = inbox;
            }
        }
        if let Phase::Paused { expires_at, .. } = &mut self.phase {
            *expires_at = None;
        }
    }

    /// Handles a ping from a broker that wants to shut down, but has reached no controller `since` some time. A dead one
    /// refuses each attempt, and a silent one lets it time out. After the last attempt the broker stops with its roles.
    pub fn on_unanswered_shutdown(
        &mut self,
        broker: BrokerIndex,
        mut message: Message,
        (since, obstacle): (SimTime, ControllerStop),
        cx: &mut Context<'_>,
    ) {
        let attempt = match obstacle {
            ControllerStop::Kill => SimDuration::ZERO,
            ControllerStop::Pause => cx.config.settings.controller_socket_timeout,
        };
        let times = [since, SimTime::ZERO + attempt, cx.now].map(TimeMs::from);
        if let Body::Heartbeat { number, heartbeat } = &mut message.body
            && let Controller::ZooKeeper(zookeeper) = &mut self.state
        {
            heartbeat.want_shut_down = false;
            if zookeeper.abandon_shutdown(heartbeat, times) {
                let response = Ok(HeartbeatResponse {
                    is_caught_up: true,
                    is_fenced: false,
                    in_controlled_shutdown: false,
                    should_shut_down: true,
                });
                let number = *number;
                let body = Body::HeartbeatResponse { number, response };
                respond(broker, message.generation, body, cx);
                return self.publish_and_run_tasks(BACKGROUND, cx.now, cx);
            }
        }
        self.on_message(broker, message, cx);
    }

    /// Whether a paused controller has been replaced, and has not resumed yet.
    pub fn has_replaced(&self) -> bool {
        self.replaced.is_some()
    }

    /// Forgets a replaced controller whose process has ended. The brokers send its requests to its successor.
    pub fn kill_replaced(&mut self, cx: &mut Context<'_>) {
        if let Some(ReplacedController::Addressed { inbox, .. }) = self.replaced.take() {
            for (broker, message) in inbox {
                self.on_message(broker, message, cx);
            }
        }
    }

    /// Gives up a paused controller whose ZooKeeper session has expired. [`Self::start`] then starts its successor.
    pub fn replace_paused(&mut self, cx: &mut Context<'_>) {
        // Only the latest replaced controller is kept, so an earlier one must answer now.
        self.refuse_stale_requests(cx);
        self.replaced = Some(ReplacedController::Addressed {
            state: Box::new(self.state.clone()),
            processes: self
                .subscribers
                .iter()
                .map(|subscriber| subscriber.process)
                .collect(),
            inbox: Inbox::new(),
        });

        // An AlterPartition request keeps waiting for the old process. The others go to the new controller.
        let queued = self.phase.take_inbox();
        self.phase = Phase::Dead {
            inbox: Inbox::new(),
        };
        let mut inbox = Inbox::new();
        for (broker, message) in queued {
            let queue = self.inbox_for(broker, &message, cx);
            queue.unwrap_or(&mut inbox).push((broker, message));
        }
        self.phase = Phase::Dead { inbox };
    }

    /// Rewrites a message that was in flight to a broker when the controller of a ZooKeeper cluster died. A metadata
    /// update is lost, and an AlterPartition response becomes NOT_CONTROLLER.
    pub fn revoke(&mut self, broker: BrokerIndex, message: &mut Message) {
        match &mut message.body {
            Body::MetadataUpdate(_) => {
                let subscriber = &mut self.subscribers[broker];
                subscriber.is_waiting |= subscriber.process == message.generation;
                message.body = Body::Lost;
            }
            Body::AlterPartitionResponse { results, .. } => {
                for (_, result) in results {
                    *result = Err(ControllerError::NotController);
                }
            }
            _ => {}
        }
    }

    /// Makes a controller active: the paused controller, or a new controller if the old one is dead. It runs the tasks
    /// that are due, and handles the queued requests.
    pub fn start(&mut self, cx: &mut Context<'_>) {
        let mut inbox = self.phase.take_inbox();
        if matches!(self.phase, Phase::Dead { .. }) {
            self.state.fail_over(TimeMs::from(cx.now));
            cx.emit(NodeEvent::FailedOver);
        }
        self.phase = Phase::Active;

        self.check_for_brokers(cx);
        self.race_heartbeats(&inbox, cx);
        // The controller checks for expired broker sessions before it handles the queued requests.
        self.tasks_at = None;
        self.run_tasks(cx);

        // Network threads race, so queued requests are handled in any order. Only the requests from the same broker
        // keep their order.
        while !inbox.is_empty() {
            let (winner, _) = inbox[cx.effects.race(inbox.len())];
            let first_of_winner = inbox
                .iter()
                .take_while(|(sender, _)| *sender != winner)
                .count();
            let (broker, message) = inbox.remove(first_of_winner);
            self.handle_request(broker, message, cx);
        }
    }

    /// With ZooKeeper, marks an active controller as down if no broker is registered, because the controller runs in a
    /// broker.
    pub(super) fn check_for_brokers(&mut self, cx: &Context<'_>) {
        let has_broker = || {
            self.subscribers
                .iter()
                .any(|subscriber| subscriber.is_registered)
        };
        if cx.has_zookeeper() && self.is_active() && !has_broker() {
            self.phase = Phase::NoBroker;
        }
    }

    /// Lets the heartbeats in the inbox race against the check for expired sessions. From Kafka 4.0 on,
    /// request threads renew sessions while the controller's thread checks them.
    fn race_heartbeats(&mut self, inbox: &Inbox, cx: &mut Context<'_>) {
        let Controller::Kraft(state) = &mut self.state else {
            return;
        };
        let ControllerRules::Kraft(rules) = cx.config.profile.controller else {
            return;
        };
        if rules.sessions != SessionRule::Heartbeat || cx.config.settings.wake_time.is_zero() {
            return;
        }

        for (_, message) in inbox {
            let Body::Heartbeat { heartbeat, .. } = &message.body else {
                continue;
            };
            let heartbeat_wins = cx.effects.race(HEARTBEAT_RACE_OUTCOMES) > 0;
            if heartbeat_wins {
                // This call only renews the broker's session. The heartbeat stays in the inbox, and gets its response
                // or error when the inbox is handled.
                _ = state.heartbeat_timed_out(TimeMs::from(cx.now), heartbeat);
            }
        }
    }

    /// Ends the pause of a controller that was replaced when its ZooKeeper session expired, if there is one.
    ///
    /// It answers its queued requests. It finishes its other work only if its successor is active, and otherwise keeps
    /// that work until the next call.
    pub fn resume_replaced(&mut self, cx: &mut Context<'_>) {
        self.refuse_stale_requests(cx);
        if self.is_active() && self.replaced.is_some() {
            self.replaced = None;
            if cx.has(Defect::Kafka2729) {
                self.finish_after_replacement(cx);
            }
        }
    }

    /// Lets a replaced controller resume and finish its work, although a new controller is active (KAFKA-2729). Reports
    /// each partition that it changes as stalled.
    fn finish_after_replacement(&mut self, cx: &mut Context<'_>) {
        let before = self.state.clone();
        self.state.finish_after_replacement();
        for partition in (0..cx.config.partitions.len() as u32).map(PartitionIndex) {
            if self.state.partition(partition) != before.partition(partition) {
                cx.emit(NodeEvent::Stalled(
                    partition,
                    Symptom::ChangedByReplacedController,
                ));
            }
        }
    }

    /// Lets the replaced controller answer its queued AlterPartition requests from its stale state.
    ///
    /// It cannot write to ZooKeeper, so every proposal fails with NOT_CONTROLLER. With KAFKA-14154, the error is
    /// FENCED_LEADER_EPOCH if the leader epoch differs from the stale state.
    fn refuse_stale_requests(&mut self, cx: &mut Context<'_>) {
        let Some(replaced) = &mut self.replaced else {
            return;
        };
        let ReplacedController::Addressed { state, inbox, .. } =
            std::mem::replace(replaced, ReplacedController::Abandoned)
        else {
            return;
        };

        let fences_newer_epochs = cx.has(Defect::Kafka14154);
        let refuse = |proposal: Proposal| {
            let stale_state = state.partition(proposal.partition);
            let is_same_epoch = stale_state
                .is_some_and(|stale_state| stale_state.leader_epoch == proposal.leader_epoch);
            let error = if is_same_epoch || !fences_newer_epochs {
                ControllerError::NotController
            } else {
                ControllerError::FencedLeaderEpoch
            };
            (proposal, Err(error))
        };

        for (broker, Message { generation, body }) in inbox {
            if let Body::AlterPartition {
                connection,
                proposals,
                ..
            } = body
            {
                let results = proposals.into_iter().map(refuse).collect();
                let body = Body::AlterPartitionResponse {
                    connection,
                    results,
                };
                respond(broker, generation, body, cx);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::client::{Leader, VersionedLeaders};
    use crate::controller::kraft::BrokerEpoch;
    use crate::node::*;
    use crate::time::SimDuration;
    use crate::{LeaderSettings, Offset, ProduceError, Profile, ReplicaSet};

    const LEADER: BrokerIndex = BrokerIndex(0);
    const PARTITION: PartitionIndex = PartitionIndex(0);

    /// Collects the results of proposals, and counts the failovers.
    #[derive(Default)]
    struct Outbox {
        results: Vec<Result<(), ControllerError>>,
        failovers: usize,
    }

    #[rustfmt::skip]
    impl Effects for Outbox {
        fn respond(&mut self, _: ConnectionId, message: Message, _: SimTime) {
            if let Body::AlterPartitionResponse { results, .. } = message.body {
                self.results.extend(results.into_iter().map(|(_, result)| result.map(drop)));
            }
        }
        fn emit(&mut self, event: NodeEvent<'_>) {
            self.failovers += usize::from(matches!(event, NodeEvent::FailedOver));
        }
        fn set_timer(&mut self, _: SimTime, _: Timer) {}
        fn race(&mut self, _: usize) -> usize { 0 }
        fn emits_unchanged(&self) -> bool { false }
        fn request(&mut self, _: ConnectionId, _: Message) { unreachable!() }
        fn notify(&mut self, _: ConnectionId, _: Message) { unreachable!() }
        fn occupy_handler(&mut self) -> Option<SimTime> { unreachable!() }
        fn connect(&mut self, _: BrokerIndex, _: u32) -> (ConnectionId, Generation) { unreachable!() }
        fn fetch_time(&mut self, _: ConnectionId) -> Option<SimTime> { unreachable!() }
        fn write_to_disk(&mut self) -> Option<SimTime> { unreachable!() }
        fn unreachable_until(&mut self, _: ConnectionId) -> Option<SimTime> { unreachable!() }
        fn draw(&mut self, _: DelayKind) -> SimDuration { unreachable!() }
        fn write_zookeeper(&mut self, _: &Proposal) -> Result<AlteredPartition, ControllerError> { unreachable!() }
        fn check_timestamps(&mut self, _: &ProduceBatch, _: Offset) -> Result<Option<LargestTimestamp>, ProduceError> { unreachable!() }
        fn wall_clock(&self) -> TimeMs { unreachable!() }
    }

    /// A controller with one partition on two brokers.
    struct Cluster {
        node: ControllerNode,
        config: Config,
        arena: Arena,
        outbox: Outbox,
        now: SimTime,
        leader_broker_epoch: BrokerEpoch,
    }

    impl Cluster {
        fn new(profile: &str, defects: &[Defect]) -> Self {
            let profile = profile
                .parse::<Profile>()
                .unwrap()
                .with_defects(defects, &[]);
            let host = |index| Host {
                broker: BrokerIndex(index),
                replica: ReplicaIndex(0),
            };
            let partition = PartitionConfig {
                hosts: (0..2).map(host).collect(),
                min_insync_replicas: 1,
                min_isr_capped_by: None,
                unclean_leader_election: false,
                fetcher: 0,
                cached_bytes: 0,
                max_message_bytes: u32::MAX,
                segment_bytes: u32::MAX,
            };
            let config = Config {
                settings: profile.defaults,
                leader: LeaderSettings::with_controller(&profile),
                profile,
                brokers: 2,
                partitions: vec![partition],
                read_limits: Vec::new(),
            };

            let (mut controller, epochs) = setup::controller(&config, [2]);
            controller.run_tasks(TimeMs::ZERO);
            controller.take_records();
            let metadata = VersionedLeaders::new(
                0,
                [Leader {
                    broker: 0,
                    epoch: 0,
                }],
            );
            Cluster {
                node: ControllerNode::new(controller, config.brokers),
                config,
                arena: Arena {
                    metadata,
                    ..Arena::default()
                },
                outbox: Outbox::default(),
                now: SimTime::ZERO,
                leader_broker_epoch: epochs[LEADER.index()],
            }
        }

        fn call<T>(
            &mut self,
            handler: impl FnOnce(&mut ControllerNode, &mut Context<'_>) -> T,
        ) -> T {
            let cx = &mut Context {
                now: self.now,
                config: &self.config,
                arena: &mut self.arena,
                effects: &mut self.outbox,
            };
            handler(&mut self.node, cx)
        }

        fn stop(&mut self, how: ControllerStop) -> bool {
            self.call(|node, cx| node.stop(how, cx))
        }

        fn send(&mut self, broker: BrokerIndex, body: Body) {
            let message = Message {
                generation: Generation::default(),
                body,
            };
            self.call(|node, cx| node.on_message(broker, message, cx));
        }

        /// Lets the leader ask for an ISR without its follower.
        fn propose(&mut self) {
            let proposal = Proposal {
                partition: PARTITION,
                leader_epoch: 0,
                partition_epoch: 0,
                isr: ReplicaSet::only(0),
                broker_epochs: Default::default(),
            };
            let request = Body::AlterPartition {
                connection: Generation::default(),
                epoch: self.leader_broker_epoch,
                proposals: vec![proposal],
            };
            self.send(LEADER, request);
        }

        /// Advances the clock by one session timeout, and fires the controller's timer.
        fn wait_for_session_timeout(&mut self) {
            self.now += self.config.session_timeout();
            self.call(ControllerNode::on_timer);
        }
    }

    #[test]
    fn a_paused_controller_answers_when_it_resumes() {
        let mut cluster = Cluster::new("kafka-4.4", &[]);
        assert!(cluster.stop(ControllerStop::Pause));
        assert!(!cluster.stop(ControllerStop::Kill));
        cluster.propose();
        assert_eq!(cluster.outbox.results, []);

        cluster.call(ControllerNode::start);
        assert_eq!(cluster.outbox.results, [Ok(())]);
        assert_eq!(cluster.outbox.failovers, 0);
    }

    #[test]
    fn a_dead_controller_refuses_requests_until_the_failover() {
        let mut cluster = Cluster::new("kafka-4.4", &[]);
        cluster.stop(ControllerStop::Kill);
        cluster.propose();
        cluster.call(ControllerNode::start);
        cluster.propose();

        assert_eq!(
            cluster.outbox.results,
            [Err(ControllerError::NotController), Ok(())]
        );
        assert_eq!(cluster.outbox.failovers, 1);
    }

    #[test]
    fn only_zookeeper_replaces_a_controller_that_is_still_paused() {
        for (profile, resumes, failovers) in [
            ("kafka-3.9-zk", false, 1),
            ("kafka-3.9-zk", true, 0),
            ("kafka-3.9", false, 0),
        ] {
            let mut cluster = Cluster::new(profile, &[]);
            cluster.stop(ControllerStop::Pause);
            if resumes {
                cluster.call(ControllerNode::start);
            }
            cluster.wait_for_session_timeout();
            assert_eq!(cluster.outbox.failovers, failovers, "{profile}");
        }
    }

    #[test]
    fn a_replaced_controller_gets_only_the_first_proposal() {
        let mut cluster = Cluster::new("kafka-3.9-zk", &[]);
        cluster.stop(ControllerStop::Pause);
        cluster.propose();
        cluster.wait_for_session_timeout();
        assert_eq!(cluster.outbox.results.len(), 0);
        cluster.propose();
        assert_eq!(cluster.outbox.results.len(), 1);

        cluster.call(ControllerNode::resume_replaced);
        assert_eq!(
            cluster.outbox.results[1..],
            [Err(ControllerError::NotController)]
        );
        assert!(cluster.node.replaced.is_none());
    }

    #[test]
    fn a_zookeeper_cluster_without_brokers_has_no_controller() {
        let mut cluster = Cluster::new("kafka-3.9-zk", &[]);
        cluster.send(BrokerIndex(0), Body::Closed);
        assert!(cluster.node.is_active());

        cluster.send(BrokerIndex(1), Body::Closed);
        cluster.call(ControllerNode::start);
        assert!(!cluster.node.is_active());
    }
}
