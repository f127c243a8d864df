//! Brokers that pause, die, stop and come back under a controller.

use isrlab_protocol::Acks;
use isrlab_protocol::controller::kraft::ControllerError;
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::event::{
    BrokerChangeKind, Change, Event, Interest, IsrAuthor, IsrChange, LeaderChange, NoObserver,
    Observer, PartitionIndex, RecordEvent, Truncation, Unavailability, Unavailable,
};
use isrlab_sim::spec::{ClusterSpec, *};
use isrlab_sim::summary::RunSummary;
use isrlab_sim::{RunEnd, RunOptions, Simulation};

use crate::common::*;

/// Three brokers and six partitions with three replicas each. Every broker leads two. Each
/// partition gets one record every 20 ms, with acks=all.
fn six_partitions(profile: &str, seconds: u64) -> ClusterSpec {
    let mut spec = one_partition(profile, 3, seconds * 1000);
    let partition = spec.topics[0].partitions[0].clone();
    spec.topics[0].partitions = (0..6)
        .map(|number| {
            let mut partition = partition.clone();
            partition.replicas.rotate_left(number % 3);
            partition
        })
        .collect();
    spec.replication.min_insync_replicas = 2;
    spec.links.follower = LinkSpec::constant(ms(1));
    spec.links.producer = LinkSpec::constant(ms(1));
    spec.producers = (0..6)
        .map(|number| {
            let mut producer = ProducerSpec::new(&format!("p{number}"), 0, every_ms(5, 20));
            producer.settings.acks = Acks::All;
            ProducerSpec {
                partitioner: Partitioner::Partition(number),
                ..producer
            }
        })
        .collect();
    spec
}

/// Like [`six_partitions`], with one record every 250 ms. It suits many or long runs that measure no short gap.
fn six_quiet_partitions(profile: &str, seconds: u64) -> ClusterSpec {
    let mut spec = six_partitions(profile, seconds);
    for producer in &mut spec.producers {
        producer.arrivals = every_ms(5, 250);
    }
    spec
}

#[derive(Default)]
struct Recorder {
    lines: Vec<String>,
    brokers: Vec<(u64, i32, BrokerChangeKind)>,
    leaders: Vec<LeaderChange>,
    election_times: Vec<SimTime>,
    isr: Vec<IsrChange>,
    last_isr_change: SimTime,
    refused: Vec<(u64, ControllerError)>,
    truncated: Vec<Truncation>,
    outages: Vec<Unavailable>,
    /// By partition: the time of the latest acknowledgement, and the longest time without one.
    gaps: [(u64, u64); 6],
}

impl Observer for Recorder {
    fn interest(&self) -> Interest {
        Interest {
            records: true,
            ..Interest::default()
        }
    }

    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        match event {
            Event::Change(Change::Broker(change)) => {
                self.lines.push(format!(
                    "{} broker {} {}",
                    at,
                    change.broker,
                    change.kind.name()
                ));
                self.brokers
                    .push((at.as_millis(), change.broker, change.kind));
            }
            Event::Change(Change::Election(change)) => {
                self.lines.push(format!("{at} {change:?}"));
                self.leaders.push(*change);
                self.election_times.push(at);
            }
            Event::Change(Change::Role(change)) => {
                self.lines.push(format!("{at} {change:?}"));
            }
            Event::Change(Change::Isr(change)) => {
                self.lines.push(format!(
                    "{} isr of {} {:?} {:?}",
                    at, change.partition.0, change.new_isr, change.by
                ));
                self.isr.push(change.clone());
                self.last_isr_change = at;
            }
            &Event::Change(Change::IsrRefused {
                partition: PartitionIndex(partition),
                broker: leader,
                error,
            }) => {
                self.lines
                    .push(format!("{at} refused: {partition} of {leader}: {error}"));
                self.refused.push((at.as_millis(), error));
            }
            Event::Change(Change::Unavailable(time)) => {
                self.outages.push(*time);
            }
            Event::Change(Change::Truncation(truncation)) => {
                self.lines.push(format!("{at} {truncation:?}"));
                self.truncated.push(*truncation);
            }
            Event::Record(event) => {
                let RecordEvent::Acknowledged { batch, .. } = event else {
                    return;
                };
                let (last, longest) = &mut self.gaps[batch.stream.partition.index()];
                *longest = (*longest).max(at.as_millis() - *last);
                *last = at.as_millis();
            }
            _ => {}
        }
    }
}

