//! Random clusters: the invariants hold, the counts agree, and the same seed gives the same run.

use isrlab_sim::Simulation;
use isrlab_sim::cluster::spec::*;
use isrlab_sim::cluster::{ClusterSpec, IsrChange, Observer, RunOptions, Sample, Step};
use isrlab_sim::engine::{Distribution, SimDuration, SimTime};
use isrlab_sim::history::{HistoryEvent, Recovery};
use isrlab_sim::protocol::client::ProducerSettings;
use isrlab_sim::protocol::profile::{ClientProfile, Defect};
use isrlab_sim::protocol::{Acks, IsrCriterion, Profile};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use crate::common::*;

fn distribution() -> impl Strategy<Value = Distribution> {
    prop_oneof![
        (500u64..60_000).prop_map(|us| Distribution::Constant(SimDuration::from_micros(us))),
        (500u64..20_000, 0u64..50_000).prop_map(|(min, more)| Distribution::Uniform {
            min: SimDuration::from_micros(min),
            max: SimDuration::from_micros(min + more),
        }),
        (1_000u64..30_000).prop_map(|us| Distribution::Exponential {
            mean: SimDuration::from_micros(us)
        }),
        (1u64..20_000).prop_map(|us| Distribution::LogNormal {
            median: SimDuration::from_micros(us),
            sigma: 0.8
        }),
    ]
}

fn link() -> impl Strategy<Value = LinkSpec> {
    (
        distribution(),
        distribution(),
        prop::option::of(100_000u64..10_000_000),
    )
        .prop_map(|(request_latency, response_latency, bandwidth)| LinkSpec {
            request_latency,
            response_latency,
            bandwidth,
        })
}

fn arrivals() -> impl Strategy<Value = Arrivals> {
    prop_oneof![
        (0u64..50, 1u64..40).prop_map(|(first, interval)| every_ms(first, interval)),
        (1u64..40).prop_map(|mean| Arrivals::Poisson {
            start: at_ms(3),
            mean: ms(mean),
            until: None
        }),
        (50u64..500, 0u64..3_000, 1u64..30).prop_map(|(on, off, interval)| Arrivals::OnOff {
            on: ms(on),
            off: ms(off),
            first: ms(5),
            interval: ms(interval),
            until: None,
        }),
    ]
}

fn producer() -> impl Strategy<Value = ProducerSpec> {
    let acks = prop_oneof![Just(Acks::None), Just(Acks::Leader), Just(Acks::All)];
    (
        arrivals(),
        acks,
        1u32..5,
        1u32..20,
        1u32..2_000,
        300u64..3_000,
    )
        .prop_map(
            |(arrivals, acks, max_in_flight, records_per_arrival, record_bytes, timeout)| {
                let producer = ProducerSpec::new("p", 0, arrivals);
                let settings = ProducerSettings {
                    acks,
                    max_in_flight,
                    request_timeout: ms(timeout),
                    delivery_timeout: ms(4 * timeout),
                    ..producer.settings
                };
                ProducerSpec {
                    settings,
                    records_per_arrival,
                    record_bytes,
                    ..producer
                }
            },
        )
}

fn consumer(version: &str) -> ConsumerSpec {
    let client: ClientProfile = version.parse().unwrap();
    let (name, topic, partition, record_time) = (version.to_owned(), 0, None, SimDuration::ZERO);
    ConsumerSpec {
        name,
        topic,
        partition,
        record_time,
        client,
    }
}

fn fault_kind() -> impl Strategy<Value = FaultKind> {
    let link = |broker: i32| LinkSelector {
        client: Some(LinkEnd::Broker(broker)),
        broker: None,
    };
    prop_oneof![
        (1i32..=3, 1u64..4_000).prop_map(|(broker, length)| FaultKind::Pause {
            broker: broker.into(),
            length: ms(length)
        }),
        (1i32..=3, 1u64..4_000).prop_map(move |(broker, length)| FaultKind::LinkStall {
            link: link(broker),
            length: ms(length)
        }),
        (1i32..=3, 1u64..4_000, 1u64..500).prop_map(move |(broker, length, extra)| {
            FaultKind::LinkDelay {
                link: link(broker),
                length: ms(length),
                extra: ms(extra),
            }
        }),
        (0usize..2, 1i32..=3).prop_map(|(partition, leader)| FaultKind::Election {
            topic: 0,
            partition,
            leader
        }),
    ]
}

fn profile() -> impl Strategy<Value = Profile> {
    // Truncation to the high watermark (versions before 0.11) does lose acknowledged records, so
    // the versions are from there on; the bare criteria truncate as later versions do.
    let later = Profile::VERSIONS
        .into_iter()
        .skip_while(|profile| profile.name != "kafka-0.11.0");
    let all: Vec<Profile> = later
        .chain(IsrCriterion::ALL.into_iter().map(Profile::of_criterion))
        .collect();
    prop::sample::select(all)
}

