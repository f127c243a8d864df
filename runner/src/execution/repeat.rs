//! Repeats one run, with a change or with an observer. Runs are deterministic, so any difference comes from the change.

use isrlab_protocol::Profile;
use isrlab_scenarios::Scenario;
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::event::Observer;

use crate::execution::panic::{Panic, catch_panic};
use crate::{Cell, Control, FinishedRun, Plan, RunError, Sampling, run};

/// A run to repeat.
pub struct Repeat {
    /// The cell of the run, with any change.
    pub cell: Cell,
    /// The seed of the run.
    pub seed: u64,
    sampling: Sampling,
}

impl Repeat {
    pub(crate) fn new(cell: Cell, seed: u64) -> Self {
        Repeat {
            cell,
            seed,
            sampling: Sampling::ForChecks,
        }
    }

    /// Names a run of a plan.
    ///
    /// # Errors
    /// As for [`Plan::prepare`].
    pub fn of(plan: &Plan, cell: usize, seed: u64) -> Result<Self, RunError> {
        Ok(Repeat::new(plan.prepare(cell)?, seed))
    }

    /// Names the run of a scenario with its own seed.
    ///
    /// # Errors
    /// If the scenario is invalid under the profile.
    pub fn of_scenario(scenario: &Scenario, profile: &Profile) -> Result<Self, RunError> {
        // The run belongs to no plan, so the number of its cell is not used.
        let cell = Cell::new(0, scenario.clone(), profile)?;
        Ok(Repeat::new(cell, scenario.seed()))
    }

    /// Fixes the length of the load. A search ends it early, and a repetition must not end it at another time.
    #[must_use]
    pub fn ending_load_at(mut self, duration_ns: u64) -> Self {
        self.cell.spec.duration = SimDuration::from_nanos(duration_ns);
        self.cell.spec.ends_after_recovery = false;
        self.cell.lasts_until_recovery = false;
        self
    }

    /// Takes the scenario's samples, even if no expectation reads them.
    #[must_use]
    pub fn with_samples(mut self) -> Self {
        self.sampling = Sampling::Always;
        self
    }

    /// Does the run, and judges it. Returns `None` if `keep_going`, which gets the virtual time, returned `false`.
    ///
    /// # Errors
    /// If the cluster is invalid or overloads the simulator.
    pub fn run(
        &self,
        observer: &mut dyn Observer,
        keep_going: &mut dyn FnMut(SimTime) -> bool,
    ) -> Result<Option<FinishedRun>, RunError> {
        run(&self.cell, self.seed, self.sampling, observer, keep_going)
    }

    /// Like [`Self::run`], for a generated scenario, which can meet a bug of the simulator.
    ///
    /// # Errors
    /// If the cluster is invalid or overloads the simulator, after an interrupt, or after a panic.
    pub fn run_guarded(
        &self,
        observer: &mut dyn Observer,
        control: Control<'_>,
    ) -> Result<FinishedRun, RunError> {
        match catch_panic(|| self.run(observer, &mut |_| !control.is_stopped())) {
            Ok(Ok(run)) => run.ok_or(RunError::Interrupted),
            Ok(Err(reason)) => Err(RunError::refused(format!(
                "the scenario under {} cannot be run: {reason}",
                self.cell.spec.profile.name()
            ))),
            Err(Panic { location, message }) => Err(RunError::Panicked { location, message }),
        }
    }
}
