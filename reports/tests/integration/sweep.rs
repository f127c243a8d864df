//! Sweeps: the order of the grid, resuming, shards, what is kept of failing runs, statistics.

mod shards;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use isrlab_reports::SweepReport;
use isrlab_reports::ci::Outcome;
use isrlab_reports::output::SweepFiles;
use isrlab_reports::table::sweep_reference;
use isrlab_runner::folder::{Folder, FolderKind, Replace, Seeds};
use isrlab_runner::{
    ClusterSimulator, ExitCode, Plan, RunError, RunStop, Simulator, default_plots,
};
use isrlab_scenarios::Scenario;
use isrlab_sim::cluster::ClusterSpec;
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::properties::Property;

use crate::common::{contents, read_csv, script, summary, sweeps, violating};

const TEXT: &str = r#"
title = "t"
duration = "300ms"
compare = ["pre-4485", "post-4485"]
brokers = 2

[[topic]]
name = "t"
replicas = [1, 2]

[[producer]]
name = "p"
topic = "t"
arrivals = { kind = "poisson", mean = "10ms" }

[link.follower]
latency = { kind = "log-normal", median = "5ms", sigma = 0.5 }

[[expect]]
that = "something is appended"
cells = "every"
metric = "records_appended"
"at.least" = 1

[[expect]]
that = "half of the runs have thirty records"
cells = "every"
share = 0.2
metric = "records_appended"
"at.least" = 30
"#;

fn plan(out: PathBuf, vary: &[&str], seeds: u64) -> Plan {
    of_text(TEXT, out, vary, seeds)
}

fn of_text(text: &str, out: PathBuf, vary: &[&str], seeds: u64) -> Plan {
    Plan {
        kind: FolderKind::Sweep,
        axes: vary.iter().map(|given| given.parse().unwrap()).collect(),
        seeds: Seeds {
            first: 5,
            count: seeds,
        },
        out: Some(out),
        plots: default_plots(),
        ..Plan::replay(Scenario::parse(text, "t.toml").unwrap(), "t.toml")
    }
}

fn merge(folders: &[PathBuf], out: &Path) -> Result<SweepReport, RunError> {
    isrlab_runner::merge(folders, out, &SweepFiles)?.try_into()
}

fn text_of(report: &SweepReport) -> String {
    isrlab_reports::document::sweep(report).text()
}

fn out(plan: &Plan) -> &Path {
    plan.out.as_deref().unwrap()
}

const VARY: [&str; 2] = [
    "link.follower.latency.median=1ms,5ms,20ms",
    "producer.p.arrivals.mean=5ms..20ms/2",
];

fn run(plan: &Plan) -> SweepReport {
    run_by(plan, &ClusterSimulator).unwrap()
}

fn run_by(plan: &Plan, simulator: &dyn Simulator) -> Result<SweepReport, RunError> {
    sweeps(simulator, &AtomicBool::new(false))
        .start(plan)?
        .try_into()
}

fn resume(folder: &Path, simulator: &dyn Simulator) -> Result<SweepReport, RunError> {
    sweeps(simulator, &AtomicBool::new(false))
        .resume(folder, 2)?
        .try_into()
}

#[test]
fn any_number_of_threads_gives_the_same_bytes_in_the_order_of_the_grid() {
    let lab = tempfile::tempdir().unwrap();
    let mut whole = plan(lab.path().join("1"), &VARY, 3);
    let report = run(&whole);
    assert_eq!(
        (report.manifest.runs, report.manifest.runs_finished),
        (36, 36)
    );
    let wanted = contents(out(&whole));
    let names: Vec<&str> = wanted.iter().map(|(name, _)| name.as_str()).collect();
    assert!(
        names.contains(&"heat-map-isr_flaps.svg") && names.contains(&"lines-isr_shrinks.svg"),
        "{names:?}"
    );
    assert!(!names.contains(&"journal.jsonl"), "{names:?}");
    for threads in [2, 5] {
        whole.threads = threads;
        whole.out = Some(lab.path().join(threads.to_string()));
        run(&whole);
        assert!(
            contents(out(&whole)) == wanted,
            "{threads} threads give other bytes"
        );
    }
    let rows = read_csv(&out(&whole).join("runs.csv"));
    let wanted_header = [
        "cell",
        "scenario",
        "criterion",
        "seed",
        "link.follower.latency.median_ms",
        "producer.p.arrivals.mean_ms",
    ];
    assert_eq!(rows[0][..6], wanted_header);
    assert_eq!(
        rows[1][..7],
        ["0", "t", "pre-4485", "5", "1", "5", "finished"]
    );
    assert_eq!(
        rows[36][..7],
        ["11", "t", "post-4485", "7", "20", "20", "finished"]
    );
}

