//! The lag that each rule reports for a mirror, beside the true lag.

use super::MirrorPartition;
use crate::cluster::lag::mirror::{MirrorClients, MirrorTask};
use crate::cluster::observer::{LagParts, LagSample, QuietRises};
use crate::engine::SimTime;
use crate::properties::lag::{LagReport, MirrorProgress};
use crate::protocol::mirror::{LagMeter, LagRule, Reading};
use crate::protocol::{Offset, TimeMs};

/// One lag rule, and the inputs from which it computed its latest lag.
#[derive(Clone, Copy, Debug)]
pub(super) struct Meter {
    pub lag: LagMeter,
    /// `None` until the rule reads an end offset, and again after the task restarts or the source
    /// topic is recreated.
    pub inputs: Option<Inputs>,
    pub rises: QuietRises,
    /// The task has started, and cleared the rule's state, since the rule last reported a lag.
    pub has_restarted: bool,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Inputs {
    /// The source's true end offset when the rule read one.
    log_end: Offset,
    /// The highest lag that the age of its inputs explained at that time.
    explained: i64,
}

pub(super) fn reading(offset: Offset, at: SimTime) -> Reading {
    Reading {
        offset,
        at: at.into(),
    }
}

impl MirrorPartition {
    /// Calls `update` to pass `log_end` to each rule. If it returns `true`, stores the rule's new inputs and
    /// checks its lag.
    fn read(
        &mut self,
        log_end: Offset,
        clients: &mut MirrorClients<'_>,
        update: impl Fn(&mut Meter) -> bool,
    ) {
        for index in 0..self.meters.len() {
            let meter = &mut self.meters[index];
            if update(meter) {
                let flushed = self
                    .flushed_offset
                    .filter(|_| meter.lag.rule() == LagRule::Flushed);
                let explained = self.backlog.explained_lag(log_end, flushed);
                meter.inputs = Some(Inputs { log_end, explained });
                let lag = meter.lag.state().reported;
                let rise = lag.and_then(|lag| meter.rises.add(LagReport { lag, end: log_end }));
                self.check_lag(&self.meters[index], log_end, rise, clients);
                self.meters[index].has_restarted &= lag.is_none();
            }
        }
    }

    /// Passes the offsets from the task's position up to `end` to the task, and the poll to every
    /// rule. `log_end` is the end offset in the response.
    pub(super) fn take_poll(
        &mut self,
        end: Offset,
        log_end: Reading,
        clients: &mut MirrorClients<'_>,
    ) {
        let records = (self.task.position()..end).filter(|&offset| !self.backlog.is_gap(offset));
        let ends = records.clone().next().zip(records.clone().next_back());
        self.task.polled(records, end);
        self.read(log_end.offset, clients, |meter| {
            // `last-polled` ignores an empty poll. Its inputs are renewed anyway, so that its old
            // lag counts as wrong and not merely as stale.
            let is_due = meter.inputs.is_some() && meter.lag.rule() == LagRule::LastPolled;
            meter.lag.polled(log_end, ends) || is_due
        });
    }

    /// Applies `empty_poll_at`. Call it before the state of the rules is read or changed.
    pub(super) fn take_empty_poll(&mut self, clients: &mut MirrorClients<'_>) {
        if let (Some(at), end) = (self.empty_poll_at.take(), self.task.position()) {
            self.take_poll(end, reading(end, at), clients);
        }
    }

    /// Returns the source's end offset; `None` without a reachable leader.
    pub(crate) fn read_end(&self, clients: &MirrorClients<'_>) -> Option<Reading> {
        let (log, is_reachable) = clients.log_of(self.source);
        is_reachable.then(|| reading((log.end - self.base).max(0), clients.now()))
    }

    /// Passes an end offset to the rule that requested it.
    pub(crate) fn on_sampled(
        &mut self,
        end: Reading,
        rule: LagRule,
        clients: &mut MirrorClients<'_>,
    ) {
        let now = clients.now().into();
        self.read(end.offset, clients, |it| {
            it.lag.rule() == rule && it.lag.sampled(end, now)
        });
    }

    /// Reads the true state for [`Self::sample`], and frees the timestamps of copied records.
    pub(crate) fn measure(&mut self, clients: &mut MirrorClients<'_>) {
        let (log, is_reachable) = clients.log_of(self.source);
        self.log = (log.start - self.base).max(0)..(log.end - self.base).max(0);
        self.take_empty_poll(clients);
        if is_reachable {
            let end = reading(self.log.end, clients.now());
            self.on_sampled(end, LagRule::Flushed, clients);
        }
        if let Some(timestamps) = clients.timestamps(self.stream) {
            let in_flight = self.task.in_flight() as u64;
            timestamps.release(self.first_needed(), self.next_record - in_flight);
        }
    }

    /// Returns the lag by the rule with this index in [`LagRule::ALL`].
    pub(crate) fn sample<'a>(
        &self,
        task: &'a MirrorTask,
        rule: usize,
        at: SimTime,
    ) -> LagSample<'a> {
        let (meter, start) = (&self.meters[rule], self.log.start);
        let (rule, state) = (meter.lag.rule(), meter.lag.state());
        // `last-polled` stores the offset of the last record, which is one below the end.
        let end_at_read = (state.leo.filter(|_| meter.inputs.is_some()))
            .map(|leo| leo.offset + Offset::from(rule == LagRule::LastPolled));
        LagSample {
            partition: Some(self.source.index()),
            is_total: false,
            actor: &task.spec.name,
            rule: rule.name(),
            reported: state.reported,
            truth: self.backlog.backlog_in(start..self.log.end),
            truth_since_read: meter.inputs.map(|Inputs { log_end, explained }| {
                let now = self.backlog.backlog_in(start..log_end);
                let then = explained.min(self.backlog.records(start..log_end));
                (now.min(then), now.max(then))
            }),
            processed: self.acknowledged,
            end_age_ms: state.leo.map(|leo| TimeMs::from(at) - leo.at),
            progress_age_ms: state.lro.map(|lro| TimeMs::from(at) - lro.at),
            rises: meter.rises,
            parts: LagParts::Mirror {
                leo: state.leo.map(|leo| leo.offset),
                lro: state.lro.map(|lro| lro.offset),
                truth_at_read: end_at_read.map(|end| self.backlog.backlog_in(start..end)),
                task: (task.number, task.state()),
            },
        }
    }
}
