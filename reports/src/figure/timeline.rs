//! The timeline of each partition: its leaders, its ISR, and the lag of its followers.
//!
//! A *step* is an append, a follower fetch or an ISR check at the leader. A *slot* is a replica's
//! index in the partition's list of brokers. A *stale leader* still acts as leader after the
//! controller replaced it.

use isrlab_sim::cluster::StepKind;
use itertools::Itertools;

use super::lanes::{Lane, lane_legend, lanes};
use super::{
    Data, Figure, Interpolation, LIMIT, Mark, Panel, Replay, Scale, Shape, StepColumn, Steps,
    Style, Subplot, Texts, Unit, Visibility, fault_legend, palette, spans_ms, times_ms,
};
use crate::human::{self, counted, ms};
use crate::recording::{
    LagLimit, PartitionRecording, ReplicaSeries, RunRecording, Samples, StepRecord,
};

const STALE_LEADER: Style = Style::new("bad", Shape::Bar);
const STALE_LEADER_NAME: &str = "stale leader";
const HIGH_WATERMARK: Style = Style {
    colour: "soft",
    shape: Shape::Line,
    dash: &[1.0, 2.0],
};
const UNCOMMITTED_NAME: &str = "not committed (LEO − HW)";
/// The lag scale ends at this multiple of the limit, so that the limit stays visible.
const LIMIT_MULTIPLE_MAX: f64 = 8.0;

/// The positions of the first subplots in each panel.
const LANES: usize = 0;
const ISR_LAG: usize = 1;
const RECORD_LAG: usize = 2;

pub fn figure(replay: &Replay<'_>) -> Option<Figure> {
    let recording = replay.recording;
    let mut panels = Vec::new();
    for ((index, name), group) in recording
        .partitions
        .iter()
        .enumerate()
        .cartesian_product(&replay.groups)
    {
        let Some(partition) = group
            .run
            .partitions
            .get(index)
            .filter(|partition| !partition.samples.at.is_empty())
        else {
            continue;
        };
        let title = if recording.partitions_total > 1 {
            format!("{}, {name}", group.profiles)
        } else {
            group.profiles.clone()
        };
        let mut panel = replay.panel(group, index, title, subplots(group.run, partition));
        panel.partition = Some(name.to_string());
        panels.push(Panel {
            summary: summary(partition),
            steps: steps(partition),
            ..panel
        });
    }
    // A scenario about mirrors, share groups or timestamps needs no timeline if no ISR changed.
    let has_other_subject = replay
        .runs()
        .any(|run| run.lags_total + run.timestamps_total > 0);
    if panels.is_empty() || has_other_subject && recording.partitions_changed == 0 {
        return None;
    }
    share_scales(&mut panels);
    // Without a fault, only the lag in records shows whether the followers kept up.
    if panels.iter().all(|panel| panel.bands.is_empty()) && recording.partitions_changed > 0 {
        for panel in &mut panels {
            panel.subplots[RECORD_LAG].visibility = Visibility::ZoomedOut;
            panel.subplots[RECORD_LAG]
                .marks
                .retain(|mark| mark.name != UNCOMMITTED_NAME);
        }
    }
    let shown = panels
        .iter()
        .filter(|panel| panel.in_svg)
        .count()
        .div_ceil(replay.groups.len().max(1));
    let note = match (
        recording.partitions_total,
        recording.partitions_changed.saturating_sub(shown),
    ) {
        (total, _) if total <= shown => String::new(),
        (total, 0) => {
            format!(" Shown: {shown} of {total} partitions; the ISR of the others never changed.")
        }
        (total, more) => {
            let worst = if shown == 1 { "the one" } else { "those" };
            format!(
                " Shown: {shown} of {total} partitions, {worst} with the most ISR changes; {more} more had changes."
            )
        }
    };
    let marks = |subplot: usize| {
        panels
            .iter()
            .flat_map(move |panel| &panel.subplots[subplot].marks)
    };
    let mut legend = lane_legend();
    if marks(LANES).any(|mark| mark.name == STALE_LEADER_NAME) {
        legend.insert(2, STALE_LEADER.labelled(STALE_LEADER_NAME));
    }
    legend.extend(
        marks(ISR_LAG)
            .find(|mark| matches!(mark.data, Data::Level { .. }))
            .map(|mark| LIMIT.labelled(&mark.name)),
    );
    legend.extend(fault_legend(&panels));
    let texts = Texts {
        name: "timeline",
        subject: "leaders, ISR and follower lag",
        description: "For each run: which broker led, which replicas were in the in-sync replica set, and how far followers were behind.",
        note: &note,
    };
    Some(replay.figure(texts, legend, panels))
}

