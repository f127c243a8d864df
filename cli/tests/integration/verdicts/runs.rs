//! The exit code and the verdict of a run: what passes, what fails and what is incomplete.

use crate::cases::{case, lab_with, metric, run, run_in, text_of};
use crate::common::{Lab, unwrapped};

const LOSS_FAILS: &str = "✗ acknowledged records were lost (committed-is-kept)";

/// File, exit code, and parts of the output.
const CASES: [(&str, i32, &[&str]); 20] = [
    (
        "forgotten-proposal",
        1,
        &[
            LOSS_FAILS,
            "records lost 76 of 301",
            "why forgotten-proposal.",
        ],
    ),
    (
        "removed-replica-is-elected",
        1,
        &[
            LOSS_FAILS,
            "records lost 150 of 1,201",
            "why removed-replica-elected.",
        ],
    ),
    (
        "removed-replica-called-unclean",
        1,
        &[
            LOSS_FAILS,
            "records lost 867 of 2,301",
            "why removed-replica-elected.",
        ],
    ),
    ("false-divergence", 0, &["✓ no logs diverge"]),
    ("false-read-then-lost", 0, &["! a partition had an outage"]),
    (
        "grey-green-tick",
        0,
        &[
            "! a partition had an outage of 121.07 s",
            "t-0, t-3 1 111.18 s 121.07 s",
            "longest outage 121.07 s p99 latency 104.22 s",
        ],
    ),
    (
        "halt-not-explained",
        1,
        &[
            "broker 3 halted at 43.15 s (KAFKA-3410)",
            "✗ a partition did not recover after the last fault (recovers)",
        ],
    ),
    (
        "hidden-buffer-stall",
        0,
        &["42.3–78.2 s t-1, t-4 2 30.03 s 35.87 s"],
    ),
    (
        "kafka-19522",
        1,
        &[
            "✗ under kafka-4.0, a fenced broker was in the ISR (fenced-not-in-isr)",
            "why KAFKA-19522.",
            "✓ the run reaches its end",
        ],
    ),
    (
        "late-ack-not-counted",
        0,
        &["records lost 5 of 1,201", "why acks=1 allows that."],
    ),
    (
        "late-ack-then-election",
        0,
        &["records lost 555 of 1,201", "(cause: unclean-election)"],
    ),
    (
        "leader-disk-hangs",
        0,
        &[
            "longest outage 25.41 s",
            "25.40 s 25.41 s fault disk, the leader is slow",
        ],
    ),
    (
        "loss-before-healing",
        3,
        &["records lost 89 of 101", "? the run was cut short"],
    ),
    (
        "loss-missing-in-table",
        0,
        &[
            "records lost 250 of 1,201",
            "why acks=1 allows that.",
            "a-0 1 → 2 250 ",
        ],
    ),
    (
        "lost-undercounted",
        0,
        &[
            "records lost 12,000 of 54,001",
            "t-0 1 → 2 6,000",
            "t-3 1 → 3 6,000",
        ],
    ),
    (
        "replication-factor-raised",
        0,
        &["✓ it is never under-replicated", "Passed."],
    ),
    (
        "slow-disk-is-green",
        0,
        &["! a partition had an outage of 65.42 s", "a-0 1 65.02 s"],
    ),
    (
        "two-outage-lengths",
        0,
        &[
            "longest outage 55.07 s",
            "55.07 s 55.07 s fault f1, fault f4, fault f6, no leader",
        ],
    ),
    (
        "unclean-leader-is-dead",
        0,
        &["records lost 550 of 1,201", "(cause: unclean-election)"],
    ),
    (
        "wrong-cause",
        0,
        &[
            "! acknowledged records were lost",
            "2,228 of 5,419",
            "The cause is power-loss.",
        ],
    ),
];

#[test]
#[ignore = "slow: .ci/run"]
fn every_case_has_its_verdict() {
    let lab = Lab::new();
    for (name, code, parts) in CASES {
        let got = lab
            .run(&[
                "replay",
                case(name).to_str().unwrap(),
                "--no-files",
                "--verbose",
            ])
            .code(code);
        for part in parts {
            assert!(
                unwrapped(&got.out).contains(part),
                "no {part:?} in {}",
                got.shown()
            );
        }
        let mut lines = got
            .out
            .lines()
            .filter(|line| !line.contains("isrlab replay"));
        assert_eq!(lines.find(|line| line.chars().count() > 100), None);
    }
}

