//! The history checker on invented histories. `runner/tests/integration/history.rs` tests it on random runs.

use std::collections::BTreeSet;

use isrlab_protocol::client::Shortage;
use isrlab_protocol::profile::Defect;
use isrlab_protocol::properties::Property;
use isrlab_protocol::{Acks, History, Offset, ProduceError, StintId};
use isrlab_sim::engine::SimTime;
use isrlab_sim::event::{
    Allowance, Batch, Cause, Change, Event, Evidence, LeaderChange, LocalRoleChange, Observer,
    PartitionIndex, PartitionReplica, PartitionStatus, RecordEvent, Removal, Span, Stream,
};
use isrlab_sim::history::*;

use crate::common::*;

/// A history of one partition on brokers 1 to 3 with `min.insync.replicas=2`. Broker 1 leads at first.
struct Script {
    checker: HistoryChecker,
    stints: History,
    now: SimTime,
    sent: [u64; 2],
    epoch: i32,
    /// The broker that last began to lead.
    leader: i32,
}

fn replica(broker: i32) -> PartitionReplica {
    PartitionReplica {
        partition: PartitionIndex(0),
        broker,
    }
}

impl Script {
    /// Producer 0 is idempotent and has acks=all; producer 1 has acks=1. Returns the first stint, too.
    fn new() -> (Self, StintId) {
        Script::with_observed_commits(true)
    }

    fn with_observed_commits(observes_commits: bool) -> (Self, StintId) {
        let producer = |acks| ProducerInfo {
            mirror_sources: Default::default(),
            partitions: 0..1,
            acks,
            is_idempotent: acks == Acks::All,
            linger: ms(0),
            retry_time: ms(120_000),
            deadline: Some(DeliveryLimits {
                scan_interval: Default::default(),
                delivery_timeout: ms(120_000),
                max_block: ms(60_000),
            }),
        };
        let checker = HistoryChecker::new(CheckerConfig {
            duration: ms(100_000),
            quiet_time: ms(60_000),
            outage_threshold: ms(1_000),
            observes_commits,
            has_elr: true,
            partitions: vec![PartitionInfo {
                brokers: vec![1, 2, 3],
                min_insync_replicas: 2,
            }],
            producers: vec![producer(Acks::All), producer(Acks::Leader)],
            consumers: Vec::new(),
        });
        let mut script = Script {
            checker,
            stints: History::default(),
            now: SimTime::ZERO,
            sent: [0; 2],
            epoch: 0,
            leader: 1,
        };
        let stint = script.elect(1, false);
        (script, stint)
    }

    fn event(&mut self, event: impl Into<Event<'static>>) {
        self.now += ms(1);
        self.checker.event(self.now, &event.into());
    }

    fn elect(&mut self, broker: i32, is_unclean: bool) -> StintId {
        self.elect_by(broker, is_unclean, None)
    }

    fn elect_by(&mut self, broker: i32, unclean: bool, defect: Option<Defect>) -> StintId {
        self.choose(broker, unclean, defect);
        self.lead(broker)
    }

    /// The controller elects a broker, which has not learned of that yet.
    fn choose(&mut self, broker: i32, unclean: bool, defect: Option<Defect>) {
        self.epoch += 1;
        self.event(Change::Election(LeaderChange {
            to: Some(broker),
            unclean,
            allowed_by: unclean.then_some(Allowance::UncleanElection),
            defect,
            ..LeaderChange::default()
        }));
    }

    fn lead(&mut self, broker: i32) -> StintId {
        self.leader = broker;
        self.event(Change::Role(LocalRoleChange {
            broker,
            leads: true,
            leader_epoch: self.epoch,
            ..LocalRoleChange::default()
        }));
        self.stints.begin(StintId::EMPTY, 0, self.epoch)
    }

    fn send(&mut self, producer: u32) -> Batch {
        let (stream, first) = (
            Stream {
                producer,
                partition: PartitionIndex(0),
            },
            self.sent[producer as usize],
        );
        self.sent[producer as usize] += 1;
        self.event(RecordEvent::Sent { stream, records: 1 });
        Batch {
            stream,
            first,
            records: 1,
        }
    }

    /// The first of `brokers` appends the batch at an offset, and the others copy it.
    fn append(&mut self, batch: Batch, stint: StintId, offset: Offset, brokers: &[i32]) -> Span {
        let span = Span {
            stint,
            start: offset,
            end: offset + 1,
        };
        self.event(RecordEvent::Appended {
            replica: replica(brokers[0]),
            span,
            batch,
        });
        brokers[1..].iter().for_each(|&broker| {
            self.event(RecordEvent::Replicated {
                replica: replica(broker),
                span,
            })
        });
        span
    }

