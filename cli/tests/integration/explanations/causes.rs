//! The experiments that explain a failure, with the files of `scenarios/tests/causes`.

use isrlab_runner::page_of;
use isrlab_sim::event::Cause;
use serde_json::{Value, json};

use crate::common::*;

const OUTAGE: &str = "no outage lasts longer than 15 s";

/// Returns a folder with those files, and with a shorter and lighter `mine.toml` of `isrlab init`.
fn lab() -> Lab {
    let lab = Lab::with_files_of("scenarios/tests/causes");
    lab.run_line("isrlab init").code(0);

    // Experiments repeat a failed run many times. Both scenarios still outlast their fault.
    edit(&lab, "mine.toml", "120s", "50s");
    edit(&lab, "mine.toml", "20/s", "6/s");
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
    let remedy = "broker.session.timeout.ms=9000 (the default) \
        instead of 45000 (from long-session.properties:1)";
    let replay = "isrlab replay mine.toml --properties long-session.properties --strict";

    for seeds in [1, 3] {
        let line = format!("{replay} --seeds {seeds} --out o --force --junit j.xml");
        lab.run_line(&line)
            .code(1)
            .out_has(&format!("try {remedy}"))
            .out_has(" in orders-0 (no failover yet");
        for file in ["j.xml", "o/report.html"] {
            assert!(lab.read(file).contains(remedy), "{file}");
        }
    }

    let results = lab
        .run_line(&format!("{replay} --seeds 3 --no-files --format json"))
        .json();
    let remedies = &total(&results, OUTAGE)["check"]["explanation"]["holds_with"];
    assert_eq!(remedies.as_array().unwrap().len(), 1);
    assert_eq!(remedies[0]["seeds"].as_array().unwrap().len(), 6);
    assert_eq!(
        remedies[0]["change"]["setting"],
        json!({
            "key": "broker.session.timeout.ms",
            "from": { "text": "45000", "place": "long-session.properties:1" },
            "to": { "text": "9000", "place": null },
            "is_property": true,
        })
    );
}

