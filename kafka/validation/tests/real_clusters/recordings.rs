//! Predicts each recording, and pins the rows in the `results.md` beside it and the tallies in `validation.md`.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;

use isrlab_logs::{Author, MembershipChange};
use isrlab_protocol::Profile;
use isrlab_scenarios::{OutsideFiles, Scenario};
use isrlab_validation::compare::{Prediction, PredictionRow, values};
use isrlab_validation::recording::{RecordedEvent, Recording, ResultValues, Startup};
use isrlab_validation::{Version, read};
use itertools::Itertools;
use snapbox::{Data, assert_data_eq};

use crate::in_repository;

pub(crate) struct RecordedRun {
    /// The name of its file, without `.json`.
    pub id: String,
    pub scenario: Scenario,
    pub recording: Recording,
}

impl RecordedRun {
    /// Returns the profile of its version. A name that ends in `-zk` selects ZooKeeper instead of KRaft.
    pub(crate) fn profile(&self) -> Profile {
        let kafka = &self.recording.kafka;
        if self.id.ends_with("-zk") {
            Profile::covering_name(&format!("{kafka}-zk")).unwrap()
        } else {
            kafka.parse::<Version>().unwrap().profile
        }
    }

    /// Returns the real results, with the same names as those of a seed.
    pub(crate) fn values(&self) -> ResultValues {
        let spec = self.scenario.cluster_spec(&self.profile()).unwrap();
        values(
            &spec,
            self.recording.setup.warm_up_ms,
            &self.recording.observed,
        )
    }

    pub(crate) fn predict(&self, threads: usize, is_stopped: bool) -> Option<Prediction> {
        Prediction::new(
            &self.scenario,
            &self.profile(),
            &self.recording.setup,
            threads,
            &AtomicBool::new(is_stopped),
        )
        .unwrap()
    }

    fn rows(&self, threads: usize) -> Vec<PredictionRow> {
        self.predict(threads, false)
            .unwrap()
            .compare(&self.recording.observed)
    }

    fn row(&self, name: &str) -> PredictionRow {
        self.rows(1)
            .into_iter()
            .find(|row| row.name.starts_with(name))
            .unwrap()
    }
}

pub(crate) fn folder(group: &str) -> PathBuf {
    in_repository("kafka/validation/recordings").join(group)
}

/// Returns the name of each JSON file in a folder, without its extension.
fn run_ids(folder: &Path) -> BTreeSet<String> {
    let entries = folder
        .read_dir()
        .unwrap_or_else(|error| panic!("{}: {error}", folder.display()));
    entries
        .map(|entry| entry.unwrap().path())
        .filter(|path| path.extension().is_some_and(|end| end == "json"))
        .map(|path| path.file_stem().unwrap().display().to_string())
        .collect()
}

/// Returns the scenarios in the folder of a group, sorted by name.
pub(crate) fn scenarios(group: &str) -> Vec<Scenario> {
    let paths = folder(group)
        .read_dir()
        .unwrap()
        .map(|entry| entry.unwrap().path());
    let paths = paths.filter(|path| path.extension().is_some_and(|end| end == "toml"));
    paths
        .sorted()
        .map(|path| Scenario::from_path(path, OutsideFiles::Refuse).unwrap())
        .collect()
}

/// Finds a scenario beside its recording, or else among those of the harness, or else in the library.
fn scenario_of(group: &str, name: &str) -> Scenario {
    let file = [folder(group), in_repository("kafka/validation/scenarios")]
        .into_iter()
        .map(|place| place.join(format!("{name}.toml")))
        .find(|path| path.exists());
    match file {
        Some(path) => Scenario::from_path(path, OutsideFiles::Refuse).unwrap(),
        None => Scenario::from_library(name).unwrap(),
    }
}

pub(crate) fn load(group: &str, id: &str) -> RecordedRun {
    let json = read(&folder(group).join(format!("{id}.json"))).unwrap();
    let recording: Recording = serde_json::from_str(&json).unwrap();
    RecordedRun {
        id: id.to_owned(),
        scenario: scenario_of(group, &recording.name),
        recording,
    }
}

pub(crate) fn stored(group: &str) -> Vec<RecordedRun> {
    run_ids(&folder(group))
        .iter()
        .map(|id| load(group, id))
        .collect()
}

