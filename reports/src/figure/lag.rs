//! The lag that each rule reports for a mirror or share group, drawn over the true lag.
//!
//! The *true lag* is the number of records still to be replicated or delivered.

use std::cmp::Reverse;

use itertools::Itertools;

use super::model::{ALL, BEHIND, Data, Figure, LINES, Row, Series, extent, spans_where, steps};
use super::replay;
use super::scale::Scale;
use crate::human::{ms, share};
use crate::run_log::{Details, LagSeries, RunDetails};

/// A rule gets an axis of its own if the range of all rules is over this many times its range.
const OWN_AXIS_RATIO: f64 = 8.0;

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
    replay::figure(
        details,
        ("lag", "reported and true lag"),
        names.collect(),
        first.end_of_load().lag.readers.len(),
        |run, index| {
            let lag = run.log.series.lags.get(index)?;
            Some(replay::panel(
                run,
                Some(&lag.actor),
                String::new(),
                rows(lag, run)?,
            ))
        },
    )
}

fn rows(lag: &LagSeries, run: &RunDetails) -> Option<Vec<Row>> {
    let reader = run.end_of_load().lag.readers.get(&lag.actor)?;
    // Each rule may keep other points.
    let points = lag.rules.values().flat_map(|it| it.iter());
    let end = ms(points.clone().map(|it| it.at_ns).max()?);
    let truth = points
        .clone()
        .map(|it| (it.at_ns, it.true_lag))
        .sorted()
        .dedup();
    let truth = truth.map(|it| (ms(it.0), Some(it.1 as f64)));
    let truth = Series::line("true", BEHIND, steps(truth, end)).wide();
    let all = extent(
        points
            .flat_map(|it| it.reported.iter().chain([&it.true_lag]))
            .map(|&it| it as f64),
    );
    // Rows with the same title share an axis, and another reader's backlog can be far larger.
    let of = match run.end_of_load().lag.readers.len() {
        1 => String::new(),
        _ => format!(" of {}", lag.actor),
    };
    // A rule that is far off makes the true lag too small to read, so that has a row of its own.
    let mut rows = vec![Row::new(
        &format!("true backlog{of}, records"),
        Scale::Count,
        [truth.clone()],
    )];
    if reader.partitions.len() > 1 {
        let worst = (reader.partitions.iter()).sorted_by_key(|it| Reverse(it.backlog.records_max));
        let lines = worst.zip(LINES).take(4).filter_map(|(it, colour)| {
            let points = lag.partitions.get(&it.index)?.iter();
            let points = steps(points.map(|it| (ms(it.0), Some(it.1 as f64))), end);
            let name = run.log.layout.partitions[it.index].to_string();
            Some(Series::line(&name, colour, points))
        });
        rows.push(Row::new(
            &format!("partitions{of} with the highest peaks, records"),
            Scale::Count,
            lines,
        ));
    }
    for name in reader.formulas.iter().map(|it| it.0.name()) {
        let reported = lag
            .rules
            .get(name)?
            .iter()
            .map(|it| (ms(it.at_ns), it.reported.map(|lag| lag as f64)));
        let unknown = spans_where(reported.clone().map(|it| (it.0, it.1.is_none())), end);
        let series = [
            Series::new("no lag reported", "#dcecf7", Data::Spans(ALL, unknown)),
            truth.clone(),
            Series::line("reported", LINES[0], steps(reported, end)),
        ];
        let mut row = Row::new(&format!("{name}, records: "), Scale::Count, series);
        let (low, high) = row.extent(ALL);
        if (high - low) * OWN_AXIS_RATIO >= all.1 - all.0 {
            row.includes = all;
        }
        rows.push(row);
    }
    Some(rows)
}
