//! What the cluster looks like at each time of a run.

use crate::events::{Event, broker_events, events, reason_in_words};
use isrlab_reports::layout::Layout;
use isrlab_reports::recording::{PartitionRecording, Recording, RunRecording};
use isrlab_sim::cluster::ClusterSpec;
use isrlab_sim::cluster::spec::{FaultKind, LinkEnd, LinkSelector, Node};
use serde::Serialize;

/// Samples of all partitions together that the page gets.
const SAMPLES_MAX: usize = 20_000;

/// One run. All times are milliseconds.
#[derive(Serialize)]
pub struct Film {
    profile: &'static str,
    has_zookeeper: bool,
    brokers: Vec<Broker>,
    partitions: Vec<Partition>,
    producers: Vec<String>,
    consumers: Vec<String>,
    interval: f64,
    traffic: Vec<Traffic>,
    /// When there was no active controller.
    no_controller: Vec<(f64, f64)>,
    link_faults: Vec<LinkFault>,
    events: Vec<Event>,
}

/// The records and failed attempts of all clients in one interval.
#[derive(Serialize)]
struct Traffic {
    acknowledged: u64,
    errors: u64,
    wait_max: f64,
    read: u64,
}

#[derive(Serialize)]
struct Broker {
    id: i32,
    /// What happened to it, and when.
    changes: Vec<(f64, &'static str)>,
}

#[derive(Serialize)]
struct Partition {
    name: String,
    /// The first one leads at the start.
    brokers: Vec<i32>,
    /// Large clusters have none for partitions in which nothing happened.
    #[serde(skip_serializing_if = "Option::is_none")]
    history: Option<History>,
}

#[derive(Serialize)]
struct History {
    /// Who led from when on.
    leaders: Vec<(f64, Option<i32>)>,
    /// When a replaced leader still believed that it led.
    stale_leaders: Vec<(f64, f64, i32)>,
    /// When it could not be written, and why.
    outages: Vec<(f64, f64, String)>,
    /// Sampling times. Large clusters only keep the samples of the partitions with the most changes.
    at: Vec<f64>,
    replicas: Vec<Replica>,
}

#[derive(Serialize)]
struct Replica {
    /// Whether it was in the ISR, from when on; `None` while the broker has no replica.
    isr: Vec<(f64, Option<bool>)>,
    /// Log end offset and high watermark at each sampling time.
    log: Vec<(i64, i64)>,
}

/// A fault of the links between two groups of nodes. An empty group is every broker and client.
#[derive(Serialize)]
struct LinkFault {
    ends: [Vec<String>; 2],
    state: &'static str,
    windows: Vec<(f64, f64)>,
}

pub(crate) fn ms(ns: u64) -> f64 {
    ns as f64 / 1e6
}

impl Film {
    pub(crate) fn of(spec: &ClusterSpec, recording: &Recording, run: &RunRecording) -> Film {
        let changes: Vec<_> = broker_events(run).collect();
        let broker = |id: i32| {
            let own = changes.iter().filter(|(_, of, _)| *of == id);
            Broker { id, changes: own.map(|(at, _, what)| (ms(*at), *what)).collect() }
        };
        let layout = Layout::of(spec);
        let recorded = recording.all_partitions(run);
        let samples: usize = recorded.iter().map(|partition| partition.samples.at.len()).sum();
        let partitions = layout.partitions.iter().zip(&recorded).map(|(name, partition)| Partition {
            name: name.to_string(),
            brokers: name.brokers.clone(),
            history: History::of(partition, samples / SAMPLES_MAX + 1),
        });
        let faults = spec.faults.iter().zip(&run.faults).map(|(fault, recorded)| {
            (&fault.kind, recorded.windows.iter().map(|&(from, until)| (ms(from), ms(until))).collect())
        });
        let failovers =
            faults.clone().filter(|(kind, _)| matches!(kind, FaultKind::ControllerFailover { .. }));
        Film {
            profile: spec.profile.name,
            has_zookeeper: spec.profile.controller.has_zookeeper(),
            brokers: spec.brokers.iter().map(|known| broker(known.id)).collect(),
            partitions: partitions.collect(),
            producers: spec.producers.iter().map(|producer| producer.name.clone()).collect(),
            consumers: spec.consumers.iter().map(|consumer| consumer.name.clone()).collect(),
            interval: ms(run.overview.interval.as_nanos()),
            traffic: run
                .overview
                .iter()
                .map(|(_, own)| Traffic {
                    acknowledged: own.acknowledged,
                    errors: own.errors,
                    wait_max: ms(own.wait_max.as_nanos()),
                    read: own.read,
                })
                .collect(),
            link_faults: faults.filter_map(|(kind, windows)| LinkFault::of(kind, windows)).collect(),
            no_controller: failovers.flat_map(|(_, windows)| windows).collect(),
            events: events(spec, run, &layout, &recorded),
        }
    }
}

impl History {
    /// Keeps every Nth sample.
    fn of(partition: &PartitionRecording, every: usize) -> Option<History> {
        let PartitionRecording { samples, story, stale_leaders, .. } = partition;
        let replicas = samples.replicas.iter().map(|replica| Replica {
            isr: replica.isr.iter().map(|&(at, is_in)| (ms(at), is_in)).collect(),
            log: replica.log.iter().copied().step_by(every).collect(),
        });
        let outages =
            story.unwritable.iter().map(|&(from, to, reason)| (ms(from), ms(to), reason_in_words(reason)));
        (!samples.replicas.is_empty()).then(|| History {
            leaders: story.leaders.iter().map(|&(at, leader)| (ms(at), leader)).collect(),
            stale_leaders: stale_leaders
                .iter()
                .map(|&(from, to, broker)| (ms(from), ms(to), broker))
                .collect(),
            outages: outages.collect(),
            at: samples.at.iter().copied().step_by(every).map(ms).collect(),
            replicas: replicas.collect(),
        })
    }
}

impl LinkFault {
    fn of(kind: &FaultKind, windows: Vec<(f64, f64)>) -> Option<LinkFault> {
        let name = |node: &Node| match node {
            Node::Broker(id) => id.to_string(),
            Node::Client(_) => "clients".to_owned(),
            Node::Controller => "controller".to_owned(),
        };
        let ends = |link: &LinkSelector| {
            let client = link.client.iter().map(|client| match client {
                LinkEnd::Broker(id) => id.to_string(),
                LinkEnd::Client(_) => "clients".to_owned(),
            });
            [client.collect(), link.broker.iter().map(i32::to_string).collect()]
        };
        let (ends, state) = match kind {
            FaultKind::Partition { from, to, .. } => {
                ([from, to].map(|end| end.iter().map(name).collect()), "cut")
            }
            FaultKind::LinkStall { link, .. } => (ends(link), "stalled"),
            FaultKind::LinkDelay { link, .. } => (ends(link), "slow"),
            FaultKind::LinkLoss { link, .. } => (ends(link), "lossy"),
            _ => return None,
        };
        Some(LinkFault { ends, state, windows })
    }
}
