//! The progress of operations.

use crate::engine::{SimDuration, SimTime};

/// How far an [`Operation`](crate::cluster::spec::Operation) got.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OperationSummary {
    /// The name of its fault.
    pub name: String,
    /// What one step handles: `broker` or `partition`.
    pub unit: &'static str,
    pub steps: usize,
    pub steps_completed: usize,
    /// The partitions that a reassignment left out, because they had a replica on the added broker.
    pub skipped: usize,
    pub(crate) started: SimTime,
    /// When the last step completed; `None` if some step did not.
    pub finished: Option<SimTime>,
}

impl OperationSummary {
    /// Returns how long it took; `None` if it did not finish.
    pub fn duration(&self) -> Option<SimDuration> {
        Some(self.finished? - self.started)
    }
}
