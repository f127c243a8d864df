//! Evaluates the `[[expect]]` tables of a scenario against a run.
//!
//! During the run, an [`ExpectationObserver`] collects events and samples. Afterwards each [`Expectation`]
//! compares them, or the run's summary, with its table. The result is an [`ExpectationResult`]: an [`ExpectationStatus`] and its
//! *evidence*, which is a phrase such as `got isr_shrinks = 2, expected isr_shrinks == 0`.
//!
//! A *premise* is something that must happen for a check to test anything. Each type of check has its own,
//! and the key `given` adds one. A check that passes without its premises is reported as not tested.
//!
//! A condition has three truth values: a run *proves* it, *refutes* it, or leaves it *open*. A run that ends 3 s into
//! a recovery refutes `recovery_ms <= 2s`, and leaves `recovery_ms <= 10s` open. `given` changes the status like this:
//!
//! | `given` is | the check passes | the check fails |
//! | --- | --- | --- |
//! | proven, or absent | held | violated |
//! | open | not tested | violated |
//! | refuted, and reads no metric | not tested | violated |
//! | refuted, and reads a metric | not tested | not tested |
//!
//! Overrides that change a built-in scenario *drop* its expectations. These stay in the list, but are not evaluated.

mod condition;
mod events;
mod margin;
mod measurement;
mod metrics;
mod observer;
mod sample;

pub use condition::RunCondition;
pub(crate) use events::{ChangeSeries, EventCheck};
use isrlab_protocol::Profile;
use isrlab_protocol::expression::{Expression, Operator};
use isrlab_protocol::properties::Property;
use isrlab_sim::engine::SimTime;
use isrlab_sim::event::{Cause, PartitionIndex};
use isrlab_sim::history::PartitionViolation;
use isrlab_sim::summary::metric::MetricUnit;
use isrlab_sim::summary::metric::{Metric, MetricId, Premise};
use isrlab_sim::summary::{ReadAt, RunSummary, Subset};
pub use margin::Margin;
pub use measurement::{Measurement, Side};
pub(crate) use metrics::RunQuantity;
pub use observer::ExpectationObserver;
pub(crate) use sample::{SampleCheck, SampleQuantity, SampleScope};

use crate::text::source::SourceSpan;
use crate::{COUNTEREXAMPLE_MARK, ScenarioPart, Subject};

/// One checked `[[expect]]` table.
#[derive(Clone, Debug)]
pub struct Expectation {
    pub(crate) index: usize,
    pub(crate) sentence: String,
    /// The profiles that it applies to; `None` for every profile.
    pub(crate) under: Option<Vec<Profile>>,
    /// Whether it belongs to a built-in scenario that overrides have changed.
    pub(crate) is_dropped: bool,
    /// The user's premise, from the key `given`.
    pub(crate) given: Option<ParsedCondition<RunQuantity>>,
    /// The value of `of`.
    pub(crate) subject: Option<String>,
    /// The producer, topic or partition in `of`.
    pub(crate) named_part: Option<(ScenarioPart, Subject)>,
    pub(crate) check: ExpectationTest,
    /// Why no run can fail it, if that is so. It is then never tested.
    pub(crate) cannot_fail: Option<String>,
    /// The place of the table in the file.
    pub(crate) span: SourceSpan,
}

/// The comparison that an expectation makes.
#[derive(Clone, Debug)]
pub(crate) enum ExpectationTest {
    /// The table does not fit the changed cluster. Only a dropped expectation can have this; otherwise it is an error.
    Invalid,
    /// A condition must hold for the metrics of the whole run.
    Metrics {
        condition: ParsedCondition<RunQuantity>,
        /// The results in `of`; `None` for the whole cluster.
        subset: Option<Subset>,
    },
    /// A condition must hold for the state at one time.
    Sample(SampleCheck),
    /// A partition must have exactly these ISR changes or elections.
    Events(EventCheck),
    /// The run must violate this property, and with this cause if there is one.
    Violates(Property, Option<Cause>),
    /// The run must violate the user's invariant with this name.
    ViolatesInvariant(String),
    /// A partition must violate a property at one time.
    ViolatesAt {
        /// A property, or [`NOTHING`].
        name: &'static str,
        /// The cluster-wide index of the partition.
        partition: PartitionIndex,
        at: SimTime,
    },
}

