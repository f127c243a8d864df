//! The data from which the page draws the cluster at any time of a run (`web/cluster-state.js`).
//!
//! [`Playback::of`] converts a finished run, and the page gets the result as JSON. All times are milliseconds of
//! virtual time. Brokers are named by their `broker.id`.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use isrlab_protocol::{Acks, IsrProfile};
use isrlab_reports::figure::Extent;
use isrlab_reports::human::capitalized;
use isrlab_reports::narrator::explain;
use isrlab_reports::run_log::{Occurrence, PartitionHistory, RunDetails};
use isrlab_reports::wait::label;
use isrlab_runner::Plan;
use isrlab_sim::event::{BrokerChangeKind, Change, PartitionIndex, QuorumState, Resource, Scope};
use isrlab_sim::spec::{ClusterSpec, FaultEffect, Impairment, Node};
use isrlab_sim::wait::{Wait, WaitCause, WaitKind};
use itertools::Itertools;
use serde::Serialize;

use crate::event::Event;
use crate::frames::{DrawnNode, Frames};
use crate::ms;

/// The maximum number of partitions whose logs the page gets.
const PARTITIONS_MAX: usize = 256;

/// One run, under one profile.
#[derive(Serialize)]
pub(crate) struct Playback {
    profile: String,
    has_zookeeper: bool,
    /// A copy of [`Profile::counts_added_replicas`](isrlab_protocol::Profile::counts_added_replicas).
    counts_added_replicas: bool,
    session_timeout: f64,
    /// `replica.lag.time.max.ms`; `None` if the ISR profile counts records.
    lag_time_max: Option<f64>,
    brokers: Vec<Broker>,
    partitions: Vec<Partition>,
    producers: Vec<String>,
    consumers: Vec<String>,
    /// The names of the producers and consumers in each rack.
    clients_by_rack: BTreeMap<String, Vec<String>>,
    voters: Vec<Voter>,
    /// The name of the active voter from each time on, or with ZooKeeper that of the controller's broker.
    controllers: Vec<(f64, Option<String>)>,
    /// Length of each interval of `traffic`.
    interval: f64,
    traffic: Vec<Traffic>,
    /// The start of each occurrence of a fault.
    fault_starts: Vec<f64>,
    controller_outages: Vec<Extent>,
    link_states: Vec<LinkState>,
    losses: Vec<Loss>,
    /// The logs over time. Large clusters only keep those of the partitions with the most changes.
    frames: Frames,
    events: Vec<Event>,
}

/// A member of the controller quorum.
#[derive(Serialize)]
struct Voter {
    /// The name in events, such as `broker 1` or `voter 2 in rack b`.
    name: String,
    /// The id of its broker, or else its rack, or else its number.
    label: String,
}

/// A loss of acknowledged records.
struct Loss {
    at: f64,
    partition: PartitionIndex,
    records: u64,
}
serialize_as_array!(Loss: at, partition, records);

/// The records and failed attempts of all clients in one interval.
#[derive(Serialize)]
struct Traffic {
    acknowledged: u64,
    errors: u64,
    /// The longest wait of a record offered in this interval; `None` if there was none.
    wait_max: Option<f64>,
    consumed: u64,
}

#[derive(Serialize)]
struct Broker {
    id: i32,
    rack: Option<String>,
    /// Times and names of its state changes, such as `fenced`.
    changes: Vec<(f64, &'static str)>,
    degradations: Vec<Degradation>,
}

/// A period with a problem that leaves a broker running.
struct Degradation {
    from: f64,
    until: f64,
    /// The problem in words, such as `slow disk`.
    label: &'static str,
}
serialize_as_array!(Degradation: from, until, label);

#[derive(Serialize)]
struct Partition {
    name: String,
    /// The brokers with a replica. The first is the initial leader.
    brokers: Vec<i32>,
    /// Large clusters omit the history of partitions without changes.
    #[serde(skip_serializing_if = "Option::is_none")]
    history: Option<History>,
}

/// The leaders, outages and ISR of one partition over time.
#[derive(Serialize)]
struct History {
    /// Each leader, with the time of its election.
    leaders: Vec<(f64, Option<i32>)>,
    stale_leaders: Vec<StaleLeader>,
    outages: Vec<OutageBand>,
    /// The ISR membership of each of [`Partition::brokers`] from each time on; `None` while it has no replica.
    isr: Vec<Vec<(f64, Option<bool>)>>,
}

/// A period in which a replaced leader still acted as the leader.
struct StaleLeader {
    from: f64,
    until: f64,
    broker: i32,
}
serialize_as_array!(StaleLeader: from, until, broker);

/// A period in which producers could not write to a partition.
struct OutageBand {
    from: f64,
    until: f64,
    reason: String,
    /// Whether some producers could still write because of their `acks`.
    is_partial: bool,
}
serialize_as_array!(OutageBand: from, until, reason, is_partial);

/// An abnormal state of the links from one group of nodes to another.
#[derive(Serialize)]
struct LinkState {
    from: Vec<DrawnNode>,
    to: Vec<DrawnNode>,
    both_ways: bool,
    state: LinkProblem,
    /// The periods in which the links have this state.
    windows: Vec<Extent>,
}

#[derive(Serialize)]
#[serde(rename_all = "lowercase")]
enum LinkProblem {
    Cut,
    Slow,
    Lossy,
    Saturated,
}

/// Converts periods from nanoseconds to milliseconds.
pub(crate) fn windows_ms<'a>(windows_ns: impl IntoIterator<Item = &'a (u64, u64)>) -> Vec<Extent> {
    windows_ns
        .into_iter()
        .map(|&(from, until)| (ms(from), ms(until)))
        .collect()
}

