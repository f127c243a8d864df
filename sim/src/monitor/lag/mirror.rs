//! The true backlog of a mirror's partition, and the guarantees of `isrlab check mirror-lag`.
//!
//! A mirror's task copies records from a *source* to a *target*. A formula estimates its lag from the source's end
//! offset and the *LRO*, the last replicated offset. A *meter* holds those inputs for one built-in formula.
//!
//! A *flush* stores the offset after which a restarted task resumes. The task then copies the later records again.
//! That is a *setback*: the backlog rises without new records.

use std::ops::Range;

use super::Judge;
use super::backlog::Backlog;
use super::excuse::Excuse;
use super::mirror_excuses::Excuses;
use super::reports::{Reports, Round};
use crate::engine::SimTime;
use crate::event::reader::{ByFormula, MirrorEvent, MirrorSample, MirrorView};
use crate::event::{LagParts, LagSample};
use crate::spec::{Gaps, MirrorSpec};
use crate::view::View;
use isrlab_protocol::controller::PartitionIndex;
use isrlab_protocol::formula::{Formula, MirrorFormula};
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

/// The monitor's state of one partition of a mirror.
#[derive(Clone, Debug)]
pub(crate) struct MirrorRecord {
    pub source: PartitionIndex,
    /// The offset of the simulated log that is offset 0 of the source.
    base: Offset,
    backlog: Backlog,
    /// The times that copied records returned to the backlog.
    setbacks: u64,
    /// The number of records that the target has acknowledged, with repeated ones.
    acknowledged: u64,
    /// The last offset that the callbacks of the current batch have acknowledged in order.
    last_in_order: Option<Offset>,
    /// One for each formula.
    pub(super) reports: Vec<Reports>,
    /// A stopped task has no metrics. Only `flushed` is computed outside of it.
    is_stopped: bool,
    excuses: Excuses,
}

impl MirrorRecord {
    /// The mirror starts at the offset `first`, and never copies the records before it.
    pub(super) fn new(
        spec: &MirrorSpec,
        source: PartitionIndex,
        first: Offset,
        formulas: &[Formula],
    ) -> Self {
        let mut backlog = Backlog::new(Gaps(spec.gap_every));
        if first > 0 {
            backlog.remove(0..first);
        }
        let excuses = Excuses {
            has_gaps: backlog.has_gaps(),
            ..Excuses::default()
        };

        MirrorRecord {
            source,
            base: 0,
            backlog,
            setbacks: 0,
            acknowledged: 0,
            last_in_order: None,
            reports: formulas.iter().cloned().map(Reports::new).collect(),
            is_stopped: false,
            excuses,
        }
    }

    /// Returns the source offsets of the committed records.
    fn log(&self, view: &View<'_>) -> Range<Offset> {
        let log = view.committed(self.source);
        (log.start - self.base).max(0)..(log.end - self.base).max(0)
    }

    /// Returns the number of committed records that the task has to copy, or to copy again.
    pub(super) fn backlog(&self, view: &View<'_>) -> i64 {
        self.backlog.backlog_in(self.log(view))
    }

    #[inline]
    pub(super) fn on_event(
        &mut self,
        event: MirrorEvent,
        state: MirrorView<'_>,
        judge: &mut Judge<'_>,
    ) {
        match event {
            MirrorEvent::Started => self.is_stopped = false,
            MirrorEvent::Stopped => {
                self.is_stopped = true;
                self.restore_from(state.flushed_offset.map_or(0, |flushed| flushed + 1));
                for reports in &mut self.reports {
                    if meter_of(&reports.formula) != MirrorFormula::Flushed {
                        reports.lag = None;
                        reports.inputs = Default::default();
                    }
                }
            }

            MirrorEvent::Recreated(base) => {
                // The lags of the old topic cannot be compared with those of the new one.
                self.base = base;
                for reports in &mut self.reports {
                    reports.previous = None;
                }
            }
            MirrorEvent::Replaced(offset) => {
                self.restore_from(offset);
                self.excuses.has_replaced = true;
            }

            MirrorEvent::Skipped { offsets, has_sent } => {
                self.backlog.remove(offsets);
                self.excuses.has_skipped |= has_sent;
            }
            MirrorEvent::Acknowledged {
                offset,
                is_oldest,
                is_replaced,
            } => {
                self.acknowledged += 1;
                self.excuses.has_reordered |= !is_oldest;
                if !is_replaced {
                    self.backlog.remove(offset..offset + 1);
                    if is_oldest {
                        self.last_in_order = Some(offset);
                    }
                }
            }

            MirrorEvent::MayCommit => self.check_commit(state, judge),
            MirrorEvent::EndOffsetRead {
                end,
                is_poll,
                was_used,
            } => self.on_end_offset(end, is_poll, was_used, state, judge),
        }
    }

