//! Turns the summary of a run into its checks.
//!
//! The checks cover the built-in properties, the user's invariants and expectations, and whether each fault happened.
//! They also list each *harm*: trouble that violates no promise of Kafka, such as an outage. A harm never fails a run.

use isrlab_protocol::formula::LagInput;
use isrlab_protocol::membership::IsrRule;
use isrlab_protocol::properties::Property;
use isrlab_scenarios::Safeguard;
use isrlab_scenarios::{Expectation, ExpectationObserver};
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::event::{Allowance, Cause, Evaluation};
use isrlab_sim::history;
use isrlab_sim::spec::invariant::InvariantSpec;
use isrlab_sim::summary::metric::{Component, OverSeeds};
use isrlab_sim::summary::{
    FormulaViolation, InvariantResult, LimitKind, MetricId, ReadAt, RunSummary,
};
use itertools::Itertools;

use crate::verdicts::harm::value;
use crate::{
    Cell, Check, CheckId, CheckKind, Fact, InvariantFacts, Lack, MAIN_METRICS, MainMetric, Policy,
    Status, Violation,
};

const SECOND_NS: u64 = 1_000_000_000;
/// A longer controlled shutdown is a harm. The text of [`Fact::SlowShutdown`] names this limit.
const SLOW_SHUTDOWN_NS: u64 = 60 * SECOND_NS;
/// A formula may have no value for this long, for example before its first report.
const LAG_UNKNOWN_MS: f64 = 1_000.0;
/// A cluster keeps up if it appends this share of the offered records. A higher share would report milder overloads.
const KEEPING_UP_SHARE: f64 = 0.95;

/// Returns the checks of a run that reached its end.
pub(crate) fn checks(
    cell: &Cell,
    expectations: &ExpectationObserver,
    summary: &RunSummary,
) -> Vec<Check> {
    let scenario = &cell.scenario;
    let mut checks = properties(cell, summary);
    for result in &summary.invariants {
        checks.push(invariant(cell, summary, result));
    }

    for verdict in scenario.evaluate(&cell.spec.profile, expectations, summary) {
        let expectation = &scenario.expectations()[verdict.index];
        if verdict.status == Status::Held
            && let Some((property, at)) = expectation.violation_at()
        {
            add_expected_violation(&mut checks, property, at);
        }
        let limits_losses = verdict.failed_metrics.contains(&MetricId::RecordsLost);
        let losses = summary.history.losses.iter().map(|loss| loss.allowed_by);
        let lacks_fault =
            verdict.status == Status::NotTested && expectation.awaits_idle_fault(summary);
        checks.push(Check {
            lacks: lacks_fault.then_some(Lack::Fault),
            allowing_settings: allowing_settings(losses.filter(|_| limits_losses)),
            margins: verdict.margins,
            measurement: verdict.measurement.map(Box::new),
            ..Check::of_expectation(scenario, expectation, verdict.status, verdict.evidence)
        });
    }

    // A pass means less if a fault, a formula or the whole run had nothing to do.
    for (name, count) in &summary.exercised.faults {
        let id = CheckId::Fault(name.to_string());
        if summary.exercised.partial_faults.contains(name) {
            checks.push(Check {
                lacks: Some(Lack::WholeFault),
                ..Check::not_tested(
                    id,
                    "one of its brokers was not running, and so kept its disk",
                )
            });
        } else if *count > 0 {
            checks.push(Check::new(id, Status::Held, ""));
        } else {
            let reason = summary.exercised.idle_faults.get(name);
            checks.push(Check {
                lacks: Some(Lack::Fault),
                ..Check::not_tested(id, reason.cloned().unwrap_or_default())
            });
        }
    }
    for formula in &cell.spec.lag.own_formulas {
        if summary.lag.formula(&formula.name).max.is_none() {
            let id = CheckId::Formula(formula.name.to_string());
            let reason = "its inputs were never all known (see lag.csv)";
            checks.push(Check::not_tested(id, reason));
        }
    }
    checks.extend(unknown_lag(cell, summary, &checks));
    if summary.events == 0 {
        checks.push(Check::not_tested(
            Fact::NothingRan,
            "choose a longer --duration",
        ));
    }

    for row in MAIN_METRICS {
        if !row.is_harm_in(&cell.spec, summary) {
            continue;
        }
        let mut check = Check::new(CheckId::Harm(row.metric), Status::Allowed, "");
        if row.warning.is_some() && !is_covered(row, cell, summary, &checks) {
            check.kind = CheckKind::UncoveredHarm;
        }
        checks.push(check);
    }
    checks.extend(other_harms(cell, summary).map(|fact| Check::new(fact, Status::Allowed, "")));
    checks
}

