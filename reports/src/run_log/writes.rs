//! Selects the few events about records that can explain a violation.
//!
//! A run has too many appends and acknowledgements to keep. [`WriteFilter`] sees them all, and returns a [`Write`]
//! for the notable ones, such as a retried batch. The narrator turns those into the steps of a story.
//! [`StintId`](isrlab_protocol::StintId) defines a stint.

use std::collections::BTreeMap;

use isrlab_protocol::{Offset, ProduceError};
use isrlab_sim::engine::SimTime;
use isrlab_sim::event::{
    Batch, Cause, Change, Event, Evidence, PartitionIndex, PartitionReplica, RecordEvent, Span,
};

/// Limits the unacknowledged appends of one producer and partition. With acks=0 no acknowledgement follows.
const PENDING_MAX: usize = 32;

/// Records that one replica appended.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ReplicaAppend {
    pub at: SimTime,
    pub broker: i32,
    pub span: Span,
}

/// A batch that was acknowledged after failed attempts.
#[derive(Clone, Debug)]
pub(crate) struct Retry {
    pub batch: Batch,
    pub retries: u16,
    /// Each time that a leader appended the batch.
    pub appends: Vec<ReplicaAppend>,
    /// The high watermark of each broker at the acknowledgement, by broker id.
    pub high_watermarks: BTreeMap<i32, Offset>,
}

/// A [`Write`] with its time and its partition.
pub(crate) struct LoggedWrite {
    pub at: SimTime,
    pub partition: PartitionIndex,
    pub write: Write,
}

/// A notable event about the records of a partition.
#[derive(Clone, Debug)]
pub(crate) enum Write {
    /// A replica's first append in a stint, or after an election or a truncation.
    First(ReplicaAppend),
    /// A batch was acknowledged after failed attempts.
    Retried(Retry),
    /// A batch got a sequence error after this append.
    Unrecognised(Batch, ReplicaAppend),
    /// A defect begins to keep the partition from recovering.
    Stalled(Cause),
    /// The simulator reported something that can be the cause of a violation.
    Evidence(Evidence),
}

/// What the filter remembers of one partition.
#[derive(Clone, Default)]
struct PartitionState {
    /// Each broker's last append since the last election, by broker id.
    last_spans: BTreeMap<i32, Span>,
    high_watermarks: BTreeMap<i32, Offset>,
    /// The appends that are not acknowledged yet, by the index of their producer.
    pending: BTreeMap<u32, Vec<(Batch, ReplicaAppend)>>,
    /// The broker and cause of each `AssumedReplicated` since the last ISR change. They repeat with each commit.
    assumed: Vec<(i32, Cause)>,
    /// The latest `Stalled` event since the last ISR change.
    stalled_by: Option<Cause>,
}

/// Decides which events are notable. The state of each partition is at its index.
pub(super) struct WriteFilter {
    partitions: Vec<PartitionState>,
}

impl WriteFilter {
    pub(crate) fn new(partitions: usize) -> Self {
        WriteFilter {
            partitions: vec![PartitionState::default(); partitions],
        }
    }

    /// Notes an append, and selects it unless it continues the replica's last one. Only a leader's has a `batch`.
    fn append(
        &mut self,
        at: SimTime,
        replica: PartitionReplica,
        span: Span,
        batch: Option<Batch>,
    ) -> Option<(PartitionIndex, Write)> {
        let PartitionReplica { partition, broker } = replica;
        let state = &mut self.partitions[partition];
        let append = ReplicaAppend { at, broker, span };
        if let Some(batch) = batch {
            let pending = state.pending.entry(batch.stream.producer).or_default();
            if pending.len() == PENDING_MAX {
                pending.drain(..PENDING_MAX / 2);
            }
            pending.push((batch, append));
        }

        let last = state.last_spans.insert(broker, span);
        let continues = last.is_some_and(|last| last.stint == span.stint && last.end == span.start);
        (!continues).then_some((partition, Write::First(append)))
    }

