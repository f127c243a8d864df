//! Evaluates the properties of [`PartitionView`] at each sampling time, for expectations with `at`.
//!
//! The history checker judges a whole run. This file instead stores which properties a partition violated at a given
//! time. [`StintId`](isrlab_protocol::StintId) defines a stint.

use crate::engine::SimTime;
use isrlab_protocol::properties::Property;
use isrlab_protocol::properties::partition::{PartitionView, RecordId};

/// The properties that a partition violated at each sampling time.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PropertyHistory {
    /// The last committed record of each stint.
    committed: Vec<RecordId>,
    /// Each time at which the set of violated properties changed, and the new set.
    changes: Vec<(SimTime, Vec<&'static str>)>,
}

impl PropertyHistory {
    /// The names of the properties, followed by `nothing` for "none is violated".
    pub const NAMES: [&str; 4] = [
        Property::ReadConsistent.name(),
        Property::CandidatesComplete.name(),
        Property::NoDivergence.name(),
        "nothing",
    ];

    /// Returns the names of the properties that were violated at the last sampling time up to `at`.
    pub fn violated_at(&self, at: SimTime) -> &[&'static str] {
        self.changes
            .iter()
            .rfind(|(changed_at, _)| *changed_at <= at)
            .map_or(&[], |(_, violated)| violated)
    }

    /// Remembers the last record of each stint that consumers can read now, or could read earlier.
    fn update_committed(&mut self, view: &PartitionView<'_>) {
        for (log, end) in view.readable() {
            for run in view.history.runs(log, end) {
                let last_offset = run.end - 1;
                let known = self
                    .committed
                    .iter_mut()
                    .find(|(stint, _)| *stint == run.stint);
                match known {
                    Some((_, offset)) => *offset = last_offset.max(*offset),
                    None => self.committed.push((run.stint, last_offset)),
                }
            }
        }
    }

    /// Evaluates every property at a sampling time.
    pub(crate) fn record(&mut self, at: SimTime, view: &PartitionView<'_>) {
        self.update_committed(view);

        let mut violated = Vec::new();
        if self.committed.iter().any(|&record| view.is_lost(record)) {
            violated.push(Property::ReadConsistent.name());
        }
        let candidate_lacks = |&record: &RecordId| view.incomplete_candidate(record).is_some();
        if self.committed.iter().any(candidate_lacks) {
            violated.push(Property::CandidatesComplete.name());
        }
        if view.logs_diverge() {
            violated.push(Property::NoDivergence.name());
        }

        if violated != self.violated_at(at) {
            self.changes.push((at, violated));
        }
    }
}
