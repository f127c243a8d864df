//! The fixes that docs/bugs proposes remove the violations of their defects.

use isrlab_protocol::profile::Defect;
use isrlab_scenarios::Scenario;
use isrlab_sim::event::NoObserver;

use crate::outcome::simulate;

/// Returns the cause of each violation under the scenario's last profile.
fn causes(text: &str) -> Vec<&'static str> {
    let scenario = Scenario::parse(text, "s.toml").unwrap_or_else(|error| panic!("{error}"));
    let spec = scenario
        .cluster_spec(scenario.profiles().last().unwrap())
        .unwrap();
    simulate(&spec, scenario.seed(), &mut NoObserver)
        .history
        .forbidden()
        .map(|violation| violation.cause.name())
        .collect()
}

fn assert_fixed(text: &str, defect: &str, other_defect: &str) {
    let with_other_fix = causes(&format!("fixed = \"{other_defect}\"\n{text}"));
    assert!(
        with_other_fix.contains(&defect),
        "{with_other_fix:?}: {text}"
    );
    let with_fix = causes(&format!("fixed = \"{defect}\"\n{text}"));
    assert!(with_fix.is_empty(), "{with_fix:?}: {text}");
}

#[test]
fn a_leader_that_keeps_its_proposal_loses_nothing() {
    let text = include_str!("../../library/open-bugs/forgotten-proposal.toml");
    assert_fixed(text, "forgotten-proposal", "removed-replica-elected");
}

#[test]
fn a_controller_that_ignores_an_overtaken_request_loses_nothing() {
    let text = include_str!("../cases/failover/late-proposal.toml");
    assert_fixed(text, "late-proposal", "forgotten-proposal");
    let with_zookeeper = text.replace("kafka-4.4", "kafka-3.4-zk").replace(
        "settings = {",
        "settings = { zookeeper.session.timeout.ms = '6s',",
    );
    assert_fixed(&with_zookeeper, "late-proposal", "stale-fetch-offset");
}

#[test]
fn a_leader_that_waits_for_its_registration_keeps_its_high_watermark() {
    let text = include_str!("../cases/failover/unregistered-leader.toml");
    assert_fixed(text, "unregistered-leader", "late-proposal");
    let (before_the_bug, _) = text.split_once("[[expect]]").unwrap();
    assert!(causes(&before_the_bug.replace("kafka-4.4", "kafka-3.4")).is_empty());
}

#[test]
fn a_removed_replica_that_leaves_the_elr_does_no_harm() {
    for text in [
        include_str!("../../library/open-bugs/removed-replica-elected.toml"),
        include_str!("../cases/failover/removed-replica-cancelled.toml"),
        include_str!("../cases/failover/removed-replica-fewer-replicas.toml"),
        include_str!("../cases/failover/removed-replica-no-leader.toml"),
    ] {
        assert_fixed(text, "removed-replica-elected", "forgotten-proposal");
    }
}

#[test]
fn a_controller_that_skips_a_removed_last_leader_has_no_fault() {
    let text = include_str!("../../library/open-bugs/removed-last-leader.toml");
    assert_fixed(text, "removed-last-leader", "removed-replica-elected");
}

#[test]
fn a_leader_that_applies_a_higher_min_isr_first_loses_nothing() {
    let text = include_str!("../../library/open-bugs/stale-min-isr.toml");
    assert_fixed(text, "stale-min-isr", "cleared-elr");
}

#[test]
fn a_leader_without_the_new_min_isr_cannot_shrink_the_isr() {
    let text = include_str!("../cases/isr/stale-min-isr-shrink.toml");
    assert_fixed(text, "stale-min-isr", "cleared-elr");
}

#[test]
fn a_min_isr_for_each_partition_loses_nothing() {
    let text = include_str!("../../../kafka/validation/scenarios/min-isr-of-partition-0.toml");
    assert_fixed(text, "min-isr-of-partition-0", "cleared-elr");
}

#[test]
fn an_elr_that_survives_a_new_min_isr_provides_a_leader() {
    for text in [
        include_str!("../../library/open-bugs/cleared-elr.toml"),
        include_str!("../cases/failover/cleared-elr-disk-loss.toml"),
    ] {
        assert_fixed(text, "cleared-elr", "stale-min-isr");
    }
}

#[test]
fn a_producer_that_keeps_the_leader_epoch_writes_no_duplicates() {
    let text = include_str!("../../library/open-bugs/rebootstrap-duplicates.toml");
    assert_fixed(text, "rebootstrap-duplicates", "stale-min-isr");
}

#[test]
fn a_producer_that_fails_possibly_stored_batches_writes_no_duplicates() {
    for text in [
        include_str!("../../library/open-bugs/renumbered-duplicates.toml"),
        include_str!("../../library/open-bugs/evicted-batches.toml"),
    ] {
        assert_fixed(text, "renumbered-duplicates", "rebootstrap-duplicates");
    }
}

