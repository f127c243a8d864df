//! The loop: one event after the other.

use super::event::Event;
use super::fault::Fault;
use super::measure::summary::{Exercised, RunSummary};
use super::node::broker::{Broker, clock_ms};
use super::node::connection::Connections;
use super::node::consumer::Consumers;
use super::node::controller::ControllerNode;
use super::node::fetcher::Fetcher;
use super::node::lag::LagActors;
use super::node::leader::Leader;
use super::node::partition::Partition;
use super::node::producer::Producer;
use super::node::replica::Replica;
use super::node::sizes::Records;
use super::node::timestamps::Timestamps;
use super::observe::observer::{Observer, ReplicaSample, Sample, StepKind};
use super::spec::{ClusterSpec, ReplicationSettings};
use crate::engine::{Scheduler, SimDuration, SimTime, Streams};
use crate::protocol::client::{Leaders, RequestTable};
use crate::protocol::profile::{Defect, FetchAnswer};
use crate::protocol::{FollowerTruncation, LeaderSettings, ReplicaSet};
use std::collections::BTreeMap;

/// A cluster under way: built from a specification and a seed, and run once. A clone goes on as the
/// original does.
#[derive(Clone)]
pub(crate) struct Cluster {
    pub(super) scheduler: Scheduler<Event>,
    pub(super) end: SimTime,
    pub(super) limits: ReplicationSettings,
    pub(super) answers_new_high_watermarks: bool,
    pub(super) truncation: FollowerTruncation,
    pub(super) fetch_answer: FetchAnswer,
    /// Leaders' settings; partitions with the same ones share them.
    pub(super) settings: Vec<LeaderSettings>,
    pub(super) topics: Vec<String>,
    pub(super) brokers: Vec<Broker>,
    /// Brokers that are in a pause.
    pub(super) paused_brokers: u32,
    pub(super) partitions: Vec<Partition>,
    /// What brokers know as leaders: the latest leader of each partition in the partition's own
    /// place, former ones behind.
    pub(super) leaders: Vec<Leader>,
    /// Each partition's replicas by slot: partition × `replicas_each` + slot.
    pub(super) replicas: Vec<Replica>,
    pub(super) replicas_each: usize,
    pub(super) records: Records,
    /// Who leads each partition, as brokers and clients learn it.
    pub(super) metadata: Leaders,
    pub(super) fetchers: Vec<Fetcher>,
    /// Fetches that wait at their leader for data.
    pub(super) waiting_fetches: u32,
    /// Idle fetchers. May include fetchers that are no longer idle.
    pub(super) idle_fetchers: Vec<u32>,
    /// Fetchers by follower's broker, leader's broker and number.
    pub(super) fetcher_index: BTreeMap<(u32, u32, u32), u32>,
    pub(super) producers: Vec<Producer>,
    pub(super) connections: Connections,
    pub(super) consumers: Consumers,
    pub(super) requests: RequestTable,
    /// Timestamps, if a topic has a policy for them.
    pub(super) timestamps: Option<Box<Timestamps>>,
    /// Connections whose broker has answered and may take the next request.
    pub(super) ready: Vec<u32>,
    pub(super) faults: Vec<Fault>,
    /// The controller; taken out while it acts.
    pub(super) controller: Option<Box<ControllerNode>>,
    /// Mirrors and share groups.
    pub(super) lag: LagActors,
    pub(super) stats: RunSummary,
    pub(super) event_counts: [u64; Event::KINDS.len()],
    pub(super) spec: ClusterSpec,
    pub(super) streams: Streams,
}

/// How a run is done.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct RunOptions {
    /// Time from one sample to the next, the first at 0; none: no samples.
    pub sample_every: Option<SimDuration>,
}

/// How a run ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RunEnd {
    /// It reached the end of its duration.
    Finished,
    /// It was told to stop before.
    Interrupted,
    /// More waits for brokers than fits into memory: when and where, and what would be accepted.
    Overloaded(String),
}

/// Events, or samples of a partition, between cancellation checks.
const EVENTS_PER_LOOK: u64 = 1 << 15;
/// Events between two counts of what waits.
const EVENTS_PER_COUNT: u64 = 16 * EVENTS_PER_LOOK;

