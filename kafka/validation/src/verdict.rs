//! Judges a real run: its checks, and whether it could have shown the violation that the simulation predicts.
//!
//! A real run without a violation proves little if it never got into the dangerous situation. The [`RequiredEvents`]
//! describes that situation: the faults, and the *steps* (ISR changes and elections) that come before the simulated
//! violation.
//!
//! For example, every simulation elects broker 2 before it loses records. If the real cluster loses nothing but never
//! elects broker 2, the run has not passed. It gets a check that is "not tested", which names the missing step.

use std::collections::{BTreeMap, BTreeSet};

use isrlab_protocol::properties::Observability;
use isrlab_runner::{
    Cell, Check, Fact, Gap, Observation, Observed, RunError, RunRecord, Status, simulate,
};
use isrlab_sim::engine::SimTime;
use isrlab_sim::event::{Cause, Change, Event, Observer, PartitionIndex};
use isrlab_sim::history::{PartitionViolation, Recovery};
use isrlab_sim::spec::{ClusterSpec, TimerPhases};
use isrlab_sim::summary::RunSummary;

use crate::compare::exited_broker;
use crate::evaluate::{Disturbance, evaluate};
use crate::metadata::{PartitionMetadata, RecordedPartitionState};
use crate::network::adapt_to_harness;
use crate::{FaultStatus, RealRun};

/// A step belongs to the trigger if it precedes the violation with each of this many seeds.
const SEEDS: u64 = 10;
/// A real step may come this long after the simulated violation, because real brokers start more slowly.
const STEP_DELAY_MAX_MS: i64 = 10_000;
/// A simulation with the fix may take a step this long after the violation, because the fix can move it by a moment.
const FIXED_STEP_DELAY_MAX_MS: i64 = 1_000;
/// A slow machine does not explain a partition that is stuck while all brokers have been live for this long.
const SETTLED_MS: i64 = 30_000;

/// A change that the controller makes to a partition, for one broker.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum ControllerChange {
    /// The broker left the ISR.
    Left(i32),
    /// The broker joined the ISR.
    Joined(i32),
    /// The broker became the leader.
    Elected(i32),
}

/// One occurrence of a step.
#[derive(Clone, Copy)]
struct TimedStep {
    partition: PartitionIndex,
    /// Milliseconds since the start of the scenario.
    at_ms: i64,
    step: ControllerChange,
}

/// The steps of a real or a simulated run. Those of one partition are in order of time.
#[derive(Default)]
struct Steps {
    all: Vec<TimedStep>,
    /// The brokers that exited without a fault. Only a simulation fills this.
    exited: BTreeSet<i32>,
}

impl Steps {
    fn of(run: &RealRun) -> Steps {
        let mut steps = Steps::default();
        for (partition, [old, new]) in changes(run) {
            let at_ms = new.time_ms - run.start_ms;
            steps.add_isr_change(partition, at_ms, &old.isr, &new.isr);
            if let Some(leader) = new.elected_since(old) {
                steps.add(partition, at_ms, ControllerChange::Elected(leader));
            }
        }
        steps
    }

    fn add(&mut self, partition: PartitionIndex, at_ms: i64, step: ControllerChange) {
        self.all.push(TimedStep {
            partition,
            at_ms,
            step,
        });
    }

    fn add_isr_change(&mut self, partition: PartitionIndex, at_ms: i64, old: &[i32], new: &[i32]) {
        for &id in old.iter().filter(|id| !new.contains(id)) {
            self.add(partition, at_ms, ControllerChange::Left(id));
        }
        for &id in new.iter().filter(|id| !old.contains(id)) {
            self.add(partition, at_ms, ControllerChange::Joined(id));
        }
    }

