//! The progress of operations. An *operation* is a fault with several steps, such as a rolling restart.

use crate::engine::{SimDuration, SimTime};
use isrlab_protocol::named_enum;

named_enum! {
    /// What one step of an operation handles.
    pub enum StepUnit: "unit" {
        /// A step restarts a broker.
        Broker = "broker",
        /// A step moves a partition.
        Partition = "partition",
    }
}

/// How far an [operation](crate::spec::FaultEffect::is_operation) got.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OperationSummary {
    /// The name of the operation's fault in the scenario.
    pub name: String,
    /// What one step handles.
    pub unit: StepUnit,
    /// The number of brokers to restart, or of partitions to move.
    pub steps: usize,
    /// The number of completed steps; at most `steps`. A cancelled move does not count.
    pub steps_completed: usize,
    /// The partitions that a reassignment left out, because they had a replica on the added broker.
    pub skipped: usize,
    pub(crate) started: SimTime,
    /// When the last step completed; `None` if some step did not.
    pub finished: Option<SimTime>,
}

impl OperationSummary {
    /// Returns how long the operation took; `None` if it did not finish.
    pub fn duration(&self) -> Option<SimDuration> {
        Some(self.finished? - self.started)
    }
}
