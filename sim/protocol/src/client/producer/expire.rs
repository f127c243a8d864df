//! Fails batches at their delivery timeout (KIP-91), or when the producer is closed.
//!
//! One timer serves all batches. A queued batch that expires is released immediately. A batch in flight
//! is reported as failed too, but stays in its request until a response arrives or the connection closes.
//!
//! librdkafka forms a batch only when it sends it, so each queued record expires by itself (`rd_kafka_msgq_age_scan`).
//! Here the expired records leave their batch instead, unless a leader may already have appended that batch.

use std::collections::VecDeque;

use super::{ANY_BROKER, Producer, ProducerEffects, ProducerTimer};
use crate::ProduceError;
use crate::client::ProducerTimeout;
use crate::client::batch::{BatchId, RequestKind};
use crate::produce::sequence_after;
use crate::time::{SimDuration, SimTime};

/// The shortest time between two cuts of one batch. It bounds the events at a high rate.
const CUT_INTERVAL: SimDuration = SimDuration::from_millis(10);

/// Records that have joined a queued batch of librdkafka after its first ones.
#[derive(Clone, Copy, Debug)]
pub(super) struct Arrival {
    pub at: SimTime,
    /// See [`ProducerBatch::first_record`](crate::client::ProducerBatch::first_record).
    pub first_record: u64,
}

impl Producer {
    /// Returns the time after which a batch expires. Before 2.1 only the wait in the queue counts.
    #[inline]
    fn lifetime(&self) -> SimDuration {
        if self.settings.rules.delivery_timeout {
            self.settings.delivery_timeout
        } else {
            self.settings.request_timeout
        }
    }

    /// Sets the expiry timer for a batch that is queued now, unless an earlier one is pending.
    #[inline]
    pub(super) fn ensure_expiry_timer(&mut self, effects: &mut impl ProducerEffects) {
        if !self.expiry.is_pending() {
            self.set_timer(
                ProducerTimer::Expiry,
                ANY_BROKER,
                effects.now() + self.lifetime(),
                effects,
            );
        }
    }

    pub(super) fn expires_at(&self, id: BatchId) -> SimTime {
        let batch = &self.batches[id];
        let since = if self.settings.rules.delivery_timeout {
            batch.created
        } else {
            batch.sent
        };
        since + self.lifetime()
    }

    /// Fails all expired batches, and sets the timer for the next one.
    #[cold]
    pub(super) fn expire(&mut self, effects: &mut impl ProducerEffects) {
        let mut next_expiry = SimTime::MAX;
        let mut partitions = self.queues.partitions.clone();
        while let Some(partition) = self.queues.next_used(&mut partitions) {
            while let Some(id) = self.queues[partition].batches.front() {
                if self.expires_at(id) > effects.now() {
                    next_expiry = next_expiry.min(self.expires_at(id));
                    break;
                }
                if self.cut_expired_records(id, effects) {
                    let due = self.expires_at(id).max(effects.now() + CUT_INTERVAL);
                    next_expiry = next_expiry.min(due);
                    break;
                }
                self.queues[partition].batches.pop_front(&self.batches);
                self.fail_expired(id, effects);
                self.batches.release(id);
            }
        }

        if self.settings.rules.delivery_timeout {
            next_expiry = next_expiry.min(self.expire_in_flight(effects.now(), effects));
        }

        // librdkafka gives up a request together with its first record (`rd_kafka_ProduceRequest`).
        if self.settings.rules.is_librdkafka {
            for broker in 0..self.connections.len() {
                if self
                    .batches_sent_to(broker)
                    .any(|batch| batch.expired_in_flight)
                {
                    self.close(broker, ProduceError::RequestTimedOut, effects);
                }
            }
        }

        self.set_timer(ProducerTimer::Expiry, ANY_BROKER, next_expiry, effects);
        self.needs_rebuild = true;
    }

    /// Returns the later arrivals of a batch of librdkafka, oldest first.
    pub(super) fn arrivals(&mut self, id: BatchId) -> &mut VecDeque<Arrival> {
        let count = self.later_arrivals.len().max(id as usize + 1);
        self.later_arrivals.resize_with(count, VecDeque::new);
        &mut self.later_arrivals[id as usize]
    }

