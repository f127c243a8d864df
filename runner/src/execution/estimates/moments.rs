//! The mean of a metric over seeds, and its interval.
//!
//! Student's interval assumes symmetric values, but most metrics have a long tail: a short run in most seeds, and a
//! long outage in a few. A small sample usually lacks that tail, so both its mean and its spread are too low. The
//! interval here is Student's, stretched towards the tail. A sample that says too little about its tail gets none.
//!
//! The margin on that side is multiplied by 1 + w / √n, for n seeds. Here w is 3 × (skewness − 0.3), but at least 0. If
//! no two values have opposite signs, w is at least 8 times their coefficient of variation. For an effect, which already
//! averages several runs, only the part of that coefficient above 0.6 counts.
//!
//! The constants were fitted to synthetic samples and to simulated runs. `coverage.rs` measures
//! how often the intervals cover.

use super::{ConfidenceInterval, Possible, t_quantile, wilson_interval};
use crate::Statistic;

/// The fewest values for an interval of a mean. An outcome of every third seed is missing from 4 % of such samples.
pub const INTERVAL_SEEDS_MIN: u64 = 8;
/// A value is *usual* if at least one in this many observations has it exactly. The others then decide the mean.
const USUAL_ONE_IN: u64 = 4;
/// The fewest other observations beside a usual minimum or maximum, as in the rule of thumb for shares.
const UNUSUAL_MIN: u64 = 10;
/// The fewest other observations beside a usual 0. Rare trouble varies much in size, so this needs more.
const NONZERO_MIN: u64 = 20;
/// An observation with this share of the variance is an outlier.
const OUTLIER_VARIANCE_SHARE: f64 = 0.9;
/// From this many observations on, the stretch makes up for an outlier.
const OUTLIER_SEEDS_MIN: u64 = 20;
/// Skewness up to this counts as symmetric.
const SKEWNESS_FREE: f64 = 0.3;
/// The weight of further skewness in the stretch.
const SKEWNESS_WEIGHT: f64 = 3.0;
/// The weight of the coefficient of variation. Values of one sign that vary much have a tail, even if no seed shows it.
const VARIATION_WEIGHT: f64 = 8.0;
/// Values that differ by less than this share of their size differ only by rounding.
const ROUNDING_ERROR: f64 = 1e-12;

/// Mean, variance, skewness and extremes in constant memory (Welford's algorithm).
///
/// Each statistic is `None` until there are enough observations.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Moments {
    count: u64,
    mean: f64,
    /// The sums of the squares and of the cubes of the differences from the mean.
    squares: f64,
    cubes: f64,
    min: Extreme,
    max: Extreme,
    positive: u64,
    negative: u64,
    /// The union of all ranges that [`Self::allow`] got.
    allowed: Option<Possible>,
}

/// The smallest or the largest observation.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Extreme {
    /// The observed value.
    pub value: f64,
    /// The number of observations with exactly this value.
    pub count: u64,
}

impl Extreme {
    fn add(&mut self, value: f64, is_beyond: fn(&f64, &f64) -> bool) {
        if self.count == 0 || is_beyond(&value, &self.value) {
            *self = Extreme { value, count: 1 };
        } else if value == self.value {
            self.count += 1;
        }
    }
}

impl Moments {
    /// Adds an observation, which must be finite.
    pub fn add(&mut self, value: f64) {
        self.count += 1;
        self.min.add(value, f64::lt);
        self.max.add(value, f64::gt);
        self.positive += u64::from(value > 0.0);
        self.negative += u64::from(value < 0.0);

        let count = self.count as f64;
        let from_mean = value - self.mean;
        let step = from_mean / count;
        self.mean += step;
        let square = from_mean * (value - self.mean);
        self.cubes += step * (square * (count - 2.0) - 3.0 * self.squares);
        self.squares += square;
    }

    /// Adds an observation, and the values that it could have had, if they are known.
    pub fn add_within(&mut self, value: f64, possible: Option<Possible>) {
        self.add(value);
        if let Some(possible) = possible {
            self.allow(possible);
        }
    }

    /// Widens the [possible](Self::possible) values to include a range.
    pub(crate) fn allow(&mut self, (min, max): Possible) {
        let (earlier_min, earlier_max) = self.allowed.unwrap_or((min, max));
        self.allowed = Some((min.min(earlier_min), max.max(earlier_max)));
    }

    /// The values that an observation can have. Without a range that holds all observations, only their signs limit them.
    pub fn possible(&self) -> Possible {
        match self.allowed {
            Some((min, max)) if min <= self.min.value && self.max.value <= max => (min, max),
            _ if self.negative == 0 => (0.0, f64::INFINITY),
            _ => (f64::NEG_INFINITY, f64::INFINITY),
        }
    }

    /// The number of observations.
    pub fn count(&self) -> u64 {
        self.count
    }

    /// The number of observations above 0.
    pub fn positive(&self) -> u64 {
        self.positive
    }

    /// The number of observations below 0.
    pub fn negative(&self) -> u64 {
        self.negative
    }

    /// The arithmetic mean.
    pub fn mean(&self) -> Option<f64> {
        (self.count > 0).then_some(self.mean)
    }

    /// The smallest observation.
    pub fn min(&self) -> Option<f64> {
        (self.count > 0).then_some(self.min.value)
    }

