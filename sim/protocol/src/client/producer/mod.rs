//! Kafka's producer: its accumulator, its sender, and its connections.

mod accumulate;
mod connections;
mod expire;
mod lane;
mod outcome;
mod send;
#[cfg(test)]
mod tests;

use self::connections::{Connection, Refresh};
use self::lane::Lane;
use super::metadata::Leader;
use super::request::{Request, RequestTable};
use super::settings::ProducerSettings;
use super::timer::Deadline;
use crate::ProduceError;
use crate::time::{SimDuration, SimTime};
use smallvec::SmallVec;
use std::collections::VecDeque;

/// Timers of a producer. [`Producer::timer`] must be called at their time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum Timer {
    /// `linger.ms` ends for a partition of a broker.
    Linger,
    /// A request to a broker may have timed out, or it is time to connect again.
    Connection,
    /// The backoff of a batch ends, or a record has waited too long for memory.
    Retry,
    /// A batch may have reached `delivery.timeout.ms`.
    Expiry,
    Metadata,
}

/// What a producer does to the world around it.
pub trait ProducerEffects {
    /// Sends a request on the current connection to a broker, and notes in it which that is. With
    /// acks=0 nobody waits for an answer, and the request belongs to the world from now on.
    fn send(&mut self, requests: &mut RequestTable, request: u32, broker: u32, now: SimTime);

    /// Opens a new connection; [`Producer::connected`] or [`Producer::disconnected`] follows, unless
    /// the network is silent.
    fn connect(&mut self, broker: u32, now: SimTime);

    /// The producer gives up on the answer to a batch and goes on with a copy of it.
    fn abandoned(&mut self, requests: &RequestTable, batch: u32, now: SimTime) {
        let _ = (requests, batch, now);
    }

    /// Closes the current connection and leaves the requests in flight on it, the oldest first, to
    /// the world. The broker may have read some of them already.
    fn close(&mut self, requests: &mut RequestTable, broker: u32, in_flight: &[u32], now: SimTime);

    /// `broker` is 0 for timers that are not about one.
    fn schedule(&mut self, timer: Timer, broker: u32, at: SimTime);

    /// The leader of a partition in the metadata with this number.
    fn leader(&self, metadata: u32, partition: u32) -> Option<Leader>;

    /// Records go into a batch. `was_blocked`: they are the oldest that waited for memory.
    fn accepted(&mut self, partition: u32, records: u32, was_blocked: bool, now: SimTime);

    /// Records begin to wait for `buffer.memory`.
    fn blocked(&mut self, partition: u32, records: u32, now: SimTime);

    /// There is a new batch.
    fn created(&mut self, batch: &Request, now: SimTime);

    /// A new batch cannot be sent yet.
    fn waits(&mut self, requests: &RequestTable, batch: u32, now: SimTime) {
        let _ = (requests, batch, now);
    }

    /// The records of a batch are acknowledged, or, with acks=0, sent.
    fn acknowledged(&mut self, batch: &Request, now: SimTime);

    /// An attempt to send a batch has failed.
    fn attempt_failed(&mut self, requests: &RequestTable, batch: u32, error: ProduceError, now: SimTime);

    /// A batch will be sent again, not before `at`.
    fn retries(&mut self, requests: &RequestTable, batch: u32, at: SimTime, now: SimTime) {
        let _ = (requests, batch, at, now);
    }

    /// The records of a batch have failed for good.
    fn failed(&mut self, requests: &RequestTable, batch: u32, error: ProduceError, now: SimTime);

    /// Records have waited `max.block.ms` for memory and were never accepted.
    fn refused(&mut self, partition: u32, records: u32, bytes: u64, now: SimTime);
}

/// Records that wait for `buffer.memory`.
#[derive(Clone, Copy, Debug)]
struct Blocked {
    since: SimTime,
    partition: u32,
    records: u32,
    record_bytes: u32,
}

impl Blocked {
    fn refuse<W: ProducerEffects>(&self, now: SimTime, world: &mut W) {
        let bytes = u64::from(self.records) * u64::from(self.record_bytes);
        world.refused(self.partition, self.records, bytes, now);
    }
}

