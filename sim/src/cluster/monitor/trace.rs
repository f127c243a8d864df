//! The events of a trace. They are only built if the observer asks for them.

use super::partition::lag_ms;
use super::{Monitor, Reporter};
use crate::cluster::network::{Envelope, Network, Peer};
use crate::cluster::observer::Observer;
use crate::cluster::trace::{AppendSource, FetchView, RequestView, TraceEvent};
use crate::engine::SimTime;
use crate::protocol::controller::BrokerId;
use crate::protocol::node::broker::Replica;
use crate::protocol::node::{self, Body, ConnectionId, ProduceBatch};
use crate::protocol::{FollowerLog, Offset, OutOfSyncRule};

/// The latest fetch of a fetcher.
#[derive(Clone, Debug, Default)]
pub(super) struct Fetch {
    /// The number of fetches on this link so far, including this one.
    number: u64,
    /// The index of each partition of its session, and its record count in the latest response.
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

    /// Describes the latest fetch on a connection; `None` unless it belongs to a replica fetcher.
    pub fn fetch_view(&self, connection: ConnectionId, network: &Network) -> Option<FetchView<'_>> {
        let link = network.link(connection);
        let Peer::Fetcher(follower, index) = link.peer else {
            return None;
        };
        let (number, entries) = self
            .fetches
            .get(connection.index())
            .map_or((0, &[][..]), |fetch| (fetch.number, &fetch.partitions));
        Some(FetchView {
            fetcher: index as usize,
            number,
            follower: self.ids[follower],
            leader: self.ids[link.broker],
            entries,
        })
    }

    pub(super) fn trace_sent(
        &mut self,
        envelope: &Envelope,
        network: &Network,
        now: SimTime,
        arrives: Option<SimTime>,
        observer: &mut dyn Observer,
    ) {
        let (connection, body) = (envelope.connection, &envelope.message.body);
        if let (Body::FetchResponse(response), Some(fetch)) =
            (body, self.fetches.get_mut(connection.index()))
        {
            for (partition, records) in &mut fetch.partitions {
                *records = response
                    .results
                    .iter()
                    .find(|result| result.partition.index() == *partition)
                    .map_or(0, |result| result.records());
            }
        }
        let mut emit = |traced: TraceEvent<'_>| observer.traced(now, &traced);
        let view = |batch| self.request_view(batch, Some(network.link(connection).broker));
        match (body, self.fetch_view(connection, network)) {
            (Body::Produce(request), _) => request
                .batches
                .iter()
                .map(view)
                .for_each(|request| emit(TraceEvent::RequestSent { request, arrives })),
            (Body::ProduceResponse(response), _) => {
                response
                    .batches
                    .iter()
                    .map(view)
                    .for_each(|request| emit(TraceEvent::ProduceResponseSent { request, arrives }));
            }
            (Body::Fetch(_), Some(fetch)) => emit(TraceEvent::FetchSent { fetch, arrives }),
            (Body::FetchResponse(response), Some(fetch)) => emit(TraceEvent::FetchResponseSent {
                fetch,
                bytes: response.bytes,
                arrives,
            }),
            _ => {}
        }
    }

    pub(super) fn trace(
        &mut self,
        event: node::Event<'_>,
        id: BrokerId,
        network: &Network,
        out: &mut Reporter<'_>,
    ) {
        use node::Event;
        if let Event::Fetching {
            connection,
            partitions,
        } = event
        {
            self.fetches.resize(
                self.fetches.len().max(connection.index() + 1),
                Fetch::default(),
            );
            let fetch = &mut self.fetches[connection];
            (fetch.number, fetch.partitions) = (
                fetch.number + 1,
                partitions
                    .iter()
                    .map(|partition| (partition.index(), 0))
                    .collect(),
            );
        }
        let Reporter { config, now, .. } = *out;
        let mut emit = |traced: TraceEvent<'_>| out.observer.traced(now, &traced);
        let (broker, view) = (self.ids[id], |batch| self.request_view(batch, Some(id)));
        let high_watermark = |replica: &Replica, from| {
            let (partition, leads, to) = (
                replica.partition().index(),
                replica.state().is_leading(),
                replica.log().high_watermark,
            );
            (from != to).then_some(TraceEvent::HighWatermark {
                partition,
                broker,
                leads,
                from,
                to,
            })
        };
        match event {
            Event::ProduceQueued(request) => request
                .batches
                .iter()
                .take(1)
                .map(view)
                .map(TraceEvent::RequestQueued)
                .for_each(emit),
            Event::ProduceDropped(request) => request
                .batches
                .iter()
                .take(1)
                .map(view)
                .map(TraceEvent::RequestDropped)
                .for_each(emit),
            Event::ProduceResponseSkipped(request) => {
                request.batches.iter().map(view).for_each(|request| {
                    emit(TraceEvent::ProduceResponseSent {
                        request,
                        arrives: None,
                    })
                });
            }
            Event::Appended {
                replica,
                records,
                batch,
                ..
            } => {
                let source = AppendSource::Request(view(batch));
                let to = replica.log().log_end_offset;
                emit(TraceEvent::Appended {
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
            Event::FollowerLog { replica, before }
            | Event::Truncated {
                replica, before, ..
            } => {
                let (partition, from, to) = (
                    replica.partition().index(),
                    before.log_end_offset,
                    replica.log().log_end_offset,
                );
                match from.cmp(&to) {
                    std::cmp::Ordering::Less => emit(TraceEvent::Appended {
                        partition,
                        broker,
                        source: AppendSource::Fetch,
                        from,
                        to,
                    }),
                    std::cmp::Ordering::Equal => {}
                    std::cmp::Ordering::Greater => emit(TraceEvent::Truncated {
                        partition,
                        broker,
                        from,
                        to,
                    }),
                }
                high_watermark(replica, before.high_watermark)
                    .into_iter()
                    .for_each(emit);
            }
            Event::BecameLeader(replica) => {
                let (
                    partition,
                    FollowerLog {
                        log_end_offset: leo,
                        high_watermark,
                    },
                ) = (replica.partition(), replica.log());
                let former = self
                    .id_of(config, partition, self.partitions[partition].latest)
                    .broker;
                emit(TraceEvent::Elected {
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
                let is_built_in = settings.rules.custom.is_none();
                let counts_messages =
                    is_built_in && settings.rules.out_of_sync == OutOfSyncRule::StuckOrSlow;
                for slot in state
                    .follower_slots()
                    .filter(|&slot| state.isr().contains(slot))
                {
                    let known = *state.follower(slot);
                    emit(TraceEvent::FollowerChecked {
                        partition: partition.index(),
                        leader: broker,
                        follower: self.id_of(config, partition, slot).broker,
                        known,
                        lag_ms: lag_ms(known, now),
                        limit_ms: is_built_in.then_some(settings.lag.time_max),
                        lag_messages: state.log_end_offset() - known.log_end_offset,
                        limit_messages: counts_messages.then_some(settings.lag.messages_max),
                        out_of_sync: late.contains(slot),
                    });
                }
            }
            Event::FetchRead {
                connection,
                partition,
                state,
                slot,
                records,
                log,
                before,
                ..
            } => {
                let Some(fetch) = self.fetch_view(connection, network) else {
                    return;
                };
                let (partition, after) = (partition.index(), *state.follower(slot));
                let (
                    offset,
                    FollowerLog {
                        log_end_offset: leo,
                        high_watermark,
                    },
                ) = (after.log_end_offset, log);
                emit(TraceEvent::FetchRead {
                    fetch,
                    partition,
                    offset,
                    records,
                    leo,
                    high_watermark,
                    before,
                    after,
                });
            }
            Event::FetchWaits {
                connection,
                deadline,
            } => {
                self.fetch_view(connection, network)
                    .into_iter()
                    .for_each(|fetch| emit(TraceEvent::FetchWaits { fetch, deadline }));
            }
            _ => {}
        }
    }
}
