//! Consumers on healthy and on failing clusters.

use isrlab_protocol::Acks;
use isrlab_protocol::client::OffsetReset;
use isrlab_protocol::profile::ClientProfile;
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::event::{Event, Interest, Observer, RecordEvent};
use isrlab_sim::spec::{ClusterSpec, *};
use isrlab_sim::summary::RunSummary;

use crate::common::*;

/// The latest time and the longest gap in milliseconds, of acknowledgements and of reads.
#[derive(Default)]
struct Gaps {
    produced: (SimTime, u64),
    consumed: (SimTime, u64),
}

fn longer(gap: &mut (SimTime, u64), at: SimTime) {
    *gap = (at, gap.1.max((at - gap.0).as_millis()));
}

impl Observer for Gaps {
    fn interest(&self) -> Interest {
        Interest {
            records: true,
            ..Interest::default()
        }
    }

    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        if let Event::Record(event) = event {
            match event {
                RecordEvent::Acknowledged { .. } => longer(&mut self.produced, at),
                RecordEvent::Read { .. } => longer(&mut self.consumed, at),
                _ => {}
            }
        }
    }
}

fn consumer(version: &str) -> ConsumerSpec {
    let client: ClientProfile = version.parse().unwrap();
    ConsumerSpec {
        host: Default::default(),
        name: "c".into(),
        topic: 0,
        partition: None,
        start: Default::default(),
        record_time: SimDuration::ZERO,
        client,
    }
}

/// One partition on three brokers, 100 records/s with acks=all, and a consumer.
fn cluster(profile: &str, seconds: u64) -> ClusterSpec {
    let mut spec = one_partition(profile, 3, seconds * 1_000);
    spec.producers[0].settings.acks = Acks::All;
    spec.links.producer = LinkSpec::constant(ms(1));
    spec.consumers = vec![consumer("3.9")];
    spec
}

fn fault(effect: FaultEffect, at: u64) -> FaultSpec {
    named_fault(&format!("fault at {at}"), at, effect)
}

fn crash(broker: i32, at: u64, restart_after: Option<u64>) -> FaultSpec {
    fault(stop(broker, Stop::Crash, restart_after.map(ms)), at)
}

fn simulate(spec: &ClusterSpec) -> (Gaps, RunSummary) {
    observe(spec, 1)
}

/// Records read again, missed, and lost after they were read; and how often an offset went back.
fn irregular(summary: &RunSummary) -> [u64; 4] {
    let reads = summary.history.reads;
    [
        reads.again,
        reads.missed,
        reads.lost,
        summary.consumers.rewinds,
    ]
}

#[test]
fn a_healthy_cluster_is_read_once_and_in_order() {
    for profile in [
        "kafka-0.8.2",
        "post-4485",
        "kafka-2.5",
        "kafka-3.9",
        "kafka-4.4",
    ] {
        let mut spec = cluster(profile, 20);
        let partition = spec.topics[0].partitions[0].clone();
        spec.topics[0].partitions = vec![partition; 3];
        let (gaps, summary) = simulate(&spec);
        assert!(
            (1_990..=2_000).contains(&summary.history.reads.read),
            "{profile}: {:?}",
            summary.consumers
        );
        assert_eq!(irregular(&summary), [0; 4], "{profile}");
        assert!(
            summary.history.consumer_gaps.longest < ms(60),
            "{profile}: {:?}",
            summary.consumers
        );
        assert!(gaps.consumed.1 < 20, "{profile}: {} ms", gaps.consumed.1);
    }
}

#[test]
fn a_slow_consumer_falls_behind_and_catches_up() {
    let mut spec = cluster("kafka-3.9", 30);
    spec.producers[0].arrivals = Arrivals::Constant {
        first: at_ms(0),
        interval: ms(10),
        until: Some(at_ms(10_000)),
    };
    spec.consumers[0].record_time = ms(20);
    let (_, summary) = simulate(&spec);
    assert_eq!(summary.history.reads.read, 1_000);
    assert!(summary.consumers.lag_max > 300, "{:?}", summary.consumers);
}

#[test]
fn a_consumer_waits_as_long_as_the_producer_when_the_leader_dies() {
    let mut spec = cluster("kafka-3.9", 60);
    spec.faults = vec![crash(1, 30_000, Some(20_000))];
    let (gaps, summary) = simulate(&spec);
    assert!(
        (7_000..10_500).contains(&gaps.produced.1),
        "{} ms",
        gaps.produced.1
    );
    assert!(
        gaps.consumed.1.abs_diff(gaps.produced.1) < 500,
        "{} and {} ms",
        gaps.consumed.1,
        gaps.produced.1
    );
    assert_eq!(
        summary.history.consumer_gaps.longest.as_millis(),
        gaps.consumed.1
    );
    assert_eq!(irregular(&summary), [0; 4]);
}

#[test]
fn a_paused_leader_holds_the_fetch_until_it_times_out() {
    let mut spec = cluster("kafka-3.9", 80);
    spec.faults = vec![pause(1, 20_000, 50_000)];
    let (gaps, _) = simulate(&spec);
    assert!(
        (30_000..30_500).contains(&gaps.consumed.1),
        "{} ms",
        gaps.consumed.1
    );
}

/// Broker 2 returns with an old log and leads, because broker 1 is dead.
fn unclean(version: &str, reset: OffsetReset) -> RunSummary {
    let mut spec = cluster("kafka-3.9", 90);
    spec.replication.unclean_leader_election = true;
    spec.topics[0].partitions[0].replicas.truncate(2);
    spec.faults = vec![crash(2, 10_000, Some(40_000)), crash(1, 40_000, None)];
    spec.consumers = vec![consumer(version)];
    spec.consumers[0].client.consumer.auto_offset_reset = reset;
    // It finds the new leader later than the producer does.
    spec.consumers[0].client.consumer.retry_backoff = ms(3_000);
    let summary = simulate(&spec).1;
    assert!(
        summary.history.records.lost > 1_000,
        "{}",
        summary.history.records.lost
    );
    assert!(
        summary.history.reads.lost > 1_000,
        "{:?}",
        summary.consumers
    );
    summary
}

#[test]
fn an_unclean_election_takes_back_records_that_were_read() {
    let [again, missed, _, rewinds] = irregular(&unclean("2.3", OffsetReset::Latest));
    assert_eq!(
        (again, missed, rewinds),
        (0, 0, 1),
        "it goes on where the logs part"
    );
    let [again, missed, _, rewinds] = irregular(&unclean("2.2", OffsetReset::Latest));
    assert!(
        again == 0 && missed > 0 && rewinds == 1,
        "it goes to the end: {missed} missed"
    );
    let [again, missed, _, rewinds] = irregular(&unclean("2.2", OffsetReset::Earliest));
    assert!(
        again > 900 && missed == 0 && rewinds == 1,
        "it begins again: {again} read twice"
    );
}
