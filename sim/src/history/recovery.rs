//! Checks that the cluster recovers after the last fault.
//!
//! A partition is unhealthy if it is under-replicated or has no running leader. The quiet time is
//! the time without faults after which every partition must be healthy, and every reassignment complete.
//! A healthy partition must then commit the valid records of every producer.
//!
//! A slow recovery is not always a violation. If a follower is still catching up, or a resource such as a disk is
//! saturated, the result is "not tested". [`Recovery`] lists all results.

use std::collections::BTreeSet;
use std::ops::Range;

use super::commits::Uncommitted;
use super::outage::{Outage, Timeline};
use crate::engine::{SimDuration, SimTime};
use crate::event::{Cause, Evaluation, PartitionIndex, PartitionStatus};

/// A follower that has caught up counts as refused if it is outside the ISR this much later.
/// The delay leaves time for the leader's proposal to reach the controller.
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
    /// Whether the quiet time has passed, so that each partition has a verdict.
    ///
    /// `recovers` can still be untested, because it also needs commits. For example, a reassignment can leave a healthy
    /// partition with fewer replicas than `min.insync.replicas`.
    pub(crate) fn has_verdicts(self) -> bool {
        use Recovery::*;
        match self {
            NoFault | FaultActive | TooShort => false,
            CatchingUp | AtCapacity | AwaitingCommit | ProducerFailing | Held | Violated => true,
        }
    }

    /// Returns the result of `recovers`; `None` without a fault.
    pub(super) fn evaluation(self) -> Option<Evaluation> {
        use Evaluation::{Held, NotTested, Violated};
        Some(match self {
            Recovery::NoFault => return None,
            Recovery::FaultActive => NotTested("the effect of a fault lasts to the end"),
            Recovery::TooShort => {
                NotTested("the run ends less than twice the longest timeout after the last fault")
            }
            Recovery::CatchingUp => {
                NotTested("a follower still fetches too far behind to join the ISR")
            }
            Recovery::AtCapacity => NotTested("a bottleneck is still the limit"),
            Recovery::AwaitingCommit => NotTested("the latest records were not committed"),
            Recovery::ProducerFailing => NotTested("all writes of a producer still failed"),
            Recovery::Held => Held,
            Recovery::Violated => Violated(Cause::Unknown),
        })
    }
}

/// What the quiet time has shown about one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    /// The partition was healthy, without a reassignment or a stall of commits, at some point of the quiet time.
    NotStalled,
    /// Excused: a follower is still copying records.
    CatchingUp,
    /// Excused: a resource that its replicas need is full.
    AtCapacity,
    /// The partition violates `recovers`.
    Stalled,
}

/// The times of the first and the latest fetch with which a follower could have joined the ISR, but did not.
#[derive(Clone, Copy, Debug)]
struct Refusals {
    first: SimTime,
    latest: SimTime,
}

/// The last `quiet_time` of a run, in which recovery is judged.
#[derive(Clone, Copy, Debug)]
struct Window {
    end: SimTime,
    quiet_time: SimDuration,
}

impl Window {
    /// Whether a state that began at `since` has lasted for the whole window.
    fn is_covered_since(self, since: Option<SimTime>) -> bool {
        since.is_some_and(|since| self.end - since >= self.quiet_time)
    }

    /// Whether something happened, and did so after the start of the window.
    fn contains(self, at: Option<SimTime>) -> bool {
        at.is_some_and(|at| self.end - at < self.quiet_time)
    }
}

