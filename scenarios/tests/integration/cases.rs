//! Small scenarios, each for a rule of Kafka that was once wrong here. One that Kafka refuses says so in its first line.

use crate::outcome::shortcomings;
use isrlab_scenarios::Scenario;
use std::path::Path;

#[test]
fn every_case_comes_out_as_in_kafka() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/cases");
    let mut files: Vec<_> = folder.read_dir().unwrap().map(|entry| entry.unwrap().path()).collect();
    files.sort();
    let mut wrong = String::new();
    for file in files {
        let text = std::fs::read_to_string(&file).unwrap();
        if let Some(reason) = text.lines().next().and_then(|line| line.strip_prefix("# refused: ")) {
            let refused = Scenario::from_path(&file).err().map(|error| error.to_string());
            if !refused.as_ref().is_some_and(|error| error.contains(reason)) {
                wrong += &format!("{} was to be refused: {refused:?}\n", file.display());
            }
            continue;
        }
        let scenario = Scenario::from_path(&file).unwrap_or_else(|error| panic!("{error}"));
        for profile in scenario.variants() {
            wrong += &shortcomings(&scenario, profile, scenario.seed());
        }
    }
    assert!(wrong.is_empty(), "\n{wrong}");
}
