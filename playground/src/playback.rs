//! The data from which the page draws the cluster at any time of a run (`web/cluster-state.js`).

use isrlab_reports::recording::{LagLimit, PartitionRecording, RunRecording};
use isrlab_runner::layout::Layout;
use isrlab_scenarios::file::Fault;
use isrlab_sim::cluster::spec::{Device, FaultKind, FaultSpec, LinkEnd, LinkSelector, Node};
use isrlab_sim::cluster::{ClusterSpec, Resource};
use isrlab_sim::protocol::Acks;
use serde::Serialize;

use crate::events::{Event, blocks_only_acks_all, broker_events, describe_outage, events};
use crate::frames::{DrawnNode, FrameRecorder, Frames};
use crate::ms;

/// Start and end, in milliseconds.
type Window = (f64, f64);

/// One run. All times are milliseconds.
#[derive(Serialize)]
pub struct Playback {
    profile: &'static str,
    has_zookeeper: bool,
    session_timeout: f64,
    /// `replica.lag.time.max.ms`; `None` if the ISR rule counts records.
    lag_time_max: Option<f64>,
    brokers: Vec<Broker>,
    partitions: Vec<Partition>,
    producers: Vec<String>,
    consumers: Vec<String>,
    /// Length of each interval of `traffic`.
    interval: f64,
    traffic: Vec<Traffic>,
    controller_outages: Vec<Window>,
    link_states: Vec<LinkState>,
    /// The time, the partition's index and the number of acknowledged records.
    losses: Vec<(f64, usize, u64)>,
    /// Large clusters only keep the logs of the partitions with the most changes.
    frames: Frames,
    events: Vec<Event>,
}

/// The records and failed attempts of all clients in one interval.
#[derive(Serialize)]
struct Traffic {
    acknowledged: u64,
    errors: u64,
    /// The longest wait of a record offered in this interval.
    wait_max: f64,
    consumed: u64,
}

