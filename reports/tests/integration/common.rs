//! Shared fixtures: small clusters, and a simulator that follows a script.

use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;

use isrlab_reports::Report;
use isrlab_runner::folder::Seeds;
use isrlab_runner::{Control, Plan, RunError, RunStop, Simulator};
use isrlab_scenarios::Scenario;
use isrlab_sim::cluster::{
    ClusterSpec, Exercised, IsrAuthor, IsrCause, IsrChange, IsrChangeKind, IsrChangeReplica,
    Observer, ReplicaSample, RunSummary, Sample,
};
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::history::{Cause, Findings, LatencyQuantiles, Violation};
use isrlab_sim::properties::Property;
use isrlab_sim::protocol::{Acks, ReplicaSet};

/// A cluster of three brokers with one topic.
pub const DEMO: &str = r#"
title = "three brokers"
duration = "30s"
brokers = 3

[[topic]]
name = "orders"
replicas = [1, 2, 3]

[[producer]]
name = "producer"
topic = "orders"
arrivals = { kind = "poisson", mean = "10ms" }

[link.follower]
latency = "5ms"

[link.producer]
latency = "5ms"
"#;

/// A replay of [`DEMO`] under these profiles.
pub fn plan(profiles: &[&str], seeds: u64, threads: usize, out: Option<PathBuf>) -> Plan {
    plan_of(DEMO, "demo", profiles, seeds, threads, out)
}

pub fn plan_of(
    text: &str,
    name: &str,
    profiles: &[&str],
    seeds: u64,
    threads: usize,
    out: Option<PathBuf>,
) -> Plan {
    let scenario = Scenario::parse(text, name).unwrap();
    let overrides = [("replica.lag.time.max.ms".to_owned(), "10s".to_owned())];
    Plan {
        profiles: profiles
            .iter()
            .map(|profile| profile.parse().unwrap())
            .collect(),
        seeds: Seeds {
            first: 1,
            count: seeds,
        },
        threads,
        out,
        ..Plan::replay(scenario.with_overrides(&overrides).unwrap(), name)
    }
}

/// Runs a replay without an interrupt.
pub fn run(plan: &Plan, simulator: &dyn Simulator) -> Result<Report, RunError> {
    isrlab_reports::output::replay(plan, simulator, control(&AtomicBool::new(false)))
}

pub fn control(stop: &AtomicBool) -> Control<'_> {
    Control {
        stop,
        progress: &|_| {},
    }
}

pub fn sweeps<'a>(
    simulator: &'a dyn Simulator,
    stop: &'a AtomicBool,
) -> isrlab_runner::SweepRunner<'a> {
    isrlab_runner::SweepRunner {
        simulator,
        reporter: &isrlab_reports::output::SweepFiles,
        control: control(stop),
    }
}

/// A simulator that follows a script.
pub struct Script<F>(F);

pub fn script<F>(run: F) -> Script<F>
where
    F: Fn(&ClusterSpec, u64, &mut dyn Observer, &mut dyn FnMut(SimTime) -> bool) -> RunStop + Sync,
{
    Script(run)
}

impl<F> Simulator for Script<F>
where
    F: Fn(&ClusterSpec, u64, &mut dyn Observer, &mut dyn FnMut(SimTime) -> bool) -> RunStop + Sync,
{
    fn run(
        &self,
        spec: &ClusterSpec,
        seed: u64,
        _: Option<SimDuration>,
        observer: &mut dyn isrlab_sim::cluster::Observer,
        keep_going: &mut dyn FnMut(SimTime) -> bool,
    ) -> RunStop {
        (self.0)(spec, seed, observer, keep_going)
    }
}

/// Broker 2 leaves the ISR of the partition, or joins it.
pub fn change(at: SimTime, kind: IsrChangeKind) -> IsrChange {
    let (all, without) = (ReplicaSet::first(3), ReplicaSet::from_bits(0b101));
    let is_shrink = kind == IsrChangeKind::Shrink;
    IsrChange {
        at,
        partition: 0,
        kind,
        replicas: vec![IsrChangeReplica {
            slot: 1,
            broker: 2,
            cause: if is_shrink {
                IsrCause::LagTime
            } else {
                IsrCause::Fetch
            },
            known_leo: if is_shrink { 1_998 } else { -1 },
            since_caught_up_ms: is_shrink.then_some(20_000),
        }],
        old_isr: if is_shrink { all } else { without },
        new_isr: if is_shrink { without } else { all },
        leo: 2_000,
        high_watermark: 1_999,
        by: IsrAuthor::Leader,
    }
}

