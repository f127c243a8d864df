//! Tests the checking of real runs with invented observations of two brokers.
//!
//! Times are seconds, and broker 1 leads first. Most tests change a few fields of [`second_record_lost`].
//! Negative keys belong to the warm-up.

use isrlab_protocol::properties::Property;
use isrlab_scenarios::Scenario;
use isrlab_sim::event::{Allowance, Cause};

use super::*;

/// The first second of the year 2000.
const START_MS: i64 = 946_684_800_000;

// Changes of the partition, as the controller logs them.
const FAILOVER: &str = "isr: [1, 2] -> [2], leader: 1 -> 2, leaderEpoch: 0 -> 1";
const SHRINK: &str = "isr: [1, 2] -> [1]";
const UNCLEAN: &str = "isr: [1] -> [2], leader: 1 -> 2, leaderEpoch: 0 -> 1";

/// One line of the clients' output.
#[derive(Clone, Copy)]
enum Line {
    Sent { key: Key, at: i64 },
    Ack { key: Key, at: i64, offset: Offset },
    Read { key: Key, at: i64, offset: Offset },
    TimedOut { key: Key, at: i64 },
}

impl Line {
    /// Returns the text that `Clients.java` prints, for partition 0 and consumer 0.
    fn text(self) -> String {
        let ms = |second: i64| START_MS + second * 1_000;
        match self {
            Line::Sent { key, at } => format!("sent 0 {key} {} ", ms(at)),
            Line::Ack { key, at, offset } => format!("ack 0 {key} {} {offset}", ms(at)),
            Line::Read { key, at, offset } => format!("read 0 {key} {} 0 {offset}", ms(at)),
            Line::TimedOut { key, at } => format!("failed 0 {key} {} timeout", ms(at)),
        }
    }
}

/// The settings and the observations of one run.
#[derive(Default)]
struct Case<'a> {
    settings: &'a str,
    acks: &'a str,
    clients: &'a [Line],
    /// The time and the text of each change by the controller.
    changes: &'a [(i64, &'a str)],
    /// The time, the broker and the offset of each start of a leader after the first.
    leader_starts: &'a [(i64, i32, Offset)],
    /// The time, the kind and the broker of each action of the harness.
    actions: &'a [(i64, Action, i32)],
    /// The keys in the final logs of brokers 1 and 2.
    logs: [&'a [Key]; 2],
}

impl Case<'_> {
    fn plan(&self) -> RealRunPlan {
        let Case { settings, acks, .. } = self;
        let text = format!(
            "title = 't'\nduration = '50s'\nbrokers = 2\nsettings = {{ {settings} }}\nconsumer = [{{ name = 'c' }}]\n\
             topic = [{{ name = 't', replicas = [1, 2] }}]\nproducer = [{{ name = 'p', rate = '1/s', acks = '{acks}' }}]"
        );
        let scenario = Scenario::parse(&text, "t").unwrap();
        RealRunPlan::new(&scenario, &"4.4.0".parse().unwrap()).unwrap()
    }

    /// Writes the log lines of the controller and of the leaders, and parses them.
    fn metadata(&self) -> PartitionMetadata {
        let time = |second: i64| format!("[2000-01-01 00:00:{second:02},000]");
        let mut metadata = PartitionMetadata::new(&[1, 2]);
        let log: String = (1..)
            .zip(self.changes)
            .map(|(epoch, (at, change))| {
                let epochs = format!("partitionEpoch: {} -> {epoch}", epoch - 1);
                format!(
                    "{} DEBUG partition change for t-0 with topic ID x: {change}, {epochs}\n",
                    time(*at)
                )
            })
            .collect();

        // The second half is the replay of a restarted controller.
        metadata.add_controller_log("t-0", &log.repeat(2));
        assert_eq!(metadata.states.len(), 1 + self.changes.len());

        for (epoch, &(at, broker, offset)) in (1..).zip(self.leader_starts) {
            let line = format!(
                "{} INFO [Broker id={broker}] Leader t-0 starts at leader epoch {epoch} from offset {offset} with",
                time(at)
            );
            metadata.add_broker_log("t-0", broker, &line);
        }
        metadata
    }

    /// Runs the history checker, and asserts that the table of offsets agrees with it.
    fn check(&self) -> Findings {
        let plan = self.plan();
        let metadata = self.metadata();
        let lines = self.clients.iter().map(|line| line.text());
        let actions = self
            .actions
            .iter()
            .map(|&(at, action, broker)| RecordedAction {
                at_ms: at * 1_000,
                action,
                target: format!("broker {broker}"),
                inactive_until_ms: None,
            });
        let final_log = |keys: &[Key]| FinalLog {
            records: (0..).zip(keys.iter().copied()).collect(),
            high_watermark: keys.len() as Offset,
        };
        let observations = Observations {
            window: START_MS..START_MS + 50_000,
            clients: &ClientOutput(lines.collect()),
            actions: &actions.into_iter().collect::<Vec<_>>(),
            metadata: &[metadata],
            final_logs: &[(1..).zip(self.logs.map(final_log)).collect()],
        };

        let findings = check(&plan, &observations);
        assert_eq!(findings.self_check_failure(), None);
        let table = offsets(&plan, &observations);
        assert_eq!(
            [",lost,", ",duplicated,"].map(|kind| table.matches(kind).count() as u64),
            [findings.records.lost, findings.records.duplicated]
        );
        findings
    }

    /// Returns the number of records, the cause and the allowance of each loss.
    fn losses(&self) -> Vec<(u64, Cause, Option<Allowance>)> {
        self.check()
            .losses
            .into_iter()
            .map(|loss| (loss.records, loss.cause, loss.allowed_by))
            .collect()
    }

    fn violated(&self) -> BTreeSet<Property> {
        self.check()
            .forbidden()
            .map(|violation| violation.property)
            .collect()
    }
}

