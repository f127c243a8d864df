//! The figure that compares the backlog of each reader with the lag that is reported for it.
//!
//! A *reader* is a mirror or a share group. Its *backlog* is the true number of records that it has yet to process.
//! A *formula* is one way to estimate the backlog from offsets, and its result is the *reported lag*.

use std::cmp::Reverse;

use isrlab_protocol::formula::Formula;
use isrlab_protocol::properties::lag::BACKLOG;
use isrlab_sim::event::Drained;
use isrlab_sim::summary::{LagCounts, ReaderSummary};
use itertools::{Itertools, chain};

use super::model::{BEHIND, BLUE, Figure, FigureRow, Series, VERMILION, steps};
use super::replay::{self, BY_NAME, STYLES};
use super::scale::Scale;
use crate::human::{count, ms};
use crate::run_log::{Details, LagPoint, LagSeries, RunDetails};
use crate::wording::is_main;

/// The maximum number of single partitions whose backlog is drawn.
const PARTITIONS_MAX: usize = 4;
/// The second line has wide gaps, because it often lies on the first.
const FIRST_STYLES: [(&str, &str); 2] = [(BLUE, ""), (VERMILION, "4 7")];

/// Builds a panel for each reader. Returns `None` if the runs have none.
pub(crate) fn figure(details: &Details) -> Option<Figure> {
    let first = details.runs.first()?;
    let names = first
        .log
        .series
        .lags
        .iter()
        .map(|lag| match lag.partitions.keys().exactly_one() {
            Ok(&only) => format!("{} on {}", lag.actor, first.log.layout.partitions[only]),
            Err(all) => format!("{} on {} partitions", lag.actor, all.count()),
        });

    let mut figure = replay::figure(
        details,
        ("lag", "backlog and reported lag"),
        names.collect(),
        first.end_of_load().lag.readers.len(),
        |run, index| {
            let lag = run.log.series.lags.get(index)?;
            Some(replay::panel(
                run,
                Some(&lag.actor),
                last_lags(run.end_of_load().lag.readers.get(&lag.actor)?),
                rows(lag, run)?,
            ))
        },
    )?;

    figure.style_by_name(&chain!(FIRST_STYLES, STYLES.into_iter().rev()).collect_vec());
    let gaps = "Each formula estimates it, and reports that as the lag. \
                A gap in a line means that the formula reported nothing.";
    figure.caption.extend([BACKLOG, gaps].map(String::from));
    Some(figure)
}

/// Builds a row with the backlog of the first reader, and the lag that its recommended formula reports.
/// Returns `None` if the run has no reader.
pub(super) fn first_reader(run: &RunDetails) -> Option<FigureRow> {
    let lag = run.log.series.lags.first()?;
    let mut lines = rows(lag, run)?.into_iter().next()?.series.into_iter();

    let backlog = Series {
        name: format!("backlog of {}", lag.actor),
        ..lines.next()?
    };
    let reported = lines.next().map(|line| Series {
        name: format!("lag ({})", line.name),
        colour: BLUE.into(),
        ..line
    });
    Some(FigureRow::new(
        "",
        Scale::Count,
        chain!([backlog], reported),
    ))
}

/// Returns the formulas to draw. The recommended one is first, so its solid line is below the others.
fn drawn(reader: &ReaderSummary) -> impl Iterator<Item = &(Formula, LagCounts)> {
    let main = reader
        .formulas
        .iter()
        .filter(|(formula, _)| is_main(formula));
    main.sorted_by_key(|(formula, _)| (!formula.is_recommended(), !formula.is_own()))
}

/// Says where the first two lines end, because the axis cannot show a difference of one record.
/// It also says if a lag was late in reaching 0, as the table of formulas does.
fn last_lags(reader: &ReaderSummary) -> String {
    let mut clauses = drawn(reader).take(2).filter_map(|(formula, counts)| {
        let name = formula.name();
        Some(match (counts.last?, counts.drained) {
            (0, Drained::Late) => format!("{name} reaches 0 late"),
            (last, _) => format!("{name} ends at {}", count(last)),
        })
    });
    clauses.join(", ")
}

/// Builds the rows of one reader: backlog and lags, their errors, and the worst partitions if it has several.
fn rows(lag: &LagSeries, run: &RunDetails) -> Option<Vec<FigureRow>> {
    let reader = run.end_of_load().lag.readers.get(&lag.actor)?;

    // Downsampling keeps different points for each formula, so the backlog is drawn from those of all.
    let points = lag.formulas.values().flat_map(|points| points.iter());
    let end = ms(points.clone().map(|point| point.at_ns).max()?);
    let backlog = points
        .map(|point| (point.at_ns, point.backlog))
        .sorted()
        .dedup();
    let backlog = backlog.map(|(at_ns, records)| (ms(at_ns), Some(records as f64)));
    let backlog = Series::line("backlog", BEHIND, steps(backlog, end)).wide();

    let lines = |value: fn(&LagPoint) -> Option<f64>| {
        drawn(reader).filter_map(move |(formula, _)| {
            let points = lag.formulas.get(formula.name())?.iter();
            let points = steps(points.map(|point| (ms(point.at_ns), value(point))), end);
            Some(Series::line(formula.name(), BY_NAME, points))
        })
    };

    // Rows with the same title share an axis, and another reader's backlog can be far larger.
    let of_reader = match run.end_of_load().lag.readers.len() {
        1 => String::new(),
        _ => format!(" of {}", lag.actor),
    };
    let row = |title: String, height, series: Vec<Series>| FigureRow {
        height,
        ..FigureRow::new(&format!("{title}, records"), Scale::Count, series)
    };

    let lags = chain!([backlog], lines(|point| Some(point.reported? as f64)));
    let errors = lines(|point| Some(point.reported? as f64 - point.backlog as f64));
    let mut rows = vec![
        row(
            format!("backlog and reported lag{of_reader}"),
            170.0,
            lags.collect(),
        ),
        row(
            format!("error{of_reader} (reported lag − backlog)"),
            120.0,
            errors.collect(),
        ),
    ];

    if reader.partitions.len() > 1 {
        let title = format!("partitions{of_reader} with the highest backlog");
        rows.push(row(title, 60.0, worst_partitions(lag, reader, run, end)));
    }

    rows.retain(|row| !row.series.is_empty());
    Some(rows)
}

/// Returns a line up to `end_ms` for each of the partitions with the highest backlog.
fn worst_partitions(
    lag: &LagSeries,
    reader: &ReaderSummary,
    run: &RunDetails,
    end_ms: f64,
) -> Vec<Series> {
    let worst = reader
        .partitions
        .iter()
        .sorted_by_key(|partition| Reverse(partition.backlog.records_max));
    let lines = worst.take(PARTITIONS_MAX).filter_map(|partition| {
        let samples = lag.partitions.get(&partition.index)?.iter();
        let points = samples.map(|&(at_ns, records)| (ms(at_ns), Some(records as f64)));
        let name = run.log.layout.partitions[partition.index].to_string();
        Some(Series::line(&name, BY_NAME, steps(points, end_ms)))
    });
    lines.collect()
}
