//! The links between nodes, the messages in flight, and the faults of the network.
//!
//! A [`Link`] joins one client and one server. To send a message, the simulator calls [`Network::store`], and then
//! [`Network::arrival`] for the arrival time. [`Network::take`] removes the message on delivery.
//!
//! - [`direction`] has the latency, the bandwidth and the TCP window of a single connection.
//! - [`transfer`] and [`flows`] share network cards, disks and links between racks among connections.
//! - [`tcp`] retransmits the messages that a fault has dropped.
//! - [`hold`] delays single messages.
//! - [`obstacle`] tells where the messages of a connection are.
//! - [`controller`] has the links to the controller and to voters.
//!
//! # Simplifications
//!
//! - Socket buffers ignore `net.core.rmem_max` and `wmem_max`.
//! - Closing a connection takes no time unless its broker was killed, and most connections of brokers need no
//!   handshake. Connection setup timeouts have no jitter. Towards the controller, they apply only to dropped packets.
//! - The requests of a replaced connection arrive no later than those of the next one. Real ones can arrive later, or
//!   never.

mod controller;
mod direction;
mod flows;
mod hold;
mod obstacle;
mod tcp;
mod transfer;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::mem::ManuallyDrop;

use direction::{Direction, RandomDelay, RandomDelayKind, SocketBuffer, Window};
use hold::Hold;
pub(crate) use hold::HoldOutcome;
pub(crate) use obstacle::Obstacle;
pub(crate) use tcp::{Channel, next_syn};
use tcp::{ControllerTimeouts, Unacknowledged};
use transfer::{Host, Route, Transfers};

use crate::engine::sampler::Sampler;
use crate::engine::{Distribution, SimDuration, SimTime, Streams};
use crate::event::SentMessage;
use crate::spec::{
    BrokerSpec, ClientHost, ClusterSpec, Impairment, LinkSet, LinkSpec, LinksSpec, Node, RackLink,
    ReplicationSettings, ShareGroupSpec, Target,
};
use isrlab_protocol::controller::BrokerIndex;
use isrlab_protocol::node::{Body, ConnectionId, Generation, Message};
use isrlab_protocol::raft::RaftId;

/// The index of a link's direction from the client to the server.
const REQUESTS: usize = 0;
/// The index of a link's direction from the server to the client.
const RESPONSES: usize = 1;

/// The node at the other end of a broker's link.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Peer {
    /// The follower's broker, and the index of this replica fetcher among all fetchers of the cluster.
    Fetcher(BrokerIndex, u32),
    Producer(u32),
    Consumer(u32),
    /// The index of a share group, and the number of a member in that group, counted from 1.
    Member(u16, u16),
    /// On this link the broker is the client. With voters it lies within the broker's process.
    Controller,
    /// The voter to which the broker sends its requests for the controller.
    Voter(RaftId),
    /// A member of the quorum, and the voter to which it sends Raft's requests. This link has no broker of its own.
    Raft(RaftId, RaftId),
}

/// The path between a broker and one peer, with the state of both directions.
///
/// A link lasts for the rest of the run, and its index is a [`ConnectionId`]. Successive TCP connections on the same
/// link have different [`Generation`]s.
#[derive(Clone, Debug)]
pub(crate) struct Link {
    pub peer: Peer,
    pub broker: BrokerIndex,
    /// The timing of each direction, indexed by [`REQUESTS`] and [`RESPONSES`].
    directions: [Direction; 2],
    /// The network cards, disks and links between racks that each direction shares with other links; `None` if the
    /// direction shares nothing.
    routes: [Option<Box<Route>>; 2],
    /// For a replica fetcher: its current connection, and whether that connection was reset. Producers and consumers
    /// track their connections themselves.
    generation: Generation,
    is_reset: bool,
    /// The connection that a fetcher is opening while a fault blocks the link. Its first request stands for the TCP
    /// SYN.
    connecting: Option<Generation>,
    /// When a fault last began to drop this link's packets.
    drops_since: SimTime,
    /// The remaining arrival times of fetches, if the scenario fixes them.
    fetch_script: Option<VecDeque<SimTime>>,
    /// Client and server, as faults name them.
    pub ends: Box<[Node; 2]>,
    /// Which faults of its ends affect it.
    exposure: Exposure,
    /// The client's name, from which the link's random streams are derived.
    actor: Box<str>,
}