    /// Counts the steps in the partition of `violation`, until `delay_ms` after it.
    fn before(
        &self,
        violation: &PartitionViolation,
        delay_ms: i64,
    ) -> BTreeMap<ControllerChange, usize> {
        let mut counts = BTreeMap::new();
        for timed in &self.all {
            if timed.partition == violation.partition
                && timed.at_ms <= violation.at.as_millis() as i64 + delay_ms
            {
                *counts.entry(timed.step).or_default() += 1;
            }
        }
        counts
    }
}

impl Observer for Steps {
    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        let at_ms = at.as_millis() as i64;
        match event {
            Event::Change(Change::Isr(change)) => {
                self.add_isr_change(change.partition, at_ms, &change.old_isr, &change.new_isr)
            }
            Event::Change(Change::Election(election)) => {
                if let Some(leader) = election.to {
                    self.add(election.partition, at_ms, ControllerChange::Elected(leader));
                }
            }
            Event::Change(change) => self.exited.extend(exited_broker(change)),
            _ => {}
        }
    }
}

/// The conditions without which a real run has not tested its scenario. They come from simulations.
pub struct RequiredEvents<'a> {
    cell: &'a Cell,
    /// The simulation with the scenario's seed.
    simulated: RunSummary,
    /// The most serious violation of a guarantee in the simulation with the scenario's seed.
    pub violation: Option<PartitionViolation>,
    /// The steps that lead to `violation` and that remain if the defect is fixed, and how often each must occur.
    required_steps: BTreeMap<ControllerChange, usize>,
    /// The brokers that exit without a fault in the simulation with the scenario's seed.
    predicted_exits: BTreeSet<i32>,
}

impl<'a> RequiredEvents<'a> {
    /// Simulates the scenario. If it has a violation, further seeds show which steps always come before that.
    ///
    /// # Errors
    /// If it cannot be simulated, or `is_stopped` returns `true`.
    pub fn new(cell: &'a Cell, is_stopped: fn() -> bool) -> Result<Self, RunError> {
        let run = |spec: &ClusterSpec, seed_offset: u64| -> Result<(RunSummary, Steps), RunError> {
            let seed = cell.scenario.seed().wrapping_add(seed_offset);
            let mut steps = Steps::default();
            let summary = simulate(spec, seed, None, &mut steps, &mut |_| !is_stopped())?;
            Ok((summary.ok_or(RunError::Interrupted)?, steps))
        };

        let mut spec = cell.spec.clone();
        adapt_to_harness(&mut spec);
        // The real brokers and clients start just before the run, as in `RealRunPlan::new`.
        spec.timer_phases = TimerPhases::Fixed;
        let (simulated, first_steps) = run(&spec, 0)?;
        // The order of the variants of `Property` decides which violation counts as the most serious.
        let violation = predicted(&simulated)
            .copied()
            .min_by_key(|violation| violation.property);

        let mut steps = BTreeMap::new();
        if let Some(violation) = &violation {
            let mut fixed = spec.clone();
            if let Cause::Defect(defect) = violation.cause {
                fixed.profile = spec.profile.with_defects(&[], &[defect]);
            }

            // Keep the steps that every seed with this violation has, both without and with the fix.
            steps = first_steps.before(violation, 0);
            let is_same = |other: &&PartitionViolation| {
                other.partition == violation.partition && other.property == violation.property
            };
            for seed_offset in 0..SEEDS {
                let (summary, unfixed_steps) = run(&spec, seed_offset)?;
                let Some(same) = summary.history.forbidden().find(is_same) else {
                    continue;
                };
                keep_common(&mut steps, &unfixed_steps.before(same, 0));

                let (_, fixed_steps) = run(&fixed, seed_offset)?;
                keep_common(
                    &mut steps,
                    &fixed_steps.before(same, FIXED_STEP_DELAY_MAX_MS),
                );
            }
        }

        Ok(RequiredEvents {
            cell,
            simulated,
            violation,
            required_steps: steps,
            predicted_exits: first_steps.exited,
        })
    }

