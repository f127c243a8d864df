//! The effect of each key in a sweep of three or more keys.
//!
//! The *effect* of a key is the change of a metric between two of its values, averaged over the values of all other
//! keys. The two values are those with the lowest and the highest mean, so a key may have texts, or a peak in the middle.
//!
//! All cells run the same seeds, so their errors are not independent. Each seed therefore gives one observation of an
//! effect, from the runs that differ only in that key. A run without a value drops out together with its partner.

use std::ops::Range;

use itertools::Itertools;
use serde::{Serialize, Serializer};
use serde_json::json;

use crate::execution::estimates::{Contrast, Difference, Direction, Moments, Pairs, Possible};
use crate::execution::parts::PartReader;
use crate::{Parts, Plan, RunError, Statistic};

/// The fewest varied keys for a ranking. Grids and maps show fewer.
pub const RANKED_KEYS_MIN: usize = 3;
/// The values of this many seeds are in memory at a time.
const BLOCK_SEEDS: usize = 64;

/// The change of a metric with one key, under one profile.
#[derive(Clone, Debug)]
pub struct Effect {
    /// The index of the profile in its plan.
    pub profile: usize,
    /// The name of that profile.
    pub profile_name: String,
    /// The quantity that changes.
    pub metric: Statistic,
    /// The meaning of `difference`.
    pub kind: EffectKind,
    /// The key and its two values.
    pub step: KeyStep,
    /// The second key of an interaction.
    pub other_step: Option<KeyStep>,
    /// One pair for each seed.
    pub difference: Difference,
}

/// The meaning of an [`Effect`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, strum::IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum EffectKind {
    /// The largest change between two values of a key.
    Main,
    /// The largest change in the opposite direction, if the metric both rises and falls with a numeric key.
    Reversal,
    /// The change of a key's effect between two values of another key. Each pair has the two effects.
    Interaction,
}

/// Two values of a varied key. A number rises from the first to the second.
#[derive(Clone, Debug)]
pub struct KeyStep {
    /// The index of the key among the plan's axes.
    pub axis: usize,
    /// The key, as `--set` accepts it.
    pub key: String,
    /// The indexes of the two values.
    pub values: [usize; 2],
    /// The two values, as `--set` accepts them.
    pub texts: [String; 2],
}

impl Effect {
    /// Returns its result in the words of all outputs.
    pub fn result(&self) -> &'static str {
        match self.difference.direction {
            _ if !self.difference.pairs.differ() => "no effect",
            Direction::Unclear => "not clear",
            Direction::TooFewPairs => "too few seeds",
            direction => direction.name(),
        }
    }
}

impl Serialize for Effect {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let pairs = &self.difference.pairs;
        let other = self.other_step.as_ref();
        let fields = json!({
            "profile": self.profile_name,
            "metric": self.metric.name(),
            "kind": <&str>::from(self.kind),
            "key": self.step.key,
            "from": self.step.texts[0],
            "to": self.step.texts[1],
            "other_key": other.map(|step| &step.key),
            "other_from": other.map(|step| &step.texts[0]),
            "other_to": other.map(|step| &step.texts[1]),
            "seeds": pairs.difference.count(),
            "from_mean": pairs.from.mean(),
            "to_mean": pairs.to.mean(),
            "effect": pairs.difference.mean(),
            "interval_95": self.difference.interval,
            "result": self.result(),
        });
        fields.serialize(serializer)
    }
}

/// Estimates the effects on `metrics` under one profile, by metric and kind, and then the largest first.
///
/// `values` returns a metric's values in a cell, by the cell's number.
pub(crate) fn estimate(
    parts: &Parts<'_>,
    plan: &Plan,
    profile: usize,
    metrics: &[Statistic],
    values: impl Fn(usize, Statistic) -> Option<Moments>,
) -> Result<Vec<Effect>, RunError> {
    let cells = (profile..plan.cells()).step_by(plan.profiles.len());
    let factors = Factor::all(plan, profile);
    let choose = |&metric: &Statistic| {
        let by_point = cells.clone().map(|cell| values(cell, metric));
        let means = by_point.clone().map(|values| values?.mean());
        let mut chosen = comparisons(&factors, &means.collect_vec());
        for values in by_point.flatten().filter(|values| values.count() > 0) {
            for comparison in &mut chosen {
                comparison.allow(values.possible());
            }
        }
        chosen
    };
    let mut by_metric = metrics.iter().map(choose).collect_vec();

    let mut reader = PartReader::new(parts);
    let runs = cells.map(|cell| plan.runs_of(cell)).collect_vec();
    let seeds = plan.seeds.count as usize;
    for first in (0..seeds).step_by(BLOCK_SEEDS) {
        let block = first..seeds.min(first + BLOCK_SEEDS);
        for by_point in read(&mut reader, &runs, block, metrics)? {
            for (comparisons, values) in by_metric.iter_mut().zip(&by_point) {
                for comparison in comparisons {
                    comparison.add_seed(values);
                }
            }
        }
    }

    let mut effects = Vec::new();
    for (&metric, comparisons) in metrics.iter().zip(by_metric) {
        let measured = comparisons
            .into_iter()
            .filter(|comparison| comparison.pairs.difference.count() > 0);
        let of_metric = measured.map(|comparison| Effect {
            profile,
            profile_name: plan.profiles[profile].name().to_owned(),
            metric,
            kind: comparison.kind,
            step: comparison.step.described(plan),
            other_step: comparison.other_step.map(|step| step.described(plan)),
            difference: comparison
                .pairs
                .estimate(metric, Contrast::Means(comparison.candidates)),
        });
        effects.extend(of_metric.sorted_by(|one, other| {
            let by_size = other.difference.size().total_cmp(&one.difference.size());
            one.kind.cmp(&other.kind).then(by_size)
        }));
    }
    Ok(effects)
}