#[test]
fn a_violation_must_be_expected_by_name_and_must_then_happen() {
    let lab = Lab::new();
    let text = text_of("removed-replica-is-elected");
    let run = |expectation: &str, options: &str| {
        lab.write(
            "s.toml",
            format!("{text}\n[[expect]]\nthat = \"x\"\n{expectation}"),
        );
        lab.run_line(&format!(
            "isrlab replay s.toml --seed 1 --no-files{options}"
        ))
    };
    run("violates = \"committed-is-kept\"", " --strict")
        .code(0)
        .out_has("were lost, as the scenario expects (committed-is-kept)");
    run(
        "violates = \"committed-is-kept\"\ncause = \"removed-replica-elected\"",
        "",
    )
    .code(0);
    run(
        "violates = \"committed-is-kept\"\ncause = \"KAFKA-1211\"",
        "",
    )
    .code(1);
    run("violates = \"committed-is-kept\"", " --profile kafka-4.2")
        .code(1)
        .out_has("no violation of it");
    run("violates = \"recovers\"", "").code(1);
    run("holds = \"records_lost >= 1\"", "").code(1);
    run("violates = \"commited-is-kept\"", "")
        .code(2)
        .err_has("did you mean");
    run("violates = \"history-adds-up\"", "").code(2);
}

#[test]
fn only_a_condition_that_requires_a_loss_expects_it() {
    let lab = Lab::new();
    let scenario = isrlab_scenarios::Scenario::from_library("acks-one-loses").unwrap();
    let (cluster, _) = scenario.source_text().split_once("[[expect]]").unwrap();
    let cluster = cluster.replace("500/s", "100/s");
    for (condition, code) in [
        ("!(records_lost == 0)", 0),
        ("records_lost >= 0", 1),
        ("records_lost >= 1'\ngiven = 'records_acked > 0", 0),
        ("records_lost >= 1'\ngiven = 'records_acked == 0", 1),
        ("records_lost >= 1 || events > 0", 1),
    ] {
        lab.write(
            "s.toml",
            format!("{cluster}[[expect]]\nthat = 'x'\nholds = '{condition}'"),
        );
        lab.run_line("isrlab replay s.toml --seed 1 --no-files --strict --profile kafka-4.4")
            .code(code);
    }
}

#[test]
fn a_shorter_run_excuses_no_expectation_of_a_file() {
    let lab = Lab::new();
    let scenario = isrlab_scenarios::Scenario::from_library("follower-pause").unwrap();
    let (cluster, _) = scenario.source_text().split_once("[[expect]]").unwrap();
    for condition in [
        "isr_shrinks != 0",
        "records_failed == records_offered",
        "records_offered <= 1",
    ] {
        lab.write(
            "s.toml",
            format!("{cluster}[[expect]]\nthat = 'x'\nholds = '{condition}'"),
        );
        lab.run_line(
            "isrlab replay s.toml --seed 1 --no-files --strict --duration 5s --profile post-4485",
        )
        .code(1);
    }
}

#[test]
fn a_partition_that_is_never_writable_is_unavailable() {
    let command = "replay never-writable.toml --strict --seed 1";
    run(command)
        .code(1)
        .out_has("smaller than min.insync.replicas");
    // The last records wait beyond the end of the load.
    assert!(metric(command, "unavailable_ms_max") > 60_000.0);
    let command = "replay gate.toml --set min.insync.replicas=4 --set producer.app.rate=3/s \
        --profile kafka-3.3 --seed 1 --verbose";
    run(command).out_has("3 partitions not healthy at the end");
    assert!(metric(command, "unavailable_ms_max") > 120_000.0);
}

#[test]
fn a_missing_junit_file_and_an_early_timeout_are_incomplete() {
    let lab = lab_with("gate");
    let command = "isrlab replay gate.toml --seed 1 --no-files --junit gate.toml/j.xml";
    lab.run_line(command).code(3).out_has("\n? ");
    run_in(&lab, "check isr --profile post-4485 --timeout 1ms").code(3);
}

#[test]
fn a_strict_search_does_not_spare_weak_settings() {
    for min_isr in [1, 2] {
        run(&format!(
            "fuzz no-expectation.toml --seeds 1 --no-shrink --strict --set producer.app.rate=6/s \
             --set min.insync.replicas={min_isr}"
        ))
        .code(1)
        .out_has(LOSS_FAILS)
        .out_has("when cut off the followers, then destroy the leader's disk");
    }
}

#[test]
fn a_fault_that_never_happens_is_no_pass() {
    for command in [
        "sweep gate.toml --seeds 1 --duration 9s --vary min.insync.replicas=2,3",
        "replay gate.toml --seed 1 --duration 9s",
        "sweep never.toml --seeds 2 --strict",
    ] {
        run(command).code(3).out_has("never happened");
    }
}

#[test]
fn an_event_that_never_happened_is_later_than_the_run() {
    run("replay late-shrink.toml").code(0);
}

