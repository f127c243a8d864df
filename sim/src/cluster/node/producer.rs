//! Producers: when records arise, and what their clients do to the cluster.

use crate::cluster::Cluster;
use crate::cluster::event::Event;
use crate::cluster::measure::summary::RunSummary;
use crate::cluster::node::arrivals::ArrivalProcess;
use crate::cluster::node::broker::Broker;
use crate::cluster::node::connection::{Connections, LinkStep, PRODUCE_ANSWER_BYTES, PRODUCE_OVERHEAD_BYTES};
use crate::cluster::observe::happening::{ArrivalView, Happening, RequestView};
use crate::cluster::observe::history::batch_of;
use crate::cluster::observe::observer::Observer;
use crate::cluster::spec::{Partitioner, ProducerSpec};
use crate::engine::{Scheduler, SimTime};
use crate::history::{HistoryEvent, Stream};
use crate::protocol::client::{
    self, Leader, Leaders, NONE, ProducerWorld, Request, RequestKind, RequestTable, Sequences, Timer,
};
use crate::protocol::{Acks, ProduceError};

/// A producer under way.
#[derive(Clone, Debug)]
pub(crate) struct Producer {
    arrivals: ArrivalProcess,
    /// Records of the arrival that is due next.
    pub(crate) next_records: u32,
    pub(crate) record_bytes: u32,
    /// The partition of the next arrival, as it is counted through all topics, and the end of the range
    /// within which it goes round.
    next_partition: u32,
    end_partition: u32,
    pub(crate) client: client::Producer,
    /// What leaders know of it if it is idempotent, by partition.
    sequences: Box<[Sequences]>,
    pub(crate) spec: Box<ProducerSpec>,
}

impl Producer {
    /// A producer to a topic whose partitions begin at `first` and are `count`.
    pub(crate) fn new(
        spec: ProducerSpec,
        arrivals: ArrivalProcess,
        (first, count): (u32, u32),
        brokers: usize,
        metadata: u32,
    ) -> Self {
        let partitions = match spec.partitioner {
            Partitioner::Partition(partition) => first + partition as u32..first + partition as u32 + 1,
            Partitioner::RoundRobin => first..first + count,
        };
        let idempotent = if spec.settings.enable_idempotence { partitions.len() } else { 0 };
        Producer {
            arrivals,
            next_records: spec.records_per_arrival,
            record_bytes: spec.record_bytes,
            next_partition: partitions.start,
            end_partition: partitions.end,
            client: client::Producer::new(spec.settings, partitions, brokers as u32, metadata),
            sequences: vec![Sequences::default(); idempotent].into(),
            spec: Box::new(spec),
        }
    }

    /// Those that it writes to.
    pub(crate) fn partitions(&self) -> std::ops::Range<u32> {
        self.client.first_partition()..self.end_partition
    }

    #[inline]
    pub(crate) fn sequences_of(&mut self, partition: u32) -> &mut Sequences {
        &mut self.sequences[self.client.lane_of(partition) as usize]
    }

    /// When its next records arise; none: no more do.
    #[inline]
    fn next_arrival(&mut self) -> Option<SimTime> {
        let arrival = self.arrivals.next()?;
        if self.arrivals.names_records() {
            self.next_records = arrival.records.unwrap_or(self.spec.records_per_arrival);
        }
        Some(arrival.at)
    }

    /// The partition that its next records go to.
    #[inline]
    pub(crate) fn partition_of_next(&self) -> u32 {
        self.next_partition
    }

    /// The partition of its next records, which is then another's turn.
    #[inline]
    fn choose_partition(&mut self) -> u32 {
        let chosen = self.next_partition;
        self.next_partition += 1;
        if self.next_partition == self.end_partition {
            self.next_partition = self.client.first_partition();
        }
        chosen
    }
}

/// The cluster as a producer's client sees it.
pub(crate) struct Surroundings<'a> {
    producer: u32,
    acks: Acks,
    brokers: &'a [Broker],
    connections: &'a mut Connections,
    scheduler: &'a mut Scheduler<Event>,
    metadata: &'a Leaders,
    stats: &'a mut RunSummary,
    observer: &'a mut dyn Observer,
}

impl Surroundings<'_> {
    #[inline]
    fn connection(&self, broker: u32) -> u32 {
        self.producer * self.brokers.len() as u32 + broker
    }

    #[inline(always)]
    fn tell<'h>(&mut self, at: SimTime, happening: impl FnOnce(&Self) -> Happening<'h>) {
        if self.observer.wants_happenings() {
            let happening = happening(self);
            self.observer.happened(at, &happening);
        }
    }

    /// A batch as observers see it, with the broker that it was sent to, or will be.
    fn view(&self, requests: &RequestTable, number: u32) -> RequestView {
        let request = requests.get(number);
        let broker = match request.connection {
            NONE => {
                self.metadata.leader(self.metadata.newest(), request.partition).map(|leader| leader.broker)
            }
            connection => Some(self.connections.get(connection).at_broker.broker),
        };
        let broker = broker.map_or(-1, |broker| self.brokers[broker as usize].id);
        view((number, request), self.producer, broker, self.acks)
    }
}

