//! `isrlab reproduce` on real Kafka, in a folder outside the repository. Run one test at a time, on an idle machine.

use std::path::Path;
use std::process::Command;

use serde_json::Value;

use crate::common::{Got, Lab, total};

const VALIDATION: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../kafka/validation");

/// Runs a scenario of the library, or a file of the harness. A run without a verdict is repeated once.
/// `kafka` is the build, and any further options.
fn reproduce(lab: &Lab, scenario: &str, kafka: &str) -> Got {
    if scenario.ends_with(".toml") && !lab.path(scenario).exists() {
        let file = format!("{VALIDATION}/scenarios/{scenario}");
        std::fs::copy(file, lab.path(scenario)).unwrap();
    }
    let line = format!("reproduce {scenario} --out out --force --format json --kafka {kafka}");
    let run = || {
        let got = lab.run(&line.split(' ').collect::<Vec<_>>());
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
    let missed: Vec<_> = scenarios
        .iter()
        .filter(|scenario| {
            let got = reproduce(&Lab::new(), scenario, "4.4.0");
            got.code != 1 || total(&got.json(), property)["check"]["status"] != "violated"
        })
        .collect();
    assert!(missed.is_empty(), "not reproduced: {missed:?}");
}

/// Checks the rows that the scenario is about. Others, such as the longest wait, depend on the machine.
fn assert_agrees(lab: &Lab, scenario: &str, kafka: &str, prefix: &str) {
    let results = reproduce(lab, scenario, kafka).code(0).json();
    let is_wanted = |row: &&Value| row["name"].as_str().unwrap().starts_with(prefix);
    let rows = results["comparison"].as_array().unwrap();
    let rows: Vec<_> = rows.iter().filter(is_wanted).collect();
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
    assert_violates(
        "recovers",
        &[
            "cleared-elr",
            "stuck-reassignment",
            "expired-first-attempt",
            "new-disk-not-elected",
        ],
    );
}

#[test]
#[ignore = "needs Java and Maven: .ci/full brokers"]
fn a_finding_makes_the_controller_resign() {
    assert_violates("no-controller-fault", &["removed-last-leader"]);
}

/// The three tests above run the same scenarios without the fixes.
#[test]
#[ignore = "needs Java and Maven: .ci/full brokers"]
fn fixes_remove_their_bugs_from_the_brokers_and_the_prediction() {
    let mut remaining = vec![
        ("removed-replica-elected", "committed-is-kept"),
        ("forgotten-proposal", "committed-is-kept"),
        ("stale-fetch-offset", "committed-is-kept"),
        ("stale-min-isr", "committed-is-kept"),
        ("reassigned-below-min-isr", "committed-is-kept"),
        ("stuck-reassignment", "recovers"),
        ("removed-last-leader", "no-controller-fault"),
        ("expired-first-attempt", "recovers"),
    ];
    let is_fixed = |bug: &str, property: &str| {
        let got = reproduce(&Lab::new(), bug, &format!("4.4.0 --fixed {bug}"));
        if got.code != 0 {
            return false;
        }
        let results = got.json();
        total(&results, property)["check"]["status"] == "held"
            && results["comparison"]
                .as_array()
                .unwrap()
                .iter()
                .any(|row| row["name"] == "violated" && row["agrees"] == true)
    };
    remaining.retain(|(bug, property)| !is_fixed(bug, property));
    assert!(remaining.is_empty(), "not fixed: {remaining:?}");
}

#[test]
#[ignore = "needs Java and Maven: .ci/full brokers"]
fn the_rule_caught_up_join_stops_the_flapping_of_a_slow_follower() {
    let lab = Lab::new();
    let scenario =
        include_str!("../../../../kafka/validation/recordings/rule/slow-at-minimum.toml");
    lab.write("slow.toml", scenario);

    let got = reproduce(&lab, "slow.toml", "4.4.0 --fixed caught-up-join");
    let results = got.code(0).json();
    let removals = results["comparison"]
        .as_array()
        .unwrap()
        .iter()
        .find(|row| row["name"] == "isr_shrinks")
        .unwrap();
    assert_eq!([&removals["real"], &removals["simulated"]], ["1", "1"]);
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
fn the_jars_of_a_run_serve_as_a_folder() {
    let lab = Lab::new();
    assert_agrees(&lab, "share-locks.toml", "4.4.0", "share_");
    copy_jars(&lab, "jars");
    assert_agrees(&lab, "healthy.toml", "jars", "records_");

    // A fix fits only the released class, which this patch replaces.
    let fixes = format!("{VALIDATION}/java/Fixes.java");
    let mut java = Command::new("java");
    java.current_dir(lab.path(""));
    java.args([
        "-cp",
        "jars/*",
        &fixes,
        "forgotten-proposal",
        "forgotten-proposal",
    ]);
    Got::of(fixes, java.output().unwrap()).code(0);
    let patched = "jars --classpath forgotten-proposal --fixed stale-fetch-offset";
    let refused = reproduce(&lab, "healthy.toml", patched).code(2);
    refused.err_has("does not fit kafka.cluster.Partition");
}

/// These bugs need steps that no scenario has, so each has a program that starts its own cluster.
#[test]
#[ignore = "needs Java and Maven: .ci/full brokers"]
fn programs_show_their_bugs_only_without_the_fix() {
    let lab = Lab::new();
    reproduce(&lab, "healthy.toml", "4.4.0 --set duration=5s");
    copy_jars(&lab, "libs");

    let run = |args: &[&str]| {
        let mut command = Command::new(format!("{VALIDATION}/findings/run"));
        command.env("KAFKA", lab.path("")).args(args);
        Got::of(args.join(" "), command.output().unwrap())
    };
    for (bug, remedy) in [
        ("removed-directory", "removed-directory"),
        ("disabled-elr", "--control"),
        ("stale-directory-index", "stale-directory-index"),
        ("stale-elr-index", "stale-elr-index"),
    ] {
        run(&[bug]).code(1);
        run(&[bug, remedy]).code(0);
    }
}

/// Copies the jars of the last run into a new `folder`.
fn copy_jars(lab: &Lab, folder: &str) {
    std::fs::create_dir(lab.path(folder)).unwrap();
    for line in lab.read("out/jars.sha256").lines() {
        let jar = Path::new(line.split_once("  ").unwrap().1);
        std::fs::copy(jar, lab.path(folder).join(jar.file_name().unwrap())).unwrap();
    }
}

/// Returns the real value of a row, which must agree with its prediction.
fn agreeing_value<'a>(results: &'a Value, name: &str) -> &'a str {
    let row = results["comparison"]
        .as_array()
        .unwrap()
        .iter()
        .find(|row| row["name"] == name)
        .unwrap();
    assert_eq!(row["agrees"], true, "{row}");
    row["real"].as_str().unwrap()
}

#[test]
#[ignore = "needs Java and Maven: .ci/full brokers"]
fn combined_nodes_elect_a_leader_only_with_a_majority() {
    let results = reproduce(&Lab::new(), "quorum-lost.toml", "4.4.0")
        .code(0)
        .json();
    assert_eq!(agreeing_value(&results, "leaders"), "1→2");
}

#[test]
#[ignore = "needs Java, Maven and network namespaces: .ci/full brokers"]
fn dropped_packets_outlast_their_partition_of_8_s() {
    let results = reproduce(&Lab::new(), "dropped-packets.toml", "4.4.0")
        .code(0)
        .json();
    let wait_ms = agreeing_value(&results, "produce_wait_ms_max");
    assert!(wait_ms.parse::<u64>().unwrap() > 12_000, "{wait_ms}");
}
