//! Waits that had not ended when the run did. See "Open waits" in docs/reference/verdicts.md.

use super::{Metric, MetricValue};
use crate::cluster::summary::RunSummary;
use crate::engine::{SimDuration, SimTime};
use crate::protocol::Acks;

const PENDING_CHANGE: &str = "a leader or an ISR was about to change";

impl Metric {
    /// Describes the open wait that can still take the metric above `limit`, as a clause.
    pub fn open_wait(&self, summary: &RunSummary, limit: MetricValue) -> Option<String> {
        let (records, partitions) = (summary.history.records, summary.history.health.counts);
        let exceeds_limit = |nanos| MetricValue::Nanos(nanos).as_f64() > limit.as_f64();
        let outage_ns = summary.unavailable_max_ns.max(summary.commit_stall_max_ns);
        let (is_open, state) = match self.name {
            // A short `delivery.timeout.ms` would otherwise hide an outage of any length.
            "produce_wait_ms_max" | "produce_stalled_ms"
                if records.failed > 0 && (summary.ends_unavailable || exceeds_limit(outage_ns)) =>
            {
                return Some("records failed, and did not wait for the end of an outage".into());
            }
            // These metrics count outages by their reasons, and a slow follower is none of them.
            "unavailable_ms" | "unavailable_ms_max"
                if exceeds_limit(summary.commit_stall_max_ns) =>
            {
                let stall = SimDuration::from_millis(summary.commit_stall_max_ns / 1_000_000);
                return Some(format!("a leader committed no record for {stall}"));
            }
            "records_failed" | "requests_failed" => {
                let worst = (self.value)(summary)?.as_f64() + records.stuck as f64;
                (worst > limit.as_f64(), "records were still waiting")
            }
            "records_lost"
            | "records_read_then_lost"
            | "records_truncated"
            | "records_truncated_below_hw" => {
                let mut used = summary.history.latency_by_acks.iter();
                let has_weak_acks = used.any(|(acks, _)| *acks != Acks::All);
                (
                    summary.ends_before_change || (summary.ends_stalled && has_weak_acks),
                    "an outage that can lose records was not over",
                )
            }
            // The ISR of a dead broker has not shrunk yet.
            "leader_changes" => (summary.ends_before_election, PENDING_CHANGE),
            "isr_shrinks"
            | "isr_shrinks_by_leader"
            | "isr_left_at_end"
            | "isr_change_last_ms"
            | "brokers_fenced" => (summary.ends_before_change, PENDING_CHANGE),
            "under_replicated_ms"
            | "under_replicated_clock_ms"
            | "under_min_isr_ms"
            | "under_min_isr_clock_ms"
            | "at_min_isr_ms"
            | "isr_stayed_out"
            | "recovery_ms"
            | "recovery_estimate_ms"
                if summary.ends_before_change =>
            {
                (true, PENDING_CHANGE)
            }
            "produce_wait_ms_max" | "produce_stalled_ms" | "records_delayed" => {
                (records.stuck > 0, "records were still waiting")
            }
            "unavailable_ms" | "unavailable_ms_max" | "recovery_ms" | "recovery_estimate_ms" => (
                summary.ends_unavailable,
                "a partition was still not writable",
            ),
            "under_replicated_ms" | "under_replicated_clock_ms" | "at_min_isr_ms" => (
                partitions.under_replicated > 0,
                "a partition was still under-replicated",
            ),
            "under_min_isr_ms" | "under_min_isr_clock_ms" => {
                (partitions.under_min_isr > 0, "an ISR was still too small")
            }
            "hw_stalled_ms" | "hw_stalled_ms_max" => {
                (summary.ends_stalled, "a high watermark was still stalled")
            }
            "consumer_gap_ms_max" => (
                summary.consumers.ends_in_gap,
                "a consumer was still waiting",
            ),
            "isr_stayed_out" => {
                let out = summary.replicas_stayed_out + summary.replicas_left_at_end;
                (out as f64 > limit.as_f64(), "a replica had just left")
            }
            name if name.starts_with("produce_latency_") => {
                let mut worst = RunSummary::default();
                worst.history.latency = summary.history.latency_at_worst?;
                let (count, all) = (records.stuck + records.failed, records.offered);
                return ((self.value)(&worst)?.as_f64() > limit.as_f64())
                    .then(|| format!("{count} of {all} records failed or were still waiting"));
            }
            _ => return None,
        };
        is_open.then(|| format!("{state} when the run ended"))
    }

    /// For a metric without a value: how long the run has waited for its event. The true value is higher.
    pub fn time_so_far(&self, summary: &RunSummary) -> Option<MetricValue> {
        let since = match self.name {
            "isr_shrink_first_ms" | "mirror_backlog_gone_ms" | "share_backlog_gone_ms" => {
                SimTime::ZERO
            }
            "recovery_ms" | "recovery_estimate_ms" => summary.history.health.first_out_of_sync?,
            "recovery_after_faults_ms" => summary.history.quiet_since?,
            "operation_ms" => {
                let unfinished = summary.operations.iter().filter(|it| it.finished.is_none());
                unfinished.map(|it| it.started).min()?
            }
            _ => return None,
        };
        Some(MetricValue::Nanos(summary.duration_ns - since.as_nanos()))
    }
}
