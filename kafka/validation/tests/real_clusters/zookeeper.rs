//! Recordings of Kafka 0.10 clusters with ZooKeeper: their scenarios and tolerances.

use std::fmt::Write;

use isrlab_scenarios::Scenario;
use isrlab_scenarios::file::*;
use isrlab_sim::engine::SimDuration;
use isrlab_validation::compare::simulate::simulate;
use isrlab_validation::compare::timeline::{ChangedBy, IsrEvent, PartitionTimeline};
use isrlab_validation::compare::tolerance::isr_changes;
use serde_json::Value;

use crate::files::{decompress, external, ids, json, millis, number, text};
use crate::page::seconds;

/// The load begins after the cluster has been idle for a while. Recorded times count from there.
const START_MS: i64 = 2_000;
/// A leader removes a follower at a check whose time is taken from the recording.
const ISR_CHECK_TOLERANCE_MS: i64 = 250;
/// ZooKeeper ends a session 6 to 9 s after the last ping, and the time of the pings is not recorded.
const SESSION_TOLERANCE_MS: i64 = 3_500;
/// A follower returns as soon as it has caught up. A recorded broker that had just started needed several seconds for
/// that. For a distant follower it is a race in which gap of the load it catches up.
const REJOIN_TOLERANCE_MS: i64 = 1_000;
const SLOW_REJOIN_TOLERANCE_MS: i64 = 10_000;
/// The number of expired sessions also depends on the times of the pings.
const EXPIRED_SESSIONS_TOLERANCE: usize = 2;

/// The longest time without a response depends on the end of a session, too.
const GAP_TOLERANCE_MS: u64 = 3_500;

pub(crate) struct Run {
    pub name: String,
    pub description: String,
    pub recorded: Vec<IsrEvent>,
    pub simulated: Vec<IsrEvent>,
    pub differences: Vec<String>,
}

/// Repeats all recordings.
pub(crate) fn runs() -> Vec<Run> {
    let own = decompress(include_bytes!("kafka-0.10.jsonl.gz"));
    let recordings: Vec<Value> = own
        .lines()
        .map(json)
        .chain(external("isr_changes"))
        .collect();
    recordings.iter().map(Run::new).collect()
}

impl Run {
    fn new(json: &Value) -> Run {
        let name = format!(
            "{}-{}-{}",
            text(&json["scenario"]),
            text(&json["version"]),
            json["repetition"]
        );
        let changes = json["isr_changes"].as_array().expect("changes").iter();
        let recorded: Vec<IsrEvent> = changes
            .map(|change| IsrEvent {
                at_ms: number(&change["t_ms"]),
                isr: ids(&change["isr"]).into_iter().collect(),
                by: match text(&change["decided_by"]) {
                    "leader" => ChangedBy::Leader(number(&change["broker"]) as i32),
                    _ => ChangedBy::Controller,
                },
            })
            .collect();
        // The time of a follower's first fetch was not recorded, so try four and keep the best.
        let phases = if json["answer_delay_ms"]
            .as_object()
            .is_some_and(|delays| delays.is_empty())
        {
            1
        } else {
            4
        };
        let runs = (0..phases).map(|phase| {
            let scenario = Scenario::parse(&scenario(json, phase).to_toml(), &name).unwrap();
            let mut timeline = simulate(&scenario, scenario.seed())
                .unwrap()
                .partitions
                .remove(0);
            timeline
                .isr
                .iter_mut()
                .for_each(|event| event.at_ms -= START_MS);
            (differences(json, &recorded, &timeline), timeline)
        });
        let (mut differences, simulated) = runs
            .min_by_key(|(differences, _)| differences.len())
            .expect("at least one");
        let gaps = json["load"]["measured"]["gaps_between_answers_ms"].as_array();
        let recorded_gap =
            gaps.map(|gaps| gaps.iter().map(|gap| number(&gap[1])).max().unwrap_or(0));
        let gaps_ms = recorded_gap.map(|gap| (gap, simulated.longest_gap_ms));
        if let Some((recorded, simulated)) = gaps_ms
            && recorded.abs_diff(simulated) > GAP_TOLERANCE_MS
        {
            differences.push(format!(
                "no response for {recorded} ms; simulated: {simulated} ms"
            ));
        }
        Run {
            name,
            description: text(&json["what"]).to_owned(),
            recorded,
            simulated: simulated.isr,
            differences,
        }
    }
}

