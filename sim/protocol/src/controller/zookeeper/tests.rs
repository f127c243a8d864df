//! Tests the ZooKeeper controller's sessions, elections, shutdowns and reassignments.
//!
//! A version is written as `(major, minor)`, and times are in milliseconds. The session timeout is 6 s.
//! So a broker that sends no ping loses its session at ZooKeeper's next tick, at 9 s.

use smallvec::smallvec;

use super::*;
use crate::UNKNOWN_OFFSET;
use crate::controller::Controller::ZooKeeper;
use crate::controller::kraft::{IsrMember, LeaderRecovery};
use crate::properties::Property;

const FIRST: PartitionIndex = PartitionIndex(0);

fn brokers(indexes: &[u16]) -> BrokerList {
    indexes.iter().copied().map(BrokerIndex).collect()
}

/// Returns a controller of this version with three brokers and a partition on all of them. Ticks begin at 0.
fn controller(version: (u8, u8)) -> ZooKeeperController {
    controller_with(version, Elections::CleanOnly)
}

/// The partition's `unclean.leader.election.enable`.
#[derive(Clone, Copy, PartialEq)]
enum Elections {
    CleanOnly,
    AllowUnclean,
}

/// Returns a controller like [`controller`], whose partition allows these elections.
fn controller_with((major, minor): (u8, u8), elections: Elections) -> ZooKeeperController {
    let settings = ControllerSettings {
        session_timeout_ms: TimeMs(6_000),
        ..ControllerSettings::default()
    };
    let mut controller = ZooKeeperController::new(ZooKeeperRules::of(major, minor), settings);

    for broker in 0..3 {
        register(&mut controller, 0, broker, 0).unwrap();
    }
    controller.create_partition(&brokers(&[0, 1, 2]), elections == Elections::AllowUnclean);
    controller.run_tasks(TimeMs(0));
    controller
}

fn register(
    controller: &mut ZooKeeperController,
    now_ms: i64,
    broker: u16,
    incarnation: u32,
) -> Result<BrokerEpoch, ControllerError> {
    let registration = BrokerRegistration {
        directory: Default::default(),
        broker: BrokerIndex(broker),
        incarnation,
        previous_epoch: None,
    };
    controller.register_broker(TimeMs(now_ms), &registration)
}

fn ping(
    controller: &mut ZooKeeperController,
    now_ms: i64,
    broker: u16,
) -> Result<HeartbeatResponse, ControllerError> {
    send_heartbeat(controller, now_ms, broker, false)
}

fn ask_to_stop(
    controller: &mut ZooKeeperController,
    now_ms: i64,
    broker: u16,
) -> Result<HeartbeatResponse, ControllerError> {
    send_heartbeat(controller, now_ms, broker, true)
}

fn send_heartbeat(
    controller: &mut ZooKeeperController,
    now_ms: i64,
    broker: u16,
    want_shut_down: bool,
) -> Result<HeartbeatResponse, ControllerError> {
    let epoch = controller.brokers[usize::from(broker)].epoch;
    let heartbeat = BrokerHeartbeat {
        broker: BrokerIndex(broker),
        epoch,
        metadata_offset: UNKNOWN_OFFSET,
        want_fence: false,
        want_shut_down,
    };
    controller.heartbeat(TimeMs(now_ms), &heartbeat)
}

/// Lets time pass in which only these brokers send pings.
fn pass(controller: &mut ZooKeeperController, (from_ms, to_ms): (i64, i64), alive: &[u16]) {
    for now_ms in (from_ms..=to_ms).step_by(1_000) {
        for &broker in alive {
            ping(controller, now_ms, broker).unwrap();
        }
        controller.run_tasks(TimeMs(now_ms));
    }
}

/// Lets `leader` propose an ISR for the first partition. Returns the resulting ISR.
fn alter(
    controller: &mut ZooKeeperController,
    leader: u16,
    (leader_epoch, partition_epoch): (i32, i32),
    isr: &[u16],
) -> Result<BrokerList, ControllerError> {
    let isr: Vec<IsrMember> = isr
        .iter()
        .map(|&broker| IsrMember {
            broker: BrokerIndex(broker),
            epoch: None,
        })
        .collect();
    let change = AlterPartitionData {
        version: controller.rules.alter_partition_version.unwrap_or(0),
        sender: BrokerIndex(leader),
        sender_epoch: controller.brokers[usize::from(leader)].epoch,
        partition: FIRST,
        leader_epoch,
        partition_epoch,
        isr: &isr,
        recovery: LeaderRecovery::Recovered,
    };

    controller
        .alter_partition(&change)
        .map(|state| state.isr.clone())
}