#[test]
fn a_leader_that_insists_on_the_first_batch_keeps_the_order() {
    let text = include_str!("../../library/open-bugs/kafka-14359.toml");
    assert_fixed(text, "KAFKA-14359", "renumbered-duplicates");
}

#[test]
fn a_reassignment_that_replaces_both_lists_completes() {
    let text = include_str!("../../library/open-bugs/stuck-reassignment.toml");
    assert_fixed(text, "stuck-reassignment", "cleared-elr");
}

#[test]
fn the_fix_for_a_replaced_reassignment_keeps_enough_copies() {
    let text = include_str!("../cases/failover/replaced-twice.toml");
    assert_eq!(causes(text), [""; 0]);

    // With two copies, the corrected lists are enough.
    let only_this_fix = format!("defects = \"reassigned-below-min-isr\"\n{text}");
    assert_eq!(causes(&only_this_fix), [""; 0]);
}

#[test]
fn with_three_copies_the_fix_for_a_replaced_reassignment_needs_the_other_fix() {
    let text = include_str!("../cases/failover/replaced-with-three-copies.toml");
    assert_eq!(causes(text), [""; 0]);

    let only_this_fix = format!("defects = \"reassigned-below-min-isr\"\n{text}");
    assert!(causes(&only_this_fix).contains(&"reassigned-below-min-isr"));
}

#[test]
fn the_fix_for_a_replaced_reassignment_waits_for_min_isr_before_kafka_3_8() {
    // Without the wait, the second request would leave the only copy on broker 4.
    let text = r#"
        title = "Replaced"
        compare = "kafka-3.7"
        fixed = "stuck-reassignment"
        duration = "60s"
        brokers = 5
        settings = { min.insync.replicas = 2 }
        topic = [{ name = "orders", replicas = [1, 2, 3] }]
        producer = [{ name = "app", rate = "2/s" }]
        fault = [
          { name = "stop-5", kind = "shutdown", broker = 5, at = "1s", restart.after = "29s" },
          { name = "move", kind = "reassignment", replicas = [4, 5, 3], at = "3s" },
          { name = "stop-2", kind = "shutdown", broker = 2, at = "6s", restart.after = "24s" },
          { name = "stop-3", kind = "shutdown", broker = 3, at = "7s", restart.after = "23s" },
          { name = "move-again", kind = "reassignment", replicas = [4, 2, 3], at = "12s" },
          { name = "disk", kind = "disk-loss", broker = 4, at = "15s", restart.after = "15s" },
        ]
    "#;
    assert_eq!(causes(text), [""; 0]);
}

#[test]
fn a_reassignment_that_waits_for_min_isr_keeps_enough_copies() {
    for text in [
        include_str!("../../library/open-bugs/reassigned-below-min-isr.toml"),
        include_str!("../cases/failover/reassigned-below-min-isr-3.toml"),
    ] {
        assert_fixed(text, "reassigned-below-min-isr", "removed-replica-elected");
    }
}

/// The case itself expects the loss with the fix.
#[test]
fn a_reassignment_that_does_not_wait_for_min_isr_escapes_its_cancellation() {
    let text = include_str!("../cases/failover/one-move-cancelled.toml");
    let mut without_fix = causes(&text.replace("\nfixed = ", "\n# "));
    without_fix.dedup();
    // The removed replica stays in the ELR. That is only a risk.
    assert_eq!(without_fix, ["removed-replica-elected"]);
}

#[test]
fn a_copy_that_a_cancellation_deletes_is_not_blamed_on_a_completed_reassignment() {
    let text =
        include_str!("../../../kafka/validation/recordings/outcomes/cancel-then-disk-loss.toml");
    let mut causes = causes(text);
    causes.dedup();
    // The cancelled replica also stays in the ELR. That is only a risk.
    assert_eq!(causes, ["removed-replica-elected", "disk-loss"]);
}

#[test]
fn a_leader_that_forgets_old_fetch_offsets_loses_nothing() {
    let text = include_str!("../../library/open-bugs/stale-fetch-offset.toml");
    assert_fixed(text, "stale-fetch-offset", "forgotten-proposal");
}

/// Real brokers lost a record in this scenario. The seed decides whether the leader merges.
#[test]
fn a_leader_that_merges_metadata_loses_a_record_only_without_the_fix() {
    let text =
        include_str!("../../../kafka/validation/recordings/outcomes/stale-fetch-offset.toml");
    let mut outcomes = std::collections::BTreeSet::new();
    for seed in 1..=16 {
        let text = format!("seed = {seed}\n{text}");
        outcomes.insert(causes(&text));
        let with_fix = causes(&format!("fixed = \"stale-fetch-offset\"\n{text}"));
        assert!(with_fix.is_empty(), "seed {seed}: {with_fix:?}");
    }
    // The risk and the loss are one violation each.
    assert_eq!(outcomes, [vec![], vec!["stale-fetch-offset"; 2]].into());
}

