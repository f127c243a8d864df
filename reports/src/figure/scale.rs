//! The units and ticks of axes.
//!
//! The plotting library's own ticks and logarithms depend on the platform's maths, and have no minutes or hours.
//! A *value* is in data units. Its *position* is its place on a linear axis, after any logarithm.

use isrlab_runner::Statistic;
use isrlab_sim::summary::metric::MetricUnit;
use itertools::Itertools;

use crate::human;

const SECOND_MS: f64 = 1e3;
const MINUTE_MS: f64 = 6e4;
const HOUR_MS: f64 = 3.6e6;
const DAY_MS: f64 = 8.64e7;
const YEAR_MS: f64 = 3.155_76e10;

/// The candidates for the ticks of [`Scale::LogTime`].
const ROUND_TIMES_MS: [f64; 12] = [
    0.0,
    1.0,
    10.0,
    100.0,
    SECOND_MS,
    10.0 * SECOND_MS,
    MINUTE_MS,
    HOUR_MS,
    DAY_MS,
    10.0 * YEAR_MS,
    1e4 * YEAR_MS,
    1e7 * YEAR_MS,
];

/// The height of a label in pixels. Of two ticks that are closer together, the second is dropped.
const LABEL_HEIGHT: f64 = 10.0;
/// A linear y axis has at most one step for this many pixels, within the two bounds below.
const STEP_HEIGHT: f64 = 14.0;
/// A low row still needs ticks, and a high one should not fill with grid lines.
const STEPS_MIN: f64 = 1.5;
const STEPS_MAX: f64 = 7.0;

/// The unit of an axis, and how its values are placed.
#[derive(Clone, Default, PartialEq)]
pub(crate) enum Scale {
    /// Milliseconds.
    #[default]
    Time,
    /// Milliseconds, logarithmic on both sides of 0 from about this value on.
    LogTime(f64),
    /// An x axis whose values are the decimal logarithms of nanoseconds.
    LogNanos,
    /// A plain number, such as records.
    Count,
    /// A fraction, shown as a percentage.
    Share,
    /// The position and the label of each tick.
    Named(Vec<(f64, String)>),
    /// A y axis whose values are positions, such as logarithms, that grow upwards.
    Placed {
        /// The position and the label of each tick.
        ticks: Vec<(f64, String)>,
        /// The position and the label of each point.
        values: Vec<(f64, String)>,
    },
}

/// Formats a value of [`Scale::LogNanos`]. Long times stay in seconds, in which powers of ten are round.
fn log_nanos(logarithm: f64) -> String {
    match libm::exp10(logarithm - 6.0) {
        ms @ 1e5.. => human::count((ms / 1e3).round()) + " s",
        ms => human::duration(ms),
    }
}

impl Scale {
    /// Returns the linear scale for the values of a metric.
    pub(super) fn of(metric: Statistic) -> Scale {
        match metric.metric().map(|metric| metric.unit) {
            Some(MetricUnit::Milliseconds | MetricUnit::Moment) => Scale::Time,
            None => Scale::Share,
            _ => Scale::Count,
        }
    }

    /// Puts the labels at 0, 1, 2 and so on. On a y axis the first is at the top.
    pub(super) fn categories(labels: impl IntoIterator<Item = String>) -> Scale {
        Scale::Named((0..).map(f64::from).zip(labels).collect())
    }

    /// Formats a value with its unit. On a named axis, a value without a tick has no label.
    pub(super) fn label(&self, value: f64) -> String {
        match self {
            Scale::Named(ticks) => ticks
                .iter()
                .find(|(tick, _)| *tick == value)
                .map_or_else(String::new, |(_, label)| label.clone()),
            Scale::Placed { values, .. } => values
                .iter()
                .min_by(|(one, _), (other, _)| {
                    (one - value).abs().total_cmp(&(other - value).abs())
                })
                .map_or_else(String::new, |(_, label)| label.clone()),
            _ if value < 0.0 => format!("-{}", self.label(-value)),
            Scale::Time | Scale::LogTime(_) => human::duration(value),
            Scale::LogNanos => log_nanos(value),
            Scale::Count => human::count(value),
            // The tail of a distribution must not be rounded to 100 %.
            Scale::Share if (0.99..1.0).contains(&value) => {
                human::trimmed((100.0 * value).min(99.999), 3) + " %"
            }
            Scale::Share => human::share(value),
        }
    }

