//! Why the load of a run ended before its result was known.
//!
//! The *load* is the time in which applications send records. Afterwards the run *settles*: it goes on without new
//! records. If the cluster still changes then, a longer load might have given another result, so the run was
//! *cut short*.

use crate::engine::SimTime;
use crate::event::PartitionIndex;

/// Something that changed while a run settled, or that never ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CutShort {
    /// The partition got another leader, or none, at this time.
    LeaderChanged(PartitionIndex, SimTime),
    /// A replica left the ISR at this time.
    IsrShrank(PartitionIndex, SimTime),
    /// The first occurrence of the fault with this name ends at this time, after the load.
    Fault(String, SimTime),
    /// The operation with this name had steps left.
    Operation(String),
    /// The partition was still being reassigned.
    Reassignment(PartitionIndex),
    /// An outage of the partition never ended.
    Outage(PartitionIndex),
    /// Records were still waiting, although they were not late yet.
    Records,
    /// The partition ended without a leader, although it has committed records or a broker was about to lead it.
    NoLeader(PartitionIndex),
    /// This reader, such as `consumer c`, never caught up.
    Backlog(String),
    /// This reader was still falling behind when the load ended.
    GrowingBacklog(String),
    /// A running replica was still falling behind when the load ended.
    GrowingLag(LaggingReplica),
    /// The metric with this name met a limit only because it was read at the end of the load.
    Rising(&'static str),
    /// The controller did not hear from the broker with this `broker.id`, and did not end its session.
    SilentBroker(i32),
    /// The broker with this `broker.id` was still shutting down.
    Shutdown(i32),
    /// The voters of the controller quorum had no majority.
    NoMajority,
}

/// The replica that is furthest behind, on a broker whose replicas fall further behind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LaggingReplica {
    /// The partition of the replica.
    pub partition: PartitionIndex,
    /// The `broker.id` of its broker.
    pub broker: i32,
}

impl CutShort {
    /// Returns the affected partition; `None` if the reason is not about one.
    pub fn partition(&self) -> Option<PartitionIndex> {
        match *self {
            CutShort::LeaderChanged(partition, _)
            | CutShort::IsrShrank(partition, _)
            | CutShort::Reassignment(partition)
            | CutShort::Outage(partition)
            | CutShort::NoLeader(partition)
            | CutShort::GrowingLag(LaggingReplica { partition, .. }) => Some(partition),
            CutShort::Records
            | CutShort::Fault(..)
            | CutShort::NoMajority
            | CutShort::Operation(_)
            | CutShort::Backlog(_)
            | CutShort::GrowingBacklog(_)
            | CutShort::Rising(_)
            | CutShort::SilentBroker(_)
            | CutShort::Shutdown(_) => None,
        }
    }

    /// Returns the time of a change or of a fault's end; `None` for something that never ended.
    pub fn at(&self) -> Option<SimTime> {
        match *self {
            CutShort::LeaderChanged(_, at)
            | CutShort::IsrShrank(_, at)
            | CutShort::Fault(_, at) => Some(at),
            _ => None,
        }
    }
}