/// After a record of the warm-up, the new leader has the first of two acknowledged records.
fn second_record_lost() -> Case<'static> {
    Case {
        acks: "all",
        clients: &[
            Line::Sent { key: 0, at: 1 },
            Line::Ack {
                key: 0,
                at: 1,
                offset: 1,
            },
            Line::Sent { key: 1, at: 5 },
            Line::Ack {
                key: 1,
                at: 5,
                offset: 2,
            },
        ],
        changes: &[(10, FAILOVER)],
        leader_starts: &[(10, 2, 2)],
        logs: [&[-1, 0], &[-1, 0]],
        ..Case::default()
    }
}

#[test]
fn a_loss_is_allowed_only_by_a_setting() {
    assert_eq!(second_record_lost().losses(), [(1, Cause::Unknown, None)]);
    let acks_one = Case {
        acks: "1",
        ..second_record_lost()
    };
    assert_eq!(
        acks_one.losses(),
        [(1, Cause::AcksOne, Some(Allowance::AcksOne))]
    );
    let replaced_leader = Case {
        clients: &[
            Line::Sent { key: 1, at: 15 },
            Line::Ack {
                key: 1,
                at: 15,
                offset: 2,
            },
        ],
        ..acks_one
    };
    assert_eq!(replaced_leader.losses(), acks_one.losses());

    let last_known_leader = Case {
        changes: &[(3, SHRINK), (10, UNCLEAN)],
        ..second_record_lost()
    };
    assert_eq!(last_known_leader.losses(), [(1, Cause::Unknown, None)]);
    let unclean = Case {
        settings: "'unclean.leader.election.enable' = true",
        ..last_known_leader
    };
    let allowed = [(1, Cause::UncleanElection, Some(Allowance::UncleanElection))];
    assert_eq!(unclean.losses(), allowed);
    let late_response = Case {
        clients: &[
            Line::Sent { key: 1, at: 5 },
            Line::Ack {
                key: 1,
                at: 20,
                offset: 2,
            },
        ],
        ..unclean
    };
    assert_eq!(late_response.losses(), allowed);
}

#[test]
fn lost_disks_allow_a_loss_from_min_isr_on() {
    let one_disk = Case {
        settings: "'min.insync.replicas' = 2",
        actions: &[(7, Action::LoseDisk, 2)],
        leader_starts: &[(10, 2, 0)],
        logs: [&[], &[]],
        ..second_record_lost()
    };
    assert_eq!(one_disk.losses(), [(2, Cause::DiskLoss, None)]);
    let both_disks = Case {
        actions: &[(7, Action::LoseDisk, 2), (8, Action::LoseDisk, 1)],
        ..one_disk
    };
    assert_eq!(
        both_disks.losses(),
        [(2, Cause::DiskLoss, Some(Allowance::DestroyedCopies(2)))]
    );
}