fn simulate(spec: &ClusterSpec, seed: u64) -> (Recorder, RunSummary) {
    let mut recorder = Recorder::default();
    let mut cluster = Simulation::new(spec, seed).unwrap();
    let outcome = cluster.run(&RunOptions::default(), &mut recorder, &mut |_| true);
    if std::env::var_os("PRINT_EVENTS").is_some() {
        println!("{}\n{:?}", recorder.lines.join("\n"), recorder.gaps);
    }
    let (_, summary) = outcome.unwrap_or_else(|failure| panic!("{failure}"));
    assert_explained(&summary);
    (recorder, summary)
}

fn fault(effect: FaultEffect) -> FaultSpec {
    named_fault("fault", 30_000, effect)
}

fn controller_failover(pauses: bool, length: SimDuration) -> FaultEffect {
    let how = if pauses {
        FailoverCause::Pause
    } else {
        FailoverCause::Crash
    };
    FaultEffect::Controller(how, length)
}

impl Recorder {
    fn when(&self, broker: i32, kind: BrokerChangeKind) -> u64 {
        let found = self
            .brokers
            .iter()
            .find(|change| (change.1, change.2) == (broker, kind));
        found
            .unwrap_or_else(|| panic!("broker {broker} was never {}", kind.name()))
            .0
    }

    fn gap(&self, partitions: &[usize]) -> u64 {
        partitions
            .iter()
            .map(|&partition| self.gaps[partition].1)
            .max()
            .unwrap()
    }
}

#[test]
fn a_healthy_cluster_changes_nothing() {
    for profile in ["kafka-3.3", "kafka-3.9", "kafka-4.1"] {
        let (recorder, summary) = simulate(&six_partitions(profile, 60), 1);
        assert!(recorder.lines.is_empty(), "{profile}: {:?}", recorder.lines);
        assert_eq!(summary.requests_failed + summary.request_retries, 0);
        assert!(recorder.gap(&[0, 1, 2, 3, 4, 5]) <= 25);
    }
}

#[test]
fn a_paused_leader_is_fenced_and_comes_back_as_a_follower() {
    let mut spec = six_partitions("kafka-3.9", 90);
    spec.faults = vec![fault(FaultEffect::Brokers(
        1.into(),
        BrokerFault::Pause(ms(25_000)),
    ))];
    let (recorder, _) = simulate(&spec, 1);
    let fenced = recorder.when(1, BrokerChangeKind::Fenced);
    assert!((37_000..=39_010).contains(&fenced), "fenced at {fenced}");
    // Partitions that others lead wait for the fencing; those of broker 1 need its producers to move.
    assert!(
        (7_000..9_100).contains(&recorder.gap(&[1, 2, 4, 5])),
        "{:?}",
        recorder.gaps
    );
    let shrinks = recorder
        .isr
        .iter()
        .filter(|change| change.old_isr.len() > change.new_isr.len());
    assert!(
        shrinks.clone().count() == 6
            && shrinks
                .clone()
                .all(|change| change.by == IsrAuthor::FENCING)
    );
    assert!(
        recorder
            .isr
            .iter()
            .filter(|change| change.by == IsrAuthor::Leader)
            .count()
            == 6
    );
    let unfenced = recorder.when(1, BrokerChangeKind::Unfenced);
    assert!(
        (55_000..56_000).contains(&unfenced),
        "unfenced at {unfenced}"
    );
    assert!(recorder.last_isr_change.as_millis() < unfenced + 1_000);
    assert_eq!(recorder.leaders.len(), 2);
}

