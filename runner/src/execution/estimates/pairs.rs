//! The difference between two runs with the same seed, over all seeds.

use isrlab_sim::summary::metric::MetricUnit;
use statrs::distribution::{Binomial, DiscreteCDF};

use super::{ConfidenceInterval, Moments, NORMAL_QUANTILE_975, Possible};
use crate::Statistic;

/// The fewest pairs that can show a clear difference.
pub const CLEAR_PAIRS_MIN: u64 = 5;
/// The level of the two-sided sign test.
const SIGN_TEST_LEVEL: f64 = 0.05;
/// Its level if all pairs agree, so that [`CLEAR_PAIRS_MIN`] pairs can pass. They have 0.0625.
const UNANIMOUS_LEVEL: f64 = 0.063;
/// A difference below this share of the larger mean is too small to matter.
const RELEVANT_SHARE_MIN: f64 = 0.02;
/// The least difference that matters in the latency of records, and in any other time.
const RELEVANT_LATENCY_MS_MIN: f64 = 0.1;
const RELEVANT_TIME_MS_MIN: f64 = 100.0;
/// An effect averages several runs of each seed, which shortens the tail. So only a coefficient of variation above
/// this stretches its interval.
const EFFECT_VARIATION_FREE: f64 = 0.6;

/// The values of one metric in pairs of runs, in constant memory.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Pairs {
    /// The first value of each pair, such as the value under the baseline.
    pub from: Moments,
    /// The second value of each pair.
    pub to: Moments,
    /// The second value minus the first.
    pub difference: Moments,
}

/// The subject of a [`Difference`].
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Contrast {
    /// A pair is two runs.
    Runs,
    /// A pair is two runs. The difference is one of this many, of which any clear one counts.
    RunsAmong(f64),
    /// A pair is two means over several runs. It was chosen as the largest of this many candidates.
    Means(f64),
}

/// The mean difference of some [`Pairs`], and what it shows.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Difference {
    /// The values behind the difference.
    pub pairs: Pairs,
    /// The 95 % interval of the mean difference; `None` if the pairs cannot bound it.
    pub interval: Option<ConfidenceInterval>,
    /// Whether the difference is clear, and large enough to matter.
    pub direction: Direction,
}

/// How the second values of some [`Pairs`] compare with the first.
///
/// A difference is *clear* if its interval excludes 0. Without an interval, the sign test decides.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Direction {
    /// Clearly lower, by an amount that matters.
    Lower,
    /// Clearly higher, by an amount that matters.
    Higher,
    /// Clear, but too small to matter.
    Negligible,
    /// Chance can explain the difference.
    Unclear,
    /// There are fewer than [`CLEAR_PAIRS_MIN`] pairs.
    TooFewPairs,
}

impl Direction {
    /// Returns its words in all outputs.
    pub fn name(self) -> &'static str {
        match self {
            Self::Lower => "lower",
            Self::Higher => "higher",
            Self::Negligible => "negligible",
            Self::Unclear => "no clear difference",
            Self::TooFewPairs => "too few pairs",
        }
    }

    /// Whether the difference is clear, and large enough to matter.
    pub fn matters(self) -> bool {
        matches!(self, Self::Lower | Self::Higher)
    }
}

impl Pairs {
    /// Adds a pair. Both values must be finite.
    pub fn add(&mut self, from: f64, to: f64) {
        self.add_within([(from, None), (to, None)]);
    }

    /// Adds a pair of runs, and the values that each could have had, if they are known.
    pub(crate) fn add_within(&mut self, values: [(f64, Option<Possible>); 2]) {
        let [(from, from_possible), (to, to_possible)] = values;
        self.from.add_within(from, from_possible);
        self.to.add_within(to, to_possible);
        self.difference.add(to - from);
    }

    /// The values that a difference can have.
    pub fn possible(&self) -> Possible {
        let (from_min, from_max) = self.from.possible();
        let (to_min, to_max) = self.to.possible();
        (to_min - from_max, to_max - from_min)
    }

    /// Whether the values of any pair differ.
    pub fn differ(&self) -> bool {
        self.difference.positive() + self.difference.negative() > 0
    }

    /// Estimates the mean difference in a metric.
    pub fn estimate(self, metric: Statistic, contrast: Contrast) -> Difference {
        let differences = &self.difference;
        let (interval, candidates) = match contrast {
            Contrast::Runs if metric.is_share() => (self.share_interval(), 1.0),
            Contrast::Runs => (differences.mean_interval(1.0, 0.0), 1.0),
            Contrast::RunsAmong(candidates) => {
                (differences.mean_interval(candidates, 0.0), candidates)
            }
            Contrast::Means(candidates) => (
                differences.mean_interval(candidates, EFFECT_VARIATION_FREE),
                candidates,
            ),
        };

        let interval = interval.map(|interval| interval.within(self.possible()));

        let is_clear = match interval {
            Some(interval) => interval.low > 0.0 || interval.high < 0.0,
            None => self.passes_sign_test(candidates),
        };
        let direction = if differences.count() < CLEAR_PAIRS_MIN {
            Direction::TooFewPairs
        } else if !is_clear {
            Direction::Unclear
        } else if !self.is_relevant(metric) {
            Direction::Negligible
        } else if differences.mean() > Some(0.0) {
            Direction::Higher
        } else {
            Direction::Lower
        };
        Difference {
            pairs: self,
            interval,
            direction,
        }
    }

