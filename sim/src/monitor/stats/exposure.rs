//! Finds the records that meet each fault. [`Exposure`] has the definition and the result.
//!
//! Each occurrence of a fault starts some [`Action`]s. A *route* is the way of one client's records to or from one
//! partition, and it *needs* the targets of some actions.
//!
//! When an action begins, a *scan* visits each route on which a record already waits. After that, only the first
//! record on each route is visited. So the other records cost one comparison.

use crate::engine::SimTime;
use crate::event::{PartitionIndex, Stream};
use crate::monitor::tracker::{Reader, Readers, Tracker};
use crate::spec::{ClusterSpec, LinkSet, Node};
use crate::summary::{Exposure, FaultExposure};
use crate::view::View;
use isrlab_protocol::controller::BrokerIndex;
use isrlab_protocol::{Acks, ReplicaSlot};

/// One effect of a fault, for as long as it lasts.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Action {
    /// The index of the fault in the specification.
    pub fault: usize,
    pub target: ActionTarget,
    /// The action lasts up to this time, and then until `awaits` has happened.
    pub until: SimTime,
    pub awaits: Option<Awaited>,
    /// Whether it destroys or copies the stored records of the partitions that need its target.
    pub handles_stored: bool,
}

/// What an [`Action`] acts on.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum ActionTarget {
    /// Every record needs the controller. With KRaft, that is the quorum of all voters.
    Controller,
    /// A broker that the fault stops.
    StoppedBroker(BrokerIndex),
    /// A broker whose process the fault freezes, or whose disk it slows. That affects its controller too.
    PausedBroker(BrokerIndex),
    /// The replicas of a broker, but only while it runs. Its voter is not affected.
    RunningBroker(BrokerIndex),
    /// These partitions, in ascending order.
    Partitions(Vec<PartitionIndex>),
    /// These links, but only between running brokers and their clients.
    Links(LinkSet),
    /// The mirror with this index.
    Mirror(usize),
    /// The share group with this index.
    ShareGroup(usize),
}

/// The event that ends an [`Action`].
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Awaited {
    /// The stopped broker serves requests again.
    Restart,
    /// The operator of the fault has finished.
    Operator,
    /// None of these partitions is being reassigned.
    Moves(Vec<PartitionIndex>),
}

/// The number of scans and the partition's leader at the last visit of a route. Only a change of these can make the
/// route need another action.
type Visit = (u32, ReplicaSlot);

/// The route from a producer of an application to a partition.
#[derive(Clone, Copy, Debug, Default)]
struct WriteRoute {
    /// The records whose outcome the producer has not reported.
    waiting: u64,
    has_offered: bool,
    visit: Visit,
}

/// The routes of one producer of an application.
#[derive(Clone, Debug)]
struct Writer {
    node: Node,
    /// Whether an acknowledgement shows that a record is committed.
    awaits_commit: bool,
    /// One for each partition that it writes to.
    routes: Vec<WriteRoute>,
}

/// The route from a partition to a reader.
#[derive(Clone, Debug)]
struct ReadRoute {
    reader: Reader,
    start: SimTime,
    /// The client that fetches, as an index into [`Exposures::reader_nodes`].
    client: usize,
    /// For a mirror: the client that writes the copies, and their partition.
    copy: Option<(usize, PartitionIndex)>,
    visit: Visit,
}

/// The actions that last, and the routes of all records. Without faults, it has no routes.
#[derive(Clone, Debug, Default)]
pub(crate) struct Exposures {
    actions: Vec<Action>,
    scans: u32,
    needs_scan: bool,
    /// The streams that have got a record, and that need a visit.
    unvisited: Vec<Stream>,

    writers: Vec<Writer>,
    /// For each partition, a route to each of its readers, in the tracker's order.
    read_routes: Vec<Vec<ReadRoute>>,
    /// All consumers, then all share groups, then the producers of mirrors.
    reader_nodes: Vec<Node>,
    voters: Vec<Node>,
    /// The broker that is the first controller of a cluster with ZooKeeper, unless the seed chooses it.
    host: Option<Node>,
    pub result: Exposure,
}

