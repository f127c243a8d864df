//! The true backlog of a mirror: the records that its source holds and its target lacks.

use std::collections::BTreeSet;

use crate::cluster::lag::is_every_nth;
use crate::cluster::spec::MirrorSpec;
use crate::protocol::Offset;

/// Tracks which records of the source are in the target. All offsets are source offsets.
#[derive(Clone, Debug)]
pub(super) struct Backlog {
    /// Every Nth offset is a gap: it holds no record.
    gap_every: Option<u32>,
    /// Further offsets without a record, in ascending order.
    gaps: Vec<Offset>,
    /// The records below this offset are in the target, or were skipped.
    copied_end: Offset,
    /// Later records that are in the target. Only a script copies records out of order.
    out_of_order: BTreeSet<Offset>,
    /// The number of records that reached the target. Duplicates do not count.
    pub copied: u64,
}

impl Backlog {
    pub fn new(spec: &MirrorSpec) -> Self {
        let gaps = spec.gaps.iter().copied();
        Backlog {
            gap_every: spec.gap_every,
            gaps: gaps
                .filter(|&gap| !is_every_nth(spec.gap_every, gap))
                .collect(),
            copied_end: 0,
            out_of_order: BTreeSet::new(),
            copied: 0,
        }
    }

    /// Whether an offset holds no record.
    pub fn is_gap(&self, offset: Offset) -> bool {
        is_every_nth(self.gap_every, offset) || self.gaps.binary_search(&offset).is_ok()
    }

    fn records_below(&self, end: Offset) -> Offset {
        let listed = self.gaps.partition_point(|&gap| gap < end) as Offset;
        end - self.gap_every.map_or(0, |every| end / Offset::from(every)) - listed
    }

    /// Counts the records from `start` up to `end`.
    pub fn records(&self, start: Offset, end: Offset) -> Offset {
        self.records_below(end) - self.records_below(start.min(end))
    }

    /// Counts the records from `start` up to `end` that are not in the target.
    pub fn missing(&self, start: Offset, end: Offset) -> Offset {
        let start = start.max(self.copied_end).min(end);
        let out_of_order = self.out_of_order.range(start..end).count() as Offset;
        self.records(start, end) - out_of_order
    }

    /// Marks the record at `offset` as copied. Earlier records that were not copied count as
    /// skipped, and leave the backlog.
    pub fn add_in_order(&mut self, offset: Offset) {
        self.copied += u64::from(offset >= self.copied_end);
        self.copied_end = self.copied_end.max(offset + 1);
    }

    /// Adds a record to the target. Earlier records may still follow.
    pub fn add(&mut self, offset: Offset) {
        self.copied += u64::from(offset >= self.copied_end && self.out_of_order.insert(offset));
    }

    /// Forgets the copies from `offset` on, because the source has replaced those records.
    pub fn truncate(&mut self, offset: Offset) {
        self.copied_end = self.copied_end.min(offset);
        self.out_of_order.split_off(&offset);
    }
}
