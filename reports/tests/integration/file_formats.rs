//! Every file of a replay, byte for byte.

use std::path::Path;

use isrlab_reports::run_log::EVENTS_MAX;
use isrlab_reports::table::output_reference;
use isrlab_reports::versions::versions_reference;
use isrlab_runner::VERSION;
use isrlab_runner::folder::Manifest;
use isrlab_sim::engine::SimTime;
use isrlab_sim::event::{BrokerChange, BrokerChangeKind, Change};
use itertools::Itertools;
use snapbox::data::DataFormat;
use snapbox::{Data, assert_data_eq, file};

use crate::common::{DEMO, assert_has, plan, plan_of, scripted, short_run};

#[test]
fn each_file_is_as_recorded() {
    let plan = plan(&["pre-4485", "kafka-2.5"], 2);
    let report = scripted(&plan, |_, _, observer| short_run(observer));
    let text = report.read("manifest.json");
    let manifest: Manifest = serde_json::from_str(&text).unwrap();
    // The tests of the command recompute `cells.csv`.
    for name in manifest.files.iter().filter(|name| *name != "cells.csv") {
        // As binary data, so that the line endings count.
        let golden = Path::new(env!("CARGO_MANIFEST_DIR"))
            .join("tests/golden")
            .join(name);
        assert_data_eq!(
            Data::binary(report.read(name)),
            Data::read_from(&golden, Some(DataFormat::Binary)).raw()
        );
    }
    // The digest depends on the version.
    let text = text.replace(&manifest.plan_sha256.unwrap(), "DIGEST");
    assert_data_eq!(
        text.replace(&format!("{VERSION:?}"), "\"VERSION\""),
        file!["../golden/manifest.json"].raw()
    );
}

#[test]
fn special_characters_survive() {
    let name = "a, \"b\"\nc\r\n日本 <&>";
    let plan = plan_of(DEMO, name, &["pre-4485"], 1);
    let report = scripted(&plan, |_, _, observer| short_run(observer));
    for file in [
        "isr_changes.csv",
        "events.csv",
        "timeline.csv",
        "summary.csv",
        "checks.csv",
    ] {
        assert!(
            report.rows(file).iter().all(|row| row["scenario"] == name),
            "{file}"
        );
    }
}

#[test]
fn the_column_reference_is_up_to_date() {
    assert_data_eq!(
        output_reference(),
        file!["../../../docs/reference/output.md"].raw()
    );
}

#[test]
fn the_page_about_versions_is_up_to_date() {
    assert_data_eq!(
        versions_reference(),
        file!["../../../docs/reference/versions.md"].raw()
    );
}

#[test]
fn column_names_are_unique_and_described() {
    for table in output_reference().split("\n## ") {
        let rows = table.lines().filter(|line| line.starts_with("| `"));
        assert!(
            rows.clone().map(|row| row.split('|').nth(1)).all_unique(),
            "{table}"
        );
        let header = table.lines().find(|line| line.starts_with('|'));
        let separators = |line: &str| line.matches('|').count();
        for row in rows {
            assert!(row.ends_with(". |"), "{row}");
            assert_eq!(Some(separators(row)), header.map(separators), "{row}");
        }
    }
}

#[test]
#[ignore = "slow: .ci/run"]
fn the_limit_of_the_log_is_reported_and_cuts_no_changes_from_the_tables() {
    // The logs of several profiles divide the limit. Five get the smallest share.
    let profiles = [
        "pre-4485",
        "proposed-4485",
        "post-4485",
        "epoch-start",
        "equal-leo",
    ];
    let limit = EVENTS_MAX / profiles.len();
    let report = scripted(&plan(&profiles, 1), |spec, _, observer| {
        let event = Change::Broker(BrokerChange {
            broker: 1,
            kind: BrokerChangeKind::Registered,
        })
        .into();
        if spec.profile.name() == profiles[0] {
            (0..limit).for_each(|_| observer.event(SimTime::ZERO, &event));
        }
        short_run(observer)
    });

    let isr_changes = 2 * profiles.len();
    assert_eq!(report.rows("isr_changes.csv").len(), isr_changes);
    assert_eq!(
        report.read("events.csv").lines().count(),
        1 + limit + isr_changes
    );
    assert_has(&report.read("timeline.svg"), &["Incomplete:"]);
    for text in [report.document.text(), report.document.page()] {
        assert_has(&text, &["events in memory was reached at 20.00 s"]);
    }
}
