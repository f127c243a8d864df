//! The lag that each rule reports for a mirror, beside the true lag.

use super::{Mirror, MirrorClients, Phase, SourceLog};
use crate::cluster::observer::{Event, LagParts, LagSample, TaskState};
use crate::engine::SimTime;
use crate::protocol::mirror::{LagMeter, LagRule, Reading};
use crate::protocol::{Offset, TimeMs};

/// One lag rule, and the inputs from which it computed its latest lag.
#[derive(Clone, Copy, Debug)]
pub(super) struct Meter {
    pub lag: LagMeter,
    /// `None` until the rule reads an end offset, and again after the task restarts or the source
    /// topic is recreated.
    pub inputs: Option<Inputs>,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Inputs {
    /// The source's true end offset when the rule read one.
    log_end: Offset,
    /// The rule's last replicated offset (LRO) at that time, as a source offset.
    lro: Option<Offset>,
}

pub(super) fn reading(offset: Offset, at: SimTime) -> Reading {
    Reading {
        offset,
        at: at.into(),
    }
}

impl Mirror {
    /// Calls `update` to pass `log_end` to each rule. If it returns `true`, stores the rule's new inputs and
    /// checks its lag.
    fn read(&mut self, log_end: Reading, update: impl Fn(&mut Meter) -> bool) {
        for index in 0..self.meters.len() {
            let meter = &mut self.meters[index];
            let before = *meter.lag.state();
            if update(meter) {
                let (lag, log_end) = (meter.lag, log_end.offset);
                let lro = lag.state().lro.map(|lro| lro.offset);
                meter.inputs = Some(Inputs { log_end, lro });
                self.check_lag(lag, before, log_end);
            }
        }
    }

    /// Passes the offsets from the task's position up to `end` to the task, and the poll to every
    /// rule. `log_end` is the end offset in the response.
    pub(super) fn take_poll(&mut self, end: Offset, log_end: Reading) {
        let offsets = self.task.position()..end;
        // A gap is an offset that holds no record.
        let records = offsets.filter(|&offset| !self.backlog.is_gap(offset));
        let ends = records.clone().next().zip(records.clone().next_back());
        self.task.polled(records, end);
        self.read(log_end, |meter| {
            // `last-polled` ignores an empty poll. Its inputs are renewed anyway, so that its old
            // lag counts as wrong and not merely as stale.
            let is_due = meter.inputs.is_some() && meter.lag.rule() == LagRule::LastPolled;
            meter.lag.polled(log_end, ends) || is_due
        });
    }

    /// Runs the producer's callback for the record at a source offset.
    pub(super) fn acknowledge(&mut self, offset: Offset, now: SimTime) {
        self.has_gone_back |= self.task.in_flight_records().next() != Some((offset, false));
        self.task.acknowledged(offset);
        for meter in &mut self.meters {
            meter.lag.replicated(offset, now.into());
        }
    }

    /// Passes a requested end offset to the rules that `reaches` selects.
    pub(super) fn on_sampled(
        &mut self,
        log_end: Reading,
        now: SimTime,
        reaches: fn(LagRule) -> bool,
    ) {
        self.read(log_end, |meter| {
            reaches(meter.lag.rule()) && meter.lag.sampled(log_end, now.into())
        });
    }

    /// Emits one sample for each rule.
    pub(super) fn report(&mut self, source: SourceLog, clients: &mut MirrorClients<'_>) {
        // Subtracting `base` gives a source offset, which restarts at 0 when the topic is
        // recreated.
        let (at, start, end) = (clients.now(), source.start - self.base, self.end_of(source));
        self.add_to_target(clients.cx.environment.monitor.committed[self.spec.producer as usize]);
        // The rule `Flushed` is the source's end offset minus the offset that Connect flushed.
        if source.is_reachable {
            self.on_sampled(reading(end, at), at, |rule| rule == LagRule::Flushed);
        }
        let truth = self.backlog.missing(start, end);
        let task = match self.phase {
            Phase::Polling | Phase::Blocked | Phase::Stopping => TaskState::Running,
            Phase::Stopped => TaskState::Stopped,
            Phase::Failed(error) => TaskState::Failed(error),
        };
        let summary = &mut clients.cx.environment.monitor.stats.lag;
        // The time for one poll: the interval between polls, plus a round trip to the source.
        let cycle = self.spec.poll_interval + self.spec.source_latency * 2;
        for meter in &self.meters {
            let (rule, state) = (meter.lag.rule(), meter.lag.state());
            // `last-polled` stores the offset of the last record, which is one below the end.
            let end_at_read = state
                .leo
                .filter(|_| meter.inputs.is_some())
                .map(|leo| leo.offset + Offset::from(rule == LagRule::LastPolled));
            let sample = LagSample {
                partition: self.source.index(),
                actor: &self.spec.name,
                rule: rule.name(),
                reported: state.reported,
                truth,
                // The lowest and highest lag that a correct rule could report from inputs this old.
                truth_since_read: meter.inputs.map(|Inputs { log_end, lro }| {
                    let now = self.backlog.missing(start, log_end);
                    let first = lro.map_or(0, |lro| lro + 1).max(start);
                    (now, self.backlog.records(first, log_end).max(now))
                }),
                processed: self.backlog.copied,
                end_age_ms: state.leo.map(|leo| TimeMs::from(at) - leo.at),
                progress_age_ms: state.lro.map(|lro| TimeMs::from(at) - lro.at),
                parts: LagParts::Mirror {
                    leo: state.leo.map(|leo| leo.offset),
                    lro: state.lro.map(|lro| lro.offset),
                    truth_at_read: end_at_read.map(|end| self.backlog.missing(start, end)),
                    task,
                },
            };
            summary.record(at, &sample, cycle);
            clients.cx.observer.emit(at, Event::Lag(&sample));
        }
    }
}
