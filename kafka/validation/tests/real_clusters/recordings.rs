//! Predicts each recording, and pins the rows in the `results.md` beside it and the tallies in `validation.md`.

use std::collections::BTreeSet;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;

use isrlab_scenarios::Scenario;
use isrlab_validation::compare::{Prediction, Row};
use isrlab_validation::recording::Recording;
use isrlab_validation::{Version, read};
use snapbox::{Data, assert_data_eq};

use crate::{harness_scenario, in_repository};

pub(crate) struct Run {
    /// The name of its file, without `.json`.
    pub id: String,
    scenario: Scenario,
    pub recording: Recording,
}

impl Run {
    fn predict(&self, threads: usize, is_stopped: bool) -> Option<Prediction> {
        let Recording { kafka, setup, .. } = &self.recording;
        let profile = kafka.parse::<Version>().unwrap().profile;
        Prediction::new(
            &self.scenario,
            &profile,
            setup,
            threads,
            &AtomicBool::new(is_stopped),
        )
        .unwrap()
    }

    fn rows(&self, threads: usize) -> Vec<Row> {
        self.predict(threads, false)
            .unwrap()
            .compare(&self.recording.observed)
    }
}

fn folder(group: &str) -> PathBuf {
    in_repository("kafka/validation/recordings").join(group)
}

/// Returns the name and content of each JSON file in a folder and its subfolders.
fn files(folder: &Path) -> BTreeSet<(String, String)> {
    let entries = folder
        .read_dir()
        .unwrap_or_else(|error| panic!("{}: {error}", folder.display()));
    let mut found = BTreeSet::new();
    for path in entries.map(|entry| entry.unwrap().path()) {
        if path.is_dir() {
            found.extend(files(&path));
        } else if path.extension().is_some_and(|end| end == "json") {
            found.insert((
                path.file_stem().unwrap().display().to_string(),
                read(&path).unwrap(),
            ));
        }
    }
    found
}

fn load(group: &str, id: &str) -> Run {
    let json = read(&folder(group).join(format!("{id}.json"))).unwrap();
    let recording: Recording = serde_json::from_str(&json).unwrap();
    let scenario = match group {
        "faults" => harness_scenario(&recording.name),
        _ => Scenario::from_path(folder(group).join(format!("{}.toml", recording.name))).unwrap(),
    };
    Run {
        id: id.to_owned(),
        scenario,
        recording,
    }
}

pub(crate) fn stored(group: &str) -> Vec<Run> {
    files(&folder(group))
        .iter()
        .map(|(id, _)| load(group, id))
        .collect()
}

fn imported(folder: &Path) -> Vec<Run> {
    let runs = files(folder).into_iter().map(|(id, json)| {
        let (text, recording) = crate::import::import(&id, &serde_json::from_str(&json).unwrap());
        let scenario = Scenario::parse(&text, &id).unwrap_or_else(|error| panic!("{error}"));
        Run {
            id,
            scenario,
            recording,
        }
    });
    runs.collect()
}

/// Returns a line of the tally, and a page with it and with all rows that are not trivial.
fn report(runs: &[Run]) -> (String, String) {
    let inputs = |run: &Run| {
        (
            run.recording.name.clone(),
            run.recording.kafka.clone(),
            run.recording.setup.clone(),
        )
    };
    let threads = std::thread::available_parallelism().map_or(1, usize::from);
    let (mut tables, mut all, mut agreeing) = (String::new(), Vec::new(), 0);
    for repetitions in runs.chunk_by(|one, other| inputs(one) == inputs(other)) {
        let prediction = repetitions[0].predict(threads, false).unwrap();
        for Run { id, recording, .. } in repetitions {
            let mut rows = prediction.compare(&recording.observed);
            rows.retain(|row| !row.is_trivial);
            agreeing += usize::from(rows.iter().all(|row| row.agrees));
            tables += &format!("\n## {id}\n\n");
            tables.extend(
                recording
                    .disturbances
                    .iter()
                    .map(|it| format!("Too slow: {it}.\n\n")),
            );
            tables += "| row | real | 50 seeds | width | |\n| --- | --- | --- | --- | --- |\n";
            for row in &rows {
                let mark = if row.agrees { "" } else { "**differs** " };
                tables += &format!(
                    "| {} | {} | {} | {} | {mark}|\n",
                    row.name, row.real, row.simulated, row.width
                );
            }
            all.extend(rows);
        }
    }
    let mut widths = Vec::from_iter(
        all.iter()
            .filter_map(|row| row.width.strip_suffix(" %")?.parse::<u32>().ok()),
    );
    widths.sort_unstable();
    let [median, high] =
        [50, 90].map(|percent| widths.get(widths.len() * percent / 100).unwrap_or(&0));
    let rows = all.iter().filter(|row| row.agrees).count();
    let tally = format!(
        "| {rows} of {} | {agreeing} of {} | {median} %, {high} % |",
        all.len(),
        runs.len()
    );
    let head = "| rows that agree | runs in which all do | width: median, 90th percentile |\n| --- | --- | --- |";
    let page = format!("{head}\n{tally}\n{tables}");
    (tally, page)
}