impl Playback {
    pub(crate) fn of(run: &RunDetails, plan: &Plan) -> Playback {
        let spec = &run.spec;
        let summary = &run.summary;
        let kept = most_changed(&run.partitions);

        let events = explain(run.logged(plan), None)
            .into_iter()
            .map(|step| Event {
                at: ms(step.at.as_nanos()),
                summary: capitalized(&step.text),
                causes: step.causes,
                tone: step.tone,
            });
        let traffic = summary.history.overview.iter().map(|(_, totals)| Traffic {
            acknowledged: totals.acknowledged,
            errors: totals.errors,
            wait_max: totals.wait_mean().map(|_| ms(totals.wait_max.as_nanos())),
            consumed: totals.read,
        });
        let losses = summary.history.losses.iter().map(|loss| Loss {
            at: ms(loss.at.as_nanos()),
            partition: loss.partition,
            records: loss.records,
        });

        Playback {
            profile: spec.profile.name().to_owned(),
            counts_added_replicas: spec.profile.counts_added_replicas,
            has_zookeeper: spec.profile.controller.has_zookeeper(),
            session_timeout: ms(spec.replication.session_timeout(&spec.profile).as_nanos()),
            lag_time_max: (spec.profile.isr_profile != IsrProfile::MaxMessages)
                .then(|| ms(spec.replication.replica_lag_time_max.as_nanos())),
            brokers: brokers(run, plan),
            partitions: partitions(run, &kept),
            producers: spec
                .producers
                .iter()
                .map(|producer| producer.name.clone())
                .collect(),
            consumers: spec.reader_names().cloned().collect(),
            clients_by_rack: clients_by_rack(spec),
            voters: voters(spec),
            controllers: controllers(run),
            interval: ms(summary.history.overview.interval.as_nanos()),
            traffic: traffic.collect(),
            fault_starts: run
                .faults
                .iter()
                .flatten()
                .map(|fault| ms(fault.period.0))
                .collect(),
            link_states: link_states(run),
            controller_outages: controller_outages(run),
            losses: losses.collect(),
            events: events
                .merge_by(crate::waits::events(run), |one, other| one.at <= other.at)
                .collect(),
            frames: Frames::of_run(&run.log, &kept),
        }
    }
}

fn clients_by_rack(spec: &ClusterSpec) -> BTreeMap<String, Vec<String>> {
    let producers = spec
        .producers
        .iter()
        .map(|producer| (&producer.name, &producer.host));
    let consumers = spec
        .consumers
        .iter()
        .map(|consumer| (&consumer.name, &consumer.host));
    let mut by_rack: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for (name, host) in producers.chain(consumers) {
        if let Some(rack) = &host.rack {
            by_rack.entry(rack.clone()).or_default().push(name.clone());
        }
    }
    by_rack
}

fn voters(spec: &ClusterSpec) -> Vec<Voter> {
    let voters = spec
        .quorum
        .voters
        .iter()
        .zip(1..)
        .map(|(voter, number)| Voter {
            name: voter.node.to_string(),
            label: match (&voter.node, &voter.rack) {
                (Node::Broker(id), _) => id.to_string(),
                (_, Some(rack)) => rack.clone(),
                _ => format!("#{number}"),
            },
        });
    voters.collect()
}

/// Returns the active controller from each time on; `None` while there is none.
fn controllers(run: &RunDetails) -> Vec<(f64, Option<String>)> {
    let steps = run.log.changes.iter().filter_map(|(at, change)| {
        let Change::Controller { state, voter } = change else {
            return None;
        };
        let active = (*state == QuorumState::Active).then(|| voter.clone());
        Some((ms(at.as_nanos()), active))
    });
    steps.collect()
}

