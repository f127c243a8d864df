//! `check isr` rejects the harmful rules in `cli/tests/rules`, and passes the sound ones.

use serde_json::Value;

use crate::common::{Lab, root};

/// Lifts the default limit on states, which the largest searches here must not depend on.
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

/// Returns the entry of each profile in a property's row.
fn entries<'a>(output: &'a Value, property: &str) -> &'a [Value] {
    let row = output["sentences"]
        .as_array()
        .unwrap()
        .iter()
        .find(|row| row["property"] == property)
        .unwrap();
    row["results"].as_array().unwrap()
}

/// Returns the entry of the first profile in a property's row.
fn entry<'a>(output: &'a Value, property: &str) -> &'a Value {
    &entries(output, property)[0]
}

/// Checks each harmful rule, and replays its counterexample. `options` returns more options for a property.
fn assert_harms_replay(options: fn(&str) -> &'static str) {
    let lab = lab();
    for (rule, property, harm) in [
        (
            "always-caught-up",
            "commits-resume",
            "had an outage of 55.00 s",
        ),
        ("at-hw", "commits-resume", "had an outage of 55.00 s"),
        ("progress", "commits-resume", "had an outage of 55.00 s"),
        ("awaits-any-fetcher", "commits-resume", "had an outage"),
        (
            "joins-at-hw",
            "earlier-commits",
            "every broker loses the committed record",
        ),
        (
            "degraded",
            "has-committed",
            "✗ an ISR member was below the high watermark (high-watermark-within-isr)",
        ),
        ("exact-hw", "rejoins-isr", "rejoins-isr is violated"),
        // These three need a fetch that waits at the leader.
        ("exact-read", "rejoins-isr", "rejoins-isr is violated"),
        ("exact-probation", "rejoins-isr", "rejoins-isr is violated"),
        (
            "exact-caught-up",
            "stays-in-isr",
            "✗ a leader removed followers that kept up (stays-in-isr)",
        ),
        // This one raises the high watermark at the election.
        ("skip-unknown", "has-committed", "has-committed is violated"),
        ("waits-for-near", "commits-resume", "had an outage"),
        ("evicts-in-burst", "commits-resume", "had an outage"),
        (
            "fixed-15s",
            "has-committed",
            "✗ an ISR member was below the high watermark (high-watermark-within-isr)",
        ),
    ] {
        let options = match rule {
            "skip-unknown" => "--start election --behaviour any --followers 1",
            _ => options(property),
        };
        // At 10 s, this rule needs a late removal, which the simulator cannot replay.
        let lag_time = match rule {
            "fixed-15s" => "--set replica.lag.time.max.ms=30s",
            _ => "",
        };
        let line = format!(
            "{CHECK} --rule {rule}.toml {options} {lag_time} --property {property} --save run.toml --format json"
        );
        let output = lab.run_line(&line).code(1).json();
        let is_violated = entries(&output, property)
            .iter()
            .any(|entry| entry["verdict"] == "violated");
        assert!(is_violated, "{rule}");

        lab.run_line("isrlab replay run.toml --no-files")
            .out_has("the run repeats a model's counterexample")
            .out_lacks("as in the model")
            .out_lacks("✗ step")
            .out_has(harm);
    }
}

#[test]
#[ignore = "slow: .ci/run"]
fn a_harmful_rule_has_a_counterexample_that_replays() {
    assert_harms_replay(|property| match property {
        "commits-resume" => "--followers 1 --start established --behaviour any",
        "earlier-commits" => "--start election --behaviour any",
        "stays-in-isr" => "--start established --behaviour diligent",
        "rejoins-isr" => "--start established --behaviour returning",
        _ => "--start established --behaviour any --lag 2",
    });
}

#[test]
#[ignore = "a large search: .ci/full searches"]
fn the_default_searches_find_each_harmful_rule() {
    // One follower is enough to delay a commit, and that search is faster.
    assert_harms_replay(|property| match property {
        "commits-resume" => "--followers 1",
        _ => "",
    });
}

/// Asserts that a rule passes for the clusters in `covers`, and delays a commit by up to `delay`.
#[track_caller]
fn assert_sound(rule: &str, covers: &str, delay: &str) {
    let line = format!("{CHECK} {rule} --strict --format json");
    let output = lab().run_line(&line).code(0).json();
    assert_eq!(entry(&output, "commits-resume")["detail"], delay, "{rule}");
    assert_eq!(entry(&output, "tolerates")["detail"], "10 s", "{rule}");
    for property in ["commits-resume", "earlier-commits", "rejoins-isr"] {
        assert_eq!(entry(&output, property)["covers"], covers, "{rule}");
    }
}

