//! Queries about the faults of a scenario.

use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::spec::{BrokerRef, ClusterSpec, FaultKind, FaultSpec};

use crate::recording::FaultStart;
use crate::{Error, Result};

/// The kinds of faults that the harness can apply to a KRaft cluster.
pub(crate) const FAULT_KINDS: &[FaultKind] = {
    use FaultKind::*;
    &[
        Pause,
        Crash,
        DiskLoss,
        Shutdown,
        ControllerFailover,
        Partition,
        LinkStall,
        LinkDelay,
        MetadataDelay,
        SlowNetwork,
        BrokerReplacement,
        Election,
        Reassignment,
        CancelReassignment,
        PreferredElection,
        UncleanElection,
        MinIsrChange,
        MirrorRestart,
        MirrorCrash,
    ]
};

/// Says how to replace a kind that the harness cannot apply.
pub(crate) fn advice(kind: FaultKind) -> &'static str {
    use FaultKind::*;
    match kind {
        PowerLoss => "use crash or disk-loss",
        RollingRestart => "use a shutdown for each broker",
        SessionExpiry => "use a partition from the controller",
        Hold | LagTimeout | LinkLoss | SlowDisk => "use link-stall, link-delay or metadata-delay",
        _ => "remove it",
    }
}

/// Returns whether the proxies apply this fault.
pub(crate) fn is_network_fault(kind: FaultKind) -> bool {
    use FaultKind::*;
    matches!(kind, LinkDelay | LinkStall | Partition | MetadataDelay)
}

/// Returns whether an operator applies this fault, with a request to the controller.
pub(crate) fn is_admin_action(kind: FaultKind) -> bool {
    use FaultKind::*;
    matches!(
        kind,
        Election
            | Reassignment
            | CancelReassignment
            | PreferredElection
            | UncleanElection
            | MinIsrChange
    )
}

/// Returns the start time of each repetition of a fault.
pub(crate) fn start_times(fault: &FaultSpec, spec: &ClusterSpec) -> impl Iterator<Item = SimTime> {
    let end = spec.end_of_load();
    let all = std::iter::successors(Some(fault.at), |at| fault.every.map(|every| *at + every));
    all.take_while(move |at| *at < fault.until.unwrap_or(end).min(end))
}

/// Returns one fault for each of the `starts`. It happens once, at that time.
pub(crate) fn at_fixed_times(
    faults: &[FaultSpec],
    starts: &[FaultStart],
) -> Result<Vec<FaultSpec>> {
    let fix = |(index, start): (usize, &FaultStart)| {
        let fault = faults.iter().find(|fault| fault.name == start.name);
        let unknown = || Error::Invalid(format!("the scenario has no fault {}", start.name));
        let fault = fault.ok_or_else(unknown)?;
        Ok(FaultSpec {
            name: format!("{}-{index}", fault.name),
            broker: start.subject.map(BrokerRef::Id).or(fault.broker),
            at: SimTime::from_millis(start.at_ms),
            spread: SimDuration::ZERO,
            every: None,
            until: None,
            after: None,
            ..fault.clone()
        })
    };
    starts.iter().enumerate().map(fix).collect()
}
