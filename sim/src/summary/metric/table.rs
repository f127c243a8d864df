//! One entry for each metric. An entry starts with its [`MetricId`], and has every other field of [`Metric`].
//!
//! A field's value omits the name of its type: `unit: Count` means [`MetricUnit::Count`].
//! `read` computes the metric from the summary of a `run`, with the functions in `read.rs`.

use super::read::*;
use super::{Component, Metric, MetricUnit, OnRealBrokers, OverSeeds, Premise, Prominence};
use crate::engine::SimTime;
use crate::history::Timelines;
use crate::summary::LimitKind::{Disk, Network, SocketBuffer};
use crate::summary::{BacklogState, ReadAt, ReaderSummary};
use isrlab_protocol::ProduceError;

/// Defines [`MetricId`] and [`METRICS`] from the same rows, so that both have the same order.
macro_rules! metrics {
    ($($id:ident {
        name: $name:literal, label: $label:literal, prominence: $prominence:ident,
        unit: $unit:ident, over_seeds: $over_seeds:ident, read_at: $read_at:ident,
        needs: $needs:ident, on_real_brokers: $on_real_brokers:ident, premise: $premise:ident,
        read: $read:expr,
        doc: $doc:expr,
    })*) => {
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

metrics! {
    // ISR changes
    IsrShrinks {
        name: "isr_shrinks", label: "ISR removals", prominence: Main,
        unit: Count, over_seeds: Mean, read_at: EndOfLoad,
        needs: Controller, on_real_brokers: Harm, premise: ISR_CHECKED,
        read: |run| count(run.isr_shrinks),
        doc: "Replicas removed from an ISR, by leaders or by the controller.",
    }
    IsrShrinksByLeader {
        name: "isr_shrinks_by_leader", label: "shrink events by leaders (1+ replicas each)", prominence: Main,
        unit: Count, over_seeds: Mean, read_at: EndOfLoad,
        needs: Controller, on_real_brokers: Unobserved, premise: ISR_CHECKED,
        read: |run| count(run.isr_shrinks_by_leader),
        doc: "ISR changes by which a leader removed one or more replicas. `IsrShrinksPerSec` counts only these.",
    }
    IsrExpands {
        name: "isr_expands", label: "ISR joins", prominence: Main,
        unit: Count, over_seeds: Mean, read_at: EndOfLoad,
        needs: Controller, on_real_brokers: Harm, premise: FOLLOWED,
        read: |run| count(run.isr_expands),
        doc: "Replicas that a leader added to its ISR (`IsrExpandsPerSec`). An elected leader does not count.",
    }
    IsrChangesRefused {
        name: "isr_changes_refused", label: "ISR changes refused", prominence: Detail,
        unit: Count, over_seeds: Mean, read_at: EndOfLoad,
        needs: Controller, on_real_brokers: Unobserved, premise: ISR_CHECKED,
        read: |run| count(run.isr_changes_refused),
        doc: "ISR changes that leaders proposed and that the controller or ZooKeeper rejected (`FailedIsrUpdatesPerSec`). A request that no controller answered does not count.",
    }
    IsrFlaps {
        name: "isr_flaps", label: "ISR flaps", prominence: Main,
        unit: Count, over_seeds: Mean, read_at: EndOfLoad,
        needs: Controller, on_real_brokers: Harm, premise: ISR_CHECKED,
        read: |run| count(run.flaps),
        doc: "Removed replicas that rejoined the ISR, also by being elected.",
    }
    IsrStayedOut {
        name: "isr_stayed_out", label: "stayed out", prominence: Main,
        unit: Count, over_seeds: Mean, read_at: EndOfLoad,
        needs: Controller, on_real_brokers: Harm, premise: TIME_TO_REJOIN,
        read: |run| count(run.replicas_stayed_out),
        doc: "Removed replicas that had not rejoined the ISR at the end. Those that a reassignment removed, or that left in the last second, do not count.",
    }
    IsrLeftAtEnd {
        name: "isr_left_at_end", label: "left at the end", prominence: Main,
        unit: Count, over_seeds: Mean, read_at: EndOfLoad,
        needs: Controller, on_real_brokers: Unobserved, premise: ISR_CHECKED,
        read: |run| count(run.replicas_left_at_end),
        doc: "Replicas that left an ISR in the last second of the load.",
    }
    IsrShrinkFirstMs {
        name: "isr_shrink_first_ms", label: "first removal", prominence: Main,
        unit: Moment, over_seeds: Mean, read_at: EndOfLoad,
        needs: Controller, on_real_brokers: Unobserved, premise: ISR_CHECKED,
        read: |run| run.first_shrink.map_or(unfinished_since(run, SimTime::ZERO), |at| nanos(at.as_nanos())),
        doc: "When the first replica was removed from an ISR.",
    }
    IsrChangeLastMs {
        name: "isr_change_last_ms", label: "last ISR change", prominence: Detail,
        unit: Milliseconds, over_seeds: Mean, read_at: EndOfLoad,
        needs: Controller, on_real_brokers: Unobserved, premise: ISR_CHECKED,
        read: |run| nanos(run.last_isr_change?.as_nanos()),
        doc: "When a replica last left or joined an ISR.",
    }

    // Health and recovery
    UnderReplicatedMs {
        name: "under_replicated_ms", label: "reduced ISR, sum of partitions", prominence: Detail,
        unit: Milliseconds, over_seeds: Mean, read_at: EndOfLoad,
        needs: Controller, on_real_brokers: Unobserved, premise: ISR_CHECKED,
        read: |run| summed(run.history.health.under_replicated),
        doc: "Time with fewer in-sync replicas than replicas, summed over partitions (`UnderReplicatedPartitions`). From Kafka 2.5 on, replicas that are being added do not count.",
    }
    UnderReplicatedClockMs {
        name: "under_replicated_clock_ms", label: "time with a reduced ISR", prominence: Main,
        unit: Milliseconds, over_seeds: Mean, read_at: EndOfLoad,
        needs: Controller, on_real_brokers: Harm, premise: ISR_CHECKED,
        read: |run| elapsed(run.history.health.under_replicated),
        doc: "Elapsed time in which any partition was under-replicated.",
    }
    UnderMinIsrClockMs {
        name: "under_min_isr_clock_ms", label: "time below min ISR", prominence: Main,
        unit: Milliseconds, over_seeds: Mean, read_at: EndOfLoad,
        needs: Controller, on_real_brokers: Unobserved, premise: ISR_CHECKED,
        read: |run| elapsed(run.history.health.under_min_isr),
        doc: "Elapsed time in which any partition had fewer in-sync replicas than `min.insync.replicas`.",
    }
    RecoveryMs {
        name: "recovery_ms", label: "time to resync", prominence: Main,
        unit: Milliseconds, over_seeds: Mean, read_at: EndOfLoad,
        needs: Brokers, on_real_brokers: Harm, premise: RAN,
        read: time_to_sync,
        doc: "Time until all replicas were in sync. It counts from when the first was missing or being added; 0 if none was.",
    }
    OutOfSyncPeriods {
        name: "out_of_sync_periods", label: "periods out of sync", prominence: Main,
        unit: Count, over_seeds: Mean, read_at: EndOfLoad,
        needs: Brokers, on_real_brokers: Harm, premise: RAN,
        read: |run| count(run.history.health.out_of_sync_periods),
        doc: "Separate periods in which any replica was out of sync. `recovery_ms` spans all of them, and the time between them.",
    }
    OutOfSyncMsMax {
        name: "out_of_sync_ms_max", label: "longest time out of sync", prominence: Main,
        unit: Milliseconds, over_seeds: Max, read_at: EndOfLoad,
        needs: Brokers, on_real_brokers: Harm, premise: RAN,
        read: longest_out_of_sync,
        doc: "Longest of the periods in `out_of_sync_periods`.",
    }
    RecoveryAfterFaultsMs {
        name: "recovery_after_faults_ms", label: "recovery after faults", prominence: Detail,
        unit: Milliseconds, over_seeds: Mean, read_at: EndOfLoad,
        needs: Brokers, on_real_brokers: Harm, premise: RAN,
        read: recovery_after_faults,
        doc: "Longest time from the end of a fault until every partition had a leader, a full ISR and no outage, and kept that until the next fault. Time in which a fault is active or a broker starts does not count.",
    }
    OperationMs {
        name: "operation_ms", label: "longest operation", prominence: Detail,
        unit: Milliseconds, over_seeds: Mean, read_at: Settled,
        needs: Brokers, on_real_brokers: Unobserved, premise: RAN,
        read: longest_operation,
        doc: "Time that the longest rolling restart, broker replacement or reassignment took. A cancelled one never finishes.",
    }
    UnderMinIsrMs {
        name: "under_min_isr_ms", label: "below min ISR, sum of partitions", prominence: Detail,
        unit: Milliseconds, over_seeds: Mean, read_at: EndOfLoad,
        needs: Controller, on_real_brokers: Unobserved, premise: ISR_CHECKED,
        read: |run| summed(run.history.health.under_min_isr),
        doc: "Time with fewer in-sync replicas than `min.insync.replicas`, summed over partitions (`UnderMinIsrPartitionCount`).",
    }
    AtMinIsrMs {
        name: "at_min_isr_ms", label: "at min ISR, sum of partitions", prominence: Detail,
        unit: Milliseconds, over_seeds: Mean, read_at: EndOfLoad,
        needs: Brokers, on_real_brokers: Unobserved, premise: ISR_CHECKED,
        read: |run| summed(run.history.health.at_min_isr),
        doc: "Time with exactly `min.insync.replicas` in-sync replicas, summed over partitions (`AtMinIsrPartitionCount`).",
    }

    // Outages, leaders and brokers
    UnavailableMs {
        name: "unavailable_ms", label: "sum of outages", prominence: Detail,
        unit: Milliseconds, over_seeds: Mean, read_at: Settled,
        needs: Brokers, on_real_brokers: Harm, premise: WAITED,
        read: |run| outages(run, Timelines::total),
        doc: "Total time of outages, summed over partitions. A partition has an outage while its records wait too long, by default for more than 1 s.",
    }
    UnavailableMsMax {
        name: "unavailable_ms_max", label: "longest outage", prominence: Main,
        unit: Milliseconds, over_seeds: Max, read_at: Settled,
        needs: Brokers, on_real_brokers: Harm, premise: WAITED,
        read: |run| outages(run, Timelines::longest),
        doc: "Longest outage of one partition.",
    }
    LeaderlessMsMax {
        name: "leaderless_ms_max", label: "without a leader", prominence: Main,
        unit: Milliseconds, over_seeds: Max, read_at: EndOfLoad,
        needs: Controller, on_real_brokers: Unobserved, premise: RAN,
        read: leaderless,
        doc: "Longest time in which one partition had no running leader: none was elected, or it was stopped, paused or not leading yet.",
    }
    LeaderlessAtEnd {
        name: "leaderless_at_end", label: "leaderless at the end", prominence: Main,
        unit: Count, over_seeds: Mean, read_at: Settled,
        needs: Controller, on_real_brokers: Unobserved, premise: RAN,
        read: |run| count(run.history.leaderless_partitions),
        doc: "Partitions without a running leader when the run ends.",
    }
    LeaderChanges {
        name: "leader_changes", label: "leader changes", prominence: Main,
        unit: Count, over_seeds: Mean, read_at: EndOfLoad,
        needs: Controller, on_real_brokers: Harm, premise: RAN,
        read: |run| count(run.leader_changes),
        doc: "Times the controller gave a partition another leader, or none.",
    }
    BrokersFenced {
        name: "brokers_fenced", label: "brokers fenced", prominence: Detail,
        unit: Count, over_seeds: Mean, read_at: EndOfLoad,
        needs: Controller, on_real_brokers: Unobserved, premise: RAN,
        read: |run| count(run.brokers_fenced),
        doc: "Times the controller fenced a broker, also for a shutdown.",
    }
    BrokerTimeouts {
        name: "broker_timeouts", label: "brokers that gave up", prominence: Main,
        unit: Count, over_seeds: Mean, read_at: Settled,
        needs: Brokers, on_real_brokers: Unobserved, premise: RAN,
        read: |run| count(run.broker_timeouts),
        doc: "Times a broker exited by itself: it gave up its registration or controlled shutdown, or met a fatal error in Raft.",
    }
    BrokersNotBack {
        name: "brokers_not_back", label: "brokers not back", prominence: Main,
        unit: Count, over_seeds: Mean, read_at: Settled,
        needs: Brokers, on_real_brokers: Unobserved, premise: RAN,
        read: brokers_not_back,
        doc: "Brokers that were started again, but serve no requests when the run ends. While a first attempt is recent or still to come, the count is only a lower bound.",
    }

    // Logs and high watermarks
    RecordsTruncated {
        name: "records_truncated", label: "records truncated", prominence: Detail,
        unit: Count, over_seeds: Mean, read_at: Settled,
        needs: Brokers, on_real_brokers: Unobserved, premise: HAD_RECORDS,
        read: |run| count(run.records_truncated),
        doc: "Records that a replica truncated to follow a new leader, or lost with its disk.",
    }
    RecordsTruncatedBelowHw {
        name: "records_truncated_below_hw", label: "truncated below high watermark", prominence: Detail,
        unit: Count, over_seeds: Mean, read_at: Settled,
        needs: Brokers, on_real_brokers: Unobserved, premise: HAD_RECORDS,
        read: |run| count(run.records_truncated_below_hw),
        doc: "Truncated records that were below the replica's own high watermark.",
    }
    RecordsDiverged {
        name: "records_diverged", label: "records diverged", prominence: Detail,
        unit: Count, over_seeds: Mean, read_at: Settled,
        needs: Brokers, on_real_brokers: Unobserved, premise: HAD_RECORDS,
        read: |run| count(run.history.records.diverged),
        doc: "Records that a replica did not truncate although its new leader had other records at their offsets.",
    }
    HwStalls {
        name: "hw_stalls", label: "commit stalls", prominence: Detail,
        unit: Count, over_seeds: Mean, read_at: Settled,
        needs: Brokers, on_real_brokers: Unobserved, premise: APPENDED,
        read: |run| count(run.hw_stalls),
        doc: "Times that a leader's high watermark stood still below the log end for more than a second.",
    }
    HwStalledMsMax {
        name: "hw_stalled_ms_max", label: "longest commit stall", prominence: Detail,
        unit: Milliseconds, over_seeds: Max, read_at: Settled,
        needs: Brokers, on_real_brokers: Unobserved, premise: APPENDED,
        read: |run| open_if(above_threshold(if run.hw_stalls > 0 { run.hw_pause_max_ns } else { 0 }, run.hw_pause_max_ns), run.has_open_hw_stall),
        doc: "Longest of the periods in `hw_stalls`.",
    }
    LagMessagesMax {
        name: "lag_messages_max", label: "most records behind", prominence: Main,
        unit: Count, over_seeds: Max, read_at: EndOfLoad,
        needs: Brokers, on_real_brokers: Unobserved, premise: REPLICATED,
        read: follower_lag,
        doc: "Most records of a leader's log that a follower lacked. Unlike Kafka's `MaxLag`, it also grows while the follower is down.",
    }

    // Produce requests and their errors
    Requests {
        name: "requests", label: "produce requests", prominence: Detail,
        unit: Count, over_seeds: Mean, read_at: Settled,
        needs: Brokers, on_real_brokers: Unobserved, premise: RAN,
        read: |run| count(run.requests),
        doc: "Produce requests created by producers.",
    }
    RequestsAcked {
        name: "requests_acked", label: "requests acknowledged", prominence: Detail,
        unit: Count, over_seeds: Mean, read_at: Settled,
        needs: Brokers, on_real_brokers: Unobserved, premise: REQUESTED,
        read: |run| count(run.requests_acked),
        doc: "Successful produce requests (with acks=0: requests sent).",
    }
    RequestsFailed {
        name: "requests_failed", label: "requests failed", prominence: Detail,
        unit: Count, over_seeds: Mean, read_at: Settled,
        needs: Brokers, on_real_brokers: Unobserved, premise: REQUESTED,
        read: |run| failures(run.requests_failed, run),
        doc: "Failed produce requests.",
    }
    RequestRetries {
        name: "request_retries", label: "retries", prominence: Detail,
        unit: Count, over_seeds: Mean, read_at: Settled,
        needs: Brokers, on_real_brokers: Unobserved, premise: REQUESTED,
        read: |run| count(run.request_retries),
        doc: "Times a produce request was sent again.",
    }
    RequestTimeouts {
        name: "request_timeouts", label: "requests timed out", prominence: Detail,
        unit: Count, over_seeds: Mean, read_at: Settled,
        needs: Brokers, on_real_brokers: Unobserved, premise: REQUESTED,
        read: |run| count(run.produce_errors.of(ProduceError::RequestTimedOut)),
        doc: "Produce requests that timed out, at the producer or at the leader.",
    }
    NotEnoughReplicas {
        name: "not_enough_replicas", label: "not-enough-replicas errors", prominence: Detail,
        unit: Count, over_seeds: Mean, read_at: Settled,
        needs: Brokers, on_real_brokers: Unobserved, premise: REQUESTED,
        read: |run| count(run.produce_errors.of(ProduceError::NotEnoughReplicas) + run.produce_errors.of(ProduceError::NotEnoughReplicasAfterAppend)),
        doc: "Responses with `NOT_ENOUGH_REPLICAS`, before or after the append.",
    }
    NotLeaderErrors {
        name: "not_leader_errors", label: "not-leader errors", prominence: Detail,
        unit: Count, over_seeds: Mean, read_at: Settled,
        needs: Brokers, on_real_brokers: Unobserved, premise: REQUESTED,
        read: |run| count(run.produce_errors.of(ProduceError::NotLeaderOrFollower)),
        doc: "Attempts to send a batch that failed because the broker did not lead the partition.",
    }
    TooLargeErrors {
        name: "too_large_errors", label: "too large", prominence: Main,
        unit: Count, over_seeds: Mean, read_at: Settled,
        needs: Brokers, on_real_brokers: Unobserved, premise: REQUESTED,
        read: |run| count(run.too_large.values().sum::<u64>()),
        doc: "Attempts in which a record, a batch or a request exceeded a size limit.",
    }
    OutOfOrderErrors {
        name: "out_of_order_errors", label: "out-of-order errors", prominence: Detail,
        unit: Count, over_seeds: Mean, read_at: Settled,
        needs: Brokers, on_real_brokers: Unobserved, premise: REQUESTED,
        read: |run| count(run.produce_errors.of(ProduceError::OutOfOrderSequenceNumber)),
        doc: "Attempts to send a batch that failed with `OUT_OF_ORDER_SEQUENCE_NUMBER`.",
    }

    // The outcomes and waits of records
    RecordsOffered {
        name: "records_offered", label: "records offered", prominence: Detail,
        unit: Count, over_seeds: Mean, read_at: Settled,
        needs: Brokers, on_real_brokers: Harm, premise: RAN,
        read: |run| count(run.history.records.offered),
        doc: "Records that applications and mirrors passed to producers.",
    }
    RecordsStored {
        name: "records_stored", label: "records at the start", prominence: Detail,
        unit: Count, over_seeds: Mean, read_at: Settled,
        needs: Brokers, on_real_brokers: Unobserved, premise: RAN,
        read: |run| count(run.history.records.stored),
        doc: "Records that topics had at time 0 (`size`).",
    }
    RecordsKept {
        name: "records_kept", label: "records kept", prominence: Detail,
        unit: Count, over_seeds: Mean, read_at: Settled,
        needs: Brokers, on_real_brokers: Benefit, premise: REQUESTED,
        read: |run| count(run.history.records.kept).filter(|_| !run.history.has_unknown_losses),
        doc: "Acknowledged records that are in the final log, or that retention deleted.",
    }
    RecordsLost {
        name: "records_lost", label: "records lost", prominence: Main,
        unit: Count, over_seeds: Mean, read_at: Settled,
        needs: Brokers, on_real_brokers: Harm, premise: WRITTEN,
        read: |run| count(run.history.records.lost).filter(|_| !run.history.has_unknown_losses),
        doc: "Acknowledged records that are not in the final log.",
    }
    RecordsFailed {
        name: "records_failed", label: "records failed", prominence: Main,
        unit: Count, over_seeds: Mean, read_at: Settled,
        needs: Brokers, on_real_brokers: Harm, premise: REQUESTED,
        read: |run| failures(run.history.records.failed, run),
        doc: "Records for which the producer reported an error.",
    }
    RecordsFailedButWritten {
        name: "records_failed_but_written", label: "failed, but written", prominence: Detail,
        unit: Count, over_seeds: Mean, read_at: Settled,
        needs: Brokers, on_real_brokers: Unobserved, premise: REQUESTED,
        read: |run| count(run.history.records.failed_but_written),
        doc: "Failed records that are in the final log anyway.",
    }
    RecordsPending {
        name: "records_pending", label: "without outcome", prominence: Main,
        unit: Count, over_seeds: Mean, read_at: Settled,
        needs: Brokers, on_real_brokers: Unobserved, premise: REQUESTED,
        read: |run| count(run.history.records.pending),
        doc: "Records that never got an outcome.",
    }
    RecordsDelayed {
        name: "records_delayed", label: "late records", prominence: Detail,
        unit: Count, over_seeds: Mean, read_at: Settled,
        needs: Brokers, on_real_brokers: Harm, premise: APPLICATION_WAITED,
        read: late_records,
        doc: "Late records: they waited for longer than `linger.ms` plus `outage.threshold`, whatever their outcome.",
    }
    ProduceWaitMsMax {
        name: "produce_wait_ms_max", label: "longest wait", prominence: Main,
        unit: Milliseconds, over_seeds: Max, read_at: Settled,
        needs: Brokers, on_real_brokers: Harm, premise: APPLICATION_WAITED,
        read: longest_wait,
        doc: "Longest wait of a record: from `send` until it was both acknowledged and committed. Consecutive failed or lost records wait together. While thousands wait, it can be 1 % too long.",
    }
    ProduceStalledMs {
        name: "produce_stalled_ms", label: "time with an outage", prominence: Detail,
        unit: Milliseconds, over_seeds: Mean, read_at: Settled,
        needs: Brokers, on_real_brokers: Harm, premise: WAITED,
        read: |run| outages(run, |timelines| timelines.cluster.total()),
        doc: "Elapsed time in which any partition had an outage.",
    }
    RecordsDuplicated {
        name: "records_duplicated", label: "written twice", prominence: Main,
        unit: Count, over_seeds: Mean, read_at: Settled,
        needs: Brokers, on_real_brokers: Harm, premise: APPENDED,
        read: |run| count(run.history.records.duplicated),
        doc: "Records that a leader appended twice, because a producer sent them again.",
    }
    RecordsReordered {
        name: "records_reordered", label: "out of order", prominence: Main,
        unit: Count, over_seeds: Mean, read_at: Settled,
        needs: Brokers, on_real_brokers: Unobserved, premise: APPENDED,
        read: |run| count(run.history.records.reordered),
        doc: "Records that a leader appended after a later record of the same producer, as after a retry. Duplicates do not count.",
    }
    RecordsAppended {
        name: "records_appended", label: "records appended", prominence: Main,
        unit: Count, over_seeds: Mean, read_at: Settled,
        needs: Brokers, on_real_brokers: Unobserved, premise: REQUESTED,
        read: |run| count(run.records_appended),
        doc: "Records appended by leaders, including duplicates.",
    }
    BytesAppended {
        name: "bytes_appended", label: "bytes appended", prominence: Detail,
        unit: Count, over_seeds: Mean, read_at: Settled,
        needs: Brokers, on_real_brokers: Unobserved, premise: REQUESTED,
        read: |run| count(run.bytes_appended),
        doc: "Bytes appended by leaders.",
    }
    RecordsAcked {
        name: "records_acked", label: "records acknowledged", prominence: Detail,
        unit: Count, over_seeds: Mean, read_at: Settled,
        needs: Brokers, on_real_brokers: Benefit, premise: REQUESTED,
        read: |run| count(run.records_acked),
        doc: "Records in successful produce requests.",
    }

    // Throughput and fetches
    RecordsAckedPerS {
        name: "records_acked_per_s", label: "acknowledged per s", prominence: Detail,
        unit: PerSecond, over_seeds: Mean, read_at: EndOfLoad,
        needs: Brokers, on_real_brokers: Unobserved, premise: REQUESTED,
        read: |run| per_second(run.records_acked, run),
        doc: "Throughput: records in successful produce requests, per second of the load.",
    }
    BytesAppendedPerS {
        name: "bytes_appended_per_s", label: "bytes appended per s", prominence: Detail,
        unit: PerSecond, over_seeds: Mean, read_at: EndOfLoad,
        needs: Brokers, on_real_brokers: Unobserved, premise: REQUESTED,
        read: |run| per_second(run.bytes_appended, run),
        doc: "Bytes appended by leaders, per second of the load (`BytesInPerSec`).",
    }
    ReplicatedBytesPerSMax {
        name: "replicated_bytes_per_s_max", label: "peak bytes copied per s", prominence: Detail,
        unit: Count, over_seeds: Max, read_at: EndOfLoad,
        needs: Brokers, on_real_brokers: Unobserved, premise: REPLICATED,
        read: |run| count(run.replicated_bytes_per_s_max),
        doc: "Most bytes that one broker copied from leaders in one second.",
    }
    ThrottledMaxMs {
        name: "throttled_max_ms", label: "time throttled", prominence: Detail,
        unit: Milliseconds, over_seeds: Max, read_at: EndOfLoad,
        needs: Limits, on_real_brokers: Unobserved, premise: THROTTLED,
        read: throttled,
        doc: "Longest total time for which one broker's replication throttle, as a leader or as a follower, held back replicas.",
    }
    Fetches {
        name: "fetches", label: "fetches handled", prominence: Detail,
        unit: Count, over_seeds: Mean, read_at: EndOfLoad,
        needs: Brokers, on_real_brokers: Unobserved, premise: RAN,
        read: |run| count(run.fetches),
        doc: "Fetches handled by leaders.",
    }

    // Produce latency
    ProduceLatencyMeanMs {
        name: "produce_latency_mean_ms", label: "mean latency", prominence: Detail,
        unit: Milliseconds, over_seeds: Mean, read_at: Settled,
        needs: Brokers, on_real_brokers: Harm, premise: ACKNOWLEDGED,
        read: |run| latency(run, |quantiles| quantiles.mean_ns),
        doc: "Mean produce latency: the time from `send` to the acknowledgement. Long waits of failed or pending records count, too.",
    }
    ProduceLatencyP50Ms {
        name: "produce_latency_p50_ms", label: "median latency", prominence: Detail,
        unit: Milliseconds, over_seeds: Mean, read_at: Settled,
        needs: Brokers, on_real_brokers: Harm, premise: ACKNOWLEDGED,
        read: |run| latency(run, |quantiles| quantiles.p50_ns),
        doc: "Median produce latency, within 0.1 %.",
    }
    ProduceLatencyP99Ms {
        name: "produce_latency_p99_ms", label: "p99 latency", prominence: Main,
        unit: Milliseconds, over_seeds: Mean, read_at: Settled,
        needs: Brokers, on_real_brokers: Harm, premise: ACKNOWLEDGED,
        read: |run| latency(run, |quantiles| quantiles.p99_ns),
        doc: "99th percentile of produce latency, within 0.1 %.",
    }
    ProduceLatencyP999Ms {
        name: "produce_latency_p999_ms", label: "p99.9 latency", prominence: Detail,
        unit: Milliseconds, over_seeds: Mean, read_at: Settled,
        needs: Brokers, on_real_brokers: Harm, premise: ACKNOWLEDGED,
        read: |run| latency(run, |quantiles| quantiles.p999_ns),
        doc: "99.9th percentile of produce latency, within 0.1 %.",
    }
    ProduceLatencyMaxMs {
        name: "produce_latency_max_ms", label: "highest latency", prominence: Detail,
        unit: Milliseconds, over_seeds: Max, read_at: Settled,
        needs: Brokers, on_real_brokers: Harm, premise: ACKNOWLEDGED,
        read: |run| latency(run, |quantiles| quantiles.max_ns),
        doc: "Longest produce latency.",
    }

    // Consumers
    RecordsRead {
        name: "records_read", label: "records read", prominence: Detail,
        unit: Count, over_seeds: Mean, read_at: Settled,
        needs: Consumers, on_real_brokers: Benefit, premise: RAN,
        read: |run| count(run.history.reads.read),
        doc: "Records that consumers read.",
    }
    RecordsReadAgain {
        name: "records_read_again", label: "read again", prominence: Detail,
        unit: Count, over_seeds: Mean, read_at: Settled,
        needs: Consumers, on_real_brokers: Unobserved, premise: CONSUMED,
        read: |run| count(run.history.reads.again),
        doc: "Records that a consumer had read before.",
    }
    RecordsReadThenLost {
        name: "records_read_then_lost", label: "read, then lost", prominence: Main,
        unit: Count, over_seeds: Mean, read_at: Settled,
        needs: Consumers, on_real_brokers: Harm, premise: CONSUMED,
        read: |run| count(run.history.reads.lost),
        doc: "Records that a consumer had read and that are not in the final log.",
    }
    RecordsMissed {
        name: "records_missed", label: "records skipped", prominence: Main,
        unit: Count, over_seeds: Mean, read_at: Settled,
        needs: Consumers, on_real_brokers: Unobserved, premise: CONSUMED,
        read: |run| count(run.history.reads.missed),
        doc: "Records that a consumer skipped after its offset became invalid, including `records_expired_unread`. Each counts once.",
    }
    RecordsExpiredUnread {
        name: "records_expired_unread", label: "expired unread", prominence: Main,
        unit: Count, over_seeds: Mean, read_at: Settled,
        needs: Consumers, on_real_brokers: Unobserved, premise: WANTED_RECORDS,
        read: |run| count(run.history.reads.expired),
        doc: "Records that retention deleted before a consumer read or skipped them. Each counts once.",
    }
    ConsumerOffsetsBack {
        name: "consumer_offsets_back", label: "consumer rewinds", prominence: Detail,
        unit: Count, over_seeds: Mean, read_at: Settled,
        needs: Consumers, on_real_brokers: Unobserved, premise: CONSUMED,
        read: |run| count(run.consumers.rewinds),
        doc: "Times a consumer or a mirror had to continue at an earlier offset.",
    }
    ConsumerLagMax {
        name: "consumer_lag_max", label: "peak consumer lag", prominence: Detail,
        unit: Count, over_seeds: Max, read_at: EndOfLoad,
        needs: Consumers, on_real_brokers: Unobserved, premise: CONSUMED,
        read: consumer_lag,
        doc: "Most committed records of a partition that a consumer had not processed. Unlike `records-lag-max`, it also grows without fetches.",
    }
    ConsumerCaughtUpMs {
        name: "consumer_caught_up_ms", label: "consumer's time to catch up", prominence: Detail,
        unit: Milliseconds, over_seeds: Mean, read_at: EndOfLoad,
        needs: Consumers, on_real_brokers: Unobserved, premise: CONSUMED,
        read: |run| run.consumers.caught_up_ns.map_or(unfinished(run.consumers.caught_up_min_ns), nanos),
        doc: "Longest time from the start of a consumer until it had processed each partition up to its high watermark once. The high watermark in the leader's response counts for `fetch.max.wait.ms`.",
    }
    ConsumerBehindMsMax {
        name: "consumer_behind_ms_max", label: "longest time behind", prominence: Main,
        unit: Milliseconds, over_seeds: Max, read_at: Settled,
        needs: Consumers, on_real_brokers: Unobserved, premise: CONSUMED,
        read: consumer_behind,
        doc: "Longest time for which a consumer was behind without a break: it had not processed a record 2 s and two polls after its commit.",
    }
    ConsumerGapMsMax {
        name: "consumer_gap_ms_max", label: "longest consumer pause", prominence: Main,
        unit: Milliseconds, over_seeds: Max, read_at: Settled,
        needs: Consumers, on_real_brokers: Harm, premise: CONSUMED,
        read: consumer_gap,
        doc: "Longest time in which a consumer received no records of a partition although there were new ones, in the leader's log or on their way to it. It can include `fetch.max.wait.ms`.",
    }

    // Timestamps and retention
    TimestampBatchesRejected {
        name: "timestamp_batches_rejected", label: "batches rejected", prominence: Detail,
        unit: Count, over_seeds: Mean, read_at: Settled,
        needs: Timestamps, on_real_brokers: Unobserved, premise: TIMESTAMPS_CHECKED,
        read: |run| count(run.timestamps.batches_rejected),
        doc: "Batches rejected because of their timestamps.",
    }
    TimestampRecordsAccepted {
        name: "timestamp_records_accepted", label: "timestamps accepted", prominence: Detail,
        unit: Count, over_seeds: Mean, read_at: Settled,
        needs: Timestamps, on_real_brokers: Unobserved, premise: TIMESTAMPS_CHECKED,
        read: |run| count(run.timestamps.records_accepted),
        doc: "Records appended to topics with timestamps.",
    }
    TimestampRecordsOverwritten {
        name: "timestamp_records_overwritten", label: "timestamps overwritten", prominence: Detail,
        unit: Count, over_seeds: Mean, read_at: Settled,
        needs: Timestamps, on_real_brokers: Unobserved, premise: TIMESTAMPS_CHECKED,
        read: |run| count(run.timestamps.records_overwritten),
        doc: "Accepted records whose timestamp the leader replaced with its own time (LogAppendTime).",
    }
    TimestampRecordsRejected {
        name: "timestamp_records_rejected", label: "timestamps rejected", prominence: Main,
        unit: Count, over_seeds: Mean, read_at: Settled,
        needs: Timestamps, on_real_brokers: Unobserved, premise: TIMESTAMPS_CHECKED,
        read: |run| count(run.timestamps.records_rejected),
        doc: "Records in rejected batches, including the valid ones.",
    }
    TimestampRecordsDeletedEarly {
        name: "timestamp_records_deleted_early", label: "deleted early", prominence: Main,
        unit: Count, over_seeds: Mean, read_at: Settled,
        needs: Timestamps, on_real_brokers: Unobserved, premise: RETENTION_CHECKED,
        read: |run| count(run.timestamps.deleted_early),
        doc: "Records that retention deleted at an earlier check than with correct clocks and units.",
    }
    TimestampRecordsKeptLate {
        name: "timestamp_records_kept_late", label: "kept late", prominence: Main,
        unit: Count, over_seeds: Mean, read_at: Settled,
        needs: Timestamps, on_real_brokers: Unobserved, premise: RETENTION_DUE,
        read: |run| count(run.timestamps.kept_late),
        doc: "Records that outlived the retention check that would have deleted them with correct clocks and units.",
    }
    TimestampRecordsBack {
        name: "timestamp_records_back", label: "timestamps out of order", prominence: Detail,
        unit: Count, over_seeds: Mean, read_at: Settled,
        needs: Timestamps, on_real_brokers: Unobserved, premise: TIMESTAMPS_STORED,
        read: |run| count(run.timestamps.records_back),
        doc: "Records with an earlier timestamp than a record before them in the log.",
    }
    TimestampBackMsMax {
        name: "timestamp_back_ms_max", label: "largest step back", prominence: Detail,
        unit: Milliseconds, over_seeds: Max, read_at: Settled,
        needs: Timestamps, on_real_brokers: Unobserved, premise: TIMESTAMPS_STORED,
        read: |run| millis(run.timestamps.back_max_ms),
        doc: "Largest step back between timestamps in the log.",
    }
    TimestampAheadMsMax {
        name: "timestamp_ahead_ms_max", label: "stored most ahead", prominence: Main,
        unit: Milliseconds, over_seeds: Max, read_at: Settled,
        needs: Timestamps, on_real_brokers: Unobserved, premise: TIMESTAMPS_STORED,
        read: |run| millis(run.timestamps.ahead_max_ms),
        doc: "Largest amount by which a stored timestamp was later than the creation of its record.",
    }
    TimestampBehindMsMax {
        name: "timestamp_behind_ms_max", label: "stored most behind", prominence: Main,
        unit: Milliseconds, over_seeds: Max, read_at: Settled,
        needs: Timestamps, on_real_brokers: Unobserved, premise: TIMESTAMPS_STORED,
        read: |run| millis(run.timestamps.behind_max_ms),
        doc: "Largest amount by which a stored timestamp was earlier than the creation of its record.",
    }
    LogAppendTimeBackInEpoch {
        name: "log_append_time_back_in_epoch", label: "steps back under one leader", prominence: Detail,
        unit: Count, over_seeds: Mean, read_at: Settled,
        needs: Timestamps, on_real_brokers: Unobserved, premise: APPEND_TIME_STORED,
        read: |run| count(run.timestamps.append_time_back_in_epoch),
        doc: "Batches with an earlier LogAppendTime than the batch before, both from the same leader epoch.",
    }
    LogAppendTimeBackAcrossEpochs {
        name: "log_append_time_back_across_epochs", label: "steps back at elections", prominence: Detail,
        unit: Count, over_seeds: Mean, read_at: Settled,
        needs: Timestamps, on_real_brokers: Unobserved, premise: APPEND_TIME_STORED,
        read: |run| count(run.timestamps.append_time_back_across_epochs),
        doc: "Batches with an earlier LogAppendTime than the batch before, with an election between the two.",
    }

    // Catching up, and saturated resources
    CatchUpBytesLast {
        name: "catch_up_bytes_last", label: "left to copy, sum of all replicas", prominence: Main,
        unit: Bytes, over_seeds: Mean, read_at: EndOfLoad,
        needs: Brokers, on_real_brokers: Unobserved, premise: HAD_RECORDS,
        read: |run| count(run.catch_up.bytes),
        doc: "Backlog at the end: the bytes that replicas of running brokers outside their ISRs still had to copy. That includes the moves that an operator has yet to request.",
    }
    CatchUpBytesMax {
        name: "catch_up_bytes_max", label: "most left to copy", prominence: Detail,
        unit: Bytes, over_seeds: Max, read_at: EndOfLoad,
        needs: Brokers, on_real_brokers: Unobserved, premise: HAD_RECORDS,
        read: |run| count(run.catch_up.bytes_max),
        doc: "Largest backlog of replicas outside their ISRs. It is read 128 times in a run, and when replicas begin to catch up.",
    }
    NetworkFullMsMax {
        name: "network_full_ms_max", label: "network full", prominence: Main,
        unit: Milliseconds, over_seeds: Max, read_at: EndOfLoad,
        needs: Limits, on_real_brokers: Unobserved, premise: NETWORK_LIMITED,
        read: |run| longest_bottleneck(run, Network),
        doc: "Longest total time for which one network card or link between racks was full. Less than 2 s counts as 0, also in the next two metrics.",
    }
    DiskFullMsMax {
        name: "disk_full_ms_max", label: "disk saturated", prominence: Main,
        unit: Milliseconds, over_seeds: Max, read_at: EndOfLoad,
        needs: Limits, on_real_brokers: Unobserved, premise: DISK_LIMITED,
        read: |run| longest_bottleneck(run, Disk),
        doc: "Longest total time for which one disk was saturated.",
    }
    SocketBufferFullMsMax {
        name: "socket_buffer_full_ms_max", label: "socket buffer full", prominence: Main,
        unit: Milliseconds, over_seeds: Max, read_at: EndOfLoad,
        needs: Brokers, on_real_brokers: Unobserved, premise: HAD_RECORDS,
        read: |run| longest_bottleneck(run, SocketBuffer),
        doc: "Longest total time for which one socket buffer limited its connection.",
    }
    UtilisationPercentMax {
        name: "utilisation_percent_max", label: "peak utilisation in %", prominence: Detail,
        unit: Count, over_seeds: Max, read_at: EndOfLoad,
        needs: Limits, on_real_brokers: Unobserved, premise: LIMITED,
        read: peak_percent,
        doc: "Peak utilisation of any resource, in percent.",
    }

    // The lag that a formula reports for mirrors and share groups
    ReportedLagLast {
        name: "reported_lag_last", label: "last reported lag", prominence: Detail,
        unit: Count, over_seeds: Mean, read_at: EndOfLoad,
        needs: Formulas, on_real_brokers: Unobserved, premise: LAG,
        read: |run| last_lag(run.lag.reported()),
        doc: "Last reported lag, in records: the sum of all partitions; no value if one with a backlog reports none.",
    }
    ReportedLagMin {
        name: "reported_lag_min", label: "lowest reported lag", prominence: Detail,
        unit: Count, over_seeds: Mean, read_at: EndOfLoad,
        needs: Formulas, on_real_brokers: Unobserved, premise: LAG,
        read: |run| signed(run.lag.reported().min?),
        doc: "Lowest total lag that one mirror or share group reported.",
    }
    ReportedLagMax {
        name: "reported_lag_max", label: "highest reported lag", prominence: Detail,
        unit: Count, over_seeds: Max, read_at: EndOfLoad,
        needs: Formulas, on_real_brokers: Unobserved, premise: LAG,
        read: highest_lag,
        doc: "Highest total lag that one mirror or share group reported. It is a lower bound if a larger backlog had no report.",
    }
    ReportedLagBelowMax {
        name: "reported_lag_below_max", label: "lag too low by", prominence: Detail,
        unit: Count, over_seeds: Max, read_at: EndOfLoad,
        needs: Formulas, on_real_brokers: Unobserved, premise: LAG_REPORTED,
        read: |run| signed(run.lag.reported().below_max),
        doc: "Largest amount by which the reported lag was too low, in records. It judges only the reports that were made.",
    }
    ReportedLagAboveMax {
        name: "reported_lag_above_max", label: "lag too high by", prominence: Detail,
        unit: Count, over_seeds: Max, read_at: EndOfLoad,
        needs: Formulas, on_real_brokers: Unobserved, premise: LAG_REPORTED,
        read: |run| signed(run.lag.reported().above_max),
        doc: "Largest amount by which the reported lag was too high, in records.",
    }
    ReportedLagUnknown {
        name: "reported_lag_unknown", label: "samples without a lag", prominence: Detail,
        unit: Count, over_seeds: Mean, read_at: EndOfLoad,
        needs: Formulas, on_real_brokers: Unobserved, premise: LAG,
        read: |run| count(run.lag.reported().unknown),
        doc: "Samples of a partition in which no lag was reported.",
    }
    ReportedLagUnknownMs {
        name: "reported_lag_unknown_ms", label: "time without a lag", prominence: Detail,
        unit: Milliseconds, over_seeds: Max, read_at: EndOfLoad,
        needs: Formulas, on_real_brokers: Unobserved, premise: LAG,
        read: |run| time_without_lag(run.lag.reported()),
        doc: "Longest total time in which one reader reported no lag for a partition with a backlog.",
    }
    ReportedLagExcessRises {
        name: "reported_lag_excess_rises", label: "excess rises of the lag", prominence: Detail,
        unit: Count, over_seeds: Mean, read_at: EndOfLoad,
        needs: Formulas, on_real_brokers: Unobserved, premise: LAG,
        read: |run| count(run.lag.reported().tested_rises()?.count),
        doc: "Times that a partition's reported lag rose by more than the new records; no value without two reports.",
    }
    ReportedLagExcessRiseMax {
        name: "reported_lag_excess_rise_max", label: "largest excess rise", prominence: Detail,
        unit: Count, over_seeds: Max, read_at: EndOfLoad,
        needs: Formulas, on_real_brokers: Unobserved, premise: LAG,
        read: |run| signed(run.lag.reported().tested_rises()?.max),
        doc: "Largest rise of a partition's reported lag beyond the new records, in records.",
    }
    ReportedLagWrongMs {
        name: "reported_lag_wrong_ms", label: "time with a wrong lag", prominence: Detail,
        unit: Milliseconds, over_seeds: Mean, read_at: EndOfLoad,
        needs: Formulas, on_real_brokers: Unobserved, premise: LAG_REPORTED,
        read: |run| time_with_wrong_lag(run.lag.reported()),
        doc: "Time with a wrong lag: the reported lag differed from the backlog by more than `lag.tolerance` records. Of several readers, the longest total.",
    }

    // The records of mirrors
    MirrorRecordsDuplicated {
        name: "mirror_records_duplicated", label: "mirrored twice", prominence: Main,
        unit: Count, over_seeds: Mean, read_at: Settled,
        needs: Mirrors, on_real_brokers: Unobserved, premise: MIRROR_LOADED,
        read: |run| count(run.history.mirrors.duplicated),
        doc: "Records that mirrors appended to their targets again. A retry counts only if the log still has the first copy.",
    }
    MirrorRecordsSkipped {
        name: "mirror_records_skipped", label: "not mirrored", prominence: Main,
        unit: Count, over_seeds: Mean, read_at: Settled,
        needs: Mirrors, on_real_brokers: Unobserved, premise: MIRROR_LOADED,
        read: |run| count(run.history.mirrors.skipped),
        doc: "Records of a source that a mirror passed and never copied.",
    }

    // The acknowledgements and writes of share groups
    ShareRecordsAcknowledged {
        name: "share_records_acknowledged", label: "accepted or rejected", prominence: Detail,
        unit: Count, over_seeds: Mean, read_at: Settled,
        needs: ShareGroups, on_real_brokers: Unobserved, premise: GROUP_LOADED,
        read: |run| count(run.lag.groups.acknowledged),
        doc: "Records that members of share groups have accepted or rejected.",
    }
    ShareWrites {
        name: "share_writes", label: "state writes", prominence: Detail,
        unit: Count, over_seeds: Mean, read_at: Settled,
        needs: ShareGroups, on_real_brokers: Unobserved, premise: GROUP_LOADED,
        read: |run| count(run.lag.groups.writes),
        doc: "Writes to the share coordinator that share-partition leaders sent.",
    }
    ShareWritesFailed {
        name: "share_writes_failed", label: "state writes failed", prominence: Detail,
        unit: Count, over_seeds: Mean, read_at: Settled,
        needs: ShareGroups, on_real_brokers: Unobserved, premise: GROUP_LOADED,
        read: |run| count(run.lag.groups.writes_failed),
        doc: "Writes to the share coordinator that failed, or whose response was lost, because of a fault.",
    }

    // The true backlogs of mirrors and share groups
    MirrorBacklogLast {
        name: "mirror_backlog_last", label: "final mirror backlog", prominence: Main,
        unit: Count, over_seeds: Mean, read_at: EndOfLoad,
        needs: Mirrors, on_real_brokers: Unobserved, premise: MIRROR_LOADED,
        read: |run| signed(run.lag.mirrors().map(|mirror| mirror.backlog.records).sum()),
        doc: BACKLOG_LAST,
    }
    MirrorBacklogMax {
        name: "mirror_backlog_max", label: "peak mirror backlog", prominence: Main,
        unit: Count, over_seeds: Max, read_at: EndOfLoad,
        needs: Mirrors, on_real_brokers: Unobserved, premise: MIRROR_LOADED,
        read: |run| peak(run, |lag| lag.mirrors()),
        doc: BACKLOG_MAX,
    }
    MirrorBacklogGrowthPerS {
        name: "mirror_backlog_growth_per_s", label: "mirror backlog growth per s", prominence: Detail,
        unit: PerSecond, over_seeds: Mean, read_at: EndOfLoad,
        needs: Mirrors, on_real_brokers: Unobserved, premise: MIRROR_LOADED,
        read: |run| total_rate(run.lag.mirrors().map(|mirror| mirror.backlog.growth_per_s())),
        doc: BACKLOG_GROWTH_PER_S,
    }
    MirrorBacklogGoneMs {
        name: "mirror_backlog_gone_ms", label: "mirror caught up at", prominence: Detail,
        unit: Milliseconds, over_seeds: Mean, read_at: EndOfLoad,
        needs: Mirrors, on_real_brokers: Unobserved, premise: MIRROR_LOADED,
        read: |run| caught_up_at(run.lag.mirrors()).or(unfinished_since(run, SimTime::ZERO)),
        doc: BACKLOG_GONE_MS,
    }
    MirrorThroughputPerS {
        name: "mirror_throughput_per_s", label: "mirrored per s", prominence: Main,
        unit: PerSecond, over_seeds: Mean, read_at: EndOfLoad,
        needs: Mirrors, on_real_brokers: Unobserved, premise: MIRROR_LOADED,
        read: |run| total_rate(run.lag.mirrors().map(|mirror| mirror.backlog.throughput_per_s())),
        doc: THROUGHPUT_PER_S,
    }
    MirrorPartitionsBehind {
        name: "mirror_partitions_behind", label: "mirror partitions behind", prominence: Detail,
        unit: Count, over_seeds: Mean, read_at: EndOfLoad,
        needs: Mirrors, on_real_brokers: Unobserved, premise: MIRROR_LOADED,
        read: |run| count(partitions(run.lag.mirrors()).filter(|backlog| backlog.progress().is_behind()).count() as u64),
        doc: "Partitions of mirrors that are behind at the end.",
    }

    ShareBacklogLast {
        name: "share_backlog_last", label: "final group backlog", prominence: Main,
        unit: Count, over_seeds: Mean, read_at: EndOfLoad,
        needs: ShareGroups, on_real_brokers: Unobserved, premise: GROUP_LOADED,
        read: |run| signed(run.lag.share_groups().map(|group| group.backlog.records).sum()),
        doc: BACKLOG_LAST,
    }
    ShareBacklogMax {
        name: "share_backlog_max", label: "peak group backlog", prominence: Main,
        unit: Count, over_seeds: Max, read_at: EndOfLoad,
        needs: ShareGroups, on_real_brokers: Unobserved, premise: GROUP_LOADED,
        read: |run| peak(run, |lag| lag.share_groups()),
        doc: BACKLOG_MAX,
    }
    ShareBacklogGrowthPerS {
        name: "share_backlog_growth_per_s", label: "group backlog growth per s", prominence: Detail,
        unit: PerSecond, over_seeds: Mean, read_at: EndOfLoad,
        needs: ShareGroups, on_real_brokers: Unobserved, premise: GROUP_LOADED,
        read: |run| total_rate(run.lag.share_groups().map(|group| group.backlog.growth_per_s())),
        doc: BACKLOG_GROWTH_PER_S,
    }
    ShareBacklogGoneMs {
        name: "share_backlog_gone_ms", label: "group caught up at", prominence: Detail,
        unit: Milliseconds, over_seeds: Mean, read_at: EndOfLoad,
        needs: ShareGroups, on_real_brokers: Unobserved, premise: GROUP_LOADED,
        read: |run| caught_up_at(run.lag.share_groups()).or(unfinished_since(run, SimTime::ZERO)),
        doc: BACKLOG_GONE_MS,
    }
    ShareThroughputPerS {
        name: "share_throughput_per_s", label: "processed per s", prominence: Main,
        unit: PerSecond, over_seeds: Mean, read_at: EndOfLoad,
        needs: ShareGroups, on_real_brokers: Unobserved, premise: GROUP_LOADED,
        read: |run| total_rate(run.lag.share_groups().map(|group| group.backlog.throughput_per_s())),
        doc: THROUGHPUT_PER_S,
    }

    MirrorTasksFailed {
        name: "mirror_tasks_failed", label: "mirror tasks failed", prominence: Main,
        unit: Count, over_seeds: Mean, read_at: EndOfLoad,
        needs: Mirrors, on_real_brokers: Unobserved, premise: MIRROR_LOADED,
        read: |run| count(run.lag.mirrors().map(|mirror| tasks(mirror, has_failed)).sum()),
        doc: "Tasks of mirrors that have failed at the end.",
    }
    MirrorTasksBehind {
        name: "mirror_tasks_behind", label: "mirror tasks behind", prominence: Detail,
        unit: Count, over_seeds: Mean, read_at: EndOfLoad,
        needs: Mirrors, on_real_brokers: Unobserved, premise: MIRROR_LOADED,
        read: |run| count(run.lag.mirrors().map(|mirror| tasks(mirror, BacklogState::is_behind)).sum()),
        doc: "Tasks of mirrors that are behind at the end, or have failed.",
    }
    ShareGroupsBehind {
        name: "share_groups_behind", label: "share groups behind", prominence: Detail,
        unit: Count, over_seeds: Mean, read_at: EndOfLoad,
        needs: ShareGroups, on_real_brokers: Unobserved, premise: GROUP_LOADED,
        read: |run| count(run.lag.share_groups().filter(|group| group.backlog.progress().is_behind()).count() as u64),
        doc: "Share groups that are behind at the end.",
    }
    ShareRecordsUnprocessed {
        name: "share_records_unprocessed", label: "never completed", prominence: Main,
        unit: Count, over_seeds: Mean, read_at: Settled,
        needs: ShareGroups, on_real_brokers: Unobserved, premise: GROUP_LOADED,
        read: |run| signed(run.lag.share_groups().map(ReaderSummary::unprocessed).sum()),
        doc: "Records that share groups skipped because of retention, a reset or the delivery limit. No member accepted or rejected them in time.",
    }
    LagRecordsUnread {
        name: "lag_records_unread", label: "without a mirror", prominence: Main,
        unit: Count, over_seeds: Mean, read_at: EndOfLoad,
        needs: Readers, on_real_brokers: Unobserved, premise: LAG,
        read: |run| signed(run.lag.unread.values().sum()),
        doc: "Records of mirrored topics that no mirror reads, because of `source.partition`.",
    }

    // The simulator
    Events {
        name: "events", label: "simulated events", prominence: Detail,
        unit: Count, over_seeds: Mean, read_at: Settled,
        needs: Brokers, on_real_brokers: Unobserved, premise: RAN,
        read: |run| count(run.events),
        doc: "Events that the simulator handled.",
    }
}

// Mirrors and share groups have the same descriptions.
const BACKLOG_LAST: &str = "True total backlog at the end, in records.";
const BACKLOG_MAX: &str = "Largest backlog of one mirror or share group, in records.";
const BACKLOG_GROWTH_PER_S: &str = "Change of the total backlog in records per second, over the second half of the time since the reader last kept up. A rise counts only if this is the longest time that the reader has been behind.";
const BACKLOG_GONE_MS: &str = "When the reader last caught up; 0 if it was never behind.";
const THROUGHPUT_PER_S: &str = "Records processed per second. Each mirror or share group counts from the first to the last time that it had any.";