#[test]
#[ignore = "slow: .ci/run"]
fn a_sound_rule_passes_for_the_clusters_that_it_names() {
    assert_sound("--profile equal-leo", "any number of followers", "15 s");
    assert_sound("--rule caught-up-join", "any number of followers", "15 s");
    assert_sound("--rule combined-4485", "any number of followers", "30 s");
}

#[test]
#[ignore = "a large search: .ci/full searches"]
fn a_sound_rule_that_counts_replicas_or_time_passes() {
    assert_sound("--rule alone-commits.toml", "2 to 5 replicas", "15 s");
    assert_sound("--rule kafka-19996-fix", "2 to 5 replicas", "15 s");
    assert_sound("--rule probation.toml", "any number of followers", "17.5 s");
    assert_sound("--rule rejoin-wait", "any number of followers", "17.5 s");
}

#[test]
#[ignore = "slow: .ci/run"]
fn a_violation_in_a_larger_cluster_is_not_green() {
    let lab = lab();
    let small = "--lag 2 --start established --behaviour any";
    let line = format!("{CHECK} --rule minority.toml {small}");
    lab.run_line(&line)
        .code(3)
        .out_has("Not confirmed: minority may violate has-committed")
        .out_has("\nIncomplete.")
        .out_has("? not confirmed")
        .out_has("3 followers (2 hidden)")
        .out_has("The other followers let the high watermark rise");
    lab.run_line(&format!("{line} --require has-committed"))
        .code(3);
    lab.run_line(&format!("{line} --save run.toml"))
        .code(3)
        .err_has("hidden followers");

    for rule in [
        "caught.up.now = 'base || replicas == 5'",
        "joins = 'base || min_isr == 4'",
    ] {
        lab.write("mine.toml", rule);
        lab.run_line(&format!("{CHECK} --rule mine.toml {small}"))
            .code(3)
            .out_has("Not confirmed: mine may violate");
    }
}

/// An untested property also makes a check incomplete, so these searches need each start and each behaviour.
#[test]
#[ignore = "a large search: .ci/full searches"]
fn strict_fails_a_violation_that_is_not_confirmed() {
    let lab = lab();
    let line = format!("{CHECK} --lag 2 --strict --rule");
    lab.run_line(&format!("{line} minority.toml")).code(3);
    lab.run_line(&format!(
        "{line} minority.toml --allow has-committed --allow g1"
    ))
    .code(0);

    // Real followers refute its violation with three replicas. That says nothing about four.
    lab.write(
        "mine.toml",
        "joins = 'base && (hw >= epoch_start || min_isr > 1) && replicas < 4'",
    );
    lab.run_line(&format!("{line} mine.toml"))
        .code(3)
        .out_has("Not confirmed");
}

#[test]
#[ignore = "a large search: .ci/full searches"]
fn only_a_frozen_high_watermark_confirms_a_rule_that_waits_for_commits() {
    let lab = lab();
    lab.write("mine.toml", "joins = 'base && hw >= epoch_start'");
    let line = format!("{CHECK} --rule mine.toml --lag 2 --strict --format json");

    // Two real followers keep the guarantee in this version. That says nothing about three.
    lab.run_line(&format!("{line} --profile kafka-3.6 --followers 2"))
        .code(0);
    let output = lab
        .run_line(&format!("{line} --profile kafka-3.6"))
        .code(3)
        .json();
    assert_eq!(entry(&output, "rejoins-isr")["detail"], "not confirmed");
    assert_eq!(
        entry(&output, "has-committed")["covers"],
        "any number of followers"
    );

    for options in ["", "--set min.insync.replicas=4"] {
        let output = lab.run_line(&format!("{line} {options}")).code(1).json();
        assert_eq!(entry(&output, "rejoins-isr")["verdict"], "violated");
    }
}

/// The options for the smallest search in which a follower stops.
const STOPS: &str =
    "--followers 1 --start established --behaviour any --set replica.lag.time.max.ms=10s";

/// Replays the scenario `RULE.run.toml` under Kafka 4.4, and then with the rule. Returns the largest value of a metric.
fn without_and_with(rule: &str, metric: &str) -> [f64; 2] {
    let line = format!(
        "isrlab replay {rule}.run.toml --rule {rule}.toml --profile kafka-4.4 --profile kafka-4.4+{rule} --no-files --format json"
    );
    let output = lab().run_line(&line).json();
    [0, 1].map(|cell| {
        let values = &output["cells"][cell]["metrics"][metric];
        values["max"].as_f64().unwrap()
    })
}

