//! Finds the [`Simplification`]s that the events of a run have met. Real Kafka could have done worse there.

use std::collections::BTreeSet;

use isrlab_scenarios::{Expectation, Simplification, file};
use isrlab_sim::spec::{
    self, BrokerFault, ClusterSpec, FaultEffect, FaultSchedule, FaultSpec, LinkSet, Node,
};
use isrlab_sim::summary::{MetricId, RunSummary};
use itertools::Itertools;

use crate::{Cell, CheckId, Mode, Observation, Plan};

/// Observes each simplification that a run depends on.
pub(crate) fn observations(cell: &Cell, summary: &RunSummary) -> Vec<Observation> {
    let spec = &cell.spec;
    let faults = || summary.started_faults(spec);
    let mut seen = Vec::new();

    let waits_for_fetcher = spec.profile.waits_for_fetchers()
        && summary.leader_changes > 0
        && faults().any(|fault| silences_broker(spec, &fault.effect));
    if waits_for_fetcher {
        seen.push(observation(
            Simplification::FetcherWait,
            "the wait for a fetcher to stop",
            "Before Kafka 1.1, a follower of a silent leader can block until its fetch times out, by default after \
             30 s (KAFKA-6051). It announces the new leader only then, so a real failover can take that long.",
            None,
        ));
    }

    if summary.has_lost_metadata {
        seen.push(observation(
            Simplification::MetadataLoss,
            "the loss of the cluster's metadata",
            "The voters elected a leader that lacks committed metadata. Real Kafka then goes back to older leaders and \
             ISRs, and can lose acknowledged records.",
            None,
        ));
    }

    if depends_on_flush_time(cell, summary) {
        seen.push(observation(
            Simplification::FlushTime,
            "the time that a flush takes",
            "With flush.messages, real appends wait for the disk, so latencies are higher.",
            None,
        ));
    }

    let endangers_controller = |outage: &FaultSpec| {
        let lost = if takes_out_rack(cell, outage, faults()) {
            "the rack"
        } else if takes_out_majority(cell, outage) {
            "most of the brokers"
        } else {
            return None;
        };
        (!faults().any(|other| fails_controller_during(other, outage))).then_some(lost)
    };
    if spec.quorum.voters.is_empty()
        && let Some(lost) = faults().find_map(endangers_controller)
    {
        seen.push(if spec.profile.controller.has_zookeeper() {
            observation(
                Simplification::ControllerLoss,
                &format!("the loss of ZooKeeper with {lost}"),
                "ZooKeeper is assumed to survive.",
                None,
            )
        } else {
            observation(
                Simplification::ControllerLoss,
                &format!("the loss of the controller with {lost}"),
                "The controller is assumed to survive, because the scenario does not say where the voters are.",
                Some("controller.voters, with the broker or the rack of each voter"),
            )
        });
    }
    seen
}

/// Observes that a command has run a small copy of the cluster.
pub(super) fn full_load(plan: &Plan) -> Observation {
    let mut reason = "A light load cannot show a full buffer or a saturated link, and counts of records are those of the small copy.".to_owned();
    if matches!(plan.mode, Mode::Worst(_) | Mode::Fuzz(_)) {
        reason += " Saved scenarios have the full cluster, so their replay takes longer and has other numbers.";
    }
    observation(
        Simplification::FullLoad,
        "the full load",
        &reason,
        Some("the command without --reduce"),
    )
}

/// Observes that a run depends on a simplification. `subject` is a noun phrase, and `reason` has whole sentences.
/// `remedy` names the keys that state the missing fact, if there are any.
pub(super) fn observation(
    missing: Simplification,
    subject: &str,
    reason: &str,
    remedy: Option<&str>,
) -> Observation {
    let allow = format!("allow = [\"{}\"] in the scenario", missing.allowed_name());
    Observation {
        name: subject.to_owned(),
        advice: match remedy {
            Some(remedy) => format!("{remedy}, or {allow}"),
            None => format!("{allow}, to accept that"),
        },
        ..Observation::not_tested(CheckId::NotSimulated(missing), reason)
    }
}

