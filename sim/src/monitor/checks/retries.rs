//! The property `retry-is-recognised`: a leader neither appends nor refuses as out of order a retry of one of a
//! producer's last five batches (`ProducerStateEntry.findDuplicateBatch`). Of the batches that it had before a
//! restart, it must recognise only the newest.
//!
//! The checker keeps its own list of appends, and does not read the leader's sequence numbers.

use crate::event::Evaluations;
use crate::monitor::report::Reporter;
use crate::spec::ClusterSpec;
use isrlab_protocol::controller::PartitionIndex;
use isrlab_protocol::node::{ProduceBatch, Replica};
use isrlab_protocol::properties::{Property, Subject};
use isrlab_protocol::{History, Offset, ProduceError, StintId};

/// The number of a producer's batches that a leader remembers (`ProducerStateEntry.NUM_BATCHES_TO_RETAIN`).
const BATCHES_KEPT: usize = 5;

/// A batch that a leader has appended.
#[derive(Clone, Copy, Debug, Default)]
struct Append {
    sequence: u32,
    /// The stint and the offset of its last record.
    stint: StintId,
    offset: Offset,
}

/// The latest appends by any leader in the current producer epoch. A log that has one of them has it among its
/// last five.
#[derive(Clone, Copy, Debug, Default)]
struct Latest {
    /// The number of appends in the epoch. Each overwrites the oldest entry.
    count: usize,
    appends: [Append; BATCHES_KEPT],
}

/// Identifies one attempt to send a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Attempt {
    producer: u32,
    partition: PartitionIndex,
    first_record: u64,
    number: u16,
}

fn attempt(batch: &ProduceBatch) -> Attempt {
    Attempt {
        producer: batch.producer,
        partition: batch.partition,
        first_record: batch.first_record,
        number: batch.attempts,
    }
}

/// The latest appends of one producer.
#[derive(Clone, Debug)]
struct ProducerAppends {
    /// The index of the partition that `partitions[0]` describes.
    first_partition: u32,
    /// One entry for each partition that it writes to; empty if the property is not promised.
    partitions: Vec<Latest>,
}

/// Checks `retry-is-recognised`.
#[derive(Clone, Debug, Default)]
pub(crate) struct Retries {
    producers: Vec<ProducerAppends>,
    /// The latest retry, if its leader must recognise it.
    duplicate: Option<Attempt>,
}

impl Retries {
    pub(crate) fn new(spec: &ClusterSpec) -> Self {
        let producers = (0..).zip(&spec.producers).map(|(id, producer)| {
            let partitions = spec.partitions_written_by(id);
            let is_promised = producer.settings.enable_idempotence
                && Property::RetryIsRecognised.applies(&Subject::of(&spec.profile));
            let count = if is_promised { partitions.len() } else { 0 };
            ProducerAppends {
                first_partition: partitions.start,
                partitions: vec![Latest::default(); count],
            }
        });
        Retries {
            producers: producers.collect(),
            duplicate: None,
        }
    }

    /// Handles a batch that `leader` has appended. That is a violation if its log already had the batch.
    #[inline(always)]
    pub(crate) fn on_appended(
        &mut self,
        leader: &Replica,
        batch: &ProduceBatch,
        reported: &mut Evaluations,
        out: &mut Reporter<'_>,
    ) {
        self.store(batch, leader.stint(), leader.log().log_end_offset - 1);
        self.judge(batch, false, reported, out);
    }

    /// Handles a retry, just before `leader` checks its sequence number.
    pub(crate) fn on_retried(
        &mut self,
        leader: &Replica,
        history: &History,
        batch: &ProduceBatch,
        reported: &mut Evaluations,
        out: &mut Reporter<'_>,
    ) {
        let start = leader.log_start_offset();
        let end = leader.log().log_end_offset;
        self.look_up(batch, leader.snapshot_end(), |stint, offset| {
            offset >= start && history.contains(leader.stint(), end, stint, offset)
        });
        // A recognised retry has no further event. An append or a rejection can still add a violation.
        self.judge(batch, true, reported, out);
    }

    pub(crate) fn on_rejected(
        &self,
        batch: &ProduceBatch,
        reported: &mut Evaluations,
        out: &mut Reporter<'_>,
    ) {
        let holds = batch.error != Some(ProduceError::OutOfOrderSequenceNumber);
        self.judge(batch, holds, reported, out);
    }

