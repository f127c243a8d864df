//! Dropped packets, and the times at which TCP sends them again.
//!
//! A cut takes a message when it is due. That message and those behind it then wait for the first
//! retransmission that finds no cut. A new connection has its own timer. The messages of the
//! connection that it replaces arrive just before its own, because Linux keeps sending after `close`.
//!
//! The waits double. A packet that is dropped at time 0 is sent again after about 0.2, 0.4, 0.8, 1.7 and 3.3 s.
//! So a cut of 2 s delays it by 3.3 s. The *SYN*, which is the packet that opens a connection, has its own times.

use std::iter::successors;

use super::{Envelope, FetcherKey, Link, MessageId, Network, Peer};
use crate::engine::{SimDuration, SimTime};
use crate::spec::ClusterSpec;
use isrlab_protocol::controller::BrokerIndex;
use isrlab_protocol::node::{Body, ConnectionId, Generation};
use isrlab_protocol::raft;

/// The first retransmission timeout without the round trip: Linux's minimum of 200 ms, and 9 ms
/// that we fitted to its late timers.
const TIMEOUT_MIN: SimDuration = SimDuration::from_millis(209);
/// The default of `net.ipv4.tcp_rto_max_ms`.
const TIMEOUT_MAX: SimDuration = SimDuration::from_secs(120);
/// When Linux sends the SYN of a new connection, with the defaults from 6.5 on.
const SYN_SECONDS: [u64; 11] = [0, 1, 2, 3, 4, 5, 7, 11, 19, 35, 67];
/// When Linux gives up an attempt to connect.
const CONNECT_TIMEOUT: SimDuration = SimDuration::from_secs(131);
/// The mean wait of a ZooKeeper client before it connects again.
const ZOOKEEPER_BACKOFF: SimDuration = SimDuration::from_millis(1_500);
/// Attempts are computed at most this far ahead, because a cut may last for much longer than its run.
const LOOKAHEAD: SimDuration = SimDuration::from_secs(3_600);

/// The messages of a link that share a retransmission timer. The link to the controller stands for
/// three connections. Each has one request in flight, so both of its directions share a timer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Channel {
    Requests,
    Responses,
    /// Registrations and heartbeats, or the session with ZooKeeper.
    Session,
    AlterPartition,
    Metadata,
}

impl Channel {
    fn of(envelope: &Envelope, link: &Link) -> Self {
        match (link.peer, &envelope.message.body) {
            (Peer::Controller, Body::FetchMetadata(_) | Body::MetadataUpdate(_) | Body::Lost) => {
                Self::Metadata
            }
            (Peer::Raft(..), _) => Self::Metadata,
            (
                Peer::Controller | Peer::Voter(_),
                Body::AlterPartition { .. } | Body::AlterPartitionResponse { .. },
            ) => Self::AlterPartition,
            (Peer::Controller | Peer::Voter(_), _) => Self::Session,
            _ if envelope.is_request => Self::Requests,
            _ => Self::Responses,
        }
    }
}

/// The kind of a dropped packet, which decides when it is sent again.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Packet {
    /// The packet opens a connection.
    Syn,
    /// The packet belongs to an open connection.
    Data,
}

/// Returns the first time after `now` at which a SYN is sent again that was dropped at `since`.
pub(crate) fn next_syn(since: SimTime, now: SimTime) -> SimTime {
    let backoff = Backoff {
        since,
        round_trip: SimDuration::ZERO,
        connects_at: since,
        setup_timeout: CONNECT_TIMEOUT,
        setup_timeout_max: CONNECT_TIMEOUT,
    };
    backoff.first_attempt_from(now + SimDuration::from_nanos(1))
}

/// When a sender tries again while nothing gets through.
#[derive(Clone, Copy, Debug)]
struct Backoff {
    /// The time of the first packet without an acknowledgement.
    since: SimTime,
    round_trip: SimDuration,
    /// When the sender gives up the old connection, and tries to open a new one.
    connects_at: SimTime,
    /// The limit of the first attempt to connect. It doubles with each attempt, up to `setup_timeout_max`.
    setup_timeout: SimDuration,
    setup_timeout_max: SimDuration,
}

