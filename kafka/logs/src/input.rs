//! Reads log files line by line, and keeps their events and warnings.
//!
//! The input is rarely a clean `server.log`, so the reader takes three steps:
//!
//! 1. It splits pasted text that has lost its line breaks into lines ([`split_joined`]).
//! 2. It makes a [`Record`] of each line with an event or a warning, including the stack trace that follows.
//! 3. It drops a line that another file already had. [`Key`] explains how such copies are recognised.

use std::borrow::Cow;
use std::collections::{BTreeSet, HashMap};
use std::io::{self, BufRead, Read};
use std::path::PathBuf;

use super::Error;
use super::line::{LogEvent, writer};
use super::message::{Groups, LinePattern, hash};
use super::pattern::{LEVELS, Matches};
use super::scan::{Period, between, has_shape, parse_time};
use super::source::{log_files, open};

/// Longer lines are truncated. No relevant line has this many bytes.
const LINE_MAX: usize = 64 * 1024;
/// The maximum size in bytes of pasted log lines that have lost their line breaks. A longer paste is refused.
const JOINED_MAX: usize = 8 * 1024 * 1024;
/// A file with a longer line is refused. Rotation by `copytruncate` can leave a long run of zeros in a real log.
const SKIPPED_BYTES_MAX: u64 = 1024 * 1024 * 1024;
/// The maximum number of events in all files together. It bounds the memory use.
const ENTRIES_MAX: usize = 2_000_000;
/// The maximum number of lines that are remembered to detect copies, which bounds the memory use. Beyond it, only lines
/// with events are remembered, so a copied warning may count twice.
const SEEN_MAX: usize = 10_000_000;
/// The maximum length of [`Reader::deferred`]. It bounds the memory use.
const DEFERRED_MAX: usize = 1_000;
/// The shape of a timestamp in Kafka's default log4j layout. Each `d` stands for a digit.
const TIME_SHAPE: &[u8] = b"[dddd-dd-dd dd:dd:dd,ddd] ";

/// An event in a log line.
#[derive(Clone, Debug)]
pub(super) struct Entry {
    /// The time of the line. A line without a timestamp gets the last earlier timestamp in its file, or 0.
    pub time_ms: i64,
    /// Whether `time_ms` is the line's own time.
    is_dated: bool,
    /// An index into [`LogInput::files`].
    pub file: usize,
    /// The number of the line in its file, from 1.
    line: u64,
    /// Identifies the wording of the line; see [`Matches::pattern`].
    pub pattern: Option<usize>,
    pub event: LogEvent,
}

impl Entry {
    /// Returns the time of the line; `None` if it has none.
    pub(crate) fn time(&self) -> Option<i64> {
        self.is_dated.then_some(self.time_ms)
    }
}

/// The time and the place of a line with an event.
#[derive(Clone, Copy, Debug)]
pub struct EventLine {
    /// Milliseconds since 1970. A line without a time has the last time before it, or 0.
    pub time_ms: i64,
    /// An index into [`LogInput::files`].
    pub file: usize,
    /// The number of the line in its file, from 1.
    pub number: u64,
}

/// The events and warnings of all log files. A line that is in several files of the same broker counts once.
#[derive(Debug, Default)]
pub struct LogInput {
    /// The files, in the order in which they were read. Folders are replaced by their logs.
    pub files: Vec<PathBuf>,
    /// The number of lines that are not empty.
    pub lines: u64,
    /// The number of lines that are neither an event nor part of a [`LinePattern`].
    pub lines_unrelated: u64,
    /// The number of lines that look like an event, but cannot be parsed.
    pub lines_not_understood: u64,
    /// The number of lines that have an event, but no date and time.
    pub lines_without_time: u64,
    /// The time that the logs cover; `None` if no line has a time.
    pub period: Option<Period>,
    /// All warnings, errors and malformed lines, and some notable lines of lower levels. The most serious come first.
    pub messages: Vec<LinePattern>,
    /// The events of all files, in order of time.
    pub(super) entries: Vec<Entry>,
    /// For each file, the ids of the brokers that wrote it, according to prefixes such as `[Broker id=1]`.
    writers: Vec<BTreeSet<i32>>,
}

impl LogInput {
    pub(super) fn read(paths: &[PathBuf]) -> Result<Self, Error> {
        let mut reader = Reader {
            entries_max: ENTRIES_MAX,
            ..Reader::default()
        };
        for path in log_files(paths)? {
            let result = reader.read(path.clone(), &mut open(&path)?);
            result.map_err(|source| Error::Read { path, source })?;
        }

        reader
            .input
            .entries
            .sort_by_key(|entry| (entry.time_ms, entry.file, entry.line));
        Ok(LogInput {
            messages: reader.groups.sorted(),
            ..reader.input
        })
    }

