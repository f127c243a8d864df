//! The metrics of a run: one table for expectations, `summary.csv` and the documentation.
//!
//! A name ends in its unit, such as `_ms` or `_per_s`. A metric without a unit is a count.

mod capacity;
mod lag;
mod open;

use std::fmt;

pub use open::OpenWait;

use crate::cluster::summary::RunSummary;
use crate::history::LatencyQuantiles;
use crate::protocol::{ProduceError, TimeMs};

/// The unit of a [`Metric`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Unit {
    /// A whole number.
    Count,
    /// Milliseconds of virtual time, exact to the nanosecond.
    Milliseconds,
    /// A rate per second of virtual time.
    PerSecond,
}

impl Unit {
    /// `count`, `ms` or `1/s`.
    pub fn name(self) -> &'static str {
        match self {
            Unit::Count => "count",
            Unit::Milliseconds => "ms",
            Unit::PerSecond => "1/s",
        }
    }
}

/// The value of a metric in one run.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum MetricValue {
    /// For [`Unit::Count`].
    Count(i64),
    /// Nanoseconds, for [`Unit::Milliseconds`].
    Nanos(u64),
    /// Whole milliseconds, for a metric in [`Unit::Milliseconds`] that can exceed the length of any
    /// run.
    Millis(i64),
    /// A finite rate, for [`Unit::PerSecond`].
    PerSecond(f64),
}

impl MetricValue {
    /// The number in the metric's unit, for statistics and plots. Counts and nanoseconds above
    /// 2^53 lose their last digits.
    pub fn as_f64(self) -> f64 {
        match self {
            MetricValue::Count(count) => count as f64,
            MetricValue::Nanos(nanos) => nanos as f64 / 1e6,
            MetricValue::Millis(millis) => millis as f64,
            MetricValue::PerSecond(rate) => rate,
        }
    }
}

/// Writes the number in the metric's unit. Milliseconds keep all significant decimals, and rates
/// have three.
impl fmt::Display for MetricValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            MetricValue::Count(count) | MetricValue::Millis(count) => fmt::Display::fmt(&count, f),
            MetricValue::Nanos(nanos) => {
                let (whole, part) = (nanos / 1_000_000, nanos % 1_000_000);
                if part == 0 {
                    return f.pad(&whole.to_string());
                }
                let decimals = format!("{part:06}");
                f.pad(&format!("{whole}.{}", decimals.trim_end_matches('0')))
            }
            MetricValue::PerSecond(rate) => f.pad(&format!("{rate:.3}")),
        }
    }
}

/// A condition that a run must meet for a metric to be meaningful. For example, "no ISR shrinks"
/// proves nothing if no ISR check ran.
#[derive(Clone, Copy, Debug)]
pub struct Premise {
    /// The premise as a sentence without a full stop.
    pub sentence: &'static str,
    /// Returns whether a run met it.
    pub holds: fn(&RunSummary) -> bool,
}

