//! Log files, line by line.

use super::line::{Found, KINDS, read};
use super::text::time;
use crate::ReportError;
use flate2::read::MultiGzDecoder;
use memchr::memmem::Finder;
use std::collections::HashSet;
use std::fs::File;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io::{self, BufRead, BufReader, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};

/// Longer lines are cut: no line that is read here is that long.
const LINE_MAX: usize = 64 * 1024;
/// How many lines are kept to be shown.
const TEXTS_MAX: usize = 100_000;
const TEXT_MAX: usize = 500;

/// Something that a line says.
#[derive(Clone, Debug)]
pub struct Entry {
    /// Milliseconds since 1970, in the time zone of the log.
    pub at: i64,
    pub file: usize,
    pub line: u64,
    /// The line as it is; empty if there are too many.
    pub text: Box<str>,
    pub found: Found,
}

/// All that the files say, in order of time.
#[derive(Debug, Default)]
pub struct Entries {
    pub files: Vec<PathBuf>,
    pub all: Vec<Entry>,
    pub lines: u64,
    /// Lines that have the words of a kind and cannot be read, and the first of them.
    pub unreadable: u64,
    pub first_unreadable: Option<(usize, u64)>,
    /// Entries without a time of their own.
    pub timeless: u64,
    /// The first and the last time in the logs.
    pub span: Option<(i64, i64)>,
    /// Bytes and lines of each file that were read.
    ends: Vec<u64>,
    read: Vec<u64>,
}

impl Entries {
    pub fn of(files: &[PathBuf]) -> Result<Self, ReportError> {
        let ends = files.iter().map(|path| std::fs::metadata(path).map_or(0, |metadata| metadata.len()));
        let mut entries = Entries {
            ends: ends.collect(),
            read: vec![0; files.len()],
            files: files.to_vec(),
            ..Entries::default()
        };
        for (index, path) in files.iter().enumerate() {
            entries.read_lines(index, &mut open(path)?)?;
        }
        entries.put_in_order();
        Ok(entries)
    }

    /// Reads what was added to the files since the last time. A file that is shorter than before is a new
    /// one. Returns whether a line was of interest.
    pub fn read_on(&mut self) -> Result<bool, ReportError> {
        let known = self.all.len();
        for index in 0..self.files.len() {
            let path = self.files[index].clone();
            let failed = |source| ReportError::io("read", &path, source);
            // It may be missing for a moment while it is rotated.
            let Ok(mut file) = File::open(&path) else { continue };
            let end = file.metadata().map_err(failed)?.len();
            let from = if end < self.ends[index] { 0 } else { self.ends[index] };
            if end > from {
                file.seek(SeekFrom::Start(from)).map_err(failed)?;
                self.read_lines(index, &mut BufReader::new(file.take(end - from)))?;
            }
            self.ends[index] = end;
        }
        let has_news = self.all.len() > known;
        if has_news {
            self.put_in_order();
        }
        Ok(has_news)
    }

    fn read_lines(&mut self, file: usize, lines: &mut dyn BufRead) -> Result<(), ReportError> {
        let finders: Vec<Finder<'static>> = KINDS.iter().map(|(words, _)| Finder::new(*words)).collect();
        let line = self.read[file];
        let mut reader = Reader { entries: self, finders: &finders, file, line, last: None, cut: None };
        let result = reader.read(lines);
        result.map_err(|source| ReportError::io("read", &self.files[file], source))
    }

    /// By time. A line that is in two files, such as a rotated one and its copy, counts once.
    fn put_in_order(&mut self) {
        let mut seen = HashSet::new();
        self.all.retain(|Entry { at, text, found, .. }| {
            let mut hasher = DefaultHasher::new();
            (at, text, found.broker, &found.partition).hash(&mut hasher);
            text.is_empty() || seen.insert(hasher.finish())
        });
        self.all.sort_by_key(|entry| entry.at);
    }

    /// `server.log:12`.
    pub fn place(&self, file: usize, line: u64) -> String {
        format!("{}:{line}", self.files[file].display())
    }

    fn note_time(&mut self, at: i64) {
        let (first, last) = self.span.get_or_insert((at, at));
        (*first, *last) = ((*first).min(at), (*last).max(at));
    }
}

/// Opens a file, or standard input for `-`; compressed files are recognised by how they begin.
fn open(path: &Path) -> Result<Box<dyn BufRead>, ReportError> {
    let failed = |source| ReportError::io("read", path, source);
    let file: Box<dyn Read> = if path == Path::new("-") {
        Box::new(io::stdin().lock())
    } else {
        let file = File::open(path).map_err(failed)?;
        if file.metadata().is_ok_and(|metadata| metadata.is_dir()) {
            return Err(ReportError::input(path, None, "is a folder; name the log files in it"));
        }
        Box::new(file)
    };
    let mut file = BufReader::with_capacity(256 * 1024, file);
    match file.fill_buf().map_err(failed)? {
        [0x1f, 0x8b, ..] => Ok(Box::new(BufReader::with_capacity(256 * 1024, MultiGzDecoder::new(file)))),
        [0x28, 0xb5, 0x2f, 0xfd, ..] => decode_zstd(path, file),
        [0xfd, b'7', b'z', b'X', b'Z', ..] | [b'B', b'Z', b'h', ..] | [b'P', b'K', 3, 4, ..] => {
            let advice =
                "is compressed in a way that cannot be read (accepted: gzip, zstd); decompress it first";
            Err(ReportError::input(path, None, advice))
        }
        _ => Ok(Box::new(file)),
    }
}

