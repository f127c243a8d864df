//! Makes the recording of a run from the logs and the clients' output.
//!
//! A [`Recording`] keeps what a comparison with the simulator needs: the changes of the metadata, and the clients'
//! [`Measurements`]. The inputs count milliseconds since 1970, and the recording counts from the start of the scenario.
//! The programs in the `java` folder describe the kinds of client events, such as `ack` and `copy`.

use std::collections::BTreeSet;

use isrlab_logs::{Author, Logs, MembershipChange, NO_LEADER, number_after, parse_time};
use isrlab_sim::history::Findings;
use itertools::Itertools;

use crate::clients::ClientEvent;
use crate::compare::measurements::{Delivery, LastLagState, Measurements, Rejection};
use crate::driver::Applied;
use crate::history::Observations;
use crate::metadata::{BECOMES_ACTIVE, DECIDES_TO_FENCE, DECIDES_TO_UNFENCE, controller_log};
use crate::recording::{Action, Observed, RecordedAction, RecordedEvent, Recording, Setup};
use crate::{RealRunPlan, disturbance};

/// The logs that a run has left.
pub(crate) struct RunLogs<'a> {
    /// The events in the logs of the nodes.
    pub parsed: &'a Logs,
    /// The id and the log of each node, in the order of the files of `parsed`.
    pub nodes: &'a [(i32, String)],
    /// The log of Kafka's client library.
    pub clients: &'a str,
    /// The line of each unexpected exception in a KRaft controller.
    pub controller_faults: &'a [String],
}

/// Returns the recording of a run on the classes of `kafka`.
pub(crate) fn recording(
    plan: &RealRunPlan,
    kafka: &crate::Kafka<'_>,
    run: &Observations<'_>,
    findings: &Findings,
    applied: &Applied,
    logs: &RunLogs<'_>,
) -> Recording {
    let mut events = partition_events(plan, run, logs.parsed);
    let controller_log = controller_log(logs.nodes);
    events.extend(broker_events(run, &controller_log));
    events.sort_by_key(|(at_ms, _)| *at_ms);

    // The number of a response is the index of its fault.
    let responses = run.clients.events("admin");
    let responses: Vec<_> = responses
        .map(|response| {
            (
                response.number as usize,
                response.time_ms - run.window.start,
            )
        })
        .collect();

    let mut actions = applied.actions.clone();
    if let Some(id) = plan.dedicated_controller()
        && !plan.has_zookeeper()
    {
        let activations =
            lines(run, &controller_log).filter(|(_, line)| line.contains(BECOMES_ACTIVE));
        let active_ms: Vec<_> = activations.map(|(at_ms, _)| at_ms).collect();
        let end_ms = plan.spec.duration.as_millis() as i64;
        measure_starts(&mut actions, &plan.node_name(id), &active_ms, end_ms);
    }

    let mut disturbances = disturbance::find(plan, findings, applied, &responses, &events);
    disturbances.extend(disturbance::of_restarts(
        plan,
        applied,
        logs.nodes,
        run.window.start,
    ));

    Recording {
        name: plan.name.clone(),
        kafka: kafka.version.name.clone(),
        setup: Setup {
            faults: Some(plan.fault_starts.clone()),
            warm_up_ms: 0,
            startup: Some(applied.startup),
            fixes: kafka.fixes.iter().map(ToString::to_string).collect(),
        },
        actions,
        disturbances,
        observed: Observed {
            events: Some(events),
            values: measure(run, applied, logs.clients).values(&plan.spec, findings),
            unrecorded: Vec::new(),
        },
        log: event_lines(logs, run.window.end),
        controller_faults: logs.controller_faults.to_vec(),
    }
}

/// Returns the nodes' lines that have an event before `end_ms`, in order of time.
fn event_lines(logs: &RunLogs<'_>, end_ms: i64) -> Vec<String> {
    let files: Vec<_> = logs
        .nodes
        .iter()
        .map(|(_, text)| text.lines().collect::<Vec<_>>())
        .collect();
    let mut lines = Vec::new();
    for line in logs.parsed.input.event_lines() {
        if line.time_ms < end_ms {
            lines.push(files[line.file][line.number as usize - 1].to_owned());
        }
    }

    // One line can have several events.
    lines.dedup();
    lines
}

