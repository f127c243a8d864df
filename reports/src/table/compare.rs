//! Compares the tables of a repetition with those of the original folder, one row at a time.

use std::collections::BTreeSet;
use std::fs::File;
use std::iter::zip;
use std::path::Path;

use csv::{ByteRecord, Reader, ReaderBuilder};
use isrlab_runner::folder::{Folder, Original, checksum, open_member};
use isrlab_runner::{RunError, VERSION};
use itertools::{Itertools, chain};
use serde::Serialize;

use crate::human::{counted, listed};

/// The most characters of a value that a message quotes.
const QUOTED_CHARS_MAX: usize = 60;
/// More columns than this are counted, not named.
const NAMED_MAX: usize = 3;
/// The column of the tables that have rows for each metric, such as `cells.csv`.
const METRIC: &[u8] = b"metric";

/// How closely a table was repeated, from best to worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Agreement {
    /// The files have the same bytes.
    Identical,
    /// Every stored value was repeated, but the bytes differ. For example, a later version has added a column.
    SameValues,
    Different,
}

/// The result for one table.
#[derive(Serialize)]
pub(crate) struct TableComparison {
    /// The name of the file.
    pub name: String,
    pub agreement: Agreement,
    /// The first difference, as a clause that follows the name; empty for an identical table.
    pub detail: String,
}

/// Compares each table that either folder lists.
pub(crate) fn tables(original: &Original, repeated: &Folder) -> Vec<TableComparison> {
    let names = chain!(original.manifest.tables(), repeated.manifest.tables());
    let compare = |name: &str| {
        let (agreement, detail) = table(name, original, repeated)
            .unwrap_or_else(|error| (Agreement::Different, format!("cannot be compared: {error}")));
        TableComparison {
            name: name.to_owned(),
            agreement,
            detail,
        }
    };
    names.unique().map(compare).collect()
}

fn table(
    name: &str,
    original: &Original,
    repeated: &Folder,
) -> Result<(Agreement, String), RunError> {
    if !repeated.manifest.tables().contains(&name) {
        return Ok((Agreement::Different, "was not written again".to_owned()));
    }

    let stored_path = original.path.join(name);
    let found = checksum(&stored_path)?;
    let written = original.manifest.checksum_of(name);
    let new = repeated.manifest.checksum_of(name);
    // The manifest's checksum still shows whether a damaged folder was repeated.
    let damage = match written {
        Some(_) if written == new => "; the repetition has the checksum that manifest.json lists",
        _ => "",
    };

    let (Some(stored), Some(again)) = (reader(&stored_path)?, reader(&repeated.file(name))?) else {
        return Ok(if original.manifest.tables().contains(&name) {
            (
                Agreement::Different,
                format!("is missing from the folder{damage}"),
            )
        } else {
            (Agreement::SameValues, "is new".to_owned())
        });
    };

    Ok(
        match values(stored, again, original.version != VERSION).map_err(RunError::refused)? {
            Values::Differ(place) if written.is_some() && written != found => (
                Agreement::Different,
                format!("was changed after isrlab wrote it, and {place}{damage}"),
            ),
            Values::Differ(place) => (Agreement::Different, place),
            Values::Equal { added, noun } if !added.is_empty() && written == new => (
                Agreement::Different,
                format!(
                    "has lost {} since isrlab wrote it{damage}",
                    named(&added, noun)
                ),
            ),
            Values::Equal { added, noun } if !added.is_empty() => (
                Agreement::SameValues,
                format!("now also has {}", named(&added, &format!("new {noun}"))),
            ),
            Values::Equal { .. } if found == new => (Agreement::Identical, String::new()),
            Values::Equal { .. } => (
                Agreement::SameValues,
                "has other line ends or quotes, or another order of columns".to_owned(),
            ),
        },
    )
}

/// Lists a few columns, or counts many with this `noun`.
fn named(columns: &[String], noun: &str) -> String {
    if columns.len() > NAMED_MAX {
        counted(columns.len(), noun)
    } else {
        listed(columns)
    }
}

/// Opens a table; `None` if it does not exist.
fn reader(path: &Path) -> Result<Option<Reader<File>>, RunError> {
    let file = open_member(path)?;
    Ok(file.map(|file| ReaderBuilder::new().flexible(true).from_reader(file)))
}

/// The values of two tables, with their columns matched by name.
enum Values {
    /// All stored values were repeated. Only the repetition has the `added` columns, or rows for those metrics.
    Equal {
        added: Vec<String>,
        noun: &'static str,
    },
    /// The first difference, as a clause.
    Differ(String),
}

