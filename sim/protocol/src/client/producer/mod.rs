//! Kafka's Java producer: `RecordAccumulator`, `Sender` and `NetworkClient`.
//!
//! A record passes through `accumulate` (into a batch), `queue`, `send` (into a request) and `outcome`
//! or `expire`. `connections` opens and closes connections, `poll` notices their timeouts, and `refresh`
//! requests metadata.
//!
//! Each broker has a *ready list*: the partitions that it leads and whose first batch may be sent.
//! A *metadata version* identifies the leaders at one time; see [`VersionedLeaders`](super::VersionedLeaders).
//!
//! A handler can defer work by setting a flag, such as `needs_rebuild` or `wants_metadata`.
//! `run_deferred` then does that work once, however many batches have asked for it.
//!
//! # Simplifications
//!
//! - A real client can have one more connection from its start, and may then find a new leader sooner.
//! - A producer with `acks=0` never waits for its socket.
//! - The sticky partitioner has its default settings. Producers from 0.11 on split oversized batches even for older
//!   brokers.
//! - Sequence numbers do not restart in a new producer epoch, and producers before 2.5 also begin new epochs. The
//!   brokers' version decides whether they have the bug `renumbered-duplicates`.

mod accumulate;
mod blocked;
mod connections;
mod expire;
mod outcome;
mod pending;
mod poll;
mod queue;
mod refresh;
mod send;
mod sticky;
#[cfg(test)]
mod tests;

use std::collections::VecDeque;

use self::blocked::BlockedQueue;
pub use self::blocked::Shortage;
use self::connections::{Connection, State};
pub use self::pending::{PendingRecord, RecordStage};
use self::queue::PartitionQueues;
use self::refresh::MetadataRefresh;
pub use self::sticky::StickyPartitioner;
use super::batch::{BatchTable, ProducerBatch, RequestKind};
use super::limits::{ProducerTimeout, SizeLimit};
use super::metadata::Leader;
use super::settings::ProducerSettings;
use super::timer::Deadline;
use crate::ProduceError;
use crate::time::{SimDuration, SimTime};

/// The metadata version of a producer or a response that has no metadata.
const NO_METADATA: u32 = 0;

/// The `broker` argument for a timer that belongs to no connection. Its handler ignores the value.
const ANY_BROKER: usize = 0;

/// A timer of a producer. The caller passes it to [`Producer::on_timer`] at its time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProducerTimer {
    /// `linger.ms` ends for a partition of a broker.
    Linger,
    /// A request to a broker may have timed out, or the reconnect backoff ends.
    Connection,
    /// The backoff of a batch ends, or a record has been blocked for `max.block.ms`.
    Retry,
    /// A batch may have reached `delivery.timeout.ms`.
    Expiry,
    /// A metadata request is due, because `metadata.max.age.ms` or a backoff has passed.
    Metadata,
}

/// The environment of a producer: its clock, network and timers, and callbacks that report its progress.
pub trait ProducerEffects {
    /// Returns the virtual time, which stands still during one call of the producer.
    fn now(&self) -> SimTime;