    /// Returns the line of each event, in order of time.
    pub fn event_lines(&self) -> impl Iterator<Item = EventLine> {
        self.entries.iter().map(|entry| EventLine {
            time_ms: entry.time_ms,
            file: entry.file,
            number: entry.line,
        })
    }

    /// Returns the broker that wrote a file; `None` unless the file's lines name exactly one broker as their writer.
    pub(super) fn only_writer(&self, file: usize) -> Option<i32> {
        let writers = &self.writers[file];
        if writers.len() == 1 {
            writers.first().copied()
        } else {
            None
        }
    }
}

/// Reads the first [`JOINED_MAX`] bytes of a line, and skips the rest. Returns `false` at the end of the file.
fn read_line(file: &mut dyn BufRead, line: &mut Vec<u8>) -> io::Result<bool> {
    line.clear();
    file.take(JOINED_MAX as u64).read_until(b'\n', line)?;

    // Cutting one long line is harmless, but cutting a paste of several lines would lose events.
    if line.len() == JOINED_MAX && split_joined(line).count() > 2 {
        return Err(io::Error::other(
            "it has more than 8 MiB of log lines without a line break; pass the original file",
        ));
    }

    if !line.ends_with(b"\n") {
        let skipped_bytes = file.take(SKIPPED_BYTES_MAX).skip_until(b'\n')?;
        if skipped_bytes as u64 == SKIPPED_BYTES_MAX {
            return Err(io::Error::other(
                "it has a line of more than 1 GiB, so it is not a log",
            ));
        }
    }
    Ok(!line.is_empty())
}

/// Splits a paste, which is log text that has lost its line breaks, at each timestamp in Kafka's default layout.
fn split_joined(line: &[u8]) -> impl Iterator<Item = &[u8]> {
    let starts = memchr::memchr_iter(b'[', line).filter(|&at| has_shape(&line[at..], TIME_SHAPE));
    let ends = starts.enumerate().filter_map(|(index, at)| {
        let before = &line[..at];
        // The text before the first timestamp is usually a log collector's prefix, so do not split there. But it is the
        // rest of an earlier line if it ends with a logger name, as in `(kafka.Log) `, or has an event.
        let is_end = index > 0
            || (at > 0 && (before.ends_with(b") ") || Matches::of(before).pattern.is_some()));
        // A JSON record can repeat the log line in a second field, so do not split after a quote.
        (is_end && !before.ends_with(b"\"")).then_some(at)
    });

    let mut start = 0;
    ends.chain([line.len()]).map(move |end| {
        let part = &line[start..end.min(start + LINE_MAX)];
        start = end;
        part
    })
}

/// Splits a line whose stack trace has lost its line breaks into the log line, the exception, and its root cause.
///
/// For example, `WARN No (k.Logger)a.BError Caused by: a.CError` is split after the `)` and before `Caused by`.
/// A missing part is empty.
fn split_exception(line: &[u8]) -> [&[u8]; 3] {
    let is_in_name = |byte: &u8| byte.is_ascii_alphanumeric() || b"._$".contains(byte);
    let precedes_exception = |at: usize| {
        let rest = line[at + 1..].trim_ascii_start();
        let next_word = rest.split(|byte| !is_in_name(byte)).next();
        next_word.is_some_and(|word| word.contains(&b'.') && is_exception(&unescaped(word)))
    };
    let ends_logger = |at: usize| line[..at].iter().rfind(|byte| !is_in_name(byte)) == Some(&b'(');

    let logger_end =
        memchr::memchr_iter(b')', line).find(|&at| precedes_exception(at) && ends_logger(at));
    let start = match logger_end {
        Some(at) if json_message(line).is_none() => at,
        _ => return [line, &[], &[]],
    };

    let (line, trace) = line.split_at(start + 1);
    let cause = memchr::memmem::rfind(trace, b"Caused by: ").unwrap_or(trace.len());
    [line, &trace[..cause], &trace[cause..]]
}

