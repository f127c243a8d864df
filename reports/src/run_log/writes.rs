//! Selects the few events about records that can explain a violation.

use std::collections::BTreeMap;

use isrlab_sim::engine::SimTime;
use isrlab_sim::event::{
    Batch, Cause, Change, Event, Evidence, PartitionIndex, RecordEvent, Replica, Span,
};
use isrlab_sim::protocol::profile::Defect;
use isrlab_sim::protocol::{Offset, ProduceError};

/// Limits the unacknowledged appends of one producer and partition. With acks=0 no acknowledgement follows.
const PENDING_MAX: usize = 32;

/// Records that one replica appended.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Append {
    pub at: SimTime,
    pub broker: i32,
    pub span: Span,
}

/// A notable event about the records of a partition.
#[derive(Clone, Debug)]
pub(crate) enum Write {
    /// A replica's first append in a term, or after an election or a truncation.
    First(Append),
    /// A batch was acknowledged after failed attempts.
    Retried {
        batch: Batch,
        retries: u16,
        /// Each time that a leader appended the batch.
        appends: Vec<Append>,
        /// By broker id.
        high_watermarks: BTreeMap<i32, Offset>,
    },
    /// A batch got a sequence error after this append.
    Unrecognised(Batch, Append),
    /// A defect begins to keep the partition from recovering.
    Stalled(Cause),
    Evidence(Evidence),
}

#[derive(Clone, Default)]
struct PartitionState {
    /// By broker id: its last append since the last election.
    last_spans: BTreeMap<i32, Span>,
    high_watermarks: BTreeMap<i32, Offset>,
    /// By producer.
    pending: BTreeMap<u32, Vec<(Batch, Append)>>,
    /// The `AssumedReplicated` events since the last ISR change. They repeat with each commit.
    assumed: Vec<(i32, Cause)>,
    /// The latest `Stalled` event since the last ISR change.
    stalled_by: Option<Cause>,
    removes_added_replica: bool,
}

pub(super) struct WriteFilter(Vec<PartitionState>);

impl WriteFilter {
    pub(crate) fn new(partitions: usize) -> Self {
        WriteFilter(vec![PartitionState::default(); partitions])
    }

    fn append(
        &mut self,
        at: SimTime,
        replica: Replica,
        span: Span,
        batch: Option<Batch>,
    ) -> Option<(PartitionIndex, Write)> {
        let Replica { partition, broker } = replica;
        let state = &mut self.0[partition];
        let append = Append { at, broker, span };
        if let Some(batch) = batch {
            let pending = state.pending.entry(batch.stream.producer).or_default();
            if pending.len() == PENDING_MAX {
                pending.drain(..PENDING_MAX / 2);
            }
            pending.push((batch, append));
        }
        let last = state.last_spans.insert(broker, span);
        last.is_none_or(|last| (last.term, last.end) != (span.term, span.start))
            .then_some((partition, Write::First(append)))
    }

    /// Takes every event of a run. Returns the notable ones, with their partition.
    pub(crate) fn select(
        &mut self,
        at: SimTime,
        event: &Event<'_>,
    ) -> Option<(PartitionIndex, Write)> {
        match *event {
            Event::Record(RecordEvent::Appended {
                replica,
                span,
                batch,
            }) => return self.append(at, replica, span, Some(batch)),
            Event::Record(RecordEvent::Replicated { replica, span }) => {
                return self.append(at, replica, span, None);
            }
            Event::Record(RecordEvent::HighWatermark {
                replica, offset, ..
            }) => {
                self.0[replica.partition]
                    .high_watermarks
                    .insert(replica.broker, offset);
            }
            Event::Record(RecordEvent::Acknowledged { batch, retries }) => {
                let state = &mut self.0[batch.stream.partition];
                let pending = state.pending.get_mut(&batch.stream.producer)?;
                let own = pending.extract_if(.., |it| it.0 == batch);
                if retries > 0 {
                    let appends = own.map(|it| it.1).collect();
                    let high_watermarks = state.high_watermarks.clone();
                    return Some((
                        batch.stream.partition,
                        Write::Retried {
                            batch,
                            retries,
                            appends,
                            high_watermarks,
                        },
                    ));
                }
                own.for_each(drop);
            }
            Event::Record(RecordEvent::AttemptFailed {
                batch,
                error: Some(ProduceError::OutOfOrderSequenceNumber),
                ..
            }) => {
                let partition = batch.stream.partition;
                let pending = self.0[partition].pending.get(&batch.stream.producer)?;
                let &(_, append) = pending.iter().find(|it| it.0 == batch)?;
                return Some((partition, Write::Unrecognised(batch, append)));
            }
            Event::Evidence(Evidence::Stalled { partition, cause }) => {
                let is_new = self.0[partition].stalled_by.replace(cause) != Some(cause);
                return is_new.then_some((partition, Write::Stalled(cause)));
            }
            Event::Evidence(Evidence::StatusChanged { partition, status }) => {
                let state = &mut self.0[partition];
                let is_stuck = status.removes_added_replica;
                if !std::mem::replace(&mut state.removes_added_replica, is_stuck) && is_stuck {
                    let cause = Cause::Defect(Defect::StuckReassignment);
                    return Some((partition, Write::Stalled(cause)));
                }
            }
            Event::Evidence(evidence @ Evidence::ReassignedBelowMinIsr { partition }) => {
                return Some((partition, Write::Evidence(evidence)));
            }
            Event::Evidence(evidence @ Evidence::AssumedReplicated { replica, cause, .. }) => {
                let assumed = &mut self.0[replica.partition].assumed;
                if !assumed.contains(&(replica.broker, cause)) {
                    assumed.push((replica.broker, cause));
                    return Some((replica.partition, Write::Evidence(evidence)));
                }
            }
            Event::Evidence(
                evidence @ (Evidence::LeaderEpochFell { stream }
                | Evidence::Renumbered {
                    batch: Batch { stream, .. },
                }
                | Evidence::SequenceUnchecked {
                    batch: Batch { stream, .. },
                }),
            ) => return Some((stream.partition, Write::Evidence(evidence))),
            Event::Change(Change::Election(it)) => self.0[it.partition].last_spans.clear(),
            Event::Change(Change::Isr(ref it)) => {
                let state = &mut self.0[it.partition];
                state.assumed.clear();
                state.stalled_by = None;
            }
            _ => {}
        }
        None
    }
}