impl ExpectationTest {
    /// Whether it is a condition that is true for every possible value.
    pub(crate) fn is_always_true(&self, given: Option<&ParsedCondition<RunQuantity>>) -> bool {
        match self {
            // `given` reads the metrics of the whole cluster.
            ExpectationTest::Metrics { condition, subset } => {
                condition.is_always_true(given.filter(|_| subset.is_none()))
            }
            ExpectationTest::Sample(check) => check.is_always_true(),
            _ => false,
        }
    }
}

/// The value of `violates` which says that all sampled properties hold.
const NOTHING: &str = "nothing";

/// A parsed `holds` or `given`. `Q` is the type of the quantities that it can name.
#[derive(Clone, Debug)]
pub(crate) struct ParsedCondition<Q> {
    /// The condition as the user wrote it, on one line.
    pub text: String,
    pub expression: Expression<Q>,
}

impl<Q> ParsedCondition<Q> {
    /// Returns the first operand of `&&` that fails, with its text. The whole condition must fail.
    fn first_failing_clause(
        &self,
        fails: impl Fn(&Expression<Q>) -> bool,
    ) -> (&str, &Expression<Q>) {
        let is_balanced = |text: &str| text.matches('(').count() == text.matches(')').count();
        let mut text = self.text.as_str();
        let mut expression = &self.expression;

        // `a && b && c` is parsed as `(a && b) && c`, so the top operator is the last one outside parentheses.
        while let Expression::Binary(Operator::And, operands) = expression
            && let Some((at, operator)) = text
                .rmatch_indices("&&")
                .find(|&(at, _)| is_balanced(&text[..at]))
        {
            let [left, right] = &**operands;
            if fails(left) {
                text = &text[..at];
                expression = left;
            } else {
                text = &text[at + operator.len()..];
                expression = right;
            }
        }
        (text.trim(), expression)
    }
}

/// Whether a run met an expectation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExpectationStatus {
    /// The check's premise never held, or the run did not get far enough.
    NotTested,
    /// The check had something to test, and passed.
    Held,
    /// The check failed.
    Violated,
}

/// The result of one expectation in one run.
#[derive(Clone, Debug, PartialEq)]
pub struct ExpectationResult {
    /// The index of the expectation among the `[[expect]]` tables, from 0.
    pub index: usize,
    /// Whether the run met it.
    pub status: ExpectationStatus,
    /// The observed values with their units, or the reason why it was not tested.
    pub evidence: String,
    /// The distances from the expectation's limits, the smallest first; empty if it was not tested.
    pub margins: Vec<Margin>,
    /// The value that was compared with a limit; `None` if it was not tested, or has no single value.
    pub measurement: Option<Measurement>,
    /// The metrics in the part of the condition that failed; empty unless a condition on metrics failed.
    pub failed_metrics: Vec<MetricId>,
}

/// Returns the status and the evidence of a check that failed.
fn failure(got: &str, wanted: &str) -> (ExpectationStatus, String) {
    (
        ExpectationStatus::Violated,
        format!("got {got}, expected {wanted}"),
    )
}

/// Returns the status and the evidence of a check whose premise did not hold.
fn never_happened(premise: &str) -> (ExpectationStatus, String) {
    (
        ExpectationStatus::NotTested,
        format!("this never happened: {premise}"),
    )
}

impl Expectation {
    /// Returns the value of `that`: the expectation as a sentence.
    pub fn sentence(&self) -> &str {
        &self.sentence
    }

    /// Returns the value of `of`, such as the name of a partition.
    pub fn subject(&self) -> Option<&str> {
        self.subject.as_deref()
    }