/// Returns the message field of a JSON record, with its escapes. The record may have a prefix, or be cut off.
fn json_message(line: &[u8]) -> Option<&[u8]> {
    let (prefix, record) = line.split_at(memchr::memchr(b'{', line)?);
    let fields = ["\"message\"", "\"log\"", "\"msg\"", "\"MESSAGE\""];
    let value = fields.iter().find_map(|field| {
        let rest = &record[memchr::memmem::find(record, field.as_bytes())? + field.len()..];
        rest.trim_ascii_start()
            .strip_prefix(b":")?
            .trim_ascii_start()
            .strip_prefix(b"\"")
    })?;

    // The value ends at the first quote that no backslash escapes.
    let mut end = 0;
    while end < value.len() && value[end] != b'"' {
        end += if value[end] == b'\\' { 2 } else { 1 };
    }
    let value = value.get(..end).unwrap_or(value);

    // If a log level precedes the `{`, this is a plain line whose message merely contains JSON.
    if Matches::of(prefix).level.is_some() {
        return None;
    }
    Some(value.strip_suffix(b"\\n").unwrap_or(value))
}

/// Returns the text after the level, without the other fields of a JSON record. `level` indexes [`LEVELS`].
fn message(line: &[u8], level: Option<usize>) -> String {
    let text = unescaped(json_message(line).unwrap_or(line));
    let after_level = level.and_then(|level| {
        let (before, rest) = text.split_once(LEVELS[level])?;
        // The `ERROR` in a name such as `UNKNOWN_SERVER_ERROR` is not a log level.
        let is_in_name = before.ends_with(|last: char| last == '_' || last.is_ascii_uppercase());
        if is_in_name {
            None
        } else {
            rest.strip_prefix(' ')
        }
    });
    after_level.unwrap_or(&text).trim().to_owned()
}

/// Returns the root cause of the exception in a JSON record, unless `message` already contains it.
fn json_exception(text: &str, message: &str) -> Option<String> {
    let cause = from_exception(text.rsplit("Caused by: ").next()?)?;
    let cause = between(between(cause, "", "\"")?, "", "\\n")?;
    (!message.contains(cause)).then(|| cause.to_owned())
}

/// Removes the backticks around names in pasted logs, and the escapes of quotes in JSON logs.
fn unescaped(line: &[u8]) -> Cow<'_, str> {
    match str::from_utf8(line) {
        Ok(text) if memchr::memchr2(b'`', b'\\', line).is_none() => text.into(),
        _ => String::from_utf8_lossy(line)
            .replace('`', "")
            .replace("\\\"", "\"")
            .into(),
    }
}

/// Whether the line names the class of a Java exception, as the first line of a stack trace does.
fn is_exception(line: &str) -> bool {
    from_exception(line).is_some()
}

/// Returns the rest of the line, starting at the first class name of a Java exception.
fn from_exception(line: &str) -> Option<&str> {
    let is_class = |word: &&str| {
        word.contains('.') && (word.ends_with("Exception") || word.ends_with("Error"))
    };
    let class = line.split([' ', ':', '"', '\\']).find(is_class)?;
    Some(&line[line.find(class)?..])
}

fn is_stack_frame(line: &str) -> bool {
    let marks = ["\tat ", "\\tat ", "  at ", "\t... "];
    line.starts_with("at ") || marks.iter().any(|mark| line.contains(mark))
}

/// Returns the text that a log collector put before Kafka's timestamp, without spaces. An example is `kafka-1|`.
fn collector_prefix(line: &str) -> Option<String> {
    let bytes = line.as_bytes();
    let end = memchr::memchr_iter(b'[', bytes).find(|&at| has_shape(&bytes[at..], TIME_SHAPE))?;
    if end == 0 || json_message(bytes).is_some() {
        return None;
    }

    // Drop the collector's own date and time, because they do not identify a broker.
    let words = line[..end].split_whitespace();
    let names = words.filter(|word| !word.starts_with(|first: char| first.is_ascii_digit()));
    let prefix: String = names.into_iter().collect();
    if prefix.is_empty() {
        None
    } else {
        Some(prefix)
    }
}

/// A log line with an event or a [`LinePattern`], together with the lines that continue it, such as a stack trace.
struct Record {
    matches: Matches,
    /// The whole first line.
    text: String,
    /// The text after the log level. It does not depend on a log collector's prefix or on JSON wrapping.
    message: String,
    /// The number of its first line.
    line: u64,
    is_dated: bool,
    /// See [`Entry::time_ms`].
    time_ms: i64,
    /// The events of the line; `None` if it is malformed.
    events: Option<Vec<LogEvent>>,
    /// The exception in the stack trace. Each `Caused by` replaces it, so the root cause remains.
    exception: Option<String>,
}

impl Record {
    /// Whether the line looks like an event, but cannot be parsed.
    fn is_malformed(&self) -> bool {
        self.events.is_none()
    }

