//! The controller follows its voters.

use std::collections::BTreeSet;

use isrlab_scenarios::Scenario;
use isrlab_sim::engine::SimTime;
use isrlab_sim::event::QuorumState::{self, Active, Lost, NoMajority};
use isrlab_sim::event::{BrokerChangeKind, Change, Event, Observer};

use crate::fault_runs::run_text;
use crate::outcome::{simulate, spec};

const CLUSTER: &str = "title = 'T'
duration = '60s'
brokers = 3
racks = ['a', 'b', 'c']
topic = [{ name = 'a', replicas = [1, 2, 3] }]
";
const COMBINED: &str = "controller = { voters = [1, 2, 3], active = 1 }";
const DEDICATED: &str =
    "controller = { voters = ['rack a', 'rack b', 'controller'], active = 'rack a' }";

/// Times are in milliseconds.
#[derive(Debug, Default)]
struct Seen {
    states: Vec<QuorumState>,
    active: Vec<(u64, String)>,
    fenced: Vec<(u64, i32)>,
    /// The starts and the ends of the waits for an old controller.
    waits: Vec<u64>,
}

impl Observer for Seen {
    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        match event {
            Event::Change(Change::Controller { state, voter }) => {
                self.states.push(*state);
                self.active
                    .extend((*state == Active).then(|| (at.as_millis(), voter.clone())));
            }
            Event::Change(Change::Broker(change)) if change.kind == BrokerChangeKind::Fenced => {
                self.fenced.push((at.as_millis(), change.broker));
            }
            Event::Change(Change::OldController { .. }) => self.waits.push(at.as_millis()),
            _ => {}
        }
    }
}

/// Runs one fault at 10 s. `fault` begins with the value of `kind`.
fn run(keys: &str, fault: &str, seed: u64) -> Seen {
    let text = format!("{CLUSTER}{keys}\nfault = [{{ name = 'f', at = '10s', kind = {fault} }}]");
    let mut seen = Seen::default();
    let summary = simulate(&spec(&text), seed, &mut seen);
    assert_eq!(summary.history.forbidden().next(), None);
    seen
}

#[test]
fn the_next_controller_gives_only_the_lost_broker_a_last_session() {
    let held = format!("{COMBINED}\npartition.packets = 'held'");
    for keys in [COMBINED, DEDICATED, &held] {
        for fault in [
            "'crash', rack = 'a'",
            "'power-loss', rack = 'a'",
            "'pause', rack = 'a', for = '30s'",
            "'partition', from = 'rack a', for = '30s'",
        ] {
            let seen = run(keys, fault, 1);
            assert!(
                matches!(seen.active[..], [_, (11_500..14_300, _)]),
                "{fault}: {seen:?}"
            );
            let session_end = seen.active[1].0 + 9_000;
            assert!(
                matches!(seen.fenced[..], [(at, 1)] if (session_end..session_end + 100).contains(&at)),
                "{fault}: {seen:?}"
            );
        }
    }
}

#[test]
fn only_the_active_voter_and_the_majority_matter() {
    let zookeeper = format!("{COMBINED}\ncompare = 'kafka-2.8'");
    for (keys, fault, states) in [
        (COMBINED, "'crash', broker = 2", &[Active][..]),
        (COMBINED, "'link-stall', for = '20s'", &[Active]),
        (DEDICATED, "'crash', brokers = [1, 2]", &[Active]),
        (COMBINED, "'crash', brokers = [2, 3]", &[Active, NoMajority]),
        (
            COMBINED,
            "'crash', brokers = [1, 2], restart.after = '9s'",
            &[Active, NoMajority, Active],
        ),
        (
            DEDICATED,
            "'partition', from = ['rack a', 'rack c'], for = '20s'",
            &[Active, Lost, Active],
        ),
        (&zookeeper, "'crash', brokers = [1, 2]", &[]),
    ] {
        assert_eq!(run(keys, fault, 1).states, states, "{fault}");
    }
}

