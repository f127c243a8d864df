//! The connections on which a broker sends its requests to a voter (`NodeToControllerRequestThread`).
//!
//! A broker has one *channel* for each kind of request. A channel keeps the address of one voter until a request to it
//! fails, even if the broker has long learned of the next leader. It then asks the broker's replica immediately, and
//! keeps that answer too. A voter that runs or has stopped refuses a request, but one that is paused, cut off or without
//! power lets it time out.
//!
//! Heartbeats find that out within seconds. But the channel for AlterPartition is idle while no ISR changes, so the
//! next change can wait for 30 s, any time after the failover.

use super::Quorum;
use crate::engine::{SimDuration, SimTime};
use crate::hardware::network::{Envelope, next_syn};
use isrlab_protocol::controller::BrokerIndex;
use isrlab_protocol::controller::kraft::ControllerError;
use isrlab_protocol::node::{Body, ConnectionId, ControllerChannel, Message};
use isrlab_protocol::raft::RaftId;

/// A controller closes a connection after this time without a request (the default of `connections.max.idle.ms`).
const IDLE_TIME_MAX: SimDuration = SimDuration::from_secs(600);
/// The wait before a channel connects to the same voter again.
const RECONNECT_BACKOFF: SimDuration = SimDuration::from_millis(50);

/// The channels of one broker.
#[derive(Clone)]
pub(super) struct Channels {
    /// The broker's own replica.
    pub member: RaftId,
    /// Indexed by [`ControllerChannel`].
    all: [Channel; 3],
    /// The old voter for which an ISR change waits, according to the latest event.
    pub reported_wait: Option<RaftId>,
}

#[derive(Clone, Default)]
struct Channel {
    /// The voter to which it sends; `None` until the replica knows a leader.
    address: Option<RaftId>,
    /// Until when its connection stays open. A run begins with idle channels.
    open_until: SimTime,
    request: Option<Pending>,
}

/// A request without a response.
#[derive(Clone)]
struct Pending {
    message: Message,
    /// When the channel next tries to send it; `None` once it is sent.
    sends_at: Option<SimTime>,
    /// When the channel began to open a connection whose packets are dropped.
    connects_since: Option<SimTime>,
    times_out_at: SimTime,
}

impl Channels {
    /// Returns channels that have the address of `leader`.
    pub(super) fn new(leader: RaftId) -> Self {
        let channel = |_| Channel {
            address: Some(leader),
            ..Channel::default()
        };
        Channels {
            member: 0,
            all: std::array::from_fn(channel),
            reported_wait: None,
        }
    }

    /// Forgets the addresses and requests of a process that has ended.
    pub(super) fn close(&mut self) {
        self.all = Default::default();
    }

    pub(super) fn lacks_address(&self) -> bool {
        self.all.iter().any(|channel| channel.address.is_none())
    }

    /// Returns the voter from which an ISR change expects its response.
    pub(super) fn voter_of_isr_change(&self) -> Option<RaftId> {
        let channel = &self.all[ControllerChannel::AlterPartition as usize];
        channel.request.as_ref().and(channel.address)
    }

    pub(super) fn next_timeout(&self) -> SimTime {
        let mut next = SimTime::MAX;
        for channel in &self.all {
            if let Some(request) = &channel.request {
                let sends_at = channel.address.and(request.sends_at);
                next = next
                    .min(request.times_out_at)
                    .min(sends_at.unwrap_or(SimTime::MAX));
            }
        }
        next
    }
}

impl Channel {
    /// Closes the connection, and takes the address of `leader`. The request is sent again.
    fn disconnect(&mut self, leader: Option<RaftId>, now: SimTime) {
        let is_same = std::mem::replace(&mut self.address, leader) == leader;
        self.open_until = SimTime::ZERO;
        if let Some(request) = &mut self.request {
            request.sends_at = Some(if is_same {
                now + RECONNECT_BACKOFF
            } else {
                now
            });
            request.connects_since = None;
        }
    }
}

