//! The steps that the search chooses from, and the lanes that messages travel in.

use std::fmt;

use isrlab_sim::protocol::ReplicaSet;
use isrlab_sim::protocol::controller::BrokerIndex;
use isrlab_sim::protocol::node::broker::BrokerTimer;
use isrlab_sim::protocol::node::{Body, ConnectionId, Generation};
use itertools::Itertools;

use super::bounds::{BROKERS_MAX, Fault};

/// The links to the controller come first, then those between brokers, then one for each record.
pub(crate) const FIRST_PRODUCER_LINK: u32 = (BROKERS_MAX * (BROKERS_MAX + 1)) as u32;

/// The requests that share a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Channel {
    /// Each timeout opens a new connection, so a repeated request can overtake the first.
    AlterPartition(Generation),
    Metadata,
    /// Fetches and offset queries to this leader.
    Fetch(BrokerIndex),
    /// Registrations and heartbeats.
    Session,
}

/// One direction of a connection. Its messages arrive in order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Lane {
    pub(crate) channel: Channel,
    pub(crate) client: BrokerIndex,
    pub(crate) is_request: bool,
}

impl Lane {
    /// Returns the lane of a follower's requests to its leader.
    pub(crate) fn fetch(follower: BrokerIndex, leader: BrokerIndex) -> Self {
        Lane {
            channel: Channel::Fetch(leader),
            client: follower,
            is_request: true,
        }
    }

    /// Returns the lane of a message on a link below [`FIRST_PRODUCER_LINK`].
    pub(crate) fn of(link: ConnectionId, is_request: bool, body: &Body) -> Self {
        let broker = BrokerIndex((link.index() % BROKERS_MAX) as u16);
        let channel = match body {
            _ if link.index() >= BROKERS_MAX => {
                return Lane {
                    is_request,
                    ..Lane::fetch(follower_of(link), broker)
                };
            }
            Body::AlterPartition { connection, .. }
            | Body::AlterPartitionResponse { connection, .. } => {
                Channel::AlterPartition(*connection)
            }
            Body::FetchMetadata(_) | Body::MetadataUpdate(_) => Channel::Metadata,
            _ => Channel::Session,
        };
        Lane {
            channel,
            client: broker,
            is_request,
        }
    }

    pub(crate) fn link(self) -> ConnectionId {
        match self.server() {
            Some(leader) => {
                ConnectionId(((self.client.index() + 1) * BROKERS_MAX + leader.index()) as u32)
            }
            None => ConnectionId::to_controller(self.client),
        }
    }

    /// `None` is the controller.
    pub(crate) fn server(self) -> Option<BrokerIndex> {
        match self.channel {
            Channel::Fetch(leader) => Some(leader),
            _ => None,
        }
    }

    /// Returns the sender and the receiver. `None` is the controller.
    pub(crate) fn ends(self) -> [Option<BrokerIndex>; 2] {
        if self.is_request {
            [Some(self.client), self.server()]
        } else {
            [self.server(), Some(self.client)]
        }
    }

    /// Returns the kind of its messages, such as `fetch-response`.
    pub(crate) fn kind(self) -> &'static str {
        match self.channel {
            Channel::AlterPartition(_) if self.is_request => "alter-partition",
            Channel::AlterPartition(_) => "alter-partition-response",
            Channel::Metadata if self.is_request => "metadata-fetch",
            Channel::Metadata => "metadata",
            Channel::Fetch(_) if self.is_request => "fetch",
            Channel::Fetch(_) => "fetch-response",
            Channel::Session => "heartbeat",
        }
    }
}

/// Returns the client of a link between two brokers.
pub(crate) fn follower_of(link: ConnectionId) -> BrokerIndex {
    BrokerIndex((link.index() / BROKERS_MAX - 1) as u16)
}

/// Returns the `broker.id`, which counts from 1.
pub(crate) fn number(broker: BrokerIndex) -> u16 {
    broker.0 + 1
}

