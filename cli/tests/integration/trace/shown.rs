//! The content of a trace.

use snapbox::{assert_data_eq, file};

use super::lines;
use crate::common::Lab;

/// The first removal of the library's `kafka-4485-stall` under the old rule, and the return.
const REMOVAL: [&str; 8] = [
    "trace",
    "kafka-4485-stall",
    "--profile",
    "pre-4485",
    "--from",
    "19.99s",
    "--to",
    "20.031s",
];

#[test]
fn the_removal_of_kafka_4485_as_text() {
    let got = Lab::new().run(&REMOVAL).code(0).err_is("");
    assert_data_eq!(&got.out, file!["golden/kafka-4485-stall.txt"].raw());
    let shrink = got
        .out
        .lines()
        .find(|line| line.contains(" isr-shrink "))
        .expect("the removal");
    assert!(shrink.trim_start().starts_with("20.000000000 "), "{shrink}");
    assert!(
        shrink.contains("since_caught_up_ms=19999] old_isr=[1,2,3] new_isr=[1,3]"),
        "{shrink}"
    );
}

#[test]
fn json_lines_have_typed_fields() {
    let lab = Lab::new();
    let args: Vec<&str> = REMOVAL
        .iter()
        .copied()
        .chain(["--format", "jsonl"])
        .collect();
    let got = lab.run(&args).code(0);
    let lines: Vec<serde_json::Value> = got
        .out
        .lines()
        .map(|line| serde_json::from_str(line).unwrap())
        .collect();
    let expand = lines
        .iter()
        .find(|line| line["kind"] == "isr-expand")
        .expect("the return");
    assert_eq!(expand["time_ms"], 20030.0);
    assert_eq!(expand["new_isr"], serde_json::json!([1, 2, 3]));
}

#[test]
fn a_note_names_the_profile_if_none_was_given() {
    let lab = Lab::new();
    let window = ["trace", "kafka-4485-stall", "--from", "20s", "--to", "20s"];
    lab.run(&window)
        .code(0)
        .err_has("note: this is the run under pre-4485; use --profile for another: ");
    let with = |option: &'static str, name: &'static str| {
        let args: Vec<&str> = window.iter().copied().chain([option, name]).collect();
        lab.run(&args).code(0).err_is("")
    };
    let old =
        with("--profile", "kafka-0.10.1").out_has("kafka-4485-stall under kafka-0.10.1, seed 1");
    assert!(old.out.contains(" isr-shrink "));
    assert!(!with("--profile", "post-4485").out.contains(" isr-shrink "));
}

#[test]
fn settings_seed_and_duration_are_taken() {
    let lab = Lab::new();
    let args = [
        "trace",
        "kafka-4485-stall",
        "--set",
        "replica.lag.time.max.ms=5s",
        "--seed",
        "9",
        "--duration",
        "12s",
    ];
    let args: Vec<&str> = args.into_iter().chain(["--around", "isr-shrink"]).collect();
    lab.run(&args)
        .code(0)
        .err_has("isr-shrink is at 10.000 s")
        .out_has("seed 9: from 9.950 s to 10.050 s");
}

#[test]
fn more_than_twelve_actors_are_named() {
    let lab = Lab::new();
    let text = crate::common::SMALL.replace("brokers = 2", "brokers = 13");
    lab.write("wide.toml", text);
    let got = lab.run(&["trace", "wide.toml", "--to", "100ms"]).code(0);
    got.out_has("b2 ─▶ b1");
}

#[test]
fn without_a_window_only_changes_are_shown() {
    let got = Lab::new().run_line("isrlab trace kafka-4485-stall").code(0);
    assert_eq!(got.out.matches(" isr-shrink ").count(), 6);
    assert!(!got.out.contains("Fetch"));
}

#[test]
fn the_messages_of_the_controller_are_shown_with_names() {
    let got = Lab::new()
        .run_line("isrlab trace forgotten-proposal --from 0s")
        .code(0)
        .out_has(" AlterPartition ")
        .out_has(" AlterPartitionResponse ")
        .out_has(" MetadataUpdate ")
        .out_has("brokers=[offset=")
        .out_has("reason=waits-for-follower follower=3")
        .out_has("proposals=[partition=orders-0 ");
    assert!(!got.out.contains("slot") && !got.out.contains("_index"));
}

#[test]
fn share_steps_name_the_member_and_its_offsets() {
    let found = lines(
        &Lab::new(),
        "share-lag-failed-writes --kind share-fetch --kind share-acknowledge",
    );
    assert!(
        found
            .iter()
            .any(|line| line["kind"] == "share-fetch" && line["member"] == 3)
    );
    assert!(
        found
            .iter()
            .any(|line| line["member"] == 2 && line["offsets"] == serde_json::json!([1, 1]))
    );
}

#[test]
fn every_line_has_a_kind_and_time_never_goes_back() {
    for name in [
        "forgotten-proposal",
        "share-lag-failed-writes",
        "timestamps-failover",
    ] {
        let mut found = lines(&Lab::new(), &format!("{name} --to 2s"));
        found.retain(|line| line["kind"] != "violation");
        assert!(found.is_sorted_by_key(|line| line["time_ms"].as_f64().unwrap()));
        for line in found {
            let kind = line["kind"].as_str().unwrap();
            assert!(
                kind.chars()
                    .all(|character| character.is_ascii_alphabetic() || character == '-'),
                "{line}"
            );
        }
    }
}

#[test]
fn a_message_to_a_paused_broker_is_deferred() {
    let found = lines(
        &Lab::new(),
        "follower-pause --around broker-paused --window 1s",
    );
    assert!(found.iter().any(|line| line["deferred"] == true));
}

#[test]
fn only_a_replica_with_records_is_deleted() {
    let lab = Lab::new();
    lab.write(
        "case.toml",
        include_str!("../../../../scenarios/tests/cases/verdicts/removed-replica-is-elected.toml"),
    );
    let mut found = lines(&lab, "case.toml --kind log-deleted");
    found.retain(|line| line["reason"] == "reassignment");
    assert!(matches!(found.len(), 1..=2), "{found:?}");
    // The first reassignment starts at 30 s.
    assert!(found[0]["time_ms"].as_f64() >= Some(30_000.0));
}

#[test]
fn messages_that_bypass_the_network_are_shown() {
    let lab = Lab::new();
    for args in [
        "evicted-batches --kind Closed --from 40s --to 40.005s",
        "stale-fetch-offset --kind MetadataUpdate --from 11s --to 11s",
    ] {
        let found = lines(&lab, args);
        assert_eq!(found[0]["arrived"], false, "{args}");
        assert_eq!(found[1]["arrived"], true, "{args}");
        assert_eq!(found[0]["time_ms"], found[1]["time_ms"], "{args}");
    }
}
