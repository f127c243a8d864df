//! The limits on the size of records, batches and requests.

use isrlab_scenarios::Scenario;
use isrlab_sim::summary::{Metric, RunSummary};

use crate::outcome::safe_run;

/// Eight records of 1,000 bytes in one batch.
const SCENARIO: &str = "title = 't'\nduration = '5s'\nbrokers = 1\ncompare = 'kafka-4.4'\n\
    topic = [{ name = 't', replicas = [1] }, { name = 'copy', replicas = [1] }]\n\
    [[producer]]\nname = 'p'\ntopic = 't'\nrecords = 8\nrecord.bytes = 1000\n\
    request.timeout.ms = 500\ndelivery.timeout.ms = 2000\narrivals = { rate = '1/s', until = '1s' }\n";

/// In `overrides`, `p.` stands for `producer.p.`.
fn run(tables: &str, overrides: &str) -> RunSummary {
    let overrides = format!(" {overrides}").replace(" p.", " producer.p.");
    let pairs: Vec<_> = overrides
        .split(' ')
        .filter_map(|pair| pair.split_once('='))
        .collect();
    let scenario = Scenario::parse(&format!("{SCENARIO}{tables}"), "t.toml").unwrap();
    let scenario = scenario.with_overrides(&pairs).unwrap();
    safe_run(&scenario, &scenario.profiles()[0], 1)
}

#[test]
fn each_limit_is_exact_and_is_named() {
    // From Kafka 0.11 on, each limit also counts the 61 bytes of the batch's header.
    for (key, fitting, name) in [
        ("p.max.request.size", 1061, "max.request.size"),
        ("p.batch.size=0 p.buffer.memory", 1061, "buffer.memory"),
        ("message.max.bytes", 1061, "max.message.bytes"),
        (
            "message.max.bytes=1 topic.t.max.message.bytes",
            1061,
            "max.message.bytes",
        ),
        ("p.retries=0 message.max.bytes", 1061, "max.message.bytes"),
        (
            "p.records.per.request=8 message.max.bytes",
            1061,
            "max.message.bytes",
        ),
        (
            "compare=kafka-0.10.2 message.max.bytes",
            1000,
            "max.message.bytes",
        ),
        (
            "compare=kafka-4.1 message.max.bytes",
            8061,
            "max.message.bytes",
        ),
        (
            "p.client.library=librdkafka message.max.bytes",
            8061,
            "max.message.bytes",
        ),
        (
            "topic.t.retention.ms=-1 topic.t.segment.bytes",
            8061,
            "segment.bytes",
        ),
        ("socket.request.max.bytes", 8061, "socket.request.max.bytes"),
    ] {
        let [fits, exceeds] =
            [fitting, fitting - 1].map(|limit| run("", &format!("{key}={limit}")));
        assert_eq!(
            (fits.history.records.kept, fits.records_appended),
            (8, 8),
            "{key}"
        );
        assert_eq!(
            (exceeds.history.records.failed, exceeds.records_appended),
            (8, 0),
            "{key}"
        );
        assert_eq!(
            exceeds.too_large.into_keys().collect::<Vec<_>>(),
            [name],
            "{key}"
        );
    }
}

#[test]
fn the_default_rose_in_kafka_2_5() {
    let kept = |version| {
        run(
            "",
            &format!("compare=kafka-{version} p.record.bytes=1010kB"),
        )
        .history
        .records
        .kept
    };
    assert_eq!(["2.4", "2.5"].map(kept), [0, 8]);
}

#[test]
fn a_batch_is_halved_from_its_second_failure_on() {
    // Batches of 8, 8, 4 and 4 records fail.
    let summary = run("", "message.max.bytes=2061");
    assert_eq!(
        (
            summary.too_large["max.message.bytes"],
            summary.requests_acked
        ),
        (4, 4)
    );
}

#[test]
fn without_acks_the_records_are_lost() {
    for key in ["message.max.bytes", "socket.request.max.bytes"] {
        assert_eq!(
            run("", &format!("p.acks=0 {key}=2000"))
                .history
                .records
                .lost,
            8
        );
    }
}

#[test]
fn a_mirror_fails_with_its_producer() {
    let failed = Metric::find("mirror_tasks_failed").unwrap();
    for (overrides, expected) in [
        ("topic.copy.max.message.bytes=1061", 0.0),
        ("topic.copy.max.message.bytes=1060", 1.0),
        ("@max.request.size=1060", 1.0),
        ("@batch.size=1061 @buffer.memory=1061", 0.0),
        ("@batch.size=1061 @buffer.memory=1061 @max.block.ms=0", 1.0),
    ] {
        let mirror = "[[mirror]]\nname = 'm'\nsource = 't'\ntarget = 'copy'";
        let summary = run(
            mirror,
            &overrides.replace('@', "mirror.m.producer.override."),
        );
        assert_eq!(
            failed.value(&summary).unwrap().as_f64(),
            expected,
            "{overrides}"
        );
        assert_eq!(
            summary.records_appended == 16,
            expected == 0.0,
            "{overrides}"
        );
    }
}

#[test]
fn the_header_counts_towards_the_batch_size_and_the_log() {
    for (overrides, batches, bytes) in [
        ("p.batch.size=4061", 2, 8_122),
        ("p.batch.size=4060", 3, 8_183),
        ("p.batch.size=4000 compare=kafka-0.10.2", 2, 8_000),
    ] {
        let summary = run("", overrides);
        assert_eq!(
            (summary.requests_acked, summary.bytes_appended),
            (batches, bytes),
            "{overrides}"
        );
    }
}