    fn write(&mut self, producer: u32, stint: StintId, offset: Offset, brokers: &[i32]) -> Span {
        let batch = self.send(producer);
        let span = self.append(batch, stint, offset, brokers);
        self.event(RecordEvent::Acknowledged { batch, retries: 0 });
        span
    }

    fn time_out(&mut self, batch: Batch) {
        self.event(RecordEvent::AttemptFailed {
            batch,
            is_uncertain: true,
            error: Some(ProduceError::RequestTimedOut),
            age_ns: 0,
        });
    }

    fn remove(&mut self, broker: i32, reason: Removal) {
        self.event(Change::LogDeleted {
            partition: PartitionIndex(0),
            broker,
            reason,
        });
    }

    fn set_high_watermark(&mut self, broker: i32, offset: Offset) {
        self.event(RecordEvent::HighWatermark {
            replica: replica(broker),
            from: None,
            offset,
            is_serving_leader: broker == self.leader,
        });
    }

    /// Returns the longest wait, rounded to whole seconds.
    fn wait_max_s(&self) -> f64 {
        let outages = self.checker.finish(at_ms(100_000)).outages;
        (outages.wait_max.as_nanos() as f64 / 1e9).round()
    }

    fn recovery(&self) -> Recovery {
        self.checker.finish(at_ms(100_000)).recovery
    }

    fn violations(&self) -> Vec<(Property, Cause, Option<Allowance>)> {
        let found = self.checker.finish(at_ms(100_000)).violations;
        found
            .iter()
            .map(|violation| (violation.property, violation.cause, violation.allowed_by))
            .collect()
    }
}

#[test]
fn a_missed_shutdown_names_its_broker() {
    let (mut script, _) = Script::new();
    script.event(Evidence::ShutdownMissed { broker: 3 });
    script.event(Evidence::ShutdownMissed { broker: 2 });

    let violations = script.checker.finish(at_ms(100_000)).violations;
    let missed = violations
        .iter()
        .filter(|violation| violation.property == Property::ControllerActs);
    let brokers: BTreeSet<_> = missed.filter_map(|violation| violation.broker).collect();
    assert_eq!(brokers, [2, 3].into());
}

#[test]
fn a_loss_is_allowed_only_by_the_three_rules() {
    let lost = |cause, allowed_by| vec![(Property::CommittedIsKept, cause, allowed_by)];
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
                script.elect_by(2, false, Some(Defect::RemovedReplicaElected));
            },
            lost(Cause::Defect(Defect::RemovedReplicaElected), None),
        ),
    ];
    for (number, (steps, expected)) in cases.into_iter().enumerate() {
        let (mut script, stint) = Script::new();
        script.write(0, stint, 0, &[1, 2]);
        steps(&mut script);
        assert_eq!(script.violations(), expected, "case {number}");
    }
}

#[test]
fn an_election_excuses_a_late_truncation_only_if_a_former_leader_lacked_the_records() {
    for (former, cause, allowed_by) in [
        (3, Cause::UncleanElection, Some(Allowance::UncleanElection)),
        (1, Cause::Unknown, None),
    ] {
        let (mut script, stint) = Script::new();
        script.write(0, stint, 0, &[1, 2]);
        script.elect(former, true);
        script.choose(2, true, None);
        script.remove(2, Removal::Truncation(None));
        script.lead(2);
        let expected = (Property::CommittedIsKept, cause, allowed_by);
        assert_eq!(script.violations(), [expected]);
    }
}

#[test]
fn destroyed_copies_allow_a_loss_but_do_not_explain_it_if_a_replica_was_intact() {
    for (exists, elected, cause) in [
        (false, 2, Cause::DiskLoss),
        (true, 2, Cause::Unknown),
        (false, 3, Cause::Unknown),
    ] {
        let (mut script, stint) = Script::new();
        script.write(0, stint, 0, if exists { &[1, 2, 3] } else { &[1, 2] });
        script.event(Evidence::IntactReplica {
            partition: PartitionIndex(0),
            exists,
        });
        script.remove(1, Removal::DiskLoss);
        script.remove(2, Removal::DiskLoss);
        script.elect(elected, false);
        let allowed = Some(Allowance::DestroyedCopies(2));
        assert_eq!(
            script.violations(),
            [(Property::CommittedIsKept, cause, allowed)]
        );
    }
}

