//! The scenario that repeats a recording: the same cluster, load and faults.

use super::recording::{Action, Bench, BrokerStep, Described, Recording};
use crate::Version;
use crate::plan::turns;
use isrlab_scenarios::{Diagnostics, Scenario};
use isrlab_sim::cluster::spec::FaultKind;
use std::fmt::Write;

const SESSION_MS: i64 = 9_000;
const HEARTBEAT_MS: i64 = 2_000;
/// Between a simulated broker and the controller.
const ROUND_TRIP_MS: i64 = 2;
/// The controller fences all brokers that one check finds within this time.
const ONE_CHECK_MS: i64 = 50;

/// The scenario that the bench ran, with what only the recording can say.
pub fn of_bench(recording: &Recording, bench: &Bench, scenario: &Scenario) -> Result<Scenario, Diagnostics> {
    let version: Version = bench.version.parse().expect("the bench ran this version");
    let scenario = scenario.with_overrides(&[("compare".into(), version.profile.name.to_owned())])?;
    let spec = scenario.cluster_spec(&scenario.variants()[0])?;
    // A broker waits for the answer before the interval begins.
    let interval_ms = spec.replication.broker_heartbeat_interval.as_millis() as i64 + ROUND_TRIP_MS;
    let mut observed: Vec<(i32, &str, i64)> = Vec::new();
    observed.extend(bench.checks_ms.iter().map(|&(broker, at)| (broker, "isr.check.first", at)));
    let phase = |&(broker, at): &(i32, i64)| (broker, "heartbeat.phase", at.rem_euclid(interval_ms));
    observed.extend(last_heartbeats(recording, bench).iter().map(phase));
    for broker in spec.brokers.iter().map(|broker| broker.id) {
        observed.extend(startup_time(recording, broker).map(|time| (broker, "startup.time", time)));
        observed.extend(recovery_time(recording, broker).map(|time| (broker, "recovery.time", time)));
    }
    let mut overrides: Vec<(String, String)> = observed
        .iter()
        .map(|(broker, key, time)| (format!("broker.{broker}.{key}"), format!("{time}ms")))
        .collect();
    // A controller that was killed needs time to start.
    let killed = spec
        .faults
        .iter()
        .filter(|fault| matches!(fault.kind, FaultKind::ControllerFailover { pauses: false, .. }));
    if let (Some(fault), Some(back_ms)) = (killed.max_by_key(|fault| fault.at), recording.controller_back_ms)
    {
        let begins = turns(fault, &spec).map(|at| at.as_millis() as i64);
        let length = begins.map(|at| back_ms - at).filter(|length| *length > 0).min();
        overrides.extend(length.map(|length| (format!("fault.{}.for", fault.name), format!("{length}ms"))));
    }
    scenario.with_overrides(&overrides)
}

/// Kafka 4 looks for ended sessions eight times per timeout, and fences the brokers that it finds in the order of a hash
/// map. The simulator begins with the one that was silent longest, so their heartbeats are put in the recorded order.
fn last_heartbeats(recording: &Recording, bench: &Bench) -> Vec<(i32, i64)> {
    let mut heartbeats = bench.heartbeats_ms.clone();
    let fenced = recording.story.brokers.iter().filter(|step| step.2 == BrokerStep::Fenced);
    let fenced: Vec<(i64, i32)> = fenced.map(|step| (step.0, step.1)).collect();
    for found in fenced.chunk_by(|one, next| next.0 - one.0 < ONE_CHECK_MS).filter(|found| found.len() > 1) {
        let is_found = |broker| found.iter().any(|(_, id)| Some(*id) == broker);
        let silent =
            recording.actions.iter().find(|action| action.broker.is_none() || is_found(action.broker));
        let Some(silent_ms) = silent.map(|action| action.at_ms) else { continue };
        for (after, (_, broker)) in (1..).zip(found.iter().rev()) {
            heartbeats.retain(|(id, _)| id != broker);
            heartbeats.push((*broker, silent_ms - 10 * after));
        }
    }
    // A controller that wakes from a pause fences one broker before it reads the heartbeats.
    let pause = recording.actions.iter().find(|action| action.broker.is_none() && action.action == "pause");
    if let (Some(pause), [(_, first)]) = (pause, &fenced[..]) {
        heartbeats.iter_mut().for_each(|(id, at)| *at = pause.at_ms - if id == first { 20 } else { 10 });
    }
    heartbeats
}

