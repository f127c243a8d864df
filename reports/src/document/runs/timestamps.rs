//! The timestamps that each producer sent, and what its topic did with them.
//!
//! A topic's *policy* is its timestamp type and limits. The leader applies it, and accepts, overwrites or rejects each
//! timestamp. A *wrapper* holds a compressed batch, and has a timestamp of its own.

use std::cmp::Reverse;
use std::ops::Range;

use isrlab_protocol::node::CLOCK_AT_START_MS;
use isrlab_runner::PlanResults;
use isrlab_sim::engine::{SimTime, Streams};
use isrlab_sim::spec::clock::ClockSpec;
use isrlab_sim::summary::TimestampStats;
use itertools::Itertools;

use super::{ROWS_MAX, definition, has_rows};
use crate::document::{Block, TableCell};
use crate::group::grouped;
use crate::human;
use crate::run_log::{Details, RunDetails};
use crate::wording::timestamp_policy;

/// The units that a producer may use by mistake. Each factor converts milliseconds to that unit.
const UNITS: [(&str, f64); 3] = [
    ("seconds", 1e-3),
    ("microseconds", 1e3),
    ("nanoseconds", 1e6),
];
/// A unit explains a timestamp if the ratio of the sent to the predicted value is in this range.
/// The range can be wide, because the units differ by factors of at least 1,000.
const MATCHING_RATIOS: Range<f64> = 0.5..2.0;

/// Returns a clause for each policy, which says what it did to the records of its topics.
pub(crate) fn describe_policies(run: &RunDetails) -> Vec<String> {
    let topics = run.spec.topics.iter().zip(&run.summary.topic_timestamps);
    let topics = topics
        .filter(|(_, stats)| has_records(stats))
        .filter_map(|(topic, stats)| {
            Some((timestamp_policy(&topic.timestamps?), (&topic.name, stats)))
        });

    let clauses = grouped(topics).into_iter().map(|(policy, topics)| {
        let mut total = TimestampStats::default();
        for (_, stats) in &topics {
            total.add(stats);
        }
        let names = human::listed(topics.iter().map(|(name, _)| name));
        let noun = if topics.len() == 1 { "topic" } else { "topics" };
        format!("{noun} {names}: {policy} {}", describe_effect(&total))
    });
    clauses.collect()
}

fn has_records(stats: &TimestampStats) -> bool {
    stats.records_accepted + stats.records_rejected > 0
}

/// Describes the strongest effect of a policy: a rejection, an overwrite, or the acceptance of wrong timestamps.
fn describe_effect(stats: &TimestampStats) -> String {
    let all = human::counted(stats.records_accepted + stats.records_rejected, "record");
    let error = stats.ahead_max_ms.max(stats.behind_max_ms).as_millis();
    if stats.records_rejected > 0 {
        format!("rejected {} of {all}", human::count(stats.records_rejected))
    } else if stats.records_overwritten > 0 {
        format!(
            "overwrote {}",
            human::counted(stats.records_overwritten, "timestamp")
        )
    } else if error > 0 {
        format!(
            "accepted timestamps that were up to {} wrong",
            human::duration(error as f64)
        )
    } else {
        format!("accepted {all}")
    }
}

/// Returns the table of producers and its notes. Only `--verbose` and the page have the column about wrappers.
pub(crate) fn blocks(results: &PlanResults, details: &Details) -> Vec<Block> {
    let titles = [
        "topic",
        "producer",
        "sent time",
        "accepted",
        "rejected",
        "out of order",
        "stored time",
        "wrapper's time",
    ];

    // A table leaves out a column whose cells are all empty.
    let without_wrappers = details.table(titles, |run| {
        let mut rows = rows(run);
        for [.., wrapper] in &mut rows {
            *wrapper = TableCell::default();
        }
        rows
    });
    if !has_rows(&without_wrappers) {
        return Vec::new();
    }
    let mut blocks = without_wrappers.into_iter().map(Block::brief).collect_vec();
    blocks.push(Block::verbose(details.table(titles, rows)));

    blocks.push(definition(
        results,
        "The sent time is the largest distance from the leader's clock. \
         A record is out of order if an earlier record in the log has a later timestamp.",
    ));
    let has_wrappers = details
        .runs
        .iter()
        .any(|run| run.summary.timestamps.wrappers > 0);
    if has_wrappers {
        blocks.push(Block::verbose([Block::note(
            "A wrapper holds a compressed batch, and has a timestamp of its own. −1 means that it is not set.",
        )]));
    }

    blocks.extend(details.notes(describe_batches));
    blocks.extend(details.notes(describe_clocks));
    blocks.extend(details.notes(describe_retention));
    blocks
}

/// Returns a row for each producer, by topic. If not all of them fit, those with rejected records come first.
fn rows(run: &RunDetails) -> Vec<[TableCell; 8]> {
    let producers = &run.spec.producers;
    let stats_by_index = run
        .summary
        .producer_timestamps
        .iter()
        .take(producers.len())
        .enumerate();
    let mut shown = stats_by_index
        .filter(|(_, stats)| has_records(stats))
        .collect_vec();

    shown.sort_by_key(|&(index, _)| producers[index].topic);
    if shown.len() > ROWS_MAX {
        shown.sort_by_key(|(_, stats)| Reverse(stats.records_rejected));
    }
    shown
        .into_iter()
        .map(|(index, stats)| row(run, index, stats))
        .collect()
}

