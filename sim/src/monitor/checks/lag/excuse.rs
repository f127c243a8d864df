//! The reasons why a mirror or a share group need not keep a guarantee.
//!
//! `mirror_excuses.rs` and `share_excuses.rs` decide which one applies to a lag.

/// A situation in which a failed check is "not promised", and no violation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Excuse {
    /// The source of a mirror was recreated or truncated, so its offsets now hold other records.
    ReplacedRecords,
    /// A mirror's callback has overtaken that of an earlier record.
    ReorderedCallbacks,
    /// A mirror has restarted from its flushed offset since the previous lag.
    Restart,
    /// The formula ignores the records that the mirror has not polled yet.
    LastPolled,
    /// Some offsets of a mirror's source hold no record, and every formula counts them.
    OffsetGaps,
    /// Unprocessed records were deleted, and the lag still counts them.
    DeletedRecords,
    /// A new leader has a lower high watermark than an earlier one.
    LowHighWatermark,
    /// An operator has moved a share group's start offset past the end offset.
    ResetBeyondEnd,
    /// A reset has raised a share group's backlog between two reads.
    OffsetReset,
    /// A write of a share group's progress has failed.
    FailedWrite,
    /// A share partition has a new leader, which starts from the persisted state.
    FailOver,
    /// A known bug of the simulated version explains a share group's failure.
    KnownBug,
}

impl Excuse {
    /// Returns its words in reports.
    pub(super) fn clause(self) -> &'static str {
        match self {
            Excuse::ReplacedRecords => "not promised for a mirror after replaced records",
            Excuse::ReorderedCallbacks => "not promised for a mirror after reordered callbacks",
            Excuse::Restart => "not promised after a restart, because the backlog rises too",
            Excuse::LastPolled => "not promised by the formula last-polled",
            Excuse::OffsetGaps => "not promised with offset gaps",
            Excuse::DeletedRecords => "not promised after records were deleted",
            Excuse::LowHighWatermark => "not promised while the high watermark is behind",
            Excuse::ResetBeyondEnd => "not promised after a reset beyond the end offset",
            Excuse::OffsetReset => "not promised across an offset reset",
            Excuse::FailedWrite => "not promised after a failed write",
            Excuse::FailOver => "not promised after a fail-over",
            Excuse::KnownBug => "not promised for a share group by this version",
        }
    }
}
