//! Tests of `isrlab check isr`.

use isrlab_checker::Verdict;
use snapbox::{assert_data_eq, file};

use super::counterexample::results;
use super::output::run;
use crate::common::Lab;

const SMALL: &str = "isr --followers 1 --lag 2 --gap 1 --start established";

/// Checks with one follower, and returns the exit code and the properties that fail.
fn failures(lab: &Lab, options: &str) -> (u8, String) {
    let got = lab.run_line(&format!("{PATIENT} --followers 1 {options} --format json"));
    let json: serde_json::Value = serde_json::from_str(&got.out).expect(&got.err);
    let cells = json["matrix"].as_array().unwrap().iter();
    let names = cells
        .filter(|cell| cell["fails"] == true)
        .map(|cell| cell["property"].as_str().unwrap());
    (
        got.code as u8,
        names
            .into_iter()
            .collect::<std::collections::BTreeSet<_>>()
            .into_iter()
            .collect::<Vec<_>>()
            .join(" "),
    )
}

#[test]
#[ignore = "slow: .ci/run"]
fn a_rule_fails_by_the_guarantees_that_it_violates() {
    let lab = Lab::new();
    for (options, expected) in [
        ("pre-4485", "no-flapping rejoins-isr stays-in-isr"),
        ("proposed-4485", "rejoins-isr"),
        ("post-4485 --strict", ""),
        (
            "hybrid --rule hybrid --writes 1 --set replica.lag.time.max.ms=10s --set rule.records=2",
            "commits-resume leaves-isr",
        ),
        (
            "equal-leo --gap 2",
            "new-leader-keeps-isr no-flapping rejoins-isr stays-in-isr",
        ),
        ("proposed-4485 --allow rejoins-isr", ""),
        ("pre-4485 --allow rejoins-isr", "no-flapping stays-in-isr"),
        ("pre-4485 --allow all --require g1", ""),
        ("pre-4485 --allow all --require no-flapping", "no-flapping"),
        ("post-4485 --require g2-at-removal", "g2-at-removal"),
        ("post-4485 --require commits-alone", "commits-alone"),
    ] {
        let expected = ((!expected.is_empty()).into(), expected.to_owned());
        assert_eq!(
            failures(&lab, &format!("--lag 2 --profile {options}")),
            expected,
            "{options}"
        );
    }
    for (rule, expected) in [
        ("joins = 'false'", "rejoins-isr"),
        ("leaves = 'false'", "commits-resume leaves-isr"),
        (
            "high.watermark.waits = 'base || offset >= 0'",
            "commits-resume",
        ),
        // This only goes wrong after an election.
        (
            "leaves = 'base && offset >= 0'",
            "commits-resume leaves-isr",
        ),
        (
            "leaves = 'base && offset != hw'",
            "commits-resume leaves-isr",
        ),
        (
            "high.watermark.waits = 'false'\njoins = 'true'",
            "earlier-commits g1 has-committed",
        ),
    ] {
        lab.write("mine.toml", rule);
        assert_eq!(
            failures(&lab, "--lag 2 --rule mine.toml"),
            (1, expected.to_owned()),
            "{rule}"
        );
    }
}

#[test]
fn a_new_leader_removes_a_follower_only_if_it_has_two() {
    let results = results("isr --profile post-4485 --lag 2 --start election --behaviour diligent");
    let cells = results
        .matrix
        .iter()
        .filter(|cell| cell.property == "new-leader");
    assert_eq!(
        cells.map(|cell| cell.verdict).collect::<Vec<_>>(),
        [Verdict::Holds, Verdict::Violated]
    );
}

#[test]
fn an_untested_guarantee_is_not_green() {
    for options in ["--start election --behaviour diligent", "--behaviour any"] {
        for (gate, expected) in [("", 0), ("--strict", 3), ("--require stays-in-isr", 3)] {
            let (code, out, _) = run(&format!(
                "isr --profile post-4485 --followers 1 --lag 2 {options} {gate}"
            ));
            assert!(
                code == expected && out.contains("? not tested") && !out.contains("\n\nPassed."),
                "{out}"
            );
        }
    }
    let (code, out, _) = run(&format!("{SMALL} --profile equal-leo --writes 0 --strict"));
    assert!(code == 3 && out.contains("\"append\""), "{out}");
}

