//! The experiments that explain a failure, with the files of `scenarios/tests/causes`.

use isrlab_runner::page_of;
use isrlab_sim::event::Cause;
use serde_json::{Value, json};

use crate::common::*;

const OUTAGE: &str = "no outage lasts longer than 15 s";
const ZONE_LIMIT: &str = "writes succeed within 70 s";

/// Returns a folder with those files, and with a shorter `mine.toml` of `isrlab init`.
fn lab() -> Lab {
    let lab = Lab::with_files_of("scenarios/tests/causes");
    lab.run_line("isrlab init").code(0);

    // Experiments repeat a failed run many times. Both scenarios still outlast their fault.
    edit(&lab, "mine.toml", "120s", "50s");
    edit(&lab, "zone.toml", "240s", "130s");
    lab
}

/// Replaces a text in a file of the folder.
fn edit(lab: &Lab, file: &str, old: &str, new: &str) {
    let text = lab.read(file);
    assert!(text.contains(old), "{old}");
    lab.write(file, text.replace(old, new));
}

/// Returns the explanations of a command's failed checks, in the order of the cells.
fn explanations(results: &Value) -> Vec<&Value> {
    let totals = results["checks"].as_array().unwrap().iter();
    let failed = totals.filter(|total| total["outcome"] == "failed");
    failed.map(|total| &total["check"]["explanation"]).collect()
}

#[test]
fn a_setting_is_named_with_its_place_in_each_format() {
    let lab = lab();
    let sentences = "It holds with broker.session.timeout.ms = 9 s (the default). \
        You set 45 s in long-session.properties:1.";
    let replay = "isrlab replay mine.toml --properties long-session.properties --strict";

    for seeds in [1, 3] {
        let line = format!("{replay} --seeds {seeds} --out o --force --junit j.xml");
        let got = lab.run_line(&line).code(1).out_has(sentences);
        assert!(unwrapped(&got.out).contains("he longest outage was in partition"));
        for file in ["j.xml", "o/report.html"] {
            assert!(lab.read(file).contains(sentences), "{file}");
        }
    }

    let results = lab
        .run_line(&format!("{replay} --seeds 3 --no-files --format json"))
        .json();
    let remedies = &total(&results, OUTAGE)["check"]["explanation"]["holds_with"];
    assert_eq!(remedies.as_array().unwrap().len(), 1);
    assert_eq!(remedies[0]["seeds"].as_array().unwrap().len(), 2);
    assert_eq!(
        remedies[0]["change"]["setting"],
        json!({
            "key": "broker.session.timeout.ms",
            "from": { "text": "45000", "place": "long-session.properties:1" },
            "to": { "text": "9000", "place": null },
        })
    );
}

#[test]
fn a_setting_goes_back_to_its_earlier_layer_and_then_to_its_default() {
    let lab = lab();
    let replay = "isrlab replay mine.toml --no-files";
    lab.run_line(&format!("{replay} --set min.insync.replicas=3"))
        .code(1)
        .out_has("It holds with min.insync.replicas = 2 (from mine.toml:9). You set 3 with --set.")
        .out_lacks("the default");

    // Neither 40 s nor 45 s is short enough.
    let longer = "--properties long-session.properties --set broker.session.timeout.ms=40s";
    lab.run_line(&format!("{replay} {longer}"))
        .code(1)
        .out_has("= 9 s (the default). You set 40 s with --set.");

    edit(
        &lab,
        "mine.toml",
        "partitions = 3",
        "partitions = 3\nmin.insync.replicas = 3",
    );
    lab.run_line(replay).code(1).out_has(
        "topic.orders.min.insync.replicas = 2 (from mine.toml:9). You set 3 in mine.toml:14.",
    );
}

#[test]
fn a_setting_of_several_clients_is_changed_for_all() {
    let lab = lab();
    let second = "[[producer]]\nname = 'other'\nrate = '5/s'\n[[fault]]";
    edit(&lab, "mine.toml", "[[fault]]", second);
    edit(
        &lab,
        "mine.toml",
        "unavailable_ms_max <= 15s",
        "records_failed == 0",
    );
    lab.write(
        "client",
        "producer.request.timeout.ms=1000\nproducer.delivery.timeout.ms=2000",
    );
    lab.run_line("isrlab replay mine.toml --no-files --properties client")
        .code(1)
        .out_has("producer.delivery.timeout.ms = 120 s (the default). You set 2 s in client:2.");
}

#[test]
fn a_change_that_breaks_something_else_says_so() {
    let lab = lab();
    let expectation =
        "[[expect]]\nthat = 'failover is slow'\nholds = 'unavailable_ms_max >= 20s'\n";
    lab.write("mine.toml", lab.read("mine.toml") + expectation);
    lab.run_line("isrlab replay mine.toml --no-files --properties long-session.properties")
        .code(1)
        .out_has("But with that change, \"failover is slow\" fails.");
}

