//! Statistics over seeds: mean with a t interval, share with a Wilson interval, quantiles.
//!
//! A *share* is a fraction from 0 to 1. `hits` is the number of runs, out of `total`, in which an
//! event occurred.

use std::collections::BTreeMap;

use serde::Serialize;
use statrs::distribution::{ContinuousCDF, StudentsT};

use crate::Statistic;

/// An interval that covers the true value with 95 % confidence.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct ConfidenceInterval {
    /// The lower end, in the unit of the estimate.
    pub low: f64,
    /// The upper end. The estimate need not be in the middle.
    pub high: f64,
}

/// Mean, variance and extremes in constant memory (Welford's algorithm).
///
/// Each statistic is `None` until there are enough observations.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Moments {
    count: u64,
    mean: f64,
    /// The sum of squared differences from the mean.
    squares: f64,
    min: f64,
    max: f64,
}

impl Moments {
    /// Adds an observation, which must be finite.
    pub fn add(&mut self, value: f64) {
        if self.count == 0 {
            self.min = value;
            self.max = value;
        }
        self.count += 1;
        self.min = self.min.min(value);
        self.max = self.max.max(value);

        let from_mean = value - self.mean;
        self.mean += from_mean / self.count as f64;
        self.squares += from_mean * (value - self.mean);
    }

    /// The number of observations.
    pub fn count(&self) -> u64 {
        self.count
    }

    /// The arithmetic mean.
    pub fn mean(&self) -> Option<f64> {
        (self.count > 0).then_some(self.mean)
    }

    /// The smallest observation.
    pub fn min(&self) -> Option<f64> {
        (self.count > 0).then_some(self.min)
    }

    /// The largest observation.
    pub fn max(&self) -> Option<f64> {
        (self.count > 0).then_some(self.max)
    }

    /// The sample standard deviation, which divides by n − 1.
    pub fn standard_deviation(&self) -> Option<f64> {
        (self.count > 1).then(|| (self.squares / (self.count - 1) as f64).max(0.0).sqrt())
    }

    /// The 95 % interval of the mean: Wilson's for a share of runs, and otherwise Student's.
    pub fn interval(&self, of: Statistic) -> Option<ConfidenceInterval> {
        if of.is_share() {
            wilson_interval((self.mean * self.count as f64).round() as u64, self.count)
        } else {
            // The interval of a rare count would reach below 0.
            let floor = if self.min()? >= 0.0 { 0.0 } else { f64::MIN };
            self.mean_interval().map(|interval| ConfidenceInterval {
                low: interval.low.max(floor),
                ..interval
            })
        }
    }

    /// Returns Student's 95 % interval of the mean; `None` with fewer than two observations.
    fn mean_interval(&self) -> Option<ConfidenceInterval> {
        let deviation = self.standard_deviation()?;
        let half_width = t_quantile_975(self.count - 1) * deviation / (self.count as f64).sqrt();
        Some(ConfidenceInterval {
            low: self.mean - half_width,
            high: self.mean + half_width,
        })
    }
}

/// The values of one metric in pairs of runs, in constant memory.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Pairs {
    /// The values under the first profile.
    pub baseline: Moments,
    /// The values under the compared profile.
    pub profile: Moments,
    /// The profile's value minus the baseline's.
    pub difference: Moments,
}

impl Pairs {
    /// Adds a pair. Both values must be finite.
    pub fn add(&mut self, baseline: f64, profile: f64) {
        self.baseline.add(baseline);
        self.profile.add(profile);
        self.difference.add(profile - baseline);
    }

    /// Whether the values of any pair differ.
    pub fn differ(&self) -> bool {
        self.difference.min != 0.0 || self.difference.max != 0.0
    }

    /// The 95 % interval of the mean difference, as in a paired t-test; `None` with fewer than two pairs.
    pub fn interval(&self) -> Option<ConfidenceInterval> {
        self.difference.mean_interval()
    }

    /// Returns the side of 0 on which the interval lies.
    pub fn direction(&self) -> BaselineComparison {
        match self.interval() {
            None => BaselineComparison::TooFewPairs,
            Some(interval) if interval.high < 0.0 => BaselineComparison::Lower,
            Some(interval) if interval.low > 0.0 => BaselineComparison::Higher,
            Some(_) => BaselineComparison::Unclear,
        }
    }
}

/// How a metric under a profile compares with the baseline.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum BaselineComparison {
    /// The whole interval is below 0.
    Lower,
    /// The whole interval is above 0.
    Higher,
    /// The interval includes 0.
    Unclear,
    /// An interval needs two pairs.
    TooFewPairs,
}