#[test]
fn a_killed_broker_loses_its_leaderships_when_its_session_ends() {
    let mut spec = six_partitions("kafka-3.9", 400);
    let restart_after = Some(ms(20_000));
    spec.faults = vec![fault(stop(1, Stop::Crash, restart_after))];
    let (recorder, summary) = simulate(&spec, 1);
    let fenced = recorder.when(1, BrokerChangeKind::Fenced);
    assert!((37_000..=39_010).contains(&fenced), "fenced at {fenced}");
    assert!(
        (7_000..10_000).contains(&recorder.gap(&[0, 1, 2, 3, 4, 5])),
        "{:?}",
        recorder.gaps
    );
    assert_eq!(summary.requests_failed, 0);
    // The controller gives the leaderships back 300 s after they left.
    let back: Vec<(Option<i32>, u64)> = recorder
        .leaders
        .iter()
        .zip(&recorder.election_times)
        .map(|(change, at)| (change.to, (at.as_millis() - fenced) / 1000))
        .collect();
    assert_eq!(
        back,
        [(Some(2), 0), (Some(2), 0), (Some(1), 300), (Some(1), 300)]
    );
}

#[test]
fn leaders_wait_for_a_silent_follower_until_it_leaves_the_isr() {
    let crash = |after| stop(1, Stop::Crash, Some(ms(after)));
    let pause = |length| FaultEffect::Brokers(1.into(), BrokerFault::Pause(ms(length)));
    let cases = [
        ("kafka-3.9", crash(20_000), 7_000..9_010),
        ("kafka-3.9", crash(0), 3_000..5_000),
        ("kafka-3.9", pause(2_000), 2_000..2_001),
        ("kafka-3.3", crash(20_000), 7_000..9_010),
    ];
    for (profile, kind, expected) in cases {
        let mut spec = six_partitions(profile, 120);
        spec.faults = vec![fault(kind.clone())];
        let (recorder, _) = simulate(&spec, 1);
        for partition in [1, 2, 4, 5] {
            let outages = recorder
                .outages
                .iter()
                .filter(|outage| outage.partition.index() == partition);
            let waits = outages.map(|outage| {
                assert_eq!(
                    outage.reason,
                    Unavailability::WaitsForFollower(1),
                    "{profile} {kind:?}"
                );
                (outage.until - outage.from).as_millis()
            });
            let (wait, gap) = (waits.sum::<u64>(), recorder.gap(&[partition]));
            assert!(
                expected.contains(&wait),
                "{profile} {kind:?}: {wait} ms; no response for {gap} ms"
            );
            // A record comes every 20 ms.
            assert!(
                gap.abs_diff(wait) <= 30,
                "{profile} {kind:?}: no response for {gap} ms, not {wait} ms"
            );
        }
    }
}

#[test]
fn kafka_15021_needs_a_follower_that_catches_up_outside_the_isr() {
    let shutdown = |restart_after| stop(1, Stop::Shutdown, restart_after);
    let stall = FaultEffect::Links {
        links: LinkSet::Connections(Some(Node::Broker(1)), None),
        how: Impairment::Stall,
        length: ms(21_500),
    };
    let late_response = separate(
        vec![Node::Controller],
        vec![Node::Broker(1)],
        false,
        ms(2_000),
    );
    let faults = [
        named_fault("in-sync", 2_000, shutdown(Some(ms(3_000)))),
        named_fault("stall", 4_500, stall),
        named_fault("late-response", 25_000, late_response),
        named_fault("catching-up", 25_000, shutdown(None)),
    ];
    let cases = [
        ("kafka-3.3", &faults[..1], 0..1_000),
        ("kafka-3.5", &faults[..1], 0..1_000),
        ("kafka-3.3", &faults[..], 29_000..30_010),
        ("kafka-3.5", &faults[..], 29_000..30_010),
        ("kafka-3.6", &faults[..], 0..1_000),
    ];
    for (profile, faults, expected) in cases {
        let mut spec = six_partitions(profile, 70);
        spec.faults = faults.to_vec();
        let (recorder, _) = simulate(&spec, 1);
        let waits = recorder.outages.iter().filter(|outage| {
            outage.partition.index() == 1 && outage.reason == Unavailability::WaitsForFollower(1)
        });
        let wait: u64 = waits
            .map(|outage| (outage.until - outage.from).as_millis())
            .sum();
        let gap = recorder.gap(&[1]);
        assert!(
            expected.contains(&wait) && gap.abs_diff(wait) <= 150,
            "{profile}, {} faults: {wait} ms; no response for {gap} ms",
            faults.len()
        );
    }
}

