//! The functions with which the rows of the table read a summary.
//!
//! Most return an `Option<Reading>`, so that a row in `table.rs` needs only one call. `None` means that the run had
//! nothing to measure. [`MetricReading`] explains the kinds of result.

use std::collections::BTreeSet;

use super::{MetricReading, MetricValue};
use crate::engine::{SimDuration, SimTime};
use crate::event::TaskState;
use crate::history::{LatencyQuantiles, Recovery, TimeInState, Timelines};
use crate::summary::{
    Backlog, BacklogState, DownForGood, LagCounts, LimitKind, OperationSummary, ReadAt,
    ReaderSummary, RunSummary,
};
use isrlab_protocol::TimeMs;

/// Returns an exact count, limited to `i64::MAX`.
pub(super) fn count(value: u64) -> Option<MetricReading> {
    signed(i64::try_from(value).unwrap_or(i64::MAX))
}

pub(super) fn nanos(value: u64) -> Option<MetricReading> {
    Some(MetricReading::Exact(MetricValue::Nanos(value)))
}

pub(super) fn millis(value: TimeMs) -> Option<MetricReading> {
    Some(MetricReading::Exact(MetricValue::Millis(value.as_millis())))
}

/// Returns a value that a longer run would raise further if it `is_rising`.
fn gauge(value: MetricValue, is_rising: bool) -> Option<MetricReading> {
    Some(if is_rising {
        MetricReading::Rising(value)
    } else {
        MetricReading::Exact(value)
    })
}

/// Reads the time in a state, summed over partitions.
pub(super) fn summed(time: TimeInState) -> Option<MetricReading> {
    gauge(MetricValue::Nanos(time.sum_ns), time.is_rising)
}

/// Reads the time in which any partition was in a state.
pub(super) fn elapsed(time: TimeInState) -> Option<MetricReading> {
    gauge(MetricValue::Nanos(time.elapsed_ns), time.is_rising)
}

/// Counts the brokers that are not back. That can rise while another one may still start.
pub(super) fn brokers_not_back(summary: &RunSummary) -> Option<MetricReading> {
    let count = MetricValue::Count(summary.brokers_not_back.len() as i64);
    gauge(count, summary.has_pending_start)
}

/// Reads the longest time without a leader. It counts as rising while a partition has none.
pub(super) fn leaderless(summary: &RunSummary) -> Option<MetricReading> {
    let longest = MetricValue::Nanos(summary.history.leaderless_max.as_nanos());
    gauge(longest, summary.history.leaderless_partitions > 0)
}

/// Reads the largest lag of a follower. It counts as rising if it grew under load, and a replica is still out of sync.
pub(super) fn follower_lag(summary: &RunSummary) -> Option<MetricReading> {
    let is_rising = summary.history.health.time_to_sync.is_none()
        && summary.at(ReadAt::EndOfLoad).is_follower_lag_growing;
    gauge(MetricValue::Count(summary.lag_messages_max), is_rising)
}

/// Returns a time that can miss some periods. [`MetricReading::Observed`] explains the arguments.
fn observed(
    value: SimDuration,
    with_missed: SimDuration,
    ignored: SimDuration,
) -> Option<MetricReading> {
    Some(MetricReading::Observed {
        value: MetricValue::Nanos(value.as_nanos()),
        with_missed: MetricValue::Nanos(value.max(with_missed).as_nanos()),
        ignored_ns: ignored.as_nanos(),
        has_open_wait: false,
    })
}

/// Returns a time that counts only periods above a threshold. `longest_ns` is the longest period, counted or not.
pub(super) fn above_threshold(value_ns: u64, longest_ns: u64) -> Option<MetricReading> {
    let value = SimDuration::from_nanos(value_ns);
    observed(value, value, SimDuration::from_nanos(longest_ns))
}

/// Measures the outages twice: as records experienced them, and with those that the load may have missed.
pub(super) fn outages(
    summary: &RunSummary,
    measure: fn(&Timelines) -> SimDuration,
) -> Option<MetricReading> {
    let outages = &summary.history.outages;
    let reading = observed(
        measure(&outages.observed),
        measure(&outages.with_missed()),
        outages.on_time_max,
    );
    open_if(reading, !summary.history.open_outages.is_empty())
}

/// Marks a `reading` of waits if one of those `is_open`, which means that it never ended.
pub(super) fn open_if(mut reading: Option<MetricReading>, is_open: bool) -> Option<MetricReading> {
    if let Some(MetricReading::Observed { has_open_wait, .. }) = &mut reading {
        *has_open_wait = is_open;
    }
    reading
}