/// An event from outside the nodes. The messages that it causes belong to the same step.
#[derive(
    Clone,
    Copy,
    Debug,
    PartialEq,
    Eq,
    Hash,
    strum::EnumDiscriminants,
    strum::VariantNames,
    strum::IntoStaticStr,
)]
#[strum(serialize_all = "kebab-case")]
pub(crate) enum Step {
    /// A producer sends the record with this index.
    Produce(BrokerIndex, u8),
    /// The session of a running process expires.
    Fence(BrokerIndex),
    Crash(BrokerIndex),
    LoseDisk(BrokerIndex),
    ShutDown(BrokerIndex),
    LagTimeout {
        leader: BrokerIndex,
        follower: BrokerIndex,
    },
    /// An AlterPartition request gets no response within `controller.socket.timeout.ms`.
    ProposalTimeout(BrokerIndex),
    Elect(BrokerIndex),
    Reassign(ReplicaSet),
    Cancel,
    MinIsr(u8),
    /// The first message of a lane arrives late.
    Deliver(Lane),
    Timer(BrokerIndex, BrokerTimer),
    /// The session of a process that has ended expires.
    Expire(BrokerIndex),
    Start(BrokerIndex),
}

impl Step {
    pub(crate) fn fault(self) -> Option<Fault> {
        Some(match self {
            Step::Fence(_) => Fault::Fencing,
            Step::Crash(_) => Fault::Crash,
            Step::LoseDisk(_) => Fault::DiskLoss,
            Step::ShutDown(_) => Fault::Shutdown,
            Step::LagTimeout { .. } => Fault::LagTimeout,
            Step::ProposalTimeout(_) => Fault::ProposalTimeout,
            Step::Elect(_) => Fault::Election,
            Step::Reassign(_) | Step::Cancel => Fault::Reassignment,
            Step::MinIsr(_) => Fault::MinIsrChange,
            _ => return None,
        })
    }

    /// Returns the node that handles it. `None` is the controller.
    pub(crate) fn node(self) -> Option<BrokerIndex> {
        match self {
            Step::Produce(id, _)
            | Step::Crash(id)
            | Step::LoseDisk(id)
            | Step::ShutDown(id)
            | Step::LagTimeout { leader: id, .. }
            | Step::ProposalTimeout(id)
            | Step::Timer(id, _)
            | Step::Start(id) => Some(id),
            Step::Deliver(lane) => lane.ends()[1],
            _ => None,
        }
    }
}

/// Writes its name in `--steps`, such as `fence-2`.
impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (name, brokers): (&str, _) = match *self {
            Step::Deliver(lane) => (lane.kind(), lane.ends().into_iter().flatten().collect()),
            Step::Timer(id, BrokerTimer::FetchExpires(link, _)) => {
                ("respond", vec![id, follower_of(link)])
            }
            Step::Timer(id, BrokerTimer::Heartbeat(_)) => ("heartbeat", vec![id]),
            Step::Timer(id, BrokerTimer::Register) => ("register", vec![id]),
            Step::Timer(id, BrokerTimer::AlterPartition) => ("propose", vec![id]),
            Step::Timer(id, _) => ("retry", vec![id]),
            Step::Fence(id) | Step::Expire(id) | Step::Elect(id) => (self.into(), vec![id]),
            Step::LagTimeout { leader, follower } => (self.into(), vec![leader, follower]),
            Step::Reassign(target) => (self.into(), brokers_of(target)),
            Step::MinIsr(value) => return write!(f, "min-isr-{value}"),
            _ => (self.into(), Vec::from_iter(self.node())),
        };
        write!(
            f,
            "{name}{}",
            brokers
                .iter()
                .map(|&id| format!("-{}", number(id)))
                .format("")
        )?;
        if let Step::Deliver(lane) = self
            && let Channel::AlterPartition(Generation(timeouts @ 1..)) = lane.channel
        {
            write!(f, "-after-timeout-{timeouts}")?;
        }
        Ok(())
    }
}

/// In this model, a replica's slot is the index of its broker.
pub(crate) fn brokers_of(slots: ReplicaSet) -> Vec<BrokerIndex> {
    slots.iter().map(|slot| BrokerIndex(slot as u16)).collect()
}