#[test]
#[ignore = "a large run: .ci/full searches"]
fn a_run_ends_before_requests_to_a_frozen_broker_fill_the_memory() {
    let mut spec = six_partitions("kafka-3.9", 1_000);
    spec.producers.truncate(1);
    spec.producers[0].settings.acks = Acks::None;
    spec.producers[0].arrivals = Arrivals::Constant {
        first: Default::default(),
        interval: SimDuration::from_micros(1),
        until: None,
    };
    spec.faults = vec![named_fault(
        "fault",
        0,
        FaultEffect::Brokers(1.into(), BrokerFault::Pause(ms(900_000))),
    )];
    let mut cluster = Simulation::new(&spec, 1).unwrap();
    let (end, _) = cluster
        .run(&RunOptions::default(), &mut NoObserver, &mut |_| true)
        .unwrap();
    let RunEnd::Overloaded(reason) = end else {
        panic!("{end:?}")
    };
    let reason = reason.to_string();
    assert!(
        reason.contains("paused broker 1") && reason.contains("accepted: a lower rate"),
        "{reason}"
    );
}

#[test]
fn a_broker_that_restarts_immediately_waits_for_its_old_session() {
    let mut spec = six_partitions("kafka-3.9", 90);
    spec.faults = vec![fault(stop(1, Stop::Crash, Some(ms(0))))];
    let (recorder, _) = simulate(&spec, 1);
    assert!(
        recorder.when(1, BrokerChangeKind::RegistrationRefused)
            < recorder.when(1, BrokerChangeKind::Fenced)
    );
    // It fetches before it may register, so partitions with other leaders continue.
    assert!(
        (3_000..5_000).contains(&recorder.gap(&[1, 2, 4, 5])),
        "{:?}",
        recorder.gaps
    );
    assert!(
        (7_000..10_000).contains(&recorder.gap(&[0, 3])),
        "{:?}",
        recorder.gaps
    );
}

#[test]
fn a_controlled_shutdown_moves_leaders_first() {
    let mut spec = six_partitions("kafka-3.9", 90);
    spec.faults = vec![fault(stop(1, Stop::Shutdown, Some(ms(5_000))))];
    let (recorder, summary) = simulate(&spec, 1);
    assert!(
        recorder.gap(&[0, 1, 2, 3, 4, 5]) < 2_000,
        "{:?}",
        recorder.gaps
    );
    assert!(
        recorder
            .election_times
            .iter()
            .all(|&at| at < SimTime::from_secs(31))
    );
    assert!(recorder.when(1, BrokerChangeKind::Stopped) < 36_000);
    assert!(recorder.isr.last().unwrap().new_isr.len() == 3 && summary.requests_failed == 0);
}

#[test]
fn the_last_member_stays_in_the_isr() {
    let mut spec = six_partitions("kafka-3.9", 120);
    spec.faults = (1..=3)
        .map(|broker| FaultSpec {
            name: format!("{broker}"),
            ..fault(stop(broker, Stop::Crash, Some(ms(20_000))))
        })
        .collect();
    let (recorder, summary) = simulate(&spec, 1);
    assert!(recorder.leaders.iter().any(|change| change.to.is_none()));
    assert!(recorder.isr.iter().all(|change| !change.new_isr.is_empty()));
    assert_eq!(
        recorder
            .isr
            .iter()
            .rev()
            .take(6)
            .map(|change| change.new_isr.len())
            .min(),
        Some(3)
    );
    assert_eq!(summary.requests_failed, 0);
}

#[test]
fn a_power_loss_drops_the_end_of_the_log() {
    let mut spec = six_partitions("kafka-3.9", 90);
    let unflushed = ms(2_000);
    let power_loss = stop(1, Stop::PowerLoss(unflushed), Some(ms(20_000)));
    spec.faults = vec![fault(power_loss)];
    let (recorder, summary) = simulate(&spec, 1);
    // A record each 20 ms to each partition.
    let lost: Vec<i64> = recorder
        .truncated
        .iter()
        .take(6)
        .map(|cut| cut.from - cut.to)
        .collect();
    assert_eq!(lost, [100; 6]);
    assert_eq!(
        (
            recorder.isr.last().unwrap().new_isr.len(),
            summary.requests_failed
        ),
        (3, 0)
    );
}

