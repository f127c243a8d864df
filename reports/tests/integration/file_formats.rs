//! Every file of a replay, byte for byte.

use std::path::Path;

use isrlab_reports::table::{Column, EVENT_TABLES, csv_reference};
use isrlab_runner::VERSION;
use isrlab_runner::folder::Manifest;
use snapbox::data::DataFormat;
use snapbox::{Data, assert_data_eq, file};

use crate::common::{DEMO, plan, plan_of, scripted, short_run};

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
        csv_reference(),
        file!["../../../docs/reference/csv.md"].raw()
    );
}

#[test]
fn column_names_are_unique_and_described() {
    for table in &EVENT_TABLES {
        let columns = (table.columns)();
        for (
            index,
            Column {
                name, unit, doc, ..
            },
        ) in columns.iter().enumerate()
        {
            assert!(
                columns[..index].iter().all(|other| other.name != *name),
                "{name}"
            );
            assert!(doc.ends_with('.') && !unit.is_empty(), "{name}");
            assert!(!doc.contains('|'), "{name} would break the reference");
        }
    }
}
