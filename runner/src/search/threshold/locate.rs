//! Chooses the values at which to run, until the threshold of a condition is known. It does no runs itself.
//!
//! A *value* is an index into the ascending values of the searched key. The first batch scans the range. Each later
//! batch lies at the quantiles of the [`Posterior`], and repeats the values whose runs contradict the answer.

use std::collections::BTreeMap;

use itertools::Itertools;

use super::posterior::{Belief, Posterior};
use super::{Answer, Direction, Tally};

/// The runs in each batch after the scan. The number is fixed, so that results do not depend on the threads.
const BATCH: usize = 8;
/// The search ends after this many runs, with the interval that it has reached.
const RUNS_MAX: u32 = 400;
/// Neighbours in the scan differ by at most a factor of 1.5, whose logarithm this is. Flapping lasts for a factor of 2.
const SCAN_STEP: f64 = 0.405;
/// The fewest and the most steps of the scan.
const SCAN_STEPS: (usize, usize) = (11, 63);
/// The probability that the threshold is below its interval, and also that it is above. With 2.5 %, only 94 % of the
/// intervals would cover it, because a search tends to end when chance has made the curve look steep.
const TAIL: f64 = 0.02;
/// The search ends when its interval is ± 4 %, so that the threshold is nearly always within 5 %.
const INTERVAL_LENGTH: f64 = 0.08;
/// It goes on to ± 2.5 % until its runs have this [cost](crate::RunRecord::cost), which is one or two CPU seconds.
const CHEAP_INTERVAL_LENGTH: f64 = 0.05;
const CHEAP_COST_MAX: u64 = 10_000_000;
/// A search without a threshold refines its scan until its runs have this cost.
const FINE_SCAN_COST_MAX: u64 = CHEAP_COST_MAX / 10;
/// An interval also covers at most this share of the range, so a narrow range gives a more precise answer.
const INTERVAL_SHARE: f64 = 0.1;
/// The fewest runs at a value on which an answer rests alone. A fair coin gives five equal results on one side in 3 %.
const DECISIVE_RUNS: u32 = 5;
/// A value that contradicts the answer is repeated until it has this many runs. A share of 75 % is then nearly always clear.
const REPEATED_RUNS_MAX: u32 = 48;
/// A majority is clear if it is this many standard deviations from one half. Seven equal results are enough.
const CLEAR_DEVIATIONS: f64 = 2.6;

/// The next step of a [`Locator`].
pub(super) enum Step {
    /// Do a run with a new seed at each of these values.
    Run(Vec<usize>),
    Done(Answer),
}

/// The search for one threshold.
pub(super) struct Locator<'a> {
    /// The position of each value; at least two, in ascending order.
    positions: &'a [f64],
    posterior: Posterior,
    tried: BTreeMap<usize, Tally>,
    /// The cost of the runs so far.
    pub cost: u64,
}

impl<'a> Locator<'a> {
    pub(super) fn new(positions: &'a [f64]) -> Self {
        Locator {
            positions,
            posterior: Posterior::new(positions[0], positions[positions.len() - 1]),
            tried: BTreeMap::new(),
            cost: 0,
        }
    }

    /// Adds the runs at one value of a batch.
    pub(super) fn add(&mut self, value: usize, new: Tally) {
        let tally = self.tried.entry(value).or_default();
        tally.runs += new.runs;
        tally.met += new.met;
        for is_met in [false, true] {
            if new.with(is_met) > 0 {
                let position = self.positions[value];
                self.posterior.add(position, is_met, new.with(is_met));
            }
        }
    }

    pub(super) fn next_step(&mut self) -> Step {
        if self.tried.is_empty() {
            return Step::Run(self.scan());
        }
        if self.clear_majorities().len() > 2 {
            return Step::Done(Answer::Several);
        }

        let belief = self.posterior.belief();
        let answer = self.answer(&belief);
        let runs: u32 = self.tried.values().map(|tally| tally.runs).sum();
        let is_settled = |value: &usize| self.tried[value].runs >= REPEATED_RUNS_MAX;

        let mut batch = self.contradictions(&belief, answer, 0.0);
        batch.retain(|value| !is_settled(value));
        batch = batch.into_iter().flat_map(|value| [value; 2]).collect();
        if self.is_precise(&belief, answer) {
            batch.extend(self.confirmations(answer));
            batch.truncate(BATCH);
        } else {
            batch.truncate(BATCH / 2);
            batch.extend(self.at_quantiles(&belief, BATCH - batch.len()));
        }
        if !batch.is_empty() && runs < RUNS_MAX {
            return Step::Run(batch);
        }

        // The model has no second threshold, so the posterior cannot weigh a lasting contradiction far from the first.
        let distant = self.contradictions(&belief, answer, self.scan_step());
        if distant.iter().any(is_settled) {
            return Step::Done(Answer::Unclear);
        }
        Step::Done(answer)
    }