/// The parts of a partition's state that the tests compare.
#[derive(Debug, PartialEq)]
struct State {
    leader: Option<u16>,
    isr: Vec<u16>,
    leader_epoch: i32,
    partition_epoch: i32,
}

impl State {
    fn new(leader: Option<u16>, isr: Vec<u16>, leader_epoch: i32, partition_epoch: i32) -> State {
        State {
            leader,
            isr,
            leader_epoch,
            partition_epoch,
        }
    }
}

/// Returns the state of the first partition.
fn state(controller: &ZooKeeperController) -> State {
    let state = controller.partition(FIRST).unwrap();
    State {
        leader: state.leader.map(|BrokerIndex(index)| index),
        isr: state.isr.iter().map(|&BrokerIndex(index)| index).collect(),
        leader_epoch: state.leader_epoch,
        partition_epoch: state.partition_epoch,
    }
}

#[test]
fn a_restart_during_a_controller_pause_counts_as_a_failure_from_2_2_on() {
    let kept = State::new(Some(0), vec![0, 1, 2], 0, 0);
    let replaced = State::new(Some(1), vec![1, 2], 1, 1);
    for (version, is_new, expected) in [
        ((2, 1), false, &kept),
        ((2, 2), false, &replaced),
        ((2, 2), true, &kept),
    ] {
        let mut controller = controller(version);
        pass(&mut controller, (1_000, 8_000), &[1, 2]);
        register(&mut controller, 10_000, 0, 1).unwrap();
        if is_new {
            controller.fail_over(TimeMs(11_000));
        }
        controller.run_tasks(TimeMs(11_000));
        assert_eq!(&state(&controller), expected, "{version:?}");
        assert!(controller.is_live(BrokerIndex(0)));
    }
}

#[test]
fn a_session_ends_at_the_first_tick_after_its_timeout() {
    let mut controller = controller_with((0, 10), Elections::AllowUnclean);
    pass(&mut controller, (1_000, 8_000), &[1, 2]);
    assert_eq!(state(&controller), State::new(Some(0), vec![0, 1, 2], 0, 0));
    pass(&mut controller, (9_000, 9_000), &[1, 2]);
    // The new ISR has no dead member, so the election is the only change.
    assert_eq!(state(&controller), State::new(Some(1), vec![1, 2], 1, 1));
    assert_eq!(
        ping(&mut controller, 9_000, 0),
        Err(ControllerError::StaleBrokerEpoch)
    );
    assert!(!ZooKeeper(controller).sends_metadata_to(BrokerIndex(0)));
}

#[test]
fn a_process_cannot_register_while_the_session_of_the_last_one_is_open() {
    let mut controller = controller_with((0, 10), Elections::AllowUnclean);
    let refused = Err(ControllerError::DuplicateBrokerRegistration);
    assert_eq!(register(&mut controller, 8_999, 0, 1), refused);
    assert_eq!(
        register(&mut controller, 8_999, 0, 0),
        Ok(4),
        "the same process may"
    );
    assert_eq!(register(&mut controller, 18_000, 0, 1), Ok(5));
}

#[test]
fn the_last_member_leaves_the_isr_where_that_version_lets_it() {
    let outcomes = [
        // With unclean elections, a replica outside the ISR leads; without them nobody does.
        (
            (0, 10),
            Elections::CleanOnly,
            State::new(None, vec![0], 1, 2),
        ),
        (
            (1, 0),
            Elections::AllowUnclean,
            State::new(Some(1), vec![1], 1, 2),
        ),
        (
            (2, 0),
            Elections::CleanOnly,
            State::new(None, vec![0], 1, 2),
        ),
    ];
    for (version, elections, expected) in outcomes {
        let mut controller = controller_with(version, elections);
        alter(&mut controller, 0, (0, 0), &[0]).unwrap();
        pass(&mut controller, (1_000, 9_000), &[1, 2]);
        assert_eq!(state(&controller), expected, "{version:?}");
        let is_unclean =
            controller.partition(FIRST).unwrap().recovery == LeaderRecovery::Recovering;
        assert_eq!(is_unclean, elections == Elections::AllowUnclean);
    }

    for (version, isr) in [((1, 0), vec![]), ((1, 1), vec![0])] {
        let mut controller = controller_with(version, Elections::AllowUnclean);
        alter(&mut controller, 0, (0, 0), &[0]).unwrap();
        controller.run_tasks(TimeMs(9_000));
        assert_eq!(
            state(&controller).isr,
            isr,
            "{version:?}: all brokers are dead"
        );
    }
}

