//! Batches become requests.

use super::lane::{Line, Place};
use super::{Producer, ProducerEffects, Timer};
use crate::Acks;
use crate::client::request::{NONE, RequestTable};
use crate::time::SimTime;

impl Producer {
    /// Puts a partition in line for its leader if its first batch may be sent; returns that broker.
    #[inline]
    pub(super) fn put_in_line<W: ProducerEffects>(
        &mut self,
        number: u32,
        now: SimTime,
        requests: &mut RequestTable,
        world: &mut W,
    ) -> Option<u32> {
        let lane = &mut self.lanes[number as usize];
        let Some(first) = lane.queue.front() else {
            lane.place = Place::Idle;
            return None;
        };
        if lane.metadata < self.metadata {
            self.learn_leader(number, self.metadata, now, world);
        }
        let lane = &mut self.lanes[number as usize];
        if lane.leader == NONE {
            lane.place = Place::Leaderless;
            self.wants_metadata = true;
            return None;
        }
        let batch = requests.get(first);
        let retry = batch.attempts > 0;
        if retry && lane.retry_at > now {
            lane.place = Place::Backoff;
            let at = lane.retry_at;
            self.await_retry(at, world);
            return None;
        }
        let only_one = self.settings.max_in_flight == 1 && lane.in_flight > 0;
        if (only_one || retry || lane.unresolved != NONE) && self.must_wait(number, requests) {
            self.lanes[number as usize].place = Place::Blocked;
            return None;
        }
        let lane = &mut self.lanes[number as usize];
        lane.full = self.settings.arrival_is_request
            || retry
            || batch.bytes >= self.settings.batch_size
            || lane.queue.back() != Some(first);
        let broker = lane.leader;
        self.connections[broker as usize].line.push_back(&mut self.lanes, number);
        Some(broker)
    }

    /// Whether the order of batches forbids to send the first one now, because others are in flight or
    /// their fate is unknown.
    #[inline(never)]
    fn must_wait(&self, number: u32, requests: &RequestTable) -> bool {
        let lane = &self.lanes[number as usize];
        if self.settings.max_in_flight == 1 && lane.in_flight > 0 && self.settings.acks != Acks::None {
            return true;
        }
        let Some(first) = lane.queue.front() else { return false };
        if !self.settings.enable_idempotence {
            return false;
        }
        let batch = requests.get(first);
        if lane.new_epoch_due || (batch.attempts == 0 && lane.unresolved != NONE) {
            return true;
        }
        let partition = self.first_partition + number;
        batch.attempts > 0
            && lane.in_flight > 0
            && self.batches_in_flight(requests).any(|other| {
                let other = requests.get(other);
                other.partition == partition && other.sequence < batch.sequence
            })
    }

    /// Sends requests to a broker while some are ready and the connection has room.
    #[inline(always)]
    pub(super) fn send_ready<W: ProducerEffects>(
        &mut self,
        broker: u32,
        now: SimTime,
        requests: &mut RequestTable,
        world: &mut W,
    ) {
        if self.connections[broker as usize].line.len > 0 {
            self.send_in_line(broker, now, requests, world);
        }
    }

    #[inline(never)]
    fn send_in_line<W: ProducerEffects>(
        &mut self,
        broker: u32,
        now: SimTime,
        requests: &mut RequestTable,
        world: &mut W,
    ) {
        while let Some(first) = self.connections[broker as usize].line.front() {
            let connection = &mut self.connections[broker as usize];
            if !connection.is_open() {
                self.reconnect(broker, now, world);
                return;
            }
            if connection.in_flight.len() >= self.settings.max_in_flight {
                return;
            }
            let linger = self.settings.linger;
            if !linger.is_zero() && connection.line.full == 0 && !self.is_full {
                let oldest =
                    self.lanes[first as usize].queue.front().expect("a partition in line has a batch");
                let due = requests.get(oldest).created + linger;
                if due > now {
                    if connection.linger.needs(due) {
                        world.schedule(Timer::Linger, broker, due);
                    }
                    return;
                }
            }
            self.send_request(broker, now, requests, world);
        }
    }

    /// Sends the first batch of each partition in line, as many as one request may have.
    #[inline]
    fn send_request<W: ProducerEffects>(
        &mut self,
        broker: u32,
        now: SimTime,
        requests: &mut RequestTable,
        world: &mut W,
    ) {
        let in_line = self.connections[broker as usize].line.len;
        let most = if self.settings.arrival_is_request { 1 } else { in_line };
        let (mut first, mut last, mut bytes) = (NONE, NONE, 0u64);
        for _ in 0..most {
            let Some(number) = self.connections[broker as usize].line.front() else { break };
            let lane = &mut self.lanes[number as usize];
            let next = lane.queue.front().expect("a partition in line has a batch");
            let batch = requests.get_mut(next);
            bytes += u64::from(batch.bytes);
            if first != NONE && bytes > u64::from(self.settings.max_request_size) {
                break;
            }
            self.connections[broker as usize].line.pop_front(&self.lanes);
            let lane = &mut self.lanes[number as usize];
            lane.send(batch, now);
            lane.queue.pop_front(requests);
            if first != NONE {
                requests.get_mut(last).more = next;
            } else {
                first = next;
                if self.settings.acks != Acks::None {
                    self.connections[broker as usize].note_sent(
                        (broker, first),
                        now,
                        &self.settings,
                        requests,
                        world,
                    );
                }
            }
            last = next;
            self.put_in_line(number, now, requests, world);
            self.turn = number + 1;
        }
        if self.settings.acks == Acks::None {
            self.complete_unacknowledged(first, now, requests, world);
        }
        world.send(requests, first, broker, now);
    }

    /// With acks=0 a request is complete as soon as it is sent.
    fn complete_unacknowledged<W: ProducerEffects>(
        &mut self,
        first: u32,
        now: SimTime,
        requests: &RequestTable,
        world: &mut W,
    ) {
        let mut next = first;
        while next != NONE {
            let batch = requests.get(next);
            self.free_bytes += self.memory_of(batch.bytes);
            self.lanes[(batch.partition - self.first_partition) as usize].in_flight -= 1;
            world.acknowledged(batch, now);
            next = batch.more;
        }
    }

    /// Puts all partitions in line anew, after leaders or batches have changed places.
    #[cold]
    pub(super) fn rearrange<W: ProducerEffects>(
        &mut self,
        now: SimTime,
        requests: &mut RequestTable,
        world: &mut W,
    ) {
        self.disturbed = false;
        for connection in &mut self.connections {
            connection.line = Line::EMPTY;
        }
        let (turn, count) = (self.turn, self.lanes.len() as u32);
        for number in (0..count).map(|step| (turn + step) % count) {
            self.resolve_sequences(number, requests);
            self.put_in_line(number, now, requests, world);
        }
        for broker in 0..self.connections.len() as u32 {
            self.send_ready(broker, now, requests, world);
        }
    }
}
