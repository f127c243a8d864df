//! Racks, faults on several brokers, and operations.

use std::collections::{BTreeMap, BTreeSet};

use isrlab_scenarios::Scenario;
use isrlab_sim::engine::SimTime;
use isrlab_sim::event::{BrokerChangeKind, Change, Event, Observer};
use isrlab_sim::history::Recovery;
use isrlab_sim::spec::ClusterSpec;
use isrlab_sim::summary::{ReadAt, RunSummary};

use crate::fault_runs::{refusal, run, run_text, text};
use crate::outcome::simulate;

/// Nine brokers in three racks. Rack `a` has the brokers 1, 4 and 7.
const ZONES: &str = "title = 'T'
duration = '120s'
brokers = 9
racks = ['a', 'b', 'c']
settings = { 'min.insync.replicas' = 2 }
topic = [{ name = 't', partitions = 18, replication.factor = 3 }]
producer = [{ name = 'app', rate = '20/s', acks = 'all' }]
";

fn in_zones(fault: &str) -> String {
    format!("{ZONES}fault = [{{ name = 'f', at = '20s', {fault} }}]")
}

fn spec(text: &str) -> ClusterSpec {
    let scenario = Scenario::parse(text, "s.toml").unwrap_or_else(|error| panic!("{error}"));
    scenario
        .cluster_spec(&"kafka-4.4".parse().unwrap())
        .unwrap()
}

/// The stops and starts of processes, and the windows of faults, in milliseconds.
#[derive(Default)]
struct Timeline {
    stops: Vec<(i32, u64)>,
    starts: Vec<(i32, u64)>,
    faults: Vec<u64>,
}

impl Observer for Timeline {
    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        match event {
            Event::Change(Change::Broker(change)) => {
                let entry = (change.broker, at.as_millis());
                match change.kind {
                    BrokerChangeKind::Stopped => self.stops.push(entry),
                    BrokerChangeKind::Started => self.starts.push(entry),
                    _ => {}
                }
            }
            Event::Change(Change::FaultStarted { .. } | Change::FaultEnded { .. }) => {
                self.faults.push(at.as_millis());
            }
            _ => {}
        }
    }
}

fn observe(text: &str) -> (Timeline, RunSummary) {
    let mut timeline = Timeline::default();
    let summary = simulate(&spec(text), 1, &mut timeline);
    (timeline, summary)
}

fn assignments(
    brokers: usize,
    racks: &str,
    topics: usize,
    partitions: usize,
    factor: usize,
) -> Vec<Vec<i32>> {
    let mut text = format!("title = 'T'\nduration = '1s'\nbrokers = {brokers}\nracks = {racks}\n");
    for topic in 0..topics {
        text += &format!(
            "[[topic]]\nname = 't{topic}'\npartitions = {partitions}\nreplication.factor = {factor}\n"
        );
    }
    let partitions = spec(&text)
        .topics
        .into_iter()
        .flat_map(|topic| topic.partitions);
    partitions.map(|partition| partition.replicas).collect()
}

#[test]
fn placement_uses_all_racks_and_balances_small_topics() {
    let all = assignments(9, "['a', 'b', 'c']", 18, 4, 3);
    let (mut leaders, mut replicas) = (BTreeMap::new(), BTreeMap::new());
    let mut pairs = BTreeSet::new();
    for ids in &all {
        assert_eq!(
            ids.iter().map(|id| id % 3).collect::<BTreeSet<_>>().len(),
            3
        );
        *leaders.entry(ids[0]).or_insert(0) += 1;
        ids.iter()
            .for_each(|id| *replicas.entry(id).or_insert(0) += 1);
        pairs.extend(ids[1..].iter().map(|follower| (ids[0], follower)));
    }
    assert_eq!(leaders.into_values().collect::<Vec<_>>(), [8; 9]);
    assert_eq!(replicas.into_values().collect::<Vec<_>>(), [24; 9]);
    assert_eq!(pairs.len(), 9 * 6);
}

#[test]
fn placement_handles_few_and_uneven_racks() {
    for brokers in 2..8 {
        for factor in 1..=brokers.min(5) {
            for ids in assignments(brokers, "['a', 'b']", 1, 20, factor) {
                assert_eq!(ids.iter().collect::<BTreeSet<_>>().len(), factor);
                let in_first = ids.iter().filter(|&id| id % 2 == 1).count();
                assert!(in_first.abs_diff(factor - in_first) <= 1, "{ids:?}");
            }
        }
    }
    assert_eq!(assignments(1, "['a']", 1, 2, 1), [[1], [1]]);
}

