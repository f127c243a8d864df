//! The timeline of partitions: their leaders, their ISR, and the lag of their followers.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fmt::Display;

use isrlab_kafka::logs::{Logs, NO_LEADER, format_time};
use isrlab_sim::event::ReplicaSample;
use isrlab_sim::protocol::{IsrProfile, TimeMs};
use itertools::Itertools;

use super::downtime::{self, PAUSED, STOPPED, without};
use super::lanes::lanes;
use super::model::{ALL, Data, Figure, INK, Panel, Row, Series, spans_where};
use super::replay::{self, BY_NAME, PANELS_MAX, STYLES};
use super::scale::Scale;
use crate::human::{self, counted, ms};
use crate::run_log::{Details, PartitionHistory, RunDetails, observed};

const ISR: &str =
    "The ISR is the set of in-sync replicas. A write with acks=all waits for all of them.";
const RECORD_LAG: &str = "records behind the leader (sampled; peaks can be higher)";
/// The axis of a lag ends at this multiple of its limit, so that the limit stays visible.
const LIMIT_MULTIPLE_MAX: f64 = 8.0;

/// Draws one of each group of similar partitions that something happened to, or else the partition with the highest lag.
pub(crate) fn figure(details: &Details) -> Option<Figure> {
    let in_runs = |index: usize| details.runs.iter().map(move |run| &run.partitions[index]);
    let events = |index| {
        in_runs(index)
            .map(|it| it.changes() + it.outages.len() as u64)
            .sum::<u64>()
    };
    // For each run: whether records were lost, and the magnitude of the outages.
    let harms = |index: usize| {
        details.runs.iter().map(move |run| {
            let mut losses = run.summary.history.losses.iter();
            let outages = run.partitions[index].outages.iter();
            let outage_ns: u64 = outages.map(|it| it.until_ns - it.from_ns).sum();
            (
                losses.any(|it| it.partition.index() == index),
                (outage_ns / 1_000_000_000).checked_ilog2(),
            )
        })
    };
    let log = &details.runs.first()?.log;
    let total = log.layout.partitions.len();
    let affected = (0..total).filter(|&index| events(index) > 0).count();
    // A scenario about mirrors, share groups or timestamps needs no timeline if nothing happened.
    if affected == 0 && log.series.lags.len() + log.series.timestamps.len() > 0 {
        return None;
    }
    let ranked = (0..total).sorted_by_cached_key(|&index| {
        let samples = details
            .runs
            .iter()
            .flat_map(|run| run.log.samples[index].iter());
        let lags = samples
            .flat_map(|it| &it.replicas)
            .map(|it| it.lag_messages);
        Reverse((
            events(index) > 0,
            harms(index).max(),
            events(index),
            lags.max().map(|lag| lag.max(0).checked_ilog2()),
        ))
    });
    let similar = groups(ranked.take(affected.max(1)), |index| {
        let shapes = in_runs(index).map(|it| shape(it, replay::duration_ns(details)));
        shapes.zip(harms(index)).collect_vec()
    });
    let names = similar
        .iter()
        .take(PANELS_MAX)
        .map(|&(index, size)| match total {
            1 => String::new(),
            _ => title(&log.layout.partitions[index], size),
        });
    let texts = ("timeline", "leaders, ISR and follower lag");
    let mut figure = replay::figure(
        details,
        texts,
        names.collect(),
        similar.len(),
        |run, group| panel(run, similar[group].0),
    )?;
    figure.style_by_name(&STYLES);
    if total > 1 {
        figure.caption.insert(
            0,
            format!(
                "{affected} of {total} partitions changed their ISR or leader, or had an outage."
            ),
        );
    }
    figure.caption.insert(0, ISR.into());
    let mut samples = details.runs.iter().flat_map(|run| &run.log.samples);
    if samples.any(|it| it.total() > it.iter().count() as u64) {
        let note = "The lines skip some samples, but keep the peaks. timeline.csv has all samples.";
        figure.caption.push(note.into());
    }
    figure.omit_if_zero(RECORD_LAG);
    Some(figure)
}

/// Draws the timeline of a real cluster. Returns `None` if no partition changed, or if the logs span no time.
pub fn observed(logs: &Logs) -> Option<Figure> {
    let period = logs.input.period?;
    let partitions = &logs.history.partitions;
    let end = observed::since_start(logs, period.last_ms).filter(|&end| end > 0)?;
    let (brokers, histories) = observed::partitions(logs);
    let ranked = (0..histories.len())
        .filter(|&index| histories[index].changes() > 0 && !brokers[index].is_empty())
        .sorted_by_key(|&index| (Reverse(histories[index].changes()), &partitions[index].name));
    let affected = counted(ranked.len(), "partition");
    let similar = groups(ranked, |index| {
        let it = &histories[index];
        let was_offline = it.leaders.iter().any(|it| it.1 == Some(NO_LEADER));
        (shape(it, end), was_offline)
    });
    let panels = Vec::from_iter(similar.iter().take(PANELS_MAX).map(|&(index, size)| Panel {
        title: title(&partitions[index].name, size),
        summary: summary(&histories[index], ""),
        rows: vec![logged_lanes(
            logs,
            &brokers[index],
            &histories[index],
            ms(end),
        )],
        ..Panel::default()
    }));
    (!panels.is_empty()).then(|| Figure {
        name: "timeline".into(),
        title: "Leaders and ISR in the logs".into(),
        x_title: format!("time since {}", format_time(period.first_ms)),
        x_range: (0.0, ms(end)),
        caption: vec![
            format!("The figure shows {} of {affected} whose leader or ISR changed.", panels.len()),
            "A fenced broker has lost its session with the controller.".into(),
"Each change is drawn at the first log line that shows it, so it may have happened earlier.".into(),
        ],
        panels,
        ..Figure::default()
    })
}