impl ReadRoute {
    fn new(spec: &ClusterSpec, reader: Reader) -> Self {
        let route = |start, client, copy| ReadRoute {
            reader,
            start,
            client,
            copy,
            visit: Visit::default(),
        };

        match reader {
            Reader::Consumer(index) => route(spec.consumers[index].start, index, None),
            Reader::Share(id) => {
                let start = spec.lag.share_groups[id.reader].start;
                route(start, spec.consumers.len() + id.reader, None)
            }
            Reader::Mirror(id) => {
                // The tasks of a mirror get its partitions in turn.
                let mirror = &spec.lag.mirrors[id.reader];
                let task = id.index % mirror.tasks as usize;
                let consumer = mirror.consumer as usize + task;

                let first_producer = spec.consumers.len() + spec.lag.share_groups.len();
                let producer = first_producer + spec.lag.tasks_of(id.reader).start + task;
                let (_, target) = mirror.partitions[id.index];
                let copy = (producer, spec.partition_index(target));
                route(SimTime::ZERO, consumer, Some(copy))
            }
        }
    }
}

impl Exposures {
    /// `readers` has the readers of each partition, and may be empty if there are none.
    pub(crate) fn new(spec: &ClusterSpec, partitions: usize, readers: &[Vec<Reader>]) -> Self {
        if spec.faults.is_empty() {
            return Exposures::default();
        }

        let applications = spec.application_producers();
        let writers = (0..).zip(applications).map(|(index, producer)| Writer {
            node: Node::Client(producer.name.clone()),
            awaits_commit: producer.settings.acks == Acks::All,
            routes: vec![WriteRoute::default(); spec.partitions_written_by(index).len()],
        });

        let mut read_routes = vec![Vec::new(); partitions];
        for (routes, readers) in read_routes.iter_mut().zip(readers) {
            routes.extend(readers.iter().map(|&reader| ReadRoute::new(spec, reader)));
        }

        let mirror_producers = spec.producers[applications.len()..].iter();
        let names = spec
            .reader_names()
            .chain(mirror_producers.map(|producer| &producer.name));
        let voters = spec.quorum.voters.iter();
        Exposures {
            writers: writers.collect(),
            read_routes,
            reader_nodes: names.cloned().map(Node::Client).collect(),
            voters: voters.map(|voter| voter.node.clone()).collect(),
            host: match spec.quorum.hosts[..] {
                [id] => Some(Node::Broker(id)),
                _ => None,
            },
            result: Exposure {
                faults: vec![FaultExposure::default(); spec.faults.len()],
                has_offers: vec![false; partitions],
            },
            ..Exposures::default()
        }
    }

    /// Whether [`Self::update`] has work to do.
    #[inline(always)]
    pub(crate) fn is_stale(&self) -> bool {
        self.needs_scan || !self.unvisited.is_empty()
    }

    /// Ends the stops of a broker that serves requests again. Other faults can now act on it.
    pub(crate) fn on_restarted(&mut self, broker: BrokerIndex) {
        self.actions.retain(|action| {
            action.awaits != Some(Awaited::Restart)
                || action.target != ActionTarget::StoppedBroker(broker)
        });
        self.needs_scan |= !self.actions.is_empty();
    }

    /// Starts an action. The next update finds the records that already wait.
    pub(crate) fn begin_action(&mut self, action: Action, now: SimTime) {
        self.result.faults[action.fault].began.get_or_insert(now);

        // The occurrences of a repeated fault share an entry. Otherwise they fill the list while a broker stays down.
        let is_same = |other: &&mut Action| {
            other.fault == action.fault
                && other.target == action.target
                && other.awaits == action.awaits
                && other.handles_stored == action.handles_stored
        };
        match self.actions.iter_mut().find(is_same) {
            Some(earlier) => earlier.until = earlier.until.max(action.until),
            None => self.actions.push(action),
        }
        self.needs_scan = true;
    }

    /// Makes the next update visit all routes, because a fault has taken a step or is about to end.
    pub(crate) fn request_scan(&mut self) {
        self.needs_scan |= !self.actions.is_empty();
    }

