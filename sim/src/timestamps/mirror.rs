//! The timestamps that a mirror carries from its source to its target
//! (`MirrorSourceTask.convertRecord`).
//!
//! A simulated log has no timestamps of single records, so this file keeps them while a mirror needs them.
//! It stores them by offset when the source appends, and copies them by record number when the mirror sends.
//! The target's leader then looks them up by that number.

use std::collections::BTreeMap;
use std::ops::Range;

use crate::engine::SimTime;
use crate::event::PartitionIndex;
use crate::spec::{ClusterSpec, Retention};
use isrlab_protocol::node::clock_ms;
use isrlab_protocol::timestamp::NO_TIMESTAMP;
use isrlab_protocol::{Offset, TimeMs};

/// The timestamp of a record, and the true time at which the record was created.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Timestamp {
    pub value: TimeMs,
    pub created: TimeMs,
}

/// The timestamps of consecutive records, keyed by offset or record number. An entry applies to all
/// records up to the next entry.
#[derive(Clone, Debug, Default)]
struct Runs {
    by_first_record: BTreeMap<u64, Timestamp>,
}

impl Runs {
    /// Replaces the timestamps from the record `first` on.
    fn write(&mut self, first: u64, timestamps: impl IntoIterator<Item = Timestamp>) {
        let runs = &mut self.by_first_record;
        runs.extract_if(first.., |_, _| true).for_each(drop);

        for (record, timestamp) in (first..).zip(timestamps) {
            let starts_run = runs
                .last_key_value()
                .is_none_or(|(_, &last)| last != timestamp);
            if starts_run {
                runs.insert(record, timestamp);
            }
        }
    }

    /// Returns the timestamp of a record. A record below the first entry gets that entry's
    /// timestamp.
    fn get(&self, record: u64) -> Option<Timestamp> {
        let run = self.by_first_record.range(..=record).next_back();
        run.or(self.by_first_record.first_key_value())
            .map(|(_, &timestamp)| timestamp)
    }

    /// Frees the entries that apply only to records below `record`.
    fn drop_below(&mut self, record: u64) {
        if let Some((&first, _)) = self.by_first_record.range(..=record).next_back() {
            self.by_first_record = self.by_first_record.split_off(&first);
        }
    }
}

/// The timestamps of the records of one partition that a mirror may still send.
#[derive(Clone, Debug)]
pub(crate) struct MirrorTimestamps {
    pub source: PartitionIndex,
    /// The end offset of the records that the source has had since time 0.
    initial_end: Offset,
    /// The settings from which the timestamps of the initial records are computed.
    retention: Retention,
    /// The timestamps in the source's log, by offset.
    stored: Runs,
    /// The timestamps of forwarded records, by the producer's record number.
    sent: Runs,
}

impl MirrorTimestamps {
    pub(crate) fn new(source: PartitionIndex, spec: &ClusterSpec) -> Self {
        let (topic, number) = spec
            .all_partitions()
            .nth(source.index())
            .expect("the source exists");
        MirrorTimestamps {
            source,
            initial_end: topic.stored_records(number),
            retention: topic.storage.retention.unwrap_or(Retention::DEFAULT),
            stored: Runs::default(),
            sent: Runs::default(),
        }
    }

    /// The source has stored records with these timestamps from the offset `base` on.
    pub(super) fn store(&mut self, base: Offset, timestamps: impl IntoIterator<Item = Timestamp>) {
        // After a truncation, new records can replace initial ones.
        self.initial_end = self.initial_end.min(base);
        self.stored.write(base as u64, timestamps);
    }

    /// The mirror sends the records at `offsets`, with numbers from `first` on.
    ///
    /// A record without a timestamp gets the time `now`: `ConnectUtils.checkAndConvertTimestamp`
    /// turns −1 into null, and `KafkaProducer.doSend` then reads its clock.
    pub(crate) fn forward(&mut self, first: u64, offsets: Range<Offset>, now: SimTime) {
        // If the source's timestamps are not simulated, `stored` is empty, and this ends after the initial records.
        let timestamps = offsets.map_while(|offset| {
            if offset >= self.initial_end {
                return self.stored.get(offset as u64);
            }
            let value = self.retention.stored_timestamp(offset, self.initial_end);
            Some(Timestamp {
                value,
                created: value,
            })
        });

        let dated = timestamps.map(|timestamp| match timestamp.value {
            NO_TIMESTAMP => Timestamp {
                value: clock_ms(now),
                ..timestamp
            },
            _ => timestamp,
        });
        self.sent.write(first, dated);
    }

    /// Returns the timestamp of a sent record; `None` if its source's timestamps are not simulated.
    pub(super) fn of(&self, record: u64) -> Option<Timestamp> {
        self.sent.get(record)
    }

    /// Frees the timestamps below the source offset `offset` and below the record number `record`.
    /// The mirror must not read or send those records again.
    pub(crate) fn release(&mut self, offset: Offset, record: u64) {
        self.stored.drop_below(offset as u64);
        self.sent.drop_below(record);
    }
}
