//! The records that a reader has not processed, from the acknowledgements of its target or its members.
//!
//! Acknowledgements can come in any order, so the processed offsets are kept as ranges. For example, with `0..3`
//! and `4..6` processed, a log that ends at 8 has a backlog of three records: 3, 6 and 7. Acknowledging 3 merges
//! the ranges. A *gap* is an offset without a record, and never counts.

use std::ops::Range;

use crate::spec::Gaps;
use isrlab_protocol::Offset;
use isrlab_protocol::properties::lag::ReaderProgress;

/// Tracks which records are processed. For a mirror, offsets are the source's.
#[derive(Clone, Debug)]
pub(crate) struct Backlog {
    gaps: Gaps,
    /// The processed offsets, in ascending order. The ranges neither overlap nor touch, so normally there is one.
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
        matches!(self.gaps, Gaps(Some(_)))
    }

    /// Removes records that are acknowledged, or that the reader has skipped.
    pub(crate) fn remove(&mut self, Range { start, end }: Range<Offset>) {
        // Nobody acknowledges a gap. Including it lets the ranges on both sides merge.
        let start = if self.gaps.contains(start - 1) {
            start - 1
        } else {
            start
        };

        // The ranges in `first..after` overlap or touch the new one.
        let first = self.processed.partition_point(|range| range.end < start);
        let after = self.processed.partition_point(|range| range.start <= end);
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
        self.processed.retain_mut(|range| {
            range.end = range.end.min(offset);
            range.start < range.end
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
        let first = self.processed.partition_point(|range| range.end <= start);
        let overlapping = self.processed[first..]
            .iter()
            .take_while(|range| range.start < end);
        let counts =
            overlapping.map(|range| self.records(range.start.max(start)..range.end.min(end)));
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
