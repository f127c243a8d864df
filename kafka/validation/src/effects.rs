//! Finds what became of each fault on the real cluster.
//!
//! A fault with `after` waits for an event, its *trigger*. The broker that the event is about is its *subject*. The
//! harness does not wait: it starts the fault at the time that a simulation gave. So this module checks afterwards that
//! the real cluster had the same event by then.

use isrlab_logs::{Author, Logs, number_after, parse_time};
use isrlab_sim::spec::{FaultEffect, FaultTrigger, OperatorCommand};

use crate::RealRunPlan;
use crate::driver::Applied;
use crate::history::Observations;
use crate::metadata::RecordedPartitionState;

/// One occurrence of a fault, or a fault that never started.
#[derive(Clone, Debug)]
pub struct FaultResult {
    /// The name of the fault in the scenario.
    pub name: String,
    /// The time of the scenario; `None` if it never started.
    pub at_ms: Option<u64>,
    /// Whether it happened as the scenario describes.
    pub status: FaultStatus,
}

/// The effect of a fault.
#[derive(Clone, Debug, PartialEq, Eq, strum::Display)]
pub enum FaultStatus {
    /// The fault took effect, after its trigger if it has one.
    #[strum(to_string = "applied")]
    Applied,
    /// The fault's target was down, or the scenario ended first.
    #[strum(to_string = "no effect")]
    NoEffect,
    /// The controller's errors for an admin action.
    #[strum(to_string = "refused: {0}")]
    Refused(String),
    /// The event in `after` had not occurred on the real cluster, or never occurred in the simulation.
    #[strum(to_string = "the event in `after` had not occurred in time")]
    NotTriggered,
}

/// Returns the results in the order of the scenario's faults.
pub(crate) fn results(
    plan: &RealRunPlan,
    applied: &Applied,
    seen: &Observations<'_>,
    logs: &Logs,
    controller_log: &str,
) -> Vec<FaultResult> {
    let mut results = Vec::new();
    for fault in &plan.written_faults {
        let result = |at_ms, status| FaultResult {
            name: fault.name.clone(),
            at_ms,
            status,
        };
        // `None` if the fault waits for no event.
        let trigger_events = fault
            .schedule
            .after
            .map(|trigger| events(trigger.event, seen, logs, controller_log));

        let count_before = results.len();
        let occurrences = plan
            .fault_starts
            .iter()
            .enumerate()
            .filter(|(_, start)| start.name == fault.name);
        for (index, start) in occurrences {
            let waiting = fault.schedule.at.as_millis() as i64..=start.at_ms as i64;
            let is_trigger = |event: &TriggerEvent| {
                waiting.contains(&(event.time_ms - seen.window.start))
                    && start.subject.is_none_or(|id| id == event.subject)
            };
            // A response has the index of its fault as its number, and the errors as its detail.
            let responses = seen.clients.events("admin");
            let (successes, errors): (Vec<_>, Vec<_>) = responses
                .filter(|response| response.number == index as i64)
                .partition(|response| response.detail.is_empty());
            // Most partitions of a topic may need no election, so one success is enough.
            let is_election =
                matches!(fault.effect, FaultEffect::Admin(OperatorCommand::Elect(..)));
            let has_elected = is_election && !successes.is_empty();
            let error = errors.first().filter(|_| !has_elected);

            let status = match (&trigger_events, error) {
                (Some(events), _) if !events.iter().any(is_trigger) => FaultStatus::NotTriggered,
                (_, Some(error)) => FaultStatus::Refused(error.detail.to_owned()),
                _ if applied.skipped.contains(&index) => FaultStatus::NoEffect,
                _ => FaultStatus::Applied,
            };
            results.push(result(Some(start.at_ms), status));
        }

        let has_started = results.len() > count_before;
        if !has_started {
            let status = if trigger_events.is_some() {
                FaultStatus::NotTriggered
            } else {
                FaultStatus::NoEffect
            };
            results.push(result(None, status));
        }
    }
    results
}

/// An event on the real cluster that can trigger a fault.
struct TriggerEvent {
    /// Milliseconds since 1970.
    time_ms: i64,
    /// The id of the broker that the event is about.
    subject: i32,
}