impl Premise {
    /// The weakest premise: the run handled any event.
    pub const RAN: Premise = Premise {
        sentence: "the run handled events",
        holds: |summary| summary.events > 0,
    };
    /// A periodic ISR check had a follower to check.
    pub const ISR_CHECKED: Premise = Premise {
        sentence: "at least one ISR check had a follower to check",
        holds: |summary| summary.exercised.isr_checks > 0,
    };
    const FOLLOWED: Premise = Premise {
        sentence: "an ISR check had a follower to check, or a replica outside the ISR fetched",
        holds: |summary| summary.exercised.isr_checks + summary.exercised.join_attempts > 0,
    };
    /// A replica outside the ISR fetched.
    pub const JOIN_ATTEMPTED: Premise = Premise {
        sentence: "a replica outside the ISR fetched",
        holds: |summary| summary.exercised.join_attempts > 0,
    };
    const REQUESTED: Premise = Premise {
        sentence: "a producer had a request to send",
        holds: |summary| summary.requests > 0,
    };
    const ACKNOWLEDGED: Premise = Premise {
        sentence: "a produce request succeeded",
        holds: |summary| summary.requests_acked > 0,
    };
    /// Stored records come from requests that succeeded before the run.
    const WRITTEN: Premise = Premise {
        holds: |summary| summary.requests_acked + summary.history.records.stored > 0,
        ..Premise::ACKNOWLEDGED
    };
    const APPENDED: Premise = Premise {
        sentence: "a leader appended a record",
        holds: |summary| summary.records_appended > 0,
    };
    const TIMESTAMPS_CHECKED: Premise = Premise {
        sentence: "a leader checked the timestamps of a batch",
        holds: |summary| {
            summary.timestamps.batches_accepted + summary.timestamps.batches_rejected > 0
        },
    };
    const TIMESTAMPS_STORED: Premise = Premise {
        sentence: "a leader stored a batch with timestamps",
        holds: |summary| summary.timestamps.batches_accepted > 0,
    };
    /// A run with correct clocks and units does not track timestamps, and its retention is on time.
    const RETAINED: Premise = Premise {
        holds: |summary| {
            summary.timestamps.batches_accepted > 0
                || (summary.topic_timestamps.is_empty() && summary.records_appended > 0)
        },
        ..Premise::APPENDED
    };
    const MIRRORED: Premise = Premise {
        sentence: "the lag of a mirror was checked",
        holds: |summary| summary.lag.mirrors().count() > 0,
    };
    const SHARED: Premise = Premise {
        sentence: "the lag of a share group was checked",
        holds: |summary| summary.lag.share_groups().count() > 0,
    };
    /// The lag of a mirror or share group was sampled.
    pub const LAG: Premise = Premise {
        sentence: "the lag of a mirror or share group was checked",
        holds: |summary| !summary.lag.readers.is_empty(),
    };
    const CONSUMED: Premise = Premise {
        sentence: "a consumer read a record",
        holds: |summary| summary.history.reads.read > 0,
    };
    const FETCHED: Premise = Premise {
        sentence: "a leader handled a fetch",
        holds: |summary| summary.fetches > 0,
    };
}

/// A named number that is computed from a [`RunSummary`].
#[derive(Clone, Copy, Debug)]
pub struct Metric {
    /// Its name in scenarios and as a column of `summary.csv`.
    pub name: &'static str,
    /// The unit in which its values are written and compared.
    pub unit: Unit,
    /// The description for users, in whole sentences.
    pub doc: &'static str,
    /// The condition under which it is meaningful.
    pub premise: Premise,
    /// Whether it can be restricted to one topic with [`RunSummary::for_topic`].
    pub per_topic: bool,
    /// Computes the value. It is `None` if undefined, such as the time of an event that never
    /// happened.
    pub value: fn(&RunSummary) -> Option<MetricValue>,
}

impl Metric {
    /// Looks up an exact name in [`METRICS`].
    pub fn find(name: &str) -> Option<&'static Metric> {
        METRICS.iter().find(|metric| metric.name == name)
    }

    /// Whether its value never falls during a run. That is true of counts, total times and maxima.
    pub fn is_monotonic(&self) -> bool {
        let is_quantile =
            self.name.starts_with("produce_latency_") && self.name != "produce_latency_max_ms";
        let is_lag = self.name.contains("_lag")
            && (self.name.ends_with("_last") || self.name.ends_with("_min"));
        let is_backlog = self.name.contains("_backlog_") && !self.name.ends_with("_max");
        self.unit != Unit::PerSecond
            && !is_backlog
            && !self.name.ends_with("_behind")
            && !self.name.starts_with("recovery_")
            && !is_quantile
            && !is_lag
            && ![
                "isr_left_at_end",
                "isr_shrink_first_ms",
                "catch_up_bytes_last",
                "operation_ms",
                "records_pending",
                "mirror_tasks_failed",
                "share_records_unprocessed",
                "lag_records_unread",
            ]
            .contains(&self.name)
    }
}

const fn metric(
    name: &'static str,
    unit: Unit,
    premise: Premise,
    value: fn(&RunSummary) -> Option<MetricValue>,
    doc: &'static str,
) -> Metric {
    Metric {
        name,
        unit,
        doc,
        premise,
        per_topic: false,
        value,
    }
}

