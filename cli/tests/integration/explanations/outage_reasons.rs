//! The summary gives one reason for the longest outage, and only if it covers more than half of it.

use crate::common::*;

/// Replays a scenario with `--verbose`, and returns the unwrapped output.
fn replay(args: &str) -> String {
    let lab = Lab::with_files_of("scenarios/tests/causes");
    let got = lab.run_line(&format!("isrlab replay {args} --verbose --no-files"));
    unwrapped(&got.out)
}

/// Returns the sentences that follow the place of the longest outage, up to the first table.
#[track_caller]
fn reasons(out: &str) -> Vec<&str> {
    let (_, rest) = out.split_once("Longest outage (").expect(out);
    let (summary, _) = rest.split_once('─').expect(out);
    let mut sentences: Vec<_> = summary.split(". ").skip(1).collect();
    // The titles of the table follow the last full stop.
    sentences.pop();
    sentences
}

#[test]
fn refused_batches_are_the_reason_and_no_follower_is() {
    let out = replay("too-large.toml");
    let reason = "Batches exceeded max.message.bytes, and the producer sent them again and again (KAFKA-8350)";
    let never_ended = "The outage began at 3.18 s, and still lasted when the load ended";
    assert_eq!(reasons(&out), [reason, never_ended]);
    assert!(!out.contains("waits for"), "{out}");
}

#[test]
fn a_throttle_holds_back_a_new_member_of_the_isr() {
    let out = replay("throttled-member.toml --seed 6");
    let reason = "The follower throttle of broker 4 held back a member of the ISR";
    assert_eq!(reasons(&out), [reason]);
}

#[test]
fn a_refused_removal_is_the_reason_and_not_the_follower() {
    let out = replay("stale-zk-version.toml");
    let reason = "The leader could no longer change the ISR (KAFKA-2729)";
    assert_eq!(reasons(&out), [reason]);
}

#[test]
fn rare_heartbeats_get_running_brokers_fenced() {
    let out = replay("slow-heartbeat.toml");
    let settings =
        "broker.heartbeat.interval.ms (10 s) is not below broker.session.timeout.ms (9 s)";
    assert!(out.contains("Running brokers were fenced"), "{out}");
    assert!(out.contains(settings), "{out}");
    assert!(out.contains("running broker 2 fenced"), "{out}");
}

#[test]
fn a_pause_is_the_reason_and_not_the_election_after_it() {
    let out = replay("pause-and-preferred-election.toml");
    assert_eq!(reasons(&out), ["The leader was paused"]);
    assert!(!out.contains("follower 2"), "{out}");
}

#[test]
fn only_the_longest_of_several_reasons_is_given() {
    let out = replay("forgotten-proposal");
    let reason = "The ISR was smaller than min.insync.replicas";
    assert_eq!(reasons(&out), [reason]);
}

#[test]
fn no_reason_is_given_if_none_covers_more_than_half() {
    let out = replay("three-pauses.toml");
    assert!(reasons(&out).is_empty(), "{out}");
    assert!(out.contains("leader paused"), "{out}");
}

#[test]
fn a_lost_majority_is_the_reason_for_a_missing_leader() {
    let out = replay("two-voters-killed.toml");
    let reason =
        "The voters had no majority, and fewer replicas than min.insync.replicas were available";
    assert_eq!(reasons(&out), [reason]);
}

#[test]
fn the_wait_for_an_old_controller_is_the_reason() {
    let out = replay("old-controller --profile kafka-4.4");
    let reason = "The leader on broker 2 waited for the old controller, whose address it had kept";
    assert_eq!(reasons(&out), [reason]);
}

#[test]
fn the_limit_on_record_locks_is_the_reason_only_if_members_wait_for_it() {
    let limit =
        "at the limit of 2,000 record locks in jobs-0 (group.share.partition.max.record.locks)";
    let out = replay("lock-limit.toml");
    assert!(
        out.contains(limit) && out.contains("records (max.poll.records)"),
        "{out}"
    );

    // The group keeps up, or is behind because its only member is too slow.
    for setting in ["max.poll.records=40", "members=1"] {
        let out = replay(&format!(
            "lock-limit.toml --set share-group.workers.{setting}"
        ));
        assert!(
            out.contains("jobs-0") && !out.contains("record locks in"),
            "{out}"
        );
    }
}

#[test]
fn a_replaced_zookeeper_controller_is_an_old_one_and_not_a_missing_one() {
    let out = replay("replaced-zookeeper-controller.toml");
    let reason = "The leader on broker 1 waited for the old controller, whose address it had kept";
    assert_eq!(reasons(&out), [reason]);
    assert!(!out.contains("no active controller"), "{out}");
}
