//! The outcome and the wait of each record, and the outages that follow from them.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use isrlab_protocol::{Acks, Offset, ProduceError, StintId};
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::event::{
    Batch, Change, Event, Evidence, Interest, LeaderChange, Observer, PartitionIndex,
    PartitionReplica, RecordEvent, Span, Stream,
};
use isrlab_sim::history::*;
use isrlab_sim::spec::ClusterSpec;
use isrlab_sim::summary::RunSummary;
use proptest::prelude::*;

/// Producer, partition, and the number of the record.
type RecordId = (u32, PartitionIndex, u64);
/// Partition, stint and offset.
type Position = (PartitionIndex, StintId, Offset);

/// The producer, the partition, the start and the end of a wait. The flag is set if the record was dropped, and the
/// next one that was kept was not on time.
type Wait = (u32, PartitionIndex, SimTime, SimTime, bool);

/// Merges the late waits that overlap, and then those for which `is_closed` accepts the gap after a flagged wait.
fn merged(
    mut late: Vec<Wait>,
    is_closed: impl Fn(PartitionIndex, SimTime, SimTime) -> bool,
) -> Vec<Wait> {
    late.sort_unstable_by_key(|wait| (wait.1, wait.2));
    late.dedup_by(|next, outage| {
        let is_joined = next.1 == outage.1
            && (next.2 <= outage.3 || (outage.4 && is_closed(next.1, outage.3, next.2)));
        if is_joined && next.3 >= outage.3 {
            outage.4 = next.4 && (outage.4 || next.3 > outage.3);
            outage.3 = next.3;
        }
        is_joined
    });
    late
}

/// How the wait of a valid record ends.
#[derive(Clone, Copy, PartialEq)]
enum Ending {
    /// The record is done, or still waits at the end of the run.
    Kept,
    Failed,
    Lost,
}

/// What became of the records of some producers.
struct RecordOutcomes {
    records: RecordCounts,
    wait_max: Option<SimDuration>,
    /// The partition, the start and the end of each outage, sorted.
    outages: Vec<(PartitionIndex, SimTime, SimTime)>,
}

#[derive(Default)]
pub(crate) struct NaiveChecker {
    /// By producer.
    acks: Vec<Acks>,
    /// By producer: a longer wait is late.
    late_after: Vec<SimDuration>,
    /// When each record was offered, by producer and partition.
    offered: BTreeMap<(u32, PartitionIndex), Vec<SimTime>>,
    blocked: BTreeMap<(u32, PartitionIndex), VecDeque<SimTime>>,
    acknowledged: BTreeSet<RecordId>,
    failed: BTreeSet<RecordId>,
    discarded: BTreeSet<RecordId>,
    /// One entry for each extra copy.
    duplicated: Vec<RecordId>,
    /// When each record got its callback, was first committed, or was lost without a commit.
    completed: BTreeMap<RecordId, SimTime>,
    committed: BTreeMap<RecordId, SimTime>,
    lost: BTreeMap<RecordId, SimTime>,
    invalid: BTreeSet<RecordId>,
    /// The acknowledged records that are neither committed nor lost.
    uncommitted: BTreeSet<RecordId>,
    /// The offer and the failure of each refused record, by the record that follows it.
    refusals: BTreeMap<RecordId, Vec<(SimTime, SimTime)>>,
    content: BTreeMap<Position, RecordId>,
    /// By the position of its last record. A batch is committed as a whole, as in Kafka.
    batches: BTreeMap<Position, Batch>,
    /// Every position at which a leader appended the record.
    copies: BTreeMap<RecordId, Vec<Position>>,
    /// By partition and broker.
    logs: BTreeMap<(PartitionIndex, i32), Vec<Position>>,
    /// The replicas that set their latest high watermark as a leader.
    leaders: BTreeSet<(PartitionIndex, i32)>,
    elected: Vec<i32>,
    /// Broker, epoch, and its log when it resigned.
    latest: Vec<(i32, i32, Option<Vec<Position>>)>,
    read: BTreeSet<(u32, Position)>,
    read_again: u64,
    expired: BTreeSet<Position>,
}

fn ids(batch: Batch) -> impl Iterator<Item = RecordId> {
    (batch.first..batch.first + u64::from(batch.records))
        .map(move |at| (batch.stream.producer, batch.stream.partition, at))
}

