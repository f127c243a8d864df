//! The lag that each rule reports for a mirror or share group, drawn over the true lag.
//!
//! The *true lag* is the number of records still to be replicated or delivered.

use itertools::Itertools;

use super::model::{ALL, BEHIND, Data, Figure, LINES, Row, Series, extent, spans_where, steps};
use super::replay;
use super::scale::Scale;
use crate::human::{ms, share};
use crate::recording::{LagSeries, Recording};

/// A rule gets an axis of its own if the range of all rules is over this many times its range.
const OWN_AXIS_RATIO: f64 = 8.0;

pub fn figure(recording: &Recording) -> Option<Figure> {
    let first = recording.runs.first()?;
    let names = first
        .lags
        .iter()
        .map(|it| format!("{} on {}", it.actor, it.partition));
    replay::figure(
        recording,
        ("lag", "reported and true lag"),
        names.collect(),
        first.lags_total,
        |run, index| {
            let lag = run.lags.get(index)?;
            Some(replay::panel(
                run,
                Some(&lag.actor),
                String::new(),
                rows(lag)?,
            ))
        },
    )
}

fn rows(lag: &LagSeries) -> Option<Vec<Row>> {
    let end = ms(lag.points.last()?.at_ns);
    let truth = lag
        .points
        .iter()
        .map(|it| (ms(it.at_ns), Some(it.true_lag as f64)));
    let truth = Series::line("true", BEHIND, steps(truth, end)).wide();
    let all = extent(
        lag.points
            .iter()
            .flat_map(|it| it.reported.iter().flatten().chain([&it.true_lag]))
            .map(|&it| it as f64),
    );
    // A rule that is far off makes the true lag too small to read, so that has a row of its own.
    let mut rows = vec![Row::new(
        "true backlog, records",
        Scale::Count,
        [truth.clone()],
    )];
    for (rule, (name, counts)) in lag.rules.iter().enumerate() {
        let reported = lag.points.iter().map(|it| {
            (
                ms(it.at_ns),
                it.reported.get(rule).and_then(|&lag| Some(lag? as f64)),
            )
        });
        let unknown = spans_where(reported.clone().map(|it| (it.0, it.1.is_none())), end);
        let series = [
            Series::new("no lag reported", "#dcecf7", Data::Spans(ALL, unknown)),
            truth.clone(),
            Series::line("reported", LINES[0], steps(reported, end)),
        ];
        let mut row = Row::new(&format!("{name}, records: "), Scale::Count, series);
        let kinds = counts.by_accuracy().into_iter().filter(|it| it.1 > 0);
        row.note = kinds
            .map(|(kind, samples)| {
                format!("{} {kind}", share(samples as f64 / counts.samples as f64))
            })
            .join(", ");
        let (low, high) = row.extent(ALL);
        if (high - low) * OWN_AXIS_RATIO >= all.1 - all.0 {
            row.includes = all;
        }
        rows.push(row);
    }
    Some(rows)
}