    /// Returns the metrics and the checks of a run.
    pub fn judge(&self, run: &RealRun) -> RunRecord {
        let steps = Steps::of(run);
        let summary = self.summarise(run);
        let mut missed = self.missed_faults(run);
        let disturbances = &run.recording.disturbances;
        let exits = self.unpredicted_exits(run);
        let is_disturbed = !disturbances.is_empty() || !exits.is_empty() || !missed.is_empty();
        if summary.records_acked == 0 && self.simulated.records_acked > 0 {
            missed.push("no record was acknowledged".to_owned());
        }

        let has_no_violation = summary.history.forbidden().next().is_none();
        let disturbance = if !is_disturbed {
            Disturbance::None
        } else if self.is_stuck(run) {
            Disturbance::Limits
        } else {
            Disturbance::LimitsAndRecovery
        };
        let mut record = evaluate(self.cell, summary, disturbance);

        // Only a run without a violation must show that it could have had one.
        let mut untested = Vec::new();
        if has_no_violation {
            missed.extend(self.missed_steps(&steps));
            untested = self.untested_predictions(&record);
            let expects_violation = record
                .checks
                .iter()
                .any(|check| check.result == Observed::NotTested(Gap::Inapplicable));
            if expects_violation
                && untested.is_empty()
                && self.simulated.history.violations.is_empty()
            {
                missed.push("not even the simulation reaches the expected violation".to_owned());
            }
        }

        let exited = exits.iter().map(|id| format!("see {id}.log and {id}.out"));
        for (fact, reasons) in [
            (Fact::ProcessEnded, exited.collect()),
            (Fact::SlowMachine, disturbances.clone()),
            (Fact::MissedStep, missed),
            (Fact::ViolationUnobservable, untested),
        ] {
            if !reasons.is_empty() {
                let evidence = reasons.join("; ");
                let gap = Observation::not_tested(fact, evidence);
                record.checks.push(Check::new(gap, &self.cell.policy));
            }
        }
        record
    }

    /// Returns the nodes that exited without a fault, although the simulation keeps them running.
    fn unpredicted_exits(&self, run: &RealRun) -> BTreeSet<i32> {
        &run.exited - &self.predicted_exits
    }

    /// Gives a real run the summary of a simulated one, so that the same checks apply.
    ///
    /// The simulation supplies only reasons for which a check is not tested.
    fn summarise(&self, run: &RealRun) -> RunSummary {
        let simulated = &self.simulated;
        let records = run.findings.records;
        let acknowledged = (records.kept + records.lost).saturating_sub(records.stored);
        let mut summary = RunSummary {
            history: run.findings.clone(),
            duration_ns: self.cell.spec.duration.as_nanos(),
            events: simulated.events,
            requests: records.offered,
            requests_acked: acknowledged,
            records_acked: acknowledged,
            records_appended: acknowledged,
            cut_short: simulated.cut_short.clone(),
            ..RunSummary::default()
        };
        summary.exercised.isr_checks = simulated.exercised.isr_checks;
        summary.exercised.faults = simulated
            .exercised
            .faults
            .iter()
            .map(|(name, _)| (name.clone(), times_applied(run, name)))
            .collect();

        // The logs do not show that a follower is still catching up. That needs a leader.
        let history = &mut summary.history;
        if let reason @ (Recovery::CatchingUp | Recovery::AtCapacity) = simulated.history.recovery
            && history.recovery == Recovery::Violated
            && run
                .metadata
                .iter()
                .all(|metadata| metadata.state().leader.is_some())
            && !self.is_stuck(run)
        {
            history.excuse_recovery(reason);
        }

        // A broker that has given up stays down, like one that a fault has stopped. The real events lack its exit.
        if history.recovery == Recovery::Violated
            && simulated.history.recovery == Recovery::FaultActive
            && !run.exited.is_disjoint(&self.predicted_exits)
        {
            history.excuse_recovery(Recovery::FaultActive);
        }

        count_changes(&mut summary, run);
        summary
    }

