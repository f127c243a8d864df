//! Finds the signs that the machine was too slow for a run. Times are milliseconds since the start of the scenario.
//!
//! A busy machine causes faults that the scenario does not have, such as a fenced broker. Each such *disturbance* makes
//! the run incomplete. The limits below are judgements: lower ones reject sound runs, and higher ones miss delays.

use isrlab_logs::parse_time;
use isrlab_sim::history::Findings;
use isrlab_sim::spec::{BrokerFault, FaultEffect, LinkSet, Node, Stop};

use crate::cluster::STARTED;
use crate::driver::Applied;
use crate::plan::{RealRunPlan, early_wait_ms};
use crate::recording::{Action, RecordedAction, RecordedEvent};

/// The longest delay of a signal.
const SIGNAL_DELAY_MAX_MS: u64 = 500;
/// The longest time from an admin action to the controller's response.
const RESPONSE_DELAY_MAX_MS: i64 = 1_000;
/// Before the first fault, a record may wait this much longer than twice the simulated time.
const EXTRA_WAIT_MAX_MS: u64 = 5_000;
/// A fault explains a fencing for this many session timeouts after its end. Heartbeats back off before Kafka 4.0.
const SESSIONS_AFTER_FAULT: u64 = 2;
/// A restart may take this much longer than twice the measured start-up. Sound runs stayed below twice that time.
const EXTRA_STARTUP_MAX_MS: i64 = 3_000;
/// A restarted broker may still be fenced this long after its simulated return. That covers a few missed heartbeats.
const RETURN_DELAY_MAX_MS: i64 = 10_000;
/// A KRaft broker logs this before it registers, so the time of the line does not depend on other nodes.
const REGISTERS: &str = " is now STARTING";
/// A KRaft broker logs this when it may lead again.
const UNFENCED: &str = "The broker has been unfenced";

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

/// Whether the plan impairs any link during a time, in milliseconds.
fn has_network_fault(plan: &RealRunPlan, time_ms: std::ops::Range<i64>) -> bool {
    plan.spec.faults.iter().any(|fault| {
        let from_ms = fault.schedule.at.as_millis() as i64;
        let until_ms = from_ms + fault.effect.length().as_millis() as i64;
        matches!(fault.effect, FaultEffect::Links { .. })
            && from_ms < time_ms.end
            && time_ms.start < until_ms
    })
}

