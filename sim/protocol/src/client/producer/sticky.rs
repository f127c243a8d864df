//! The sticky partitioners, which choose a partition for records without a key.
//!
//! A sticky partitioner sends consecutive records to one partition, so that they share a batch. It then
//! switches to a random partition. [`Stickiness`] says when each client switches.

use super::{NO_METADATA, Producer};
use crate::client::{NONE, Stickiness, VersionedLeaders};
use crate::time::{SimDuration, SimTime};

/// librdkafka's `sticky.partitioning.linger.ms`.
const STICKY_TIME: SimDuration = SimDuration::from_millis(10);

/// [`Stickiness::Bytes`] switches after this many times `batch.size`, even if its batch has room (KIP-794).
const MAX_STICKY_BATCHES: u64 = 2;

/// Keeps a producer on one partition for a while, and then draws another one.
#[derive(Clone, Copy, Debug)]
pub struct StickyPartitioner {
    stickiness: Stickiness,
    /// The current partition; [`NONE`] before the first record.
    partition: u32,
    /// When `partition` was chosen.
    since: SimTime,
    /// The bytes that were assigned to `partition` since it was chosen.
    bytes: u64,
}

impl StickyPartitioner {
    /// Returns a partitioner that draws its first partition with the first record.
    pub fn new(stickiness: Stickiness) -> Self {
        StickyPartitioner {
            stickiness,
            partition: NONE,
            since: SimTime::ZERO,
            bytes: 0,
        }
    }

    /// Returns the partition for the next of `records` records, and how many of them go there: at
    /// least 1. The caller appends those before it asks for the rest.
    ///
    /// `below(n)` must return a random number from `0..n`.
    #[inline]
    pub fn assign(
        &mut self,
        producer: &Producer,
        (records, record_bytes): (u32, u32),
        now: SimTime,
        leaders: &VersionedLeaders,
        below: impl FnMut(u64) -> u64,
    ) -> (u32, u32) {
        let has_leader = |partition| {
            producer.metadata_version != NO_METADATA
                && leaders
                    .leader(producer.metadata_version, partition)
                    .is_some()
        };
        let record_bytes = u64::from(record_bytes);

        if self.must_switch(producer, record_bytes, now, has_leader) {
            self.partition = self.draw(producer, has_leader, below);
            self.since = now;
            self.bytes = 0;
        }

        let count = self.records_until_switch(producer, records, record_bytes);
        self.bytes += count * record_bytes;

        // KIP-794 also counts the header of a new batch (`RecordAccumulator.appendNewBatch`).
        if self.stickiness == Stickiness::Bytes
            && !producer.has_blocked
            && producer.room_in_last_batch(self.partition) < count * record_bytes
        {
            self.bytes += u64::from(producer.header_bytes());
        }
        (self.partition, count as u32)
    }

    /// Whether a new partition must be drawn for the next record.
    #[inline(always)]
    fn must_switch(
        &self,
        producer: &Producer,
        record_bytes: u64,
        now: SimTime,
        has_leader: impl Fn(u32) -> bool,
    ) -> bool {
        if self.partition == NONE {
            return true;
        }

        let batch_size = u64::from(producer.settings.batch_size);
        let room = || producer.room_in_last_batch(self.partition);
        match self.stickiness {
            Stickiness::Time => now >= self.since + STICKY_TIME || !has_leader(self.partition),
            // Records that wait for `buffer.memory` are in no batch yet.
            _ if producer.has_blocked => {
                self.bytes + record_bytes > u64::from(producer.batch_capacity())
            }
            Stickiness::Batch => room() < record_bytes,
            Stickiness::Bytes => {
                self.bytes >= MAX_STICKY_BATCHES * batch_size
                    || (self.bytes >= batch_size && room() == 0)
            }
        }
    }

    /// Returns how many of `records` go to the current partition before a switch may be due: at least 1.
    #[inline(always)]
    fn records_until_switch(&self, producer: &Producer, records: u32, record_bytes: u64) -> u64 {
        if records == 1 {
            return 1;
        }

        let batch_size = u64::from(producer.settings.batch_size);
        let room = || producer.room_in_last_batch(self.partition);
        let capacity = u64::from(producer.batch_capacity());
        let fitting = match self.stickiness {
            Stickiness::Time => u64::from(records),
            _ if producer.has_blocked => (capacity - self.bytes) / record_bytes,
            // The records start a new batch.
            Stickiness::Batch if room() < record_bytes => capacity / record_bytes,
            Stickiness::Batch => room() / record_bytes,
            Stickiness::Bytes if self.bytes < batch_size => {
                (batch_size - self.bytes).div_ceil(record_bytes)
            }
            Stickiness::Bytes => {
                let until_full = room() / record_bytes;
                let bytes_left = MAX_STICKY_BATCHES * batch_size - self.bytes;
                until_full.min(bytes_left.div_ceil(record_bytes))
            }
        };
        fitting.clamp(1, u64::from(records))
    }

    /// Draws a partition that has a leader, or any partition if none has.
    #[inline(never)]
    fn draw(
        &self,
        producer: &Producer,
        has_leader: impl Fn(u32) -> bool,
        mut below: impl FnMut(u64) -> u64,
    ) -> u32 {
        let partitions = producer.queues.partitions.clone();
        let first = partitions.start;
        let count = partitions.len() as u64;

        // KIP-480 moves to another partition if it can.
        let must_move = self.stickiness == Stickiness::Batch;
        let is_eligible =
            |partition| has_leader(partition) && !(must_move && partition == self.partition);
        if !partitions.clone().any(is_eligible) {
            let only = partitions.clone().find(|&partition| has_leader(partition));
            return only.unwrap_or_else(|| first + below(count) as u32);
        }

        // KIP-794 gives a partition the weight `longest + 1 - length` of its queue. Rejecting draws
        // has the same effect, and needs `longest` only if the drawn queue is not empty.
        let mut cached_longest = None;
        loop {
            let partition = first + below(count) as u32;
            let length = u64::from(producer.queues[partition].batches.len());
            if !is_eligible(partition) {
                continue;
            }
            if self.stickiness != Stickiness::Bytes || length == 0 {
                return partition;
            }

            let longest =
                *cached_longest.get_or_insert_with(|| producer.longest_queue(&has_leader));
            let is_rejected = longest.is_some_and(|longest| below(u64::from(longest) + 1) < length);
            if !is_rejected {
                return partition;
            }
        }
    }
}

impl Producer {
    /// Returns the free bytes in the newest batch of a partition; 0 if no batch takes records.
    #[inline]
    fn room_in_last_batch(&self, partition: u32) -> u64 {
        let last = self.queues[partition].batches.back();
        let open = last
            .map(|id| &self.batches[id])
            .filter(|batch| batch.attempts == 0);
        open.map_or(0, |batch| {
            self.settings.batch_size.saturating_sub(batch.bytes).into()
        })
    }

    /// Returns the most batches that wait for a partition with a leader. Returns `None` until every
    /// partition has had a batch: Kafka does not adapt before (`RecordAccumulator.partitionReady`).
    fn longest_queue(&self, has_leader: impl Fn(u32) -> bool) -> Option<u32> {
        let mut longest = 0;
        for (partition, queue) in self.queues.partitions.clone().zip(&self.queues.all) {
            if queue.accepted_records == 0 {
                return None;
            }
            if queue.batches.len() > longest && has_leader(partition) {
                longest = queue.batches.len();
            }
        }
        Some(longest)
    }
}
