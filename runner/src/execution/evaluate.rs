//! Turns the summary of a run into [`Observation`]s.
//!
//! They cover the built-in properties, the user's invariants and expectations, and whether each fault happened.
//! They also note each *harm*: trouble that violates no promise of Kafka, such as an outage. A harm never fails a run.

use isrlab_protocol::Acks;
use isrlab_protocol::formula::LagInput;
use isrlab_protocol::membership::IsrRule;
use isrlab_protocol::properties::Property;
use isrlab_scenarios::{
    Expectation, ExpectationObserver, ExpectationResult, ExpectationStatus, Safeguard, Scenario,
};
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::event::{Allowance, Cause, Evaluation};
use isrlab_sim::history;
use isrlab_sim::spec::invariant::InvariantSpec;
use isrlab_sim::summary::metric::{Component, OverSeeds};
use isrlab_sim::summary::{
    DownForGood, FormulaViolation, InvariantResult, LimitKind, MetricId, ReadAt, RestartLoop,
    RunSummary,
};
use itertools::{Itertools, chain};

use crate::{
    Cell, CheckId, CheckKind, Fact, Foreseen, Gap, InvariantFacts, MAIN_METRICS, MainMetric,
    Observation, Observed, Violation,
};
use isrlab_verdicts::harm::value;

const SECOND_NS: u64 = 1_000_000_000;
/// A longer controlled shutdown is a harm. The text of [`Fact::SlowShutdown`] names this limit.
const SLOW_SHUTDOWN_NS: u64 = 60 * SECOND_NS;
/// A formula may have no value for this long, for example before its first report.
const LAG_UNKNOWN_MS: f64 = 1_000.0;
/// A cluster keeps up if it appends this share of the offered records. A higher share would report milder overloads.
const KEEPING_UP_SHARE: f64 = 0.95;

/// Returns the observations of a run that reached its end.
pub(crate) fn observations(
    cell: &Cell,
    expectations: &ExpectationObserver,
    summary: &RunSummary,
) -> Vec<Observation> {
    let scenario = &cell.scenario;
    let mut seen = violated_properties(cell, summary);
    seen.extend(other_properties(cell, summary));
    for result in &summary.invariants {
        seen.push(invariant(cell, summary, result));
    }

    for result in scenario.evaluate(&cell.spec.profile, expectations, summary) {
        if result.status == ExpectationStatus::Held
            && let Some((property, at)) = scenario.expectations()[result.index].violation_at()
        {
            add_expected_violation(&mut seen, property, at);
        }
        seen.push(expectation(scenario, summary, result));
    }

    // A pass means less if a fault, a formula or the whole run had nothing to do.
    seen.extend(faults(summary));
    for formula in &cell.spec.lag.own_formulas {
        if summary.lag.formula(&formula.name).max.is_none() {
            let id = CheckId::Formula(formula.name.to_string());
            let reason = "its inputs were never all known (see lag.csv)";
            seen.push(Observation::not_tested(id, reason));
        }
    }
    seen.extend(unknown_lag(cell, summary, &seen));
    if summary.events == 0 {
        let advice = "choose a longer --duration";
        seen.push(Observation::not_tested(Fact::NothingRan, advice));
    }

    for row in MAIN_METRICS {
        if !row.is_harm_in(&cell.spec, summary) {
            continue;
        }
        let kind = if row.warning.is_some() && !is_covered(row, cell, summary, &seen) {
            CheckKind::UncoveredHarm
        } else {
            CheckKind::Harm
        };
        let evidence = match row.metric {
            MetricId::BrokersNotBack => describe_absences(cell, summary),
            _ => String::new(),
        };
        seen.push(Observation {
            kind,
            ..Observation::new(CheckId::Harm(row.metric), Observed::Noted, evidence)
        });
    }
    let harms = other_harms(cell, summary);
    seen.extend(harms.map(|fact| Observation::new(fact, Observed::Noted, "")));
    seen.extend(restart_loops(summary));
    seen
}

/// Names each broker that the supervisor killed again and again while it started.
fn restart_loops(summary: &RunSummary) -> Option<Observation> {
    let mut clauses = summary
        .restart_loops
        .iter()
        .map(|RestartLoop { broker, kills }| {
            format!("the probe killed {kills} starts of broker {broker} in a row")
        });
    (!summary.restart_loops.is_empty())
        .then(|| Observation::new(Fact::RestartLoop, Observed::Noted, clauses.join("; ")))
}