#[test]
fn a_rule_that_is_only_safe_with_prompt_removals_fails() {
    let lab = lab();
    let line = format!("{CHECK} --rule gives-up.toml {STOPS} --lag 2");
    lab.run_line(&format!("{line} --property has-committed"))
        .code(1)
        .out_has("Broker 2 does not fetch for 125 s.")
        .out_has("At 15 s the leader decided to remove broker 2.")
        .out_has("high.watermark.waits is false");
    let output = lab
        .run_line(&format!("{line} --save run.toml --format json"))
        .err_has("a late removal")
        .json();

    // The time bounds still assume prompt removals.
    assert_eq!(entry(&output, "g1")["verdict"], "holds");
    assert_eq!(entry(&output, "leaves-isr")["detail"], "15 s");
}

#[test]
fn a_late_removal_loses_records_under_a_rule_that_gives_up() {
    let [kafka, rule] = without_and_with("gives-up", "records_lost");
    assert!(kafka == 0.0 && rule > 0.0, "{kafka} and {rule}");
}

#[test]
fn a_delay_that_needs_a_rate_of_appends_is_not_green() {
    let lab = lab();
    lab.write("mine.toml", "joins = 'base && lag <= 1000'");
    let line = format!("{CHECK} --rule mine.toml {STOPS} --lag 2");
    lab.run_line(&line)
        .code(3)
        .out_has("Not confirmed: mine may violate commits-resume")
        .out_has("a stalled producer stops appending")
        .out_has("? 20 s from 50 records/s")
        .out_lacks("--property commits-resume");
    lab.run_line(&format!("{line} --require commits-resume"))
        .code(3);
}

#[test]
fn commits_stall_under_rules_whose_bound_needs_a_rate() {
    for rule in ["cooldown-near", "short-log"] {
        let [kafka_ms, rule_ms] = without_and_with(rule, "produce_wait_ms_max");
        assert!(kafka_ms <= 15_000.0 && rule_ms > 100_000.0, "{rule}");
    }
}

#[test]
fn invariants_test_the_liveness_that_fuzzing_does_not_decide() {
    let lab = lab();
    for (rule, scenario, invariant) in [
        (
            "help-two",
            "help-two",
            "premise = 'faults == 0'\ncondition = 'isr_size == replicas'",
        ),
        ("never-leaves", "short-log", "condition = 'writable'"),
    ] {
        lab.write(
            "live.toml",
            format!("[[invariant]]\nname = 'live'\nwithin = '20s'\n{invariant}"),
        );
        let line = format!(
            "isrlab replay {scenario}.run.toml --profile kafka-4.4 --invariants live.toml --require live \
             --set producer.p.rate=20/s --duration 80s --seed 1 --set open.ended=true --no-files"
        );
        lab.run_line(&line).code(0);
        lab.run_line(&format!("{line} --rule {rule}.toml"))
            .code(1)
            .out_has("✗ the invariant live was violated");
    }
}

#[test]
#[ignore = "a large search: .ci/full searches"]
fn the_default_searches_pass_no_rule_with_a_harm_that_they_cover() {
    let lab = lab();
    for (rule, code, text) in [
        ("gives-up", 1, "lacks committed records"),
        ("cooldown-near", 3, "a stalled producer stops appending"),
        ("short-log", 3, "a stalled producer stops appending"),
        ("never-leaves", 1, "keep a stopped follower in the ISR"),
        ("help-two", 3, "invariants such as full-isr"),
    ] {
        lab.run_line(&format!("{CHECK} --rule {rule}.toml --strict"))
            .code(code)
            .out_has(text);
    }
}

/// The model has no reassignment, and says so.
#[test]
#[ignore = "a large search: .ci/full searches"]
fn a_harm_that_needs_a_second_epoch_is_a_stated_limit() {
    let lab = lab();
    lab.run_line(&format!(
        "{CHECK} --rule view-deadline.toml --strict --verbose"
    ))
    .code(0)
    .out_has("The leader never begins a second epoch")
    .out_has("its log is longer than every constant");

    lab.run_line("isrlab replay view-deadline.run.toml --profile kafka-4.4 --rule view-deadline.toml --seeds 40 --no-files")
        .code(1)
        .out_has("✗ a leader removed followers that kept up (stays-in-isr)")
.out_has("The cause is the rule view-deadline.");
}

