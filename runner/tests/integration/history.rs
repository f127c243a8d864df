//! The history checker: against a naive checker that keeps every record, and with rules of the
//! protocol broken on purpose.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use isrlab_scenarios::file::FaultKind;
use isrlab_sim::cluster::{Change, Event, Interest, LeaderChange, NoObserver, Observer};
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::history::*;
use isrlab_sim::properties::Property;
use isrlab_sim::protocol::profile::Defect;
use isrlab_sim::protocol::{Acks, Offset, ProduceError, TermId};
use proptest::prelude::*;

use crate::common::*;

/// Producer, partition, and the number of the record.
type RecordId = (u32, u32, u64);
/// Partition, term and offset.
type Position = (u32, TermId, Offset);

#[derive(Default)]
struct NaiveChecker {
    /// When each record was offered, by producer and partition.
    offered: BTreeMap<(u32, u32), Vec<SimTime>>,
    blocked: BTreeMap<(u32, u32), VecDeque<SimTime>>,
    acknowledged: BTreeSet<RecordId>,
    failed: BTreeSet<RecordId>,
    discarded: BTreeSet<RecordId>,
    refused: u64,
    duplicated: u64,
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
    /// Every position at which a leader appended the record.
    copies: BTreeMap<RecordId, Vec<Position>>,
    /// By partition and broker.
    logs: BTreeMap<(u32, i32), Vec<Position>>,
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

fn positions(partition: u32, span: Span) -> impl Iterator<Item = Position> {
    (span.start..span.end).map(move |offset| (partition, span.term, offset))
}

fn replica(partition: usize, broker: i32) -> Replica {
    Replica {
        partition: partition as u32,
        broker,
    }
}

impl NaiveChecker {
    fn lead(&mut self, at: SimTime, replica: Replica, epoch: i32) {
        let latest = &mut self.latest[replica.partition as usize];
        if epoch >= latest.1 {
            *latest = (replica.broker, epoch, None);
        }
        self.find_lost(at, self.uncommitted.clone());
    }

    fn log(&mut self, replica: Replica) -> &mut Vec<Position> {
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

    /// Marks the uncommitted records as lost that were appended, but that the latest leader lacks.
    fn find_lost(&mut self, at: SimTime, candidates: impl IntoIterator<Item = RecordId>) {
        for id in candidates {
            let (leader, _, resigned) = &self.latest[id.1 as usize];
            let log = resigned.as_ref().or(self.logs.get(&(id.1, *leader)));
            let has = |copy: &Position| log.and_then(|it| it.get(copy.2 as usize)) == Some(copy);
            if self.copies.get(&id).is_some_and(|it| !it.iter().any(has))
                && self.uncommitted.remove(&id)
            {
                self.lost.insert(id, at);
            }
        }
    }

    /// Returns the producer, the partition, the start and the end of the wait of each valid record.
    fn waits(&self, end: SimTime) -> Vec<(u32, u32, SimTime, SimTime)> {
        let mut waits = Vec::new();
        for key @ &(producer, partition) in
            BTreeSet::from_iter(self.offered.keys().chain(self.blocked.keys()))
        {
            // The offer, the end, and whether the record failed or was lost.
            let mut records = Vec::new();
            let times = self.offered.get(key).map_or(&[][..], |it| it);
            for number in 0..=times.len() {
                let id = (producer, partition, number as u64);
                records.extend(
                    self.refusals
                        .get(&id)
                        .into_iter()
                        .flatten()
                        .map(|&(from, until)| (from, until, true)),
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
                        (Some(&at), ..) if self.failed.contains(&id) => (from, at, true),
                        (_, Some(&at), _) => (from, at, true),
                        (Some(&one), _, Some(&other)) => (from, one.max(other), false),
                        _ => (from, end, false),
                    },
                );
            }
            records.extend(
                self.blocked
                    .get(key)
                    .into_iter()
                    .flatten()
                    .map(|&from| (from, end, false)),
            );
            let mut next = end;
            for series in records.chunk_by(|one, other| one.2 && other.2).rev() {
                let last = series.iter().map(|it| it.1).max().unwrap();
                next = if series[0].2 { next.min(last) } else { last };
                waits.extend(series.iter().map(|it| (producer, partition, it.0, next)));
            }
        }
        waits
    }

