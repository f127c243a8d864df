//! Shared fixtures: small clusters, and runs that follow a script.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::sync::atomic::AtomicBool;

use isrlab_protocol::TimeMs;
use isrlab_protocol::properties::Property;
use isrlab_reports::document::{self, Document};
use isrlab_reports::figure;
use isrlab_reports::run_log::{Details, RunDetails, RunLog};
use isrlab_reports::table::{
    EventFiles, Identity, RunTables, write_checks, write_differences, write_effects, write_map,
};
use isrlab_runner::folder::{CommandKind, Folder, Manifest, Replace};
use isrlab_runner::{
    Cell, CheckKind, CheckTotal, Control, ExitCode, FinishedRun, Mode, Parts, Plan, PlanResults,
    RunTable, Sampling, Seeds,
};
use isrlab_scenarios::{ExpectationObserver, Scenario};
use isrlab_sim::engine::SimTime;
use isrlab_sim::event::{
    Cause, Change, Event, IsrAuthor, IsrCause, IsrChange, IsrChangeKind, IsrChangeReplica,
    NoObserver, Observer, PartitionIndex, ReplicaSample, Sample, Tee,
};
use isrlab_sim::history::{Findings, LatencyQuantiles, PartitionViolation};
use isrlab_sim::spec::ClusterSpec;
use isrlab_sim::summary::{Exercised, RunSummary};

/// A cluster of three brokers with one topic.
pub(crate) const DEMO: &str = r#"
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
pub(crate) fn plan(profiles: &[&str], seeds: u64) -> Plan {
    plan_of(DEMO, "demo", profiles, seeds)
}

pub(crate) fn plan_of(text: &str, name: &str, profiles: &[&str], seeds: u64) -> Plan {
    let scenario = Scenario::parse(text, name).unwrap();
    let overrides = [("replica.lag.time.max.ms".to_owned(), "10s".to_owned())];
    Plan {
        profiles: profiles.iter().map(|name| name.parse().unwrap()).collect(),
        seeds: Seeds {
            first: 1,
            count: seeds,
        },
        ..Plan::replay(scenario.with_overrides(&overrides).unwrap(), name)
    }
}

pub(crate) fn library(name: &str) -> Plan {
    Plan::replay(Scenario::from_library(name).unwrap(), name)
}

pub(crate) fn varied(plan: Plan, vary: &[&str]) -> Plan {
    Plan {
        mode: Mode::Sweep,
        axes: vary.iter().map(|axis| axis.parse().unwrap()).collect(),
        ..plan
    }
}

pub(crate) fn control(stop: &AtomicBool) -> Control<'_> {
    Control {
        stop,
        progress: &|_| {},
    }
}

/// The results of a plan, with its tables and figures in a folder.
pub(crate) struct WrittenReport {
    pub results: PlanResults,
    pub document: Document,
    pub figures: Vec<figure::Figure>,
    folder: tempfile::TempDir,
}

impl WrittenReport {
    pub(crate) fn exit_code(&self) -> ExitCode {
        self.results.outcome().exit_code()
    }

    pub(crate) fn checks(&self, kind: CheckKind) -> Vec<&CheckTotal> {
        self.results
            .checks
            .iter()
            .filter(|total| total.check.kind == kind)
            .collect()
    }

    pub(crate) fn read(&self, name: &str) -> String {
        std::fs::read_to_string(self.folder.path().join(name)).expect(name)
    }

    /// Returns the rows of a CSV file, and checks that its columns have different names.
    pub(crate) fn rows(&self, name: &str) -> Vec<BTreeMap<String, String>> {
        let mut reader = csv::Reader::from_path(self.folder.path().join(name)).unwrap();
        let rows: Vec<BTreeMap<_, _>> = reader.deserialize().map(Result::unwrap).collect();
        assert_eq!(rows[0].len(), reader.headers().unwrap().len(), "{name}");
        rows
    }
}

pub(crate) fn run(plan: &Plan) -> WrittenReport {
    let sampling = match plan.kind() {
        CommandKind::Replay => Sampling::Always,
        _ => Sampling::ForChecks,
    };
    run_by(plan, &|cell, seed, observer| {
        let run = isrlab_runner::run(cell, seed, sampling, observer, &mut |_| true);
        let mut run = run.unwrap().unwrap();
        if sampling == Sampling::Always {
            run.explain_longest_waits(cell, Control::default());
        }
        run
    })
}

