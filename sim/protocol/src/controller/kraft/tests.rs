//! Tests the KRaft controller.
//!
//! `invariants_hold` applies random requests in each release, and checks the state after each of them.
//! The other tests each show one rule or defect.

use crate::TimeMs;
use proptest::prelude::*;
use proptest::sample::select;

use super::*;
use crate::properties::Property;

const BROKERS: u16 = 5;

/// A request to the controller, or a wait in milliseconds.
#[derive(Clone, Debug)]
enum Op {
    Wait(i64),
    Heartbeat {
        broker: u16,
        want_fence: bool,
        want_shut_down: bool,
    },
    Restart {
        broker: u16,
        was_clean: bool,
    },
    RegisterAgain(u16),
    Unregister(u16),
    FailOver,
    AlterPartition {
        partition: u32,
        /// The proposed ISR, with one bit for each broker. The leader is always added.
        isr: u8,
    },
    Elect(u32, ManualElection),
    Reassign(u32, Vec<u16>),
    Cancel(u32),
    Set(TopicSetting),
}

fn op() -> impl Strategy<Value = Op> {
    let broker = 0..BROKERS;
    let partition = 0..4u32;
    let rarely = prop::bool::weighted(0.1);
    let replicas = Just((0..BROKERS).collect::<Vec<_>>()).prop_shuffle();
    let setting = prop_oneof![
        prop::option::of(1..4u32).prop_map(TopicSetting::MinInsyncReplicas),
        prop::option::of(any::<bool>()).prop_map(TopicSetting::UncleanLeaderElection),
    ];

    prop_oneof![
        3 => (0..5_000i64).prop_map(Op::Wait),
        12 => (broker.clone(), rarely, rarely).prop_map(|(broker, want_fence, want_shut_down)| {
            Op::Heartbeat { broker, want_fence, want_shut_down }
        }),
        3 => (broker.clone(), any::<bool>()).prop_map(|(broker, was_clean)| Op::Restart { broker, was_clean }),
        1 => broker.clone().prop_map(Op::RegisterAgain),
        1 => broker.prop_map(Op::Unregister),
        1 => Just(Op::FailOver),
        8 => (partition.clone(), 0..32u8).prop_map(|(partition, isr)| Op::AlterPartition { partition, isr }),
        2 => (partition.clone(), select(vec![ManualElection::Preferred, ManualElection::Unclean]))
            .prop_map(|(partition, election)| Op::Elect(partition, election)),
        2 => (partition.clone(), replicas, 1..5usize).prop_map(|(partition, mut replicas, count)| {
            replicas.truncate(count);
            Op::Reassign(partition, replicas)
        }),
        1 => partition.prop_map(Op::Cancel),
        1 => setting.prop_map(Op::Set),
    ]
}

fn released_rules() -> impl Strategy<Value = KraftRules> {
    let versions = [
        (3, 3),
        (3, 5),
        (3, 6),
        (3, 7),
        (3, 8),
        (3, 9),
        (4, 0),
        (4, 1),
        (4, 3),
    ];
    select(
        versions
            .map(|(major, minor)| KraftRules::of(major, minor).unwrap())
            .to_vec(),
    )
}

/// A controller with a clock, which the tests drive in place of its brokers.
struct Cluster {
    controller: KraftController,
    now_ms: i64,
    incarnation: u32,
}

impl Cluster {
    /// Starts all brokers. Partitions 0 and 1 are on brokers 0 to 2, partition 2 is on broker 0, and
    /// partition 3 is on brokers 1 and 2.
    fn new(rules: KraftRules) -> Cluster {
        let controller = KraftController::new(rules, ControllerSettings::default());
        let mut cluster = Cluster {
            controller,
            now_ms: 0,
            incarnation: 0,
        };
        for broker in 0..BROKERS {
            cluster.restart(broker, false);
            cluster.keep_alive(broker);
        }

        let replicas: Vec<BrokerIndex> = (0..3).map(BrokerIndex).collect();
        let settings = TopicSettings {
            min_insync_replicas: Some(2),
            ..Default::default()
        };
        cluster
            .controller
            .create_topic(&[&replicas, &replicas], settings)
            .unwrap();
        for replicas in [&replicas[..1], &replicas[1..]] {
            cluster
                .controller
                .create_topic(&[replicas], TopicSettings::default())
                .unwrap();
        }
        cluster
    }

