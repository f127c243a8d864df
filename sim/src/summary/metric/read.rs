//! The functions with which the rows of the table read a summary.

use std::collections::BTreeSet;

use super::{MetricValue, Reading};
use crate::engine::{SimDuration, SimTime};
use crate::event::TaskState;
use crate::history::{LatencyQuantiles, Recovery, TimeInState, Timelines};
use crate::protocol::TimeMs;
use crate::summary::{
    Backlog, Forecast, LagCounts, LimitKind, Outlook, ReadAt, ReaderSummary, RunSummary,
};

pub(super) fn count(value: u64) -> Option<Reading> {
    signed(i64::try_from(value).unwrap_or(i64::MAX))
}

pub(super) fn nanos(value: u64) -> Option<Reading> {
    Some(Reading::Exact(MetricValue::Nanos(value)))
}

pub(super) fn millis(value: TimeMs) -> Option<Reading> {
    Some(Reading::Exact(MetricValue::Millis(value.as_millis())))
}

fn gauge(value: MetricValue, is_rising: bool) -> Option<Reading> {
    Some(if is_rising {
        Reading::Rising(value)
    } else {
        Reading::Exact(value)
    })
}

pub(super) fn summed(time: TimeInState) -> Option<Reading> {
    gauge(MetricValue::Nanos(time.sum_ns), time.is_rising)
}

pub(super) fn elapsed(time: TimeInState) -> Option<Reading> {
    gauge(MetricValue::Nanos(time.elapsed_ns), time.is_rising)
}

pub(super) fn leaderless(summary: &RunSummary) -> Option<Reading> {
    let longest = MetricValue::Nanos(summary.history.leaderless_max.as_nanos());
    gauge(longest, summary.history.health.counts.offline > 0)
}

/// It rises while a replica is out of sync and does not catch up, and its leader still got
/// records in the last tenth of the load.
pub(super) fn follower_lag(summary: &RunSummary) -> Option<Reading> {
    let load_ns = summary.at(ReadAt::EndOfLoad).duration_ns;
    let is_rising = summary.history.health.time_to_sync.is_none()
        && summary.lag_outside_isr_at.as_nanos() > load_ns / 10 * 9
        && !matches!(summary.catch_up.forecast, Forecast::Needs(_));
    gauge(MetricValue::Count(summary.lag_messages_max), is_rising)
}

fn observed(value: SimDuration, with_missed: SimDuration, ignored: SimDuration) -> Option<Reading> {
    let [value, with_missed] =
        [value, value.max(with_missed)].map(|it| MetricValue::Nanos(it.as_nanos()));
    Some(Reading::Observed {
        value,
        with_missed,
        ignored_ns: ignored.as_nanos(),
    })
}

/// A time that counts only periods above a threshold. `longest_ns` is the longest period, counted or not.
pub(super) fn above_threshold(value_ns: u64, longest_ns: u64) -> Option<Reading> {
    let value = SimDuration::from_nanos(value_ns);
    observed(value, value, SimDuration::from_nanos(longest_ns))
}

pub(super) fn outages(
    summary: &RunSummary,
    measure: fn(&Timelines) -> SimDuration,
) -> Option<Reading> {
    let outages = &summary.history.outages;
    observed(
        measure(&outages.observed),
        measure(&outages.with_missed()),
        outages.on_time_max,
    )
}

pub(super) fn longest_wait(summary: &RunSummary) -> Option<Reading> {
    let outages = &summary.history.outages;
    observed(
        outages.wait_max,
        outages.impaired.longest(),
        SimDuration::ZERO,
    )
}

/// The latency that the fraction `tail` of all records exceeds.
pub(super) fn percentile(
    summary: &RunSummary,
    tail: f64,
    of: fn(&LatencyQuantiles) -> u64,
) -> Option<Reading> {
    with_missed_latency(summary, of, |missed| 1.0 - tail / missed)
}