/// A message, with the link and the direction in which it travels.
#[derive(Clone, Debug)]
pub(crate) struct Envelope {
    pub connection: ConnectionId,
    pub is_request: bool,
    pub message: Message,
}

impl Envelope {
    #[inline(always)]
    pub(crate) fn request(connection: ConnectionId, message: Message) -> Self {
        Self {
            connection,
            is_request: true,
            message,
        }
    }

    #[inline(always)]
    pub(crate) fn response(connection: ConnectionId, message: Message) -> Self {
        Self {
            connection,
            is_request: false,
            message,
        }
    }

    #[inline(always)]
    fn direction(&self) -> usize {
        if self.is_request { REQUESTS } else { RESPONSES }
    }
}

/// The placeholder that is stored for an unused [`MessageId`]. Its `connection` matches no link.
const UNUSED: Envelope = Envelope {
    connection: ConnectionId(u32::MAX),
    is_request: false,
    message: Message {
        generation: Generation(0),
        body: Body::Lost,
    },
};

/// Identifies a message in flight. Numbers are reused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct MessageId(pub u32);

/// The end of a link that sends requests to a broker.
struct Client {
    peer: Peer,
    end: Node,
    /// The client's name, from which its random streams are derived.
    actor: String,
    host: Host,
    /// The client's socket buffer for records.
    buffer: SocketBuffer,
}

/// Identifies one of the `num.replica.fetchers` fetchers with which a broker replicates from one other broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct FetcherKey {
    follower: BrokerIndex,
    leader: BrokerIndex,
    number: u32,
}

/// The network faults that affect a link, if they include its ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Exposure {
    All,
    /// A link within a process is affected only by a network partition that names the controller.
    Partitions,
    /// The faults of a broker's connections leave out those to the controller.
    ToController,
    /// Raft's link between two voters is also a connection of their brokers.
    BetweenVoters,
}

/// A network fault that has started and not yet ended.
#[derive(Clone, Debug)]
pub(crate) struct ActiveFault {
    pub name: String,
    pub links: LinkSet,
    pub how: Impairment,
    pub start: SimTime,
    pub end: SimTime,
    /// Whether the fault affected a link when it started.
    had_links: bool,
}

impl ActiveFault {
    fn affects(&self, ends: &[Node; 2]) -> bool {
        self.links.directions(ends.each_ref()).contains(&true)
    }

    /// Whether this fault is a network partition that blocks either direction between two nodes.
    fn separates(&self, one: &Node, other: &Node) -> bool {
        one != other
            && self.how.is_cut()
            && matches!(self.links, LinkSet::Between { .. })
            && self.affects(&[one.clone(), other.clone()])
    }
}

/// All links of a cluster, and the messages on them.
#[derive(Clone, Debug)]
pub(crate) struct Network {
    links: Vec<Link>,
    /// The link of each fetcher that has ever connected.
    fetchers: BTreeMap<FetcherKey, ConnectionId>,
    /// The messages, indexed by [`MessageId`]. `free_ids` lists the entries that are [`UNUSED`].
    in_flight: Vec<Envelope>,
    free_ids: Vec<MessageId>,
    faults: Vec<ActiveFault>,
    /// The name and end time of each fault that affected no link when it started, but later affected a new fetcher's
    /// link.
    late_faults: BTreeSet<(String, SimTime)>,
    holds: Vec<Hold>,
    /// The channels that wait for a retransmission.
    unacknowledged: BTreeMap<(ConnectionId, Channel), Unacknowledged>,
    controller_timeouts: ControllerTimeouts,
    /// The number of voters, and the first link to one.
    voters: u32,
    first_voter_link: u32,
    /// With ZooKeeper: the broker in which the controller runs.
    host: Option<Node>,
    transfers: Transfers,
    settings: ReplicationSettings,
    spec: LinksSpec,
    brokers: Vec<BrokerSpec>,
    streams: Streams,
}