    fn restart(&mut self, broker: u16, was_clean: bool) {
        self.incarnation += 1;
        let known = self.controller.broker(BrokerIndex(broker));
        let previous_epoch = known.filter(|_| was_clean).map(|known| known.epoch);
        let registration = BrokerRegistration {
            directory: Default::default(),
            broker: BrokerIndex(broker),
            incarnation: self.incarnation,
            previous_epoch,
        };
        let _ = self
            .controller
            .register_broker(TimeMs(self.now_ms), &registration);
    }

    /// Sends a heartbeat that asks to be unfenced.
    fn keep_alive(&mut self, broker: u16) {
        self.heartbeat(broker, false, false);
    }

    /// Sends a heartbeat that asks to be fenced.
    fn fence(&mut self, broker: u16) {
        self.heartbeat(broker, true, false);
    }

    fn heartbeat(&mut self, broker: u16, want_fence: bool, want_shut_down: bool) {
        let broker = BrokerIndex(broker);
        let Some(epoch) = self.controller.broker(broker).map(|state| state.epoch) else {
            return;
        };
        let metadata_offset = self.controller.next_offset() - 1;
        let heartbeat = BrokerHeartbeat {
            broker,
            epoch,
            metadata_offset,
            want_fence,
            want_shut_down,
        };
        let must_allow_shutdown = self.controller.must_allow_shutdown(&heartbeat);
        let response = self.controller.heartbeat(TimeMs(self.now_ms), &heartbeat);
        assert!(!must_allow_shutdown || response.is_ok_and(|response| response.should_shut_down));
        assert!(response.is_ok() || !self.controller.faults.is_empty());
    }

    fn apply(&mut self, op: &Op) {
        let controller = &mut self.controller;
        match op {
            Op::Wait(ms) => self.now_ms += ms,
            Op::Heartbeat {
                broker,
                want_fence,
                want_shut_down,
            } => {
                self.heartbeat(*broker, *want_fence, *want_shut_down);
            }
            Op::Restart { broker, was_clean } => self.restart(*broker, *was_clean),
            Op::RegisterAgain(broker) => {
                let broker = BrokerIndex(*broker);
                let Some(incarnation) = controller.broker(broker).map(|state| state.incarnation)
                else {
                    return;
                };
                let registration = BrokerRegistration {
                    directory: Default::default(),
                    broker,
                    incarnation,
                    previous_epoch: None,
                };
                controller
                    .register_broker(TimeMs(self.now_ms), &registration)
                    .unwrap();
            }
            Op::Unregister(broker) => _ = controller.unregister_broker(BrokerIndex(*broker)),
            Op::FailOver => controller.fail_over(TimeMs(self.now_ms)),
            Op::AlterPartition { partition, isr } => {
                let partition = PartitionIndex(*partition);
                let state = controller.partition(partition).unwrap();
                let Some(sender) = state.leader else { return };
                let Some(sender_state) = controller.broker(sender) else {
                    return;
                };

                let members =
                    (0..BROKERS).filter(|broker| isr & (1 << broker) != 0 || *broker == sender.0);
                let isr: Vec<IsrMember> = members
                    .map(|broker| IsrMember {
                        broker: BrokerIndex(broker),
                        epoch: None,
                    })
                    .collect();

                let change = AlterPartitionData {
                    version: 3,
                    sender,
                    sender_epoch: sender_state.epoch,
                    partition,
                    leader_epoch: state.leader_epoch,
                    partition_epoch: state.partition_epoch,
                    isr: &isr,
                    recovery: LeaderRecovery::Recovered,
                };
                _ = controller.alter_partition(&change);
            }
            Op::Elect(partition, election) => {
                _ = controller.elect_leader(PartitionIndex(*partition), *election);
            }
            Op::Reassign(partition, replicas) => {
                let replicas: Vec<BrokerIndex> =
                    replicas.iter().copied().map(BrokerIndex).collect();
                _ = controller.reassign(PartitionIndex(*partition), &replicas);
            }
            Op::Cancel(partition) => {
                _ = controller.cancel_reassignment(PartitionIndex(*partition));
            }
            Op::Set(setting) => controller.change_setting(Some(TopicIndex(0)), *setting),
        }

        // With the tasks run after each request, a broker is fenced before it can register again.
        self.controller.run_tasks(TimeMs(self.now_ms));
    }

