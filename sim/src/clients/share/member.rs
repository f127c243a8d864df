//! A member of a share group (`ShareConsumerImpl`, `ShareConsumeRequestManager`).
//!
//! A *poll* hands buffered records to the application, which acknowledges them together. The member
//! fetches only while a poll finds the buffer empty. It has one request in flight to each broker.
//!
//! [`Member::advance`] runs the application's loop: poll, process, acknowledge. With a `fetch_interval`, it
//! then also commits and sleeps. A *cycle* is the time that this loop normally needs to return to a partition.
//! The cycle does not change what the member does. It only helps to tell records in flight from a backlog.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use super::{ClientContext, WRITE_LATENCIES_PER_CYCLE};
use crate::engine::{RandomStream, SimDuration, SimTime};
use crate::event::Event;
use crate::hardware::network::Peer;
use crate::hardware::scheduled::{NodeId, Scheduled, ShareEvent};
use crate::spec::ShareGroupSpec;
use isrlab_protocol::Offset;
use isrlab_protocol::controller::{BrokerIndex, PartitionIndex};
use isrlab_protocol::node::{
    Body, ConnectionId, ConnectionState, Consumer, ConsumerTimer, Context, Generation, Message,
    Pace, ShareRecords, ShareRequest,
};
use isrlab_protocol::records::Records;
use isrlab_protocol::share::AcquireMode;

/// The bound on the random epoch of a resumed session. Any value far above the number of partitions would do.
const RESUMED_EPOCH_LIMIT: u64 = 1 << 30;

/// The state of the application's loop.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    Polling,
    ProcessingUntil(SimTime),
    /// The application waits in `commitSync`.
    Committing,
    SleepingUntil(SimTime),
}

/// The share session with one broker. It ends with its connection.
#[derive(Clone, Debug, Default)]
struct Session {
    generation: Generation,
    /// The number of requests so far.
    epoch: usize,
    /// When each partition last delivered records. A delivery moves the partition to the end of the
    /// broker's list (`ShareSessionContext`).
    last_served: BTreeMap<PartitionIndex, Served>,
    /// The member's partitions that the broker leads, sorted by `last_served`. Those without a delivery come first.
    /// It is empty until a fetch needs it, and again after new metadata.
    order: Vec<PartitionIndex>,
    /// The acknowledgements for the next request.
    unsent_acks: Vec<ShareRecords>,
    /// Whether a request in flight asks for records.
    is_fetching: bool,
    /// Whether a request in flight has acknowledgements.
    is_acknowledging: bool,
}

impl Session {
    /// Records that the entry at `place` of the latest response has records of `partition`.
    fn on_served(&mut self, partition: PartitionIndex, place: usize) {
        let epoch = self.epoch;
        self.last_served.insert(partition, Served { epoch, place });
        if let Some(index) = self.order.iter().position(|&other| other == partition) {
            self.order[index..].rotate_left(1);
        }
    }

    /// Returns the partitions for the next fetch. `led` yields the member's partitions that the broker leads.
    ///
    /// The order rotates, so that each comes first in turn. In Kafka the broker does this (`PartitionRotateStrategy`).
    fn next_partitions(
        &mut self,
        led: impl Iterator<Item = PartitionIndex>,
    ) -> Vec<PartitionIndex> {
        if self.order.is_empty() {
            self.order.extend(led);
            self.order.sort_by_cached_key(|&partition| {
                (self.last_served.get(&partition).copied(), partition)
            });
        }
        let (last, first) = self.order.split_at(self.epoch % self.order.len());
        [first, last].concat()
    }

    /// Whether the broker has responded to all acknowledgements.
    fn is_committed(&self) -> bool {
        self.unsent_acks.is_empty() && !self.is_acknowledging
    }

    fn has_request_in_flight(&self) -> bool {
        self.is_fetching || self.is_acknowledging
    }
}

/// The place of a delivery in a session. Later deliveries compare as greater.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Served {
    epoch: usize,
    /// The index of the records in the response.
    place: usize,
}

/// Records, with the broker and the connection that delivered them.
#[derive(Clone, Copy, Debug)]
struct Fetched {
    broker: BrokerIndex,
    generation: Generation,
    records: ShareRecords,
}

/// The numbers of records in one poll.
#[derive(Clone, Copy)]
struct PollSize {
    records: Offset,
    /// The most records from one batch; at least 1.
    largest_batch: Offset,
}

/// The extra time in flight of a batch, whose first record waits until its last is processed.
/// The extension that lasts longer compares as greater.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Extension {
    until: SimTime,
    extra: SimDuration,
}

