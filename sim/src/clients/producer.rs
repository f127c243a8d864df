//! A producer: it generates records, and connects the protocol's client to the network.
//!
//! An arrival is a group of records that the application passes to the producer at one time.
//!
//! [`ProducerApplication`] chooses a partition for each arrival. The *client* (`client::Producer`) batches, sends and
//! retries the records. It acts through [`ClientEffects`], which turns its calls into messages, timers and events. The
//! producer of a mirror has no arrivals. Its task calls [`ProducerApplication::send`], and gets a [`Callback`] for each
//! batch.

use std::ops::Range;

use super::ClientContext;
use super::arrivals::ArrivalSchedule;
use crate::engine::{self, SimTime, Streams};
use crate::event::{Batch, Evidence, RecordEvent, Stream};
use crate::hardware::network::Envelope;
use crate::hardware::scheduled::Scheduled;
use crate::monitor::Stats;
use crate::spec::{ClusterSpec, Partitioner, TimerPhases};
use crate::suspects::{Clue, suspected_cause};
use isrlab_protocol::client::{
    self, Leader, ProducerBatch, ProducerEffects, ProducerTimeout, ProducerTimer, RequestKind,
    Shortage, SizeLimit, StickyPartitioner,
};
use isrlab_protocol::controller::{BrokerIndex, PartitionIndex};
use isrlab_protocol::node::{
    Body, ConnectionId, Generation, Message, ProduceBatch, ProduceRequest,
};
use isrlab_protocol::{Acks, ProduceError};

/// A producer's client, with the load that its application offers.
#[derive(Clone, Debug)]
pub(crate) struct ProducerApplication {
    arrivals: ArrivalSchedule,
    records_per_arrival: u32,
    record_bytes: u32,
    /// The partitions that it writes to.
    partitions: Range<u32>,
    /// The partition of the next arrival, unless it is `sticky`.
    next_partition: u32,
    sticky: Option<Box<Sticky>>,
    /// The number of records in the next arrival.
    next_records: u32,
    pub client: client::Producer,
    sockets: Sockets,
}

/// A sticky partitioner with its random numbers.
#[derive(Clone, Debug)]
struct Sticky {
    partitioner: StickyPartitioner,
    random: engine::RandomStream,
}

/// The connections of a producer, and the other state that [`ClientEffects`] needs while the client is borrowed.
#[derive(Clone, Debug)]
struct Sockets {
    /// The index of the producer in the specification.
    producer: u32,
    acks: Acks,
    is_idempotent: bool,
    /// Whether each batch stands for many (`records.per.request`), so that size limits apply to each record.
    is_merged: bool,
    batch_header_bytes: u8,
    request_timeout: engine::SimDuration,
    max_block: engine::SimDuration,
    /// The link to the first broker. The links to the other brokers follow it.
    first_link: ConnectionId,
    /// The generation of the current connection to each broker.
    generations: Vec<Generation>,
    /// Chooses among equal brokers, and varies backoffs.
    random: Box<engine::RandomStream>,
    /// The outcomes that a mirror's task has not taken yet; `None` for any other producer.
    callbacks: Option<Vec<Callback>>,
}

impl Sockets {
    /// Whether the producer belongs to a mirror's task. No other application takes callbacks.
    fn is_of_mirror(&self) -> bool {
        self.callbacks.is_some()
    }

    fn effects<'a, 'b>(&'a mut self, cx: &'a mut ClientContext<'b>) -> ClientEffects<'a, 'b> {
        ClientEffects { sockets: self, cx }
    }
}

/// The outcome of a batch.
#[derive(Clone, Debug)]
pub(crate) struct Callback {
    pub partition: u32,
    /// The numbers of its records in their [`Stream`].
    pub records: Range<u64>,
    pub error: Option<ProduceError>,
}

