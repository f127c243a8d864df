//! Handles responses: acknowledges, retries or fails each batch (`Sender.completeBatch`).
//!
//! An idempotent producer gives its records sequence numbers, and a leader refuses a gap in them. After a
//! batch has failed permanently, the log may or may not have it. Its partition is then *unresolved*, and sends
//! no new batch. If the later batches are acknowledged, there was no gap. Otherwise the producer begins a new
//! *producer epoch*, and renumbers the batches that wait for a retry.

use super::queue::QueueState;
use super::{ANY_BROKER, Producer, ProducerEffects, ProducerTimer};
use crate::ProduceError;
use crate::client::batch::{BatchId, RequestKind};
use crate::client::{NONE, ProducerTimeout};
use crate::produce::{sequence_after, sequence_precedes};
use crate::time::{SimDuration, millis};

/// The wait before the parts of a split batch are sent. Kafka has none. But time must pass, also on a link
/// without latency.
const SPLIT_BACKOFF: SimDuration = millis(1);

impl Producer {
    /// Handles the response to the oldest request in flight to a broker.
    ///
    /// `metadata_version` is the version in the response, or 0. `errors` has the result of each batch,
    /// in the order of the request. `correlation` is the id of the request's first batch.
    #[inline(always)]
    pub fn on_response(
        &mut self,
        broker: usize,
        correlation: u32,
        metadata_version: u32,
        errors: impl IntoIterator<Item = Option<ProduceError>>,
        effects: &mut impl ProducerEffects,
    ) {
        self.wake(effects);
        self.connections[broker]
            .in_flight
            .complete(&self.batches, correlation);

        match self.batches[correlation].kind {
            RequestKind::Produce => {
                let mut next = correlation;
                for error in errors {
                    let id = next;
                    next = self.batches[id].next_in_request;
                    self.batches[id].error = error;
                    if error == Some(ProduceError::RequestTimedOut) {
                        let batch = &self.batches[id];
                        effects.timed_out(batch.partition, ProducerTimeout::Request, batch.sent);
                    }
                    match error {
                        Some(error) => self.on_attempt_failed(id, error, metadata_version, effects),
                        None => self.on_acknowledged(id, broker, effects),
                    }
                }
            }
            RequestKind::Metadata => {
                self.batches.release(correlation);
                self.on_metadata(metadata_version, effects);
            }
            RequestKind::Versions => {
                self.batches.release(correlation);
                self.on_api_versions(broker);
            }
        }

        if self.needs_rebuild {
            // A client handles all responses that have arrived before it sends anything.
            return self.set_timer(ProducerTimer::Retry, ANY_BROKER, effects.now(), effects);
        }

        if self.has_blocked {
            self.accept_blocked(effects);
        }
        self.send_ready(broker, effects);
        self.run_deferred(effects);
    }

    /// Completes a batch that `broker` has acknowledged, and unblocks the batch that waited for it.
    #[inline(always)]
    fn on_acknowledged(&mut self, id: BatchId, broker: usize, effects: &mut impl ProducerEffects) {
        if !self.batches[id].expired_in_flight {
            self.free_memory(id);
            effects.acknowledged(&self.batches[id]);
        }

        let batch = &self.batches[id];
        let partition = batch.partition;
        let queue = &mut self.queues[partition];
        queue.in_flight -= 1;
        queue.has_ignored_error = false;
        let end_sequence = sequence_after(batch.sequence, batch.records);
        if sequence_precedes(queue.acked_sequence, end_sequence) {
            queue.acked_sequence = end_sequence;
        }
        self.batches.release(id);

        if queue.state == QueueState::AwaitsEarlier && !self.needs_rebuild {
            self.resolve_sequences(partition, effects);
            // The next request to this broker waits until the response has unblocked all its partitions.
            if let Some(leader) = self.make_ready(partition, effects)
                && leader != broker
            {
                self.send_ready(leader, effects);
            }
        }
    }

