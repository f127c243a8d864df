//! Replication throttles (KIP-73) and stalled fetchers.

use isrlab_scenarios::Scenario;
use isrlab_sim::history::Recovery;
use isrlab_sim::spec::ThrottleSide::{self, Follower, Leader};
use isrlab_sim::summary::{ReadAt, RunSummary};

use crate::fault_runs::{refusal, run, run_text};

const FOLLOWER_RATE: &str = "follower.replication.throttled.rate = '1MB/s'";
const LEADER_RATE: &str = "leader.replication.throttled.rate = '1MB/s'";

/// A partition gets 60 MB. At 20 s an operator adds broker 3 to it.
fn reassignment(settings: &str, topic: &str, fault: &str) -> String {
    format!(
        "title = 'T'
duration = '120s'
brokers = 3
producer = [{{ name = 'app', record.bytes = 100000, arrivals = {{ rate = '100/s', until = '6s' }} }}]
fault = [{{ name = 'move', kind = 'reassignment', at = '20s', replicas = [1, 2, 3] }}, {fault}]
[settings]
{settings}
[[topic]]
name = 'a'
replicas = [1, 2]
{topic}"
    )
}

/// Returns the seconds from 20 s until the last replica joined its ISR.
fn seconds_to_join(summary: &RunSummary) -> u64 {
    assert_eq!(summary.history.health.unhealthy, 0);
    summary.last_isr_change.unwrap().as_secs() - 20
}

fn limited(summary: &RunSummary) -> Vec<(i32, ThrottleSide)> {
    summary
        .throttled
        .iter()
        .map(|throttle| (throttle.broker, throttle.side))
        .collect()
}

fn moved(settings: &str, topic: &str, fault: &str) -> RunSummary {
    run_text("4.4", &reassignment(settings, topic, fault)).summary
}

#[test]
fn each_side_limits_a_new_replica_to_its_rate() {
    assert_eq!(seconds_to_join(&moved("", "", "")), 0);
    for (settings, expected) in [(FOLLOWER_RATE, (3, Follower)), (LEADER_RATE, (1, Leader))] {
        let summary = moved(settings, "", "");
        let seconds = seconds_to_join(&summary);
        assert!((48..=66).contains(&seconds), "{settings}: {seconds} s");
        // Broker 2 got 10 MB/s before the move, because it was in sync.
        assert_eq!(
            (limited(&summary), summary.isr_shrinks),
            (vec![expected], 0)
        );
        let limited = summary.throttled[0].limited_ns / 1_000_000_000;
        assert!(limited.abs_diff(seconds) <= 1, "{limited} of {seconds} s");
    }
}

#[test]
fn a_list_selects_the_throttled_replicas() {
    for (list, is_throttled) in [
        ("*", true),
        ("0:1, 0:3", true),
        ("0:1,0:2", false),
        ("", false),
    ] {
        let topic = format!("follower.replication.throttled.replicas = '{list}'");
        let seconds = seconds_to_join(&moved(FOLLOWER_RATE, &topic, ""));
        assert_eq!(seconds > 0, is_throttled, "{list}: {seconds} s");
    }
}

#[test]
fn traffic_of_replicas_in_sync_can_use_up_the_quota() {
    let text = reassignment(LEADER_RATE, "", "").replace(", until = '6s'", "");
    let summary = run_text("4.4", &text).summary;
    assert_eq!(summary.last_isr_change, None);
    assert_eq!(summary.history.recovery, Recovery::CatchingUp);
}

#[test]
fn a_replica_that_may_never_fetch_is_behind_and_not_stuck() {
    let busy = "[[topic]]\nname = 'b'\nreplicas = [1, 3]";
    let text = reassignment(FOLLOWER_RATE, busy, "")
        .replace("kind = 're", "topic = 'a', kind = 're")
        .replace("'6s' } }", "'6s' }, topic = 'a' }, { name = 'busy', topic = 'b', rate = '20/s', record.bytes = 100000 }");
    let summary = run_text("4.4", &text).summary;
    assert_eq!(summary.at(ReadAt::EndOfLoad).exercised.join_attempts, 0);
    assert_eq!(summary.history.recovery, Recovery::CatchingUp);
}

#[test]
fn a_fault_sets_and_removes_rates() {
    let change = |keys: &str| format!("{{ name = 'change', kind = 'throttle-change', {keys} }}");
    let remove = "at = '30s', follower.replication.throttled.rate = 'unlimited'";
    let seconds = |settings, keys: &str| seconds_to_join(&moved(settings, "", &change(keys)));
    assert_eq!(seconds(FOLLOWER_RATE, remove), 10);
    assert_eq!(seconds(FOLLOWER_RATE, &format!("broker = 3, {remove}")), 10);
    assert!(seconds(FOLLOWER_RATE, &format!("broker = 2, {remove}")) > 48);
    assert!(seconds(LEADER_RATE, remove) >= 48);
    assert!(seconds("", &format!("at = '19s', {FOLLOWER_RATE}")) > 48);
}