/// One share consumer, and the application that polls it.
#[derive(Clone, Debug)]
pub(crate) struct Member {
    /// The index of the share group.
    group: u16,
    /// The number of the member in its group, counted from 1.
    id: u16,
    spec: Arc<ShareGroupSpec>,
    /// A consumer without partitions, which keeps the connections and the metadata.
    pub client: Consumer,
    /// The member's partitions. With `record_limit`, they are in the order in which they choose the next broker.
    assigned: Vec<PartitionIndex>,
    /// The version of the metadata that `leader_count` and each [`Session::order`] are based on.
    metadata_version: Option<u32>,
    /// The number of brokers that lead the member's partitions; `None` if a partition has no leader.
    leader_count: Option<usize>,
    sessions: BTreeMap<BrokerIndex, Session>,
    /// The fetched records that no poll has returned yet.
    buffer: VecDeque<Fetched>,
    /// The records that the application is processing.
    polled: Vec<Fetched>,
    phase: Phase,
    /// The longest normal time between two polls with records of one partition.
    cycle: SimDuration,
    /// A poll from this time on had to wait for its records.
    idle_from: SimTime,
    extension: Extension,
}

impl Member {
    /// Creates a member with its links, and schedules its first poll. It first refreshes its metadata at `refresh`.
    pub(super) fn new(
        group: u16,
        id: u16,
        spec: &Arc<ShareGroupSpec>,
        assigned: Vec<PartitionIndex>,
        refresh: SimTime,
        cx: &mut ClientContext<'_>,
    ) -> Self {
        cx.schedule(spec.start, Scheduled::Share(group, ShareEvent::Member(id)));
        let link = cx
            .environment
            .network
            .add_member(Peer::Member(group, id), id, spec);
        let cycle = Self::normal_cycle(id, spec, assigned.len(), link, cx);

        // The consumer only keeps connections and metadata. It reads no log itself, so its id and pace are unused.
        let pace = Pace::PerRecord(SimDuration::ZERO);
        let client = cx.call(NodeId::Member(group, id), |cx| {
            let mut client = Consumer::new(0, link, spec.client, pace, &[], refresh, cx);
            for &partition in &assigned {
                client.start_connected(partition, cx);
            }
            client
        });

        Member {
            group,
            id,
            spec: spec.clone(),
            client,
            assigned,
            metadata_version: None,
            leader_count: None,
            sessions: BTreeMap::new(),
            buffer: VecDeque::new(),
            polled: Vec::new(),
            phase: Phase::SleepingUntil(spec.start),
            cycle,
            idle_from: SimTime::ZERO,
            extension: Default::default(),
        }
    }

    /// Returns the cycle of a member that has this many `partitions`, and gets one record in each poll.
    fn normal_cycle(
        id: u16,
        spec: &ShareGroupSpec,
        partitions: usize,
        first_link: ConnectionId,
        cx: &ClientContext<'_>,
    ) -> SimDuration {
        // With `record_limit` the member fetches from one broker at a time, and may wait at each.
        let brokers = partitions.clamp(1, cx.config.brokers);
        let other_fetches = match spec.settings.acquire_mode {
            AcquireMode::RecordLimit => brokers as u64 - 1,
            _ => 0,
        };

        // Besides the fetches at other brokers, it fetches and acknowledges at this one.
        let round_trips = other_fetches + 2;
        let consumer = spec.client.consumer;
        // With `fetch.min.bytes` above 1, even the fetch that finds records can wait.
        let waits = if consumer.fetch_min_bytes > 1 {
            other_fetches + 1
        } else {
            other_fetches
        };

        cx.environment.network.round_trip(first_link) * round_trips
            + consumer.longest_wait() * waits
            + spec.fetch_interval
            + spec.poll_time(id.into(), 1)
    }

    /// Opens the sessions of a member that has run since before time 0. Their age is unknown, and
    /// only matters modulo the number of partitions.
    pub(super) fn resume_sessions(
        &mut self,
        random: &mut RandomStream,
        cx: &mut ClientContext<'_>,
    ) {
        for partition in self.assigned.clone() {
            if let Some(broker) = self.leader(partition, cx) {
                let epoch = random.below(RESUMED_EPOCH_LIMIT) as usize;
                self.sessions.entry(broker).or_default().epoch = epoch;
            }
        }
    }

    /// Returns the member's cycle, which is longer while it processes a batch of several records.
    /// A record may be in flight for two cycles, so each cycle gets half of the batch's extra time.
    pub(super) fn cycle(&self, now: SimTime) -> SimDuration {
        if now < self.extension.until {
            self.cycle + self.extension.extra / 2
        } else {
            self.cycle
        }
    }