#[test]
fn a_run_of_a_sweep_is_the_replay_that_its_command_says() {
    let lab = tempfile::tempdir().unwrap();
    let plan = plan(lab.path().join("sweep"), &VARY, 2);
    run(&plan);
    let swept = read_csv(&out(&plan).join("runs.csv"));
    let row = &swept[1 + 2 * 7 + 1];
    let point = plan.point(7);
    let scenario = plan.scenario.at(&point).unwrap();
    let replay = Plan {
        profiles: vec![*plan.profile(7)],
        seeds: Seeds { first: 6, count: 1 },
        out: Some(lab.path().join("replay")),
        ..Plan::replay(scenario, "t.toml")
    };
    crate::common::run(&replay, &ClusterSimulator).unwrap();
    let replayed = read_csv(&lab.path().join("replay/summary.csv"));
    let value = |table: &[Vec<String>], row: &[String], name: &str| {
        row[table[0].iter().position(|column| column == name).unwrap()].clone()
    };
    let columns: Vec<&String> = replayed[0]
        .iter()
        .filter(|column| !column.starts_with("scenario"))
        .collect();
    assert!(columns.len() > 30);
    for column in columns {
        assert_eq!(
            value(&swept, row, column),
            value(&replayed, &replayed[1], column),
            "{column}"
        );
    }
}

#[test]
fn shards_merge_to_the_bytes_of_the_whole() {
    let lab = tempfile::tempdir().unwrap();
    let whole = plan(lab.path().join("whole"), &VARY, 2);
    run(&whole);
    let wanted = contents(out(&whole));
    for count in [2usize, 5] {
        let mut folders: Vec<PathBuf> = (1..=count)
            .map(|index| {
                let mut shard = plan(lab.path().join(format!("{index}of{count}")), &VARY, 2);
                shard.shard = format!("{index}/{count}").parse().unwrap();
                run(&shard);
                shard.out.unwrap()
            })
            .collect();
        folders.rotate_left(1);
        let out = lab.path().join(format!("merged{count}"));
        let report = merge(&folders, &out).unwrap();
        assert_eq!(report.manifest.runs_finished, 24);
        assert!(
            contents(&out) == wanted,
            "{count} shards merge to other bytes"
        );
        let missing = merge(&folders[1..], &lab.path().join("m"))
            .err()
            .unwrap()
            .to_string();
        assert!(
            missing.contains(&format!("shard 2/{count} is missing")),
            "{missing}"
        );
        folders.push(folders[0].clone());
        let twice = merge(&folders, &lab.path().join("m"))
            .err()
            .unwrap()
            .to_string();
        assert!(twice.contains("is given twice"), "{twice}");
        assert!(
            !lab.path().join("m").exists(),
            "a refused merge leaves nothing"
        );
    }
    let shards = [lab.path().join("1of2"), lab.path().join("2of2")];
    let kept = contents(&shards[0]);
    let into = merge(&shards, &shards[0].join("../1of2"))
        .err()
        .unwrap()
        .to_string();
    assert!(
        into.contains("is one of the shards") && contents(&shards[0]) == kept,
        "{into}"
    );
    let runs = shards[1].join("runs.csv");
    let good = std::fs::read_to_string(&runs).unwrap();
    for (text, wanted) in [
        (good.trim_end().to_owned(), "was changed or cut off"),
        (
            good.replacen("finished", "violated", 1),
            "was changed or cut off",
        ),
        (String::new(), "was changed or cut off"),
    ] {
        std::fs::write(&runs, text).unwrap();
        let message = merge(&shards, &lab.path().join("m"))
            .err()
            .unwrap()
            .to_string();
        assert!(
            message.contains("runs.csv") && message.contains(wanted),
            "{message}"
        );
        assert!(!lab.path().join("m").exists());
    }
    std::fs::remove_file(&runs).unwrap();
    let message = merge(&shards, &lab.path().join("m"))
        .err()
        .unwrap()
        .to_string();
    assert!(
        message.contains("runs.csv") && message.contains("is missing"),
        "{message}"
    );
    std::fs::write(&runs, good).unwrap();
    let mut other = plan(lab.path().join("other"), &VARY, 3);
    other.shard = "2/2".parse().unwrap();
    run(&other);
    let mixed = [lab.path().join("1of2"), out(&other).to_owned()];
    let message = merge(&mixed, &lab.path().join("m"))
        .err()
        .unwrap()
        .to_string();
    assert!(
        message.contains("do not belong to the same sweep"),
        "{message}"
    );
}