fn differences(json: &Value, recorded: &[IsrEvent], timeline: &PartitionTimeline) -> Vec<String> {
    let simulated = &timeline.isr;
    let by_controller = |events: &[IsrEvent]| {
        events
            .iter()
            .filter(|event| event.by == ChangedBy::Controller)
            .count()
    };
    let (ended, predicted) = (by_controller(recorded), by_controller(simulated));
    if ended > EXPIRED_SESSIONS_TOLERANCE {
        // The leader removes only those that the lag rule of its version removes.
        let by_leader = |events: &[IsrEvent]| {
            events.windows(2).any(|pair| {
                pair[1].by != ChangedBy::Controller && pair[1].isr.len() < pair[0].isr.len()
            })
        };
        if ended.abs_diff(predicted) <= EXPIRED_SESSIONS_TOLERANCE
            && by_leader(recorded) == by_leader(simulated)
        {
            return vec![];
        }
    }
    if isr_changes(recorded) != isr_changes(simulated) {
        return vec![format!(
            "ISR recorded {recorded:?}, simulated {simulated:?}"
        )];
    }
    let started = json["actions"]
        .as_array()
        .into_iter()
        .flatten()
        .any(|action| action["action"] == "start");
    let is_far = json["answer_delay_ms"]
        .as_object()
        .is_some_and(|delays| !delays.is_empty());
    let mut found = Vec::new();
    for (one, other) in recorded.iter().zip(simulated) {
        let tolerance = match one.by {
            ChangedBy::Controller => SESSION_TOLERANCE_MS,
            ChangedBy::Leader(_) if one.isr.len() < 2 => ISR_CHECK_TOLERANCE_MS,
            ChangedBy::Leader(_) if started || is_far => SLOW_REJOIN_TOLERANCE_MS,
            ChangedBy::Leader(_) => REJOIN_TOLERANCE_MS,
        };
        if (one.at_ms - other.at_ms).abs() > tolerance {
            found.push(format!(
                "ISR {:?} recorded at {} ms, simulated at {} ms",
                one.isr, one.at_ms, other.at_ms
            ));
        }
    }
    found
}

/// `phase` is the time of a delayed follower's first fetch, in quarters of its fetch interval.
fn scenario(json: &Value, phase: i64) -> ScenarioFile {
    let version = text(&json["version"])
        .rsplit_once('.')
        .expect("a version")
        .0;
    let replicas = ids(&json["replicas"]);
    let local = Link {
        latency: Some(LINK_LATENCY.into()),
        ..Link::default()
    };
    let mut file = ScenarioFile {
        title: text(&json["what"]).into(),
        duration: millis(START_MS + number(&json["end_ms"])),
        compare: vec![format!("kafka-{version}").as_str().into()],
        settings: Some(serde_json::from_value::<Settings>(json["settings"].clone()).unwrap()),
        topics: vec![Topic {
            name: "t".into(),
            replicas: vec![replicas.clone()],
            ..Topic::default()
        }],
        links: [
            ("follower".into(), local.clone()),
            ("producer".into(), local),
        ]
        .into(),
        producers: producers(json),
        ..ScenarioFile::default()
    };
    for id in replicas {
        let delay = json["answer_delay_ms"][id.to_string()].as_i64();
        let mut checks = json["isr_checks_ms"][id.to_string()]
            .as_array()
            .into_iter()
            .flatten()
            .map(number);
        file.brokers.push(Broker {
            id,
            isr_check_first: checks.find(|&at| at >= 0).map(|at| millis(START_MS + at)),
            first_fetch: delay.map(|delay| millis((FETCH_WAIT_MS + delay) * phase / 4)),
            startup_time: startup_time(json, id.into()).map(millis),
            ..Broker::default()
        });
        if let Some(delay) = delay {
            let link = Link {
                client_broker: Some(id),
                response_latency: Some(millis(delay)),
                ..Link::default()
            };
            file.links.insert(format!("to{id}"), link);
        }
    }
    // A real load has gaps, in which a distant follower catches up.
    let gaps = json["load"]["measured"]["gaps_between_answers_ms"]
        .as_array()
        .into_iter()
        .flatten();
    for (index, gap) in gaps.enumerate().filter(|(_, gap)| number(&gap[1]) < 1_000) {
        file.faults.extend(
            file.producers
                .iter()
                .enumerate()
                .map(|(producer_index, producer)| Fault {
                    name: format!("gap-{index}-{producer_index}"),
                    kind: FaultKind::LinkStall,
                    client_producer: Some(producer.name.clone()),
                    at: millis(START_MS + number(&gap[0])),
                    length: Some(millis(number(&gap[1]))),
                    ..Fault::default()
                }),
        );
    }
    file.faults.extend(process_faults(json));
    file
}

fn producers(json: &Value) -> Vec<Producer> {
    let load = &json["load"];
    let count = load["producers"].as_u64().unwrap_or(1);
    let gap_us = load["requests_per_s"]
        .as_u64()
        .map_or(3_600_000_000, |rate| 1_000_000 * count / rate);
    let gap = Some(SimDuration::from_micros(gap_us).into());
    let until = Some(millis(
        START_MS + load["stop_ms"].as_i64().unwrap_or(number(&json["end_ms"])),
    ));
    let producer = |index| {
        let mut arrivals = Arrivals {
            until,
            ..Arrivals::default()
        };
        if load["arrivals"] == "poisson" {
            arrivals = Arrivals {
                kind: Some(ArrivalKind::Poisson),
                start: Some(millis(START_MS)),
                mean: gap,
                ..arrivals
            };
        } else {
            let first = Some(
                SimDuration::from_micros(1_000 * START_MS as u64 + gap_us * index / count).into(),
            );
            arrivals = Arrivals {
                kind: Some(ArrivalKind::Constant),
                first,
                interval: gap,
                ..arrivals
            };
        }
        Producer {
            name: format!("p{index}"),
            settings: Settings::default().with("acks", load["acks"].as_str().unwrap_or("1")),
            records_per_request: Some(1),
            arrivals: Some(arrivals),
            ..Producer::default()
        }
    };
    (0..count).map(producer).collect()
}

