//! With ZooKeeper, the controller runs in one broker, its *host*, and fails with it (`KafkaController.elect`).
//!
//! It is silent while the host is paused, has no power or cannot reach ZooKeeper, and dies with the host's process. Only
//! when the host's session has ended does another broker take over. The seed decides which one wins that race.

use std::collections::BTreeMap;

use super::Cluster;
use crate::engine::{RandomStream, SimTime, Streams};
use crate::event::{Change, Observer, QuorumState};
use crate::hardware::network::Peer;
use crate::hardware::scheduled::Scheduled;
use crate::spec::Node;
use isrlab_protocol::TimeMs;
use isrlab_protocol::controller::kraft::BrokerEpoch;
use isrlab_protocol::controller::{BrokerIndex, Controller};
use isrlab_protocol::node::{ConnectionId, ControllerNode, ControllerStop, Generation};

/// One process of a broker.
type Process = (BrokerIndex, Generation);

/// The broker that is the controller of a cluster with ZooKeeper.
#[derive(Clone)]
pub(super) struct Host {
    process: Process,
    /// The session that owns the node `/controller`.
    session: BrokerEpoch,
    /// How the controller has stopped with its host, if it has.
    pub stop: Option<ControllerStop>,
    /// An earlier host that was replaced while its controller stood still.
    replaced: Option<Process>,
    /// Since when each process has asked in vain to shut down.
    unanswered: BTreeMap<Process, SimTime>,
    /// The state in the latest event.
    reported: Option<QuorumState>,
    /// The time of the latest [`Scheduled::CheckQuorum`] for the end of the session.
    checks_at: SimTime,
    random: RandomStream,
}

impl Cluster {
    /// Puts the controller into one of the brokers that the scenario allows, if there is any.
    pub(super) fn choose_host(&mut self, streams: &Streams) {
        let hosts = &self.spec.quorum.hosts;
        if hosts.is_empty() {
            return;
        }
        let mut random = streams.stream("controller", "elections");
        let broker = self
            .spec
            .broker_index(hosts[random.below(hosts.len() as u64) as usize]);
        self.host = Some(Box::new(self.host_on(broker, None, random)));
    }

    fn host_on(
        &mut self,
        broker: BrokerIndex,
        replaced: Option<Process>,
        random: RandomStream,
    ) -> Host {
        self.environment.network.move_controller(broker);
        let (session, _) = self.open_session(broker).expect("a host has a session");
        Host {
            process: (broker, self.brokers[broker].incarnation()),
            session,
            stop: None,
            replaced,
            unanswered: BTreeMap::new(),
            reported: None,
            checks_at: SimTime::ZERO,
            random,
        }
    }

    /// Returns the number of a broker's session in ZooKeeper, and when it expires.
    fn open_session(&self, broker: BrokerIndex) -> Option<(BrokerEpoch, SimTime)> {
        let Controller::ZooKeeper(zookeeper) = self.controller.state() else {
            return None;
        };
        let (session, end_ms) = zookeeper.open_session(broker, TimeMs::from(self.now()))?;
        Some((session, SimTime::ZERO + end_ms.to_duration()))
    }

    /// Returns what keeps a controller in this process from working, if anything does.
    fn obstacle(&self, (broker, incarnation): Process) -> Option<ControllerStop> {
        let link = self
            .environment
            .network
            .link(ConnectionId::to_controller(broker));
        let (process, machine) = (&self.brokers[broker], &self.environment.machines[broker]);
        let has_ended = !process.is_running() || process.incarnation() != incarnation;
        // A machine without power refuses nothing, so the other brokers cannot tell it from a paused one.
        if has_ended && !machine.is_powered_off() {
            Some(ControllerStop::Kill)
        } else if has_ended || machine.is_paused() || link.is_blocked(self.now()) {
            Some(ControllerStop::Pause)
        } else {
            None
        }
    }

    /// Returns since when a process's requests to shut down have not reached the host, and why; `None` if they do.
    pub(super) fn wait_for_host(&mut self, process: Process) -> Option<(SimTime, ControllerStop)> {
        let now = self.now();
        let is_cut_off = self.environment.network.cut_from_host(process.0) > now;
        let host = self.host.as_mut()?;
        let Some(obstacle) = is_cut_off.then_some(ControllerStop::Pause).or(host.stop) else {
            host.unanswered.remove(&process);
            return None;
        };
        Some((*host.unanswered.entry(process).or_insert(now), obstacle))
    }

