//! `isrlab worst --baseline`.

use serde_json::{Value, json};

use crate::common::*;

const CLUSTER: &str = r#"title = "Orders"
duration = "10s"
brokers = 3
settings = { min.insync.replicas = 2 }
fuzz = { kinds = "crash", targets = "broker", length.max = "30s" }
topic = [{ name = "orders", replication.factor = 3 }, { name = "logs", replicas = [3, 2] }]
producer = [{ name = "app", topic = "orders", rate = "2/s" }, { name = "agent", topic = "logs", rate = "2/s", acks = 1 }]
"#;
const COMPARE: &str = "isrlab worst c.toml --seeds 2 --baseline main";

fn lab() -> Lab {
    let lab = Lab::new();
    lab.write("c.toml", CLUSTER);
    lab.run_line("isrlab worst c.toml --seeds 2 --out main")
        .code(0);
    lab
}

fn compare(lab: &Lab, options: &str, code: i32) -> Value {
    lab.run_line(&format!(
        "{COMPARE} --force --out now --format json {options}"
    ))
    .code(code)
    .json()
}

#[test]
fn a_longer_outage_of_one_topic_fails_and_has_its_numbers_in_the_table() {
    let lab = lab();
    assert_eq!(compare(&lab, "", 0)["baseline"]["changes"], json!([]));

    // The outages of `logs` last as long as the fault, and must not hide those of `orders`.
    let got = compare(&lab, "--set broker.session.timeout.ms=18s", 1);
    let change = &got["baseline"]["changes"][0];
    assert_eq!(
        [
            &change["key"],
            &change["from"]["text"],
            &change["to"]["text"]
        ],
        ["broker.session.timeout.ms", "9000", "18000"]
    );
    let worse = &got["baseline"]["worse"][0];
    assert_eq!(worse["metric"], "unavailable_ms_max of topic orders");

    let mut rows = lab.rows("now/baseline.csv");
    rows.retain(|row| {
        ["targets", "metric"]
            .iter()
            .all(|key| worse[key] == *row[*key])
    });
    rows.retain(|row| worse["start_ms"].as_f64() == row["start_ms"].parse().ok());
    assert_eq!(worse["runs"], rows.len());
    for side in ["baseline", "now"] {
        let highest = rows
            .iter()
            .map(|row| row[side].parse().unwrap())
            .fold(0.0, f64::max);
        assert!((highest - worse[side].as_f64().unwrap()).abs() < 1e-6);
    }

    // The new folder has the baseline's plan too.
    std::fs::remove_dir_all(lab.path("main")).unwrap();
    let repeated = lab
        .run_line("isrlab replay now --no-files --format json")
        .code(1)
        .json();
    assert_eq!(repeated["repetition"]["identical"], true);
}

#[test]
fn a_change_that_gives_up_durability_fails_but_another_order_of_tables_does_not() {
    let lab = lab();
    let name = "no setting gives up durability";
    let got = compare(&lab, "--set topic.orders.min.insync.replicas=1", 1);
    assert_eq!(
        total(&got, name)["check"]["evidence"],
        "min.insync.replicas is weaker for topic orders"
    );

    let swapped = CLUSTER.lines().map(|line| {
        match line
            .strip_suffix("}]")
            .and_then(|rest| rest.split_once("[{"))
        {
            Some((key, tables)) => format!(
                "{key}[{{{}}}]\n",
                Vec::from_iter(tables.rsplit("}, {")).join("}, {")
            ),
            None => format!("{line}\n"),
        }
    });
    lab.write(
        "c.toml",
        String::from_iter(swapped).replace(
            "name = \"orders\", replication.factor = 3",
            "name = \"orders\", replicas = [1, 2, 3]",
        ),
    );
    assert_eq!(total(&compare(&lab, "", 0), name)["outcome"], "passed");
}

#[test]
fn only_a_check_that_the_baseline_passes_fails() {
    let lab = lab();
    let with_limit = |limit| {
        format!("{CLUSTER}expect = [{{ that = 'short', holds = 'unavailable_ms_max < {limit}' }}]")
    };
    lab.write("c.toml", with_limit("5s"));
    compare(&lab, "", 1);

    lab.run_line("isrlab worst c.toml --seeds 2 --out main --force")
        .code(1);
    assert_eq!(
        total(&compare(&lab, "", 0), "short")["outcome"],
        "tolerated"
    );
    lab.write("c.toml", with_limit("4s"));
    compare(&lab, "", 1);
}

/// Compares two scenarios, each of which is the cluster with some replacements.
fn change(old: &[(&str, &str)], new: &[(&str, &str)], code: i32) -> Value {
    let lab = Lab::new();
    let write = |edits: &[(&str, &str)]| {
        lab.write(
            "c.toml",
            edits.iter().fold(CLUSTER.to_owned(), |text, (from, to)| {
                text.replace(from, to)
            }),
        );
    };
    write(old);
    lab.run_line("isrlab worst c.toml --seeds 2 --out main");
    write(&[old, new].concat());
    compare(&lab, "", code)
}

