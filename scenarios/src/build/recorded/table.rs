//! Parses a CSV file of arrivals, as pandas or a spreadsheet saves it.
//!
//! The *header* is the first line with a column of times, and it shows the separator. Lines above it are titles.

use std::cell::OnceCell;

use csv::StringRecord;
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::spec::RecordedArrival;
use itertools::Itertools;

use super::number::{Decimal, DecimalMark};
use super::recording::Recording;
use super::{FileError, UNIX_TIME_MIN};
use crate::text::suggest::{excerpt, nearest};

/// Maximum number of arrivals in a CSV file.
const ROWS_MAX: usize = 10_000_000;
/// The header must be among this many lines with text, so that another kind of file is refused quickly.
const HEAD_LINES_MAX: usize = 100;
/// A header of one column fits all of these, and gets the last one. So its rows may have decimal commas.
const SEPARATORS: [u8; 4] = *b",\t|;";
/// The units of the time column, each with the power of ten that converts it to nanoseconds.
const UNITS: [(&str, i64); 4] = [("ns", 0), ("us", 3), ("ms", 6), ("s", 9)];
/// The length of `1.70001`. A spreadsheet saves a long number as it shows it, such as `1.70001E+12`.
const ROUNDED_MANTISSA_BYTES: usize = 7;

/// A CSV file whose header has been found.
pub(super) struct Table<'a> {
    text: &'a str,
    /// The byte offset of the header.
    start: usize,
    separator: u8,
    columns: Columns,
    /// See [`Self::decimal_mark`].
    decimal_mark: OnceCell<Option<DecimalMark>>,
}

impl<'a> Table<'a> {
    /// Finds the header.
    pub(super) fn open(text: &'a str) -> Result<Self, FileError> {
        // Workbooks begin with null bytes, and so does UTF-16 without a byte order mark.
        if text.lines().next().is_some_and(|line| line.contains('\0')) {
            return Err(FileError::NotText);
        }
        let Some((start, separator)) = find_header(text) else {
            // The `µ` of `Time (µs)` may be in another code page.
            let mut head = text.lines().take(HEAD_LINES_MAX);
            let is_garbled = head.any(|line| line.contains(char::REPLACEMENT_CHARACTER));
            return Err(if is_garbled {
                FileError::NotText
            } else {
                FileError::NoHeader
            });
        };

        let header = first_row(&text[start..], separator);
        let columns = Columns::find(&header).map_err(|reason| FileError::Line {
            line: line_at(text, start),
            reason,
        })?;
        Ok(Table {
            text,
            start,
            separator,
            columns,
            decimal_mark: OnceCell::new(),
        })
    }

    /// Parses all rows.
    pub(super) fn read(&self) -> Result<Recording, FileError> {
        let mut arrivals: Vec<RecordedArrival> = Vec::new();
        let mut has_values = vec![false; self.columns.count];
        for row in self.rows() {
            let error = |reason| {
                let offset = row.position().map_or(0, csv::Position::byte);
                let line = line_at(self.text, self.start + offset as usize);
                FileError::Line { line, reason }
            };
            let arrival = self.arrival(&row).map_err(error)?;
            if arrivals.last().is_some_and(|last| last.at > arrival.at) {
                return Err(error("is earlier than the row before".to_owned()));
            }
            if arrivals.len() == ROWS_MAX {
                return Err(error(format!("has more than {ROWS_MAX} rows")));
            }

            arrivals.push(arrival);
            for (has_values, cell) in has_values.iter_mut().zip(&row) {
                *has_values = *has_values || !content(cell).is_empty();
            }
        }

        if arrivals.is_empty() {
            return Err(FileError::Empty);
        }
        let ignored = self.columns.describe_ignored(&has_values);
        let ignored = ignored.map(|reason| (line_at(self.text, self.start), reason));
        Ok(Recording::new(arrivals, ignored))
    }

    /// Returns the rows below the header, except those that have nothing but an index.
    fn rows(&self) -> impl Iterator<Item = StringRecord> {
        let rows = split_rows(&self.text[self.start..], self.separator).skip(1);
        rows.filter(|row| {
            // The first cell of a shorter row may be a whole line with another separator.
            let is_complete = row.len() > self.columns.last_named;
            let index_columns = if is_complete {
                self.columns.first_named
            } else {
                0
            };
            has_values_from(row, index_columns)
        })
    }

    /// Parses one row. The error is the reason for a [`FileError::Line`].
    fn arrival(&self, row: &StringRecord) -> Result<RecordedArrival, String> {
        let columns = &self.columns;
        if row.len() <= columns.last_named || has_values_from(row, columns.count) {
            let (found, wanted) = (row.len(), columns.count);
            let hint = if found > wanted && self.separator == b',' {
                "; a number with a comma needs quotes, or semicolons between the columns"
            } else {
                ""
            };
            return Err(format!(
                "has {found} columns, but the header has {wanted}{hint}"
            ));
        }

        let at = self.time(row)?;
        let records = columns.records.map(|column| self.records(&row[column]));
        Ok(RecordedArrival {
            at,
            records: records.transpose()?,
        })
    }

