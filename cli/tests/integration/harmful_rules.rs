//! `check isr` rejects the harmful rules in `cli/tests/rules`, and passes the sound ones.

use serde_json::Value;

use crate::common::{Lab, root};

/// Lifts the default time limit, so that no result depends on the speed of the machine.
pub(crate) const CHECK: &str = "isrlab check isr --timeout 1h";

/// Returns a folder with the files of `cli/tests/rules`.
pub(crate) fn lab() -> Lab {
    let lab = Lab::new();
    for file in std::fs::read_dir(root().join("cli/tests/rules")).unwrap() {
        let file = file.unwrap();
        lab.write(
            file.file_name().to_str().unwrap(),
            std::fs::read(file.path()).unwrap(),
        );
    }
    lab
}

/// Returns the entry of the only profile in a property's row.
fn entry<'a>(output: &'a Value, property: &str) -> &'a Value {
    let mut rows = output["sentences"].as_array().unwrap().iter();
    &rows.find(|row| row["property"] == property).unwrap()["results"][0]
}

#[test]
fn a_harmful_rule_has_a_counterexample_that_replays() {
    let lab = lab();
    for (rule, property, harm) in [
        (
            "always-caught-up",
            "commits-resume",
            "Records waited for up to 55 s",
        ),
        ("at-hw", "commits-resume", "Records waited for up to 55 s"),
        (
            "progress",
            "commits-resume",
            "Records waited for up to 55 s",
        ),
        ("awaits-any-fetcher", "commits-resume", "Records waited"),
        (
            "joins-at-hw",
            "earlier-commits",
            "every broker loses the committed record",
        ),
        (
            "degraded",
            "has-committed",
            "high-watermark-within-isr is violated",
        ),
        ("exact-hw", "rejoins-isr", "rejoins-isr is violated"),
    ] {
        let line = format!(
            "{CHECK} --rule {rule}.toml --property {property} --save run.toml --format json"
        );
        let output = lab.run_line(&line).code(1).json();
        assert_eq!(entry(&output, property)["verdict"], "violated", "{rule}");

        lab.run_line("isrlab replay run.toml --no-files")
            .out_has("the run repeats the model's")
            .out_has(harm);
    }
}

#[test]
fn a_sound_rule_passes_for_the_clusters_that_it_names() {
    let lab = lab();
    for (rule, covers, delay) in [
        ("--profile equal-leo", "any number of followers", "15 s"),
        ("--rule combined-4485", "any number of followers", "30 s"),
        ("--rule probation.toml", "any number of followers", "17.5 s"),
        ("--rule rejoin-wait", "any number of followers", "17.5 s"),
        ("--rule kafka-19996-fix", "2 to 5 replicas", "15 s"),
    ] {
        let output = lab
            .run_line(&format!("{CHECK} {rule} --strict --format json"))
            .code(0)
            .json();
        assert_eq!(entry(&output, "commits-resume")["detail"], delay, "{rule}");
        for property in ["commits-resume", "earlier-commits", "rejoins-isr"] {
            assert_eq!(entry(&output, property)["covers"], covers, "{rule}");
        }
    }
}

#[test]
fn a_violation_in_a_larger_cluster_is_not_green() {
    let lab = lab();
    let line = format!("{CHECK} --rule minority.toml");
    lab.run_line(&line)
        .code(0)
        .out_has("! Not confirmed: minority may violate has-committed")
        .out_has("? not confirmed")
        .out_has("3 followers (2 hidden)")
        .out_has("The other followers let the high watermark rise");
    for (options, code) in [
        ("--strict", 3),
        ("--require has-committed", 3),
        ("--strict --allow has-committed --allow g1", 0),
    ] {
        lab.run_line(&format!("{line} {options}")).code(code);
    }
    lab.run_line(&format!("{line} --save run.toml"))
        .code(3)
        .err_has("hidden followers");

    for rule in [
        "caught.up.now = 'base || replicas == 5'",
        "joins = 'base || min_isr == 4'",
        // Real followers refute its violation with three replicas. That says nothing about four.
        "joins = 'base && (hw >= epoch_start || min_isr > 1) && replicas < 4'",
    ] {
        lab.write("mine.toml", rule);
        lab.run_line(&format!("{CHECK} --rule mine.toml --lag 2 --strict"))
            .code(3)
            .out_has("Not confirmed");
    }
}

