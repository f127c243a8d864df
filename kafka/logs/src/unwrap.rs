//! Turns a saved log back into the lines that each process wrote.
//!
//! A *collector* such as Docker, Kubernetes or syslog saves the output of processes. It may mix their lines, put a
//! prefix before each line, split a long line into parts, or wrap it in JSON. The process may write JSON itself.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::io::{self, BufRead, Read};

use serde_json::{Deserializer, Value};

use super::json;
use super::line::metadata;
use super::pattern::Matches;
use super::scan::{has_shape, is_exception};
use super::width::WidestLines;

/// The number of bytes that are read of a line, unless it is a series of JSON records.
pub(crate) const JOINED_MAX: usize = 8 * 1024 * 1024;
/// A file with a longer line is refused. Rotation by `copytruncate` can leave a long run of zeros in a real log.
const SKIPPED_BYTES_MAX: u64 = 1024 * 1024 * 1024;
/// A longer JSON record counts as damaged. This bounds the memory for its value.
const JSON_BYTES_MAX: usize = 1024 * 1024;
/// The number of JSON records that can be wrapped in each other.
const NESTING_MAX: usize = 4;
/// The number of lines and records that can wait for their ends.
const PENDING_MAX: usize = 1_000;
/// A collector's prefix, and the name of a process, have at most this many bytes.
const PREFIX_MAX: usize = 160;
/// The bytes between the JSON records of a file, which may be one array.
const BETWEEN_RECORDS: &[u8] = b"[], \t\r\n\0";

/// A line as a process wrote it, in Kafka's default layout if it was a JSON record.
#[derive(Clone, Copy, Default)]
pub struct Line<'a> {
    /// The number of the line in the file at which it starts, from 1.
    pub number: u64,
    /// The collector's name for the process, such as `kafka-1`; empty if there is none.
    pub process: &'a str,
    /// The line without its line break and its colours.
    pub text: &'a str,
    /// The collector's time; empty if there is none.
    pub(crate) time: &'a str,
    /// Whether the text is JSON that is damaged, or that has no log record.
    pub(crate) is_damaged: bool,
    /// Whether the line goes on beyond [`JOINED_MAX`].
    pub(crate) is_cut: bool,
    /// The number of JSON records around the line.
    pub(crate) nesting: usize,
}

impl Line<'_> {
    /// Returns the number of lines that this text hides because they are in another encoding than the file; 0 for
    /// readable text, which may have a few invalid bytes.
    pub fn garbled_lines(&self) -> usize {
        let text = self.text.trim_start_matches('\0');
        if text.is_ascii() && !text.contains('\0') {
            return 0;
        }

        // UTF-8 in a file of UTF-16 is decoded to characters beyond ASCII, and so are its line breaks.
        if !text.bytes().take(PREFIX_MAX).any(|byte| byte.is_ascii()) {
            let bytes: Vec<_> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
            let lines = bytes.split(|&byte| byte == b'\n');
            return lines.filter(|line| !line.trim_ascii().is_empty()).count();
        }

        // About every second character of UTF-16 or of binary data is invalid.
        let invalid = text.matches(['\0', char::REPLACEMENT_CHARACTER]).count();
        usize::from(invalid * 3 > text.chars().count())
    }
}