#[derive(Serialize)]
struct Broker {
    id: i32,
    rack: Option<String>,
    /// Times and names of its state changes, such as `fenced`.
    changes: Vec<(f64, &'static str)>,
    /// Start, end and name of each problem that leaves it running, such as `slow disk`.
    degradations: Vec<(f64, f64, &'static str)>,
}

#[derive(Serialize)]
struct Partition {
    name: String,
    /// The first broker is the initial leader.
    brokers: Vec<i32>,
    /// Large clusters omit it for partitions without changes.
    #[serde(skip_serializing_if = "Option::is_none")]
    history: Option<History>,
}

#[derive(Serialize)]
struct History {
    /// Each leader, with the time of its election.
    leaders: Vec<(f64, Option<i32>)>,
    /// Intervals in which a replaced leader still acted as the leader, with its broker id.
    stale_leaders: Vec<(f64, f64, i32)>,
    /// Intervals in which producers could not write, with the reason, and whether some of them
    /// still could because of their `acks`.
    outages: Vec<(f64, f64, String, bool)>,
    /// For each of [`Partition::brokers`]: its ISR membership from each time on; `None` while it
    /// has no replica.
    isr: Vec<Vec<(f64, Option<bool>)>>,
}

/// An abnormal state of the links from one group of nodes to another.
#[derive(Serialize)]
struct LinkState {
    from: Vec<DrawnNode>,
    to: Vec<DrawnNode>,
    both_ways: bool,
    /// `cut`, `slow`, `lossy` or `saturated`.
    state: &'static str,
    windows: Vec<Window>,
}

fn windows_ms(windows_ns: &[(u64, u64)]) -> Vec<Window> {
    let windows = windows_ns.iter();
    windows
        .map(|&(from, until)| (ms(from), ms(until)))
        .collect()
}

impl Playback {
    pub fn of(
        written_faults: &[Fault],
        spec: &ClusterSpec,
        run: &RunRecording,
        mut recorder: FrameRecorder<'_>,
    ) -> Playback {
        let layout = Layout::of(spec);
        let recorded = Vec::from_iter(&run.partitions);
        let weak = spec
            .producers
            .iter()
            .filter(|it| it.settings.acks != Acks::All);
        let weak_topics = Vec::from_iter(weak.map(|it| &spec.topics[it.topic].name));
        let partitions = layout.partitions.iter().zip(&recorded);
        let partitions = partitions.map(|(name, partition)| Partition {
            name: name.to_string(),
            brokers: name.brokers.clone(),
            history: History::of(partition, weak_topics.contains(&&name.topic)),
        });
        let is_kept = |index: usize| !recorded[index].samples.at.is_empty();
        recorder.frames.logs.retain(|&index, _| is_kept(index));
        recorder.frames.spreads.retain(|&index, _| is_kept(index));
        let faults = spec.faults.iter().zip(&run.faults);
        let faults = faults.map(|(fault, recorded)| (fault, windows_ms(&recorded.windows)));
        let failovers = faults
            .clone()
            .filter(|(fault, _)| matches!(fault.kind, FaultKind::ControllerFailover { .. }));
        let saturations = (run.utilisation.iter()).filter_map(|series| {
            LinkState::of_resource(spec, &series.resource, windows_ms(&series.full_spans()))
        });
        let link_faults =
            faults.filter_map(|(fault, windows)| LinkState::of_fault(spec, fault, windows));
        let traffic = run.overview.iter().map(|(_, totals)| Traffic {
            acknowledged: totals.acknowledged,
            errors: totals.errors,
            wait_max: ms(totals.wait_max.as_nanos()),
            consumed: totals.read,
        });
        let losses = run.losses.iter();
        Playback {
            profile: spec.profile.name,
            has_zookeeper: spec.profile.controller.has_zookeeper(),
            session_timeout: ms(spec.replication.session_timeout(&spec.profile).as_nanos()),
            lag_time_max: match run.limit {
                LagLimit::Milliseconds(limit) => Some(limit),
                LagLimit::Records(_) => None,
            },
            brokers: brokers(spec, run, &recorder),
            partitions: partitions.collect(),
            producers: spec.producers.iter().map(|it| it.name.clone()).collect(),
            consumers: spec.consumers.iter().map(|it| it.name.clone()).collect(),
            interval: ms(run.overview.interval.as_nanos()),
            traffic: traffic.collect(),
            link_states: link_faults.chain(saturations).collect(),
            controller_outages: failovers.flat_map(|(_, windows)| windows).collect(),
            losses: losses
                .map(|it| (ms(it.at.as_nanos()), it.partition, it.records))
                .collect(),
            events: events(written_faults, spec, run, &layout, &recorded),
            frames: recorder.frames,
        }
    }
}

fn brokers(spec: &ClusterSpec, run: &RunRecording, recorder: &FrameRecorder<'_>) -> Vec<Broker> {
    let mut degradations = Vec::new();
    for (index, (fault, recorded)) in spec.faults.iter().zip(&run.faults).enumerate() {
        let name = match fault.kind {
            FaultKind::SlowDisk { .. }
            | FaultKind::Degrade {
                device: Device::Disk,
                ..
            } => "slow disk",
            FaultKind::Degrade { .. } => "slow network",
            FaultKind::MetadataDelay { .. } => "late metadata",
            FaultKind::Hold { .. } => "late message",
            FaultKind::FetcherStall { .. } => "stalled fetcher",
            _ => continue,
        };
        for (occurrence, &window) in recorded.windows.iter().enumerate() {
            let resolved = recorder.fault_brokers.get(&index);
            let resolved = resolved.and_then(|brokers| brokers.get(occurrence));
            let brokers = resolved.into_iter().chain(&fault.brokers);
            degradations.extend(brokers.map(|&id| (id, window, name)));
        }
    }
    for series in &run.utilisation {
        let (end, name) = match &series.resource {
            Resource::Inbound(node) | Resource::Outbound(node) => {
                (node.into(), "network saturated")
            }
            Resource::Disk(id) => (DrawnNode::Broker(*id), "disk saturated"),
            _ => continue,
        };
        if let DrawnNode::Broker(id) = end {
            degradations.extend(
                series
                    .full_spans()
                    .into_iter()
                    .map(|window| (id, window, name)),
            );
        }
    }
    let changes = Vec::from_iter(broker_events(run));
    let brokers = spec.brokers.iter().map(|broker| Broker {
        id: broker.id,
        rack: broker.rack.clone(),
        changes: (changes.iter().filter(|it| it.1 == broker.id))
            .map(|&&(at, _, change)| (ms(at), change))
            .collect(),
        degradations: (degradations.iter().filter(|it| it.0 == broker.id))
            .map(|&(_, (from, until), name)| (ms(from), ms(until), name))
            .collect(),
    });
    brokers.collect()
}

impl History {
    /// Returns `None` if no replica was recorded.
    fn of(partition: &PartitionRecording, has_weak_acks: bool) -> Option<History> {
        let PartitionRecording {
            samples,
            timeline,
            stale_leaders,
            ..
        } = partition;
        let isr = samples
            .replicas
            .iter()
            .map(|replica| Vec::from_iter(replica.isr.iter().map(|&(at, is_in)| (ms(at), is_in))));
        let outages = timeline.unwritable.iter().map(|&(from, to, reason)| {
            let is_partial = has_weak_acks && blocks_only_acks_all(reason);
            (ms(from), ms(to), describe_outage(reason), is_partial)
        });
        (!samples.replicas.is_empty()).then(|| History {
            leaders: timeline
                .leaders
                .iter()
                .map(|&(at, leader)| (ms(at), leader))
                .collect(),
            stale_leaders: stale_leaders
                .iter()
                .map(|&(from, to, broker)| (ms(from), ms(to), broker))
                .collect(),
            outages: outages.collect(),
            isr: isr.collect(),
        })
    }
}

/// Returns the brokers of a rack, or all of them.
fn broker_nodes(spec: &ClusterSpec, rack: Option<&String>) -> Vec<DrawnNode> {
    let brokers = spec.brokers.iter();
    let brokers = brokers.filter(|broker| rack.is_none() || broker.rack.as_ref() == rack);
    brokers.map(|broker| DrawnNode::Broker(broker.id)).collect()
}

/// Converts one side of a fault.
fn drawn_nodes(spec: &ClusterSpec, nodes: &[Node]) -> Vec<DrawnNode> {
    let mut producers = spec.producers.iter();
    let has_all_producers = producers.all(|it| nodes.contains(&Node::Client(it.name.clone())));
    let drawn = nodes.iter().map(|node| match node {
        Node::Client(_) if !has_all_producers => DrawnNode::SomeClients,
        _ => node.into(),
    });
    drawn.collect()
}

/// Returns the nodes that send or receive records.
fn brokers_and_clients(spec: &ClusterSpec) -> Vec<DrawnNode> {
    [broker_nodes(spec, None), vec![DrawnNode::Clients]].concat()
}

impl LinkState {
    fn of_fault(spec: &ClusterSpec, fault: &FaultSpec, windows: Vec<Window>) -> Option<LinkState> {
        let ends = |link: &LinkSelector| {
            let clients = match &link.client {
                Some(LinkEnd::Broker(id)) => vec![DrawnNode::Broker(*id)],
                Some(LinkEnd::Client(name)) => drawn_nodes(spec, &[Node::Client(name.clone())]),
                None => brokers_and_clients(spec),
            };
            match Vec::from_iter(
                link.broker
                    .iter()
                    .chain(&fault.brokers)
                    .map(|&id| DrawnNode::Broker(id)),
            ) {
                servers if servers.is_empty() => [clients, broker_nodes(spec, None)],
                servers => [clients, servers],
            }
        };
        let ([from, to], both_ways, state) = match &fault.kind {
            FaultKind::Partition {
                from,
                to,
                both_ways,
                ..
            } => {
                let ends = [from, to].map(|nodes| drawn_nodes(spec, nodes));
                (ends, *both_ways, "cut")
            }
            FaultKind::LinkStall { link, .. } => (ends(link), true, "cut"),
            FaultKind::LinkDelay { link, .. } => (ends(link), true, "slow"),
            FaultKind::LinkLoss { link, .. } => (ends(link), true, "lossy"),
            _ => return None,
        };
        Some(LinkState {
            from,
            to,
            both_ways,
            state,
            windows,
        })
    }

    /// `windows` are the times in which the resource is full. `from` sends the records.
    fn of_resource(
        spec: &ClusterSpec,
        resource: &Resource,
        windows: Vec<Window>,
    ) -> Option<LinkState> {
        windows.first()?;
        let [from, to] = match resource {
            Resource::Inbound(node) => [brokers_and_clients(spec), vec![node.into()]],
            Resource::Outbound(node) => [vec![node.into()], brokers_and_clients(spec)],
            Resource::RackLink { from, to } => {
                [from, to].map(|rack| broker_nodes(spec, Some(rack)))
            }
            Resource::Disk(_) | Resource::SocketBuffer { .. } => return None,
        };
        Some(LinkState {
            from,
            to,
            both_ways: false,
            state: "saturated",
            windows,
        })
    }
}
