//! Finds the event on which `--around` centres the window: the anchor.
//!
//! The window is the interval of virtual time that a trace shows.

use std::cell::RefCell;
use std::sync::atomic::{AtomicBool, Ordering};

use isrlab_sim::cluster::{IsrChange, IsrChangeKind, Observer, TraceEvent};
use isrlab_sim::engine::SimTime;

use super::names::Names;
use super::{Simulate, TraceError, TraceRequest};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AnchorKind {
    IsrShrink,
    IsrExpand,
    Election,
    /// The start of a fault.
    Fault,
    Violation,
}

impl AnchorKind {
    pub const ALL: [Self; 5] = [
        Self::IsrShrink,
        Self::IsrExpand,
        Self::Election,
        Self::Fault,
        Self::Violation,
    ];

    /// Returns the value of `--around`.
    pub fn name(self) -> &'static str {
        match self {
            Self::IsrShrink => "isr-shrink",
            Self::IsrExpand => "isr-expand",
            Self::Election => "election",
            Self::Fault => "fault",
            Self::Violation => "violation",
        }
    }
}

/// Selects the `nth` event of a kind, counted from 1.
#[derive(Clone, Copy, Debug)]
pub struct AnchorQuery {
    pub kind: AnchorKind,
    pub nth: u64,
}

impl AnchorQuery {
    /// Runs the simulation until the event happens, and returns its time.
    ///
    /// Only events that match the request's partitions and brokers count. Faults ignore the partitions, and
    /// violations ignore the brokers.
    ///
    /// # Errors
    ///
    /// Fails if the run has fewer than `nth` such events, or if `stop` is set first.
    pub fn find(
        self,
        request: &TraceRequest,
        simulate: Simulate,
        stop: &AtomicBool,
    ) -> Result<SimTime, TraceError> {
        let TraceRequest {
            spec, filter, seed, ..
        } = request;
        let (names, matches) = (Names::of(spec), RefCell::new(Vec::new()));
        let mut search = Search {
            kind: self.kind,
            request,
            names: &names,
            matches: &matches,
        };
        let mut keep_going =
            |_| (matches.borrow().len() as u64) < self.nth && !stop.load(Ordering::Relaxed);
        let run = simulate(spec, *seed, None, &mut search, &mut keep_going);
        let mut matches = matches.into_inner();
        if let (Ok(Some(summary)), AnchorKind::Violation) = (&run, self.kind) {
            let violations = summary
                .history
                .violations
                .iter()
                .map(|v| (v.at, v.partition));
            let invariants = summary.invariants.iter().flat_map(|it| &it.violation);
            let all = violations.chain(invariants.map(|v| (v.at, v.partition)));
            matches.extend(
                all.filter(|v| filter.matches_partitions(&[v.1]))
                    .map(|v| v.0),
            );
            matches.sort();
        }
        if let Some(&at) = matches.get(self.nth as usize - 1) {
            return Ok(at);
        }
        let partitions = filter
            .partitions
            .iter()
            .map(|&partition| names.partitions[partition].clone());
        let scope: Vec<String> = partitions
            .chain(filter.brokers.iter().map(|id| format!("broker {id}")))
            .collect();
        let scope = if scope.is_empty() {
            String::new()
        } else {
            format!(" of {}", scope.join(", "))
        };
        let (kind, nth, profile) = (self.kind.name(), self.nth, spec.profile.name);
        Err(match (run, matches.len()) {
            (Ok(None), _) => TraceError::Interrupted { kind, nth },
            (_, 0) => TraceError::NoAnchor {
                kind,
                scope,
                profile,
                seed: *seed,
                duration: spec.duration,
            },
            (_, count) => TraceError::TooFewAnchors {
                kind,
                scope,
                nth,
                count,
            },
        })
    }
}

/// Collects the times of matching events.
struct Search<'a> {
    kind: AnchorKind,
    request: &'a TraceRequest,
    names: &'a Names<'a>,
    matches: &'a RefCell<Vec<SimTime>>,
}

impl Search<'_> {
    fn record(&self, at: SimTime, kind: AnchorKind, partition: Option<usize>, brokers: &[i32]) {
        let filter = &self.request.filter;
        if kind == self.kind
            && partition.is_none_or(|partition| filter.matches_partitions(&[partition]))
            && filter.matches_brokers(brokers)
        {
            self.matches.borrow_mut().push(at);
        }
    }
}

impl Observer for Search<'_> {
    fn isr_changed(&mut self, change: &IsrChange) {
        let kind = match change.kind {
            IsrChangeKind::Shrink => AnchorKind::IsrShrink,
            IsrChangeKind::Expand => AnchorKind::IsrExpand,
        };
        let brokers: Vec<i32> = change
            .replicas
            .iter()
            .map(|replica| replica.broker)
            .collect();
        self.record(change.at, kind, Some(change.partition), &brokers);
    }

    fn fault(&mut self, at: SimTime, fault: usize, started: bool) {
        if started {
            self.record(
                at,
                AnchorKind::Fault,
                None,
                self.names.fault_broker(fault).as_slice(),
            );
        }
    }

    fn wants_trace(&self) -> bool {
        self.kind == AnchorKind::Election
    }

    fn traced(&mut self, at: SimTime, event: &TraceEvent<'_>) {
        if let TraceEvent::Elected {
            partition, leader, ..
        } = *event
        {
            self.record(at, AnchorKind::Election, Some(partition), &[leader]);
        }
    }
}
