//! Reads the files that a scenario names, and parses recorded arrivals from a CSV file or from the scenario itself.
//!
//! Messages name lines of a CSV file but never quote them. A scenario from a stranger must not be
//! able to print the user's files.
//!
//! An arrival is the moment at which the application passes records to its producer.

use std::io::{self, Read};
use std::path::{Component, Path, PathBuf};
use std::sync::Arc;

use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::spec::RecordedArrival;
use itertools::Itertools;

use super::check_order;
use crate::allow::check_names::{COLUMNS, ROWS};
use crate::allow::unused::UnusedSetting;
use crate::document::Location;
use crate::file::{Arrivals, Producer};
use crate::text::diagnostic::Problem;
use crate::text::read::decode;
use crate::text::suggest::{excerpt, nearest};

/// Maximum size of an input file, whose whole text stays in memory.
const BYTES_MAX: u64 = 512 * 1024 * 1024;
/// Maximum number of arrivals in a CSV file.
const ROWS_MAX: usize = 10_000_000;
/// A file that begins at this time or later has Unix times. It is in September 2001.
const UNIX_TIME_MIN: SimTime = SimTime::from_secs(1_000_000_000);

/// The description of a valid CSV file in error messages.
const ACCEPTED: &str = "a CSV file with a header: a column time_ns, time_us, time_ms or time_s in rising order, and \
                        an optional column records";

/// A file that a scenario reads: recorded arrivals, or a reassignment plan.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InputFile {
    /// The path as the scenario has it.
    pub name: String,
    /// The whole content, as it was first read.
    pub text: Arc<str>,
}

/// Finds the files of a scenario, and reads each one once.
#[derive(Clone, Debug, Default)]
pub(crate) struct InputFiles {
    /// The folder that relative paths start from; `None` if the scenario is not from a file.
    pub folder: Option<PathBuf>,
    /// Whether files may be outside that folder.
    pub allow_outside: bool,
    /// The files that have been read so far.
    pub files: Vec<InputFile>,
    /// The columns and rows of recorded arrivals that the runs do not use.
    pub unused: Vec<UnusedSetting>,
}

/// Places a producer's recorded arrivals in a run.
#[derive(Clone, Copy)]
pub(super) struct Load<'a> {
    /// The name of the `[[producer]]` table.
    pub producer: &'a str,
    /// See [`InputFiles::unix_origin`].
    pub unix_origin: SimTime,
    /// The time after which the load ends.
    pub duration: SimDuration,
}

impl Load<'_> {
    /// Reports a `part`, [`COLUMNS`] or [`ROWS`], of the arrivals at `place`, which may be empty.
    fn unused(self, part: &str, place: &str, reason: &str) -> UnusedSetting {
        let name = format!("producer.{}.{part}", self.producer);
        UnusedSetting::overruled(&name, place, reason)
    }

    /// Reports the arrivals that come after the end of the load; `None` if none does.
    fn late_rows(self, arrivals: &[RecordedArrival], place: &str) -> Option<UnusedSetting> {
        let duration = self.duration;
        let rows = arrivals.len();
        let late =
            rows - arrivals.partition_point(|arrival| arrival.at <= SimTime::ZERO + duration);
        let reason = format!(
            "the load ends at duration = {duration}, which leaves out {late} of {rows} rows with records"
        );
        (late > 0).then(|| self.unused(ROWS, place, &reason))
    }
}

/// A mistake in a recorded file. The message follows the name of the file and a colon.
#[derive(Debug, thiserror::Error)]
enum FileError {
    #[error(" cannot be found, because this scenario is not in a folder")]
    NoFolder,
    #[error(" is outside the scenario's folder; to allow that, use --allow-outside-files")]
    Outside,
    #[error(" cannot be read: {0}")]
    Io(#[from] io::Error),
    #[error(" is not a regular file")]
    NotAFile,
    #[error(" has more than {BYTES_MAX} bytes")]
    TooLarge,
    #[error(" has no rows")]
    Empty,
    #[error("{line}: {reason}")]
    Line { line: u64, reason: String },
}

impl FileError {
    /// Fails with a problem about the key `file` of the table `at`.
    fn refuse<T>(self, name: &str, at: &Location, accepted: &str) -> Result<T, Problem> {
        at.refuse("file", format!("{}:{self}", excerpt(name)), accepted)
    }
}

impl From<csv::Error> for FileError {
    fn from(error: csv::Error) -> Self {
        let reason = match error.kind() {
            csv::ErrorKind::UnequalLengths {
                expected_len, len, ..
            } => {
                format!("has {len} columns, but the header has {expected_len}")
            }
            _ => "is not valid CSV".to_owned(),
        };
        FileError::Line {
            line: error.position().map_or(1, csv::Position::line),
            reason,
        }
    }
}

impl InputFiles {
    /// Returns the Unix time that is time 0 of a run: that of the earliest row in all files with Unix times.
    /// So the recordings of several producers keep their distance.
    pub(super) fn unix_origin(&mut self, producers: &[Producer]) -> SimTime {
        let names = producers
            .iter()
            .filter_map(|table| table.arrivals.as_ref()?.file.as_ref());
        // `Self::arrivals` reports a file that cannot be read.
        let starts = names.filter_map(|name| first_time(&self.text(name).ok()?));
        let unix_starts = starts.filter(|&start| start >= UNIX_TIME_MIN);
        unix_starts.min().unwrap_or_default()
    }