    /// Adds a line to the record if it continues the record, and returns whether it does. `number` is its line number.
    fn extend(&mut self, line: &[u8], text: &str, number: u64) -> bool {
        // Lines that `split_joined` has separated share one line number, so this also accepts an equal number.
        let is_next = number <= self.line + 1;
        if self.is_malformed() && is_next && parse_time(text, 0).is_none() {
            // A paste may have broken the line in two.
            self.events = self
                .matches
                .parse(&format!("{} {}", self.text, text.trim()));
            if !self.is_malformed() {
                return true;
            }
        }

        if !self.matches.is_message {
            return false;
        }
        if (is_next || text.contains("Caused by: ")) && is_exception(text) {
            self.exception = Some(message(line, None));
            return true;
        }
        is_stack_frame(text)
    }
}

/// Identifies a [`Record`], so that a copy of the line in another file is recognised. The copy may have another layout:
/// plain, after the prefix of a log collector (`kafka-1 | `), or inside a JSON object.
///
/// For example, `a.log` has the same warning twice in a millisecond, as occurrences 1 and 2. If `b.log` has the same
/// two lines, they get the same keys and are dropped. But if other lines show that another broker wrote `b.log`, they
/// become occurrences 3 and 4, and are kept.
#[derive(Clone, Copy, Hash)]
struct Key {
    /// A hash of the time and the content. It is the same in any layout.
    content: u64,
    /// The number of this record among the records with the same `content`, from 1; or [`UNCOUNTED`].
    occurrence: u64,
}

/// The [`Key::occurrence`] of a record whose repetitions are not numbered: a leader's ISR proposal, or a warning after
/// [`SEEN_MAX`] is reached.
const UNCOUNTED: u64 = 0;

/// Builds a [`LogInput`] from one file after another. The current file is the last of [`LogInput::files`].
#[derive(Default)]
struct Reader {
    /// The limit [`ENTRIES_MAX`], which a test can lower.
    entries_max: usize,
    input: LogInput,
    groups: Groups,
    /// For the hash of each [`Key`], the index of the first file that has the record.
    file_by_key: HashMap<u64, usize>,
    /// The records of the current file that an earlier file also has, with their keys. They wait here, because a later
    /// line may show that another broker wrote this file, and then they are not copies.
    deferred: Vec<(Key, Record)>,
    /// For each [`Key::content`] that another broker also logged, the last occurrence number given to the current file.
    last_shifted_occurrence: HashMap<u64, u64>,
    /// For each file, up to two different texts that a log collector put before the time.
    prefixes: Vec<BTreeSet<String>>,
    /// The last time that was parsed in the current file.
    time: Option<i64>,
    /// How often each hash of a line or of its content has occurred at `time`. A broker can log the same warning twice
    /// in a millisecond.
    occurrences: HashMap<u64, u64>,
}

impl Reader {
    /// Returns the index in [`LogInput::files`] of the file that is being read.
    fn current_file(&self) -> usize {
        self.input.files.len() - 1
    }

    /// Adds the records of one file.
    fn read(&mut self, path: PathBuf, file: &mut dyn BufRead) -> io::Result<()> {
        self.input.files.push(path);
        self.input.writers.push(BTreeSet::new());
        self.prefixes.push(BTreeSet::new());
        self.time = None;
        self.occurrences = HashMap::new();
        self.last_shifted_occurrence = HashMap::new();

        let mut file_line = Vec::new();
        let mut number = 0;
        // The last record stays open, because the next line may continue it.
        let mut open: Option<Record> = None;
        // The last skipped line with a log level since the last record. Its time is only parsed when needed.
        let mut last_skipped = Vec::new();
        while read_line(file, &mut file_line)? {
            number += 1;
            let parts = split_joined(&file_line).flat_map(split_exception);
            for line in parts.filter(|line| !line.trim_ascii().is_empty()) {
                self.input.lines += 1;
                let mut matches = Matches::of(line);
                if matches.level.is_none() {
                    let text = unescaped(line.trim_ascii_end());
                    let is_continued = match &mut open {
                        Some(record) => record.extend(line, &text, number),
                        None => false,
                    };
                    if is_continued {
                        continue;
                    }
                    matches.is_message |= is_exception(&text);
                }

                if let Some(complete) = open.take() {
                    self.add(complete)?;
                }
                if matches.pattern.is_none() && !matches.is_message {
                    self.skip(line, matches, &mut last_skipped);
                } else {
                    open = Some(self.start_record(line, number, matches, &last_skipped));
                    last_skipped.clear();
                }
            }
        }

        if let Some(last) = open {
            self.add(last)?;
        }
        self.add_deferred()?;
        // The period of the logs also covers a skipped line at the end.
        self.record_time(
            &unescaped(&last_skipped),
            Matches::of(&last_skipped).position,
        );
        Ok(())
    }

