//! Random scenarios with every fault kind, profile and client. Faults repeat and overlap.
//!
//! A failure prints a scenario file, which `isrlab replay` and `isrlab trace` can run.

use std::collections::{BTreeMap, BTreeSet};

use isrlab_scenarios::file::*;
use isrlab_scenarios::{Scenario, schema};
use isrlab_sim::Simulation;
use isrlab_sim::cluster::{NoObserver, RunEnd, RunOptions};
use isrlab_sim::engine::{Distribution, SimDuration};
use isrlab_sim::history::{Cause, Findings};
use isrlab_sim::protocol::profile::ClientProfile;
use isrlab_sim::protocol::share::ShareRules;
use isrlab_sim::protocol::{Acks, Profile};
use proptest::prelude::*;
use proptest::sample::{Index, select, subsequence};
use proptest::strategy::ValueTree;
use proptest::test_runner::TestRunner;

const MILLISECONDS: &[u64] = &[3, 50, 400, 900, 5_000, 12_000, 25_000, 40_000];

fn replicas() -> impl Strategy<Value = Vec<i32>> {
    subsequence(vec![1, 2, 3, 4], 1..=4).prop_shuffle()
}

/// Random values from which each kind of fault takes those that it needs.
struct FaultValues {
    broker: BrokerRef,
    id: i32,
    length_ms: u64,
    extra_ms: u64,
    flag: bool,
    replicas: Vec<i32>,
}

/// Returns one or more faults of each kind, without name and time.
fn fault_choices(values: FaultValues) -> Vec<Fault> {
    use FaultKind::*;
    let FaultValues {
        broker,
        id,
        length_ms,
        extra_ms,
        flag,
        replicas,
    } = values;
    let (length, extra) = (
        Some(Duration::from_millis(length_ms)),
        Some(Duration::from_millis(extra_ms)),
    );
    let member = Some(id % 3 + 1);
    let lasting = |kind| Fault {
        kind,
        length,
        ..Fault::default()
    };
    let of_broker = |kind| Fault {
        kind,
        broker: Some(broker.clone()),
        ..Fault::default()
    };
    let restarting = |kind| Fault {
        restart_after: length,
        ..of_broker(kind)
    };
    let of_partition = |kind| Fault {
        kind,
        topic: Some("a".into()),
        partition: Some(0),
        ..Fault::default()
    };
    let cut = |from, to| Fault {
        from: vec![from],
        to,
        both_ways: Some(flag),
        ..lasting(Partition)
    };
    vec![
        Fault {
            length,
            ..of_broker(Pause)
        },
        restarting(Crash),
        of_broker(Crash),
        Fault {
            unflushed: Some(Duration::from_millis(extra_ms)),
            ..restarting(PowerLoss)
        },
        restarting(DiskLoss),
        restarting(Shutdown),
        Fault {
            length,
            extra,
            ..of_broker(SlowDisk)
        },
        lasting(ControllerFailover),
        Fault {
            kind: MirrorRestart,
            ..Fault::default()
        },
        Fault {
            kind: MirrorCrash,
            restart_after: length,
            ..Fault::default()
        },
        Fault {
            how: Some(FailoverCause::Pause),
            ..lasting(ControllerFailover)
        },
        cut(Node::Broker(id), vec![]),
        Fault {
            from: vec![Node::Broker(id), Node::Client("p0".into())],
            ..lasting(Partition)
        },
        cut(Node::Broker(id), vec![Node::Controller]),
        cut(Node::Controller, vec![Node::Broker(id)]),
        Fault {
            client_broker: Some(id),
            ..lasting(LinkStall)
        },
        Fault {
            client_producer: Some("p0".into()),
            ..lasting(LinkStall)
        },
        Fault {
            broker: Some(BrokerRef::Id(id)),
            extra,
            ..lasting(LinkDelay)
        },
        Fault {
            broker: Some(BrokerRef::Id(id)),
            one_in: Some(3),
            ..lasting(LinkLoss)
        },
        lasting(ShareWriteFails),
        lasting(ShareWriteResponseLost),
        Fault {
            extra,
            ..lasting(ShareWriteLate)
        },
        Fault {
            leader: member,
            ..of_partition(Election)
        },
        of_partition(DeleteRecords),
        of_partition(OffloadRecords),
        of_broker(DeleteCheckpoints),
        of_partition(EmptyIsrChange),
        Fault {
            length,
            ..of_broker(MetadataDelay)
        },
        of_broker(MetadataRefresh),
        Fault {
            response_lost: Some(flag),
            ..of_broker(Fetch)
        },
        Fault {
            follower: member,
            ..of_broker(LateFetch)
        },
        Fault {
            follower: member,
            ..of_broker(LagTimeout)
        },
        of_broker(IsrRemoval),
        Fault {
            replicas: Some(replicas),
            ..of_partition(Reassignment)
        },
    ]
}

