//! Links that are slow, silent or lossy, and networks that fall apart.

use crate::cluster::Cluster;
use crate::cluster::network::Direction;
use crate::cluster::spec::{FaultKind, LinkEnd, LinkSelector, Node};

/// Whether a selector fits the link from a client to a broker.
fn fits(link: &LinkSelector, client: &LinkEnd, broker: i32) -> bool {
    link.broker.is_none_or(|id| id == broker) && link.client.as_ref().is_none_or(|end| end == client)
}

/// Whether a network partition holds back the requests of a connection, and its responses.
fn separates((from, to): (&[Node], &[Node]), both_ways: bool, ends: &[Node; 2]) -> [bool; 2] {
    let forwards = from.contains(&ends[0]) && to.contains(&ends[1]);
    let backwards = from.contains(&ends[1]) && to.contains(&ends[0]);
    [forwards || (both_ways && backwards), backwards || (both_ways && forwards)]
}

/// Whether a fault holds back a follower's fetches, and their responses.
fn stalls(kind: &FaultKind, follower: i32, leader: i32) -> [bool; 2] {
    match kind {
        FaultKind::LinkStall { link, .. } => [fits(link, &LinkEnd::Broker(follower), leader); 2],
        FaultKind::Partition { from, to, both_ways, .. } => {
            separates((from, to), *both_ways, &[follower, leader].map(Node::Broker))
        }
        _ => [false; 2],
    }
}

impl Cluster {
    /// Calls `act` on the ends of every connection and its directions, there and back.
    fn for_each_connection(&mut self, mut act: impl FnMut([Node; 2], &mut Direction, &mut Direction)) {
        let brokers = &self.brokers;
        let broker = |index: u32| Node::Broker(brokers[index as usize].id);
        for fetcher in &mut self.fetchers {
            let ends = [broker(fetcher.follower_broker), broker(fetcher.leader_broker)];
            act(ends, &mut fetcher.to_leader, &mut fetcher.to_follower);
        }
        for connection in self.connections.iter_mut() {
            let at_broker = &mut connection.at_broker;
            let producer = self.producers[at_broker.producer as usize].spec.name.clone();
            let ends = [Node::Client(producer), broker(at_broker.broker)];
            act(ends, &mut connection.to_broker, &mut at_broker.to_producer);
        }
        for (session, consumer, index) in self.consumers.ends_of_all() {
            let ends = [Node::Client(consumer.clone()), broker(index)];
            act(ends, &mut session.to_broker, &mut session.to_consumer);
        }
        for (index, process) in self.controller.iter_mut().flat_map(|node| &mut node.brokers).enumerate() {
            let ends = [broker(index as u32), Node::Controller];
            act(ends, &mut process.to_controller, &mut process.from_controller);
        }
    }

    /// Calls `act` on both directions of every connection that the selector fits; returns
    /// whether there was one.
    pub(super) fn for_each_direction(
        &mut self,
        link: &LinkSelector,
        mut act: impl FnMut(&mut Direction),
    ) -> bool {
        let mut any = false;
        self.for_each_connection(|ends, there, back| {
            let (client, broker) = match ends {
                [Node::Broker(id), Node::Broker(broker)] => (LinkEnd::Broker(id), broker),
                [Node::Client(name), Node::Broker(broker)] => (LinkEnd::Client(name), broker),
                _ => return,
            };
            if fits(link, &client, broker) {
                act(there);
                act(back);
                any = true;
            }
        });
        any
    }

    /// Applies the faults that are under way to the connection of a new fetcher.
    pub(crate) fn apply_lasting_faults(&self, follower: i32, leader: i32, both: [&mut Direction; 2]) {
        let client = &LinkEnd::Broker(follower);
        for (way, direction) in both.into_iter().enumerate() {
            for fault in &self.faults {
                let Some(ends) = fault.ends else { continue };
                match &fault.spec.kind {
                    kind if stalls(kind, follower, leader)[way] => direction.stall_until(ends),
                    FaultKind::LinkDelay { link, extra, .. } if fits(link, client, leader) => {
                        direction.add_delay(*extra);
                    }
                    FaultKind::LinkLoss { link, one_in, .. } if fits(link, client, leader) => {
                        let purpose = format!("lost messages {way} of fetcher {}", self.fetchers.len());
                        direction.lose(Some((*one_in, self.streams.stream(&fault.spec.name, &purpose))));
                    }
                    _ => {}
                }
            }
        }
    }

    /// Whether a fault of the network keeps one broker from fetching from another.
    pub(crate) fn cannot_fetch(&self, follower: i32, leader: i32) -> bool {
        let mut lasting = self.faults.iter().filter(|fault| fault.ends.is_some());
        lasting.any(|fault| stalls(&fault.spec.kind, follower, leader).contains(&true))
    }

    /// Calls `act` on every direction of a connection from a node in `from` to one in `to`, and with
    /// `both_ways` also on those back. Returns whether there was one.
    pub(super) fn for_each_between(
        &mut self,
        (from, to): (&[Node], &[Node]),
        both_ways: bool,
        mut act: impl FnMut(&mut Direction),
    ) -> bool {
        let mut any = false;
        self.for_each_connection(|ends, there, back| {
            for (is_cut, direction) in separates((from, to), both_ways, &ends).into_iter().zip([there, back])
            {
                if is_cut {
                    act(direction);
                    any = true;
                }
            }
        });
        any
    }
}