fn positions(partition: PartitionIndex, span: Span) -> impl Iterator<Item = Position> {
    (span.start..span.end).map(move |offset| (partition, span.stint, offset))
}

fn replica(partition: PartitionIndex, broker: i32) -> PartitionReplica {
    PartitionReplica { partition, broker }
}

impl NaiveChecker {
    pub(crate) fn new(spec: &ClusterSpec) -> Self {
        let leaders = spec.partitions().map(|partition| partition.replicas[0]);
        NaiveChecker {
            acks: spec
                .producers
                .iter()
                .map(|producer| producer.settings.acks)
                .collect(),
            late_after: spec
                .producers
                .iter()
                .map(|producer| spec.outage_threshold + producer.settings.linger)
                .collect(),
            latest: leaders.clone().map(|broker| (broker, 0, None)).collect(),
            elected: leaders.collect(),
            ..NaiveChecker::default()
        }
    }

    /// Fails unless the run that it observed has the same counts, waits and outages, in total and for each producer.
    pub(crate) fn compare(
        &self,
        spec: &ClusterSpec,
        summary: &RunSummary,
    ) -> Result<(), TestCaseError> {
        let found = &summary.history;
        let waits = self.waits(SimTime::from_nanos(summary.duration_ns));
        let kept = self.kept();

        let all = self.results(spec, found, &waits, &kept, |_| true);
        let expected = RecordCounts {
            diverged: found.records.diverged,
            ..all.records
        };
        prop_assert_eq!(found.records, expected);
        prop_assert_eq!(found.outages.wait_max, all.wait_max.unwrap_or_default());
        let outages = found
            .outages
            .observed
            .iter()
            .map(|(partition, outage)| (partition, outage.from, outage.until));
        prop_assert_eq!(outages.into_iter().collect::<Vec<_>>(), all.outages);

        for (index, producer) in (0..).zip(&found.producers) {
            let own = self.results(spec, found, &waits, &kept, |other| other == index);
            prop_assert!(!producer.has_unknown_losses);
            prop_assert_eq!(producer.records, own.records);
            prop_assert_eq!(producer.waits.wait_max, own.wait_max);
            let outages = producer
                .waits
                .by_partition
                .iter()
                .flat_map(|(partition, timeline)| {
                    timeline
                        .listed()
                        .iter()
                        .map(|outage| (*partition, outage.from, outage.until))
                });
            prop_assert_eq!(outages.into_iter().collect::<Vec<_>>(), own.outages);
        }

        let surviving = self.surviving();
        let read_and_lost = self
            .read
            .iter()
            .filter(|(_, position)| !surviving.contains(position))
            .count();
        prop_assert_eq!(
            (found.reads.lost, found.reads.again),
            (read_and_lost as u64, self.read_again)
        );
        let sum = |of: fn(IntervalTotals) -> u64| {
            found
                .overview
                .iter()
                .chain(found.overview.settling())
                .map(|(_, interval)| of(interval))
                .sum::<u64>()
        };
        prop_assert_eq!(
            (
                sum(|interval| interval.offered),
                sum(|interval| interval.lost)
            ),
            (expected.offered, expected.lost)
        );
        Ok(())
    }

