//! When the next request of a producer arises.

use crate::cluster::sampler::Sampler;
use crate::cluster::spec::{Arrivals, RecordedArrival};
use crate::engine::{Distribution, SimDuration, SimTime, Streams};

/// An arrival process under way. The usual one is kept small: with thousands of producers, each
/// cache line of them counts.
#[derive(Clone, Debug)]
pub(crate) enum ArrivalProcess {
    Constant { next: SimTime, interval: SimDuration, until: SimTime },
    Poisson(Box<Poisson>),
    Other(Box<OtherProcess>),
}

/// A Poisson process under way.
#[derive(Clone, Debug)]
pub(crate) struct Poisson {
    last: SimTime,
    until: SimTime,
    gaps: Sampler,
}

/// An arrival process of another kind.
#[derive(Clone, Debug)]
pub(crate) enum OtherProcess {
    Paused(Box<Paused>),
    OnOff(OnOff),
    Ramp(Ramp),
    Recorded { arrivals: Vec<RecordedArrival>, next: usize },
}

/// A Poisson process with pauses under way.
#[derive(Clone, Debug)]
pub(crate) struct Paused {
    poisson: Poisson,
    every: Sampler,
    length: Sampler,
    /// The latest pause that was drawn.
    from: SimTime,
    to: SimTime,
}

/// Bursts under way.
#[derive(Clone, Debug)]
pub(crate) struct OnOff {
    on: SimDuration,
    cycle: SimDuration,
    first: SimDuration,
    interval: SimDuration,
    until: SimTime,
    cycle_start: SimTime,
    within: SimDuration,
}

/// A ramp under way: arrival k comes when the rate's integral over time reaches k.
#[derive(Clone, Debug)]
pub(crate) struct Ramp {
    start: SimTime,
    over_s: f64,
    from_per_s: f64,
    to_per_s: f64,
    until: SimTime,
    count: u64,
}

/// A request that arises.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Arrival {
    pub(crate) at: SimTime,
    /// Records in it, when not as the producer says.
    pub(crate) records: Option<u32>,
}

impl ArrivalProcess {
    pub(crate) fn new(arrivals: &Arrivals, streams: &Streams, producer: &str) -> Self {
        let end = |until: &Option<SimTime>| until.unwrap_or(SimTime::MAX);
        let draws = |mean: &SimDuration, purpose| {
            Sampler::new(Distribution::Exponential { mean: *mean }, streams, producer, purpose)
        };
        let other = match arrivals {
            Arrivals::Constant { first, interval, until } => {
                return ArrivalProcess::Constant { next: *first, interval: *interval, until: end(until) };
            }
            Arrivals::Poisson { start, mean, until } => {
                let poisson = Poisson { last: *start, until: end(until), gaps: draws(mean, "arrivals") };
                return ArrivalProcess::Poisson(Box::new(poisson));
            }
            Arrivals::Paused { start, mean, pause_every, pause_mean, until } => {
                OtherProcess::Paused(Box::new(Paused {
                    poisson: Poisson { last: *start, until: end(until), gaps: draws(mean, "arrivals") },
                    every: draws(pause_every, "time to the next pause"),
                    length: draws(pause_mean, "length of a pause"),
                    from: *start,
                    to: *start,
                }))
            }
            Arrivals::OnOff { on, off, first, interval, until } => OtherProcess::OnOff(OnOff {
                on: *on,
                cycle: *on + *off,
                first: *first,
                interval: *interval,
                until: end(until),
                cycle_start: SimTime::ZERO,
                within: *first,
            }),
            Arrivals::Ramp { start, over, from_per_s, to_per_s, until } => OtherProcess::Ramp(Ramp {
                start: *start,
                over_s: over.as_nanos() as f64 / 1e9,
                from_per_s: *from_per_s,
                to_per_s: *to_per_s,
                until: end(until),
                count: 0,
            }),
            Arrivals::Recorded { arrivals } => OtherProcess::Recorded { arrivals: arrivals.clone(), next: 0 },
        };
        ArrivalProcess::Other(Box::new(other))
    }

