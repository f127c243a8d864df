//! Consumers: each reads a topic up to the high watermark, from the leaders that it believes in.

use crate::cluster::Cluster;
use crate::cluster::event::Event;
use crate::cluster::network::Direction;
use crate::cluster::node::fetcher::AnswerBuilder;
use crate::cluster::node::idle::allows_idle;
use crate::cluster::observe::history::for_each_span;
use crate::cluster::observe::observer::Observer;
use crate::cluster::spec::ConsumerSpec;
use crate::engine::{SimDuration, SimTime};
use crate::history::HistoryEvent;
use crate::protocol::client::timer::Deadline;
use crate::protocol::client::{Leader, NONE};
use crate::protocol::profile::{FetchAnswer, OffsetReset};
use crate::protocol::truncation::EndOfEpoch;
use crate::protocol::{Offset, TermId};

/// Bytes of a message without records, roughly as on the wire.
const MESSAGE_BYTES: u64 = 96;

/// What happens next to one of a consumer's connections.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum ConsumerStep {
    /// The wish to connect reaches the broker's machine.
    Asked,
    Connected,
    /// The consumer learns that the broker has closed the connection, or refused it.
    Disconnected,
    FetchArrives,
    FetchServed,
    FetchAnswered,
    MetadataArrives,
    MetadataAnswered,
    /// Timers: each has a [`Deadline`], and is not void when the connection closes.
    FetchExpires,
    Polls,
    TimesOut,
    Refreshes,
}

impl ConsumerStep {
    /// Whether the broker has to do it.
    pub(crate) fn is_at_broker(self) -> bool {
        use ConsumerStep::*;
        matches!(self, FetchArrives | FetchServed | FetchExpires | MetadataArrives)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Closed,
    Connecting,
    Idle,
    /// A fetch is under way, or its answer.
    Fetching,
    /// A fetch waits at the broker for data.
    Waiting,
}

/// A consumer's connection to one broker. It has one fetch under way at a time.
#[derive(Clone, Debug)]
pub(crate) struct Session {
    /// The indices of the consumer and the broker.
    ends: (usize, u32),
    pub(crate) to_broker: Direction,
    pub(crate) to_consumer: Direction,
    state: State,
    /// Which connection this is. Messages of an earlier one are void.
    life: u16,
    /// Failed connections in a row.
    failures: u16,
    /// No new connection before this time.
    retry_at: SimTime,
    /// When the fetch, or the attempt to connect, times out.
    timeout_at: SimTime,
    /// How long the fetch may wait at the broker.
    waits_until: SimTime,
    expiry: Deadline,
    poll: Deadline,
    timeout: Deadline,
    /// The positions that this broker leads or was asked for, in rising order, without the idle ones.
    positions: Vec<u32>,
    idle_count: u32,
    /// When the latest fetch was answered.
    answered_at: SimTime,
}

impl Session {
    fn open(ends: (usize, u32), (to_broker, to_consumer): (Direction, Direction)) -> Self {
        Session {
            ends,
            to_broker,
            to_consumer,
            state: State::Idle,
            life: 0,
            failures: 0,
            retry_at: SimTime::ZERO,
            timeout_at: SimTime::MAX,
            waits_until: SimTime::ZERO,
            expiry: Deadline::NONE,
            poll: Deadline::NONE,
            timeout: Deadline::NONE,
            positions: Vec::new(),
            idle_count: 0,
            answered_at: SimTime::ZERO,
        }
    }

    /// Updates an idle position as if it had been part of every fetch.
    fn end_idle(&mut self, position: &mut Position, broker: u32) {
        self.idle_count -= 1;
        position.up_to_date = self.answered_at;
        if matches!(self.state, State::Fetching | State::Waiting) {
            position.asked = broker;
        }
    }

