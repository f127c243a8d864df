//! Reads log files line by line, and keeps their events and warnings.
//!
//! The input is rarely a clean `server.log`. After [`unwrap_lines`], the reader takes three steps:
//!
//! 1. It splits pasted text that has lost its line breaks into lines ([`split_joined`]).
//! 2. It makes a [`Record`] of each line with an event or a warning, including the stack trace that follows.
//! 3. It drops a line that another file already had. [`Key`] explains how such copies are recognised.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::io::{self, BufRead};
use std::path::PathBuf;

use itertools::Itertools;

use super::Error;
use super::line::{LogEvent, writer};
use super::message::{Groups, LinePattern, hash};
use super::pattern::{LEVELS, Matches};
use super::scan::{Period, from_exception, has_shape, is_exception};
use super::source::{log_files, open};
use super::time::{Time, TimeProblem, parse_time};
use super::unwrap::{Line, unwrap_lines};

/// Longer lines are truncated. No relevant line has this many bytes.
const LINE_MAX: usize = 64 * 1024;
/// The maximum number of processes that are told apart in a file. It bounds the memory use.
const PROCESSES_MAX: usize = 10_000;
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
    /// The time of the line. A line without a timestamp gets the last earlier timestamp of its process, or 0.
    pub time_ms: i64,
    /// Whether `time_ms` is the line's own time.
    is_dated: bool,
    /// Whether the line's time lacks a fraction of the second.
    pub is_whole_second: bool,
    /// The highest [`LogEvent::stage`] of the process in this whole second so far; 0 if the time has a fraction.
    stage: u8,
    /// An index into [`LogInput::processes`].
    pub process: u32,
    /// An index into [`LogInput::files`].
    file: usize,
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
    /// The files in folders that hold no log, and are not among Kafka's known other files.
    pub skipped_files: Vec<PathBuf>,
    /// The number of lines that are not empty.
    pub lines: u64,
    /// The number of lines that are neither an event nor part of a [`LinePattern`].
    pub lines_unrelated: u64,
    /// The number of lines that look like an event, but cannot be parsed.
    pub lines_not_understood: u64,
    /// The file and the number of the first such line.
    pub first_not_understood: Option<String>,
    /// The file and the number of the first line that was cut or wrapped at the width of a window.
    pub first_cut: Option<String>,
    /// The number of lines that are not text, are cut, or are JSON without a whole log record.
    pub lines_unreadable: u64,
    /// The file and the number of the first unreadable line, such as `server.log:12`.
    pub first_unreadable: Option<String>,
    /// The number of lines that have an event, but no date and time in an accepted form.
    pub lines_without_time: u64,
    /// Each problem with the times, and the file and the number of the first line that has it.
    pub time_problems: BTreeMap<TimeProblem, String>,
    /// The time that the logs cover; `None` if no line has a time.
    pub period: Option<Period>,
    /// All warnings, errors and malformed lines, and some notable lines of lower levels. The most serious come first.
    pub messages: Vec<LinePattern>,
    /// The events of all files, in order of time.
    pub(super) entries: Vec<Entry>,
    /// The processes of one file after another.
    processes: Vec<Process>,
}

/// The lines of a file that have the same [`Line::process`], or the whole file if no log collector names processes.
#[derive(Debug, Default)]
struct Process {
    /// An index into [`LogInput::files`].
    file: usize,
    name: String,
    /// The ids of the brokers that wrote the lines, according to prefixes such as `[Broker id=1]`.
    writers: BTreeSet<i32>,
    /// The last record. It stays open, because the next line may continue it.
    open: Option<Box<Record>>,
    /// The collector's time and the text of the last skipped line with a log level since the last record. Its time is
    /// only parsed when needed.
    skipped: [String; 2],
    /// The last time that was parsed.
    time: Option<Time>,
    /// The last [`Entry::stage`].
    stage: u8,
    /// How often each hash of a line or of its content has occurred at `time`. A broker can log the same warning twice
    /// in a millisecond.
    occurrences: HashMap<u64, u64>,
}

impl Process {
    /// Whether two processes are different brokers. The ids in their lines decide, or else the collector's names.
    fn is_other_broker(&self, other: &Process) -> bool {
        if !self.writers.is_empty() && !other.writers.is_empty() {
            return self.writers.is_disjoint(&other.writers);
        }
        !self.name.is_empty() && !other.name.is_empty() && self.name != other.name
    }
}