#[test]
fn a_shortest_time_that_was_measured_is_not_listed_as_never_tested() {
    Lab::new()
        .run_line(&format!(
            "isrlab check {SMALL} --profile post-4485 --verbose"
        ))
        .out_has("tolerates")
        .out_lacks("property \"tolerates\"");
}

#[test]
fn counterexamples_are_stories() {
    let names = [
        "stays-in-isr",
        "g1",
        "leaves-isr",
        "rejoins-isr",
        "no-flapping",
        "g2",
        "new-leader",
    ];
    let properties = names.map(|name| format!(" --property {name}")).concat();
    let out = run(&format!("isr --profile pre-4485 --followers 1{properties}")).1;
    assert_data_eq!(out, file!["../../golden/check-isr-stories.txt"].raw());
}

#[test]
fn bounds_follow_the_lag_time() {
    let out = run(
        "isr --profile equal-leo --followers 1 --set replica.lag.time.max.ms=30s --property leaves-isr --verbose",
    )
    .1;
    assert!(
        out.contains("✓ 45 s") && out.contains("Broker 2 does not fetch for 45 s."),
        "{out}"
    );
}

#[test]
fn a_limit_of_memory_makes_it_inconclusive() {
    let (code, out, _) = run(&format!("{SMALL} --max-memory 1MB"));
    assert_eq!(code, 3, "{out}");
    assert!(out.contains("stopped (memory)"), "{out}");
}

/// Lifts the default limit on states, which the largest searches here must not depend on.
const PATIENT: &str = "isrlab check isr --timeout 1h";

/// Saves the second search of a rule that has durations of its own.
const AT_10_S: &str = "--set replica.lag.time.max.ms=10s";

const ESTABLISHED: &str = "--start established --behaviour returning";

#[test]
fn an_own_rule_mixes_with_a_built_in_one() {
    let line = format!(
        "{PATIENT} {ESTABLISHED} {AT_10_S} --followers 1 --profile post-4485 --profile rejoin-wait --rule rejoin-wait --set rule.wait=20s --verbose"
    );
    Lab::new()
        .run_line(&line)
        .code(3)
        .out_has("✓ 10 s ✓ 22.5 s")
        .out_has("For rejoin-wait: The model has no controller");
}

#[test]
fn the_summary_says_what_the_model_leaves_out() {
    // With two ticks in the lag time, nothing happens during a wait of 5 s.
    let rule = "--rule rejoin-wait --set rule.wait=5s";
    let line = format!("{PATIENT} --start established --behaviour diligent {AT_10_S} {rule}");
    let lab = Lab::new();
    lab.run_line(&line)
        .code(3)
        .out_has("Bounds: any number of followers")
        .out_lacks("Warning");
    lab.run_line(&format!("{line} --lag 2"))
        .code(3)
        .out_has("Warning: at --lag 2 no event happens at");
}

#[test]
fn a_violation_with_a_slow_follower_replays() {
    let lab = Lab::new();
    lab.write("part.toml", "joins = 'base || offset < previous_leo'");
    let options = "--lag 2 --start established --behaviour any --rule part.toml --save saved.toml";
    lab.run_line(&format!("{PATIENT} {options}")).code(1);
    lab.run_line("isrlab replay saved.toml --no-files").code(1);
}

#[test]
fn the_model_refuses_what_it_cannot_represent() {
    let lab = Lab::new();
    lab.write(
        "named.toml",
        "[[invariant]]\nname = 'a'\ncondition = 'fault(\"gc\")'",
    );
    for (options, reason) in [
        ("--rule kip-501", "leaves: pending_offset"),
        ("--rule hybird", "hybrid"),
        ("--rule hybrid --set rule.record=5", "records"),
        ("--rule hybrid --set duration=5s", "no such setting"),
        ("--profile equal-leo --lag 5", "choose an even --lag"),
        ("--allow g3", "accepted: a property (stays-in-isr"),
        ("--allow g1 --require g1", "contradicts"),
        ("--set min.insync.replicas=2", "needs your own --rule"),
        ("--invariants named.toml", "unknown name fault("),
    ] {
        let line = format!("isrlab check isr {options}");
        lab.run_line(&line).code(2).err_has(reason);
    }
}