    /// Records whether the property `holds`, if the batch is a retry that its leader must recognise.
    #[inline]
    fn judge(
        &self,
        batch: &ProduceBatch,
        holds: bool,
        reported: &mut Evaluations,
        out: &mut Reporter<'_>,
    ) {
        if self.is_duplicate(batch) {
            out.judge(reported, batch.partition)
                .record(Property::RetryIsRecognised, holds.into());
        }
    }

    /// Returns the appends of a batch's producer to its partition; `None` if the property is not promised.
    fn latest(&mut self, batch: &ProduceBatch) -> Option<&mut Latest> {
        let producer = &mut self.producers[batch.producer as usize];
        let index = batch.partition.0 - producer.first_partition;
        producer.partitions.get_mut(index as usize)
    }

    /// Records an append whose last record has this stint and offset.
    #[inline]
    fn store(&mut self, batch: &ProduceBatch, stint: StintId, offset: Offset) {
        if let Some(sequence) = batch.sequence
            && let Some(latest) = self.latest(batch)
        {
            if batch.is_first_of_epoch {
                latest.count = 0;
            }
            latest.appends[latest.count % BATCHES_KEPT] = Append {
                sequence,
                stint,
                offset,
            };
            latest.count += 1;
        }
    }

    /// Records that a leader handles a retry. `is_in_log` tests whether it has a record, and `snapshot_end` is its
    /// [`Replica::snapshot_end`].
    fn look_up(
        &mut self,
        batch: &ProduceBatch,
        snapshot_end: Offset,
        is_in_log: impl Fn(StintId, Offset) -> bool,
    ) {
        let is_remembered = self.latest(batch).is_some_and(|latest| {
            let appends = latest.appends.iter().take(latest.count);
            let mut stored = appends.filter(|append| is_in_log(append.stint, append.offset));

            let offsets = stored.clone().map(|append| append.offset);
            let newest_in_snapshot = offsets.filter(|&offset| offset < snapshot_end).max();
            let first_remembered = newest_in_snapshot.unwrap_or(0);
            stored.any(|append| {
                Some(append.sequence) == batch.sequence && append.offset >= first_remembered
            })
        });
        self.duplicate = is_remembered.then(|| attempt(batch));
    }

    /// Whether the leader that handles this batch must recognise it.
    #[inline]
    fn is_duplicate(&self, batch: &ProduceBatch) -> bool {
        self.duplicate == Some(attempt(batch))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::engine::SimTime;
    use isrlab_protocol::Acks;

    /// Appends seven batches of one record. Returns those that a log with this end offset must recognise.
    fn duplicates(end: Offset, first_of_epoch: u32, snapshot_end: Offset) -> Vec<u32> {
        let batch = |number| ProduceBatch {
            producer: 0,
            partition: PartitionIndex(3),
            records: 1,
            bytes: 1,
            acks: Acks::All,
            sequence: Some(number),
            is_first_of_epoch: number == first_of_epoch,
            is_merged: false,
            header_bytes: 0,
            first_record: number.into(),
            created: SimTime::ZERO,
            attempts: 1,
            error: None,
        };
        let mut retries = Retries {
            producers: vec![ProducerAppends {
                first_partition: 3,
                partitions: vec![Latest::default()],
            }],
            duplicate: None,
        };
        (0..7).for_each(|number| retries.store(&batch(number), StintId::EMPTY, number.into()));
        (0..8)
            .filter(|&number| {
                retries.look_up(&batch(number), snapshot_end, |_, offset| offset < end);
                retries.is_duplicate(&batch(number))
            })
            .collect()
    }

    #[test]
    fn the_last_five_batches_count_if_the_log_has_them_and_their_epoch_is_current() {
        assert_eq!(duplicates(7, 0, 0), [2, 3, 4, 5, 6]);
        assert_eq!(duplicates(4, 0, 0), [2, 3]);
        assert_eq!(duplicates(7, 5, 0), [5, 6]);
    }

    #[test]
    fn only_the_newest_batch_from_before_a_restart_counts() {
        assert_eq!(duplicates(7, 0, 7), [6]);
        assert_eq!(duplicates(7, 0, 5), [4, 5, 6]);
    }
}