impl LogInput {
    pub(super) fn read(paths: &[PathBuf]) -> Result<Self, Error> {
        let mut reader = Reader {
            entries_max: ENTRIES_MAX,
            ..Reader::default()
        };
        for path in log_files(paths, &mut reader.input.skipped_files)? {
            let result = reader.read(path.clone(), &mut open(&path)?);
            result.map_err(|source| Error::Read { path, source })?;
        }

        let entries = &mut reader.input.entries;
        entries.sort_by_key(|entry| (entry.time_ms, entry.stage, entry.file, entry.line));
        let unordered = entries.iter().tuple_windows().find(|(first, second)| {
            first.is_whole_second
                && first.process != second.process
                && first.time_ms / 1_000 == second.time_ms / 1_000
        });
        if let Some((&Entry { file, line, .. }, _)) = unordered {
            reader.input.note(TimeProblem::WholeSeconds, file, line);
        }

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

    /// Returns the broker that wrote an entry; `None` unless the lines of its process name exactly one writer.
    pub(super) fn only_writer(&self, entry: &Entry) -> Option<i32> {
        let writers = &self.processes[entry.process as usize].writers;
        writers.iter().copied().exactly_one().ok()
    }

    fn location(&self, file: usize, line: u64) -> String {
        format!("{}:{line}", self.files[file].display())
    }

    /// Counts unreadable lines at a line of the last file.
    fn add_unreadable(&mut self, line: u64, count: usize) {
        self.lines += count as u64;
        self.lines_unreadable += count as u64;
        if self.first_unreadable.is_none() {
            self.first_unreadable = Some(self.location(self.files.len() - 1, line));
        }
    }

    fn note(&mut self, problem: TimeProblem, file: usize, line: u64) {
        if !self.time_problems.contains_key(&problem) {
            self.time_problems
                .insert(problem, self.location(file, line));
        }
    }
}

/// Splits a paste, which is log text that has lost its line breaks, at each timestamp in Kafka's default layout.
fn split_joined(line: &str) -> impl Iterator<Item = &str> {
    let bytes = line.as_bytes();
    let starts = memchr::memchr_iter(b'[', bytes).filter(|&at| has_shape(&bytes[at..], TIME_SHAPE));
    let ends = starts.enumerate().filter_map(|(index, at)| {
        let before = &line[..at];
        // The text before the first timestamp is usually an unknown prefix, so do not split there. But it is the rest
        // of an earlier line if it ends with a logger name, as in `(kafka.Log) `, or has an event.
        let is_end = index > 0
            || (at > 0 && (before.ends_with(") ") || Matches::of(before).pattern.is_some()));
        // A CSV export can repeat the log line in a second field, so do not split after a quote.
        (is_end && !before.ends_with('"')).then_some(at)
    });

    let mut start = 0;
    ends.chain([line.len()]).map(move |end| {
        let part = &line[start..end];
        start = end;
        &part[..part.floor_char_boundary(LINE_MAX)]
    })
}

/// Splits a line whose stack trace has lost its line breaks into the log line, the exception, and its root cause.
///
/// For example, `WARN No (k.Logger)a.BError Caused by: a.CError` is split after the `)` and before `Caused by`.
/// A missing part is empty.
fn split_exception(line: &str) -> [&str; 3] {
    let is_in_name = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '_' | '$');
    let precedes_exception = |at: usize| {
        let mut words = line[at + 1..].trim_ascii_start().split(|c| !is_in_name(c));
        words
            .next()
            .is_some_and(|word| word.contains('.') && is_exception(word))
    };
    let ends_logger = |at: usize| line[..at].trim_end_matches(is_in_name).ends_with('(');

    let mut ends = memchr::memchr_iter(b')', line.as_bytes());
    let Some(end) = ends.find(|&at| precedes_exception(at) && ends_logger(at)) else {
        return [line, "", ""];
    };
    let (line, trace) = line.split_at(end + 1);
    let (exception, cause) = trace.split_at(trace.rfind("Caused by: ").unwrap_or(trace.len()));
    [line, exception, cause]
}