    fn last(&self) -> usize {
        self.positions.len() - 1
    }

    fn length(&self) -> f64 {
        self.positions[self.last()] - self.positions[0]
    }

    /// Returns the number of values below a position.
    fn count_below(&self, position: f64) -> usize {
        self.positions.partition_point(|&other| other < position)
    }

    fn nearest(&self, position: f64) -> usize {
        let above = self.count_below(position).clamp(1, self.last());
        let middle = self.positions[above - 1].midpoint(self.positions[above]);
        if position < middle { above - 1 } else { above }
    }

    fn scan_steps(&self) -> usize {
        let (fewest, most) = SCAN_STEPS;
        ((self.length() / SCAN_STEP).ceil() as usize).clamp(fewest, most)
    }

    fn scan_step(&self) -> f64 {
        self.length() / self.scan_steps() as f64
    }

    /// Returns evenly spaced values, with both ends.
    fn scan(&self) -> Vec<usize> {
        let steps = self.scan_steps();
        let position = |step| self.positions[0] + self.length() * step as f64 / steps as f64;
        (0..=steps)
            .map(|step| self.nearest(position(step)))
            .collect()
    }

    /// Finds the stretches of values with a clear majority, each with the opposite outcome of the one before it.
    /// Returns the rank of each one's last value among the tried ones, and whether its majority meets the condition.
    fn clear_majorities(&self) -> Vec<(usize, bool)> {
        let tallies: Vec<_> = self.tried.values().collect();
        let mut stretches = Vec::new();
        let mut previous = None;
        let mut start = 0;
        for end in 0..tallies.len() {
            let mut runs = 0.0;
            let mut lead = 0.0;
            for tally in tallies[start..=end].iter().rev() {
                runs += f64::from(tally.runs);
                lead += 2.0 * f64::from(tally.met) - f64::from(tally.runs);
                let is_clear = lead * lead >= CLEAR_DEVIATIONS * CLEAR_DEVIATIONS * runs;
                if is_clear && previous != Some(lead > 0.0) {
                    previous = Some(lead > 0.0);
                    stretches.push((end, lead > 0.0));
                    start = end + 1;
                    break;
                }
            }
        }
        stretches
    }

    /// Returns a value near each change from one clear majority to the next.
    pub(super) fn changes(&self) -> Vec<usize> {
        let tried = self.tried.iter().collect_vec();
        let stretches = self.clear_majorities().into_iter().tuple_windows();
        let changes = stretches.filter_map(|((from, is_met), (to, _))| {
            // The earlier outcome gains on the other until the change, and then loses.
            let leads = tried[from..to].iter().scan(0, |lead, (_, tally)| {
                *lead += i64::from(tally.with(is_met)) - i64::from(tally.with(!is_met));
                Some(*lead)
            });
            let before = from + leads.position_max()?;
            let [left, right] = [before, before + 1].map(|rank| self.positions[*tried[rank].0]);
            Some(self.nearest(left.midpoint(right)))
        });
        changes.collect()
    }

    /// Returns the answer if the search ended now.
    fn answer(&self, belief: &Belief) -> Answer {
        if belief.never >= 1.0 - TAIL {
            return Answer::Never;
        }
        if belief.always >= 1.0 - TAIL {
            return Answer::Always;
        }

        // Each of these is the first value above its quantile.
        let [low, median, high] =
            [TAIL, 0.5, 1.0 - TAIL].map(|share| self.count_below(belief.quantile(share)));
        if low == 0 || high > self.last() || belief.of_direction < 1.0 - TAIL {
            return Answer::Unclear;
        }
        Answer::Found {
            direction: belief.direction,
            value: median - usize::from(belief.direction == Direction::Falling),
            low: low - 1,
            high,
        }
    }

    /// Whether more runs near the threshold would add little to the `answer`.
    fn is_precise(&self, belief: &Belief, answer: Answer) -> bool {
        let length = belief.quantile(1.0 - TAIL) - belief.quantile(TAIL);
        let wanted = if self.cost < CHEAP_COST_MAX {
            CHEAP_INTERVAL_LENGTH
        } else {
            INTERVAL_LENGTH
        };
        let wanted = wanted.min(INTERVAL_SHARE * self.length());
        match answer {
            Answer::Never | Answer::Always => true,
            Answer::Found { low, high, .. } if high == low + 1 => true,
            // A step is cheap to narrow down to two neighbours.
            Answer::Found { .. } => length <= wanted && !self.is_step(),
            // A shorter interval can still move to one side of the range's end.
            _ => length <= wanted / 2.0 && !self.is_step(),
        }
    }