#[cfg(feature = "zstd")]
fn decode_zstd(path: &Path, file: impl BufRead + 'static) -> Result<Box<dyn BufRead>, ReportError> {
    let decoder = ruzstd::decoding::StreamingDecoder::new(file)
        .map_err(|error| ReportError::input(path, None, format!("cannot be decompressed: {error}")))?;
    Ok(Box::new(BufReader::with_capacity(256 * 1024, decoder)))
}

#[cfg(not(feature = "zstd"))]
fn decode_zstd(path: &Path, _: impl BufRead) -> Result<Box<dyn BufRead>, ReportError> {
    let advice = "is compressed with zstd, which needs a build with --features full; or pipe it in: \
                  zstd -dc FILE | isrlab logs -";
    Err(ReportError::input(path, None, advice))
}

struct Reader<'a> {
    entries: &'a mut Entries,
    finders: &'a [Finder<'static>],
    file: usize,
    line: u64,
    /// The last time in this file.
    last: Option<i64>,
    /// A line that could not be read: the rest of it may stand in the next one.
    cut: Option<(usize, String)>,
}

impl Reader<'_> {
    fn read(&mut self, mut file: &mut dyn BufRead) -> io::Result<()> {
        let (mut line, mut before) = (Vec::new(), Vec::new());
        let first = self.line;
        loop {
            std::mem::swap(&mut line, &mut before);
            line.clear();
            if (&mut file).take(LINE_MAX as u64).read_until(b'\n', &mut line)? == 0 {
                break;
            }
            if line.len() == LINE_MAX && line.last() != Some(&b'\n') {
                skip_line(file)?;
            }
            self.line += 1;
            self.take_line(&line);
        }
        self.give_up_cut();
        // The end of the logs.
        self.note_time(&String::from_utf8_lossy(&before), 0);
        self.entries.lines += self.line - first;
        self.entries.read[self.file] = self.line;
        Ok(())
    }

    fn take_line(&mut self, line: &[u8]) {
        let kind = self.finders.iter().position(|finder| finder.find(line).is_some());
        if let Some((kind, before)) = self.cut.take() {
            let whole = format!("{} {}", before.trim_end(), String::from_utf8_lossy(line).trim());
            // A line with a time is a new one.
            let is_new = time(&String::from_utf8_lossy(line), 0).is_some();
            if !is_new && let Ok(found) = read(kind, &whole) {
                return self.add(kind, found, &whole, self.line - 1);
            }
            self.note_unreadable(self.line - 1);
        }
        let Some(kind) = kind else {
            if self.last.is_none() || self.line.is_multiple_of(4096) {
                self.note_time(&String::from_utf8_lossy(line), 0);
            }
            return;
        };
        let text = String::from_utf8_lossy(line);
        // Pastes put ` round names, and JSON a backslash before quotes.
        let text = text.trim_end().replace('`', "").replace("\\\"", "\"");
        match read(kind, &text) {
            Ok(found) => self.add(kind, found, &text, self.line),
            Err(()) => self.cut = Some((kind, text)),
        }
    }

    fn note_time(&mut self, text: &str, at: usize) -> Option<i64> {
        let time = time(text, at)?;
        self.last = Some(time);
        self.entries.note_time(time);
        Some(time)
    }

    fn add(&mut self, kind: usize, found: Vec<Found>, text: &str, line: u64) {
        let own = self.note_time(text, text.find(KINDS[kind].0).unwrap_or(0));
        if found.is_empty() {
            return;
        }
        self.entries.timeless += u64::from(own.is_none());
        let at = own.or(self.last).unwrap_or(0);
        for found in found {
            let kept = if self.entries.all.len() < TEXTS_MAX { text } else { "" };
            let end = kept.floor_char_boundary(TEXT_MAX);
            self.entries.all.push(Entry { at, file: self.file, line, text: kept[..end].into(), found });
        }
    }

    fn give_up_cut(&mut self) {
        if self.cut.take().is_some() {
            self.note_unreadable(self.line);
        }
    }

    fn note_unreadable(&mut self, line: u64) {
        self.entries.unreadable += 1;
        self.entries.first_unreadable.get_or_insert((self.file, line));
    }
}

fn skip_line(file: &mut dyn BufRead) -> io::Result<()> {
    loop {
        let buffer = file.fill_buf()?;
        let (length, is_end) = match memchr::memchr(b'\n', buffer) {
            Some(at) => (at + 1, true),
            None => (buffer.len(), buffer.is_empty()),
        };
        file.consume(length);
        if is_end {
            return Ok(());
        }
    }
}
