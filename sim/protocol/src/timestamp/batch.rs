//! A batch of records as its producer sends it.
//!
//! Kafka has three *message formats*. Format 0 has no timestamps. In format 1 (Kafka 0.10) each message has one, and a
//! *wrapper* message holds compressed messages. In format 2 (0.11 and later) every batch has a header.
//! The *type bit* says which clock a timestamp comes from.

use crate::types::{Offset, TimeMs};

/// The timestamp of a record that has none (Kafka writes −1).
pub const NO_TIMESTAMP: TimeMs = TimeMs(-1);

named_enum! {
    /// The clock that a timestamp comes from: `message.timestamp.type`, and a bit in each batch.
    pub enum TimestampType: "message.timestamp.type" {
        /// The producer's clock when it created the record.
        CreateTime = "CreateTime",
        /// The leader's clock when it appended the batch.
        LogAppendTime = "LogAppendTime",
    }
}

named_enum! {
    /// The codec of a batch. The rules only compare codecs with each other and with `None`.
    pub enum Compression: "compression.type" {
        /// The producer's default. In message format 1 the messages then have no wrapper.
        None = "none",
        /// Kafka's codec 1.
        Gzip = "gzip",
        /// Kafka's codec 2.
        Snappy = "snappy",
        /// Kafka's codec 3.
        Lz4 = "lz4",
        /// Kafka's codec 4 (KIP-110).
        Zstd = "zstd",
    }
}

impl Compression {
    pub(crate) fn is_compressed(self) -> bool {
        self != Compression::None
    }
}

/// One record of a batch, as sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct SentRecord {
    /// The record's offset within the batch. A producer counts from 0; some old ones did not, and Kafka
    /// rebuilds their compressed batches.
    pub inner_offset: Offset,
    /// The record's time in milliseconds, or [`NO_TIMESTAMP`].
    pub timestamp: TimeMs,
    /// The record's own type bit in message format 1. Format 2 has it in the batch header.
    /// Producers must not set it to LogAppendTime.
    pub timestamp_type: TimestampType,
}

impl SentRecord {
    /// Returns the record at `index` of a batch, with a CreateTime.
    pub fn at(index: usize, timestamp: TimeMs) -> Self {
        SentRecord {
            inner_offset: index as Offset,
            timestamp,
            timestamp_type: TimestampType::CreateTime,
        }
    }
}

/// The header of a batch (format 2) or the wrapper around compressed messages (format 1).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct BatchHeader {
    /// Format 2: the time that the records' times are written relative to. Format 1 has none.
    pub base_timestamp: TimeMs,
    /// The largest timestamp of the records, according to its writer. With LogAppendTime, the time of the append.
    pub max_timestamp: TimeMs,
    /// The type bit. Producers must not set it to LogAppendTime. A broker writes the topic's type.
    pub timestamp_type: TimestampType,
}

impl BatchHeader {
    /// Returns the header that a correct producer writes for these records.
    pub fn of(records: &[SentRecord]) -> Self {
        BatchHeader {
            base_timestamp: records
                .first()
                .map_or(NO_TIMESTAMP, |record| record.timestamp),
            max_timestamp: records
                .iter()
                .fold(NO_TIMESTAMP, |max, record| max.max(record.timestamp)),
            timestamp_type: TimestampType::CreateTime,
        }
    }
}

/// A batch as its producer sends it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct SentBatch<'a> {
    /// `false` for message format 0, before KIP-32. Every timestamp then counts as
    /// [`NO_TIMESTAMP`].
    pub has_timestamps: bool,
    /// The producer's codec.
    pub compression: Compression,
    /// The header or wrapper. It is ignored for uncompressed messages of format 1, which have none.
    pub header: BatchHeader,
    /// The records, at least one.
    pub records: &'a [SentRecord],
}

impl<'a> SentBatch<'a> {
    /// Returns the batch that a correct producer sends.
    pub fn new(compression: Compression, records: &'a [SentRecord]) -> Self {
        SentBatch {
            has_timestamps: true,
            compression,
            header: BatchHeader::of(records),
            records,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_round_trip() {
        for kind in TimestampType::ALL {
            assert_eq!(kind.name().parse(), Ok(kind));
        }
        for codec in Compression::ALL {
            assert_eq!(codec.name().parse(), Ok(codec));
            assert_eq!(codec.is_compressed(), codec.name() != "none");
        }
        assert!(
            "createtime"
                .parse::<TimestampType>()
                .unwrap_err()
                .to_string()
                .contains("CreateTime")
        );
        assert!(
            "zip"
                .parse::<Compression>()
                .unwrap_err()
                .to_string()
                .contains("snappy")
        );
    }

    #[test]
    fn a_correct_header_has_the_first_and_the_largest_time() {
        let records = [
            SentRecord::at(0, TimeMs(7)),
            SentRecord::at(1, TimeMs(9)),
            SentRecord::at(2, TimeMs(8)),
        ];
        let header = BatchHeader::of(&records);
        assert_eq!(
            (header.base_timestamp, header.max_timestamp),
            (TimeMs(7), TimeMs(9))
        );
        assert_eq!(BatchHeader::of(&[]).max_timestamp, NO_TIMESTAMP);
    }
}
