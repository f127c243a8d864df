//! Each metric means what its sentence in the reference says: a second computation from the events agrees with it.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use isrlab_protocol::{Acks, Profile};
use isrlab_scenarios::file::*;
use isrlab_scenarios::{Scenario, library};
use isrlab_sim::spec::ClusterSpec;
use isrlab_sim::summary::{METRICS, MetricId, RunSummary};
use isrlab_sim::{RunOptions, Simulation};
use proptest::prelude::*;
use proptest::sample::{Index, select};
use proptest::strategy::ValueTree;
use proptest::test_runner::{TestRunner, contextualize_config};
use rayon::prelude::*;

use crate::common::*;
use crate::naive::{Comparison, Naive, sample_every_check};

/// The metrics that have no second computation. None is a wait, an outage, a gap, a lag, a backlog or a recovery.
const NOT_RECOMPUTED: &[&str] = &[
    "records_diverged",
    "requests",
    "requests_failed",
    "request_retries",
    "too_large_errors",
    "replicated_bytes_per_s_max",
    "throttled_max_ms",
    "fetches",
    "timestamp_batches_rejected",
    "timestamp_records_accepted",
    "timestamp_records_overwritten",
    "timestamp_records_rejected",
    "timestamp_records_deleted_early",
    "timestamp_records_kept_late",
    "timestamp_records_back",
    "timestamp_back_ms_max",
    "timestamp_ahead_ms_max",
    "timestamp_behind_ms_max",
    "log_append_time_back_in_epoch",
    "log_append_time_back_across_epochs",
    "network_full_ms_max",
    "disk_full_ms_max",
    "socket_buffer_full_ms_max",
    "utilisation_percent_max",
    "share_records_acknowledged",
    "share_writes",
    "share_writes_failed",
    "share_records_unprocessed",
    "events",
];

/// The metrics for which these runs test only an upper bound. No event shows how long the poll of a share group takes,
/// or a report between two checks. And no mirror here leaves a partition unread.
const ONLY_UPPER_BOUND: &[&str] = &[
    "reported_lag_min",
    "share_backlog_growth_per_s",
    "share_backlog_gone_ms",
    "share_groups_behind",
    "lag_records_unread",
];

/// A failure shows this many of the largest errors of each metric.
const SHOWN: usize = 3;

/// Runs a cluster. Returns its summary, and how that compares with the second computation.
fn compare(mut spec: ClusterSpec, seed: u64) -> (RunSummary, Comparison) {
    sample_every_check(&mut spec);
    let mut naive = Naive::new(&spec);
    let mut simulation = Simulation::new(&spec, seed).unwrap();
    let (_, summary) = simulation
        .run(&RunOptions::default(), &mut naive, &mut |_| true)
        .unwrap();
    let comparison = naive.compare(&summary);
    (summary, comparison)
}

/// Asserts that the two computations agree on a case. Returns its summary.
pub(crate) fn assert_agreement(case: &Case) -> RunSummary {
    let (summary, Comparison { differences, .. }) = compare(case.spec(), case.0.seed());
    assert!(differences.is_empty(), "{differences:#?}{case:?}");
    summary
}

/// Asserts that the two computations agree on each scenario, under each of its profiles. Returns the metrics that
/// were above 0 in any run.
///
/// A failure names the largest error of each metric, and saves its scenario.
fn assert_all_agree(scenarios: &[(String, Scenario)]) -> BTreeSet<MetricId> {
    let runs = scenarios.par_iter().flat_map_iter(|named @ (_, scenario)| {
        scenario.profiles().iter().map(move |profile| {
            let spec = scenario.cluster_spec(profile).unwrap();
            (named, profile, compare(spec, scenario.seed()).1)
        })
    });

    let mut all_positive = BTreeSet::new();
    let mut by_metric = BTreeMap::<_, Vec<_>>::new();
    let runs: Vec<_> = runs.collect();
    let partly_compared = runs.iter().filter(|(.., run)| run.omits_readers).count();
    println!("{partly_compared} of {} runs omit the readers", runs.len());
    assert!(partly_compared <= 1 + runs.len() / 20);
    for (named, profile, run) in runs {
        all_positive.extend(run.positive);
        for difference in run.differences {
            by_metric
                .entry(difference.metric)
                .or_default()
                .push((difference, named, profile));
        }
    }

    for differences in by_metric.values_mut() {
        differences.sort_by(|one, other| other.0.error.total_cmp(&one.0.error));
        let failing: BTreeSet<_> = differences.iter().map(|(_, (name, _), _)| name).collect();
        println!("{} scenarios differ:", failing.len());
        for (difference, (name, scenario), profile) in differences.iter().take(SHOWN) {
            let path = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("{name}.toml"));
            std::fs::write(&path, scenario.source_text()).unwrap();
            println!(
                "    {}, under {}: {}",
                path.display(),
                profile.name(),
                difference.text
            );
        }
    }
    assert_eq!(Vec::from_iter(by_metric.keys()), [&MetricId::Events; 0]);
    all_positive
}

/// Gives the producers other batches, idempotence, little memory, short timeouts or no retries.
fn vary_producer(
    producer: &mut Producer,
    [batches, is_idempotent, is_small, retries, gives_up]: [bool; 5],
) {
    let is_idempotent = is_idempotent && producer.settings.get("acks") == Some(Acks::All);
    let retries = if retries || is_idempotent {
        1_000_000
    } else {
        0
    };
    producer.settings.set("enable.idempotence", is_idempotent);
    producer.settings.set("retries", retries);
    producer.settings.set("batch.size", 300);
    producer.record_bytes = None;

    producer
        .partition
        .take_if(|partitioner| !batches && *partitioner == Partitioner::Sticky);
    (producer.records, producer.records_per_request) = match batches {
        true => (Some(4), None),
        false => (None, Some(2)),
    };
    if is_small {
        producer.settings.set("buffer.memory", 600);
        producer.settings.set("max.block.ms", "2500ms");
    }
    if gives_up {
        give_up_early(producer, 1_500);
    }
}

