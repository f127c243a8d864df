//! Makes the plan of a sweep, which runs a scenario with each combination of the values of some keys.

use isrlab_scenarios::VaryError;

use super::{Mode, Plan, TEST_SEEDS};
use crate::RunError;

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
        self.mode = Mode::Sweep;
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
}