#[test]
fn the_loss_of_a_zone_lasts_one_session_only_with_racks() {
    let outage_s = |text: &str| {
        run_text("3.7", text)
            .summary
            .history
            .outages
            .observed
            .longest()
            .as_nanos()
            / 1_000_000_000
    };
    // A sticky producer would reach the affected partitions late.
    let with_racks = in_zones("kind = 'crash', rack = 'a', restart.after = '60s'")
        .replace("= 18", "= 90")
        .replace(" acks =", " partition = 'round-robin', acks =");
    assert!((7..=10).contains(&outage_s(&with_racks)));
    let without = with_racks
        .replace("racks = ['a', 'b', 'c']", "")
        .replace("rack = 'a'", "brokers = [1, 4, 7]");
    assert!(outage_s(&without) >= 55);
}

#[test]
fn a_side_of_a_partition_has_the_clients_of_its_rack() {
    let clients = "acks = 'all', client.rack = 'a' }]
consumer = [{ name = 'near', client.rack = 'a' }, { name = 'far', client.rack = 'b' }]";
    let [by_rack, by_name] = ["'rack a'", "[1, 4, 7, 'app', 'near']"].map(|from| {
        let text = in_zones(&format!("kind = 'partition', from = {from}, for = '1s'"));
        spec(&text.replace("acks = 'all' }]", clients)).faults
    });
    assert_eq!(by_rack, by_name);
}

#[test]
fn a_fault_on_a_rack_is_one_fault() {
    for keys in ["rack = 'a'", "brokers = [1, 4, 7]"] {
        let (timeline, summary) = observe(&in_zones(&format!(
            "kind = 'crash', {keys}, restart.after = '15s'"
        )));
        assert_eq!(timeline.stops, [1, 4, 7].map(|id| (id, 20_000)));
        assert_eq!(timeline.starts, [1, 4, 7].map(|id| (id, 35_000)));
        assert_eq!(timeline.faults, [20_000, 35_000]);
        assert_eq!(summary.exercised.faults, [("f".to_owned(), 1)]);
        assert_eq!(summary.history.recovery, Recovery::Held);
    }
}

#[test]
fn a_list_of_brokers_acts_like_a_fault_for_each() {
    for keys in [
        "kind = 'pause', for = '20s'",
        "kind = 'slow-disk', for = '20s', extra = '2s'",
        "kind = 'link-delay', for = '20s', extra = '2s', client.broker = 3",
        "kind = 'power-loss', restart.after = '20s'",
    ] {
        let fault = |brokers: &str| format!("{keys}, at = '10s', {brokers}");
        let results = |faults: &[&str]| {
            let summary = run("4.4", faults).summary;
            (
                summary.history.latency,
                summary.isr_shrinks,
                summary.history.health,
                summary.history.recovery,
                summary.history.recovery_time,
                summary.history.quiet_since,
            )
        };
        let (first, listed) = (fault("broker = 1"), results(&[&fault("brokers = [1, 2]")]));
        assert_eq!(listed, results(&[&first, &fault("broker = 2")]), "{keys}");
        assert_ne!(listed, results(&[]), "{keys}");
    }
}

#[test]
fn a_fixed_wait_counts_from_the_start_of_the_process() {
    let keys = "kind = 'rolling-restart', brokers = [7, 2], crash = true, restart.after = '5s', wait = '30s'";
    let (timeline, summary) = observe(&in_zones(keys));
    assert_eq!(timeline.stops, [(7, 20_000), (2, 55_000)]);
    assert_eq!(timeline.starts, [(7, 25_000), (2, 60_000)]);
    assert_eq!(timeline.faults, [20_000, 60_000]);
    assert_eq!(
        summary.operations[0].finished,
        Some(SimTime::from_millis(60_000))
    );
}

#[test]
fn waiting_for_full_isrs_keeps_partitions_above_the_minimum() {
    for version in ["2.5", "3.3", "4.4"] {
        for crash in [false, true] {
            // A killed broker would exit if it met its old ZooKeeper session.
            let after = if crash && version == "2.5" {
                ", restart.after = '21s'"
            } else {
                ""
            };
            let restart = |wait| {
                let keys = format!(
                    "kind = 'rolling-restart', at = '1s', crash = {crash}, wait = '{wait}'{after}"
                );
                run(version, &[&keys]).summary
            };
            let (patient, hasty) = (restart("full-isr"), restart("1s"));
            assert_eq!(patient.operations[0].steps_completed, 4, "{version}");
            assert_eq!(
                patient.history.health.under_min_isr.sum_ns, 0,
                "{version} {crash}"
            );
            assert!(
                hasty.history.outages.observed.total().as_nanos()
                    > patient.history.outages.observed.total().as_nanos()
                    || crash,
                "{version}"
            );
        }
    }
}