    fn time(&self, row: &StringRecord) -> Result<SimTime, String> {
        let (unit, power) = self.columns.unit;
        let in_column = |problem: &str| format!("column time_{unit} {problem}");
        let text = content(row.get(self.columns.time).unwrap_or_default());
        let number = self.number(text).map_err(in_column)?;
        let nanos = number.scaled(power);
        let nanos = nanos.ok_or_else(|| in_column("is too large for its unit"))?;
        let at = SimTime::ZERO + SimDuration::from_nanos(nanos);

        // All rows of a recording would get the same time.
        let is_rounded = |(mantissa, _): (&str, _)| mantissa.len() <= ROUNDED_MANTISSA_BYTES;
        if at >= UNIX_TIME_MIN && text.split_once("E+").is_some_and(is_rounded) {
            return Err(in_column(
                "has a Unix time that a spreadsheet has rounded; format the column as a number, and save it again",
            ));
        }
        Ok(at)
    }

    fn records(&self, cell: &str) -> Result<u32, String> {
        let number = self.number(content(cell));
        let number = number.map_err(|problem| format!("column records {problem}"))?;
        let count = number.integer().and_then(|count| i32::try_from(count).ok());
        count
            .map(i32::unsigned_abs)
            .ok_or_else(|| format!("column records is not an integer from 0 to {}", i32::MAX))
    }

    /// Parses the content of a cell. The error follows the name of its column.
    fn number(&self, text: &str) -> Result<Decimal, &'static str> {
        if text.is_empty() {
            return Err("is empty; write a number, or remove the row");
        }

        // A point is the decimal mark of a plain CSV file. Other separators are common where it separates thousands.
        let is_plain = self.separator == b',' || self.columns.count == 1;
        let mark = if text.contains(['.', ',']) {
            let usual = (is_plain && !text.contains(',')).then_some(DecimalMark::Point);
            self.decimal_mark().or(usual)
        } else {
            Some(DecimalMark::Point)
        };

        let number = Decimal::parse(text, mark.unwrap_or(DecimalMark::Point));
        match (number, mark) {
            (Some(number), Some(_)) => Ok(number),
            (Some(_), None) => Err(
                "is ambiguous, because a mark before three digits may separate thousands or decimals; \
                 save the numbers without a thousands separator, or with a fourth decimal",
            ),
            (None, _) if DecimalMark::shown_by(text).is_some() => Err(
                "has another decimal mark than an earlier number; use only points or only commas",
            ),
            // A French spreadsheet separates thousands with a no-break space.
            (None, _) if text.contains(char::REPLACEMENT_CHARACTER) => {
                Err("has a character of another encoding; save the file as CSV in UTF-8")
            }
            (None, _) if text.starts_with(char::is_alphabetic) => {
                Err("is not a number of 0 or more, but a word; remove any row of totals or units")
            }
            (None, _) => Err("is not a number of 0 or more"),
        }
    }

    /// Returns the mark of the first number that shows it. This may read all rows, so it waits until a number needs it.
    fn decimal_mark(&self) -> Option<DecimalMark> {
        let shown_by = |row: StringRecord| {
            let columns = [self.columns.time].into_iter().chain(self.columns.records);
            let mut cells = columns.filter_map(|column| row.get(column));
            cells.find_map(|cell| DecimalMark::shown_by(content(cell)))
        };
        *self
            .decimal_mark
            .get_or_init(|| self.rows().find_map(shown_by))
    }
}

/// Returns the byte offset of the header, and the separator that splits it into the most columns.
fn find_header(text: &str) -> Option<(usize, u8)> {
    let mut end = 0;
    let lines = text.split_inclusive(['\r', '\n']).filter_map(|line| {
        end += line.len();
        (!line.trim().is_empty()).then_some(end - line.len()..end)
    });
    let lines = lines.take(HEAD_LINES_MAX).collect_vec();
    let head = &text[..lines.last()?.end];

    // A quoted name may have several lines. Still each line is tried, because a title may have a stray quote.
    lines.iter().find_map(|line| {
        let start = line.start;
        let splits = SEPARATORS.map(|separator| (separator, first_row(&head[start..], separator)));
        let headers = splits
            .iter()
            .filter(|(_, row)| row.iter().any(|name| time_unit(name).is_some()));
        let (separator, _) = headers.max_by_key(|(_, row)| row.len())?;
        Some((start, *separator))
    })
}

fn split_rows(text: &str, separator: u8) -> impl Iterator<Item = StringRecord> {
    let reader = csv::ReaderBuilder::new()
        .delimiter(separator)
        .has_headers(false)
        .flexible(true)
        .from_reader(text.as_bytes());
    let rows = reader.into_records();
    rows.map(|row| row.expect("the text is UTF-8, and rows may have any length"))
}

