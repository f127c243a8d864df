//! The true backlog of a mirror's partition, the guarantees of `isrlab check mirror-lag`, and the
//! conditions in which a rule does not keep them.

use std::ops::Range;

use super::Judge;
use super::backlog::Backlog;
use crate::engine::SimTime;
use crate::event::reader::{ByRule, MirrorEvent, MirrorSample, MirrorView};
use crate::event::{LagParts, LagSample, QuietRises};
use crate::properties::Property::*;
use crate::properties::lag::{LagReport, MirrorProgress};
use crate::protocol::controller::PartitionIndex;
use crate::protocol::mirror::MirrorFormula;
use crate::protocol::{Offset, TimeMs};
use crate::spec::MirrorSpec;
use crate::view::View;

/// The events so far after which a lag can be wrong.
#[derive(Clone, Copy, Debug, Default)]
struct Conditions {
    /// The source was recreated or truncated, so its offsets now hold other records.
    has_replaced: bool,
    /// A callback has overtaken that of an earlier record.
    has_reordered: bool,
    /// The consumer has skipped deleted records.
    has_skipped: bool,
}

impl Conditions {
    fn replaced(self) -> Option<&'static str> {
        self.has_replaced
            .then_some("not promised for a mirror after replaced records")
    }

    /// Returns why the LRO of a rule may not be the last of the copied records.
    fn wrong_lro(self, rule: MirrorFormula) -> Option<&'static str> {
        let is_reordered = self.has_reordered && rule != MirrorFormula::Flushed;
        self.replaced()
            .or(is_reordered.then_some("not promised for a mirror after reordered callbacks"))
    }
}

/// The reports of one lag rule so far.
#[derive(Clone, Copy, Debug, Default)]
struct Reports {
    /// `None` until the rule reads an end offset, and again after the task restarts or the source
    /// topic is recreated.
    inputs: Option<Inputs>,
    rises: QuietRises,
    /// The task has started, and cleared the rule's state, since the rule last reported a lag.
    has_restarted: bool,
}

#[derive(Clone, Copy, Debug)]
struct Inputs {
    /// The source's true end offset when the rule read one.
    log_end: Offset,
    /// The highest lag that the age of its inputs explained at that time.
    explained: i64,
}

/// The monitor's state of one partition of a mirror.
#[derive(Clone, Debug)]
pub(crate) struct MirrorRecord {
    pub source: PartitionIndex,
    /// The offset of the simulated log that is offset 0 of the source.
    base: Offset,
    backlog: Backlog,
    /// The number of records that the target has acknowledged, with repeated ones.
    acknowledged: u64,
    /// The last offset that the callbacks of the current batch have acknowledged in order.
    passed: Option<Offset>,
    reports: ByRule<Reports>,
    conditions: Conditions,
}

impl MirrorRecord {
    /// The mirror starts at the offset `first`, and never copies the records before it.
    pub(super) fn new(spec: &MirrorSpec, source: PartitionIndex, first: Offset) -> Self {
        let mut backlog = Backlog::new(spec);
        if first > 0 {
            backlog.remove(0..first);
        }
        MirrorRecord {
            source,
            base: 0,
            backlog,
            acknowledged: 0,
            passed: None,
            reports: Default::default(),
            conditions: Conditions::default(),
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
            MirrorEvent::Started => {
                for (reports, rule) in self.reports.iter_mut().zip(MirrorFormula::ALL) {
                    reports.inputs = None;
                    reports.has_restarted = rule != MirrorFormula::Flushed;
                }
            }
            MirrorEvent::Stopped => self
                .backlog
                .restore_from(state.flushed_offset.map_or(0, |it| it + 1)),
            MirrorEvent::Recreated(base) => {
                self.base = base;
                for reports in &mut self.reports {
                    reports.inputs = None;
                    reports.rises.last = None;
                }
            }
            MirrorEvent::Replaced(offset) => {
                self.backlog.restore_from(offset);
                self.conditions.has_replaced = true;
            }
            MirrorEvent::Skipped { offsets, has_sent } => {
                self.backlog.remove(offsets);
                self.conditions.has_skipped |= has_sent;
            }
            MirrorEvent::Acknowledged {
                offset,
                is_oldest,
                is_replaced,
            } => {
                self.acknowledged += 1;
                self.conditions.has_reordered |= !is_oldest;
                if !is_replaced {
                    self.backlog.remove(offset..offset + 1);
                    self.passed = is_oldest.then_some(offset).or(self.passed);
                }
            }
            MirrorEvent::MayCommit => self.check_commit(state, judge),
            MirrorEvent::EndOffsetRead {
                end,
                is_poll,
                was_used,
            } => {
                for (index, rule) in MirrorFormula::ALL.into_iter().enumerate() {
                    // `last-polled` ignores an empty poll. Its inputs are renewed anyway, so that its old
                    // lag counts as wrong and not merely as stale.
                    let is_due = is_poll
                        && rule == MirrorFormula::LastPolled
                        && self.reports[index].inputs.is_some();
                    if was_used[index] || is_due {
                        self.check_lag(index, end, state, judge);
                    }
                }
            }
        }
    }

