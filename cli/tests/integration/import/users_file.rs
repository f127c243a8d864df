//! The user's file means what it says, and a pass says how much was tested.

use serde_json::Value;

use crate::cases::run_in;
use crate::common::{Lab, SMALL, total};

const FOLLOWER_CUT: &str =
    include_str!("../../../../scenarios/tests/cases/verdicts/follower-cut.toml");

/// A folder with `s.toml`, which is [`SMALL`] with one expectation.
fn expecting(holds: &str) -> Lab {
    let lab = Lab::new();
    lab.write(
        "s.toml",
        format!("{SMALL}[[expect]]\nthat = 'mine'\nholds = '{holds}'\n"),
    );
    lab
}

fn json(lab: &Lab, command: &str) -> Value {
    lab.run_line(&format!("isrlab {command} --no-files --format json"))
        .json()
}

#[test]
fn an_expectation_in_a_copy_applies_to_every_cell() {
    let lab = Lab::new();
    let copy = lab.run_line("isrlab show availability-zone-lost").out;
    let mine = "[[expect]]\nthat = 'mine'\nholds = 'produce_wait_ms_max <= 10s'";
    lab.write("az.toml", copy + mine);
    let sweep = "sweep az.toml --profile kafka-4.4 --vary broker.session.timeout.ms=6s,18s \
                 --set producer.app.rate=5/s --duration 100s";
    run_in(&lab, &format!("{sweep} --seeds 1 --no-files"))
        .code(1)
        .out_has("Failed: 2 of 2 combinations.")
        .out_has("✗ mine (az.toml:")
        .out_has("failed in 2 combinations")
        .out_lacks("passed");
}

#[test]
fn an_exact_copy_is_a_file_like_any_other() {
    let lab = Lab::new();
    let copy = lab.run_line("isrlab show kafka-7164").out;
    std::fs::create_dir(lab.path("library")).unwrap();
    let options = "--set link.follower.latency=7ms --set producer.app.rate=50/s --duration 25s";
    let run = |name| json(&lab, &format!("replay {name} {options}"));
    let file = "library/kafka-7164.toml";
    let [exact, commented] = ["", "# Mine."].map(|comment| {
        lab.write(file, format!("{copy}{comment}"));
        run(file)
    });
    assert_eq!(exact, commented);
    assert_ne!(
        exact["cells"][0]["metrics"],
        run("kafka-7164")["cells"][0]["metrics"]
    );
}

#[test]
fn a_changed_built_in_scenario_says_that_it_dropped_its_expectations() {
    let lab = Lab::new();
    for change in [
        "--profile kafka-4.4",
        "--duration 1s",
        "--set producer.p.arrivals.rate=20/s",
    ] {
        let command = format!("replay flapping-map {change} --no-files");
        run_in(&lab, &command)
            .code(0)
            .out_has(
                "Note: this command changes the built-in scenario, and so drops its expectations.",
            )
            .out_has("Done: nothing was expected.");
    }
    run_in(
        &lab,
        "replay flapping-map --duration 1s --no-files --strict",
    )
    .code(3);

    // These options change nothing, so they cannot shorten the run. This scenario has a light load.
    for same in ["--seed 2", "--set replica.fetch.backoff.ms=1000"] {
        run_in(
            &lab,
            &format!("replay follower-pause {same} --no-files --strict"),
        )
        .code(0);
    }
}

#[test]
fn an_untested_cell_is_not_called_a_pass() {
    let lab = expecting("records_lost == 0");
    lab.write("s.toml", lab.read("s.toml") + "under = 'post-4485'");
    let vary = "--no-files --seeds 1 --vary replica.lag.time.max.ms=7s,10s";
    for (scenario, code, reason) in [
        ("follower-pause", 0, "drops its expectations"),
        (
            "s.toml --profile kafka-4.4",
            3,
            "not tested why no run uses post-4485",
        ),
    ] {
        run_in(&lab, &format!("sweep {scenario} {vary}"))
            .code(code)
            .out_has(reason)
            .out_lacks("pass");
    }
    run_in(
        &lab,
        &format!("sweep s.toml --profile kafka-4.4 --profile post-4485 {vary} --verbose"),
    )
    .out_has("No expectation applies to 2 combinations.")
    .out_has("kafka-4.4 0 0 post-4485 ✓ 0 ✓ 0");
}

