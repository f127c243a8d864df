//! The records that one consumer has read from one partition. Mirrors and retention use the same set.

use crate::event::Span;
use crate::protocol::Offset;

#[derive(Clone, Debug, Default)]
pub(super) struct Reader {
    /// In ascending order of term and offset. No two are adjacent.
    spans: Vec<Span>,
    /// The offset of the first record that it read.
    pub start: Offset,
    /// The offset after the record that it read most recently.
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
            .partition_point(|existing| (existing.term, existing.end) < (span.term, span.start));
        let touches = |existing: &&Span| existing.term == span.term && existing.start <= span.end;
        let (mut merged, mut again, mut count) = (span, 0, 0);
        for &existing in self.spans[first..].iter().take_while(touches) {
            again += existing.intersect(span).map_or(0, Span::records);
            merged.start = merged.start.min(existing.start);
            merged.end = merged.end.max(existing.end);
            count += 1;
        }
        match &mut self.spans[first..first + count] {
            [only] => *only = merged,
            _ => drop(self.spans.splice(first..first + count, [merged])),
        }
        again
    }

    pub(crate) fn spans(&self) -> impl Iterator<Item = Span> + '_ {
        self.spans.iter().copied()
    }
}