    /// Counts a line that is neither an event nor a message. It may still name the file's broker, or give a time.
    #[inline]
    fn skip(&mut self, line: &[u8], matches: Matches, last_skipped: &mut Vec<u8>) {
        self.input.lines_unrelated += 1;
        // Most lines are skipped, so only those with ` id=` are searched for their writer.
        if let Some(writers) = self.input.writers.last_mut()
            && memchr::memchr_iter(b'=', line).any(|at| line[..at].ends_with(b" id"))
        {
            writers.extend(writer(&unescaped(line)));
        }

        // Parse the file's first timestamp, because the covered period starts there. After that, only keep the line,
        // and parse its timestamp when needed.
        if self.time.is_none() {
            self.record_time(&unescaped(line), matches.position);
        } else if matches.level.is_some() {
            line.clone_into(last_skipped);
        }
    }

    /// Parses the first line of a record. `last_skipped` is the skipped line before it, or empty.
    #[inline]
    fn start_record(
        &mut self,
        line: &[u8],
        number: u64,
        matches: Matches,
        last_skipped: &[u8],
    ) -> Record {
        let text = unescaped(line.trim_ascii_end()).into_owned();
        let mut time = self.record_time(&text, matches.position);
        // An exception, or a metadata record such as `PARTITION_CHANGE_RECORD`, has no timestamp of its own. It takes
        // the time of the preceding line.
        if time.is_none()
            && matches.level.is_none()
            && (is_exception(&text) || text.contains("\"PARTITION_"))
        {
            time = self.record_time(&unescaped(last_skipped), 0).or(self.time);
        }

        let events = matches.parse(&text);
        let message = message(line, matches.level);
        let exception = if matches.is_message && json_message(line).is_some() {
            json_exception(&text, &message)
        } else {
            None
        };

        Record {
            message,
            matches,
            text,
            line: number,
            is_dated: time.is_some(),
            time_ms: self.time.unwrap_or(0),
            events,
            exception,
        }
    }

    /// Parses and stores the time of a line. `position` is in bytes; see [`parse_time`].
    fn record_time(&mut self, text: &str, position: usize) -> Option<i64> {
        let time = parse_time(text, position)?;
        if self.time != Some(time) {
            self.time = Some(time);
            self.occurrences.clear();
        }
        self.input.period = Period::extend(self.input.period, time);
        Some(time)
    }

    /// Whether `file_by_key` has no room for the record. A record with an event is always remembered.
    fn is_forgotten(&self, record: &Record) -> bool {
        self.file_by_key.len() >= SEEN_MAX && record.events.as_ref().is_none_or(Vec::is_empty)
    }

    /// Returns the key of a record, and counts its occurrence. Returns `None` for an event line that this file already
    /// had with the same timestamp and text.
    fn key(&mut self, record: &Record) -> Option<Key> {
        let mut key = Key {
            content: self.content_hash(record),
            occurrence: UNCOUNTED,
        };
        if self.is_forgotten(record) {
            return Some(key);
        }

        // Compare the whole line, including a log collector's prefix. Within one file, another prefix can mean another
        // broker, as in the output of `docker compose logs`.
        let may_repeat = record.matches.is_message || !record.is_dated;
        if !may_repeat {
            let earlier = self.occurrences.insert(hash(&record.text), 1);
            if earlier.is_some() {
                return None;
            }
        }

        // Equal ISR proposals ("Shrinking ISR", "Expanding ISR") with the same timestamp are always copies. So they
        // stay `UNCOUNTED` and share one key.
        let is_proposal = matches!(record.events.as_deref(), Some([LogEvent::Proposal(..)]));
        if may_repeat || !is_proposal {
            let occurrences = self.occurrences.entry(key.content).or_default();
            *occurrences += 1;
            key.occurrence = *occurrences;
        }
        Some(key)
    }

    /// Hashes the time, and the parts of a record that do not depend on the layout.
    fn content_hash(&self, record: &Record) -> u64 {
        // An ISR proposal has no partition epoch by which a copy could be recognised later. So hash its parsed fields,
        // which match even if the text of the copy differs.
        if let Some([LogEvent::Proposal(name, proposal)]) = record.events.as_deref() {
            return hash((
                self.time,
                name,
                proposal.leader,
                &proposal.from,
                &proposal.to,
            ));
        }

        let level = record.matches.level;
        let text = record.message.as_str();
        let text = match level {
            Some(_) => text,
            None => from_exception(text).unwrap_or(text),
        };

        // Hash the exception only if it is on the same line, as in a JSON record. A copy may lack the stack trace that
        // follows on later lines.
        let exception = record
            .exception
            .as_ref()
            .filter(|exception| record.text.contains(*exception));
        hash((self.time, level, text, exception))
    }