    /// Whether the outcome changes only once, so that it may not depend on the seed.
    fn is_step(&self) -> bool {
        let mut outcomes: Vec<_> = self.tried.values().map(|tally| tally.met > 0).collect();
        outcomes.dedup();
        let is_unanimous = |tally: &Tally| tally.met == 0 || tally.met == tally.runs;
        outcomes.len() <= 2 && self.tried.values().all(is_unanimous)
    }

    /// Returns `count` values around the threshold.
    fn at_quantiles(&self, belief: &Belief, count: usize) -> Vec<usize> {
        let values = (0..count).map(|index| {
            let share = (index as f64 + 0.5) / count as f64;
            // Runs at the threshold itself say nothing about the width, so they spread over one width more.
            self.nearest(belief.quantile(share) + (share - 0.5) * belief.width)
        });
        let values: Vec<_> = values.collect();

        // Rounding makes later batches meet the same values, so that tables have fewer rows with more seeds.
        let spacing = ((values[count - 1] - values[0]) / count + 1).next_power_of_two();
        let rounded = |value: usize| (value + spacing / 2) / spacing * spacing;
        let values = values.into_iter();
        values
            .map(|value| rounded(value).min(self.last()))
            .collect()
    }

    /// Returns the values at which at least half of the runs contradict the `answer`.
    /// It leaves out those within the curve's width and a `margin` of a threshold's interval.
    fn contradictions(&self, belief: &Belief, answer: Answer, margin: f64) -> Vec<usize> {
        let is_rising = belief.direction == Direction::Rising;
        let low = belief.quantile(TAIL) - belief.width - margin;
        let high = belief.quantile(1.0 - TAIL) + belief.width + margin;

        let mut values = Vec::new();
        for (&value, tally) in &self.tried {
            let position = self.positions[value];
            let should_meet = match answer {
                Answer::Never => false,
                Answer::Always => true,
                _ if position < low => !is_rising,
                _ if position > high => is_rising,
                _ => continue,
            };
            if 2 * tally.with(!should_meet) >= tally.runs {
                values.push(value);
            }
        }
        values
    }

    /// Returns the runs that an `answer` still needs, although the posterior supports it.
    fn confirmations(&self, answer: Answer) -> Vec<usize> {
        let decisive = match answer {
            Answer::Found { low, high, .. } if high == low + 1 => [low, high],
            Answer::Never | Answer::Always => [0, self.last()],
            _ => return Vec::new(),
        };
        let mut values = Vec::new();
        for value in decisive {
            let runs = self.tried.get(&value).map_or(0, |tally| tally.runs);
            values.extend((runs..DECISIVE_RUNS).map(|_| value));
        }

        // Without a threshold, a rare outcome may be the edge of a stretch that the scan has stepped over.
        // Cheap runs look for such a stretch everywhere.
        if matches!(answer, Answer::Never | Answer::Always) {
            let gap_max = self.scan_step() / 3.0;
            let is_cheap = self.cost < FINE_SCAN_COST_MAX;
            let is_rare = |tally: &Tally| tally.with(answer == Answer::Never) > 0;
            let neighbours = self.tried.iter().zip(self.tried.iter().skip(1));
            for ((&left, left_tally), (&right, right_tally)) in neighbours {
                let (from, to) = (self.positions[left], self.positions[right]);
                let middle = self.nearest(from.midpoint(to));
                let has_room = to - from > gap_max && left < middle && middle < right;
                if has_room && (is_cheap || is_rare(left_tally) || is_rare(right_tally)) {
                    values.extend([middle; 2]);
                }
            }
        }
        values
    }
}

#[cfg(test)]
mod tests {
    use isrlab_sim::engine::Streams;

    use super::*;

    /// The probability that a run meets the condition, by the distance from the true threshold.
    type Response = fn(f64) -> f64;

    /// Returns the answer to each of `count` searches, with the position of its true threshold.
    fn trials(count: u64, share: Response) -> impl Iterator<Item = (Answer, f64)> {
        let positions: Vec<_> = (0..=VALUES).map(position).collect();
        (0..count).map(move |seed| {
            let mut random = Streams::new(seed).stream("test", "runs");
            let mut uniform = || random.below(1 << 40) as f64 / (1_u64 << 40) as f64;
            let truth = 2.0 + 3.0 * uniform();
            let mut locator = Locator::new(&positions);
            // Every second search has expensive runs.
            locator.cost = seed % 2 * CHEAP_COST_MAX;
            loop {
                let batch = match locator.next_step() {
                    Step::Run(batch) => batch,
                    Step::Done(answer) => return (answer, truth),
                };
                for same in batch.chunk_by(|one, next| one == next) {
                    let share = share(positions[same[0]] - truth);
                    let runs = same.len() as u32;
                    let met = same.iter().filter(|_| uniform() < share).count() as u32;
                    locator.add(same[0], Tally { runs, met });
                }
            }
        })
    }