/// Returns the text after the level. `level` indexes [`LEVELS`].
fn message(text: &str, level: Option<usize>) -> String {
    let parts = level.and_then(|level| text.split_once(LEVELS[level]));
    // The `ERROR` in a name such as `UNKNOWN_SERVER_ERROR` is not a log level.
    let is_in_name = |last: char| last == '_' || last.is_ascii_uppercase();
    let after_level = parts
        .filter(|(before, _)| !before.ends_with(is_in_name))
        .and_then(|(_, rest)| rest.strip_prefix(' '));
    after_level.unwrap_or(text).trim().to_owned()
}

fn is_stack_frame(line: &str) -> bool {
    let marks = ["\tat ", "  at ", "\t... "];
    line.starts_with("at ") || marks.iter().any(|mark| line.contains(mark))
}

/// A log line with an event or a [`LinePattern`], together with the lines that continue it, such as a stack trace.
#[derive(Debug)]
struct Record {
    matches: Matches,
    /// The whole first line.
    text: String,
    /// The text after the log level. It does not depend on the layout.
    message: String,
    /// The number of its first line.
    line: u64,
    /// An index into [`LogInput::processes`].
    process: usize,
    /// The line's own time.
    time: Option<Time>,
    /// Whether the line's time is unknown only because of [`TimeProblem::RepeatedHour`].
    is_in_repeated_hour: bool,
    /// See [`Entry::time_ms`].
    time_ms: i64,
    /// See [`Entry::stage`].
    stage: u8,
    /// Whether a later line has continued the record.
    is_continued: bool,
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

    /// Adds a line to the record if it continues the record, and returns whether it does.
    fn extend(&mut self, text: &str) -> bool {
        let is_next = !std::mem::replace(&mut self.is_continued, true);
        if self.is_malformed() && is_next && parse_time(text).is_none() {
            // A paste may have broken the line in two.
            let joined = format!("{} {}", self.text, text.trim());
            self.events = self.matches.parse(&joined);
            if !self.is_malformed() {
                return true;
            }
        }

        if !self.matches.is_message {
            return false;
        }
        if (is_next || text.contains("Caused by: ")) && is_exception(text) {
            self.exception = Some(message(text, None));
            return true;
        }
        is_stack_frame(text)
    }

    /// Hashes the time, and the parts of the record that do not depend on the layout.
    fn content_hash(&self) -> u64 {
        // A copy may lack the fraction that a log collector has added.
        let time_ms = self
            .time
            .map_or(self.time_ms, |time| time.ms - time.added_ms);

        // An ISR proposal has no partition epoch by which a copy could be recognised later. So hash its parsed fields,
        // which match even if the text of the copy differs.
        if let Some([LogEvent::Proposal(name, proposal)]) = self.events.as_deref() {
            return hash((time_ms, name, proposal.leader, &proposal.from, &proposal.to));
        }

        let text = match self.matches.level {
            Some(_) => &self.message,
            None => from_exception(&self.message).unwrap_or(&self.message),
        };
        hash((time_ms, self.matches.level, text))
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
    /// The indexes of the current file's processes, by name. The process without a name is not listed.
    named_processes: BTreeMap<String, usize>,
    /// The index of the current file's process without a name.
    unnamed_process: usize,
    /// For the hash of each [`Key`], the index of the process that has the record.
    process_by_key: HashMap<u64, usize>,
    /// The records of the current file that an earlier process also has, with their keys. They wait here, because a
    /// later line may show that another broker wrote them, and then they are not copies.
    deferred: Vec<(Key, Record)>,
    /// For each process and each [`Key::content`] that another broker also logged, the last occurrence number.
    last_shifted_occurrence: HashMap<(usize, u64), u64>,
}

impl Reader {
    /// Adds the records of one file.
    fn read(&mut self, path: PathBuf, file: &mut dyn BufRead) -> io::Result<()> {
        self.input.files.push(path);
        self.unnamed_process = self.add_process("");
        self.named_processes.clear();
        self.last_shifted_occurrence = HashMap::new();

        let first_cut = unwrap_lines(file, &mut |line| {
            // One long line is cut and counted, but cutting a paste of several lines would lose events.
            let garbled = line.garbled_lines();
            if line.is_cut && garbled.max(split_joined(line.text).count()) > 2 {
                return Err(io::Error::other(
                    "it has more than 8 MiB of log lines without a line break; pass the original file, in one encoding",
                ));
            }

            if garbled > 0 || line.is_cut {
                self.input.add_unreadable(line.number, garbled.max(1));
                if line.is_damaged || !Matches::of(line.text).is_relevant() {
                    return Ok(());
                }
            }
            split_joined(line.text.trim_start_matches('\0'))
                .try_for_each(|text| self.repair_line(Line { text, ..line }))
        })?;

        if let Some(line) = first_cut {
            let location = self.input.location(self.input.files.len() - 1, line);
            self.input.first_cut.get_or_insert(location);
        }

        for process in self.unnamed_process..self.input.processes.len() {
            self.close_record(process)?;
            // The period of the logs also covers a skipped line at the end.
            if let Some(time) = self.skipped_time(process) {
                self.set_time(process, time);
            }
            self.input.processes[process].occurrences = HashMap::new();
        }
        self.add_deferred()
    }

