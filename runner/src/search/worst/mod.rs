//! Chooses the runs of `isrlab worst`, and adds them up.
//!
//! There are three rounds: the single faults on each target, the pairs with one seed, and the worst pairs with the other
//! seeds. A [baseline](crate::Baseline) gets the same runs, and adds rounds. The results have one cell for each
//! *combination* of a profile and varied values, which adds up all its faults.

mod baseline;
mod rows;

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use isrlab_protocol::properties::Property;
use isrlab_scenarios::ScenarioPart;
use isrlab_sim::summary::MetricId;
use itertools::{Itertools, chain};

use super::replaced::{as_written, untested_expectations, untested_invariants};
use crate::execution::ranking::excess;
use crate::execution::results::CellTotals;
use crate::execution::unused;
use crate::{
    Budget, Cell, Check, CheckId, CheckKind, CheckTotal, Control, Fact, Observation, Outcome, Plan,
    PlanResults, Ranking, Records, Rounds, RunError, RunId, RunRecord, Stop, Strategy, Tally, Void,
};

pub use crate::faults::{Case, Cases, FaultId, Kind, Role, SLOW_DISK_EXTRA, Timing};

/// This many pairs of the highest rank get all seeds, and so do this many with the longest outages.
const WORST_PAIRS: usize = 20;
/// This many pairs with each cause of a violation get all seeds.
const PAIRS_PER_CAUSE: usize = 5;

/// The most runs of a search. The result of each stays in memory.
pub(crate) const RUNS_MAX: usize = 2_000_000;
/// [`check`] keeps the cases of this many combinations. Those of a large search would fill the memory.
const KEPT_COMBINATIONS_MAX: usize = 16;

/// Like [`Plan::check`], and lists the cases of each combination.
///
/// # Errors
/// If an option is invalid, or a combination has no producer.
pub fn check(plan: &Plan, control: Control<'_>) -> Result<(), RunError> {
    plan.check_with(control, |cell| {
        if cell < KEPT_COMBINATIONS_MAX {
            plan.cases(cell)?;
        } else {
            plan.list_cases(cell)?;
        }
        plan.baseline_cases(cell).map(drop)
    })
}

/// Returns the first run of a combination, and counts the runs as if each pair had one.
pub(crate) fn typical_run(plan: &Plan, combination: usize) -> Result<(Cell, f64), RunError> {
    let cases = plan.cases(combination)?;
    let targets = cases.all.iter().counts_by(Case::id);
    let runs = targets.iter().map(|(fault, &count)| match fault.second {
        Some(_) => count as u64,
        None => count as u64 * plan.runs_per_target(&cases, count),
    });
    let sides = 1 + usize::from(plan.baseline().is_some());
    let cell = plan.prepare(plan.run_of_case(combination, &cases, 0, 0).0)?;
    Ok((
        cell,
        runs.sum::<u64>() as f64 * (plan.combinations() * sides) as f64,
    ))
}

/// The strategy of `isrlab worst`. It ranks the runs, and selects the rows of the table.
pub struct WorstFaults<'a> {
    /// Interrupts the repetitions that find the reason of each row.
    pub control: Control<'a>,
}

impl Strategy for WorstFaults<'_> {
    type Findings = Ranking;

    fn run(&mut self, rounds: &mut Rounds<'_>) -> Result<(), RunError> {
        run(rounds.plan(), rounds)
    }

    fn restate(plan: &Plan, record: RunRecord) -> RunRecord {
        judged(plan, record)
    }

    fn add_up(self, plan: &Plan, records: Records<'_>) -> Result<(PlanResults, Ranking), RunError> {
        let (results, mut ranking) = add_up(plan, records)?;
        ranking.select_rows(&results);
        ranking.find_reasons(plan, self.control)?;
        Ok((results, ranking))
    }

    fn explain(
        results: &mut PlanResults,
        ranking: &Ranking,
        budget: &mut Budget<'_>,
    ) -> Result<(), RunError> {
        results.explain_worst_faults(ranking, budget)
    }
}

