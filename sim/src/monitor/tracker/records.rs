//! Reports how logs change.
//!
//! In each handler, `replica` is the state after the event, and `broker` has that replica.

use super::Tracker;
use crate::event::{self, Batch, Change, RecordEvent, Removal, Span, Stream, Truncation};
use crate::monitor::report::{ReplicaRole, Reporter};
use isrlab_protocol::controller::BrokerIndex;
use isrlab_protocol::node::{ProduceBatch, Replica};
use isrlab_protocol::{Acks, LogOffsets, Offset};

impl Tracker {
    /// Names a broker's replica for the observer.
    #[inline(always)]
    pub(super) fn name_of(
        &self,
        replica: &Replica,
        broker: BrokerIndex,
    ) -> event::PartitionReplica {
        event::PartitionReplica {
            partition: replica.partition(),
            broker: self.ids[broker],
        }
    }

    /// Handles a leader's append of a batch.
    #[inline(always)]
    pub(crate) fn on_appended(
        &mut self,
        replica: &Replica,
        records: Offset,
        batch: &ProduceBatch,
        broker: BrokerIndex,
        out: &mut Reporter<'_>,
    ) {
        let stint = replica.stint();
        let end = replica.log().log_end_offset;
        let start = end - records;
        let appended = RecordEvent::Appended {
            replica: self.name_of(replica, broker),
            span: Span { stint, start, end },
            batch: records_of(batch),
        };
        self.publish(appended, out);
    }

    /// Handles a leader's high watermark that was at `from`.
    #[inline(always)]
    pub(crate) fn on_high_watermark(
        &mut self,
        replica: &Replica,
        from: Offset,
        broker: BrokerIndex,
        out: &mut Reporter<'_>,
    ) {
        let log = replica.log();
        let record = &mut self.partitions[replica.partition()];
        record.committed = record.committed.max(log.high_watermark);

        // An obstacle may have ended without an event. The checker must learn of it before the next commit.
        if record.obstacle.is_some() {
            self.changed_partitions.push(replica.partition());
        }

        let role = if self.is_serving[broker] {
            ReplicaRole::ServingLeader
        } else {
            ReplicaRole::Other
        };
        out.high_watermark(self.name_of(replica, broker), from, log, role);
    }

    /// Handles a log that has lost its last records.
    pub(crate) fn on_truncated(
        &mut self,
        replica: &Replica,
        before: LogOffsets,
        reason: Removal,
        broker: BrokerIndex,
        out: &mut Reporter<'_>,
    ) {
        let name = self.name_of(replica, broker);
        let log = replica.log();
        if log.log_end_offset < before.log_end_offset {
            self.truncations += 1;
        }

        let truncation = Truncation {
            partition: name.partition,
            broker: name.broker,
            from: before.log_end_offset,
            to: log.log_end_offset,
            reason,
        };
        self.publish(Change::Truncation(truncation), out);
        out.high_watermark(name, before.high_watermark, log, ReplicaRole::Other);
    }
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