#[test]
fn a_reassignment_is_blamed_only_for_a_forbidden_loss_before_the_isr_recovers() {
    let defect = Cause::Defect(Defect::ReassignedBelowMinIsr);
    let allowed = Some(Allowance::DestroyedCopies(2));
    for (recovers, lost_disks, cause, allowed_by) in [
        (false, &[2][..], defect, None),
        (true, &[2], Cause::DiskLoss, None),
        (false, &[1, 2], Cause::DiskLoss, allowed),
        (false, &[], Cause::Unknown, None),
    ] {
        let (mut script, stint) = Script::new();
        script.write(0, stint, 0, &[1, 2]);
        script.event(Evidence::ReassignedBelowMinIsr {
            partition: PartitionIndex(0),
        });
        let status = PartitionStatus {
            replication_factor: 3,
            is_under_min_isr: !recovers,
            ..PartitionStatus::default()
        };
        let partition = PartitionIndex(0);
        script.event(Evidence::StatusChanged { partition, status });
        for &broker in lost_disks {
            script.remove(broker, Removal::DiskLoss);
        }
        script.elect(lost_disks.last().copied().unwrap_or(3), false);
        let expected = (Property::CommittedIsKept, cause, allowed_by);
        assert_eq!(script.violations(), [expected], "{recovers} {lost_disks:?}");
    }
}

#[test]
fn a_cause_is_named_only_for_the_records_that_it_affected() {
    let (mut script, stint) = Script::new();
    let first = script.write(0, stint, 0, &[1, 2]);
    script.write(0, stint, 1, &[1, 2]);
    script.event(Evidence::AssumedReplicated {
        replica: replica(3),
        span: first,
        cause: Cause::Defect(Defect::Kafka7128),
    });
    script.event(RecordEvent::Read {
        consumer: 0,
        partition: PartitionIndex(0),
        span: first,
    });
    script.elect(3, false);
    let (kept, read) = (Property::CommittedIsKept, Property::ReadConsistent);
    assert_eq!(
        script.violations(),
        [
            (kept, Cause::Defect(Defect::Kafka7128), None),
            (kept, Cause::Unknown, None),
            (read, Cause::Defect(Defect::Kafka7128), None)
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
            let (mut script, stint) = Script::new();
            let batches = [script.send(producer), script.send(producer)];
            (0..)
                .zip(order)
                .for_each(|(offset, batch)| _ = script.append(batches[batch], stint, offset, &[1]));
            assert_eq!(
                script.violations(),
                (producer == 0)
                    .then_some((property, Cause::Unknown, None))
                    .into_iter()
                    .collect::<Vec<_>>()
            );
        }
    }
}

#[test]
fn a_new_producer_epoch_explains_only_duplicates_of_its_batches() {
    let blamed = Cause::Defect(Defect::RenumberedDuplicates);
    for (order, renumbered, property, cause) in [
        ([0, 0], 0, Property::NoDuplicates, blamed),
        ([0, 0], 1, Property::NoDuplicates, Cause::Unknown),
        ([1, 0], 0, Property::NoReordering, Cause::Unknown),
    ] {
        let (mut script, stint) = Script::new();
        let batches = [script.send(0), script.send(0)];
        script.append(batches[order[0]], stint, 0, &[1]);
        let batch = batches[renumbered];
        script.event(Evidence::Renumbered { batch });
        script.append(batches[order[1]], stint, 1, &[1]);
        assert_eq!(script.violations(), [(property, cause, None)]);
    }
}

#[test]
fn the_producer_is_not_blamed_if_a_leader_did_not_recognise_a_retry() {
    let (mut script, stint) = Script::new();
    let (batch, cause) = (script.send(0), Cause::Unknown);
    script.append(batch, stint, 0, &[1]);
    script.event(Evidence::Evaluated {
        partition: PartitionIndex(0),
        property: Property::RetryIsRecognised,
        evaluation: false.into(),
    });
    script.event(Evidence::Renumbered { batch });
    script.append(batch, stint, 1, &[1]);
    let duplicate = (Property::NoDuplicates, cause, None);
    assert_eq!(script.violations()[1], duplicate);
}

#[test]
fn a_record_is_overdue_after_its_delivery_timeout_with_or_without_an_outcome() {
    let (mut script, stint) = Script::new();
    let batch = script.send(0);
    let result = |script: &Script| {
        let findings = script.checker.finish(script.now);
        findings.evaluations.get(Property::OutcomeInTime)
    };

    // A retry does not restart the timeout.
    script.now += ms(100_000);
    script.time_out(batch);
    assert_eq!(result(&script), None);
    script.now += ms(20_000);
    assert_eq!(result(&script), Some(false.into()));

    script.append(batch, stint, 0, &[1, 2, 3]);
    script.event(RecordEvent::Acknowledged { batch, retries: 1 });
    assert_eq!(result(&script), Some(false.into()));
}