#[test]
#[ignore = "slow: .ci/run"]
fn two_slow_followers_can_take_turns_to_block_a_commit() {
    let lab = lab();
    lab.write(
        "mine.toml",
        "leaves = 'base && since_isr_change >= lag_time_max / 2'",
    );
    let line = format!(
        "{CHECK} --rule mine.toml --lag 2 --start established --behaviour any --property commits-resume"
    );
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
    lab.run_line(&format!("{CHECK} --rule mine.toml --lag 2 --save run.toml"))
        .code(1);
    lab.run_line("isrlab replay run.toml --no-files")
        .code(1)
        .out_has("✗ a leader removed followers that kept up (stays-in-isr)");
}

#[test]
fn an_old_rule_only_warns_of_kafka_7128() {
    let lab = lab();
    let check = |options: &str| lab.run_line(&format!("{CHECK} --lag 2 {options}"));
    let election = "--start election --behaviour any";

    check("--profile post-4485 --strict")
        .code(0)
        .out_has("! bug KAFKA-7128");
    check(&format!(
        "--profile post-4485 {election} --require earlier-commits"
    ))
    .code(1);

    let own_rule = format!("--rule joins-at-hw.toml --followers 1 {election}");
    check(&format!("--profile post-4485 {own_rule}"))
        .code(3)
        .out_has("Never tested")
        .out_has("! bug KAFKA-7128");
    check(&format!("--profile epoch-start {own_rule}"))
        .code(1)
        .out_has("without records that the previous leader committed");
}

