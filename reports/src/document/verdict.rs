//! The first lines of a replay: what was lost, how long clients waited and why, and when the cluster was healthy again.

use super::replay::{expectation_kinds, finished, grouped, mean, names, rules};
use super::{Block, Item, Mark, Place, Section, Verdict, human, sections};
use crate::judge::{ExitCode, VerdictKind, ViolationKind};
use crate::recording::Impact;
use crate::results::{CellResult, CellViolation, Report};
use crate::stats::wilson_interval;
use isrlab_sim::properties::Property;

pub const BUG: &str = "This is a bug in isrlab: a self-check failed. Do not trust these results";

/// Every election takes a moment, so shorter outages are not named. Milliseconds.
const OUTAGE_MS_MIN: f64 = 100.0;
/// A consumer without records for this long was starved. Milliseconds.
const STARVED_MS_MIN: f64 = 2_000.0;
/// A network card with 10 Gbit/s carries no more.
const PLAUSIBLE_BYTES_PER_S: f64 = 1.25e9;
/// Problems that the headline names, and reasons that a finding names.
const NAMED_MAX: usize = 3;
/// The share of records without an outcome that is worth a finding.
const PENDING_SHARE_MIN: f64 = 0.1;

/// The findings about one variant, in the order in which they are shown.
const FINDINGS: [fn(&CellResult) -> Vec<String>; 5] = [losses, producers, consumers, health, timestamps];

/// Describes what happened to the cluster first, and then whether that was expected.
pub fn verdict(report: &Report) -> Verdict {
    let problems = problems(report);
    let mut headline = match problems.is_empty() {
        _ if finished(report).next().is_none() || report.nothing_ran() => "Nothing ran".to_owned(),
        true if rules(report).next().is_some() => {
            "Every reported lag was right; no produce request failed".to_owned()
        }
        true => "Every replica stayed in the ISR; no produce request failed".to_owned(),
        false => human::capitalized(&problems[..problems.len().min(NAMED_MAX)].join("; ")),
    };
    let mut findings = findings(report);
    let kinds = expectation_kinds(report);
    let count = |wanted: VerdictKind| kinds.iter().filter(|kind| **kind == wanted).count();
    let expectations = human::plural(kinds.len() as f64, "expectation", "expectations");
    let (held, failed) = (count(VerdictKind::Held), count(VerdictKind::Violated));
    match kinds.len() {
        0 => {}
        _ if failed > 0 && problems.is_empty() => {
            headline = format!("{failed} of {expectations} failed. {headline}")
        }
        _ if failed > 0 => headline = format!("{headline}; {failed} of {expectations} failed"),
        all if held < all => {
            findings.push(format!("{held} of {expectations} held; the others were not tested."))
        }
        1 => findings.push("The expectation held.".to_owned()),
        2 => findings.push("Both expectations held.".to_owned()),
        _ => findings.push(format!("All {expectations} held.")),
    }
    if report.exit_code() == ExitCode::Bug {
        headline = BUG.to_owned();
    }
    let mark = match () {
        () if failed > 0 || report.violations().next().is_some() => Mark::Bad,
        () if report.nothing_ran() || report.missing_total > 0 || held < kinds.len() => Mark::Unsure,
        () if problems.is_empty() => Mark::Good,
        () => Mark::Alert,
    };
    Verdict { mark, headline, findings }
}

fn max(variant: &CellResult, metric: &str) -> f64 {
    variant.metric(metric).max().unwrap_or(0.0)
}

/// Whether no replica left an ISR and no client was harmed.
pub fn is_calm(report: &Report) -> bool {
    let metrics = ["isr_shrinks", "requests_failed", "records_delayed", "records_lost"];
    finished(report).all(|variant| metrics.iter().all(|metric| max(variant, metric) == 0.0))
}

