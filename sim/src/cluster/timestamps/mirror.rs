//! The timestamps that a mirror carries from its source to its target
//! (`MirrorSourceTask.convertRecord`).

use std::collections::BTreeMap;
use std::ops::Range;

use crate::engine::SimTime;
use crate::protocol::{Offset, TimeMs};

/// The timestamp of a record, and the true time at which the record was created.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Timestamp {
    pub value: TimeMs,
    pub created: SimTime,
}

/// The timestamps of consecutive records. Only changes are stored.
#[derive(Clone, Debug, Default)]
struct Runs(BTreeMap<u64, Timestamp>);

impl Runs {
    /// Replaces the timestamps from the record `first` on.
    fn write(&mut self, first: u64, timestamps: impl IntoIterator<Item = Timestamp>) {
        self.0.extract_if(first.., |_, _| true).for_each(drop);
        for (record, timestamp) in (first..).zip(timestamps) {
            if self
                .0
                .last_key_value()
                .is_none_or(|(_, &last)| last != timestamp)
            {
                self.0.insert(record, timestamp);
            }
        }
    }

    /// Returns the timestamp of a record. A dropped record gets that of the oldest one that is kept.
    fn get(&self, record: u64) -> Option<Timestamp> {
        let run = self.0.range(..=record).next_back();
        run.or(self.0.first_key_value())
            .map(|(_, &timestamp)| timestamp)
    }

    fn drop_below(&mut self, record: u64) {
        if let Some((&first, _)) = self.0.range(..=record).next_back() {
            self.0 = self.0.split_off(&first);
        }
    }
}

/// The timestamps of the records that one mirror may still send.
#[derive(Clone, Debug, Default)]
pub(crate) struct MirrorTimestamps {
    /// The index of the source partition.
    pub source: usize,
    pub producer: u32,
    /// By offset in the source.
    stored: Runs,
    /// By the number that the producer gives to the record.
    sent: Runs,
}

impl MirrorTimestamps {
    pub fn new(source: usize, producer: u32) -> Self {
        MirrorTimestamps {
            source,
            producer,
            ..Self::default()
        }
    }

    /// The source has stored records with these timestamps from the offset `base` on.
    pub(super) fn store(&mut self, base: Offset, timestamps: impl IntoIterator<Item = Timestamp>) {
        self.stored.write(base as u64, timestamps);
    }

    /// The mirror sends the records at `offsets`, with numbers from `first` on.
    pub fn forward(&mut self, first: u64, offsets: Range<Offset>) {
        self.sent.write(
            first,
            offsets.map_while(|offset| self.stored.get(offset as u64)),
        );
    }

    /// Returns the timestamp of a sent record; `None` if its source had none.
    pub(super) fn of(&self, record: u64) -> Option<Timestamp> {
        self.sent.get(record)
    }

    /// The mirror will not read below `offset` again, nor send a record with a number below `record`.
    pub fn release(&mut self, offset: Offset, record: u64) {
        self.stored.drop_below(offset as u64);
        self.sent.drop_below(record);
    }
}
