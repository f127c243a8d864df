//! The broker's side of a request: append, wait for the high watermark, answer.

use crate::cluster::Cluster;
use crate::cluster::event::Event;
use crate::cluster::node::broker::clock_ms;
use crate::cluster::node::connection::{AtBroker, Ended, PRODUCE_ANSWER_BYTES};
use crate::cluster::node::sizes::BatchSize;
use crate::cluster::observe::happening::{AppendSource, Happening};
use crate::cluster::observe::history::batch_of;
use crate::cluster::observe::observer::{Observer, StepKind};
use crate::engine::SimTime;
use crate::history::{DELAY_THRESHOLD, HistoryEvent};
use crate::protocol::client::{NONE, Request, RequestKind, Verdict};
use crate::protocol::profile::FetchAnswer;
use crate::protocol::{Acks, Offset, ProduceError};

impl Cluster {
    /// A request reaches the broker. This is a faster form of [`Self::take_or_queue`] for a single batch that has
    /// the size of earlier batches and is answered immediately. Other kinds of requests name no partition.
    #[inline(never)]
    pub(crate) fn produce_arrives(&mut self, number: u32, now: SimTime, observer: &mut dyn Observer) {
        let batch = self.requests.get_mut(number);
        let (partition, records, bytes) =
            (batch.partition as usize, batch.records.into(), batch.bytes.into());
        let end = &mut self.connections.get_mut(batch.connection).at_broker;
        if !observer.wants_happenings()
            && end.acks != Acks::All
            && (end.in_hand, end.ended) == (NONE, Ended::No)
            && end.waiting.is_empty()
            && let Some(leader) = self.leaders.get_mut(partition)
            && (batch.more, batch.attempts) == (NONE, 0)
            && self.timestamps.is_none()
            && self.brokers[end.broker as usize].serves_immediately()
            && leader.broker == end.broker
            && !leader.has_idle_readers
            && leader.batches.bytes_of(records) == bytes
            && (leader.batches.records == batch.records || self.fetch_answer != FetchAnswer::WholeBatches)
            && leader.state.append_behind_member(records)
        {
            leader.note_append(false, now, &mut self.stats);
            leader.emit_append(records, Some(batch_of(end.producer, batch)), now, observer);
            leader.tell_step(now, StepKind::Appended { records }, observer);
            (batch.term, batch.end) = (leader.term, leader.state.log_end_offset());
            self.stats.records_appended += records as u64;
            self.stats.bytes_appended += bytes;
            let answered =
                (end.acks != Acks::None).then(|| end.to_producer.arrival(now, PRODUCE_ANSWER_BYTES));
            leader.check(&mut self.stats, now, observer);
            self.wake_fetches(partition, bytes, now, observer);
            match answered {
                Some(at) => self.scheduler.schedule(at, Event::ProduceAnswered { request: number }),
                None => self.requests.release(number),
            }
        } else {
            std::hint::cold_path();
            self.take_or_queue(number, now, observer);
        }
    }

    /// Serves a request, or queues it if its connection is busy.
    #[inline(never)]
    fn take_or_queue(&mut self, number: u32, now: SimTime, observer: &mut dyn Observer) {
        let connection = self.requests.get(number).connection;
        let end = &mut self.connections.get_mut(connection).at_broker;
        if end.in_hand == NONE {
            return self.take_in_hand(number, connection, now, observer);
        }
        end.waiting.push_back(&mut self.requests, number);
        if self.requests.get(number).kind() == RequestKind::Produce {
            self.tell(observer, now, |cluster| Happening::RequestQueued(cluster.request_view(number)));
        }
    }

    #[inline]
    fn take_in_hand(&mut self, number: u32, connection: u32, now: SimTime, observer: &mut dyn Observer) {
        let end = &mut self.connections.get_mut(connection).at_broker;
        match end.ended {
            Ended::No => {}
            Ended::ByProducer => end.ended = Ended::AndRead,
            _ => {
                self.drop_request(number, now, observer);
                self.ready.push(connection);
                return;
            }
        }
        end.in_hand = number;
        let broker = end.broker;
        match self.brokers[broker as usize].serve(now) {
            Some(done) => {
                self.scheduler.schedule(done, Event::ProduceServed { request: number });
                if done - now > DELAY_THRESHOLD {
                    self.update_slow_partitions(number, Some((broker, done)), now, observer);
                }
            }
            None => self.serve_now(number, now, observer),
        }
    }

