//! Limits on metrics that are hard to measure, or that change while a run settles. The inputs are in `tests/defaults`.

use serde_json::Value;

use crate::common::{Lab, total};

/// Replays the first seed of a file, and returns the JSON output.
#[track_caller]
fn replay(lab: &Lab, file: &str, code: i32) -> Value {
    let line = format!("isrlab replay {file} --seed 1 --no-files --format json");
    lab.run_line(&line).code(code).json()
}

fn lab() -> Lab {
    Lab::with_files_of("cli/tests/defaults")
}

fn metric(results: &Value, name: &str) -> f64 {
    results["cells"][0]["metrics"][name]["max"]
        .as_f64()
        .unwrap()
}

#[test]
fn a_consumer_that_stays_with_an_isolated_leader_has_a_gap() {
    // The trace has no read from 19.9 s to 123.0 s.
    let gap_ms = metric(
        &replay(&lab(), "consumer-gap.toml", 1),
        "consumer_gap_ms_max",
    );
    assert!((103_000.0..103_200.0).contains(&gap_ms), "{gap_ms}");
}

#[test]
fn a_replica_that_leaves_after_the_load_breaks_its_limits() {
    let results = replay(&lab(), "open-limits.toml", 1);
    for name in ["no replica stays out", "recovers in 5 s"] {
        assert_eq!(total(&results, name)["outcome"], "failed");
    }
}

#[test]
fn an_election_after_the_load_is_an_event() {
    let results = replay(&lab(), "open-events.toml", 1);
    assert_eq!(
        total(&results, "the leader never changes")["outcome"],
        "failed"
    );
}

#[test]
fn an_elected_leader_does_not_expand_its_isr() {
    let results = replay(&lab(), "isr-expands.toml", 0);
    let counts = ["isr_shrinks", "isr_expands"].map(|name| metric(&results, name));
    assert_eq!(counts, [1.0, 0.0]);
}

#[test]
fn a_broker_that_may_still_come_back_leaves_its_limit_untested() {
    let lab = lab();
    let text = lab.read("open-events.toml").replace(
        r#"events = [{ change = "election", at = [] }]"#,
        r#"holds = "brokers_not_back == 0""#,
    );
    for (crash, code) in [
        ("at = '10s', restart.after = '5s'", 0),
        ("at = '59s', restart.after = '2s'", 3),
        ("at = '10s', restart.after = '1h'", 3),
    ] {
        let crash = format!("broker = 2, {crash}");
        lab.write("s.toml", text.replace(r#"broker = 1, at = "55s""#, &crash));
        replay(&lab, "s.toml", code);
    }
}

#[test]
fn a_crash_ends_a_pause() {
    let results = replay(&lab(), "probe.toml", 0);
    assert_eq!(
        total(&results, "the run is long enough")["outcome"],
        "passed"
    );
}

#[test]
fn timestamps_go_back_as_often_as_records_are_reordered() {
    let lab = Lab::with_files_of("cli/tests/results");
    let file = "reordering.toml --set log.message.timestamp.type=CreateTime";
    let results = replay(&lab, file, 0);
    let counts = ["records_reordered", "timestamp_records_back"].map(|name| metric(&results, name));
    assert_eq!(counts, [640.0; 2]);
}