impl ProducerApplication {
    /// Builds the producer with index `producer`. `metadata` is the version of its first metadata.
    pub(crate) fn new(
        cluster: &ClusterSpec,
        producer: u32,
        first_link: ConnectionId,
        metadata: u32,
        streams: &Streams,
    ) -> Self {
        let spec = &cluster.producers[producer as usize];
        let partitions = cluster.partitions_written_by(producer);
        let brokers = cluster.brokers.len();
        let mut settings = cluster.profile.with_client_defects(spec.settings);
        settings.rules.batch_header_bytes = cluster.profile.batch_header_bytes();

        let mut arrivals = ArrivalSchedule::new(&spec.arrivals, streams, &spec.name);
        let phases = cluster.timer_phases;
        if !spec.has_fixed_phase {
            arrivals.shift(|interval| phases.offset(streams, &spec.name, "arrivals", interval));
        }

        // Clones in step would send bursts to one broker after another.
        let first_turn = if spec.is_clone && phases == TimerPhases::Random {
            streams
                .stream(&spec.name, "first partition")
                .below(partitions.len() as u64) as u32
        } else {
            0
        };

        let is_of_mirror = cluster.lag.task_of_producer(producer).is_some();
        ProducerApplication {
            arrivals,
            records_per_arrival: spec.records_per_arrival,
            record_bytes: spec.record_bytes,
            next_partition: partitions.start + first_turn,
            sticky: match spec.partitioner {
                Partitioner::Sticky(stickiness) => Some(Box::new(Sticky {
                    partitioner: StickyPartitioner::new(stickiness),
                    random: streams.stream(&spec.name, "partitions"),
                })),
                Partitioner::Partition(_) | Partitioner::RoundRobin => None,
            },
            next_records: spec.records_per_arrival,
            client: client::Producer::new(settings, partitions.clone(), brokers, metadata),
            partitions,
            sockets: Sockets {
                producer,
                acks: spec.settings.acks,
                is_idempotent: spec.settings.enable_idempotence,
                request_timeout: spec.settings.request_timeout,
                is_merged: settings.arrival_is_request,
                batch_header_bytes: settings.rules.batch_header_bytes,
                max_block: settings.max_block,
                first_link,
                generations: vec![Generation::default(); brokers],
                random: Box::new(streams.stream(&spec.name, "connections")),
                callbacks: is_of_mirror.then(Vec::new),
            },
        }
    }

    #[inline(always)]
    fn schedule_arrival(&mut self, cx: &mut ClientContext<'_>) {
        if let Some(arrival) = self.arrivals.next() {
            self.next_records = arrival.records.unwrap_or(self.records_per_arrival);
            cx.schedule(arrival.at, Scheduled::Arrival(self.sockets.producer));
        }
    }

    /// Schedules its first arrival and its first metadata refresh.
    pub(crate) fn start(&mut self, refresh: SimTime, cx: &mut ClientContext<'_>) {
        self.schedule_arrival(cx);
        self.client.start(refresh, &mut self.sockets.effects(cx));
    }

    /// Returns the next partition in round-robin order.
    fn take_turn(&mut self) -> u32 {
        let partition = self.next_partition;
        self.next_partition = if partition + 1 == self.partitions.end {
            self.partitions.start
        } else {
            partition + 1
        };
        partition
    }

    /// Passes the records of the due arrival to the client, and schedules the next arrival.
    pub(crate) fn on_arrival(&mut self, cx: &mut ClientContext<'_>) {
        // A sticky partitioner can split the records over several partitions.
        let mut remaining = self.next_records;
        while remaining > 0 {
            let (partition, records) = match &mut self.sticky {
                Some(sticky) => {
                    let records_and_size = (remaining, self.record_bytes);
                    let draw_below = |bound| sticky.random.below(bound);
                    sticky.partitioner.assign(
                        &self.client,
                        records_and_size,
                        cx.now,
                        &cx.arena.metadata,
                        draw_below,
                    )
                }
                None => (self.take_turn(), remaining),
            };
            let effects = &mut self.sockets.effects(cx);
            self.client
                .append(partition, records, self.record_bytes, effects);
            remaining -= records;
        }

        self.schedule_arrival(cx);
    }

    pub(crate) fn writes_to(&self, partition: PartitionIndex) -> bool {
        self.partitions.contains(&partition.0)
    }

    /// Returns its current connection to a broker.
    pub(crate) fn socket(&self, broker: BrokerIndex) -> (ConnectionId, Generation) {
        let link = ConnectionId(self.sockets.first_link.0 + u32::from(broker.0));
        (link, self.sockets.generations[broker])
    }

    /// Whether a mirror's task drives it with [`Self::send`], and takes its callbacks.
    pub(crate) fn has_application(&self) -> bool {
        self.sockets.is_of_mirror()
    }

    /// Passes records to the client, unless it has just refused earlier ones.
    pub(crate) fn send(
        &mut self,
        partition: u32,
        records: u32,
        record_bytes: u32,
        cx: &mut ClientContext<'_>,
    ) {
        let latest = self.sockets.callbacks.as_deref().unwrap_or_default().last();
        let has_failed = latest.is_some_and(|callback| callback.error.is_some());
        if records > 0 && !has_failed {
            let effects = &mut self.sockets.effects(cx);
            self.client
                .append(partition, records, record_bytes, effects);
        }
    }

    /// Removes and returns the outcomes since the last call, oldest first.
    pub(crate) fn take_callbacks(&mut self) -> Vec<Callback> {
        self.sockets
            .callbacks
            .as_mut()
            .map(std::mem::take)
            .unwrap_or_default()
    }