    /// Whether a partition only waits for the controller: for an election, or for the end of a reassignment.
    fn is_stuck(&self, run: &RealRun) -> bool {
        use isrlab_sim::event::BrokerChangeKind::{Fenced, Unfenced};
        let live_since_ms_max =
            run.start_ms + self.cell.spec.duration.as_millis() as i64 - SETTLED_MS;
        let changes = run
            .logs
            .history
            .brokers
            .iter()
            .filter(|change| matches!(change.kind, Fenced | Unfenced));
        // The changes are in order of time, so the map keeps the last one of each broker.
        let last: BTreeMap<_, _> = changes.map(|change| (change.broker, change)).collect();
        let is_live = |id: &i32| {
            last.get(&Some(*id)).is_some_and(|change| {
                change.kind == Unfenced && change.time_ms < Some(live_since_ms_max)
            })
        };

        let waits_for_controller = |state: &RecordedPartitionState| {
            let could_complete =
                !state.adding.is_empty() && state.isr.len() == state.replicas.len();
            (state.leader.is_none() || could_complete) && state.replicas.iter().all(is_live)
        };
        self.unpredicted_exits(run).is_empty()
            && run
                .metadata
                .iter()
                .map(PartitionMetadata::state)
                .any(waits_for_controller)
    }

    /// Returns a sentence for each fault that did not happen as planned.
    ///
    /// A fault may be refused or have no effect as often as in the simulation.
    fn missed_faults(&self, run: &RealRun) -> Vec<String> {
        self.simulated
            .exercised
            .faults
            .iter()
            .filter_map(|(name, times_simulated)| {
                let missed = run
                    .faults
                    .iter()
                    .filter(|result| result.name == *name && result.status != FaultStatus::Applied)
                    .find(|result| {
                        result.at_ms.is_none()
                            || result.status == FaultStatus::NotTriggered
                            || times_applied(run, name) < *times_simulated
                    })?;
                Some(format!("fault {name}: {}", missed.status))
            })
            .collect()
    }

    /// Describes the first step of the trigger that the real run took too rarely.
    fn missed_steps(&self, real: &Steps) -> Option<String> {
        let violation = self.violation.as_ref()?;
        let real_counts = real.before(violation, STEP_DELAY_MAX_MS);
        let (step, _) = self
            .required_steps
            .iter()
            .find(|(step, count)| real_counts.get(step).unwrap_or(&0) < count)?;

        let (id, verb) = match step {
            ControllerChange::Left(id) => (id, "leave the ISR"),
            ControllerChange::Joined(id) => (id, "join the ISR"),
            ControllerChange::Elected(id) => (id, "become the leader"),
        };
        let partition = &self.cell.layout.partitions[violation.partition];
        Some(format!(
            "broker {id} did not {verb} of {partition}, as it does before the simulated violation"
        ))
    }

    /// Names the properties and invariants that the simulation violates, unless the run has tested one of them.
    fn untested_predictions(&self, record: &RunRecord) -> Vec<String> {
        let invariants = self
            .simulated
            .invariants
            .iter()
            .filter(|invariant| invariant.violation.is_some());
        let mut names: BTreeSet<_> = invariants
            .map(|invariant| invariant.name.as_str())
            .collect();
        names.extend(predicted(&self.simulated).map(|violation| violation.property.name()));

        let checks = record
            .checks
            .iter()
            .filter(|check| names.contains(check.name.as_str()));
        let mut reasons = Vec::new();
        for check in checks {
            if check.status != Status::NotTested {
                return Vec::new();
            }
            reasons.push(format!("{}: {}", check.name, check.evidence));
        }
        reasons
    }
}

/// Lowers the count of each step to its count in `other`.
fn keep_common(
    steps: &mut BTreeMap<ControllerChange, usize>,
    other: &BTreeMap<ControllerChange, usize>,
) {
    for (step, count) in steps {
        let other_count = other.get(step).copied().unwrap_or(0);
        *count = other_count.min(*count);
    }
}