/// Returns a section for each run, with all rows that are not trivial.
fn tables(runs: &[RecordedRun]) -> String {
    let have_same_input = |one: &RecordedRun, other: &RecordedRun| {
        one.scenario.source_text() == other.scenario.source_text()
            && one.recording.kafka == other.recording.kafka
            && one.recording.setup == other.recording.setup
    };
    let threads = std::thread::available_parallelism().map_or(1, usize::from);
    let mut tables = String::new();
    for repetitions in runs.chunk_by(have_same_input) {
        let prediction = repetitions[0].predict(threads, false).unwrap();
        for RecordedRun { id, recording, .. } in repetitions {
            tables += &format!("\n## {id}\n\n");
            for disturbance in &recording.disturbances {
                tables += &format!("Too slow: {disturbance}.\n\n");
            }
            tables += "| row | real | 50 seeds | width | |\n| --- | --- | --- | --- | --- |\n";
            let rows = prediction.compare(&recording.observed);
            for row in rows.iter().filter(|row| !row.is_trivial) {
                let mark = if row.agrees { "" } else { "**differs** " };
                tables += &format!(
                    "| {} | {} | {} | {} | {mark}|\n",
                    row.name, row.real, row.simulated, row.width
                );
            }
        }
    }
    tables
}

/// Returns the line of `validation.md` for these tables. It reads their text, which is all that `blind.md` has.
fn tally(tables: &str) -> String {
    let runs: Vec<_> = tables
        .split("| --- | --- | --- | --- | --- |\n")
        .skip(1)
        .collect();
    let lines = runs
        .iter()
        .flat_map(|run| run.lines().take_while(|line| !line.is_empty()));
    let (mut all, mut agreeing, mut easy, mut widths) = (0, 0, 0, Vec::new());
    for line in lines {
        let [_, name, real, _, width, mark, _] =
            line.split('|').map(str::trim).collect::<Vec<_>>()[..]
        else {
            panic!("not a row: {line}");
        };
        let is_short = name.contains("_ms") && real.parse().is_ok_and(|ms: i64| ms < 1_000);
        all += 1;
        if mark.is_empty() {
            agreeing += 1;
            easy += usize::from(is_short || ["records_acked", "isrs_at_end"].contains(&name));
        }
        widths.extend(width.trim_end_matches(" %").parse::<u32>());
    }
    widths.sort_unstable();
    let [median, high] =
        [50, 90].map(|percent| widths.get(widths.len() * percent / 100).unwrap_or(&0));
    format!(
        "| {agreeing} of {all} | {} of {} | {} of {} | {median} %, {high} % |",
        agreeing - easy,
        all - easy,
        runs.iter()
            .filter(|run| !run.contains("**differs**"))
            .count(),
        runs.len()
    )
}

fn page(title: &str, runs: &[RecordedRun]) -> String {
    let tables = tables(runs);
    format!(
        "\n# Results: {title}\n\n| rows that agree | without easy rows | runs in which all agree | width: median, 90th percentile |\n\
         | --- | --- | --- | --- |\n{}\n{tables}",
        tally(&tables)
    )
}

pub(crate) fn assert_is_documented(group: &str) {
    let comment = "<!-- Generated by kafka/validation/tests/real_clusters. Do not edit. -->\n";
    assert_data_eq!(
        comment.to_owned() + &page(group, &stored(group)),
        Data::read_from(&folder(group).join("results.md"), None).raw()
    );
}

#[test]
fn the_summary_has_the_tally_of_every_table() {
    let summary = read(&in_repository("docs/findings/validation.md")).unwrap();
    let groups = [
        "twenty",
        "new",
        "misses",
        "rule",
        "new-disk",
        "corrections",
        "controller",
        "two-faults",
        "upgrade",
        "versions",
        "faults",
        "outcomes",
        "capacity",
        "kafka-3.9",
        "kafka-0.10",
    ];
    let paths = groups.map(|group| format!("{group}/results.md"));
    for path in paths.iter().map(String::as_str).chain(["new/blind.md"]) {
        let line = format!("`{path}` {}", tally(&read(&folder(path)).unwrap()));
        assert!(summary.contains(&line), "validation.md must have: {line}");
    }
}

/// These runs cover different parts of the simulator. `.ci/full` checks all runs.
#[test]
#[ignore = "slow: .ci/run"]
fn samples_of_the_slow_folders_have_their_stored_rows() {
    for (group, id) in [
        ("faults", "mirror-restarts-4.3.2-1"),
        ("faults", "share-lag-4.4.0-1"),
        ("faults", "share-release-4.4.0-1"),
        ("faults", "timestamps-4.4.0-1"),
        ("capacity", "reassign"),
        ("kafka-3.9", "kill-restart-at-once-1"),
        ("kafka-0.10", "I-0.10.2.1-3"),
    ] {
        let table = tables(&[load(group, id)]);
        let stored = read(&folder(group).join("results.md")).unwrap();
        assert!(stored.contains(&table), "{group}/results.md lacks {table}");
    }
}

#[test]
#[ignore = "slow: .ci/run"]
fn new_runs_have_their_documented_results() {
    assert_is_documented("new");
}

#[test]
#[ignore = "slow: .ci/full searches"]
fn misses_have_their_documented_results() {
    assert_is_documented("misses");
}

#[test]
#[ignore = "slow: .ci/full searches"]
fn runs_with_and_without_a_rule_have_their_documented_results() {
    assert_is_documented("rule");
}