    /// The number of pairs whose difference has the sign of the mean difference.
    pub fn agreeing(&self) -> u64 {
        match self.difference.mean() {
            Some(mean) if mean > 0.0 => self.difference.positive(),
            Some(mean) if mean < 0.0 => self.difference.negative(),
            _ => 0,
        }
    }

    /// Whether the differences of all pairs have the same sign.
    pub fn is_unanimous(&self) -> bool {
        self.agreeing() == self.difference.count()
    }

    /// Returns the interval of Bonett and Price for paired shares, which adds one imagined pair in each direction.
    fn share_interval(&self) -> Option<ConfidenceInterval> {
        let differences = &self.difference;
        let pairs = (differences.count() + 2) as f64;
        let rises = (differences.positive() + 1) as f64 / pairs;
        let falls = (differences.negative() + 1) as f64 / pairs;

        let middle = rises - falls;
        let margin = NORMAL_QUANTILE_975 * ((rises + falls - middle * middle) / pairs).sqrt();
        let interval = ConfidenceInterval {
            low: middle - margin,
            high: middle + margin,
        };
        (differences.count() > 1).then(|| interval.within((-1.0, 1.0)))
    }

    /// Whether more pairs agree with the mean difference than chance explains.
    fn passes_sign_test(&self, candidates: f64) -> bool {
        // No choice among candidates can make a difference exactly equal in all seeds.
        if self.difference.is_constant() {
            return self.differ();
        }

        let unequal = self.difference.positive() + self.difference.negative();
        let tosses = Binomial::new(0.5, unequal).expect("0.5 is a probability");
        let level = if self.is_unanimous() {
            UNANIMOUS_LEVEL
        } else {
            SIGN_TEST_LEVEL
        };
        2.0 * candidates * tosses.cdf(unequal - self.agreeing()) <= level
    }

    /// Whether the mean difference is large enough to matter.
    pub fn is_relevant(&self, metric: Statistic) -> bool {
        let size = |values: Moments| values.mean().unwrap_or(0.0).abs();
        let least = match metric.metric().map(|metric| metric.unit) {
            Some(MetricUnit::Milliseconds) if metric.name().contains("latency") => {
                RELEVANT_LATENCY_MS_MIN
            }
            Some(MetricUnit::Milliseconds | MetricUnit::Moment) => RELEVANT_TIME_MS_MIN,
            _ => f64::MIN_POSITIVE,
        };
        size(self.difference) >= least.max(RELEVANT_SHARE_MIN * size(self.from).max(size(self.to)))
    }
}

impl Difference {
    /// The absolute mean difference; 0 without pairs.
    pub fn size(&self) -> f64 {
        self.pairs.difference.mean().unwrap_or(0.0).abs()
    }
}

#[cfg(test)]
mod tests {
    use isrlab_sim::summary::MetricId::{self, *};

    use super::*;

    fn estimate(metric: Statistic, pairs: impl Iterator<Item = (f64, f64)>) -> Difference {
        let mut all = Pairs::default();
        pairs.for_each(|(from, to)| all.add(from, to));
        all.estimate(metric, Contrast::Runs)
    }

    #[test]
    fn shares_that_differ_in_every_pair_stay_uncertain() {
        let difference = estimate(Statistic::FLAPPED, [(1.0, 0.0); 20].into_iter());
        let interval = difference.interval.unwrap();
        assert_eq!(
            (interval.low, difference.direction),
            (-1.0, Direction::Lower)
        );
        assert!((interval.high + 0.735).abs() < 1e-3, "{interval:?}");
    }

    #[test]
    fn a_clear_difference_must_also_be_large_enough() {
        let direction = |metric: MetricId, from: f64, by: f64| {
            let pairs = (0..150).map(|seed| (from, from + by * (1.0 + f64::from(seed) / 1e4)));
            estimate(metric.into(), pairs).direction
        };
        assert_eq!(
            direction(LeaderlessMsMax, 0.0, 0.001),
            Direction::Negligible
        );
        assert_eq!(direction(LeaderlessMsMax, 0.0, 5.5), Direction::Negligible);
        assert_eq!(
            direction(RecordsAppended, 1200.0, 3.0),
            Direction::Negligible
        );
        assert_eq!(direction(ProduceLatencyP99Ms, 3.0, -1.0), Direction::Lower);
        assert_eq!(direction(RecordsLost, 0.0, 1.0), Direction::Higher);
    }

    #[test]
    fn without_an_interval_the_signs_decide() {
        for (rises, pairs, wanted) in [
            (4, 4, Direction::TooFewPairs),
            (5, 5, Direction::Higher),
            (5, 20, Direction::Unclear),
            (6, 20, Direction::Higher),
            (0, 20, Direction::Unclear),
        ] {
            let pairs = (0..pairs).map(|seed| (0.0, f64::from(seed < rises)));
            let difference = estimate(IsrShrinks.into(), pairs);
            assert_eq!((difference.interval, difference.direction), (None, wanted));
        }
    }
}