#[test]
fn a_broker_with_an_empty_disk_copies_everything() {
    let mut spec = six_partitions("kafka-3.9", 90);
    let disk_loss = stop(1, Stop::DiskLoss, Some(ms(20_000)));
    spec.faults = vec![fault(disk_loss)];
    let (recorder, _) = simulate(&spec, 1);
    assert!(
        recorder
            .truncated
            .iter()
            .take(6)
            .all(|cut| cut.to == 0 && cut.from >= 1_499)
    );
    assert_eq!(recorder.isr.last().unwrap().new_isr.len(), 3);
}

#[test]
fn a_leader_behind_a_partition_is_replaced() {
    let mut spec = six_partitions("kafka-3.9", 120);
    let others = vec![Node::Broker(2), Node::Broker(3), Node::Controller];
    spec.faults = vec![fault(separate(
        vec![Node::Broker(1)],
        others,
        true,
        ms(20_000),
    ))];
    let (recorder, _) = simulate(&spec, 1);
    let fenced = recorder.when(1, BrokerChangeKind::Fenced);
    assert!((37_000..=39_010).contains(&fenced), "fenced at {fenced}");
    assert!(recorder.when(1, BrokerChangeKind::Unfenced) >= 50_000);
    assert_eq!(recorder.isr.last().unwrap().new_isr.len(), 3);
}

/// Holds the messages from the controller to broker 1 from 30 s on. That broker sends a heartbeat at 30.5 s.
fn hold_responses(profile: &str, length_ms: u64) -> Recorder {
    let mut spec = six_partitions(profile, 90);
    spec.brokers[0].heartbeat_phase = Some(ms(500));
    spec.faults = vec![fault(separate(
        vec![Node::Controller],
        vec![Node::Broker(1)],
        false,
        ms(length_ms),
    ))];
    simulate(&spec, 1).0
}

#[test]
fn a_broker_that_gets_no_responses_cannot_reconnect_and_is_fenced() {
    for profile in ["kafka-3.9", "kafka-4.4"] {
        let fenced = hold_responses(profile, 20_000).when(1, BrokerChangeKind::Fenced);
        assert!((39_500..40_700).contains(&fenced), "{profile}: {fenced}");
    }
}

#[test]
fn from_3_9_on_a_broker_waits_one_interval_after_a_heartbeat_has_timed_out() {
    let unfenced = |profile| hold_responses(profile, 15_000).when(1, BrokerChangeKind::Unfenced);
    // An attempt begins at 44.7 s, and its response arrives when the fault ends.
    assert_eq!(unfenced("kafka-3.8") / 100, 450);
    // One attempt ends at 44.5 s, and the next begins at 46.5 s.
    assert_eq!(unfenced("kafka-3.9") / 100, 465);
}

#[test]
fn without_a_controller_nobody_is_fenced() {
    for pauses in [false, true] {
        let mut spec = six_partitions("kafka-3.9", 150);
        let crash = stop(1, Stop::Crash, Some(ms(60_000)));
        let controller = controller_failover(pauses, ms(15_000));
        spec.faults = vec![
            fault(crash),
            FaultSpec {
                name: "controller".into(),
                ..fault(controller)
            },
        ];
        let (recorder, summary) = simulate(&spec, 1);
        let fenced = recorder.when(1, BrokerChangeKind::Fenced);
        // A new controller gives every broker a new session; one that wakes finds them ended.
        let expected = if pauses {
            45_000..=45_010
        } else {
            54_000..=54_010
        };
        assert!(
            expected.contains(&fenced),
            "pauses: {pauses}, fenced at {fenced}"
        );
        assert_eq!(
            (
                recorder.isr.last().unwrap().new_isr.len(),
                summary.requests_failed
            ),
            (3, 0)
        );
    }
}

