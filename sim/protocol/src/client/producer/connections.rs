//! Connections to brokers, and the metadata that comes through them.

use super::lane::{Line, Place};
use super::{Producer, ProducerSettings, ProducerEffects, Timer};
use crate::ProduceError;
use crate::client::request::{InFlight, NONE, Request, RequestKind, RequestTable};
use crate::client::timer::Deadline;
use crate::time::SimTime;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Open,
    Closed,
    /// The network has not answered yet.
    Connecting,
    /// Connected; the broker has not answered the first request yet.
    Greeting,
}

/// The producer's end of its connection to one broker.
#[derive(Clone, Copy, Debug)]
pub(super) struct Connection {
    pub(super) in_flight: InFlight,
    /// Partitions that this broker leads and that have a batch to send.
    pub(super) line: Line,
    pub(super) linger: Deadline,
    /// While it is open: when a request may time out. Else: when to try again.
    pub(super) deadline: Deadline,
    /// No new connection before this time.
    retry_at: SimTime,
    /// Failed connections in a row.
    failures: u16,
    state: State,
}

impl Connection {
    pub(super) const OPEN: Connection = Connection {
        in_flight: InFlight::NONE,
        line: Line::EMPTY,
        linger: Deadline::NONE,
        deadline: Deadline::NONE,
        retry_at: SimTime::ZERO,
        failures: 0,
        state: State::Open,
    };

    #[inline]
    pub(super) fn is_open(&self) -> bool {
        self.state == State::Open
    }

    /// Notes a request as in flight, which may time out.
    #[inline(always)]
    pub(super) fn note_sent<W: ProducerEffects>(
        &mut self,
        (broker, number): (u32, u32),
        now: SimTime,
        settings: &ProducerSettings,
        requests: &mut RequestTable,
        world: &mut W,
    ) {
        self.in_flight.sent(requests.get_mut(number), number);
        if !self.deadline.is_pending() {
            std::hint::cold_path();
            let at = now + settings.request_timeout;
            self.deadline.needs(at);
            world.schedule(Timer::Connection, broker, at);
        }
    }
}

/// How a producer keeps its metadata fresh.
#[derive(Clone, Copy, Debug)]
pub(super) struct Refresh {
    asked: bool,
    /// Earliest time of the next request.
    not_before: SimTime,
    /// Answers in a row that brought nothing new.
    fruitless: u32,
    /// The broker that is considered first; the next one next time.
    turn: u32,
    pub(super) timer: Deadline,
}

impl Default for Refresh {
    fn default() -> Self {
        let (not_before, timer) = (SimTime::ZERO, Deadline::NONE);
        Refresh { asked: false, not_before, fruitless: 0, turn: 0, timer }
    }
}

impl Producer {
    fn await_connection<W: ProducerEffects>(&mut self, broker: u32, at: SimTime, world: &mut W) {
        if self.connections[broker as usize].deadline.needs(at) {
            world.schedule(Timer::Connection, broker, at);
        }
    }

