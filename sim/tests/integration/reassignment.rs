//! An operator moves partitions to other brokers.

use isrlab_protocol::profile::Defect;
use isrlab_protocol::properties::Property;
use isrlab_protocol::{Acks, Profile};
use isrlab_sim::engine::SimTime;
use isrlab_sim::event::{Cause, Change, Event, Observer};
use isrlab_sim::spec::{ClusterSpec, *};
use isrlab_sim::summary::RunSummary;

use crate::common::*;

#[derive(Default)]
struct Recorder {
    leaders: Vec<(Option<i32>, i32)>,
    isrs: Vec<Vec<i32>>,
    /// When a broker left the ISR or joined it.
    changes: Vec<(u64, i32)>,
}

impl Observer for Recorder {
    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        match event {
            Event::Change(Change::Election(change)) => {
                self.leaders.push((change.from, change.to.unwrap_or(-1)));
            }
            Event::Change(Change::Isr(change)) => {
                self.isrs.push(change.new_isr.to_vec());
                let at = at.as_millis();
                self.changes
                    .extend(change.replicas.iter().map(|replica| (at, replica.broker)));
            }
            _ => {}
        }
    }
}

/// A partition on brokers 1 and 2 of five, to which a producer writes 100 records per second.
fn cluster(profile: &str) -> ClusterSpec {
    let mut spec = one_partition(profile, 5, 60_000);
    spec.topics[0].partitions[0].replicas.truncate(2);
    spec.links.producer = LinkSpec::constant(ms(1));
    spec.producers[0].settings.acks = Acks::All;
    spec.producers[0].settings.retries = 100;
    spec
}

fn reassignment(at: u64, replicas: &[i32]) -> FaultSpec {
    let effect = reassign(replicas.to_vec());
    named_fault(&format!("to {replicas:?}"), at, effect)
}

fn simulate(spec: &ClusterSpec, seed: u64) -> (Recorder, RunSummary) {
    observe(spec, seed)
}

#[test]
fn every_version_moves_a_partition_without_loss() {
    for profile in Profile::VERSIONS
        .into_iter()
        .chain(Profile::ZOOKEEPER_VERSIONS)
    {
        let mut spec = cluster(profile.name());
        spec.faults = vec![reassignment(20_000, &[3, 4]), reassignment(40_000, &[2, 3])];
        let (recorder, summary) = simulate(&spec, 1);
        assert_eq!(
            recorder.leaders,
            [(Some(1), 3)],
            "{}: broker 3 may stay",
            profile.name()
        );
        assert!(
            recorder.isrs.contains(&vec![3, 4]),
            "{}: {:?}",
            profile.name(),
            recorder.isrs
        );
        assert_eq!(
            recorder.isrs.last(),
            Some(&vec![2, 3]),
            "{}",
            profile.name()
        );
        assert_eq!(
            (summary.history.records.lost, summary.flaps),
            (0, 0),
            "{}",
            profile.name()
        );
        assert!(
            summary.history.health.under_replicated.sum_ns < 1_000_000_000,
            "{}",
            profile.name()
        );
    }
}

#[test]
fn a_reassignment_waits_for_its_new_replicas_and_can_be_replaced_from_2_4_on() {
    for (profile, last) in [
        ("kafka-2.3", vec![1, 3]),
        ("kafka-2.4", vec![1, 4]),
        ("kafka-3.9", vec![1, 4]),
    ] {
        let mut spec = cluster(profile);
        let link = LinkSet::Connections(Some(Node::Broker(3)), None);
        spec.faults = vec![
            named_fault(
                "stalled",
                10_000,
                FaultEffect::Links {
                    links: link,
                    how: Impairment::Stall,
                    length: ms(30_000),
                },
            ),
            reassignment(20_000, &[1, 3]),
            reassignment(30_000, &[1, 4]),
        ];
        let (recorder, _) = simulate(&spec, 1);
        assert_eq!(
            recorder.isrs.last(),
            Some(&last),
            "{profile}: {:?}",
            recorder.isrs
        );
        assert!(
            recorder.changes.iter().all(|(at, _)| *at > 30_000),
            "{profile}: {:?}",
            recorder.changes
        );
    }
}

#[test]
fn a_removed_replica_returns_to_the_isr_only_with_kafka_1097() {
    for (defects, returns) in [(&[][..], false), (&[Defect::Kafka1097][..], true)] {
        let mut spec = cluster("kafka-0.8.2");
        spec.profile = spec.profile.with_defects(defects, &[]);
        let late_metadata = separate(
            vec![Node::Controller],
            vec![Node::Broker(2)],
            false,
            ms(2_000),
        );
        spec.faults = vec![
            reassignment(20_000, &[1, 3]),
            named_fault("late news", 20_000, late_metadata),
        ];
        let (recorder, _) = simulate(&spec, 1);
        let changes = recorder
            .changes
            .iter()
            .filter(|(_, broker)| *broker == 2)
            .count();
        assert_eq!(
            changes,
            if returns { 3 } else { 1 },
            "{:?}",
            recorder.changes
        );
    }
}

#[test]
fn partitions_move_while_brokers_fail() {
    for profile in [
        "kafka-0.9.0",
        "kafka-1.1",
        "kafka-2.6",
        "kafka-3.2",
        "kafka-3.5",
        "kafka-4.4",
    ] {
        let mut has_moved = false;
        for seed in 0..5 {
            let mut spec = cluster(profile);
            // An unclean election would allow a loss.
            spec.replication.unclean_leader_election = false;
            let restart_after = ms(7_000).max(spec.replication.restart_after_min(&spec.profile));
            let crash = |broker: i32| {
                let effect = stop(broker, Stop::Crash, Some(restart_after));
                let mut fault = named_fault(&format!("{broker}"), 10_000, effect);
                fault.schedule.spread = ms(20_000);
                fault
            };
            let moved = [[3, 4], [5, 1], [2, 3]].map(|replicas| {
                let mut fault = reassignment(10_000 + 5_000 * replicas[0] as u64, &replicas);
                fault.schedule.spread = ms(5_000);
                fault
            });
            spec.faults = moved.into_iter().chain((1..=5).map(crash)).collect();

            let (recorder, summary) = simulate(&spec, seed);
            let history = &summary.history;
            let run = format!("{profile}, seed {seed}");
            has_moved |= recorder.isrs.iter().flatten().any(|&broker| broker > 2);
            assert_eq!(history.records.lost, 0, "{run}");
            assert_eq!(history.records.kept, history.records.offered, "{run}");
            for violation in &history.violations {
                // Before Kafka 0.11, every election can put records at risk. None may be lost here.
                let is_known_risk = violation.property == Property::CandidatesComplete
                    && violation.cause == Cause::Defect(Defect::Kafka1211);
                assert!(is_known_risk, "{run}: {violation:?}");
            }
        }
        assert!(has_moved, "{profile}: no new replica joined the ISR");
    }
}
