//! Results, expectations and overrides for single producers, and their recorded workloads.

use crate::common::{Got, Lab, total};

fn lab() -> Lab {
    Lab::with_files_of("scenarios/tests/new-users")
}

fn column(lab: &Lab, name: &str) -> Vec<f64> {
    let rows = lab.rows("out/producers.csv");
    rows.iter().map(|row| row[name].parse().unwrap()).collect()
}

#[test]
fn only_the_producer_in_the_lost_zone_breaks_the_limit() {
    let lab = lab();
    let command = "isrlab replay limit-for-one-producer.toml --properties fast.properties --duration 85s \
         --set topic.orders.partitions=6 --seed 1 --allow min.insync.replicas";
    let results = lab
        .run_line(&format!("{command} --out out --format json"))
        .code(0)
        .json();
    assert_eq!(
        total(&results, "outage under 10 s")["check"]["status"],
        "held"
    );
    let waits = column(&lab, "produce_wait_ms_max");
    assert!(
        waits[0] > 60_000.0 && waits[1].max(waits[2]) < 10_000.0,
        "{waits:?}"
    );

    let text = lab.read("limit-for-one-producer.toml");
    for subject in ["producer pa", "topic orders"] {
        lab.write(
            "limit-for-one-producer.toml",
            text.replace("producer pb", subject),
        );
        lab.run_line(&format!("{command} --no-files"))
            .code(1)
            .out_has(subject);
    }
}

/// Only the topic `hit` has a replica on the broker that loses its disk.
const TOPICS: &str = r#"
title = "One of three topics loses its records"
duration = "60s"
brokers = 2
compare = "kafka-3.6"
topic = [{ name = "safe", replicas = [1] }, { name = "hit", replicas = [2] }, { name = "idle", replicas = [2] }]
producer = [
  { name = "apart", topic = "safe", rate = "1/s" },
  { name = "app", topic = "hit", rate = "2/s", count = 2 },
  { name = "early", topic = "hit", arrivals = { kind = "recorded", times = ["1s"] } },
]
fault = [{ name = "disk", kind = "disk-loss", broker = 2, at = "10s", restart.after = "15s" }]
"#;

fn expect(of: &str, holds: &str) -> Got {
    let lab = Lab::new();
    lab.write(
        "s.toml",
        format!("{TOPICS}expect = [{{ that = 'limit', of = '{of}', holds = '{holds}' }}]"),
    );
    lab.run_line("isrlab replay s.toml --strict --no-files --format json")
}

#[test]
fn values_and_premises_are_those_of_the_subject() {
    let cases = [
        ("producer app", "records_offered == 240", "held"),
        ("producer app-1", "records_offered == 120", "held"),
        ("topic hit", "records_offered == 241", "held"),
        ("producer early", "records_lost == 1", "held"),
        ("topic safe", "records_lost == 0", "held"),
        ("topic hit", "records_lost == 0", "violated"),
        ("topic idle", "records_lost == 0", "not-tested"),
        ("topic idle", "records_failed == 0", "not-tested"),
        ("topic idle", "records_duplicated == 0", "not-tested"),
        ("producer app", "unavailable_ms_max < 50s", "held"),
        ("topic safe", "unavailable_ms_max < 1s", "held"),
    ];
    let tables = cases.map(|(of, holds, _)| {
        format!("[[expect]]\nthat = '{of}: {holds}'\nof = '{of}'\nholds = '{holds}'\n")
    });
    let lab = Lab::new();
    lab.write("s.toml", format!("{TOPICS}{}", tables.concat()));
    let results = lab
        .run_line("isrlab replay s.toml --strict --no-files --format json")
        .json();

    for (of, holds, status) in cases {
        let check = &total(&results, &format!("{of}: {holds}"))["check"];
        assert_eq!(check["status"], status, "{of}, {holds}: {check}");
    }
}

