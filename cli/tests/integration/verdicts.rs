//! Runs that were once counted or reported wrongly, and the agreement of all outputs.

use std::path::{Path, PathBuf};

use isrlab_reports::human;
use isrlab_runner::Control;
use proptest::prelude::*;
use serde_json::{Value, json};

use crate::common::{Lab, unwrapped};

fn case(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("tests/cases/{name}.toml"))
}

/// File, exit code, and parts of the output.
const CASES: [(&str, i32, &[&str]); 20] = [
    (
        "forgotten-proposal",
        1,
        &[
            "✗ The property committed-is-kept",
            "were lost: 76 of 301 (cause: forgotten-proposal)",
        ],
    ),
    (
        "removed-replica-is-elected",
        1,
        &[
            "✗ The property committed-is-kept",
            "were lost: 150 of 1,201 (cause: removed-replica-elected)",
        ],
    ),
    (
        "removed-replica-called-unclean",
        1,
        &[
            "✗ The property committed-is-kept",
            "were lost: 867 of 2,301 (cause: removed-replica-elected)",
        ],
    ),
    ("false-divergence", 0, &["1 expectation and"]),
    ("false-read-then-lost", 0, &["! Records waited"]),
    (
        "grey-green-tick",
        0,
        &[
            "! Records waited for up to 111.2 s",
            "t-0, t-3 1 111.2 s",
            "kafka-3.7 111.2 s 121.1 s 104.2 s",
        ],
    ),
    (
        "halt-not-explained",
        1,
        &[
            "broker 3 halted at 43.148 s and stayed down (KAFKA-3410)",
            "✗ The property recovers",
        ],
    ),
    (
        "hidden-buffer-stall",
        0,
        &["42.3–63.4 s t-1, t-4 2 17.721 s 21.094 s during"],
    ),
    (
        "kafka-19522",
        1,
        &[
            "fenced-not-in-isr is violated under kafka-4.0 (cause: KAFKA-19522)",
            "1 expectation and",
        ],
    ),
    (
        "late-ack-not-counted",
        0,
        &["were lost: 5 of 1,201 (cause: acks=1)"],
    ),
    (
        "late-ack-then-election",
        0,
        &["were lost: 555 of 1,201 (cause: unclean-election)"],
    ),
    (
        "leader-disk-hangs",
        0,
        &["! Records waited for up to 25.404 s", "leader slow"],
    ),
    ("loss-before-healing", 0, &["were lost: 89 of 101"]),
    (
        "loss-missing-in-table",
        0,
        &["were lost: 250 of 1,201 (cause: acks=1)", "a-0 1 → 2 250 "],
    ),
    (
        "lost-undercounted",
        0,
        &[
            "were lost: 12,000 of 54,001",
            "t-0 1 → 2 6,000",
            "t-3 1 → 3 6,000",
        ],
    ),
    (
        "replication-factor-raised",
        0,
        &["✓ No client was harmed", "1 expectation and"],
    ),
    (
        "slow-disk-is-green",
        0,
        &["! Records waited for up to 65.017 s"],
    ),
    ("two-outage-lengths", 0, &["55.073 s 55.611 s"]),
    (
        "unclean-leader-is-dead",
        0,
        &["were lost: 550 of 1,201 (cause: unclean-election)"],
    ),
    (
        "wrong-cause",
        0,
        &[
            "! Acknowledged records were lost: 2,228 of 5,419",
            "cause: power-loss",
        ],
    ),
];

#[test]
fn every_case_has_its_verdict() {
    assert_eq!(
        case("").parent().unwrap().read_dir().unwrap().count(),
        CASES.len()
    );
    let lab = Lab::new();
    for (name, code, parts) in CASES {
        let got = lab
            .run(&["replay", case(name).to_str().unwrap(), "--no-files"])
            .code(code);
        for part in parts {
            assert!(
                unwrapped(&got.out).contains(part),
                "no {part:?} in {}",
                got.shown()
            );
        }
        let mut lines = got
            .out
            .lines()
            .filter(|line| !line.contains("isrlab replay"));
        assert_eq!(lines.find(|line| line.chars().count() > 100), None);
    }
}