pub(super) fn mean_latency(summary: &RunSummary) -> Option<Reading> {
    with_missed_latency(summary, |it| it.mean_ns, |missed| missed / 2.0)
}

/// Corrects a latency for coordinated omission: an even load would have had records in the impaired
/// time in which none was waiting. Each would have waited for the rest of that time.
///
/// `weight` maps the fraction of such records to the part of that time by which the latency rises.
fn with_missed_latency(
    summary: &RunSummary,
    of: fn(&LatencyQuantiles) -> u64,
    weight: impl Fn(f64) -> f64,
) -> Option<Reading> {
    let outages = &summary.history.outages;
    let all = outages.with_missed();
    let missed = all.total() - outages.observed.total();
    match latency(summary, of)? {
        Reading::Exact(MetricValue::Nanos(nanos)) if missed > outages.threshold => {
            let load_ns = summary.at(ReadAt::EndOfLoad).duration_ns as f64;
            let partitions = all.partitions.iter().zip(&outages.observed.partitions);
            let fractions = partitions.map(|(all, seen)| {
                ((all.total() - seen.total()).as_nanos() as f64 / load_ns).min(1.0)
            });
            let fraction = fractions.sum::<f64>() / outages.partitions_with_producers as f64;
            let (value, longest) = (SimDuration::from_nanos(nanos), outages.impaired.longest());
            let rise_ns = missed.min(longest).as_nanos() as f64 * weight(fraction);
            let corrected = longest.min(value + SimDuration::from_nanos(rise_ns as u64));
            observed(value, corrected, SimDuration::ZERO)
        }
        other => Some(other),
    }
}

/// At least one record would have been late in an impaired period.
pub(super) fn late_records(summary: &RunSummary) -> Option<Reading> {
    let late = summary.history.records.delayed as i64;
    let was_impaired = !summary.history.outages.impaired.longest().is_zero();
    Some(Reading::Observed {
        value: MetricValue::Count(late),
        with_missed: MetricValue::Count(late.max(was_impaired.into())),
        ignored_ns: 0,
    })
}

pub(super) fn has_failed(outlook: Outlook) -> bool {
    matches!(outlook, Outlook::Down(TaskState::Failed(_)))
}

pub(super) fn partitions<'a>(
    all: impl Iterator<Item = &'a ReaderSummary>,
) -> impl Iterator<Item = &'a Backlog> {
    all.flat_map(|it| &it.partitions).map(|it| &it.backlog)
}

/// Counts the tasks of a mirror that have a partition with such an outlook.
pub(super) fn tasks(mirror: &ReaderSummary, is_counted: fn(Outlook) -> bool) -> u64 {
    let counted = mirror
        .partitions
        .iter()
        .filter(|it| is_counted(it.backlog.outlook()));
    BTreeSet::from_iter(counted.map(|it| it.task)).len() as u64
}

pub(super) fn tasks_behind(mirror: &ReaderSummary) -> u64 {
    // A slow growth shows in the total first.
    tasks(mirror, Outlook::is_behind).max(mirror.outlook().is_behind().into())
}

pub(super) fn total_rate(rates: impl Iterator<Item = f64>) -> Option<Reading> {
    // The sum of no floats is −0.
    Some(Reading::Exact(MetricValue::PerSecond(
        rates.sum::<f64>() + 0.0,
    )))
}

pub(super) fn gone<'a>(mut readers: impl Iterator<Item = &'a ReaderSummary>) -> Option<Reading> {
    nanos(readers.try_fold(0, |latest, reader| {
        Some(reader.outlook().gone_at()?.as_nanos().max(latest))
    })?)
}

pub(super) fn signed(value: i64) -> Option<Reading> {
    Some(Reading::Exact(MetricValue::Count(value)))
}

/// The longest time for which one bottleneck of these kinds was the limit.
pub(super) fn longest(summary: &RunSummary, is_counted: fn(LimitKind) -> bool) -> Option<Reading> {
    let bottlenecks = summary.bottlenecks();
    let first = bottlenecks.iter().find(|it| is_counted(it.kind));
    let resources = summary
        .resources
        .iter()
        .filter(|it| is_counted(LimitKind::of(&it.resource)));
    above_threshold(
        first.map_or(0, |it| it.time.as_nanos()),
        resources.map(|it| it.full_ns).max().unwrap_or(0),
    )
}

