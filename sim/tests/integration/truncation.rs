//! How followers truncate in each version, and which records that loses. These versions used
//! ZooKeeper. Here their rules run under KRaft, as defects of a later version.

use isrlab_protocol::Acks;
use isrlab_protocol::profile::Defect::{self, *};
use isrlab_sim::engine::SimTime;
use isrlab_sim::event::{BrokerChangeKind, Cause, Change, Event, Observer};
use isrlab_sim::spec::*;
use isrlab_sim::summary::RunSummary;

use crate::common::*;

#[derive(Default, Debug)]
struct Recorder {
    truncations: Vec<(u64, i32, i64, i64)>,
    losses: Vec<(u64, Cause)>,
    stopped: Vec<i32>,
}

impl Observer for Recorder {
    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        match event {
            Event::Change(Change::Truncation(cut)) => {
                self.truncations
                    .push((at.as_millis(), cut.broker, cut.from, cut.to));
            }
            Event::Change(Change::Broker(change)) if change.kind == BrokerChangeKind::Stopped => {
                self.stopped.push(change.broker);
            }
            _ => {}
        }
    }
}

fn simulate(spec: &ClusterSpec, defects: &[Defect]) -> (Recorder, RunSummary) {
    let spec = ClusterSpec {
        profile: spec.profile.with_defects(defects, &[]),
        ..spec.clone()
    };
    let (mut recorder, summary) = observe::<Recorder>(&spec, 1);
    recorder.losses = summary
        .history
        .losses
        .iter()
        .map(|loss| (loss.records, loss.cause))
        .collect();
    assert_explained(&summary);
    (recorder, summary)
}

fn cluster(replicas: i32, seconds: u64) -> ClusterSpec {
    let mut spec = one_partition("kafka-3.9", replicas, seconds * 1000);
    spec.links.follower = LinkSpec::constant(ms(10));
    spec.links.producer = LinkSpec::constant(ms(1));
    spec.producers[0].settings.acks = Acks::All;
    spec
}

fn fault(at: u64, effect: FaultEffect) -> FaultSpec {
    named_fault(&format!("at {at}"), at, effect)
}

fn crash(broker: i32, at: u64, back: Option<u64>) -> FaultSpec {
    fault(
        at,
        stop(broker, Stop::Crash, back.map(|back| ms(back - at))),
    )
}

#[test]
fn kafka_1211_a_follower_truncates_committed_records_and_is_elected() {
    let mut spec = cluster(3, 60);
    // Followers learn with the next record that the latest one is committed.
    spec.producers[0].arrivals = every_ms(5, 100);
    spec.faults = vec![
        fault(20_000, elect(2)),
        crash(1, 20_005, None),
        crash(2, 20_005, None),
    ];
    let (recorder, summary) = simulate(&spec, &[Kafka1211]);
    assert!(
        summary.history.records.lost > 0 && summary.history.records.diverged == 0,
        "{recorder:?}"
    );
    assert!(
        recorder
            .losses
            .iter()
            .all(|loss| loss.1 == Cause::Defect(Kafka1211)),
        "{recorder:?}"
    );
    for fixed in [&[Kafka6361] as &[Defect], &[Kafka7395], &[]] {
        let (recorder, summary) = simulate(&spec, fixed);
        assert_eq!(summary.history.records.lost, 0, "{fixed:?} {recorder:?}");
    }
}

#[test]
fn kafka_1211_two_quick_elections_are_enough() {
    // At the first election, broker 2 truncates to its own high watermark. It is elected before it
    // has fetched the record again.
    let mut spec = one_partition("kafka-0.10.2", 3, 10_000);
    spec.producers[0].settings.acks = Acks::All;
    spec.faults = [(4_012, 3), (4_013, 2)]
        .map(|(at, leader)| fault(at, elect(leader)))
        .into();
    assert_eq!(
        simulate(&spec, &[]).0.losses,
        [(1, Cause::Defect(Kafka1211))]
    );
    spec.profile = "kafka-0.11.0".parse().unwrap();
    assert_eq!(simulate(&spec, &[]).0.losses, []);
}

