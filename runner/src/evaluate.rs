//! Turns the summary of a run into its checks.

use isrlab_scenarios::ExpectationObserver;
use isrlab_sim::engine::SimTime;
use isrlab_sim::event::{Cause, Evaluation};
use isrlab_sim::properties::Property;
use isrlab_sim::protocol::formula::LagInput;
use isrlab_sim::summary::{
    FormulaViolation, InvariantResult, LimitKind, MetricId, ReadAt, RunSummary,
};
use itertools::Itertools;

use crate::{
    Cell, Check, CheckId, CheckKind, Fact, HEADLINES, InvariantFacts, Policy, Status, SuspectRule,
    Violation,
};

/// Returns the checks of a run that reached its end.
pub(crate) fn checks(
    cell: &Cell,
    expectations: &ExpectationObserver,
    summary: &RunSummary,
) -> Vec<Check> {
    let scenario = &cell.scenario;
    let mut checks = properties(cell, summary);
    checks.extend(
        summary
            .invariants
            .iter()
            .map(|result| invariant(cell, summary, result)),
    );
    for verdict in scenario.evaluate(&cell.spec.profile, expectations, summary) {
        let (status, evidence) = (verdict.status, verdict.evidence);
        let expectation = &scenario.expectations()[verdict.index];
        if let (Status::Held, Some((property, at))) = (status, expectation.violation_at()) {
            add_expected_violation(&mut checks, property, at);
        }
        checks.push(Check {
            margins: verdict.margins,
            ..Check::of_expectation(scenario, expectation, status, evidence)
        });
    }
    checks.extend(summary.exercised.faults.iter().map(|(name, count)| {
        Check::new(
            CheckId::Fault(name.to_string()),
            if *count > 0 {
                Status::Held
            } else {
                Status::NotTested
            },
            "",
        )
    }));
    for formula in &cell.spec.lag.own_formulas {
        if summary.lag.formula(&formula.name).max.is_none() {
            let id = CheckId::Formula(formula.name.to_string());
            let reason = "its inputs were never all known (see lag.csv)";
            checks.push(Check::not_tested(id, reason));
        }
    }
    if summary.events == 0 {
        checks.push(Check::not_tested(
            Fact::NothingRan,
            "choose a longer --duration",
        ));
    }
    checks.extend(harms(cell, summary).map(|id| Check::new(id, Status::Allowed, "")));
    checks
}

/// Turns a violation of `candidates-complete` into a warning if a known bug of the simulated version causes it.
///
/// For example, every election before Kafka 0.11 can have one (KAFKA-1211). A loss that follows still fails the run.
pub(crate) fn excuse_known_risk(check: &mut Check) {
    let is_risk = check.kind == CheckKind::Guarantee && check.is(Property::CandidatesComplete);
    let is_known = check.cause.is_some_and(Cause::is_known_bug);
    if is_risk && is_known && check.status == Status::Violated && check.policy.is_none() {
        check.status = Status::Allowed;
        check.policy = Some(Policy::KnownRisk);
    }
}

/// Reports a property that was violated at one moment, unless the history shows a violation too.
fn add_expected_violation(checks: &mut Vec<Check>, property: Property, at: SimTime) {
    checks.retain(|check| !check.is(property) || check.status >= Status::Allowed);
    if !checks.iter().any(|check| check.is(property)) {
        checks.push(Check::new(property, Status::Allowed, format!("at {at}")));
    }
}

/// Returns a check for each violated property and cause, and then one for each other property that applies.
fn properties(cell: &Cell, summary: &RunSummary) -> Vec<Check> {
    let findings = &summary.history;
    let mut checks: Vec<Check> = Vec::new();
    for found in &findings.violations {
        let is_expected = cell.scenario.expects(&cell.spec.profile, found, summary);
        let status = if is_expected {
            Status::Allowed
        } else {
            Status::Violated
        };
        let evidence = if found.cause == Cause::OwnFormula {
            let own = summary
                .lag
                .own_violations
                .iter()
                .filter(|it| it.property == found.property);
            own.map(describe_report).join("; ")
        } else if let Some(candidate) = findings.incomplete_candidate(found) {
            candidate.to_string()
        } else {
            findings.repetition_note("")
        };
        let mut check = Check {
            cause: Some(found.cause),
            violation: Some(Box::new(Violation {
                allowed_by: found.allowed_by.map(|setting| setting.to_string()),
                at_ns: found.at.as_nanos(),
                partition: cell.layout.partitions[found.partition].to_string(),
                partitions: 1,
                records: found.records,
                invariant: None,
                suspect: SuspectRule::of(&cell.spec, found.property)
                    .filter(|_| found.cause == Cause::Unknown),
            })),
            ..Check::new(found.property, status, evidence)
        };
        if check.kind == CheckKind::Guarantee && found.allowed_by.is_some() {
            check.kind = CheckKind::AllowedLoss;
        }
        let same = checks
            .iter_mut()
            .find(|other| other.key() == check.key() && other.status == status);
        match same.and_then(|same| same.violation.as_mut()) {
            Some(sum) => {
                sum.partitions += 1;
                sum.records += found.records;
            }
            None => checks.push(check),
        }
    }
    // A harm comes before the risk that led to it.
    checks.sort_by_key(|check| {
        let has_no_records = check
            .violation
            .as_ref()
            .map(|violation| violation.records == 0);
        (has_no_records, check.is(Property::CandidatesComplete))
    });
    let subject = cell.spec.subject();
    checks.extend(Property::ALL.iter().filter_map(|&property| {
        let evaluation = findings.evaluations.get(property);
        let (status, reason) = match evaluation {
            Some(Evaluation::Held) => (Status::Held, String::new()),
            Some(Evaluation::NotPromised(reason) | Evaluation::NotTested(reason)) => {
                (Status::NotTested, reason.to_owned())
            }
            None if property.applies(&subject) => (
                Status::NotTested,
                format!("tested only if {}", property.premise()),
            ),
            Some(Evaluation::Violated(_)) | None => return None,
        };
        Some(Check {
            was_false: matches!(evaluation, Some(Evaluation::NotPromised(_))),
            ..Check::new(property, status, reason)
        })
    }));
    checks
}

