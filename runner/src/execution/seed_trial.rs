//! Tries further seeds in the replay of a user's test, because one seed can hide a failure that others have.
//!
//! Only a failure or an interrupt ends them early. All seeds that ran decide the verdict, as with `--seeds`. But the
//! tables and files show only one of them: the one that failed, or else the first incomplete one, or else the first.

use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};

use isrlab_sim::WORK_PER_CHECK;

use super::run::event_cost;
use crate::{
    Cell, Control, Outcome, Plan, PlanProgress, Repeating, RunError, RunRecord, Seeds, parallel,
    run_unobserved,
};

/// The default number of seeds of a test.
pub(crate) const TEST_SEEDS: u64 = 20;

/// Runs with this cost in all take about ten CPU seconds in a release build.
const LONG_COST: u64 = 60_000_000;

/// Why a [`SeedTrial`] ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TrialEnd {
    /// All seeds ran, and none failed.
    AllRan,
    /// The last seed that ran has failed.
    Failed,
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
        control: Control<'_>,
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
            runs.extend(further_runs(plan, planned, control)?);
        }

        let count = runs.len() as u64;
        let end = if runs.last().is_some_and(|last| has_failed(last)) {
            TrialEnd::Failed
        } else if count == planned.count {
            TrialEnd::AllRan
        } else {
            TrialEnd::Interrupted
        };
        let seeds = Seeds { count, ..planned };
        Ok(Some(SeedTrial { seeds, end, runs }))
    }

    /// Returns the runs to show, one for each cell: those of the seed that failed, or else of the first incomplete
    /// seed, or else of the first.
    pub fn shown_runs(&self) -> &[RunRecord] {
        let mut seeds = self.runs.iter();
        let shown = match self.end {
            TrialEnd::Failed => seeds.next_back(),
            TrialEnd::AllRan => seeds.find(|runs| outcome(runs).fails_command()),
            // Another seed would have to run again for its events.
            TrialEnd::Interrupted => None,
        };
        shown.unwrap_or(&self.runs[0])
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

/// Watches the first seed of a test, to know early whether all its seeds take long.
#[derive(Debug, Default)]
pub struct TrialLength {
    cost: AtomicU64,
}

impl TrialLength {
    /// Counts the events of `cell` between two cancellation checks. Returns `true` once: when the work so far shows
    /// that the [further seeds](Plan::with_further_seeds) take long. That does not depend on the machine.
    pub fn turns_long(&self, plan: &Plan, cell: &Cell) -> bool {
        let Some(seeds) = plan.trial else {
            return false;
        };
        let step = WORK_PER_CHECK * event_cost(&cell.spec) * seeds.count;
        let before = self.cost.fetch_add(step, Ordering::Relaxed);
        before < LONG_COST && before + step >= LONG_COST
    }
}

/// Returns the outcome that the runs of one seed give the command, whatever other seeds show.
fn outcome(runs: &[RunRecord]) -> Outcome {
    Outcome::of(runs.iter().map(|run| run.outcome_among_seeds(&[])))
}

/// Whether a seed ends the trial. An incomplete seed does not, because a later one can still fail.
fn has_failed(runs: &[RunRecord]) -> bool {
    outcome(runs).is_failure()
}

/// Returns the runs of each of the `planned` seeds after the first, up to the first failure or an interrupt.
fn further_runs(
    plan: &Plan,
    planned: Seeds,
    control: Control<'_>,
) -> Result<Vec<Vec<RunRecord>>, RunError> {
    let cells = (0..plan.cells()).map(|number| plan.prepare(number));
    let cells: Vec<Cell> = cells.collect::<Result<_, _>>()?;
    let seeds: Vec<u64> = planned.iter().skip(1).collect();

    // A failure or an error cancels only the later seeds, so the earliest one is found on any number of threads.
    let last_needed = AtomicUsize::new(seeds.len());
    let seeds_done = AtomicUsize::new(1);
    let mut results = parallel(plan.threads, seeds.len(), |index| {
        let keep_going = || {
            (control.progress)(&PlanProgress {
                runs: planned.count as usize,
                runs_done: seeds_done.load(Ordering::Relaxed),
                repeating: Some(Repeating::Seeds),
                ..PlanProgress::default()
            });
            index <= last_needed.load(Ordering::Relaxed) && !control.is_stopped()
        };
        if !keep_going() {
            return Ok(None);
        }

        let runs = cells.iter().map(|cell| {
            let run = run_unobserved(cell, seeds[index], &mut |_| keep_going());
            run.map_err(|error| plan.in_cell(cell.number, error))
        });
        let runs: Result<Option<Vec<_>>, _> = runs.collect();
        let runs = runs.transpose();

        seeds_done.fetch_add(usize::from(runs.is_some()), Ordering::Relaxed);
        let ends_trial = match &runs {
            Some(Ok(runs)) => has_failed(runs),
            Some(Err(_)) => true,
            None => false,
        };
        if ends_trial {
            last_needed.fetch_min(index, Ordering::Relaxed);
        }
        Ok(runs)
    })?;

    // Other threads may have finished later seeds, which one thread would not have started.
    results.truncate(last_needed.into_inner() + 1);
    results.into_iter().collect()
}
