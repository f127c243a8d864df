//! The entries of the event queue. The event loop pops one at a time, and passes it to its node.
//!
//! A `u32` in an event is the index of a producer, consumer, fault or mirror.

use super::network::{Channel, MessageId, Network, Peer};
use isrlab_protocol::client;
use isrlab_protocol::controller::{BrokerIndex, PartitionIndex};
use isrlab_protocol::node::broker::BrokerTimer;
use isrlab_protocol::node::{Body, ConnectionId, Timer};
use isrlab_protocol::raft::RaftId;

/// Something that is due at a virtual time.
// A tag of its own is quicker to match than one that hides in a field.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[repr(u32)]
pub(crate) enum Scheduled {
    /// A message reaches its destination.
    Deliver(MessageId),
    /// A message may have passed the shared resources of its route.
    #[default]
    Transfer,
    /// TCP sends the dropped packets of a channel again.
    Retransmit(ConnectionId, Channel),
    /// A timer that a node has set expires.
    Timer(NodeId, Timer),
    /// An application passes records to this producer.
    Arrival(u32),
    /// A timer that this producer's client has set expires.
    ProducerTimer(u32, BrokerIndex, client::ProducerTimer),
    /// The broker's periodic check for followers that are out of sync.
    IsrCheck(BrokerIndex),
    /// After a pause, the overdue check reaches the broker's replica with this index.
    LateCheck(BrokerIndex, u32),
    /// After a pause, the broker serves this link again.
    Wake(BrokerIndex, ConnectionId),
    FaultStarts(u32),
    FaultEnds(u32),
    /// The operator of the fault with this index polls the cluster, or has waited long enough.
    OperatorStep(u32),
    /// The process of a broker has changed, or has reached a limit of the supervisor.
    Supervise(BrokerIndex),
    /// A process with a controller has changed, or its ZooKeeper session may have expired.
    CheckQuorum,
    /// The voters have committed the entry for a command.
    Committed(Command),
    /// A timeout of this member of the quorum may have expired.
    Raft(RaftId),
    /// The process of a broker's start with this number starts its replica of the metadata log.
    StartRaft(BrokerIndex, u32),
    /// The `hold` fault with this index begins to wait for its message.
    AwaitMessage(u32),
    /// The last flush of the logs before the power-loss fault with this index.
    Flush(u32),
    /// The next step in the timer queue of this task of a mirror is due.
    MirrorStep(u32),
    /// An event of the share group with this index is due.
    Share(u16, ShareEvent),
    /// The lags that mirrors and share groups report are compared with their backlogs, for the metrics.
    CheckLags,
    /// Observers get those lags, if they want them at other times than those of `CheckLags`.
    SampleLags,
}

/// An event of a fault, in which an operator can send a command to the controller.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Command {
    Start(u32),
    Step(u32),
}

impl From<Command> for Scheduled {
    fn from(command: Command) -> Self {
        match command {
            Command::Start(fault) => Scheduled::FaultStarts(fault),
            Command::Step(fault) => Scheduled::OperatorStep(fault),
        }
    }
}

/// Something that is due in one share group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ShareEvent {
    /// The application of this member has worked or slept long enough.
    Member(u16),
    /// A partition may have records for the fetches that wait at a broker.
    RetryFetches(BrokerIndex, PartitionIndex),
    /// A fetch that waits at a broker may have timed out.
    ExpireFetches(BrokerIndex),
    /// The next step in the timer queue of this partition is due.
    Step(PartitionIndex),
    /// The group coordinator reads an input of the lags, in the cohort of partitions with this index.
    Read(u32),
}

/// A node that uses [`Effects`](isrlab_protocol::node::Effects).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum NodeId {
    Broker(BrokerIndex),
    Consumer(u32),
    /// The index of a share group, and a member of it, counted from 1.
    Member(u16, u16),
    Controller,
}

impl Scheduled {
    /// Returns the link of a message, or of a fetch that is being served.
    pub(crate) fn link(self, network: &Network) -> Option<ConnectionId> {
        use BrokerTimer::{FetchExpires, FetchHandled};
        match self {
            Scheduled::Deliver(id) => Some(network.peek(id).connection),
            Scheduled::Timer(
                _,
                Timer::Broker(_, FetchExpires(link, _) | FetchHandled(link, _)),
            ) => Some(link),
            _ => None,
        }
    }

    /// Returns the broker whose process handles this event, if any. `Body::Connect` needs no
    /// process, because the operating system accepts connections.
    pub(crate) fn process(self, network: &Network) -> Option<BrokerIndex> {
        match self {
            Scheduled::Timer(NodeId::Broker(broker), _)
            | Scheduled::IsrCheck(broker)
            | Scheduled::LateCheck(broker, _)
            | Scheduled::Share(
                _,
                ShareEvent::RetryFetches(broker, _) | ShareEvent::ExpireFetches(broker),
            ) => Some(broker),
            Scheduled::Deliver(id) => {
                let envelope = network.peek(id);
                let link = network.link(envelope.connection);
                if matches!(envelope.message.body, Body::Connect) {
                    return None;
                }

                // `link.broker` receives the requests of clients and followers, but the
                // responses of the controller.
                match link.peer {
                    // The members of the quorum have their own queues.
                    Peer::Raft(..) | Peer::Voter(_) => None,
                    Peer::Controller if envelope.is_request => None,
                    Peer::Controller => Some(link.broker),
                    _ if envelope.is_request => Some(link.broker),
                    Peer::Fetcher(follower, _) => Some(follower),
                    _ => None,
                }
            }
            _ => None,
        }
    }
}
