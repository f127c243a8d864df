//! Kafka's Raft (`KafkaRaftClient`, `QuorumState`), which elects the KRaft controller and commits its metadata.
//!
//! Each KRaft node has a [`RaftReplica`]. A *voter* takes part in elections and commits, and an *observer* only
//! fetches. A leader does not push its entries: the others fetch them, and an entry is committed once a majority of
//! the voters has fetched past it. `election` has the votes, and `fetch` the replication.
//!
//! A replica has no timers of its own. Its caller runs [`RaftReplica::poll`] at [`RaftReplica::next_timeout`].
//! There are no snapshots, and the set of voters never changes.

mod election;
mod fetch;
mod log;
mod rules;

use serde::Serialize;
use smallvec::{SmallVec, smallvec};

use self::election::Votes;
use self::fetch::Leadership;
pub use self::log::{LogEnd, RaftLog};
pub use self::rules::RaftRules;
use crate::time::{SimDuration, SimTime, millis};

/// The default of `controller.quorum.request.timeout.ms`.
pub const REQUEST_TIMEOUT: SimDuration = millis(2_000);
/// The wait after a refused connection. It doubles up to its maximum (`KafkaRaftManager.buildNetworkClient`).
const RECONNECT_BACKOFF: SimDuration = millis(50);
const RECONNECT_BACKOFF_MAX: SimDuration = millis(500);
/// How long a replica that shuts down waits for another leader (`KafkaRaftClientDriver.initiateShutdown`).
const SHUTDOWN_TIMEOUT: SimDuration = millis(5_000);

/// The index of a replica. The voters come first.
pub type RaftId = u16;

/// What all replicas of a quorum share.
#[derive(Clone, Copy, Debug)]
pub struct RaftConfig {
    /// The rules of the Kafka version.
    pub rules: RaftRules,
    /// The number of voters; from 1 to 16.
    pub voters: u16,
    /// `controller.quorum.fetch.timeout.ms`.
    pub fetch_timeout: SimDuration,
    /// `controller.quorum.election.timeout.ms`.
    pub election_timeout: SimDuration,
    /// A replica notices its fetch timeout up to this much late. That decides whether two voters split their votes.
    pub wake_time: SimDuration,
}

impl RaftConfig {
    fn majority(&self) -> u32 {
        u32::from(self.voters) / 2 + 1
    }
}

/// The side effects of a replica.
pub trait RaftEffects {
    /// Sends a request or response at the time `at`.
    fn send(&mut self, to: RaftId, message: RaftMessage, at: SimTime);
    /// Writes to the disk, and returns how long that blocks the replica.
    fn flush(&mut self) -> SimDuration;
    /// Returns a random number in `0..count`.
    fn random(&mut self, count: u64) -> u64;
}

/// The arguments that every handler gets in addition to its replica and its input.
pub struct RaftContext<'a> {
    /// The time, which a write to a slow disk advances. The replica handles nothing else before it.
    pub now: SimTime,
    /// The voters and their timeouts.
    pub config: &'a RaftConfig,
    /// Takes the messages of the replica.
    pub effects: &'a mut dyn RaftEffects,
}

impl RaftContext<'_> {
    fn flush(&mut self) {
        self.now += self.effects.flush();
    }

    /// Returns a random duration that is shorter than `limit`, or else 0.
    fn random_below(&mut self, limit: SimDuration) -> SimDuration {
        SimDuration::from_nanos(self.effects.random(limit.as_nanos().max(1)))
    }
}

/// A request or its response.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize)]
pub struct RaftMessage {
    /// The correlation id, which the response repeats.
    pub id: u32,
    /// The sender's epoch.
    pub epoch: u32,
    /// The request or the response.
    pub content: Content,
}

/// The content of a [`RaftMessage`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize)]
pub enum Content {
    /// A request to a voter.
    Request(Request),
    /// The outcome of a request, with the leader that the voter knows in its epoch.
    Response(Outcome, Option<RaftId>),
    /// The voter has no process, or has closed the connection (BROKER_NOT_AVAILABLE).
    Unavailable,
}

