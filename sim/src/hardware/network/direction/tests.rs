use super::*;
use crate::engine::Streams;

fn direction(latency: Distribution, bandwidth: Option<u64>) -> Direction {
    Direction::new(
        Sampler::new(latency, &Streams::new(1), "link", "latency"),
        bandwidth,
    )
}

#[test]
fn messages_arrive_in_order() {
    let jitter = Distribution::Uniform {
        min: SimDuration::ZERO,
        max: SimDuration::from_millis(50),
    };
    let mut link = direction(jitter, None);
    let mut last = SimTime::ZERO;
    for ms in 0..1000 {
        let now = SimTime::from_millis(ms);
        let arrival = link.arrival(now, 1);
        assert!(arrival >= last && arrival >= now);
        last = arrival;
    }
}

#[test]
fn messages_share_the_bandwidth() {
    let mut link = direction(
        Distribution::Constant(SimDuration::from_millis(5)),
        Some(1_000_000),
    );
    assert_eq!(
        link.arrival(SimTime::ZERO, 10_000),
        SimTime::from_millis(15)
    );
    assert_eq!(
        link.arrival(SimTime::ZERO, 10_000),
        SimTime::from_millis(25)
    );
    assert_eq!(
        link.arrival(SimTime::from_millis(100), 1_000),
        SimTime::from_millis(106)
    );
    link.reconnect();
    assert_eq!(
        link.arrival(SimTime::from_millis(100), 0),
        SimTime::from_millis(105)
    );
}

#[test]
fn lost_messages_are_sent_again() {
    let mut link = direction(Distribution::Constant(SimDuration::from_millis(5)), None);
    link.random_delays.push(RandomDelay {
        fault: "f".into(),
        kind: RandomDelayKind::Loss { one_in: 4 },
        stream: Streams::new(1).stream("fault", "lost"),
    });
    let late = (0..1_000u64).filter(|second| {
        let now = SimTime::from_secs(*second);
        link.arrival(now, 1) > now + SimDuration::from_millis(5)
    });
    let late = late.count();
    assert!((200..300).contains(&late), "{late} of 1000");
}

#[test]
fn jitter_has_its_median_and_ends_with_its_fault() {
    let median = SimDuration::from_millis(50);
    let end = SimTime::from_secs(100_000);
    let mut link = direction(Distribution::Constant(SimDuration::ZERO), None);
    link.random_delays.push(RandomDelay {
        fault: "f".into(),
        kind: RandomDelayKind::Jitter { median, end },
        stream: Streams::new(1).stream("fault", "jitter"),
    });

    let times = (0..1_000).map(|index| SimTime::from_secs(index * 100));
    let delays: Vec<_> = times.map(|now| link.arrival(now, 1) - now).collect();
    let count_above = |limit| delays.iter().filter(|&&delay| delay > limit).count();
    assert!((450..550).contains(&count_above(median)));
    assert!((10..40).contains(&count_above(median * 20)));

    let just_before_end = end - SimDuration::from_nanos(1);
    assert_eq!(link.arrival(just_before_end, 1), end);
}

#[test]
fn faults_hold_messages_and_delay_them() {
    let mut link = direction(Distribution::Constant(SimDuration::from_millis(5)), None);
    link.stalled_until = SimTime::from_secs(1);
    assert_eq!(
        link.arrival(SimTime::from_millis(10), 1),
        SimTime::from_secs(1)
    );
    assert_eq!(
        link.arrival(SimTime::from_millis(998), 1),
        SimTime::from_millis(1003)
    );
    link.delay = SimDuration::from_millis(7);
    assert_eq!(
        link.arrival(SimTime::from_secs(2), 1),
        SimTime::from_millis(2012)
    );
}
