//! The guarantees of `isrlab check share-lag`, for one partition of a share group.
//!
//! Three parties take part (KIP-932). The *leader* hands records to the members. Its *start offset* passes the
//! *finished* records, which will not be delivered again. It *writes* its progress to the share coordinator. The
//! group coordinator reads the *summary* of that progress, and computes the lag from it and the log's end offset.

use std::ops::Range;

use super::Judge;
use super::deliveries::Deliveries;
use super::excuse::Excuse;
use super::reports::{Reports, Round};
use super::share_excuses::Excuses;
use super::unprocessed::Unprocessed;
use crate::engine::SimTime;
use crate::event::reader::{Handback, SharePartitionEvent, ShareSample, ShareView};
use crate::event::{Cause, Evaluation, LagParts, LagSample, LagSum};
use crate::monitor::tracker::{readable_by_share_group, share_backlog};
use crate::spec::ShareGroupSpec;
use crate::suspects::{Clue, suspected_cause};
use crate::view::View;
use isrlab_protocol::Offset;
use isrlab_protocol::controller::PartitionIndex;
use isrlab_protocol::formula::{Formula, LagInputs};
use isrlab_protocol::properties::Property::*;
use isrlab_protocol::properties::lag::{LagReport, ReaderProgress};
use isrlab_protocol::share::{
    MemberId, OffsetRange, RecordState, ShareOffset, SharePartition, ShareSettings, ShareState,
    StateBatch, StateSummary,
};

/// The leader's offsets just before it handles the response to a write.
#[derive(Clone, Copy, Debug, Default)]
struct BeforeWrite {
    start: Offset,
    /// The end of the finished records that follow `start`. The start offset may advance up to here.
    finished_end: Offset,
}

/// The checker's state of one partition of a share group.
#[derive(Clone, Debug)]
pub(super) struct ShareRecord {
    pub partition: PartitionIndex,
    settings: ShareSettings,
    excuses: Excuses,
    unprocessed: Unprocessed,
    deliveries: Deliveries,
    writes_in_flight: u32,
    /// The true number of completed offsets at the latest read of the summary.
    completed_at_read: Offset,
    /// The times that the number of completed offsets fell, for example because a new leader lacked a write.
    setbacks: u64,
    before_write: BeforeWrite,
    /// The suspected cause of a wrong lag. A run with its fix confirms it.
    suspect: Cause,
    /// The group coordinator's last response.
    response: Option<ShareOffset>,
    /// One for each formula.
    pub(super) reports: Vec<Reports>,
}

/// Returns the number of records below `end` that may still be delivered. Deleted records do not count.
fn backlog_below(state: ShareView<'_>, end: Offset) -> Offset {
    state.leader.backlog_in(state.log_start..end)
}

/// The progress of a share partition, as if the leader had the response to each stored write. In the
/// model, one step stores a write and delivers its response.
struct Stored<'a>(ShareView<'a>);

impl ReaderProgress for Stored<'_> {
    fn records(&self, offsets: Range<Offset>) -> i64 {
        let Stored(state) = self;
        state
            .leader
            .records(offsets.start.max(state.log_start)..offsets.end)
    }

    fn finished(&self) -> impl Iterator<Item = Range<Offset>> {
        let Stored(state) = self;
        state.leader.finished_after_write(state.stored_write)
    }
}

/// Returns the first offset from the start offset on that the leader does not track, or whose state fails `matches`.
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

/// Checks that the leader waits for no deleted record. That is tested only after a deletion.
fn check_skips_deleted(state: ShareView<'_>, judge: &mut Judge<'_>) {
    if state.leader.waits_for_deleted_record() {
        judge.record(
            SkipsDeleted,
            Evaluation::Violated(suspected_cause(Clue::DeletedRecordsInFlight)),
        );
    } else if state.log_start > 0 {
        judge.record(SkipsDeleted, Evaluation::Held);
    }
}

impl ShareRecord {
    pub(super) fn new(
        group: &ShareGroupSpec,
        settings: ShareSettings,
        partition: PartitionIndex,
        formulas: &[Formula],
    ) -> Self {
        ShareRecord {
            partition,
            settings,
            excuses: Excuses::new(),
            unprocessed: Unprocessed::new(group),
            deliveries: Deliveries::default(),
            writes_in_flight: 0,
            completed_at_read: 0,
            setbacks: 0,
            before_write: Default::default(),
            suspect: Cause::Unknown,
            response: None,
            reports: formulas.iter().cloned().map(Reports::new).collect(),
        }
    }

