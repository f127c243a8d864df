//! The history checker: against a naive checker that keeps every record, on hand-written histories, and with rules
//! of the protocol broken on purpose.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use isrlab_sim::Simulation;
use isrlab_sim::cluster::spec::*;
use isrlab_sim::cluster::{NoObserver, Observer, RunOptions};
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::history::*;
use isrlab_sim::properties::Property;
use isrlab_sim::protocol::profile::Defect;
use isrlab_sim::protocol::{Acks, History, Offset, Profile, TermId};
use proptest::prelude::*;
use proptest::strategy::ValueTree;
use proptest::test_runner::TestRunner;

use crate::common::*;
use crate::random_clusters::quiet_cluster;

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
    waits: Vec<SimDuration>,
    content: BTreeMap<Position, RecordId>,
    /// By partition and broker.
    logs: BTreeMap<(u32, i32), Vec<Position>>,
    elected: Vec<i32>,
    /// Broker, epoch, and its log when it resigned.
    latest: Vec<(i32, i32, Option<Vec<Position>>)>,
    read: BTreeSet<(u32, Position)>,
    read_again: u64,
}

fn ids(batch: Batch) -> impl Iterator<Item = RecordId> {
    (batch.first..batch.first + u64::from(batch.records))
        .map(move |at| (batch.stream.producer, batch.stream.partition, at))
}

fn positions(partition: u32, span: Span) -> impl Iterator<Item = Position> {
    (span.start..span.end).map(move |offset| (partition, span.term, offset))
}

impl NaiveChecker {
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
        self.waits
            .extend(ids(batch).map(|id| at - self.offered[&(id.0, id.1)][id.2 as usize]));
    }

    fn surviving(&self) -> BTreeSet<Position> {
        let anywhere: BTreeSet<&Position> = self.logs.values().flatten().collect();
        let mut surviving = BTreeSet::new();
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
    fn history(&mut self, at: SimTime, event: &HistoryEvent) {
        let key = |stream: Stream| (stream.producer, stream.partition);
        match *event {
            HistoryEvent::Sent { stream, records } => self
                .offered
                .entry(key(stream))
                .or_default()
                .extend(vec![at; records as usize]),
            HistoryEvent::Blocked { stream, records } => self
                .blocked
                .entry(key(stream))
                .or_default()
                .extend(vec![at; records as usize]),
            HistoryEvent::Unblocked { stream, records } => {
                let times = self.unblock(stream, records);
                self.offered.entry(key(stream)).or_default().extend(times);
            }
            HistoryEvent::Refused { stream, records } => {
                let times = self.unblock(stream, records);
                self.waits.extend(times.into_iter().map(|since| at - since));
                self.refused += u64::from(records);
            }
            HistoryEvent::Acknowledged { batch } => {
                self.complete(at, batch);
                self.acknowledged.extend(ids(batch));
            }
            HistoryEvent::Failed { batch, .. } => {
                self.complete(at, batch);
                self.failed.extend(ids(batch));
            }
            HistoryEvent::Discarded { batch } => self.discarded.extend(ids(batch)),
            HistoryEvent::Appended {
                replica,
                span,
                batch,
            } => {
                let log = self.log(replica).clone();
                for (position, id) in positions(replica.partition, span).zip(ids(batch)) {
                    self.duplicated +=
                        u64::from(log.iter().any(|earlier| self.content[earlier] == id));
                    self.content.insert(position, id);
                }
                self.log(replica).extend(positions(replica.partition, span));
            }
            HistoryEvent::Replicated { replica, span } => {
                self.log(replica).extend(positions(replica.partition, span))
            }
            HistoryEvent::Truncated { replica, to, .. } => self.log(replica).truncate(to as usize),
            HistoryEvent::Read {
                consumer,
                partition,
                span,
            } => {
                for position in positions(partition, span) {
                    self.read_again += u64::from(!self.read.insert((consumer, position)));
                }
            }
            HistoryEvent::Elected { replica, .. } => {
                self.elected[replica.partition as usize] = replica.broker
            }
            HistoryEvent::BecameLeader { replica, epoch }
                if epoch >= self.latest[replica.partition as usize].1 =>
            {
                self.latest[replica.partition as usize] = (replica.broker, epoch, None);
            }
            HistoryEvent::Resigned { replica }
                if self.latest[replica.partition as usize].0 == replica.broker =>
            {
                let log = self.log(replica).clone();
                self.latest[replica.partition as usize].2.get_or_insert(log);
            }
            _ => {}
        }
    }
}