fn first_row(text: &str, separator: u8) -> StringRecord {
    split_rows(text, separator).next().unwrap_or_default()
}

/// Removes the spaces around a cell. The CSV parser also keeps quotes that follow a space.
fn content(cell: &str) -> &str {
    cell.trim_matches(|c: char| c.is_whitespace() || c == '"')
}

fn has_values_from(row: &StringRecord, column: usize) -> bool {
    let mut cells = row.iter().skip(column);
    cells.any(|cell| !content(cell).is_empty())
}

/// Returns the number of the first line with text from a byte offset on. A lone carriage return also ends a line.
fn line_at(text: &str, offset: usize) -> usize {
    let rest = text[offset..].trim_start_matches(['\r', '\n']);
    let before = &text[..text.len() - rest.len()];
    1 + before.matches(['\r', '\n']).count() - before.matches("\r\n").count()
}

/// Removes spaces and punctuation from a column's name, so that `Time (ms)` and `Time, ms` equal `time_ms`.
fn normalize(name: &str) -> String {
    // Without these, `time,s` would be one column, and a `µs` that an encoding has damaged would be seconds.
    let is_kept =
        |c: char| c.is_alphanumeric() || [',', '?', char::REPLACEMENT_CHARACTER].contains(&c);
    let name = name
        .to_lowercase()
        .replace(['µ', 'μ'], "u")
        .replace(", ", "");
    name.replace(|c| !is_kept(c), "")
}

/// Returns the entry of [`UNITS`] for the name of a time column.
fn time_unit(name: &str) -> Option<(&'static str, i64)> {
    // The word "times" does not say that they are seconds.
    if name.to_lowercase().contains("times") {
        return None;
    }
    let name = normalize(name);
    let unit = name.strip_prefix("time")?;
    UNITS.into_iter().find(|(known, _)| *known == unit)
}

/// Returns the index of the only column whose name has a meaning to `parse`, with that meaning.
/// Of several columns, the one with the `documented` name counts.
fn find_column<T: Copy>(
    header: &StringRecord,
    parse: impl Fn(&str) -> Option<T>,
    documented: impl Fn(T) -> String,
) -> Result<Option<(usize, T)>, &'static str> {
    let names = header.iter().enumerate();
    let columns = names.filter_map(|(index, name)| Some((index, parse(name)?)));
    let best = columns.max_set_by_key(|&(index, meaning)| {
        content(&header[index]).eq_ignore_ascii_case(&documented(meaning))
    });
    best.into_iter()
        .at_most_one()
        .map_err(|_| "has two columns of the same kind")
}

/// The indexes of the columns, and the unit of the times.
struct Columns {
    count: usize,
    /// The columns before this one are empty, or number the rows as pandas does.
    first_named: usize,
    last_named: usize,
    time: usize,
    unit: (&'static str, i64),
    records: Option<usize>,
}

impl Columns {
    /// Finds the columns by their names. The error is the reason for a [`FileError::Line`].
    fn find(header: &StringRecord) -> Result<Columns, String> {
        let (time, unit) = find_column(header, time_unit, |(unit, _)| format!("time_{unit}"))?
            .ok_or("has a stray quote")?;
        let records = |name: &str| (normalize(name) == "records").then_some("records");
        let records = find_column(header, records, str::to_owned)?.map(|(index, _)| index);

        // Ignoring a misspelt `records` would change the load.
        let resembles_records = |name| nearest(content(name), ["records"].into_iter()).is_some();
        if records.is_none()
            && let Some(index) = header.iter().position(resembles_records)
        {
            let number = index + 1;
            return Err(format!(
                "has an unknown name in column {number}; did you mean \"records\"?"
            ));
        }

        // pandas calls its index `Unnamed: 0` after reading it again, and `index` after `reset_index`.
        let is_named = |name| {
            let name = normalize(name);
            let stem = name.trim_end_matches(|c: char| c.is_ascii_digit());
            !(name.is_empty() || matches!(stem, "unnamed" | "index"))
        };
        let named = header.iter().positions(is_named).minmax().into_option();
        let (first_named, last_named) = named.expect("the time column has a name");
        Ok(Columns {
            count: header.len(),
            first_named,
            last_named,
            time,
            unit,
            records,
        })
    }

    /// Lists the other columns that have values by their numbers; `None` without any.
    fn describe_ignored(&self, has_values: &[bool]) -> Option<String> {
        let numbers = (self.first_named..self.count)
            .filter(|&index| has_values[index] && index != self.time && Some(index) != self.records)
            .map(|index| index + 1)
            .collect_vec();
        let subject = match numbers[..] {
            [] => return None,
            [number] => format!("column {number} is"),
            _ => format!("columns {} are", excerpt(&numbers.iter().join(", "))),
        };
        let (unit, _) = self.unit;
        Some(format!(
            "{subject} ignored, because isrlab reads only time_{unit} and records"
        ))
    }
}
