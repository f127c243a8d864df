//! Writes two of a replay's tables from changes that no simulation has produced, one row at a time.

use std::path::PathBuf;

use isrlab_runner::RunError;
use isrlab_runner::folder::Folder;
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::Value;

use super::events::EventRow;
use super::files::CsvFile;
use super::format::{MillisCell, Place, TableDefinition};
use super::plan::{RowScope, identity_columns};
use super::run::{IsrRow, Rows, write_change};

/// A [`Change`](isrlab_sim::event::Change) in its serialised form, in which an unknown field is null.
pub struct SerialisedChange<'a> {
    /// The time since the start; `None` if it is unknown.
    pub at_ns: Option<u64>,
    /// The topic and the number of the affected partition; `None` for a change of a broker.
    pub partition: Option<(&'a str, usize)>,
    /// The name of the event in tables, such as `isr`.
    pub event: &'static str,
    /// The serialised details.
    pub fields: Value,
}

struct ChangeRows<'a> {
    identity: [&'a str; 3],
    /// The name and the file of each table.
    files: Vec<(String, CsvFile)>,
}

impl Rows for ChangeRows<'_> {
    fn push<Row: Serialize + JsonSchema>(&mut self, row: Row) -> Result<(), RunError> {
        let table = Row::schema_name();
        match self.files.iter_mut().find(|(name, _)| *name == table) {
            Some((_, file)) => file.push((self.identity, row)),
            None => Ok(()),
        }
    }
}

fn tables() -> [TableDefinition; 2] {
    [TableDefinition::of::<IsrRow<'_>>(), EventRow::table()]
}

/// Lists the columns of texts that [`write_changes`] writes in the manifest.
pub fn declare_change_texts(folder: &mut Folder) {
    for table in tables() {
        table.declare_texts(folder, &[]);
    }
}

/// Writes `isr_changes.csv` and `events.csv`. `identity` has the fields `scenario`, `profile` and `seed` of each row, and
/// `path_of` gets the name of each file.
///
/// # Errors
/// If `path_of` fails, or a file cannot be written.
pub fn write_changes<'a>(
    identity: [&str; 3],
    changes: impl Iterator<Item = SerialisedChange<'a>>,
    mut path_of: impl FnMut(&str) -> Result<PathBuf, RunError>,
) -> Result<(), RunError> {
    let mut rows = ChangeRows {
        identity,
        files: Vec::new(),
    };
    for table in tables() {
        let mut file = CsvFile::create(path_of(&format!("{}.csv", table.name))?)?;
        file.push(table.header(&identity_columns(None, RowScope::Run)))?;
        rows.files.push((table.name, file));
    }

    for change in changes {
        let place = change
            .partition
            .map(|(topic, partition)| Place { topic, partition });
        let at = change.at_ns.map(MillisCell);
        write_change(&mut rows, at, place, change.event, &change.fields)?;
    }

    let mut files = rows.files.into_iter();
    files.try_for_each(|(_, file)| file.into_file()?.commit())
}