/// A request of Kafka's Raft.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize)]
pub enum Request {
    /// A candidate with this log asks for a vote.
    Vote(LogEnd),
    /// A prospective candidate with this log asks whether it would get a vote.
    PreVote(LogEnd),
    /// The sender has won the election.
    BeginQuorumEpoch,
    /// The sender has resigned. The number is the receiver's rank among its successors, from 0.
    EndQuorumEpoch(u16),
    /// The sender asks for the entries after its log.
    Fetch {
        /// The end of the sender's log.
        end: LogEnd,
        /// The sender's high watermark.
        high_watermark: u32,
        /// Whether the sender counts towards a majority.
        is_voter: bool,
    },
}

/// A voter's answer to a [`Request`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize)]
pub enum Outcome {
    /// The request has another epoch, or is a fetch from a replica that does not lead.
    Refused,
    /// Whether the vote or pre-vote is granted.
    Vote(bool),
    /// BeginQuorumEpoch or EndQuorumEpoch has arrived.
    Acknowledged,
    /// The entries up to this end, and the leader's high watermark.
    Entries(LogEnd, u32),
    /// The fetcher's log differs from the leader's, whose last shared epoch ends here.
    Diverged(LogEnd),
}

impl RaftMessage {
    /// Returns the answer to this request if its voter has no process.
    pub fn unavailable(self) -> Self {
        let content = Content::Unavailable;
        RaftMessage { content, ..self }
    }
}

/// The state of a replica that outlasts its process. The default is the disk of a new observer.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct RaftDisk {
    /// Whether the replica votes. In a dynamic quorum, a new disk has another directory id, and so does not.
    pub is_voter: bool,
    /// The entries, which a voter flushes before it reports them.
    pub log: RaftLog,
    /// The highest epoch that the replica has seen.
    pub epoch: u32,
    /// The leader of that epoch, if the replica knows it.
    pub leader: Option<RaftId>,
    /// Whom it has voted for in that epoch.
    vote: Option<RaftId>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Role {
    /// It knows no leader.
    Unattached,
    Follower {
        /// A follower that has fetched from its leader grants no pre-vote.
        has_fetched: bool,
        /// Its latest fetch has timed out, so the next one may go to any voter.
        has_timed_out: bool,
    },
    /// It asks for pre-votes.
    Prospective(Votes),
    /// It asks for votes; `None` while it backs off after a lost election.
    Candidate(Option<Votes>),
    Leader(Box<Leadership>),
    /// It has led this epoch. These voters have yet to acknowledge its resignation; each has its rank.
    Resigned(Vec<(RaftId, u16)>),
    /// It has no process.
    Stopped,
    /// It has met a fatal error.
    Failed,
}

/// A replica's connection to one voter (`RequestManager`). It has at most one request in flight.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Connection {
    /// The correlation id of the request in flight.
    request: Option<u32>,
    /// When that request times out, or the backoff ends; `None` if the connection is ready.
    busy_until: Option<SimTime>,
    /// The latest backoff; 0 once the voter has responded.
    backoff: SimDuration,
}

/// One replica of the metadata log.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct RaftReplica {
    id: RaftId,
    disk: RaftDisk,
    role: Role,
    /// When the role times out: the fetch timeout, the election timeout, or the leader's check of its quorum.
    deadline: SimTime,
    /// The entries that it knows to be committed. It is 0 after a start and in a new leader.
    high_watermark: u32,
    connections: SmallVec<[Connection; 3]>,
    next_request: u32,
    /// The end of the wait after a fetch that has found no leader.
    fetches_from: Option<SimTime>,
    /// The elections in a row in which it has stood.
    candidacies: u32,
    /// The part of [`RaftConfig::wake_time`] that applies to this role.
    lateness: SimDuration,
    /// During a controlled shutdown: when it stops without another leader.
    stops_at: Option<SimTime>,
}

