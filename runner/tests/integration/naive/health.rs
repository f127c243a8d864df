//! The times with small ISRs or without a leader, and the times of recoveries and operations.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use isrlab_protocol::{Acks, LeaderSettings};
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::event::{
    BrokerChangeKind, Change, Event, Evidence, PartitionIndex, RecordEvent, Unavailability,
};
use isrlab_sim::spec::{ClusterSpec, FaultEffect, OperatorCommand, Wait};
use isrlab_sim::summary::MetricId::*;

use super::cluster::{Cluster, Replica};
use super::periods::Periods;
use super::{Expected, Values, count, millis, time};

/// An operator looks at the cluster this often, and so notices the end of a step this much later.
const OPERATOR_POLL: SimDuration = SimDuration::from_millis(100);
/// A broker opens its ports within this time after the controller has unfenced it. No event shows when.
const OPENING_MAX: SimDuration = SimDuration::from_secs(5);

/// The state of one partition.
#[derive(Clone, Copy, PartialEq)]
struct State {
    /// Kafka counts it in `UnderReplicatedPartitions`.
    is_under_replicated: bool,
    /// The ISR is smaller than the replication factor.
    lacks_member: bool,
    /// A replica is outside the ISR, even one that is being added.
    has_outsider: bool,
    /// The size of the ISR minus `min.insync.replicas`.
    spare_members: i64,
    is_offline: bool,
    has_running_leader: bool,
    is_reassigning: bool,
}

#[derive(Default)]
pub(super) struct Health {
    /// By partition: each state, and when it began.
    states: Vec<Vec<(SimTime, State)>>,
    /// By partition: the periods in which the brokers' state prevented commits.
    obstacles: Vec<Vec<Range<SimTime>>>,
    /// By partition: when a leader raised its high watermark.
    commits: Vec<Vec<SimTime>>,
    /// By partition: whether a producer of its topic has `acks=all`.
    has_acks_all: Vec<bool>,
    /// From Kafka 3.7 on, `min.insync.replicas` is at most the number of replicas.
    caps_min_isr: bool,
    active_faults: u32,
    /// The brokers that were stopped, and have not loaded their logs again.
    starting: BTreeSet<i32>,
    /// Whether a fault was active or a broker was starting, from each time on.
    disturbed: Vec<(SimTime, bool)>,
    /// When each fault with an effect first began.
    began: BTreeMap<usize, SimTime>,
    /// By broker: whether it was stopped or still starting, from each time on.
    absent: BTreeMap<i32, Vec<(SimTime, bool)>>,
    /// By broker: whether it was stopped or fenced, from each time on. A fenced broker may still be starting.
    inactive: BTreeMap<i32, Vec<(SimTime, bool)>>,
    /// By broker: when a new process started.
    starts: BTreeMap<i32, Vec<SimTime>>,
    /// When each fault last ended.
    ended: BTreeMap<usize, SimTime>,
}

impl Health {
    pub(super) fn new(spec: &ClusterSpec) -> Self {
        let partitions = spec.partitions().count();
        // A follower whose fetches are listed stops after the last one, which counts as a fault.
        let has_script = spec
            .brokers
            .iter()
            .any(|broker| broker.fetch_arrivals.is_some());
        let is_disturbed = has_script && !spec.faults.is_empty();
        let has_acks_all = spec.topics.iter().enumerate().flat_map(|(index, topic)| {
            let mut producers = spec.producers.iter();
            let has_one = producers
                .any(|producer| producer.topic == index && producer.settings.acks == Acks::All);
            vec![has_one; topic.partitions.len()]
        });
        Health {
            has_acks_all: has_acks_all.collect(),
            states: vec![Vec::new(); partitions],
            obstacles: vec![Vec::new(); partitions],
            commits: vec![Vec::new(); partitions],
            caps_min_isr: LeaderSettings::built_in(&spec.profile).min_isr_capped_by_replicas,
            active_faults: is_disturbed.into(),
            disturbed: Vec::from_iter(is_disturbed.then_some((SimTime::ZERO, true))),
            ..Health::default()
        }
    }

