//! A consumer. It reads its partitions up to the high watermark, from the leaders in its
//! metadata.
//!
//! The consumer has a position (the next offset to read) in each partition, and one connection to each broker. Each
//! connection has an incremental fetch session (KIP-227): the broker remembers the partitions, so a fetch lists only
//! the positions that have changed. After an error or a lost connection, the consumer refreshes its metadata, and moves
//! partitions to the sessions of their new leaders.
//!
//! A connection's [`ConnectionState`] goes from `Closed` through `Connecting` to `Idle`, and then alternates between
//! `Fetching` and `Idle` until the connection fails.
//!
//! A partition joins a session only when a fetch is built. For example, [`Consumer::seek`] takes a partition out of its
//! session and marks it as changed. The next fetch from the partition's leader adds it again.

use std::ops::Range;

use super::{
    Body, ConnectionId, Context, FetchClient, FetchOutcome, FetchPosition, FetchResult, Generation,
    Message, NodeEvent, Socket, Timer,
};
use crate::client::{Deadline, Leader, OffsetReset, ProducerTimeout};
use crate::controller::{BrokerIndex, PartitionIndex};
use crate::partition::FetchError;
use crate::profile::ClientProfile;
use crate::time::{SimDuration, SimTime};
use crate::{Offset, StintId, UNKNOWN_OFFSET};

/// A timer for [`Consumer::on_timer`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConsumerTimer {
    /// The next fetch from a broker is due, or the next attempt to connect.
    Poll,
    /// A request to a broker, or the attempt to connect, may have timed out.
    Timeout,
    /// The metadata refresh is due. This timer belongs to no broker.
    Metadata,
}

/// Decides when a consumer sends its next fetch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pace {
    /// The consumer processes each record for this long, and then fetches again.
    PerRecord(SimDuration),
    /// The consumer fetches once from each leader for each [`Consumer::poll`].
    Polled,
}

/// The result of [`Consumer::poll`] for one partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PollResult {
    /// The index of the partition in the consumer's assignment.
    pub index: usize,
    /// The offsets of the records. The consumer continues at their end. If its position was reset,
    /// the range is empty and starts at the new position.
    pub offsets: Range<Offset>,
    /// Identifies the leader and the leader epoch that appended the last record.
    pub stint: StintId,
    /// The leader's high watermark at the time of its response.
    pub high_watermark: Offset,
}

/// The state of a consumer's connection to one broker.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ConnectionState {
    /// The connection was never needed, or it has failed and no new attempt has begun.
    #[default]
    Closed,
    /// The broker has not accepted the connection yet.
    Connecting,
    /// The connection is open, and can take a fetch.
    Idle,
    /// A fetch is in flight.
    Fetching,
}

/// The connection to one broker. It has one fetch in flight at a time.
#[derive(Clone, Debug, Default)]
struct Connection {
    state: ConnectionState,
    generation: Generation,
    /// Consecutive connection failures.
    failures: u16,
    /// The number of connection attempts since the last successful attempt.
    attempts: u16,
    /// The end of the reconnect backoff.
    reconnect_at: SimTime,
    /// When the current fetch or attempt to connect times out.
    timeout_at: SimTime,
    /// The pending `ConsumerTimer::Poll` timer.
    poll: Deadline,
    /// The pending `ConsumerTimer::Timeout` timer.
    timeout: Deadline,
    /// The number of the consumer's partitions that the broker leads, according to the metadata.
    led: usize,
    /// The number of partitions in the fetch session.
    session_size: usize,
    /// Indices into `Consumer::positions` that the next fetch has to add, update or remove.
    changed: Vec<usize>,
    /// Partitions that the next fetch removes from the session.
    forgotten: Vec<PartitionIndex>,
}

/// The consumer's progress in one partition.
#[derive(Clone, Copy, Debug)]
struct Position {
    partition: PartitionIndex,
    /// The value of `Consumer::response_count` at the last response that included the partition.
    last_response_number: u64,
    /// Whether the partition is in `Consumer::disturbed`.
    is_disturbed: bool,
    /// The next offset to read. If the consumer starts after time 0, it is [`UNKNOWN_OFFSET`] until a reset.
    offset: Offset,
    /// Identifies the leader epoch of the record before `offset`; [`StintId::EMPTY`] if that is unknown.
    stint: StintId,
    leader: Option<Leader>,
    /// The broker whose fetch session includes the partition.
    session: Option<BrokerIndex>,
    /// After a fetch error, the partition is not fetched again before this time (`retry.backoff.ms`).
    retry_at: SimTime,
    /// See [`ReadProgress::high_watermark`].
    high_watermark: Offset,
    /// See [`ReadProgress::processed_at`].
    processed_at: SimTime,
}