/// Returns the indexes of the [`PARTITIONS_MAX`] partitions with the most changes.
fn most_changed(histories: &[PartitionHistory]) -> Vec<usize> {
    let mut indexes: Vec<_> = (0..histories.len()).collect();
    indexes.sort_by_key(|&index| Reverse(histories[index].changes()));
    indexes.truncate(PARTITIONS_MAX);
    indexes
}

/// Lists all partitions. One without changes and outages has a history only if its index is in `kept`.
fn partitions(run: &RunDetails, kept: &[usize]) -> Vec<Partition> {
    let mut topics_with_weak_acks = Vec::new();
    for producer in &run.spec.producers {
        if producer.settings.acks != Acks::All {
            topics_with_weak_acks.push(&run.spec.topics[producer.topic].name);
        }
    }

    let histories = run.log.layout.partitions.iter().zip(&run.partitions);
    let partitions = histories.enumerate().map(|(index, (partition, history))| {
        let has_history =
            history.changes() > 0 || !history.outages.is_empty() || kept.contains(&index);
        let has_weak_acks = topics_with_weak_acks.contains(&&partition.topic);
        Partition {
            name: partition.to_string(),
            brokers: partition.brokers.clone(),
            history: has_history.then(|| {
                History::of(
                    history,
                    outages(run, &partition.to_string(), history, has_weak_acks),
                )
            }),
        }
    });
    partitions.collect()
}

/// Returns the faults of links, and then the saturated links.
fn link_states(run: &RunDetails) -> Vec<LinkState> {
    let spec = &run.spec;
    let mut states = Vec::new();
    for (fault, occurrences) in spec.faults.iter().zip(&run.faults) {
        states.extend(LinkState::of_fault(spec, &fault.effect, occurrences));
    }
    for series in run.log.series.utilisation() {
        let windows = windows_ms(&series.full_spans());
        states.extend(LinkState::of_resource(spec, &series.resource, windows));
    }
    states
}

/// Returns the periods of controller failovers, and then the outages of the controller quorum.
fn controller_outages(run: &RunDetails) -> Vec<Extent> {
    let mut periods = Vec::new();
    for (fault, occurrences) in run.spec.faults.iter().zip(&run.faults) {
        if run.spec.suspends_controller(&fault.effect) {
            periods.extend(occurrences.iter().map(|occurrence| occurrence.period));
        }
    }
    for (period, _) in run.log.quorum_outages(run.summary.duration_ns) {
        periods.push(period);
    }
    windows_ms(&periods)
}

/// Lists the brokers with their changes. A broker begins healthy, so the changes of a first start are skipped.
fn brokers(run: &RunDetails, plan: &Plan) -> Vec<Broker> {
    use BrokerChangeKind::{Registered, Started, Unfenced};

    let mut changes = Vec::new();
    for (at, change) in &run.log.changes {
        if let Change::Broker(change) = change {
            changes.push((ms(at.as_nanos()), change));
        }
    }

    let mut degradations = degradations_by_broker(run, plan);
    let brokers = run.spec.brokers.iter().map(|broker| Broker {
        id: broker.id,
        rack: broker.rack.clone(),
        changes: changes
            .iter()
            .filter(|(_, change)| change.broker == broker.id)
            .skip_while(|(_, change)| matches!(change.kind, Started | Registered | Unfenced))
            .map(|&(at, change)| (at, change.kind.name()))
            .collect(),
        degradations: degradations.remove(&broker.id).unwrap_or_default(),
    });
    brokers.collect()
}

/// Collects the degradations that faults cause, and those of saturated network cards and disks.
fn degradations_by_broker(run: &RunDetails, plan: &Plan) -> BTreeMap<i32, Vec<Degradation>> {
    let mut by_broker: BTreeMap<i32, Vec<Degradation>> = BTreeMap::new();
    let mut add = |id: i32, (from_ns, until_ns): (u64, u64), label: &'static str| {
        by_broker.entry(id).or_default().push(Degradation {
            from: ms(from_ns),
            until: ms(until_ns),
            label,
        });
    };

    for (fault, occurrences) in plan.scenario.file().faults.iter().zip(&run.faults) {
        for occurrence in occurrences {
            if let Some(label) = fault.kind.symptom()
                && let Scope::Brokers(ids) = &occurrence.scope
            {
                for &id in ids.iter() {
                    add(id, occurrence.period, label);
                }
            }
        }
    }

    for series in run.log.series.utilisation() {
        let (id, label) = match series.resource {
            Resource::Inbound(Node::Broker(id)) | Resource::Outbound(Node::Broker(id)) => {
                (id, "network saturated")
            }
            Resource::Disk(id) => (id, "disk saturated"),
            _ => continue,
        };
        for period in series.full_spans() {
            add(id, period, label);
        }
    }
    by_broker
}

