//! Runs a candidate, and decides whether it fails in the same way as the original.
//!
//! A *candidate* is an edited scenario. It must have the original's finding, but that is not always enough.
//! For example, an expectation of many acknowledged records also fails if the edit lowers the load.
//! A [`Guard`] rejects a candidate that fails for such another reason.

use std::cell::Cell as Counter;
use std::collections::BTreeSet;

use isrlab_protocol::Profile;
use isrlab_scenarios::Scenario;
use isrlab_scenarios::file::{FaultKind, Node};
use isrlab_sim::engine::SimDuration;
use isrlab_sim::event::{Cause, NoObserver};
use isrlab_sim::summary::RunSummary;

use super::{RUNS_MAX, Size};
use crate::{Check, CheckKind, Control, Finding, PlanProgress, Repeat, RunError};

/// Assignments do not shrink below this length, because a failure with one replica would surprise nobody.
const REPLICAS_MIN: u32 = 2;

/// Judges the candidates for one finding, and reports their runs as progress.
pub(crate) struct Oracle<'a> {
    profile: &'a Profile,
    finding: &'a Finding,
    control: Control<'a>,
    original: Scenario,
    /// Whether the finding is an expectation or invariant that the original also fails without its faults.
    pub fails_without_faults: bool,
    /// The size of the original.
    pub original_size: Size,
    /// All findings of the original.
    original_findings: Vec<Finding>,
    /// No assignment may get shorter than this: `min.insync.replicas` or [`REPLICAS_MIN`], whichever is higher.
    /// If the original has a shorter assignment, that length is the limit.
    replicas_min: usize,
    guard: Guard,
    /// How often a broker of the original gave up and exited.
    original_exits: u64,
    /// The number of simulations so far.
    pub runs: Counter<usize>,
    /// The sum of the durations of the candidates that have run.
    virtual_ns: Counter<u64>,
}

/// An extra condition for a finding that is too vague to identify a failure.
enum Guard {
    None,
    /// The cause is unknown. No cause may appear that the original lacks.
    UnknownCause,
    /// An expectation holds without the faults. That must stay so.
    HoldsWithoutFaults,
    /// An expectation fails without the faults too. The run must give the same values.
    SameValues(Vec<String>),
}

impl<'a> Oracle<'a> {
    /// Runs the original, and chooses the guard. Fails if the original cannot run, or lacks the finding.
    pub(crate) fn new(
        original: &Scenario,
        profile: &'a Profile,
        finding: &'a Finding,
        control: Control<'a>,
    ) -> Result<Self, RunError> {
        let (checks, summary) = observe(original, profile)?;
        let findings = Finding::all_in(&checks);
        if !findings.contains(finding) {
            return Err(RunError::refused(format!(
                "{} does not have the finding {finding} under {}",
                original.name(),
                profile.name()
            )));
        }

        let file = original.file();
        let topics = file.topics.iter().map(|topic| topic.min_insync_replicas);
        let min_isr = topics
            .chain([file.setting("min.insync.replicas")])
            .flatten()
            .fold(REPLICAS_MIN, u32::max);

        let mut oracle = Oracle {
            profile,
            finding,
            control,
            original: original.clone(),
            fails_without_faults: false,
            original_size: size(original, profile, &summary)?,
            original_findings: findings,
            replicas_min: fewest_replicas(original).min(min_isr as usize),
            guard: Guard::None,
            original_exits: summary.broker_timeouts,
            runs: Counter::new(1),
            virtual_ns: Counter::new(0),
        };

        if finding.kind.is_users() {
            let holds = oracle.holds_without_faults(original, original.seed());
            oracle.fails_without_faults = holds == Some(false);
            oracle.guard = match holds {
                Some(true) => Guard::HoldsWithoutFaults,
                _ if finding.kind == CheckKind::Invariant => Guard::None,
                _ => Guard::SameValues(observed_values(&checks)),
            };
        } else if finding.cause == Some(Cause::Unknown) {
            oracle.guard = Guard::UnknownCause;
        }
        Ok(oracle)
    }

    pub(crate) fn has_unknown_cause(&self) -> bool {
        matches!(self.guard, Guard::UnknownCause)
    }

    /// Whether a candidate fails like the original with this seed. One that cannot be run, or that panics, does not.
    pub(crate) fn fails(&self, candidate: &Scenario, seed: u64) -> bool {
        if fewest_replicas(candidate) < self.replicas_min || self.is_easier_to_fail(candidate) {
            return false;
        }
        // No cluster serves a client that reaches no broker, so that would fail for another reason.
        if isolated_clients(candidate) > isolated_clients(&self.original) {
            return false;
        }
        let Some((checks, summary)) = self.run(candidate, seed) else {
            return false;
        };
        // With ZooKeeper an earlier restart can leave the broker down. That is another fault than the original's.
        if self.profile.controller.has_zookeeper() && summary.broker_timeouts > self.original_exits
        {
            return false;
        }

        let findings = Finding::all_in(&checks);
        let mut new_findings = findings
            .iter()
            .filter(|finding| !self.original_findings.contains(finding));
        let fails_new_self_check = new_findings
            .clone()
            .any(|finding| finding.kind == CheckKind::SelfCheck);
        if !findings.contains(self.finding) || fails_new_self_check {
            return false;
        }

        match &self.guard {
            Guard::None => true,
            Guard::UnknownCause => new_findings.all(|new| {
                self.original_findings
                    .iter()
                    .any(|old| old.cause == new.cause)
            }),
            Guard::HoldsWithoutFaults => self.holds_without_faults(candidate, seed) == Some(true),
            Guard::SameValues(original) => observed_values(&checks) == *original,
        }
    }