    pub(super) fn measure(
        &mut self,
        spec: &ClusterSpec,
        cluster: &Cluster,
        index: PartitionIndex,
        now: SimTime,
    ) {
        let partition = &cluster[index];
        let replicas = |has: fn(&Replica) -> bool| {
            partition
                .replicas
                .values()
                .filter(|replica| has(replica))
                .count()
        };
        let assigned = replicas(|replica| replica.is_assigned);
        let factor = assigned - replicas(|replica| replica.is_adding);
        let members = partition.isr.len();
        let min_isr = match self.caps_min_isr {
            true => partition.min_isr.min(assigned),
            false => partition.min_isr,
        };
        let mut all = partition.replicas.iter();
        let has_outsider =
            all.any(|(id, replica)| replica.is_assigned && !partition.isr.contains(id));

        let state = State {
            is_under_replicated: members < factor
                || (spec.profile.counts_added_replicas && has_outsider),
            lacks_member: members < factor,
            has_outsider,
            spare_members: members as i64 - min_isr as i64,
            is_offline: partition.leader.is_none(),
            has_running_leader: partition.leader.is_some_and(|id| {
                partition.replicas[&id].serves_as_leader && !cluster.paused.contains(&id)
            }),
            is_reassigning: replicas(|replica| replica.is_adding || replica.is_removing) > 0,
        };
        let states = &mut self.states[index];
        if states.last().is_none_or(|(_, last)| *last != state) {
            states.push((now, state));
        }
    }

    pub(super) fn event(
        &mut self,
        spec: &ClusterSpec,
        cluster: &Cluster,
        at: SimTime,
        event: &Event<'_>,
    ) {
        use BrokerChangeKind::{
            KilledAfterGracePeriod, KilledByProbe, RaftFailed, RegistrationTimedOut, StartFailed,
            Started, Stopped, Unfenced,
        };
        if let Event::Change(Change::Broker(change)) = event {
            if matches!(change.kind, Stopped | BrokerChangeKind::Fenced | Unfenced) {
                let inactive = self.inactive.entry(change.broker).or_default();
                inactive.push((at, change.kind != Unfenced));
            }
            let absent = self.absent.entry(change.broker).or_default();
            match change.kind {
                Started => self.starts.entry(change.broker).or_default().push(at),
                Stopped => absent.push((at, true)),
                // A heartbeat can still be on its way when its broker stops.
                Unfenced if !cluster.stopped.contains(&change.broker) => absent.push((at, false)),
                _ => {}
            }
        }

        match *event {
            // A commit shows that the partition was not blocked after all. With a small ISR, only some writes may be.
            Event::Change(Change::Unavailable(period)) => {
                let refuses = period.reason == Unavailability::UnderMinIsr
                    && self.needs_min_isr(period.partition.index());
                if refuses
                    || self.commits[period.partition]
                        .iter()
                        .rfind(|&&commit| commit < at)
                        .is_none_or(|&commit| commit - period.from <= spec.outage_threshold)
                {
                    self.obstacles[period.partition].push(period.from..period.until);
                }
                return;
            }
            Event::Record(RecordEvent::HighWatermark {
                replica,
                from,
                offset,
                is_serving_leader: true,
            }) if from < Some(offset) => {
                return self.commits[replica.partition].push(at);
            }
            Event::Evidence(Evidence::FaultApplied {
                fault,
                has_effect: true,
            }) => {
                self.began.entry(fault).or_insert(at);
            }
            Event::Change(Change::FaultStarted { .. })
            | Event::Evidence(Evidence::DisturbanceBegan) => self.active_faults += 1,
            Event::Change(Change::FaultEnded { fault }) => {
                self.ended.insert(fault, at);
                self.active_faults -= 1;
            }
            Event::Evidence(Evidence::DisturbanceEnded) => self.active_faults -= 1,
            Event::Evidence(Evidence::StoppedByFault { broker }) => {
                _ = self.starting.insert(broker)
            }
            Event::Change(Change::Broker(change))
                if matches!(
                    change.kind,
                    RegistrationTimedOut
                        | StartFailed
                        | RaftFailed
                        | KilledByProbe
                        | KilledAfterGracePeriod
                ) =>
            {
                self.starting.insert(change.broker);
            }
            Event::Evidence(Evidence::LogsLoaded { broker }) => _ = self.starting.remove(&broker),
            _ => return,
        }

        let is_disturbed = self.active_faults > 0 || !self.starting.is_empty();
        if self.disturbed.last().is_some_and(|(_, was)| *was) != is_disturbed {
            self.disturbed.push((at, is_disturbed));
        }
    }