impl BaselineComparison {
    /// Returns its words in all outputs.
    pub fn name(self) -> &'static str {
        match self {
            Self::Lower => "lower",
            Self::Higher => "higher",
            Self::Unclear => "no clear difference",
            Self::TooFewPairs => "too few pairs",
        }
    }
}

/// The 97.5 % quantile of the standard normal distribution.
const NORMAL_QUANTILE_975: f64 = 1.959_963_984_540_054;

/// Above this many degrees of freedom, statrs is less exact than the first term of the Cornish–Fisher series.
const STATRS_DEGREES_MAX: u64 = 1_000;

/// The 97.5 % quantile of Student's t; `degrees` is at least 1. It is rounded to six decimals, so that
/// every platform gets the same value.
fn t_quantile_975(degrees: u64) -> f64 {
    if degrees > STATRS_DEGREES_MAX {
        let z = NORMAL_QUANTILE_975;
        return z + (z * z * z + z) / (4.0 * degrees as f64);
    }

    let distribution =
        StudentsT::new(0.0, 1.0, degrees as f64).expect("the degrees of freedom are above 0");
    (distribution.inverse_cdf(0.975) * 1e6).round() / 1e6
}

/// Wilson's 95 % interval for a share of `hits` in `total`; `None` if `total` is 0.
pub fn wilson_interval(hits: u64, total: u64) -> Option<ConfidenceInterval> {
    if total == 0 {
        return None;
    }

    let n = total as f64;
    let z = NORMAL_QUANTILE_975;
    let share = hits as f64 / n;
    let scale = 1.0 + z * z / n;
    let middle = (share + z * z / (2.0 * n)) / scale;
    let half_width = z / scale * (share * (1.0 - share) / n + z * z / (4.0 * n * n)).sqrt();

    // With no hits or only hits, the bound is exactly 0 or 1. Avoid rounding errors there.
    let low = if hits == 0 {
        0.0
    } else {
        (middle - half_width).max(0.0)
    };
    let high = if hits == total {
        1.0
    } else {
        (middle + half_width).min(1.0)
    };
    Some(ConfidenceInterval { low, high })
}

/// Up to this many distinct values are counted exactly.
const EXACT_MAX: usize = 10_000;
/// The low bits that binning drops. Ten bits of the fraction stay, so the error is at most 0.1 %.
const BINNED_BITS: u32 = 42;
/// The sign bit of an `f64`.
const SIGN_BIT: u64 = 1 << 63;

/// Quantiles in bounded memory. They are exact up to 10,000 distinct values, and binned beyond.
///
/// An HDR histogram is unsuitable: it takes only non-negative integers, and is never exact for large ones.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Quantiles {
    /// The number of observations of each value or bin. The key is a bit pattern that sorts like the value.
    counts: BTreeMap<u64, u64>,
    is_binned: bool,
    total: u64,
}

impl Quantiles {
    /// Adds an observation, which must not be NaN.
    pub fn add(&mut self, value: f64) {
        *self.counts.entry(self.key(value)).or_default() += 1;
        self.total += 1;
        if self.counts.len() > EXACT_MAX && !self.is_binned {
            self.is_binned = true;
            for (key, count) in std::mem::take(&mut self.counts) {
                *self.counts.entry(key >> BINNED_BITS).or_default() += count;
            }
        }
    }

    /// The quantile of a share from 0 to 1, interpolated between the two nearest observations
    /// (type 7 of Hyndman and Fan, as in NumPy and R); `None` without observations.
    pub fn at(&self, share: f64) -> Option<f64> {
        let last = self.total.checked_sub(1)?;
        let rank = share.clamp(0.0, 1.0) * last as f64;
        let rank_floor = rank.floor();
        let low = self.observation(rank_floor as u64)?;
        let high = self.observation((rank_floor as u64 + 1).min(last))?;
        Some(low + (high - low) * (rank - rank_floor))
    }

    /// The observation with this rank, counted from 0.
    fn observation(&self, rank: u64) -> Option<f64> {
        let mut seen = 0;
        for (&key, &count) in &self.counts {
            seen += count;
            if seen > rank {
                return Some(self.value(key));
            }
        }
        None
    }

    /// Returns the key of a value, or of its bin.
    fn key(&self, value: f64) -> u64 {
        // Adding 0.0 turns −0.0 into 0.0, so that both get the same key.
        let bits = (value + 0.0).to_bits();

        // The bits of negative numbers sort in reverse, so they are inverted. The other numbers move above them.
        let is_negative = bits & SIGN_BIT != 0;
        let ordered = if is_negative { !bits } else { bits | SIGN_BIT };
        if self.is_binned {
            ordered >> BINNED_BITS
        } else {
            ordered
        }
    }