    /// The range spans a factor of about 1,000.
    const VALUES: usize = 2_800;

    fn position(value: usize) -> f64 {
        value as f64 / 400.0
    }

    fn logistic(x: f64) -> f64 {
        1.0 / (1.0 + libm::exp(-x))
    }

    fn assert_coverage(name: &str, share: Response) {
        let covers = |&(answer, truth): &(Answer, f64)| matches!(answer, Answer::Found { low, high, .. } if (position(low)..=position(high)).contains(&truth));
        let covered = trials(100, share).filter(covers).count();
        println!("{name}: {covered} of 100 intervals cover the threshold");
        assert!(covered >= 90, "{name}: {covered}");
    }

    #[test]
    #[ignore = "slow: .ci/run"]
    fn intervals_cover_steep_thresholds() {
        assert_coverage("steep logistic", |x| logistic(x / 0.02));
        assert_coverage("falling ramp", |x| 0.5 - x / 0.15);
    }

    #[test]
    #[ignore = "slow: .ci/run"]
    fn intervals_cover_a_skewed_threshold() {
        // The first of many rare events, like the onset of flapping.
        assert_coverage("steep Gumbel", |x| 1.0 - libm::exp2(-libm::exp(x / 0.06)));
    }

    #[test]
    #[ignore = "slow: .ci/run"]
    fn intervals_cover_a_shallow_threshold() {
        assert_coverage("shallow logistic", |x| logistic(x / 0.3));
    }

    #[test]
    #[ignore = "slow: .ci/run"]
    fn intervals_cover_a_shallow_threshold_that_is_not_logistic() {
        assert_coverage("exponential", |x| 1.0 - libm::exp2(-libm::exp(x)));
    }

    #[test]
    #[ignore = "slow: .ci/run"]
    fn intervals_cover_a_step_that_not_all_seeds_take() {
        assert_coverage("step to 80 %", |x| if x > 0.0 { 0.8 } else { 0.0 });
    }

    #[test]
    fn a_step_is_narrowed_down_to_two_neighbours() {
        for (answer, truth) in trials(5, |x| f64::from(x < 0.0)) {
            let low = (truth * 400.0) as usize;
            let wanted = Answer::Found {
                direction: Direction::Falling,
                value: low,
                low,
                high: low + 1,
            };
            assert_eq!(answer, wanted);
        }
    }

    #[test]
    fn a_stretch_that_most_seeds_meet_is_not_denied() {
        // The stretch spans a factor of 1.5. Only searches with cheap runs look between the values of the scan.
        let answers = trials(20, |x| if (0.0..0.4).contains(&x) { 0.75 } else { 0.0 });
        for (answer, _) in answers.step_by(2) {
            assert_eq!(answer, Answer::Several);
        }
    }

    #[test]
    fn a_lasting_contradiction_gives_no_answer() {
        let positions: Vec<_> = (0..=VALUES).map(position).collect();
        for threshold in [2_000, usize::MAX] {
            let mut locator = Locator::new(&positions);
            locator.cost = CHEAP_COST_MAX;
            // This majority is not clear enough for a second threshold.
            locator.add(700, Tally { runs: 48, met: 29 });
            let mut step = Step::Run(locator.scan());
            while let Step::Run(batch) = step {
                for value in batch {
                    let met = u32::from(value >= threshold);
                    locator.add(value, Tally { runs: 1, met });
                }
                step = locator.next_step();
            }
            assert!(matches!(step, Step::Done(Answer::Unclear)), "{threshold}");
        }
    }

    #[test]
    fn no_threshold_and_several_give_no_number() {
        let cases: [(Answer, Response); 5] = [
            (Answer::Never, |_| 0.0),
            (Answer::Never, |_| 0.1),
            (Answer::Always, |_| 1.0),
            (Answer::Several, |x| f64::from((0.0..0.6).contains(&x))),
            (Answer::Several, |x| {
                f64::from(x > 1.2 || (0.0..0.6).contains(&x))
            }),
        ];
        for (wanted, share) in cases {
            for (answer, _) in trials(5, share) {
                assert_eq!(answer, wanted);
            }
        }
    }
}
