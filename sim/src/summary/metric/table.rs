//! One row for each metric. The columns are the fields of [`Metric`], and none has a default.
//!
//! The first row reads as follows:
//!
//! | column | value | meaning |
//! | --- | --- | --- |
//! | `id` | `IsrShrinks` | the variant of [`MetricId`] |
//! | `name` | `"isr_shrinks"` | the name in scenarios and in `summary.csv` |
//! | `label` | `"ISR removals"` | the name in reports |
//! | `prominence` | `Main` | whether summaries show it without being asked |
//! | `unit` | `Count` | the [`MetricUnit`] |
//! | `over_seeds` | `Mean` | how the values of several seeds are combined |
//! | `read_at` | `EndOfLoad` | whether it is read when the load stops, or after the run has settled |
//! | `needs` | `Controller` | the [`Component`] of the cluster that it is about |
//! | `on_real_brokers` | `Harm` | real runs measure it, and a lower value is better |
//! | `premise` | `ISR_CHECKED` | the [`Premise`] without which it tests nothing |
//! | `read` | a closure | computes it from the summary of a `run`, with the functions in `read.rs` |
//! | `doc` | a string | the description for users |

use super::read::*;
use super::{Component, Metric, MetricUnit, OnRealBrokers, OverSeeds, Premise, Prominence};
use crate::engine::SimTime;
use crate::history::Timelines;
use crate::summary::LimitKind::{Disk, Network, SocketBuffer};
use crate::summary::{BacklogState, ReadAt, ReaderSummary};
use isrlab_protocol::ProduceError;

/// Defines [`MetricId`] and [`METRICS`] from the same rows, so that both have the same order.
macro_rules! metrics {
    ($($id:ident, $name:literal, $label:literal, $prominence:ident, $unit:ident, $over_seeds:ident, $read_at:ident,
       $needs:ident, $on_real_brokers:ident, $premise:ident, $read:expr, $doc:expr;)*) => {
        /// Identifies a [`Metric`]. As a number, it is an index into [`METRICS`].
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize, serde::Deserialize)]
        pub enum MetricId {
            $(#[doc = concat!("`", $name, "`")] #[serde(rename = $name)] $id,)*
        }

        /// Every metric, in the order of the columns of `summary.csv`.
        pub static METRICS: &[Metric] = &[$(Metric {
            id: MetricId::$id,
            name: $name,
            label: $label,
            prominence: Prominence::$prominence,
            unit: MetricUnit::$unit,
            over_seeds: OverSeeds::$over_seeds,
            read_at: ReadAt::$read_at,
            needs: Component::$needs,
            on_real_brokers: OnRealBrokers::$on_real_brokers,
            premise: Premise::$premise,
            read: $read,
            doc: $doc,
        },)*];
    };
}

