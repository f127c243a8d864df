//! Makes the recording of a run from the logs and the clients' output.

use std::collections::BTreeSet;

use isrlab_kafka::logs::{Author, Logs, NO_LEADER, number_after, parse_time};
use isrlab_sim::history::Findings;
use itertools::Itertools;

use crate::compare::measurements::{Delivery, Measurements, Progress, Rejection};
use crate::driver::Applied;
use crate::history::Observations;
use crate::metadata::{BECOMES_ACTIVE, controller_log};
use crate::recording::{Action, Observed, RecordedAction, RecordedEvent, Recording, Setup};
use crate::{Plan, disturbance};

/// `texts` has each node and its log, in the order of the files of `logs`.
pub(crate) fn recording(
    plan: &Plan,
    kafka: &str,
    run: &Observations<'_>,
    findings: &Findings,
    applied: &Applied,
    (logs, texts): (&Logs, &[(i32, String)]),
    client_log: &str,
) -> Recording {
    let mut events = partition_events(plan, run, logs);
    let controller_log = controller_log(texts);
    events.extend(broker_events(run, &controller_log));
    events.sort_by_key(|(at_ms, _)| *at_ms);
    let responses = run.clients.events("admin");
    let responses =
        Vec::from_iter(responses.map(|it| (it.number as usize, it.time_ms - run.window.start)));
    let files = Vec::from_iter(texts.iter().map(|(_, text)| Vec::from_iter(text.lines())));
    let places = logs
        .input
        .event_lines()
        .filter(|(at, ..)| *at < run.window.end);
    let mut log =
        Vec::from_iter(places.map(|(_, file, line)| files[file][line as usize - 1].to_owned()));
    log.dedup();

    let mut actions = applied.actions.clone();
    if let Some(id) = plan.dedicated_controller()
        && !plan.has_zookeeper()
    {
        let activations =
            lines(run, &controller_log).filter(|(_, line)| line.contains(BECOMES_ACTIVE));
        let active_ms = Vec::from_iter(activations.map(|(at_ms, _)| at_ms));
        let end_ms = plan.spec.duration.as_millis() as i64;
        measure_starts(&mut actions, &plan.node_name(id), &active_ms, end_ms);
    }

    Recording {
        name: plan.name.clone(),
        kafka: kafka.to_owned(),
        setup: Setup {
            faults: Some(plan.fault_starts.clone()),
            warm_up_ms: 0,
            startup: Some(applied.startup),
        },
        actions,
        disturbances: disturbance::find(plan, findings, applied, &responses, &events),
        observed: Observed {
            events: Some(events),
            values: measure(run, applied, client_log).values(&plan.spec, findings),
            unrecorded: Vec::new(),
        },
        log,
    }
}

/// Sets [`RecordedAction::inactive_until_ms`] for each start of `controller`. It became active at the times in `active_ms`.
fn measure_starts(
    actions: &mut [RecordedAction],
    controller: &str,
    active_ms: &[i64],
    end_ms: i64,
) {
    let own = actions.iter_mut().filter(|step| step.target == controller);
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
        let at = parse_time(line, 0).filter(|at| run.window.contains(at))?;
        Some((at - run.window.start, line))
    })
}

fn partition_events(plan: &Plan, run: &Observations<'_>, logs: &Logs) -> Vec<(i64, RecordedEvent)> {
    let (mut events, history) = (Vec::new(), &logs.history);
    let set = |ids: &[i32]| BTreeSet::from_iter(ids.iter().copied());
    for (partition, metadata) in run.metadata.iter().enumerate() {
        let name = plan.partition_name(partition);
        let index = history
            .partitions
            .iter()
            .position(|it| it.name.to_string() == name);
        for [old, new] in metadata.states.array_windows() {
            let mut add = |event| events.push((new.time_ms - run.window.start, event));
            if new.replicas != old.replicas {
                let to = set(&new.replicas);
                add(RecordedEvent::Replicas { partition, to });
            }
            let to = set(&new.isr);
            if to != set(&old.isr) {
                let logged = history.changes.iter().filter(|it| {
                    Some(it.partition) == index && it.status.is_applied() && set(&it.new_isr) == to
                });
                let nearest = logged.min_by_key(|it| it.time_ms.unwrap_or(0).abs_diff(new.time_ms));
                let by_leader = nearest.is_some_and(|it| it.author_of(false) == Author::Leader);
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

fn broker_events(run: &Observations<'_>, log: &str) -> impl Iterator<Item = (i64, RecordedEvent)> {
    lines(run, log).filter_map(|(at_ms, line)| {
        let broker = number_after(line, "broker ")? as i32;
        match number_after(line, ", fenced=")? {
            1 => Some((at_ms, RecordedEvent::Fenced(broker))),
            -1 => Some((at_ms, RecordedEvent::Unfenced(broker))),
            _ => None,
        }
    })
}

fn measure(run: &Observations<'_>, applied: &Applied, client_log: &str) -> Measurements {
    let all = |kind| run.clients.events(kind);
    let during = |kind| all(kind).filter(|it| run.window.contains(&it.time_ms));
    let numbers = |kind| during(kind).map(|it| it.number);
    // Records of the warm-up and stored records have negative keys.
    let deliveries = |kind, key_min| {
        Vec::from_iter(
            during(kind)
                .filter(|it| it.number >= key_min)
                .map(|it| Delivery {
                    at_ms: it.time_ms - run.window.start,
                    partition: it.partition,
                    records: 1,
                }),
        )
    };
    let records = |kind| {
        all(kind)
            .filter(|it| it.number >= 0)
            .map(|it| (it.number, it.detail))
    };
    let originals = BTreeSet::from_iter(records("original"));
    let copies = records("copy").count();
    let distinct = records("copy").unique_by(|(key, _)| *key).count();
    let unchanged = records("copy").filter(|it| originals.contains(it)).count();
    let first_offset = all("first").next().map_or(0, |it| it.number);
    let errors = lines(run, client_log).filter_map(|(_, line)| {
        let (_, rest) = line.split_once("Got error produce response")?;
        Some(
            rest.split("Error: ")
                .nth(1)?
                .split(['.', ' '])
                .next()?
                .to_owned(),
        )
    });
    // Kafka's error message gives the timestamp, and the allowed range by the broker's clock.
    let rejections = during("failed").filter_map(|it| {
        let after = |prefix| number_after(it.detail, prefix);
        Some(Rejection {
            timestamp_ms: after("Timestamp ")?,
            earliest_ms: after("within [")?,
            latest_ms: after(", ")?,
        })
    });
    let progress = all("progress").filter_map(|it| {
        let (processed, lag) = (it.number, it.detail.parse().ok()?);
        Some((it.partition, Progress { processed, lag }))
    });
    Measurements {
        warm_up_ms: 0,
        acks: deliveries("ack", 0),
        reads: deliveries("read", i64::MIN),
        errors: errors.collect(),
        exited: applied.exited.clone(),
        lags: numbers("lag").chain(numbers("flushed")).collect(),
        start_offsets: numbers("start")
            .map(|it| it - first_offset)
            .filter(|it| *it >= 0)
            .collect(),
        polls: numbers("delivery").collect(),
        progress: progress.collect(),
        copies: copies as u64,
        copies_duplicated: (copies - distinct) as u64,
        copies_with_timestamp: unchanged as u64,
        rejections: rejections.collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
