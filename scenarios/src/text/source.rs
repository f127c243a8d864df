//! The texts that a scenario is read from, and positions in them.
//!
//! All layers (files and overrides) share one range of byte offsets, as if their texts were joined with one byte
//! between them. After a file of 100 bytes, the next file starts at 101. Overrides start at [`OVERRIDES_START`].
//! So a [`SourceSpan`] alone identifies both a layer and a position in it.

use std::ops::Range;
use std::sync::OnceLock;

use crate::text::layer::Layer;

/// Spans from this offset on are in the overrides; lower ones are in the files.
const OVERRIDES_START: usize = usize::MAX / 2;

/// Maximum number of characters in a snippet.
const SNIPPET_CHARS_MAX: usize = 100;

/// Number of characters before the caret, if a line is cut.
const SNIPPET_CHARS_BEFORE: usize = 40;

/// A line with one of these words is not quoted. Its value may be a secret.
const SECRET_WORDS: [&str; 5] = ["password", "secret", "token", "jaas", "ssl."];

/// A place in a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Position {
    /// The line number, from 1. Only a line feed ends a line.
    pub line: usize,
    /// The column in characters, from 1. A tab counts as one.
    pub column: usize,
}

/// A line of a source, and the part of it to mark.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Snippet {
    /// The line, or the relevant part of a long line, without control characters.
    pub text: String,
    /// Number of characters before the marked ones.
    pub before: usize,
    /// Number of characters to mark; at least 1.
    pub width: usize,
}

/// A byte range of the [`Sources`]. Spans sort in the order of their layers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct SourceSpan {
    start: usize,
    end: usize,
}

impl From<Range<usize>> for SourceSpan {
    fn from(Range { start, end }: Range<usize>) -> Self {
        SourceSpan { start, end }
    }
}

impl SourceSpan {
    pub(crate) fn is_override(self) -> bool {
        self.start >= OVERRIDES_START
    }

    /// Returns the bytes of this array from the end of its `first` element to its closing bracket; `None` unless both
    /// are in the text of a file.
    pub(crate) fn rest_of_array(self, first: SourceSpan) -> Option<Range<usize>> {
        let is_inside = self.start < first.start && first.end < self.end;
        (is_inside && !self.is_override()).then(|| first.end..self.end - "]".len())
    }
}

/// The layers of a scenario; at least one. Each has its own range of offsets, so a span identifies its layer.
#[derive(Clone, Debug)]
pub(crate) struct Sources {
    pub layers: Vec<Layer>,
    /// The offsets of the line feeds in each layer, once [`Self::line`] has needed them.
    line_ends: OnceLock<Vec<Vec<usize>>>,
}

impl Sources {
    pub(crate) fn new(layers: Vec<Layer>) -> Self {
        Sources {
            layers,
            line_ends: OnceLock::new(),
        }
    }

    /// Returns the scenario's own file, which is always the first layer.
    pub(crate) fn own_file(&self) -> &Layer {
        &self.layers[0]
    }