    fn partitions(&self) -> Vec<PartitionState> {
        self.controller
            .partitions
            .iter()
            .map(|partition| partition.state.clone())
            .collect()
    }

    /// Asserts the invariants of the partitions, the index and the sessions.
    fn check(&self) {
        let controller = &self.controller;
        let elr_is_on = controller.rules.eligible_leader_replicas;
        for (partition, state) in (0..).map(PartitionIndex).zip(self.partitions()) {
            let broken = controller.check(partition).first_violation();
            assert_eq!(broken, None, "{state:?}");

            assert!(
                elr_is_on || (state.elr.is_empty() && !state.isr.is_empty()),
                "only ELR allows an empty ISR"
            );

            assert!(
                !controller.misses_election(partition, Occasion::Other),
                "a live eligible replica leads: {state:?}"
            );
        }

        self.check_index();

        let mut sessions = controller.sessions.clone();
        sessions.sort_unstable();
        sessions.dedup();
        assert_eq!(
            sessions.len(),
            controller.sessions.len(),
            "one session per broker"
        );
        let contacts = controller
            .sessions
            .iter()
            .map(|broker| controller.broker(*broker).unwrap().last_contact_ms);
        assert!(contacts.is_sorted(), "longest silent first");
    }

    fn check_index(&self) {
        let mut index = Index::default();
        index.add_broker(BrokerIndex(BROKERS - 1));
        for (partition, state) in (0..).map(PartitionIndex).zip(self.partitions()) {
            index.update(partition, &PartitionState::default(), &state);
        }
        assert!(index == self.controller.index, "the index is up to date");
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(400))]

    #[test]
    fn invariants_hold(rules in released_rules(), ops in prop::collection::vec(op(), 1..120)) {
        let mut cluster = Cluster::new(rules);
        cluster.controller.take_records();
        for op in &ops {
            let mut known = cluster.partitions();
            let next_offset = cluster.controller.next_offset();
            cluster.apply(op);
            cluster.check();
            for (duty, has_acted) in cluster.controller.take_duties() {
                let Duty::Change(partition) = duty else {
                    unreachable!("only a node judges heartbeats");
                };
                // Every release has the defect `stuck-reassignment`.
                let state = cluster.controller.partition(partition).unwrap();
                let is_stuck = state.adding.iter().any(|added| state.removing.contains(added));
                assert!(has_acted || is_stuck, "{state:?}");
            }

            // The records contain every change, one partition epoch at a time.
            let mut last_offset = next_offset - 1;
            for record in cluster.controller.take_records() {
                assert!(record.offset == last_offset + 1 || record.offset == last_offset);
                last_offset = record.offset;
                if let MetadataChange::PartitionChanged(partition, new) = record.change {
                    let old = &mut known[partition];
                    assert_eq!(new.partition_epoch, old.partition_epoch + 1);
                    let new_leader = new.leader != old.leader;
                    assert!((i32::from(new_leader)..=1).contains(&(new.leader_epoch - old.leader_epoch)));
                    *old = new;
                }
            }
            assert_eq!(last_offset + 1, cluster.controller.next_offset());
            assert_eq!(known, cluster.partitions());
        }
    }
}