/// Broker 1 has ten records that broker 2 lacks. Broker 2 leads without them, and has appended
/// `more` records when broker 1 asks for its log end offset.
fn beyond_the_end(more: u32) -> ClusterSpec {
    let mut spec = cluster(2, 90);
    spec.replication.unclean_leader_election = true;
    spec.links.follower = LinkSpec::constant(ms(500));
    spec.producers[0].settings.acks = Acks::Leader;
    let arrivals = [(2, 90), (20, 10), (64, more)]
        .into_iter()
        .filter(|(_, records)| *records > 0);
    let arrivals = arrivals.map(|(at, records)| RecordedArrival {
        at: SimTime::from_secs(at),
        records: Some(records),
    });
    spec.producers[0].arrivals = Arrivals::recorded(arrivals);
    spec.faults = vec![
        crash(2, 10_000, Some(40_000)),
        crash(1, 30_000, Some(60_000)),
    ];
    spec
}

#[test]
fn kafka_2143_a_follower_deletes_its_log_because_its_leader_caught_up() {
    let truncations = |more, defects: &[Defect]| {
        let (recorder, summary) = simulate(&beyond_the_end(more), defects);
        let truncations: Vec<_> = recorder
            .truncations
            .iter()
            .map(|&(_, broker, from, to)| (broker, from, to))
            .collect();
        (truncations, summary.history.records.diverged)
    };
    assert_eq!(truncations(0, &[Kafka1211]), (vec![(1, 100, 90)], 0));
    assert_eq!(truncations(15, &[Kafka1211]), (vec![], 10));
    assert_eq!(
        truncations(15, &[Kafka1211, Kafka2143]),
        (vec![(1, 100, 0)], 0)
    );
    assert_eq!(truncations(15, &[]), (vec![(1, 100, 90)], 0));
}

#[test]
fn kafka_3410_a_broker_halts_instead_of_truncating() {
    let mut spec = cluster(3, 90);
    // The last record is committed, but broker 3 truncates it, and leads when the others are
    // silent.
    spec.producers[0].arrivals = Arrivals::Constant {
        first: at_ms(5),
        interval: ms(100),
        until: Some(at_ms(20_000)),
    };
    spec.faults = vec![
        fault(20_000, elect(2)),
        pause(1, 20_005, 15_000),
        crash(2, 20_005, None),
    ];
    let (truncates, _) = simulate(&spec, &[Kafka1211]);
    assert_eq!(
        (truncates.truncations.last(), truncates.stopped),
        (Some(&(35_047, 1, 200, 199)), vec![2])
    );
    let (halts, _) = simulate(&spec, &[Kafka1211, Kafka3410]);
    assert_eq!((halts.truncations.len(), halts.stopped), (1, vec![2, 1]));
}

#[test]
fn a_leader_that_wakes_after_its_successor_has_lost_nothing() {
    let mut spec = cluster(3, 60);
    spec.faults = vec![
        fault(20_000, elect(2)),
        pause(1, 20_005, 15_000),
        crash(2, 20_005, None),
    ];
    assert_eq!(simulate(&spec, &[]).0.losses, []);
}

/// Brokers 1 and 2 stop and start in turn, so that each leads alone and writes other records.
fn alternating_leaders() -> ClusterSpec {
    let mut spec = cluster(2, 260);
    spec.replication.unclean_leader_election = true;
    spec.producers[0].settings.acks = Acks::Leader;
    let at = [10, 35, 70, 110, 150, 190].map(SimTime::from_secs);
    let records = [1, 1, 3, 1, 2, 1].map(Some);
    let arrivals = at
        .into_iter()
        .zip(records)
        .map(|(at, records)| RecordedArrival { at, records });
    spec.producers[0].arrivals = Arrivals::recorded(arrivals);
    spec.faults = vec![
        crash(1, 20_000, Some(55_000)),
        crash(2, 50_000, Some(95_000)),
        crash(1, 90_000, Some(135_000)),
        crash(2, 130_000, Some(170_000)),
    ];
    spec
}

#[test]
fn kafka_6361_logs_diverge_after_quick_elections() {
    let spec = alternating_leaders();
    let (recorder, summary) = simulate(&spec, &[Kafka6361]);
    assert!(summary.history.records.diverged > 0, "{recorder:?}");
    for defects in [&[Kafka7395] as &[Defect], &[]] {
        let (recorder, summary) = simulate(&spec, defects);
        assert!(
            summary.history.records.diverged == 0 && summary.records_truncated > 0,
            "{defects:?} {recorder:?}"
        );
    }
}
