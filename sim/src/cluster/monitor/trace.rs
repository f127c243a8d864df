//! The events of a trace. They are only built if the observer asks for them.

use super::partition::lag_ms;
use super::{Monitor, View};
use crate::cluster::event::{Event, EventKind, NodeId};
use crate::cluster::lag::LagActors;
use crate::cluster::network::{Envelope, Network, Peer};
use crate::cluster::observe::happening::{AppendSource, FetchView, Happening, RequestView, Subject};
use crate::cluster::observe::observer::Observer;
use crate::cluster::producer::Producer;
use crate::engine::SimTime;
use crate::protocol::controller::BrokerId;
use crate::protocol::node::broker::{BrokerTimer, Replica};
use crate::protocol::node::{self, Body, Config, ConnectionId, ProduceBatch, ProduceRequest, Timer};
use crate::protocol::{FollowerLog, Offset, OutOfSyncRule};

/// The latest fetch of a fetcher.
#[derive(Clone, Debug, Default)]
pub(super) struct Fetch {
    number: u64,
    /// All partitions of its session, each with the records in the latest response.
    partitions: Vec<(usize, Offset)>,
}

impl Monitor {
    pub fn request_view(&self, batch: &ProduceBatch, broker: Option<BrokerId>) -> RequestView {
        RequestView {
            first_record: batch.first_record,
            producer: batch.producer as usize,
            partition: batch.partition.index(),
            broker: broker.map_or(-1, |broker| self.ids[broker]),
            records: batch.records,
            bytes: batch.bytes.into(),
            acks: batch.acks,
            retries: batch.attempts.into(),
            created: batch.created,
            error: batch.error,
        }
    }