impl RaftReplica {
    /// Returns a replica without a process.
    pub fn stopped(id: RaftId, disk: RaftDisk) -> Self {
        RaftReplica {
            id,
            disk,
            role: Role::Stopped,
            deadline: SimTime::MAX,
            high_watermark: 0,
            connections: SmallVec::new(),
            next_request: 0,
            fetches_from: None,
            candidacies: 0,
            lateness: SimDuration::ZERO,
            stops_at: None,
        }
    }

    /// Returns a replica of a healthy quorum, in which all have the first entry of `leader`.
    pub fn caught_up(id: RaftId, leader: RaftId, cx: &mut RaftContext<'_>) -> Self {
        let (epoch, offset) = (1, 1);
        let mut disk = RaftDisk::empty(id < cx.config.voters);
        disk.log.extend_to(LogEnd { epoch, offset });
        (disk.epoch, disk.leader) = (epoch, Some(leader));

        let mut replica = Self::stopped(id, disk);
        replica.connections = smallvec![Connection::default(); cx.config.voters.into()];
        replica.high_watermark = offset;
        if id == leader {
            replica.lead_healthy_quorum(cx);
        } else {
            replica.follow(epoch, leader, cx);
            replica.on_fetched(cx);
        }
        replica
    }

    /// Starts a process in the state on the disk (`QuorumState.initialize`).
    pub fn start(&mut self, cx: &mut RaftContext<'_>) {
        self.clear();
        self.connections = smallvec![Connection::default(); cx.config.voters.into()];
        match self.disk.leader {
            Some(leader) if leader != self.id => self.follow(self.disk.epoch, leader, cx),
            Some(_) => self.resign(cx),
            None if self.disk.vote == Some(self.id) => self.ask_for_votes(cx),
            None => self.detach(self.disk.epoch, cx),
        }
        if cx.config.voters == 1 && self.disk.is_voter {
            self.deadline = cx.now;
        }
        self.poll(cx);
    }

    /// Ends the process, which closes the connections of the waiting fetches.
    pub fn kill(&mut self, cx: &mut RaftContext<'_>) {
        self.enter(Role::Stopped, SimTime::MAX, cx);
        self.clear();
    }

    /// Keeps only the disk, and the correlation ids so that no late response matches a later request.
    fn clear(&mut self) {
        *self = RaftReplica {
            next_request: self.next_request,
            ..Self::stopped(self.id, std::mem::take(&mut self.disk))
        };
    }

    /// Gives a replica without a process an empty disk.
    pub fn replace_disk(&mut self, is_voter: bool) {
        self.disk = RaftDisk::empty(is_voter);
    }

    /// Begins a controlled shutdown. A leader resigns, and a voter runs on until it knows another leader.
    pub fn shut_down(&mut self, cx: &mut RaftContext<'_>) {
        self.stops_at = Some(cx.now + SHUTDOWN_TIMEOUT);
        self.poll(cx);
    }

    /// Returns the state that outlasts the process.
    pub fn disk(&self) -> &RaftDisk {
        &self.disk
    }

    /// Returns the number of entries that the process knows to be committed.
    pub fn high_watermark(&self) -> u32 {
        self.high_watermark
    }

    /// Whether it leads its epoch. Another replica may lead a later one.
    pub fn is_leader(&self) -> bool {
        matches!(self.role, Role::Leader(_))
    }

    /// Whether it has a process that has met no fatal error.
    pub fn is_running(&self) -> bool {
        !matches!(self.role, Role::Stopped | Role::Failed)
    }

    /// Whether its process has met a fatal error.
    pub fn has_failed(&self) -> bool {
        matches!(self.role, Role::Failed)
    }

    /// Returns when [`Self::poll`] has work; `SimTime::MAX` for never.
    pub fn next_timeout(&self) -> SimTime {
        let mut next = self.stops_at.unwrap_or(self.deadline);
        for connection in &self.connections {
            next = next.min(connection.busy_until.unwrap_or(SimTime::MAX));
        }
        match &self.role {
            Role::Leader(leadership) => next.min(leadership.next_timeout(&self.connections)),
            _ => next.min(self.fetches_from.unwrap_or(SimTime::MAX)),
        }
    }

