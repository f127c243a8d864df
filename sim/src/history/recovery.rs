//! Checks that the cluster recovers after the last fault.
//!
//! A partition is unhealthy if it is under-replicated or has no running leader. The quiet time is
//! the time without faults after which every partition must be healthy, and every reassignment complete.
//! A healthy partition must then commit the valid records of every producer.

use std::collections::BTreeSet;
use std::ops::Range;

use super::commits::Uncommitted;
use super::outage::{Outage, Timeline};
use crate::engine::{SimDuration, SimTime};
use crate::event::{Cause, Evaluation, PartitionIndex, Status};

/// A follower that has caught up counts as refused if it is outside the ISR this much later.
const JOIN_TIME: SimDuration = SimDuration::from_secs(1);

/// The result of the check that the cluster recovers after the last fault.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Recovery {
    /// Not tested: the run had no fault.
    #[default]
    NoFault,
    /// Not tested: a fault lasted, or a broker was down, when the run ended.
    FaultActive,
    /// Not tested: the run ended less than the quiet time after the last fault.
    TooShort,
    /// Not tested: a follower was fetching, but had not caught up with the load.
    CatchingUp,
    /// Not tested: a network card, disk, socket buffer or request handler was still the limit.
    AtCapacity,
    /// Not tested: the latest records got no commit, but no broker has stalled or refused them for the quiet time.
    AwaitingCommit,
    /// The partitions commit, but all writes of one producer fail. Its own settings can cause that.
    ProducerFailing,
    /// Every partition recovered.
    Held,
    /// A partition stayed unhealthy, in a reassignment or without commits, or refused a producer, for the whole
    /// quiet time after the last fault.
    Violated,
}

impl Recovery {
    /// Returns the result of `recovers`; `None` without a fault.
    pub(super) fn evaluation(self) -> Option<Evaluation> {
        use Evaluation::{Held, NotTested, Violated};
        Some(match self {
            Recovery::NoFault => return None,
            Recovery::FaultActive => NotTested("a fault lasts to the end, or a broker stays down"),
            Recovery::TooShort => {
                NotTested("the run ends less than twice the longest timeout after the last fault")
            }
            Recovery::CatchingUp => {
                NotTested("a follower still fetches too far behind to join the ISR")
            }
            Recovery::AtCapacity => NotTested(
                "a network card, disk, socket buffer or request handler is still the limit",
            ),
            Recovery::AwaitingCommit => NotTested("the latest records were not committed"),
            Recovery::ProducerFailing => NotTested("all writes of a producer still failed"),
            Recovery::Held => Held,
            Recovery::Violated => Violated(Cause::Unknown),
        })
    }
}

#[derive(Clone, Copy, Debug, Default)]
struct PartitionHealth {
    status: Status,
    changed_at: SimTime,
    /// When it last had too few members or no leader.
    writable_since: SimTime,
    /// Since when a failure has made it unhealthy. Kafka cannot recover from wrong settings.
    failing_since: Option<SimTime>,
    /// Since when the controller has seen it under-replicated or offline. A change of leader is neither.
    degraded_since: Option<SimTime>,
    reassigning_since: Option<SimTime>,
    /// The end of the latest status in which a reassignment had all its replicas in the ISR.
    no_backlog_until: Option<SimTime>,
    /// The latest fetch from outside the ISR that was too far behind to join.
    behind_at: Option<SimTime>,
    /// A recent fetch from outside the ISR that could have joined. Its proposal may be in flight.
    caught_up_at: Option<SimTime>,
    /// The first and the latest such fetch that did not join, since the status last changed.
    refused_at: Option<(SimTime, SimTime)>,
    /// The latest time at which a resource that its replicas need was full.
    at_capacity: Option<SimTime>,
}

fn can_commit(status: Status) -> bool {
    !(status.is_offline || status.is_leaderless || status.is_under_min_isr)
}

