//! Runs Kafka's Raft for a cluster with `controller.voters`. Without voters, nothing here runs.
//!
//! A *member* is a process with a replica of the metadata log: a voter, or a broker that observes. A voter shares the
//! process of a broker, or is *dedicated*. The members' replicas talk over the network, and elect a leader.
//!
//! A broker's link to the controller then lies within its process. Its requests continue on `channels` to the voter
//! that its own replica knows as the leader. In `decisions`, that voter commits them, and passes them to the one
//! [`ControllerNode`]. The broker gets the metadata up to its replica's high
//! watermark. `process` stops and starts the members, and `report` only observes.
//!
//! # Simplifications
//!
//! - A run begins with the address of the first active voter in each broker, and without a connection for ISR changes.
//!   A real broker can have an older address, or an open connection.
//! - Kafka misses the timeout of a handshake with the controller at random, and isrlab every third time. So a round trip
//!   above the heartbeat's timeout can fence a real broker sooner.

mod channels;
mod decisions;
mod process;
mod report;

use std::collections::{BTreeMap, VecDeque};

use self::channels::Channels;
use self::decisions::Term;
use super::Cluster;
use crate::clients::ClientContext;
use crate::engine::{RandomStream, SimDuration, SimTime, Streams};
use crate::environment::Environment;
use crate::event::{NoObserver, Observer, QuorumState};
use crate::faults::Faults;
use crate::hardware::network::{Envelope, Peer};
use crate::hardware::scheduled::{NodeId, Scheduled};
use crate::spec::ClusterSpec;
use isrlab_protocol::controller::BrokerIndex;
use isrlab_protocol::node::{
    Arena, Body, Broker, Config, Context, ControllerChannel, ControllerNode, Generation, Message,
};
use isrlab_protocol::raft::{
    Content, RaftConfig, RaftContext, RaftDisk, RaftEffects, RaftId, RaftMessage, RaftReplica,
};

/// The members of the quorum, and the brokers' ways to reach it.
#[derive(Clone)]
pub(super) struct Voters {
    config: RaftConfig,
    /// The members by [`RaftId`]; empty without voters.
    members: Vec<Member>,
    /// The channels of each broker.
    channels: Vec<Channels>,
    term: Term,
    /// Whether a leader has lacked a committed entry. The simulated controller keeps its metadata even then.
    pub has_lost_metadata: bool,
    /// The state and the voter in the latest event.
    reported: Option<(QuorumState, RaftId)>,
}

#[derive(Clone)]
struct Member {
    replica: RaftReplica,
    /// The broker whose process it shares; `None` for a dedicated voter.
    broker: Option<BrokerIndex>,
    random: RandomStream,
    /// When its earliest [`Scheduled::Raft`] is due.
    timer: SimTime,
    /// When its next process starts the replica.
    starts_at: Option<SimTime>,
    /// The end of a pause of the voter alone. A broker's machine has the pauses of its whole process.
    paused_until: Option<SimTime>,
    /// The end of its latest write to the disk.
    busy_until: SimTime,
    /// For a dedicated voter: the end of each fault that slows its disk, and the time that it adds.
    disk_delays: Vec<(SimTime, SimDuration)>,
    /// Whether its machine has lost power, and so refuses no request.
    is_powered_off: bool,
    /// The messages that wait for the end of a pause or of a write.
    backlog: VecDeque<Envelope>,
    /// The refusal of each request of a broker that it has not answered.
    unanswered: BTreeMap<(BrokerIndex, ControllerChannel), Message>,
    /// Whether it lacked a committed entry when it last became leader.
    lacks_commit: bool,
}

/// The effects of one replica during one handler.
struct ReplicaEffects<'a> {
    id: RaftId,
    environment: &'a mut Environment,
    random: &'a mut RandomStream,
    disk_delay: SimDuration,
    is_powered_off: bool,
}

impl RaftEffects for ReplicaEffects<'_> {
    fn send(&mut self, to: RaftId, message: RaftMessage, at: SimTime) {
        let is_request = matches!(message.content, Content::Request(_));
        let (client, server) = if is_request {
            (self.id, to)
        } else {
            (to, self.id)
        };
        let envelope = Envelope {
            connection: self.environment.network.raft_link(client, server),
            is_request,
            message: Message {
                generation: Generation::default(),
                body: Body::Raft(message),
            },
        };
        if !self.is_powered_off {
            self.environment.send(envelope, at, &mut NoObserver);
        }
    }

    fn flush(&mut self) -> SimDuration {
        self.disk_delay
    }

    fn random(&mut self, count: u64) -> u64 {
        self.random.below(count)
    }
}

