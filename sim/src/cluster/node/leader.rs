//! A broker that leads a partition: what it knows, who waits for it, and how leadership moves.

use super::sizes::BatchSize;
use crate::cluster::Cluster;
use crate::cluster::measure::summary::{HW_STALL_THRESHOLD_MS, RunSummary};
use crate::cluster::node::broker::clock_ms;
use crate::cluster::node::fetcher::FetchState;
use crate::cluster::node::replica::Replica;
use crate::cluster::observe::observer::{Observer, Step, StepKind};
use crate::cluster::spec::{EarlierTerms, PartitionStart, REPLICAS_MAX};
use crate::engine::SimTime;
use crate::history::{self, Batch, Cause, HistoryEvent, Span};
use crate::properties::{Property, StepMemory, check_step};
use crate::protocol::client::RequestQueue;
use crate::protocol::controller::kraft::BrokerEpoch;
use crate::protocol::profile::Defect;
use crate::protocol::{
    FetchEffect, FollowerLog, FollowerState, LeaderSettings, Offset, PartitionLeader, ReplicaSet,
    ReplicaSlot, TermId, TimeMs, UNKNOWN_OFFSET,
};

/// What a broker that leads or led a partition knows of it. The order of the fields is that of
/// their use: with thousands of partitions each cache line more is what an event costs.
#[derive(Clone, Debug)]
#[repr(C, align(64))]
pub(crate) struct Leader {
    /// Index of its broker.
    pub(crate) broker: u32,
    /// The same broker by its id.
    broker_id: i32,
    /// Index of its settings.
    pub(crate) settings: u32,
    /// Requests with acks=all that wait for the high watermark.
    pub(crate) waiters: RequestQueue,
    /// Since when the high watermark has stood still below the log end; `MAX`: it does not.
    behind_since: SimTime,
    pub(crate) memory: StepMemory,
    /// The size of all batches in its log, if they are equal.
    pub(crate) batches: BatchSize,
    pub(crate) partition: u32,
    /// The term that it writes in.
    pub(crate) term: TermId,
    /// The leader epoch of that term.
    pub(crate) epoch: i32,
    /// A fetcher or consumer may be skipping this partition: see [`super::idle`].
    pub(crate) has_idle_readers: bool,
    pub(crate) state: PartitionLeader<REPLICAS_MAX>,
    /// The high watermark at each follower's latest read (Kafka's last sent high watermark, which an
    /// answer after a wait does not move).
    pub(crate) read_high_watermarks: [Offset; REPLICAS_MAX],
    /// The registration under which each follower fetches in this term (KIP-903).
    pub(crate) registrations: Registrations,
    /// That of the follower that the leader has last proposed to add, when it did so.
    pub(crate) joining: Option<BrokerEpoch>,
    /// Followers whose proposal it has forgotten in this term.
    pub(crate) forgotten: ReplicaSet,
}

/// Broker epochs by slot; `None` if unknown.
pub(crate) type Registrations = [Option<BrokerEpoch>; REPLICAS_MAX];

impl Leader {
    pub(crate) fn new(
        partition: u32,
        (broker, broker_id): (u32, i32),
        settings: u32,
        replicas: usize,
        slot: ReplicaSlot,
    ) -> Self {
        Leader {
            broker,
            broker_id,
            settings,
            waiters: RequestQueue::EMPTY,
            behind_since: SimTime::MAX,
            memory: StepMemory::default(),
            batches: BatchSize::MIXED,
            partition,
            term: TermId::EMPTY,
            epoch: -1,
            has_idle_readers: false,
            state: PartitionLeader::new(replicas, slot, clock_ms(SimTime::ZERO)),
            read_high_watermarks: [0; REPLICAS_MAX],
            registrations: [None; REPLICAS_MAX],
            joining: None,
            forgotten: ReplicaSet::EMPTY,
        }
    }

    /// Records were appended. Call after the append.
    #[inline(always)]
    pub(crate) fn note_append(&mut self, high_watermark_rose: bool, now: SimTime, stats: &mut RunSummary) {
        if high_watermark_rose {
            self.note_high_watermark(now, stats);
        } else if self.behind_since == SimTime::MAX {
            self.behind_since = now;
        }
    }

