//! Faults that hold back a single message.

use isrlab_sim::history::Recovery;

use crate::fault_runs::run;

fn hold(message: &str, keys: &str) -> String {
    format!("kind = 'hold', message = '{message}', {keys}")
}

#[test]
fn every_kind_of_message_can_be_held() {
    let crash = "kind = 'crash', broker = 1, at = '10s', restart.after = '25s'";
    for (version, messages) in [
        (
            "2.5",
            &[
                "offset-for-leader-epoch",
                "offset-for-leader-epoch-response",
                "metadata",
                "heartbeat",
                "fetch",
            ][..],
        ),
        (
            "4.4",
            &[
                "alter-partition",
                "alter-partition-response",
                "fetch",
                "fetch-response",
                "metadata",
                "heartbeat",
                "heartbeat-response",
                "produce",
                "produce-response",
            ],
        ),
    ] {
        for message in messages {
            let run = run(version, &[crash, &hold(message, "at = '11s', for = '35s'")]);
            let history = &run.summary.history;
            assert!(run.had_effect(1), "{version} {message}");
            assert_eq!(history.violations, [], "{version} {message}");
            assert_eq!(history.recovery, Recovery::Held, "{version} {message}");
        }
    }
}

#[test]
fn a_hold_is_active_only_while_it_has_a_message() {
    let recovery = |message| {
        run("4.4", &[&hold(message, "at = '1s', for = '200s'")])
            .summary
            .history
            .recovery
    };
    assert_eq!(recovery("alter-partition"), Recovery::NoFault);
    assert_eq!(recovery("heartbeat"), Recovery::FaultActive);
}

#[test]
fn later_requests_wait_behind_a_held_one() {
    let summary = run("4.4", &[&hold("produce", "at = '10s', for = '5s'")]).summary;
    assert_eq!(summary.produce_errors, Default::default());
    assert!(!summary.history.outages.observed.longest().is_zero());
}

#[test]
fn a_request_arrives_after_its_producer_has_sent_it_again() {
    // Producers of Kafka 2.5 are not idempotent, and time out after 30 s.
    let duplicates = |length| {
        run(
            "2.5",
            &[&hold("produce", &format!("at = '10s', for = '{length}'"))],
        )
        .summary
        .history
        .duplicates
    };
    assert_eq!(duplicates("20s").len(), 0);
    assert_eq!(duplicates("60s")[0].at.as_secs(), 70);
}

#[test]
fn a_held_heartbeat_does_not_block_the_next_one() {
    let run = run(
        "4.4",
        &[&hold(
            "heartbeat",
            "broker = 'leader of a-0', at = '10s', for = '60s'",
        )],
    );
    assert_eq!((run.brokers[0], run.summary.brokers_fenced), (Some(1), 0));
}

#[test]
fn a_hold_takes_the_metadata_of_the_election_that_it_follows() {
    let shutdown = "kind = 'shutdown', broker = 1, at = '10s'";
    let held = hold(
        "metadata",
        "broker = 'subject', at = '0s', after = 'election', for = '7s'",
    );
    let outage_s = run("4.4", &[shutdown, &held])
        .summary
        .history
        .outages
        .observed
        .longest()
        .as_nanos()
        / 1_000_000_000;
    assert_eq!(outage_s, 7);
}