/// Fills the metrics about elections and ISR changes. A *flap* is the return of a replica that had left.
fn count_changes(summary: &mut RunSummary, run: &RealRun) {
    let elections = changes(run).filter(|(_, [old, new])| old.leader != new.leader);
    summary.leader_changes = elections.count() as u64;

    let mut outside = BTreeSet::new();
    for (partition, [old, new]) in changes(run) {
        for &id in old.isr.iter().filter(|id| !new.isr.contains(id)) {
            let was_inside = outside.insert((partition, id));
            summary.isr_shrinks += u64::from(was_inside);
        }

        // Only a leader that was in the old ISR, and so was not elected from outside, can have added a replica.
        let was_member = |leader: Option<i32>| leader.is_some_and(|id| old.isr.contains(&id));
        let is_by_leader = was_member(old.leader) && was_member(new.leader);
        let completes_reassignment = old.replicas != new.replicas && was_member(old.leader);
        for &id in new.isr.iter().filter(|id| !old.isr.contains(id)) {
            summary.isr_expands += u64::from(is_by_leader || completes_reassignment);
            summary.flaps += u64::from(outside.remove(&(partition, id)));
        }
    }

    // A replica that a reassignment removed is not expected back.
    outside.retain(|(partition, id)| run.metadata[*partition].state().replicas.contains(id));
    summary.replicas_stayed_out = outside.len() as u64;
}

/// Returns the simulated violations that a real run must be able to show.
fn predicted(simulated: &RunSummary) -> impl Iterator<Item = &PartitionViolation> {
    let violations = simulated.history.forbidden();
    violations.filter(|violation| violation.property.observability() != Observability::ByEffects)
}

/// Returns each change after the warm-up, as its partition and the states before and after.
fn changes(run: &RealRun) -> impl Iterator<Item = (PartitionIndex, &[RecordedPartitionState; 2])> {
    PartitionIndex::enumerate(&run.metadata)
        .flat_map(|(index, metadata)| std::iter::repeat(index).zip(metadata.states.array_windows()))
        .filter(|(_, [_, new])| new.time_ms >= run.start_ms)
}

/// Counts how often the fault with this name took effect.
fn times_applied(run: &RealRun, fault: &str) -> u64 {
    run.faults
        .iter()
        .filter(|result| result.name == fault && result.status == FaultStatus::Applied)
        .count() as u64
}

#[cfg(test)]
mod tests {
    use isrlab_logs::Logs;
    use isrlab_protocol::properties::Property;
    use isrlab_runner::{Plan, Strictness};
    use isrlab_scenarios::Scenario;
    use isrlab_sim::engine::SimDuration;
    use isrlab_sim::event::Evaluation;

    use super::*;
    use crate::FaultResult;

    fn real_cell(scenario: Scenario) -> Cell {
        let mut plan = Plan::replay(scenario, "t");
        plan.mode = isrlab_runner::Mode::Reproduce;
        plan.prepare(0).unwrap()
    }

    fn clean_run(metadata: PartitionMetadata, faults: Vec<FaultResult>) -> RealRun {
        let mut run = RealRun {
            recording: Default::default(),
            findings: Default::default(),
            offsets: String::new(),
            logs: Logs::read(&[]).unwrap(),
            metadata: vec![metadata],
            start_ms: 0,
            exited: BTreeSet::new(),
            faults,
        };
        run.findings.records.kept = 500;
        let evaluations = &mut run.findings.evaluations;
        evaluations.record(Property::CommittedIsKept, Evaluation::Held);
        run
    }