/// Returns the values of some seeds, by seed, metric and point. `runs` are those of each point.
/// A missing value is NaN, and so is each sum or difference that needs it.
fn read(
    reader: &mut PartReader<'_>,
    runs: &[Range<usize>],
    seeds: Range<usize>,
    metrics: &[Statistic],
) -> Result<Vec<Vec<Vec<f64>>>, RunError> {
    let mut values = vec![vec![vec![f64::NAN; runs.len()]; metrics.len()]; seeds.len()];
    for (point, runs) in runs.iter().enumerate() {
        for (seed, of_seed) in seeds.clone().zip(&mut values) {
            let Some(record) = reader.get(runs.start + seed)? else {
                continue;
            };
            for (&metric, of_metric) in metrics.iter().zip(of_seed) {
                of_metric[point] = record.statistic(metric).unwrap_or(f64::NAN);
            }
        }
    }
    Ok(values)
}

/// A key with several values that can affect the profile.
struct Factor {
    axis: usize,
    /// The distance between the numbers of two points that have neighbouring values of this key.
    stride: usize,
    /// The indexes of the values, with numbers in ascending order.
    ascending: Vec<usize>,
    is_numeric: bool,
}

impl Factor {
    fn all(plan: &Plan, profile: usize) -> Vec<Factor> {
        let mut factors = Vec::new();
        let mut stride = plan.points();
        for (index, axis) in plan.axes.iter().enumerate() {
            let values = axis.values();
            stride /= values.len();
            if values.len() > 1 && plan.affects(axis, &plan.profiles[profile]) {
                let number = |value: usize| values[value].number().unwrap_or(0.0);
                let ascending =
                    (0..values.len()).sorted_by(|&a, &b| number(a).total_cmp(&number(b)));
                factors.push(Factor {
                    axis: index,
                    stride,
                    ascending: ascending.collect(),
                    is_numeric: values[0].number().is_some(),
                });
            }
        }
        factors
    }

    fn len(&self) -> usize {
        self.ascending.len()
    }

    /// Returns the index of this key's value at a point.
    fn value_at(&self, point: usize) -> usize {
        point / self.stride % self.len()
    }

    /// The number of ways to choose two values.
    fn steps(&self) -> f64 {
        (self.len() * (self.len() - 1) / 2) as f64
    }

    /// Returns the steps over which `mean` rises and falls most, the larger first.
    /// There is none unless two values have a mean.
    fn largest_steps(&self, mean: impl Fn(usize) -> Option<f64>) -> Option<[(Step<'_>, f64); 2]> {
        let known = self.ascending.iter();
        let known = known.filter_map(|&value| Some((value, mean(value)?)));
        let largest = |sign: f64| {
            let mut signed = known.clone().map(|(value, mean)| (value, sign * mean));
            let (mut from, mut lowest) = signed.next()?;
            let mut best = None;
            for (to, mean) in signed {
                // Of equal steps, the widest says most.
                if best.is_none_or(|(_, size)| mean - lowest >= size) {
                    let factor = self;
                    best = Some((Step { factor, from, to }, mean - lowest));
                }
                if mean < lowest {
                    (from, lowest) = (to, mean);
                }
            }
            best
        };

        let mut steps = [largest(1.0)?, largest(-1.0)?];
        steps.sort_by(|(_, one), (_, other)| other.total_cmp(one));
        Some(steps)
    }
}

/// Two values of a factor, by their indexes.
#[derive(Clone, Copy)]
struct Step<'a> {
    factor: &'a Factor,
    from: usize,
    to: usize,
}

