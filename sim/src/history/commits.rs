//! Measures for how long a partition has committed nothing although valid records were offered.
//!
//! Invalid records do not count: they are not appended, do not stay pending, and fail with errors that are not retriable.

use std::collections::BTreeMap;

use crate::engine::{SimDuration, SimTime};

/// The writes to one partition since its last commit.
#[derive(Clone, Debug, Default)]
pub(super) struct Commits {
    /// When a high watermark last rose.
    committed_at: SimTime,
    /// The first append since then.
    appended_at: Option<SimTime>,
    /// By producer: the first and the last failure of a series that no commit interrupts.
    failures: BTreeMap<u32, (SimTime, SimTime)>,
}

impl Commits {
    #[inline(always)]
    pub(super) fn on_commit(&mut self, now: SimTime) {
        self.committed_at = now;
        self.appended_at = None;
    }

    #[inline(always)]
    pub(super) fn on_append(&mut self, now: SimTime) {
        self.appended_at.get_or_insert(now);
    }

    /// Records that a valid batch has failed. Failures before `ready_at` are not the partition's fault.
    #[cold]
    pub(super) fn on_failure(&mut self, producer: u32, now: SimTime, ready_at: SimTime) {
        let (first, last) = self.failures.entry(producer).or_insert((now, now));
        if *first < self.committed_at.max(ready_at) {
            *first = now;
        }
        *last = now;
    }

    /// Returns the longest time after `ready_at` and the last commit in which records waited, or kept failing.
    ///
    /// The run ends at `end`. The oldest pending record was due at `pending_since`. `has_uncommitted` says whether the
    /// leader's high watermark is below its log end offset.
    pub(super) fn stall(
        &self,
        ready_at: SimTime,
        end: SimTime,
        pending_since: Option<SimTime>,
        has_uncommitted: bool,
    ) -> SimDuration {
        let start = self.committed_at.max(ready_at);
        let uncommitted_since = has_uncommitted.then(|| self.appended_at.unwrap_or(start));
        let waits = pending_since
            .into_iter()
            .chain(uncommitted_since)
            .map(|since| (since, end));
        let periods = waits.chain(self.failures.values().copied());
        periods
            .map(|(from, until)| until - from.max(start))
            .max()
            .unwrap_or_default()
    }
}