    /// Retries or fails a batch that was in flight. `metadata_version` is the version in the response, or 0.
    #[cold]
    pub(super) fn on_attempt_failed(
        &mut self,
        id: BatchId,
        error: ProduceError,
        metadata_version: u32,
        effects: &mut impl ProducerEffects,
    ) {
        let batch = self.batches[id];
        let now = effects.now();
        let settings = self.settings;

        self.queues.mark_used(batch.partition);
        let queue = &mut self.queues[batch.partition];
        queue.in_flight -= 1;
        self.needs_rebuild = true;
        self.wants_metadata |= error.means_stale_metadata();
        effects.attempt_failed(&batch, error);

        let is_out_of_order =
            settings.enable_idempotence && error == ProduceError::OutOfOrderSequenceNumber;
        if is_out_of_order && queue.has_ignored_error && !queue.is_unresolved() {
            effects.missed_gap(batch.partition);
        }
        if batch.expired_in_flight {
            self.on_late_error(id, error);
            return self.batches.release(id);
        }

        let mut is_expired =
            settings.rules.delivery_timeout && now >= batch.created + settings.delivery_timeout;
        if is_expired && error.means_not_appended() && self.cut_expired_records(id, effects) {
            is_expired = false;
        }
        let batch = self.batches[id];
        let queue = &mut self.queues[batch.partition];

        let may_split =
            settings.rules.splits_batches && !settings.arrival_is_request && !is_expired;
        if error == ProduceError::MessageTooLarge && batch.records > 1 && may_split {
            return self.split(id, effects);
        }

        // A split counts as an attempt, but uses up no retry.
        let retries = if batch.is_split {
            batch.attempts - 1
        } else {
            batch.attempts
        };
        let may_retry = !is_expired && u32::from(retries) < settings.retries;
        let will_retry = may_retry && (error.is_retriable() || is_out_of_order);
        if !will_retry {
            if settings.enable_idempotence {
                queue.unresolved_sequence = sequence_after(batch.sequence, batch.records);
                // A fatal error leaves a gap. A batch that ran out of time or retries may be in the log.
                let is_fatal = may_retry; // Only the error prevents a retry.
                queue.needs_new_epoch |= is_fatal;
            }
            self.fail(id, error, effects);
            return self.batches.release(id);
        }

        let expected_sequence = if queue.is_unresolved() {
            queue.unresolved_sequence
        } else {
            queue.acked_sequence
        };
        // The broker refused the batch although no earlier one is outstanding, so its log has a gap
        // in the sequence numbers (`TransactionManager.canRetry`).
        if is_out_of_order && batch.sequence == expected_sequence {
            queue.needs_new_epoch = true;
            queue.unresolved_sequence = batch.sequence;
        }

        self.batches[id].may_be_stored |= !error.means_not_appended();
        self.requeue(id, effects);
        // In flight, its records could outlive their timeout until the next scan.
        if self.settings.rules.is_librdkafka {
            self.set_timer(
                ProducerTimer::Expiry,
                ANY_BROKER,
                self.expires_at(id).max(now),
                effects,
            );
        }

        let has_leader_hint =
            settings.rules.leader_discovery && error == ProduceError::NotLeaderOrFollower;
        if has_leader_hint && metadata_version > self.queues[batch.partition].metadata_version {
            self.update_leader(batch.partition, metadata_version, effects);
        }
    }

    /// Handles the error of a batch that has expired in flight, and so has already failed.
    ///
    /// Up to 3.5, `Sender.failBatch` passed every error to `TransactionManager.handleFailedBatch`.
    fn on_late_error(&mut self, id: BatchId, error: ProduceError) {
        let settings = self.settings;
        if !settings.enable_idempotence {
            return;
        }

        let batch = self.batches[id];
        let is_out_of_order = error == ProduceError::OutOfOrderSequenceNumber;
        if settings.rules.drops_late_errors {
            let queue = &mut self.queues[batch.partition];
            queue.has_ignored_error |= !queue.is_unresolved();
        } else if is_out_of_order || u32::from(batch.attempts) < settings.retries {
            self.mark_unresolved(id);
            self.queues[batch.partition].needs_new_epoch = true;
        }
    }

    /// Sends no new batch of the partition until it is known whether the log has this one
    /// (`TransactionManager.markSequenceUnresolved`).
    pub(super) fn mark_unresolved(&mut self, id: BatchId) {
        let batch = &self.batches[id];
        self.queues.mark_used(batch.partition);
        let queue = &mut self.queues[batch.partition];
        let end_sequence = sequence_after(batch.sequence, batch.records);
        if !queue.is_unresolved() || sequence_precedes(queue.unresolved_sequence, end_sequence) {
            queue.unresolved_sequence = end_sequence;
        }
    }