    /// The next arrival, if there is one.
    #[inline]
    pub(crate) fn next(&mut self) -> Option<Arrival> {
        match self {
            ArrivalProcess::Constant { next, interval, until } => {
                let at = *next;
                *next = at + *interval;
                (at < *until).then_some(Arrival { at, records: None })
            }
            ArrivalProcess::Poisson(poisson) => {
                poisson.last += poisson.gaps.sample();
                (poisson.last < poisson.until).then_some(Arrival { at: poisson.last, records: None })
            }
            ArrivalProcess::Other(other) => other.next(),
        }
    }
}

impl OtherProcess {
    #[inline(never)]
    fn next(&mut self) -> Option<Arrival> {
        let (at, until) = match self {
            OtherProcess::Paused(paused) => (paused.next(), paused.poisson.until),
            OtherProcess::OnOff(bursts) => (bursts.next(), bursts.until),
            OtherProcess::Ramp(ramp) => (ramp.next(), ramp.until),
            OtherProcess::Recorded { arrivals, next } => {
                let arrival = *arrivals.get(*next)?;
                *next += 1;
                return Some(Arrival { at: arrival.at, records: arrival.records });
            }
        };
        (at < until).then_some(Arrival { at, records: None })
    }
}

impl Paused {
    fn next(&mut self) -> SimTime {
        self.poisson.last += self.poisson.gaps.sample();
        let at = self.poisson.last;
        while self.to <= at {
            self.from = self.to + self.every.sample();
            self.to = self.from + self.length.sample();
        }
        if at < self.from { at } else { self.to }
    }
}

impl OnOff {
    fn next(&mut self) -> SimTime {
        if self.within >= self.on {
            self.cycle_start += self.cycle;
            self.within = self.first;
        }
        let at = self.cycle_start + self.within;
        self.within += self.interval;
        at
    }
}

impl Ramp {
    /// Solves `from·t + (to − from)/(2·over)·t² = count` for t; after the ramp the rate stays.
    fn next(&mut self) -> SimTime {
        self.count += 1;
        let count = self.count as f64;
        let during = (self.from_per_s + self.to_per_s) / 2.0 * self.over_s;
        let seconds = if count >= during {
            self.over_s + (count - during) / self.to_per_s
        } else {
            let slope = (self.to_per_s - self.from_per_s) / self.over_s;
            let root = libm::sqrt(self.from_per_s * self.from_per_s + 2.0 * slope * count);
            2.0 * count / (self.from_per_s + root)
        };
        self.start + SimDuration::from_nanos((seconds * 1e9 + 0.5) as u64)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn millis(arrivals: &Arrivals, count: usize) -> Vec<u64> {
        let mut process = ArrivalProcess::new(arrivals, &Streams::new(7), "producer");
        std::iter::from_fn(|| process.next()).take(count).map(|arrival| arrival.at.as_millis()).collect()
    }

    #[test]
    fn constant_counts_from_its_first_and_stops() {
        let arrivals = Arrivals::Constant {
            first: SimTime::from_millis(5),
            interval: SimDuration::from_millis(10),
            until: Some(SimTime::from_millis(25)),
        };
        assert_eq!(millis(&arrivals, 9), [5, 15]);
    }

    #[test]
    fn bursts_start_anew_in_each_cycle() {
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
    fn a_ramp_doubles_its_rate_and_keeps_it() {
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

    /// As the recorded producers of 250 to 500 requests per second: one or two pauses of over 40 ms in a
    /// second, of which a fifth to a third are over 80 ms.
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
        assert!((990_000..1_010_000).contains(&last), "500,000 arrivals took {last} ms");
        let longer = |than: u64| times.windows(2).filter(|pair| pair[1] - pair[0] > than).count();
        let (long, longest) = (longer(40), longer(80));
        assert!((800..1_200).contains(&long), "{long} pauses in 1000 s");
        assert!((long / 5..long / 3).contains(&longest), "{longest} of {long}");
    }

    #[test]
    fn poisson_has_its_mean_and_recorded_its_times() {
        let mean = SimDuration::from_millis(10);
        let poisson = Arrivals::Poisson { start: SimTime::ZERO, mean, until: None };
        let last = *millis(&poisson, 10_000).last().unwrap();
        assert!((97_000..103_000).contains(&last), "10,000 arrivals took {last} ms");
        let at = |ms, records| RecordedArrival { at: SimTime::from_millis(ms), records };
        let recorded = Arrivals::Recorded { arrivals: vec![at(3, None), at(3, Some(2)), at(9, None)] };
        assert_eq!(millis(&recorded, 9), [3, 3, 9]);
    }
}
