//! In a steady state no event allocates, and the memory of a run does not grow with its length.
//!
//! Each cluster runs twice, the second time ten times as long. Both runs allocate equally often for
//! the warm-up and the summary. If any kind of event allocated, the longer run would have thousands
//! of allocations more.

use allocation_counter::{AllocationInfo, measure};
use isrlab_protocol::Acks;
use isrlab_protocol::profile::ClientProfile;
use isrlab_protocol::timestamp::{TimestampPolicy, TimestampRules};
use isrlab_sim::engine::{Distribution, SimDuration, SimTime};
use isrlab_sim::event::{Change, Event, Interest, Observer, RecordEvent};
use isrlab_sim::spec::{ClusterSpec, *};
use isrlab_sim::{RunOptions, Simulation};

use crate::common::*;

/// Reads every callback's data and stores nothing, so that the data is really built.
#[derive(Default)]
struct Counts {
    steps: u64,
    samples: u64,
    produced: u64,
    timestamped: u64,
    isr_changes: u64,
}

impl Observer for Counts {
    fn interest(&self) -> Interest {
        Interest {
            leaders: true,
            idle_fetches: true,
            records: true,
            ..Interest::default()
        }
    }

    fn event(&mut self, _: SimTime, event: &Event<'_>) {
        match event {
            Event::Change(Change::Isr(change)) => {
                self.isr_changes += change.replicas.len() as u64;
            }
            Event::Step(step) => {
                self.steps += u64::from(step.leader.is_leading());
            }
            Event::Sample(sample) => {
                self.samples += sample.replicas.len() as u64;
            }
            Event::Record(event) => {
                self.produced += u64::from(matches!(event, RecordEvent::Acknowledged { .. }));
            }
            Event::Timestamps(batch) => {
                self.timestamped += batch.batch.records.len() as u64;
            }
            _ => {}
        }
    }
}

/// Returns the allocations of a run, the observer's counts and the number of events.
fn run_for(spec: &ClusterSpec, seconds: u64) -> (AllocationInfo, Counts, u64) {
    let spec = ClusterSpec {
        duration: SimDuration::from_secs(seconds),
        ..spec.clone()
    };
    let mut cluster = Simulation::new(&spec, 1).expect("a sound specification");
    let options = RunOptions {
        sample_every: Some(SimDuration::from_millis(100)),
    };
    let mut counts = Counts::default();
    let mut events = 0;
    let memory = measure(|| {
        let (_, summary) = cluster
            .run(&options, &mut counts, &mut |_| true)
            .expect("no violation");
        events = summary.events;
    });
    (memory, counts, events)
}

/// Asserts that a run ten times as long allocates no more. Returns the counts of the longer run.
fn assert_steady(name: &str, spec: &ClusterSpec, seconds: u64) -> Counts {
    assert_steady_but_for(0, name, spec, seconds)
}

/// Like `assert_steady`, but allows `late` more allocations. With random inputs, queues can reach
/// their peak size late.
fn assert_steady_but_for(late: u64, name: &str, spec: &ClusterSpec, seconds: u64) -> Counts {
    let (short, _, _) = run_for(spec, seconds);
    let (long, counts, events) = run_for(spec, 10 * seconds);
    assert!(events > 20_000, "{name}: {events} events show little");
    assert!(
        short.count_total > 0,
        "{name}: the allocator is not counted"
    );
    let more = long.count_total.saturating_sub(short.count_total);
    assert!(
        more <= late,
        "{name}: {more} allocations more, over {events} events"
    );
    if late == 0 {
        // The latency histogram adds a page of 256 bytes if a latency first occurs late.
        assert!(
            long.bytes_max <= short.bytes_max + 1_024,
            "{name}: {long:?} after {short:?}"
        );
    }
    counts
}