    /// Returns the arrivals of a table of kind `recorded`, without those of 0 records.
    pub(super) fn arrivals(
        &mut self,
        table: &Arrivals,
        load: Load<'_>,
        at: &Location,
    ) -> Result<Vec<RecordedArrival>, Problem> {
        if table.records.is_some() && table.times.is_none() {
            return at.refuse(
                "records",
                "is given without `times`",
                "`records` together with `times`",
            );
        }
        at.require_one_of(["file", "times"], "a CSV file, or `times`")?;

        let mut arrivals = match &table.file {
            Some(name) => self.arrivals_in_file(name, load, at)?,
            None => listed_arrivals(table, at)?,
        };
        arrivals.retain(|arrival| arrival.records != Some(0));

        let place = excerpt(table.file.as_deref().unwrap_or_default());
        self.unused.extend(load.late_rows(&arrivals, &place));
        Ok(arrivals)
    }

    /// Returns the rows of a CSV file, at their times in the run.
    fn arrivals_in_file(
        &mut self,
        name: &str,
        load: Load<'_>,
        at: &Location,
    ) -> Result<Vec<RecordedArrival>, Problem> {
        let parsed = parse_rows(&self.read(name, at, ACCEPTED)?);
        let (columns, mut arrivals) = parsed.or_else(|error| error.refuse(name, at, ACCEPTED))?;
        if let Some(reason) = columns.describe_ignored() {
            let header = format!("{}:1", excerpt(name));
            self.unused.push(load.unused(COLUMNS, &header, &reason));
        }

        if arrivals[0].at >= UNIX_TIME_MIN {
            for arrival in &mut arrivals {
                arrival.at = SimTime::ZERO + (arrival.at - load.unix_origin);
            }
        }
        Ok(arrivals)
    }

    /// Returns the text of the file `name`, which is the value of `file` in the table `at`.
    pub(super) fn read(
        &mut self,
        name: &str,
        at: &Location,
        accepted: &str,
    ) -> Result<Arc<str>, Problem> {
        self.text(name)
            .or_else(|error| error.refuse(name, at, accepted))
    }

    /// Returns the text of a file. Only the first call for a name reads the disk.
    fn text(&mut self, name: &str) -> Result<Arc<str>, FileError> {
        if let Some(cached) = self.files.iter().find(|cached| cached.name == name) {
            return Ok(cached.text.clone());
        }

        let path = self.path(name)?;
        if !path.metadata()?.is_file() {
            return Err(FileError::NotAFile);
        }
        let mut bytes = Vec::new();
        // Reading one byte more than the limit shows whether the file exceeds it.
        let mut file = std::fs::File::open(path)?.take(BYTES_MAX + 1);
        let length = file.read_to_end(&mut bytes)?;
        if length as u64 > BYTES_MAX {
            return Err(FileError::TooLarge);
        }

        // Only ASCII matters in these files, so a title or a note may be in any code page.
        let text: Arc<str> = decode(&bytes).text.into();
        self.files.push(InputFile {
            name: name.to_owned(),
            text: text.clone(),
        });
        Ok(text)
    }