    /// Returns for each partition the periods in which its state `holds`.
    fn periods(&self, end: SimTime, holds: impl Fn(&State) -> bool) -> Vec<Periods> {
        let all = self.states.iter();
        all.map(|states| Periods::of(states, end, &holds)).collect()
    }

    /// Counts the partitions whose last state `holds`.
    fn count_now(&self, holds: impl Fn(&State) -> bool) -> usize {
        let last = self.states.iter().filter_map(|states| states.last());
        last.filter(|(_, state)| holds(state)).count()
    }

    /// Returns for each partition the periods in which it could not commit.
    pub(super) fn blocked(&self, threshold: SimDuration, end: SimTime) -> Vec<Periods> {
        let leaderless = self.periods(end, |state| !state.has_running_leader);
        let too_small = self.periods(end, |state| state.spare_members < 0);
        let of_partition = |index: usize| {
            // A short period with a small ISR may end before the leader learns of it.
            // From Kafka 3.7 on, a later commit shows a leader that has not learned of it, and takes writes.
            let too_small = too_small[index].0.iter().filter(|period| {
                let later = period.start + threshold..period.end;
                let has_commit = self.commits[index].iter().any(|at| later.contains(at));
                self.needs_min_isr(index) && !later.is_empty() && !(self.caps_min_isr && has_commit)
            });
            let periods = leaderless[index].0.iter().chain(&self.obstacles[index]);
            periods.chain(too_small).cloned().collect()
        };
        (0..self.states.len()).map(of_partition).collect()
    }

    /// Whether a small ISR blocks the writes of a partition: those with `acks=all`, and from Kafka 3.7 on all.
    fn needs_min_isr(&self, partition: usize) -> bool {
        self.caps_min_isr || self.has_acks_all[partition]
    }

    /// `outages` are the periods in which any partition had one.
    pub(super) fn add(
        &self,
        values: &mut Values,
        spec: &ClusterSpec,
        outages: &Periods,
        end: SimTime,
    ) {
        let sum = |periods: &[Periods]| time(periods.iter().map(Periods::total).sum());
        let under_replicated = self.periods(end, |state| state.is_under_replicated);
        let under_min_isr = self.periods(end, |state| state.spare_members < 0);
        let at_min_isr = self.periods(end, |state| state.spare_members == 0);
        let leaderless = self.periods(end, |state| !state.has_running_leader);
        values.extend([
            (UnderReplicatedMs, sum(&under_replicated)),
            (
                UnderReplicatedClockMs,
                time(Periods::union(&under_replicated).total()),
            ),
            (UnderMinIsrMs, sum(&under_min_isr)),
            (
                UnderMinIsrClockMs,
                time(Periods::union(&under_min_isr).total()),
            ),
            (AtMinIsrMs, sum(&at_min_isr)),
            (
                LeaderlessMsMax,
                time(leaderless.iter().map(Periods::longest).max().unwrap()),
            ),
            (
                LeaderlessAtEnd,
                count(self.count_now(|state| !state.has_running_leader)),
            ),
        ]);

        let is_out_of_sync = |state: &State| state.has_outsider || state.is_offline;
        let out_of_sync = Periods::union(&self.periods(end, is_out_of_sync));
        let recovery = match (out_of_sync.0.first(), out_of_sync.0.last()) {
            (Some(first), _) if self.count_now(is_out_of_sync) > 0 => {
                Expected::Unfinished(millis(end - first.start))
            }
            (Some(first), Some(last)) => time(last.end - first.start),
            _ => time(SimDuration::ZERO),
        };
        values.extend([
            (BrokersNotBack, self.not_back(end)),
            (RecoveryMs, recovery),
            (OutOfSyncPeriods, count(out_of_sync.0.len())),
            (OutOfSyncMsMax, time(out_of_sync.longest())),
        ]);

        values.extend(
            self.recovery_after_faults(spec, outages, end)
                .map(|value| (RecoveryAfterFaultsMs, value)),
        );
        values.extend(
            self.longest_operation(spec, end)
                .map(|value| (OperationMs, value)),
        );
    }

