//! The scenario `rule-trial` fails the rules that do harm in timed runs, and `check isr` leads to it.

use crate::harmful_rules::{CHECK, lab};

const TRIAL: &str = "isrlab sweep rule-trial --strict --no-files";

/// Options that make a search of the model small.
const SMALL: &str = "--start established --followers 1";

#[test]
fn each_harmful_rule_fails_in_its_situation() {
    let lab = lab();
    lab.write("idle.toml", "joins = 'base && offset > previous_offset'");
    for (rule, harm) in [
        ("caught-up-join", "✗ commits resume under a throttle"),
        ("complete-reads.toml", "✗ commits resume under a throttle"),
        (
            "exact-read.toml",
            "✗ the ISR is full after a rolling restart",
        ),
        (
            "exact-probation.toml",
            "✗ a follower rejoins after it has refilled its disk",
        ),
        (
            "exact-caught-up.toml",
            "✗ a healthy follower stays in the ISR",
        ),
        ("idle.toml", "✗ the ISR of an idle partition is full"),
        ("hybrid", "✗ writes continue when a follower dies again"),
        ("gives-up.toml", "(high-watermark-within-isr)"),
    ] {
        lab.run_line(&format!("{TRIAL} --rule {rule} --seeds 1 --verbose"))
            .code(1)
            .out_has(harm);
    }
}

#[test]
fn the_expectations_apply_with_another_profile_and_with_parameters() {
    let lab = lab();
    let line = format!("{TRIAL} --rule probation.toml --profile kafka-3.9 --seeds 1");
    lab.run_line(&line).code(0).out_has("9 expectations held");

    lab.run_line(&format!("{line} --set rule.periods=20"))
        .code(1)
        .out_has("✗ writes continue during a rolling restart");
    lab.run_line(&format!("{line} --vary rule.periods=1,20"))
        .code(1);
}

#[test]
#[ignore = "a large search: .ci/full searches"]
fn kafka_passes_the_trial_with_200_seeds() {
    lab()
        .run_line(&format!("{TRIAL} --seeds 200"))
        .code(0)
        .out_has("9 expectations held");
}

#[test]
fn a_passed_check_names_the_trial_with_the_parameters_of_the_rule() {
    let lab = lab();
    let rule = "joins = 'base && since_caught_up <= periods * lag_time_max'";
    lab.write("mine.toml", format!("{rule}\nparameters.periods = 2"));

    let options = "--set rule.periods=1 --set replica.lag.time.max.ms=20s --lag 2 --followers 1";
    lab.run_line(&format!("{CHECK} --rule mine.toml --profile kafka-3.9 {options}"))
        .code(0)
        .out_has("isrlab sweep rule-trial --rule mine.toml --set rule.periods=1 --profile kafka-3.9 --strict");
}

#[test]
fn a_rule_that_does_not_fit_one_default_lag_time_is_checked_at_the_other() {
    let line = format!("{CHECK} --rule check-thirds.toml --behaviour diligent {SMALL}");
    lab()
        .run_line(&line)
        .code(0)
        .out_has("check-thirds at 30 s")
        .out_has("Not checked: check-thirds with a replica.lag.time.max.ms of 10 s");
}

#[test]
fn the_check_says_how_to_accept_a_rule_that_counts_records() {
    let lab = lab();
    lab.write("mine.toml", "joins = 'base && (lag <= 2 || caught_up)'");
    let line = format!("{CHECK} --rule mine.toml --lag 2 --followers 1");

    lab.run_line(&format!("{line} --strict"))
        .code(3)
        .out_has("run without --strict");
    lab.run_line(&line).code(0).out_has("sweep rule-trial");
}
