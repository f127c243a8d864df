//! The timestamp of each record, as sent and as stored, minus the true time at which it reached the leader.

use isrlab_sim::protocol::TimeMs;
use isrlab_sim::protocol::timestamp::TimestampType;
use itertools::Itertools;

use super::model::{BLUE, Data, Figure, GREY, INK, Marker, Row, Series, VERMILION, extent};
use super::replay;
use super::scale::Scale;
use crate::human::{count, counted, ms};
use crate::run_log::Details;
use crate::wording;

/// Larger differences get a logarithmic axis, on which both a second and a year are visible.
const LINEAR_MS_MAX: f64 = 600_000.0;

pub(crate) fn figure(details: &Details) -> Option<Figure> {
    let first = details.runs.first()?;
    let series = details
        .runs
        .iter()
        .flat_map(|run| &run.log.series.timestamps);
    let has_undated = series
        .clone()
        .any(|it| it.1.points.iter().any(|it| it.sent_ms.is_none()));
    let all = series.clone().flat_map(|it| it.1.points.iter());
    let (low, high) = extent(
        all.flat_map(|it| [it.sent_ms, it.stored_ms])
            .flatten()
            .map(|it| it as f64),
    );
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
    let texts = ("timestamps", "sent and stored timestamps");
    let mut figure = replay::figure(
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
            let (mut stored, mut rejected, mut overwritten) = (Vec::new(), Vec::new(), Vec::new());
            for record in records.points.iter() {
                let point = |value: Option<i64>| Some((ms(record.at_ns), value? as f64));
                stored.extend(point(record.stored_ms));
                if record.is_rejected {
                    rejected.extend(point(record.sent_ms));
                } else if policy.timestamp_type == TimestampType::LogAppendTime {
                    overwritten.extend(point(record.sent_ms));
                }
            }
            let limits = [
                (policy.limits.before_max, -1.0),
                (policy.limits.after_max, 1.0),
            ]
            .into_iter()
            .filter(|it| policy.timestamp_type == TimestampType::CreateTime && it.0 < TimeMs::MAX)
            .map(|(limit, sign)| sign * limit.as_millis() as f64)
            .filter(|it| near.contains(it));
            let series = limits
                .map(|it| Series::new("limits of accepted timestamps", INK, Data::Limit(it)))
                .chain([
                    Series::new(
                        "overwritten, as sent",
                        GREY,
                        Data::Points(Marker::Down, overwritten),
                    ),
                    Series::new("stored", BLUE, Data::Points(Marker::Dot, stored)),
                    Series::new(
                        "rejected, as sent",
                        VERMILION,
                        Data::Points(Marker::Cross, rejected),
                    ),
                ]);
            let row = Row::new("timestamp minus true time", scale.clone(), series);
            let stored = counted(records.points.total() - records.rejected, "record");
            let summary = format!(
                "{}: {stored} stored, {} rejected",
                wording::timestamp_policy(policy),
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
    figure.caption.insert(0, "Each mark is a record. Above 0, its timestamp is in the future when it reaches the leader.".into());
    if has_undated {
        let note = "Missing timestamps (−1) are not drawn.";
        figure.caption.push(note.into());
    }
    Some(Figure {
        x_title: "true time of arrival at the leader".into(),
        ..figure
    })
}