#[test]
fn an_invariant_can_limit_an_outage() {
    let lab = lab_with("no-expectation");
    lab.write(
        "writable.toml",
        "[[invariant]]\nname = 'leader'\ncondition = 'writable'\nwithin = '2s'",
    );
    run_in(
        &lab,
        "replay no-expectation.toml --invariants writable.toml --set producer.app.rate=6/s \
         --seed 1 --strict --no-files",
    )
    .code(1);
}

#[test]
fn a_risk_from_a_known_bug_is_a_warning_unless_it_is_required() {
    run("replay truncation-in-isr.toml --seed 1 --allow fault.move")
        .code(0)
        .out_has("which is a known risk of that version (candidates-complete)")
        .out_has("broker 3 could be elected without the committed record 0 why KAFKA-1211.");

    let required = "replay truncation-in-isr.toml --allow fault.move --require candidates-complete";
    run(required).code(1);
    run(&format!("{required} --profile kafka-2.1")).code(0);
}

#[test]
fn a_risk_is_a_finding_of_a_search_unless_its_loss_is_allowed() {
    let lab = Lab::new();
    lab.write(
        "busy.toml",
        "title = 'busy'\nduration = '60s'\ncompare = 'kafka-0.10.2'\nbrokers = 3\n\
         topic = [{ name = 't', replicas = [1, 2, 3] }]\n\
         producer = [{ name = 'app', acks = 'all', rate = '5/s' }]",
    );
    let search = "isrlab fuzz busy.toml --seeds 16 --set fuzz.kinds=shutdown --no-shrink --no-files \
        --set unclean.leader.election.enable=false";

    lab.run_line(search).code(1).out_has("candidates-complete");
    lab.run_line(&format!("{search} --allow committed-is-kept:KAFKA-1211"))
        .code(0);
}

#[test]
fn a_commit_by_a_fetch_for_a_later_epoch_has_a_cause() {
    let got = run("replay fetch-for-later-epoch.toml")
        .code(1)
        .out_has("records lost 1 of 62")
        .out_has("why KAFKA-7395.");

    assert!(!got.out.contains("unknown"), "{}", got.out);
}

#[test]
fn each_incomplete_candidate_has_a_known_cause() {
    for (file, cause) in [
        ("candidate-keeps-lost-record.toml", "KAFKA-1211"),
        ("candidate-deletes-late.toml", "KAFKA-7395"),
        ("candidate-elected-before-fetch.toml", "KAFKA-1211"),
        ("candidate-of-empty-leader.toml", "disk-loss"),
        ("candidate-missed-elections.toml", "KAFKA-7395"),
        ("lost-records-return.toml", "KAFKA-1211"),
    ] {
        run(&format!("replay {file} --allow {cause}"))
            .code(0)
            .out_has("candidates-complete");
    }
}

#[test]
fn a_producer_that_causes_its_own_errors_leaves_recovers_untested() {
    for file in [
        "invalid-records-leave-gaps.toml",
        "sequence-error-is-retried.toml",
    ] {
        run(&format!("replay {file} --require recovers")).code(3);
    }
}

#[test]
fn a_partition_has_recovered_if_it_appends_the_batches_that_expire_in_their_producer() {
    run("replay one-producer-times-out.toml --require recovers --set open.ended=true")
        .code(0)
        .out_has("waited at least");
}

#[test]
fn an_expected_risk_does_not_excuse_the_loss() {
    let lab = lab_with("fetch-for-later-epoch");
    let scenario = lab.read("fetch-for-later-epoch.toml");
    lab.write(
        "risk.toml",
        scenario.replace(
            "holds = \"records_lost == 1\"",
            "violates = \"candidates-complete\"",
        ),
    );

    run_in(&lab, "replay risk.toml").code(1).out_has(LOSS_FAILS);
}

#[test]
#[ignore = "slow: .ci/run"]
fn a_search_tells_expectations_with_one_sentence_apart() {
    run("fuzz same-sentence-holds.toml --seeds 1 --strict").code(0);

    // The search drops the first expectation in the second file, so the failing one moves.
    let lab = lab_with("same-sentence");
    let text = lab.read("same-sentence.toml");
    lab.write(
        "moved.toml",
        text.replace("holds = \"records_lost == 0\"", "violates = 'recovers'"),
    );
    let small = "--seeds 1 --set fuzz.kinds=crash --duration 20s --set producer.app.rate=2/s";
    for name in ["same-sentence", "moved"] {
        run_in(
            &lab,
            &format!("fuzz {name}.toml {small} --strict --out {name}"),
        )
        .code(1)
        .out_has(&format!("✗ orders are safe ({name}.toml:12)"));
        let shrunk = lab.read(&format!("{name}/expectation.toml"));
        assert!(shrunk.contains("unavailable_ms_max <= 2s") && !shrunk.contains("records_lost"));
    }
}
