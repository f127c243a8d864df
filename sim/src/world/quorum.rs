//! Derives from the faults which voter is the active controller, if any. Raft is not simulated.
//!
//! A voter is a *candidate* while it runs, and reaches enough running voters to form a majority with
//! them. The timeouts follow `KafkaRaftClient` in Kafka 4.3.
//!
//! A voter is either a broker, or *dedicated*: a process that is only a controller.
//!
//! For example, the active voter is cut off. The quorum is [`Phase::Silent`] until the other voters time out,
//! then [`Phase::Electing`], and then [`Phase::Active`] with a random candidate.
//!
//! Before Kafka 4.0 there is no pre-vote (KIP-996). A voter whose fetches have timed out raises its epoch, although it
//! cannot win. That deposes the active voter as soon as the voter reaches it, or one of its followers.

use super::Cluster;
use crate::engine::{RandomStream, SimDuration, SimTime, Streams};
use crate::event::{Change, Evidence, Observer, QuorumState};
use crate::hardware::network::{Envelope, Silence};
use crate::hardware::scheduled::Scheduled;
use crate::spec::{BrokerFault, FaultEffect, FaultSpec, Node, QuorumSpec, Stop};
use isrlab_protocol::controller::BrokerIndex;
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
    /// Its machine has lost power, and so does not refuse connections until it is ready again.
    has_lost_power: bool,
}

/// Whether a voter follows the active one. That matters only without pre-vote.
#[derive(Clone, Copy, PartialEq)]
enum Following {
    Fetches,
    /// It gets no responses, and raises its epoch at this time.
    TimesOut(SimTime),
    /// It was paused during the last election. Its next epoch is then too low to depose the winner.
    MissedElection,
}

/// The state of the KRaft voters.
#[derive(Clone)]
pub(super) struct Quorum {
    phase: Phase,
    /// The index of the voter that is active, or was so last.
    active: usize,
    /// The process of each voter. Voters that are brokers use only `paused_until`.
    dedicated: Vec<Process>,
    following: Vec<Following>,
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
            following: vec![Following::Fetches; spec.voters.len()],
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

    /// Returns the index of the active voter, if there is one.
    pub(super) fn active_voter(&self) -> Option<usize> {
        self.has_active().then_some(self.active)
    }

    /// Returns the index of the voter that is active, or was so last.
    pub(super) fn latest_active(&self) -> usize {
        self.active
    }

    /// Records that a node has lost its disk. That matters only if it is a voter.
    pub(super) fn on_disk_loss(&mut self, spec: &QuorumSpec, node: &Node) {
        if let Some(voter) = spec.voters.iter().position(|voter| voter.node == *node) {
            self.has_empty_disk[voter] = true;
            self.has_lost_metadata |= spec.has_majority(|voter, _| self.has_empty_disk[voter]);
        }
    }

    /// Pauses the active voter, but not a broker in the same process. Returns whether a voter was active.
    pub(super) fn pause_active(&mut self, until: SimTime) -> bool {
        if self.has_active() {
            self.dedicated[self.active].paused_until = until;
        }
        self.has_active()
    }

    pub(super) fn lacks_majority(&self) -> bool {
        self.reported == Some(QuorumState::NoMajority)
    }
}