    fn is_connected(&self) -> bool {
        !matches!(self.state, State::Closed | State::Connecting)
    }
}

/// What a broker answers for one partition.
#[derive(Clone, Copy, Debug)]
enum Answer {
    /// It has read some records. The log ended at `end`.
    Read { records: Offset, log: TermId, end: Offset, high_watermark: Offset },
    /// NOT_LEADER_OR_FOLLOWER, FENCED_LEADER_EPOCH or UNKNOWN_LEADER_EPOCH.
    StaleMetadata,
    /// The consumer has read records that this log does not have, from this offset on (KIP-320).
    Truncated { log: TermId, to: Offset },
    /// OFFSET_OUT_OF_RANGE, and the offset of the newest records.
    OutOfRange { log: TermId, latest: Offset },
}

/// Where a consumer is in a partition.
#[derive(Clone, Debug)]
struct Position {
    offset: Offset,
    /// The term of the record before.
    term: TermId,
    /// Who leads, as far as the consumer knows.
    leader: Option<Leader>,
    /// The broker whose fetch names the partition, or [`NONE`].
    asked: u32,
    /// Not fetched before this time, because the last fetch failed.
    retry_at: SimTime,
    /// When it last got records, or learned that the log has no more.
    up_to_date: SimTime,
    answer: Answer,
    /// The broker whose fetches skip the partition: see [`super::idle`].
    idle_at: Option<u32>,
}

/// How a consumer keeps its metadata fresh.
#[derive(Clone, Copy, Debug)]
struct Refresh {
    /// The broker that was asked, and when the request times out.
    asked: Option<(u32, SimTime)>,
    /// Number of the metadata in its answer.
    answer: u32,
    not_before: SimTime,
    /// Answers in a row that brought nothing new.
    fruitless: u32,
    /// The broker that is considered first.
    turn: u32,
    timer: Deadline,
}

/// A consumer under way.
#[derive(Clone, Debug)]
pub(crate) struct Consumer {
    pub(crate) spec: ConsumerSpec,
    first_partition: u32,
    positions: Vec<Position>,
    /// Number of the newest metadata that it has.
    metadata: u32,
    refresh: Refresh,
    /// Some position may be idle.
    has_idle: bool,
}

/// All consumers; the connection to a broker is at consumer × number of brokers + broker.
#[derive(Clone, Debug, Default)]
pub(crate) struct Consumers {
    pub(crate) all: Vec<Consumer>,
    pub(crate) sessions: Vec<Session>,
    /// By broker: connections whose fetch waits for data. Empty without consumers.
    waiting: Vec<Vec<u32>>,
}

impl Consumers {
    /// What concerns a connection: the consumer and the broker.
    #[inline]
    pub(crate) fn ends(&self, session: u32) -> (usize, u32) {
        self.sessions[session as usize].ends
    }

    /// Every connection with the name of its consumer and the index of its broker.
    pub(crate) fn ends_of_all(&mut self) -> impl Iterator<Item = (&mut Session, &String, u32)> {
        self.sessions.iter_mut().map(|session| {
            let (consumer, broker) = session.ends;
            (session, &self.all[consumer].spec.name, broker)
        })
    }

    fn session_of(&self, consumer: usize, broker: u32) -> u32 {
        (consumer * self.waiting.len()) as u32 + broker
    }

    pub(crate) fn end_idle_partition(&mut self, partition: u32) {
        for number in 0..self.all.len() {
            let first = self.session_of(number, 0);
            let consumer = &mut self.all[number];
            let index = partition.wrapping_sub(consumer.first_partition);
            if let Some(position) = consumer.positions.get_mut(index as usize)
                && let Some(broker) = position.idle_at.take()
            {
                let session = &mut self.sessions[(first + broker) as usize];
                session.end_idle(position, broker);
                session.positions.insert(session.positions.partition_point(|&other| other < index), index);
            }
        }
    }

    pub(crate) fn end_idle(&mut self, consumer: usize) {
        if self.all[consumer].has_idle {
            self.list_positions(consumer);
        }
    }

