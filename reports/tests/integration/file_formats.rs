//! Every file of a replay, byte for byte.

use std::path::Path;

use isrlab_reports::table::{Column, EVENT_TABLES, csv_reference};
use isrlab_runner::RunStop;
use isrlab_runner::folder::Manifest;
use snapbox::data::DataFormat;
use snapbox::{Data, assert_data_eq, file};

use crate::common::{DEMO, contents, plan, plan_of, read_csv, run, script, short_run};

#[test]
fn each_file_is_as_recorded() {
    let folder = tempfile::tempdir().unwrap();
    let plan = plan(
        &["pre-4485", "kafka-2.5"],
        2,
        1,
        Some(folder.path().to_owned()),
    );
    run(
        &plan,
        &script(|_, _, observer, _| RunStop::Finished(short_run(observer))),
    )
    .unwrap();
    for (name, bytes) in contents(folder.path())
        .iter()
        .filter(|(name, _)| name.ends_with(".csv"))
    {
        // As binary data, so that the line endings count.
        let golden = Path::new(env!("CARGO_MANIFEST_DIR"))
            .join("tests/golden")
            .join(name);
        assert_data_eq!(
            Data::binary(bytes.clone()),
            Data::read_from(&golden, Some(DataFormat::Binary)).raw()
        );
    }
    let mut manifest = Manifest::find(folder.path()).unwrap().unwrap();
    assert!(manifest.files.iter().all(|entry| entry.sha256.is_some()));
    // Figures and pages have tests of their own.
    manifest.files.retain(|entry| entry.file.ends_with(".csv"));
    manifest.version = "VERSION".to_owned();
    assert_data_eq!(
        serde_json::to_string_pretty(&manifest).unwrap() + "\n",
        file!["../golden/manifest.json"].raw()
    );
}

#[test]
fn special_characters_survive() {
    let folder = tempfile::tempdir().unwrap();
    let name = "a, \"b\"\nc\r\n日本 <&>";
    let plan = plan_of(
        DEMO,
        name,
        &["pre-4485"],
        1,
        1,
        Some(folder.path().to_owned()),
    );
    run(
        &plan,
        &script(|_, _, observer, _| RunStop::Finished(short_run(observer))),
    )
    .unwrap();
    for file in ["isr_changes.csv", "timeline.csv", "summary.csv"] {
        let rows = read_csv(&folder.path().join(file));
        assert!(
            rows.len() > 1 && rows[1..].iter().all(|row| row[0] == name),
            "{file}"
        );
    }
    assert_eq!(
        Manifest::find(folder.path()).unwrap().unwrap().scenario,
        name
    );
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