#[test]
fn only_a_frozen_high_watermark_confirms_a_rule_that_waits_for_commits() {
    let lab = lab();
    lab.write("mine.toml", "joins = 'base && hw >= epoch_start'");
    let line = format!("{CHECK} --rule mine.toml --lag 2 --strict --format json");

    let output = lab
        .run_line(&format!("{line} --profile kafka-3.6"))
        .code(0)
        .json();
    assert_eq!(entry(&output, "rejoins-isr")["covers"], "1 or 2 followers");
    assert_eq!(
        entry(&output, "has-committed")["covers"],
        "any number of followers"
    );

    for options in ["", "--set min.insync.replicas=4"] {
        let output = lab.run_line(&format!("{line} {options}")).code(1).json();
        assert_eq!(entry(&output, "rejoins-isr")["verdict"], "violated");
    }
}

#[test]
fn the_delay_under_a_rule_that_counts_records_names_its_load() {
    let lab = lab();
    lab.write("mine.toml", "high.watermark.waits = 'base || lag <= 1000'");
    let output = lab
        .run_line(&format!(
            "{CHECK} --rule mine.toml --followers 1 --format json"
        ))
        .json();
    assert_eq!(
        entry(&output, "commits-resume")["detail"],
        "15 s from 100 records/s"
    );
}

#[test]
fn two_slow_followers_can_take_turns_to_block_a_commit() {
    let lab = lab();
    lab.write(
        "mine.toml",
        "leaves = 'base && since_isr_change >= lag_time_max / 2'",
    );
    let line =
        format!("{CHECK} --rule mine.toml --lag 2 --start established --property commits-resume");
    lab.run_line(&format!("{line} --followers 1")).code(0);
    lab.run_line(&line).code(1).out_has("no limit with 2");
}

#[test]
fn a_recovered_follower_must_stay_too() {
    let lab = lab();
    lab.write(
        "mine.toml",
        "caught.up.now = 'base && since_caught_up <= lag_time_max'",
    );
    lab.run_line(&format!("{CHECK} --rule mine.toml --save run.toml"))
        .code(1);
    lab.run_line("isrlab replay run.toml --no-files")
        .code(1)
        .out_has("The property stays-in-isr is violated");
}

#[test]
fn an_old_rule_only_warns_of_kafka_7128() {
    let lab = lab();
    for selection in [
        "--profile post-4485",
        "--profile post-4485 --rule joins-at-hw.toml",
    ] {
        let line = format!("{CHECK} {selection} --strict");
        lab.run_line(&line)
            .code(0)
            .out_has("! bug KAFKA-7128")
            .out_has("(g2). It is not kept under post-4485");
        lab.run_line(&format!("{line} --require earlier-commits"))
            .code(1);
    }
    lab.run_line(&format!(
        "{CHECK} --profile epoch-start --rule joins-at-hw.toml"
    ))
    .code(1);
}

#[test]
fn a_violation_survives_a_limit_and_the_progress_agrees() {
    let line =
        format!("{CHECK} --rule leaves-early-with-probation.toml --max-states 5000 --format json");
    let got = lab().run_line(&line).code(1);
    let output = got.json();
    assert_eq!(entry(&output, "stays-in-isr")["verdict"], "violated");

    let reports = output["reports"].as_array().unwrap().iter();
    let states: u64 = reports
        .map(|report| report["distinct_states"].as_u64().unwrap())
        .sum();
    got.err_has(&format!("ended, {states} states"));
}

#[test]
fn a_large_search_stops_at_its_counterexample() {
    let options =
        "--followers 2 --start established --behaviour diligent --set min.insync.replicas=2";
    lab()
        .run_line(&format!(
            "{CHECK} --rule leaves-early.toml {options} --property stays-in-isr"
        ))
        .code(1)
        .out_has("Counterexample to stays-in-isr")
        .out_has("Large searches were skipped");
}
