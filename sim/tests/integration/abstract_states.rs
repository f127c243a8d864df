//! The abstract states that a run reports.

use isrlab_sim::engine::SimTime;
use isrlab_sim::event::{Condition, Event, Interest, Observer};
use isrlab_sim::spec::*;

use crate::common::*;

/// By slot: the conditions of each report, and its time in milliseconds.
#[derive(Default)]
struct States(Vec<Vec<(u64, Vec<Condition>)>>);

impl Observer for States {
    fn interest(&self) -> Interest {
        Interest {
            states: true,
            ..Interest::default()
        }
    }

    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        if let &Event::States {
            partition: _,
            replicas,
        } = event
        {
            self.0.resize(replicas.len(), Vec::new());
            for (reports, state) in self.0.iter_mut().zip(replicas) {
                let holding = Condition::ALL
                    .iter()
                    .filter(|condition| state.contains(**condition));
                reports.push((at.as_millis(), holding.copied().collect()));
            }
        }
    }
}

impl States {
    /// Returns the latest conditions of a replica at this time, in the order of their declaration.
    fn at(&self, time_ms: u64, slot: usize) -> &[Condition] {
        let latest = self.0[slot].iter().rfind(|(at, _)| *at <= time_ms);
        &latest.expect("a state was reported").1
    }

    /// Asserts that these conditions hold together in some report, and the `absent` ones do not.
    #[track_caller]
    fn assert_reaches(&self, slot: usize, present: &[Condition], absent: &[Condition]) {
        let reports = &self.0[slot];
        let is_reached = reports.iter().any(|(_, holding)| {
            present.iter().all(|condition| holding.contains(condition))
                && !absent.iter().any(|condition| holding.contains(condition))
        });
        assert!(is_reached, "{reports:?}");
    }
}

fn cluster() -> ClusterSpec {
    let mut spec = one_partition("kafka-4.4", 3, 60_000);
    spec.producers[0].arrivals = every_ms(5, 100);
    spec
}

#[test]
fn a_leader_dies_with_uncommitted_records_and_rejoins() {
    let cut = separate(
        vec![Node::Broker(1)],
        vec![Node::Broker(2), Node::Broker(3)],
        true,
        ms(2_000),
    );
    let crash = stop(1, Stop::Crash, Some(ms(20_000)));
    let mut spec = cluster();
    spec.replication.min_insync_replicas = 3;
    spec.faults = vec![
        named_fault("cut", 10_050, cut),
        named_fault("crash", 11_000, crash),
    ];
    let (states, _) = observe::<States>(&spec, 1);

    use Condition::*;
    // A follower learns of the high watermark only with its next records.
    assert_eq!(states.at(10_050, 0), [Elected, InIsr, Leading]);
    assert_eq!(states.at(10_050, 1), [InIsr, Unreachable, OldHighWatermark]);
    // The controller has not noticed the crash yet.
    assert_eq!(
        states.at(13_000, 0),
        [Elected, InIsr, Down, HasUncommitted, OldHighWatermark]
    );
    assert_eq!(states.at(13_000, 1), [InIsr, OldHighWatermark]);

    states.assert_reaches(1, &[Elected, OldEpoch, UnderMinIsr], &[Leading]);
    states.assert_reaches(1, &[Elected, Leading, UnderMinIsr], &[OldEpoch]);
    states.assert_reaches(0, &[InElr, Fenced, Down, Diverged], &[Elected, InIsr]);
    // The unclean restart takes broker 1 out of the ELR. Then it truncates, and rejoins.
    states.assert_reaches(0, &[Fenced, Diverged], &[InElr]);
    states.assert_reaches(0, &[Joining, OutOfIsr], &[InIsr, Fenced, Down, Diverged]);
    states.assert_reaches(0, &[Joining, InIsr], &[OnlyInControllersIsr]);
    assert_eq!(states.at(60_000, 0), [InIsr, OldHighWatermark]);
    assert_eq!(states.at(60_000, 1), [Elected, InIsr, Leading]);
}

#[test]
fn a_reassignment_replaces_the_leader() {
    let reassignment = reassign(vec![2, 3]);
    let mut spec = cluster();
    spec.topics[0].partitions[0].replicas = vec![1, 2];
    spec.faults = vec![named_fault("move", 10_050, reassignment)];
    let (states, _) = observe::<States>(&spec, 1);

    use Condition::*;
    assert_eq!(states.at(10_050, 0), [Elected, InIsr, Removing, Leading]);
    assert_eq!(
        states.at(10_050, 2),
        [OutOfIsr, Adding, OldEpoch, LacksCommitted]
    );
    states.assert_reaches(2, &[Adding, Joining], &[InIsr, LacksCommitted]);
    // The old leader learns of its removal later than the controller decides it.
    states.assert_reaches(0, &[Unassigned, Leading], &[Elected, InIsr, Removing]);
    assert_eq!(states.at(60_000, 0), [Unassigned, LacksCommitted]);
    assert_eq!(states.at(60_000, 1), [Elected, InIsr, Leading]);
    states.assert_reaches(1, &[Elected, Leading, OldHighWatermark], &[]);
    assert_eq!(states.at(60_000, 2), [InIsr]);
}

#[test]
fn a_partition_without_a_live_replica_is_offline() {
    let mut spec = cluster();
    spec.topics[0].partitions[0].replicas = vec![1];
    spec.faults = vec![pause(1, 10_000, 20_000)];
    let (states, _) = observe::<States>(&spec, 1);

    use Condition::*;
    states.assert_reaches(
        0,
        &[Offline, Fenced, Unreachable, Leading],
        &[Elected, Down],
    );
    states.assert_reaches(0, &[Elected, Unreachable], &[Offline, Fenced]);
}

#[test]
fn a_leader_with_late_metadata_has_another_isr_than_the_controller() {
    let late = FaultEffect::Brokers(1.into(), BrokerFault::MetadataDelay(ms(45_000)));
    let mut spec = cluster();
    spec.faults = vec![named_fault("late", 1_000, late), pause(2, 2_000, 50_000)];
    let (states, _) = observe::<States>(&spec, 1);

    use Condition::*;
    states.assert_reaches(1, &[Fenced, OnlyInLeadersIsr], &[OldMetadata]);
    states.assert_reaches(1, &[Leaving, OutOfIsr, OldMetadata], &[]);
    assert!(!states.at(60_000, 0).contains(&OldMetadata));
}

#[test]
fn a_response_can_overtake_the_metadata_and_a_proposal_can_stay_open() {
    let cut = |from, to, length| separate(vec![from], vec![to], false, ms(length));
    let late = FaultEffect::Brokers(1.into(), BrokerFault::MetadataDelay(ms(30_000)));
    let mut spec = cluster();
    spec.replication.replica_lag_time_max = ms(2_000);
    spec.faults = vec![
        named_fault("late", 1_000, late),
        named_fault("lags", 2_000, cut(Node::Broker(2), Node::Broker(1), 8_000)),
        named_fault("slow", 9_000, cut(Node::Broker(1), Node::Controller, 4_000)),
    ];
    let (states, _) = observe::<States>(&spec, 1);

    use Condition::*;
    states.assert_reaches(1, &[Joining, AheadOfMetadata], &[OldMetadata, SlowProposal]);
    states.assert_reaches(1, &[Joining, AheadOfMetadata, SlowProposal], &[]);
}
