//! The spans of a wait, in JSON and in `waits.csv`. `cli/tests/results/why.txt` has their wording.

use serde_json::{Value, json};
use snapbox::{Data, assert_data_eq};

use crate::common::{Lab, root, total, unwrapped};

fn lab() -> Lab {
    Lab::with_files_of("scenarios/tests/why")
}

/// Returns the results of seed 1 of a case that fails.
fn results(case: &str) -> Value {
    let line = format!("isrlab replay {case}.toml --seed 1 --no-files --format json");
    lab().run_line(&line).code(1).json()
}

/// Returns the first failed check of a case.
fn failed(case: &str) -> Value {
    let results = results(case);
    let mut totals = results["checks"].as_array().unwrap().iter();
    totals.find(|total| total["outcome"] == "failed").unwrap()["check"].clone()
}

fn seconds(nanos: &Value) -> f64 {
    nanos.as_f64().unwrap() / 1e9
}

/// Returns the cause, the fault, the end and the timer of a span, as far as it has them.
fn words(span: &Value) -> String {
    let blocker = &span["blocker"];
    let parts = [
        &blocker["cause"]["kind"],
        &blocker["fault"],
        &span["end"]["kind"],
        &span["timer"]["setting"],
    ];
    parts.map(|part| part.as_str().unwrap_or("-")).join(" ")
}

/// The times come from `isrlab trace`, and may be 20 ms off.
#[track_caller]
fn assert_spans(wait: &Value, subject: [&str; 2], from: f64, wanted: &[(f64, &str)]) {
    let spans = wait["spans"].as_array().unwrap();
    assert_eq!([&wait["clients"][0], &wait["partition"]], subject);
    assert!((seconds(&wait["from_ns"]) - from).abs() < 0.02, "{wait}");
    assert_eq!(spans.len(), wanted.len(), "{wait}");
    for (span, &(until, wanted)) in spans.iter().zip(wanted) {
        assert_eq!(words(span), wanted);
        assert!((seconds(&span["until_ns"]) - until).abs() < 0.02, "{span}");
    }
}

/// Returns the span with the largest share of a wait.
fn longest_span(wait: &Value) -> &Value {
    let length =
        |span: &&Value| span["until_ns"].as_u64().unwrap() - span["from_ns"].as_u64().unwrap();
    wait["spans"]
        .as_array()
        .unwrap()
        .iter()
        .max_by_key(length)
        .unwrap()
}

#[test]
fn a_producer_that_is_cut_off_blames_no_leader() {
    let wait = &failed("producer-cut-off")["wait"];
    let spans = [
        (30.0, "cut zone fault-ended -"),
        (36.943, "retransmission zone retransmitted -"),
        (37.347, "retransmission zone retransmitted -"),
    ];
    assert_spans(wait, ["app", "orders-0"], 10.058, &spans);
    assert_eq!(wait["spans"][2]["blocker"]["follower"], 2);
}

#[test]
fn an_earlier_fault_is_not_blamed() {
    let spans = [
        (31.099, "cut second fenced broker.session.timeout.ms"),
        (45.005, "old-leader second response -"),
        (45.107, "client-timer - timeout retry.backoff.ms"),
    ];
    assert_spans(
        &failed("earlier-fault")["wait"],
        ["app", "orders-0"],
        22.058,
        &spans,
    );
}

#[test]
fn a_slow_disk_of_the_leader_blames_no_follower() {
    let wait = &failed("slow-disk")["wait"];
    assert_spans(
        wait,
        ["app", "orders-0"],
        26.358,
        &[(29.897, "slow-disk disk progress -")],
    );
    assert_eq!(wait["spans"][0]["blocker"]["follower"], Value::Null);
}

#[test]
fn the_timer_of_most_of_a_wait_is_tried() {
    let check = failed("session-timeout");
    let spans = [
        (28.428, "stopped crash fenced broker.session.timeout.ms"),
        (28.623, "old-leader crash metadata -"),
    ];
    assert_spans(&check["wait"], ["pay", "payments-0"], 10.061, &spans);
    assert!((seconds(&check["wait"]["spans"][0]["timer"]["since_ns"]) - 9.933).abs() < 0.02);

    let tried =
        |check: &Value| check["explanation"]["holds_with"][0]["change"]["setting"]["key"].clone();
    assert_eq!(tried(&check), "broker.session.timeout.ms");
    assert_eq!(tried(&failed("clones")), "producer.app.request.timeout.ms");
}

#[test]
fn a_limit_explains_its_own_topic() {
    let spans = [
        (18.724, "paused gc fenced broker.session.timeout.ms"),
        (40.166, "old-leader gc timeout request.timeout.ms"),
    ];
    assert_spans(
        &failed("two-topics")["wait"],
        ["pay", "payments-0"],
        10.061,
        &spans,
    );

    let wait = &failed("other-subject")["wait"];
    assert_eq!(wait["partition"], "orders-1");
    assert_eq!(
        words(longest_span(wait)),
        "stopped crash fenced zookeeper.session.timeout.ms"
    );
}

