//! Opens and closes the producer's connections to brokers (`NetworkClient`).
//!
//! A connection goes from `Closed` through `Connecting` and `CheckingApiVersions` to `Open`. A timeout or
//! a disconnect closes it, and fails its requests in flight. The next attempt waits for a reconnect backoff.

use super::queue::{QueueState, ReadyList};
use super::{NO_METADATA, Producer, ProducerEffects, ProducerTimer};
use crate::ProduceError;
use crate::client::batch::{BatchId, InFlight, ProducerBatch, RequestKind};
use crate::client::settings::ProducerSettings;
use crate::client::timer::Deadline;
use crate::client::{NONE, ProducerTimeout};
use crate::time::{SimDuration, SimTime, millis};

/// The default of librdkafka's `api.version.request.timeout.ms`.
pub(super) const API_VERSIONS_TIMEOUT: SimDuration = millis(10_000);

/// How far a backoff varies in each direction, in thousandths: 20 %, as in Kafka's client.
const JITTER_PERMILLE: usize = 200;

/// How far the setup of a connection has come.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum State {
    Open,
    #[default]
    Closed,
    Connecting,
    /// The producer is connected, and waits for the ApiVersions response.
    CheckingApiVersions,
}

/// The producer's end of its connection to one broker.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Connection {
    pub in_flight: InFlight,
    pub ready: ReadyList,
    /// When `linger.ms` ends for the first partition in `ready`.
    pub linger: Deadline,
    /// The timeout of a request or of the connection attempt, or the end of the reconnect backoff.
    pub deadline: Deadline,
    /// The end of the reconnect backoff, or the start of the attempt to connect.
    pub retry_at: SimTime,
    /// Consecutive connection failures.
    pub failures: u16,
    /// Attempts to connect since the last one that succeeded.
    pub attempts: u16,
    pub state: State,
    /// A timeout has passed, and the producer has not noticed that yet. The connection takes no produce request.
    pub is_overdue: bool,
}

impl Connection {
    /// Whether the connection is open, and may have another request in flight.
    #[inline]
    pub(super) fn has_room(&self, max_in_flight: u32) -> bool {
        self.state == State::Open && self.in_flight.count < max_in_flight
    }

    /// Returns when the pending attempt to connect began. Only valid in [`State::Connecting`].
    fn connecting_since(&self) -> SimTime {
        self.retry_at
    }

    /// Returns the timeout of the latest attempt to connect.
    pub(super) fn setup_timeout(&self, settings: &ProducerSettings) -> SimDuration {
        let earlier_failures = self.attempts.saturating_sub(1);
        settings.connect_timeout(earlier_failures)
    }
}

/// Varies a backoff by up to 20 %, but not beyond `max`. One that cannot grow from `first` stays
/// as it is (`ExponentialBackoff`).
pub(super) fn jitter(
    backoff: SimDuration,
    first: SimDuration,
    max: SimDuration,
    effects: &mut impl ProducerEffects,
) -> SimDuration {
    if first >= max {
        return backoff;
    }

    let permille = 1_000 - JITTER_PERMILLE + effects.draw(2 * JITTER_PERMILLE + 1);
    (backoff / 1_000 * permille as u64).min(max)
}

impl Producer {
    /// Returns how long the producer waits for a broker's next response, and the setting that decides it.
    fn response_timeout(&self, broker: usize) -> (SimDuration, ProducerTimeout) {
        let usual = self.settings.response_timeout();
        if self.settings.rules.is_librdkafka && !self.is_connected(broker) {
            // The shorter timeout applies. The order of `ProducerTimeout` breaks a tie.
            usual.min((API_VERSIONS_TIMEOUT, ProducerTimeout::ApiVersions))
        } else {
            usual
        }
    }