/// Runs the real simulator, counts the runs, and interrupts the sweep when there are `stop_at`.
struct Counting<'a> {
    runs: Mutex<BTreeMap<(String, u64), usize>>,
    finished: AtomicUsize,
    stop_at: usize,
    stop: &'a AtomicBool,
}

impl<'a> Counting<'a> {
    fn new(stop_at: usize, stop: &'a AtomicBool) -> Self {
        Counting {
            runs: Mutex::default(),
            finished: AtomicUsize::new(0),
            stop_at,
            stop,
        }
    }
}

impl Simulator for Counting<'_> {
    fn run(
        &self,
        spec: &ClusterSpec,
        seed: u64,
        sample_every: Option<SimDuration>,
        observer: &mut dyn isrlab_sim::cluster::Observer,
        keep_going: &mut dyn FnMut(SimTime) -> bool,
    ) -> RunStop {
        let stop = ClusterSimulator.run(spec, seed, sample_every, observer, keep_going);
        if matches!(stop, RunStop::Finished(_)) {
            *self
                .runs
                .lock()
                .unwrap()
                .entry((format!("{spec:?}"), seed))
                .or_default() += 1;
        }
        if self.finished.fetch_add(1, Ordering::SeqCst) + 1 >= self.stop_at {
            self.stop.store(true, Ordering::SeqCst);
        }
        stop
    }
}

#[test]
fn an_interrupted_sweep_resumes_and_repeats_no_run() {
    let lab = tempfile::tempdir().unwrap();
    let whole = plan(lab.path().join("whole"), &VARY, 3);
    run(&whole);
    let wanted = contents(out(&whole));
    for (stop_at, threads) in [(1, 1), (7, 2), (20, 3), (36, 2)] {
        let mut cut = plan(lab.path().join(format!("cut{stop_at}")), &VARY, 3);
        cut.threads = threads;
        let stop = AtomicBool::new(false);
        let first = Counting::new(stop_at, &stop);
        let report: SweepReport = sweeps(&first, &stop)
            .start(&cut)
            .unwrap()
            .try_into()
            .unwrap();
        let journaled = report.manifest.runs_finished;
        assert!(journaled >= 1.min(stop_at));
        if journaled < 36 {
            assert_eq!(report.exit_code(), ExitCode::Inconclusive);
            assert!(
                text_of(&report).contains("isrlab sweep --resume"),
                "{}",
                text_of(&report)
            );
            let again = run_by(&cut, &ClusterSimulator).err().unwrap().to_string();
            assert!(again.contains("holds an unfinished sweep"), "{again}");
        }
        let never = AtomicBool::new(false);
        let second = Counting::new(usize::MAX, &never);
        let report = resume(out(&cut), &second).unwrap();
        assert_eq!(report.manifest.runs_finished, 36);
        assert!(
            contents(out(&cut)) == wanted,
            "stopped at {stop_at}: other bytes"
        );
        let second_runs: usize = second.runs.lock().unwrap().values().sum();
        assert_eq!(second_runs, 36 - journaled, "stopped at {stop_at}");
        // And once more: nothing is missing, nothing is run, nothing is changed.
        let third = Counting::new(usize::MAX, &never);
        resume(out(&cut), &third).unwrap();
        assert_eq!(third.finished.load(Ordering::SeqCst), 0);
        assert!(contents(out(&cut)) == wanted);
    }
}