    /// Queues the parts of a batch that was too large. They keep its sequence numbers and its age, and
    /// get all retries (`RecordAccumulator.splitAndReenqueue`).
    fn split(&mut self, id: BatchId, effects: &mut impl ProducerEffects) {
        let whole = self.batches[id];
        // Otherwise Kafka splits into parts of `batch.size`. The batch fits into one, so it stays whole.
        let is_halved = whole.is_split && self.settings.rules.halves_batches;
        let part_records = if is_halved {
            whole.records / 2
        } else {
            whole.records
        };
        let record_bytes = (whole.bytes - self.header_bytes()) / whole.records;
        self.free_memory(id);
        self.batches.release(id);

        // The last part is queued first, because without idempotence `requeue` inserts at the front.
        for start in (0..whole.records).step_by(part_records as usize).rev() {
            let mut part = whole;
            part.records = part_records.min(whole.records - start);
            part.bytes = self.header_bytes() + record_bytes * part.records;
            part.first_record += u64::from(start);
            part.sequence = sequence_after(whole.sequence, start);
            part.is_first_of_epoch &= start == 0;
            part.attempts = 0;
            part.is_split = true;

            if start > 0 {
                effects.created();
            }
            let id = self.batches.add(part);
            self.requeue(id, effects);
        }

        self.queues[whole.partition].retry_at = effects.now() + SPLIT_BACKOFF;
    }

    /// Puts a failed batch back into its queue, and starts its backoff.
    fn requeue(&mut self, id: BatchId, effects: &mut impl ProducerEffects) {
        let batch = &mut self.batches[id];
        batch.attempts = batch.attempts.saturating_add(1);
        batch.sent = effects.now();
        batch.error = None;

        let queue = &mut self.queues[batch.partition];
        queue.retry_at = effects.now() + self.settings.backoff(batch.attempts.into());
        effects.retries();
        // librdkafka always keeps its queue in the order of the records (`rd_kafka_retry_msgq`).
        let keeps_order = self.settings.enable_idempotence || self.settings.rules.is_librdkafka;
        if keeps_order {
            queue.batches.insert_retry(&mut self.batches, id);
        } else {
            // As in Kafka, several failed batches are retried in reverse order.
            queue.batches.push_front(&mut self.batches, id);
        }
        self.ensure_expiry_timer(effects);
    }

    /// Frees the buffer memory of a batch, and reports that it has failed permanently.
    pub(super) fn fail(
        &mut self,
        id: BatchId,
        error: ProduceError,
        effects: &mut impl ProducerEffects,
    ) {
        self.free_memory(id);
        effects.failed(&self.batches[id], error);
    }

    /// Begins a new producer epoch if the log lacks a batch (KIP-360). That is only certain when
    /// nothing of the partition is in flight.
    #[inline(always)]
    pub(super) fn resolve_sequences(&mut self, partition: u32, effects: &mut impl ProducerEffects) {
        let queue = &self.queues[partition];
        if queue.is_unresolved() && queue.in_flight == 0 {
            self.resolve_idle_partition(partition, effects);
        }
    }

    /// Decides whether an unresolved partition with nothing in flight needs a new producer epoch.
    #[cold]
    fn resolve_idle_partition(&mut self, partition: u32, effects: &mut impl ProducerEffects) {
        let queue = &mut self.queues[partition];
        let mut retries: Vec<_> = queue.batches.retries(&self.batches).collect();
        // The responses to the retries will show whether the log has a gap.
        if !queue.needs_new_epoch && !retries.is_empty() {
            return;
        }

        queue.unresolved_sequence = NONE;
        let needs_new_epoch = std::mem::take(&mut queue.needs_new_epoch);
        let is_all_acknowledged = queue.acked_sequence == queue.next_sequence;
        if !needs_new_epoch && is_all_acknowledged {
            return;
        }

        // With new numbers, a batch that is already in the log would be appended again.
        if !self.settings.rules.renumbers_stored_batches
            && let Some(last_stored) = retries
                .iter()
                .rposition(|&id| self.batches[id].may_be_stored)
        {
            for id in retries.drain(..=last_stored) {
                self.queues[partition].batches.pop_front(&self.batches);
                self.fail(id, ProduceError::OutOfOrderSequenceNumber, effects);
                self.batches.release(id);
            }
        }

        self.begin_epoch(partition, retries, effects);
    }

    /// Begins a producer epoch, and gives `retries` its first sequence numbers. Unlike in Kafka, the numbers
    /// do not restart at 0. The first batch of the epoch is marked instead.
    fn begin_epoch(
        &mut self,
        partition: u32,
        retries: Vec<BatchId>,
        effects: &mut impl ProducerEffects,
    ) {
        let queue = &mut self.queues[partition];
        queue.begins_epoch = retries.is_empty();
        queue.acked_sequence = queue.next_sequence;
        queue.has_ignored_error = false;

        for (position, id) in retries.into_iter().enumerate() {
            let batch = &mut self.batches[id];
            batch.sequence = queue.next_sequence;
            batch.is_first_of_epoch = position == 0;
            queue.next_sequence = sequence_after(queue.next_sequence, batch.records);
            if batch.may_be_stored {
                effects.renumbered(batch);
            }
        }
    }
}