/// Like [`run`], with a script in place of the simulator.
pub(crate) fn scripted(
    plan: &Plan,
    script: impl Fn(&ClusterSpec, u64, &mut dyn Observer) -> RunSummary + Sync,
) -> WrittenReport {
    run_by(plan, &|cell, seed, observer| {
        judged(cell, seed, script(&cell.spec, seed, observer))
    })
}

fn judged(cell: &Cell, seed: u64, summary: RunSummary) -> FinishedRun {
    let expectations = ExpectationObserver::new(&cell.scenario, &cell.spec.profile);
    FinishedRun::new(cell, seed, &expectations, summary)
}

fn run_by(
    plan: &Plan,
    run: &(dyn Fn(&Cell, u64, &mut dyn Observer) -> FinishedRun + Sync),
) -> WrittenReport {
    let (lab, stop) = (tempfile::tempdir().unwrap(), AtomicBool::new(false));
    let mut folder = Folder::claim(
        lab.path(),
        Manifest::of(plan, plan.command_line()),
        Replace::SameResults,
    )
    .unwrap();
    let (path, observed) = (folder.parts().unwrap(), Mutex::new(Vec::new()));
    let is_replay = plan.kind() == CommandKind::Replay;
    let identity = if is_replay {
        Identity::by_profile(plan)
    } else {
        Identity::by_cell(plan)
    };
    let events = is_replay.then_some(EventFiles {
        identity,
        parts: &path,
    });
    let parts = Parts::open(plan, &path, control(&stop)).unwrap();
    let ran = parts.run(&|cell, seed, _| {
        let Some(events) = &events else {
            return Ok(Some(run(cell, seed, &mut NoObserver).record));
        };
        let mut log = RunLog::new(cell.layout.clone())
            .with_writes()
            .with_samples(cell.spec.duration, plan.profiles.len());
        let details = events.write(cell, seed, |rows, _| {
            let run = run(cell, seed, &mut Tee::new(&mut log, rows));
            Ok(Some(RunDetails::new(cell, run, log)))
        })?;
        let record = details.as_ref().unwrap().record.clone();
        observed.lock().unwrap().extend(details);
        Ok(Some(record))
    });
    ran.unwrap();
    let mut tables = RunTables::create(&mut folder, identity, events.as_ref()).unwrap();
    let records = parts
        .records()
        .map(|record| record.and_then(|record| tables.add(&record).map(|()| record)));
    let results = if is_replay {
        PlanResults::of(plan, records).unwrap()
    } else {
        let mut results = PlanResults::of(plan, records).unwrap();
        write_differences(&mut folder, &parts, &mut results).unwrap();
        results.rank_keys(&parts).unwrap();
        results
    };
    tables.commit().unwrap();
    write_checks(&mut folder, identity, &results).unwrap();
    write_map(&mut folder, &results).unwrap();
    write_effects(&mut folder, &results).unwrap();
    let mut observed = observed.into_inner().unwrap();
    observed.retain(|run| run.record.seed == results.worst_cell().unwrap().worst_seed);
    observed.sort_by_key(|run| run.record.cell);
    let details = Details { runs: observed };
    let figures = figure::figures(&results, &details);
    for (name, svg) in figures.iter().map(figure::Figure::svg_file) {
        std::fs::write(folder.file(&name), svg).unwrap();
    }
    WrittenReport {
        document: if is_replay {
            document::replay(&results, &details, &figures, None)
        } else {
            document::sweep(&results, &Details::default(), &figures, None)
        },
        figures,
        results,
        folder: lab,
    }
}

/// Ignores line breaks, the padding of tables, and case.
#[track_caller]
pub(crate) fn assert_has(text: &str, parts: &[&str]) {
    let words = text
        .split_whitespace()
        .collect::<Vec<_>>()
        .join(" ")
        .to_lowercase();
    let missing: Vec<_> = parts
        .iter()
        .filter(|part| !words.contains(&part.to_lowercase()))
        .collect();
    assert!(missing.is_empty(), "no {missing:?} in\n{text}");
}