/// Reads the longest wait of a record. It could have been as long as an outage that the load missed.
pub(super) fn longest_wait(summary: &RunSummary) -> Option<MetricReading> {
    let outages = &summary.history.outages;
    let reading = observed(outages.wait_max, longest_missed(summary), SimDuration::ZERO);
    open_if(reading, !summary.history.open_outages.is_empty())
}

/// Returns the longest period that the load missed in any partition.
fn longest_missed(summary: &RunSummary) -> SimDuration {
    let periods = summary.history.outages.missed_by_partition();
    periods.max().unwrap_or_default()
}

/// Returns a count that could be any higher if the load `has_missed` a period.
fn count_with_missed(value: u64, has_missed: bool) -> Option<MetricReading> {
    let value = i64::try_from(value).unwrap_or(i64::MAX);
    Some(MetricReading::Observed {
        value: MetricValue::Count(value),
        with_missed: MetricValue::Count(if has_missed { i64::MAX } else { value }),
        ignored_ns: 0,
        has_open_wait: false,
    })
}

/// Reads a number of failed records or requests.
pub(super) fn failures(value: u64, summary: &RunSummary) -> Option<MetricReading> {
    count_with_missed(value, summary.history.outages.has_missed_failures)
}

/// Reads the number of late records.
pub(super) fn late_records(summary: &RunSummary) -> Option<MetricReading> {
    let has_missed = !longest_missed(summary).is_zero();
    count_with_missed(summary.history.records.delayed, has_missed)
}

/// Reads the longest time for which a consumer was behind. It counts as rising while one is.
pub(super) fn consumer_behind(summary: &RunSummary) -> Option<MetricReading> {
    let consumers = &summary.consumers;
    let longest = MetricValue::Nanos(consumers.behind_max_ns);
    gauge(longest, consumers.is_behind)
}

/// Reads the longest gap of a consumer. It could have been as long as a period that the load missed.
pub(super) fn consumer_gap(summary: &RunSummary) -> Option<MetricReading> {
    let gaps = &summary.history.consumer_gaps;
    let missed = SimDuration::from_nanos(summary.consumers.missed_max_ns);
    let reading = observed(gaps.longest, missed, SimDuration::ZERO);
    open_if(reading, gaps.is_open)
}

/// Reads the largest lag of a consumer. It counts as rising if a consumer was falling behind under load.
pub(super) fn consumer_lag(summary: &RunSummary) -> Option<MetricReading> {
    let is_rising = summary.at(ReadAt::EndOfLoad).consumers.is_falling_behind;
    gauge(MetricValue::Count(summary.consumers.lag_max), is_rising)
}

/// Reads the longest time for which a throttle held back replicas. It counts as rising while one is catching up.
pub(super) fn throttled(summary: &RunSummary) -> Option<MetricReading> {
    let times_ns = summary.throttled.iter().map(|usage| usage.limited_ns);
    let longest_ns = times_ns.max().unwrap_or(0);
    let is_rising = longest_ns > 0 && summary.catch_up.replicas > 0;
    gauge(MetricValue::Nanos(longest_ns), is_rising)
}

pub(super) fn has_failed(progress: BacklogState) -> bool {
    matches!(progress, BacklogState::Down(TaskState::Failed(_)))
}

/// Returns the backlog of each partition of the readers.
pub(super) fn partitions<'a>(
    readers: impl Iterator<Item = &'a ReaderSummary>,
) -> impl Iterator<Item = &'a Backlog> {
    readers
        .flat_map(|reader| &reader.partitions)
        .map(|partition| &partition.backlog)
}

/// Counts the tasks of a mirror that have a partition whose progress `is_counted`.
pub(super) fn tasks(mirror: &ReaderSummary, is_counted: fn(BacklogState) -> bool) -> u64 {
    let counted = mirror
        .partitions
        .iter()
        .filter(|partition| is_counted(partition.backlog.progress()));
    counted
        .map(|partition| partition.task)
        .collect::<BTreeSet<_>>()
        .len() as u64
}

pub(super) fn total_rate(rates: impl Iterator<Item = f64>) -> Option<MetricReading> {
    // The sum of no floats is −0. Adding 0 removes the sign.
    Some(MetricReading::Exact(MetricValue::PerSecond(
        rates.sum::<f64>() + 0.0,
    )))
}

/// Reads the time since which all readers have kept up; `None` if one is behind.
pub(super) fn caught_up_at<'a>(
    readers: impl Iterator<Item = &'a ReaderSummary>,
) -> Option<MetricReading> {
    let mut latest = SimTime::ZERO;
    for reader in readers {
        let BacklogState::KeepsUp(since) = reader.backlog.progress() else {
            return None;
        };
        latest = latest.max(since.unwrap_or_default());
    }
    nanos(latest.as_nanos())
}