/// Runs the periodic tasks up to `until_ms`. Returns the changes with their times.
fn run_tasks(cluster: &mut Cluster, until_ms: i64) -> Vec<(i64, MetadataChange)> {
    let mut changes = Vec::new();
    while let Some(due_ms) = cluster
        .controller
        .run_tasks(TimeMs(cluster.now_ms))
        .filter(|due| *due <= TimeMs(until_ms))
    {
        assert!(
            due_ms > TimeMs(cluster.now_ms),
            "the same moment again: {due_ms}"
        );
        cluster.now_ms = due_ms.as_millis();
        cluster.controller.run_tasks(due_ms);
        changes.extend(
            cluster
                .controller
                .take_records()
                .map(|record| (due_ms.as_millis(), record.change)),
        );
    }
    changes
}

/// Returns the time and the broker of each fencing.
fn fencings(changes: &[(i64, MetadataChange)]) -> Vec<(i64, u16)> {
    let fencing = |(at, change): &(i64, MetadataChange)| match change {
        MetadataChange::BrokerFenced(broker) => Some((*at, broker.0)),
        _ => None,
    };
    changes.iter().filter_map(fencing).collect()
}

#[test]
fn sessions_end_on_time_up_to_3_9() {
    let mut cluster = Cluster::new(KraftRules::of(3, 9).unwrap());
    cluster.now_ms = 1_000;
    (2..BROKERS).for_each(|broker| cluster.keep_alive(broker));
    assert_eq!(
        fencings(&run_tasks(&mut cluster, 10_000)),
        [(9_001, 0), (9_001, 1)]
    );
}

#[test]
fn sessions_are_checked_periodically_from_4_0_on() {
    let mut cluster = Cluster::new(KraftRules::of(4, 0).unwrap());
    cluster.controller.run_tasks(TimeMs(100));
    cluster.now_ms = 1_000;
    (2..BROKERS).for_each(|broker| cluster.keep_alive(broker));
    // The first check after 9,000 ms is the eighth: 100 + 8 × 1,125.
    assert_eq!(
        fencings(&run_tasks(&mut cluster, 10_000)),
        [(9_100, 0), (9_110, 1)]
    );
}

#[test]
fn leaders_return_after_five_minutes() {
    for ((major, minor), expected_ms) in [((3, 9), 307_000), ((4, 0), 300_000)] {
        let mut cluster = Cluster::new(KraftRules::of(major, minor).unwrap());
        cluster.controller.run_tasks(TimeMs(0));
        cluster.controller.settings.session_timeout_ms = TimeMs(1_000_000);
        cluster.now_ms = 7_000;
        cluster.fence(0);
        cluster.keep_alive(0);

        let partition = PartitionIndex(0);
        assert_ne!(
            cluster.controller.partition(partition).unwrap().leader,
            Some(BrokerIndex(0))
        );
        cluster.apply(&Op::AlterPartition {
            partition: 0,
            isr: 0b111,
        });

        cluster.controller.take_records();
        let changes = run_tasks(&mut cluster, 400_000);
        assert!(
            matches!(changes[0], (at, MetadataChange::PartitionChanged(..)) if at == expected_ms)
        );
        assert_eq!(
            cluster.controller.partition(partition).unwrap().leader,
            Some(BrokerIndex(0))
        );
    }
}

#[test]
fn unclean_elections_follow_a_changed_setting() {
    let leaderless = |(major, minor): (u8, u8)| {
        let mut cluster = Cluster::new(KraftRules::of(major, minor).unwrap());
        cluster.controller.settings.session_timeout_ms = TimeMs(1_000_000);
        for broker in [0, 1, 2] {
            cluster.fence(broker);
        }

        cluster
            .controller
            .reassign(PartitionIndex(0), &[0, 3].map(BrokerIndex))
            .unwrap();
        cluster
            .controller
            .change_setting(None, TopicSetting::UncleanLeaderElection(Some(true)));
        run_tasks(&mut cluster, 400_000);
        cluster
            .controller
            .partition(PartitionIndex(0))
            .unwrap()
            .leader
            .is_none()
    };
    assert!(leaderless((3, 8)), "up to 3.8 the setting has no effect");
    assert!(!leaderless((3, 9)) && !leaderless((4, 0)));
}