/// Names each broker that never came back after a restart, and the partitions that miss it.
fn describe_absences(cell: &Cell, summary: &RunSummary) -> String {
    let mut clauses = summary
        .brokers_not_back
        .iter()
        .map(|DownForGood { id, partitions }| match partitions[..] {
            [] => format!("broker {id} never came back"),
            [only] => format!(
                "broker {id} never came back, and {} ends without a full ISR",
                cell.layout.partitions[only]
            ),
            _ => format!(
                "broker {id} never came back, and {} of its partitions end without a full ISR",
                partitions.len()
            ),
        });
    clauses.join("; ")
}

/// Creates an observation about one of the scenario's expectations, with its sentence and its place.
pub fn of_expectation(
    scenario: &Scenario,
    expectation: &Expectation,
    result: Observed,
    evidence: impl Into<String>,
) -> Observation {
    Observation {
        name: expectation.sentence().to_owned(),
        place: scenario.location_of(expectation),
        ..Observation::new(CheckId::Expectation(expectation.index()), result, evidence)
    }
}

/// Converts the result of an expectation.
pub(crate) fn expectation(
    scenario: &Scenario,
    summary: &RunSummary,
    result: ExpectationResult,
) -> Observation {
    let expectation = &scenario.expectations()[result.index];
    let observed = match result.status {
        ExpectationStatus::Held => Observed::Held,
        ExpectationStatus::Violated => Observed::Violated(Foreseen::No),
        ExpectationStatus::NotTested if expectation.awaits_idle_fault(summary) => {
            Observed::NotTested(Gap::Fault)
        }
        ExpectationStatus::NotTested => Observed::NotTested(Gap::Premise),
    };

    let limits_losses = result.failed_metrics.contains(&MetricId::RecordsLost);
    let losses = summary.history.losses.iter().flat_map(allowances_of);
    Observation {
        allowing_settings: allowing_settings(losses.filter(|_| limits_losses)),
        margins: result.margins,
        measurement: result.measurement.map(Box::new),
        ..of_expectation(scenario, expectation, observed, result.evidence)
    }
}

/// Observes whether each fault happened.
fn faults(summary: &RunSummary) -> impl Iterator<Item = Observation> {
    let exercised = &summary.exercised;
    exercised.faults.iter().map(|(name, count)| {
        let id = CheckId::Fault(name.to_string());
        if *count > 0 {
            Observation::held(id)
        } else {
            let reason = exercised.idle_faults.get(name).cloned().unwrap_or_default();
            Observation::new(id, Observed::NotTested(Gap::Fault), reason)
        }
    })
}

/// Returns an observation if a limit on the reported lag held, although its formula had no value for some time.
fn unknown_lag(cell: &Cell, summary: &RunSummary, seen: &[Observation]) -> Option<Observation> {
    let held = seen
        .iter()
        .filter(|observation| observation.result == Observed::Held);
    let indexes = held.filter_map(|observation| observation.id.expectation());
    let expectations = indexes.map(|index| &cell.scenario.expectations()[index]);
    let limits = expectations.filter(|expectation| {
        let metrics = expectation.metrics();
        metrics
            .iter()
            .any(|metric| metric.needs == Component::Formulas)
    });

    let times_ms = limits.map(|expectation| match expectation.subset() {
        Some(subset) => value(MetricId::ReportedLagUnknownMs, &summary.select(subset)),
        None => value(MetricId::ReportedLagUnknownMs, summary),
    });
    let longest_ms = times_ms.fold(0.0, f64::max);
    (longest_ms > LAG_UNKNOWN_MS).then(|| {
        let evidence = format!("{:.1} s", longest_ms / 1e3);
        Observation::new(Fact::LagUnknown, Observed::Noted, evidence)
    })
}

/// Returns the allowance of a loss. A low `acks` allows it too, even if faults have destroyed the copies.
fn allowances_of(loss: &history::LostRecords) -> impl Iterator<Item = Option<Allowance>> {
    let by_acks = match (loss.allowed_by, loss.acks) {
        (Some(Allowance::DestroyedCopies(_)), Acks::None) => Some(Allowance::AcksZero),
        (Some(Allowance::DestroyedCopies(_)), Acks::Leader) => Some(Allowance::AcksOne),
        _ => None,
    };
    chain!([loss.allowed_by], by_acks.map(Some))
}

/// Returns the settings behind the `allowances` of some losses; `None` without a loss, or if one is not allowed.
fn allowing_settings(
    allowances: impl Iterator<Item = Option<Allowance>>,
) -> Option<Vec<Safeguard>> {
    let allowances: Vec<Allowance> = allowances.collect::<Option<_>>()?;
    let settings = allowances.iter().copied().filter_map(Safeguard::behind);
    (!allowances.is_empty()).then(|| settings.dedup().collect())
}

