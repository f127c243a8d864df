//! The property `leaves-in-time`: an ISR check removes each follower that has lacked a record for longer than
//! `replica.lag.time.max.ms` (KIP-16; the comment of `Partition.getOutOfSyncReplicas`).
//!
//! The checker uses only the times of appends and the offsets of fetches, not the leader's caught-up times.
//!
//! For example, the lag time is 10 s. A check notes that the log reached offset 20 at 19.5 s. At the first check
//! after 29.5 s, each ISR member whose fetch offset is still below 20 is *overdue*, and must be removed.

use crate::engine::SimTime;
use crate::event::Evaluations;
use crate::monitor::report::Reporter;
use isrlab_protocol::controller::PartitionIndex;
use isrlab_protocol::node::{Broker, Config, REPLICAS_MAX, Replica, clock_ms};
use isrlab_protocol::profile::Defect;
use isrlab_protocol::properties::{Property, Subject};
use isrlab_protocol::{Offset, PartitionLeader, ReplicaSet, ReplicaSlot, TimeMs};

type Leader = PartitionLeader<REPLICAS_MAX>;

/// The number of log ends that are kept. Three are enough for two checks per lag time. With more checks, a
/// violation is noticed later.
const LOG_ENDS_KEPT: usize = 3;

/// A log end offset, and when the log reached it on the leader's clock.
#[derive(Clone, Copy, Debug)]
struct LogEnd {
    offset: Offset,
    reached_at: TimeMs,
}

/// The progress of the followers of a partition's latest leader. Appends and fetches use the same cache line.
///
/// A former leader can still append and serve fetches. Those do not count.
#[derive(Clone, Debug, Default)]
#[repr(C, align(64))]
struct Progress {
    leader: ReplicaSlot,
    /// The time of the last append, or the start of the epoch if that is later.
    appended_at: SimTime,
    /// By slot: the highest fetch offset. A follower that loses records gets the usual time to fetch them again.
    fetched: [Offset; REPLICAS_MAX],
    /// The log ends at recent checks that are not older than the lag time yet.
    ends: [Option<LogEnd>; LOG_ENDS_KEPT],
    /// The records below this offset are older than the lag time.
    overdue_end: Offset,
    /// The followers that the current check must remove.
    due: ReplicaSet,
    /// Why the current check cannot remove them.
    excuse: Option<&'static str>,
}

impl Progress {
    /// Starts a leader epoch, in which every follower gets the full lag time.
    fn new(leader: &Replica, now: SimTime) -> Self {
        Progress {
            leader: leader.slot(),
            appended_at: now,
            fetched: leader.observed().map(|follower| follower.offset.max(0)),
            ..Progress::default()
        }
    }

    #[inline]
    fn on_append(&mut self, leader: ReplicaSlot, now: SimTime) {
        if leader == self.leader {
            self.appended_at = now;
        }
    }

    #[inline]
    fn on_fetch(&mut self, leader: ReplicaSlot, follower: ReplicaSlot, offset: Offset) {
        if leader == self.leader {
            self.fetched[follower] = self.fetched[follower].max(offset);
        }
    }

    /// Returns the ISR members that have lacked a record for more than `lag_max` ms. Call it at each check.
    fn overdue(&mut self, leader: &Leader, now: SimTime, lag_max: TimeMs) -> ReplicaSet {
        if let Some(free) = self.ends.iter_mut().find(|end| end.is_none()) {
            *free = Some(LogEnd {
                offset: leader.log_end_offset(),
                reached_at: clock_ms(self.appended_at),
            });
        }

        for end in &mut self.ends {
            if let Some(LogEnd { offset, reached_at }) = *end
                && clock_ms(now) - reached_at > lag_max
            {
                *end = None;
                self.overdue_end = self.overdue_end.max(offset);
            }
        }

        leader
            .isr_followers()
            .filter(|&slot| self.fetched[slot] < self.overdue_end)
            .collect()
    }
}