/// Draws a fault without a name. Its `at` counts from the fault before it.
fn fault() -> impl Strategy<Value = Fault> {
    let times = prop::array::uniform4(select(MILLISECONDS));
    (any::<Index>(), times, 1..=4, replicas(), any::<[bool; 3]>()).prop_map(
        |(choice, [gap, length_ms, extra, pause], id, replicas, [flag, hits_leader, repeats])| {
            let broker = if hits_leader {
                BrokerRef::LeaderOf {
                    topic: "a".into(),
                    partition: 0,
                }
            } else {
                BrokerRef::Id(id)
            };
            let values = FaultValues {
                broker,
                id,
                length_ms,
                extra_ms: extra.div_ceil(8),
                flag,
                replicas,
            };
            Fault {
                at: Duration::from_millis(gap / 2),
                every: repeats.then(|| Duration::from_millis(length_ms + pause + 500)),
                until: repeats.then(|| Duration::from_millis(150_000)),
                ..choice.get(&fault_choices(values)).clone()
            }
        },
    )
}

fn client_version() -> impl Strategy<Value = Option<ClientVersion>> {
    select(&ClientProfile::VERSIONS).prop_map(|client| Some(ClientVersion(client)))
}

fn producer() -> impl Strategy<Value = Producer> {
    let with = |acks, idempotent| Producer {
        acks: Some(Named(acks)),
        enable_idempotence: Some(idempotent),
        ..Producer::default()
    };
    let guarantees = select(vec![
        Producer::default(),
        with(Acks::None, false),
        with(Acks::Leader, false),
        with(Acks::All, false),
        Producer {
            retries: Some(1_000_000),
            ..with(Acks::All, true)
        },
        Producer {
            retries: Some(2),
            max_in_flight_requests_per_connection: Some(1),
            ..with(Acks::All, true)
        },
    ]);
    let tunings: [fn(&mut Producer); 4] = [
        |_| {},
        |producer| producer.request_timeout_ms = Some(Millis(2_000)),
        |producer| {
            (producer.buffer_memory, producer.max_block_ms) =
                (Some(Bytes(40_000)), Some(Millis(3_000)))
        },
        |producer| producer.linger_ms = Some(Millis(300)),
    ];
    let kinds = select(&[ArrivalKind::Constant, ArrivalKind::Poisson]);
    (
        client_version(),
        guarantees,
        select(tunings.to_vec()),
        kinds,
        select(&[1.0, 4.0, 20.0]),
    )
        .prop_map(|(client_version, mut producer, tune, kind, rate)| {
            tune(&mut producer);
            let arrivals = Arrivals {
                kind: Some(kind),
                rate: Some(Rate(rate)),
                ..Arrivals::default()
            };
            Producer {
                topic: Some("a".into()),
                client_version,
                arrivals: Some(arrivals),
                ..producer
            }
        })
}