/// The status of one partition, and the times that show whether it makes progress.
#[derive(Clone, Copy, Debug, Default)]
struct PartitionHealth {
    status: PartitionStatus,
    changed_at: SimTime,
    /// When the partition last had too few members or no leader.
    writable_since: SimTime,
    /// Since when a failure has made the partition unhealthy. Kafka cannot recover from wrong settings.
    failing_since: Option<SimTime>,
    /// Since when the controller has seen it under-replicated or offline. A change of leader is neither.
    degraded_since: Option<SimTime>,
    reassigning_since: Option<SimTime>,
    /// The latest fetch from outside the ISR that was too far behind to join.
    behind_at: Option<SimTime>,
    /// A recent fetch from outside the ISR that could have joined. Its proposal may be in flight.
    caught_up_at: Option<SimTime>,
    /// The fetches that could have joined and did not, since the status last changed.
    refusals: Option<Refusals>,
    /// The latest time at which a resource that its replicas need was full.
    at_capacity: Option<SimTime>,
}

impl PartitionHealth {
    /// Judges the partition. The last fault ended at `quiet_since`, before the window.
    /// `stall` is [`Uncommitted::stall`].
    fn verdict(&self, quiet_since: SimTime, window: Window, stall: SimDuration) -> Verdict {
        let is_overdue = window.is_covered_since(self.failing_since)
            || window.is_covered_since(self.reassigning_since)
            || stall >= window.quiet_time;
        // A full resource slows copying down, but an offline partition copies nothing.
        let is_at_capacity = window.contains(self.at_capacity) && !self.status.is_offline;

        if !is_overdue {
            // Under overload, followers leave and rejoin the ISR. A healthy moment is then no recovery.
            let is_unhealthy = self.failing_since.is_some() || self.status.is_out_of_sync();
            return if is_at_capacity && is_unhealthy {
                Verdict::AtCapacity
            } else {
                Verdict::NotStalled
            };
        }

        // A follower that had caught up needed no more data, so slow copying does not explain its absence.
        if self.refuses_follower(quiet_since, window) {
            return Verdict::Stalled;
        }

        // Kafka promises no time for copying records. If a full resource is the reason, the result names it.
        let is_copying = window.contains(self.behind_at);
        if is_copying && is_at_capacity {
            return Verdict::AtCapacity;
        }
        if is_copying {
            return Verdict::CatchingUp;
        }

        // A full resource can hold back even the fetches. But an election or the end of a reassignment needs none.
        if is_at_capacity && !self.needs_no_data(window) {
            return Verdict::AtCapacity;
        }
        Verdict::Stalled
    }

    /// Whether the ISR keeps refusing a follower that has caught up. The last fault ended at `quiet_since`.
    ///
    /// A follower can be refused during a fault or while it is fenced, and then fall behind. So the refusals must be
    /// recent, and must have gone on for half the quiet time after the last fault.
    fn refuses_follower(&self, quiet_since: SimTime, window: Window) -> bool {
        let Some(Refusals { first, latest }) = self.refusals else {
            return false;
        };
        let since = quiet_since.max(first);
        latest >= since + window.quiet_time / 2 && window.contains(Some(latest))
    }

    /// Whether the partition has waited for the whole window for a leader, or to end a reassignment that is in sync.
    fn needs_no_data(&self, window: Window) -> bool {
        let is_reassignment_in_sync = self.status.reassignment_backlog == Some(0);
        window.is_covered_since(Some(self.changed_at))
            && (self.status.is_leaderless || is_reassignment_in_sync)
    }
}

fn can_commit(status: PartitionStatus) -> bool {
    !(status.is_offline || status.is_leaderless || status.is_under_min_isr)
}

/// Returns the last period of `trouble` that the faults before the `quiet` period account for.
///
/// The next fault's outage begins up to `late_after` before that fault, with the records that are in flight.
/// So an outage that begins that late and reaches the next fault counts only if a partition was `degraded`.
fn last_trouble(
    quiet: &Range<SimTime>,
    trouble: &[Outage],
    degraded: &[Outage],
    late_after: SimDuration,
) -> Option<Outage> {
    let mut latest_start = quiet.start.max(quiet.end - late_after);
    let degraded_earlier = &degraded[..degraded.partition_point(|period| period.from < quiet.end)];
    if let Some(period) = degraded_earlier.last() {
        latest_start = latest_start.max(period.from);
    }

    let counts = |period: &Outage| period.from <= latest_start || period.until < quiet.end;
    trouble[..trouble.partition_point(counts)].last().copied()
}

