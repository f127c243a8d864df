//! Which runs an expectation applies to, and what happens if there are none.

use crate::common::{Lab, SMALL, total};

/// A folder with `s.toml`, whose only expectation fails wherever it applies.
fn lab(expect: &str) -> Lab {
    let lab = Lab::new();
    let wrong = "[[expect]]\nthat = 'nothing is appended'\nholds = 'records_appended == 0'";
    lab.write("s.toml", format!("{SMALL}\n{wrong}\n{expect}\n"));
    lab
}

const WHAT_IFS: [&str; 5] = [
    "replay s.toml --profile kafka-3.9",
    "replay s.toml --set compare=kafka-3.9",
    "replay s.toml --set replica.lag.time.max.ms=7s",
    "sweep s.toml --seeds 1 --vary replica.lag.time.max.ms=6s,7s",
    "sweep s.toml --seeds 1 --vary replica.lag.time.max.ms=7s,10s --profile kafka-3.9",
];

#[test]
fn an_expectation_applies_to_every_run() {
    for command in WHAT_IFS {
        lab("")
            .run_line(&format!("isrlab {command} --no-files"))
            .code(1);
    }
}

#[test]
fn another_compare_does_not_drop_an_expectation_silently() {
    let command = "isrlab replay s.toml --no-files --strict --set compare=kafka-3.9";
    lab("under = 'post-4485'")
        .run_line(command)
        .code(3)
        .out_has("no run uses post-4485");
}

#[test]
fn a_suspended_property_is_not_tested_and_says_why() {
    for (scenario, property, reason) in [
        ("share-lag-failed-writes", "exact", "a failed write"),
        ("share-lag-loses-acquired", "no-record-lost", "this version"),
        (
            "mirror-lag-source-recreated",
            "commits-acknowledged",
            "replaced records",
        ),
        ("kafka-9672", "leaves-in-time", "KAFKA-9672"),
        ("kafka-12751", "leaves-in-time", "is pending"),
        ("kafka-2729", "leaves-in-time", "ZooKeeper"),
    ] {
        let line = format!("isrlab replay {scenario} --no-files --format json");
        let json = Lab::new().run_line(&line).json();
        let check = &total(&json, property)["check"];
        assert_eq!(check["status"], "not-tested", "{scenario}");
        assert!(
            check["evidence"].as_str().unwrap().contains(reason),
            "{check}"
        );
    }
}

#[test]
fn the_defects_of_a_share_group_do_not_suspend_the_guarantees_of_a_mirror() {
    let lab = Lab::new();
    let scenario = "
        title = 't'
        duration = '20s'
        compare = 'kafka-4.0'
        brokers = 2
        topic = [{ name = 'a', replicas = [1] }, { name = 'b', replicas = [2] }]
        producer = [{ name = 'p', topic = 'a', rate = '1/s' }]
        mirror = [{ name = 'm', source = 'a', target = 'b' }]
        share-group = [{ name = 'g', topic = 'a' }]
    ";
    lab.write("s.toml", scenario);
    let json = lab
        .run_line("isrlab replay s.toml --no-files --format json")
        .json();
    for (name, status) in [
        ("never-understated", "held"),
        ("never-negative", "held"),
        ("exact", "not-tested"),
        ("no-record-lost", "held"),
    ] {
        assert_eq!(total(&json, name)["check"]["status"], status, "{name}");
    }
}

#[test]
fn a_guarantee_of_the_lag_holds_only_if_its_statement_was_always_true() {
    let rise = include_str!("../../../../scenarios/tests/cases/lag/mirror-rise.toml");
    let retry = include_str!("../../../../scenarios/tests/cases/lag/mirror-overtaken-retry.toml");
    let reset = include_str!("../../../../scenarios/tests/cases/lag/share-offset-reset.toml");
    let [rewind, beyond] =
        ["[0]", "[101]"].map(|to| reset.replace("[100]", &format!("{to}, 'process.time' = '2s'")));
    for (scenario, held, (broken, reason)) in [
        (
            rise,
            ["never-understated", "never-overstated"],
            ("monotone", "a restart"),
        ),
        (
            retry,
            ["commits-acknowledged", "never-negative"],
            ("never-understated", "reordered callbacks"),
        ),
        (
            &rewind,
            ["exact", "never-negative"],
            ("monotone", "an offset reset"),
        ),
        (
            &beyond,
            ["monotone", "no-record-lost"],
            ("never-negative", "beyond the end offset"),
        ),
    ] {
        let lab = Lab::new();
        lab.write("s.toml", scenario);
        let json = lab
            .run_line("isrlab replay s.toml --no-files --format json")
            .json();
        for name in held {
            assert_eq!(
                total(&json, name)["check"]["status"],
                "held",
                "{name}\n{scenario}"
            );
        }
        let check = &total(&json, broken)["check"];
        assert_eq!(check["status"], "not-tested", "{broken}\n{scenario}");
        assert!(
            check["evidence"].as_str().unwrap().contains(reason),
            "{check}"
        );
    }
}
