//! A batch of in-flight records (Kafka's `InFlightBatch`).
//!
//! The records of a batch share one state while they are treated alike. If a member acknowledges only some of them,
//! for example, the batch is *split*: each offset gets its own state.
//!
//! A *run* is a range of offsets that share one stored state: a whole batch, or one offset of a
//! batch that was split.

use super::record::{Lock, OffsetRange, Record};
use crate::Offset;

/// The states of the records in a batch.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Records {
    /// All offsets share one state.
    Shared(Record),
    /// The batch is split, and has one state for each offset.
    Each(Vec<Record>),
}

/// A batch in flight. It is persisted as one entry until it is split, and then as one entry per
/// offset.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Batch {
    pub(super) range: OffsetRange,
    records: Records,
}

impl Batch {
    /// Returns an unsplit batch whose offsets all have the state `record`.
    pub(super) fn new(range: OffsetRange, record: Record) -> Batch {
        Batch {
            range,
            records: Records::Shared(record),
        }
    }

    /// Returns the shared state, unless the batch is split.
    pub(super) fn shared(&self) -> Option<&Record> {
        match &self.records {
            Records::Shared(record) => Some(record),
            Records::Each(_) => None,
        }
    }

    /// Whether the batch stands for offsets that have no persisted state, and that this leader has not
    /// delivered. Kafka stores no batch for them.
    pub(super) fn is_gap(&self) -> bool {
        self.shared()
            .is_some_and(|record| record.is_available() && record.delivery_count == 0)
    }

    /// Whether the batch has both `offset` and an offset below it.
    pub(super) fn straddles(&self, offset: Offset) -> bool {
        self.range.first < offset && self.range.last >= offset
    }

    /// Returns the state at `offset`, which must be within the batch.
    pub(super) fn record(&self, offset: Offset) -> &Record {
        match &self.records {
            Records::Shared(record) => record,
            Records::Each(records) => &records[(offset - self.range.first) as usize],
        }
    }

    /// Gives each offset its own state. Locks keep their deadline, and each gets a new number.
    pub(super) fn split(&mut self, lock_count: &mut u64) {
        let Records::Shared(record) = self.records else {
            return;
        };
        let each = (0..self.range.len()).map(|_| Record {
            lock: record.lock.map(|lock| Lock {
                number: Lock::next_number(lock_count),
                ..lock
            }),
            ..record
        });
        self.records = Records::Each(each.collect());
    }

    /// Returns the offsets that each stored record stands for. The iterator is endless, so zip it with the records.
    fn ranges(&self) -> impl Iterator<Item = OffsetRange> + use<> {
        let whole = self.range;
        let is_shared = self.shared().is_some();
        (whole.first..).map(move |offset| {
            if is_shared {
                whole
            } else {
                OffsetRange::new(offset, offset)
            }
        })
    }

    /// Returns each stored record with its offsets.
    pub(super) fn runs(&self) -> impl Iterator<Item = (OffsetRange, &Record)> {
        self.ranges().zip(match &self.records {
            Records::Shared(record) => std::slice::from_ref(record),
            Records::Each(records) => records,
        })
    }

    /// Returns each stored record with its offsets, so that the caller can change it.
    pub(super) fn runs_mut(&mut self) -> impl Iterator<Item = (OffsetRange, &mut Record)> {
        self.ranges().zip(match &mut self.records {
            Records::Shared(record) => std::slice::from_mut(record),
            Records::Each(records) => records,
        })
    }
}