impl Position {
    fn is_led_by(&self, broker: BrokerIndex) -> bool {
        self.leader
            .is_some_and(|leader| leader.broker == u32::from(broker.0))
    }
}

/// The log of a partition's leader when a consumer is created.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct InitialLog {
    /// The partition to read.
    pub partition: PartitionIndex,
    /// Identifies the leader epoch of the last record in the leader's log.
    pub stint: StintId,
    /// The end of the records that a consumer can read.
    pub high_watermark: Offset,
}

/// How far a consumer has read one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReadProgress {
    /// The partition that the consumer reads.
    pub partition: PartitionIndex,
    /// The next offset to read; `None` until `auto.offset.reset` has chosen it.
    pub offset: Option<Offset>,
    /// The broker from which the consumer fetches the partition, if any.
    pub source: Option<BrokerIndex>,
    /// The high watermark in the latest response.
    pub high_watermark: Offset,
    /// When the consumer will have processed all records before `offset`. It stays 0 if processing takes no time.
    pub processed_at: SimTime,
}

/// What a consumer does about the next records of one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PendingRead {
    /// The leader in its metadata, or else the broker that has its fetch.
    pub broker: Option<BrokerIndex>,
    /// Whether that broker has a fetch for the partition, or the fetch or its response is on its way.
    pub is_in_flight: bool,
    /// Whether the application is busy, and so does not poll.
    pub is_processing: bool,
    /// The setting of a backoff that has not ended.
    pub backoff: Option<&'static str>,
}

/// Kafka's Java consumer with a fixed assignment. It has no group, and commits no offsets.
#[derive(Clone, Debug)]
pub struct Consumer {
    id: u32,
    client: ClientProfile,
    pace: Pace,
    /// When the consumer will have processed all records received so far. It processes the responses of all brokers one
    /// after another.
    busy_until: SimTime,
    /// The earliest time for a fetch.
    start: SimTime,
    /// Whether fetches wait for the next [`Consumer::poll`].
    is_paused: bool,
    /// One position for each assigned partition, in ascending order of the partitions.
    positions: Vec<Position>,
    /// The number of fetch responses so far.
    response_count: u64,
    /// The result of the next [`Consumer::take_disturbed`].
    disturbed: Vec<usize>,
    /// The link to broker 0. The link to broker `n` has this id plus `n`.
    first_link: ConnectionId,
    connections: Vec<Connection>,
    /// The version of the cluster metadata that the consumer has.
    metadata_version: u32,
    /// The broker with a metadata request in flight, and when that times out.
    metadata_request: Option<(BrokerIndex, SimTime)>,
    /// The end of the backoff between two metadata requests.
    refresh_not_before: SimTime,
    /// The number of consecutive metadata responses that brought no newer metadata.
    unchanged_responses: u32,
    /// A metadata request is due, and waits for a connection.
    metadata_waits: bool,
    /// The pending `ConsumerTimer::Metadata` timer.
    refresh: Deadline,
}

impl Consumer {
    /// Returns a consumer that is connected to the leaders of its partitions. `logs` has an entry for each partition,
    /// in ascending order. The consumer first refreshes its metadata at `first_refresh`.
    pub fn new(
        id: u32,
        first_link: ConnectionId,
        client: ClientProfile,
        pace: Pace,
        logs: &[InitialLog],
        first_refresh: SimTime,
        cx: &mut Context<'_>,
    ) -> Self {
        let metadata_version = cx.arena.metadata.newest();
        let position = |log: &InitialLog| {
            let InitialLog {
                partition,
                stint,
                high_watermark,
            } = *log;
            let offset = reset_offset(&client, 0..high_watermark);
            Position {
                partition,
                last_response_number: 0,
                is_disturbed: false,
                offset,
                stint: cx.arena.records.history.at(stint, offset),
                leader: cx.arena.metadata.leader(metadata_version, partition.0),
                session: None,
                retry_at: SimTime::ZERO,
                high_watermark,
                processed_at: SimTime::ZERO,
            }
        };

        let mut consumer = Consumer {
            id,
            client,
            pace,
            busy_until: SimTime::ZERO,
            start: SimTime::ZERO,
            is_paused: pace == Pace::Polled,
            response_count: 0,
            disturbed: Vec::new(),
            positions: logs.iter().map(position).collect(),
            first_link,
            connections: vec![Connection::default(); cx.config.brokers],
            metadata_version,
            metadata_request: None,
            refresh_not_before: SimTime::ZERO,
            unchanged_responses: 0,
            metadata_waits: false,
            refresh: Deadline::NONE,
        };

        consumer.count_led();
        for (index, &InitialLog { partition, .. }) in logs.iter().enumerate() {
            consumer.mark_changed(index);
            consumer.start_connected(partition, cx);
        }
        for broker in consumer.brokers() {
            if consumer.is_connected(broker) {
                consumer.set_timer(broker, ConsumerTimer::Poll, cx.now, cx);
            }
        }
        consumer.refresh_at(first_refresh, cx);
        consumer
    }

