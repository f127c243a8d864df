//! The whole cluster over time: throughput, waits, unhealthy partitions, and the fullest resources.
//!
//! A record is *offered* when the application passes it to a producer.
//! The values come from the history checker, which divides a run into [`IntervalTotals`]s and keeps totals for each.

use isrlab_sim::event::Resource;
use isrlab_sim::history::IntervalTotals;
use itertools::Itertools;

use super::lanes::{FULL_BAR, OUT_OF_SYNC, bars};
use super::model::{
    BLUE, Data, Figure, FigureRow, INK, Marker, PALE_BLUE, Panel, RED, Series, spans_where, steps,
};
use super::replay::{self, BY_NAME, STYLES};
use super::scale::Scale;
use crate::human::{counted, length, ms};
use crate::run_log::{Details, RunDetails};

const THROUGHPUT: &str = "records per second";
const WAIT: &str = "wait of a record, by the time at which it was offered";
const PARTITIONS: &str = "unhealthy partitions";
/// The maximum number of resources whose utilisation is drawn.
const RESOURCES_MAX: usize = 4;
/// A load that starts or stops more often than this would be drawn as a block, so its rates are averaged.
const SWITCHES_MAX: usize = 80;
/// The number of intervals over which such a load is averaged.
const AVERAGED_INTERVALS: usize = 10;
/// The throughput axis ends at this multiple of the highest offered rate, in the figure and in the lower slider.
const FIGURE_RATE_CAP: f64 = 3.0;
const SLIDER_RATE_CAP: f64 = 1.5;
/// Losses are marked at this multiple of the highest offered rate: above the normal lines, but below both caps.
const LOSS_MARKER_LEVEL: f64 = 1.3;
/// The axis of waits reaches this multiple of their peak, because the label of the peak needs room above it.
const WAIT_HEADROOM: f64 = 8.0;
/// The axis of waits reaches at least this, so that negligible waits look small.
const WAIT_AXIS_MS_MIN: f64 = 10.0;
/// The height of both rows of the slider together, and the most that its lanes take of it, in pixels.
const SLIDER_HEIGHT: f64 = 62.0;
const SLIDER_LANES_HEIGHT_MAX: f64 = 44.0;

/// Builds a panel for each run. Returns `None` without runs, or if all values are 0.
pub(crate) fn figure(details: &Details) -> Option<Figure> {
    let texts = ("overview", "throughput, waits and partitions");
    // The only subject is the whole cluster, which needs no name.
    let subjects = vec![String::new()];
    let mut figure = replay::figure(details, texts, subjects, 1, |run, _| Some(panel(run)))?;
    for title in [THROUGHPUT, WAIT, PARTITIONS] {
        figure.omit_if_zero(title);
    }

    let interval = length(details.runs[0].summary.history.overview.interval);
    figure.style_by_name(&STYLES);
    let terms = "A record is offered when the application passes it to a producer. \
                 It waits until it is acknowledged and committed. \
        A failed leader stays elected until the controller notices.";
    figure
        .caption
        .insert(0, format!("{terms} Each value covers {interval}."));
    (!figure.panels[0].rows.is_empty()).then_some(figure)
}