/// Returns an exact count that can be negative.
pub(super) fn signed(value: i64) -> Option<MetricReading> {
    Some(MetricReading::Exact(MetricValue::Count(value)))
}

/// Reads the longest time for which one bottleneck of this kind was the limit. It rises while one is full.
pub(super) fn longest_bottleneck(summary: &RunSummary, kind: LimitKind) -> Option<MetricReading> {
    // The list has the longest first.
    let bottlenecks = summary.bottlenecks();
    let longest = bottlenecks
        .iter()
        .find(|bottleneck| bottleneck.kind == kind);
    let resources = summary
        .resources
        .iter()
        .filter(|usage| LimitKind::of(&usage.resource) == kind);
    let longest_ns = longest.map_or(0, |bottleneck| bottleneck.time.as_nanos());

    // Use is measured in whole seconds.
    let last_second = end(summary) - SimDuration::from_secs(1);
    let mut last_full = resources.clone().filter_map(|usage| usage.last_full);
    if last_full.any(|time| time > last_second) {
        return gauge(MetricValue::Nanos(longest_ns), true);
    }
    above_threshold(
        longest_ns,
        resources.map(|usage| usage.full_ns).max().unwrap_or(0),
    )
}

/// Reads the peak utilisation of any resource, in percent.
pub(super) fn peak_percent(summary: &RunSummary) -> Option<MetricReading> {
    let peaks = summary.resources.iter().map(|usage| usage.peak);
    count((peaks.fold(0.0, f64::max) * 100.0).round() as u64)
}

/// Divides `value` by the length of the run; `None` if that is 0.
pub(super) fn per_second(value: u64, summary: &RunSummary) -> Option<MetricReading> {
    if summary.duration_ns == 0 {
        return None;
    }
    let duration_s = summary.duration_ns as f64 / 1e9;
    Some(MetricReading::Exact(MetricValue::PerSecond(
        value as f64 / duration_s,
    )))
}

/// Reads the last reported lag; `None` if it was unknown, or omits a partition with a backlog.
pub(super) fn last_lag(counts: LagCounts) -> Option<MetricReading> {
    if counts.is_partial {
        return None;
    }
    signed(counts.last?)
}

/// Reads the highest reported lag. It is only a lower bound if a reader was falling behind under load, or if an
/// unreported backlog would raise it.
pub(super) fn highest_lag(summary: &RunSummary) -> Option<MetricReading> {
    let counts = summary.lag.reported();
    let max = counts.max?;

    if grew_under_load(summary.at(ReadAt::EndOfLoad).lag.readers.values()) {
        return gauge(MetricValue::Count(max), true);
    }
    if counts.max_with_unreported <= max {
        return signed(max);
    }
    Some(MetricReading::Partial {
        value: MetricValue::Count(max),
        with_unreported: MetricValue::Count(counts.max_with_unreported),
    })
}

/// Reads the time without a reported lag. It rises while a partition with a backlog has no report.
pub(super) fn time_without_lag(counts: LagCounts) -> Option<MetricReading> {
    gauge(
        MetricValue::Nanos(counts.unknown_time.as_nanos()),
        counts.is_partial,
    )
}

/// Reads the time with a wrong lag, which rises until the lag is right again. `None` if no lag was reported.
pub(super) fn time_with_wrong_lag(counts: LagCounts) -> Option<MetricReading> {
    counts.max?;
    gauge(
        MetricValue::Nanos(counts.wrong_time.as_nanos()),
        counts.is_wrong,
    )
}

/// Whether a backlog was growing. The end of the load stops that, so `readers` must be those of that moment.
fn grew_under_load<'a>(mut readers: impl Iterator<Item = &'a ReaderSummary>) -> bool {
    readers.any(|reader| reader.backlog.growth_per_s() > 0.0)
}

