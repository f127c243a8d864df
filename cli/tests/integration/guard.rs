//! Pins the results of every library scenario and test case, so that a change of structure cannot change them unnoticed.
//!
//! `guard.csv` has one row for each scenario and profile, with its verdicts and its main metrics.
//! No wording, figure or file layout affects it.

use std::path::{Path, PathBuf};

use isrlab_scenarios::{OutsideFiles, Scenario};
use isrlab_sim::engine::SimTime;
use isrlab_sim::event::{Event, Interest, Observer};
use isrlab_sim::summary::MetricId;
use isrlab_sim::{RunOptions, Simulation};
use serde_json::Value;
use sha2::{Digest, Sha256};
use snapbox::{assert_data_eq, file};

use crate::cases;
use crate::common::{Lab, files, root};

/// The prefix of the names in the table, and the folder with the scenarios.
const GROUPS: [(&str, &str); 4] = [
    ("library", "scenarios/library"),
    ("case", cases::FOLDER),
    ("outcome", "kafka/validation/recordings/outcomes"),
    ("timing", "kafka/validation/scenarios"),
];

const VERDICTS: [&str; 5] = ["scenario", "exit", "exit_strict", "profile", "violations"];

/// In the table, they are rounded to whole numbers.
const METRICS: [MetricId; 11] = [
    MetricId::IsrShrinks,
    MetricId::IsrExpands,
    MetricId::LeaderChanges,
    MetricId::UnderReplicatedMs,
    MetricId::UnavailableMsMax,
    MetricId::RecordsKept,
    MetricId::RecordsLost,
    MetricId::RecordsFailed,
    MetricId::RecordsDuplicated,
    MetricId::MirrorBacklogMax,
    MetricId::ShareBacklogMax,
];

/// Returns the scenario files in `folder` and below, in the order of their names.
fn scenarios(folder: &str) -> Vec<PathBuf> {
    let mut paths = files(&root().join(folder));
    paths.retain(|path| path.extension() == Some("toml".as_ref()));
    paths.sort_by(|one, other| one.file_name().cmp(&other.file_name()));
    paths
}

/// Only the cases about verdicts may fail or be refused.
fn must_pass(case: &Path) -> bool {
    !case.parent().unwrap().ends_with("verdicts")
}

/// Returns the profile, the violations and the metrics of one cell of `results`.
fn columns(results: &Value, cell: &Value) -> Vec<String> {
    let totals = results["checks"].as_array().unwrap().iter();
    let own = totals.filter(|total| total["cell"] == cell["cell"]);
    let mut violations = Vec::from_iter(own.filter_map(|total| {
        let check = &total["check"];
        let allowed_by = check.get("violation")?["allowed_by"].as_str();
        let note = allowed_by.map_or(String::new(), |setting| format!(" allowed by {setting}"));
        let [name, cause] = ["name", "cause"].map(|key| check[key].as_str().unwrap());
        Some(format!("{name}:{cause}{note}"))
    }));
    violations.sort();
    let profile = cell["profile"].as_str().unwrap().to_owned();
    let metrics = METRICS.map(|id| {
        format!(
            "{:.0}",
            cell["metrics"][id.metric().name]["max"].as_f64().unwrap()
        )
    });
    [&[profile, violations.join("; ")][..], &metrics].concat()
}

#[test]
fn every_scenario_has_its_stored_results() {
    let mut table = csv::Writer::from_writer(Vec::new());
    let header = [&VERDICTS[..], &METRICS.map(|id| id.metric().name)].concat();
    table.write_record(&header).unwrap();
    for (group, folder) in GROUPS {
        for path in &scenarios(folder) {
            let name = format!("{group}/{}", path.file_stem().unwrap().display());
            let replay = [
                "replay",
                path.to_str().unwrap(),
                "--no-files",
                "--format=json",
            ];
            let strict = Lab::new().run(&[&replay[..], &["--strict"]].concat());
            // --strict only adds ways to fail.
            let code = match strict.code {
                0 => 0,
                _ => Lab::new().run(&replay).code,
            };
            // Overwriting the table must not accept a scenario of these groups that fails.
            assert!(
                group != "case" || !must_pass(path) || code == 0,
                "{name} fails"
            );
            assert!(
                group != "library" || strict.code == 0,
                "{name} fails with --strict"
            );
            let mut start = vec![name, code.to_string(), strict.code.to_string()];
            if code == 2 {
                start.resize(header.len(), String::new());
                table.write_record(start).unwrap();
                continue;
            }
            let results = strict.json();
            for cell in results["cells"].as_array().unwrap() {
                table
                    .write_record(start.iter().chain(&columns(&results, cell)))
                    .unwrap();
            }
        }
    }
    let table = String::from_utf8(table.into_inner().unwrap()).unwrap();
    assert_data_eq!(table, file!["../guard.csv"].raw());
}