#[test]
#[ignore = "slow: .ci/full searches"]
fn runs_of_other_versions_have_their_documented_results() {
    assert_is_documented("versions");
}

/// Each of these runs shows a rule in which versions differ, and the row shows that rule.
#[test]
fn the_rules_of_other_versions_predict_their_recordings() {
    for (id, rows) in [
        // A failing shutdown ends after 15 s in 3.0, and after 10 s from 3.1 on.
        ("shutdown-gives-up-3.0.2", &["isrs_at_end"][..]),
        ("shutdown-gives-up-3.2.3", &["isrs_at_end", "leaders"]),
        // A resumed broker reads two requests of a closed connection.
        ("paused-leader-duplicates-4.2.2", &["records_duplicated"]),
        // The report of a new disk starts no election.
        (
            "new-disk-stays-offline-4.3.2",
            &["leaders", "records_failed"],
        ),
        // A process that cannot register yet leaves the ISRs in 4.3, but not in 3.8.
        ("follower-new-disk-3.8.1", &["election_first_ms"]),
        ("follower-new-disk-4.3.2", &["election_first_ms"]),
    ] {
        let all = load("versions", id).rows(1);
        for name in rows {
            let row = all.iter().find(|row| row.name.starts_with(name));
            assert!(row.expect(name).agrees, "{id}: {row:?}");
        }
    }
}

#[test]
#[ignore = "slow: .ci/run"]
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

#[test]
#[ignore = "slow: .ci/full searches"]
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
        assert!(run.row(row).agrees, "{id}");
        run.scenario = run.scenario.with_overrides(&[(key, value)]).unwrap();
        assert!(!run.row(row).agrees, "{id} with {key} = {value}");
    }
}

/// Brokers 2 and 4 are paused, and both leave other ISRs.
#[test]
fn removed_brokers_are_compared_for_each_partition() {
    let mut run = load("new", "overlapping-pauses-4.4.0");
    let prediction = run.predict(1, false).unwrap();
    let agrees = |run: &RecordedRun| {
        let rows = prediction.compare(&run.recording.observed);
        let is_wanted = |row: &&PredictionRow| row.name.starts_with("isr_removed_brokers");
        rows.iter().find(is_wanted).unwrap().agrees
    };

    assert!(agrees(&run));
    for (_, event) in run.recording.observed.events.as_mut().unwrap() {
        if let RecordedEvent::Isr {
            partition: 1, to, ..
        } = event
        {
            to.insert(2);
        }
    }
    assert!(!agrees(&run));
}

#[test]
fn an_outage_until_the_end_is_a_gap() {
    let mut run = load("faults", "slow-link-4.4.0-1");
    let text = "title = 't'\nduration = '30s'\nbrokers = 1\ntopic = [{ name = 't', replicas = [1] }]\n\
                producer = [{ name = 'p', rate = '10/s' }]\n\
                fault = [{ name = 'f', kind = 'crash', broker = 1, at = '10s' }]";
    run.scenario = Scenario::parse(text, "outage").unwrap();
    run.recording
        .observed
        .values
        .insert("ack_gap_ms_worst".into(), 20_000.into());
    assert!(run.row("ack_gap_ms_worst").agrees);
}

/// The ranges are those of the timers: a check every 5 s, and ticks of 3 s after pings every 2 s.
#[test]
fn seeds_vary_the_phases_of_isr_checks_and_zookeeper_sessions() {
    for (id, width_min_ms) in [("K-0.10.2.1-1", 4_000), ("D-0.10.2.1-1", 3_000)] {
        let row = load("kafka-0.10", id).row("isr_shrink_first_ms");
        let ends: Vec<_> = row
            .simulated
            .split(' ')
            .filter_map(|word| word.parse::<i64>().ok())
            .collect();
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
    assert_eq!(run.row("isr_shrinks").simulated, "0");
}

/// This broker needed 5 s to return.
#[test]
fn a_prediction_has_the_start_up_time_of_its_setup() {
    let mut run = load("new", "empty-disk-4.4.0");
    for (broker_ms, agrees) in [(5_000, true), (1_000, false)] {
        run.recording.setup.startup = Some(Startup {
            broker_ms,
            controller_ms: 0,
        });
        assert_eq!(run.row("unfenced_last_ms").agrees, agrees);
    }
}

#[test]
fn the_controller_removes_the_old_replicas_of_a_reassignment() {
    let run = load("faults", "broker-drained-4.4.0-1");
    let changes = crate::incidents::read_text(&run.recording.log.join("\n"))
        .history
        .changes;
    let authors = changes.iter().map(|change| {
        [
            change.author_of(MembershipChange::Joined),
            change.author_of(MembershipChange::Left),
        ]
    });
    assert_eq!(
        authors.into_iter().collect::<Vec<_>>(),
        [[Author::Leader, Author::Controller]; 2]
    );
    assert!(run.row("isr_shrinks_by_leader").is_trivial);
}