    /// Rebuilds the lists of positions of a consumer's connections. No position stays idle.
    fn list_positions(&mut self, number: usize) {
        let range = self.session_of(number, 0) as usize..self.session_of(number + 1, 0) as usize;
        let (consumer, sessions) = (&mut self.all[number], &mut self.sessions[range]);
        consumer.has_idle = false;
        sessions.iter_mut().for_each(|session| session.positions.clear());
        for (index, position) in (0..).zip(&mut consumer.positions) {
            if let Some(broker) = position.idle_at.take() {
                sessions[broker as usize].end_idle(position, broker);
            }
            if position.asked != NONE {
                sessions[position.asked as usize].positions.push(index);
            }
            if let Some(leader) = position.leader.filter(|leader| leader.broker != position.asked) {
                sessions[leader.broker as usize].positions.push(index);
            }
        }
    }

    /// Whether the consumer believes that the broker of this connection leads one of its partitions.
    fn has_leader_at(&self, session: u32) -> bool {
        let ((consumer, broker), state) = (self.ends(session), &self.sessions[session as usize]);
        let leader_of = |index: &u32| self.all[consumer].positions[*index as usize].leader;
        state.idle_count > 0
            || state.positions.iter().filter_map(leader_of).any(|leader| leader.broker == broker)
    }
}

impl Cluster {
    pub(crate) fn add_consumer(
        &mut self,
        spec: &ConsumerSpec,
        (first, count): (u32, u32),
        connections: impl IntoIterator<Item = (Direction, Direction)>,
    ) {
        let partitions = match spec.partition {
            Some(partition) => first + partition as u32..first + partition as u32 + 1,
            None => first..first + count,
        };
        let metadata = self.metadata.newest();
        let position = |partition: u32| {
            let leader = &self.leaders[partition as usize];
            let offset = match spec.client.consumer.auto_offset_reset {
                OffsetReset::Latest => leader.state.high_watermark(),
                OffsetReset::Earliest => 0,
            };
            let term = self.records.history.at(leader.term, offset);
            Position {
                offset,
                term,
                leader: self.metadata.leader(metadata, partition),
                asked: NONE,
                retry_at: SimTime::ZERO,
                up_to_date: SimTime::ZERO,
                answer: Answer::StaleMetadata,
                idle_at: None,
            }
        };
        let (not_before, timer) = (SimTime::ZERO, Deadline::NONE);
        let consumer = Consumer {
            spec: spec.clone(),
            first_partition: partitions.start,
            positions: partitions.map(position).collect(),
            metadata,
            refresh: Refresh { asked: None, answer: 0, not_before, fruitless: 0, turn: 0, timer },
            has_idle: false,
        };
        let number = self.consumers.all.len();
        self.consumers.all.push(consumer);
        self.consumers.waiting.resize(self.brokers.len(), Vec::new());
        self.consumers
            .sessions
            .extend((0..).zip(connections).map(|(broker, both)| Session::open((number, broker), both)));
        self.consumers.list_positions(number);
    }

    pub(crate) fn start_consumers(&mut self) {
        for session in 0..self.consumers.sessions.len() as u32 {
            self.set_consumer_timer(session, ConsumerStep::Polls, SimTime::ZERO);
        }
        for consumer in 0..self.consumers.all.len() {
            self.await_metadata_age(consumer, SimTime::ZERO);
        }
    }

    /// Schedules a timer, unless an earlier one is pending.
    #[inline]
    fn set_consumer_timer(&mut self, session: u32, step: ConsumerStep, at: SimTime) {
        let (consumer, _) = self.consumers.ends(session);
        let state = &mut self.consumers.sessions[session as usize];
        let timer = match step {
            ConsumerStep::FetchExpires => &mut state.expiry,
            ConsumerStep::Polls => &mut state.poll,
            ConsumerStep::TimesOut => &mut state.timeout,
            _ => &mut self.consumers.all[consumer].refresh.timer,
        };
        if timer.needs(at) {
            self.scheduler.schedule(at, Event::Consumer { session, life: 0, step });
        }
    }

