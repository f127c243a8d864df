//! The parts of the simulator that are missing, or that no recording of real Kafka tests
//! (`docs/reference/limits.md`).

use std::collections::BTreeSet;

use isrlab_sim::engine::SimDuration;
use isrlab_sim::event::{Cause, Resource};
use isrlab_sim::spec::{
    self, BrokerFault, ClusterSpec, Command, Device, Effect, FaultSpec, Impairment, ManualElection,
    Node, PartitionAction, Target,
};
use isrlab_sim::summary::RunSummary;

/// The fastest recorded network card, in bytes per second.
const CARD_MAX: u64 = 5_000_000;
/// No result rests on a resource that was always used less than this.
const USE_MIN: f64 = 0.1;
/// The most replicas of a broker whose changes of leaders were measured.
const REPLICAS_MAX: usize = 600;
const HANDOVER: &str = "the number of records lost in a handover";

/// Returns the behaviour of Kafka that could have changed the run's results, and that is not
/// simulated. Each entry is a noun phrase, followed by sentences that explain it.
pub(crate) fn not_simulated(spec: &ClusterSpec, summary: &RunSummary) -> BTreeSet<String> {
    let fetcher = "the wait for a fetcher to stop. Before Kafka 1.1, a follower of a silent leader \
        can block until its fetch times out, by default after 30 s (KAFKA-6051). It announces the \
        new leader only then, so a real failover can take that long.";
    let applies = spec.profile.waits_for_fetchers()
        && summary.leader_changes > 0
        && started_faults(spec, summary).any(|it| silences_broker(spec, &it.effect));
    let metadata = "the loss of a voter's metadata with its disk. If a majority of the voters \
        lose their disks, a real cluster can forget its topics.";
    let has_combined_nodes =
        (spec.quorum.voters.iter()).any(|it| matches!(it.node, Node::Broker(_)));
    let loses_disk = started_faults(spec, summary).any(|it| {
        matches!(
            it.effect,
            Effect::Brokers(_, BrokerFault::Stop(spec::Stop::DiskLoss, _))
        )
    });
    [
        (applies, fetcher),
        (has_combined_nodes && loses_disk, metadata),
    ]
    .into_iter()
    .filter(|(applies, _)| *applies)
    .map(|(_, text)| text.to_owned())
    .collect()
}

fn started_faults<'a>(
    spec: &'a ClusterSpec,
    summary: &RunSummary,
) -> impl Iterator<Item = &'a FaultSpec> {
    let faults = spec.faults.iter().zip(&summary.exercised.faults);
    faults.filter_map(|(fault, (_, count))| (*count > 0).then_some(fault))
}

/// Whether a broker stops responding to another, without closing their connection.
fn silences_broker(spec: &ClusterSpec, effect: &Effect) -> bool {
    match effect {
        Effect::Brokers(
            _,
            BrokerFault::Pause(_) | BrokerFault::Stop(spec::Stop::PowerLoss(_), _),
        ) => true,
        Effect::Links(links, impairment, _) if impairment.is_cut() => {
            let brokers = || spec.brokers.iter().map(|it| Node::Broker(it.id));
            brokers().any(|a| brokers().any(|b| links.directions([&a, &b]).contains(&true)))
        }
        _ => false,
    }
}

