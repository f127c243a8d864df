//! `isrlab reproduce` on real Kafka, in a folder outside the repository. Run one test at a time, on an idle machine.

use std::path::Path;
use std::process::Command;

use serde_json::Value;

use crate::common::{Got, Lab, total};

const VALIDATION: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../kafka/validation");

/// Runs a scenario of the library, or a file of the harness. A run without a verdict is repeated once.
fn reproduce(lab: &Lab, scenario: &str, kafka: &str) -> Got {
    if scenario.ends_with(".toml") {
        let file = format!("{VALIDATION}/scenarios/{scenario}");
        std::fs::copy(file, lab.path(scenario)).unwrap();
    }
    let line = format!("reproduce {scenario} --out out --force --format json --kafka");
    let run = || {
        let got = lab.run(&Vec::from_iter(line.split(' ').chain([kafka])));
        let results: Value = serde_json::from_str(&got.out).unwrap_or_default();
        let (code, verdict) = (got.code, &results["verdict"]);
        println!("{scenario} on {kafka}: exit code {code}, {verdict}");
        if results.is_null() {
            println!("{}", got.err);
        }
        got
    };
    let first = run();
    if first.code == 3 { run() } else { first }
}

/// Runs all scenarios, even if one fails.
fn assert_violates(property: &str, scenarios: &[&str]) {
    let missed = Vec::from_iter(scenarios.iter().filter(|scenario| {
        let got = reproduce(&Lab::new(), scenario, "4.4.0");
        got.code != 1 || total(&got.json(), property)["check"]["status"] != "violated"
    }));
    assert!(missed.is_empty(), "not reproduced: {missed:?}");
}

/// Checks the rows that the scenario is about. Others, such as the longest wait, depend on the machine.
fn assert_agrees(lab: &Lab, scenario: &str, kafka: &str, prefix: &str) {
    let results = reproduce(lab, scenario, kafka).code(0).json();
    let is_wanted = |row: &&Value| row["name"].as_str().unwrap().starts_with(prefix);
    let rows = results["comparison"].as_array().unwrap();
    let rows = Vec::from_iter(rows.iter().filter(is_wanted));
    assert!(
        rows.iter().any(|row| row["is_trivial"] == false),
        "{rows:?}"
    );
    assert!(rows.iter().all(|row| row["agrees"] == true), "{rows:#?}");
}

#[test]
#[ignore = "needs Java and Maven: .ci/full brokers"]
fn findings_lose_acknowledged_records() {
    let scenarios = [
        "removed-replica-elected",
        "forgotten-proposal",
        "stale-fetch-offset",
        "stale-min-isr",
        "reassigned-below-min-isr",
        "min-isr-of-partition-0.toml",
        "reassigned-to-lost-disk.toml",
    ];
    assert_violates("committed-is-kept", &scenarios);
}

#[test]
#[ignore = "needs Java and Maven: .ci/full brokers"]
fn findings_prevent_recovery() {
    assert_violates("recovers", &["cleared-elr", "stuck-reassignment"]);
}

#[test]
#[ignore = "needs Java and Maven: .ci/full brokers"]
fn findings_duplicate_records() {
    let scenarios = ["renumbered-duplicates", "rebootstrap-duplicates"];
    assert_violates("no-duplicates", &scenarios);
}

#[test]
#[ignore = "needs Java and Maven: .ci/full brokers"]
fn followers_flap_only_before_the_fix_of_kafka_4485() {
    let [old, new] = ["0.10.1.1", "0.10.2.2"].map(|kafka| {
        let got = reproduce(&Lab::new(), "kafka-4485-scaled", kafka).code(0);
        got.json()["cells"][0]["metrics"]["isr_shrinks"]["max"].as_f64()
    });
    assert!(old >= Some(3.0) && new == Some(0.0), "{old:?}, {new:?}");
}

#[test]
#[ignore = "needs Java, Maven and network namespaces: .ci/full brokers"]
fn mirrors_timestamps_and_limited_cards_are_predicted() {
    for (scenario, kafka, prefix) in [
        ("mirror-restarts.toml", "4.3.2", "mirror_"),
        ("timestamps.toml", "4.4.0", "timestamp_"),
        ("reassignment-limited.toml", "4.4.0", "isr_expand"),
    ] {
        assert_agrees(&Lab::new(), scenario, kafka, prefix);
    }
}

#[test]
#[ignore = "needs Java and Maven: .ci/full brokers"]
fn the_jars_of_a_run_serve_as_a_folder_and_show_the_controller_bugs() {
    let lab = Lab::new();
    assert_agrees(&lab, "share-locks.toml", "4.4.0", "share_");
    std::fs::create_dir(lab.path("jars")).unwrap();
    for line in lab.read("out/jars.sha256").lines() {
        let jar = Path::new(line.split_once("  ").unwrap().1);
        std::fs::copy(jar, lab.path("jars").join(jar.file_name().unwrap())).unwrap();
    }
    assert_agrees(&lab, "healthy.toml", "jars", "records_");

    let run = |program: &str, args: &[&str]| {
        let mut command = Command::new(program);
        command.current_dir(lab.path("")).args(["-cp", ".:jars/*"]);
        Got::of(args.join(" "), command.args(args).output().unwrap())
    };
    let source = format!("{VALIDATION}/findings/ControllerBugs.java");
    run("javac", &["-d", ".", &source]).code(0);
    for bug in [
        "removed-replica-elected",
        "reassigned-below-min-isr",
        "stuck-reassignment",
        "deleted-replica",
        "cleared-elr",
    ] {
        let class = "org.apache.kafka.controller.ControllerBugs";
        run("java", &[class, bug]).code(1).out_has("BUG: ");
    }
}