// id, name, label, prominence, unit, over_seeds, read_at, needs, on_real_brokers, premise, read, doc
metrics! {
    // ISR changes
    IsrShrinks, "isr_shrinks", "ISR removals", Main, Count, Mean, EndOfLoad, Controller, Harm, ISR_CHECKED,
        |run| count(run.isr_shrinks),
        "Replicas removed from an ISR, by leaders or by the controller.";
    IsrShrinksByLeader, "isr_shrinks_by_leader", "ISR shrinks by leaders", Main, Count, Mean, EndOfLoad, Controller, Unobserved, ISR_CHECKED,
        |run| count(run.isr_shrinks_by_leader),
        "ISR changes by which a leader removed one or more replicas. `IsrShrinksPerSec` counts only these.";
    IsrExpands, "isr_expands", "ISR joins", Main, Count, Mean, EndOfLoad, Controller, Harm, FOLLOWED,
        |run| count(run.isr_expands),
        "Replicas that joined an ISR (`IsrExpandsPerSec`).";
    IsrChangesRefused, "isr_changes_refused", "ISR changes refused", Detail, Count, Mean, EndOfLoad, Controller, Unobserved, ISR_CHECKED,
        |run| count(run.isr_changes_refused),
        "ISR changes that leaders proposed and that the controller or ZooKeeper rejected (`FailedIsrUpdatesPerSec`). A request that no controller answered does not count.";
    IsrFlaps, "isr_flaps", "ISR flaps", Main, Count, Mean, EndOfLoad, Controller, Harm, ISR_CHECKED,
        |run| count(run.flaps),
        "Removed replicas that rejoined the ISR.";
    IsrStayedOut, "isr_stayed_out", "stayed out", Main, Count, Mean, EndOfLoad, Controller, Harm, TIME_TO_REJOIN,
        |run| count(run.replicas_stayed_out),
        "Removed replicas that had not rejoined the ISR at the end. Those that a reassignment removed, or that left in the last second, do not count.";
    IsrLeftAtEnd, "isr_left_at_end", "left at the end", Main, Count, Mean, EndOfLoad, Controller, Unobserved, ISR_CHECKED,
        |run| count(run.replicas_left_at_end),
        "Replicas that left an ISR in the last second of the load.";
    IsrShrinkFirstMs, "isr_shrink_first_ms", "first removal", Main, Moment, Mean, EndOfLoad, Controller, Unobserved, ISR_CHECKED,
        |run| run.first_shrink.map_or(unfinished_since(run, SimTime::ZERO), |at| nanos(at.as_nanos())),
        "When the first replica was removed from an ISR.";
    IsrChangeLastMs, "isr_change_last_ms", "last ISR change", Detail, Milliseconds, Mean, EndOfLoad, Controller, Unobserved, ISR_CHECKED,
        |run| nanos(run.last_isr_change?.as_nanos()),
        "When a replica last left or joined an ISR.";

    // Health and recovery
    UnderReplicatedMs, "under_replicated_ms", "reduced ISR, sum of partitions", Detail, Milliseconds, Mean, EndOfLoad, Controller, Unobserved, ISR_CHECKED,
        |run| summed(run.history.health.under_replicated),
        "Time with fewer in-sync replicas than replicas, summed over partitions (`UnderReplicatedPartitions`). From Kafka 2.5 on, replicas that are being added do not count.";
    UnderReplicatedClockMs, "under_replicated_clock_ms", "time with a reduced ISR", Main, Milliseconds, Mean, EndOfLoad, Controller, Harm, ISR_CHECKED,
        |run| elapsed(run.history.health.under_replicated),
        "Elapsed time in which any partition was under-replicated.";
    UnderMinIsrClockMs, "under_min_isr_clock_ms", "time below min ISR", Main, Milliseconds, Mean, EndOfLoad, Controller, Unobserved, ISR_CHECKED,
        |run| elapsed(run.history.health.under_min_isr),
        "Elapsed time in which any partition had fewer in-sync replicas than `min.insync.replicas`.";
    RecoveryMs, "recovery_ms", "time to resync", Main, Milliseconds, Mean, EndOfLoad, Brokers, Unobserved, RAN,
        time_to_sync,
        "Time until all replicas were in sync. It counts from when the first was missing or being added; 0 if none was.";
    OutOfSyncPeriods, "out_of_sync_periods", "periods out of sync", Main, Count, Mean, EndOfLoad, Brokers, Unobserved, RAN,
        |run| count(run.history.health.out_of_sync_periods),
        "Separate periods in which any replica was out of sync. `recovery_ms` spans all of them, and the time between them.";
    OutOfSyncMsMax, "out_of_sync_ms_max", "longest time out of sync", Main, Milliseconds, Max, EndOfLoad, Brokers, Unobserved, RAN,
        longest_out_of_sync,
        "Longest of the periods in `out_of_sync_periods`.";
    RecoveryAfterFaultsMs, "recovery_after_faults_ms", "recovery after faults", Detail, Milliseconds, Mean, EndOfLoad, Brokers, Unobserved, RAN,
        recovery_after_faults,
        "Longest time from the end of a fault until every partition had a leader, a full ISR and no outage. Time in which a fault is active or a broker starts does not count.";
    OperationMs, "operation_ms", "longest operation", Detail, Milliseconds, Mean, Settled, Brokers, Unobserved, RAN,
        longest_operation,
        "Time that the longest rolling restart, broker replacement or reassignment took.";
    UnderMinIsrMs, "under_min_isr_ms", "below min ISR, sum of partitions", Detail, Milliseconds, Mean, EndOfLoad, Controller, Unobserved, ISR_CHECKED,
        |run| summed(run.history.health.under_min_isr),
        "Time with fewer in-sync replicas than `min.insync.replicas`, summed over partitions (`UnderMinIsrPartitionCount`).";
    AtMinIsrMs, "at_min_isr_ms", "at min ISR, sum of partitions", Detail, Milliseconds, Mean, EndOfLoad, Brokers, Unobserved, ISR_CHECKED,
        |run| summed(run.history.health.at_min_isr),
        "Time with exactly `min.insync.replicas` in-sync replicas, summed over partitions (`AtMinIsrPartitionCount`).";

    // Outages, leaders and brokers
    UnavailableMs, "unavailable_ms", "sum of outages", Detail, Milliseconds, Mean, Settled, Waits, Harm, WAITED,
        |run| outages(run, Timelines::total),
        "Total time of outages, summed over partitions. A partition has an outage while its records wait too long, by default for more than 1 s.";
    UnavailableMsMax, "unavailable_ms_max", "longest outage", Main, Milliseconds, Max, Settled, Waits, Harm, WAITED,
        |run| outages(run, Timelines::longest),
        "Longest outage of one partition.";
    LeaderlessMsMax, "leaderless_ms_max", "without a leader", Main, Milliseconds, Max, EndOfLoad, Controller, Unobserved, RAN,
        leaderless,
        "Longest time in which one partition had no running leader: none was elected, or it was stopped, paused or not leading yet.";
    LeaderlessAtEnd, "leaderless_at_end", "leaderless at the end", Main, Count, Mean, Settled, Controller, Unobserved, RAN,
        |run| count(run.history.leaderless_partitions),
        "Partitions without a running leader when the run ends.";
    LeaderChanges, "leader_changes", "leader changes", Main, Count, Mean, EndOfLoad, Controller, Harm, RAN,
        |run| count(run.leader_changes),
        "Times the controller gave a partition another leader, or none.";
    BrokersFenced, "brokers_fenced", "brokers fenced", Detail, Count, Mean, EndOfLoad, Controller, Unobserved, RAN,
        |run| count(run.brokers_fenced),
        "Times the controller fenced a broker, also for a shutdown.";
    BrokerTimeouts, "broker_timeouts", "brokers that gave up", Main, Count, Mean, Settled, Brokers, Unobserved, RAN,
        |run| count(run.broker_timeouts),
        "Times a KRaft broker gave up waiting for its registration or controlled shutdown, and exited.";

    // Logs and high watermarks
    RecordsTruncated, "records_truncated", "records truncated", Detail, Count, Mean, Settled, Brokers, Unobserved, HAD_RECORDS,
        |run| count(run.records_truncated),
        "Records that a replica truncated to follow a new leader, or lost with its disk.";
    RecordsTruncatedBelowHw, "records_truncated_below_hw", "truncated below high watermark", Detail, Count, Mean, Settled, Brokers, Unobserved, HAD_RECORDS,
        |run| count(run.records_truncated_below_hw),
        "Truncated records that were below the replica's own high watermark.";
    RecordsDiverged, "records_diverged", "records diverged", Detail, Count, Mean, Settled, Brokers, Unobserved, HAD_RECORDS,
        |run| count(run.history.records.diverged),
        "Records that a replica did not truncate although its new leader had other records at their offsets.";
    HwStalls, "hw_stalls", "commit stalls", Detail, Count, Mean, Settled, Brokers, Unobserved, APPENDED,
        |run| count(run.hw_stalls),
        "Times that a high watermark stood still below the log end for more than a second.";
    HwStalledMsMax, "hw_stalled_ms_max", "longest commit stall", Detail, Milliseconds, Max, Settled, Brokers, Unobserved, APPENDED,
        |run| above_threshold(if run.hw_stalls > 0 { run.hw_pause_max_ns } else { 0 }, run.hw_pause_max_ns),
        "Longest of the periods in `hw_stalls`.";
    LagMessagesMax, "lag_messages_max", "most records behind", Main, Count, Max, EndOfLoad, Brokers, Unobserved, REPLICATED,
        follower_lag,
        "Most records of a leader's log that a follower lacked. Unlike Kafka's `MaxLag`, it also grows while the follower is down.";

    // Produce requests and their errors
    Requests, "requests", "produce requests", Detail, Count, Mean, Settled, Brokers, Unobserved, RAN,
        |run| count(run.requests),
        "Produce requests created by producers.";
    RequestsAcked, "requests_acked", "requests acknowledged", Detail, Count, Mean, Settled, Brokers, Unobserved, REQUESTED,
        |run| count(run.requests_acked),
        "Successful produce requests (with acks=0: requests sent).";
    RequestsFailed, "requests_failed", "requests failed", Detail, Count, Mean, Settled, Waits, Unobserved, REQUESTED,
        |run| failures(run.requests_failed, run),
        "Failed produce requests.";
    RequestRetries, "request_retries", "retries", Detail, Count, Mean, Settled, Brokers, Unobserved, REQUESTED,
        |run| count(run.request_retries),
        "Times a produce request was sent again.";
    RequestTimeouts, "request_timeouts", "requests timed out", Detail, Count, Mean, Settled, Brokers, Unobserved, REQUESTED,
        |run| count(run.produce_errors.of(ProduceError::RequestTimedOut)),
        "Produce requests that timed out, at the producer or at the leader.";
    NotEnoughReplicas, "not_enough_replicas", "not-enough-replicas errors", Detail, Count, Mean, Settled, Brokers, Unobserved, REQUESTED,
        |run| count(run.produce_errors.of(ProduceError::NotEnoughReplicas) + run.produce_errors.of(ProduceError::NotEnoughReplicasAfterAppend)),
        "Responses with `NOT_ENOUGH_REPLICAS`, before or after the append.";
    NotLeaderErrors, "not_leader_errors", "not-leader errors", Detail, Count, Mean, Settled, Brokers, Unobserved, REQUESTED,
        |run| count(run.produce_errors.of(ProduceError::NotLeaderOrFollower)),
        "Attempts to send a batch that failed because the broker did not lead the partition.";
    TooLargeErrors, "too_large_errors", "too large", Main, Count, Mean, Settled, Brokers, Unobserved, REQUESTED,
        |run| count(run.too_large.values().sum::<u64>()),
        "Attempts in which a record, a batch or a request exceeded a size limit.";
    OutOfOrderErrors, "out_of_order_errors", "out-of-order errors", Detail, Count, Mean, Settled, Brokers, Unobserved, REQUESTED,
        |run| count(run.produce_errors.of(ProduceError::OutOfOrderSequenceNumber)),
        "Attempts to send a batch that failed with `OUT_OF_ORDER_SEQUENCE_NUMBER`.";

    // The outcomes and waits of records
    RecordsOffered, "records_offered", "records offered", Detail, Count, Mean, Settled, Brokers, Harm, RAN,
        |run| count(run.history.records.offered),
        "Records that applications and mirrors passed to producers.";
    RecordsStored, "records_stored", "records at the start", Detail, Count, Mean, Settled, Brokers, Unobserved, RAN,
        |run| count(run.history.records.stored),
        "Records that topics had at time 0 (`size`).";
    RecordsKept, "records_kept", "records kept", Detail, Count, Mean, Settled, Brokers, Benefit, REQUESTED,
        |run| count(run.history.records.kept).filter(|_| !run.history.has_unknown_losses),
        "Acknowledged records that are in the final log, or that retention deleted.";
    RecordsLost, "records_lost", "records lost", Main, Count, Mean, Settled, Brokers, Harm, WRITTEN,
        |run| count(run.history.records.lost).filter(|_| !run.history.has_unknown_losses),
        "Acknowledged records that are not in the final log.";
    RecordsFailed, "records_failed", "records failed", Main, Count, Mean, Settled, Waits, Harm, REQUESTED,
        |run| failures(run.history.records.failed, run),
        "Records for which the producer reported an error.";
    RecordsFailedButWritten, "records_failed_but_written", "failed, but written", Detail, Count, Mean, Settled, Brokers, Unobserved, REQUESTED,
        |run| count(run.history.records.failed_but_written),
        "Failed records that are in the final log anyway.";
    RecordsPending, "records_pending", "without outcome", Main, Count, Mean, Settled, Brokers, Unobserved, REQUESTED,
        |run| count(run.history.records.pending),
        "Records that never got an outcome.";
    RecordsDelayed, "records_delayed", "late records", Detail, Count, Mean, Settled, Waits, Harm, APPLICATION_WAITED,
        late_records,
        "Late records: they waited for longer than `linger.ms` plus `outage.threshold`, whatever their outcome.";
    ProduceWaitMsMax, "produce_wait_ms_max", "longest wait", Main, Milliseconds, Max, Settled, Waits, Harm, APPLICATION_WAITED,
        longest_wait,
        "Longest wait of a record: from `send` until it was both acknowledged and committed. Consecutive failed or lost records wait together.";
    ProduceStalledMs, "produce_stalled_ms", "time with an outage", Detail, Milliseconds, Mean, Settled, Waits, Harm, WAITED,
        |run| outages(run, |timelines| timelines.cluster.total()),
        "Elapsed time in which any partition had an outage.";
    RecordsDuplicated, "records_duplicated", "written twice", Main, Count, Mean, Settled, Brokers, Harm, APPENDED,
        |run| count(run.history.records.duplicated),
        "Records that a leader appended twice, because a producer sent them again.";
    RecordsAppended, "records_appended", "records appended", Main, Count, Mean, Settled, Brokers, Unobserved, REQUESTED,
        |run| count(run.records_appended),
        "Records appended by leaders, including duplicates.";
    BytesAppended, "bytes_appended", "bytes appended", Detail, Count, Mean, Settled, Brokers, Unobserved, REQUESTED,
        |run| count(run.bytes_appended),
        "Bytes appended by leaders.";
    RecordsAcked, "records_acked", "records acknowledged", Detail, Count, Mean, Settled, Brokers, Benefit, REQUESTED,
        |run| count(run.records_acked),
        "Records in successful produce requests.";

    // Throughput and fetches
    RecordsAckedPerS, "records_acked_per_s", "acknowledged per s", Detail, PerSecond, Mean, EndOfLoad, Brokers, Unobserved, REQUESTED,
        |run| per_second(run.records_acked, run),
        "Throughput: records in successful produce requests, per second of the load.";
    BytesAppendedPerS, "bytes_appended_per_s", "bytes appended per s", Detail, PerSecond, Mean, EndOfLoad, Brokers, Unobserved, REQUESTED,
        |run| per_second(run.bytes_appended, run),
        "Bytes appended by leaders, per second of the load (`BytesInPerSec`).";
    ReplicatedBytesPerSMax, "replicated_bytes_per_s_max", "peak bytes copied per s", Detail, Count, Max, EndOfLoad, Brokers, Unobserved, REPLICATED,
        |run| count(run.replicated_bytes_per_s_max),
        "Most bytes that one broker copied from leaders in one second.";
    ThrottledMaxMs, "throttled_max_ms", "time throttled", Detail, Milliseconds, Max, EndOfLoad, Limits, Unobserved, THROTTLED,
        |run| nanos(run.throttled.iter().map(|usage| usage.limited_ns).max().unwrap_or(0)),
        "Longest total time for which one broker's replication throttle, as a leader or as a follower, held back replicas.";
    Fetches, "fetches", "fetches handled", Detail, Count, Mean, EndOfLoad, Brokers, Unobserved, RAN,
        |run| count(run.fetches),
        "Fetches handled by leaders.";

    // Produce latency
    ProduceLatencyMeanMs, "produce_latency_mean_ms", "mean latency", Detail, Milliseconds, Mean, Settled, Waits, Unobserved, ACKNOWLEDGED,
        |run| latency(run, |quantiles| quantiles.mean_ns),
        "Mean produce latency: the time from `send` to the acknowledgement. Long waits of failed or pending records count, too.";
    ProduceLatencyP50Ms, "produce_latency_p50_ms", "median latency", Detail, Milliseconds, Mean, Settled, Waits, Unobserved, ACKNOWLEDGED,
        |run| latency(run, |quantiles| quantiles.p50_ns),
        "Median produce latency, within 0.1 %.";
    ProduceLatencyP99Ms, "produce_latency_p99_ms", "p99 latency", Main, Milliseconds, Mean, Settled, Waits, Unobserved, ACKNOWLEDGED,
        |run| latency(run, |quantiles| quantiles.p99_ns),
        "99th percentile of produce latency, within 0.1 %.";
    ProduceLatencyP999Ms, "produce_latency_p999_ms", "p99.9 latency", Detail, Milliseconds, Mean, Settled, Waits, Unobserved, ACKNOWLEDGED,
        |run| latency(run, |quantiles| quantiles.p999_ns),
        "99.9th percentile of produce latency, within 0.1 %.";
    ProduceLatencyMaxMs, "produce_latency_max_ms", "highest latency", Detail, Milliseconds, Max, Settled, Waits, Unobserved, ACKNOWLEDGED,
        |run| latency(run, |quantiles| quantiles.max_ns),
        "Longest produce latency.";

    // Consumers
    RecordsRead, "records_read", "records read", Detail, Count, Mean, Settled, Consumers, Benefit, RAN,
        |run| count(run.history.reads.read),
        "Records that consumers read.";
    RecordsReadAgain, "records_read_again", "read again", Detail, Count, Mean, Settled, Consumers, Unobserved, CONSUMED,
        |run| count(run.history.reads.again),
        "Records that a consumer had read before.";
    RecordsReadThenLost, "records_read_then_lost", "read, then lost", Main, Count, Mean, Settled, Consumers, Harm, CONSUMED,
        |run| count(run.history.reads.lost),
        "Records that a consumer had read and that are not in the final log.";
    RecordsMissed, "records_missed", "records skipped", Main, Count, Mean, Settled, Consumers, Unobserved, CONSUMED,
        |run| count(run.history.reads.missed),
        "Records that a consumer skipped after its offset became invalid, including `records_expired_unread`.";
    RecordsExpiredUnread, "records_expired_unread", "expired unread", Main, Count, Mean, Settled, Consumers, Unobserved, WANTED_RECORDS,
        |run| count(run.history.reads.expired),
        "Records that retention deleted before a consumer read them.";
    ConsumerOffsetsBack, "consumer_offsets_back", "consumer rewinds", Detail, Count, Mean, Settled, Consumers, Unobserved, CONSUMED,
        |run| count(run.consumers.rewinds),
        "Times a consumer had to continue at an earlier offset.";
    ConsumerLagMax, "consumer_lag_max", "peak consumer lag", Detail, Count, Max, EndOfLoad, Consumers, Unobserved, CONSUMED,
        |run| signed(run.consumers.lag_max),
        "Most committed records of a partition that a consumer had not processed. Unlike `records-lag-max`, it also grows without fetches.";
    ConsumerCaughtUpMs, "consumer_caught_up_ms", "consumer's time to catch up", Detail, Milliseconds, Mean, EndOfLoad, Consumers, Unobserved, CONSUMED,
        |run| run.consumers.caught_up_ns.map_or(unfinished(run.consumers.caught_up_min_ns), nanos),
        "Longest time from the start of a consumer until it had processed each partition up to its high watermark once.";
    ConsumerBehindMsMax, "consumer_behind_ms_max", "longest time behind", Main, Milliseconds, Max, Settled, ConsumerWaits, Unobserved, CONSUMED,
        consumer_behind,
        "Longest time for which a consumer was behind without a break.";
    ConsumerGapMsMax, "consumer_gap_ms_max", "longest consumer pause", Main, Milliseconds, Max, Settled, ConsumerWaits, Unobserved, CONSUMED,
        consumer_gap,
        "Longest time in which a consumer received no records of a partition although there were new ones. It can include `fetch.max.wait.ms`.";

    // Timestamps and retention
    TimestampBatchesRejected, "timestamp_batches_rejected", "batches rejected", Detail, Count, Mean, Settled, Timestamps, Unobserved, TIMESTAMPS_CHECKED,
        |run| count(run.timestamps.batches_rejected),
        "Batches rejected because of their timestamps.";
    TimestampRecordsAccepted, "timestamp_records_accepted", "timestamps accepted", Detail, Count, Mean, Settled, Timestamps, Unobserved, TIMESTAMPS_CHECKED,
        |run| count(run.timestamps.records_accepted),
        "Records appended to topics with timestamps.";
    TimestampRecordsOverwritten, "timestamp_records_overwritten", "timestamps overwritten", Detail, Count, Mean, Settled, Timestamps, Unobserved, TIMESTAMPS_CHECKED,
        |run| count(run.timestamps.records_overwritten),
        "Accepted records whose timestamp the leader replaced with its own time (LogAppendTime).";
    TimestampRecordsRejected, "timestamp_records_rejected", "timestamps rejected", Main, Count, Mean, Settled, Timestamps, Unobserved, TIMESTAMPS_CHECKED,
        |run| count(run.timestamps.records_rejected),
        "Records in rejected batches, including the valid ones.";
    TimestampRecordsDeletedEarly, "timestamp_records_deleted_early", "deleted early", Main, Count, Mean, Settled, Timestamps, Unobserved, RETENTION_CHECKED,
        |run| count(run.timestamps.deleted_early),
        "Records that retention deleted at an earlier check than with correct clocks and units.";
    TimestampRecordsKeptLate, "timestamp_records_kept_late", "kept late", Main, Count, Mean, Settled, Timestamps, Unobserved, RETENTION_DUE,
        |run| count(run.timestamps.kept_late),
        "Records that outlived the retention check that would have deleted them with correct clocks and units.";
    TimestampRecordsBack, "timestamp_records_back", "timestamps out of order", Detail, Count, Mean, Settled, Timestamps, Unobserved, TIMESTAMPS_STORED,
        |run| count(run.timestamps.records_back),
        "Records with an earlier timestamp than a record before them in the log.";
    TimestampBackMsMax, "timestamp_back_ms_max", "largest step back", Detail, Milliseconds, Max, Settled, Timestamps, Unobserved, TIMESTAMPS_STORED,
        |run| millis(run.timestamps.back_max_ms),
        "Largest step back between timestamps in the log.";
    TimestampAheadMsMax, "timestamp_ahead_ms_max", "stored most ahead", Main, Milliseconds, Max, Settled, Timestamps, Unobserved, TIMESTAMPS_STORED,
        |run| millis(run.timestamps.ahead_max_ms),
        "Largest amount by which a stored timestamp was later than the creation of its record.";
    TimestampBehindMsMax, "timestamp_behind_ms_max", "stored most behind", Main, Milliseconds, Max, Settled, Timestamps, Unobserved, TIMESTAMPS_STORED,
        |run| millis(run.timestamps.behind_max_ms),
        "Largest amount by which a stored timestamp was earlier than the creation of its record.";
    LogAppendTimeBackInEpoch, "log_append_time_back_in_epoch", "steps back under one leader", Detail, Count, Mean, Settled, Timestamps, Unobserved, APPEND_TIME_STORED,
        |run| count(run.timestamps.append_time_back_in_epoch),
        "Batches with an earlier LogAppendTime than the batch before, both from the same leader epoch.";
    LogAppendTimeBackAcrossEpochs, "log_append_time_back_across_epochs", "steps back at elections", Detail, Count, Mean, Settled, Timestamps, Unobserved, APPEND_TIME_STORED,
        |run| count(run.timestamps.append_time_back_across_epochs),
        "Batches with an earlier LogAppendTime than the batch before, with an election between the two.";

    // Catching up, and saturated resources
    CatchUpBytesLast, "catch_up_bytes_last", "left to copy, sum of all replicas", Main, Bytes, Mean, EndOfLoad, Brokers, Unobserved, HAD_RECORDS,
        |run| count(run.catch_up.bytes),
        "Backlog at the end: the bytes that replicas of running brokers outside their ISRs still had to copy.";
    CatchUpBytesMax, "catch_up_bytes_max", "most left to copy", Detail, Bytes, Max, EndOfLoad, Brokers, Unobserved, HAD_RECORDS,
        |run| count(run.catch_up.bytes_max),
        "Largest backlog of replicas outside their ISRs. It is read 128 times in a run, and when replicas begin to catch up.";
    NetworkFullMsMax, "network_full_ms_max", "network full", Main, Milliseconds, Max, EndOfLoad, Limits, Unobserved, NETWORK_LIMITED,
        |run| longest_bottleneck(run, Network),
        "Longest total time for which one network card or link between racks was full. Less than 2 s counts as 0, also in the next two metrics.";
    DiskFullMsMax, "disk_full_ms_max", "disk saturated", Main, Milliseconds, Max, EndOfLoad, Limits, Unobserved, DISK_LIMITED,
        |run| longest_bottleneck(run, Disk),
        "Longest total time for which one disk was saturated.";
    SocketBufferFullMsMax, "socket_buffer_full_ms_max", "socket buffer full", Main, Milliseconds, Max, EndOfLoad, Brokers, Unobserved, HAD_RECORDS,
        |run| longest_bottleneck(run, SocketBuffer),
        "Longest total time for which one socket buffer limited its connection.";
    UtilisationPercentMax, "utilisation_percent_max", "peak utilisation in %", Detail, Count, Max, EndOfLoad, Limits, Unobserved, LIMITED,
        peak_percent,
        "Peak utilisation of any resource, in percent.";

    // The lag that a formula reports for mirrors and share groups
    ReportedLagLast, "reported_lag_last", "last reported lag", Detail, Count, Mean, EndOfLoad, Formulas, Unobserved, LAG,
        |run| last_lag(run.lag.reported()),
        "Last reported lag, in records: the sum of all partitions; no value if one with a backlog reports none.";
    ReportedLagMin, "reported_lag_min", "lowest reported lag", Detail, Count, Mean, EndOfLoad, Formulas, Unobserved, LAG,
        |run| signed(run.lag.reported().min?),
        "Lowest total lag that one mirror or share group reported.";
    ReportedLagMax, "reported_lag_max", "highest reported lag", Detail, Count, Max, EndOfLoad, Formulas, Unobserved, LAG,
        |run| highest_lag(run.lag.reported()),
        "Highest total lag that one mirror or share group reported. It is a lower bound if a larger backlog had no report.";
    ReportedLagBelowMax, "reported_lag_below_max", "lag too low by", Detail, Count, Max, EndOfLoad, Formulas, Unobserved, LAG_REPORTED,
        |run| signed(run.lag.reported().below_max),
        "Largest amount by which the reported lag was too low, in records. It judges only the reports that were made.";
    ReportedLagAboveMax, "reported_lag_above_max", "lag too high by", Detail, Count, Max, EndOfLoad, Formulas, Unobserved, LAG_REPORTED,
        |run| signed(run.lag.reported().above_max),
        "Largest amount by which the reported lag was too high, in records.";
    ReportedLagUnknown, "reported_lag_unknown", "samples without a lag", Detail, Count, Mean, EndOfLoad, Formulas, Unobserved, LAG,
        |run| count(run.lag.reported().unknown),
        "Samples of a partition in which no lag was reported.";
    ReportedLagUnknownMs, "reported_lag_unknown_ms", "time without a lag", Detail, Milliseconds, Max, EndOfLoad, Formulas, Unobserved, LAG,
        |run| nanos(run.lag.reported().unknown_time.as_nanos()),
        "Longest total time in which one reader reported no lag for a partition with a backlog.";
    ReportedLagExcessRises, "reported_lag_excess_rises", "excess rises of the lag", Detail, Count, Mean, EndOfLoad, Formulas, Unobserved, LAG,
        |run| count(run.lag.reported().tested_rises()?.count),
        "Times that a partition's reported lag rose by more than the new records; no value without two reports.";
    ReportedLagExcessRiseMax, "reported_lag_excess_rise_max", "largest excess rise", Detail, Count, Max, EndOfLoad, Formulas, Unobserved, LAG,
        |run| signed(run.lag.reported().tested_rises()?.max),
        "Largest rise of a partition's reported lag beyond the new records, in records.";

    // The records of mirrors
    MirrorRecordsDuplicated, "mirror_records_duplicated", "mirrored twice", Main, Count, Mean, Settled, Mirrors, Unobserved, MIRROR_LOADED,
        |run| count(run.history.mirrors.duplicated),
        "Records that mirrors appended to their targets again. A retry counts only if the log still has the first copy.";
    MirrorRecordsSkipped, "mirror_records_skipped", "not mirrored", Main, Count, Mean, Settled, Mirrors, Unobserved, MIRROR_LOADED,
        |run| count(run.history.mirrors.skipped),
        "Records of a source that a mirror passed and never copied.";

    // The acknowledgements and writes of share groups
    ShareRecordsAcknowledged, "share_records_acknowledged", "accepted or rejected", Detail, Count, Mean, Settled, ShareGroups, Unobserved, GROUP_LOADED,
        |run| count(run.lag.groups.acknowledged),
        "Records that members of share groups have accepted or rejected.";
    ShareWrites, "share_writes", "state writes", Detail, Count, Mean, Settled, ShareGroups, Unobserved, GROUP_LOADED,
        |run| count(run.lag.groups.writes),
        "Writes to the share coordinator that share-partition leaders sent.";
    ShareWritesFailed, "share_writes_failed", "state writes failed", Detail, Count, Mean, Settled, ShareGroups, Unobserved, GROUP_LOADED,
        |run| count(run.lag.groups.writes_failed),
        "Writes to the share coordinator that failed, or whose response was lost, because of a fault.";

    // The true backlogs of mirrors and share groups
    MirrorBacklogLast, "mirror_backlog_last", "final mirror backlog", Main, Count, Mean, EndOfLoad, Mirrors, Unobserved, MIRROR_LOADED,
        |run| signed(run.lag.mirrors().map(|mirror| mirror.backlog.records).sum()), BACKLOG_LAST;
    MirrorBacklogMax, "mirror_backlog_max", "peak mirror backlog", Main, Count, Max, EndOfLoad, Mirrors, Unobserved, MIRROR_LOADED,
        |run| peak(run.lag.mirrors().map(|mirror| &mirror.backlog)), BACKLOG_MAX;
    MirrorBacklogGrowthPerS, "mirror_backlog_growth_per_s", "mirror backlog growth per s", Detail, PerSecond, Mean, EndOfLoad, Mirrors, Unobserved, MIRROR_LOADED,
        |run| total_rate(run.lag.mirrors().map(|mirror| mirror.backlog.growth_per_s())), BACKLOG_GROWTH_PER_S;
    MirrorBacklogGoneMs, "mirror_backlog_gone_ms", "mirror caught up at", Detail, Milliseconds, Mean, EndOfLoad, Mirrors, Unobserved, MIRROR_LOADED,
        |run| caught_up_at(run.lag.mirrors()).or(unfinished_since(run, SimTime::ZERO)), BACKLOG_GONE_MS;
    MirrorThroughputPerS, "mirror_throughput_per_s", "mirrored per s", Main, PerSecond, Mean, EndOfLoad, Mirrors, Unobserved, MIRROR_LOADED,
        |run| total_rate(run.lag.mirrors().map(|mirror| mirror.backlog.throughput_per_s())), THROUGHPUT_PER_S;
    MirrorPartitionsBehind, "mirror_partitions_behind", "mirror partitions behind", Detail, Count, Mean, EndOfLoad, Mirrors, Unobserved, MIRROR_LOADED,
        |run| count(partitions(run.lag.mirrors()).filter(|backlog| backlog.progress().is_behind()).count() as u64),
        "Partitions of mirrors that are behind at the end.";

    ShareBacklogLast, "share_backlog_last", "final group backlog", Main, Count, Mean, EndOfLoad, ShareGroups, Unobserved, GROUP_LOADED,
        |run| signed(run.lag.share_groups().map(|group| group.backlog.records).sum()), BACKLOG_LAST;
    ShareBacklogMax, "share_backlog_max", "peak group backlog", Main, Count, Max, EndOfLoad, ShareGroups, Unobserved, GROUP_LOADED,
        |run| peak(run.lag.share_groups().map(|group| &group.backlog)), BACKLOG_MAX;
    ShareBacklogGrowthPerS, "share_backlog_growth_per_s", "group backlog growth per s", Detail, PerSecond, Mean, EndOfLoad, ShareGroups, Unobserved, GROUP_LOADED,
        |run| total_rate(run.lag.share_groups().map(|group| group.backlog.growth_per_s())), BACKLOG_GROWTH_PER_S;
    ShareBacklogGoneMs, "share_backlog_gone_ms", "group caught up at", Detail, Milliseconds, Mean, EndOfLoad, ShareGroups, Unobserved, GROUP_LOADED,
        |run| caught_up_at(run.lag.share_groups()).or(unfinished_since(run, SimTime::ZERO)), BACKLOG_GONE_MS;
    ShareThroughputPerS, "share_throughput_per_s", "processed per s", Main, PerSecond, Mean, EndOfLoad, ShareGroups, Unobserved, GROUP_LOADED,
        |run| total_rate(run.lag.share_groups().map(|group| group.backlog.throughput_per_s())), THROUGHPUT_PER_S;

    MirrorTasksFailed, "mirror_tasks_failed", "mirror tasks failed", Main, Count, Mean, EndOfLoad, Mirrors, Unobserved, MIRROR_LOADED,
        |run| count(run.lag.mirrors().map(|mirror| tasks(mirror, has_failed)).sum()),
        "Tasks of mirrors that have failed at the end.";
    MirrorTasksBehind, "mirror_tasks_behind", "mirror tasks behind", Detail, Count, Mean, EndOfLoad, Mirrors, Unobserved, MIRROR_LOADED,
        |run| count(run.lag.mirrors().map(|mirror| tasks(mirror, BacklogState::is_behind)).sum()),
        "Tasks of mirrors that are behind at the end, or have failed.";
    ShareGroupsBehind, "share_groups_behind", "share groups behind", Detail, Count, Mean, EndOfLoad, ShareGroups, Unobserved, GROUP_LOADED,
        |run| count(run.lag.share_groups().filter(|group| group.backlog.progress().is_behind()).count() as u64),
        "Share groups that are behind at the end.";
    ShareRecordsUnprocessed, "share_records_unprocessed", "never completed", Main, Count, Mean, Settled, ShareGroups, Unobserved, GROUP_LOADED,
        |run| signed(run.lag.share_groups().map(ReaderSummary::unprocessed).sum()),
        "Records that share groups skipped because of retention, a reset or the delivery limit. No member accepted or rejected them in time.";
    LagRecordsUnread, "lag_records_unread", "without a mirror", Main, Count, Mean, EndOfLoad, Readers, Unobserved, LAG,
        |run| signed(run.lag.unread.values().sum()),
        "Records of mirrored topics that no mirror reads, because of `source.partition`.";

    // The simulator
    Events, "events", "simulated events", Detail, Count, Mean, Settled, Brokers, Unobserved, RAN,
        |run| count(run.events),
        "Events that the simulator handled.";
}

// Mirrors and share groups have the same descriptions.
const BACKLOG_LAST: &str = "True total backlog at the end, in records.";
const BACKLOG_MAX: &str = "Largest backlog of one mirror or share group, in records.";
const BACKLOG_GROWTH_PER_S: &str = "Change of the total backlog in records per second, over the second half of the time since the reader last kept up. A rise counts only if this is the longest time that the reader has been behind.";
const BACKLOG_GONE_MS: &str = "When the reader last caught up; 0 if it was never behind.";
const THROUGHPUT_PER_S: &str = "Records processed per second. Each mirror or share group counts from the first to the last time that it had any.";
