//! Faults: pauses, slow and silent links, elections.

use isrlab_protocol::Acks;
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::event::{Event, Interest, Observer, StepKind};
use isrlab_sim::spec::*;

use crate::common::*;

fn fault(effect: FaultEffect, at: u64) -> FaultSpec {
    named_fault("fault", at, effect)
}

fn election(leader: i32, at: u64) -> FaultSpec {
    fault(elect(leader), at)
}

#[test]
fn a_paused_leader_checks_the_isr_when_it_resumes() {
    let mut spec = one_partition("pre-4485", 2, 40_000);
    spec.replication.zookeeper_session_timeout = ms(60_000);
    spec.faults = vec![pause(2, 1_000, 38_000), pause(1, 19_000, 4_000)];
    let (log, _) = run(&spec, 1, 0);
    // The check of 20 s is made at the end of the leader's pause.
    assert_eq!(log.shrinks, [(2, 23_000)]);
    let (CheckTimes(times), _) = observe(&spec, 1);
    assert_eq!(times[..4], [10_000, 23_000, 30_000, 40_000]);
}

#[derive(Default)]
struct CheckTimes(Vec<u64>);

impl Observer for CheckTimes {
    fn interest(&self) -> Interest {
        Interest::ALL
    }

    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        if matches!(event, Event::Step(step) if step.kind == StepKind::Checked) {
            self.0.push(at.as_millis());
        }
    }
}

#[test]
fn overlapping_pauses_merge() {
    let mut spec = one_partition("post-4485", 2, 10_000);
    spec.faults = vec![
        pause(2, 1_000, 1_000),
        FaultSpec {
            name: "second".into(),
            ..pause(2, 1_500, 2_000)
        },
    ];
    let (log, _) = run(&spec, 1, 100);
    let held = |at: u64| {
        log.samples
            .iter()
            .find(|sample| sample.at_ms == at)
            .unwrap()
            .held[1]
    };
    assert_eq!(held(1_100), held(3_500));
    assert!(held(3_700) > held(3_500));
}

#[test]
fn the_start_of_a_fault_depends_on_the_seed() {
    let mut spec = one_partition("post-4485", 2, 60_000);
    let mut fault = pause(1, 1_000, 1_000);
    fault.schedule.spread = ms(4_000);
    fault.schedule.every = Some(ms(10_000));
    spec.faults = vec![fault];
    let starts = |seed| {
        let (log, _) = run(&spec, seed, 10);
        // While the leader pauses, its log does not grow.
        let stood = log
            .samples
            .windows(50)
            .filter(|some| some[0].leo == some[49].leo)
            .map(|some| some[0].at_ms / 10_000);
        let first = log
            .samples
            .windows(50)
            .find(|some| some[0].leo == some[49].leo)
            .unwrap()[0]
            .at_ms;
        (
            first,
            stood.collect::<std::collections::BTreeSet<u64>>().len(),
        )
    };
    let drawn: Vec<(u64, usize)> = (1..5).map(starts).collect();
    assert!(
        drawn
            .iter()
            .all(|&(first, turns)| (1_000..5_100).contains(&first) && turns == 6),
        "{drawn:?}"
    );
    assert!(
        drawn.iter().any(|other| other.0.abs_diff(drawn[0].0) > 100),
        "{drawn:?}"
    );
}

#[test]
fn a_stalled_link_delivers_all_at_its_end() {
    let mut spec = one_partition("post-4485", 2, 30_000);
    let link = LinkSet::Connections(Some(Node::Broker(2)), None);
    spec.faults = vec![fault(
        FaultEffect::Links {
            links: link,
            how: Impairment::Stall,
            length: ms(18_000),
        },
        2_000,
    )];
    let (log, summary) = run(&spec, 1, 0);
    assert_eq!((log.shrinks, log.expands.len()), (vec![(2, 15_000)], 1));
    assert_eq!(summary.exercised.faults, [("fault".to_owned(), 1)]);
    let nothing = LinkSet::Connections(Some(Node::Broker(1)), None);
    spec.faults = vec![fault(
        FaultEffect::Links {
            links: nothing,
            how: Impairment::Stall,
            length: ms(18_000),
        },
        2_000,
    )];
    let (_, summary) = run(&spec, 1, 0);
    assert_eq!(
        summary.exercised.faults,
        [("fault".to_owned(), 0)],
        "no link was touched"
    );
}

#[test]
fn a_delayed_link_is_slower_for_a_while() {
    let mut spec = one_partition("post-4485", 1, 3_000);
    let link = LinkSet::Connections(Some(Node::Client("p".into())), Some(1.into()));
    spec.faults = vec![fault(
        FaultEffect::Links {
            links: link,
            how: Impairment::Delay(ms(20)),
            length: ms(1_000),
        },
        1_000,
    )];
    let (log, summary) = run(&spec, 1, 0);
    let latency = |at: u64| {
        log.produced
            .iter()
            .find(|produced| produced.0 >= at)
            .unwrap()
            .1
    };
    assert_eq!((latency(500), latency(1_500), latency(2_500)), (0, 40, 0));
    assert_eq!(summary.requests_acked, 300);
}

