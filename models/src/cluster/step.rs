//! The steps that the search chooses from, and the lanes that messages travel in.
//!
//! The nodes send on numbered *links*. The model splits a link into [`RequestChannel`]s, and each channel into two
//! [`Lane`]s: requests and responses. Messages in one lane keep their order, but can overtake those in another.
//!
//! A link's number encodes its ends. With at most 4 brokers, links 0 to 3 lead from each broker to the controller.
//! Link `4 * (follower + 1) + leader` carries a follower's fetches, so link 8 leads from index 1 to index 0.

use std::fmt;

use isrlab_protocol::ReplicaSet;
use isrlab_protocol::controller::BrokerIndex;
use isrlab_protocol::node::broker::BrokerTimer;
use isrlab_protocol::node::{Body, ConnectionId, Generation};

use super::bounds::{BROKERS_MAX, BoundedFault};
use super::lane::LaneKind;

/// The links to the controller come first, then those between brokers, then one for each record.
pub(crate) const FIRST_PRODUCER_LINK: u32 = (BROKERS_MAX * (BROKERS_MAX + 1)) as u32;

/// The requests that share a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum RequestChannel {
    /// Each timeout opens a new connection, so a repeated request can overtake the first.
    AlterPartition(Generation),
    Metadata,
    /// Fetches and offset queries to this leader.
    Fetch(BrokerIndex),
    /// Registrations, heartbeats and reports of a directory. The search chooses when a broker sends each.
    Session,
}

/// The way that a message travels on a link.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum LinkDirection {
    Request,
    Response,
}

/// One direction of a connection. Its messages arrive in order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Lane {
    pub(crate) channel: RequestChannel,
    /// The broker that sends the channel's requests.
    pub(crate) client: BrokerIndex,
    pub(crate) is_request: bool,
}

impl Lane {
    /// Returns the lane of a follower's requests to its leader.
    pub(crate) fn fetch(follower: BrokerIndex, leader: BrokerIndex) -> Self {
        Lane {
            channel: RequestChannel::Fetch(leader),
            client: follower,
            is_request: true,
        }
    }

    /// Returns the lane of a message on a link below [`FIRST_PRODUCER_LINK`].
    pub(crate) fn of(link: ConnectionId, direction: LinkDirection, body: &Body) -> Self {
        let is_request = direction == LinkDirection::Request;
        let broker = BrokerIndex((link.index() % BROKERS_MAX) as u16);
        let is_between_brokers = link.index() >= BROKERS_MAX;
        if is_between_brokers {
            return Lane {
                is_request,
                ..Lane::fetch(follower_of(link), broker)
            };
        }

        let channel = match body {
            Body::AlterPartition { connection, .. }
            | Body::AlterPartitionResponse { connection, .. } => {
                RequestChannel::AlterPartition(*connection)
            }
            Body::FetchMetadata(_) | Body::MetadataUpdate(_) => RequestChannel::Metadata,
            _ => RequestChannel::Session,
        };
        Lane {
            channel,
            client: broker,
            is_request,
        }
    }

    /// Returns the link that the lane belongs to.
    pub(crate) fn link(self) -> ConnectionId {
        match self.server() {
            Some(leader) => {
                ConnectionId(((self.client.index() + 1) * BROKERS_MAX + leader.index()) as u32)
            }
            None => ConnectionId::to_controller(self.client),
        }
    }