/// The quota forgets a response after 11 s, however large it was. Real brokers behave the same.
#[test]
fn a_very_low_rate_lets_one_response_through_in_each_span_of_the_windows() {
    // A response has 100 records, each in a batch with a header.
    let settings =
        "follower.replication.throttled.rate = '1kB'\nreplica.fetch.max.bytes = 10006100";
    let seconds = |version, more: &str| {
        let text = reassignment(&format!("{settings}\n{more}"), "", "");
        seconds_to_join(&run_text(version, &text).summary)
    };
    assert!((55..=60).contains(&seconds("4.4", "")));
    assert!((55..=66).contains(&seconds("0.10.2", "")));
    assert!((15..=20).contains(&seconds("4.4", "replication.quota.window.num = 3")));
}

/// Kafka's `throttling_test.py` moves partitions of 273 MB at 4 MiB/s. It accepts 0.9 to 2 times
/// the size divided by the rate.
#[test]
fn the_move_of_kafkas_system_test_takes_as_long_as_that_expects() {
    let text = "title = 'T'
duration = '200s'
brokers = 6
topic = [{ name = 'a', replicas = [[1], [2], [3]] }]
producer = [{ name = 'app', partition = 'round-robin', record.bytes = 409600, arrivals = { rate = '200/s', until = '10s' } }]
fault = [
  { name = 'm0', kind = 'reassignment', at = '25s', partition = 0, replicas = [1, 4] },
  { name = 'm1', kind = 'reassignment', at = '25s', partition = 1, replicas = [2, 5] },
  { name = 'm2', kind = 'reassignment', at = '25s', partition = 2, replicas = [3, 6] },
]
[settings]
leader.replication.throttled.rate = '4MiB'
follower.replication.throttled.rate = 4194304";
    for version in ["0.10.1", "2.8", "4.4"] {
        let summary = run_text(version, text).summary;
        let expected = summary.bytes_appended / 3 / (4 << 20);
        assert_eq!(expected, 65);
        let seconds = seconds_to_join(&summary) - 5;
        assert!(
            (expected * 9 / 10..=expected * 2).contains(&seconds),
            "{version}: {seconds} s"
        );
    }
}

#[test]
fn impossible_throttles_are_refused() {
    let error = |text: &str| {
        Scenario::parse(text, "s.toml")
            .map(drop)
            .unwrap_err()
            .to_string()
    };
    for (list, reason) in [
        ("0-1", "has the entry \"0-1\""),
        ("*,0:1", "has the entry \"*\""),
        ("1:1", "names partition 1"),
        ("0:9", "no broker has the id 9"),
    ] {
        let topic = format!("leader.replication.throttled.replicas = '{list}'");
        let error = error(&reassignment("", &topic, ""));
        assert!(error.contains(reason), "{error}");
    }
    let old = format!(
        "compare = ['kafka-0.10.0']\n{}",
        reassignment(LEADER_RATE, "", "")
    );
    assert!(error(&old).contains("kafka-0.10.0 has no replication throttles"));
    assert!(refusal("kind = 'throttle-change', at = '1s'").contains("is missing"));
    assert!(
        refusal("kind = 'fetcher-stall', at = '1s', broker = 4")
            .contains("a broker with a replica")
    );
}

#[test]
fn a_stalled_fetcher_continues_after_its_time_a_new_epoch_or_a_restart() {
    const STALL: &str = "kind = 'fetcher-stall', at = '10s', broker = 3";
    let stays = run("4.4", &[STALL]).summary;
    assert_eq!((stays.isr_shrinks, stays.isr_expands), (1, 0));
    assert_eq!(stays.history.recovery, Recovery::FaultActive);
    let timed = format!("{STALL}, for = '60s'");
    for version in ["1.0", "4.4"] {
        for (faults, joins_at) in [
            (&[timed.as_str()][..], 70..=70),
            (
                &[STALL, "kind = 'election', at = '80s', leader = 2"],
                80..=81,
            ),
            (
                &[
                    STALL,
                    "kind = 'shutdown', at = '80s', broker = 3, restart.after = '10s'",
                ],
                93..=96,
            ),
        ] {
            let summary = run(version, faults).summary;
            assert_eq!(
                (summary.isr_shrinks, summary.isr_expands),
                (1, 1),
                "{version} {faults:?}"
            );
            assert_ne!(summary.history.recovery, Recovery::FaultActive);
            let at = summary.last_isr_change.unwrap().as_secs();
            assert!(joins_at.contains(&at), "{version} {faults:?}: {at} s");
        }
    }
    assert!(!run("4.4", &["kind = 'fetcher-stall', at = '10s', broker = 1"]).had_effect(0));
}

/// Each of the two followers gets two responses of 16 bytes per second. Before KIP-227 they also
/// have 32 bytes for the partition.
#[test]
fn empty_responses_use_the_quota_of_a_leader() {
    let case = include_str!("../cases/isr/throttle-of-one-byte.toml");
    for (version, rate, at, joins) in [
        ("4.4", 1, "0s", 0),
        ("4.4", 25, "15s", 0),
        ("4.4", 80, "15s", 1),
        ("1.0", 80, "15s", 0),
        ("1.0", 250, "15s", 1),
    ] {
        let text = case
            .replace("rate = 1", &format!("rate = {rate}"))
            .replace("15s", at);
        assert_eq!(
            run_text(version, &text).summary.isr_expands,
            joins,
            "{version} {rate}"
        );
    }
}