/// A produce request as observers see it.
pub(crate) fn view(
    (number, request): (u32, &Request),
    producer: u32,
    broker: i32,
    acks: Acks,
) -> RequestView {
    RequestView {
        number,
        producer: producer as usize,
        partition: request.partition as usize,
        broker,
        records: request.records,
        bytes: request.bytes.into(),
        acks,
        retries: request.attempts.into(),
        created: request.created,
        error: request.error,
    }
}

impl ProducerWorld for Surroundings<'_> {
    #[inline(always)]
    fn send(&mut self, requests: &mut RequestTable, request: u32, broker: u32, now: SimTime) {
        let connection = self.connection(broker);
        let mut bytes = PRODUCE_OVERHEAD_BYTES;
        let mut next = request;
        while next != NONE {
            let batch = requests.get_mut(next);
            batch.connection = connection;
            bytes += u64::from(batch.bytes);
            next = batch.more;
        }
        let arrival = self.connections.get_mut(connection).to_broker.arrival(now, bytes);
        self.scheduler.schedule(arrival, Event::ProduceArrives { request });
        if self.observer.wants_happenings() && requests.get(request).kind() == RequestKind::Produce {
            for batch in requests.batches(request) {
                let request = self.view(requests, batch);
                self.tell(now, |_| Happening::RequestSent { request, arrives: arrival });
            }
        }
    }

    fn connect(&mut self, broker: u32, now: SimTime) {
        let number = self.connection(broker);
        let connection = self.connections.get_mut(number);
        let at = connection.to_broker.arrival(now, PRODUCE_ANSWER_BYTES);
        let (life, step) = (connection.life, LinkStep::Asked);
        self.scheduler.schedule(at, Event::Link { connection: number, life, step });
    }

    fn abandoned(&mut self, requests: &RequestTable, batch: u32, copy: u32, now: SimTime) {
        self.tell(now, |world| Happening::RequestTimedOut {
            request: world.view(requests, batch),
            again: copy,
        });
    }

    fn close(&mut self, requests: &mut RequestTable, broker: u32, in_flight: &[u32], _: SimTime) {
        let number = self.connection(broker);
        self.connections.close(number, requests, in_flight);
    }

    #[inline(always)]
    fn schedule(&mut self, timer: Timer, broker: u32, at: SimTime) {
        let connection = self.connection(broker);
        self.scheduler.schedule(at, Event::ProducerTimer { connection, timer });
    }

    #[inline]
    fn leader(&self, metadata: u32, partition: u32) -> Option<Leader> {
        self.metadata.leader(metadata, partition)
    }

    #[inline]
    fn accepted(&mut self, partition: u32, records: u32, was_blocked: bool, now: SimTime) {
        let stream = Stream { producer: self.producer, partition };
        let event = match was_blocked {
            true => HistoryEvent::Unblocked { stream, records },
            false => HistoryEvent::Sent { stream, records },
        };
        self.observer.history(now, &event);
    }

    fn blocked(&mut self, partition: u32, records: u32, now: SimTime) {
        let stream = Stream { producer: self.producer, partition };
        self.observer.history(now, &HistoryEvent::Blocked { stream, records });
    }

    #[inline]
    fn created(&mut self, _: &Request, _: SimTime) {
        self.stats.requests += 1;
    }

    #[inline]
    fn waits(&mut self, requests: &RequestTable, batch: u32, now: SimTime) {
        self.tell(now, |world| Happening::RequestWaits(world.view(requests, batch)));
    }

    #[inline(always)]
    fn acknowledged(&mut self, batch: &Request, now: SimTime) {
        self.stats.requests_acked += 1;
        self.stats.records_acked += u64::from(batch.records);
        self.observer.history(now, &HistoryEvent::Acknowledged { batch: batch_of(self.producer, batch) });
    }

    fn attempt_failed(&mut self, requests: &RequestTable, batch: u32, error: ProduceError, now: SimTime) {
        self.stats.produce_errors.count(error);
        match error {
            ProduceError::RequestTimedOut => self.stats.request_timeouts += 1,
            ProduceError::NotEnoughReplicas | ProduceError::NotEnoughReplicasAfterAppend => {
                self.stats.not_enough_replicas += 1;
            }
            _ => {}
        }
        let Request { partition, created, .. } = *requests.get(batch);
        self.observer.produce_error(now, partition as usize, error.name(), (now - created).as_nanos());
        let batch = batch_of(self.producer, requests.get(batch));
        let is_uncertain = matches!(error, ProduceError::RequestTimedOut | ProduceError::NetworkException);
        self.observer.history(now, &HistoryEvent::AttemptFailed { batch, is_uncertain });
    }

    fn retries(&mut self, requests: &RequestTable, batch: u32, at: SimTime, now: SimTime) {
        self.stats.request_retries += 1;
        self.tell(now, |world| Happening::RequestRetries { request: world.view(requests, batch), due: at });
    }

    fn failed(&mut self, requests: &RequestTable, batch: u32, _: ProduceError, now: SimTime) {
        self.stats.requests_failed += 1;
        let failed = requests.get(batch);
        self.observer.produce_failed(now, failed.partition as usize, (now - failed.created).as_nanos());
        let event = HistoryEvent::Failed {
            batch: batch_of(self.producer, failed),
            is_uncertain: failed.is_given_up(),
        };
        self.observer.history(now, &event);
        self.tell(now, |world| Happening::RequestFailed(world.view(requests, batch)));
    }

    fn refused(&mut self, partition: u32, records: u32, bytes: u64, now: SimTime) {
        self.stats.requests += 1;
        self.stats.requests_failed += 1;
        let stream = Stream { producer: self.producer, partition };
        self.observer.history(now, &HistoryEvent::Refused { stream, records });
        let (producer, partition) = (self.producer as usize, partition as usize);
        let arrival = ArrivalView { producer, partition, records, bytes };
        self.tell(now, |_| Happening::RequestRefused { arrival });
    }
}