/// Marks a metric as available for a single topic.
const fn per_topic(metric: Metric) -> Metric {
    Metric {
        per_topic: true,
        ..metric
    }
}

fn count(value: u64) -> Option<MetricValue> {
    Some(MetricValue::Count(i64::try_from(value).unwrap_or(i64::MAX)))
}

fn nanos(value: u64) -> Option<MetricValue> {
    Some(MetricValue::Nanos(value))
}

fn millis(value: TimeMs) -> Option<MetricValue> {
    Some(MetricValue::Millis(value.as_millis()))
}

/// Divides `value` by the length of the run; `None` if that is 0.
fn per_second(value: u64, summary: &RunSummary) -> Option<MetricValue> {
    let seconds = summary.duration_ns as f64 / 1e9;
    (summary.duration_ns > 0).then(|| MetricValue::PerSecond(value as f64 / seconds))
}

/// A quantile of the produce latency; `None` if no record counts.
fn latency(summary: &RunSummary, of: fn(&LatencyQuantiles) -> u64) -> Option<MetricValue> {
    let quantiles = &summary.history.latency;
    (quantiles.count > 0).then(|| MetricValue::Nanos(of(quantiles)))
}

/// Every metric, in the order of the columns of `summary.csv`.
pub const METRICS: &[Metric] = &concat::<
    { GENERAL.len() + capacity::METRICS.len() + lag::METRICS.len() + EVENTS.len() },
>(&[GENERAL, capacity::METRICS, lag::METRICS, EVENTS]);

/// Concatenates tables whose lengths add up to `N`.
const fn concat<const N: usize>(tables: &[&[Metric]]) -> [Metric; N] {
    let mut all = [EVENTS[0]; N];
    let (mut table, mut at) = (0, 0);
    while table < tables.len() {
        let mut row = 0;
        while row < tables[table].len() {
            all[at] = tables[table][row];
            row += 1;
            at += 1;
        }
        table += 1;
    }
    assert!(at == N, "N is the total length");
    all
}

const EVENTS: &[Metric] = &[metric(
    "events",
    Unit::Count,
    Premise::RAN,
    |s| count(s.events),
    "Events that the simulator handled.",
)];

