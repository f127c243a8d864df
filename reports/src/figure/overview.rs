//! The whole cluster over time: throughput, waits, unhealthy partitions, and the fullest resources.
//!
//! A record is *offered* when the application passes it to a producer.

use isrlab_sim::event::Resource;
use isrlab_sim::history::Interval;
use itertools::Itertools;

use super::lanes::{OUT_OF_SYNC, bars};
use super::model::{
    ALL, BLUE, Data, Figure, INK, Marker, PALE_BLUE, Panel, RED, Row, Series, spans_where, steps,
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

pub(crate) fn figure(details: &Details) -> Option<Figure> {
    let texts = ("overview", "throughput, waits and partitions");
    let mut figure = replay::figure(details, texts, vec![String::new()], 1, |run, _| {
        Some(panel(run))
    })?;
    for title in [THROUGHPUT, WAIT, PARTITIONS] {
        figure.omit_if_zero(title);
    }
    let interval = length(details.runs[0].summary.history.overview.interval);
    figure.style_by_name(&STYLES);
    let terms = "A record is offered when the application passes it to a producer. It waits until it is acknowledged and committed. \
        A failed leader stays elected until the controller notices.";
    figure
        .caption
        .insert(0, format!("{terms} Each value covers {interval}."));
    (!figure.panels[0].rows.is_empty()).then_some(figure)
}

fn line(
    run: &RunDetails,
    name: &str,
    style: (&str, &'static str),
    value: fn(&Interval) -> Option<f64>,
) -> Series {
    let values = run
        .summary
        .history
        .overview
        .iter()
        .map(|(time, it)| (ms(time.start), value(&it)));
    Series::line(name, style, steps(values, run.end_ms()))
}

/// A backlog is acknowledged in one burst, so the axis ends at `cap` times the offered rate.
fn throughput(runs: &[(&RunDetails, String)], cap: f64) -> Row {
    let is_sparse = runs.iter().any(|(run, _)| {
        let intervals = run.summary.history.overview.iter();
        intervals.map(|it| it.1.offered == 0).dedup().count() > SWITCHES_MAX
    });
    let (merged, note) = if is_sparse {
        (10, ", mean of 10 intervals")
    } else {
        (1, "")
    };
    let rates = |run: &RunDetails, records: fn(&Interval) -> u64| {
        let intervals = run.summary.history.overview.iter().collect_vec();
        let rates = intervals.chunks(merged).map(|chunk| {
            let from = chunk[0].0.start;
            let to = chunk[chunk.len() - 1].0.end;
            let records: u64 = chunk.iter().map(|it| records(&it.1)).sum();
            (ms(from), Some(records as f64 / (ms(to - from) / 1e3)))
        });
        steps(rates, run.end_ms()).collect_vec()
    };
    let offered = runs.first().map(|(run, _)| {
        Series::line("offered", ("#c3b5ee", ""), rates(run, |it| it.offered)).wide()
    });
    let offered = Row::new("", Scale::Count, offered);
    let rate = offered.extent(ALL).1;
    let mut series = offered.series;
    let styles = [(BLUE, "")].into_iter().chain(STYLES.into_iter().rev());
    for ((run, name), style) in runs.iter().zip(styles.cycle()) {
        let lost = run
            .summary
            .history
            .overview
            .iter()
            .filter(|it| it.1.lost > 0)
            .map(|it| (ms(it.0.start), 1.3 * rate));
        series.extend([
            Series::line(name, style, rates(run, |it| it.acknowledged)),
            Series::new(
                "records lost",
                INK,
                Data::Points(Marker::Cross, lost.collect()),
            ),
        ]);
    }
    Row {
        cap: cap * rate,
        note: note.into(),
        ..Row::new(THROUGHPUT, Scale::Count, series)
    }
}

fn panel(run: &RunDetails) -> Panel {
    let mut waits = vec![
        line(run, "maximum", ("#ecdf7a", ""), |it| {
            it.wait_mean().map(|_| ms(it.wait_max.as_nanos()))
        })
        .wide(),
        line(run, "mean", ("#5f5410", ""), |it| {
            Some(ms(it.wait_mean()?.as_nanos()))
        }),
    ];
    if run.summary.history.records.pending > 0 {
        waits.push(
            line(
                run,
                "lower bound (still waiting)",
                ("#aa3377", "2 2"),
                |it| (it.pending > 0).then(|| ms(it.wait_max.as_nanos())),
            )
            .wide(),
        );
    }
    let partitions = [
        line(run, "under-replicated", (OUT_OF_SYNC, ""), |it| {
            Some(it.partitions.under_replicated.into())
        })
        .wide(),
        line(run, "outage", (RED, ""), |it| Some(it.unavailable.into())),
        line(run, "no elected leader", ("#57606a", "2 2"), |it| {
            Some(it.partitions.offline.into())
        }),
    ];
    let waits = Row::new(WAIT, Scale::LogTime(0.5), waits);
    let mut rows = vec![
        throughput(&[(run, "acknowledged".into())], 3.0),
        Row {
            // The label of the peak needs room above it.
            includes: (0.0, (8.0 * waits.extent(ALL).1).max(10.0)),
            labels_peak: true,
            height: 90.0,
            ..waits
        },
        Row::new(PARTITIONS, Scale::Count, partitions),
    ];
    rows.extend(utilisation(run));
    let summary = match run
        .summary
        .history
        .losses
        .iter()
        .map(|loss| loss.records)
        .sum::<u64>()
    {
        0 => String::new(),
        lost => counted(lost, "acknowledged record") + " lost",
    };
    replay::panel(run, None, summary, rows)
}

/// Draws the fullest resources; `None` if the machines have no limits.
fn utilisation(run: &RunDetails) -> Option<Row> {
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
        let starts = [0.0]
            .into_iter()
            .chain(series.points.iter().map(|it| ms(it.0)));
        let shares = starts.zip(series.points.iter().map(|it| Some(it.1)));
        Series::line(name, BY_NAME, steps(shares, run.end_ms()))
    });
    Some(Row {
        note,
        includes: (0.0, 1.0),
        ..Row::new("utilisation", Scale::Share, lines)
    })
}

