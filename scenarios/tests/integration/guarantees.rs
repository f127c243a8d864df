//! Which guarantees a run evaluates, and the premises of those of KAFKA-4485.

use isrlab_protocol::profile::Defect;
use isrlab_protocol::properties::Property::{self, *};
use isrlab_scenarios::Scenario;
use isrlab_sim::event::Evaluation::{self, Held, Violated};
use isrlab_sim::event::{Cause, NoObserver};
use isrlab_sim::summary::RunSummary;

use crate::outcome::{simulate, spec};

/// A record arrives every 10 ms, and a fetch has a round trip of 40 ms. So no fetch starts at the log end.
const BUSY: &str = r#"title = "A busy partition"
duration = "40s"
brokers = 3
settings."replica.lag.time.max.ms" = "2s"
topic = [{ name = "t", replicas = [1, 2, 3] }]
producer = [{ name = "p", rate = "100/s", acks = 1, "records.per.request" = 1 }]
link.follower.latency = "20ms"
"#;

fn run(profile: &str, keys: &str) -> RunSummary {
    let text = format!("{BUSY}compare = '{profile}'\n{keys}");
    simulate(&spec(&text), 1, &mut NoObserver)
}

fn fault(keys: &str) -> String {
    format!("fault = [{{ name = 'f', at = '10s', {keys} }}]")
}

fn result(summary: &RunSummary, property: Property) -> Option<Evaluation> {
    summary.history.evaluations.get(property)
}

#[test]
fn only_the_old_rule_removes_a_follower_that_keeps_up() {
    for (profile, expected) in [
        ("kafka-0.8.2", None),
        (
            "kafka-0.10.1",
            Some(Violated(Cause::Defect(Defect::Kafka4485))),
        ),
        ("proposed-4485", Some(Held)),
        ("kafka-0.10.2", Some(Held)),
        ("kafka-4.4", Some(Held)),
    ] {
        let summary = run(profile, "");
        assert_eq!(result(&summary, StaysInIsr), expected, "{profile}");
        assert_eq!(result(&summary, G1), Some(Held), "{profile}");
    }
}

#[test]
fn a_slow_leader_or_follower_does_not_violate_stays_in_isr() {
    for keys in [
        "kind = 'pause', broker = 1, for = '4s'",
        "kind = 'pause', broker = 2, for = '4s'",
        "kind = 'slow-disk', broker = 1, extra = '4s', for = '10s'",
        "kind = 'slow-disk', broker = 2, extra = '1800ms', for = '10s'",
        "kind = 'lag-timeout', broker = 1, follower = 2",
    ] {
        let summary = run("kafka-0.10.2", &fault(keys));
        assert!(summary.isr_shrinks_by_leader > 0, "{keys}");
        assert_eq!(result(&summary, StaysInIsr), Some(Held), "{keys}");
    }
}

#[test]
fn a_member_that_stays_below_the_high_watermark_violates_g1() {
    let slow = "settings.'replica.fetch.max.bytes' = 200\n";
    assert_eq!(result(&run("kafka-4.4", slow), G1), Some(Held));
    let summary = run(
        "kafka-4.4",
        &format!("{slow}defects = ['no-high-watermark-check']"),
    );
    assert!(matches!(result(&summary, G1), Some(Violated(_))));
}

#[test]
fn the_checks_of_an_election_count_only_after_one() {
    let crash = fault("kind = 'crash', broker = 1, restart.after = '15s'");
    let (healthy, crashed) = (run("kafka-4.4", ""), run("kafka-4.4", &crash));
    for property in [
        OneLeaderPerEpoch,
        FencedNotInIsr,
        NoControllerFault,
        ControllerActs,
        TruncationKeepsPrefix,
        CurrentPartitionEpoch,
    ] {
        assert_eq!(result(&healthy, property), None, "{property:?}");
        assert_eq!(result(&crashed, property), Some(Held), "{property:?}");
    }
    let old = run("kafka-0.10.2", &crash);
    for property in [FencedNotInIsr, IsrAndElrApart, TruncationKeepsPrefix] {
        assert_eq!(result(&old, property), None, "{property:?}");
    }
}

#[test]
fn a_custom_rule_is_judged_on_any_version_and_is_never_a_bug_of_kafka() {
    let old = "'caught.up.now' = 'offset >= leo', 'caught.up.at.previous.fetch' = 'false'";
    for version in ["kafka-0.8.2", "kafka-0.10.1", "kafka-4.4"] {
        for clauses in [old, "leaves = 'true'"] {
            let rule = format!("rule = [{{ name = 'own', {clauses} }}]");
            let summary = run(&format!("{version}+own"), &rule);
            let removals = summary
                .history
                .violations
                .iter()
                .filter(|violation| violation.property == StaysInIsr);
            let causes: Vec<Cause> = removals.map(|violation| violation.cause).collect();
            assert_eq!(causes, vec![Cause::Unknown], "{version}: {clauses}");
        }
    }
}

#[test]
fn a_run_in_which_nobody_could_time_out_does_not_test_stays_in_isr() {
    let text = format!(
        "{}compare = 'kafka-0.10.1'\ntimer.phases = 'fixed'",
        BUSY.replace("40s", "3s")
    );
    let scenario = Scenario::parse(&text, "short").unwrap();
    let summary = crate::outcome::safe_run(&scenario, &scenario.profiles()[0], 1);
    assert!(summary.exercised.isr_checks > 0);
    assert_eq!(result(&summary, StaysInIsr), None);
}