#[test]
fn a_shrink_raises_the_leader_epoch_only_with_old_metadata() {
    for (shrink, raised) in [
        (ShrinkRule::RaisesEpochIfWanted, 1),
        (ShrinkRule::KeepsEpoch, 0),
    ] {
        let rules = KraftRules {
            shrink,
            ..KraftRules::of(3, 9).unwrap()
        };
        let mut cluster = Cluster::new(rules);
        cluster.apply(&Op::AlterPartition {
            partition: 0,
            isr: 0b011,
        });
        assert_eq!(cluster.partitions()[0].leader_epoch, raised, "{shrink:?}");
        cluster.apply(&Op::AlterPartition {
            partition: 0,
            isr: 0b111,
        });
        assert_eq!(cluster.partitions()[0].leader_epoch, raised, "{shrink:?}");
    }
}

#[test]
fn the_last_known_leader_is_kept_while_there_is_none() {
    let mut cluster = Cluster::new(KraftRules::of(4, 1).unwrap());
    cluster.apply(&Op::Reassign(0, vec![0, 1, 2, 3]));
    (0..BROKERS).for_each(|broker| cluster.fence(broker));
    let last_known = cluster.partitions()[0].last_known_leader;
    assert!(matches!(last_known, LastKnownLeader::Broker(_)));
    // Cancelling removes a replica, which raises the leader epoch although there is no leader.
    cluster.apply(&Op::Set(TopicSetting::UncleanLeaderElection(Some(true))));
    let leader_epoch = cluster.partitions()[0].leader_epoch;
    cluster.apply(&Op::Cancel(0));
    assert_eq!(cluster.partitions()[0].leader_epoch, leader_epoch + 1);
    assert_eq!(cluster.partitions()[0].last_known_leader, last_known);
}

/// Returns a controller with one partition on brokers 0 to 2. Broker 2 is fenced.
fn with_partition(
    rules: KraftRules,
    leader: Option<u16>,
    isr: &[u16],
    elr: &[u16],
) -> KraftController {
    let list =
        |indexes: &[u16]| -> BrokerList { indexes.iter().copied().map(BrokerIndex).collect() };
    let state = PartitionState {
        leader: leader.map(BrokerIndex),
        replicas: list(&[0, 1, 2]),
        isr: list(isr),
        elr: list(elr),
        ..Default::default()
    };

    let mut controller = KraftController::new(rules, ControllerSettings::default());
    controller.next_offset = 10;
    for broker in 0..3 {
        controller.brokers.push(Some(BrokerState {
            directory: Default::default(),
            epoch: broker.into(),
            incarnation: 0,
            fenced: broker == 2,
            in_controlled_shutdown: false,
            last_contact_ms: TimeMs::ZERO,
            metadata_offset: Offset::MAX,
            shutdown_offset: None,
            registration_offset: 0,
        }));
        controller.index.add_broker(BrokerIndex(broker));
    }
    controller.sessions.extend([0, 1].map(BrokerIndex));

    let topic = TopicIndex(0);
    let index = PartitionIndex(0);
    controller.topics.push(Topic {
        partitions: vec![index],
        settings: TopicSettings {
            min_insync_replicas: Some(2),
            ..TopicSettings::default()
        },
    });
    controller
        .index
        .update(index, &PartitionState::default(), &state);
    controller.partitions.push(Partition {
        topic,
        capped_by: PartitionIndex(0),
        has_forced_member: false,
        state,
    });
    controller
}

#[test]
fn a_broken_partition_is_reported() {
    use Property::*;
    for case @ (minor, leader, isr, elr, broken) in [
        (1, Some(0), &[1][..], &[][..], Some(IsrContainsLeader)),
        (1, Some(0), &[0, 1], &[1], Some(IsrAndElrApart)),
        (1, None, &[2], &[], Some(FencedNotInIsr)),
        // Without an ELR, the last member of a leaderless partition may be fenced.
        (0, None, &[2], &[], None),
        (0, None, &[1, 2], &[], Some(FencedNotInIsr)),
        (0, Some(2), &[2], &[], Some(FencedNotInIsr)),
    ] {
        let controller = with_partition(KraftRules::of(4, minor).unwrap(), leader, isr, elr);
        assert_eq!(
            controller.check(PartitionIndex(0)).first_violation(),
            broken,
            "{case:?}"
        );
    }
}