/// Whether two fields of a column agree. Earlier versions wrote commands with other quotes.
fn is_same(column: &[u8], stored: Option<&[u8]>, again: Option<&[u8]>) -> bool {
    let unquoted = |field: &[u8]| {
        let bytes = field.iter().copied();
        bytes.filter(|byte| !br#"'"\"#.contains(byte)).collect_vec()
    };
    stored == again || (column == b"command" && stored.map(unquoted) == again.map(unquoted))
}

/// Returns the values of the column `metric`; `None` if the table lacks it. The reader then returns to the first row.
fn metrics(table: &mut Reader<File>) -> Result<Option<BTreeSet<Vec<u8>>>, csv::Error> {
    let Some(index) = table.byte_headers()?.iter().position(|name| name == METRIC) else {
        return Ok(None);
    };
    let first_row = table.position().clone();
    let rows = table.byte_records();
    let metrics = rows
        .map_ok(|row| row.get(index).unwrap_or_default().to_vec())
        .try_collect()?;
    table.seek(first_row)?;
    Ok(Some(metrics))
}

/// Compares two tables. If the `stored` one `is_of_other_version`, it may lack the rows of some metrics.
fn values(
    mut stored: Reader<File>,
    mut again: Reader<File>,
    is_of_other_version: bool,
) -> Result<Values, csv::Error> {
    let columns = stored.byte_headers()?.clone();
    let new_columns = again.byte_headers()?.clone();
    if columns.is_empty() && !new_columns.is_empty() {
        return Ok(Values::Differ("is empty".to_owned()));
    }

    // An input file that was copied into the folder can have the same name for two columns.
    let mut unmatched = new_columns.iter().enumerate().collect_vec();
    let mut positions = Vec::new();
    for column in &columns {
        let Some(index) = unmatched.iter().position(|(_, name)| *name == column) else {
            let column = quoted(Some(column), 0);
            return Ok(Values::Differ(format!(
                "has the column {column}, which the repetition lacks"
            )));
        };
        positions.push(unmatched.remove(index).0);
    }

    // A later version has rows for its new metrics between the stored ones.
    let stored_metrics = if is_of_other_version {
        metrics(&mut stored)?
    } else {
        None
    };
    let metric_position = new_columns.iter().position(|name| name == METRIC);
    let mut added_metrics = BTreeSet::new();
    let mut read_again = |row: &mut ByteRecord| -> Result<bool, csv::Error> {
        while again.read_byte_record(row)? {
            let metric = metric_position.and_then(|position| row.get(position));
            match stored_metrics.as_ref().zip(metric) {
                Some((known, metric)) if !known.contains(metric) => {
                    added_metrics.insert(metric.to_vec())
                }
                _ => return Ok(true),
            };
        }
        Ok(false)
    };

    let name = |index: usize| String::from_utf8_lossy(&columns[index]).into_owned();
    let mut first = None;
    let mut differing = BTreeSet::new();
    let mut row = ByteRecord::new();
    let mut new_row = ByteRecord::new();
    // Rows are numbered as in a spreadsheet, where the header is row 1.
    for number in 2_u64.. {
        let misfit = match (
            stored.read_byte_record(&mut row)?,
            read_again(&mut new_row)?,
        ) {
            (false, false) => break,
            (true, false) => format!("has a row {number}, but the repetition ends before it"),
            (false, true) => format!("ends before row {number}, which the repetition has"),
            (true, true) if row.len() > columns.len().max(new_row.len()) => {
                format!("has more fields than columns in row {number}")
            }
            (true, true) => {
                for (index, &position) in positions.iter().enumerate() {
                    if is_same(&columns[index], row.get(index), new_row.get(position)) {
                        continue;
                    }
                    differing.insert(index);
                    first.get_or_insert_with(|| {
                        let [stored, again] = [row.get(index), new_row.get(position)];
                        let bytes = zip(stored.unwrap_or_default(), again.unwrap_or_default());
                        let equal = bytes.take_while(|(one, other)| one == other).count();
                        format!(
                            "first differs in row {number}, column {}: it has {}, and the repetition has {}",
                            name(index),
                            quoted(stored, equal),
                            quoted(again, equal)
                        )
                    });
                }
                continue;
            }
        };
        return Ok(Values::Differ(first.unwrap_or(misfit)));
    }

    // A reader needs to know whether one metric has changed, or the whole run.
    if let Some(first) = first {
        let equal = columns.len() - differing.len();
        let differing = named(&differing.into_iter().map(name).collect_vec(), "column");
        return Ok(Values::Differ(match equal {
            0 => first,
            _ => format!("{first} (the differences are only in {differing})"),
        }));
    }

    let added_columns = unmatched.iter().map(|(_, name)| *name);
    let added = chain!(added_columns, added_metrics.iter().map(Vec::as_slice));
    let added = added.map(|name| String::from_utf8_lossy(name).into_owned());
    Ok(Values::Equal {
        added: added.collect(),
        noun: if unmatched.is_empty() {
            "metric"
        } else {
            "column"
        },
    })
}

/// Quotes a field, which a damaged row may lack. Of a long one, it quotes the part around the byte at `place`.
fn quoted(field: Option<&[u8]>, place: usize) -> String {
    let Some(field) = field else {
        return "no field".to_owned();
    };
    let mut text = String::from_utf8_lossy(field).into_owned();
    if place >= QUOTED_CHARS_MAX {
        let start = text.floor_char_boundary(place - QUOTED_CHARS_MAX / 2);
        text.replace_range(..start, "…");
    }
    match text.char_indices().nth(QUOTED_CHARS_MAX) {
        Some((end, _)) => format!("\"{}…\"", &text[..end]),
        None => format!("\"{text}\""),
    }
}
