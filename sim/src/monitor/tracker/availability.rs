//! The status of each partition, and the obstacles to writes that the brokers' state shows.
//!
//! The *status* says whether a partition is offline, under-replicated and so on. An *obstacle* keeps it from
//! committing records: for example a paused leader, or an ISR member that cannot fetch.
//!
//! The history checker finds outages from the records. An obstacle labels an outage in reports, or shows
//! that the load missed one. It never makes a check pass or fail.
//!
//! # Life cycle of an obstacle
//!
//! Events only note which brokers and partitions have changed. [`Tracker::update_availability`] then finds the
//! obstacle of each partition. If that differs from the stored one, it reports the stored one and replaces it.
//! For example, a leader pauses at 10 s, which stores `LeaderPaused`. It resumes at 12 s, which reports 10 s to 12 s.

use super::{Notice, Tracker};
use crate::engine::SimTime;
use crate::event::{
    BrokerChange, BrokerChangeKind, Change, Evidence, PartitionStatus, Unavailability, Unavailable,
};
use crate::monitor::report::Reporter;
use crate::spec::Impairment;
use crate::view::View;
use isrlab_protocol::controller::{BrokerIndex, PartitionIndex};
use isrlab_protocol::node::{Host, ProduceBatch, Replica, clock_ms};
use isrlab_protocol::{ReplicaSlot, TimeMs};

/// [`time_until_false`] tries this many powers of two. The last one, 2²⁹ ms, is about six days.
const DOUBLINGS_MAX: i32 = 30;

/// A broker that needs longer than the outage threshold for a produce request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct SlowLeader {
    broker: BrokerIndex,
    /// When the request is done.
    until: SimTime,
}

/// A state that keeps a partition from committing records.
#[derive(Clone, Copy, Debug)]
pub(super) struct Obstacle {
    pub reason: Unavailability,
    /// The obstacle has been reported up to this time. `reason` applies from here on.
    since: SimTime,
    /// When it will end if nothing else happens, or [`UNTIL_FURTHER_NOTICE`].
    ends: SimTime,
}

/// The end of an obstacle that time alone does not remove.
const UNTIL_FURTHER_NOTICE: SimTime = SimTime::MAX;

/// Returns the time after which a condition that holds now becomes false; `None` if it holds for days.
fn time_until_false(holds_after: impl Fn(TimeMs) -> bool) -> Option<TimeMs> {
    // Double the time until the condition is false, and then bisect the last step.
    let mut late = (0..DOUBLINGS_MAX)
        .map(|bits| 1 << bits)
        .find(|&ms| !holds_after(TimeMs(ms)))?;
    let mut early = late / 2;
    while early + 1 < late {
        let middle = (early + late) / 2;
        if holds_after(TimeMs(middle)) {
            early = middle;
        } else {
            late = middle;
        }
    }
    Some(TimeMs(late))
}

/// Whether the follower in `slot` is paused, down, stalled or cut off from its leader.
pub(crate) fn is_unable_to_fetch(
    view: &View<'_>,
    partition: PartitionIndex,
    slot: ReplicaSlot,
    leader: Host,
) -> bool {
    let host = view.config.partitions[partition].hosts[slot];
    let replica = view.replica_on(host);
    // A restarted broker can fetch before it serves requests.
    let is_down = !view.brokers[host.broker.index()].is_serving() && !replica.is_following();

    view.machines[host.broker.index()].is_paused()
        || is_down
        || replica.is_stalled()
        || view.network.cannot_fetch(host.broker, leader.broker)
}

impl Tracker {
    /// Records that a broker's process changed state, so that `flush` rechecks its partitions.
    pub(crate) fn on_process(
        &mut self,
        broker: BrokerIndex,
        kind: BrokerChangeKind,
        out: &mut Reporter<'_>,
    ) {
        match kind {
            BrokerChangeKind::Fenced => self.is_fenced[broker] = true,
            BrokerChangeKind::Unfenced => self.is_fenced[broker] = false,
            _ => {}
        }

        let change = BrokerChange {
            broker: self.ids[broker],
            kind,
        };
        self.publish(Change::Broker(change), out);
        self.backlog_timer.expect_peak();

        if kind == BrokerChangeKind::Stopped {
            for record in &mut self.partitions {
                record.slow_leader.take_if(|slow| slow.broker == broker);
            }
        }
        if matches!(
            kind,
            BrokerChangeKind::Stopped | BrokerChangeKind::Paused | BrokerChangeKind::Resumed
        ) {
            self.changed_brokers.push(broker);
        }
    }

    /// A fault of the network begins or ends.
    pub(crate) fn on_network_fault(&mut self, how: Impairment) {
        if how.is_cut() {
            self.changed_partitions
                .extend((0..self.partitions.len() as u32).map(PartitionIndex));
        }
    }

    /// A connection of this broker works again after its packets were dropped.
    pub(crate) fn on_retransmitted(&mut self, broker: BrokerIndex) {
        self.changed_brokers.push(broker);
    }

