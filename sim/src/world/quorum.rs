//! Derives from the faults which voter is the active controller, if any. Raft is not simulated.
//!
//! A voter is a *candidate* while it runs, and reaches enough running voters to form a majority with
//! them. The timeouts follow `KafkaRaftClient` in Kafka 4.3.
//!
//! A voter is either a broker, or *dedicated*: a process that is only a controller.
//!
//! For example, the active voter is cut off. The quorum is [`Phase::Silent`] until the other voters time out,
//! then [`Phase::Electing`], and then [`Phase::Active`] with a random candidate.

use super::Cluster;
use crate::engine::{RandomStream, SimDuration, SimTime, Streams};
use crate::event::{Change, Evidence, Observer, QuorumState};
use crate::hardware::network::Envelope;
use crate::hardware::scheduled::Scheduled;
use crate::spec::{BrokerFault, FaultEffect, FaultSpec, Node, QuorumSpec, Stop};
use isrlab_protocol::node::{ConnectionId, ControllerStop};

/// The longest time between two responses to a voter (`KafkaRaftClient.MAX_FETCH_WAIT_MS`).
const FETCH_WAIT: SimDuration = SimDuration::from_millis(500);
/// From the start of a successful election until its winner is active. Fitted to Kafka 4.4.0.
const ELECTION_TIME: SimDuration = SimDuration::from_millis(200);

/// How far the quorum is from having an active controller.
#[derive(Clone, Copy, PartialEq)]
enum Phase {
    Active,
    /// The active voter is no candidate. It continues if it is one again before this time.
    Silent(SimTime),
    /// A candidate becomes active at this time.
    Electing(SimTime),
    /// No election can succeed until a voter or the network recovers.
    NoCandidate,
}

/// The process of a voter.
#[derive(Clone, Copy, Default)]
struct Process {
    /// The end of its start-up; `SimTime::MAX` if that is not known.
    ready_at: SimTime,
    /// The end of its latest pause; `SimTime::MAX` while a broker is paused.
    paused_until: SimTime,
    /// The previous process ended with a controlled shutdown.
    was_shut_down: bool,
}

/// The state of the KRaft voters.
#[derive(Clone)]
pub(super) struct Quorum {
    phase: Phase,
    /// The index of the voter that is active, or was so last.
    active: usize,
    /// The process of each voter. Voters that are brokers do not use their entry.
    dedicated: Vec<Process>,
    /// Whether each voter has lost its disk, and has not reached an active controller since.
    has_empty_disk: Vec<bool>,
    /// Whether that was ever true of a majority. The simulated controller keeps its metadata even then.
    pub has_lost_metadata: bool,
    /// The state in the latest event.
    reported: Option<QuorumState>,
    random: RandomStream,
}

impl Quorum {
    pub(super) fn new(spec: &QuorumSpec, streams: &Streams) -> Self {
        let mut random = streams.stream("controller", "elections");
        let drawn = random.below(spec.voters.len().max(1) as u64) as usize;
        Quorum {
            phase: Phase::Active,
            active: spec.first_active.unwrap_or(drawn),
            dedicated: vec![Process::default(); spec.voters.len()],
            has_empty_disk: vec![false; spec.voters.len()],
            has_lost_metadata: false,
            reported: None,
            random,
        }
    }

    /// Whether a controller can be active. That is always so without voters.
    pub(super) fn has_active(&self) -> bool {
        self.phase == Phase::Active
    }

    /// Records that a node has lost its disk. That matters only if it is a voter.
    pub(super) fn on_disk_loss(&mut self, spec: &QuorumSpec, node: &Node) {
        if let Some(voter) = spec.voters.iter().position(|voter| voter.node == *node) {
            self.has_empty_disk[voter] = true;
            self.has_lost_metadata |= spec.has_majority(|voter, _| self.has_empty_disk[voter]);
        }
    }

    pub(super) fn lacks_majority(&self) -> bool {
        self.reported == Some(QuorumState::NoMajority)
    }
}

impl Cluster {
    /// Tells the machines, the network and the observers where the voters are at time 0.
    pub(super) fn place_voters(&mut self) {
        let voters = &self.spec.quorum.voters;
        for (broker, machine) in self.spec.brokers.iter().zip(&mut self.environment.machines) {
            let is_voter = voters
                .iter()
                .any(|voter| voter.node == Node::Broker(broker.id));
            machine.votes_from = is_voter.then_some(SimTime::ZERO);
        }

        if let Some(active) = voters.get(self.quorum.active) {
            self.environment.network.move_controller(&active.node);
            let scheduler = &mut self.environment.scheduler;
            scheduler.schedule(SimTime::ZERO, Scheduled::CheckQuorum);
        }
    }