#[rustfmt::skip]
const GENERAL: &[Metric] = {
    use Unit::{Count, Milliseconds as Ms, PerSecond};
    type P = Premise;
    &[
        metric("isr_shrinks", Count, P::ISR_CHECKED, |s| count(s.isr_shrinks),
            "Replicas removed from an ISR, by leaders or by the controller."),
        metric("isr_shrinks_by_leader", Count, P::ISR_CHECKED, |s| count(s.isr_shrinks_by_leader),
            "Times a leader removed replicas from its ISR. `IsrShrinksPerSec` counts only these."),
        metric("isr_expands", Count, P::FOLLOWED, |s| count(s.isr_expands),
            "Replicas that joined an ISR (`IsrExpandsPerSec`)."),
        metric("isr_changes_refused", Count, P::ISR_CHECKED, |s| count(s.isr_changes_refused),
            "ISR changes that leaders proposed and that the controller or ZooKeeper rejected (`FailedIsrUpdatesPerSec`)."),
        metric("isr_flaps", Count, P::ISR_CHECKED, |s| count(s.flaps),
            "Removed replicas that rejoined the ISR."),
        metric("isr_stayed_out", Count, P::ISR_CHECKED, |s| count(s.replicas_stayed_out),
            "Removed replicas that had not rejoined the ISR at the end. Those that a reassignment removed, or that left in the last second, do not count."),
        metric("isr_left_at_end", Count, P::ISR_CHECKED, |s| count(s.replicas_left_at_end),
            "Replicas that left an ISR in the last second of the run."),
        metric("isr_shrink_first_ms", Ms, P::ISR_CHECKED, |s| nanos(s.first_shrink?.as_nanos()),
            "When the first replica was removed from an ISR."),
        metric("isr_change_last_ms", Ms, P::ISR_CHECKED, |s| nanos(s.last_isr_change?.as_nanos()),
            "When a replica last left or joined an ISR."),
        metric("under_replicated_ms", Ms, P::ISR_CHECKED, |s| nanos(s.history.health.under_replicated.sum_ns),
            "Time with fewer in-sync replicas than replicas, summed over partitions (`UnderReplicatedPartitions`). From Kafka 2.5 on, replicas that are being added do not count."),
        metric("under_replicated_clock_ms", Ms, P::ISR_CHECKED, |s| nanos(s.history.health.under_replicated.elapsed_ns),
            "Elapsed time in which any partition was under-replicated."),
        metric("under_min_isr_clock_ms", Ms, P::ISR_CHECKED, |s| nanos(s.history.health.under_min_isr.elapsed_ns),
            "Elapsed time in which any partition had fewer in-sync replicas than `min.insync.replicas`."),
        metric("recovery_ms", Ms, P::RAN, |s| nanos(s.history.health.time_to_sync?.as_nanos()),
            "Time until all replicas were in sync. It counts from when the first was missing or being added; 0 if none was."),
        metric("recovery_after_faults_ms", Ms, P::RAN, |s| nanos(s.history.recovery_time?.as_nanos()),
            "Time from the end of the last fault until every partition had a leader and a full ISR and kept them."),
        metric("operation_ms", Ms, P::RAN, |s| nanos(s.operations.iter().map(|it| it.duration()).collect::<Option<Vec<_>>>()?.into_iter().max()?.as_nanos()),
            "Time that the longest rolling restart, broker replacement or reassignment of many partitions took."),
        metric("under_min_isr_ms", Ms, P::ISR_CHECKED, |s| nanos(s.history.health.under_min_isr.sum_ns),
            "Time with fewer in-sync replicas than `min.insync.replicas`, summed over partitions (`UnderMinIsrPartitionCount`)."),
        metric("at_min_isr_ms", Ms, P::ISR_CHECKED, |s| nanos(s.history.health.at_min_isr.sum_ns),
            "Time with exactly `min.insync.replicas` in-sync replicas, summed over partitions (`AtMinIsrPartitionCount`)."),
        metric("unavailable_ms", Ms, P::RAN, |s| nanos(s.history.outages.observed.total().as_nanos()),
            "Total time in which partitions could not be written with acks=all. A leader that takes over a second for a request counts; a merely slow follower does not."),
        metric("unavailable_ms_max", Ms, P::RAN, |s| nanos(s.history.outages.observed.longest().as_nanos()),
            "Longest time in which one partition could not be written with acks=all."),
        metric("leader_changes", Count, P::RAN, |s| count(s.leader_changes),
            "Times the controller gave a partition another leader, or none."),
        metric("brokers_fenced", Count, P::RAN, |s| count(s.brokers_fenced),
            "Times the controller fenced a broker, also for a shutdown."),
        metric("records_truncated", Count, P::RAN, |s| count(s.records_truncated),
            "Records that a replica truncated to follow a new leader, or lost with its disk."),
        metric("records_truncated_below_hw", Count, P::RAN, |s| count(s.records_truncated_below_hw),
            "Truncated records that were below the replica's own high watermark."),
        metric("records_diverged", Count, P::RAN, |s| count(s.history.records.diverged),
            "Records that a replica did not truncate although its new leader had other records at their offsets."),
        metric("hw_stalls", Count, P::APPENDED, |s| count(s.hw_stalls),
            "Times the high watermark stalled: it was below the log end and did not advance for more than a second."),
        metric("hw_stalled_ms", Ms, P::APPENDED, |s| nanos(s.hw_stalled_ns),
            "Total time in which a high watermark was stalled, counted from its last advance."),
        metric("hw_stalled_ms_max", Ms, P::APPENDED, |s| nanos(s.hw_stall_max_ns),
            "Longest stall of a high watermark."),
        metric("lag_messages_max", Count, P::FETCHED, |s| Some(MetricValue::Count(s.lag_messages_max)),
            "Largest follower lag seen by a leader, in records (`MaxLag`)."),
        metric("requests", Count, P::RAN, |s| count(s.requests),
            "Produce requests created by producers."),
        metric("requests_acked", Count, P::REQUESTED, |s| count(s.requests_acked),
            "Successful produce requests (with acks=0: requests sent)."),
        metric("requests_failed", Count, P::REQUESTED, |s| count(s.requests_failed),
            "Failed produce requests."),
        metric("request_retries", Count, P::REQUESTED, |s| count(s.request_retries),
            "Times a produce request was sent again."),
        metric("request_timeouts", Count, P::REQUESTED, |s| count(s.produce_errors.of(ProduceError::RequestTimedOut)),
            "Produce requests without a response within `request.timeout.ms`."),
        metric("not_enough_replicas", Count, P::REQUESTED, |s| count(s.produce_errors.of(ProduceError::NotEnoughReplicas) + s.produce_errors.of(ProduceError::NotEnoughReplicasAfterAppend)),
            "Responses with `NOT_ENOUGH_REPLICAS`, before or after the append."),
        metric("not_leader_errors", Count, P::REQUESTED, |s| count(s.produce_errors.of(ProduceError::NotLeaderOrFollower)),
            "Attempts to send a batch that failed because the broker did not lead the partition."),
        metric("too_large_errors", Count, P::REQUESTED, |s| count(s.too_large.values().sum::<u64>()),
            "Attempts in which a record, a batch or a request exceeded a size limit."),
        metric("network_errors", Count, P::REQUESTED, |s| count(s.produce_errors.of(ProduceError::NetworkException)),
            "Attempts to send a batch that failed because the broker closed the connection."),
        metric("out_of_order_errors", Count, P::REQUESTED, |s| count(s.produce_errors.of(ProduceError::OutOfOrderSequenceNumber)),
            "Attempts to send a batch that failed with `OUT_OF_ORDER_SEQUENCE_NUMBER`."),
        metric("records_offered", Count, P::RAN, |s| count(s.history.records.offered),
            "Records that applications passed to producers."),
        metric("records_stored", Count, P::RAN, |s| count(s.history.records.stored),
            "Records that topics had at time 0 (`size`)."),
        metric("records_kept", Count, P::REQUESTED, |s| count(s.history.records.kept),
            "Acknowledged records that are in the final log, or that retention deleted."),
        metric("records_lost", Count, P::WRITTEN, |s| count(s.history.records.lost),
            "Acknowledged records that are not in the final log."),
        metric("records_failed", Count, P::REQUESTED, |s| count(s.history.records.failed),
            "Records for which the producer reported an error."),
        metric("records_failed_but_written", Count, P::REQUESTED, |s| count(s.history.records.failed_but_written),
            "Failed records that are in the final log anyway."),
        metric("records_pending", Count, P::REQUESTED, |s| count(s.history.records.pending),
            "Records without an outcome when the run ended."),
        metric("records_delayed", Count, P::REQUESTED, |s| count(s.history.records.delayed),
            "Records that waited for more than a second beyond `linger.ms`, whatever their outcome."),
        metric("produce_wait_ms_max", Ms, P::REQUESTED, |s| nanos(s.history.outages.wait_max.as_nanos()),
            "Longest wait of a record: from `send` until it was acknowledged or failed, or until the run ended."),
        metric("produce_stalled_ms", Ms, P::REQUESTED, |s| nanos(s.history.outages.observed.cluster.total().as_nanos()),
            "Elapsed time in which any delayed record was waiting."),
        metric("records_duplicated", Count, P::APPENDED, |s| count(s.history.records.duplicated),
            "Records that a leader appended twice, because a producer sent them again."),
        metric("records_appended", Count, P::REQUESTED, |s| count(s.records_appended),
            "Records appended by leaders, including duplicates."),
        metric("bytes_appended", Count, P::REQUESTED, |s| count(s.bytes_appended),
            "Bytes appended by leaders."),
        metric("records_acked", Count, P::REQUESTED, |s| count(s.records_acked),
            "Records in successful produce requests."),
        metric("records_acked_per_s", PerSecond, P::REQUESTED, |s| per_second(s.records_acked, s),
            "Throughput: records in successful produce requests, per second of the run."),
        metric("bytes_appended_per_s", PerSecond, P::REQUESTED, |s| per_second(s.bytes_appended, s),
            "Bytes appended by leaders, per second of the run (`BytesInPerSec`)."),
        metric("replicated_bytes_per_s_max", Count, P::FETCHED, |s| count(s.replicated_bytes_per_s_max),
            "Most bytes that one broker copied from leaders in one second."),
        metric("throttled_max_ms", Ms, P::FETCHED, |s| nanos(s.throttled.iter().map(|usage| usage.limited_ns).max().unwrap_or(0)),
            "Longest total time for which one broker's replication throttle, as a leader or as a follower, held back replicas."),
        metric("fetches", Count, P::RAN, |s| count(s.fetches),
            "Fetches handled by leaders."),
        metric("fetches_delayed", Count, P::FETCHED, |s| count(s.fetches_delayed),
            "Fetches that had to wait for data."),
        metric("produce_latency_min_ms", Ms, P::ACKNOWLEDGED, |s| latency(s, |q| q.min_ns),
            "Shortest produce latency: the time from `send` to the acknowledgement. Long waits of failed or pending records count, too."),
        metric("produce_latency_mean_ms", Ms, P::ACKNOWLEDGED, |s| latency(s, |q| q.mean_ns),
            "Mean produce latency."),
        metric("produce_latency_p50_ms", Ms, P::ACKNOWLEDGED, |s| latency(s, |q| q.p50_ns),
            "Median produce latency, within 0.1 %."),
        metric("produce_latency_p90_ms", Ms, P::ACKNOWLEDGED, |s| latency(s, |q| q.p90_ns),
            "90th percentile of produce latency, within 0.1 %."),
        metric("produce_latency_p99_ms", Ms, P::ACKNOWLEDGED, |s| latency(s, |q| q.p99_ns),
            "99th percentile of produce latency, within 0.1 %."),
        metric("produce_latency_p999_ms", Ms, P::ACKNOWLEDGED, |s| latency(s, |q| q.p999_ns),
            "99.9th percentile of produce latency, within 0.1 %."),
        metric("produce_latency_max_ms", Ms, P::ACKNOWLEDGED, |s| latency(s, |q| q.max_ns),
            "Longest produce latency."),
        metric("records_read", Count, P::RAN, |s| count(s.history.reads.read),
            "Records that consumers read."),
        metric("records_read_again", Count, P::CONSUMED, |s| count(s.history.reads.again),
            "Records that a consumer had read before."),
        metric("records_read_then_lost", Count, P::CONSUMED, |s| count(s.history.reads.lost),
            "Records that a consumer had read and that are not in the final log."),
        metric("records_missed", Count, P::CONSUMED, |s| count(s.history.reads.missed),
            "Records that a consumer skipped after its offset became invalid."),
        metric("consumer_offsets_back", Count, P::CONSUMED, |s| count(s.consumers.rewinds),
            "Times a consumer had to continue at an earlier offset."),
        metric("consumer_lag_max", Count, P::CONSUMED, |s| Some(MetricValue::Count(s.consumers.lag_max)),
            "Largest lag of a consumer in a partition (`records-lag-max`)."),
        metric("consumer_caught_up_ms", Ms, P::CONSUMED, |s| s.consumers.caught_up_ns.and_then(nanos),
            "Longest time from the start of a consumer until it had reached the high watermark of each partition once."),
        metric("consumer_gap_ms_max", Ms, P::CONSUMED, |s| nanos(s.consumers.gap_max_ns),
            "Longest time in which a consumer received no records of a partition although there were new ones. It can include `fetch.max.wait.ms`."),
        per_topic(metric("timestamp_batches_accepted", Count, P::TIMESTAMPS_CHECKED, |s| count(s.timestamps.batches_accepted),
            "Batches appended to topics with timestamps.")),
        per_topic(metric("timestamp_batches_rejected", Count, P::TIMESTAMPS_CHECKED, |s| count(s.timestamps.batches_rejected),
            "Batches rejected because of their timestamps.")),
        per_topic(metric("timestamp_records_accepted", Count, P::TIMESTAMPS_CHECKED, |s| count(s.timestamps.records_accepted),
            "Records in accepted batches.")),
        per_topic(metric("timestamp_records_overwritten", Count, P::TIMESTAMPS_CHECKED, |s| count(s.timestamps.records_overwritten),
            "Accepted records whose timestamp the leader replaced with its own time (LogAppendTime).")),
        per_topic(metric("timestamp_records_rejected", Count, P::TIMESTAMPS_CHECKED, |s| count(s.timestamps.records_rejected),
            "Records in rejected batches, including the valid ones.")),
        per_topic(metric("timestamp_records_deleted_early", Count, P::RETAINED, |s| count(s.timestamps.deleted_early),
            "Records that retention deleted at an earlier check than with correct clocks and units.")),
        per_topic(metric("timestamp_records_kept_late", Count, P::RETAINED, |s| count(s.timestamps.kept_late),
            "Records that outlived the retention check that would have deleted them with correct clocks and units.")),
        per_topic(metric("timestamp_records_back", Count, P::TIMESTAMPS_STORED, |s| count(s.timestamps.records_back),
            "Records with an earlier timestamp than a record before them in the log.")),
        per_topic(metric("timestamp_back_ms_max", Ms, P::TIMESTAMPS_STORED, |s| millis(s.timestamps.back_max_ms),
            "Largest step back between timestamps in the log.")),
        per_topic(metric("timestamp_ahead_ms_max", Ms, P::TIMESTAMPS_STORED, |s| millis(s.timestamps.ahead_max_ms),
            "Largest amount by which a stored timestamp was later than the creation of its record.")),
        per_topic(metric("timestamp_behind_ms_max", Ms, P::TIMESTAMPS_STORED, |s| millis(s.timestamps.behind_max_ms),
            "Largest amount by which a stored timestamp was earlier than the creation of its record.")),
        per_topic(metric("log_append_time_back_in_epoch", Count, P::TIMESTAMPS_STORED, |s| count(s.timestamps.append_time_back_in_epoch),
            "Batches with an earlier LogAppendTime than the batch before, both from the same leader epoch.")),
        per_topic(metric("log_append_time_back_across_epochs", Count, P::TIMESTAMPS_STORED, |s| count(s.timestamps.append_time_back_across_epochs),
            "Batches with an earlier LogAppendTime than the batch before, with an election between the two.")),
    ]
};

