//! Finds what became of each fault on the real cluster.

use isrlab_kafka::logs::{Logs, number_after, parse_time};
use isrlab_sim::spec::FaultTrigger;

use crate::Plan;
use crate::driver::Applied;
use crate::history::Observations;

/// One occurrence of a fault, or a fault that never started.
#[derive(Clone, Debug)]
pub struct FaultResult {
    /// Its name in the scenario.
    pub name: String,
    /// The time of the scenario; `None` if it never started.
    pub at_ms: Option<u64>,
    /// Whether it happened as the scenario describes.
    pub status: FaultStatus,
}

/// The effect of a fault.
#[derive(Clone, Debug, PartialEq, Eq, strum::Display)]
pub enum FaultStatus {
    /// It took effect, after its trigger if it has one.
    #[strum(to_string = "applied")]
    Applied,
    /// Its target was down, or the scenario ended first.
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
    plan: &Plan,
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
        let events = fault
            .schedule
            .after
            .map(|it| events(it.event, seen, logs, controller_log));
        let (count, starts) = (results.len(), plan.fault_starts.iter().enumerate());
        for (index, start) in starts.filter(|(_, start)| start.name == fault.name) {
            let waiting = fault.schedule.at.as_millis() as i64..=start.at_ms as i64;
            let is_trigger = |&(at, subject): &(i64, i32)| {
                waiting.contains(&(at - seen.window.start))
                    && start.subject.is_none_or(|id| id == subject)
            };
            let mut responses = seen.clients.events("admin");
            let error = responses.find(|it| it.number == index as i64 && !it.detail.is_empty());
            let status = match (&events, error) {
                (Some(events), _) if !events.iter().any(is_trigger) => FaultStatus::NotTriggered,
                (_, Some(error)) => FaultStatus::Refused(error.detail.to_owned()),
                _ if applied.skipped.contains(&index) => FaultStatus::NoEffect,
                _ => FaultStatus::Applied,
            };
            results.push(result(Some(start.at_ms), status));
        }
        if results.len() == count {
            let status = events.map_or(FaultStatus::NoEffect, |_| FaultStatus::NotTriggered);
            results.push(result(None, status));
        }
    }
    results
}

/// Returns each event of a kind, as its time in milliseconds since 1970 and its subject.
fn events(
    kind: FaultTrigger,
    seen: &Observations<'_>,
    logs: &Logs,
    controller_log: &str,
) -> Vec<(i64, i32)> {
    use FaultTrigger::*;
    let logged = |pattern: &str| {
        let lines = controller_log.lines();
        let event = |line| Some((parse_time(line, 0)?, number_after(line, "broker ")? as i32));
        Vec::from_iter(lines.filter(|it| it.contains(pattern)).filter_map(event))
    };
    let only_in = |one: &[i32], other: &[i32]| one.iter().copied().find(|id| !other.contains(id));
    let partitions = seen.metadata.iter();
    match kind {
        BrokerFenced => logged(", fenced=1,"),
        BrokerUnfenced => logged(", fenced=-1,"),
        BrokerRegistered => logged("Replayed RegisterBrokerRecord "),
        IsrProposal => logs
            .history
            .changes
            .iter()
            .filter(|it| it.author != isrlab_kafka::logs::Author::Controller)
            .filter_map(|it| Some((it.proposed_ms.or(it.time_ms)?, it.replicas().next()?.0)))
            .collect(),
        Truncation => logs
            .truncations
            .iter()
            .filter_map(|it| it.time_ms.zip(it.broker))
            .collect(),
        BecomeLeader => (partitions.flat_map(|it| &it.leader_starts))
            .map(|it| (it.time_ms, it.broker))
            .collect(),
        // Brokers do not log appends. An acknowledgement proves one.
        Append => Vec::from_iter(seen.clients.events("ack").filter_map(|ack| {
            let mut starts = seen.metadata[ack.partition].leader_starts.iter();
            Some((
                ack.time_ms,
                starts.rfind(|it| it.time_ms <= ack.time_ms)?.broker,
            ))
        })),
        IsrShrink | IsrExpand | Election | ReassignmentCompleted => {
            let changes = partitions.flat_map(|it| it.states.array_windows());
            Vec::from_iter(changes.filter_map(|[old, new]| {
                let subject = match kind {
                    IsrShrink => only_in(&old.isr, &new.isr),
                    IsrExpand => only_in(&new.isr, &old.isr),
                    Election => new.leader.filter(|_| new.leader != old.leader),
                    _ => match only_in(&old.adding, &new.adding) {
                        Some(added) => new.replicas.contains(&added).then_some(added),
                        None => only_in(&old.replicas, &new.replicas),
                    },
                };
                Some((new.time_ms, subject?))
            }))
        }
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
        let plan = Plan::new(&scenario, &"4.4.0".parse().unwrap()).unwrap();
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