    /// Handles a step of the group, and checks the guarantees that it affects.
    /// `committed` is the highest high watermark of any leader.
    pub(super) fn on_event(
        &mut self,
        event: SharePartitionEvent,
        state: ShareView<'_>,
        committed: Offset,
        judge: &mut Judge<'_>,
    ) {
        let leader = state.leader;
        self.excuses.on_event(&event, state, committed);
        self.unprocessed.on_event(state);

        match event {
            SharePartitionEvent::Moved | SharePartitionEvent::Altered(_) => {}
            SharePartitionEvent::FailedOver { old_start } => {
                // The old leader may have passed archived records before their write was stored.
                let excuse = Some(Excuse::FailOver.clause());
                let start = leader.start_offset().max(state.log_start);
                if start < old_start {
                    let holds = false;
                    judge.check(StartOffsetNeverBack, holds, excuse);
                }
            }
            SharePartitionEvent::Processed(offsets) => {
                self.unprocessed.on_processed(offsets, state)
            }
            SharePartitionEvent::Truncated(offset) => self.unprocessed.on_truncated(offset, state),

            SharePartitionEvent::WriteSent { .. } => self.writes_in_flight += 1,
            SharePartitionEvent::WriteReturned => {
                self.writes_in_flight -= 1;
                self.before_write = BeforeWrite {
                    start: leader.start_offset(),
                    finished_end: end_of(leader, RecordState::is_terminal),
                };
            }
            SharePartitionEvent::WriteCompleted => self.check_advance(leader, judge),

            SharePartitionEvent::SummaryRead => {
                self.check_records(leader, judge);
                check_skips_deleted(state, judge);
                self.on_summary_read(state);
            }
            SharePartitionEvent::Described {
                summary, response, ..
            } => {
                self.check_lags(summary, state, judge);
                self.response = Some(response);
            }
        }
    }

    /// Notes the group's true progress, and counts a setback if it has fallen since the previous read.
    fn on_summary_read(&mut self, state: ShareView<'_>) {
        let end = state.high_watermark;
        let completed = end - backlog_below(state, end);
        if completed < self.completed_at_read {
            self.setbacks += 1;
        }
        self.completed_at_read = completed;
    }

    /// Restarts the delivery counts from the `saved` state, which the leader has just loaded.
    pub(super) fn on_load(&mut self, leader: &SharePartition, saved: &ShareState) {
        self.deliveries = Deliveries::loaded(leader.start_offset(), saved.batches());
    }

    /// Checks `within-delivery-limit`.
    pub(super) fn on_delivery(
        &mut self,
        leader: &SharePartition,
        member: MemberId,
        records: OffsetRange,
        judge: &mut Judge<'_>,
    ) {
        self.deliveries.advance(leader.start_offset());
        let count = self.deliveries.add(records, 1, Some(member));
        let holds = count <= self.settings.delivery_count_limit;
        judge.record(WithinDeliveryLimit, holds.into());
    }

    /// Checks `only-holder-acknowledges` and `archived-for-a-reason`.
    pub(super) fn on_handback(
        &mut self,
        leader: &SharePartition,
        handback: Handback<'_>,
        changed: &[StateBatch],
        judge: &mut Judge<'_>,
    ) {
        self.deliveries.advance(leader.start_offset());
        if let Some(holds) = self.deliveries.only_holder_acts(handback, changed) {
            judge.record(OnlyHolderAcknowledges, holds.into());
        }

        self.deliveries.take_back(handback, changed);
        let limit = self.settings.delivery_count_limit;
        if let Some(holds) = self.deliveries.may_archive(changed, limit) {
            judge.record(ArchivedForAReason, holds.into());
        }
    }

    /// Returns the true backlog, and the lag by the formula with this index. `actor` is the group's name.
    pub(super) fn sample<'a>(
        &self,
        view: &View<'_>,
        actor: &'a str,
        sample: ShareSample<'a>,
        (index, formula): (usize, &'a Formula),
        at: SimTime,
    ) -> (LagSample<'a>, LagSum) {
        let ShareSample {
            view: state,
            reported,
        } = sample;
        let leader = state.leader;
        let reports = &self.reports[index];
        let lag = LagSample {
            partition: Some(self.partition),
            is_total: false,
            actor,
            formula,
            reported: reports.lag,
            inputs: reports.inputs,
            rises: reports.rises,
            drained: reports.drained,
            backlog: share_backlog(view, self.partition, state),
            processed: state.acknowledged,
            end_age_ms: reported.map(|times| (at - times.end_at).into()),
            progress_age_ms: reported.map(|times| (at - times.summary_at).into()),
            parts: LagParts::Share {
                leader,
                persisted: state.persisted,
                high_watermark: view.committed(self.partition).end,
                finished: state.finished,
                described: self.response,
                unprocessed: self
                    .unprocessed
                    .count(state, readable_by_share_group(view, self.partition, state)),
                has_deleted: self.unprocessed.has_deleted,
            },
        };
        // A report can be renewed without a new sample, so only the total gets its times.
        (lag, LagSum::of(&lag, None, None))
    }

    /// Returns an excuse if the leader has a known bug that skips records or moves the start offset back.
    fn version_excuse(&self) -> Option<Excuse> {
        let defects = self.settings.defects;
        (defects.loses_acquired_at_failover || defects.start_offset_moves_back)
            .then_some(Excuse::KnownBug)
    }

