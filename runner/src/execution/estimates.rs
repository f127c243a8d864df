//! Statistics over seeds: means, shares and paired differences with their intervals, and quantiles.
//!
//! A *share* is a fraction from 0 to 1. `hits` is the number of runs, out of `total`, in which an
//! event occurred.

#[cfg(test)]
mod coverage;
mod moments;
mod pairs;

use std::collections::BTreeMap;

pub use moments::{Extreme, INTERVAL_SEEDS_MIN, Moments};
pub use pairs::{CLEAR_PAIRS_MIN, Contrast, Difference, Direction, Pairs};
use serde::Serialize;
use statrs::distribution::{ContinuousCDF, Normal, StudentsT};

/// An interval that covers the true value with 95 % confidence.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct ConfidenceInterval {
    /// The lower end, in the unit of the estimate.
    pub low: f64,
    /// The upper end. The estimate need not be in the middle.
    pub high: f64,
}

/// The lowest and the highest value that a quantity can have. Either may be infinite.
pub type Possible = (f64, f64);

impl ConfidenceInterval {
    /// Cuts off the values that the estimate cannot have.
    fn within(self, (min, max): Possible) -> Self {
        ConfidenceInterval {
            low: self.low.max(min),
            high: self.high.min(max),
        }
    }
}

/// The 97.5 % quantile of the standard normal distribution.
const NORMAL_QUANTILE_975: f64 = 1.959_963_984_540_054;

/// Above this many degrees of freedom, statrs is less exact than the first term of the Cornish–Fisher series.
const STATRS_DEGREES_MAX: u64 = 1_000;

/// The quantile of Student's t with which `intervals` intervals all cover with 95 % confidence; `degrees` is at least 1.
/// It is rounded to six decimals, so that every platform gets the same value.
fn t_quantile(degrees: u64, intervals: f64) -> f64 {
    let share = 1.0 - 0.025 / intervals;
    let quantile = if degrees > STATRS_DEGREES_MAX {
        let z = Normal::standard().inverse_cdf(share);
        z + (z * z * z + z) / (4.0 * degrees as f64)
    } else {
        let distribution =
            StudentsT::new(0.0, 1.0, degrees as f64).expect("the degrees of freedom are above 0");
        distribution.inverse_cdf(share)
    };
    (quantile * 1e6).round() / 1e6
}

/// The lowest expected number of hits that is likely to give 0, 1, 2 and 3 hits: the one-sided 95 % Poisson bound.
const EXPECTED_HITS_MIN: [f64; 4] = [0.0, 0.051_293, 0.355_362, 0.817_691];

/// Wilson's 95 % interval for a share of `hits` in `total`; `None` if `total` is 0.
///
/// Wilson's lower end is too high for up to three hits, and the upper end too low for up to three misses.
/// The Poisson bound replaces them there, as Brown, Cai and DasGupta propose.
pub fn wilson_interval(hits: u64, total: u64) -> Option<ConfidenceInterval> {
    let n = total as f64;
    let z = NORMAL_QUANTILE_975;
    let lower_end = |hits: u64| {
        let share = hits as f64 / n;
        let margin = z * (share * (1.0 - share) / n + z * z / (4.0 * n * n)).sqrt();
        let wilson = (share + z * z / (2.0 * n) - margin) / (1.0 + z * z / n);
        match EXPECTED_HITS_MIN.get(hits as usize) {
            Some(expected) => wilson.clamp(0.0, expected / n),
            None => wilson,
        }
    };
    (total > 0).then(|| ConfidenceInterval {
        low: lower_end(hits),
        high: 1.0 - lower_end(total - hits),
    })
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
    fn t_converges_to_the_normal_distribution() {
        close(t_quantile(1, 1.0), 12.7062, 1e-4);
        close(t_quantile(31, 1.0), 2.039_513, 1e-4);
        close(t_quantile(99, 1.0), 1.984_217, 1e-6);
        close(t_quantile(10, 5.0), 3.169_273, 1e-5);
        close(t_quantile(1_000, 1.0), 1.962_339, 1e-5);
        close(t_quantile(1_000_000, 1.0), 1.959_966, 1e-5);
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