/// Returns the parts that a run has used, as noun phrases.
pub(crate) fn parts(spec: &ClusterSpec, summary: &RunSummary) -> BTreeSet<String> {
    use {BrokerFault::*, Command::*, PartitionAction::*};
    let faults = Vec::from_iter(started_faults(spec, summary));
    let resources = summary.resources.iter().filter(|it| it.peak >= USE_MIN);
    let resources = resources.filter_map(|it| match it.resource {
        Resource::Disk(_) => Some("disks"),
        Resource::RackLink { .. } => Some("the capacity between racks"),
        Resource::Inbound(Node::Broker(id)) | Resource::Outbound(Node::Broker(id)) => {
            has_fast_card(spec, &faults, id).then_some("network cards faster than 5 MB/s")
        }
        Resource::Inbound(_) | Resource::Outbound(_) => Some("the network cards of clients"),
        Resource::SocketBuffer { .. } => None,
    });
    let has_loss = (summary.history.losses.iter())
        .any(|it| matches!(it.cause, Cause::AcksZero | Cause::AcksOne));
    let handover = has_loss.then_some(HANDOVER);
    let faults = faults.iter().filter_map(|fault| match &fault.effect {
        Effect::Brokers(target, fault) => match *fault {
            DiskDelay { .. } | Limit(Device::Disk, ..) => Some("disks"),
            Stop(spec::Stop::PowerLoss(_), _) => Some("power loss"),
            Pause(length) if wakes_as_leader(spec, target, length) => {
                Some("the followers that a leader removes after its pause")
            }
            Pause(_) | Stop(spec::Stop::Shutdown, _) => handover,
            Stop(spec::Stop::Crash | spec::Stop::DiskLoss, _)
            | Limit(Device::Card, ..)
            | MetadataDelay(_)
            | FetcherStall(..)
            | Throttle(_)
            | LagTimeout(_)
            | DeleteCheckpoints
            | MetadataRefresh
            | SessionExpiry
            | Heartbeat => None,
        },
        Effect::Links(_, Impairment::Loss(_), _) => Some("packet loss"),
        Effect::Partition(_, OffloadRecords) => Some("tiered storage"),
        Effect::Controller(..) if spec.profile.controller.has_zookeeper() => {
            Some("the failover of a ZooKeeper controller")
        }
        Effect::Restarts(_, how) if !how.crashes && !how.replaces_disk => handover,
        Effect::Admin(PreferLeader(..) | Elect(_, ManualElection::Preferred) | Reassign(_)) => {
            handover
        }
        Effect::Admin(
            Elect(_, ManualElection::Unclean) | CancelReassignment(_) | SetMinIsr(..),
        )
        | Effect::Links(_, Impairment::Stall | Impairment::Drop | Impairment::Delay(_), _)
        | Effect::Partition(_, DeleteRecords | EmptyIsrChange)
        | Effect::Controller(..)
        | Effect::Restarts(..)
        | Effect::Hold(..)
        | Effect::Mirror(..)
        | Effect::ShareWrites(..) => None,
    });
    let partitions = spec.partitions();
    let replicas: usize = partitions.map(|it| it.replicas.len()).sum();
    let is_large = summary.leader_changes > 0 && replicas > REPLICAS_MAX * spec.brokers.len();
    let clients = spec
        .producers
        .iter()
        .filter_map(|it| it.settings.rules.is_librdkafka.then_some("librdkafka"));
    resources
        .chain(faults)
        .chain(clients)
        .chain(has_rebalance_loss(spec, summary).then_some(HANDOVER))
        .chain(is_large.then_some("failover times with this many partitions"))
        .map(String::from)
        .collect()
}

/// Whether a preferred leader took over without some records, possibly by automatic rebalancing.
fn has_rebalance_loss(spec: &ClusterSpec, summary: &RunSummary) -> bool {
    let partitions = Vec::from_iter(spec.partitions());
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
    let mut partitions = spec.partitions();
    (settings.replica_lag_time_max..settings.session_timeout(&spec.profile)).contains(&length)
        && partitions.any(|it| may_affect(target, it.replicas[0]))
}

fn has_fast_card(spec: &ClusterSpec, faults: &[&FaultSpec], id: i32) -> bool {
    let broker = spec.brokers.iter().filter(|it| it.id == id);
    let faults = faults.iter().map(|it| match &it.effect {
        Effect::Brokers(target, BrokerFault::Limit(Device::Card, limit, _)) => {
            may_affect(target, id).then_some(*limit)
        }
        _ => None,
    });
    let limits = broker.map(|it| it.machine.inbound.max(it.machine.outbound));
    limits.chain(faults).any(|it| it > Some(CARD_MAX))
}