    /// Handles the end of the operation of the fault with this index.
    pub(crate) fn on_operation_finished(&mut self, fault: usize) {
        for action in &mut self.actions {
            if action.fault == fault {
                action.awaits = None;
            }
        }
    }

    /// Drops the actions that have ended.
    pub(crate) fn end_actions(&mut self, tracker: &Tracker, now: SimTime) {
        let has_moved = |partition: &mut PartitionIndex| {
            let record = &tracker.partitions[*partition];
            record.adding.is_empty() && record.removing.is_empty()
        };

        self.actions.retain_mut(|action| {
            if let Some(Awaited::Moves(partitions)) = &mut action.awaits {
                while partitions.pop_if(has_moved).is_some() {}
                if partitions.is_empty() {
                    action.awaits = None;
                }
            }
            now <= action.until || action.awaits.is_some()
        });
    }

    /// Handles records that an application or a mirror passes to its producer.
    #[inline(always)]
    pub(crate) fn on_offered(&mut self, tracker: &Tracker, stream: Stream, records: u32) {
        let Some(has_offers) = self.result.has_offers.get_mut(stream.partition.index()) else {
            return;
        };
        *has_offers = true;

        let visit = self.visit_of(tracker, stream.partition);
        let Some(route) = self.write_route(tracker, stream) else {
            return;
        };
        route.waiting += u64::from(records);
        route.has_offered = true;
        if std::mem::replace(&mut route.visit, visit) != visit {
            self.unvisited.push(stream);
        }
    }

    /// Handles records whose producer reports their success or failure.
    #[inline(always)]
    pub(crate) fn on_completed(&mut self, tracker: &Tracker, stream: Stream, records: u32) {
        if let Some(route) = self.write_route(tracker, stream) {
            route.waiting -= u64::from(records);
        }
    }

    /// Handles the reader at `position` among those of a partition, which has records to read there.
    #[inline]
    pub(crate) fn on_unread(
        &mut self,
        tracker: &Tracker,
        view: &View<'_>,
        partition: PartitionIndex,
        position: usize,
        now: SimTime,
    ) {
        if self.actions.is_empty() {
            return;
        }

        let visit = self.visit_of(tracker, partition);
        let route = &mut self.read_routes[partition][position];
        if route.start <= now && std::mem::replace(&mut route.visit, visit) != visit {
            self.end_actions(tracker, now);
            self.visit_read(tracker, view, partition, position, Load::Waiting);
        }
    }

    /// Visits the routes that may have met an action during the last event.
    #[cold]
    pub(crate) fn update(
        &mut self,
        tracker: &Tracker,
        view: &View<'_>,
        readers: &Readers<'_, '_>,
        now: SimTime,
    ) {
        self.end_actions(tracker, now);
        let needs_scan = std::mem::take(&mut self.needs_scan);
        if self.actions.is_empty() {
            self.unvisited.clear();
            return;
        }

        while let Some(stream) = self.unvisited.pop() {
            self.visit_write(tracker, view, stream, Load::Waiting, now);
        }
        if needs_scan {
            self.scans += 1;
            self.scan_writes(tracker, view, now);
            self.scan_partitions(tracker, view, readers, now);
        }
    }

    /// Returns the route of a stream; `None` for a mirror, and in a run without faults.
    #[inline(always)]
    fn write_route(&mut self, tracker: &Tracker, stream: Stream) -> Option<&mut WriteRoute> {
        let producer = stream.producer as usize;
        let writer = self.writers.get_mut(producer)?;
        let first = tracker.written_partitions[producer].start;
        Some(&mut writer.routes[(stream.partition.0 - first) as usize])
    }

    #[inline(always)]
    fn visit_of(&self, tracker: &Tracker, partition: PartitionIndex) -> Visit {
        (self.scans, tracker.partitions[partition].latest)
    }