    /// Returns the value of a key, or the middle of its bin. The inverse of `key`.
    fn value(&self, key: u64) -> f64 {
        // This bin holds 0 and the tiniest positive numbers. Return 0, which is far more common.
        if self.is_binned && key == SIGN_BIT >> BINNED_BITS {
            return 0.0;
        }

        let ordered = if self.is_binned {
            (key << BINNED_BITS) | 1 << (BINNED_BITS - 1)
        } else {
            key
        };
        let is_negative = ordered & SIGN_BIT == 0;
        let bits = if is_negative {
            !ordered
        } else {
            ordered & !SIGN_BIT
        };
        f64::from_bits(bits)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn close(actual: f64, expected: f64, within: f64) {
        assert!(
            (actual - expected).abs() <= within,
            "{actual} is not {expected} within {within}"
        );
    }

    #[test]
    fn moments_of_a_small_sample() {
        let mut seen = Moments::default();
        assert_eq!(
            (seen.mean(), seen.min(), seen.mean_interval()),
            (None, None, None)
        );
        for value in [2.0, 4.0, 4.0, 4.0, 5.0, 5.0, 7.0, 9.0] {
            seen.add(value);
        }
        assert_eq!(
            (seen.mean(), seen.min(), seen.max()),
            (Some(5.0), Some(2.0), Some(9.0))
        );
        close(seen.standard_deviation().unwrap(), 2.138_089_935, 1e-9);
        // scipy.stats.t.interval(0.95, 7, loc=5, scale=2.13809/sqrt(8))
        let interval = seen.mean_interval().unwrap();
        close(interval.low, 3.212_51, 1e-4);
        close(interval.high, 6.787_49, 1e-4);
    }

    #[test]
    fn a_single_observation_has_no_interval() {
        let mut seen = Moments::default();
        seen.add(3.0);
        assert_eq!((seen.mean(), seen.mean_interval()), (Some(3.0), None));
    }

    #[test]
    fn t_converges_to_the_normal_distribution() {
        close(t_quantile_975(1), 12.7062, 1e-4);
        close(t_quantile_975(31), 2.039_513, 1e-4);
        close(t_quantile_975(99), 1.984_217, 1e-6);
        close(t_quantile_975(1_000), 1.962_339, 1e-5);
        close(t_quantile_975(1_000_000), 1.959_966, 1e-5);
    }

    #[test]
    fn wilson_at_the_ends_and_between() {
        assert_eq!(wilson_interval(0, 0), None);
        let none = wilson_interval(0, 20).unwrap();
        assert_eq!(none.low, 0.0);
        close(none.high, 0.161_125, 1e-5);
        let all = wilson_interval(20, 20).unwrap();
        assert_eq!(all.high, 1.0);
        close(all.low, 0.838_875, 1e-5);
        let half = wilson_interval(10, 20).unwrap();
        close(half.low, 0.299_298, 1e-5);
        close(half.high, 0.700_702, 1e-5);
    }

    #[test]
    fn quantiles_are_those_of_numpy() {
        let mut seen = Quantiles::default();
        assert_eq!(seen.at(0.5), None);
        for value in [7.0, -1.0, 3.0, 2.0] {
            seen.add(value);
        }
        // numpy.quantile([7, -1, 3, 2], [0, 0.05, 0.25, 0.5, 0.75, 0.95, 1])
        for (share, wanted) in [
            (0.0, -1.0),
            (0.05, -0.55),
            (0.25, 1.25),
            (0.5, 2.5),
            (0.75, 4.0),
            (0.95, 6.4),
            (1.0, 7.0),
        ] {
            close(seen.at(share).unwrap(), wanted, 1e-12);
        }
        let mut zeros = Quantiles::default();
        zeros.add(0.0);
        zeros.add(-0.0);
        assert_eq!(zeros.counts.len(), 1);
    }

    #[test]
    fn many_values_take_bounded_memory_and_stay_near() {
        let mut seen = Quantiles::default();
        for index in 0..200_000u64 {
            seen.add((index * 7_919 % 200_000) as f64 - 100_000.0);
        }
        assert!(
            seen.is_binned && seen.counts.len() < 40_000,
            "{}",
            seen.counts.len()
        );
        let mut zeros = seen.clone();
        (0..300_000).for_each(|_| zeros.add(0.0));
        assert_eq!(zeros.at(0.5), Some(0.0));
        for share in [0.05, 0.25, 0.6, 0.95] {
            let exact = share * 199_999.0 - 100_000.0;
            let actual = seen.at(share).unwrap();
            assert!(
                (actual - exact).abs() <= exact.abs() * 0.001,
                "{actual} is not near {exact}"
            );
        }
    }
}
