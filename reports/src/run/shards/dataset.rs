//! The table of runs as partitioned Parquet: `runs.dataset/criterion=NAME/FIRST-END.parquet`.
//! Workers write the files, so the data set needs no merge.

use super::pieces::Piece;
use super::{Sharded, create_folder, entries, unique};
use crate::error::ReportError;
use crate::folder::{DATASET, Folder, SHARDS};
use crate::run::Plan;
use crate::run::sweep::{open, tables};
#[cfg(feature = "parquet")]
use crate::table::write_parquet_rows;
use crate::table::{Column, Runs, Writer};
use csv::StringRecord;
use std::collections::BTreeMap;
use std::io::{Seek, Write};
use std::ops::Range;
use std::path::{Path, PathBuf};

const PARTITION_BY: &str = "criterion";
/// Rows held in memory.
const ROWS_MAX: usize = 65_536;

/// Refuses a data set if this build cannot write Parquet.
pub fn check_dataset() -> Result<(), ReportError> {
    let advice = "--dataset: this build cannot write Parquet; install one with cargo install --path cli --features full";
    if cfg!(feature = "parquet") { Ok(()) } else { Err(ReportError::refused(advice)) }
}

#[cfg(not(feature = "parquet"))]
fn write_parquet_rows(_: &Path, _: &[Column], _: &[StringRecord]) -> Result<(), ReportError> {
    check_dataset()
}

/// Adds the data set to a finished sweep, unless it has one.
pub fn dataset_of_table(sweep: &Path) -> Result<(), ReportError> {
    let (folder, _, plan) = open(sweep, 1)?;
    if folder.file(DATASET).exists() {
        return Ok(());
    }
    let (table, staged) = (folder.file("runs.csv"), stage(&folder)?);
    let rows =
        csv::Reader::from_path(&table).map_err(|error| ReportError::io("read", &table, error.into()))?;
    write_rows(&plan, 0..plan.runs(), rows, &staged)?;
    rename(&staged, &folder.file(DATASET))?;
    folder.remove_tree(SHARDS)
}

impl Sharded {
    /// Moves the files of the workers into the data set, and writes those of workers that died.
    pub fn publish_dataset(&self) -> Result<(), ReportError> {
        if self.folder.file(DATASET).exists() {
            return Ok(());
        }
        let staged = stage(&self.folder)?;
        for piece in self.all_pieces()? {
            if !folder_of(&piece).exists() {
                write_piece(&self.plan, &piece)?;
            }
            // After a crash, a half-empty folder must not look complete.
            let taken = folder_of(&piece).with_extension(unique());
            rename(&folder_of(&piece), &taken)?;
            for partition in entries(&taken)? {
                let target = staged.join(partition.file_name().unwrap_or_default());
                create_folder(&target)?;
                for file in entries(&partition)? {
                    rename(&file, &target.join(file.file_name().unwrap_or_default()))?;
                }
            }
        }
        rename(&staged, &self.folder.file(DATASET))
    }
}

/// Writes the runs of a journal as a small data set beside it, whole or not at all.
pub fn write_piece(plan: &Plan, piece: &Piece) -> Result<(), ReportError> {
    let staged = folder_of(piece).with_extension(unique());
    create_folder(&staged)?;
    let failed = |source| ReportError::results("write a temporary file in", &staged, source);
    let mut table = tempfile::spooled_tempfile_in(16 * 1024 * 1024, &staged);
    let mut writer = Writer::<Runs>::new(&plan.omitted_columns());
    piece.read(plan, |record| {
        let (cell, seed) = plan.run(record.run);
        writer.push_of(&plan.identity(cell, Some(seed)), &&record);
        table.write_all(&writer.rows().take().bytes).map_err(failed)
    })?;
    table.rewind().map_err(failed)?;
    let rows = csv::ReaderBuilder::new().has_headers(false).from_reader(table);
    write_rows(plan, piece.runs.clone(), rows, &staged)?;
    rename(&staged, &folder_of(piece))
}

fn write_rows(
    plan: &Plan,
    runs: Range<usize>,
    mut rows: csv::Reader<impl std::io::Read>,
    target: &Path,
) -> Result<(), ReportError> {
    let [(_, mut columns), ..] = tables(plan);
    let key =
        columns.iter().position(|column: &Column| column.name == PARTITION_BY).expect("every table has it");
    // Readers take this column from the name of the folder.
    columns.remove(key);
    for first in runs.clone().step_by(ROWS_MAX) {
        let mut partitions: BTreeMap<String, Vec<StringRecord>> = BTreeMap::new();
        for row in rows.records().take(ROWS_MAX) {
            let row = row.map_err(|error| ReportError::io("read the rows for", target, error.into()))?;
            let others = row.iter().take(key).chain(row.iter().skip(key + 1));
            partitions.entry(row[key].to_owned()).or_default().push(others.collect());
        }
        let name = format!("{first:010}-{:010}.parquet", runs.end.min(first + ROWS_MAX));
        for (value, rows) in partitions {
            let partition = target.join(format!("{PARTITION_BY}={value}"));
            create_folder(&partition)?;
            write_parquet_rows(&partition.join(&name), &columns, &rows)?;
        }
    }
    Ok(())
}

fn folder_of(piece: &Piece) -> PathBuf {
    piece.path.with_file_name(format!("{}-{}", piece.runs.start, piece.runs.end))
}

/// Creates the folder that becomes the data set when it is whole.
fn stage(folder: &Folder) -> Result<PathBuf, ReportError> {
    let staged = folder.file(SHARDS).join(unique());
    create_folder(&staged).map(|()| staged)
}

fn rename(from: &Path, to: &Path) -> Result<(), ReportError> {
    std::fs::rename(from, to).map_err(|source| ReportError::results("create", to, source))
}
