//! The guarantees of `isrlab check mirror-lag`, for one partition of a mirror.
//!
//! A mirror's task copies records from a *source* to a *target*. A formula estimates its lag from the source's end
//! offset and the *LRO*, the last replicated offset. A *meter* holds those inputs for one built-in formula.
//!
//! The true backlog and its *setbacks* are in the tracker's [`MirrorProgress`].

use super::Judge;
use super::excuse::Excuse;
use super::mirror_excuses::Excuses;
use super::reports::{Reports, Round};
use crate::engine::SimTime;
use crate::event::reader::{ByFormula, MirrorEvent, MirrorSample, MirrorView};
use crate::event::{LagParts, LagSample, LagSum};
use crate::monitor::tracker::MirrorProgress;
use crate::view::View;
use isrlab_protocol::formula::{Formula, MirrorFormula};
use isrlab_protocol::mirror::OffsetReading;
use isrlab_protocol::properties::Property::*;
use isrlab_protocol::properties::lag::{LagReport, ReaderProgress};
use isrlab_protocol::{Offset, TimeMs};

/// Returns the built-in formula whose meter reads the inputs of `formula`.
/// A user's formula gets the inputs of `corrected-14112`.
fn meter_of(formula: &Formula) -> MirrorFormula {
    match formula {
        Formula::Mirror(built_in) => *built_in,
        _ => MirrorFormula::Corrected14112,
    }
}

/// Stands for the time of an end offset that is renewed without a new sample. [`renew`] replaces it.
const RENEWED: SimTime = SimTime::MAX;

/// Returns the value for the kind of reading that renews a formula's end offset in a quiet partition, if any does.
fn by_renewal<T>(formula: &Formula, poll: T, check: T) -> Option<T> {
    match meter_of(formula) {
        MirrorFormula::Proposed14112 | MirrorFormula::Corrected14112 => Some(poll),
        MirrorFormula::Flushed => Some(check),
        MirrorFormula::LastPolled | MirrorFormula::EndOffsets => None,
    }
}

/// Completes the `total` of a mirror's partitions with the end offsets that were renewed.
pub(super) fn renew(
    total: &mut LagSum,
    formula: &Formula,
    oldest_poll: Option<SimTime>,
    check: SimTime,
) {
    let renewed_at = by_renewal(formula, oldest_poll, Some(check)).flatten();
    if let Some((oldest, renewed_at)) = total.end_read_at.as_mut().zip(renewed_at) {
        *oldest = as_read(renewed_at.into()).min(*oldest);
    }
}

/// Converts the time of a meter, which has whole milliseconds.
fn as_read(at: TimeMs) -> SimTime {
    SimTime::ZERO + at.to_duration()
}

/// The lags that a mirror has reported for one partition.
#[derive(Clone, Debug)]
pub(super) struct MirrorRecord {
    /// One for each formula.
    pub(super) reports: Vec<Reports>,
    /// A stopped task has no metrics. Only `flushed` is computed outside of it.
    is_stopped: bool,
    excuses: Excuses,
}

impl MirrorRecord {
    pub(super) fn new(progress: &MirrorProgress, formulas: &[Formula]) -> Self {
        MirrorRecord {
            reports: formulas.iter().cloned().map(Reports::new).collect(),
            is_stopped: false,
            excuses: Excuses {
                has_gaps: progress.backlog.has_gaps(),
                ..Excuses::default()
            },
        }
    }

    /// Handles a step of the task. `progress` is from before that step.
    #[inline]
    pub(super) fn on_event(
        &mut self,
        event: &MirrorEvent,
        progress: &MirrorProgress,
        state: MirrorView<'_>,
        judge: &mut Judge<'_>,
    ) {
        match *event {
            MirrorEvent::Started => self.is_stopped = false,
            MirrorEvent::Stopped => {
                self.is_stopped = true;
                for reports in &mut self.reports {
                    if meter_of(&reports.formula) != MirrorFormula::Flushed {
                        reports.lag = None;
                        reports.inputs = Default::default();
                    }
                }
            }

            MirrorEvent::Recreated(_) => {
                // The lags of the old topic cannot be compared with those of the new one.
                for reports in &mut self.reports {
                    reports.previous = None;
                }
            }
            MirrorEvent::Replaced(_) => self.excuses.has_replaced = true,
            MirrorEvent::Skipped { has_sent, .. } => self.excuses.has_skipped |= has_sent,
            MirrorEvent::Acknowledged { is_oldest, .. } => self.excuses.has_reordered |= !is_oldest,

            MirrorEvent::MayCommit => self.check_commit(progress, state, judge),
            MirrorEvent::EndOffsetRead {
                end,
                is_poll,
                was_used,
            } => self.on_end_offset(end, is_poll, was_used, progress, state, judge),
        }
    }

    /// Stores and checks the lags after a [`MirrorEvent::EndOffsetRead`].
    fn on_end_offset(
        &mut self,
        end: Offset,
        is_poll: bool,
        was_used: ByFormula<bool>,
        progress: &MirrorProgress,
        state: MirrorView<'_>,
        judge: &mut Judge<'_>,
    ) {
        let mut round = Round::new(judge, progress.backlog.backlog_in(0..end));
        for index in 0..self.reports.len() {
            let reports = &mut self.reports[index];
            let meter = &state.meters[meter_of(&reports.formula) as usize];
            if self.is_stopped && meter.formula() != MirrorFormula::Flushed {
                continue;
            }

            let is_new = was_used[meter.formula() as usize];
            if is_new {
                reports.inputs = meter.inputs();
                reports.lag = match &reports.formula {
                    Formula::Own(own) => meter.state().lag_by(own),
                    _ => meter.state().reported,
                };
            }

            // `last-polled` ignores an empty poll, so it reports its old lag again.
            if is_new || (is_poll && !meter.formula().is_sampled()) {
                self.check_lag(index, end, progress, state, &mut round);
            }
        }
    }

