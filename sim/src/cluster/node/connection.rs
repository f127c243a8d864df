//! Connections between producers and brokers.

use crate::cluster::Cluster;
use crate::cluster::event::Event;
use crate::cluster::network::Direction;
use crate::cluster::observe::happening::Happening;
use crate::cluster::observe::history::batch_of;
use crate::cluster::observe::observer::Observer;
use crate::engine::SimTime;
use crate::history::HistoryEvent;
use crate::protocol::Acks;
use crate::protocol::client::{NONE, RequestKind, RequestQueue, RequestTable};

/// Bytes of a produce request beside its records, roughly as on the wire.
pub(crate) const PRODUCE_OVERHEAD_BYTES: u64 = 96;
/// Bytes of an answer to a produce request, and of any message without records.
pub(crate) const PRODUCE_ANSWER_BYTES: u64 = 64;

/// Who has ended a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Ended {
    /// It is open.
    No,
    /// The producer. The broker still reads one request, which was in its socket buffer.
    ByProducer,
    /// The producer, and the broker reads no more.
    AndRead,
    /// The broker's process is gone. The producer has not heard of it yet.
    ByBroker,
    ByBoth,
}

/// A producer's connection to one broker. What sending needs stands in its first cache line, what
/// the broker needs in its second.
#[derive(Clone, Debug)]
#[repr(C, align(128))]
pub(crate) struct Connection {
    pub(crate) to_broker: Direction,
    /// `enable.idempotence` of the producer.
    pub(crate) idempotent: bool,
    /// Which connection to the broker this is. What belongs to an earlier one is void.
    pub(crate) life: u16,
    /// If the producer has closed it: requests that the broker or the network still have.
    left: u32,
    pub(crate) at_broker: AtBroker,
}

/// The broker's end of a connection.
#[derive(Clone, Debug)]
#[repr(C, align(64))]
pub(crate) struct AtBroker {
    pub(crate) producer: u32,
    /// Index of the broker.
    pub(crate) broker: u32,
    /// The request that the broker has in hand, or [`NONE`]. It handles one of a connection at a
    /// time, and the next when it has answered.
    pub(crate) in_hand: u32,
    /// Batches of that request whose fate is open.
    pub(crate) undecided: u16,
    pub(crate) ended: Ended,
    /// `acks` of the producer.
    pub(crate) acks: Acks,
    /// Requests that have reached the broker and wait for their turn.
    pub(crate) waiting: RequestQueue,
    pub(crate) to_producer: Direction,
}

impl Connection {
    pub(crate) fn new(
        (producer, broker): (u32, u32),
        (acks, idempotent): (Acks, bool),
        (to_broker, to_producer): (Direction, Direction),
    ) -> Self {
        Connection {
            to_broker,
            idempotent,
            life: 0,
            left: 0,
            at_broker: AtBroker {
                producer,
                broker,
                in_hand: NONE,
                undecided: 0,
                ended: Ended::No,
                acks,
                waiting: RequestQueue::EMPTY,
                to_producer,
            },
        }
    }
}

/// All connections: the current one of each producer to each broker at producer × number of brokers +
/// broker, and behind them closed ones that a broker is not done with.
#[derive(Clone, Debug, Default)]
pub(crate) struct Connections {
    all: Vec<Connection>,
    free: Vec<u32>,
    /// How many are current ones.
    current: u32,
}

impl Connections {
    pub(crate) fn add(&mut self, connection: Connection) {
        self.all.push(connection);
        self.current += 1;
    }

    #[inline]
    pub(crate) fn get(&self, number: u32) -> &Connection {
        &self.all[number as usize]
    }

    #[inline]
    pub(crate) fn get_mut(&mut self, number: u32) -> &mut Connection {
        &mut self.all[number as usize]
    }

    /// Whether the producer has closed a connection.
    #[inline]
    pub(crate) fn is_closed(&self, number: u32) -> bool {
        number >= self.current
    }

    pub(crate) fn iter_mut(&mut self) -> impl Iterator<Item = &mut Connection> {
        self.all.iter_mut()
    }

    /// The producer closes its current connection and may open another. What was in flight stays
    /// with the old one, unless the broker's process has lost it.
    pub(crate) fn close(&mut self, number: u32, requests: &mut RequestTable, in_flight: &[u32]) {
        let connection = self.get_mut(number);
        connection.life = connection.life.wrapping_add(1);
        let old = &mut connection.at_broker;
        let (in_hand, waiting) = (old.in_hand, old.waiting);
        let ended = match (old.ended, in_hand) {
            (Ended::ByBroker, _) => Ended::ByBoth,
            (_, NONE) => Ended::ByProducer,
            _ => Ended::AndRead,
        };
        let undecided = old.undecided;
        (old.in_hand, old.waiting, old.ended) = (NONE, RequestQueue::EMPTY, Ended::No);
        let (ends, kind) = ((old.producer, old.broker), (old.acks, connection.idempotent));
        let (lost, mut left): (Vec<u32>, Vec<u32>) =
            in_flight.iter().partition(|&&request| requests.get(request).connection == NONE);
        for request in lost {
            requests.release_all(request);
        }
        if kind.0 == Acks::None {
            // The producer does not count these as in flight.
            let at_broker = waiting.iter(requests).chain((in_hand != NONE).then_some(in_hand));
            left.extend(at_broker.filter(|request| !in_flight.contains(request)));
        }
        if left.is_empty() {
            return;
        }
        let mut closed = Connection::new(ends, kind, (Direction::CLOSED, Direction::CLOSED));
        closed.left = left.len() as u32;
        closed.at_broker = AtBroker { in_hand, undecided, waiting, ended, ..closed.at_broker };
        let place = match self.free.pop() {
            Some(place) => {
                self.all[place as usize] = closed;
                place
            }
            None => {
                self.all.push(closed);
                self.all.len() as u32 - 1
            }
        };
        for first in left {
            let mut batch = first;
            while batch != NONE {
                let request = requests.get_mut(batch);
                request.connection = place;
                batch = request.more;
            }
        }
    }

