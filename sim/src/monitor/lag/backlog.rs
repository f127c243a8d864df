//! The records that a reader has not processed, from the acknowledgements of its target or its members.

use std::ops::Range;

use crate::properties::lag::ReaderProgress;
use crate::protocol::Offset;
use crate::spec::Gaps;

/// Tracks which records are processed. For a mirror, offsets are the source's.
#[derive(Clone, Debug)]
pub(super) struct Backlog {
    gaps: Gaps,
    /// In ascending order. The ranges neither overlap nor touch, so normally there is one.
    processed: Vec<Range<Offset>>,
}

impl Backlog {
    pub(crate) fn new(gaps: Gaps) -> Self {
        Backlog {
            gaps,
            processed: Vec::new(),
        }
    }

    pub(crate) fn has_gaps(&self) -> bool {
        self.gaps.0.is_some()
    }

    /// Removes records that are acknowledged, or that the reader has skipped.
    pub(crate) fn remove(&mut self, Range { start, end }: Range<Offset>) {
        let start = start - Offset::from(self.gaps.contains(start - 1));
        let first = self.processed.partition_point(|it| it.end < start);
        let after = self.processed.partition_point(|it| it.start <= end);
        if first == after {
            self.processed.insert(first, start..end);
        } else {
            let end = end.max(self.processed[after - 1].end);
            self.processed[first] = start.min(self.processed[first].start)..end;
            self.processed.drain(first + 1..after);
        }
    }

    /// Puts the records from `offset` on back, because the task restarts there, or the source has
    /// replaced them.
    pub(crate) fn restore_from(&mut self, offset: Offset) {
        self.processed.retain_mut(|it| {
            it.end = it.end.min(offset);
            it.start < it.end
        });
    }
}

impl ReaderProgress for Backlog {
    fn records(&self, offsets: Range<Offset>) -> i64 {
        self.gaps.records_in(offsets)
    }

    fn finished(&self) -> impl Iterator<Item = Range<Offset>> {
        self.processed.iter().cloned()
    }

    /// Visits only the ranges that overlap `offsets`, because a share partition can have thousands.
    fn backlog_in(&self, Range { start, end }: Range<Offset>) -> i64 {
        let first = self.processed.partition_point(|it| it.end <= start);
        let overlapping = self.processed[first..]
            .iter()
            .take_while(|it| it.start < end);
        let counts = overlapping.map(|it| self.records(it.start.max(start)..it.end.min(end)));
        self.records(start..end) - counts.sum::<i64>()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn acknowledgements_in_any_order_end_as_one_range() {
        let mut backlog = Backlog::new(Gaps(Some(3)));
        let left = [6, 0, 3, 4, 1].map(|offset| {
            backlog.remove(offset..offset + 1);
            backlog.backlog_in(0..7)
        });
        assert_eq!((left, backlog.processed.len()), ([4, 3, 2, 1, 0], 1));
        backlog.restore_from(2);
        assert_eq!(backlog.backlog_in(0..7), 3);
    }
}