/// Faults at the given milliseconds. Broker 1 cannot lead the second partition.
fn scheduled(faults: Vec<(FaultKind, u64)>) -> Vec<FaultSpec> {
    let all = faults.into_iter().enumerate();
    all.filter(|(_, (kind, _))| {
        !matches!(
            kind,
            FaultKind::Election {
                partition: 1,
                leader: 1,
                ..
            }
        )
    })
    .map(|(index, (kind, at))| FaultSpec {
        name: format!("fault {index}"),
        kind,
        ..pause(1, at, 0)
    })
    .collect()
}

fn cluster() -> impl Strategy<Value = ClusterSpec> {
    let faults = prop::collection::vec((fault_kind(), 0u64..9_000), 0..6);
    let producers = prop::collection::vec(producer(), 1..4);
    let settings = (
        200u64..3_000,
        0u64..600,
        prop_oneof![Just(0u64), Just(1), 1u64..5_000],
        1u32..4,
        1u32..3,
    );
    (
        profile(),
        link(),
        link(),
        distribution(),
        producers,
        faults,
        settings,
    )
        .prop_map(
            |(profile, follower, producer, service_time, producers, faults, settings)| {
                let (lag, wait, min_bytes, min_isr, fetchers) = settings;
                let mut spec = one_partition("post-4485", 3, 10_000);
                spec.profile = profile;
                spec.replication = ReplicationSettings {
                    replica_lag_time_max: ms(lag),
                    replica_fetch_wait_max: ms(wait.min(lag).max(1)),
                    replica_fetch_min_bytes: min_bytes,
                    replica_fetch_max_bytes: 20_000,
                    replica_fetch_response_max_bytes: 30_000,
                    min_insync_replicas: min_isr,
                    num_replica_fetchers: fetchers,
                    replica_lag_max_messages: 100,
                    ..ReplicationSettings::of_profile(&profile)
                };
                let elected = spec.topics[0].partitions[0].clone();
                spec.topics[0].partitions.push(PartitionSpec {
                    replicas: vec![2, 3],
                    start: PartitionStart::Elected,
                    ..elected
                });
                for broker in &mut spec.brokers {
                    broker.service_time = match service_time {
                        Distribution::Constant(duration) => Distribution::Constant(duration / 100),
                        other => other,
                    };
                    broker.io_threads = 2;
                }
                spec.producers = producers
                    .into_iter()
                    .enumerate()
                    .map(|(index, producer)| ProducerSpec {
                        name: format!("p{index}"),
                        ..producer
                    })
                    .collect();
                spec.consumers = ["0.9", "4.0"].map(consumer).into();
                spec.links.follower = follower;
                spec.links.producer = producer;
                spec.faults = scheduled(faults);
                spec
            },
        )
}

/// Faults that end sessions, replace leaders and cut connections.
fn failure() -> impl Strategy<Value = FaultKind> {
    let (broker, length) = (1i32..=3, 1u64..30_000);
    (broker, length, 0usize..7).prop_map(|(broker, length, kind)| {
        let (broker, length) = (BrokerRef::Id(broker), ms(length));
        let restart_after = Some(length);
        let BrokerRef::Id(id) = broker else {
            unreachable!("it is an id")
        };
        match kind {
            0 => FaultKind::Pause { broker, length },
            1 => FaultKind::Crash {
                broker,
                restart_after,
            },
            2 => FaultKind::Shutdown {
                broker,
                restart_after,
            },
            3 => FaultKind::PowerLoss {
                broker,
                restart_after,
                unflushed: ms(100),
            },
            4 => FaultKind::ControllerFailover {
                pauses: id == 1,
                length,
            },
            5 => FaultKind::Partition {
                from: vec![Node::Broker(id)],
                to: vec![Node::Controller],
                both_ways: true,
                length,
            },
            _ => FaultKind::Partition {
                from: vec![Node::Broker(id)],
                to: [1, 2, 3]
                    .into_iter()
                    .filter(|other| *other != id)
                    .map(Node::Broker)
                    .collect(),
                both_ways: true,
                length,
            },
        }
    })
}

