//! The regression scenarios in `tests/cases`. `cli/tests/guard.rs` checks the expectations of each.

use std::path::{Path, PathBuf};

use isrlab_scenarios::{OutsideFiles, Scenario};

use crate::outcome::unmet_expectations;

fn files() -> impl Iterator<Item = PathBuf> {
    let entries = |folder: PathBuf| {
        folder
            .read_dir()
            .unwrap()
            .map(|entry| entry.unwrap().path())
            .filter(|path| !path.ends_with(".DS_Store"))
    };
    entries(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/cases")).flat_map(entries)
}

/// Returns the path of a file, whatever its subject.
pub(crate) fn path(file: &str) -> PathBuf {
    files().find(|path| path.ends_with(file)).expect(file)
}

/// Loads a scenario with more tables.
pub(crate) fn load(name: &str, tables: &str) -> Scenario {
    let text = std::fs::read_to_string(path(&format!("{name}.toml"))).unwrap();
    Scenario::parse(&(text + tables), name).unwrap()
}

pub(crate) fn set(scenario: &Scenario, pairs: &str) -> Scenario {
    let pairs = pairs.split(' ').filter_map(|pair| pair.split_once('='));
    scenario
        .with_overrides(&pairs.into_iter().collect::<Vec<_>>())
        .unwrap()
}

#[test]
fn the_case_of_a_defect_fails_with_its_fix() {
    for defect in ["KAFKA-15510", "KAFKA-18138", "KAFKA-20034"] {
        let file = path(&format!("{}.toml", defect.to_lowercase()));
        let text = std::fs::read_to_string(file).unwrap();
        let text = format!("fixed = '{defect}'\n") + &text.replace("\ndefects = ", "\n# ");
        let fixed = Scenario::parse(&text, defect).unwrap();
        let unmet = unmet_expectations(&fixed, &fixed.profiles()[0], fixed.seed());
        assert_ne!(unmet, "", "{defect}");
    }
}

#[test]
fn a_delivery_timeout_below_the_request_timeout_is_refused() {
    let file = path("delivery-below-request-timeout.toml");
    let error = Scenario::from_path(file, OutsideFiles::Refuse)
        .unwrap_err()
        .to_string();
    let reason = "delivery.timeout.ms is 10s; it must be at least linger.ms + request.timeout.ms";
    assert!(error.contains(reason), "{error}");
}

/// Kafka 3.3 opens its ports before it is unfenced, and 4.4 after it.
#[test]
fn no_restarted_broker_serves_its_old_epoch_however_slowly_it_applies_metadata() {
    let lines = include_str!("../cases/failover/restarted-leader.toml").lines();
    let lines = lines.map(|line| match line.split(" = ").next() {
        Some("compare") => "compare = ['kafka-3.3', 'kafka-4.4']",
        Some("fixed") => "",
        Some("\"metadata.time\"") => "'metadata.time' = '2s'",
        _ => line,
    });
    let scenario =
        Scenario::parse(&lines.into_iter().collect::<Vec<_>>().join("\n"), "slow").unwrap();
    for profile in scenario.profiles() {
        for seed in 1..=20 {
            assert_eq!(unmet_expectations(&scenario, profile, seed), "");
        }
    }
}