    /// Sends a message from a consumer to a broker, or back.
    #[inline]
    fn send_of_consumer(&mut self, session: u32, step: ConsumerStep, bytes: u64, now: SimTime) {
        let state = &mut self.consumers.sessions[session as usize];
        let direction = match step {
            ConsumerStep::Asked | ConsumerStep::FetchArrives | ConsumerStep::MetadataArrives => {
                &mut state.to_broker
            }
            _ => &mut state.to_consumer,
        };
        let (at, life) = (direction.arrival(now, bytes), state.life);
        self.scheduler.schedule(at, Event::Consumer { session, life, step });
    }

    #[inline(never)]
    pub(crate) fn consumer_step(
        &mut self,
        (session, life): (u32, u16),
        step: ConsumerStep,
        now: SimTime,
        observer: &mut dyn Observer,
    ) {
        let (consumer, broker) = self.consumers.ends(session);
        let serves = self.brokers[broker as usize].serves;
        let state = &mut self.consumers.sessions[session as usize];
        match step {
            ConsumerStep::FetchExpires => {
                if state.expiry.is_due(now) && state.state == State::Waiting {
                    self.answer_consumer(session, now);
                }
            }
            ConsumerStep::Polls => {
                if state.poll.is_due(now) {
                    self.consumer_polls(session, now);
                }
            }
            ConsumerStep::TimesOut => {
                if state.timeout.is_due(now) {
                    self.consumer_times_out(session, now);
                }
            }
            ConsumerStep::Refreshes => {
                if self.consumers.all[consumer].refresh.timer.is_due(now) {
                    self.refresh_metadata(consumer, now);
                }
            }
            _ if state.life != life => {}
            ConsumerStep::Asked => {
                // The operating system accepts it, even if the process is paused.
                let step = if serves { ConsumerStep::Connected } else { ConsumerStep::Disconnected };
                self.send_of_consumer(session, step, MESSAGE_BYTES, now);
            }
            ConsumerStep::Connected => {
                (state.state, state.failures) = (State::Idle, 0);
                self.consumer_polls(session, now);
            }
            ConsumerStep::Disconnected => self.close_session(session, now),
            // A broker whose process is gone handles nothing; the consumer will hear of it.
            ConsumerStep::FetchArrives | ConsumerStep::FetchServed | ConsumerStep::MetadataArrives
                if !serves => {}
            ConsumerStep::FetchArrives => match self.brokers[broker as usize].serve(now) {
                Some(done) => {
                    let step = ConsumerStep::FetchServed;
                    self.scheduler.schedule(done, Event::Consumer { session, life, step });
                }
                None => self.answer_consumer(session, now),
            },
            ConsumerStep::FetchServed => self.answer_consumer(session, now),
            ConsumerStep::FetchAnswered => self.consumer_reads(session, now, observer),
            ConsumerStep::MetadataArrives => {
                self.consumers.all[consumer].refresh.answer = self.metadata_known_to(broker);
                self.send_of_consumer(session, ConsumerStep::MetadataAnswered, MESSAGE_BYTES, now);
            }
            ConsumerStep::MetadataAnswered => self.metadata_answered(consumer, now),
        }
    }

