//! Findings of `isrlab fuzz` in versions with ZooKeeper.

use isrlab_protocol::properties::Property;
use isrlab_sim::history::{PartitionViolation, Recovery};

use crate::fault_runs::{FaultRun, run, run_text, text};

/// Returns each violation as `PROPERTY:CAUSE`. It leaves out a risk whose cause has also done harm.
fn findings(run: &FaultRun) -> Vec<String> {
    let (risks, harms): (Vec<&PartitionViolation>, Vec<_>) = run
        .summary
        .history
        .violations
        .iter()
        .partition(|violation| violation.property == Property::CandidatesComplete);
    let is_only_risk =
        |risk: &&&PartitionViolation| harms.iter().all(|harm| harm.cause != risk.cause);

    let mut names: Vec<_> = harms
        .iter()
        .chain(risks.iter().filter(is_only_risk))
        .map(|violation| format!("{}:{}", violation.property.name(), violation.cause.name()))
        .collect();
    names.sort();
    names.dedup();
    names
}

/// The reassignment waits for broker 3. Meanwhile broker 4, which it adds, becomes the leader.
const ADDED_REPLICA_LEADS: [&str; 3] = [
    "kind = 'shutdown', broker = 3, at = '1s', restart.after = '40s'",
    "kind = 'reassignment', replicas = [4, 2, 3], at = '5s'",
    "kind = 'shutdown', broker = 1, at = '10s', restart.after = '30s'",
];

fn after_added_replica_leads(keys: &str, version: &str, faults: &[&str]) -> FaultRun {
    let cluster = text(&[&ADDED_REPLICA_LEADS, faults].concat());
    run_text(
        version,
        &format!("{keys}\ncompare = 'kafka-{version}'\n{cluster}"),
    )
}

#[test]
fn a_cancellation_elects_a_leader_without_waiting_for_all_replicas() {
    // Broker 3 never returns to the ISR.
    let faults = [
        "kind = 'link-stall', client.broker = 3, at = '15s', for = '200s'",
        "kind = 'cancel-reassignment', at = '50s'",
    ];
    for version in ["2.4", "3.9-zk"] {
        let run = after_added_replica_leads("", version, &faults);
        assert_eq!(run.leaders, [Some(4), None, Some(2)], "{version}");
    }
}

#[test]
fn a_second_reassignment_starts_from_the_original_replicas() {
    // Broker 4 stays an added replica, so the cancellation removes it.
    let faults = [
        "kind = 'link-stall', client.broker = 4, at = '1s', for = '200s'",
        "kind = 'reassignment', replicas = [1, 2, 4], at = '5s'",
        "kind = 'reassignment', replicas = [1, 4], at = '10s'",
        "kind = 'cancel-reassignment', at = '15s'",
    ];
    let run = run("2.8", &faults);
    assert!((1..4).all(|fault| run.had_effect(fault)));
    assert_eq!(run.summary.history.health.unhealthy, 0);
}

#[test]
fn kafka_14424_a_cancellation_deletes_the_only_copy() {
    let faults = [
        "kind = 'min-isr-change', min.insync.replicas = 1, at = '12s'",
        "kind = 'shutdown', broker = 2, at = '15s', restart.after = '30s'",
        "kind = 'cancel-reassignment', at = '25s'",
    ];
    for version in ["2.4", "3.9-zk"] {
        assert_eq!(
            findings(&after_added_replica_leads("", version, &faults)),
            [
                "committed-is-kept:KAFKA-14424",
                "isr-within-replicas:KAFKA-14424",
                "recovers:KAFKA-14424"
            ],
            "{version}"
        );
        let fixed = after_added_replica_leads("fixed = 'KAFKA-14424'", version, &faults);
        assert_eq!(findings(&fixed), [""; 0], "{version}");
        assert_eq!(fixed.summary.history.recovery, Recovery::Held);
    }
}

#[test]
fn kafka_14424_a_second_reassignment_removes_the_leader() {
    let faults = [
        "kind = 'link-stall', client.broker = 1, at = '39s', for = '20s'",
        "kind = 'reassignment', replicas = [1, 2], at = '52s'",
        "kind = 'link-stall', client.broker = 3, at = '39s', for = '20s'",
    ];
    let released = after_added_replica_leads("", "2.8", &faults);
    assert_eq!(findings(&released), ["recovers:KAFKA-14424"]);
    let fixed = after_added_replica_leads("fixed = 'KAFKA-14424'", "2.8", &faults);
    assert_eq!(findings(&fixed), [""; 0]);
}

/// Broker 1 keeps a record that broker 3 has truncated. It then misses no epoch.
#[test]
fn a_new_epoch_of_the_same_leader_does_not_explain_an_older_divergence() {
    let text = r#"title = "T"
duration = "80s"
brokers = 3
topic = [{ name = "a", replicas = [1, 2, 3] }]
producer = [{ name = "p1", rate = "2/s", acks = "all", request.timeout.ms = "5s" }]
fault = [
    { name = "a", kind = "pause", broker = 1, at = "10s", for = "20s" },
    { name = "b", kind = "crash", broker = 2, at = "15s", restart.after = "5s" },
    { name = "c", kind = "crash", broker = 2, at = "40s", restart.after = "10s" },
    { name = "d", kind = "crash", broker = 3, at = "60s", restart.after = "10s" },
]"#;
    assert_eq!(
        findings(&run_text("0.8.2", text)),
        ["committed-is-kept:KAFKA-1211", "no-divergence:KAFKA-1211"]
    );
}