/// Whether a `fault` stops, pauses or cuts off a whole rack, and does not say on which side the controller is.
///
/// It either names the rack, or the faults among `all` that begin with it name each of the rack's several brokers.
fn takes_out_rack<'a>(
    cell: &'a Cell,
    fault: &FaultSpec,
    all: impl Iterator<Item = &'a FaultSpec>,
) -> bool {
    let Some(table) = outage_table(cell, fault) else {
        return false;
    };
    let has_rack =
        |nodes: &[file::Node]| nodes.iter().any(|node| matches!(node, file::Node::Rack(_)));
    if table.rack.is_some()
        || (has_rack(&table.from) && (table.to.is_empty() || has_rack(&table.to)))
    {
        return true;
    }

    let simultaneous = all.filter(|other| other.schedule == fault.schedule);
    let lost: BTreeSet<i32> = simultaneous
        .flat_map(|other| lost_brokers(cell, other))
        .collect();
    let brokers = cell.spec.brokers.iter();
    let racks = brokers
        .filter_map(|broker| Some((broker.rack.as_ref()?, broker.id)))
        .into_group_map();
    racks
        .values()
        .any(|ids| ids.len() > 1 && ids.iter().all(|id| lost.contains(id)))
}

/// Whether one `fault` stops, pauses or cuts off several brokers, and more than half of all. If the brokers are also the
/// voters, no controller is left for the others.
fn takes_out_majority(cell: &Cell, fault: &FaultSpec) -> bool {
    let lost = lost_brokers(cell, fault).len();
    lost > 1 && 2 * lost > cell.spec.brokers.len()
}

/// Returns the ids of the brokers that a fault stops, pauses or cuts off from all other nodes. A role has no id.
fn lost_brokers(cell: &Cell, fault: &FaultSpec) -> BTreeSet<i32> {
    match (&fault.effect, outage_table(cell, fault)) {
        (FaultEffect::Brokers(target, _), Some(_)) => target.ids().iter().copied().collect(),
        (
            FaultEffect::Links {
                links: LinkSet::Between { from, .. },
                ..
            },
            Some(table),
        ) if table.to.is_empty() => {
            let ids = from.iter().filter_map(|node| match node {
                Node::Broker(id) => Some(*id),
                _ => None,
            });
            ids.collect()
        }
        _ => BTreeSet::new(),
    }
}

/// Returns the table of a fault that stops, pauses or cuts off some nodes, and does not name the controller.
fn outage_table<'a>(cell: &'a Cell, fault: &FaultSpec) -> Option<&'a file::Fault> {
    let is_outage = match &fault.effect {
        FaultEffect::Brokers(_, BrokerFault::Pause(_) | BrokerFault::Stop(..)) => true,
        FaultEffect::Links { how, .. } => how.is_cut(),
        _ => false,
    };
    let mut tables = cell.scenario.file().faults.iter();
    let table = tables.find(|table| is_outage && table.name == fault.name)?;
    let mut nodes = table.from.iter().chain(&table.to);
    (!nodes.any(|node| matches!(node, file::Node::Controller))).then_some(table)
}

/// Whether `fault` is a fault of the controller that can overlap the `outage`.
fn fails_controller_during(fault: &FaultSpec, outage: &FaultSpec) -> bool {
    let ends_before = |first: &FaultSpec, second: &FaultSpec| {
        let length = first.effect.length();
        let has_known_end =
            first.schedule == FaultSchedule::once(first.schedule.at) && !length.is_zero();
        has_known_end && first.schedule.at + length < second.schedule.at
    };
    matches!(fault.effect, FaultEffect::Controller(..))
        && !ends_before(fault, outage)
        && !ends_before(outage, fault)
}

/// Whether appends can have reached `flush.messages`, and an expectation is about their latency.
fn depends_on_flush_time(cell: &Cell, summary: &RunSummary) -> bool {
    use MetricId::*;
    const LATENCIES: [MetricId; 5] = [
        ProduceLatencyMeanMs,
        ProduceLatencyP50Ms,
        ProduceLatencyP99Ms,
        ProduceLatencyP999Ms,
        ProduceLatencyMaxMs,
    ];

    let topics = cell.spec.topics.iter();
    let mut limits = topics.filter_map(|topic| topic.storage.flush.records);
    let mut metrics = cell
        .scenario
        .expectations()
        .iter()
        .filter(|expectation| expectation.applies_to(&cell.spec.profile))
        .flat_map(Expectation::metrics);
    limits.any(|limit| limit.unsigned_abs() <= summary.records_appended)
        && metrics.any(|metric| LATENCIES.contains(&metric.id))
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