    /// Replaces the dedicated voters on one side of a cut with the controller, if that side has the majority.
    /// A minority with no other nodes on its side keeps its names.
    pub(super) fn with_controller(&self, mut side: Vec<Node>) -> Vec<Node> {
        if self.spec.quorum.has_majority(|_, node| side.contains(node)) {
            side.push(Node::Controller);
        }
        let is_voter = |node: &Node| matches!(node, Node::Voter(_));
        if !side.iter().all(is_voter) {
            side.retain(|node| !is_voter(node));
        }
        side
    }

    /// Stops or pauses the dedicated voters in the rack of a fault. They start as fast as its first broker.
    /// Returns whether it stopped or paused any.
    pub(super) fn apply_to_voters(&mut self, fault: &FaultSpec) -> bool {
        let now = self.now();
        let FaultEffect::Brokers(target, effect) = &fault.effect else {
            return false;
        };

        let mut has_effect = false;
        let voters = &self.spec.quorum.voters;
        for (index, voter) in voters.iter().enumerate() {
            let process = &mut self.quorum.dedicated[index];
            if !voter.faults.contains(&fault.name) {
                continue;
            }

            let broker = &self.spec.brokers[self.spec.broker_index(target.ids()[0])];
            let startup = broker.startup_time.mean();
            match *effect {
                // The voter is still down, so there is no process to stop or pause.
                _ if now + startup < process.ready_at => continue,
                BrokerFault::Pause(length) => {
                    process.paused_until = process.paused_until.max(now + length);
                }
                BrokerFault::Stop(how, restart_after) => {
                    let ready_at = restart_after.map(|after| now + after + startup);
                    *process = Process {
                        ready_at: ready_at.unwrap_or(SimTime::MAX),
                        paused_until: now,
                        was_shut_down: how == Stop::Shutdown,
                    };
                    if how == Stop::DiskLoss {
                        self.quorum.on_disk_loss(&self.spec.quorum, &voter.node);
                    }
                    if let Some(at) = ready_at {
                        self.environment
                            .scheduler
                            .schedule(at, Scheduled::CheckQuorum);
                    }
                }
                _ => continue,
            }
            has_effect = true;
        }
        has_effect
    }

    /// Returns the process of a voter, whether that is dedicated or a broker.
    fn voter_process(&self, voter: usize) -> Process {
        let Node::Broker(id) = self.spec.quorum.voters[voter].node else {
            return self.quorum.dedicated[voter];
        };

        let index = self.spec.broker_index(id);
        let broker = &self.brokers[index];
        let machine = &self.environment.machines[index];
        let ready_at = if broker.is_running() {
            machine.votes_from
        } else {
            None
        };
        Process {
            ready_at: ready_at.unwrap_or(SimTime::MAX),
            paused_until: if machine.is_paused() {
                SimTime::MAX
            } else {
                SimTime::ZERO
            },
            // Only a controlled shutdown flushes all logs.
            was_shut_down: !broker.may_be_unflushed(),
        }
    }

    fn is_candidate(&self, voter: usize) -> bool {
        let quorum = &self.spec.quorum;
        let network = &self.environment.network;
        let runs = |voter| {
            let process = self.voter_process(voter);
            process.ready_at.max(process.paused_until) <= self.now()
        };
        let own = &quorum.voters[voter].node;
        runs(voter)
            && quorum.has_majority(|other, node| runs(other) && !network.separates(own, node))
    }

    /// Stops, moves or starts the controller. Call it whenever a voter or the network has changed.
    #[cold]
    pub(super) fn check_quorum(&mut self, observer: &mut dyn Observer) {
        let voters = 0..self.spec.quorum.voters.len();
        if voters.is_empty() {
            return;
        }

        let candidates: Vec<_> = voters.filter(|&voter| self.is_candidate(voter)).collect();
        while let Some(next) = self.next_phase(&candidates) {
            let previous = std::mem::replace(&mut self.quorum.phase, next);
            match (previous, next) {
                (Phase::Active, _) => {
                    self.controller(observer, |node, cx| node.stop(ControllerStop::Pause, cx));
                }
                (Phase::Electing(_), Phase::Active) => self.elect_voter(&candidates, observer),
                _ => {}
            }

            match next {
                Phase::Active => {
                    self.report_quorum(&candidates, observer);
                    self.start_controller(observer);
                }
                Phase::Silent(at) | Phase::Electing(at) => self
                    .environment
                    .scheduler
                    .schedule(at, Scheduled::CheckQuorum),
                Phase::NoCandidate => {}
            }
        }

        self.report_quorum(&candidates, observer);

        // A running voter copies the metadata from the active one.
        if self.quorum.has_active() {
            for &voter in &candidates {
                self.quorum.has_empty_disk[voter] = false;
            }
        }
    }