    /// A broker begins or ends a request that takes it more than a second: `slow` has the broker and the end.
    fn update_slow_partitions(
        &mut self,
        request: u32,
        slow: Option<(u32, SimTime)>,
        now: SimTime,
        observer: &mut dyn Observer,
    ) {
        let mut next = if self.requests.get(request).kind() == RequestKind::Produce { request } else { NONE };
        while next != NONE {
            let Request { partition, more, .. } = *self.requests.get(next);
            let state = &mut self.partitions[partition as usize];
            let known = state.slow_leader.filter(|&(_, until)| until > now);
            let latest = known.into_iter().chain(slow).max_by_key(|&(_, until)| until);
            if std::mem::replace(&mut state.slow_leader, latest) != latest {
                self.note_availability(partition as usize, now, observer);
            }
            next = more;
        }
    }

    /// Brokers take the next requests of connections that they have answered on.
    #[inline(never)]
    pub(crate) fn serve_ready_connections(&mut self, now: SimTime, observer: &mut dyn Observer) {
        while let Some(connection) = self.ready.pop() {
            let end = &mut self.connections.get_mut(connection).at_broker;
            if end.in_hand == NONE
                && let Some(next) = end.waiting.pop_front(&self.requests)
            {
                self.take_in_hand(next, connection, now, observer);
            }
        }
    }

    /// A request handler has spent its time on a request.
    #[inline(never)]
    pub(crate) fn produce_served(&mut self, number: u32, now: SimTime, observer: &mut dyn Observer) {
        self.update_slow_partitions(number, None, now, observer);
        let connection = self.requests.get(number).connection;
        if matches!(self.connections.get(connection).at_broker.ended, Ended::ByBroker | Ended::ByBoth) {
            self.drop_request(number, now, observer);
        } else {
            self.serve_now(number, now, observer);
        }
    }

    fn serve_now(&mut self, number: u32, now: SimTime, observer: &mut dyn Observer) {
        let (connection, kind) = (self.requests.get(number).connection, self.requests.get(number).kind());
        if kind != RequestKind::Produce {
            let end = &mut self.connections.get_mut(connection).at_broker;
            end.undecided = 1;
            let broker = end.broker;
            let metadata = self.metadata_known_to(broker);
            self.requests.get_mut(number).set_metadata(metadata);
            self.answer_request(number, None, now, observer);
            return;
        }
        self.connections.get_mut(connection).at_broker.undecided =
            self.requests.batches(number).count() as u16;
        let mut next = number;
        while next != NONE {
            let batch = next;
            next = self.requests.get(batch).more;
            self.serve_batch(batch, now, observer);
        }
    }

    /// Number of the newest metadata that a broker has.
    pub(crate) fn metadata_known_to(&self, broker: u32) -> u32 {
        self.brokers[broker as usize].metadata
    }

    /// The leader appends a batch, or refuses it.
    #[inline(always)]
    fn serve_batch(&mut self, number: u32, now: SimTime, observer: &mut dyn Observer) {
        let Request { partition, connection, records, bytes, .. } = *self.requests.get(number);
        let partition = partition as usize;
        let AtBroker { acks, broker, producer, .. } = self.connections.get(connection).at_broker;
        let is_idempotent = acks == Acks::All && self.connections.get(connection).idempotent;
        let is_stamped = self.timestamps.is_some();
        let Some(index) = self.leader_on(partition, broker) else {
            self.answer_request(number, Some(ProduceError::NotLeaderOrFollower), now, observer);
            return;
        };
        let base = self.leaders[index].state.log_end_offset();
        if is_idempotent && self.is_out_of_order(number, index, now, observer) {
            return;
        }
        if is_stamped && let Err(error) = self.check_timestamps(number, acks, base, now, observer) {
            self.answer_request(number, Some(error), now, observer);
            return;
        }
        let leader = &mut self.leaders[index];
        let high_watermark = leader.state.high_watermark();
        let settings = &self.settings[leader.settings as usize];
        let rose = match leader.state.append(settings, Offset::from(records), acks, clock_ms(now)) {
            Ok(rose) => rose,
            Err(error) => {
                self.answer_request(number, Some(error), now, observer);
                return;
            }
        };
        let end = leader.state.log_end_offset();
        let term = leader.term;
        leader.note_append(rose, now, &mut self.stats);
        leader.emit_append(
            records.into(),
            Some(batch_of(producer, self.requests.get(number))),
            now,
            observer,
        );
        self.note_batch(index, base, bytes / records, records);
        self.stats.records_appended += u64::from(records);
        self.stats.bytes_appended += u64::from(bytes);
        self.tell(observer, now, |cluster| Happening::Appended {
            partition,
            broker: cluster.brokers[broker as usize].id,
            source: AppendSource::Request(cluster.request_view(number)),
            from: base,
            to: end,
        });
        if is_stamped {
            self.note_stamped(number, now, observer);
        }
        if rose {
            std::hint::cold_path();
            self.tell_high_watermark(index, high_watermark, now, observer);
            self.complete_waiters(index, now, observer);
        }
        self.wake_fetches(index, bytes.into(), now, observer);
        let batch = self.requests.get_mut(number);
        (batch.term, batch.end) = (term, end);
        match acks {
            Acks::None | Acks::Leader => self.answer_request(number, None, now, observer),
            Acks::All => self.wait_for_high_watermark(number, index, now, observer),
        }
        self.leaders[index].check(&mut self.stats, now, observer);
        let records = Offset::from(records);
        self.leaders[index].tell_step(now, StepKind::Appended { records }, observer);
    }

