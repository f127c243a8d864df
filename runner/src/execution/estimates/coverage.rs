//! Measures how often the intervals cover a known mean. `--nocapture` prints the figures of `docs/reference/intervals.md`.

use isrlab_sim::engine::{RandomStream, Streams};
use isrlab_sim::summary::MetricId;
use statrs::distribution::{ContinuousCDF, Normal};

use super::{ConfidenceInterval, Contrast, Moments, Pairs, wilson_interval};
use crate::Statistic;

const SAMPLES: usize = 500;
const SEEDS: [usize; 6] = [3, 8, 12, 20, 50, 200];
const METRIC: Statistic = Statistic::Metric(MetricId::UnderReplicatedMs);

/// A distribution, as evenly spaced quantiles. So its mean is known exactly.
struct Population(Vec<f64>);

impl Population {
    fn new(quantile: impl Fn(f64) -> f64) -> Self {
        const SIZE: u32 = 10_000;
        let shares = (0..SIZE).map(|rank| (f64::from(rank) + 0.5) / f64::from(SIZE));
        Population(shares.map(quantile).collect())
    }

    /// Takes the share `rare` of the values from `high`, and the others from `usual`.
    fn mixed(usual: impl Fn(f64) -> f64, rare: f64, high: impl Fn(f64) -> f64) -> Self {
        Population::new(|share| {
            if share < rare {
                high(share / rare)
            } else {
                usual((share - rare) / (1.0 - rare))
            }
        })
    }

    fn mean(&self) -> f64 {
        self.0.iter().sum::<f64>() / self.0.len() as f64
    }

    fn draw(&self, random: &mut RandomStream) -> f64 {
        self.0[random.below(self.0.len() as u64) as usize]
    }
}

fn exponential(share: f64) -> f64 {
    -(1.0 - share).ln()
}

fn normal(share: f64) -> f64 {
    Normal::standard().inverse_cdf(share)
}

fn log_normal(sigma: f64) -> Population {
    Population::new(|share| (sigma * normal(share)).exp())
}

/// Requires that 90 % of the intervals cover `truth`, for each number of seeds from `seeds_min` on.
fn check(
    name: &str,
    seeds_min: usize,
    truth: f64,
    interval: impl Fn(&mut RandomStream, usize) -> Option<ConfidenceInterval>,
) {
    let mut random = Streams::new(1).stream(name, "coverage");
    let mut line = format!("| {name} |");
    for seeds in SEEDS {
        let shown: Vec<_> = (0..SAMPLES)
            .filter_map(|_| interval(&mut random, seeds))
            .collect();
        let covers =
            |interval: &&ConfidenceInterval| (interval.low..=interval.high).contains(&truth);
        let covering = shown.iter().filter(covers).count();

        // The coverage of a handful of intervals is mostly chance.
        if shown.len() < SAMPLES / 10 {
            assert!(seeds < 200, "{name} must have intervals with many seeds");
            assert!(shown.len() - covering <= SAMPLES / 100, "{line}");
            line += &format!(" – ({}) |", 100 * shown.len() / SAMPLES);
            continue;
        }
        let percent = 100 * covering / shown.len();
        line += &format!(" {percent} ({}) |", 100 * shown.len() / SAMPLES);
        assert!(percent >= 90 || seeds < seeds_min, "{line}");
    }
    println!("{line}");
}

#[test]
fn the_intervals_of_skewed_means_cover() {
    let zero = |_| 0.0;
    let steady = |share| 10.0 + normal(share);
    for (name, seeds_min, population) in [
        ("normal", 0, Population::new(steady)),
        ("exponential", 0, Population::new(exponential)),
        ("log-normal, σ = 1", 0, log_normal(1.0)),
        ("log-normal, σ = 1.5", 0, log_normal(1.5)),
        (
            "exponential, but 0 in 50 %",
            0,
            Population::mixed(zero, 0.5, exponential),
        ),
        (
            "exponential, but 0 in 90 %",
            0,
            Population::mixed(zero, 0.1, exponential),
        ),
        (
            "exponential, 10 times higher in 5 %",
            0,
            Population::mixed(exponential, 0.05, |share| 10.0 * exponential(share)),
        ),
        // In these, a small sample often has no sign of the tail. No method can then cover.
        ("log-normal, σ = 2", 50, log_normal(2.0)),
        (
            "normal, 10 times higher in 5 %",
            50,
            Population::mixed(steady, 0.05, |share| 10.0 * steady(share)),
        ),
    ] {
        check(name, seeds_min, population.mean(), |random, seeds| {
            let sample: Moments = (0..seeds).map(|_| population.draw(random)).collect();
            sample.interval(METRIC)
        });
    }
}

#[test]
fn the_intervals_of_differences_and_effects_cover() {
    let zero = Population::new(|_| 0.0);
    let short = Population::new(exponential);
    let long = Population::new(|share| 3.0 * exponential(share));
    let skewed = log_normal(1.0);
    let rarely = Population::new(|share| f64::from(share < 0.03));
    let mostly = Population::new(|share| f64::from(share < 0.95));
    for (name, metric, contrast, from, to) in [
        (
            "difference of two exponentials",
            METRIC,
            Contrast::Runs,
            &short,
            &long,
        ),
        (
            "difference of a log-normal from 0",
            METRIC,
            Contrast::Runs,
            &zero,
            &skewed,
        ),
        (
            "difference of shares, 3 % and 95 %",
            Statistic::FLAPPED,
            Contrast::Runs,
            &rarely,
            &mostly,
        ),
        (
            "exponential effect",
            METRIC,
            Contrast::Means(1.0),
            &zero,
            &long,
        ),
    ] {
        check(name, 0, to.mean() - from.mean(), |random, seeds| {
            let mut pairs = Pairs::default();
            (0..seeds).for_each(|_| pairs.add(from.draw(random), to.draw(random)));
            pairs.estimate(metric, contrast).interval
        });
    }
}

/// This adds up the binomial probabilities, so it needs no samples.
#[test]
fn the_intervals_of_shares_cover() {
    use statrs::distribution::{Binomial, Discrete};

    for runs in [1, 2, 3, 5, 8, 20, 50] {
        for per_mille in 1..=500 {
            let share = f64::from(per_mille) / 1e3;
            let binomial = Binomial::new(share, runs).unwrap();
            let covering = (0..=runs).filter(|&hits| {
                let interval = wilson_interval(hits, runs).unwrap();
                (interval.low..=interval.high).contains(&share)
            });
            let coverage: f64 = covering.map(|hits| binomial.pmf(hits)).sum();
            assert!(coverage >= 0.9, "{coverage} for {share} in {runs} runs");
        }
    }
}