    /// Marks the connection to a partition's leader as open, so that the consumer starts without a handshake.
    pub fn start_connected(&mut self, partition: PartitionIndex, cx: &Context<'_>) {
        if let Some(leader) = cx.arena.metadata.leader(self.metadata_version, partition.0) {
            self.connections[leader.broker as usize].state = ConnectionState::Idle;
        }
    }

    /// Whether the consumer can send requests to a broker without connecting first.
    pub fn is_connected(&self, broker: BrokerIndex) -> bool {
        matches!(
            self.connections[broker].state,
            ConnectionState::Idle | ConnectionState::Fetching
        )
    }

    /// Delays the first fetch. `auto.offset.reset` then applies to the logs at that time.
    pub fn starting_at(mut self, start: SimTime) -> Self {
        self.start = start;
        if start == SimTime::ZERO {
            return self;
        }

        for position in &mut self.positions {
            position.offset = UNKNOWN_OFFSET;
            position.stint = StintId::EMPTY;
        }
        self
    }

    /// Returns the earliest time for a fetch.
    pub fn start(&self) -> SimTime {
        self.start
    }

    /// Returns how far the consumer has read each of its partitions.
    pub fn positions(&self) -> impl Iterator<Item = ReadProgress> {
        self.positions
            .iter()
            .map(|position| self.progress(position))
    }

    /// Returns how far the consumer has read one of its partitions.
    pub fn position(&self, partition: PartitionIndex) -> ReadProgress {
        self.progress(&self.positions[self.index_of(partition)])
    }

    fn progress(&self, position: &Position) -> ReadProgress {
        ReadProgress {
            partition: position.partition,
            offset: Some(position.offset).filter(|&offset| offset != UNKNOWN_OFFSET),
            source: position.session,
            high_watermark: position.high_watermark,
            processed_at: position.processed_at,
        }
    }

    /// Whether the consumer has started, but still needs `auto.offset.reset` to give it a position in this partition.
    pub fn lacks_position(&self, partition: PartitionIndex, now: SimTime) -> bool {
        self.start <= now && self.positions[self.index_of(partition)].offset == UNKNOWN_OFFSET
    }

    /// Returns the offsets of a partition that the consumer still has to fetch.
    ///
    /// `committed` is the range of offsets that the leader has committed, not a group's committed offset. If the
    /// consumer has no position yet, the result begins at the offset that `auto.offset.reset` would choose.
    pub fn unread(&self, partition: PartitionIndex, committed: Range<Offset>) -> Range<Offset> {
        let next = match self.positions[self.index_of(partition)].offset {
            UNKNOWN_OFFSET => reset_offset(&self.client, committed.clone()),
            offset => offset.max(committed.start),
        };
        next..committed.end.max(next)
    }

    /// Whether the consumer has received records that it has not processed yet at its [`Pace`].
    pub fn is_busy(&self, now: SimTime) -> bool {
        now < self.busy_until
    }

    /// Returns the time that the consumer needs to process one record.
    fn record_time(&self) -> SimDuration {
        match self.pace {
            Pace::PerRecord(time) => time,
            Pace::Polled => SimDuration::ZERO,
        }
    }

    /// Handles a [`Timer::Consumer`]. Ignores a timer that has been cancelled or rescheduled.
    pub fn on_timer(&mut self, broker: BrokerIndex, timer: ConsumerTimer, cx: &mut Context<'_>) {
        if self.deadline(broker, timer).fire(cx.now) {
            match timer {
                ConsumerTimer::Poll => self.fetch_or_connect(broker, cx),
                ConsumerTimer::Timeout => self.check_timeout(broker, cx),
                ConsumerTimer::Metadata => self.refresh_metadata(cx),
            }
        }
    }