/// Logs do not show what producers experienced, so the last lane has the time without a leader.
fn logged_lanes(logs: &Logs, brokers: &[i32], history: &PartitionHistory, end: f64) -> Row {
    let led_by = |broker| {
        let leaders = history.leaders.iter();
        spans_where(leaders.map(|it| (ms(it.0), it.1 == Some(broker))), end)
    };
    let (mut leaderless, mut down) = (led_by(NO_LEADER), Vec::new());
    for (slot, &broker) in brokers.iter().enumerate() {
        let periods = downtime::logged(logs, history, slot, broker, end);
        let running = without(vec![(0.0, end)], &periods);
        leaderless.extend(without(led_by(broker), &running));
        down.push(periods);
    }
    leaderless.sort_by(|a, b| a.0.total_cmp(&b.0));
    let leaderless = leaderless.chunk_by(|a, b| a.1 == b.0);
    let leaderless = leaderless.map(|parts| (parts[0].0, parts[parts.len() - 1].1));
    lanes(
        brokers,
        history,
        ("down or fenced", &down),
        ("no leader", leaderless.collect()),
        end,
    )
}

/// Returns a key that is equal for similar partitions.
fn shape(it: &PartitionHistory, end_ns: u64) -> impl Ord + use<> {
    let tenth = it.first_shrink_ns.map(|at| at / (end_ns / 10).max(1));
    let outages = it.joined_outages().count();
    (it.shrinks, it.expands, it.elections, outages, tenth)
}

/// Groups partitions by a key. Returns the first one and the size of each group, in the order of `ranked`.
fn groups<K: Ord>(
    ranked: impl Iterator<Item = usize>,
    key: impl Fn(usize) -> K,
) -> Vec<(usize, usize)> {
    let mut groups = BTreeMap::new();
    for (rank, index) in ranked.enumerate() {
        groups.entry(key(index)).or_insert((rank, index, 0)).2 += 1;
    }
    Vec::from_iter(groups.into_values().sorted().map(|it| (it.1, it.2)))
}

fn title(name: impl Display, group_size: usize) -> String {
    match group_size - 1 {
        0 => name.to_string(),
        others => format!("{name} (and {})", counted(others, "similar partition")),
    }
}

fn panel(run: &RunDetails, index: usize) -> Option<Panel> {
    let partition = &run.partitions[index];
    let samples = run.log.samples.get(index)?;
    let brokers = &run.log.layout.partitions[index].brokers;
    let down = brokers
        .iter()
        .map(|&broker| downtime::simulated(run, broker, &[STOPPED, PAUSED]))
        .collect_vec();
    let outages = partition
        .joined_outages()
        .map(|parts| (ms(parts[0].from_ns), ms(parts[parts.len() - 1].until_ns)));
    let mut rows = vec![lanes(
        brokers,
        partition,
        ("down or paused", &down),
        ("outage", outages.collect()),
        run.end_ms(),
    )];
    let followers = |title, scale, lag: fn(&ReplicaSample) -> Option<i64>| {
        let lines = brokers.iter().enumerate().map(|(slot, &broker)| {
            let lags = samples.iter().map(|sample| {
                let follower = sample
                    .replicas
                    .get(slot)
                    .filter(|_| sample.leader != broker);
                (
                    ms(sample.at.as_nanos()),
                    follower.and_then(lag).map(|lag| lag as f64),
                )
            });
            Series::line(format!("broker {broker}"), BY_NAME, lags)
        });
        Row::new(title, scale, lines)
    };
    let limited = |mut row: Row, setting, limit: f64| {
        if !row.series.is_empty() {
            row.series
                .push(Series::new(setting, INK, Data::Limit(limit)));
        }
        Row {
            cap: LIMIT_MULTIPLE_MAX * limit.max(1.0),
            ..row
        }
    };
    let records = followers(RECORD_LAG, Scale::Count, |it| Some(it.lag_messages));
    let records = Row {
        includes: (0.0, 4.0),
        ..records
    };
    let settings = &run.spec.replication;
    let records_max = settings.replica_lag_max_messages as f64;
    if !matches!(run.spec.profile.isr_profile, IsrProfile::MaxMessages) {
        let times = followers(
            "time since the leader last counted the follower as caught up",
            Scale::Time,
            |it| it.lag_ms.map(TimeMs::as_millis),
        );
        let limit = ms(settings.replica_lag_time_max.as_nanos());
        rows.extend([limited(times, "replica.lag.time.max.ms", limit), records]);
    } else if records_max > 4.0 * records.extent(ALL).1 {
        // A limit far above all lags would flatten them.
        rows.push(records);
    } else {
        rows.push(limited(records, "replica.lag.max.messages", records_max));
    }
    rows.retain(|row| !row.series.is_empty());
    Some(replay::panel(
        run,
        None,
        summary(partition, "no replica left the ISR"),
        rows,
    ))
}

/// `otherwise` is the text for a partition without a shrink.
fn summary(partition: &PartitionHistory, otherwise: &str) -> String {
    partition.first_shrink_ns.map_or(otherwise.into(), |first| {
        let first = human::time(ms(first));
        match partition.shrinks {
            1 => format!("a replica left the ISR at {first}"),
            times => format!(
                "replicas left the ISR {}, first at {first}",
                counted(times, "time")
            ),
        }
    })
}
