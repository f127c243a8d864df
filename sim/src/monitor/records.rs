//! Reports how logs change, and what leaders do with the batches of producers.
//!
//! [`Monitor::on_event`] calls these handlers. In each, `replica` is the state after the event, and `partition_replica` names that
//! replica for the observer.

use super::{Monitor, ReplicaRole, Reporter};
use crate::event::{self, Batch, Change, RecordEvent, Removal, Span, Stream, Truncation};
use isrlab_protocol::controller::BrokerIndex;
use isrlab_protocol::node::{ProduceBatch, Replica};
use isrlab_protocol::properties::Property;
use isrlab_protocol::{Acks, History, LogOffsets, Offset, ProduceError};

/// What a leader has done with a batch.
#[derive(Clone, Copy)]
enum Reaction {
    /// The leader is about to check the sequence number of a retry. An append or a rejection can follow.
    Received,
    Appended,
    Rejected,
}

impl Monitor {
    /// Handles a leader's append of a batch.
    #[inline(always)]
    pub(super) fn on_appended(
        &mut self,
        partition_replica: event::PartitionReplica,
        replica: &Replica,
        records: Offset,
        bytes: u64,
        batch: &ProduceBatch,
        out: &mut Reporter<'_>,
    ) {
        self.stats.records_appended += records as u64;
        self.stats.bytes_appended += bytes;

        let record = &mut self.partitions[partition_replica.partition];
        record.begin_stall(replica.slot(), out.now);
        let stint = replica.stint();
        let end = replica.log().log_end_offset;
        record.progress.on_append(replica.slot(), out.now);
        self.retries.on_append(batch, stint, end - 1);
        self.judge_retry(batch, Reaction::Appended, out);

        let start = end - records;
        let appended = RecordEvent::Appended {
            replica: partition_replica,
            span: Span { stint, start, end },
            batch: records_of(batch),
        };
        self.publish(appended, out);
    }

    /// Handles a leader's high watermark that was at `from`. A new stall begins if uncommitted records remain.
    #[inline(always)]
    pub(super) fn on_high_watermark(
        &mut self,
        partition_replica: event::PartitionReplica,
        replica: &Replica,
        from: Offset,
        broker: BrokerIndex,
        out: &mut Reporter<'_>,
    ) {
        let log = replica.log();
        self.end_stall(partition_replica.partition, replica.slot(), out.now);
        let record = &mut self.partitions[partition_replica.partition];
        record.committed = record.committed.max(log.high_watermark);
        if log.high_watermark < log.log_end_offset {
            record.behind_since[replica.slot()] = out.now;
        }

        // An obstacle may have ended without an event. The checker must learn of it before the next commit.
        if record.obstacle.is_some() {
            self.changed_partitions.push(partition_replica.partition);
        }

        let role = if self.is_serving[broker] {
            ReplicaRole::ServingLeader
        } else {
            ReplicaRole::Other
        };
        out.high_watermark(partition_replica, from, log, role);
        self.report_commit_without_candidates(replica, from, out);
    }

    /// Handles a log that has lost its last records.
    pub(super) fn on_truncated(
        &mut self,
        partition_replica: event::PartitionReplica,
        replica: &Replica,
        before: LogOffsets,
        reason: Removal,
        out: &mut Reporter<'_>,
    ) {
        let from = before.log_end_offset;
        let log = replica.log();
        let to = log.log_end_offset;
        self.stats.records_truncated += (from - to) as u64;
        self.stats.records_truncated_below_hw += (before.high_watermark - to).max(0) as u64;

        let truncation = Truncation {
            partition: partition_replica.partition,
            broker: partition_replica.broker,
            from,
            to,
            reason,
        };
        self.publish(Change::Truncation(truncation), out);
        out.high_watermark(
            partition_replica,
            before.high_watermark,
            log,
            ReplicaRole::Other,
        );
    }

