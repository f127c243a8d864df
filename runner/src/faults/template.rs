//! The user's scenario without its faults, and the length of a run with other faults.

use isrlab_protocol::Profile;
use isrlab_scenarios::file::{
    Expect, Fault, FaultKind, Fuzz, NonZeroDuration, Packets, ScenarioFile,
};
use isrlab_scenarios::{DURATION_MAX, Expectation, Scenario};
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::spec::{ADDED_QUIET_TIME_MAX, Arrivals, ClusterSpec};

/// The default of `fuzz.length.max`, the length of the longest fault.
const LENGTH_MAX: SimDuration = SimDuration::from_secs(60);
/// Time before the quiet phase, in which a broker can shut down and register again. Its start comes on top.
const RESTART_TIME: SimDuration = SimDuration::from_secs(7);

/// Returns the expectations of `base` that still apply with other faults, in their order there.
/// Other faults change a built-in scenario, so it keeps none.
pub(crate) fn kept_expectations<'a>(
    base: &'a Scenario,
    profile: &Profile,
) -> impl Iterator<Item = &'a Expectation> {
    base.expectations().iter().filter(move |expectation| {
        !base.is_built_in() && expectation.is_under(profile) && !expectation.needs_own_faults()
    })
}

/// Returns the file of `base` under one profile, without its faults and all that depends on them, and its `[fuzz]` table.
pub(crate) fn without_faults(base: &Scenario, profile: &Profile) -> (ScenarioFile, Fuzz) {
    let mut file = base.file_under(profile);
    let tables = kept_expectations(base, profile).map(|kept| Expect {
        under: Vec::new(),
        ..file.expectations[kept.index()].clone()
    });
    file.expectations = tables.collect();

    let invariants = base.invariants_under(profile);
    file.retain_invariants(|name| {
        invariants
            .iter()
            .any(|invariant| invariant.name == name && !invariant.names_a_fault())
    });

    file.faults.clear();
    // The command applies `allow` itself. Without that key, a saved scenario still fails when it is replayed.
    file.allow.clear();
    file.summary = None;
    file.about = None;
    file.sweep = None;
    file.compare_only(profile);
    let limits = file.fuzz.take().unwrap_or_default();
    (file, limits)
}

/// Returns `fuzz.length.max`.
pub(crate) fn length_max(limits: &Fuzz) -> SimDuration {
    limits.length_max.map_or(LENGTH_MAX, Into::into)
}

/// Returns the length of a run with a quiet phase after its `faults`. That phase begins no earlier than `busy_until`.
pub(crate) fn duration(
    faults: &[Fault],
    packets: Option<Packets>,
    busy_until: SimDuration,
    spec: &ClusterSpec,
) -> SimDuration {
    let or_zero = |value: Option<NonZeroDuration>| value.map_or(SimDuration::ZERO, Into::into);
    let restarts = spec.brokers.iter().map(|broker| {
        let closing = broker.shutdown_time.likely_max();
        closing + broker.startup_time.likely_max() + spec.recovery_time(broker)
    });
    let downtime = spec.supervisor.restart_after.unwrap_or_default();
    let restart = RESTART_TIME + downtime + restarts.max().unwrap_or_default();

    // Estimate the end of each fault from its latest start. A rolling restart takes one turn for each broker.
    let ends = faults.iter().map(|fault| {
        let start = fault.at.0.max(or_zero(fault.until)) + fault.delay.unwrap_or_default().0;
        let length = or_zero(fault.length.or(fault.restart_after));
        let earlier_turns = match fault.kind {
            FaultKind::RollingRestart => fault.brokers.len().saturating_sub(1) as u64,
            _ => 0,
        };
        start + (length + restart * 2) * earlier_turns + length + or_zero(fault.extra) * 2
    });
    let end = ends.fold(busy_until, Ord::max);

    // After a cut that drops packets, the nodes also need time to connect again.
    let mut quiet_time = spec.quiet_time();
    if packets != Some(Packets::Held)
        && faults
            .iter()
            .any(|fault| fault.kind == FaultKind::Partition)
    {
        quiet_time = quiet_time.max(spec.reconnect_time() * 2);
    }
    let length = end + restart + quiet_time.min(ADDED_QUIET_TIME_MAX);
    // The added time must not make a scenario invalid that is within the limit.
    SimDuration::from_secs(length.as_secs()).min(DURATION_MAX)
}

/// Whether each producer keeps one mean rate for the whole run. Otherwise a calm period says nothing about later ones.
pub(crate) fn has_steady_load(spec: &ClusterSpec) -> bool {
    let mut producers = spec.application_producers().iter();
    producers.all(|producer| is_steady(&producer.arrivals))
}

/// Whether arrivals keep one mean rate for the whole run. The first must be due within one interval.
pub(super) fn is_steady(arrivals: &Arrivals) -> bool {
    match *arrivals {
        Arrivals::Constant {
            first: start,
            interval: gap,
            until: None,
        }
        | Arrivals::Poisson {
            start,
            mean: gap,
            until: None,
        } => start <= SimTime::ZERO + gap,
        _ => false,
    }
}