#[test]
fn a_sweep_killed_at_any_byte_of_its_journal_resumes_to_the_same_bytes() {
    let lab = tempfile::tempdir().unwrap();
    let whole = plan(lab.path().join("whole"), &VARY[..1], 2);
    run(&whole);
    let wanted = contents(out(&whole));
    // A sweep that was stopped late, as a source of journals that end anywhere.
    let cut = plan(lab.path().join("cut"), &VARY[..1], 2);
    let stop = AtomicBool::new(false);
    sweeps(&Counting::new(9, &stop), &stop).start(&cut).unwrap();
    let journal = std::fs::read(out(&cut).join("journal.jsonl")).unwrap();
    for step in 0..=23 {
        let folder = lab.path().join(format!("killed{step}"));
        std::fs::create_dir(&folder).unwrap();
        for (name, bytes) in contents(out(&cut)) {
            std::fs::write(folder.join(name), bytes).unwrap();
        }
        let length = journal.len() * step / 23;
        std::fs::write(folder.join("journal.jsonl"), &journal[..length]).unwrap();
        // What a kill leaves of the tables does not matter: they are made anew.
        std::fs::write(folder.join("runs.csv"), "cell,scen").unwrap();
        resume(&folder, &ClusterSimulator).unwrap();
        assert!(contents(&folder) == wanted, "{length} bytes of the journal");
    }
}

#[test]
fn what_cannot_be_resumed_says_why_and_stays_untouched() {
    let lab = tempfile::tempdir().unwrap();
    let cut = plan(lab.path().join("cut"), &VARY[..1], 2);
    let stop = AtomicBool::new(false);
    sweeps(&Counting::new(5, &stop), &stop).start(&cut).unwrap();
    let journal = out(&cut).join("journal.jsonl");
    let kept = std::fs::read_to_string(&journal).unwrap();
    let header = kept.lines().next().unwrap();
    let first = kept.lines().nth(1).unwrap();
    let few = first.replacen("\"metrics\":[", "\"metrics\":[null,", 1);
    for (text, wanted) in [
        (
            format!("{header}\n{first}\n{first}\n"),
            "line 3: is not as isrlab wrote it",
        ),
        (
            format!(
                "{header}\n{first}\n{}\n",
                first.replace("\"run\":0", "\"run\":99")
            ),
            "line 3: is not as isrlab wrote it",
        ),
        (
            format!("{header}\n{few}\n"),
            "line 2: is not as isrlab wrote it",
        ),
        (
            format!("{header}\n{{}}\n"),
            "line 2: is not as isrlab wrote it",
        ),
        // The journal of another sweep.
        (
            format!("{}\n{first}\n", header.replace("--seeds 2", "--seeds 3")),
            "line 1: is not as isrlab wrote it",
        ),
    ] {
        std::fs::write(&journal, &text).unwrap();
        let message = resume(out(&cut), &ClusterSimulator)
            .err()
            .unwrap()
            .to_string();
        assert!(message.contains(wanted), "{message}");
        assert_eq!(std::fs::read_to_string(&journal).unwrap(), text);
    }
    let manifest = out(&cut).join("manifest.json");
    let good = std::fs::read_to_string(&manifest).unwrap();
    for (from, to, wanted) in [
        (
            format!("\"version\": \"{}\"", isrlab_runner::VERSION),
            "\"version\": \"9.9.9\"".into(),
            "isrlab 9.9.9 wrote ",
        ),
        (
            "\"kind\": \"sweep\"".into(),
            "\"kind\": \"replay\"".into(),
            "is that of a replay",
        ),
        (
            "\"runs\": 12".into(),
            "\"runs\": 13".into(),
            "contradicts itself",
        ),
        (
            "duration = ".into(),
            "durration = ".into(),
            "its scenario is invalid",
        ),
        (
            "\"isr_flaps\"".into(),
            "\"../../x\"".into(),
            "contradicts itself",
        ),
        (
            "\"first\": 5".into(),
            format!("\"first\": {}", u64::MAX),
            "the last seed would be above",
        ),
        ("{".into(), "[".to_owned(), "cannot be read"),
    ] {
        let changed = good.replacen(&from, &to, 1);
        assert_ne!(changed, good, "{from}");
        std::fs::write(&manifest, &changed).unwrap();
        let message = resume(out(&cut), &ClusterSimulator)
            .err()
            .unwrap()
            .to_string();
        assert!(message.contains(wanted), "{message}");
    }
    let message = resume(lab.path(), &ClusterSimulator)
        .err()
        .unwrap()
        .to_string();
    assert!(message.contains("it has no manifest.json"), "{message}");
}