    /// Returns `None` if writes are blocked at the end of the load. Whether their outage has ended is a verdict, and no metric.
    fn recovery_after_faults(
        &self,
        spec: &ClusterSpec,
        outages: &Periods,
        end: SimTime,
    ) -> Option<Expected> {
        let Some(&(_, is_disturbed)) = self.disturbed.last() else {
            return Some(Expected::NoValue);
        };
        let is_degraded = |state: &State| state.lacks_member || state.is_offline;
        let degraded = Periods::union(&self.periods(end, is_degraded));
        let trouble = Periods::union([&degraded, outages]);
        let lingers = spec
            .producers
            .iter()
            .map(|producer| producer.settings.linger);
        let late_after = spec.outage_threshold + lingers.max().unwrap_or_default();

        let ends = self
            .disturbed
            .iter()
            .skip(1)
            .map(|(at, _)| *at)
            .chain([SimTime::MAX]);
        let states = self.disturbed.iter().zip(ends);
        let quiet = states
            .filter_map(|(&(from, is_disturbed), until)| (!is_disturbed).then_some(from..until));

        // A recovery ends with the last trouble before the next fault. If that trouble lasts, so does the recovery.
        let mut longest = SimDuration::ZERO;
        let mut so_far = SimDuration::ZERO;
        let mut healed_at = SimTime::ZERO;
        for quiet in quiet {
            // The next fault also delays the records that were sent just before it.
            let belongs_to_next_fault = |period: &Range<SimTime>| {
                let mut periods = degraded.0.iter();
                period.start > quiet.start.max(quiet.end - late_after)
                    && period.end >= quiet.end
                    && !periods.any(|own| (period.start..quiet.end).contains(&own.start))
            };
            if healed_at <= quiet.start {
                so_far = SimDuration::ZERO;
            }
            let last = trouble
                .0
                .iter()
                .rfind(|period| !belongs_to_next_fault(period));
            healed_at = last.map_or(SimTime::ZERO, |period| period.end);
            so_far += healed_at.min(quiet.end) - quiet.start;
            longest = longest.max(so_far);
        }

        if is_disturbed || self.count_now(is_degraded) > 0 {
            return Some(Expected::Unfinished(millis(longest)));
        }
        let is_over =
            |period: &Range<SimTime>| period.end + spec.outage_threshold < spec.end_of_load();
        let too_small = self.periods(end, |state| state.spare_members < 0);
        let blocked = Periods::union(
            self.blocked(spec.outage_threshold, end)
                .iter()
                .chain(&too_small)
                .chain([outages]),
        );
        blocked.0.iter().all(is_over).then_some(time(longest))
    }

    /// Returns the least and the most brokers that are not back. A broker that was unfenced can still be starting.
    fn not_back(&self, end: SimTime) -> Expected {
        let mut bounds = [0.0; 2];
        for (broker, starts) in &self.starts {
            let mut changes = self.absent[broker].iter();
            let unfenced_at = changes
                .rfind(|(_, is_absent)| !is_absent)
                .map(|(at, _)| *at);
            let is_absent = self.absent[broker]
                .last()
                .is_some_and(|(_, is_absent)| *is_absent);
            let attempts = starts.iter().filter(|&&at| Some(at) > unfenced_at).count();
            let is_starting = self.absent[broker]
                .last()
                .is_some_and(|(stopped_at, _)| starts.last() >= Some(stopped_at));

            bounds[0] += f64::from(is_absent && is_starting && attempts > 1);
            bounds[1] +=
                f64::from(is_absent || unfenced_at.is_some_and(|at| end - at < OPENING_MAX));
        }
        Expected::Between(bounds[0], bounds[1])
    }

