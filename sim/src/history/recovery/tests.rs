use super::*;

/// Returns the recovery time. Each period is a start and an end. All are in milliseconds.
fn recovery_ms(faults: &[(u64, u64)], outages: &[(u64, u64)]) -> u64 {
    let mut check = RecoveryCheck::new(1);
    for &(from, until) in faults {
        check.fault_started(SimTime::from_millis(from));
        check.fault_ended(SimTime::from_millis(until));
    }

    let mut timeline = Timeline::default();
    for &(from, until) in outages {
        timeline.add(Outage {
            from: SimTime::from_millis(from),
            until: SimTime::from_millis(until),
            ..Outage::default()
        });
    }

    let longest = check.longest_recovery(&timeline, SimDuration::from_millis(5), SimTime::MAX);
    longest.0.as_nanos() / 1_000_000
}

#[test]
fn each_partition_has_its_own_verdict() {
    let mut check = RecoveryCheck::new(4);
    check.fault_started(SimTime::ZERO);
    let under_replicated = PartitionStatus {
        missing_replicas: 1,
        ..PartitionStatus::default()
    };
    for partition in [0, 1, 2].map(PartitionIndex) {
        check.set_status(SimTime::ZERO, partition, under_replicated);
    }
    check.fault_ended(SimTime::from_secs(10));

    let end = SimTime::from_secs(100);
    let is_behind = true;
    check.fetched_outside_isr(end, PartitionIndex(1), is_behind);
    check.set_at_capacity(PartitionIndex(2), Some(end));
    let committed = Uncommitted {
        stall: SimDuration::ZERO,
        failing: SimDuration::ZERO,
        is_waiting: false,
    };

    use Verdict::*;
    assert_eq!(
        check.finish(end, SimDuration::from_secs(60), &[committed; 4]),
        (
            Recovery::Violated,
            vec![Stalled, CatchingUp, AtCapacity, NotStalled]
        )
    );
}

#[test]
fn a_later_fault_hides_no_recovery() {
    assert_eq!(recovery_ms(&[(10, 20), (45, 46)], &[(10, 50)]), 29);
    assert_eq!(recovery_ms(&[(10, 20), (80, 81)], &[(10, 50)]), 30);
    assert_eq!(recovery_ms(&[(10, 20), (30, 31)], &[(26, 29)]), 9);
}

#[test]
fn a_later_change_of_leader_is_no_part_of_a_recovery() {
    let mut check = RecoveryCheck::new(1);
    check.fault_started(SimTime::from_secs(10));
    check.fault_ended(SimTime::from_secs(20));
    for (at_s, missing_replicas, is_leaderless) in [
        (15, 1, false),
        (22, 0, false),
        (90, 0, true),
        (91, 0, false),
    ] {
        let status = PartitionStatus {
            missing_replicas,
            is_leaderless,
            ..PartitionStatus::default()
        };
        check.set_status(SimTime::from_secs(at_s), PartitionIndex(0), status);
    }
    let longest = check.longest_recovery(&Timeline::default(), SimDuration::ZERO, SimTime::MAX);
    assert_eq!(longest.0, SimDuration::from_secs(2));
}

#[test]
fn a_record_in_flight_at_the_next_fault_is_no_part_of_a_recovery() {
    assert_eq!(
        recovery_ms(&[(10, 20), (100, 110)], &[(9, 21), (99, 112)]),
        2
    );
}