    fn add_process(&mut self, name: &str) -> usize {
        self.input.processes.push(Process {
            file: self.input.files.len() - 1,
            name: name.to_owned(),
            ..Process::default()
        });
        self.input.processes.len() - 1
    }

    /// Returns the index of the process that wrote a line; `None` until it writes a line like Kafka's.
    fn process_of(&mut self, line: Line<'_>, matches: Matches) -> Option<usize> {
        let known = self.named_processes.get(line.process).copied();
        if known.is_some() || line.process.is_empty() || self.named_processes.len() == PROCESSES_MAX
        {
            return Some(known.unwrap_or(self.unnamed_process));
        }

        // A syslog has thousands of other processes.
        if matches.level.is_none() && !matches.is_relevant() {
            return None;
        }
        let process = self.add_process(line.process);
        self.named_processes
            .insert(line.process.to_owned(), process);
        Some(process)
    }

    /// Reads a line. A paste may have added backticks or no-break spaces, or joined the line with its stack trace.
    fn repair_line(&mut self, line: Line<'_>) -> io::Result<()> {
        let matches = Matches::of(line.text);
        if !matches.may_need_repair {
            return self.read_line(line, matches);
        }

        let text = line.text.replace('`', "").replace('\u{A0}', " ");
        for text in split_exception(&text) {
            let is_whole = text == line.text;
            let mut matches = if is_whole { matches } else { Matches::of(text) };
            matches.is_message |= matches.level.is_none() && is_exception(text);
            self.read_line(Line { text, ..line }, matches)?;
        }
        Ok(())
    }

    fn read_line(&mut self, line: Line<'_>, matches: Matches) -> io::Result<()> {
        if line.text.trim_ascii_start().is_empty() {
            return Ok(());
        }
        if line.is_damaged {
            self.input.add_unreadable(line.number, 1);
            return Ok(());
        }

        self.input.lines += 1;
        let Some(index) = self.process_of(line, matches) else {
            self.input.lines_unrelated += 1;
            return Ok(());
        };
        if let Some(record) = &mut self.input.processes[index].open {
            if matches.level.is_none() && record.extend(line.text) {
                return Ok(());
            }
            self.close_record(index)?;
        }

        if matches.is_relevant() {
            let record = self.start_record(line, matches, index);
            self.input.processes[index].open = Some(Box::new(record));
        } else {
            self.skip(line, matches, index);
        }
        Ok(())
    }

    /// Counts a line that is neither an event nor a message. It may still name its broker, or give a time.
    fn skip(&mut self, line: Line<'_>, matches: Matches, index: usize) {
        self.input.lines_unrelated += 1;
        let process = &mut self.input.processes[index];
        if matches.has_writer {
            process.writers.extend(writer(line.text));
        }

        // Parse the first timestamp, because the covered period starts there. After that, only keep the line.
        if process.time.is_none() {
            let collected = matches.level.map_or("", |_| line.time);
            if let Some(time) = Time::of_line(line.text, matches.position, collected) {
                self.set_time(index, time);
            }
        } else if matches.level.is_some() {
            line.time.clone_into(&mut process.skipped[0]);
            line.text.clone_into(&mut process.skipped[1]);
        }
    }