/// Clauses for the headline, the most serious first.
fn problems(report: &Report) -> Vec<String> {
    let variants: Vec<&CellResult> = finished(report).collect();
    let kinds = sections::variants(&report.manifest).1;
    let under = |what: &str, has: &dyn Fn(&CellResult) -> bool| {
        let of: Vec<&CellResult> = variants.iter().copied().filter(|variant| has(variant)).collect();
        match of.len() {
            0 => None,
            _ if variants.len() == 1 => Some(what.to_owned()),
            count if count == variants.len() => Some(format!("{what} under all {kinds}")),
            1 | 2 => Some(format!("{what} under {}", names(&of))),
            count => Some(format!("{what} under {count} of {} {kinds}", variants.len())),
        }
    };
    let above = |what: &str, metric: &str| under(what, &|variant| max(variant, metric) > 0.0);
    let longest = |what: &str, metric: &str, least: f64| {
        let longest = variants.iter().map(|variant| max(variant, metric)).fold(0.0, f64::max);
        (longest >= least).then(|| format!("{what} for up to {}", human::duration(longest)))
    };
    let is_shown = |found: &&CellViolation| {
        found.first.kind == ViolationKind::Guarantee || found.first.property == Property::LogsAgree.name()
    };
    let violated =
        grouped(report.violations().filter(is_shown).map(|found| (found.first.property.as_str(), ())));
    let violated: Vec<&str> = violated.into_iter().map(|(name, _)| name).collect();
    let (noun, verb) = if violated.len() == 1 { ("property", "is") } else { ("properties", "are") };
    let violated = format!("the {noun} {} {verb} violated", human::listed(&violated));
    let wrong: Vec<&str> =
        rules(report).filter(|(_, _, is_right)| !is_right).map(|(_, rule, _)| rule).collect();
    let is_delayed = variants.iter().any(|variant| max(variant, "records_delayed") > 0.0);
    let waited = longest("records waited", "produce_wait_ms_max", 0.0).filter(|_| is_delayed);
    let problems = [
        above("acknowledged records were lost", "records_lost")
            .or_else(|| above("records that consumers had read were lost", "records_read_then_lost")),
        under(&violated, &|variant| variant.violations.iter().any(|found| is_shown(&found))),
        (!wrong.is_empty()).then(|| format!("wrong lags were reported by {}", human::listed(&wrong))),
        waited.or_else(|| longest("partitions were not writable", "unavailable_ms_max", OUTAGE_MS_MIN)),
        above("produce requests failed", "requests_failed"),
        longest("consumers got no records", "consumer_gap_ms_max", STARVED_MS_MIN),
        above("records were written twice", "records_duplicated"),
        above("partitions were below min.insync.replicas", "under_min_isr_ms"),
        above("replicas left the ISR and came back", "isr_flaps"),
        under("replicas left the ISR and stayed out", &|variant| {
            variant.hits("shrunk") > variant.hits("flapped")
        }),
        above("batches were rejected for their timestamps", "timestamp_batches_rejected"),
    ];
    problems.into_iter().flatten().collect()
}

fn findings(report: &Report) -> Vec<String> {
    let rights: Vec<&str> =
        rules(report).filter(|(_, _, is_right)| *is_right).map(|(_, rule, _)| rule).collect();
    let lags = rules(report).next().map(|_| match rights.as_slice() {
        [] => "No rule reported the true lag all the time.".to_owned(),
        rights => format!("Always right: {}.", human::listed(rights)),
    });
    let mut findings = Vec::new();
    // Where lags are the subject, a cluster in which nothing happened needs no words.
    for clauses in FINDINGS.into_iter().filter(|_| lags.is_none() || !is_calm(report)) {
        let texts = finished(report).map(|variant| (clauses(variant).join("; "), variant));
        let groups = grouped(texts.filter(|(text, _)| !text.is_empty()));
        findings.extend(groups.into_iter().map(|(text, of)| format!("{}: {text}.", names(&of))));
    }
    findings.extend(lags);
    let copied =
        finished(report).map(|variant| max(variant, "replicated_bytes_per_s_max")).fold(0.0, f64::max);
    findings.extend((copied > PLAUSIBLE_BYTES_PER_S).then(|| {
        format!(
            "Warning: a broker copied {} GB in one second. Disks and network cards have no limits here, so real \
             replicas take longer to catch up. Set `bandwidth` under [link.follower].",
            human::trimmed(copied / 1e9, 1)
        )
    }));
    findings
}

/// `on average ` if a variant has several runs.
fn on_average(variant: &CellResult) -> &'static str {
    if variant.runs_finished > 1 { "on average " } else { "" }
}

