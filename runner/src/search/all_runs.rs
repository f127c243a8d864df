//! The strategy with one round.

use crate::{Plan, PlanResults, Records, Rounds, RunError, Strategy};

/// Does each run of the plan.
pub struct AllRuns;

impl Strategy for AllRuns {
    type Findings = ();

    fn run(&mut self, rounds: &mut Rounds<'_>) -> Result<(), RunError> {
        rounds.run_all().map(drop)
    }

    fn add_up(self, plan: &Plan, records: Records<'_>) -> Result<(PlanResults, ()), RunError> {
        Ok((PlanResults::of(plan, records)?, ()))
    }
}