/// Returns the source of the tests that read cases. The guard itself does not count.
fn source_of_tests() -> String {
    let folders = ["cli/tests/integration", "scenarios/tests/integration"];
    let mut source = String::new();
    for path in folders
        .iter()
        .flat_map(|folder| files(&root().join(folder)))
    {
        if path.extension() == Some("rs".as_ref()) && !path.ends_with("guard.rs") {
            source += &std::fs::read_to_string(path).unwrap();
        }
    }
    source
}

/// Overwriting `guard.csv` can store a regression, so a case must also state its right result.
#[test]
fn every_case_has_an_expectation_or_a_test_that_names_it() {
    let source = source_of_tests();
    let is_named = |name: &str| {
        let is_file = |before| source.contains(&format!("{before}{name}.toml"));
        source.contains(&format!("\"{name}\"")) || ['"', ' ', '/'].into_iter().any(is_file)
    };

    let mut unchecked = Vec::new();
    for path in scenarios(cases::FOLDER) {
        let name = path.file_stem().unwrap().to_str().unwrap();
        let scenario = Scenario::from_path(&path, OutsideFiles::Refuse);
        let has_expectation = scenario.is_ok_and(|scenario| !scenario.expectations().is_empty());

        // In a case that may fail, a violated expectation only changes the table.
        let checks_itself = has_expectation && must_pass(&path);
        if !checks_itself && !is_named(name) {
            unchecked.push(name.to_owned());
        }
    }
    assert!(unchecked.is_empty(), "only the guard checks {unchecked:?}");
}

#[test]
#[ignore = "slow: .ci/full searches"]
fn every_case_can_be_traced() {
    for path in scenarios(cases::FOLDER)
        .iter()
        .filter(|file| must_pass(file))
    {
        let scenario = Scenario::from_path(path, OutsideFiles::Refuse).unwrap();
        for profile in scenario.profiles() {
            // Seconds of fetches for thousands of partitions take too long to print.
            let topics = scenario.cluster_spec(profile).unwrap().topics;
            let is_large = topics.iter().any(|topic| topic.partitions.len() > 1_000);
            let end = if is_large { "1ms" } else { "3s" };
            let (path, profile) = (path.to_str().unwrap(), profile.name());
            Lab::new()
                .run(&["trace", path, "--to", end, "--profile", profile])
                .code(0);
        }
    }
}

/// A digest of the time and the content of each event, as JSON.
struct EventDigest(Sha256);

impl Observer for EventDigest {
    fn interest(&self) -> Interest {
        Interest::ALL
    }

    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        self.0.update(at.as_nanos().to_le_bytes());
        self.0.update(serde_json::to_vec(event).unwrap());
    }
}

/// The runs have random arrivals, a failover, late messages, a mirror and shared network cards.
#[test]
fn runs_have_the_same_events_on_every_platform() {
    let mut digests = String::new();
    for name in [
        "kafka-4485",
        "broker-killed",
        "forgotten-proposal",
        "kafka-14112",
        "broker-replaced",
    ] {
        let scenario = Scenario::from_library(name).unwrap();
        let spec = scenario.cluster_spec(&scenario.profiles()[0]).unwrap();
        let mut events = EventDigest(Sha256::new());
        let options = RunOptions { sample_every: None };
        let result = Simulation::new(&spec, 1)
            .unwrap()
            .run(&options, &mut events, &mut |_| true);
        assert!(result.is_ok(), "{name}");
        digests += &format!("{:x}  {name}\n", events.0.finalize());
    }
    assert_data_eq!(digests, file!["../events.txt"].raw());
}
