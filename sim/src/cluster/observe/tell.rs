//! Emits trace events. An event is only built if the observer asks for them.

use crate::cluster::Cluster;
use crate::cluster::event::Event;
use crate::cluster::node::broker::clock_ms;
use crate::cluster::node::partition::since_caught_up;
use crate::cluster::node::producer::view;
use crate::cluster::observe::happening::{ArrivalView, FetchView, Happening, RequestView, Subject};
use crate::cluster::observe::observer::Observer;
use crate::engine::SimTime;
use crate::protocol::OutOfSyncRule;
use crate::protocol::client::RequestKind;

impl Cluster {
    /// Tells `observer` what `happening` makes, if it asks for that.
    #[inline(always)]
    pub(crate) fn tell<'a>(
        &'a self,
        observer: &mut dyn Observer,
        at: SimTime,
        happening: impl FnOnce(&'a Self) -> Happening<'a>,
    ) {
        if observer.wants_happenings() {
            observer.happened(at, &happening(self));
        }
    }

    /// Tells that an event is next, or is put aside in a broker's pause.
    #[inline(always)]
    pub(crate) fn tell_event(
        &self,
        event: Event,
        paused: Option<u32>,
        at: SimTime,
        observer: &mut dyn Observer,
    ) {
        if observer.wants_happenings() && event.kind() < Event::TOLD && !self.is_control(event) {
            let (kind, subject) = (Event::KINDS[event.kind()], self.subject_of(event));
            observer.happened(
                at,
                &match paused {
                    Some(broker) => {
                        Happening::PutAside { kind, subject, broker: self.brokers[broker as usize].id }
                    }
                    None => Happening::Handled { kind, subject },
                },
            );
        }
    }

    /// Whether an event is about a request without records, of which observers are not told.
    fn is_control(&self, event: Event) -> bool {
        match event {
            Event::ProduceArrives { request }
            | Event::ProduceServed { request }
            | Event::ProduceAnswered { request } => self.requests.get(request).kind() != RequestKind::Produce,
            _ => false,
        }
    }

    pub(crate) fn request_view(&self, number: u32) -> RequestView {
        let request = self.requests.get(number);
        let end = &self.connections.get(request.connection).at_broker;
        view((number, request), end.producer, self.brokers[end.broker as usize].id, end.acks)
    }

    pub(crate) fn fetch_view(&self, fetcher: u32) -> FetchView<'_> {
        let state = &self.fetchers[fetcher as usize];
        FetchView {
            fetcher: fetcher as usize,
            number: state.fetch_number,
            follower: self.brokers[state.follower_broker as usize].id,
            leader: self.brokers[state.leader_broker as usize].id,
            entries: &state.entries,
        }
    }

    /// Whom an event is about, before it is handled.
    pub(crate) fn subject_of(&self, event: Event) -> Subject<'_> {
        match event {
            Event::RequestArises { producer } => {
                let state = &self.producers[producer as usize];
                Subject::Arrival(ArrivalView {
                    producer: producer as usize,
                    partition: state.partition_of_next() as usize,
                    records: state.next_records,
                    bytes: u64::from(state.next_records) * u64::from(state.record_bytes),
                })
            }
            Event::ProduceArrives { request }
            | Event::ProduceServed { request }
            | Event::ProduceAnswered { request } => Subject::Request(self.request_view(request)),
            Event::ProducerTimer { connection, .. } | Event::Link { connection, .. } => {
                let connection = &self.connections.get(connection).at_broker;
                let broker = self.brokers[connection.broker as usize].id;
                Subject::Connection { producer: connection.producer as usize, broker }
            }
            Event::FetcherStarts { fetcher, .. }
            | Event::FetchArrives { fetcher, .. }
            | Event::FetchServed { fetcher, .. }
            | Event::FetchExpires { fetcher, .. }
            | Event::FetchAnswered { fetcher, .. } => Subject::Fetch(self.fetch_view(fetcher)),
            Event::IsrCheck { broker } => Subject::Broker(self.brokers[broker as usize].id),
            Event::MirrorStep { mirror } => {
                let (step, partition) = self.lag.next_mirror_step(mirror);
                Subject::Mirror { mirror: mirror as usize, step, partition }
            }
            Event::ShareStep { group } => {
                let (step, partition) = self.lag.next_share_step(group);
                Subject::ShareGroup { group: group as usize, step, partition }
            }
            Event::FaultStarts { fault } | Event::FaultEnds { fault } => Subject::Fault(fault as usize),
            Event::FetcherDisconnected { .. }
            | Event::QuestionArrives { .. }
            | Event::QuestionAnswered { .. }
            | Event::ControllerReceives { .. }
            | Event::BrokerReceives { .. }
            | Event::ControllerTasks
            | Event::DisksFlushed { .. }
            | Event::Consumer { .. }
            | Event::BrokerTimer { .. } => unreachable!("observers are told what comes of these events"),
        }
    }

    /// Tells of each member of a partition's ISR what the check is about to find.
    pub(crate) fn tell_judgements(&self, index: usize, at: SimTime, observer: &mut dyn Observer) {
        if !observer.wants_happenings() {
            return;
        }
        let partition = self.leaders[index].partition as usize;
        let settings = self.settings_of(partition);
        let (leader, clock) = (&self.leaders[index].state, clock_ms(at));
        let out_of_sync = self.late_members(index, clock);
        let counts_messages = settings.rules.out_of_sync == OutOfSyncRule::StuckOrSlow;
        for slot in leader.follower_slots().filter(|&slot| leader.isr().contains(slot)) {
            let known = *leader.follower(slot);
            observer.happened(
                at,
                &Happening::Judged {
                    partition,
                    leader: self.replica(partition, leader.slot()).broker_id,
                    follower: self.replica(partition, slot).broker_id,
                    known,
                    lag_ms: since_caught_up(known.last_caught_up, clock),
                    limit_ms: settings.lag.time_max,
                    lag_messages: leader.log_end_offset() - known.log_end_offset,
                    limit_messages: counts_messages.then_some(settings.lag.messages_max),
                    out_of_sync: out_of_sync.contains(slot),
                },
            );
        }
    }

    /// Tells that a leader's high watermark moved, if it did, and lets consumers that wait for it read.
    #[inline(always)]
    pub(crate) fn tell_high_watermark(
        &mut self,
        index: usize,
        from: i64,
        at: SimTime,
        observer: &mut dyn Observer,
    ) {
        self.wake_consumers(index, at);
        let leader = &self.leaders[index];
        leader.emit_high_watermark(at, observer);
        let (partition, to) = (leader.partition as usize, leader.state.high_watermark());
        if observer.wants_happenings() && to != from {
            let broker = self.brokers[leader.broker as usize].id;
            observer.happened(at, &Happening::HighWatermark { partition, broker, leads: true, from, to });
        }
    }
}