#[test]
fn a_fenced_member_is_excused_only_while_the_isr_is_that_of_a_cancellation() {
    let partition = PartitionIndex(0);
    let fenced = BrokerIndex(2);
    let mut controller = with_partition(KraftRules::of(4, 1).unwrap(), Some(0), &[0], &[]);
    controller.topics[0].settings.unclean_leader_election = Some(true);
    let mut moving = controller.partitions[0].state.clone();
    moving.adding.extend([0, 1].map(BrokerIndex));
    controller.write(partition, moving);

    controller.cancel_reassignment(partition).unwrap();
    let forced = controller.partitions[0].state.clone();
    assert_eq!(forced.isr[..], [fenced]);
    assert_eq!(controller.check(partition).first_violation(), None);

    controller
        .reassign(partition, &[fenced, BrokerIndex(1)])
        .unwrap();
    assert_eq!(controller.check(partition).first_violation(), None);

    // The broker leads, and then wrongly stays in the ISR.
    let led = PartitionState {
        leader: Some(fenced),
        ..forced.clone()
    };
    controller.write(partition, led);
    controller.write(partition, forced);
    assert_eq!(
        controller.check(partition).first_violation(),
        Some(Property::FencedNotInIsr)
    );
}

#[test]
fn kafka_13173_elects_a_broker_that_is_fenced_at_the_same_time() {
    let rules = KraftRules {
        fences_by_old_state: true,
        ..KraftRules::of(3, 3).unwrap()
    };
    let mut controller = with_partition(rules, Some(1), &[0, 1], &[]);
    controller
        .elect_leader(PartitionIndex(0), ManualElection::Preferred)
        .unwrap();
    for (now_ms, members, epoch) in [(9_000, 2, 1), (9_001, 1, 3)] {
        controller.run_tasks(TimeMs(now_ms));
        let state = controller.partition(PartitionIndex(0)).unwrap();
        assert_eq!(
            (state.leader, state.isr.len()),
            (Some(BrokerIndex(0)), members)
        );
        assert_eq!((state.leader_epoch, state.partition_epoch), (epoch, epoch));
    }
}

#[test]
fn one_run_of_a_task_elects_at_most_1000_leaders() {
    let mut controller = with_partition(KraftRules::of(4, 1).unwrap(), Some(1), &[0, 1], &[]);
    controller
        .create_topic(
            &[&[1, 0].map(BrokerIndex)[..]; 1_000],
            TopicSettings::default(),
        )
        .unwrap();
    for partition in 1..=1_000 {
        controller
            .reassign(PartitionIndex(partition), &[0, 1].map(BrokerIndex))
            .unwrap();
    }
    controller.take_records();
    for expected in [(true, 1_000), (false, 1)] {
        assert_eq!(
            (
                controller.balance_leaders(),
                controller.take_records().count()
            ),
            expected
        );
    }
}

#[test]
fn a_deleted_topic_is_no_longer_reassigned() {
    let mut controller = Cluster::new(KraftRules::of(4, 1).unwrap()).controller;
    controller
        .reassign(PartitionIndex(0), &[BrokerIndex(3)])
        .unwrap();
    assert_eq!(controller.reassigning().count(), 1);
    controller.delete_topic(TopicIndex(0)).unwrap();
    assert_eq!(controller.reassigning().count(), 0);
}

#[test]
fn from_4_1_on_an_unclean_election_ignores_an_unknown_last_leader() {
    for (minor, elects) in [(0, false), (1, true)] {
        let rules = KraftRules {
            eligible_leader_replicas: true,
            ..KraftRules::of(4, minor).unwrap()
        };
        let mut controller = with_partition(rules, None, &[], &[]);
        controller.partitions[0].state.last_known_leader = LastKnownLeader::Nobody;
        let _ = controller.elect_leader(PartitionIndex(0), ManualElection::Unclean);
        assert_eq!(
            controller
                .partition(PartitionIndex(0))
                .unwrap()
                .leader
                .is_some(),
            elects
        );
    }
}

