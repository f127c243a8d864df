//! Exit code 1: an expectation or a property was violated.

use crate::common::*;

const FAILS: &str = r#"
[[expect]]
that = "the follower is removed"
holds = "isr_shrinks == 7"
"#;

#[test]
fn an_expectation_that_fails_says_what_came_and_how_to_repeat_it() {
    let lab = Lab::new();
    lab.write("small.toml", format!("{SMALL}{FAILS}"));
    let got = lab.run(&[
        "replay",
        "small.toml",
        "--seed",
        "5",
        "--duration",
        "3001ms",
        "--no-files",
    ]);
    // In a run that is longer than the file says, a number that is too small stays so.
    let got = got
        .code(1)
        .err_is("")
        .out_has("✗ the follower is removed (small.toml:15)");
    let got = got.out_has("got isr_shrinks = 0 (expected: 7)");
    let command = "isrlab replay small.toml --set duration=3001ms --seed 5 --verbose";
    let got = got.out_has(&format!("{command}\n"));
    let again = lab.run_line(&format!("{command} --no-files")).code(1);
    assert!(
        unwrapped(&again.out).contains("got isr_shrinks = 0"),
        "{}\n{}",
        got.shown(),
        again.shown()
    );
}

#[test]
fn quiet_does_not_hide_what_is_wrong() {
    let lab = Lab::new();
    lab.write("small.toml", format!("{SMALL}{FAILS}"));
    lab.run(&["replay", "small.toml", "--quiet", "--no-files"])
        .code(1)
        .err_is("")
        .out_has("✗ the follower is removed (small.toml:15)");
}

#[test]
fn the_json_tells_of_an_expectation_that_fails() {
    let lab = Lab::new();
    lab.write("small.toml", format!("{SMALL}{FAILS}"));
    let json = lab
        .run(&["replay", "small.toml", "--format", "json", "--no-files"])
        .code(1)
        .err_is("")
        .json();
    assert_eq!(json["exit_code"], 1);
    let expectation = &total(&json, "the follower is removed")["check"];
    assert_eq!(expectation["status"], "violated");
    assert!(
        expectation["evidence"]
            .to_string()
            .contains("isr_shrinks = 0")
    );
    assert_eq!(expectation["place"], "small.toml:15");
}

#[test]
fn a_violation_shows_its_time_its_cause_and_the_command_that_repeats_it() {
    let lab = Lab::new();
    lab.write("kafka-13141.toml", KAFKA_13141);
    let got = lab
        .run(&["replay", "kafka-13141.toml", "--seed", "3", "--no-files"])
        .code(1);
    let evidence = "orders-0, found at 4.21 s";
    let cause = "why KAFKA-13141.";
    let got = got.out_has(evidence).out_has(cause);
    let line = "isrlab replay kafka-13141.toml --profile kafka-3.9-zk --seed 3";
    got.out_has(line)
        .out_has("✗ two replicas had different committed records (no-divergence)");
    lab.run_line(&format!("{line} --no-files"))
        .code(1)
        .out_has(evidence)
        .out_has(cause);
}

#[test]
fn the_files_of_a_broken_run_are_whole_and_say_so() {
    let lab = Lab::new();
    lab.write("kafka-13141.toml", KAFKA_13141);
    lab.run(&[
        "replay",
        "kafka-13141.toml",
        "--profile",
        "kafka-3.9-zk",
        "--out",
        "out",
    ])
    .code(1);
    for name in lab
        .names("out")
        .iter()
        .filter(|name| name.ends_with(".csv"))
    {
        is_whole_csv(name, &lab.bytes(&format!("out/{name}")));
    }
    assert_eq!(lab.json("out/manifest.json")["exit_code"], 1);
}

#[test]
fn the_json_has_the_violation() {
    let lab = Lab::new();
    lab.write("kafka-13141.toml", KAFKA_13141);
    let json = lab
        .run(&[
            "replay",
            "kafka-13141.toml",
            "--format",
            "json",
            "--no-files",
        ])
        .code(1)
        .json();
    let check = &total(&json, "no-divergence")["check"];
    assert_eq!(
        [&check["status"], &check["cause"]],
        ["violated", "KAFKA-13141"]
    );
    assert_eq!(check["violation"]["at_ns"], 4_211_000_000_u64);
    assert_eq!(json["runs_finished"], 2);
}