#[test]
fn a_cut_fences_the_brokers_that_do_not_reach_the_active_voter() {
    let seen = run(COMBINED, "'partition', from = [1, 2], for = '20s'", 1);
    assert!(matches!(seen.fenced[..], [(_, 3)]), "{seen:?}");
}

#[test]
fn without_pre_vote_one_lost_link_deposes_the_controller_and_fences_nobody() {
    let cut = "'partition', from = 1, to = 3, for = '20s'";
    for seed in 1..=5 {
        let old = run(&format!("{COMBINED}\ncompare = 'kafka-3.9'"), cut, seed);
        assert!(
            matches!(&old.active[..], [_, (13_000..16_300, voter)] if voter == "broker 2"),
            "{old:?}"
        );
        assert_eq!(old.fenced, []);
    }

    let new = run(COMBINED, cut, 1);
    assert_eq!(new.states, [Active]);
    assert!(matches!(new.fenced[..], [(_, 3)]), "{new:?}");
}

#[test]
fn without_pre_vote_a_voter_forces_an_election_when_it_returns() {
    let keys = format!("{COMBINED}\ncompare = 'kafka-3.9'");
    for (fault, states) in [
        (
            "'pause', broker = 3, for = '5s'",
            &[Active, Lost, Active][..],
        ),
        ("'partition', from = 3, for = '5s'", &[Active, Lost, Active]),
        ("'pause', broker = 3, for = '1s'", &[Active]),
        ("'crash', broker = 3, restart.after = '5s'", &[Active]),
        // It has missed the election of its successor, so its epoch is too low.
        ("'pause', broker = 1, for = '20s'", &[Active, Lost, Active]),
    ] {
        assert_eq!(run(&keys, fault, 1).states, states, "{fault}");
    }
}

/// Loses the active voter at 10 s. Broker 4 pauses later, and its leader proposes to add it again after 42 s.
/// Returns how many seconds that proposal waited for the old voter.
fn wait_for_old_controller(keys: &str, loss: &str, earlier_fault: &str) -> Option<u64> {
    let text = format!(
        "title = 'T'\nduration = '80s'\nbrokers = 4\n{COMBINED}\n{keys}
        topic = [{{ name = 'a', replicas = [2, 4] }}]
        fault = [{earlier_fault}
            {{ name = 'loss', at = '10s', kind = {loss} }},
            {{ name = 'gc', kind = 'pause', broker = 4, at = '30s', for = '12s' }},
        ]"
    );
    let mut seen = Seen::default();
    simulate(&spec(&text), 1, &mut seen);
    match seen.waits[..] {
        [] => None,
        [start, end] => Some((end - start + 500) / 1_000),
        _ => panic!("{seen:?}"),
    }
}

#[test]
fn an_isr_change_waits_only_for_a_silent_old_controller() {
    let hang = "'pause', broker = 1, for = '100s'";
    let cut = "'partition', from = 1, for = '100s'";
    let shorter = "settings = { controller.socket.timeout.ms = 5000 }";
    for (keys, loss, seconds) in [
        ("", hang, Some(30)),
        (shorter, hang, Some(5)),
        ("", "'pause', broker = 1, for = '40s'", Some(7)),
        ("", "'pause', broker = 1, for = '20s'", None),
        ("", "'crash', broker = 1", None),
        ("", cut, Some(10)),
        ("", "'power-loss', broker = 1", Some(10)),
    ] {
        assert_eq!(wait_for_old_controller(keys, loss, ""), seconds, "{loss}");
    }

    // After an earlier ISR change, the connection is open, so its setup cannot time out.
    let removal = "{ name = 'early', kind = 'session-expiry', broker = 4, at = '1s' },";
    assert_eq!(wait_for_old_controller("", cut, removal), Some(30));
}

#[test]
fn a_registration_gives_up_a_silent_old_controller() {
    // Voter 1 refuses the new process of broker 4 while its old session lasts, and then hangs.
    let text = format!(
        "title = 'T'\nduration = '90s'\nbrokers = 4\n{COMBINED}
        topic = [{{ name = 'a', replicas = [2, 4] }}]
        fault = [
            {{ name = 'kill', kind = 'crash', broker = 4, at = '5s', restart.after = '100ms' }},
            {{ name = 'hang', kind = 'pause', broker = 1, at = '11s', for = '100s' }},
        ]"
    );
    let summary = simulate(&spec(&text), 1, &mut Seen::default());
    assert_eq!((summary.broker_timeouts, summary.isr_expands), (0, 1));
}

