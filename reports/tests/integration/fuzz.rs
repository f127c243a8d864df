//! Searches with random scenarios. `cli/tests/integration/fuzz.rs` tests the command.

use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use isrlab_reports::fuzz_report::{Severity, Target};
use isrlab_reports::{FuzzReport, document};
use isrlab_runner::folder::{FolderKind, Seeds};
use isrlab_runner::shards::{Sharded, Worker, Workers};
use isrlab_runner::{ClusterSimulator, ExitCode, Plan, RunStop, Simulator};
use isrlab_scenarios::Scenario;
use isrlab_sim::cluster::{AbstractState, Observer};
use isrlab_sim::engine::SimTime;
use isrlab_sim::properties::Property;

use crate::common::{contents, script, summary, sweeps, violating};

const TEXT: &str = r#"title = "small"
duration = "20s"
brokers = 3
compare = ["kafka-3.9", "kafka-4.4"]

[[topic]]
name = "orders"
replicas = [1, 2, 3]

[[producer]]
name = "p"
rate = "1/s"

[fuzz]
kinds = ["crash", "pause"]
"faults.max" = 4
"#;

/// Two whole batches and a part of a third.
const SEEDS: u64 = 270;

static NO_STOP: AtomicBool = AtomicBool::new(false);

fn plan(out: &Path, seeds: u64, threads: usize) -> Plan {
    Plan {
        kind: FolderKind::Fuzz,
        seeds: Seeds {
            first: 5,
            count: seeds,
        },
        threads,
        out: Some(out.to_owned()),
        ..Plan::replay(Scenario::parse(TEXT, "small.toml").unwrap(), "small.toml")
    }
}

/// A quick simulator whose states and violations depend on the times of the faults. So they change
/// if a run sees another corpus. It calls `before` in each run.
fn fake(before: impl Fn() + Sync) -> impl Simulator {
    script(move |spec, _, observer: &mut dyn Observer, _| {
        before();
        let last = spec.faults.last().map_or(SimTime::ZERO, |fault| fault.at);
        let state = last.as_millis() as u32 % 500;
        observer.states_changed(last, 0, &[AbstractState(state)]);
        match state % 3 {
            0 => violating(Property::AcknowledgedIsKept),
            _ => RunStop::Finished(summary()),
        }
    })
}

fn search(plan: &Plan, simulator: &dyn Simulator) -> FuzzReport {
    let result = sweeps(simulator, &NO_STOP).start(plan).unwrap();
    FuzzReport::read(&result.folder).unwrap()
}

#[test]
fn threads_interrupts_and_workers_do_not_change_the_files() {
    let lab = tempfile::tempdir().unwrap();
    let folder = |name: &str| lab.path().join(name);
    let simulator = &fake(|| {});
    let report = search(&plan(&folder("one"), SEEDS, 1), simulator);
    assert_eq!(report.results.runs, 2 * SEEDS);
    assert_eq!(report.exit_code(), ExitCode::Violated);
    let wanted = contents(&folder("one"));

    let mut uniform = plan(&folder("uniform"), SEEDS, 3);
    uniform.fuzz.uniform = true;
    assert_ne!(
        search(&uniform, simulator).results.found,
        report.results.found
    );

    let (runs, stop) = (AtomicUsize::new(0), AtomicBool::new(false));
    let counting = &fake(|| {
        stop.fetch_or(
            runs.fetch_add(1, Ordering::Relaxed) == 200,
            Ordering::Relaxed,
        );
    });
    sweeps(counting, &stop)
        .start(&plan(&folder("three"), SEEDS, 3))
        .unwrap();
    let interrupted = FuzzReport::read(&folder("three")).unwrap();
    assert_eq!(interrupted.exit_code(), ExitCode::Violated);
    assert!(
        document::fuzz(&interrupted)
            .text()
            .contains("isrlab fuzz --resume")
    );
    sweeps(counting, &NO_STOP)
        .resume(&folder("three"), 3)
        .unwrap();
    assert_eq!(runs.load(Ordering::Relaxed) as u64, 2 * SEEDS);
    assert!(contents(&folder("three")) == wanted);

    let sharded = Sharded::start(
        sweeps(simulator, &NO_STOP),
        plan(&folder("shards"), SEEDS, 1),
    )
    .unwrap();
    let workers = Workers {
        count: 2,
        short_shards: true,
    };
    // The first worker dies in the second batch of the second profile.
    runs.store(0, Ordering::Relaxed);
    let dying = &fake(|| {
        stop.store(
            runs.fetch_add(1, Ordering::Relaxed) >= 420,
            Ordering::Relaxed,
        );
    });
    stop.store(false, Ordering::Relaxed);
    for (simulator, stop, shards) in [
        (dying as &dyn Simulator, &stop, 2),
        (simulator, &NO_STOP, 1),
    ] {
        let round = sharded.next_round(workers).unwrap().unwrap();
        assert_eq!(round.shards, shards);
        let worker = Worker {
            simulator,
            stop,
            after_run: &|| {},
        };
        worker.work(&round.folder).unwrap();
    }
    sharded.merge().unwrap();
    assert!(contents(&folder("shards")) == wanted);
}

