//! The backlog of mirrors and share groups, and the properties of their reported lag.
//!
//! Lags and backlogs are numbers of records. A lag is compared with the backlog below the end
//! offset that it was computed from, because it cannot count later records.

use std::ops::Range;

use crate::Offset;

/// The true progress of a mirror on one partition. Offsets are the source's.
pub trait MirrorProgress {
    /// Counts the offsets that hold a record. An empty or reversed range has none.
    fn records(&self, offsets: Range<Offset>) -> i64;

    /// Returns the disjoint ranges that the target has acknowledged, and that the task will not
    /// send again. A restart removes those after the flushed offset.
    fn copied(&self) -> impl Iterator<Item = Range<Offset>>;

    /// Counts the records at `offsets` that the task has to copy, or to copy again.
    fn backlog_in(&self, offsets: Range<Offset>) -> i64 {
        let overlap = |it: Range<Offset>| it.start.max(offsets.start)..it.end.min(offsets.end);
        let copied: i64 = self.copied().map(|it| self.records(overlap(it))).sum();
        self.records(offsets) - copied
    }

    /// Whether the target has acknowledged every record up to and including `offset`. A restarted
    /// task continues after the committed offset, so it would never copy the others (KAFKA-12226).
    fn may_commit(&self, offset: Offset) -> bool {
        self.backlog_in(0..offset + 1) == 0
    }

    /// Whether a lag is below the backlog. A negative lag counts as 0.
    fn is_understated(&self, report: LagReport) -> bool {
        report.lag.max(0) < self.backlog_in(0..report.end)
    }

    /// Returns the highest lag that the age of its inputs explains, at the time when a rule
    /// computes it from the end offset `end`.
    ///
    /// A rule that gets every callback has current inputs, so this is the backlog. A rule that
    /// reads the offset `flushed` may also count the records that were copied since that flush.
    fn explained_lag(&self, end: Offset, flushed: Option<Offset>) -> i64 {
        let known_end = flushed.map_or(end, |offset| end.min(offset + 1));
        self.backlog_in(0..known_end) + self.records(known_end..end)
    }
}

/// A reported lag.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LagReport {
    /// In records. Some rules can make it negative.
    pub lag: i64,
    /// The log's end offset when the rule read it.
    pub end: Offset,
}

impl LagReport {
    /// Returns by how many records the lag rose since the previous report. It is *monotone* if
    /// that is 0. `None` if the end offset has changed, because new records may raise the lag.
    ///
    /// A restart or an offset reset between the two reports makes no difference.
    pub fn rise_since(self, previous: LagReport) -> Option<i64> {
        (self.end == previous.end).then(|| self.lag.saturating_sub(previous.lag).max(0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The records 0 to 2 and 5 are acknowledged.
    struct Reordered;

    impl MirrorProgress for Reordered {
        fn records(&self, offsets: Range<Offset>) -> i64 {
            offsets.count() as i64
        }

        fn copied(&self) -> impl Iterator<Item = Range<Offset>> {
            [0..3, 5..6].into_iter()
        }
    }

    #[test]
    fn an_overtaken_record_stays_in_the_backlog() {
        assert_eq!(
            [0..8, 4..6, 0..3].map(|it| Reordered.backlog_in(it)),
            [4, 1, 0]
        );
        assert_eq!(
            [2, 3, 5].map(|it| Reordered.may_commit(it)),
            [true, false, false]
        );
        let is_understated = |lag| Reordered.is_understated(LagReport { lag, end: 8 });
        assert_eq!([3, 4].map(is_understated), [true, false]);
    }

    #[test]
    fn only_an_old_flush_explains_a_lag_above_the_backlog() {
        assert_eq!(
            [None, Some(1)].map(|it| Reordered.explained_lag(8, it)),
            [4, 6]
        );
    }

    #[test]
    fn a_rise_needs_the_same_end_offset() {
        let rise = |(lag, end)| LagReport { lag, end }.rise_since(LagReport { lag: 2, end: 8 });
        assert_eq!([(5, 8), (1, 8), (5, 9)].map(rise), [Some(3), Some(0), None]);
    }
}