impl Cluster {
    /// See [`crate::Simulation::run`].
    pub(crate) fn run(
        &mut self,
        options: &RunOptions,
        observer: &mut dyn Observer,
        keep_going: &mut dyn FnMut(SimTime) -> bool,
    ) -> (RunEnd, RunSummary) {
        let mut sampler = SampleClock::new(options.sample_every);
        self.stats.events = 0;
        let (end, now) = loop {
            // A sample comes before the events of its time.
            let limit = sampler.next.as_nanos().checked_sub(1).map(SimTime::from_nanos);
            let is_check_due = limit.is_some_and(|limit| self.handle_events(limit.min(self.end), observer));
            let now = self.scheduler.now();
            match is_check_due {
                true => {
                    if !keep_going(now) {
                        break (RunEnd::Interrupted, now);
                    }
                    if self.stats.events.is_multiple_of(EVENTS_PER_COUNT)
                        && let Some(overload) = self.overload(now)
                    {
                        break (RunEnd::Overloaded(overload), now);
                    }
                }
                false if sampler.next > self.end || sampler.next == SimTime::MAX => {
                    break (RunEnd::Finished, self.end);
                }
                false => {
                    if sampler.is_look_due(self.partitions.len()) && !keep_going(sampler.next) {
                        break (RunEnd::Interrupted, sampler.next.max(now));
                    }
                    self.take_sample(&mut sampler, observer);
                }
            }
        };
        (end, self.finish(now, observer))
    }

    /// Handles the events up to `limit`. Returns `true` if it stops early because a cancellation check is due.
    #[inline(never)]
    fn handle_events(&mut self, limit: SimTime, observer: &mut dyn Observer) -> bool {
        while let Some(&event) = self.scheduler.pop_before(limit) {
            let now = self.scheduler.now();
            self.stats.events += 1;
            observer.event(now, self.stats.events);
            self.dispatch(event, now, observer);
            if self.stats.events.is_multiple_of(EVENTS_PER_LOOK) {
                return true;
            }
        }
        false
    }

    /// Handles an event that was put aside in a pause.
    #[inline(never)]
    pub(crate) fn dispatch_deferred(&mut self, event: Event, now: SimTime, observer: &mut dyn Observer) {
        self.dispatch(event, now, observer);
    }

    /// Handles an event, or, while its broker is paused, puts it aside.
    // In the loop itself, which is the only busy caller.
    #[inline(always)]
    fn dispatch(&mut self, event: Event, now: SimTime, observer: &mut dyn Observer) {
        if self.paused_brokers > 0 && self.defer_if_paused(event, now, observer) {
            return;
        }
        self.tell_event(event, None, now, observer);
        self.event_counts[event.kind()] += 1;
        match event {
            Event::RequestArises { producer } => self.request_arises(producer, now, observer),
            Event::ProduceArrives { request } => self.produce_arrives(request, now, observer),
            Event::ProduceServed { request } => self.produce_served(request, now, observer),
            Event::ProduceAnswered { request } => self.produce_answered(request, now, observer),
            Event::ProducerTimer { connection, timer } => {
                self.producer_timer(connection, timer, now, observer);
            }
            Event::FetcherStarts { fetcher, life } => {
                if self.fetchers[fetcher as usize].life == life {
                    self.fetcher_starts(fetcher, now, observer);
                }
            }
            Event::FetchArrives { fetcher, life } => {
                if self.fetchers[fetcher as usize].life == life {
                    self.fetch_arrives(fetcher, now, observer);
                }
            }
            Event::FetchServed { fetcher, life } => {
                if self.fetchers[fetcher as usize].life == life {
                    self.fetch_served(fetcher, now, observer);
                }
            }
            Event::FetchExpires { fetcher, life } => {
                if self.fetchers[fetcher as usize].life == life {
                    self.fetch_expires(fetcher, now, observer);
                }
            }
            Event::FetchAnswered { fetcher, life } => {
                if self.fetchers[fetcher as usize].life == life {
                    self.fetch_answered(fetcher, now, observer);
                }
            }
            Event::IsrCheck { broker } => self.isr_check(broker, now, observer),
            Event::Consumer { session, life, step } => {
                self.consumer_step((session, life), step, now, observer)
            }
            _ => self.dispatch_rare(event, now, observer),
        }
        if !self.ready.is_empty() {
            std::hint::cold_path();
            self.serve_ready_connections(self.scheduler.now(), observer);
        }
    }