impl Step<'_> {
    fn starts_at(self, point: usize) -> bool {
        self.factor.value_at(point) == self.from
    }

    /// Returns the point that the step reaches from a point at which it starts.
    fn end(self, point: usize) -> usize {
        point + self.to * self.factor.stride - self.from * self.factor.stride
    }

    fn described(self, plan: &Plan) -> KeyStep {
        let axis = &plan.axes[self.factor.axis];
        let values = [self.from, self.to];
        KeyStep {
            axis: self.factor.axis,
            key: axis.key().to_owned(),
            values,
            texts: values.map(|value| axis.values()[value].text().to_owned()),
        }
    }
}

/// An effect whose seeds are being added.
struct Comparison<'a> {
    kind: EffectKind,
    step: Step<'a>,
    other_step: Option<Step<'a>>,
    /// The number of comparisons among which this one was chosen for its size.
    candidates: f64,
    pairs: Pairs,
}

impl Comparison<'_> {
    /// Adds the values that the runs of a point can have.
    fn allow(&mut self, (min, max): Possible) {
        // The pairs of an interaction are differences themselves.
        let possible = match self.other_step {
            None => (min, max),
            Some(_) => (min - max, max - min),
        };
        self.pairs.from.allow(possible);
        self.pairs.to.allow(possible);
    }

    /// Adds the pair of one seed. `values` has that seed's value at each point.
    fn add_seed(&mut self, values: &[f64]) {
        let step = self.step;
        let change = |point: usize| values[step.end(point)] - values[point];
        let starts = (0..values.len()).filter(|&point| step.starts_at(point));
        let partners = starts.filter_map(|point| match self.other_step {
            None => Some((values[point], values[step.end(point)])),
            Some(other) => other
                .starts_at(point)
                .then(|| (change(point), change(other.end(point)))),
        });

        let (mut from_sum, mut to_sum, mut count) = (0.0, 0.0, 0.0);
        for (from, to) in partners.filter(|(from, to)| !(from + to).is_nan()) {
            from_sum += from;
            to_sum += to;
            count += 1.0;
        }
        if count > 0.0 {
            self.pairs.add(from_sum / count, to_sum / count);
        }
    }
}

/// Chooses the values to compare, from a metric's mean at each point.
fn comparisons<'a>(factors: &'a [Factor], means: &[Option<f64>]) -> Vec<Comparison<'a>> {
    let mut chosen = Vec::new();
    for factor in factors {
        let by_value = grouped_means(means, factor.len(), |point| factor.value_at(point));
        let Some([(main, _), (reversal, size)]) = factor.largest_steps(|value| by_value[value])
        else {
            continue;
        };

        let comparison = |kind, step| Comparison {
            kind,
            step,
            other_step: None,
            candidates: factor.steps(),
            pairs: Pairs::default(),
        };
        chosen.push(comparison(EffectKind::Main, main));
        if factor.is_numeric && size > 0.0 {
            chosen.push(comparison(EffectKind::Reversal, reversal));
        }
    }

    // Reports name the strongest interaction, so those of all other keys are candidates too.
    let couples = factors.iter().array_combinations();
    let candidates = couples
        .clone()
        .map(|[one, other]| one.steps() * other.steps());
    let candidates = candidates.sum();
    for couple in couples {
        chosen.extend(
            largest_interaction(couple, means).map(|[step, other_step]| Comparison {
                kind: EffectKind::Interaction,
                step,
                other_step: Some(other_step),
                candidates,
                pairs: Pairs::default(),
            }),
        );
    }
    chosen
}

/// Returns the step of one factor whose effect changes most with a step of the other, and that second step.
fn largest_interaction<'a>(
    mut couple: [&'a Factor; 2],
    means: &[Option<f64>],
) -> Option<[Step<'a>; 2]> {
    // Each step of the first factor is tried, so that must be the factor with fewer values.
    couple.sort_by_key(|factor| factor.len());
    let [factor, other] = couple;
    let group = |value: usize, other_value: usize| value * other.len() + other_value;
    let table = grouped_means(means, factor.len() * other.len(), |point| {
        group(factor.value_at(point), other.value_at(point))
    });

    let steps = factor.ascending.iter().copied().array_combinations();
    let interactions = steps.filter_map(|[from, to]| {
        let effect = |value| Some(table[group(to, value)]? - table[group(from, value)]?);
        let [(other_step, size), _] = other.largest_steps(effect)?;
        Some(([Step { factor, from, to }, other_step], size))
    });
    let (steps, _) = interactions.max_by(|(_, one), (_, other)| one.total_cmp(other))?;
    Some(steps)
}

/// Averages the `means` of the points in each of `count` groups.
fn grouped_means(
    means: &[Option<f64>],
    count: usize,
    group_of: impl Fn(usize) -> usize,
) -> Vec<Option<f64>> {
    let mut groups = vec![Moments::default(); count];
    for (point, mean) in means.iter().enumerate() {
        if let Some(mean) = mean {
            groups[group_of(point)].add(*mean);
        }
    }
    groups.iter().map(Moments::mean).collect()
}
