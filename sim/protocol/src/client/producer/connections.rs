//! Connections to brokers, and metadata refreshes (`NetworkClient`).

use super::queue::{QueueState, ReadyList};
use super::{Producer, ProducerEffects, Timer};
use crate::ProduceError;
use crate::client::NONE;
use crate::client::batch::{BatchId, InFlight, ProducerBatch, RequestKind};
use crate::client::timer::Deadline;
use crate::time::SimTime;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum State {
    #[default]
    Open,
    Closed,
    Connecting,
    /// It is connected, and waits for the ApiVersions response.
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
    retry_at: SimTime,
    /// Consecutive connection failures.
    failures: u16,
    /// Attempts to connect since the last one that succeeded.
    attempts: u16,
    pub state: State,
}

/// The state of the producer's Metadata requests.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct MetadataRefresh {
    is_in_flight: bool,
    /// The earliest time of the next request.
    not_before: SimTime,
    /// Consecutive responses without a change.
    unchanged_responses: u32,
    /// The broker at which the next search for the least loaded broker starts.
    pub next_broker: usize,
    pub timer: Deadline,
}

impl Producer {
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
            self.set_timer(
                Timer::Connection,
                broker,
                effects.now() + self.settings.request_timeout,
                effects,
            );
        }
    }

    pub(super) fn batches_in_flight(&self) -> impl Iterator<Item = BatchId> {
        let requests = self
            .connections
            .iter()
            .flat_map(|connection| connection.in_flight.newest_first(&self.batches));
        requests.flat_map(|first| self.batches.of_request(first))
    }

    /// Connects to a broker, now or when its backoff ends.
    #[cold]
    pub(super) fn reconnect(&mut self, broker: usize, effects: &mut impl ProducerEffects) {
        let Connection {
            state: State::Closed,
            retry_at,
            ..
        } = self.connections[broker]
        else {
            return;
        };
        if retry_at > effects.now() {
            return self.set_timer(Timer::Connection, broker, retry_at, effects);
        }
        let connection = &mut self.connections[broker];
        let timeout = self.settings.connect_timeout(connection.attempts);
        connection.state = State::Connecting;
        connection.retry_at = effects.now();
        connection.attempts = connection.attempts.saturating_add(1);
        self.set_timer(Timer::Connection, broker, effects.now() + timeout, effects);
        effects.connect(broker);
    }

    /// Returns the partitions whose batches need a broker's connection, for their leader or for metadata.
    fn waiting_for(&self, broker: usize) -> impl Iterator<Item = u32> {
        let queues = self.queues.partitions.clone().zip(&self.queues.all);
        queues
            .filter(move |(_, queue)| {
                queue.state != QueueState::Empty && [NONE, broker as u32].contains(&queue.leader)
            })
            .map(|(partition, _)| partition)
    }

    /// Reports the end of a pending attempt to connect.
    fn report_attempt(&self, broker: usize, effects: &mut impl ProducerEffects) {
        let connection = &self.connections[broker];
        if connection.state == State::Connecting {
            for partition in self.waiting_for(broker) {
                effects.awaited_connection(partition, connection.retry_at);
            }
        }
    }

    /// Closes a connection because the timeout `setting` has passed.
    #[cold]
    fn time_out(
        &mut self,
        broker: usize,
        setting: &'static str,
        effects: &mut impl ProducerEffects,
    ) {
        for partition in self.waiting_for(broker) {
            effects.timed_out(partition, setting);
        }
        self.close(broker, ProduceError::RequestTimedOut, effects);
    }

    /// Handles an established connection.
    pub fn on_connected(&mut self, broker: usize, effects: &mut impl ProducerEffects) {
        self.report_attempt(broker, effects);
        let connection = &mut self.connections[broker];
        connection.attempts = 0;
        connection.state = State::CheckingApiVersions;
        connection.deadline = Deadline::NONE;
        self.send_without_records(RequestKind::Versions, broker, effects);
    }

    fn send_without_records(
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
        self.close(broker, ProduceError::NetworkException, effects);
        self.run_deferred(effects);
    }

    pub(super) fn on_connection_timer(
        &mut self,
        broker: usize,
        effects: &mut impl ProducerEffects,
    ) {
        let connection = &self.connections[broker];
        match connection.state {
            State::Closed => self.send_ready(broker, effects),
            // The timeout of the operating system has passed.
            State::Connecting if !self.settings.rules.has_setup_timeout => {
                self.close(broker, ProduceError::RequestTimedOut, effects)
            }
            State::Connecting => {
                self.time_out(broker, "socket.connection.setup.timeout.ms", effects)
            }
            State::Open | State::CheckingApiVersions => {
                let Some(oldest) = connection.in_flight.newest_first(&self.batches).last() else {
                    return;
                };
                let due = self.batches[oldest].sent + self.settings.request_timeout;
                if due > effects.now() {
                    self.set_timer(Timer::Connection, broker, due, effects);
                } else {
                    self.time_out(broker, "request.timeout.ms", effects);
                }
            }
        }
    }

    /// Closes a connection. Every request in flight fails, although the broker may still process it.
    #[cold]
    pub(super) fn close(
        &mut self,
        broker: usize,
        error: ProduceError,
        effects: &mut impl ProducerEffects,
    ) {
        self.report_attempt(broker, effects);
        let connection = &mut self.connections[broker];
        let requests: Vec<_> = std::mem::take(&mut connection.in_flight)
            .newest_first(&self.batches)
            .collect();
        connection.state = State::Closed;
        connection.deadline = Deadline::NONE;
        connection.failures = connection.failures.saturating_add(1);
        connection.retry_at =
            effects.now() + self.settings.reconnect_backoff(connection.failures.into());
        let mut failed = Vec::new();
        for request in requests.into_iter().rev() {
            let kind = self.batches[request].kind;
            if kind == RequestKind::Produce {
                failed.extend(self.batches.of_request(request));
            } else {
                self.refresh.is_in_flight &= kind != RequestKind::Metadata;
                self.batches.release(request);
            }
        }
        effects.close(broker);
        // There is no response, so there is no metadata version (0).
        for id in failed {
            self.on_attempt_failed(id, error, 0, effects);
        }
        self.wants_metadata = true;
        self.needs_rebuild = true;
    }

    /// Requests metadata from the least loaded broker, or waits for the backoff or for a connection.
    #[cold]
    pub(super) fn request_metadata(&mut self, effects: &mut impl ProducerEffects) {
        let now = effects.now();
        self.wants_metadata = false;
        self.metadata_waits = false;
        if self.refresh.is_in_flight {
            return;
        }
        if self.refresh.not_before > now {
            return self.set_timer(Timer::Metadata, 0, self.refresh.not_before, effects);
        }
        let (first, count) = (self.refresh.next_broker, self.connections.len());
        self.refresh.next_broker = (first + 1) % count;
        let connections = &self.connections;
        let in_state = |state| {
            (first..count)
                .chain(0..first)
                .filter(move |&broker| connections[broker].state == state)
        };
        let load = |&broker: &usize| connections[broker].in_flight.count;
        let least_loaded = in_state(State::Open).min_by_key(load);
        if let Some(broker) =
            least_loaded.filter(|broker| load(broker) < self.settings.max_in_flight)
        {
            self.refresh.is_in_flight = true;
            return self.send_without_records(RequestKind::Metadata, broker, effects);
        }
        self.metadata_waits = least_loaded.is_some();
        let is_connecting = in_state(State::Connecting)
            .chain(in_state(State::CheckingApiVersions))
            .next()
            .is_some();
        let closed = in_state(State::Closed).min_by_key(|&broker| connections[broker].retry_at);
        if let Some(broker) = closed.filter(|_| !is_connecting) {
            let no_broker_available = connections[broker].retry_at > now && least_loaded.is_none();
            if no_broker_available && self.settings.rules.rebootstrap && self.metadata != 0 {
                self.rebootstrap(now);
            }
            self.reconnect(broker, effects);
        }
        self.set_timer(
            Timer::Metadata,
            0,
            now + self.settings.reconnect_backoff,
            effects,
        );
    }

    /// Drops the metadata and starts again with the bootstrap servers, which have no backoff (KIP-1102).
    fn rebootstrap(&mut self, now: SimTime) {
        self.metadata = 0;
        self.needs_rebuild = true;
        for queue in &mut self.queues.all {
            queue.metadata = 0;
            queue.leader = NONE;
        }
        for connection in &mut self.connections {
            connection.failures = 0;
            connection.attempts = 0;
            connection.retry_at = now;
        }
    }

    pub(super) fn on_api_versions(&mut self, broker: usize) {
        let connection = &mut self.connections[broker];
        connection.state = State::Open;
        connection.failures = 0;
        self.needs_rebuild = true;
    }

    /// Handles a Metadata response. `metadata` is its version number; a higher one is newer.
    #[cold]
    pub(super) fn on_metadata(&mut self, metadata: u32, effects: &mut impl ProducerEffects) {
        self.refresh.is_in_flight = false;
        if metadata > self.metadata {
            self.metadata = metadata;
            self.needs_rebuild = true;
            self.refresh.unchanged_responses = 0;
        } else {
            self.refresh.unchanged_responses += 1;
            // The producer repeats the request until every partition with a batch has a leader.
            self.wants_metadata = self
                .queues
                .all
                .iter()
                .any(|queue| queue.state == QueueState::Leaderless);
        }
        self.refresh.not_before =
            effects.now() + self.settings.backoff(self.refresh.unchanged_responses);
        self.set_timer(
            Timer::Metadata,
            0,
            effects.now() + self.settings.metadata_max_age,
            effects,
        );
    }

    /// Looks up the leader of a partition in a metadata version. With KIP-951 a new leader ends the backoff.
    #[cold]
    pub(super) fn update_leader(
        &mut self,
        partition: u32,
        metadata: u32,
        effects: &mut impl ProducerEffects,
    ) {
        let mut leader = effects.leader(metadata, partition);
        let queue = &mut self.queues[partition];
        // Only a rebootstrap lets older metadata through.
        if leader.is_some_and(|leader| leader.epoch < queue.leader_epoch) {
            if self.settings.rules.forgets_leader_epochs {
                effects.leader_epoch_fell(partition);
            } else {
                leader = None;
            }
        }
        queue.metadata = metadata;
        queue.leader = leader.map_or(NONE, |leader| leader.broker);
        if let Some(leader) = leader.filter(|leader| leader.epoch != queue.leader_epoch) {
            queue.leader_epoch = leader.epoch;
            if self.settings.rules.leader_discovery {
                queue.retry_at = effects.now();
            }
        }
    }
}
