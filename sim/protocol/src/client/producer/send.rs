//! Collects ready batches into requests (`RecordAccumulator.ready` and `drain`).
//!
//! `make_ready` puts a partition into the *ready list* of its leader if its first batch may be sent.
//! `send_ready` turns that list into requests, with at most one batch of each partition in a request.
//! The list *lingers* (waits for more records) for up to `linger.ms`, unless one of its batches is full.

use super::connections::State;
use super::queue::{QueueState, ReadyList};
use super::{ANY_BROKER, Producer, ProducerEffects, ProducerTimer};
use crate::Acks;
use crate::client::NONE;
use crate::client::batch::{BatchId, ProducerBatch, RequestKind};
use crate::produce::sequence_precedes;
use crate::time::SimTime;

impl Producer {
    /// Adds a partition to its leader's ready list if its first batch may be sent, and returns that
    /// broker. Otherwise it records why the partition waits.
    #[inline(always)]
    pub(super) fn make_ready(
        &mut self,
        partition: u32,
        effects: &mut impl ProducerEffects,
    ) -> Option<usize> {
        let queue = &mut self.queues[partition];
        let Some(first) = queue.batches.front() else {
            queue.state = QueueState::Empty;
            return None;
        };

        // The queue's leader may be out of date.
        if queue.metadata_version < self.metadata_version {
            self.update_leader(partition, self.metadata_version, effects);
        }
        let queue = &mut self.queues[partition];
        let batch = &self.batches[first];
        if queue.leader == NONE {
            queue.state = QueueState::Leaderless;
            self.wants_metadata = true;
            return None;
        }

        let is_retry = batch.attempts > 0;
        let retry_at = queue.retry_at;
        if is_retry && retry_at > effects.now() {
            queue.state = QueueState::Backoff;
            self.set_timer(ProducerTimer::Retry, ANY_BROKER, retry_at, effects);
            return None;
        }

        // As in Kafka, `max.in.flight.requests.per.connection` = 1 mutes a partition while one of
        // its batches is in flight. This keeps the batches in order.
        let is_muted = self.settings.max_in_flight == 1
            && queue.in_flight > 0
            && self.settings.acks != Acks::None;
        let follows_failure = is_retry || queue.is_unresolved();
        if is_muted || (follows_failure && self.would_break_order(batch)) {
            self.queues[partition].state = QueueState::AwaitsEarlier;
            return None;
        }

        let queue = &mut self.queues[partition];
        // Lingering is useless if no more records can join the batch.
        queue.skips_linger = self.settings.arrival_is_request
            || is_retry
            || batch.bytes >= self.settings.batch_size
            || queue.batches.back() != Some(first);
        let broker = queue.leader as usize;
        self.connections[broker]
            .ready
            .push_back(&mut self.queues, partition);
        Some(broker)
    }

    /// Whether an idempotent producer must hold a batch back, because earlier ones are in flight or
    /// unresolved (`RecordAccumulator.shouldStopDrainBatchesForPartition`).
    #[inline(never)]
    fn would_break_order(&self, batch: &ProducerBatch) -> bool {
        let queue = &self.queues[batch.partition];
        if !self.settings.enable_idempotence {
            return false;
        }
        if queue.needs_new_epoch {
            return true;
        }
        if batch.attempts == 0 {
            return queue.is_unresolved();
        }

        let is_earlier = |other: &ProducerBatch| {
            other.partition == batch.partition && sequence_precedes(other.sequence, batch.sequence)
        };
        queue.in_flight > 0
            && self
                .batches_in_flight()
                .any(|id| is_earlier(&self.batches[id]))
    }

    /// Sends requests to a broker while batches are ready and the connection has room.
    #[inline(always)]
    pub(super) fn send_ready(&mut self, broker: usize, effects: &mut impl ProducerEffects) {
        if self.connections[broker].ready.len > 0 && !self.is_filling {
            self.drain_ready_list(broker, effects);
        }
    }

    pub(super) fn send_all_ready(&mut self, effects: &mut impl ProducerEffects) {
        for broker in 0..self.connections.len() {
            self.send_ready(broker, effects);
        }
    }