/// Returns a message for each restart that was far too slow, and for each broker that never returned.
///
/// `logs` has pairs of a node and its log. The scenario began at `start_ms`, in milliseconds since 1970.
pub(crate) fn of_restarts(
    plan: &RealRunPlan,
    applied: &Applied,
    logs: &[(i32, String)],
    start_ms: i64,
) -> Vec<String> {
    let end_ms = plan.spec.duration.as_millis() as i64;
    let mut found = Vec::new();

    // The verdict compares exits with the simulation.
    for (id, log) in logs.iter().filter(|(id, _)| !applied.exited.contains(id)) {
        let name = plan.node_name(*id);
        let actions: Vec<_> = applied
            .actions
            .iter()
            .filter(|step| step.target == name)
            .collect();
        let first_line_ms = |mark: &str, start: &RecordedAction| {
            let lines = log.lines().filter(|line| line.contains(mark));
            let mut times_ms = lines.filter_map(|line| Some(parse_time(line)? - start_ms));
            times_ms.find(|at_ms| (start.at_ms..end_ms).contains(at_ms))
        };

        let (mark, usual_ms) = if plan.dedicated_controller() == Some(*id) {
            (STARTED, applied.startup.controller_ms)
        } else if plan.has_zookeeper() {
            (STARTED, applied.startup.broker_ms)
        } else {
            (REGISTERS, applied.startup.broker_ms)
        };
        for (index, start) in actions.iter().enumerate() {
            if start.action != Action::Start {
                continue;
            }
            // The node's next fault ends the measurement.
            let next_ms = actions.get(index + 1).map_or(end_ms, |next| next.at_ms);
            let until_ms = first_line_ms(mark, start).unwrap_or(end_ms).min(next_ms);
            let taken_ms = until_ms - start.at_ms;
            // A start ends only when the broker reaches ZooKeeper.
            let may_wait = plan.has_zookeeper() && has_network_fault(plan, start.at_ms..until_ms);
            if taken_ms > 2 * usual_ms as i64 + EXTRA_STARTUP_MAX_MS && !may_wait {
                found.push(format!(
                    "{name} needed at least {taken_ms} ms to restart, against {usual_ms} ms before the run"
                ));
            }
        }

        // Faults can keep a KRaft broker fenced, so the simulation says when it is due.
        let last = actions
            .iter()
            .rfind(|step| !matches!(step.action, Action::Pause | Action::Resume));
        if let Some(start) = last.filter(|step| step.action == Action::Start)
            && let Some(simulated) = plan.return_times.get(id)
            && !plan.has_zookeeper()
        {
            let simulated_ms = simulated.as_millis() as i64;
            let waited_ms = end_ms - start.at_ms;
            if waited_ms > simulated_ms + RETURN_DELAY_MAX_MS
                && first_line_ms(UNFENCED, start).is_none()
            {
                found.push(format!(
                    "{name} had not returned {waited_ms} ms after its restart, against {simulated_ms} ms in the simulation"
                ));
            }
        }
    }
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

    use itertools::Itertools;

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

    /// Returns the disturbances of a run in which all three combined nodes are killed, and start again after 37 s.
    fn restarts(log: &str, start_time: &str, broker_ms: u64, duration: &str) -> Vec<String> {
        let crashes = (1..=3).map(|id| {
            format!("{{ name = 'c{id}', kind = 'crash', broker = {id}, at = '1s', restart.after = '36s' }}")
        });
        let text = format!(
            "title = 't'\nduration = '{duration}'\nbrokers = 3\ncontroller.voters = [1, 2, 3]\n\
             topic = [{{ name = 't', replicas = [1, 2, 3] }}]\nproducer = [{{ name = 'p', rate = '1/s' }}]\n\
             fault = [{}]",
            crashes.format(", ")
        );
        let scenario = isrlab_scenarios::Scenario::parse(&text, "t").unwrap();
        let plan = RealRunPlan::new(&scenario, &"3.9.2".parse().unwrap()).unwrap();

        let mut applied = Applied::default();
        applied.startup.broker_ms = broker_ms;
        let mut logs = Vec::new();
        for id in 1..=3 {
            applied.actions.push(RecordedAction {
                at_ms: 37_000,
                action: Action::Start,
                target: plan.node_name(id),
                inactive_until_ms: None,
            });
            let prefix = format!(" id={id}]");
            logs.push((
                id,
                log.lines().filter(|line| line.contains(&prefix)).join("\n"),
            ));
        }
        of_restarts(&plan, &applied, &logs, parse_time(start_time).unwrap())
    }

    #[test]
    fn a_restart_disturbs_a_run_if_it_is_far_too_slow_or_never_ends() {
        // These brokers waited 10 s for their old sessions to end.
        let sound = include_str!("../logs/excerpts/sound-restarts-3.9.2.log");
        assert_eq!(
            restarts(sound, "[2027-01-05 11:26:17,326]", 1_789, "78s"),
            [""; 0]
        );

        let slow = include_str!("../logs/excerpts/slow-restarts-3.9.2.log");
        let assert_all = |broker_ms, duration, part| {
            let found = restarts(slow, "[2027-01-05 10:51:00,000]", broker_ms, duration);
            assert_eq!(found.len(), 3, "{found:?}");
            assert!(found.iter().all(|text| text.contains(part)), "{found:?}");
        };
        // The measured start-up was slow too, so only the end of the run shows the problem.
        assert_all(20_977, "78s", "had not returned");
        // This run ends before the brokers are due.
        assert_all(1_789, "48s", "needed at least");
    }
}