impl Voters {
    pub(super) fn new(spec: &ClusterSpec, streams: &Streams) -> Self {
        let settings = &spec.replication;
        let config = RaftConfig {
            rules: spec.profile.raft,
            voters: spec.quorum.voters.len() as u16,
            fetch_timeout: settings.quorum_fetch_timeout,
            election_timeout: settings.quorum_election_timeout,
            wake_time: settings.wake_time,
        };

        let mut members = Vec::new();
        let mut channels = Vec::new();
        let mut leader = 0;
        if config.voters > 0 {
            let mut random = streams.stream("controller", "elections");
            let drawn = random.below(config.voters.into()) as usize;
            leader = spec.quorum.first_active.unwrap_or(drawn) as RaftId;
            channels = vec![Channels::new(leader); spec.brokers.len()];
        }
        for (id, node) in (0..).zip(spec.raft_members()) {
            let broker = spec.broker_of(&node);
            if let Some(broker) = broker {
                channels[broker].member = id;
            }
            members.push(Member {
                replica: RaftReplica::stopped(id, RaftDisk::default()),
                broker,
                random: streams.stream(&node.to_string(), "raft"),
                timer: SimTime::MAX,
                starts_at: None,
                paused_until: None,
                busy_until: SimTime::ZERO,
                disk_delays: Vec::new(),
                is_powered_off: false,
                backlog: VecDeque::new(),
                unanswered: BTreeMap::new(),
                lacks_commit: false,
            });
        }

        Voters {
            config,
            members,
            channels,
            term: Term::first(leader),
            has_lost_metadata: false,
            reported: None,
        }
    }

    /// Whether the cluster has voters.
    #[inline]
    pub(super) fn exist(&self) -> bool {
        self.config.voters > 0
    }

    fn member(&mut self, id: RaftId) -> &mut Member {
        &mut self.members[usize::from(id)]
    }

    fn replica(&self, id: RaftId) -> &RaftReplica {
        &self.members[usize::from(id)].replica
    }
}

/// The voters during one event, with the parts of the cluster that they act on.
pub(super) struct Quorum<'a> {
    now: SimTime,
    voters: &'a mut Voters,
    spec: &'a ClusterSpec,
    config: &'a Config,
    faults: &'a Faults,
    arena: &'a mut Arena,
    brokers: &'a mut Vec<Broker>,
    controller: &'a mut ControllerNode,
    environment: &'a mut Environment,
    observer: &'a mut dyn Observer,
}

impl Cluster {
    pub(super) fn quorum<'a>(&'a mut self, observer: &'a mut dyn Observer) -> Quorum<'a> {
        Quorum {
            now: self.now(),
            voters: &mut self.voters,
            spec: &self.spec,
            config: &self.config,
            faults: &self.faults,
            arena: &mut self.arena,
            brokers: &mut self.brokers,
            controller: &mut self.controller,
            environment: &mut self.environment,
            observer,
        }
    }
}

