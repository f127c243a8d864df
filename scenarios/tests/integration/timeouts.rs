//! The timeouts of brokers, and their start-up time.

use isrlab_scenarios::Scenario;
use isrlab_sim::history::Recovery;
use isrlab_sim::summary::RunSummary;
use itertools::Itertools;

use crate::outcome::safe_run;

/// Runs two brokers. Broker 1 leads the only partition.
fn run(version: &str, rest: &str, seed: u64) -> RunSummary {
    let text = format!(
        "title = 'T'
duration = '200s'
brokers = 2
topic = [{{ name = 'a', replicas = [1, 2] }}]
{rest}"
    );
    let scenario = Scenario::parse(&text, "s.toml").unwrap_or_else(|error| panic!("{error}"));
    safe_run(&scenario, &version.parse().unwrap(), seed)
}

const RESTART: &str =
    "{ name = 'f', kind = 'crash', broker = 2, at = '1s', restart.after = '24s' }";

#[test]
fn only_a_kraft_broker_that_has_tried_for_the_whole_timeout_gives_up() {
    let outage = "kind = 'controller-failover', at = '24s'";
    let gave_up = (1, Recovery::FaultActive);
    let returned = (0, Recovery::Held);
    let patient = "settings = { initial.broker.registration.timeout.ms = '80s' }";
    for (version, fault, settings, expected) in [
        ("kafka-3.3", outage, "", gave_up),
        ("kafka-4.4", outage, "", gave_up),
        ("kafka-4.4", outage, patient, returned),
        ("kafka-3.3-zk", outage, "", returned),
        (
            "kafka-4.4",
            "kind = 'pause', broker = 2, at = '26s'",
            "",
            returned,
        ),
    ] {
        let text =
            format!("fault = [{RESTART}, {{ name = 'g', {fault}, for = '70s' }}]\n{settings}");
        let summary = run(version, &text, 1);
        let actual = (summary.broker_timeouts, summary.history.recovery);
        assert_eq!(actual, expected, "{version}: {text}");
    }
}

#[test]
fn a_leader_repeats_an_unanswered_isr_change() {
    for version in ["kafka-2.7", "kafka-4.4"] {
        let joined_ms = |timeout: &str| {
            let text = format!(
                "settings = {{ controller.socket.timeout.ms = '{timeout}' }}
fault = [{RESTART}, {{ name = 'g', kind = 'hold', message = 'alter-partition', at = '25s', for = '60s' }}]"
            );
            run(version, &text, 1).last_isr_change.unwrap().as_millis()
        };
        assert_eq!(joined_ms("30s") - joined_ms("10s"), 20_000, "{version}");
    }
}

#[test]
fn the_seed_moves_only_a_default_start_up() {
    let spread_ms = |rest: &str| {
        let text = format!("fault = [{RESTART}]\n{rest}");
        let joins = (0..10).map(|seed| run("kafka-4.4", &text, seed).last_isr_change.unwrap());
        let (first, last) = joins.minmax().into_option().unwrap();
        (last - first).as_millis()
    };
    assert!((700..1_600).contains(&spread_ms("")));
    assert!(spread_ms("timer.phases = 'fixed'") < 100);
    assert!(spread_ms("broker = [{ id = 2, startup.time = '3s' }]") < 100);
}
