//! The results of timestamp checks: accepted, rejected and overwritten records for each topic
//! and producer. Overwritten records are among the accepted ones.

use std::cmp::Reverse;

use isrlab_sim::cluster::TimestampStats;
use isrlab_sim::protocol::node::CLOCK_AT_START_MS;
use isrlab_sim::protocol::timestamp::{TimestampPolicy, TimestampType};
use itertools::Itertools;
use serde_json::{Value, json};

use super::{finished, mean, names, profile_header};
use crate::document::{Block, Cell, TableBuilder, sections};
use crate::group::grouped;
use crate::human::{self, count, counted};
use crate::results::{CellResult, ProducerTimestampResult, Report};

/// The maximum number of producers in the table, for each variant (one profile with all its seeds).
const PRODUCERS_MAX: usize = 40;
/// The maximum number of topics in the findings, for each variant.
const TOPICS_MAX: usize = 8;
/// The maximum number of producers or variants that a sentence names.
const NAMED_MAX: usize = 3;
/// The report warns if a stored timestamp is further than this from the true time. One hour is the
/// default of `message.timestamp.after.max.ms` since Kafka 4.0.
pub const TIMESTAMP_ERROR_MS_MAX: i64 = 3_600_000;

/// The units that a producer may use by mistake. Each factor converts milliseconds to that unit.
const UNITS: [(&str, f64); 3] = [
    ("seconds", 1e-3),
    ("microseconds", 1e3),
    ("nanoseconds", 1e6),
];

/// Returns the producers whose timestamps a leader checked.
fn producers(variant: &CellResult) -> impl Iterator<Item = &ProducerTimestampResult> {
    let all = variant.timestamps.iter();
    all.filter(|result| result.stats.records_accepted + result.stats.records_rejected > 0)
}

fn total<'a>(results: impl IntoIterator<Item = &'a ProducerTimestampResult>) -> TimestampStats {
    let mut total = TimestampStats::default();
    results
        .into_iter()
        .for_each(|result| total.add(&result.stats));
    total
}

/// Returns the accepted, rejected and overwritten records per run.
fn counts(stats: &TimestampStats, variant: &CellResult) -> [f64; 3] {
    [
        stats.records_accepted,
        stats.records_rejected,
        stats.records_overwritten,
    ]
    .map(|sum| sum as f64 / variant.runs_finished as f64)
}

/// Guesses the wrong unit from the largest distances ahead of and behind the clock. A unit matches
/// if it predicts one of these timestamps within a factor of 2.
fn likely_unit(ahead_ms: i64, behind_ms: i64) -> Option<&'static str> {
    let now = CLOCK_AT_START_MS as f64;
    let factors = [now + ahead_ms as f64, now - behind_ms as f64].map(|timestamp| timestamp / now);
    let fits = |factor: f64| {
        factors
            .iter()
            .any(|found| (0.5..2.0).contains(&(found / factor)))
    };
    UNITS
        .into_iter()
        .find(|(_, factor)| fits(*factor))
        .map(|(unit, _)| unit)
}

fn stored_unit(stats: &TimestampStats) -> Option<&'static str> {
    likely_unit(stats.ahead_max_ms, stats.behind_max_ms)
}

/// Describes distances such as `2 h ahead` or `1 ms ahead, 3 s behind`; empty if both are 0.
fn distances(ahead_ms: i64, behind_ms: i64) -> String {
    let both = [(ahead_ms, "ahead"), (behind_ms, "behind")].into_iter();
    both.filter(|(ms, _)| *ms > 0)
        .map(|(ms, direction)| format!("{} {direction}", human::duration(ms as f64)))
        .join(", ")
}

fn is_far_off(stats: &TimestampStats) -> bool {
    stats.ahead_max_ms.max(stats.behind_max_ms) > TIMESTAMP_ERROR_MS_MAX
}

/// Returns whether records were rejected, or stored with timestamps far from the true time.
pub fn has_problem(report: &Report) -> bool {
    let mut all = finished(report).flat_map(producers);
    all.any(|result| result.stats.records_rejected > 0 || is_far_off(&result.stats))
}

/// Returns whether every checked record was stored with the time of its creation, in order.
pub fn are_all_right(report: &Report) -> bool {
    let all = total(finished(report).flat_map(producers));
    all.records_rejected + all.records_overwritten + all.records_back == 0
        && (all.ahead_max_ms, all.behind_max_ms) == (0, 0)
}