/// A cluster with few records and faults of many kinds, in any version.
pub fn quiet_cluster() -> impl Strategy<Value = ClusterSpec> {
    let other = (1i32..=3, 0usize..4, 1u64..9_000).prop_flat_map(|(id, partition, length)| {
        let (broker, topic, length) = (BrokerRef::Id(id), 0, ms(length));
        prop::sample::select(vec![
            FaultKind::DiskLoss {
                broker,
                restart_after: Some(length),
            },
            FaultKind::SlowDisk {
                broker,
                extra: ms(300),
                length,
            },
            FaultKind::MetadataDelay { broker, length },
            FaultKind::DeleteRecords { topic, partition },
            FaultKind::Reassignment {
                topic,
                partition,
                replicas: vec![id, id % 3 + 1],
            },
        ])
    });
    let faults = prop::collection::vec(
        (prop_oneof![failure(), fault_kind(), other], 1u64..40_000),
        0..6,
    );
    let profile = prop::sample::select(Profile::all().collect::<Vec<_>>());
    (
        cluster(),
        profile,
        faults,
        100u64..4_000,
        any::<[bool; 4]>(),
    )
        .prop_map(|(mut spec, profile, faults, gap, flags)| {
            let [has_consumers, is_constant, has_service_time, is_unclean] = flags;
            (spec.profile, spec.duration, spec.faults) = (profile, ms(60_000), scheduled(faults));
            spec.replication.unclean_leader_election = is_unclean;
            let partitions = &mut spec.topics[0].partitions;
            partitions.extend([vec![1], vec![1, 3, 2]].map(|replicas| PartitionSpec {
                replicas,
                ..partitions[0].clone()
            }));
            spec.consumers.retain(|_| has_consumers);
            if is_constant {
                (spec.links.follower, spec.links.producer) =
                    (round_trip(ms(10)), LinkSpec::constant(ms(5)));
            }
            for broker in spec.brokers.iter_mut().filter(|_| !has_service_time) {
                broker.service_time = Distribution::Constant(SimDuration::ZERO);
            }
            for producer in &mut spec.producers {
                producer.arrivals = Arrivals::Poisson {
                    start: at_ms(3),
                    mean: ms(gap),
                    until: None,
                };
            }
            spec
        })
}

/// Records a run. With `is_traced` it asks for every event, also of partitions that a fetch does not change.
#[derive(Default)]
struct TraceRecorder {
    is_traced: bool,
    event_times: Vec<SimTime>,
    seen: Vec<String>,
    steps: u64,
}

impl Observer for TraceRecorder {
    fn wants_idle_steps(&self) -> bool {
        self.is_traced
    }

    fn wants_trace(&self) -> bool {
        self.is_traced
    }

    fn event_started(&mut self, at: SimTime, _: u64) {
        self.event_times.push(at);
    }

    fn stepped(&mut self, _: &Step<'_>) {
        self.steps += 1;
    }

    fn isr_changed(&mut self, change: &IsrChange) {
        self.seen.push(format!("{change:?}"));
    }

    fn sampled(&mut self, sample: &Sample<'_>) {
        self.seen.push(format!("{sample:?}"));
    }

    fn history(&mut self, at: SimTime, event: &HistoryEvent) {
        if let HistoryEvent::Read { .. } = event {
            self.seen.push(format!("{at}: {event:?}"));
        }
    }
}

/// Asserts that a trace changes nothing. Returns the steps of leaders with and without it.
fn compare_with_trace(cluster: &Simulation) -> (u64, u64) {
    let [(traced, expected), (plain, found)] = [true, false].map(|is_traced| {
        let mut recorder = TraceRecorder {
            is_traced,
            ..TraceRecorder::default()
        };
        let end = cluster.clone().run(
            &RunOptions {
                sample_every: Some(ms(3_333)),
            },
            &mut recorder,
            &mut |_| true,
        );
        (recorder, end)
    });
    traced
        .seen
        .iter()
        .zip(&plain.seen)
        .for_each(|(expected, found)| assert_eq!(expected, found));
    assert_eq!(expected, found);
    assert!(traced.event_times == plain.event_times);
    (traced.steps, plain.steps)
}

#[test]
fn fetches_skip_partitions_that_do_not_change() {
    let mut spec = one_partition("kafka-4.4", 3, 100_000);
    spec.producers[0].arrivals = every_ms(5, 30_000);
    let (traced, plain) = compare_with_trace(&Simulation::new(&spec, 1).unwrap());
    assert!(plain * 5 < traced, "{plain} of {traced} steps");
}