/// Returns a check if a limit on the reported lag held, although its formula had no value for some time.
fn unknown_lag(cell: &Cell, summary: &RunSummary, checks: &[Check]) -> Option<Check> {
    let held = checks.iter().filter(|check| check.status == Status::Held);
    let indexes = held.filter_map(|check| check.id.expectation());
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
        Check::new(Fact::LagUnknown, Status::Allowed, evidence)
    })
}

/// Returns the settings behind the `allowances` of some losses; `None` without a loss, or if one is not allowed.
fn allowing_settings(
    allowances: impl Iterator<Item = Option<Allowance>>,
) -> Option<Vec<Safeguard>> {
    let allowances: Vec<Allowance> = allowances.collect::<Option<_>>()?;
    let settings = allowances.iter().copied().filter_map(Safeguard::behind);
    (!allowances.is_empty()).then(|| settings.dedup().collect())
}

/// Turns a violation of `candidates-complete` into a warning if a known bug of the simulated version causes it.
///
/// For example, every election before Kafka 0.11 can have one (KAFKA-1211). A loss that follows still fails the run.
pub(crate) fn excuse_known_risk(check: &mut Check) {
    let is_risk = check.kind == CheckKind::Guarantee && check.is(Property::CandidatesComplete);
    let is_known = check.cause.and_then(Cause::defect).is_some();
    if is_risk && is_known && check.status == Status::Violated && check.policy.is_none() {
        check.status = Status::Allowed;
        check.policy = Some(Policy::KnownRisk);
    }
}

/// Reports a property that was violated at one moment, unless the history shows a violation too.
fn add_expected_violation(checks: &mut Vec<Check>, property: Property, at: SimTime) {
    checks.retain(|check| !check.is(property) || check.has_violation());
    if !checks.iter().any(|check| check.is(property)) {
        checks.push(Check::new(property, Status::Allowed, format!("at {at}")));
    }
}

/// Returns a check for each violated property and cause, and then one for each other property that applies.
fn properties(cell: &Cell, summary: &RunSummary) -> Vec<Check> {
    let mut checks = violated_properties(cell, summary);
    checks.extend(other_properties(cell, summary));

    let rule = cell.spec.profile.custom_rule();
    for check in &mut checks {
        if check.cause == Some(Cause::Unknown) {
            check.suspected_rule = rule.map(|rule| rule.name().into());
            let is_removal =
                check.is(Property::StaysInIsr) || check.is(Property::NewLeaderKeepsIsr);
            check.is_decided_by_rule = is_removal && rule.is_some_and(IsrRule::decides_removals);
        }
    }
    checks
}

/// Returns the check of one violation in one partition.
fn violation_check(
    cell: &Cell,
    summary: &RunSummary,
    found: &history::PartitionViolation,
) -> Check {
    let findings = &summary.history;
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
            .filter(|report| report.property == found.property);
        own.map(describe_report).join("; ")
    } else if let Some(candidate) = findings.incomplete_candidate(found) {
        candidate.to_string()
    } else if let Some((holder, leader)) = findings.passed_over(found) {
        format!(
            "broker {holder} truncated its copies after broker {leader} was elected as the last known leader"
        )
    } else if found.cause == Cause::Unknown
        && matches!(
            found.property,
            Property::StaysInIsr | Property::NewLeaderKeepsIsr
        )
    {
        let gap_ns = cell.spec.replication.replica_lag_time_max.as_nanos() / 2;
        format!(
            "a follower keeps up if it fetches all new records at least every {}, which is half of \
             replica.lag.time.max.ms",
            SimDuration::from_nanos(gap_ns)
        )
    } else {
        findings.repetition_note("")
    };

    let mut check = Check {
        cause: Some(found.cause),
        allowing_settings: allowing_settings([found.allowed_by].into_iter()),
        violation: Some(Box::new(Violation {
            allowed_by: found.allowed_by.map(|setting| setting.to_string()),
            at_ns: found.at.as_nanos(),
            partition: cell.layout.partitions[found.partition].to_string(),
            broker: found.broker,
            partitions: 1,
            records: found.records,
            invariant: None,
        })),
        ..Check::new(found.property, status, evidence)
    };
    if check.kind == CheckKind::Guarantee && found.allowed_by.is_some() {
        check.kind = CheckKind::AllowedLoss;
    }

    // The check of the whole run adds up the partitions, so look at the losses of all of them.
    let is_beyond_settings = findings
        .losses
        .iter()
        .filter(|loss| (loss.cause, loss.allowed_by) == (found.cause, found.allowed_by))
        .all(|loss| loss.destroyed_everywhere);
    let is_destroyed = matches!(found.allowed_by, Some(Allowance::DestroyedCopies(_)));
    if found.property == Property::CommittedIsKept && is_destroyed && is_beyond_settings {
        check.allowing_settings = Some(Vec::new());
    }
    check
}

