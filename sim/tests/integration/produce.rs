//! The produce path: acknowledgements, refusals, timeouts and retries.

use isrlab_protocol::Acks;
use isrlab_sim::engine::{Distribution, SimDuration, SimTime};
use isrlab_sim::spec::*;

use crate::common::*;

#[test]
fn acks_all_waits_for_the_fetch_that_confirms_the_record() {
    let mut spec = one_partition("post-4485", 2, 1_000);
    spec.producers[0].settings.acks = Acks::All;
    let (log, summary) = run(&spec, 1, 0);
    // The append completes the waiting fetch. The next fetch, 5 ms later, confirms the record.
    assert_eq!(&log.produced[..3], [(10, 5), (20, 5), (30, 5)]);
    assert_eq!((summary.requests, summary.requests_acked), (100, 100));
    assert_eq!(summary.history.latency.p99_ns / 1_000_000, 5);
}

#[test]
fn acks_1_completes_after_the_append_and_acks_0_when_sent() {
    let mut spec = one_partition("post-4485", 2, 1_000);
    spec.links.producer = LinkSpec::constant(ms(2));
    let (log, _) = run(&spec, 1, 0);
    assert_eq!(log.produced[0], (9, 4));
    spec.producers[0].settings.acks = Acks::None;
    let (log, summary) = run(&spec, 1, 0);
    assert_eq!(log.produced[0], (5, 0));
    assert_eq!(summary.records_appended, 100);
}

#[test]
fn a_broker_handles_one_request_of_a_connection_at_a_time() {
    let mut spec = one_partition("post-4485", 2, 1_000);
    spec.producers[0].settings.acks = Acks::All;
    // Four simultaneous requests: each waits one round trip for the response to the previous one.
    spec.producers[0].arrivals = Arrivals::recorded((0..4).map(|_| RecordedArrival {
        at: at_ms(100),
        records: None,
    }));
    let (log, _) = run(&spec, 1, 0);
    let latencies: Vec<u64> = log.produced.iter().map(|produced| produced.1).collect();
    assert_eq!(latencies, [5, 10, 15, 20]);
}

#[test]
fn max_in_flight_holds_requests_back() {
    let mut spec = one_partition("post-4485", 1, 1_000);
    spec.links.producer = LinkSpec::constant(ms(10));
    spec.producers[0].settings.max_in_flight = 1;
    spec.producers[0].arrivals = Arrivals::recorded((0..3).map(|_| RecordedArrival {
        at: at_ms(100),
        records: Some(2),
    }));
    let (log, summary) = run(&spec, 1, 0);
    assert_eq!(log.produced, [(120, 20), (140, 40), (160, 60)]);
    assert_eq!(summary.records_appended, 6);
    spec.producers[0].settings.max_in_flight = 2;
    assert_eq!(
        run(&spec, 1, 0).0.produced,
        [(120, 20), (120, 20), (140, 40)]
    );
}

#[test]
fn too_few_in_sync_replicas_refuse_acks_all_and_the_producer_retries() {
    let mut spec = one_partition("post-4485", 2, 40_000);
    spec.producers[0].settings.acks = Acks::All;
    spec.replication.min_insync_replicas = 2;
    spec.replication.zookeeper_session_timeout = SimDuration::from_secs(60);
    spec.faults = vec![pause(2, 5_000, 20_000)];
    let (log, summary) = run(&spec, 1, 0);
    // Last caught up just before 5 s: out at the check at 15 s.
    assert_eq!(log.shrinks, [(2, 15_000)]);
    assert_eq!(log.expands.len(), 1);
    assert!(
        count_of(&summary, "not_enough_replicas") > 0
            && summary.request_retries >= count_of(&summary, "not_enough_replicas")
    );
    assert_eq!(summary.requests_failed, 0);
    assert!(
        summary.history.health.under_min_isr.sum_ns > 9_900_000_000,
        "{} ns",
        summary.history.health.under_min_isr.sum_ns
    );
    // With acks=1 the size of the ISR does not matter.
    spec.producers[0].settings.acks = Acks::Leader;
    assert_eq!(count_of(&run(&spec, 1, 0).1, "not_enough_replicas"), 0);
}

#[test]
fn a_paused_leader_lets_requests_time_out_and_appends_two_duplicates() {
    let mut spec = one_partition("post-4485", 1, 20_000);
    spec.producers[0].settings.request_timeout = ms(1_000);
    spec.producers[0].settings.max_in_flight = 3;
    spec.producers[0].arrivals = Arrivals::recorded([100, 110, 120].map(|at| RecordedArrival {
        at: at_ms(at),
        records: None,
    }));
    spec.faults = vec![pause(1, 50, 1_500)];
    let (_, summary) = run(&spec, 1, 0);
    assert_eq!(
        (
            count_of(&summary, "request_timeouts"),
            summary.request_retries
        ),
        (3, 3)
    );
    assert_eq!(
        (
            summary.requests,
            summary.requests_acked,
            summary.requests_failed
        ),
        (3, 3, 0)
    );
    // The broker reads two abandoned requests from its socket. They are appended, and so are the three retries.
    assert_eq!(summary.records_appended, 5);
}

