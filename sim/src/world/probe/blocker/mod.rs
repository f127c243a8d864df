//! Reads what blocks the subject of a wait now.
//!
//! A reading follows the request from the client to the leader, and on to the follower that the leader awaits. The first
//! obstacle on that way wins. A client's backoff comes last, so that a loop of retries has the cause of its failures.
//!
//! `client.rs` has the clients, `partition.rs` the leader and its replicas, and `ending.rs` the events that end a span.
//! This file has the processes and the links, which all of them need.

mod client;
mod ending;
mod partition;

use super::Subject;
use super::notes::Notes;
use super::spans::Spans;
use crate::engine::{SimDuration, SimTime};
use crate::event::{PartitionIndex, Resource};
use crate::hardware::network::{ActiveFault, Obstacle};
use crate::spec::{BrokerFault, ClusterSpec, Device, FaultEffect, Impairment, Node};
use crate::wait::{Blocker, WaitCause, WaitKind, WaitSpan};
use crate::world::Cluster;
use isrlab_protocol::controller::BrokerIndex;
use isrlab_protocol::node::{ConnectionId, Generation};
use std::cell::Cell;

/// If nothing blocks and nothing moves for this long, the cause is unknown.
const PROGRESS_INTERVAL_MAX: SimDuration = SimDuration::from_secs(1);

/// One TCP connection.
type Socket = (ConnectionId, Generation);

/// The cluster at one moment, as the subject of one wait meets it.
pub(super) struct Reader<'a> {
    cluster: &'a Cluster,
    spec: &'a ClusterSpec,
    notes: &'a Notes,
    subject: &'a Subject,
    /// The piece of the latest reading, and the span before that.
    earlier: [Option<&'a WaitSpan>; 2],
    now: SimTime,
    /// The producer whose record the latest reading has followed. [`Self::blocker`] replaces it.
    pub producer: Cell<Option<u32>>,
}

impl From<WaitCause> for Blocker {
    fn from(cause: WaitCause) -> Self {
        Blocker {
            cause,
            ..Blocker::default()
        }
    }
}

impl<'a> Reader<'a> {
    pub(super) fn new(
        cluster: &'a Cluster,
        notes: &'a Notes,
        subject: &'a Subject,
        spans: &'a Spans,
        now: SimTime,
    ) -> Self {
        Reader {
            cluster,
            spec: &cluster.spec,
            notes,
            subject,
            earlier: spans.current(),
            now,
            producer: Cell::new(spans.producer),
        }
    }

    pub(super) fn blocker(&self) -> Blocker {
        let Subject {
            wait,
            partition,
            clients,
            ..
        } = self.subject;
        let mut blocker = match wait.kind {
            WaitKind::Consumer => self.of_consumer(clients[0], *partition),
            WaitKind::Replica => self.of_missing_replica(*partition, wait.replica),
            _ => self.of_producers(clients.iter().copied(), *partition),
        };
        blocker.behind.take_if(|other| *other == wait.partition);
        if wait.clients.len() == 1 && wait.kind != WaitKind::Consumer {
            blocker.producer = None;
        }

        // An effect can outlast its fault, and a fault that has replaced a leader is why the client has an old one.
        for earlier in self.earlier.into_iter().flatten().map(|span| &span.blocker) {
            let is_same = (&earlier.cause, &earlier.root) == (&blocker.cause, &blocker.root);
            if blocker.fault.is_none()
                && (is_same || matches!(blocker.cause, WaitCause::OldLeader { .. }))
            {
                blocker.fault.clone_from(&earlier.fault);
            }
        }

        // A controller would not have acted on a silent broker within so short a wait.
        let replication = &self.spec.replication;
        let patience = replication
            .replica_lag_time_max
            .min(replication.session_timeout(&self.spec.profile) * 2 / 3);
        if wait.length() < patience
            && matches!(
                blocker.cause,
                WaitCause::Paused { .. } | WaitCause::Cut { .. }
            )
        {
            blocker.no_remedy = None;
        }

        if blocker.cause == WaitCause::RoundTrips && self.has_stood_still() {
            return WaitCause::Unknown.into();
        }
        blocker
    }