#[test]
fn less_harm_another_rate_or_a_new_consumer_is_no_regression() {
    let shutdown = ("\"crash\"", "\"shutdown\"");
    change(&[shutdown], &[("[3, 2]", "[3, 2, 1]")], 0);
    change(&[], &[("\"2/s\"", "\"3/s\"")], 0);
    let got = change(
        &[],
        &[(
            "brokers = 3",
            "brokers = 3\nconsumer = [{ name = 'c', topic = 'orders' }]",
        )],
        0,
    );
    assert_eq!(got["baseline"]["changes"][0]["key"], "consumer.c");
}

#[test]
fn a_new_unsafe_producer_gives_up_durability() {
    change(
        &[],
        &[(
            "producer = [",
            "producer = [{ name = 'new', topic = 'logs', rate = '2/s', acks = 0 }, ",
        )],
        1,
    );
}

#[test]
fn a_limit_that_the_baseline_breaks_with_one_fault_still_applies_to_the_others() {
    let limit = "brokers = 3\nexpect = [{ that = 'quick', of = 'producer app', holds = 'produce_wait_ms_max < 1s' }]";
    let old = [
        ("\"crash\"", "['crash', 'shutdown']"),
        ("brokers = 3", limit),
    ];
    let got = change(
        &old,
        &[("name = \"app\",", "name = \"app\", linger.ms = 1200,")],
        1,
    );
    assert_eq!(total(&got, "quick")["outcome"], "failed");
}

#[test]
fn a_fault_without_a_common_target_leaves_the_test_incomplete() {
    let racks = "brokers = 3\nracks = ['a', 'b', 'c']\ncontroller.voters = [1, 2, 3]";
    let old = [("brokers = 3", racks), ("\"broker\"", "['broker', 'rack']")];
    change(&old, &[("'a', 'b', 'c'", "'x', 'y', 'z'")], 3);
}

#[test]
fn a_fault_of_only_one_side_is_named_and_not_compared() {
    let lab = lab();
    let got = compare(&lab, "--set fuzz.kinds=crash,pause", 0);
    assert_eq!(
        got["baseline"]["only_now"][0],
        json!({ "fault": "broker-pause", "targets": "broker 1" })
    );
    let got = compare(&lab, "--set fuzz.kinds=pause", 3);
    assert_eq!(
        got["baseline"]["only_in_baseline"][0]["fault"],
        "broker-crash"
    );
}

#[test]
fn nothing_changes_the_folder_of_the_baseline() {
    let lab = lab();
    lab.run_line("isrlab worst c.toml --seeds 1").code(0);
    let folder = "isrlab-out/c-worst";
    let content = || {
        Vec::from_iter(
            files(&lab.path(folder))
                .iter()
                .map(|file| std::fs::read(file).unwrap()),
        )
    };
    let before = content();

    for (options, code) in [
        (String::new(), 0),
        ("--set typo=1".to_owned(), 2),
        ("--typo".to_owned(), 2),
        (format!("--out {folder} --force"), 2),
        (format!("--junit {folder}/report.xml"), 2),
    ] {
        lab.run_line(&format!(
            "isrlab worst c.toml --seeds 1 --baseline {folder} {options}"
        ))
        .code(code);
        assert!(content() == before, "{options}");
    }
    lab.run_line(&format!(
        "isrlab worst c.toml --baseline {folder}/plan.json"
    ))
    .code(2);
    assert!(content() == before);
}

#[test]
fn a_folder_of_another_command_is_refused() {
    let lab = lab();
    lab.run_line("isrlab replay c.toml --out main --force")
        .code(0);
    lab.run_line(COMPARE)
        .code(2)
        .err_has("holds the results of `isrlab replay c.toml");
    lab.run_line(&format!("{COMPARE}-typo"))
        .code(2)
        .err_has("is not a folder");
}

#[test]
#[ignore = "slow: .ci/full searches"]
fn harmful_changes_of_settings_files_fail_and_harmless_ones_pass() {
    let lab = Lab::with_files_of("cli/tests/inputs/worst");
    let files =
        ["server", "controller", "producer"].map(|name| format!("--properties {name}.properties"));
    let command = format!("isrlab worst deployed.toml {}", files.join(" "));
    lab.run_line(&format!("{command} --out main")).code(1);

    for line in lab.read("changes.txt").lines() {
        let [label, file, setting] = Vec::from_iter(line.split(' '))[..] else {
            panic!("{line}");
        };
        let (file, key) = (
            format!("{file}.properties"),
            setting.split('=').next().unwrap(),
        );
        let original = lab.read(&file);
        let others = original.lines().filter(|line| !line.starts_with(key));
        lab.write(&file, Vec::from_iter(others.chain([setting])).join("\n"));

        let code = match (label, key) {
            // It is not simulated.
            (_, "controlled.shutdown.enable") => 3,
            // The label was a guess. With slow disks in a rack, readers pause for 9.5 s instead of 7 s in half of the runs.
            (_, "replica.fetch.wait.max.ms") | ("harmful", _) => 1,
            _ => 0,
        };
        lab.run_line(&format!("{command} --baseline main --no-files"))
            .code(code);
        lab.write(&file, original);
    }
}
