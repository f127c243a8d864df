//! Queries about the faults of a scenario: whether the harness can apply one, by which means, and when.
//!
//! The *proxies* (`proxy.rs`) delay messages, and the *switch* (`cards.rs`) drops packets. `driver.rs` sends signals
//! and admin requests. All need faults that happen once at a known time, which [`at_fixed_times`] provides.

use isrlab_scenarios::file::FaultKind;
use isrlab_sim::engine::SimTime;
use isrlab_sim::spec::{
    BrokerFault, ClusterSpec, FaultEffect, FaultSchedule, FaultSpec, Impairment,
};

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
        Hold | LagTimeout | LinkJitter | LinkLoss | SlowDisk => {
            "use link-stall, link-delay or metadata-delay"
        }
        _ => "remove it",
    }
}

/// Returns whether the switch between the network namespaces applies this fault.
pub(crate) fn drops_packets(fault: &FaultSpec) -> bool {
    matches!(
        fault.effect,
        FaultEffect::Links {
            how: Impairment::Drop,
            ..
        }
    )
}

/// Returns whether the proxies or the switch apply this fault.
pub(crate) fn is_network_fault(fault: &FaultSpec) -> bool {
    matches!(
        fault.effect,
        FaultEffect::Links { .. } | FaultEffect::Brokers(_, BrokerFault::MetadataDelay(_))
    )
}

/// Returns the time from the start of a fault to its end. The fault must happen once.
pub(crate) fn period(fault: &FaultSpec) -> std::ops::Range<SimTime> {
    fault.schedule.at..fault.schedule.at + fault.effect.active_time()
}

/// Returns the start time of each repetition of a fault.
pub(crate) fn start_times(fault: &FaultSpec, spec: &ClusterSpec) -> impl Iterator<Item = SimTime> {
    let end = spec.end_of_load();
    let all = std::iter::successors(Some(fault.schedule.at), |at| {
        fault.schedule.every.map(|every| *at + every)
    });
    all.take_while(move |at| *at < fault.schedule.until.unwrap_or(end).min(end))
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

        // A role becomes the broker that had it in the simulation.
        let mut effect = fault.effect.clone();
        match (&mut effect, start.subject) {
            (FaultEffect::Brokers(target, _) | FaultEffect::Restarts(target, _), Some(id)) => {
                *target = id.into()
            }
            (FaultEffect::Links { links, .. }, Some(id)) => links.resolve(&[id]),
            _ => {}
        }

        Ok(FaultSpec {
            name: format!("{}-{index}", fault.name),
            schedule: FaultSchedule::once(SimTime::from_millis(start.at_ms)),
            effect,
        })
    };
    starts.iter().enumerate().map(fix).collect()
}