#[test]
fn a_failing_run_is_kept_with_its_command_and_the_rest_goes_on() {
    let lab = tempfile::tempdir().unwrap();
    let text = TEXT.replace("\"at.least\" = 1\n", "\"at.most\" = 2000\n");
    let plan = of_text(
        &text,
        lab.path().join("s"),
        &["replica.lag.time.max.ms=5s,6s"],
        3,
    );
    let failing = script(|spec, seed, _, _| match seed {
        6 if spec.replication.replica_lag_time_max.as_secs() == 6 => {
            violating(Property::HighWatermarkMonotonic)
        }
        7 => {
            let mut summary = summary();
            summary.records_appended = 2_001;
            RunStop::Finished(summary)
        }
        _ => RunStop::Finished(summary()),
    });
    let report = run_by(&plan, &failing).unwrap();
    assert_eq!(
        (
            report.manifest.runs_finished,
            report.runs_violated,
            report.failures_total
        ),
        (12, 2, 6)
    );
    assert_eq!(report.exit_code(), ExitCode::Violated);
    let rows = read_csv(&out(&plan).join("failures.csv"));
    let column = |name: &str| rows[0].iter().position(|column| column == name).unwrap();
    let kinds: Vec<(&str, &str, &str)> = rows[1..]
        .iter()
        .map(|row| {
            (
                row[column("kind")].as_str(),
                row[column("seed")].as_str(),
                row[column("cell")].as_str(),
            )
        })
        .collect();
    assert_eq!(
        kinds,
        [
            ("expectation", "7", "0"),
            ("expectation", "7", "1"),
            ("guarantee", "6", "2"),
            ("expectation", "7", "2"),
            ("guarantee", "6", "3"),
            ("expectation", "7", "3"),
        ]
    );
    assert_eq!(
        rows[3][column("command")],
        "isrlab replay t.toml --profile pre-4485 --set replica.lag.time.max.ms=6s --seed 6"
    );
    assert!(
        rows[3][column("got")].contains("first at 1.500 s; cause unknown"),
        "{:?}",
        rows[3]
    );
    let text = text_of(&report);
    assert!(
        text.contains("✗ pre-4485, replica.lag.time.max.ms=6s, seed 6"),
        "{text}"
    );
    let runs = read_csv(&out(&plan).join("runs.csv"));
    assert_eq!(
        runs.iter()
            .filter(|row| row.contains(&"violated".to_owned()))
            .count(),
        2
    );
}

#[test]
fn the_cell_that_is_shown_is_the_first_of_the_worst_kind() {
    let lab = tempfile::tempdir().unwrap();
    let text = TEXT.replace("\"at.least\" = 1\n", "\"at.most\" = 2000\n");
    let plan = of_text(
        &text,
        lab.path().join("s"),
        &["replica.lag.time.max.ms=5s,6s,7s"],
        1,
    );
    let simulator = script(|spec, _, _, _| {
        let mut summary = summary();
        summary.records_appended = if spec.replication.replica_lag_time_max.as_secs() > 5 {
            2_001
        } else {
            40
        };
        RunStop::Finished(summary)
    });
    let report = run_by(&plan, &simulator).unwrap();
    let known = &report.expectations[0];
    assert_eq!(
        (known.held, known.violated, known.failures[0].cell),
        (2, 4, 2)
    );
}

#[test]
fn an_expectation_may_speak_of_a_share_of_the_seeds() {
    // 20 of 20, 10 of 20 and 0 of 20 against a share of 0.2 with 95 % confidence; and 6 of 20,
    // whose bounds are on both sides of it.
    for (hits, wanted) in [
        (20, "held"),
        (10, "held"),
        (6, "inconclusive"),
        (1, "inconclusive"),
        (0, "violated"),
    ] {
        let lab = tempfile::tempdir().unwrap();
        let plan = plan(lab.path().join("s"), &[], 20);
        let simulator = script(|_, seed, _, _| {
            let mut summary = summary();
            summary.records_appended = if seed < 5 + hits { 30 } else { 3 };
            RunStop::Finished(summary)
        });
        let report = run_by(&plan, &simulator).unwrap();
        let rows = read_csv(&out(&plan).join("expectations.csv"));
        let column = |name: &str| rows[0].iter().position(|column| column == name).unwrap();
        let row = rows
            .iter()
            .find(|row| row[column("expectation")].starts_with("half"))
            .unwrap();
        assert_eq!(row[column("verdict")], wanted, "{hits}: {row:?}");
        assert_eq!(row[column("violated")], (20 - hits).to_string());
        let low: f64 = row[column("share_low")].parse().unwrap();
        let high: f64 = row[column("share_high")].parse().unwrap();
        let share = hits as f64 / 20.0;
        assert!(low <= share && share <= high, "{low} {share} {high}");
        assert_eq!(rows[1][column("verdict")], "held");
        assert_eq!(
            report.failures_total, 0,
            "a share tolerates runs in which it does not hold"
        );
        let code = match wanted {
            "held" => ExitCode::Held,
            "violated" => ExitCode::Violated,
            _ => ExitCode::Inconclusive,
        };
        assert_eq!(report.exit_code(), code, "{hits}");
    }
}