    /// Handles the timeouts that have expired, and sends the requests that the role needs.
    pub fn poll(&mut self, cx: &mut RaftContext<'_>) {
        if !self.is_running() {
            return;
        }
        for voter in 0..cx.config.voters {
            let busy_until = self.connections[usize::from(voter)].busy_until;
            if busy_until.is_some_and(|until| until <= cx.now) {
                self.reset_connection(voter);
            }
        }
        self.fetches_from.take_if(|from| *from <= cx.now);

        if let Some(stops_at) = self.stops_at {
            let has_successor = self.disk.leader.is_some_and(|leader| leader != self.id);
            let is_needed = self.disk.is_voter && cx.config.voters > 1 && !has_successor;
            if self.is_leader() {
                self.resign(cx);
            }
            if !is_needed || stops_at <= cx.now {
                return self.kill(cx);
            }
        } else if self.deadline <= cx.now {
            self.time_out(cx);
            // A slow disk can use up the next timeout too.
            if self.deadline <= cx.now {
                return;
            }
        }

        match self.role {
            Role::Unattached | Role::Follower { .. } => self.send_fetch(cx),
            Role::Leader(_) => self.poll_leader(cx),
            _ => self.send_election_requests(cx),
        }
    }

    /// Handles a request of any replica, or the response of a voter.
    pub fn on_message(&mut self, from: RaftId, message: RaftMessage, cx: &mut RaftContext<'_>) {
        let RaftMessage { id, epoch, content } = message;
        match content {
            Content::Request(_) if !self.is_running() => {
                cx.effects.send(from, message.unavailable(), cx.now)
            }
            Content::Request(request) => self.on_request(from, id, epoch, request, cx),
            _ if !self.awaits(from, id) => return,
            Content::Unavailable => {
                let connection = &mut self.connections[usize::from(from)];
                let backoff = connection.backoff * 2;
                connection.backoff = backoff.clamp(RECONNECT_BACKOFF, RECONNECT_BACKOFF_MAX);
                connection.request = None;
                connection.busy_until = Some(cx.now + connection.backoff);
            }
            Content::Response(outcome, leader) => {
                self.connections[usize::from(from)] = Connection::default();
                self.on_response(from, epoch, leader, outcome, cx);
            }
        }
        self.poll(cx);
    }

    /// Gives up the request to a voter, or ends the backoff. [`Self::poll`] does that in time; a model at any time.
    pub fn reset_connection(&mut self, voter: RaftId) {
        let connection = &mut self.connections[usize::from(voter)];
        connection.busy_until = None;
        if connection.request.take().is_some()
            && let Role::Follower { has_timed_out, .. } = &mut self.role
        {
            *has_timed_out = self.disk.leader == Some(voter);
        }
    }

    /// Resets what affects only times, for a model whose clock stands still and that keeps one request on each link.
    pub fn normalise(&mut self) {
        (self.next_request, self.candidacies, self.fetches_from) = (0, 0, None);
        for connection in &mut self.connections {
            connection.request = connection.request.map(|_| 0);
            connection.busy_until = connection.busy_until.map(|_| SimTime::MAX);
            connection.backoff = SimDuration::ZERO;
        }
        self.deadline = SimTime::MAX;
        if let Role::Leader(leadership) = &mut self.role {
            leadership.normalise();
        }
    }

    /// Whether the request with this `id` is in flight to a voter.
    pub fn awaits(&self, voter: RaftId, id: u32) -> bool {
        let connection = self.connections.get(usize::from(voter));
        connection.is_some_and(|connection| connection.request == Some(id))
    }