/// Random faults, with producers that batch, are idempotent, or have little memory.
fn clusters() -> impl Strategy<Value = ClusterSpec> {
    (quiet_cluster(), any::<[[bool; 4]; 3]>()).prop_map(|(mut spec, flags)| {
        for (producer, [batches, is_idempotent, is_small, retries]) in
            spec.producers.iter_mut().zip(flags)
        {
            producer.records_per_arrival = 1 + producer.records_per_arrival % 5;
            let settings = &mut producer.settings;
            (settings.arrival_is_request, settings.batch_size) =
                (!batches, 3 * producer.record_bytes);
            settings.enable_idempotence = is_idempotent && settings.acks == Acks::All;
            if is_small {
                (settings.buffer_memory, settings.max_block) =
                    (6 * u64::from(producer.record_bytes), ms(2_500));
            }
            if !retries && !settings.enable_idempotence {
                settings.retries = 0;
            }
        }
        spec
    })
}

proptest! {
    #[test]
    fn ranges_give_the_same_counts_as_single_records(spec in clusters(), seed in any::<u64>()) {
        let simulation = Simulation::new(&spec, seed);
        prop_assume!(simulation.is_ok());
        let elected: Vec<i32> = spec.topics[0].partitions.iter().map(|partition| partition.replicas[0]).collect();
        let latest = elected.iter().map(|&broker| (broker, 0, None)).collect();
        let mut naive = NaiveChecker { elected, latest, ..NaiveChecker::default() };
        let run = simulation.unwrap().run(&RunOptions::default(), &mut naive, &mut |_| true);
        let found = run.unwrap_or_else(|failure| panic!("{failure}")).1.history;

        let surviving = naive.surviving();
        let kept: BTreeSet<RecordId> = surviving.iter().map(|position| naive.content[position]).collect();
        let appended: BTreeSet<&RecordId> = naive.content.values().collect();
        let is_in_transit = |id: &&RecordId| {
            spec.producers[id.0 as usize].settings.acks == Acks::None && !appended.contains(id) && !naive.discarded.contains(id)
        };
        let end = SimTime::ZERO + spec.duration;
        let mut waiting: Vec<SimTime> = naive.blocked.values().flatten().copied().collect();
        for (&(producer, partition), times) in &naive.offered {
            let is_open = |id: &RecordId| !naive.acknowledged.contains(id) && !naive.failed.contains(id);
            waiting.extend((0..).zip(times).filter(|(at, _)| is_open(&(producer, partition, *at))).map(|(_, time)| *time));
        }
        let in_transit = naive.acknowledged.iter().filter(is_in_transit).count();
        let waits: Vec<SimDuration> = waiting.iter().map(|&since| end - since).chain(naive.waits.clone()).collect();
        let expected = RecordCounts {
            offered: waits.len() as u64,
            kept: naive.acknowledged.intersection(&kept).count() as u64,
            lost: (naive.acknowledged.difference(&kept).count() - in_transit) as u64,
            failed: naive.failed.len() as u64 + naive.refused,
            pending: (waiting.len() + in_transit) as u64,
            failed_but_written: naive.failed.intersection(&kept).count() as u64,
            delayed: waits.iter().filter(|wait| **wait > DELAY_THRESHOLD).count() as u64,
            duplicated: naive.duplicated,
            diverged: found.records.diverged,
        };
        prop_assert_eq!(found.records, expected);
        prop_assert_eq!(found.wait_max, waits.into_iter().max().unwrap_or_default());
        let read_and_lost = naive.read.iter().filter(|(_, position)| !surviving.contains(position)).count();
        prop_assert_eq!((found.reads.lost, found.reads.again), (read_and_lost as u64, naive.read_again));
        let sum = |of: fn(Interval) -> u64| found.overview.iter().map(|(_, interval)| of(interval)).sum::<u64>();
        prop_assert_eq!((sum(|interval| interval.offered), sum(|interval| interval.lost)), (expected.offered, expected.lost));
    }
}

