//! The history checker's counts of records: those that were written, read and mirrored.
//!
//! The *final log* of a partition is the log of its elected leader when the run ends.

/// The outcomes of all records: `offered + stored = kept + lost + failed + pending`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RecordCounts {
    /// Records that applications and mirrors passed to producers.
    pub offered: u64,
    /// Records that topics had at time 0. They count as acknowledged.
    pub stored: u64,
    /// Acknowledged records that are in the final log, or that retention deleted.
    pub kept: u64,
    /// Acknowledged records (with acks=0: sent records) that are not in the final log.
    pub lost: u64,
    /// Records for which the producer reported an error.
    pub failed: u64,
    /// Records without an outcome when the run ended. With acks=0 this includes those on their way to a broker.
    pub pending: u64,
    /// Failed records that are in the final log anyway.
    pub failed_but_written: u64,
    /// Late records: they waited for longer than [`super::CheckerConfig::outage_threshold`] plus `linger.ms`.
    pub delayed: u64,
    /// Records that a leader appended although its log already had them.
    pub duplicated: u64,
    /// Records that a leader appended although its log had a later one of their stream. Duplicates do not count.
    pub reordered: u64,
    /// Records that a follower kept although its new leader had others at their offsets.
    pub diverged: u64,
}

/// Counts of records, summed over all consumers. Only `missed` and `expired` count each record once.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ReadCounts {
    /// All records received, including `again`.
    pub read: u64,
    /// Records that the same consumer had read before.
    pub again: u64,
    /// Records of the final log that a consumer skipped between its first and its latest record, and all `expired`.
    pub missed: u64,
    /// Records that a consumer wanted, and that retention deleted before it read or skipped them.
    pub expired: u64,
    /// Records that were read, and are not in the final log.
    pub lost: u64,
}

/// Counts of records, summed over all mirrors.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MirrorCounts {
    /// Records appended to the target again, by a retry or by a restarted task. They are part of
    /// [`RecordCounts::duplicated`].
    pub duplicated: u64,
    /// Records that the mirror passed and never copied, because they were deleted or replaced before it read them.
    pub skipped: u64,
}