/// A sample in which broker 2 is behind and broker 3 has never fetched.
pub fn sample(at: SimTime, observer: &mut (impl Observer + ?Sized)) {
    let replica = |broker, leo, known_leo, lag_ms, in_isr| ReplicaSample {
        high_watermark: 0,
        diverged: None,
        broker,
        leo,
        known_leo,
        lag_messages: 2_000 - leo,
        lag_ms,
        in_isr,
        is_assigned: true,
        is_adding: false,
        is_removing: false,
    };
    observer.sampled(&Sample {
        at,
        partition: 0,
        leader: 1,
        leo: 2_000,
        high_watermark: 1_999,
        isr_size: 2,
        replicas: &[
            replica(1, 2_000, 2_000, Some(0), true),
            replica(2, 1_999, 1_998, Some(20_000), false),
            replica(3, 0, -1, None, true),
        ],
    });
}

/// A run of few events, the same for every seed.
pub fn short_run(observer: &mut (impl Observer + ?Sized)) -> RunSummary {
    sample(SimTime::ZERO, observer);
    observer.isr_changed(&change(
        SimTime::from_nanos(20_000_000_001),
        IsrChangeKind::Shrink,
    ));
    sample(SimTime::from_millis(20_015), observer);
    observer.isr_changed(&change(SimTime::from_millis(20_030), IsrChangeKind::Expand));
    summary()
}

/// A run that violates a property at 1.5 s.
pub fn violating(property: Property) -> RunStop {
    let (mut summary, at) = (summary(), SimTime::from_millis(1_500));
    summary.history.violations.push(Violation {
        property,
        cause: Cause::Unknown,
        allowed_by: None,
        at,
        partition: 0,
        records: 0,
    });
    RunStop::Finished(summary)
}

/// The summary of [`short_run`].
pub fn summary() -> RunSummary {
    let latency = LatencyQuantiles {
        count: 2,
        min_ns: 1_234_567,
        mean_ns: 1_617_284,
        p50_ns: 1_234_567,
        p90_ns: 2_000_000,
        p99_ns: 2_000_000,
        p999_ns: 2_000_000,
        max_ns: 2_000_000,
    };
    RunSummary {
        duration_ns: 30_000_000_000,
        events: 9_000,
        isr_shrinks: 1,
        isr_expands: 1,
        flaps: 1,
        first_shrink: Some(SimTime::from_nanos(20_000_000_001)),
        last_isr_change: Some(SimTime::from_millis(20_030)),
        under_replicated_ns: 29_999_999,
        max_lag_messages: 2_000,
        requests: 2,
        requests_acked: 2,
        records_appended: 2_000,
        bytes_appended: 200_000,
        records_acked: 2_000,
        fetches: 5_000,
        fetches_delayed: 10,
        history: Findings {
            latency,
            latency_by_acks: vec![(Acks::Leader, latency)],
            ..Findings::default()
        },
        exercised: Exercised {
            events: vec![("fetch", 5_000), ("produce", 4_000)],
            faults: vec![("broker 3 paused".to_owned(), 0)],
            isr_checks: 3,
            join_attempts: 1,
            invariant_checks: 9_000,
            hw_within_isr_premise: 8_000,
            acks_all_acknowledged: 1,
        },
        ..RunSummary::default()
    }
}

/// The rows of a CSV file, the header first.
pub fn read_csv(path: &Path) -> Vec<Vec<String>> {
    let mut reader = csv::ReaderBuilder::new()
        .has_headers(false)
        .from_path(path)
        .unwrap();
    reader
        .records()
        .map(|row| row.unwrap().iter().map(str::to_owned).collect())
        .collect()
}

/// The names and bytes of all files in a folder, in order.
pub fn contents(folder: &Path) -> Vec<(String, Vec<u8>)> {
    let mut files: Vec<_> = std::fs::read_dir(folder)
        .unwrap()
        .map(|entry| entry.unwrap())
        .map(|entry| {
            (
                entry.file_name().into_string().unwrap(),
                std::fs::read(entry.path()).unwrap(),
            )
        })
        .collect();
    files.sort();
    files
}