fn assert_is_documented(group: &str) {
    let (tally, page) = report(&stored(group));
    let page = format!(
        "<!-- Generated by kafka/validation/tests/real_clusters. Do not edit. -->\n\n# Results: {group}\n\n{page}"
    );
    assert_data_eq!(
        page,
        Data::read_from(&folder(group).join("results.md"), None).raw()
    );
    let line = format!("{group}/results.md) {tally}");
    let summary = read(&in_repository("docs/findings/validation.md")).unwrap();
    assert!(summary.contains(&line), "validation.md must have: {line}");
}

#[test]
fn new_runs_have_their_documented_results() {
    assert_is_documented("new");
}

#[test]
fn outcomes_have_their_documented_results() {
    assert_is_documented("outcomes");
}

#[test]
#[ignore = "slow: .ci/full searches"]
fn faults_have_their_documented_results() {
    assert_is_documented("faults");
}

#[test]
#[ignore = "slow: .ci/full searches"]
fn capacity_runs_have_their_documented_results() {
    assert_is_documented("capacity");
}

#[test]
#[ignore = "slow: .ci/full searches"]
fn runs_of_3_9_have_their_documented_results() {
    assert_is_documented("kafka-3.9");
}

#[test]
#[ignore = "slow: .ci/full searches"]
fn runs_of_0_10_have_their_documented_results() {
    assert_is_documented("kafka-0.10");
}

/// Also prints the results of the folders in `RECORDED_CLUSTERS` and `RECORDED_CAPACITY`. Rows that differ do not fail it.
#[test]
fn recorded_clusters_and_capacity_runs_are_imported() {
    for group in ["capacity", "kafka-0.10", "kafka-3.9"] {
        let samples = in_repository("kafka/validation/tests/real_clusters/samples");
        let sample = imported(&samples.join(group)).remove(0);
        let converted = load(group, &sample.id);
        assert_eq!(
            sample.scenario.source_text(),
            converted.scenario.source_text()
        );
        assert_eq!(sample.recording.to_json(), converted.recording.to_json());
    }
    let lists = ["RECORDED_CLUSTERS", "RECORDED_CAPACITY"].map(std::env::var_os);
    for folder in lists.iter().flatten().flat_map(std::env::split_paths) {
        let (runs, name) = (imported(&folder), folder.display());
        assert!(!runs.is_empty(), "{name} has no .json file");
        // The test runner would capture `println!`.
        writeln!(std::io::stdout(), "\n# {name}\n\n{}", report(&runs).1).unwrap();
    }
}

#[test]
fn wrong_settings_give_differences() {
    for (group, id, key, value, row) in [
        (
            "faults",
            "follower-paused-12s-4.4.0-1",
            "settings.broker.session.timeout.ms",
            "8500ms",
            "fenced_first_ms",
        ),
        (
            "faults",
            "link-delayed-4.4.0-1",
            "settings.replica.lag.time.max.ms",
            "30s",
            "isr_shrinks",
        ),
        (
            "outcomes",
            "removed-replica-elected-4.4.0",
            "settings.eligible.leader.replicas.version",
            "0",
            "violated",
        ),
    ] {
        let mut run = load(group, id);
        let agrees = |run: &Run| {
            run.rows(1)
                .iter()
                .find(|it| it.name.starts_with(row))
                .unwrap()
                .agrees
        };
        assert!(agrees(&run), "{id}");
        run.scenario = run.scenario.with_overrides(&[(key, value)]).unwrap();
        assert!(!agrees(&run), "{id} with {key} = {value}");
    }
}

/// The ranges are those of the timers: a check every 5 s, and ticks of 3 s after pings every 2 s.
#[test]
fn seeds_vary_the_phases_of_isr_checks_and_zookeeper_sessions() {
    for (id, width_min_ms) in [("K-0.10.2.1-1", 4_000), ("D-0.10.2.1-1", 3_000)] {
        let rows = load("kafka-0.10", id).rows(1);
        let row = rows
            .iter()
            .find(|it| it.name.starts_with("isr_shrink_first_ms"))
            .unwrap();
        let ends = Vec::from_iter(
            row.simulated
                .split(' ')
                .filter_map(|it| it.parse::<i64>().ok()),
        );
        assert!(ends[1] - ends[0] > width_min_ms, "{row:?}");
    }
}

#[test]
fn a_prediction_ignores_threads_and_measured_timers_and_can_be_stopped() {
    let mut run = load("faults", "link-delayed-4.4.0-1");
    let rows = run.rows(1);
    run.scenario = run
        .scenario
        .with_overrides(&[("broker.1.isr.check.first", "9s")])
        .unwrap();
    assert_eq!(run.rows(3), rows);
    assert!(run.predict(3, true).is_none());
}

#[test]
fn socket_buffers_do_not_limit_a_run_with_proxies() {
    let mut run = load("faults", "slow-link-4.4.0-1");
    // The default buffers would allow less than a third of this load, and the follower would leave the ISR.
    let text = "title = 't'\nduration = '60s'\nbrokers = 2\nlink.follower.latency = '50ms'\n\
                topic = [{ name = 't', replicas = [1, 2] }]\n\
                producer = [{ name = 'p', acks = '1', rate = '30/s', 'record.bytes' = '100kB' }]";
    run.scenario = Scenario::parse(text, "far").unwrap();
    let row = run.rows(1).into_iter().find(|it| it.name == "isr_shrinks");
    assert_eq!(row.unwrap().simulated, "0");
}
