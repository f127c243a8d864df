//! Reads log files line by line, and keeps the relevant lines.

use std::collections::HashSet;
use std::fs::File;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io::{self, BufRead, BufReader, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};

use flate2::read::MultiGzDecoder;
use memchr::memmem::Finder;

use super::Error;
use super::line::{KINDS, Observation};
use super::scan::parse_time;

/// Longer lines are truncated. No relevant line has this many bytes.
const LINE_MAX: usize = 64 * 1024;
/// The number of entries that keep their text.
const TEXTS_MAX: usize = 100_000;
/// The bytes that are kept of each text.
const TEXT_MAX: usize = 500;

/// An event in a log line.
#[derive(Clone, Debug)]
pub struct Entry {
    /// Milliseconds since 1970. A timestamp without a zone offset is read as UTC.
    pub at: i64,
    /// An index into [`Entries::files`].
    pub file: usize,
    /// The line number in the file, starting at 1.
    pub line: u64,
    /// The start of the line; empty after the first 100,000 entries.
    pub text: Box<str>,
    pub observation: Observation,
}

/// The entries of all files, in order of time.
#[derive(Debug, Default)]
pub struct Entries {
    pub files: Vec<PathBuf>,
    pub all: Vec<Entry>,
    /// The number of lines read from all files.
    pub lines: u64,
    /// The number of lines that look relevant but cannot be parsed.
    pub unreadable: u64,
    /// The file index and line number of the first such line.
    pub first_unreadable: Option<(usize, u64)>,
    /// The number of relevant lines without a timestamp. They get the last time seen in the file.
    pub without_time: u64,
    /// The first and the last time in the logs, in milliseconds since 1970.
    pub span: Option<(i64, i64)>,
    /// The position in each file at which `read_appended` continues.
    bytes_read: Vec<u64>,
    /// The number of lines read so far from each file.
    lines_read: Vec<u64>,
}

impl Entries {
    pub(super) fn read(files: &[PathBuf]) -> Result<Self, Error> {
        let sizes = files
            .iter()
            .map(|path| std::fs::metadata(path).map_or(0, |metadata| metadata.len()));
        let mut entries = Entries {
            bytes_read: sizes.collect(),
            lines_read: vec![0; files.len()],
            files: files.to_vec(),
            ..Entries::default()
        };
        for (index, path) in files.iter().enumerate() {
            entries.read_lines(index, &mut open(path)?)?;
        }
        entries.sort();
        Ok(entries)
    }

    /// Reads the appended lines, and returns whether any was relevant. A file that shrank was rotated.
    pub(super) fn read_appended(&mut self) -> Result<bool, Error> {
        let previous_count = self.all.len();
        for index in 0..self.files.len() {
            let path = self.files[index].clone();
            let failed = |source| Error::Read {
                path: path.clone(),
                source,
            };
            // It may be missing for a moment while it is rotated.
            let Ok(mut file) = File::open(&path) else {
                continue;
            };
            let end = file.metadata().map_err(failed)?.len();
            let from = if end < self.bytes_read[index] {
                0
            } else {
                self.bytes_read[index]
            };
            if end > from {
                file.seek(SeekFrom::Start(from)).map_err(failed)?;
                self.read_lines(index, &mut BufReader::new(file.take(end - from)))?;
            }
            self.bytes_read[index] = end;
        }
        let has_new_entries = self.all.len() > previous_count;
        if has_new_entries {
            self.sort();
        }
        Ok(has_new_entries)
    }

    fn read_lines(&mut self, file: usize, lines: &mut dyn BufRead) -> Result<(), Error> {
        let finders: Vec<Finder<'static>> = KINDS
            .iter()
            .map(|(marker, _)| Finder::new(*marker))
            .collect();
        let line = self.lines_read[file];
        let mut reader = Reader {
            entries: self,
            finders: &finders,
            file,
            line,
            last: None,
            partial: None,
        };
        let result = reader.read(lines);
        result.map_err(|source| Error::Read {
            path: self.files[file].clone(),
            source,
        })
    }

    /// Sorts by time. A line that is in two files, such as a rotated one and its copy, counts once.
    fn sort(&mut self) {
        let mut seen = HashSet::new();
        self.all.retain(
            |Entry {
                 at,
                 text,
                 observation,
                 ..
             }| {
                let mut hasher = DefaultHasher::new();
                (at, text, observation.broker, &observation.partition).hash(&mut hasher);
                text.is_empty() || seen.insert(hasher.finish())
            },
        );
        self.all.sort_by_key(|entry| entry.at);
    }

    /// Formats a position, such as `server.log:12`.
    pub fn location(&self, file: usize, line: u64) -> String {
        format!("{}:{line}", self.files[file].display())
    }

    fn record_time(&mut self, at: i64) {
        let (first, last) = self.span.get_or_insert((at, at));
        (*first, *last) = ((*first).min(at), (*last).max(at));
    }
}

