//! Finds the signs that the machine was too slow for a run. Times are milliseconds since the start of the scenario.
//!
//! A busy machine causes faults that the scenario does not have, such as a fenced broker. Each such *disturbance* makes
//! the run incomplete. The limits below are judgements: lower ones reject sound runs, and higher ones miss delays.

use isrlab_sim::history::Findings;
use isrlab_sim::spec::{BrokerFault, FaultEffect, LinkSet, Node, Stop};

use crate::driver::Applied;
use crate::plan::{RealRunPlan, early_wait_ms};
use crate::recording::RecordedEvent;

/// The longest delay of a signal.
const SIGNAL_DELAY_MAX_MS: u64 = 500;
/// The longest time from an admin action to the controller's response.
const RESPONSE_DELAY_MAX_MS: i64 = 1_000;
/// Before the first fault, a record may wait this much longer than twice the simulated time.
const EXTRA_WAIT_MAX_MS: u64 = 5_000;
/// A fault explains a fencing for this many session timeouts after its end. Heartbeats back off before Kafka 4.0.
const SESSIONS_AFTER_FAULT: u64 = 2;

/// Returns one message for each sign. `responses` has the index of each admin action, and the time of its response.
pub(crate) fn find(
    plan: &RealRunPlan,
    findings: &Findings,
    applied: &Applied,
    responses: &[(usize, i64)],
    events: &[(i64, RecordedEvent)],
) -> Vec<String> {
    let mut found = Vec::new();
    if applied.longest_gap_ms > SIGNAL_DELAY_MAX_MS {
        found.push(format!(
            "the harness stalled for {} ms",
            applied.longest_gap_ms
        ));
    }

    let wait_ms = early_wait_ms(findings, &plan.fault_starts);
    // With limited cards, such a wait is the result that the run should measure.
    if wait_ms > 2 * plan.early_wait_ms + EXTRA_WAIT_MAX_MS && !plan.spec.has_shared_limits() {
        found.push(format!("records waited for {wait_ms} ms without a fault"));
    }

    for &(index, at_ms) in responses {
        let fault = &plan.fault_starts[index];
        let delay_ms = at_ms - fault.at_ms as i64;
        if delay_ms > RESPONSE_DELAY_MAX_MS {
            found.push(format!("{} took {delay_ms} ms", fault.name));
        }
    }

    for (at_ms, event) in events {
        match *event {
            RecordedEvent::Fenced(broker)
                if !is_fencing_planned(plan, applied, broker, *at_ms as u64) =>
            {
                found.push(format!(
                    "broker {broker} was fenced at {at_ms} ms without a fault"
                ));
            }
            RecordedEvent::Isr { .. } if *at_ms < 0 && !plan.has_zookeeper() => {
                found.push("an ISR changed during the warm-up".to_owned());
            }
            _ => {}
        }
    }

    found.dedup();
    found
}

/// Whether some fault of the scenario can explain that `broker` was fenced at this time.
fn is_fencing_planned(plan: &RealRunPlan, applied: &Applied, broker: i32, at_ms: u64) -> bool {
    let session_ms = plan.spec.replication.broker_session_timeout.as_millis();
    plan.spec.faults.iter().enumerate().any(|(index, fault)| {
        let is_target = applied.brokers.get(&index) == Some(&broker);
        let start = fault.schedule.at.as_millis();
        let end =
            start + fault.effect.active_time().as_millis() + SESSIONS_AFTER_FAULT * session_ms;
        let has_started = start <= at_ms;
        let is_recent = (start..end).contains(&at_ms);

        match &fault.effect {
            // A fault of a voter can delay the heartbeats and the fencing of any broker.
            FaultEffect::Brokers(_, BrokerFault::Stop(..)) | FaultEffect::Restarts(..)
                if !plan.combined.is_empty() =>
            {
                has_started
            }
            _ if !plan.combined.is_empty() => is_recent,
            // A shutdown lasts until the broker reaches the controller.
            FaultEffect::Brokers(_, BrokerFault::Stop(Stop::Shutdown, _))
            | FaultEffect::Restarts(..) => is_target && has_started,
            FaultEffect::Controller(..) => is_recent,
            FaultEffect::Links {
                links: LinkSet::Between { from, to, .. },
                ..
            } => {
                let is_member = |node| from.contains(&node) || to.contains(&node);
                is_member(Node::Controller) && is_member(Node::Broker(broker)) && is_recent
            }
            _ => is_target && is_recent,
        }
    })
}

#[cfg(test)]
mod tests {
    use isrlab_sim::engine::{SimDuration, SimTime};
    use isrlab_sim::event::PartitionIndex;
    use isrlab_sim::history::{Outage, Timelines};

    use super::*;

    #[test]
    fn only_delays_and_unplanned_fencing_disturb_a_run() {
        let text = "title = 't'\nduration = '90s'\nbrokers = 2\ntopic = [{ name = 't', replicas = [1, 2] }]\n\
                    producer = [{ name = 'p', rate = '1/s' }]\n\
                    fault = [{ name = 'cut', kind = 'partition', from = 2, to = 'controller', at = '10s', for = '10s' }]";
        let scenario = isrlab_scenarios::Scenario::parse(text, "t").unwrap();
        let plan = RealRunPlan::new(&scenario, &"4.4.0".parse().unwrap()).unwrap();

        let count = |broker, at_ms, longest_gap_ms, response_ms, stalled_at_ms| {
            let mut findings = Findings::default();
            findings.outages.observed = Timelines::new(1);
            findings.outages.observed.add(
                PartitionIndex(0),
                Outage {
                    from: SimTime::from_millis(stalled_at_ms),
                    until: SimTime::from_millis(20_000),
                    wait_max: SimDuration::from_secs(9),
                    blocked_by: None,
                    is_unresolved: false,
                },
            );
            let events = [(at_ms, RecordedEvent::Fenced(broker))];
            let applied = Applied {
                longest_gap_ms,
                ..Applied::default()
            };
            find(&plan, &findings, &applied, &[(0, response_ms)], &events).len()
        };

        assert_eq!(count(2, 19_000, 20, 10_100, 9_900), 0);
        assert_eq!(count(1, 19_000, 20, 10_100, 9_900), 1);
        assert_eq!(count(2, 60_000, 900, 12_000, 1_000), 4);
    }
}