#[test]
fn each_duplicate_needs_its_own_renumbering() {
    let (mut script, stint) = Script::new();
    let batch = script.send(0);
    script.append(batch, stint, 0, &[1]);
    script.event(Evidence::LeaderEpochFell {
        stream: batch.stream,
    });
    script.event(Evidence::Renumbered { batch });
    script.append(batch, stint, 1, &[1]);
    script.append(batch, stint, 2, &[1]);
    let causes = [Cause::Defect(Defect::RebootstrapDuplicates), Cause::Unknown];
    assert_eq!(
        script.violations(),
        causes.map(|cause| (Property::NoDuplicates, cause, None))
    );
}

#[test]
fn a_lost_disk_does_not_explain_a_record_that_was_never_replicated() {
    let (mut script, stint) = Script::new();
    script.write(0, stint, 0, &[1]);
    script.remove(1, Removal::DiskLoss);
    script.elect(2, false);
    let expected = (Property::CommittedIsKept, Cause::Unknown, None);
    assert_eq!(script.violations(), [expected]);
}

#[test]
fn an_unchecked_sequence_explains_only_earlier_batches_in_the_same_log() {
    let blamed = Cause::Defect(Defect::Kafka14359);
    // Broker 1 appends batch 1 unchecked. Broker 2 may copy it, and then leads.
    for (brokers, order, property, cause) in [
        (&[1, 2][..], &[0][..], Property::NoReordering, blamed),
        (&[1, 2], &[3, 2], Property::NoReordering, Cause::Unknown),
        (&[1, 2], &[1], Property::NoDuplicates, Cause::Unknown),
        (&[1], &[2, 0], Property::NoReordering, Cause::Unknown),
    ] {
        let (mut script, stint) = Script::new();
        let batches = [0; 4].map(|producer| script.send(producer));
        script.append(batches[1], stint, 0, brokers);
        script.event(Evidence::SequenceUnchecked { batch: batches[1] });
        let stint = script.elect(2, false);
        for (offset, &batch) in (brokers.len() as Offset - 1..).zip(order) {
            script.append(batches[batch], stint, offset, &[2]);
        }
        assert_eq!(script.violations(), [(property, cause, None)]);
    }
}

#[test]
fn logs_that_differ_below_both_high_watermarks_are_found() {
    let (mut script, stint) = Script::new();
    let unacknowledged = script.send(0);
    script.append(unacknowledged, stint, 0, &[1]);
    let stint = script.elect(2, false);
    script.write(0, stint, 0, &[2, 3]);
    script.set_high_watermark(2, 1);
    assert_eq!(script.violations(), []);
    script.set_high_watermark(1, 1);
    script.remove(1, Removal::Truncation(None));
    assert_eq!(
        script.violations(),
        [(Property::NoDivergence, Cause::Unknown, None)]
    );
}

#[test]
fn a_divergence_under_a_stale_checkpoint_is_allowed_if_the_earlier_loss_was() {
    for (is_unclean, defect) in [(true, None), (true, Some(Defect::Kafka1211)), (false, None)] {
        let (mut script, stint) = Script::new();
        script.write(0, stint, 0, &[1]);
        script.set_high_watermark(1, 1);
        // Broker 1 replaces the committed record, but its checkpoint still covers that offset.
        let stint = script.elect(2, is_unclean);
        script.remove(1, Removal::Truncation(None));
        let unacknowledged = script.send(0);
        script.append(unacknowledged, stint, 0, &[2, 1]);
        script.event(Evidence::StaleCheckpoint {
            replica: replica(1),
            offset: 1,
        });
        script.set_high_watermark(1, 1);
        let stint = script.elect_by(3, false, defect);
        script.write(0, stint, 0, &[3]);
        script.set_high_watermark(3, 1);
        script.remove(1, Removal::Truncation(None));
        let found = script.violations();
        let fails = found
            .iter()
            .any(|violation| violation.0 == Property::NoDivergence && violation.2.is_none());
        assert_eq!(fails, !is_unclean, "{found:?}");
    }
}

