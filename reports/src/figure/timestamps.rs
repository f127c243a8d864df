//! The difference between each record's timestamp and its true creation time.

use super::model::{BLUE, Data, Figure, INK, Marker, Row, Series, VERMILION, extent};
use super::replay;
use super::scale::Scale;
use crate::human::{count, counted, ms};
use crate::recording::Recording;

/// Larger differences get a logarithmic axis, on which both a second and a year are visible.
const LINEAR_MS_MAX: f64 = 600_000.0;

pub fn figure(recording: &Recording) -> Option<Figure> {
    let first = recording.runs.first()?;
    let all = recording
        .runs
        .iter()
        .flat_map(|run| &run.timestamps)
        .flat_map(|it| &it.points);
    let (low, high) = extent(all.filter_map(|it| Some(it.error_ms? as f64)));
    let (scale, height) = if high.max(-low) > LINEAR_MS_MAX {
        (Scale::LogTime(1e3), 130.0)
    } else {
        (Scale::Time, 90.0)
    };
    // Limits far beyond the data would flatten it.
    let near = low - (high - low) / 2.0..=high + (high - low) / 2.0;
    let names = first.timestamps.iter().map(|it| it.partition.clone());
    let texts = ("timestamps", "stored and true record times");
    let figure = replay::figure(
        recording,
        texts,
        names.collect(),
        first.timestamps_total,
        |run, index| {
            let records = run.timestamps.get(index).filter(|it| it.total > 0)?;
            let points = |marker, is_rejected| {
                let points = records
                    .points
                    .iter()
                    .filter(|it| it.is_rejected == is_rejected);
                Data::Points(
                    marker,
                    points
                        .filter_map(|it| Some((ms(it.created_ns), it.error_ms? as f64)))
                        .collect(),
                )
            };
            let limits = records
                .limits
                .iter()
                .map(|&it| it as f64)
                .filter(|it| near.contains(it));
            let series = limits
                .map(|it| Series::new("limits around the leader's clock", INK, Data::Limit(it)))
                .chain([
                    Series::new("stored", BLUE, points(Marker::Dot, false)),
                    Series::new("rejected, as sent", VERMILION, points(Marker::Cross, true)),
                ]);
            let row = Row::new("stored (or sent) minus true time", scale.clone(), series);
            let stored = counted(records.total - records.rejected, "record");
            let summary = format!(
                "{}: {stored} stored, {} rejected",
                records.policy,
                count(records.rejected)
            );
            Some(replay::panel(
                run,
                None,
                summary,
                vec![Row { height, ..row }],
            ))
        },
    )?;
    Some(Figure {
        x_title: "true time".into(),
        ..figure
    })
}
