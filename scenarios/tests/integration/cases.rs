//! Regression scenarios, one for each rule of Kafka. A file that must be refused begins with `# refused: REASON`.

use std::path::Path;

use isrlab_scenarios::Scenario;

use crate::outcome::unmet_expectations;

#[test]
fn every_case_behaves_like_kafka() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/cases");
    let mut files: Vec<_> = folder
        .read_dir()
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .collect();
    files.sort();
    let mut wrong = String::new();
    for file in files {
        let text = std::fs::read_to_string(&file).unwrap();
        if let Some(reason) = text
            .lines()
            .next()
            .and_then(|line| line.strip_prefix("# refused: "))
        {
            let refused = Scenario::from_path(&file, false)
                .err()
                .map(|error| error.to_string());
            if !refused.as_ref().is_some_and(|error| error.contains(reason)) {
                wrong += &format!("{} was to be refused: {refused:?}\n", file.display());
            }
            continue;
        }
        let scenario = Scenario::from_path(&file, false).unwrap_or_else(|error| panic!("{error}"));
        for profile in scenario.profiles() {
            wrong += &unmet_expectations(&scenario, profile, scenario.seed());
        }
    }
    assert!(wrong.is_empty(), "\n{wrong}");
}

/// Kafka 3.3 opens its ports before it is unfenced, and 4.4 after it.
#[test]
fn no_restarted_broker_serves_its_old_epoch_however_slowly_it_applies_metadata() {
    let lines = include_str!("../cases/restarted-leader.toml").lines();
    let lines = lines.map(|line| match line.split(" = ").next() {
        Some("compare") => "compare = ['kafka-3.3', 'kafka-4.4']",
        Some("fixed") => "",
        Some("\"metadata.time\"") => "'metadata.time' = '2s'",
        _ => line,
    });
    let scenario = Scenario::parse(&Vec::from_iter(lines).join("\n"), "slow").unwrap();
    for profile in scenario.profiles() {
        for seed in 1..=20 {
            assert_eq!(unmet_expectations(&scenario, profile, seed), "");
        }
    }
}
