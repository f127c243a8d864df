//! Cancelled reassignments, requested elections and changes of `min.insync.replicas`.

use isrlab_sim::event::Allowance;
use isrlab_sim::history::Recovery;
use isrlab_sim::summary::ReadAt;

use crate::fault_runs::{FaultRun, run, run_text, text};

fn allowances(run: &FaultRun) -> Vec<Option<Allowance>> {
    let mut all: Vec<_> = run
        .summary
        .history
        .losses
        .iter()
        .map(|loss| loss.allowed_by)
        .collect();
    all.dedup();
    all
}

#[test]
fn a_cancelled_reassignment_keeps_the_old_replicas() {
    let faults = [
        "kind = 'link-stall', client.broker = 4, at = '1s', for = '20s'",
        "kind = 'reassignment', replicas = [4, 2, 3], at = '5s'",
        "kind = 'cancel-reassignment', at = '10s'",
        "kind = 'cancel-reassignment', at = '60s'",
    ];
    for (version, leaders) in [
        ("2.3", &[Some(4)][..]),
        ("2.4", &[]),
        ("2.8", &[]),
        ("4.4", &[]),
    ] {
        let run = run(version, &faults);
        assert_eq!(run.leaders, leaders, "{version}");
        assert_eq!(
            [2, 3].map(|fault| run.had_effect(fault)),
            [leaders.is_empty(), false],
            "{version}"
        );
        assert_eq!(run.summary.history.recovery, Recovery::Held, "{version}");
    }
}

#[test]
fn a_preferred_election_needs_the_first_replica_in_the_isr() {
    let [before, meanwhile, after] =
        [5, 35, 80].map(|at| format!("kind = 'preferred-election', at = '{at}s'"));
    let crash = "kind = 'crash', broker = 1, at = '10s', restart.after = '40s'";
    for version in ["2.1", "4.4"] {
        let run = run(version, &[&before, &meanwhile, &after, crash]);
        assert_eq!(
            [0, 1, 2].map(|fault| run.had_effect(fault)),
            [false, false, true],
            "{version}"
        );
        assert_eq!(run.leaders, [Some(2), Some(1)], "{version}");
    }
}

#[test]
fn a_requested_unclean_election_may_lose_records() {
    let faults = [
        "kind = 'shutdown', broker = 3, at = '5s', restart.after = '40s'",
        "kind = 'crash', broker = 1, at = '20s'",
        "kind = 'crash', broker = 2, at = '20s'",
        "kind = 'unclean-election', at = '70s'",
    ];
    assert!(!run("2.3", &faults).had_effect(3));
    for version in ["2.4", "3.3", "4.4"] {
        let run = run(version, &faults);
        assert_eq!(run.leaders.last(), Some(&Some(3)), "{version}");
        assert_eq!(
            allowances(&run),
            [Some(Allowance::RequestedUncleanElection)],
            "{version}"
        );
    }
}

#[test]
fn a_leader_uses_a_new_min_isr_when_it_has_the_metadata() {
    let stop = "kind = 'shutdown', broker = 3, at = '5s'";
    let raise = "kind = 'min-isr-change', min.insync.replicas = 3, at = '100s'";
    let delay = "kind = 'metadata-delay', broker = 1, at = '99s', for = '21s'";
    for version in ["2.5", "4.4"] {
        let seconds = |faults| {
            let run = run(version, faults);
            let summary = run.summary.at(ReadAt::EndOfLoad);
            [
                summary.history.health.under_min_isr.sum_ns,
                summary.history.outages.observed.longest().as_nanos(),
            ]
            .map(|ns| (ns as f64 / 1e9).round())
        };
        let (prompt, delayed) = ([stop, raise], [stop, raise, delay]);
        assert_eq!(
            [seconds(&prompt[..]), seconds(&delayed[..])],
            [[50.0, 50.0], [50.0, 30.0]],
            "{version}"
        );
    }
}

#[test]
fn a_restarted_broker_reads_the_new_min_isr() {
    let run = run(
        "4.4",
        &[
            "kind = 'min-isr-change', min.insync.replicas = 1, at = '1s'",
            "kind = 'shutdown', broker = 3, at = '5s', restart.after = '5s'",
            "kind = 'shutdown', broker = 1, at = '40s'",
            "kind = 'shutdown', broker = 2, at = '45s'",
        ],
    );
    assert_eq!(run.leaders.last(), Some(&Some(3)));
    // A follower that is faster than its new leader backs off for 1 s.
    assert!(run.summary.history.outages.observed.longest().as_nanos() < 2_000_000_000);
}

#[test]
fn a_new_min_isr_clears_the_eligible_leader_replicas() {
    // Broker 2 leaves an ISR of two, so it stays eligible. It returns after the leader has died.
    let faults = [
        "kind = 'shutdown', broker = 3, at = '5s'",
        "kind = 'shutdown', broker = 2, at = '10s', restart.after = '40s'",
        "kind = 'crash', broker = 1, at = '30s'",
        "kind = 'min-isr-change', min.insync.replicas = 3, at = '20s'",
    ];
    assert_eq!(run("4.4", &faults[..3]).leaders, [None, Some(2)]);
    assert_eq!(run("4.4", &faults).leaders, [None]);
}

#[test]
fn a_higher_min_isr_does_not_protect_older_records() {
    let run = run(
        "3.9",
        &[
            "kind = 'min-isr-change', min.insync.replicas = 1, at = '1s'",
            "kind = 'shutdown', broker = 2, at = '5s'",
            "kind = 'shutdown', broker = 3, at = '5s'",
            "kind = 'min-isr-change', min.insync.replicas = 2, at = '20s'",
            "kind = 'disk-loss', broker = 1, at = '30s', restart.after = '20s'",
        ],
    );
    assert_eq!(allowances(&run), [Some(Allowance::DestroyedCopies(1))]);
}