    /// Returns the phase that begins now, and draws its length. Returns `None` if the current phase continues.
    fn next_phase(&mut self, candidates: &[usize]) -> Option<Phase> {
        use Phase::*;
        let now = self.now();
        let settings = &self.spec.replication;
        let process = self.voter_process(self.quorum.active);
        let has_stopped = now < process.ready_at;
        let can_continue = candidates.contains(&self.quorum.active);
        let random = &mut self.quorum.random;

        match self.quorum.phase {
            Active if can_continue => None,
            // It resigns after its broker has shut down (`KafkaRaftServer.shutdown`).
            Active if has_stopped && process.was_shut_down => Some(Electing(now + ELECTION_TIME)),
            Active => {
                let timeout = settings.quorum_fetch_timeout;
                let since_response = random.duration_up_to(FETCH_WAIT.min(timeout));
                Some(Silent(now + (timeout - since_response)))
            }
            Silent(until) if has_stopped || until <= now => {
                // The voters time out together. On Kafka 4.4.0, half of the first votes were split.
                let timeout = settings.quorum_election_timeout;
                let retry_time = timeout + random.duration_up_to(timeout);
                let is_split = random.below(2) == 1;
                let second_vote = if is_split {
                    retry_time
                } else {
                    SimDuration::ZERO
                };
                Some(Electing(until + second_vote + ELECTION_TIME))
            }
            Silent(_) => can_continue.then_some(Active),
            Electing(_) if candidates.is_empty() => Some(NoCandidate),
            Electing(at) => (at <= now).then_some(Active),
            NoCandidate if candidates.is_empty() => None,
            NoCandidate => {
                let next_attempt = random.duration_up_to(settings.quorum_election_timeout);
                Some(Electing(now + next_attempt + ELECTION_TIME))
            }
        }
    }

    /// Moves the controller to a random candidate.
    fn elect_voter(&mut self, candidates: &[usize], observer: &mut dyn Observer) {
        let drawn = self.quorum.random.below(candidates.len() as u64) as usize;
        self.quorum.active = candidates[drawn];
        let winner = &self.spec.quorum.voters[self.quorum.active].node;
        let now = self.now();
        let network = &mut self.environment.network;
        network.move_controller(winner);

        // The requests of brokers that cannot reach the winner go back into the network.
        let cut_off = self.controller.replace(|broker| {
            network.separates(&Node::Broker(self.spec.brokers[broker].id), winner)
        });
        for (broker, message) in cut_off {
            let envelope = Envelope::request(ConnectionId::to_controller(broker), message);
            self.environment.send(envelope, now, observer);
        }
        self.retry_controller();
    }

    /// Delivers the waiting messages between the active voter and the brokers that now reach it.
    pub(super) fn retry_controller(&mut self) {
        let now = self.now();
        let scheduler = &mut self.environment.scheduler;
        let schedule =
            |link, channel| scheduler.schedule(now, Scheduled::Retransmit(link, channel));
        self.environment.network.retry_controller(now, schedule);
    }

    /// Reports the state of the quorum if it has changed. "No majority" lasts until a controller is active.
    fn report_quorum(&mut self, candidates: &[usize], observer: &mut dyn Observer) {
        let state = match self.quorum.phase {
            Phase::Active => QuorumState::Active,
            _ if candidates.is_empty() => QuorumState::NoMajority,
            _ if self.quorum.lacks_majority() => return,
            _ => QuorumState::Lost,
        };

        // Kafka does not promise to recover without a majority.
        let previous = self.quorum.reported.replace(state);
        match (previous, state) {
            (Some(old), _) if old == state => return,
            (_, QuorumState::NoMajority) => observer.emit(self.now(), Evidence::DisturbanceBegan),
            (Some(QuorumState::NoMajority), _) => {
                observer.emit(self.now(), Evidence::DisturbanceEnded)
            }
            _ => {}
        }

        let voter = self.spec.quorum.voters[self.quorum.active].node.to_string();
        observer.emit(self.now(), Change::Controller { state, voter });
    }
}
