//! Makes the fault a dimension of a [`Plan`], for `isrlab worst`.
//!
//! The cells below [`Plan::cells`] are the user's scenario, and never run. Each further block of that many cells has one
//! [`Case`] of each combination. The number of a block has three digits: the case, the
//! [turn](Cases::in_turn) that gives it a start, and the *side*, which is 1 for the baseline.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use isrlab_scenarios::Scenario;
use itertools::Itertools;

use super::{Cell, Mode, Plan};
use crate::faults::{CASES_MAX, Case, Cases, Kind};
use crate::{RunError, Source};

/// The default number of seeds of the worst pairs.
const SEEDS: u64 = 3;
/// By default, a single fault gets at least this many runs over all its targets.
const FAULT_RUNS_MIN: usize = 20;
/// A target that looks worse than in the baseline is repeated until it has at most this many runs with one start.
pub(crate) const COMPARED_RUNS_MAX: usize = 64;
const SIDES: usize = 2;

/// The faults that replace those of a plan's scenario.
#[derive(Clone, Debug)]
pub struct FaultDimension {
    /// The most faults in one run: 1 or 2.
    pub faults_max: u8,
    /// Whether the command lacks `--seeds`, so that the cluster decides the number of runs.
    pub(super) has_default_seeds: bool,
    pub(super) baseline: Option<Arc<Baseline>>,
    /// The cases of each combination that was needed so far. All copies of the plan share them.
    cases: Arc<Mutex<BTreeMap<usize, Arc<Cases>>>>,
}

/// An earlier `isrlab worst`, with which a plan is compared.
#[derive(Debug)]
pub struct Baseline {
    /// Its folder, as the user named it.
    pub folder: String,
    /// Its plan, which has no baseline of its own.
    pub plan: Plan,
}

impl FaultDimension {
    pub(super) fn new(faults_max: u8, has_default_seeds: bool, baseline: Option<Baseline>) -> Self {
        FaultDimension {
            faults_max,
            has_default_seeds,
            baseline: baseline.map(Arc::new),
            cases: Arc::default(),
        }
    }
}

impl Baseline {
    /// Returns the baseline of a stored `plan`; `None` unless that is a search for the worst fault without `--vary`.
    pub(crate) fn of(folder: String, mut plan: Plan) -> Option<Self> {
        match &mut plan.mode {
            Mode::Worst(faults) if plan.axes.is_empty() => faults.baseline = None,
            _ => return None,
        }
        // The command decides whether both sides are reduced.
        let scenario = plan.scenario.full().clone();
        Some(Baseline { folder, plan }.with_scenario(scenario))
    }

    /// Returns the baseline with another form of its scenario.
    pub(super) fn with_scenario(&self, scenario: Scenario) -> Self {
        let mut plan = Plan {
            scenario,
            ..self.plan.clone()
        };
        if let Mode::Worst(faults) = &mut plan.mode {
            faults.cases = Arc::default();
        }
        Baseline {
            folder: self.folder.clone(),
            plan,
        }
    }

    /// Returns the combination with which the `cell` of another `plan` is compared: that of the same profile, or the only one.
    ///
    /// # Errors
    /// If it has several other profiles.
    pub fn combination_for(&self, plan: &Plan, cell: usize) -> Result<usize, RunError> {
        let wanted = plan.profile(cell).name();
        let mut names = self.plan.profiles.iter().map(|profile| profile.name());
        let same = names.clone().position(|name| name == wanted);
        same.or((names.len() == 1).then_some(0)).ok_or_else(|| {
            RunError::refused(format!(
                "--baseline {} has {}, and so none to compare with {wanted}\n  accepted: one of those profiles, or a baseline with only one",
                self.folder,
                names.join(", ")
            ))
        })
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
        baseline: Option<Baseline>,
    ) -> Result<Self, RunError> {
        let mut plan = self.into_sweep(vary, seeds.or(Some(SEEDS)))?;
        // The scenario's `[sweep]` is about its own faults.
        plan.axes.truncate(vary.len());
        plan.mode = Mode::Worst(FaultDimension::new(faults_max, seeds.is_none(), baseline));
        Ok(plan)
    }

    /// Returns the value of `--baseline`.
    pub fn baseline(&self) -> Option<&Baseline> {
        match &self.mode {
            Mode::Worst(faults) => faults.baseline.as_deref(),
            _ => None,
        }
    }

    /// Whether it is `isrlab worst` without `--seeds`.
    pub(super) fn has_default_seeds(&self) -> bool {
        matches!(&self.mode, Mode::Worst(faults) if faults.has_default_seeds)
    }

    /// Returns the runs of each target of a single fault that has this many `targets`.
    pub(crate) fn runs_per_target(&self, cases: &Cases, targets: usize) -> u64 {
        if self.has_default_seeds() {
            FAULT_RUNS_MIN.div_ceil(targets).max(cases.starts().len()) as u64
        } else {
            self.seeds.count
        }
    }

    /// Returns the cell that has the profile and the values of `cell`, without its fault.
    pub fn combination_of(&self, cell: usize) -> usize {
        self.source(cell) % self.cells()
    }

    /// Returns the cell and the seed of one run, counted from 0, of the case with this `index` in a combination's `cases`.
    pub(crate) fn run_of_case(
        &self,
        combination: usize,
        cases: &Cases,
        index: usize,
        run: u64,
    ) -> (usize, u64) {
        // A pair has only one start.
        let is_pair = cases.all[index].id().second.is_some();
        let turn = if is_pair {
            0
        } else {
            run as usize % cases.turns()
        };
        let block = (index * cases.turns() + turn) * SIDES;
        (
            (block + 1) * self.cells() + combination,
            self.seeds.first + run,
        )
    }

