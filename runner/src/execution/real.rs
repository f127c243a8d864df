//! Judges a run on real brokers. It has the checks of a simulated run, as far as they were observed.
//!
//! A scenario can expect a bug, but a real build of Kafka may have the fix. So an expectation must not fail because
//! the build did too well. To find those expectations, each is also evaluated on an *ideal* run, which has no harm.
//! For example, `records_lost >= 1` fails on the ideal run too, so its failure on real brokers is skipped.

use isrlab_protocol::properties::Property;
use isrlab_scenarios::{Expectation, ExpectationObserver};
use isrlab_sim::event::Cause;
use isrlab_sim::history::PartitionViolation;
use isrlab_sim::summary::metric::OnRealBrokers;
use isrlab_sim::summary::{METRICS, Metric, RunSummary};
use serde::Serialize;

use crate::execution::results::no_run_uses;
use crate::{
    Cell, Check, CheckId, CheckKind, FinishedRun, Gate, Outcome, Plan, PlanResults, RunRecord,
    Status,
};

/// The reason why a real run has not tested a check.
const NOT_OBSERVED: &str = "not observed on real brokers";

/// Whether a real run checks the property of this check.
fn is_checked(check: &Check) -> bool {
    Property::ALL
        .iter()
        .any(|&property| check.is(property) && property.observability().is_checked())
}

/// The facts about runs on real brokers that [`PlanResults`] lacks.
#[derive(Debug, Default, Serialize)]
pub struct Reproduction {
    /// The version of the build.
    pub kafka: String,
    /// Whether other classes were loaded before its own.
    pub is_patched: bool,
    /// The defects that were fixed, both in the build and in the simulations of `comparison`.
    pub fixed: Vec<&'static str>,
    /// The outcome of each finished run, in order.
    pub outcomes: Vec<Outcome>,
    /// The number of the first run with the worst outcome, from 1.
    pub compared_run: u64,
    /// A sentence for each fault of that run that ended over a second later than planned.
    pub late_faults: Vec<String>,
    /// How often a controller resigned after an exception in that run.
    pub controller_resignations: usize,
    /// The results of `compared_run` beside their prediction; empty if the simulations did not finish.
    pub comparison: Vec<PredictionRow>,
    /// The most serious violation of a guarantee in the simulation.
    #[serde(skip)]
    pub simulated: Option<PartitionViolation>,
}

/// One result of a real run beside its prediction.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct PredictionRow {
    /// The name of the metric, if there is one.
    /// The time of an event counts from the fault before it, which the name gives.
    pub name: String,
    /// A number, a text or `never`.
    pub real: String,
    /// The range of the seeds, or their distinct values.
    pub simulated: String,
    /// The width of the range as a share of its larger end, or the number of distinct values.
    pub width: String,
    /// Whether the real value matches the prediction. A number must be in the range, widened by 15 % and for times
    /// by at least 1 s. Any other value must occur in a seed.
    pub agrees: bool,
    /// Whether the real run and all seeds have 0 or `none`.
    pub is_trivial: bool,
}

impl Cell {
    /// Ignores the scenario's key `allow`, because real brokers get no excuse.
    #[must_use]
    pub fn without_excuses(mut self) -> Self {
        self.gate = Gate::default();
        self
    }
}

impl PlanResults {
    /// Adds up runs on real brokers, under the one profile of their build.
    /// No seed selects such a run, so only `command` repeats it.
    ///
    /// # Errors
    /// The first error among `records`.
    pub fn of_real<E>(
        plan: &Plan,
        command: String,
        records: impl IntoIterator<Item = Result<RunRecord, E>>,
    ) -> Result<Self, E> {
        let results = PlanResults::add_up(plan, command, records)?;

        let profile = &plan.profiles[0];
        let applies = |expectation: &Expectation| expectation.is_under(profile);
        let untested = if plan.scenario.expectations().iter().any(applies) {
            results.untested(
                results
                    .unchecked()
                    .filter(|expectation| applies(expectation)),
                no_run_uses,
            )
        } else {
            let name = profile.name();
            let reason = format!("none of the scenario's expectations applies to {name}");
            // One check is enough to say that.
            let first = results.unchecked().next();
            first
                .map(|expectation| results.skipped(expectation, reason))
                .into_iter()
                .collect::<Vec<_>>()
        };
        Ok(results.finish(Some(plan.runs()), untested))
    }
}

