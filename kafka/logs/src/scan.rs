//! Parsers for the parts of a log line: names, numbers, broker lists and exceptions.
//!
//! A *mark* is the fixed text before a value, such as `offset=`. A parser returns `None` if the mark is missing, or if
//! the value is malformed.

use std::fmt;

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

/// Whether `text` begins with `shape`, in which `d` is any digit.
pub(crate) fn has_shape(text: &[u8], shape: &[u8]) -> bool {
    text.len() >= shape.len()
        && shape.iter().zip(text).all(|(wanted, byte)| match wanted {
            b'd' => byte.is_ascii_digit(),
            other => byte == other,
        })
}

/// Whether the line names the class of a Java exception, as the first line of a stack trace does.
pub(crate) fn is_exception(line: &str) -> bool {
    from_exception(line).is_some()
}

/// Returns the rest of the line, starting at the first class name of a Java exception.
pub(crate) fn from_exception(line: &str) -> Option<&str> {
    let is_class = |word: &&str| {
        word.contains('.') && (word.ends_with("Exception") || word.ends_with("Error"))
    };
    let class = line.split([' ', ':', '"', '\\']).find(is_class)?;
    Some(&line[line.find(class)?..])
}