#[test]
fn an_operation_with_steps_left_is_an_active_fault() {
    let faults = [
        "kind = 'crash', broker = 3, at = '1s', restart.after = '1s'",
        "kind = 'rolling-restart', at = '20s', wait = '100s'",
    ];
    let summary = run("4.4", &faults).summary;
    // The second step ends while the run settles.
    let operation = &summary.operations[0];
    assert_eq!((operation.steps_completed, operation.finished), (2, None));
    assert_eq!(summary.history.recovery, Recovery::FaultActive);
}

/// Broker 3 cannot stay in the ISR of `t`, because its requests time out.
const STUCK: &str = "title = 'T'
duration = '300s'
brokers = 4
link.slow = { client.broker = 3, latency = '40s' }
topic = [{ name = 't', replicas = [1, 2, 3] }, { name = 'cold', replicas = [4], size = '10GB' }]
producer = [{ name = 'app', topic = 't', rate = '1/s', acks = 1 }]
";

#[test]
fn an_operator_who_waits_for_the_cluster_is_no_fault() {
    let restart =
        "fault = [{ name = 'f', kind = 'rolling-restart', at = '60s', brokers = [4, 2] }]";
    let summary = run_text("4.4", &format!("{STUCK}{restart}")).summary;
    assert_eq!(summary.operations[0].steps_completed, 0);
    assert_eq!(summary.history.recovery, Recovery::Violated);
}

