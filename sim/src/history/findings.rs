//! The output of the history checker.
//!
//! The final log of a partition is the log of its elected leader when the run ends. An allowance
//! is a setting under which Kafka does not promise to keep a record, such as `acks=1`.

use std::collections::BTreeMap;
use std::ops::Range;

use super::{
    Health, LatencyDistribution, LatencyQuantiles, MirrorCounts, Outages, Overview,
    ProducerFindings, ReadCounts, RecordCounts, Recovery, Timeline,
};
use crate::engine::{SimDuration, SimTime};
use crate::event::{Allowance, Cause, Evaluation, Evaluations, PartitionIndex};
use isrlab_protocol::profile::Defect;
use isrlab_protocol::properties::Property;
use isrlab_protocol::{Acks, Offset};

/// The number of violations that a new one is compared with. A large cluster can have one in each partition.
const RECENT_VIOLATIONS: usize = 64;

/// The result of checking one history. Every report takes its numbers from here.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Findings {
    /// The outcomes of all records.
    pub records: RecordCounts,
    /// The results of each producer, in the order of [`super::CheckerConfig::producers`].
    pub producers: Vec<ProducerFindings>,
    /// The number of records at time 0, for each partition that had any.
    pub stored: BTreeMap<PartitionIndex, u64>,
    /// Whether these findings cover only some producers, and their share of a loss is unknown. False for a whole run.
    pub has_unknown_losses: bool,
    /// What consumers read, read again or missed.
    pub reads: ReadCounts,
    /// The periods in which a consumer got no records.
    pub consumer_gaps: ConsumerGaps,
    /// What mirrors duplicated or skipped.
    pub mirrors: MirrorCounts,
    /// The result of each property that was checked.
    pub evaluations: Evaluations,
    /// The violations in order of time; one for each partition, property, cause and allowance.
    pub violations: Vec<PartitionViolation>,
    /// The losses in order of time. Their records add up to [`RecordCounts::lost`].
    pub losses: Vec<LostRecords>,
    /// The electable brokers that lacked a committed record, in order of time.
    /// Each violation of `candidates-complete` has one with its partition and time.
    pub incomplete_candidates: Vec<IncompleteCandidate>,
    /// The duplicates in order of time. Their records add up to [`RecordCounts::duplicated`].
    pub duplicates: Vec<Duplicate>,
    /// The time from `send` to the acknowledgement of a record. Long waits of failed and pending records count too.
    pub latency: LatencyQuantiles,
    /// The latencies if failed and pending records wait forever (`u64::MAX`); `None` without such records.
    pub latency_at_worst: Option<LatencyQuantiles>,
    /// The latency of every acknowledged record, and the number of the others.
    pub latency_distribution: LatencyDistribution,
    /// The waits of records, and the periods in which they were late.
    pub outages: Outages,
    /// The partitions whose outage never ended, for one of these reasons:
    ///
    /// - A late record still waits.
    /// - New records prolonged the outage until the load ended.
    /// - The last records of a producer failed or were lost, and nothing shows that the next would succeed.
    pub open_outages: Vec<PartitionIndex>,
    /// The longest time in which one partition had no running leader.
    pub leaderless_max: SimDuration,
    /// The number of partitions that have no running leader at the end.
    pub leaderless_partitions: u64,
    /// The longest reassignment of one partition that has ended.
    pub reassignment_max: Option<SimDuration>,
    /// When the oldest unfinished reassignment began.
    pub reassigning_since: Option<SimTime>,
    /// How long partitions lacked in-sync replicas.
    pub health: Health,
    /// Whether the cluster recovered after the last fault, or why that was not tested.
    pub recovery: Recovery,
    /// For each partition that the checker saw not recover: the defects that have stalled it at some time. The latest is last.
    pub stalled_by: BTreeMap<PartitionIndex, Vec<Cause>>,
    /// The partitions for which `recovers` was not tested, because they still copied records or a resource was full.
    pub excused_partitions: Vec<PartitionIndex>,
    /// When the last fault ended. `None` without a fault, or while one is active.
    pub quiet_since: Option<SimTime>,
    /// The longest time from the end of a fault until all partitions stayed healthy, without the time
    /// in which other faults were active.
    ///
    /// `None` without a fault, while one is active, or if a partition was unhealthy at the end.
    pub recovery_time: Option<SimDuration>,
    /// The longest recovery so far. It is a lower bound if `recovery_time` is `None`.
    pub recovery_time_min: SimDuration,
    /// When the trouble of that recovery ended.
    pub healed_at: SimTime,
    /// The periods in which any replica was out of sync, in order of time.
    pub resyncs: Vec<super::Resync>,
    /// The target partitions into which a mirror copied records again, each with the index of the fault before that.
    pub copied_again: std::collections::BTreeSet<(PartitionIndex, usize)>,
    /// The totals of the cluster over time, for plots.
    pub overview: Overview,
    /// The fixed bugs, if this run repeats another to confirm a cause. Callers only get such a run
    /// if a self-check fails in it.
    pub fixes: Vec<Defect>,
}

