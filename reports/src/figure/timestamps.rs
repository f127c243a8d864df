//! The figure of record timestamps, with a panel for each partition whose topic checks them.
//!
//! Each marker is the timestamp of a record, as sent or as stored, minus the true time at which the record reached
//! the leader. These differences are milliseconds. Above 0, the timestamp lies in the future.

use isrlab_protocol::TimeMs;
use isrlab_protocol::timestamp::{TimestampPolicy, TimestampType};
use isrlab_sim::event::PartitionIndex;
use itertools::Itertools;

use super::model::{
    BLUE, Data, Extent, Figure, FigureRow, GREY, INK, Marker, Panel, Series, VERMILION, extent,
};
use super::replay;
use super::scale::Scale;
use crate::human::{count, counted, ms};
use crate::run_log::{Details, RunDetails, TimestampSeries};
use crate::wording;

/// Larger differences get a logarithmic axis, on which both a second and a year are visible.
const LINEAR_MS_MAX: f64 = 600_000.0;

/// Builds the figure. Returns `None` if no run checked a timestamp.
pub(crate) fn figure(details: &Details) -> Option<Figure> {
    let first = details.runs.first()?;
    let series = details
        .runs
        .iter()
        .flat_map(|run| &run.log.series.timestamps);
    let records = series.clone().flat_map(|(_, series)| series.points.iter());
    let has_undated = records.clone().any(|record| record.sent_ms.is_none());
    let differences = records.flat_map(|record| [record.sent_ms, record.stored_ms]);
    let range = extent(differences.flatten().map(|difference| difference as f64));

    let checked = series
        .map(|(&partition, _)| partition)
        .sorted()
        .dedup()
        .collect_vec();
    let names = checked
        .iter()
        .map(|&partition| first.log.layout.partitions[partition].to_string());
    let topics = first
        .spec
        .topics
        .iter()
        .filter(|topic| topic.timestamps.is_some());
    let mut figure = replay::figure(
        details,
        ("timestamps", "sent and stored timestamps"),
        names.collect(),
        topics.map(|topic| topic.partitions.len()).sum(),
        |run, index| panel(run, checked[index], range),
    )?;

    let note = "Each mark is a record. Above 0, its timestamp is in the future when it reaches the leader.";
    figure.caption.insert(0, note.into());
    if has_undated {
        let note = "Missing timestamps (−1) are not drawn.";
        figure.caption.push(note.into());
    }
    Some(Figure {
        x_title: "true time of arrival at the leader".into(),
        ..figure
    })
}

/// Builds the panel of one partition. `low` and `high` are the extreme differences in all panels.
fn panel(run: &RunDetails, partition: PartitionIndex, (low, high): Extent) -> Option<Panel> {
    let records = run.log.series.timestamps.get(&partition)?;
    let name = &run.log.layout.partitions[partition].topic;
    let topic = run.spec.topics.iter().find(|topic| topic.name == *name)?;
    let policy = topic.timestamps.as_ref()?;

    let mut series = limits(policy, (low, high));
    series.extend(markers(records, policy));
    let (scale, height) = if high.max(-low) > LINEAR_MS_MAX {
        (Scale::LogTime(1e3), 130.0)
    } else {
        (Scale::Time, 90.0)
    };
    let row = FigureRow {
        height,
        ..FigureRow::new("timestamp minus true time", scale, series)
    };

    let stored = counted(records.points.total() - records.rejected, "record");
    let summary = format!(
        "{}: {stored} stored, {} rejected",
        wording::timestamp_policy(policy),
        count(records.rejected)
    );
    Some(replay::panel(run, None, summary, vec![row]))
}

/// Returns a line for each limit that is near the range of the data. A distant limit would flatten the data.
fn limits(policy: &TimestampPolicy, (low, high): Extent) -> Vec<Series> {
    if policy.timestamp_type != TimestampType::CreateTime {
        return Vec::new();
    }

    let margin = (high - low) / 2.0;
    let near = low - margin..=high + margin;
    let mut lines = Vec::new();
    for (limit, sign) in [
        (policy.limits.before_max, -1.0),
        (policy.limits.after_max, 1.0),
    ] {
        let y: f64 = sign * limit.as_millis() as f64;
        if limit < TimeMs::MAX && near.contains(&y) {
            lines.push(Series::new(
                "limits of accepted timestamps",
                INK,
                Data::Limit(y),
            ));
        }
    }
    lines
}

/// Marks each stored timestamp, and each sent one that the leader overwrote or rejected.
fn markers(records: &TimestampSeries, policy: &TimestampPolicy) -> [Series; 3] {
    let mut stored = Vec::new();
    let mut rejected = Vec::new();
    let mut overwritten = Vec::new();
    for record in records.points.iter() {
        let point = |difference: Option<i64>| Some((ms(record.at_ns), difference? as f64));
        stored.extend(point(record.stored_ms));
        if record.is_rejected {
            rejected.extend(point(record.sent_ms));
        } else if policy.timestamp_type == TimestampType::LogAppendTime {
            overwritten.extend(point(record.sent_ms));
        }
    }

    [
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
    ]
}