#[test]
fn a_violation_survives_a_limit_and_the_progress_agrees() {
    let line = format!(
        "{CHECK} --rule leaves-early-with-probation.toml --start established --set replica.lag.time.max.ms=10s --max-states 2000 --format json"
    );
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
#[ignore = "slow: .ci/run"]
fn a_large_search_stops_at_its_counterexample() {
    let options = "--followers 2 --start established --behaviour diligent --set min.insync.replicas=2 \
         --set replica.lag.time.max.ms=10s";
    lab()
        .run_line(&format!(
            "{CHECK} --rule leaves-early.toml {options} --property stays-in-isr"
        ))
        .code(1)
        .out_has("Counterexample to stays-in-isr")
        .out_has("Large searches were skipped");
}

#[test]
fn a_proposed_member_counts_in_the_size_of_the_isr() {
    let output = lab()
        .run_line("isrlab replay stops-while-proposed.toml --profile kafka-4.4 --rule alone-commits.toml --no-files --format json")
        .code(0)
        .json();
    let metrics = &output["cells"][0]["metrics"];
    assert_eq!(metrics["records_acked"]["max"], 3.0);
    assert_eq!(metrics["records_lost"]["max"], 0.0);
}

#[test]
fn a_follower_can_come_back_with_a_shorter_log() {
    let lab = lab();
    let line = format!(
        "{CHECK} --followers 1 --lag 2 --start established --behaviour any --show first --rule"
    );
    lab.run_line(&format!("{line} trusts-old-offset.toml"))
        .code(1)
        .out_has("Broker 2 restarts, and has lost record 0.")
        .out_has("joins is true: base = false, previous_offset = 1, leo = 1.");

    // The second rule is only wrong about the previous leader's commits.
    for (rule, options, property) in [
        (
            "joins = 'base || since_caught_up <= lag_time_max / 2'\ncaught.up.at.previous.fetch = 'false'",
            "--followers 1 --start established",
            "has-committed",
        ),
        (
            "joins = 'offset >= hw && (offset >= epoch_start || previous_offset >= epoch_start)'",
            "--start election",
            "earlier-commits",
        ),
    ] {
        lab.write("mine.toml", rule);
        lab.run_line(&format!(
            "{CHECK} --rule mine.toml {options} --behaviour any --lag 2 --property {property}"
        ))
        .code(1)
        .out_has("Broker 2 restarts");
    }
}

#[test]
#[ignore = "slow: .ci/run"]
fn a_rule_with_its_own_durations_is_checked_at_both_default_lag_times() {
    let lab = lab();
    lab.write("long.toml", "joins = 'base || lag_time_max > 20s'");
    let safety = |options: &str| {
        let line = format!(
            "{CHECK} --rule long.toml --followers 1 --start established --behaviour any --format json {options}"
        );
        let output = lab.run_line(&line).json();
        let entries = entries(&output, "has-committed").iter();
        entries
            .map(|entry| format!("{}: {}", entry["profile"], entry["verdict"]))
            .collect::<Vec<_>>()
    };
    assert_eq!(
        safety(""),
        [
            r#""long at 10 s": "holds""#,
            r#""long at 30 s": "violated""#
        ]
    );
    assert_eq!(
        safety("--set replica.lag.time.max.ms=10s"),
        [r#""long": "holds""#]
    );

    // Half of 30 s is no divisor of the wait.
    lab.run_line(&format!("{CHECK} --rule rejoin-wait --lag 2"))
        .code(3)
        .out_has("Not checked: rejoin-wait with a replica.lag.time.max.ms of 30 s");

    // An invariant that only fits 10 s does not hide the rule's violation at 30 s.
    lab.write(
        "mine.toml",
        "joins = 'base || lag_time_max > 20s'\n[[invariant]]\nname = 'fine'\ncondition = 'since_caught_up >= 500ms || leo >= hw'",
    );
    let small = "--followers 1 --behaviour any --start established";
    lab.run_line(&format!("{CHECK} --rule mine.toml {small}"))
        .code(1)
        .out_has("Not checked: fine under mine with")
        .out_has("Under mine at 30 s");
}

#[test]
#[ignore = "slow: .ci/run"]
fn a_confirmation_has_the_users_min_insync_replicas() {
    let lab = lab();
    let line = format!(
        "{CHECK} --rule epoch-watchdog.toml --lag 2 --start election --behaviour diligent --show first --set min.insync.replicas=3 --property new-leader-keeps-isr"
    );
    for options in ["", "--followers 2"] {
        lab.run_line(&format!("{line} {options}"))
            .code(1)
            .out_has("no commits below min.insync.replicas 3");
    }
}

#[test]
#[ignore = "a large search: .ci/full searches"]
fn a_violation_that_needs_three_followers_is_not_green() {
    let line = format!("{CHECK} --rule three-take-turns.toml --strict --lag 2");
    lab()
        .run_line(&line)
        .code(3)
        .out_has("Not confirmed: three-take-turns may violate commits-resume");
}

#[test]
fn commits_stall_in_kafka_4_4_if_a_follower_stops_after_an_early_removal() {
    let line = "isrlab replay stops-after-burst.toml --rule evicts-in-burst.toml --no-files --format json \
                --profile kafka-4.4 --profile kafka-4.4+evicts-in-burst";
    let output = lab().run_line(line).code(0).json();
    let [kafka_ms, rule_ms] = [0, 1].map(|cell| {
        let wait = &output["cells"][cell]["metrics"]["produce_wait_ms_max"];
        wait["max"].as_f64().unwrap()
    });
    // The follower stops for 100 s.
    assert!(kafka_ms <= 15_000.0 && rule_ms > 100_000.0, "{output}");
}

/// The rule violates `commits-resume`, for the reason that the test above shows.
#[test]
fn a_rule_that_evicts_healthy_followers_tolerates_less_than_kafka() {
    let line = format!(
        "{CHECK} --rule evicts-in-burst.toml --followers 1 --start established --allow commits-resume --format json"
    );
    let output = lab().run_line(&line).code(3).json();
    assert_eq!(entry(&output, "tolerates")["detail"], "3.75 s");
}

#[test]
fn a_rule_that_only_removes_sooner_passes_with_the_suggested_gap() {
    let lab = lab();
    let leaves = "leaves = 'lag > 0 && since_caught_up > lag_time_max / 2'";
    let waits = "high.watermark.waits = 'in_isr || since_caught_up <= lag_time_max / 2'";
    let line = format!("{CHECK} --rule mine.toml --followers 1 --strict");
    let in_sync = format!("{line} --start established");

    lab.write("mine.toml", format!("{leaves}\n{waits}"));
    lab.run_line(&in_sync)
        .code(1)
        .out_has("mine removes followers sooner than Kafka: after 5 s instead of 10 s")
        .out_has("--gap 2.5s");
    lab.run_line(&format!("{line} --gap 2.5s"))
        .code(0)
        .out_has("isrlab fuzz --rule mine.toml --allow stays-in-isr");

    // No gap helps a rule that also stalls commits, or that lets nobody back in.
    for rule in [
        leaves.to_owned(),
        format!("{leaves}\n{waits}\njoins = 'false'"),
    ] {
        lab.write("mine.toml", rule);
        let out = lab.run_line(&in_sync).code(1).out;
        assert!(
            !out.contains("--gap") && !out.contains("isrlab fuzz"),
            "{out}"
        );
    }
}

#[test]
#[ignore = "a large search: .ci/full searches"]
fn safety_is_decided_although_the_rule_fails() {
    let line = format!("{CHECK} --rule spare.toml --strict --format json");
    let output = lab()
        .run_line(&line)
        .code(1)
        .out_has("check it again with --gap")
        .json();
    for property in ["has-committed", "earlier-commits", "g1"] {
        assert_eq!(entry(&output, property)["covers"], "2 to 5 replicas");
    }
}

#[test]
fn a_story_agrees_with_the_rule_and_ends_with_the_violation() {
    let lab = lab();
    let story = |options: &str| {
        let out = lab.run_line(&format!("{CHECK} {options}")).code(1).out;
        let (_, story) = out.split_once("Counterexample to").unwrap();
        let (story, _) = story.rsplit_once("\n\nFailed").unwrap();
        story.split_whitespace().collect::<Vec<_>>().join(" ")
    };

    let near = story(
        "--rule near.toml --followers 1 --lag 2 --start established --behaviour any --show first",
    );
    assert!(
        near.contains("joins is true: offset = 0, hw = 1.")
            && near.ends_with("broker 2 joined with fetch offset 0, below the high watermark 1."),
        "{near}"
    );

    lab.write("mine.toml", "high.watermark.waits = 'base && offset >= 0'");
    let elected = story(
        "--rule mine.toml --followers 1 --lag 2 --start election --behaviour any --property has-committed",
    );
    assert!(
        elected.contains("at the election. For broker 2, high.watermark.waits is false"),
        "{elected}"
    );

    // The first fetch from a new leader passes the test, although it proves nothing.
    for start in ["established", "election"] {
        let joins = story(&format!(
            "--rule story-joins.toml --followers 1 --lag 2 --behaviour any --property has-committed --start {start}"
        ));
        assert!(
            joins.contains("joins is true: caught_up = true")
                && !joins.contains("It does not count as caught up. It joins"),
            "{joins}"
        );
    }
}

#[test]
fn a_search_with_a_rule_has_all_fixes_and_its_examples_keep_them() {
    let lab = lab();
    let search = "isrlab fuzz --rule joins-at-hw.toml --seeds 1 --no-shrink --no-files";
    lab.run_line(search)
        .out_has("with all proposed fixes")
        .err_has("--set fixed=none keeps the bugs");
    let got = lab.run_line(&format!("{search} --set fixed=none"));
    assert!(!got.out.contains("all proposed fixes") && !got.err.contains("proposed fixes"));

    lab.write("never.toml", "joins = 'false'");
    lab.run_line("isrlab fuzz --rule never.toml --seeds 2 --no-shrink --out found")
        .code(1);
    let names = lab.names("found");
    let example = names.iter().find(|name| name.ends_with(".found.toml"));
    let text = lab.read(&format!("found/{}", example.unwrap()));
    assert!(text.contains("fixed = [\"all\"]"), "{text}");
}

/// A rule whose largest search has 9 million states.
const LARGE_RULE: &str = "joins = 'base && since_isr_change >= 2s'";

#[test]
fn a_limit_on_states_gives_the_same_result_on_any_number_of_threads() {
    let lab = Lab::new();
    lab.write("mine.toml", LARGE_RULE);
    let [one, four] = [1, 4].map(|threads| {
        let options = format!("--max-states 1000 --threads {threads} --format json");
        let got = lab.run_line(&format!("isrlab check isr --rule mine.toml {options}"));
        got.code(3).json()
    });
    assert_eq!(one, four);
}

/// On two cores, each check takes minutes.
#[test]
#[ignore = "a large search: .ci/full searches"]
fn the_default_limit_counts_states_and_not_time() {
    let lab = Lab::new();
    lab.write("mine.toml", LARGE_RULE);
    let line = "isrlab check isr --rule mine.toml --format json";
    lab.run_line(line).code(0);

    let larger = format!("{line} --followers 2 --set replica.lag.time.max.ms=30s");
    let results = lab.run_line(&larger).code(3).json();
    let reports = results["reports"].as_array().unwrap().iter();
    let stopped: Vec<_> = reports
        .filter_map(|report| report["stopped"].as_str())
        .collect();
    assert!(stopped.contains(&"max-states") && !stopped.contains(&"timeout"));
}
