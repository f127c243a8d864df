//! The verdict of a replay: data loss, client delays and their reasons, and the time to recover.
//!
//! A *variant* is one profile with all its seeds. The *headline* is the first sentence of the
//! verdict, and the *findings* are the sentences below it. An *episode* is a period in which one
//! partition affected clients or changed its leader. An *incident* is a group of episodes that are
//! close in time.

use isrlab_runner::ExitCode;
use isrlab_runner::evaluate::{RunViolation, VerdictKind, ViolationKind};
use isrlab_sim::properties::Property;
use itertools::Itertools;

use super::{
    capacity, expectations_by_statement, finished, invariants_by_statement, lag, max, mean, names,
    operations, timestamps,
};
use crate::document::{Block, Item, Status, Verdict, sections};
use crate::group::grouped;
use crate::human::{self, count, counted, duration};
use crate::recording::Impact;
use crate::results::{CellResult, CellViolation, Report, violation_facts};
use crate::stats::wilson_interval;

/// Shorter outages are not reported, because even a normal election causes a brief one.
const OUTAGE_MS_MIN: f64 = 100.0;
/// A consumer that gets no records for this long counts as starved.
const STARVED_MS_MIN: f64 = 2_000.0;
/// The maximum number of problems in the headline, and of reasons in a finding.
const NAMED_MAX: usize = 3;
/// Records that were neither acknowledged nor failed at the end are reported if they exceed this
/// fraction of the offered records.
const PENDING_SHARE_MIN: f64 = 0.1;

/// Each function returns the clauses of one finding about one variant.
const FINDINGS: [fn(&CellResult) -> Vec<String>; 7] = [
    operations::clauses,
    losses,
    capacity::bottlenecks,
    capacity::recovery,
    producers,
    consumers,
    health,
];

/// Describes what happened to the cluster first, and then whether that was expected.
pub fn verdict(report: &Report) -> Verdict {
    let problems = problems(report);
    let (all_clear, recovered) = (lag::all_clear(report), capacity::recovered(report));
    let recovered = recovered.or_else(|| capacity::backfilled(report, true));
    let mut headline = match problems.is_empty() {
        _ if finished(report).next().is_none() || report.nothing_ran() => "Nothing ran".to_owned(),
        // A scenario about lag also names its backlog, unless a property is violated.
        _ if all_clear.is_some() && report.violations().next().is_none() => {
            human::capitalized(&problems.iter().take(NAMED_MAX).chain(&all_clear).join("; "))
        }
        true if recovered.is_some() => {
            human::capitalized(&recovered.unwrap_or_default()) + "; no produce request failed"
        }
        // A reassignment has removed the others.
        true if overall_max(report, "isr_shrinks") > 0.0 => {
            "Every remaining replica stayed in the ISR; no produce request failed".to_owned()
        }
        true => timestamps::headline(report).map_or(
            "Every replica stayed in the ISR; no produce request failed".to_owned(),
            |clause| human::capitalized(&clause),
        ),
        false => human::capitalized(&problems.iter().take(NAMED_MAX).chain(&recovered).join("; ")),
    };
    let mut findings = findings(report, &headline);
    let kinds = expectations_by_statement(report)
        .iter()
        .map(|expectation| expectation.worst)
        .collect_vec();
    let expectations = counted(kinds.len(), "expectation");
    let [held, failed] = [VerdictKind::Held, VerdictKind::Violated]
        .map(|wanted| kinds.iter().filter(|kind| **kind == wanted).count());
    match kinds.len() {
        0 => {}
        _ if failed > 0 && problems.is_empty() => {
            headline = format!("{failed} of {expectations} failed. {headline}")
        }
        _ if failed > 0 => headline = format!("{headline}; {failed} of {expectations} failed"),
        all if held < all => findings.push(format!(
            "{held} of {expectations} held; the others were not tested."
        )),
        all => findings.push(sections::all_held(all)),
    }
    let invariants = invariants_by_statement(report)
        .iter()
        .map(|it| it.worst)
        .collect_vec();
    findings.extend(sections::invariants_held(&invariants));
    let is_undecided = held < kinds.len() || invariants.iter().any(|kind| kind.is_undecided());
    if report.exit_code() == ExitCode::Bug {
        headline = sections::BUG.into();
    }
    let status = if failed > 0 || report.violations().next().is_some() {
        Status::Failed
    } else if report.nothing_ran() || report.missing_total > 0 || is_undecided {
        Status::Inconclusive
    } else if problems.is_empty() {
        Status::Ok
    } else {
        Status::Warning
    };
    Verdict {
        status,
        headline,
        findings,
    }
}