#[test]
fn wrong_subjects_are_refused() {
    for (of, holds, message) in [
        ("app", "records_lost == 0", "did you mean \"producer app\""),
        (
            "producer erly",
            "records_lost == 0",
            "did you mean \"early\"",
        ),
        ("broker 1", "records_lost == 0", "\"topic NAME\""),
        (
            "producer app",
            "isr_shrinks == 0",
            "a metric of the whole cluster",
        ),
        (
            "consumer c",
            "consumer_gap_ms_max <= 1s",
            "covers all of them, so remove `of`",
        ),
    ] {
        expect(of, holds).code(2).err_has(message);
    }
}

#[test]
fn an_override_can_address_all_producers() {
    let lab = lab();
    for prefix in ["producer", "producer.*", "properties.producer"] {
        lab.run_line(&format!(
            "isrlab replay prod.toml --set {prefix}.request.timeout.ms=3s --duration 21s --seed 1 --no-files"
)).code(3).out_has("cut short");
        lab.run_line(&format!(
            "isrlab sweep clients.toml --vary {prefix}.rate=1/s,2/s --seeds 1 --duration 10s --out out --force"
)).code(3).out_has("never happened");
        assert_eq!(
            column(&lab, "records_offered"),
            [10.0, 10.0, 10.0, 20.0, 20.0, 20.0]
        );
    }
}

#[test]
fn every_row_of_a_trace_is_sent() {
    let lab = lab();
    for (scenario, trace) in [
        ("stalls-epoch-times", "trace-epoch-times"),
        ("stalls-load-in-bytes", "trace-bytes"),
    ] {
        // Both traces end before the first fault.
        lab.run_line(&format!("isrlab replay {scenario}.toml --out out --force"))
            .code(0);
        let rows = lab.rows(&format!("{trace}.csv")).len();
        assert_eq!(column(&lab, "records_offered"), [rows as f64]);
    }
    lab.run_line("isrlab validate stalls-load-in-bytes.toml")
        .code(0)
        .err_has("the setting producer.app.columns is not used");
}

#[test]
fn a_note_counts_the_rows_that_are_not_sent() {
    let lab = lab();
    lab.write("trace.csv", "time_s\n119\n120\n121\n");
    lab.run_line("isrlab replay stalls.toml --out out --force")
        .out_has("leaves out 1 of 3 rows");
    assert_eq!(column(&lab, "records_offered"), [2.0]);
}

#[test]
fn a_table_of_all_producers_says_whom_a_limit_applies_to() {
    for (command, has_note) in [
        ("replay limit-for-one-producer.toml", true),
        (
            "sweep limit-for-one-producer.toml --seeds 1 --vary producer.request.timeout.ms=3s,30s",
            true,
        ),
        ("replay clients.toml", false),
    ] {
        let small = "--duration 85s --set topic.orders.partitions=6 --set producer.rate=2/s";
        let got = lab()
            .run_line(&format!("isrlab {command} {small} --no-files"))
            .code(1);
        let out = crate::common::unwrapped(&got.out);
        for part in [
            "of all producers.",
            "\"longest outage\" applies only to producer pb. producers.csv has",
        ] {
            assert_eq!(out.contains(part), has_note, "{out}");
        }
    }
}

#[test]
fn only_an_idempotent_producer_is_sure_to_expire_its_batches_in_order() {
    // The batches of 10 s and 13 s time out together. Without idempotence, the later one is then first in the queue.
    let replay = |is_idempotent: bool| {
        let lab = Lab::new();
        let scenario = format!(
            "title = 't'\nduration = '60s'\nbrokers = 1\ncompare = 'kafka-4.4'\n\
             topic = [{{ name = 'a', replicas = [1] }}]\n\
             fault = [{{ name = 'pause', kind = 'pause', broker = 1, at = '9s', for = '30s' }}]\n\
             [[producer]]\nname = 'p'\nenable.idempotence = {is_idempotent}\n\
             request.timeout.ms = '5s'\ndelivery.timeout.ms = '10s'\n\
             arrivals = {{ kind = 'recorded', times = ['1s', '10s', '13s', '50s'] }}"
        );
        lab.write("s.toml", scenario);
        lab.run_line("isrlab replay s.toml --no-files --require outcome-in-time")
    };
    replay(true).code(0);
    replay(false)
        .code(3)
        .out_has("not promised without idempotence");
}