#[test]
fn a_fault_can_target_the_current_leader() {
    let mut spec = six_partitions("kafka-3.9", 60);
    let broker = BrokerRef::LeaderOf {
        topic: 0,
        partition: 2,
    };
    spec.faults = vec![fault(FaultEffect::Brokers(
        Target::One(broker),
        BrokerFault::Pause(ms(2_000)),
    ))];
    let (recorder, summary) = simulate(&spec, 1);
    assert_eq!(recorder.brokers[0], (30_000, 3, BrokerChangeKind::Paused));
    // It leads two partitions, and the leaders of four wait for it.
    let seconds: Vec<_> = summary
        .history
        .outages
        .observed
        .iter()
        .map(|(_, outage)| outage.length().as_secs())
        .collect();
    assert_eq!(seconds, [2; 6]);
    assert_eq!(summary.history.leaderless_max, ms(2_000));
}

#[test]
#[ignore = "a large run: .ci/full searches"]
fn a_rolling_restart_of_a_hundred_brokers() {
    let mut spec = six_partitions("kafka-3.9", 600);
    spec.brokers = (1..=100).map(BrokerSpec::new).collect();
    let partition = spec.topics[0].partitions[0].clone();
    spec.topics[0].partitions = (0..10_000)
        .map(|number| {
            let replicas =
                [0, 1, 2].map(|step| (number + step * (1 + number / 100 % 30)) % 100 + 1);
            PartitionSpec {
                replicas: replicas.into(),
                ..partition.clone()
            }
        })
        .collect();
    spec.producers = vec![ProducerSpec::new("p", 0, every_ms(1, 1))];
    spec.producers[0].settings.acks = Acks::All;
    spec.faults = (0..100)
        .map(|number| {
            named_fault(
                &format!("restart {number}"),
                2_000 + 5_850 * number as u64,
                stop(number + 1, Stop::Shutdown, Some(ms(2_000))),
            )
        })
        .collect();
    let mut cluster = Simulation::new(&spec, 1).unwrap();
    let (_, summary) = cluster
        .run(
            &RunOptions::default(),
            &mut isrlab_sim::event::NoObserver,
            &mut |_| true,
        )
        .unwrap();
    println!(
        "{} events, {} leader changes",
        summary.events, summary.leader_changes
    );
    assert!(summary.leader_changes >= 10_000);
    assert_eq!(summary.requests_failed, 0);
}

/// One version for each way in which brokers with ZooKeeper change ISRs and truncate logs.
const WITH_ZOOKEEPER: [&str; 9] = [
    "kafka-0.8.2",
    "kafka-0.9.0",
    "kafka-0.10.2",
    "kafka-1.0",
    "kafka-2.0",
    "kafka-2.6",
    "kafka-2.8",
    "kafka-3.2",
    "kafka-3.9-zk",
];

#[test]
fn with_zookeeper_a_healthy_cluster_changes_nothing() {
    for profile in WITH_ZOOKEEPER {
        let (recorder, summary) = simulate(&six_partitions(profile, 60), 1);
        assert!(recorder.lines.is_empty(), "{profile}: {:?}", recorder.lines);
        assert_eq!(summary.requests_failed + summary.request_retries, 0);
    }
}

#[test]
fn with_zookeeper_a_killed_leader_is_replaced_when_its_session_ends() {
    for profile in WITH_ZOOKEEPER {
        let mut spec = six_quiet_partitions(profile, 90);
        let session = spec.replication.zookeeper_session_timeout.as_millis();
        let restart_after = Some(ms(30_000));
        spec.faults = vec![fault(stop(1, Stop::Crash, restart_after))];
        let (recorder, summary) = simulate(&spec, 1);
        let fenced = recorder.when(1, BrokerChangeKind::Fenced);
        // The last ping was up to a third of a session before, and sessions end at ticks of 3 s.
        let expected = 30_000 + session * 2 / 3..=33_000 + session;
        assert!(expected.contains(&fenced), "{profile}: fenced at {fenced}");
        let leaders: Vec<_> = recorder
            .leaders
            .iter()
            .map(|change| (change.from, change.to))
            .collect();
        assert_eq!(leaders, [(Some(1), Some(2)); 2], "{profile}");
        assert_eq!(recorder.isr.last().unwrap().new_isr.len(), 3, "{profile}");
        let back = recorder.last_isr_change.as_millis();
        assert!(
            (63_000..66_000).contains(&back),
            "{profile}: back at {back}"
        );
        assert_eq!(
            (summary.requests_failed, summary.history.records.lost),
            (0, 0),
            "{profile}"
        );
    }
}

