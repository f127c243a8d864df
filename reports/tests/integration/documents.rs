//! Results as people and programs read them.

use isrlab_reports::{Report, document};
use isrlab_runner::{ClusterSimulator, Plan, VERSION};
use isrlab_scenarios::Scenario;
use snapbox::{assert_data_eq, file};

use crate::common::{plan, run};

fn library(name: &str) -> Report {
    let scenario = Scenario::from_library(name).unwrap();
    run(&Plan::replay(scenario, name), &ClusterSimulator).unwrap()
}

#[test]
fn the_library_scenario_reads_as_recorded() {
    let found = document::replay(&library("kafka-4485-stall"));
    assert_data_eq!(found.text(), file!["../golden/kafka-4485-stall.txt"].raw());
    assert_data_eq!(
        found.json().replace(VERSION, "VERSION"),
        file!["../golden/kafka-4485-stall.json"].raw()
    );
}

#[test]
fn many_seeds_read_as_recorded() {
    let report = run(
        &plan(&["pre-4485", "kafka-2.5"], 3, 1, None),
        &ClusterSimulator,
    )
    .unwrap();
    assert_data_eq!(
        document::replay(&report).text(),
        file!["../golden/seeds.txt"].raw()
    );
}

#[test]
fn a_scenario_about_lags_begins_with_lags() {
    let text = document::replay(&library("mirror-lag")).text();
    assert!(
        text.contains("reported") && !text.contains("Shrinks"),
        "{text}"
    );
    let headline = text.lines().nth(2).unwrap();
    assert!(headline.starts_with("✓ Mirror us keeps up"), "{text}");
}

#[test]
fn a_scenario_about_timestamps_begins_with_its_records() {
    let document = document::replay(&library("timestamps"));
    assert_eq!(
        document.verdict.headline,
        "Timestamps: 700 records accepted, 260 rejected and 240 overwritten"
    );
    let text = document.text();
    let has_row = |row: &str| {
        text.lines()
            .any(|line| line.split_whitespace().eq(row.split(' ')))
    };
    assert!(has_row("two-limits fast-c 0 60 0 29.994 s ahead"), "{text}");
    assert!(!text.contains("ISR"), "{text}");
    let text = document::replay(&library("timestamps-units")).text();
    assert!(
        text.contains("50.7 million years ahead (nanoseconds?)"),
        "{text}"
    );
}

#[test]
fn lines_fit_a_hundred_columns() {
    for name in [
        "kafka-4485-stall",
        "mirror-lag",
        "timestamps",
        "timestamps-units",
    ] {
        for line in document::replay(&library(name)).text().lines() {
            assert!(line.chars().count() <= 100, "{line}");
        }
    }
}
