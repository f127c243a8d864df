//! Does one run: one cell of a plan with one seed.
//!
//! [`simulate`] only runs the simulator. [`run`] also judges the result, and returns a [`RunRecord`] with the metrics
//! and the checks. Commands save and add up those records.

pub(crate) mod length;

use std::collections::BTreeSet;

use isrlab_protocol::formula::{Formula, ReaderKind};
use isrlab_protocol::profile::Defect;
use isrlab_protocol::properties::Property;
use isrlab_scenarios::ExpectationObserver;
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::event::{NoObserver, Observer, Tee};
use isrlab_sim::spec::ClusterSpec;
use isrlab_sim::summary::metric::{Component, MetricUnit};
use isrlab_sim::summary::{METRICS, MetricId, MetricValue, ReadAt, RunSummary, Subset};
use isrlab_sim::{RunEnd, RunOptions, Simulation};
use itertools::Itertools;
use serde::{Deserialize, Serialize};

use super::throttle_lists::WithLists;
use super::{evaluate, not_simulated, settling, unused, unvalidated};
use crate::execution::digest::{RunDigest, lacks_test};
use crate::execution::estimates::Possible;
use crate::{Cell, Check, CheckId, Fact, Outcome, RunError, Source, Statistic};
use isrlab_verdicts::harm::PRICED;

/// A run that reached its end.
pub struct FinishedRun {
    /// The metrics and the checks.
    pub record: RunRecord,
    /// The simulator's totals, and the findings of the history checker.
    pub summary: RunSummary,
    /// The waits that [`Self::explain_waits`] has explained.
    pub waits: Vec<isrlab_sim::wait::Wait>,
}

impl FinishedRun {
    /// Evaluates the metrics and the checks. `expectations` has observed the run.
    pub fn new(
        cell: &Cell,
        seed: u64,
        expectations: &ExpectationObserver,
        summary: RunSummary,
    ) -> Self {
        let policy = &cell.policy;
        let judged = |observation| Check::new(observation, policy);
        let mut seen = evaluate::observations(cell, expectations, &summary);
        seen.extend(unused::observations(cell, &summary));
        // Random faults meet every simplification.
        if policy.source != Source::Fuzzer {
            seen.extend(not_simulated::observations(cell, &summary));
        }
        // In a search, one run that tests a required property is enough.
        if !cell.is_searched() {
            seen.extend(policy.gate.untested(seen.iter()));
        }
        let mut checks: Vec<_> = seen.into_iter().map(judged).collect();

        // The effects of an accepted violation do not cut a run short, so this needs the other checks.
        let (long_enough, longer_duration_s) = settling::observe(cell, &summary, &checks);
        checks.push(judged(long_enough));
        checks
            .iter_mut()
            .for_each(|check| super::subject::add_subject(check, cell, &summary));

        // A bug that has blocked a partition is a suspect for its stall.
        let stalls = summary.history.violations.iter();
        let stalls = stalls.filter(|violation| violation.property == Property::Recovers);
        let suspects = stalls.filter_map(|stall| summary.history.stalled_by.get(&stall.partition));
        let suspects = suspects.flatten().filter_map(|cause| cause.defect());
        let lower_bounds = METRICS
            .iter()
            .filter(|metric| metric.has_open_wait(&summary));

        let record = RunRecord {
            cell: cell.number,
            seed,
            duration_ns: summary.at(ReadAt::EndOfLoad).duration_ns,
            settled_ns: summary.duration_ns,
            partitions: cell.spec.partitions().count() as u64,
            cost: summary.events * event_cost(&cell.spec),
            metrics: METRICS
                .iter()
                .map(|metric| metric.value(&summary))
                .collect(),
            producers: ProducerRecord::all(cell, &summary),
            formulas: FormulaRecord::all(cell, &summary),
            subjects: SubjectValue::all(cell, &summary),
            checks,
            meets_condition: cell
                .condition
                .as_ref()
                .and_then(|condition| condition.is_met(&summary)),
            reported_bugs: summary.reported_bugs.iter().chain(suspects).collect(),
            lower_bounds: lower_bounds.map(|metric| metric.id).collect(),
            longer_duration_s,
            not_validated: unvalidated::parts(&cell.spec, &summary),
            assumes_elr: summary.has_elected_from_elr && !cell.scenario.file().states_features(),
            files: Vec::new(),
        };
        FinishedRun {
            record,
            summary,
            waits: Vec::new(),
        }
    }
}