pub(super) fn estimate(summary: &RunSummary) -> Option<Reading> {
    let health = &summary.history.health;
    match summary.catch_up.forecast {
        Forecast::Needs(more) => {
            let so_far = summary.duration_ns - health.first_out_of_sync?.as_nanos();
            nanos(so_far.saturating_add(more.as_nanos()))
        }
        _ => time_to_sync(summary),
    }
}

pub(super) fn peak_percent(summary: &RunSummary) -> Option<Reading> {
    let peaks = summary.resources.iter().map(|usage| usage.peak);
    count((peaks.fold(0.0, f64::max) * 100.0).round() as u64)
}

/// Divides `value` by the length of the run; `None` if that is 0.
pub(super) fn per_second(value: u64, summary: &RunSummary) -> Option<Reading> {
    let rate = value as f64 / (summary.duration_ns as f64 / 1e9);
    (summary.duration_ns > 0).then_some(Reading::Exact(MetricValue::PerSecond(rate)))
}

pub(super) fn last_lag(counts: LagCounts) -> Option<Reading> {
    signed(counts.last.filter(|_| !counts.is_partial)?)
}

pub(super) fn peak<'a>(backlogs: impl Iterator<Item = &'a Backlog>) -> Option<Reading> {
    signed(backlogs.map(|it| it.records_max).max().unwrap_or(0))
}

pub(super) fn end(summary: &RunSummary) -> SimTime {
    SimTime::from_nanos(summary.duration_ns)
}

/// The time from `since` until an event that did not happen.
pub(super) fn never(summary: &RunSummary, since: SimTime) -> Option<Reading> {
    let waited_ns = summary.duration_ns.saturating_sub(since.as_nanos());
    Some(Reading::Never { waited_ns })
}

pub(super) fn time_to_sync(summary: &RunSummary) -> Option<Reading> {
    let health = &summary.history.health;
    match health.time_to_sync {
        Some(time) => nanos(time.as_nanos()),
        None => never(summary, health.first_out_of_sync.unwrap_or(end(summary))),
    }
}

pub(super) fn recovery_after_faults(summary: &RunSummary) -> Option<Reading> {
    let history = &summary.history;
    match history.recovery_time {
        Some(time) => nanos(time.as_nanos()),
        // If all replicas are in sync during a fault, there is nothing to measure.
        None if history.recovery == Recovery::FaultActive
            && history.health.time_to_sync.is_none() =>
        {
            never(summary, end(summary))
        }
        None => never(summary, history.quiet_since?),
    }
}

pub(super) fn longest_operation(summary: &RunSummary) -> Option<Reading> {
    let all = || summary.operations.iter();
    let unfinished = all().filter(|it| it.finished.is_none());
    let history = &summary.history;
    let lengths = all()
        .filter_map(|it| it.duration())
        .chain(history.reassignment_max);
    match unfinished
        .map(|it| it.started)
        .chain(history.reassigning_since)
        .min()
    {
        Some(started) => never(summary, started),
        None => nanos(lengths.max()?.as_nanos()),
    }
}

/// A quantile of the produce latency. Against a limit, an unacknowledged record waits forever.
pub(super) fn latency(summary: &RunSummary, of: fn(&LatencyQuantiles) -> u64) -> Option<Reading> {
    let history = &summary.history;
    let measured_ns = (history.latency.count > 0).then(|| of(&history.latency));
    match history.latency_at_worst.as_ref().map(of) {
        Some(worst) if Some(worst) > measured_ns => Some(Reading::Unacknowledged {
            measured_ns,
            counted_ns: (worst < u64::MAX).then_some(worst),
        }),
        _ => nanos(measured_ns?),
    }
}
