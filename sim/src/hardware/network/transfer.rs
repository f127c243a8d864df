//! Messages with records on links that use shared resources: cards, disks and links between racks.
//!
//! Each direction of a link transmits one message at a time, as a flow. A record passes the sender's
//! disk, the network and the receiver's disk in one flow, because real machines overlap these steps.
//! A message without records is small. It uses no capacity, but waits in the queues of full cards.

use std::collections::{BTreeMap, VecDeque};

use super::flows::{Flows, ResourceId, Transfer};
use super::{MessageId, Network, Peer, UNUSED};
use crate::engine::{SimDuration, SimTime};
use crate::event::{Event, Observer, Resource, ResourceUsage};
use crate::protocol::Acks;
use crate::protocol::controller::BrokerIndex;
use crate::protocol::node::{Body, ConnectionId, Generation};
use crate::spec::{ClusterSpec, Device, Node};

/// The longest time until the next wake-up. One that an earlier flow supersedes stays in the event
/// queue until its time, so this bounds their number.
const WAKE_UP_MAX: SimDuration = SimDuration::from_secs(1);

/// A link, and the index of one of its directions.
type Path = (ConnectionId, usize);

/// The place of a node in the network, and those of its resources that can have a limit.
#[derive(Clone, Debug, Default)]
pub(super) struct Host {
    pub rack: Option<String>,
    inbound: Option<ResourceId>,
    outbound: Option<ResourceId>,
    disk: Option<ResourceId>,
}

/// The shared resources of one direction of a link.
#[derive(Clone, Debug)]
pub(super) struct Route {
    resources: Vec<ResourceId>,
    sender_disk: Option<ResourceId>,
    /// The messages that are not transmitted yet, each with the earliest end of its transmission.
    queue: VecDeque<(MessageId, SimTime)>,
    /// Whether the first of them is a flow.
    is_flowing: bool,
}

#[derive(Clone, Debug)]
pub(super) struct Transfers {
    flows: Flows<Path>,
    pub brokers: Vec<Host>,
    /// By the sending and the receiving rack.
    rack_links: BTreeMap<[String; 2], ResourceId>,
    /// The paths whose next message may be able to start.
    ready: Vec<Path>,
    /// When [`Network::advance`] is next called at the latest.
    wakes_at: SimTime,
}

impl Transfers {
    pub(crate) fn new(spec: &ClusterSpec) -> Self {
        let mut flows = Flows::default();
        let [slow_card, slow_disk] = [Device::Card, Device::Disk].map(|device| {
            spec.faults
                .iter()
                .any(|it| it.effect.device() == Some(device))
        });
        let mut add = |resource, limit: Option<u64>, may_degrade| {
            (limit.is_some() || may_degrade).then(|| flows.add_resource(resource, limit))
        };
        let brokers = Vec::from_iter(spec.brokers.iter().map(|broker| {
            let (node, machine) = (Node::Broker(broker.id), broker.machine);
            Host {
                rack: broker.rack.clone(),
                inbound: add(Resource::Inbound(node.clone()), machine.inbound, slow_card),
                outbound: add(Resource::Outbound(node), machine.outbound, slow_card),
                disk: add(Resource::Disk(broker.id), machine.disk, slow_disk),
            }
        }));
        Transfers {
            flows,
            brokers,
            rack_links: BTreeMap::new(),
            ready: Vec::new(),
            wakes_at: SimTime::ZERO,
        }
    }

    /// Adds a client. Only the direction of its card that carries records is a resource.
    pub(crate) fn add_client(&mut self, peer: Peer, name: &str, spec: &super::ClientHost) -> Host {
        let mut host = Host {
            rack: spec.rack.clone(),
            ..Host::default()
        };
        let node = Node::Client(name.to_owned());
        let (side, resource) = match peer {
            Peer::Producer(_) => (&mut host.outbound, Resource::Outbound(node)),
            _ => (&mut host.inbound, Resource::Inbound(node)),
        };
        *side = spec
            .bandwidth
            .map(|limit| self.flows.add_resource(resource, Some(limit)));
        host
    }

    /// Returns the route from one host to another; `None` if nothing on it is shared. `capacity` is
    /// that between their racks.
    pub(crate) fn route(
        &mut self,
        from: &Host,
        to: &Host,
        capacity: Option<u64>,
    ) -> Option<Box<Route>> {
        let racks = capacity.and_then(|_| from.rack.clone().zip(to.rack.clone()));
        let rack_link = racks.map(|(from, to)| {
            let entry = self.rack_links.entry([from.clone(), to.clone()]);
            let resource = Resource::RackLink { from, to };
            *entry.or_insert_with(|| self.flows.add_resource(resource, capacity))
        });
        let resources = [from.outbound, rack_link, to.inbound, to.disk];
        let resources = Vec::from_iter(resources.into_iter().flatten());
        (!resources.is_empty() || from.disk.is_some()).then(|| {
            Box::new(Route {
                resources,
                sender_disk: from.disk,
                queue: VecDeque::new(),
                is_flowing: false,
            })
        })
    }

    /// Returns when a message that is sent at `now` has passed the queues of a route; `None` if it
    /// becomes a flow, or must wait for one.
    pub(crate) fn passes_at(&self, route: &Route, body: &Body, now: SimTime) -> Option<SimTime> {
        let mut resources = route.resources.iter().chain(&route.sender_disk);
        let is_flow = has_records(body) && resources.any(|&id| self.flows.is_limited(id));
        (route.queue.is_empty() && !is_flow)
            .then(|| now + self.flows.queueing_delay(&route.resources))
    }
}

