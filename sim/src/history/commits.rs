//! Finds out whether a partition commits the valid records that are offered to it.
//!
//! Invalid records do not count: they are not appended, do not stay pending, and fail with errors of their own.
//!
//! `recovery.rs` uses the result, because a partition with a leader and a full ISR can still fail in two ways:
//!
//! - In a *stall*, its leader has records and commits none.
//! - It keeps *refusing* a producer: it returns errors that the producer's own timeouts do not explain.

use std::collections::BTreeMap;

use super::waits::Fate;
use crate::engine::{SimDuration, SimTime};
use crate::event::Batch;
use isrlab_protocol::ProduceError;

/// The records that a partition has not committed when a run ends.
#[derive(Clone, Copy, Debug)]
pub(super) struct Uncommitted {
    /// For how long a healthy partition has had records without a commit, or has kept refusing one producer.
    pub stall: SimDuration,
    /// For how long all attempts of one producer have failed without an append, even by its own timeouts.
    pub failing: SimDuration,
    /// No commit has followed for longer than the outage threshold, although valid records wait, have failed or were
    /// lost uncommitted. A producer's own limits can cause that too.
    pub is_waiting: bool,
}

/// The errors of one producer since its last success.
#[derive(Clone, Copy, Debug)]
struct Streak {
    first: SimTime,
    last: SimTime,
    /// The number of the first record of the newest batch with an error.
    newest_batch: u64,
}

/// The streak of each producer that has one.
#[derive(Clone, Debug, Default)]
struct Streaks {
    by_producer: BTreeMap<u32, Streak>,
}

impl Streaks {
    /// Adds an error. Those before `ready_at` are forgotten.
    fn extend(&mut self, batch: Batch, now: SimTime, ready_at: SimTime) {
        let streak = self
            .by_producer
            .entry(batch.stream.producer)
            .or_insert(Streak {
                first: now,
                last: now,
                newest_batch: batch.first,
            });
        if streak.first < ready_at {
            streak.first = now;
        }
        streak.last = now;
        streak.newest_batch = streak.newest_batch.max(batch.first);
    }

    /// Whether this batch or a later one has had an error.
    fn covers(&self, batch: Batch) -> bool {
        let streak = self.by_producer.get(&batch.stream.producer);
        streak.is_some_and(|streak| batch.first <= streak.newest_batch)
    }

    #[inline(always)]
    fn end(&mut self, producer: u32) {
        if !self.by_producer.is_empty() {
            self.by_producer.remove(&producer);
        }
    }

    /// Returns the length of the longest streak, without any time before `ready_at`.
    fn longest_since(&self, ready_at: SimTime) -> SimDuration {
        let length = |streak: &Streak| streak.last - streak.first.max(ready_at);
        self.by_producer
            .values()
            .map(length)
            .max()
            .unwrap_or_default()
    }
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
    /// The refusals since a leader last accepted a batch of the producer.
    refusals: Streaks,
    /// All errors since then.
    errors: Streaks,
}

impl Commits {
    /// Records a commit. If the log has later records, also call [`Self::await_next_commit`].
    #[inline(always)]
    pub(super) fn on_commit(&mut self, now: SimTime) {
        self.committed_earlier = self.last_before(now);
        self.committed_at = now;
        self.appended_at = None;
        self.has_dropped = false;
    }

    /// Starts the wait anew for the records that the latest commit did not cover.
    #[inline(always)]
    pub(super) fn await_next_commit(&mut self, now: SimTime) {
        self.appended_at = Some(now);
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

    /// Records that a leader appended or acknowledged a batch. That ends the streaks of its producer only.
    ///
    /// The batch may have expired in the producer. Its load or its timeouts cause that, and not the partition.
    #[inline(always)]
    pub(super) fn on_accepted(&mut self, producer: u32) {
        self.refusals.end(producer);
        self.errors.end(producer);
    }

    /// Records the error of a batch. The partition has been healthy since `ready_at`.
    ///
    /// The error need not be retriable: a producer must also get past a gap in its sequence numbers (KIP-360).
    pub(super) fn on_error(
        &mut self,
        batch: Batch,
        error: ProduceError,
        now: SimTime,
        ready_at: SimTime,
    ) {
        if error.means_invalid_record() {
            // An invalid batch leaves a gap in the sequence numbers. That explains the errors of the batches around it.
            self.refusals.end(batch.stream.producer);
            return;
        }

        self.failed_at = now;
        self.errors.extend(batch, now, ready_at);

        let is_refusal = match error {
            // A producer's own timeouts can cause these two, even for a batch that the leader has stored.
            ProduceError::RequestTimedOut | ProduceError::NetworkException => false,
            // Kafka's own client can retry this until the batch expires. Later batches must then succeed.
            ProduceError::OutOfOrderSequenceNumber => !self.refusals.covers(batch),
            _ => true,
        };
        if is_refusal {
            self.refusals.extend(batch, now, ready_at);
        }
    }

    /// Returns what the partition has failed to commit when the run ends at `end`.
    ///
    /// - `ready_at`: since when the partition has been healthy; `SimTime::MAX` if it is not.
    /// - `pending_since`: when the oldest pending record was due to be sent.
    /// - `has_uncommitted`: whether the leader's high watermark is below its log end offset.
    /// - `threshold`: the outage threshold.
    pub(super) fn finish(
        &self,
        ready_at: SimTime,
        end: SimTime,
        pending_since: Option<SimTime>,
        has_uncommitted: bool,
        threshold: SimDuration,
    ) -> Uncommitted {
        // A difference of times is never negative, so a `ready_at` of `SimTime::MAX` gives no stall.
        let stalled_at = has_uncommitted.then_some(self.backlog_since);
        let stalled_for = stalled_at.map(|at| end - at.max(self.committed_at).max(ready_at));
        let refused_for = self.refusals.longest_since(ready_at);

        let is_late = |since: SimTime| end - since.max(self.committed_at) > threshold;
        let dropped_at = self.has_dropped.then_some(self.committed_at);
        let waits = [pending_since, self.appended_at, stalled_at, dropped_at];
        Uncommitted {
            stall: refused_for.max(stalled_for.unwrap_or_default()),
            failing: self.errors.longest_since(ready_at),
            is_waiting: waits.into_iter().flatten().any(is_late),
        }
    }
}