/// Sets [`RecordedAction::inactive_until_ms`] for each start of `controller`.
///
/// The controller became active at the times in `active_ms`.
fn measure_starts(
    actions: &mut [RecordedAction],
    controller: &str,
    active_ms: &[i64],
    end_ms: i64,
) {
    let own = actions.iter_mut().filter(|step| step.target == controller);
    // Going backwards, this is the time of the controller's next action.
    let mut next_ms = end_ms;
    for step in own.rev() {
        if step.action == Action::Start {
            let later = active_ms.iter().copied().filter(|&ms| ms >= step.at_ms);
            step.inactive_until_ms = Some(later.fold(next_ms, i64::min));
        }
        next_ms = step.at_ms;
    }
}

/// Returns the lines that were logged during the scenario, with the milliseconds since its start.
fn lines<'a>(run: &Observations<'_>, log: &'a str) -> impl Iterator<Item = (i64, &'a str)> {
    log.lines().filter_map(|line| {
        let at = parse_time(line).filter(|at| run.window.contains(at))?;
        Some((at - run.window.start, line))
    })
}

/// Returns the changes of replicas, ISRs and leaders, one partition after another.
fn partition_events(
    plan: &RealRunPlan,
    run: &Observations<'_>,
    logs: &Logs,
) -> Vec<(i64, RecordedEvent)> {
    let history = &logs.history;
    let mut events = Vec::new();
    let set = |ids: &[i32]| ids.iter().copied().collect::<BTreeSet<_>>();

    for (partition, metadata) in run.metadata.iter().enumerate() {
        let name = plan.partition_name(partition);
        let index = history
            .partitions
            .iter()
            .position(|logged| logged.name.to_string() == name);
        for [old, new] in metadata.states.array_windows() {
            let mut add = |event| events.push((new.time_ms - run.window.start, event));
            if new.replicas != old.replicas {
                let to = set(&new.replicas);
                add(RecordedEvent::Replicas { partition, to });
            }

            let to = set(&new.isr);
            if to != set(&old.isr) {
                // A state does not say who changed it. The nearest logged change to the same ISR does.
                let logged = history.changes.iter().filter(|change| {
                    Some(change.partition) == index
                        && change.status.is_applied()
                        && set(&change.new_isr) == to
                });
                let nearest =
                    logged.min_by_key(|change| change.time_ms.unwrap_or(0).abs_diff(new.time_ms));
                let by_leader = nearest.is_some_and(|change| {
                    change.author_of(MembershipChange::Left) == Author::Leader
                });
                add(RecordedEvent::Isr {
                    partition,
                    to,
                    by_leader,
                });
            }

            if new.leader != old.leader {
                add(RecordedEvent::Leader {
                    partition,
                    to: new.leader.unwrap_or(NO_LEADER),
                    epoch: new.leader_epoch,
                });
            }
        }
    }
    events
}

/// Returns each fencing and unfencing in the log of the KRaft controller.
fn broker_events(run: &Observations<'_>, log: &str) -> impl Iterator<Item = (i64, RecordedEvent)> {
    let parse = fencing_parser(log);
    lines(run, log).filter_map(move |(at_ms, line)| Some((at_ms, parse(line)?)))
}

/// Returns the function that finds a fencing or an unfencing in a line of this controller's `log`.
///
/// Up to Kafka 3.5, the controller does not log its records. Every log shows which kind it is, because each broker is
/// unfenced when the cluster starts.
fn fencing_parser(log: &str) -> fn(&str) -> Option<RecordedEvent> {
    if log.contains(", fenced=-1") {
        fencing_in_record
    } else {
        fencing_in_decision
    }
}

/// Reads a line with a replayed `BrokerRegistrationChangeRecord`.
fn fencing_in_record(line: &str) -> Option<RecordedEvent> {
    let broker = number_after(line, "broker ")? as i32;
    match number_after(line, ", fenced=")? {
        1 => Some(RecordedEvent::Fenced(broker)),
        -1 => Some(RecordedEvent::Unfenced(broker)),
        _ => None,
    }
}

/// Reads a line in which the controller decides on a heartbeat or an expired session.
fn fencing_in_decision(line: &str) -> Option<RecordedEvent> {
    let broker = number_after(line, "broker ")? as i32;
    if line.contains(DECIDES_TO_UNFENCE) {
        return Some(RecordedEvent::Unfenced(broker));
    }

    let is_fencing = DECIDES_TO_FENCE.iter().any(|mark| line.contains(mark));
    is_fencing.then_some(RecordedEvent::Fenced(broker))
}

