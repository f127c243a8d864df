//! Records become batches.

use super::lane::Place;
use super::{Blocked, Producer, ProducerEffects, Timer};
use crate::client::request::{Request, RequestTable};
use crate::time::SimTime;

impl Producer {
    /// How many times the application has handed over records that wait for memory.
    pub fn blocked(&self) -> usize {
        self.blocked.len()
    }

    /// The application hands over records for one partition.
    #[inline]
    pub fn append<W: ProducerEffects>(
        &mut self,
        partition: u32,
        (records, record_bytes): (u32, u32),
        now: SimTime,
        requests: &mut RequestTable,
        world: &mut W,
    ) {
        let left = match self.is_full {
            true => records,
            false => self.accept(partition, (records, record_bytes), now, requests, world),
        };
        if left > 0 {
            self.block(Blocked { since: now, partition, records: left, record_bytes }, now, requests, world);
        }
        self.settle(now, requests, world);
    }

    /// Puts records into batches as long as there is memory; returns how many are left.
    #[inline(always)]
    fn accept<W: ProducerEffects>(
        &mut self,
        partition: u32,
        (records, record_bytes): (u32, u32),
        now: SimTime,
        requests: &mut RequestTable,
        world: &mut W,
    ) -> u32 {
        let (mut left, mut most) = (records, records);
        if !self.settings.arrival_is_request {
            left -= self.fill_last_batch(partition, (records, record_bytes), now, requests, world);
            most = (self.settings.batch_size / record_bytes).max(1);
        }
        while left > 0 {
            let count = left.min(most);
            let bytes = count * record_bytes;
            if self.memory_of(bytes) > self.free_bytes {
                break;
            }
            let mut batch = Request::produce(partition, count, bytes, now);
            batch.first_record = self.number_records(partition, count, now, world);
            if !self.expiry.is_pending() {
                self.await_expiry(now + self.lifetime(), world);
            }
            self.free_bytes -= self.memory_of(bytes);
            world.created(&batch, now);
            let batch = requests.add(batch);
            self.enqueue(self.lane_of(partition), batch, now, requests, world);
            left -= count;
        }
        left
    }

    /// Counts records that go into a batch; returns the number of the first one.
    #[inline]
    fn number_records<W: ProducerEffects>(
        &mut self,
        partition: u32,
        records: u32,
        now: SimTime,
        world: &mut W,
    ) -> u64 {
        world.accepted(partition, records, self.is_full, now);
        let count = &mut self.lanes[(partition - self.first_partition) as usize].records;
        std::mem::replace(count, *count + u64::from(records))
    }

    /// Adds records to the newest batch of a partition if it has room; returns how many.
    #[inline]
    fn fill_last_batch<W: ProducerEffects>(
        &mut self,
        partition: u32,
        (records, record_bytes): (u32, u32),
        now: SimTime,
        requests: &mut RequestTable,
        world: &mut W,
    ) -> u32 {
        let lane = &mut self.lanes[(partition - self.first_partition) as usize];
        let Some(last) = lane.queue.back() else { return 0 };
        let batch = requests.get_mut(last);
        if batch.attempts > 0 {
            return 0;
        }
        let count = records.min(self.settings.batch_size.saturating_sub(batch.bytes) / record_bytes);
        batch.records += count;
        batch.bytes += count * record_bytes;
        if count > 0 {
            self.number_records(partition, count, now, world);
        }
        if batch.bytes >= self.settings.batch_size {
            self.stop_lingering(partition - self.first_partition, now, requests, world);
        }
        count
    }

    /// The first batch of a partition gets no more records.
    #[inline]
    fn stop_lingering<W: ProducerEffects>(
        &mut self,
        number: u32,
        now: SimTime,
        requests: &mut RequestTable,
        world: &mut W,
    ) {
        let lane = &mut self.lanes[number as usize];
        // After a disturbance the lane may have another leader, and all lines are about to be rebuilt.
        if lane.place == Place::InLine && !lane.full && !self.disturbed {
            lane.full = true;
            let broker = lane.leader;
            self.connections[broker as usize].line.full += 1;
            self.send_ready(broker, now, requests, world);
        }
    }

    /// A new batch joins the queue of its partition, and is sent if nothing holds it back.
    #[inline(never)]
    fn enqueue<W: ProducerEffects>(
        &mut self,
        number: u32,
        batch: u32,
        now: SimTime,
        requests: &mut RequestTable,
        world: &mut W,
    ) {
        if self.lanes[number as usize].place == Place::Idle {
            self.resolve_sequences(number, requests);
        }
        let lane = &mut self.lanes[number as usize];
        lane.queue.push_back(requests, batch);
        if lane.place != Place::Idle {
            self.stop_lingering(number, now, requests, world);
        } else if let Some(broker) = self.put_in_line(number, now, requests, world) {
            self.send_ready(broker, now, requests, world);
        }
        if self.lanes[number as usize].queue.back() == Some(batch) {
            world.waits(requests, batch, now);
        }
    }

    /// What a batch takes of `buffer.memory`.
    #[inline]
    pub(super) fn memory_of(&self, bytes: u32) -> u64 {
        u64::from(bytes.max(self.batch_memory))
    }

    /// Records wait for memory. While they do, no batch lingers.
    #[cold]
    fn block<W: ProducerEffects>(
        &mut self,
        records: Blocked,
        now: SimTime,
        requests: &mut RequestTable,
        world: &mut W,
    ) {
        world.blocked(records.partition, records.records, now);
        if self.settings.max_block.is_zero() {
            records.refuse(now, world);
            return;
        }
        if !self.is_full {
            self.await_retry(now + self.settings.max_block, world);
        }
        self.is_full = true;
        self.blocked.push_back(records);
        for broker in 0..self.connections.len() as u32 {
            self.send_ready(broker, now, requests, world);
        }
    }

    /// Memory is free again.
    #[cold]
    pub(super) fn accept_blocked<W: ProducerEffects>(
        &mut self,
        now: SimTime,
        requests: &mut RequestTable,
        world: &mut W,
    ) {
        while let Some(first) = self.blocked.front().copied() {
            let left =
                self.accept(first.partition, (first.records, first.record_bytes), now, requests, world);
            if left > 0 {
                if let Some(first) = self.blocked.front_mut() {
                    first.records = left;
                }
                return;
            }
            self.blocked.pop_front();
        }
        self.is_full = false;
    }

    /// Gives up records that have waited for memory for `max.block.ms`.
    pub(super) fn refuse_blocked<W: ProducerEffects>(&mut self, now: SimTime, world: &mut W) {
        while let Some(first) = self.blocked.front().copied() {
            let due = first.since + self.settings.max_block;
            if due > now {
                self.await_retry(due, world);
                return;
            }
            first.refuse(now, world);
            self.blocked.pop_front();
        }
        self.is_full = false;
    }

    pub(super) fn await_retry<W: ProducerEffects>(&mut self, at: SimTime, world: &mut W) {
        if self.retry.needs(at) {
            world.schedule(Timer::Retry, 0, at);
        }
    }
}