    /// Whether a candidate has other replication factors or a longer fault than the original.
    /// It could then fail an expectation or invariant that the user's cluster meets.
    fn is_easier_to_fail(&self, candidate: &Scenario) -> bool {
        self.finding.kind.is_users()
            && (longest_fault(candidate) > longest_fault(&self.original)
                || fewest_replicas(candidate) < fewest_replicas(&self.original)
                || !replication_factors(candidate).is_subset(&replication_factors(&self.original)))
    }

    /// Returns whether the finding disappears without the faults; `None` if the scenario cannot be run that way.
    fn holds_without_faults(&self, scenario: &Scenario, seed: u64) -> Option<bool> {
        let mut file = scenario.file().clone();
        file.faults.clear();
        let healthy = scenario.with_file(file).ok()?;
        let (checks, _) = self.run(&healthy, seed)?;
        Some(!Finding::all_in(&checks).contains(self.finding))
    }

    /// Counts a run, and returns its checks and summary; `None` after an error or an interrupt.
    fn run(&self, scenario: &Scenario, seed: u64) -> Option<(Vec<Check>, RunSummary)> {
        if self.control.is_stopped() {
            return None;
        }

        let runs = self.runs.get() + 1;
        let virtual_ns = self
            .virtual_ns
            .get()
            .saturating_add(scenario.duration().as_nanos());
        self.runs.set(runs);
        self.virtual_ns.set(virtual_ns);
        (self.control.progress)(&PlanProgress {
            runs: RUNS_MAX.max(runs),
            runs_done: runs,
            classics: None,
            repeating: None,
            budget: None,
            // The total is an estimate: the mean run so far, times the most runs.
            virtual_ns: (virtual_ns / runs as u64).saturating_mul(RUNS_MAX as u64),
            virtual_ns_done: virtual_ns,
        });

        run(scenario, self.profile, seed, self.control).ok()
    }
}

/// Returns the values that the expectations observed.
fn observed_values(checks: &[Check]) -> Vec<String> {
    let verdicts = checks
        .iter()
        .filter(|check| check.kind == CheckKind::Expectation);
    verdicts.map(|verdict| verdict.evidence.clone()).collect()
}

/// Counts the network partitions that name only clients.
fn isolated_clients(scenario: &Scenario) -> usize {
    let faults = scenario.file().faults.iter();
    let cuts = faults.filter(|fault| fault.kind == FaultKind::Partition);
    let is_client = |node: &Node| matches!(node, Node::Client(_));
    cuts.filter(|cut| cut.from.iter().chain(&cut.to).all(is_client))
        .count()
}

fn longest_fault(scenario: &Scenario) -> Option<SimDuration> {
    scenario
        .file()
        .faults
        .iter()
        .filter_map(|fault| Some(fault.end()? - fault.at.0))
        .max()
}

/// Returns the name of each topic with each of its replication factors.
fn replication_factors(scenario: &Scenario) -> BTreeSet<(&str, usize)> {
    let factors = scenario.file().topics.iter().flat_map(|topic| {
        let lengths = topic
            .replicas
            .iter()
            .map(Vec::len)
            .chain(topic.replication_factor);
        lengths.map(|length| (topic.name.as_str(), length))
    });
    factors.collect()
}

/// Returns the length of the shortest assignment, including the targets of reassignments.
fn fewest_replicas(scenario: &Scenario) -> usize {
    let file = scenario.file();
    let targets = file.faults.iter().flat_map(|fault| &fault.replicas);
    let factors = replication_factors(scenario)
        .into_iter()
        .map(|(_, factor)| factor);
    targets.map(Vec::len).chain(factors).min().unwrap_or(0)
}

/// Runs a scenario with its own seed.
///
/// # Errors
/// If the scenario is invalid under the profile, if it overloads the simulator, or if the simulator panics.
pub fn checks(scenario: &Scenario, profile: &Profile) -> Result<Vec<Check>, RunError> {
    let (checks, _) = observe(scenario, profile)?;
    Ok(checks)
}

/// Like [`checks`], with the summary of the run.
pub(super) fn observe(
    scenario: &Scenario,
    profile: &Profile,
) -> Result<(Vec<Check>, RunSummary), RunError> {
    run(scenario, profile, scenario.seed(), Control::default())
}

/// Like [`checks`], with the size of the scenario.
pub(crate) fn measure(
    scenario: &Scenario,
    profile: &Profile,
) -> Result<(Vec<Check>, Size), RunError> {
    let (checks, summary) = observe(scenario, profile)?;
    Ok((checks, size(scenario, profile, &summary)?))
}

/// Returns the size of a scenario whose run has this `summary`.
fn size(scenario: &Scenario, profile: &Profile, summary: &RunSummary) -> Result<Size, RunError> {
    let file = scenario.file();
    let spec = scenario.cluster_spec(profile)?;

    let producers: usize = file
        .producers
        .iter()
        .map(|table| table.count.unwrap_or(1))
        .sum();
    Ok(Size {
        faults: file.faults.len(),
        brokers: spec.brokers.len(),
        partitions: spec.partitions().count(),
        clients: producers + file.consumers.len() + file.mirrors.len() + file.share_groups.len(),
        settings: file
            .settings
            .iter()
            .flat_map(|settings| settings.names())
            .count(),
        records: summary.history.records.offered,
        duration_ms: scenario.duration().as_millis(),
    })
}

/// Runs a scenario with a seed. An interrupt or a panic becomes an error.
fn run(
    scenario: &Scenario,
    profile: &Profile,
    seed: u64,
    control: Control<'_>,
) -> Result<(Vec<Check>, RunSummary), RunError> {
    let mut repeat = Repeat::of_scenario(scenario, profile)?;
    repeat.seed = seed;
    let run = repeat.run_guarded(&mut NoObserver, control)?;
    Ok((run.record.checks, run.summary))
}