impl Network {
    /// Links each broker to the controller. Then each producer and each consumer gets a link to
    /// every broker.
    pub(crate) fn new(spec: &ClusterSpec, streams: Streams) -> Self {
        let mut network = Network {
            links: Vec::new(),
            fetchers: BTreeMap::new(),
            in_flight: Vec::new(),
            free_ids: Vec::new(),
            faults: Vec::new(),
            late_faults: BTreeSet::new(),
            holds: Vec::new(),
            unacknowledged: BTreeMap::new(),
            controller_timeouts: ControllerTimeouts::new(spec),
            voters: spec.quorum.voters.len() as u32,
            first_voter_link: 0,
            host: None,
            transfers: Transfers::new(spec),
            settings: spec.replication,
            spec: spec.links.clone(),
            brokers: spec.brokers.clone(),
            streams,
        };

        // `first_link` and `ConnectionId::to_controller` rely on this order.
        network.add_controller_links(spec);
        network.add_producers(spec);
        network.add_consumers(spec);
        network.add_voter_links(spec);
        network
    }

    fn add_producers(&mut self, spec: &ClusterSpec) {
        for (index, producer) in (0..).zip(&spec.producers) {
            let setting = if producer.settings.rules.is_librdkafka {
                "librdkafka's socket.send.buffer.bytes"
            } else {
                "send.buffer.bytes"
            };

            let peer = Peer::Producer(index);
            let client = Client {
                peer,
                end: Node::Client(producer.name.clone()),
                actor: format!("producer {}", producer.name),
                host: self
                    .transfers
                    .add_client(peer, &producer.name, &producer.host),
                buffer: SocketBuffer {
                    bytes: producer.settings.send_buffer,
                    setting,
                },
            };
            self.link_to_all_brokers(&client);
        }
    }

    fn add_consumers(&mut self, spec: &ClusterSpec) {
        for (index, consumer) in (0..).zip(&spec.consumers) {
            let peer = Peer::Consumer(index);
            let client = Client {
                peer,
                end: Node::Client(consumer.name.clone()),
                actor: format!("consumer {}", consumer.name),
                host: self
                    .transfers
                    .add_client(peer, &consumer.name, &consumer.host),
                buffer: SocketBuffer {
                    bytes: consumer.client.consumer.receive_buffer,
                    setting: "receive.buffer.bytes",
                },
            };
            self.link_to_all_brokers(&client);
        }
    }

    /// Links a member of a share group to every broker, and returns the first link.
    pub(crate) fn add_member(
        &mut self,
        peer: Peer,
        id: u16,
        group: &ShareGroupSpec,
    ) -> ConnectionId {
        let client = Client {
            peer,
            end: Node::Client(group.name.clone()),
            actor: format!("member {id} of {}", group.name),
            host: Host::default(),
            buffer: SocketBuffer {
                bytes: group.client.consumer.receive_buffer,
                setting: "receive.buffer.bytes",
            },
        };
        let first = ConnectionId(self.links.len() as u32);
        self.link_to_all_brokers(&client);
        first
    }

    fn link_to_all_brokers(&mut self, client: &Client) {
        for broker in 0..self.brokers.len() as u16 {
            self.add_client_link(client, BrokerIndex(broker));
        }
    }

    /// Returns the settings of a client's link to a broker. For a replica fetcher, adds jitter to the request latency.
    fn link_spec(&self, client: &Client, broker_id: i32, rack_link: Option<&RackLink>) -> LinkSpec {
        let is_fetcher = matches!(client.peer, Peer::Fetcher(..));
        let mut spec = self.spec.between(&client.end, broker_id, rack_link);

        // `fetch.jitter.percent` varies only a latency that is not random already.
        if is_fetcher && let Distribution::Constant(latency) = spec.request_latency {
            spec.request_latency =
                Distribution::around(latency, self.settings.fetch_jitter_percent);
        }
        spec
    }