    /// Whether nothing has blocked the subject for a while, and yet neither its partition nor its client has moved.
    fn has_stood_still(&self) -> bool {
        let Subject {
            wait,
            partition,
            clients,
            ..
        } = self.subject;
        let by_client = if wait.kind == WaitKind::Consumer {
            &self.notes.read_at
        } else {
            &self.notes.acknowledged_at
        };
        let times = clients.iter().map(|&client| by_client[client as usize]);
        let progress_at = times.fold(self.notes.partitions[*partition].progress_at, SimTime::max);

        let [piece, _] = self.earlier;
        let is_stale = |since: SimTime| self.now - since > PROGRESS_INTERVAL_MAX;
        is_stale(progress_at)
            && piece.is_some_and(|piece| match piece.blocker.cause {
                WaitCause::RoundTrips => is_stale(piece.from),
                WaitCause::Unknown => true,
                _ => false,
            })
    }

    fn id(&self, broker: BrokerIndex) -> i32 {
        self.spec.brokers[broker].id
    }

    fn node(&self, broker: BrokerIndex) -> Node {
        Node::Broker(self.id(broker))
    }

    /// Returns the controller's leader of a partition.
    fn leader(&self, partition: PartitionIndex) -> Option<BrokerIndex> {
        Some(
            self.spec
                .broker_index(self.notes.partitions[partition].leader?),
        )
    }

    fn fault_name(&self, fault: Option<usize>) -> Option<String> {
        Some(self.spec.faults[fault?].name.clone())
    }

    fn because_of(&self, fault: Option<usize>, cause: WaitCause) -> Blocker {
        Blocker {
            fault: self.fault_name(fault),
            ..cause.into()
        }
    }

    /// Blames the latest stop of a broker for a `cause`.
    fn after_stop(&self, broker: i32, cause: WaitCause) -> Blocker {
        self.because_of(self.notes.stopped_by.get(&broker).copied(), cause)
    }

    /// Returns why a broker's process handles nothing, if so.
    fn of_process(&self, index: BrokerIndex) -> Option<Blocker> {
        let (process, machine) = (
            &self.cluster.brokers[index],
            &self.cluster.environment.machines[index],
        );
        let broker = self.id(index);

        if !process.is_running() {
            Some(self.after_stop(broker, WaitCause::Stopped { broker }))
        } else if machine.is_paused() {
            let fault = self
                .notes
                .latest(|fault, _| machine.is_paused_by(fault as u32));
            Some(self.because_of(fault, WaitCause::Paused { broker }))
        } else if process.is_serving() {
            None
        } else if process.is_stopping() {
            Some(self.after_stop(broker, WaitCause::ShuttingDown { broker }))
        } else if self.notes.unregistered.contains(&broker) {
            Some(self.after_stop(broker, WaitCause::Unregistered { broker }))
        } else {
            Some(self.after_stop(broker, WaitCause::Starting { broker }))
        }
    }

    /// Returns the `cause` of a broker that is out of touch with the controller, with the fault behind that.
    fn out_of_touch(&self, index: BrokerIndex, cause: WaitCause) -> Blocker {
        let voters = self.spec.quorum.voters.iter().map(|voter| &voter.node);
        let own = self.node(index);
        let others = voters
            .chain([&Node::Controller])
            .filter(|&other| *other != own);
        let cut_after = |at: SimTime| {
            others.clone().find_map(|other| {
                self.link_fault([&own, other], |fault| fault.how.is_cut() && fault.end > at)
            })
        };

        let delay = self.notes.latest(|fault, occurrence| {
            let effect = &self.spec.faults[fault].effect;
            let delays = matches!(
                effect,
                FaultEffect::Brokers(_, BrokerFault::MetadataDelay(_)) | FaultEffect::Hold { .. }
            );
            delays && occurrence.end > self.now && occurrence.scope.affects_broker(self.id(index))
        });
        // A connection stays silent after a cut, until TCP retransmits.
        let active = cut_after(self.now).or(self.fault_name(delay));
        Blocker {
            fault: active.or_else(|| cut_after(self.subject.wait.from)),
            ..cause.into()
        }
    }

    /// Returns why a broker takes long for a request or a write.
    fn of_handler(&self, index: BrokerIndex) -> Blocker {
        let broker = self.id(index);
        let fault = self
            .notes
            .latest(|fault, occurrence| match self.spec.faults[fault].effect {
                // A request that began during the fault still takes the longer time.
                FaultEffect::Brokers(_, BrokerFault::DiskDelay { extra, .. }) => {
                    self.now - occurrence.end < extra && occurrence.scope.affects_broker(broker)
                }
                _ => false,
            });
        match fault {
            Some(_) => self.because_of(fault, WaitCause::SlowDisk { broker }),
            None => WaitCause::HandlersBusy { broker }.into(),
        }
    }

