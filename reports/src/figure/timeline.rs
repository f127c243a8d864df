//! The timeline of partitions: their leaders, their ISR, and the lag of their followers.

use std::cmp::Reverse;

use itertools::Itertools;

use super::lanes::{Lane, lanes};
use super::model::{ALL, Data, Figure, INK, LINES, Panel, Row, Series};
use super::replay::{self, PANELS_MAX};
use super::scale::Scale;
use crate::group::grouped;
use crate::human::{self, counted, ms};
use crate::recording::{LagLimit, PartitionRecording, Recording, ReplicaSeries, RunRecording};

const RECORD_LAG: &str = "records behind the leader";
/// The axis of a lag ends at this multiple of its limit, so that the limit stays visible.
const LIMIT_MULTIPLE_MAX: f64 = 8.0;

/// Draws one of each group of similar partitions that something happened to, or else the partition with the highest lag.
pub fn figure(recording: &Recording) -> Option<Figure> {
    let in_runs = |index: usize| recording.runs.iter().map(move |run| &run.partitions[index]);
    let events = |index| {
        in_runs(index)
            .map(|it| it.changes() + it.timeline.unwritable.len() as u64)
            .sum::<u64>()
    };
    let total = recording.partitions.len();
    let affected = (0..total).filter(|&index| events(index) > 0).count();
    // A scenario about mirrors, share groups or timestamps needs no timeline if nothing happened.
    if affected == 0
        && recording
            .runs
            .iter()
            .any(|run| run.lags_total + run.timestamps_total > 0)
    {
        return None;
    }
    let ranked = (0..total).sorted_by_cached_key(|&index| {
        let lags = in_runs(index)
            .flat_map(|it| &it.samples.replicas)
            .flat_map(|it| &it.lag_messages);
        Reverse((
            events(index),
            lags.max().map(|&lag| lag.max(0).checked_ilog2()),
        ))
    });
    let similar = grouped(ranked.take(affected.max(1)).map(|index| {
        let histories = in_runs(index).map(|it| {
            let first = it
                .first_shrink_ns
                .map(|at| at / (recording.duration_ns / 10).max(1));
            (
                it.shrinks,
                it.expands,
                it.elections,
                it.timeline.unwritable.len(),
                first,
            )
        });
        (histories.collect_vec(), index)
    }));
    let names = similar.iter().take(PANELS_MAX).map(|(_, indexes)| {
        match (&recording.partitions[indexes[0]], indexes.len() - 1) {
            _ if total == 1 => String::new(),
            (name, 0) => name.to_string(),
            (name, others) => format!("{name} (similar: {})", counted(others, "more partition")),
        }
    });
    let texts = ("timeline", "leaders, ISR and follower lag");
    let mut figure = replay::figure(
        recording,
        texts,
        names.collect(),
        similar.len(),
        |run, group| panel(run, &run.partitions[similar[group].1[0]]),
    )?;
    if total > 1 {
        figure.caption.insert(0, format!("{affected} of {total} partitions changed their ISR or leader, or were not writable."));
    }
    figure.omit_if_zero(RECORD_LAG);
    Some(figure)
}

fn panel(run: &RunRecording, partition: &PartitionRecording) -> Option<Panel> {
    let PartitionRecording {
        samples, timeline, ..
    } = partition;
    samples.replicas.first()?;
    let sampled = || {
        samples
            .at
            .iter()
            .zip(&samples.leader)
            .map(|(&at, &leader)| (ms(at), Some(leader)))
    };
    // Only a simulated controller reports each leader change.
    let leaders = match timeline.leaders.len() {
        ..=1 if !samples.at.is_empty() => sampled().collect_vec(),
        _ => timeline.leaders.iter().map(|it| (ms(it.0), it.1)).collect(),
    };
    let replicas = samples.replicas.iter().map(|replica| Lane {
        broker: replica.broker,
        isr: replica.isr.iter().map(|it| (ms(it.0), it.1)).collect(),
        stale: partition
            .stale_leaders
            .iter()
            .filter(|it| it.2 == replica.broker)
            .map(|it| (ms(it.0), ms(it.1)))
            .collect(),
    });
    let unwritable = timeline.unwritable.iter().map(|it| (ms(it.0), ms(it.1)));
    let mut rows = vec![lanes(
        replicas,
        &leaders,
        unwritable.collect(),
        ms(run.end_ns),
    )];
    let followers = |title, scale, lag: fn(&ReplicaSeries, usize) -> Option<i64>| {
        let lines = samples.replicas.iter().map(|replica| {
            let lags = sampled().enumerate().map(|(index, (at, leader))| {
                (
                    at,
                    lag(replica, index)
                        .filter(|_| leader != Some(replica.broker))
                        .map(|lag| lag as f64),
                )
            });
            let style = LINES[(replica.broker as usize).wrapping_sub(1) % LINES.len()];
            Series::line(format!("broker {}", replica.broker), style, lags)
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
    let records = followers(RECORD_LAG, Scale::Count, |it, index| {
        Some(it.lag_messages[index])
    });
    let records = Row {
        includes: (0.0, 4.0),
        ..records
    };
    match run.limit {
        LagLimit::Milliseconds(limit) => {
            let times = followers("time since caught up", Scale::Time, |it, index| {
                it.lag_ms[index]
            });
            rows.extend([limited(times, "replica.lag.time.max.ms", limit), records]);
        }
        // A limit far above all lags would flatten them.
        LagLimit::Records(limit) if limit as f64 > 4.0 * records.extent(ALL).1 => {
            rows.push(records)
        }
        LagLimit::Records(limit) => {
            rows.push(limited(records, "replica.lag.max.messages", limit as f64))
        }
    }
    rows.retain(|row| !row.series.is_empty());
    let summary = partition
        .first_shrink_ns
        .map_or("no replica left the ISR".into(), |first| {
            format!(
                "{}, {}, the first at {}",
                counted(partition.shrinks, "shrink"),
                counted(partition.expands, "expand"),
                human::time(ms(first))
            )
        });
    Some(replay::panel(run, None, summary, rows))
}
