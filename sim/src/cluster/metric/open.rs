//! Waits that had not ended when the run did. See "Open waits" in docs/reference/verdicts.md.

use super::{Metric, MetricValue, count};
use crate::cluster::summary::RunSummary;
use crate::engine::SimTime;
use crate::history::Recovery;
use crate::protocol::Acks;

const PENDING_CHANGE: &str = "a leader or an ISR was about to change";

/// A wait that can still raise a metric.
#[derive(Clone, Debug, PartialEq)]
pub struct OpenWait {
    /// The highest value that the metric can reach; `None` for no limit.
    pub worst: Option<MetricValue>,
    /// What had not ended, as a clause.
    pub reason: String,
}

impl Metric {
    /// Returns the open wait that can take the metric above its value, if there is one.
    pub fn open_wait(&self, summary: &RunSummary) -> Option<OpenWait> {
        if let Some(state) = self.unlimited_wait(summary) {
            return Some(OpenWait {
                worst: None,
                reason: format!("{state} when the run ended"),
            });
        }
        let (records, value) = (summary.history.records, (self.value)(summary)?.as_f64());
        let plus = |more| count(value as u64 + more);
        let (worst, reason) = match self.name {
            "records_failed" | "requests_failed" => (
                plus(records.stuck),
                "records were still waiting when the run ended".into(),
            ),
            "isr_stayed_out" => (
                plus(summary.replicas_left_at_end),
                "a replica had just left when the run ended".into(),
            ),
            name if name.starts_with("produce_latency_") => {
                let mut worst = RunSummary::default();
                worst.history.latency = summary.history.latency_at_worst?;
                let (count, all) = (records.stuck + records.failed, records.offered);
                (
                    (self.value)(&worst),
                    format!("{count} of {all} records failed or were still waiting"),
                )
            }
            _ => return None,
        };
        worst
            .is_none_or(|it| it.as_f64() > value)
            .then_some(OpenWait { worst, reason })
    }

    /// Describes the state at the end of the run that can raise the metric by any amount.
    fn unlimited_wait(&self, summary: &RunSummary) -> Option<&'static str> {
        let (records, partitions) = (summary.history.records, summary.history.health.counts);
        let (is_open, state) = match self.name {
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
            "records_duplicated"
            | "mirror_records_duplicated"
            | "records_failed_but_written"
            | "request_retries"
            | "request_timeouts" => (
                summary.ends_before_change || records.stuck > 0,
                "a request could still fail and be sent again",
            ),
            "leader_changes"
            | "records_diverged"
            | "records_read_again"
            | "records_missed"
            | "consumer_offsets_back"
            | "mirror_records_skipped" => (summary.ends_before_election, PENDING_CHANGE),
            // The ISR of a dead broker has not shrunk yet.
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
            // The next leader has another clock.
            name if name.starts_with("timestamp_") => {
                (summary.ends_before_election, PENDING_CHANGE)
            }
            "consumer_gap_ms_max" => (
                summary.consumers.ends_in_gap,
                "a consumer was still waiting",
            ),
            _ => return None,
        };
        is_open.then_some(state)
    }

    /// For a metric without a value: how long the run has waited for its event. The true value is higher.
    pub fn time_so_far(&self, summary: &RunSummary) -> Option<MetricValue> {
        let end = SimTime::from_nanos(summary.duration_ns);
        let since = match self.name {
            "isr_shrink_first_ms" | "mirror_backlog_gone_ms" | "share_backlog_gone_ms" => {
                SimTime::ZERO
            }
            "recovery_ms" | "recovery_estimate_ms" => {
                summary.history.health.first_out_of_sync.unwrap_or(end)
            }
            "recovery_after_faults_ms" if summary.history.recovery == Recovery::FaultActive => end,
            "recovery_after_faults_ms" => summary.history.quiet_since?,
            // The summary does not have the start of the consumer.
            "consumer_caught_up_ms" => end,
            "operation_ms" => {
                let unfinished = summary.operations.iter().filter(|it| it.finished.is_none());
                unfinished.map(|it| it.started).min()?
            }
            _ => return None,
        };
        Some(MetricValue::Nanos(summary.duration_ns - since.as_nanos()))
    }
}
