//! Chooses the runs of `isrlab worst`, and adds them up.
//!
//! There are three rounds: the single faults with all seeds, the pairs with one seed, and the worst pairs with the other
//! seeds. The results have one cell for each *combination* of a profile and varied values, which adds up all its faults.

mod rows;

use std::collections::BTreeMap;

use isrlab_protocol::properties::Property;
use isrlab_scenarios::ScenarioPart;
use isrlab_sim::event::Cause;
use itertools::{Itertools, chain, iproduct};

use super::replaced::{as_written, untested_expectations, untested_invariants};
use crate::execution::results::CellTotals;
use crate::execution::unused;
use crate::{
    Budget, Check, CheckId, CheckKind, CheckTotal, Control, Damage, Fact, Observation, Plan,
    PlanResults, RankedRun, Ranking, Reason, Records, Rounds, RunError, RunRecord, Stop, Strategy,
    Void,
};

pub use crate::faults::{Case, Cases, Kind, Pair, Role, SLOW_DISK_EXTRA, Timing};

/// This many pairs of the highest rank get all seeds, and so do this many with the longest outages.
const WORST_PAIRS: usize = 20;
/// This many pairs with each cause of a violation get all seeds.
const PAIRS_PER_CAUSE: usize = 5;

/// Like [`Plan::check`], and lists the cases of each combination.
///
/// # Errors
/// If an option is invalid, or a combination has no producer.
pub fn check(plan: &Plan, control: Control<'_>) -> Result<(), RunError> {
    plan.check_with(control, |cell| plan.cases(cell).map(drop))
}

/// The strategy of `isrlab worst`. It ranks the runs, and selects the rows of the table.
pub struct WorstFaults<'a> {
    /// Returns the reason for the longest outage of a run.
    pub find_reason: &'a mut dyn FnMut(&RankedRun) -> Result<Reason, RunError>,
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
        ranking.select_rows(plan, self.find_reason)?;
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
    let mut singles = Vec::new();
    let mut pairs = Vec::new();
    for combination in plan.distinct_combinations() {
        for (number, case) in plan.cases(combination)?.all.iter().enumerate() {
            let cell = plan.cell_of_case(combination, number);
            if case.pair.is_some() {
                &mut pairs
            } else {
                &mut singles
            }
            .push(cell);
        }
    }

    let seeds = plan.seeds.iter().collect_vec();
    let mut alone = Alone::default();
    let runs = iproduct!(singles, seeds.iter().copied());
    let read = |record| alone.add(&RankedRun::of(&record));
    if !rounds.run(runs, pairs.len(), read)? {
        return Ok(());
    }

    pairs.retain(|&cell| alone.is_worth_trying(plan, cell));
    let mut harmful = Vec::new();
    // Profiles stand side by side, so a pair gets the same seeds under all of them.
    let under_each_profile = |cells: Vec<usize>| {
        let all = cells
            .into_iter()
            .flat_map(|cell| plan.under_each_profile(cell));
        all.sorted().dedup()
    };
    let runs = under_each_profile(pairs).map(|cell| (cell, seeds[0]));
    let read = |record| {
        let run = RankedRun::of(&record);
        harmful.extend(alone.is_exceeded_by(plan, &run).then_some(run));
    };
    if !rounds.run(runs, 0, read)? {
        return Ok(());
    }

    let by_combination = harmful
        .into_iter()
        .into_group_map_by(|run| plan.combination_of(run.cell));
    // The cells get sorted, so the order of the map does not matter.
    let worst = by_combination.into_values().flat_map(worst_cells);
    let runs = iproduct!(
        under_each_profile(worst.collect()),
        seeds[1..].iter().copied()
    );
    rounds.run(runs, 0, drop).map(drop)
}

/// Returns the cells of the pairs that get all seeds.
fn worst_cells(mut runs: Vec<RankedRun>) -> Vec<usize> {
    runs.sort_by(RankedRun::by_rank);
    let by_cause = runs
        .iter()
        .into_group_map_by(|run| run.cause().map(Cause::name));
    let highest = by_cause.into_iter().flat_map(|(cause, runs)| {
        let count = cause.map_or(WORST_PAIRS, |_| PAIRS_PER_CAUSE);
        runs.into_iter().take(count)
    });

    let by_outage = runs
        .iter()
        .sorted_by(|one, other| other.damage.outage_ms.total_cmp(&one.damage.outage_ms));
    let worst = chain!(highest, by_outage.take(WORST_PAIRS));
    worst.map(|run| run.cell).collect()
}

/// What each single fault did in all its seeds, by its cell.
#[derive(Default)]
struct Alone(BTreeMap<usize, Effects>);

#[derive(Default)]
struct Effects {
    damage: Damage,
    has_shrunk: bool,
    causes: Vec<Cause>,
    failed: Vec<CheckId>,
}

