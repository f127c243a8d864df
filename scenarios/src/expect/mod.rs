//! Expectations: the checks of `[[expect]]` tables, and their verdicts.

mod events;
mod margin;
mod metrics;
mod observer;
mod sample;

pub(crate) use events::{EventCheck, Series};
use isrlab_sim::engine::SimTime;
use isrlab_sim::event::{Cause, PartitionIndex};
use isrlab_sim::history::Violation;
use isrlab_sim::properties::Property;
use isrlab_sim::protocol::Profile;
use isrlab_sim::protocol::expression::{Expression, Operator};
use isrlab_sim::summary::metric::{Metric, MetricId, Premise};
use isrlab_sim::summary::{ReadAt, RunSummary, Subset};
pub use margin::Margin;
pub(crate) use metrics::RunQuantity;
pub use observer::ExpectationObserver;
pub(crate) use sample::{SampleCheck, SampleQuantity, Subject};
use serde::{Deserialize, Serialize};

use crate::source::Span;

/// One checked `[[expect]]` table.
#[derive(Clone, Debug)]
pub struct Expectation {
    pub(crate) index: usize,
    pub(crate) sentence: String,
    /// The profiles that it applies to; `None` for every profile.
    pub(crate) under: Option<Vec<Profile>>,
    /// Whether it belongs to a built-in scenario that overrides have changed.
    pub(crate) is_dropped: bool,
    pub(crate) given: Option<Condition<RunQuantity>>,
    /// The value of `of`.
    pub(crate) subject: Option<String>,
    pub(crate) check: Check,
    pub(crate) span: Span,
}

#[derive(Clone, Debug)]
pub(crate) enum Check {
    /// The expectation is dropped, and is not valid in the changed cluster.
    Dropped,
    Metrics {
        condition: Condition<RunQuantity>,
        /// The records in `of`; `None` for the whole cluster.
        subset: Option<Subset>,
    },
    Sample(SampleCheck),
    Events(EventCheck),
    Violates(Property, Option<Cause>),
    ViolatesInvariant(String),
    ViolatesAt {
        /// A property, or [`NOTHING`].
        name: &'static str,
        /// The cluster-wide index.
        partition: PartitionIndex,
        at: SimTime,
    },
}

const NOTHING: &str = "nothing";

#[derive(Clone, Debug)]
pub(crate) struct Condition<Q> {
    /// As the user wrote it, on one line.
    pub text: String,
    pub expression: Expression<Q>,
}

impl<Q> Condition<Q> {
    /// Returns the text of the first operand of `&&` that fails. The whole condition must fail.
    fn failed_clause(&self, fails: impl Fn(&Expression<Q>) -> bool) -> &str {
        let is_balanced = |text: &str| text.matches('(').count() == text.matches(')').count();
        let mut text = self.text.as_str();
        let mut expression = &self.expression;
        while let Expression::Binary(Operator::And, operands) = expression
            && let Some((at, _)) = text
                .rmatch_indices("&&")
                .find(|it| is_balanced(&text[..it.0]))
        {
            (text, expression) = if fails(&operands[0]) {
                (&text[..at], &operands[0])
            } else {
                (&text[at + 2..], &operands[1])
            };
        }
        text.trim()
    }
}

/// The result of a check.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Status {
    /// Its premise never held, or the run or search did not get far enough.
    NotTested,
    /// It had something to test, and passed.
    Held,
    /// It is violated, and that was expected or allowed.
    Allowed,
    /// It is violated, and nothing excuses that.
    Violated,
}

/// The result of one expectation in one run.
#[derive(Clone, Debug, PartialEq)]
pub struct Verdict {
    /// Its index among the `[[expect]]` tables, from 0.
    pub index: usize,
    /// Never [`Status::Allowed`].
    pub status: Status,
    /// The observed values with their units, or the reason why it was not tested.
    pub evidence: String,
    /// If it held: the distances from its limits, the smallest first.
    pub margins: Vec<Margin>,
}

const EXPECTED: &str = ", expected ";

fn failure(got: &str, wanted: &str) -> (Status, String) {
    (Status::Violated, format!("got {got}{EXPECTED}{wanted}"))
}

