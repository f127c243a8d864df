//! A producer: it generates records, and connects the protocol's client to the network.

use super::arrivals::ArrivalSchedule;
use super::environment::Environment;
use super::event::Event;
use super::network::Envelope;
use super::trace::{ArrivalView, TraceEvent, RequestView};
use super::observer::Observer;
use super::spec::ClusterSpec;
use crate::engine::{SimTime, Streams};
use crate::history::{Batch, HistoryEvent, Stream};
use crate::protocol::client::{self, Leader, NONE, ProducerEffects, Request, RequestKind, RequestTable, Timer};
use crate::protocol::controller::{BrokerId, PartitionIndex};
use crate::protocol::node::{Arena, Body, ConnectionId, Generation, Message, ProduceBatch, ProduceRequest};
use crate::protocol::{Acks, ProduceError};
use std::ops::Range;

#[derive(Clone, Debug)]
pub(super) struct Producer {
    arrivals: ArrivalSchedule,
    records_per_arrival: u32,
    record_bytes: u32,
    /// The partitions that it writes to, round-robin.
    partitions: Range<u32>,
    next_partition: u32,
    next_records: u32,
    client: client::Producer,
    requests: RequestTable,
    sockets: Sockets,
}

/// A producer's identity on the network.
#[derive(Clone, Debug)]
struct Sockets {
    producer: u32,
    acks: Acks,
    is_idempotent: bool,
    first_link: ConnectionId,
    /// By broker.
    generations: Vec<Generation>,
}

/// The parts of the cluster that a producer's handlers use.
pub(super) struct ProducerContext<'a> {
    pub environment: &'a mut Environment,
    pub arena: &'a mut Arena,
    pub observer: &'a mut dyn Observer,
}

impl Producer {
    /// Builds the producer with index `producer`. `metadata` is the version of its first metadata.
    pub fn new(cluster: &ClusterSpec, producer: u32, first_link: ConnectionId, metadata: u32, streams: &Streams) -> Self {
        let spec = &cluster.producers[producer as usize];
        let (partitions, brokers) = (cluster.partitions_written_by(spec), cluster.brokers.len());
        let (acks, is_idempotent) = (spec.settings.acks, spec.settings.enable_idempotence);
        Producer {
            arrivals: ArrivalSchedule::new(&spec.arrivals, streams, &spec.name),
            records_per_arrival: spec.records_per_arrival,
            record_bytes: spec.record_bytes,
            next_partition: partitions.start,
            next_records: spec.records_per_arrival,
            client: client::Producer::new(spec.settings, partitions.clone(), brokers as u32, metadata),
            partitions,
            requests: RequestTable::default(),
            sockets: Sockets {
                producer,
                acks,
                is_idempotent,
                first_link,
                generations: vec![Generation::default(); brokers],
            },
        }
    }

    /// The number of its batches, and of the arrivals that wait for memory.
    pub fn backlog(&self) -> usize {
        self.requests.len() + self.client.blocked()
    }

    /// Whether this is its current connection to a broker. It ignores messages on all others.
    pub fn is_connected(&self, broker: BrokerId, generation: Generation) -> bool {
        self.sockets.generations[broker] == generation
    }

    pub fn set_metadata(&mut self, version: u32) {
        self.client.set_metadata(version);
    }

    pub fn next_arrival(&self) -> ArrivalView {
        let (producer, partition, records) =
            (self.sockets.producer as usize, self.next_partition as usize, self.next_records);
        ArrivalView { producer, partition, records, bytes: u64::from(records) * u64::from(self.record_bytes) }
    }

    fn schedule_arrival(&mut self, cx: &mut ProducerContext<'_>) {
        if let Some(arrival) = self.arrivals.next() {
            self.next_records = arrival.records.unwrap_or(self.records_per_arrival);
            cx.environment.scheduler.schedule(arrival.at, Event::Arrival(self.sockets.producer));
        }
    }

    pub fn start(&mut self, cx: &mut ProducerContext<'_>) {
        self.schedule_arrival(cx);
        self.client.start(SimTime::ZERO, &mut ClientEffects { sockets: &mut self.sockets, cx });
    }

    pub fn on_arrival(&mut self, now: SimTime, cx: &mut ProducerContext<'_>) {
        let partition = self.next_partition;
        self.next_partition =
            if partition + 1 == self.partitions.end { self.partitions.start } else { partition + 1 };
        let effects = &mut ClientEffects { sockets: &mut self.sockets, cx };
        self.client.append(partition, (self.next_records, self.record_bytes), now, &mut self.requests, effects);
        self.schedule_arrival(cx);
    }

