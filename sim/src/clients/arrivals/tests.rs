use super::*;

fn millis(arrivals: &Arrivals, count: usize) -> Vec<u64> {
    let mut process = ArrivalSchedule::new(arrivals, &Streams::new(7), "producer");
    std::iter::from_fn(|| process.next())
        .take(count)
        .map(|arrival| arrival.at.as_millis())
        .collect()
}

#[test]
fn constant_arrivals_start_at_first_and_stop_before_until() {
    let arrivals = Arrivals::Constant {
        first: SimTime::from_millis(5),
        interval: SimDuration::from_millis(10),
        until: Some(SimTime::from_millis(25)),
    };
    assert_eq!(millis(&arrivals, 9), [5, 15]);
}

#[test]
fn bursts_restart_in_each_cycle() {
    let arrivals = Arrivals::OnOff {
        on: SimDuration::from_millis(25),
        off: SimDuration::from_millis(10),
        first: SimDuration::from_millis(5),
        interval: SimDuration::from_millis(10),
        until: None,
    };
    assert_eq!(millis(&arrivals, 5), [5, 15, 40, 50, 75]);
}

#[test]
fn a_ramp_raises_its_rate_and_keeps_it() {
    let arrivals = Arrivals::Ramp {
        start: SimTime::from_secs(1),
        over: SimDuration::from_secs(10),
        from_per_s: 10.0,
        to_per_s: 30.0,
        until: None,
    };
    let times = millis(&arrivals, 1000);
    let within = |from: u64, to: u64| times.iter().filter(|&&at| at > from && at <= to).count();
    assert_eq!(within(0, 1000), 0);
    assert_eq!(within(1000, 11_000), 200);
    assert_eq!((within(1000, 2000), within(10_000, 11_000)), (11, 29));
    assert_eq!((within(12_000, 13_000), within(30_000, 31_000)), (30, 30));
}

#[test]
fn a_ramp_to_a_rate_of_0_ends() {
    let arrivals = Arrivals::Ramp {
        start: SimTime::ZERO,
        over: SimDuration::from_secs(10),
        from_per_s: 10.0,
        to_per_s: 0.0,
        until: None,
    };
    let times = millis(&arrivals, 1000);
    assert_eq!((times.len(), times.last()), (50, Some(&10_000)));
}

/// Real producers with 250 to 500 requests per second paused for more than 40 ms once or twice
/// per second in our recordings. A fifth to a third of those pauses exceeded 80 ms.
#[test]
fn pauses_are_as_long_and_as_frequent_as_recorded() {
    let paused = Arrivals::Paused {
        start: SimTime::ZERO,
        mean: SimDuration::from_millis(2),
        pause_every: SimDuration::from_millis(250),
        pause_mean: SimDuration::from_millis(30),
        until: None,
    };
    let times = millis(&paused, 500_000);
    let last = *times.last().unwrap();
    assert!(
        (990_000..1_010_000).contains(&last),
        "500,000 arrivals took {last} ms"
    );
    let longer = |than: u64| {
        times
            .windows(2)
            .filter(|pair| pair[1] - pair[0] > than)
            .count()
    };
    let (long, longest) = (longer(40), longer(80));
    assert!((800..1_200).contains(&long), "{long} pauses in 1000 s");
    assert!(
        (long / 5..long / 3).contains(&longest),
        "{longest} of {long}"
    );
}

#[test]
fn poisson_arrivals_have_their_mean_and_recorded_ones_their_times() {
    let mean = SimDuration::from_millis(10);
    let poisson = Arrivals::Poisson {
        start: SimTime::ZERO,
        mean,
        until: None,
    };
    let last = *millis(&poisson, 10_000).last().unwrap();
    assert!(
        (97_000..103_000).contains(&last),
        "10,000 arrivals took {last} ms"
    );
    let at = |ms, records| RecordedArrival {
        at: SimTime::from_millis(ms),
        records,
    };
    let recorded = Arrivals::recorded([at(3, None), at(3, Some(2)), at(9, None)]);
    assert_eq!(millis(&recorded, 9), [3, 3, 9]);
}
