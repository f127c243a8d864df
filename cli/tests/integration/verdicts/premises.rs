//! A limit holds only if the run could have measured a violation.

use crate::cases::{lab, run};

#[test]
fn no_limit_holds_without_something_to_measure() {
    let lab = lab();
    for case in [
        "fine-limit-in-premise.toml",
        "fine-limits-joined.toml",
        "idle-mirror.toml",
        "idle-share-group.toml",
        "no-records.toml",
        "no-capacity.toml",
        "no-disk-limit.toml",
        "no-retention-check.toml --seed 2",
        "nothing-due.toml --profile kafka-3.5",
        "no-append-time.toml",
        "short-stalls.toml",
        "unknown-offset.toml",
        "fine-limit-in-arithmetic.toml",
    ] {
        let command = format!("isrlab replay {case} --strict --no-files --format json");
        let results = lab.run_line(&command).code(3).json();
        for total in results["checks"].as_array().unwrap() {
            let check = &total["check"];
            if check["kind"] == "expectation" || check["kind"] == "invariant" {
                assert_eq!(check["status"], "not-tested", "{case}: {check}");
            }
        }
    }
}

#[test]
fn a_long_run_does_not_miss_a_short_backlog() {
    run("replay short-catch-up.toml").code(1);
}

#[test]
fn good_clusters_pass() {
    for case in [
        "long-linger.toml",
        "single-replica-below-min-isr.toml --profile kafka-3.5 --allow topic.u",
        "correct-clocks.toml",
    ] {
        run(&format!("replay {case} --strict")).code(0);
    }
}

#[test]
fn a_dead_last_member_is_not_in_sync() {
    run("replay dead-only-replica.toml --profile kafka-2.8").code(1);
}

#[test]
fn a_fault_that_never_ends_and_harms_nothing_has_no_recovery_time() {
    run("replay decommission.toml")
        .code(3)
        .out_has("recovery_after_faults_ms >= 0 ms (broker 4 never returns)");
}

#[test]
fn recovery_is_tested_only_when_the_request_handlers_have_caught_up() {
    run("replay queued-requests.toml --require recovers")
        .code(3)
        .out_has("a bottleneck is still the limit");
    run("replay queued-requests.toml --require recovers --duration 300s").code(0);
}