/// Returns the maximum of a metric over all variants and runs.
fn overall_max(report: &Report, metric: &str) -> f64 {
    finished(report)
        .map(|variant| max(variant, metric))
        .fold(0.0, f64::max)
}

/// Returns whether no replica left an ISR, no client was affected, and no resource was full.
pub fn is_uneventful(report: &Report) -> bool {
    let metrics = [
        "isr_shrinks",
        "requests_failed",
        "records_delayed",
        "records_lost",
    ];
    metrics
        .iter()
        .all(|metric| overall_max(report, metric) == 0.0)
        && capacity::full_resource(report).is_none()
}

/// Returns the clauses of the headline, the most serious first.
fn problems(report: &Report) -> Vec<String> {
    let (total, noun) = (
        finished(report).count(),
        sections::profile_noun(&report.manifest).plural,
    );
    let where_affected = |clause: &str, is_affected: &dyn Fn(&CellResult) -> bool| {
        let affected = finished(report)
            .filter(|variant| is_affected(variant))
            .collect_vec();
        Some(match affected.len() {
            0 => return None,
            _ if total == 1 => clause.to_owned(),
            count if count == total => format!("{clause} under all {noun}"),
            1 | 2 => format!("{clause} under {}", names(&affected)),
            count => format!("{clause} under {count} of {total} {noun}"),
        })
    };
    let where_nonzero =
        |clause, metric| where_affected(clause, &|variant| max(variant, metric) > 0.0);
    let longest = |clause, metric, threshold_ms| {
        let longest = overall_max(report, metric);
        (longest >= threshold_ms).then(|| format!("{clause} for up to {}", duration(longest)))
    };
    let violated = |[singular, plural]: [&str; 2], is_shown: fn(&RunViolation) -> bool| {
        let shown = report.violations().filter(|it| is_shown(&it.first));
        let names = shown.map(|it| &it.first.property).unique().collect_vec();
        let (noun, verb) = if names.len() == 1 {
            (singular, "is")
        } else {
            (plural, "are")
        };
        let clause = format!("the {noun} {} {verb} violated", human::listed(names));
        where_affected(&clause, &|variant| {
            variant.violations.iter().any(|it| is_shown(&it.first))
        })
    };
    let violated = [
        violated(["property", "properties"], |it| {
            it.kind == ViolationKind::Guarantee || it.property == Property::LogsAgree.name()
        }),
        violated(["invariant", "invariants"], |it| {
            it.kind == ViolationKind::Invariant
        }),
    ];
    let waited = longest("records waited", "produce_wait_ms_max", 0.0)
        .filter(|_| overall_max(report, "records_delayed") > 0.0);
    let problems = [
        where_nonzero("acknowledged records were lost", "records_lost").or_else(|| {
            where_nonzero(
                "records that consumers had read were lost",
                "records_read_then_lost",
            )
        }),
        violated
            .into_iter()
            .flatten()
            .reduce(|first, second| format!("{first}; {second}")),
        Some(lag::problems(report).join("; ")).filter(|clauses| !clauses.is_empty()),
        capacity::unfinished(report),
        capacity::overload(report),
        capacity::backfilled(report, false),
        capacity::full_resource(report),
        waited.or_else(|| {
            longest(
                "partitions were not writable",
                "unavailable_ms_max",
                OUTAGE_MS_MIN,
            )
        }),
        where_affected("produce requests failed", &|variant| {
            max(variant, "requests_failed") > 0.0 && !timestamps::explain_failures(variant)
        }),
        longest(
            "consumers got no records",
            "consumer_gap_ms_max",
            STARVED_MS_MIN,
        ),
        // The duplicates of mirrors have their own clause.
        where_affected("records were written twice", &|variant| {
            mean(variant, "records_duplicated") > mean(variant, "mirror_records_duplicated")
        }),
        where_nonzero(
            "partitions were below min.insync.replicas",
            "under_min_isr_ms",
        ),
        where_affected("an operation did not finish", &operations::is_unfinished),
        where_nonzero("replicas left the ISR and came back", "isr_flaps"),
        where_affected("replicas left the ISR and stayed out", &|variant| {
            variant.stayed_out
        })
        .filter(|_| capacity::unfinished(report).is_none()),
    ];
    let mut problems = Vec::from(problems);
    // Timestamps come right after losses, violations and lag. Alone, they need not be a problem.
    let has_others = problems.iter().any(Option::is_some);
    if timestamps::has_problem(report) || has_others && !timestamps::are_all_right(report) {
        problems.insert(3, timestamps::headline(report));
    }
    problems.into_iter().flatten().collect()
}

