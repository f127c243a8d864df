//! The two offsets of a replica's log, and how a follower moves them when it appends or truncates.

use super::types::Offset;

/// The log end offset and the high watermark of one replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Default)]
pub struct LogOffsets {
    /// Next offset to be written, which is also the next offset to be fetched.
    pub log_end_offset: Offset,
    /// The first offset that is not known to be committed. A follower takes it from the leader's fetch responses.
    pub high_watermark: Offset,
}

impl LogOffsets {
    /// Appends the records of a fetch response; `records` is their number. The high watermark
    /// becomes the smaller of the leader's and the log end offset, so it can fall. Follows
    /// `ReplicaFetcherThread.processPartitionData`.
    #[inline]
    pub fn append(&mut self, records: Offset, leader_high_watermark: Offset) {
        self.log_end_offset += records;
        self.high_watermark = leader_high_watermark.min(self.log_end_offset);
    }

    /// Truncates the log to `offset`. Does nothing if the log is shorter.
    pub(crate) fn truncate_to(&mut self, offset: Offset) {
        self.log_end_offset = self.log_end_offset.min(offset);
        self.high_watermark = self.high_watermark.min(self.log_end_offset);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn high_watermark_is_capped_by_the_log_and_follows_the_leader_down() {
        let mut log = LogOffsets::default();
        log.append(5, 9);
        assert_eq!(
            log,
            LogOffsets {
                log_end_offset: 5,
                high_watermark: 5
            }
        );
        log.append(0, 3);
        assert_eq!(log.high_watermark, 3);
        log.append(4, 6);
        log.truncate_to(20);
        assert_eq!(log.log_end_offset, 9);
        log.truncate_to(4);
        assert_eq!(
            log,
            LogOffsets {
                log_end_offset: 4,
                high_watermark: 4
            }
        );
    }
}