    /// The high watermark rose: closes a stall, if it stood still for long enough.
    #[inline]
    pub(crate) fn note_high_watermark(&mut self, now: SimTime, stats: &mut RunSummary) {
        if self.behind_since != SimTime::MAX {
            self.close_stall(now, stats);
        }
        let caught_up = self.state.high_watermark() == self.state.log_end_offset();
        self.behind_since = if caught_up { SimTime::MAX } else { now };
    }

    #[inline]
    fn close_stall(&mut self, now: SimTime, stats: &mut RunSummary) {
        let length = (now - self.behind_since).as_nanos();
        if length > HW_STALL_THRESHOLD_MS * 1_000_000 {
            stats.hw_stalls += 1;
            stats.hw_stalled_ns += length;
            stats.hw_stall_max_ns = stats.hw_stall_max_ns.max(length);
        }
    }

    pub(crate) fn finish(&mut self, now: SimTime, stats: &mut RunSummary) {
        if self.behind_since != SimTime::MAX {
            self.close_stall(now, stats);
            self.behind_since = SimTime::MAX;
        }
    }

    #[inline(always)]
    pub(crate) fn replica(&self) -> history::Replica {
        history::Replica { partition: self.partition, broker: self.broker_id }
    }

    /// Emits the append of its last `records` records.
    #[inline(always)]
    pub(crate) fn emit_append(
        &self,
        records: Offset,
        batch: Option<Batch>,
        now: SimTime,
        observer: &mut dyn Observer,
    ) {
        let end = self.state.log_end_offset();
        let span = Span { term: self.term, start: end - records, end };
        observer.history(now, &HistoryEvent::Appended { replica: self.replica(), span, batch });
    }

    #[inline(always)]
    pub(crate) fn emit_high_watermark(&self, now: SimTime, observer: &mut dyn Observer) {
        let (replica, offset) = (self.replica(), self.state.high_watermark());
        observer.history(now, &HistoryEvent::HighWatermark { replica, offset });
    }

    /// Checks its properties after a step.
    #[inline(always)]
    pub(crate) fn check(&mut self, stats: &mut RunSummary, now: SimTime, observer: &mut dyn Observer) {
        stats.exercised.invariant_checks += 1;
        let members = self.memory.members;
        if let Err(property) = check_step(&self.state, &mut self.memory) {
            let joined = self.state.maximal_isr().without(members);
            let was_forgotten = !joined.intersection(self.forgotten).is_empty();
            let is_explained = was_forgotten && property == Property::HighWatermarkWithinIsr;
            let cause = if is_explained { Cause::ForgottenProposal } else { Cause::Unknown };
            observer.history(now, &HistoryEvent::Violated { partition: self.partition, property, cause });
        }
    }

    /// Records and counts a follower's fetch.
    #[inline(always)]
    pub(crate) fn take_fetch(
        &mut self,
        settings: &LeaderSettings,
        (slot, offset): (ReplicaSlot, Offset),
        now: SimTime,
        stats: &mut RunSummary,
    ) -> FetchEffect {
        let was_in_isr = self.state.isr().contains(slot);
        let lag = self.state.log_end_offset() - offset;
        let effect = self.state.fetch(settings, slot, offset, clock_ms(now));
        stats.max_lag_messages = stats.max_lag_messages.max(lag);
        match was_in_isr {
            true => stats.exercised.hw_within_isr_premise += u64::from(self.state.high_watermark() > 0),
            false => stats.exercised.join_attempts += 1,
        }
        effect
    }

    #[inline(always)]
    pub(crate) fn tell_step(&self, at: SimTime, kind: StepKind, observer: &mut dyn Observer) {
        let partition = self.partition as usize;
        observer.stepped(&Step { at, clock_ms: clock_ms(at), partition, kind, leader: &self.state });
    }
}