#[test]
fn a_failure_that_no_single_change_removes_says_so() {
    let lab = lab();
    let both = "--properties long-session.properties --set topic.orders.min.insync.replicas=3";
    lab.run_line(&format!("isrlab replay mine.toml --no-files {both}"))
        .code(1)
        .out_has("No single change helps")
        .out_lacks("It holds");
}

#[test]
fn a_passing_command_has_no_explanation() {
    let got = lab()
        .run_line("isrlab replay mine.toml --no-files --format json")
        .code(0);
    assert!(!got.out.contains("explanation"));
}

#[test]
#[ignore = "slow: .ci/run"]
fn a_large_sweep_says_that_it_left_repetitions_out_on_any_number_of_threads() {
    let lab = lab();
    let sweep = "isrlab sweep mine.toml --no-files --format json --seeds 1 --duration 45s \
        --set producer.app.rate=3/s --vary broker.session.timeout.ms=20s..29s/91";
    let [one, two] = [1, 2].map(|threads| {
        let got = lab.run_line(&format!("{sweep} --threads {threads}"));
        got.code(1).json()
    });
    assert_eq!(one, two);

    let all = explanations(&one);
    assert_eq!(all[0]["has_left_out"], false);
    assert_eq!(
        all[0]["holds_with"][0]["change"]["setting"]["from"]["place"],
        "--vary"
    );
    assert_eq!(all[all.len() - 1]["has_left_out"], true);
}

#[test]
fn a_bug_is_named_with_its_page_and_can_be_allowed() {
    let lab = lab();
    // The bug strikes with seed 5, but not with seed 4.
    let sweep = "isrlab sweep zone.toml --seed 4 --seeds 2 --strict --no-files";
    lab.run_line(sweep)
        .code(1)
        .out_has("With seed 5, the longest outage was in partition")
        .out_has(
            "It holds with the fix of the Kafka bug KAFKA-14359 (docs/findings/kafka-14359.md).",
        );
    lab.run_line(&format!("{sweep} --allow KAFKA-14359"))
        .code(0)
        .out_has("is violated but allowed")
        .out_has("cause: KAFKA-14359");
    lab.run_line(&format!("{sweep} --allow stale-min-isr"))
        .code(1);
}

#[test]
fn an_allowed_bug_excuses_only_the_runs_that_hold_with_its_fix() {
    let lab = lab();
    edit(&lab, "zone.toml", "<= 70s", "<= 50s");
    let runs_by_outcome = |options: &str| {
        // Seed 2 fails with the fix too, and seed 5 only without it.
        let sweep = "isrlab sweep zone.toml --seed 2 --seeds 4 --no-files --format json";
        let results = lab.run_line(&format!("{sweep} {options}")).code(1).json();
        ["failed", "tolerated"].map(|outcome| {
            let mut totals = results["checks"].as_array().unwrap().iter();
            let total = totals
                .find(|total| total["check"]["name"] == ZONE_LIMIT && total["outcome"] == outcome);
            total.map_or(0, |total| total["runs"].as_u64().unwrap())
        })
    };

    let [failed, _] = runs_by_outcome("");
    let [failed_with_fix, _] = runs_by_outcome("--set fixed=KAFKA-14359");
    assert!(0 < failed_with_fix && failed_with_fix < failed);
    assert_eq!(
        runs_by_outcome("--allow KAFKA-14359"),
        [failed_with_fix, failed - failed_with_fix]
    );
}

#[test]
fn a_rule_gets_no_credit_for_the_end_of_an_outage() {
    let replay = "isrlab replay slow-follower.toml --rule early-removal.toml --allow stays-in-isr";
    lab()
        .run_line(&format!("{replay} --verbose"))
        .code(0)
        .out_has("during fault slow")
        .out_lacks("ended by");
}

#[test]
fn a_search_names_the_setting_and_offers_no_allowance_for_a_fault() {
    let search = "isrlab fuzz mine.toml --properties one-copy.properties --seeds 20 --strict";
    lab()
        .run_line(&format!("{search} --no-shrink"))
        .code(1)
        .out_has("min.insync.replicas = 2 (from mine.toml:9). You set 1 in one-copy.properties:1.")
        .out_lacks("--allow");
}

#[test]
fn ignored_sequence_errors_are_named_even_if_nothing_fails() {
    let lab = lab();
    let replay = "isrlab replay zone-with-producer.toml --no-files";
    lab.run_line(replay)
        .code(0)
        .out_has("the Kafka bug expired-first-attempt");
    for options in [
        "--set fixed=expired-first-attempt",
        "--set producer.client.version=3.5",
    ] {
        lab.run_line(&format!("{replay} {options}"))
            .out_has("Records waited for up to 121")
            .out_lacks("the Kafka bug");
    }
}