impl Backoff {
    /// Returns the first attempt after `since` that is not before `time`.
    fn first_attempt_from(self, time: SimTime) -> SimTime {
        let first = self.since + TIMEOUT_MIN + self.round_trip;
        let retransmissions = successors(Some(first), |&at| {
            // Each wait is as long as all earlier ones together.
            Some(at + (at - self.since).min(TIMEOUT_MAX))
        });

        // Each attempt to connect repeats its SYN until its timeout. The next attempt then starts.
        let timeout = self.setup_timeout.max(TIMEOUT_MIN);
        let timeout_max = self.setup_timeout_max.max(TIMEOUT_MIN);
        let connects = successors(Some((self.connects_at, timeout)), |&(at, timeout)| {
            Some((at + timeout, (timeout * 2).min(timeout_max)))
        });
        let syns = connects.flat_map(|(at, timeout)| {
            let delays = SYN_SECONDS.map(SimDuration::from_secs).into_iter();
            delays
                .filter(move |&delay| delay < timeout)
                .map(move |delay| at + delay)
        });

        retransmissions
            .take_while(|&at| at < self.connects_at)
            .chain(syns)
            .find(|&at| at >= time && at > self.since)
            .expect("the attempts never end")
    }
}

/// A channel that waits for an acknowledgement.
#[derive(Clone, Debug)]
pub(super) struct Unacknowledged {
    generation: Generation,
    backoff: Backoff,
    retransmits_at: SimTime,
    /// The messages that wait for the retransmission, in order.
    messages: Vec<MessageId>,
}

impl Unacknowledged {
    /// Whether messages of this connection wait. Those of a closed connection delay nothing.
    pub(super) fn holds_messages_of(&self, generation: Generation) -> bool {
        self.generation == generation && !self.messages.is_empty()
    }
}

/// The timeouts that replace a silent connection to the controller or to ZooKeeper. Clients and
/// fetchers replace their connections themselves.
#[derive(Clone, Copy, Debug)]
pub(super) struct ControllerTimeouts {
    has_zookeeper: bool,
    session: SimDuration,
    metadata: SimDuration,
}

impl ControllerTimeouts {
    pub(super) fn new(spec: &ClusterSpec) -> Self {
        let settings = &spec.replication;
        let has_zookeeper = spec.profile.controller.has_zookeeper();
        let (session, metadata) = if has_zookeeper {
            let ping = settings.session_timeout(&spec.profile) / 3;
            (ping + ZOOKEEPER_BACKOFF, settings.request_timeout)
        } else if spec.profile.retries_at_heartbeat_interval {
            // One interval is the timeout, and one is the wait for the next heartbeat.
            let session = settings.broker_heartbeat_interval * 2;
            (session, raft::REQUEST_TIMEOUT)
        } else {
            (settings.broker_session_timeout / 2, raft::REQUEST_TIMEOUT)
        };
        ControllerTimeouts {
            has_zookeeper,
            session,
            metadata,
        }
    }
}

impl Link {
    /// The end of the latest fault that drops its packets. TCP needs both directions.
    fn drops_until(&self) -> SimTime {
        let [requests, responses] = &self.directions;
        requests.drops_until.max(responses.drops_until)
    }

    pub(crate) fn drops_packets(&self, now: SimTime) -> bool {
        now < self.drops_until()
    }

    /// Drops the packets of one direction from `start` to `end`.
    pub(super) fn drop_packets(&mut self, direction: usize, start: SimTime, end: SimTime) {
        if self.drops_until() < start {
            self.drops_since = start;
        }
        let until = &mut self.directions[direction].drops_until;
        *until = end.max(*until);
    }
}

impl Network {
    /// Whether [`Self::drops`] can delay any message. Without faults, this quick test saves that call.
    #[inline]
    pub(crate) fn may_drop(&self) -> bool {
        !(self.faults.is_empty() && self.unacknowledged.is_empty())
    }