#[test]
fn a_counterexample_of_an_own_rule_replays() {
    let lab = Lab::new();
    for (options, property) in [
        (
            "hybrid --start election --behaviour any --writes 1 --set rule.max_time=15s --set rule.records=2 --allow leaves-isr --allow commits-resume",
            "leaves-isr",
        ),
        (
            "rejoin-wait --start established --behaviour returning --set rule.wait=20s",
            "rejoins-isr",
        ),
    ] {
        let line = format!(
            "{PATIENT} {AT_10_S} --followers 1 --lag 2 --rule {options} --property {property} --save saved.toml"
        );
        lab.run_line(&line).code(0);
        assert!(lab.read("saved.toml").contains("[[rule]]"));
        lab.run_line("isrlab replay saved.toml --no-files").code(0);
    }
}

#[test]
fn an_invariant_is_a_guarantee_of_a_built_in_rule() {
    let lab = Lab::new();
    for (within, code) in [("5s", 0), ("4s", 1)] {
        let invariant = "name = 'fresh'\npremise = 'in_isr && lag > 0'\ncondition = 'since_caught_up <= lag_time_max'";
        lab.write(
            "fresh.toml",
            format!("[[invariant]]\n{invariant}\nwithin = '{within}'"),
        );
        let options = "--followers 1 --start established --behaviour any --invariants fresh.toml --property fresh";
        lab.run_line(&format!("{PATIENT} {options} --save saved.toml"))
            .code(code)
            .out_has("has been false for 5 s");
        assert_eq!(lab.read("saved.toml").contains("[[invariant]]"), code == 1);
        lab.run_line("isrlab replay saved.toml --no-files")
            .code(code);
    }
}

#[test]
fn a_limit_stops_a_huge_number_of_elections() {
    let lab = Lab::new();
    lab.write(
        "slack.toml",
        "base = 'pre-4485'\ncaught.up.now = 'lag <= 2 || lag == 20'",
    );
    for limit in ["--timeout 200ms", "--max-states 500", "--max-memory 1MB"] {
        let line =
            format!("isrlab check isr --rule slack.toml --followers 2 --start election {limit}");
        lab.run_line(&line)
            .code(3)
            .out_has("Not finished: slack.")
            .out_has("A search gets smaller")
            .out_has("The options --lag 2,");
    }
}

#[test]
fn only_a_rule_that_counts_no_replicas_is_advised_to_use_one_follower() {
    let lab = Lab::new();
    for (joins, is_advised) in [("base", true), ("base || isr_size > 2", false)] {
        lab.write("mine.toml", format!("joins = '{joins}'"));
        let got = lab.run_line("isrlab check isr --rule mine.toml --max-states 10");
        let text = crate::common::unwrapped(&got.out_has("Not finished: mine.").out);
        assert_eq!(text.contains("--followers 1"), is_advised, "{text}");
    }
}

#[test]
#[ignore = "slow: .ci/run"]
fn the_saved_run_is_the_first_violation_that_the_simulator_can_replay() {
    let lab = Lab::new();
    lab.write(
        "mine.toml",
        "joins = 'offset >= hw || previous_offset >= hw'",
    );
    let line = format!("{PATIENT} --rule mine.toml --lag 2 --save run.toml");

    // Only a restart violates `has-committed`, which is the first failure. A probe is no substitute for it.
    lab.run_line(&format!("{line} --followers 1 --start established"))
        .err_has("this run has a restart");
    assert!(!lab.path("run.toml").exists());

    lab.run_line(&format!("{line} --start election --behaviour any"))
        .code(1);
    assert!(lab.read("run.toml").contains("violates earlier-commits"));
}

#[test]
fn a_saved_run_numbers_its_steps_as_the_terminal_does() {
    let lab = Lab::new();
    let options = "--profile pre-4485 --followers 1 --lag 2 --property stays-in-isr";
    lab.run_line(&format!("isrlab check isr {options} --save run.toml"))
        .out_has("5. 15 s: The leader removes broker 2");

    // The terminal leaves out the ISR check at 5 s, which has no effect.
    let saved = lab.read("run.toml");
    assert!(saved.contains("the leader looks for slow followers.\n"));
    assert!(saved.contains("(the limit is 10 s) (step 5)."));
    assert!(saved.contains("step 5: the leader removes broker 2"));
}