    fn scan_writes(&mut self, tracker: &Tracker, view: &View<'_>, now: SimTime) {
        for producer in 0..self.writers.len() {
            let partitions = tracker.written_partitions[producer].clone();
            for (index, partition) in partitions.map(PartitionIndex).enumerate() {
                let writer = &self.writers[producer];
                let route = writer.routes[index];

                // With acks below all, an acknowledged record still waits for its commit.
                let (_, log) = view.latest_leader(partition);
                let may_be_uncommitted = route.has_offered && !writer.awaits_commit;
                let awaits_commit = may_be_uncommitted && log.high_watermark < log.log_end_offset;

                let stream = Stream {
                    producer: producer as u32,
                    partition,
                };
                let load = Load::waiting_if(route.waiting > 0 || awaits_commit);
                self.visit_write(tracker, view, stream, load, now);
            }
        }
    }

    /// Visits the readers and the stored records of each partition.
    fn scan_partitions(
        &mut self,
        tracker: &Tracker,
        view: &View<'_>,
        readers: &Readers<'_, '_>,
        now: SimTime,
    ) {
        for partition in view.partitions() {
            for position in 0..self.read_routes[partition].len() {
                let route = &self.read_routes[partition][position];
                let has_backlog =
                    tracker
                        .readers
                        .has_backlog(route.reader, partition, view, readers, now);
                let load = Load::waiting_if(route.start <= now && has_backlog);
                self.visit_read(tracker, view, partition, position, load);
            }

            for index in 0..self.actions.len() {
                let action = &self.actions[index];
                if !self.needs(tracker, view, &action.target, partition, None) {
                    continue;
                }

                let (_, log) = view.latest_leader(partition);
                let is_handled = action.handles_stored && log.log_end_offset > 0;
                let is_stored =
                    is_handled || self.is_being_copied(tracker, view, partition, &action.target);
                let result = &mut self.result.faults[action.fault];
                result.was_needed = true;
                if is_stored {
                    result.stored.insert(partition);
                }
            }
        }
    }

    /// Whether a replica outside the ISR has records to copy, on a broker that runs or that `target` has stopped.
    fn is_being_copied(
        &self,
        tracker: &Tracker,
        view: &View<'_>,
        partition: PartitionIndex,
        target: &ActionTarget,
    ) -> bool {
        let record = &tracker.partitions[partition];
        let mut outsiders = record
            .replicas
            .iter()
            .filter(|&slot| !record.isr.contains(slot));
        outsiders.any(|slot| {
            let host = view.config.partitions[partition].hosts[slot];
            let is_active = view.brokers[host.broker.index()].is_running()
                || *target == ActionTarget::StoppedBroker(host.broker);
            is_active && view.follower_lag(view.latest_log(partition), view.replica_on(host)) > 0
        })
    }

    /// Notes the actions that a producer's route needs. A waiting record is also on its way to each started reader.
    fn visit_write(
        &mut self,
        tracker: &Tracker,
        view: &View<'_>,
        stream: Stream,
        load: Load,
        now: SimTime,
    ) {
        let partition = stream.partition;
        for index in 0..self.actions.len() {
            let action = &self.actions[index];
            let client = &self.writers[stream.producer as usize].node;
            if !self.needs(tracker, view, &action.target, partition, Some(client)) {
                continue;
            }

            let result = &mut self.result.faults[action.fault];
            result.was_needed = true;
            result.needing_producers.insert(stream.producer);
            if load == Load::Waiting {
                result.producers.insert(stream.producer);
                result.partitions.insert(partition);
            }
        }

        for position in 0..self.read_routes[partition].len() {
            let has_started = self.read_routes[partition][position].start <= now;
            if has_started && load == Load::Waiting {
                self.visit_read(tracker, view, partition, position, load);
            }
        }
    }

    /// Notes the actions that the route of the reader at `position` needs.
    fn visit_read(
        &mut self,
        tracker: &Tracker,
        view: &View<'_>,
        partition: PartitionIndex,
        position: usize,
        load: Load,
    ) {
        let route = self.read_routes[partition][position].clone();
        for index in 0..self.actions.len() {
            let action = &self.actions[index];
            let needs_at = |(client, partition): (usize, PartitionIndex)| {
                let client = &self.reader_nodes[client];
                self.needs(tracker, view, &action.target, partition, Some(client))
            };
            let is_needed = match (&action.target, route.reader) {
                (&ActionTarget::Mirror(reader), Reader::Mirror(id))
                | (&ActionTarget::ShareGroup(reader), Reader::Share(id)) => id.reader == reader,
                _ => needs_at((route.client, partition)) || route.copy.is_some_and(needs_at),
            };
            if !is_needed {
                continue;
            }

            let exposure = &mut self.result;
            let result = &mut exposure.faults[action.fault];
            result.was_needed = true;
            if load == Load::Waiting {
                result.met_reader = true;
                // A reader takes the records in order, so it has still to read the newest.
                result.met_reader_of_writes |= exposure.has_offers[partition];
                result.partitions.insert(partition);
                result.partitions.extend(route.copy.map(|(_, copy)| copy));
            }
        }
    }

