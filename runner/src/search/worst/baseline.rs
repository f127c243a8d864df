//! Compares each fault with the same runs in the cluster of a baseline.
//!
//! A *sample* is the runs of one fault on one target with one start. A few runs cannot show a clear difference. So a
//! sample that looks worse gets twice the runs on both sides, until it is clearly worse, no longer looks so, or has
//! [`COMPARED_RUNS_MAX`]. One worse sample is enough for its fault.

use std::collections::{BTreeMap, BTreeSet};

use isrlab_scenarios::Safeguard;
use isrlab_sim::engine::SimDuration;
use isrlab_sim::summary::MetricId;
use itertools::{Itertools, chain};

use crate::execution::estimates::{Contrast, Direction, Pairs};
use crate::execution::plan::COMPARED_RUNS_MAX;
use crate::execution::ranking::Failure;
use crate::faults::{Cases, FaultId};
use crate::{
    CheckId, Column, Fact, FaultComparison, Observation, Plan, RankedRun, Ranking, Regression,
    RunError, RunId,
};

/// A sample that looks worse gets at least this many runs.
const REPEATED_RUNS_MIN: usize = 4;
/// If this many runs of a sample fail a check, and none in the baseline does, that is no chance.
const CLEAR_FAILURES_MIN: usize = 12;
/// After this many rounds, twice as many samples of a fault are repeated together. So the rounds stay few.
const ROUNDS_PER_DOUBLING: u32 = 4;

struct Sample<'a> {
    /// The index of its case.
    index: usize,
    start: SimDuration,
    /// Each run in the baseline, and now.
    runs: Vec<[&'a RankedRun; 2]>,
}

/// The state of the comparison.
#[derive(Default)]
pub(super) struct Progress {
    faults: Vec<FaultComparison>,
    /// The runs that the undecided faults need next, without those of the baseline.
    pub wanted: Vec<RunId>,
}

/// Returns the runs of a case that begin it at `start`, without end.
fn runs_at<'a>(
    plan: &'a Plan,
    combination: usize,
    cases: &'a Cases,
    index: usize,
    start: SimDuration,
) -> impl Iterator<Item = RunId> {
    let is_pair = cases.all[index].id().second.is_some();
    let starts = cases.starts().iter().cycle();
    let runs = starts.positions(move |&own| is_pair || own == start);
    runs.map(move |run| plan.run_of_case(combination, cases, index, run as u64))
}

/// Returns the least rise of a column that is no effect of the measurement, in its unit.
///
/// A wait begins only with a record. So another load moves each time by up to the gap between two records.
fn resolution(column: &Column, old: &Cases, new: &Cases) -> f64 {
    let is_time = matches!(
        column.metric,
        MetricId::UnavailableMsMax | MetricId::ConsumerGapMsMax
    );
    if column.metric == MetricId::ConsumerGapMsMax && old.spec.consumers.is_empty() {
        return f64::INFINITY;
    }
    let topic = column
        .subject
        .as_ref()
        .and_then(|subject| subject.strip_prefix("topic "));
    let [old, new] = [old, new].map(|cases| cases.record_gaps().collect::<BTreeSet<_>>());
    let changed = old
        .symmetric_difference(&new)
        .filter(|(name, _)| is_time && topic.is_none_or(|topic| topic == *name));
    changed
        .map(|(_, gap)| gap.as_millis() as f64)
        .fold(0.0, f64::max)
}