/// Returns the spans of a partition's outages. `has_weak_acks` says whether a producer writes to it without `acks=all`.
fn outages(
    run: &RunDetails,
    name: &str,
    history: &PartitionHistory,
    has_weak_acks: bool,
) -> Vec<OutageBand> {
    let mut bands = Vec::new();
    for outage in &history.outages {
        let is_own = |wait: &&Wait| {
            wait.kind == WaitKind::Outage
                && wait.from.as_nanos() == outage.start
                && wait.partition == name
        };
        let Some(wait) = run.waits.iter().find(is_own) else {
            // Only the longest outages of a run are explained.
            let reason = "records are late".to_owned();
            bands.push(OutageBand {
                from: ms(outage.start),
                until: ms(outage.end),
                reason,
                is_partial: false,
            });
            continue;
        };

        bands.extend(wait.spans.iter().map(|span| OutageBand {
            from: ms(span.from.as_nanos()),
            until: ms(span.until.as_nanos()),
            reason: label(&span.blocker),
            is_partial: has_weak_acks
                && span.blocker.follower.is_some()
                && span.blocker.cause != WaitCause::NoLeader,
        }));
    }
    bands
}

impl History {
    fn of(history: &PartitionHistory, outages: Vec<OutageBand>) -> History {
        let isr = history.isr.iter().map(|steps| {
            steps
                .iter()
                .map(|&(at, is_in)| (ms(at), is_in))
                .collect::<Vec<_>>()
        });
        let stale_leaders = history.stale_leaders.iter().map(|leader| StaleLeader {
            from: ms(leader.from_ns),
            until: ms(leader.until_ns),
            broker: leader.broker,
        });

        History {
            leaders: history
                .leaders
                .iter()
                .map(|&(at, leader)| (ms(at), leader))
                .collect(),
            stale_leaders: stale_leaders.collect(),
            outages,
            isr: isr.collect(),
        }
    }
}

/// Returns the brokers of a rack, or all of them.
fn broker_nodes(spec: &ClusterSpec, rack: Option<&String>) -> Vec<DrawnNode> {
    let brokers = spec
        .brokers
        .iter()
        .filter(|broker| rack.is_none() || broker.rack.as_ref() == rack);
    brokers.map(|broker| DrawnNode::Broker(broker.id)).collect()
}

/// Returns the nodes of the drawing for one side of a fault of links.
fn drawn_nodes(spec: &ClusterSpec, nodes: &[Node]) -> Vec<DrawnNode> {
    let has_all_producers = spec
        .producers
        .iter()
        .all(|producer| nodes.contains(&Node::Client(producer.name.clone())));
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
    /// Returns the state that a fault causes; `None` if it does not affect links, or never occurred.
    fn of_fault(
        spec: &ClusterSpec,
        effect: &FaultEffect,
        occurrences: &[Occurrence],
    ) -> Option<LinkState> {
        let FaultEffect::Links {
            how: impairment, ..
        } = effect
        else {
            return None;
        };
        let Scope::Links {
            from,
            to,
            both_ways,
            ..
        } = &occurrences.first()?.scope
        else {
            return None;
        };

        // A side that the fault does not name stands for all nodes that can be on that side.
        let drawn = |side: &Option<Vec<Node>>| side.as_ref().map(|nodes| drawn_nodes(spec, nodes));
        Some(LinkState {
            from: drawn(from).unwrap_or_else(|| brokers_and_clients(spec)),
            to: drawn(to).unwrap_or_else(|| broker_nodes(spec, None)),
            both_ways: *both_ways,
            state: match impairment {
                Impairment::Stall | Impairment::Drop => LinkProblem::Cut,
                Impairment::Delay(_) | Impairment::Jitter(_) => LinkProblem::Slow,
                Impairment::Loss(_) => LinkProblem::Lossy,
            },
            windows: windows_ms(occurrences.iter().map(|occurrence| &occurrence.period)),
        })
    }

    /// Returns the links that share a resource, in the direction of the records. The resource is full in `windows`.
    /// Returns `None` if it never is, and for disks and socket buffers.
    fn of_resource(
        spec: &ClusterSpec,
        resource: &Resource,
        windows: Vec<Extent>,
    ) -> Option<LinkState> {
        if windows.is_empty() {
            return None;
        }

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
            state: LinkProblem::Saturated,
            windows,
        })
    }
}
