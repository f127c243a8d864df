//! One direction of a connection: latency, bandwidth, window, ordering and the effects of faults.
//!
//! A message is first *transmitted*: its bytes leave as fast as the bandwidth and the window allow. It then
//! *propagates*, which adds the latency and the delays of faults.
//!
//! The *window* is the most bytes that TCP sends without an acknowledgement. With a window of 100 kB and a round
//! trip of 10 ms, the last byte of a 300 kB message leaves after 20 ms, and is acknowledged after 30 ms.

use crate::engine::sampler::Sampler;
use crate::engine::{Distribution, RandomStream, SimDuration, SimTime};
use crate::event::{Meter, Resource, ResourceUsage};
use crate::spec::Node;

/// The shortest time after which TCP sends a lost message again.
const RETRANSMISSION: SimDuration = SimDuration::from_millis(200);

/// The standard deviation of the logarithm of a `link-jitter`. One delay in six exceeds 4.5 medians, and one in 43
/// exceeds 20. So most messages are on time, and a few miss a timeout.
const JITTER_SIGMA: f64 = 1.5;

/// One direction of a link. It delivers messages in the order in which they were sent.
#[derive(Clone, Debug)]
pub(super) struct Direction {
    latency: Sampler,
    /// Bytes per second; `None` for no limit.
    bandwidth: Option<u64>,
    /// TCP's window; `None` if this direction carries no records.
    pub window: Option<Window>,
    /// When the sender finishes transmitting the latest message.
    wire_free_at: SimTime,
    /// When the latest message arrives.
    last_arrival: SimTime,
    /// The latency that faults add.
    pub delay: SimDuration,
    /// A fault holds messages: none arrives before this time.
    pub stalled_until: SimTime,
    /// A fault drops the packets that are due before this time.
    pub drops_until: SimTime,
    pub random_delays: Vec<RandomDelay>,
}

/// The socket buffer at one end of a connection. Buffers are ordered by size.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct SocketBuffer {
    pub bytes: u64,
    /// The name of the Kafka setting for its size.
    pub setting: &'static str,
}

/// The effect of a `link-delay` fault on a window.
#[derive(Clone, Copy, Debug)]
struct LinkDelay {
    end: SimTime,
    /// The time that the fault adds to the round trip.
    extra: SimDuration,
}

/// A period in which the round trip does not change.
struct Period {
    start: SimTime,
    end: SimTime,
    round_trip_ns: f64,
}

impl Period {
    /// Returns the number of round trips in the part of the period before `time`.
    fn round_trips_before(&self, time: SimTime) -> f64 {
        (self.end.min(time) - self.start).as_nanos() as f64 / self.round_trip_ns
    }
}

/// TCP sends at most one window per round trip. The window follows the smaller of the sender's send buffer
/// and the receiver's receive buffer.
#[derive(Clone, Debug, Default)]
pub(super) struct Window {
    bytes: u64,
    /// The Kafka settings of the two buffers, the smaller first.
    settings: [&'static str; 2],
    /// The mean round trip without faults.
    pub round_trip: SimDuration,
    /// The faults that lengthen the round trip, sorted by their ends.
    delays: Vec<LinkDelay>,
    /// When everything that was sent is acknowledged.
    empty_at: SimTime,
    /// Measures the use of the window; `None` until the window has delayed a message.
    meter: Option<Box<Meter>>,
}

impl Window {
    /// Creates the window between the buffers of a sender and a receiver, which can be in either order.
    pub(super) fn new(mut buffers: [SocketBuffer; 2], round_trip: SimDuration) -> Self {
        buffers.sort_unstable();
        let [smaller, _] = buffers;
        let bytes = smaller.bytes;
        Window {
            // Linux doubles the setting, and uses a part for bookkeeping (socket(7)). We measured this factor.
            bytes: bytes + bytes / 4,
            settings: buffers.map(|buffer| buffer.setting),
            round_trip,
            ..Self::default()
        }
    }