    /// Returns the cell that has the case of `cell` in the cluster of the baseline.
    pub(crate) fn in_baseline(&self, cell: usize) -> usize {
        cell + self.cells()
    }

    /// Whether a cell has the cluster of the baseline.
    pub fn is_in_baseline(&self, cell: usize) -> bool {
        self.block(cell).is_some_and(|block| block % SIDES == 1)
    }

    /// Returns the cells without a case that have runs of their own.
    pub(crate) fn distinct_combinations(&self) -> impl Iterator<Item = usize> + Clone {
        (0..self.cells()).filter(|&cell| self.source(cell) == cell)
    }

    /// Returns the number of the cell's block; `None` if the cell has the scenario's own faults.
    pub(super) fn block(&self, cell: usize) -> Option<usize> {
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

        let cases = self.list_cases(combination)?;
        Ok(known.entry(combination).or_insert(Arc::new(cases)).clone())
    }

    /// Like [`Self::cases`], without keeping them.
    pub(crate) fn list_cases(&self, cell: usize) -> Result<Cases, RunError> {
        let base = self.prepare(self.combination_of(cell))?.scenario;
        let cases = Cases::new(base, self.profile(cell), self.faults_max().unwrap_or(1))?;
        check_cases(&cases, self).map(|()| cases)
    }

    /// Returns the cases in the baseline with which those of `cell` are compared; `None` without a baseline.
    pub(crate) fn baseline_cases(&self, cell: usize) -> Result<Option<Arc<Cases>>, RunError> {
        let cases =
            |baseline: &Baseline| baseline.plan.cases(baseline.combination_for(self, cell)?);
        self.baseline().map(cases).transpose()
    }

    /// Returns the case of a cell that has run.
    ///
    /// # Panics
    /// If the cell has no case.
    pub fn case(&self, cell: usize) -> Case {
        let cases = self.cases(cell).expect("the cell was prepared before");
        self.case_among(&cases, cell).expect("the cell has a case")
    }

    fn case_among(&self, cases: &Cases, cell: usize) -> Option<Case> {
        let number = self.block(cell)? / SIDES;
        cases.in_turn(number / cases.turns(), number % cases.turns())
    }

    /// Builds a cell that has a case.
    pub(super) fn prepare_case(&self, number: usize) -> Result<Cell, RunError> {
        let missing = || RunError::refused(format!("the plan has no cell {number}"));
        let mut cases = self.cases(number)?;
        let mut case = self.case_among(&cases, number).ok_or_else(missing)?;
        let mut profile = self.profile(number);
        let gate = self.gate.with_scenario(&cases.base);
        let own = cases.clone();

        // The baseline gives only its cluster. It has the same times, and is judged in the same way.
        if let Some(baseline) = self.baseline().filter(|_| self.is_in_baseline(number)) {
            let combination = baseline.combination_for(self, number)?;
            profile = baseline.plan.profile(combination);
            cases = baseline.plan.cases(combination)?;
            case = cases.counterpart(&case).ok_or_else(missing)?;
        }

        let scenario = cases.base.with_file(cases.file(&case, &own))?;
        let mut cell = Cell::new(number, scenario, profile)?;
        cell.policy = self.policy();
        cell.policy.gate = gate;
        cell.policy.source = Source::FaultTable(case.severity(&cases.spec));
        cell.spec.ends_after_recovery = cases.ends_after_recovery;
        cell.lasts_until_recovery = true;
        cell.measures_topics = self.baseline().is_some();
        Ok(cell)
    }
}

/// Refuses a scenario that has nothing to try, or too much.
fn check_cases(cases: &Cases, plan: &Plan) -> Result<(), RunError> {
    let name = &plan.reference;
    let refuse = |message: String| Err(RunError::refused(message));
    if cases.base.file().producers.is_empty() {
        return refuse(format!(
            "{name} has no producer, so no fault can harm a record\n  accepted: a [[producer]] with a rate for each topic"
        ));
    }
    if cases.kinds.is_empty() {
        let kinds = Kind::singles().map(Kind::name).join(", ");
        return refuse(format!(
            "fuzz.kinds has no kind of fault that isrlab worst tries\n  accepted: {kinds}, or partition for all cuts"
        ));
    }
    let is_hit = |target| {
        cases
            .all
            .iter()
            .any(|case| case.id().first.0.target() == target)
    };
    if let Some(target) = cases.targets.iter().find(|&&target| !is_hit(target)) {
        return refuse(format!(
            "fuzz.targets has {}, but {name} has none that a fault of fuzz.kinds can hit\n  accepted: other targets or kinds, or a cluster with racks",
            format!("{target:?}").to_lowercase()
        ));
    }
    if cases.all.is_empty() {
        return refuse(format!(
            "{name} has nothing that a fault of fuzz.kinds can hit\n  accepted: other kinds"
        ));
    }
    if cases.all.len() > CASES_MAX {
        return refuse(format!(
            "{name} has more than {CASES_MAX} faults and pairs to try\n  accepted: fewer kinds in fuzz.kinds, or fewer topics with settings of their own"
        ));
    }
    // A saved scenario states its seed, and TOML has only signed integers.
    let seed_max = i64::MAX as u64
        - plan
            .seeds
            .count
            .max((COMPARED_RUNS_MAX * cases.starts().len()) as u64);
    if plan.seeds.first > seed_max {
        return refuse(format!(
            "--seed {} is too large for a saved scenario\n  accepted: seeds up to {seed_max}",
            plan.seeds.first
        ));
    }
    Ok(())
}
