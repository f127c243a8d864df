//! Adds up the runs that a tool has done on real brokers.

use isrlab_scenarios::Expectation;

use crate::execution::results::no_run_uses;
use crate::{Gap, Plan, PlanResults, RunRecord, Stop};

impl PlanResults {
    /// Adds up runs on real brokers, under the one profile of their build.
    /// No seed selects such a run, so only `command` repeats it.
    ///
    /// # Errors
    /// The first error among `records`.
    pub fn of_real<E>(
        plan: &Plan,
        command: String,
        stop: Stop,
        records: impl IntoIterator<Item = Result<RunRecord, E>>,
    ) -> Result<Self, E> {
        let results = PlanResults::new(plan, command, stop).add_up(records)?;

        let profile = &plan.profiles[0];
        let applies = |expectation: &Expectation| expectation.is_under(profile);
        let untested = if plan.scenario.expectations().iter().any(applies) {
            results.untested(
                results
                    .unchecked()
                    .filter(|expectation| applies(expectation)),
                no_run_uses,
            )
        } else {
            let name = profile.name();
            let reason = format!("none of the scenario's expectations applies to {name}");
            // One check is enough to say that.
            let first = results.unchecked().next();
            first
                .map(|expectation| results.skipped(expectation, Gap::Premise, reason))
                .into_iter()
                .collect::<Vec<_>>()
        };
        Ok(results.finish(Some(plan.runs()), untested))
    }
}