#[test]
fn a_rule_runs_on_top_of_the_profile() {
    let lab = Lab::new();
    lab.write("same.toml", "joins = 'base'");
    let line =
        format!("{PATIENT} --rule same.toml --lag 2 --start established --behaviour diligent");
    lab.run_line(&line)
        .code(3)
        .out_has("No tested guarantee is violated");
    lab.run_line(&format!("{line} --profile pre-4485 --save run.toml"))
        .code(1);
    lab.run_line("isrlab replay run.toml --no-files")
        .code(1)
        .out_has("✗ a leader removed followers that kept up (stays-in-isr)")
        .out_has("pre-4485+same");
}

#[test]
fn only_a_rule_that_reads_the_minimum_may_stop_commits_below_it() {
    let lab = Lab::new();
    let line = format!(
        "{PATIENT} --rule mine.toml --start established --behaviour any --lag 2 --set min.insync.replicas=2 --property commits-resume"
    );
    for (waits, code) in [
        ("base || isr_size < min_isr", 0),
        ("base || isr_size <= min_isr", 1),
        ("true", 1),
    ] {
        lab.write("mine.toml", format!("high.watermark.waits = '{waits}'"));
        let got = lab.run_line(&line).code(code);
        assert_eq!(
            got.out.contains(
                "Under mine, the leader can let a stopped or slow follower delay commits"
            ),
            code == 1
        );
    }
}

#[test]
#[ignore = "slow: .ci/run"]
fn a_version_has_its_own_rule_and_lag_time() {
    let lab = Lab::new();
    let line = format!(
        "{PATIENT} {ESTABLISHED} --followers 1 --lag 2 --profile kafka-2.0.1 --profile kafka-4.4"
    );
    lab.run_line(&format!("{line} --verbose"))
        .code(0)
        .out_has("epoch-start")
        .out_has("For kafka-2.0.1: A follower may stay behind for 10 s")
        .out_has("For kafka-4.4: A follower may stay behind for 30 s");
    lab.write("soon.toml", "[[invariant]]\nname = 'leaves-soon'\npremise = 'in_isr && lag > 0 && since_caught_up > 5s'\n\
         condition = '!in_isr'\nwithin = '20s'");
    for (options, code, failed) in [
        ("kafka-4.4", 1, "leaves-soon"),
        ("kafka-4.4 --rule equal-leo", 1, "leaves-soon"),
        // Nothing fails, but these options leave the guarantees about elections untested.
        ("kafka-4.4 --set replica.lag.time.max.ms=10s", 3, ""),
        ("kafka-2.1", 3, ""),
    ] {
        let options = format!(
            "--start established --behaviour any --invariants soon.toml --profile {options}"
        );
        assert_eq!(
            failures(&lab, &options),
            (code, failed.to_owned()),
            "{options}"
        );
    }
}

#[test]
#[ignore = "slow: .ci/run"]
fn a_comparison_with_one_value_is_not_tested() {
    let lab = Lab::new();
    let line = format!("{PATIENT} --followers 1 --lag 2 --rule");
    for (rule, named) in [
        (
            "high.watermark.waits = 'base && isr_size <= 3'",
            "\"isr_size <= 3\" in high.watermark.waits of mine (always true)",
        ),
        (
            "joins = 'base || limit > 1'\nparameters.limit = 0",
            "\"limit > 1\" in joins of mine (always false)",
        ),
    ] {
        lab.write("mine.toml", rule);

        lab.run_line(&format!("{line} mine.toml"))
            .code(3)
            .out_has(named);
    }
    // Some of its comparisons are false only after an election, or with a slow follower.
    lab.run_line(&format!("{line} equal-leo")).code(0);
}

