//! The data from which the page draws the cluster at any time of a run (`web/cluster-state.js`).

use std::cmp::Reverse;

use isrlab_reports::figure::Span;
use isrlab_reports::human::capitalized;
use isrlab_reports::narrator::{Tone, blocks_only_acks_all, explain};
use isrlab_reports::run_log::{Occurrence, PartitionHistory, RunDetails, describe_outage};
use isrlab_runner::Plan;
use isrlab_sim::event::{BrokerChangeKind, Change, PartitionIndex, Resource, Scope};
use isrlab_sim::protocol::{Acks, IsrProfile};
use isrlab_sim::spec::{ClusterSpec, Effect, Impairment, Node};
use serde::Serialize;

use crate::frames::{DrawnNode, Frames};
use crate::ms;

/// The maximum number of partitions whose logs the page gets.
const PARTITIONS_MAX: usize = 256;

/// One run. All times are milliseconds.
#[derive(Serialize)]
pub(crate) struct Playback {
    profile: String,
    has_zookeeper: bool,
    counts_added_replicas: bool,
    session_timeout: f64,
    /// `replica.lag.time.max.ms`; `None` if the ISR profile counts records.
    lag_time_max: Option<f64>,
    brokers: Vec<Broker>,
    partitions: Vec<Partition>,
    producers: Vec<String>,
    consumers: Vec<String>,
    /// Length of each interval of `traffic`.
    interval: f64,
    traffic: Vec<Traffic>,
    controller_outages: Vec<Span>,
    link_states: Vec<LinkState>,
    /// The time, the partition's index and the number of acknowledged records.
    losses: Vec<(f64, PartitionIndex, u64)>,
    /// Large clusters only keep the logs of the partitions with the most changes.
    frames: Frames,
    events: Vec<Event>,
}

/// A step of the narrator.
#[derive(Serialize)]
struct Event {
    at: f64,
    summary: String,
    causes: Vec<String>,
    tone: Tone,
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
    windows: Vec<Span>,
}

fn windows_ms<'a>(windows_ns: impl IntoIterator<Item = &'a (u64, u64)>) -> Vec<Span> {
    let windows = windows_ns.into_iter();
    windows
        .map(|&(from, until)| (ms(from), ms(until)))
        .collect()
}

impl Playback {
    pub(crate) fn of(run: &RunDetails, plan: &Plan) -> Playback {
        let log = &run.log;
        let spec = &run.spec;
        let summary = &run.summary;
        let histories = &run.partitions;
        let mut kept = Vec::from_iter(0..histories.len());
        kept.sort_by_key(|&index| Reverse(histories[index].changes()));
        kept.truncate(PARTITIONS_MAX);
        let weak = spec
            .producers
            .iter()
            .filter(|it| it.settings.acks != Acks::All);
        let weak_topics = Vec::from_iter(weak.map(|it| &spec.topics[it.topic].name));
        let partitions = log.layout.partitions.iter().zip(histories).enumerate();
        let partitions = partitions.map(|(index, (name, history))| Partition {
            name: name.to_string(),
            brokers: name.brokers.clone(),
            history: (history.changes() > 0
                || !history.outages.is_empty()
                || kept.contains(&index))
            .then(|| History::of(history, weak_topics.contains(&&name.topic))),
        });
        let faults = spec.faults.iter().zip(&run.faults);
        let events = explain(run.logged(plan), None)
            .into_iter()
            .map(|step| Event {
                at: ms(step.at.as_nanos()),
                summary: capitalized(&step.text),
                causes: step.causes,
                tone: step.tone,
            });
        let failovers = faults
            .clone()
            .filter(|(fault, _)| matches!(fault.effect, Effect::Controller(..)))
            .flat_map(|it| it.1)
            .map(|it| &it.period);
        let quorum_outages = log.quorum_outages(summary.duration_ns);
        let saturations = log.series.utilisation().into_iter().filter_map(|series| {
            LinkState::of_resource(spec, &series.resource, windows_ms(&series.full_spans()))
        });
        let link_faults =
            faults.filter_map(|(fault, all)| LinkState::of_fault(spec, &fault.effect, all));
        let traffic = summary.history.overview.iter().map(|(_, totals)| Traffic {
            acknowledged: totals.acknowledged,
            errors: totals.errors,
            wait_max: ms(totals.wait_max.as_nanos()),
            consumed: totals.read,
        });
        let losses = summary.history.losses.iter();
        Playback {
            profile: spec.profile.name().to_owned(),
            counts_added_replicas: spec.profile.counts_added_replicas,
            has_zookeeper: spec.profile.controller.has_zookeeper(),
            session_timeout: ms(spec.replication.session_timeout(&spec.profile).as_nanos()),
            lag_time_max: (spec.profile.isr_profile != IsrProfile::MaxMessages)
                .then(|| ms(spec.replication.replica_lag_time_max.as_nanos())),
            brokers: brokers(run, plan),
            partitions: partitions.collect(),
            producers: spec.producers.iter().map(|it| it.name.clone()).collect(),
            consumers: spec.reader_names().cloned().collect(),
            interval: ms(summary.history.overview.interval.as_nanos()),
            traffic: traffic.collect(),
            link_states: link_faults.chain(saturations).collect(),
            controller_outages: windows_ms(failovers.chain(quorum_outages.iter().map(|it| &it.0))),
            losses: losses
                .map(|it| (ms(it.at.as_nanos()), it.partition, it.records))
                .collect(),
            events: events.collect(),
            frames: Frames::of_run(log, &kept),
        }
    }
}