    #[cold]
    #[inline(never)]
    fn defer_if_paused(&mut self, event: Event, now: SimTime, observer: &mut dyn Observer) -> bool {
        let paused = self.broker_of(event).filter(|&broker| self.brokers[broker as usize].is_paused());
        let Some(broker) = paused else { return false };
        if let Event::IsrCheck { broker } = event {
            self.schedule_next_check(broker);
        }
        self.tell_event(event, paused, now, observer);
        self.brokers[broker as usize].defer(event);
        true
    }

    /// Handles an event that comes of a controller or a failure.
    #[inline(never)]
    fn dispatch_rare(&mut self, event: Event, now: SimTime, observer: &mut dyn Observer) {
        match event {
            Event::FetcherDisconnected { fetcher, life } => {
                if self.fetchers[fetcher as usize].life == life {
                    self.fetcher_disconnected(fetcher, now);
                }
            }
            Event::QuestionArrives { fetcher, life } => {
                if self.fetchers[fetcher as usize].life == life {
                    self.question_arrives(fetcher, now);
                }
            }
            Event::QuestionAnswered { fetcher, life } => {
                if self.fetchers[fetcher as usize].life == life {
                    self.question_answered(fetcher, now, observer);
                }
            }
            Event::FaultStarts { fault } => {
                self.end_idle();
                self.fault_starts(fault, now, observer);
            }
            Event::FaultEnds { fault } => {
                self.end_idle();
                self.fault_ends(fault, now, observer);
            }
            Event::ControllerReceives { letter } => self.controller_receives(letter, now, observer),
            Event::BrokerReceives { letter } => self.broker_receives(letter, now, observer),
            Event::MirrorStep { .. } | Event::ShareStep { .. } => self.lag_step(event, now, observer),
            Event::ControllerTasks => self.controller_tasks(now, observer),
            Event::DisksFlushed { fault } => self.note_flushed(fault),
            Event::Link { connection, life, step } => self.link_step((connection, life), step, now, observer),
            Event::BrokerTimer { broker, life, timer } => {
                self.broker_timer((broker, life), timer, now, observer);
            }
            _ => unreachable!("every other event is handled by its own function"),
        }
    }

    /// The broker that is to handle an event, if one is.
    #[inline(never)]
    fn broker_of(&self, event: Event) -> Option<u32> {
        match event {
            Event::FetchArrives { fetcher, .. }
            | Event::FetchServed { fetcher, .. }
            | Event::QuestionArrives { fetcher, .. }
            | Event::FetchExpires { fetcher, .. } => Some(self.fetchers[fetcher as usize].leader_broker),
            Event::FetchAnswered { fetcher, .. }
            | Event::FetcherStarts { fetcher, .. }
            | Event::QuestionAnswered { fetcher, .. }
            | Event::FetcherDisconnected { fetcher, .. } => {
                Some(self.fetchers[fetcher as usize].follower_broker)
            }
            Event::BrokerTimer { broker, .. } => Some(broker.into()),
            Event::BrokerReceives { letter } => self.controller.as_ref().map(|node| node.broker_of(letter)),
            Event::ProduceArrives { request } | Event::ProduceServed { request } => {
                let connection = self.requests.get(request).connection;
                Some(self.connections.get(connection).at_broker.broker)
            }
            Event::IsrCheck { broker } => Some(broker),
            Event::Consumer { session, step, .. } if step.is_at_broker() => {
                Some(self.consumers.ends(session).1)
            }
            _ => None,
        }
    }

    fn schedule_next_check(&mut self, broker: u32) {
        let state = &mut self.brokers[broker as usize];
        state.next_check += state.check_period;
        self.scheduler.schedule(state.next_check, Event::IsrCheck { broker });
    }