    /// Fails all records without an outcome, and drops their callbacks.
    pub(crate) fn abort(&mut self, cx: &mut ClientContext<'_>) {
        self.client.abort(&mut self.sockets.effects(cx));
        self.take_callbacks();
    }

    pub(crate) fn on_timer(
        &mut self,
        broker: BrokerIndex,
        timer: ProducerTimer,
        cx: &mut ClientContext<'_>,
    ) {
        self.client
            .on_timer(timer, broker.index(), &mut self.sockets.effects(cx));
    }

    /// Passes a broker's message to the client, unless it belongs to a connection that the client has closed.
    #[inline(always)]
    pub(crate) fn on_message(
        &mut self,
        broker: BrokerIndex,
        message: Message,
        cx: &mut ClientContext<'_>,
    ) {
        if self.sockets.generations[broker] != message.generation {
            return;
        }

        let broker = broker.index();
        let effects = &mut self.sockets.effects(cx);
        match message.body {
            Body::Connected => self.client.on_connected(broker, effects),
            Body::ProduceResponse(response) => {
                let errors = response.batches.iter().map(|batch| batch.error);
                self.client.on_response(
                    broker,
                    response.correlation,
                    response.metadata,
                    errors,
                    effects,
                );
                cx.arena.batches.put(response.batches);
            }
            _ => self.client.on_disconnected(broker, effects),
        }
    }
}

/// The effects of a producer's client.
struct ClientEffects<'a, 'b> {
    sockets: &'a mut Sockets,
    cx: &'a mut ClientContext<'b>,
}

impl ClientEffects<'_, '_> {
    #[inline(always)]
    fn envelope(&self, broker: usize, body: Body) -> Envelope {
        Envelope {
            connection: ConnectionId(self.sockets.first_link.0 + broker as u32),
            is_request: true,
            message: Message {
                generation: self.sockets.generations[broker],
                body,
            },
        }
    }

    /// Converts a batch of the client to its form in a request.
    fn request_batch(&self, batch: &ProducerBatch) -> ProduceBatch {
        ProduceBatch {
            producer: self.sockets.producer,
            partition: PartitionIndex(batch.partition),
            records: batch.records,
            bytes: batch.bytes,
            header_bytes: self.sockets.batch_header_bytes,
            acks: self.sockets.acks,
            sequence: self.sockets.is_idempotent.then_some(batch.sequence),
            is_first_of_epoch: batch.is_first_of_epoch,
            is_merged: self.sockets.is_merged,
            first_record: batch.first_record,
            created: batch.created,
            attempts: batch.attempts,
            error: batch.error,
        }
    }

    /// Reports to the monitor that records no longer wait in the producer.
    #[inline(always)]
    fn complete(&mut self, partition: u32, records: u32) {
        let stream = self.stream(partition);
        self.cx
            .report(|monitor, _| monitor.on_completed(stream, records));
    }

    fn stream(&self, partition: u32) -> Stream {
        Stream {
            producer: self.sockets.producer,
            partition: PartitionIndex(partition),
        }
    }

    /// Converts a batch of the client to its form in events.
    fn event_batch(&self, batch: &ProducerBatch) -> Batch {
        Batch {
            stream: self.stream(batch.partition),
            first: batch.first_record,
            records: batch.records,
        }
    }

    /// Stores the outcome of a batch, if the application wants it.
    fn call_back(&mut self, batch: &ProducerBatch, error: Option<ProduceError>) {
        if let Some(callbacks) = &mut self.sockets.callbacks {
            let records = batch.first_record..batch.first_record + u64::from(batch.records);
            callbacks.push(Callback {
                partition: batch.partition,
                records,
                error,
            });
        }
    }

    /// Counts a request that failed. A mirror's does not count, because its records stay in the backlog.
    fn count_failure(&mut self) {
        if !self.sockets.is_of_mirror() {
            self.stats().on_request_failed();
        }
    }

    #[inline(always)]
    fn stats(&mut self) -> &mut Stats {
        &mut self.cx.environment.monitor.stats
    }
}

impl ProducerEffects for ClientEffects<'_, '_> {
    fn now(&self) -> SimTime {
        self.cx.now
    }