/// Passes each line of a log to `visit`. The lines of each process keep their order.
///
/// Returns the number of the first line that was cut at the width of a window, if there is one.
///
/// # Errors
/// If reading or `visit` fails, or a line has more than 1 GiB.
pub fn unwrap_lines(
    file: &mut dyn BufRead,
    visit: &mut dyn FnMut(Line<'_>) -> io::Result<()>,
) -> io::Result<Option<u64>> {
    let mut widest = WidestLines::default();
    let mut unwrapper = Unwrapper {
        visit: &mut |line| split_hidden_lines(line, visit),
        pending: BTreeMap::new(),
        process: String::new(),
    };
    let mut bytes = Vec::new();
    let mut line = Line {
        number: 1,
        ..Line::default()
    };

    loop {
        let room = (JOINED_MAX - bytes.len()) as u64;
        file.take(room).read_until(b'\n', &mut bytes)?;
        if bytes.is_empty() {
            return unwrapper.flush().map(|()| widest.first_cut());
        }

        line.is_cut = bytes.len() == JOINED_MAX && !bytes.ends_with(b"\n");
        let mut end = bytes.len();
        if line.is_cut {
            // Log4j's compact layout writes all records in one line.
            if let used @ 1.. = unwrapper.records(line, &bytes)? {
                bytes.drain(..used);
                continue;
            }
            if let Some(at) = memchr::memrchr(b'\r', &bytes) {
                // The lines end with a lone CR, so the text after the last CR starts the next round.
                end = at + 1;
                line.is_cut = false;
            } else if file.take(SKIPPED_BYTES_MAX).skip_until(b'\n')? as u64 == SKIPPED_BYTES_MAX {
                let problem = "it has a line of more than 1 GiB, so it is not a log";
                return Err(io::Error::other(problem));
            }
        }

        // The check for valid text is much faster than the lossy conversion.
        let whole = &bytes[..end];
        let text = str::from_utf8(whole).map_or_else(|_| String::from_utf8_lossy(whole), Cow::from);
        let text = &*without_colours(text.trim_end_matches(['\r', '\n']));
        widest.add(line.number, text);
        unwrapper.saved_line(Line { text, ..line })?;
        bytes.drain(..end);
        line.number += 1;
    }
}

/// Passes on each line in a text. It has several if they end with a lone CR, or if rsyslog has escaped their breaks.
fn split_hidden_lines(
    line: Line<'_>,
    visit: &mut dyn FnMut(Line<'_>) -> io::Result<()>,
) -> io::Result<()> {
    const ESCAPES: [(&str, &str); 4] = [
        ("#011", "\t"),
        ("#012", "\n"),
        ("#015", "\r"),
        ("#033", "\x1b"),
    ];

    if line.is_cut || memchr::memchr2(b'#', b'\r', line.text.as_bytes()).is_none() {
        return visit(line);
    }
    let decode = |text: String, (escape, plain)| text.replace(escape, plain);
    let text = ESCAPES.into_iter().fold(line.text.to_owned(), decode);
    without_colours(&text)
        .split(['\r', '\n'])
        .try_for_each(|text| visit(Line { text, ..line }))
}

fn without_colours(text: &str) -> Cow<'_, str> {
    match memchr::memchr(0x1b, text.as_bytes()) {
        Some(_) => anstream::adapter::strip_str(text).to_string().into(),
        None => text.into(),
    }
}

/// Splits off a prefix that names a process. Returns the name, the collector's time and the rest of the line.
fn split_process(text: &str) -> Option<[&str; 3]> {
    let head = &text[..text.floor_char_boundary(PREFIX_MAX)];
    let is_name =
        |name: &str| name.starts_with(char::is_alphanumeric) && Matches::of(name).level.is_none();

    // `kubectl logs --prefix` writes `[pod/kafka-0/kafka] `, and Compose writes `kafka-1  | `.
    let (word, rest) = text.split_at(head.find(' ')?);
    if word.starts_with("[pod/") {
        return Some([word, "", &rest[1..]]);
    }
    if let Some(rest) = rest.trim_start_matches(' ').strip_prefix('|') {
        let rest = rest.strip_prefix(' ').unwrap_or(rest);
        return (is_name(word) && !word.contains(':')).then_some([word, "", rest]);
    }

    // syslog writes `May  4 06:15:02 node-a kafka[4100]: `. `journalctl` has other forms of the time too.
    let (prefix, _) = head.split_once(": ")?;
    let (rest, tag) = prefix.rsplit_once(' ')?;
    let (time, host) = rest.rsplit_once(' ')?;
    let is_one_time =
        !time.contains(' ') || !time.starts_with(|first: char| first.is_ascii_digit());
    let is_time = is_one_time && time.matches(':').count() >= 2 && !time.contains([',', '[', '"']);
    // `Caused by: ` after Docker's time has the same shape.
    let is_tag = tag != "by" && (tag.ends_with(']') || !time.ends_with('Z'));
    (is_time && is_tag && is_name(host) && is_name(tag) && is_name(time.trim_start_matches('<')))
        .then(|| [&prefix[time.len() + 1..], time, &text[prefix.len() + 2..]])
}

/// Splits off the time that `--timestamps` and the files of Kubernetes put before a line. It always has a zone.
fn split_time(text: &str) -> Option<(&str, &str)> {
    const SHAPE: &[u8] = b"dddd-dd-ddTdd:dd:dd";
    let (time, rest) = text.split_once(' ').unwrap_or((text, ""));
    let has_zone = || time[SHAPE.len()..].contains(['Z', '+', '-']);
    (has_shape(time.as_bytes(), SHAPE) && has_zone()).then_some((time, rest))
}

/// Removes the punctuation before a JSON record.
fn skip_to_record(bytes: &[u8]) -> &[u8] {
    let start = bytes
        .iter()
        .position(|byte| !BETWEEN_RECORDS.contains(byte));
    &bytes[start.unwrap_or(bytes.len())..]
}

/// The start of a text whose end is in a later line of the file.
struct Pending {
    number: u64,
    time: String,
    text: String,
    /// The number of JSON objects that are open.
    depth: usize,
}

/// What a [`Pending`] text is. Its parts are joined before they can continue a record.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Unfinished {
    Stdout,
    Stderr,
    PrettyJson,
}

