//! Logs and other sets of records. They hold ranges, because a topic can begin with billions of records.

use std::ops::Range;

use isrlab_protocol::{Offset, StintId};

/// The stint in which a leader appended a record; `None` if the log had it at time 0.
pub(super) type Stint = Option<StintId>;

/// Records with consecutive offsets from one stint.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Run {
    pub stint: Stint,
    pub offsets: Range<Offset>,
}

impl Run {
    pub(super) fn len(&self) -> Offset {
        self.offsets.end - self.offsets.start
    }

    pub(super) fn one(stint: Stint, offset: Offset) -> Run {
        let offsets = offset..offset + 1;
        Run { stint, offsets }
    }

    fn clip(&self, to: &Range<Offset>) -> Option<Run> {
        let offsets = self.offsets.start.max(to.start)..self.offsets.end.min(to.end);
        (!offsets.is_empty()).then_some(Run { offsets, ..*self })
    }
}

/// A set of records of one partition, in the order in which they were added. A log is such a set.
#[derive(Clone, Debug, Default)]
pub(super) struct RecordSet(pub Vec<Run>);

impl RecordSet {
    pub(super) fn stored(end: Offset) -> Self {
        let mut log = RecordSet::default();
        log.add(Run {
            stint: None,
            offsets: 0..end,
        });
        log
    }

    pub(super) fn len(&self) -> Offset {
        self.0.iter().map(Run::len).sum()
    }

    /// Returns the log end offset.
    pub(super) fn end(&self) -> Offset {
        self.0.last().map_or(0, |run| run.offsets.end)
    }

    /// Adds records. Returns how many of them it already had.
    pub(super) fn add(&mut self, run: Run) -> Offset {
        let mut known = run.len();
        for new in RecordSet(vec![run]).without(self).0 {
            known -= new.len();
            match self.0.last_mut() {
                Some(last) if last.stint == new.stint && last.offsets.end == new.offsets.start => {
                    last.offsets.end = new.offsets.end
                }
                _ if new.len() > 0 => self.0.push(new),
                _ => {}
            }
        }
        known
    }

    pub(super) fn add_all(&mut self, other: RecordSet) {
        for run in other.0 {
            self.add(run);
        }
    }

    pub(super) fn has(&self, stint: Stint, offset: Offset) -> bool {
        let mut runs = self.0.iter();
        runs.any(|run| run.stint == stint && run.offsets.contains(&offset))
    }

    /// Returns its records at these offsets.
    pub(super) fn at(&self, offsets: Range<Offset>) -> RecordSet {
        RecordSet(self.0.iter().filter_map(|run| run.clip(&offsets)).collect())
    }

    pub(super) fn without(&self, other: &RecordSet) -> RecordSet {
        let mut rest = self.0.clone();
        for removed in &other.0 {
            let overlaps =
                |run: &Run| run.stint == removed.stint && run.clip(&removed.offsets).is_some();
            while let Some(index) = rest.iter().position(overlaps) {
                let before = rest[index].clip(&(0..removed.offsets.start));
                let after = rest[index].clip(&(removed.offsets.end..Offset::MAX));
                rest.splice(index..=index, before.into_iter().chain(after));
            }
        }
        RecordSet(rest)
    }

    /// Returns the first offset of this log at which the log `other` lacks its record.
    pub(super) fn shared_end(&self, other: &RecordSet) -> Offset {
        let missing = self.without(other);
        missing
            .0
            .first()
            .map_or(self.end(), |run| run.offsets.start)
    }
}
