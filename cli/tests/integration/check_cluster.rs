//! The files and errors of `isrlab check cluster`.

use crate::common::Lab;

#[test]
fn a_saved_scenario_shows_the_violation_and_not_with_the_fix() {
    for rule in ["removed-replica-elected", "cleared-elr", "stale-min-isr"] {
        let lab = Lab::new();
        lab.run_line(&format!(
            "isrlab check cluster --rule {rule} --save run.toml"
        ))
        .code(1);
        lab.run_line("isrlab replay run.toml").code(0);
        lab.write(
            "fixed.toml",
            format!("fixed = ['{rule}']\n{}", lab.read("run.toml")),
        );
        lab.run_line("isrlab replay fixed.toml").code(1);
    }
}

#[test]
fn a_counterexample_that_no_timed_run_shows_is_not_saved() {
    let lab = Lab::new();
    // The follower catches up within the step in which it joins too early.
    lab.run_line("isrlab check cluster --rule no-epoch-start-check --save run.toml")
        .err_has("does not show the violation");
    assert!(!lab.path("run.toml").exists());
}

#[test]
fn bad_options_are_refused() {
    for (options, error) in [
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