fn run(plan: &Plan, rounds: &mut Rounds<'_>) -> Result<(), RunError> {
    let mut ranking = Ranking::new(plan);
    let mut round = |runs: Vec<RunId>, later_runs, ranking: &mut Ranking| {
        let mut all = runs.clone();
        for (cell, seed) in runs {
            let cases = plan.baseline_cases(cell)?;
            if cases.is_some_and(|cases| cases.counterpart(&plan.case(cell)).is_some()) {
                all.push((plan.in_baseline(cell), seed));
            }
        }
        rounds.run(all, later_runs, |record| {
            ranking.add(plan, &judged(plan, record))
        })
    };

    let mut singles = Vec::new();
    let mut pair_count = 0;
    for combination in plan.distinct_combinations() {
        let cases = plan.cases(combination)?;
        let targets = cases.all.iter().counts_by(Case::id);
        for (index, fault) in cases.all.iter().map(Case::id).enumerate() {
            if fault.second.is_some() {
                pair_count += 1;
                continue;
            }
            let runs = 0..plan.runs_per_target(&cases, targets[&fault]);
            singles.extend(runs.map(|run| plan.run_of_case(combination, &cases, index, run)));
        }
    }
    if !round(singles, pair_count, &mut ranking)? {
        return Ok(());
    }

    let pairs = runs_of_pairs(plan, promising_pairs(plan, &ranking)?, 0..1)?;
    if !round(pairs, 0, &mut ranking)? {
        return Ok(());
    }
    let mut next = runs_of_pairs(plan, worst_pairs(plan, &ranking), 1..plan.seeds.count)?;
    for number in 0.. {
        if !round(next, 0, &mut ranking)? {
            break;
        }
        next = ranking.compare(plan, number)?.wanted;
        if next.is_empty() {
            break;
        }
    }
    Ok(())
}

/// Returns these `runs` of each of the `pairs`, which have their combination.
///
/// Profiles stand side by side, so a pair gets the same runs under all of them.
fn runs_of_pairs(
    plan: &Plan,
    pairs: Vec<(FaultId, usize)>,
    runs: Range<u64>,
) -> Result<Vec<RunId>, RunError> {
    let group = |combination| (!plan.axes.is_empty()).then_some(combination);
    let pairs = pairs
        .into_iter()
        .map(|(fault, combination)| (fault, group(combination)));
    let pairs: BTreeSet<_> = pairs.collect();

    let mut ids = Vec::new();
    for combination in plan.distinct_combinations() {
        let cases = plan.cases(combination)?;
        let wanted = cases
            .all
            .iter()
            .positions(|case| pairs.contains(&(case.id(), group(combination))));
        let all = wanted.cartesian_product(runs.clone());
        ids.extend(all.map(|(index, run)| plan.run_of_case(combination, &cases, index, run)));
    }
    Ok(ids)
}

/// Returns the pairs whose first fault has the effect for which the second one waits.
fn promising_pairs(plan: &Plan, ranking: &Ranking) -> Result<Vec<(FaultId, usize)>, RunError> {
    let outage = ranking.column_of(MetricId::UnavailableMsMax);
    let mut pairs = Vec::new();
    for combination in plan.distinct_combinations() {
        let cases = plan.cases(combination)?;
        for fault in cases.all.iter().map(Case::id) {
            let Some(([first, _], (.., timing))) = fault.halves().zip(fault.second) else {
                continue;
            };
            let has_effect = |alone: &Tally| match timing {
                Timing::AtStart => true,
                Timing::AfterShrink => alone.has_shrunk,
                // The outage still lasts when the second fault begins.
                Timing::AtEnd => outage
                    .and_then(|column| alone.values[column])
                    .is_some_and(|longest| 2.0 * longest.value > cases.length.as_millis() as f64),
            };
            if ranking
                .tallies
                .get(&(first, combination))
                .is_none_or(has_effect)
            {
                pairs.push((fault, combination));
            }
        }
    }
    Ok(pairs)
}