    /// Handles a message from a broker. Returns the results if the message completes a [`Self::poll`].
    pub fn on_message(
        &mut self,
        broker: BrokerIndex,
        message: Message,
        cx: &mut Context<'_>,
    ) -> Option<Vec<PollResult>> {
        let connection = &mut self.connections[broker];

        match message.body {
            _ if message.generation != connection.generation => {}
            Body::Connected => {
                connection.state = ConnectionState::Idle;
                connection.failures = 0;
                connection.attempts = 0;
                if self.metadata_waits {
                    self.refresh_metadata(cx);
                }
                self.fetch_or_connect(broker, cx);
            }
            Body::Closed => self.close(broker, cx),
            Body::FetchResponse(response) => {
                return self.on_fetch_response(broker, response.results, cx);
            }
            Body::ShareFetchResponse(response) => {
                connection.state = ConnectionState::Idle;
                if let Some(version) = response.metadata {
                    self.metadata_version = self.metadata_version.max(version);
                    self.refresh_metadata(cx);
                }
            }
            Body::MetadataResponse(version) => self.on_metadata(version, cx),
            _ => {}
        }
        None
    }

    /// Stops sending fetches until the next [`Self::poll`]. A fetch in flight can still return results.
    pub fn pause(&mut self) {
        self.is_paused = true;
    }

    /// Fetches until a leader responds without an error. [`Self::on_message`] returns the result.
    pub fn poll(&mut self, cx: &mut Context<'_>) {
        self.is_paused = false;
        for broker in self.brokers() {
            self.fetch_if_leader(broker, cx);
        }
    }

    /// Continues at `offset` of one of its partitions (`KafkaConsumer.seek`). The response to a
    /// fetch in flight is ignored, and a pending poll fetches again.
    ///
    /// The offset has no leader epoch, so the next fetch cannot detect a truncation.
    pub fn seek(&mut self, partition: PartitionIndex, offset: Offset) {
        let index = self.index_of(partition);
        self.leave_session(index);
        self.positions[index].offset = offset;
        self.positions[index].stint = StintId::EMPTY;
        self.mark_changed(index);
    }

    /// Whether the partition with this index in the assignment is in `broker`'s fetch session, and the latest response
    /// omitted it. It then has no new records. The latest response must have come from `broker`.
    pub fn was_omitted(&self, index: usize, broker: BrokerIndex) -> bool {
        let position = &self.positions[index];
        position.session == Some(broker) && position.last_response_number != self.response_count
    }

    /// Returns the indices of the partitions that a response has included since the last call, or that have left their
    /// fetch session. Any other partition in a session was omitted by each response of its broker.
    pub fn take_disturbed(&mut self) -> Vec<usize> {
        for &index in &self.disturbed {
            self.positions[index].is_disturbed = false;
        }
        std::mem::take(&mut self.disturbed)
    }

    fn disturb(&mut self, index: usize) {
        let was_disturbed = std::mem::replace(&mut self.positions[index].is_disturbed, true);
        if !was_disturbed {
            self.disturbed.push(index);
        }
    }

    /// Updates [`Connection::led`] of each broker.
    fn count_led(&mut self) {
        for connection in &mut self.connections {
            connection.led = 0;
        }
        for leader in self.positions.iter().filter_map(|position| position.leader) {
            self.connections[leader.broker as usize].led += 1;
        }
    }

    /// Returns the version of the cluster metadata that the consumer has.
    pub fn metadata_version(&self) -> u32 {
        self.metadata_version
    }

    /// Returns the index in `positions` of one of the consumer's partitions.
    fn index_of(&self, partition: PartitionIndex) -> usize {
        self.positions
            .partition_point(|position| position.partition < partition)
    }

    /// Returns a partition's leader according to the consumer's metadata, even if the partition is not assigned to the
    /// consumer. If no leader is known, requests a metadata refresh.
    pub fn leader(
        &mut self,
        partition: PartitionIndex,
        cx: &mut Context<'_>,
    ) -> Option<BrokerIndex> {
        let leader = cx.arena.metadata.leader(self.metadata_version, partition.0);
        if leader.is_none() {
            self.refresh_metadata(cx);
        }
        leader.map(|leader| BrokerIndex(leader.broker as u16))
    }

    /// Opens the connection to a broker if it is closed, now or after the reconnect backoff. Returns the connection's
    /// state.
    pub fn connect(&mut self, broker: BrokerIndex, cx: &mut Context<'_>) -> ConnectionState {
        if self.connections[broker].state == ConnectionState::Closed {
            self.fetch_or_connect(broker, cx);
        }
        self.connections[broker].state
    }

    /// Returns the generation of the connection to a broker. The generation changes each time the connection fails.
    pub fn generation(&self, broker: BrokerIndex) -> Generation {
        self.connections[broker].generation
    }