#[test]
fn an_expectation_that_is_judged_nowhere_is_told_of() {
    let lab = tempfile::tempdir().unwrap();
    let text = TEXT.replacen(
        "cells = \"every\"",
        "cells = \"link.far.latency <= 5ms\"",
        1,
    );
    let mut plan = of_text(&text, lab.path().join("s"), &VARY, 2);
    let report = run(&plan);
    assert_eq!(
        report
            .manifest
            .skipped
            .iter()
            .map(|one| &one.place)
            .collect::<Vec<_>>(),
        ["t.toml:19"]
    );
    assert!(
        text_of(&report).contains("1 skipped, because no cell meets the conditions"),
        "{}",
        text_of(&report)
    );
    assert!(
        report
            .cases()
            .unwrap()
            .iter()
            .any(|case| case.name.contains("something is appended"))
    );
    plan.strict = true;
    assert_eq!(run(&plan).exit_code(), ExitCode::Inconclusive);
}

#[test]
fn a_sweep_at_work_is_not_restarted_by_another() {
    let lab = tempfile::tempdir().unwrap();
    let mut cut = plan(lab.path().join("s"), &VARY, 2);
    let stop = AtomicBool::new(false);
    sweeps(&Counting::new(5, &stop), &stop).start(&cut).unwrap();
    let kept = contents(out(&cut));
    let at_work = Folder::open(out(&cut)).unwrap();
    cut.replace = Replace::Unfinished;
    for refused in [
        run_by(&cut, &ClusterSimulator),
        resume(out(&cut), &ClusterSimulator),
    ] {
        let message = refused.err().unwrap().to_string();
        assert!(
            message.contains("another process is writing to"),
            "{message}"
        );
        assert!(contents(out(&cut)) == kept, "nothing is touched");
    }
    drop(at_work);
    assert_eq!(run(&cut).manifest.runs_finished, 24);
}

#[test]
fn a_shard_says_nothing_of_criteria_that_it_did_not_run() {
    let lab = tempfile::tempdir().unwrap();
    let mut shard = plan(lab.path().join("s"), &VARY, 2);
    shard.shard = "1/2".parse().unwrap();
    let report = run(&shard);
    assert!(
        !text_of(&report).contains("post-4485 kept"),
        "{}",
        text_of(&report)
    );
    let cases = report.cases().unwrap();
    let of = |suite: &str| {
        cases
            .iter()
            .find(|case| case.suite == suite)
            .unwrap()
            .outcome
            .clone()
    };
    assert_eq!(of("pre-4485"), Outcome::Passed);
    assert!(matches!(of("post-4485"), Outcome::Skipped(_)));
}

#[test]
fn a_sweep_with_a_broken_invariant_says_so_in_its_manifest() {
    let lab = tempfile::tempdir().unwrap();
    let plan = plan(lab.path().join("s"), &[], 2);
    let report = run_by(
        &plan,
        &script(|_, _, _, _| violating(Property::LogEndMonotonic)),
    )
    .unwrap();
    assert_eq!(report.exit_code(), ExitCode::Bug);
    let manifest = std::fs::read_to_string(out(&plan).join("manifest.json")).unwrap();
    assert!(manifest.contains("\"state\": \"violated\""), "{manifest}");
}

#[test]
fn a_page_about_something_else_goes_with_it() {
    let lab = tempfile::tempdir().unwrap();
    let plan = plan(lab.path().join("s"), &[], 2);
    run(&plan);
    std::fs::write(out(&plan).join("report.html"), "of the sweep before").unwrap();
    std::fs::write(out(&plan).join("mine.txt"), "not isrlab's").unwrap();
    run(&plan);
    assert!(!out(&plan).join("report.html").exists() && out(&plan).join("mine.txt").exists());
}

