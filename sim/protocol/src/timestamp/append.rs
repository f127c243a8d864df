//! The append of a batch's records with their timestamps (`UnifiedLog.append` in Kafka 3.9).

use super::{SentBatch, StoredBatch, TimestampError, TimestampPolicy, validate};
use crate::types::{Offset, TimeMs};

/// A record in the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StoredRecord {
    /// The record's offset in the partition.
    pub offset: Offset,
    /// The record's index in the batch that the producer sent.
    pub index: usize,
    /// The time that a consumer reads, in milliseconds.
    pub timestamp: TimeMs,
}

/// Validates a batch when the leader's clock reads `now`, and adds its records to `log`, from
/// `base_offset` on. `log` need not hold the earlier records.
///
/// # Errors
/// Lists the invalid records. `log` is then unchanged.
///
/// # Panics
/// If the batch is empty.
pub fn append(
    policy: &TimestampPolicy,
    batch: &SentBatch<'_>,
    base_offset: Offset,
    now: TimeMs,
    log: &mut Vec<StoredRecord>,
) -> Result<StoredBatch, TimestampError> {
    let stored = validate(policy, batch, base_offset, now)?;
    let records = stored.read(batch).enumerate();
    log.extend(records.map(|(index, (offset, timestamp))| StoredRecord {
        offset,
        index,
        timestamp,
    }));
    Ok(stored)
}
