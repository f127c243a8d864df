//! What is true of a partition whoever leads it.

use super::leader::Leader;
use super::replica::{NO_FETCHER, Replica};
use crate::cluster::Cluster;
use crate::cluster::measure::Outage;
use crate::cluster::node::broker::clock_ms;
use crate::cluster::observe::observer::{
    BrokerChange, BrokerChangeKind, IsrAuthor, IsrCause, IsrChange, IsrChangeKind, IsrChangeReplica,
    Observer, ReplicaSample,
};
use crate::engine::SimTime;
use crate::history::Status;
use crate::protocol::{FollowerLog, LeaderSettings, Offset, ReplicaSet, ReplicaSlot, TimeMs};

/// A partition as the cluster's books have it.
#[derive(Clone, Debug)]
pub(crate) struct Partition {
    pub(crate) topic: u32,
    /// Its number within its topic.
    pub(crate) number: u32,
    /// Index of its leaders' settings.
    pub(crate) settings: u32,
    /// Brokers that have a replica at some time of the run.
    pub(crate) slot_count: u32,
    /// The replicas as the controller has them, and how many the partition should have.
    pub(crate) replicas: ReplicaSet,
    pub(crate) replication_factor: u32,
    /// The slot of the leader; none: it has none.
    pub(crate) leader: Option<ReplicaSlot>,
    pub(crate) isr: ReplicaSet,
    pub(crate) elr: ReplicaSet,
    /// It has had an unclean election, and no leader has changed its ISR since.
    pub(crate) is_recovering: bool,
    /// As the history checker last heard of it.
    pub(crate) status: Status,
    /// A broker that takes more than a second for a produce request, and when it is done.
    pub(crate) slow_leader: Option<(u32, SimTime)>,
    /// The begin and the end of the latest outage.
    pub(crate) last_outage: Option<(SimTime, SimTime)>,
    /// All records below were deleted.
    pub(crate) log_start_offset: Offset,
    /// By slot: records below are only in tiered storage. Empty without tiered storage.
    pub(crate) local_start_offsets: Vec<Offset>,
    /// Since when the ISR is as it is.
    pub(crate) isr_since: SimTime,
    /// A producer with acks=all writes to it.
    pub(crate) has_acks_all: bool,
    /// While it cannot be written.
    pub(crate) outage: Option<Outage>,
    /// Places of what brokers know of it as leaders, beside the latest leader's.
    pub(crate) other_leaders: Vec<u32>,
}

impl Cluster {
    #[inline]
    pub(crate) fn replica_index(&self, partition: usize, slot: ReplicaSlot) -> usize {
        partition * self.replicas_each + slot
    }

    #[inline]
    pub(crate) fn replica(&self, partition: usize, slot: ReplicaSlot) -> &Replica {
        &self.replicas[partition * self.replicas_each + slot]
    }

    #[inline]
    pub(crate) fn replica_mut(&mut self, partition: usize, slot: ReplicaSlot) -> &mut Replica {
        &mut self.replicas[partition * self.replicas_each + slot]
    }

    /// All replicas that a partition has at some time, by slot.
    pub(crate) fn replicas_of(&self, partition: usize) -> &[Replica] {
        let first = partition * self.replicas_each;
        &self.replicas[first..first + self.partitions[partition].slot_count as usize]
    }

    /// The slot of the replica on the broker with this index.
    pub(crate) fn slot_on(&self, partition: usize, broker: u32) -> Option<ReplicaSlot> {
        self.replicas_of(partition).iter().position(|replica| replica.broker == broker)
    }

    pub(crate) fn settings_of(&self, partition: usize) -> &LeaderSettings {
        &self.settings[self.partitions[partition].settings as usize]
    }

    /// Id of the leader's broker; −1: there is no leader.
    pub(crate) fn leader_id(&self, partition: usize) -> i32 {
        self.partitions[partition].leader.map_or(-1, |slot| self.replica(partition, slot).broker_id)
    }

    /// A leader that needs nobody's consent has changed its ISR.
    #[inline(never)]
    pub(crate) fn isr_changed_by_leader(&mut self, place: usize, now: SimTime, observer: &mut dyn Observer) {
        let Leader { partition, ref state, .. } = self.leaders[place];
        let (partition, isr) = (partition as usize, state.isr());
        self.note_isr_change(partition, isr, IsrAuthor::Leader, now, observer);
        self.note_availability(partition, now, observer);
    }