    /// Forgets the appends of an acknowledged batch, and selects the batch if it was retried.
    #[inline]
    fn acknowledge(&mut self, batch: Batch, retries: u16) -> Option<(PartitionIndex, Write)> {
        let partition = batch.stream.partition;
        let state = &mut self.partitions[partition];
        let pending = state.pending.get_mut(&batch.stream.producer)?;
        if retries == 0 {
            pending.retain(|(appended, _)| *appended != batch);
            return None;
        }

        let own = pending.extract_if(.., |(appended, _)| *appended == batch);
        let retry = Retry {
            batch,
            retries,
            appends: own.map(|(_, append)| append).collect(),
            high_watermarks: state.high_watermarks.clone(),
        };
        Some((partition, Write::Retried(retry)))
    }

    /// Takes every event of a run. Returns the notable ones, with their partition.
    pub(crate) fn select(
        &mut self,
        at: SimTime,
        event: &Event<'_>,
    ) -> Option<(PartitionIndex, Write)> {
        match *event {
            Event::Record(ref record) => self.select_record(at, record),
            Event::Evidence(evidence) => self.select_evidence(evidence),
            Event::Change(Change::Election(election)) => {
                self.partitions[election.partition].last_spans.clear();
                None
            }
            Event::Change(Change::Isr(ref change)) => {
                let state = &mut self.partitions[change.partition];
                state.assumed.clear();
                state.stalled_by = None;
                None
            }
            _ => None,
        }
    }

    #[inline]
    fn select_record(
        &mut self,
        at: SimTime,
        record: &RecordEvent,
    ) -> Option<(PartitionIndex, Write)> {
        match *record {
            RecordEvent::Appended {
                replica,
                span,
                batch,
            } => self.append(at, replica, span, Some(batch)),
            RecordEvent::Replicated { replica, span } => self.append(at, replica, span, None),
            RecordEvent::HighWatermark {
                replica, offset, ..
            } => {
                let state = &mut self.partitions[replica.partition];
                state.high_watermarks.insert(replica.broker, offset);
                None
            }
            RecordEvent::Acknowledged { batch, retries } => self.acknowledge(batch, retries),

            // A sequence error is notable only if a leader has already appended the batch.
            RecordEvent::AttemptFailed {
                batch,
                error: Some(ProduceError::OutOfOrderSequenceNumber),
                ..
            } => {
                let partition = batch.stream.partition;
                let pending = self.partitions[partition]
                    .pending
                    .get(&batch.stream.producer)?;
                let &(_, append) = pending.iter().find(|(appended, _)| *appended == batch)?;
                Some((partition, Write::Unrecognised(batch, append)))
            }
            _ => None,
        }
    }

    #[inline]
    fn select_evidence(&mut self, evidence: Evidence) -> Option<(PartitionIndex, Write)> {
        match evidence {
            // These two repeat while their state lasts, so only the first is selected.
            Evidence::Stalled { partition, cause } => {
                let previous = self.partitions[partition].stalled_by.replace(cause);
                (previous != Some(cause)).then_some((partition, Write::Stalled(cause)))
            }
            Evidence::AssumedReplicated { replica, cause, .. } => {
                let assumed = &mut self.partitions[replica.partition].assumed;
                if assumed.contains(&(replica.broker, cause)) {
                    return None;
                }
                assumed.push((replica.broker, cause));
                Some((replica.partition, Write::Evidence(evidence)))
            }

            Evidence::ReassignedBelowMinIsr { partition } => {
                Some((partition, Write::Evidence(evidence)))
            }
            Evidence::LeaderEpochFell { stream } => {
                Some((stream.partition, Write::Evidence(evidence)))
            }
            Evidence::Renumbered { batch } | Evidence::SequenceUnchecked { batch } => {
                Some((batch.stream.partition, Write::Evidence(evidence)))
            }
            _ => None,
        }
    }
}
