//! Groups warnings and errors by their wording.
//!
//! The *wording* of a line is the set of its words without a digit. So "Error for partition t-0 at offset 5" and
//! "Error for partition t-1 at offset 9" form one [`LinePattern`] with a count of 2. It quotes the earlier line.

use std::collections::{BTreeSet, HashMap};
use std::hash::{DefaultHasher, Hash, Hasher};

use itertools::Itertools;
use serde::Serialize;

use super::pattern::LEVELS;
use super::scan::{Period, id_after};

/// The number of groups. It bounds the memory. Further wordings share one group for each level.
const GROUPS_MAX: usize = 10_000;
/// A longer quote keeps its beginning and its end.
const QUOTE_BYTES_MAX: usize = 360;
/// The texts that come before the id of the other node in a line about a connection.
const PEER_MARKS: [&str; 5] = ["leaderId=", " node ", "to broker ", "(id: ", "Node "];

/// Lines that differ only in words with a digit, such as times, offsets and partitions.
///
/// Lines about connections to different nodes are in different groups.
#[derive(Clone, Debug, Default, Serialize)]
pub struct LinePattern {
    /// The log level, such as `WARN`; `None` if the line has none.
    pub level: Option<&'static str>,
    /// The number of lines in the group.
    pub count: u64,
    /// The time from the earliest line to the latest; `None` if none has a time.
    pub period: Option<Period>,
    /// The brokers that wrote the lines, as far as the lines name them.
    pub brokers: BTreeSet<i32>,
    /// The file and the number of the earliest line, such as `server.log:12`.
    pub location: String,
    /// The earliest line, without its time and level.
    pub text: String,
    /// The root cause in the stack trace of the earliest line.
    pub exception: Option<String>,
    /// Whether the lines look like events, but cannot be parsed.
    pub is_malformed: bool,
    /// Whether the group has all wordings beyond the limit of 10,000 groups.
    pub is_mixed: bool,
}

/// The messages of the lines that were read so far.
#[derive(Default)]
pub(crate) struct Groups {
    /// The groups, by a hash of their level, peers and wording.
    by_key: HashMap<u64, Group>,
}

struct Group {
    /// The number of groups before this one. It breaks ties, so the order does not depend on the hash map.
    position: usize,
    message: LinePattern,
}

impl Groups {
    /// Adds one line. `line.text` has its whole message.
    pub(crate) fn add(&mut self, mut line: LinePattern) {
        let text = line.text.as_str();
        let peers = PEER_MARKS.map(|mark| id_after(text, mark));
        let exception = line.exception.as_deref();
        let kind = (line.level, line.is_malformed);
        let mut key = hash((kind, peers, wording(text), exception.map(wording)));
        let position = self.by_key.len();
        if position >= GROUPS_MAX && !self.by_key.contains_key(&key) {
            key = hash(kind);
            line.is_mixed = true;
        }

        line.text = quote(text);
        line.exception = exception.map(quote);
        let empty = Group {
            position,
            message: LinePattern::default(),
        };
        let group = &mut self.by_key.entry(key).or_insert(empty).message;

        // A group quotes its earliest line. If that is the new line, the old group is added to it instead.
        let is_earlier = match (line.period, group.period) {
            (Some(new), Some(old)) => new.first_ms < old.first_ms,
            _ => false,
        };
        if group.count == 0 || is_earlier {
            std::mem::swap(group, &mut line);
        }

        group.count += line.count;
        group.brokers.append(&mut line.brokers);
        let periods = group.period.into_iter().chain(line.period);
        group.period = Period::of(periods.flat_map(|period| [period.first_ms, period.last_ms]));
    }

    /// Returns the groups by level, and then in order of time.
    pub(crate) fn sorted(self) -> Vec<LinePattern> {
        let groups = self.by_key.into_values().sorted_by_key(|group| {
            let message = &group.message;
            // `LEVELS` begins with the most serious one. Lines without a level come before all others.
            let level = LEVELS
                .iter()
                .position(|&level| Some(level) == message.level);
            let first_ms = message.period.map(|period| period.first_ms);
            (level, first_ms, group.position)
        });
        groups.map(|group| group.message).collect()
    }
}

pub(crate) fn hash(value: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

/// Returns the distinct words without a digit, so that lists of any length are alike.
fn wording(text: &str) -> BTreeSet<&str> {
    let words = text.split([' ', '"', '(', ')', ':']);
    words
        .filter(|word| !word.contains(|c: char| c.is_ascii_digit()))
        .collect()
}

/// Replaces the middle of a text above [`QUOTE_BYTES_MAX`] by an ellipsis.
fn quote(text: &str) -> String {
    let text = text.trim();
    if text.len() <= QUOTE_BYTES_MAX {
        return text.to_owned();
    }

    let head = text.floor_char_boundary(QUOTE_BYTES_MAX / 2);
    let tail = text.floor_char_boundary(text.len() - QUOTE_BYTES_MAX / 2);
    format!("{} … {}", &text[..head], &text[tail..])
}
