//! Judges a run on real brokers. It has the checks of a simulated run, as far as they were observed.
//!
//! A scenario can expect a bug, but a real build of Kafka may have the fix. So an expectation must not fail because
//! the build did too well. To find those expectations, each is also evaluated on an *ideal* run, which has no harm.
//! For example, `records_lost >= 1` fails on the ideal run too, so its failure on real brokers is void.

use isrlab_protocol::properties::Property;
use isrlab_runner::{
    Cell, Check, CheckId, CheckKind, FinishedRun, Gap, Observation, Observed, RunRecord, Source,
    Void, of_expectation,
};
use isrlab_scenarios::{Expectation, ExpectationObserver, ExpectationStatus};
use isrlab_sim::engine::SimDuration;
use isrlab_sim::event::Cause;
use isrlab_sim::history::ProducerFindings;
use isrlab_sim::summary::metric::OnRealBrokers;
use isrlab_sim::summary::{METRICS, Metric, MetricId, RunSummary};

/// The reason why a real run has not tested a check.
const NOT_OBSERVED: &str = "not observed on real brokers";

/// Whether a real run checks the property of this check.
fn is_checked(check: &Observation) -> bool {
    Property::ALL
        .iter()
        .any(|&property| check.is(property) && property.observability().is_checked())
}

/// What a stalled machine or a failed step of the harness can have caused in a real run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Disturbance {
    /// The run went as planned.
    #[default]
    None,
    /// It can have broken the expectations. A partition is stuck for another reason.
    Limits,
    /// It can also have kept the cluster from recovering. Nothing explains a lost or duplicated record.
    LimitsAndRecovery,
}

impl Disturbance {
    fn explains(self, observation: &Observation) -> bool {
        let is_limit = observation.kind == CheckKind::Expectation;
        observation.is_violated()
            && match self {
                Disturbance::None => false,
                Disturbance::Limits => is_limit,
                Disturbance::LimitsAndRecovery => is_limit || observation.is(Property::Recovers),
            }
    }
}

/// Evaluates a run on real brokers. Nothing that they do not show passes.
pub fn evaluate(cell: &Cell, summary: RunSummary, disturbance: Disturbance) -> RunRecord {
    let scenario = &cell.scenario;
    let profile = &cell.spec.profile;
    // Real brokers send no events to an observer, so no expectation about events is observed.
    let observer = ExpectationObserver::default();
    let ideal_results = scenario.evaluate(profile, &observer, &without_harm(&summary));
    let fails_ideally = |expectation: &Expectation| {
        ideal_results.iter().any(|ideal| {
            ideal.index == expectation.index() && ideal.status == ExpectationStatus::Violated
        })
    };

    let readings = scenario.expectations().iter().map(|expectation| {
        let selected = expectation.subset().map(|subset| summary.select(subset));
        let summary = selected.as_ref().unwrap_or(&summary);
        (
            breaks_limit(summary, expectation),
            counts_damage(summary, expectation),
        )
    });
    let (breaks_limit, counts_damage): (Vec<_>, Vec<_>) = readings.unzip();

    // Read the summary like that of a simulation, in which an expected violation does not cut the run short.
    let mut simulated = cell.clone();
    simulated.policy.source = Source::Simulation;
    let mut record = FinishedRun::new(&simulated, scenario.seed(), &observer, summary).record;
    for (value, metric) in record.metrics.iter_mut().zip(METRICS) {
        if !is_observed(metric) {
            *value = None;
        }
    }
    record.not_validated.clear();
    record.producers.clear();
    record.formulas.clear();

    let observed = record.checks.iter().filter_map(|check| {
        let Some(index) = check.id.expectation() else {
            return observed_part(check);
        };
        let expectation = &scenario.expectations()[index];
        let untested = |gap, reason: &str| {
            of_expectation(scenario, expectation, Observed::NotTested(gap), reason)
        };

        let violates = &scenario.file().expectations[index].violates;
        let demands_harm =
            check.is_violated() && fails_ideally(expectation) && !breaks_limit[index];
        Some(if violates.as_ref().is_some_and(|name| name != "nothing") {
            untested(Gap::Inapplicable, "no build has to violate a property")
        } else if !is_observable(expectation) {
            untested(Gap::Premise, NOT_OBSERVED)
        } else {
            Observation {
                voided_by: demands_harm.then_some(Void::DemandsHarm),
                ..Observation::clone(check)
            }
        })
    });
    let observed = observed.map(|observation| {
        let index = observation.id.expectation();
        let is_explained =
            disturbance.explains(&observation) && !index.is_some_and(|index| counts_damage[index]);
        let disturbed = is_explained.then_some(Void::Disturbance);
        Observation {
            voided_by: observation.voided_by.or(disturbed),
            ..observation
        }
    });
    let invariants = scenario.invariants_under(profile).into_iter();
    let invariants = invariants
        .map(|invariant| Observation::not_tested(CheckId::Invariant(invariant.name), NOT_OBSERVED));

    let seen = observed.chain(invariants);
    let checks = seen.map(|observation| Check::new(observation, &cell.policy));
    record.checks = checks.collect();
    record
}