/// The text of the scenario file.
pub fn text(recording: &Recording, described: &Described) -> String {
    let mut text = String::new();
    let name = recording.name.trim_end_matches(|c: char| c == '-' || c.is_ascii_digit());
    let put = |text: &mut String, line: String| writeln!(text, "{line}").expect("a String takes everything");
    put(&mut text, format!("title = \"Recorded on a real Kafka 3.9 cluster: {name}\"\n"));
    put(
        &mut text,
        "about = \"\"\"\nThree brokers, one topic with six partitions, and Kafka's own producer and consumer. The faults are those of the\n\
         recorded run. What only the recording can say is taken from it: when each broker sent its heartbeats, and how\n\
         long a process took to start.\n\"\"\"\n"
            .to_owned(),
    );
    put(&mut text, format!("duration = \"{}ms\"\ncompare = \"kafka-3.9\"\n", described.duration_ms));
    put(&mut text, format!("[settings]\n\"min.insync.replicas\" = {}", described.min_isr));
    if described.elr {
        put(&mut text, "eligible.leader.replicas.version = 1".to_owned());
    }
    for broker in brokers(described) {
        put(&mut text, format!("\n[[broker]]\nid = {broker}"));
        if let Some(phase) = heartbeat_phase(recording, broker) {
            put(&mut text, format!("\"heartbeat.phase\" = \"{phase}ms\""));
        }
        if let Some(startup) = startup_time(recording, broker) {
            put(&mut text, format!("\"startup.time\" = \"{startup}ms\""));
        }
        if let Some(recovery) = recovery_time(recording, broker) {
            put(&mut text, format!("\"recovery.time\" = \"{recovery}ms\""));
        }
    }
    let replicas: Vec<String> = described.replicas.iter().map(|ids| format!("{ids:?}")).collect();
    put(&mut text, format!("\n[[topic]]\nname = \"t\"\nreplicas = [{}]", replicas.join(", ")));
    // The recorded producer was handed a record for each partition at a time, and sent those for one broker together.
    let count = described.replicas.len() as i64;
    put(
        &mut text,
        format!(
            "\n[[producer]]\nname = \"producer\"\ntopic = \"t\"\nacks = \"all\"\n\"linger.ms\" = \"1ms\"\n\"record.bytes\" = {}\n\
             arrivals = {{ kind = \"on-off\", interval = \"1us\", on = \"{count}us\", off = \"{}us\" }}",
            described.record_bytes,
            1_000 * described.record_every_ms - count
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

fn brokers(described: &Described) -> Vec<i32> {
    let mut brokers: Vec<i32> = described.replicas.iter().flatten().copied().collect();
    brokers.sort_unstable();
    brokers.dedup();
    brokers
}

/// A broker is fenced when its session ends: 9 s after its last heartbeat. A controller that wakes from a pause fences
/// all, those first whose heartbeats are oldest.
fn heartbeat_phase(recording: &Recording, broker: i32) -> Option<i64> {
    if recording.actions.iter().any(|action| action.broker.is_none() && action.action == "pause") {
        let fenced = recording.story.brokers.iter().filter(|step| step.2 == BrokerStep::Fenced);
        let place = fenced.map(|step| step.1).position(|id| id == broker)?;
        return Some(100 + 600 * place as i64);
    }
    let silent = recording
        .actions
        .iter()
        .find(|action| action.broker == Some(broker) && matches!(action.action.as_str(), "kill" | "pause"))?;
    let fenced = recording.broker_step(broker, silent.at_ms, &[BrokerStep::Fenced])?;
    let last_heartbeat = fenced - SESSION_MS;
    (last_heartbeat <= silent.at_ms && silent.at_ms - last_heartbeat <= HEARTBEAT_MS + 500)
        .then_some(last_heartbeat.rem_euclid(HEARTBEAT_MS))
}

/// From the start of the process to its first attempt to register.
fn startup_time(recording: &Recording, broker: i32) -> Option<i64> {
    let started =
        recording.actions.iter().find(|action| action.broker == Some(broker) && action.action == "start")?;
    let first = [BrokerStep::Registered, BrokerStep::RegistrationRefused];
    recording.broker_step(broker, started.at_ms, &first).map(|at| at - started.at_ms)
}

/// From the registration of a killed broker until it was unfenced, most of which it spent with its logs.
fn recovery_time(recording: &Recording, broker: i32) -> Option<i64> {
    let started =
        recording.actions.iter().find(|action| action.broker == Some(broker) && action.action == "start")?;
    let registered = recording.broker_step(broker, started.at_ms, &[BrokerStep::Registered])?;
    let refused = recording.broker_step(broker, started.at_ms, &[BrokerStep::RegistrationRefused]);
    let unfenced = recording.broker_step(broker, registered, &[BrokerStep::Unfenced])?;
    refused.is_none().then_some(unfenced - registered)
}

fn fault(recording: &Recording, index: usize, action: &Action) -> Option<String> {
    let later = |kind: &str| {
        let mut rest = recording.actions[index..].iter();
        rest.find(|later| later.broker == action.broker && later.action == kind)
            .map(|later| later.at_ms - action.at_ms)
    };
    let restart =
        later("start").map(|after| format!("\n\"restart.after\" = \"{after}ms\"")).unwrap_or_default();
    let (kind, rest) = match (action.action.as_str(), action.broker) {
        ("kill", Some(_)) => ("crash", restart),
        ("term", Some(_)) => ("shutdown", restart),
        ("pause", Some(_)) => ("pause", format!("\nfor = \"{}ms\"", later("resume")?)),
        ("kill", None) => {
            let back = recording.controller_back_ms? - action.at_ms;
            ("controller-failover", format!("\nhow = \"crash\"\nfor = \"{back}ms\""))
        }
        ("pause", None) => {
            ("controller-failover", format!("\nhow = \"pause\"\nfor = \"{}ms\"", later("resume")?))
        }
        _ => return None,
    };
    let (target, name) = match action.broker {
        Some(broker) => (format!("\nbroker = {broker}"), format!("{kind}-{broker}")),
        None => (String::new(), kind.to_owned()),
    };
    Some(format!(
        "\n[[fault]]\nname = \"{name}\"\nkind = \"{kind}\"{target}\nat = \"{}ms\"{rest}",
        action.at_ms
    ))
}