/// The results of one producer in one run.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ProducerRecord {
    /// The name of the producer, the clone or the mirror's task.
    pub name: String,
    /// The topic that it writes to; `None` for a mirror's task with several.
    pub topic: Option<String>,
    /// The producer's values, in the order of [`Subset::METRICS`].
    pub metrics: Vec<Option<MetricValue>>,
}

impl ProducerRecord {
    /// Returns a record for each producer of a run; none in a search.
    fn all(cell: &Cell, summary: &RunSummary) -> Vec<Self> {
        if cell.is_searched() {
            return Vec::new();
        }

        let producers = cell.spec.producers.iter().zip(&summary.history.producers);
        let records = producers.enumerate().map(|(index, (producer, findings))| {
            let topic = &cell.spec.topics[producer.topic];
            // The partitions of a topic have consecutive indexes, so a producer outside this range has more topics.
            let first = cell.spec.partition_index((producer.topic, 0)).0;
            let end = first + topic.partitions.len() as u32;
            let has_one_topic =
                first <= findings.partitions.start && findings.partitions.end <= end;

            let own = summary.select(&Subset::Producers(index..index + 1));
            ProducerRecord {
                name: producer.name.clone(),
                topic: has_one_topic.then(|| topic.name.clone()),
                metrics: Subset::METRICS
                    .iter()
                    .map(|id| id.metric().value(&own))
                    .collect(),
            }
        });
        records.collect()
    }
}

/// The lags that one formula reported in one run.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct FormulaRecord {
    /// The name of the formula, such as `corrected-14112`.
    pub name: String,
    /// The recommended formula for the same readers; `None` if the formula serves both mirrors and share groups.
    pub baseline: Option<String>,
    /// The formula's values, in the order of [`Subset::formula_metrics`].
    pub metrics: Vec<Option<MetricValue>>,
}

impl FormulaRecord {
    /// Returns a record for each formula of a run; none in a search.
    fn all(cell: &Cell, summary: &RunSummary) -> Vec<Self> {
        if cell.is_searched() {
            return Vec::new();
        }

        let formulas = cell.spec.lag.formulas_in_use();
        let records = formulas.iter().map(|formula| {
            let name = formula.name().to_owned();
            let own = summary.select(&Subset::Formula(name.clone()));
            let metrics = Subset::formula_metrics()
                .map(|metric| metric.value(&own))
                .collect();

            let baseline = ReaderKind::ALL
                .into_iter()
                .filter(|&kind| cell.spec.lag.formulas(kind).contains(formula))
                .map(Formula::recommended)
                .filter(|recommended| formulas.contains(recommended))
                .map(|recommended| recommended.name().to_owned())
                .exactly_one()
                .ok();
            FormulaRecord {
                name,
                baseline,
                metrics,
            }
        });
        records.collect()
    }

    /// Returns the value of a metric in its unit; `None` if it has none.
    pub(crate) fn value(&self, id: MetricId) -> Option<f64> {
        let index = Subset::formula_metrics().position(|metric| metric.id == id)?;
        self.metrics.get(index)?.map(MetricValue::as_f64)
    }
}

/// The value of a metric for the records that an expectation names.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SubjectValue {
    pub(crate) metric: MetricId,
    /// The value of `of`.
    pub(crate) subject: String,
    pub(crate) value: Option<MetricValue>,
    pub(crate) is_lower_bound: bool,
}

impl SubjectValue {
    /// The harms that a baseline compares for each topic, so that the harm of one topic hides none of another.
    pub(crate) const OF_TOPICS: [MetricId; 3] = [
        MetricId::RecordsLost,
        MetricId::RecordsFailed,
        MetricId::UnavailableMsMax,
    ];

    /// Returns the subject and the records of each topic that only the application's producers write to.
    pub(crate) fn topics(spec: &ClusterSpec) -> impl Iterator<Item = (String, Subset)> {
        let copies = spec
            .lag
            .mirrors
            .iter()
            .flat_map(|mirror| &mirror.partitions);
        let targets: BTreeSet<_> = copies.map(|&(_, (topic, _))| topic).collect();
        let written = spec
            .application_producers()
            .iter()
            .map(|producer| producer.topic);
        written
            .sorted()
            .dedup()
            .filter(move |topic| !targets.contains(topic))
            .map(|index| {
                let (topic, first) = (&spec.topics[index], spec.partition_index((index, 0)).0);
                let partitions = first..first + topic.partitions.len() as u32;
                (
                    format!("topic {}", topic.name),
                    Subset::Topic { index, partitions },
                )
            })
    }

