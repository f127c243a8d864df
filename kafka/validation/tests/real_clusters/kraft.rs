//! The longer recordings of Kafka 3.9. Each describes its own cluster and load, and its scenario is derived from that.

use std::collections::BTreeSet;

use isrlab_scenarios::Scenario;
use isrlab_scenarios::file::*;
use isrlab_sim::engine::SimDuration;
use isrlab_sim::protocol::Acks;
use isrlab_validation::Action;
use isrlab_validation::compare::Comparison;
use isrlab_validation::compare::calibrate::{recovery_ms, startup_ms};
use isrlab_validation::compare::timeline::{BrokerEventKind, Timeline};
use isrlab_validation::recording::{RecordedAction, Recording};
use serde::Deserialize;
use serde_json::Value;
use snapbox::{Data, assert_data_eq};

use crate::files::{decompress, external, ids, json, millis, number};

const SESSION_MS: i64 = 9_000;
const HEARTBEAT_MS: i64 = 2_000;

fn stored() -> Vec<Value> {
    decompress(include_bytes!("kafka-3.9.jsonl.gz"))
        .lines()
        .map(json)
        .collect()
}

/// Returns the recording, and the text of the scenario that repeats it.
fn load(mut json: Value) -> (Recording, String) {
    // These recordings also list observations, such as the exit of a process, among their actions.
    json["actions"]
        .as_array_mut()
        .unwrap()
        .retain(|action| Action::deserialize(&action["action"]).is_ok());
    let recording = Recording::deserialize(&json).unwrap();
    let text = scenario(&recording, &json).to_toml();
    (recording, text)
}

pub(crate) fn runs() -> Vec<Comparison> {
    let compare = |(recording, text): (Recording, String)| {
        let scenario = Scenario::parse(&text, &recording.id()).unwrap();
        Comparison::new(recording, &scenario).unwrap()
    };
    stored()
        .into_iter()
        .chain(external("events"))
        .map(load)
        .map(compare)
        .collect()
}

#[test]
fn each_recording_has_its_scenario() {
    for (recording, text) in stored().into_iter().map(load) {
        let path = crate::in_repository(&format!(
            "scenarios/recorded/kafka-3.9/{}.toml",
            recording.id()
        ));
        assert_data_eq!(text, Data::read_from(&path, None).raw());
    }
}

const ABOUT: &str = "\
Three brokers, one topic with six partitions, and Kafka's own producer and consumer. The faults and the start-up
times are those of the recorded run. The heartbeat phases are chosen to repeat its fencing.
";

fn scenario(recording: &Recording, json: &Value) -> ScenarioFile {
    let (observed, load, settings) = (&Timeline::from(recording), &json["load"], &json["settings"]);
    let partitions = recording.produce.len() as u64;
    let replicas = Vec::from_iter(
        (0..partitions).map(|index| ids(&json["start"][index.to_string()]["replicas"])),
    );
    let broker = |id| Broker {
        id,
        heartbeat_phase: heartbeat_phase(recording, observed, id).map(millis),
        startup_time: startup_ms(recording, observed, id).map(millis),
        recovery_time: recovery_ms(recording, observed, id).map(millis),
        ..Broker::default()
    };
    // The recorded producer got one record for each partition at a time, and sent those for one broker together.
    let arrivals = Arrivals {
        kind: Some(ArrivalKind::OnOff),
        interval: Some(SimDuration::from_micros(1).into()),
        on: Some(SimDuration::from_micros(partitions).into()),
        off: Some(
            SimDuration::from_micros(1_000 * number(&load["recordEveryMs"]) as u64 - partitions)
                .into(),
        ),
        ..Arrivals::default()
    };
    ScenarioFile {
        title: format!("Recorded on a real Kafka 3.9 cluster: {}", recording.name),
        about: Some(ABOUT.into()),
        duration: millis(number(&load["durationMs"])),
        compare: vec!["kafka-3.9".into()],
        settings: Some(
            Settings::default()
                .with(
                    "min.insync.replicas",
                    number(&settings["min.insync.replicas"]) as u32,
                )
                .with(
                    "eligible.leader.replicas.version",
                    (settings["eligible.leader.replicas.enable"] == true).then_some(1),
                ),
        ),
        brokers: BTreeSet::from_iter(replicas.concat())
            .into_iter()
            .map(broker)
            .collect(),
        topics: vec![Topic {
            name: "t".into(),
            replicas,
            ..Topic::default()
        }],
        producers: vec![Producer {
            name: "producer".into(),
            settings: Settings::default()
                .with("acks", Acks::All)
                .with("linger.ms", "1ms"),
            partition: Some(isrlab_scenarios::file::Partitioner::RoundRobin),
            record_bytes: Some(Bytes(number(&load["recordBytes"]) as u64)),
            arrivals: Some(arrivals),
            ..Producer::default()
        }],
        consumers: vec![Consumer {
            name: "consumer".into(),
            ..Consumer::default()
        }],
        faults: recording
            .actions
            .iter()
            .filter_map(|action| fault(recording, action))
            .collect(),
        ..ScenarioFile::default()
    }
}