#[cfg(test)]
mod tests {
    use super::*;
    use crate::engine::SimTime;

    #[test]
    fn names_are_unique_and_end_in_their_unit() {
        for (index, metric) in METRICS.iter().enumerate() {
            assert!(
                METRICS[..index]
                    .iter()
                    .all(|other| other.name != metric.name),
                "{}",
                metric.name
            );
            let in_ms = metric.name.ends_with("_ms") || metric.name.ends_with("_ms_max");
            assert_eq!(in_ms, metric.unit == Unit::Milliseconds, "{}", metric.name);
            assert_eq!(
                metric.name.ends_with("_per_s"),
                metric.unit == Unit::PerSecond,
                "{}",
                metric.name
            );
            assert!(metric.doc.ends_with('.'), "{}", metric.name);
        }
        assert!(Metric::find("isr_flaps").is_some() && Metric::find("flap").is_none());
    }

    #[test]
    fn most_metrics_are_monotonic() {
        let non_monotonic: Vec<&str> = METRICS
            .iter()
            .filter(|metric| !metric.is_monotonic())
            .map(|metric| metric.name)
            .collect();
        let wanted = [
            "isr_left_at_end",
            "isr_shrink_first_ms",
            "recovery_ms",
            "recovery_after_faults_ms",
            "operation_ms",
            "records_pending",
            "records_acked_per_s",
            "bytes_appended_per_s",
            "produce_latency_min_ms",
            "produce_latency_mean_ms",
            "produce_latency_p50_ms",
            "produce_latency_p90_ms",
            "produce_latency_p99_ms",
            "produce_latency_p999_ms",
            "recovery_estimate_ms",
            "recovery_never",
            "catch_up_bytes_last",
            "mirror_lag_jira_last",
            "mirror_lag_jira_min",
            "mirror_lag_jira_corrected_last",
            "mirror_lag_jira_corrected_min",
            "mirror_lag_last_polled_last",
            "mirror_lag_last_polled_min",
            "mirror_lag_end_offsets_last",
            "mirror_lag_end_offsets_min",
            "mirror_lag_flushed_last",
            "mirror_lag_flushed_min",
            "share_lag_last",
            "share_lag_min",
            "mirror_backlog_last",
            "mirror_backlog_growth_per_s",
            "mirror_backlog_gone_ms",
            "mirror_throughput_per_s",
            "mirror_partitions_behind",
            "share_backlog_last",
            "share_backlog_growth_per_s",
            "share_backlog_gone_ms",
            "share_throughput_per_s",
            "share_partitions_behind",
            "mirror_tasks_failed",
            "mirror_tasks_behind",
            "share_groups_behind",
            "share_records_unprocessed",
            "lag_records_unread",
        ];
        assert_eq!(non_monotonic, wanted);
    }