#[test]
fn statistics_of_a_cell_are_those_of_its_rows() {
    let lab = tempfile::tempdir().unwrap();
    let plan = plan(lab.path().join("s"), &VARY[..1], 20);
    run(&plan);
    let runs = read_csv(&out(&plan).join("runs.csv"));
    let cells = read_csv(&out(&plan).join("cells.csv"));
    let of = |name: &str| cells[0].iter().position(|column| column == name).unwrap();
    let metric = "records_appended";
    let at = runs[0].iter().position(|column| column == metric).unwrap();
    let mut values: Vec<f64> = runs[1..]
        .iter()
        .filter(|row| row[0] == "3")
        .map(|row| row[at].parse().unwrap())
        .collect();
    values.sort_by(f64::total_cmp);
    let row = cells
        .iter()
        .find(|row| row[0] == "3" && row[of("metric")] == metric)
        .unwrap();
    let number = |name: &str| row[of(name)].parse::<f64>().unwrap();
    let mean = values.iter().sum::<f64>() / 20.0;
    let deviation = (values
        .iter()
        .map(|value| (value - mean).powi(2))
        .sum::<f64>()
        / 19.0)
        .sqrt();
    let close = |found: f64, wanted: f64| {
        assert!(
            (found - wanted).abs() < 1e-6 * wanted.abs(),
            "{found} {wanted}"
        )
    };
    close(number("mean"), mean);
    close(number("standard_deviation"), deviation);
    close(number("p50"), (values[9] + values[10]) / 2.0);
    close(number("p05"), values[0] + (values[1] - values[0]) * 0.95);
    close(number("min"), values[0]);
    close(number("max"), values[19]);
    close(
        number("interval_high") - mean,
        2.093_024 * deviation / 20f64.sqrt(),
    );
    assert_eq!(row[of("interval_method")], "student-t");
    let share = cells
        .iter()
        .find(|row| row[0] == "3" && row[of("metric")] == "flapped")
        .unwrap();
    assert_eq!(
        (
            share[of("unit")].as_str(),
            share[of("interval_method")].as_str()
        ),
        ("share", "wilson")
    );
    assert_eq!(share[of("runs")], "20");
}

#[test]
fn a_grid_that_cannot_be_run_is_refused_before_anything_is() {
    let lab = tempfile::tempdir().unwrap();
    let refused = |plan: &Plan| {
        let message = run_by(plan, &ClusterSimulator).err().unwrap().to_string();
        assert!(!out(plan).exists(), "{message}");
        message
    };
    let of = |vary: &[&str]| refused(&plan(lab.path().join("s"), vary, 1));
    assert!(of(&["link.folower.latency=1ms,2ms"]).contains("cannot be set"));
    assert!(
        of(&["link.follower.latency.median=1ms,fast"])
            .contains("link.follower.latency.median=fast under pre-4485")
    );
    assert!(
        of(&["replica.lag.time.max.ms=5s", "replica.lag.time.max.ms=6s"]).contains("varied twice")
    );
    assert!(of(&["seed=1,2"]).contains("--seeds"));
    assert!(of(&["compare=pre-4485,equal-leo"]).contains("--profile"));
    let mut set = plan(lab.path().join("s"), &["replica.lag.time.max.ms=5s,6s"], 1);
    set.scenario = set
        .scenario
        .with_overrides(&[("replica.lag.time.max.ms".into(), "7s".into())])
        .unwrap();
    assert!(refused(&set).contains("varied and set"));
    let mut shard = plan(lab.path().join("s"), &["replica.lag.time.max.ms=5s,6s"], 1);
    shard.shard = "5/9".parse().unwrap();
    assert!(refused(&shard).contains("shard 5/9 is empty: there are 4 cells"));
}

#[test]
fn a_key_that_makes_no_difference_is_told_of() {
    let lab = tempfile::tempdir().unwrap();
    let text = TEXT.replace(
        "[[expect]]\nthat = \"something",
        "[link.far]\n\"client.broker\" = 2\nlatency = \"9ms\"\n\n[[expect]]\nthat = \"something",
    );
    assert_ne!(text, TEXT);
    let report = run(&of_text(
        &text,
        lab.path().join("s"),
        &["link.far.latency=9ms,10ms"],
        1,
    ));
    assert_eq!(report.notes, Vec::<String>::new());
    let plan = of_text(&text, lab.path().join("t"), &["title=a,b"], 1);
    let report = run(&plan);
    assert!(
        report.notes[0].contains("title makes no difference"),
        "{:?}",
        report.notes
    );
}

