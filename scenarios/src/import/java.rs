//! Java properties files, and files with environment variables.
//!
//! The parser is our own: the crate `java-properties` would add `regex` and `encoding_rs` to the
//! build, to replace 50 lines.

/// The characters that `java.util.Properties` skips.
const SPACES: [char; 3] = [' ', '\t', '\x0c'];

/// The quotes of a shell.
const QUOTES: [char; 2] = ['"', '\''];

/// A name and its value. Either may be a secret, because a malformed line can put any text there.
#[derive(Clone)]
pub(super) struct Entry {
    pub name: String,
    pub value: String,
    /// The line of the file on which it starts, from 1.
    pub line: usize,
    pub source: Source,
    /// Whether a dump lists the value only because it is Kafka's default.
    pub is_default: bool,
}

impl Entry {
    pub(super) fn new(name: &str, value: &str, line: usize, source: Source) -> Self {
        Entry {
            name: name.to_owned(),
            value: value.to_owned(),
            line,
            source,
            is_default: false,
        }
    }

    /// Returns `FILE:LINE`.
    pub(super) fn place(&self, file: &str) -> String {
        format!("{file}:{}", self.line)
    }
}

/// Where a value comes from. A later source takes precedence (KIP-226).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Source {
    /// The files lack the setting.
    Absent,
    /// The user has written it into a file.
    Written,
    /// A node or a client has logged it.
    Logged,
    /// `kafka-configs` has printed it for a running broker, and it is not dynamic.
    Described,
    /// An operator has set it for all running brokers.
    DynamicForCluster,
    /// An operator has set it for one running broker.
    DynamicForBroker,
}

impl Source {
    pub(super) fn is_dynamic(self) -> bool {
        self >= Source::DynamicForCluster
    }
}

/// Parses names and values like Java's `Properties.load`, and trims the values like Kafka.
///
/// `=`, `:` or a space separates a name from its value, and a backslash continues a line.
/// Also reads `export KAFKA_NAME="value"`.
pub(super) fn entries(text: &str) -> Vec<Entry> {
    let text = text.replace("\r\n", "\n");
    let mut lines = (1..).zip(text.split(['\n', '\r']));
    let mut entries = Vec::new();
    while let Some((line, mut part)) = lines.next() {
        part = part.trim_start_matches(SPACES);
        if part.is_empty() || part.starts_with(['#', '!']) {
            continue;
        }

        let mut joined = String::new();
        while is_continued(part) {
            joined += &part[..part.len() - 1];
            part = lines.next().map_or("", |(_, next)| next);
            part = part.trim_start_matches(SPACES);
        }
        joined += part;

        let variable = joined
            .strip_prefix("export ")
            .filter(|rest| rest.starts_with("KAFKA_"));
        let (name, mut value) = split(variable.unwrap_or(&joined));
        if name.starts_with("KAFKA_") {
            // A variable follows the rules of a shell, which has trailing comments and quotes.
            value = value.split_once(" #").map_or(value, |(before, _)| before);
            value = value.trim().trim_matches(QUOTES);
        }
        let value = unescape(value);
        entries.push(Entry::new(
            &unescape(name),
            value.trim(),
            line,
            Source::Written,
        ));
    }
    entries
}

/// Whether a line ends with a backslash that is not itself escaped.
fn is_continued(line: &str) -> bool {
    let backslashes = line.chars().rev().take_while(|&c| c == '\\').count();
    backslashes % 2 == 1
}

/// Splits a line at the first separator that no backslash escapes.
fn split(line: &str) -> (&str, &str) {
    let mut is_escaped = false;
    let end = line.find(|c| {
        let is_separator = !is_escaped && (c == '=' || c == ':' || SPACES.contains(&c));
        is_escaped = !is_escaped && c == '\\';
        is_separator
    });
    let (name, rest) = line.split_at(end.unwrap_or(line.len()));
    let rest = rest.trim_start_matches(SPACES);
    (name, rest.strip_prefix(['=', ':']).unwrap_or(rest))
}

/// Replaces Java's escapes, such as `\n` and `\u00e9`. A backslash before any other character is dropped.
fn unescape(escaped: &str) -> String {
    let mut text = String::new();
    let mut chars = escaped.chars();
    while let Some(c) = chars.next() {
        if c != '\\' {
            text.push(c);
            continue;
        }

        text.extend(match chars.next() {
            Some('f') => Some('\x0c'),
            Some('n') => Some('\n'),
            Some('r') => Some('\r'),
            Some('t') => Some('\t'),
            Some('u') => {
                let code = u32::from_str_radix(&chars.by_ref().take(4).collect::<String>(), 16);
                let decoded = code.ok().and_then(char::from_u32);
                decoded.or(Some(char::REPLACEMENT_CHARACTER))
            }
            other => other,
        });
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_are_split_as_in_java() {
        for (text, name, value) in [
            ("a=\\\n  b", "a", "b"),
            ("a==\\:\\u00e9\\\\", "a", "=:é\\"),
            ("# c\\\r\n! d\r\x0ca\x0c: b \r", "a", "b"),
            ("a\\:\\ \\u0062 c", "a: b", "c"),
            ("a\\\r\n  b \\\n#c", "ab", "#c"),
            ("a\\", "a", ""),
            ("export KAFKA_A=\"1\" # one", "KAFKA_A", "1"),
        ] {
            let expected = [(name.to_owned(), value.to_owned())];
            let found = entries(text)
                .into_iter()
                .map(|entry| (entry.name, entry.value));
            assert_eq!(found.into_iter().collect::<Vec<_>>(), expected, "{text:?}");
        }
    }
}