    fn all(cell: &Cell, summary: &RunSummary) -> Vec<Self> {
        let mut values = Vec::new();
        if !matches!(cell.policy.source, Source::FaultTable(_)) {
            return values;
        }
        let mut add = |subject: &str, subset: &Subset, metrics: Vec<MetricId>| {
            let own = summary.select(subset);
            values.extend(metrics.into_iter().map(|id| SubjectValue {
                metric: id,
                subject: subject.to_owned(),
                value: id.metric().value(&own),
                is_lower_bound: id.metric().has_open_wait(&own),
            }));
        };
        for expectation in cell.scenario.expectations() {
            if let Some((subject, subset)) = expectation.subject().zip(expectation.subset()) {
                add(
                    subject,
                    subset,
                    expectation
                        .metrics()
                        .iter()
                        .map(|metric| metric.id)
                        .collect(),
                );
            }
        }
        for (subject, subset) in Self::topics(&cell.spec).filter(|_| cell.measures_topics) {
            add(&subject, &subset, Self::OF_TOPICS.to_vec());
        }
        values
    }
}

/// The part of a run that every command keeps.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RunRecord {
    /// The number of the cell in its plan.
    pub cell: usize,
    /// The seed of the simulation.
    pub seed: u64,
    /// The virtual length of the run, without settling.
    pub duration_ns: u64,
    /// The same with settling.
    #[serde(default)]
    pub(crate) settled_ns: u64,
    /// The number of partitions in all topics.
    #[serde(default)]
    pub(crate) partitions: u64,
    /// What a repetition takes from the [`Budget`](crate::Budget).
    pub cost: u64,
    /// The value of each metric, in the order of [`METRICS`].
    pub metrics: Vec<Option<MetricValue>>,
    /// The results of each producer, in the order of the scenario. Empty in a search, and for a real run.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub producers: Vec<ProducerRecord>,
    /// The results of each formula for the lag, in the order of the reports. Empty in a search, and for a real run.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub formulas: Vec<FormulaRecord>,
    /// In `isrlab worst`: the values for topics and producers that an expectation limits, or that a baseline compares.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub subjects: Vec<SubjectValue>,
    /// The checks of the run's properties, invariants, expectations, faults and harms.
    pub checks: Vec<Check>,
    /// Whether the run meets the condition of `--where`; `None` without one, or if the run does not decide it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) meets_condition: Option<bool>,
    /// The bugs that the brokers' state has shown, although they violate no guarantee.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) reported_bugs: Vec<Defect>,
    /// The metrics whose values are only lower bounds, because a wait never ended.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) lower_bounds: Vec<MetricId>,
    /// If the run was cut short: a duration in seconds that may be long enough. No run has tested it yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) longer_duration_s: Option<u64>,
    /// The parts of the simulator that the run used, and that were not compared with real Kafka.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub not_validated: BTreeSet<String>,
    /// Whether the run elected an eligible leader replica, although its scenario does not state that the cluster has them.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub assumes_elr: bool,
    /// The name and the [checksum](crate::folder::checksum) of each file that the run wrote beside its part.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub files: Vec<(String, u32)>,
}

impl RunRecord {
    /// Returns one line of JSON. Other crates use this instead of serde, so that its code is compiled only once.
    pub fn to_json(&self) -> String {
        serde_json::to_string(self).expect("a record is plain data")
    }

    /// Reads the result of [`Self::to_json`].
    ///
    /// # Errors
    /// If the text is damaged.
    pub fn from_json(json: &str) -> std::io::Result<Self> {
        Ok(serde_json::from_str(json)?)
    }

    /// Returns the exact value of a metric; `None` if it has none.
    pub fn metric(&self, id: MetricId) -> Option<MetricValue> {
        // `METRICS` is in the order of `MetricId`.
        *self.metrics.get(id as usize)?
    }