/// The same random clusters violate more guarantees if one rule of Kafka 4.4 is broken.
#[test]
fn broken_rules_violate_guarantees() {
    let rules = [
        (
            Defect::NoHighWatermarkCheck,
            Property::HighWatermarkWithinIsr,
        ),
        (Defect::NoHighWatermarkCheck, Property::AcknowledgedIsKept),
        (Defect::NoUncleanCheck, Property::LogsAgree),
        (Defect::NoMinIsrGuard, Property::ReadIsKept),
        (Defect::Kafka13173, Property::FencedNotInIsr),
        (Defect::Kafka13173, Property::Recovers),
    ];
    let mut runner = TestRunner::deterministic();
    let specs: Vec<ClusterSpec> = (0..400)
        .map(|_| clusters().new_tree(&mut runner).unwrap().current())
        .collect();
    for (defect, property) in rules {
        let violates = |spec: &ClusterSpec, defects: &[Defect]| {
            let mut spec = ClusterSpec {
                profile: "kafka-4.4"
                    .parse::<Profile>()
                    .unwrap()
                    .with_defects(defects, &[]),
                duration: ms(if property == Property::Recovers {
                    130_000
                } else {
                    60_000
                }),
                ..spec.clone()
            };
            spec.replication.min_insync_replicas = 2;
            spec.producers
                .iter_mut()
                .for_each(|producer| producer.settings.acks = Acks::All);
            let run = Simulation::new(&spec, 1).unwrap().run(
                &RunOptions::default(),
                &mut NoObserver,
                &mut |_| true,
            );
            run.unwrap()
                .1
                .history
                .forbidden()
                .any(|violation| violation.property == property)
        };
        assert!(
            specs
                .iter()
                .any(|spec| violates(spec, &[defect]) && !violates(spec, &[])),
            "{defect:?}"
        );
    }
}

/// A history of one partition on brokers 1 to 3 with `min.insync.replicas=2`. Broker 1 leads at first.
struct Script {
    checker: HistoryChecker,
    terms: History,
    now: SimTime,
    sent: [u64; 2],
    epoch: i32,
}

fn replica(broker: i32) -> Replica {
    Replica {
        partition: 0,
        broker,
    }
}

impl Script {
    /// Producer 0 is idempotent and has acks=all; producer 1 has acks=1. Returns the first term, too.
    fn new() -> (Self, TermId) {
        let producer = |acks| ProducerInfo {
            mirror_source: None,
            partitions: 0..1,
            acks,
            is_idempotent: acks == Acks::All,
            linger: ms(0),
        };
        let checker = HistoryChecker::new(CheckerConfig {
            duration: ms(100_000),
            quiet_time: ms(60_000),
            partitions: vec![PartitionInfo {
                brokers: vec![1, 2, 3],
                min_insync_replicas: 2,
            }],
            producers: vec![producer(Acks::All), producer(Acks::Leader)],
        });
        let mut script = Script {
            checker,
            terms: History::default(),
            now: SimTime::ZERO,
            sent: [0; 2],
            epoch: 0,
        };
        let term = script.elect(1, false);
        (script, term)
    }

    fn event(&mut self, event: HistoryEvent) {
        self.now += ms(1);
        self.checker.record(self.now, &event);
    }

    fn elect(&mut self, broker: i32, is_unclean: bool) -> TermId {
        self.epoch += 1;
        self.event(HistoryEvent::Elected {
            replica: replica(broker),
            is_unclean,
        });
        self.event(HistoryEvent::BecameLeader {
            replica: replica(broker),
            epoch: self.epoch,
        });
        self.terms.begin(TermId::EMPTY, 0, self.epoch)
    }

    fn send(&mut self, producer: u32) -> Batch {
        let (stream, first) = (
            Stream {
                producer,
                partition: 0,
            },
            self.sent[producer as usize],
        );
        self.sent[producer as usize] += 1;
        self.event(HistoryEvent::Sent { stream, records: 1 });
        Batch {
            stream,
            first,
            records: 1,
        }
    }

    /// The first of `brokers` appends the batch at an offset, and the others copy it.
    fn append(&mut self, batch: Batch, term: TermId, offset: Offset, brokers: &[i32]) -> Span {
        let span = Span {
            term,
            start: offset,
            end: offset + 1,
        };
        self.event(HistoryEvent::Appended {
            replica: replica(brokers[0]),
            span,
            batch,
        });
        brokers[1..].iter().for_each(|&broker| {
            self.event(HistoryEvent::Replicated {
                replica: replica(broker),
                span,
            })
        });
        span
    }