#[test]
fn a_fault_happens_if_it_reaches_only_voters() {
    // Broker 4 has no replica, and brokers 2 and 3 do not fetch from each other.
    let cluster = CLUSTER
        .replace("brokers = 3", "brokers = 4")
        .replace("'c']", "'c', 'd']");
    let had_effect = |keys: &str, fault: &str, other: &str| {
        let faults = format!("{{ name = 'f', at = '10s', kind = {fault} }}, {other}");
        run_text("4.4", &format!("{cluster}{keys}\nfault = [{faults}]")).had_effect(0)
    };
    let crash = |at| format!("{{ name = 'g', at = '{at}', kind = 'crash', broker = 1 }}");

    let between_voters = "'partition', from = 2, to = 3, for = '20s'";
    assert!(had_effect(COMBINED, between_voters, ""));
    assert!(!had_effect(DEDICATED, between_voters, ""));

    let from_standby_voters = "'partition', from = 4, to = [2, 3], for = '20s'";
    assert!(had_effect(COMBINED, from_standby_voters, &crash("15s")));
    assert!(!had_effect(COMBINED, from_standby_voters, ""));

    for fault in ["'crash', rack = 'a'", "'pause', rack = 'a', for = '20s'"] {
        assert!(had_effect(DEDICATED, fault, &crash("5s")), "{fault}");
        assert!(!had_effect(COMBINED, fault, &crash("5s")), "{fault}");
    }
}

#[test]
fn a_short_pause_keeps_the_controller_and_a_shutdown_hands_it_over() {
    let seen = run(COMBINED, "'pause', broker = 1, for = '1s'", 1);
    assert_eq!(seen.active[1], (11_000, "broker 1".to_owned()));
    let seen = run(COMBINED, "'rolling-restart', restart.after = '1s'", 1);
    assert!(seen.active[1].0 < seen.fenced[0].0 + 1_000, "{seen:?}");
    // Broker 2 is fenced again when its old session ends. The others take their sessions with them.
    let fenced: Vec<_> = seen.fenced.iter().map(|fencing| fencing.1).collect();
    assert_eq!(fenced, [1, 2, 2, 3]);
    assert!(!seen.states.contains(&NoMajority));
}

#[test]
fn the_third_site_can_be_cut_off_alone() {
    let site = "'partition', from = 'controller', for = '20s'";
    let seen = run(DEDICATED, site, 1);
    assert_eq!((seen.states, seen.fenced), (vec![Active], vec![]));

    // A broker at its side does not take the active voter along.
    let with_broker = "'partition', from = ['controller', 2], for = '20s'";
    assert_eq!(run(DEDICATED, with_broker, 1).fenced.len(), 1);

    // A single broker is still cut off from the active controller.
    let seen = run(DEDICATED, &format!("{site}, to = 2"), 1);
    assert_eq!(seen.fenced[0].1, 2);
}

#[test]
fn the_seed_picks_the_first_active_voter() {
    let first = |seed| {
        run(
            "controller.voters = [1, 3]",
            "'heartbeat', broker = 1",
            seed,
        )
        .active
    };
    assert_eq!((1..8).map(first).collect::<BTreeSet<_>>().len(), 2);
}

#[test]
fn wrong_voters_are_refused() {
    for (keys, message) in [
        ("voters = [1, 4]", "no broker has the id 4"),
        ("voters = [1, 1]", "names broker 1 twice"),
        ("voters = ['rack d']", "there is no rack"),
        ("voters = ['a']", "is not a place for a voter"),
        ("active = 1", "is not a voter"),
    ] {
        let error = Scenario::parse(&format!("{CLUSTER}controller.{keys}"), "s.toml").unwrap_err();
        assert!(error.to_string().contains(message), "{error}");
    }
}