#[test]
fn a_request_that_cannot_be_delivered_in_time_fails() {
    let mut spec = one_partition("post-4485", 1, 20_000);
    spec.producers[0].settings.request_timeout = ms(1_000);
    spec.producers[0].settings.delivery_timeout = ms(2_500);
    spec.producers[0].arrivals = Arrivals::recorded([RecordedArrival {
        at: at_ms(100),
        records: None,
    }]);
    spec.faults = vec![pause(1, 50, 10_000)];
    let (_, summary) = run(&spec, 1, 0);
    assert_eq!((summary.requests_acked, summary.requests_failed), (0, 1));
    // It times out at 1100 ms. The broker does not respond on the new connection either, and the
    // record expires at 2600 ms.
    assert_eq!(
        (
            count_of(&summary, "request_timeouts"),
            summary.request_retries
        ),
        (1, 1)
    );
    spec.producers[0].settings.retries = 0;
    let (_, summary) = run(&spec, 1, 0);
    assert_eq!(
        (
            summary.requests_failed,
            count_of(&summary, "request_timeouts"),
            summary.request_retries
        ),
        (1, 1, 0)
    );
}

#[test]
fn a_full_buffer_blocks_requests_and_then_refuses_them() {
    let mut spec = one_partition("post-4485", 1, 1_000);
    spec.producers[0].settings.buffer_memory = 250;
    spec.producers[0].arrivals = Arrivals::recorded((0..4).map(|_| RecordedArrival {
        at: at_ms(100),
        records: None,
    }));
    spec.links.producer = LinkSpec::constant(ms(10));
    let (_, summary) = run(&spec, 1, 0);
    assert_eq!(
        (summary.requests_acked, summary.requests_failed),
        (4, 0),
        "two wait for memory"
    );
    spec.producers[0].settings.max_block = ms(9);
    let (_, summary) = run(&spec, 1, 0);
    assert_eq!((summary.requests_acked, summary.requests_failed), (2, 2));
}

#[test]
fn service_time_is_shared_by_the_request_handlers() {
    let mut spec = one_partition("post-4485", 1, 1_000);
    spec.brokers[0].service_time = Distribution::Constant(ms(10));
    spec.brokers[0].io_threads = 2;
    // Use three producers, because a broker handles the requests of one connection in sequence.
    let producer = |name: &str| {
        let arrivals = Arrivals::recorded([RecordedArrival {
            at: at_ms(100),
            records: None,
        }]);
        ProducerSpec::new(name, 0, arrivals)
    };
    spec.producers = vec![producer("a"), producer("b"), producer("c")];
    assert_eq!(
        run(&spec, 1, 0).0.produced,
        [(110, 10), (110, 10), (120, 20)]
    );
}

#[test]
fn round_robin_reaches_all_partitions_in_turn() {
    let mut spec = one_partition("post-4485", 2, 1_000);
    let partition = spec.topics[0].partitions[0].clone();
    spec.topics[0].partitions = vec![
        partition.clone(),
        PartitionSpec {
            replicas: vec![2, 1],
            ..partition
        },
    ];
    let (log, _) = run(&spec, 1, 500);
    let leos: Vec<(i32, i64)> = log
        .samples
        .iter()
        .map(|sample| (sample.leader, sample.leo))
        .collect();
    assert_eq!(leos, [(1, 0), (2, 0), (1, 25), (2, 25), (1, 50), (2, 50)]);
}

#[test]
fn bandwidth_makes_large_requests_slow() {
    let mut spec = one_partition("post-4485", 1, 1_000);
    spec.links.producer.bandwidth = Some(1_000_000);
    spec.producers[0].record_bytes = 10_000 - 96;
    spec.producers[0].arrivals = Arrivals::recorded([RecordedArrival {
        at: at_ms(100),
        records: None,
    }]);
    let (log, _) = run(&spec, 1, 0);
    assert_eq!(log.produced, [(110, 10)]);
}

#[test]
fn an_interrupted_run_ends_early() {
    use isrlab_sim::event::NoObserver;
    use isrlab_sim::{RunEnd, RunOptions, Simulation};
    let mut spec = one_partition("post-4485", 2, 1_000_000_000);
    spec.producers[0].arrivals = every_ms(5, 1);
    let mut cluster = Simulation::new(&spec, 1).unwrap();
    let mut checks = 0;
    let (end, summary) = cluster
        .run(&RunOptions::default(), &mut NoObserver, &mut |now| {
            checks += 1;
            now < SimTime::from_secs(100)
        })
        .unwrap();
    assert_eq!(end, RunEnd::Interrupted);
    assert!(checks > 1 && summary.duration_ns >= SimDuration::from_secs(100).as_nanos());
}