    /// Checks the offset that a flush would store now.
    fn check_commit(
        &self,
        progress: &MirrorProgress,
        state: MirrorView<'_>,
        judge: &mut Judge<'_>,
    ) {
        if let Some(offset) = state.task.committable() {
            let holds = progress.backlog.may_commit(offset);
            let excuse = self.excuses.of_commit();
            judge.check(CommitsAcknowledged, holds, excuse.map(Excuse::clause));
        }
    }

    /// Counts and checks the lag that the formula with this index has just computed from the end offset `end`.
    fn check_lag(
        &mut self,
        index: usize,
        end: Offset,
        progress: &MirrorProgress,
        state: MirrorView<'_>,
        round: &mut Round<'_, '_>,
    ) {
        let reports = &mut self.reports[index];
        let formula = meter_of(&reports.formula);
        let lag = reports.lag;
        let backlog = round.backlog;
        let has_setback = reports
            .previous
            .is_some_and(|previous| previous.setbacks < progress.setbacks);
        let rise =
            lag.and_then(|lag| reports.count_rise(LagReport { lag, end }, progress.setbacks));

        // The lag should be 0 once the task has copied everything. `flushed` also needs a flush for that.
        let committable = state.task.committable();
        let is_drained = backlog == 0
            && committable.is_some()
            && state.task.position() == end
            && (formula != MirrorFormula::Flushed || state.flushed_offset == committable);
        reports.count_zero(is_drained);

        let excuse = |property| self.excuses.of(property, formula, has_setback);
        if let Some(rise) = rise {
            reports.check_rise(rise, excuse(Monotone), round);
        }

        let promises_all = reports.promises_all();
        let mut check = |property, holds| reports.check(property, holds, excuse(property), round);
        // A poll can end before the log does. `last-polled` ignores the rest.
        let sees_end = formula != MirrorFormula::LastPolled;
        if sees_end && let Some(lag) = lag {
            let is_understated = progress.backlog.is_understated(LagReport { lag, end });
            check(NeverUnderstated, !is_understated);
        }

        if !promises_all {
            return;
        }
        if let Some(lag) = lag {
            check(NeverNegative, lag >= 0);
            check(NeverOverstated, lag <= backlog);
        }
        if is_drained {
            check(ReachesZero, lag == Some(0));
        }
    }

    /// Returns the true backlog, and the lag by the formula with this index. `actor` is the mirror's name.
    pub(super) fn sample<'a>(
        &self,
        progress: &MirrorProgress,
        view: &View<'_>,
        actor: &'a str,
        sample: MirrorSample<'_>,
        (index, formula): (usize, &'a Formula),
        at: SimTime,
    ) -> (LagSample<'a>, LagSum) {
        let mirror = sample.view;
        let reports = &self.reports[index];
        let state = mirror.meters[meter_of(formula) as usize].state();
        let lag = LagSample {
            partition: Some(progress.source),
            is_total: false,
            actor,
            formula,
            reported: reports.lag,
            backlog: progress.backlog(view),
            inputs: reports.inputs,
            processed: progress.acknowledged,
            end_age_ms: state.leo.map(|leo| TimeMs::from(at) - leo.at),
            progress_age_ms: state.lro.map(|lro| TimeMs::from(at) - lro.at),
            rises: reports.rises,
            drained: reports.drained,
            parts: LagParts::Mirror {
                task: sample.task,
                state: sample.state,
            },
        };

        let time_of = |reading: Option<OffsetReading>| reading.map(|reading| as_read(reading.at));
        let end_read_at = match by_renewal(
            formula,
            sample.is_renewed_by_polls,
            sample.is_renewed_by_checks,
        ) {
            Some(true) => Some(RENEWED),
            _ => time_of(state.leo),
        };
        (lag, LagSum::of(&lag, end_read_at, time_of(state.lro)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::event::Evaluation;
    use crate::monitor::fixture::{Fixture, PARTITION};
    use crate::spec::Gaps;
    use isrlab_protocol::mirror::{LagMeter, SourceTask};

    #[test]
    fn a_task_may_commit_only_copied_records_unless_the_source_was_replaced() {
        let fixture = Fixture::new();
        // The offsets 0 to 4 need no copy.
        let progress = MirrorProgress::new(PARTITION, Gaps(None), 5);
        let meters = MirrorFormula::ALL.map(|formula| LagMeter::new(formula, None));
        let results = |committable, events: &[MirrorEvent]| {
            let state = MirrorView {
                task: &SourceTask::start(Some(committable), 0),
                meters: &meters,
                flushed_offset: None,
            };
            let mut record = MirrorRecord::new(&progress, &[]);
            fixture.results(SimTime::ZERO, |reported, out| {
                for event in events {
                    record.on_event(event, &progress, state, &mut out.judge(reported, PARTITION));
                }
            })
        };

        let commit = [MirrorEvent::MayCommit];
        assert_eq!(
            results(4, &commit),
            [(CommitsAcknowledged, Evaluation::Held)]
        );
        assert_eq!(results(5, &commit), [(CommitsAcknowledged, false.into())]);
        let excused = Evaluation::NotPromised(Excuse::ReplacedRecords.clause());
        assert_eq!(
            results(5, &[MirrorEvent::Replaced(5), MirrorEvent::MayCommit]),
            [(CommitsAcknowledged, excused)]
        );
    }
}
