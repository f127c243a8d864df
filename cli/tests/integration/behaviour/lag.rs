//! Lags come from the logs, whoever fetches and however often the run is sampled.

use super::one_seed::{metrics, run, run_in};
use crate::cases;
use crate::cases::lab_with;
use crate::common::Lab;

fn metric(arguments: &str, name: &str) -> f64 {
    metrics(arguments)[name]["max"].as_f64().unwrap()
}

#[test]
fn the_lag_of_a_dead_follower_grows() {
    // It misses 20 records per second for 110 s.
    let lag = metric("dead-replica-lag.toml", "lag_messages_max");
    assert!((2_200.0..=2_201.0).contains(&lag), "{lag}");
    run("replay dead-replica-lag.toml --strict")
        .code(1)
        .out_has("lag = 501");
}

#[test]
fn the_lag_of_a_consumer_grows_while_it_is_cut_off() {
    // It misses 20 records per second from the cut to the end of the load.
    for (cut_at, missed) in [("10s", 200.0), ("0s", 400.0)] {
        let case = format!("cut-consumer.toml --duration 20s --set fault.f1.at={cut_at}");
        let lag = metric(&case, "consumer_lag_max");
        assert!((missed..=missed + 1.0).contains(&lag), "{lag}");
        run(&format!("replay {case} --strict")).code(1);
    }
}

#[test]
fn followers_do_not_lag_behind_a_leader_that_lost_its_log() {
    let lab = Lab::new();
    lab.run_line(
        "isrlab replay broker-killed --profile kafka-4.4 --set fault.killed.kind=disk-loss --set sample.every=1s --out o",
    );
    let rows = lab.rows("o/timeline.csv").into_iter();
    let complete: Vec<_> = rows
        .filter(|row| row["leo"] == "1500" && row["replica_leo"] == "1500")
        .collect();
    assert!(complete.len() > 10);
    assert_eq!(complete.iter().find(|row| row["lag_messages"] != "0"), None);
}

#[test]
fn a_share_group_reports_its_lag_while_the_producer_is_cut_off() {
    let cases = ["share-cut-alone.toml", "share-cut-bystander.toml"].map(metrics);
    assert_eq!(cases[0]["reported_lag_last"]["max"], 0.0);
    for name in ["reported_lag_last", "reported_lag_max", "share_backlog_max"] {
        assert_eq!(cases[0][name], cases[1][name], "{name}");
    }
}

#[test]
fn a_request_for_end_offsets_needs_only_the_link_of_its_mirror() {
    let highest = |cut| {
        let lab = lab_with("readers");
        lab.run_line(&format!(
            "isrlab replay readers.toml --set fault.cut.from={cut} --set fault.cut.for=25s --out o"
        ));
        let rows = lab.rows("o/formulas.csv");
        let row = rows.iter().find(|row| row["formula"] == "end-offsets");
        row.unwrap()["reported_lag_max"].parse::<f64>().unwrap()
    };
    // The mirror copies nothing in both cases. It only notices that if it reaches the source.
    assert!(highest("m.producer") > 400.0);
    assert!(highest("m.consumer") < 10.0);
}

#[test]
fn monotone_is_tested_under_a_steady_load() {
    run("replay mirror-under-load.toml")
        .code(0)
        .out_has("rose, as did the backlog")
        .out_has("not fail the run, because the property monotone is not promised after a restart");

    // This run ends before the crash.
    run("replay mirror-under-load.toml --duration 40s --require monotone --require rise-is-real")
        .code(3)
        .out_has("the fault \"f\" never happened")
        .out_lacks("monotone was")
        .out_has("never rose (monotone)");
}

#[test]
fn the_sampling_interval_changes_no_lag() {
    let [usual, others @ ..] = ["50ms", "7ms", "30s"]
        .map(|every| metrics(&format!("readers.toml --set sample.every={every}")));
    assert!(usual["mirror_backlog_max"]["max"].as_f64() >= Some(100.0));
    let all = usual.as_object().unwrap();
    for (name, value) in all.iter().filter(|(name, _)| *name != "events") {
        others
            .iter()
            .for_each(|other| assert_eq!(&other[name], value, "{name}"));
    }
}