    /// Sends a Fetch or ShareFetch on an idle connection.
    #[inline]
    pub fn send_fetch(&mut self, broker: BrokerIndex, body: Body, cx: &mut Context<'_>) {
        let timeout_at = cx.now + self.client.consumer.request_timeout;
        let connection = &mut self.connections[broker];
        connection.state = ConnectionState::Fetching;
        connection.timeout_at = timeout_at;
        self.send(broker, body, timeout_at, cx);
    }

    fn brokers(&self) -> impl Iterator<Item = BrokerIndex> + use<> {
        (0..self.connections.len() as u16).map(BrokerIndex)
    }

    fn deadline(&mut self, broker: BrokerIndex, timer: ConsumerTimer) -> &mut Deadline {
        match timer {
            ConsumerTimer::Poll => &mut self.connections[broker].poll,
            ConsumerTimer::Timeout => &mut self.connections[broker].timeout,
            ConsumerTimer::Metadata => &mut self.refresh,
        }
    }

    /// Sets a timer, unless that timer is already pending for the same time or earlier.
    fn set_timer(
        &mut self,
        broker: BrokerIndex,
        timer: ConsumerTimer,
        at: SimTime,
        cx: &mut Context<'_>,
    ) {
        if self.deadline(broker, timer).arm(at) {
            cx.effects.set_timer(at, Timer::Consumer(broker, timer));
        }
    }

    /// Schedules a metadata refresh. The metadata timer belongs to no broker, so broker 0 is only a placeholder.
    fn refresh_at(&mut self, at: SimTime, cx: &mut Context<'_>) {
        self.set_timer(BrokerIndex(0), ConsumerTimer::Metadata, at, cx);
    }

    fn socket(&self, broker: BrokerIndex) -> Socket {
        let connection = ConnectionId(self.first_link.0 + u32::from(broker.0));
        Socket::new(connection, self.generation(broker))
    }

    /// Sends a request that times out at `timeout_at`.
    fn send(&mut self, broker: BrokerIndex, body: Body, timeout_at: SimTime, cx: &mut Context<'_>) {
        self.set_timer(broker, ConsumerTimer::Timeout, timeout_at, cx);
        cx.request(self.socket(broker), body);
    }

    /// Marks a position as changed, so that the next fetch to its leader updates it. If the partition is still in
    /// another broker's session, the next fetch to that broker removes it.
    fn mark_changed(&mut self, index: usize) {
        let position = &self.positions[index];
        let leader = position
            .leader
            .map(|leader| BrokerIndex(leader.broker as u16));
        if let Some(leader) = leader {
            self.connections[leader].changed.push(index);
        }
        if let Some(session) = position.session
            && Some(session) != leader
        {
            self.connections[session].changed.push(index);
        }
    }

    /// Removes a partition from its fetch session, if any. The next fetch tells the broker (`ForgottenTopicsData`).
    fn leave_session(&mut self, index: usize) {
        let position = &mut self.positions[index];
        if let Some(broker) = position.session.take() {
            self.connections[broker].session_size -= 1;
            self.connections[broker].forgotten.push(position.partition);
            self.disturb(index);
        }
    }

    /// Sends the next fetch to a broker, or connects first.
    fn fetch_or_connect(&mut self, broker: BrokerIndex, cx: &mut Context<'_>) {
        let connection = &mut self.connections[broker];
        match (connection.state, connection.reconnect_at) {
            (ConnectionState::Closed, at) if at > cx.now => {
                self.set_timer(broker, ConsumerTimer::Poll, at, cx)
            }
            (ConnectionState::Closed, _) => {
                let timeout = self
                    .client
                    .consumer
                    .connect_timeout(&self.client.producer.rules, connection.attempts);
                let timeout_at = cx.now + timeout;
                connection.attempts = connection.attempts.saturating_add(1);
                connection.state = ConnectionState::Connecting;
                connection.timeout_at = timeout_at;
                self.send(broker, Body::Connect, timeout_at, cx);
            }
            (ConnectionState::Idle, _) if cx.now < self.start => {
                self.set_timer(broker, ConsumerTimer::Poll, self.start, cx)
            }
            (ConnectionState::Idle, _) if !self.is_paused => self.fetch(broker, cx),
            _ => {}
        }
    }

