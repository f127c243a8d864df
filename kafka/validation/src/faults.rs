//! Queries about the faults of a scenario.

use isrlab_sim::cluster::spec::{ClusterSpec, FaultKind, FaultSpec};
use isrlab_sim::engine::SimTime;

/// Returns whether the proxies apply this fault. Other faults are signals to a process.
pub fn is_network_fault(fault: &FaultKind) -> bool {
    matches!(
        fault,
        FaultKind::LinkDelay { .. } | FaultKind::LinkStall { .. } | FaultKind::Partition { .. }
    )
}

/// Returns the start time of each repetition of a fault.
pub fn start_times(fault: &FaultSpec, spec: &ClusterSpec) -> impl Iterator<Item = SimTime> {
    let end = SimTime::ZERO + spec.duration;
    let all = std::iter::successors(Some(fault.at), |at| fault.every.map(|every| *at + every));
    all.take_while(move |at| *at < fault.until.unwrap_or(end).min(end))
}