/// Opens a file, or standard input for `-`; compressed files are recognised by their magic bytes.
fn open(path: &Path) -> Result<Box<dyn BufRead>, Error> {
    let failed = |source| Error::Read {
        path: path.to_owned(),
        source,
    };
    let file: Box<dyn Read> = if path == Path::new("-") {
        Box::new(io::stdin().lock())
    } else {
        let file = File::open(path).map_err(failed)?;
        if file.metadata().is_ok_and(|metadata| metadata.is_dir()) {
            return Err(Error::Folder(path.to_owned()));
        }
        Box::new(file)
    };
    let mut file = BufReader::with_capacity(256 * 1024, file);
    match file.fill_buf().map_err(failed)? {
        [0x1f, 0x8b, ..] => Ok(Box::new(BufReader::with_capacity(
            256 * 1024,
            MultiGzDecoder::new(file),
        ))),
        [0x28, 0xb5, 0x2f, 0xfd, ..] => decode_zstd(path, file),
        [0xfd, b'7', b'z', b'X', b'Z', ..] | [b'B', b'Z', b'h', ..] | [b'P', b'K', 3, 4, ..] => {
            Err(Error::UnknownCompression(path.to_owned()))
        }
        _ => Ok(Box::new(file)),
    }
}

#[cfg(feature = "zstd")]
fn decode_zstd(path: &Path, file: impl BufRead + 'static) -> Result<Box<dyn BufRead>, Error> {
    let decoder = ruzstd::decoding::StreamingDecoder::new(file).map_err(|error| Error::Read {
        path: path.to_owned(),
        source: io::Error::other(error),
    })?;
    Ok(Box::new(BufReader::with_capacity(256 * 1024, decoder)))
}

#[cfg(not(feature = "zstd"))]
fn decode_zstd(path: &Path, _: impl BufRead) -> Result<Box<dyn BufRead>, Error> {
    Err(Error::ZstdDisabled(path.to_owned()))
}

/// Parses the lines of one file into entries.
struct Reader<'a> {
    entries: &'a mut Entries,
    /// One substring searcher for the marker of each row of `KINDS`, in the same order.
    finders: &'a [Finder<'static>],
    /// An index into [`Entries::files`].
    file: usize,
    line: u64,
    /// The timestamp last parsed in this file, in milliseconds since 1970.
    last: Option<i64>,
    /// The index in `KINDS` and the text of a line that could not be parsed. It may continue in
    /// the next line.
    partial: Option<(usize, String)>,
}

impl Reader<'_> {
    fn read(&mut self, mut file: &mut dyn BufRead) -> io::Result<()> {
        let (mut line, mut previous) = (Vec::new(), Vec::new());
        let first = self.line;
        loop {
            std::mem::swap(&mut line, &mut previous);
            line.clear();
            if (&mut file)
                .take(LINE_MAX as u64)
                .read_until(b'\n', &mut line)?
                == 0
            {
                break;
            }
            if line.len() == LINE_MAX && line.last() != Some(&b'\n') {
                file.skip_until(b'\n')?;
            }
            self.line += 1;
            self.parse_line(&line);
        }
        if self.partial.take().is_some() {
            self.record_unreadable(self.line);
        }
        // The last line gives the end of the time span.
        self.record_time(&String::from_utf8_lossy(&previous), 0);
        self.entries.lines += self.line - first;
        self.entries.lines_read[self.file] = self.line;
        Ok(())
    }

    fn parse_line(&mut self, line: &[u8]) {
        let kind = self
            .finders
            .iter()
            .position(|finder| finder.find(line).is_some());
        if let Some((kind, previous)) = self.partial.take() {
            let joined = format!(
                "{} {}",
                previous.trim_end(),
                String::from_utf8_lossy(line).trim()
            );
            // A line with a timestamp does not continue the previous one.
            let is_new = parse_time(&String::from_utf8_lossy(line), 0).is_some();
            if !is_new && let Some(observations) = KINDS[kind].1(&joined) {
                return self.add(kind, observations, &joined, self.line - 1);
            }
            self.record_unreadable(self.line - 1);
        }
        let Some(kind) = kind else {
            if self.last.is_none() || self.line.is_multiple_of(4096) {
                self.record_time(&String::from_utf8_lossy(line), 0);
            }
            return;
        };
        let text = String::from_utf8_lossy(line);
        // Pasted logs have backticks around names, and JSON logs escape quotes.
        let text = text.trim_end().replace('`', "").replace("\\\"", "\"");
        match KINDS[kind].1(&text) {
            Some(observations) => self.add(kind, observations, &text, self.line),
            None => self.partial = Some((kind, text)),
        }
    }

    /// Parses and stores the time of a line. `at` is a byte position; see [`parse_time`].
    fn record_time(&mut self, text: &str, at: usize) -> Option<i64> {
        let time = parse_time(text, at)?;
        self.last = Some(time);
        self.entries.record_time(time);
        Some(time)
    }

    fn add(&mut self, kind: usize, observations: Vec<Observation>, text: &str, line: u64) {
        let line_time = self.record_time(text, text.find(KINDS[kind].0).unwrap_or(0));
        if observations.is_empty() {
            return;
        }
        self.entries.without_time += u64::from(line_time.is_none());
        let at = line_time.or(self.last).unwrap_or(0);
        for observation in observations {
            let kept_text = if self.entries.all.len() < TEXTS_MAX {
                text
            } else {
                ""
            };
            let end = kept_text.floor_char_boundary(TEXT_MAX);
            self.entries.all.push(Entry {
                at,
                file: self.file,
                line,
                text: kept_text[..end].into(),
                observation,
            });
        }
    }

    fn record_unreadable(&mut self, line: u64) {
        self.entries.unreadable += 1;
        self.entries
            .first_unreadable
            .get_or_insert((self.file, line));
    }
}