    #[inline(never)]
    fn wait_for_high_watermark(
        &mut self,
        number: u32,
        index: usize,
        now: SimTime,
        observer: &mut dyn Observer,
    ) {
        let batch = self.requests.get(number);
        let connection = self.connections.get(batch.connection);
        if connection.idempotent {
            let producer = &mut self.producers[connection.at_broker.producer as usize];
            producer.sequences_of(batch.partition).appended(batch, batch.term, batch.end);
        }
        self.leaders[index].waiters.push_back(&mut self.requests, number);
        self.complete_waiters(index, now, observer);
    }

    /// Judges a batch of an idempotent producer. One that is in the log already, or that must wait for
    /// an earlier one, is answered here; returns whether that is so.
    #[inline(never)]
    fn is_out_of_order(
        &mut self,
        number: u32,
        index: usize,
        now: SimTime,
        observer: &mut dyn Observer,
    ) -> bool {
        let batch = self.requests.get(number);
        let producer = self.connections.get(batch.connection).at_broker.producer;
        let sequences = self.producers[producer as usize].sequences_of(batch.partition);
        let leader = &self.leaders[index];
        let (log, log_end) = (leader.term, leader.state.log_end_offset());
        let history = &self.records.history;
        let contains = |term, end: Offset| history.contains(log, log_end, term, end - 1);
        // A leader that may not append does not look into its log.
        let settings = &self.settings[leader.settings as usize];
        let may_append = leader.state.is_leading() && !leader.state.is_under_min_isr(settings);
        let verdict = match may_append {
            true => sequences.check(batch, contains),
            false => Verdict::Append,
        };
        match verdict {
            Verdict::Append => return false,
            Verdict::OutOfOrder => {
                self.answer_request(number, Some(ProduceError::OutOfOrderSequenceNumber), now, observer);
            }
            Verdict::Appended { term, end } => {
                let batch = self.requests.get_mut(number);
                (batch.term, batch.end) = (term, end);
                let waiters = &mut self.leaders[index].waiters;
                match waiters.front() {
                    Some(first) if self.requests.get(first).end < end => {
                        waiters.push_back(&mut self.requests, number);
                    }
                    _ => waiters.push_front(&mut self.requests, number),
                }
                // As after an append: the high watermark may have waited for a replica that is gone.
                let leader = &mut self.leaders[index];
                let high_watermark = leader.state.high_watermark();
                let settings = &self.settings[leader.settings as usize];
                match leader.state.append(settings, 0, Acks::All, clock_ms(now)) {
                    Ok(true) => self.high_watermark_rose(index, high_watermark, now, observer),
                    _ => self.complete_waiters(index, now, observer),
                }
            }
        }
        true
    }

    /// A leader has appended a batch at `at`. Fetches can cut it up to Kafka 0.10.2.
    #[inline(always)]
    pub(crate) fn note_batch(&mut self, index: usize, at: Offset, record_bytes: u32, records: u32) {
        if self.leaders[index].has_idle_readers {
            self.end_idle_partition(self.leaders[index].partition as usize);
        }
        let is_whole = self.fetch_answer == FetchAnswer::WholeBatches;
        let size = BatchSize { record_bytes, records: if is_whole { records } else { 1 } };
        if self.leaders[index].batches != size {
            self.note_other_batch(index, at, size);
        }
    }

    #[cold]
    #[inline(never)]
    fn note_other_batch(&mut self, index: usize, at: Offset, size: BatchSize) {
        let leader = &self.leaders[index];
        let first = leader.partition as usize * self.replicas_each;
        let replicas = &self.replicas;
        let lowest = || {
            let logs = leader.state.follower_slots().map(|slot| replicas[first + slot].log);
            logs.map(|log| log.log_end_offset).min().unwrap_or(at)
        };
        self.leaders[index].batches = self.records.append(leader.term, at, size, lowest);
    }