    /// Returns each layer with the offset at which its spans start.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (usize, &Layer)> {
        self.layers.iter().scan(0, |next: &mut usize, layer| {
            let is_override = layer.key().is_some();
            let start = if is_override {
                OVERRIDES_START.max(*next)
            } else {
                *next
            };
            *next = start + layer.text.len() + 1;
            Some((start, layer))
        })
    }

    /// Returns the start offset and the layer that contain a span.
    fn find(&self, span: SourceSpan) -> (usize, &Layer) {
        let before = self.iter().take_while(|(start, _)| *start <= span.start);
        before.last().expect("the first layer starts at 0")
    }

    pub(crate) fn layer(&self, span: SourceSpan) -> &Layer {
        let (_, layer) = self.find(span);
        layer
    }

    /// Returns the index of the layer that contains a span.
    pub(crate) fn index_of(&self, span: SourceSpan) -> usize {
        let before = self.iter().take_while(|(start, _)| *start <= span.start);
        before.count() - 1
    }

    /// Returns the text that contains a span, and the span's range in it.
    fn locate(&self, span: SourceSpan) -> (&str, Range<usize>) {
        let (start, layer) = self.find(span);
        let index = |offset| layer.text().floor_char_boundary(offset - start);
        (
            layer.text(),
            index(span.start)..index(span.end.max(span.start)),
        )
    }

    pub(crate) fn text_of(&self, span: SourceSpan) -> &str {
        let (text, range) = self.locate(span);
        &text[range]
    }

    /// Returns the span of a `range` of `content`, the string that is written at `span`.
    /// Returns all of `span` if the range cannot be found there.
    pub(crate) fn narrow(
        &self,
        span: SourceSpan,
        content: &str,
        range: Range<usize>,
    ) -> SourceSpan {
        let last_index = content.len().saturating_sub(1);
        let first_marked = range.start.min(last_index);

        // Quotes and escapes make the source longer, so each character is looked up after the one before it.
        let mut source = self.text_of(span).char_indices();
        for (index, wanted) in content.char_indices() {
            let Some((offset, _)) = source.find(|&(_, written)| written == wanted) else {
                break;
            };
            if index >= first_marked {
                let start = span.start + offset;
                return SourceSpan::from(start..start + range.len());
            }
        }
        span
    }

    /// Returns the line and column at which a span starts in its file; `None` in an override.
    pub(crate) fn position(&self, span: SourceSpan) -> Option<Position> {
        let (text, range) = self.locate(span);
        (!span.is_override()).then(|| position(text.as_bytes(), range.start))
    }

    /// Returns the line of [`Self::position`]. Use it for many spans: it reads the texts only once.
    pub(crate) fn line(&self, span: SourceSpan) -> Option<usize> {
        let line_ends =
            |layer: &Layer| layer.text().match_indices('\n').map(|(at, _)| at).collect();
        let by_layer = self
            .line_ends
            .get_or_init(|| self.layers.iter().map(line_ends).collect());
        let (_, range) = self.locate(span);
        let earlier_lines = by_layer[self.index_of(span)].partition_point(|&end| end < range.start);
        (!span.is_override()).then_some(earlier_lines + 1)
    }

    /// Returns the line in which a span starts; `None` if it may hold a secret.
    pub(crate) fn snippet(&self, span: SourceSpan) -> Option<Snippet> {
        let (text, Range { start, end }) = self.locate(span);
        let line_start = text[..start].rfind('\n').map_or(0, |at| at + 1);
        let line_end = text[start..].find('\n').map_or(text.len(), |at| start + at);
        let line = text[line_start..line_end].trim_end_matches('\r');
        let lower_line = line.to_lowercase();
        if SECRET_WORDS.iter().any(|word| lower_line.contains(word)) {
            return None;
        }

        let column = text[line_start..start].chars().count();
        let marked = text[start..end.min(line_end)].trim_end().chars().count();

        let is_long = line.chars().count() > SNIPPET_CHARS_MAX;
        let skipped = if is_long {
            column.saturating_sub(SNIPPET_CHARS_BEFORE)
        } else {
            0
        };
        let visible: String = line.chars().skip(skipped).take(SNIPPET_CHARS_MAX).collect();
        let text = crate::text::printable::one_line(&visible);
        let before = column - skipped;
        Some(Snippet {
            text,
            before,
            width: marked.min(SNIPPET_CHARS_MAX.saturating_sub(before)).max(1),
        })
    }
}

/// Returns the line and column of a byte offset. The text may be invalid UTF-8 after it.
pub(crate) fn position(text: &[u8], offset: usize) -> Position {
    let before = String::from_utf8_lossy(&text[..offset.min(text.len())]);
    let last_line = before.rsplit('\n').next().unwrap_or_default();
    Position {
        line: 1 + before.matches('\n').count(),
        column: 1 + last_line.chars().count(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn positions_count_characters_from_one() {
        let text = "a = 1\r\nä = \"ö\"\n";
        let at = |needle: &str| position(text.as_bytes(), text.find(needle).unwrap());
        assert_eq!(at("a"), Position { line: 1, column: 1 });
        assert_eq!(at("ä"), Position { line: 2, column: 1 });
        assert_eq!(at("\"ö"), Position { line: 2, column: 5 });
        assert_eq!(
            position(text.as_bytes(), 999),
            Position { line: 3, column: 1 }
        );
    }

    #[test]
    fn snippets_mark_the_place_and_stay_in_their_line() {
        let sources = Sources::new(vec![Layer::scenario("f", "a = 1\r\n\tkey = [\n1]\n")]);
        let snippet = sources.snippet(SourceSpan::from(14..18)).unwrap();
        assert_eq!(
            snippet,
            Snippet {
                text: " key = [".into(),
                before: 7,
                width: 1
            }
        );
        let end = sources.snippet(SourceSpan::from(99..120)).unwrap();
        assert_eq!(
            end,
            Snippet {
                text: String::new(),
                before: 0,
                width: 1
            }
        );
    }

    #[test]
    fn long_lines_are_cut_around_the_place() {
        let text = format!("{}x{}", "é".repeat(5_000), "é".repeat(5_000));
        let sources = Sources::new(vec![Layer::scenario("f", &text)]);
        let snippet = sources.snippet(SourceSpan::from(10_000..10_001)).unwrap();
        assert_eq!(snippet.text.chars().count(), SNIPPET_CHARS_MAX);
        assert_eq!(snippet.text.chars().nth(snippet.before), Some('x'));
    }
}