/// Reports a property that was violated at one moment, unless the history shows a violation too.
fn add_expected_violation(seen: &mut Vec<Observation>, property: Property, at: SimTime) {
    seen.retain(|observation| !observation.is(property) || observation.is_violated());
    if !seen.iter().any(|observation| observation.is(property)) {
        let result = Observed::Violated(Foreseen::Expected);
        seen.push(Observation::new(property, result, format!("at {at}")));
    }
}

/// Returns whether a violation was known before the run.
fn foreseen(cell: &Cell, summary: &RunSummary, found: &history::PartitionViolation) -> Foreseen {
    // For example, every election before Kafka 0.11 can put records at risk (KAFKA-1211).
    let is_known_risk = found.property == Property::CandidatesComplete
        && found.allowed_by.is_none()
        && found.cause.defect().is_some();

    if cell.scenario.expects(&cell.spec.profile, found, summary) {
        Foreseen::Expected
    } else if is_known_risk {
        Foreseen::KnownRisk
    } else {
        Foreseen::No
    }
}

/// Observes one violation in one partition.
fn violation(
    cell: &Cell,
    summary: &RunSummary,
    found: &history::PartitionViolation,
) -> Observation {
    let findings = &summary.history;
    let is_removal = matches!(
        found.property,
        Property::StaysInIsr | Property::NewLeaderKeepsIsr
    );

    let evidence = if found.cause == Cause::OwnFormula {
        let own = summary
            .lag
            .own_violations
            .iter()
            .filter(|report| report.property == found.property);
        own.map(describe_report).join("; ")
    } else if let Some(candidate) = findings.incomplete_candidate(found) {
        candidate.to_string()
    } else if let Some((holder, leader)) = findings.passed_over(found) {
        // The broker need not have had the newest of the lost records.
        let losses = findings.losses.iter().filter(|loss| {
            (loss.partition, loss.cause, loss.leader)
                == (found.partition, found.cause, Some(leader))
                && loss.passed_over.is_some()
        });
        let held: u64 = losses.map(|loss| loss.records).sum();
        format!(
            "broker {holder} had {held} of them, and truncated its copies after broker {leader} was elected as the last known leader"
        )
    } else if found.cause == Cause::Unknown && is_removal {
        let gap_ns = cell.spec.replication.replica_lag_time_max.as_nanos() / 2;
        format!(
            "a follower keeps up if it fetches all new records at least every {}, which is half of \
             replica.lag.time.max.ms",
            SimDuration::from_nanos(gap_ns)
        )
    } else {
        findings.repetition_note("")
    };

    // The observation of the whole run adds up the partitions, so look at the losses of all of them.
    let losses = findings.losses.iter();
    let losses =
        losses.filter(|loss| (loss.cause, loss.allowed_by) == (found.cause, found.allowed_by));
    let lost_every_copy = found.property == Property::CommittedIsKept
        && matches!(found.allowed_by, Some(Allowance::DestroyedCopies(_)))
        && losses.clone().all(|loss| loss.destroyed_everywhere);
    let allowing_settings = if lost_every_copy {
        Some(Vec::new())
    } else {
        allowing_settings(chain!([found.allowed_by], losses.flat_map(allowances_of)))
    };

    let rule = cell.spec.profile.custom_rule();
    let suspected_rule = rule.filter(|_| found.cause == Cause::Unknown);
    let result = Observed::Violated(foreseen(cell, summary, found));
    let plain = Observation::new(found.property, result, evidence);
    Observation {
        kind: match plain.kind {
            CheckKind::Guarantee if found.allowed_by.is_some() => CheckKind::AllowedLoss,
            kind => kind,
        },
        cause: Some(found.cause),
        suspected_rule: suspected_rule.map(|rule| rule.name().into()),
        is_decided_by_rule: is_removal && suspected_rule.is_some_and(IsrRule::decides_removals),
        allowing_settings,
        violation: Some(Box::new(Violation {
            allowed_by: found.allowed_by.map(|setting| setting.to_string()),
            lost_every_copy,
            at_ns: found.at.as_nanos(),
            partition: cell.layout.partitions[found.partition].to_string(),
            broker: found.broker,
            partitions: 1,
            records: found.records,
            invariant: None,
        })),
        ..plain
    }
}

