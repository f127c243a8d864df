//! The longer recordings of Kafka 3.9. Each describes its own cluster and load, and its scenario is derived from that.

use crate::files::{decompress, external, ids, json, number};
use isrlab_scenarios::Scenario;
use isrlab_validation::Action;
use isrlab_validation::compare::Comparison;
use isrlab_validation::compare::calibrate::{recovery_ms, startup_ms};
use isrlab_validation::compare::timeline::{BrokerEventKind, Timeline};
use isrlab_validation::recording::{RecordedAction, Recording};
use serde::Deserialize;
use serde_json::Value;
use snapbox::{Data, assert_data_eq};
use std::collections::BTreeSet;
use std::fmt::Write;

const SESSION_MS: i64 = 9_000;
const HEARTBEAT_MS: i64 = 2_000;

fn stored() -> Vec<Value> {
    decompress(include_bytes!("kafka-3.9.jsonl.gz")).lines().map(json).collect()
}

/// Returns the recording, and the text of the scenario that repeats it.
fn load(mut json: Value) -> (Recording, String) {
    // These recordings also list observations, such as the exit of a process, among their actions.
    json["actions"].as_array_mut().unwrap().retain(|action| Action::deserialize(&action["action"]).is_ok());
    let recording = Recording::deserialize(&json).unwrap();
    let text = scenario_text(&recording, &json);
    (recording, text)
}

pub fn runs() -> Vec<Comparison> {
    let compare = |(recording, text): (Recording, String)| {
        let scenario = Scenario::parse(&text, &recording.id()).unwrap();
        Comparison::new(recording, &scenario).unwrap()
    };
    stored().into_iter().chain(external("events")).map(load).map(compare).collect()
}

#[test]
fn each_recording_has_its_scenario() {
    for (recording, text) in stored().into_iter().map(load) {
        let path = crate::in_repository(&format!("scenarios/recorded/kafka-3.9/{}.toml", recording.id()));
        assert_data_eq!(text, Data::read_from(&path, None).raw());
    }
}

fn scenario_text(recording: &Recording, json: &Value) -> String {
    let (observed, load, settings) = (&Timeline::from(recording), &json["load"], &json["settings"]);
    let partitions = 0..recording.produce.len();
    let replicas = Vec::from_iter(partitions.map(|index| ids(&json["start"][index.to_string()]["replicas"])));
    let mut text = String::new();
    let name = &recording.name;
    let put = |text: &mut String, line: String| writeln!(text, "{line}").expect("a String takes everything");
    put(&mut text, format!("title = \"Recorded on a real Kafka 3.9 cluster: {name}\"\n"));
    put(
        &mut text,
        "about = \"\"\"\nThree brokers, one topic with six partitions, and Kafka's own producer and consumer. The faults are those of the\n\
         recorded run. What only the recording can say is taken from it: when each broker sent its heartbeats, and how\n\
         long a process took to start.\n\"\"\"\n"
            .to_owned(),
    );
    put(&mut text, format!("duration = \"{}ms\"\ncompare = \"kafka-3.9\"\n", load["durationMs"]));
    put(&mut text, format!("[settings]\n\"min.insync.replicas\" = {}", settings["min.insync.replicas"]));
    if settings["eligible.leader.replicas.enable"] == true {
        put(&mut text, "eligible.leader.replicas.version = 1".to_owned());
    }
    for broker in BTreeSet::from_iter(replicas.concat()) {
        put(&mut text, format!("\n[[broker]]\nid = {broker}"));
        if let Some(phase) = heartbeat_phase(recording, observed, broker) {
            put(&mut text, format!("\"heartbeat.phase\" = \"{phase}ms\""));
        }
        if let Some(startup) = startup_ms(recording, observed, broker) {
            put(&mut text, format!("\"startup.time\" = \"{startup}ms\""));
        }
        if let Some(recovery) = recovery_ms(recording, observed, broker) {
            put(&mut text, format!("\"recovery.time\" = \"{recovery}ms\""));
        }
    }
    let replicas: Vec<String> = replicas.iter().map(|ids| format!("{ids:?}")).collect();
    put(&mut text, format!("\n[[topic]]\nname = \"t\"\nreplicas = [{}]", replicas.join(", ")));
    // The recorded producer was handed a record for each partition at a time, and sent those for one broker together.
    let count = replicas.len() as i64;
    put(
        &mut text,
        format!(
            "\n[[producer]]\nname = \"producer\"\ntopic = \"t\"\nacks = \"all\"\n\"linger.ms\" = \"1ms\"\n\"record.bytes\" = {}\n\
             arrivals = {{ kind = \"on-off\", interval = \"1us\", on = \"{count}us\", off = \"{}us\" }}",
            load["recordBytes"],
            1_000 * number(&load["recordEveryMs"]) - count
        ),
    );
    put(&mut text, "\n[[consumer]]\nname = \"consumer\"\ntopic = \"t\"".to_owned());
    for (index, action) in recording.actions.iter().enumerate() {
        if let Some(fault) = fault(recording, index, action) {
            put(&mut text, fault);
        }
    }
    text
}

/// A broker is fenced 9 s after its last heartbeat. A controller that resumes after a pause fences all brokers, in the
/// order of their last heartbeats.
fn heartbeat_phase(recording: &Recording, observed: &Timeline, broker: i32) -> Option<i64> {
    if recording.action_ms(Action::Pause, None).is_some() {
        let rank = observed.broker_events(BrokerEventKind::Fenced).position(|event| event.broker == broker)?;
        return Some(100 + 600 * rank as i64);
    }
    let stops = [Action::Kill, Action::Pause].map(|action| recording.action_ms(action, Some(broker)));
    let stopped_ms = stops.into_iter().flatten().min()?;
    let last_heartbeat = observed.next_event_ms(broker, BrokerEventKind::Fenced, stopped_ms)? - SESSION_MS;
    (0..=HEARTBEAT_MS + 500).contains(&(stopped_ms - last_heartbeat)).then_some(last_heartbeat.rem_euclid(HEARTBEAT_MS))
}

fn fault(recording: &Recording, index: usize, action: &RecordedAction) -> Option<String> {
    let later = |kind: Action| {
        let mut rest = recording.actions[index..].iter();
        rest.find(|later| later.target == action.target && later.action == kind)
            .map(|later| later.at_ms - action.at_ms)
    };
    let restart =
        later(Action::Start).map(|after| format!("\n\"restart.after\" = \"{after}ms\"")).unwrap_or_default();
    let (kind, rest) = match (action.action, action.broker()) {
        (Action::Kill, Some(_)) => ("crash", restart),
        (Action::Terminate, Some(_)) => ("shutdown", restart),
        (Action::Pause, Some(_)) => ("pause", format!("\nfor = \"{}ms\"", later(Action::Resume)?)),
        (Action::Kill, None) => {
            let back = recording.controller_active_ms()? - action.at_ms;
            ("controller-failover", format!("\nhow = \"crash\"\nfor = \"{back}ms\""))
        }
        (Action::Pause, None) => {
            ("controller-failover", format!("\nhow = \"pause\"\nfor = \"{}ms\"", later(Action::Resume)?))
        }
        _ => return None,
    };
    let (target, name) = match action.broker() {
        Some(broker) => (format!("\nbroker = {broker}"), format!("{kind}-{broker}")),
        None => (String::new(), kind.to_owned()),
    };
    Some(format!(
        "\n[[fault]]\nname = \"{name}\"\nkind = \"{kind}\"{target}\nat = \"{}ms\"{rest}",
        action.at_ms
    ))
}
