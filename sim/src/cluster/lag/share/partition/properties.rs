//! The guarantees of `isrlab check share-lag`, and the conditions in which Kafka does not keep them.

use super::Partition;
use crate::cluster::lag::evaluation;
use crate::engine::SimTime;
use crate::properties::Property::{self, *};
use crate::properties::lag::LagReport;
use crate::protocol::Offset;
use crate::protocol::share::{RecordState, StateSummary};

/// The facts about a run that decide which guarantees are promised.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Premises {
    /// The highest high watermark and log start offset that the group has seen.
    pub end_max: Offset,
    pub log_start_max: Offset,
    /// The highest offset that an administrator has set, and the time of the last such reset.
    pub reset_max: Offset,
    pub reset_at: Option<SimTime>,
    /// When the summary behind the last known lag was read.
    summary_at: SimTime,
    pub writes_in_flight: u32,
}

const BY_VERSION: &str = "not promised for a share group by this version";

impl Partition {
    fn judge(&mut self, property: Property, holds: bool, excuse: Option<&'static str>) {
        self.results.push((property, evaluation(holds, excuse)));
    }

    /// Returns an excuse if the leader has a known bug that skips records or moves the start offset back.
    fn offset_defect(&self) -> Option<&'static str> {
        let defects = self.spec.settings.defects;
        (defects.loses_acquired_at_failover || defects.start_offset_moves_back)
            .then_some(BY_VERSION)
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
        if new_start != start {
            let excuse = self
                .spec
                .settings
                .defects
                .start_offset_moves_back
                .then_some(BY_VERSION);
            self.judge(StartOffsetNeverBack, new_start > start, excuse);
            self.judge(
                NoRecordSkipped,
                new_start <= finished_end,
                self.offset_defect(),
            );
        }
    }

    /// Checks that the leader tracks every record in flight, and that the acquired ones have locks.
    pub(super) fn check_records(&mut self) {
        let end = self.leader.end_offset();
        if self.leader.start_offset() < end {
            self.judge(
                NoRecordSkipped,
                self.end_of(|_| true) >= end,
                self.offset_defect(),
            );
        }
        let acquired = self
            .leader
            .runs()
            .filter(|(_, it)| it.state == RecordState::Acquired);
        if let Some(holds) = acquired.map(|(_, it)| it.lock.is_some()).min() {
            let excuse = self
                .spec
                .settings
                .defects
                .keeps_expired_locks
                .then_some(BY_VERSION);
            self.judge(AcquiredUntilExpiry, holds, excuse);
        }
    }

    /// Counts and checks a lag that the group coordinator has computed from `summary`, which it read at `read_at`.
    pub(super) fn check_lag(&mut self, report: LagReport, summary: StateSummary, read_at: SimTime) {
        let (LagReport { lag, end }, premises) = (report, self.premises);
        // A new leader can have a lower high watermark, and scenarios can set offsets above it.
        let is_end_behind = end
            < premises
                .end_max
                .max(premises.log_start_max)
                .max(premises.reset_max);
        let behind = is_end_behind.then_some("not promised while the high watermark is behind");
        let wrong_offsets = self.offset_defect().or(behind);
        self.judge(LagNeverNegative, lag >= 0, wrong_offsets);

        let has_failed = self.counts.writes_failed > 0;
        let wrong_state =
            wrong_offsets.or(has_failed.then_some("not promised after a failed write"));
        let excuse_since = |time| {
            let was_reset = premises.reset_at >= Some(time);
            wrong_state.or(was_reset.then_some("not promised across an offset reset"))
        };
        // The share coordinator stores a write before the leader gets the response.
        let pending = self.leader.runs().filter(|(_, it)| it.pending.is_some());
        let pending: Offset = pending.map(|(run, _)| run.len()).sum();
        let backlog = self.true_lag(end);
        self.judge(
            LagNeverUnderstated,
            lag >= backlog - pending,
            excuse_since(read_at),
        );
        if let Some(rise) = self.rises.add(report) {
            self.judge(LagMonotone, rise == 0, excuse_since(premises.summary_at));
        }
        self.premises.summary_at = read_at;
        if premises.writes_in_flight == 0 && summary == self.summary() {
            let deleted = (premises.log_start_max > 0).then_some("not promised after a deletion");
            self.judge(LagExact, lag == backlog, wrong_state.or(deleted));
        }
    }
}