    /// Sends requests until a broker's ready list is empty, or must wait for the connection or for `linger.ms`.
    #[inline(never)]
    fn drain_ready_list(&mut self, broker: usize, effects: &mut impl ProducerEffects) {
        while self.connections[broker].ready.len > 0 {
            let connection = &self.connections[broker];
            if connection.state != State::Open {
                return self.reconnect(broker, effects);
            }
            if !connection.has_room(self.settings.max_in_flight) || connection.is_overdue {
                return;
            }

            // Metadata goes before records (`NetworkClient.isReady`).
            if self.metadata_waits {
                self.request_metadata(effects);
                continue;
            }

            if let Some(due) = self.linger_end(broker)
                && due > effects.now()
            {
                return self.set_timer(ProducerTimer::Linger, broker, due, effects);
            }
            self.send_request(broker, effects);
        }
    }

    /// Returns when `linger.ms` ends for the ready list of a broker; `None` if no batch lingers there.
    #[inline(always)]
    pub(super) fn linger_end(&self, broker: usize) -> Option<SimTime> {
        let ready = &self.connections[broker].ready;
        let linger = self.settings.linger;
        // No batch lingers while records wait for `buffer.memory` (`has_blocked`).
        if linger.is_zero() || ready.skipping_linger > 0 || self.has_blocked {
            return None;
        }

        let oldest = self.queues[ready.front()?].batches.front()?;
        Some(self.batches[oldest].created + linger)
    }

    /// Sends the first batch of each ready partition, up to `max.request.size`.
    #[inline]
    fn send_request(&mut self, broker: usize, effects: &mut impl ProducerEffects) {
        let max_batches = if self.settings.arrival_is_request || self.settings.rules.is_librdkafka {
            1
        } else {
            self.connections[broker].ready.len
        };

        // The request is a linked list of batches, from `first` to `last`.
        let mut first = NONE;
        let mut last = NONE;
        let mut bytes = 0u64;
        for _ in 0..max_batches {
            let ready = &mut self.connections[broker].ready;
            let Some(partition) = ready.front() else {
                break;
            };
            let queue = &mut self.queues[partition];
            let id = queue.batches.front().expect("a ready queue has a batch");
            bytes += u64::from(self.batches[id].bytes);
            // The first batch is sent whatever its size.
            if first != NONE && bytes > u64::from(self.settings.max_request_size) {
                break;
            }

            ready.pop_front(queue);
            queue.batches.pop_front(&self.batches);
            queue.mark_sent(&mut self.batches[id], effects.now());
            if first != NONE {
                self.batches[last].next_in_request = id;
            } else {
                first = id;
                if self.settings.acks != Acks::None {
                    self.track_request(broker, first, effects);
                }
            }
            last = id;

            // If the partition has another batch to send, it joins the end of a ready list.
            self.make_ready(partition, effects);
            self.next_partition = partition + 1;
        }

        if self.settings.acks == Acks::None {
            self.complete_without_response(first, effects);
        }
        // With acks=0 the batches are released, but `BatchTable` keeps them readable until it adds another.
        let batches = self.batches.of_request(first).map(|id| &self.batches[id]);
        effects.send(broker, RequestKind::Produce, first, batches);
    }

    /// Acknowledges the batches of a request with acks=0, which is complete as soon as it is sent.
    fn complete_without_response(&mut self, request: BatchId, effects: &mut impl ProducerEffects) {
        let mut id = request;
        while id != NONE {
            self.batches.release(id);
            self.free_memory(id);
            let batch = &self.batches[id];
            self.queues[batch.partition].in_flight -= 1;
            effects.acknowledged(batch);
            id = batch.next_in_request;
        }
    }

    /// Rebuilds all ready lists after a failure or a leader change, and sends the ready batches.
    #[cold]
    pub(super) fn rebuild_ready_lists(&mut self, effects: &mut impl ProducerEffects) {
        self.needs_rebuild = false;
        for connection in &mut self.connections {
            connection.ready = ReadyList::default();
        }

        // The partition that was sent last goes last.
        let partitions = self.queues.partitions.clone();
        let first = self.next_partition;
        for mut range in [first..partitions.end, partitions.start..first] {
            while let Some(partition) = self.queues.next_used(&mut range) {
                self.resolve_sequences(partition, effects);
                self.make_ready(partition, effects);
                self.queues.unmark_if_unused(partition);
            }
        }

        self.send_all_ready(effects);
    }
}
