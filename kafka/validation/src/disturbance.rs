//! Finds the signs that the machine was too slow for a run. Times are milliseconds since the start of the scenario.

use isrlab_sim::history::Findings;
use isrlab_sim::spec::{BrokerFault, Effect, LinkSet, Node, Stop};

use crate::driver::Applied;
use crate::plan::{Plan, early_wait_ms};
use crate::recording::{Action, CONTROLLER, RecordedAction, RecordedEvent};

/// The longest delay of a signal.
const SIGNAL_DELAY_MAX_MS: u64 = 500;
/// The longest time from an admin action to the controller's response.
const RESPONSE_DELAY_MAX_MS: i64 = 1_000;
/// The longest start of a broker or the controller. Scenarios assume 3 s.
const STARTUP_MAX_MS: i64 = 8_000;
/// Before the first fault, a record may wait this much longer than twice the simulated time.
const EXTRA_WAIT_MAX_MS: u64 = 5_000;
/// A fault explains a fencing for this many session timeouts after its end, because heartbeats back off before Kafka 4.0.
const SESSIONS_AFTER_FAULT: u64 = 2;

/// Returns one message for each sign. `responses` has the index of each admin action, and the time of its response.
/// `startups` has a node and its start-up time for each restart.
pub(crate) fn find(
    plan: &Plan,
    findings: &Findings,
    applied: &Applied,
    responses: &[(usize, i64)],
    startups: &[(i32, i64)],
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
    for &(node, ms) in startups.iter().filter(|(_, ms)| *ms > STARTUP_MAX_MS) {
        found.push(format!("{} took {ms} ms to start", plan.node_name(node)));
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

/// Returns how long each start of the controller took. `active_ms` are the times at which it became active.
///
/// A start that did not finish counts until the next action on the controller, or until `end_ms`.
pub(crate) fn controller_startups_ms(
    actions: &[RecordedAction],
    active_ms: &[i64],
    end_ms: i64,
) -> Vec<i64> {
    let own = actions.iter().filter(|it| it.target == CONTROLLER);
    let starts = own.clone().filter(|it| it.action == Action::Start);
    Vec::from_iter(starts.map(|start| {
        let times = own.clone().map(|it| &it.at_ms).chain(active_ms);
        let until_ms = times.filter(|ms| **ms > start.at_ms).min();
        until_ms.unwrap_or(&end_ms) - start.at_ms
    }))
}

fn is_fencing_planned(plan: &Plan, applied: &Applied, broker: i32, at_ms: u64) -> bool {
    let session_ms = plan.spec.replication.broker_session_timeout.as_millis();
    plan.spec.faults.iter().enumerate().any(|(index, fault)| {
        let is_target = applied.brokers.get(&index) == Some(&broker);
        let start = fault.schedule.at.as_millis();
        let end =
            start + fault.effect.active_time().as_millis() + SESSIONS_AFTER_FAULT * session_ms;
        match &fault.effect {
            // A shutdown lasts until the broker reaches the controller.
            Effect::Brokers(_, BrokerFault::Stop(Stop::Shutdown, _)) | Effect::Restarts(..) => {
                is_target && start <= at_ms
            }
            Effect::Controller(..) => (start..end).contains(&at_ms),
            Effect::Links(LinkSet::Between { from, to, .. }, ..) => {
                let is_member = |node| from.contains(&node) || to.contains(&node);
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
    use isrlab_sim::engine::{SimDuration, SimTime};
    use isrlab_sim::event::PartitionIndex;
    use isrlab_sim::history::{Outage, Timelines};

    use super::*;

    #[test]
    fn a_controller_starts_until_it_is_active_or_stopped() {
        use Action::{Kill, Start};
        let actions = [(1, Start), (20, Kill), (21, Start), (23, Kill), (30, Start)];
        let actions = actions.map(|(at_ms, action)| RecordedAction {
            at_ms,
            action,
            target: CONTROLLER.to_owned(),
        });
        assert_eq!(controller_startups_ms(&actions, &[10], 50), [9, 2, 20]);
    }

    #[test]
    fn only_delays_and_unplanned_fencing_disturb_a_run() {
        let text = "title = 't'\nduration = '90s'\nbrokers = 2\ntopic = [{ name = 't', replicas = [1, 2] }]\n\
                    producer = [{ name = 'p', rate = '1/s' }]\n\
                    fault = [{ name = 'cut', kind = 'partition', from = 2, to = 'controller', at = '10s', for = '10s' }]";
        let scenario = isrlab_scenarios::Scenario::parse(text, "t").unwrap();
        let plan = Plan::new(&scenario, &"4.4.0".parse().unwrap()).unwrap();
        let count = |broker, at_ms, longest_gap_ms, response_ms, startup_ms, stalled_at_ms| {
            let mut findings = Findings::default();
            findings.outages.observed = Timelines::new(1);
            findings.outages.observed.add(
                PartitionIndex(0),
                Outage {
                    from: SimTime::from_millis(stalled_at_ms),
                    until: SimTime::from_millis(20_000),
                    wait_max: SimDuration::from_secs(9),
                    was_blocked: false,
                },
            );
            let events = [(at_ms, RecordedEvent::Fenced(broker))];
            let applied = Applied {
                longest_gap_ms,
                ..Applied::default()
            };
            find(
                &plan,
                &findings,
                &applied,
                &[(0, response_ms)],
                &[(1, startup_ms)],
                &events,
            )
            .len()
        };
        assert_eq!(count(2, 19_000, 20, 10_100, 4_000, 9_900), 0);
        assert_eq!(count(1, 19_000, 20, 10_100, 4_000, 9_900), 1);
        assert_eq!(count(2, 60_000, 900, 12_000, 9_000, 1_000), 5);
    }
}
