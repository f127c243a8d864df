//! Metadata refreshes (`Metadata`, and `NetworkClient.DefaultMetadataUpdater` in Kafka 4.3).

use super::connections::{State, jitter};
use super::queue::QueueState;
use super::{Producer, ProducerEffects, Timer};
use crate::client::NONE;
use crate::client::batch::RequestKind;
use crate::client::timer::Deadline;
use crate::time::{SimDuration, SimTime, millis};

/// The default of `metadata.recovery.rebootstrap.trigger.ms`.
const REBOOTSTRAP_TRIGGER: SimDuration = millis(300_000);

/// How often librdkafka asks for a leader that it is not connected to (`rd_kafka_topic_scan_all`).
const LEADER_QUERY_INTERVAL: SimDuration = millis(1_000);

/// The state of the producer's Metadata requests.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct MetadataRefresh {
    pub is_in_flight: bool,
    /// Since when the producer has needed new metadata; `None` if it does not.
    wanted_since: Option<SimTime>,
    /// The time of the latest response or failure.
    ended_at: Option<SimTime>,
    /// Failures since the latest response.
    failures: u32,
    /// Consecutive responses without a change.
    unchanged_responses: u32,
    pub timer: Deadline,
}

impl Producer {
    /// Returns the earliest time of the next request. Like `Metadata.timeToAllowUpdate`, each call
    /// draws a new jitter. So chance decides when all brokers are in their backoff together.
    fn next_refresh(&self, effects: &mut impl ProducerEffects) -> SimTime {
        let (refresh, settings) = (&self.refresh, &self.settings);
        let mut backoff = settings.backoff(refresh.failures.max(refresh.unchanged_responses));
        if refresh.failures > 0 && settings.rules.exponential_backoff {
            backoff = jitter(
                backoff,
                settings.retry_backoff,
                settings.retry_backoff_max,
                effects,
            );
        }
        refresh.ended_at.map_or(SimTime::ZERO, |at| at + backoff)
    }

    /// Counts a lost connection or a useless response as a failed refresh, if one is due.
    pub(super) fn back_off_if_due(&mut self, effects: &mut impl ProducerEffects) {
        let is_wanted = self.refresh.wanted_since.is_some() && !self.refresh.is_in_flight;
        if is_wanted && self.next_refresh(effects) <= effects.now() {
            self.refresh.ended_at = Some(effects.now());
            self.refresh.failures += 1;
            self.refresh.unchanged_responses = 0;
        }
    }

    /// Returns the brokers that it can ask, from a random one on (`NetworkClient.leastLoadedNode`).
    fn known_brokers<E: ProducerEffects>(
        &self,
        effects: &mut E,
    ) -> impl Iterator<Item = usize> + Clone {
        let count = self.connections.len();
        let (first, effects) = (effects.draw(count), &*effects);
        // A produce response can name a leader. librdkafka also tries its bootstrap servers.
        (first..count).chain(0..first).filter(move |&broker| {
            effects.lists(self.metadata, broker)
                || self.connections[broker].ready.len > 0
                || self.settings.rules.is_librdkafka
        })
    }

    /// Requests metadata on the least loaded open connection. Only if none has room, it opens one.
    #[cold]
    pub(super) fn request_metadata(&mut self, effects: &mut impl ProducerEffects) {
        let now = effects.now();
        self.wants_metadata = false;
        self.metadata_waits = false;
        if self.refresh.is_in_flight {
            return;
        }
        let wanted_since = *self.refresh.wanted_since.get_or_insert(now);
        let not_before = self.next_refresh(effects);
        if not_before > now {
            return self.set_timer(Timer::Metadata, 0, not_before, effects);
        }
        let connections = &self.connections;
        let load = |&broker: &usize| connections[broker].in_flight.count;
        let (open, connecting, closed) = {
            let known = self.known_brokers(effects);
            let in_state = |state| {
                known
                    .clone()
                    .filter(move |&broker| connections[broker].state == state)
            };
            (
                in_state(State::Open).min_by_key(load),
                in_state(State::Connecting)
                    .chain(in_state(State::CheckingApiVersions))
                    .next(),
                in_state(State::Closed).min_by_key(|&broker| connections[broker].retry_at),
            )
        };
        if let Some(broker) = open.filter(|broker| load(broker) < self.settings.max_in_flight) {
            self.refresh.is_in_flight = true;
            return self.send_without_records(RequestKind::Metadata, broker, effects);
        }
        self.metadata_waits = true;
        let can_connect = closed.is_some_and(|broker| connections[broker].retry_at <= now);
        let gives_up =
            (connecting.is_none() && !can_connect) || now - wanted_since > REBOOTSTRAP_TRIGGER;
        if open.is_none() && gives_up && self.settings.rules.rebootstrap && self.metadata != 0 {
            self.rebootstrap(effects);
            return self.request_metadata(effects);
        }
        if let Some(broker) = closed.filter(|_| connecting.is_none()) {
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
    fn rebootstrap(&mut self, effects: &mut impl ProducerEffects) {
        self.metadata = 0;
        for queue in &mut self.queues.all {
            queue.metadata = 0;
            queue.leader = NONE;
        }
        for connection in self
            .connections
            .iter_mut()
            .filter(|it| it.state == State::Closed)
        {
            connection.failures = 0;
            connection.attempts = 0;
            connection.retry_at = effects.now();
        }
        self.rebuild_ready_lists(effects);
    }

    /// Handles a Metadata response. `metadata` is its version number; a higher one is newer.
    #[cold]
    pub(super) fn on_metadata(&mut self, metadata: u32, effects: &mut impl ProducerEffects) {
        self.refresh.is_in_flight = false;
        let mut brokers = 0..self.connections.len();
        if metadata == 0 || !brokers.any(|broker| effects.lists(metadata, broker)) {
            self.wants_metadata = true;
            return self.back_off_if_due(effects);
        }
        self.refresh = MetadataRefresh {
            ended_at: Some(effects.now()),
            unchanged_responses: self.refresh.unchanged_responses + 1,
            ..MetadataRefresh::default()
        };
        let queues = &self.queues.all;
        if metadata > self.metadata {
            self.metadata = metadata;
            self.needs_rebuild = true;
            self.refresh.unchanged_responses = 0;
        } else {
            // The producer repeats the request until every partition with a batch has a leader.
            self.wants_metadata = queues.iter().any(|it| it.state == QueueState::Leaderless);
        }
        let mut max_age = self.settings.metadata_max_age;
        let is_down = |leader| leader != NONE && !self.is_connected(leader as usize);
        let mut waiting = queues.iter().filter(|it| it.state != QueueState::Empty);
        if self.settings.rules.is_librdkafka && waiting.any(|it| is_down(it.leader)) {
            max_age = max_age.min(LEADER_QUERY_INTERVAL);
        }
        self.set_timer(Timer::Metadata, 0, effects.now() + max_age, effects);
    }

    /// Looks up the leader of a partition in a metadata version.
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
            if self.settings.rules.new_leader_ends_backoff {
                queue.retry_at = effects.now();
            }
        }
    }
}