/// Returns whether rejected timestamps account for all records that failed.
pub fn explain_failures(variant: &CellResult) -> bool {
    let rejected = mean(variant, "timestamp_records_rejected");
    rejected > 0.0 && mean(variant, "records_failed") <= rejected
}

/// Returns the clause of the headline; `None` if no timestamp was checked.
pub fn headline(report: &Report) -> Option<String> {
    let checked = finished(report).filter(|variant| producers(variant).next().is_some());
    let groups =
        grouped(checked.map(|variant| (counts(&total(producers(variant)), variant), variant)));
    let noun = sections::profile_noun(&report.manifest).plural;
    let under = |variants: &[&CellResult]| match variants.len() {
        all if all == finished(report).count() => String::new(),
        ..=NAMED_MAX => format!(" under {}", names(variants)),
        many => format!(" under {many} {noun}"),
    };
    let far_off = finished(report).filter(|variant| is_far_off(&total(producers(variant))));
    let far_off = far_off.collect_vec();
    let start = if far_off.is_empty() {
        "timestamps:".to_owned()
    } else {
        let all = total(far_off.iter().copied().flat_map(producers));
        let [ahead, behind] = [all.ahead_max_ms, all.behind_max_ms]
            .map(|ms| if ms > TIMESTAMP_ERROR_MS_MAX { ms } else { 0 });
        format!(
            "stored timestamps are up to {}{};",
            distances(ahead, behind),
            under(&far_off)
        )
    };
    let clauses = groups
        .iter()
        .map(|([accepted, rejected, overwritten], variants)| {
            let under = under(variants);
            format!(
                "{} accepted, {} rejected and {} overwritten{under}",
                counted(*accepted, "record"),
                count(*rejected),
                count(*overwritten)
            )
        });
    let average = if report.manifest.seeds.count > 1 {
        "on average "
    } else {
        ""
    };
    (!groups.is_empty()).then(|| format!("{start} {average}{}", clauses.format("; ")))
}

/// Returns a sentence for each topic.
pub fn findings(report: &Report) -> Vec<String> {
    let sentences = finished(report).flat_map(|variant| {
        let mut topics = grouped(producers(variant).map(|result| (&result.topic, result)));
        if topics.len() > TOPICS_MAX {
            topics.sort_by_key(|(_, results)| {
                Reverse(total(results.iter().copied()).records_rejected)
            });
        }
        let shown = topics.into_iter().take(TOPICS_MAX);
        shown.map(move |(topic, results)| ((topic, describe_topic(&results, variant)), variant))
    });
    let sentence = |((topic, text), variants): ((_, _), Vec<_>)| {
        format!("{}, topic {topic} {text}.", names(&variants))
    };
    grouped(sentences).into_iter().map(sentence).collect()
}

/// Describes the policy of a topic and its effect. `results` has at least one producer.
fn describe_topic(results: &[&ProducerTimestampResult], variant: &CellResult) -> String {
    let stats = total(results.iter().copied());
    let [accepted, rejected, overwritten] = counts(&stats, variant);
    let mut clauses = vec![format!("{} accepted", count(accepted))];
    if overwritten > 0.0 {
        clauses[0] += " and overwritten with the leader's time";
    }
    if rejected > 0.0 {
        let from = producer_names(results, |stats| stats.records_rejected > 0);
        clauses[0] += &format!(", {} rejected (from {from})", count(rejected));
    }
    let units = results
        .iter()
        .filter_map(|result| stored_unit(&result.stats));
    let wrong = distances(stats.ahead_max_ms, stats.behind_max_ms);
    match units.unique().collect_vec().as_slice() {
        [] if wrong.is_empty() => {}
        [] => clauses.push(format!(
            "compared with the true time, stored timestamps are up to {wrong}"
        )),
        units => clauses.push(format!(
            "stored timestamps from {} look like {} instead of milliseconds (up to {wrong})",
            producer_names(results, |stats| stored_unit(stats).is_some()),
            human::listed(units)
        )),
    }
    if stats.records_back > 0 {
        let back = stats.records_back as f64 / variant.runs_finished as f64;
        clauses.push(format!(
            "{} out of order by up to {}",
            human::plural(back, "record is", "records are"),
            human::duration(stats.back_max_ms as f64)
        ));
    }
    let policy = results[0].policy.as_ref().map(describe_policy);
    format!("({}): {}", policy.unwrap_or_default(), clauses.join("; "))
}

