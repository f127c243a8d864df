//! A member of a share group (`ShareConsumerImpl`, `ShareConsumeRequestManager`).
//!
//! A *poll* hands buffered records to the application, which acknowledges them together. The member
//! fetches only while a poll finds the buffer empty. It has one request in flight to each broker.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use super::ClientContext;
use crate::engine::{SimDuration, SimTime, Stream};
use crate::event::Event;
use crate::hardware::network::Peer;
use crate::hardware::scheduled::{NodeId, Scheduled, ShareEvent};
use crate::protocol::Offset;
use crate::protocol::controller::{BrokerIndex, PartitionIndex};
use crate::protocol::node::{
    Body, ConnectionState, Consumer, ConsumerTimer, Context, Generation, Message, Pace,
    ShareRecords, ShareRequest,
};
use crate::protocol::records::Records;
use crate::protocol::share::AcquireMode;
use crate::spec::ShareGroupSpec;

/// The state of the application's loop.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    Polling,
    ProcessingUntil(SimTime),
    /// It waits in `commitSync`.
    Committing,
    SleepingUntil(SimTime),
}

/// The share session with one broker. It ends with its connection.
#[derive(Clone, Debug, Default)]
struct Session {
    generation: Generation,
    /// The number of requests so far.
    epoch: usize,
    /// The epoch and the place in the response at which each partition last delivered records. That
    /// moves it to the end of the broker's list (`ShareSessionContext`).
    served: BTreeMap<PartitionIndex, (usize, usize)>,
    /// The acknowledgements for the next request.
    unsent: Vec<ShareRecords>,
    /// Whether a request in flight asks for records.
    is_fetching: bool,
    /// Whether a request in flight has acknowledgements.
    is_acknowledging: bool,
}

/// Records, with the broker and the connection that delivered them.
type Fetched = (BrokerIndex, Generation, ShareRecords);

#[derive(Clone, Debug)]
pub(crate) struct Member {
    group: u16,
    /// Counted from 1.
    id: u16,
    spec: Arc<ShareGroupSpec>,
    /// Has no partitions. It keeps the connections and the metadata.
    pub client: Consumer,
    /// With `record_limit`, in the order in which they choose the next broker.
    assigned: Vec<PartitionIndex>,
    sessions: BTreeMap<BrokerIndex, Session>,
    buffer: VecDeque<Fetched>,
    polled: Vec<Fetched>,
    phase: Phase,
    /// The longest normal time between two polls with records of one partition.
    cycle: SimDuration,
    /// A poll from this time on had to wait for its records.
    idle_from: SimTime,
    /// Until when a batch extends the time in flight, and by how much.
    extension: (SimTime, SimDuration),
}