    fn write(&mut self, producer: u32, term: TermId, offset: Offset, brokers: &[i32]) -> Span {
        let batch = self.send(producer);
        let span = self.append(batch, term, offset, brokers);
        self.event(HistoryEvent::Acknowledged { batch });
        span
    }

    fn remove(&mut self, broker: i32, reason: Removal) {
        self.event(HistoryEvent::Truncated {
            replica: replica(broker),
            to: 0,
            reason,
        });
    }

    fn violations(&self) -> Vec<(Property, Cause, Option<Allowance>)> {
        let found = self.checker.clone().finish(at_ms(100_000)).violations;
        found
            .iter()
            .map(|violation| (violation.property, violation.cause, violation.allowed_by))
            .collect()
    }
}

#[test]
fn a_loss_is_allowed_only_by_the_three_rules() {
    let lost = |cause, allowed_by| vec![(Property::AcknowledgedIsKept, cause, allowed_by)];
    type Steps = fn(&mut Script);
    let cases: [(Steps, _); 7] = [
        (|script| _ = script.elect(2, false), vec![]),
        (
            |script| _ = script.elect(3, false),
            lost(Cause::Unknown, None),
        ),
        (
            |script| _ = script.elect(3, true),
            lost(Cause::UncleanElection, Some(Allowance::UncleanElection)),
        ),
        // The record was already dropped when the unclean election came.
        (
            |script| {
                script.elect(3, false);
                script.remove(2, Removal::Truncation(None));
                script.elect(2, true);
            },
            lost(Cause::Unknown, None),
        ),
        (
            |script| {
                script.remove(2, Removal::DiskLoss);
                script.elect(2, false);
            },
            lost(Cause::DiskLoss, None),
        ),
        (
            |script| {
                script.remove(1, Removal::PowerLoss);
                script.remove(2, Removal::PowerLoss);
            },
            lost(Cause::PowerLoss, Some(Allowance::DestroyedCopies(2))),
        ),
        // A copy that Kafka deleted is not destroyed by a fault.
        (
            |script| {
                script.remove(1, Removal::DiskLoss);
                script.remove(2, Removal::Reassignment);
                script.elect(2, false);
                script.event(HistoryEvent::ElectedByDefect {
                    replica: replica(2),
                    defect: Defect::RemovedReplicaElected,
                });
            },
            lost(Cause::Defect(Defect::RemovedReplicaElected), None),
        ),
    ];
    for (number, (steps, expected)) in cases.into_iter().enumerate() {
        let (mut script, term) = Script::new();
        script.write(0, term, 0, &[1, 2]);
        steps(&mut script);
        assert_eq!(script.violations(), expected, "case {number}");
    }
}

#[test]
fn a_cause_is_named_only_for_the_records_that_it_affected() {
    let (mut script, term) = Script::new();
    let first = script.write(0, term, 0, &[1, 2]);
    script.write(0, term, 1, &[1, 2]);
    script.event(HistoryEvent::AssumedReplicated {
        replica: replica(3),
        span: first,
        cause: Cause::JoinedEarly,
    });
    script.event(HistoryEvent::Read {
        consumer: 0,
        partition: 0,
        span: first,
    });
    script.elect(3, false);
    let (kept, read) = (Property::AcknowledgedIsKept, Property::ReadIsKept);
    assert_eq!(
        script.violations(),
        [
            (kept, Cause::JoinedEarly, None),
            (kept, Cause::Unknown, None),
            (read, Cause::JoinedEarly, None)
        ]
    );
}

#[test]
fn idempotent_records_are_appended_once_and_in_order() {
    for (order, property) in [
        ([0, 0], Property::NoDuplicates),
        ([1, 0], Property::NoReordering),
    ] {
        for producer in [0, 1] {
            let (mut script, term) = Script::new();
            let batches = [script.send(producer), script.send(producer)];
            (0..)
                .zip(order)
                .for_each(|(offset, batch)| _ = script.append(batches[batch], term, offset, &[1]));
            assert_eq!(
                script.violations(),
                Vec::from_iter((producer == 0).then_some((property, Cause::Unknown, None)))
            );
        }
    }
}