#[test]
fn a_follower_keeps_the_records_while_no_broker_leads() {
    let offline = Case {
        changes: &[],
        leader_starts: &[],
        actions: &[(7, Action::LoseDisk, 1)],
        logs: [&[], &[-1, 0, 1]],
        ..second_record_lost()
    };
    assert_eq!(offline.check().records.kept, 2);
}

#[test]
fn a_record_that_moved_is_kept_but_its_read_is_lost() {
    let moved = Case {
        clients: &[
            Line::Sent { key: 0, at: 1 },
            Line::Read {
                key: 0,
                at: 2,
                offset: 0,
            },
            Line::Ack {
                key: 0,
                at: 3,
                offset: 0,
            },
        ],
        leader_starts: &[(10, 2, 0)],
        logs: [&[-1, 0], &[-1, 0]],
        ..second_record_lost()
    };
    assert_eq!(moved.violated(), [Property::ReadConsistent].into());
}

#[test]
fn reads_of_the_warm_up_are_not_counted() {
    let clients = &[
        Line::Sent { key: -1, at: 0 },
        Line::Sent { key: 0, at: 1 },
        Line::Read {
            key: -1,
            at: 2,
            offset: 0,
        },
        Line::Read {
            key: 0,
            at: 2,
            offset: 1,
        },
    ];
    let case = Case {
        clients,
        ..second_record_lost()
    };
    assert_eq!(case.check().reads.read, 1);
}

#[test]
fn the_final_logs_show_duplicates_reordering_and_divergence() {
    let with = |logs| {
        Case {
            logs,
            leader_starts: &[(10, 2, 3)],
            ..second_record_lost()
        }
        .violated()
    };
    assert_eq!(with([&[-1, 0, 1], &[-1, 0, 1]]), [].into());
    assert_eq!(
        with([&[-1, 0, 1], &[-1, 0, 1, 1]]),
        [Property::NoDuplicates].into()
    );
    assert_eq!(
        with([&[-1, 1, 0], &[-1, 1, 0]]),
        [Property::NoReordering].into()
    );
    assert_eq!(
        with([&[-2, 0, 1], &[-1, 0, 1]]),
        [Property::NoDivergence].into()
    );
}

#[test]
fn each_record_with_acks_0_has_one_outcome() {
    let case = Case {
        acks: "0",
        clients: &[
            Line::Sent { key: 0, at: 1 },
            Line::Ack {
                key: 0,
                at: 1,
                offset: -1,
            },
            Line::Sent { key: 1, at: 2 },
            Line::Ack {
                key: 1,
                at: 2,
                offset: -1,
            },
            Line::Sent { key: 2, at: 3 },
            Line::TimedOut { key: 2, at: 4 },
            Line::Sent { key: 3, at: 49 },
        ],
        ..second_record_lost()
    };
    let counts = case.check().records;
    assert_eq!(
        [counts.kept, counts.lost, counts.failed, counts.pending],
        [1; 4]
    );
}

/// Returns `recovers` for a producer whose record of each second times out.
/// The logs have those before `stored_until`, and the leader logs a sequence error in each second of `refused`.
fn recovery_without_acks(stored_until: Key, refused: Range<i64>) -> Recovery {
    let case = Case {
        acks: "all",
        ..Case::default()
    };
    let mut plan = case.plan();
    plan.checker.quiet_time = isrlab_sim::engine::SimDuration::from_secs(20);

    let mut metadata = case.metadata();
    let log: String = refused.map(|second| {
        format!(
            "[2000-01-01 00:00:{second:02},000] ERROR Error processing append operation on partition id:t-0 (x)\n\
             org.apache.kafka.common.errors.OutOfOrderSequenceException: Out of order sequence number\n"
        )
    }).collect();
    metadata.add_broker_log("t-0", 1, &log);

    let lines = (0..50).map(|key| Line::TimedOut { key, at: key }.text());
    let final_log = || FinalLog {
        records: (0..stored_until).map(|key| (key, key)).collect(),
        high_watermark: 0,
    };
    let observations = Observations {
        window: START_MS..START_MS + 50_000,
        clients: &ClientOutput(lines.collect()),
        actions: &[],
        metadata: &[metadata],
        final_logs: &[BTreeMap::from([(1, final_log()), (2, final_log())])],
    };

    let mut findings = Findings::default();
    findings.excuse_recovery(Recovery::AwaitingCommit);
    judge_by_appends(&plan, &observations, &mut findings);
    findings.recovery
}

