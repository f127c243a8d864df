//! An accepted batch in the log, and the timestamps that consumers read from it.
//!
//! *Format* is Kafka's message format. In format 1, a *wrapper* message holds compressed messages.
//! The *type bit* marks a timestamp as CreateTime or LogAppendTime. A record's *inner* time and type are those in the
//! record itself. A consumer may read others, because the header or wrapper can override them.

use super::batch::{BatchHeader, Compression, NO_TIMESTAMP, SentBatch, SentRecord, TimestampType};
use crate::types::{Offset, TimeMs};

/// An accepted batch in the log. It stores no records, so its methods take the record as sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct StoredBatch {
    /// Offset of its first record.
    pub base_offset: Offset,
    /// One above the offset of its last record.
    pub end_offset: Offset,
    /// The codec that it is stored with.
    pub compression: Compression,
    /// The batch's header or wrapper; `None` for uncompressed messages of format 1.
    pub header: Option<BatchHeader>,
    /// The batch's largest time, which goes into the time index.
    pub max_timestamp: TimeMs,
    /// The broker rebuilt the batch instead of changing it in place.
    pub rebuilt: bool,
    /// The timestamp that is stored in every record; `None` if each keeps its own.
    pub(super) record_time_override: Option<TimeMs>,
    /// The type bit that the broker wrote into every record; `None` if they keep their own.
    pub(super) record_type_override: Option<TimestampType>,
    /// Whether the producer sent timestamps. Message format 0 has none.
    pub(super) has_timestamps: bool,
}

impl StoredBatch {
    /// Returns the time that is written into a record itself, in milliseconds.
    #[inline]
    pub fn inner_timestamp(&self, record: &SentRecord) -> TimeMs {
        match self.record_time_override {
            None if self.has_timestamps => record.timestamp,
            None => NO_TIMESTAMP,
            Some(timestamp) => timestamp,
        }
    }

    /// Returns the type bit of a record itself (format 1).
    pub fn inner_type(&self, record: &SentRecord) -> TimestampType {
        self.record_type_override.unwrap_or(record.timestamp_type)
    }

    /// Returns a record's timestamp as a consumer reads it, in milliseconds. With LogAppendTime in
    /// the header or wrapper, that timestamp applies to all records.
    #[inline]
    pub fn timestamp(&self, record: &SentRecord) -> TimeMs {
        match self.header {
            Some(header) if header.timestamp_type == TimestampType::LogAppendTime => {
                header.max_timestamp
            }
            _ => self.inner_timestamp(record),
        }
    }

    /// Returns the type of a record's time as a consumer reads it.
    pub fn timestamp_type(&self, record: &SentRecord) -> TimestampType {
        self.header
            .map_or_else(|| self.inner_type(record), |header| header.timestamp_type)
    }

    /// Returns each record's offset and time as a consumer reads them. `batch` is the one that was accepted.
    pub fn read<'a>(
        &self,
        batch: &SentBatch<'a>,
    ) -> impl Iterator<Item = (Offset, TimeMs)> + use<'a> {
        let stored = *self;
        (stored.base_offset..)
            .zip(batch.records)
            .map(move |(offset, record)| (offset, stored.timestamp(record)))
    }
}
