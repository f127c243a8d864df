//! The fetch path: waiting, limits, and several partitions in one fetch.

use isrlab_sim::spec::*;
use isrlab_sim::summary::ReadAt;

use crate::common::*;

fn burst(at: u64, records: u32) -> Arrivals {
    Arrivals::recorded([RecordedArrival {
        at: at_ms(at),
        records: Some(records),
    }])
}

/// Returns the first sampling time at which a replica had reached `leo`.
fn held_at(log: &EventLog, replica: usize, leo: i64) -> u64 {
    log.samples
        .iter()
        .find(|sample| sample.held[replica] >= leo)
        .expect("the replica reaches the offset")
        .at_ms
}

#[test]
fn a_fetch_without_data_waits_for_the_next_append() {
    let mut spec = one_partition("post-4485", 2, 3_000);
    spec.producers[0].arrivals = burst(1_234, 1);
    let (log, summary) = run(&spec, 1, 1);
    // Samples show the state before the events of their time.
    assert_eq!(held_at(&log, 1, 1), 1_240);
    // Fetches at 1, 506, 1011, 1239, 1744, 2249, 2754 ms: each waits 500 ms and takes 5.
    assert_eq!(summary.fetches, 7);
}

#[test]
fn a_fetch_waits_for_min_bytes_or_max_wait() {
    let mut spec = one_partition("post-4485", 2, 3_000);
    spec.replication.replica_fetch_min_bytes = 250;
    let (log, _) = run(&spec, 1, 1);
    // Records of 100 bytes at 5, 15, 25 ms: the third makes it enough.
    assert_eq!((held_at(&log, 1, 1), held_at(&log, 1, 3)), (31, 31));
    spec.producers[0].arrivals = burst(5, 1);
    let (log, _) = run(&spec, 1, 1);
    assert_eq!(held_at(&log, 1, 1), 507);
}

#[test]
fn max_bytes_limit_a_response_but_allow_one_record() {
    let mut spec = one_partition("kafka-0.10.2", 2, 1_000);
    spec.producers[0].arrivals = burst(100, 25);
    spec.replication.replica_fetch_max_bytes = 1_000;
    let (log, _) = run(&spec, 1, 1);
    let held: Vec<u64> = [10, 20, 25].map(|leo| held_at(&log, 1, leo)).into();
    assert_eq!(held, [106, 111, 116]);
    spec.replication.replica_fetch_max_bytes = 1;
    let (log, _) = run(&spec, 1, 1);
    assert_eq!((held_at(&log, 1, 1), held_at(&log, 1, 25)), (106, 226));
}

#[test]
fn from_0_11_on_a_batch_is_sent_whole() {
    let mut spec = one_partition("kafka-0.11.0", 2, 1_000);
    spec.producers[0].arrivals = burst(100, 25);
    spec.replication.replica_fetch_max_bytes = 1_000;
    assert_eq!(
        held_at(&run(&spec, 1, 1).0, 1, 1),
        held_at(&run(&spec, 1, 1).0, 1, 25)
    );
}

#[test]
fn up_to_0_10_0_a_record_above_the_limit_is_never_sent() {
    let mut spec = one_partition("kafka-0.10.0", 2, 40_000);
    spec.replication.replica_fetch_max_bytes = 99;
    let (log, _) = run(&spec, 1, 1_000);
    assert!(log.samples.iter().all(|sample| sample.held[1] == 0));
    assert_eq!((log.shrinks.len(), log.expands.len()), (1, 0));
}

#[test]
fn a_waiting_fetch_counts_no_more_of_a_partition_than_it_may_take() {
    let mut spec = one_partition("kafka-2.6", 2, 2_000);
    spec.replication.replica_fetch_min_bytes = 2_000;
    spec.replication.replica_fetch_max_bytes = 1_000;
    spec.producers[0].arrivals = every_ms(5, 1);
    // Each fetch waits its full 500 ms, although there is more than enough.
    assert_eq!(run(&spec, 1, 0).1.at(ReadAt::EndOfLoad).fetches, 4);
}

#[test]
fn no_partition_starves_when_responses_are_full() {
    let mut spec = one_partition("kafka-0.10.2", 2, 1_000);
    let partition = spec.topics[0].partitions[0].clone();
    spec.topics[0].partitions = vec![partition; 4];
    spec.replication.replica_fetch_response_max_bytes = 1_000;
    spec.producers = (0..4)
        .map(|number| ProducerSpec {
            partitioner: Partitioner::Partition(number),
            ..ProducerSpec::new(&format!("p{number}"), 0, burst(100, 100))
        })
        .collect();
    let (log, _) = run(&spec, 1, 50);
    let lags = |at: u64| -> Vec<i64> {
        log.samples
            .iter()
            .filter(|sample| sample.at_ms == at)
            .map(|sample| sample.leo - sample.held[1])
            .collect()
    };
    // Each response has ten records and takes 5 ms, so 400 records need 40 responses. Halfway,
    // every partition has had its share. The 20th response arrives at exactly 200 ms.
    assert_eq!(lags(200), [50, 50, 50, 60]);
    assert_eq!(lags(350), [0, 0, 0, 0]);
}