#[test]
fn leadership_moves_and_everybody_follows() {
    let mut spec = one_partition("kafka-2.6", 3, 10_000);
    spec.producers[0].settings.acks = Acks::All;
    spec.faults = vec![
        election(2, 4_000),
        FaultSpec {
            name: "back".into(),
            ..election(1, 7_000)
        },
    ];
    let (log, summary) = run(&spec, 1, 1_000);
    let leaders: Vec<i32> = log.samples.iter().map(|sample| sample.leader).collect();
    assert_eq!(leaders, [1, 1, 1, 1, 1, 2, 2, 2, 1, 1, 1]);
    assert_eq!((log.shrinks.len(), summary.requests_failed), (0, 0));
    let Snapshot {
        leo,
        high_watermark,
        held,
        ..
    } = log.samples.last().unwrap().clone();
    assert!(
        leo - high_watermark <= 1 && held.iter().all(|held| leo - held <= 1),
        "{held:?}"
    );
    assert!(summary.requests_acked >= 990, "{}", summary.requests_acked);
}

#[test]
fn a_candidate_that_is_out_of_sync_is_not_elected() {
    let mut spec = one_partition("post-4485", 2, 30_000);
    spec.faults = vec![pause(2, 1_000, 28_000), election(2, 25_000)];
    let (_, summary) = run(&spec, 1, 0);
    let applied: Vec<u64> = summary
        .exercised
        .faults
        .iter()
        .map(|fault| fault.1)
        .collect();
    assert_eq!(applied, [1, 0]);
}

#[test]
fn the_follower_state_of_a_new_leader_depends_on_the_version() {
    // The election is at 14.999 s, the check of the new leader at 15 s, before any fetch.
    let shrinks = |profile: &str| {
        let mut spec = one_partition(profile, 3, 20_000);
        spec.replication.replica_lag_time_max = SimDuration::from_secs(10);
        spec.replication.isr_check_period = Some(SimDuration::from_secs(5).into());
        spec.controller_link = LinkSpec::constant(SimDuration::ZERO);
        spec.producers[0].arrivals = every_ms(60_000, 10);
        for broker in [1, 3] {
            spec = with_round_trip(spec, broker, 20);
        }
        spec.faults = vec![
            election(2, 14_999),
            pause(1, 14_999, 5),
            FaultSpec {
                name: "3".into(),
                ..pause(3, 14_999, 5)
            },
        ];
        run(&spec, 1, 0).0.shrinks
    };
    // As merged, KAFKA-4485 forgot when ISR members were caught up.
    assert_eq!(shrinks("post-4485"), [(1, 15_000), (3, 15_000)]);
    // Before KAFKA-4485, a new leader kept the times from when it first learned of the partition.
    assert_eq!(shrinks("pre-4485"), [(1, 15_000), (3, 15_000)]);
    // Before 0.9, unknown log ends counted as set now; from 0.10.2 on ISR members start afresh.
    for profile in [
        "max-messages",
        "epoch-start",
        "equal-leo",
        "kafka-0.10.2",
        "kafka-2.0",
        "kafka-2.6",
    ] {
        assert_eq!(shrinks(profile), [], "{profile}");
    }
}

#[test]
fn a_connection_made_while_a_link_is_slow_is_slow_too() {
    let slow = |from: u64| {
        let mut spec = one_partition("kafka-2.6", 2, 20_000);
        let link = LinkSet::Connections(Some(Node::Broker(1)), None);
        let delay = FaultEffect::Links {
            links: link,
            how: Impairment::Delay(ms(400)),
            length: ms(10_000),
        };
        spec.faults = vec![
            election(2, 5_000),
            FaultSpec {
                name: "slow".into(),
                ..fault(delay, from)
            },
        ];
        run(&spec, 1, 0).1.fetches
    };
    // Broker 1 fetches from 5 s on, over a connection that did not exist before.
    assert!(
        slow(4_000) + 500 < slow(19_000),
        "{} {}",
        slow(4_000),
        slow(19_000)
    );
}

#[test]
fn a_fault_without_its_target_or_with_a_zero_count_is_refused() {
    let error = |effect| {
        let mut spec = one_partition("kafka-4.4", 2, 3_000);
        spec.faults = vec![fault(effect, 1_000)];
        spec.check().err().map(|error| error.message)
    };
    for effect in [
        stop(9, Stop::Crash, None),
        FaultEffect::Brokers(Target::List(vec![]), BrokerFault::Heartbeat),
        FaultEffect::Brokers(1.into(), BrokerFault::LagTimeout(0)),
        FaultEffect::Partition((0, 1), PartitionAction::DeleteRecords),
        FaultEffect::Mirror {
            mirror: 0,
            how: MirrorStop::Crash,
            restart_after: ms(5),
        },
    ] {
        assert!(
            error(effect.clone()).unwrap().contains("does not exist"),
            "{effect:?}"
        );
    }
    let loss = |one_in| FaultEffect::Links {
        links: LinkSet::Connections(None, None),
        how: Impairment::Loss(one_in),
        length: ms(5),
    };
    assert!(error(loss(0)).unwrap().contains("`one.in`"));
    assert!(error(loss(1)).unwrap().contains("`one.in`"));
    assert_eq!(error(loss(2)), None);
    assert!(error(pause(1, 1_000, 0).effect).unwrap().contains("`for`"));
    assert_eq!(error(stop(1, Stop::Crash, None)), None);
}
