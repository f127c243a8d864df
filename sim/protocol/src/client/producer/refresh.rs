//! Metadata refreshes (`Metadata`, and `NetworkClient.DefaultMetadataUpdater` in Kafka 4.3).
//!
//! The producer asks a broker for the leaders after a failure, and when its metadata is old. At most one
//! request is in flight, and a backoff follows it. A producer that reaches no known broker may
//! *rebootstrap*: it drops its metadata, and starts again with its bootstrap servers.

use super::connections::{State, jitter};
use super::queue::QueueState;
use super::{ANY_BROKER, NO_METADATA, Producer, ProducerEffects, ProducerTimer};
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

/// The best broker to ask for metadata, for each state of a connection.
struct Candidates {
    /// The connected broker with the fewest requests in flight.
    open: Option<usize>,
    /// A broker whose connection is being set up.
    connecting: Option<usize>,
    /// The disconnected broker whose reconnect backoff ends first.
    closed: Option<usize>,
}

impl Producer {
    /// Returns the earliest time of the next request. Like `Metadata.timeToAllowUpdate`, each call
    /// draws a new jitter. So chance decides when all brokers are in their backoff together.
    fn next_refresh(&self, effects: &mut impl ProducerEffects) -> SimTime {
        let refresh = &self.refresh;
        let settings = &self.settings;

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

    /// Returns the brokers that the producer can ask, starting at a random one (`NetworkClient.leastLoadedNode`).
    fn known_brokers<E: ProducerEffects>(
        &self,
        effects: &mut E,
    ) -> impl Iterator<Item = usize> + Clone {
        let count = self.connections.len();
        let first = effects.draw(count);
        // The iterator can only be cloned if it has a shared reference.
        let effects = &*effects;

        // A produce response can name a leader. librdkafka also tries its bootstrap servers.
        (first..count).chain(0..first).filter(move |&broker| {
            effects.lists(self.metadata_version, broker)
                || self.connections[broker].ready.len > 0
                || self.settings.rules.is_librdkafka
        })
    }

    /// Chooses among the known brokers. Their random order breaks ties.
    fn metadata_candidates(&self, effects: &mut impl ProducerEffects) -> Candidates {
        let connections = &self.connections;
        let known = self.known_brokers(effects);
        let in_state = |state| {
            known
                .clone()
                .filter(move |&broker| connections[broker].state == state)
        };

        let open = in_state(State::Open).min_by_key(|&broker| connections[broker].in_flight.count);
        let connecting = in_state(State::Connecting)
            .chain(in_state(State::CheckingApiVersions))
            .next();
        let closed = in_state(State::Closed).min_by_key(|&broker| connections[broker].retry_at);
        Candidates {
            open,
            connecting,
            closed,
        }
    }

    /// Requests metadata on the least loaded open connection. If none has room, opens one and tries again later.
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
            return self.set_timer(ProducerTimer::Metadata, ANY_BROKER, not_before, effects);
        }

        let Candidates {
            open,
            connecting,
            closed,
        } = self.metadata_candidates(effects);
        if let Some(broker) = open
            && self.connections[broker].has_room(self.settings.max_in_flight)
        {
            self.refresh.is_in_flight = true;
            return self.send_without_records(RequestKind::Metadata, broker, effects);
        }
        self.metadata_waits = true;

        // An open connection prevents a rebootstrap, even if it is full.
        let can_connect = closed.is_some_and(|broker| self.connections[broker].retry_at <= now);
        let has_no_broker_to_try = connecting.is_none() && !can_connect;
        let gives_up = has_no_broker_to_try || now - wanted_since > REBOOTSTRAP_TRIGGER;
        let may_rebootstrap =
            self.settings.rules.rebootstrap && self.metadata_version != NO_METADATA;
        if open.is_none() && gives_up && may_rebootstrap {
            self.rebootstrap(effects);
            return self.request_metadata(effects);
        }

        if connecting.is_none()
            && let Some(broker) = closed
        {
            self.reconnect(broker, effects);
        }
        let retry_at = now + self.settings.reconnect_backoff;
        self.set_timer(ProducerTimer::Metadata, ANY_BROKER, retry_at, effects);
    }

    /// Drops the metadata and starts again with the bootstrap servers, which have no backoff (KIP-1102).
    fn rebootstrap(&mut self, effects: &mut impl ProducerEffects) {
        self.metadata_version = NO_METADATA;
        for queue in &mut self.queues.all {
            queue.metadata_version = NO_METADATA;
            queue.leader = NONE;
        }

        for connection in &mut self.connections {
            if connection.state == State::Closed {
                connection.failures = 0;
                connection.attempts = 0;
                connection.retry_at = effects.now();
            }
        }

        self.rebuild_ready_lists(effects);
    }

    /// Handles a Metadata response. `metadata_version` is its version number; a higher one is newer.
    #[cold]
    pub(super) fn on_metadata(
        &mut self,
        metadata_version: u32,
        effects: &mut impl ProducerEffects,
    ) {
        self.refresh.is_in_flight = false;
        let mut brokers = 0..self.connections.len();
        let is_useless = metadata_version == NO_METADATA
            || !brokers.any(|broker| effects.lists(metadata_version, broker));
        if is_useless {
            self.wants_metadata = true;
            return self.back_off_if_due(effects);
        }

        self.refresh = MetadataRefresh {
            ended_at: Some(effects.now()),
            unchanged_responses: self.refresh.unchanged_responses + 1,
            ..MetadataRefresh::default()
        };

        let queues = || self.queues.used().map(|(_, queue)| queue);
        if metadata_version > self.metadata_version {
            self.metadata_version = metadata_version;
            self.needs_rebuild = true;
            self.refresh.unchanged_responses = 0;
        } else {
            // The producer repeats the request until every partition with a batch has a leader.
            self.wants_metadata = queues().any(|queue| queue.state == QueueState::Leaderless);
        }

        let mut max_age = self.settings.metadata_max_age;
        let is_down = |leader| leader != NONE && !self.is_connected(leader as usize);
        if self.settings.rules.is_librdkafka
            && queues()
                .filter(|queue| queue.state != QueueState::Empty)
                .any(|queue| is_down(queue.leader))
        {
            max_age = max_age.min(LEADER_QUERY_INTERVAL);
        }
        self.set_timer(
            ProducerTimer::Metadata,
            ANY_BROKER,
            effects.now() + max_age,
            effects,
        );
    }

    /// Sets the leader of a partition's queue to the one in a metadata version.
    #[cold]
    pub(super) fn update_leader(
        &mut self,
        partition: u32,
        metadata_version: u32,
        effects: &mut impl ProducerEffects,
    ) {
        let mut leader = effects.leader(metadata_version, partition);
        let queue = &mut self.queues[partition];

        // Only a rebootstrap lets older metadata through.
        if leader.is_some_and(|leader| leader.epoch < queue.leader_epoch) {
            if self.settings.rules.forgets_leader_epochs {
                effects.leader_epoch_fell(partition);
            } else {
                leader = None;
            }
        }

        queue.metadata_version = metadata_version;
        queue.leader = leader.map_or(NONE, |leader| leader.broker);
        if let Some(leader) = leader
            && leader.epoch != queue.leader_epoch
        {
            queue.leader_epoch = leader.epoch;
            if self.settings.rules.new_leader_ends_backoff {
                queue.retry_at = effects.now();
            }
        }
    }
}
