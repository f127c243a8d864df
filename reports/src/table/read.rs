//! Reads CSV files back, with errors that name file, line and column.

use std::fs::File;
use std::io::{self, BufReader, Read};
use std::path::Path;

use isrlab_runner::RunError;
use isrlab_runner::folder::open_member;
use serde::de::DeserializeOwned;

/// Reads a CSV file row by row. Columns are matched to the fields of `T` by name; other columns are ignored.
///
/// # Errors
/// Fails if the file is missing or unreadable, or if a row does not match `T`.
pub fn read_rows<T: DeserializeOwned>(
    path: &Path,
    mut visit: impl FnMut(T),
) -> Result<(), RunError> {
    let file = open_member(path)?.ok_or_else(|| RunError::input(path, None, "is missing"))?;
    let mut reader = csv::Reader::from_reader(BufReader::with_capacity(1 << 18, file));
    let header = reader
        .headers()
        .map_err(|error| csv_error(path, &error, None))?
        .clone();
    let mut record = csv::StringRecord::new();
    while reader
        .read_record(&mut record)
        .map_err(|error| csv_error(path, &error, None))?
    {
        let row = record.deserialize(Some(&header));
        visit(row.map_err(|error| csv_error(path, &error, Some((&header, &record))))?);
    }
    Ok(())
}

fn csv_error(
    path: &Path,
    error: &csv::Error,
    row: Option<(&csv::StringRecord, &csv::StringRecord)>,
) -> RunError {
    let problem = match error.kind() {
        csv::ErrorKind::Io(source) => {
            return RunError::io(
                "read",
                path,
                io::Error::new(source.kind(), source.to_string()),
            );
        }
        csv::ErrorKind::UnequalLengths {
            expected_len, len, ..
        } => {
            format!("has {len} fields, and the header has {expected_len}")
        }
        csv::ErrorKind::Utf8 { .. } => "is not UTF-8".to_owned(),
        csv::ErrorKind::Deserialize { err, .. } => match (row, err.field()) {
            (Some((header, record)), Some(field)) => {
                let text = |record: &csv::StringRecord| {
                    record.get(field as usize).unwrap_or("").to_owned()
                };
                format!(
                    "column {} is \"{}\": {}",
                    text(header),
                    text(record),
                    err.kind()
                )
            }
            _ => err.kind().to_string(),
        },
        _ => error.to_string(),
    };
    let position = row.map_or(error.position(), |(_, record)| record.position());
    RunError::input(path, line_of(path, position), problem)
}

/// Returns the line number of a position. The parser's own number is one too low if lines end with CR LF.
fn line_of(path: &Path, position: Option<&csv::Position>) -> Option<u64> {
    let before = BufReader::new(File::open(path).ok()?).take(position?.byte() + 1);
    Some(
        1 + before
            .bytes()
            .filter(|byte| matches!(byte, Ok(b'\n')))
            .count() as u64,
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(serde::Deserialize)]
    struct Row {
        a: u64,
        b: Option<f64>,
    }

    fn read(content: &str) -> Result<f64, String> {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("t.csv");
        std::fs::write(&path, content).unwrap();
        let mut sum = 0.0;
        let read = read_rows(&path, |row: Row| sum += row.a as f64 + row.b.unwrap_or(0.5));
        read.map(|()| sum).map_err(|error| {
            assert_eq!(
                error.exit_code(),
                isrlab_runner::ExitCode::BadInput,
                "{error}"
            );
            error.to_string().rsplit_once("t.csv").unwrap().1.to_owned()
        })
    }

    #[test]
    fn columns_are_found_by_name() {
        assert_eq!(read("b,x,a\r\n1.25,x,2\r\n,x,3\r\n"), Ok(6.75));
    }

    #[test]
    fn errors_name_line_and_column() {
        for end in ["\r\n", "\n"] {
            let error = |lines: &[&str]| read(&(lines.join(end) + end)).unwrap_err();
            assert_eq!(
                error(&["a,b", "1,2", "x,2"]),
                ", line 3: column a is \"x\": invalid digit found in string"
            );
            assert_eq!(
                error(&["a,b", "1,2", "1,z"]),
                ", line 3: column b is \"z\": invalid float literal"
            );
            assert_eq!(
                error(&["a,b", "1"]),
                ", line 2: has 1 fields, and the header has 2"
            );
            assert_eq!(error(&["b", "1"]), ", line 2: missing field `a`");
        }
    }
}
