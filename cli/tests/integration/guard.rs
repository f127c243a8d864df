//! Pins the results of every library scenario and test case, so that a change of structure cannot change them unnoticed.
//!
//! `guard.csv` has the exit codes, the violations and the metrics. No wording, figure or file layout affects it.
//! A metric without a row is 0, or has no value if it can lack one. Such a metric gets a row for 0.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use isrlab_scenarios::Scenario;
use isrlab_sim::engine::SimTime;
use isrlab_sim::event::{Event, Interest, Observer};
use isrlab_sim::summary::METRICS;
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

/// Returns the profile, the name and the value of each result of a scenario.
fn results(path: &Path) -> Vec<(String, String, Value)> {
    let replay = [
        "replay",
        path.to_str().unwrap(),
        "--no-files",
        "--format",
        "json",
    ];
    let strict = Lab::new().run(&[&replay[..], &["--strict"]].concat());
    // --strict only adds ways to fail.
    let code = if strict.code == 0 {
        0
    } else {
        Lab::new().run(&replay).code
    };
    let codes = [
        ("exit code", code),
        ("exit code with --strict", strict.code),
    ];
    let mut rows =
        Vec::from(codes.map(|(name, code)| (String::new(), name.to_owned(), code.into())));
    if code == 2 {
        return rows;
    }
    let json = strict.json();
    for cell in json["cells"].as_array().unwrap() {
        let text = |value: &Value| value.as_str().unwrap().to_owned();
        let mut own = Vec::new();
        let totals = json["checks"]
            .as_array()
            .unwrap()
            .iter()
            .filter(|total| total["cell"] == cell["cell"]);
        for check in totals.map(|total| &total["check"]) {
            let Some(violation) = check.get("violation") else {
                continue;
            };
            let mut name = format!(
                "violation {}:{}",
                text(&check["name"]),
                text(&check["cause"])
            );
            name.extend(
                violation["allowed_by"]
                    .as_str()
                    .map(|setting| format!(" allowed by {setting}")),
            );
            let [records, partitions, at] =
                ["records", "partitions", "at_ns"].map(|field| &violation[field]);
            own.push((
                name,
                format!("{records} records in {partitions} partitions from {at} ns").into(),
            ));
        }
        own.extend(METRICS.iter().map(|metric| {
            (
                metric.name.to_owned(),
                cell["metrics"][metric.name]["max"].clone(),
            )
        }));
        own.sort_by_key(|(name, value): &(String, Value)| (name.clone(), value.to_string()));
        rows.extend(
            own.into_iter()
                .map(|(name, value)| (text(&cell["profile"]), name, value)),
        );
    }
    rows
}

#[test]
fn every_scenario_has_its_stored_results() {
    let mut rows = Vec::new();
    for (group, folder) in GROUPS {
        for path in &scenarios(folder) {
            let scenario = format!("{group}/{}", path.file_stem().unwrap().display());
            let results = results(path);
            // Overwriting the table must not accept a scenario of these groups that fails.
            assert!(
                group != "case" || !must_pass(path) || results[0].2 == 0,
                "{scenario} fails"
            );
            assert!(
                group != "library" || results[1].2 == 0,
                "{scenario} fails with --strict"
            );
            rows.extend(results.into_iter().map(|row| (scenario.clone(), row)));
        }
    }
    let without_value = rows.iter().filter(|(_, (.., value))| value.is_null());
    let optional = BTreeSet::from_iter(without_value.map(|(_, (_, name, _))| name));
    let mut table = csv::Writer::from_writer(Vec::new());
    table
        .write_record(["scenario", "profile", "result", "value"])
        .unwrap();
    for (scenario, (profile, name, value)) in &rows {
        let value = match (value.as_f64(), value.as_str()) {
            (Some(0.0), _) if !profile.is_empty() && !optional.contains(name) => continue,
            (Some(number), _) => ((number * 1e6).round() / 1e6).to_string(),
            (_, Some(text)) => text.to_owned(),
            _ => continue,
        };
        table
            .write_record([scenario, profile, name, &value])
            .unwrap();
    }
    let table = String::from_utf8(table.into_inner().unwrap()).unwrap();
    assert_data_eq!(table, file!["../guard.csv"].raw());
}

#[test]
fn every_case_can_be_traced() {
    for path in scenarios(cases::FOLDER).iter().filter(|it| must_pass(it)) {
        let scenario = Scenario::from_path(path, false).unwrap();
        for profile in scenario.profiles() {
            // Seconds of fetches for thousands of partitions take too long to print.
            let topics = scenario.cluster_spec(profile).unwrap().topics;
            let is_large = topics.iter().any(|it| it.partitions.len() > 1_000);
            let end = if is_large { "1ms" } else { "3s" };
            let (path, profile) = (path.to_str().unwrap(), profile.name());
            Lab::new()
                .run(&["trace", path, "--to", end, "--profile", profile])
                .code(0);
        }
    }
}

/// A digest of the time and the number of each event.
struct EventDigest(Sha256);

impl Observer for EventDigest {
    fn interest(&self) -> Interest {
        Interest::ALL
    }

    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        if let &Event::Scheduled { number } = event {
            self.0
                .update([at.as_nanos(), number].map(u64::to_le_bytes).concat());
        }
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
        "mirror-backlog",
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
