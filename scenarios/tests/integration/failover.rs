//! Broker failures: their settings and faults, and expectations about leaders.

use isrlab_protocol::controller::ControllerRules;
use isrlab_scenarios::ExpectationStatus::{Held, Violated};
use isrlab_scenarios::{ExpectationResult, Scenario};
use isrlab_sim::engine::SimDuration;
use isrlab_sim::spec::{
    BrokerFault, BrokerRef, FailoverCause, FaultEffect, FaultSpec, Impairment, LinkSet, LinkSpec,
    Node, Stop, Target,
};

use crate::outcome::evaluate;

const KILLED: &str = r#"title = "T"
duration = "40s"
compare = "kafka-3.9"
brokers = 3

[settings]
broker.session.timeout.ms = 6000
unclean.leader.election.enable = true
auto.leader.rebalance.enable = false

[link.controller]
latency = "2ms"

[[topic]]
name = "orders"
replicas = [1, 2, 3]

[[producer]]
name = "app"
rate = "10/s"

[[fault]]
name = "killed"
kind = "crash"
broker = 1
at = "10s"
restart.after = "10s"

[[expect]]
that = "broker 2 takes over when the session of broker 1 has expired, and keeps the leadership"
given = 'fault("killed")'
events = [{ change = "election", leaders = [1, 2], at = ["15.5s"] }]
within = "1.5s"
"#;

fn verdict(text: &str) -> ExpectationResult {
    verdict_under(text, None)
}

fn verdict_under(text: &str, profile: Option<&str>) -> ExpectationResult {
    let scenario = Scenario::parse(text, "s.toml").unwrap_or_else(|error| panic!("{error}"));
    let profile = profile.map_or(scenario.profiles()[0].clone(), |name| name.parse().unwrap());
    evaluate(&scenario, &profile, 1).1.remove(0)
}

#[test]
fn expectations_name_the_leaders() {
    let right = verdict(KILLED);
    assert_eq!(right.status, Held, "{right:?}");
    assert!(
        right.evidence.starts_with("leaders [1, 2] took over at 1"),
        "{}",
        right.evidence
    );
    for (from, to) in [
        ("[1, 2]", "[1, 3]"),
        ("[1, 2]", "[1]"),
        ("[1, 2]", "[1, -1, 2]"),
        ("15.5s", "20s"),
    ] {
        assert_eq!(verdict(&KILLED.replace(from, to)).status, Violated, "{to}");
    }
}

#[test]
fn settings_of_brokers_and_controller_are_read() {
    let scenario = Scenario::parse(KILLED, "s.toml").unwrap();
    let spec = scenario.cluster_spec(&scenario.profiles()[0]).unwrap();
    let settings = spec.replication;
    assert_eq!(settings.broker_session_timeout, SimDuration::from_secs(6));
    assert_eq!(
        (
            settings.unclean_leader_election,
            settings.leader_imbalance_check_interval()
        ),
        (true, None)
    );
    assert_eq!(
        spec.controller_link,
        LinkSpec::constant(SimDuration::from_millis(2))
    );
}

#[test]
fn brokers_fail_under_every_version() {
    // The session of 6 s ends at a tick of ZooKeeper, up to 3 s later.
    let old = KILLED
        .replace("kafka-3.9", "kafka-0.10.1")
        .replace("broker.session", "zookeeper.session")
        .replace("15.5s", "16.5s")
        .replace("within = \"1.5s\"", "within = \"2.5s\"");
    let old = verdict(&old);
    assert_eq!(old.status, Held, "{old:?}");
    let newest =
        Scenario::parse(&KILLED.replace("compare = \"kafka-3.9\"\n", ""), "s.toml").unwrap();
    assert!(newest.profiles()[0].name().starts_with("kafka-"));
}