    /// Adds the link from a client or a fetcher to a broker.
    fn add_client_link(&mut self, client: &Client, broker: BrokerIndex) -> &mut Link {
        let id = self.brokers[broker].id;
        let server = self.transfers.brokers[broker].clone();
        let rack_link = self
            .spec
            .rack_link(client.host.rack.as_ref(), server.rack.as_ref());
        let spec = self.link_spec(client, id, rack_link);

        let capacity = rack_link.and_then(|link| link.capacity);
        let routes = [
            self.transfers.route(&client.host, &server, capacity),
            self.transfers.route(&server, &client.host, capacity),
        ];

        // Only the direction that carries records is limited by a TCP window.
        let direction = match client.peer {
            Peer::Producer(_) => REQUESTS,
            _ => RESPONSES,
        };
        let server_buffer = if direction == REQUESTS {
            SocketBuffer {
                bytes: self.settings.socket_receive_buffer,
                setting: "socket.receive.buffer.bytes",
            }
        } else {
            SocketBuffer {
                bytes: self.settings.socket_send_buffer,
                setting: "socket.send.buffer.bytes",
            }
        };
        let round_trip = spec.request_latency.mean() + spec.response_latency.mean();
        let window = Window::new([client.buffer, server_buffer], round_trip);

        let ends = [client.end.clone(), Node::Broker(id)];
        let link = self.add_link(client.peer, broker, ends, spec, &client.actor);
        link.directions[direction].window = Some(window);
        link.routes = routes;
        link
    }

    /// Adds a link without a TCP window or shared resources. `actor` names the random streams of its latencies.
    fn add_link(
        &mut self,
        peer: Peer,
        broker: BrokerIndex,
        ends: [Node; 2],
        spec: LinkSpec,
        actor: &str,
    ) -> &mut Link {
        let [_, server] = &ends;
        let direction = |latency: Distribution, purpose: String| {
            let sampler = Sampler::new(latency, &self.streams, actor, &purpose);
            Direction::new(sampler, spec.bandwidth)
        };
        let directions = [
            direction(spec.request_latency, format!("request latency to {server}")),
            direction(
                spec.response_latency,
                format!("response latency from {server}"),
            ),
        ];

        self.links.push_mut(Link {
            peer,
            broker,
            directions,
            routes: [None, None],
            generation: Generation::default(),
            is_reset: false,
            connecting: None,
            drops_since: SimTime::ZERO,
            fetch_script: None,
            ends: Box::new(ends),
            exposure: Exposure::All,
            actor: actor.into(),
        })
    }

    /// Returns the link of a client to the first broker. Its links to the other brokers follow.
    /// `client` counts the producers first, and then the consumers.
    pub(crate) fn first_link(&self, client: usize) -> ConnectionId {
        let controller_links = self.brokers.len();
        ConnectionId((controller_links + client * self.brokers.len()) as u32)
    }

    /// Returns a client's mean round trip to its farthest broker. `first` is the client's [`Self::first_link`].
    pub(crate) fn round_trip(&self, first: ConnectionId) -> SimDuration {
        let links = self.links[first.0 as usize..][..self.brokers.len()].iter();
        let windows = links
            .flat_map(|link| &link.directions)
            .flat_map(|direction| &direction.window);
        windows
            .map(|window| window.round_trip)
            .max()
            .unwrap_or_default()
    }

    pub(crate) fn link(&self, connection: ConnectionId) -> &Link {
        &self.links[connection]
    }

    pub(crate) fn links(&self) -> impl Iterator<Item = (ConnectionId, &Link)> {
        (0..).map(ConnectionId).zip(&self.links)
    }

    /// Opens a new connection of a fetcher. The first call creates its link.
    pub(crate) fn connect(
        &mut self,
        follower: BrokerIndex,
        leader: BrokerIndex,
        number: u32,
    ) -> (ConnectionId, Generation) {
        let key = FetcherKey {
            follower,
            leader,
            number,
        };
        let connection = match self.fetchers.get(&key) {
            Some(&connection) => connection,
            None => self.add_fetcher(key),
        };

        let link = &mut self.links[connection];
        link.generation.advance();
        link.is_reset = false;
        link.directions.iter_mut().for_each(Direction::reconnect);
        (connection, link.generation)
    }