/// Observes each violated property and cause, added up over the partitions.
fn violated_properties(cell: &Cell, summary: &RunSummary) -> Vec<Observation> {
    let mut seen: Vec<Observation> = Vec::new();
    for found in &summary.history.violations {
        let observation = violation(cell, summary, found);
        let same = seen
            .iter_mut()
            .find(|other| other.key() == observation.key() && other.result == observation.result);
        match same.and_then(|same| same.violation.as_mut()) {
            Some(sum) => {
                sum.partitions += u64::from(found.broker.is_none());
                sum.records += found.records;
            }
            None => seen.push(observation),
        }
    }

    // Violations that affect records come first. A loss comes before the risk that led to it (`candidates-complete`).
    seen.sort_by_key(|observation| {
        let has_no_records = observation
            .violation
            .as_ref()
            .map(|violation| violation.records == 0);
        (has_no_records, observation.is(Property::CandidatesComplete))
    });
    seen
}

/// Observes each property that held, or that applies but was not tested.
fn other_properties(cell: &Cell, summary: &RunSummary) -> impl Iterator<Item = Observation> {
    let subject = cell.spec.subject();
    Property::ALL.iter().filter_map(move |&property| {
        match summary.history.evaluations.get(property) {
            Some(Evaluation::Held) => Some(Observation::held(property)),
            Some(Evaluation::NotPromised(reason)) => {
                Some(Observation::new(property, Observed::NotPromised, reason))
            }
            Some(Evaluation::NotTested(reason)) => Some(Observation::not_tested(property, reason)),
            None if property.applies(&subject) => {
                let reason = format!("tested only if {}", property.premise());
                Some(Observation::not_tested(property, reason))
            }
            Some(Evaluation::Violated(_)) | None => None,
        }
    })
}

/// Describes a wrong lag that a user's formula reported, with the inputs that were known.
fn describe_report(report: &FormulaViolation) -> String {
    let inputs = LagInput::ALL
        .into_iter()
        .filter_map(|input| Some(format!("{input} = {}", report.inputs.get(input)?)));
    format!(
        "formula {} reported {} for a backlog of {}, from {}",
        report.formula.name(),
        report
            .lag
            .map_or("nothing".to_owned(), |lag| lag.to_string()),
        report.backlog,
        inputs.format(", ")
    )
}

/// Returns the result of an invariant, and the evidence for it.
fn invariant_result(
    cell: &Cell,
    summary: &RunSummary,
    result: &InvariantResult,
) -> (Observed, String) {
    if result.violation.is_some() {
        let profile = &cell.spec.profile;
        let is_expected = cell
            .scenario
            .expects_invariant(profile, &result.name, summary);
        let foreseen = if is_expected {
            Foreseen::Expected
        } else {
            Foreseen::No
        };
        return (Observed::Violated(foreseen), String::new());
    }

    let mut invariants = cell.spec.invariants.iter();
    if invariants.any(|invariant| invariant.name == result.name && invariant.cannot_fail()) {
        let reason = "its condition is true for every possible value, so it cannot fail";
        return (Observed::NotTested(Gap::Premise), reason.to_owned());
    }
    if let Some(since) = result.open {
        let reason =
            format!("the run ended within its time limit, with the condition false since {since}");
        return (Observed::NotTested(Gap::Premise), reason);
    }
    if let Some(reason) = result.untestable {
        return (Observed::NotTested(Gap::Premise), reason.to_owned());
    }

    let qualifier = if result.was_unknown {
        " while its quantities were known"
    } else {
        ""
    };
    if result.is_tested {
        (Observed::Held, format!("{} held{qualifier}", result.text))
    } else {
        let reason = format!("the situation that it describes never occurred{qualifier}");
        (Observed::NotTested(Gap::Premise), reason)
    }
}

/// Observes an `[[invariant]]` table, with the details of its first violation.
fn invariant(cell: &Cell, summary: &RunSummary, result: &InvariantResult) -> Observation {
    let (observed, evidence) = invariant_result(cell, summary, result);
    let violation = result.violation.clone().map(|first| Violation {
        broker: None,
        allowed_by: None,
        lost_every_copy: false,
        at_ns: first.at.as_nanos(),
        partition: cell.layout.partitions[first.partition].to_string(),
        partitions: result.partitions,
        records: 0,
        invariant: Some(InvariantFacts {
            text: result.text.clone(),
            follower: first.follower,
            event: first.event,
            state: first.state,
        }),
    });

    Observation {
        violation: violation.map(Box::new),
        ..Observation::new(CheckId::Invariant(result.name.clone()), observed, evidence)
    }
}

