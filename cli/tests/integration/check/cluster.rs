//! The files and errors of `isrlab check cluster`.

use crate::common::{Lab, unwrapped};

#[test]
fn a_saved_scenario_shows_the_violation_and_not_with_the_fix() {
    for rule in ["removed-replica-elected", "cleared-elr", "stale-min-isr"] {
        let lab = Lab::new();
        lab.run_line(&format!(
            "isrlab check cluster --search {rule} --save run.toml"
        ))
        .code(1);
        lab.run_line("isrlab replay run.toml --no-files").code(0);
        lab.write(
            "fixed.toml",
            format!("fixed = ['{rule}']\n{}", lab.read("run.toml")),
        );

        // The replay fails only because the violation that it expects is gone.
        let line = "isrlab replay fixed.toml --no-files --format json";
        let output = lab.run_line(line).code(1).json();
        let findings = output["findings"].as_array().unwrap();
        let mut failures = findings
            .iter()
            .filter(|finding| finding["outcome"] == "failed");
        assert!(
            failures.all(|finding| finding["kind"] == "expectation"),
            "{findings:?}"
        );
    }
}

#[test]
fn a_counterexample_that_no_timed_run_shows_is_not_saved() {
    let lab = Lab::new();
    // The follower catches up within the step in which it joins too early.
    lab.run_line("isrlab check cluster --search no-epoch-start-check --late fetch --save run.toml")
        .err_has("does not show the violation");
    assert!(!lab.path("run.toml").exists());
}

#[test]
fn the_coverage_has_all_transitions_and_counts_no_states_for_the_checks_of_nodes() {
    let lab = Lab::new();
    let line = "isrlab check cluster --profile kafka-4.4 --faults 1";
    let results = lab.run_line(&format!("{line} --format json")).json();
    let report = &results["reports"][0];
    let actions = report["actions"].as_array().unwrap();
    let listed: u64 = actions
        .iter()
        .map(|action| action["taken"].as_u64().unwrap())
        .sum();
    let others = report["transitions"].as_u64().unwrap() - listed;

    lab.run_line(&format!("{line} --verbose"))
        .out_has(&format!("other actions {others};"))
        .out_has("append-needs-min-isr tested within actions")
        .out_has("committed-is-kept tested in ");
}

#[test]
fn bad_options_are_refused() {
    for (options, error) in [
        ("--late fetch", "--late has no effect without delays"),
        ("--brokers 5", "accepted are 2 to 4"),
        ("--replicas 3", "accepted are 1 to 2"),
        ("--crashes 300", "--crashes 300 is out of range"),
        (
            "--profile kafka-2.0 --defect cleared-elr",
            "cleared-elr under kafka-2.0",
        ),
        (
            "--steps produce-1,start-2",
            "step 2, \"start-2\", is not possible",
        ),
    ] {
        Lab::new()
            .run_line(&format!("isrlab check cluster {options}"))
            .code(2)
            .err_has(error);
    }
}

#[track_caller]
fn says(lab: &Lab, line: &str, code: i32, parts: &[&str]) {
    let text = unwrapped(&lab.run_line(&format!("isrlab {line}")).code(code).shown());
    for part in parts {
        assert!(text.contains(part), "{part}: {text}");
    }
}

#[test]
#[ignore = "slow: .ci/run"]
fn an_allowed_loss_is_reported_and_fails_only_with_strict() {
    let lab = Lab::new();
    let line = "check cluster --profile kafka-3.9 --fixed new-disk-not-elected --shutdowns 1 --disk-losses 1";
    let allowed = "Violated, but allowed: nothing-is-lost";
    for (options, code, part) in [
        ("1 --save run.toml", 0, allowed),
        ("1", 0, "Passed, with 1 warning."),
        ("1 --show story", 0, "Record 1 was acknowledged, but"),
        ("1 --strict", 1, "not-elected violates nothing-is-lost"),
        ("1 --strict --allow nothing-is-lost", 0, allowed),
        ("2 --property nothing-is-lost", 2, "no such property"),
    ] {
        says(&lab, &format!("{line} --min-isr {options}"), code, &[part]);
    }
}

