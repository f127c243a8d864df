//! The backlog of a mirror or share group, the lag that each formula reports, and the errors of those lags.

use std::cmp::Reverse;

use isrlab_sim::properties::lag::BACKLOG;
use isrlab_sim::protocol::formula::Formula;
use isrlab_sim::summary::{LagCounts, ReaderSummary};
use itertools::{Itertools, chain};

use super::model::{BEHIND, BLUE, Figure, Row, Series, VERMILION, steps};
use super::replay::{self, BY_NAME, STYLES};
use super::scale::Scale;
use crate::human::{count, ms};
use crate::run_log::{Details, LagPoint, LagSeries, RunDetails};
use crate::wording::is_main;

/// The maximum number of single partitions whose backlog is drawn.
const PARTITIONS_MAX: usize = 4;
/// The second line has wide gaps, because it often lies on the first.
const FIRST_STYLES: [(&str, &str); 2] = [(BLUE, ""), (VERMILION, "4 7")];

pub(crate) fn figure(details: &Details) -> Option<Figure> {
    let first = details.runs.first()?;
    let names = first
        .log
        .series
        .lags
        .iter()
        .map(|it| match it.partitions.keys().exactly_one() {
            Ok(&only) => format!("{} on {}", it.actor, first.log.layout.partitions[only]),
            Err(all) => format!("{} on {} partitions", it.actor, all.count()),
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
    let gaps = "Each formula estimates it, and reports that as the lag. A gap in a line means that the formula reported nothing.";
    figure.caption.extend([BACKLOG, gaps].map(String::from));
    Some(figure)
}

/// Returns the formulas to draw. The recommended one is first, so its solid line is below the others.
fn drawn(reader: &ReaderSummary) -> impl Iterator<Item = &(Formula, LagCounts)> {
    let main = reader.formulas.iter().filter(|it| is_main(&it.0));
    main.sorted_by_key(|(it, _)| (!it.is_recommended(), !it.is_own()))
}

/// Says where the first two lines end, because the axis cannot show a difference of one record.
fn last_lags(reader: &ReaderSummary) -> String {
    let mut clauses = drawn(reader).take(2).filter_map(|(formula, counts)| {
        Some(format!(
            "{} ends at {}",
            formula.name(),
            count(counts.last?)
        ))
    });
    clauses.join(", ")
}

fn rows(lag: &LagSeries, run: &RunDetails) -> Option<Vec<Row>> {
    let reader = run.end_of_load().lag.readers.get(&lag.actor)?;
    // Each formula may keep other points.
    let points = lag.formulas.values().flat_map(|it| it.iter());
    let end = ms(points.clone().map(|it| it.at_ns).max()?);
    let backlog = points.map(|it| (it.at_ns, it.backlog)).sorted().dedup();
    let backlog = backlog.map(|it| (ms(it.0), Some(it.1 as f64)));
    let backlog = Series::line("backlog", BEHIND, steps(backlog, end)).wide();
    let lines = |value: fn(&LagPoint) -> Option<f64>| {
        drawn(reader).filter_map(move |(formula, _)| {
            let points = lag.formulas.get(formula.name())?.iter();
            let points = steps(points.map(|it| (ms(it.at_ns), value(it))), end);
            Some(Series::line(formula.name(), BY_NAME, points))
        })
    };
    // Rows with the same title share an axis, and another reader's backlog can be far larger.
    let of = match run.end_of_load().lag.readers.len() {
        1 => String::new(),
        _ => format!(" of {}", lag.actor),
    };
    let row = |title: String, height, series: Vec<Series>| Row {
        height,
        ..Row::new(&format!("{title}, records"), Scale::Count, series)
    };
    let lags = chain!([backlog], lines(|it| Some(it.reported? as f64)));
    let errors = lines(|it| Some(it.reported? as f64 - it.backlog as f64));
    let mut rows = vec![
        row(
            format!("backlog and reported lag{of}"),
            170.0,
            lags.collect(),
        ),
        row(
            format!("error{of} (reported lag − backlog)"),
            120.0,
            errors.collect(),
        ),
    ];
    if reader.partitions.len() > 1 {
        let worst = (reader.partitions.iter()).sorted_by_key(|it| Reverse(it.backlog.records_max));
        let lines = worst.take(PARTITIONS_MAX).filter_map(|it| {
            let points = lag.partitions.get(&it.index)?.iter();
            let points = steps(points.map(|it| (ms(it.0), Some(it.1 as f64))), end);
            let name = run.log.layout.partitions[it.index].to_string();
            Some(Series::line(&name, BY_NAME, points))
        });
        let title = format!("partitions{of} with the highest backlog");
        rows.push(row(title, 60.0, lines.collect()));
    }
    rows.retain(|it| !it.series.is_empty());
    Some(rows)
}
