//! Generates the times at which an application passes records to its producer.
//!
//! An *arrival* is a group of records that the application passes at one time. [`Arrivals`] describes their
//! pattern, and [`ArrivalSchedule`] computes one time after another from it.

use crate::engine::sampler::Sampler;
use crate::engine::{Distribution, SimDuration, SimTime, Streams};
use crate::spec::Arrivals::{self, *};
use crate::spec::RecordedArrival;

/// Yields the arrivals of one producer in order of time.
#[derive(Clone, Debug)]
pub(crate) struct ArrivalSchedule {
    arrivals: Arrivals,
    /// The number of arrivals so far; for bursts, those of the current cycle.
    count: u64,
    /// The sum of the random gaps so far; for bursts, of the completed cycles.
    elapsed: SimDuration,
    /// Added to each generated time. Recorded times stay as they are.
    delay: SimDuration,
    /// Draws the time between two random arrivals. Boxed like `pauses`, because thousands of
    /// producers compete for the CPU cache.
    gaps: Option<Box<Sampler>>,
    pauses: Option<Box<Pauses>>,
}

/// Random pauses of an application.
#[derive(Clone, Debug)]
struct Pauses {
    /// The time from the end of one pause to the start of the next.
    every: Sampler,
    length: Sampler,
    /// The start and end of the latest pause that was drawn.
    from: SimTime,
    to: SimTime,
}

impl Pauses {
    /// Delays an arrival during a pause until that pause ends.
    fn delay(&mut self, at: SimTime) -> SimTime {
        while self.to <= at {
            self.from = self.to + self.every.sample();
            self.to = self.from + self.length.sample();
        }
        if at < self.from { at } else { self.to }
    }
}

impl ArrivalSchedule {
    /// Creates the schedule of the producer with this name, which selects its random streams.
    pub(crate) fn new(arrivals: &Arrivals, streams: &Streams, producer: &str) -> Self {
        let exponential = |mean, purpose| {
            Sampler::new(
                Distribution::Exponential { mean },
                streams,
                producer,
                purpose,
            )
        };

        let gaps = match *arrivals {
            Poisson { mean, .. } | Paused { mean, .. } => {
                Some(Box::new(exponential(mean, "arrivals")))
            }
            _ => None,
        };
        let pauses = match *arrivals {
            Paused {
                start,
                pause_every,
                pause_mean,
                ..
            } => Some(Box::new(Pauses {
                every: exponential(pause_every, "time to the next pause"),
                length: exponential(pause_mean, "length of a pause"),
                from: start,
                to: start,
            })),
            _ => None,
        };

        ArrivalSchedule {
            arrivals: arrivals.clone(),
            count: 0,
            elapsed: SimDuration::ZERO,
            delay: SimDuration::ZERO,
            gaps,
            pauses,
        }
    }

    /// Delays all arrivals of a regular pattern. `choose_delay` gets the time between two of them.
    /// Random and recorded arrivals keep their times.
    pub(crate) fn shift(&mut self, choose_delay: impl FnOnce(SimDuration) -> SimDuration) {
        let interval = match self.arrivals {
            Constant { interval, .. } => interval,
            OnOff {
                on, off, interval, ..
            } => interval.min(on + off),
            Ramp { .. } => SimDuration::from_nanos((1e9 / self.arrivals.rate()) as u64),
            Poisson { .. } | Paused { .. } | Recorded { .. } => return,
        };
        self.delay = choose_delay(interval);
    }

    /// Returns the next arrival; `None` after the last.
    #[inline]
    pub(crate) fn next(&mut self) -> Option<RecordedArrival> {
        let index = self.count;
        self.count += 1;

        let (at, until) = match self.arrivals {
            Constant {
                first,
                interval,
                until,
            } => (first + interval * index, until),
            Poisson { start, until, .. } | Paused { start, until, .. } => {
                self.elapsed += self.gaps.as_mut()?.sample();
                let mut at = start + self.elapsed;
                if let Some(pauses) = &mut self.pauses {
                    at = pauses.delay(at);
                }
                (at, until)
            }
            OnOff {
                on,
                off,
                first,
                interval,
                until,
            } => {
                let mut within_cycle = first + interval * index;
                if within_cycle >= on {
                    // The burst has ended, so this is the first arrival of the next cycle.
                    self.elapsed += on + off;
                    self.count = 1;
                    within_cycle = first;
                }
                (SimTime::ZERO + self.elapsed + within_cycle, until)
            }
            Ramp {
                start,
                over,
                from_per_s,
                to_per_s,
                until,
            } => (
                // `count` includes this arrival, which is due when the rate has added up to that number.
                start + ramp(over, from_per_s, to_per_s, self.count as f64),
                until,
            ),
            Recorded { ref arrivals } => return arrivals.get(index as usize).copied(),
        };

        let at = at + self.delay;
        (at < until.unwrap_or(SimTime::MAX)).then_some(RecordedArrival { at, records: None })
    }
}

/// Returns the time after which the integral of a ramp's rate reaches `count` arrivals.
///
/// Solves `from·t + (to − from)/(2·over)·t² = count` for t; after the ramp the rate stays.
fn ramp(over: SimDuration, from_per_s: f64, to_per_s: f64, count: f64) -> SimDuration {
    let over_s = over.as_nanos() as f64 / 1e9;
    let arrivals_during_ramp = (from_per_s + to_per_s) / 2.0 * over_s;
    let seconds = if count >= arrivals_during_ramp {
        // With a final rate of 0 the quotient is infinite, or NaN for the ramp's last arrival.
        over_s + ((count - arrivals_during_ramp) / to_per_s).max(0.0)
    } else {
        let slope = (to_per_s - from_per_s) / over_s;
        let root = libm::sqrt((from_per_s * from_per_s + 2.0 * slope * count).max(0.0));
        // This form of the quadratic formula also works for a slope of 0.
        2.0 * count / (from_per_s + root)
    };
    SimDuration::from_nanos((seconds * 1e9 + 0.5) as u64)
}

#[cfg(test)]
mod tests;
