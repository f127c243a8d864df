//! Finds out whether a partition commits the valid records that are offered to it.
//!
//! Invalid records do not count: they are not appended, do not stay pending, and fail with errors of their own.

use std::collections::BTreeMap;

use super::waits::Fate;
use crate::engine::{SimDuration, SimTime};
use crate::protocol::ProduceError;

/// The records that a partition has not committed when a run ends.
#[derive(Clone, Copy, Debug)]
pub(super) struct Uncommitted {
    /// For how long a healthy partition has had records without a commit, or has kept refusing one producer.
    pub stall: SimDuration,
    /// Valid records wait, have failed or were lost uncommitted, and no commit has followed for longer than the threshold.
    /// A producer's own limits can cause that too.
    pub is_waiting: bool,
}

/// The writes to one partition since its last commit.
#[derive(Clone, Debug, Default)]
pub(super) struct Commits {
    /// When a record was last committed.
    committed_at: SimTime,
    /// The value of `committed_at` before it last changed.
    committed_earlier: SimTime,
    /// Since when appended records have waited for the next commit. They may have been lost.
    appended_at: Option<SimTime>,
    /// When a record was last appended while the leader had no uncommitted ones. No stall begins earlier.
    backlog_since: SimTime,
    /// A producer or a broker has dropped valid records since the last commit.
    has_dropped: bool,
    /// The latest error of a valid batch. A retry may have succeeded.
    pub failed_at: SimTime,
    /// By producer: the first and the last of its refusals since a leader last accepted one of its batches.
    refusals: BTreeMap<u32, (SimTime, SimTime)>,
}

impl Commits {
    /// Records a commit. If the log `has_later` records, their wait starts anew.
    #[inline(always)]
    pub(super) fn on_commit(&mut self, now: SimTime, has_later: bool) {
        self.committed_earlier = self.last_before(now);
        self.committed_at = now;
        self.appended_at = has_later.then_some(now);
        self.has_dropped = false;
    }

    /// Returns when a record was last committed before this instant.
    #[inline(always)]
    pub(super) fn last_before(&self, now: SimTime) -> SimTime {
        if self.committed_at < now {
            self.committed_at
        } else {
            self.committed_earlier
        }
    }

    /// Records an append. A stall starts anew with it, unless the leader already `has_uncommitted` records.
    #[inline(always)]
    pub(super) fn on_append(&mut self, now: SimTime, has_uncommitted: bool) {
        self.appended_at.get_or_insert(now);
        if !has_uncommitted {
            self.backlog_since = now;
        }
    }

    /// Records that a producer or a broker gave up on records.
    pub(super) fn on_failure(&mut self, fate: Fate) {
        self.has_dropped |= fate == Fate::Dropped;
    }

    /// Records that a leader appended or acknowledged a batch. That ends the refusals of its producer only.
    #[inline(always)]
    pub(super) fn on_accepted(&mut self, producer: u32) {
        if !self.refusals.is_empty() {
            self.refusals.remove(&producer);
        }
    }

    /// Records the error of a batch. The partition has been healthy since `ready_at`.
    ///
    /// The error need not be retriable: a producer must also get past a gap in its sequence numbers (KIP-360).
    pub(super) fn on_error(
        &mut self,
        producer: u32,
        error: ProduceError,
        now: SimTime,
        ready_at: SimTime,
    ) {
        if error.means_invalid_record() {
            return;
        }
        self.failed_at = now;

        // A producer's own timeouts can cause these two, even for a batch that the leader has stored.
        let is_response = !matches!(
            error,
            ProduceError::RequestTimedOut | ProduceError::NetworkException
        );
        if is_response {
            let (first, last) = self.refusals.entry(producer).or_insert((now, now));
            if *first < ready_at {
                *first = now;
            }
            *last = now;
        }
    }

    /// The partition has been healthy since `ready_at`, and the run ends at `end`. The oldest pending record was due at
    /// `pending_since`. `has_uncommitted` says whether the leader's high watermark is below its log end offset.
    pub(super) fn finish(
        &self,
        ready_at: SimTime,
        end: SimTime,
        pending_since: Option<SimTime>,
        has_uncommitted: bool,
        threshold: SimDuration,
    ) -> Uncommitted {
        let stalled_at = has_uncommitted.then_some(self.backlog_since);
        let stalled_for = stalled_at.map(|at| end - at.max(self.committed_at).max(ready_at));
        let refusals = self.refusals.values();
        let refused_for = refusals.map(|&(first, last)| last - first.max(ready_at));

        let is_late = |since: SimTime| end - since.max(self.committed_at) > threshold;
        let dropped_at = self.has_dropped.then_some(self.committed_at);
        let waits = [pending_since, self.appended_at, stalled_at, dropped_at];
        Uncommitted {
            stall: refused_for.chain(stalled_for).max().unwrap_or_default(),
            is_waiting: waits.into_iter().flatten().any(is_late),
        }
    }
}