impl RunRecord {
    /// Evaluates a run on real brokers. No violated guarantee counts as expected, and nothing unobserved passes.
    pub fn real(cell: &Cell, summary: RunSummary) -> Self {
        let scenario = &cell.scenario;
        // Real brokers send no events to an observer. The expectations that need events are skipped below.
        let observer = ExpectationObserver::default();
        let ideal_verdicts =
            scenario.evaluate(&cell.spec.profile, &observer, &without_harm(&summary));
        let mut record = FinishedRun::new(cell, scenario.seed(), &observer, summary).record;

        for (value, metric) in record.metrics.iter_mut().zip(METRICS) {
            if !is_observed(metric) {
                *value = None;
            }
        }
        record.not_validated.clear();
        record.producers.clear();
        record.formulas.clear();

        let mut checks = std::mem::take(&mut record.checks);
        checks.retain_mut(keep_observed);
        let expectations = checks
            .iter_mut()
            .filter(|check| check.kind == CheckKind::Expectation);
        // Both lists come from `Scenario::evaluate` under the same profile, so they have the same order.
        for (check, ideal) in expectations.zip(ideal_verdicts) {
            let expectation = &scenario.expectations()[ideal.index];
            let violates = &scenario.file().expectations[ideal.index].violates;
            let metrics = expectation.metrics();
            let is_unobserved = metrics.is_empty()
                || expectation.subject().is_some()
                || expectation.is_conditional()
                || !metrics.iter().all(|metric| is_observed(metric));
            let ideal_fails_too =
                check.status == Status::Violated && ideal.status == Status::Violated;

            if violates.as_ref().is_some_and(|name| name != "nothing") {
                // An untested probe does not affect the outcome, even with `--strict`.
                check.kind = CheckKind::Probe;
                check.skip("no build has to violate a property");
            } else if is_unobserved {
                check.skip(NOT_OBSERVED);
            } else if ideal_fails_too && !record.breaks_limit(expectation) {
                let reason = "it requires a problem or an exact count, which no build has to show";
                check.skip(format!("{reason}; {}", check.evidence));
            }
        }

        for invariant in scenario.invariants_under(&cell.spec.profile) {
            checks.push(Check::not_tested(
                CheckId::Invariant(invariant.name),
                NOT_OBSERVED,
            ));
        }
        RunRecord { checks, ..record }
    }

    /// Whether a metric is worse than the expectation's range. An exact count above 0 is no limit.
    fn breaks_limit(&self, expectation: &Expectation) -> bool {
        expectation.metrics().iter().any(|metric| {
            let Some((low, high)) = expectation.bounds(metric.id) else {
                return false;
            };
            let Some(value) = self.value(metric.id) else {
                return false;
            };

            let is_exact_count = low == high && low > 0.0;
            let is_benefit = metric.on_real_brokers == OnRealBrokers::Benefit;
            let is_worse = if is_benefit {
                value < low
            } else {
                value > high
            };
            is_worse && !is_exact_count
        })
    }
}

fn is_observed(metric: &Metric) -> bool {
    metric.on_real_brokers != OnRealBrokers::Unobserved
}

/// Reduces a built-in check to the part that was observed. Returns whether any part remains.
fn keep_observed(check: &mut Check) -> bool {
    // In a simulation, `unknown` rules out the known causes. Real brokers do not show most of those.
    check.cause.take_if(|cause| *cause == Cause::Unknown);
    match check.kind {
        // A real run only waits for its clients, so the simulation must show whether that is enough.
        CheckKind::Settling if check.status == Status::Held => return false,
        CheckKind::Settling => check.evidence.insert_str(0, "in the simulation, "),
        CheckKind::SelfCheck => return check.violation.is_some(),
        CheckKind::Harm | CheckKind::UncoveredHarm => {
            return matches!(check.id, CheckId::Harm(id) if is_observed(id.metric()));
        }
        // This also fails a violation that the scenario expects.
        CheckKind::Guarantee if check.violation.is_some() => check.status = Status::Violated,
        CheckKind::Guarantee if !is_checked(check) => check.skip(NOT_OBSERVED),
        _ => {}
    }
    true
}

/// Returns a run that keeps more records than any real one, and in which nothing else happens.
fn without_harm(real: &RunSummary) -> RunSummary {
    let many = u64::from(u32::MAX);
    let mut ideal = RunSummary {
        records_acked: many,
        exercised: real.exercised.clone(),
        ..RunSummary::default()
    };
    let history = &mut ideal.history;
    history.records.offered = many;
    history.records.kept = many;
    history.reads.read = many;
    ideal
}