    /// The largest observation.
    pub fn max(&self) -> Option<f64> {
        (self.count > 0).then_some(self.max.value)
    }

    /// The extreme that is farther from the mean. Its count is 0 without observations.
    pub fn farthest(&self) -> Extreme {
        if self.mean - self.min.value > self.max.value - self.mean {
            self.min
        } else {
            self.max
        }
    }

    /// Whether all observations are equal.
    pub fn is_constant(&self) -> bool {
        self.max.value - self.min.value <= ROUNDING_ERROR * self.mean.abs()
    }

    /// The sample standard deviation, which divides by n − 1.
    pub fn standard_deviation(&self) -> Option<f64> {
        (self.count > 1).then(|| (self.squares / (self.count - 1) as f64).max(0.0).sqrt())
    }

    /// The 95 % interval of a share of runs, or of a mean. It is `None` if the sample cannot bound the mean.
    pub fn interval(&self, of: Statistic) -> Option<ConfidenceInterval> {
        if of.is_share() {
            return wilson_interval(self.positive, self.count);
        }

        Some(self.mean_interval(1.0, 0.0)?.within(self.possible()))
    }

    /// Returns an interval of the mean, or `None` if the sample cannot bound it.
    ///
    /// If this mean was chosen as the largest of several `candidates`, the interval is wider (Bonferroni's correction).
    /// A coefficient of variation up to `variation_free` is no sign of a tail.
    pub(super) fn mean_interval(
        &self,
        candidates: f64,
        variation_free: f64,
    ) -> Option<ConfidenceInterval> {
        let deviation = self.standard_deviation().filter(|_| self.bounds_mean())?;
        let root = (self.count as f64).sqrt();
        let margin = t_quantile(self.count - 1, candidates) * deviation / root;

        let skewness = self.cubes * root / (self.squares * self.squares.sqrt());
        let variation = deviation / self.mean.abs();
        let stretched = |skewness: f64, opposite_values: u64| {
            let mut tail = SKEWNESS_WEIGHT * (skewness - SKEWNESS_FREE);
            if opposite_values == 0 {
                tail = tail.max(VARIATION_WEIGHT * (variation - variation_free));
            }
            margin * (1.0 + tail.max(0.0) / root)
        };
        Some(ConfidenceInterval {
            low: self.mean - stretched(-skewness, self.positive),
            high: self.mean + stretched(skewness, self.negative),
        })
    }

    /// Whether enough observations show how the values vary. Equal ones do not: the next seed may differ.
    fn bounds_mean(&self) -> bool {
        if self.count < INTERVAL_SEEDS_MIN || self.is_constant() {
            return false;
        }

        let leaves_too_few = |equal: u64, others_min: u64| {
            equal * USUAL_ONE_IN >= self.count && self.count - equal < others_min
        };
        let zeros = self.count - self.positive - self.negative;
        let is_sparse = leaves_too_few(zeros, NONZERO_MIN)
            || leaves_too_few(self.min.count.max(self.max.count), UNUSUAL_MIN);

        // Without the farthest observation, `squares` would be lower by this much.
        let count = self.count as f64;
        let distance = self.farthest().value - self.mean;
        let its_squares = distance * distance * count / (count - 1.0);
        let has_outlier = its_squares >= OUTLIER_VARIANCE_SHARE * self.squares;

        !is_sparse && (!has_outlier || self.count >= OUTLIER_SEEDS_MIN)
    }
}

impl FromIterator<f64> for Moments {
    fn from_iter<I: IntoIterator<Item = f64>>(values: I) -> Self {
        let mut moments = Moments::default();
        values.into_iter().for_each(|value| moments.add(value));
        moments
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_symmetric_sample_has_students_interval() {
        let seen = Moments::from_iter([-3.0, 4.0, 1.0, -1.0, 2.0, 0.5, 3.0, -2.0]);
        assert_eq!(
            (seen.mean(), seen.min(), seen.max()),
            (Some(0.5625), Some(-3.0), Some(4.0))
        );
        // 2.364624 is the quantile of t for 7 degrees of freedom, and 41.71875 is the sum of squares.
        let margin = 2.364_624 * (41.718_75_f64 / 7.0 / 8.0).sqrt();
        let interval = seen.mean_interval(1.0, 0.0).unwrap();
        assert!((interval.low - (0.5625 - margin)).abs() < 1e-9);
        assert!((interval.high - (0.5625 + margin)).abs() < 1e-9);
    }

    #[test]
    fn a_sample_that_says_little_has_no_interval() {
        for values in [
            &[][..],
            &[3.0],
            &[1.0, 2.0, 3.0, 4.0, 5.0, 6.0, 7.0],
            &[0.0; 50],
            // Simulated times with a reduced ISR. Their mean over 200 seeds is 100.
            &[9.0, 14.0, 0.0, 8.0, 0.0, 0.0, 1.0, 0.0],
            &[47.0, 9.0, 6403.0, 1164.0, 9.0, 3.0, 17.0, 2.0],
            &[18.0, 18.0, 19.0, 18.0, 18.0, 19.0, 18.0, 18.0],
        ] {
            let seen = Moments::from_iter(values.iter().copied());
            assert_eq!(seen.mean_interval(1.0, 0.0), None, "{values:?}");
        }
    }
}