    /// Whether a record of a partition needs `target` now. `client` writes or reads it, unless it is only stored.
    fn needs(
        &self,
        tracker: &Tracker,
        view: &View<'_>,
        target: &ActionTarget,
        partition: PartitionIndex,
        client: Option<&Node>,
    ) -> bool {
        let has_replica = |broker: BrokerIndex| {
            let slot = view.config.partitions[partition].slot_of(broker);
            slot.is_some_and(|slot| tracker.partitions[partition].replicas.contains(slot))
        };
        let needs_process = |broker: BrokerIndex| {
            let node = Node::Broker(tracker.ids[broker]);
            has_replica(broker) || self.voters.contains(&node) || self.host == Some(node)
        };
        let is_running = |broker: BrokerIndex| view.brokers[broker.index()].is_running();

        match *target {
            ActionTarget::Controller => true,
            ActionTarget::StoppedBroker(broker) => needs_process(broker),
            ActionTarget::PausedBroker(broker) => {
                view.broker(broker).has_process() && needs_process(broker)
            }
            ActionTarget::RunningBroker(broker) => is_running(broker) && has_replica(broker),
            ActionTarget::Partitions(ref partitions) => {
                partitions.binary_search(&partition).is_ok()
            }
            ActionTarget::Links(ref links) => {
                self.uses_link(tracker, view, links, partition, client)
            }
            ActionTarget::Mirror(_) | ActionTarget::ShareGroup(_) => false,
        }
    }

    /// Whether `links` include a link to the leader of a partition, or one that its brokers need for the controller.
    fn uses_link(
        &self,
        tracker: &Tracker,
        view: &View<'_>,
        links: &LinkSet,
        partition: PartitionIndex,
        client: Option<&Node>,
    ) -> bool {
        let record = &tracker.partitions[partition];
        let running = |slot: ReplicaSlot| {
            let broker = view.config.partitions[partition].hosts[slot].broker;
            let node = Node::Broker(tracker.ids[broker]);
            view.brokers[broker.index()].is_running().then_some(node)
        };
        let includes = |client: &Node, server: &Node| {
            client != server && links.directions([client, server]).contains(&true)
        };
        let replicas = || record.replicas.iter().filter_map(running);

        let reaches_leader = running(record.latest).is_some_and(|leader| {
            client.is_some_and(|client| includes(client, &leader))
                || replicas().any(|follower| includes(&follower, &leader))
        });
        let mut with_session = replicas().chain(self.host.clone());
        if reaches_leader || with_session.any(|broker| includes(&broker, &Node::Controller)) {
            return true;
        }

        // A fault of a broker's connections affects only those between two voters.
        let voters = &self.voters;
        let reaches_voter = |node: &Node| voters.iter().any(|voter| includes(node, voter));
        let reaches_host = |node: &Node| self.host.iter().any(|host| includes(node, host));
        match links {
            LinkSet::Between { .. } => {
                replicas().any(|replica| reaches_voter(&replica) || reaches_host(&replica))
                    || voters.iter().any(reaches_voter)
            }
            LinkSet::OfBrokers(_) | LinkSet::Internal => voters.iter().any(reaches_voter),
            LinkSet::Connections(..) => false,
        }
    }
}

/// Whether a route has a record at the time of a visit.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Load {
    Idle,
    Waiting,
}

impl Load {
    fn waiting_if(has_record: bool) -> Self {
        if has_record {
            Load::Waiting
        } else {
            Load::Idle
        }
    }
}