/// Returns whether timestamps were checked, and nothing else went wrong.
pub fn is_only_about_timestamps(report: &Report) -> bool {
    timestamps::headline(report)
        .is_some_and(|clause| problems(report).iter().all(|problem| *problem == clause))
}

fn findings(report: &Report, headline: &str) -> Vec<String> {
    let is_in_headline = |clause: &str| {
        headline
            .split("; ")
            .any(|it| it.eq_ignore_ascii_case(clause))
    };
    let mut findings = lag::findings(report);
    findings.extend(timestamps::findings(report));
    // In a scenario about lag, an uneventful cluster needs no description.
    for clauses in FINDINGS
        .into_iter()
        .filter(|_| !lag::applies(report) || !is_uneventful(report))
        .filter(|_| !is_only_about_timestamps(report))
    {
        // The headline does not say which variant has a limit. So a clause stays if they differ.
        let is_repeated = |clause: &String| {
            is_in_headline(clause)
                && finished(report).all(|it| capacity::applies(it) && clauses(it).contains(clause))
        };
        let texts = finished(report).map(|variant| {
            let mut new = clauses(variant).into_iter().filter(|it| !is_repeated(it));
            (new.join("; "), variant)
        });
        let groups = grouped(texts.filter(|(text, _)| !text.is_empty()));
        findings.extend(
            groups
                .iter()
                .map(|(text, variants)| format!("{}: {text}.", names(variants))),
        );
    }
    findings.extend(capacity::warning(report));
    findings
}

/// Returns the prefix `on average ` if a variant has several runs.
fn on_average(variant: &CellResult) -> &'static str {
    if variant.runs_finished > 1 {
        "on average "
    } else {
        ""
    }
}

fn losses(variant: &CellResult) -> Vec<String> {
    let (mut clauses, prefix) = (Vec::new(), on_average(variant));
    if max(variant, "records_lost") > 0.0 {
        let violations = variant.violations.iter().map(|violation| &violation.first);
        let losses = violations
            .filter(|violation| violation.property == Property::AcknowledgedIsKept.name());
        let causes = human::listed(losses.map(|loss| &loss.cause).unique());
        let lost = count(mean(variant, "records_lost"));
        let acked = count(mean(variant, "records_acked") + mean(variant, "records_stored"));
        clauses.push(format!(
            "{prefix}{lost} of {acked} acknowledged records lost (cause: {causes})"
        ));
    }
    for (metric, outcome) in [
        ("records_read_then_lost", "read and then lost"),
        ("records_duplicated", "written twice"),
    ] {
        let records = mean(variant, metric);
        clauses.extend(
            (records > 0.0).then(|| format!("{prefix}{} {outcome}", counted(records, "record"))),
        );
    }
    clauses
}

