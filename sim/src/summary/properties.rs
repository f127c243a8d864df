//! Evaluates the properties of [`PartitionView`] at each sampling time, for expectations with `at`.

use crate::engine::SimTime;
use crate::properties::Property;
use crate::properties::partition::{PartitionView, RecordId};

/// The properties that a partition violated at each sampling time.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PropertyHistory {
    /// The last committed record of each term.
    committed: Vec<RecordId>,
    /// Each time at which the set of violated properties changed, and the new set.
    changes: Vec<(SimTime, Vec<&'static str>)>,
}

impl PropertyHistory {
    /// The names of the properties, followed by `nothing` for "none is violated".
    pub const NAMES: [&str; 4] = [
        Property::ReadIsKept.name(),
        Property::CandidatesComplete.name(),
        Property::LogsAgree.name(),
        "nothing",
    ];

    /// Returns the names of the properties that were violated at the last sampling time up to `at`.
    pub fn violated_at(&self, at: SimTime) -> &[&'static str] {
        self.changes
            .iter()
            .rfind(|change| change.0 <= at)
            .map_or(&[], |change| &change.1)
    }

    /// Evaluates every property at a sampling time.
    pub(crate) fn record(&mut self, at: SimTime, view: &PartitionView<'_>) {
        for run in view
            .readable()
            .flat_map(|(log, end)| view.history.runs(log, end))
        {
            match self
                .committed
                .iter_mut()
                .find(|(term, _)| *term == run.term)
            {
                Some((_, last)) => *last = (run.end - 1).max(*last),
                None => self.committed.push((run.term, run.end - 1)),
            }
        }
        let are_violated = [
            self.committed.iter().any(|&it| view.is_lost(it)),
            self.committed
                .iter()
                .any(|&it| view.incomplete_candidate(it).is_some()),
            view.logs_diverge(),
        ];
        let names = Self::NAMES.into_iter().zip(are_violated);
        let violated = Vec::from_iter(names.filter_map(|(name, is)| is.then_some(name)));
        if violated != self.violated_at(at) {
            self.changes.push((at, violated));
        }
    }
}
