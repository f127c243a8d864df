//! The links to the controller, and those to and between voters.

use super::transfer::Host;
use super::{Exposure, MessageId, Network, Peer};
use crate::engine::{SimDuration, SimTime};
use crate::spec::{ClusterSpec, LinkSpec, Node};
use isrlab_protocol::controller::BrokerIndex;
use isrlab_protocol::node::ConnectionId;
use isrlab_protocol::raft::RaftId;

impl Network {
    pub(super) fn add_controller_links(&mut self, spec: &ClusterSpec) {
        let controller_host = Host::default();
        for (index, broker) in (0..).map(BrokerIndex).zip(&spec.brokers) {
            let ends = [Node::Broker(broker.id), Node::Controller];
            let actor = format!("broker {}", broker.id);
            if self.has_voters() {
                let local = LinkSpec::constant(SimDuration::ZERO);
                self.add_link(Peer::Controller, index, ends, local, &actor)
                    .exposure = Exposure::Partitions;
                continue;
            }

            let host = self.transfers.brokers[index].clone();
            let routes = [
                self.transfers.route(&host, &controller_host, None),
                self.transfers.route(&controller_host, &host, None),
            ];
            self.add_link(Peer::Controller, index, ends, spec.controller_link, &actor)
                .routes = routes;
        }
    }

    /// Links each broker to each voter, and then each member of the quorum to each voter.
    pub(super) fn add_voter_links(&mut self, spec: &ClusterSpec) {
        self.first_voter_link = self.links.len() as u32;
        for (index, broker) in (0..).map(BrokerIndex).zip(&spec.brokers) {
            for voter in 0..self.voters as RaftId {
                self.add_voter_link(
                    Peer::Voter(voter),
                    index,
                    Node::Broker(broker.id),
                    voter,
                    spec,
                );
            }
        }
        for (member, node) in (0..).zip(spec.raft_members()) {
            for voter in 0..self.voters as RaftId {
                self.add_voter_link(
                    Peer::Raft(member, voter),
                    BrokerIndex(0),
                    node.clone(),
                    voter,
                    spec,
                );
            }
        }
    }

    /// Adds a link with the latency of `link.controller`, or with that between the racks of its ends if that is longer.
    fn add_voter_link(
        &mut self,
        peer: Peer,
        broker: BrokerIndex,
        client: Node,
        voter: RaftId,
        spec: &ClusterSpec,
    ) {
        let server = spec.quorum.voters[usize::from(voter)].node.clone();
        let between_racks = self
            .spec
            .rack_link(spec.rack_of(&client), spec.rack_of(&server));
        let round_trip =
            |link: &LinkSpec| link.request_latency.mean() + link.response_latency.mean();
        let link = between_racks
            .map(|link| link.follower)
            .filter(|link| round_trip(link) > round_trip(&spec.controller_link))
            .unwrap_or(spec.controller_link);

        let (actor, exposure) = match peer {
            Peer::Raft(member, _) if u32::from(member) < self.voters => {
                ("raft", Exposure::BetweenVoters)
            }
            Peer::Raft(..) => ("raft", Exposure::ToController),
            _ => ("channels", Exposure::ToController),
        };
        let actor = format!("{client} {actor}");
        self.add_link(peer, broker, [client, server], link, &actor)
            .exposure = exposure;
    }

    pub(crate) fn has_voters(&self) -> bool {
        self.voters > 0
    }

    /// Returns the link on which a broker sends its requests for the controller to a voter.
    pub(crate) fn voter_link(&self, broker: BrokerIndex, voter: RaftId) -> ConnectionId {
        ConnectionId(self.first_voter_link + u32::from(broker.0) * self.voters + u32::from(voter))
    }

    /// Returns the link on which a member of the quorum sends Raft's requests to a voter.
    pub(crate) fn raft_link(&self, member: RaftId, voter: RaftId) -> ConnectionId {
        let row = self.brokers.len() as u32 + u32::from(member);
        ConnectionId(self.first_voter_link + row * self.voters + u32::from(voter))
    }

    /// Whether observers get a message. They get none of Raft's, and none that only crosses a process on its way.
    pub(crate) fn is_shown(&self, id: MessageId) -> bool {
        let envelope = self.peek(id);
        let link = self.link(envelope.connection);
        let is_relayed = link.exposure == Exposure::Partitions
            && envelope.message.body.controller_call().is_some();
        !is_relayed && !matches!(link.peer, Peer::Raft(..))
    }

    /// Puts the controller of a cluster with ZooKeeper into a broker.
    pub(crate) fn move_controller(&mut self, host: BrokerIndex) {
        self.host = Some(Node::Broker(self.brokers[host].id));
    }

    /// Returns the end of the network partitions between a broker and the controller's host; 0 if there is none.
    pub(crate) fn cut_from_host(&self, broker: BrokerIndex) -> SimTime {
        let Some(host) = &self.host else {
            return SimTime::ZERO;
        };
        let own = Node::Broker(self.brokers[broker].id);
        let cuts = self
            .faults
            .iter()
            .filter(|fault| fault.separates(&own, host));
        cuts.map(|fault| fault.end).max().unwrap_or_default()
    }
}
