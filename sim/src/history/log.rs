//! Logs as ranges of records.

use crate::protocol::{Offset, TermId};

/// The records from `start` up to `end` that the leader of `term` wrote.
///
/// Two records are the same if their term and their offset are.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Span {
    pub term: TermId,
    pub start: Offset,
    pub end: Offset,
}

impl Span {
    pub fn records(self) -> u64 {
        (self.end - self.start) as u64
    }

    /// The part from `start` up to `end`, if there is one.
    pub(super) fn clip(self, start: Offset, end: Offset) -> Option<Span> {
        let (start, end) = (self.start.max(start), self.end.min(end));
        (start < end).then_some(Span { start, end, ..self })
    }

    pub(super) fn intersect(self, other: Span) -> Option<Span> {
        self.clip(other.start, other.end).filter(|_| self.term == other.term)
    }

    /// The parts that are in none of `others`. Those of its own term must be in rising order.
    pub(super) fn without(self, others: impl IntoIterator<Item = Span>) -> Vec<Span> {
        let (mut rest, mut start) = (Vec::new(), self.start);
        for other in others.into_iter().filter_map(|other| self.intersect(other)) {
            rest.extend(self.clip(start, other.start));
            start = start.max(other.end);
        }
        rest.extend(self.clip(start, self.end));
        rest
    }
}

/// The content of one replica, from offset 0 and without gaps.
#[derive(Clone, Debug, Default)]
pub(super) struct Log {
    earlier: Vec<Span>,
    /// Inline, because every append changes it.
    last: Option<Span>,
}

impl Log {
    pub fn last(&self) -> Option<Span> {
        self.last
    }

    pub fn end(&self) -> Offset {
        self.last.map_or(0, |last| last.end)
    }

    #[inline]
    pub fn append(&mut self, span: Span) {
        match &mut self.last {
            Some(last) if last.term == span.term => last.end = span.end,
            last => self.earlier.extend(last.replace(span)),
        }
    }

    /// Removes and returns the records from offset `to` on.
    pub fn truncate(&mut self, to: Offset) -> Vec<Span> {
        let removed = self.between(to, Offset::MAX).collect();
        while let Some(last) = self.last.filter(|last| last.end > to) {
            self.last = last.clip(0, to).or_else(|| self.earlier.pop());
        }
        removed
    }

    /// The records from offset `start` up to `end`, in order.
    pub fn between(&self, start: Offset, end: Offset) -> impl Iterator<Item = Span> + '_ {
        let first = self.earlier.partition_point(|span| span.end <= start);
        let spans = self.earlier[first..].iter().chain(&self.last);
        spans.map_while(move |span| span.clip(start, end))
    }

    /// The parts of `span` that this log lacks.
    pub fn missing(&self, span: Span) -> Vec<Span> {
        span.without(self.between(span.start, span.end))
    }

    /// Whether it has any record of `span`.
    pub fn overlaps(&self, span: Span) -> bool {
        self.between(span.start, span.end).any(|own| own.term == span.term)
    }

    /// Pairs of different records that both logs have at the same offsets below `end`: own ones first.
    pub fn differences<'a>(&'a self, other: &'a Log, end: Offset) -> impl Iterator<Item = [Span; 2]> + 'a {
        let common = self.earlier.iter().zip(&other.earlier).take_while(|(own, theirs)| own == theirs);
        let start = common.last().map_or(0, |(own, _)| own.end);
        self.between(start, end).flat_map(|own| {
            let others = other.between(own.start, own.end).filter(move |theirs| theirs.term != own.term);
            others.map(move |theirs| [Span { term: own.term, ..theirs }, theirs])
        })
    }
}
