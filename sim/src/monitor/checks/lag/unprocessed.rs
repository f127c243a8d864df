//! Counts the records that a share partition has passed although no member accepted or rejected them.
//!
//! Such a record reached the delivery limit, was deleted or truncated, or was skipped by an offset reset.
//!
//! A record is *open* while a member may still process it, for example after a later offset reset. It is *closed*
//! once that is impossible.

use std::ops::Range;

use crate::event::reader::ShareView;
use crate::monitor::tracker::Backlog;
use crate::spec::{Gaps, ShareGroupSpec};
use isrlab_protocol::Offset;
use isrlab_protocol::properties::lag::ReaderProgress;

/// The records of one share partition that no member has accepted or rejected.
#[derive(Clone, Debug)]
pub(super) struct Unprocessed {
    /// The records that are neither processed nor counted in `closed`.
    open: Backlog,
    /// The unprocessed records that can never be delivered again. Only their number is kept, which bounds the memory.
    closed: i64,
    /// The lowest target of any offset reset.
    reset_min: Offset,
    /// The leader's start offset at the last event.
    start: Offset,
    /// Whether records were deleted while they were waiting for a member.
    pub has_deleted: bool,
}

impl Unprocessed {
    pub(super) fn new(group: &ShareGroupSpec) -> Self {
        let resets = group.alterations.iter().map(|&(_, offset)| offset);
        Unprocessed {
            open: Backlog::new(Gaps(None)),
            closed: 0,
            start: 0,
            has_deleted: false,
            reset_min: resets.min().unwrap_or(Offset::MAX),
        }
    }

    /// Notices if the start of the log has overtaken the group.
    pub(super) fn on_event(&mut self, state: ShareView<'_>) {
        let passed = self.start.max(state.first_offset)..state.log_start;
        if !state.starts_at_end && !passed.is_empty() && self.open.backlog_in(passed) > 0 {
            self.has_deleted = true;
        }
        self.has_deleted |= state.deleted_before_start > 0;
        self.start = state.leader.start_offset();
    }

    /// Removes processed records, and closes those that neither a fail-over nor a reset can bring back.
    pub(super) fn on_processed(&mut self, offsets: Range<Offset>, state: ShareView<'_>) {
        self.open.remove(offsets);
        // A member can still hold deleted records below the start offset.
        if let Some((oldest, _)) = state.leader.runs().next() {
            let needed = oldest.first.min(state.persisted.start_offset);
            self.close(state.first_offset..needed.min(self.reset_min));
        }
    }

    /// Closes the records from `offset` on, which the log has lost. New records will reuse their offsets.
    pub(super) fn on_truncated(&mut self, offset: Offset, state: ShareView<'_>) {
        self.close(offset.max(state.first_offset)..state.high_watermark);
        self.open.restore_from(offset);
    }

    /// Moves the open records at these offsets to `closed`.
    fn close(&mut self, offsets: Range<Offset>) {
        if !offsets.is_empty() {
            self.closed += self.open.backlog_in(offsets.clone());
            self.open.remove(offsets);
        }
    }

    /// Returns the number of unprocessed records that are closed, deleted, or finished at the leader.
    ///
    /// `log` has the offsets of the committed records that the group can still read.
    pub(super) fn count(&self, state: ShareView<'_>, log: Range<Offset>) -> i64 {
        let open_in = |start: Offset, end: Offset| {
            self.open
                .backlog_in(start.max(state.first_offset)..end.min(log.end))
        };
        let finished = state.leader.finished();
        let passed: i64 = finished
            .map(|range| open_in(range.start.max(log.start), range.end))
            .sum();
        state.deleted_before_start + self.closed + open_in(0, log.start) + passed
    }
}
