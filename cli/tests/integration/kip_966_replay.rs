//! Counterexamples of KIP-966 in the simulator: the same faults have the same effect there.

use crate::common::Lab;
use crate::counterexample::replay_all;

#[test]
fn one_lost_log_loses_records_before_kip_966_and_not_since() {
    assert_eq!(replay_all("kip-966 --rule kafka-3.5"), (4, vec![]));
}

#[test]
#[ignore = "a large search: .ci/full searches"]
fn as_many_lost_logs_as_min_isr_lose_records() {
    for options in [
        "--fencings 0 --wipes 2",
        "--min-isr 1 --fencings 0 --stops 1",
    ] {
        assert_eq!(
            replay_all(&format!("kip-966 --rule elr {options}")),
            (1, vec![]),
            "{options}"
        );
    }
}

#[test]
#[ignore = "a large search: .ci/full searches"]
fn the_simulator_needs_each_check() {
    for check in [
        "min-isr-guard",
        "unclean-check",
        "broker-epoch",
        "high-watermark-check",
        "epoch-start-check",
    ] {
        let count = if check == "min-isr-guard" { 3 } else { 4 };
        assert_eq!(
            replay_all(&format!("kip-966 --rule no-{check} --max-states 230000")),
            (count, vec![]),
            "{check}"
        );
    }
}

#[test]
fn the_simulator_shows_that_kafka_forgets_a_proposed_isr() {
    assert_eq!(
        replay_all("kip-966 --rule as-released --min-isr 1 --wipes 0 --shrinks 1"),
        (5, vec![])
    );
}

#[test]
#[ignore = "a large search: .ci/full searches"]
fn the_simulator_shows_what_a_stop_and_a_lost_log_do_to_kafka() {
    let (replayed, refused) = replay_all("kip-966 --rule as-released --fencings 0 --stops 1");
    assert_eq!((replayed, refused.len()), (4, 1));
    assert!(
        refused[0].contains("does not show recovery-quorum"),
        "{refused:?}"
    );
}

#[test]
fn what_a_cluster_does_not_show_is_not_saved() {
    let line = "check kip-966 --rule elr --replicas 3 --min-isr 3 --wipes 0 --fencings 2 --max-states 100000";
    let args: Vec<&str> = line
        .split(' ')
        .chain(["--quiet", "--save", "saved.toml"])
        .collect();
    let lab = Lab::new();
    lab.run(&args)
        .code(1)
        .err_has("does not show isr-elr-valid: the property is not about records");
    assert!(!lab.path("saved.toml").exists());
}
