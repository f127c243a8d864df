use super::*;
use crate::event::Evaluation;
use crate::monitor::fixture::{Fixture, PARTITION};
use isrlab_protocol::LogOffsets;

/// The leader appends a record in the middle of each second, and checks every 5 s. Returns the second at
/// which the follower is overdue with a lag time of 10 s.
fn overdue_at(fetch_offset: fn(Offset) -> Offset) -> Option<Offset> {
    let leader = |log_end_offset| {
        let log = LogOffsets {
            log_end_offset,
            high_watermark: 0,
        };
        Leader::restored(2, 0, log, 0, ReplicaSet::first(2))
    };
    let mut progress = Progress::default();
    (1..100).find(|&second| {
        let now = SimTime::from_secs(second as u64);
        progress.on_append(0, SimTime::from_millis(now.as_millis() - 500));
        progress.on_fetch(0, 1, fetch_offset(second));
        // The follower keeps up with a former leader.
        progress.on_append(2, now);
        progress.on_fetch(2, 1, second);
        second % 5 == 0
            && !progress
                .overdue(&leader(second), now, TimeMs(10_000))
                .is_empty()
    })
}

#[test]
fn stalled_and_slow_followers_are_overdue_at_the_first_check_after_the_lag_time() {
    assert_eq!(overdue_at(|end| end.min(19)), Some(30));
    assert_eq!(overdue_at(|end| end.min(20)), Some(35));
    assert_eq!(overdue_at(|end| end - 11), Some(15));
    assert_eq!(overdue_at(|end| end - 10), None);
}

#[test]
fn a_follower_that_loses_its_log_gets_the_full_lag_time() {
    assert_eq!(overdue_at(|end| if end > 20 { 0 } else { end }), Some(35));
}

#[test]
fn keeping_an_overdue_follower_is_a_violation_unless_the_change_was_refused() {
    let fixture = Fixture::new();
    let view = fixture.view();
    let leader = [fixture.leader(0, 0, &[0, 1, 2], 10)];
    let check_at = |seconds, is_refused| {
        let now = SimTime::from_secs(seconds);
        let mut checker = RemovalChecker::new(leader.iter());
        checker.before_isr_check(&leader, view.config, now);
        if is_refused {
            checker.excuse_refused_removal(PARTITION);
        }
        // The fixture's broker still has the full ISR.
        fixture.results(now, |reported, out| {
            checker.after_isr_check(&view.brokers[0], reported, out)
        })
    };

    assert_eq!(check_at(1, false), []);
    assert_eq!(
        check_at(60, false),
        [(Property::LeavesInTime, false.into())]
    );
    assert!(matches!(
        check_at(60, true)[..],
        [(Property::LeavesInTime, Evaluation::NotPromised(_))]
    ));
}
