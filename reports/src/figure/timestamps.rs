//! The difference between each record's timestamp and its true creation time.

use isrlab_sim::protocol::TimeMs;
use isrlab_sim::protocol::timestamp::TimestampType;
use itertools::Itertools;

use super::model::{BLUE, Data, Figure, INK, Marker, Row, Series, VERMILION, extent};
use super::replay;
use super::scale::Scale;
use crate::human::{count, counted, ms};
use crate::run_log::Details;

/// Larger differences get a logarithmic axis, on which both a second and a year are visible.
const LINEAR_MS_MAX: f64 = 600_000.0;

pub(crate) fn figure(details: &Details) -> Option<Figure> {
    let first = details.runs.first()?;
    let series = details
        .runs
        .iter()
        .flat_map(|run| &run.log.series.timestamps);
    let all = series.clone().flat_map(|it| it.1.points.iter());
    let (low, high) = extent(all.filter_map(|it| Some(it.error_ms? as f64)));
    let (scale, height) = if high.max(-low) > LINEAR_MS_MAX {
        (Scale::LogTime(1e3), 130.0)
    } else {
        (Scale::Time, 90.0)
    };
    // Limits far beyond the data would flatten it.
    let near = low - (high - low) / 2.0..=high + (high - low) / 2.0;
    let checked = series.map(|it| *it.0).sorted().dedup().collect_vec();
    let names = checked
        .iter()
        .map(|&it| first.log.layout.partitions[it].to_string());
    let topics = first
        .spec
        .topics
        .iter()
        .filter(|it| it.timestamps.is_some());
    let texts = ("timestamps", "stored and true record times");
    let figure = replay::figure(
        details,
        texts,
        names.collect(),
        topics.map(|it| it.partitions.len()).sum(),
        |run, index| {
            let records = run.log.series.timestamps.get(&checked[index])?;
            let topic = &run.log.layout.partitions[checked[index]].topic;
            let policy = run
                .spec
                .topics
                .iter()
                .find(|it| it.name == *topic)?
                .timestamps
                .as_ref()?;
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
            let limits = [
                (policy.limits.before_max, -1.0),
                (policy.limits.after_max, 1.0),
            ]
            .into_iter()
            .filter(|it| policy.timestamp_type == TimestampType::CreateTime && it.0 < TimeMs::MAX)
            .map(|(limit, sign)| sign * limit.as_millis() as f64)
            .filter(|it| near.contains(it));
            let series = limits
                .map(|it| Series::new("limits around the leader's clock", INK, Data::Limit(it)))
                .chain([
                    Series::new("stored", BLUE, points(Marker::Dot, false)),
                    Series::new("rejected, as sent", VERMILION, points(Marker::Cross, true)),
                ]);
            let row = Row::new("stored (or sent) minus true time", scale.clone(), series);
            let stored = counted(records.points.total() - records.rejected, "record");
            let summary = format!(
                "{policy}: {stored} stored, {} rejected",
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