    pub(super) fn batches_in_flight<'a>(
        &'a self,
        requests: &'a RequestTable,
    ) -> impl Iterator<Item = u32> + Clone + use<'a> {
        let sent = self.connections.iter().flat_map(|connection| connection.in_flight.newest_first(requests));
        sent.flat_map(|first| requests.batches(first))
    }

    /// Connects to a broker, now or when its backoff ends.
    #[cold]
    pub(super) fn reconnect<W: ProducerEffects>(&mut self, broker: u32, now: SimTime, world: &mut W) {
        let connection = &mut self.connections[broker as usize];
        if connection.state != State::Closed {
            return;
        }
        let retry_at = connection.retry_at;
        if retry_at > now {
            self.await_connection(broker, retry_at, world);
            return;
        }
        connection.state = State::Connecting;
        self.await_connection(broker, now + self.settings.connection_setup_timeout, world);
        world.connect(broker, now);
    }

    /// The network has connected the producer to a broker.
    pub fn connected<W: ProducerEffects>(
        &mut self,
        broker: u32,
        now: SimTime,
        requests: &mut RequestTable,
        world: &mut W,
    ) {
        let connection = &mut self.connections[broker as usize];
        connection.state = State::Greeting;
        connection.deadline = Deadline::NONE;
        self.send_control(RequestKind::Versions, broker, now, requests, world);
    }

    fn send_control<W: ProducerEffects>(
        &mut self,
        kind: RequestKind,
        broker: u32,
        now: SimTime,
        requests: &mut RequestTable,
        world: &mut W,
    ) {
        let number = requests.add(Request::of_kind(kind, now));
        self.connections[broker as usize].note_sent((broker, number), now, &self.settings, requests, world);
        world.send(requests, number, broker, now);
    }

    /// A broker has closed the connection, or refuses a new one.
    pub fn disconnected<W: ProducerEffects>(
        &mut self,
        broker: u32,
        now: SimTime,
        requests: &mut RequestTable,
        world: &mut W,
    ) {
        self.close(broker, ProduceError::NetworkException, now, requests, world);
        self.settle(now, requests, world);
    }

    /// A connection's timer is due: its oldest request has timed out, or it is time to try again.
    pub(super) fn connection_due<W: ProducerEffects>(
        &mut self,
        broker: u32,
        now: SimTime,
        requests: &mut RequestTable,
        world: &mut W,
    ) {
        let connection = &self.connections[broker as usize];
        match connection.state {
            State::Closed => self.send_ready(broker, now, requests, world),
            State::Connecting => self.close(broker, ProduceError::RequestTimedOut, now, requests, world),
            State::Open | State::Greeting => {
                let Some(oldest) = connection.in_flight.oldest(requests) else { return };
                let due = requests.get(oldest).sent + self.settings.request_timeout;
                if due > now {
                    self.await_connection(broker, due, world);
                } else {
                    self.close(broker, ProduceError::RequestTimedOut, now, requests, world);
                }
            }
        }
    }

    /// Closes a connection. Every request in flight on it has failed; what the broker still does with
    /// them, the producer never learns.
    #[cold]
    fn close<W: ProducerEffects>(
        &mut self,
        broker: u32,
        error: ProduceError,
        now: SimTime,
        requests: &mut RequestTable,
        world: &mut W,
    ) {
        let connection = &mut self.connections[broker as usize];
        let sent = connection.in_flight.take(requests);
        connection.state = State::Closed;
        connection.deadline = Deadline::NONE;
        connection.failures = connection.failures.saturating_add(1);
        connection.retry_at = now + self.settings.reconnect_backoff(connection.failures.into());
        // The broker may still read the originals, so the producer continues with copies.
        let mut copies = Vec::new();
        for &first in &sent {
            let mut next = first;
            while next != NONE {
                let (number, batch) = (next, *requests.get(next));
                next = batch.more;
                match batch.kind() {
                    RequestKind::Produce => {
                        let copy = requests.add(batch);
                        world.abandoned(requests, number, now);
                        copies.push(copy);
                    }
                    RequestKind::Metadata => self.refresh.asked = false,
                    RequestKind::Versions => {}
                }
            }
        }
        world.close(requests, broker, &sent, now);
        for copy in copies {
            let lane = self.lane_of(requests.get(copy).partition);
            self.lanes[lane as usize].in_flight -= 1;
            self.attempt_failed(copy, error, now, requests, world);
        }
        self.wants_metadata = true;
        self.disturbed = true;
    }

    /// Asks the least loaded broker for metadata, or waits until that is allowed and possible.
    #[cold]
    pub(super) fn ask_for_metadata<W: ProducerEffects>(
        &mut self,
        now: SimTime,
        requests: &mut RequestTable,
        world: &mut W,
    ) {
        self.wants_metadata = false;
        if self.refresh.asked {
            return;
        }
        if self.refresh.not_before > now {
            self.await_metadata(self.refresh.not_before, world);
            return;
        }
        let count = self.connections.len() as u32;
        let from = self.refresh.turn;
        self.refresh.turn = (from + 1) % count;
        let brokers = || (0..count).map(|step| (from + step) % count);
        let connection = |broker: &u32| &self.connections[*broker as usize];
        let ready = brokers()
            .filter(|broker| {
                connection(broker).is_open()
                    && connection(broker).in_flight.len() < self.settings.max_in_flight
            })
            .min_by_key(|broker| connection(broker).in_flight.len());
        if let Some(broker) = ready {
            self.refresh.asked = true;
            self.send_control(RequestKind::Metadata, broker, now, requests, world);
            return;
        }
        let connecting =
            brokers().any(|broker| matches!(connection(&broker).state, State::Connecting | State::Greeting));
        if !connecting {
            let closed = brokers().filter(|broker| connection(broker).state == State::Closed);
            if let Some(broker) = closed.min_by_key(|broker| connection(broker).retry_at) {
                let is_cut_off = connection(&broker).retry_at > now
                    && !brokers().any(|broker| connection(&broker).is_open());
                if is_cut_off && self.settings.rules.rebootstrap {
                    self.forget_leaders(now);
                }
                self.reconnect(broker, now, world);
            }
        }
        self.await_metadata(now + self.settings.reconnect_backoff, world);
    }

    /// Starts again with the bootstrap servers. The first time, they count as brokers that have not failed.
    fn forget_leaders(&mut self, now: SimTime) {
        if self.metadata == 0 {
            return;
        }
        self.metadata = 0;
        for lane in &mut self.lanes {
            (lane.metadata, lane.leader) = (0, NONE);
        }
        for connection in &mut self.connections {
            (connection.failures, connection.retry_at) = (0, now);
        }
        self.disturbed = true;
    }

    fn await_metadata<W: ProducerEffects>(&mut self, at: SimTime, world: &mut W) {
        if self.refresh.timer.needs(at) {
            world.schedule(Timer::Metadata, 0, at);
        }
    }

    pub(super) fn await_metadata_age<W: ProducerEffects>(&mut self, now: SimTime, world: &mut W) {
        self.await_metadata(now + self.settings.metadata_max_age, world);
    }

    /// A broker has answered a request without records.
    #[cold]
    pub(super) fn control_answered<W: ProducerEffects>(
        &mut self,
        broker: u32,
        number: u32,
        now: SimTime,
        requests: &mut RequestTable,
        world: &mut W,
    ) {
        let answer = *requests.get(number);
        requests.release(number);
        if answer.kind() == RequestKind::Versions {
            let connection = &mut self.connections[broker as usize];
            (connection.state, connection.failures) = (State::Open, 0);
            self.disturbed = true;
            return;
        }
        self.refresh.asked = false;
        let metadata = answer.metadata();
        if metadata > self.metadata {
            self.metadata = metadata;
            self.disturbed = true;
            self.refresh.fruitless = 0;
        } else {
            self.refresh.fruitless += 1;
            // Partitions without a leader make it ask again and again.
            self.wants_metadata = self.lanes.iter().any(|lane| lane.place == Place::Leaderless);
        }
        self.refresh.not_before = now + self.settings.backoff(self.refresh.fruitless);
        self.await_metadata_age(now, world);
    }

    /// Looks up who leads a partition in the metadata with this number.
    #[inline]
    pub(super) fn learn_leader<W: ProducerEffects>(
        &mut self,
        lane: u32,
        metadata: u32,
        now: SimTime,
        world: &mut W,
    ) {
        let leader = world.leader(metadata, self.first_partition + lane);
        let lane = &mut self.lanes[lane as usize];
        lane.metadata = metadata;
        lane.leader = leader.map_or(NONE, |leader| leader.broker);
        if let Some(leader) = leader
            && leader.epoch != lane.leader_epoch
        {
            lane.leader_epoch = leader.epoch;
            if self.settings.rules.leader_discovery {
                lane.retry_at = now;
            }
        }
    }
}
