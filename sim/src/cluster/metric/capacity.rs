//! The metrics of bottlenecks, and of replicas that are catching up.

use super::{Metric, MetricValue, Premise, Unit, count, metric, nanos};
use crate::cluster::summary::{Forecast, LimitKind, RunSummary};

/// The longest time for which one bottleneck of these kinds was the limit.
fn longest(summary: &RunSummary, is_counted: fn(LimitKind) -> bool) -> Option<MetricValue> {
    let bottlenecks = summary.bottlenecks();
    let first = bottlenecks.iter().find(|it| is_counted(it.kind));
    nanos(first.map_or(0, |it| it.time.as_nanos()))
}

fn estimate(summary: &RunSummary) -> Option<MetricValue> {
    let health = &summary.history.health;
    match summary.catch_up.forecast {
        Forecast::Needs(more) => {
            let so_far = summary.duration_ns - health.first_out_of_sync?.as_nanos();
            nanos(so_far.saturating_add(more.as_nanos()))
        }
        _ => nanos(health.time_to_sync?.as_nanos()),
    }
}

fn peak_percent(summary: &RunSummary) -> Option<MetricValue> {
    let peaks = summary.resources.iter().map(|usage| usage.peak);
    count((peaks.fold(0.0, f64::max) * 100.0).round() as u64)
}

#[rustfmt::skip]
pub(super) const METRICS: &[Metric] = {
    use LimitKind::{Disk, Network, SocketBuffer, Throttle};
    use Unit::{Count, Milliseconds as Ms};
    type P = Premise;
    &[
        metric("recovery_estimate_ms", Ms, P::RAN, estimate,
            "Measured or predicted time until all replicas are in sync. A prediction extends the backlog's final trend."),
        metric("recovery_never", Count, P::RAN, |s| count((s.catch_up.forecast == Forecast::Never).into()),
            "Whether replicas will never catch up: 1 if their backlog did not fall at the end of the run, else 0."),
        metric("catch_up_bytes_last", Count, P::RAN, |s| count(s.catch_up.bytes),
            "Backlog at the end: the bytes that replicas of running brokers outside their ISRs still had to copy."),
        metric("catch_up_bytes_max", Count, P::RAN, |s| count(s.catch_up.bytes_max),
            "Largest backlog of replicas outside their ISRs. It is read 128 times in a run."),
        metric("resource_full_ms_max", Ms, P::RAN, |s| longest(s, |kind| kind != Throttle),
            "Longest total time for which one network card, link between racks, disk or socket buffer was saturated. Less than 2 s counts as 0, also in the next three metrics."),
        metric("network_full_ms_max", Ms, P::RAN, |s| longest(s, |kind| kind == Network),
            "Longest total time for which one network card or link between racks was full."),
        metric("disk_full_ms_max", Ms, P::RAN, |s| longest(s, |kind| kind == Disk),
            "Longest total time for which one disk was saturated."),
        metric("socket_buffer_full_ms_max", Ms, P::RAN, |s| longest(s, |kind| kind == SocketBuffer),
            "Longest total time for which one socket buffer limited its connection."),
        metric("utilisation_percent_max", Count, P::RAN, peak_percent,
            "Peak utilisation of any resource, in percent."),
    ]
};