fn brokers(run: &RunDetails, plan: &Plan) -> Vec<Broker> {
    use BrokerChangeKind::{Registered, Started, Unfenced};
    let (mut changes, mut degradations) = (Vec::new(), Vec::new());
    for (at, change) in &run.log.changes {
        if let Change::Broker(change) = change {
            changes.push((ms(at.as_nanos()), change));
        }
    }
    for (fault, occurrences) in plan.scenario.file().faults.iter().zip(&run.faults) {
        for it in occurrences {
            if let (Some(name), Scope::Brokers(ids)) = (fault.kind.symptom(), &it.scope) {
                degradations.extend(ids.iter().map(|&id| (id, it.period, name)));
            }
        }
    }
    for series in run.log.series.utilisation() {
        let (id, name) = match series.resource {
            Resource::Inbound(Node::Broker(id)) | Resource::Outbound(Node::Broker(id)) => {
                (id, "network saturated")
            }
            Resource::Disk(id) => (id, "disk saturated"),
            _ => continue,
        };
        degradations.extend(series.full_spans().into_iter().map(|it| (id, it, name)));
    }
    let brokers = run.spec.brokers.iter().map(|broker| Broker {
        id: broker.id,
        rack: broker.rack.clone(),
        changes: (changes.iter().filter(|it| it.1.broker == broker.id))
            .skip_while(|it| matches!(it.1.kind, Started | Registered | Unfenced))
            .map(|&(at, change)| (at, change.kind.name()))
            .collect(),
        degradations: (degradations.iter().filter(|it| it.0 == broker.id))
            .map(|&(_, (from, until), name)| (ms(from), ms(until), name))
            .collect(),
    });
    brokers.collect()
}

impl History {
    fn of(history: &PartitionHistory, has_weak_acks: bool) -> History {
        let isr = history
            .isr
            .iter()
            .map(|steps| Vec::from_iter(steps.iter().map(|&(at, is_in)| (ms(at), is_in))));
        let outages = history.outages.iter().map(|it| {
            let is_partial = has_weak_acks && blocks_only_acks_all(it.reason);
            (
                ms(it.from_ns),
                ms(it.until_ns),
                describe_outage(it.reason),
                is_partial,
            )
        });
        History {
            leaders: history
                .leaders
                .iter()
                .map(|&(at, leader)| (ms(at), leader))
                .collect(),
            stale_leaders: history
                .stale_leaders
                .iter()
                .map(|it| (ms(it.from_ns), ms(it.until_ns), it.broker))
                .collect(),
            outages: outages.collect(),
            isr: isr.collect(),
        }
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
    fn of_fault(spec: &ClusterSpec, effect: &Effect, all: &[Occurrence]) -> Option<LinkState> {
        let (
            Effect::Links(_, how, _),
            Scope::Links {
                from,
                to,
                both_ways,
                ..
            },
        ) = (effect, &all.first()?.scope)
        else {
            return None;
        };
        let drawn = |side: &Option<Vec<Node>>| side.as_ref().map(|it| drawn_nodes(spec, it));
        Some(LinkState {
            from: drawn(from).unwrap_or_else(|| brokers_and_clients(spec)),
            to: drawn(to).unwrap_or_else(|| broker_nodes(spec, None)),
            both_ways: *both_ways,
            state: match how {
                Impairment::Stall | Impairment::Drop => "cut",
                Impairment::Delay(_) => "slow",
                Impairment::Loss(_) => "lossy",
            },
            windows: windows_ms(all.iter().map(|it| &it.period)),
        })
    }

    /// `windows` are the times in which the resource is full. `from` sends the records.
    fn of_resource(
        spec: &ClusterSpec,
        resource: &Resource,
        windows: Vec<Span>,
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