#[test]
fn a_leader_that_is_cut_off_from_zookeeper_cannot_expand_the_isr() {
    let cut = |other, at_ms, length_ms| {
        named_fault(
            "fault",
            at_ms,
            separate(vec![Node::Broker(1)], vec![other], true, ms(length_ms)),
        )
    };
    let mut spec = six_partitions("kafka-2.6", 90);
    // Broker 2 leaves the ISR, and is back while the leader cannot reach ZooKeeper.
    spec.faults = vec![
        cut(Node::Broker(2), 10_000, 50_000),
        cut(Node::Controller, 59_000, 5_000),
    ];
    let (recorder, _) = simulate(&spec, 1);
    let back = recorder.last_isr_change.as_millis();
    assert!((64_000..64_600).contains(&back), "back at {back}");
    assert!(!recorder.refused.is_empty());
}

#[test]
fn with_zookeeper_every_fault_heals() {
    let broker = 1;
    // The longest session has ended by then.
    let restart_after = Some(ms(21_000));
    let unflushed = ms(500);
    let cut_off = |from: Vec<Node>, to: Vec<Node>| separate(from, to, true, ms(25_000));
    let others = [Node::Broker(2), Node::Broker(3)];
    let kinds = [
        FaultEffect::Brokers(broker.into(), BrokerFault::Pause(ms(2_000))),
        FaultEffect::Brokers(broker.into(), BrokerFault::Pause(ms(30_000))),
        stop(broker, Stop::Crash, restart_after),
        stop(broker, Stop::PowerLoss(unflushed), restart_after),
        stop(broker, Stop::DiskLoss, restart_after),
        stop(broker, Stop::Shutdown, restart_after),
        cut_off(
            vec![Node::Broker(1)],
            others.iter().cloned().chain([Node::Controller]).collect(),
        ),
        cut_off(vec![Node::Broker(1)], vec![Node::Controller]),
        cut_off(vec![Node::Broker(1)], others.into()),
    ];
    for (profile, kind) in WITH_ZOOKEEPER
        .iter()
        .flat_map(|profile| kinds.iter().map(move |kind| (profile, kind)))
    {
        let mut spec = six_quiet_partitions(profile, 120);
        spec.faults = vec![fault(kind.clone())];
        let (recorder, summary) = simulate(&spec, 1);
        assert!(
            recorder
                .isr
                .last()
                .is_none_or(|change| change.new_isr.len() == 3),
            "{profile} {kind:?}"
        );
        assert_eq!(
            (summary.requests_failed, summary.history.records.lost),
            (0, 0),
            "{profile} {kind:?}"
        );
    }
}

#[test]
fn with_zookeeper_sessions_end_without_a_controller_and_the_next_one_acts_on_it() {
    // A new controller replaces one that pauses when its session of 6 s has ended.
    for (pauses, length, acts_at) in [
        (false, 25_000, 58_000),
        (true, 25_000, 39_000),
        (true, 4_000, 37_000),
    ] {
        let mut spec = six_quiet_partitions("kafka-1.0", 450);
        let crash = stop(1, Stop::Crash, Some(ms(60_000)));
        let controller = named_fault(
            "controller",
            33_000,
            controller_failover(pauses, ms(length)),
        );
        spec.faults = vec![fault(crash), controller];
        let (recorder, summary) = simulate(&spec, 1);
        let fenced = recorder.when(1, BrokerChangeKind::Fenced);
        assert!(
            (acts_at..acts_at + 3_010).contains(&fenced),
            "{pauses} {length}: fenced at {fenced}"
        );
        // The preferred leader returns later.
        let leaders: Vec<_> = recorder.leaders.iter().map(|change| change.to).collect();
        assert_eq!(leaders, [Some(2), Some(2), Some(1), Some(1)]);
        assert_eq!(summary.requests_failed, 0);
    }
}

