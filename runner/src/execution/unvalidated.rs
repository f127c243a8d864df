//! The parts of the simulator that are missing, or that no recording of real Kafka tests
//! (`docs/reference/limits.md`).
//!
//! Results name the parts that their runs depend on, so that users know which numbers to trust less.
//! [`not_simulated`] lists the missing parts, and [`parts`] the untested ones.

use std::collections::BTreeSet;

use isrlab_scenarios::file::{self, ScenarioFile};
use isrlab_sim::engine::SimDuration;
use isrlab_sim::event::{Cause, Resource};
use isrlab_sim::spec::{
    self, BrokerFault, ClusterSpec, Device, FaultEffect, FaultSpec, Impairment, ManualElection,
    Node, OperatorCommand, PartitionAction, Target,
};
use isrlab_sim::summary::RunSummary;

use super::throttle_lists;

/// The fastest recorded network card, in bytes per second.
const CARD_MAX: u64 = 5_000_000;
/// No result rests on a resource that was always used less than this.
const USE_MIN: f64 = 0.1;
/// The most replicas of a broker whose changes of leaders were measured.
const REPLICAS_MAX: usize = 600;
/// The untested part if records with `acks=0` or `acks=1` are lost while a live leader is replaced.
const HANDOVER: &str = "the number of records lost in a handover";

/// Returns the behaviour of Kafka that could have changed the run's results, and that is not
/// simulated. Each entry is a noun phrase, followed by sentences that explain it.
pub(crate) fn not_simulated(
    file: &ScenarioFile,
    spec: &ClusterSpec,
    summary: &RunSummary,
) -> BTreeSet<String> {
    let mut missing = BTreeSet::new();

    let fetcher_note = "the wait for a fetcher to stop. Before Kafka 1.1, a follower of a silent leader \
        can block until its fetch times out, by default after 30 s (KAFKA-6051). It announces the \
        new leader only then, so a real failover can take that long.";
    let waits_for_fetcher = spec.profile.waits_for_fetchers()
        && summary.leader_changes > 0
        && summary
            .started_faults(spec)
            .any(|fault| silences_broker(spec, &fault.effect));
    if waits_for_fetcher {
        missing.insert(fetcher_note.to_owned());
    }

    let metadata_note = "the loss of a voter's metadata with its disk. If a majority of the voters \
        lose their disks, a real cluster can forget its topics.";
    let has_combined_nodes = spec
        .quorum
        .voters
        .iter()
        .any(|voter| matches!(voter.node, Node::Broker(_)));
    let loses_disk = summary.started_faults(spec).any(|fault| {
        matches!(
            fault.effect,
            FaultEffect::Brokers(_, BrokerFault::Stop(spec::Stop::DiskLoss, _))
        )
    });
    if has_combined_nodes && loses_disk {
        missing.insert(metadata_note.to_owned());
    }

    let has_controller_fault = summary
        .started_faults(spec)
        .any(|fault| matches!(fault.effect, FaultEffect::Controller(..)));
    let loses_rack = summary
        .started_faults(spec)
        .any(|fault| takes_out_rack(file, fault));
    if loses_rack && spec.quorum.voters.is_empty() && !has_controller_fault {
        let note = if spec.profile.controller.has_zookeeper() {
            "the loss of ZooKeeper or the controller with the rack. Both are assumed to survive."
        } else {
            "the controller's loss. It is assumed to survive, unless you set controller.voters."
        };
        missing.insert(note.to_owned());
    }

    missing.extend(throttle_lists::note(
        spec,
        summary,
        summary.started_faults(spec),
    ));
    missing
}

/// Whether a fault stops, pauses or cuts off a whole rack, and does not say on which side the controller is.
fn takes_out_rack(file: &ScenarioFile, fault: &FaultSpec) -> bool {
    let is_outage = match &fault.effect {
        FaultEffect::Brokers(_, BrokerFault::Pause(_) | BrokerFault::Stop(..)) => true,
        FaultEffect::Links { how, .. } => how.is_cut(),
        _ => false,
    };
    let Some(table) = file.faults.iter().find(|table| table.name == fault.name) else {
        return false;
    };

    let mut nodes = table.from.iter().chain(&table.to);
    let names_controller = nodes
        .clone()
        .any(|node| matches!(node, file::Node::Controller));
    let names_rack = table.rack.is_some() || nodes.any(|node| matches!(node, file::Node::Rack(_)));
    is_outage && names_rack && !names_controller
}

/// Whether a broker stops responding to another, without closing their connection.
fn silences_broker(spec: &ClusterSpec, effect: &FaultEffect) -> bool {
    match effect {
        FaultEffect::Brokers(
            _,
            BrokerFault::Pause(_) | BrokerFault::Stop(spec::Stop::PowerLoss(_), _),
        ) => true,
        FaultEffect::Links {
            links,
            how: impairment,
            ..
        } if impairment.is_cut() => {
            let brokers = || spec.brokers.iter().map(|broker| Node::Broker(broker.id));
            brokers().any(|from| brokers().any(|to| links.directions([&from, &to]).contains(&true)))
        }
        _ => false,
    }
}