    /// Marks the leader of these batches as slow if its request handler stays busy for more than
    /// the outage threshold. `until` is when the handler finishes; `None` if it has finished.
    pub(super) fn on_handled(
        &mut self,
        batches: &[ProduceBatch],
        broker: BrokerIndex,
        until: Option<SimTime>,
        now: SimTime,
    ) {
        let slow = until
            .filter(|&until| until - now > self.outage_threshold)
            .map(|until| SlowLeader { broker, until });

        for batch in batches {
            let slow_leader = &mut self.partitions[batch.partition].slow_leader;
            let ongoing = slow_leader.filter(|earlier| earlier.until > now);
            let latest = match (ongoing, slow) {
                (Some(earlier), Some(new)) if earlier.until > new.until => ongoing,
                _ => slow.or(ongoing),
            };
            if *slow_leader != latest {
                *slow_leader = latest;
                self.changed_partitions.push(batch.partition);
            }
        }
    }

    /// Whether a partition has producers, and `holds` is true for the index of each.
    fn all_producers(&self, partition: PartitionIndex, holds: impl Fn(usize) -> bool) -> bool {
        let producers = &self.writers[partition.index()];
        !producers.is_empty() && producers.iter().all(|&producer| holds(producer as usize))
    }

    /// The leader that clients can reach, or the reason why there is none.
    fn reachable_leader(
        &self,
        view: &View<'_>,
        partition: PartitionIndex,
    ) -> Result<Host, Unavailability> {
        let slot = self.partitions[partition]
            .leader
            .ok_or(Unavailability::NoLeader)?;
        let host = view.config.partitions[partition].hosts[slot];

        if view.machines[host.broker.index()].is_paused() {
            Err(Unavailability::LeaderPaused)
        } else if !view.brokers[host.broker.index()].is_serving() {
            Err(Unavailability::LeaderStopped)
        } else if self.all_producers(partition, |producer| {
            view.network.is_cut_off(host.broker, producer)
        }) {
            Err(Unavailability::LeaderCutOff)
        } else if !view.replica_on(host).state().is_leading() {
            Err(Unavailability::LeaderNotReady)
        } else {
            Ok(host)
        }
    }

    /// Returns why a partition is unavailable, and when that ends by itself.
    pub(super) fn find_obstacle(
        &self,
        view: &View<'_>,
        partition: PartitionIndex,
        now: SimTime,
    ) -> Option<(Unavailability, SimTime)> {
        let record = &self.partitions[partition];
        let is_under_min_isr = |leader: &Replica| {
            leader
                .state()
                .is_under_min_isr(&leader.settings(view.config))
        };
        let is_slow = |host: Host| {
            record
                .slow_leader
                .is_some_and(|slow| slow.broker == host.broker && now < slow.until)
        };

        let reason = match self.reachable_leader(view, partition) {
            Err(reason) => reason,
            Ok(host) if is_under_min_isr(view.replica_on(host)) => Unavailability::UnderMinIsr,
            Ok(host) if is_slow(host) => Unavailability::LeaderSlow,
            Ok(host) => {
                let retransmits = |producer| view.network.client_retransmits(host.broker, producer);
                if !self.all_producers(partition, retransmits) {
                    return self.awaited_follower(view, partition, host, now);
                }
                Unavailability::ProducersRetransmit
            }
        };
        Some((reason, UNTIL_FURTHER_NOTICE))
    }

    /// Returns the obstacle of the follower that holds back the high watermark for longest, and when it ends.
    /// Only followers that cannot fetch or keep up count.
    fn awaited_follower(
        &self,
        view: &View<'_>,
        partition: PartitionIndex,
        leader: Host,
        now: SimTime,
    ) -> Option<(Unavailability, SimTime)> {
        let config = &view.config.partitions[partition];
        let clock = clock_ms(now);
        let state = view.replica_on(leader).state();
        let lag_max = view.config.leader.lag.time_max;
        let settings = view.replica_on(leader).settings(view.config);
        let awaited_slots = state.awaited(&settings, clock);

        let awaited = state.follower_slots().filter_map(|slot| {
            let broker = config.hosts[slot].broker;
            let follower_state = view.follower(leader, slot);
            let cannot_fetch = is_unable_to_fetch(view, partition, slot, leader);
            // The leader also waits for a follower outside the ISR that was caught up recently.
            let is_copying = awaited_slots.without(state.isr()).contains(slot)
                && (0..state.high_watermark()).contains(&follower_state.log_end_offset);
            let retransmits = !cannot_fetch
                && view
                    .network
                    .fetcher_retransmits(broker, leader.broker, config.fetcher);

            // Any other follower is an obstacle only while its fetcher backs off.
            let resumes = if cannot_fetch || retransmits || is_copying {
                UNTIL_FURTHER_NOTICE
            } else {
                view.replica(partition, slot)
                    .backoff_until()
                    .filter(|&at| now < at)?
            };

            // The leader waits for an ISR member until it removes it, and for another follower only for a while.
            let after = |wait: TimeMs| SimTime::from_millis(now.as_millis()) + wait.to_duration();
            let awaited_until = if state.isr().contains(slot) {
                UNTIL_FURTHER_NOTICE
            } else if !awaited_slots.contains(slot) {
                return None;
            } else if settings.rules.custom.is_some() {
                time_until_false(|wait| state.awaited(&settings, clock + wait).contains(slot))
                    .map_or(UNTIL_FURTHER_NOTICE, after)
            } else {
                // The first millisecond in which the follower's age exceeds the lag time.
                after(lag_max - follower_state.caught_up_age(clock) + TimeMs(1))
            };

            let reason = if retransmits {
                Unavailability::FollowerRetransmits(self.ids[broker])
            } else {
                Unavailability::WaitsForFollower(self.ids[broker])
            };
            Some((reason, awaited_until.min(resumes)))
        });
        // The reason only breaks ties.
        awaited.max_by_key(|&(reason, ends)| (ends, reason))
    }