    pub fn on_timer(&mut self, broker: BrokerId, timer: Timer, now: SimTime, cx: &mut ProducerContext<'_>) {
        self.client.timer(
            (timer, broker.0.into()),
            now,
            &mut self.requests,
            &mut ClientEffects { sockets: &mut self.sockets, cx },
        );
    }

    pub fn on_message(
        &mut self,
        broker: BrokerId,
        message: Message,
        now: SimTime,
        cx: &mut ProducerContext<'_>,
    ) {
        if !self.is_connected(broker, message.generation) {
            return;
        }
        let (broker, requests, effects) =
            (broker.0.into(), &mut self.requests, &mut ClientEffects { sockets: &mut self.sockets, cx });
        match message.body {
            Body::Connected => self.client.connected(broker, now, requests, effects),
            Body::ProduceResponse(response) => {
                requests.get_mut(response.correlation).set_metadata(response.metadata);
                for batch in &response.batches {
                    let pending = requests.get_mut(batch.number);
                    pending.error = batch.error;
                    pending.set_metadata(response.metadata);
                }
                effects.cx.arena.batches.put(response.batches);
                self.client.answered(broker, response.correlation, now, requests, effects);
            }
            _ => self.client.disconnected(broker, now, requests, effects),
        }
    }
}

/// The effects of a producer's client.
struct ClientEffects<'a, 'b> {
    sockets: &'a mut Sockets,
    cx: &'a mut ProducerContext<'b>,
}

impl ClientEffects<'_, '_> {
    fn envelope(&self, broker: u32, body: Body) -> Envelope {
        let message = Message { generation: self.sockets.generations[broker as usize], body };
        Envelope { connection: ConnectionId(self.sockets.first_link.0 + broker), is_request: true, message }
    }

    fn batch(&self, number: u32, batch: &Request) -> ProduceBatch {
        ProduceBatch {
            producer: self.sockets.producer,
            number,
            partition: PartitionIndex(batch.partition),
            records: batch.records,
            bytes: batch.bytes,
            acks: self.sockets.acks,
            sequence: self.sockets.is_idempotent.then_some(batch.sequence),
            is_first_of_epoch: batch.is_first_of_epoch(),
            first_record: batch.first_record,
            created: batch.created,
            attempts: batch.attempts,
            error: batch.error,
        }
    }

    fn stream(&self, partition: u32) -> Stream {
        Stream { producer: self.sockets.producer, partition }
    }

    fn records(&self, batch: &Request) -> Batch {
        Batch { stream: self.stream(batch.partition), first: batch.first_record, records: batch.records }
    }

    /// Traces an event of a batch, with the broker that it was sent to, or will be.
    fn trace(
        &mut self,
        requests: &RequestTable,
        number: u32,
        now: SimTime,
        event: impl FnOnce(RequestView) -> TraceEvent<'static>,
    ) {
        let (monitor, metadata) = (&self.cx.environment.monitor, &self.cx.arena.metadata);
        if monitor.is_traced {
            let batch = requests.get(number);
            let leader = || metadata.leader(metadata.newest(), batch.partition).map(|leader| leader.broker);
            let broker = Some(batch.connection).filter(|&broker| broker != NONE).or_else(leader);
            let view =
                monitor.request_view(&self.batch(number, batch), broker.map(|broker| BrokerId(broker as u16)));
            self.cx.observer.traced(now, &event(view));
        }
    }

    fn stats(&mut self) -> &mut super::summary::RunSummary {
        &mut self.cx.environment.monitor.stats
    }
}

impl ProducerEffects for ClientEffects<'_, '_> {
    fn send(&mut self, requests: &mut RequestTable, request: u32, broker: u32, now: SimTime) {
        let (kind, mut batches) = (requests.get(request).kind(), self.cx.arena.batches.take());
        if kind == RequestKind::Produce {
            batches.extend(requests.batches(request).map(|number| self.batch(number, requests.get(number))));
            batches.iter().for_each(|batch| requests.get_mut(batch.number).connection = broker);
            if self.sockets.acks == Acks::None {
                requests.release_all(request);
            }
        }
        let body = Body::Produce(ProduceRequest { kind, correlation: request, batches, metadata: 0 });
        self.cx.environment.send(self.envelope(broker, body), now, self.cx.observer);
    }