/// Checks `leaves-in-time`.
#[derive(Clone, Debug)]
pub(crate) struct RemovalChecker {
    partitions: Vec<Progress>,
    /// Whether the current check must remove a follower in any partition.
    is_any_due: bool,
}

impl RemovalChecker {
    /// `leaders` has the replica that leads each partition at time 0.
    pub(crate) fn new<'a>(leaders: impl Iterator<Item = &'a Replica>) -> Self {
        let partitions = leaders.map(|leader| Progress::new(leader, SimTime::ZERO));
        RemovalChecker {
            partitions: partitions.collect(),
            is_any_due: false,
        }
    }

    /// Handles a replica that has become the latest leader of its partition.
    pub(crate) fn on_elected(&mut self, replica: &Replica, now: SimTime) {
        self.partitions[replica.partition()] = Progress::new(replica, now);
    }

    #[inline(always)]
    pub(crate) fn on_append(&mut self, leader: &Replica, now: SimTime) {
        self.partitions[leader.partition()].on_append(leader.slot(), now);
    }

    #[inline(always)]
    pub(crate) fn on_fetch(
        &mut self,
        partition: PartitionIndex,
        leader: ReplicaSlot,
        follower: ReplicaSlot,
        offset: Offset,
    ) {
        self.partitions[partition].on_fetch(leader, follower, offset);
    }

    /// Excuses the current check, because ZooKeeper has refused its change.
    pub(crate) fn excuse_refused_removal(&mut self, partition: PartitionIndex) {
        self.partitions[partition].excuse = Some("not promised when ZooKeeper refuses the change");
    }

    /// Notes the followers that a broker's ISR check must remove.
    pub(crate) fn before_isr_check(&mut self, replicas: &[Replica], config: &Config, now: SimTime) {
        if !Property::LeavesInTime.applies(&Subject::of(&config.profile)) {
            return;
        }

        let is_removing = |replica: &Replica| {
            !replica
                .state()
                .isr()
                .is_subset_of(replica.state().replicas())
        };
        let may_fail =
            config.profile.defects.contains(Defect::Kafka9672) && replicas.iter().any(is_removing);

        for replica in replicas {
            let state = replica.state();
            let partition = replica.partition();
            let progress = &mut self.partitions[partition];
            if state.is_leading() && progress.leader == state.slot() {
                progress.due = progress.overdue(state, now, config.leader.lag.time_max);
                self.is_any_due |= !progress.due.is_empty();
                // A leader has only one proposal at a time.
                progress.excuse = if state.proposed_isr().is_some() {
                    Some("not promised while an ISR change is pending")
                } else {
                    may_fail.then_some("not promised during a reassignment with KAFKA-9672")
                };
            }
        }
    }

    /// Checks that the broker has removed the followers that [`Self::before_isr_check`] noted, or has asked the
    /// controller to.
    pub(crate) fn after_isr_check(
        &mut self,
        broker: &Broker,
        reported: &mut Evaluations,
        out: &mut Reporter<'_>,
    ) {
        if !std::mem::take(&mut self.is_any_due) {
            return;
        }

        let blocked = broker
            .waits_for_zookeeper()
            .then_some("not promised while ZooKeeper blocks the leader");
        for replica in broker.replicas() {
            let state = replica.state();
            let partition = replica.partition();
            let progress = &mut self.partitions[partition];
            let due = std::mem::take(&mut progress.due);
            if due.is_empty() {
                continue;
            }

            let kept = due.intersection(state.proposed_isr().unwrap_or(state.isr()));
            let is_refused =
                state.proposed_isr().is_none() && broker.has_unanswered_proposal(partition);
            let refused = is_refused.then_some("not promised while an ISR change is pending");
            let excuse = progress.excuse.or(blocked).or(refused);
            let mut judge = out.judge(reported, partition);
            judge.check(Property::LeavesInTime, kept.is_empty(), excuse);
        }
    }
}

#[cfg(test)]
mod tests;
