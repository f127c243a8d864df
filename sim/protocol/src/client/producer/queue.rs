//! The queue of each partition, and the list of queues that are ready for each broker.
//!
//! A batch waits in the [`PartitionQueue`] of its partition. When the first batch of a queue may be sent,
//! the partition joins the [`ReadyList`] of its leader. A request takes its batches from that list.

use std::ops::{Index, IndexMut, Range};

use crate::client::NONE;
use crate::client::batch::{BatchQueue, ProducerBatch};
use crate::partition_set::{PartitionIndex, PartitionSet};
use crate::produce::sequence_after;
use crate::time::SimTime;

/// Whether the first batch of a queue may be sent, or why it must wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum QueueState {
    /// The queue has no batch.
    Empty,
    /// The queue is in the [`ReadyList`] of its leader.
    Ready,
    /// The first batch waits for the end of a retry backoff.
    Backoff,
    /// The first batch must wait for one that is in flight.
    AwaitsEarlier,
    /// The queue has a batch, but the producer's metadata names no leader.
    Leaderless,
}

/// The unsent batches of one partition, with its leader and its sequence numbers.
#[derive(Clone, Copy, Debug)]
#[repr(align(64))] // One cache line.
pub(super) struct PartitionQueue {
    pub batches: BatchQueue,
    /// When the backoff of the first batch ends.
    pub retry_at: SimTime,
    /// The leader's broker, or [`NONE`].
    pub leader: u32,
    /// The epoch of the last leader that the producer accepted; −1 before the first.
    pub leader_epoch: i32,
    /// The metadata version that `leader` is from; 0 before the first lookup.
    pub metadata_version: u32,
    /// The next partition in the same [`ReadyList`].
    next_ready: u32,
    /// The number of records accepted so far.
    pub accepted_records: u64,
    /// The number of batches in flight.
    pub in_flight: u32,
    /// The sequence number for the next batch that is sent for the first time.
    pub next_sequence: u32,
    /// The sequence number after the last acknowledged record.
    pub acked_sequence: u32,
    /// The sequence number after a batch that may or may not be in the log, or [`NONE`].
    pub unresolved_sequence: u32,
    pub state: QueueState,
    /// The first batch need not wait for `linger.ms`. That holds if the batch is full, is a retry
    /// or has another batch behind it, and always with `arrival_is_request`.
    pub skips_linger: bool,
    /// A new producer epoch begins as soon as nothing is in flight.
    pub needs_new_epoch: bool,
    /// The error of an expired batch was ignored, and nothing was acknowledged since. Only the diagnosis reads this.
    pub has_ignored_error: bool,
    /// The next batch begins a producer epoch.
    pub begins_epoch: bool,
}

impl PartitionQueue {
    const NEW: PartitionQueue = PartitionQueue {
        batches: BatchQueue::EMPTY,
        retry_at: SimTime::ZERO,
        leader: NONE,
        leader_epoch: -1,
        metadata_version: 0,
        next_ready: NONE,
        accepted_records: 0,
        in_flight: 0,
        next_sequence: 0,
        acked_sequence: 0,
        unresolved_sequence: NONE,
        state: QueueState::Empty,
        skips_linger: false,
        needs_new_epoch: false,
        has_ignored_error: false,
        begins_epoch: false,
    };

    /// Whether a failed batch may have left a gap in the sequence numbers; see `outcome.rs`.
    #[inline]
    pub(crate) fn is_unresolved(&self) -> bool {
        self.unresolved_sequence != NONE
    }

    fn is_unused(&self) -> bool {
        self.state == QueueState::Empty && self.batches.front().is_none() && !self.is_unresolved()
    }

    /// Marks a batch as in flight. A first attempt gets its sequence number.
    #[inline]
    pub(crate) fn mark_sent(&mut self, batch: &mut ProducerBatch, now: SimTime) {
        if batch.attempts == 0 {
            batch.sequence = self.next_sequence;
            batch.is_first_of_epoch = std::mem::take(&mut self.begins_epoch);
            self.next_sequence = sequence_after(self.next_sequence, batch.records);
        }

        batch.sent = now;
        batch.next_in_request = NONE;
        self.in_flight += 1;
    }
}

