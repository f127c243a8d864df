//! The entry point of the simulator: a cluster together with the checker of its history.
//!
//! A run has two phases. During the *load*, producers send records and faults begin. The cluster then *settles*,
//! which gives the pending records time to complete.
//!
//! A *repetition* is a further run with the same seed, which the caller's observer does not see. It confirms the
//! cause of a violation, or evaluates an invariant that must know the outages in advance.

use crate::confirm::{Original, confirm_causes};
use crate::engine::{SimDuration, SimTime};
use crate::event::{NoObserver, Observer, PartitionIndex, Tee};
use crate::history::{CheckerConfig, Findings, HistoryChecker, Outages, PartitionViolation};
use crate::spec::invariant::InvariantSpec;
use crate::spec::{ClusterSpec, SpecError};
use crate::summary::{CutShort, RunSummary};
use crate::wait::Wait;
use crate::world::Cluster;
use crate::{RunEnd, RunOptions};

/// One run of a cluster. A clone produces the same future events as the original.
#[derive(Clone)]
pub struct Simulation {
    cluster: Cluster,
    checker: HistoryChecker,
    seed: u64,
}

/// isrlab contradicted itself, so the results of the run cannot be trusted.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
#[error("this is a bug in isrlab: {violation}{}", .summary.history.repetition_note(", "))]
pub struct SelfCheckFailure {
    /// The first self-check that failed.
    violation: PartitionViolation,
    /// The totals of the run or repetition in which it failed.
    pub summary: RunSummary,
}

/// Why a repetition ended the confirmation of causes.
enum Abort {
    Interrupted,
    SelfCheck(Box<SelfCheckFailure>),
}

impl Simulation {
    /// Builds the cluster and schedules its first events.
    ///
    /// # Errors
    /// If the specification is not valid. Everything that the scenario loader accepts is valid.
    pub fn new(spec: &ClusterSpec, seed: u64) -> Result<Self, SpecError> {
        let mut cluster = Cluster::new(spec, seed)?;
        let mut checker = HistoryChecker::new(cluster.checker_config());
        cluster.emit_initial_state(&mut checker);
        Ok(Simulation {
            cluster,
            checker,
            seed,
        })
    }

    /// Returns the settings of this run's history checker. They also fit a real cluster with the same scenario.
    pub fn checker_config(&self) -> CheckerConfig {
        self.cluster.checker_config()
    }

    /// Runs to the end of the duration, including the events at that time. The load then stops, and
    /// the cluster settles. The observer gets the events of that phase, but no samples.
    ///
    /// `keep_going` is called regularly with the virtual time; `false` interrupts the run. A
    /// violated guarantee of Kafka does not stop the run. It is reported in
    /// [`RunSummary::history`].
    ///
    /// If a violation seems to come from a known defect, the run is repeated with that defect fixed. The
    /// cause is `unknown` if the violation stays. The observer gets no events of a repetition, and
    /// `keep_going` gets the time of the end. The causes of a run that did not finish are not confirmed.
    /// A run with outages is also repeated if an invariant reads `writable`.
    ///
    /// # Errors
    /// If a self-check of isrlab failed, in the run or in a repetition.
    pub fn run(
        &mut self,
        options: &RunOptions,
        observer: &mut dyn Observer,
        keep_going: &mut dyn FnMut(SimTime) -> bool,
    ) -> Result<(RunEnd, RunSummary), Box<SelfCheckFailure>> {
        // With `ends_after_recovery`, the run shortens `spec.duration`. A repetition with a fix needs the whole
        // duration, so that it cannot end before the violation.
        let duration = self.cluster.spec.duration;
        let (end, mut summary) = self.run_once(options, observer, keep_going)?;
        let end = self.check_writable(end, &mut summary, keep_going)?;
        if end != RunEnd::Finished {
            return Ok((end, summary));
        }

        let spec = &self.cluster.spec;
        let original = Original {
            profile: &spec.profile,
            duration,
            quiet_time: spec.quiet_time(),
        };
        let confirmed = confirm_causes(&mut summary.history, original, |profile, duration| {
            let fixed = ClusterSpec {
                profile: profile.clone(),
                invariants: Vec::new(),
                duration,
                ends_after_recovery: false,
                ..spec.clone()
            };
            self.repeat_with_fixes(&fixed, keep_going)
        });

        match confirmed {
            Ok(()) => Ok((end, summary)),
            Err(Abort::Interrupted) => Ok((RunEnd::Interrupted, summary)),
            Err(Abort::SelfCheck(failure)) => Err(failure),
        }
    }

    /// Does the run, and returns `waits` with their spans; `None` if `keep_going` interrupted it before their ends.
    ///
    /// An earlier run with the same specification and seed must have given the waits. This run has the same events.
    pub fn explain(
        mut self,
        waits: Vec<Wait>,
        observer: &mut dyn Observer,
        keep_going: &mut dyn FnMut(SimTime) -> bool,
    ) -> Option<Vec<Wait>> {
        self.cluster.attach_probe(waits);
        // The earlier run has reported a failed self-check.
        let run = self.run_once(&RunOptions::default(), observer, keep_going);
        let is_whole = !matches!(run, Ok((end, _)) if end != RunEnd::Finished);
        (is_whole || self.cluster.has_probed_all()).then(|| self.cluster.detach_probe())
    }