    /// Sends a request on the current connection to a broker. The response must repeat `correlation`.
    /// `batches` is empty unless it is a produce request.
    fn send<'a>(
        &mut self,
        broker: usize,
        kind: RequestKind,
        correlation: u32,
        batches: impl Iterator<Item = &'a ProducerBatch>,
    );

    /// Opens a new connection. [`Producer::on_connected`] or [`Producer::on_disconnected`] follows,
    /// unless the network drops the attempt.
    fn connect(&mut self, broker: usize);

    /// Closes the current connection. The broker may still process the requests in flight.
    fn close(&mut self, broker: usize);

    /// Schedules a call of [`Producer::on_timer`] at `at`. `broker` is 0 for timers that do not
    /// belong to a connection.
    fn schedule(&mut self, timer: ProducerTimer, broker: usize, at: SimTime);

    /// Returns the leader of a partition in a metadata version.
    fn leader(&self, metadata_version: u32, partition: u32) -> Option<Leader>;

    /// Whether a metadata version has the address of a broker.
    fn lists(&self, metadata_version: u32, broker: usize) -> bool;

    /// Returns a random number from `0..count`.
    fn draw(&mut self, count: usize) -> usize;

    /// The producer has accepted a leader whose epoch is older than one that it has seen.
    fn leader_epoch_fell(&mut self, partition: u32);

    /// The timeout `setting`, which has run from `since` on, has ended a wait of this partition's records.
    fn timed_out(&mut self, partition: u32, setting: ProducerTimeout, since: SimTime);

    /// Records were added to a batch. If `was_blocked`, they are the oldest blocked ones.
    fn accepted(&mut self, partition: u32, records: u32, was_blocked: bool);

    /// Records began to wait in `KafkaProducer.send`.
    fn blocked(&mut self, partition: u32, records: u32, shortage: Shortage);

    /// Records were blocked for `max.block.ms`, and were never accepted.
    fn refused(&mut self, partition: u32, records: u32);

    /// Records are about to fail because each is larger than this setting.
    fn too_large(&mut self, setting: SizeLimit);

    /// A batch was created.
    fn created(&mut self);

    /// A batch was acknowledged or, with acks=0, sent.
    fn acknowledged(&mut self, batch: &ProducerBatch);

    /// One attempt to send a batch failed. The batch may still be retried.
    fn attempt_failed(&mut self, batch: &ProducerBatch, error: ProduceError);

    /// A sequence error shows a gap in the log, and the producer has ignored the error that left it.
    fn missed_gap(&mut self, partition: u32);

    /// A batch will be sent again.
    fn retries(&mut self);

    /// A batch that may already be stored has got the sequence numbers of a new producer epoch.
    fn renumbered(&mut self, batch: &ProducerBatch);

    /// A batch has failed permanently.
    fn failed(&mut self, batch: &ProducerBatch, error: ProduceError);
}

/// One producer, which sends to a range of partitions.
// `repr(C)` keeps the field order. Every record needs the fields from `free_bytes` to the start of
// `settings`, so they stay together in memory.
#[derive(Clone, Debug)]
#[repr(C)]
pub struct Producer {
    /// Free bytes of `buffer.memory`.
    free_bytes: u64,
    /// When the sender thread was last awake; see `poll`.
    woke_at: SimTime,
    /// The newest metadata version that the producer has received; 0 for none.
    metadata_version: u32,
    /// The minimum number of bytes of `buffer.memory` that a batch takes. Kafka allocates the full
    /// `batch.size`.
    min_batch_memory: u32,
    /// The pending [`ProducerTimer::Expiry`].
    expiry: Deadline,
    /// A failure or a leader change has invalidated the ready lists.
    needs_rebuild: bool,
    /// The producer must request metadata at the end of the current call.
    wants_metadata: bool,
    /// A metadata request is due, and waits for a connection that has room.
    metadata_waits: bool,
    /// `blocked` is not empty: some records wait for metadata or memory.
    has_blocked: bool,
    /// Waiting records are entering batches, so nothing is sent yet.
    is_filling: bool,
    /// Some connection may be overdue; see `poll`.
    has_overdue: bool,
    batches: BatchTable,
    settings: ProducerSettings,
    /// The pending [`ProducerTimer::Retry`].
    retry: Deadline,
    blocked: BlockedQueue,
    /// The partition that comes first when the ready lists are rebuilt.
    next_partition: u32,
    refresh: MetadataRefresh,
    queues: PartitionQueues,
    /// The connection to each broker, by the broker's index.
    connections: Vec<Connection>,
    /// By the id of a batch of librdkafka: when its records arrived, apart from the first ones.
    later_arrivals: Vec<VecDeque<expire::Arrival>>,
}

impl Producer {
    /// Returns a producer without connections that has this metadata version.
    pub fn new(
        mut settings: ProducerSettings,
        partitions: std::ops::Range<u32>,
        brokers: usize,
        metadata_version: u32,
    ) -> Self {
        if settings.arrival_is_request {
            settings.linger = SimDuration::ZERO;
        }
        if settings.rules.is_librdkafka {
            settings.batch_size = settings.batch_size.min(settings.max_request_size);
        }

        let min_batch_memory = if settings.arrival_is_request || settings.rules.is_librdkafka {
            0
        } else {
            settings.batch_size
        };

        Producer {
            free_bytes: settings.buffer_memory,
            woke_at: SimTime::ZERO,
            metadata_version,
            min_batch_memory,
            expiry: Deadline::NONE,
            needs_rebuild: false,
            wants_metadata: false,
            metadata_waits: false,
            has_blocked: false,
            is_filling: false,
            has_overdue: false,
            batches: BatchTable::default(),
            settings,
            retry: Deadline::NONE,
            blocked: BlockedQueue::new(partitions.clone()),
            next_partition: partitions.start,
            refresh: MetadataRefresh::default(),
            queues: PartitionQueues::new(partitions),
            connections: vec![Connection::default(); brokers],
            later_arrivals: Vec::new(),
        }
    }