/// A property did not hold in one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PartitionViolation {
    /// The guarantee or self-check that failed.
    pub property: Property,
    /// The likely cause; [`Cause::Unknown`] if nothing explains the violation.
    pub cause: Cause,
    /// The setting under which Kafka does not promise the property for these records.
    pub allowed_by: Option<Allowance>,
    /// When the property was first violated.
    pub at: SimTime,
    /// Where the property was violated.
    pub partition: PartitionIndex,
    /// The `broker.id`, if the violation is about a broker. `partition` then has no meaning, and is the first partition.
    pub broker: Option<i32>,
    /// The number of affected records; 0 if the property is not about records.
    pub records: u64,
}

impl PartitionViolation {
    /// Whether two violations differ only in their times and their records.
    fn is_like(&self, other: &Self) -> bool {
        let key = |one: &Self| {
            (
                one.partition,
                one.broker,
                one.property,
                one.cause,
                one.allowed_by,
            )
        };
        key(self) == key(other)
    }

    fn absorb(&mut self, other: &Self) {
        self.at = self.at.min(other.at);
        self.records += other.records;
    }

    /// Returns a violation that no setting allows and that affects no records.
    pub(super) fn new(
        property: Property,
        cause: Cause,
        at: SimTime,
        partition: PartitionIndex,
    ) -> Self {
        PartitionViolation {
            property,
            cause,
            allowed_by: None,
            at,
            partition,
            broker: None,
            records: 0,
        }
    }
}

impl std::fmt::Display for PartitionViolation {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let PartitionViolation {
            property,
            cause,
            at,
            partition: PartitionIndex(partition),
            ..
        } = self;
        write!(
            f,
            "{} is violated at {at} in partition {partition} (cause: {})",
            property.name(),
            cause.name()
        )
    }
}

/// A serving broker that the controller could elect, although it lacks a committed record. It displays as a clause.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IncompleteCandidate {
    /// When the broker was first electable without the record.
    pub at: SimTime,
    /// Where the record was committed.
    pub partition: PartitionIndex,
    /// The `broker.id`.
    pub broker: i32,
    /// The offset of a record that its election would lose.
    pub offset: Offset,
    /// A reassignment has removed the broker, and left it among the eligible leader replicas (ELR).
    /// It can be elected only if another reassignment adds it again.
    pub was_removed: bool,
}

impl std::fmt::Display for IncompleteCandidate {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(
            f,
            "broker {} could be elected without the committed record {}",
            self.broker, self.offset
        )?;
        if self.was_removed {
            f.write_str(", once a reassignment adds that broker again")?;
        }
        Ok(())
    }
}