    /// Returns the name of the latest fault between a client and a server that `is_wanted` selects.
    fn link_fault(
        &self,
        ends: [&Node; 2],
        is_wanted: impl Fn(&ActiveFault) -> bool,
    ) -> Option<String> {
        let faults = self.notes.link_faults.values();
        let own =
            faults.filter(|fault| is_wanted(fault) && fault.links.directions(ends).contains(&true));
        own.max_by_key(|fault| fault.start)
            .map(|fault| fault.name.clone())
    }

    /// Returns the cut between a client or follower and a broker, if there is one.
    fn of_cut(&self, client: &Node, server: BrokerIndex) -> Option<Blocker> {
        let server = self.node(server);
        let fault = self.link_fault([client, &server], |fault| {
            fault.how.is_cut() && fault.end > self.now
        })?;
        let [from, to] = [client, &server].map(|node| self.name(node));
        Some(Blocker {
            fault: Some(fault),
            ..WaitCause::Cut { from, to }.into()
        })
    }

    /// Returns what delays the messages of a connection; `None` if it has none, or if they take their usual short time.
    fn of_connection(&self, socket @ (connection, _): Socket) -> Option<Blocker> {
        let network = &self.cluster.environment.network;
        let (obstacle, nodes) = network.obstacle(socket, self.now)?;
        let ends = network.link(connection).ends.each_ref();
        let [from, to] = nodes.map(|node| self.name(node));

        // A message that left during a fault still takes the longer time.
        let delay = self.link_fault(ends, |fault| match fault.how {
            Impairment::Delay(extra) => self.now - fault.end < extra,
            Impairment::Jitter(_) | Impairment::Loss(_) => self.now < fault.end,
            Impairment::Stall | Impairment::Drop => false,
        });
        let (cause, fault) = match obstacle {
            Obstacle::Retransmission => {
                let cut = self.link_fault(ends, |fault| fault.how == Impairment::Drop);
                (WaitCause::Retransmission { from, to }, cut)
            }
            Obstacle::Held(fault) => (
                WaitCause::Delayed { from, to },
                self.fault_name(Some(fault as usize)),
            ),
            Obstacle::Saturated(resource) if delay.is_none() => {
                let fault = self.limiting_fault(&resource, ends);
                (WaitCause::Saturated { resource }, fault)
            }
            Obstacle::InFlight(false) if delay.is_none() => return None,
            Obstacle::Saturated(_) | Obstacle::InFlight(_) => {
                // Both directions are slow, so name them in one order.
                let [from, to] = ends.map(|node| self.name(node));
                (WaitCause::Delayed { from, to }, delay)
            }
        };
        Some(Blocker {
            fault,
            ..cause.into()
        })
    }

    /// Returns the name of the active fault that limits a `resource` of one of the `ends` of a connection.
    fn limiting_fault(&self, resource: &str, ends: [&Node; 2]) -> Option<String> {
        let fault = self.notes.latest(|fault, occurrence| {
            let limits = |node: &Node| {
                let &Node::Broker(id) = node else {
                    return false;
                };
                let resources = match self.spec.faults[fault].effect.device() {
                    Some(Device::Disk) => vec![Resource::Disk(id)],
                    Some(Device::Card) => vec![
                        Resource::Inbound(node.clone()),
                        Resource::Outbound(node.clone()),
                    ],
                    None => Vec::new(),
                };
                occurrence.scope.affects_broker(id)
                    && resources.iter().any(|own| own.to_string() == resource)
            };
            occurrence.end > self.now && ends.into_iter().any(limits)
        });
        self.fault_name(fault)
    }

    /// Names a node. A client has its rack, because a fault of that rack can be why it waits.
    fn name(&self, node: &Node) -> String {
        let Node::Client(name) = node else {
            return node.to_string();
        };
        let producers = self
            .spec
            .producers
            .iter()
            .map(|producer| (&producer.name, &producer.host));
        let consumers = self
            .spec
            .consumers
            .iter()
            .map(|consumer| (&consumer.name, &consumer.host));
        let host = producers.chain(consumers).find(|&(own, _)| own == name);
        match host.and_then(|(_, host)| host.rack.as_ref()) {
            Some(rack) => format!("{name} in rack {rack}"),
            None => name.clone(),
        }
    }
}