    fn on_request(
        &mut self,
        from: RaftId,
        id: u32,
        epoch: u32,
        request: Request,
        cx: &mut RaftContext<'_>,
    ) {
        let outcome = match request {
            _ if epoch < self.disk.epoch => Some(Outcome::Refused),
            Request::Vote(end) => self.on_vote_request(from, epoch, end, false, cx),
            Request::PreVote(end) => self.on_vote_request(from, epoch, end, true, cx),
            Request::BeginQuorumEpoch => self.on_announcement(from, epoch, None, cx),
            Request::EndQuorumEpoch(rank) => self.on_announcement(from, epoch, Some(rank), cx),
            Request::Fetch { .. } if epoch > self.disk.epoch => Some(Outcome::Refused),
            Request::Fetch {
                end,
                high_watermark,
                is_voter,
            } => return self.on_fetch(from, id, end, high_watermark, is_voter, cx),
        };
        self.respond(from, id, outcome, cx);
    }

    /// Responds to a request. Without an `outcome`, the sender only learns that it must try again later.
    fn respond(&self, to: RaftId, id: u32, outcome: Option<Outcome>, cx: &mut RaftContext<'_>) {
        let RaftDisk { epoch, leader, .. } = self.disk;
        let content = outcome.map_or(Content::Unavailable, |outcome| {
            Content::Response(outcome, leader)
        });
        let message = RaftMessage { id, epoch, content };
        cx.effects.send(to, message, cx.now);
    }

    /// Learns of a new epoch or leader from any response (`maybeHandleCommonResponse`), and then handles its `outcome`.
    fn on_response(
        &mut self,
        from: RaftId,
        epoch: u32,
        leader: Option<RaftId>,
        outcome: Outcome,
        cx: &mut RaftContext<'_>,
    ) {
        let is_news = epoch > self.disk.epoch
            || (epoch == self.disk.epoch && leader.is_some() && self.disk.leader.is_none());
        if is_news || (epoch == self.disk.epoch && outcome == Outcome::Refused) {
            self.learn(epoch, leader, cx);
        }

        match outcome {
            Outcome::Refused if !is_news => self.delay_fetches(cx),
            _ if epoch != self.disk.epoch => {}
            Outcome::Refused => {}
            Outcome::Vote(is_granted) => self.count_vote(from, is_granted, cx),
            Outcome::Acknowledged => self.on_acknowledged(from),
            Outcome::Entries(end, high_watermark) => self.on_entries(end, high_watermark, cx),
            Outcome::Diverged(end) => self.on_diverged(end, cx),
        }
    }

    /// Sends a request, unless the connection to the voter is busy. Returns whether it did.
    fn try_request(&mut self, voter: RaftId, request: Request, cx: &mut RaftContext<'_>) -> bool {
        let connection = &mut self.connections[usize::from(voter)];
        if connection.busy_until.is_some() {
            return false;
        }

        let (id, epoch) = (self.next_request, self.disk.epoch);
        self.next_request = id.wrapping_add(1);
        connection.request = Some(id);
        connection.busy_until = Some(cx.now + REQUEST_TIMEOUT);
        let content = Content::Request(request);
        let message = RaftMessage { id, epoch, content };
        cx.effects.send(voter, message, cx.now);
        true
    }

    /// Takes a role until `deadline`, and forgets the requests of the previous role.
    fn enter(&mut self, role: Role, deadline: SimTime, cx: &mut RaftContext<'_>) {
        self.deadline = deadline;
        self.fetches_from = None;
        for connection in &mut self.connections {
            if connection.request.take().is_some() {
                connection.busy_until = None;
            }
        }
        if let Role::Leader(leadership) = std::mem::replace(&mut self.role, role) {
            self.refuse_waiting_fetches(*leadership, cx);
        }
    }

    /// Ends the process after an exception in the Raft thread.
    fn fail(&mut self, cx: &mut RaftContext<'_>) {
        self.kill(cx);
        self.role = Role::Failed;
    }
}

impl RaftDisk {
    /// Returns a freshly formatted disk.
    pub fn empty(is_voter: bool) -> Self {
        RaftDisk {
            is_voter,
            ..RaftDisk::default()
        }
    }

    /// Stores the leader of an epoch. A later epoch has no vote yet.
    fn set_epoch(&mut self, epoch: u32, leader: Option<RaftId>) {
        self.vote = self.vote.filter(|_| epoch == self.epoch);
        (self.epoch, self.leader) = (epoch, leader);
    }
}