#[test]
fn a_consumer_has_its_own_wait_and_timer() {
    let wait = &failed("consumer")["wait"];
    let spans = [
        (18.714, "stopped power fenced broker.session.timeout.ms"),
        (39.968, "old-leader power timeout request.timeout.ms"),
    ];
    assert_spans(wait, ["billing", "orders-0"], 9.965, &spans);
    assert_eq!(wait["spans"][1]["timer"]["client"], "consumer.billing");
}

#[test]
fn an_expression_explains_only_the_wait_that_gave_its_value() {
    let results = results("expression");
    for name in ["max", "flip", "and"] {
        assert_eq!(
            total(&results, name)["check"]["wait"]["kind"],
            "consumer",
            "{name}"
        );
    }
    assert_eq!(total(&results, "diff")["check"]["wait"], Value::Null);
}

#[test]
fn a_wait_without_an_end_is_open_and_has_no_last_timer() {
    let results = results("never-ends");
    for name in ["o", "s", "r"] {
        let wait = &total(&results, name)["check"]["wait"];
        let last = wait["spans"].as_array().unwrap().last().unwrap();
        assert_eq!(
            [&wait["is_open"], &last["timer"]],
            [&json!(true), &Value::Null],
            "{name}"
        );
    }
}

#[test]
fn an_acknowledged_record_waits_only_for_its_commit() {
    let wait = &failed("early-acknowledgement")["wait"];
    let mut spans = wait["spans"].as_array().unwrap().iter();
    assert!(spans.all(|span| span["blocker"]["fault"] != "cl"), "{wait}");
    assert_eq!(longest_span(wait)["blocker"]["fault"], "net");

    let wait = &failed("stale-leader")["wait"];
    assert_eq!(
        longest_span(wait)["blocker"]["cause"],
        json!({ "kind": "stale-leader", "old": 1, "leader": 2 })
    );
}

#[test]
fn a_recovery_names_a_missing_controller_and_no_lifted_throttle() {
    let wait = &failed("restart-without-controller")["wait"];
    let no_remedy = json!({ "kind": "no-controller", "fault": "failover" });
    assert_eq!(longest_span(wait)["blocker"]["no_remedy"], no_remedy);

    let wait = &failed("lifted-throttle")["wait"];
    assert!(
        seconds(&wait["from_ns"]) > 60.0 && !wait.to_string().contains("throttled"),
        "{wait}"
    );
}

#[test]
fn the_duplicates_of_a_mirror_name_only_its_own_restart() {
    for case in ["no-cause", "two-mirrors"] {
        assert_eq!(failed(case)["restarted_by"], json!(["oom"]));
    }
}

#[test]
fn the_worst_fault_of_a_limit_has_its_wait() {
    let line = "isrlab worst session-timeout.toml --set fuzz.kinds=crash --no-files --format json";
    let results = lab().run_line(line).code(1).json();
    let check = &total(&results, "payments are blocked for at most 10 s")["check"];
    let length = seconds(&check["wait"]["until_ns"]) - seconds(&check["wait"]["from_ns"]);
    assert!(
        (length - check["measurement"]["value"].as_f64().unwrap()).abs() < 1e-6,
        "{check}"
    );
    assert!(!check["wait"]["spans"].as_array().unwrap().is_empty());
}

/// Each row has the arguments of a replay, and parts of the longest span of its first wait in `waits.csv`.
#[test]
fn the_longest_span_has_the_cause_of_the_outage() {
    let (why, causes) = (lab(), Lab::with_files_of("scenarios/tests/causes"));
    #[rustfmt::skip]
    let cases = [
        (&why, "wrong-reason.toml", ["refused", "", "OUT_OF_ORDER_SEQUENCE_NUMBER (Kafka bug KAFKA-14359)"]),
        (&causes, "zone-with-producer.toml", ["cut", "", "app in rack a"]),
        (&causes, "too-large.toml", ["refused", "", "KAFKA-8350"]),
        (&causes, "throttled-member.toml --seed 6", ["throttled", "", "throttle of broker 4"]),
        (&causes, "stale-zk-version.toml", ["cut", "isr-change-refused", "KAFKA-2729"]),
        (&causes, "pause-and-preferred-election.toml", ["paused", "", "the leader, broker 1"]),
        (&causes, "two-voters-killed.toml", ["stopped", "no-majority", "the leader, broker 3"]),
        (&causes, "old-controller --profile kafka-4.4", ["below-min-isr", "old-controller", "broker 4"]),
        (&causes, "replaced-zookeeper-controller.toml", ["below-min-isr", "isr-change-unanswered", "broker 2"]),
    ];

    for (lab, arguments, [cause, no_remedy, part]) in cases {
        lab.run_line(&format!(
            "isrlab replay {arguments} --seeds 1 --out o --force"
        ));
        let rows = lab.rows("o/waits.csv");
        let time = |text: &str| text.parse::<f64>().unwrap() as u64;
        let first = rows.iter().filter(|row| row["wait"] == "1");
        let row = first
            .max_by_key(|row| time(&row["until_ms"]) - time(&row["from_ms"]))
            .unwrap();
        assert_eq!(
            [&row["cause"], &row["no_remedy"]],
            [cause, no_remedy],
            "{arguments}"
        );
        assert!(row["description"].contains(part), "{row:?}");
    }
}