    /// Resolves a name against the scenario's folder. Unless `allow_outside` is set, the file must be within
    /// that folder, also after following symbolic links.
    fn path(&self, name: &str) -> Result<PathBuf, FileError> {
        let folder = Path::new(".").join(self.folder.as_ref().ok_or(FileError::NoFolder)?);
        let path = folder.join(name);
        if self.allow_outside {
            return Ok(path);
        }

        // The name is checked first, so that the error does not reveal whether an outside file exists.
        let stays_inside = Path::new(name)
            .components()
            .all(|part| matches!(part, Component::Normal(_) | Component::CurDir));
        if stays_inside && path.canonicalize()?.starts_with(folder.canonicalize()?) {
            return Ok(path);
        }
        Err(FileError::Outside)
    }
}

/// Returns the arrivals in the keys `times` and `records`.
fn listed_arrivals(table: &Arrivals, at: &Location) -> Result<Vec<RecordedArrival>, Problem> {
    let times = table.times.as_deref().unwrap_or_default();
    check_order(times, PartialOrd::le, at.entry("times"))?;
    if table.records.is_some() {
        at.require_length("records", times.len())?;
    }

    let arrivals = times.iter().enumerate().map(|(index, at)| RecordedArrival {
        at: at.time(),
        records: table.records.as_ref().map(|records| records[index]),
    });
    Ok(arrivals.collect())
}

fn csv_reader(text: &str) -> csv::Reader<&[u8]> {
    csv::ReaderBuilder::new()
        .trim(csv::Trim::All)
        .from_reader(text.as_bytes())
}

/// Returns the time of the first row of a CSV file; `None` if the file has a mistake up to there.
fn first_time(text: &str) -> Option<SimTime> {
    let mut reader = csv_reader(text);
    let columns = Columns::find(reader.headers().ok()?).ok()?;
    let row = reader.records().next()?.ok()?;
    Some(columns.parse_row(&row).ok()?.at)
}

/// Parses a CSV file of arrivals. The result has at least one, with the time that the file gives.
fn parse_rows(text: &str) -> Result<(Columns, Vec<RecordedArrival>), FileError> {
    let mut reader = csv_reader(text);
    let columns = Columns::find(reader.headers()?)?;

    let mut arrivals: Vec<RecordedArrival> = Vec::new();
    let mut row = csv::StringRecord::new();
    while reader.read_record(&mut row)? {
        let error = |reason| FileError::Line {
            line: row.position().map_or(1, csv::Position::line),
            reason,
        };
        let arrival = columns.parse_row(&row).map_err(error)?;
        if arrivals.last().is_some_and(|last| last.at > arrival.at) {
            return Err(error("is earlier than the row before".to_owned()));
        }
        if arrivals.len() == ROWS_MAX {
            return Err(error(format!("has more than {ROWS_MAX} rows")));
        }
        arrivals.push(arrival);
    }

    if arrivals.is_empty() {
        return Err(FileError::Empty);
    }
    Ok((columns, arrivals))
}

/// The indexes of the columns, and the unit of the times.
struct Columns {
    time: usize,
    /// The end of the time column's name, such as `ms`.
    unit: String,
    records: Option<usize>,
    ignored: Vec<usize>,
}

impl Columns {
    /// Parses one arrival. The error is the reason for a [`FileError::Line`].
    fn parse_row(&self, row: &csv::StringRecord) -> Result<RecordedArrival, String> {
        let unit = &self.unit;
        let Ok(since_start) = format!("{}{unit}", &row[self.time]).parse::<SimDuration>() else {
            return Err(format!("has no plain decimal number in column time_{unit}"));
        };

        let records_max = i32::MAX as u32;
        let records = match self.records.map(|column| &row[column]) {
            None | Some("") => None,
            Some(text) => match text.parse::<u32>() {
                Ok(count) if count <= records_max => Some(count),
                _ => {
                    return Err(format!(
                        "has no integer from 0 to {records_max} in column records"
                    ));
                }
            },
        };
        Ok(RecordedArrival {
            at: SimTime::ZERO + since_start,
            records,
        })
    }

    /// Lists the ignored columns by their numbers; `None` without any.
    fn describe_ignored(&self) -> Option<String> {
        let numbers = self.ignored.iter().map(|index| index + 1).join(", ");
        let subject = match self.ignored.len() {
            0 => return None,
            1 => format!("column {numbers} is"),
            _ => format!("columns {} are", excerpt(&numbers)),
        };
        Some(format!(
            "{subject} ignored, because isrlab reads only time_{} and records",
            self.unit
        ))
    }

    /// Finds the columns by their names in the header, whatever their case.
    fn find(header: &csv::StringRecord) -> Result<Columns, FileError> {
        let error = |reason: &str| FileError::Line {
            line: 1,
            reason: reason.to_owned(),
        };

        let mut time: Option<(usize, String)> = None;
        let mut records: Option<usize> = None;
        let mut ignored = Vec::new();
        for (index, name) in header.iter().enumerate() {
            let name = name.to_lowercase();
            let is_time = matches!(name.as_str(), "time_ns" | "time_us" | "time_ms" | "time_s");
            let is_records = name == "records";
            if (is_time && time.is_some()) || (is_records && records.is_some()) {
                return Err(error("has two columns of the same kind"));
            }

            if is_time {
                time = Some((index, name.replace("time_", "")));
            } else if is_records {
                records = Some(index);
            } else {
                ignored.push(index);
            }
        }
        let (time, unit) = time.ok_or(error("has no column with a time"))?;

        // Ignoring a misspelt `records` would change the load.
        let resembles_records =
            |index: &&usize| nearest(&header[**index], ["records"].into_iter()).is_some();
        if records.is_none()
            && let Some(index) = ignored.iter().find(resembles_records)
        {
            let number = index + 1;
            return Err(error(&format!(
                "has an unknown name in column {number}; did you mean \"records\"?"
            )));
        }
        Ok(Columns {
            time,
            unit,
            ignored,
            records,
        })
    }
}