    /// Creates the link of a fetcher, and applies the active faults to it.
    fn add_fetcher(&mut self, key: FetcherKey) -> ConnectionId {
        let connection = ConnectionId(self.links.len() as u32);
        let index = self.fetchers.len() as u32;
        self.fetchers.insert(key, connection);

        let id = self.brokers[key.follower].id;
        let fetch_script = self.brokers[key.follower].fetch_arrivals.clone();
        let client = Client {
            peer: Peer::Fetcher(key.follower, index),
            end: Node::Broker(id),
            actor: format!("broker {id} fetcher {}", key.number),
            host: self.transfers.brokers[key.follower].clone(),
            buffer: SocketBuffer {
                bytes: self.settings.replica_socket_receive_buffer,
                setting: "replica.socket.receive.buffer.bytes",
            },
        };
        self.add_client_link(&client, key.leader).fetch_script = fetch_script.map(VecDeque::from);

        for fault in &self.faults {
            self.links[connection].join_fault(fault, &self.streams, &mut self.late_faults);
        }
        connection
    }

    /// Closes a fetcher's connection, so that its messages in flight are lost. Returns the connection's generation, or
    /// `None` if it was closed already.
    pub(crate) fn reset(&mut self, connection: ConnectionId) -> Option<Generation> {
        let link = &mut self.links[connection];
        if link.is_reset {
            return None;
        }
        link.is_reset = true;
        Some(link.generation)
    }

    /// Returns when a fetcher may send its next fetch: `now`, or the next time in [`Link::fetch_script`]. Returns
    /// `None` if the script has no more times.
    pub(crate) fn fetch_time(&mut self, connection: ConnectionId, now: SimTime) -> Option<SimTime> {
        let Some(times) = &mut self.links[connection].fetch_script else {
            return Some(now);
        };
        let missed = times.partition_point(|&at| at < now);
        times.drain(..missed);
        times.front().copied()
    }

    /// Transmits a message at `now`, and returns its arrival time. Returns `None` if the arrival time depends on other
    /// messages that share the bandwidth; the caller must then pass the message to [`Self::enqueue`].
    #[inline]
    pub(crate) fn arrival(&mut self, id: MessageId, now: SimTime) -> Option<SimTime> {
        let envelope = &self.in_flight[id.0 as usize];
        let link = &mut self.links[envelope.connection];
        let body = &envelope.message.body;

        if let Some(fetch_script) = &mut link.fetch_script
            && matches!(body, Body::Fetch(_))
            && !fetch_script.is_empty()
        {
            // The scenario fixes when this fetch arrives, so the link adds no delay.
            return fetch_script.pop_front();
        }

        let index = envelope.direction();
        let sent = match &link.routes[index] {
            Some(route) => self.transfers.passes_at(route, body, now)?,
            None => now,
        };
        Some(link.directions[index].arrival(sent, body.bytes()))
    }

    /// The number of messages that have not been delivered.
    pub(crate) fn backlog(&self) -> usize {
        self.in_flight.len() - self.free_ids.len()
    }

    /// Returns when a write that a broker sends at `now` would reach ZooKeeper.
    pub(crate) fn zookeeper_arrival(&mut self, broker: BrokerIndex, now: SimTime) -> SimTime {
        self.links[ConnectionId::to_controller(broker)].directions[REQUESTS].arrival(now, 0)
    }

    /// Keeps a message in flight until [`Self::take`] removes it.
    #[inline(always)]
    pub(crate) fn store(&mut self, envelope: Envelope) -> MessageId {
        // `ManuallyDrop` is an optimization: with no destructor to run on a panic, the compiler can build the envelope
        // directly in `in_flight`.
        let envelope = ManuallyDrop::new(envelope);
        let id = self.free_ids.pop().unwrap_or_else(|| {
            self.in_flight.push(UNUSED);
            MessageId(self.in_flight.len() as u32 - 1)
        });
        let unused = &mut self.in_flight[id.0 as usize];
        // The old entry is `UNUSED` and owns no memory, so forgetting it leaks nothing.
        std::mem::forget(std::mem::replace(
            unused,
            ManuallyDrop::into_inner(envelope),
        ));
        id
    }

    /// Returns a message in flight. Panics if the id is unused, so that no message is delivered twice.
    #[inline(always)]
    pub(crate) fn peek(&self, id: MessageId) -> &Envelope {
        let envelope = &self.in_flight[id.0 as usize];
        assert!(
            envelope.connection != UNUSED.connection,
            "a message is delivered once"
        );
        envelope
    }