    /// A consumer sends its next fetch to a broker, if it has something to ask; or connects first.
    fn consumer_polls(&mut self, session: u32, now: SimTime) {
        let (consumer, broker) = self.consumers.ends(session);
        let client = self.consumers.all[consumer].spec.client;
        let state = &mut self.consumers.sessions[session as usize];
        match state.state {
            State::Closed if state.retry_at > now => {
                let at = state.retry_at;
                return self.set_consumer_timer(session, ConsumerStep::Polls, at);
            }
            State::Closed => {
                state.state = State::Connecting;
                state.timeout_at = now + client.producer.connection_setup_timeout;
                let at = state.timeout_at;
                self.set_consumer_timer(session, ConsumerStep::TimesOut, at);
                return self.send_of_consumer(session, ConsumerStep::Asked, MESSAGE_BYTES, now);
            }
            State::Idle => {}
            _ => return,
        }
        let (mut asks, mut later) = (state.idle_count > 0, SimTime::MAX);
        for &index in &state.positions {
            let position = &mut self.consumers.all[consumer].positions[index as usize];
            if position.leader.is_none_or(|leader| leader.broker != broker) {
                continue;
            }
            if position.retry_at > now {
                later = later.min(position.retry_at);
            } else {
                position.asked = broker;
                asks = true;
            }
        }
        if !asks {
            if later != SimTime::MAX {
                self.set_consumer_timer(session, ConsumerStep::Polls, later);
            }
            return;
        }
        state.state = State::Fetching;
        state.timeout_at = now + client.consumer.request_timeout;
        let at = state.timeout_at;
        self.set_consumer_timer(session, ConsumerStep::TimesOut, at);
        self.send_of_consumer(session, ConsumerStep::FetchArrives, MESSAGE_BYTES, now);
    }

    /// A broker answers a fetch with what there is, or lets it wait for more.
    fn answer_consumer(&mut self, session: u32, now: SimTime) {
        let (consumer, broker) = self.consumers.ends(session);
        let settings = self.consumers.all[consumer].spec.client.consumer;
        let rule = self.fetch_answer.max(FetchAnswer::FirstRecordAlways);
        let limits = (settings.max_partition_fetch_bytes, settings.fetch_max_bytes);
        let mut answer = AnswerBuilder::limited(limits, rule);
        let first = self.consumers.all[consumer].first_partition as usize;
        let mut failed = false;
        for &index in &self.consumers.sessions[session as usize].positions {
            let (partition, position) =
                (first + index as usize, &self.consumers.all[consumer].positions[index as usize]);
            if position.asked == broker {
                let found =
                    self.read_for_consumer(partition, broker, position, settings.checks_epochs, &mut answer);
                failed |= !matches!(found, Answer::Read { .. });
                self.consumers.all[consumer].positions[index as usize].answer = found;
            }
        }
        let state = &mut self.consumers.sessions[session as usize];
        let waits = state.state == State::Waiting;
        if failed || answer.bytes >= settings.fetch_min_bytes || waits && state.waits_until <= now {
            state.state = State::Fetching;
            if waits {
                self.consumers.waiting[broker as usize].retain(|&other| other != session);
            }
            self.send_of_consumer(session, ConsumerStep::FetchAnswered, MESSAGE_BYTES + answer.bytes, now);
            return;
        }
        if !waits {
            state.state = State::Waiting;
            state.waits_until = now + settings.fetch_max_wait;
            self.consumers.waiting[broker as usize].push(session);
        }
        let at = self.consumers.sessions[session as usize].waits_until;
        self.set_consumer_timer(session, ConsumerStep::FetchExpires, at);
    }

    fn read_for_consumer(
        &self,
        partition: usize,
        broker: u32,
        position: &Position,
        checks_epochs: bool,
        answer: &mut AnswerBuilder,
    ) -> Answer {
        let Some(place) = self.active_leader_on(partition, broker) else { return Answer::StaleMetadata };
        let leader = &self.leaders[place];
        let (log, end) = (leader.term, leader.state.log_end_offset());
        if checks_epochs {
            let epoch = position.leader.map_or(-1, |leader| leader.epoch);
            if epoch != leader.epoch {
                return Answer::StaleMetadata;
            }
            if position.term != log
                && let epoch = self.records.history.epoch(position.term)
                && let Some(EndOfEpoch { end: to, .. }) = self.end_of_epoch(place, epoch)
                && to < position.offset
            {
                return Answer::Truncated { log, to };
            }
        }
        let high_watermark = leader.state.high_watermark();
        if position.offset > end {
            return Answer::OutOfRange { log, latest: high_watermark };
        }
        let records = match position.offset < high_watermark {
            true => answer.read((position.offset, high_watermark), leader, &self.records),
            false => 0,
        };
        Answer::Read { records, log, end, high_watermark }
    }