#[test]
#[ignore = "slow: .ci/run"]
fn an_allowed_violation_does_not_stop_a_large_search() {
    let line = "isrlab check cluster --disk-losses 1 --fencings 1 --delays 2 --crashes 0";
    let search = |options| Lab::new().run_line(&format!("{line} {options}"));

    search("--allow recovers").code(1).out_has("max-states");
    search("--allow recovers --allow controller-acts")
        .code(0)
        .out_lacks("max-states");
}

#[test]
fn a_failed_recovery_is_told_to_its_end() {
    let (lab, line) = (Lab::new(), "check cluster --property recovers");
    says(
        &lab,
        &format!("{line} --records 0"),
        1,
        &[
            "Then broker 1 starts",
            "In the end, the partition has no leader",
        ],
    );
    says(
        &lab,
        &format!("{line} --profile kafka-0.10.2 --disk-losses 1 --shutdowns 1"),
        1,
        &["is halted."],
    );
}

#[test]
fn a_replay_names_the_violation_that_it_expects_at_one_moment() {
    let lab = Lab::new();
    says(
        &lab,
        "check cluster --profile kafka-4.4 --faults 1 --show story --save run.toml",
        1,
        &["once a reassignment adds that broker again"],
    );
    says(
        &lab,
        "replay run.toml --no-files",
        0,
        &[
            "! a broker that could be elected lacked committed records, as the scenario expects (candidates-complete)",
            "Passed: the scenario showed removed-replica-elected",
        ],
    );
    let json = lab
        .run_line("isrlab replay run.toml --no-files --format json")
        .json();
    assert_eq!(json["findings"][0]["property"], "candidates-complete");
}

#[test]
fn a_requested_story_explains_an_unclean_election_and_is_open_on_the_page() {
    let lab = Lab::new();
    says(
        &lab,
        "check cluster --disk-losses 2 --property committed-is-kept --out o",
        1,
        &[
            "broker 2 is refused registration",
            "elects broker 1 uncleanly, as the last known leader",
            "At its end, the logs are [] on broker 1, [] on broker 2.",
        ],
    );
    let page = lab.read("o/report.html");
    assert!(page.contains(r#"id="trace-0" open>"#) && page.contains(r#"id="trace-1">"#));
}

#[test]
fn the_headline_names_switches_and_given_steps() {
    for (options, part) in [
        (
            "--faults 1",
            "under kafka-4.4 without removed-replica-elected,",
        ),
        ("--steps fence-1", "elected (only the given steps),"),
        (
            "--search removed-replica-elected --allow reassigned-to-target",
            "(kafka-4.4 without removed-replica-elected),",
        ),
    ] {
        says(
            &Lab::new(),
            &format!("check cluster --fixed removed-replica-elected {options}"),
            0,
            &[part],
        );
    }
}

#[test]
fn a_repeated_proposal_can_overtake_the_first() {
    let lab = Lab::new();
    let search =
        "check cluster --min-isr 1 --fencings 2 --delays 2 --late alter-partition --late fetch";
    says(&lab, search, 0, &[]);

    let with_timeout = format!("{search} --proposal-timeouts 1");
    says(&lab, &with_timeout, 1, &["violates candidates-complete"]);
    says(
        &lab,
        &format!("{with_timeout} --fixed late-proposal"),
        0,
        &[],
    );

    lab.run_line("isrlab check cluster --proposal-timeouts 1")
        .code(2)
        .err_has("add --delays N");
}

#[test]
fn the_help_fits_on_two_screens_and_list_has_the_bugs() {
    let lab = Lab::new();
    let help = lab.run_line("isrlab check cluster --help").code(0).out;
    assert!(help.lines().count() <= 100, "{help}");
    assert!(
        unwrapped(&help).contains("isrlab list --profiles"),
        "{help}"
    );
    lab.run_line("isrlab list --profiles")
        .out_has("\nKAFKA-1097 ");
}