/// One producer, which sends to a range of partitions.
///
/// What every record needs stands first, up to the first settings.
#[derive(Clone, Debug)]
#[repr(C)]
pub struct Producer {
    /// Free bytes of `buffer.memory`.
    free_bytes: u64,
    first_partition: u32,
    /// Number of the newest metadata it has.
    metadata: u32,
    expiry: Deadline,
    /// Something failed or moved: partitions have to be put in line anew.
    disturbed: bool,
    /// Metadata is needed, and nobody has been asked for it yet.
    wants_metadata: bool,
    /// Records wait for memory.
    is_full: bool,
    /// What a batch takes at least of `buffer.memory`: Kafka allocates the full `batch.size`.
    batch_memory: u32,
    settings: ProducerSettings,
    retry: Deadline,
    /// Those records.
    blocked: VecDeque<Blocked>,
    /// The partition that is first in line after a disturbance.
    turn: u32,
    refresh: Refresh,
    // Inline, because following a pointer is a cache miss when there are thousands of producers.
    lanes: SmallVec<[Lane; 1]>,
    connections: SmallVec<[Connection; 3]>,
}

impl Producer {
    /// A producer that has been running for a while: it is connected to all brokers and has metadata.
    pub fn new(
        mut settings: ProducerSettings,
        partitions: std::ops::Range<u32>,
        brokers: u32,
        metadata: u32,
    ) -> Self {
        if settings.arrival_is_request {
            settings.linger = SimDuration::ZERO;
        }
        Producer {
            free_bytes: settings.buffer_memory,
            lanes: vec![Lane::NEW; partitions.len()].into(),
            connections: vec![Connection::OPEN; brokers as usize].into(),
            first_partition: partitions.start,
            metadata,
            expiry: Deadline::NONE,
            disturbed: false,
            wants_metadata: false,
            is_full: false,
            batch_memory: if settings.arrival_is_request { 0 } else { settings.batch_size },
            settings,
            retry: Deadline::NONE,
            blocked: VecDeque::new(),
            turn: 0,
            refresh: Refresh::default(),
        }
    }

    /// Replaces its metadata, even by older ones.
    pub fn set_metadata(&mut self, metadata: u32) {
        self.metadata = metadata;
    }

    /// Starts the clock of `metadata.max.age.ms`.
    pub fn start<W: ProducerEffects>(&mut self, now: SimTime, world: &mut W) {
        self.await_metadata_age(now, world);
    }

    #[inline]
    pub fn settings(&self) -> &ProducerSettings {
        &self.settings
    }

    /// A timer that this producer has scheduled is due.
    pub fn timer<W: ProducerEffects>(
        &mut self,
        (timer, broker): (Timer, u32),
        now: SimTime,
        requests: &mut RequestTable,
        world: &mut W,
    ) {
        match timer {
            Timer::Linger => {
                if self.connections[broker as usize].linger.is_due(now) {
                    self.send_ready(broker, now, requests, world);
                }
            }
            Timer::Connection => {
                if self.connections[broker as usize].deadline.is_due(now) {
                    self.connection_due(broker, now, requests, world);
                }
            }
            Timer::Retry => {
                if self.retry.is_due(now) {
                    self.refuse_blocked(now, world);
                    self.disturbed = true;
                }
            }
            Timer::Expiry => {
                if self.expiry.is_due(now) {
                    self.expire(now, requests, world);
                }
            }
            Timer::Metadata => {
                if self.refresh.timer.is_due(now) {
                    self.wants_metadata = true;
                }
            }
        }
        self.settle(now, requests, world);
    }

    /// Finishes what an input has left to do. Usually nothing.
    #[inline]
    fn settle<W: ProducerEffects>(&mut self, now: SimTime, requests: &mut RequestTable, world: &mut W) {
        if self.disturbed {
            self.rearrange(now, requests, world);
            self.accept_blocked(now, requests, world);
        }
        if self.wants_metadata {
            self.ask_for_metadata(now, requests, world);
        }
    }

    #[inline]
    pub fn first_partition(&self) -> u32 {
        self.first_partition
    }

    /// The place of a partition among those that this producer sends to.
    #[inline]
    pub fn lane_of(&self, partition: u32) -> u32 {
        partition - self.first_partition
    }
}