    /// Checks the offset that a flush would store now.
    fn check_commit(&mut self, state: MirrorView<'_>, judge: &mut Judge<'_>) {
        if let Some(offset) = state.task.committable() {
            let holds = self.backlog.may_commit(offset);
            judge.check(CommitsAcknowledged, holds, self.conditions.replaced());
        }
        // A new log can grow past the task's position unnoticed. The task will never copy those
        // records, so the history checker counts them as skipped.
        if let Some(offset) = self.passed.take().filter(|_| self.conditions.has_replaced) {
            self.backlog.remove(0..offset + 1);
        }
    }

    /// Stores and checks the lag that the rule with this index has just computed from the end offset `end`.
    fn check_lag(
        &mut self,
        index: usize,
        end: Offset,
        state: MirrorView<'_>,
        judge: &mut Judge<'_>,
    ) {
        let (rule, lag) = (
            MirrorFormula::ALL[index],
            state.meters[index].state().reported,
        );
        let flushed = state
            .flushed_offset
            .filter(|_| rule == MirrorFormula::Flushed);
        let explained = self.backlog.explained_lag(end, flushed);
        let reports = &mut self.reports[index];
        reports.inputs = Some(Inputs {
            log_end: end,
            explained,
        });
        let rise = lag.and_then(|lag| reports.rises.add(LagReport { lag, end }));
        let has_restarted = reports.has_restarted;
        reports.has_restarted &= lag.is_none();

        let wrong_lro = self.conditions.wrong_lro(rule);
        // Unlike in the model, a poll can end before the log does. `last-polled` ignores the rest.
        let sees_end = rule != MirrorFormula::LastPolled;
        if let Some(rise) = rise {
            let excuse = wrong_lro
                .or(has_restarted.then_some("not promised for a mirror across a restart"))
                .or((!sees_end).then_some("not promised by the rule last-polled"));
            judge.check(LagMonotone, rise == 0, excuse);
        }
        if let Some(lag) = lag.filter(|_| sees_end) {
            let holds = !self.backlog.is_understated(LagReport { lag, end });
            judge.check(LagNeverUnderstated, holds, wrong_lro);
        }
        // Each other rule breaks one of the remaining guarantees without any fault.
        if rule != MirrorFormula::Corrected14112 {
            return;
        }
        let too_high = wrong_lro
            .or(self
                .backlog
                .has_gaps()
                .then_some("not promised with offset gaps"))
            .or(self
                .conditions
                .has_skipped
                .then_some("not promised after a deletion"));
        if let Some(lag) = lag {
            judge.check(LagNeverNegative, lag >= 0, None);
            let holds = lag <= explained;
            judge.check(LagNeverOverstated, holds, too_high);
        }
        let has_copied = state.task.committable().is_some() && state.task.position() == end;
        if has_copied && self.backlog.backlog_in(0..end) == 0 {
            judge.check(LagReachesZero, lag == Some(0), too_high);
        }
    }

    /// Returns the lag by the rule with this index in [`MirrorFormula::ALL`].
    pub(crate) fn sample<'a>(
        &self,
        view: &View<'_>,
        actor: &'a str,
        (mirror, task): MirrorSample<'_>,
        index: usize,
        at: SimTime,
    ) -> LagSample<'a> {
        let (reports, Range { start, end }) = (&self.reports[index], self.log(view));
        let (rule, state) = (MirrorFormula::ALL[index], mirror.meters[index].state());
        // `last-polled` stores the offset of the last record, which is one below the end.
        let end_at_read = (state.leo.filter(|_| reports.inputs.is_some()))
            .map(|leo| leo.offset + Offset::from(rule == MirrorFormula::LastPolled));
        LagSample {
            partition: Some(self.source),
            is_total: false,
            actor,
            rule: rule.name(),
            reported: state.reported,
            truth: self.backlog.backlog_in(start..end),
            truth_since_read: reports.inputs.map(|Inputs { log_end, explained }| {
                let now = self.backlog.backlog_in(start..log_end);
                let then = explained.min(self.backlog.records(start..log_end));
                (now.min(then), now.max(then))
            }),
            processed: self.acknowledged,
            end_age_ms: state.leo.map(|leo| TimeMs::from(at) - leo.at),
            progress_age_ms: state.lro.map(|lro| TimeMs::from(at) - lro.at),
            rises: reports.rises,
            parts: LagParts::Mirror {
                leo: state.leo.map(|leo| leo.offset),
                lro: state.lro.map(|lro| lro.offset),
                truth_at_read: end_at_read.map(|end| self.backlog.backlog_in(start..end)),
                task,
            },
        }
    }
}