    /// Returns when the last of `bytes` fits into the window.
    #[inline(always)]
    fn admit(&mut self, now: SimTime, bytes: u64) -> SimTime {
        if !self.delays.is_empty() {
            return self.admit_during_delay(now, bytes);
        }

        let round_trip = self.round_trip;
        let from = self.empty_at.max(now);
        let nanos = round_trip.as_nanos() as f64 * bytes as f64 / self.bytes as f64;
        self.empty_at = from + SimDuration::from_nanos(nanos as u64);

        // The window holds the bytes that are acknowledged within one round trip.
        let fits = self.empty_at <= now + round_trip;
        if !fits || self.meter.is_some() {
            self.record(from, bytes);
        }
        if fits {
            now
        } else {
            self.empty_at - round_trip
        }
    }

    /// Like [`Self::admit`], but the rate rises whenever a delay ends, even within a message.
    #[cold]
    fn admit_during_delay(&mut self, now: SimTime, bytes: u64) -> SimTime {
        self.delays.retain(|delay| delay.end > now);

        // Amounts are counted in windows here, because each window takes one round trip.
        let from = self.empty_at.max(now);
        let unacknowledged: f64 = self
            .periods(now)
            .take_while(|period| period.start < from)
            .map(|period| period.round_trips_before(from))
            .sum();
        let windows = unacknowledged + bytes as f64 / self.bytes as f64;
        self.empty_at = self.after_round_trips(now, windows);

        if windows > 1.0 || self.meter.is_some() {
            self.record(from, bytes);
        }
        // The last byte leaves one round trip before it is acknowledged.
        self.after_round_trips(now, (windows - 1.0).max(0.0))
    }

    /// Divides the time from `now` on into periods. A new one starts whenever a delay ends.
    fn periods(&self, now: SimTime) -> impl Iterator<Item = Period> {
        let delay_ends = self.delays.iter().map(|delay| delay.end);
        let starts = [now].into_iter().chain(delay_ends.clone());
        let ends = delay_ends.chain([SimTime::MAX]);
        starts.zip(ends).map(|(start, end)| {
            let active = self.delays.iter().filter(|delay| delay.end > start);
            let round_trip = active.fold(self.round_trip, |sum, delay| sum + delay.extra);
            Period {
                start,
                end,
                round_trip_ns: round_trip.as_nanos().max(1) as f64,
            }
        })
    }

    /// Returns the time that lies `count` round trips after `now`.
    fn after_round_trips(&self, now: SimTime, mut count: f64) -> SimTime {
        for period in self.periods(now) {
            let available = period.round_trips_before(period.end);
            if count <= available {
                let nanos = count * period.round_trip_ns;
                return period.start + SimDuration::from_nanos(nanos as u64);
            }
            count -= available;
        }
        SimTime::MAX
    }

    /// Records that a message of `bytes` uses the whole window from the time `from` until it is acknowledged.
    #[cold]
    fn record(&mut self, from: SimTime, bytes: u64) {
        let meter = self.meter.get_or_insert_default();
        let used_share = 1.0;
        meter.add(from, self.empty_at, used_share);
        meter.bytes += bytes as f64;
    }
}

/// The effect of a fault that delays each message by a random time.
#[derive(Clone, Debug)]
pub(super) struct RandomDelay {
    /// The name of the fault.
    pub fault: String,
    pub kind: RandomDelayKind,
    pub stream: RandomStream,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum RandomDelayKind {
    /// One message in `one_in` is lost, and sent again.
    Loss { one_in: u32 },
    /// The delays are log-normal. None lasts beyond `end`.
    Jitter { median: SimDuration, end: SimTime },
}

impl RandomDelay {
    /// Returns the time at which a message gets under way that would otherwise have left at `sent`.
    fn apply(&mut self, mut sent: SimTime) -> SimTime {
        match self.kind {
            RandomDelayKind::Loss { one_in } => {
                // A retransmission can be lost too.
                while self.stream.below(u64::from(one_in)) == 0 {
                    sent += RETRANSMISSION;
                }
                sent
            }
            RandomDelayKind::Jitter { median, end } => {
                let delays = Distribution::LogNormal {
                    median,
                    sigma: JITTER_SIGMA,
                };
                let delayed = sent + delays.sample(&mut self.stream);
                delayed.min(end).max(sent)
            }
        }
    }
}

impl Direction {
    pub(crate) fn new(latency: Sampler, bandwidth: Option<u64>) -> Self {
        Direction {
            latency,
            bandwidth,
            window: None,
            wire_free_at: SimTime::ZERO,
            last_arrival: SimTime::ZERO,
            delay: SimDuration::ZERO,
            stalled_until: SimTime::ZERO,
            drops_until: SimTime::ZERO,
            random_delays: Vec::new(),
        }
    }