/// Gives the lags of all panels the same scales, so that the panels can be compared.
fn share_scales(panels: &mut [Panel]) {
    for (index, unit) in [
        (ISR_LAG, Unit::Time),
        (ISR_LAG, Unit::Count),
        (RECORD_LAG, Unit::Count),
    ] {
        let scales = panels
            .iter_mut()
            .map(|panel| &mut panel.subplots[index].y)
            .filter(|scale| scale.unit == unit)
            .collect_vec();
        let high = scales.iter().map(|scale| scale.high).fold(0.0, f64::max);
        scales.into_iter().for_each(|scale| scale.high = high);
    }
}

fn summary(partition: &PartitionRecording) -> String {
    let Some(first) = partition.first_shrink_ns else {
        return "no replica left the ISR".into();
    };
    let (shrinks, expands) = (
        counted(partition.shrinks, "shrink"),
        counted(partition.expands, "expand"),
    );
    format!(
        "{shrinks}, {expands}, the first at {}",
        human::time(ms(first))
    )
}

fn subplots(run: &RunRecording, partition: &PartitionRecording) -> Vec<Subplot> {
    let PartitionRecording {
        samples,
        steps,
        timeline,
        ..
    } = partition;
    // Only a simulated controller reports each leader change. Without one, use the sampled leaders.
    let sampled_leaders = samples
        .at
        .iter()
        .copied()
        .zip(samples.leader.iter().copied().map(Some))
        .collect_vec();
    let leaders = if timeline.leaders.len() > 1 {
        &timeline.leaders
    } else {
        &sampled_leaders
    };
    let replicas = samples.replicas.iter().map(|replica| Lane {
        broker: replica.broker,
        isr: replica.isr.clone(),
    });
    let unwritable = timeline
        .unwritable
        .iter()
        .map(|&(from, to, _)| (ms(from), ms(to)))
        .collect();
    let mut lanes = lanes(replicas, leaders, unwritable, run.end_ns);
    lanes.marks.extend(
        partition
            .stale_leaders
            .iter()
            .map(|&(from, until, broker)| {
                let lane = samples
                    .replicas
                    .iter()
                    .position(|replica| replica.broker == broker);
                STALE_LEADER.mark(
                    STALE_LEADER_NAME,
                    Data::Spans {
                        lane,
                        spans: spans_ms(&[(from, until)]),
                    },
                )
            }),
    );
    let mut subplots = vec![lanes, isr_lag(run.limit, samples), record_lag(samples)];
    if !steps.kept.is_empty() {
        subplots.extend([
            exact_lag(samples, &steps.kept),
            offsets(samples, &steps.kept),
        ]);
    }
    subplots
}

fn broker_mark(replica: &ReplicaSeries, data: Data) -> Mark {
    palette::broker(replica.broker).mark(format!("broker {}", replica.broker), data)
}

