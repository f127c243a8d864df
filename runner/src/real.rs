//! Judges a run on real brokers. It has the checks of a simulated run, as far as they were observed.

use isrlab_scenarios::ExpectationObserver;
use isrlab_sim::cluster::{METRICS, RunSummary};
use isrlab_sim::properties::Property::{self, *};

use crate::{Cell, Check, CheckKind, Run, RunRecord, Status};

/// The reason why a real run has not tested a check.
pub const NOT_OBSERVED: &str = "not observed on real brokers";

/// The properties that clients, the controller's log and the final logs decide.
const PROPERTIES: [Property; 6] = [
    AcknowledgedIsKept,
    ReadIsKept,
    NoDuplicates,
    NoReordering,
    LogsAgree,
    Recovers,
];

#[rustfmt::skip]
const OBSERVED_METRICS: &[&str] = &[
    "records_offered", "records_acked", "records_kept", "records_lost", "records_failed", "records_duplicated",
    "records_read", "records_read_then_lost", "produce_wait_ms_max", "leader_changes",
    "isr_shrinks", "isr_expands", "isr_flaps", "isr_stayed_out", "under_replicated_clock_ms",
];

impl RunRecord {
    /// Evaluates a run on real brokers. No violated guarantee counts as expected, and nothing unobserved passes.
    pub fn real(cell: &Cell, summary: RunSummary) -> Self {
        let (scenario, observer) = (&cell.scenario, ExpectationObserver::default());
        let ideal = scenario.evaluate(&cell.spec.profile, &observer, &without_harm(&summary));
        let mut ideal = ideal.into_iter();
        let mut record = Run::new(cell, scenario.seed(), &observer, summary).record;
        let is_observed = |metric: &str| OBSERVED_METRICS.contains(&metric);
        for (value, metric) in record.metrics.iter_mut().zip(METRICS) {
            value.take_if(|_| !is_observed(metric.name));
        }
        record.not_validated.clear();
        record.checks.retain(|check| match check.kind {
            CheckKind::SelfCheck => check.violation.is_some(),
            CheckKind::Harm => is_observed(&check.name),
            _ => true,
        });
        for check in &mut record.checks {
            let reason = match check.kind {
                CheckKind::Guarantee if check.violation.is_some() => {
                    check.status = Status::Violated;
                    continue;
                }
                CheckKind::Guarantee if PROPERTIES.iter().all(|it| it.name() != check.name) => {
                    NOT_OBSERVED
                }
                CheckKind::Expectation => {
                    let ideal = ideal.next().expect("the same expectations apply");
                    let expectation = &scenario.expectations()[ideal.index];
                    let metrics = expectation.metrics();
                    let violates = &scenario.file().expectations[ideal.index].violates;
                    if violates.as_ref().is_some_and(|name| name != "nothing") {
                        check.kind = CheckKind::Probe;
                        "no build has to violate a property"
                    } else if metrics.is_empty()
                        || expectation.is_conditional()
                        || !metrics.iter().all(|it| is_observed(it.name))
                    {
                        NOT_OBSERVED
                    } else if [check.status, ideal.status] == [Status::Violated; 2] {
                        &format!(
                            "it requires harm, which no build has to show; {}",
                            check.evidence
                        )
                    } else {
                        continue;
                    }
                }
                _ => continue,
            };
            (check.status, check.evidence) = (Status::NotTested, reason.to_owned());
        }
        let invariants = scenario.invariants_under(&cell.spec.profile).into_iter();
        record.checks.extend(invariants.map(|it| {
            Check::new(
                CheckKind::Invariant,
                it.name,
                Status::NotTested,
                NOT_OBSERVED,
            )
        }));
        record
    }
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
    [
        history.records.offered,
        history.records.kept,
        history.reads.read,
    ] = [many; 3];
    ideal
}
