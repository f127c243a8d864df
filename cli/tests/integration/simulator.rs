//! Runs that were once simulated wrongly.

use std::path::Path;

use crate::common::Lab;

/// The guard replays these files, and requires exit code 0.
#[test]
fn every_case_can_be_traced() {
    let lab = Lab::new();
    for file in Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("tests/simulator")
        .read_dir()
        .unwrap()
    {
        let path = file.unwrap().path();
        let path = path.to_str().unwrap();
        let profile = std::fs::read_to_string(path)
            .unwrap()
            .contains("compare = [")
            .then_some("kafka-3.9");
        let options = profile
            .into_iter()
            .flat_map(|profile| ["--profile", profile]);
        let trace = lab.run(
            &["trace", path, "--to", "3s"]
                .into_iter()
                .chain(options)
                .collect::<Vec<_>>(),
        );
        trace.code(0);
    }
}

#[test]
fn a_longer_request_timeout_lets_a_slow_fetch_finish() {
    let file = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/tests/simulator/fetch-times-out.toml"
    );
    let run = |timeout| Lab::new().run(&["replay", file, "--no-files", "--set", timeout]);
    run("request.timeout.ms=39s")
        .code(0)
        .out_has("1 expectation and");
    run("request.timeout.ms=41s")
        .code(1)
        .out_has("✗ The expectation");
}

/// Otherwise the case would pass even if the copy never reached the check of its sequence number.
#[test]
fn the_late_copy_is_appended_without_idempotence() {
    let lab = Lab::new();
    let case = include_str!("../simulator/late-copy-of-old-epoch.toml")
        .replace("idempotence = true", "idempotence = false")
        .replace("records_appended == 12", "records_appended == 13");
    lab.write("s.toml", case);
    lab.run_line("isrlab replay s.toml --no-files")
        .code(0)
        .out_has("2 expectations and");
}

/// The leader is cut off, so many requests are on the way at the same time.
#[test]
fn requests_without_responses_are_counted_and_told_apart() {
    let lab = Lab::new();
    let cut = "[[fault]]\nname = 'cut'\nkind = 'partition'\nfrom = 1\nat = '10s'\nfor = '1h'";
    let cluster =
        "title = 't'\nduration = '20s'\nbrokers = 2\n[[topic]]\nname = 't'\nreplicas = [1, 2]";
    lab.write(
        "s.toml",
        format!("{cluster}\n[[producer]]\nname = 'p'\nacks = 0\nrate = '10/s'\n{cut}"),
    );
    lab.run_line("isrlab replay s.toml --no-files --profile kafka-3.9")
        .out_has("no outcome at the end: 101 of 201");
    let trace = lab.run_line("isrlab trace s.toml --profile kafka-3.9 --from 15s --kind Produce");
    trace
        .out_has("first_record=150 ")
        .out_has("first_record=151 ");
}

#[test]
fn lag_and_membership_are_right_around_an_unclean_election() {
    let lab = Lab::new();
    let scenario = r#"
        title = "The follower misses 25 s of records, and is elected"
        duration = "90s"
        compare = "kafka-3.9"
        brokers = 2
        sample.every = "1s"
        settings = { "unclean.leader.election.enable" = true, "replica.lag.time.max.ms" = "10s" }
        topic = [{ name = "t", replicas = [1, 2] }]
        producer = [{ name = "p", rate = "10/s", acks = "1" }]
        fault = [
            { name = "cut", kind = "partition", from = 1, to = [2], at = "10s", for = "30s" },
            { name = "dies", kind = "crash", broker = 1, at = "35s", restart.after = "25s" },
        ]
    "#;
    lab.write("s.toml", scenario);
    lab.run_line("isrlab replay s.toml --out o").code(0);
    let rows = |file| -> Vec<std::collections::HashMap<String, String>> {
        let reader = csv::Reader::from_path(lab.path(file)).unwrap();
        reader.into_deserialize().map(Result::unwrap).collect()
    };
    let (summary, timeline) = (rows("o/summary.csv").remove(0), rows("o/timeline.csv"));
    assert_eq!(
        [&summary["isr_stayed_out"], &summary["records_lost"]],
        ["0", "250"]
    );
    assert!(summary.contains_key("lag_messages_max"));
    // Each second has a row for both replicas.
    assert_eq!(timeline[2 * 36 + 1]["lag_ms"], "");
    // The old leader lacks the 15 s of records since its crash.
    assert_eq!(timeline[2 * 50]["lag_messages"], "150");
    lab.run_line("isrlab trace s.toml --kind Metadata").code(0);
    lab.run_line("isrlab sweep s.toml --no-files --vary unclean.leader.election.enable=true,false")
        .out_has("pass with loss");
}