#[test]
fn a_cancelled_reassignment_leaves_the_added_replica_in_the_elr_unless_that_is_fixed() {
    for (stays_eligible, elr) in [(true, &[BrokerIndex(3)][..]), (false, &[])] {
        let mut cluster = Cluster::new(KraftRules {
            removed_replicas_stay_eligible: stays_eligible,
            ..KraftRules::of(4, 2).unwrap()
        });
        // Brokers 1 and 2 are out of sync, so the reassignment does not complete when broker 3 joins.
        let alter = |isr| Op::AlterPartition { partition: 0, isr };
        for op in [
            alter(0b1),
            Op::Reassign(0, vec![0, 1, 3]),
            alter(0b1001),
            Op::Cancel(0),
        ] {
            cluster.apply(&op);
        }
        let state = cluster.controller.partition(PartitionIndex(0)).unwrap();
        assert_eq!(state.replicas[..], [0, 1, 2].map(BrokerIndex));
        assert_eq!(state.elr[..], *elr);
    }
}

/// Returns a cluster in which a cancellation has removed broker 3, the last leader of partition 3.
/// Only the fenced broker 1 is in that ISR.
fn with_removed_last_leader(tries_removed_last_leader: bool) -> Cluster {
    let mut cluster = Cluster::new(KraftRules {
        tries_removed_last_leader,
        ..KraftRules::of(4, 4).unwrap()
    });
    let unclean = TopicSetting::UncleanLeaderElection(Some(true));
    cluster.controller.change_setting(None, unclean);

    cluster.apply(&Op::Reassign(3, vec![3, 4]));
    cluster.apply(&Op::AlterPartition {
        partition: 3,
        isr: 0b1010,
    });
    for broker in [2, 1].map(BrokerIndex) {
        cluster.controller.expire_session(TimeMs(0), broker);
    }
    cluster.apply(&Op::Cancel(3));
    cluster
}

#[test]
fn a_registration_that_would_elect_a_removed_last_leader_changes_nothing() {
    let mut cluster = with_removed_last_leader(true);
    let before = cluster.controller.clone();
    cluster.restart(1, false);
    assert_eq!(cluster.controller.faults, [PartitionIndex(3)]);

    cluster.controller.faults.clear();
    assert_eq!(cluster.controller, before);
}

#[test]
fn a_removed_last_leader_cannot_be_unfenced_unless_that_is_fixed() {
    for has_defect in [true, false] {
        let mut cluster = with_removed_last_leader(has_defect);
        cluster.fence(3);
        cluster.restart(1, false);
        assert!(cluster.controller.faults.is_empty());

        cluster.keep_alive(3);
        assert_eq!(cluster.controller.faults.len(), usize::from(has_defect));
        assert_eq!(cluster.controller.is_active(BrokerIndex(3)), !has_defect);
    }
}

/// The third requests of `docs/bugs/stuck-reassignment.md`.
#[test]
fn a_dropped_replica_counts_as_an_original_one_also_with_the_fix() {
    // Partition 3 is on brokers 1 and 2.
    let replicas_after = |keeps_replaced_lists, last: &Op| {
        let mut cluster = Cluster::new(KraftRules {
            keeps_replaced_lists,
            ..KraftRules::of(4, 4).unwrap()
        });
        cluster.apply(&Op::Reassign(3, vec![1, 3]));
        cluster.apply(&Op::Reassign(3, vec![1, 4]));
        cluster.apply(last);
        // Broker 4 catches up, and broker 3 does not.
        cluster.apply(&Op::AlterPartition {
            partition: 3,
            isr: 0b10110,
        });
        cluster.partitions()[3]
            .replicas
            .iter()
            .map(|replica| replica.0)
            .collect::<Vec<_>>()
    };

    for (last, expected) in [
        (Op::Cancel(3), vec![1, 2, 3]),
        (Op::Reassign(3, vec![1, 3, 4]), vec![1, 3, 4]),
        (Op::Wait(0), vec![1, 4]),
    ] {
        assert_eq!(replicas_after(true, &last), expected, "{last:?}");
        assert_eq!(replicas_after(false, &last), expected, "{last:?}");
    }
}