fn busy(profile: &str, acks: Acks) -> ClusterSpec {
    let mut spec = one_partition(profile, 3, 0);
    let partition = spec.topics[0].partitions[0].clone();
    for leader in 1..3 {
        let mut partition = partition.clone();
        partition.replicas.rotate_left(leader);
        spec.topics[0].partitions.push(partition);
    }
    spec.producers[0].settings.acks = acks;
    // The short run has events of every kind, too: the summary lists those that occurred.
    // It also asks each broker for metadata.
    spec.producers[0].settings.metadata_max_age = ms(500);
    spec.producers[0].arrivals = every_ms(5, 2);
    spec.links.producer = LinkSpec::constant(ms(3));
    spec
}

fn jitter(min: u64, max: u64) -> Distribution {
    Distribution::Uniform {
        min: SimDuration::from_micros(min),
        max: SimDuration::from_micros(max),
    }
}

#[test]
fn constant_latencies() {
    for (profile, acks) in [
        ("max-messages", Acks::None),
        ("pre-4485", Acks::Leader),
        ("proposed-4485", Acks::All),
        ("post-4485", Acks::None),
        ("equal-leo", Acks::Leader),
        ("kafka-3.9", Acks::All),
    ] {
        let mut spec = busy(profile, acks);
        spec.producers[0].arrivals = every_ms(5, 10);
        let counts = assert_steady(profile, &spec, 20);
        assert!(counts.steps > 10_000 && counts.samples > 1_000 && counts.produced > 10_000);
    }
}

#[test]
#[ignore = "slow: .ci/run"]
fn random_latencies_service_times_and_arrivals() {
    let mut spec = busy("post-4485", Acks::All);
    spec.links.producer.request_latency = jitter(500, 1_500);
    spec.links.producer.response_latency = Distribution::LogNormal {
        median: SimDuration::from_micros(800),
        sigma: 0.3,
    };
    spec.links.follower.response_latency = jitter(2_000, 6_000);
    for broker in &mut spec.brokers {
        broker.service_time = Distribution::Exponential {
            mean: SimDuration::from_micros(20),
        };
    }
    spec.producers[0].arrivals = Arrivals::Poisson {
        start: SimTime::ZERO,
        mean: ms(2),
        until: None,
    };
    assert_steady_but_for(8, "drawn", &spec, 60);
}

#[test]
fn limited_bandwidth_and_batches_of_several_sizes() {
    let mut spec = busy("post-4485", Acks::Leader);
    spec.producers[0].settings.metadata_max_age = ms(5_000);
    spec.links.producer.bandwidth = Some(1_000_000);
    spec.links.follower.bandwidth = Some(10_000_000);
    let mut large = spec.producers[0].clone();
    large.name = "large".into();
    (large.records_per_arrival, large.record_bytes) = (3, 250);
    large.arrivals = every_ms(6, 7);
    spec.producers.push(large);
    assert_steady("bandwidth", &spec, 60);
}

#[test]
fn alternating_producers_take_bounded_memory() {
    let mut spec = one_partition("kafka-3.9", 1, 0);
    let mut producer = busy("kafka-3.9", Acks::All).producers.remove(0);
    producer.partitioner = Partitioner::Partition(0);
    spec.producers = vec![producer; 2];
    spec.producers[1].name = "other".into();
    // With many partitions, each reaches its limit early.
    spec.topics[0].partitions = vec![spec.topics[0].partitions[0].clone(); 300];

    let (short, _, _) = run_for(&spec, 20);
    let (long, _, events) = run_for(&spec, 200);
    assert!(events > 50_000, "{events} events show little");
    assert!(
        long.bytes_max < short.bytes_max + 20_000,
        "{short:?} {long:?}"
    );
}

#[test]
fn consumers() {
    let mut spec = busy("kafka-3.9", Acks::All);
    let client = ClientProfile::NEWEST;
    let (name, topic, partition, record_time) = ("c".to_owned(), 0, None, SimDuration::ZERO);
    spec.consumers = vec![ConsumerSpec {
        host: Default::default(),
        start: Default::default(),
        name,
        topic,
        partition,
        record_time,
        client,
    }];
    assert_steady("a consumer", &spec, 20);
}

#[test]
fn timestamps() {
    let mut spec = busy("kafka-3.9", Acks::All);
    spec.topics[0].timestamps = Some(TimestampPolicy::new(TimestampRules::V3_6));
    spec.producers[0].records_per_arrival = 4;
    let counts = assert_steady("timestamps", &spec, 20);
    assert!(counts.timestamped > 100_000);
}