    fn surviving(&self) -> BTreeSet<Position> {
        let anywhere: BTreeSet<&Position> = self.logs.values().flatten().collect();
        // Records that retention deleted are not lost.
        let mut surviving = self.expired.clone();
        for (partition, (&elected, (latest, _, resigned))) in
            (0..).zip(self.elected.iter().zip(&self.latest))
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
                    RecordEvent::Blocked { stream, records } => self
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
                        self.refused += u64::from(records);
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
                        from,
                        offset,
                    } => {
                        let log = self
                            .logs
                            .entry((replica.partition, replica.broker))
                            .or_default();
                        for position in log
                            .iter()
                            .take(offset as usize)
                            .skip(from.unwrap_or(0) as usize)
                        {
                            let id = self.content[position];
                            self.committed.entry(id).or_insert(at);
                            self.uncommitted.remove(&id);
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
                            self.duplicated += u64::from(copies.iter().any(is_in_log));
                            copies.push(position);
                            log.push(position);
                            self.content.insert(position, id);
                        }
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
            Event::Change(Change::Truncation(it)) => self
                .log(replica(it.partition, it.broker))
                .truncate(it.to as usize),
            &Event::Change(Change::LogDeleted {
                partition, broker, ..
            }) => self.log(replica(partition, broker)).clear(),
            &Event::Change(Change::Election(LeaderChange {
                partition,
                to: Some(broker),
                ..
            })) => self.elected[partition] = broker,
            Event::Change(Change::Role(it)) if it.leads && !it.is_starting => {
                self.lead(at, replica(it.partition, it.broker), it.leader_epoch)
            }
            &Event::Evidence(Evidence::LeaderServes { replica, epoch }) => {
                self.lead(at, replica, epoch)
            }
            Event::Change(Change::Role(it))
                if !it.leads && self.latest[it.partition].0 == it.broker =>
            {
                let log = self.log(replica(it.partition, it.broker)).clone();
                self.latest[it.partition].2.get_or_insert(log);
            }
            _ => {}
        }
    }
}

/// Producers combine batches, idempotence, little memory and no retries. The naive checker knows no
/// mirrors and no stored records.
fn clusters() -> impl Strategy<Value = Case> {
    let mut kinds = FaultKind::all().to_vec();
    kinds.retain(|kind| !kind.needs_mirror());
    let cases = cases(unsafe_base(&kinds), profiles());
    (cases, any::<[[bool; 4]; 2]>(), any::<bool>()).prop_map(|(case, flags, has_consumers)| {
        case.edit(|file| {
            for (producer, [batches, is_idempotent, is_small, retries]) in
                file.producers.iter_mut().zip(flags)
            {
                let is_idempotent =
                    is_idempotent && producer.settings.get("acks") == Some(Acks::All);
                producer.settings.set("enable.idempotence", is_idempotent);
                producer.settings.set(
                    "retries",
                    if retries || is_idempotent {
                        1_000_000
                    } else {
                        0
                    },
                );
                producer.record_bytes = None;
                producer.settings.set("batch.size", 300);

                producer
                    .partition
                    .take_if(|it| !batches && *it == isrlab_scenarios::file::Partitioner::Sticky);
                (producer.records, producer.records_per_request) = match batches {
                    true => (Some(4), None),
                    false => (None, Some(2)),
                };
                if is_small {
                    producer.settings.set("buffer.memory", 600);
                    producer.settings.set("max.block.ms", "2500ms");
                }
            }
            (file.topics[0].size, file.topics[0].record_bytes) = (None, None);
            if has_consumers {
                add_consumers(file);
            }
        })
    })
}