    /// Returns the results of the producers for which `is_selected` is true.
    fn results(
        &self,
        spec: &ClusterSpec,
        found: &Findings,
        waits: &[Wait],
        kept: &BTreeSet<RecordId>,
        is_selected: impl Fn(u32) -> bool,
    ) -> RecordOutcomes {
        let count = |ids: &mut dyn Iterator<Item = &RecordId>| {
            ids.filter(|id| is_selected(id.0)).count() as u64
        };
        let length = |producer: u32, records: usize| {
            if is_selected(producer) {
                records as u64
            } else {
                0
            }
        };
        let buffered: u64 = self
            .offered
            .iter()
            .map(|(key, times)| length(key.0, times.len()))
            .sum();
        let blocked: u64 = self
            .blocked
            .iter()
            .map(|(key, times)| length(key.0, times.len()))
            .sum();
        let refused: u64 = self
            .refusals
            .iter()
            .map(|(id, times)| length(id.0, times.len()))
            .sum();
        let in_transit = count(&mut self.acknowledged.iter().filter(|id| self.is_in_transit(id)));

        let mut wait_max = None;
        let mut late = Vec::new();
        for &wait @ (producer, _, from, until, _) in waits.iter().filter(|wait| is_selected(wait.0))
        {
            wait_max = wait_max.max(Some(until - from));
            if until - from > self.late_after[producer as usize] {
                late.push(wait);
            }
        }

        let records = RecordCounts {
            offered: buffered + blocked + refused,
            kept: count(&mut self.acknowledged.intersection(kept)),
            lost: count(&mut self.acknowledged.difference(kept)) - in_transit,
            failed: count(&mut self.failed.iter()) + refused,
            pending: buffered + blocked + in_transit - count(&mut self.completed.keys()),
            failed_but_written: count(&mut self.failed.intersection(kept)),
            delayed: late.len() as u64,
            duplicated: count(&mut self.duplicated.iter()),
            ..RecordCounts::default()
        };

        let is_impaired = |partition: PartitionIndex, from, until| {
            let mut periods = found.outages.impaired.partitions[partition].listed().iter();
            periods.any(|period| period.from <= from && until <= period.until)
        };
        let mut of_producers = Vec::new();
        for own in late.chunk_by(|one, other| one.0 == other.0) {
            of_producers.extend(merged(own.to_vec(), |partition, from, until| {
                until - from <= spec.outage_threshold || is_impaired(partition, from, until)
            }));
        }
        let outages = merged(of_producers, is_impaired).into_iter();
        RecordOutcomes {
            records,
            wait_max,
            outages: outages.map(|wait| (wait.1, wait.2, wait.3)).collect(),
        }
    }

    /// Returns when the oldest lost record was offered.
    pub(crate) fn first_lost_offer(&self) -> Option<SimTime> {
        let kept = self.kept();
        let lost = self
            .acknowledged
            .difference(&kept)
            .filter(|id| !self.is_in_transit(id));
        lost.map(|id| self.offered[&(id.0, id.1)][id.2 as usize])
            .min()
    }

    fn kept(&self) -> BTreeSet<RecordId> {
        self.surviving()
            .iter()
            .map(|position| self.content[position])
            .collect()
    }

    fn is_in_transit(&self, id: &RecordId) -> bool {
        self.acks[id.0 as usize] == Acks::None
            && !self.copies.contains_key(id)
            && !self.discarded.contains(id)
    }

    fn lead(&mut self, at: SimTime, replica: PartitionReplica, epoch: i32) {
        let latest = &mut self.latest[replica.partition];
        if epoch >= latest.1 {
            *latest = (replica.broker, epoch, None);
        }
        self.find_lost(at, self.uncommitted.clone());
    }

    fn log(&mut self, replica: PartitionReplica) -> &mut Vec<Position> {
        self.logs
            .entry((replica.partition, replica.broker))
            .or_default()
    }

    fn unblock(&mut self, stream: Stream, records: u32) -> Vec<SimTime> {
        self.blocked
            .get_mut(&(stream.producer, stream.partition))
            .unwrap()
            .drain(..records as usize)
            .collect()
    }

    fn complete(&mut self, at: SimTime, batch: Batch) {
        self.completed.extend(ids(batch).map(|id| (id, at)));
    }

    fn reject(&mut self, batch: Batch, error: Option<ProduceError>) {
        if error.is_some_and(ProduceError::means_invalid_record) {
            self.invalid.extend(ids(batch));
        }
    }

    /// Marks the uncommitted records as lost that were appended, but whose batch the latest leader lacks.
    fn find_lost(&mut self, at: SimTime, candidates: impl IntoIterator<Item = RecordId>) {
        for id in candidates {
            let (leader, _, resigned) = &self.latest[id.1];
            let log = resigned.as_ref().or(self.logs.get(&(id.1, *leader)));
            // Before Kafka 0.11 a leader can have only the start of a batch, which it then never commits as a whole.
            let has = |copy: &Position| {
                let (last, _) = self.batches.range(copy..).next().unwrap();
                log.and_then(|records| records.get(last.2 as usize)) == Some(last)
            };
            if self
                .copies
                .get(&id)
                .is_some_and(|copies| !copies.iter().any(has))
                && self.uncommitted.remove(&id)
            {
                self.lost.insert(id, at);
            }
        }
    }