    /// Sends a fetch with the changed positions. If the session would be empty, sends nothing, and tries again when the
    /// earliest retry backoff of a partition ends.
    fn fetch(&mut self, broker: BrokerIndex, cx: &mut Context<'_>) {
        let settings = &self.client.consumer;
        let mut request = cx.arena.new_fetch(FetchClient::Consumer {
            min_bytes: settings.fetch_min_bytes.max(1),
            max_wait: settings.longest_wait(),
            max_bytes: settings.fetch_max_bytes,
            partition_max: settings.max_partition_fetch_bytes,
            checks_epochs: settings.checks_epochs,
        });

        // Each changed partition joins the session, stays in it or leaves it. A partition in its retry backoff remains
        // in `changed` for a later fetch.
        let mut first_retry: Option<SimTime> = None;
        let mut indices = std::mem::take(&mut self.connections[broker].changed);
        indices.sort_unstable();
        indices.dedup();
        indices.retain(|&index| {
            let position = &self.positions[index];
            let is_led = position.is_led_by(broker);
            let is_member = position.session == Some(broker);
            let is_wanted = is_led && position.retry_at <= cx.now;
            // A partition that joins this session must first leave the session of its former leader.
            if is_wanted != is_member {
                self.leave_session(index);
            }

            let position = &mut self.positions[index];
            if is_wanted && let Some(leader) = position.leader {
                position.session = Some(broker);
                if !is_member {
                    self.connections[broker].session_size += 1;
                }
                request.changed.push(FetchPosition {
                    partition: position.partition,
                    leader_epoch: leader.epoch,
                    offset: position.offset,
                    stint: position.stint,
                });
            } else if is_led {
                let retry_at = position.retry_at;
                first_retry = Some(first_retry.map_or(retry_at, |first| first.min(retry_at)));
            }
            is_led && !is_wanted
        });

        let connection = &mut self.connections[broker];
        connection.changed = indices;
        if connection.session_size == 0 {
            cx.arena.fetches.push(request);
            if let Some(at) = first_retry {
                self.set_timer(broker, ConsumerTimer::Poll, at, cx);
            }
            return;
        }
        request.partitions = connection.session_size;
        request.forgotten.append(&mut connection.forgotten);
        self.send_fetch(broker, Body::Fetch(request), cx);
    }

    /// Advances the positions, and continues at the consumer's [`Pace`]. Returns the results if a poll is complete.
    fn on_fetch_response(
        &mut self,
        broker: BrokerIndex,
        results: Vec<FetchResult>,
        cx: &mut Context<'_>,
    ) -> Option<Vec<PollResult>> {
        let mut records = 0;
        let mut errors = 0;
        let mut polled = Vec::new();
        self.response_count += 1;
        for result in &results {
            let index = self.index_of(result.partition);
            if self.positions[index].session != Some(broker) {
                continue;
            }
            self.positions[index].last_response_number = self.response_count;
            self.disturb(index);
            records += result.records();
            let has_succeeded = self.read(index, result, cx);
            if !has_succeeded {
                errors += 1;
            } else if self.pace == Pace::Polled {
                let Position { offset, stint, .. } = self.positions[index];
                polled.push(PollResult {
                    index,
                    offsets: offset - result.records()..offset,
                    stint,
                    high_watermark: result.high_watermark,
                });
            }
        }

        cx.arena.results.put(results);
        self.connections[broker].state = ConnectionState::Idle;
        if errors > 0 {
            self.refresh_metadata(cx);
        }

        match self.pace {
            // At least one partition in the session had no error, so the poll is complete.
            Pace::Polled if self.connections[broker].session_size > errors => {
                self.is_paused = true;
                return Some(polled);
            }
            Pace::PerRecord(time) if records > 0 && !time.is_zero() => {
                self.set_timer(broker, ConsumerTimer::Poll, self.busy_until, cx);
            }
            _ => self.fetch_or_connect(broker, cx),
        }
        None
    }