    /// The high watermark of a partition has moved, or its broker leads it no more: consumers that
    /// wait there may get an answer.
    #[inline(always)]
    pub(crate) fn wake_consumers(&mut self, leader: usize, now: SimTime) {
        if !self.consumers.waiting.is_empty() {
            self.wake_waiting_consumers(leader, now);
        }
    }

    #[inline(never)]
    fn wake_waiting_consumers(&mut self, leader: usize, now: SimTime) {
        let (partition, broker) = (self.leaders[leader].partition, self.leaders[leader].broker);
        for at in (0..self.consumers.waiting[broker as usize].len()).rev() {
            let session = self.consumers.waiting[broker as usize][at];
            let (consumer, _) = self.consumers.ends(session);
            let Consumer { first_partition, positions, .. } = &self.consumers.all[consumer];
            let position = positions.get(partition.wrapping_sub(*first_partition) as usize);
            if position.is_some_and(|position| position.asked == broker) {
                self.answer_consumer(session, now);
            }
        }
    }

    /// The answer to a fetch reaches the consumer, which takes the records and goes on.
    fn consumer_reads(&mut self, session: u32, now: SimTime, observer: &mut dyn Observer) {
        let (number, broker) = self.consumers.ends(session);
        let state = &mut self.consumers.sessions[session as usize];
        (state.state, state.answered_at) = (State::Idle, now);
        let consumer = &mut self.consumers.all[number];
        let client = consumer.spec.client;
        let stats = &mut self.stats.consumers;
        let (mut total, mut stale) = (0, false);
        for &index in &state.positions {
            let position = &mut consumer.positions[index as usize];
            if position.asked != broker {
                continue;
            }
            position.asked = NONE;
            let (log, to) = match position.answer {
                Answer::Read { records, log, end, high_watermark } => {
                    let (from, to) = (position.offset, position.offset + records);
                    stats.lag_max = stats.lag_max.max(high_watermark - from);
                    if records > 0 {
                        stats.add_gap(now - position.up_to_date);
                        let partition = consumer.first_partition + index;
                        for_each_span(&self.records.history, log, from..to, |span| {
                            observer.history(
                                now,
                                &HistoryEvent::Read { consumer: number as u32, partition, span },
                            );
                        });
                        (position.offset, position.term) = (to, self.records.history.at(log, to));
                        total += records as u64;
                    }
                    if records > 0 || end == from {
                        position.up_to_date = now;
                    }
                    continue;
                }
                Answer::StaleMetadata => {
                    position.retry_at = now + client.producer.retry_backoff;
                    stale = true;
                    continue;
                }
                Answer::Truncated { log, to } => (log, to),
                Answer::OutOfRange { log, latest } => match client.consumer.auto_offset_reset {
                    OffsetReset::Latest => (log, latest),
                    OffsetReset::Earliest => (log, 0),
                },
            };
            stats.went_back += u64::from(to < position.offset);
            (position.offset, position.term) = (to, self.records.history.at(log, to));
        }
        let busy = consumer.spec.record_time * total;
        if allows_idle(observer) {
            self.find_idle_positions(session, now);
        }
        if stale {
            self.refresh_metadata(number, now);
        }
        if busy.is_zero() {
            self.consumer_polls(session, now);
        } else {
            self.set_consumer_timer(session, ConsumerStep::Polls, now + busy);
        }
    }