    pub(crate) fn tell_broker(
        &self,
        broker: u32,
        kind: BrokerChangeKind,
        at: SimTime,
        observer: &mut dyn Observer,
    ) {
        observer.broker_changed(&BrokerChange { at, broker: self.brokers[broker as usize].id, kind });
    }

    /// What a replica holds.
    pub(crate) fn log_of(&self, partition: usize, slot: ReplicaSlot) -> FollowerLog {
        let replica = self.replica(partition, slot);
        if replica.fetcher != NO_FETCHER {
            return replica.log;
        }
        match self.leader_on(partition, replica.broker) {
            Some(leader) if self.leaders[leader].state.is_leading() => self.leaders[leader].state.log(),
            _ => replica.log,
        }
    }

    /// Records an ISR change: counts it and reports it to the observer.
    pub(crate) fn note_isr_change(
        &mut self,
        partition: usize,
        new_isr: ReplicaSet,
        by: IsrAuthor,
        now: SimTime,
        observer: &mut dyn Observer,
    ) {
        self.end_idle_partition(partition);
        self.note_isr_time(partition, now);
        let old_isr = std::mem::replace(&mut self.partitions[partition].isr, new_isr);
        let removed = old_isr.without(new_isr);
        let (kind, who) = if removed.is_empty() {
            (IsrChangeKind::Expand, new_isr.without(old_isr))
        } else {
            (IsrChangeKind::Shrink, removed)
        };
        self.stats.isr_shrinks_by_leader +=
            u64::from(kind == IsrChangeKind::Shrink && by == IsrAuthor::Leader);
        let mut replicas = Vec::with_capacity(who.len());
        for slot in who.iter() {
            let replica = &mut self.replicas[partition * self.replicas_each + slot];
            match kind {
                IsrChangeKind::Shrink => {
                    self.stats.isr_shrinks += 1;
                    self.stats.first_shrink.get_or_insert(now);
                    replica.removed = true;
                }
                IsrChangeKind::Expand => {
                    self.stats.isr_expands += 1;
                    self.stats.flaps += u64::from(replica.removed);
                    replica.removed = false;
                }
            }
            replicas.push(self.describe_change(partition, slot, (kind, by), clock_ms(now)));
        }
        self.stats.last_isr_change = Some(now);
        let leader = &self.leaders[partition].state;
        observer.isr_changed(&IsrChange {
            at: now,
            partition,
            kind,
            replicas,
            old_isr,
            new_isr,
            leo: leader.log_end_offset(),
            high_watermark: leader.high_watermark(),
            by,
        });
    }

    fn describe_change(
        &self,
        partition: usize,
        slot: ReplicaSlot,
        (kind, by): (IsrChangeKind, IsrAuthor),
        clock: TimeMs,
    ) -> IsrChangeReplica {
        let known = self.leaders[partition].state.follower(slot);
        let since_caught_up_ms = since_caught_up(known.last_caught_up, clock);
        let late = since_caught_up_ms.is_none_or(|age| age > self.settings_of(partition).lag.time_max);
        let cause = match (by, kind, late) {
            (IsrAuthor::Controller(_), ..) => IsrCause::Controller,
            (_, IsrChangeKind::Expand, _) => IsrCause::Fetch,
            (_, IsrChangeKind::Shrink, true) => IsrCause::LagTime,
            (_, IsrChangeKind::Shrink, false) => IsrCause::LagMessages,
        };
        IsrChangeReplica {
            slot,
            broker: self.replica(partition, slot).broker_id,
            cause,
            known_leo: known.log_end_offset,
            since_caught_up_ms,
        }
    }

    /// From Kafka 3.7 on it is at most the number of replicas.
    pub(crate) fn min_insync_replicas(&self, partition: usize) -> u32 {
        let LeaderSettings { min_insync_replicas: min, min_isr_capped_by_replicas, .. } =
            *self.settings_of(partition);
        if min_isr_capped_by_replicas {
            min.min(self.partitions[partition].replicas.len() as u32)
        } else {
            min
        }
    }

