//! Tries further seeds in the replay of a user's test, because one seed can hide a failure that others have.
//!
//! All seeds that ran decide the verdict, as with `--seeds`. But the tables and files show only one of them: the first
//! that failed, or else the first.

use std::sync::Mutex;

use super::budget::{COST_MAX, Meter};
use crate::{Budget, Cell, Plan, PlanProgress, Repeating, RunError, RunRecord, Seeds, parallel};

/// The default number of seeds of a test.
pub(crate) const TEST_SEEDS: u64 = 20;

/// The cost that further seeds may have. The rest of the budget is left for the experiments.
const TRIAL_COST_MAX: u64 = COST_MAX / 4 * 3;

/// Why a [`SeedTrial`] ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TrialEnd {
    /// All seeds ran, and none failed.
    AllRan,
    /// The last seed that ran has failed, or is incomplete.
    Failed,
    /// The next seed did not fit into the [`Budget`]. That does not make the result incomplete.
    OutOfBudget,
    /// The user interrupted the command.
    Interrupted,
}

/// The seeds that a replay has tried, and their runs.
#[derive(Clone, Debug)]
pub struct SeedTrial {
    /// The seeds that ran.
    pub seeds: Seeds,
    /// Why no more did.
    pub end: TrialEnd,
    /// For each of `seeds`, the run of each cell.
    runs: Vec<Vec<RunRecord>>,
}

impl Plan {
    /// Makes the replay of a user's test try 20 seeds, unless the scenario states its seed.
    #[must_use]
    pub fn with_further_seeds(mut self) -> Self {
        let scenario = &self.scenario;
        let is_users = !scenario.is_built_in() || scenario.has_users_checks();
        if is_users && self.strictness().is_test() && scenario.file().seed.is_none() {
            self.trial = Some(Seeds {
                count: TEST_SEEDS,
                ..self.seeds
            });
        }
        self
    }
}

impl SeedTrial {
    /// Tries the [further seeds](Plan::with_further_seeds) of a plan, until one fails. `first` are the plan's own runs.
    /// Returns `None` if the plan has no further seeds, or if one of its own runs is missing.
    ///
    /// # Errors
    /// If a cell cannot be simulated.
    pub fn run(
        plan: &Plan,
        first: impl IntoIterator<Item = Result<RunRecord, RunError>>,
        budget: &mut Budget<'_>,
    ) -> Result<Option<Self>, RunError> {
        let Some(planned) = plan.trial else {
            return Ok(None);
        };
        let first: Vec<_> = first.into_iter().collect::<Result<_, _>>()?;
        if first.len() < plan.cells() {
            return Ok(None);
        }

        let mut runs = vec![first];
        if !has_failed(&runs[0]) {
            let estimate = runs[0].iter().map(|run| run.cost).sum();
            runs.extend(further_runs(plan, planned, estimate, budget)?);
        }

        let count = runs.len() as u64;
        let end = if runs.last().is_some_and(|last| has_failed(last)) {
            TrialEnd::Failed
        } else if count == planned.count {
            TrialEnd::AllRan
        } else if budget.control.is_stopped() {
            TrialEnd::Interrupted
        } else {
            TrialEnd::OutOfBudget
        };
        let seeds = Seeds { count, ..planned };
        Ok(Some(SeedTrial { seeds, end, runs }))
    }

    /// Returns the runs to show, one for each cell: those of the seed that failed, or else of the first.
    pub fn shown_runs(&self) -> &[RunRecord] {
        match self.end {
            TrialEnd::Failed => &self.runs[self.runs.len() - 1],
            _ => &self.runs[0],
        }
    }

    /// Returns `plan` with the seed of the [shown runs](Self::shown_runs).
    pub fn shown_plan(&self, plan: &Plan) -> Plan {
        let mut shown = plan.clone();
        shown.seeds.first = self.shown_runs()[0].seed;
        shown
    }

    /// Returns the runs of one cell, in the order of their seeds.
    pub(crate) fn runs_of(&self, cell: usize) -> impl Iterator<Item = &RunRecord> {
        self.runs.iter().map(move |runs| &runs[cell])
    }
}

/// Whether the runs of a seed fail the command, whatever other seeds show. An incomplete run does that too.
fn has_failed(runs: &[RunRecord]) -> bool {
    runs.iter()
        .any(|run| run.outcome_among_seeds(&[]).fails_command())
}

/// What a finished seed means for the later ones.
#[derive(Clone, Copy, Default)]
struct Finished {
    cost: u64,
    has_failed: bool,
}

/// Whether a seed runs after the `earlier` ones. `estimate` is its expected cost.
fn may_follow(earlier: &[Finished], estimate: u64) -> bool {
    let cost: u64 = earlier.iter().map(|seed| seed.cost).sum();
    cost + estimate <= TRIAL_COST_MAX && !earlier.iter().any(|seed| seed.has_failed)
}

/// Returns the runs of each of the `planned` seeds after the first, up to the first failure or the end of the budget.
fn further_runs(
    plan: &Plan,
    planned: Seeds,
    estimate: u64,
    budget: &mut Budget<'_>,
) -> Result<Vec<Vec<RunRecord>>, RunError> {
    if !may_follow(&[], estimate) {
        return Ok(Vec::new());
    }
    let cells = (0..plan.cells()).map(|number| plan.prepare(number));
    let cells: Vec<Cell> = cells.collect::<Result<_, _>>()?;
    let seeds: Vec<u64> = planned.iter().skip(1).collect();

    // A seed costs nothing until it has finished. So this only saves work, and the loop below decides.
    let finished = Mutex::new(vec![Finished::default(); seeds.len()]);
    let lock_finished = || finished.lock().expect("no run is done under the lock");
    let threads = budget
        .threads
        .min((TRIAL_COST_MAX / estimate.max(1)) as usize);
    let results = parallel(threads, seeds.len(), |index| {
        if !may_follow(&lock_finished()[..index], estimate) {
            return Ok(None);
        }
        let progress = PlanProgress {
            runs: planned.count as usize,
            runs_done: index + 1,
            repeating: Some(Repeating::Seeds),
            ..PlanProgress::default()
        };
        let meter = Meter::new(TRIAL_COST_MAX, budget.control, progress);
        let runs = cells.iter().map(|cell| {
            let run = meter.run(cell, seeds[index]);
            run.map_err(|error| plan.in_cell(cell.number, error))
        });
        let runs: Result<Option<Vec<_>>, _> = runs.collect();

        lock_finished()[index] = Finished {
            cost: meter.cost(),
            has_failed: matches!(&runs, Ok(Some(runs)) if has_failed(runs)),
        };
        // An error counts only if its seed would also have run on one thread.
        Ok(runs.transpose())
    })?;

    let finished = lock_finished();
    let mut kept = Vec::new();
    for (index, runs) in results.into_iter().enumerate() {
        if !may_follow(&finished[..index], estimate) {
            break;
        }
        budget.cost_left = budget.cost_left.saturating_sub(finished[index].cost);
        kept.push(runs?);
    }
    Ok(kept)
}