#[test]
fn a_limit_or_a_new_backlog_excuses_a_slow_recovery() {
    let after_fault = |end_ms, at_capacity_ms: Option<u64>, fetches: &[(u64, bool)]| {
        let (mut script, _) = Script::new();
        script.event(Evidence::DisturbanceBegan);
        script.event(Evidence::StatusChanged {
            partition: PartitionIndex(0),
            status: PartitionStatus {
                missing_replicas: 1,
                ..PartitionStatus::default()
            },
        });
        let mut events = std::collections::BTreeMap::from([(end_ms, Evidence::DisturbanceEnded)]);
        for &(time_ms, is_behind) in fetches {
            let fetch = Evidence::FetchedOutsideIsr {
                partition: PartitionIndex(0),
                is_behind,
            };
            events.insert(time_ms, fetch);
        }
        for (time_ms, event) in events {
            script.now = at_ms(time_ms);
            script.event(event);
        }
        script
            .checker
            .set_at_capacity(PartitionIndex(0), at_capacity_ms.map(at_ms));
        script.checker.finish(at_ms(100_000)).recovery
    };
    let early = [(10_000, false), (50_000, false), (99_000, true)];
    assert_eq!(after_fault(5_000, None, &early), Recovery::Violated);
    assert_eq!(after_fault(39_000, None, &early), Recovery::CatchingUp);
    let recovery = |at_capacity_ms, fetches: &[_]| after_fault(0, at_capacity_ms, fetches);
    assert_eq!(recovery(None, &[(99_900, false)]), Recovery::Violated);
    assert_eq!(recovery(Some(99_000), &[]), Recovery::AtCapacity);
    assert_eq!(recovery(Some(20_000), &[]), Recovery::Violated);
    let fell_behind = [(10_000, false), (99_000, true)];
    assert_eq!(recovery(None, &fell_behind), Recovery::CatchingUp);
    let was_fenced = [(50_000, false), (51_000, false), (99_000, true)];
    assert_eq!(recovery(None, &was_fenced), Recovery::CatchingUp);
    let is_joining = [(10_000, false), (99_000, true), (99_900, false)];
    assert_eq!(recovery(None, &is_joining), Recovery::CatchingUp);
    let is_refused = [(10_000, false), (98_000, false), (99_000, true)];
    assert_eq!(recovery(None, &is_refused), Recovery::Violated);
    assert_eq!(recovery(Some(99_000), &is_refused), Recovery::Violated);
}

#[test]
fn a_limit_excuses_only_a_partition_that_waits_for_data() {
    let recovery = |status: PartitionStatus| {
        let (mut script, _) = Script::new();
        script.event(Evidence::DisturbanceBegan);
        script.event(Evidence::StatusChanged {
            partition: PartitionIndex(0),
            status,
        });
        script.event(Evidence::DisturbanceEnded);
        script.now = at_ms(100_000);
        if status.is_offline {
            script.event(Evidence::Throttled {
                partition: PartitionIndex(0),
            });
        }
        script
            .checker
            .set_at_capacity(PartitionIndex(0), Some(at_ms(99_000)));
        script.checker.finish(at_ms(100_000)).recovery
    };
    let moving = |backlog| PartitionStatus {
        reassignment_backlog: Some(backlog),
        ..PartitionStatus::default()
    };
    assert_eq!(recovery(moving(1)), Recovery::AtCapacity);
    assert_eq!(recovery(moving(0)), Recovery::Violated);
    let leaderless = PartitionStatus {
        is_leaderless: true,
        ..PartitionStatus::default()
    };
    assert_eq!(recovery(leaderless), Recovery::Violated);
    let offline = PartitionStatus {
        is_offline: true,
        ..PartitionStatus::default()
    };
    assert_eq!(recovery(offline), Recovery::Violated);
}