/// Collects what the clients have printed and logged.
fn measure(run: &Observations<'_>, applied: &Applied, client_log: &str) -> Measurements {
    let all = |kind| run.clients.events(kind);
    let during = |kind| all(kind).filter(|event| run.window.contains(&event.time_ms));
    let numbers = |kind| during(kind).map(|event| event.number);

    // Records of the warm-up and stored records predate the scenario. Their reads count, but nothing else does.
    let delivery = |event: ClientEvent<'_>| Delivery {
        at_ms: event.time_ms - run.window.start,
        partition: event.partition,
        records: 1,
    };
    let acks = during("ack").filter(|ack| !ack.predates_scenario());

    // A mirror's originals and copies are pairs of a key and a timestamp.
    let records = |kind| {
        all(kind)
            .filter(|event| !event.predates_scenario())
            .map(|event| (event.number, event.detail))
    };
    let originals: BTreeSet<_> = records("original").collect();
    let copies = records("copy").count();
    let distinct = records("copy").unique_by(|(key, _)| *key).count();
    let unchanged = records("copy")
        .filter(|copy| originals.contains(copy))
        .count();

    // The simulation has no warm-up, so offsets count from the first record after it.
    let first_offset = all("first").next().map_or(0, |event| event.number);
    let errors = lines(run, client_log).filter_map(|(_, line)| retried_error(line));
    let rejections = during("failed").filter_map(|failure| rejection(failure.detail));
    let progress = all("progress").filter_map(|event| {
        let processed = event.number;
        let lag = event.detail.parse().ok()?;
        Some((event.partition, LastLagState { processed, lag }))
    });

    Measurements {
        warm_up_ms: 0,
        acks: acks.map(delivery).collect(),
        reads: during("read").map(delivery).collect(),
        errors: errors.collect(),
        exited: applied.exited.clone(),
        // A share group prints `lag`, and a mirror `flushed`. No plan has both.
        lags: numbers("lag").chain(numbers("flushed")).collect(),
        start_offsets: numbers("start")
            .map(|offset| offset - first_offset)
            .filter(|offset| *offset >= 0)
            .collect(),
        polls: numbers("delivery").collect(),
        progress: progress.collect(),
        copies: copies as u64,
        copies_duplicated: (copies - distinct) as u64,
        copies_with_timestamp: unchanged as u64,
        rejections: rejections.collect(),
    }
}

/// Returns Kafka's name of the error, if a producer logs in this line that it retries.
fn retried_error(line: &str) -> Option<String> {
    let (_, rest) = line.split_once("Got error produce response")?;
    let error = rest.split("Error: ").nth(1)?;
    error.split(['.', ' ']).next().map(str::to_owned)
}

/// Parses Kafka's error for an invalid timestamp. It gives the timestamp, and the allowed range by the broker's clock.
fn rejection(error: &str) -> Option<Rejection> {
    Some(Rejection {
        timestamp_ms: number_after(error, "Timestamp ")?,
        earliest_ms: number_after(error, "within [")?,
        latest_ms: number_after(error, ", ")?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_fencing_counts_once_whether_or_not_the_controller_logs_its_records() {
        let events = |log: &str| {
            let found: Vec<_> = log.lines().filter_map(fencing_parser(log)).collect();
            serde_json::to_string(&found).unwrap()
        };
        let decisions = "The request from broker 2 to unfence has been granted\n\
                         Unfenced broker 2 has requested and been granted a controlled shutdown.\n\
                         Fencing broker 2 because its session has timed out.\n";
        let records = "Replayed (brokerId=2, fenced=-1) modifying the registration for broker 2: x\n\
                       Replayed (brokerId=2, fenced=1) modifying the registration for broker 2: x\n";

        let expected = r#"[{"unfenced":2},{"fenced":2}]"#;
        assert_eq!(events(decisions), expected);
        assert_eq!(events(&[decisions, records].concat()), expected);
    }

    #[test]
    fn a_start_lasts_until_the_activation_the_next_fault_or_the_end() {
        let steps = [
            (10, Action::Start, "controller"),
            (12, Action::Start, "broker 1"),
            (20, Action::Kill, "controller"),
            (30, Action::Start, "controller"),
            (40, Action::Kill, "controller"),
            (50, Action::Start, "controller"),
        ];
        let mut actions = steps.map(|(at_ms, action, target)| RecordedAction {
            at_ms,
            action,
            target: target.to_owned(),
            inactive_until_ms: None,
        });

        measure_starts(&mut actions, "controller", &[35], 60);
        let ends = actions.map(|step| step.inactive_until_ms);
        assert_eq!(ends, [Some(20), None, None, Some(35), None, Some(60)]);
    }
}