#[test]
fn a_violation_must_be_expected_by_name_and_must_then_happen() {
    let lab = Lab::new();
    let text = std::fs::read_to_string(case("removed-replica-is-elected")).unwrap();
    let run = |expectation: &str, options: &str| {
        lab.write(
            "s.toml",
            format!("{text}\n[[expect]]\nthat = \"x\"\n{expectation}"),
        );
        lab.run_line(&format!("isrlab replay s.toml --no-files{options}"))
    };
    run("violates = \"committed-is-kept\"", " --strict")
        .code(0)
        .out_has("violated as expected");
    run(
        "violates = \"committed-is-kept\"\ncause = \"removed-replica-elected\"",
        "",
    )
    .code(0);
    run(
        "violates = \"committed-is-kept\"\ncause = \"KAFKA-1211\"",
        "",
    )
    .code(1);
    run("violates = \"committed-is-kept\"", " --profile kafka-4.2")
        .code(1)
        .out_has("no violation of it");
    run("violates = \"recovers\"", "").code(1);
    run("holds = \"records_lost >= 1\"", "").code(1);
    run("violates = \"commited-is-kept\"", "")
        .code(2)
        .err_has("did you mean");
    run("violates = \"history-adds-up\"", "").code(2);
}

#[test]
fn a_sweep_has_the_exit_codes_of_a_replay() {
    let lab = Lab::new();
    for (name, codes) in [
        ("removed-replica-is-elected", [1, 1]),
        ("loss-missing-in-table", [0, 1]),
        ("late-ack-not-counted", [0, 0]),
    ] {
        for (strict, code) in [&[][..], &["--strict"]].into_iter().zip(codes) {
            for verb in ["replay", "sweep"] {
                let (path, options) = (case(name), ["--seeds", "2", "--out", verb, "--force"]);
                let got =
                    lab.run(&[&[verb, path.to_str().unwrap()], &options[..], strict].concat());
                got.code(code).out_has("records were lost");
            }
        }
    }
}

#[test]
fn the_stall_of_a_replaced_leader_ends_when_it_resigns() {
    let line = "isrlab replay zombie-leader --profile kafka-3.7 --set producer.app.acks=1 --no-files --format json";
    let metrics = &Lab::new().run_line(line).code(0).json()["cells"][0]["metrics"];
    assert_eq!(metrics["records_lost"]["max"], 5140.0);
    // Its followers leave it at 38.6 s, and it learns of that at 90 s.
    assert!(
        (51e3..52e3).contains(&metrics["hw_stalled_ms_max"]["max"].as_f64().unwrap()),
        "{metrics}"
    );
}

#[test]
fn later_events_do_not_change_the_verdict_on_a_loss() {
    let lab = Lab::new();
    let run = |more: &str| {
        lab.write("s.toml", format!("{LAST_REPLICA_LOSES_ITS_DISK}{more}"));
        lab.run_line("isrlab replay s.toml --no-files")
            .code(1)
            .out_has("✗ The property committed-is-kept")
    };
    run("");
    run("[[fault]]\nname = \"late\"\nkind = \"reassignment\"\nreplicas = [1]\nat = \"90s\"\n");
}

#[test]
fn a_replica_that_a_reassignment_removed_did_not_stay_out() {
    let lab = Lab::new();
    let scenario = r#"
title = "x"
duration = "60s"
brokers = 3
compare = "kafka-3.9"
topic = [{ name = "a", replicas = [1, 2, 3] }]
producer = [{ name = "p", rate = "1/s" }]
[[fault]]
name = "f"
at = "5s"
"#;
    for (fault, stays_out) in [
        ("kind = 'reassignment'\nreplicas = [1, 2]", false),
        ("kind = 'crash'\nbroker = 3", true),
    ] {
        lab.write("s.toml", format!("{scenario}{fault}"));
        let got = lab.run_line("isrlab replay s.toml --no-files").code(0);
        let is_reported = unwrapped(&got.out).contains("left the ISR and stayed out");
        assert_eq!(is_reported, stays_out, "{}", got.shown());
    }
}

const LAST_REPLICA_LOSES_ITS_DISK: &str = r#"
title = "x"
duration = "120s"
brokers = 2
compare = "kafka-3.9"
topic = [{ name = "a", replicas = [1, 2], min.insync.replicas = 2 }]
producer = [{ name = "p", rate = "10/s" }]
[[fault]]
name = "follower"
kind = "crash"
broker = 2
at = "10s"
restart.after = "50s"
[[fault]]
name = "leader"
kind = "disk-loss"
broker = 1
at = "30s"
restart.after = "10s"
"#;