/// Whether the expectation counts records that were lost or duplicated. No slow machine and no exit explains those.
fn counts_damage(summary: &RunSummary, expectation: &Expectation) -> bool {
    expectation.metrics().iter().any(|metric| {
        let damage = match metric.id {
            MetricId::RecordsLost | MetricId::RecordsKept => MetricId::RecordsLost,
            id @ (MetricId::RecordsDuplicated | MetricId::RecordsReadThenLost) => id,
            _ => return false,
        };
        let count = damage.metric().value(summary);
        count.is_some_and(|count| count.as_f64() > 0.0)
    })
}

/// Whether a metric is worse than the expectation's range. An exact count above 0 is no limit.
fn breaks_limit(summary: &RunSummary, expectation: &Expectation) -> bool {
    expectation.metrics().iter().any(|metric| {
        let Some((low, high)) = expectation.own_bounds(metric.id) else {
            return false;
        };
        let Some(value) = metric.value(summary).map(|value| value.as_f64()) else {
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

fn is_observed(metric: &Metric) -> bool {
    metric.on_real_brokers != OnRealBrokers::Unobserved
}

/// Whether a real run has all values that the expectation needs.
fn is_observable(expectation: &Expectation) -> bool {
    let metrics = expectation.metrics();
    !metrics.is_empty() && !expectation.is_conditional() && metrics.into_iter().all(is_observed)
}

/// Returns the part of a built-in observation that real brokers show, if there is any.
fn observed_part(whole: &Observation) -> Option<Observation> {
    let evidence = match (whole.kind, &whole.id) {
        // A real run only waits for its clients, so the simulation must show whether that is enough.
        (CheckKind::Settling, _) if whole.is_tested() => return None,
        (CheckKind::Settling, _) => format!("in the simulation, {}", whole.evidence),
        (CheckKind::NotSimulated, _) => return None,
        (CheckKind::SelfCheck, _) if whole.violation.is_none() => return None,
        (_, CheckId::Harm(id)) if !is_observed(id.metric()) => return None,
        (CheckKind::Harm, CheckId::Fact(_)) => return None,
        (CheckKind::Guarantee, id) if whole.violation.is_none() && !is_checked(whole) => {
            return Some(Observation::not_tested(id.clone(), NOT_OBSERVED));
        }
        _ => whole.evidence.clone(),
    };
    Some(Observation {
        // In a simulation, `unknown` rules out the known causes. Real brokers do not show most of those.
        cause: whole.cause.filter(|&cause| cause != Cause::Unknown),
        evidence,
        ..whole.clone()
    })
}

/// Returns a run that keeps more records than any real one, and in which nothing else happens.
fn without_harm(real: &RunSummary) -> RunSummary {
    let many = u64::from(u32::MAX);
    let mut ideal = RunSummary {
        records_acked: many,
        requests_acked: many,
        exercised: real.exercised.clone(),
        ..RunSummary::default()
    };
    let history = &mut ideal.history;
    history.records.offered = many;
    history.records.kept = many;
    history.reads.read = many;
    history.latency.count = many;
    history.health.time_to_sync = Some(SimDuration::ZERO);
    history.recovery_time = Some(SimDuration::ZERO);
    for real in &real.history.producers {
        history.producers.push(ProducerFindings {
            // The first partition identifies its topic. No partition has a time in which it could not commit.
            partitions: real.partitions.start..real.partitions.start,
            acks: real.acks,
            records: history.records,
            acknowledged: many,
            ..ProducerFindings::default()
        });
    }
    ideal
}
