//! Compares each fault on each target with the same runs in the cluster of a baseline.
//!
//! A few runs cannot show a clear difference. So a target that looks worse gets twice the runs on both sides, until it is
//! clearly worse, no longer looks so, or has [`COMPARED_RUNS_MAX`]. One worse target is enough for its fault.

use std::collections::BTreeMap;

use isrlab_scenarios::Safeguard;
use isrlab_sim::summary::MetricId;
use itertools::Itertools;

use crate::execution::estimates::{Contrast, Direction, Pairs};
use crate::execution::plan::COMPARED_RUNS_MAX;
use crate::execution::ranking::Failure;
use crate::faults::{Cases, FaultId};
use crate::{
    CheckId, Fact, FaultComparison, Observation, Plan, RankedRun, Ranking, Regression, RunError,
    RunId,
};

/// One target of a fault, with its runs on both sides.
struct Target {
    /// The index of its case.
    index: usize,
    runs: u64,
    /// One for each compared column that shows harm, whether or not it is worse.
    columns: Vec<Regression>,
    /// The index of a column, with its value in the baseline and now, for each run.
    values: Vec<(usize, f64, f64)>,
}

/// The state of the comparison.
#[derive(Default)]
pub(super) struct Progress {
    pub faults: Vec<FaultComparison>,
    /// The runs that the undecided faults need next, without those of the baseline.
    pub wanted: Vec<RunId>,
}

