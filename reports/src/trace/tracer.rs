//! The observer that turns the simulator's callbacks into lines and passes them to an exporter.

use std::cell::OnceCell;
use std::io;

use isrlab_sim::cluster::{
    BrokerChange, InvariantResult, InvariantViolation, IsrChange, LagSample, LeaderChange,
    Observer, TimestampCheck, TraceEvent,
};
use isrlab_sim::engine::SimTime;
use isrlab_sim::history::Violation;

use super::describe::TraceFormatter;
use super::export::Exporter;
use super::line::Line;
use super::names::Names;
use super::state::State;
use super::{TraceRequest, TraceSummary};

pub struct Tracer<'a> {
    pub request: &'a TraceRequest,
    pub names: &'a Names<'a>,
    pub state: State,
    pub exporter: Box<dyn Exporter + 'a>,
    /// The first write error. It stops the run.
    pub error: &'a OnceCell<io::Error>,
    /// Number of the current simulator event.
    pub event: u64,
    pub summary: &'a mut TraceSummary,
}

impl Tracer<'_> {
    /// Writes a violation that began in the window. It comes last, because it depends on the whole history.
    pub fn violation(&mut self, violation: &Violation) {
        if self.request.window.contains(violation.at) {
            self.emit(self.request.window.until, |f| Some(f.violation(violation)));
        }
    }

    /// Like [`Tracer::violation`], for the first violation of an invariant.
    pub fn invariant_violation(&mut self, result: &InvariantResult, first: &InvariantViolation) {
        if self.request.window.contains(first.at) {
            self.emit(self.request.window.until, |f| {
                Some(f.invariant_violation(result, first))
            });
        }
    }

    /// Completes the output, unless it is empty or has failed.
    pub fn finish(mut self) {
        if self.summary.lines > 0
            && self.error.get().is_none()
            && let Err(error) = self.exporter.end(self.summary)
        {
            let _ = self.error.set(error);
        }
    }

    /// Builds and writes a line if it passes the window, the filter and the limit.
    fn emit(&mut self, at: SimTime, build: impl FnOnce(TraceFormatter<'_>) -> Option<Line<'_>>) {
        let TraceRequest {
            window,
            filter,
            limit,
            format,
            ..
        } = self.request;
        if !window.contains(at) || self.error.get().is_some() {
            return;
        }
        let formatter = TraceFormatter {
            names: self.names,
            state: &self.state,
            at,
            event: self.event,
        };
        let Some(line) = build(formatter).filter(|line| filter.matches(line)) else {
            return;
        };
        if self.summary.lines == limit.unwrap_or(format.default_limit()) {
            self.summary.omitted_lines += 1;
            return;
        }
        self.summary.lines += 1;
        self.summary.last_line_at = at;
        let begin_result = if self.summary.lines == 1 {
            self.exporter.begin()
        } else {
            Ok(())
        };
        if let Err(error) = begin_result.and_then(|()| self.exporter.line(&line)) {
            let _ = self.error.set(error);
        }
    }
}

impl Observer for Tracer<'_> {
    fn event_started(&mut self, at: SimTime, number: u64) {
        self.event = number;
        self.summary.events += u64::from(self.request.window.contains(at));
    }

    fn wants_trace(&self) -> bool {
        true
    }

    fn traced(&mut self, at: SimTime, event: &TraceEvent<'_>) {
        self.state.before_line(at, event);
        self.emit(at, |f| Some(f.trace_event(event)));
        self.emit(at, |f| f.caught_up(event));
        self.state.after_line(event);
    }

    fn isr_changed(&mut self, change: &IsrChange) {
        self.emit(change.at, |f| Some(f.isr_change(change)));
    }

    fn leader_changed(&mut self, change: &LeaderChange) {
        self.emit(change.at, |f| Some(f.leader_change(change)));
        if let Some(leader) = change.to {
            self.state.leaders[change.partition] = leader;
        }
    }

    fn broker_changed(&mut self, change: &BrokerChange) {
        self.emit(change.at, |f| Some(f.broker_change(change)));
    }

    fn lag_sampled(&mut self, sample: &LagSample<'_>) {
        self.emit(sample.at, |f| Some(f.lag(sample)));
    }

    fn timestamps_checked(&mut self, check: &TimestampCheck<'_>) {
        self.emit(check.at, |f| f.rejected_timestamps(check));
    }
}