/// Returns each event of a kind. Events without a known time or subject are left out.
fn events(
    kind: FaultTrigger,
    seen: &Observations<'_>,
    logs: &Logs,
    controller_log: &str,
) -> Vec<TriggerEvent> {
    use FaultTrigger::*;

    let event = |time_ms: i64, subject: i32| TriggerEvent { time_ms, subject };
    let logged = |pattern: &str| {
        let lines = controller_log.lines().filter(|line| line.contains(pattern));
        lines
            .filter_map(|line| {
                let time_ms = parse_time(line)?;
                Some(event(time_ms, number_after(line, "broker ")? as i32))
            })
            .collect::<Vec<_>>()
    };

    let partitions = seen.metadata.iter();
    match kind {
        BrokerFenced => logged(", fenced=1,"),
        BrokerUnfenced => logged(", fenced=-1,"),
        BrokerRegistered => logged("Replayed RegisterBrokerRecord "),
        IsrProposal => logs
            .history
            .changes
            .iter()
            .filter(|change| change.author != Author::Controller)
            .filter_map(|change| {
                let time_ms = change.proposed_ms.or(change.time_ms)?;
                let (broker, _) = change.replicas().next()?;
                Some(event(time_ms, broker))
            })
            .collect(),
        Truncation => logs
            .truncations
            .iter()
            .filter_map(|truncation| Some(event(truncation.time_ms?, truncation.broker?)))
            .collect(),
        BecomeLeader => partitions
            .flat_map(|partition| &partition.leader_starts)
            .map(|start| event(start.time_ms, start.broker))
            .collect(),
        // Brokers do not log appends. An acknowledgement proves one.
        Append => seen
            .clients
            .events("ack")
            .filter_map(|ack| {
                let leader = seen.metadata[ack.partition]
                    .leader_starts
                    .iter()
                    .rfind(|start| start.time_ms <= ack.time_ms)?;
                Some(event(ack.time_ms, leader.broker))
            })
            .collect::<Vec<_>>(),
        IsrShrink | IsrExpand | Election | ReassignmentCompleted => {
            let changes = partitions.flat_map(|partition| partition.states.array_windows());
            changes
                .filter_map(|[old, new]| {
                    let subject = subject_of_change(kind, old, new)?;
                    Some(event(new.time_ms, subject))
                })
                .collect::<Vec<_>>()
        }
    }
}

/// Returns the subject of a partition's change; `None` if the change is no event of this kind.
fn subject_of_change(
    kind: FaultTrigger,
    old: &RecordedPartitionState,
    new: &RecordedPartitionState,
) -> Option<i32> {
    let only_in = |one: &[i32], other: &[i32]| one.iter().copied().find(|id| !other.contains(id));
    match kind {
        FaultTrigger::IsrShrink => only_in(&old.isr, &new.isr),
        FaultTrigger::IsrExpand => only_in(&new.isr, &old.isr),
        FaultTrigger::Election => new.elected_since(old),
        FaultTrigger::ReassignmentCompleted => match only_in(&old.adding, &new.adding) {
            Some(added) if new.replicas.contains(&added) => Some(added),
            // The new replica is gone, so the reassignment was cancelled.
            Some(_) => None,
            None => only_in(&old.replicas, &new.replicas),
        },
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_trigger_counts_only_before_its_fault_and_with_its_subject() {
        let text = "title = 't'\nduration = '30s'\nbrokers = 2\ntopic = [{ name = 't', replicas = [1, 2] }]\n\
                    fault = [{ name = 'f', kind = 'crash', broker = 'subject', after = 'broker-fenced', at = '0s' },\n\
                    { name = 'p', kind = 'pause', broker = 2, at = '1s', for = '20s' }]";
        let scenario = isrlab_scenarios::Scenario::parse(text, "t").unwrap();
        let plan = RealRunPlan::new(&scenario, &"4.4.0".parse().unwrap()).unwrap();
        let is_applied = |(second, broker): (u8, u8)| {
            let log = format!("[2000-01-01 00:00:{second:02},000] broker {broker}, fenced=1,");
            let seen = Observations {
                window: 946_684_800_000..i64::MAX,
                clients: &crate::clients::ClientOutput(Vec::new()),
                actions: &[],
                metadata: &[],
                final_logs: &[],
            };
            let logs = Logs::read(&[]).unwrap();
            results(&plan, &Applied::default(), &seen, &logs, &log)[0].status
                == FaultStatus::Applied
        };
        assert_eq!(
            [(5, 2), (5, 1), (15, 2)].map(is_applied),
            [true, false, false]
        );
    }
}