    fn send<'a>(
        &mut self,
        broker: usize,
        kind: RequestKind,
        correlation: u32,
        sent: impl Iterator<Item = &'a ProducerBatch>,
    ) {
        let mut batches = self.cx.arena.batches.take();
        for batch in sent {
            batches.push(self.request_batch(batch));
        }
        let body = Body::Produce(ProduceRequest {
            kind,
            correlation,
            timeout: self.sockets.request_timeout,
            batches,
            // Only the response carries a version of the metadata.
            metadata: 0,
        });
        self.cx
            .environment
            .send(self.envelope(broker, body), self.cx.now, self.cx.observer);
    }

    fn connect(&mut self, broker: usize) {
        self.cx.environment.send(
            self.envelope(broker, Body::Connect),
            self.cx.now,
            self.cx.observer,
        );
    }

    fn close(&mut self, broker: usize) {
        let closed = self.envelope(broker, Body::Closed);
        self.cx.environment.notifications.push_back(closed);
        self.sockets.generations[broker].advance();
    }

    fn schedule(&mut self, timer: ProducerTimer, broker: usize, at: SimTime) {
        self.cx.schedule(
            at,
            Scheduled::ProducerTimer(self.sockets.producer, BrokerIndex(broker as u16), timer),
        );
    }

    fn leader(&self, metadata: u32, partition: u32) -> Option<Leader> {
        self.cx.arena.metadata.leader(metadata, partition)
    }

    fn lists(&self, metadata: u32, broker: usize) -> bool {
        self.cx.arena.metadata.lists(metadata, broker)
    }

    fn draw(&mut self, count: usize) -> usize {
        self.sockets.random.below(count as u64) as usize
    }

    fn timed_out(&mut self, partition: u32, setting: ProducerTimeout, since: SimTime) {
        self.cx.emit(Evidence::TimedOut {
            is_consumer: false,
            client: self.sockets.producer,
            partition: PartitionIndex(partition),
            setting,
            since,
        });
    }

    fn leader_epoch_fell(&mut self, partition: u32) {
        let stream = self.stream(partition);
        self.cx.emit(Evidence::LeaderEpochFell { stream });
    }

    fn missed_gap(&mut self, partition: u32) {
        let partition = self.stream(partition).partition;
        let cause = suspected_cause(Clue::MissedSequenceGap);
        self.cx.emit(Evidence::Stalled { partition, cause });
    }

    fn accepted(&mut self, partition: u32, records: u32, was_blocked: bool) {
        let stream = self.stream(partition);
        let event = if was_blocked {
            RecordEvent::Unblocked { stream, records }
        } else {
            self.cx
                .report(|monitor, _| monitor.on_offered(stream, records));
            RecordEvent::Sent { stream, records }
        };
        self.cx.emit(event);
    }

    fn blocked(&mut self, partition: u32, records: u32, shortage: Shortage) {
        let stream = self.stream(partition);
        self.cx
            .report(|monitor, _| monitor.on_offered(stream, records));
        self.cx.emit(RecordEvent::Blocked {
            stream,
            records,
            shortage,
        });
    }

    fn created(&mut self) {
        self.stats().on_request();
    }

    fn acknowledged(&mut self, batch: &ProducerBatch) {
        self.call_back(batch, None);
        self.complete(batch.partition, batch.records);
        self.stats().on_request_acked(batch.records);
        self.cx.emit(RecordEvent::Acknowledged {
            retries: batch.attempts,
            batch: self.event_batch(batch),
        });
    }

    fn attempt_failed(&mut self, batch: &ProducerBatch, error: ProduceError) {
        self.stats().on_attempt_failed(error);
        let is_uncertain = matches!(
            error,
            ProduceError::RequestTimedOut | ProduceError::NetworkException
        );
        self.cx.emit(RecordEvent::AttemptFailed {
            batch: self.event_batch(batch),
            is_uncertain,
            error: Some(error),
            age_ns: (self.cx.now - batch.created).as_nanos(),
        });
    }

    fn retries(&mut self) {
        self.stats().on_request_retried();
    }

    fn renumbered(&mut self, batch: &ProducerBatch) {
        let batch = self.event_batch(batch);
        self.cx.emit(Evidence::Renumbered { batch });
    }

    fn failed(&mut self, batch: &ProducerBatch, error: ProduceError) {
        self.call_back(batch, Some(error));
        self.complete(batch.partition, batch.records);
        self.count_failure();
        self.cx.emit(RecordEvent::Failed {
            batch: self.event_batch(batch),
            is_uncertain: batch.expired_in_flight,
            error: Some(error),
            age_ns: (self.cx.now - batch.created).as_nanos(),
        });
    }

    fn too_large(&mut self, setting: SizeLimit) {
        self.stats().on_too_large(setting);
    }

    fn refused(&mut self, partition: u32, records: u32) {
        if let Some(callbacks) = &mut self.sockets.callbacks {
            // Refused records never get numbers, so the range is empty.
            callbacks.push(Callback {
                partition,
                records: 0..0,
                error: Some(ProduceError::RequestTimedOut),
            });
        } else {
            let since = self.cx.now - self.sockets.max_block;
            self.timed_out(partition, ProducerTimeout::MaxBlock, since);
        }

        self.complete(partition, records);
        // Refused records count as one request, which has failed.
        self.stats().on_request();
        self.count_failure();
        self.cx.emit(RecordEvent::Refused {
            stream: self.stream(partition),
            records,
        });
    }
}