    #[test]
    fn values_are_of_their_unit_and_absent_when_nothing_happened() {
        let mut summary = RunSummary::default();
        let absent: Vec<&str> = METRICS
            .iter()
            .filter(|metric| (metric.value)(&summary).is_none())
            .map(|metric| metric.name)
            .collect();
        assert!(absent.contains(&"isr_shrink_first_ms") && absent.contains(&"records_acked_per_s"));
        assert!(!absent.contains(&"isr_shrinks"));
        summary.duration_ns = 2_000_000_000;
        summary.records_acked = 3;
        summary.history.latency.count = 1;
        summary.history.recovery_time = Some(crate::engine::SimDuration::ZERO);
        summary.history.health.time_to_sync = summary.history.recovery_time;
        summary.consumers.caught_up_ns = Some(0);
        summary.operations.push(crate::cluster::OperationSummary {
            name: "roll".to_owned(),
            unit: "broker",
            steps: 1,
            steps_completed: 1,
            skipped: 0,
            started: SimTime::ZERO,
            finished: Some(SimTime::ZERO),
        });
        summary.first_shrink = Some(SimTime::from_millis(20_000));
        summary.last_isr_change = summary.first_shrink;
        let lag_counts = crate::cluster::LagCounts {
            last: Some(1),
            min: Some(-1),
            max: Some(2),
            ..Default::default()
        };
        let reader = summary.lag.readers.entry("all".into()).or_default();
        let rules = crate::protocol::mirror::LagRule::NAMES
            .into_iter()
            .chain([crate::cluster::SHARE_RULE]);
        reader.rules = rules.map(|rule| (rule, lag_counts)).collect();
        for metric in METRICS {
            let value = (metric.value)(&summary).unwrap();
            let unit = match value {
                MetricValue::Count(_) => Unit::Count,
                MetricValue::Nanos(_) | MetricValue::Millis(_) => Unit::Milliseconds,
                MetricValue::PerSecond(_) => Unit::PerSecond,
            };
            assert_eq!(unit, metric.unit, "{}", metric.name);
        }
        let throughput = Metric::find("records_acked_per_s").unwrap();
        assert_eq!(
            (throughput.value)(&summary),
            Some(MetricValue::PerSecond(1.5))
        );
    }

    #[test]
    fn values_are_written_without_losing_digits() {
        assert_eq!(MetricValue::Count(-3).to_string(), "-3");
        assert_eq!(MetricValue::Nanos(20_030_000_000).to_string(), "20030");
        assert_eq!(MetricValue::Nanos(1_500_001).to_string(), "1.500001");
        assert_eq!(MetricValue::Nanos(500_000).to_string(), "0.5");
        assert_eq!(MetricValue::Millis(-7).to_string(), "-7");
        assert_eq!(MetricValue::PerSecond(1.5).to_string(), "1.500");
        assert_eq!(format!("{:>6}", MetricValue::Nanos(2_000_000)), "     2");
    }

    #[test]
    fn premises_depend_on_coverage() {
        let mut summary = RunSummary::default();
        let shrinks = Metric::find("isr_shrinks").unwrap();
        assert!(!(shrinks.premise.holds)(&summary));
        summary.exercised.isr_checks = 1;
        assert!((shrinks.premise.holds)(&summary));
    }
}
