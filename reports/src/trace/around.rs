//! The time of something in a run, for those who want to see what is around it.

use super::names::Names;
use crate::run::{RunStop, simulate};
use isrlab_sim::cluster::{ClusterSpec, TraceEvent, IsrChange, IsrChangeKind, Observer};
use isrlab_sim::engine::SimTime;
use isrlab_sim::history::Violation;
use std::cell::Cell;
use std::sync::atomic::{AtomicBool, Ordering};

/// What is looked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Around {
    /// A replica leaves the ISR.
    IsrShrink,
    /// A replica joins the ISR.
    IsrExpand,
    /// A leader is elected.
    Election,
    /// A fault begins.
    Fault,
    /// A property is violated.
    Violation,
}

impl Around {
    /// As in a sentence.
    pub fn words(self) -> &'static str {
        match self {
            Around::IsrShrink => "isr-shrink",
            Around::IsrExpand => "isr-expand",
            Around::Election => "election",
            Around::Fault => "fault",
            Around::Violation => "violation",
        }
    }
}

/// Which one of a kind, and whose.
#[derive(Clone, Debug)]
pub struct Sought {
    /// What.
    pub around: Around,
    /// The how manieth, from 1.
    pub nth: u64,
    /// Only of these partitions, through all topics; none: of any.
    pub partitions: Vec<usize>,
    /// Only where one of these brokers leaves, joins, is elected, or has the fault; none: any. A
    /// property is about a partition, not of a broker.
    pub brokers: Vec<i32>,
}

/// What the search came to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Found {
    /// There it is.
    At(SimTime),
    /// The run has only so many.
    Only(u64),
    /// The search was told to stop.
    Interrupted,
}

impl Sought {
    /// Runs the cluster until it is found. What the simulator refuses is told when the trace itself
    /// runs: here it is as if there were none.
    pub fn find(&self, spec: &ClusterSpec, seed: u64, stop: &AtomicBool) -> Found {
        let names = Names::of(spec);
        let found = Cell::new(None);
        let mut search = Search { sought: self, names: &names, count: 0, found: &found };
        let mut keep_going = |_| found.get().is_none() && !stop.load(Ordering::Relaxed);
        let run = simulate(spec, seed, None, &mut search, &mut keep_going);
        let mut count = search.count;
        if let (RunStop::Finished(summary), Around::Violation) = (&run, self.around) {
            let is_wanted =
                |found: &&Violation| self.partitions.is_empty() || self.partitions.contains(&found.partition);
            let times: Vec<SimTime> =
                summary.history.violations.iter().filter(is_wanted).map(|found| found.at).collect();
            found.set(times.get(self.nth as usize - 1).copied());
            count = times.len() as u64;
        }
        match (found.get(), run) {
            (Some(at), _) => Found::At(at),
            (None, RunStop::Interrupted(_)) => Found::Interrupted,
            (None, _) => Found::Only(count),
        }
    }
}

struct Search<'a> {
    sought: &'a Sought,
    names: &'a Names,
    count: u64,
    found: &'a Cell<Option<SimTime>>,
}

impl Search<'_> {
    fn note(&mut self, at: SimTime, around: Around, partition: Option<usize>, brokers: &[i32]) {
        let wanted = around == self.sought.around
            && (self.sought.partitions.is_empty()
                || partition.is_none_or(|one| self.sought.partitions.contains(&one)))
            && (self.sought.brokers.is_empty()
                || brokers.iter().any(|broker| self.sought.brokers.contains(broker)));
        if wanted {
            self.count += 1;
            if self.count == self.sought.nth {
                self.found.set(Some(at));
            }
        }
    }
}

impl Observer for Search<'_> {
    fn isr_changed(&mut self, change: &IsrChange) {
        let around = match change.kind {
            IsrChangeKind::Shrink => Around::IsrShrink,
            IsrChangeKind::Expand => Around::IsrExpand,
        };
        let brokers: Vec<i32> = change.replicas.iter().map(|replica| replica.broker).collect();
        self.note(change.at, around, Some(change.partition), &brokers);
    }

    fn fault(&mut self, at: SimTime, fault: usize, started: bool) {
        if started {
            let broker = self.names.fault_broker(fault);
            self.note(at, Around::Fault, None, broker.as_slice());
        }
    }

    fn wants_trace(&self) -> bool {
        self.sought.around == Around::Election
    }

    fn traced(&mut self, at: SimTime, happening: &TraceEvent<'_>) {
        if let TraceEvent::Elected { partition, leader, .. } = happening {
            self.note(at, Around::Election, Some(*partition), &[*leader]);
        }
    }
}
