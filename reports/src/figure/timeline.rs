//! The timeline of partitions: their leaders, their ISR, their losses, and the lag of their followers.
//!
//! A cluster can have far more partitions than a figure has panels. So the partitions are ranked by what happened
//! to them, and one panel stands for each group of similar ones. [`figure`] draws a replay.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fmt::Display;

use isrlab_protocol::{IsrProfile, TimeMs};
use isrlab_sim::event::ReplicaSample;
use itertools::Itertools;

use super::downtime::{self, PAUSED, STOPPED};
use super::lanes::{add_losses, lanes};
use super::model::{Data, Figure, FigureRow, INK, Panel, Series};
use super::replay::{self, BY_NAME, PANELS_MAX, STYLES};
use super::scale::Scale;
use crate::human::{self, counted, ms};
use crate::run_log::{Details, PartitionHistory, RunDetails};

const ISR: &str =
    "The ISR is the set of in-sync replicas. A write with acks=all waits for all of them.";
const RECORD_LAG: &str = "records behind the leader (sampled; peaks can be higher)";
/// The axis of a lag ends at this multiple of its limit, so that the limit stays visible.
const LIMIT_MULTIPLE_MAX: f64 = 8.0;
/// A limit in records above this multiple of the highest lag is not drawn, because it would flatten the lines.
const PEAK_MULTIPLE_MAX: f64 = 4.0;
/// The axis of a lag in records reaches at least this, so that a lag of one record looks small.
const RECORD_AXIS_MIN: f64 = 4.0;

/// The harm to one partition in one run. A loss ranks above any outage.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Harm {
    has_loss: bool,
    /// The binary logarithm of the seconds of all outages; `None` below a second.
    outage_magnitude: Option<u32>,
}

impl Harm {
    /// Returns the harm to the partition with this index in each run.
    fn in_runs(details: &Details, index: usize) -> impl Iterator<Item = Harm> {
        details.runs.iter().map(move |run| {
            let outages = run.partitions[index].outages.iter();
            let outage_ns: u64 = outages.map(|outage| outage.end - outage.start).sum();
            Harm {
                has_loss: run.losses(index).next().is_some(),
                outage_magnitude: (outage_ns / 1_000_000_000).checked_ilog2(),
            }
        })
    }
}

/// How much a partition deserves a panel. Earlier fields count more.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Importance {
    is_affected: bool,
    worst_harm: Option<Harm>,
    events: u64,
    has_samples: bool,
    /// The binary logarithm of the highest lag in records; `None` without lag.
    lag_magnitude: Option<u32>,
}

impl Importance {
    fn of(details: &Details, index: usize) -> Self {
        let samples = details
            .runs
            .iter()
            .flat_map(|run| run.log.samples[index].iter());
        let lags = samples
            .flat_map(|sample| &sample.replicas)
            .map(|replica| replica.lag_messages);
        let lag_max = lags.max();
        let events = count_events(details, index);
        Importance {
            is_affected: events > 0,
            worst_harm: Harm::in_runs(details, index).max(),
            events,
            has_samples: lag_max.is_some(),
            lag_magnitude: lag_max.and_then(|lag| lag.max(0).checked_ilog2()),
        }
    }
}

/// Counts a partition's ISR changes, elections, phases of outages and losses, in all runs.
fn count_events(details: &Details, index: usize) -> u64 {
    let in_run = |run: &RunDetails| {
        let history = &run.partitions[index];
        let harms = history.outages.len() + run.losses(index).count();
        history.changes() + harms as u64
    };
    details.runs.iter().map(in_run).sum()
}