    /// Maps a value to a linear y axis.
    pub(super) fn position(&self, value: f64) -> f64 {
        match self {
            Scale::LogTime(linear) => libm::asinh(value / linear),
            // Lanes count from the top.
            Scale::Named(_) => -value,
            _ => value,
        }
    }

    /// Returns the size and the suffix of the unit in which the ticks of a range have short labels.
    fn unit(&self, (low, high): (f64, f64)) -> (f64, &'static str) {
        let length = high - low;
        match self {
            Scale::Share => (0.01, " %"),
            Scale::Count if length >= 1e9 => (1e9, " G"),
            Scale::Count if length >= 1e6 => (1e6, " M"),
            Scale::Count | Scale::LogNanos => (1.0, ""),
            _ if length >= 3.0 * HOUR_MS => (HOUR_MS, " h"),
            _ if length >= 10.0 * MINUTE_MS => (MINUTE_MS, " min"),
            _ if high.max(-low) >= 2.0 * SECOND_MS => (SECOND_MS, " s"),
            _ => (1.0, " ms"),
        }
    }

    /// Returns a round step that fits at most `count` times into a linear range, and the format of its ticks.
    ///
    /// A round step is 1, 2 or 5 times a power of ten. For example, at most 6 steps from 0 to 70 s are 20 s each.
    pub(super) fn step(
        &self,
        (low, high): (f64, f64),
        count: f64,
    ) -> (f64, impl Fn(f64) -> String + use<>) {
        let (unit, suffix) = self.unit((low, high));
        let mut step_min = (high - low) / count / unit;
        let is_plain_number = suffix.is_empty();
        if is_plain_number && high >= 1.0 {
            // Counts and exponents get whole steps.
            step_min = step_min.max(1.0);
        }

        let power = libm::exp10(libm::log10(step_min).floor());
        let digit = [1.0, 2.0, 5.0]
            .into_iter()
            .find(|digit| digit * power >= step_min);

        let is_logarithm = *self == Scale::LogNanos;
        let format = move |value: f64| match value / unit {
            value if is_logarithm => log_nanos(value),
            0.0 => "0".to_owned(),
            value if power >= 1.0 => human::count(value) + suffix,
            value => human::trimmed(value, 6) + suffix,
        };
        (digit.unwrap_or(10.0) * power * unit, format)
    }

    /// Returns the values and labels of the ticks of a y axis that is `height` pixels high.
    pub(super) fn ticks(&self, (low, high): (f64, f64), height: f64) -> Vec<(f64, String)> {
        let pixel = (self.position(high) - self.position(low)).abs() / height;
        let is_close = |one: f64, other: f64| {
            (self.position(one) - self.position(other)).abs() < LABEL_HEIGHT * pixel
        };

        match self {
            Scale::Named(ticks) | Scale::Placed { ticks, .. } => ticks
                .iter()
                .dedup_by(|(tick, _), (next, _)| is_close(*tick, *next))
                .cloned()
                .collect(),
            Scale::LogTime(_) => {
                let round = ROUND_TIMES_MS
                    .into_iter()
                    .dedup_by(|&tick, &next| is_close(tick, next));
                let signed = round.flat_map(|ms| {
                    [
                        (ms, human::duration(ms)),
                        (-ms, format!("-{}", human::duration(ms))),
                    ]
                });
                // 0 and −0 are one tick.
                signed
                    .dedup_by(|(tick, _), (next, _)| tick == next)
                    .filter(|(tick, _)| (low..=high).contains(tick))
                    .collect()
            }
            _ => {
                let count = (height / STEP_HEIGHT).clamp(STEPS_MIN, STEPS_MAX);
                let (step, format) = self.step((low, high), count);
                let indexes = (low / step).ceil() as i32..=(high / step).floor() as i32;
                indexes
                    .map(|index| f64::from(index) * step)
                    .map(|at| (at, format(at)))
                    .collect()
            }
        }
    }
}
