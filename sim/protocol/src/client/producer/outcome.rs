//! What becomes of batches that were sent.

use super::lane::Place;
use super::{Producer, ProducerEffects};
use crate::ProduceError;
use crate::client::request::{NONE, Request, RequestKind, RequestTable};
use crate::time::SimTime;

impl Producer {
    #[inline(always)]
    fn succeeded<W: ProducerEffects>(&mut self, batch: &Request, now: SimTime, world: &mut W) {
        let lane = &mut self.lanes.as_mut_slice()[(batch.partition - self.first_partition) as usize];
        lane.in_flight -= 1;
        lane.acked_sequence = lane.acked_sequence.max(batch.sequence + batch.records);
        if !batch.is_given_up() {
            self.free_bytes += self.memory_of(batch.bytes);
            world.acknowledged(batch, now);
        }
    }

    /// A broker has answered a request. Its batches belong to the producer again.
    #[inline(always)]
    pub fn answered<W: ProducerEffects>(
        &mut self,
        broker: u32,
        request: u32,
        now: SimTime,
        requests: &mut RequestTable,
        world: &mut W,
    ) {
        self.connections[broker as usize].in_flight.answered(requests, request);
        if requests.get(request).kind() == RequestKind::Produce {
            let mut next = request;
            while next != NONE {
                let batch = next;
                next = requests.get(batch).more;
                self.batch_answered(batch, now, requests, world);
            }
        } else {
            self.control_answered(broker, request, now, requests, world);
        }
        if self.disturbed {
            // A client takes all answers that have arrived before it sends anything.
            self.await_retry(now, world);
            return;
        }
        if self.is_full {
            self.accept_blocked(now, requests, world);
        }
        self.send_ready(broker, now, requests, world);
        self.settle(now, requests, world);
    }

    #[inline(always)]
    fn batch_answered<W: ProducerEffects>(
        &mut self,
        number: u32,
        now: SimTime,
        requests: &mut RequestTable,
        world: &mut W,
    ) {
        let batch = requests.get(number);
        let lane_number = self.lane_of(batch.partition);
        let lane = &mut self.lanes[lane_number as usize];
        if let Some(error) = batch.error {
            lane.in_flight -= 1;
            self.attempt_failed(number, error, now, requests, world);
            return;
        }
        let blocked = lane.place == Place::Blocked;
        self.succeeded(batch, now, world);
        requests.release(number);
        // Its partition waited for this batch.
        if blocked && !self.disturbed {
            self.resolve_sequences(lane_number, requests);
            if let Some(broker) = self.put_in_line(lane_number, now, requests, world) {
                self.send_ready(broker, now, requests, world);
            }
        }
    }

    /// An attempt to send a batch has failed: it is tried again, or its records fail.
    #[cold]
    pub(super) fn attempt_failed<W: ProducerEffects>(
        &mut self,
        number: u32,
        error: ProduceError,
        now: SimTime,
        requests: &mut RequestTable,
        world: &mut W,
    ) {
        self.disturbed = true;
        self.wants_metadata |= error.means_stale_metadata();
        world.attempt_failed(requests, number, error, now);
        let batch = requests.get_mut(number);
        if batch.is_given_up() {
            requests.release(number);
            return;
        }
        let lane_number = batch.partition - self.first_partition;
        let expired =
            self.settings.rules.delivery_timeout && now >= batch.created + self.settings.delivery_timeout;
        let again = !expired
            && u32::from(batch.attempts) < self.settings.retries
            && (error.is_retriable()
                || self.settings.enable_idempotence && self.retries_sequence(batch, error));
        let batch = requests.get_mut(number);
        if !again {
            let failed = *batch;
            // Nobody knows whether a batch without retries left was appended; any other was not.
            let lane = &mut self.lanes[lane_number as usize];
            if self.settings.enable_idempotence {
                lane.unresolved = failed.sequence + failed.records;
                lane.new_epoch_due |= !expired && u32::from(failed.attempts) < self.settings.retries;
            }
            self.fail(number, error, now, requests, world);
            requests.release(number);
            return;
        }
        batch.attempts = batch.attempts.saturating_add(1);
        batch.sent = now;
        batch.error = None;
        let metadata = if error == ProduceError::NotLeaderOrFollower { batch.metadata() } else { 0 };
        let retry_at = now + self.settings.backoff(batch.attempts.into());
        world.retries(requests, number, retry_at, now);
        if !self.expiry.is_pending() {
            self.await_expiry(now + self.lifetime(), world);
        }
        let lane = &mut self.lanes[lane_number as usize];
        lane.retry_at = retry_at;
        if self.settings.enable_idempotence {
            lane.queue.insert_retry(requests, number);
        } else {
            // As in Kafka, several failed batches come back in reverse order.
            lane.queue.push_front(requests, number);
        }
        if self.settings.rules.leader_discovery && metadata > lane.metadata {
            self.learn_leader(lane_number, metadata, now, world);
        }
    }

    pub(super) fn fail<W: ProducerEffects>(
        &mut self,
        batch: u32,
        error: ProduceError,
        now: SimTime,
        requests: &RequestTable,
        world: &mut W,
    ) {
        self.free_bytes += self.memory_of(requests.get(batch).bytes);
        world.failed(requests, batch, error, now);
    }

    /// Whether an idempotent producer retries after an error that others do not retry.
    fn retries_sequence(&mut self, batch: &Request, error: ProduceError) -> bool {
        if error != ProduceError::OutOfOrderSequenceNumber {
            return false;
        }
        let lane = &mut self.lanes[(batch.partition - self.first_partition) as usize];
        let is_next = match lane.unresolved {
            NONE => batch.sequence == lane.acked_sequence,
            unresolved => batch.sequence == unresolved,
        };
        // All before it were acknowledged, and yet one is missing.
        if is_next {
            lane.new_epoch_due = true;
            lane.unresolved = batch.sequence;
        }
        true
    }

    /// Once nothing of a partition is in flight, its producer knows whether a batch is missing in the
    /// log. If so, it begins a new epoch, in which sequence numbers start again.
    pub(super) fn resolve_sequences(&mut self, number: u32, requests: &mut RequestTable) {
        let lane = &mut self.lanes[number as usize];
        if lane.unresolved == NONE || lane.in_flight > 0 {
            return;
        }
        let queue = lane.queue.iter(requests);
        let retries: Vec<u32> = queue.take_while(|&batch| requests.get(batch).attempts > 0).collect();
        if !lane.new_epoch_due {
            if !retries.is_empty() {
                return;
            }
            if lane.acked_sequence == lane.next_sequence {
                lane.unresolved = NONE;
                return;
            }
        }
        lane.unresolved = NONE;
        lane.new_epoch_due = false;
        lane.first_of_epoch = retries.is_empty();
        lane.acked_sequence = lane.next_sequence;
        for (position, number) in retries.into_iter().enumerate() {
            let batch = requests.get_mut(number);
            batch.sequence = lane.next_sequence;
            batch.set_first_of_epoch(position == 0);
            lane.next_sequence += batch.records;
        }
    }
}