/// Broker 3 never learns that broker 1 truncated its log and leads again.
#[test]
fn kafka_7395_a_follower_fetches_across_epochs_that_it_missed() {
    let faults = [
        "kind = 'partition', from = ['controller'], to = [3], at = '10s', for = '200s'",
        "kind = 'partition', from = ['controller'], to = [1], at = '20s', for = '20s'",
        "kind = 'link-stall', client.broker = 3, at = '35s', for = '35s'",
        "kind = 'preferred-election', at = '65s'",
    ];
    for version in ["0.10.2", "1.0"] {
        let found = findings(&run(version, &faults));
        assert_eq!(found, ["no-divergence:KAFKA-7395"], "{version}");
    }
    assert_eq!(findings(&run("2.1", &faults)), [""; 0]);
}

/// Broker 2 leads with an empty disk. Broker 3 is elected with all records, but it still follows
/// broker 2 and truncates.
#[test]
fn a_truncation_to_a_leader_that_lost_its_disk_is_a_disk_loss() {
    let text = r#"title = "T"
duration = "70s"
brokers = 3
settings = { min.insync.replicas = 2 }
topic = [{ name = "a", replicas = [1, 2] }]
producer = [{ name = "p1", rate = "1/s", acks = "all" }]
link.controller.latency = "20ms"
controller.active = "controller"
partition.packets = "held"
fault = [
    { name = "a", kind = "partition", from = ["controller"], to = [3], at = "5s", for = "31s" },
    { name = "b", kind = "reassignment", replicas = [3, 2], at = "10s" },
    { name = "c", kind = "partition", from = [1], at = "35s", for = "1.1s" },
    { name = "d", kind = "disk-loss", broker = 2, at = "37s", restart.after = "4.5s" },
    { name = "e", kind = "controller-failover", at = "40s", for = "24.48s" },
    { name = "f", kind = "shutdown", broker = 2, at = "50s", restart.after = "10s" },
]"#;
    for version in ["1.0", "2.1"] {
        let found = findings(&run_text(version, text));
        assert_eq!(found, ["committed-is-kept:disk-loss"], "{version}");
    }
}

#[test]
fn a_lost_disk_loses_the_high_watermark_checkpoint() {
    for (kind, has_checkpoint) in [("crash", true), ("disk-loss", false)] {
        let stop = format!("kind = '{kind}', broker = 3, at = '20s', restart.after = '10s'");
        let delete = "kind = 'delete-checkpoints', broker = 3, at = '25s'";
        let run = run("2.3", &[&stop, delete]);
        assert_eq!(run.had_effect(1), has_checkpoint, "{kind}");
    }
}

/// The controller dies just before it takes brokers 2 and 3 out of the ISR.
#[test]
fn a_new_controller_can_elect_a_replica_that_its_predecessor_began_to_remove() {
    let faults = [
        "kind = 'reassignment', replicas = [1, 4], at = '10s'",
        "kind = 'controller-failover', at = '10s', after = 'isr-expand', delay = '4ms', for = '40s'",
        "kind = 'link-stall', client.broker = 2, at = '11s', for = '10s'",
        "kind = 'crash', broker = 1, at = '15s', restart.after = '45s'",
        "kind = 'crash', broker = 4, at = '15s', restart.after = '45s'",
    ];
    let released = run_text(
        "3.6-zk",
        &format!("timer.phases = 'fixed'\n{}", text(&faults)),
    );
    assert_eq!(released.leaders, [Some(2), Some(1)]);
    // Broker 1 had stopped waiting for broker 2.
    assert_eq!(
        findings(&released),
        ["committed-is-kept:unassigned-isr-member"]
    );
    assert_eq!(released.summary.history.recovery, Recovery::Held);

    let keys = "fixed = 'unassigned-isr-member'\ncompare = 'kafka-3.6-zk'";
    let fixed = run_text("3.6-zk", &format!("{keys}\n{}", text(&faults)));
    assert_eq!(fixed.leaders, released.leaders);
    assert_eq!(findings(&fixed), [""; 0]);
}

#[test]
fn from_0_10_1_to_2_3_a_reassignment_can_name_a_dead_broker() {
    let faults = [
        "kind = 'shutdown', broker = 4, at = '1s', restart.after = '20s'",
        "kind = 'reassignment', replicas = [4, 2, 3], at = '10s'",
    ];
    for (version, leaders) in [
        ("0.10.0", &[][..]),
        ("0.10.1", &[Some(4)]),
        ("2.3", &[Some(4)]),
        ("2.4", &[]),
    ] {
        assert_eq!(run(version, &faults).leaders, leaders, "{version}");
    }
}

/// The second reassignment removes the leader, and waits for broker 3.
#[test]
fn kafka_14424_only_a_failure_triggers_the_next_election() {
    let replace = "kind = 'reassignment', replicas = [2, 3], at = '20s'";
    let after_starts = after_added_replica_leads("", "2.8", &[replace]);
    assert_eq!(after_starts.leaders, [Some(4), None]);
    for kind in [
        "kind = 'shutdown', broker = 4",
        "kind = 'controller-failover', for = '5s'",
    ] {
        let run = after_added_replica_leads("", "2.8", &[replace, &format!("{kind}, at = '60s'")]);
        assert_eq!(run.leaders, [Some(4), None, Some(2)], "{kind}");
    }
}

#[test]
fn a_partition_whose_replicas_fail_together_gets_a_leader_again() {
    let crashes = [1, 2, 3]
        .map(|id| format!("kind = 'crash', broker = {id}, at = '10s', restart.after = '40s'"));
    let faults = crashes.each_ref().map(String::as_str);
    let recovery = run("2.8", &faults).summary.history.recovery;
    assert_eq!(recovery, Recovery::Held);
}
