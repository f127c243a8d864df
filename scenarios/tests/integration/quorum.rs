//! The controller follows its voters, or with ZooKeeper its broker.

use std::collections::BTreeSet;

use isrlab_scenarios::Scenario;
use isrlab_sim::engine::SimTime;
use isrlab_sim::event::QuorumState::{self, Active, Lost, NoMajority};
use isrlab_sim::event::{BrokerChangeKind, Change, Event, Observer};
use isrlab_sim::summary::RunSummary;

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
    /// The nodes that have exited by themselves.
    exits: Vec<String>,
    elections: Vec<u64>,
    stopped: Vec<(u64, i32)>,
    summary: RunSummary,
}

impl Observer for Seen {
    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        match event {
            Event::Change(Change::Controller { state, voter }) => {
                self.states.push(*state);
                self.active
                    .extend((*state == Active).then(|| (at.as_millis(), voter.clone())));
            }
            Event::Change(Change::Broker(change)) if change.kind == BrokerChangeKind::Stopped => {
                self.stopped.push((at.as_millis(), change.broker));
            }
            Event::Change(Change::Broker(change)) if change.kind == BrokerChangeKind::Fenced => {
                self.fenced.push((at.as_millis(), change.broker));
            }
            Event::Change(Change::OldController { .. }) => self.waits.push(at.as_millis()),
            Event::Change(Change::Broker(change)) if change.kind.is_exit() => {
                self.exits.push(format!("broker {}", change.broker));
            }
            Event::Change(Change::VoterExit { voter }) => self.exits.push(voter.clone()),
            Event::Change(Change::Election(_)) => self.elections.push(at.as_millis()),
            _ => {}
        }
    }
}

/// Runs one fault at 10 s. `fault` begins with the value of `kind`.
fn run(keys: &str, fault: &str, seed: u64) -> Seen {
    run_all(keys, &[&format!("'10s', kind = {fault}")], seed)
}

/// Each of the `faults` begins with the value of `at`.
fn run_all(keys: &str, faults: &[&str], seed: u64) -> Seen {
    let tables = (0..)
        .zip(faults)
        .map(|(number, fault)| format!("{{ name = 'f{number}', at = {fault} }},"));
    let cluster = if keys.contains("brokers = 4") {
        CLUSTER
            .replace("brokers = 3\n", "")
            .replace("[1, 2, 3]", "[4, 2, 3]")
    } else {
        CLUSTER.to_owned()
    };
    let text = format!("{cluster}{keys}\nfault = [{}]", String::from_iter(tables));
    let mut seen = Seen::default();
    seen.summary = simulate(&spec(&text), seed, &mut seen);
    assert_eq!(seen.summary.history.forbidden().next(), None, "{text}");
    seen
}