/// Returns clauses about delayed, failed and pending records, and unwritable partitions.
fn producers(variant: &CellResult) -> Vec<String> {
    let reasons_of_worst = |key: fn(&&Impact) -> u64| {
        let episodes = variant
            .incidents
            .iter()
            .flat_map(|incident| &incident.episodes);
        let worst = episodes.map(|episode| &episode.impact).max_by_key(key);
        let reasons = worst
            .iter()
            .flat_map(|impact| &impact.reasons)
            .take(NAMED_MAX)
            .join(", ");
        if reasons.is_empty() {
            reasons
        } else {
            format!(" ({reasons})")
        }
    };
    let mut clauses = Vec::new();
    let is_delayed = max(variant, "records_delayed") > 0.0;
    if is_delayed {
        let records = counted(mean(variant, "records_delayed"), "record");
        let (longest, why) = (
            duration(max(variant, "produce_wait_ms_max")),
            reasons_of_worst(|impact| impact.wait_ns),
        );
        clauses.push(format!(
            "{}{records} waited for up to {longest}{why}",
            on_average(variant)
        ));
        clauses.push(format!(
            "writes were delayed for {} in all",
            duration(mean(variant, "produce_stalled_ms"))
        ));
    }
    let unavailable = max(variant, "unavailable_ms_max");
    if unavailable >= OUTAGE_MS_MIN {
        let why = if is_delayed {
            String::new()
        } else {
            reasons_of_worst(|impact| impact.unavailable_ns)
        };
        clauses.push(format!(
            "a partition was not writable for up to {}{why}",
            duration(unavailable)
        ));
    }
    let (failed, offered) = (
        mean(variant, "records_failed"),
        mean(variant, "records_offered"),
    );
    if failed > 0.0 {
        let (share, written) = (
            human::share(failed / offered),
            mean(variant, "records_failed_but_written"),
        );
        clauses.push(format!(
            "{} of {} records failed ({share})",
            count(failed),
            count(offered)
        ));
        clauses.extend(
            (written > 0.0).then(|| format!("{} of those are in the log anyway", count(written))),
        );
    }
    // With acks=0 no record waits in the producer, even if none reaches a broker.
    let pending = mean(variant, "records_pending");
    if !is_delayed && pending > PENDING_SHARE_MIN * offered {
        clauses.push(format!(
            "{} of {} records were still in flight when the run ended",
            count(pending),
            count(offered)
        ));
    }
    clauses
}

fn consumers(variant: &CellResult) -> Vec<String> {
    let (gap, missed) = (
        max(variant, "consumer_gap_ms_max"),
        mean(variant, "records_missed"),
    );
    let starved = (gap >= STARVED_MS_MIN)
        .then(|| format!("consumers got no records for up to {}", duration(gap)));
    let missed = (missed > 0.0).then(|| format!("consumers skipped {}", counted(missed, "record")));
    let backfill = capacity::backfill(variant).map(|(clause, _)| clause);
    [backfill, starved, missed].into_iter().flatten().collect()
}

/// Returns clauses about halted brokers, recovery time, under-replication and ISR changes.
fn health(variant: &CellResult) -> Vec<String> {
    let halted = variant
        .broker_events
        .iter()
        .filter(|(.., change)| *change == "halted");
    let mut clauses = halted
        .map(|(at, broker, _)| {
            format!(
                "broker {broker} halted at {} and stayed down (KAFKA-3410)",
                human::moment(human::ms(*at))
            )
        })
        .collect_vec();
    let recovery = max(variant, "recovery_after_faults_ms");
    if variant.unhealthy_at_end > 0 {
        clauses.push(format!(
            "{} not healthy when the run ended",
            counted(variant.unhealthy_at_end, "partition")
        ));
    } else if recovery > 0.0 && !capacity::has_recovery_time(variant) {
        clauses.push(format!(
            "healthy again {} after the last fault",
            duration(recovery)
        ));
    }
    let under_replicated = mean(variant, "under_replicated_clock_ms");
    if under_replicated > 0.0 {
        clauses.push(format!(
            "{}under-replicated for {}",
            on_average(variant),
            duration(under_replicated)
        ));
    }
    clauses.push(isr(variant));
    clauses
}