#[test]
fn a_budget_gives_the_files_of_a_number_of_seeds() {
    let lab = tempfile::tempdir().unwrap();
    let (timed, counted) = (lab.path().join("timed"), lab.path().join("counted"));
    let mut with_budget = plan(&timed, 1, 3);
    with_budget.set_budget(500);
    let report = search(&with_budget, &fake(|| {}));
    assert!(report.manifest.is_finished());
    search(
        &plan(&counted, report.manifest.seeds.count, 1),
        &fake(|| {}),
    );
    assert!(contents(&timed) == contents(&counted));
}

#[test]
fn a_search_that_never_tested_recovery_has_a_gap() {
    let lab = tempfile::tempdir().unwrap();
    let mut report = search(&plan(lab.path(), 5, 2), &ClusterSimulator);
    assert!(!report.has_gaps());
    let coverage = report.results.coverage.iter_mut();
    for row in coverage.filter(|row| row.name == Property::Recovers.name()) {
        row.count = 0;
    }
    assert!(report.has_gaps());
}

#[test]
fn slow_starts_leave_time_to_test_recovery() {
    let lab = tempfile::tempdir().unwrap();
    let brokers = "broker = [{ id = 1, startup.time = \"90s\" }, { id = 2, recovery.time = \"90s\" }, { id = 3 }]";
    let text = TEXT.replace("brokers = 3", brokers);
    let plan = Plan {
        scenario: Scenario::parse(&text, "small.toml").unwrap(),
        ..plan(lab.path(), 10, 2)
    };
    let results = search(&plan, &ClusterSimulator).results;
    let tested = results.count(Target::Property, Property::Recovers.name());
    assert!(2 * tested > results.runs, "{tested}");
}

#[test]
fn a_panic_and_an_overload_do_not_end_the_search() {
    let lab = tempfile::tempdir().unwrap();
    let simulator = script(|spec, seed, observer, keep_going| match seed {
        6 | 8 => panic!("an index is out of range"),
        7 => RunStop::Refused("too many messages".to_owned()),
        _ => ClusterSimulator.run(spec, seed, None, observer, keep_going),
    });
    let report = search(&plan(lab.path(), 5, 2), &simulator);
    assert_eq!(
        (report.results.runs, report.exit_code()),
        (10, ExitCode::Bug)
    );
    let found = report.results.found.iter();
    let found = Vec::from_iter(found.map(|it| (it.severity, it.runs(), it.first_seed())));
    assert_eq!(found, [(Severity::Bug, 4, 6), (Severity::NotTested, 2, 7)]);
    let text = document::fuzz(&report).text();
    for part in [
        "bug in isrlab",
        "an index is out of range",
        "too many messages",
    ] {
        assert!(text.contains(part), "{text}");
    }
    let place = &report.results.found[0].finding.cause;
    assert!(place.starts_with("tests/integration/fuzz.rs:"), "{place}");
    let saved = Scenario::from_path(lab.path().join("panic.found.toml")).unwrap();
    assert_eq!(saved.seed(), 6);
}