    /// Describes a message in flight for an observer.
    pub(crate) fn describe(&self, id: MessageId) -> SentMessage<'_> {
        self.describe_as(id.0, self.peek(id))
    }

    /// Describes a message that need not be in flight.
    pub(crate) fn describe_as<'a>(&'a self, id: u32, envelope: &'a Envelope) -> SentMessage<'a> {
        let link = &self.links[envelope.connection];
        let [client, server] = &*link.ends;
        let server = if matches!(link.peer, Peer::Voter(_)) {
            &Node::Controller
        } else {
            server
        };
        SentMessage {
            id,
            from: if envelope.is_request { client } else { server },
            to: if envelope.is_request { server } else { client },
            body: &envelope.message.body,
        }
    }

    /// Removes a message, and frees its id. Panics like [`Self::peek`].
    #[inline(always)]
    pub(crate) fn take(&mut self, id: MessageId) -> Message {
        // This call only checks that the id is in use.
        self.peek(id);
        self.free_ids.push(id);
        let envelope = &mut self.in_flight[id.0 as usize];
        envelope.connection = UNUSED.connection;
        std::mem::replace(&mut envelope.message, UNUSED.message)
    }

    /// Whether a message belongs to a fetcher's connection that has been closed.
    pub(crate) fn is_lost(&self, envelope: &Envelope) -> bool {
        let link = &self.links[envelope.connection];
        let message = &envelope.message;
        // A connection that was reset still delivers `Body::Closed`, which reports the reset.
        let is_open = message.generation == link.generation
            && (!link.is_reset || matches!(message.body, Body::Closed));
        !is_open && matches!(link.peer, Peer::Fetcher(..))
    }

    /// Returns each message that has not been delivered, with its link.
    pub(crate) fn in_flight(&mut self) -> impl Iterator<Item = (&Link, &mut Envelope)> {
        self.in_flight
            .iter_mut()
            .filter(|envelope| !matches!(envelope.message.body, Body::Lost))
            .map(|envelope| (&self.links[envelope.connection], envelope))
    }

    /// Applies a fault from `start`, which is now, until `end`. Returns whether the fault affects any link.
    pub(crate) fn start_fault(
        &mut self,
        name: &str,
        links: &LinkSet,
        how: Impairment,
        start: SimTime,
        end: SimTime,
    ) -> bool {
        let fault = self.faults.push_mut(ActiveFault {
            name: name.to_owned(),
            links: links.clone(),
            how,
            start,
            end,
            had_links: false,
        });

        if let Some(host) = &self.host {
            let mut brokers = self.brokers.iter();
            fault.had_links = brokers.any(|broker| fault.separates(&Node::Broker(broker.id), host));
        }
        for link in &mut self.links {
            fault.had_links |= link.directions_in(links).next().is_some();
            link.apply_fault(fault, &self.streams);
        }
        fault.had_links
    }

    /// Counts how often this fault affected no link when it started, but affected a link later (see `late_faults`).
    pub(crate) fn late_occurrences(&self, fault: &str) -> u64 {
        let names = self.late_faults.iter().map(|(name, _)| name);
        names.filter(|name| *name == fault).count() as u64
    }

    /// Ends the active fault with this name. Panics if no such fault is active.
    pub(crate) fn end_fault(&mut self, name: &str) {
        let index = self.faults.iter().position(|fault| fault.name == name);
        let fault = self.faults.remove(index.expect("the fault has started"));
        for link in &mut self.links {
            for index in link.directions_in(&fault.links) {
                let direction = &mut link.directions[index];
                match fault.how {
                    // Nothing to undo: each direction has stored the time at which the fault ends.
                    Impairment::Stall | Impairment::Drop => {}
                    Impairment::Delay(extra) => direction.delay -= extra,
                    Impairment::Loss(_) | Impairment::Jitter(_) => {
                        direction.random_delays.retain(|delay| delay.fault != name)
                    }
                }
            }
        }
    }

    /// Returns the cuts between two nodes. A cut is a fault that lets no message pass, in one or both directions.
    fn cuts(&self, ends: &[Node; 2]) -> impl Iterator<Item = &ActiveFault> {
        self.faults
            .iter()
            .filter(|fault| fault.how.is_cut() && fault.affects(ends))
    }

    /// Whether messages pass in both directions between a node and a broker.
    pub(crate) fn reaches(&self, from: Node, broker: BrokerIndex) -> bool {
        let ends = [from, Node::Broker(self.brokers[broker].id)];
        self.cuts(&ends).next().is_none()
    }

    pub(crate) fn cannot_fetch(&self, follower: BrokerIndex, leader: BrokerIndex) -> bool {
        !self.reaches(Node::Broker(self.brokers[follower].id), leader)
    }

    /// Whether a fault blocks either direction between a client and a broker. `client` is as in [`Self::first_link`].
    pub(crate) fn is_cut_off(&self, broker: BrokerIndex, client: usize) -> bool {
        let link = &self.links[self.first_link(client).index() + broker.index()];
        self.cuts(&link.ends).next().is_some()
    }
}