    /// Handles a deleted log, and reports that if it `is_change`.
    pub(super) fn on_deleted(
        &mut self,
        partition_replica: event::PartitionReplica,
        replica: &Replica,
        reason: Removal,
        is_change: bool,
        out: &mut Reporter<'_>,
    ) {
        // A replica that a reassignment has removed is not expected back in the ISR.
        if reason == Removal::Reassignment {
            self.partitions[partition_replica.partition]
                .removed
                .remove(replica.slot());
        }
        if is_change {
            self.publish(
                Change::LogDeleted {
                    partition: partition_replica.partition,
                    broker: partition_replica.broker,
                    reason,
                },
                out,
            );
        }
    }

    /// Notes whether the leader's log already has a batch that is sent again.
    pub(super) fn on_retried(
        &mut self,
        replica: &Replica,
        history: &History,
        batch: &ProduceBatch,
        out: &mut Reporter<'_>,
    ) {
        let start = replica.log_start_offset();
        let end = replica.log().log_end_offset;
        self.retries.on_retry(batch, |stint, offset| {
            offset >= start && history.contains(replica.stint(), end, stint, offset)
        });
        self.judge_retry(batch, Reaction::Received, out);
    }

    pub(super) fn on_rejected(&mut self, batch: &ProduceBatch, out: &mut Reporter<'_>) {
        self.judge_retry(batch, Reaction::Rejected, out);
        discard(batch, out);
    }

    /// Checks `acked-by-isr` for a leader that acknowledges a batch although it [`has_few_members`].
    ///
    /// From 3.7 on, the minimum is at most the number of replicas (`Partition.effectiveMinIsr`).
    pub(super) fn on_acknowledged_by_few(&mut self, leader: &Replica, out: &mut Reporter<'_>) {
        let state = leader.state();
        let is_capped = leader.settings(out.config).min_isr_capped_by_replicas;
        let holds = is_capped && awaited_members(leader) >= state.replicas().len();
        self.record(leader.partition(), Property::AckedByIsr, holds, out);
    }

    /// Judges a leader's reaction to a batch, if that is a retry which it must recognise.
    #[inline]
    fn judge_retry(&mut self, batch: &ProduceBatch, reaction: Reaction, out: &mut Reporter<'_>) {
        if self.retries.is_duplicate(batch) {
            let holds = match reaction {
                // A recognised retry has no further event. An append or a rejection can still add a violation.
                Reaction::Received => true,
                Reaction::Appended => false,
                Reaction::Rejected => batch.error != Some(ProduceError::OutOfOrderSequenceNumber),
            };
            self.record(batch.partition, Property::RetryIsRecognised, holds, out);
        }
    }
}

/// Whether a leader's ISR is smaller than `min.insync.replicas`. Proposed members count, because the high watermark
/// waits for them (KIP-497).
#[inline(always)]
pub(super) fn has_few_members(leader: &Replica) -> bool {
    awaited_members(leader) < leader.min_insync_replicas() as usize
}

/// Counts the members of a leader's ISR and of its proposal. It avoids the leader's own `maximal_isr`, which it judges.
#[inline(always)]
fn awaited_members(leader: &Replica) -> usize {
    let state = leader.state();
    let proposed = state.proposed_isr().unwrap_or(state.isr());
    state.isr().union(proposed).len()
}

/// Identifies the records of a batch for the history checker.
pub(super) fn records_of(batch: &ProduceBatch) -> Batch {
    let stream = Stream {
        producer: batch.producer,
        partition: batch.partition,
    };
    Batch {
        stream,
        first: batch.first_record,
        records: batch.records,
    }
}

/// Reports a dropped batch with `acks=0`. Its producer gets no error.
pub(super) fn discard(batch: &ProduceBatch, out: &mut Reporter<'_>) {
    if batch.acks == Acks::None {
        out.emit(RecordEvent::Discarded {
            batch: records_of(batch),
            error: batch.error,
        });
    }
}