/// Reads the largest backlog that one of the `readers` ever had. It counts as rising if one was falling behind under load.
pub(super) fn peak<'a, I: Iterator<Item = &'a ReaderSummary>>(
    summary: &'a RunSummary,
    readers: fn(&'a crate::summary::LagSummary) -> I,
) -> Option<MetricReading> {
    let peaks = readers(&summary.lag).map(|reader| reader.backlog.records_max);
    let is_rising = grew_under_load(readers(&summary.at(ReadAt::EndOfLoad).lag));
    gauge(MetricValue::Count(peaks.max().unwrap_or(0)), is_rising)
}

fn end(summary: &RunSummary) -> SimTime {
    SimTime::from_nanos(summary.duration_ns)
}

/// Returns the time from `since` until an event that did not happen. The end of the run gives its lower bound.
pub(super) fn unfinished_since(summary: &RunSummary, since: SimTime) -> Option<MetricReading> {
    unfinished((end(summary) - since).as_nanos())
}

pub(super) fn unfinished(so_far_ns: u64) -> Option<MetricReading> {
    Some(MetricReading::Unfinished {
        so_far_ns,
        missing_broker: None,
    })
}

/// Returns the time so far of a recovery. It cannot end if it needs a `missing` broker.
fn unfinished_recovery(
    so_far: SimDuration,
    missing: Option<&DownForGood>,
) -> Option<MetricReading> {
    Some(MetricReading::Unfinished {
        so_far_ns: so_far.as_nanos(),
        missing_broker: missing.map(|broker| broker.id),
    })
}

/// Reads the time until all replicas were in sync, or a lower bound if one still is not.
pub(super) fn time_to_sync(summary: &RunSummary) -> Option<MetricReading> {
    let health = &summary.history.health;
    match health.time_to_sync {
        Some(time) => nanos(time.as_nanos()),
        None => {
            let since = health.first_out_of_sync.unwrap_or(end(summary));
            let missing = summary
                .brokers_down_for_good
                .iter()
                .find(|broker| !broker.partitions.is_empty());
            unfinished_recovery(end(summary) - since, missing)
        }
    }
}

/// Reads the longest period in which a replica was out of sync. It counts as rising while one is.
pub(super) fn longest_out_of_sync(summary: &RunSummary) -> Option<MetricReading> {
    let health = &summary.history.health;
    let longest = MetricValue::Nanos(health.out_of_sync_max.as_nanos());
    gauge(longest, health.time_to_sync.is_none())
}

/// Reads the longest recovery, or a lower bound if the cluster has not recovered; `None` without a fault.
pub(super) fn recovery_after_faults(summary: &RunSummary) -> Option<MetricReading> {
    let history = &summary.history;
    if let Some(time) = history.recovery_time {
        return nanos(time.as_nanos());
    }

    let so_far = history.recovery_time_min;
    match history.quiet_since {
        Some(since) => unfinished(so_far.max(end(summary) - since).as_nanos()),
        None if history.recovery == Recovery::NoFault => None,
        None => unfinished_recovery(so_far, summary.brokers_down_for_good.first()),
    }
}

/// Reads the length of the longest operation or reassignment, or a lower bound if one has not finished.
pub(super) fn longest_operation(summary: &RunSummary) -> Option<MetricReading> {
    let operations = summary.operations.iter();
    let lengths = operations.clone().filter_map(OperationSummary::duration);
    // A reassignment that copies nothing can complete immediately, so the history has no period for it.
    let has_reassigned = summary.exercised.has_reassigned;
    let instant = has_reassigned.then_some(SimDuration::ZERO);
    let reassignment = summary.history.reassignment_max.or(instant);
    let longest = lengths.chain(reassignment).max();

    let open = operations.filter(|operation| operation.finished.is_none());
    let starts = open.map(|operation| operation.started);
    match starts.chain(summary.history.reassigning_since).min() {
        Some(start) => {
            let so_far = longest.unwrap_or_default().max(end(summary) - start);
            unfinished(so_far.as_nanos())
        }
        None if summary.exercised.has_cancelled_reassignment => unfinished(longest?.as_nanos()),
        None => nanos(longest?.as_nanos()),
    }
}

/// Reads a quantile of the produce latency. It could have been as long as a period that the load missed.
/// Against a limit, an unacknowledged record waits forever.
pub(super) fn latency(
    summary: &RunSummary,
    quantile: fn(&LatencyQuantiles) -> u64,
) -> Option<MetricReading> {
    let missed = longest_missed(summary);
    let history = &summary.history;
    let measured_ns = (history.latency.count > 0).then(|| quantile(&history.latency));
    let exceeds_measured = |worst_ns: u64| measured_ns.is_none_or(|measured| worst_ns > measured);

    match history.latency_at_worst.as_ref().map(quantile) {
        Some(worst_ns) if exceeds_measured(worst_ns) => Some(MetricReading::Unacknowledged {
            measured_ns,
            // `u64::MAX` stands for a record that waits forever.
            counted_ns: (worst_ns < u64::MAX).then_some(worst_ns),
            missed_ns: missed.as_nanos(),
        }),
        _ => observed(
            SimDuration::from_nanos(measured_ns?),
            missed,
            SimDuration::ZERO,
        ),
    }
}