fn isr(variant: &CellResult) -> String {
    let (shrinks, expands) = (mean(variant, "isr_shrinks"), mean(variant, "isr_expands"));
    let changes = format!(
        "{} and {}",
        counted(shrinks, "ISR shrink"),
        counted(expands, "expand")
    );
    match (variant.runs_finished, variant.hits("shrunk")) {
        (1, 0) => "every replica stayed in the ISR".to_owned(),
        (runs, 0) => format!(
            "every replica stayed in the ISR in all {} runs",
            count(runs)
        ),
        (1, _) => {
            format!(
                "{changes}, the first shrink at {}",
                human::moment(mean(variant, "isr_shrink_first_ms"))
            )
        }
        (runs, _) => {
            let flapped = variant.hits("flapped");
            let interval = wilson_interval(flapped, runs).map_or_else(String::new, |interval| {
                format!(
                    " (95 % interval {} to {})",
                    human::share(interval.low),
                    human::share(interval.high)
                )
            });
            format!("the ISR flapped in {flapped} of {runs} runs{interval}; on average {changes}")
        }
    }
}

/// Lists each violated property with its cause, and the variants in which it happened.
pub fn violations(report: &Report) -> Block {
    let all = finished(report).flat_map(|variant| {
        variant
            .violations
            .iter()
            .map(move |violation| (violation, variant))
    });
    let groups = grouped(all.map(|(violation, variant)| {
        let first = &violation.first;
        (
            (first.expected, first.kind, &first.property, &first.cause),
            (violation, variant),
        )
    }));
    let mut explained = Vec::new();
    let items = groups
        .into_iter()
        .map(|((expected, kind, property, cause), occurrences)| {
            let first = &occurrences[0].0.first;
            let category = match kind {
                ViolationKind::SelfCheck => "a self-check of isrlab",
                ViolationKind::Guarantee => "a guarantee of Kafka",
                ViolationKind::Invariant => "your invariant",
                ViolationKind::AllowedLoss => "not promised with these settings",
            };
            let facts = occurrences.iter().map(
                |&(
                    CellViolation {
                        first, seed, runs, ..
                    },
                    variant,
                )| {
                    match variant.runs_finished {
                        1 => (violation_facts(first), variant),
                        all => (
                            format!(
                                "in {runs} of {all} runs; with seed {seed} {}",
                                violation_facts(first)
                            ),
                            variant,
                        ),
                    }
                },
            );
            let mut details = grouped(facts)
                .iter()
                .map(|(facts, variants)| format!("{}: {facts}", names(variants)))
                .collect_vec();
            // One cause often violates several properties. It is explained once.
            let is_invariant = kind == ViolationKind::Invariant;
            let is_first = is_invariant || !explained.contains(&(kind, cause));
            explained.push((kind, cause));
            details.extend(
                (is_first && !is_invariant && kind != ViolationKind::SelfCheck)
                    .then(|| first.explanation().to_owned()),
            );
            let fails = is_first && first.exit_code(report.manifest.strict) != ExitCode::Held;
            if fails && !is_invariant && kind != ViolationKind::SelfCheck {
                details.push(format!(
                    "To expect it, add an [[expect]] table with violates = \"{property}\"."
                ));
            }
            let text = format!(
                "{property}: {} ({category}{})",
                first.sentence(),
                if expected { "; expected" } else { "" }
            );
            let commands = Vec::from_iter(fails.then(|| occurrences[0].0.command.clone()));
            Item {
                status: Status::Failed,
                text,
                details,
                commands,
            }
        });
    Block::items(items)
}