    /// Returns the wait of each valid record.
    pub(crate) fn waits(&self, end: SimTime) -> Vec<Wait> {
        let mut waits = Vec::new();
        let all_keys = self
            .offered
            .keys()
            .chain(self.blocked.keys())
            .collect::<BTreeSet<_>>();
        for key @ &(producer, partition) in all_keys {
            // The offer, the end, and whether the record failed or was lost.
            let mut records = Vec::new();
            let times = self.offered.get(key).map_or(&[][..], |times| times);
            for number in 0..=times.len() {
                let id = (producer, partition, number as u64);
                records.extend(
                    self.refusals
                        .get(&id)
                        .into_iter()
                        .flatten()
                        .map(|&(from, until)| (from, until, Ending::Failed)),
                );
                let Some(&from) = times.get(number).filter(|_| !self.invalid.contains(&id)) else {
                    continue;
                };
                records.push(
                    match (
                        self.completed.get(&id),
                        self.lost.get(&id),
                        self.committed.get(&id),
                    ) {
                        (Some(&at), ..) if self.failed.contains(&id) => (from, at, Ending::Failed),
                        (_, Some(&at), _) => (from, at, Ending::Lost),
                        (Some(&one), _, Some(&other)) => (from, one.max(other), Ending::Kept),
                        // A record with acks=0 never reached a broker.
                        (Some(_), ..) if !self.copies.contains_key(&id) => {
                            (from, end, Ending::Lost)
                        }
                        _ => (from, end, Ending::Kept),
                    },
                );
            }
            records.extend(
                self.blocked
                    .get(key)
                    .into_iter()
                    .flatten()
                    .map(|&from| (from, end, Ending::Kept)),
            );

            let is_dropped = |record: &(_, _, Ending)| record.2 != Ending::Kept;
            let mut next = end;
            let mut is_next_on_time = false;
            for series in records
                .chunk_by(|one, other| is_dropped(one) && is_dropped(other))
                .rev()
            {
                let last = series.iter().map(|record| record.1).max().unwrap();
                next = if is_dropped(&series[0]) {
                    next.min(last)
                } else {
                    last
                };
                for &(from, own_end, ending) in series {
                    let until = match ending {
                        Ending::Failed => next.max(own_end),
                        Ending::Kept | Ending::Lost => next,
                    };
                    let is_dropped = ending != Ending::Kept;
                    waits.push((
                        producer,
                        partition,
                        from,
                        until,
                        is_dropped && !is_next_on_time,
                    ));
                    if !is_dropped {
                        is_next_on_time = until - from <= self.late_after[producer as usize];
                    }
                }
            }
        }
        waits
    }

    fn surviving(&self) -> BTreeSet<Position> {
        let anywhere: BTreeSet<&Position> = self.logs.values().flatten().collect();
        // Records that retention deleted are not lost.
        let mut surviving = self.expired.clone();
        for (partition, (&elected, (latest, _, resigned))) in
            PartitionIndex::enumerate(self.elected.iter().zip(&self.latest))
        {
            surviving.extend(self.logs.get(&(partition, elected)).into_iter().flatten());
            let before = resigned
                .as_ref()
                .or(self.logs.get(&(partition, *latest)))
                .into_iter()
                .flatten();
            surviving.extend(before.filter(|position| anywhere.contains(position)));
        }
        surviving
    }
}

impl Observer for NaiveChecker {
    fn interest(&self) -> Interest {
        Interest {
            records: true,
            ..Interest::default()
        }
    }