#[test]
fn the_columns_in_the_documentation_are_up_to_date() {
    let page = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/guides/sweep.md");
    let text = std::fs::read_to_string(&page).unwrap();
    let marker = "The tables below are generated. Do not edit. -->\n";
    let (written, _) = text
        .split_once(marker)
        .expect("docs/guides/sweep.md has the marker");
    let updated = format!("{written}{marker}\n{}", sweep_reference().trim_end());
    snapbox::assert_data_eq!(updated, snapbox::Data::read_from(&page, None).raw());
}

#[test]
fn every_column_has_a_name_of_its_own() {
    let lab = tempfile::tempdir().unwrap();
    let plan = plan(
        lab.path().join("s"),
        &[VARY[0], VARY[1], "duration=200ms,300ms"],
        1,
    );
    run(&plan);
    for table in ["runs", "cells", "expectations", "failures"] {
        let header = read_csv(&out(&plan).join(format!("{table}.csv"))).remove(0);
        for (index, name) in header.iter().enumerate() {
            assert!(
                !header[..index].contains(name),
                "{table}: two columns are called {name}"
            );
        }
    }
}

/// A scenario with a recorded CSV file, in a folder of its own.
fn recorded(lab: &Path) -> Plan {
    std::fs::create_dir_all(lab.join("mine")).unwrap();
    std::fs::write(lab.join("mine/requests.csv"), "time_ms\n1\n5\n9\n200\n").unwrap();
    let text = TEXT.replace(
        "{ kind = \"poisson\", mean = \"10ms\" }",
        "{ kind = \"recorded\", file = \"requests.csv\" }",
    );
    let path = lab.join("mine/t.toml");
    std::fs::write(&path, text).unwrap();
    let scenario = Scenario::from_path(&path).unwrap();
    Plan {
        kind: FolderKind::Sweep,
        axes: vec![VARY[0].parse().unwrap()],
        seeds: Seeds { first: 5, count: 4 },
        out: Some(lab.join("whole")),
        plots: default_plots(),
        ..Plan::replay(scenario, path.to_str().unwrap())
    }
}

#[test]
fn a_moved_folder_is_finished_from_its_manifest_alone() {
    let lab = tempfile::tempdir().unwrap();
    let mut plan = recorded(lab.path());
    run(&plan);
    let wanted = contents(out(&plan));
    plan.out = Some(lab.path().join("cut"));
    let stop = AtomicBool::new(false);
    sweeps(&Counting::new(5, &stop), &stop)
        .start(&plan)
        .unwrap();
    let moved = lab.path().join("elsewhere");
    std::fs::rename(out(&plan), &moved).unwrap();
    std::fs::write(moved.join(".isrlab-killed"), "half a file").unwrap();
    // A recorded file that was changed is refused; one that is gone does not matter.
    std::fs::write(lab.path().join("mine/requests.csv"), "time_ms\n1\n").unwrap();
    let message = resume(&moved, &ClusterSimulator).err().unwrap().to_string();
    assert!(
        message.contains("requests.csv: was changed since the runs began"),
        "{message}"
    );
    std::fs::remove_dir_all(lab.path().join("mine")).unwrap();
    resume(&moved, &ClusterSimulator).unwrap();
    assert!(contents(&moved) == wanted);
}

#[test]
fn an_unfinished_shard_says_how_many_runs_are_there() {
    let lab = tempfile::tempdir().unwrap();
    let cut = plan(lab.path().join("s"), &VARY, 2);
    let stop = AtomicBool::new(false);
    let report: SweepReport = sweeps(&Counting::new(5, &stop), &stop)
        .start(&cut)
        .unwrap()
        .try_into()
        .unwrap();
    let message = merge(&[out(&cut).to_owned()], &lab.path().join("m"))
        .err()
        .unwrap()
        .to_string();
    assert!(
        message.contains(&format!("({} of 24 runs)", report.manifest.runs_finished)),
        "{message}"
    );
}

#[test]
fn a_number_that_cannot_be_read_is_an_error() {
    let lab = tempfile::tempdir().unwrap();
    let plan = plan(lab.path().join("s"), &VARY[..1], 2);
    let report = run(&plan);
    let cells = out(&plan).join("cells.csv");
    let text = std::fs::read_to_string(&cells).unwrap();
    std::fs::write(&cells, text.replacen(",share,2,", ",share,two,", 1)).unwrap();
    let message = SweepReport::read(out(&plan), &report.manifest, vec![])
        .err()
        .unwrap()
        .to_string();
    assert!(
        message.contains("cells.csv, line 2: column runs is \"two\""),
        "{message}"
    );
}