fn settings() -> impl Strategy<Value = Settings> {
    let choices = vec![
        ("min.insync.replicas", "2"),
        ("unclean.leader.election.enable", "true"),
        ("replica.lag.time.max.ms", "3000"),
        ("num.replica.fetchers", "2"),
        ("replica.fetch.min.bytes", "3000"),
        ("replica.fetch.max.bytes", "20000"),
    ];
    subsequence(choices, 0..=4).prop_map(|chosen| Settings::from_properties(chosen).unwrap())
}

/// Each function adds one table to a scenario.
const OPTIONAL_TABLES: [fn(&mut ScenarioFile); 4] = [
    |file| {
        let service_time = Some(Delay(Distribution::Exponential {
            mean: SimDuration::from_millis(3),
        }));
        file.brokers.push(Broker {
            id: 1,
            num_io_threads: Some(2),
            service_time,
            ..Broker::default()
        });
    },
    |file| {
        let latency = Some(Delay(Distribution::LogNormal {
            median: SimDuration::from_millis(5),
            sigma: 1.0,
        }));
        file.links.insert(
            "follower".into(),
            Link {
                latency,
                ..Link::default()
            },
        );
    },
    |file| {
        let latency = Some(SimDuration::from_millis(20).into());
        file.links.insert(
            "producer".into(),
            Link {
                latency,
                bandwidth: Some(Bandwidth(100_000)),
                ..Link::default()
            },
        );
    },
    add_mirror,
];

fn add_mirror(file: &mut ScenarioFile) {
    file.mirrors.push(Mirror {
        name: "m".into(),
        source: "a".into(),
        target: "b".into(),
        poll_interval: Some(Duration::from_millis(500)),
        ..Mirror::default()
    });
}

prop_compose! {
    /// Draws the text of a scenario with four brokers. The first partition is on the brokers 1 to 3.
    fn scenario()(
        seed in any::<u32>(),
        profile in select(Profile::all().collect::<Vec<_>>()),
        settings in settings(),
        tables in subsequence(OPTIONAL_TABLES.to_vec(), 0..=3),
        more_partitions in prop::collection::vec(replicas(), 0..=2),
        producers in prop::collection::vec(producer(), 1..=3),
        consumers in prop::collection::vec(client_version(), 0..=2),
        faults in prop::collection::vec(fault(), 1..=10),
    ) -> String {
        let topic = |name: &str, replicas| Topic { name: name.into(), replicas, ..Topic::default() };
        let mut file = ScenarioFile {
            title: "random".into(),
            duration: Duration::from_millis(300_000),
            seed: Some(seed.into()),
            compare: vec![Named(profile)],
            broker_count: Some(4),
            settings: Some(settings),
            topics: vec![topic("a", [vec![vec![1, 2, 3]], more_partitions].concat()), topic("b", vec![vec![4, 3]])],
            ..ScenarioFile::default()
        };
        tables.iter().for_each(|add| add(&mut file));
        let mirror_faults = [FaultKind::MirrorRestart, FaultKind::MirrorCrash];
        if file.mirrors.is_empty() && faults.iter().any(|fault| mirror_faults.contains(&fault.kind)) {
            add_mirror(&mut file);
        }
        let share_faults = [FaultKind::ShareWriteFails, FaultKind::ShareWriteResponseLost, FaultKind::ShareWriteLate];
        if faults.iter().any(|fault| share_faults.contains(&fault.kind)) {
            let fetch_interval = Some(Duration::from_millis(500));
            let rules = profile.share.is_none().then_some(Named(Some(ShareRules::Draft2024)));
            file.share_groups.push(ShareGroup { name: "s".into(), topic: Some("a".into()), fetch_interval, rules, ..ShareGroup::default() });
        }
        for (id, producer) in producers.into_iter().enumerate() {
            file.producers.push(Producer { name: format!("p{id}"), ..producer });
        }
        for (id, client_version) in consumers.into_iter().enumerate() {
            file.consumers.push(Consumer { name: format!("c{id}"), topic: Some("a".into()), client_version, ..Consumer::default() });
        }
        let mut at = SimDuration::from_secs(5);
        for (id, fault) in faults.into_iter().enumerate() {
            at = (at + fault.at.0).min(SimDuration::from_secs(140));
            file.faults.push(Fault { name: format!("f{id}"), at: at.into(), ..fault });
        }
        file.to_toml()
    }
}