#[derive(Clone, Debug, Default)]
pub(super) struct RecoveryCheck {
    partitions: Vec<PartitionHealth>,
    /// The number of active faults.
    faults: u32,
    /// The `broker.id` of each broker that a fault stopped or that could not register, until it restarts.
    stopped: BTreeSet<i32>,
    last_fault_end: Option<SimTime>,
    /// The periods between two faults.
    between_faults: Vec<Range<SimTime>>,
    /// The periods that have ended in which a partition was under-replicated or offline.
    degraded: Timeline,
    /// The load has ended before the quiet time, because the cluster had recovered.
    pub is_recovered: bool,
    /// See [`super::Findings::reassignment_max`].
    pub reassignment_max: Option<SimDuration>,
}

impl RecoveryCheck {
    pub(crate) fn new(partitions: usize) -> Self {
        RecoveryCheck {
            partitions: vec![PartitionHealth::default(); partitions],
            ..RecoveryCheck::default()
        }
    }

    pub(crate) fn set_status(&mut self, at: SimTime, partition: PartitionIndex, status: Status) {
        let health = &mut self.partitions[partition];
        let old = std::mem::replace(&mut health.status, status);
        if !can_commit(old) {
            health.writable_since = at;
        }
        if status.only_crosses_min_isr(old) {
            return;
        }
        health.changed_at = at;
        if old.reassignment_backlog == Some(0) {
            health.no_backlog_until = Some(at);
        }
        health.failing_since = health
            .failing_since
            .or(Some(at))
            .filter(|_| status.is_failing());
        if status.missing_replicas > 0 || status.is_offline {
            health.degraded_since.get_or_insert(at);
        } else if let Some(from) = health.degraded_since.take() {
            self.degraded.add(Outage {
                from,
                until: at,
                ..Outage::default()
            });
        }
        if status.reassignment_backlog.is_some() {
            health.reassigning_since.get_or_insert(at);
        } else if let Some(since) = health.reassigning_since.take() {
            self.reassignment_max = self.reassignment_max.max(Some(at - since));
        }
        health.caught_up_at = None;
        health.refused_at = None;
    }

    pub(crate) fn fetched_outside_isr(
        &mut self,
        at: SimTime,
        partition: PartitionIndex,
        is_behind: bool,
    ) {
        let health = &mut self.partitions[partition];
        if let Some(at) = health.caught_up_at.take_if(|it| at - *it >= JOIN_TIME) {
            health.refused_at.get_or_insert((at, at)).1 = at;
        }
        if is_behind {
            health.behind_at = Some(at);
        } else {
            health.caught_up_at.get_or_insert(at);
        }
    }

    /// A throttle keeps a follower from fetching. That does not explain a missing leader.
    pub(crate) fn throttled(&mut self, at: SimTime, partition: PartitionIndex) {
        if !self.partitions[partition].status.is_offline {
            self.fetched_outside_isr(at, partition, true);
        }
    }

    pub(crate) fn set_at_capacity(&mut self, partition: PartitionIndex, at: Option<SimTime>) {
        self.partitions[partition].at_capacity = at;
    }

    pub(crate) fn status(&self, partition: PartitionIndex) -> Status {
        self.partitions[partition].status
    }

    /// Whether a reassignment had all its replicas in the ISR at any time after `since`.
    pub(super) fn could_complete(&self, partition: PartitionIndex, since: SimTime) -> bool {
        let health = &self.partitions[partition];
        health.status.reassignment_backlog == Some(0) || health.no_backlog_until > Some(since)
    }

    pub(crate) fn reassigning_since(&self) -> Option<SimTime> {
        self.partitions
            .iter()
            .filter_map(|it| it.reassigning_since)
            .min()
    }

    fn end_quiet_period(&mut self, at: SimTime) {
        self.between_faults
            .extend(self.quiet_since().map(|since| since..at));
    }

    pub(crate) fn fault_started(&mut self, at: SimTime) {
        self.end_quiet_period(at);
        self.faults += 1;
    }

    pub(crate) fn fault_ended(&mut self, at: SimTime) {
        self.faults -= 1;
        self.last_fault_end = Some(at);
    }

    pub(crate) fn broker_stopped(&mut self, at: SimTime, broker: i32) {
        self.end_quiet_period(at);
        self.stopped.insert(broker);
    }

    pub(crate) fn broker_restarted(&mut self, at: SimTime, broker: i32) {
        if self.stopped.remove(&broker) {
            self.last_fault_end = Some(at);
        }
    }