fn has_records(body: &Body) -> bool {
    match body {
        Body::Produce(request) => !request.batches.is_empty(),
        Body::FetchResponse(response) => response.bytes > 0,
        Body::ShareFetchResponse(response) => response.bytes > 0,
        _ => false,
    }
}

impl Network {
    /// Queues a message for which [`Self::arrival`] has returned `None`. Call [`Self::advance`] next.
    pub(crate) fn enqueue(&mut self, id: MessageId, at: SimTime) {
        let envelope = self.peek(id);
        let path = (envelope.connection, envelope.direction());
        let route = self.links[path.0].routes[path.1].as_mut();
        route.expect("it is shared").queue.push_back((id, at));
        self.transfers.ready.push(path);
    }

    /// Drops the messages that a closed connection has not transmitted. Call [`Self::advance`] next.
    ///
    /// Requests with acks=0 stay, because their producer counts them as sent. So does the message
    /// that closes the connection.
    pub(crate) fn abort(&mut self, connection: ConnectionId, generation: Generation) {
        for (index, route) in self.links[connection].routes.iter_mut().enumerate() {
            let Some(route) = route else { continue };
            let first = route.queue.front().copied();
            route.queue.retain(|&(id, _)| {
                let message = &self.in_flight[id.0 as usize].message;
                let is_dropped = match &message.body {
                    Body::Closed => false,
                    Body::Produce(it) if it.batches.iter().any(|it| it.acks == Acks::None) => false,
                    _ => message.generation == generation,
                };
                if is_dropped {
                    self.in_flight[id.0 as usize] = UNUSED;
                    self.free.push(id);
                }
                !is_dropped
            });
            if route.queue.front().copied() != first {
                route.is_flowing = false;
                self.transfers.flows.cancel((connection, index));
                self.transfers.ready.push((connection, index));
            }
        }
    }

    /// Starts or ends a fault that limits a disk or a card to `limit` bytes per second. Call [`Self::advance`] next.
    pub(crate) fn degrade(
        &mut self,
        broker: BrokerIndex,
        device: Device,
        limit: u64,
        applies: bool,
    ) {
        let Transfers { brokers, flows, .. } = &mut self.transfers;
        let resources = match device {
            Device::Disk => [brokers[broker].disk, None],
            Device::Card => [brokers[broker].inbound, brokers[broker].outbound],
        };
        for id in resources.into_iter().flatten() {
            flows.set_limit(id, limit, applies);
        }
    }

    /// Completes and starts the transmissions that are due, and passes each transmitted message to
    /// `deliver` with its arrival time. Returns when to call it again, unless an earlier result covers that.
    pub(crate) fn advance(
        &mut self,
        now: SimTime,
        mut deliver: impl FnMut(MessageId, SimTime),
    ) -> Option<SimTime> {
        let transfers = &mut self.transfers;
        transfers.flows.progress(now);
        while let Some(path) = transfers.flows.pop_complete() {
            let link = &mut self.links[path.0];
            let route = link.routes[path.1].as_mut().expect("a flow has a route");
            let (id, earliest) = route.queue.pop_front().expect("a flow has a message");
            route.is_flowing = false;
            deliver(id, link.directions[path.1].propagate(now.max(earliest)));
            transfers.ready.push(path);
        }
        for path in transfers.ready.drain(..) {
            let link = &mut self.links[path.0];
            let route = link.routes[path.1].as_mut().expect("it is shared");
            let direction = &mut link.directions[path.1];
            while let (false, Some((id, at))) = (route.is_flowing, route.queue.front_mut()) {
                let body = &self.in_flight[id.0 as usize].message.body;
                let (start, bytes) = (now.max(*at), body.bytes());
                let sent = direction.transmit(start, bytes);
                *at = sent.max(start + transfers.flows.queueing_delay(&route.resources));
                if !has_records(body) {
                    deliver(*id, direction.propagate(*at));
                    route.queue.pop_front();
                    continue;
                }
                let read = match body {
                    Body::FetchResponse(response) => response.uncached_bytes,
                    Body::ShareFetchResponse(response) => response.uncached_bytes,
                    _ => 0,
                };
                let transfer = Transfer {
                    bytes,
                    route: &route.resources,
                    read: route.sender_disk.map(|disk| (disk, read)),
                    window: direction.window_bytes(),
                    time_min: sent - now,
                };
                transfers.flows.start(path, &transfer);
                route.is_flowing = true;
            }
        }
        let next = transfers.flows.next_completion()?.min(now + WAKE_UP_MAX);
        (next < transfers.wakes_at || transfers.wakes_at <= now).then(|| {
            transfers.wakes_at = next;
            next
        })
    }

    pub(crate) fn sample(&mut self, at: SimTime, observer: &mut dyn Observer) {
        self.transfers
            .flows
            .sample(at, |it| observer.emit(at, Event::Utilisation(*it)));
    }

    /// Returns the use of all shared resources, and of the socket buffers that were ever full.
    pub(crate) fn usage(&self, end: SimTime) -> Vec<ResourceUsage> {
        let windows = self.links.iter().flat_map(|link| {
            let ([client, server], [requests, responses]) = (&*link.ends, &link.directions);
            [
                requests.usage(client, server, end),
                responses.usage(server, client, end),
            ]
        });
        let windows = windows.flatten().filter(|usage| usage.full_ns > 0);
        self.transfers
            .flows
            .clone()
            .usage(end)
            .chain(windows)
            .collect()
    }
}