    /// Adds a request to those in flight, and makes sure that it can time out.
    #[inline(always)]
    pub(super) fn track_request(
        &mut self,
        broker: usize,
        request: BatchId,
        effects: &mut impl ProducerEffects,
    ) {
        let connection = &mut self.connections[broker];
        connection.in_flight.push(&mut self.batches, request);
        if !connection.deadline.is_pending() {
            std::hint::cold_path();
            let (timeout, _) = self.response_timeout(broker);
            self.set_timer(
                ProducerTimer::Connection,
                broker,
                effects.now() + timeout,
                effects,
            );
        }
    }

    /// Returns the batches in flight to all brokers, including the empty ones of requests without records.
    pub(super) fn batches_in_flight(&self) -> impl Iterator<Item = BatchId> {
        let requests = self
            .connections
            .iter()
            .flat_map(|connection| connection.in_flight.newest_first(&self.batches));
        requests.flat_map(|first| self.batches.of_request(first))
    }

    /// Returns the batches of the produce requests that are in flight to a broker.
    pub(super) fn batches_sent_to(&self, broker: usize) -> impl Iterator<Item = &ProducerBatch> {
        let requests = self.connections[broker]
            .in_flight
            .newest_first(&self.batches);
        requests
            .flat_map(|first| self.batches.of_request(first))
            .map(|id| &self.batches[id])
            .filter(|batch| batch.kind == RequestKind::Produce)
    }

    /// Connects to a broker, now or when its backoff ends.
    #[cold]
    pub(super) fn reconnect(&mut self, broker: usize, effects: &mut impl ProducerEffects) {
        let connection = &mut self.connections[broker];
        if connection.state != State::Closed {
            return;
        }
        let retry_at = connection.retry_at;
        if retry_at > effects.now() {
            return self.set_timer(ProducerTimer::Connection, broker, retry_at, effects);
        }

        connection.state = State::Connecting;
        // The event for the end of the backoff may still be due. It is not the timeout.
        connection.deadline = Deadline::NONE;
        connection.retry_at = effects.now();
        connection.attempts = connection.attempts.saturating_add(1);

        let timeout = connection.setup_timeout(&self.settings);
        self.set_timer(
            ProducerTimer::Connection,
            broker,
            effects.now() + timeout,
            effects,
        );
        effects.connect(broker);
    }

    /// Returns the partitions whose batches need a broker's connection, for their leader or for metadata.
    fn waiting_for(&self, broker: usize) -> impl Iterator<Item = u32> {
        self.queues
            .used()
            .filter(move |(_, queue)| {
                let needs_metadata = queue.leader == NONE;
                queue.state != QueueState::Empty
                    && (needs_metadata || queue.leader == broker as u32)
            })
            .map(|(partition, _)| partition)
    }

    /// Closes a connection because the timeout `setting` has passed.
    #[cold]
    pub(super) fn time_out(
        &mut self,
        broker: usize,
        setting: ProducerTimeout,
        effects: &mut impl ProducerEffects,
    ) {
        let connection = &self.connections[broker];
        let oldest = connection.in_flight.newest_first(&self.batches).last();
        let since = oldest.map_or(connection.connecting_since(), |id| self.batches[id].sent);

        let in_flight = self.batches_sent_to(broker).map(|batch| batch.partition);
        for partition in self.waiting_for(broker).chain(in_flight) {
            effects.timed_out(partition, setting, since);
        }
        self.close(broker, ProduceError::RequestTimedOut, effects);
    }

    /// Handles an established connection.
    pub fn on_connected(&mut self, broker: usize, effects: &mut impl ProducerEffects) {
        self.wake(effects);

        let connection = &mut self.connections[broker];
        connection.attempts = 0;
        connection.state = State::CheckingApiVersions;
        connection.deadline = Deadline::NONE;

        self.send_without_records(RequestKind::Versions, broker, effects);
        self.run_deferred(effects);
    }

