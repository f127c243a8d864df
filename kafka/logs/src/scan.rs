//! Parsers for the parts of a log line: names, numbers, broker lists and times.
//!
//! A *mark* is the fixed text before a value, such as `offset=`. A parser returns `None` if the mark is missing, or if
//! the value is malformed.

use std::fmt;

use chrono::{DateTime, NaiveDate, TimeDelta};
use itertools::Itertools;
use memchr::memchr_iter;
use serde::{Serialize, Serializer};

/// Broker ids, sorted: Kafka logs the members of an ISR in any order.
pub type Ids = Vec<i32>;

/// The name of a partition. It is shown and serialised as `topic-0`.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Name {
    /// The topic's name, or its id in a dump of the metadata log.
    pub topic: String,
    /// The partition's number within the topic, from 0.
    pub number: u32,
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.topic, self.number)
    }
}

impl Serialize for Name {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

/// The first and the last of some times, in milliseconds since 1970.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Period {
    /// The earliest time.
    pub first_ms: i64,
    /// The latest time. It is part of the period.
    pub last_ms: i64,
}

impl Period {
    /// Returns the shortest period that has all `times`; `None` if there is no time.
    pub fn of(times: impl IntoIterator<Item = i64>) -> Option<Self> {
        times.into_iter().fold(None, Period::extend)
    }

    /// Widens `period` so that it includes the time `at`.
    pub(super) fn extend(period: Option<Self>, at: i64) -> Option<Self> {
        Some(Period {
            first_ms: period.map_or(at, |period| period.first_ms.min(at)),
            last_ms: period.map_or(at, |period| period.last_ms.max(at)),
        })
    }
}

/// The byte position of the first `mark`. `str::find` takes longer to prepare than to search one line.
fn position(text: &str, mark: &str) -> Option<usize> {
    let bytes = text.as_bytes();
    let wanted = mark.as_bytes();

    // Spaces are frequent, so search for the first other byte. Skipping as many bytes of the text makes each hit the
    // position at which the mark would start.
    let Some(skipped) = wanted.iter().position(|&byte| byte != b' ') else {
        return text.find(mark);
    };
    memchr_iter(wanted[skipped], bytes.get(skipped..)?).find(|&at| bytes[at..].starts_with(wanted))
}

/// The text after the first `mark`.
pub(crate) fn after<'a>(text: &'a str, mark: &str) -> Option<&'a str> {
    position(text, mark).map(|at| &text[at + mark.len()..])
}

/// The text between `from` and the next `to`, or up to the end if no `to` follows.
pub(crate) fn between<'a>(text: &'a str, from: &str, to: &str) -> Option<&'a str> {
    let rest = after(text, from)?;
    Some(&rest[..position(rest, to).unwrap_or(rest.len())])
}

/// The integer at the start of `text`.
pub(crate) fn number(text: &str) -> Option<i64> {
    let digits = text.strip_prefix('-').unwrap_or(text);
    let length = digits.bytes().take_while(u8::is_ascii_digit).count();
    text[..text.len() - digits.len() + length].parse().ok()
}

/// Returns the integer that directly follows the first `mark`.
pub fn number_after(text: &str, mark: &str) -> Option<i64> {
    number(after(text, mark)?)
}

/// The id or epoch after `mark`.
pub(crate) fn id_after(text: &str, mark: &str) -> Option<i32> {
    number_after(text, mark)?.try_into().ok()
}

/// Parses `topic-0`, or `topic,0` up to Kafka 0.11. A topic's name may have dashes and dots.
pub(crate) fn partition(name: &str) -> Option<Name> {
    let name = name.trim_matches(['[', ']']);
    let (topic, number) = name.rsplit_once(',').or_else(|| name.rsplit_once('-'))?;
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "._-".contains(c);
    let number = number.trim().parse().ok()?;
    (!topic.is_empty() && topic.chars().all(is_plain)).then(|| Name {
        topic: topic.to_owned(),
        number,
    })
}

/// The broker list at the start of `text`, such as `1,2`, `[1, 2]` or `Set(1, 2)`, and the rest of the
/// text. An empty list must have brackets.
pub(crate) fn ids(text: &str) -> Option<(Ids, &str)> {
    // Skip the name of a collection, such as `Set`. A name must be followed by a bracket.
    let inner = text.trim_start_matches(|c: char| c.is_ascii_alphabetic());
    let closing = match inner.chars().next()? {
        '[' => ']',
        '(' => ')',
        _ if inner.len() < text.len() => return None,
        _ => {
            let is_list = |c: char| c.is_ascii_digit() || c == ',' || c == ' ';
            let list = &inner[..inner.find(|c| !is_list(c)).unwrap_or(inner.len())];
            // `1,2 and version …`: the space is not part of the list.
            let list = list.trim_end_matches([' ', ',']);
            return Some((parse_sorted_ids(list)?, &inner[list.len()..]));
        }
    };

    let (list, rest) = inner[1..].split_once(closing)?;
    if list.trim().is_empty() {
        Some((Ids::new(), rest))
    } else {
        Some((parse_sorted_ids(list)?, rest))
    }
}

