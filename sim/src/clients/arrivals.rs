//! Generates the times at which an application passes records to its producer.

use crate::engine::sampler::Sampler;
use crate::engine::{Distribution, SimDuration, SimTime, Streams};
use crate::spec::{Arrivals, RecordedArrival};

/// The state of [`Arrivals`]. Large variants are boxed, because thousands of producers compete for
/// the CPU cache.
#[derive(Clone, Debug)]
enum Process {
    Constant {
        next: SimTime,
        interval: SimDuration,
    },
    Poisson(Box<Poisson>),
    Paused(Box<Paused>),
    OnOff(Box<OnOff>),
    Ramp(Box<Ramp>),
    Recorded(Box<std::vec::IntoIter<RecordedArrival>>),
}

#[derive(Clone, Debug)]
struct Poisson {
    /// The time of the previous arrival.
    last: SimTime,
    /// Draws the time between two arrivals.
    gaps: Sampler,
}

/// Poisson arrivals with random pauses. Arrivals during a pause are delayed until it ends.
#[derive(Clone, Debug)]
struct Paused {
    poisson: Poisson,
    /// The time from the end of one pause to the start of the next.
    every: Sampler,
    length: Sampler,
    /// The start and end of the latest pause that was drawn.
    from: SimTime,
    to: SimTime,
}

/// Repeated cycles of a burst (arrivals at a constant interval) and a silence.
#[derive(Clone, Debug)]
struct OnOff {
    /// The length of a burst.
    on: SimDuration,
    /// The length of a burst plus the silence after it.
    cycle: SimDuration,
    /// The time from the start of a cycle to its first arrival.
    first: SimDuration,
    interval: SimDuration,
    cycle_start: SimTime,
    /// The time of the next arrival within its cycle.
    within: SimDuration,
}

/// Arrival k happens when the integral of the rate over time reaches k.
#[derive(Clone, Debug)]
struct Ramp {
    start: SimTime,
    /// The duration of the ramp, in seconds.
    over_s: f64,
    from_per_s: f64,
    to_per_s: f64,
    /// The number of arrivals so far.
    count: u64,
}

/// Yields the arrivals of one producer in order of time.
#[derive(Clone, Debug)]
pub(crate) struct ArrivalSchedule {
    process: Process,
    /// Added to each generated time. Recorded times stay as they are.
    delay: SimDuration,
    until: SimTime,
}

impl ArrivalSchedule {
    pub(crate) fn new(arrivals: &Arrivals, streams: &Streams, producer: &str) -> Self {
        let exponential = |mean, purpose| {
            Sampler::new(
                Distribution::Exponential { mean },
                streams,
                producer,
                purpose,
            )
        };
        let poisson = |last, mean| Poisson {
            last,
            gaps: exponential(mean, "arrivals"),
        };
        let (process, until) = match *arrivals {
            Arrivals::Constant {
                first,
                interval,
                until,
            } => (
                Process::Constant {
                    next: first,
                    interval,
                },
                until,
            ),
            Arrivals::Poisson { start, mean, until } => {
                (Process::Poisson(Box::new(poisson(start, mean))), until)
            }
            Arrivals::Paused {
                start,
                mean,
                pause_every,
                pause_mean,
                until,
            } => {
                let paused = Paused {
                    poisson: poisson(start, mean),
                    every: exponential(pause_every, "time to the next pause"),
                    length: exponential(pause_mean, "length of a pause"),
                    from: start,
                    to: start,
                };
                (Process::Paused(Box::new(paused)), until)
            }
            Arrivals::OnOff {
                on,
                off,
                first,
                interval,
                until,
            } => {
                let bursts = OnOff {
                    on,
                    cycle: on + off,
                    first,
                    interval,
                    cycle_start: SimTime::ZERO,
                    within: first,
                };
                (Process::OnOff(Box::new(bursts)), until)
            }
            Arrivals::Ramp {
                start,
                over,
                from_per_s,
                to_per_s,
                until,
            } => {
                let ramp = Ramp {
                    start,
                    over_s: over.as_nanos() as f64 / 1e9,
                    from_per_s,
                    to_per_s,
                    count: 0,
                };
                (Process::Ramp(Box::new(ramp)), until)
            }
            Arrivals::Recorded { ref arrivals } => (
                Process::Recorded(Box::new(arrivals.clone().into_iter())),
                None,
            ),
        };
        ArrivalSchedule {
            process,
            delay: SimDuration::ZERO,
            until: until.unwrap_or(SimTime::MAX),
        }
    }

    /// Delays a regular process. `delay` gets the time between two of its arrivals.
    pub(crate) fn shift(&mut self, delay: impl FnOnce(SimDuration) -> SimDuration) {
        self.delay = delay(match &self.process {
            Process::Constant { interval, .. } => *interval,
            Process::OnOff(bursts) => bursts.interval.min(bursts.cycle),
            Process::Ramp(ramp) => {
                SimDuration::from_nanos((1e9 / ramp.from_per_s.max(ramp.to_per_s)) as u64)
            }
            Process::Poisson(_) | Process::Paused(_) | Process::Recorded(_) => return,
        });
    }

    #[inline]
    pub(crate) fn next(&mut self) -> Option<RecordedArrival> {
        let at = match &mut self.process {
            Process::Constant { next, interval } => std::mem::replace(next, *next + *interval),
            Process::Poisson(poisson) => poisson.next(),
            Process::Paused(paused) => paused.next(),
            Process::OnOff(bursts) => bursts.next(),
            Process::Ramp(ramp) => ramp.next(),
            Process::Recorded(arrivals) => return arrivals.next(),
        };
        let at = at + self.delay;
        (at < self.until).then_some(RecordedArrival { at, records: None })
    }
}

impl Poisson {
    #[inline]
    fn next(&mut self) -> SimTime {
        self.last += self.gaps.sample();
        self.last
    }
}

impl Paused {
    fn next(&mut self) -> SimTime {
        let at = self.poisson.next();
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
        let arrivals_during_ramp = (self.from_per_s + self.to_per_s) / 2.0 * self.over_s;
        let seconds = if count >= arrivals_during_ramp {
            // With a final rate of 0 the quotient is infinite, or NaN for the ramp's last arrival.
            self.over_s + ((count - arrivals_during_ramp) / self.to_per_s).max(0.0)
        } else {
            let slope = (self.to_per_s - self.from_per_s) / self.over_s;
            let root =
                libm::sqrt((self.from_per_s * self.from_per_s + 2.0 * slope * count).max(0.0));
            2.0 * count / (self.from_per_s + root)
        };
        self.start + SimDuration::from_nanos((seconds * 1e9 + 0.5) as u64)
    }
}

#[cfg(test)]
mod tests {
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
        let recorded = Arrivals::Recorded {
            arrivals: vec![at(3, None), at(3, Some(2)), at(9, None)],
        };
        assert_eq!(millis(&recorded, 9), [3, 3, 9]);
    }
}