/// Acknowledged records that are not in the final log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LostRecords {
    /// When the partition dropped them. A replaced leader can acknowledge records after this time.
    pub at: SimTime,
    /// Where the records were written.
    pub partition: PartitionIndex,
    /// The broker that was elected without them; `None` if no election was involved.
    pub leader: Option<i32>,
    /// A broker that truncated them to follow `leader`, if that was elected as the last known leader.
    pub passed_over: Option<i32>,
    /// The number of records with this explanation.
    pub records: u64,
    /// The setting with which they were sent.
    pub acks: Acks,
    /// The likely cause; [`Cause::Unknown`] if nothing explains the loss.
    pub cause: Cause,
    /// The setting that allows the loss; `None` if it breaks a guarantee.
    pub allowed_by: Option<Allowance>,
    /// Faults destroyed all of them on every replica, so no value of `min.insync.replicas` protects them.
    pub destroyed_everywhere: bool,
}

/// Records that a leader appended although its log had them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Duplicate {
    /// The time of the first append. Those of the next 10 s belong to the same entry.
    pub at: SimTime,
    /// Where the records were appended.
    pub partition: PartitionIndex,
    /// The number of extra copies.
    pub records: u64,
}

impl Findings {
    /// Returns the records and waits of some of [`Self::producers`]. All other results are empty.
    ///
    /// The timelines leave out the partitions without a period, so that this is cheap in a large cluster.
    pub(crate) fn of_producers(&self, producers: &[&ProducerFindings]) -> Findings {
        let impaired = &self.outages.impaired.partitions;
        let mut observed: BTreeMap<PartitionIndex, Timeline> = BTreeMap::new();
        let mut open_outages = Vec::new();
        let mut records = RecordCounts::default();
        let mut outages = Outages {
            threshold: self.outages.threshold,
            ..Outages::default()
        };

        for producer in producers {
            let counts = &producer.records;
            records.offered += counts.offered;
            records.kept += counts.kept;
            records.lost += counts.lost;
            records.failed += counts.failed;
            records.pending += counts.pending;
            records.failed_but_written += counts.failed_but_written;
            records.delayed += counts.delayed;
            records.duplicated += counts.duplicated;
            records.reordered += counts.reordered;

            let waits = &producer.waits;
            open_outages.extend(&producer.open_outages);
            outages.has_missed_failures |= producer.has_missed_failures;
            outages.is_measured |= waits.is_measured && self.outages.is_measured;
            outages.has_application_records |= waits.longest.is_some();
            outages.wait_max = outages
                .wait_max
                .max(waits.longest.map(|wait| wait.length()).unwrap_or_default());
            outages.on_time_max = outages.on_time_max.max(waits.on_time_max);
            outages.observed.cluster.add_all(&waits.outages);
            for (partition, timeline) in &waits.by_partition {
                observed.entry(*partition).or_default().add_all(timeline);
            }

            // An impaired partition needs an entry even without outages, because the load may have missed one.
            for partition in producer.partitions.clone().map(PartitionIndex) {
                if !impaired[partition.index()].listed().is_empty() {
                    observed.entry(partition).or_default();
                }
            }
        }

        open_outages.sort_unstable();
        open_outages.dedup();

        // The two lists must have the same partitions in the same order.
        for (partition, timeline) in observed {
            let periods = &impaired[partition.index()];
            outages.observed.partitions.push(timeline);
            outages.impaired.partitions.push(periods.clone());
            outages.impaired.cluster.add_all(periods);
        }

        Findings {
            records,
            outages,
            open_outages,
            has_unknown_losses: producers.iter().any(|producer| producer.has_unknown_losses),
            ..Findings::default()
        }
    }

    /// Returns the first violation that shows a bug in isrlab.
    pub fn self_check_failure(&self) -> Option<&PartitionViolation> {
        self.violations
            .iter()
            .find(|violation| violation.property.is_self_check())
    }