/// Returns a line for each replica that has a lag in `unit`, and the highest lag. A line breaks while its replica leads.
fn follower_lines(samples: &Samples, unit: Unit, interpolation: Interpolation) -> (Vec<Mark>, f64) {
    let (mut marks, mut highest) = (Vec::new(), 0.0);
    for replica in &samples.replicas {
        let lags = samples.leader.iter().enumerate().map(|(index, &leader)| {
            let lag = if unit == Unit::Time {
                replica.lag_ms[index]?
            } else {
                replica.lag_messages[index]
            };
            (leader != replica.broker).then_some(lag as f64)
        });
        let y = lags.collect_vec();
        if let Some(peak) = y.iter().flatten().copied().reduce(f64::max) {
            highest = peak.max(highest);
            marks.push(broker_mark(
                replica,
                Data::Line {
                    x: times_ms(&samples.at),
                    y,
                    interpolation,
                },
            ));
        }
    }
    (marks, highest)
}

/// Plots the lag that decides ISR membership, with its limit.
fn isr_lag(limit: LagLimit, samples: &Samples) -> Subplot {
    let (title, unit, limit, setting) = match limit {
        LagLimit::Milliseconds(limit) => (
            "time since caught up",
            Unit::Time,
            limit,
            "replica.lag.time.max.ms",
        ),
        LagLimit::Records(limit) => (
            "records behind the leader",
            Unit::Count,
            limit as f64,
            "replica.lag.max.messages",
        ),
    };
    let (mut marks, highest) = follower_lines(samples, unit, Interpolation::Linear);
    let mut title = title.to_owned();
    let mut high = highest.max(if unit == Unit::Count { 4.0 } else { 0.0 });
    // A limit in records far above all lags would flatten them.
    if unit == Unit::Time || limit <= 4.0 * highest {
        marks.push(LIMIT.mark(setting, Data::Level { y: limit }));
        if limit > 0.0 && highest > LIMIT_MULTIPLE_MAX * limit {
            high = LIMIT_MULTIPLE_MAX * limit;
            title += &format!(
                " (up to {})",
                if unit == Unit::Time {
                    human::duration(highest)
                } else {
                    human::count(highest)
                }
            );
        }
        high = high.max(limit);
    }
    Subplot {
        visibility: Visibility::ZoomedOut,
        ..Subplot::new(title, 44.0, Scale::linear(unit, 0.0, high * 1.08), marks)
    }
}

fn record_lag(samples: &Samples) -> Subplot {
    let (mut marks, highest) = follower_lines(samples, Unit::Count, Interpolation::Step);
    let y = samples
        .leo
        .iter()
        .zip(&samples.hw)
        .map(|(leo, hw)| Some((leo - hw) as f64))
        .collect();
    marks.insert(
        0,
        HIGH_WATERMARK.mark(
            UNCOMMITTED_NAME,
            Data::Line {
                x: times_ms(&samples.at),
                y,
                interpolation: Interpolation::Step,
            },
        ),
    );
    let y = Scale::linear(Unit::Count, 0.0, highest.max(4.0) * 1.08);
    Subplot {
        visibility: Visibility::ZoomedOutHtmlOnly,
        ..Subplot::new("records behind the leader", 50.0, y, marks)
    }
}

/// Returns the fetches of the replica in `slot`, with their fetch offsets.
fn fetches(steps: &[StepRecord], slot: usize) -> impl Iterator<Item = (&StepRecord, i64)> {
    steps.iter().filter_map(move |step| match step.kind {
        StepKind::Fetched {
            slot: fetcher,
            offset,
            ..
        } if fetcher == slot => Some((step, offset)),
        _ => None,
    })
}

/// Plots the time since each follower was caught up. It is recorded at each fetch, and rises
/// with slope 1 until the next.
fn exact_lag(samples: &Samples, steps: &[StepRecord]) -> Subplot {
    let marks = samples.replicas.iter().enumerate().map(|(slot, replica)| {
        let (x, y) = fetches(steps, slot)
            .map(|(step, _)| (ms(step.at_ns), step.since_caught_up_ms.map(|ms| ms as f64)))
            .unzip();
        broker_mark(
            replica,
            Data::Line {
                x,
                y,
                interpolation: Interpolation::Ramp,
            },
        )
    });
    let y = Scale::linear(Unit::Time, 0.0, 1.0);
    Subplot {
        visibility: Visibility::ZoomedIn,
        ..Subplot::new("time since caught up", 44.0, y, marks)
    }
}