#[test]
fn zookeeper_cancels_even_if_only_an_added_replica_is_in_sync() {
    let faults = [
        "kind = 'link-stall', client.broker = 3, at = '1s', for = '100s'",
        "kind = 'reassignment', replicas = [4, 3], at = '47s'",
        "kind = 'shutdown', broker = 1, at = '50s'",
        "kind = 'shutdown', broker = 2, at = '55s'",
        "kind = 'cancel-reassignment', at = '60s'",
    ];
    assert_eq!(run("2.8", &faults).leaders, [Some(4), None]);
    assert!(!run("3.9", &faults).had_effect(4));
}

#[test]
fn a_broker_that_shuts_down_while_it_starts_has_not_restarted() {
    let faults = [
        "kind = 'crash', broker = 3, at = '5s', restart.after = '20s'",
        "kind = 'pause', broker = 3, at = '25.5s', for = '10s'",
        "kind = 'shutdown', broker = 3, at = '26s'",
    ];
    let recovery = run("4.4", &faults).summary.history.recovery;
    assert_eq!(recovery, Recovery::FaultActive);
}

#[test]
fn a_reassignment_that_waits_for_a_stopped_broker_or_a_slow_copy_is_not_stuck() {
    let reassign = "kind = 'reassignment', replicas = [1, 4, 5], at = '40s'";
    let recovery = |keys: &str, faults: &[&str]| {
        let cluster = text(faults).replace("brokers = 4", "brokers = 5");
        let run = run_text("4.4", &format!("{cluster}\n{keys}"));
        run.summary.history.recovery
    };
    assert_eq!(recovery("", &[reassign]), Recovery::Held);
    let stop = "kind = 'shutdown', broker = 5, at = '1s'";
    assert_eq!(recovery("", &[stop, reassign]), Recovery::FaultActive);
    // Broker 4 joins the ISR. Broker 5 copies more slowly than the producer writes.
    let slow = "link.slow = { client.broker = 5, bandwidth = '100B' }";
    assert_eq!(recovery(slow, &[reassign]), Recovery::CatchingUp);
}

#[test]
fn a_second_reassignment_can_keep_the_first_ones_removals() {
    let cluster = text(&[
        "kind = 'shutdown', broker = 4, at = '1s', restart.after = '20s'",
        "kind = 'reassignment', replicas = [4, 2, 3], at = '5s'",
        "kind = 'reassignment', replicas = [1, 2, 3, 4], at = '10s'",
    ]);
    // Broker 1 leads until it is removed.
    assert_eq!(run_text("4.4", &cluster).leaders, [Some(2)]);
    let fixed = format!("fixed = 'stuck-reassignment'\ncompare = 'kafka-4.4'\n{cluster}");
    assert_eq!(run_text("4.4", &fixed).leaders, []);
}

#[test]
fn each_election_names_its_cause() {
    use isrlab_sim::event::IsrAuthor;

    use crate::fault_runs::{run_text, text};

    let check = |version, text: &str, expected: &[&'static str]| {
        let operations = expected.iter().map(|name| name.parse().unwrap());
        let expected: Vec<_> = operations.map(IsrAuthor::Controller).collect();
        let text = &format!("controller.active = 'controller'\n{text}");
        assert_eq!(
            run_text(version, text).elected_by,
            expected,
            "{version} {text}"
        );
    };
    let alone = [
        "kind = 'election', at = '5s', leader = 2",
        "kind = 'reassignment', at = '10s', replicas = [4]",
        "kind = 'crash', at = '20s', broker = 4, restart.after = '30s'",
    ];
    for version in ["1.1", "2.8", "3.9", "4.4"] {
        let rebalance = include_str!("../cases/failover/election-label.toml");
        check(version, rebalance, &["shutdown", "preferred-election"]);
        check(
            version,
            &text(&alone).replace("replicas\" = 2", "replicas\" = 1"),
            &["preferred-election", "reassign", "fence", "unfence"],
        );
    }
    // An offline partition gets a live replica. Only a later search for leaders finds it.
    let offline = text(&[
        "kind = 'crash', at = '2s', brokers = [2, 3]",
        "kind = 'crash', at = '15s', broker = 1",
        "kind = 'reassignment', at = '40s', replicas = [1, 2, 3, 4]",
        "kind = 'controller-failover', at = '60s', for = '1s'",
    ])
    .replace("150s", "400s")
    .replace(
        "settings = {",
        "settings = { unclean.leader.election.enable = true,",
    );
    // A change of `min.insync.replicas` is no such search.
    let change = "{ name = 'm', kind = 'min-isr-change', at = '50s', min.insync.replicas = 1 }";
    let offline = offline.replace("fault = [", &format!("fault = [{change},"));
    check("2.8", &offline, &["fence", "failover"]);
    check("4.4", &offline, &["fence", "periodic-unclean-election"]);
}

#[test]
fn an_added_replica_counts_as_missing_before_kip_352() {
    let text = include_str!("../cases/isr/added-replica-old-kafka.toml");
    for (version, seconds) in [("0.10.2", 21), ("2.4", 21), ("2.5", 0), ("4.4", 0)] {
        let health = crate::fault_runs::run_text(version, text)
            .summary
            .history
            .health;
        assert_eq!(
            (health.under_replicated.sum_ns as f64 / 1e9).round(),
            f64::from(seconds),
            "{version}"
        );
    }
}
