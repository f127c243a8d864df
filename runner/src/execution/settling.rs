//! The check whether a run was cut short.
//!
//! A run is *cut short* if the cluster had not come to rest when the load ended. The simulator lists the *reasons*,
//! such as an outage that did not end. A reason is *excused* if it follows from a violation that the user expects or
//! allows. The first other reason is reported. If a longer run can help, an experiment later tests a duration for it.

use isrlab_protocol::properties::Property;
use isrlab_sim::engine::SimTime;
use isrlab_sim::event::PartitionIndex;
use isrlab_sim::history::Recovery;
use isrlab_sim::summary::{CutShort, ReadAt, RunSummary};

use crate::{Cell, Check, CheckId, Fact, Observation, Observed};

/// Observes whether the run was long enough. If it was not, also returns a duration in seconds that may be.
///
/// `checks` are the other checks of the run.
pub(crate) fn observe(
    cell: &Cell,
    summary: &RunSummary,
    checks: &[Check],
) -> (Observation, Option<u64>) {
    let rising_metric = cell.scenario.rising_metric(&cell.spec.profile, summary);
    let rising = rising_metric.map(|id| CutShort::Rising(id.metric().name));
    let reason = summary
        .cut_short
        .iter()
        .chain(&rising)
        .find(|reason| !is_excused(reason, cell, summary, checks));

    let Some(reason) = reason else {
        return (Observation::held(Fact::LongEnough), None);
    };

    let mut text = describe(reason, cell);
    if cell.scenario.file().open_ended == Some(true) {
        let evidence = format!("{text}, which open.ended allows");
        return (
            Observation::new(Fact::LongEnough, Observed::Held, evidence),
            None,
        );
    }

    let has_ended = reason.at().is_some();
    if let Some(id) = missing_broker(reason, summary).filter(|_| !has_ended) {
        text += &format!("; broker {id} never returns");
    }
    let remedy = match reason {
        CutShort::GrowingLag(_) => "a higher throttle or capacity, or ",
        _ => "",
    };
    let observation = Observation {
        advice: format!("{remedy}open.ended = true in the scenario if it should end this way"),
        ..Observation::not_tested(Fact::LongEnough, text)
    };

    let can_help = rising.is_some() || can_longer_run_help(cell, summary);
    let longer_duration_s = suggested_end(cell, summary).as_millis().div_ceil(1_000);
    (observation, can_help.then_some(longer_duration_s))
}

/// Returns the id of a broker that never returns, and that has a replica of the reason's partition.
fn missing_broker(reason: &CutShort, summary: &RunSummary) -> Option<i32> {
    let partition = reason.partition()?;
    let missing = summary
        .brokers_down_for_good
        .iter()
        .find(|broker| broker.partitions.contains(&partition))?;
    Some(missing.id)
}

/// Whether something is still due or under way, so that a longer run can end in another state.
///
/// This only saves the experiment for a cluster that is stuck or overloaded.
fn can_longer_run_help(cell: &Cell, summary: &RunSummary) -> bool {
    let spec = &cell.spec;
    let end = spec.end_of_load();
    let under_load = summary.at(ReadAt::EndOfLoad);

    // A fault is still active or still to come, or the cluster has not had the time to react to one.
    let mut reasons = summary.cut_short.iter();
    let has_active_fault = reasons
        .clone()
        .any(|reason| matches!(reason, CutShort::Fault(..)));
    let has_later_fault = spec.faults.iter().any(|fault| fault.schedule.at > end);
    let fault_times = [summary.last_fault, under_load.history.quiet_since];
    let has_recent_fault = fault_times
        .into_iter()
        .flatten()
        .any(|at| end - at < spec.quiet_time());
    if has_active_fault || has_later_fault || has_recent_fault {
        return true;
    }

    // A queue can drain once the load has passed its peak, or once a copy has ended.
    let has_varying_load = spec
        .producers
        .iter()
        .any(|producer| !producer.arrivals.is_steady_from(end));
    let is_copying = under_load.catch_up.replicas > 0 && !under_load.is_follower_lag_growing;

    reasons.all(|reason| match reason {
        // These had an end, or have work left that only the end of the run interrupted.
        CutShort::LeaderChanged(..)
        | CutShort::IsrShrank(..)
        | CutShort::Fault(..)
        | CutShort::Rising(_)
        | CutShort::Backlog(_) => true,
        CutShort::Operation(_) => {
            is_copying
                || summary
                    .brokers_down_for_good
                    .iter()
                    .all(|broker| broker.partitions.is_empty())
        }
        CutShort::Reassignment(_) => is_copying || missing_broker(reason, summary).is_none(),
        CutShort::Outage(_)
        | CutShort::Records
        | CutShort::GrowingBacklog(_)
        | CutShort::GrowingLag(_) => {
            is_copying || (has_varying_load && missing_broker(reason, summary).is_none())
        }
        // The cluster has waited for these for longer than all its timeouts.
        CutShort::NoLeader(_)
        | CutShort::NoMajority
        | CutShort::SilentBroker(_)
        | CutShort::Shutdown(_) => false,
    })
}

