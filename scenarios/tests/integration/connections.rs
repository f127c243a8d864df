//! Machines without power, attempts to connect, and the backoff of fetchers.

use isrlab_sim::summary::{METRICS, RunSummary};

use crate::cases::{load, set};
use crate::fault_runs::{run, run_text, text};
use crate::outcome::safe_run;

const POWER: &str = "kind = 'power-loss', at = '10s', broker = 1, unflushed = '0s'";

fn seconds(summary: &RunSummary, name: &str) -> f64 {
    let metric = METRICS.iter().find(|metric| metric.name == name).unwrap();
    (metric.value(summary).unwrap().as_f64() / 1e3).round()
}

#[test]
fn clients_notice_a_power_loss_by_their_timeout_or_when_the_machine_is_back() {
    for version in ["2.3", "4.4"] {
        for (restart, expected) in [("", 30.0), (", restart.after = '20s'", 20.0)] {
            let text = text(&[&format!("{POWER}{restart}")]) + "\nconsumer = [{ name = 'reader' }]";
            let summary = run_text(version, &text).summary;
            assert_eq!(seconds(&summary, "produce_wait_ms_max"), expected);
            assert_eq!(
                summary.history.consumer_gaps.longest.as_secs(),
                expected as u64
            );
        }
    }
}

/// The request times out after 2 s. The producer then asks for the leader after each failed attempt,
/// and there is a new one after 7 to 10.2 s. Each record fills a batch, so it notices timeouts in time.
#[test]
fn the_setup_timeout_of_a_client_doubles_up_to_its_maximum() {
    for (keys, expected) in [
        ("client.version = '3.9'", 2 + 10),
        (
            "client.version = '2.6', SETUP.ms = '4s', delivery.timeout.ms = '5m'",
            2 + 127,
        ),
        ("SETUP.ms = '4s'", 2 + 4 + 8),
        ("SETUP.ms = '4s', SETUP.max.ms = '5s'", 2 + 4 + 5),
    ] {
        let keys = keys.replace("SETUP", "socket.connection.setup.timeout");
        let text = text(&[POWER]).replace(
            "acks =",
            &format!("{keys}, request.timeout.ms = '2s', batch.size = 1, acks ="),
        );
        // A periodic refresh of the metadata would end the wait earlier.
        let text = format!("timer.phases = 'fixed'\n{text}");
        let wait = seconds(&run_text("4.4", &text).summary, "produce_wait_ms_max");
        assert_eq!(wait, f64::from(expected), "{keys}");
    }
}

/// The fetch times out at 40 s, and the follower tries to connect at 42 s. The link is back at 53 s.
#[test]
fn a_fetcher_backs_off_after_its_setup_timeout() {
    let stall = text(&["kind = 'link-stall', at = '10s', for = '43s', client.broker = 3"]);
    for (version, timeout, joins_at) in [("4.4", 10, 54), ("4.4", 20, 53), ("2.6", 10, 53)] {
        let keys = format!(
            "settings = {{ replica.lag.time.max.ms = '5s', socket.connection.setup.timeout.ms = '{timeout}s',"
        );
        let summary = run_text(version, &stall.replace("settings = {", &keys)).summary;
        assert_eq!(seconds(&summary, "isr_change_last_ms"), f64::from(joins_at));
    }
}

/// The fetch has timed out when the pause ends, so the follower waits for two backoffs.
#[test]
fn an_outage_includes_the_backoff_of_a_fetcher() {
    let outage = |length, timeout| {
        let text = text(&[&format!(
            "kind = 'pause', at = '10s', for = '{length}s', broker = 3"
        )]);
        let text = text.replace(
            "settings = {",
            &format!("settings = {{ request.timeout.ms = '{timeout}s',"),
        );
        run_text("4.4", &text)
            .summary
            .history
            .outages
            .observed
            .total()
            .as_nanos() as f64
            / 1e9
    };
    // After 20 s it is outside the ISR, but the high watermark waits for it again.
    for length in [5, 20] {
        assert_eq!((outage(length, 3) - outage(length, 30)).round(), 2.0);
    }
    assert_eq!(
        run("4.4", &[])
            .summary
            .history
            .outages
            .observed
            .total()
            .as_nanos(),
        0
    );
}

