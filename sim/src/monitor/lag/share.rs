//! The true backlog of a share group's partition, and the guarantees of `isrlab check share-lag`.

use super::Judge;
use super::excuses::Excuses;
use crate::engine::SimTime;
use crate::event::reader::{SharePartitionEvent, ShareView};
use crate::event::{LagParts, LagSample, QuietRises};
use crate::properties::Property::*;
use crate::properties::lag::LagReport;
use crate::protocol::Offset;
use crate::protocol::controller::PartitionIndex;
use crate::protocol::share::{
    RecordState, ShareOffset, SharePartition, ShareSettings, StateSummary,
};
use crate::summary::SHARE_RULE;
use crate::view::View;

const BY_VERSION: &str = "not promised for a share group by this version";

/// The lag that the group coordinator last reported, and when it read the inputs.
#[derive(Clone, Copy, Debug, Default)]
struct ReportedLag {
    lag: Option<i64>,
    summary_at: Option<SimTime>,
    end_at: Option<SimTime>,
    response: Option<ShareOffset>,
    /// The end offset that was read, and the true lag below it when the summary was read.
    truth: Option<(Offset, Offset)>,
}

/// The monitor's state of one partition of a share group.
#[derive(Clone, Debug)]
pub(crate) struct ShareRecord {
    pub partition: PartitionIndex,
    settings: ShareSettings,
    excuses: Excuses,
    writes_in_flight: u32,
    /// When the group coordinator last read the summary, and the true number of completed offsets then.
    summary_read: (SimTime, Offset),
    /// The start offset before the latest write completed, and the end of the finished records after it.
    before_write: (Offset, Offset),
    reported: ReportedLag,
    rises: QuietRises,
}

/// Returns the number of records below `end` that may still be delivered. Deleted records do not count.
fn backlog_below(state: ShareView<'_>, end: Offset) -> Offset {
    state.leader.undelivered_in(state.log_start..end)
}

/// Returns the first offset from the start offset on that is not in a state that `matches`.
fn end_of(leader: &SharePartition, matches: fn(RecordState) -> bool) -> Offset {
    let mut end = leader.start_offset();
    for (run, record) in leader.runs() {
        if run.first > end {
            break;
        } else if matches(record.state) {
            end = end.max(run.last + 1);
        }
    }
    end
}

impl ShareRecord {
    pub(super) fn new(settings: ShareSettings, partition: PartitionIndex) -> Self {
        ShareRecord {
            partition,
            settings,
            excuses: Excuses::new(),
            writes_in_flight: 0,
            summary_read: Default::default(),
            before_write: Default::default(),
            reported: ReportedLag::default(),
            rises: QuietRises::default(),
        }
    }

    /// Returns the number of committed records that the group has not finished.
    pub(super) fn backlog(&self, view: &View<'_>, state: ShareView<'_>) -> i64 {
        if state.starts_at_end {
            return 0;
        }
        let log = view.committed(self.partition);
        state
            .leader
            .undelivered_in(log.start.max(state.log_start)..log.end)
    }

    /// `committed` is the highest high watermark of any leader.
    pub(super) fn on_event(
        &mut self,
        event: SharePartitionEvent,
        state: ShareView<'_>,
        committed: Offset,
        judge: &mut Judge<'_>,
    ) {
        let (leader, end) = (state.leader, state.high_watermark);
        self.excuses.on_event(&event, state, committed);
        match event {
            SharePartitionEvent::Moved | SharePartitionEvent::Altered(_) => {}
            SharePartitionEvent::WriteSent { .. } => self.writes_in_flight += 1,
            SharePartitionEvent::WriteReturned => {
                self.writes_in_flight -= 1;
                self.before_write = (
                    leader.start_offset(),
                    end_of(leader, RecordState::is_terminal),
                );
            }
            SharePartitionEvent::WriteCompleted => self.check_advance(leader, judge),
            SharePartitionEvent::SummaryRead => {
                self.check_records(leader, judge);
                self.summary_read = (judge.now, end - backlog_below(state, end));
            }
            SharePartitionEvent::Described {
                summary,
                response,
                lag,
            } => {
                if let Some(lag) = lag {
                    self.check_lag(LagReport { lag, end }, summary, state, judge);
                }
                let (summary_at, completed) = self.summary_read;
                self.reported = ReportedLag {
                    lag,
                    summary_at: Some(summary_at),
                    end_at: Some(judge.now),
                    response: Some(response),
                    truth: Some((end, (end - completed).max(0))),
                };
            }
        }
    }