/// Lists the producers that `is_named` selects, or counts them if there are more than `NAMED_MAX`.
fn producer_names(
    results: &[&ProducerTimestampResult],
    is_named: fn(&TimestampStats) -> bool,
) -> String {
    let named = results.iter().filter(|result| is_named(&result.stats));
    match named.clone().count() {
        ..=NAMED_MAX => human::listed(named.map(|result| &result.producer)),
        many => counted(many, "producer"),
    }
}

fn describe_policy(policy: &TimestampPolicy) -> String {
    let limits = [
        (policy.limits.after_max, "ahead"),
        (policy.limits.before_max, "behind"),
    ];
    let limits = (limits.into_iter())
        .filter(|(ms, _)| *ms < i64::MAX)
        .map(|(ms, direction)| format!("{} {direction}", human::duration(ms as f64)))
        .join(" and ");
    match policy.timestamp_type {
        TimestampType::LogAppendTime => "LogAppendTime".to_owned(),
        TimestampType::CreateTime if limits.is_empty() => "CreateTime, no limit".to_owned(),
        TimestampType::CreateTime => format!("CreateTime, at most {limits}"),
    }
}

/// Describes how far the timestamps of a producer were from the leader's clock.
fn describe_sent(stats: &TimestampStats) -> String {
    let (ahead, behind) = (stats.sent_ahead_max_ms, stats.sent_behind_max_ms);
    match likely_unit(ahead, behind) {
        Some(unit) => format!("{} ({unit}?)", distances(ahead, behind)),
        None if (ahead, behind) == (0, 0) => "–".to_owned(),
        None => distances(ahead, behind),
    }
}

/// Tabulates the records of each producer. Variants with the same results share a row.
pub fn blocks(report: &Report) -> Vec<Block> {
    let rows = grouped(finished(report).flat_map(|variant| {
        let worst = producers(variant)
            .enumerate()
            .sorted_by_key(|(_, result)| Reverse(result.stats.records_rejected))
            .take(PRODUCERS_MAX)
            .sorted_by_key(|(index, _)| *index);
        worst.map(move |(_, result)| {
            let values = (counts(&result.stats, variant), describe_sent(&result.stats));
            (((&result.topic, &result.producer), values), variant)
        })
    }));
    if rows.is_empty() {
        return Vec::new();
    }
    let variants_differ = rows
        .iter()
        .any(|(_, variants)| variants.len() < finished(report).count());
    let by_topic = grouped(rows.into_iter().map(|row| (row.0.0.0, row)));
    let rows = by_topic.into_iter().flat_map(|(_, rows)| rows);
    let mut table = TableBuilder::new("Records by topic and producer", rows);
    table
        .text("topic", |(((topic, _), _), _)| topic.as_str())
        .text("producer", |(((_, producer), _), _)| producer.as_str());
    if variants_differ {
        table.text(profile_header(report), |(_, variants)| names(variants));
    }
    let columns = [
        ("accepted", "Records that a leader appended"),
        (
            "rejected",
            "Records in batches with a timestamp beyond a limit",
        ),
        ("overwritten", "Accepted records that got the leader's time"),
    ];
    for (index, (title, help)) in columns.into_iter().enumerate() {
        table
            .number(title, |((_, (counts, _)), _)| Cell::count(counts[index]))
            .help(help);
    }
    table
        .text("skew", |((_, (_, sent)), _)| sent.clone())
        .help("The largest distance from the leader's clock");
    let most = finished(report)
        .map(|variant| producers(variant).count())
        .max();
    let omitted = match most {
        Some(all) if all > PRODUCERS_MAX => {
            format!(
                "Shown are the {PRODUCERS_MAX} of {} producers with the most rejected records.",
                count(all)
            )
        }
        _ => String::new(),
    };
    let meaning = "Skew is the largest distance of a sent timestamp from the leader's clock. Overwritten records also count as accepted.";
    vec![table.build(), sections::note_of(&[meaning, &omitted])]
}

/// Returns the records of each producer per run, for JSON output.
pub fn data(variant: &CellResult) -> Value {
    Value::from_iter(producers(variant).map(|result| {
        let [accepted, rejected, overwritten] = counts(&result.stats, variant);
        json!({
            "topic": result.topic, "producer": result.producer, "records_accepted": accepted,
            "records_rejected": rejected, "records_overwritten": overwritten,
        })
    }))
}