    /// Returns `separator` and a clause that names [`Self::fixes`]; nothing without fixes.
    pub fn repetition_note(&self, separator: &str) -> String {
        let names: Vec<_> = self.fixes.iter().map(|bug| bug.name()).collect();
        match &*names.join(" and ") {
            "" => String::new(),
            names => format!("{separator}in a repetition of the run with {names} fixed"),
        }
    }

    /// Returns a broker that had the lost records of a violation, and the last known leader that was elected instead.
    pub fn passed_over(&self, violation: &PartitionViolation) -> Option<(i32, i32)> {
        if violation.property != Property::CommittedIsKept {
            return None;
        }
        let losses = self
            .losses
            .iter()
            .filter(|loss| (loss.partition, loss.cause) == (violation.partition, violation.cause));
        // The broker with the newest records also had the older ones.
        let mut newest_first = losses.rev();
        newest_first.find_map(|loss| loss.passed_over.zip(loss.leader))
    }

    /// Returns the broker and the record behind a violation of `candidates-complete`; `None` for other properties.
    pub fn incomplete_candidate(
        &self,
        violation: &PartitionViolation,
    ) -> Option<&IncompleteCandidate> {
        if violation.property != Property::CandidatesComplete {
            return None;
        }

        let first = self
            .incomplete_candidates
            .partition_point(|candidate| candidate.at < violation.at);
        self.incomplete_candidates[first..]
            .iter()
            .find(|candidate| candidate.partition == violation.partition)
    }

    /// Returns the violations that no setting allows.
    pub fn forbidden(&self) -> impl Iterator<Item = &PartitionViolation> {
        self.violations
            .iter()
            .filter(|violation| violation.allowed_by.is_none())
    }

    /// Replaces each violation, in order, by one for each of its `causes`. Merges violations that become equal.
    ///
    /// A violation about records must get one cause, which also becomes that of its losses.
    pub(crate) fn replace_causes(&mut self, causes: Vec<Vec<Cause>>) {
        let is_unchanged = self
            .violations
            .iter()
            .zip(&causes)
            .all(|(violation, causes)| *causes == [violation.cause]);
        if is_unchanged {
            return;
        }

        let mut losses_by_partition = BTreeMap::<_, Vec<usize>>::new();
        for (index, loss) in self.losses.iter().enumerate() {
            losses_by_partition
                .entry(loss.partition)
                .or_default()
                .push(index);
        }

        let violations = std::mem::take(&mut self.violations).into_iter().zip(causes);
        let replacements =
            violations.flat_map(|(old, causes)| causes.into_iter().map(move |cause| (old, cause)));
        for (old, cause) in replacements {
            if old.property == Property::CommittedIsKept {
                for &index in losses_by_partition
                    .get(&old.partition)
                    .into_iter()
                    .flatten()
                {
                    let loss = &mut self.losses[index];
                    if loss.cause == old.cause && loss.allowed_by == old.allowed_by {
                        loss.cause = cause;
                    }
                }
            }
            self.add(PartitionViolation { cause, ..old });
        }
        self.merge_violations();
    }

    /// Records the result of a check that is not about single records.
    #[inline(always)]
    pub fn record(
        &mut self,
        property: Property,
        evaluation: Evaluation,
        at: SimTime,
        partition: PartitionIndex,
    ) {
        match evaluation {
            Evaluation::Violated(cause) => {
                self.add(PartitionViolation::new(property, cause, at, partition))
            }
            _ => {
                self.evaluations.record(property, evaluation);
            }
        }
    }

    /// Replaces the result of `recovers` with one that is not a violation.
    pub fn excuse_recovery(&mut self, recovery: Recovery) {
        self.violations
            .retain(|violation| violation.property != Property::Recovers);
        self.stalled_by.clear();
        self.evaluations.forget(Property::Recovers);
        self.set_recovery(recovery);
    }

