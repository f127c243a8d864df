//! Skewed clocks, and the units in which producers write timestamps.
//!
//! A clock has a constant *offset* from the true time, and a *drift* by which it runs too fast or too slowly.
//! With a drift of 200 parts per million (ppm), it gains 2 ms in 10 s.

use crate::engine::SimTime;
use isrlab_protocol::TimeMs;
use isrlab_protocol::node::CLOCK_AT_START_MS;
use isrlab_protocol::timestamp::NO_TIMESTAMP;

const NANOS_PER_MILLI: i128 = 1_000_000;
const PARTS_PER_MILLION: i128 = 1_000_000;

/// The offset and drift of a clock. The clock never runs backwards.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Default)]
pub struct ClockSpec {
    /// Nanoseconds by which it is ahead at the start of the run; negative if it is behind.
    pub offset_ns: i64,
    /// Drift in parts per million, from [`Self::DRIFT_PPM_MIN`] to [`Self::DRIFT_PPM_MAX`].
    pub drift_ppm: i64,
}

impl ClockSpec {
    /// The lowest drift at which the clock still advances.
    pub const DRIFT_PPM_MIN: i64 = -999_999;
    /// Twice the true speed. Readings do not overflow up to this drift.
    pub const DRIFT_PPM_MAX: i64 = 1_000_000;

    /// Reads the clock at `now`, in nanoseconds since the Unix epoch.
    pub(crate) fn read_ns(self, now: SimTime) -> i128 {
        let elapsed = i128::from(now.as_nanos());
        let gained = (elapsed * i128::from(self.drift_ppm)).div_euclid(PARTS_PER_MILLION);
        let true_start = i128::from(CLOCK_AT_START_MS.as_millis()) * NANOS_PER_MILLI;
        true_start + i128::from(self.offset_ns) + elapsed + gained
    }

    /// Reads the clock in whole milliseconds, as brokers do.
    pub fn read_ms(self, now: SimTime) -> TimeMs {
        clamped(self.read_ns(now).div_euclid(NANOS_PER_MILLI))
    }
}

isrlab_protocol::named_enum! {
    /// The unit in which a producer writes timestamps. Kafka expects milliseconds.
    #[derive(Default)]
    pub enum TimestampUnit: "timestamp unit" {
        /// The producer writes no timestamp (−1).
        None = "none",
        /// Kafka reads such a timestamp as a time in January 1970.
        Seconds = "s",
        /// The correct unit.
        #[default]
        Milliseconds = "ms",
        /// The timestamp is 1,000 times too large.
        Microseconds = "us",
        /// The timestamp is a million times too large.
        Nanoseconds = "ns",
    }
}

impl TimestampUnit {
    /// Converts a clock reading in nanoseconds to this unit. The result saturates.
    pub(crate) fn timestamp(self, reading_ns: i128) -> TimeMs {
        let unit_ns = match self {
            TimestampUnit::None => return NO_TIMESTAMP,
            TimestampUnit::Seconds => 1_000_000_000,
            TimestampUnit::Milliseconds => 1_000_000,
            TimestampUnit::Microseconds => 1_000,
            TimestampUnit::Nanoseconds => 1,
        };
        clamped(reading_ns.div_euclid(unit_ns))
    }
}

fn clamped(value: i128) -> TimeMs {
    TimeMs(value.clamp(i64::MIN.into(), i64::MAX.into()) as i64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clocks_have_an_offset_and_drift() {
        let clock = |offset_ns, drift_ppm| ClockSpec {
            offset_ns,
            drift_ppm,
        };
        let read = |clock: ClockSpec, s| clock.read_ms(SimTime::from_secs(s)) - CLOCK_AT_START_MS;
        assert_eq!(read(clock(0, 0), 7), TimeMs(7_000));
        assert_eq!(read(clock(-2_500_000_000, 0), 7), TimeMs(4_500));
        assert_eq!(read(clock(0, 200), 10), TimeMs(10_002));
        assert_eq!(read(clock(0, -200), 10), TimeMs(9_998));
        // Readings round down.
        assert_eq!(read(clock(-500_000, 0), 1), TimeMs(999));
        let slowest = clock(0, ClockSpec::DRIFT_PPM_MIN);
        assert!(slowest.read_ns(SimTime::MAX) > slowest.read_ns(SimTime::ZERO));
        assert!(
            clock(i64::MAX, ClockSpec::DRIFT_PPM_MAX).read_ms(SimTime::MAX) > CLOCK_AT_START_MS
        );
    }

    #[test]
    fn units_scale_readings() {
        let times = TimestampUnit::ALL.map(|unit| unit.timestamp(1_600_000_000_123_456_789));
        assert_eq!(
            times.map(TimeMs::as_millis),
            [
                -1,
                1_600_000_000,
                1_600_000_000_123,
                1_600_000_000_123_456,
                1_600_000_000_123_456_789
            ]
        );
        assert_eq!(TimestampUnit::Nanoseconds.timestamp(i128::MAX), TimeMs::MAX);
    }
}
