use super::*;

/// Samples a queue every 100 ms. `rates` gives the records that arrive in each step, and the
/// number that can be processed.
fn queue(duration_s: u64, rates: impl Fn(u64) -> (i64, i64)) -> Backlog {
    let mut backlog = Backlog::default();
    let mut oldest = 0;
    let mut end = 0;

    for step in 1..=duration_s * 10 {
        let (arrivals, capacity) = rates(step);
        oldest = (oldest + capacity).min(end);
        end += arrivals;
        let at = SimTime::from_millis(step * 100);
        backlog.add(at, end - oldest, oldest as u64, oldest..end);
    }
    backlog
}

#[test]
fn records_in_flight_are_not_a_backlog_even_under_a_rising_load() {
    for backlog in [
        queue(60, |step| ((step * 7 % 13) as i64, 100)),
        queue(60, |step| (step as i64, 1_000)),
        queue(60, |step| (10, if step % 10 == 0 { 1_000 } else { 0 })),
    ] {
        assert_eq!(backlog.progress(), BacklogState::KeepsUp(None));
        assert_eq!(backlog.growth_per_s(), 0.0);
    }
}

#[test]
fn an_overload_grows_by_the_difference_of_the_rates() {
    let backlog = queue(60, |_| (10, 9));
    assert!(backlog.is_falling_behind());
    assert_eq!(backlog.growth_per_s(), 10.0);
}

#[test]
fn an_overload_by_bursts_grows_although_it_shrinks_between_them() {
    let backlog = queue(60, |step| (if step % 50 == 1 { 1_000 } else { 0 }, 15));
    assert!(backlog.is_falling_behind());
}

#[test]
fn a_burst_counts_only_until_the_reader_has_cleared_one() {
    let bursts = |step| (if step % 400 < 100 { 10 } else { 0 }, 5);
    assert!(queue(9, bursts).is_falling_behind());

    let second = queue(49, bursts);
    assert!(second.progress().is_behind() && !second.is_falling_behind());
    assert_eq!(second.growth_per_s(), 0.0);
}

#[test]
fn a_recovery_shrinks_and_then_ends() {
    // Nothing is processed from 5 s to 18 s. The backlog then falls by 100 records per second, to 200 at 29 s.
    let rates = |step| (10, if (50..180).contains(&step) { 0 } else { 20 });
    assert!(queue(28, rates).growth_per_s() < -80.0);

    let BacklogState::KeepsUp(Some(at)) = queue(60, rates).progress() else {
        panic!("the reader has caught up");
    };
    assert!(at.as_millis().abs_diff(29_000) <= 200, "{at}");
}

#[test]
fn a_standing_backlog_does_not_grow_but_cuts_a_run_short() {
    let backlog = queue(100, |step| (10, if step < 100 { 0 } else { 10 }));
    assert_eq!(backlog.growth_per_s(), 0.0);
    assert!(backlog.is_falling_behind());
}

#[test]
fn a_stalled_backlog_grows_at_the_arrival_rate() {
    for stall in (0..560).step_by(10) {
        let backlog = queue(60, |step| (2, if step < stall { 10 } else { 0 }));
        assert_eq!(backlog.growth_per_s().round(), 20.0, "{stall}");
        assert!(matches!(backlog.progress(), BacklogState::Stuck(_)));
    }
}

#[test]
fn a_task_that_is_down_does_not_keep_up() {
    let mut backlog = queue(60, |_| (1, 1));
    backlog.task = TaskState::Stopped;
    assert_eq!(backlog.progress(), BacklogState::Down(TaskState::Stopped));
}
