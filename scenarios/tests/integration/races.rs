//! The time that brokers and controllers take, and the races of their threads.
//! `kafka/validation/races` has the real runs.

use std::collections::BTreeSet;

use isrlab_scenarios::Scenario;
use isrlab_sim::summary::{Metric, RunSummary};

use crate::outcome::safe_run;

fn run(version: &str, tables: &str, seed: u64) -> RunSummary {
    let text = format!("title = 'T'\nduration = '12s'\nbrokers = 3\n{tables}");
    let scenario = Scenario::parse(&text, "s.toml").unwrap_or_else(|error| panic!("{error}"));
    safe_run(&scenario, &version.parse().unwrap(), seed)
}

/// Returns the numbers of ISR shrinks that 20 seeds give.
fn shrinks(version: &str, tables: &str) -> BTreeSet<u64> {
    let metric = Metric::find("isr_shrinks").unwrap();
    let count = |seed| metric.value(&run(version, tables, seed)).unwrap().as_f64() as u64;
    (0..20).map(count).collect()
}

#[test]
fn an_election_loses_the_records_of_the_handover() {
    for version in ["kafka-0.11.0", "kafka-2.8", "kafka-4.4"] {
        let tables = "settings.metadata.time = '0s'
broker = [{ id = 1, handover.time = '200ms' }]
topic = [{ name = 'a', replicas = [1, 2] }]
producer = [{ name = 'app', rate = '100/s', acks = 1 }]
fault = [{ name = 'f', kind = 'election', leader = 2, at = '1s' }]";
        let lost = |tables: &str| run(version, tables, 1).history.records.lost;
        assert!((19..=21).contains(&lost(tables)), "{version}");
        assert_eq!(lost(&tables.replace("acks = 1", "acks = 'all'")), 0);
    }
}

/// Broker 1 has 150 replicas, and leads 50 of them.
#[test]
fn a_zookeeper_controller_needs_time_for_each_partition() {
    for (version, kind, expected_ms) in [
        ("kafka-1.0", "shutdown", 150 * 3),
        (
            "kafka-1.0",
            "session-expiry",
            150 * 3 + 50 * 3 * 150 / 1_040,
        ),
        ("kafka-1.1", "shutdown", 45),
        ("kafka-3.9-zk", "session-expiry", 45),
        ("kafka-3.9", "shutdown", 0),
    ] {
        let tables = format!(
            "topic = [{{ name = 'a', partitions = 150, replication.factor = 3 }}]
fault = [{{ name = 'f', kind = '{kind}', broker = 1, at = '1s' }},
         {{ name = 'g', kind = 'crash', broker = 1, at = '1001ms' }}]"
        );
        let took_ms = run(version, &tables, 1)
            .last_isr_change
            .unwrap()
            .as_millis()
            - 1_000;
        assert!(
            took_ms.abs_diff(expected_ms) <= 1,
            "{version} {kind}: {took_ms}"
        );
    }
}

/// Broker 2 stops fetching immediately, and broker 1 needs 0.5 ms for each partition to resign.
#[test]
fn applying_metadata_takes_longer_with_more_partitions() {
    for pairs in [100, 300] {
        let tables = format!(
            "settings.metadata.time = '0s'
topic = [{{ name = 'a', replicas = [{}] }}]
producer = [{{ name = 'app', rate = '100/s', acks = 1, partition = 0 }}]
fault = [{{ name = 'f', kind = 'shutdown', broker = 1, at = '1s' }}]",
            "[1, 2], [1, 3],".repeat(pairs)
        );
        let lost = run("kafka-4.4", &tables, 1).history.records.lost;
        assert!(lost.abs_diff(pairs as u64 / 10) <= 1, "{pairs}: {lost}");
        assert!(run("kafka-2.8", &tables, 1).history.records.lost > 0);
    }
}

#[test]
fn a_waking_leader_removes_followers_if_a_write_precedes_its_check() {
    let tables = "settings.replica.lag.time.max.ms = 2000
topic = [{ name = 'a', replicas = [1, 2] }]
producer = [{ name = 'app', rate = '10/s', acks = 1 }]
fault = [{ name = 'f', kind = 'pause', broker = 1, at = '1025ms', for = '3s' }]";
    assert_eq!(shrinks("kafka-4.4", tables), [0, 1].into());
    let in_order = format!("settings.wake.time = '0s'\n{tables}");
    assert_eq!(shrinks("kafka-4.4", &in_order), [0].into());
}

#[test]
fn waiting_heartbeats_can_save_their_sessions_from_kafka_4_on() {
    let tables = "topic = [{ name = 'a', replicas = [1, 2, 3] }]
fault = [{ name = 'f', kind = 'controller-failover', how = 'pause', at = '1s', for = '10s' }]";
    assert_eq!(shrinks("kafka-4.4", tables), [0, 1].into());
    assert_eq!(shrinks("kafka-3.9", tables), [2].into());
}

#[test]
fn the_clock_of_a_replaced_leader_violates_no_property() {
    let tables = "broker = [{ id = 1, handover.time = '200ms', clock.offset = '5s' }]
topic = [{ name = 'a', replicas = [1, 2], message.timestamp.type = 'LogAppendTime' }]
producer = [{ name = 'app', rate = '100/s', acks = 1 }]
fault = [{ name = 'f', kind = 'election', leader = 2, at = '1s' }]";
    assert!(run("kafka-4.4", tables, 1).history.records.lost > 0);
}