/// The nesting, the kind and the process of a [`Pending`] text.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct PendingKey(usize, Unfinished, String);

struct Unwrapper<'a> {
    visit: &'a mut dyn FnMut(Line<'_>) -> io::Result<()>,
    pending: BTreeMap<PendingKey, Pending>,
    /// The process of the last line in the file.
    process: String,
}

impl Unwrapper<'_> {
    /// Removes the prefixes from a line of the file.
    fn saved_line(&mut self, line: Line<'_>) -> io::Result<()> {
        if has_shape(line.text.as_bytes(), b"[dd") && self.pending.is_empty() {
            self.process.clear();
            return (self.visit)(line);
        }

        // `journalctl` indents the later lines of a message, and gives them no prefix.
        let last_process = std::mem::take(&mut self.process);
        let [process, time, text] = match split_process(line.text) {
            Some(parts) => parts,
            None if line.text.starts_with([' ', '\t']) => [&last_process, "", line.text],
            None => ["", "", line.text],
        };
        self.process.push_str(process);
        let (time, text) = split_time(text).unwrap_or((time, text));
        let line = Line {
            process,
            time,
            text,
            ..line
        };

        // The container runtime of Kubernetes marks a part with `P`, and the end of a line with `F`.
        if let Some((stream @ ("stdout" | "stderr"), rest)) = text.split_once(' ')
            && let (tag @ ("P" | "F"), text) = rest.split_once(' ').unwrap_or((rest, ""))
        {
            self.part(Line { text, ..line }, stream, tag == "F")
        } else {
            self.output_line(line)
        }
    }

    /// Appends a line to the pending text of its process.
    fn append(&mut self, kind: Unfinished, line: Line<'_>) -> &mut Pending {
        let key = PendingKey(line.nesting, kind, line.process.to_owned());
        let pending = self.pending.entry(key).or_insert_with(|| Pending {
            number: line.number,
            time: line.time.to_owned(),
            text: String::new(),
            depth: 0,
        });
        pending.text.push_str(line.text);
        pending
    }

    /// Passes on the pending text of a process, if it has one.
    fn finish(&mut self, key: &PendingKey) -> io::Result<()> {
        let Some(pending) = self.pending.remove(key) else {
            return Ok(());
        };
        let PendingKey(nesting, kind, process) = key;
        let line = Line {
            number: pending.number,
            process,
            text: &pending.text,
            time: &pending.time,
            nesting: *nesting,
            ..Line::default()
        };
        match kind {
            Unfinished::PrettyJson => self.json(line, 0),
            _ => self.output(line),
        }
    }

    /// Passes on all pending texts, although their ends are missing.
    fn flush(&mut self) -> io::Result<()> {
        while let Some(PendingKey(nesting, kind, process)) = self.pending.keys().next() {
            self.finish(&PendingKey(*nesting, *kind, process.clone()))?;
        }
        Ok(())
    }

    /// Joins the parts of a line that a collector has split.
    fn part(&mut self, line: Line<'_>, stream: &str, is_last: bool) -> io::Result<()> {
        let kind = match stream {
            "stderr" => Unfinished::Stderr,
            _ => Unfinished::Stdout,
        };
        let length = self.append(kind, line).text.len();
        if is_last || length > JOINED_MAX || self.pending.len() > PENDING_MAX {
            self.finish(&PendingKey(line.nesting, kind, line.process.to_owned()))?;
        }
        Ok(())
    }

    /// Handles any number of lines that a process wrote.
    fn output(&mut self, line: Line<'_>) -> io::Result<()> {
        let text = without_colours(line.text);
        text.lines()
            .try_for_each(|text| self.output_line(Line { text, ..line }))
    }

    /// Handles one line that a process wrote.
    fn output_line(&mut self, mut line: Line<'_>) -> io::Result<()> {
        // A string cannot span lines, so a brace at either end of a line is part of the structure.
        let kind = Unfinished::PrettyJson;
        let key = || PendingKey(line.nesting, kind, line.process.to_owned());
        if !self.pending.is_empty() && self.pending.contains_key(&key()) {
            let key = key();
            let text = line.text.trim();
            let is_next_record = line.text == "{" || line.text.starts_with("{\"");
            let is_inside = !is_next_record
                && (line.text.starts_with([' ', '\t']) || text.starts_with(['"', '}', ']']));
            if is_inside || text.is_empty() {
                let pending = self.append(kind, line);
                pending.depth -= usize::from(text.starts_with('}'));
                if pending.depth > 0 {
                    pending.depth += usize::from(text.ends_with('{'));
                    if pending.text.len() <= 2 * JSON_BYTES_MAX || self.drain_export(line)? {
                        return Ok(());
                    }
                }

                // In an array, `}, {` also starts the next record.
                let rest = text.strip_prefix('}').unwrap_or_default();
                let pending = self.append(kind, Line { text: "", ..line });
                let length = pending.text.trim_end().len() - rest.len();
                pending.text.truncate(length);
                line.text = rest;
            }
            self.finish(&key)?;
        }

        let start = skip_to_record(line.text.as_bytes());
        if start.is_empty() && !line.is_cut {
            return Ok(());
        }
        if start.trim_ascii_end() == b"{" && self.pending.len() < PENDING_MAX {
            self.append(kind, line).depth = 1;
            return Ok(());
        }

        // A plain line can have JSON in its message. Any other text before a record is an unknown prefix.
        let is_prefix = |text: &str| Matches::of(text).level.is_none() && !is_exception(text);
        let is_record = |at: &usize| {
            line.text[at + 1..].trim_start().starts_with('"') && is_prefix(&line.text[..*at])
        };
        match line.text.find('{').filter(is_record) {
            Some(at) => self.json(line, at),
            None => {
                // A file can start in the middle of a record.
                let after_name = start.split(|&byte| byte == b'"').nth(2).unwrap_or_default();
                let is_damaged =
                    start.starts_with(b"\"") && after_name.trim_ascii().starts_with(b":");
                (self.visit)(Line { is_damaged, ..line })
            }
        }
    }

    /// Passes on the whole records of the unfinished export that `line` belongs to, and returns whether it had any.
    fn drain_export(&mut self, line: Line<'_>) -> io::Result<bool> {
        let pending = self.append(Unfinished::PrettyJson, Line { text: "", ..line });
        let (number, json) = (pending.number, std::mem::take(&mut pending.text));
        let used = self.records(Line { number, ..line }, json.as_bytes())?;
        let text = &json[used..];
        self.append(Unfinished::PrettyJson, Line { text, ..line });
        Ok(used > 0)
    }

    /// Handles a line that has JSON from byte `at` on.
    fn json(&mut self, line: Line<'_>, at: usize) -> io::Result<()> {
        let end = at + self.records(line, &line.text.as_bytes()[at..])?;
        let rest = line.text[end..].trim_start();
        // A long export goes on after its list of records.
        let ends_export = rest.starts_with(']') && Matches::of(rest).level.is_none();
        if ends_export || skip_to_record(rest.as_bytes()).is_empty() {
            return Ok(());
        }

        // The records in a dump of the metadata log are JSON too, and `line::record` parses them.
        let has_prefix = !skip_to_record(&line.text.as_bytes()[..at]).is_empty();
        let is_metadata = || line.text.len() <= JSON_BYTES_MAX && metadata(line.text).is_some();
        let is_wrapped = line.text[at..].starts_with("{\"log\"");
        let is_damaged = end > at || is_wrapped || !(has_prefix || is_metadata());
        let text = &line.text[if end > at { end } else { 0 }..];
        (self.visit)(Line {
            text,
            is_damaged,
            ..line
        })
    }

    /// Handles the JSON records at the start of `bytes`, and returns their length.
    fn records(&mut self, outer: Line<'_>, bytes: &[u8]) -> io::Result<usize> {
        let mut used = 0;
        let mut rest = bytes;
        loop {
            rest = skip_to_record(rest);
            let mut values = Deserializer::from_slice(&rest[..rest.len().min(JSON_BYTES_MAX)])
                .into_iter::<Value>();
            let value = match values.next() {
                // An export can be far longer than a record. Its records are in its first list.
                Some(Err(error)) if error.is_eof() && rest.len() > JSON_BYTES_MAX => {
                    let Some(list) = memchr::memchr(b'[', &rest[..JSON_BYTES_MAX]) else {
                        return Ok(used);
                    };
                    rest = &rest[list..];
                    continue;
                }
                value => value.and_then(Result::ok).unwrap_or_default(),
            };
            let records = json::records(&value);
            if records.is_empty() || !value.is_object() || outer.nesting == NESTING_MAX {
                return Ok(used);
            }
            rest = &rest[values.byte_offset()..];
            used = bytes.len() - rest.len();

            for record in &records {
                let line = Line {
                    number: outer.number,
                    process: short_or(&record.process, outer.process),
                    time: short_or(&record.time, outer.time),
                    text: &record.text,
                    nesting: outer.nesting + 1,
                    ..Line::default()
                };
                let Some(stream) = record.stream else {
                    self.output(line)?;
                    continue;
                };

                // Some collectors keep Docker's fields but drop the line breaks. A date still shows a new line.
                if has_shape(line.text.trim_start_matches('[').as_bytes(), b"dddd-dd-dd") {
                    self.part(Line { text: "", ..line }, stream, true)?;
                }
                self.part(line, stream, line.text.ends_with('\n'))?;
            }
        }
    }
}

/// Returns the start of a record's field, or the collector's value if the field is empty.
fn short_or<'a>(field: &'a str, outer: &'a str) -> &'a str {
    match field {
        "" => outer,
        _ => &field[..field.floor_char_boundary(PREFIX_MAX)],
    }
}