/// A consumer that can be old, late or slow, and begin at either end of the log.
fn consumer() -> impl Strategy<Value = Consumer> {
    let start = select(&[None, None, Some(4_000), Some(15_000)]);
    let rate = select(&[None, None, Some(50.0), Some(7.0)]);
    let choices = (
        select(&["0.9", "2.3", "4.0"]),
        start,
        rate,
        select(&["earliest", "latest"]),
    );
    choices.prop_map(|(version, start, rate, reset)| Consumer {
        client_version: ClientVersion::parse(version),
        start: start.map(Duration::from_millis),
        rate: rate.map(Rate::Events),
        settings: Settings::default().with("auto.offset.reset", reset),
        ..Consumer::default()
    })
}

/// The fuzzer's clusters, with a second topic, its producer and further consumers. Some lose a client, and some keep a
/// leader that only consumers reach.
fn clusters() -> impl Strategy<Value = Case> {
    let base = unsafe_base(FaultKind::all());
    let newest: Profile = base.profiles()[0].clone();
    let choices = (
        prop::collection::vec(prop::option::of(any::<[bool; 5]>()), 2),
        [consumer(), consumer()],
        prop::option::weighted(0.3, any::<Index>()),
        prop::bool::weighted(0.2),
    );
    let cases = cases(base, prop_oneof![profiles(), Just(newest)]);
    (cases, choices).prop_map(|(case, (producers, consumers, isolated, has_zombie))| {
        case.edit(|file| {
            for (producer, flags) in file.producers.iter_mut().zip(producers) {
                flags.inspect(|&flags| vary_producer(producer, flags));
            }
            add_topic(file, "second", vec![2, 1]);
            add_producer(file, "second");
            for (consumer, topic) in consumers.into_iter().zip(["a", "second"]) {
                file.consumers.push(Consumer {
                    name: format!("of-{topic}"),
                    topic: Some(topic.into()),
                    ..consumer
                });
            }

            if let Some(client) = isolated {
                isolate(file, client);
            }
            if has_zombie {
                let others = (2..=file.broker_count.unwrap()).map(Node::Broker);
                let producers = file
                    .producers
                    .iter()
                    .map(|producer| Node::Client(producer.name.clone()));
                file.faults.push(Fault {
                    name: "zombie".into(),
                    from: vec![Node::Broker(1)],
                    to: others.chain([Node::Controller]).chain(producers).collect(),
                    at: Duration::from_millis(1_000),
                    length: Some(Duration::from_millis(25_000)),
                    ..isolation("")
                });
            }
        })
    })
}

pub(crate) fn fuzzed(runs: u32) -> Vec<(String, Scenario)> {
    let mut runner = TestRunner::new(contextualize_config(config(runs)));
    let clusters = clusters();
    let cases = (0..runner.config().cases).map(|number| {
        let case = clusters.new_tree(&mut runner).unwrap().current();
        (format!("metrics-{number}"), case.0)
    });
    cases.collect()
}

pub(crate) fn built_in() -> Vec<(String, Scenario)> {
    let names = library().iter().map(|entry| entry.name);
    names
        .map(|name| (name.to_owned(), Scenario::from_library(name).unwrap()))
        .collect()
}

#[test]
fn the_events_of_a_few_runs_give_the_same_metrics() {
    let mut scenarios = built_in();
    scenarios.retain(|(name, _)| ["follower-pause", "kafka-12751"].contains(&name.as_str()));
    assert_eq!(scenarios.len(), 2);
    scenarios.extend(fuzzed(12));
    let positive = assert_all_agree(&scenarios);
    use MetricId::*;
    for id in [
        UnavailableMsMax,
        RecordsFailed,
        ConsumerGapMsMax,
        ConsumerBehindMsMax,
        RecoveryMs,
    ] {
        assert!(positive.contains(&id), "{id:?} was never above 0");
    }
}

#[test]
#[ignore = "5,000 runs and the library: .ci/full searches"]
fn the_events_of_the_library_and_of_many_runs_give_the_same_metrics() {
    let mut scenarios = built_in();
    // These have troubles that the fuzzer does not cause.
    for (name, text) in [
        (
            "never-returns",
            include_str!("../../../cli/tests/results/never-returns.toml"),
        ),
        (
            "mirror-tasks",
            include_str!("../../../scenarios/tests/cases/lag/mirror-tasks.toml"),
        ),
        (
            "mirror-silent",
            include_str!("../../../scenarios/tests/cases/lag/mirror-silent.toml"),
        ),
    ] {
        scenarios.push((name.to_owned(), Scenario::parse(text, name).unwrap()));
    }
    scenarios.extend(fuzzed(5_000));
    let positive = assert_all_agree(&scenarios);

    // Agreement on a metric that is always 0 would mean nothing.
    let others = METRICS.iter().filter(|metric| {
        !positive.contains(&metric.id) && !ONLY_UPPER_BOUND.contains(&metric.name)
    });
    assert_eq!(
        Vec::from_iter(others.map(|metric| metric.name)),
        NOT_RECOMPUTED
    );
}