#[test]
fn a_short_peak_of_a_backlog_counts() {
    // Each burst is read within milliseconds.
    let all = metrics("readers.toml --set producer.p.rate=0.05/s --set producer.p.records=100");
    for name in [
        "mirror_backlog_max",
        "share_backlog_max",
        "consumer_lag_max",
    ] {
        assert_eq!(all[name]["max"], 100.0, "{name}");
    }
}

#[test]
#[ignore = "slow: .ci/run"]
fn the_backlog_is_that_of_all_twelve_partitions() {
    let (lab, command) = (
        cases::lab(),
        "replay twelve-partitions.toml --strict --verbose",
    );
    cases::run_in(&lab, &format!("{command} --out run")).code(1);
    // Four members process at most 80 of 14,400 records per second, for 120 s.
    let summary = lab.rows("run/summary.csv").remove(0);
    let backlog: f64 = summary["share_backlog_last"].parse().unwrap();
    assert!(backlog >= 4_800.0, "{backlog}");
    assert!(
        !cases::run(&format!("{command} --set topic.src.partitions=1"))
            .out
            .contains("no progress")
    );
    assert!(lab.read("run/lag.svg").contains("reported lag of mm"));
    // The mirror's records have no wait, so after 60 s there is none.
    let rows = lab.rows("run/overview.csv").into_iter();
    let waits: Vec<_> = rows
        .filter_map(|row| row["produce_wait_mean_ms"].parse::<f64>().ok())
        .collect();
    assert!(
        waits.len() == 120 && waits.iter().all(|ms| (7.0..7.5).contains(ms)),
        "{waits:?}"
    );
}

#[test]
fn a_total_lag_has_no_value_if_it_omits_a_backlog() {
    let lab = Lab::new();
    let text =
        "title = 't'\nduration = '20s'\nbrokers = 2\ncompare = 'kafka-4.4'\nopen.ended = true
        topic = [{ name = 't', replicas = [[1], [2]] }]
        producer = [{ name = 'p', partition = 'round-robin', rate = '20/s' }]
        share-group = [{ name = 'g', start = '1s', share.auto.offset.reset = 'earliest' }]
        expect = [{ that = 'the lag is small', holds = 'reported_lag_last < 1000' }]
        [[fault]]\nname = 'f'\nkind = 'crash'\nbroker = 2";
    // A partition that the group has never read has no start offset.
    for (at, code) in [("500ms", 3), ("10s", 0)] {
        lab.write("s.toml", format!("{text}\nat = '{at}'"));
        run_in(&lab, "replay s.toml --strict --no-files").code(code);
    }
}

#[test]
fn the_backlog_of_a_consumer_includes_partitions_that_are_quiet_between_two_samples() {
    // Each partition gets a record every 3 s, and the backlog is sampled about every 0.5 s.
    let lab = Lab::new();
    lab.write(
        "quiet.toml",
        r#"
        title = "A consumer reads many quiet partitions"
        duration = "60s"
        brokers = 3
        compare = "kafka-4.4"
        topic = [{ name = "orders", partitions = 600, replication.factor = 3 }]
        producer = [{ name = "app", rate = "200/s", partition = "round-robin" }]
        consumer = [{ name = "reader", rate = "400/s" }]
        "#,
    );

    let replay = "isrlab replay quiet.toml --seed 1 --strict --no-files";
    lab.run_line(replay).code(0);
    lab.run_line(&format!("{replay} --set consumer.reader.rate=150/s"))
        .code(3)
        .out_has("falling behind");
}

#[test]
fn a_mirror_that_starts_at_the_end_has_no_backlog_before_its_first_fetch() {
    let lab = Lab::new();
    let scenario = r#"title = "A mirror starts at the end of a filled topic"
duration = "6s"
brokers = 1
compare = "kafka-4.4"
sample.every = "100ms"
topic = [
    { name = "events", replicas = [1], size = "100kB", record.bytes = 1000 },
    { name = "copy", replicas = [1] },
]
producer = [{ name = "app", topic = "events", arrivals = { kind = "recorded", times = ["4s"] } }]
expect = [{ that = "no backlog", at = "100ms", of = "mirror standby", holds = "backlog == 0" }]

[[mirror]]
name = "standby"
source = "events"
target = "copy"
source.latency = "300ms"
consumer.auto.offset.reset = "latest"
"#;
    lab.write("s.toml", scenario);
    lab.run_line("isrlab replay s.toml --no-files")
        .code(0)
        .out_has("✓ no backlog: backlog = 0");
}
