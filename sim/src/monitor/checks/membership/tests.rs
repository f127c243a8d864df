use super::*;
use crate::monitor::fixture::{Fixture, PARTITION};

/// Each fetch has its time, its first and its end offset, and the log end offset. The lag time is 10.
fn must_stay(fetches: &[[i64; 4]], now: i64) -> bool {
    let mut follower = Follower::default();
    let mut observed = ObservedFollower::default();
    for &[at, start, end, log_end] in fetches {
        let fetch = Fetch {
            at: TimeMs(at),
            offsets: start..end,
            log_end,
        };
        follower.on_fetch(&fetch, &observed, TimeMs(10));
        observed.offset = start;
    }
    follower.keeps_up_with_established_leader(&observed, TimeMs(now), TimeMs(10))
}

#[test]
fn a_follower_keeps_up_if_it_reads_everything_twice_per_lag_time() {
    let idle = [0, 3, 3, 3];
    assert!(!must_stay(&[idle], 1), "a new leader");
    assert!(must_stay(&[idle, idle, [5, 3, 7, 7]], 10));
    assert!(
        !must_stay(&[idle, idle, [5, 3, 7, 7]], 11),
        "the next fetch is overdue"
    );
    assert!(!must_stay(&[idle, idle, [6, 3, 7, 7]], 10), "a late fetch");
    assert!(
        !must_stay(&[idle, idle, [5, 3, 6, 7]], 10),
        "a partial read"
    );
    assert!(!must_stay(&[idle, idle, [5, 2, 7, 7]], 10), "a lost record");
}

#[test]
fn without_a_fetch_at_the_log_end_it_must_keep_up_for_a_lag_time_first() {
    let fetches = [[0, 0, 3, 3], [5, 3, 7, 7]];
    assert!(!must_stay(&fetches, 9));
    assert!(must_stay(&fetches, 10));
}

#[test]
fn removing_a_follower_that_keeps_up_is_a_violation() {
    let fixture = Fixture::new();
    let first_leader = fixture.view().replica(PARTITION, 0);
    let is_violated = |isr_after: &[ReplicaSlot], now| {
        let mut checker = MembershipChecker::new([first_leader].into_iter());
        let after = fixture.leader(0, 0, isr_after, 0);
        let results = fixture.results(now, |reported, out| {
            checker.check_members(first_leader, reported, out);
            checker.check_removals(&after, reported, out);
        });
        results.contains(&(Property::StaysInIsr, false.into()))
    };

    // Both followers have fetched at the log end at time 0, and never since.
    assert!(is_violated(&[0, 1], SimTime::from_secs(1)));
    assert!(!is_violated(&[0, 1, 2], SimTime::from_secs(1)));
    assert!(
        !is_violated(&[0, 1], SimTime::from_secs(60)),
        "the next fetch is overdue"
    );
}