impl Quorum<'_> {
    /// Takes a request from a broker's process. One that replaces a request means that the latter has timed out.
    pub(crate) fn send_to_voter(&mut self, broker: BrokerIndex, message: Message) {
        let (kind, _) = message
            .body
            .controller_call()
            .expect("a request to the controller");
        if message.generation != self.brokers[broker].incarnation() {
            return;
        }

        let now = self.now;
        let leader = self.leader_for(broker);
        let request = Pending {
            message,
            sends_at: Some(now),
            connects_since: None,
            times_out_at: match kind {
                ControllerChannel::Lifecycle => now + self.config.heartbeat_timeout(),
                // The broker repeats this request itself.
                ControllerChannel::AlterPartition => SimTime::MAX,
                ControllerChannel::Directories => {
                    now + self.config.settings.controller_socket_timeout
                }
            },
        };
        let channel = &mut self.voters.channels[broker].all[kind as usize];
        if channel.request.replace(request).is_some() {
            channel.disconnect(leader, now);
        }
        self.poll_channels(broker);
        self.set_member_timer(self.voters.channels[broker].member);
    }

    /// Passes a voter's response to its broker, or sends a refused request again.
    pub(super) fn on_voter_response(
        &mut self,
        broker: BrokerIndex,
        voter: RaftId,
        response: Message,
    ) {
        let now = self.now;
        let leader = self.leader_for(broker);
        let call = response
            .body
            .controller_call()
            .expect("a response of the controller");
        let channel = &mut self.voters.channels[broker].all[call.0 as usize];
        let is_awaited = channel.address == Some(voter)
            && channel.request.as_ref().is_some_and(|request| {
                request.sends_at.is_none() && request.message.is_same_call(&response)
            });

        match response.body {
            Body::NotController(_) if is_awaited => channel.disconnect(leader, now),
            _ if is_awaited => {
                channel.request = None;
                self.pass_to_broker(broker, response);
            }
            // The broker decides whether a late handshake counts.
            Body::ApiVersionsResponse(_) => self.pass_to_broker(broker, response),
            _ => {}
        }
        self.poll_channels(broker);
        self.set_member_timer(self.voters.channels[broker].member);
    }

    /// Looks up the missing addresses, ends the requests that have timed out, and sends those that are due.
    pub(super) fn poll_channels(&mut self, broker: BrokerIndex) {
        let now = self.now;
        let channels = &self.voters.channels[broker];
        let has_work = channels.lacks_address() || channels.next_timeout() <= now;
        if has_work && !self.environment.machines[broker].is_paused() {
            let leader = self.leader_for(broker);
            for index in 0..channels.all.len() {
                let channel = &mut self.voters.channels[broker].all[index];
                channel.address = channel.address.or(leader);
                if let Some(expired) = channel
                    .request
                    .take_if(|request| request.times_out_at <= now)
                {
                    channel.disconnect(leader, now);
                    self.fail_request(broker, expired.message);
                }
                self.send_pending(broker, index, leader);
            }
        }
        self.report_wait(broker);
    }

    /// Sends the request of a channel if it is due, and a connection is open or can be opened.
    fn send_pending(&mut self, broker: BrokerIndex, index: usize, leader: Option<RaftId>) {
        let now = self.now;
        let channel = &mut self.voters.channels[broker].all[index];
        let (Some(voter), Some(request)) = (channel.address, &mut channel.request) else {
            return;
        };
        if request.sends_at.is_none_or(|at| now < at) {
            return;
        }

        // The machine of a paused voter accepts a connection.
        let (environment, config) = (&mut *self.environment, self.config);
        let link = environment.network.voter_link(broker, voter);
        if channel.open_until <= now {
            let is_powered_off = self.voters.members[usize::from(voter)].is_powered_off;
            if is_powered_off || environment.network.link(link).drops_packets(now) {
                let since = *request.connects_since.get_or_insert(now);
                let gives_up_at = since + config.settings.setup_timeout;
                request.sends_at = Some(next_syn(since, now).min(gives_up_at));
                if gives_up_at <= now {
                    channel.disconnect(leader, now);
                }
                return;
            }
            // The new connection does not wait for the retransmissions of the old one.
            environment.retransmit_now(|connection| connection == link);
        }

        request.sends_at = None;
        channel.open_until = now + IDLE_TIME_MAX;
        environment.send(
            Envelope::request(link, request.message.clone()),
            now,
            self.observer,
        );
    }

    /// Tells a broker that its request has timed out. It has its own timer for heartbeats.
    fn fail_request(&mut self, broker: BrokerIndex, request: Message) {
        let error = ControllerError::NotController;
        let body = match request.body {
            Body::Register(_) => Body::RegisterResponse(Err(error)),
            Body::AssignReplicasToDirs(assignment) => Body::AssignReplicasToDirsResponse {
                partitions: assignment.partitions,
                response: Err(error),
            },
            _ => return,
        };
        self.pass_to_broker(broker, Message { body, ..request });
    }

    fn pass_to_broker(&mut self, broker: BrokerIndex, response: Message) {
        let envelope = Envelope::response(ConnectionId::to_controller(broker), response);
        self.environment.send(envelope, self.now, self.observer);
    }

    /// Returns the leader that a broker's process knows.
    fn leader_for(&self, broker: BrokerIndex) -> Option<RaftId> {
        let replica = self.replica_for(broker);
        let has_process =
            self.brokers[broker].is_running() && (replica.is_running() || replica.has_failed());
        replica.disk().leader.filter(|_| has_process)
    }
}