    /// Repeats the run with the specification `fixed`. Returns its findings; `None` if it has no valid result.
    fn repeat_with_fixes(
        &self,
        fixed: &ClusterSpec,
        keep_going: &mut dyn FnMut(SimTime) -> bool,
    ) -> Result<Option<Findings>, Abort> {
        let Ok(mut repetition) = Simulation::new(fixed, self.seed) else {
            return Ok(None);
        };

        let original = &self.cluster.spec;
        let keep_going = &mut |_| keep_going(original.end_of_load());
        match repetition.run_once(&RunOptions::default(), &mut NoObserver, keep_going) {
            Ok((RunEnd::Finished, summary)) => Ok(Some(summary.history)),
            Ok((RunEnd::Interrupted, _)) => Err(Abort::Interrupted),
            Ok((RunEnd::Overloaded(_), _)) => Ok(None),
            Err(mut failure) => {
                let fixes = original
                    .profile
                    .defects
                    .iter()
                    .filter(|&bug| !fixed.profile.defects.contains(bug));
                failure.summary.history.fixes = fixes.collect();
                Err(Abort::SelfCheck(failure))
            }
        }
    }

    /// Evaluates the invariants that read `writable`, now that the outages are known. Returns how the run ended.
    fn check_writable(
        &self,
        mut end: RunEnd,
        summary: &mut RunSummary,
        keep_going: &mut dyn FnMut(SimTime) -> bool,
    ) -> Result<RunEnd, Box<SelfCheckFailure>> {
        let spec = &self.cluster.spec;
        let outages = &summary.history.outages;

        // The first run knew of no outage. Its results stand unless there was one.
        if end == RunEnd::Finished
            && spec.invariants.iter().any(InvariantSpec::reads_outages)
            && !outages.with_missed().longest().is_zero()
        {
            let mut repetition = Simulation::new(spec, self.seed).expect("it was valid before");
            repetition.cluster.set_outages(outages);
            let keep_going = &mut |_| keep_going(spec.end_of_load());
            let (repeated_end, repeated) =
                repetition.run_once(&RunOptions::default(), &mut NoObserver, keep_going)?;
            end = repeated_end;
            if end == RunEnd::Finished {
                summary.invariants = repeated.invariants;
            }
        }

        self.mark_untestable(&end, summary);
        Ok(end)
    }

    /// Marks the invariants that read `writable` as untestable, if this run cannot decide them.
    fn mark_untestable(&self, end: &RunEnd, summary: &mut RunSummary) {
        let spec = &self.cluster.spec;
        let outages = &summary.history.outages;
        for (invariant, result) in spec.invariants.iter().zip(&mut summary.invariants) {
            if !invariant.reads_outages() {
                continue;
            }
            let limit = invariant.time_limit(spec.replication.replica_lag_time_max.into());
            if *end != RunEnd::Finished {
                result.violation = None;
                result.partitions = 0;
                result.untestable = Some("the run did not finish");
            } else if !outages.is_measured {
                result.untestable = Some("no producer offered a valid record");
            } else if result.untestable.is_none() && !summary.history.open_outages.is_empty() {
                result.untestable = Some("an outage had not ended when the run did");
            } else if limit.is_some_and(|time| !time.is_zero() && time < outages.on_time_max) {
                // A wait this short does not count as an outage, so a violation could go unnoticed.
                result.untestable = Some(Outages::BELOW_THRESHOLD);
            }
        }
    }

    /// Runs the load, and lets the cluster settle. Violations keep the causes that the events suggest.
    fn run_once(
        &mut self,
        options: &RunOptions,
        observer: &mut dyn Observer,
        keep_going: &mut dyn FnMut(SimTime) -> bool,
    ) -> Result<(RunEnd, RunSummary), Box<SelfCheckFailure>> {
        let Simulation {
            cluster, checker, ..
        } = self;

        let (mut end, mut now) = cluster.run(options, checker, observer, keep_going);
        cluster.report_throttled(now, &mut Tee::new(checker, observer));
        let mut under_load = cluster.snapshot(now);
        for (partition, at) in PartitionIndex::enumerate(cluster.last_at_capacity(&under_load)) {
            checker.set_at_capacity(partition, at);
        }
        under_load.history = checker.end_load(now);

        let mut cut_short = Vec::new();
        if end == RunEnd::Finished {
            let settled = cluster.settle(checker, observer, keep_going);
            end = settled.end;
            now = settled.at;
            cut_short = settled.cut_short;
        }

        let mut totals = cluster.finish(now, &mut Tee::new(checker, observer));
        let history = checker.finish(now);
        totals.consumers.missed_max_ns =
            missed_by_consumers(&cluster.spec, &history.outages).as_nanos();

        // Whatever is still pending shows that the run was cut short.
        cut_short.extend(history.open_outages.iter().copied().map(CutShort::Outage));
        if history.open_outages.is_empty() && checker.has_waiting_records() {
            cut_short.push(CutShort::Records);
        }
        cut_short.extend(cluster.unfinished_faults());
        cut_short.extend(under_load.falling_behind.map(CutShort::GrowingLag));

        let summary = RunSummary {
            history,
            cut_short,
            end_of_load: Some(Box::new(under_load)),
            ..totals
        };
        match summary.history.self_check_failure() {
            Some(&violation) => Err(Box::new(SelfCheckFailure { violation, summary })),
            None => Ok((end, summary)),
        }
    }
}

/// Returns the longest period that the load missed in a partition that a consumer of an application reads.
fn missed_by_consumers(spec: &ClusterSpec, outages: &Outages) -> SimDuration {
    let consumers = spec.application_consumers();
    let is_read = |partition: u32| {
        consumers
            .iter()
            .map(|consumer| spec.select_partitions(consumer.topic, consumer.partition))
            .any(|selected| selected.contains(&partition))
    };

    let periods = (0..).zip(outages.missed_by_partition());
    let read = periods.filter(|&(partition, length)| !length.is_zero() && is_read(partition));
    read.map(|(_, length)| length).max().unwrap_or_default()
}