    /// Checks that a completed write has moved the start offset neither back nor past an unfinished record.
    fn check_advance(&mut self, leader: &SharePartition, judge: &mut Judge<'_>) {
        let BeforeWrite {
            start,
            finished_end,
        } = self.before_write;
        let new_start = leader.start_offset();
        if new_start != start {
            let defects = self.settings.defects;
            // If all records in flight were deleted, it moves back only until the next fetch.
            let is_harmless = defects.keeps_deleted_records && leader.end_offset() < start;
            let excuse =
                (defects.start_offset_moves_back || is_harmless).then_some(Excuse::KnownBug);

            // A new leader searches for offsets without a persisted state. A fall back to exactly the position of that
            // search points to `DeletedInFlight`.
            let falls_to_gap_search =
                new_start < start && leader.bookkeeping().gap_search == Some(new_start);
            if falls_to_gap_search && excuse.is_none() {
                self.suspect = suspected_cause(Clue::DeletedRecordsInFlight);
                judge.record(StartOffsetNeverBack, Evaluation::Violated(self.suspect));
            } else {
                judge.check(
                    StartOffsetNeverBack,
                    new_start > start,
                    excuse.map(Excuse::clause),
                );
            }

            judge.check(
                NoRecordLost,
                new_start <= finished_end,
                self.version_excuse().map(Excuse::clause),
            );
        }
    }

    /// Checks that the leader tracks every record in flight, and that the acquired ones have locks.
    fn check_records(&self, leader: &SharePartition, judge: &mut Judge<'_>) {
        let end = leader.end_offset();
        if leader.start_offset() < end {
            let tracked_end = end_of(leader, |_| true);
            let excuse = self.version_excuse().map(Excuse::clause);
            judge.check(NoRecordLost, tracked_end >= end, excuse);
        }

        let mut acquired = leader
            .runs()
            .filter(|(_, record)| record.state == RecordState::Acquired)
            .peekable();
        if acquired.peek().is_some() {
            let holds = acquired.all(|(_, record)| record.lock.is_some());
            let excuse = self
                .settings
                .defects
                .keeps_expired_locks
                .then_some(Excuse::KnownBug);
            judge.check(AcquiredUntilExpiry, holds, excuse.map(Excuse::clause));
        }
    }

    /// Computes the lag from `summary` by each formula, and counts and checks it.
    fn check_lags(&mut self, summary: StateSummary, state: ShareView<'_>, judge: &mut Judge<'_>) {
        let end = state.high_watermark;
        let version_excuse = self.version_excuse();
        let inputs = LagInputs {
            log_start_offset: Some(state.log_start),
            ..LagInputs::of_share(&summary, end)
        };
        let backlog = backlog_below(state, end);
        let setbacks = self.setbacks + self.excuses.rewinds();
        // The lag must be exact only if the summary has all of the leader's writes.
        let is_current = self.writes_in_flight == 0 && summary == state.persisted;
        let is_drained = is_current && backlog == 0 && end > state.first_offset;

        let mut round = Round::new(judge, backlog);
        round.suspect = self.suspect;
        for reports in &mut self.reports {
            reports.inputs = inputs;
            reports.lag = match &reports.formula {
                Formula::Share(built_in) => built_in.evaluate(inputs),
                Formula::Own(own) => own.evaluate(inputs),
                Formula::Mirror(_) => None,
            };
            let Some(lag) = reports.lag else {
                // A group that has a start offset should also have a lag.
                if is_drained && inputs.start_offset.is_some() && self.settings.rules.reports_lag()
                {
                    reports.count_zero(is_drained);
                    // This suspect explains only the missing lag, so it applies to this one check.
                    round.suspect = suspected_cause(Clue::ShareLagMissing);
                    let excuse = version_excuse.or(self.excuses.of(ReachesZero));
                    let holds = false;
                    reports.check(ReachesZero, holds, excuse, &mut round);
                    round.suspect = self.suspect;
                }
                continue;
            };

            let rise = reports.count_rise(LagReport { lag, end }, setbacks);
            reports.count_zero(is_drained);
            if !reports.promises_all() {
                continue;
            }

            if let Some(rise) = rise {
                reports.check_rise(
                    rise,
                    version_excuse.or(self.excuses.of(Monotone)),
                    &mut round,
                );
            }
            let mut check = |property, holds| {
                reports.check(
                    property,
                    holds,
                    version_excuse.or(self.excuses.of(property)),
                    &mut round,
                );
            };
            check(NeverNegative, lag >= 0);
            check(
                NeverUnderstated,
                !Stored(state).is_understated(LagReport { lag, end }),
            );
            if is_drained {
                check(ReachesZero, lag == 0);
            }
            if is_current {
                check(Exact, lag == backlog);
            }
        }
    }
}
