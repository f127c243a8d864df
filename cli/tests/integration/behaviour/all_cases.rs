//! Tests that cover every regression case, and the events of five runs. `../../guard.rs` pins the results of each case.

use std::collections::HashSet;
use std::path::{Path, PathBuf};

use isrlab_scenarios::{OutsideFiles, Scenario};
use isrlab_sim::engine::SimTime;
use isrlab_sim::event::{Event, Interest, Observer};
use isrlab_sim::{RunOptions, Simulation};
use sha2::{Digest, Sha256};
use snapbox::{assert_data_eq, file};

use crate::cases;
use crate::common::{Lab, files, root};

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

/// Returns the source of the tests that read cases. This file does not count.
fn source_of_tests() -> String {
    let folders = ["cli/tests/integration", "scenarios/tests/integration"];
    let mut source = String::new();
    for path in folders
        .iter()
        .flat_map(|folder| files(&root().join(folder)))
    {
        if path.extension() == Some("rs".as_ref()) && !path.ends_with("all_cases.rs") {
            source += &std::fs::read_to_string(path).unwrap();
        }
    }
    source
}

/// Overwriting `guard.csv` can store a regression, so a case must also state its right result.
#[test]
fn every_case_has_an_expectation_or_a_test_that_names_it() {
    let source = source_of_tests();
    let quoted = source.split('"');
    let file_stems = source
        .split(".toml")
        .filter_map(|before| before.rsplit(['"', ' ', '/']).next());
    let named: HashSet<&str> = quoted.chain(file_stems).collect();

    let mut unchecked = Vec::new();
    for path in scenarios(cases::FOLDER) {
        let name = path.file_stem().unwrap().to_str().unwrap();
        if named.contains(name) {
            continue;
        }
        let scenario = Scenario::from_path(&path, OutsideFiles::Refuse);
        let has_expectation = scenario.is_ok_and(|scenario| !scenario.expectations().is_empty());

        // In a case that may fail, a violated expectation only changes the table.
        if !(has_expectation && must_pass(&path)) {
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
#[ignore = "millions of events as JSON: .ci/full searches"]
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
    assert_data_eq!(digests, file!["../../events.txt"].raw());
}