    /// Stops, resumes or replaces the controller. Call it whenever a broker, a session or the network has changed.
    pub(super) fn check_host(&mut self, observer: &mut dyn Observer) {
        let Some(mut host) = self.host.take() else {
            return;
        };
        match host.replaced.map(|process| self.obstacle(process)) {
            Some(None) => self.controller(observer, ControllerNode::resume_replaced),
            Some(Some(ControllerStop::Kill)) => {
                self.controller(observer, ControllerNode::kill_replaced)
            }
            Some(Some(ControllerStop::Pause)) | None => {}
        }
        host.replaced = host.replaced.filter(|_| self.controller.has_replaced());

        // A process that notices the end of its session gives up its controller.
        let session = self.open_session(host.process.0);
        let session_end = session.and_then(|(number, end)| (number == host.session).then_some(end));
        let stop = match (self.obstacle(host.process), session_end) {
            _ if host.stop == Some(ControllerStop::Kill) => host.stop,
            (None, None) => Some(ControllerStop::Kill),
            (obstacle, _) => obstacle,
        };
        if std::mem::replace(&mut host.stop, stop) != stop {
            match stop {
                Some(how) => self.stop_with_host(how, observer),
                None => self.start_controller(observer),
            }
        }
        self.report_host(&mut host, observer);

        match session_end {
            Some(end) if stop.is_some() && host.checks_at != end => {
                host.checks_at = end;
                self.environment
                    .scheduler
                    .schedule(end, Scheduled::CheckQuorum);
            }
            Some(_) => {}
            None => self.elect_host(&mut host, observer),
        }
        self.host = Some(host);
    }

    fn stop_with_host(&mut self, how: ControllerStop, observer: &mut dyn Observer) {
        self.controller(observer, |node, cx| node.stop_with_broker(how, cx));
        if how == ControllerStop::Kill {
            self.revoke_messages();
        }
    }

    /// Lets a killed controller lose its messages in flight.
    pub(super) fn revoke_messages(&mut self) {
        for (link, envelope) in self.environment.network.in_flight() {
            if link.peer == Peer::Controller {
                self.controller.revoke(link.broker, &mut envelope.message);
            }
        }
    }

    /// Moves the controller to a random broker that has a session and can work, if there is one.
    fn elect_host(&mut self, host: &mut Host, observer: &mut dyn Observer) {
        let can_win = |&broker: &BrokerIndex| {
            let incarnation = self.brokers[broker].incarnation();
            self.obstacle((broker, incarnation)).is_none()
                && self.open_session(broker).is_some()
                && self.controller.state().session_owner(broker) == Some(incarnation.0.into())
        };
        let brokers = (0..self.brokers.len() as u16).map(BrokerIndex);
        let candidates: Vec<_> = brokers.filter(can_win).collect();
        if candidates.is_empty() {
            return;
        }

        let winner = candidates[host.random.below(candidates.len() as u64) as usize];
        let is_paused = host.stop == Some(ControllerStop::Pause);
        let replaced = if is_paused {
            Some(host.process)
        } else {
            host.replaced
        };
        *host = self.host_on(winner, replaced, host.random.clone());
        self.report_host(host, observer);
        if is_paused {
            self.controller(observer, ControllerNode::replace_paused);
        }
        if !self.faults.prevents_election() {
            self.controller(observer, ControllerNode::start);
        }
        self.retry_controller();
    }

    /// Delivers the messages between the host and the brokers that a cut between them has held, and no longer does.
    pub(super) fn retry_controller(&mut self) {
        let network = &self.environment.network;
        let now = self.now();
        let is_open = |link: &ConnectionId| !network.link(*link).is_blocked(now);
        let links = (0..self.brokers.len() as u16)
            .map(BrokerIndex)
            .map(ConnectionId::to_controller);
        let open: Vec<_> = links.filter(is_open).collect();
        self.environment.retransmit_now(|link| open.contains(&link));
    }

    fn report_host(&self, host: &mut Host, observer: &mut dyn Observer) {
        let state = host.stop.map_or(QuorumState::Active, |_| QuorumState::Lost);
        if host.reported.replace(state) != Some(state) {
            let voter = Node::Broker(self.spec.brokers[host.process.0].id).to_string();
            observer.emit(self.now(), Change::Controller { state, voter });
        }
    }
}