#[test]
fn a_sweep_with_expectations_has_20_seeds_by_default() {
    let lab = expecting("records_lost == 0");
    lab.write("none.toml", SMALL);
    lab.write("own.toml", lab.read("s.toml") + "[sweep]\nseeds = 3");
    lab.write(
        "axes.toml",
        lab.read("s.toml") + "[sweep]\nvary = ['duration=1s']",
    );
    for (arguments, seeds) in [
        ("s.toml --vary duration=1s", 20),
        ("axes.toml", 20),
        ("own.toml --vary duration=1s", 3),
        ("own.toml --seeds 2", 2),
        ("none.toml", 1),
        ("healthy --vary duration=1s --profile post-4485", 1),
    ] {
        let results = json(&lab, &format!("sweep {arguments}"));
        assert_eq!(results["cells"][0]["runs"], seeds, "{arguments}");
    }
}

#[test]
fn a_pass_says_how_weak_it_is() {
    let lab = Lab::new();
    lab.write(
        "zone.toml",
        include_str!("../../../../scenarios/tests/cases/verdicts/zone.toml"),
    );
    let sweep = "sweep zone.toml --seeds 10 --duration 60s --set topic.orders.partitions=6 \
                 --allow not-simulated.controller-loss --set producer.app.rate=5/s --set broker.session.timeout.ms=6s \
                 --set producer.app.socket.connection.setup.timeout.ms=1s \
                 --set producer.app.socket.connection.setup.timeout.max.ms=1s \
                 --vary producer.app.request.timeout.ms=2s";
    let longest = &json(&lab, sweep)["cells"][0]["metrics"]["produce_wait_ms_max"]["max"];
    let longest_s = longest.as_f64().unwrap() / 1e3;
    let got = run_in(&lab, &format!("{sweep},30s --no-files --verbose"))
        .code(1)
        .out_has("If 10 seeds pass, up to 28 % of all seeds may still fail")
        .out_has("Each value is the maximum of 10 seeds.")
        .out_has(&format!("2 s {longest_s:.2} s"));
    assert_eq!(got.out.matches("may still fail").count(), 1);
}

#[test]
fn a_sweep_without_expectations_does_not_explain_a_pass() {
    let lab = Lab::new();
    lab.write("s.toml", SMALL);
    run_in(&lab, "sweep s.toml --seeds 2 --no-files")
        .code(0)
        .out_lacks("A pass with");
}

#[test]
fn the_evidence_of_several_seeds_is_closest_to_the_limit() {
    for (holds, end) in [
        ("records_appended <= 999", "max"),
        ("99 < records_appended", "min"),
        ("!(records_appended > 999)", "max"),
        (
            "records_lost <= 0 && records_failed == 0 && records_appended < 999",
            "max",
        ),
        ("records_appended > 200 && records_appended < 9999", "min"),
        ("records_appended > 999 || records_appended > 200", "min"),
    ] {
        let results = json(&expecting(holds), "replay s.toml --seeds 10");
        let value = results["cells"][0]["metrics"]["records_appended"][end]
            .as_f64()
            .unwrap();
        let total = total(&results, "mine");
        let evidence = total["check"]["evidence"].as_str().unwrap();
        assert!(
            evidence.ends_with(&format!("records_appended = {value}")),
            "{holds}: {evidence}"
        );
        assert_eq!(total["runs"], 10);
    }
}

#[test]
fn the_evidence_of_a_sample_is_closest_to_the_limit() {
    let lab = expecting("hw < 999");
    lab.write("s.toml", lab.read("s.toml") + "at = '2s'");
    let evidence = |options: &str| {
        total(&json(&lab, &format!("replay s.toml {options}")), "mine")["check"]["evidence"]
            .to_string()
    };
    // All values have three digits.
    let single: Vec<_> = (1..=8)
        .map(|seed| evidence(&format!("--seed {seed}")))
        .collect();
    let highest = single.iter().max().unwrap();
    assert_ne!(highest, &single[0]);
    assert_eq!(&evidence("--seeds 8"), highest);
}

