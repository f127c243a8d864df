//! The timestamps that a mirror carries from its source to its target
//! (`MirrorSourceTask.convertRecord`).

use std::collections::BTreeMap;
use std::ops::Range;

use crate::engine::SimTime;
use crate::event::PartitionIndex;
use crate::protocol::node::clock_ms;
use crate::protocol::timestamp::NO_TIMESTAMP;
use crate::protocol::{Offset, TimeMs};
use crate::spec::{ClusterSpec, Retention};

/// The timestamp of a record, and the true time at which the record was created.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Timestamp {
    pub value: TimeMs,
    pub created: TimeMs,
}

/// The timestamps of consecutive records, keyed by offset or record number. An entry applies to all
/// records up to the next entry.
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

    /// Returns the timestamp of a record. A record below the first entry gets that entry's
    /// timestamp.
    fn get(&self, record: u64) -> Option<Timestamp> {
        let run = self.0.range(..=record).next_back();
        run.or(self.0.first_key_value())
            .map(|(_, &timestamp)| timestamp)
    }

    /// Frees the entries that apply only to records below `record`.
    fn drop_below(&mut self, record: u64) {
        if let Some((&first, _)) = self.0.range(..=record).next_back() {
            self.0 = self.0.split_off(&first);
        }
    }
}

/// The timestamps of the records of one partition that a mirror may still send.
#[derive(Clone, Debug)]
pub(crate) struct MirrorTimestamps {
    pub source: PartitionIndex,
    /// The number of its records at time 0, and the settings that date them.
    initial: Offset,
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
            initial: topic.stored_records(number),
            retention: topic.storage.retention.unwrap_or(Retention::DEFAULT),
            stored: Runs::default(),
            sent: Runs::default(),
        }
    }

    /// The source has stored records with these timestamps from the offset `base` on.
    pub(super) fn store(&mut self, base: Offset, timestamps: impl IntoIterator<Item = Timestamp>) {
        self.initial = self.initial.min(base);
        self.stored.write(base as u64, timestamps);
    }

    /// The mirror sends the records at `offsets`, with numbers from `first` on.
    ///
    /// A record without a timestamp gets the time `now`: `ConnectUtils.checkAndConvertTimestamp`
    /// turns −1 into null, and `KafkaProducer.doSend` then reads its clock.
    pub(crate) fn forward(&mut self, first: u64, offsets: Range<Offset>, now: SimTime) {
        let timestamps = offsets.map_while(|offset| {
            if offset >= self.initial {
                return self.stored.get(offset as u64);
            }
            let value = self.retention.stored_timestamp(offset, self.initial);
            Some(Timestamp {
                value,
                created: value,
            })
        });
        let dated = timestamps.map(|it| match it.value {
            NO_TIMESTAMP => Timestamp {
                value: clock_ms(now),
                ..it
            },
            _ => it,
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