    /// Applies one partition's fetch result to its position. Returns `false` after an error that needs a metadata
    /// refresh, which is any error except OFFSET_OUT_OF_RANGE.
    fn read(&mut self, index: usize, result: &FetchResult, cx: &mut Context<'_>) -> bool {
        let record_time = self.record_time();
        let position = &mut self.positions[index];
        position.high_watermark = result.high_watermark;

        let from = position.offset;
        let to = match result.outcome {
            FetchOutcome::Records(records) => {
                let history = &cx.arena.records.history;
                for span in history.spans(result.stint, from..from + records) {
                    cx.emit(NodeEvent::Read {
                        consumer: self.id,
                        partition: result.partition,
                        span,
                    });
                }
                from + records
            }
            FetchOutcome::Diverged(epoch_end) => epoch_end.end,
            FetchOutcome::Error(FetchError::OffsetOutOfRange) => {
                reset_offset(&self.client, result.log_start_offset..result.high_watermark)
            }
            FetchOutcome::Error(_) => {
                position.retry_at = cx.now + self.client.consumer.retry_backoff;
                self.mark_changed(index);
                return false;
            }
        };

        // The application processes the records of all responses one after another.
        if result.records() > 0 && !record_time.is_zero() {
            self.busy_until = self.busy_until.max(cx.now) + record_time * result.records() as u64;
            position.processed_at = self.busy_until;
        }

        let has_jumped = to != from + result.records();
        if has_jumped {
            let wanted = match from {
                UNKNOWN_OFFSET => reset_offset(&self.client, 0..to),
                offset => offset,
            };
            cx.emit(NodeEvent::ConsumerMoved {
                partition: result.partition,
                consumer: self.id,
                from: wanted,
                to,
            });
        }
        if to != from {
            position.offset = to;
            position.stint = cx.arena.records.history.at(result.stint, to);
            self.mark_changed(index);
        }
        true
    }

    /// Closes a connection that failed or timed out.
    fn close(&mut self, broker: BrokerIndex, cx: &mut Context<'_>) {
        for index in 0..self.positions.len() {
            if self.positions[index].session == Some(broker) {
                self.leave_session(index);
                self.mark_changed(index);
            }
        }

        cx.notify(self.socket(broker), Body::Closed);
        let connection = &mut self.connections[broker];
        connection.state = ConnectionState::Closed;
        connection.generation.advance();
        connection.forgotten.clear();
        connection.failures = connection.failures.saturating_add(1);
        let failures = connection.failures.into();
        connection.reconnect_at = cx.now + self.client.producer.reconnect_backoff(failures);

        self.metadata_request
            .take_if(|(target, _)| *target == broker);
        self.fetch_if_leader(broker, cx);
        self.refresh_metadata(cx);
    }

    /// Fetches from a broker if it leads one of the consumer's partitions.
    fn fetch_if_leader(&mut self, broker: BrokerIndex, cx: &mut Context<'_>) {
        if self.connections[broker].led > 0 {
            self.fetch_or_connect(broker, cx);
        }
    }

    /// Closes a connection whose earliest timeout has passed, or else sets the timer for that timeout.
    fn check_timeout(&mut self, broker: BrokerIndex, cx: &mut Context<'_>) {
        let connection = &self.connections[broker];
        let fetch_timeout = match connection.state {
            ConnectionState::Connecting | ConnectionState::Fetching => Some(connection.timeout_at),
            ConnectionState::Closed | ConnectionState::Idle => None,
        };
        let metadata_timeout = self
            .metadata_request
            .filter(|&(target, _)| target == broker)
            .map(|(_, at)| at);
        match fetch_timeout.into_iter().chain(metadata_timeout).min() {
            None => {}
            Some(at) if at > cx.now => self.set_timer(broker, ConsumerTimer::Timeout, at, cx),
            Some(due) => {
                self.report_timeout(broker, due, cx);
                self.close(broker, cx);
            }
        }
    }

    /// Reports that the request to a broker, or the attempt to connect, timed out at `due`.
    fn report_timeout(&self, broker: BrokerIndex, due: SimTime, cx: &mut Context<'_>) {
        let connection = &self.connections[broker];
        let settings = &self.client.consumer;
        let (setting, length) = if connection.state == ConnectionState::Connecting {
            let earlier = connection.attempts.saturating_sub(1);
            let length = settings.connect_timeout(&self.client.producer.rules, earlier);
            (ProducerTimeout::ConnectionSetup, length)
        } else {
            (ProducerTimeout::Request, settings.request_timeout)
        };

        // A partition also waits for a Metadata request, whichever broker has that.
        let has_metadata_request = self.metadata_request.is_some_and(|(to, _)| to == broker);
        for position in &self.positions {
            if position.is_led_by(broker) || has_metadata_request || self.metadata_waits {
                cx.emit(NodeEvent::ConsumerTimedOut {
                    consumer: self.id,
                    partition: position.partition,
                    setting,
                    since: due - length,
                });
            }
        }
    }