impl Quorum<'_> {
    /// Starts the members as a healthy quorum at time 0.
    pub(super) fn start_voters(&mut self) {
        let leader = self.voters.term.voter;
        for id in 0..self.voters.members.len() as RaftId {
            self.call_replica(id, |replica, cx| {
                *replica = RaftReplica::caught_up(id, leader, cx);
                replica.poll(cx);
            });
            self.set_member_timer(id);
        }
        if self.voters.exist() {
            self.controller.replicate();
        }
    }

    /// Handles a message that has crossed a link to a voter, in either direction. It waits if its member is blocked.
    #[inline(never)]
    pub(super) fn on_voter_link(&mut self, envelope: Envelope) {
        let link = self.environment.network.link(envelope.connection);
        let broker = link.broker;
        let (client, voter) = match link.peer {
            Peer::Raft(client, voter) => (client, voter),
            Peer::Voter(voter) => (self.voters.channels[broker].member, voter),
            _ => unreachable!("other links have no voter"),
        };
        let (sender, receiver) = if envelope.is_request {
            (client, voter)
        } else {
            (voter, client)
        };

        // Only the Raft thread writes to the disk, and a broker's channels are not a part of its voter.
        let is_raft = matches!(envelope.message.body, Body::Raft(_));
        let member = &self.voters.members[usize::from(receiver)];
        let must_wait = match (is_raft, envelope.is_request) {
            (true, _) => self.is_paused(member) || self.now < member.busy_until,
            (false, true) => self.is_paused(member),
            (false, false) => self.environment.machines[broker].is_paused(),
        };
        if must_wait {
            let backlog = &mut self.voters.member(receiver).backlog;
            // The sender has given up its earlier request.
            if is_raft && envelope.is_request {
                let is_earlier = |older: &Envelope| older.connection == envelope.connection;
                if let Some(position) = backlog.iter().rposition(is_earlier) {
                    backlog.remove(position);
                }
            }
            backlog.push_back(envelope);
            return self.set_member_timer(receiver);
        }

        match envelope.message.body {
            Body::Raft(message) => self.raft(receiver, |replica, cx| {
                replica.on_message(sender, message, cx)
            }),
            _ if envelope.is_request => self.on_voter_request(voter, broker, envelope.message),
            _ => self.on_voter_response(broker, voter, envelope.message),
        }
    }

    /// Handles a [`Scheduled::Raft`], unless an earlier one has replaced it.
    #[inline(never)]
    pub(super) fn on_member_timer(&mut self, id: RaftId) {
        let now = self.now;
        let member = self.voters.member(id);
        if member.timer == now {
            member.timer = SimTime::MAX;
            let has_resumed = member.paused_until.take_if(|until| *until <= now).is_some();
            self.wake_member(id, has_resumed);
        }
    }

    /// Lets a member do all that is due. After a pause it first notices its timeouts, and then reads its messages.
    fn wake_member(&mut self, id: RaftId, has_resumed: bool) {
        let now = self.now;
        let member = &self.voters.members[usize::from(id)];
        let broker = member.broker;
        if !self.is_paused(member) && member.busy_until <= now {
            if member.starts_at.is_some_and(|at| at <= now) {
                self.start_member(id);
            } else if member.replica.next_timeout() <= now
                && (has_resumed || member.backlog.is_empty())
            {
                self.raft(id, RaftReplica::poll);
            }
        }
        if has_resumed {
            self.on_member_resumed(id);
        }

        for _ in 0..self.voters.member(id).backlog.len() {
            if let Some(envelope) = self.voters.member(id).backlog.pop_front() {
                self.on_voter_link(envelope);
            }
        }
        if let Some(broker) = broker {
            self.poll_channels(broker);
        }
        self.set_member_timer(id);
    }

    /// Schedules a member's next [`Scheduled::Raft`], unless an earlier one is due. A broker's pause has its own end.
    fn set_member_timer(&mut self, id: RaftId) {
        let now = self.now;
        let member = &mut self.voters.members[usize::from(id)];
        let mut next = match member.paused_until {
            Some(until) => until,
            None if !member.backlog.is_empty() => member.busy_until,
            None => {
                let starts_at = member.starts_at.unwrap_or(SimTime::MAX);
                member
                    .replica
                    .next_timeout()
                    .min(starts_at)
                    .max(member.busy_until)
            }
        };
        if let Some(broker) = member.broker {
            if self.environment.machines[broker].is_paused() {
                return;
            }
            next = next.min(self.voters.channels[broker].next_timeout());
        }

        if next.max(now) < member.timer {
            member.timer = next.max(now);
            self.environment
                .scheduler
                .schedule(member.timer, Scheduled::Raft(id));
        }
    }

    fn call_controller<T>(
        &mut self,
        handler: impl FnOnce(&mut ControllerNode, &mut Context<'_>) -> T,
    ) -> T {
        let mut cx = ClientContext {
            now: self.now,
            config: self.config,
            brokers: self.brokers,
            arena: self.arena,
            environment: self.environment,
            observer: self.observer,
        };
        cx.report(|monitor, out| monitor.before_controller(self.controller, out));
        cx.call(NodeId::Controller, |cx| handler(self.controller, cx))
    }

    fn is_paused(&self, member: &Member) -> bool {
        let machines = &self.environment.machines;
        member.paused_until.is_some()
            || member
                .broker
                .is_some_and(|broker| machines[broker].is_paused())
    }

    /// Calls a handler of a replica, and follows up on what it has changed.
    fn raft(&mut self, id: RaftId, handler: impl FnOnce(&mut RaftReplica, &mut RaftContext<'_>)) {
        let replica = self.voters.replica(id);
        let was_running = replica.is_running();
        let led_epoch = replica.is_leader().then_some(replica.disk().epoch);
        self.call_replica(id, handler);

        let replica = self.voters.replica(id);
        let has_stopped = was_running && !replica.is_running();
        if led_epoch.is_some() || replica.is_leader() {
            self.follow_leader(id, led_epoch);
        }
        if has_stopped {
            self.on_replica_stopped(id);
        }
        if let Some(broker) = self.voters.member(id).broker {
            self.pass_on_commits(broker);
            if self.voters.channels[broker].lacks_address() {
                self.poll_channels(broker);
            }
        }
        self.set_member_timer(id);
    }

    fn call_replica(
        &mut self,
        id: RaftId,
        handler: impl FnOnce(&mut RaftReplica, &mut RaftContext<'_>),
    ) {
        let now = self.now;
        let member = &mut self.voters.members[usize::from(id)];
        let disk_delay = match member.broker {
            Some(broker) => self.environment.machines[broker].disk_delay,
            None => {
                member.disk_delays.retain(|&(until, _)| now < until);
                member.disk_delays.iter().map(|&(_, extra)| extra).sum()
            }
        };
        let cx = &mut RaftContext {
            now,
            config: &self.voters.config,
            effects: &mut ReplicaEffects {
                id,
                environment: self.environment,
                random: &mut member.random,
                disk_delay,
                is_powered_off: member.is_powered_off,
            },
        };
        handler(&mut member.replica, cx);
        member.busy_until = cx.now;
    }

    /// Returns the replica from which a broker learns the leader and the commits. That is its own, unless a
    /// `controller-failover` pauses that voter without the broker.
    fn replica_for(&self, broker: BrokerIndex) -> &RaftReplica {
        let own = &self.voters.members[usize::from(self.voters.channels[broker].member)];
        match own.paused_until {
            Some(_) => self.voters.replica(self.voters.term.voter),
            None => &own.replica,
        }
    }
}
