//! The cumulative distribution function (CDF) of produce latency, with a line for each profile.
//!
//! For each latency, a line shows the share of the records that were acknowledged within that time.
//! Values of x are decimal logarithms of nanoseconds, so 6 is a millisecond.

use isrlab_sim::history::LatencyDistribution;
use itertools::Itertools;

use super::model::{Extent, Figure, FigureRow, LINES, Panel, Series, steps};
use super::scale::Scale;
use crate::group::grouped;
use crate::human::{count, counted, duration, listed, ms};
use crate::run_log::Details;

/// Latencies up to this one share the left end of the axis, because a logarithmic axis has no 0.
const FLOOR_NS: u64 = 10_000;

/// Builds the figure. Returns `None` if every record was acknowledged in no time.
pub(crate) fn figure(details: &Details) -> Option<Figure> {
    // Profiles with equal distributions share a line.
    let runs = details.runs.iter().map(|run| {
        let latencies = &run.summary.history.latency_distribution;
        (latencies, run.spec.profile.name())
    });
    let groups = grouped(runs.filter(|(latencies, _)| latencies.records() > 0));

    let all = groups.iter().flat_map(|(latencies, _)| latencies.steps());
    let all_ns = all.map(|step| step.latency_ns).collect_vec();
    let are_all_acknowledged = groups
        .iter()
        .all(|(latencies, _)| latencies.failed + latencies.pending == 0);
    if are_all_acknowledged && all_ns.iter().all(|&ns| ns == 0) {
        return None;
    }

    let (start, end) = axis(&all_ns);
    let lines = groups.iter().zip(LINES.into_iter().cycle());
    let lines = lines.map(|((latencies, profiles), style)| {
        let points = latencies.steps().map(|step| {
            let x = libm::log10(step.latency_ns as f64).max(start);
            (x, Some(step.cumulative_fraction))
        });
        let points = std::iter::once((start, Some(0.0))).chain(points);
        Series::line(profiles.join(", "), style, steps(points, end))
    });

    let row = FigureRow {
        height: 180.0,
        includes: (0.0, 1.0),
        ..FigureRow::new("records acknowledged within this time", Scale::Share, lines)
    };
    Some(Figure {
        name: "latency".into(),
        title: "distribution of produce latency, all producers together".into(),
        x: Scale::LogNanos,
        x_title: "time from sending a record to its acknowledgement (logarithmic)".into(),
        x_range: (start, end),
        panels: vec![Panel {
            rows: vec![row],
            ..Panel::default()
        }],
        caption: groups
            .iter()
            .map(|(latencies, profiles)| describe_end(latencies, profiles))
            .collect(),
        ..Figure::default()
    })
}

/// Returns the exponents of the powers of ten below the shortest latency and above the longest.
fn axis(latencies_ns: &[u64]) -> Extent {
    let extremes = latencies_ns.iter().copied().minmax().into_option();
    // Without any acknowledgement, the axis lies around a second.
    let (shortest, longest) = extremes.unwrap_or((1_000_000_000, 1_000_000_000));
    // The margin keeps the first step off the y axis.
    let first = (shortest / 10 * 9).max(FLOOR_NS).ilog10();
    let last = longest.max(FLOOR_NS).ilog10() + 1;
    (first.into(), last.into())
}

/// Says where a line ends. A few slow or failed records are too few to see.
fn describe_end(latencies: &LatencyDistribution, profiles: &[&str]) -> String {
    let profiles = listed(profiles);
    let records = counted(latencies.records(), "record");
    let unacknowledged = latencies.failed + latencies.pending;
    match (unacknowledged, latencies.steps().last()) {
        (0, Some(last)) => format!(
            "Under {profiles}, the slowest of {records} took {}.",
            duration(ms(last.latency_ns))
        ),
        (missing, _) => format!(
            "Under {profiles}, {} of {records} got no acknowledgement, so the line ends below 100 %.",
            count(missing)
        ),
    }
}