#[test]
fn a_leader_that_returns_takes_up_its_partition_again() {
    let mut controller = controller((2, 6));
    controller.run_tasks(TimeMs(9_000));
    // Every broker leaves the ISR but the last.
    assert_eq!(state(&controller), State::new(None, vec![2], 3, 3));
    register(&mut controller, 10_000, 0, 1).unwrap();
    controller.run_tasks(TimeMs(10_000));
    assert_eq!(state(&controller).leader, None);
    register(&mut controller, 11_000, 2, 1).unwrap();
    controller.run_tasks(TimeMs(11_000));
    assert_eq!(state(&controller), State::new(Some(2), vec![2], 4, 4));
}

#[test]
fn a_write_fails_if_the_leader_does_not_know_the_latest_state() {
    let mut controller = controller((2, 6));
    assert_eq!(
        alter(&mut controller, 0, (0, 0), &[0, 1]),
        Ok(brokers(&[0, 1]))
    );
    assert_eq!(
        controller
            .take_records()
            .filter(|record| is_partition(&record.change))
            .count(),
        0
    );
    assert_eq!(
        alter(&mut controller, 0, (0, 0), &[0]),
        Err(ControllerError::InvalidUpdateVersion)
    );
    assert_eq!(state(&controller), State::new(Some(0), vec![0, 1], 0, 1));
}

fn is_partition(change: &MetadataChange) -> bool {
    matches!(change, MetadataChange::PartitionChanged(..))
}

#[test]
fn the_controller_validates_isr_changes_from_2_7_on() {
    let mut controller = controller((2, 7));
    assert_eq!(
        alter(&mut controller, 0, (0, 0), &[0, 1]),
        Ok(brokers(&[0, 1]))
    );
    assert_eq!(
        controller
            .take_records()
            .filter(|record| is_partition(&record.change))
            .count(),
        1
    );
    assert_eq!(
        alter(&mut controller, 0, (0, 0), &[0, 1]),
        Ok(brokers(&[0, 1])),
        "the ISR is unchanged"
    );
    assert_eq!(
        alter(&mut controller, 0, (0, 0), &[0]),
        Err(ControllerError::InvalidUpdateVersion)
    );

    controller.rules.refuses_repeated_changes = true;
    let repeated = alter(&mut controller, 0, (0, 0), &[0, 1]);
    assert_eq!(
        repeated,
        Err(ControllerError::InvalidUpdateVersion),
        "KAFKA-14144"
    );

    controller.prefer_leader(FIRST, BrokerIndex(0));
    assert_eq!(
        alter(&mut controller, 0, (0, 2), &[0]),
        Err(ControllerError::FencedLeaderEpoch)
    );
}

#[test]
fn a_dead_broker_cannot_join_an_isr_from_3_3_on() {
    for (version, is_refused) in [((3, 2), false), ((3, 3), true)] {
        let mut controller = controller(version);
        pass(&mut controller, (1_000, 9_000), &[0, 1]);
        let response = alter(&mut controller, 0, (1, 1), &[0, 1, 2]);
        assert_eq!(
            response == Err(ControllerError::IneligibleReplica),
            is_refused,
            "{response:?}"
        );
    }
}

#[test]
fn a_controlled_shutdown_moves_leaders_first() {
    for (version, leader) in [((0, 9), 2), ((0, 10), 1)] {
        let mut controller = controller(version);
        alter(&mut controller, 0, (0, 0), &[0, 2, 1]).unwrap();
        let response = ask_to_stop(&mut controller, 1_000, 0).unwrap();
        assert!(
            response.should_shut_down && response.is_caught_up && !response.in_controlled_shutdown
        );
        assert_eq!(
            (state(&controller).leader, state(&controller).leader_epoch),
            (Some(leader), 1),
            "{version:?}"
        );
        controller.run_tasks(TimeMs(1_000));
        assert_eq!(
            (
                state(&controller).leader_epoch,
                controller.is_live(BrokerIndex(0))
            ),
            (1, false)
        );
    }
}

#[test]
fn a_broker_that_cannot_hand_over_stops_after_three_attempts() {
    let mut controller = controller((2, 6));
    alter(&mut controller, 0, (0, 0), &[0]).unwrap();
    let stops = |now_ms| {
        ask_to_stop(&mut controller, now_ms, 0)
            .unwrap()
            .should_shut_down
    };
    let first = (1_000..30_000)
        .step_by(1_000)
        .map(stops)
        .position(|stops| stops);
    assert_eq!(first, Some(15));

    let announced = MetadataChange::BrokerShuttingDown(BrokerIndex(0));
    assert_eq!(
        controller
            .take_records()
            .filter(|record| record.change == announced)
            .count(),
        1
    );
}

