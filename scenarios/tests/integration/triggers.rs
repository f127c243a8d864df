//! Faults that follow events.

use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::history::Recovery;

use crate::fault_runs::{refusal, run};

const LEADER_DIES: &str = "kind = 'crash', broker = 1, at = '10s', restart.after = '25s'";
const FOLLOWER_STALLS: &str = "kind = 'link-stall', client.broker = 3, at = '10s', for = '60s'";

fn probe(event: &str, keys: &str) -> String {
    format!("kind = 'pause', for = '1ms', broker = 'subject', after = '{event}', {keys}")
}

#[test]
fn each_event_has_its_subject() {
    let leader_is_cut_off =
        "kind = 'partition', from = 1, to = [2, 3, 'controller'], at = '10s', for = '40s'";
    let moved = "kind = 'reassignment', replicas = [1, 2, 4], at = '10s'";
    for version in ["2.5", "3.9", "4.4"] {
        for (cause, event, subject) in [
            (FOLLOWER_STALLS, "isr-proposal", 3),
            (FOLLOWER_STALLS, "isr-shrink", 3),
            (FOLLOWER_STALLS, "isr-expand", 3),
            (LEADER_DIES, "election", 2),
            (LEADER_DIES, "become-leader", 2),
            (LEADER_DIES, "broker-fenced", 1),
            (LEADER_DIES, "broker-registered", 1),
            (LEADER_DIES, "broker-unfenced", 1),
            (FOLLOWER_STALLS, "append", 1),
            (leader_is_cut_off, "truncation", 1),
            (moved, "reassignment-completed", 4),
        ] {
            let run = run(version, &[cause, &probe(event, "at = '10s'")]);
            assert_eq!(run.brokers[1], Some(subject), "{version} {event}");
        }
    }
}

#[test]
fn the_events_of_one_handler_each_trigger_their_fault() {
    let [a, b, c] =
        ["broker-fenced", "election", "isr-shrink"].map(|event| probe(event, "at = '10s'"));
    let run = run("4.4", &[LEADER_DIES, &a, &b, &c]);
    assert_eq!(run.brokers[1..4], [Some(1), Some(2), Some(1)]);
    assert_eq!(run.starts[2..4], [run.starts[1]; 2]);
}

#[test]
fn a_fault_waits_from_at_to_until_and_then_for_its_delay() {
    let probes = [
        "at = '0s'",
        "at = '0s', delay = '2ms'",
        "at = '65s'",
        "at = '0s', until = '20s'",
    ]
    .map(|keys| probe("isr-proposal", keys));
    let run = run(
        "4.4",
        &[
            &probes[0],
            &probes[1],
            &probes[2],
            &probes[3],
            FOLLOWER_STALLS,
        ],
    );
    let shrink = run.starts[0].unwrap();
    assert!((40..60).contains(&shrink.as_secs()), "{shrink}");
    assert_eq!(run.starts[1], Some(shrink + SimDuration::from_millis(2)));
    assert!(run.starts[2] >= Some(SimTime::from_secs(70)));
    assert_eq!(run.starts[3], None);
}

#[test]
fn a_fault_that_never_began_is_not_active() {
    let run = run(
        "4.4",
        &[
            LEADER_DIES,
            "kind = 'crash', broker = 2, at = '0s', after = 'reassignment-completed'",
        ],
    );
    assert!(!run.had_effect(1));
    assert_eq!(run.summary.history.recovery, Recovery::Held);
}

#[test]
fn a_triggered_power_loss_drops_the_same_records_as_a_timed_one() {
    let power_loss = "kind = 'power-loss', broker = 2, unflushed = '3s', restart.after = '5s'";
    let triggered = run(
        "4.4",
        &[&format!(
            "{power_loss}, at = '20s', after = 'append', delay = '50ms'"
        )],
    );
    let at = triggered.starts[0].unwrap().as_nanos();
    let timed = run("4.4", &[&format!("{power_loss}, at = '{at}ns'")]);
    assert_eq!(
        [triggered, timed].map(|run| run.summary.records_truncated),
        [15, 15]
    );
}

#[test]
fn keys_that_need_a_trigger_or_exclude_one_are_refused() {
    for (keys, message) in [
        ("broker = 1, delay = '1ms'", "is given without `after`"),
        ("broker = 'subject'", "follows no event"),
        (
            "broker = 1, after = 'append', every = '9s'",
            "one [[fault]] for each occurrence",
        ),
        ("broker = 1, after = 'lunch'", "isr-proposal"),
    ] {
        let error = refusal(&format!("kind = 'crash', at = '1s', {keys}"));
        assert!(error.contains(message), "{error}");
    }
}