    /// The periodic check of all partitions that a broker leads.
    #[inline(never)]
    pub(crate) fn isr_check(&mut self, broker: u32, now: SimTime, observer: &mut dyn Observer) {
        if self.brokers[broker as usize].next_check <= now {
            self.schedule_next_check(broker);
        }
        for at in 0..self.brokers[broker as usize].replicas.len() {
            let partition = self.brokers[broker as usize].replicas[at] as usize / self.replicas_each;
            let Some(place) = self.active_leader_on(partition, broker) else { continue };
            let Leader { ref state, .. } = self.leaders[place];
            if !state.isr().is_subset_of(state.replicas())
                && self.spec.profile.defects.contains(Defect::Kafka9672)
            {
                return;
            }
            self.tell_judgements(place, now, observer);
            let mut late = self.late_members(place, clock_ms(now));
            if !late.is_empty() {
                // They may only seem late because their idle fetches are not recorded yet.
                self.end_idle_partition(partition);
                late = self.late_members(place, clock_ms(now));
            }
            let leader = &mut self.leaders[place];
            self.stats.exercised.isr_checks += u64::from(leader.state.isr().len() > 1);
            if !self.settings[leader.settings as usize].asks_controller {
                self.shrink_isr(place, late, now, observer);
            } else if leader.state.propose_shrink(late) {
                self.propose_isr(place, now);
                self.shrink_at_once(place, now, observer);
            }
            self.leaders[place].tell_step(now, StepKind::Checked, observer);
        }
    }

    /// A leader that needs nobody's consent removes members from its ISR.
    fn shrink_isr(&mut self, place: usize, late: ReplicaSet, now: SimTime, observer: &mut dyn Observer) {
        let isr = self.leaders[place].state.isr().without(late);
        if late.is_empty() || !self.write_isr(place, isr, now, observer) {
            return;
        }
        let leader = &mut self.leaders[place];
        let settings = &self.settings[leader.settings as usize];
        let high_watermark = leader.state.high_watermark();
        leader.state.remove_from_isr(settings, late, clock_ms(now));
        self.isr_changed_by_leader(place, now, observer);
        if self.leaders[place].state.high_watermark() > high_watermark {
            self.high_watermark_rose(place, high_watermark, now, observer);
        }
        self.leaders[place].check(&mut self.stats, now, observer);
    }

    #[inline(never)]
    fn take_sample(&mut self, sampler: &mut SampleClock, observer: &mut dyn Observer) {
        let at = sampler.next;
        self.record_idle_fetches();
        for partition in 0..self.partitions.len() {
            if self.limits.judges_claims {
                self.judge_claims(partition, at);
            }
            self.sample_replicas(partition, clock_ms(at), &mut sampler.replicas);
            let leader = &self.leaders[partition].state;
            observer.sampled(&Sample {
                at,
                partition,
                leader: self.leader_id(partition),
                leo: leader.log_end_offset(),
                high_watermark: leader.high_watermark(),
                isr_size: self.partitions[partition].isr.len(),
                replicas: &sampler.replicas,
            });
        }
        sampler.advance();
    }

    /// Closes what is still open, and gives the numbers of the run.
    fn finish(&mut self, now: SimTime, observer: &mut dyn Observer) -> RunSummary {
        self.end_idle();
        self.finish_consumers(now);
        for partition in 0..self.partitions.len() {
            self.finish_partition(partition, now, observer);
        }
        self.stats.duration_ns = (now - SimTime::ZERO).as_nanos();
        let Exercised { events, faults, .. } = &mut self.stats.exercised;
        let kinds = Event::KINDS.into_iter().zip(self.event_counts).enumerate();
        *events = kinds
            .filter(|(kind, (_, count))| *kind < Event::TOLD || *count > 0)
            .map(|(_, kind)| kind)
            .collect();
        *faults = self.faults.iter().map(|fault| (fault.spec.name.clone(), fault.applied)).collect();
        self.stats.clone()
    }
}

/// When the next sample is due.
struct SampleClock {
    next: SimTime,
    every: SimDuration,
    replicas: Vec<ReplicaSample>,
    /// Samples of a partition since the last cancellation check.
    since_look: u64,
}

impl SampleClock {
    fn new(every: Option<SimDuration>) -> Self {
        let next = if every.is_some() { SimTime::ZERO } else { SimTime::MAX };
        SampleClock { next, every: every.unwrap_or(SimDuration::MAX), replicas: Vec::new(), since_look: 0 }
    }

    fn is_look_due(&mut self, samples: usize) -> bool {
        self.since_look += samples as u64;
        let due = self.since_look >= EVENTS_PER_LOOK;
        if due {
            self.since_look = 0;
        }
        due
    }

    fn advance(&mut self) {
        self.next += self.every.max(SimDuration::from_nanos(1));
    }
}
