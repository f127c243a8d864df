//! Groups warnings and errors by their wording.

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

/// Lines that differ only in words with a digit, such as times, offsets and partitions.
///
/// Lines about connections to different nodes are in different groups.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Message {
    /// Such as `WARN`; `None` if the line has no level.
    pub level: Option<&'static str>,
    /// The number of lines in the group.
    pub count: u64,
    /// From the earliest line to the latest; `None` if none has a time.
    pub period: Option<Period>,
    /// The brokers that wrote the lines, as far as the lines name them.
    pub brokers: BTreeSet<i32>,
    /// The file and the number of the earliest line, such as `server.log:12`.
    pub location: String,
    /// That line, without its time and level.
    pub text: String,
    /// The root cause in its stack trace.
    pub exception: Option<String>,
    /// Whether the lines look like events, but cannot be parsed.
    pub is_malformed: bool,
    /// Whether the group has all wordings beyond the limit of 10,000 groups.
    pub is_mixed: bool,
}

/// The groups by the hash of their wording, each with its position in the input.
#[derive(Default)]
pub(crate) struct Groups(HashMap<u64, (usize, Message)>);

impl Groups {
    /// Adds one line. `line.text` has its whole message.
    pub(crate) fn add(&mut self, mut line: Message) {
        let text = line.text.as_str();
        let peers = ["leaderId=", " node ", "to broker ", "(id: ", "Node "]
            .map(|mark| id_after(text, mark));
        let exception = line.exception.as_deref();
        let kind = (line.level, line.is_malformed);
        let mut key = hash((kind, peers, wording(text), exception.map(wording)));
        let position = self.0.len();
        if position >= GROUPS_MAX && !self.0.contains_key(&key) {
            key = hash(kind);
            line.is_mixed = true;
        }
        line.text = quote(text);
        line.exception = exception.map(quote);
        let (_, group) = self.0.entry(key).or_insert((position, Message::default()));
        if group.count == 0
            || line
                .period
                .zip(group.period)
                .is_some_and(|(new, old)| new.first_ms < old.first_ms)
        {
            std::mem::swap(group, &mut line);
        }
        group.count += line.count;
        group.brokers.append(&mut line.brokers);
        let periods = group.period.into_iter().chain(line.period);
        group.period = Period::of(periods.flat_map(|period| [period.first_ms, period.last_ms]));
    }

    /// Returns the groups by level, and then in order of time.
    pub(crate) fn sorted(self) -> Vec<Message> {
        let groups = self.0.into_values().sorted_by_key(|(position, group)| {
            let level = LEVELS.iter().position(|&level| Some(level) == group.level);
            (level, group.period.map(|period| period.first_ms), *position)
        });
        groups.map(|(_, group)| group).collect()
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

fn quote(text: &str) -> String {
    let text = text.trim();
    if text.len() <= QUOTE_BYTES_MAX {
        return text.to_owned();
    }
    let [head, tail] = [QUOTE_BYTES_MAX / 2, text.len() - QUOTE_BYTES_MAX / 2]
        .map(|at| text.floor_char_boundary(at));
    format!("{} … {}", &text[..head], &text[tail..])
}