/// The new leader is elected after 7 to 10.2 s.
#[test]
fn librdkafka_waits_for_its_socket_timeout_or_until_a_record_expires() {
    let case = load("librdkafka-silent-leader", "");
    for (key, expected) in [
        ("socket.timeout.ms=10s", 10.0..=11.0),
        ("socket.timeout.ms=6s", 7.0..=11.0),
        ("delivery.timeout.ms=20s", 20.0..=20.0),
    ] {
        let scenario = set(&case, &format!("duration=80s producer.app.{key}"));
        let summary = safe_run(&scenario, &scenario.profiles()[0], 1);
        let outage = seconds(&summary, "unavailable_ms_max");
        assert!(expected.contains(&outage), "{key}: {outage}");
    }
    let java = load("retry-at-new-leader", "");
    let error = java
        .with_overrides(&[("producer.app.socket.timeout.ms", "10s")])
        .unwrap_err();
    assert!(error.to_string().contains("librdkafka"), "{error}");
}

/// Returns the lowest and the highest result of a case in twelve seeds.
fn range(case: &str, keys: &str, result: fn(&RunSummary) -> u64) -> (u64, u64) {
    let scenario = set(&load(case, ""), keys);
    let runs = (1..=12).map(|seed| safe_run(&scenario, &scenario.profiles()[0], seed));
    let mut results: Vec<_> = runs.map(|summary| result(&summary)).collect();
    results.sort_unstable();
    (results[0], results[11])
}

#[test]
fn a_quiet_java_producer_notices_a_timeout_late() {
    let wait = |summary: &RunSummary| seconds(summary, "produce_wait_ms_max") as u64;
    assert_eq!(range("quiet-producer", "", wait), (13, 13));
    let busy = "producer.app.rate=1000/s";
    assert_eq!(range("quiet-producer", busy, wait), (8, 8));
    // A buffer that is full after 4.4 s makes a busy producer quiet. Kafka 4.4.0 waited for 12.7 s.
    let blocked = format!("{busy} producer.app.buffer.memory=524288");
    assert_eq!(range("quiet-producer", &blocked, wait), (12, 12));
}

/// The buffer holds four batches. If each waiting record took one, the backlog would never end.
/// On Kafka 4.4.0, the longest wait was 8.2 s.
#[test]
fn records_that_waited_for_memory_share_batches() {
    let keys = "producer.app.rate=1000/s producer.app.buffer.memory=65536";
    let outage = |summary: &RunSummary| seconds(summary, "unavailable_ms_max") as u64;
    assert_eq!(range("quiet-producer", keys, outage), (8, 8));
}

#[test]
fn a_leader_that_times_out_first_appends_more_duplicates() {
    let duplicates = |summary: &RunSummary| summary.history.records.duplicated;
    let case = "leader-times-out-first";
    let (min, max) = range(case, "", duplicates);
    assert!(12 <= min && max <= 14, "{min} to {max}");
    let one = "producer.app.max.in.flight.requests.per.connection=1";
    assert_eq!(range(case, one, duplicates), (5, 5));
}

#[test]
fn the_seed_decides_when_an_outage_begins_to_block_send() {
    let failed = |case, keys| range(case, keys, |summary| summary.history.records.failed);
    let case = "outage-blocks-send";
    // Records fail from the rebootstrap on. It can come at any time of the outage of about 34 s, or not at all.
    assert_eq!(failed(case, ""), (0, 336));
    assert_eq!(failed(case, "producer.app.client.version=3.9"), (0, 0));
    assert_eq!(failed(case, "producer.app.max.block.ms=60s"), (0, 0));

    // On Kafka 4.4.0, 135 records failed in one run, which is not stored.
    let slow_start = "broker.1.startup.time=7500ms";
    assert_eq!(failed("real-outage-blocks-send", slow_start), (0, 141));
}

#[test]
fn a_failed_refresh_can_keep_a_producer_at_a_silent_leader() {
    let wait = |summary: &RunSummary| seconds(summary, "produce_wait_ms_max") as u64;
    let waits = |keys| range("refresh-at-silent-leader", keys, wait);
    let (min, max) = waits("");
    assert!(min == 3 && max >= 24, "{min} to {max}");
    assert_eq!(waits("producer.app.metadata.max.age.ms=300s"), (3, 3));
}
