//! What a fault touches.

use crate::protocol::controller::PartitionIndex;
use crate::spec::Node;

/// The part of the cluster that one occurrence of a fault affects directly. Roles are resolved.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Scope {
    /// The controller, or a message of any broker.
    Cluster,
    /// Values of `broker.id`.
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
    /// These partitions, on whichever brokers they are.
    Partitions(Vec<PartitionIndex>),
    /// A mirror or a share group, with the partitions that it writes to.
    Reader(Vec<PartitionIndex>),
}

impl Scope {
    /// Whether the fault can explain the behaviour of the broker with this id.
    pub fn affects_broker(&self, id: i32) -> bool {
        // If the other side has brokers, the side with the controller is the healthy one.
        let cuts_off = |side: &[Node], other: &[Node]| {
            side.contains(&Node::Broker(id))
                && !(side.contains(&Node::Controller)
                    && other.iter().any(|it| matches!(it, Node::Broker(_))))
        };
        match self {
            Scope::Cluster | Scope::Partitions(_) => true,
            Scope::Brokers(ids) => ids.contains(&id),
            Scope::Links { from, to, .. } => from.as_ref().is_none_or(|from| {
                let to = to.as_deref().unwrap_or_default();
                cuts_off(from, to) || cuts_off(to, from)
            }),
            Scope::Reader(_) => false,
        }
    }

    /// Whether the fault can affect the writes to a partition. `is_other` is true of the nodes that take no part in them.
    pub fn affects_partition(
        &self,
        partition: PartitionIndex,
        is_other: impl Fn(&Node) -> bool,
    ) -> bool {
        match self {
            Scope::Cluster => true,
            Scope::Brokers(ids) => ids.iter().any(|&id| !is_other(&Node::Broker(id))),
            Scope::Links { from, to, .. } => {
                !from.iter().chain(to).any(|it| it.iter().all(&is_other))
            }
            Scope::Partitions(all) | Scope::Reader(all) => all.contains(&partition),
        }
    }
}