impl Alone {
    fn add(&mut self, run: &RankedRun) {
        let effects = self.0.entry(run.cell).or_default();
        effects.damage = effects.damage.max(run.damage);
        effects.has_shrunk |= run.has_shrunk;
        effects.causes.extend(run.cause());
        effects.failed.extend(run.failed.iter().cloned());
    }

    /// Returns the effects of the two faults of the `pair` in a cell. An interrupt can have left them unknown.
    fn of(&self, plan: &Plan, cell: usize, pair: &Pair) -> Option<[&Effects; 2]> {
        let combination = plan.combination_of(cell);
        let [first, second] = pair
            .singles
            .map(|case| self.0.get(&plan.cell_of_case(combination, case)));
        Some([first?, second?])
    }

    /// Whether the first fault of a cell's pair has the effect for which the second one waits.
    fn is_worth_trying(&self, plan: &Plan, cell: usize) -> bool {
        let Some(pair) = plan.case(cell).pair else {
            return true;
        };
        let (Some([first, _]), Ok(cases)) = (self.of(plan, cell, &pair), plan.cases(cell)) else {
            return true;
        };
        match pair.timing {
            Timing::AtStart => true,
            Timing::AfterShrink => first.has_shrunk,
            // The outage still lasts when the second fault begins.
            Timing::AtEnd => 2.0 * first.damage.outage_ms > cases.length.as_millis() as f64,
        }
    }

    /// Whether a run did more than each of its faults does alone. That is true of a single fault.
    fn is_exceeded_by(&self, plan: &Plan, run: &RankedRun) -> bool {
        let pair = plan.case(run.cell).pair;
        let Some([first, second]) = pair.and_then(|pair| self.of(plan, run.cell, &pair)) else {
            return true;
        };
        let is_new = |cause| !chain!(&first.causes, &second.causes).contains(&cause);
        let fails_anew = |id| !chain!(&first.failed, &second.failed).contains(id);
        run.damage.exceeds(first.damage.max(second.damage))
            || run.cause().is_some_and(is_new)
            || run.failed.iter().any(fails_anew)
    }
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
        // The table shows the harm. A fault may have no effect, as on a broker that has already stopped.
        _ if check.kind.is_harm() => Some(Void::SearchedFaults),
        CheckId::Fault(_) => Some(Void::SearchedFaults),
        // `gaps` names each topic without a producer, even if it has records.
        CheckId::Part(ScenarioPart::Topic(_)) => Some(Void::SearchedFaults),
        // A partition that stays offline also cuts its run short.
        CheckId::Fact(Fact::LongEnough) => has_violation.then_some(Void::SearchedFaults),
        _ => None,
    };
    let profile = plan.profile(record.cell);
    let policy = plan.policy();
    let checks = as_written(record.checks, &plan.scenario, profile, &policy, void_of);
    RunRecord {
        checks: checks.collect(),
        ..record
    }
}

/// Adds up and ranks the [`judged`] records.
fn add_up(plan: &Plan, records: Records<'_>) -> Result<(PlanResults, Ranking), RunError> {
    let mut results = PlanResults::new(plan, plan.command_line(), Stop::Interrupt);
    let mut ranking = Ranking::default();
    let mut sums: BTreeMap<usize, CellTotals> = BTreeMap::new();
    let mut alone = Alone::default();

    for record in records {
        let mut record = record?;
        let combination = plan.combination_of(record.cell);
        // The single faults of a combination have lower numbers than its pairs.
        let mut run = RankedRun::of(&record);
        run.adds_harm = alone.is_exceeded_by(plan, &run);
        if plan.case(record.cell).pair.is_none() {
            alone.add(&run);
        }
        ranking.runs.entry(combination).or_default().push(run);

        let CellTotals { result, checks } = sums.entry(combination).or_default();
        result.add(&record, plan);
        result.cell = combination;
        results.not_validated.append(&mut record.not_validated);
        let of_run = record.checks.into_iter().map(|check| CheckTotal {
            cell: Some(record.cell),
            ..CheckTotal::of_searched_run(check, record.seed)
        });
        CheckTotal::add_all_to(of_run.collect(), checks, |check| {
            needs_each_fault(check, plan)
        });
    }

    for (combination, mut sums) in sums {
        for total in sums
            .checks
            .iter_mut()
            .filter(|total| total.outcome.needs_attention())
        {
            total.fault = total
                .cell
                .map(|cell| plan.case(cell).name())
                .unwrap_or_default();
        }
        let gaps = gaps(plan, combination, &*plan.cases(combination)?, &sums.checks);
        let policy = plan.policy();
        sums.checks
            .extend(gaps.into_iter().map(|gap| CheckTotal::new(gap, &policy)));
        results.add_cell(sums);
    }
    for runs in ranking.runs.values_mut() {
        runs.sort_by(RankedRun::by_rank);
    }

    let untested = untested_expectations(&results);
    Ok((results.finish(Some(plan.runs()), untested), ranking))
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