/// Returns the pairs that get all seeds.
fn worst_pairs(plan: &Plan, ranking: &Ranking) -> Vec<(FaultId, usize)> {
    let harmful = ranking
        .tallies
        .iter()
        .filter(|&(&(fault, combination), tally)| {
            fault.second.is_some() && ranking.adds_harm(tally, combination)
        });
    let by_rank = harmful.sorted_by(|(_, one), (_, other)| one.worst.by_rank(&other.worst));
    let mut by_combination = by_rank.into_group_map_by(|((_, combination), _)| *combination);

    let outage = ranking.column_of(MetricId::UnavailableMsMax);
    let outage_ms = |tally: &Tally| {
        outage
            .and_then(|column| tally.values[column])
            .map_or(0.0, |longest| longest.value)
    };
    let mut worst = Vec::new();
    for pairs in plan
        .distinct_combinations()
        .filter_map(|combination| by_combination.remove(&combination))
    {
        let by_cause = pairs.iter().into_group_map_by(|(_, tally)| {
            let violation = tally.worst.violation.as_ref();
            violation.map(|violation| violation.cause.name())
        });
        // The runs get sorted, so the order of the map does not matter.
        let of_causes = by_cause
            .into_values()
            .flat_map(|pairs| pairs.into_iter().take(PAIRS_PER_CAUSE));
        let by_outage = pairs
            .iter()
            .sorted_by(|(_, one), (_, other)| outage_ms(other).total_cmp(&outage_ms(one)));
        let chosen = chain!(
            pairs.iter().take(WORST_PAIRS),
            of_causes,
            by_outage.take(WORST_PAIRS)
        );
        worst.extend(chosen.map(|(key, _)| **key));
    }
    worst
}

/// States which checks of a record are void in `isrlab worst`, and names them as the user's scenario does.
fn judged(plan: &Plan, record: RunRecord) -> RunRecord {
    let has_unavoidable_loss = record.checks.iter().any(Check::is_unavoidable);
    let has_violation = record
        .checks
        .iter()
        .any(|check| check.kind == CheckKind::Guarantee && check.is_violated());

    let void_of = |check: &Check| match check.id {
        _ if check.kind.is_users() => has_unavoidable_loss.then_some(Void::UnavoidableLoss),
        CheckId::Fact(Fact::RestartLoop) => None,
        // The table shows the harm. A fault may have no effect, as on a broker that has already stopped.
        _ if check.kind.is_harm() => Some(Void::SearchedFaults),
        CheckId::Fault(_) => Some(Void::SearchedFaults),
        // `gaps` names each topic without a producer, even if it has records.
        CheckId::Part(ScenarioPart::Topic(_)) => Some(Void::SearchedFaults),
        // A partition that stays offline also cuts its run short.
        CheckId::Fact(Fact::LongEnough) => has_violation.then_some(Void::SearchedFaults),
        _ => None,
    };
    let (side, cell) = match plan.baseline().filter(|_| plan.is_in_baseline(record.cell)) {
        Some(baseline) => (
            &baseline.plan,
            baseline.combination_for(plan, record.cell).unwrap_or(0),
        ),
        None => (plan, record.cell),
    };
    let policy = plan.policy();
    let checks = as_written(
        record.checks,
        &side.scenario,
        side.profile(cell),
        &policy,
        void_of,
    );
    RunRecord {
        checks: checks.collect(),
        ..record
    }
}