/// Returns the untested parts of the simulator that a run has used, as noun phrases.
pub(crate) fn parts(spec: &ClusterSpec, summary: &RunSummary) -> BTreeSet<String> {
    let faults: Vec<_> = summary.started_faults(spec).collect();
    let used_resources = summary
        .resources
        .iter()
        .filter(|usage| usage.peak >= USE_MIN);
    let resource_parts = used_resources.filter_map(|usage| match usage.resource {
        Resource::Disk(_) => Some("disks"),
        Resource::RackLink { .. } => Some("the capacity between racks"),
        Resource::Inbound(Node::Broker(id)) | Resource::Outbound(Node::Broker(id)) => {
            has_fast_card(spec, &faults, id).then_some("network cards faster than 5 MB/s")
        }
        Resource::Inbound(_) | Resource::Outbound(_) => Some("the network cards of clients"),
        Resource::SocketBuffer { .. } => None,
    });
    let mut parts: BTreeSet<_> = resource_parts.map(String::from).collect();

    let has_loss = summary
        .history
        .losses
        .iter()
        .any(|loss| matches!(loss.cause, Cause::AcksZero | Cause::AcksOne));
    let handover = has_loss.then_some(HANDOVER);
    for fault in &faults {
        parts.extend(part_of_fault(spec, &fault.effect, handover).map(String::from));
    }
    if has_rebalance_loss(spec, summary) {
        parts.insert(HANDOVER.to_owned());
    }

    let has_librdkafka = spec
        .producers
        .iter()
        .any(|producer| producer.settings.rules.is_librdkafka);
    if has_librdkafka {
        parts.insert("librdkafka".to_owned());
    }

    let replicas: usize = spec
        .partitions()
        .map(|partition| partition.replicas.len())
        .sum();
    if summary.leader_changes > 0 && replicas > REPLICAS_MAX * spec.brokers.len() {
        parts.insert("failover times with this many partitions".to_owned());
    }
    parts
}

/// Returns the untested part that a fault uses, if any. `handover` is the result for one that replaces a live leader.
///
/// The match lists every effect, so that the compiler asks about a new one.
fn part_of_fault(
    spec: &ClusterSpec,
    effect: &FaultEffect,
    handover: Option<&'static str>,
) -> Option<&'static str> {
    use {BrokerFault::*, OperatorCommand::*, PartitionAction::*};
    match effect {
        FaultEffect::Brokers(target, fault) => match *fault {
            DiskDelay { .. }
            | Limit {
                device: Device::Disk,
                ..
            } => Some("disks"),
            Stop(spec::Stop::PowerLoss(_), _) => Some("power loss"),
            Pause(length) if wakes_as_leader(spec, target, length) => {
                Some("the followers that a leader removes after its pause")
            }
            Pause(_) | Stop(spec::Stop::Shutdown, _) => handover,
            Stop(spec::Stop::Crash | spec::Stop::DiskLoss, _)
            | Limit {
                device: Device::Card,
                ..
            }
            | MetadataDelay(_)
            | FetcherStall(..)
            | Throttle(_)
            | LagTimeout(_)
            | DeleteCheckpoints
            | MetadataRefresh
            | SessionExpiry
            | Heartbeat => None,
        },
        FaultEffect::Links {
            how: Impairment::Loss(_),
            ..
        } => Some("packet loss"),
        FaultEffect::Links {
            how: Impairment::Jitter(_),
            ..
        } => Some("irregular delays"),
        FaultEffect::Partition(_, OffloadRecords) => Some("tiered storage"),
        FaultEffect::Controller(..) if spec.profile.controller.has_zookeeper() => {
            Some("the failover of a ZooKeeper controller")
        }
        FaultEffect::Restarts(_, how) if !how.crashes && !how.replaces_disk => handover,
        FaultEffect::Admin(
            PreferLeader(..) | Elect(_, ManualElection::Preferred) | Reassign(_),
        ) => handover,
        FaultEffect::Admin(
            Elect(_, ManualElection::Unclean) | CancelReassignment(_) | SetMinIsr(..),
        )
        | FaultEffect::Links {
            how: Impairment::Stall | Impairment::Drop | Impairment::Delay(_),
            ..
        }
        | FaultEffect::Partition(_, DeleteRecords | EmptyIsrChange)
        | FaultEffect::Controller(..)
        | FaultEffect::Restarts(..)
        | FaultEffect::Hold { .. }
        | FaultEffect::Mirror { .. }
        | FaultEffect::ShareWrites { .. } => None,
    }
}

/// Whether a preferred leader took over without some records, possibly by automatic rebalancing.
fn has_rebalance_loss(spec: &ClusterSpec, summary: &RunSummary) -> bool {
    let partitions: Vec<_> = spec.partitions().collect();
    summary.history.losses.iter().any(|loss| {
        matches!(loss.cause, Cause::AcksZero | Cause::AcksOne)
            && spec.replication.auto_leader_rebalance
            && loss.leader == Some(partitions[loss.partition].replicas[0])
    })
}

/// Whether the fault names this broker, or a role that any broker can have.
fn may_affect(target: &Target, id: i32) -> bool {
    target.ids().contains(&id) || target.ids().is_empty()
}

/// Whether a pause of an initial leader makes its followers look late, but does not end its session.
fn wakes_as_leader(spec: &ClusterSpec, target: &Target, length: SimDuration) -> bool {
    let settings = &spec.replication;
    (settings.replica_lag_time_max..settings.session_timeout(&spec.profile)).contains(&length)
        && spec
            .partitions()
            .any(|partition| may_affect(target, partition.replicas[0]))
}

/// Whether the machine of broker `id`, or a fault, limits its network card to a rate above [`CARD_MAX`].
fn has_fast_card(spec: &ClusterSpec, faults: &[&FaultSpec], id: i32) -> bool {
    let broker = spec.brokers.iter().filter(|broker| broker.id == id);
    let fault_limits = faults.iter().map(|fault| match &fault.effect {
        FaultEffect::Brokers(
            target,
            BrokerFault::Limit {
                device: Device::Card,
                limit,
                ..
            },
        ) => may_affect(target, id).then_some(*limit),
        _ => None,
    });
    let machine_limits = broker.map(|broker| broker.machine.inbound.max(broker.machine.outbound));
    machine_limits
        .chain(fault_limits)
        .any(|limit| limit > Some(CARD_MAX))
}