    /// Replaces an untested `recovers` with what other observations show. It holds if no partition is `unrecovered`.
    pub fn decide_recovery(&mut self, unrecovered: &[PartitionIndex], end: SimTime) {
        self.evaluations.forget(Property::Recovers);
        self.set_recovery(match unrecovered {
            [] => Recovery::Held,
            _ => Recovery::Violated,
        });
        for &partition in unrecovered {
            self.add(PartitionViolation::new(
                Property::Recovers,
                Cause::Unknown,
                end,
                partition,
            ));
        }
    }

    pub(super) fn set_recovery(&mut self, recovery: Recovery) {
        self.recovery = recovery;
        if let Some(evaluation) = recovery.evaluation() {
            self.evaluations.record(Property::Recovers, evaluation);
        }
    }

    /// Adds a violation, or its records to a recent equal one. [`Self::merge_violations`] finds any other equal one.
    #[cold]
    pub(super) fn add(&mut self, violation: PartitionViolation) {
        self.evaluations
            .record(violation.property, Evaluation::Violated(violation.cause));

        let mut recent = self.violations.iter_mut().rev().take(RECENT_VIOLATIONS);
        if let Some(existing) = recent.find(|existing| existing.is_like(&violation)) {
            return existing.absorb(&violation);
        }

        // A long list is merged before it would grow. The spare room then keeps merges rare.
        if self.violations.len() >= self.violations.capacity().max(RECENT_VIOLATIONS) {
            self.merge_violations();
            self.violations.reserve(self.violations.len());
        }
        self.violations.push(violation);
    }

    /// Adds each violation to the first equal one. Call this after the last [`Self::add`].
    pub(super) fn merge_violations(&mut self) {
        let mut merged: Vec<PartitionViolation> = Vec::with_capacity(self.violations.len());
        let mut indices_by_partition = BTreeMap::<_, Vec<usize>>::new();
        for violation in &self.violations {
            let indices = indices_by_partition.entry(violation.partition).or_default();
            match indices
                .iter()
                .find(|&&index| merged[index].is_like(violation))
            {
                Some(&index) => merged[index].absorb(violation),
                None => {
                    indices.push(merged.len());
                    merged.push(*violation);
                }
            }
        }
        self.violations = merged;
    }
}

/// The gaps of all consumers of applications.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ConsumerGaps {
    /// The length of the longest gap.
    pub longest: SimDuration,
    /// Whether a gap has exceeded [`Self::LONG`], and has not ended.
    pub is_open: bool,
    /// The longest gap; `None` without any.
    pub worst: Option<ConsumerGap>,
    /// The first 1,000 gaps above [`Self::LONG`].
    pub listed: Vec<ConsumerGap>,
    /// The same for the consumers of mirrors, which no other field counts.
    pub of_mirrors: Vec<ConsumerGap>,
}

/// A period in which a consumer got no records of a partition, although there were new ones.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConsumerGap {
    /// The index of the consumer in the specification.
    pub consumer: u32,
    /// The partition that it waited for.
    pub partition: PartitionIndex,
    /// From its last read, or from the first new record.
    pub time: Range<SimTime>,
}

impl ConsumerGap {
    /// Returns the time from its start to its end.
    pub fn length(&self) -> SimDuration {
        self.time.end - self.time.start
    }
}

impl ConsumerGaps {
    /// Reports mention a consumer that gets no records for longer than this.
    pub const LONG: SimDuration = SimDuration::from_secs(2);
    /// Bounds the memory of `listed`.
    const LISTED_MAX: usize = 1_000;

    #[inline]
    pub(super) fn add(&mut self, gap: ConsumerGap, is_of_mirror: bool) {
        let length = gap.length();
        if length > self.longest && !is_of_mirror {
            self.longest = length;
            self.worst = Some(gap.clone());
        }

        let listed = if is_of_mirror {
            &mut self.of_mirrors
        } else {
            &mut self.listed
        };
        if length > Self::LONG && listed.len() < Self::LISTED_MAX {
            listed.push(gap);
        }
    }
}
