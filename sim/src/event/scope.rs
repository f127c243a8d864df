//! The brokers, links or partitions that a fault affects. Reports use this to match faults with their effects.
//!
//! A scenario can name a broker by a *role*, such as the leader of a partition. A scope has the broker that had
//! the role when the fault started.

use crate::spec::Node;
use isrlab_protocol::controller::PartitionIndex;

/// The part of the cluster that one occurrence of a fault affects directly. Roles are resolved.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Scope {
    /// The controller, or a message of any broker.
    Cluster,
    /// The brokers with these values of `broker.id`.
    Brokers(Vec<i32>),
    /// The messages between two groups of nodes.
    Links {
        /// The senders; `None` for all brokers and clients.
        from: Option<Vec<Node>>,
        /// The receivers; `None` for all brokers.
        to: Option<Vec<Node>>,
        /// Whether it includes the messages from `to` to `from`.
        both_ways: bool,
        /// The id of the broker whose own connections these are, if the fault names one.
        client: Option<i32>,
    },
    /// These partitions in ascending order, on whichever brokers they are.
    Partitions(Vec<PartitionIndex>),
    /// A mirror or a share group, with the partitions that it writes to in ascending order.
    Reader(Vec<PartitionIndex>),
}

impl Scope {
    /// Whether the fault can explain the behaviour of the broker with this id.
    pub fn affects_broker(&self, id: i32) -> bool {
        // If the other side has brokers, the side with the controller is the healthy one.
        let cuts_off = |side: &[Node], other: &[Node]| {
            let is_healthy = side.contains(&Node::Controller)
                && other.iter().any(|node| matches!(node, Node::Broker(_)));
            side.contains(&Node::Broker(id)) && !is_healthy
        };

        match self {
            Scope::Cluster | Scope::Partitions(_) => true,
            Scope::Brokers(ids) => ids.contains(&id),
            // The senders are all brokers and clients.
            Scope::Links { from: None, .. } => true,
            Scope::Links {
                from: Some(from),
                to,
                ..
            } => {
                // If the fault names no receivers, it singles out only the senders.
                let to = to.as_deref().unwrap_or_default();
                cuts_off(from, to) || cuts_off(to, from)
            }
            Scope::Reader(_) => false,
        }
    }

    /// Whether the fault can affect the writes to a partition.
    ///
    /// `is_uninvolved` is true of the nodes that take no part in those writes.
    pub fn affects_partition(
        &self,
        partition: PartitionIndex,
        is_uninvolved: impl Fn(&Node) -> bool,
    ) -> bool {
        match self {
            Scope::Cluster => true,
            Scope::Brokers(ids) => ids.iter().any(|&id| !is_uninvolved(&Node::Broker(id))),
            Scope::Links { from, to, .. } => {
                let is_involved = |side: &[Node]| side.iter().any(|node| !is_uninvolved(node));
                from.as_deref().is_none_or(is_involved) && to.as_deref().is_none_or(is_involved)
            }
            Scope::Partitions(partitions) | Scope::Reader(partitions) => {
                partitions.binary_search(&partition).is_ok()
            }
        }
    }
}