    /// Marks a position as idle if its answer had no records and would be the same now.
    fn find_idle_positions(&mut self, session: u32, now: SimTime) {
        let (number, broker) = self.consumers.ends(session);
        let Consumer { first_partition, positions, has_idle, .. } = &mut self.consumers.all[number];
        let state = &mut self.consumers.sessions[session as usize];
        state.positions.retain(|&index| {
            let position = &mut positions[index as usize];
            let Answer::Read { records: 0, log, end, high_watermark } = position.answer else { return true };
            let leader = &mut self.leaders[(*first_partition + index) as usize];
            let is_idle = (position.up_to_date, position.asked) == (now, NONE)
                && position.leader == Some(Leader { broker, epoch: leader.epoch })
                && (leader.broker, leader.term) == (broker, log)
                && leader.state.is_leading()
                && [end, high_watermark, leader.state.log_end_offset()] == [position.offset; 3];
            if is_idle {
                (position.idle_at, leader.has_idle_readers, *has_idle) = (Some(broker), true, true);
                state.idle_count += 1;
            }
            !is_idle
        });
    }

    /// A connection has ended, or was never made.
    fn close_session(&mut self, session: u32, now: SimTime) {
        let (number, broker) = self.consumers.ends(session);
        let consumer = &mut self.consumers.all[number];
        let state = &mut self.consumers.sessions[session as usize];
        if state.state == State::Waiting {
            self.consumers.waiting[broker as usize].retain(|&other| other != session);
        }
        state.state = State::Closed;
        state.life = state.life.wrapping_add(1);
        state.failures = state.failures.saturating_add(1);
        state.retry_at = now + consumer.spec.client.producer.reconnect_backoff(state.failures.into());
        for &index in &state.positions {
            let position = &mut consumer.positions[index as usize];
            if position.asked == broker {
                position.asked = NONE;
            }
        }
        if consumer.refresh.asked.is_some_and(|(asked, _)| asked == broker) {
            consumer.refresh.asked = None;
        }
        if self.consumers.has_leader_at(session) {
            self.consumer_polls(session, now);
        }
        self.refresh_metadata(number, now);
    }

    fn consumer_times_out(&mut self, session: u32, now: SimTime) {
        let (number, broker) = self.consumers.ends(session);
        let state = &self.consumers.sessions[session as usize];
        let asked = self.consumers.all[number].refresh.asked.filter(|(asked, _)| *asked == broker);
        let is_busy = !matches!(state.state, State::Closed | State::Idle);
        let fetch = if is_busy { state.timeout_at } else { SimTime::MAX };
        match asked.map_or(fetch, |(_, at)| at.min(fetch)) {
            SimTime::MAX => {}
            at if at > now => self.set_consumer_timer(session, ConsumerStep::TimesOut, at),
            _ => self.close_session(session, now),
        }
    }

    /// Asks a broker who leads, or waits until that is allowed and possible.
    fn refresh_metadata(&mut self, number: usize, now: SimTime) {
        let brokers = self.brokers.len() as u32;
        let first = self.consumers.session_of(number, 0);
        let client = self.consumers.all[number].spec.client;
        let refresh = &mut self.consumers.all[number].refresh;
        if refresh.asked.is_some() {
            return;
        }
        if refresh.not_before > now {
            let at = refresh.not_before;
            return self.set_consumer_timer(first, ConsumerStep::Refreshes, at);
        }
        let from = refresh.turn;
        refresh.turn = (from + 1) % brokers;
        let sessions = &self.consumers.sessions;
        let state = |broker: &u32| &sessions[(first + broker) as usize];
        let in_turn = || (0..brokers).map(|step| (from + step) % brokers);
        let connected = in_turn().filter(|broker| state(broker).is_connected());
        if let Some(broker) = connected.min_by_key(|broker| state(broker).state != State::Idle) {
            let at = now + client.consumer.request_timeout;
            refresh.asked = Some((broker, at));
            self.set_consumer_timer(first + broker, ConsumerStep::TimesOut, at);
            return self.send_of_consumer(first + broker, ConsumerStep::MetadataArrives, MESSAGE_BYTES, now);
        }
        let is_connecting = in_turn().any(|broker| state(&broker).state == State::Connecting);
        let closed = in_turn().filter(|broker| !is_connecting && state(broker).state == State::Closed);
        let next = closed.min_by_key(|broker| state(broker).retry_at);
        if let Some(broker) = next {
            self.consumer_polls(first + broker, now);
        }
        let at = now + client.producer.reconnect_backoff;
        self.set_consumer_timer(first, ConsumerStep::Refreshes, at);
    }