#[test]
fn a_setting_goes_back_to_its_earlier_layer_and_then_to_its_default() {
    let lab = lab();
    let replay = "isrlab replay mine.toml --no-files";
    lab.run_line(&format!("{replay} --set min.insync.replicas=3"))
        .code(1)
        .out_has("try min.insync.replicas=2 (from mine.toml:9) instead of 3 (from --set)")
        .out_has("the check held in all 6 seeds that were repeated")
        .out_lacks("the default");

    // Neither 40 s nor 45 s is short enough.
    let longer = "--properties long-session.properties --set broker.session.timeout.ms=40s";
    lab.run_line(&format!("{replay} {longer}"))
        .code(1)
        .out_has("try broker.session.timeout.ms=9s (the default) instead of 40s (from --set)");

    edit(
        &lab,
        "mine.toml",
        "partitions = 3",
        "partitions = 3\nmin.insync.replicas = 3",
    );
    lab.run_line(replay).code(1).out_has(
        "try topic.orders.min.insync.replicas=2 (from mine.toml:9) instead of 3 (from mine.toml:14)",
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
        .out_has(
            "try producer.delivery.timeout.ms=120000 (the default) instead of 2000 (from client:2)",
        );
}

#[test]
fn a_change_that_breaks_something_else_says_so() {
    let lab = lab();
    let expectation =
        "[[expect]]\nthat = 'failover is slow'\nholds = 'unavailable_ms_max >= 20s'\n";
    lab.write("mine.toml", lab.read("mine.toml") + expectation);
    lab.run_line("isrlab replay mine.toml --no-files --properties long-session.properties")
        .code(1)
        .out_has("tried broker.session.timeout.ms=9000")
        .out_has("but the change breaks \"failover is slow\"");
}

#[test]
fn a_failure_that_no_single_change_removes_says_so() {
    let lab = lab();
    let both = "--properties long-session.properties --set topic.orders.min.insync.replicas=3";
    lab.run_line(&format!(
        "isrlab replay mine.toml --no-files --verbose {both}"
    ))
    .code(1)
    .out_has("resetting topic.orders.min.insync.replicas")
    .out_has("resetting broker.session.timeout.ms")
    .out_has("each alone")
    .out_has("but the check did not hold in every repetition")
    .out_lacks("the check held");
}

#[test]
fn a_passing_command_has_no_explanation() {
    let got = lab()
        .run_line("isrlab replay mine.toml --seeds 2 --no-files --format json")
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

    // The worst cell is repeated first, because the report quotes it.
    assert_eq!(all[all.len() - 1]["has_left_out"], false);
    assert_eq!(all[all.len() - 2]["has_left_out"], true);
}

/// Returns the options that an output offers for simulating a fix.
#[track_caller]
fn offer(got: &Got) -> String {
    let text = unwrapped(&got.out);
    let offer = text.split_once("try --set fixed=");
    let (_, rest) = offer.unwrap_or_else(|| panic!("no offer in\n{}", got.shown()));
    let (change, _) = rest.split_once(": the check held").unwrap();
    let (fixes, explanation) = change.split_once(", which simulates").unwrap();

    match explanation.split_once(", with ") {
        Some((_, duration)) => format!("--set fixed={fixes} {duration}"),
        None => format!("--set fixed={fixes}"),
    }
}

/// Asserts that a command fails, offers these options, and passes with them.
#[track_caller]
fn assert_offer_works(lab: &Lab, command: &str, options: &str) -> Got {
    let got = lab.run_line(command).code(1);
    assert_eq!(offer(&got), options);
    lab.run_line(&format!("{command} {options}")).code(0);
    got
}

#[test]
fn a_bug_that_fails_an_expectation_is_offered_as_a_fix_and_cannot_be_allowed() {
    let lab = lab();
    // The bug strikes with seed 5, but not with seed 4.
    let sweep = "isrlab sweep zone.toml --seed 4 --seeds 2 --strict --no-files --allow KAFKA-14359 \
                --allow not-simulated.controller-loss";
    assert_offer_works(&lab, sweep, "--set fixed=KAFKA-14359")
        .out_has("its bug KAFKA-14359 (docs/bugs/kafka-14359.md): the check held when seed 5 was");
}

#[test]
fn an_offer_has_each_needed_fix_and_keeps_those_of_the_user() {
    let lab = lab();
    let replay = "isrlab replay two-bugs.toml --seed 1 --strict --no-files";
    let both = "--set fixed=cleared-elr,stuck-reassignment";
    assert_offer_works(&lab, replay, both);
    assert_offer_works(&lab, &format!("{replay} --set fixed=cleared-elr"), both);
}

/// The fix of `unregistered-leader` moves every start of a broker, and so helps these seeds.
#[test]
fn a_bug_that_did_not_occur_is_neither_named_nor_allowed() {
    let lab = lab();
    let options = "--strict --no-files --allow unregistered-leader";
    let by_chance = format!("isrlab replay allow-by-chance.toml --seed 36 {options}");
    lab.run_line(&by_chance)
        .code(1)
        .out_lacks("without its bug")
        .out_lacks("why unregistered-leader");
    lab.run_line(&format!("{by_chance} --set fixed=unregistered-leader"))
        .code(0);

    let regression = "--set broker.session.timeout.ms=14s --seed 61 --seeds 20";
    lab.run_line(&format!(
        "isrlab replay roll-and-crash.toml {regression} {options}"
    ))
    .code(1)
    .out_has("try broker.session.timeout.ms=9s")
    .out_lacks("without its bug")
    .out_lacks("why unregistered-leader");
}

#[test]
fn a_fix_includes_the_fixes_that_it_builds_on() {
    let replay = "isrlab replay allow-7395.toml --no-files --allow fault.late --allow producers";
    assert_offer_works(&lab(), replay, "--set fixed=KAFKA-7395")
        .out_has("why KAFKA-7395.")
        .out_lacks("KAFKA-6361");
}

#[test]
fn kafka_4485_can_be_fixed_but_is_never_the_fault_of_a_rule() {
    let lab = lab();
    // A follower leaves the ISR within 1.5 times the lag limit.
    for file in ["fix-4485.toml", "own-rule.toml"] {
        edit(&lab, file, "10s", "2s");
    }
    let smaller = "--duration 5s --seed 1 --no-files";
    let old_kafka = format!("isrlab replay fix-4485.toml {smaller}");
    assert_offer_works(&lab, &old_kafka, "--set fixed=KAFKA-4485");

    for (base, own) in [("kafka-4.4", ""), ("kafka-0.10.1", "+strict")] {
        let rule = format!("--rule strict.toml --profile {base}{own} --allow KAFKA-4485");
        lab.run_line(&format!("isrlab replay own-rule.toml {rule} {smaller}"))
            .code(1)
            .out_lacks("why KAFKA-4485")
            .out_lacks("0.9.0");
    }
}

#[test]
fn a_repetition_that_is_too_short_is_lengthened() {
    lab()
        .run_line("isrlab replay short-repetition.toml --no-files")
        .code(1)
        .out_has("found at 160.00 s why stuck-reassignment.");
}

#[test]
fn an_offer_that_needs_a_longer_run_has_its_duration() {
    let replay = "isrlab replay late-end.toml --duration 40s --strict --no-files";
    let options = "--set fixed=stuck-reassignment --duration 140s";
    assert_offer_works(&lab(), replay, options);
}

#[test]
fn an_old_client_is_explained_by_its_default_and_not_replaced() {
    let lab = lab();
    edit(
        &lab,
        "keyless.toml",
        "acks = \"1\"",
        "client.version = '2.0'",
    );
    lab.run_line("isrlab replay keyless.toml --seed 3 --strict --no-files")
        .code(1)
        .out_has("acks=1 allows that")
        .out_lacks("client.version")
        .out_lacks("batch.size");
}

#[test]
fn no_remedy_weakens_durability() {
    let lab = lab();
    for command in [
        "replay loss.toml",
        "replay two-down.toml",
        "fuzz mine.toml --profile kafka-2.8 --seeds 1 --no-shrink",
    ] {
        lab.run_line(&format!("isrlab {command} --strict --no-files"))
            .code(1)
            .out_lacks("try min.insync.replicas=")
            .out_lacks("tried min.insync.replicas=")
            .out_lacks("producer.app.acks=");
    }
}

#[test]
fn a_high_minimum_falls_only_by_one() {
    let lab = lab();
    edit(&lab, "mine.toml", "min.insync.replicas = 2", "");
    lab.run_line("isrlab replay mine.toml --no-files --set min.insync.replicas=3")
        .code(1)
        .out_has("try min.insync.replicas=2 instead of 3 (from --set)");
}

/// With this seed, the default `batch.size` avoids the loss by chance.
#[test]
fn only_the_setting_that_allows_a_loss_is_tried() {
    let lab = lab();
    let no_loss = "\n[[expect]]\nthat = 'nothing is lost'\nholds = 'records_lost == 0'";
    lab.write("keyless.toml", lab.read("keyless.toml") + no_loss);
    lab.run_line("isrlab replay keyless.toml --seed 3 --strict --no-files")
        .code(1)
        .out_has("try producer.app.acks=all")
        .out_lacks("batch.size");
}

#[test]
fn a_search_of_kafka_without_the_elr_can_allow_kip_966_but_not_a_risky_setting() {
    let lab = lab();
    let search =
        "isrlab fuzz mine.toml --profile kafka-3.9 --seeds 1 --strict --no-shrink --no-files";
    lab.run_line(search).code(1).out_has("--allow KIP-966");

    let allowing = format!("{search} --set fixed=all --allow KIP-966");
    lab.run_line(&allowing)
        .code(0)
        .out_has("left out (the run has a violation that you allow)");
    lab.run_line(&format!("{allowing} --set min.insync.replicas=1"))
        .code(1)
        .out_has("also the expectation \"no acknowledged record is lost\" failed");
}

#[test]
fn an_expectation_that_only_runs_with_allowed_violations_have_is_not_tested() {
    let lab = lab();
    let never = "\n[[invariant]]\nname = 'never'\ncondition = 'isr_size == 0'";
    lab.write("mine.toml", lab.read("mine.toml") + never);

    let search = "isrlab fuzz mine.toml --seeds 1 --no-shrink --no-files --allow never";
    lab.run_line(search)
        .code(3)
        .out_has("the run has a violation that you allow");
}

#[test]
fn a_rule_gets_no_credit_for_the_end_of_an_outage() {
    let replay = "isrlab replay slow-follower.toml --rule early-removal.toml --allow stays-in-isr";
    lab()
        .run_line(&format!("{replay} --verbose"))
        .code(0)
        // The rule removes the follower after 2 s. But commits still wait for it, until its fault ends at 60 s.
        .out_has("10–60 s t-0 1 28.42 s 50.03 s fault slow, a follower is slow")
        .out_has("were slow (fault \"slow\"), until the fault ended");
}

#[test]
fn a_search_names_the_setting_and_offers_no_allowance_for_a_fault() {
    let search = "isrlab fuzz mine.toml --properties one-copy.properties --seeds 1 --strict";
    lab()
        .run_line(&format!("{search} --no-shrink --set fixed=all"))
        .code(1)
        .out_has("try min.insync.replicas=2 (from mine.toml:9) instead of 1 (from one-copy.properties:1)")
        .out_has("the files allow a loss")
        .out_lacks("--allow disk-loss")
        .out_lacks("--allow committed-is-kept");
}

#[test]
fn only_clients_from_3_6_on_stay_blocked_after_an_expired_first_attempt() {
    let lab = lab();
    let shown = lab.run_line("isrlab show expired-first-attempt").out;
    let (scenario, _) = shown.split_once("[[expect]]").unwrap();
    lab.write("s.toml", scenario);

    let replay = "isrlab replay s.toml --seed 1 --no-files --profile kafka-4.4";
    lab.run_line(replay)
        .code(1)
        .out_has("why expired-first-attempt.")
        .out_has("docs/bugs/expired-first-attempt.md");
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
        .out_has("try topic.orders.max.message.bytes=2000000 (from --set)");
}

#[test]
fn a_topic_gets_a_lower_minimum_although_the_brokers_have_its_value_too() {
    let lab = lab();
    edit(
        &lab,
        "mine.toml",
        "partitions = 3",
        "partitions = 3\nmin.insync.replicas = 3",
    );
    lab.run_line("isrlab replay mine.toml --no-files --set min.insync.replicas=3")
        .code(1)
        .out_has("try topic.orders.min.insync.replicas=2 instead of 3 (from mine.toml:14)");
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
            "try topic.orders.replication.factor=3 (from Kafka's own topics) instead of {factor} (from mine.toml:14)"
        ));
    }
}