#[test]
fn a_record_is_too_large_only_once_it_exists() {
    let lab = lab();
    lab.run_line("isrlab replay later-large-record.toml --seed 1 --out o");
    let rows = lab.rows("o/waits.csv");
    assert!(rows.iter().any(|row| row["cause"] == "delayed"));
    let large = rows.iter().filter(|row| row["cause"] == "too-large");
    let first = large
        .map(|row| row["from_ms"].parse::<f64>().unwrap())
        .reduce(f64::min);
    assert!(first.is_some_and(|ms| ms >= 55_000.0), "{first:?}");
}

#[test]
fn the_spans_have_the_stored_words() {
    let lab = lab();
    let cases = [
        "producer-cut-off.toml",
        "earlier-fault.toml",
        "slow-disk.toml",
        "session-timeout.toml",
        "two-topics.toml",
        "consumer.toml",
        "wrong-reason.toml",
        "no-cause.toml",
        "stale-leader.toml",
        "never-ends.toml",
        "tried-untested.toml",
        "tried-two-settings.toml --verbose",
    ];
    let outputs = cases.map(|case| {
        let line = format!("isrlab replay {case} --seed 1 --no-files");
        format!("$ {line}\n{}", lab.run_line(&line).out)
    });
    let stored = Data::read_from(&root().join("cli/tests/results/why.txt"), None);
    assert_data_eq!(outputs.join("\n"), stored.raw());
}

/// Replays a scenario with `--verbose`, and returns the unwrapped output.
fn replay(args: &str) -> String {
    let lab = Lab::with_files_of("scenarios/tests/causes");
    unwrapped(
        &lab.run_line(&format!("isrlab replay {args} --verbose --no-files"))
            .out,
    )
}

#[test]
fn rare_heartbeats_get_running_brokers_fenced() {
    let out = replay("slow-heartbeat.toml");
    let settings =
        "broker.heartbeat.interval.ms (10 s) is not below broker.session.timeout.ms (9 s)";
    assert!(
        out.contains("Running brokers were fenced") && out.contains(settings),
        "{out}"
    );
}

#[test]
fn ignored_sequence_errors_are_named_even_if_nothing_fails() {
    for (options, is_named) in [
        ("", true),
        ("--set fixed=expired-first-attempt", false),
        ("--set producer.client.version=3.5", false),
    ] {
        let out = replay(&format!("zone-with-producer.toml {options}"));
        assert!(out.contains("121.50 s"), "{out}");
        assert_eq!(
            out.contains("(Kafka bug expired-first-attempt)"),
            is_named,
            "{out}"
        );
    }
}

#[test]
fn the_limit_on_record_locks_is_the_reason_only_if_members_wait_for_it() {
    let limit =
        "at the limit of 2,000 record locks in jobs-0 (group.share.partition.max.record.locks)";
    let out = replay("lock-limit.toml");
    assert!(
        out.contains(limit) && out.contains("records (max.poll.records)"),
        "{out}"
    );

    // The group keeps up, or is behind because its only member is too slow.
    for setting in ["max.poll.records=40", "members=1"] {
        let out = replay(&format!(
            "lock-limit.toml --set share-group.workers.{setting}"
        ));
        assert!(
            out.contains("jobs-0") && !out.contains("record locks in"),
            "{out}"
        );
    }
}

#[test]
fn a_follower_with_scripted_fetches_is_blamed_on_no_timer() {
    let lab = Lab::new();
    lab.write("eager.toml", "leaves = 'lag > 0'");
    lab.run_line(
        "isrlab check isr --rule eager.toml --followers 1 --property stays-in-isr --save run.toml",
    )
    .code(1);
    lab.run_line("isrlab replay run.toml --out o").code(1);
    let spans = lab.rows("o/waits.csv");
    assert!(!spans.is_empty());
    for span in spans {
        assert_eq!(span["cause"], "scripted-fetches");
    }
}