/// Draws one of each group of similar partitions that something happened to.
/// If nothing happened, it draws the partition with the highest lag.
pub(crate) fn figure(details: &Details) -> Option<Figure> {
    let log = &details.runs.first()?.log;
    let total = log.layout.partitions.len();
    let affected = (0..total)
        .filter(|&index| count_events(details, index) > 0)
        .count();
    // A scenario about mirrors, share groups or timestamps needs no timeline if nothing happened.
    if affected == 0 && log.series.lags.len() + log.series.timestamps.len() > 0 {
        return None;
    }

    let ranked = (0..total).sorted_by_cached_key(|&index| Reverse(Importance::of(details, index)));
    let end_ns = replay::duration_ns(details);
    let similar = groups(ranked.take(affected.max(1)), |index| {
        let shapes = details
            .runs
            .iter()
            .map(|run| Shape::of(&run.partitions[index], end_ns));
        shapes.zip(Harm::in_runs(details, index)).collect_vec()
    });

    let names = similar
        .iter()
        .take(PANELS_MAX)
        .map(|&Group { first, size }| match total {
            1 => String::new(),
            _ => title(&log.layout.partitions[first], size),
        });
    let texts = ("timeline", "leaders, ISR and follower lag");
    let mut figure = replay::figure(
        details,
        texts,
        names.collect(),
        similar.len(),
        |run, group| panel(run, similar[group].first),
    )?;
    figure.style_by_name(&STYLES);

    if total > 1 {
        figure.caption.insert(
            0,
            format!(
                "{affected} of {total} partitions changed their ISR or leader, or had an outage or a loss."
            ),
        );
    }
    figure.caption.insert(0, ISR.into());
    let is_thinned = details
        .runs
        .iter()
        .flat_map(|run| &run.log.samples)
        .any(|series| series.total() > series.iter().count() as u64);
    if is_thinned {
        let note = "The lines skip some samples, but keep the peaks. timeline.csv has all samples.";
        figure.caption.push(note.into());
    }
    figure.omit_if_zero(RECORD_LAG);
    Some(figure)
}

/// Builds the panels of a timeline that has only `histories`, up to `end_ns`: one for each group of similar partitions.
///
/// `ranked` has the indexes of the partitions, the most important first. Two with different `kind`s are never similar.
/// `draw` returns the name and the [`lanes`] of a partition.
pub fn history_panels<K: Ord>(
    histories: &[PartitionHistory],
    ranked: impl Iterator<Item = usize>,
    end_ns: u64,
    kind: impl Fn(&PartitionHistory) -> K,
    draw: impl Fn(usize) -> (String, FigureRow),
) -> Vec<Panel> {
    let similar = groups(ranked, |index| {
        let history = &histories[index];
        (Shape::of(history, end_ns), kind(history))
    });
    let panel = |&Group { first, size }| {
        let (name, row) = draw(first);
        Panel {
            title: title(name, size),
            summary: summary(&histories[first], ""),
            rows: vec![row],
            ..Panel::default()
        }
    };
    similar.iter().take(PANELS_MAX).map(panel).collect()
}

/// The outline of a partition's history. Similar partitions have the same one.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Shape {
    shrinks: u64,
    expands: u64,
    elections: u64,
    outages: usize,
    /// The tenth of the run in which the ISR first shrank, from 0.
    first_shrink_tenth: Option<u64>,
}

impl Shape {
    fn of(history: &PartitionHistory, end_ns: u64) -> Self {
        Shape {
            shrinks: history.shrinks,
            expands: history.expands,
            elections: history.elections,
            outages: history.outages.len(),
            first_shrink_tenth: history.first_shrink_ns.map(|at| at / (end_ns / 10).max(1)),
        }
    }
}

/// Similar partitions, which share a panel.
struct Group {
    /// The index of the partition that is drawn.
    first: usize,
    size: usize,
}

/// Groups partition indexes by a key. The groups are in the order of their first members in `ranked`.
fn groups<K: Ord>(ranked: impl Iterator<Item = usize>, key: impl Fn(usize) -> K) -> Vec<Group> {
    let mut groups: Vec<Group> = Vec::new();
    let mut positions = BTreeMap::new();
    for index in ranked {
        let position = *positions.entry(key(index)).or_insert(groups.len());
        if position == groups.len() {
            groups.push(Group {
                first: index,
                size: 0,
            });
        }
        groups[position].size += 1;
    }
    groups
}

