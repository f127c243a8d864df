//! The timestamps that each producer sent, and what its topic did with them.

use std::cmp::Reverse;

use isrlab_sim::engine::{SimTime, Streams};
use isrlab_sim::protocol::TimeMs;
use isrlab_sim::protocol::node::CLOCK_AT_START_MS;
use isrlab_sim::protocol::timestamp::{TimestampPolicy, TimestampType};
use isrlab_sim::spec::clock::ClockSpec;
use isrlab_sim::summary::TimestampStats;
use itertools::Itertools;

use crate::document::{Block, Cell};
use crate::human;
use crate::run_log::{Details, RunDetails};

/// The units that a producer may use by mistake. Each factor converts milliseconds to that unit.
const UNITS: [(&str, f64); 3] = [
    ("seconds", 1e-3),
    ("microseconds", 1e3),
    ("nanoseconds", 1e6),
];

pub(crate) fn blocks(details: &Details) -> Vec<Block> {
    let titles = [
        "topic",
        "producer",
        "accepted",
        "rejected",
        "overwritten",
        "out of order",
        "skew",
    ];
    let mut blocks = details.table(titles, |run| {
        let all = run
            .spec
            .producers
            .iter()
            .zip(0..)
            .zip(&run.summary.producer_timestamps);
        let all = all.filter(|(_, stats)| stats.records_accepted + stats.records_rejected > 0);
        let rows = all
            .sorted_by_key(|(_, stats)| Reverse(stats.records_rejected))
            .map(|((producer, id), stats)| {
                let targets = run.spec.lag.copied_by(id).map(|(_, target)| target.0);
                let topics = targets.chain([producer.topic]).unique();
                let topic = topics.map(|it| &run.spec.topics[it].name).join(", ");
                [
                    topic.into(),
                    (&producer.name).into(),
                    Cell::count(stats.records_accepted),
                    Cell::count(stats.records_rejected),
                    Cell::count(stats.records_overwritten),
                    Cell::count(stats.records_back),
                    describe_sent(stats).into(),
                ]
            });
        rows.collect()
    });
    if !blocks[0].is_empty() {
        blocks.extend(details.notes(|run| {
            let policies = run
                .spec
                .topics
                .iter()
                .filter_map(|topic| Some((describe_policy(&topic.timestamps?), &topic.name)));
            let groups = crate::group::grouped(policies).into_iter();
            groups
                .map(|(policy, topics)| {
                    format!("the policy of {} is {policy}", human::listed(topics))
                })
                .collect()
        }));
        blocks.extend(details.notes(describe_clocks));
        blocks.extend(details.notes(describe_retention));
        blocks.push(Block::note(
            "Skew is the largest distance of a sent timestamp from the leader's clock.",
        ));
    }
    blocks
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
    Vec::from_iter((!clocks.is_empty()).then(|| format!("at the end, the clock is {clocks}")))
}

fn describe_retention(run: &RunDetails) -> Vec<String> {
    let streams = Streams::new(run.record.seed);
    let end = SimTime::from_nanos(run.summary.duration_ns);
    let topics = run.spec.topics.iter().zip(&run.summary.topic_timestamps);
    let clauses = topics.filter_map(|(topic, stats)| {
        let name = &topic.name;
        let early = stats.deleted_early;
        let late = stats.kept_late;
        if early + late > 0 {
            let [early, late] = [early, late].map(human::count);
            return Some(format!(
                "of the records in {name}, retention deleted {early} early and kept {late} late"
            ));
        }
        let is_skewed = stats.behind_max_ms.max(stats.ahead_max_ms) > topic.storage.retention?.time;
        let partitions = run.log.layout.partitions.iter().zip(&run.partitions);
        let unchecked = partitions
            .filter(|(it, _)| it.topic == *name)
            .filter_map(|(_, history)| history.leaders.last()?.1)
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

fn describe_policy(policy: &TimestampPolicy) -> String {
    let limits = [
        (policy.limits.after_max, "ahead"),
        (policy.limits.before_max, "behind"),
    ];
    let limits = (limits.into_iter())
        .filter(|(ms, _)| *ms < TimeMs::MAX)
        .map(|(ms, direction)| format!("{} {direction}", human::duration(ms.as_millis() as f64)))
        .join(" and ");
    match policy.timestamp_type {
        TimestampType::LogAppendTime => "LogAppendTime".to_owned(),
        TimestampType::CreateTime if limits.is_empty() => "CreateTime, no limit".to_owned(),
        TimestampType::CreateTime => format!("CreateTime, at most {limits}"),
    }
}

/// Describes how far the timestamps of a producer were from the leader's clock.
fn describe_sent(stats: &TimestampStats) -> String {
    let [ahead, behind] =
        [stats.sent_ahead_max_ms, stats.sent_behind_max_ms].map(TimeMs::as_millis);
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
            .any(|found| (0.5..2.0).contains(&(found / factor)))
    };
    UNITS
        .into_iter()
        .find(|(_, factor)| fits(*factor))
        .map(|(unit, _)| unit)
}

/// Describes distances such as `2 h ahead` or `1 ms ahead, 3 s behind`; empty if both are 0.
fn distances(ahead_ms: i64, behind_ms: i64) -> String {
    let both = [(ahead_ms, "ahead"), (behind_ms, "behind")].into_iter();
    both.filter(|(ms, _)| *ms > 0)
        .map(|(ms, direction)| format!("{} {direction}", human::duration(ms as f64)))
        .join(", ")
}
