//! Counterexamples of the replication model in the simulator: the saved scenario shows the same violation.

use crate::common::Lab;
use crate::counterexample::replay_all;

#[test]
#[ignore = "a large search: .ci/full searches"]
fn the_simulator_shows_the_violations_of_every_variant() {
    assert_eq!(replay_all("replication"), (15, vec![]));
}

#[test]
fn the_simulator_shows_the_violations_of_other_bounds() {
    for (options, count) in [
        ("--replicas 2", 7),
        ("--replicas 2 --symmetry", 7),
        ("--replicas 2 --crashes 1 --rule truncate-to-hw", 4),
        ("--max-leader-epoch 1 --max-version 1", 5),
    ] {
        assert_eq!(
            replay_all(&format!("replication {options}")),
            (count, vec![]),
            "{options}"
        );
    }
}

#[test]
#[ignore = "a large search: .ci/full searches"]
fn a_saved_counterexample_shows_nothing_under_a_fixed_version() {
    let lab = Lab::new();
    let asked = [
        "check",
        "replication",
        "--rule",
        "kip-279",
        "--property",
        "committed-is-forever",
    ];
    lab.run(&[&asked[..], &["--quiet", "--save", "lost.toml"]].concat())
        .code(1)
        .err_is("");
    lab.run(&["replay", "lost.toml", "--no-files"])
        .code(0)
        .out_has("KAFKA-7128");
    // A follower no longer joins the ISR before it has reached the start of the leader's epoch.
    lab.write(
        "lost.toml",
        lab.read("lost.toml")
            .replace("\"kafka-2.0\"", "\"kafka-2.0.1\""),
    );
    lab.run(&["replay", "lost.toml", "--no-files"])
        .code(1)
        .out_has("violates nothing");
}

#[test]
fn a_step_that_kafka_cannot_take_is_named() {
    let line =
        "check replication --rule kip-101 --replicas 2 --crashes 1 --property committed-is-forever";
    let args: Vec<&str> = line
        .split(' ')
        .chain(["--quiet", "--save", "lost.toml"])
        .collect();
    let lab = Lab::new();
    lab.run(&args)
        .code(1)
        .err_has("Kafka cannot take step 12: replica 2 asks replica 1 where to truncate");
    assert!(!lab.path("lost.toml").exists());
}