#[test]
fn leaderships_return_to_the_preferred_replicas() {
    let mut controller = controller((1, 1));
    pass(&mut controller, (1_000, 9_000), &[1, 2]);
    register(&mut controller, 10_000, 0, 1).unwrap();
    pass(&mut controller, (10_000, 11_000), &[0, 1, 2]);
    alter(&mut controller, 1, (1, 1), &[1, 2, 0]).unwrap();
    pass(&mut controller, (12_000, 299_000), &[0, 1, 2]);
    assert_eq!(state(&controller).leader, Some(1));
    pass(&mut controller, (300_000, 300_000), &[0, 1, 2]);
    assert_eq!(state(&controller), State::new(Some(0), vec![1, 2, 0], 2, 3));
    let expected: BrokerList = smallvec![BrokerIndex(0), BrokerIndex(1), BrokerIndex(2)];
    assert_eq!(controller.partition(FIRST).unwrap().replicas, expected);
}

#[test]
fn nobody_is_replaced_while_there_is_no_controller() {
    let mut controller = controller((2, 6));
    // ZooKeeper keeps running: it ends the session of broker 0, and opens a new one.
    for now_ms in (1_000..=20_000).step_by(1_000) {
        for broker in [1, 2] {
            ping(&mut controller, now_ms, broker).unwrap();
        }
    }
    assert_eq!(state(&controller).leader, Some(0));
    controller.fail_over(TimeMs(20_000));
    controller.run_tasks(TimeMs(20_000));
    assert_eq!(state(&controller), State::new(Some(1), vec![1, 2], 1, 1));
}

#[test]
fn a_controller_that_was_replaced_changes_isrs_behind_the_leaders_back() {
    // Broker 2 dies while the controller is paused, and another one takes over.
    let replaced = |version| {
        let mut controller = controller(version);
        for now_ms in (1_000..=9_000).step_by(1_000) {
            ping(&mut controller, now_ms, 0).unwrap();
            ping(&mut controller, now_ms, 1).unwrap();
        }
        controller.fail_over(TimeMs(9_000));
        controller.run_tasks(TimeMs(9_000));
        controller
    };

    let mut old = replaced((1, 0));
    assert_eq!(
        state(&old),
        State::new(Some(0), vec![0, 1, 2], 0, 0),
        "leaders remove dead followers"
    );

    old.take_records();
    old.finish_after_replacement();
    assert_eq!(state(&old), State::new(Some(0), vec![0, 1], 1, 1));
    assert_eq!(old.take_records().count(), 0);
    assert_eq!(
        alter(&mut old, 0, (0, 0), &[0, 1]),
        Err(ControllerError::InvalidUpdateVersion)
    );

    // Where the new controller has written the partition, the old one gives up.
    let mut new = replaced((2, 3));
    assert_eq!(state(&new), State::new(Some(0), vec![0, 1], 1, 1));
    new.finish_after_replacement();
    assert_eq!(state(&new), State::new(Some(0), vec![0, 1], 1, 1));
}

#[test]
fn a_newer_leader_epoch_means_that_the_controller_was_replaced() {
    let mut controller = controller((3, 3));
    assert_eq!(
        alter(&mut controller, 0, (1, 0), &[0]),
        Err(ControllerError::NotController)
    );
}

#[test]
fn version_3_of_alter_partition_checks_broker_epochs() {
    let stale = Some(ControllerError::IneligibleReplica);
    for (version, epoch, error) in [
        (2, Some(0), None),
        (3, Some(0), stale),
        (3, Some(1), None),
        (3, None, None),
    ] {
        let change = AlterPartitionData {
            version,
            sender: BrokerIndex(0),
            sender_epoch: 1,
            partition: FIRST,
            leader_epoch: 0,
            partition_epoch: 0,
            isr: &[IsrMember {
                broker: BrokerIndex(0),
                epoch,
            }],
            recovery: LeaderRecovery::Recovered,
        };
        assert_eq!(
            controller((3, 5)).alter_partition(&change).err(),
            error,
            "{change:?}"
        );
    }
}