#[test]
fn logs_that_differ_below_both_high_watermarks_are_found() {
    let (mut script, term) = Script::new();
    let unacknowledged = script.send(0);
    script.append(unacknowledged, term, 0, &[1]);
    let term = script.elect(2, false);
    script.write(0, term, 0, &[2, 3]);
    script.event(HistoryEvent::HighWatermark {
        replica: replica(2),
        offset: 1,
    });
    assert_eq!(script.violations(), []);
    script.event(HistoryEvent::HighWatermark {
        replica: replica(1),
        offset: 1,
    });
    script.remove(1, Removal::Truncation(None));
    assert_eq!(
        script.violations(),
        [(Property::LogsAgree, Cause::Unknown, None)]
    );
}

#[test]
fn recovery_is_tested_only_after_a_quiet_time() {
    let recovery = |fault_end_ms: u64, last: Option<HistoryEvent>| {
        let (mut script, _) = Script::new();
        script.event(HistoryEvent::FaultStarted);
        script.event(HistoryEvent::StatusChanged {
            partition: 0,
            status: Status {
                missing_replicas: 1,
                ..Status::default()
            },
        });
        script.now = at_ms(fault_end_ms);
        script.event(HistoryEvent::FaultEnded);
        script.now = at_ms(90_000);
        last.into_iter().for_each(|event| script.event(event));
        let found = script.checker.finish(at_ms(100_000));
        assert_eq!(
            found.violations.len(),
            usize::from(found.health.recovery == Recovery::Violated)
        );
        found.health.recovery
    };
    assert_eq!(recovery(10_000, None), Recovery::Violated);
    assert_eq!(recovery(50_000, None), Recovery::TooShort(ms(60_000)));
    assert_eq!(
        recovery(10_000, Some(HistoryEvent::BrokerStopped { broker: 3 })),
        Recovery::FaultActive
    );
    assert_eq!(
        recovery(
            10_000,
            Some(HistoryEvent::FetchedOutsideIsr {
                partition: 0,
                is_behind: true
            })
        ),
        Recovery::CatchingUp
    );
    assert_eq!(
        recovery(
            10_000,
            Some(HistoryEvent::StatusChanged {
                partition: 0,
                status: Status::default()
            })
        ),
        Recovery::Held
    );
}

#[test]
fn a_history_that_contradicts_itself_is_a_bug() {
    type Steps = fn(&mut Script, Span);
    let cases: [(Steps, Property); 4] = [
        (
            |script, _| {
                let batch = script.send(0);
                (0..2).for_each(|_| {
                    script.event(HistoryEvent::Failed {
                        batch,
                        is_uncertain: false,
                    })
                })
            },
            Property::HistoryIsConsistent,
        ),
        (
            |script, span| {
                script.event(HistoryEvent::Replicated {
                    replica: replica(1),
                    span,
                })
            },
            Property::HistoryIsConsistent,
        ),
        (
            |script, span| {
                script.event(HistoryEvent::FinalLog {
                    replica: replica(2),
                    last: Some(span),
                })
            },
            Property::HistoryIsConsistent,
        ),
        (
            |script, _| {
                script
                    .checker
                    .record(SimTime::ZERO, &HistoryEvent::FaultStarted)
            },
            Property::TimeMonotonic,
        ),
    ];
    for (steps, property) in cases {
        let (mut script, term) = Script::new();
        let span = script.write(0, term, 0, &[1]);
        steps(&mut script, span);
        assert_eq!(script.violations(), [(property, Cause::Unknown, None)]);
        assert!(property.is_self_check());
    }
}

#[test]
fn producers_with_different_acks_can_alternate_for_long() {
    let (mut script, term) = Script::new();
    for offset in 0..12_000 {
        script.write(
            u32::from(offset % 7 == 3 || offset < 1_000),
            term,
            offset,
            if offset < 1_003 { &[1, 2] } else { &[1] },
        );
    }
    script.elect(2, false);
    let losses = script.checker.finish(at_ms(100_000)).losses;
    let of = |acks| {
        losses
            .iter()
            .filter(|loss| loss.acks == acks)
            .map(|loss| loss.records)
            .sum::<u64>()
    };
    let second = (1_003..12_000).filter(|offset| offset % 7 == 3).count() as u64;
    assert_eq!((of(Acks::All), of(Acks::Leader)), (10_997 - second, second));
}