/// Whether one of the tested `seen` judges the harm of a row, so that it needs no warning.
fn is_covered(row: &MainMetric, cell: &Cell, summary: &RunSummary, seen: &[Observation]) -> bool {
    let mut violations = summary.history.violations.iter();
    if violations.any(|violation| row.is_violation_of(violation.property)) {
        return true;
    }

    let tested = seen.iter().filter(|observation| observation.is_tested());
    let is_tested = |invariant: &&InvariantSpec| {
        let id = CheckId::Invariant(invariant.name.clone());
        tested.clone().any(|observation| observation.id == id)
    };
    let mut invariants = cell.spec.invariants.iter().filter(is_tested);
    if row.is_outage() && invariants.any(InvariantSpec::reads_outages) {
        return true;
    }

    let indexes = tested.filter_map(|observation| observation.id.expectation());
    let expectations = indexes.map(|index| &cell.scenario.expectations()[index]);
    let expectations = expectations.collect_vec();
    row.measured_by()
        .any(|metric| is_read_in_full(metric, &expectations, summary))
}

/// Whether a metric is above 0, and the `expectations` read all of its value.
///
/// An expectation with `of` reads only one producer or topic. Such parts must add up to the value of the cluster.
fn is_read_in_full(metric: MetricId, expectations: &[&Expectation], summary: &RunSummary) -> bool {
    let reads_metric = |expectation: &&&Expectation| {
        let metrics = expectation.metrics();
        metrics.iter().any(|read| read.id == metric)
    };
    let parts = expectations
        .iter()
        .filter(reads_metric)
        .unique_by(|expectation| expectation.subject())
        .map(|expectation| match expectation.subset() {
            Some(subset) => value(metric, &summary.select(subset)),
            None => value(metric, summary),
        });

    let read = match metric.metric().over_seeds {
        OverSeeds::Max => parts.fold(0.0, f64::max),
        OverSeeds::Mean => parts.sum(),
    };
    read > 0.0 && read >= value(metric, summary)
}

/// Returns the harms of the run that no metric shows.
fn other_harms(cell: &Cell, summary: &RunSummary) -> impl Iterator<Item = Fact> {
    let spec = &cell.spec;
    let caught_up = MetricId::ConsumerCaughtUpMs.metric().value(summary);

    // A consumer backfills if it starts late, or if its topic starts with records.
    let has_backfill = spec.application_consumers().iter().any(|consumer| {
        consumer.start.as_nanos() > 0 || spec.topics[consumer.topic].storage.records > 0
    });

    // The formulas of a mirror are proposals. Only a share group has a lag that Kafka itself reports.
    let exact = summary.history.evaluations.get(Property::Exact);
    let others = [
        (Fact::Overload, is_overloaded(summary.at(ReadAt::EndOfLoad))),
        (
            Fact::SlowShutdown,
            summary.shutdown_max_ns > SLOW_SHUTDOWN_NS,
        ),
        (
            Fact::UnfinishedOperation,
            summary
                .operations
                .iter()
                .any(|operation| operation.finished.is_none()),
        ),
        (Fact::ConsumerBehind, has_backfill && caught_up.is_none()),
        (
            Fact::WrongShareLag,
            matches!(exact, Some(Evaluation::NotPromised(_))),
        ),
    ];

    others
        .into_iter()
        .filter_map(|(fact, is_true)| is_true.then_some(fact))
}

/// Whether more than one second of the load is waiting at the end.
fn is_backed_up(summary: &RunSummary) -> bool {
    let records = &summary.history.records;
    // This is `pending > offered / seconds`, without a division.
    records.pending > 1
        && records.pending as f64 * summary.duration_ns as f64
            > records.offered as f64 * SECOND_NS as f64
}

/// Whether producers are backed up at the end, behind a saturated resource.
fn is_overloaded(summary: &RunSummary) -> bool {
    let last_full = summary
        .resources
        .iter()
        .filter_map(|resource| resource.last_full)
        .max();
    let last_quarter_ns = summary.duration_ns / 4 * 3;
    let was_full_late = last_full.is_some_and(|at| at.as_nanos() >= last_quarter_ns);
    let offered = summary.history.records.offered as f64;
    let appends_too_few = (summary.records_appended as f64) < KEEPING_UP_SHARE * offered;

    is_backed_up(summary)
&& appends_too_few
&& was_full_late
&& summary.bottlenecks().iter().any(|limit| limit.kind != LimitKind::Throttle)
        // A partition that could not commit explains the waiting records better.
        && summary.history.outages.impaired.longest().is_zero()
}