/// Creates a line with one step for each interval. A `value` of `None` leaves a gap.
fn line(
    run: &RunDetails,
    name: &str,
    style: (&str, &'static str),
    value: fn(&IntervalTotals) -> Option<f64>,
) -> Series {
    let values = run
        .summary
        .history
        .overview
        .iter()
        .map(|(time, interval)| (ms(time.start), value(&interval)));
    Series::line(name, style, steps(values, run.end_ms()))
}

/// Returns the corners of a line of records per second. Each step is the mean of `averaged` intervals.
fn rates(
    run: &RunDetails,
    averaged: usize,
    records: fn(&IntervalTotals) -> u64,
) -> Vec<(f64, Option<f64>)> {
    let intervals = run.summary.history.overview.iter().collect_vec();
    let rates = intervals.chunks(averaged).map(|chunk| {
        let (first, _) = &chunk[0];
        let (last, _) = &chunk[chunk.len() - 1];
        let seconds = ms(last.end - first.start) / 1e3;
        let total: u64 = chunk.iter().map(|(_, interval)| records(interval)).sum();
        (ms(first.start), Some(total as f64 / seconds))
    });
    steps(rates, run.end_ms()).collect_vec()
}

/// Builds a row with the offered rate of the first run, and the acknowledged rate of each run under its given name.
///
/// A backlog is acknowledged in one burst, so the axis ends at `cap` times the offered rate.
fn throughput(runs: &[(&RunDetails, String)], cap: f64) -> FigureRow {
    let is_sparse = runs.iter().any(|(run, _)| {
        let is_idle = run
            .summary
            .history
            .overview
            .iter()
            .map(|(_, interval)| interval.offered == 0);
        is_idle.dedup().count() > SWITCHES_MAX
    });
    let averaged = if is_sparse { AVERAGED_INTERVALS } else { 1 };

    let offered = runs.first().map(|(run, _)| {
        let points = rates(run, averaged, |interval| interval.offered);
        Series::line("offered", ("#b09ce8", ""), points).wide()
    });
    let offered_row = FigureRow::new(THROUGHPUT, Scale::Count, offered);
    let offered_peak = offered_row.peak();

    let mut series = offered_row.series;
    let styles = [(BLUE, "")].into_iter().chain(STYLES.into_iter().rev());
    for ((run, name), style) in runs.iter().zip(styles.cycle()) {
        let acknowledged = rates(run, averaged, |interval| interval.acknowledged);
        series.push(Series::line(name, style, acknowledged));

        let losses = run
            .summary
            .history
            .overview
            .iter()
            .filter(|(_, interval)| interval.lost > 0)
            .map(|(time, _)| (ms(time.start), LOSS_MARKER_LEVEL * offered_peak));
        let crosses = Data::Points(Marker::Cross, losses.collect());
        series.push(Series::new("records lost", INK, crosses));
    }

    let mut row = FigureRow::new(THROUGHPUT, Scale::Count, series);
    row.cap = cap * offered_peak;
    if is_sparse {
        row.note = format!(", mean of {averaged} intervals");
    }
    row
}

/// Builds the row with the longest and the mean wait of the records of each interval.
fn waits(run: &RunDetails) -> FigureRow {
    let mut waits = vec![
        line(run, "maximum wait", ("#c4ad28", ""), |interval| {
            let has_waits = interval.wait_mean().is_some();
            has_waits.then(|| ms(interval.wait_max.as_nanos()))
        })
        .wide(),
        line(run, "mean wait", ("#5f5410", ""), |interval| {
            Some(ms(interval.wait_mean()?.as_nanos()))
        }),
    ];

    if run.summary.history.records.pending > 0 {
        waits.push(
            line(
                run,
                "lower bound (still waiting)",
                ("#aa3377", "2 2"),
                |interval| (interval.pending > 0).then(|| ms(interval.wait_max.as_nanos())),
            )
            .wide(),
        );
    }

    let row = FigureRow::new(WAIT, Scale::LogTime(0.5), waits);
    FigureRow {
        includes: (0.0, (WAIT_HEADROOM * row.peak()).max(WAIT_AXIS_MS_MIN)),
        labels_peak: true,
        height: 90.0,
        ..row
    }
}

/// Builds the row that counts the partitions in each bad state.
fn unhealthy_partitions(run: &RunDetails) -> FigureRow {
    let partitions = [
        line(run, "under-replicated", (OUT_OF_SYNC, ""), |interval| {
            Some(interval.partitions.under_replicated.into())
        })
        .wide(),
        line(run, "outage", (RED, ""), |interval| {
            Some(interval.unavailable.into())
        }),
        line(run, "no elected leader", ("#57606a", "2 2"), |interval| {
            Some(interval.partitions.offline.into())
        }),
    ];
    FigureRow::new(PARTITIONS, Scale::Count, partitions)
}

fn panel(run: &RunDetails) -> Panel {
    let mut rows = vec![
        throughput(&[(run, "acknowledged".into())], FIGURE_RATE_CAP),
        waits(run),
        unhealthy_partitions(run),
    ];
    rows.extend(utilisation(run));

    let lost_records = run
        .summary
        .history
        .losses
        .iter()
        .map(|loss| loss.records)
        .sum::<u64>();
    let summary = match lost_records {
        0 => String::new(),
        lost => counted(lost, "acknowledged record") + " lost",
    };
    replay::panel(run, None, summary, rows)
}

/// Draws the fullest resources; `None` if the machines have no limits.
fn utilisation(run: &RunDetails) -> Option<FigureRow> {
    let resources = run.log.series.utilisation();
    let note = match resources.len() {
        0 => return None,
        1..=RESOURCES_MAX => String::new(),
        total => format!(" of the {RESOURCES_MAX} fullest of {total} resources"),
    };

    let lines = resources.iter().take(RESOURCES_MAX).map(|series| {
        let name = match &series.resource {
            Resource::Inbound(node) => format!("{node} in"),
            Resource::Outbound(node) => format!("{node} out"),
            Resource::Disk(id) => format!("broker {id} disk"),
            Resource::RackLink { from, to } => format!("rack {from} to {to}"),
            other => other.to_string(),
        };
        // Each point ends an interval.
        let ends = series.points.iter().map(|&(end_ns, _)| ms(end_ns));
        let starts = [0.0].into_iter().chain(ends);
        let shares = starts.zip(series.points.iter().map(|&(_, share)| Some(share)));
        Series::line(name, BY_NAME, steps(shares, run.end_ms()))
    });

    Some(FigureRow {
        note,
        includes: (0.0, 1.0),
        ..FigureRow::new("utilisation", Scale::Share, lines)
    })
}

/// The worst state of any partition in an interval.
#[derive(Clone, Copy, PartialEq)]
enum ClusterState {
    Healthy,
    UnderReplicated,
    Outage,
}

impl ClusterState {
    const ALL: [Self; 3] = [Self::Healthy, Self::UnderReplicated, Self::Outage];

    fn of(interval: &IntervalTotals) -> Self {
        if interval.unavailable > 0 {
            Self::Outage
        } else if interval.partitions.under_replicated > 0 {
            Self::UnderReplicated
        } else {
            Self::Healthy
        }
    }

    /// Fills a lane during the intervals in which the run was in this state.
    fn bars(self, run: &RunDetails, lane: usize) -> Series {
        let (name, colour) = match self {
            Self::Healthy => ("healthy", PALE_BLUE),
            Self::UnderReplicated => ("under-replicated", OUT_OF_SYNC),
            Self::Outage => ("outage", RED),
        };
        let holds = run
            .summary
            .history
            .overview
            .iter()
            .map(|(time, interval)| (ms(time.start), Self::of(&interval) == self));
        bars(
            name,
            colour,
            lane,
            FULL_BAR,
            spans_where(holds, run.end_ms()),
        )
    }
}

/// Builds the strip behind the playground's time slider: each profile's throughput, and the state of its cluster.
///
/// With a mirror or a share group, the lag in the last run replaces the throughput.
pub fn slider(details: &Details) -> Figure {
    let mut runs = Vec::new();
    let mut series = Vec::new();
    let mut profiles = Vec::new();
    for (lane, run) in details.runs.iter().enumerate() {
        let profile = run.spec.profile.name();
        runs.push((run, format!("acknowledged/s, {profile}")));
        series.extend(ClusterState::ALL.map(|state| state.bars(run, lane)));
        profiles.push(profile.to_owned());
    }

    let lanes = FigureRow::new("", Scale::categories(profiles), series);
    let lanes = FigureRow {
        height: lanes.height.min(SLIDER_LANES_HEIGHT_MAX),
        ..lanes
    };
    let lag = details.runs.last().and_then(super::lag::first_reader);
    let lines = FigureRow {
        title: String::new(),
        note: String::new(),
        height: SLIDER_HEIGHT - lanes.height,
        ..lag.unwrap_or_else(|| throughput(&runs, SLIDER_RATE_CAP))
    };

    Figure {
        x_range: (0.0, ms(replay::duration_ns(details))),
        panels: vec![Panel {
            rows: vec![lines, lanes],
            ..Panel::default()
        }],
        ..Figure::default()
    }
}
