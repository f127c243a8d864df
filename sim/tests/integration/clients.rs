//! Producers that batch as Kafka's do, on healthy and on failing clusters.

use isrlab_protocol::{Acks, ProduceError};
use isrlab_sim::engine::SimDuration;
use isrlab_sim::event::Cause;
use isrlab_sim::spec::{ClusterSpec, *};
use isrlab_sim::summary::RunSummary;

use crate::common::*;

fn simulate(spec: &ClusterSpec) -> RunSummary {
    run(spec, 1, 0).1
}

/// Three replicas, and an idempotent producer that batches and waits for all of them.
fn batching(profile: &str, seconds: u64, arrivals: Arrivals) -> ClusterSpec {
    let mut spec = one_partition(profile, 3, seconds * 1000);
    spec.replication.min_insync_replicas = 2;
    spec.producers = vec![ProducerSpec::new("p", 0, arrivals)];
    let settings = &mut spec.producers[0].settings;
    (
        settings.acks,
        settings.enable_idempotence,
        settings.arrival_is_request,
    ) = (Acks::All, true, false);
    settings.linger = SimDuration::ZERO;
    spec
}

#[test]
fn five_thousand_records_a_second_are_healthy_at_any_latency() {
    let rate = || Arrivals::Constant {
        first: at_ms(1),
        interval: SimDuration::from_micros(200),
        until: None,
    };
    for latency in [0, 1, 10, 50, 200] {
        let mut spec = batching("kafka-3.9", 20, rate());
        // Neither five batches of the default size nor the default socket buffers last for a round trip of 400 ms.
        spec.producers[0].settings.batch_size = 64 * 1024;
        spec.producers[0].settings.send_buffer = 1 << 20;
        spec.replication.socket_receive_buffer = 1 << 20;
        spec.links.producer = LinkSpec::constant(ms(latency));
        spec.links.follower = LinkSpec::constant(ms(1));
        let summary = simulate(&spec);
        assert_eq!(
            (summary.requests_failed, summary.request_retries),
            (0, 0),
            "{latency} ms"
        );
        assert_eq!(
            (
                summary.isr_shrinks,
                summary.history.records.lost,
                summary.history.records.duplicated
            ),
            (0, 0, 0)
        );
        // Only the records that are buffered or in flight at the end are missing.
        let waits_ms = 4 * latency + 20;
        assert!(
            summary.records_acked >= 5 * (20_000 - waits_ms),
            "{latency} ms: {}",
            summary.records_acked
        );
        let longest = summary.history.latency.max_ns / 1_000_000;
        assert!(longest <= waits_ms, "{latency} ms: {longest} ms");
    }
}

#[test]
fn two_silent_brokers_of_three_mean_not_enough_replicas() {
    let mut spec = batching("kafka-3.7", 240, every_ms(5, 40));
    spec.faults = vec![pause(2, 60_000, 100_000), pause(3, 80_000, 80_000)];
    let summary = simulate(&spec);
    assert!(
        summary.produce_errors.of(ProduceError::NotEnoughReplicas) > 10,
        "{:?}",
        summary.produce_errors
    );
    assert_eq!(
        (
            summary.requests_failed,
            summary.history.records.duplicated,
            summary.history.records.lost
        ),
        (0, 0, 0)
    );
}

#[test]
fn a_retry_uses_a_new_connection_and_is_rejected_immediately() {
    let mut spec = one_partition("kafka-3.9", 2, 65_000);
    spec.replication.min_insync_replicas = 2;
    spec.replication.broker_session_timeout = SimDuration::from_secs(60);
    spec.producers[0].arrivals = Arrivals::recorded([RecordedArrival {
        at: at_ms(26_000),
        records: None,
    }]);
    spec.producers[0].settings.acks = Acks::All;
    spec.producers[0].settings.request_timeout = SimDuration::from_secs(20);
    spec.faults = vec![pause(2, 10_000, 49_000)];
    let summary = simulate(&spec);
    assert_eq!(count_of(&summary, "request_timeouts"), 1);
    assert!(
        count_of(&summary, "not_enough_replicas") >= 10,
        "{}",
        count_of(&summary, "not_enough_replicas")
    );
    // The producer is not idempotent, and the broker had appended the first attempt.
    assert_eq!(
        (
            summary.requests_acked,
            summary.history.records.duplicated,
            summary.history.duplicates.len()
        ),
        (1, 1, 1)
    );
}

#[test]
fn an_election_loses_unreplicated_records() {
    let mut spec = one_partition("post-4485", 2, 10_000);
    spec.links.follower = LinkSpec::constant(ms(100));
    spec.producers[0].arrivals = Arrivals::recorded([RecordedArrival {
        at: at_ms(4_990),
        records: Some(2),
    }]);
    let election = elect(2);
    spec.faults = vec![named_fault("election", 5_020, election)];
    spec.links.producer = LinkSpec::constant(ms(1));
    let summary = simulate(&spec);
    assert_eq!(
        (summary.records_acked, summary.history.records.lost),
        (2, 2)
    );
    let losses: Vec<_> = summary
        .history
        .losses
        .iter()
        .map(|loss| (loss.records, loss.leader, loss.cause))
        .collect();
    assert_eq!(losses, [(2, Some(2), Cause::AcksOne)]);
}