    pub(crate) fn sample<'a>(
        &self,
        view: &View<'_>,
        actor: &'a str,
        state: ShareView<'a>,
        at: SimTime,
    ) -> LagSample<'a> {
        let age = |read: Option<SimTime>| read.map(|read| (at - read).into());
        let leader = state.leader;
        LagSample {
            partition: Some(self.partition),
            is_total: false,
            actor,
            rule: SHARE_RULE,
            reported: self.reported.lag,
            rises: self.rises,
            truth: self.backlog(view, state),
            truth_since_read: self.reported.truth.map(|(end, then)| {
                // The share coordinator stores a write before the leader gets the response. So the lower
                // bound counts records with a pending write as complete.
                let written = end - leader.start_offset() - leader.delivery_complete_count();
                (
                    written.max(0).min(then),
                    backlog_below(state, end).max(then),
                )
            }),
            processed: state.acknowledged,
            end_age_ms: age(self.reported.end_at),
            progress_age_ms: age(self.reported.summary_at),
            parts: LagParts::Share {
                leader,
                persisted: state.persisted,
                high_watermark: view.committed(self.partition).end,
                truncated: state.truncated,
                described: self.reported.response,
                first_offset: state.first_offset,
            },
        }
    }

    /// Returns an excuse if the leader has a known bug that skips records or moves the start offset back.
    fn offset_defect(&self) -> Option<&'static str> {
        let defects = self.settings.defects;
        (defects.loses_acquired_at_failover || defects.start_offset_moves_back)
            .then_some(BY_VERSION)
    }

    /// Checks the leader after a write has completed.
    fn check_advance(&self, leader: &SharePartition, judge: &mut Judge<'_>) {
        let (start, finished_end) = self.before_write;
        let new_start = leader.start_offset();
        if new_start != start {
            let excuse = self
                .settings
                .defects
                .start_offset_moves_back
                .then_some(BY_VERSION);
            judge.check(StartOffsetNeverBack, new_start > start, excuse);
            judge.check(
                NoRecordSkipped,
                new_start <= finished_end,
                self.offset_defect(),
            );
        }
    }

    /// Checks that the leader tracks every record in flight, and that the acquired ones have locks.
    fn check_records(&self, leader: &SharePartition, judge: &mut Judge<'_>) {
        let end = leader.end_offset();
        if leader.start_offset() < end {
            judge.check(
                NoRecordSkipped,
                end_of(leader, |_| true) >= end,
                self.offset_defect(),
            );
        }
        let acquired = leader
            .runs()
            .filter(|(_, it)| it.state == RecordState::Acquired);
        if let Some(holds) = acquired.map(|(_, it)| it.lock.is_some()).min() {
            let excuse = self
                .settings
                .defects
                .keeps_expired_locks
                .then_some(BY_VERSION);
            judge.check(AcquiredUntilExpiry, holds, excuse);
        }
    }

    /// Counts and checks a lag that the group coordinator has computed from `summary`.
    fn check_lag(
        &mut self,
        report: LagReport,
        summary: StateSummary,
        state: ShareView<'_>,
        judge: &mut Judge<'_>,
    ) {
        let (LagReport { lag, end }, leader) = (report, state.leader);
        let defect = self.offset_defect();
        let excuse = |property| defect.or(self.excuses.of(property));
        judge.check(LagNeverNegative, lag >= 0, excuse(LagNeverNegative));
        // The share coordinator stores a write before the leader gets the response.
        let pending = leader.runs().filter(|(_, it)| it.pending.is_some());
        let pending: Offset = pending.map(|(run, _)| run.len()).sum();
        let backlog = backlog_below(state, end);
        judge.check(
            LagNeverUnderstated,
            lag >= backlog - pending,
            excuse(LagNeverUnderstated),
        );
        if let Some(rise) = self.rises.add(report) {
            judge.check(LagMonotone, rise == 0, excuse(LagMonotone));
        }
        if self.writes_in_flight == 0 && summary == state.persisted {
            judge.check(LagExact, lag == backlog, excuse(LagExact));
        }
    }
}