impl Cluster {
    /// Lets a producer's client act on the cluster around it.
    #[inline(always)]
    pub(crate) fn producer_acts<T>(
        &mut self,
        producer: u32,
        observer: &mut dyn Observer,
        act: impl FnOnce(&mut client::Producer, &mut RequestTable, &mut Surroundings<'_>) -> T,
    ) -> T {
        let client = &mut self.producers[producer as usize].client;
        let mut surroundings = Surroundings {
            producer,
            acks: client.settings().acks,
            brokers: &self.brokers,
            connections: &mut self.connections,
            scheduler: &mut self.scheduler,
            metadata: &self.metadata,
            stats: &mut self.stats,
            observer,
        };
        act(client, &mut self.requests, &mut surroundings)
    }

    /// Producer and broker of a current connection. A division is faster than a cache miss.
    #[inline]
    fn ends_of(&self, connection: u32) -> (u32, u32) {
        let brokers = self.brokers.len() as u32;
        (connection / brokers, connection % brokers)
    }

    pub(crate) fn schedule_next_arrival(&mut self, producer: u32) {
        if let Some(at) = self.producers[producer as usize].next_arrival() {
            self.scheduler.schedule(at, Event::RequestArises { producer });
        }
    }

    #[inline(never)]
    pub(crate) fn request_arises(&mut self, producer: u32, now: SimTime, observer: &mut dyn Observer) {
        let state = &mut self.producers[producer as usize];
        let records = (state.next_records, state.record_bytes);
        let partition = state.choose_partition();
        let next = state.next_arrival();
        self.producer_acts(producer, observer, |client, requests, world| {
            client.append(partition, records, now, requests, world);
        });
        if let Some(at) = next {
            self.scheduler.schedule(at, Event::RequestArises { producer });
        }
    }

    #[inline(never)]
    pub(crate) fn producer_timer(
        &mut self,
        connection: u32,
        timer: Timer,
        now: SimTime,
        observer: &mut dyn Observer,
    ) {
        let (producer, broker) = self.ends_of(connection);
        self.producer_acts(producer, observer, |client, requests, world| {
            client.timer((timer, broker), now, requests, world);
        });
    }

    #[inline(never)]
    pub(crate) fn produce_answered(&mut self, request: u32, now: SimTime, observer: &mut dyn Observer) {
        let connection = self.requests.get(request).connection;
        if self.connections.is_closed(connection) {
            self.connections.forget(&mut self.requests, request);
            return;
        }
        let (producer, broker) = self.ends_of(connection);
        self.producer_acts(producer, observer, |client, requests, world| {
            client.answered(broker, request, now, requests, world);
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn partitions_take_turns_or_one_has_all() {
        let arrivals = || crate::cluster::spec::Arrivals::Recorded { arrivals: vec![] };
        let chosen = |partitioner| {
            let spec = ProducerSpec { partitioner, ..ProducerSpec::new("p", 0, arrivals()) };
            let process = ArrivalProcess::new(&arrivals(), &crate::engine::Streams::new(1), "p");
            let mut producer = Producer::new(spec, process, (10, 3), 1, 1);
            [(); 5].map(|()| producer.choose_partition())
        };
        assert_eq!(chosen(Partitioner::RoundRobin), [10, 11, 12, 10, 11]);
        assert_eq!(chosen(Partitioner::Partition(2)), [12; 5]);
    }
}