    /// Returns the value of a metric in its unit; `None` if it has none.
    pub fn value(&self, id: MetricId) -> Option<f64> {
        self.metric(id).map(MetricValue::as_f64)
    }

    /// Returns each share as 0 or 1, and then each metric. It omits those without a value.
    pub fn values(&self) -> impl Iterator<Item = (Statistic, f64)> {
        Statistic::all().filter_map(|statistic| Some((statistic, self.statistic(statistic)?)))
    }

    /// Returns the value of a metric, or 0 or 1 for a share of runs.
    pub(crate) fn statistic(&self, statistic: Statistic) -> Option<f64> {
        match statistic {
            Statistic::Metric(id) => self.value(id),
            Statistic::Share(share) => Some(f64::from(self.value(share.metric)? > 0.0)),
        }
    }

    /// Returns the values that a statistic can have in this run; `None` if nothing limits it.
    pub fn possible(&self, statistic: Statistic) -> Option<Possible> {
        let Some(metric) = statistic.metric() else {
            return Some((0.0, 1.0));
        };
        // A wrong clock can be off by more than the length of the run.
        let is_time = matches!(metric.unit, MetricUnit::Milliseconds | MetricUnit::Moment);
        if !is_time || metric.needs == Component::Timestamps {
            return None;
        }

        let length_ns = match metric.read_at {
            ReadAt::EndOfLoad => self.duration_ns,
            ReadAt::Settled => self.settled_ns,
        };
        let summands = match metric.id {
            MetricId::UnderReplicatedMs
            | MetricId::UnderMinIsrMs
            | MetricId::AtMinIsrMs
            | MetricId::UnavailableMs => self.partitions,
            _ => 1,
        };
        let longest = MetricValue::Nanos(length_ns.saturating_mul(summands));
        Some((0.0, longest.as_f64()))
    }

    /// Returns the results that an experiment needs.
    pub(crate) fn digest(&self) -> RunDigest {
        let violated = self.checks.iter().filter(|check| check.is_violated());
        let causes = violated.clone().filter_map(|check| check.cause?.defect());
        let untested = self.checks.iter().filter(|check| lacks_test(check));
        let values = self.checks.iter().filter_map(|check| {
            let measurement = check.measurement.as_ref()?;
            Some((check.id.expectation()?, measurement.base_value()))
        });

        RunDigest {
            seed: self.seed,
            cost: self.cost,
            settled_ns: self.settled_ns,
            violated: violated.map(|check| check.id.clone()).collect(),
            untested: untested.map(|check| check.id.clone()).collect(),
            values: values.collect(),
            harms: PRICED
                .iter()
                .map(|&metric| self.value(metric).unwrap_or(0.0))
                .collect(),
            reported_bugs: causes.chain(self.reported_bugs.clone()).collect(),
            longer_duration_s: self.longer_duration_s,
        }
    }

    /// Whether the run was cut short, although the scenario does not mean to end that way.
    pub(crate) fn is_cut_short(&self) -> bool {
        let mut checks = self.checks.iter();
        checks.any(|check| check.is(Fact::LongEnough) && !check.is_tested())
    }

    /// Returns the worst outcome of its checks, and at least `Passed`.
    pub fn outcome(&self) -> Outcome {
        Outcome::of(&self.checks)
    }

    /// Returns the checks that this run could not test, although another seed may.
    pub fn lacking_checks(&self) -> impl Iterator<Item = &CheckId> {
        let lacking = self
            .checks
            .iter()
            .filter(|check| check.was_missed_by_seed());
        lacking.map(|check| &check.id)
    }

    /// Like [`Self::outcome`], but of the [lacking checks](Self::lacking_checks) only those in `untested` count.
    pub fn outcome_among_seeds(&self, untested: &[CheckId]) -> Outcome {
        let counts = |check: &&Check| !check.was_missed_by_seed() || untested.contains(&check.id);
        Outcome::of(self.checks.iter().filter(counts))
    }
}