fn parse_sorted_ids(list: &str) -> Option<Ids> {
    let ids = list.split(',').map(|id| id.trim().parse().ok());
    ids.sorted().dedup().collect()
}

/// The years 2000 to 2099. A date outside them is not the time of the line.
const PLAUSIBLE_TIMES_MS: std::ops::Range<i64> = 946_684_800_000..4_102_444_800_000;

/// The time of a line in milliseconds since 1970. It is the last date before byte `at`, so Kafka's own
/// time wins over a prefix from a log collector. Without one, it is the first date after `at`.
pub fn parse_time(line: &str, at: usize) -> Option<i64> {
    any_time(line, at).filter(|time| PLAUSIBLE_TIMES_MS.contains(time))
}

/// Whether `text` begins with `shape`. In it, `d` is a digit, `T` may be a space, and `-` may be a slash.
pub(crate) fn has_shape(text: &[u8], shape: &[u8]) -> bool {
    text.len() >= shape.len()
        && shape.iter().zip(text).all(|(wanted, byte)| match wanted {
            b'd' => byte.is_ascii_digit(),
            b'T' => matches!(byte, b'T' | b' '),
            b'-' => matches!(byte, b'-' | b'/'),
            other => byte == other,
        })
}

/// A date with its time of day, in the notation of [`has_shape`].
const DATE_SHAPE: &[u8] = b"dddd-dd-ddTdd:dd:dd";
/// The position of the first colon in [`DATE_SHAPE`].
const FIRST_COLON_AT: usize = 13;

/// Finds the time as [`parse_time`] does, but accepts any year.
fn any_time(line: &str, at: usize) -> Option<i64> {
    let bytes = line.as_bytes();
    let is_date = |start: &usize| has_shape(&bytes[*start..], DATE_SHAPE);
    // The position of a colon in the shortened line is where its date would start in the whole line.
    let starts = || memchr_iter(b':', bytes.get(FIRST_COLON_AT..).unwrap_or_default());

    let last_before = starts().rfind(|start| *start < at && is_date(start));
    match last_before.or_else(|| starts().find(is_date)) {
        Some(start) => parse_date(&line[start..]),
        None => numeric_time(line),
    }
}

/// Parses a time that is given as a number, in a dump of the metadata log or a JSON layout of Log4j 2.
fn numeric_time(line: &str) -> Option<i64> {
    let field = |name| number_after(line, name);
    field("CreateTime: ")
        .or_else(|| field("\"timeMillis\":"))
        .or_else(|| {
            let millis = field("\"epochSecond\":")?.checked_mul(1_000)?;
            millis.checked_add(field("\"nanoOfSecond\":").unwrap_or(0) / 1_000_000)
        })
}

/// Parses a text that starts with [`DATE_SHAPE`]. A fraction and a zone may follow: `2026-03-01T10:00:00.5+02:00`.
fn parse_date(text: &str) -> Option<i64> {
    let field =
        |from: usize, length: usize| number(&text[from..from + length]).map(|value| value as u32);
    let day = NaiveDate::from_ymd_opt(field(0, 4)? as i32, field(5, 2)?, field(8, 2)?)?;
    // A leap second counts as second 59.
    let time = day.and_hms_opt(field(11, 2)?, field(14, 2)?, field(17, 2)?.min(59))?;

    // The fraction can have any number of digits. It is padded or cut to three.
    let rest = &text[DATE_SHAPE.len()..];
    let fraction = rest.strip_prefix([',', '.']).unwrap_or("");
    let digits = fraction.bytes().take_while(u8::is_ascii_digit).count();
    let padded = fraction[..digits].bytes().chain(*b"000").take(3);
    let millis = padded.fold(0, |millis, digit| millis * 10 + i64::from(digit - b'0'));
    let rest = if digits > 0 {
        &fraction[digits..]
    } else {
        rest
    };

    let time = time.checked_sub_signed(TimeDelta::minutes(zone_offset_minutes(rest)?))?;
    Some(time.and_utc().timestamp_millis() + millis)
}

/// Parses a zone such as `+02:00` or `-0530` at the start of `text`. Returns 0 if there is none.
fn zone_offset_minutes(text: &str) -> Option<i64> {
    match text.as_bytes() {
        [sign @ (b'+' | b'-'), tail @ ..] if tail.len() >= 4 && tail[0].is_ascii_digit() => {
            let sign = if *sign == b'-' { -1 } else { 1 };
            let hours = number(text.get(1..3)?)?;
            let minutes = text
                .get(3..)
                .and_then(|rest| number(rest.trim_start_matches(':')));
            Some(sign * (hours * 60 + minutes.unwrap_or(0) % 100))
        }
        _ => Some(0),
    }
}

/// Formats milliseconds since 1970 as `2016-12-18 15:15:55.046`.
pub fn format_time(time_ms: i64) -> String {
    let time = DateTime::from_timestamp_millis(time_ms).unwrap_or_default();
    time.format("%Y-%m-%d %H:%M:%S%.3f").to_string()
}
