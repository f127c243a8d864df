//! Reads the files that a scenario names, and parses recorded arrivals from a CSV file or from the scenario itself.
//!
//! Messages name lines of a CSV file but never quote them. A scenario from a stranger must not be
//! able to print the user's files.
//!
//! An arrival is the moment at which the application passes records to its producer.

mod number;
mod recording;
mod table;

use std::any::Any;
use std::io::{self, Read};
use std::path::{Component, Path, PathBuf};
use std::sync::{Arc, Mutex};

use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::spec::RecordedArrival;

use self::recording::Recording;
use self::table::Table;
use super::check_order;
use crate::allow::check_names::{COLUMNS, ROWS};
use crate::allow::unused::UnusedSetting;
use crate::document::Location;
use crate::file::{Arrivals, Producer};
use crate::text::diagnostic::Problem;
use crate::text::read::decode;
use crate::text::suggest::excerpt;

/// Maximum size of an input file, whose whole text stays in memory.
const BYTES_MAX: u64 = 512 * 1024 * 1024;
/// A file that begins at this time or later has Unix times. It is in September 2001.
const UNIX_TIME_MIN: SimTime = SimTime::from_secs(1_000_000_000);

/// The description of a valid CSV file in error messages.
const ACCEPTED: &str = "a CSV file with a header: a column time_ns, time_us, time_ms or time_s in rising order, and \
                        an optional column records, with commas, semicolons or tabs between them";

/// A file that a scenario reads: recorded arrivals, or a reassignment plan.
#[derive(Clone, Debug)]
pub struct InputFile {
    /// The path as the scenario has it.
    pub name: String,
    /// The whole content, as it was first read.
    pub text: Arc<str>,
    /// The results of [`Self::parsed`]. All copies share them, so the cells of a sweep do too.
    parsed: Arc<Mutex<Vec<Arc<dyn Any + Send + Sync>>>>,
}

impl InputFile {
    /// Creates a file from its path in the scenario and its content.
    pub fn new(name: String, text: Arc<str>) -> Self {
        InputFile {
            name,
            text,
            parsed: Arc::default(),
        }
    }

    /// Returns the result of `parse` for the text. Only the first call for each type `T` parses it.
    pub(super) fn parsed<T: Any + Send + Sync>(&self, parse: impl FnOnce(&str) -> T) -> Arc<T> {
        let mut results = self.parsed.lock().expect("no parser panics");
        let earlier = results
            .iter()
            .find_map(|result| result.clone().downcast().ok());
        earlier.unwrap_or_else(|| {
            let result = Arc::new(parse(&self.text));
            results.push(result.clone());
            result
        })
    }

    fn recording(&self) -> Arc<Result<Recording, FileError>> {
        self.parsed(|text| Table::open(text)?.read())
    }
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
    #[error(" is not text in UTF-8, or in UTF-16 with a byte order mark; save it as CSV in UTF-8")]
    NotText,
    #[error("1: has no column with a time, and neither do the lines after it")]
    NoHeader,
    #[error(" has no rows")]
    Empty,
    #[error("{line}: {reason}")]
    Line { line: usize, reason: String },
}

impl FileError {
    /// Fails with a problem about the key `file` of the table `at`.
    fn refuse<T>(&self, name: &str, at: &Location, accepted: &str) -> Result<T, Problem> {
        at.refuse("file", format!("{}:{self}", excerpt(name)), accepted)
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
        let starts = names.filter_map(|name| self.inspect(name, |recording| recording.start));
        let unix_starts = starts.filter(|&start| start >= UNIX_TIME_MIN);
        unix_starts.min().unwrap_or_default()
    }

    /// Returns the most records of an arrival in a table; `None` if it gives no numbers of records.
    pub(super) fn records_max(&mut self, table: &Arrivals) -> Option<u32> {
        match &table.file {
            Some(name) => self.inspect(name, |recording| recording.records_max)?,
            None => table.records.iter().flatten().copied().max(),
        }
    }

    /// Returns a fact about the CSV file `name`; `None` if the file has a mistake.
    fn inspect<T>(&mut self, name: &str, fact: impl FnOnce(&Recording) -> T) -> Option<T> {
        let recording = self.file(name).ok()?.recording();
        (*recording).as_ref().ok().map(fact)
    }

    /// Returns the arrivals of a table of kind `recorded`, without those of 0 records.
    pub(super) fn arrivals(
        &mut self,
        table: &Arrivals,
        load: Load<'_>,
        at: &Location,
    ) -> Result<Arc<Vec<RecordedArrival>>, Problem> {
        if table.records.is_some() && table.times.is_none() {
            return at.refuse(
                "records",
                "is given without `times`",
                "`records` together with `times`",
            );
        }
        at.require_one_of(["file", "times"], "a CSV file, or `times`")?;

        let arrivals = match &table.file {
            Some(name) => self.arrivals_in_file(name, load, at)?,
            None => Arc::new(listed_arrivals(table, at)?),
        };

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
    ) -> Result<Arc<Vec<RecordedArrival>>, Problem> {
        let recording = self.read(name, at, ACCEPTED)?.recording();
        let recording = (*recording)
            .as_ref()
            .or_else(|error| error.refuse(name, at, ACCEPTED))?;
        if let Some((line, reason)) = &recording.ignored {
            let header = format!("{}:{line}", excerpt(name));
            self.unused.push(load.unused(COLUMNS, &header, reason));
        }
        Ok(recording.arrivals(load.unix_origin))
    }

    /// Returns the file `name`, which is the value of `file` in the table `at`.
    pub(super) fn read(
        &mut self,
        name: &str,
        at: &Location,
        accepted: &str,
    ) -> Result<InputFile, Problem> {
        self.file(name)
            .or_else(|error| error.refuse(name, at, accepted))
    }

    /// Returns a file. Only the first call for a name reads the disk.
    fn file(&mut self, name: &str) -> Result<InputFile, FileError> {
        if let Some(cached) = self.files.iter().find(|cached| cached.name == name) {
            return Ok(cached.clone());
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
        let file = InputFile::new(name.to_owned(), decode(&bytes).text.into());
        self.files.push(file.clone());
        Ok(file)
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

/// Returns the arrivals in the keys `times` and `records`, without those of 0 records.
fn listed_arrivals(table: &Arrivals, at: &Location) -> Result<Vec<RecordedArrival>, Problem> {
    let times = table.times.as_deref().unwrap_or_default();
    check_order(times, PartialOrd::le, at.entry("times"))?;
    if let Some(records) = &table.records {
        at.compare_length("records", records.len(), times.len())?;
    }

    let arrivals = times.iter().enumerate().map(|(index, at)| RecordedArrival {
        at: at.time(),
        records: table.records.as_ref().map(|records| records[index]),
    });
    Ok(arrivals.filter(has_records).collect())
}

fn has_records(arrival: &RecordedArrival) -> bool {
    arrival.records != Some(0)
}