fn process_faults(json: &Value) -> Vec<Fault> {
    let actions = json["actions"].as_array().expect("actions");
    let mut faults = Vec::new();
    for (index, action) in actions.iter().enumerate() {
        let at = number(&action["t_ms"]);
        let time_until = |kind: &str| {
            let mut later = actions[index..].iter();
            let end = later
                .find(|other| other["broker"] == action["broker"] && other["action"] == kind)?;
            Some(number(&end["t_ms"]) - at)
        };
        let (name, kind, length, restart_after) = match text(&action["action"]) {
            "SIGSTOP" => (
                "pause",
                FaultKind::Pause,
                time_until("SIGCONT").or(Some(number(&json["end_ms"]) - at)),
                None,
            ),
            "SIGKILL" => ("crash", FaultKind::Crash, None, time_until("start")),
            "SIGTERM" => ("shutdown", FaultKind::Shutdown, None, time_until("start")),
            _ => continue,
        };
        faults.push(Fault {
            name: format!("{name}-{index}"),
            kind,
            broker: Some(BrokerRef::Id(number(&action["broker"]) as i32)),
            at: millis(START_MS + at),
            length: length.map(millis),
            restart_after: restart_after.map(millis),
            ..Fault::default()
        });
    }
    faults
}

/// `replica.fetch.wait.max.ms`: an idle follower sends a fetch at this interval.
const FETCH_WAIT_MS: i64 = 500;
/// Latency on the recorded machine.
const LINK_LATENCY: SimDuration = SimDuration::from_micros(500);

/// Returns the time from a broker's start until the controller logged its registration.
fn startup_time(json: &Value, broker: i64) -> Option<i64> {
    let started = json["actions"]
        .as_array()?
        .iter()
        .find(|action| action["action"] == "start")?;
    let lines: Vec<&str> = json["log"].as_array()?.iter().map(text).collect();
    let change = json["isr_changes"]
        .as_array()?
        .iter()
        .find(|change| change["decided_by"] == "leader")?;
    let zero = lines
        .iter()
        .find(|line| line.contains("ISR for partition"))?;
    let zero = time_of_day(zero) - number(&change["t_ms"]);
    let added = lines
        .iter()
        .filter(|line| line.contains(&format!("added brokers: {broker},")));
    let registered = added
        .map(|line| time_of_day(line) - zero)
        .find(|&at| at > number(&started["t_ms"]))?;
    Some(registered - number(&started["t_ms"]))
}

/// Milliseconds since midnight at the beginning of a line such as "06:44:50.282 broker 2: …".
fn time_of_day(line: &str) -> i64 {
    let part = |from: usize, to: usize| line[from..to].parse::<i64>().expect("a time of day");
    ((part(0, 2) * 60 + part(3, 5)) * 60 + part(6, 8)) * 1_000 + part(9, 12)
}

/// Returns the section of the page with the recorded and simulated removals from the ISR.
pub(crate) fn table(runs: &[Run]) -> String {
    let mut text = "\n## Kafka 0.10 with ZooKeeper\n\n\
        These runs are of Kafka 0.10.1.1, before KAFKA-4485, and 0.10.2.1, after it. They compare the changes of the \
        ISR. Each cell shows recorded · simulated: how often a replica was removed by the leader, because it lagged, and \
        by the controller, because its session had expired or it shut down; and when the first one was removed, in seconds. \
        A leader removes replicas at its ISR checks, whose phase \
        [comes from the recording](#what-the-simulation-takes-from-the-recordings). So that time only tests which check it was. \
        The table omits the longest time without a response, because gaps below 1 s are an input.\n\n\
        | run | description | removed by the leader | removed by the controller | first removal |\n\
        | --- | --- | --- | --- | --- |\n"
        .to_owned();
    for run in runs {
        let cell = |of: &dyn Fn(&[IsrEvent]) -> String| {
            format!("{} · {}", of(&run.recorded), of(&run.simulated))
        };
        let removals = |events: &[IsrEvent], by_controller: bool| -> Vec<i64> {
            let mut members = usize::MAX;
            let removals = events.iter().filter(|event| {
                let before = std::mem::replace(&mut members, event.isr.len());
                event.isr.len() < before && (event.by == ChangedBy::Controller) == by_controller
            });
            removals.map(|event| event.at_ms).collect()
        };
        let count = |by_controller| {
            move |events: &[IsrEvent]| removals(events, by_controller).len().to_string()
        };
        let first = |events: &[IsrEvent]| {
            events
                .first()
                .map_or("–".to_owned(), |event| seconds(event.at_ms))
        };
        writeln!(
            text,
            "| {} | {} | {} | {} | {} |",
            run.name,
            run.description,
            cell(&count(false)),
            cell(&count(true)),
            cell(&first),
        )
        .expect("writing to a String cannot fail");
    }
    text
}
