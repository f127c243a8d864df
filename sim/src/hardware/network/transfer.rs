//! Messages with records on links that use shared resources: cards, disks and links between racks.
//!
//! Each direction of a link transmits one message at a time, as a flow. A record passes the sender's
//! disk, the network and the receiver's disk in one flow, because real machines overlap these steps.
//! A message without records is small. It uses no capacity, but waits in the queues of full cards.
//!
//! A [`Route`] lists the shared resources of one direction, and queues its messages. [`Flows`] divides each
//! resource among the flows. [`Network::advance`] connects the two: it starts a flow when the previous one ends.

use std::collections::{BTreeMap, VecDeque};

use super::direction::Direction;
use super::flows::{Flows, ResourceId, Transfer};
use super::{Envelope, MessageId, Network, Peer, UNUSED};
use crate::engine::{SimDuration, SimTime};
use crate::event::{Event, Observer, Resource, ResourceUsage};
use crate::spec::{ClusterSpec, Device, Node};
use isrlab_protocol::Acks;
use isrlab_protocol::controller::BrokerIndex;
use isrlab_protocol::node::{Body, ConnectionId, Generation};

/// The longest time until the next wake-up. One that an earlier flow supersedes stays in the event
/// queue until its time, so this bounds their number.
const WAKE_UP_MAX: SimDuration = SimDuration::from_secs(1);

/// One direction of a link. It has at most one flow, and so identifies that flow.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Path {
    connection: ConnectionId,
    /// The index of the direction within its link.
    direction: usize,
}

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
    /// The resources that carry every byte: the cards, the link between the racks, and the receiver's disk.
    resources: Vec<ResourceId>,
    /// The sender's disk, which carries only the bytes that are not in its page cache.
    sender_disk: Option<ResourceId>,
    /// The messages that are not transmitted yet, each with the earliest end of its transmission. That is first the
    /// time at which it was sent. [`Route::start_next`] then adds the limits of its connection, and the queueing delay.
    queue: VecDeque<(MessageId, SimTime)>,
    /// Whether the first message of the queue is a flow.
    is_flowing: bool,
}

impl Route {
    pub(super) fn has_messages(&self) -> bool {
        !self.queue.is_empty()
    }

    /// Passes the queued messages without records to `deliver`, up to the first with records. That one becomes a flow.
    /// Does nothing while the route already has a flow.
    #[inline(always)]
    fn start_next(
        &mut self,
        path: Path,
        direction: &mut Direction,
        flows: &mut Flows<Path>,
        in_flight: &[Envelope],
        now: SimTime,
        deliver: &mut impl FnMut(MessageId, SimTime),
    ) {
        while !self.is_flowing
            && let Some((id, earliest_end)) = self.queue.front_mut()
        {
            // The limits of the connection itself and the queues of full cards apply to every message.
            let body = &in_flight[id.0 as usize].message.body;
            let start = now.max(*earliest_end);
            let bytes = body.bytes();
            let sent = direction.transmit(start, bytes);
            *earliest_end = sent.max(start + flows.queueing_delay(&self.resources));

            if !has_records(body) {
                deliver(*id, direction.propagate(*earliest_end));
                self.queue.pop_front();
                continue;
            }

            let transfer = Transfer {
                bytes,
                route: &self.resources,
                read: self.sender_disk.map(|disk| (disk, uncached_bytes(body))),
                window: direction.window_bytes(),
                time_min: sent - now,
            };
            flows.start(path, &transfer);
            self.is_flowing = true;
        }
    }
}

/// The shared resources of a cluster, and the flows on them.
#[derive(Clone, Debug)]
pub(super) struct Transfers {
    flows: Flows<Path>,
    pub brokers: Vec<Host>,
    /// The resource between two racks, keyed by the sending and the receiving rack.
    rack_links: BTreeMap<[String; 2], ResourceId>,
    /// The paths whose next message may be able to start.
    ready_paths: Vec<Path>,
    /// When [`Network::advance`] is next called at the latest.
    wakes_at: SimTime,
}