#[test]
fn eligible_leader_replicas_are_a_setting() {
    let with = |version: &str, level: u8| {
        let setting = format!("[settings]\neligible.leader.replicas.version = {level}");
        let text = KILLED
            .replace("kafka-3.9", version)
            .replace("[settings]", &setting);
        let scenario = Scenario::parse(&text, "s.toml").map_err(|error| error.to_string())?;
        let spec = scenario
            .cluster_spec(&scenario.profiles()[0])
            .map_err(|error| error.to_string())?;
        let ControllerRules::Kraft(rules) = spec.profile.controller else {
            panic!("{version} has KRaft")
        };
        Ok::<bool, String>(rules.eligible_leader_replicas)
    };
    for version in ["kafka-3.9", "kafka-4.0", "kafka-4.4"] {
        assert_eq!(
            (with(version, 0), with(version, 1)),
            (Ok(false), Ok(true)),
            "{version}"
        );
    }
    let refused = with("kafka-3.8", 1).unwrap_err();
    assert!(
        refused.contains("kafka-3.8 has no eligible leader replicas"),
        "{refused}"
    );
    assert!(refused.contains("kafka-3.9 and later"), "{refused}");
}

#[test]
fn defects_are_added_and_fixed() {
    let changed = KILLED.replace(
        "brokers = 3",
        "brokers = 3\ndefects = \"KAFKA-13141\"\nfixed = [\"KAFKA-8733\"]",
    );
    let scenario = Scenario::parse(&changed, "s.toml").unwrap();
    let plain = scenario.profiles()[0].clone();
    let spec = scenario.cluster_spec(&plain).unwrap();
    let names = |profile: &isrlab_protocol::Profile| -> Vec<&str> {
        let all = isrlab_protocol::profile::Defect::ALL.into_iter();
        all.filter(|defect| profile.defects.contains(*defect))
            .map(|defect| defect.name())
            .collect()
    };
    assert!(names(&plain).contains(&"KAFKA-8733") && !names(&spec.profile).contains(&"KAFKA-8733"));
    assert!(names(&spec.profile).contains(&"KAFKA-13141"));
    let unknown = Scenario::parse(&changed.replace("8733", "1"), "s.toml")
        .unwrap_err()
        .to_string();
    assert!(unknown.contains("\"KAFKA-8733\""), "{unknown}");
}

/// These scenarios add a defect that no profile has. Without it their first expectation fails.
/// The guard requires that it holds with the defect.
#[test]
fn added_defects_cause_the_expected_results() {
    let added = isrlab_scenarios::library()
        .iter()
        .filter(|entry| entry.text.contains("\ndefects = "));
    let names: Vec<&str> = added.clone().map(|entry| entry.name).collect();
    assert!(names.len() >= 5, "{names:?}");
    for entry in added {
        assert_eq!(
            verdict(&entry.text.replace("\ndefects = ", "\nfixed = ")).status,
            Violated,
            "{}",
            entry.name
        );
    }
}

#[test]
fn defects_of_profiles_cause_the_expected_results() {
    for (defect, profile) in [
        ("KAFKA-16452", "kafka-3.7"),
        ("produce-stall", "kafka-0.10.2"),
    ] {
        let entry = isrlab_scenarios::library()
            .iter()
            .find(|entry| entry.name == defect.to_lowercase());
        let text = entry.unwrap().text;
        assert_eq!(verdict_under(text, Some(profile)).status, Held, "{defect}");
        assert_eq!(
            verdict_under(&format!("fixed = \"{defect}\"\n{text}"), Some(profile)).status,
            Violated,
            "{defect}"
        );
    }
}

fn fault(text: &str) -> Result<FaultSpec, String> {
    let (before, rest) = KILLED.split_once("kind = \"crash\"\nbroker = 1\n").unwrap();
    let after = rest.replace("restart.after = \"10s\"\n", "");
    let scenario = Scenario::parse(&format!("{before}{text}\n{after}"), "s.toml");
    let scenario = scenario.map_err(|error| error.to_string())?;
    Ok(scenario
        .cluster_spec(&scenario.profiles()[0])
        .unwrap()
        .faults[0]
        .clone())
}

