//! Counts the deliveries of a share partition's records for `within-delivery-limit` (KIP-932).
//!
//! That property says that no record goes to members more often than the group's limit allows. The monitor counts
//! for itself, and does not read the leader's own delivery counts.

use std::collections::VecDeque;

use isrlab_protocol::Offset;
use isrlab_protocol::share::{OffsetRange, StateBatch};

/// The number of deliveries of each record from the leader's start offset on.
#[derive(Clone, Debug, Default)]
pub(super) struct Deliveries {
    /// The offset of the first count.
    start: Offset,
    counts: VecDeque<u16>,
}

impl Deliveries {
    /// Keeps only the saved deliveries, as a leader does when it loads the partition.
    /// After an offset reset there are none.
    pub(super) fn loaded(start: Offset, saved: &[StateBatch]) -> Self {
        let mut deliveries = Deliveries {
            start,
            counts: VecDeque::new(),
        };
        for batch in saved {
            deliveries.add(batch.range, batch.delivery_count);
        }
        deliveries
    }

    /// Drops the counts of the finished records below the leader's start offset.
    pub(super) fn advance(&mut self, start: Offset) {
        let finished = self.index(start).min(self.counts.len());
        self.counts.drain(..finished);
        self.start = self.start.max(start);
    }

    /// Adds deliveries to each of these records. Returns their highest count.
    pub(super) fn add(&mut self, records: OffsetRange, deliveries: u16) -> u16 {
        let indices = self.index(records.first)..self.index(records.last + 1);
        if self.counts.len() < indices.end {
            self.counts.resize(indices.end, 0);
        }

        let mut highest = 0;
        for count in self.counts.range_mut(indices) {
            *count = count.saturating_add(deliveries);
            highest = highest.max(*count);
        }
        highest
    }

    /// Returns the position of an offset in `counts`; 0 for one below `start`.
    fn index(&self, offset: Offset) -> usize {
        (offset - self.start).max(0) as usize
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use isrlab_protocol::share::RecordState;

    #[test]
    fn a_count_continues_from_the_saved_one_until_the_start_offset_passes_it() {
        let saved = StateBatch {
            range: OffsetRange::new(11, 11),
            state: RecordState::Available,
            delivery_count: 3,
        };
        let mut deliveries = Deliveries::loaded(10, &[saved]);
        assert_eq!(deliveries.add(OffsetRange::new(10, 12), 1), 4);

        deliveries.advance(12);
        assert_eq!(deliveries.add(OffsetRange::new(11, 13), 1), 2);
    }
}