fn never_happened(premise: &str) -> (Status, String) {
    (Status::NotTested, format!("this never happened: {premise}"))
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

    /// Returns its index among the `[[expect]]` tables, from 0.
    pub fn index(&self) -> usize {
        self.index
    }

    /// Returns the metrics in `holds`, each once.
    pub fn metrics(&self) -> Vec<&'static Metric> {
        match &self.check {
            Check::Metrics { condition, .. } => condition.metrics(),
            _ => Vec::new(),
        }
    }

    /// Returns the lowest and the highest value that it allows for a metric of the whole cluster, in
    /// the metric's unit. An open end is infinite. `None` if no constant limits the metric.
    pub fn bounds(&self, metric: MetricId) -> Option<(f64, f64)> {
        let Check::Metrics {
            condition,
            subset: None,
        } = &self.check
        else {
            return None;
        };
        let (low, high) = metrics::limits(&condition.expression, metric);
        (low.is_finite() || high.is_finite()).then_some((low, high))
    }

    /// Whether it needs the scenario's own faults: it names a fault, or describes the course of the run.
    pub fn needs_own_faults(&self) -> bool {
        let describes_course = match &self.check {
            Check::Metrics { .. } => false,
            Check::Events(check) => check.expects_a_change(),
            _ => true,
        };
        let mut given = self.given.iter().flat_map(|it| it.expression.quantities());
        given.any(|it| it.metric().is_none()) || describes_course
    }

    /// Whether the time after a cluster's recovery can decide it, as for a total, a rate or a percentile.
    ///
    /// It cannot if the expectation only limits maximums, or says that something never happens.
    pub fn needs_whole_duration(&self) -> bool {
        let Check::Metrics { condition, .. } = &self.check else {
            return true;
        };
        self.is_conditional() || !metrics::limits_only_extremes(&condition.expression)
    }

    /// Whether `given` reads a metric. Only then can it excuse a failure.
    pub fn is_conditional(&self) -> bool {
        self.given
            .as_ref()
            .is_some_and(|it| !it.metrics().is_empty())
    }

    /// Returns the operand of `&&` that the `evidence` of its failure names, if it is about metrics.
    pub fn failed_clause<'a>(&self, evidence: &'a str) -> Option<&'a str> {
        let (_, clause) = evidence.rsplit_once(EXPECTED)?;
        matches!(self.check, Check::Metrics { .. }).then_some(clause)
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

    /// Whether it must hold in this replay or sweep cell under the profile.
    pub fn applies_to(&self, profile: &Profile) -> bool {
        !self.is_dropped && self.is_under(profile)
    }

    /// Returns the name with which the key `allow` excuses the violation that it expects.
    pub(crate) fn allowed_name(&self) -> Option<String> {
        match &self.check {
            Check::Violates(property, None) => Some(property.name().to_owned()),
            Check::Violates(property, Some(cause @ Cause::Unknown)) => {
                Some(format!("{}:{}", property.name(), cause.name()))
            }
            Check::Violates(_, Some(cause)) => Some(cause.name().to_owned()),
            Check::ViolatesInvariant(name) => Some(name.clone()),
            _ => None,
        }
    }

    /// Whether it expects a violation. It must name the property; for a loss that the settings
    /// allow, a condition that requires lost records is enough.
    pub(crate) fn expects(&self, violation: &Violation) -> bool {
        match &self.check {
            Check::Violates(property, cause) => {
                *property == violation.property && cause.is_none_or(|it| it == violation.cause)
            }
            Check::Metrics { condition, .. } => {
                violation.allowed_by.is_some() && condition.requires_any(&[MetricId::RecordsLost])
            }
            _ => false,
        }
    }

    /// Returns the property in `violates` and the time in `at`, if it has both.
    pub fn violation_at(&self) -> Option<(Property, SimTime)> {
        match self.check {
            Check::ViolatesAt { name, at, .. } => {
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
            Check::Sample(check) => matches!(check.subject, Subject::Partition { .. }),
            check => matches!(check, Check::ViolatesAt { .. }),
        }
    }

    pub(crate) fn evaluate(&self, summary: &RunSummary, observer: &ExpectationObserver) -> Verdict {
        let is_excused =
            self.is_conditional() && self.given.as_ref().is_some_and(|it| it.is_false(summary));
        let (status, evidence) =
            match (self.compare(summary, observer), self.unmet_premise(summary)) {
                (_, Some(premise)) if is_excused => never_happened(premise),
                ((Status::Held, _), Some(premise)) => never_happened(premise),
                (result, _) => result,
            };
        Verdict {
            index: self.index,
            status,
            evidence: match &self.subject {
                Some(subject) => format!("{subject}: {evidence}"),
                None => evidence,
            },
            margins: match status {
                Status::Held | Status::Violated => self.margins(summary, observer),
                _ => Vec::new(),
            },
        }
    }

    fn margins(&self, summary: &RunSummary, observer: &ExpectationObserver) -> Vec<Margin> {
        match &self.check {
            Check::Metrics { condition, subset } => {
                let selected = subset.as_ref().map(|subset| summary.select(subset));
                condition.margins(selected.as_ref().unwrap_or(summary))
            }
            _ => observer
                .samples
                .get(&self.index)
                .map_or(Vec::new(), |it| it.margins.clone()),
        }
    }

    fn unmet_premise(&self, summary: &RunSummary) -> Option<&str> {
        let premises = match &self.check {
            // Each metric has its own.
            Check::Metrics { .. } => Vec::new(),
            Check::Events(check) => check.premises(),
            Check::Sample(_) if !self.needs_samples() => vec![Premise::LAG],
            _ => vec![Premise::RAN],
        };
        match &self.given {
            Some(given) if !given.is_certain(summary) => Some(&given.text),
            _ => Some(
                premises
                    .iter()
                    .find(|it| !(it.holds)(summary.at(ReadAt::EndOfLoad)))?
                    .sentence,
            ),
        }
    }

    fn compare(&self, summary: &RunSummary, observer: &ExpectationObserver) -> (Status, String) {
        match &self.check {
            Check::Metrics { condition, subset } => {
                let selected = subset.as_ref().map(|subset| summary.select(subset));
                condition.evaluate(selected.as_ref().unwrap_or(summary))
            }
            Check::Sample(SampleCheck { at, .. }) | Check::ViolatesAt { at, .. }
                if *at > observer.end_of_load =>
            {
                (Status::NotTested, format!("the run ended before {at}"))
            }
            Check::Sample(SampleCheck { at, condition, .. }) => {
                let found = observer
                    .samples
                    .get(&self.index)
                    .map(|it| it.result.clone());
                let wanted = format!("{} at {at}", condition.text);
                found.unwrap_or_else(|| failure("no sample", &wanted))
            }
            Check::Events(_) | Check::Dropped => match observer.events.get(&self.index) {
                Some(check) => check.evaluate(),
                None => (Status::Violated, "the run was not observed".to_owned()),
            },
            Check::Violates(property, cause) => {
                let same = summary
                    .history
                    .violations
                    .iter()
                    .filter(|it| it.property == *property);
                let best = same.max_by_key(|it| self.expects(it));
                let got = best.map_or(NO_VIOLATION.into(), |it| {
                    violated(property.name(), Some(it.cause))
                });
                if best.is_some_and(|it| self.expects(it)) {
                    (Status::Held, got)
                } else {
                    failure(&got, &violated(property.name(), *cause))
                }
            }
            Check::ViolatesInvariant(name) => {
                let mut results = summary.invariants.iter();
                let wanted = violated(name, None);
                let first = results
                    .find(|it| it.name == *name)
                    .and_then(|it| it.violation.as_ref());
                match first {
                    Some(it) => (Status::Held, format!("{wanted} at {}", it.at)),
                    None => failure(NO_VIOLATION, &wanted),
                }
            }
            &Check::ViolatesAt {
                name,
                partition,
                at,
            } => {
                let describe =
                    |names: &[&str]| format!("{} is violated at {at}", names.join(" and "));
                let names = match summary
                    .properties
                    .get(partition.index())
                    .map(|it| it.violated_at(at))
                {
                    None => return failure("no sample", &describe(&[name])),
                    Some([]) => &[NOTHING],
                    Some(names) => names,
                };
                if names.contains(&name) {
                    (Status::Held, describe(names))
                } else {
                    failure(&describe(names), &describe(&[name]))
                }
            }
        }
    }
}

const NO_VIOLATION: &str = "no violation of it";

fn violated(name: &str, cause: Option<Cause>) -> String {
    let cause = cause.map(|cause| format!(" (cause: {})", cause.name()));
    format!("{name} is violated{}", cause.unwrap_or_default())
}