impl Member {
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
        let turns = assigned.len().clamp(1, cx.config.brokers);
        let consumer = spec.client.consumer;
        let others = match spec.settings.acquire_mode {
            AcquireMode::RecordLimit => turns as u64 - 1,
            _ => 0,
        };
        // Besides the fetches at other brokers, it fetches and acknowledges at this one.
        let cycle = cx.environment.network.round_trip(link) * (others + 2)
            + consumer.longest_wait() * (others + u64::from(consumer.fetch_min_bytes > 1))
            + spec.fetch_interval
            + spec.poll_time(id.into(), 1);
        let pace = Pace::PerRecord(SimDuration::ZERO);
        Member {
            group,
            id,
            spec: spec.clone(),
            client: cx.call(NodeId::Member(group, id), |cx| {
                let mut client = Consumer::new(0, link, spec.client, pace, &[], refresh, cx);
                for &partition in &assigned {
                    client.start_connected(partition, cx);
                }
                client
            }),
            assigned,
            sessions: BTreeMap::new(),
            buffer: VecDeque::new(),
            polled: Vec::new(),
            phase: Phase::SleepingUntil(spec.start),
            cycle,
            idle_from: SimTime::ZERO,
            extension: Default::default(),
        }
    }

    /// Opens the sessions of a member that has run since before time 0. Their age is unknown, and
    /// only matters modulo the number of partitions.
    pub(super) fn resume_sessions(&mut self, random: &mut Stream, cx: &mut ClientContext<'_>) {
        for partition in self.assigned.clone() {
            if let Some(broker) = self.leader(partition, cx) {
                self.sessions.entry(broker).or_default().epoch = random.below(1 << 30) as usize;
            }
        }
    }

    /// Returns its cycle. Two cycles also cover its current batch, whose records are acknowledged together.
    pub(super) fn cycle(&self, now: SimTime) -> SimDuration {
        match self.extension {
            (until, extra) if now < until => self.cycle + extra / 2,
            _ => self.cycle,
        }
    }

    /// Begins to process `records`, of which at most `batch` share a batch. Returns when it ends.
    fn process(&mut self, records: Offset, batch: Offset, now: SimTime) -> SimTime {
        let time = |records: Offset| self.spec.poll_time(self.id.into(), records as u64);
        let (end, extra) = (now + time(records), time(batch) - time(1));
        // A batch that had to wait for the member is a backlog.
        if now >= self.idle_from {
            // The samples show its wait for a while after its end.
            self.extension = self.extension.max((now + time(batch) + extra / 4, extra));
        }
        self.idle_from = end + self.cycle + self.spec.write_latency * 3;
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
                session
                    .served
                    .insert(records.partition, (session.epoch, place));
                self.buffer.push_back((broker, message.generation, records));
            }
        }
        self.client(cx, |client, cx| client.on_message(broker, message, cx));
        self.advance(cx);
    }

    /// Runs the application until it has to wait, and sends the requests that are due.
    pub(crate) fn advance(&mut self, cx: &mut ClientContext<'_>) {
        self.sessions
            .retain(|&broker, it| it.generation == self.client.generation(broker));
        let is_committed = |it: &Session| it.unsent.is_empty() && !it.is_acknowledging;
        loop {
            self.phase = match self.phase {
                Phase::Polling if !self.buffer.is_empty() => {
                    let ((records, batch), group) = (self.poll(&cx.arena.records), &self.spec.name);
                    cx.emit(Event::SharePolled { group, records });
                    Phase::ProcessingUntil(self.process(records, batch, cx.now))
                }
                Phase::ProcessingUntil(end) if end <= cx.now => {
                    self.acknowledge(cx);
                    match self.spec.fetch_interval {
                        SimDuration::ZERO => Phase::Polling,
                        _ => Phase::Committing,
                    }
                }
                Phase::Committing if self.sessions.values().all(is_committed) => {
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

    /// Takes records from the buffer. Returns their number, and the most from one batch (at least 1).
    /// A poll ends with the batch in which it reaches `max.poll.records` (`ShareCompletedFetch.fetchRecords`).
    fn poll(&mut self, log: &Records) -> (Offset, Offset) {
        let mut batch_max = 1;
        let (max, mut count, mut last_batch) = (Offset::from(self.spec.max_records), 0, None);
        while let Some((broker, generation, next)) = self.buffer.front_mut() {
            let full_at = next.first + max - count - 1;
            if count < max && full_at <= next.last {
                let end = log.batch(next.term, full_at, next.high_watermark).end;
                last_batch = Some((next.partition, end));
            }
            let last = match last_batch {
                None => next.last,
                Some((partition, end)) if partition == next.partition && next.first < end => {
                    next.last.min(end - 1)
                }
                Some(_) => break,
            };
            self.polled
                .push((*broker, *generation, ShareRecords { last, ..*next }));
            if last - next.first >= batch_max {
                let end = log.batch(next.term, next.first, next.high_watermark).end;
                batch_max = batch_max.max(end.min(last + 1) - next.first);
            }
            count += last + 1 - next.first;
            next.first = last + 1;
            self.buffer
                .pop_front_if(|(.., rest)| rest.first > rest.last);
        }
        (count, batch_max)
    }

    /// Queues the acknowledgements of a poll. They fail if the session or the leader has changed.
    fn acknowledge(&mut self, cx: &mut ClientContext<'_>) {
        for (broker, generation, records) in std::mem::take(&mut self.polled) {
            if self
                .leader(records.partition, cx)
                .is_none_or(|it| it == broker)
                && let Some(session) = self.sessions.get_mut(&broker)
                && session.generation == generation
            {
                session.unsent.push(records);
            }
        }
    }

    fn leader(
        &mut self,
        partition: PartitionIndex,
        cx: &mut ClientContext<'_>,
    ) -> Option<BrokerIndex> {
        self.client(cx, |client, cx| client.leader(partition, cx))
    }

    /// Returns the brokers to fetch from, each with its partitions. With `record_limit` that is one
    /// broker at a time: the leader of the partition whose turn it is.
    fn next_fetches(
        &mut self,
        cx: &mut ClientContext<'_>,
    ) -> BTreeMap<BrokerIndex, Vec<PartitionIndex>> {
        let is_limited = self.spec.settings.acquire_mode == AcquireMode::RecordLimit;
        let (mut fetches, mut turn) = (BTreeMap::<_, Vec<_>>::new(), None);
        if self.phase != Phase::Polling
            || is_limited && self.sessions.values().any(|it| it.is_fetching)
        {
            return fetches;
        }
        for index in 0..self.assigned.len() {
            let partition = self.assigned[index];
            let Some(broker) = self.leader(partition, cx) else {
                continue;
            };
            match self.client(cx, |client, cx| client.connect(broker, cx)) {
                ConnectionState::Connecting if is_limited && turn.is_none() => break,
                ConnectionState::Idle
                    if !is_limited || turn.get_or_insert((index, broker)).1 == broker =>
                {
                    fetches.entry(broker).or_default().push(partition)
                }
                _ => {}
            }
        }
        if let Some((index, _)) = turn {
            self.assigned[index..].rotate_left(1);
        }
        fetches
    }

    fn send_requests(&mut self, cx: &mut ClientContext<'_>) {
        let mut requests = self.next_fetches(cx);
        for (&broker, session) in &self.sessions {
            if !(session.unsent.is_empty() || session.is_fetching || session.is_acknowledging) {
                requests.entry(broker).or_default();
            }
        }
        for (broker, mut partitions) in requests {
            let session = self.sessions.entry(broker).or_default();
            // Kafka's broker does this, so that each partition comes first (`PartitionRotateStrategy`).
            let first = session.epoch % partitions.len().max(1);
            partitions.sort_by_cached_key(|&it| (session.served.get(&it), it));
            partitions.rotate_left(first);
            let acknowledged = std::mem::take(&mut session.unsent);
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