    /// Replaces the producer's metadata version, even with an older one.
    pub fn set_metadata(&mut self, metadata_version: u32) {
        self.metadata_version = metadata_version;
    }

    /// Returns the number of stored entries: batches, requests without records, and series of blocked appends.
    pub fn backlog(&self) -> usize {
        self.batches.len() + self.blocked.len()
    }

    /// Whether records wait for metadata or memory. In Kafka, `send` blocks the application meanwhile.
    pub fn is_blocked(&self) -> bool {
        self.has_blocked
    }

    /// Returns the number of records that the producer has put into batches for a partition.
    pub fn records_accepted(&self, partition: u32) -> u64 {
        self.queues[partition].accepted_records
    }

    /// Starts a producer that has been running, and so is connected to the leaders of its partitions.
    /// Its metadata reaches `metadata.max.age.ms` at `first_refresh`.
    pub fn start(&mut self, first_refresh: SimTime, effects: &mut impl ProducerEffects) {
        for partition in self.queues.partitions.clone() {
            if let Some(leader) = effects.leader(self.metadata_version, partition) {
                self.connections[leader.broker as usize].state = State::Open;
            }
        }
        self.set_timer(ProducerTimer::Metadata, ANY_BROKER, first_refresh, effects);
    }

    /// Whether the producer can send requests to a broker without connecting first.
    pub fn is_connected(&self, broker: usize) -> bool {
        self.connections[broker].state == State::Open
    }

    /// Handles a timer from [`ProducerEffects::schedule`].
    pub fn on_timer(
        &mut self,
        timer: ProducerTimer,
        broker: usize,
        effects: &mut impl ProducerEffects,
    ) {
        let is_due = self.deadline(timer, broker).fire(effects.now());
        if is_due {
            if self.ends_sleep(timer, broker, effects.now()) {
                self.wake(effects);
            }

            match timer {
                ProducerTimer::Linger => self.send_ready(broker, effects),
                ProducerTimer::Connection => self.on_connection_timer(broker, effects),
                ProducerTimer::Retry => {
                    self.refuse_blocked(effects);
                    self.needs_rebuild = true;
                }
                ProducerTimer::Expiry => self.expire(effects),
                ProducerTimer::Metadata => self.wants_metadata = true,
            }
        }

        self.run_deferred(effects);
    }

    #[inline(always)]
    fn deadline(&mut self, timer: ProducerTimer, broker: usize) -> &mut Deadline {
        match timer {
            ProducerTimer::Linger => &mut self.connections[broker].linger,
            ProducerTimer::Connection => &mut self.connections[broker].deadline,
            ProducerTimer::Retry => &mut self.retry,
            ProducerTimer::Expiry => &mut self.expiry,
            ProducerTimer::Metadata => &mut self.refresh.timer,
        }
    }

    /// Schedules a timer for `at`, unless it already fires by then.
    #[inline(always)]
    fn set_timer(
        &mut self,
        timer: ProducerTimer,
        broker: usize,
        at: SimTime,
        effects: &mut impl ProducerEffects,
    ) {
        if self.deadline(timer, broker).arm(at) {
            effects.schedule(timer, broker, at);
        }
    }

    /// Does the work that a handler has deferred to its end. Usually there is none.
    #[inline]
    fn run_deferred(&mut self, effects: &mut impl ProducerEffects) {
        if self.has_overdue {
            self.check_overdue(effects);
        }
        if self.needs_rebuild {
            self.rebuild_ready_lists(effects);
        }
        // Any handler can free memory, because a batch with acks=0 is complete when it is sent.
        if self.has_blocked {
            self.accept_blocked(effects);
        }
        if self.wants_metadata {
            self.request_metadata(effects);
        }
    }
}