fn brokers(indexes: &[u16]) -> BrokerList {
    indexes.iter().copied().map(BrokerIndex).collect()
}

/// Broker 0 is fenced, broker 1 is shutting down, and broker 2 is active.
#[test]
fn an_offline_partition_with_an_active_candidate_is_reported() {
    let partition = PartitionIndex(0);
    let mut cluster = Cluster::new(KraftRules::of(4, 3).unwrap());
    cluster.fence(0);
    cluster.heartbeat(1, false, true);
    let controller = &mut cluster.controller;

    let cases: [(&[u16], &[u16], u16, bool); 7] = [
        (&[2], &[], 0, true),
        (&[0], &[2], 2, false),
        (&[], &[0, 2], 0, true),
        (&[], &[0, 1], 2, false),
        (&[], &[], 2, true),
        (&[], &[], 3, false),
        (&[], &[], 0, false),
    ];
    for (isr, elr, last_leader, is_missed) in cases {
        let state = PartitionState {
            replicas: brokers(&[0, 1, 2]),
            isr: brokers(isr),
            elr: brokers(elr),
            last_known_leader: LastKnownLeader::Broker(BrokerIndex(last_leader)),
            ..PartitionState::default()
        };
        controller.partitions[partition].state = state.clone();
        let result = controller.misses_election(partition, Occasion::BrokerChange);
        assert_eq!(result, is_missed, "{state:?}");
    }

    controller.change_setting(None, TopicSetting::UncleanLeaderElection(Some(true)));
    assert!(controller.misses_election(partition, Occasion::BrokerChange));
    assert!(!controller.misses_election(partition, Occasion::Other));
}

/// The partition moves from brokers 0, 1 and 2 to brokers 0, 1 and 3.
#[test]
fn an_open_reassignment_that_meets_the_condition_of_its_version_is_reported() {
    let judge = |(major, minor): (u8, u8), leader: u16, isr: &[u16]| {
        let cluster = Cluster::new(KraftRules::of(major, minor).unwrap());
        let open = PartitionState {
            leader: Some(BrokerIndex(leader)),
            replicas: brokers(&[0, 1, 3, 2]),
            isr: brokers(isr),
            adding: brokers(&[3]),
            removing: brokers(&[2]),
            ..PartitionState::default()
        };
        cluster.controller.does_duty(PartitionIndex(0), &open)
    };

    for version in [(3, 5), (3, 9), (4, 3)] {
        assert_eq!(judge(version, 0, &[0, 1, 3]), Some(false));
        assert_eq!(judge(version, 0, &[0, 1, 2]), None);
        assert_eq!(judge(version, 3, &[3]), Some(true), "an unclean election");
    }
    assert_eq!(judge((3, 5), 0, &[0, 3]), Some(false));
    assert_eq!(judge((3, 9), 0, &[0, 3]), None);
    assert_eq!(judge((4, 3), 0, &[0, 3]), Some(false));
}

#[test]
fn a_shutdown_may_wait_for_the_active_brokers_but_not_for_a_fenced_one() {
    let mut cluster = Cluster::new(KraftRules::of(4, 3).unwrap());
    cluster.fence(4);
    let broker = BrokerIndex(0);
    let request = BrokerHeartbeat {
        broker,
        epoch: cluster.controller.broker(broker).unwrap().epoch,
        metadata_offset: 0,
        want_fence: false,
        want_shut_down: true,
    };
    assert!(
        !cluster.controller.must_allow_shutdown(&request),
        "it leads"
    );

    cluster.heartbeat(0, false, true);
    for active in 1..4 {
        assert!(!cluster.controller.must_allow_shutdown(&request));
        cluster.keep_alive(active);
    }
    assert!(cluster.controller.must_allow_shutdown(&request));
}