proptest! {
    #![proptest_config(config(256))]

    #[test]
    fn ranges_give_the_same_counts_as_single_records(case in clusters()) {
        let spec = case.spec();
        let elected: Vec<i32> = spec.topics[0].partitions.iter().map(|partition| partition.replicas[0]).collect();
        let latest = elected.iter().map(|&broker| (broker, 0, None)).collect();
        let mut naive = NaiveChecker { elected, latest, ..NaiveChecker::default() };
        let found = case.run(&mut naive, None).history;

        let surviving = naive.surviving();
        let kept: BTreeSet<RecordId> = surviving.iter().map(|position| naive.content[position]).collect();
        let appended: BTreeSet<&RecordId> = naive.content.values().collect();
        let is_in_transit = |id: &&RecordId| {
            spec.producers[id.0 as usize].settings.acks == Acks::None && !appended.contains(id) && !naive.discarded.contains(id)
        };
        let end = SimTime::ZERO + spec.duration;
        let mut waiting: Vec<(u32, SimTime)> = Vec::new();
        for (&(producer, _), times) in &naive.blocked {
            waiting.extend(times.iter().map(|&time| (producer, time)));
        }
        for (&(producer, partition), times) in &naive.offered {
            let is_open = |id: &RecordId| !naive.acknowledged.contains(id) && !naive.failed.contains(id);
            waiting.extend((0..).zip(times).filter(|(at, _)| is_open(&(producer, partition, *at))).map(|(_, time)| (producer, *time)));
        }
        let in_transit = naive.acknowledged.iter().filter(is_in_transit).count();
        let waits = naive.waits(end);
        let linger = |producer: u32| spec.producers[producer as usize].settings.linger;
        let mut late = Vec::from_iter(waits.iter().filter(|it| it.3 - it.2 > spec.outage_threshold + linger(it.0)).map(|it| (it.1 as usize, it.2, it.3)));
        let expected = RecordCounts {
            offered: (waiting.len() + naive.completed.len()) as u64 + naive.refused,
            stored: 0,
            kept: naive.acknowledged.intersection(&kept).count() as u64,
            lost: (naive.acknowledged.difference(&kept).count() - in_transit) as u64,
            failed: naive.failed.len() as u64 + naive.refused,
            pending: (waiting.len() + in_transit) as u64,
            failed_but_written: naive.failed.intersection(&kept).count() as u64,
            delayed: late.len() as u64,
            duplicated: naive.duplicated,
            diverged: found.records.diverged,
        };
        prop_assert_eq!(found.records, expected);
        prop_assert_eq!(found.outages.wait_max, waits.iter().map(|it| it.3 - it.2).max().unwrap_or_default());
        late.sort_unstable();
        late.dedup_by(|next, outage| {
            let overlaps = next.0 == outage.0 && next.1 <= outage.2;
            outage.2 = if overlaps { outage.2.max(next.2) } else { outage.2 };
            overlaps
        });
        prop_assert_eq!(Vec::from_iter(found.outages.observed.iter().map(|(partition, it)| (partition, it.from, it.until))), late);
        let read_and_lost = naive.read.iter().filter(|(_, position)| !surviving.contains(position)).count();
        prop_assert_eq!((found.reads.lost, found.reads.again), (read_and_lost as u64, naive.read_again));
        let sum = |of: fn(Interval) -> u64| found.overview.iter().map(|(_, interval)| of(interval)).sum::<u64>();
        prop_assert_eq!((sum(|interval| interval.offered), sum(|interval| interval.lost)), (expected.offered, expected.lost));
    }
}

/// For each broken rule of Kafka 4.4, some run violates a guarantee that it keeps otherwise.
#[test]
fn broken_rules_violate_guarantees() {
    use {Defect::*, FaultKind::*, Property::*};
    let rules: [(Defect, Property, &[FaultKind]); 6] = [
        (
            NoHighWatermarkCheck,
            HighWatermarkWithinIsr,
            &[Pause, Crash],
        ),
        (
            NoHighWatermarkCheck,
            AcknowledgedIsKept,
            &[LinkStall, Election, Shutdown],
        ),
        (NoUncleanCheck, LogsAgree, &[PowerLoss, DiskLoss]),
        (NoMinIsrGuard, ReadIsKept, &[Crash, Partition]),
        (Kafka13173, FencedNotInIsr, &[Crash, ControllerFailover]),
        (
            Kafka16452,
            Recovers,
            &[Crash, OffloadRecords, DeleteCheckpoints],
        ),
    ];
    let profile = "kafka-4.4".parse().unwrap();
    // Small fetches over slow links keep a follower behind for longer.
    let keys = [
        ("min.insync.replicas", "2"),
        ("replica.fetch.max.bytes", "100"),
        ("unclean.leader.election.enable", "false"),
    ];
    for (defect, property, kinds) in rules {
        let base = with_keys(&unsafe_base(kinds), &keys);
        let violates = |case: &Case| {
            let found = case.run(&mut NoObserver, None).history;
            found.forbidden().any(|found| found.property == property)
        };
        let is_found = (0..1_000).any(|seed| {
            let broken = Case::draw(&base, &profile, seed).edit(|file| {
                file.defects = vec![defect];
                for producer in &mut file.producers {
                    producer.settings.set("acks", Acks::All);
                }
                let link = file.links.entry("follower".into()).or_default();
                link.latency = Some(SimDuration::from_millis(50).into());
                add_consumers(file);
            });
            violates(&broken) && !violates(&broken.edit(|file| file.defects.clear()))
        });
        assert!(is_found, "{defect:?} never violates {property:?}");
    }
}