#[test]
fn a_setting_at_its_default_changes_no_verdict() {
    let lab = Lab::new();
    lab.write("cut.toml", FOLLOWER_CUT.replace("<= 40s", "<= 50s"));
    let own = SMALL.replace(
        "[1, 2]",
        "[1, 2]\nmin.insync.replicas = 2\nretention.ms = '1d'",
    );
    lab.write("own.toml", own);
    for (file, default, other) in [
        (
            "cut",
            include_str!("../../../../scenarios/tests/cases/verdicts/defaults.properties"),
            "controlled.shutdown.enable=false",
        ),
        (
            "own",
            "replica.socket.timeout.ms=30000",
            "replica.socket.timeout.ms=1000",
        ),
        (
            "own",
            "zookeeper.session.timeout.ms=18000",
            "zookeeper.session.timeout.ms=6000",
        ),
        ("own", "request.timeout.ms=30000", "request.timeout.ms=9000"),
    ] {
        let command = format!(
            "replay {file}.toml --profile kafka-4.4 --seed 1 --strict --no-files --properties p"
        );
        lab.write("p", default);
        run_in(&lab, &command).code(0);
        lab.write("p", format!("{other}\ncompression.type=producer"));
        run_in(&lab, &command).code(3).out_has("is not used");
    }

    // A topic may override the defaults of its brokers.
    lab.write("p", "min.insync.replicas=3\nlog.retention.hours=1");
    let command = "replay own.toml --profile kafka-4.4 --seed 1 --strict --no-files --properties p";
    run_in(&lab, command)
        .code(0)
        .err_has("which has its own retention.ms");
}

#[test]
fn a_key_that_applies_to_no_topic_is_unused() {
    let lab = Lab::new();
    lab.write("cut.toml", FOLLOWER_CUT.replace("<= 40s", "<= 50s"));
    for options in [
        "--vary min.insync.replicas=2,3 --set topic.t.min.insync.replicas=2",
        "--vary min.insync.replicas=2,3 --vary topic.t.min.insync.replicas=1,2",
        "--set min.insync.replicas=3 --set topic.t.min.insync.replicas=2",
    ] {
        run_in(
            &lab,
            &format!("sweep cut.toml --strict --no-files --seeds 1 {options}"),
        )
        .code(3)
        .out_has("min.insync.replicas is not used")
        .out_lacks("passed");
    }
}

#[test]
fn the_starter_passes_and_each_of_its_expectations_can_fail() {
    let lab = Lab::new();
    lab.run_line("isrlab init")
        .code(0)
        .out_has("isrlab replay mine.toml");
    let run = |options| {
        run_in(
            &lab,
            &format!("replay mine.toml --strict --no-files {options}"),
        )
    };
    run("--seeds 20")
        .code(0)
        .out_has("✓ no outage lasts longer than 15 s")
        .out_has("✓ no acknowledged record is lost");
    run("--set min.insync.replicas=3")
        .code(1)
        .out_has("✗ no outage lasts longer than 15 s");
    run("--set topic.orders.replication.factor=1 --set min.insync.replicas=1 --set fault.crash.kind=disk-loss")
        .code(1)
        .out_has("✗ no acknowledged record is lost");
}

#[test]
fn init_overwrites_nothing() {
    let lab = Lab::new();
    lab.write("mine.toml", "mine");
    lab.run_line("isrlab init")
        .code(2)
        .err_has("mine.toml already exists");
    lab.run_line("isrlab init healthy")
        .code(2)
        .err_has("does not end in .toml");
    lab.run_line("isrlab init other.toml").code(0);
    assert_eq!(lab.read("mine.toml"), "mine");
    assert_eq!(lab.names(""), ["mine.toml", "other.toml"]);
}
