//! When a partition cannot be written with acks=all, and why.

use crate::cluster::Cluster;
use crate::cluster::node::broker::clock_ms;
use crate::cluster::node::replica::{NO_FETCHER, Replica};
use crate::cluster::observe::observer::{Observer, Unavailability, Unavailable};
use crate::cluster::spec::{Node, REPLICAS_MAX};
use crate::engine::SimTime;
use crate::history::{HistoryEvent, Status};
use crate::protocol::PartitionLeader;

/// A time in which a partition cannot be written.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Outage {
    began: SimTime,
    reason: Unavailability,
    /// Since when this is the reason.
    since: SimTime,
    /// When it ends by itself.
    ends: SimTime,
}

impl Cluster {
    /// Place of the leader that clients can reach; if there is none, the reason.
    pub(crate) fn reachable_leader(&self, partition: usize) -> Result<usize, Unavailability> {
        let slot = self.partitions[partition].leader.ok_or(Unavailability::NoLeader)?;
        let broker = self.replica(partition, slot).broker;
        let state = &self.brokers[broker as usize];
        match self.active_leader_on(partition, broker) {
            _ if state.is_paused() => Err(Unavailability::LeaderPaused),
            _ if !state.serves => Err(Unavailability::LeaderStopped),
            _ if state.cut_off > 0 => Err(Unavailability::LeaderCutOff),
            None => Err(Unavailability::LeaderNotReady),
            Some(place) => Ok(place),
        }
    }

    /// The reason, and when it ends if nothing happens.
    fn why_unavailable(&self, partition: usize, now: SimTime) -> Option<(Unavailability, SimTime)> {
        let place = self.reachable_leader(partition);
        let slow = self.partitions[partition].slow_leader.filter(|&(_, until)| now < until);
        let is_slow =
            slow.zip(place.ok()).is_some_and(|((broker, _), place)| self.leaders[place].broker == broker);
        match place.map(|place| &self.leaders[place].state) {
            Err(reason) => Some((reason, SimTime::MAX)),
            Ok(leader) if leader.is_under_min_isr(self.settings_of(partition)) => {
                Some((Unavailability::UnderMinIsr, SimTime::MAX))
            }
            Ok(_) if is_slow => Some((Unavailability::LeaderSlow, SimTime::MAX)),
            Ok(leader) if self.partitions[partition].has_acks_all => {
                self.awaited_follower(partition, leader, now)
            }
            Ok(_) => None,
        }
    }

    /// The follower that cannot fetch and that holds back the high watermark for longest.
    fn awaited_follower(
        &self,
        partition: usize,
        leader: &PartitionLeader<REPLICAS_MAX>,
        now: SimTime,
    ) -> Option<(Unavailability, SimTime)> {
        let settings = self.settings_of(partition);
        let awaited = leader.follower_slots().filter_map(|slot| {
            let Replica { broker, broker_id, fetcher, .. } = *self.replica(partition, slot);
            let (state, follower) = (&self.brokers[broker as usize], leader.follower(slot));
            let (in_isr, lag_max) = (leader.isr().contains(slot), settings.lag.time_max);
            // KAFKA-15021: also for one that has left the ISR, until it no longer counts as caught up.
            let is_awaited = in_isr
                || settings.waits_for_ineligible
                    && settings.rules.high_watermark.waits_for(follower, false, clock_ms(now), lag_max);
            let ends = if in_isr {
                SimTime::MAX
            } else {
                let age = follower.caught_up_age(clock_ms(now));
                SimTime::from_millis(now.as_millis() + (lag_max - age + 1).max(0) as u64)
            };
            // One that has started may fetch before it serves.
            let is_gone = state.is_paused()
                || !state.serves && fetcher == NO_FETCHER
                || self.cannot_fetch(broker_id, self.leader_id(partition));
            (is_awaited && is_gone).then_some((Unavailability::WaitsForFollower(broker_id), ends))
        });
        awaited.max_by_key(|(reason, ends)| (*ends, *reason))
    }