#[test]
fn unclean_elections_are_on_by_default_up_to_0_10_2() {
    for (profile, is_unclean) in [
        ("kafka-0.10.2", true),
        ("kafka-0.11.0", false),
        ("kafka-3.9-zk", false),
    ] {
        let mut spec = six_partitions(profile, 200);
        spec.replication.min_insync_replicas = 1;
        let crash = |broker: i32, at, restart| {
            named_fault(
                &format!("{broker}"),
                at,
                stop(broker, Stop::Crash, Some(ms(restart))),
            )
        };
        // Broker 1 leads alone, dies, and returns after the others.
        spec.faults = vec![
            crash(2, 30_000, 60_000),
            crash(3, 30_000, 60_000),
            crash(1, 60_000, 60_000),
        ];
        let (recorder, summary) = simulate(&spec, 1);
        assert_eq!(
            recorder.leaders.iter().any(|change| change.unclean),
            is_unclean,
            "{profile}"
        );
        assert_eq!(
            summary.history.records.lost > 0,
            is_unclean,
            "{profile}: {} lost",
            summary.history.records.lost
        );
    }
}

#[test]
fn a_clone_continues_like_the_original() {
    let mut spec = six_partitions("kafka-3.9", 90);
    spec.faults = vec![fault(stop(1, Stop::Crash, Some(ms(20_000))))];
    let mut cluster = Simulation::new(&spec, 1).unwrap();
    let mut first = Recorder::default();
    let stopped = cluster.run(&RunOptions::default(), &mut first, &mut |now| {
        now < SimTime::from_secs(35)
    });
    stopped.unwrap();
    let resume = |mut cluster: Simulation| {
        let mut recorder = Recorder::default();
        let (_, summary) = cluster
            .run(&RunOptions::default(), &mut recorder, &mut |_| true)
            .unwrap();
        (recorder.lines, summary)
    };
    assert!(resume(cluster.clone()) == resume(cluster));
}

/// Separates two brokers from 30 s to 35 s.
fn cut(one: i32, other: i32) -> FaultSpec {
    let [from, to] = [one, other].map(|id| vec![Node::Broker(id)]);
    FaultSpec {
        name: "cut".into(),
        ..fault(separate(from, to, true, ms(5_000)))
    }
}

#[test]
fn a_follower_that_is_cut_off_stops_writes() {
    let mut spec = six_partitions("kafka-3.9", 40);
    spec.faults = vec![cut(1, 2)];
    let (recorder, _) = simulate(&spec, 1);
    let outages = recorder.outages.iter().map(|outage| {
        (
            outage.partition.index(),
            outage.until - outage.from,
            outage.reason,
        )
    });
    let waits = |(partition, follower)| {
        (
            partition,
            ms(5_000),
            Unavailability::WaitsForFollower(follower),
        )
    };
    assert_eq!(
        outages.collect::<Vec<_>>(),
        [(0, 2), (1, 1), (3, 2), (4, 1)].map(waits)
    );
    assert!(
        recorder.gap(&[0]) > 4_900 && recorder.gap(&[2, 5]) < 100,
        "{:?}",
        recorder.gaps
    );
}

#[test]
fn a_new_fetcher_does_not_cross_a_network_partition() {
    let mut spec = six_partitions("kafka-3.9", 40);
    spec.topics[0].partitions.truncate(1);
    spec.producers.truncate(1);
    spec.faults = vec![cut(2, 3), named_fault("election", 31_000, elect(2))];
    let (recorder, _) = simulate(&spec, 1);
    assert!(
        (3_900..4_200).contains(&recorder.gap(&[0])),
        "{:?}",
        recorder.gaps
    );
}

#[test]
fn a_power_loss_drops_records_after_a_crash_but_not_after_a_shutdown() {
    // Of the unflushed 22 s, the broker ran for 2 s, with a record each 20 ms.
    for (how, expected) in [(Stop::Crash, 6), (Stop::Shutdown, 0)] {
        let mut spec = six_partitions("kafka-3.9", 90);
        let power_loss = stop(1, Stop::PowerLoss(ms(22_000)), None);
        spec.faults = vec![
            fault(stop(1, how, None)),
            named_fault("power", 50_000, power_loss),
        ];
        let cuts = simulate(&spec, 1).0.truncated;
        assert_eq!(
            cuts.iter().filter(|cut| cut.from - cut.to >= 100).count(),
            expected
        );
    }
}