    fn skipped_time(&self, process: usize) -> Option<Time> {
        let [collected, text] = &self.input.processes[process].skipped;
        Time::of_line(text, Matches::of(text).position, collected)
    }

    /// Parses the first line of a record.
    fn start_record(&mut self, line: Line<'_>, matches: Matches, index: usize) -> Record {
        let text = line.text.trim_ascii_end().to_owned();
        let Process {
            file, time: last, ..
        } = self.input.processes[index];

        // An exception, or a metadata record such as `PARTITION_CHANGE_RECORD`, has no timestamp of its own. It takes
        // the time of the preceding line.
        let is_appendix = matches.level.is_none()
            && (is_exception(&text) || text.contains("\"PARTITION_"))
            && parse_time(&text).is_none();
        let preceding = is_appendix.then(|| self.skipped_time(index).or(last));
        let mut time = preceding
            .flatten()
            .or_else(|| Time::of_line(line.text, matches.position, line.time));

        let problem = time.and_then(|time| time.problem(last));
        let is_in_repeated_hour = problem == Some(TimeProblem::RepeatedHour);
        if let Some(problem) = problem {
            self.input.note(problem, file, line.number);
        }
        // Without a time, the line keeps its place in the file.
        time = time.filter(|_| !is_in_repeated_hour);
        if let Some(time) = time {
            self.set_time(index, time);
        }

        let events = matches.parse(&text);
        let process = &mut self.input.processes[index];
        process.skipped.iter_mut().for_each(String::clear);
        if time.is_some_and(|time| time.is_whole_second) {
            let stages = events.iter().flatten().map(LogEvent::stage);
            process.stage = stages.fold(process.stage, u8::max);
        }
        Record {
            message: message(&text, matches.level),
            matches,
            text,
            line: line.number,
            process: index,
            time,
            is_in_repeated_hour,
            time_ms: process.time.map_or(0, |time| time.ms),
            stage: process.stage,
            is_continued: false,
            events,
            exception: None,
        }
    }

    fn set_time(&mut self, process: usize, time: Time) {
        let process = &mut self.input.processes[process];
        if process
            .time
            .replace(time)
            .is_none_or(|last| last.ms != time.ms)
        {
            process.occurrences.clear();
            process.stage = 0;
        }
        self.input.period = Period::extend(self.input.period, time.ms);
    }

    /// Whether `process_by_key` has no room for the record. A record with an event is always remembered.
    fn is_forgotten(&self, record: &Record) -> bool {
        self.process_by_key.len() >= SEEN_MAX && record.events.as_ref().is_none_or(Vec::is_empty)
    }

    /// Returns the key of a record, and counts its occurrence. Returns `None` for an event line that its process
    /// already had with the same timestamp and text.
    fn key(&mut self, record: &Record) -> Option<Key> {
        let mut key = Key {
            content: record.content_hash(),
            occurrence: UNCOUNTED,
        };
        if self.is_forgotten(record) {
            return Some(key);
        }

        // Compare the whole line, because an unknown prefix can name another broker.
        let occurrences = &mut self.input.processes[record.process].occurrences;
        let may_repeat = record.matches.is_message || record.time.is_none();
        if !may_repeat && occurrences.insert(hash(&record.text), 1).is_some() {
            return None;
        }

        // Equal ISR proposals ("Shrinking ISR", "Expanding ISR") with the same timestamp are always copies. So they
        // stay `UNCOUNTED` and share one key.
        let is_proposal = matches!(record.events.as_deref(), Some([LogEvent::Proposal(..)]));
        if may_repeat || !is_proposal {
            let count = occurrences.entry(key.content).or_default();
            *count += 1;
            key.occurrence = *count;
        }
        Some(key)
    }