/// Builds the strip behind the playground's time slider: the throughput and the state of the cluster, for each profile.
pub fn slider(details: &Details) -> Figure {
    const STATES: [(&str, &str); 3] = [
        ("healthy", PALE_BLUE),
        ("under-replicated", OUT_OF_SYNC),
        ("outage", RED),
    ];
    let state = |it: &Interval| {
        let holds = [true, it.partitions.under_replicated > 0, it.unavailable > 0];
        holds.iter().rposition(|&holds| holds)
    };
    let (mut runs, mut series) = (Vec::new(), Vec::new());
    for (lane, run) in details.runs.iter().enumerate() {
        runs.push((run, format!("acknowledged/s, {}", run.spec.profile.name())));
        series.extend(STATES.iter().enumerate().map(|(index, (name, colour))| {
            let states = run
                .summary
                .history
                .overview
                .iter()
                .map(|(time, it)| (ms(time.start), state(&it) == Some(index)));
            bars(name, colour, lane, 0.8, spans_where(states, run.end_ms()))
        }));
    }
    let profiles = Vec::from_iter(
        details
            .runs
            .iter()
            .map(|run| run.spec.profile.name().to_owned()),
    );
    let lanes = Row::new("", Scale::categories(profiles), series);
    let lanes = Row {
        height: lanes.height.min(44.0),
        ..lanes
    };
    let rates = Row {
        title: String::new(),
        note: String::new(),
        height: 62.0 - lanes.height,
        ..throughput(&runs, 1.5)
    };
    Figure {
        x_range: (0.0, ms(replay::duration_ns(details))),
        panels: vec![Panel {
            rows: vec![rates, lanes],
            ..Panel::default()
        }],
        ..Figure::default()
    }
}