impl Cluster {
    /// Makes the first replica of a partition its leader, at the beginning of the run.
    pub(crate) fn start_partition(&mut self, partition: usize, start: &PartitionStart, clock: TimeMs) {
        let all = self.partitions[partition].replicas;
        let settings = *self.settings_of(partition);
        let leader = &mut self.leaders[partition].state;
        match start {
            PartitionStart::Established => {
                leader.become_leader(&settings, all, clock);
                let caught_up = FollowerState {
                    log_end_offset: 0,
                    last_caught_up: clock,
                    last_fetch_time: clock,
                    last_fetch_leader_leo: 0,
                };
                for slot in leader.follower_slots() {
                    leader.set_follower(slot, caught_up);
                }
            }
            PartitionStart::Elected => leader.become_leader(&settings, all, clock),
            PartitionStart::ElectedAfter(earlier) => {
                let EarlierTerms { isr, log_end_offset, high_watermark, followers } = **earlier;
                let written = self.records.begin(TermId::EMPTY, 0, -1);
                leader.set_log(FollowerLog { log_end_offset, high_watermark });
                for slot in leader.follower_slots() {
                    let follower = &followers[slot];
                    let mut known = *leader.follower(slot);
                    known.last_caught_up = clock - follower.caught_up_before.as_millis() as TimeMs;
                    known.last_fetch_leader_leo = follower.fetched_at_log_end.unwrap_or(UNKNOWN_OFFSET);
                    leader.set_follower(slot, known);
                    let log_end_offset = follower.log_end_offset;
                    let high_watermark = high_watermark.min(log_end_offset);
                    let replica = &mut self.replicas[partition * self.replicas_each + slot];
                    replica.log = FollowerLog { log_end_offset, high_watermark };
                    replica.term = self.records.history.at(written, log_end_offset);
                }
                leader.become_leader(&settings, isr, clock);
                self.leaders[partition].term = written;
            }
        }
        self.begin_term(partition, 0);
        self.partitions[partition].isr = self.leaders[partition].state.isr();
        if let PartitionStart::ElectedAfter(_) = start {
            self.leaders[partition].note_high_watermark(SimTime::ZERO, &mut self.stats);
        }
    }

    /// Members of the ISR that a check at `clock` finds out of sync. With KIP-501 a member stays
    /// while the broker is busy with a fetch that shows it to be caught up.
    pub(crate) fn late_members(&self, place: usize, clock: TimeMs) -> ReplicaSet {
        let Leader { partition, broker, ref state, .. } = self.leaders[place];
        let partition = partition as usize;
        let late = state.out_of_sync(self.settings_of(partition), clock);
        if late.is_empty() || self.spec.profile.defects.contains(Defect::Kafka8733) {
            return late;
        }
        let is_fetching = |&slot: &ReplicaSlot| {
            let Replica { fetcher, since_fetch, log, .. } = *self.replica(partition, slot);
            let leader_end = state.follower(slot).last_fetch_leader_leo;
            self.fetchers.get(fetcher as usize).is_some_and(|fetcher| {
                let is_here = matches!(fetcher.state, FetchState::Served | FetchState::Waiting);
                is_here && fetcher.leader_broker == broker && fetcher.fetch_number >= since_fetch
            }) && leader_end != UNKNOWN_OFFSET
                && log.log_end_offset >= leader_end
        };
        late.without(late.iter().filter(is_fetching).collect())
    }

    /// A leader that was just elected starts to write in an epoch of its own.
    pub(crate) fn begin_term(&mut self, leader: usize, epoch: i32) {
        let Leader { term, ref state, .. } = self.leaders[leader];
        let end = state.log_end_offset();
        let term = self.records.begin(term, end, epoch);
        self.leaders[leader].term = term;
        self.leaders[leader].epoch = epoch;
        self.leaders[leader].batches = self.records.uniform(term, end);
    }

    /// Cuts the log of a replica that follows, if it is longer.
    pub(crate) fn truncate_replica(&mut self, partition: usize, slot: ReplicaSlot, to: Offset) {
        let index = self.replica_index(partition, slot);
        let replica = &mut self.replicas[index];
        replica.log.truncate_to(to);
        replica.term = self.records.history.at(replica.term, replica.log.log_end_offset);
    }
}