/// Returns an end of the load that leaves the cluster time to recover from the latest reason.
fn suggested_end(cell: &Cell, summary: &RunSummary) -> SimTime {
    // A reason such as an outage that never ended has no time. If none has one, try twice the duration.
    let latest = summary.cut_short.iter().filter_map(CutShort::at).max();
    let doubled = cell.spec.end_of_load() + cell.spec.duration;
    latest.unwrap_or(doubled) + cell.spec.quiet_time()
}

/// Whether an expected or allowed violation explains the reason.
fn is_excused(reason: &CutShort, cell: &Cell, summary: &RunSummary, checks: &[Check]) -> bool {
    let is_allowed = |id: CheckId, cause| {
        checks
            .iter()
            .filter(|check| check.is_accepted_violation())
            .any(|check| check.id == id && check.cause == cause)
    };

    let guarantees = summary
        .history
        .violations
        .iter()
        // A risk alone has no effect on the run.
        .filter(|violation| violation.property != Property::CandidatesComplete)
        .filter(|violation| is_allowed(violation.property.into(), Some(violation.cause)))
        .map(|violation| (violation.partition, violation.at));

    // An invariant causes nothing, but it can describe the same change or outage.
    let is_outage = matches!(reason, CutShort::Outage(_) | CutShort::NoLeader(_));
    let invariants = cell
        .spec
        .invariants
        .iter()
        .zip(&summary.invariants)
        .filter(|(invariant, _)| is_allowed(CheckId::Invariant(invariant.name.clone()), None))
        .filter_map(|(invariant, result)| {
            let violation = result.violation.as_ref()?;
            let is_same =
                reason.at() == Some(violation.at) || (is_outage && invariant.reads_outages());
            is_same.then_some((violation.partition, violation.at))
        });

    guarantees
        .chain(invariants)
        .any(|(partition, at)| follows_from(reason, partition, at, summary))
}

/// Whether a violation came first, in the same partition, with no new fault after it.
fn follows_from(
    reason: &CutShort,
    partition: PartitionIndex,
    violated_at: SimTime,
    summary: &RunSummary,
) -> bool {
    // Without a partition in common, a fault that is still active is the likelier cause.
    let is_quiet = summary.history.recovery != Recovery::FaultActive;
    let is_related = reason
        .partition()
        .map_or(is_quiet, |affected| affected == partition);
    let came_first = reason.at().is_none_or(|reason_at| violated_at <= reason_at);
    let has_later_fault = summary
        .last_fault
        .is_some_and(|fault_at| fault_at > violated_at);
    is_related && came_first && !has_later_fault
}

/// Returns a reason as a clause.
fn describe(reason: &CutShort, cell: &Cell) -> String {
    let name = |partition: &PartitionIndex| &cell.layout.partitions[*partition];
    let late = |at: &SimTime| {
        let seconds = at.as_millis() as f64 / 1e3;
        let end_s = cell.spec.duration.as_millis() as f64 / 1e3;
        format!("at {seconds:.3} s, after the load had ended at {end_s} s")
    };

    match reason {
        CutShort::LeaderChanged(partition, at) => {
            format!("the leader of {} changed {}", name(partition), late(at))
        }
        CutShort::IsrShrank(partition, at) => {
            format!("the ISR of {} shrank {}", name(partition), late(at))
        }
        CutShort::Fault(fault, at) => format!("the fault \"{fault}\" ends {}", late(at)),
        CutShort::Operation(fault) => format!("the steps of \"{fault}\" did not finish"),
        CutShort::Reassignment(partition) => {
            format!("the reassignment of {} did not finish", name(partition))
        }
        CutShort::Outage(partition) => {
            format!("an outage of {} did not end under load", name(partition))
        }
        CutShort::NoMajority => {
            "it ended without a controller, because the voters had no majority".to_owned()
        }
        CutShort::Records => "records were still waiting".to_owned(),
        CutShort::NoLeader(partition) => format!("{} ended without a leader", name(partition)),
        CutShort::Shutdown(id) => format!("the shutdown of broker {id} did not finish"),
        CutShort::Backlog(reader) => format!("{reader} did not catch up"),
        CutShort::GrowingBacklog(reader) => {
            format!("{reader} was still falling behind when the load ended, so it may be too slow")
        }
        CutShort::GrowingLag(replica) => format!(
            "the replica of {} on broker {} was still falling behind when the load ended, so it may be too slow",
            name(&replica.partition),
            replica.broker
        ),
        CutShort::Rising(metric) => format!("{metric} was still rising towards its limit"),
        CutShort::SilentBroker(id) => {
            format!("broker {id} neither reached the controller nor timed out")
        }
    }
}