#[test]
fn a_delay_that_outlasts_its_fault_does_not_violate_recovery() {
    let lab = Lab::new();
    let (cluster, _) = LAST_REPLICA_LOSES_ITS_DISK.split_once("[[fault]]").unwrap();
    let fault = "name = \"f\"\nkind = \"link-delay\"\nclient.broker = 2\nat = \"5s\"\nfor = \"1s\"\nextra = \"400s\"";
    lab.write("s.toml", format!("{cluster}[[fault]]\n{fault}"));
    lab.run_line("isrlab replay s.toml --no-files")
        .code(0)
        .out_has("recovers (the run ends");
}

#[test]
fn copying_gigabytes_in_a_second_gets_a_warning() {
    let lab = Lab::new();
    let scenario = "title = \"x\"\nduration = \"80s\"\nbrokers = 3\ncompare = \"kafka-4.4\"\n\
                    [[topic]]\nname = \"a\"\nreplicas = [1, 2, 3]\n\
                    [[producer]]\nname = \"p\"\nrate = \"50/s\"\nrecord.bytes = 1000000\n\
                    [[fault]]\nname = \"f\"\nkind = \"disk-loss\"\nbroker = 3\nat = \"60s\"\nrestart.after = \"10s\"\n";
    lab.write("s.toml", scenario);
    let warning = "Warning: a broker copied";
    lab.run_line("isrlab replay s.toml --no-files --set link.follower.latency=10us")
        .code(0)
        .out_has(warning);
    assert!(
        !lab.run_line("isrlab replay s.toml --no-files --duration 50s")
            .out
            .contains(warning)
    );
}

fn scenarios() -> impl Strategy<Value = String> {
    let fault = (0..5_usize, 1..4, 2..40, 1..30).prop_map(|(kind, broker, at, length)| match kind {
        0 => format!("kind = \"pause\"\nbroker = {broker}\nat = \"{at}s\"\nfor = \"{length}s\""),
        1 => {
            format!("kind = \"disk-loss\"\nbroker = {broker}\nat = \"{at}s\"\nrestart.after = \"{length}s\"")
        }
        2 => format!("kind = \"crash\"\nbroker = {broker}\nat = \"{at}s\""),
        _ => format!("kind = \"partition\"\nfrom = [{broker}, \"p\"]\nat = \"{at}s\"\nfor = \"{length}s\""),
    });
    let (versions, acks) = (["0.10.1", "2.6", "4.4"], ["0", "1", "\"all\""]);
    (0..3_usize, 0..3_usize, prop::collection::vec(fault, 1..4)).prop_map(move |(version, setting, faults)| {
        let faults = faults.iter().enumerate().map(|(at, fault)| format!("[[fault]]\nname = \"f{at}\"\n{fault}\n"));
        format!(
            "title = \"x\"\nduration = \"70s\"\nsample.every = \"5s\"\nbrokers = 3\ncompare = \"kafka-{}\"\n\
             [[topic]]\nname = \"a\"\npartitions = 3\nreplication.factor = 3\n\
             [[producer]]\nname = \"p\"\nrate = \"20/s\"\nacks = {}\n{}",
            versions[version],
            acks[setting],
            faults.collect::<String>()
        )
    })
}

