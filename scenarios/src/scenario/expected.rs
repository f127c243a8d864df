//! Says what a [`Scenario`] expects of a run, and evaluates those expectations.

use isrlab_protocol::Profile;
use isrlab_protocol::properties::Property;
use isrlab_sim::engine::SimTime;
use isrlab_sim::event::Cause;
use isrlab_sim::history::PartitionViolation;
use isrlab_sim::summary::{MetricId, RunSummary, Subset};

use super::Scenario;
use crate::build::run_condition;
use crate::expect::{
    Expectation, ExpectationObserver, ExpectationResult, ExpectationTest, RunCondition,
};
use crate::text::diagnostic::LoadError;

impl Scenario {
    /// Parses the argument of an `option` as a condition on the metrics of a run, like `holds`.
    ///
    /// # Errors
    /// If it has a mistake, or has the same result for every run.
    pub fn condition(&self, text: &str, option: &str) -> Result<RunCondition, LoadError> {
        run_condition(text, &self.blueprint.root)
            .map_err(|problem| problem.in_argument(option, text))
    }

    /// Whether the scenario expects `violation`, which occurred in the run that `summary` describes. An expectation
    /// counts even if a [demonstration](Scenario::is_demonstration) has dropped it.
    ///
    /// One Kafka bug often violates several properties. So `violation` also counts as expected if the run has an
    /// expected violation with the same known cause. There are two exceptions:
    ///
    /// - A violation that a setting such as `acks=1` allows (`allowed_by`) does not excuse a broken guarantee.
    /// - A violation of `candidates-complete` only shows a risk of data loss, so it excuses no other violation.
    pub fn expects(
        &self,
        profile: &Profile,
        violation: &PartitionViolation,
        summary: &RunSummary,
    ) -> bool {
        let is_expected = |violation: &PartitionViolation| {
            self.in_force(profile, summary)
                .any(|expectation| expectation.expects(violation))
        };
        if is_expected(violation) || self.expects_loss(profile, violation, summary) {
            return true;
        }
        if violation.cause == Cause::Unknown {
            return false;
        }

        let implies = |other: &PartitionViolation| {
            other.cause == violation.cause
                && other.property != Property::CandidatesComplete
                && (other.allowed_by.is_none() || violation.allowed_by.is_some())
        };
        summary
            .history
            .violations
            .iter()
            .any(|other| implies(other) && is_expected(other))
    }

    /// Whether a setting such as `acks=1` allows `violation`, and the scenario expects to lose the affected records.
    fn expects_loss(
        &self,
        profile: &Profile,
        violation: &PartitionViolation,
        summary: &RunSummary,
    ) -> bool {
        if violation.allowed_by.is_none() {
            return false;
        }

        let expecting = self
            .in_force(profile, summary)
            .filter(|expectation| expectation.expects_loss());
        let subsets: Option<Vec<&Subset>> = expecting.map(Expectation::subset).collect();
        // An expectation that names no subset of the records covers all records.
        subsets.is_none_or(|subsets| Subset::own_loss(&subsets, violation, &summary.history))
    }

    /// Returns the expectations for `profile` whose preconditions (the `given` key) are all proven by the run.
    fn in_force(
        &self,
        profile: &Profile,
        summary: &RunSummary,
    ) -> impl Iterator<Item = &Expectation> {
        self.expectations().iter().filter(move |expectation| {
            expectation.is_under(profile)
                && expectation
                    .given
                    .iter()
                    .all(|condition| condition.is_proven(summary))
        })
    }

    /// Whether the scenario expects this run to violate the invariant `name`. See [`Scenario::expects`].
    pub fn expects_invariant(&self, profile: &Profile, name: &str, summary: &RunSummary) -> bool {
        self.in_force(profile, summary)
            .any(|expectation| matches!(&expectation.check, ExpectationTest::ViolatesInvariant(invariant) if invariant == name))
    }

    /// Whether the scenario demonstrates a violation under some profile, even if it has dropped that expectation.
    pub fn expects_a_violation(&self) -> bool {
        let mut expectations = self.expectations().iter();
        expectations.any(Expectation::expects_a_violation)
    }

    /// Whether an expectation says that records fail in this run, as `records_failed >= 1` does.
    pub fn expects_failed_records(&self, profile: &Profile, summary: &RunSummary) -> bool {
        self.in_force(profile, summary)
            .any(|expectation| match &expectation.check {
                ExpectationTest::Metrics { condition, .. } => {
                    condition.requires_any(MetricId::FAILURES)
                }
                _ => false,
            })
    }

    /// Returns a metric that meets an expectation's limit only because it was read when the load ended, although it
    /// kept rising afterwards.
    pub fn rising_metric(&self, profile: &Profile, summary: &RunSummary) -> Option<MetricId> {
        self.in_force(profile, summary)
            .filter(|expectation| expectation.applies_to(profile))
            .find_map(|expectation| match &expectation.check {
                ExpectationTest::Metrics {
                    condition,
                    subset: None,
                } => condition.rising_metric(summary),
                _ => None,
            })
    }

    /// Checks the expectations that apply to `profile` after a run that `observer` watched.
    pub fn evaluate(
        &self,
        profile: &Profile,
        observer: &ExpectationObserver,
        summary: &RunSummary,
    ) -> Vec<ExpectationResult> {
        let applying = self
            .expectations()
            .iter()
            .filter(|expectation| expectation.applies_to(profile));
        applying
            .map(|expectation| expectation.evaluate(summary, observer))
            .collect()
    }
}

impl ExpectationObserver {
    /// Returns an observer for one run of `scenario` under `profile`.
    pub fn new(scenario: &Scenario, profile: &Profile) -> Self {
        Self::for_expectations(
            scenario.expectations(),
            profile,
            SimTime::ZERO + scenario.duration(),
            scenario
                .file()
                .brokers
                .iter()
                .any(|broker| broker.fetches.is_some()),
        )
    }
}
