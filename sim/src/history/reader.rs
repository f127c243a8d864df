//! The records that one consumer has read from one partition.

use super::Span;
use crate::protocol::Offset;

#[derive(Clone, Debug, Default)]
pub(super) struct Reader {
    /// In ascending order of term and offset. No two are adjacent.
    spans: Vec<Span>,
    /// The offset of its first record, and the one after its latest.
    pub start: Offset,
    pub position: Offset,
}

impl Reader {
    /// Returns how many of the records it had read before.
    #[inline]
    pub fn read(&mut self, span: Span) -> u64 {
        self.start = if self.spans.is_empty() {
            span.start
        } else {
            self.start
        };
        self.position = span.end;
        let first = self
            .spans
            .partition_point(|known| (known.term, known.end) < (span.term, span.start));
        let touches = |known: &&Span| known.term == span.term && known.start <= span.end;
        let (mut joined, mut again, mut count) = (span, 0, 0);
        for &known in self.spans[first..].iter().take_while(touches) {
            again += known.intersect(span).map_or(0, Span::records);
            (joined.start, joined.end) = (joined.start.min(known.start), joined.end.max(known.end));
            count += 1;
        }
        self.spans.splice(first..first + count, [joined]);
        again
    }

    pub fn spans(&self) -> impl Iterator<Item = Span> + '_ {
        self.spans.iter().copied()
    }
}
