//! The guarantees of `isrlab check share-lag`, under the conditions in which that model keeps them.

use super::Partition;
use crate::history::Evaluation;
use crate::properties::Property;
use crate::protocol::Offset;
use crate::protocol::share::{RecordState, StateSummary};

/// The facts about a run that decide which guarantees apply.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Premises {
    /// The highest high watermark and log start offset that the group has seen.
    pub end_max: Offset,
    pub log_start_max: Offset,
    pub was_altered: bool,
    pub writes_in_flight: u32,
}

/// The properties of the lag that need every write to succeed.
const ACCURACY: &[Property] = &[
    Property::LagNeverUnderstated,
    Property::LagMonotone,
    Property::LagExact,
];

impl Partition {
    fn record(&mut self, property: Property, evaluation: impl Into<Evaluation>) {
        self.results.push((property, evaluation.into()));
    }

    fn suspend(&mut self, properties: &[Property], reason: &'static str) {
        for &property in properties {
            self.record(property, Evaluation::NotPromised(reason));
        }
    }

    /// Suspends the properties of records that the known bugs of this version can break.
    ///
    /// Those of the lag also cover mirrors, so they are only suspended once the group reports a lag.
    pub(super) fn suspend_for_defects(&mut self) {
        let (defects, reason) = (self.spec.settings.defects, "not promised by this version");
        if !self.keeps_offsets() {
            self.suspend(&[Property::NoRecordSkipped], reason);
        }
        if defects.start_offset_moves_back {
            self.suspend(&[Property::StartOffsetNeverBack], reason);
        }
        if defects.keeps_expired_locks {
            self.suspend(&[Property::AcquiredUntilExpiry], reason);
        }
    }

    fn suspend_lag(&mut self, reason: &'static str) {
        self.suspend(ACCURACY, reason);
        self.suspend(&[Property::LagNeverNegative], reason);
    }

    /// Whether the leader lacks the known bugs that skip records or move the start offset back.
    fn keeps_offsets(&self) -> bool {
        let defects = self.spec.settings.defects;
        !defects.loses_acquired_at_failover && !defects.start_offset_moves_back
    }

    /// Returns the first offset from the start offset on that is not in a state that `matches`.
    pub(super) fn end_of(&self, matches: fn(RecordState) -> bool) -> Offset {
        let mut end = self.leader.start_offset();
        for (run, record) in self.leader.runs() {
            if run.first > end {
                break;
            } else if matches(record.state) {
                end = end.max(run.last + 1);
            }
        }
        end
    }

    /// Checks the leader after a write has completed. Before that, the records from its start offset `start`
    /// up to `finished_end` were finished.
    pub(super) fn check_advance(&mut self, start: Offset, finished_end: Offset) {
        let new_start = self.leader.start_offset();
        if !self.spec.settings.defects.start_offset_moves_back && new_start != start {
            self.record(Property::StartOffsetNeverBack, new_start > start);
        }
        if self.keeps_offsets() && new_start != start {
            self.record(Property::NoRecordSkipped, new_start <= finished_end);
        }
    }

    /// Checks that the leader tracks every record in flight, and that the acquired ones have locks.
    pub(super) fn check_records(&mut self) {
        let end = self.leader.end_offset();
        if self.keeps_offsets() && self.leader.start_offset() < end {
            self.record(Property::NoRecordSkipped, self.end_of(|_| true) >= end);
        }
        if !self.spec.settings.defects.keeps_expired_locks {
            let acquired = self
                .leader
                .runs()
                .filter(|(_, it)| it.state == RecordState::Acquired);
            let are_locked = acquired.map(|(_, it)| it.lock.is_some()).min();
            self.results
                .extend(are_locked.map(|holds| (Property::AcquiredUntilExpiry, holds.into())));
        }
    }

    /// Checks a lag that the group coordinator has computed from `summary` and the end offset `end`.
    pub(super) fn check_lag(&mut self, lag: i64, summary: StateSummary, end: Offset) {
        let premises = self.premises;
        // A new leader can have a lower high watermark, and scenarios can set offsets above it.
        let is_end_behind = end < premises.end_max.max(premises.log_start_max);
        if !self.keeps_offsets() {
            return self.suspend_lag("not promised for a share group by this version");
        } else if premises.was_altered {
            return self.suspend_lag("not promised for a share group after an altered offset");
        } else if is_end_behind {
            return self
                .suspend_lag("not promised for a share group while the high watermark is behind");
        }
        self.record(Property::LagNeverNegative, lag >= 0);
        if self.counts.writes_failed > 0 {
            self.suspend(
                ACCURACY,
                "not promised for a share group after a failed write",
            );
            return;
        }
        // The share coordinator stores a write before the leader gets the response.
        let pending = self.leader.runs().filter(|(_, it)| it.pending.is_some());
        let pending: Offset = pending.map(|(run, _)| run.len()).sum();
        let backlog = self.true_lag(end);
        self.record(Property::LagNeverUnderstated, lag >= backlog - pending);
        if let Some((previous, _)) = self.rises.last.filter(|last| last.1 == end) {
            self.record(Property::LagMonotone, lag <= previous);
        }
        if premises.log_start_max > 0 {
            self.suspend(&[Property::LagExact], "not promised after a deletion");
        } else if premises.writes_in_flight == 0 && summary == self.summary() {
            self.record(Property::LagExact, lag == backlog);
        }
    }
}