    pub(crate) fn is_fault_active(&self) -> bool {
        self.faults > 0 || !self.stopped.is_empty()
    }

    /// Returns when the last fault ended; `None` without a fault, or while one is active.
    pub(crate) fn quiet_since(&self) -> Option<SimTime> {
        self.last_fault_end.filter(|_| !self.is_fault_active())
    }

    /// Returns since when a partition has been under-replicated or offline; `None` if none is.
    pub(super) fn degraded_since(&self) -> Option<SimTime> {
        self.partitions
            .iter()
            .filter_map(|health| health.degraded_since)
            .min()
    }

    /// Returns [`super::Findings::recovery_time_min`] at `end`. `outages` are those of the whole cluster,
    /// and every record is late after `late_after`.
    pub(super) fn longest_recovery(
        &self,
        outages: &Timeline,
        late_after: SimDuration,
        end: SimTime,
    ) -> SimDuration {
        let last = self.quiet_since().map(|since| since..SimTime::MAX);
        let mut degraded = self.degraded.clone();
        if let Some(from) = self.degraded_since() {
            degraded.add(Outage {
                from,
                until: end,
                ..Outage::default()
            });
        }

        let mut trouble = degraded.clone();
        trouble.add_all(outages);
        let trouble = trouble.listed();
        let (mut longest, mut so_far) = (SimDuration::ZERO, SimDuration::ZERO);
        let mut healed_at = SimTime::ZERO;
        for quiet in self.between_faults.iter().chain(&last) {
            // A fault that interrupts a recovery pauses its clock, and does not restart it.
            if healed_at <= quiet.start {
                so_far = SimDuration::ZERO;
            }
            // The next fault's outage begins before that fault, with the records that are in flight.
            let latest = quiet.start.max(quiet.end - late_after);
            let degraded = degraded.listed();
            let earlier = &degraded[..degraded.partition_point(|it| it.from < quiet.end)];
            let latest = earlier.last().map_or(latest, |it| latest.max(it.from));
            let has_begun = |it: &Outage| it.from <= latest || it.until < quiet.end;
            let begun = &trouble[..trouble.partition_point(has_begun)];
            healed_at = begun.last().map_or(healed_at, |it| it.until);
            so_far += healed_at.clamp(quiet.start, quiet.end) - quiet.start;
            longest = longest.max(so_far);
        }
        longest
    }

    /// Returns since when a partition has had a running leader and enough members; `SimTime::MAX` if it lacks them.
    pub(crate) fn led_since(&self, partition: PartitionIndex) -> SimTime {
        let health = &self.partitions[partition];
        if can_commit(health.status) {
            health.writable_since
        } else {
            SimTime::MAX
        }
    }

    /// Returns since when nothing has kept a partition from committing records; `SimTime::MAX` if something does.
    pub(crate) fn ready_at(&self, partition: PartitionIndex) -> SimTime {
        if self.is_fault_active() {
            return SimTime::MAX;
        }
        let quiet_since = self.last_fault_end.unwrap_or(SimTime::ZERO);
        quiet_since.max(self.led_since(partition))
    }

