//! The parts of the simulator that no recording of real Kafka tests (`docs/reference/limits.md`).
//!
//! Results name the parts that their runs depend on, so that users know which numbers to trust less.

use std::collections::BTreeSet;

use isrlab_sim::engine::SimDuration;
use isrlab_sim::event::{Cause, Resource};
use isrlab_sim::spec::{
    self, BrokerFault, ClusterSpec, Device, FaultEffect, FaultSpec, Impairment, ManualElection,
    Node, OperatorCommand, PartitionAction, Target,
};
use isrlab_sim::summary::RunSummary;

/// The fastest recorded network card, in bytes per second.
const CARD_MAX: u64 = 5_000_000;
/// No result rests on a resource that was always used less than this.
const USE_MIN: f64 = 0.1;
/// The most replicas of a broker whose changes of leaders were measured.
const REPLICAS_MAX: usize = 600;
/// The untested part if records with `acks=0` or `acks=1` are lost while a live leader is replaced.
const HANDOVER: &str = "the number of records lost in a handover";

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

    let is_killed = |fault: &&FaultSpec| {
        fault
            .effect
            .stop()
            .is_some_and(|how| how != spec::Stop::Shutdown)
    };
    let recovers_from_disk = spec
        .brokers
        .iter()
        .any(|broker| broker.recovery_time.is_none() && broker.machine.disk.is_some());
    if recovers_from_disk && (faults.iter().any(is_killed) || spec.supervisor.exists()) {
        parts.insert("disks".to_owned());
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

#[cfg(test)]
mod tests {
    use isrlab_scenarios::file::FaultKind;

    use super::part_of_fault;
    use crate::fuzz::{Corpus, Generator, random_cluster};

    /// Whether the fuzzer's first fault of this kind uses an untested part.
    fn is_unvalidated(kind: FaultKind) -> bool {
        let profile = "kafka-4.4".parse().unwrap();
        let keys = [
            ("fuzz.safe", "false".to_owned()),
            ("fuzz.kinds", kind.name()),
        ];
        let keys = keys.map(|(key, value)| (key.to_owned(), value));
        let base = random_cluster().with_overrides(&keys).unwrap();
        let generator = Generator::new(&base, &profile);

        let first = (0..20).find_map(|seed| {
            let scenario = generator.scenario(seed, &Corpus::default()).ok()?;
            let spec = scenario.cluster_spec(&profile).ok()?;
            let tables = &scenario.file().faults;
            let index = tables.iter().position(|table| table.kind == kind)?;
            Some(part_of_fault(&spec, &spec.faults[index].effect, None))
        });
        first.flatten().is_some()
    }

    #[test]
    fn the_limits_name_each_unvalidated_kind_of_fault() {
        let page = include_str!("../../../docs/reference/limits.md");
        let mut sections = page.split("\n## ");
        let section = sections.find(|text| text.starts_with("What is not validated"));
        let section = section.unwrap();
        assert!(is_unvalidated(FaultKind::PowerLoss));

        // The page describes the lengths of pauses that are not validated.
        for &kind in FaultKind::all()
            .iter()
            .filter(|&&kind| kind != FaultKind::Pause)
        {
            let name = format!("`{}`", kind.name());
            let is_missing = !section.contains(&name) && is_unvalidated(kind);
            assert!(!is_missing, "add {name} to docs/reference/limits.md");
        }
    }
}