proptest! {
    #[test]
    fn a_trace_changes_nothing(spec in prop_oneof![4 => quiet_cluster(), 1 => cluster()], seed in any::<u64>()) {
        // Some versions refuse some faults.
        let cluster = Simulation::new(&spec, seed);
        prop_assume!(cluster.is_ok());
        compare_with_trace(&cluster.unwrap());
    }
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 150,
        failure_persistence: None,
        // The same cases on every machine: a red run means a change, not bad luck.
        rng_seed: RngSeed::Fixed(4485),
        ..ProptestConfig::default()
    })]

    #[test]
    fn invariants_hold_and_counts_agree(spec in cluster(), seed in any::<u64>()) {
        let (log, summary) = run(&spec, seed, 50);
        prop_assert_eq!(summary.history.forbidden().next(), None);
        prop_assert!(summary.requests_acked + summary.requests_failed <= summary.requests);
        prop_assert!(summary.flaps <= summary.isr_expands && summary.isr_expands <= summary.isr_shrinks);
        prop_assert_eq!(log.shrinks.len() as u64, summary.isr_shrinks);
        prop_assert_eq!(log.expands.len() as u64, summary.isr_expands);
        prop_assert!(summary.under_replicated_ns <= 2 * summary.duration_ns);
        for change in &log.changes {
            prop_assert!(change.old_isr != change.new_isr && !change.replicas.is_empty());
        }
        for Snapshot { leo, high_watermark, .. } in &log.samples {
            prop_assert!(high_watermark <= leo);
        }
        let (again, same) = run(&spec, seed, 50);
        prop_assert_eq!(&summary, &same);
        prop_assert_eq!(log.changes, again.changes);
        prop_assert_eq!(log.samples, again.samples);
    }

    #[test]
    fn an_observer_does_not_change_the_run(spec in cluster(), seed in any::<u64>()) {
        // Samples and pauses of the caller do not touch the run.
        let (_, watched) = run(&spec, seed, 7);
        let mut cluster = Simulation::new(&spec, seed).unwrap();
        let (_, alone) = cluster
            .run(&RunOptions::default(), &mut isrlab_sim::cluster::NoObserver, &mut |_| true)
            .unwrap();
        prop_assert_eq!(watched, alone);
    }

    #[test]
    fn after_the_faults_everybody_catches_up(spec in cluster(), seed in any::<u64>()) {
        // Liveness: after the arrivals stop, all logs become equal, all replicas are in the ISR and
        // every request has completed.
        let mut spec = spec;
        let end = Some(at_ms(9_000));
        for producer in &mut spec.producers {
            match &mut producer.arrivals {
                Arrivals::Constant { until, .. }
                | Arrivals::Poisson { until, .. }
                | Arrivals::Paused { until, .. } => *until = end,
                Arrivals::OnOff { until, .. } | Arrivals::Ramp { until, .. } => *until = end,
                Arrivals::Recorded { .. } => {}
            }
            // A long queue behind one slow connection would not drain before the end.
            producer.settings.buffer_memory = 40_000;
            producer.records_per_arrival = 1;
        }
        spec.duration = SimDuration::from_secs(120);
        spec.links.follower.bandwidth = None;
        spec.links.producer.bandwidth = None;
        spec.replication.min_insync_replicas = 1;
        // Neither would requests with acks=0 that wait for a slow request handler.
        for broker in &mut spec.brokers {
            broker.service_time = Distribution::Constant(SimDuration::from_micros(50));
        }
        let (log, summary) = run(&spec, seed, 120_000);
        let last: Vec<_> = log.samples.iter().filter(|sample| sample.at_ms == 120_000).collect();
        prop_assert_eq!(last.len(), 2);
        // Both consumers have read everything once, however often leaders changed.
        let read = &summary.history.reads;
        let written: i64 = last.iter().map(|sample| sample.leo).sum();
        prop_assert_eq!(read.read, 2 * written as u64);
        prop_assert_eq!((read.again, read.missed, read.lost, summary.consumers.rewinds), (0, 0, 0, 0));
        for Snapshot { leo, high_watermark, held, .. } in last {
            prop_assert!(held.iter().all(|held| held == leo), "{:?} of {}", held, leo);
            prop_assert_eq!(high_watermark, leo);
        }
        prop_assert_eq!(summary.requests_acked + summary.requests_failed, summary.requests);
    }
    #[test]
    fn after_failures_every_replica_is_in_sync_again(
        profile in prop::sample::select(Profile::all().collect::<Vec<_>>()),
        faults in prop::collection::vec((failure(), 1u64..60_000), 1..6),
        seed in any::<u64>(),
    ) {
        let mut spec = one_partition(profile.name, 3, 240_000);
        // With this defect a follower that is ahead of its leader stops permanently.
        spec.profile.defects = spec.profile.defects.without(&[Defect::Kafka3410]);
        spec.replication.min_insync_replicas = 2;
        spec.producers[0].settings.acks = Acks::All;
        spec.producers[0].arrivals = every_ms(5, 50);
        spec.links.follower = LinkSpec::constant(ms(1));
        spec.faults = scheduled(faults);
        let (log, summary) = run(&spec, seed, 240_000);
        prop_assert_eq!(summary.history.health.recovery, Recovery::Held);
        let Snapshot { leader, leo, high_watermark, held, .. } = log.samples.last().unwrap();
        prop_assert!(*leader > 0 && leo - high_watermark <= 1, "{} {}", leo, high_watermark);
        prop_assert!(held.iter().all(|held| leo - held <= 1), "{:?} of {}", held, leo);
        prop_assert_eq!(log.changes.last().map_or(3, |change| change.new_isr.len()), 3);
    }
}
