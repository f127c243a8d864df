//! The records that one consumer has read from one partition. Mirrors and retention use the same set.
//!
//! The set stores *spans*: ranges of offsets that one leader appended in one epoch. For example, reads of 0..10 and
//! 8..15 leave the single span 0..15, and show that two records were read twice.

use crate::event::Span;
use isrlab_protocol::Offset;

/// A set of records that were read, and the reader's position.
#[derive(Clone, Debug, Default)]
pub(super) struct Reader {
    /// The records, in ascending order of stint and offset. No two spans are adjacent.
    spans: Vec<Span>,
    /// The offset of the first record that was read.
    pub start: Offset,
    /// The offset after the record that was read most recently.
    pub position: Offset,
}

impl Reader {
    /// Records a read of `span`. Returns how many of its records the consumer had read before.
    #[inline]
    pub(crate) fn read(&mut self, span: Span) -> u64 {
        if self.spans.is_empty() {
            self.start = span.start;
        }
        self.position = span.end;

        let first = self
            .spans
            .partition_point(|existing| (existing.stint, existing.end) < (span.stint, span.start));
        let touches = |existing: &&Span| existing.stint == span.stint && existing.start <= span.end;
        let mut merged = span;
        let mut read_again = 0;
        let mut touched = 0;
        for &existing in self.spans[first..].iter().take_while(touches) {
            read_again += existing.intersect(span).map_or(0, Span::records);
            merged.start = merged.start.min(existing.start);
            merged.end = merged.end.max(existing.end);
            touched += 1;
        }

        // A reader that continues where it stopped only extends one span, which needs no splice.
        match &mut self.spans[first..first + touched] {
            [only] => *only = merged,
            _ => drop(self.spans.splice(first..first + touched, [merged])),
        }
        read_again
    }

    /// Adds records to the set, whether or not it already has them.
    #[inline]
    pub(crate) fn add(&mut self, span: Span) {
        self.read(span);
    }

    /// Adds the records of `spans` that `reader` has not read.
    pub(crate) fn add_unread(&mut self, spans: impl Iterator<Item = Span>, reader: &Reader) {
        for unread in spans.flat_map(|span| span.without(reader.spans())) {
            self.add(unread);
        }
    }

    /// Whether the set has the last record of `span`.
    pub(crate) fn has_end_of(&self, span: Span) -> bool {
        let index = self
            .spans
            .partition_point(|own| (own.stint, own.end) < (span.stint, span.end));
        let candidate = self.spans.get(index);
        candidate.is_some_and(|own| own.stint == span.stint && own.start < span.end)
    }

    pub(crate) fn spans(&self) -> impl Iterator<Item = Span> + '_ {
        self.spans.iter().copied()
    }
}