#[test]
fn recovery_is_tested_only_after_a_quiet_time() {
    let recovery = |fault_end_ms: u64, last: Option<Evidence>| {
        let (mut script, _) = Script::new();
        script.event(Evidence::DisturbanceBegan);
        script.event(Evidence::StatusChanged {
            partition: PartitionIndex(0),
            status: PartitionStatus {
                missing_replicas: 1,
                ..PartitionStatus::default()
            },
        });
        script.now = at_ms(fault_end_ms);
        script.event(Evidence::DisturbanceEnded);
        script.now = at_ms(90_000);
        last.into_iter().for_each(|event| script.event(event));
        let found = script.checker.finish(at_ms(100_000));
        assert_eq!(
            found.violations.len(),
            usize::from(found.recovery == Recovery::Violated)
        );
        found.recovery
    };
    assert_eq!(recovery(10_000, None), Recovery::Violated);
    assert_eq!(recovery(50_000, None), Recovery::TooShort);
    assert_eq!(
        recovery(10_000, Some(Evidence::StoppedByFault { broker: 3 })),
        Recovery::FaultActive
    );
    assert_eq!(
        recovery(
            10_000,
            Some(Evidence::FetchedOutsideIsr {
                partition: PartitionIndex(0),
                is_behind: true
            })
        ),
        Recovery::CatchingUp
    );
    assert_eq!(
        recovery(
            10_000,
            Some(Evidence::StatusChanged {
                partition: PartitionIndex(0),
                status: PartitionStatus::default()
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
                    script.event(RecordEvent::Failed {
                        batch,
                        is_uncertain: false,
                        error: None,
                        age_ns: 0,
                    })
                })
            },
            Property::HistoryAddsUp,
        ),
        (
            |script, span| {
                script.event(RecordEvent::Replicated {
                    replica: replica(1),
                    span,
                })
            },
            Property::HistoryAddsUp,
        ),
        (
            |script, span| {
                script.event(Evidence::FinalLog {
                    replica: replica(2),
                    last: Some(span),
                })
            },
            Property::HistoryAddsUp,
        ),
        (
            |script, _| {
                script
                    .checker
                    .event(SimTime::ZERO, &Evidence::DisturbanceBegan.into())
            },
            Property::TimeMovesForward,
        ),
    ];
    for (steps, property) in cases {
        let (mut script, stint) = Script::new();
        let span = script.write(0, stint, 0, &[1]);
        steps(&mut script, span);
        assert_eq!(script.violations(), [(property, Cause::Unknown, None)]);
        assert!(property.is_self_check());
    }
}