fn losses(variant: &CellResult) -> Vec<String> {
    let count = |metric| human::count(mean(variant, metric));
    let mut clauses = Vec::new();
    if max(variant, "records_lost") > 0.0 {
        let losses = variant
            .violations
            .iter()
            .filter(|found| found.first.property == Property::AcknowledgedIsKept.name());
        let causes = grouped(losses.map(|found| (found.first.cause.as_str(), ())));
        let causes = human::listed(&causes.into_iter().map(|(cause, _)| cause).collect::<Vec<_>>());
        let (lost, acked) = (count("records_lost"), count("records_acked"));
        clauses.push(format!(
            "{}{lost} of {acked} acknowledged records lost (cause: {causes})",
            on_average(variant)
        ));
    }
    for (metric, what) in
        [("records_read_then_lost", "read and then lost"), ("records_duplicated", "written twice")]
    {
        let records = mean(variant, metric);
        let text = format!("{}{} {what}", on_average(variant), human::plural(records, "record", "records"));
        clauses.extend((records > 0.0).then_some(text));
    }
    clauses
}

fn producers(variant: &CellResult) -> Vec<String> {
    let episodes = || variant.incidents.iter().flat_map(|incident| &incident.episodes);
    let why = |of: fn(&Impact) -> u64| {
        let worst = episodes().map(|episode| &episode.impact).max_by_key(|impact| of(impact));
        let reasons = worst.map_or(&[][..], |impact| &impact.reasons[..impact.reasons.len().min(NAMED_MAX)]);
        if reasons.is_empty() { String::new() } else { format!(" ({})", reasons.join(", ")) }
    };
    let mut clauses = Vec::new();
    let is_delayed = max(variant, "records_delayed") > 0.0;
    if is_delayed {
        let records = human::plural(mean(variant, "records_delayed"), "record", "records");
        let (longest, stalled) = (max(variant, "produce_wait_ms_max"), mean(variant, "produce_stalled_ms"));
        let (longest, why) = (human::duration(longest), why(|impact| impact.wait_ns));
        clauses.push(format!("{}{records} waited for up to {longest}{why}", on_average(variant)));
        clauses.push(format!("writes were delayed for {} in all", human::duration(stalled)));
    }
    let unavailable = max(variant, "unavailable_ms_max");
    if unavailable >= OUTAGE_MS_MIN {
        let why = if is_delayed { String::new() } else { why(|impact| impact.unavailable_ns) };
        clauses.push(format!("a partition was not writable for up to {}{why}", human::duration(unavailable)));
    }
    let (failed, offered) = (mean(variant, "records_failed"), mean(variant, "records_offered"));
    if failed > 0.0 {
        let (share, written) = (human::share(failed / offered), mean(variant, "records_failed_but_written"));
        clauses.push(format!(
            "{} of {} records failed ({share})",
            human::count(failed),
            human::count(offered)
        ));
        clauses.extend(
            (written > 0.0).then(|| format!("{} of those are in the log anyway", human::count(written))),
        );
    }
    // With acks=0 no record waits in the producer, even if none reaches a broker.
    let pending = mean(variant, "records_pending");
    if !is_delayed && pending > PENDING_SHARE_MIN * offered {
        let (pending, offered) = (human::count(pending), human::count(offered));
        clauses.push(format!("{pending} of {offered} records were still on their way when the run ended"));
    }
    clauses
}

fn consumers(variant: &CellResult) -> Vec<String> {
    let (gap, missed) = (max(variant, "consumer_gap_ms_max"), mean(variant, "records_missed"));
    let starved = (gap >= STARVED_MS_MIN)
        .then(|| format!("consumers got no records for up to {}", human::duration(gap)));
    let missed =
        (missed > 0.0).then(|| format!("consumers skipped {}", human::plural(missed, "record", "records")));
    starved.into_iter().chain(missed).collect()
}

fn health(variant: &CellResult) -> Vec<String> {
    let mut clauses = Vec::new();
    let halted = variant.broker_events.iter().filter(|(.., what)| *what == "halted");
    clauses.extend(halted.map(|(at, broker, _)| {
        format!("broker {broker} halted at {} and stayed down (KAFKA-3410)", human::time(*at as f64 / 1e6))
    }));
    let recovery = variant.metric("recovery_ms").max().filter(|time| *time > 0.0);
    match variant.unhealthy_at_end {
        0 => clauses.extend(
            recovery.map(|time| format!("healthy again {} after the last fault", human::duration(time))),
        ),
        count => {
            let partitions = human::plural(count.into(), "partition", "partitions");
            clauses.push(format!("{partitions} not healthy when the run ended"));
        }
    }
    let under_replicated = mean(variant, "under_replicated_clock_ms");
    if under_replicated > 0.0 {
        clauses.push(format!(
            "{}under-replicated for {}",
            on_average(variant),
            human::duration(under_replicated)
        ));
    }
    clauses.push(isr(variant));
    clauses
}