/// Fails if the scenario is refused, does not finish, or fails a self-check.
fn run(text: &str) -> Result<Findings, String> {
    let scenario = Scenario::parse(text, "random.toml").map_err(|errors| errors.to_string())?;
    let spec = scenario
        .cluster_spec(&scenario.variants()[0])
        .map_err(|errors| errors.to_string())?;
    let mut simulation =
        Simulation::new(&spec, scenario.seed()).map_err(|error| error.to_string())?;
    match simulation.run(&RunOptions::default(), &mut NoObserver, &mut |_| true) {
        Ok((RunEnd::Finished, summary)) => Ok(summary.history),
        Ok((end, _)) => Err(format!("{end:?}")),
        Err(failure) => Err(failure.to_string()),
    }
}

#[test]
fn every_fault_kind_is_drawn() {
    let values = FaultValues {
        broker: BrokerRef::Id(1),
        id: 1,
        length_ms: 1,
        extra_ms: 1,
        flag: true,
        replicas: vec![1],
    };
    let drawn = fault_choices(values)
        .into_iter()
        .map(|fault| serde_json::to_string(&fault.kind).unwrap());
    let schema = schema();
    let all = schema["$defs"]["FaultKind"]["oneOf"]
        .as_array()
        .unwrap()
        .iter();
    // A kind with an alias has its name first in `enum`.
    let all = all.map(|kind| kind.get("const").unwrap_or(&kind["enum"][0]).to_string());
    assert_eq!(drawn.collect::<BTreeSet<_>>(), all.collect());
}

proptest! {
    #[test]
    fn no_self_check_fails(text in scenario()) {
        let result = run(&text);
        prop_assert!(result.is_ok(), "{}\n{text}", result.unwrap_err());
    }
}

/// Prints how many runs violate each property, by cause. Writes the runs with a failure or an unknown cause to the folder in the message.
#[test]
#[ignore = "20,000 runs: .ci/full searches"]
fn no_self_check_fails_in_many_runs() {
    let folder = std::path::Path::new(env!("CARGO_TARGET_TMPDIR")).join("random-scenarios");
    std::fs::create_dir_all(&folder).unwrap();
    let (mut runner, strategy) = (TestRunner::deterministic(), scenario());
    let (mut tally, mut failed) = (BTreeMap::<String, Vec<u32>>::new(), 0);
    for number in 0..20_000 {
        let text = strategy.new_tree(&mut runner).unwrap().current();
        let result =
            std::panic::catch_unwind(|| run(&text)).unwrap_or_else(|_| Err("panic".to_owned()));
        let mut rows = BTreeSet::new();
        match &result {
            Ok(found) => rows.extend(
                found
                    .forbidden()
                    .map(|own| format!("{}: {}", own.property.name(), own.cause.name())),
            ),
            Err(error) => rows.extend([format!("FAILED {error}")]),
        }
        if rows.is_empty() {
            rows.insert("no guarantee is violated".to_owned());
        }
        rows.into_iter()
            .for_each(|row| tally.entry(row).or_default().push(number));
        failed += u32::from(result.is_err());
        if result
            .ok()
            .is_none_or(|found| found.forbidden().any(|own| own.cause == Cause::Unknown))
        {
            std::fs::write(folder.join(format!("{number}.toml")), text).unwrap();
        }
    }
    for (row, runs) in tally {
        println!(
            "{:6} {row}; first in {:?}",
            runs.len(),
            &runs[..runs.len().min(5)]
        );
    }
    assert_eq!(failed, 0, "see {}", folder.display());
}