/// Follows the faults of a run and the health of its partitions.
#[derive(Clone, Debug, Default)]
pub(super) struct RecoveryCheck {
    partitions: Vec<PartitionHealth>,
    /// The number of active faults.
    active_faults: u32,
    /// The `broker.id` of each broker that a fault stopped or that could not register, until it restarts.
    stopped_brokers: BTreeSet<i32>,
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

    /// Stores a partition's new status, and begins or ends its periods of trouble.
    pub(crate) fn set_status(
        &mut self,
        at: SimTime,
        partition: PartitionIndex,
        status: PartitionStatus,
    ) {
        let health = &mut self.partitions[partition];
        let old = std::mem::replace(&mut health.status, status);
        if !can_commit(old) {
            health.writable_since = at;
        }
        // A change of `is_at_min_isr` alone is no progress, so the times below keep running.
        if status.only_crosses_min_isr(old) {
            return;
        }

        health.changed_at = at;
        if status.is_failing() {
            health.failing_since.get_or_insert(at);
        } else {
            health.failing_since = None;
        }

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
        health.refusals = None;
    }

    /// Handles a fetch by a replica outside the ISR. If it `is_behind`, its offset is too low to join.
    pub(crate) fn fetched_outside_isr(
        &mut self,
        at: SimTime,
        partition: PartitionIndex,
        is_behind: bool,
    ) {
        let health = &mut self.partitions[partition];
        if let Some(caught_up_at) = health.caught_up_at
            && at - caught_up_at >= JOIN_TIME
        {
            let first = health
                .refusals
                .map_or(caught_up_at, |earlier| earlier.first);
            health.refusals = Some(Refusals {
                first,
                latest: caught_up_at,
            });
            health.caught_up_at = None;
        }

        if is_behind {
            health.behind_at = Some(at);
        } else {
            health.caught_up_at.get_or_insert(at);
        }
    }

    /// Counts a follower that a throttle keeps from fetching as behind. That does not explain a missing leader.
    pub(crate) fn throttled(&mut self, at: SimTime, partition: PartitionIndex) {
        if !self.partitions[partition].status.is_offline {
            let is_behind = true;
            self.fetched_outside_isr(at, partition, is_behind);
        }
    }

    pub(crate) fn set_at_capacity(&mut self, partition: PartitionIndex, at: Option<SimTime>) {
        self.partitions[partition].at_capacity = at;
    }

    pub(crate) fn status(&self, partition: PartitionIndex) -> PartitionStatus {
        self.partitions[partition].status
    }

    /// Returns when the oldest unfinished reassignment began.
    pub(crate) fn reassigning_since(&self) -> Option<SimTime> {
        self.partitions
            .iter()
            .filter_map(|health| health.reassigning_since)
            .min()
    }

    fn end_quiet_period(&mut self, at: SimTime) {
        if let Some(since) = self.quiet_since() {
            self.between_faults.push(since..at);
        }
    }

    pub(crate) fn fault_started(&mut self, at: SimTime) {
        self.end_quiet_period(at);
        self.active_faults += 1;
    }

    pub(crate) fn fault_ended(&mut self, at: SimTime) {
        self.active_faults -= 1;
        self.last_fault_end = Some(at);
    }

    pub(crate) fn broker_stopped(&mut self, at: SimTime, broker: i32) {
        self.end_quiet_period(at);
        self.stopped_brokers.insert(broker);
    }

    pub(crate) fn broker_restarted(&mut self, at: SimTime, broker: i32) {
        if self.stopped_brokers.remove(&broker) {
            self.last_fault_end = Some(at);
        }
    }

    pub(crate) fn is_fault_active(&self) -> bool {
        self.active_faults > 0 || !self.stopped_brokers.is_empty()
    }