impl Link {
    /// Returns when the last `Stall` fault on this link ends, in either direction.
    fn stalled_until(&self) -> SimTime {
        let [requests, responses] = &self.directions;
        requests.stalled_until.max(responses.stalled_until)
    }

    /// Whether a fault drops or holds its messages at `now`, in either direction.
    pub(crate) fn is_blocked(&self, now: SimTime) -> bool {
        self.drops_packets(now) || now < self.stalled_until()
    }

    /// Applies a fault to this link. Its random draws do not depend on other links.
    fn apply_fault(&mut self, fault: &ActiveFault, streams: &Streams) {
        for index in self.directions_in(&fault.links) {
            let direction = &mut self.directions[index];
            match fault.how {
                Impairment::Stall => {
                    direction.stalled_until = direction.stalled_until.max(fault.end)
                }
                Impairment::Drop => self.drop_packets(index, fault.start, fault.end),
                Impairment::Delay(extra) => direction.add_delay(extra, fault.end),
                Impairment::Jitter(median) => {
                    let end = fault.end;
                    let kind = RandomDelayKind::Jitter { median, end };
                    self.add_random_delay(fault, kind, index, streams);
                }
                Impairment::Loss(one_in) => {
                    let kind = RandomDelayKind::Loss { one_in };
                    self.add_random_delay(fault, kind, index, streams);
                }
            }
        }
    }

    /// Lets a fault delay the messages of one direction at random. Each direction gets its own random stream.
    fn add_random_delay(
        &mut self,
        fault: &ActiveFault,
        kind: RandomDelayKind,
        direction: usize,
        streams: &Streams,
    ) {
        let client = &self.actor;
        let [_, server] = &*self.ends;
        // If the fault lists several brokers, the stream's name includes the broker's id. Renaming a stream would
        // change its random numbers, and thus the results of existing seeds.
        let actor = match (&fault.links, server) {
            (LinkSet::Connections(_, Some(Target::List(_))), Node::Broker(id)) => {
                format!("{} {id}", fault.name)
            }
            _ => fault.name.clone(),
        };
        let purpose = format!("lost messages {direction} of {client} at {server}");
        self.directions[direction].random_delays.push(RandomDelay {
            fault: fault.name.clone(),
            kind,
            stream: streams.stream(&actor, &purpose),
        });
    }

    /// Applies a fault that began before this link was created. Adds the fault to
    /// `late_faults` if it affects this link, but affected no link when it started.
    fn join_fault(
        &mut self,
        fault: &ActiveFault,
        streams: &Streams,
        late_faults: &mut BTreeSet<(String, SimTime)>,
    ) {
        if !fault.had_links && self.directions_in(&fault.links).next().is_some() {
            late_faults.insert((fault.name.clone(), fault.end));
        }
        self.apply_fault(fault, streams);
    }

    /// Returns the directions of this link that `links` includes.
    fn directions_in(&self, links: &LinkSet) -> impl Iterator<Item = usize> + use<> {
        let is_exposed = match (self.exposure, links) {
            (Exposure::All, _) | (_, LinkSet::Between { .. }) => true,
            (Exposure::Partitions, _) | (_, LinkSet::Connections(..)) => false,
            (_, LinkSet::Internal) => true,
            (exposure, LinkSet::OfBrokers(_)) => exposure == Exposure::BetweenVoters,
        };
        let included = links.directions(self.ends.each_ref());
        [REQUESTS, RESPONSES]
            .into_iter()
            .filter(move |&direction| is_exposed && included[direction])
    }
}
