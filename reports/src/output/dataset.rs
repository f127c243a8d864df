//! The table of runs as partitioned Parquet: `runs.dataset/criterion=NAME/FIRST-END.parquet`.
//!
//! `NAME` is a profile. `FIRST-END` is a range of run numbers, with `END` exclusive.

use std::collections::BTreeMap;
use std::io::{Seek, Write};
use std::ops::Range;
use std::path::Path;

use csv::StringRecord;
use isrlab_runner::{Plan, RunError, VisitRecord};

#[cfg(feature = "parquet")]
use crate::table::write_parquet_rows;
use crate::table::{Column, Runs, Writer, identity_fields, omitted_columns, plan_columns};

const PARTITION_BY: &str = "criterion";
/// The number of rows that are held in memory.
const ROWS_MAX: usize = 65_536;

/// Checks that this build can write a data set.
///
/// # Errors
/// Fails if the feature `parquet` is disabled.
pub fn check_dataset() -> Result<(), RunError> {
    let advice = "--dataset: this build cannot write Parquet; install one with cargo install --path cli --features full";
    if cfg!(feature = "parquet") {
        Ok(())
    } else {
        Err(RunError::refused(advice))
    }
}

#[cfg(not(feature = "parquet"))]
fn write_parquet_rows(_: &Path, _: &[Column], _: &[StringRecord]) -> Result<(), RunError> {
    check_dataset()
}

/// Writes run records as a data set in `target`.
/// They are converted to CSV rows first, so that the values equal those in `runs.csv`.
pub fn write_records(
    plan: &Plan,
    runs: Range<usize>,
    records: &dyn Fn(&mut VisitRecord<'_>) -> Result<(), RunError>,
    target: &Path,
) -> Result<(), RunError> {
    let failed = |source| RunError::results("write a temporary file in", target, source);
    let mut table = tempfile::spooled_tempfile_in(16 * 1024 * 1024, target);
    let mut writer = Writer::<Runs>::new(&omitted_columns(plan));
    records(&mut |record| {
        let (cell, seed) = plan.run(record.run);
        writer.push_of(&identity_fields(plan, cell, Some(seed)), &&record);
        table.write_all(&writer.rows().take().bytes).map_err(failed)
    })?;
    table.rewind().map_err(failed)?;
    write_rows(
        plan,
        runs,
        csv::ReaderBuilder::new()
            .has_headers(false)
            .from_reader(table),
        target,
    )
}

/// Writes rows of `runs.csv` as a data set in `target`. `runs` has their run numbers.
pub fn write_rows(
    plan: &Plan,
    runs: Range<usize>,
    mut rows: csv::Reader<impl std::io::Read>,
    target: &Path,
) -> Result<(), RunError> {
    let mut columns = plan_columns::<Runs>(plan, true);
    let key = columns
        .iter()
        .position(|column: &Column| column.name == PARTITION_BY)
        .expect("every table has it");
    // Readers take this column from the name of the folder.
    columns.remove(key);
    for first in runs.clone().step_by(ROWS_MAX) {
        let mut partitions: BTreeMap<String, Vec<StringRecord>> = BTreeMap::new();
        for row in rows.records().take(ROWS_MAX) {
            let row =
                row.map_err(|error| RunError::io("read the rows for", target, error.into()))?;
            let others = row.iter().take(key).chain(row.iter().skip(key + 1));
            partitions
                .entry(row[key].to_owned())
                .or_default()
                .push(others.collect());
        }
        let name = format!("{first:010}-{:010}.parquet", runs.end.min(first + ROWS_MAX));
        for (value, rows) in partitions {
            let partition = target.join(format!("{PARTITION_BY}={value}"));
            std::fs::create_dir_all(&partition)
                .map_err(|source| RunError::results("create folder", &partition, source))?;
            write_parquet_rows(&partition.join(&name), &columns, &rows)?;
        }
    }
    Ok(())
}