    /// Whether different brokers wrote two files. The broker ids in the lines decide. If either file has no ids, the
    /// log collector's prefixes decide.
    fn are_different_brokers(&self, file: usize, other: usize) -> bool {
        let writers = &self.input.writers;
        if !writers[file].is_empty() && !writers[other].is_empty() {
            return writers[file].is_disjoint(&writers[other]);
        }

        let prefixes = &self.prefixes;
        prefixes[file].len() == 1 && prefixes[other].len() == 1 && prefixes[file] != prefixes[other]
    }

    /// Stores the deferred records, except for copies.
    fn add_deferred(&mut self) -> io::Result<()> {
        let file = self.current_file();
        for (original, record) in std::mem::take(&mut self.deferred) {
            // Raise the occurrence number past the records that this record cannot be a copy of: the records from this
            // file, and the records from other brokers.
            let mut key = original;
            if let Some(&last) = self.last_shifted_occurrence.get(&key.content) {
                key.occurrence = key.occurrence.max(last + 1);
            }
            while let Some(&other) = self.file_by_key.get(&hash(key))
                && (other == file || self.are_different_brokers(file, other))
                && original.occurrence != UNCOUNTED
            {
                key.occurrence += 1;
            }
            if key.occurrence > original.occurrence {
                self.last_shifted_occurrence
                    .insert(key.content, key.occurrence);
            }

            let is_copy = self.file_by_key.contains_key(&hash(key));
            if !is_copy {
                self.store(key, record)?;
            }
        }
        Ok(())
    }

    /// Stores a complete record, or defers it if it may duplicate a record that was already read from a file.
    fn add(&mut self, record: Record) -> io::Result<()> {
        let file = self.current_file();
        self.input.writers[file].extend(writer(&record.text));
        if record.is_malformed() {
            self.input.lines_not_understood += 1;
        }
        // Keep at most two prefixes, which is enough to show that the file has no single prefix.
        if self.prefixes[file].len() < 2 {
            self.prefixes[file].extend(collector_prefix(&record.text));
        }

        match self.key(&record) {
            Some(key) if self.file_by_key.contains_key(&hash(key)) => {
                self.deferred.push((key, record))
            }
            Some(key) => self.store(key, record)?,
            None => {}
        }
        if self.deferred.len() >= DEFERRED_MAX {
            self.add_deferred()?;
        }
        Ok(())
    }

    /// Stores the message and the events of a record that is not a copy. Fails if there are too many events.
    fn store(&mut self, key: Key, record: Record) -> io::Result<()> {
        let file = self.current_file();
        if !self.is_forgotten(&record) {
            self.file_by_key.insert(hash(key), file);
        }

        let Record {
            message,
            matches,
            text,
            line,
            is_dated,
            time_ms,
            events,
            exception,
        } = record;
        if matches.is_message || events.is_none() {
            self.groups.add(LinePattern {
                level: matches.level.map(|level| LEVELS[level]),
                count: 1,
                period: Period::of(is_dated.then_some(time_ms)),
                location: format!("{}:{line}", self.input.files[file].display()),
                brokers: writer(&text).into_iter().collect(),
                text: message,
                exception,
                is_malformed: events.is_none(),
                ..LinePattern::default()
            });
        }

        let events = events.unwrap_or_default();
        if !is_dated && !events.is_empty() {
            self.input.lines_without_time += 1;
        }
        self.input
            .entries
            .extend(events.into_iter().map(|event| Entry {
                time_ms,
                is_dated,
                file,
                line,
                pattern: matches.pattern,
                event,
            }));

        if self.input.entries.len() > self.entries_max {
            return Err(io::Error::other(format!(
                "the logs have more than {} events; pass those of a shorter time",
                self.entries_max
            )));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::io::Write;

    use super::*;

    fn shrink(topic: usize) -> String {
        format!(
            "[2026-03-01 00:01:00,000] INFO [Partition t{topic}-0 broker=1] Shrinking ISR from 1,2,3 to 1,2.\n"
        )
    }

    fn gzip(text: &str) -> Vec<u8> {
        let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::best());
        encoder.write_all(text.as_bytes()).unwrap();
        encoder.finish().unwrap()
    }

    /// Reads a folder with these files.
    fn read(files: &[(&str, &[u8])]) -> Result<LogInput, Error> {
        let folder = tempfile::tempdir().unwrap();
        for (name, content) in files {
            let path = folder.path().join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, content).unwrap();
        }
        LogInput::read(&[folder.path().to_owned()])
    }

