//! Tries further seeds in the replay of a user's test, because one seed can hide a failure that others have.
//!
//! Only a failure or an interrupt ends them early. All seeds that ran decide the verdict, as with `--seeds`. But the
//! tables and files show only one of them: the one that failed, or else the first incomplete one, or else the first.

use crate::{Outcome, Plan, PlanResults, Records, Rounds, RunError, RunRecord, Strategy};

/// Does the runs of a replay, and then tries its [further seeds](Plan::with_further_seeds) if it has any.
#[derive(Default)]
pub struct FurtherSeeds {
    /// For each seed that has finished, the run of each cell.
    runs: Vec<Vec<RunRecord>>,
    /// The number of seeds that an interrupt has prevented.
    missing: u64,
}

impl Strategy for FurtherSeeds {
    type Findings = ();

    fn run(&mut self, rounds: &mut Rounds<'_>) -> Result<(), RunError> {
        let is_complete = rounds.run_all()?;
        let Some(seeds) = rounds.plan().further_seeds().filter(|_| is_complete) else {
            return Ok(());
        };

        let mut first = Vec::new();
        rounds.read_latest(|record| first.push(record))?;
        self.runs.push(first);
        if !has_failed(&self.runs[0]) {
            self.runs.extend(rounds.try_seeds(seeds, has_failed)?);
        }

        let mut all = self.runs.iter();
        let shown = match all.clone().position(|runs| has_failed(runs)) {
            Some(failed) => failed,
            None if self.runs.len() as u64 == seeds.count => all
                .position(|runs| outcome(runs).fails_command())
                .unwrap_or(0),
            // After an interrupt, another seed cannot run again for its events.
            None => {
                self.missing = seeds.count - self.runs.len() as u64;
                0
            }
        };
        if shown > 0 {
            rounds.replace(self.runs[shown].clone())?;
        }
        Ok(())
    }

    fn add_up(self, plan: &Plan, records: Records<'_>) -> Result<(PlanResults, ()), RunError> {
        let results = PlanResults::of_seeds(plan, self.runs, self.missing, records)?;
        Ok((results, ()))
    }
}

/// Returns the outcome that the runs of one seed give the command, whatever other seeds show.
fn outcome(runs: &[RunRecord]) -> Outcome {
    Outcome::of(runs.iter().map(|run| run.outcome_among_seeds(&[])))
}

/// Whether a seed is the last. An incomplete seed is not, because a later one can still fail.
fn has_failed(runs: &[RunRecord]) -> bool {
    outcome(runs).is_failure()
}