/// A broker is fenced 9 s after its last heartbeat. A controller that resumes after a pause fences all brokers, in the
/// order of their last heartbeats.
fn heartbeat_phase(recording: &Recording, observed: &Timeline, broker: i32) -> Option<i64> {
    if recording.action_ms(Action::Pause, None).is_some() {
        let rank = observed
            .broker_events(BrokerEventKind::Fenced)
            .position(|event| event.broker == broker)?;
        return Some(100 + 600 * rank as i64);
    }
    let stops =
        [Action::Kill, Action::Pause].map(|action| recording.action_ms(action, Some(broker)));
    let stopped_ms = stops.into_iter().flatten().min()?;
    let last_heartbeat =
        observed.next_event_ms(broker, BrokerEventKind::Fenced, stopped_ms)? - SESSION_MS;
    (0..=HEARTBEAT_MS + 500)
        .contains(&(stopped_ms - last_heartbeat))
        .then_some(last_heartbeat.rem_euclid(HEARTBEAT_MS))
}

/// Returns the fault that `action` starts.
fn fault(recording: &Recording, action: &RecordedAction) -> Option<Fault> {
    let time_until = |kind: Action| {
        let mut later = recording
            .actions
            .iter()
            .filter(|other| other.at_ms >= action.at_ms);
        let end = later.find(|other| other.target == action.target && other.action == kind)?;
        Some(millis(end.at_ms - action.at_ms))
    };
    let base = Fault {
        at: millis(action.at_ms),
        broker: action.broker().map(BrokerRef::Id),
        ..Fault::default()
    };
    let Some(id) = action.broker() else {
        let (how, length) = match action.action {
            Action::Kill => (
                FailoverCause::Crash,
                millis(recording.controller_active_ms()? - action.at_ms),
            ),
            Action::Pause => (FailoverCause::Pause, time_until(Action::Resume)?),
            _ => return None,
        };
        let name = "controller-failover".into();
        return Some(Fault {
            name,
            kind: FaultKind::ControllerFailover,
            how: Some(how),
            length: Some(length),
            ..base
        });
    };
    let (name, kind, length, restart_after) = match action.action {
        Action::Kill => ("crash", FaultKind::Crash, None, time_until(Action::Start)),
        Action::Terminate => (
            "shutdown",
            FaultKind::Shutdown,
            None,
            time_until(Action::Start),
        ),
        Action::Pause => (
            "pause",
            FaultKind::Pause,
            Some(time_until(Action::Resume)?),
            None,
        ),
        _ => return None,
    };
    Some(Fault {
        name: format!("{name}-{id}"),
        kind,
        length,
        restart_after,
        ..base
    })
}
