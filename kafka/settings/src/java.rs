//! Java properties files, as `java.util.Properties` reads them.
//!
//! The crates for this format refuse valid files: `java-properties` 2.0 a comment with `C:\users`, and `jprop` 0.2 a
//! value with `C:\data`.

use isrlab_scenarios::LoadError;

use super::entry::{Entry, Source, error_at};

/// The characters that `java.util.Properties` skips.
const SPACES: [char; 3] = [' ', '\t', '\x0c'];

/// Parses names and values like Java's `Properties.load`, and trims the values like Kafka.
///
/// `=`, `:` or a space separates a name from its value, and a backslash continues a line.
pub(super) fn entries(bytes: &[u8], file: &str) -> Result<Vec<Entry>, LoadError> {
    let text = encoding_rs::mem::decode_latin1(bytes).replace("\r\n", "\n");
    let mut lines = (1..).zip(text.split(['\n', '\r']));
    let mut entries = Vec::new();
    while let Some((line, mut part)) = lines.next() {
        part = part.trim_start_matches(SPACES);
        if part.is_empty() || part == "\\" || part.starts_with(['#', '!']) {
            continue;
        }

        let mut joined = String::new();
        while is_continued(part) {
            joined += &part[..part.len() - 1];
            part = lines.next().map_or("", |(_, next)| next);
            part = part.trim_start_matches(SPACES);
        }
        joined += part;

        let (name, value) = split(&joined);
        let Some((name, value)) = unescape(name).zip(unescape(value)) else {
            let message = "has a \\u without four hexadecimal digits, so Kafka refuses the file";
            let help = "write each backslash twice, or use / in a path";
            return Err(error_at(&format!("{file}:{line}"), message, help));
        };
        entries.push(Entry::new(&name, trim(&value), line, Source::Written));
    }
    Ok(entries)
}

/// Trims like Java's `String.trim`, which keeps a no-break space.
pub(super) fn trim(text: &str) -> &str {
    text.trim_matches(|c| c <= ' ')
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
fn unescape(escaped: &str) -> Option<String> {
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
                let code =
                    (0..4).try_fold(0, |code, _| Some(code * 16 + chars.next()?.to_digit(16)?))?;
                char::from_u32(code).or(Some(char::REPLACEMENT_CHARACTER))
            }
            other => other,
        });
    }
    Some(text)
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
            ("# C:\\users\n\ta=C:\\data", "a", "C:data"),
        ] {
            let found = entries(text.as_bytes(), "f").unwrap();
            let pairs = found.iter().map(|entry| (&*entry.name, &*entry.value));
            assert_eq!(pairs.collect::<Vec<_>>(), [(name, value)], "{text:?}");
        }
    }
}