    /// Fails only the expired records of an expired batch that is not in flight. Returns whether the batch has any
    /// other records, and may keep them. If not, it changes nothing that counts.
    pub(super) fn cut_expired_records(
        &mut self,
        id: BatchId,
        effects: &mut impl ProducerEffects,
    ) -> bool {
        let whole = self.batches[id];
        if !self.settings.rules.is_librdkafka || whole.may_be_stored {
            return false;
        }
        let expired_until = effects.now() - self.lifetime();
        let arrivals = self.arrivals(id);
        arrivals.drain(..arrivals.partition_point(|arrival| arrival.at <= expired_until));
        let Some(rest) = arrivals.pop_front() else {
            return false;
        };

        let records = (rest.first_record - whole.first_record) as u32;
        let bytes = (whole.bytes - self.header_bytes()) / whole.records * records;
        let batch = &mut self.batches[id];
        batch.created = rest.at;
        batch.first_record = rest.first_record;
        batch.sequence = sequence_after(whole.sequence, records);
        batch.records -= records;
        batch.bytes -= bytes;

        let mut expired = whole;
        expired.records = records;
        expired.bytes = self.header_bytes() + bytes;
        let expired = self.batches.add(expired);
        effects.created();
        self.fail_expired(expired, effects);
        self.batches.release(expired);
        true
    }

    /// Fails the batches in flight that expire by `until`. Returns when the next one expires.
    fn expire_in_flight(&mut self, until: SimTime, effects: &mut impl ProducerEffects) -> SimTime {
        let mut next_expiry = SimTime::MAX;
        let can_expire = |&id: &BatchId| {
            self.batches[id].kind == RequestKind::Produce && !self.batches[id].expired_in_flight
        };
        let mut expired = Vec::new();
        for id in self.batches_in_flight().filter(can_expire) {
            let first_scan = self.batches[id].sent + self.settings.rules.request_scan_interval();
            let expires_at = self.expires_at(id).max(first_scan);
            if expires_at > until {
                next_expiry = next_expiry.min(expires_at);
            } else {
                expired.push(id);
            }
        }

        for id in expired {
            self.batches[id].expired_in_flight = true;
            self.fail_expired(id, effects);
        }
        next_expiry
    }

    /// Fails every record that has no outcome yet, as `KafkaProducer.close(Duration.ZERO)` does. A
    /// broker may still append those in flight. The producer then accepts new records.
    pub fn abort(&mut self, effects: &mut impl ProducerEffects) {
        self.has_blocked = false;
        while let Some(first) = self.blocked.front() {
            effects.refused(first.partition, first.records);
            self.blocked.remove(first.records);
        }

        // Every batch expires by the end of time, so this fails all that are in flight.
        self.expire_in_flight(SimTime::MAX, effects);
        for broker in 0..self.connections.len() {
            if self.connections[broker].in_flight.count > 0 {
                self.close(broker, ProduceError::NetworkException, effects);
            }
        }

        for partition in self.queues.partitions.clone() {
            while let Some(id) = self.queues[partition].batches.pop_front(&self.batches) {
                self.fail_expired(id, effects);
                self.batches.release(id);
            }

            // The producer that replaces a closed one has another id, so it does not continue the sequence numbers.
            if self.settings.enable_idempotence {
                self.queues.mark_used(partition);
                let queue = &mut self.queues[partition];
                queue.needs_new_epoch = true;
                queue.unresolved_sequence = queue.next_sequence;
            }
        }

        self.needs_rebuild = true;
        self.run_deferred(effects);
    }

    /// Reports an expired or aborted batch as failed. Only an expired one also reports its timeout.
    fn fail_expired(&mut self, id: BatchId, effects: &mut impl ProducerEffects) {
        self.wake(effects);

        let batch = &self.batches[id];
        if self.expires_at(id) <= effects.now() {
            let setting = if self.settings.rules.delivery_timeout {
                ProducerTimeout::Delivery
            } else {
                ProducerTimeout::Request
            };
            let since = self.expires_at(id) - self.lifetime();
            effects.timed_out(batch.partition, setting, since);
        }

        // An attempt may have been appended. Kafka thinks only of earlier ones (`ProducerBatch.inRetry`).
        // Our fix leaves transactional producers as they are, and those are not simulated.
        let was_sent = batch.attempts > 0
            || (batch.expired_in_flight && self.settings.rules.resolves_first_attempts);
        if self.settings.enable_idempotence && was_sent {
            self.mark_unresolved(id);
        }

        self.fail(id, ProduceError::RequestTimedOut, effects);
    }
}