impl Seen {
    fn fenced_brokers(&self) -> Vec<i32> {
        self.fenced.iter().map(|fencing| fencing.1).collect()
    }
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
            matches!(&old.active[..], [_, (12_500..16_300, voter)] if voter == "broker 2"),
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
        ("", "'pause', broker = 1, for = '40s'", Some(8)),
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
fn a_new_process_does_not_get_the_registration_of_its_predecessor() {
    let faults = [
        "'10s', kind = 'crash', broker = 4, restart.after = '1s'",
        "'15s', kind = 'partition', from = 4, for = '25s'",
        "'20s', kind = 'crash', broker = 4, restart.after = '10s'",
    ];
    let seen = run_all(
        &format!("brokers = 4\n{COMBINED}\ncompare = 'kafka-3.9'"),
        &faults,
        1,
    );
    assert_eq!(seen.summary.isr_expands, 1);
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
    assert!(!had_effect(DEDICATED, from_standby_voters, &crash("15s")));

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
    // A standby is fenced again when its old session ends. The active voters take their sessions with them.
    let mut fenced: Vec<_> = seen.fenced.iter().map(|fencing| fencing.1).collect();
    assert_eq!(fenced.len(), 4);
    fenced.dedup();
    assert_eq!(fenced, [1, 2, 3]);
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
fn a_decision_takes_effect_when_a_majority_has_it() {
    let elect = "'10s', kind = 'election', leader = 2";
    let slow = |brokers| {
        format!("'5s', kind = 'slow-disk', brokers = {brokers}, extra = '300ms', for = '20s'")
    };
    let delay = |brokers| run_all(COMBINED, &[elect, &slow(brokers)], 1).elections[0] - 10_000;
    assert!((2..30).contains(&delay("[3]")));
    assert!((300..630).contains(&delay("[2, 3]")));

    // This leader does not resign, and never commits the command.
    let keys = format!("{COMBINED}\ncompare = 'kafka-3.6'");
    let alone = "'5s', kind = 'crash', brokers = [2, 3]";
    assert_eq!(run_all(&keys, &[elect, alone], 1).elections, [0; 0]);
}

#[test]
fn a_slow_disk_or_link_deposes_the_active_voter() {
    for (keys, fault, is_deposed) in [
        (COMBINED, "'slow-disk', broker = 1, extra = '3s'", true),
        (COMBINED, "'slow-disk', broker = 1, extra = '100ms'", false),
        (COMBINED, "'slow-disk', broker = 2, extra = '3s'", false),
        (DEDICATED, "'slow-disk', rack = 'a', extra = '3s'", true),
        (COMBINED, "'link-delay', broker = 1, extra = '3s'", true),
        (DEDICATED, "'link-delay', broker = 1, extra = '3s'", false),
    ] {
        let seen = run(keys, &format!("{fault}, for = '20s'"), 1);
        assert_eq!(seen.active.len() > 1, is_deposed, "{fault}");
    }
}

/// An idle fetch waits for 500 ms.
#[test]
fn a_fetch_timeout_below_the_idle_wait_repeats_elections() {
    let leaders = |timeout| {
        let keys = format!(
            "{COMBINED}\ncompare = 'kafka-3.9'\nsettings.controller.quorum.fetch.timeout.ms = {timeout}"
        );
        run_all(&keys, &[], 1).active.len()
    };
    assert!(leaders(400) > 50);
    assert_eq!(leaders(600), 1);
}

#[test]
fn a_heartbeat_keeps_the_address_that_it_finds_right_after_its_timeout() {
    let seeds_with_healthy_fenced = |session| {
        let keys = format!(
            "{COMBINED}\nsettings = {{ broker.session.timeout.ms = {session}, controller.quorum.fetch.timeout.ms = 4000 }}"
        );
        let runs = (1..=10).map(|seed| run(&keys, "'pause', broker = 1, for = '45s'", seed));
        runs.filter(|seen| seen.fenced_brokers() != [1]).count()
    };
    assert!(seeds_with_healthy_fenced(4_500) > 2);
    assert_eq!(seeds_with_healthy_fenced(9_000), 0);
}

#[test]
fn before_3_7_a_deposed_controller_keeps_the_brokers_that_reach_it() {
    for (version, fenced) in [("3.6", vec![1, 4]), ("3.7", vec![1])] {
        let keys = format!("brokers = 4\n{COMBINED}\ncompare = 'kafka-{version}'");
        let mut seen =
            run(&keys, "'partition', from = 1, to = [2, 3], for = '40s'", 1).fenced_brokers();
        seen.sort_unstable();
        assert_eq!(seen, fenced, "{version}");
    }
}

#[test]
fn in_a_dynamic_quorum_a_new_disk_is_no_voter() {
    for (version, last) in [(0, Active), (1, NoMajority)] {
        let keys = format!("{COMBINED}\nsettings.kraft.version = {version}");
        for replaced in [
            "'disk-loss', broker = 3, restart.after = '5s'",
            "'broker-replacement', broker = 3",
        ] {
            let faults = [
                &format!("'2s', kind = {replaced}"),
                "'40s', kind = 'crash', broker = 1",
            ];
            let seen = run_all(&keys, &faults, 1);
            assert_eq!(seen.states.last(), Some(&last), "{replaced}");
        }
    }
}

/// The remaining voter still names it as the leader. Without pre-vote, that voter has raised its epoch instead.
#[test]
fn an_active_voter_that_returns_with_an_empty_disk_exits() {
    let faults = [
        "'1s', kind = 'shutdown', rack = 'b'",
        "'12s', kind = 'disk-loss', rack = 'a', restart.after = '3s'",
    ];
    let dedicated = "controller = { voters = ['rack a', 'rack b', 'rack c'], active = 'rack a' }";
    for (keys, exits) in [
        (COMBINED, &["broker 1"][..]),
        // Without a majority, the broker of that rack cannot register.
        (dedicated, &["voter 1 in rack a", "broker 1"]),
        (&format!("{COMBINED}\ncompare = 'kafka-3.9'"), &[]),
    ] {
        let seen = run_all(keys, &faults, 1);
        assert_eq!(seen.exits, exits);
        assert!(!seen.summary.has_lost_metadata);
    }
}

#[test]
fn a_failover_pauses_only_the_voter_or_suspends_only_the_controller() {
    let paused = run(
        COMBINED,
        "'controller-failover', how = 'pause', for = '30s'",
        1,
    );
    assert!(matches!(paused.active[..], [_, (11_500..14_300, _)]));
    assert_eq!(paused.fenced, []);

    let faults = [
        "'10s', kind = 'controller-failover', for = '20s'",
        "'11s', kind = 'crash', broker = 2",
    ];
    let killed = run_all(COMBINED, &faults, 1);
    assert_eq!(killed.states, [Active]);
    assert!(matches!(killed.fenced[..], [(39_000..39_100, 2)]));
}

const ZOOKEEPER: &str = "brokers = 4\ncompare = 'kafka-2.8'\ncontroller.active = 1";

/// The session lasts 18 s. The last ping can be 6 s old, and ZooKeeper ticks every 3 s.
#[test]
fn with_zookeeper_the_controller_moves_when_the_session_of_its_broker_ends() {
    for (fault, moves_at) in [
        ("'crash', broker = 1", 22_000..31_001),
        ("'pause', broker = 1, for = '40s'", 22_000..31_001),
        ("'partition', from = 1, for = '40s'", 22_000..31_001),
        ("'shutdown', broker = 1", 10_000..10_100),
    ] {
        let seen = run(ZOOKEEPER, fault, 1);
        assert_eq!(seen.states, [Active, Lost, Active], "{fault}");
        let (at, successor) = &seen.active[1];
        assert!(
            moves_at.contains(at) && successor != "broker 1",
            "{fault}: {at}"
        );
    }

    let short = run(ZOOKEEPER, "'pause', broker = 1, for = '5s'", 1);
    assert_eq!(short.active[1], (15_000, "broker 1".to_owned()));
    assert_eq!(run(ZOOKEEPER, "'crash', broker = 2", 1).states, [Active]);
}

#[test]
fn a_broker_that_is_cut_off_from_the_controllers_broker_keeps_its_session_and_gets_no_role() {
    let wait_s = |host| {
        let keys = format!("{ZOOKEEPER}\nproducer = [{{ name = 'p', rate = '2/s' }}]");
        let faults = [
            "'5s', kind = 'partition', from = 1, to = 2, for = '40s'",
            "'10s', kind = 'shutdown', broker = 4",
        ];
        let seen = run_all(&keys.replace("active = 1", host), &faults, 1);
        assert_eq!(seen.fenced_brokers(), [4]);
        seen.summary.history.outages.wait_max.as_nanos() / 1_000_000_000
    };
    assert!(wait_s("active = 1") >= 34);
    assert!(wait_s("active = 3") < 2);
}

/// Three attempts, with two backoffs of 5 s. A silent controller lets each time out after 30 s.
#[test]
fn a_shutdown_gives_up_a_controllers_broker_that_it_does_not_reach() {
    let keys = "brokers = 4\ncompare = 'kafka-3.9-zk'\ncontroller.active = 1";
    for (loss, seconds) in [
        ("'crash', broker = 1", 10),
        ("'partition', from = 1, to = [2, 3, 4], for = '150s'", 100),
    ] {
        let faults = [
            &format!("'9s', kind = {loss}"),
            "'10s', kind = 'shutdown', broker = 4",
        ];
        let stopped = run_all(keys, &faults, 1).stopped;
        let &(at_ms, broker) = stopped.last().unwrap();
        assert_eq!((at_ms / 1_000 - 10, broker), (seconds, 4), "{loss}");
    }
}

#[test]
fn an_isr_change_waits_for_a_controllers_broker_without_power() {
    let keys = format!(
        "{ZOOKEEPER}\nproducer = [{{ name = 'p', rate = '2/s' }}]\nsettings.replica.lag.time.max.ms = 3000"
    );
    let wait_s = |kind| {
        let loss = format!("'1s', kind = '{kind}', broker = 1");
        let faults = [&loss, "'35s', kind = 'pause', broker = 2, for = '11s'"];
        let seen = run_all(&keys, &faults, 1);
        seen.summary.history.outages.wait_max.as_nanos() / 1_000_000_000
    };
    assert!(wait_s("crash") < 5);
    assert!(wait_s("power-loss") >= 10);
}

#[test]
fn a_failover_outlasts_the_controllers_broker() {
    let faults = [
        "'5s', kind = 'controller-failover', for = '50s'",
        "'6s', kind = 'crash', broker = 1",
        "'7s', kind = 'crash', broker = 4",
    ];
    let seen = run_all(ZOOKEEPER, &faults, 1);
    assert!(seen.elections[0] >= 55_000, "{:?}", seen.elections);
}

#[test]
fn a_cut_from_the_controllers_broker_meets_the_records() {
    let keys = format!("{ZOOKEEPER}\nproducer = [{{ name = 'p', rate = '2/s' }}]");
    for to in ["[2, 3, 4]", "'controller'"] {
        let cut = format!("'partition', from = 1, to = {to}, for = '5s'");
        assert!(run(&keys, &cut, 1).summary.exposure.faults[0].takes_part());
    }
}

#[test]
fn the_seed_or_the_scenario_picks_the_controllers_broker() {
    let first = |keys: &str| {
        let keys = format!("compare = 'kafka-2.8'\n{keys}");
        let runs = (1..12).flat_map(|seed| run_all(&keys, &[], seed).active);
        runs.map(|active| active.1).collect::<BTreeSet<_>>()
    };
    assert_eq!(first("").len(), 3);
    assert_eq!(
        first("controller.active = 'rack b'"),
        ["broker 2".to_owned()].into()
    );
    assert_eq!(first("controller.active = 'controller'"), [].into());
}

#[test]
fn a_broker_exits_if_it_cannot_reach_zookeeper_at_its_start() {
    for (length, exits) in [("30s", &["broker 3"][..]), ("15s", &[])] {
        let cut =
            format!("'4s', kind = 'partition', from = 3, to = 'controller', for = '{length}'");
        let seen = run_all(
            ZOOKEEPER,
            &[
                "'1s', kind = 'shutdown', broker = 3, restart.after = '5s'",
                &cut,
            ],
            1,
        );
        assert_eq!(seen.exits, exits);
        // The process that has exited opens no session when the cut ends.
        assert_eq!(seen.fenced_brokers(), [3]);
    }
}

#[test]
fn zookeeper_keeps_a_session_between_2_and_20_ticks() {
    for (timeout, fenced_at) in [(1_500, 14_000..19_001), (600_000, 50_000..73_001)] {
        let keys = format!("{ZOOKEEPER}\nsettings.zookeeper.session.timeout.ms = {timeout}");
        let seen = run(&keys, "'crash', broker = 4", 1);
        assert!(fenced_at.contains(&seen.fenced[0].0), "{:?}", seen.fenced);
    }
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
