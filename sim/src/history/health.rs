//! The health of the cluster over time, and whether it recovers after the last fault.
//!
//! A partition is unhealthy if it is under-replicated, offline or not writable. The quiet time is
//! the time without faults after which every partition must be healthy, and every reassignment complete.

use std::collections::BTreeSet;

use super::{Cause, Status};
use crate::engine::{SimDuration, SimTime};
use crate::protocol::profile::Defect;

/// Outages shorter than this do not count for the recovery time, because every election causes one.
const OUTAGE_MIN: SimDuration = SimDuration::from_millis(100);

/// The result of the check that the cluster recovers after the last fault.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Recovery {
    /// Not tested: the run had no fault.
    #[default]
    NoFault,
    /// Not tested: a fault lasted, or a broker was down, when the run ended.
    FaultActive,
    /// Not tested: the run ended less than this long after the last fault.
    TooShort(SimDuration),
    /// Not tested: a follower was fetching, but had not caught up with the load.
    CatchingUp,
    /// Not tested: a network card, disk or socket buffer was still the limit.
    AtCapacity,
    /// Every partition recovered.
    Held,
    /// A partition stayed unhealthy, or in a reassignment, for the whole quiet time after the last fault.
    Violated,
}

/// Numbers of partitions at one time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PartitionCounts {
    /// `UnderReplicatedPartitions`, including those without a leader.
    pub under_replicated: u32,
    /// `UnderMinIsrPartitionCount`.
    pub under_min_isr: u32,
    /// `OfflinePartitionsCount`.
    pub offline: u32,
    /// They cannot commit records.
    pub unavailable: u32,
}

/// The health of the whole cluster. Durations are elapsed time, not sums over partitions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct HealthSummary {
    /// The time in which any partition was under-replicated.
    pub under_replicated: SimDuration,
    /// The time in which any partition was below `min.insync.replicas`.
    pub under_min_isr: SimDuration,
    /// Partitions that were under-replicated, offline or unavailable when the run ended.
    pub unhealthy_at_end: u32,
    pub counts_at_end: PartitionCounts,
    /// When the last fault ended. `None` without a fault, or while one is active.
    pub quiet_since: Option<SimTime>,
    /// The time from the end of the last fault until all partitions stayed healthy. `None` without
    /// a fault, while one is active, or if a partition was unhealthy at the end.
    pub recovery_time: Option<SimDuration>,
    /// When a replica was first missing from an ISR, or being added to one.
    pub first_out_of_sync: Option<SimTime>,
    /// The time from then until all replicas were in sync and stayed so. It is 0 if none was ever
    /// out of sync, and `None` if one still is at the end.
    pub time_to_sync: Option<SimDuration>,
    pub recovery: Recovery,
}

#[derive(Clone, Copy, Debug, Default)]
struct PartitionHealth {
    status: Status,
    /// Since when a failure has made it unhealthy. Kafka cannot recover from wrong settings.
    failing_since: Option<SimTime>,
    reassigning_since: Option<SimTime>,
    /// The latest fetch from outside the ISR that was too far behind to join.
    behind_at: Option<SimTime>,
    /// The first and the latest fetch from outside the ISR that could have joined, since the status
    /// last changed.
    caught_up_at: Option<(SimTime, SimTime)>,
    /// The latest time at which a resource that its replicas need was full.
    at_capacity: Option<SimTime>,
    /// The defect that keeps the partition from making progress, if one was reported.
    stalled_by: Option<Cause>,
}

impl Status {
    fn is_failing(self) -> bool {
        self.missing_replicas > 0 || self.is_offline || self.is_unavailable
    }

    /// Includes a full ISR that is smaller than `min.insync.replicas`.
    fn is_unwritable(self) -> bool {
        self.is_unavailable || self.is_under_min_isr && self.missing_replicas == 0
    }
}