fn describe_report(report: &FormulaViolation) -> String {
    let inputs = LagInput::ALL
        .into_iter()
        .filter_map(|it| Some(format!("{it} = {}", report.inputs.get(it)?)));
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

fn invariant(cell: &Cell, summary: &RunSummary, result: &InvariantResult) -> Check {
    let known = if result.was_unknown {
        " while its quantities were known"
    } else {
        ""
    };
    let (status, evidence) = match (&result.violation, result.open) {
        (Some(_), _)
            if cell
                .scenario
                .expects_invariant(&cell.spec.profile, &result.name, summary) =>
        {
            (Status::Allowed, String::new())
        }
        (Some(_), _) => (Status::Violated, String::new()),
        (_, Some(since)) => (
            Status::NotTested,
            format!("the run ended within its time limit, with the condition false since {since}"),
        ),
        _ => match result.untestable {
            Some(reason) => (Status::NotTested, reason.to_owned()),
            None if result.is_tested => (Status::Held, format!("{} held{known}", result.text)),
            None => (
                Status::NotTested,
                format!("the situation that it describes never occurred{known}"),
            ),
        },
    };
    let violation = result.violation.clone().map(|first| Violation {
        allowed_by: None,
        at_ns: first.at.as_nanos(),
        partition: cell.layout.partitions[first.partition].to_string(),
        partitions: result.partitions,
        records: 0,
        suspect: None,
        invariant: Some(InvariantFacts {
            text: result.text.clone(),
            follower: first.follower,
            event: first.event,
            state: first.state,
        }),
    });
    Check {
        violation: violation.map(Box::new),
        ..Check::new(CheckId::Invariant(result.name.clone()), status, evidence)
    }
}

/// Returns each harm of the run in [`HEADLINES`], and then those that no metric shows.
fn harms(cell: &Cell, summary: &RunSummary) -> impl Iterator<Item = CheckId> {
    let value = |id: MetricId| Some(id.metric().value(summary)?.as_f64());
    let spec = &cell.spec;
    // Without a limit, only a fault keeps a replica behind.
    let has_limits = spec.has_limits() || !summary.bottlenecks().is_empty();
    let by_metric = HEADLINES.iter().filter_map(move |headline| {
        let harm = headline.harm.as_ref()?;
        let applies = has_limits || harm.trigger != MetricId::CatchUpBytesLast;
        (applies && value(harm.trigger)? > harm.threshold).then_some(CheckId::Harm(headline.metric))
    });
    let has_backfill = (spec.consumers.iter().rev().skip(spec.lag.tasks()))
        .any(|it| it.start.as_nanos() > 0 || spec.topics[it.topic].storage.records > 0);
    // The formulas of a mirror are proposals. Only a share group has a lag that Kafka itself reports.
    let exact = summary.history.evaluations.get(Property::LagExact);
    let others = [
        (Fact::Overload, is_overloaded(summary.at(ReadAt::EndOfLoad))),
        (Fact::SlowShutdown, summary.shutdown_max_ns > 60 * SECOND_NS),
        (
            Fact::UnfinishedOperation,
            summary.operations.iter().any(|it| it.finished.is_none()),
        ),
        (
            Fact::ConsumerBehind,
            has_backfill && value(MetricId::ConsumerCaughtUpMs).is_none(),
        ),
        (
            Fact::WrongShareLag,
            matches!(exact, Some(Evaluation::NotPromised(_))),
        ),
    ];
    by_metric.chain(
        others
            .into_iter()
            .filter_map(|(fact, is_true)| is_true.then_some(fact.into())),
    )
}

const SECOND_NS: u64 = 1_000_000_000;

/// Whether more than one second of the load is waiting at the end.
fn is_backed_up(summary: &RunSummary) -> bool {
    let records = &summary.history.records;
    records.pending > 1
        && records.pending as f64 * summary.duration_ns as f64
            > records.offered as f64 * SECOND_NS as f64
}

/// Whether producers are backed up at the end, behind a saturated resource.
fn is_overloaded(summary: &RunSummary) -> bool {
    let last_full = summary.resources.iter().filter_map(|it| it.last_full).max();
    is_backed_up(summary)
        && (summary.records_appended as f64) < 0.95 * summary.history.records.offered as f64
        && last_full.is_some_and(|at| at.as_nanos() >= summary.duration_ns / 4 * 3)
        && (summary.bottlenecks().iter()).any(|it| it.kind != LimitKind::Throttle)
        // A partition that could not commit explains the waiting records better.
        && summary.history.outages.impaired.longest().is_zero()
}