#[test]
fn producers_with_different_acks_can_alternate_for_long() {
    let (mut script, stint) = Script::new();
    for offset in 0..12_000 {
        script.write(
            u32::from(offset % 7 == 3 || offset < 1_000),
            stint,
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

#[test]
fn a_partition_has_recovered_only_if_it_commits_valid_records() {
    // The fault ends at 0 s, the quiet time is 60 s, and the run ends at 100 s.
    let recovery = |offers_ms: &[u64], offer: &dyn Fn(&mut Script, StintId)| {
        let (mut script, stint) = Script::new();
        script.event(Evidence::DisturbanceBegan);
        script.event(Evidence::DisturbanceEnded);
        for &at in offers_ms {
            script.now = at_ms(at);
            offer(&mut script, stint);
        }
        script.recovery()
    };
    let waits = |script: &mut Script, _| _ = script.send(0);
    assert_eq!(recovery(&[39_000], &waits), Recovery::AwaitingCommit);
    assert_eq!(recovery(&[99_900], &waits), Recovery::Held);

    let is_only_acknowledged =
        |script: &mut Script, stint| _ = script.write(1, stint, 0, &[1, 2, 3]);
    let is_committed = |script: &mut Script, stint| {
        is_only_acknowledged(script, stint);
        script.set_high_watermark(1, 1);
    };
    assert_eq!(
        recovery(&[39_000], &is_only_acknowledged),
        Recovery::Violated
    );
    assert_eq!(
        recovery(&[41_000], &is_only_acknowledged),
        Recovery::AwaitingCommit
    );
    assert_eq!(recovery(&[39_000], &is_committed), Recovery::Held);

    let fails = |error| {
        move |script: &mut Script, _| {
            let batch = script.send(0);
            script.event(RecordEvent::Failed {
                batch,
                is_uncertain: false,
                error: Some(error),
                age_ns: 0,
            });
        }
    };
    let (refused, invalid) = (
        fails(ProduceError::NotLeaderOrFollower),
        fails(ProduceError::MessageTooLarge),
    );
    assert_eq!(recovery(&[10_000, 90_000], &refused), Recovery::Violated);
    assert_eq!(recovery(&[10_000], &refused), Recovery::AwaitingCommit);
    let expires = fails(ProduceError::RequestTimedOut);
    assert_eq!(
        recovery(&[10_000, 90_000], &expires),
        Recovery::AwaitingCommit
    );
    assert_eq!(recovery(&[10_000, 90_000], &invalid), Recovery::Held);
}

#[test]
fn only_its_own_write_ends_the_refusals_of_a_producer() {
    // Producer 0 is refused at 10 s and at `last_ms`. The quiet time is 60 s. `writer` commits a record after each refusal.
    let recovery = |error, last_ms, writer| {
        let (mut script, stint) = Script::new();
        script.event(Evidence::DisturbanceBegan);
        script.event(Evidence::DisturbanceEnded);

        for (offset, refused_ms) in [(0, 10_000), (1, last_ms)] {
            script.now = at_ms(refused_ms);
            let batch = script.send(0);
            script.event(RecordEvent::Failed {
                batch,
                is_uncertain: false,
                error: Some(error),
                age_ns: 0,
            });
            script.write(writer, stint, offset, &[1, 2, 3]);
            script.set_high_watermark(1, offset + 1);
        }
        script.recovery()
    };

    for error in [
        ProduceError::OutOfOrderSequenceNumber,
        ProduceError::NotEnoughReplicas,
    ] {
        assert_eq!(recovery(error, 70_000, 1), Recovery::Violated);
        assert_eq!(recovery(error, 69_999, 1), Recovery::Held);
        assert_eq!(recovery(error, 70_000, 0), Recovery::Held);
    }
    assert_eq!(
        recovery(ProduceError::MessageTooLarge, 70_000, 1),
        Recovery::Held
    );
}

#[test]
fn a_high_watermark_over_committed_records_shows_no_recovery() {
    // Broker 1 commits offset 0, and never offset 1. At 90 s, the high watermark of `broker` rises from 0 to 1.
    let recovery = |broker| {
        let (mut script, stint) = Script::new();
        script.event(Evidence::DisturbanceBegan);
        script.write(1, stint, 0, &[1, 2, 3]);
        script.set_high_watermark(1, 1);
        script.write(1, stint, 1, &[1]);
        script.event(Evidence::DisturbanceEnded);
        script.now = at_ms(90_000);
        script.set_high_watermark(broker, 0);
        script.set_high_watermark(broker, 1);
        script.recovery()
    };
    assert_eq!([1, 2].map(recovery), [Recovery::Violated; 2]);
}

#[test]
fn a_lost_record_shows_neither_a_recovery_nor_a_stall() {
    let (mut script, stint) = Script::new();
    script.event(Evidence::DisturbanceBegan);
    script.write(1, stint, 0, &[1, 2, 3]);
    script.write(1, stint, 1, &[1]);
    script.set_high_watermark(1, 1);
    let stint = script.elect(2, false);
    script.set_high_watermark(2, 1);
    script.event(Evidence::DisturbanceEnded);
    assert_eq!(script.recovery(), Recovery::AwaitingCommit);

    // This record has waited for 2 s, and not since the last commit.
    script.now = at_ms(98_000);
    script.write(1, stint, 1, &[2]);
    assert_eq!(script.recovery(), Recovery::AwaitingCommit);
}

#[test]
fn only_a_commit_outweighs_a_lost_record() {
    let (mut script, stint) = Script::new();
    script.event(Evidence::DisturbanceBegan);
    script.write(1, stint, 0, &[1]);
    let stint = script.elect(2, false);
    script.event(Evidence::DisturbanceEnded);
    // This record is not late when the run ends.
    script.now = at_ms(99_800);
    script.write(1, stint, 0, &[2, 3]);
    assert_eq!(script.recovery(), Recovery::AwaitingCommit);

    script.set_high_watermark(2, 1);
    assert_eq!(script.recovery(), Recovery::Held);
}

#[test]
fn a_record_waits_until_a_leader_has_it_below_its_high_watermark() {
    let (mut script, stint) = Script::new();
    script.write(1, stint, 0, &[1, 2]);
    script.now = at_ms(10_000);
    script.set_high_watermark(2, 1);
    assert_eq!(script.wait_max_s(), 100.0);

    // The follower's high watermark does not move when it is elected.
    script.now = at_ms(30_000);
    script.elect(2, false);
    script.set_high_watermark(2, 1);
    assert_eq!(script.wait_max_s(), 30.0);
}

#[test]
fn a_record_waits_for_a_late_copy_that_the_next_leader_has() {
    // The checker merges long lists of uncommitted records.
    for later_records in [0, 5_000] {
        let (mut script, old_stint) = Script::new();
        let stint = script.elect(2, false);
        script.write(1, stint, 0, &[2]);
        let batch = script.send(1);
        script.time_out(batch);
        script.append(batch, stint, 1, &[2]);
        script.event(RecordEvent::Acknowledged { batch, retries: 1 });
        for index in 0..later_records {
            script.write(1, stint, 2 + index, &[2]);
        }
        // The old leader wakes from a pause, and reads the first attempt.
        script.append(batch, old_stint, 0, &[1]);
        script.now = at_ms(30_000);
        script.elect(1, false);
        script.now = at_ms(50_000);
        script.set_high_watermark(1, 1);
        assert_eq!(script.wait_max_s(), 50.0, "{later_records} later records");
    }
}

#[test]
fn a_record_that_survives_waits_although_later_ones_are_lost() {
    // The checker merges long lists of uncommitted records.
    for lost_records in [1, 5_000] {
        let (mut script, stint) = Script::new();
        script.write(1, stint, 0, &[1, 2]);
        script.write(1, stint, 1, &[1, 2]);
        for index in 0..lost_records {
            script.write(1, stint, 2 + index, &[1]);
        }
        script.set_high_watermark(1, 1);
        script.now = at_ms(30_000);
        script.elect(2, false);
        script.now = at_ms(50_000);
        script.set_high_watermark(2, 2);
        assert_eq!(script.wait_max_s(), 50.0, "{lost_records} lost records");
    }
}

#[test]
fn lost_records_start_a_series_although_others_of_their_burst_survive() {
    let (mut script, stint) = Script::new();
    for offset in 0..4096 {
        script.now = SimTime::ZERO;
        script.write(1, stint, offset, if offset == 0 { &[1, 2] } else { &[1] });
    }
    // This record makes the checker merge the burst.
    script.now = at_ms(20_000);
    script.write(1, stint, 4096, &[1]);
    script.elect(2, false);
    script.set_high_watermark(2, 1);
    let batch = script.send(1);
    script.now = at_ms(90_000);
    script.event(RecordEvent::Failed {
        batch,
        is_uncertain: false,
        error: None,
        age_ns: 0,
    });
    assert_eq!(script.wait_max_s(), 90.0);
}

#[test]
fn a_part_of_a_split_batch_waits_although_another_has_failed() {
    let (mut script, stint) = Script::new();
    let parts = [script.send(1), script.send(1)];
    script.time_out(Batch {
        records: 2,
        ..parts[0]
    });
    script.event(RecordEvent::Failed {
        batch: parts[0],
        is_uncertain: false,
        error: None,
        age_ns: 0,
    });
    script.append(parts[1], stint, 0, &[1, 2]);
    script.event(RecordEvent::Acknowledged {
        batch: parts[1],
        retries: 1,
    });
    script.now = at_ms(30_000);
    script.elect(2, false);
    script.now = at_ms(50_000);
    script.set_high_watermark(2, 1);
    assert_eq!(script.wait_max_s(), 50.0);
}

#[test]
fn a_recent_commit_outweighs_a_refused_record() {
    let recovery = |commit_ms| {
        let (mut script, stint) = Script::new();
        script.event(Evidence::DisturbanceBegan);
        script.event(Evidence::DisturbanceEnded);
        script.now = at_ms(commit_ms);
        script.write(0, stint, 0, &[1, 2, 3]);
        script.set_high_watermark(1, 1);
        let stream = Stream {
            producer: 0,
            partition: PartitionIndex(0),
        };
        script.event(RecordEvent::Blocked {
            stream,
            records: 1,
            shortage: Shortage::Memory,
        });
        script.event(RecordEvent::Refused { stream, records: 1 });
        script.recovery()
    };
    assert_eq!(recovery(98_000), Recovery::AwaitingCommit);
    assert_eq!(recovery(99_500), Recovery::Held);
}

#[test]
fn a_lost_response_to_a_committed_record_hides_no_recovery() {
    let (mut script, stint) = Script::new();
    script.event(Evidence::DisturbanceBegan);
    let batch = script.send(0);
    script.append(batch, stint, 0, &[1, 2, 3]);
    script.set_high_watermark(1, 1);
    script.event(RecordEvent::AttemptFailed {
        batch,
        is_uncertain: true,
        error: Some(ProduceError::NetworkException),
        age_ns: 0,
    });
    script.event(Evidence::DisturbanceEnded);
    script.event(RecordEvent::Acknowledged { batch, retries: 1 });
    assert_eq!(script.recovery(), Recovery::Held);
}

#[test]
fn in_a_real_run_only_an_acknowledgement_shows_recovery() {
    let (mut script, stint) = Script::with_observed_commits(false);
    script.event(Evidence::DisturbanceBegan);
    script.write(0, stint, 0, &[1, 2, 3]);
    script.event(Evidence::DisturbanceEnded);
    let batch = script.send(0);
    // The high watermarks are read only at the end.
    script.now = at_ms(99_900);
    script.set_high_watermark(1, 1);
    assert_eq!(script.recovery(), Recovery::AwaitingCommit);

    script.append(batch, stint, 1, &[1, 2, 3]);
    script.event(RecordEvent::Acknowledged { batch, retries: 0 });
    assert_eq!(script.recovery(), Recovery::Held);
}