/// Plots the leader's log end offset and high watermark, and each follower's fetch offset.
fn offsets(samples: &Samples, steps: &[StepRecord]) -> Subplot {
    fn line<'a>(offsets: impl Iterator<Item = (&'a StepRecord, i64)>) -> Data {
        let changes = offsets.dedup_by(|a, b| a.1 == b.1);
        let (x, y) = changes
            .map(|(step, offset)| (ms(step.at_ns), Some(offset as f64)))
            .unzip();
        Data::Line {
            x,
            y,
            interpolation: Interpolation::Step,
        }
    }
    let mut marks = vec![
        Style::new("ink", Shape::Line).mark("LEO", line(steps.iter().map(|step| (step, step.leo)))),
        HIGH_WATERMARK.mark("HW", line(steps.iter().map(|step| (step, step.hw)))),
    ];
    marks.extend(
        samples
            .replicas
            .iter()
            .enumerate()
            .map(|(slot, replica)| broker_mark(replica, line(fetches(steps, slot)))),
    );
    // A topic with stored records does not start at offset 0.
    let fetched = (0..samples.replicas.len()).flat_map(|slot| fetches(steps, slot));
    let lowest = (fetched.map(|(_, offset)| offset))
        .chain(steps.iter().map(|step| step.hw))
        .chain(samples.hw.first().copied())
        .min();
    let y = Scale::linear(
        Unit::Count,
        lowest.unwrap_or(0).max(0) as f64,
        steps.iter().map(|step| step.leo).max().unwrap_or(0) as f64,
    );
    Subplot {
        visibility: Visibility::ZoomedIn,
        ..Subplot::new("offsets, as the leader knows them", 50.0, y, marks)
    }
}

/// Builds the steps that the HTML page shows when zoomed in. "since caught up" is −1 if unknown.
fn steps(partition: &PartitionRecording) -> Option<Steps> {
    let PartitionRecording { samples, steps, .. } = partition;
    steps.kept.first()?;
    let leader = samples
        .replicas
        .iter()
        .position(|replica| replica.broker == samples.leader[0])
        .unwrap_or(0);
    let mut kinds = vec![
        ("append".into(), leader, "ink"),
        ("ISR check".into(), leader, "bad"),
    ];
    kinds.extend(samples.replicas.iter().enumerate().map(|(slot, replica)| {
        (
            format!("fetch of broker {}", replica.broker),
            slot,
            palette::broker(replica.broker).colour,
        )
    }));
    // The index into `kinds`, the fetch offset, and the number of records.
    let (kind, offsets, records) = (steps.kept.iter())
        .map(|step| match step.kind {
            StepKind::Appended { records } => (0, step.leo, records),
            StepKind::Checked => (1, step.leo, 0),
            StepKind::Fetched {
                slot,
                offset,
                records,
            } => (2 + slot, offset, records),
        })
        .multiunzip();
    let values = |value: fn(&StepRecord) -> i64| steps.kept.iter().map(value).collect();
    let columns = [
        ("from offset", Unit::Count, offsets),
        ("records", Unit::Count, records),
        ("LEO", Unit::Count, values(|step| step.leo)),
        ("HW", Unit::Count, values(|step| step.hw)),
        (
            "since caught up",
            Unit::Time,
            values(|step| step.since_caught_up_ms.unwrap_or(-1)),
        ),
    ];
    Some(Steps {
        x: steps.kept.iter().map(|step| ms(step.at_ns)).collect(),
        spans: spans_ms(&steps.spans),
        kinds,
        kind,
        columns: columns
            .map(|(title, unit, values)| StepColumn {
                title,
                unit,
                values,
            })
            .into(),
    })
}