impl Transfers {
    pub(crate) fn new(spec: &ClusterSpec) -> Self {
        let has_fault = |device: Device| {
            spec.faults
                .iter()
                .any(|fault| fault.effect.device() == Some(device))
        };
        let has_card_fault = has_fault(Device::Card);
        let has_disk_fault = has_fault(Device::Disk);

        // A device becomes a resource only if it has a limit, or if a fault may give it one.
        let mut flows = Flows::default();
        let mut add = |resource, limit: Option<u64>, may_degrade| {
            (limit.is_some() || may_degrade).then(|| flows.add_resource(resource, limit))
        };
        let brokers: Vec<_> = spec
            .brokers
            .iter()
            .map(|broker| {
                let node = Node::Broker(broker.id);
                let machine = broker.machine;
                Host {
                    rack: broker.rack.clone(),
                    inbound: add(
                        Resource::Inbound(node.clone()),
                        machine.inbound,
                        has_card_fault,
                    ),
                    outbound: add(Resource::Outbound(node), machine.outbound, has_card_fault),
                    disk: add(Resource::Disk(broker.id), machine.disk, has_disk_fault),
                }
            })
            .collect();

        Transfers {
            flows,
            brokers,
            rack_links: BTreeMap::new(),
            ready_paths: Vec::new(),
            wakes_at: SimTime::ZERO,
        }
    }

    /// Returns the shared resource that limits the transmission in one direction of a link, if any does.
    pub(super) fn bottleneck(
        &self,
        connection: ConnectionId,
        direction: usize,
    ) -> Option<&Resource> {
        self.flows.bottleneck(Path {
            connection,
            direction,
        })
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
        let mut rack_link = None;
        if capacity.is_some()
            && let Some(from_rack) = &from.rack
            && let Some(to_rack) = &to.rack
        {
            let entry = self.rack_links.entry([from_rack.clone(), to_rack.clone()]);
            let resource = Resource::RackLink {
                from: from_rack.clone(),
                to: to_rack.clone(),
            };
            rack_link = Some(*entry.or_insert_with(|| self.flows.add_resource(resource, capacity)));
        }

        let resources = [from.outbound, rack_link, to.inbound, to.disk];
        let resources: Vec<_> = resources.into_iter().flatten().collect();
        if resources.is_empty() && from.disk.is_none() {
            return None;
        }
        Some(Box::new(Route {
            resources,
            sender_disk: from.disk,
            queue: VecDeque::new(),
            is_flowing: false,
        }))
    }