    #[expect(clippy::too_many_lines, reason = "one arm for each event")]
    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        match event {
            Event::Record(event) => {
                let key = |stream: Stream| (stream.producer, stream.partition);
                match *event {
                    RecordEvent::Sent { stream, records } => self
                        .offered
                        .entry(key(stream))
                        .or_default()
                        .extend(vec![at; records as usize]),
                    RecordEvent::Blocked {
                        stream, records, ..
                    } => self
                        .blocked
                        .entry(key(stream))
                        .or_default()
                        .extend(vec![at; records as usize]),
                    RecordEvent::Unblocked { stream, records } => {
                        let times = self.unblock(stream, records);
                        self.offered.entry(key(stream)).or_default().extend(times);
                    }
                    RecordEvent::Refused { stream, records } => {
                        let times = self.unblock(stream, records);
                        let next = self.offered.get(&key(stream)).map_or(0, Vec::len) as u64;
                        self.refusals
                            .entry((stream.producer, stream.partition, next))
                            .or_default()
                            .extend(times.into_iter().map(|since| (since, at)));
                    }
                    RecordEvent::Acknowledged { batch, .. } => {
                        self.complete(at, batch);
                        self.acknowledged.extend(ids(batch));
                        self.uncommitted
                            .extend(ids(batch).filter(|id| !self.committed.contains_key(id)));
                        self.find_lost(at, ids(batch));
                    }
                    RecordEvent::Failed { batch, error, .. } => {
                        self.reject(batch, error);
                        self.complete(at, batch);
                        self.failed.extend(ids(batch));
                    }
                    RecordEvent::Discarded { batch, error } => {
                        self.reject(batch, error);
                        self.discarded.extend(ids(batch));
                        self.lost.extend(ids(batch).map(|id| (id, at)));
                    }
                    RecordEvent::HighWatermark {
                        replica,
                        is_serving_leader: false,
                        ..
                    } => _ = self.leaders.remove(&(replica.partition, replica.broker)),
                    RecordEvent::HighWatermark {
                        replica,
                        from,
                        offset,
                        is_serving_leader: true,
                    } => {
                        let id = (replica.partition, replica.broker);
                        // A new leader also commits what its high watermark covered as a follower.
                        let is_new = self.leaders.insert(id);
                        let from = from.filter(|_| !is_new).unwrap_or(0);
                        let log = self.logs.entry(id).or_default();
                        for position in log.iter().take(offset as usize).skip(from as usize) {
                            for id in self
                                .batches
                                .get(position)
                                .copied()
                                .into_iter()
                                .flat_map(ids)
                            {
                                self.committed.entry(id).or_insert(at);
                                self.uncommitted.remove(&id);
                            }
                        }
                    }
                    RecordEvent::Appended {
                        replica,
                        span,
                        batch,
                    } => {
                        for (position, id) in positions(replica.partition, span).zip(ids(batch)) {
                            let log = self.logs.entry((replica.partition, replica.broker));
                            let (log, copies) =
                                (log.or_default(), self.copies.entry(id).or_default());
                            let is_in_log =
                                |copy: &Position| log.get(copy.2 as usize) == Some(copy);
                            self.duplicated
                                .extend(copies.iter().any(is_in_log).then_some(id));
                            copies.push(position);
                            log.push(position);
                            self.content.insert(position, id);
                        }
                        self.batches
                            .insert((replica.partition, span.stint, span.end - 1), batch);
                        self.find_lost(at, ids(batch));
                    }
                    RecordEvent::Expired { partition, span } => {
                        self.expired.extend(positions(partition, span))
                    }
                    RecordEvent::Replicated { replica, span } => {
                        self.log(replica).extend(positions(replica.partition, span))
                    }
                    RecordEvent::Read {
                        consumer,
                        partition,
                        span,
                    } => {
                        for position in positions(partition, span) {
                            self.read_again += u64::from(!self.read.insert((consumer, position)));
                        }
                    }
                    _ => {}
                }
            }
            Event::Change(Change::Truncation(truncation)) => self
                .log(replica(truncation.partition, truncation.broker))
                .truncate(truncation.to as usize),
            &Event::Change(Change::LogDeleted {
                partition, broker, ..
            }) => self.log(replica(partition, broker)).clear(),
            &Event::Change(Change::Election(LeaderChange {
                partition,
                to: Some(broker),
                ..
            })) => self.elected[partition] = broker,
            Event::Change(Change::Role(role)) if role.leads && !role.is_starting => {
                self.lead(at, replica(role.partition, role.broker), role.leader_epoch)
            }
            &Event::Evidence(Evidence::LeaderServes { replica, epoch }) => {
                self.lead(at, replica, epoch)
            }
            Event::Change(Change::Role(role))
                if !role.leads && self.latest[role.partition].0 == role.broker =>
            {
                let log = self.log(replica(role.partition, role.broker)).clone();
                self.latest[role.partition].2.get_or_insert(log);
            }
            _ => {}
        }
    }
}