    /// Begins to process the records of a poll. Returns when the application is done with them.
    fn process(&mut self, size: PollSize, now: SimTime) -> SimTime {
        let time_for = |records: Offset| self.spec.poll_time(self.id.into(), records as u64);
        let end = now + time_for(size.records);
        let batch_time = time_for(size.largest_batch);
        let extra = batch_time - time_for(1);

        // A batch that had to wait for the member is a backlog, so it does not extend the cycle.
        if now >= self.idle_from {
            // The samples show the wait of a batch for a while after its end.
            let grace = extra / 4;
            let until = now + batch_time + grace;
            self.extension = self.extension.max(Extension { until, extra });
        }

        // Records that were already waiting would arrive within one cycle, including its writes.
        self.idle_from = end + self.cycle + self.spec.write_latency * WRITE_LATENCIES_PER_CYCLE;
        end
    }

    /// Calls a handler of its client.
    fn client<T>(
        &mut self,
        cx: &mut ClientContext<'_>,
        handler: impl FnOnce(&mut Consumer, &mut Context<'_>) -> T,
    ) -> T {
        let node = NodeId::Member(self.group, self.id);
        cx.call(node, |cx| handler(&mut self.client, cx))
    }

    pub(crate) fn on_timer(
        &mut self,
        broker: BrokerIndex,
        timer: ConsumerTimer,
        cx: &mut ClientContext<'_>,
    ) {
        self.client(cx, |client, cx| client.on_timer(broker, timer, cx));
        self.advance(cx);
    }

    /// Buffers the records of a response, and lets the client and the application continue.
    pub(crate) fn on_message(
        &mut self,
        broker: BrokerIndex,
        message: Message,
        cx: &mut ClientContext<'_>,
    ) {
        if let Body::ShareFetchResponse(response) = &message.body
            && let Some(session) = self.sessions.get_mut(&broker)
            && session.generation == message.generation
        {
            session.is_fetching = false;
            session.is_acknowledging = false;
            for (place, &records) in response.acquired.iter().enumerate() {
                session.on_served(records.partition, place);
                self.buffer.push_back(Fetched {
                    broker,
                    generation: message.generation,
                    records,
                });
            }
        }

        self.client(cx, |client, cx| client.on_message(broker, message, cx));
        self.advance(cx);
    }

    /// Runs the application until it has to wait, and sends the requests that are due.
    pub(crate) fn advance(&mut self, cx: &mut ClientContext<'_>) {
        // A session ends with its connection.
        self.sessions
            .retain(|&broker, session| session.generation == self.client.generation(broker));

        loop {
            self.phase = match self.phase {
                Phase::Polling if !self.buffer.is_empty() => {
                    let size = self.poll(&cx.arena.records);
                    cx.emit(Event::SharePolled {
                        group: &self.spec.name,
                        records: size.records,
                    });
                    Phase::ProcessingUntil(self.process(size, cx.now))
                }
                Phase::ProcessingUntil(end) if end <= cx.now => {
                    self.acknowledge(cx);
                    match self.spec.fetch_interval {
                        SimDuration::ZERO => Phase::Polling,
                        _ => Phase::Committing,
                    }
                }
                Phase::Committing if self.sessions.values().all(Session::is_committed) => {
                    Phase::SleepingUntil(cx.now + self.spec.fetch_interval)
                }
                Phase::SleepingUntil(end) if end <= cx.now => Phase::Polling,
                _ => return self.send_requests(cx),
            };

            if let Phase::ProcessingUntil(end) | Phase::SleepingUntil(end) = self.phase
                && end > cx.now
            {
                cx.schedule(
                    end,
                    Scheduled::Share(self.group, ShareEvent::Member(self.id)),
                );
            }
        }
    }

    /// Moves the records of one poll from `buffer` to `polled`.
    ///
    /// A poll ends with the batch in which it reaches `max.poll.records` (`ShareCompletedFetch.fetchRecords`).
    /// With a limit of 5 and batches of 4 records, it has 8 records.
    fn poll(&mut self, log: &Records) -> PollSize {
        let max_records = Offset::from(self.spec.max_records);
        let mut count: Offset = 0;
        let mut largest_batch: Offset = 1;
        // The partition and the end offset of the batch that reaches the limit.
        let mut limit_batch = None;

        while let Some(fetched) = self.buffer.front_mut() {
            let next = fetched.records;
            let offset_at_limit = next.first + max_records - count - 1;
            if count < max_records && offset_at_limit <= next.last {
                let end = log
                    .batch(next.stint, offset_at_limit, next.high_watermark)
                    .end;
                limit_batch = Some((next.partition, end));
            }

            // One batch can span several entries of the buffer, so the poll may continue past the limit.
            let last = match limit_batch {
                None => next.last,
                Some((partition, end)) if partition == next.partition && next.first < end => {
                    next.last.min(end - 1)
                }
                Some(_) => break,
            };
            let records = ShareRecords { last, ..next };
            self.polled.push(Fetched {
                records,
                ..*fetched
            });

            let taken = last + 1 - next.first;
            // An entry can span several batches. Only its first one is measured.
            if taken > largest_batch {
                let end = log.batch(next.stint, next.first, next.high_watermark).end;
                largest_batch = largest_batch.max(end.min(last + 1) - next.first);
            }
            count += taken;

            if last < next.last {
                fetched.records.first = last + 1;
            } else {
                self.buffer.pop_front();
            }
        }

        PollSize {
            records: count,
            largest_batch,
        }
    }

    /// Queues the acknowledgements of a poll. They fail if the session or the leader has changed.
    fn acknowledge(&mut self, cx: &mut ClientContext<'_>) {
        for fetched in std::mem::take(&mut self.polled) {
            let leader = self.leader(fetched.records.partition, cx);
            let has_new_leader = leader.is_some_and(|leader| leader != fetched.broker);
            if !has_new_leader
                && let Some(session) = self.sessions.get_mut(&fetched.broker)
                && session.generation == fetched.generation
            {
                session.unsent_acks.push(fetched.records);
            }
        }
    }

    /// Returns the leader of a partition in the client's metadata.
    fn leader(
        &mut self,
        partition: PartitionIndex,
        cx: &mut ClientContext<'_>,
    ) -> Option<BrokerIndex> {
        self.client(cx, |client, cx| client.leader(partition, cx))
    }

    /// Counts the leaders again and drops the orders of the sessions, if the client has new metadata.
    fn follow_metadata(&mut self, cx: &ClientContext<'_>) {
        let version = self.client.metadata_version();
        if self.metadata_version.replace(version) == Some(version) {
            return;
        }

        let leader_of = |partition: &PartitionIndex| {
            Some(cx.arena.metadata.leader(version, partition.0)?.broker)
        };
        let leaders: Option<BTreeSet<_>> = self.assigned.iter().map(leader_of).collect();
        self.leader_count = leaders.map(|leaders| leaders.len());
        for session in self.sessions.values_mut() {
            session.order.clear();
        }
    }

    /// Returns the brokers to fetch from. With `record_limit` that is one broker at a time: the leader of the partition
    /// whose turn it is.
    fn next_fetches(&mut self, cx: &mut ClientContext<'_>) -> BTreeSet<BrokerIndex> {
        let uses_one_broker = self.spec.settings.acquire_mode == AcquireMode::RecordLimit;
        let mut fetches = BTreeSet::new();
        if self.phase != Phase::Polling {
            return fetches;
        }
        if uses_one_broker && self.sessions.values().any(|session| session.is_fetching) {
            return fetches;
        }

        // With `record_limit`: the index of the first partition with an idle leader.
        let mut turn = None;
        let mut leaders = BTreeSet::new();
        for index in 0..self.assigned.len() {
            // A further partition of the same leader changes nothing.
            if Some(leaders.len()) == self.leader_count {
                break;
            }
            let partition = self.assigned[index];
            let Some(broker) = self.leader(partition, cx) else {
                continue;
            };
            leaders.insert(broker);

            match self.client(cx, |client, cx| client.connect(broker, cx)) {
                // This partition keeps its turn until the connection is open.
                ConnectionState::Connecting if uses_one_broker && turn.is_none() => break,
                ConnectionState::Idle if turn.is_none() => {
                    fetches.insert(broker);
                    turn = uses_one_broker.then_some(index);
                }
                _ => {}
            }
        }

        // The partition that had its turn goes to the back.
        if let Some(index) = turn {
            self.assigned[index..].rotate_left(1);
        }
        fetches
    }

    /// Sends the fetches that are due. Acknowledgements travel with them, or else in a request of their own.
    fn send_requests(&mut self, cx: &mut ClientContext<'_>) {
        self.follow_metadata(cx);
        let fetches = self.next_fetches(cx);
        let mut brokers = fetches.clone();
        for (&broker, session) in &self.sessions {
            if !session.unsent_acks.is_empty() && !session.has_request_in_flight() {
                brokers.insert(broker);
            }
        }

        for broker in brokers {
            let session = self.sessions.entry(broker).or_default();
            let is_led = |partition: &PartitionIndex| {
                let leader = cx
                    .arena
                    .metadata
                    .leader(self.client.metadata_version(), partition.0);
                leader.is_some_and(|leader| leader.broker == u32::from(broker.0))
            };
            // A request without partitions only acknowledges.
            let partitions = if fetches.contains(&broker) {
                session.next_partitions(self.assigned.iter().copied().filter(is_led))
            } else {
                Vec::new()
            };

            let acknowledged = std::mem::take(&mut session.unsent_acks);
            session.generation = self.client.generation(broker);
            session.epoch += 1;
            session.is_fetching = !partitions.is_empty();
            session.is_acknowledging = !acknowledged.is_empty();

            let body = Body::ShareFetch(ShareRequest {
                partitions,
                acknowledged,
            });
            self.client(cx, |client, cx| client.send_fetch(broker, body, cx));
        }
    }
}
