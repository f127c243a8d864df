//! The true backlog of a mirror, from the target's acknowledgements.

use std::ops::Range;

use crate::properties::lag::ReaderProgress;
use crate::protocol::Offset;
use crate::spec::{Gaps, MirrorSpec};

/// Tracks which records of the source are copied. All offsets are source offsets.
#[derive(Clone, Debug)]
pub(super) struct Backlog {
    gaps: Gaps,
    /// In ascending order. The ranges neither overlap nor touch, so normally there is one.
    copied: Vec<Range<Offset>>,
}

impl Backlog {
    pub(crate) fn new(spec: &MirrorSpec) -> Self {
        Backlog {
            gaps: Gaps(spec.gap_every),
            copied: Vec::new(),
        }
    }

    pub(crate) fn has_gaps(&self) -> bool {
        self.gaps.0.is_some()
    }

    /// Removes records that the target has acknowledged, or that the task has skipped.
    pub(crate) fn remove(&mut self, Range { start, end }: Range<Offset>) {
        let start = start - Offset::from(self.gaps.contains(start - 1));
        let first = self.copied.partition_point(|it| it.end < start);
        let after = self.copied.partition_point(|it| it.start <= end);
        if first == after {
            self.copied.insert(first, start..end);
        } else {
            let end = end.max(self.copied[after - 1].end);
            self.copied[first] = start.min(self.copied[first].start)..end;
            self.copied.drain(first + 1..after);
        }
    }

    /// Puts the records from `offset` on back, because the task restarts there, or the source has
    /// replaced them.
    pub(crate) fn restore_from(&mut self, offset: Offset) {
        self.copied.retain_mut(|it| {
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
        self.copied.iter().cloned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn acknowledgements_in_any_order_end_as_one_range() {
        let mut backlog = Backlog {
            gaps: Gaps(Some(3)),
            copied: Vec::new(),
        };
        let left = [6, 0, 3, 4, 1].map(|offset| {
            backlog.remove(offset..offset + 1);
            backlog.backlog_in(0..7)
        });
        assert_eq!((left, backlog.copied.len()), ([4, 3, 2, 1, 0], 1));
        backlog.restore_from(2);
        assert_eq!(backlog.backlog_in(0..7), 3);
    }
}