#[test]
fn faults_name_brokers_leaders_and_groups_of_nodes() {
    let leader = BrokerRef::LeaderOf {
        topic: 0,
        partition: 0,
    };
    let (length, unflushed) = (SimDuration::from_secs(5), SimDuration::from_secs(30));
    let power_loss = fault("kind = \"power-loss\"\nbroker = \"leader of orders-0\"").unwrap();
    let stop = BrokerFault::Stop(Stop::PowerLoss(unflushed), None);
    assert_eq!(
        power_loss.effect,
        FaultEffect::Brokers(Target::One(leader), stop)
    );
    let cut = fault("kind = \"partition\"\nfrom = 3\nfor = \"5s\"").unwrap();
    let others = vec![
        Node::Broker(1),
        Node::Broker(2),
        Node::Client("app".into()),
        Node::Controller,
    ];
    let links = LinkSet::Between {
        from: vec![Node::Broker(3)],
        to: others,
        both_ways: true,
    };
    assert_eq!(
        cut.effect,
        FaultEffect::Links {
            links,
            how: Impairment::Drop,
            length
        }
    );
    let failover = fault("kind = \"controller-failover\"\nhow = \"pause\"\nfor = \"5s\"").unwrap();
    assert_eq!(
        failover.effect,
        FaultEffect::Controller(FailoverCause::Pause, length)
    );
    for (text, wanted) in [
        (
            "kind = \"crash\"\nbroker = \"leader of order-0\"",
            "did you mean \"orders\"?",
        ),
        (
            "kind = \"crash\"\nbroker = \"orders-0\"",
            "leader of orders-0",
        ),
        (
            "kind = \"crash\"\nbroker = \"leader of orders-9\"",
            "names partition 9, which does not exist",
        ),
        ("kind = \"crash\"\nbroker = 9", "no broker has the id 9"),
        (
            "kind = \"partition\"\nfrom = [1, \"ap\"]\nfor = \"5s\"",
            "there is no producer \"ap\"",
        ),
        ("kind = \"partition\"\nfor = \"5s\"", "from: is missing"),
        (
            "kind = \"reassignment\"\nreplicas = [1, 1]",
            "names broker 1 twice",
        ),
        (
            "kind = \"reassignment\"\nreplicas = [1, 9]",
            "no broker has the id 9",
        ),
        (
            "kind = \"reassignment\"\npartition = 1\nreplicas = [1]",
            "0 to 0, the partitions of topic",
        ),
    ] {
        let error = fault(text).unwrap_err();
        assert!(error.contains(wanted), "{text}: {error}");
    }
}

/// Broker 1 rejoins the ISR 3 s after its restart. The controller looks for preferred leaders at 47 s, 97 s and 147 s.
#[test]
fn a_late_isr_change_notification_delays_the_preferred_election() {
    // Broker 3 leaves and rejoins the ISR every 4 s, so the leader notifies only once a minute.
    let flapping = "{ name = 'flap', kind = 'link-stall', 'client.broker' = 3, at = '30s', for = '3s', every = '4s' }";
    for (version, restart_s, other_fault, elected_s) in [
        ("2.6", 34, "", 47),
        ("2.6", 40, "", 97),
        ("2.5", 40, "", 47),
        ("2.7", 40, "", 47),
        ("2.6", 34, flapping, 97),
        ("2.6", 70, flapping, 147),
        // The last notification is more than a minute old.
        ("2.6", 90, "", 97),
    ] {
        let text = format!(
            "title = 'late'\ntimer.phases = 'fixed'\nduration = '160s'\nbrokers = 3\ncompare = 'kafka-{version}'
            settings = {{ 'leader.imbalance.check.interval.seconds' = 50, 'replica.lag.time.max.ms' = 1000 }}
            topic = [{{ name = 't', replicas = [1, 2, 3] }}]
            producer = [{{ name = 'app', rate = '10/s' }}]
            fault = [{{ name = 'stop', kind = 'shutdown', broker = 1, at = '0s', 'restart.after' = '{restart_s}s' }}, {other_fault}]
            expect = [{{ that = 'it returns', events = [{{ change = 'election', at = ['0s', '{elected_s}s'] }}], within = '1s' }}]"
        );
        let verdict = verdict(&text);
        assert_eq!(verdict.status, Held, "{}\n{text}", verdict.evidence);
    }
}