#[test]
fn a_limit_elsewhere_does_not_excuse_a_partition() {
    let reader = "fault = [{ name = 'f', kind = 'pause', at = '5s', broker = 4, for = '1s' }]
consumer = [{ name = 'c', topic = 'cold', auto.offset.reset = 'earliest'";
    for limit in [
        ", network.bandwidth = '1MB/s' }]",
        " }]\nbroker = [{ id = 4, network.bandwidth = '1MB/s' }]",
    ] {
        let summary = run_text("4.4", &format!("{STUCK}{reader}{limit}")).summary;
        assert!(!summary.bottlenecks().is_empty(), "{limit}");
        assert_eq!(summary.history.recovery, Recovery::Violated, "{limit}");
    }
}

#[test]
fn the_backlog_of_replicas_includes_pending_moves() {
    let text = "title = 'T'\nduration = '100s'\nbrokers = 4\nmachine.network.bandwidth = '1MB/s'\n\
        topic = [{ name = 't', partitions = 50, replicas = [1, 2, 3], size = '500MB' }]\n\
        fault = [{ name = 'f', at = '0s', kind = 'reassignment', add = 4, concurrency = 1 }]";
    let summary = run_text("4.4", text).summary;

    // The card has carried at most 100 MB.
    let left = summary.at(ReadAt::EndOfLoad).catch_up.bytes;
    assert!((400_000_000..425_000_000).contains(&left), "{left}");
}

#[test]
fn a_restart_waits_for_the_end_of_the_process() {
    for (crash, down_s) in [(false, 21), (true, 1)] {
        let keys = format!(
            "kind = 'rolling-restart', brokers = [1], crash = {crash}, restart.after = '1s'"
        );
        let (timeline, _) =
            observe(&(in_zones(&keys) + "\nbroker = [{ id = 1, shutdown.time = '20s' }]"));
        assert_eq!((timeline.starts[0].1 - timeline.stops[0].1) / 1_000, down_s);
    }
}

#[test]
fn a_replaced_broker_copies_everything_again() {
    // The new process starts after the old one's ZooKeeper session has ended.
    let replace = "kind = 'broker-replacement', broker = 3, at = '40s', restart.after = '21s'";
    let dead = "kind = 'crash', broker = 3, at = '39.9s'";
    let crashed = format!("{replace}, crash = true");
    for version in ["2.5", "4.4"] {
        for faults in [&[replace][..], &[&crashed], &[replace, dead]] {
            let summary = run(version, faults).summary;
            assert!(summary.records_truncated >= 199, "{faults:?}");
            assert!(summary.history.losses.is_empty());
            assert_eq!(summary.history.recovery, Recovery::Held);
            let took = summary.operations[0].duration().unwrap().as_millis();
            assert!(
                (24_000..35_000).contains(&took),
                "{version} {faults:?}: {took}"
            );
        }
    }
}

#[test]
fn a_reassignment_moves_a_limited_number_of_partitions_at_a_time() {
    // Each move needs at least one fetch, which takes two seconds to arrive.
    let took_ms = |concurrency: &str| {
        let keys = format!("kind = 'reassignment', at = '1s', remove = 3, add = 4{concurrency}");
        let text = text(&[&keys]).replace("[1, 2, 3]", "[1, 2, 3], partitions = 6");
        let slow = "link.slow = { client.broker = 4, latency = '2s' }";
        let summary = run_text("4.4", &format!("{text}\n{slow}")).summary;
        assert_eq!((summary.isr_expands, summary.operations[0].steps), (6, 6));
        summary.operations[0].duration().unwrap().as_millis()
    };
    let [all, two, one] = ["", ", concurrency = 2", ", concurrency = 1"].map(took_ms);
    assert!(
        all < two && two < one && one > 6 * 2_000,
        "{all} {two} {one}"
    );
}

#[test]
fn add_and_remove_continue_from_earlier_reassignments() {
    let spec = spec(&text(&[
        "kind = 'reassignment', at = '1s', remove = 1, add = 4",
        "kind = 'reassignment', at = '2s', add = 1",
        "kind = 'reassignment', at = '3s', remove = 2",
    ]));
    let targets = spec
        .faults
        .iter()
        .filter_map(|fault| fault.new_replicas((0, 0)));
    assert_eq!(
        targets.into_iter().collect::<Vec<_>>(),
        [&[4, 2, 3][..], &[4, 2, 3, 1], &[4, 3, 1]]
    );
}

#[test]
fn a_refused_move_is_tried_again_and_a_cancelled_one_does_not_complete() {
    let add = "kind = 'reassignment', at = '5s', add = 4";
    let finished = |faults: &[&str]| run("4.4", faults).summary.operations[0].finished;
    let failover = "kind = 'controller-failover', at = '4s', for = '3s'";
    assert!(finished(&[add, failover]) > Some(SimTime::from_millis(7_000)));
    let stall = "kind = 'link-stall', client.broker = 4, at = '1s', for = '20s'";
    assert_eq!(
        finished(&[add, stall, "kind = 'cancel-reassignment', at = '10s'"]),
        None
    );
}

#[test]
fn mistakes_are_explained() {
    for (keys, message) in [
        ("kind = 'crash'", "broker: is missing"),
        ("kind = 'crash', rack = 'a'", "the scenario has no rack"),
        (
            "kind = 'crash', broker = 1, brokers = [2]",
            "cannot be combined",
        ),
        ("kind = 'crash', brokers = [1, 1]", "names broker 1 twice"),
        ("kind = 'crash', brokers = [1, 9]", "no broker has the id 9"),
        (
            "kind = 'hold', message = 'fetch', for = '1s', brokers = 'all'",
            "one message",
        ),
        (
            "kind = 'rolling-restart', every = '9s'",
            "a fault with several steps",
        ),
        ("kind = 'rolling-restart', wait = 'isr'", "\"full-isr\""),
        ("kind = 'reassignment', add = 1", "changes no partition"),
        (
            "kind = 'reassignment', add = 4, partition = 0",
            "cannot be combined",
        ),
    ] {
        let error = refusal(&format!("at = '1s', {keys}"));
        assert!(error.contains(message), "{keys}: {error}");
    }
    let text =
        in_zones("kind = 'partition', from = 'rack eats', for = '1s'").replace("['a',", "['east',");
    let error = Scenario::parse(&text, "s.toml").map(drop).unwrap_err();
    assert!(
        error.to_string().contains("did you mean \"east\""),
        "{error}"
    );
}

#[test]
fn an_empty_broker_gets_no_replicas() {
    for zones in [
        ZONES.to_owned(),
        ZONES.replace("racks = ['a', 'b', 'c']", ""),
    ] {
        let spec = spec(&format!("{zones}broker = [{{ id = 4, empty = true }}]"));
        let partitions = spec.topics[0].partitions.iter();
        let used: BTreeSet<_> = partitions
            .flat_map(|partition| partition.replicas.clone())
            .collect();
        assert_eq!(
            used.into_iter().collect::<Vec<_>>(),
            [1, 2, 3, 5, 6, 7, 8, 9]
        );
    }
}

#[test]
fn errors_in_a_reassignment_name_the_next_step() {
    for (keys, help) in [
        ("add = 10", "id = 10 and empty = true"),
        (
            "add = 1, throttle = '5MB/s'",
            "follower.replication.throttled.rate under [settings]",
        ),
    ] {
        let text = in_zones(&format!("kind = 'reassignment', {keys}"));
        let error = Scenario::parse(&text, "s.toml").map(drop).unwrap_err();
        assert!(error.to_string().contains(help), "{error}");
    }
}

#[test]
fn a_tiny_limit_without_a_unit_gets_a_note() {
    let notes = |fault: &str| {
        Scenario::parse(&in_zones(fault), "s.toml")
            .unwrap()
            .notes(&[])
    };
    let disk = |value| {
        notes(&format!(
            "kind = 'slow-disk', for = '1s', broker = 1, disk.throughput = {value}"
        ))
    };
    let note =
        "fault.f.disk.throughput = 80 means 80 bytes per second; for megabytes write \"80MB/s\"";
    assert_eq!(disk("80"), [note]);
    assert!(disk("'80B/s'").is_empty() && disk("10000").is_empty());
    assert_eq!(
        notes("kind = 'throttle-change', 'leader.replication.throttled.rate' = 30").len(),
        1
    );
}