/// Names a group after the partition that is drawn.
fn title(name: impl Display, group_size: usize) -> String {
    match group_size - 1 {
        0 => name.to_string(),
        others => format!("{name} (and {})", counted(others, "similar partition")),
    }
}

/// Builds the lanes and the lags of one partition. Returns `None` if the run kept no samples.
fn panel(run: &RunDetails, index: usize) -> Option<Panel> {
    let partition = &run.partitions[index];
    let brokers = &run.log.layout.partitions[index].brokers;
    let down = brokers
        .iter()
        .map(|&broker| downtime::simulated(run, broker, &[STOPPED, PAUSED]))
        .collect_vec();
    let outages = partition
        .outages
        .iter()
        .map(|outage| (ms(outage.start), ms(outage.end)));

    let losses = run.losses(index).collect_vec();

    let mut replicas = lanes(
        brokers,
        partition,
        ("down or paused", &down),
        ("outage", outages.collect()),
        run.end_ms(),
    );
    add_losses(&mut replicas, &losses, run.end_ms());
    let mut rows = vec![replicas];
    rows.extend(lag_rows(run, index)?);
    rows.retain(|row| !row.series.is_empty());

    let summary = match losses.iter().map(|loss| loss.records).sum::<u64>() {
        0 => summary(partition, "no replica left the ISR"),
        lost => counted(lost, "acknowledged record") + " lost",
    };
    Some(replay::panel(run, None, summary, rows))
}

/// Builds the rows with the lags of a partition's followers, and the limit that the profile's ISR rule applies.
fn lag_rows(run: &RunDetails, index: usize) -> Option<Vec<FigureRow>> {
    let samples = run.log.samples.get(index)?;
    let brokers = &run.log.layout.partitions[index].brokers;
    let followers = |title, scale, lag: fn(&ReplicaSample) -> Option<i64>| {
        let lines = brokers.iter().enumerate().map(|(slot, &broker)| {
            let lags = samples.iter().map(|sample| {
                // A line has a gap while its broker leads.
                let value = if sample.leader == broker {
                    None
                } else {
                    sample.replicas.get(slot).and_then(lag)
                };
                (ms(sample.at.as_nanos()), value.map(|value| value as f64))
            });
            Series::line(format!("broker {broker}"), BY_NAME, lags)
        });
        FigureRow::new(title, scale, lines)
    };

    let mut records = followers(RECORD_LAG, Scale::Count, |replica| {
        Some(replica.lag_messages)
    });
    records.includes = (0.0, RECORD_AXIS_MIN);

    let settings = &run.spec.replication;
    let records_max = settings.replica_lag_max_messages as f64;
    if !matches!(run.spec.profile.isr_profile, IsrProfile::MaxMessages) {
        let times = followers(
            "time since the leader last counted the follower as caught up",
            Scale::Time,
            |replica| replica.lag_ms.map(TimeMs::as_millis),
        );
        let limit = ms(settings.replica_lag_time_max.as_nanos());
        Some(vec![
            with_limit(times, "replica.lag.time.max.ms", limit),
            records,
        ])
    } else if records_max > PEAK_MULTIPLE_MAX * records.peak() {
        Some(vec![records])
    } else {
        Some(vec![with_limit(
            records,
            "replica.lag.max.messages",
            records_max,
        )])
    }
}

/// Adds a line for the limit that `setting` sets, unless the row is empty, and caps the axis.
fn with_limit(mut row: FigureRow, setting: &str, limit: f64) -> FigureRow {
    if !row.series.is_empty() {
        row.series
            .push(Series::new(setting, INK, Data::Limit(limit)));
    }
    row.cap = LIMIT_MULTIPLE_MAX * limit.max(1.0);
    row
}

/// Says how often and from when replicas left the ISR. Returns `otherwise` if none did.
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