/// The queues of a range of partitions, indexed by partition.
#[derive(Clone, Debug)]
pub(super) struct PartitionQueues {
    pub partitions: Range<u32>,
    /// One queue for each of `partitions`, in the same order.
    pub all: Vec<PartitionQueue>,
    /// The indexes in `all` of the queues that may be *in use*: they have a batch, are unresolved, or have a state other
    /// than `Empty`. So a retry need not visit the other partitions.
    in_use: PartitionSet,
}

impl PartitionQueues {
    pub(crate) fn new(partitions: Range<u32>) -> Self {
        PartitionQueues {
            all: vec![PartitionQueue::NEW; partitions.len()],
            partitions,
            in_use: PartitionSet::default(),
        }
    }

    /// Call it when a queue that may be unused gets a batch, or becomes unresolved.
    #[inline]
    pub(crate) fn mark_used(&mut self, partition: u32) {
        self.in_use
            .insert(PartitionIndex(partition - self.partitions.start));
    }

    /// Unmarks a queue if it is no longer in use.
    #[inline]
    pub(crate) fn unmark_if_unused(&mut self, partition: u32) {
        if self[partition].is_unused() {
            self.in_use
                .remove(PartitionIndex(partition - self.partitions.start));
        }
    }

    /// Takes the first partition of `range` whose queue may be in use. The queues may change between two calls.
    #[inline]
    pub(crate) fn next_used(&self, range: &mut Range<u32>) -> Option<u32> {
        let first = self.partitions.start;
        let found = self
            .in_use
            .next(range.start - first)
            .map(|index| first + index.0);
        let found = found.filter(|&partition| partition < range.end);
        debug_assert!(
            (range.start..found.unwrap_or(range.end)).all(|skipped| self[skipped].is_unused())
        );

        range.start = found? + 1;
        found
    }

    /// Returns the queues that may be in use, with their partitions, in ascending order.
    pub(crate) fn used(&self) -> impl Iterator<Item = (u32, &PartitionQueue)> {
        let indexes = self.in_use.iter();
        indexes.map(|index| (self.partitions.start + index.0, &self.all[index.index()]))
    }
}

impl Index<u32> for PartitionQueues {
    type Output = PartitionQueue;

    #[inline]
    fn index(&self, partition: u32) -> &PartitionQueue {
        &self.all[(partition - self.partitions.start) as usize]
    }
}

impl IndexMut<u32> for PartitionQueues {
    #[inline]
    fn index_mut(&mut self, partition: u32) -> &mut PartitionQueue {
        &mut self.all[(partition - self.partitions.start) as usize]
    }
}

/// The partitions that have a batch for one broker, as a linked list in the order of arrival.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct ReadyList {
    first: u32,
    last: u32,
    pub len: u32,
    /// The number of listed partitions with [`PartitionQueue::skips_linger`] set.
    pub skipping_linger: u32,
}

impl ReadyList {
    #[inline]
    pub(crate) fn front(&self) -> Option<u32> {
        (self.len > 0).then_some(self.first)
    }

    /// Appends a partition, and marks its queue as ready.
    #[inline]
    pub(crate) fn push_back(&mut self, queues: &mut PartitionQueues, partition: u32) {
        let link = if self.len == 0 {
            &mut self.first
        } else {
            &mut queues[self.last].next_ready
        };
        *link = partition;
        queues[partition].state = QueueState::Ready;

        self.last = partition;
        self.len += 1;
        self.skipping_linger += u32::from(queues[partition].skips_linger);
    }

    /// Removes the first partition, whose queue is `queue`.
    #[inline]
    pub(crate) fn pop_front(&mut self, queue: &PartitionQueue) {
        self.first = queue.next_ready;
        self.len -= 1;
        self.skipping_linger -= u32::from(queue.skips_linger);
    }
}
