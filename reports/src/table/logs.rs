//! Writes the CSV files of real logs, one row at a time. They are two of the tables of a replay.

use std::path::PathBuf;

use isrlab_logs::Logs;
use isrlab_runner::RunError;
use schemars::JsonSchema;
use serde::Serialize;

use super::events::EventRow;
use super::files::CsvFile;
use super::format::{MillisCell, Place, TableDefinition};
use super::plan::{RowScope, identity_columns};
use super::run::{IsrRow, Rows, write_change};
use crate::run_log::observed;

/// The fields `scenario`, `profile` and `seed` of each row.
const IDENTITY: [&str; 3] = ["logs", "observed", ""];

/// The name and the file of each table.
struct LogRows(Vec<(String, CsvFile)>);

impl Rows for LogRows {
    fn push<Row: Serialize + JsonSchema>(&mut self, row: Row) -> Result<(), RunError> {
        let table = Row::schema_name();
        match self.0.iter_mut().find(|(name, _)| *name == table) {
            Some((_, file)) => file.push((IDENTITY, row)),
            None => Ok(()),
        }
    }
}

/// Writes the tables of `logs`. `path_of` gets the name of each file. Times count from the first line of the logs.
///
/// # Errors
/// If `path_of` fails, or a file cannot be written.
pub fn write_logs_tables(
    logs: &Logs,
    mut path_of: impl FnMut(&str) -> Result<PathBuf, RunError>,
) -> Result<(), RunError> {
    let mut rows = LogRows(Vec::new());
    for table in [TableDefinition::of::<IsrRow<'_>>(), EventRow::table()] {
        let mut file = CsvFile::create(path_of(&format!("{}.csv", table.name))?)?;
        file.push(table.header(&identity_columns(None, RowScope::Run)))?;
        rows.0.push((table.name, file));
    }

    for change in observed::changes(logs) {
        let place = change.partition.map(|partition| Place {
            topic: &partition.topic,
            partition: partition.number as usize,
        });
        let at = change.at_ns.map(MillisCell);
        write_change(&mut rows, at, place, change.event, &change.fields)?;
    }

    let mut files = rows.0.into_iter();
    files.try_for_each(|(_, file)| file.into_file()?.commit())
}