#[test]
fn the_default_is_named_if_the_earlier_value_helps_only_one_seed() {
    let lab = lab();
    // This timeout is just short enough for some seeds at this rate.
    edit(&lab, "mine.toml", "6/s", "20/s");
    lab.write("server", "broker.session.timeout.ms=14600");
    let longer = "--properties server --set broker.session.timeout.ms=30s";
    lab.run_line(&format!(
        "isrlab replay mine.toml --no-files --seeds 20 {longer}"
    ))
    .code(1)
    .out_has("try broker.session.timeout.ms=9s (the default)");
}

#[test]
fn a_partition_that_two_bugs_stall_needs_both_allowed() {
    let lab = lab();
    for (options, code) in [
        ("--allow cleared-elr", 1),
        ("--allow stuck-reassignment", 1),
        ("--allow cleared-elr --allow stuck-reassignment", 0),
    ] {
        let replay = format!(
            "isrlab replay two-stalls.toml --set producer.app.rate=2/s --no-files {options}"
        );
        lab.run_line(&replay).code(code);
    }
}

#[test]
fn a_fix_that_leaves_the_recovery_untested_confirms_nothing() {
    let replay = "isrlab replay untested-fix.toml --no-files --allow stuck-reassignment";
    lab().run_line(replay).code(1);
}

#[test]
fn records_that_a_replaced_leader_commits_have_the_cause_of_its_earlier_ones() {
    let replay = "isrlab replay late-commit-of-replaced-leader.toml --no-files --format json";
    let results = lab().run_line(replay).code(1).json();
    let findings = results["findings"].as_array().unwrap().iter();
    let losses = findings.filter(|finding| finding["property"] == "committed-is-kept");
    let causes: Vec<_> = losses.map(|finding| &finding["cause"]).collect();
    assert_eq!(causes, ["unassigned-isr-member"]);
}