#[test]
fn a_broken_isr_is_reported() {
    for (isr, broken) in [
        ([0, 3], Property::IsrWithinReplicas),
        ([1, 2], Property::IsrContainsLeader),
    ] {
        let mut controller = controller((2, 6));
        alter(&mut controller, 0, (0, 0), &isr).unwrap();
        assert_eq!(
            ZooKeeper(controller).check(FIRST).first_violation(),
            Some(broken)
        );
    }
}

#[test]
fn leaders_are_balanced_after_an_interval_or_five_seconds_after_a_failover() {
    let mut controller = controller((2, 6));
    controller.partitions[0].state.leader = Some(BrokerIndex(1));
    controller.next_balance_ms = None;
    pass(&mut controller, (0, 2_000), &[0, 1, 2]);
    controller.fail_over(TimeMs(2_000));
    for (now_ms, leader) in [(6_999, 1), (7_000, 0)] {
        controller.run_tasks(TimeMs(now_ms));
        assert_eq!(state(&controller).leader, Some(leader));
    }
}

#[test]
fn leaderships_return_only_above_ten_percent_imbalance() {
    for (partitions, leader) in [(9, 0), (10, 1)] {
        let mut controller = controller((2, 6));
        (1..partitions).for_each(|_| controller.create_partition(&brokers(&[0, 1]), false));
        controller.partitions[0].state.leader = Some(BrokerIndex(1));
        controller.balance_leaders(TimeMs(0));
        assert_eq!(state(&controller).leader, Some(leader), "1 of {partitions}");
    }
}

#[test]
fn an_isr_write_is_reported_at_the_first_check_after_five_quiet_seconds() {
    let mut controller = controller((2, 6));
    // The broker checks every 2.5 s from its start.
    register(&mut controller, 100, 0, 0).unwrap();
    controller.record_isr_write(TimeMs(1_000), BrokerIndex(0), FIRST, brokers(&[0]));
    for (now_ms, is_stale) in [(7_599, true), (7_600, false)] {
        controller.receive_notifications(TimeMs(now_ms));
        assert_eq!(controller.partitions[0].cached_isr.is_some(), is_stale);
    }
}

#[test]
fn a_reassignment_needs_live_replicas() {
    for replicas in [brokers(&[]), brokers(&[0, 3])] {
        let response = controller((2, 6)).reassign(FIRST, &replicas);
        assert_eq!(response, Err(ControllerError::InvalidReplicaAssignment));
    }
}

#[test]
fn an_old_controller_ignores_a_reassignment_to_the_same_replicas() {
    let mut controller = controller((0, 10));
    let before = controller.partition(FIRST).cloned();

    controller.reassign(FIRST, &brokers(&[0, 1, 2])).unwrap();
    controller.run_tasks(TimeMs(100));
    assert_eq!(controller.partition(FIRST).cloned(), before);
}

#[test]
fn removed_replicas_leave_the_assignment_before_the_isr() {
    let mut controller = ZooKeeper(controller((2, 6)));
    controller
        .create_partition(&brokers(&[0, 1, 2]), Default::default())
        .unwrap();
    for partition in [FIRST, PartitionIndex(1)] {
        controller.reassign(partition, &brokers(&[0, 1])).unwrap();
    }
    for (now_ms, members, watches) in [(100, 3, true), (104, 3, true), (105, 2, false)] {
        controller.run_tasks(TimeMs(now_ms));
        let state = controller.partition(FIRST).unwrap();
        assert_eq!(
            (
                state.replicas.len(),
                state.isr.len(),
                controller.watches_isrs()
            ),
            (2, members, watches)
        );
    }
}

#[test]
fn rules_change_in_the_versions_that_introduced_them() {
    let of = ZooKeeperRules::of;
    assert!(of(0, 8).waits_for_old_session && !of(0, 9).waits_for_old_session);
    assert!(!of(2, 3).replaces_reassignments && of(2, 4).replaces_reassignments);
    assert!(!of(2, 5).balances_by_cached_isr && of(2, 6).balances_by_cached_isr);
    assert_eq!(
        [6, 7].map(|minor| of(2, minor).alter_partition_version),
        [None, Some(0)]
    );
}

#[test]
fn a_reassignment_ends_before_the_controller_handles_a_lost_session() {
    let mut controller = controller((2, 8));
    controller.reassign(FIRST, &brokers(&[0])).unwrap();
    controller.run_tasks(TimeMs(0));
    controller.brokers[0].has_session = false;
    controller.run_tasks(TimeMs(1));
    controller.run_tasks(TimeMs(10));
    assert_eq!(controller.partition(FIRST).unwrap().isr, brokers(&[0]));
}