fn isr(variant: &CellResult) -> String {
    let plural = |metric: &str, one: &str, many: &str| human::plural(mean(variant, metric), one, many);
    let changes = plural("isr_shrinks", "ISR shrink", "ISR shrinks")
        + " and "
        + &plural("isr_expands", "expand", "expands");
    match (variant.runs_finished, variant.hits("shrunk")) {
        (1, 0) => "every replica stayed in the ISR".to_owned(),
        (runs, 0) => format!("every replica stayed in the ISR in all {} runs", human::count(runs as f64)),
        (1, _) => {
            format!("{changes}, the first shrink at {}", human::time(mean(variant, "isr_shrink_first_ms")))
        }
        (runs, _) => {
            let flapped = variant.hits("flapped");
            let interval = wilson_interval(flapped, runs).map_or_else(String::new, |interval| {
                format!(" (95 % interval {} to {})", human::share(interval.low), human::share(interval.high))
            });
            format!("the ISR flapped in {flapped} of {runs} runs{interval}; on average {changes}")
        }
    }
}

fn timestamps(variant: &CellResult) -> Vec<String> {
    let rejected = mean(variant, "timestamp_batches_rejected");
    let all = rejected + mean(variant, "timestamp_batches_accepted");
    let batches =
        format!("{} of {} batches rejected for their timestamps", human::count(rejected), human::count(all));
    let offsets =
        [("timestamp_ahead_ms_max", "late"), ("timestamp_behind_ms_max", "early")].map(|(metric, what)| {
            let off = mean(variant, metric);
            (off > 0.0).then(|| format!("stored times up to {} too {what}", human::duration(off)))
        });
    (all > 0.0).then_some(batches).into_iter().chain(offsets.into_iter().flatten()).collect()
}

/// Lists each violated property with its cause, and the variants in which it happened.
pub fn violations(report: &Report) -> Option<Section> {
    let all =
        finished(report).flat_map(|variant| variant.violations.iter().map(move |found| (found, variant)));
    let groups = grouped(all.map(|(found, variant)| {
        let first = &found.first;
        ((first.expected, first.kind, &first.property, &first.cause), (found, variant))
    }));
    let mut explained = Vec::new();
    let items = groups.into_iter().map(|((expected, kind, property, cause), found)| {
        let first = &found[0].0.first;
        let how = match kind {
            ViolationKind::SelfCheck => "a self-check of isrlab",
            ViolationKind::Guarantee => "a guarantee of Kafka",
            ViolationKind::AllowedLoss => "not promised with these settings",
        };
        let facts = found.iter().map(|&(CellViolation { first, seed, runs, .. }, variant)| {
            match variant.runs_finished {
                1 => (crate::results::violation_facts(first), variant),
                all => (format!("in {runs} of {all} runs; with seed {seed} {}", crate::results::violation_facts(first)), variant),
            }
        });
        let mut details: Vec<String> =
            grouped(facts).iter().map(|(facts, of)| format!("{}: {facts}", names(of))).collect();
        // One cause often violates several properties. It is explained once.
        let is_first = !explained.contains(&(kind, cause));
        explained.push((kind, cause));
        details
            .extend((is_first && kind != ViolationKind::SelfCheck).then(|| first.explanation().to_owned()));
        let fails = is_first && first.exit_code(report.manifest.strict) != ExitCode::Held;
        if fails && kind != ViolationKind::SelfCheck {
            details.push(format!("To expect it, add an [[expect]] table with violates = \"{property}\"."));
        }
        Item {
            mark: Mark::Bad,
            text: format!(
                "{property}: {} ({how}{})",
                first.sentence(),
                if expected { "; expected" } else { "" }
            ),
            details,
            commands: fails.then(|| found[0].0.command.clone()).into_iter().collect(),
        }
    });
    let items: Vec<Item> = items.collect();
    let blocks = (!items.is_empty()).then_some(Block::Items(items));
    Section::of("violations", "Violated properties", Place::Everywhere, blocks.into_iter().collect())
}