    /// Returns the node that handles the channel's requests. `None` is the controller.
    pub(crate) fn server(self) -> Option<BrokerIndex> {
        match self.channel {
            RequestChannel::Fetch(leader) => Some(leader),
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

    /// Returns the node at which the lane's messages arrive. `None` is the controller.
    pub(crate) fn receiver(self) -> Option<BrokerIndex> {
        let [_, receiver] = self.ends();
        receiver
    }

    pub(crate) fn kind(self) -> LaneKind {
        match self.channel {
            RequestChannel::AlterPartition(_) if self.is_request => LaneKind::AlterPartition,
            RequestChannel::AlterPartition(_) => LaneKind::AlterPartitionResponse,
            RequestChannel::Metadata if self.is_request => LaneKind::MetadataFetch,
            RequestChannel::Metadata => LaneKind::Metadata,
            RequestChannel::Fetch(_) if self.is_request => LaneKind::Fetch,
            RequestChannel::Fetch(_) => LaneKind::FetchResponse,
            RequestChannel::Session => LaneKind::Heartbeat,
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
pub(crate) enum ClusterStep {
    /// A producer sends the record with this index.
    Produce(BrokerIndex, u8),
    /// The session of a running process expires.
    Fence(BrokerIndex),
    /// A broker crashes, and keeps its log.
    Crash(BrokerIndex),
    /// A broker crashes, and loses its log.
    LoseDisk(BrokerIndex),
    /// A broker begins a controlled shutdown.
    ShutDown(BrokerIndex),
    /// `replica.lag.time.max.ms` runs out for a follower.
    LagTimeout {
        leader: BrokerIndex,
        follower: BrokerIndex,
    },
    /// An AlterPartition request gets no response within `controller.socket.timeout.ms`.
    ProposalTimeout(BrokerIndex),
    /// An operator moves the leadership to this broker.
    Elect(BrokerIndex),
    /// An operator reassigns the partition to these brokers.
    Reassign(ReplicaSet),
    /// An operator cancels the reassignment.
    Cancel,
    /// An operator sets `min.insync.replicas`.
    MinIsr(u8),
    /// The first message of a lane arrives late.
    Deliver(Lane),
    /// A timer that the broker waits for fires.
    Timer(BrokerIndex, BrokerTimer),
    /// The session of a process that has ended expires.
    Expire(BrokerIndex),
    /// A stopped broker starts again.
    Start(BrokerIndex),
}

impl ClusterStep {
    /// Returns the kind of fault whose budget the step uses. `None` if the step is no fault.
    pub(crate) fn fault(self) -> Option<BoundedFault> {
        Some(match self {
            ClusterStep::Fence(_) => BoundedFault::Fencing,
            ClusterStep::Crash(_) => BoundedFault::Crash,
            ClusterStep::LoseDisk(_) => BoundedFault::DiskLoss,
            ClusterStep::ShutDown(_) => BoundedFault::Shutdown,
            ClusterStep::LagTimeout { .. } => BoundedFault::LagTimeout,
            ClusterStep::ProposalTimeout(_) => BoundedFault::ProposalTimeout,
            ClusterStep::Elect(_) => BoundedFault::Election,
            ClusterStep::Reassign(_) | ClusterStep::Cancel => BoundedFault::Reassignment,
            ClusterStep::MinIsr(_) => BoundedFault::MinIsrChange,
            _ => return None,
        })
    }

    /// Returns the node that handles the step. `None` is the controller.
    pub(crate) fn node(self) -> Option<BrokerIndex> {
        match self {
            ClusterStep::Produce(id, _)
            | ClusterStep::Crash(id)
            | ClusterStep::LoseDisk(id)
            | ClusterStep::ShutDown(id)
            | ClusterStep::LagTimeout { leader: id, .. }
            | ClusterStep::ProposalTimeout(id)
            | ClusterStep::Timer(id, _)
            | ClusterStep::Start(id) => Some(id),
            ClusterStep::Deliver(lane) => lane.receiver(),
            _ => None,
        }
    }
}

/// Writes the step's name in `--steps`, such as `fence-2`.
impl fmt::Display for ClusterStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (name, brokers): (&str, _) = match *self {
            ClusterStep::Deliver(lane) => (
                lane.kind().name(),
                lane.ends().into_iter().flatten().collect(),
            ),
            ClusterStep::Timer(id, BrokerTimer::FetchExpires(link, _)) => {
                ("respond", vec![id, follower_of(link)])
            }
            ClusterStep::Timer(id, BrokerTimer::Heartbeat(_)) => ("heartbeat", vec![id]),
            ClusterStep::Timer(id, BrokerTimer::Register) => ("register", vec![id]),
            ClusterStep::Timer(id, BrokerTimer::AlterPartition) => ("propose", vec![id]),
            ClusterStep::Timer(id, BrokerTimer::AssignReplicas) => ("report-directory", vec![id]),
            ClusterStep::Timer(id, _) => ("retry", vec![id]),
            ClusterStep::Fence(id) | ClusterStep::Expire(id) | ClusterStep::Elect(id) => {
                (self.into(), vec![id])
            }
            ClusterStep::LagTimeout { leader, follower } => (self.into(), vec![leader, follower]),
            ClusterStep::Reassign(target) => (self.into(), brokers_of(target)),
            ClusterStep::MinIsr(value) => return write!(f, "min-isr-{value}"),
            _ => (self.into(), self.node().into_iter().collect::<Vec<_>>()),
        };

        f.write_str(name)?;
        for broker in brokers {
            write!(f, "-{}", number(broker))?;
        }

        // After a timeout, the leader sends its AlterPartition request again on a new connection. Both copies can be
        // in flight, so the number of timeouts says which copy this step delivers.
        if let ClusterStep::Deliver(lane) = self
            && let RequestChannel::AlterPartition(Generation(timeouts @ 1..)) = lane.channel
        {
            write!(f, "-after-timeout-{timeouts}")?;
        }
        Ok(())
    }
}

/// Returns the brokers of a set of replicas. In this model, a replica's slot is the index of its broker.
pub(crate) fn brokers_of(slots: ReplicaSet) -> Vec<BrokerIndex> {
    slots.iter().map(|slot| BrokerIndex(slot as u16)).collect()
}