/// Draws the length of an election in which the voters time out together. On Kafka 4.4.0, half of the first votes
/// were split, and repeated after up to twice the `timeout`.
fn election_time(timeout: SimDuration, random: &mut RandomStream) -> SimDuration {
    let retry_time = timeout + random.duration_up_to(timeout);
    let is_split = random.below(2) == 1;
    if is_split {
        retry_time + ELECTION_TIME
    } else {
        ELECTION_TIME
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
            for (index, broker) in (0..).map(BrokerIndex).zip(&self.brokers) {
                let voter = self.quorum.active_voter();
                self.addresses.open(index, broker.incarnation(), voter);
            }
        }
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
                // The voter is still down, so it can lose only its disk.
                _ if now + startup < process.ready_at
                    && fault.effect.stop() != Some(Stop::DiskLoss) =>
                {
                    continue;
                }
                BrokerFault::Pause(length) => {
                    process.paused_until = process.paused_until.max(now + length);
                }
                BrokerFault::Stop(how, restart_after) => {
                    let ready_at = restart_after.map(|after| now + after + startup);
                    *process = Process {
                        ready_at: ready_at.unwrap_or(SimTime::MAX),
                        paused_until: now,
                        was_shut_down: how == Stop::Shutdown,
                        has_lost_power: matches!(how, Stop::PowerLoss(_)),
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
                self.quorum.dedicated[voter].paused_until
            },
            // Only a controlled shutdown flushes all logs.
            was_shut_down: !broker.may_be_unflushed(),
            has_lost_power: machine.is_powered_off(),
        }
    }

    /// Whether a voter has started, and is not paused.
    fn voter_runs(&self, voter: usize) -> bool {
        let process = self.voter_process(voter);
        process.ready_at.max(process.paused_until) <= self.now()
    }

    /// Whether two voters run, and no network partition separates them. A running voter reaches itself.
    fn voter_reaches(&self, one: usize, other: usize) -> bool {
        let voters = &self.spec.quorum.voters;
        let network = &self.environment.network;
        self.voter_runs(one)
            && self.voter_runs(other)
            && !network.separates(&voters[one].node, &voters[other].node)
    }

    fn is_candidate(&self, voter: usize) -> bool {
        let quorum = &self.spec.quorum;
        quorum.has_majority(|other, _| self.voter_reaches(voter, other))
    }

    /// Returns how a `voter` fails to respond to a `broker`; `None` if it responds, or refuses the connection.
    pub(super) fn silence(&self, broker: BrokerIndex, voter: usize) -> Option<Silence> {
        let own = Node::Broker(self.spec.brokers[broker].id);
        let network = &self.environment.network;
        let cut = network.silence_between(&own, &self.spec.quorum.voters[voter].node);

        let process = self.voter_process(voter);
        let of_process = if self.now() < process.ready_at {
            process.has_lost_power.then_some(Silence::DropsPackets)
        } else {
            (self.now() < process.paused_until).then_some(Silence::Stalls)
        };
        cut.max(of_process)
    }

    /// Starts or stops each voter's timeout for its fetches from the active voter.
    fn track_fetches(&mut self) {
        let now = self.now();
        for voter in 0..self.quorum.following.len() {
            let has_started = self.voter_process(voter).ready_at <= now;
            let next = match self.quorum.following[voter] {
                _ if !has_started => Following::Fetches,
                Following::TimesOut(at) if at <= now => continue,
                _ if self.voter_reaches(voter, self.quorum.active) => Following::Fetches,
                Following::TimesOut(_) => continue,
                Following::MissedElection if !self.voter_runs(voter) => continue,
                Following::Fetches | Following::MissedElection => {
                    let at = now + self.spec.replication.quorum_fetch_timeout;
                    let scheduler = &mut self.environment.scheduler;
                    scheduler.schedule(at, Scheduled::CheckQuorum);
                    Following::TimesOut(at)
                }
            };
            self.quorum.following[voter] = next;
        }
    }

    fn has_raised_epoch(&self, voter: usize) -> bool {
        matches!(self.quorum.following[voter], Following::TimesOut(at) if at <= self.now())
    }

    /// Whether a voter with a raised epoch reaches the active voter, or one of its followers.
    fn is_deposed(&self) -> bool {
        let voters = || 0..self.quorum.following.len();
        let mut raised = voters().filter(|&voter| self.has_raised_epoch(voter));
        raised.any(|voter| {
            voters().any(|other| {
                self.voter_reaches(voter, other) && self.voter_reaches(other, self.quorum.active)
            })
        })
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
                    self.addresses.on_active(self.quorum.active);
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
        self.check_addresses(observer);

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
        let process = self.voter_process(self.quorum.active);
        let has_stopped = now < process.ready_at;
        let can_continue = candidates.contains(&self.quorum.active);
        if self.quorum.has_active() && can_continue && !self.spec.profile.has_pre_vote {
            self.track_fetches();
        }
        let is_deposed = self.is_deposed();
        let settings = &self.spec.replication;
        let random = &mut self.quorum.random;

        match self.quorum.phase {
            // The voter with the raised epoch lacks records, and so loses. The others stand after their own timeout.
            Active if can_continue && is_deposed => {
                let timeout = settings.quorum_election_timeout;
                let first_vote = timeout + random.duration_up_to(timeout);
                Some(Electing(now + first_vote + election_time(timeout, random)))
            }
            Active if can_continue => None,
            // It resigns after its broker has shut down (`KafkaRaftServer.shutdown`).
            Active if has_stopped && process.was_shut_down => Some(Electing(now + ELECTION_TIME)),
            Active => {
                let timeout = settings.quorum_fetch_timeout;
                let since_response = random.duration_up_to(FETCH_WAIT.min(timeout));
                Some(Silent(now + (timeout - since_response)))
            }
            Silent(until) if has_stopped || until <= now => {
                let timeout = settings.quorum_election_timeout;
                Some(Electing(until + election_time(timeout, random)))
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

    /// Returns the candidates that can win an election and stay active.
    fn likely_winners(&self, candidates: &[usize]) -> Vec<usize> {
        if self.spec.profile.has_pre_vote {
            return candidates.to_vec();
        }

        // A voter that has not fetched lacks records. A winner that some voter cannot reach is soon deposed again.
        let rank = |voter| {
            let voters = 0..self.quorum.following.len();
            let reached = voters.filter(|&other| self.voter_reaches(voter, other));
            (!self.has_raised_epoch(voter), reached.count())
        };
        let best = candidates.iter().map(|&voter| rank(voter)).max();
        let mut winners = candidates.to_vec();
        winners.retain(|&voter| Some(rank(voter)) == best);
        winners
    }

    /// Moves the controller to a random candidate.
    fn elect_voter(&mut self, candidates: &[usize], observer: &mut dyn Observer) {
        let winners = self.likely_winners(candidates);
        let drawn = self.quorum.random.below(winners.len() as u64) as usize;
        let winner = winners[drawn];
        self.quorum.active = winner;
        for voter in 0..self.quorum.following.len() {
            self.quorum.following[voter] = if self.voter_runs(voter) {
                Following::Fetches
            } else {
                Following::MissedElection
            };
        }

        let now = self.now();
        let node = &self.spec.quorum.voters[winner].node;
        self.environment.network.move_controller(node);

        // A queued request goes back into the network if it cannot reach the winner, or still waits for another voter.
        let mut resent = Vec::new();
        for (broker, request) in self.controller.queued_requests() {
            let own = Node::Broker(self.spec.brokers[*broker].id);
            let addressed = self.addresses.voter_for(*broker, request);
            let waits = addressed.is_some_and(|voter| self.silence(*broker, voter).is_some());
            resent.push(waits || self.environment.network.separates(&own, node));
        }
        for (broker, message) in self.controller.replace(&resent) {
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