/// Adds up and ranks the [`judged`] records.
fn add_up(plan: &Plan, records: Records<'_>) -> Result<(PlanResults, Ranking), RunError> {
    let mut results = PlanResults::new(plan, plan.command_line(), Stop::Interrupt);
    let mut ranking = Ranking::new(plan);
    let mut sums: BTreeMap<usize, CellTotals> = BTreeMap::new();
    // The run that breaks an expectation most, by the combination and the index of the expectation.
    let mut quoted: BTreeMap<(usize, usize), CheckTotal> = BTreeMap::new();

    for record in records {
        let mut record = record?;
        ranking.add(plan, &record);
        if plan.is_in_baseline(record.cell) {
            results.runs_finished += 1;
            continue;
        }

        let combination = plan.combination_of(record.cell);
        let CellTotals { result, checks } = sums.entry(combination).or_default();
        result.add(&record, plan);
        result.cell = combination;
        results.not_validated.append(&mut record.not_validated);
        results.assumes_elr |= record.assumes_elr;
        let of_run = record.checks.into_iter().map(|check| CheckTotal {
            cell: Some(record.cell),
            ..CheckTotal::of_searched_run(check, record.seed)
        });
        let of_run = of_run.collect_vec();

        for total in of_run
            .iter()
            .filter(|total| total.outcome == Outcome::Failed)
        {
            if let Some(index) = total.check.id.expectation() {
                let worst = quoted
                    .entry((combination, index))
                    .or_insert_with(|| total.clone());
                let by_excess = excess(&total.check, &ranking.columns)
                    .partial_cmp(&excess(&worst.check, &ranking.columns));
                // Of equal failures, the table shows the one with the most other harm.
                let runs = ranking.run_of(worst).zip(ranking.run_of(total));
                let by_rank = runs.map(|(old, new)| old.by_rank(new));
                if (by_excess, by_rank) > (Some(Ordering::Equal), Some(Ordering::Equal)) {
                    worst.clone_from(total);
                }
            }
        }
        CheckTotal::add_all_to(of_run, checks, |check| needs_each_fault(check, plan));
    }

    if plan.baseline().is_some() {
        let new = ranking.tallies.keys().flat_map(|&(fault, combination)| {
            let failures = ranking.new_failures(plan, fault, combination).into_iter();
            failures.map(move |failure| (combination, failure, fault))
        });
        ranking.newly_failed = new.collect();
    }

    let policy = plan.policy();
    for (combination, mut sums) in sums {
        for total in sums
            .checks
            .iter_mut()
            .filter(|total| total.outcome.needs_attention())
        {
            let index = total.check.id.expectation();
            if let Some(worst) = index.and_then(|index| quoted.remove(&(combination, index))) {
                (total.check, total.cell, total.seed) = (worst.check, worst.cell, worst.seed);
            }
            total.fault = total
                .cell
                .map(|cell| plan.case(cell).id().name())
                .unwrap_or_default();

            let failure = (total.check.id.clone(), total.check.cause);
            let mut new = ranking.newly_failed.iter();
            let is_new = new.any(|(own, new, _)| (*own, new) == (combination, &failure));
            if total.outcome == Outcome::Failed && plan.baseline().is_some() && !is_new {
                let voided_by = Some(Void::AsInBaseline);
                let observation = total.check.clone().into_observation();
                let check = Check::new(
                    Observation {
                        voided_by,
                        ..observation
                    },
                    &policy,
                );
                // Nothing excuses a required property.
                if check.outcome() != Outcome::Failed {
                    (total.outcome, total.check) = (check.outcome(), check);
                }
            }
        }
        let gaps = gaps(plan, combination, &*plan.cases(combination)?, &sums.checks);
        sums.checks
            .extend(gaps.into_iter().map(|gap| CheckTotal::new(gap, &policy)));
        results.add_cell(sums);
    }

    let mut of_command = untested_expectations(&results);
    of_command.extend(ranking.finish_comparison(plan, results.is_complete())?);
    Ok((results.finish(Some(plan.runs()), of_command), ranking))
}

/// Whether the worst outcome of a check counts, even if that is a missing test. Otherwise one run that tests it is enough.
fn needs_each_fault(check: &Check, plan: &Plan) -> bool {
    match check.id {
        CheckId::Expectation(index) => !plan.scenario.expectations()[index].is_conditional(),
        _ => matches!(check.kind, CheckKind::Settling | CheckKind::AllowedLoss),
    }
}

/// Observes everything that the runs of a combination should have tested, and did not.
fn gaps(plan: &Plan, combination: usize, cases: &Cases, totals: &[CheckTotal]) -> Vec<Observation> {
    let checks = totals.iter().map(|total| &*total.check);
    let mut gaps = plan.gate.untested(checks.clone());
    gaps.extend(untested_invariants(
        &plan.scenario,
        plan.profile(combination),
    ));
    gaps.extend(
        cases
            .unwritten_topics()
            .map(|name| unused::unwritten_topic(name)),
    );

    let mut tested = checks.filter(|check| check.is_tested());
    if !tested.any(|check| check.is(Property::CommittedIsKept)) {
        let advice = "the cluster needs a [[producer]] that can write";
        gaps.push(Observation::not_tested(Fact::NothingAcknowledged, advice));
    }
    gaps
}