impl Ranking {
    /// Returns each run after the same run in the baseline.
    pub fn with_baseline<'a>(&'a self, plan: &'a Plan) -> impl Iterator<Item = [&'a RankedRun; 2]> {
        let own = self
            .runs
            .values()
            .filter(|run| !plan.is_in_baseline(run.cell));
        own.filter_map(|run| Some([self.runs.get(&(plan.in_baseline(run.cell), run.seed))?, run]))
    }

    /// Compares the runs so far. `round` counts the earlier calls.
    pub(super) fn compare(&self, plan: &Plan, round: u32) -> Result<Progress, RunError> {
        let mut progress = Progress::default();
        for combination in plan.distinct_combinations() {
            let (cases, Some(old)) = (plan.cases(combination)?, plan.baseline_cases(combination)?)
            else {
                break;
            };
            let faults = self.samples(plan, combination, &cases);
            let resolutions = self
                .compared
                .iter()
                .map(|column| resolution(column, &old, &cases))
                .collect_vec();

            // Any clear difference fails the command, so each must be clearer the more there are.
            let samples: usize = faults.values().map(Vec::len).sum();
            let contrast =
                Contrast::RunsAmong((samples * self.compared.len() * plan.cells()) as f64);
            for (fault, samples) in faults {
                let new_failures = self.new_failures(plan, fault, combination);
                let judge = Judge {
                    ranking: self,
                    samples: &samples,
                    contrast,
                    resolutions: &resolutions,
                    new_failures,
                };
                let worse = samples
                    .iter()
                    .map(|sample| judge.regressions(sample))
                    .find(|worse| !worse.is_empty());

                let width = 1 << (round / ROUNDS_PER_DOUBLING).min(16);
                for sample in judge
                    .undecided()
                    .take(if worse.is_some() { 0 } else { width })
                {
                    let runs = runs_at(plan, combination, &cases, sample.index, sample.start);
                    let wanted =
                        (2 * sample.runs.len()).clamp(REPEATED_RUNS_MIN, COMPARED_RUNS_MAX);
                    progress
                        .wanted
                        .extend(runs.take(wanted).skip(sample.runs.len()));
                }
                progress.faults.push(FaultComparison {
                    fault,
                    combination,
                    worse: worse.unwrap_or_default(),
                    is_better: judge.is_better(),
                });
            }
        }
        Ok(progress)
    }

    /// Collects the runs of a combination that both sides have.
    fn samples(
        &self,
        plan: &Plan,
        combination: usize,
        cases: &Cases,
    ) -> BTreeMap<FaultId, Vec<Sample<'_>>> {
        let mut faults: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (index, case) in cases.all.iter().enumerate() {
            let count = if case.id().second.is_some() {
                1
            } else {
                usize::MAX
            };
            for &start in cases.starts().iter().unique().take(count) {
                let runs =
                    runs_at(plan, combination, cases, index, start).map_while(|(cell, seed)| {
                        Some([
                            self.runs.get(&(plan.in_baseline(cell), seed))?,
                            self.runs.get(&(cell, seed))?,
                        ])
                    });
                let runs = runs.collect_vec();
                if !runs.is_empty() {
                    faults
                        .entry(case.id())
                        .or_default()
                        .push(Sample { index, start, runs });
                }
            }
        }
        faults
    }

    /// Returns the failures of a fault that it has in no run of the baseline.
    pub(super) fn new_failures(
        &self,
        plan: &Plan,
        fault: FaultId,
        combination: usize,
    ) -> Vec<Failure> {
        let [now, earlier] = [&self.tallies, &self.baseline_tallies].map(|tallies| {
            tallies
                .get(&(fault, combination))
                .map_or(&[][..], |tally| &tally.failures)
        });
        let new = plan.scenario.file();
        let old = plan
            .baseline()
            .map_or(new, |baseline| baseline.plan.scenario.file());

        let is_same = |(id, cause): &Failure, (old_id, old_cause): &Failure| match (id, old_id) {
            // An expectation or an invariant is the same only if it says the same.
            (CheckId::Expectation(own), CheckId::Expectation(other)) => {
                new.expectations[*own] == old.expectations[*other]
            }
            (CheckId::Invariant(_), _) => id == old_id && new.invariants == old.invariants,
            // Chance decides which guarantees a bug of Kafka violates.
            _ => {
                cause == old_cause
                    && (id == old_id || cause.is_some_and(|cause| cause.is_known_bug()))
            }
        };
        let is_new = |failure: &&Failure| !earlier.iter().any(|other| is_same(failure, other));
        now.iter().filter(is_new).cloned().collect()
    }

    /// Fills [`Self::comparisons`] and [`Self::unmatched`]. Returns the observations of the comparison.
    pub(super) fn finish_comparison(
        &mut self,
        plan: &Plan,
        is_complete: bool,
    ) -> Result<Vec<Observation>, RunError> {
        let mut weaker = Vec::new();
        for combination in plan.distinct_combinations() {
            let Some(old) = plan.baseline_cases(combination)? else {
                return Ok(Vec::new());
            };
            let new = plan.cases(combination)?;
            weaker.extend(Safeguard::given_up(&old.spec, &new.spec));
            for (unmatched, (own, other)) in
                self.unmatched.iter_mut().zip([(&old, &new), (&new, &old)])
            {
                let cases = own
                    .all
                    .iter()
                    .filter(|case| other.counterpart(case).is_none());
                unmatched.extend(cases.map(|case| (case.id(), case.targets())));
            }
        }
        self.comparisons = self.compare(plan, 0)?.faults;

        // Both sides can have a fault, but on no common target, as after the racks got other names.
        let [only_old, only_new] = self
            .unmatched
            .each_ref()
            .map(|cases| BTreeSet::from_iter(cases.iter().map(|&(fault, _)| fault)));
        let is_compared = |fault: &FaultId| self.comparisons.iter().any(|own| own.fault == *fault);
        let missed = only_old
            .intersection(&only_new)
            .find(|fault| fault.second.is_none() && !is_compared(fault));
        let gap = match missed {
            _ if !is_complete => Some("the runs were interrupted".to_owned()),
            _ if self.comparisons.is_empty() => Some("no fault ran on both sides".to_owned()),
            Some(fault) => Some(format!(
                "{} has no target that both sides have",
                fault.name()
            )),
            None => None,
        };
        let worse = self.comparisons.iter().filter(|own| !own.worse.is_empty());
        let harm = match (worse.map(|own| own.fault.name()).unique().join(", "), gap) {
            (names, _) if !names.is_empty() => Observation::violated(Fact::NoMoreHarm, names),
            (_, Some(reason)) => Observation::not_tested(Fact::NoMoreHarm, reason),
            _ => Observation::held(Fact::NoMoreHarm),
        };

        let places = weaker
            .iter()
            .map(|(safeguard, place)| (safeguard.label(), place));
        let by_label = places.unique().sorted().chunk_by(|&(label, _)| label);
        let mut clauses = by_label.into_iter().map(|(label, places)| {
            let places = places.map(|(_, place)| place).collect_vec();
            match places.len() - 1 {
                0 => format!("{label} is weaker for {}", places[0]),
                more => format!("{label} is weaker for {} and {more} more", places[0]),
            }
        });
        let durability = match clauses.join("; ") {
            text if text.is_empty() => Observation::held(Fact::KeepsDurability),
            text => Observation::violated(Fact::KeepsDurability, text),
        };
        Ok(vec![harm, durability])
    }
}