    /// Returns the backoff after a packet is dropped at `now`.
    fn backoff(&self, link: &Link, channel: Channel, packet: Packet, now: SimTime) -> Backoff {
        let settings = &self.settings;
        let timeouts = self.controller_timeouts;
        let is_syn = packet == Packet::Syn;

        // A KRaft broker polls for metadata all the time. Only the polls with new records are messages.
        let polls = channel == Channel::Metadata
            && link.peer == Peer::Controller
            && !timeouts.has_zookeeper
            && !is_syn;
        let since = if polls { link.drops_since } else { now };

        let (setup_timeout, setup_timeout_max) = match channel {
            Channel::Requests | Channel::Responses => (CONNECT_TIMEOUT, CONNECT_TIMEOUT),
            Channel::Session if timeouts.has_zookeeper => (
                settings.zookeeper_session_timeout,
                settings.zookeeper_session_timeout,
            ),
            _ => (settings.setup_timeout, settings.setup_timeout_max),
        };

        // Only a direction with records has a window, which stores the round trip. Links to the controller have none.
        Backoff {
            since,
            round_trip: link
                .directions
                .iter()
                .flat_map(|direction| &direction.window)
                .next()
                .map_or(SimDuration::ZERO, |window| window.round_trip),
            connects_at: match channel {
                _ if is_syn => since,
                // Clients and fetchers replace their connections themselves.
                Channel::Requests | Channel::Responses => SimTime::MAX,
                Channel::Session => since + timeouts.session,
                Channel::AlterPartition => since + settings.controller_socket_timeout,
                Channel::Metadata => since + timeouts.metadata,
            },
            setup_timeout,
            setup_timeout_max,
        }
    }

    /// Returns until when a channel is cut because its broker cannot reach the controller's host. ZooKeeper is elsewhere.
    fn host_cut_until(&self, link: &Link, channel: Channel) -> SimTime {
        if link.peer == Peer::Controller && channel != Channel::Session {
            self.cut_from_host(link.broker)
        } else {
            SimTime::ZERO
        }
    }

    /// Offers a message that is due at `now` to the cuts, and returns whether it must wait. Passes
    /// the next call of [`Self::retransmit`] to `schedule`, unless an earlier one covers it.
    pub(crate) fn drops(
        &mut self,
        id: MessageId,
        now: SimTime,
        schedule: impl FnOnce(SimTime, ConnectionId, Channel),
    ) -> bool {
        let envelope = self.peek(id);
        let connection = envelope.connection;
        let generation = envelope.message.generation;
        let link = self.link(connection);
        let channel = Channel::of(envelope, link);
        let lacks_host = self.host.is_some() && now < self.host_cut_until(link, channel);
        let is_cut = lacks_host || link.drops_packets(now);
        let is_raft = matches!(link.peer, Peer::Raft(..));
        let running_timer = self.unacknowledged.get(&(connection, channel));

        let is_affected = is_cut || running_timer.is_some();
        if !is_affected || self.is_lost(envelope) {
            return false;
        }

        let is_dropped = lacks_host || now < link.directions[envelope.direction()].drops_until;
        let body = &envelope.message.body;
        // A broker with a new session asks for a snapshot, and so names no offset. A ZooKeeper controller opens
        // another connection to it.
        let is_new_session = matches!(body, Body::FetchMetadata(None));
        let is_syn = is_new_session
            || matches!(body, Body::Connect | Body::Connected | Body::Register(_))
            || link.connecting == Some(generation);

        // The first affected message of a connection starts its timer.
        if is_new_session || running_timer.is_none_or(|state| generation.is_after(state.generation))
        {
            let packet = if is_syn { Packet::Syn } else { Packet::Data };
            let backoff = self.backoff(link, channel, packet, now);
            let retransmits_at = if is_cut {
                backoff.first_attempt_from(now)
            } else {
                now
            };
            schedule(retransmits_at, connection, channel);

            let replaced = self.unacknowledged.remove(&(connection, channel));
            let state = Unacknowledged {
                generation,
                backoff,
                retransmits_at,
                messages: replaced.map_or(Vec::new(), |old| old.messages),
            };
            self.unacknowledged.insert((connection, channel), state);
            self.links[connection].connecting = None;
        }

        let state = self.unacknowledged.get_mut(&(connection, channel));
        let state = state.expect("it was found or added");
        // If only its acknowledgements are dropped, a sender goes on until its second timeout.
        let has_stopped = now > state.backoff.since + TIMEOUT_MIN * 2;
        let waits = is_dropped || is_syn || has_stopped || !state.messages.is_empty();
        if waits {
            // A replica has given up its earlier request, and would ignore the response.
            let replaced = state.messages.pop_if(|_| is_raft);
            state.messages.push(id);
            drop(replaced.map(|old| self.take(old)));
        }
        waits
    }