#[test]
fn a_partition_that_returned_data_goes_behind_the_others() {
    // One record fits; partition 0 always has more, and the others get one each 100 ms.
    let held = |profile: &str| {
        let mut spec = one_partition(profile, 2, 2_000);
        let partition = spec.topics[0].partitions[0].clone();
        spec.topics[0].partitions = vec![partition; 3];
        spec.replication.replica_fetch_response_max_bytes = 100;
        let arrivals = [burst(1, 10_000), every_ms(100, 100), every_ms(100, 100)];
        spec.producers = (0..3)
            .zip(arrivals)
            .map(|(number, arrivals)| ProducerSpec {
                partitioner: Partitioner::Partition(number),
                ..ProducerSpec::new(&format!("p{number}"), 0, arrivals)
            })
            .collect();
        let (log, _) = run(&spec, 1, 50);
        log.samples
            .iter()
            .filter(|sample| sample.at_ms == 1_050)
            .map(|sample| sample.held[1])
            .collect::<Vec<_>>()
    };
    assert_eq!(held("kafka-0.10.1"), [189, 10, 10]);
}

#[test]
fn one_fetcher_serves_all_partitions_and_several_share_them() {
    let mut spec = one_partition("post-4485", 2, 10_000);
    let partition = spec.topics[0].partitions[0].clone();
    spec.topics[0].partitions = vec![partition; 6];
    spec.producers.clear();
    assert_eq!(run(&spec, 1, 0).1.fetches, 20);
    spec.replication.num_replica_fetchers = 3;
    assert_eq!(run(&spec, 1, 0).1.fetches, 60);
}

#[test]
fn kafka_2_4_and_2_5_respond_immediately_when_the_high_watermark_is_new() {
    let fetches = |profile: &str| {
        let mut spec = one_partition(profile, 2, 450);
        spec.producers[0].arrivals = burst(100, 1);
        run(&spec, 1, 0).1.fetches
    };
    // At 1 ms, and at 105 ms, which raises the high watermark after its own read.
    assert_eq!(fetches("kafka-2.3"), 2);
    assert_eq!(fetches("kafka-2.4"), 2);
    // The fetch at 205 ms finds a high watermark that was not sent yet, so it does not wait. It
    // raises the high watermark again, so the next fetch does not wait either.
    let more = |profile: &str| {
        let mut spec = one_partition(profile, 2, 450);
        spec.producers[0].arrivals = Arrivals::recorded([100, 200].map(|at| RecordedArrival {
            at: at_ms(at),
            records: None,
        }));
        run(&spec, 1, 0).1.fetches
    };
    assert_eq!(more("kafka-2.3"), 3);
    assert_eq!(more("kafka-2.4"), 5);
    assert_eq!(more("kafka-2.5"), 5);
    assert_eq!(more("kafka-2.6"), 3);
}

#[test]
fn a_fetch_that_takes_no_time_at_all_is_refused() {
    use isrlab_sim::Simulation;
    use isrlab_sim::engine::SimDuration;
    let mut spec = one_partition("post-4485", 2, 1_000);
    spec.links.follower = round_trip(SimDuration::ZERO);
    assert!(Simulation::new(&spec, 1).is_ok());
    spec.replication.replica_fetch_min_bytes = 0;
    let error = Simulation::new(&spec, 1)
        .err()
        .expect("time would stand still")
        .to_string();
    assert!(
        error.contains("replica.fetch.min.bytes") && error.contains("latency"),
        "{error}"
    );
    let too_large = |profile: &str| {
        let mut spec = one_partition(profile, 2, 1_000);
        spec.links.follower = round_trip(SimDuration::ZERO);
        spec.replication.replica_fetch_max_bytes = 99;
        Simulation::new(&spec, 1)
            .err()
            .map(|error| error.to_string())
            .unwrap_or_default()
    };
    assert!(
        too_large("kafka-0.10.0").contains("replica.fetch.max.bytes: is smaller than a record")
    );
    assert_eq!(too_large("kafka-0.10.1"), "");
}

#[test]
fn scripted_fetches_arrive_only_at_their_times() {
    let mut spec = one_partition("post-4485", 2, 100);
    spec.replication.replica_fetch_min_bytes = 0;
    spec.brokers[1].fetch_arrivals = Some([10, 12, 40].map(at_ms).to_vec());
    let (log, summary) = run(&spec, 1, 1);
    // The first response arrives at 15 ms, so the fetch at 12 ms is skipped.
    assert_eq!(
        (summary.fetches, held_at(&log, 1, 1), held_at(&log, 1, 4)),
        (2, 16, 46)
    );
}

#[test]
fn a_follower_repeats_a_request_that_timed_out() {
    let mut spec = one_partition("kafka-3.9", 3, 90_000);
    spec.links.follower = round_trip(ms(200));
    let crash = stop(1, Stop::Crash, Some(ms(20_000)));
    spec.faults = vec![named_fault("crash", 5_000, crash)];
    let truncated_at = |spec: &ClusterSpec| {
        let samples = run(spec, 1, 10).0.samples;
        samples
            .windows(2)
            .find(|pair| pair[1].held[0] < pair[0].held[0])
            .expect("a truncation")[1]
            .at_ms
    };
    // The response with the diverging epoch arrives during the pause.
    let paused_at = truncated_at(&spec) - 100;
    spec.faults.push(pause(1, paused_at, 31_000));
    // Two backoffs, one round trip, and the time until the next sample.
    assert_eq!(truncated_at(&spec) - (paused_at + 31_000), 2_000 + 200 + 10);
}
