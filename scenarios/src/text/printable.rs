//! Makes text from files safe to show.
//!
//! A terminal obeys control codes, bidirectional overrides reorder what it shows, and a spreadsheet runs formulas.

use std::borrow::Cow;

/// Whether `c` is a control character (C0, DEL or C1), a bidirectional embedding, override or isolate,
/// or one of the two other characters that XML forbids.
fn is_unprintable(c: char) -> bool {
    c.is_control()
        || matches!(c, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}' | '\u{fffe}' | '\u{ffff}')
}

/// Whether `text` has only printable ASCII, as most does. The test has no early exit, so one instruction tests many bytes.
pub fn is_printable_ascii(text: &str) -> bool {
    let is_printable = |byte| matches!(byte, b' '..=b'~');
    text.bytes()
        .fold(true, |all, byte| all & is_printable(byte))
}

/// Like [`is_printable_ascii`], a quick test. It also passes the line ends and the drawings of a trace.
fn may_need_escape(text: &str) -> bool {
    let is_control = |byte: u8| (byte < b' ') & (byte != b'\n') & (byte != b'\t') | (byte == 0x7f);
    // In UTF-8, each of the other unprintable characters starts with one of these pairs.
    let is_suspect = |(&first, &second): (&u8, &u8)| {
        (first == 0xc2) & (second < 0xa0)
            | (first == 0xe2) & (second < 0x82)
            | (first == 0xef) & (second == 0xbf)
    };

    let bytes = text.as_bytes();
    let pairs = bytes.iter().zip(bytes.get(1..).unwrap_or_default());
    text.bytes().fold(false, |any, byte| any | is_control(byte))
        || pairs.fold(false, |any, pair| any | is_suspect(pair))
}

/// Writes control characters and bidirectional overrides as escapes, such as `\u001b`. Tabs and line ends stay.
///
/// JSON has the same escapes, so a JSON document keeps its meaning.
pub fn escape(text: &str) -> Cow<'_, str> {
    let needs_escape = |c: char| is_unprintable(c) && !matches!(c, '\n' | '\t');
    if !may_need_escape(text) || !text.contains(needs_escape) {
        return Cow::Borrowed(text);
    }

    let mut escaped = String::with_capacity(text.len());
    for (offset, c) in text.char_indices() {
        if needs_escape(c) && !text[offset..].starts_with("\r\n") {
            escaped += &format!("\\u{:04x}", u32::from(c));
        } else {
            escaped.push(c);
        }
    }
    Cow::Owned(escaped)
}

/// Returns `text` as one line with the same number of characters, for comments, labels and quoted source lines.
///
/// Tabs and line ends become spaces. Other control characters and bidirectional overrides become U+FFFD.
pub fn one_line(text: &str) -> String {
    if is_printable_ascii(text) {
        return text.to_owned();
    }
    let replace = |c| match c {
        '\n' | '\r' | '\t' => ' ',
        _ if is_unprintable(c) => char::REPLACEMENT_CHARACTER,
        _ => c,
    };
    text.chars().map(replace).collect()
}

/// Returns the CSV field for a text of the user. An apostrophe keeps a spreadsheet from running it as a formula.
///
/// A formula that already has apostrophes gets another, so that a reader can always remove the first.
pub fn text_field(text: &str) -> String {
    let is_negative_number = text.strip_prefix('-').is_some_and(|digits| {
        digits.chars().all(|c| c.is_ascii_digit() || c == '.') && digits.parse::<f64>().is_ok()
    });
    let start = text.trim_start_matches(|c: char| c == '\'' || c.is_whitespace());
    if start.starts_with(['=', '+', '-', '@']) && !is_negative_number {
        format!("'{text}")
    } else {
        text.to_owned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOSTILE: &str = "ä\u{1b}[2J\u{9b}\u{7f}\u{202e}\u{2066}\r✓\t\r\n";

    #[test]
    fn only_tabs_and_line_ends_stay() {
        assert_eq!(
            escape(HOSTILE),
            "ä\\u001b[2J\\u009b\\u007f\\u202e\\u2066\\u000d✓\t\r\n"
        );
        assert_eq!(one_line(HOSTILE), "ä�[2J���� ✓   ");
    }

    #[test]
    fn the_quick_test_misses_no_character() {
        for c in (char::MIN..=char::MAX).filter(|&c| is_unprintable(c)) {
            let stays = matches!(c, '\n' | '\t');
            assert_eq!(may_need_escape(&c.to_string()), !stays, "{c:?}");
        }
        assert!(!may_need_escape("· ● ○┄▷ ├─▶\n"));
    }

    #[test]
    fn only_formulas_get_an_apostrophe() {
        for formula in [
            "=1+1", "\t=A1", "@SUM(A1)", "+1+1", "-1-1", "-clicks", "-inf", "'=a", "' '=a",
        ] {
            assert_eq!(text_field(formula), format!("'{formula}"));
        }
        for plain in ["-1.5", "-1", "a=b", "'a", ""] {
            assert_eq!(text_field(plain), plain);
        }
    }

    #[test]
    fn escaped_json_has_the_same_value() {
        let json = serde_json::to_string(HOSTILE).unwrap();
        assert_ne!(escape(&json), json);
        assert_eq!(
            serde_json::from_str::<String>(&escape(&json)).unwrap(),
            HOSTILE
        );
    }
}
