//! `isrlab reproduce` without Java.

use isrlab_runner::{CheckKind, Outcome, Plan, PlanResults, Sampling, Statistic, Stop, run};
use isrlab_sim::event::{Cause, NoObserver};
use isrlab_validation::compare::PredictionRow;
use isrlab_validation::recording::Recording;
use isrlab_validation::{Disturbance, Reproduction, evaluate, reproduction};

use crate::common::{Got, Lab, unwrapped};

#[test]
fn bad_input_and_missing_programs_give_no_verdict() {
    let missing = if cfg!(windows) { "use WSL" } else { "java" };
    for (options, message) in [
        ("nowhere", "expected a release"),
        ("9.9.9", "--profile"),
        ("4.4.0 --profile pre-4485", "cannot run with the profile"),
        ("4.4.0 --classpath nowhere", "--classpath nowhere"),
        ("4.4.0 --classpath . --out .", "would replace the input"),
        (
            "4.4.0 --fixed cleared-elr",
            "accepted are caught-up-join, expired-first-attempt",
        ),
        (
            "4.3.1 --fixed forgotten-proposal",
            "does not fit Kafka 4.3.1",
        ),
        (
            "4.4.0 --fixed forgotten-proposal,stale-fetch-offset",
            missing,
        ),
        ("4.4.0 --repeat 0", "--repeat"),
        ("4.4.0", missing),
    ] {
        let (lab, line) = (
            Lab::new(),
            format!("reproduce forgotten-proposal --kafka {options}"),
        );
        let mut command = lab.command(&line.split(' ').collect::<Vec<_>>());
        let output = command.env("PATH", "").env_remove("JAVA_HOME").output();
        Got::of(line, output.unwrap())
            .code(2)
            .out_is("")
            .err_has(message);
        assert!(!lab.path("isrlab-out").exists(), "{options}");
    }
}

/// Returns a run whose controller was to be down from 5 s to 13 s. It still replayed its log at 20.3 s.
fn late_controller() -> Recording {
    let json = include_str!(
        "../../../../kafka/validation/recordings/misses/broker-and-controller-4.4.0.json"
    );
    serde_json::from_str(json).unwrap()
}

#[test]
fn a_fault_may_end_one_second_late() {
    // The process started at 9,931 ms, and had needed 3,071 ms before the run.
    let mut recording = late_controller();
    for (delay_ms, count) in [(1_000, 0), (1_001, 1)] {
        recording.actions[2].inactive_until_ms = Some(9_931 + 3_071 + delay_ms);
        assert_eq!(recording.late_faults().len(), count);
    }
}

#[test]
fn the_report_counts_the_runs_and_shows_only_observed_facts() {
    let scenario = isrlab_scenarios::Scenario::from_library("forgotten-proposal");
    let mut plan = Plan::replay(scenario.unwrap(), "t");
    plan.mode = isrlab_runner::Mode::Reproduce;
    plan.seeds.count = 3;
    let cell = plan.prepare(0).unwrap();
    let run = run(&cell, 1, Sampling::ForChecks, &mut NoObserver, &mut |_| {
        true
    });
    let mut summary = run.unwrap().unwrap().summary;
    let real = Reproduction {
        outcomes: vec![Outcome::Passed, Outcome::Failed, Outcome::Incomplete],
        compared_run: 2,
        late_faults: late_controller().late_faults(),
        controller_resignations: 3,
        comparison: vec![
            PredictionRow {
                name: "election_first_ms after 7 s".into(),
                real: "198".into(),
                simulated: "500 to 2000".into(),
                width: "75 %".into(),
                agrees: true,
                is_trivial: false,
            },
            PredictionRow {
                name: "produce_wait_ms_max".into(),
                real: "3011".into(),
                simulated: "3000".into(),
                width: "0 %".into(),
                agrees: true,
                is_trivial: false,
            },
        ],
        simulated: summary.history.violations.first().copied(),
        ..Reproduction::default()
    };
    for violation in &mut summary.history.violations {
        violation.cause = Cause::Unknown;
    }
    let record = evaluate(&cell, summary, Disturbance::None);
    let stop = Stop::Because("the harness failed".into());
    let results = PlanResults::of_real::<()>(&plan, String::new(), stop, [Ok(record)]).unwrap();
    assert_eq!(
        results.cells[0]
            .metric("hw_stalled".parse::<Statistic>().unwrap())
            .count(),
        0
    );
    let text = unwrapped(&reproduction(&results, &real, &[], None).text());
    assert!(!text.contains("interrupted"), "{text}");
    for part in [
        "? the harness failed why 1 of 3 runs finished",
        "The controller resigned 3 times after an exception.",
        "A violation occurred in 1 of 3 runs; 1 had no verdict. The table shows run-2.",
        "There the cause is forgotten-proposal.",
        "slowest producer callback 3.011 s",
        "first election, from 7 s 198 ms 500 ms to 2 s 75 % yes",
    ] {
        assert!(text.contains(part) && !text.contains("unknown"), "{text}");
    }

    let (before_checks, _) = text.split_once('✓').unwrap();
    let late = "the controller was due back at 13.0 s, but was still down 7.3 s later";
    assert!(before_checks.contains(late), "{text}");
}

#[test]
fn expectations_for_other_profiles_give_one_note() {
    let scenario = isrlab_scenarios::Scenario::from_library("kafka-4485");
    let mut plan = Plan::replay(scenario.unwrap(), "t");
    plan.mode = isrlab_runner::Mode::Reproduce;
    plan.strict = true;
    plan.profiles = vec!["kafka-0.10.1".parse().unwrap()];
    let record = evaluate(
        &plan.prepare(0).unwrap(),
        Default::default(),
        Disturbance::None,
    );
    let results =
        PlanResults::of_real::<()>(&plan, String::new(), Stop::Interrupt, [Ok(record)]).unwrap();
    let notes = results
        .checks
        .iter()
        .filter(|total| total.check.kind == CheckKind::Expectation);
    assert_eq!(
        notes
            .map(|total| (total.outcome, &*total.check.evidence))
            .collect::<Vec<_>>(),
        [(
            Outcome::Incomplete,
            "none of the scenario's expectations applies to kafka-0.10.1"
        )]
    );
}