#[test]
fn a_known_defect_does_not_mask_a_new_bug() {
    let text = include_str!("../../library/open-bugs/stale-min-isr.toml");
    let text = format!("{text}\n[[consumer]]\nname = 'c'\ntopic = 'orders'");
    assert_eq!(causes(&text), ["stale-min-isr"; 2]);
    // With this bug the fix prevents the acknowledgement, but the consumer still reads the lost record.
    let broken = format!("defects = 'no-min-isr-guard'\n{text}");
    assert_eq!(causes(&broken), ["stale-min-isr", "unknown"]);
}

#[test]
fn lost_data_is_a_cause_only_if_the_version_cannot_survive_it() {
    let text = include_str!("../../library/incidents/kip-966-last-replica.toml");
    assert_eq!(
        causes(&format!("defects = \"no-unclean-check\"\n{text}")),
        ["unknown"]
    );
    let without_elr = format!("settings.\"eligible.leader.replicas.version\" = 0\n{text}");
    assert_eq!(causes(&without_elr), ["KIP-966"]);
    let no_intact_replica = text
        .replace("kind = \"pause\"", "kind = \"crash\"")
        .replace("for = ", "\"restart.after\" = ");
    assert_eq!(causes(&no_intact_replica), ["power-loss"]);
}

#[test]
fn truncation_is_no_suspect_for_records_of_the_same_epoch() {
    let text = r#"
        title = "A leader rewrites its log in the same epoch, while its follower is down"
        duration = "30s"
        brokers = 2
        compare = "equal-leo"
        settings = { min.insync.replicas = 2, replica.lag.time.max.ms = "1s", zookeeper.session.timeout.ms = "6s" }
        topic = [{ name = "a", replicas = [[1, 2]] }]
        producer = [{ name = "p", rate = "10/s", acks = "all", request.timeout.ms = "2s" }]
        fault = [
          { name = "power", kind = "power-loss", broker = 1, at = "1.5s", restart.after = "4.5s", unflushed = "10s" },
          { name = "crash", kind = "crash", broker = 2, at = "1.6s", restart.after = "19s" },
        ]
        "#;
    // The loss, the divergence, and the follower that lacks the new records.
    assert_eq!(causes(text), ["power-loss"; 3]);
}

#[test]
fn a_share_partition_that_forgets_deleted_records_does_not_stall() {
    let text = include_str!("../../library/open-bugs/deleted-in-flight.toml");
    assert_fixed(text, "deleted-in-flight", "forgotten-proposal");
    // The held records are 0 to 4, and the persisted state ends with 9.
    for log_start in ["[0]", "[10]"] {
        assert!(
            causes(&text.replace("[5]", log_start)).is_empty(),
            "{log_start}"
        );
    }
}

#[test]
fn a_producer_that_resolves_an_expired_first_attempt_recovers() {
    let text = include_str!("../../library/open-bugs/expired-first-attempt.toml");
    assert_fixed(text, "expired-first-attempt", "renumbered-duplicates");
}

/// Common faults, in which no bug does any harm.
const ORDINARY: &str = r#"
title = "ordinary faults"
duration = "170s"
brokers = 4
settings = { min.insync.replicas = 2 }
topic = [{ name = "t", replicas = [1, 2, 3] }]
producer = [{ name = "app", rate = "2/s", acks = "all" }]
link.follower.latency = { kind = "uniform", min = "1ms", max = "3ms" }
fault = [
    { name = "roll", kind = "rolling-restart", at = "5s", restart.after = "3s" },
    { name = "crash", kind = "crash", broker = 2, at = "60s", restart.after = "25s" },
    { name = "pause", kind = "pause", broker = 1, at = "95s", for = "12s" },
    { name = "move", kind = "reassignment", at = "115s", replicas = [1, 2, 4] },
    { name = "raise", kind = "min-isr-change", at = "125s", min.insync.replicas = 3 },
    { name = "bounce", kind = "crash", broker = 4, at = "130s", restart.after = "1s" },
    { name = "cut", kind = "partition", from = 1, at = "145s", for = "12s" },
]
"#;

/// An experiment takes a fix that helps as proof of its bug, unless the fix is known to have side effects.
#[test]
fn only_a_fix_with_side_effects_changes_an_ordinary_run() {
    let scenario = Scenario::parse(ORDINARY, "ordinary.toml").unwrap();
    for name in ["0.10.1", "1.0", "2.7", "3.3", "3.6-zk", "4.4"] {
        let profile = format!("kafka-{name}").parse().unwrap();
        let spec = scenario.cluster_spec(&profile).unwrap();
        let summary_with = |fixes: &[Defect]| {
            let mut fixed = spec.clone();
            fixed.profile = spec.profile.with_defects(&[], fixes);
            let summary = simulate(&fixed, 1, &mut NoObserver);
            (summary.events, summary.history.latency)
        };

        let original = summary_with(&[]);
        for bug in spec.profile.defects.iter() {
            if !bug.fix_has_side_effects() {
                assert_eq!(summary_with(&[bug]), original, "{bug} under {name}");
            }
        }
    }
}