    /// Returns the exit code of a run of `forgotten-proposal` on a fixed build, after `change`.
    fn exit_code(
        tables: &str,
        strictness: Strictness,
        change: impl Fn(&mut RealRun, PartitionViolation),
    ) -> u8 {
        // The last expectation limits the waits, which a `clean_run` does not measure.
        let scenario = Scenario::from_library("forgotten-proposal").unwrap();
        let (text, _) = scenario.source_text().rsplit_once("[[expect]]").unwrap();
        let text = text.to_owned() + tables;
        let mut cell = real_cell(Scenario::parse(&text, "t").unwrap());
        cell.policy.strictness = strictness;
        let trigger = RequiredEvents::new(&cell, || false).unwrap();

        let mut metadata = PartitionMetadata::new(&[1, 2, 3]);
        for (at, isr) in [
            (11_000, vec![1]),
            (28_000, vec![1, 2, 3]),
            (38_000, vec![2, 3]),
        ] {
            let mut state = metadata.state().clone();
            state.time_ms = at;
            state.leader = Some(isr[0]);
            state.isr = isr;
            metadata.states.push(state);
        }

        let faults = cell.spec.faults.iter().map(|fault| FaultResult {
            name: fault.name.clone(),
            at_ms: Some(0),
            status: FaultStatus::Applied,
        });
        let mut run = clean_run(metadata, faults.collect());
        run.findings
            .producers
            .resize_with(cell.spec.producers.len(), Default::default);
        for producer in &mut run.findings.producers {
            producer.records.offered = 500;
            producer.acknowledged = 500;
        }

        change(&mut run, trigger.violation.unwrap());
        trigger.judge(&run).outcome().exit_code() as u8
    }

    #[test]
    fn a_pass_needs_the_trigger_and_a_sound_cluster() {
        let code =
            |change: fn(&mut RealRun)| exit_code("", Strictness::Exploration, |run, _| change(run));
        assert_eq!(exit_code("", Strictness::Strict, |_, _| ()), 0);
        assert_eq!(code(|run| run.metadata[0].states.truncate(3)), 3);
        assert_eq!(code(|run| run.faults[5].status = FaultStatus::NoEffect), 3);
        assert_eq!(code(|run| run.findings.records.kept = 0), 3);
        assert_eq!(code(|run| run.exited = [2].into()), 3);
        assert_eq!(
            code(|run| run.recording.disturbances.push("late".into())),
            3
        );
    }

    #[test]
    fn a_slow_machine_excuses_a_late_recovery_but_no_expected_loss() {
        use Property::{CommittedIsKept, Recovers};
        for (property, delays, code) in
            [(CommittedIsKept, 1, 1), (Recovers, 0, 1), (Recovers, 1, 3)]
        {
            let change = |run: &mut RealRun, loss| {
                run.findings
                    .violations
                    .push(PartitionViolation { property, ..loss });
                run.recording.disturbances = vec!["late".into(); delays];
            };
            assert_eq!(
                exit_code("", Strictness::Exploration, change),
                code,
                "{property:?}"
            );
        }
    }

    #[test]
    fn simulated_flapping_leaves_a_real_run_complete() {
        let scenario = Scenario::from_library("kafka-4485-scaled").unwrap();
        let cell = real_cell(scenario);
        let trigger = RequiredEvents::new(&cell, || false).unwrap();
        assert_eq!(
            trigger.simulated.history.violations[0].property,
            Property::StaysInIsr
        );
        let record = trigger.judge(&clean_run(PartitionMetadata::new(&[1, 2, 3]), Vec::new()));
        let check = record
            .checks
            .iter()
            .find(|check| check.name == "stays-in-isr");
        assert_eq!(check.unwrap().status, Status::NotTested);
        assert_eq!(record.outcome().exit_code() as u8, 0);
    }

    #[test]
    fn a_missed_fault_leaves_a_failed_expectation_untested() {
        let table = "[[expect]]\nthat = 'it'\nholds = 'isr_flaps == 0'";
        let miss = |run: &mut RealRun, _| run.faults[5].status = FaultStatus::NotTriggered;
        assert_eq!(exit_code(table, Strictness::Exploration, miss), 3);
    }