    /// Returns the messages that a retransmission delivers at `now`, in order. Returns `None` if its
    /// connection was replaced, or if it is dropped too; `schedule` then gets the time of the next.
    pub(crate) fn retransmit(
        &mut self,
        connection: ConnectionId,
        channel: Channel,
        now: SimTime,
        schedule: impl FnOnce(SimTime),
    ) -> Option<Vec<MessageId>> {
        let link = &self.links[connection];
        let end = link.drops_until().max(self.host_cut_until(link, channel));
        let state = self.unacknowledged.get_mut(&(connection, channel));
        // Timers are not cancelled. One whose time no longer matches is out of date.
        let state = state.filter(|waiting| waiting.retransmits_at == now)?;

        if now < end {
            state.retransmits_at = state.backoff.first_attempt_from(end.min(now + LOOKAHEAD));
            schedule(state.retransmits_at);
            return None;
        }
        Some(self.unacknowledged.remove(&(connection, channel))?.messages)
    }

    /// Moves the retransmissions of some links to `now`, and returns their channels. A session with ZooKeeper keeps
    /// its time, because it does not move with the controller.
    pub(crate) fn advance_retransmissions(
        &mut self,
        now: SimTime,
        is_wanted: impl Fn(ConnectionId) -> bool,
    ) -> Vec<(ConnectionId, Channel)> {
        let mut advanced = Vec::new();
        for (&(connection, channel), state) in &mut self.unacknowledged {
            let is_zookeeper =
                channel == Channel::Session && self.controller_timeouts.has_zookeeper;
            if is_wanted(connection) && !is_zookeeper {
                state.retransmits_at = now;
                advanced.push((connection, channel));
            }
        }
        advanced
    }

    /// Starts a blocking call: a fetcher connects, or a leader writes to ZooKeeper. Returns when
    /// the current faults let it through, or when to ask again; `None` if it passes now.
    pub(crate) fn start_blocking_call(
        &mut self,
        connection: ConnectionId,
        now: SimTime,
    ) -> Option<SimTime> {
        let link = &mut self.links[connection];
        let is_fetcher = link.peer != Peer::Controller;
        let end = link.drops_until();
        // During a cut, `drops` must treat the first request of this connection as its SYN.
        link.connecting = (is_fetcher && now < end).then_some(link.generation);

        let link = self.link(connection);
        // A write to ZooKeeper shares the timer of its session, if that already waits. Otherwise a cut starts a timer.
        let backoff = match self.unacknowledged.get(&(connection, Channel::Session)) {
            Some(session) => Some(session.backoff),
            None if end <= now => None,
            None if is_fetcher => Some(self.backoff(link, Channel::Requests, Packet::Syn, now)),
            None => Some(self.backoff(link, Channel::Session, Packet::Data, now)),
        };

        let next_attempt = match backoff {
            Some(backoff) => backoff.first_attempt_from(end.clamp(now, now + LOOKAHEAD)),
            None => now,
        };
        let passes_at = next_attempt.max(link.stalled_until());
        (passes_at > now).then_some(passes_at)
    }

    fn awaits_retransmission(&self, connection: ConnectionId) -> bool {
        [Channel::Requests, Channel::Responses]
            .into_iter()
            .any(|channel| self.unacknowledged.contains_key(&(connection, channel)))
    }

    /// Whether the connection of a follower's fetcher with this number waits for a retransmission.
    pub(crate) fn fetcher_retransmits(
        &self,
        follower: BrokerIndex,
        leader: BrokerIndex,
        number: u32,
    ) -> bool {
        let connection = self.fetchers.get(&FetcherKey {
            follower,
            leader,
            number,
        });
        connection.is_some_and(|&link| self.awaits_retransmission(link))
    }

    /// Whether the connection between a client and a broker waits for a retransmission.
    pub(crate) fn client_retransmits(&self, broker: BrokerIndex, client: usize) -> bool {
        let first = self.first_link(client);
        self.awaits_retransmission(ConnectionId(first.0 + u32::from(broker.0)))
    }
}