/// Returns a check for each violated property and cause, added up over the partitions.
fn violated_properties(cell: &Cell, summary: &RunSummary) -> Vec<Check> {
    let mut checks: Vec<Check> = Vec::new();
    for found in &summary.history.violations {
        let check = violation_check(cell, summary, found);
        let same = checks
            .iter_mut()
            .find(|other| other.key() == check.key() && other.status == check.status);
        match same.and_then(|same| same.violation.as_mut()) {
            Some(sum) => {
                sum.partitions += u64::from(found.broker.is_none());
                sum.records += found.records;
            }
            None => checks.push(check),
        }
    }

    // Violations that affect records come first. A loss comes before the risk that led to it (`candidates-complete`).
    checks.sort_by_key(|check| {
        let has_no_records = check
            .violation
            .as_ref()
            .map(|violation| violation.records == 0);
        (has_no_records, check.is(Property::CandidatesComplete))
    });
    checks
}

/// Returns a check for each property that held, or that applies but was not tested.
fn other_properties(cell: &Cell, summary: &RunSummary) -> impl Iterator<Item = Check> {
    let subject = cell.spec.subject();
    Property::ALL.iter().filter_map(move |&property| {
        let evaluation = summary.history.evaluations.get(property);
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

/// Returns the status of an invariant, and the evidence for it.
fn invariant_status(
    cell: &Cell,
    summary: &RunSummary,
    result: &InvariantResult,
) -> (Status, String) {
    if result.violation.is_some() {
        let profile = &cell.spec.profile;
        let is_expected = cell
            .scenario
            .expects_invariant(profile, &result.name, summary);
        let status = if is_expected {
            Status::Allowed
        } else {
            Status::Violated
        };
        return (status, String::new());
    }

    if let Some(since) = result.open {
        let reason =
            format!("the run ended within its time limit, with the condition false since {since}");
        return (Status::NotTested, reason);
    }
    if let Some(reason) = result.untestable {
        return (Status::NotTested, reason.to_owned());
    }

    let qualifier = if result.was_unknown {
        " while its quantities were known"
    } else {
        ""
    };
    if result.is_tested {
        (Status::Held, format!("{} held{qualifier}", result.text))
    } else {
        let reason = format!("the situation that it describes never occurred{qualifier}");
        (Status::NotTested, reason)
    }
}

/// Returns the check of an `[[invariant]]` table, with the details of its first violation.
fn invariant(cell: &Cell, summary: &RunSummary, result: &InvariantResult) -> Check {
    let (status, evidence) = invariant_status(cell, summary, result);
    let violation = result.violation.clone().map(|first| Violation {
        broker: None,
        allowed_by: None,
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

    Check {
        violation: violation.map(Box::new),
        ..Check::new(CheckId::Invariant(result.name.clone()), status, evidence)
    }
}

/// Whether one of the tested `checks` judges the harm of a row, so that it needs no warning.
fn is_covered(row: &MainMetric, cell: &Cell, summary: &RunSummary, checks: &[Check]) -> bool {
    let mut violations = summary.history.violations.iter();
    if violations.any(|violation| row.is_violation_of(violation.property)) {
        return true;
    }

    let tested = checks
        .iter()
        .filter(|check| check.status != Status::NotTested);
    let is_tested = |invariant: &&InvariantSpec| {
        let id = CheckId::Invariant(invariant.name.clone());
        tested.clone().any(|check| check.id == id)
    };
    let mut invariants = cell.spec.invariants.iter().filter(is_tested);
    if row.is_outage() && invariants.any(InvariantSpec::reads_outages) {
        return true;
    }

    let indexes = tested.filter_map(|check| check.id.expectation());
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
