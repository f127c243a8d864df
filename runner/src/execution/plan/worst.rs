//! Makes the fault a dimension of a [`Plan`], for `isrlab worst`.
//!
//! The cells below [`Plan::cells`] are the user's scenario, and never run. Each further block of that many cells has the
//! next [`Case`] of each combination. So the fault is the most significant digit of a cell's number.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use itertools::Itertools;

use super::{Cell, Mode, Plan};
use crate::faults::{CASES_MAX, Case, Cases, Kind};
use crate::{RunError, Source};

/// The default number of seeds of a single fault, and of the worst pairs.
const SEEDS: u64 = 3;

/// The faults that replace those of a plan's scenario.
#[derive(Clone, Debug)]
pub struct FaultDimension {
    /// The most faults in one run: 1 or 2.
    pub faults_max: u8,
    /// The cases of each combination that was needed so far. All copies of the plan share them.
    cases: Arc<Mutex<BTreeMap<usize, Arc<Cases>>>>,
}

impl FaultDimension {
    pub(super) fn new(faults_max: u8) -> Self {
        FaultDimension {
            faults_max,
            cases: Arc::default(),
        }
    }
}

impl Plan {
    /// Turns a replay into a search for the worst case with up to `faults_max` faults.
    ///
    /// # Errors
    /// If one of `vary` is not `KEY=VALUES`.
    pub fn into_worst(
        self,
        faults_max: u8,
        vary: &[String],
        seeds: Option<u64>,
    ) -> Result<Self, RunError> {
        let mut plan = self.into_sweep(vary, seeds.or(Some(SEEDS)))?;
        // The scenario's `[sweep]` is about its own faults.
        plan.axes.truncate(vary.len());
        plan.mode = Mode::Worst(FaultDimension::new(faults_max));
        Ok(plan)
    }

    /// Returns the cell that has the profile and the values of `cell`, without its fault.
    pub fn combination_of(&self, cell: usize) -> usize {
        self.source(cell) % self.cells()
    }

    /// Returns the cell of a combination with the case of this number.
    pub(crate) fn cell_of_case(&self, combination: usize, case: usize) -> usize {
        (case + 1) * self.cells() + combination
    }

    /// Returns the cells that have the case of `cell` under each profile. With varied keys, that is only `cell`.
    pub(crate) fn under_each_profile(&self, cell: usize) -> Vec<usize> {
        if !self.axes.is_empty() {
            return vec![cell];
        }
        let counterpart = |combination| {
            let (own, other) = (self.cases(cell).ok()?, self.cases(combination).ok()?);
            let number = other.counterpart(&own, self.case_number(cell)?)?;
            Some(self.cell_of_case(combination, number))
        };
        self.distinct_combinations()
            .filter_map(counterpart)
            .collect()
    }

    /// Returns the cells without a case that have runs of their own.
    pub(crate) fn distinct_combinations(&self) -> impl Iterator<Item = usize> {
        (0..self.cells()).filter(|&cell| self.source(cell) == cell)
    }

    /// Returns the number of the cell's case; `None` if the cell has the scenario's own faults.
    pub fn case_number(&self, cell: usize) -> Option<usize> {
        (cell / self.cells()).checked_sub(1)
    }

    /// Returns the cases of the cell's combination.
    ///
    /// # Errors
    /// If the scenario is invalid with the values of this cell, or has no case or too many.
    pub fn cases(&self, cell: usize) -> Result<Arc<Cases>, RunError> {
        let Mode::Worst(faults) = &self.mode else {
            return Err(RunError::refused("the plan has the scenario's own faults"));
        };
        let combination = self.combination_of(cell);
        let mut known = faults.cases.lock().expect("no thread has panicked");
        if let Some(cases) = known.get(&combination) {
            return Ok(cases.clone());
        }

        let base = self.prepare(combination)?.scenario;
        let cases = Cases::new(base, self.profile(cell), faults.faults_max)?;
        check_cases(&cases, self)?;
        Ok(known.entry(combination).or_insert(Arc::new(cases)).clone())
    }

    /// Returns the case of a cell that has run.
    ///
    /// # Panics
    /// If the cell has no case.
    pub fn case(&self, cell: usize) -> Case {
        let cases = self.cases(cell).expect("the cell was prepared before");
        cases.all[self.case_number(cell).expect("the cell has a case")].clone()
    }

    /// Builds the cell with this `number`, which has the `case` with that number.
    pub(super) fn prepare_case(&self, number: usize, case: usize) -> Result<Cell, RunError> {
        let cases = self.cases(number)?;
        let Some(case) = cases.all.get(case) else {
            return Err(RunError::refused(format!("the plan has no cell {number}")));
        };

        let scenario = cases.base.with_file(cases.file(case))?;
        let mut cell = self.cell_with(number, scenario)?;
        cell.policy.gate = self.gate.with_scenario(&cases.base);
        cell.policy.source = Source::FaultTable(case.severity(&cases.spec));
        cell.spec.ends_after_recovery = cases.ends_after_recovery;
        cell.lasts_until_recovery = true;
        Ok(cell)
    }
}

/// Refuses a scenario that has nothing to try, or too much.
fn check_cases(cases: &Cases, plan: &Plan) -> Result<(), RunError> {
    let name = &plan.reference;
    if cases.base.file().producers.is_empty() {
        return Err(RunError::refused(format!(
            "{name} has no producer, so no fault can harm a record\n  accepted: a [[producer]] with a rate for each topic"
        )));
    }
    if cases.all.is_empty() {
        let kinds = Kind::singles().map(Kind::fault_kind).dedup();
        return Err(RunError::refused(format!(
            "fuzz.kinds has no kind of fault that isrlab worst tries\n  accepted: {}",
            kinds.map(|kind| kind.name()).join(", ")
        )));
    }
    if cases.all.len() > CASES_MAX {
        return Err(RunError::refused(format!(
            "{name} has more than {CASES_MAX} faults and pairs to try\n  accepted: fewer kinds in fuzz.kinds, or fewer topics with settings of their own"
        )));
    }
    // A saved scenario states its seed, and TOML has only signed integers.
    if plan.seeds.first.saturating_add(plan.seeds.count - 1) > i64::MAX as u64 {
        return Err(RunError::refused(format!(
            "--seed {} is too large for a saved scenario\n  accepted: seeds up to {}",
            plan.seeds.first,
            i64::MAX
        )));
    }
    Ok(())
}