    /// A request whose answer nobody gets is done.
    #[inline(never)]
    pub(crate) fn forget(&mut self, requests: &mut RequestTable, request: u32) {
        let (number, kind) = (requests.get(request).connection, requests.get(request).kind());
        let is_counted = self.get(number).at_broker.acks != Acks::None || kind != RequestKind::Produce;
        if number < self.current {
            if !is_counted {
                requests.release_all(request);
                return;
            }
            // The producer still counts it as in flight, and releases it when it hears of the end.
            requests.get_mut(request).connection = NONE;
            return;
        }
        requests.release_all(request);
        let connection = self.get_mut(number);
        connection.left -= 1;
        if connection.left == 0 {
            self.free.push(number);
        }
    }
}

/// Steps of a connection that is made or ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum LinkStep {
    /// A producer's wish to connect reaches the broker's machine.
    Asked,
    /// The producer learns that it is connected.
    Accepted,
    /// The producer learns that the broker has closed the connection, or refused it.
    Closed,
}

impl Cluster {
    /// A broker's process ends. Its connections are closed at `closed`.
    pub(crate) fn disconnect_producers(
        &mut self,
        broker: u32,
        closed: SimTime,
        now: SimTime,
        observer: &mut dyn Observer,
    ) {
        for number in 0..self.connections.all.len() as u32 {
            let is_current = number < self.connections.current;
            let connection = self.connections.get_mut(number);
            let end = &mut connection.at_broker;
            if end.broker != broker || matches!(end.ended, Ended::ByBroker | Ended::ByBoth) {
                continue;
            }
            end.ended = if is_current { Ended::ByBroker } else { Ended::ByBoth };
            let mut waiting = std::mem::replace(&mut end.waiting, RequestQueue::EMPTY);
            if is_current {
                let at = end.to_producer.arrival(closed, PRODUCE_ANSWER_BYTES);
                let (life, step) = (connection.life, LinkStep::Closed);
                self.scheduler.schedule(at, Event::Link { connection: number, life, step });
            }
            while let Some(request) = waiting.pop_front(&self.requests) {
                self.drop_request(request, now, observer);
            }
        }
    }

    /// Nobody will handle this request.
    pub(crate) fn drop_request(&mut self, request: u32, now: SimTime, observer: &mut dyn Observer) {
        if self.requests.get(request).kind() == RequestKind::Produce {
            self.tell(observer, now, |cluster| Happening::RequestDropped(cluster.request_view(request)));
            let end = &self.connections.get(self.requests.get(request).connection).at_broker;
            for batch in self.requests.batches(request).filter(|_| end.acks == Acks::None) {
                let batch = batch_of(end.producer, self.requests.get(batch));
                observer.history(now, &HistoryEvent::Discarded { batch });
            }
        }
        self.connections.forget(&mut self.requests, request);
    }

    #[inline(never)]
    pub(crate) fn link_step(
        &mut self,
        (number, life): (u32, u16),
        step: LinkStep,
        now: SimTime,
        observer: &mut dyn Observer,
    ) {
        let connection = self.connections.get_mut(number);
        if connection.life != life {
            return;
        }
        let (producer, broker) = (connection.at_broker.producer, connection.at_broker.broker);
        match step {
            LinkStep::Asked => {
                // The operating system accepts it, even if the process is paused.
                let serves = self.brokers[broker as usize].serves;
                let end = &mut connection.at_broker;
                end.ended = if serves { Ended::No } else { Ended::ByBroker };
                let step = if serves { LinkStep::Accepted } else { LinkStep::Closed };
                let at = end.to_producer.arrival(now, PRODUCE_ANSWER_BYTES);
                self.scheduler.schedule(at, Event::Link { connection: number, life, step });
            }
            LinkStep::Accepted => self.producer_acts(producer, observer, |client, requests, world| {
                client.connected(broker, now, requests, world);
            }),
            LinkStep::Closed => self.producer_acts(producer, observer, |client, requests, world| {
                client.disconnected(broker, now, requests, world);
            }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protocol::client::Request;

    #[test]
    fn a_connection_has_a_cache_line_for_each_end() {
        assert_eq!((size_of::<Connection>(), size_of::<AtBroker>()), (128, 64));
    }

    #[test]
    fn a_closed_connection_is_kept_until_its_requests_are_done() {
        let mut requests = RequestTable::default();
        let mut connections = Connections::default();
        let directions = (Direction::CLOSED, Direction::CLOSED);
        connections.add(Connection::new((0, 0), (Acks::All, false), directions));
        let sent: Vec<u32> = (0..3)
            .map(|_| {
                let mut request = Request::produce(0, 1, 100, SimTime::ZERO);
                request.connection = 0;
                requests.add(request)
            })
            .collect();
        // One is lost with the broker's process.
        connections.forget(&mut requests, sent[0]);
        connections.close(0, &mut requests, &sent);
        assert_eq!((requests.len(), requests.get(sent[1]).connection), (2, 1));
        connections.forget(&mut requests, sent[1]);
        assert!(connections.free.is_empty());
        connections.forget(&mut requests, sent[2]);
        assert_eq!((requests.len(), connections.free.as_slice()), (0, [1].as_slice()));
    }
}