    /// Returns what keeps the consumer from getting the next records of a partition at `now`.
    pub fn pending(&self, partition: PartitionIndex, now: SimTime) -> PendingRead {
        let position = &self.positions[self.index_of(partition)];
        let is_fetching =
            |&broker: &BrokerIndex| self.connections[broker].state == ConnectionState::Fetching;
        let asked = position.session.filter(is_fetching);
        let leader = position
            .leader
            .map(|leader| BrokerIndex(leader.broker as u16));

        let reconnect_at = leader.map(|leader| self.connections[leader].reconnect_at);
        let timers = [
            ("retry.backoff.ms", position.retry_at),
            ("reconnect.backoff.ms", reconnect_at.unwrap_or_default()),
        ];
        PendingRead {
            // A fetch to a former leader does not keep the consumer from asking the new one.
            broker: leader.or(asked),
            is_in_flight: asked.is_some() && leader.is_none_or(|leader| asked == Some(leader)),
            is_processing: asked.is_none() && (self.is_busy(now) || self.is_paused),
            backoff: timers
                .into_iter()
                .find(|&(_, end)| end > now)
                .map(|(setting, _)| setting),
        }
    }

    /// Sends a Metadata request on an open connection, or else opens a connection. Picks the least loaded broker, and
    /// breaks ties at random (`NetworkClient.leastLoadedNode`).
    fn refresh_metadata(&mut self, cx: &mut Context<'_>) {
        if self.metadata_request.is_some() {
            return;
        }
        if self.refresh_not_before > cx.now {
            return self.refresh_at(self.refresh_not_before, cx);
        }

        let count = self.connections.len();
        let first = cx.effects.race(count);
        let connections = &self.connections;
        let metadata = &cx.arena.metadata;
        let is_listed = |index| metadata.lists(self.metadata_version, index);
        // From 4.0 on, a client returns to `bootstrap.servers` if all brokers in its metadata have failed (KIP-1102).
        let uses_bootstrap_servers = self.client.producer.rules.rebootstrap
            && (0..count).all(|index| !is_listed(index) || connections[index].failures > 0);
        let candidates = (first..count)
            .chain(0..first)
            .filter(|&index| uses_bootstrap_servers || is_listed(index))
            .map(|index| BrokerIndex(index as u16));
        let in_state = |state| {
            candidates
                .clone()
                .filter(move |&broker| connections[broker].state == state)
        };

        // Prefer an idle connection, which is less loaded than a connection with a fetch in flight.
        let open = in_state(ConnectionState::Idle)
            .chain(in_state(ConnectionState::Fetching))
            .next();
        if let Some(broker) = open {
            let timeout_at = cx.now + self.client.consumer.request_timeout;
            self.metadata_waits = false;
            self.metadata_request = Some((broker, timeout_at));
            return self.send(broker, Body::Metadata, timeout_at, cx);
        }

        // No connection is open. Connect to one broker at a time, and check again after `reconnect.backoff.ms`.
        let closed = in_state(ConnectionState::Closed)
            .min_by_key(|&broker| connections[broker].reconnect_at);
        let is_connecting = in_state(ConnectionState::Connecting).next().is_some();
        if !is_connecting && let Some(broker) = closed {
            self.fetch_or_connect(broker, cx);
        }
        self.metadata_waits = true;
        self.refresh_at(cx.now + self.client.producer.reconnect_backoff, cx);
    }

    /// Handles a metadata response: updates the leaders if the metadata is newer, and schedules the next refresh.
    fn on_metadata(&mut self, version: u32, cx: &mut Context<'_>) {
        let is_new = version > self.metadata_version;
        self.metadata_request = None;
        self.refresh = Deadline::NONE;
        self.unchanged_responses = if is_new {
            0
        } else {
            self.unchanged_responses + 1
        };

        let backoff = self
            .client
            .consumer
            .backoff(&self.client.producer, self.unchanged_responses);
        self.refresh_not_before = cx.now + backoff;

        if is_new {
            self.metadata_version = version;
            for index in 0..self.positions.len() {
                let position = &mut self.positions[index];
                let leader = cx.arena.metadata.leader(version, position.partition.0);
                if leader != position.leader {
                    position.leader = leader;
                    position.retry_at = cx.now;
                    self.mark_changed(index);
                }
            }
            self.count_led();
            for broker in self.brokers() {
                self.fetch_if_leader(broker, cx);
            }
        }

        if self
            .positions
            .iter()
            .any(|position| position.leader.is_none())
        {
            self.refresh_metadata(cx);
        } else {
            self.refresh_at(cx.now + self.client.consumer.metadata_max_age, cx);
        }
    }
}

/// Returns the offset that `auto.offset.reset` chooses. `readable` is from the log start offset to the high watermark.
fn reset_offset(client: &ClientProfile, readable: Range<Offset>) -> Offset {
    match client.consumer.auto_offset_reset {
        OffsetReset::Latest => readable.end.max(readable.start),
        OffsetReset::Earliest => readable.start,
    }
}