    /// Transmits a message of `bytes` at `now`, and returns its arrival time.
    #[inline(always)]
    pub(crate) fn arrival(&mut self, now: SimTime, bytes: u64) -> SimTime {
        let sent = self.transmit(now, bytes);
        self.propagate(sent)
    }

    /// Returns when the last byte of a message leaves, by the limits of this connection alone.
    #[inline(always)]
    pub(crate) fn transmit(&mut self, now: SimTime, bytes: u64) -> SimTime {
        let mut sent = now;
        if let Some(bandwidth) = self.bandwidth {
            let nanos =
                (u128::from(bytes) * 1_000_000_000 / u128::from(bandwidth)).min(u64::MAX.into());
            self.wire_free_at = self.wire_free_at.max(now) + SimDuration::from_nanos(nanos as u64);
            sent = self.wire_free_at;
        }
        match &mut self.window {
            Some(window) => sent.max(window.admit(now, bytes)),
            None => sent,
        }
    }

    /// Returns the arrival time of a message whose last byte leaves at `sent`.
    #[inline(always)]
    pub(crate) fn propagate(&mut self, mut sent: SimTime) -> SimTime {
        for delay in &mut self.random_delays {
            sent = delay.apply(sent);
        }

        let arrival = sent + self.latency.sample() + self.delay;
        self.last_arrival = arrival.max(self.last_arrival).max(self.stalled_until);
        self.last_arrival
    }

    /// Starts a `link-delay`, which adds `extra` to both directions until `end`.
    pub(crate) fn add_delay(&mut self, extra: SimDuration, end: SimTime) {
        self.delay += extra;
        if let Some(window) = &mut self.window {
            let index = window.delays.partition_point(|other| other.end <= end);
            let delay = LinkDelay {
                end,
                extra: extra * 2,
            };
            window.delays.insert(index, delay);
        }
    }

    /// Starts a new connection, which does not wait for the messages of the closed one.
    pub(crate) fn reconnect(&mut self) {
        self.wire_free_at = SimTime::ZERO;
        self.last_arrival = SimTime::ZERO;
        if let Some(window) = &mut self.window {
            window.empty_at = SimTime::ZERO;
        }
    }

    /// Whether a message has left, and arrives after `now`.
    pub(crate) fn has_message(&self, now: SimTime) -> bool {
        now < self.last_arrival
    }

    /// Names the limit of this connection alone for which bytes wait at `now`: its window, or its bandwidth.
    pub(crate) fn own_limit(&self, from: &Node, to: &Node, now: SimTime) -> Option<String> {
        match &self.window {
            Some(window) if window.empty_at - window.round_trip > now.max(self.wire_free_at) => {
                let (from, to, settings) = (from.clone(), to.clone(), window.settings);
                Some(Resource::SocketBuffer { from, to, settings }.to_string())
            }
            _ => (now < self.wire_free_at).then(|| format!("the connection from {from} to {to}")),
        }
    }

    pub(crate) fn window_bytes(&self) -> u64 {
        self.window.as_ref().map_or(0, |window| window.bytes)
    }

    /// Returns the use of the window in a run that ends at `end`; `None` if it never delayed a message.
    pub(crate) fn usage(&self, from: &Node, to: &Node, end: SimTime) -> Option<ResourceUsage> {
        let window = self.window.as_ref()?;
        let meter = window.meter.clone()?;
        let resource = Resource::SocketBuffer {
            from: from.clone(),
            to: to.clone(),
            settings: window.settings,
        };
        Some(meter.usage(resource, end))
    }
}

#[cfg(test)]
mod tests;