    /// Returns when the last fault ended; `None` without a fault, or while one is active.
    pub(crate) fn quiet_since(&self) -> Option<SimTime> {
        if self.is_fault_active() {
            None
        } else {
            self.last_fault_end
        }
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
    ///
    /// For example, faults last from 10 s to 20 s and from 45 s to 46 s, and an outage from 10 s to 50 s.
    /// The recovery takes 25 s before the second fault and 4 s after it, so the result is 29 s.
    /// The second value is when the trouble of that recovery ended.
    pub(super) fn longest_recovery(
        &self,
        outages: &Timeline,
        late_after: SimDuration,
        end: SimTime,
    ) -> (SimDuration, SimTime) {
        let after_last_fault = self.quiet_since().map(|since| since..SimTime::MAX);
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

        let mut longest = (SimDuration::ZERO, SimTime::ZERO);
        let mut so_far = SimDuration::ZERO;
        let mut healed_at = SimTime::ZERO;
        for quiet in self.between_faults.iter().chain(&after_last_fault) {
            // A fault that interrupts a recovery pauses its clock, and does not restart it.
            if healed_at <= quiet.start {
                so_far = SimDuration::ZERO;
            }

            let last = last_trouble(quiet, trouble.listed(), degraded.listed(), late_after);
            healed_at = last.map_or(healed_at, |period| period.until);
            so_far += healed_at.clamp(quiet.start, quiet.end) - quiet.start;
            longest = longest.max((so_far, healed_at));
        }
        longest
    }

    /// Returns since when a partition has had a running leader and enough members; `None` if it lacks them.
    pub(crate) fn writable_since(&self, partition: PartitionIndex) -> Option<SimTime> {
        let health = &self.partitions[partition];
        can_commit(health.status).then_some(health.writable_since)
    }

    /// Returns since when nothing has kept a partition from committing records; `SimTime::MAX` if something does.
    pub(crate) fn ready_at(&self, partition: PartitionIndex) -> SimTime {
        if self.is_fault_active() {
            return SimTime::MAX;
        }
        let quiet_since = self.last_fault_end.unwrap_or(SimTime::ZERO);
        self.writable_since(partition)
            .map_or(SimTime::MAX, |since| since.max(quiet_since))
    }

    /// Returns the result, and the verdict of each partition. There are no verdicts until `quiet_time` has passed
    /// without a fault. The verdicts and `uncommitted` are indexed by partition.
    pub(super) fn finish(
        &self,
        end: SimTime,
        quiet_time: SimDuration,
        uncommitted: &[Uncommitted],
    ) -> (Recovery, Vec<Verdict>) {
        let quiet_since = match self.quiet_since() {
            None if self.is_fault_active() => return (Recovery::FaultActive, Vec::new()),
            None => return (Recovery::NoFault, Vec::new()),
            // The load has ended early because every partition had recovered, so none needs the quiet time.
            Some(_) if self.is_recovered => return (Recovery::Held, Vec::new()),
            Some(since) if end - since < quiet_time => return (Recovery::TooShort, Vec::new()),
            Some(since) => since,
        };

        let window = Window { end, quiet_time };
        let verdicts: Vec<Verdict> = self
            .partitions
            .iter()
            .zip(uncommitted)
            .map(|(health, writes)| health.verdict(quiet_since, window, writes.stall))
            .collect();

        // One stalled partition is a violation. But the guarantee holds only if none is excused, and records commit.
        let recovery = if verdicts.contains(&Verdict::Stalled) {
            Recovery::Violated
        } else if verdicts.contains(&Verdict::AtCapacity) {
            Recovery::AtCapacity
        } else if verdicts.contains(&Verdict::CatchingUp) {
            Recovery::CatchingUp
        } else if uncommitted.iter().any(|writes| writes.is_waiting) {
            Recovery::AwaitingCommit
        } else if uncommitted
            .iter()
            .any(|writes| writes.failing >= quiet_time)
        {
            Recovery::ProducerFailing
        } else {
            Recovery::Held
        };
        (recovery, verdicts)
    }
}

#[cfg(test)]
mod tests;