    #[test]
    fn a_limit_with_of_is_judged_and_no_exit_excuses_a_loss() {
        let table = "[[expect]]\nthat = 'it'\nof = 'producer app'\nholds = 'records_lost == 0'";
        let code = |lost, exited: &[i32]| {
            exit_code(table, Strictness::Strict, |run, _| {
                run.findings.producers[0].partitions = 0..1;
                run.findings
                    .outages
                    .impaired
                    .partitions
                    .push(Default::default());
                run.findings.producers[0].records.lost = lost;
                run.exited.extend(exited);
            })
        };
        assert_eq!([code(0, &[]), code(1, &[]), code(1, &[2])], [0, 1, 1]);
    }

    #[test]
    fn a_limit_on_a_consumers_gap_is_judged() {
        let table = "[[consumer]]\nname = 'reader'\ntopic = 'orders'\n\
                     [[expect]]\nthat = 'it'\nholds = 'consumer_gap_ms_max <= 5s'";
        let code = |seconds| {
            exit_code(table, Strictness::Exploration, |run, _| {
                run.findings.reads.read = 500;
                run.findings.consumer_gaps.longest = SimDuration::from_secs(seconds);
            })
        };
        assert_eq!([4, 6].map(code), [0, 1]);
    }

    #[test]
    #[ignore = "slow: .ci/run"]
    fn only_observed_limits_on_harm_fail() {
        for (holds, codes) in [
            ("isr_flaps == 2", [0, 0]),
            ("isr_flaps == 0", [1, 1]),
            ("records_acked > 500", [1, 1]),
            ("records_lost > 0", [0, 3]),
            ("isr_shrinks > 0 && isr_flaps == 0", [1, 1]),
            ("isr_shrinks >= 1 && isr_shrinks <= 2", [1, 1]),
            ("isr_shrinks > 0 && isr_flaps < 2", [1, 1]),
            ("isr_shrinks > 0 && records_acked > 500", [1, 1]),
            ("leaderless_ms_max < 1s", [0, 3]),
        ] {
            let table = format!("[[expect]]\nthat = 'it'\nholds = '{holds}'");
            assert_eq!(
                [Strictness::Exploration, Strictness::Strict].map(|strictness| exit_code(
                    &table,
                    strictness,
                    |_, _| ()
                )),
                codes,
                "{holds}"
            );
        }
    }

    /// Broker 2 cannot reach the controller after its restart, so its registration times out.
    #[test]
    fn only_an_exit_that_the_simulation_lacks_leaves_a_run_incomplete() {
        let text = "title = 't'\nduration = '120s'\nbrokers = 3\ntopic = [{ name = 't', replicas = [1, 2, 3] }]\n\
                    producer = [{ name = 'p', rate = '1/s' }]\n\
                    fault = [{ name = 'cut', kind = 'partition', from = 2, to = 'controller', at = '1s', for = '90s' },\n\
                    { name = 'crash', kind = 'crash', broker = 2, at = '2s', restart.after = '1s' }]";
        let cell = real_cell(Scenario::parse(text, "t").unwrap());
        let trigger = RequiredEvents::new(&cell, || false).unwrap();

        let exit_code = |exited| {
            let mut run = clean_run(PartitionMetadata::new(&[1, 2, 3]), Vec::new());
            run.faults
                .extend(cell.spec.faults.iter().map(|fault| FaultResult {
                    name: fault.name.clone(),
                    at_ms: Some(0),
                    status: FaultStatus::Applied,
                }));
            run.exited = [exited].into();
            run.findings
                .decide_recovery(&[PartitionIndex(0)], SimTime::from_secs(120));
            trigger.judge(&run).outcome().exit_code() as u8
        };
        assert_eq!([2, 3].map(exit_code), [0, 3]);
    }
}