impl Ranking {
    /// Returns each run with the same run in the baseline.
    pub fn with_baseline<'a>(&'a self, plan: &'a Plan) -> impl Iterator<Item = [&'a RankedRun; 2]> {
        let own = self
            .runs
            .values()
            .filter(|run| !plan.is_in_baseline(run.cell));
        own.filter_map(|run| Some([self.runs.get(&(plan.in_baseline(run.cell), run.seed))?, run]))
    }

    /// Compares the runs so far.
    pub(super) fn compare(&self, plan: &Plan) -> Result<Progress, RunError> {
        let mut faults: BTreeMap<_, Vec<Target>> = BTreeMap::new();
        for combination in plan.distinct_combinations() {
            let cases = plan.cases(combination)?;
            for (index, case) in cases.all.iter().enumerate() {
                let target = self.target(plan, combination, &cases, index);
                if target.runs > 0 {
                    faults
                        .entry((case.id(), combination))
                        .or_default()
                        .push(target);
                }
            }
        }

        // Any clear difference fails the command, so each must be clearer the more there are.
        let candidates = faults.values().flatten().map(|target| target.columns.len());
        let contrast = Contrast::RunsAmong(candidates.sum::<usize>() as f64);
        let mut progress = Progress::default();
        for ((fault, combination), targets) in faults {
            let (comparison, undecided) =
                self.compare_fault(fault, combination, &targets, contrast);
            progress.faults.push(comparison);
            if let Some(target) = undecided {
                let cases = plan.cases(combination)?;
                let runs = target.runs..(2 * target.runs).clamp(4, COMPARED_RUNS_MAX);
                progress.wanted.extend(
                    runs.map(|run| plan.run_of_case(combination, &cases, target.index, run)),
                );
            }
        }
        Ok(progress)
    }

    /// Collects the runs of one case that both sides have.
    fn target(&self, plan: &Plan, combination: usize, cases: &Cases, index: usize) -> Target {
        let ids = (0..).map(|run| plan.run_of_case(combination, cases, index, run));
        let runs = ids.map_while(|(cell, seed)| {
            Some([
                self.runs.get(&(plan.in_baseline(cell), seed))?,
                self.runs.get(&(cell, seed))?,
            ])
        });
        let runs = runs.collect_vec();

        let mut values = Vec::new();
        let compared = self.columns.iter().positions(|column| column.is_harm());
        let columns = compared.filter_map(|column| {
            let mut pairs = Pairs::default();
            let mut worst = None;
            for [old, new] in &runs {
                let Some((from, to)) = old.values[column].zip(new.values[column]) else {
                    continue;
                };
                if Some(to.value) > pairs.to.max() {
                    worst = Some(new.id());
                }
                pairs.add(from.value, to.value);
                values.push((column, from.value, to.value));
            }
            // A value that the table calls no harm is no regression.
            let worst = worst.filter(|id| self.runs[id].harms.contains(&column))?;
            Some(Regression {
                column,
                pairs,
                worst,
            })
        });
        let columns = columns.collect();
        Target {
            index,
            runs: runs.len() as u64,
            columns,
            values,
        }
    }

    /// Returns the result of one fault so far, and the target to repeat next.
    fn compare_fault<'a>(
        &self,
        fault: FaultId,
        combination: usize,
        targets: &'a [Target],
        contrast: Contrast,
    ) -> (FaultComparison, Option<&'a Target>) {
        let metric = |own: &Regression| self.columns[own.column].metric;
        let direction =
            |own: &Regression| own.pairs.estimate(metric(own).into(), contrast).direction;
        let values = || targets.iter().flat_map(|target| &target.values);
        let is_new_loss = |own: &Regression| {
            metric(own) == MetricId::RecordsLost
                && values().all(|&(column, from, _)| column != own.column || from == 0.0)
        };
        // The share of the harm that is new; `None` unless it looks worse.
        let rise = |own: &Regression| {
            let share = own.pairs.difference.mean()? / own.pairs.to.mean()?;
            (share > 0.0 && own.pairs.is_relevant(metric(own).into())).then_some(share)
        };

        let worse_columns = |target: &Target| {
            // The baseline gets all its runs to show a rare loss too.
            let is_exhausted = target.runs >= COMPARED_RUNS_MAX;
            let columns = target.columns.iter();
            let worse = columns.filter(|own| {
                direction(own) == Direction::Higher || (is_exhausted && is_new_loss(own))
            });
            worse.cloned().collect_vec()
        };
        let worse = targets
            .iter()
            .map(worse_columns)
            .find(|columns| !columns.is_empty());

        // A new loss comes first, and then the largest rise.
        let open = targets
            .iter()
            .filter(|target| target.runs < COMPARED_RUNS_MAX);
        let rises = open.filter_map(|target| {
            let highest = target.columns.iter().filter_map(rise).reduce(f64::max)?;
            Some((target, (target.columns.iter().any(is_new_loss), highest)))
        });
        let next = rises.reduce(|one, other| if other.1 > one.1 { other } else { one });

        // All targets together have enough runs to show an improvement.
        let mut pooled: BTreeMap<usize, Pairs> = BTreeMap::new();
        values().for_each(|&(column, from, to)| pooled.entry(column).or_default().add(from, to));
        let is_better = pooled.into_iter().any(|(column, pairs)| {
            let difference = pairs.estimate(self.columns[column].metric.into(), contrast);
            difference.direction == Direction::Lower
        });
        let undecided = next.filter(|_| worse.is_none()).map(|(target, _)| target);
        let comparison = FaultComparison {
            fault,
            combination,
            worse: worse.unwrap_or_default(),
            is_better,
        };
        (comparison, undecided)
    }

    /// Fills [`Self::comparisons`] and [`Self::unmatched`]. Returns the observations of the comparison.
    pub(super) fn finish_comparison(&mut self, plan: &Plan) -> Result<Vec<Observation>, RunError> {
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
        self.comparisons = self.compare(plan)?.faults;

        let worse = self.comparisons.iter().filter(|own| !own.worse.is_empty());
        let harm = match worse.map(|own| own.fault.name()).dedup().join(", ") {
            _ if self.comparisons.is_empty() => {
                Observation::not_tested(Fact::NoMoreHarm, "no fault ran on both sides")
            }
            names if names.is_empty() => Observation::held(Fact::NoMoreHarm),
            names => Observation::violated(Fact::NoMoreHarm, names),
        };
        let places = weaker
            .iter()
            .map(|(safeguard, place)| (safeguard.keys(), place));
        let by_key = places.unique().sorted().chunk_by(|&(keys, _)| keys);
        let mut clauses = by_key.into_iter().map(|(keys, places)| {
            let places = places.map(|(_, place)| place).collect_vec();
            match places.len() - 1 {
                0 => format!("{keys} is weaker for {}", places[0]),
                more => format!("{keys} is weaker for {} and {more} more", places[0]),
            }
        });
        let durability = match clauses.join("; ") {
            text if text.is_empty() => Observation::held(Fact::KeepsDurability),
            text => Observation::violated(Fact::KeepsDurability, text),
        };
        Ok(vec![harm, durability])
    }

    /// Whether a run in the baseline of a `combination` has this failure too.
    pub(super) fn baseline_has(
        &self,
        plan: &Plan,
        combination: usize,
        (id, cause): &Failure,
    ) -> bool {
        let Ok(Some(old)) = plan.baseline_cases(combination) else {
            return false;
        };
        // An expectation or an invariant is the same only if it says the same.
        let (new, old) = (plan.scenario.file(), old.base.file());
        let id = match id {
            CheckId::Expectation(index) => {
                let mut tables = old.expectations.iter();
                tables
                    .position(|table| *table == new.expectations[*index])
                    .map(CheckId::Expectation)
            }
            CheckId::Invariant(_) if new.invariants != old.invariants => None,
            other => Some(other.clone()),
        };
        let Some(failure) = id.map(|id| (id, *cause)) else {
            return false;
        };
        let mut runs = self
            .runs
            .values()
            .filter(|run| plan.is_in_baseline(run.cell));
        // Chance decides which guarantees a bug of Kafka violates.
        let is_bug = cause.is_some_and(|cause| cause.is_known_bug());
        let is_same = |other: &Failure| *other == failure || (is_bug && other.1 == *cause);
        runs.any(|run| {
            plan.combination_of(run.cell) == combination && run.failures.iter().any(is_same)
        })
    }
}