#[test]
fn only_clients_from_3_6_on_stay_blocked_after_an_expired_first_attempt() {
    let lab = lab();
    let shown = lab.run_line("isrlab show expired-first-attempt").out;
    let (scenario, _) = shown.split_once("[[expect]]").unwrap();
    lab.write("s.toml", scenario);

    let replay = "isrlab replay s.toml --no-files --profile kafka-4.4";
    lab.run_line(replay)
        .code(1)
        .out_has("cause: expired-first-attempt")
        .out_has("docs/findings/expired-first-attempt.md");
    for (options, code) in [
        ("--set producer.client.version=3.6", 1),
        ("--set producer.client.version=3.5", 0),
        ("--set fixed=expired-first-attempt", 0),
    ] {
        lab.run_line(&format!("{replay} --require recovers {options}"))
            .code(code);
    }
}

#[test]
fn each_known_bug_has_a_page() {
    for bug in Cause::all().filter(|cause| cause.is_known_bug()) {
        let link = page_of(bug);
        let (path, anchor) = link.split_once('#').unwrap_or((&link, ""));
        let page = std::fs::read_to_string(root().join(path)).expect(path);
        assert!(page.contains(bug.name()), "{link}");

        let headings = page.lines().filter_map(|line| line.strip_prefix('#'));
        let mut anchors = headings.map(|text| {
            text.trim_matches(['#', ' '])
                .to_lowercase()
                .replace(' ', "-")
        });
        assert!(
            anchor.is_empty() || anchors.any(|other| other == anchor),
            "{link}"
        );
    }
}

#[test]
fn an_allowed_bug_does_not_hide_a_setting() {
    let replay = "isrlab replay zone.toml --no-files --seed 5 --allow KAFKA-14359";
    lab()
        .run_line(&format!(
            "{replay} --set producer.app.request.timeout.ms=80s"
        ))
        .code(1)
        .out_has("producer.app.request.timeout.ms = 30 s (the default)")
        .out_has("It also needs the fix of KAFKA-14359, which you allow.");
}

#[test]
fn the_earlier_value_of_a_topic_can_have_another_name_in_the_brokers() {
    let lab = lab();
    edit(
        &lab,
        "mine.toml",
        "partitions = 3",
        "partitions = 3\nmax.message.bytes = 50",
    );
    edit(&lab, "mine.toml", "records_lost", "records_failed");
    lab.run_line("isrlab replay mine.toml --no-files --set message.max.bytes=2000000")
        .code(1)
        .out_has("topic.orders.max.message.bytes = 2000000 (from --set)");
}

#[test]
fn the_version_of_a_client_is_a_setting() {
    let lab = lab();
    edit(
        &lab,
        "mine.toml",
        "acks = \"all\"",
        "client.version = '2.0'",
    );
    edit(&lab, "mine.toml", "records_lost", "records_failed");
    lab.run_line("isrlab replay mine.toml --no-files --duration 120s")
        .code(1)
        .out_has("It holds without your value of producer.app.client.version. You set 2.0 in");
}

#[test]
fn a_topic_gets_the_default_although_the_brokers_have_its_value_too() {
    let lab = lab();
    edit(
        &lab,
        "mine.toml",
        "partitions = 3",
        "partitions = 3\nmin.insync.replicas = 3",
    );
    lab.run_line("isrlab replay mine.toml --no-files --set min.insync.replicas=3")
        .code(1)
        .out_has("It holds with topic.orders.min.insync.replicas = 1 (the default).");
}

#[test]
fn a_low_replication_factor_is_named() {
    for factor in [1, 2] {
        let lab = lab();
        edit(
            &lab,
            "mine.toml",
            "factor = 3",
            &format!("factor = {factor}"),
        );
        lab.run_line("isrlab replay mine.toml --no-files").code(1).out_has(&format!(
            "topic.orders.replication.factor = 3 (from Kafka's own topics). You set {factor} in mine.toml:14."
        ));
    }
}

#[test]
fn the_default_is_named_if_the_earlier_value_helps_only_one_seed() {
    let lab = lab();
    lab.write("server", "broker.session.timeout.ms=14600");
    let longer = "--properties server --set broker.session.timeout.ms=30s";
    lab.run_line(&format!(
        "isrlab replay mine.toml --no-files --seeds 20 {longer}"
    ))
    .code(1)
    .out_has("It holds with broker.session.timeout.ms = 9 s (the default).");
}

#[test]
fn a_partition_that_two_bugs_stall_needs_both_allowed() {
    let lab = lab();
    for (options, code) in [
        ("--allow cleared-elr", 1),
        ("--allow stuck-reassignment", 1),
        ("--allow cleared-elr --allow stuck-reassignment", 0),
    ] {
        let replay = format!("isrlab replay two-stalls.toml --no-files {options}");
        lab.run_line(&replay).code(code);
    }
}

#[test]
fn a_fix_that_leaves_the_recovery_untested_confirms_nothing() {
    let replay = "isrlab replay untested-fix.toml --no-files --allow stuck-reassignment";
    lab().run_line(replay).code(1);
}