    /// Stores the deferred records, except for copies.
    fn add_deferred(&mut self) -> io::Result<()> {
        for (original, record) in std::mem::take(&mut self.deferred) {
            // Raise the occurrence number past the records that this record cannot be a copy of: the records from this
            // file, and the records from other brokers.
            let processes = &self.input.processes;
            let process = &processes[record.process];
            let shifted = (record.process, original.content);
            let mut key = original;
            if let Some(&last) = self.last_shifted_occurrence.get(&shifted) {
                key.occurrence = key.occurrence.max(last + 1);
            }
            while let Some(&other) = self.process_by_key.get(&hash(key))
                && (processes[other].file == process.file
                    || process.is_other_broker(&processes[other]))
                && original.occurrence != UNCOUNTED
            {
                key.occurrence += 1;
            }
            if key.occurrence > original.occurrence {
                self.last_shifted_occurrence.insert(shifted, key.occurrence);
            }

            match self.process_by_key.get_mut(&hash(key)) {
                None => self.store(key, record)?,
                // The copy shows whose line this is, so the next process cannot match it too.
                Some(owner) if !process.name.is_empty() => *owner = record.process,
                Some(_) => {}
            }
        }
        Ok(())
    }

    /// Stores the open record of a process, or defers it if it may duplicate a record that was already read.
    fn close_record(&mut self, process: usize) -> io::Result<()> {
        let process = &mut self.input.processes[process];
        let Some(record) = process.open.take() else {
            return Ok(());
        };
        process.writers.extend(writer(&record.text));
        if record.is_malformed() {
            let file = process.file;
            self.input.lines_not_understood += 1;
            if self.input.first_not_understood.is_none() {
                self.input.first_not_understood = Some(self.input.location(file, record.line));
            }
        }

        match self.key(&record) {
            Some(key) if self.process_by_key.contains_key(&hash(key)) => {
                self.deferred.push((key, *record))
            }
            Some(key) => self.store(key, *record)?,
            None => {}
        }
        if self.deferred.len() >= DEFERRED_MAX {
            self.add_deferred()?;
        }
        Ok(())
    }

    /// Stores the message and the events of a record that is not a copy. Fails if there are too many events.
    fn store(&mut self, key: Key, record: Record) -> io::Result<()> {
        let file = self.input.processes[record.process].file;
        if !self.is_forgotten(&record) {
            self.process_by_key.insert(hash(key), record.process);
        }

        let is_malformed = record.is_malformed();
        if record.matches.is_message || is_malformed {
            self.groups.add(LinePattern {
                level: record.matches.level.map(|level| LEVELS[level]),
                count: 1,
                period: Period::of(record.time.map(|time| time.ms)),
                location: self.input.location(file, record.line),
                brokers: writer(&record.text).into_iter().collect(),
                text: record.message,
                exception: record.exception,
                is_malformed,
                ..LinePattern::default()
            });
        }

        let events = record.events.unwrap_or_default();
        if record.time.is_none() && !record.is_in_repeated_hour && !events.is_empty() {
            self.input.lines_without_time += 1;
            self.input.note(TimeProblem::Unreadable, file, record.line);
        }
        let entries = events.into_iter().map(|event| Entry {
            time_ms: record.time_ms,
            is_dated: record.time.is_some(),
            is_whole_second: record.time.is_some_and(|time| time.is_whole_second),
            stage: record.stage,
            process: record.process as u32,
            file,
            line: record.line,
            pattern: record.matches.pattern,
            event,
        });
        self.input.entries.extend(entries);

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
    use crate::unwrap::JOINED_MAX;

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
            ("controller.txt", shrink(6).as_bytes()),
            ("kafka-0", &gzip(&shrink(7))),
            ("disconnect.log", shrink(8).as_bytes()),
            ("data/meta.properties", b"node.id=1"),
            ("node-4.zip", b"PK\x03\x04"),
            ("notes.txt", b"Look for ERROR"),
        ]);
        let input = input.unwrap();
        assert_eq!((input.files.len(), input.entries.len()), (5, 6));
        let skipped = input
            .skipped_files
            .iter()
            .filter_map(|file| file.file_name());
        assert_eq!(skipped.collect_vec(), ["node-4.zip", "notes.txt"]);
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
            assert_eq!((input.messages.len(), input.messages[0].count), (2, count));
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
    fn a_long_log_may_end_its_lines_with_a_lone_cr() {
        let padding = format!("{}\r", "x".repeat(JOINED_MAX / 2));
        let log = [0, 1, 2]
            .map(|topic| shrink(topic)[1..].replace('\n', "\r"))
            .join(&padding);
        let input = read(&[("a.log", log.as_bytes())]).unwrap();
        assert_eq!((input.entries.len(), input.lines_unreadable), (3, 0));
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
