//! The events that mirrors and share groups report to the monitor, which checks their lags and guarantees.
//!
//! A *reader* is a mirror or a share group. Each event comes with a *view*, which borrows the reader's state in
//! one partition. The monitor returns nothing, so it cannot change what the reader does.

use std::ops::Range;

use super::TaskState;
use crate::engine::SimTime;
use isrlab_protocol::Offset;
use isrlab_protocol::mirror::{LagMeter, MirrorFormula, SourceTask};
use isrlab_protocol::share::{
    AcknowledgeBatch, MemberId, ShareOffset, SharePartition, StateSummary,
};

/// One partition of a mirror or share group.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ReaderPartition {
    /// The index among the mirrors, or among the share groups.
    pub reader: usize,
    /// The index among the reader's partitions.
    pub index: usize,
}

/// One value for each of [`MirrorFormula::ALL`].
pub(crate) type ByFormula<T> = [T; MirrorFormula::ALL.len()];

/// The state of one partition of a mirror.
#[derive(Clone, Copy)]
pub(crate) struct MirrorView<'a> {
    /// The read position and the records in flight.
    pub task: &'a SourceTask,
    /// The state of each formula that computes the lag.
    pub meters: &'a ByFormula<LagMeter>,
    /// The source offset after which a restarted task would resume; `None` until a flush has stored one.
    pub flushed_offset: Option<Offset>,
}

/// The state of a mirror's partition, with the number and the state of its task.
pub(crate) struct MirrorSample<'a> {
    pub view: MirrorView<'a>,
    pub task: u32,
    pub state: TaskState,
    /// Whether each later poll of its leader renews the end offset, although the partition gets no new sample.
    pub is_renewed_by_polls: bool,
    /// The same for each later check of the lags.
    pub is_renewed_by_checks: bool,
}

/// When a reader last read the inputs of its lags, in the partitions that need no new sample for that.
#[derive(Clone, Copy)]
pub(crate) enum Renewals {
    Mirror {
        /// The earliest of the leaders' latest polls; `None` if polls renew no partition.
        oldest_poll: Option<SimTime>,
        /// The latest check of the lags.
        check: SimTime,
    },
    /// The earliest times among the latest reports of all partitions; `None` if none has a report.
    Share(Option<ReportTimes>),
}

/// A step of a mirror in one partition. Offsets are those of the source.
pub(crate) enum MirrorEvent {
    /// The task starts, for the first time or after a stop.
    Started,
    /// The task has dropped its records in flight. It would resume after the flushed offset.
    Stopped,
    /// The source is a new topic, which begins at this offset of the simulated log.
    Recreated(Offset),
    /// The source has other records from this offset on.
    Replaced(Offset),
    /// The consumer has moved past these offsets. Unless it `has_sent` a record, it only chose where to start.
    Skipped {
        offsets: Range<Offset>,
        has_sent: bool,
    },
    /// The target has acknowledged a record.
    Acknowledged {
        offset: Offset,
        /// No earlier record is in flight.
        is_oldest: bool,
        /// The source now has another record at this offset.
        is_replaced: bool,
    },
    /// The task has run the callbacks of a batch, or is about to flush.
    MayCommit,
    /// The formulas got the end offset `end`, from a poll or from a request for it.
    EndOffsetRead {
        end: Offset,
        is_poll: bool,
        /// Whether the formula computed a new lag from it.
        was_used: ByFormula<bool>,
    },
}

/// The state of one partition of a share group.
#[derive(Clone, Copy)]
pub(crate) struct ShareView<'a> {
    /// The leader's in-memory state of the records.
    pub leader: &'a SharePartition,
    /// The share coordinator's summary.
    pub persisted: StateSummary,
    /// The log start offset and the high watermark that the group last saw.
    pub log_start: Offset,
    pub high_watermark: Offset,
    /// The number of this leader's last write that the share coordinator has stored, or 0.
    pub stored_write: u64,
    /// The group is not meant to read the records below it. It is the start offset at the first fetch,
    /// unless an offset reset or a truncation has gone below that.
    pub first_offset: Offset,
    /// The number of records that were deleted before a group that begins at the earliest offset had started.
    pub deleted_before_start: i64,
    /// Whether the group has no start offset, and its next fetch will choose the end of the log.
    pub starts_at_end: bool,
    /// The records that members have accepted or rejected.
    pub acknowledged: u64,
    /// The records that members have accepted or rejected, or that reached the delivery limit.
    pub finished: u64,
}

/// When the group coordinator read the two inputs of a share group's lag.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ReportTimes {
    pub summary_at: SimTime,
    pub end_at: SimTime,
}

/// The state of a share group's partition, with the times of its latest report.
pub(crate) struct ShareSample<'a> {
    pub view: ShareView<'a>,
    pub reported: Option<ReportTimes>,
}

// Kafka's ids of the acknowledgement types (KIP-932).
pub(crate) const ACCEPT: i8 = 1;
pub(crate) const RELEASE: i8 = 2;
pub(crate) const REJECT: i8 = 3;

/// Why a share group's leader takes acquired records back.
#[derive(Clone, Copy)]
pub(crate) enum Handback<'a> {
    /// A member has sent these acknowledgements. Each batch has one type.
    Acknowledged(MemberId, &'a [AcknowledgeBatch]),
    /// A member's connection has closed.
    Disconnected(MemberId),
    /// The lock of the records has expired.
    LockExpired,
}

/// A step of a share group in one partition.
pub(crate) enum SharePartitionEvent {
    /// The leader has read the persisted state, or the log start offset has moved.
    Moved,
    /// An administrator has set the start offset. The leader still has the old state.
    Altered(Offset),
    /// A new leader has read the persisted state. `old_start` is the start offset of the previous one.
    FailedOver { old_start: Offset },
    /// The log has lost its committed records from this offset on. The view still has the old log.
    Truncated(Offset),
    /// A member has accepted or rejected these records.
    Processed(Range<Offset>),
    /// The leader has sent the state of records to the share coordinator.
    WriteSent { will_fail: bool },
    /// The response to a write has arrived. The leader has not handled it yet.
    WriteReturned,
    /// The leader has handled the response to a write.
    WriteCompleted,
    /// The group coordinator has read the share coordinator's summary.
    SummaryRead,
    /// The group coordinator has read the end offset too, and responded. `lag` is `None` if it is unknown.
    Described {
        summary: StateSummary,
        response: ShareOffset,
        lag: Option<i64>,
    },
}
