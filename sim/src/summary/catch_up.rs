//! The replicas that are outside their ISRs at the end of a run, and when they will have caught up.

use super::trend::{Bucket, Trend};
use crate::engine::SimDuration;

/// The trend is that of the later half of the readings, but of at least this period. It covers
/// several of the steps in which a throttle releases data.
const TREND_PERIOD: SimDuration = SimDuration::from_secs(30);
/// A backlog that has not fallen for less than this says nothing about the future.
const STALL_MIN: SimDuration = SimDuration::from_secs(20);
/// A trend needs two readings in each half of its period.
const READINGS_MIN: usize = 4;

/// The future of the replicas that are catching up, if the rates at the end of the run continue.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Forecast {
    /// No running broker has a replica outside an ISR.
    #[default]
    Done,
    /// The backlog falls, and will be gone after this time.
    Needs(SimDuration),
    /// The last fault or reassignment is too recent, the backlog has no clear trend, or an
    /// operation will restart more brokers.
    Unknown,
    /// The backlog does not fall.
    Never,
}

/// The replicas of running brokers that are outside their ISRs when the run ends. Those that an
/// operation has yet to add count too.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CatchUp {
    /// Their number, over all partitions.
    pub replicas: u64,
    /// The backlog: the bytes that their leaders have and that they lack.
    pub(crate) bytes: u64,
    /// The largest backlog of all readings.
    pub(crate) bytes_max: u64,
    /// The change of the backlog at the end of the run. It is 0 without a trend.
    pub growth_bytes_per_s: i64,
    /// When the backlog will be gone.
    pub forecast: Forecast,
    /// By partition: whether it ever lacked a replica in its ISR, or was reassigned.
    pub was_out_of_sync: Vec<bool>,
}

impl CatchUp {
    /// Sets the trend from readings of the backlog. The last one must be `bytes`.
    pub(crate) fn predict(&mut self, readings: &Trend) {
        (self.forecast, self.growth_bytes_per_s) = match self.replicas {
            0 => (Forecast::Done, 0),
            _ => extrapolate(readings, self.bytes).unwrap_or((Forecast::Unknown, 0)),
        };
    }
}

fn extrapolate(trend: &Trend, bytes: u64) -> Option<(Forecast, i64)> {
    let (first, end) = (trend.buckets().first()?.first, trend.buckets().last()?.last);
    let readings = trend.recent(end, ((end - first) / 2).max(TREND_PERIOD));
    if readings.len() < READINGS_MIN || bytes == 0 {
        return None;
    }
    let (early, late) = readings.split_at(readings.len() / 2);
    let [early, late] = [early, late].map(Bucket::of);
    let growth = early.growth_per_s(late);
    // Peaks are compared with peaks and dips with dips, so that large responses are no trend.
    let forecast = match (late.min < early.min, late.max < early.max) {
        (true, true) if growth < 0.0 => {
            let nanos = (bytes as f64 / -growth * 1e9) as u64;
            Forecast::Needs(SimDuration::from_nanos(nanos))
        }
        (false, false) if end - early.first >= STALL_MIN => Forecast::Never,
        _ => return None,
    };
    Some((forecast, growth as i64))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::engine::SimTime;

    /// Reads the backlog once a second.
    fn forecast(duration_s: u64, bytes: impl Fn(u64) -> u64) -> Forecast {
        let mut trend = Trend::default();
        for second in 0..=duration_s {
            trend.add(SimTime::from_millis(second * 1_000), bytes(second) as i64);
        }
        let mut catch_up = CatchUp {
            replicas: 1,
            bytes: bytes(duration_s),
            ..CatchUp::default()
        };
        catch_up.predict(&trend);
        catch_up.forecast
    }

    #[test]
    fn a_falling_backlog_is_extrapolated_however_large_it_is() {
        let Forecast::Needs(time) = forecast(10, |second| 1_000_000_000 - 1_000 * second) else {
            panic!("the backlog falls");
        };
        assert_eq!(time.as_millis().div_ceil(1_000), 999_990);
    }

    #[test]
    fn the_steps_of_a_throttle_do_not_hide_the_trend() {
        let steps = |size: u64| move |second| 10_000 + 10 * second - size * (second / 13);
        assert_eq!(forecast(100, steps(60)), Forecast::Never);
        assert!(matches!(forecast(100, steps(260)), Forecast::Needs(_)));
    }

    #[test]
    fn never_needs_a_long_enough_stall() {
        assert_eq!(forecast(10, |_| 5), Forecast::Unknown);
        assert_eq!(forecast(20, |_| 5), Forecast::Never);
    }
}