    /// `None` for the link of a consumer.
    fn fetch_view(&self, connection: ConnectionId, network: &Network) -> Option<FetchView<'_>> {
        let link = network.link(connection);
        let Peer::Fetcher(follower, index) = link.peer else { return None };
        let (number, entries) =
            self.fetches.get(connection.index()).map_or((0, &[][..]), |own| (own.number, &own.partitions));
        Some(FetchView {
            fetcher: index as usize,
            number,
            follower: self.ids[follower],
            leader: self.ids[link.broker],
            entries,
        })
    }

    /// An event is next, or is deferred by a paused broker.
    pub fn trace_event(
        &self,
        event: Event,
        paused: Option<BrokerId>,
        nodes: (&View<'_>, &[Producer], &LagActors),
        now: SimTime,
        observer: &mut dyn Observer,
    ) {
        let kind = EventKind::of(event, nodes.0.network) as usize;
        let Some(subject) = (kind < EventKind::TRACED).then(|| self.subject(event, nodes)).flatten() else {
            return;
        };
        let kind = EventKind::NAMES[kind];
        match paused {
            Some(broker) => {
                observer.happened(now, &Happening::PutAside { kind, subject, broker: self.ids[broker] })
            }
            None => observer.happened(now, &Happening::Handled { kind, subject }),
        }
    }

    /// `None` for a request without records, a response on a closed connection, and the timer of a process that has ended.
    fn subject(
        &self,
        event: Event,
        (view, producers, lag): (&View<'_>, &[Producer], &LagActors),
    ) -> Option<Subject<'_>> {
        let request = |request: &ProduceRequest, broker| {
            Some(Subject::Request(self.request_view(request.batches.first()?, Some(broker))))
        };
        let fetch = |connection| self.fetch_view(connection, view.network).map(Subject::Fetch);
        match event {
            Event::Deliver(id) => {
                let envelope = view.network.peek(id);
                let (link, message) = (view.network.link(envelope.connection), &envelope.message);
                match (&message.body, link.peer) {
                    (Body::Produce(own), _) => request(own, link.broker),
                    (Body::ProduceResponse(own), Peer::Producer(id)) => request(own, link.broker)
                        .filter(|_| producers[id as usize].is_connected(link.broker, message.generation)),
                    _ => fetch(envelope.connection).filter(|_| !view.network.is_lost(envelope)),
                }
            }
            Event::Timer(NodeId::Broker(id), Timer::Broker(incarnation, timer)) => {
                let broker =
                    Some(&view.brokers[id.index()]).filter(|broker| broker.incarnation() == incarnation)?;
                match timer {
                    BrokerTimer::ProduceHandled(link, generation) => {
                        request(broker.current_request(link, generation)?, id)
                    }
                    BrokerTimer::FetchHandled(link, _) | BrokerTimer::FetchExpires(link, _) => fetch(link),
                    BrokerTimer::Fetch(fetcher, _) => fetch(broker.fetcher_link(fetcher)?),
                    _ => None,
                }
            }
            Event::Arrival(producer) => Some(Subject::Arrival(producers[producer as usize].next_arrival())),
            Event::ProducerTimer(producer, broker, _) => {
                Some(Subject::Connection { producer: producer as usize, broker: self.ids[broker] })
            }
            Event::IsrCheck(broker) => Some(Subject::Broker(self.ids[broker])),
            Event::FaultStarts(fault) | Event::FaultEnds(fault) => Some(Subject::Fault(fault as usize)),
            Event::MirrorStep(mirror) => Some(lag.next_mirror_step(mirror as usize)),
            Event::ShareStep(group) => Some(lag.next_share_step(group as usize)),
            Event::Timer(..) | Event::Flush(_) => None,
        }
    }

    pub(super) fn trace_sent(
        &mut self,
        envelope: &Envelope,
        network: &Network,
        [now, arrives]: [SimTime; 2],
        observer: &mut dyn Observer,
    ) {
        let (connection, body) = (envelope.connection, &envelope.message.body);
        if let (Body::FetchResponse(response), Some(fetch)) = (body, self.fetches.get_mut(connection.index()))
        {
            for (partition, records) in &mut fetch.partitions {
                *records = response
                    .results
                    .iter()
                    .find(|own| own.partition.index() == *partition)
                    .map_or(0, |own| own.records());
            }
        }
        let mut emit = |happening: Happening<'_>| observer.happened(now, &happening);
        let view = |batch| self.request_view(batch, Some(network.link(connection).broker));
        match (body, self.fetch_view(connection, network)) {
            (Body::Produce(own), _) => own
                .batches
                .iter()
                .map(view)
                .for_each(|request| emit(Happening::RequestSent { request, arrives })),
            (Body::ProduceResponse(own), _) => {
                own.batches
                    .iter()
                    .map(view)
                    .for_each(|request| emit(Happening::RequestAnswered { request, arrives: Some(arrives) }));
            }
            (Body::Fetch(_), Some(fetch)) => emit(Happening::FetchSent { fetch, arrives }),
            (Body::FetchResponse(own), Some(fetch)) => {
                emit(Happening::FetchAnswered { fetch, bytes: own.bytes, arrives })
            }
            _ => {}
        }
    }

    pub(super) fn trace(
        &mut self,
        event: node::Event<'_>,
        (id, now): (BrokerId, SimTime),
        (config, network): (&Config, &Network),
        observer: &mut dyn Observer,
    ) {
        use node::Event;
        if let Event::Fetching { connection, partitions } = event {
            self.fetches.resize(self.fetches.len().max(connection.index() + 1), Fetch::default());
            let fetch = &mut self.fetches[connection];
            (fetch.number, fetch.partitions) =
                (fetch.number + 1, partitions.iter().map(|own| (own.index(), 0)).collect());
        }
        let mut emit = |happening: Happening<'_>| observer.happened(now, &happening);
        let (broker, view) = (self.ids[id], |batch| self.request_view(batch, Some(id)));
        let high_watermark = |replica: &Replica, from| {
            let (partition, leads, to) =
                (replica.partition().index(), replica.state().is_leading(), replica.log().high_watermark);
            (from != to).then_some(Happening::HighWatermark { partition, broker, leads, from, to })
        };
        match event {
            Event::ProduceQueued(own) => {
                own.batches.iter().take(1).map(view).map(Happening::RequestQueued).for_each(emit)
            }
            Event::ProduceDropped(own) => {
                own.batches.iter().take(1).map(view).map(Happening::RequestDropped).for_each(emit)
            }
            Event::ProduceUnanswered(own) => {
                own.batches
                    .iter()
                    .map(view)
                    .for_each(|request| emit(Happening::RequestAnswered { request, arrives: None }));
            }
            Event::Appended { replica, records, source, .. } => {
                let source = match source {
                    node::AppendSource::Batch(batch) => AppendSource::Request(view(batch)),
                    node::AppendSource::Mirror(mirror) => AppendSource::Mirror(mirror),
                };
                let to = replica.log().log_end_offset;
                emit(Happening::Appended {
                    partition: replica.partition().index(),
                    broker,
                    source,
                    from: to - records,
                    to,
                });
            }
            Event::HighWatermark { replica, from } => {
                high_watermark(replica, from).into_iter().for_each(emit)
            }
            Event::FollowerLog { replica, before } | Event::Truncated { replica, before, .. } => {
                let (partition, from, to) =
                    (replica.partition().index(), before.log_end_offset, replica.log().log_end_offset);
                match from.cmp(&to) {
                    std::cmp::Ordering::Less => {
                        emit(Happening::Appended { partition, broker, source: AppendSource::Fetch, from, to })
                    }
                    std::cmp::Ordering::Equal => {}
                    std::cmp::Ordering::Greater => emit(Happening::Truncated { partition, broker, from, to }),
                }
                high_watermark(replica, before.high_watermark).into_iter().for_each(emit);
            }
            Event::BecameLeader(replica) => {
                let (partition, FollowerLog { log_end_offset: leo, high_watermark }) =
                    (replica.partition(), replica.log());
                let former = self.id_of(config, partition, self.partitions[partition].latest).broker;
                emit(Happening::Elected {
                    partition: partition.index(),
                    leader: broker,
                    former,
                    leo,
                    high_watermark,
                });
            }
            Event::IsrChecking { replica, late } => {
                let (partition, state) = (replica.partition(), replica.state());
                let settings = &config.partitions[partition].leader;
                let counts_messages = settings.rules.out_of_sync == OutOfSyncRule::StuckOrSlow;
                for slot in state.follower_slots().filter(|&slot| state.isr().contains(slot)) {
                    let known = *state.follower(slot);
                    emit(Happening::Judged {
                        partition: partition.index(),
                        leader: broker,
                        follower: self.id_of(config, partition, slot).broker,
                        known,
                        lag_ms: lag_ms(known, now),
                        limit_ms: settings.lag.time_max,
                        lag_messages: state.log_end_offset() - known.log_end_offset,
                        limit_messages: counts_messages.then_some(settings.lag.messages_max),
                        out_of_sync: late.contains(slot),
                    });
                }
            }
            Event::FetchRead { connection, partition, state, slot, records, log, before, .. } => {
                let Some(fetch) = self.fetch_view(connection, network) else { return };
                let (partition, after) = (partition.index(), *state.follower(slot));
                let (offset, FollowerLog { log_end_offset: leo, high_watermark }) =
                    (after.log_end_offset, log);
                emit(Happening::FetchRead {
                    fetch,
                    partition,
                    slot,
                    offset,
                    records,
                    leo,
                    high_watermark,
                    before,
                    after,
                });
            }
            Event::FetchWaits { connection, deadline } => {
                self.fetch_view(connection, network)
                    .into_iter()
                    .for_each(|fetch| emit(Happening::FetchWaits { fetch, deadline }));
            }
            _ => {}
        }
    }
}