    /// Adds the time that the ISR was as it is to what it was under.
    pub(crate) fn note_isr_time(&mut self, partition: usize, now: SimTime) {
        let min_insync_replicas = self.min_insync_replicas(partition);
        let state = &mut self.partitions[partition];
        let length = (now - state.isr_since).as_nanos();
        let size = state.isr.len() as u32;
        if size < state.replication_factor {
            self.stats.under_replicated_ns += length;
        }
        if size < min_insync_replicas {
            self.stats.under_min_isr_ns += length;
        }
        if size == min_insync_replicas {
            self.stats.at_min_isr_ns += length;
        }
        state.isr_since = now;
    }

    /// The run is over: closes what is still open.
    pub(crate) fn finish_partition(&mut self, partition: usize, now: SimTime, observer: &mut dyn Observer) {
        self.report_outage(partition, now, observer);
        for place in self.places_of_leaders(partition) {
            self.leaders[place].finish(now, &mut self.stats);
        }
        self.note_isr_time(partition, now);
        self.emit_final_logs(partition, now, observer);
    }

    fn places_of_leaders(&self, partition: usize) -> Vec<usize> {
        let others = self.partitions[partition].other_leaders.iter().map(|&place| place as usize);
        [partition].into_iter().chain(others).collect()
    }

    /// Each replica as a sample shows it.
    pub(crate) fn sample_replicas(&self, partition: usize, clock: TimeMs, into: &mut Vec<ReplicaSample>) {
        into.clear();
        let leader = &self.leaders[partition].state;
        let leo = leader.log_end_offset();
        let assigned = self.partitions[partition].replicas;
        for (slot, replica) in self.replicas_of(partition).iter().enumerate() {
            let is_assigned = assigned.contains(slot);
            let leads = slot == leader.slot();
            let log = self.log_of(partition, slot);
            let known = leader.follower(slot);
            into.push(ReplicaSample {
                broker: replica.broker_id,
                leo: log.log_end_offset,
                high_watermark: log.high_watermark,
                known_leo: if leads { leo } else { known.log_end_offset },
                lag_messages: if is_assigned && !leads { leo - log.log_end_offset } else { 0 },
                lag_ms: match leads {
                    true => Some(0),
                    false => since_caught_up(known.last_caught_up, clock).filter(|_| is_assigned),
                },
                in_isr: self.partitions[partition].isr.contains(slot),
                is_assigned,
            });
        }
    }

    /// The place of what a broker knows of a partition as its leader, if it ever led.
    #[inline(always)]
    pub(crate) fn leader_on(&self, partition: usize, broker: u32) -> Option<usize> {
        if self.leaders[partition].broker == broker {
            return Some(partition);
        }
        self.other_leader_on(partition, broker)
    }

    /// As [`Self::leader_on`], if it leads now.
    #[inline]
    pub(crate) fn active_leader_on(&self, partition: usize, broker: u32) -> Option<usize> {
        self.leader_on(partition, broker).filter(|&place| self.leaders[place].state.is_leading())
    }

    #[cold]
    #[inline(never)]
    fn other_leader_on(&self, partition: usize, broker: u32) -> Option<usize> {
        let mut others = self.partitions[partition].other_leaders.iter().map(|&place| place as usize);
        others.find(|&place| self.leaders[place].broker == broker)
    }

    /// As [`Self::leader_on`], but makes a place if the broker of `slot` never led.
    pub(crate) fn place_for_leader(&mut self, partition: usize, slot: ReplicaSlot) -> usize {
        let broker = self.replica(partition, slot).broker;
        self.leader_on(partition, broker).unwrap_or_else(|| {
            let facts = &self.partitions[partition];
            let leader = Leader::new(
                partition as u32,
                (broker, self.replica(partition, slot).broker_id),
                facts.settings,
                facts.slot_count as usize,
                slot,
            );
            self.partitions[partition].other_leaders.push(self.leaders.len() as u32);
            self.leaders.push(leader);
            self.leaders.len() - 1
        })
    }
}

/// Milliseconds since a caught-up time; none for 0 and −1, which mean never.
pub(crate) fn since_caught_up(last_caught_up: TimeMs, clock: TimeMs) -> Option<TimeMs> {
    (last_caught_up > 0).then(|| clock - last_caught_up)
}
