//! Lookup of offsets by time, in a log whose timestamps can decrease.
//!
//! For example, the offsets 0, 1 and 2 have the times 10, 7 and 12. The index stores "at most 10 below offset 2" and
//! "at most 12 below offset 3". So a search for time 11 can begin at offset 2.

use crate::types::{Offset, TimeMs};

/// An entry of the index: no record below `end_offset` has a time above `max_timestamp`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct IndexedTime {
    /// The largest time of all records below `end_offset`, milliseconds.
    max_timestamp: TimeMs,
    /// One above the last offset that the entry covers.
    end_offset: Offset,
}

/// A partition's time index (KIP-33). Both the times and the offsets of its entries ascend.
///
/// It stores the running maximum instead of each batch's own time, so it stays sorted when
/// timestamps decrease. Entries may be sparse, as with `index.interval.bytes`. A scan then begins
/// earlier and finds the same offset.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Default)]
pub struct TimeIndex {
    entries: Vec<IndexedTime>,
    /// The largest time so far, even if it has no entry yet.
    running_max: Option<TimeMs>,
}

impl TimeIndex {
    /// Records an appended batch that ends at `end_offset`. If `keep` is set, the running maximum
    /// gets an entry, which replaces a last entry with the same time.
    pub fn observe(&mut self, max_timestamp: TimeMs, end_offset: Offset, keep: bool) {
        let max_timestamp = max_timestamp.max(self.running_max.unwrap_or(TimeMs::MIN));
        self.running_max = Some(max_timestamp);
        if keep {
            self.entries
                .pop_if(|last| last.max_timestamp == max_timestamp);
            self.entries.push(IndexedTime {
                max_timestamp,
                end_offset,
            });
        }
    }

    /// Returns the offset at which a search for `timestamp` begins. Every record below it is
    /// earlier.
    fn scan_from(&self, timestamp: TimeMs) -> Offset {
        let earlier_entries = self
            .entries
            .partition_point(|entry| entry.max_timestamp < timestamp);
        let last_earlier = self.entries[..earlier_entries].last();
        last_earlier.map_or(0, |entry| entry.end_offset)
    }

    /// Returns the first offset with a time at or above `timestamp`, like ListOffsets. `records`
    /// yields offsets and times in offset order.
    pub fn lookup(
        &self,
        timestamp: TimeMs,
        records: impl IntoIterator<Item = (Offset, TimeMs)>,
    ) -> Option<Offset> {
        let from = self.scan_from(timestamp);
        let found = records
            .into_iter()
            .find(|&(offset, time)| offset >= from && time >= timestamp);
        found.map(|(offset, _)| offset)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_time_that_steps_back_gets_no_entry_of_its_own() {
        let mut index = TimeIndex::default();
        for (time, end) in [(10, 1), (7, 2), (12, 3), (12, 4), (11, 5)] {
            index.observe(TimeMs(time), end, true);
        }
        let entry = |max_timestamp, end_offset| IndexedTime {
            max_timestamp,
            end_offset,
        };
        assert_eq!(index.entries, [entry(TimeMs(10), 2), entry(TimeMs(12), 5)]);
        assert_eq!(index.running_max, Some(TimeMs(12)));
        assert_eq!(
            [9, 10, 11, 12, 13].map(|time| index.scan_from(TimeMs(time))),
            [0, 0, 2, 2, 5]
        );
    }

    proptest! {
        /// For any times and any subset of entries, a lookup equals a scan of the whole log.
        #[test]
        fn a_lookup_equals_a_full_scan(
            appended in proptest::collection::vec((-1i64..20, any::<bool>()), 0..30),
            asked in -1i64..21,
        ) {
            let mut index = TimeIndex::default();
            for (offset, (time, keep)) in (0i64..).zip(&appended) {
                index.observe(TimeMs(*time), offset + 1, *keep);
            }
            let records = || (0i64..).zip(appended.iter().map(|(time, _)| TimeMs(*time)));
            let scanned = records().find(|(_, time)| *time >= TimeMs(asked)).map(|(offset, _)| offset);
            prop_assert_eq!(index.lookup(TimeMs(asked), records()), scanned);
            let rises = |earlier: &IndexedTime, later: &IndexedTime| {
                earlier.max_timestamp < later.max_timestamp && earlier.end_offset < later.end_offset
            };
            prop_assert!(index.entries.is_sorted_by(rises), "{:?}", index.entries);
        }
    }
}