/// Broker 2 leaves the ISR of the partition, or joins it.
pub(crate) fn change(kind: IsrChangeKind) -> Event<'static> {
    let (all, without) = (|| vec![1, 2, 3], || vec![1, 3]);
    let is_shrink = kind == IsrChangeKind::Shrink;
    Event::Change(Change::Isr(IsrChange {
        partition: PartitionIndex(0),
        kind,
        replicas: vec![IsrChangeReplica {
            broker: 2,
            cause: if is_shrink {
                IsrCause::LagTime
            } else {
                IsrCause::Fetch
            },
            known_leo: is_shrink.then_some(1_998),
            since_caught_up_ms: is_shrink.then_some(TimeMs(20_000)),
        }],
        old_isr: if is_shrink { all() } else { without() }.into(),
        new_isr: if is_shrink { without() } else { all() }.into(),
        leader: 1,
        leo: 2_000,
        high_watermark: 1_999,
        by: IsrAuthor::Leader,
    }))
}

/// A sample in which broker 2 is behind and broker 3 has never fetched.
pub(crate) fn sample(at: SimTime, observer: &mut (impl Observer + ?Sized)) {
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
    observer.event(
        at,
        &Event::Sample(Sample {
            partition: PartitionIndex(0),
            leader: 1,
            is_led: true,
            leo: 2_000,
            high_watermark: 1_999,
            isr_size: 2,
            replicas: &[
                replica(1, 2_000, 2_000, Some(TimeMs(0)), true),
                replica(2, 1_999, 1_998, Some(TimeMs(20_000)), false),
                replica(3, 0, -1, None, true),
            ],
        }),
    );
}

/// A run of few events, the same for every seed.
pub(crate) fn short_run(observer: &mut (impl Observer + ?Sized)) -> RunSummary {
    sample(SimTime::ZERO, observer);
    observer.event(
        SimTime::from_nanos(20_000_000_001),
        &change(IsrChangeKind::Shrink),
    );
    sample(SimTime::from_millis(20_015), observer);
    observer.event(SimTime::from_millis(20_030), &change(IsrChangeKind::Expand));
    summary()
}

/// A run that violates a property at 1.5 s.
pub(crate) fn violating(property: Property) -> RunSummary {
    let (mut summary, at) = (summary(), SimTime::from_millis(1_500));
    summary.history.violations.push(PartitionViolation {
        broker: None,
        property,
        cause: Cause::Unknown,
        allowed_by: None,
        at,
        partition: PartitionIndex(0),
        records: 0,
    });
    summary
}

/// The summary of [`short_run`].
pub(crate) fn summary() -> RunSummary {
    let latency = LatencyQuantiles {
        count: 2,
        mean_ns: 1_617_284,
        p50_ns: 1_234_567,
        p99_ns: 2_000_000,
        p999_ns: 2_000_000,
        max_ns: 2_000_000,
    };
    let mut health = Findings::default().health;
    health.under_replicated.sum_ns = 29_999_999;
    RunSummary {
        duration_ns: 30_000_000_000,
        events: 9_000,
        isr_shrinks: 1,
        isr_expands: 1,
        flaps: 1,
        first_shrink: Some(SimTime::from_nanos(20_000_000_001)),
        last_isr_change: Some(SimTime::from_millis(20_030)),
        lag_messages_max: 2_000,
        requests: 2,
        requests_acked: 2,
        records_appended: 2_000,
        bytes_appended: 200_000,
        records_acked: 2_000,
        fetches: 5_000,
        history: Findings {
            producers: vec![isrlab_sim::history::ProducerFindings {
                records: isrlab_sim::history::RecordCounts {
                    offered: 2,
                    ..Default::default()
                },
                acknowledged: 2,
                ..Default::default()
            }],
            health,
            latency,
            ..Findings::default()
        },
        exercised: Exercised {
            idle_faults: Default::default(),
            has_throttle: false,
            has_reassigned: false,
            has_cancelled_reassignment: false,
            faults: vec![("broker 3 paused".to_owned(), 0)],
            isr_checks: 3,
            join_attempts: 1,
        },
        ..RunSummary::default()
    }
}