#[test]
fn appends_and_refusals_decide_a_recovery_without_acknowledgements() {
    assert_eq!(recovery_without_acks(50, 0..0), Recovery::Held);
    assert_eq!(recovery_without_acks(10, 10..50), Recovery::Violated);

    // The producer's own timeouts can explain missing records, and earlier refusals have ended.
    assert_eq!(recovery_without_acks(10, 0..0), Recovery::AwaitingCommit);
    assert_eq!(recovery_without_acks(40, 0..50), Recovery::AwaitingCommit);
}

/// Broker 2 has stopped for good. Broker 1 loses its disk with the only other copies, and leads again.
fn leader_with_new_disk() -> Case<'static> {
    Case {
        acks: "all",
        clients: &[
            Line::Sent { key: 0, at: 1 },
            Line::Ack {
                key: 0,
                at: 1,
                offset: 1,
            },
            Line::Sent { key: 1, at: 25 },
            Line::Ack {
                key: 1,
                at: 25,
                offset: 0,
            },
        ],
        changes: &[
            (3, "isr: [1, 2] -> [1], elr: [] -> [2]"),
            (10, "isr: [1] -> [], leader: 1 -> -1, leaderEpoch: 0 -> 1"),
            (15, "directories: [a, b] -> [c, b], elr: [2] -> []"),
            (20, "isr: [] -> [1], leader: -1 -> 1, leaderEpoch: 1 -> 2"),
        ],
        leader_starts: &[(20, 1, 0)],
        actions: &[(5, Action::LoseDisk, 1)],
        logs: [&[1], &[-1, 0]],
        ..Case::default()
    }
}

#[test]
fn a_stopped_replica_may_keep_records_of_the_warm_up_whose_loss_is_allowed() {
    assert_eq!(leader_with_new_disk().violated(), [].into());
}

#[test]
fn a_loss_after_a_report_has_cleared_the_elr_names_that_bug_and_no_truncation() {
    let case = Case {
        settings: "'min.insync.replicas' = 2",
        ..leader_with_new_disk()
    };
    let bug = Cause::Defect(Defect::NewDiskClearsElr);
    assert_eq!(case.losses(), [(1, bug, None)]);
    assert_eq!(case.check().losses[0].passed_over, None);
}

#[test]
fn a_report_is_not_blamed_for_a_member_of_the_elr_that_restarted_uncleanly() {
    let case = Case {
        settings: "'min.insync.replicas' = 2",
        actions: &[
            (2, Action::Kill, 2),
            (5, Action::LoseDisk, 1),
            (18, Action::Start, 2),
        ],
        ..leader_with_new_disk()
    };
    let (_, cause, _) = case.losses()[0];
    assert_ne!(cause, Cause::Defect(Defect::NewDiskClearsElr));
}

#[test]
fn only_the_report_of_a_candidate_explains_a_partition_without_a_leader() {
    let cause_after = |report| {
        let changes = &[(3, SHRINK), (10, "leader: 1 -> -1"), (15, report)];
        let case = Case {
            changes,
            ..Case::default()
        };
        case.metadata().stalled_by_new_disk()
    };
    assert_eq!(
        cause_after("directories: [a, b] -> [c, b]"),
        Some(Defect::NewDiskNotElected)
    );
    assert_eq!(cause_after("directories: [a, b] -> [a, c]"), None);
}

#[test]
fn a_report_that_removes_another_broker_from_the_elr_explains_a_partition_without_a_leader() {
    let case = Case {
        changes: &[
            (3, "isr: [1, 2] -> [], leader: 1 -> -1, elr: [] -> [1]"),
            (15, "directories: [a, b] -> [a, c], elr: [1] -> []"),
        ],
        ..Case::default()
    };
    let cause = case.metadata().stalled_by_new_disk();
    assert_eq!(cause, Some(Defect::NewDiskClearsElr));
}