#[test]
#[ignore = "slow: .ci/full searches"]
fn an_isr_change_allocates_only_its_list_of_replicas() {
    // One follower pauses for longer than the lag time, again and again.
    let mut spec = busy("post-4485", Acks::Leader);
    spec.replication.zookeeper_session_timeout = ms(60_000);
    spec.faults.push(repeated(pause(3, 5_000, 20_000), 60_000));
    let (short, few, _) = run_for(&spec, 600);
    let (long, many, events) = run_for(&spec, 6_000);
    assert!(
        many.isr_changes > few.isr_changes + 100,
        "{} changes",
        many.isr_changes
    );
    // Each occurrence of a fault allocates too. A short pause shows how much.
    spec.faults[0].effect = pause(3, 5_000, 1_000).effect;
    let [first, all] = [600, 6_000].map(|seconds| run_for(&spec, seconds).0.count_total);
    let more = (long.count_total - short.count_total).saturating_sub(all - first);
    assert!(
        more <= 2 * (many.isr_changes - few.isr_changes),
        "{more} allocations over {events} events"
    );
    // The history checker keeps each episode of under-replication.
    assert!(
        long.bytes_max <= short.bytes_max + 200 * many.isr_changes,
        "{long:?} after {short:?}"
    );
}

#[test]
fn records_that_wait_at_a_constant_rate_take_no_memory() {
    for partitioner in [Partitioner::Partition(0), Partitioner::RoundRobin] {
        let mut spec = busy("kafka-3.9", Acks::All);
        spec.faults = (1..=3)
            .map(|broker| FaultSpec {
                name: format!("pause {broker}"),
                ..pause(broker, 1_000, 7_200_000)
            })
            .collect();
        spec.producers[0].partitioner = partitioner;
        spec.producers[0].settings.buffer_memory = 50_000;
        spec.producers[0].settings.max_block = ms(7_200_000);
        spec.producers[0].settings.delivery_timeout = ms(7_200_000);
        // About 50,000 and 500,000 records wait at the end.
        let [few, many] = [1_000, 100].map(|micros| {
            spec.producers[0].arrivals = Arrivals::Constant {
                first: at_ms(2_000),
                interval: SimDuration::from_micros(micros),
                until: None,
            };
            run_for(&spec, 52).0.bytes_max
        });
        assert!(many <= few + 10_000, "{many} bytes after {few}");
    }
}

#[test]
#[ignore = "slow: .ci/run"]
fn long_series_of_failed_or_uncommitted_records_take_bounded_memory() {
    for acks in [Acks::All, Acks::Leader] {
        let mut spec = busy("kafka-3.9", acks);
        // Both followers are paused, so nothing is committed.
        spec.replication.replica_lag_time_max = ms(300_000);
        spec.replication.broker_session_timeout = ms(300_000);
        spec.producers.truncate(1);
        spec.producers[0].partitioner = Partitioner::Partition(0);
        spec.producers[0].settings.buffer_memory = 50_000;
        spec.producers[0].settings.max_block = ms(100);
        let [few, many] = [52_000, 252_000].map(|duration_ms| {
            spec.faults = [2, 3]
                .map(|broker| pause(broker, 1_000, duration_ms + 8_000))
                .into();
            spec.producers[0].arrivals = Arrivals::Constant {
                first: at_ms(2_000),
                interval: SimDuration::from_micros(400),
                until: None,
            };
            spec.duration = ms(duration_ms);
            let mut cluster = Simulation::new(&spec, 1).unwrap();
            let usage = measure(|| {
                let run = cluster.run(&RunOptions::default(), &mut Counts::default(), &mut |_| {
                    true
                });
                assert!(run.unwrap().1.history.outages.wait_max >= ms(59_000));
            });
            usage.bytes_max
        });
        // The second run has 500,000 more records.
        assert!(many <= few + 300_000, "{acks}: {many} bytes after {few}");
    }
}
