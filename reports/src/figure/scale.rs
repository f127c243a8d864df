//! The units and ticks of axes. The library's own ticks and logarithms depend on the platform's maths, and know no minutes.

use itertools::Itertools;

use crate::human;

const YEAR_MS: f64 = 3.155_76e10;

#[derive(Clone, Default, PartialEq)]
pub(crate) enum Scale {
    /// Milliseconds.
    #[default]
    Time,
    /// Milliseconds, logarithmic on both sides of 0 from about this value on.
    LogTime(f64),
    /// An x axis whose values are the decimal logarithms of nanoseconds.
    LogNanos,
    Count,
    /// A fraction, shown as a percentage.
    Share,
    /// The position and the label of each tick.
    Named(Vec<(f64, String)>),
}

/// Formats a value of [`Scale::LogNanos`]. Long times stay in seconds, in which powers of ten are round.
fn log_nanos(logarithm: f64) -> String {
    match libm::exp10(logarithm - 6.0) {
        ms @ 1e5.. => human::count((ms / 1e3).round()) + " s",
        ms => human::duration(ms),
    }
}

impl Scale {
    /// Puts the labels at 0, 1, 2 and so on. On a y axis the first is at the top.
    pub(super) fn categories(labels: impl IntoIterator<Item = String>) -> Scale {
        Scale::Named((0..).map(f64::from).zip(labels).collect())
    }

    /// Formats a value with its unit. On a named axis, a value without a tick has no label.
    pub(super) fn label(&self, value: f64) -> String {
        match self {
            Scale::Named(ticks) => ticks
                .iter()
                .find(|it| it.0 == value)
                .map_or_else(String::new, |it| it.1.clone()),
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
            Scale::Named(_) => -value,
            _ => value,
        }
    }

    /// Returns a round step that fits at most `count` times into a linear range, and the format of its ticks.
    pub(super) fn step(
        &self,
        (low, high): (f64, f64),
        count: f64,
    ) -> (f64, impl Fn(f64) -> String + use<>) {
        let (unit, suffix) = match (self, high - low) {
            (Scale::Share, _) => (0.01, " %"),
            (Scale::Count, 1e9..) => (1e9, " G"),
            (Scale::Count, 1e6..) => (1e6, " M"),
            (Scale::Count | Scale::LogNanos, _) => (1.0, ""),
            (_, 1.08e7..) => (3.6e6, " h"),
            (_, 6e5..) => (6e4, " min"),
            _ if high.max(-low) >= 2e3 => (1e3, " s"),
            _ => (1.0, " ms"),
        };
        let mut least = (high - low) / count / unit;
        if suffix.is_empty() && high >= 1.0 {
            least = least.max(1.0);
        }
        let power = libm::exp10(libm::log10(least).floor());
        let digit = [1.0, 2.0, 5.0].into_iter().find(|it| it * power >= least);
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
        let is_close = |a: f64, b: f64| (self.position(a) - self.position(b)).abs() < 10.0 * pixel;
        match self {
            Scale::Named(ticks) => ticks
                .iter()
                .dedup_by(|a, b| is_close(a.0, b.0))
                .cloned()
                .collect(),
            Scale::LogTime(_) => {
                let round = [
                    0.0,
                    1.0,
                    10.0,
                    1e2,
                    1e3,
                    1e4,
                    6e4,
                    3.6e6,
                    8.64e7,
                    10.0 * YEAR_MS,
                    1e4 * YEAR_MS,
                    1e7 * YEAR_MS,
                ];
                let round = round.into_iter().dedup_by(|&a, &b| is_close(a, b));
                let signed = round.flat_map(|ms| {
                    [
                        (ms, human::duration(ms)),
                        (-ms, format!("-{}", human::duration(ms))),
                    ]
                });
                signed
                    .dedup_by(|a, b| a.0 == b.0)
                    .filter(|it| (low..=high).contains(&it.0))
                    .collect()
            }
            _ => {
                let (step, format) = self.step((low, high), (height / 14.0).clamp(1.5, 7.0));
                let indexes = (low / step).ceil() as i32..=(high / step).floor() as i32;
                indexes
                    .map(|index| f64::from(index) * step)
                    .map(|at| (at, format(at)))
                    .collect()
            }
        }
    }
}