    #[test]
    fn a_folder_stands_for_its_broker_logs() {
        let two_members = [gzip(&shrink(1)), gzip(&shrink(2))].concat();
        let input = read(&[
            ("server.log", shrink(0).trim_end().as_bytes()),
            ("kafka-2/logs/controller.log.2026-03-01-00.gz", &two_members),
            ("data/t-0/00000000000000000000.log", shrink(3).as_bytes()),
            (
                "data/t-0/00000000000000000007.log.deleted",
                shrink(4).as_bytes(),
            ),
            ("kafkaServer-gc.log.0", shrink(5).as_bytes()),
            ("notes.txt", shrink(6).as_bytes()),
        ]);
        let input = input.unwrap();
        assert_eq!((input.files.len(), input.entries.len()), (2, 3));
    }

    #[test]
    fn a_paste_without_line_breaks_keeps_its_events_and_errors() {
        let error = "[2026-03-01 00:01:07,000] ERROR No space left on device";
        let paste = format!("kafka-1 | {}{}{error}", shrink(0), shrink(1)).replace('\n', " ");
        let input = read(&[("a.log", paste.as_bytes())]).unwrap();
        assert_eq!((input.lines, input.entries.len()), (3, 2));
        assert_eq!(input.messages[0].text, "No space left on device");
        let period = input.period.unwrap();
        assert_eq!(period.last_ms - period.first_ms, 7_000);
    }