    /// Returns the result, and the partitions that did not recover.
    ///
    /// A partition did not recover if it was unhealthy, or in a reassignment, for all of the last
    /// `quiet_time`, with no fault in that time. A full resource that its replicas need excuses a
    /// partition, unless it waits for something other than data: a leader, the admission of a follower
    /// that has caught up, or the end of a reassignment whose replicas are all in sync.
    ///
    /// `uncommitted` is indexed by partition. A stall of commits counts like being unhealthy.
    pub(crate) fn finish(
        &self,
        end: SimTime,
        quiet_time: SimDuration,
        uncommitted: &[Uncommitted],
    ) -> (Recovery, Vec<PartitionIndex>) {
        let quiet_since = self.quiet_since();
        let is_older = |at: Option<SimTime>, age| at.is_some_and(|at| end - at >= age);
        let is_recent = |at: Option<SimTime>| at.is_some() && !is_older(at, quiet_time);
        let (mut unrecovered, mut is_catching_up, mut is_at_capacity) = (Vec::new(), false, false);
        for (partition, health) in PartitionIndex::enumerate(&self.partitions) {
            let is_overdue = is_older(health.failing_since, quiet_time)
                || is_older(health.reassigning_since, quiet_time)
                || uncommitted[partition.index()].stall >= quiet_time;
            let is_excused = is_recent(health.at_capacity) && !health.status.is_offline;
            is_at_capacity |= is_excused
                && (is_overdue || health.failing_since.is_some() || health.status.is_out_of_sync());
            if is_older(quiet_since, quiet_time) && is_overdue {
                // A follower can be refused during a fault or while it is fenced, and then fall behind.
                let is_refused = health.refused_at.is_some_and(|(first, latest)| {
                    let since = quiet_since.map_or(first, |it| it.max(first));
                    latest >= since + quiet_time / 2 && is_recent(Some(latest))
                });
                let needs_no_data = is_older(Some(health.changed_at), quiet_time)
                    && (health.status.is_leaderless
                        || health.status.reassignment_backlog == Some(0));
                if is_recent(health.behind_at) && !is_refused {
                    is_catching_up = true;
                } else if !is_excused || is_refused || needs_no_data {
                    unrecovered.push(partition);
                }
            }
        }
        let recovery = match quiet_since {
            None if self.is_fault_active() => Recovery::FaultActive,
            None => Recovery::NoFault,
            Some(_) if self.is_recovered => Recovery::Held,
            Some(since) if end - since < quiet_time => Recovery::TooShort,
            Some(_) if !unrecovered.is_empty() => Recovery::Violated,
            Some(_) if is_at_capacity => Recovery::AtCapacity,
            Some(_) if is_catching_up => Recovery::CatchingUp,
            Some(_) if uncommitted.iter().any(|it| it.is_waiting) => Recovery::AwaitingCommit,
            Some(_)
                if uncommitted
                    .iter()
                    .any(|writes| writes.failing >= quiet_time) =>
            {
                Recovery::ProducerFailing
            }
            Some(_) => Recovery::Held,
        };
        (recovery, unrecovered)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the recovery time. Each period is a start and an end. All are in milliseconds.
    fn recovery_ms(faults: &[(u64, u64)], outages: &[(u64, u64)]) -> u64 {
        let (mut check, mut timeline) = (RecoveryCheck::new(1), Timeline::default());
        for &(from, until) in faults {
            check.fault_started(SimTime::from_millis(from));
            check.fault_ended(SimTime::from_millis(until));
        }
        for &(from, until) in outages {
            let [from, until] = [from, until].map(SimTime::from_millis);
            timeline.add(Outage {
                from,
                until,
                ..Outage::default()
            });
        }
        let longest = check.longest_recovery(&timeline, SimDuration::from_millis(5), SimTime::MAX);
        longest.as_nanos() / 1_000_000
    }

    #[test]
    fn a_later_fault_hides_no_recovery() {
        assert_eq!(recovery_ms(&[(10, 20), (45, 46)], &[(10, 50)]), 29);
        assert_eq!(recovery_ms(&[(10, 20), (80, 81)], &[(10, 50)]), 30);
        assert_eq!(recovery_ms(&[(10, 20), (30, 31)], &[(26, 29)]), 9);
    }

    #[test]
    fn a_later_change_of_leader_is_no_part_of_a_recovery() {
        let mut check = RecoveryCheck::new(1);
        check.fault_started(SimTime::from_secs(10));
        check.fault_ended(SimTime::from_secs(20));
        for (at_s, missing_replicas, is_leaderless) in [
            (15, 1, false),
            (22, 0, false),
            (90, 0, true),
            (91, 0, false),
        ] {
            let status = Status {
                missing_replicas,
                is_leaderless,
                ..Status::default()
            };
            check.set_status(SimTime::from_secs(at_s), PartitionIndex(0), status);
        }
        let longest = check.longest_recovery(&Timeline::default(), SimDuration::ZERO, SimTime::MAX);
        assert_eq!(longest, SimDuration::from_secs(2));
    }

    #[test]
    fn a_record_in_flight_at_the_next_fault_is_no_part_of_a_recovery() {
        assert_eq!(
            recovery_ms(&[(10, 20), (100, 110)], &[(9, 21), (99, 112)]),
            2
        );
    }
}