    /// A leader has raised its high watermark from `before`.
    #[inline(always)]
    pub(crate) fn high_watermark_rose(
        &mut self,
        index: usize,
        before: Offset,
        now: SimTime,
        observer: &mut dyn Observer,
    ) {
        let leader = &mut self.leaders[index];
        leader.note_high_watermark(now, &mut self.stats);
        let has_waiters = !leader.waiters.is_empty();
        self.tell_high_watermark(index, before, now, observer);
        if has_waiters {
            self.complete_waiters(index, now, observer);
        }
    }

    /// Answers the requests that the high watermark has passed.
    #[inline(never)]
    pub(crate) fn complete_waiters(&mut self, index: usize, now: SimTime, observer: &mut dyn Observer) {
        loop {
            let leader = &mut self.leaders[index];
            let high_watermark = leader.state.high_watermark();
            let Some(waiter) = leader.waiters.front() else { return };
            let required = self.requests.get(waiter).end;
            if required > high_watermark {
                return;
            }
            leader.waiters.pop_front(&self.requests);
            let settings = &self.settings[leader.settings as usize];
            let error = if leader.state.is_maximal_isr_under_min(settings) {
                Some(ProduceError::NotEnoughReplicasAfterAppend)
            } else {
                leader.memory.acknowledge(required);
                self.stats.exercised.acks_all_acknowledged += 1;
                None
            };
            self.answer_request(waiter, error, now, observer);
        }
    }

    /// The fate of a batch is decided. The broker answers when that is so for all batches of the request,
    /// and may then take the connection's next one.
    #[inline(never)]
    pub(crate) fn answer_request(
        &mut self,
        batch: u32,
        error: Option<ProduceError>,
        now: SimTime,
        observer: &mut dyn Observer,
    ) {
        let request = self.requests.get_mut(batch);
        request.error = error;
        let (number, kind) = (request.connection, request.kind());
        if error == Some(ProduceError::NotLeaderOrFollower) {
            self.name_new_leader(batch);
        }
        let end = &mut self.connections.get_mut(number).at_broker;
        if error.is_some() && end.acks == Acks::None {
            observer.history(
                now,
                &HistoryEvent::Discarded { batch: batch_of(end.producer, self.requests.get(batch)) },
            );
        }
        end.undecided -= 1;
        if end.undecided == 0 {
            self.send_produce_answer(number, kind, now, observer);
        }
    }

    /// Answers the request that the broker has in hand on a connection.
    #[inline(always)]
    fn send_produce_answer(
        &mut self,
        number: u32,
        kind: RequestKind,
        now: SimTime,
        observer: &mut dyn Observer,
    ) {
        let end = &mut self.connections.get_mut(number).at_broker;
        let request = std::mem::replace(&mut end.in_hand, NONE);
        if !end.waiting.is_empty() {
            self.ready.push(number);
        }
        let answers = end.acks != Acks::None || kind != RequestKind::Produce;
        let is_open = end.ended == Ended::No;
        if answers && is_open {
            let arrival = end.to_producer.arrival(now, PRODUCE_ANSWER_BYTES);
            self.scheduler.schedule(arrival, Event::ProduceAnswered { request });
            self.tell_answered(request, Some(arrival), now, observer);
        } else {
            self.tell_answered(request, None, now, observer);
            match is_open {
                true => self.requests.release_all(request),
                false => self.connections.forget(&mut self.requests, request),
            }
        }
    }

    #[inline(always)]
    fn tell_answered(
        &self,
        request: u32,
        arrives: Option<SimTime>,
        now: SimTime,
        observer: &mut dyn Observer,
    ) {
        if !observer.wants_happenings() || self.requests.get(request).kind() != RequestKind::Produce {
            return;
        }
        for batch in self.requests.batches(request) {
            let happening = Happening::RequestAnswered { request: self.request_view(batch), arrives };
            observer.happened(now, &happening);
        }
    }

    /// The error says who leads, as far as this broker knows (KIP-951).
    #[cold]
    fn name_new_leader(&mut self, batch: u32) {
        let broker = self.connections.get(self.requests.get(batch).connection).at_broker.broker;
        let metadata = if self.spec.profile.names_new_leaders { self.metadata_known_to(broker) } else { 0 };
        self.requests.get_mut(batch).set_metadata(metadata);
    }
}
