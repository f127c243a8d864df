//! A copy of a replica's log, stored as ranges of offsets.
//!
//! [`StintId`](isrlab_protocol::StintId) defines a stint. A [`Span`] is a range of offsets within one
//! stint. Two logs have the same record at an offset if their spans there have the same stint.

use isrlab_protocol::Offset;
pub use isrlab_protocol::log::Span;

/// The content of one replica, from offset 0 and without gaps.
#[derive(Clone, Debug, Default)]
pub(crate) struct Log {
    /// All spans but the last, in order of offset.
    earlier: Vec<Span>,
    /// The last span; `None` if the log is empty. It is inline because every append changes it.
    last: Option<Span>,
}

impl Log {
    pub(crate) fn last(&self) -> Option<Span> {
        self.last
    }

    /// Returns the log end offset.
    pub(crate) fn end(&self) -> Offset {
        self.last.map_or(0, |last| last.end)
    }

    /// Appends records that start at the log end offset. Records of the same stint extend the last span.
    #[inline(always)]
    pub(crate) fn append(&mut self, span: Span) {
        match &mut self.last {
            Some(last) if last.stint == span.stint => last.end = span.end,
            last => self.earlier.extend(last.replace(span)),
        }
    }

    /// Removes and returns the records from offset `to` on.
    pub(crate) fn truncate(&mut self, to: Offset) -> Vec<Span> {
        let removed = self.between(to, Offset::MAX).collect();
        while let Some(last) = self.last.filter(|last| last.end > to) {
            // Shorten the last span. If nothing is left of it, the one before it becomes the last.
            self.last = last.clip(0, to).or_else(|| self.earlier.pop());
        }
        removed
    }

    /// The records from offset `start` up to `end`, in order.
    pub(crate) fn between(&self, start: Offset, end: Offset) -> impl Iterator<Item = Span> + '_ {
        let first = self.earlier.partition_point(|span| span.end <= start);
        let spans = self.earlier[first..].iter().chain(&self.last);
        spans.map_while(move |span| span.clip(start, end))
    }

    /// The parts of `span` that this log lacks.
    pub(crate) fn missing(&self, span: Span) -> Vec<Span> {
        span.without(self.between(span.start, span.end))
    }

    /// Whether it has all records of `span`.
    #[inline]
    pub(crate) fn contains(&self, span: Span) -> bool {
        let covers = |ours: &Span| {
            ours.stint == span.stint && ours.start <= span.start && span.end <= ours.end
        };
        self.last.as_ref().is_some_and(covers) || self.earlier.iter().any(covers)
    }

    /// Whether it has any record of `span`.
    pub(crate) fn overlaps(&self, span: Span) -> bool {
        self.between(span.start, span.end)
            .any(|ours| ours.stint == span.stint)
    }

    /// Whether it has the last record of `span`.
    pub(crate) fn has_end_of(&self, span: Span) -> bool {
        let start = span.end - 1;
        self.overlaps(Span { start, ..span })
    }

    /// Returns the offsets below `end` at which the logs have different records, as pairs of
    /// `[span in self, span in other]`.
    pub(crate) fn differences<'a>(
        &'a self,
        other: &'a Log,
        end: Offset,
    ) -> impl Iterator<Item = [Span; 2]> + 'a {
        // Skip the spans at the start that both logs have.
        let common = self
            .earlier
            .iter()
            .zip(&other.earlier)
            .take_while(|(ours, theirs)| ours == theirs);
        let start = common.last().map_or(0, |(ours, _)| ours.end);

        self.between(start, end).flat_map(|ours| {
            let others = other
                .between(ours.start, ours.end)
                .filter(move |theirs| theirs.stint != ours.stint);
            others.map(move |theirs| {
                let our_part = Span {
                    stint: ours.stint,
                    ..theirs
                };
                [our_part, theirs]
            })
        })
    }
}
