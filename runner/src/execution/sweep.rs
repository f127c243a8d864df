//! The plan, the command line and the results of `isrlab sweep`.
//!
//! A *sweep* runs a scenario with each combination of the values of some keys. Each varied key is an [`Axis`].

use std::collections::BTreeSet;

use isrlab_scenarios::{Axis, RunCondition, VaryError};

use crate::execution::folder::CommandKind;
use crate::execution::seed_trial::TEST_SEEDS;
use crate::{CheckKind, Outcome, Plan, PlanResults, RunError, RunRecord, options};

impl Plan {
    /// Turns a replay into a sweep. The scenario's `[sweep]` has the defaults of `vary` and `seeds`.
    /// Without a number of seeds, it runs 20 if an expectation applies, and otherwise 1.
    ///
    /// # Errors
    /// If one of `vary` is not `KEY=VALUES`.
    pub fn into_sweep(
        mut self,
        vary: &[impl AsRef<str>],
        seeds: Option<u64>,
    ) -> Result<Self, RunError> {
        self.kind = CommandKind::Sweep;
        for text in vary.iter().map(AsRef::as_ref) {
            self.axes.push(text.parse().map_err(|error| {
                let accepted = VaryError::ACCEPTED;
                RunError::refused(format!("--vary {text}: {error}\n  accepted: {accepted}"))
            })?);
        }

        let sweep_table = self.scenario.sweep();
        if vary.is_empty()
            && let Some(sweep) = sweep_table
        {
            self.axes.clone_from(&sweep.axes);
        }

        let default = if self.has_applying_expectation() {
            TEST_SEEDS
        } else {
            1
        };
        self.seeds.count = seeds
            .or(sweep_table.and_then(|sweep| sweep.seeds))
            .unwrap_or(default);
        self.scenario.read_varied_inputs(&self.axes);
        Ok(self)
    }

    /// Returns the `isrlab sweep` that repeats all runs.
    pub fn sweep_command(&self) -> String {
        self.command(&[
            options("--vary", self.varied_axes().iter().map(Axis::source_text)),
            options("--find", self.searched_range()),
            options("--where", self.condition().map(RunCondition::text)),
            options("--seed", [self.seeds.first]),
            options("--seeds", self.find.is_none().then_some(self.seeds.count)),
            self.gate_options(),
            options(
                "--plot",
                self.plots.iter().map(|statistic| statistic.name()),
            ),
        ])
    }
}

impl PlanResults {
    /// Like [`PlanResults::of`]. If the scenario has expectations, a cell passes only if one of them applies.
    ///
    /// # Errors
    /// The first error among `records`.
    pub fn of_sweep<E>(
        plan: &Plan,
        records: impl IntoIterator<Item = Result<RunRecord, E>>,
    ) -> Result<Self, E> {
        let mut results = PlanResults::of(plan, records)?;
        results.command = plan.sweep_command();

        let expectations = results.of_kind(CheckKind::Expectation);
        let judged: BTreeSet<_> = expectations.filter_map(|total| total.cell).collect();
        for cell in &mut results.cells {
            if !plan.scenario.expectations().is_empty() && !judged.contains(&cell.cell) {
                cell.outcome = cell.outcome.max(Outcome::Skipped);
            }
        }
        Ok(results)
    }
}