/// Runs a cluster, and judges nothing. Returns `None` if `keep_going`, which gets the virtual time, returned `false`.
///
/// `sample_every` is the virtual time between two samples; `None` takes no samples.
///
/// # Errors
/// If the cluster is invalid or overloads the simulator.
pub fn simulate(
    spec: &ClusterSpec,
    seed: u64,
    sample_every: Option<SimDuration>,
    observer: &mut dyn Observer,
    keep_going: &mut dyn FnMut(SimTime) -> bool,
) -> Result<Option<RunSummary>, RunError> {
    let mut cluster = Simulation::new(spec, seed).map_err(RunError::refused)?;
    match cluster.run(&RunOptions { sample_every }, observer, keep_going) {
        Ok((RunEnd::Finished, summary)) => Ok(Some(summary)),
        Ok((RunEnd::Interrupted, _)) => Ok(None),
        Ok((RunEnd::Overloaded(overload), _)) => Err(RunError::refused(overload)),
        // The summary lists the failed self-check among its violations.
        Err(failure) => Ok(Some(failure.summary)),
    }
}

/// When a run takes the scenario's samples, which costs time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sampling {
    /// Takes samples in any case, because the observer needs them.
    Always,
    /// Takes samples only if an expectation reads them.
    ForChecks,
}

/// Runs a cell with one seed, and evaluates its checks.
///
/// # Errors
/// As for [`simulate`], which also explains `None`.
pub fn run(
    cell: &Cell,
    seed: u64,
    sampling: Sampling,
    observer: &mut dyn Observer,
    keep_going: &mut dyn FnMut(SimTime) -> bool,
) -> Result<Option<FinishedRun>, RunError> {
    let Some(mut run) = run_once(cell, seed, sampling, observer, keep_going)? else {
        return Ok(None);
    };

    let checks = &mut run.record.checks;
    if !cell.is_searched()
        && let Some(listed) = WithLists::of(cell, &run.summary, checks)
    {
        let keep_going = &mut |_| keep_going(cell.spec.end_of_load());
        let repeated = run_once(
            &listed.cell,
            seed,
            Sampling::ForChecks,
            &mut NoObserver,
            keep_going,
        )?;
        let Some(repeated) = repeated else {
            return Ok(None);
        };
        let missing = listed.compare(checks, &repeated.record.checks);
        checks.extend(missing.map(|observation| Check::new(observation, &cell.policy)));
    }
    Ok(Some(run))
}

/// Like [`run`], without the repetition that shows whether the lists of throttled replicas matter.
fn run_once(
    cell: &Cell,
    seed: u64,
    sampling: Sampling,
    observer: &mut dyn Observer,
    keep_going: &mut dyn FnMut(SimTime) -> bool,
) -> Result<Option<FinishedRun>, RunError> {
    let scenario = &cell.scenario;
    let profile = &cell.spec.profile;
    let needs_samples = scenario
        .expectations()
        .iter()
        .any(|expectation| expectation.applies_to(profile) && expectation.needs_samples());
    let sample_every =
        (sampling == Sampling::Always || needs_samples).then(|| scenario.sample_every());

    let mut expectations = ExpectationObserver::new(scenario, profile);
    let observer = &mut Tee::new(&mut expectations, observer);
    let summary = simulate(&cell.spec, seed, sample_every, observer, keep_going)?;
    Ok(summary.map(|summary| FinishedRun::new(cell, seed, &expectations, summary)))
}

/// Like [`run`], and returns only the record. A cell of `isrlab worst` gets the time that it needs to recover.
///
/// # Errors
/// As for [`simulate`].
pub fn run_unobserved(
    cell: &Cell,
    seed: u64,
    keep_going: &mut dyn FnMut(SimTime) -> bool,
) -> Result<Option<RunRecord>, RunError> {
    let mut run_with =
        |cell: &Cell| run(cell, seed, Sampling::ForChecks, &mut NoObserver, keep_going);
    let mut latest = run_with(cell)?;
    if cell.lasts_until_recovery {
        latest = length::until_recovery(cell, latest, run_with)?;
    }
    Ok(latest.map(|run| run.record))
}

/// An event costs one more for each such number of replicas. Measured: 0.14 µs with 3 replicas, and 0.4 to 1.4 µs with 4,500.
const REPLICAS_PER_COST: usize = 300;

/// Returns the cost of one event. It is higher in a wide cluster, because each request covers many partitions.
pub(crate) fn event_cost(spec: &isrlab_sim::spec::ClusterSpec) -> u64 {
    let replicas: usize = spec
        .partitions()
        .map(|partition| partition.replicas.len())
        .sum();
    1 + (replicas / REPLICAS_PER_COST) as u64
}