#[test]
fn only_a_built_in_rule_promises_whom_the_high_watermark_waits_for() {
    let lab = Lab::new();
    lab.write(
        "mine.toml",
        "high.watermark.waits = 'in_isr || base && offset >= 0'",
    );
    let line = format!(
        "{PATIENT} --followers 1 --lag 2 --rule mine.toml --profile mine --profile equal-leo"
    );
    lab.run_line(&format!("{line} --strict --verbose"))
        .code(0)
        .out_has("high-watermark-advances");
    lab.run_line(&format!("{line} --require high-watermark-advances"))
        .code(3);
}

#[test]
fn a_search_that_cannot_test_commits_does_not_pass_them() {
    let lab = Lab::new();
    for (waits, options, code) in [
        ("'true'", "--behaviour diligent --require commits-resume", 3),
        (
            "'base || min_isr > 1'",
            "--set min.insync.replicas=3 --require commits-resume",
            3,
        ),
        (
            "'true'\nleaves = 'base && min_isr > 0'",
            "--start established --behaviour any",
            1,
        ),
    ] {
        lab.write("mine.toml", format!("high.watermark.waits = {waits}"));
        lab.run_line(&format!(
            "{PATIENT} --rule mine.toml --followers 1 --lag 2 {options}"
        ))
        .code(code);
    }
}

#[test]
fn a_rule_can_keep_a_majority_when_all_followers_fall_behind_together() {
    let lab = Lab::new();
    lab.write(
        "two.toml",
        "[[invariant]]\nname = 'two'\ncondition = 'isr_size >= 2'",
    );
    let options = "--rule mine.toml --profile mine --invariants two.toml --allow all --require two";
    for (leaves, code) in [("base && isr_size - 1 > replicas / 2", 0), ("base", 1)] {
        lab.write(
            "mine.toml",
            format!("base = 'pre-4485'\nleaves = '{leaves}'"),
        );
        lab.run_line(&format!(
            "isrlab replay kafka-4485 --set replica.lag.time.max.ms=2s --duration 7s --no-files {options}"
        ))
        .code(code);
    }
}

#[test]
fn a_named_probe_does_not_hide_a_failure() {
    let line = "isrlab check isr --followers 1 --lag 2 --start established --profile proposed-4485 --property tolerates";
    let lab = Lab::new();
    lab.run_line(line)
        .code(1)
        .out_has("The check fails because of rejoins-isr.")
        .out_has("the property tolerates");

    // Beside a guarantee, the probe no longer matters.
    lab.run_line(&format!("{line} --property stays-in-isr"))
        .code(0)
        .out_lacks("rejoins-isr");
}

#[test]
fn a_rule_that_removes_just_one_healthy_follower_fails() {
    let lab = Lab::new();
    lab.write(
        "two.toml",
        "base = 'post-4485'\nleaves = 'base || isr_size > 2'",
    );
    lab.run_line("isrlab check isr --rule two.toml --lag 2 --start established --behaviour diligent --allow all --require stays-in-isr").code(1);
}

#[test]
fn a_commit_that_waits_for_a_removed_follower_names_the_expression() {
    let lab = Lab::new();
    let rule = "leaves = 'base || since_fetch > lag_time_max / 2 && offset != leo'";
    lab.write("mine.toml", rule);
    let line =
        "isrlab check isr --rule mine.toml --profile mine --followers 1 --property commits-resume";
    let out = crate::common::unwrapped(&lab.run_line(line).code(1).out);
    assert!(
        out.contains("because high.watermark.waits is true"),
        "{out}"
    );
}

#[test]
fn a_search_that_did_not_count_its_transitions_does_not_show_zero() {
    let lab = Lab::new();
    lab.write("mine.toml", "joins = 'base'");
    let line =
        "isrlab check isr --rule mine.toml --profile mine --followers 1 --max-states 100 --verbose";
    let out = lab.run_line(line).code(3).out;
    let rows = out.lines().filter_map(|row| row.split_once("? stopped"));
    // The last two numbers of a row are its transitions and its depth.
    let transitions = rows.map(|(numbers, _)| numbers.split_whitespace().nth_back(1));
    let transitions: Vec<_> = transitions.flatten().collect();
    assert!(transitions.contains(&"–"), "{out}");
    assert!(!transitions.contains(&"0"), "{out}");
}