    /// Something has changed on which a partition's availability depends.
    pub(crate) fn note_availability(&mut self, partition: usize, now: SimTime, observer: &mut dyn Observer) {
        let found = self.why_unavailable(partition, now);
        let outage = self.partitions[partition].outage;
        if found != outage.map(|outage| (outage.reason, outage.ends)) {
            self.report_outage(partition, now, observer);
            let state = &mut self.partitions[partition];
            // An outage goes on if the next one begins at the time at which it ends.
            let last = outage.map(|outage| (outage.began, outage.ends.min(now))).or(state.last_outage);
            let began = last.filter(|&(_, ended)| ended == now).map_or(now, |(began, _)| began);
            state.outage = found.map(|(reason, ends)| Outage { began, reason, since: now, ends });
            state.last_outage = last;
        }
        self.emit_status(partition, now, observer);
    }

    pub(crate) fn emit_status(&mut self, partition: usize, now: SimTime, observer: &mut dyn Observer) {
        let min_isr = self.min_insync_replicas(partition);
        let state = &mut self.partitions[partition];
        let is_under_min_isr = (state.isr.len() as u32) < min_isr;
        let missing_replicas = state.replication_factor.saturating_sub(state.isr.len() as u32) as u8;
        // A full ISR that is below `min.insync.replicas` is a mistake in the settings, not a failure.
        let is_failure = |outage: Outage| {
            outage.ends == SimTime::MAX
                && (outage.reason != Unavailability::UnderMinIsr || missing_replicas > 0)
        };
        let (is_offline, is_unavailable) = (state.leader.is_none(), state.outage.is_some_and(is_failure));
        let replication_factor = state.replication_factor as u8;
        let status =
            Status { replication_factor, missing_replicas, is_under_min_isr, is_offline, is_unavailable };
        if std::mem::replace(&mut state.status, status) != status {
            observer.history(now, &HistoryEvent::StatusChanged { partition: partition as u32, status });
        }
    }

    /// The same for all partitions with a replica on a broker.
    pub(crate) fn note_availability_of(&mut self, broker: u32, now: SimTime, observer: &mut dyn Observer) {
        for at in 0..self.brokers[broker as usize].replicas.len() {
            let partition = self.brokers[broker as usize].replicas[at] as usize / self.replicas_each;
            self.note_availability(partition, now, observer);
        }
    }

    pub(crate) fn note_availability_of_all(&mut self, now: SimTime, observer: &mut dyn Observer) {
        for partition in 0..self.partitions.len() {
            self.note_availability(partition, now, observer);
        }
    }

    /// Counts and reports the time for which a partition could not be written for its current reason.
    pub(crate) fn report_outage(&mut self, partition: usize, until: SimTime, observer: &mut dyn Observer) {
        let Some(outage) = &mut self.partitions[partition].outage else { return };
        let Outage { began, reason, since, ends } = *outage;
        let until = until.min(ends);
        outage.since = until;
        if since < until {
            self.stats.unavailable_ns += (until - since).as_nanos();
            self.stats.unavailable_max_ns = self.stats.unavailable_max_ns.max((until - began).as_nanos());
            observer.unavailable(&Unavailable { partition, from: since, until, reason });
        }
    }

    /// A network partition begins or ends: brokers that it separates from all producers cannot be written.
    pub(crate) fn cut_off_brokers(
        &mut self,
        (from, to): (&[Node], &[Node]),
        begins: bool,
        now: SimTime,
        observer: &mut dyn Observer,
    ) {
        let apart = |one: &Node, other: &Node| {
            from.contains(one) && to.contains(other) || from.contains(other) && to.contains(one)
        };
        let producers: Vec<Node> =
            self.producers.iter().map(|producer| Node::Client(producer.spec.name.clone())).collect();
        for broker in 0..self.brokers.len() {
            let node = Node::Broker(self.brokers[broker].id);
            if !producers.is_empty() && producers.iter().all(|producer| apart(producer, &node)) {
                let cut_off = &mut self.brokers[broker].cut_off;
                *cut_off = if begins { *cut_off + 1 } else { *cut_off - 1 };
            }
        }
        self.note_availability_of_all(now, observer);
    }
}
