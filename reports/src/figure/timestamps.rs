//! The difference between each record's timestamp and its true creation time.

use itertools::Itertools;

use super::{Data, Figure, LIMIT, Mark, Panel, Replay, Scale, Shape, Style, Subplot, Texts};
use crate::group::grouped;
use crate::human::{self, ms};
use crate::recording::TimestampSeries;

const STORED: Style = Style::new("c0", Shape::Dot);
const REJECTED: Style = Style::new("c1", Shape::Cross);
const TRUE_TIME: Style = Style::new("soft", Shape::Line);

pub fn figure(replay: &Replay<'_>) -> Option<Figure> {
    let all = || replay.runs().flat_map(|run| &run.timestamps);
    all().next()?;
    let extend = |(low, high): (i64, i64), &value: &i64| (low.min(value), high.max(value));
    let (low, high) = all()
        .flat_map(|series| &series.points)
        .flat_map(|point| &point.error_ms)
        .fold((0, 0), extend);
    // Limits far beyond the data are omitted, because they would flatten it.
    let margin = high.saturating_sub(low) / 2;
    let visible = low.saturating_sub(margin)..=high.saturating_add(margin);
    let limits = all()
        .flat_map(|series| &series.limits)
        .copied()
        .filter(|limit| visible.contains(limit))
        .collect_vec();
    let (low, high) = limits.iter().fold((low, high), extend);
    let y = Scale::time_difference(low as f64, high as f64);
    let height = if y.ticks.is_empty() { 62.0 } else { 92.0 };
    let mut panels = Vec::new();
    for group in &replay.groups {
        for (index, series) in group.run.timestamps.iter().enumerate() {
            let subplot = Subplot::new(
                "stored (or sent) minus true time",
                height,
                y.clone(),
                marks(series, &limits),
            );
            let stored = human::counted(series.total - series.rejected, "record");
            panels.push(Panel {
                summary: format!(
                    "{}: {stored} stored, {} rejected",
                    series.policy,
                    human::count(series.rejected)
                ),
                ..replay.panel(
                    group,
                    index,
                    format!("{}, {}", series.partition, group.profiles),
                    vec![subplot],
                )
            });
        }
    }
    let legend = [
        Some(STORED.labelled("stored")),
        all()
            .any(|series| series.rejected > 0)
            .then(|| REJECTED.labelled("rejected, as sent")),
        Some(TRUE_TIME.labelled("the true time")),
        (!limits.is_empty()).then(|| LIMIT.labelled("limits around the leader's clock")),
    ];
    let texts = Texts {
        name: "timestamps",
        subject: "stored and true record times",
        description: "How far the stored times of records are from the true times at which they were created.",
        note: &replay.omission_note(&panels, |run| run.timestamps_total, "partitions"),
    };
    let figure = replay.figure(texts, legend.into_iter().flatten().collect(), panels);
    Some(Figure {
        x: figure.x.titled("true time"),
        ..figure
    })
}

/// Returns the zero line, the limits and the records. Limits are milliseconds from the leader's
/// clock.
fn marks(series: &TimestampSeries, visible_limits: &[i64]) -> Vec<Mark> {
    let mut marks = vec![TRUE_TIME.mark("", Data::Level { y: 0.0 })];
    let limits = series
        .limits
        .iter()
        .filter(|limit| visible_limits.contains(limit));
    marks.extend(limits.map(|&limit| LIMIT.mark("limit", Data::Level { y: limit as f64 })));
    let by_reason = grouped(series.points.iter().map(|point| (&point.rejection, point)));
    for (rejection, mut points) in by_reason
        .into_iter()
        .sorted_by_key(|(rejection, _)| rejection.is_some())
    {
        points.sort_by_key(|point| point.created_ns);
        let (x, y) = points
            .iter()
            .filter_map(|point| Some((ms(point.created_ns), point.error_ms? as f64)))
            .unzip();
        marks.push(match rejection {
            None => STORED.mark("stored", Data::Points { x, y }),
            Some(reason) => REJECTED.mark(format!("rejected ({reason})"), Data::Points { x, y }),
        });
    }
    marks
}
