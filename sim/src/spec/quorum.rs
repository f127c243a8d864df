//! Where the controller runs: in a quorum of KRaft voters, or with ZooKeeper in a broker.
//!
//! A *voter* is a node that can become the active controller, if a majority of the voters supports it.

use super::{ClusterSpec, Node};
use isrlab_protocol::controller::BrokerIndex;

/// The nodes that can be the active controller. Without voters and hosts there is one controller, which no
/// fault of a broker or rack affects.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct QuorumSpec {
    /// The voters of the quorum. A cluster with ZooKeeper has none.
    pub voters: Vec<Voter>,
    /// The index of the voter that is active at time 0. With `None` the seed decides.
    pub first_active: Option<usize>,
    /// With ZooKeeper: the ids of the brokers among which the seed chooses the controller at time 0.
    pub hosts: Vec<i32>,
}

impl QuorumSpec {
    /// Whether `is_counted` is true of more than half of the voters. It gets each index and node.
    pub fn has_majority(&self, is_counted: impl Fn(usize, &Node) -> bool) -> bool {
        let counted = self
            .voters
            .iter()
            .enumerate()
            .filter(|(index, voter)| is_counted(*index, &voter.node));
        counted.count() * 2 > self.voters.len()
    }
}

/// One entry of `controller.quorum.voters`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Voter {
    /// The [`Node::Broker`] whose process it shares, or a [`Node::Voter`].
    pub node: Node,
    /// For a [`Node::Voter`]: its rack.
    pub rack: Option<String>,
    /// For a [`Node::Voter`]: the names of the faults of its rack.
    pub faults: Vec<String>,
}

impl ClusterSpec {
    /// Returns the nodes that have a replica of the metadata log: the voters, and then the other brokers.
    /// Without voters there is none.
    pub(crate) fn raft_members(&self) -> Vec<Node> {
        let voters = &self.quorum.voters;
        let brokers = self.brokers.iter().map(|broker| Node::Broker(broker.id));
        let observers = brokers
            .filter(|node| !voters.is_empty() && voters.iter().all(|voter| voter.node != *node));
        voters
            .iter()
            .map(|voter| voter.node.clone())
            .chain(observers)
            .collect()
    }

    pub(crate) fn broker_of(&self, node: &Node) -> Option<BrokerIndex> {
        match *node {
            Node::Broker(id) => Some(self.broker_index(id)),
            _ => None,
        }
    }

    /// Returns the rack of a broker or a voter.
    pub(crate) fn rack_of(&self, node: &Node) -> Option<&String> {
        match self.broker_of(node) {
            Some(broker) => self.brokers[broker].rack.as_ref(),
            None => self
                .quorum
                .voters
                .iter()
                .find(|voter| voter.node == *node)?
                .rack
                .as_ref(),
        }
    }
}
