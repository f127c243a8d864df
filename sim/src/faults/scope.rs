//! Finds the brokers, links, partitions or reader that a fault touches. Reports read that [`Scope`].

use super::world::State;
use crate::event::Scope;
use crate::spec::{FaultEffect, LinkSet, Node, OperatorCommand};
use isrlab_protocol::controller::PartitionIndex;

impl State<'_> {
    /// Returns the part of the cluster that an effect touches. `ids` has the `broker.id`s of the targeted brokers.
    pub(super) fn scope(&self, effect: &FaultEffect, ids: Vec<i32>) -> Scope {
        use OperatorCommand::*;
        let index_of = |&target| self.spec.partition_index(target);

        match effect {
            FaultEffect::Controller(..) | FaultEffect::Hold { broker: None, .. } => Scope::Cluster,
            FaultEffect::Brokers(..)
            | FaultEffect::Restarts(..)
            | FaultEffect::Hold { .. }
            | FaultEffect::Admin(PreferLeader(..)) => Scope::Brokers(ids),
            FaultEffect::Links { links, .. } => match links.clone() {
                LinkSet::Between {
                    from,
                    to,
                    both_ways,
                } => Scope::Links {
                    from: Some(self.with_controller(from)),
                    to: Some(self.with_controller(to)),
                    both_ways,
                    client: None,
                },
                LinkSet::Internal => {
                    let nodes: Vec<_> = self
                        .spec
                        .brokers
                        .iter()
                        .map(|broker| Node::Broker(broker.id))
                        .collect();
                    Scope::Links {
                        from: Some([&nodes[..], &[Node::Controller]].concat()),
                        to: Some(nodes),
                        both_ways: true,
                        client: None,
                    }
                }
                LinkSet::OfBrokers(_) => Scope::Links {
                    to: Some(self.other_brokers_and_clients(&ids)),
                    from: Some(ids.into_iter().map(Node::Broker).collect()),
                    both_ways: true,
                    client: None,
                },
                LinkSet::Connections(client, servers) => Scope::Links {
                    client: match client {
                        Some(Node::Broker(id)) => Some(id),
                        _ => None,
                    },
                    from: client.map(|node| vec![node]),
                    to: servers.map(|_| ids.into_iter().map(Node::Broker).collect()),
                    both_ways: true,
                },
            },
            FaultEffect::Partition(partition, _)
            | FaultEffect::Admin(CancelReassignment(partition)) => {
                Scope::Partitions(vec![index_of(partition)])
            }
            FaultEffect::Admin(Elect(partitions, _)) => {
                Scope::Partitions(ascending(partitions.iter().map(index_of)))
            }
            FaultEffect::Admin(Reassign(moves)) => {
                Scope::Partitions(moves.targets.keys().map(index_of).collect())
            }
            &FaultEffect::Admin(SetMinIsr(topic, _)) => {
                Scope::Partitions(self.spec.partitions_of(topic).map(PartitionIndex).collect())
            }
            &FaultEffect::Mirror { mirror, .. } => {
                let copies = self.spec.lag.mirrors[mirror].partitions.iter();
                Scope::Reader(ascending(copies.map(|(_, target)| index_of(target))))
            }
            FaultEffect::ShareWrites { .. } => Scope::Reader(Vec::new()),
        }
    }

    /// Replaces the dedicated voters on one side of a cut with the controller, if that side has the majority.
    /// A minority with no other nodes on its side keeps its names.
    fn with_controller(&self, mut side: Vec<Node>) -> Vec<Node> {
        if self.spec.quorum.has_majority(|_, node| side.contains(node)) {
            side.push(Node::Controller);
        }
        let is_voter = |node: &Node| matches!(node, Node::Voter(_));
        if !side.iter().all(is_voter) {
            side.retain(|node| !is_voter(node));
        }
        side
    }

    /// Returns all clients, and the brokers whose `broker.id` is not among `ids`.
    fn other_brokers_and_clients(&self, ids: &[i32]) -> Vec<Node> {
        let spec = self.spec;
        let brokers = spec.brokers.iter().map(|broker| broker.id);
        let others = brokers.filter(|id| !ids.contains(id)).map(Node::Broker);

        let producers = spec.producers.iter().map(|producer| &producer.name);
        let consumers = spec.consumers.iter().map(|consumer| &consumer.name);
        let groups = spec.lag.share_groups.iter().map(|group| &group.name);
        let clients = producers.chain(consumers).chain(groups);
        others.chain(clients.cloned().map(Node::Client)).collect()
    }
}

fn ascending(partitions: impl Iterator<Item = PartitionIndex>) -> Vec<PartitionIndex> {
    let mut sorted: Vec<_> = partitions.collect();
    sorted.sort_unstable();
    sorted
}
