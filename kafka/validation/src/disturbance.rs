//! Finds the signs that the machine was too slow for a run. Times are milliseconds since the start of the scenario.

use isrlab_sim::cluster::spec::{FaultKind, Node};

use crate::Plan;
use crate::driver::Applied;
use crate::outcome::OutcomeRecording;
use crate::recording::{EventKind, Recording};

/// The longest delay of a signal.
const SIGNAL_DELAY_MAX_MS: u64 = 500;
/// The longest time from an admin action to the controller's response.
const RESPONSE_DELAY_MAX_MS: i64 = 1_000;
/// The longest start of a broker. Scenarios assume 3 s, and the comparison simulates the recorded time.
const STARTUP_MAX_MS: i64 = 8_000;
/// A fault explains a fencing for this many session timeouts after its end, because heartbeats back off before Kafka 4.0.
const SESSIONS_AFTER_FAULT: u64 = 2;

/// Returns one message for each sign. `responses` has the index of each admin action, and the time of its response.
pub(crate) fn find(
    plan: &Plan,
    applied: &Applied,
    responses: &[(usize, i64)],
    (recording, outcome): (&Recording, &OutcomeRecording),
) -> Vec<String> {
    let mut found = Vec::new();
    if applied.longest_gap_ms > SIGNAL_DELAY_MAX_MS {
        found.push(format!(
            "the harness stalled for {} ms",
            applied.longest_gap_ms
        ));
    }
    for &(index, at_ms) in responses {
        let fault = &outcome.faults[index];
        let delay_ms = at_ms - fault.at_ms as i64;
        if delay_ms > RESPONSE_DELAY_MAX_MS {
            found.push(format!("{} took {delay_ms} ms", fault.name));
        }
    }
    for (broker, times) in &outcome.startups_ms {
        if let Some(ms) = times.iter().max().filter(|ms| **ms > STARTUP_MAX_MS) {
            found.push(format!("broker {broker} took {ms} ms to start"));
        }
    }
    for event in &recording.events {
        if let EventKind::Fenced { broker } = event.kind
            && !is_fencing_planned(plan, applied, broker, event.at_ms as u64)
        {
            found.push(format!(
                "broker {broker} was fenced at {} ms without a fault",
                event.at_ms
            ));
        }
    }
    found
}

fn is_fencing_planned(plan: &Plan, applied: &Applied, broker: i32, at_ms: u64) -> bool {
    let session_ms = plan.spec.replication.broker_session_timeout.as_millis();
    plan.spec.faults.iter().enumerate().any(|(index, fault)| {
        let is_target = applied.brokers.get(&index) == Some(&broker);
        let start = fault.at.as_millis();
        let end = start + fault.active_time().as_millis() + SESSIONS_AFTER_FAULT * session_ms;
        match fault.kind {
            // A shutdown lasts until the broker reaches the controller.
            FaultKind::Shutdown | FaultKind::BrokerReplacement => is_target && start <= at_ms,
            FaultKind::ControllerFailover => (start..end).contains(&at_ms),
            FaultKind::Partition => {
                let is_member = |node| fault.from.contains(&node) || fault.to.contains(&node);
                is_member(Node::Controller)
                    && is_member(Node::Broker(broker))
                    && (start..end).contains(&at_ms)
            }
            _ => is_target && (start..end).contains(&at_ms),
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::recording::Event;

    #[test]
    fn only_delays_and_unplanned_fencing_disturb_a_run() {
        let text = "title = 't'\nduration = '90s'\nbrokers = 2\ntopic = [{ name = 't', replicas = [1, 2] }]\n\
                    producer = [{ name = 'p', rate = '1/s' }]\n\
                    fault = [{ name = 'cut', kind = 'partition', from = 2, to = 'controller', at = '10s', for = '10s' }]";
        let scenario = isrlab_scenarios::Scenario::parse(text, "t").unwrap();
        let plan = Plan::new(&scenario, &"4.4.0".parse().unwrap()).unwrap();
        let count = |broker, at_ms, longest_gap_ms, response_ms, startup_ms| {
            let kind = EventKind::Fenced { broker };
            let recording = Recording {
                events: vec![Event { at_ms, kind }],
                ..Recording::default()
            };
            let outcome = OutcomeRecording {
                faults: plan.fault_starts.clone(),
                startups_ms: [(1, vec![startup_ms])].into(),
                ..OutcomeRecording::default()
            };
            let applied = Applied {
                longest_gap_ms,
                ..Applied::default()
            };
            find(&plan, &applied, &[(0, response_ms)], (&recording, &outcome)).len()
        };
        assert_eq!(count(2, 19_000, 20, 10_100, 4_000), 0);
        assert_eq!(count(1, 19_000, 20, 10_100, 4_000), 1);
        assert_eq!(count(2, 60_000, 900, 12_000, 9_000), 4);
    }
}