/// The values of one column of a CSV file.
fn column(lab: &Lab, file: &str, name: &str) -> Vec<f64> {
    let mut reader = csv::Reader::from_path(lab.path(file)).unwrap();
    let index = reader
        .headers()
        .unwrap()
        .iter()
        .position(|head| head == name)
        .unwrap();
    reader
        .records()
        .map(|row| row.unwrap()[index].parse().unwrap_or(0.0))
        .collect()
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 12, failure_persistence: None, ..ProptestConfig::default() })]

    /// Python passes on the JSON document, and the action prints the text.
    #[test]
    fn all_outputs_show_the_same_numbers(scenario in scenarios()) {
        let lab = Lab::new();
        lab.write("s.toml", &scenario);
        let text = unwrapped(&lab.run_line("isrlab replay s.toml --out o --junit junit.xml").out);
        let data = lab.run_line("isrlab replay s.toml --no-files --format json").json();
        let metric = |name: &str| data["cells"][0]["metrics"][name]["mean"].as_f64().unwrap();
        let outcomes = ["records_kept", "records_lost", "records_failed", "records_pending"];
        prop_assert_eq!(outcomes.map(metric).iter().sum::<f64>(), metric("records_offered"));
        for name in outcomes.into_iter().chain(["produce_wait_ms_max", "unavailable_ms_max"]) {
            prop_assert_eq!(column(&lab, "o/summary.csv", name), [metric(name)]);
        }
        let sum = |file: &str, name: &str| column(&lab, file, name).into_iter().sum::<f64>();
        let max = |file: &str, name: &str| column(&lab, file, name).into_iter().fold(0.0, f64::max);
        let (lost, wait) = (metric("records_lost"), metric("produce_wait_ms_max"));
        prop_assert_eq!([sum("o/incidents.csv", "records_lost"), sum("o/overview.csv", "records_lost")], [lost; 2]);
        prop_assert_eq!(sum("o/overview.csv", "records_offered"), metric("records_offered"));
        prop_assert_eq!(max("o/overview.csv", "produce_wait_max_ms"), wait);
        prop_assert_eq!(max("o/incidents.csv", "unavailable_max_ms"), metric("unavailable_ms_max"));

        let request = json!({ "type": "run", "text": scenario, "name": "s", "profiles": [] }).to_string();
        let control = Control { stop: &false.into(), progress: &|_| {} };
        let playground: Value = serde_json::from_str(&isrlab_playground::respond(&request, 1, control)).unwrap();
        if metric("records_delayed") > 0.0 {
            prop_assert_eq!(max("o/incidents.csv", "produce_wait_max_ms"), wait);
            let wait = human::duration(wait);
            prop_assert!(text.contains(&unwrapped(&wait)) && lab.read("o/report.html").contains(&wait), "{wait} in {text}");
        }
        let wanted = format!("records were lost: {} of {}", human::count(lost), human::count(metric("records_acked")));
        for output in [text, lab.read("o/report.html"), data["verdict"].to_string(), playground["verdict"].to_string()] {
            prop_assert!(output.contains(&wanted) == (lost > 0.0), "{wanted:?} in {output:.3000}");
        }
        let violations = data["checks"].as_array().unwrap().iter().map(|total| &total["check"]);
        let records: Vec<f64> = violations.filter(|one| one["name"] == "committed-is-kept").filter_map(|one| one["violation"]["records"].as_f64()).collect();
        prop_assert_eq!(records.iter().sum::<f64>(), lost);
        let junit = lab.read("junit.xml");
        prop_assert!(records.iter().all(|&count| junit.contains(&human::plural(count, "record", "records"))), "{junit}");
    }
}

#[test]
fn only_a_condition_that_requires_a_loss_expects_it() {
    let lab = Lab::new();
    let scenario = isrlab_scenarios::Scenario::from_library("acks-one-loses").unwrap();
    let (cluster, _) = scenario.source_text().split_once("[[expect]]").unwrap();
    for (condition, code) in [
        ("!(records_lost == 0)", 0),
        ("records_lost >= 0", 1),
        ("records_lost >= 1'\ngiven = 'records_acked > 0", 0),
        ("records_lost >= 1'\ngiven = 'records_acked == 0", 1),
        ("records_lost >= 1 || events > 0", 1),
    ] {
        lab.write(
            "s.toml",
            format!("{cluster}[[expect]]\nthat = 'x'\nholds = '{condition}'"),
        );
        lab.run_line("isrlab replay s.toml --no-files --strict")
            .code(code);
    }
}

#[test]
fn a_shorter_run_excuses_no_expectation_of_a_file() {
    let lab = Lab::new();
    let scenario = isrlab_scenarios::Scenario::from_library("follower-pause").unwrap();
    let (cluster, _) = scenario.source_text().split_once("[[expect]]").unwrap();
    for condition in [
        "isr_shrinks != 0",
        "records_failed == records_offered",
        "records_offered <= 1",
    ] {
        lab.write(
            "s.toml",
            format!("{cluster}[[expect]]\nthat = 'x'\nholds = '{condition}'"),
        );
        lab.run_line("isrlab replay s.toml --no-files --strict --duration 5s")
            .code(1);
    }
}
