//! The scenario `rule-trial` fails the rules that do harm in timed runs, and `check isr` leads to it.

use super::harmful::{CHECK, lab};

const TRIAL: &str = "isrlab sweep rule-trial --strict --no-files";

/// Options that make a search of the model small.
const SMALL: &str = "--start established --followers 1";

#[test]
#[ignore = "slow: .ci/run"]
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
        (
            "must-advance.toml",
            "✗ commits resume while another topic uses up the throttle",
        ),
        ("old-base.toml", "✗ a healthy follower stays in the ISR"),
        (
            "slow-spare.toml",
            "✗ writes continue while a follower stays slow",
        ),
        (
            "gives-up.toml",
            "✗ under kafka-4.4+gives-up, an ISR member was below the high watermark (high-watermark-within-isr)",
        ),
    ] {
        lab.run_line(&format!("{TRIAL} --rule {rule} --seeds 1 --verbose"))
            .code(1)
            .out_has(harm);
    }
}

#[test]
#[ignore = "slow: .ci/run"]
fn the_expectations_apply_with_another_profile_and_with_parameters() {
    let lab = lab();
    let line = format!("{TRIAL} --rule probation.toml --profile kafka-3.9 --seeds 1");
    lab.run_line(&line).code(0).out_has("11 expectations held");

    lab.run_line(&format!("{line} --set rule.periods=20 --duration 100s"))
        .code(1)
        .out_has("✗ writes continue during a rolling restart");

    // Each value of the parameter has a column of waits beside Kafka's.
    lab.run_line(&format!(
        "{TRIAL} --rule probation.toml --seeds 1 --vary rule.periods=1,20 --duration 100s"
    ))
    .code(1)
    .out_has("topic restart longest wait max 25 s");
}

#[test]
fn the_longest_wait_of_all_hides_no_other_situation() {
    // A stopped follower is removed after 1 to 1.5 lag times of 10 s, or after 3 to 3.5 under this rule.
    lab()
        .run_line(&format!("{TRIAL} --rule tripled.toml --seeds 1"))
        .code(0)
        .out_has("topic dies-again longest wait max 45 s 13.35 s 33.35 s")
        .out_has("topic no-controller longest wait max 180 s 145.00 s 145.00 s");
}

#[test]
fn a_base_replaces_the_rule_of_a_version_in_a_model_check() {
    let lab = lab();
    lab.write("old.toml", "base = 'post-4485'");

    // Kafka 4.4 has the fix of KAFKA-7128, so that bug excuses no rule that brings it back.
    let election = "--lag 2 --followers 1 --start election --behaviour any";
    lab.run_line(&format!(
        "isrlab check isr --rule old.toml --profile kafka-4.4 {election}"
    ))
    .code(1)
    .out_has("without records that the previous leader committed");
}

#[test]
fn a_base_stays_with_a_fix_and_goes_with_its_rule() {
    let lab = lab();
    let scenario = "title = 'Many small requests'\nduration = '21s'\nbrokers = 2\n\
        settings = { replica.lag.time.max.ms = '4s' }\n\
        topic = [{ name = 't', replicas = [1, 2] }]\n\
        producer = [{ name = 'p', acks = 1, rate = '200/s', linger.ms = 0 }]\n\
        link.follower.latency = '10ms'\n\
        expect = [{ that = 'the follower stays', holds = 'isr_shrinks == 0' }]";
    lab.write("small.toml", scenario);
    let replay = "isrlab replay small.toml --rule old-base.toml --no-files";

    lab.run_line(&format!(
        "{replay} --profile kafka-2.0 --set fixed=KAFKA-7128"
    ))
    .code(1)
    .out_has("Kafka without the rule old-base: the check held");

    // This version has the bug itself, so the rule is not to blame.
    lab.run_line(&format!("{replay} --profile kafka-0.10.1"))
        .code(1)
        .out_lacks("Kafka without the rule");
    lab.run_line(&format!(
        "{replay} --profile kafka-0.10.1 --set fixed=KAFKA-4485"
    ))
    .code(1);
}

#[test]
fn a_base_decides_whom_commits_wait_for_under_an_older_version() {
    let lab = lab();
    lab.write("newer.toml", "base = 'post-4485'");
    let replay = "isrlab replay produce-stall --rule newer.toml --no-files --format json";
    let failed = ["kafka-0.10.1", "kafka-0.10.2"].map(|version| {
        let results = lab
            .run_line(&format!("{replay} --profile {version}"))
            .json();
        results["cells"][0]["metrics"]["records_failed"]["max"].as_f64()
    });
    assert!(
        failed[0] > Some(0.0) && failed[0] == failed[1],
        "{failed:?}"
    );
}

#[test]
fn a_base_keeps_the_fixes_that_do_not_replace_it() {
    let lab = lab();
    lab.write("same.toml", "base = 'post-4485'");
    let options = "--rule same.toml --profile kafka-0.10.2 --set fixed=KAFKA-7128,produce-stall";
    let line = format!("isrlab replay produce-stall {options} --no-files --format json");

    let results = lab.run_line(&line).json();
    assert_eq!(results["cells"][0]["metrics"]["records_failed"]["max"], 0.0);
}

#[test]
fn a_base_cannot_replace_a_profile_that_is_only_a_rule() {
    let lab = lab();
    for command in [
        "check isr --profile equal-leo",
        "replay healthy --profile equal-leo",
        "fuzz --profile equal-leo+old-base",
    ] {
        lab.run_line(&format!("isrlab {command} --rule old-base.toml"))
            .code(2)
            .err_has("has base = \"pre-4485\", so it cannot run on top of equal-leo");
    }
}

#[test]
#[ignore = "a large search: .ci/full searches"]
fn kafka_and_hold_needed_pass_the_trial_with_200_seeds() {
    lab()
        .run_line(&format!("{TRIAL} --rule hold-needed --seeds 200"))
        .code(0)
        .out_has("11 expectations held");
}

#[test]
fn a_passed_check_names_the_trial_with_the_parameters_of_the_rule() {
    let lab = lab();
    let rule = "joins = 'base && since_caught_up <= periods * lag_time_max'";
    lab.write("mine.toml", format!("{rule}\nparameters.periods = 2"));

    let options = "--set rule.periods=1 --set replica.lag.time.max.ms=20s --lag 2 --followers 1";
    lab.run_line(&format!("{CHECK} --rule mine.toml --profile kafka-3.9 {options}"))
        .code(0)
        .out_has("isrlab sweep rule-trial --rule mine.toml --set rule.periods=1 --profile kafka-3.9 --profile kafka-3.9+mine");
}

#[test]
fn a_rule_that_does_not_fit_one_default_lag_time_is_checked_at_the_other() {
    let line = format!("{CHECK} --rule check-thirds.toml --behaviour diligent {SMALL}");
    lab()
        .run_line(&line)
        .code(3)
        .out_has("check-thirds at 30 s")
        .out_has("Not checked: check-thirds with a replica.lag.time.max.ms of 10 s");
}

#[test]
fn the_check_says_how_to_accept_a_rule_that_counts_records() {
    let lab = lab();
    lab.write("mine.toml", "joins = 'base && (lag <= 2 || caught_up)'");
    let line = format!("{CHECK} --rule mine.toml --lag 2 --followers 1");

    lab.run_line(&line)
        .code(3)
        .out_has("add --allow commits-resume");
    lab.run_line(&format!("{line} --allow commits-resume"))
        .code(0)
        .out_has("sweep rule-trial");
}