/// Decides about the samples of one fault.
struct Judge<'a> {
    ranking: &'a Ranking,
    samples: &'a [Sample<'a>],
    contrast: Contrast,
    /// The [`resolution`] of each compared column.
    resolutions: &'a [f64],
    new_failures: Vec<Failure>,
}

impl<'a> Judge<'a> {
    fn metric(&self, column: usize) -> MetricId {
        self.ranking.compared[column].metric
    }

    /// Returns the values of a column in some runs; `None` if none has one on both sides.
    fn difference(
        &self,
        column: usize,
        runs: impl Iterator<Item = &'a [&'a RankedRun; 2]>,
    ) -> Option<Regression> {
        let mut pairs = Pairs::default();
        let mut worst = None;
        for [old, new] in runs {
            if let Some([from, to]) = new.compared_with(old, column) {
                if Some(to) > pairs.to.max() {
                    worst = Some(new.id());
                }
                pairs.add(from, to);
            }
        }
        Some(Regression {
            column,
            pairs,
            worst: worst?,
        })
    }

    fn direction(&self, own: &Regression) -> Direction {
        own.pairs
            .estimate(self.metric(own.column).into(), self.contrast)
            .direction
    }

    /// Returns the columns in which a sample looks worse, by an amount that matters.
    fn rises(&self, sample: &'a Sample<'a>) -> impl Iterator<Item = Regression> {
        let all = (0..self.resolutions.len())
            .filter_map(|column| self.difference(column, sample.runs.iter()));
        all.filter(|own| {
            // A value that the table calls no harm is no regression.
            let highest = self.ranking.runs[&own.worst].compared[own.column];
            self.ranking.compared[own.column].severity(highest) > 0.0
                && own.pairs.difference.mean() > Some(self.resolutions[own.column])
                && own.pairs.is_relevant(self.metric(own.column).into())
        })
    }

    fn is_new_loss(&self, own: &Regression) -> bool {
        let mut runs = self.samples.iter().flat_map(|sample| &sample.runs);
        self.metric(own.column) == MetricId::RecordsLost
            && runs.all(|[old, _]| old.compared[own.column].is_none_or(|lost| lost.value == 0.0))
    }

    /// Returns the columns in which a sample is clearly worse. A topic's column replaces that of the whole cluster.
    fn regressions(&self, sample: &'a Sample<'a>) -> Vec<Regression> {
        // The baseline gets all its runs to show a rare loss too.
        let is_exhausted = sample.runs.len() >= COMPARED_RUNS_MAX;
        let worse = self.rises(sample).filter(|own| {
            self.direction(own) == Direction::Higher || (is_exhausted && self.is_new_loss(own))
        });
        let of_subjects_first =
            worse.sorted_by_key(|own| self.ranking.compared[own.column].subject.is_none());
        of_subjects_first
            .unique_by(|own| self.metric(own.column))
            .collect()
    }

    /// Returns the samples that need more runs. A new loss or failure comes first, and then the largest rise.
    fn undecided(&self) -> impl Iterator<Item = &'a Sample<'a>> {
        let failures = |sample: &Sample<'_>| {
            let is_new = |failure| self.new_failures.contains(failure);
            sample
                .runs
                .iter()
                .filter(|[_, new]| new.failures.iter().any(is_new))
                .count()
        };
        let is_open = |sample: &&Sample<'_>| sample.runs.len() < COMPARED_RUNS_MAX;
        let has_clear_failure = self.samples.iter().any(|sample| {
            failures(sample)
                >= if is_open(&sample) {
                    CLEAR_FAILURES_MIN
                } else {
                    1
                }
        });

        let urgencies = self.samples.iter().filter(is_open).filter_map(|sample| {
            let of_rises = self.rises(sample).map(|own| match self.is_new_loss(&own) {
                true => f64::INFINITY,
                false => {
                    own.pairs.difference.mean().unwrap_or(0.0) / own.pairs.to.mean().unwrap_or(1.0)
                }
            });
            let of_failure = (!has_clear_failure && failures(sample) > 0).then_some(f64::INFINITY);
            Some((sample, chain!(of_rises, of_failure).reduce(f64::max)?))
        });
        urgencies
            .sorted_by(|(_, one), (_, other)| other.total_cmp(one))
            .map(|(sample, _)| sample)
    }

    /// Whether all samples together are clearly better in some column.
    fn is_better(&self) -> bool {
        let runs = || self.samples.iter().flat_map(|sample| &sample.runs);
        let mut all =
            (0..self.resolutions.len()).filter_map(|column| self.difference(column, runs()));
        all.any(|own| {
            self.direction(&own) == Direction::Lower
                && own.pairs.difference.mean() < Some(-self.resolutions[own.column])
        })
    }
}