    /// Updates the obstacle and the status of each changed partition, and of each one on a changed broker.
    pub(super) fn update_availability(
        &mut self,
        view: &View<'_>,
        out: &mut Reporter<'_>,
        notify: &mut impl FnMut(Notice),
    ) {
        let now = out.now;
        let hosted = self
            .changed_brokers
            .drain(..)
            .flat_map(|broker| view.brokers[broker.index()].replicas());
        self.changed_partitions
            .extend(hosted.map(|replica| replica.partition()));

        for index in 0..self.changed_partitions.len() {
            let partition = self.changed_partitions[index];
            let current = self.find_obstacle(view, partition, now);
            let obstacle = self.partitions[partition].obstacle;
            if current != obstacle.map(|obstacle| (obstacle.reason, obstacle.ends)) {
                self.report_obstacle(partition, out);
                if let Some((Unavailability::WaitsForFollower(id), _)) = current {
                    let isr = self.ids_of(out.config, partition, self.partitions[partition].isr);
                    if !isr.contains(&id) {
                        notify(Notice::WaitsOutsideIsr);
                    }
                }
                self.partitions[partition].obstacle = current.map(|(reason, ends)| Obstacle {
                    reason,
                    since: now,
                    ends,
                });
            }

            self.emit_min_isr(view, partition, out);
            self.emit_status(view, partition, out, notify);
            self.emit_candidates(view, partition, out);
        }

        if self.interest.states {
            self.changed_states.extend(&self.changed_partitions);
            self.changed_states.dedup();
        }
        self.changed_partitions.clear();
    }

    /// Emits `StatusChanged` if the partition's status differs from the last one emitted.
    pub(super) fn emit_status(
        &mut self,
        view: &View<'_>,
        partition: PartitionIndex,
        out: &mut Reporter<'_>,
        notify: &mut impl FnMut(Notice),
    ) {
        let minimum = self.min_insync_replicas(out.config, partition);
        let record = &mut self.partitions[partition];
        let missing_replicas = record
            .replication_factor
            .saturating_sub(record.isr.len() as u32) as u8;
        let is_running =
            |slot: usize| view.serves_as_leader(view.config.partitions[partition].hosts[slot]);
        let adding = record.adding;
        let removing = record.removing;
        let is_reassigning = !adding.union(removing).is_empty();
        let profile = &out.config.profile;
        let outside_isr = record.replicas.without(record.isr);

        let status = PartitionStatus {
            reassignment_backlog: is_reassigning.then_some(outside_isr.len() as u8),
            replication_factor: record.replication_factor as u8,
            missing_replicas,
            lacks_added_replica: profile.counts_added_replicas
                && !outside_isr.is_empty()
                && !adding.is_empty(),
            is_under_min_isr: (record.isr.len() as u32) < minimum,
            is_at_min_isr: record.isr.len() as u32 == minimum,
            is_offline: record.leader.is_none(),
            is_leaderless: !record.leader.is_some_and(is_running),
        };

        let old = std::mem::replace(&mut record.status, status);
        let begins_reassignment = is_reassigning && old.reassignment_backlog.is_none();
        if begins_reassignment {
            self.backlog_timer.on_reassignment_started();
        }
        if old != status {
            if status.is_out_of_sync() {
                notify(Notice::OutOfSync(partition));
            }
            out.emit(Evidence::StatusChanged { partition, status });
        }
    }

    /// Reports the part of the current obstacle that has not been reported yet.
    pub(super) fn report_obstacle(&mut self, partition: PartitionIndex, out: &mut Reporter<'_>) {
        let Some(obstacle) = &mut self.partitions[partition].obstacle else {
            return;
        };
        let Obstacle {
            reason,
            since,
            ends,
        } = *obstacle;

        let until = out.now.min(ends);
        obstacle.since = until;
        if since < until {
            out.emit(Change::Unavailable(Unavailable {
                partition,
                from: since,
                until,
                reason,
            }));
        }
    }
}
