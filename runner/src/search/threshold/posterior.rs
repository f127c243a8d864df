//! The posterior distribution of a threshold, given runs that did or did not meet a condition.
//!
//! A *position* is a place on the searched axis, on which equal ratios are equally far apart. In the model, half of the
//! seeds meet the condition at the threshold. On each side, that share follows a logistic curve to a plateau. The
//! curve's *width* and both plateaus are unknown too. A narrow curve is a deterministic step.
//!
//! The axis is cut into slices, each of which stands for a threshold at its centre. Probable slices are cut again, so
//! the resolution follows the runs.

use super::Direction;

/// The number of widths. They halve from a quarter of the range on, and the last one is a step.
const WIDTHS: usize = 12;
/// The width of a step, as a share of the range.
const STEP_WIDTH: f64 = 1e-12;
/// The distance of a plateau from one half, and its prior probability. Most conditions reach all seeds or none.
/// The other plateaus keep a rare outcome from moving the threshold.
const PLATEAUS: [(f64, f64); 3] = [(0.5, 0.9), (0.3, 0.07), (0.12, 0.03)];
/// A skewed curve is four times as steep on one side. Each such curve has this prior weight beside a symmetric one.
const SKEW_HALVINGS: usize = 2;
const SKEW_WEIGHT: f64 = 0.1;
/// A slice with more of the probability is cut in half.
const SLICE_SHARE_MAX: f64 = 1.0 / 16.0;
/// The number of slices beyond each end of the range. They double in length, up to that of the range.
const OUTER_SLICES: i32 = 8;

/// Runs at one position that had the same outcome.
#[derive(Clone, Copy)]
struct Outcomes {
    position: f64,
    is_met: bool,
    runs: u32,
}

/// The likelihood of the runs on one side of a threshold, for each of the [`PLATEAUS`].
#[derive(Clone, Copy)]
struct Side {
    if_most_meet: [f64; PLATEAUS.len()],
    if_few_meet: [f64; PLATEAUS.len()],
}

/// A range of thresholds.
struct Slice {
    from: f64,
    to: f64,
    /// The sides below and above the threshold, for each width.
    sides: [[Side; 2]; WIDTHS],
}

impl Slice {
    fn new(from: f64, to: f64, widths: &[f64; WIDTHS], seen: &[Outcomes]) -> Self {
        let prior = PLATEAUS.map(|(_, probability)| probability);
        let side = Side {
            if_most_meet: prior,
            if_few_meet: prior,
        };
        let mut slice = Slice {
            from,
            to,
            sides: [[side; 2]; WIDTHS],
        };
        for outcomes in seen {
            slice.add(outcomes, widths);
        }
        slice
    }

    fn add(&mut self, outcomes: &Outcomes, widths: &[f64; WIDTHS]) {
        let distance = outcomes.position - self.from.midpoint(self.to);
        let sign = if outcomes.is_met { 1.0 } else { -1.0 };
        for (sides, width) in self.sides.iter_mut().zip(widths) {
            let side = &mut sides[usize::from(distance > 0.0)];
            // The logistic function of x is (1 + tanh(x / 2)) / 2.
            let progress = sign * libm::tanh(distance.abs() / width / 2.0);
            let mut plateau = 0;
            // Tests call this millions of times without optimisation, where an iterator is slow.
            while plateau < PLATEAUS.len() {
                let shift = 2.0 * PLATEAUS[plateau].0 * progress;
                let mut runs = 0;
                while runs < outcomes.runs {
                    // Each factor is twice the probability, which keeps the products far from underflow.
                    side.if_most_meet[plateau] *= 1.0 + shift;
                    side.if_few_meet[plateau] *= 1.0 - shift;
                    runs += 1;
                }
                plateau += 1;
            }
        }
    }

    /// Returns the weight of each width of the wider side. Weights are proportional to posterior probabilities.
    fn weights(&self, direction: Direction) -> [f64; WIDTHS] {
        let sum = |[first, second, third]: [f64; 3]| first + second + third;
        let likelihoods = self.sides.map(|[below, above]| match direction {
            Direction::Rising => (sum(below.if_few_meet), sum(above.if_most_meet)),
            Direction::Falling => (sum(below.if_most_meet), sum(above.if_few_meet)),
        });

        std::array::from_fn(|width| {
            let (below, above) = likelihoods[width];
            let (steep_below, steep_above) = likelihoods[(width + SKEW_HALVINGS).min(WIDTHS - 1)];
            let skewed = below * steep_above + steep_below * above;
            (below * above + SKEW_WEIGHT * skewed) * (self.to - self.from)
        })
    }
}

/// The probabilities of the thresholds within and beyond a range.
pub(super) struct Posterior {
    range: (f64, f64),
    widths: [f64; WIDTHS],
    seen: Vec<Outcomes>,
    /// In ascending order, without gaps. No run is inside a slice.
    slices: Vec<Slice>,
}