impl PartitionHealth {
    /// Returns why the partition does not recover.
    fn cause(&self) -> Cause {
        if self.status.removes_added_replica && self.status.reassignment_backlog == Some(0) {
            Cause::Defect(Defect::StuckReassignment)
        } else {
            self.stalled_by.unwrap_or(Cause::Unknown)
        }
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct HealthTracker {
    partitions: Vec<PartitionHealth>,
    pub counts: PartitionCounts,
    /// When a status last changed. The two durations below are counted up to this time.
    changed_at: SimTime,
    /// The number of unhealthy partitions.
    unhealthy: u32,
    /// When `unhealthy` last rose from 0.
    unhealthy_since: SimTime,
    /// When all partitions last became healthy.
    healed_at: SimTime,
    /// The number of partitions with a replica that is out of sync.
    out_of_sync: u32,
    first_out_of_sync: Option<SimTime>,
    /// When `out_of_sync` last fell.
    synced_at: SimTime,
    under_replicated: SimDuration,
    under_min_isr: SimDuration,
    /// The number of active faults.
    faults: u32,
    /// The `broker.id` of each broker that a fault stopped and that has not restarted.
    stopped: BTreeSet<i32>,
    last_fault_end: Option<SimTime>,
}

impl HealthTracker {
    pub fn new(partitions: usize) -> Self {
        HealthTracker {
            partitions: vec![PartitionHealth::default(); partitions],
            ..HealthTracker::default()
        }
    }

    pub fn set_status(&mut self, at: SimTime, partition: usize, status: Status) {
        [self.under_replicated, self.under_min_isr] = self.durations_until(at);
        self.changed_at = at;
        let health = &mut self.partitions[partition];
        let old = std::mem::replace(&mut health.status, status);
        let update = |count: &mut u32, has: fn(Status) -> bool| {
            *count = *count + u32::from(has(status)) - u32::from(has(old));
        };
        update(&mut self.counts.under_replicated, |status| {
            status.missing_replicas > 0
        });
        update(&mut self.counts.under_min_isr, |status| {
            status.is_under_min_isr
        });
        update(&mut self.counts.offline, |status| status.is_offline);
        update(&mut self.counts.unavailable, Status::is_unwritable);
        update(&mut self.out_of_sync, Status::is_out_of_sync);
        if status.is_out_of_sync() {
            self.first_out_of_sync.get_or_insert(at);
        } else if old.is_out_of_sync() {
            self.synced_at = at;
        }
        let before = self.unhealthy;
        update(&mut self.unhealthy, |status| {
            status.is_failing() || status.is_unwritable()
        });
        match (before, self.unhealthy) {
            (0, 1..) => self.unhealthy_since = at,
            (1.., 0) if at - self.unhealthy_since >= OUTAGE_MIN => self.healed_at = at,
            _ => {}
        }
        health.failing_since = health
            .failing_since
            .or(Some(at))
            .filter(|_| status.is_failing());
        let is_reassigning = status.reassignment_backlog.is_some();
        health.reassigning_since = health
            .reassigning_since
            .or(Some(at))
            .filter(|_| is_reassigning);
        health.caught_up_at = None;
        // A halted broker stays down, although its partitions look healthy until its session ends.
        health.stalled_by = health.stalled_by.filter(|&cause| {
            status.is_failing() || is_reassigning || cause == Cause::Defect(Defect::Kafka3410)
        });
    }

    /// The times with any under-replicated partition, and with any below `min.insync.replicas`.
    fn durations_until(&self, at: SimTime) -> [SimDuration; 2] {
        [
            (self.under_replicated, self.counts.under_replicated),
            (self.under_min_isr, self.counts.under_min_isr),
        ]
        .map(|(time, count)| time + (at - self.changed_at) * u64::from(count > 0))
    }

    pub fn fetched_outside_isr(&mut self, at: SimTime, partition: usize, is_behind: bool) {
        let health = &mut self.partitions[partition];
        if is_behind {
            health.behind_at = Some(at);
        } else {
            health.caught_up_at.get_or_insert((at, at)).1 = at;
        }
    }

    /// A throttle keeps a follower from fetching. That does not explain a missing leader.
    pub fn throttled(&mut self, at: SimTime, partition: usize) {
        if !self.partitions[partition].status.is_offline {
            self.fetched_outside_isr(at, partition, true);
        }
    }

    pub fn set_at_capacity(&mut self, partition: usize, at: Option<SimTime>) {
        self.partitions[partition].at_capacity = at;
    }

    /// Sets the defect that explains why a partition does not recover.
    pub fn set_stalled(&mut self, partition: usize, cause: Cause) {
        self.partitions[partition].stalled_by = Some(cause);
    }

    pub fn is_unwritable(&self, partition: usize) -> bool {
        self.partitions[partition].status.is_unwritable()
    }

    pub fn fault_started(&mut self) {
        self.faults += 1;
    }

    pub fn fault_ended(&mut self, at: SimTime) {
        self.faults -= 1;
        self.last_fault_end = Some(at);
    }

    pub fn broker_stopped(&mut self, broker: i32) {
        self.stopped.insert(broker);
    }

    pub fn broker_restarted(&mut self, at: SimTime, broker: i32) {
        if self.stopped.remove(&broker) {
            self.last_fault_end = Some(at);
        }
    }

    /// Returns the summary, and the partitions that did not recover, each with the cause.
    ///
    /// A partition did not recover if it was unhealthy, or in a reassignment, for all of the last
    /// `quiet_time`, with no fault in that time. A full resource that its replicas need excuses a
    /// partition, unless it is offline or a known defect stalls it.
    pub fn finish(
        &self,
        end: SimTime,
        quiet_time: SimDuration,
    ) -> (HealthSummary, Vec<(usize, Cause)>) {
        let is_fault_active = self.faults > 0 || !self.stopped.is_empty();
        let quiet_since = self.last_fault_end.filter(|_| !is_fault_active);
        let is_older = |at: Option<SimTime>, age| at.is_some_and(|at| end - at >= age);
        let is_recent = |at: Option<SimTime>| at.is_some() && !is_older(at, quiet_time);
        let (mut unrecovered, mut is_catching_up, mut is_at_capacity) = (Vec::new(), false, false);
        for (partition, health) in self.partitions.iter().enumerate() {
            let is_overdue = is_older(health.failing_since, quiet_time)
                || is_older(health.reassigning_since, quiet_time);
            let is_excused = is_recent(health.at_capacity) && !health.status.is_offline;
            is_at_capacity |= is_excused
                && (is_overdue || health.failing_since.is_some() || health.status.is_out_of_sync());
            if is_older(quiet_since, quiet_time) && is_overdue {
                // A follower that could have joined only long ago has fallen behind again.
                let (first, latest) = health.caught_up_at.unzip();
                let is_refused = is_older(first, quiet_time / 2) && is_recent(latest);
                if is_recent(health.behind_at) && !is_refused {
                    is_catching_up = true;
                } else if !is_excused || health.cause() != Cause::Unknown {
                    unrecovered.push((partition, health.cause()));
                }
            }
        }
        let recovery = match quiet_since {
            None if is_fault_active => Recovery::FaultActive,
            None => Recovery::NoFault,
            Some(since) if end - since < quiet_time => Recovery::TooShort(quiet_time),
            Some(_) if !unrecovered.is_empty() => Recovery::Violated,
            Some(_) if is_at_capacity => Recovery::AtCapacity,
            Some(_) if is_catching_up => Recovery::CatchingUp,
            Some(_) => Recovery::Held,
        };
        let unhealthy_at_end = self.unhealthy;
        let recovered = quiet_since.filter(|_| unhealthy_at_end == 0);
        let [under_replicated, under_min_isr] = self.durations_until(end);
        let summary = HealthSummary {
            under_replicated,
            under_min_isr,
            unhealthy_at_end,
            counts_at_end: self.counts,
            quiet_since,
            recovery_time: recovered.map(|since| self.healed_at.max(since) - since),
            first_out_of_sync: self.first_out_of_sync,
            time_to_sync: (self.out_of_sync == 0)
                .then(|| self.synced_at - self.first_out_of_sync.unwrap_or(self.synced_at)),
            recovery,
        };
        (summary, unrecovered)
    }
}