    fn connect(&mut self, broker: u32, now: SimTime) {
        self.cx.environment.send(self.envelope(broker, Body::Connect), now, self.cx.observer);
    }

    fn abandoned(&mut self, requests: &RequestTable, batch: u32, now: SimTime) {
        self.trace(requests, batch, now, |request| TraceEvent::RequestTimedOut { request });
    }

    fn close(&mut self, requests: &mut RequestTable, broker: u32, in_flight: &[u32], _: SimTime) {
        in_flight.iter().for_each(|&request| requests.release_all(request));
        let closed = self.envelope(broker, Body::Closed);
        self.cx.environment.notifications.push_back(closed);
        self.sockets.generations[broker as usize].advance();
    }

    fn schedule(&mut self, timer: Timer, broker: u32, at: SimTime) {
        self.cx
            .environment
            .scheduler
            .schedule(at, Event::ProducerTimer(self.sockets.producer, BrokerId(broker as u16), timer));
    }

    fn leader(&self, metadata: u32, partition: u32) -> Option<Leader> {
        self.cx.arena.metadata.leader(metadata, partition)
    }

    fn accepted(&mut self, partition: u32, records: u32, was_blocked: bool, now: SimTime) {
        let stream = self.stream(partition);
        let event = if was_blocked {
            HistoryEvent::Unblocked { stream, records }
        } else {
            HistoryEvent::Sent { stream, records }
        };
        self.cx.observer.history(now, &event);
    }

    fn blocked(&mut self, partition: u32, records: u32, now: SimTime) {
        self.cx.observer.history(now, &HistoryEvent::Blocked { stream: self.stream(partition), records });
    }

    fn created(&mut self, _: &Request, _: SimTime) {
        self.stats().requests += 1;
    }

    fn waits(&mut self, requests: &RequestTable, batch: u32, now: SimTime) {
        self.trace(requests, batch, now, TraceEvent::RequestWaits);
    }

    fn acknowledged(&mut self, batch: &Request, now: SimTime) {
        self.stats().requests_acked += 1;
        self.stats().records_acked += u64::from(batch.records);
        self.cx.observer.history(now, &HistoryEvent::Acknowledged { batch: self.records(batch) });
    }

    fn attempt_failed(&mut self, requests: &RequestTable, batch: u32, error: ProduceError, now: SimTime) {
        use ProduceError::{
            NetworkException, NotEnoughReplicas, NotEnoughReplicasAfterAppend, RequestTimedOut,
        };
        let (stats, batch) = (self.stats(), requests.get(batch));
        stats.produce_errors.count(error);
        stats.request_timeouts += u64::from(error == RequestTimedOut);
        stats.not_enough_replicas +=
            u64::from(matches!(error, NotEnoughReplicas | NotEnoughReplicasAfterAppend));
        self.cx.observer.produce_error(
            now,
            batch.partition as usize,
            error.name(),
            (now - batch.created).as_nanos(),
        );
        let is_uncertain = matches!(error, RequestTimedOut | NetworkException);
        self.cx
            .observer
            .history(now, &HistoryEvent::AttemptFailed { batch: self.records(batch), is_uncertain });
    }

    fn retries(&mut self, requests: &RequestTable, batch: u32, due: SimTime, now: SimTime) {
        self.stats().request_retries += 1;
        self.trace(requests, batch, now, |request| TraceEvent::RequestRetries { request, due });
    }

    fn failed(&mut self, requests: &RequestTable, number: u32, _: ProduceError, now: SimTime) {
        let batch = requests.get(number);
        self.stats().requests_failed += 1;
        self.cx.observer.produce_failed(now, batch.partition as usize, (now - batch.created).as_nanos());
        self.cx.observer.history(
            now,
            &HistoryEvent::Failed { batch: self.records(batch), is_uncertain: batch.is_given_up() },
        );
        self.trace(requests, number, now, TraceEvent::RequestFailed);
    }

    fn refused(&mut self, partition: u32, records: u32, bytes: u64, now: SimTime) {
        self.stats().requests += 1;
        self.stats().requests_failed += 1;
        self.cx.observer.history(now, &HistoryEvent::Refused { stream: self.stream(partition), records });
        if self.cx.environment.monitor.is_traced {
            let arrival = ArrivalView {
                producer: self.sockets.producer as usize,
                partition: partition as usize,
                records,
                bytes,
            };
            self.cx.observer.traced(now, &TraceEvent::RequestRefused { arrival });
        }
    }
}