/// A summary of a [`Posterior`].
pub(super) struct Belief {
    /// The more probable direction of a threshold within the range.
    pub direction: Direction,
    /// The probability that fewer than half of the seeds meet the condition at every value of the range.
    pub never: f64,
    /// The probability that more than half do at every value.
    pub always: f64,
    /// The probability of `direction`.
    pub of_direction: f64,
    /// The median width, given `direction`.
    pub width: f64,
    /// The ends and the probability of each slice, given `direction`.
    slices: Vec<(f64, f64, f64)>,
}

impl Belief {
    /// Returns the position below which the threshold lies with this probability. It can be outside the range.
    pub(super) fn quantile(&self, probability: f64) -> f64 {
        let mut rest = probability;
        for &(from, to, share) in &self.slices {
            if rest < share {
                return from + (to - from) * rest / share;
            }
            rest -= share;
        }
        f64::INFINITY
    }
}

impl Posterior {
    /// Starts with the same probability for a threshold below, within and above the range.
    pub(super) fn new(low: f64, high: f64) -> Self {
        let length = high - low;
        let mut widths = std::array::from_fn(|index| libm::ldexp(length, -2 - index as i32));
        widths[WIDTHS - 1] = STEP_WIDTH * length;

        let distances = (0..OUTER_SLICES).map(|halvings| libm::ldexp(length, -halvings));
        let below = distances.clone().map(|distance| low - distance);
        let above = distances.rev().map(|distance| high + distance);
        let edges: Vec<_> = below.chain([low, high]).chain(above).collect();
        let slices = edges
            .array_windows()
            .map(|&[from, to]| Slice::new(from, to, &widths, &[]));
        Posterior {
            range: (low, high),
            widths,
            seen: Vec::new(),
            slices: slices.collect(),
        }
    }

    /// Adds some `runs` at a position within the range, which all had the same outcome.
    pub(super) fn add(&mut self, position: f64, is_met: bool, runs: u32) {
        let index = self.slices.partition_point(|slice| slice.to <= position);
        if self.slices[index].from < position {
            self.cut(index, position);
        }

        let new = Outcomes {
            position,
            is_met,
            runs,
        };
        for slice in &mut self.slices {
            slice.add(&new, &self.widths);
        }
        let is_same = |old: &&mut Outcomes| (old.position, old.is_met) == (position, is_met);
        match self.seen.iter_mut().find(is_same) {
            Some(old) => old.runs += runs,
            None => self.seen.push(new),
        }
    }

    fn cut(&mut self, index: usize, position: f64) {
        let Slice { from, to, .. } = self.slices[index];
        let halves = [(from, position), (position, to)]
            .map(|(from, to)| Slice::new(from, to, &self.widths, &self.seen));
        self.slices.splice(index..=index, halves);
    }

    /// Cuts the probable slices, and sums up the result.
    pub(super) fn belief(&mut self) -> Belief {
        loop {
            let belief = self.summary();
            let mut is_fine = true;
            for (index, &(from, to, share)) in belief.slices.iter().enumerate().rev() {
                if share > SLICE_SHARE_MAX && to - from > self.widths[WIDTHS - 1] {
                    self.cut(index, from.midpoint(to));
                    is_fine = false;
                }
            }
            if is_fine {
                return belief;
            }
        }
    }

    fn summary(&self) -> Belief {
        let (low, high) = self.range;
        let sum = |weights: &[f64]| weights.iter().sum::<f64>();
        let [rising, falling] =
            [Direction::Rising, Direction::Falling].map(|direction| -> Vec<f64> {
                let slices = self.slices.iter();
                slices.map(|slice| sum(&slice.weights(direction))).collect()
            });

        let first = self.slices.partition_point(|slice| slice.to <= low);
        let end = self.slices.partition_point(|slice| slice.to <= high);
        let all = sum(&rising) + sum(&falling);
        let (direction, weights) = if sum(&rising[first..end]) >= sum(&falling[first..end]) {
            (Direction::Rising, &rising)
        } else {
            (Direction::Falling, &falling)
        };
        let total = sum(weights);

        let mut by_width = [0.0; WIDTHS];
        for slice in &self.slices[first..end] {
            for (sum, weight) in by_width.iter_mut().zip(slice.weights(direction)) {
                *sum += weight;
            }
        }
        let mut rest = sum(&by_width) / 2.0;
        let median = by_width.iter().position(|weight| {
            rest -= weight;
            rest <= 0.0
        });

        let slices = self.slices.iter().zip(weights);
        Belief {
            direction,
            never: (sum(&rising[end..]) + sum(&falling[..first])) / all,
            always: (sum(&rising[..first]) + sum(&falling[end..])) / all,
            of_direction: total / all,
            width: self.widths[median.unwrap_or(WIDTHS - 1)],
            slices: slices
                .map(|(slice, weight)| (slice.from, slice.to, weight / total))
                .collect(),
        }
    }
}