    /// Returns the length of each reassignment of one partition. One can begin in the instant in which another ends.
    fn reassignments(&self, end: SimTime) -> impl Iterator<Item = SimDuration> {
        self.states.iter().flat_map(move |states| {
            let begins = |index: &usize| {
                states[*index].1.is_reassigning
                    && (*index == 0 || !states[index - 1].1.is_reassigning)
            };
            (0..states.len()).filter(begins).map(move |index| {
                let next = states[index..]
                    .iter()
                    .find(|(_, state)| !state.is_reassigning);
                next.map_or(end, |(at, _)| *at) - states[index].0
            })
        })
    }

    /// Returns the periods in which an operator must wait for the cluster, and those in which it may have to.
    fn waits_of_operator(
        &self,
        spec: &ClusterSpec,
        effect: &FaultEffect,
        end: SimTime,
    ) -> [Periods; 2] {
        let certain = match effect {
            FaultEffect::Restarts(_, restart) if restart.wait == Wait::FullIsr => {
                Periods::union(&self.periods(end, |state| state.lacks_member || state.is_offline))
            }
            FaultEffect::Admin(OperatorCommand::Reassign(moves)) => {
                let reassigning = self.periods(end, |state| state.is_reassigning);
                Periods::union(
                    moves
                        .targets
                        .keys()
                        .map(|&name| &reassigning[spec.partition_index(name)]),
                )
            }
            _ => return Default::default(),
        };

        // The operator also waits for its broker to open its ports, and can miss a short pause between two waits.
        let absent: Vec<_> = self
            .absent
            .values()
            .chain(self.inactive.values())
            .map(|states| Periods::of(states, end, |absent| *absent))
            .collect();
        // Without heartbeats, that lasts until the controller fences the broker again.
        let opening_max = OPENING_MAX + spec.replication.broker_session_timeout;
        let opening = absent
            .iter()
            .flat_map(|periods| &periods.0)
            .map(|period| period.start..period.end + opening_max);
        let waits = certain.0.iter().cloned().chain(opening);
        let possible = waits
            .map(|period| period.start..period.end + OPERATOR_POLL)
            .collect();
        [certain, possible]
    }

    /// Returns `None` if the events do not show whether the last operation has ended.
    fn longest_operation(&self, spec: &ClusterSpec, end: SimTime) -> Option<Expected> {
        let mut longest = [self.reassignments(end).max().unwrap_or_default(); 2];
        let mut has_operation = false;
        for (fault, &began) in &self.began {
            let effect = &spec.faults[*fault].effect;
            if matches!(
                effect,
                FaultEffect::Admin(OperatorCommand::CancelReassignment(_))
            ) {
                return None;
            }
            has_operation |= effect.is_operation() || effect.reassignment().is_some();
            if !effect.is_operation() {
                continue;
            }

            // The fault ends with the operator's last command, and the operation when the cluster has followed that.
            let last_command = *self.ended.get(fault)?;
            for (longest, waits) in longest
                .iter_mut()
                .zip(self.waits_of_operator(spec, effect, end))
            {
                let last_wait = waits.0.iter().find(|period| period.contains(&last_command));
                let finished = last_wait.map_or(last_command, |period| period.end);
                if finished >= end {
                    return None;
                }
                *longest = (finished - began).max(*longest);
            }
        }

        let [least, most] = longest.map(millis);
        match (has_operation, self.count_now(|state| state.is_reassigning)) {
            (false, _) => Some(Expected::NoValue),
            (true, 0) => Some(Expected::Between(least, most)),
            (true, _) => (least == most).then_some(Expected::Unfinished(least)),
        }
    }
}