    /// Returns the index of the expectation among the `[[expect]]` tables, from 0.
    pub fn index(&self) -> usize {
        self.index
    }

    /// Returns the metrics in `holds`, each once. None if `of` names a formula, because tables and figures
    /// would show the values of the recommended one.
    pub fn metrics(&self) -> Vec<&'static Metric> {
        match &self.check {
            ExpectationTest::Metrics {
                subset: Some(Subset::Formula(_)),
                ..
            } => Vec::new(),
            ExpectationTest::Metrics { condition, .. } => condition.metrics(),
            _ => Vec::new(),
        }
    }

    /// Returns the producer, topic or partition in `of`, and its records.
    pub fn named_part(&self) -> Option<&(ScenarioPart, Subject)> {
        self.named_part.as_ref()
    }

    /// Returns the indexes of the faults that its `given` names.
    pub fn given_faults(&self) -> impl Iterator<Item = usize> {
        let quantities = self
            .given
            .iter()
            .flat_map(|given| given.expression.quantities());
        quantities.filter_map(|quantity| match quantity {
            RunQuantity::Fault(index) => Some(index),
            RunQuantity::Metric(_) => None,
        })
    }

    /// Whether it says that a property or an invariant is violated, in the run or in the model that the run repeats.
    pub(crate) fn expects_a_violation(&self) -> bool {
        match self.check {
            ExpectationTest::Violates(..) | ExpectationTest::ViolatesInvariant(_) => true,
            ExpectationTest::ViolatesAt { name, .. } if name != NOTHING => true,
            _ => self.sentence.contains(COUNTEREXAMPLE_MARK),
        }
    }

    /// Whether its `given` is not proven, and names a fault that did not happen in this run.
    pub fn awaits_idle_fault(&self, summary: &RunSummary) -> bool {
        let faults = &summary.exercised.faults;
        let is_idle = |index: usize| matches!(faults.get(index), Some((_, 0)));
        let is_unproven = self
            .given
            .as_ref()
            .is_some_and(|given| !given.is_proven(summary));
        is_unproven && self.given_faults().any(is_idle)
    }

    /// Returns the lowest and the highest value that it allows for a metric of the whole cluster, in
    /// the metric's unit. An open end is infinite. `None` if no constant limits the metric.
    pub fn bounds(&self, metric: MetricId) -> Option<(f64, f64)> {
        self.own_bounds(metric).filter(|_| self.subset().is_none())
    }

    /// Like [`Self::bounds`], for the results in `of` if it has that key.
    pub fn own_bounds(&self, metric: MetricId) -> Option<(f64, f64)> {
        let ExpectationTest::Metrics { condition, .. } = &self.check else {
            return None;
        };
        let (low, high) = metrics::limits(&condition.expression, metric);
        (low.is_finite() || high.is_finite()).then_some((low, high))
    }

    /// Whether it demands more than one of something, so that a small copy of the cluster could fail it wrongly.
    pub(crate) fn needs_full_load(&self) -> bool {
        let ExpectationTest::Metrics { condition, .. } = &self.check else {
            return false;
        };
        condition.metrics().iter().any(|metric| {
            !matches!(metric.unit, MetricUnit::Milliseconds | MetricUnit::Moment)
                && metrics::limits(&condition.expression, metric.id).0 > 1.0
        })
    }

    /// Whether it demands at least some value of a metric, and allows any higher one.
    pub fn has_only_lower_limit(&self, metric: MetricId) -> bool {
        let ExpectationTest::Metrics { condition, .. } = &self.check else {
            return false;
        };
        let (low, high) = metrics::limits(&condition.expression, metric);
        low.is_finite() && high.is_infinite()
    }

    /// Whether the expectation needs the scenario's own faults: it names one, or describes the course of the run.
    pub fn needs_own_faults(&self) -> bool {
        let describes_course = match &self.check {
            ExpectationTest::Metrics { .. } => false,
            ExpectationTest::Events(check) => check.expects_a_change(),
            _ => true,
        };
        self.given_faults().next().is_some() || describes_course
    }

    /// Whether the time after a cluster's recovery can decide the result, as for a total, a rate or a percentile.
    ///
    /// It cannot if the expectation only limits maximums, or says that something never happens.
    pub fn needs_whole_duration(&self) -> bool {
        let ExpectationTest::Metrics { condition, .. } = &self.check else {
            return true;
        };
        self.is_conditional() || !metrics::limits_only_extremes(&condition.expression)
    }

    /// Whether `given` reads a metric. Only then can it excuse a failure.
    pub fn is_conditional(&self) -> bool {
        self.given
            .as_ref()
            .is_some_and(|given| !given.metrics().is_empty())
    }

    /// Returns the first operand of `&&` that fails in a run; `None` unless a condition on metrics fails.
    pub fn failed_clause(&self, summary: &RunSummary) -> Option<&str> {
        let ExpectationTest::Metrics { condition, subset } = &self.check else {
            return None;
        };
        let selected = subset.as_ref().map(|subset| summary.select(subset));
        condition.failed_clause(selected.as_ref().unwrap_or(summary))
    }

    /// Returns the profiles in `under`; none if it is about every profile.
    pub fn profiles(&self) -> &[Profile] {
        self.under.as_deref().unwrap_or_default()
    }

    /// Whether `under` includes the profile, even if the expectation is dropped.
    pub fn is_under(&self, profile: &Profile) -> bool {
        self.under
            .as_ref()
            .is_none_or(|under| under.iter().any(|listed| listed.name() == profile.name()))
    }

    /// Whether the expectation must hold in this replay or sweep cell under the profile.
    pub fn applies_to(&self, profile: &Profile) -> bool {
        !self.is_dropped && self.is_under(profile)
    }

    /// Returns the name with which the key `allow` excuses the violation that it expects.
    pub(crate) fn allowed_name(&self) -> Option<String> {
        match &self.check {
            ExpectationTest::Violates(property, None) => Some(property.name().to_owned()),
            // The name of the unknown cause alone would excuse unexplained violations of every property.
            ExpectationTest::Violates(property, Some(cause @ Cause::Unknown)) => {
                Some(format!("{}:{}", property.name(), cause.name()))
            }
            ExpectationTest::Violates(_, Some(cause)) => Some(cause.name().to_owned()),
            ExpectationTest::ViolatesInvariant(name) => Some(name.clone()),
            _ => None,
        }
    }

    /// Whether the expectation names the property of this violation, and its cause if it has one.
    pub(crate) fn expects(&self, violation: &PartitionViolation) -> bool {
        match self.check {
            ExpectationTest::Violates(property, cause) => {
                property == violation.property && cause.is_none_or(|cause| cause == violation.cause)
            }
            _ => false,
        }
    }

    /// Whether its condition requires lost records, as `records_lost >= 1` does.
    pub(crate) fn expects_loss(&self) -> bool {
        match &self.check {
            ExpectationTest::Metrics { condition, .. } => {
                condition.requires_any(&[MetricId::RecordsLost])
            }
            _ => false,
        }
    }

    /// Returns the results in `of`; `None` for the whole cluster.
    pub fn subset(&self) -> Option<&Subset> {
        match &self.check {
            ExpectationTest::Metrics { subset, .. } => subset.as_ref(),
            _ => None,
        }
    }

    /// Returns the property in `violates` and the time in `at`, if it has both.
    pub fn violation_at(&self) -> Option<(Property, SimTime)> {
        match self.check {
            ExpectationTest::ViolatesAt { name, at, .. } => {
                let property = Property::ALL
                    .iter()
                    .find(|property| property.name() == name)?;
                Some((*property, at))
            }
            _ => None,
        }
    }

    /// Whether the run must sample its partitions for this expectation.
    pub fn needs_samples(&self) -> bool {
        match &self.check {
            ExpectationTest::Sample(check) => {
                matches!(check.subject, SampleScope::Partition { .. })
            }
            check => matches!(check, ExpectationTest::ViolatesAt { .. }),
        }
    }

    /// Returns the verdict on a finished run, which `observer` has watched.
    pub(crate) fn evaluate(
        &self,
        summary: &RunSummary,
        observer: &ExpectationObserver,
    ) -> ExpectationResult {
        let is_excused = self.given_excuses_failure(summary);
        let (status, evidence) = match (self.compare(summary, observer), &self.cannot_fail) {
            ((ExpectationStatus::Held, _), Some(reason)) => {
                (ExpectationStatus::NotTested, reason.clone())
            }
            (result, _) => result,
        };

        // An unmet premise voids a pass. A failure stands unless `given` excuses it.
        let (status, evidence) = match self.unmet_premise(summary) {
            Some(premise) if is_excused || status == ExpectationStatus::Held => {
                never_happened(premise)
            }
            _ => (status, evidence),
        };

        let (margins, measurement) = match status {
            ExpectationStatus::Held | ExpectationStatus::Violated => self.values(summary, observer),
            _ => (Vec::new(), None),
        };
        ExpectationResult {
            index: self.index,
            status,
            evidence: match &self.subject {
                Some(subject) => format!("{subject}: {evidence}"),
                None => evidence,
            },
            margins,
            measurement,
            failed_metrics: match status {
                ExpectationStatus::Violated => self.failed_metrics(summary),
                _ => Vec::new(),
            },
        }
    }

    /// Returns the metrics in the first operand of `&&` that the run refutes.
    fn failed_metrics(&self, summary: &RunSummary) -> Vec<MetricId> {
        let ExpectationTest::Metrics { condition, subset } = &self.check else {
            return Vec::new();
        };
        let selected = subset.as_ref().map(|subset| summary.select(subset));
        condition.failed_metrics(selected.as_ref().unwrap_or(summary))
    }

    /// Whether `given` reads a metric, and the run refutes it. A `given` that stays open excuses nothing.
    fn given_excuses_failure(&self, summary: &RunSummary) -> bool {
        self.is_conditional()
            && self
                .given
                .as_ref()
                .is_some_and(|given| given.is_refuted(summary))
    }

    /// Returns the distances from the limits in `holds`, the smallest first, and the value that it limits.
    fn values(
        &self,
        summary: &RunSummary,
        observer: &ExpectationObserver,
    ) -> (Vec<Margin>, Option<Measurement>) {
        if let ExpectationTest::Metrics { condition, subset } = &self.check {
            let selected = subset.as_ref().map(|subset| summary.select(subset));
            let summary = selected.as_ref().unwrap_or(summary);
            return (condition.margins(summary), condition.measurement(summary));
        }

        match observer.samples.get(&self.index) {
            Some(sample) => (sample.margins.clone(), sample.measurement.clone()),
            None => (Vec::new(), None),
        }
    }

    /// Returns the text of the first premise that the run did not meet.
    fn unmet_premise(&self, summary: &RunSummary) -> Option<&str> {
        if let Some(given) = &self.given
            && !given.is_proven(summary)
        {
            return Some(&given.text);
        }

        let premises = match &self.check {
            // Each metric has its own premise, which the condition checks.
            ExpectationTest::Metrics { .. } => Vec::new(),
            ExpectationTest::Events(check) => check.premises(),
            ExpectationTest::Sample(check)
                if matches!(check.subject, SampleScope::Reader { .. }) =>
            {
                vec![Premise::LAG]
            }
            _ => vec![Premise::RAN],
        };
        let unmet = premises
            .iter()
            .find(|premise| !(premise.holds)(summary.at(ReadAt::EndOfLoad)))?;
        Some(unmet.sentence)
    }

    /// Returns the status and the evidence of the check, before [`Self::unmet_premise`] is considered.
    fn compare(
        &self,
        summary: &RunSummary,
        observer: &ExpectationObserver,
    ) -> (ExpectationStatus, String) {
        match &self.check {
            ExpectationTest::Metrics { condition, subset } => {
                let selected = subset.as_ref().map(|subset| summary.select(subset));
                condition.evaluate(selected.as_ref().unwrap_or(summary))
            }
            ExpectationTest::Sample(SampleCheck { at, .. })
            | ExpectationTest::ViolatesAt { at, .. }
                if *at > observer.end_of_load =>
            {
                (
                    ExpectationStatus::NotTested,
                    format!("the run ended before {at}"),
                )
            }
            ExpectationTest::Sample(SampleCheck { at, condition, .. }) => {
                match observer.samples.get(&self.index) {
                    Some(sample) => (sample.status, sample.evidence.clone()),
                    None => failure("no sample", &format!("{} at {at}", condition.text)),
                }
            }
            // `Scenario::evaluate` skips dropped expectations, so no invalid check gets here.
            ExpectationTest::Events(_) | ExpectationTest::Invalid => {
                match observer.events.get(&self.index) {
                    Some(check) => check.evaluate(),
                    None => (
                        ExpectationStatus::Violated,
                        "the run was not observed".to_owned(),
                    ),
                }
            }
            &ExpectationTest::Violates(property, cause) => {
                self.compare_violation(property, cause, summary)
            }
            ExpectationTest::ViolatesInvariant(name) => compare_invariant(name, summary),
            &ExpectationTest::ViolatesAt {
                name,
                partition,
                at,
            } => compare_violation_at(name, partition, at, summary),
        }
    }

    /// Checks that the run violated `property`, and with `cause` if there is one.
    fn compare_violation(
        &self,
        property: Property,
        cause: Option<Cause>,
        summary: &RunSummary,
    ) -> (ExpectationStatus, String) {
        // Prefer a violation with the expected cause. Any other one serves as evidence of the failure.
        let best = summary
            .history
            .violations
            .iter()
            .filter(|found| found.property == property)
            .max_by_key(|found| self.expects(found));
        let got = match best {
            Some(found) => violated(property.name(), Some(found.cause)),
            None => NO_VIOLATION.to_owned(),
        };

        if best.is_some_and(|found| self.expects(found)) {
            (ExpectationStatus::Held, got)
        } else {
            failure(&got, &violated(property.name(), cause))
        }
    }
}