    /// Puts the records from `offset` on back into the backlog. That is a setback if any was already copied.
    fn restore_from(&mut self, offset: Offset) {
        if self.backlog.finished().any(|copied| copied.end > offset) {
            self.setbacks += 1;
        }
        self.backlog.restore_from(offset);
    }

    /// Stores and checks the lags after a [`MirrorEvent::EndOffsetRead`].
    fn on_end_offset(
        &mut self,
        end: Offset,
        is_poll: bool,
        was_used: ByFormula<bool>,
        state: MirrorView<'_>,
        judge: &mut Judge<'_>,
    ) {
        let mut round = Round::new(judge, self.backlog.backlog_in(0..end));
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
                self.check_lag(index, end, state, &mut round);
            }
        }
    }

    /// Checks the offset that a flush would store now.
    fn check_commit(&mut self, state: MirrorView<'_>, judge: &mut Judge<'_>) {
        if let Some(offset) = state.task.committable() {
            let holds = self.backlog.may_commit(offset);
            let excuse = self.excuses.of_commit();
            judge.check(CommitsAcknowledged, holds, excuse.map(Excuse::clause));
        }

        // A new log can grow past the task's position unnoticed. The task will never copy those
        // records, so the history checker counts them as skipped.
        let last_in_order = self.last_in_order.take();
        if self.excuses.has_replaced
            && let Some(offset) = last_in_order
        {
            self.backlog.remove(0..offset + 1);
        }
    }

    /// Counts and checks the lag that the formula with this index has just computed from the end offset `end`.
    fn check_lag(
        &mut self,
        index: usize,
        end: Offset,
        state: MirrorView<'_>,
        round: &mut Round<'_, '_>,
    ) {
        let reports = &mut self.reports[index];
        let formula = meter_of(&reports.formula);
        let lag = reports.lag;
        let backlog = round.backlog;
        let has_setback = reports
            .previous
            .is_some_and(|previous| previous.setbacks < self.setbacks);
        let rise = lag.and_then(|lag| reports.count_rise(LagReport { lag, end }, self.setbacks));

        // The lag should be 0 once the task has copied everything. `flushed` also needs a flush for that.
        let committable = state.task.committable();
        let is_drained = backlog == 0
            && committable.is_some()
            && state.task.position() == end
            && (formula != MirrorFormula::Flushed || state.flushed_offset == committable);
        if is_drained {
            reports.count_drained();
        }

        let excuse = |property| self.excuses.of(property, formula, has_setback);
        if let Some(rise) = rise {
            reports.check_rise(rise, excuse(Monotone), round);
        }

        let promises_all = reports.promises_all();
        let mut check = |property, holds| reports.check(property, holds, excuse(property), round);
        // A poll can end before the log does. `last-polled` ignores the rest.
        let sees_end = formula != MirrorFormula::LastPolled;
        if sees_end && let Some(lag) = lag {
            let is_understated = self.backlog.is_understated(LagReport { lag, end });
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
    pub(crate) fn sample<'a>(
        &self,
        view: &View<'_>,
        actor: &'a str,
        sample: MirrorSample<'_>,
        (index, formula): (usize, &'a Formula),
        at: SimTime,
    ) -> LagSample<'a> {
        let mirror = sample.view;
        let reports = &self.reports[index];
        let state = mirror.meters[meter_of(formula) as usize].state();
        LagSample {
            partition: Some(self.source),
            is_total: false,
            actor,
            formula,
            reported: reports.lag,
            backlog: self.backlog(view),
            inputs: reports.inputs,
            processed: self.acknowledged,
            end_age_ms: state.leo.map(|leo| TimeMs::from(at) - leo.at),
            progress_age_ms: state.lro.map(|lro| TimeMs::from(at) - lro.at),
            rises: reports.rises,
            drained: reports.drained,
            parts: LagParts::Mirror {
                task: sample.task,
                state: sample.state,
            },
        }
    }
}