    /// Returns when a message that is sent at `now` has passed the queues of a route; `None` if it
    /// becomes a flow, or must wait for one.
    pub(crate) fn passes_at(&self, route: &Route, body: &Body, now: SimTime) -> Option<SimTime> {
        let is_flow = has_records(body)
            && route
                .resources
                .iter()
                .chain(&route.sender_disk)
                .any(|&id| self.flows.is_limited(id));
        if is_flow || !route.queue.is_empty() {
            return None;
        }
        Some(now + self.flows.queueing_delay(&route.resources))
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

/// Returns the bytes of a message that its sender must read from its disk.
fn uncached_bytes(body: &Body) -> u64 {
    match body {
        Body::FetchResponse(response) => response.uncached_bytes,
        Body::ShareFetchResponse(response) => response.uncached_bytes,
        _ => 0,
    }
}

/// Whether a message is still transmitted after its connection has closed; see [`Network::abort`].
fn survives_close(body: &Body) -> bool {
    match body {
        Body::Closed => true,
        Body::Produce(request) => request.batches.iter().any(|batch| batch.acks == Acks::None),
        _ => false,
    }
}

impl Network {
    /// Queues a message for which [`Self::arrival`] has returned `None`. Call [`Self::advance`] next.
    pub(crate) fn enqueue(&mut self, id: MessageId, at: SimTime) {
        let envelope = self.peek(id);
        let path = Path {
            connection: envelope.connection,
            direction: envelope.direction(),
        };
        let route = self.links[path.connection].routes[path.direction].as_mut();
        route.expect("it is shared").queue.push_back((id, at));
        self.transfers.ready_paths.push(path);
    }

    /// Drops the messages that a closed connection has not transmitted. Call [`Self::advance`] next.
    ///
    /// Requests with acks=0 stay, because their producer counts them as sent. So does the message
    /// that closes the connection.
    pub(crate) fn abort(&mut self, connection: ConnectionId, generation: Generation) {
        for (direction, route) in self.links[connection].routes.iter_mut().enumerate() {
            let Some(route) = route else { continue };
            let first = route.queue.front().copied();
            route.queue.retain(|&(id, _)| {
                let message = &self.in_flight[id.0 as usize].message;
                let is_dropped = message.generation == generation && !survives_close(&message.body);
                if is_dropped {
                    self.in_flight[id.0 as usize] = UNUSED;
                    self.free_ids.push(id);
                }
                !is_dropped
            });

            // Only the first message can be a flow. If it was dropped, the next one may start.
            if route.queue.front().copied() != first {
                route.is_flowing = false;
                let path = Path {
                    connection,
                    direction,
                };
                self.transfers.flows.cancel(path);
                self.transfers.ready_paths.push(path);
            }
        }
    }

    /// Limits a disk or a card to `limit` bytes per second. Call [`Self::advance`] next.
    pub(crate) fn add_limit(&mut self, broker: BrokerIndex, device: Device, limit: u64) {
        for id in self.device_resources(broker, device).into_iter().flatten() {
            self.transfers.flows.add_limit(id, limit);
        }
    }

    /// Ends a limit that [`Self::add_limit`] has set. Call [`Self::advance`] next.
    pub(crate) fn remove_limit(&mut self, broker: BrokerIndex, device: Device, limit: u64) {
        for id in self.device_resources(broker, device).into_iter().flatten() {
            self.transfers.flows.remove_limit(id, limit);
        }
    }

    /// Returns the resources of a broker's device. A card has one for each direction.
    fn device_resources(&self, broker: BrokerIndex, device: Device) -> [Option<ResourceId>; 2] {
        let resources = &self.transfers.brokers[broker];
        match device {
            Device::Disk => [resources.disk, None],
            Device::Card => [resources.inbound, resources.outbound],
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
            let link = &mut self.links[path.connection];
            let route = link.routes[path.direction]
                .as_mut()
                .expect("a flow has a route");
            let (id, earliest_end) = route.queue.pop_front().expect("a flow has a message");
            route.is_flowing = false;
            let arrival = link.directions[path.direction].propagate(now.max(earliest_end));
            deliver(id, arrival);
            transfers.ready_paths.push(path);
        }

        for path in transfers.ready_paths.drain(..) {
            let link = &mut self.links[path.connection];
            let route = link.routes[path.direction].as_mut().expect("it is shared");
            let direction = &mut link.directions[path.direction];
            let flows = &mut transfers.flows;
            route.start_next(path, direction, flows, &self.in_flight, now, &mut deliver);
        }

        let next = transfers.flows.next_completion()?.min(now + WAKE_UP_MAX);
        let wakes_in_time = now < transfers.wakes_at && transfers.wakes_at <= next;
        if wakes_in_time {
            return None;
        }
        transfers.wakes_at = next;
        Some(next)
    }

    /// Emits the use of each shared resource since the previous call.
    pub(crate) fn sample(&mut self, at: SimTime, observer: &mut dyn Observer) {
        self.transfers.flows.sample(at, |utilisation| {
            observer.emit(at, Event::Utilisation(*utilisation))
        });
    }

    /// Returns the use of all shared resources, and of the socket buffers that were ever full.
    pub(crate) fn usage(&self, end: SimTime) -> Vec<ResourceUsage> {
        let windows = self.links.iter().flat_map(|link| {
            let [client, server] = &*link.ends;
            let [requests, responses] = &link.directions;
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
