//! The results of the invariants that users write.
//!
//! An `[[invariant]]` table of a scenario states a *condition* that must hold whenever its *premise* does.
//! With `within`, the condition has that much time to become true.

use crate::engine::SimTime;
use crate::event::PartitionIndex;

/// The result of one [`InvariantSpec`](crate::spec::invariant::InvariantSpec) in one run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct InvariantResult {
    /// The invariant's name in the scenario and in reports.
    pub name: String,
    /// The invariant as the user wrote it, on one line.
    pub text: String,
    /// Whether the premise ever held while the condition could be decided.
    pub is_tested: bool,
    /// Whether the result ever depended on an unknown quantity.
    pub was_unknown: bool,
    /// The start of the oldest `within` period that was open at the end.
    pub open: Option<SimTime>,
    /// Why the run could not have shown a violation, as a clause.
    pub untestable: Option<&'static str>,
    /// The first violation.
    pub violation: Option<InvariantViolation>,
    /// The number of partitions that violated the invariant.
    pub partitions: u64,
}

/// The time and the state in which an invariant failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InvariantViolation {
    /// When the invariant failed. With `within`, this is the end of the allowed time.
    pub at: SimTime,
    /// The cluster-wide partition index.
    pub partition: PartitionIndex,
    /// The `broker.id`; `None` unless the invariant reads a quantity of a follower.
    pub follower: Option<i32>,
    /// The event that made the condition false, such as `after the ISR changed`.
    pub event: String,
    /// The quantities that the invariant reads, and the leader, ISR, offsets and active faults at `at`.
    pub state: String,
}