/// Checks that the run violated the user's invariant `name`.
fn compare_invariant(name: &str, summary: &RunSummary) -> (ExpectationStatus, String) {
    let wanted = violated(name, None);
    let result = summary.invariants.iter().find(|result| result.name == name);
    match result.and_then(|result| result.violation.as_ref()) {
        Some(violation) => (
            ExpectationStatus::Held,
            format!("{wanted} at {}", violation.at),
        ),
        None => failure(NO_VIOLATION, &wanted),
    }
}

/// Checks that a partition violated the property `name` at one time, or no property if `name` is [`NOTHING`].
fn compare_violation_at(
    name: &'static str,
    partition: PartitionIndex,
    at: SimTime,
    summary: &RunSummary,
) -> (ExpectationStatus, String) {
    let describe = |names: &[&str]| format!("{} is violated at {at}", names.join(" and "));
    let Some(history) = summary.properties.get(partition.index()) else {
        return failure("no sample", &describe(&[name]));
    };

    let names: &[&str] = match history.violated_at(at) {
        [] => &[NOTHING],
        names => names,
    };
    if names.contains(&name) {
        (ExpectationStatus::Held, describe(names))
    } else {
        failure(&describe(names), &describe(&[name]))
    }
}

const NO_VIOLATION: &str = "no violation of it";

/// Returns a phrase such as `no-divergence is violated (cause: KAFKA-1211)`.
fn violated(name: &str, cause: Option<Cause>) -> String {
    let cause = cause.map(|cause| format!(" (cause: {})", cause.name()));
    format!("{name} is violated{}", cause.unwrap_or_default())
}