/// Returns the row of the producer with this index.
fn row(run: &RunDetails, index: usize, stats: &TimestampStats) -> [TableCell; 8] {
    let producer = &run.spec.producers[index];
    // The producer of a mirror's task can write to several topics.
    let copies = run.spec.lag.copied_by(index as u32);
    let target_topics = copies.map(|&(_source, (topic, _partition))| topic);
    let topics = target_topics.chain([producer.topic]).unique();
    let topic_names = topics.map(|topic| &run.spec.topics[topic].name).join(", ");

    let [stored, wrapper] = describe_stored(stats);
    [
        topic_names.into(),
        (&producer.name).into(),
        describe_sent(stats).into(),
        TableCell::count(stats.records_accepted),
        TableCell::count(stats.records_rejected),
        TableCell::count(stats.records_back),
        stored.into(),
        wrapper.into(),
    ]
}

/// Names the timestamps of the stored records, and those of their wrappers. The guarantees
/// `record-time` and `batch-time` check both. A mirror can write to topics with different policies.
fn describe_stored(stats: &TimestampStats) -> [&'static str; 2] {
    let [stored, wrapper_with_time] = match stats.records_overwritten {
        _ if stats.records_accepted == 0 => ["", ""],
        0 => ["as sent", "largest"],
        count if count == stats.records_accepted => ["overwritten"; 2],
        _ => ["varies"; 2],
    };
    let wrapper = match stats.wrappers_without_time {
        _ if stats.wrappers == 0 => "",
        0 => wrapper_with_time,
        count if count == stats.wrappers => "−1",
        _ => "varies",
    };
    [stored, wrapper]
}

/// Counts the valid records that were rejected with their batch, if there are any.
fn describe_batches(run: &RunDetails) -> Vec<String> {
    let valid = run.summary.timestamps.records_rejected_valid;
    (valid > 0)
        .then(|| {
            let valid = human::counted(valid, "valid record");
            format!(
                "one bad timestamp rejects its whole batch, so the rejected records include {valid}"
            )
        })
        .into_iter()
        .collect()
}

/// Names the brokers with wrong clocks, because the table shows their skew in the rows of producers.
fn describe_clocks(run: &RunDetails) -> Vec<String> {
    let end = SimTime::from_nanos(run.end_of_load().duration_ns);
    let true_ms = ClockSpec::default().read_ms(end);
    let clocks = run.spec.brokers.iter().filter_map(|broker| {
        let ahead = broker
            .clock
            .read_ms(end)
            .saturating_sub(true_ms)
            .as_millis();
        (ahead != 0).then(|| format!("{} on broker {}", distances(ahead, -ahead), broker.id))
    });
    let clocks = human::listed(clocks);
    (!clocks.is_empty())
        .then(|| format!("at the end, the clock is {clocks}"))
        .into_iter()
        .collect()
}

/// Says for each topic how wrong timestamps affected retention, or why the run was too short to show that.
fn describe_retention(run: &RunDetails) -> Vec<String> {
    let streams = Streams::new(run.record.seed);
    let end = SimTime::from_nanos(run.summary.duration_ns);
    let topics = run.spec.topics.iter().zip(&run.summary.topic_timestamps);

    let clauses = topics.filter_map(|(topic, stats)| {
        let name = &topic.name;
        let early = stats.deleted_early;
        let late = stats.kept_late;
        if early + late > 0 {
            let early = human::count(early);
            let late = human::count(late);
            return Some(format!(
                "of the records in {name}, retention deleted {early} early and kept {late} late"
            ));
        }

        // An error larger than the retention time has no effect until a leader checks retention.
        let is_skewed = stats.behind_max_ms.max(stats.ahead_max_ms) > topic.storage.retention?.time;
        let partitions = run.log.layout.partitions.iter().zip(&run.partitions);
        let unchecked = partitions
            .filter(|(partition, _)| partition.topic == *name)
            .filter_map(|(_, history)| history.leaders.last().and_then(|&(_since, leader)| leader))
            .find(|&leader| run.spec.first_retention_check(&streams, leader) > end)?;
        is_skewed.then(|| {
            format!(
                "the run ends before the first retention check of broker {unchecked} \
                 (log.retention.check.interval.ms)"
            )
        })
    });
    clauses.dedup().collect()
}

/// Describes how far the timestamps of a producer were from the leader's clock.
fn describe_sent(stats: &TimestampStats) -> String {
    let ahead = stats.sent_ahead_max_ms.as_millis();
    let behind = stats.sent_behind_max_ms.as_millis();
    match likely_unit(ahead, behind) {
        Some(unit) => format!("{} ({unit}?)", distances(ahead, behind)),
        None if (ahead, behind) == (0, 0) => "–".to_owned(),
        None => distances(ahead, behind),
    }
}

/// Guesses the wrong unit from the largest distances ahead of and behind the clock. A unit matches
/// if it predicts one of these timestamps within a factor of 2.
fn likely_unit(ahead_ms: i64, behind_ms: i64) -> Option<&'static str> {
    let now = CLOCK_AT_START_MS.as_millis() as f64;
    let factors = [now + ahead_ms as f64, now - behind_ms as f64].map(|timestamp| timestamp / now);
    let fits = |factor: f64| {
        factors
            .iter()
            .any(|found| MATCHING_RATIOS.contains(&(found / factor)))
    };
    UNITS
        .into_iter()
        .find(|(_, factor)| fits(*factor))
        .map(|(unit, _)| unit)
}

/// Describes distances such as `2 h ahead` or `1 ms ahead, 3 s behind`. Leaves out one that is not positive.
fn distances(ahead_ms: i64, behind_ms: i64) -> String {
    let both = [(ahead_ms, "ahead"), (behind_ms, "behind")].into_iter();
    both.filter(|(ms, _)| *ms > 0)
        .map(|(ms, direction)| format!("{} {direction}", human::duration(ms as f64)))
        .join(", ")
}