    /// Sends a Metadata or ApiVersions request.
    pub(super) fn send_without_records(
        &mut self,
        kind: RequestKind,
        broker: usize,
        effects: &mut impl ProducerEffects,
    ) {
        let request = self.batches.add(ProducerBatch::empty(kind, effects.now()));
        self.track_request(broker, request, effects);
        effects.send(broker, kind, request, std::iter::empty());
    }

    /// Handles a connection that the broker has closed or refused.
    pub fn on_disconnected(&mut self, broker: usize, effects: &mut impl ProducerEffects) {
        self.wake(effects);
        self.close(broker, ProduceError::NetworkException, effects);
        self.run_deferred(effects);
    }

    /// Handles the end of a reconnect backoff, or a possible timeout.
    pub(super) fn on_connection_timer(
        &mut self,
        broker: usize,
        effects: &mut impl ProducerEffects,
    ) {
        match self.connections[broker].state {
            State::Closed => {
                self.wake(effects);
                self.send_ready(broker, effects);
            }
            // The timeout of the operating system has passed.
            State::Connecting if !self.settings.rules.has_setup_timeout => {
                self.wake(effects);
                self.close(broker, ProduceError::RequestTimedOut, effects);
            }
            _ => self.check_timeout(broker, effects),
        }
    }

    /// Returns when the attempt to connect or the oldest request times out, and the setting that decides it.
    pub(super) fn next_timeout(&self, broker: usize) -> Option<(SimTime, ProducerTimeout)> {
        let connection = &self.connections[broker];
        if connection.state == State::Connecting {
            let due = connection.connecting_since() + connection.setup_timeout(&self.settings);
            return Some((due, ProducerTimeout::ConnectionSetup));
        }

        let oldest = connection.in_flight.newest_first(&self.batches).last()?;
        let (timeout, setting) = self.response_timeout(broker);
        Some((self.batches[oldest].sent + timeout, setting))
    }

    /// Closes a connection. Every request in flight fails, although the broker may still process it.
    #[cold]
    pub(super) fn close(
        &mut self,
        broker: usize,
        error: ProduceError,
        effects: &mut impl ProducerEffects,
    ) {
        let connection = &mut self.connections[broker];
        let requests: Vec<_> = std::mem::take(&mut connection.in_flight)
            .newest_first(&self.batches)
            .collect();
        connection.state = State::Closed;
        connection.deadline = Deadline::NONE;
        connection.failures = connection.failures.saturating_add(1);

        let settings = &self.settings;
        let backoff = settings.reconnect_backoff(connection.failures.into());
        let backoff = jitter(
            backoff,
            settings.reconnect_backoff,
            settings.reconnect_backoff_max,
            effects,
        );
        connection.retry_at = effects.now() + backoff;

        // A refresh that another connection can take has not failed.
        let has_room = |other: &Connection| other.has_room(settings.max_in_flight);
        let may_fail_refresh = self.refresh.is_in_flight || !self.connections.iter().any(has_room);

        let mut failed = Vec::new();
        for request in requests.into_iter().rev() {
            let kind = self.batches[request].kind;
            if kind == RequestKind::Produce {
                failed.extend(self.batches.of_request(request));
            } else {
                if kind == RequestKind::Metadata {
                    self.refresh.is_in_flight = false;
                }
                self.batches.release(request);
            }
        }

        effects.close(broker);
        if may_fail_refresh && self.settings.rules.disconnect_delays_refresh {
            self.back_off_if_due(effects);
        }

        for id in failed {
            self.on_attempt_failed(id, error, NO_METADATA, effects);
        }
        self.wants_metadata = true;
        self.needs_rebuild = true;
    }

    /// Handles the ApiVersions response, which completes the setup of a connection.
    pub(super) fn on_api_versions(&mut self, broker: usize) {
        let connection = &mut self.connections[broker];
        connection.state = State::Open;
        connection.failures = 0;
        self.needs_rebuild = true;
        self.wants_metadata |= self.metadata_waits;
    }
}