    fn await_metadata_age(&mut self, number: usize, now: SimTime) {
        let at = now + self.consumers.all[number].spec.client.producer.metadata_max_age;
        let first = self.consumers.session_of(number, 0);
        self.set_consumer_timer(first, ConsumerStep::Refreshes, at);
    }

    fn metadata_answered(&mut self, number: usize, now: SimTime) {
        let consumer = &mut self.consumers.all[number];
        let refresh = &mut consumer.refresh;
        refresh.asked = None;
        let is_new = refresh.answer > consumer.metadata;
        refresh.fruitless = if is_new { 0 } else { refresh.fruitless + 1 };
        refresh.not_before = now + consumer.spec.client.producer.backoff(refresh.fruitless);
        if is_new {
            consumer.metadata = refresh.answer;
            for (partition, position) in (consumer.first_partition..).zip(&mut consumer.positions) {
                let leader = self.metadata.leader(consumer.metadata, partition);
                if leader != position.leader {
                    (position.leader, position.retry_at) = (leader, now);
                }
            }
        }
        let leaderless = consumer.positions.iter().any(|position| position.leader.is_none());
        if is_new {
            self.consumers.list_positions(number);
            for session in self.consumers.session_of(number, 0)..self.consumers.session_of(number + 1, 0) {
                if self.consumers.has_leader_at(session) {
                    self.consumer_polls(session, now);
                }
            }
        }
        if leaderless {
            self.refresh_metadata(number, now);
        } else {
            self.await_metadata_age(number, now);
        }
    }

    /// A broker's process ends. Its connections are closed at `closed`.
    pub(crate) fn disconnect_consumers(&mut self, broker: u32, closed: SimTime) {
        for number in 0..self.consumers.all.len() {
            let session = self.consumers.session_of(number, broker);
            let state = &mut self.consumers.sessions[session as usize];
            if !state.is_connected() {
                continue;
            }
            if state.state == State::Waiting {
                state.state = State::Fetching;
                self.consumers.waiting[broker as usize].retain(|&other| other != session);
            }
            self.send_of_consumer(session, ConsumerStep::Disconnected, MESSAGE_BYTES, closed);
        }
    }

    /// The run is over: consumers that have not read all there is have waited until now.
    pub(crate) fn finish_consumers(&mut self, now: SimTime) {
        for consumer in &self.consumers.all {
            for (partition, position) in (consumer.first_partition as usize..).zip(&consumer.positions) {
                if self.leaders[partition].state.log_end_offset() > position.offset {
                    self.stats.consumers.add_gap(now - position.up_to_date);
                }
            }
        }
    }
}

/// The positions and waits of all consumers. [`crate::history::ReadCounts`] has the records that they read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct ConsumerStats {
    /// Times a consumer had to go on at an earlier offset.
    pub went_back: u64,
    /// The most committed records that a consumer found unread.
    pub lag_max: i64,
    /// The longest time without records though there were new ones, nanoseconds.
    pub gap_max_ns: u64,
}

impl ConsumerStats {
    fn add_gap(&mut self, gap: SimDuration) {
        self.gap_max_ns = self.gap_max_ns.max(gap.as_nanos());
    }
}