    #[test]
    fn a_paste_may_be_long_or_start_within_a_line_and_json_is_not_split() {
        let events = |text: &str| {
            read(&[("a.log", text.replace('\n', " ").as_bytes())]).map(|input| input.entries.len())
        };
        let long: String = (0..1_000).map(shrink).collect();
        assert!(long.len() > LINE_MAX);
        assert_eq!(events(&long).unwrap(), 1_000);
        assert_eq!(events(&long[12..]).unwrap(), 1_000);
        assert!(events(&long.repeat(100)).is_err());
        let json = format!(r#"{{"message":"{0}","original":"{0}"}}"#, shrink(0).trim());
        assert_eq!(read(&[("a.log", json.as_bytes())]).unwrap().lines, 1);
    }

    #[test]
    fn a_copy_of_a_log_counts_once() {
        let [log, tail] = [0..30, 20..40].map(|topics| topics.map(shrink).collect::<String>());
        let input = read(&[("a.log", log.as_bytes()), ("b.log", tail.as_bytes())]);
        assert_eq!(input.unwrap().entries.len(), 40);
    }

    #[test]
    fn repeated_errors_in_a_copy_count_once() {
        let error =
            |second| format!("[2026-03-01 00:01:{second},000] ERROR No space left on device\n");
        let log: String = (10..50).map(error).collect();
        let tail: String = (30..50).map(error).collect();
        let files = [("a.log", &log), ("b.log", &log), ("c.log", &tail)];
        let input = read(&files.map(|(name, text)| (name, text.as_bytes()))).unwrap();
        assert_eq!(
            input
                .messages
                .iter()
                .map(|group| group.count)
                .collect::<Vec<_>>(),
            [40]
        );
    }

    #[test]
    fn another_prefix_is_a_copy_unless_the_lines_are_interleaved() {
        let lines = [
            "[2026-03-01 00:01:00,000] INFO [Log partition=t-0, dir=/d] Truncating to offset 9",
            "java.lang.OutOfMemoryError: heap",
            "[2026-03-01 00:01:05,000] ERROR Disk failed",
        ];
        for (layout, count) in [
            ("k | @", 1),
            (r#"{"log":"@\n","a":1}"#, 1),
            ("k1 | @\nk2 | @", 2),
        ] {
            let [log, copy] = ["@", layout]
                .map(|template| lines.map(|line| template.replace('@', line)).join("\n"));
            let input = read(&[("a.log", log.as_bytes()), ("b.log", copy.as_bytes())]).unwrap();
            assert_eq!(
                (
                    input.entries.len() as u64,
                    input.messages.last().unwrap().count
                ),
                (count, count),
                "{layout}"
            );
            assert_eq!((input.messages.len(), input.messages[0].count), (2, 1));
        }
    }

    #[test]
    fn equal_lines_of_different_brokers_are_no_copies() {
        let lines =
            "@ INFO [Log partition=t-0, dir=/d] Truncating to offset 9\n@ ERROR Disk failed\n";
        let by_prefix = lines.replace('@', "kafka-# | @");
        let by_later_line = format!("{lines}@ WARN [Broker id=#] Slow");
        for log in [
            by_prefix.replacen("| @", "| 2026-03-01T00:01:00.001Z @", 1),
            by_later_line.replace("WARN", "INFO"),
            by_prefix,
            by_later_line,
        ] {
            let log = log.replace('@', "[2026-03-01 00:01:00,000]");
            let [two, three] = ["2", "3"].map(|id| log.replace('#', id).into_bytes());
            let both = [&two[..], b"\n", &three].concat();
            let input = read(&[
                ("a.log", &two),
                ("b.log", &three),
                ("c.log", &three),
                ("d.log", &both),
            ])
            .unwrap();
            assert_eq!((input.entries.len(), input.messages[0].count), (2, 2));
        }
    }

    #[test]
    fn a_message_and_its_exception_are_found_in_pastes_and_json() {
        for (line, text, exception) in [
            (
                "@ INFO Retry (k.X) a.BError: heap @ INFO ok",
                "a.BError: heap",
                None,
            ),
            (
                "@ WARN No (k.X)a.BError at a.B(B.java:1) Caused by: a.CError",
                "No (k.X)",
                Some("Caused by: a.CError"),
            ),
            (
                r#"{"message": "@ ERROR No \"a\",\"b\"","c":"d"}"#,
                r#"No "a","b""#,
                None,
            ),
            (
                r#"{"level":"WARN","message":"No","trace":"a.BError: c\n\tat d"}"#,
                "No",
                Some("a.BError: c"),
            ),
            (
                r#"{"level":"ERROR","message":"A_ERROR b"}"#,
                "A_ERROR b",
                None,
            ),
            (
                r#"@ WARN Got {"message":"a"}"#,
                r#"Got {"message":"a"}"#,
                None,
            ),
        ] {
            let line = line.replace('@', "[2026-03-01 00:01:00,000]");
            let found = &read(&[("a.log", line.as_bytes())]).unwrap().messages[0];
            assert_eq!(
                (&*found.text, found.exception.as_deref()),
                (text, exception)
            );
        }
    }

    #[test]
    fn the_clock_of_the_controller_does_not_change_the_isr_changes() {
        for second in [0, 2, 4, 6] {
            let log = format!(
                "@{second},000] INFO partition change for t-0 with topic ID A: isr: [1, 2, 3, 4] -> [1, 2, 3], partitionEpoch: 6 -> 7\n\
                 @{second},001] INFO partition change for t-0 with topic ID A: isr: [1, 2, 3] -> [1, 2], partitionEpoch: 7 -> 8\n\
                 @1,000] INFO [Broker id=1] Leader t-0 starts at leader epoch 5 from offset 1 with partition epoch 8, ISR [1,2]\n\
                 @3,000] INFO [Partition t-0 broker=1] Shrinking ISR from 1,2 to 1.\n\
                 @5,000] INFO [Partition t-0 broker=1] ISR updated to 1 and version updated to 9"
            );
            let log = log.replace('@', "[2026-03-01 00:01:0");
            let mut input = read(&[("a.log", log.as_bytes())]).unwrap();
            crate::history::correct_skew(&mut input.entries);
            let history = crate::LoggedHistory::of(&input);
            let changes: Vec<_> = history
                .changes
                .iter()
                .flat_map(|change| change.replicas())
                .collect();
            let removals = [4, 3, 2].map(|broker| (broker, crate::MembershipChange::Left));
            assert_eq!(changes, removals, "{second}");
        }
    }

    #[test]
    fn the_limit_on_events_is_for_all_files_together() {
        let mut reader = Reader {
            entries_max: 2,
            ..Reader::default()
        };
        let mut read = |topic| reader.read("a.log".into(), &mut shrink(topic).as_bytes());
        assert!(read(0).is_ok() && read(1).is_ok());
        let expected = "the logs have more than 2 events; pass those of a shorter time";
        assert_eq!(read(2).unwrap_err().to_string(), expected);
    }

    #[test]
    fn a_decompression_bomb_is_refused() {
        let bomb = gzip(&"x".repeat(1 << 20)).repeat(200);
        let error = read(&[("bomb.log.gz", &bomb)]).unwrap_err().to_string();
        assert!(error.contains("more than 200 times its size"), "{error}");
    }

    #[test]
    fn a_long_line_is_cut_and_an_endless_one_is_refused() {
        let log = format!("{}\n{}", "x".repeat(JOINED_MAX + 1), shrink(0));
        assert_eq!(
            read(&[("a.log", log.as_bytes())]).unwrap().entries[0].line,
            2
        );
        if cfg!(unix) {
            let error = LogInput::read(&["/dev/zero".into()]).unwrap_err();
            assert!(error.to_string().contains("more than 1 GiB"), "{error}");
        }
    }
}
