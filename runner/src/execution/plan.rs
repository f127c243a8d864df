//! The runs to do: a scenario under profiles, values and seeds.
//!
//! A [`Plan`] numbers its runs and builds their clusters. `plan/command.rs` writes the command lines that repeat them.
//!
//! For example, a sweep varies one key (an *axis*) over 3 values, with 2 profiles and 10 seeds. It has 3 *points*,
//! 6 *cells* and 60 runs. If the key cannot affect the first profile, the 3 cells of that profile share their runs.
//! That leaves 4 *combinations* and 40 runs.

mod command;
mod file;
mod find;
mod mode;
mod size;
mod sweep;
mod worst;

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

use isrlab_protocol::Profile;
use isrlab_protocol::membership::IsrRule;
use isrlab_scenarios::{
    Axis, CheckNames, Expectation, InputFile, Layer, LayerKind, LoadError, Provenance, Reduction,
    RunCondition, Scenario,
};
use isrlab_sim::spec::ClusterSpec;
use itertools::Itertools;
use serde::{Deserialize, Serialize};

pub use self::command::{options, quoted, quoted_path};
pub use self::file::RestoredPlan;
pub use self::find::Find;
pub(crate) use self::size::RUNS_MAX;
pub(crate) use self::worst::COMPARED_RUNS_MAX;
pub use self::worst::{Baseline, FaultDimension};
use crate::execution::command_kind::CommandKind;
use crate::execution::layout::Layout;
use crate::{Control, Gate, Policy, RunError, Source, Statistic, Strictness, VERSION, parallel};

/// The default number of seeds of a test.
const TEST_SEEDS: u64 = 20;

/// The runs of a command, with all its options.
///
/// A *point* is one value for each varied key. A *cell* is a point under one profile. A *run* is a cell
/// with one seed. All three are numbered from 0.
///
/// Cells that differ only in keys that cannot affect their profile are one *combination*.
/// Only the first of them has runs.
#[derive(Clone, Debug)]
pub struct Plan {
    /// What the runs are for.
    pub mode: Mode,
    /// The scenario, with its overrides already applied.
    pub scenario: Scenario,
    /// The library name or path of the scenario, for commands that repeat a run; empty for random clusters.
    pub reference: String,
    /// Each point runs under each of these. There must be at least one.
    pub profiles: Vec<Profile>,
    /// The varied keys; the last varies fastest.
    pub axes: Vec<Axis>,
    /// The seeds of each cell.
    pub seeds: Seeds,
    /// The cell and the seed of each run, in order, if the plan has [only some runs](Self::with_runs).
    pub listed: Option<Arc<[(usize, u64)]>>,
    /// The most runs at the same time. Results do not depend on it.
    pub threads: usize,
    /// The metrics and the shares of runs to plot.
    pub plots: Vec<Statistic>,
    /// Whether the command has `--strict`. It can be [a test](Self::strictness) without that.
    pub strict: bool,
    /// `--require` and `--allow`, without the names that the scenario allows.
    pub gate: Gate,
}

/// The purpose of a [`Plan`].
#[derive(Clone, Debug)]
pub enum Mode {
    /// A replay of the plan's seeds.
    Replay,
    /// A replay that judges these seeds, until one fails. The plan has only the seed that is shown.
    FurtherSeeds(Seeds),
    /// A run for each combination of the varied values.
    Sweep,
    /// A search for a threshold. It chooses the values of the last axis, and the number of seeds.
    Find(Arc<Find>),
    /// A search for the worst of these faults, which replace those of the scenario.
    Worst(FaultDimension),
    /// A search whose seeds draw random scenarios.
    Fuzz(Shrinking),
    /// Runs on real brokers.
    Reproduce,
}

/// Whether a search shrinks its examples.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shrinking {
    /// Examples are saved as they were found, and also shrunk.
    On,
    /// `--no-shrink`: examples are saved only as they were found.
    Off,
}

/// Consecutive seeds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Seeds {
    /// The lowest seed.
    pub first: u64,
    /// At least 1. The last seed must fit into a `u64`.
    pub count: u64,
}

impl Seeds {
    /// Returns the seeds in order.
    pub fn iter(self) -> impl Iterator<Item = u64> {
        (0..self.count).map(move |index| self.first + index)
    }
}

/// Everything on which the runs of a plan depend.
#[derive(Serialize, Deserialize)]
struct StoredPlan {
    version: String,
    kind: CommandKind,
    layers: Vec<Layer>,
    /// The name and the text of each recorded file.
    inputs: Vec<(String, String)>,
    profiles: Vec<String>,
    vary: Vec<String>,
    /// `--faults` of `isrlab worst`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    faults: Option<u8>,
    /// Whether `isrlab worst` has no `--seeds`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    has_default_seeds: bool,
    /// The folder of `--baseline`, and its plan.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    baseline: Option<(String, Box<StoredPlan>)>,
    /// `--reduce`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_reduced: bool,
    /// The arguments of `--find` and `--where`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    find: Option<String>,
    #[serde(default, rename = "where", skip_serializing_if = "Option::is_none")]
    condition: Option<String>,
    seeds: Seeds,
    /// The runs of one round. Only a worker gets them, because they follow from the other fields.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    listed: Option<Vec<(usize, u64)>>,
    /// Whether `seeds` are only tried until one fails.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_trial: bool,
    strict: bool,
    gate: Gate,
    /// Only `plan.json` has it, because no run depends on it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    presentation: Option<file::Presentation>,
}

impl StoredPlan {
    fn to_json(&self) -> String {
        serde_json::to_string(self).expect("a plan is plain data")
    }

    fn parse(json: &[u8]) -> Result<Self, RunError> {
        serde_json::from_slice(json).map_err(invalid)
    }
}

fn invalid(error: impl std::fmt::Display) -> RunError {
    RunError::refused(format!("the plan is invalid: {error}"))
}

/// One value for each varied key under one profile, ready to run.
#[derive(Clone)]
pub struct Cell {
    /// The position of the cell in its plan, from 0.
    pub number: usize,
    /// The scenario with the cell's values set.
    pub scenario: Scenario,
    /// The cluster of `scenario` under the cell's profile.
    pub spec: ClusterSpec,
    /// The names of the partitions of `spec`.
    pub layout: Arc<Layout>,
    /// Judges the observations of each run.
    pub policy: Policy,
    /// Whether a run is repeated with a longer load while the cluster is still recovering.
    pub(crate) lasts_until_recovery: bool,
    /// Whether a run keeps the harm of each topic.
    pub(crate) measures_topics: bool,
    /// The condition of `--where`, which each run evaluates.
    pub(crate) condition: Option<RunCondition>,
}

impl Cell {
    pub(crate) fn new(
        number: usize,
        scenario: Scenario,
        profile: &Profile,
    ) -> Result<Self, LoadError> {
        let spec = scenario.cluster_spec(profile)?;
        Ok(Cell {
            number,
            layout: Arc::new(Layout::of(&spec)),
            policy: Policy {
                gate: Gate::default().with_scenario(&scenario),
                ..Policy::default()
            },
            lasts_until_recovery: false,
            measures_topics: false,
            condition: None,
            scenario,
            spec,
        })
    }

    /// Whether a search has chosen the faults. Such a fault often has no effect.
    pub(crate) fn is_searched(&self) -> bool {
        matches!(self.policy.source, Source::Fuzzer | Source::FaultTable(_))
    }

    /// Returns the cell with other rules in its cluster. `profile` replaces the one that its scenario has adapted.
    pub(crate) fn with_profile(&self, profile: Profile) -> Cell {
        let mut cell = self.clone();
        cell.spec.profile = profile;
        cell
    }

    /// Returns the cell with other settings, and a load of the same length; `None` if they are invalid under `profile`.
    pub(crate) fn with_scenario(&self, scenario: Scenario, profile: &Profile) -> Option<Cell> {
        let mut cell = Cell::new(self.number, scenario, profile).ok()?;
        cell.policy = self.policy.clone();
        cell.spec.duration = self.spec.duration;
        Some(cell)
    }
}

impl Plan {
    /// A replay of the scenario as it is written, on one thread.
    pub fn replay(scenario: Scenario, reference: &str) -> Self {
        Plan {
            mode: Mode::Replay,
            reference: reference.to_owned(),
            profiles: scenario.selected().to_vec(),
            axes: Vec::new(),
            seeds: Seeds {
                first: scenario.seed(),
                count: 1,
            },
            listed: None,
            threads: 1,
            plots: Vec::new(),
            strict: false,
            gate: Gate::default(),
            scenario,
        }
    }

    /// Makes the replay of a user's test try 20 seeds, unless the scenario states its seed.
    #[must_use]
    pub fn with_further_seeds(mut self) -> Self {
        let scenario = &self.scenario;
        let is_users = !scenario.is_built_in() || scenario.has_users_checks();
        if is_users && self.strictness().is_test() && scenario.file().seed.is_none() {
            self.mode = Mode::FurtherSeeds(Seeds {
                count: TEST_SEEDS,
                ..self.seeds
            });
        }
        self
    }

    /// Makes the plan run a small copy of its cluster, like `--reduce`. A baseline gets the same topics and clients.
    ///
    /// # Errors
    /// If the copy is invalid.
    pub fn into_reduced(mut self) -> Result<Self, RunError> {
        self.scenario = self.scenario.reduced(&[])?;
        if let Mode::Worst(faults) = &self.mode {
            let mut baseline = None;
            if let Some(old) = &faults.baseline {
                let scenario = old.plan.scenario.reduced(&[&self.scenario])?;
                self.scenario = self.scenario.reduced(&[&scenario])?;
                baseline = Some(old.with_scenario(scenario));
            }
            self.mode = Mode::Worst(FaultDimension::new(
                faults.faults_max,
                faults.has_default_seeds,
                baseline,
            ));
        }
        Ok(self)
    }

    /// Returns what `--reduce` has kept, in the cell with the most; `None` if it has changed nothing.
    pub fn reduction(&self) -> Option<Reduction> {
        let cells = self.scenario.is_reduced().then(|| self.corner_cells())?;
        let all = cells.iter().filter_map(|cell| cell.scenario.reduction());
        all.max_by_key(|reduction| {
            (
                reduction.kept.partitions,
                reduction.kept.records_per_s.to_bits(),
            )
        })
    }

    /// Returns the plan with only these runs, each a cell and a seed. So its cells can have different seeds, or none.
    ///
    /// A cell stands for its [source](Self::source). The order of `runs` and their duplicates do not matter.
    #[must_use]
    pub fn with_runs(&self, runs: impl IntoIterator<Item = (usize, u64)>) -> Plan {
        let runs = runs
            .into_iter()
            .map(|(cell, seed)| (self.source(cell), seed));
        Plan {
            listed: Some(runs.sorted().dedup().collect()),
            ..self.clone()
        }
    }

    /// The number of ways to choose one value for each varied key. It saturates.
    pub fn points(&self) -> usize {
        self.axes
            .iter()
            .map(|axis| axis.values().len())
            .fold(1, usize::saturating_mul)
    }

    /// The number of points times the number of profiles. It saturates.
    pub fn cells(&self) -> usize {
        self.points().saturating_mul(self.profiles.len())
    }

    /// Whether a varied key can change the runs of a profile.
    /// A key of an ISR rule changes only the profiles with that rule.
    pub fn affects(&self, axis: &Axis, profile: &Profile) -> bool {
        let Some(path) = axis.key().strip_prefix("rule.") else {
            return true;
        };

        // The key may omit the name of the only rule.
        let is_only_rule = self.scenario.file().rules.len() == 1;
        let Some(name) = self
            .scenario
            .rules()
            .iter()
            .map(|own| own.rule.name())
            .find(|name| is_only_rule || path.starts_with(&format!("{name}.")))
        else {
            return true;
        };

        // If no profile has the rule, all values run, and the results say that the key made no difference.
        let has_rule = |profile: &Profile| {
            profile
                .custom_rule()
                .is_some_and(|rule| rule.name() == name)
        };
        has_rule(profile) || !self.profiles.iter().any(has_rule)
    }

    /// The number of cells that have runs. It saturates.
    pub fn combinations(&self) -> usize {
        match &self.listed {
            Some(runs) => runs.iter().map(|(cell, _)| cell).dedup().count(),
            None => self.combinations_of(0..self.profiles.len(), &self.axes),
        }
    }

    /// Counts the combinations of `axes` under the profiles with these indexes.
    fn combinations_of(&self, profiles: impl Iterator<Item = usize>, axes: &[Axis]) -> usize {
        let of_profile = |profile: usize| {
            axes.iter()
                .filter(|axis| self.affects(axis, &self.profiles[profile]))
                .map(|axis| axis.values().len())
                .fold(1, usize::saturating_mul)
        };
        profiles.map(of_profile).fold(0, usize::saturating_add)
    }

    /// Returns the cell of the combination with this index.
    ///
    /// The number of a point has one digit for each axis. This finds the digits from the left, by counting the
    /// combinations that each value of a digit covers.
    ///
    /// The example of this module has these cells. The cells 2 and 4 share the runs of cell 0.
    ///
    /// | value | first profile (not affected) | second profile        |
    /// |-------|------------------------------|-----------------------|
    /// | 0     | cell 0, combination 0        | cell 1, combination 1 |
    /// | 1     | cell 2                       | cell 3, combination 2 |
    /// | 2     | cell 4                       | cell 5, combination 3 |
    ///
    /// To find combination 3, skip the two combinations of value 0 and the one of value 1. That leaves value 2, at
    /// which only the second profile runs: cell 5.
    fn cell_of_combination(&self, combination: usize) -> usize {
        // The profiles that have runs with the values chosen so far.
        let mut profiles: Vec<_> = (0..self.profiles.len()).collect();
        // The number of combinations with those values that come before the wanted one.
        let mut to_skip = combination;
        let mut point = 0;

        for (position, axis) in self.axes.iter().enumerate() {
            let later_axes = &self.axes[position + 1..];

            // All profiles run with the first value of a key. Only those that it affects run with the others.
            let count_with_first_value = self.combinations_of(profiles.iter().copied(), later_axes);
            let value = if to_skip < count_with_first_value {
                0
            } else {
                profiles.retain(|&profile| self.affects(axis, &self.profiles[profile]));
                let count_per_value = self.combinations_of(profiles.iter().copied(), later_axes);
                let beyond_first_value = to_skip - count_with_first_value;
                to_skip = beyond_first_value % count_per_value;
                1 + beyond_first_value / count_per_value
            };
            point = point * axis.values().len() + value;
        }

        // At one point, each remaining profile has one combination.
        point * self.profiles.len() + profiles[to_skip]
    }

    /// Returns the cell whose runs stand for `cell`.
    /// That cell has the first value of each key that cannot affect the profile.
    pub fn source(&self, cell: usize) -> usize {
        // The fault of `isrlab worst` is the digit before those of the keys.
        let mut point = cell / self.cells();
        for (axis, value) in self.point(cell) {
            point *= axis.values().len();
            if self.affects(axis, self.profile(cell)) {
                point += value;
            }
        }
        point * self.profiles.len() + cell % self.profiles.len()
    }

    /// The number of listed runs, or else of combinations times seeds. It saturates.
    pub fn runs(&self) -> usize {
        if let Some(runs) = &self.listed {
            return runs.len();
        }
        self.combinations()
            .saturating_mul(self.seeds.count as usize)
    }

    /// Returns the cell and the seed of a run, which must be below [`runs`](Self::runs).
    pub fn run(&self, run: usize) -> (usize, u64) {
        if let Some(runs) = &self.listed {
            return runs[run];
        }
        let seeds = self.seeds.count as usize;
        (
            self.cell_of_combination(run / seeds),
            self.seeds.first + (run % seeds) as u64,
        )
    }

    /// Returns the number of seeds that a cell is to run.
    pub fn seed_count(&self, cell: usize) -> u64 {
        match self.listed {
            Some(_) => self.runs_of(cell).len() as u64,
            None => self.seeds.count,
        }
    }

    /// Returns the runs that stand for a cell, in the order of their seeds.
    pub(crate) fn runs_of(&self, cell: usize) -> Range<usize> {
        let source = self.source(cell);
        if let Some(runs) = &self.listed {
            let start = runs.partition_point(|&(other, _)| other < source);
            return start..runs.partition_point(|&(other, _)| other <= source);
        }

        // Combinations are in the order of their cells, so a binary search finds the source.
        let mut candidates = 0..self.combinations();
        while candidates.len() > 1 {
            let middle = candidates.start.midpoint(candidates.end);
            if self.cell_of_combination(middle) <= source {
                candidates.start = middle;
            } else {
                candidates.end = middle;
            }
        }

        let seeds = self.seeds.count as usize;
        candidates.start * seeds..candidates.end * seeds
    }

    /// Returns the profile of a cell. From cell to cell, profiles vary faster than any key.
    pub fn profile(&self, cell: usize) -> &Profile {
        &self.profiles[cell % self.profiles.len()]
    }

    /// The varied keys of a cell, each with the index of its value.
    pub fn point(&self, cell: usize) -> Vec<(&Axis, usize)> {
        let mut rest = cell / self.profiles.len();
        let mut point = Vec::new();
        for axis in self.axes.iter().rev() {
            point.insert(0, (axis, rest % axis.values().len()));
            rest /= axis.values().len();
        }
        point
    }

    /// The values of a cell that can affect its profile, `KEY=VALUE`.
    pub fn settings(&self, cell: usize) -> Vec<String> {
        let point = self.point(cell);
        point
            .iter()
            .filter(|(axis, _)| self.affects(axis, self.profile(cell)))
            .map(|(axis, value)| format!("{}={}", axis.key(), axis.values()[*value].text()))
            .collect()
    }

    /// The changes to the whole scenario: the files of `--properties`, and then each other `KEY=VALUE`.
    pub fn overrides(&self) -> Vec<String> {
        let values = self
            .scenario
            .layers()
            .iter()
            .filter(|layer| !layer.is_from_settings_file())
            .filter_map(Layer::option)
            .filter_map(|(option, value)| (option == "--set").then_some(value));
        self.scenario
            .settings_files()
            .iter()
            .cloned()
            .chain(values)
            .collect()
    }

    /// Returns how much the command demands.
    pub fn strictness(&self) -> Strictness {
        let scenario = &self.scenario;
        let expects_something = scenario.has_users_checks()
            || match self.mode {
                Mode::Fuzz(_) => !scenario.is_built_in() && !self.reference.is_empty(),
                // The expectations of a built-in scenario describe the simulation. Real brokers show only some.
                Mode::Reproduce => false,
                // Other faults change a built-in scenario.
                Mode::Worst(_) => self.baseline().is_some(),
                _ => self.has_applying_expectation(),
            };
        Strictness::of(self.strict, &self.gate, expects_something)
    }

    /// Whether an expectation applies to some runs.
    pub(crate) fn has_applying_expectation(&self) -> bool {
        let applies = |expectation: &Expectation| {
            self.profiles
                .iter()
                .any(|profile| expectation.applies_to(profile))
        };
        self.scenario.expectations().iter().any(applies)
            && !self.scenario.drops_expectations(&self.axes)
    }

    /// Returns the policy that judges the observations of the whole command.
    pub fn policy(&self) -> Policy {
        Policy {
            gate: self.gate.with_scenario(&self.scenario),
            strictness: self.strictness(),
            source: match self.mode {
                Mode::Fuzz(_) => Source::Fuzzer,
                Mode::Reproduce => Source::RealBrokers,
                Mode::Find(_) => Source::ThresholdSearch {
                    seeks_failure: self.condition().is_none(),
                },
                _ => Source::Simulation,
            },
        }
    }

    /// Builds a cell from a variant of the plan's scenario. Its runs are judged like those of the plan.
    pub(crate) fn cell_with(&self, number: usize, scenario: Scenario) -> Result<Cell, LoadError> {
        let policy = Policy {
            gate: self.gate.with_scenario(&scenario),
            ..self.policy()
        };
        let cell = Cell::new(number, scenario, self.profile(number))?;
        Ok(Cell {
            policy,
            condition: self.condition().cloned(),
            ..cell
        })
    }

    /// Returns the first and the last point under each profile. A varied key can add timestamps or limits.
    pub fn corner_cells(&self) -> Vec<Cell> {
        let profiles = self.profiles.len();
        let cells = self.cells();
        let first_point = 0..profiles;
        // This range is empty if the plan has only one point.
        let last_point = profiles.max(cells - profiles)..cells;

        let numbers = first_point.chain(last_point);
        numbers
            .filter_map(|number| self.prepare(number).ok())
            .collect()
    }

    /// Returns the metrics of `--plot`, and then those of the expectations and of `--where`.
    pub fn asked_metrics(&self) -> Vec<Statistic> {
        let expected = self
            .scenario
            .expectations()
            .iter()
            .flat_map(|expectation| expectation.metrics())
            .chain(self.condition().into_iter().flat_map(RunCondition::metrics))
            .map(|metric| metric.id.into());
        self.plots.iter().copied().chain(expected).collect()
    }

    /// Builds a cell.
    ///
    /// # Errors
    /// If the scenario is invalid with the values of this cell.
    pub fn prepare(&self, number: usize) -> Result<Cell, RunError> {
        if self.block(number).is_some() {
            return self.prepare_case(number);
        }
        let build = |scenario| self.cell_with(number, scenario);
        if self.axes.is_empty() {
            return build(self.scenario.clone()).map_err(RunError::refused);
        }
        let cell = self.scenario.at(&self.point(number)).and_then(build);
        let cell = cell.map_err(|error| self.in_its_option(error));
        cell.map_err(|error| self.in_cell(number, RunError::refused(format!("\n{error}"))))
    }

    /// Adds the cell to the reason why it cannot run.
    pub fn in_cell(&self, cell: usize, error: RunError) -> RunError {
        let RunError::Refused(reason) = error else {
            return error;
        };
        let settings = self.settings(cell).join(", ");
        let what = if settings.is_empty() {
            "the scenario"
        } else {
            &settings
        };
        RunError::refused(format!(
            "{what} under {} cannot be run: {reason}",
            self.profile(cell).name()
        ))
    }

    /// Checks the options and every cell, so that a long sweep does not end in an error.
    ///
    /// # Errors
    /// If a name is unknown, a key cannot be varied, the seeds overflow, there are too many runs, or a cell is invalid.
    pub fn check(&self, control: Control<'_>) -> Result<(), RunError> {
        self.check_with(control, |cell| self.prepare(cell).map(drop))
    }

    /// Like [`Self::check`], with `check_cell` as the test of each cell.
    ///
    /// # Errors
    /// As for [`Self::check`], or if `check_cell` fails.
    pub fn check_with(
        &self,
        control: Control<'_>,
        check_cell: impl Fn(usize) -> Result<(), RunError> + Sync,
    ) -> Result<(), RunError> {
        self.check_options()?;
        let check = |cell| {
            if control.is_stopped() {
                return Err(RunError::Interrupted);
            }
            check_cell(cell).map(Some)
        };
        let cells = match self.find() {
            Some(find) => self.ends_of_range(find),
            None => self.cells_to_check(),
        };
        parallel(self.threads, cells.len(), |index| check(cells[index])).map(drop)
    }

    pub(crate) fn check_options(&self) -> Result<(), RunError> {
        self.gate
            .validate(&CheckNames::of_scenario(self.scenario.full().file()))
            .map_err(RunError::refused)?;
        self.check_axes()?;
        self.check_size()
    }

    /// Refuses a key that is varied twice, that `--set` would override, or that has an option of its own.
    fn check_axes(&self) -> Result<(), RunError> {
        let refuse = |message: String| Err(RunError::refused(message));
        // One key has several spellings: with or without the wildcard `*`, and with or without a prefix.
        let without_wildcard = |key: &str| key.replace(".*.", ".");
        let bare = |key: &str| {
            without_wildcard(
                key.trim_start_matches("properties.")
                    .trim_start_matches("settings."),
            )
        };

        let mut keys = BTreeSet::new();
        for key in self.axes.iter().map(Axis::key) {
            if !keys.insert(without_wildcard(key.trim_start_matches("settings."))) {
                return refuse(format!(
                    "{key} is varied twice; use --vary once for each key"
                ));
            }

            let is_set = |layer: &Layer| {
                layer.kind() == LayerKind::Set && layer.key().map(bare) == Some(bare(key))
            };
            // With this prefix the values would apply before those of --set.
            if key.starts_with("properties.") && self.scenario.layers().iter().any(is_set) {
                return refuse(format!(
                    "{key} is varied and set; remove `properties.`, or --set (or --duration)"
                ));
            }

            if key == "seed" {
                return refuse("seed cannot be varied by --vary; use --seeds".to_owned());
            }
            if key == "compare" {
                return refuse("compare cannot be varied by --vary; use --profile".to_owned());
            }
        }
        Ok(())
    }

    /// Returns one line of JSON. Two commands with the same line have the same runs.
    pub fn to_json(&self) -> String {
        self.stored(None).to_json()
    }

    /// Like [`Self::to_json`], with the list of runs if the plan has one.
    pub(crate) fn to_worker_json(&self) -> String {
        self.stored(self.listed.as_deref().map(<[_]>::to_vec))
            .to_json()
    }

    fn stored(&self, listed: Option<Vec<(usize, u64)>>) -> StoredPlan {
        let scenario = &self.scenario;
        StoredPlan {
            version: VERSION.to_owned(),
            kind: self.kind(),
            layers: scenario.layers().to_vec(),
            inputs: scenario
                .inputs()
                .iter()
                .map(|input| (input.name.clone(), input.text.to_string()))
                .collect(),
            profiles: self
                .profiles
                .iter()
                .map(|profile| profile.name().to_owned())
                .collect(),
            vary: self
                .varied_axes()
                .iter()
                .map(|axis| axis.source_text().to_owned())
                .collect(),
            faults: self.faults_max(),
            has_default_seeds: self.has_default_seeds(),
            baseline: self
                .baseline()
                .map(|Baseline { folder, plan }| (folder.clone(), Box::new(plan.stored(None)))),
            is_reduced: scenario.is_reduced(),
            find: self.searched_range().map(str::to_owned),
            condition: self
                .condition()
                .map(|condition| condition.text().to_owned()),
            seeds: self.further_seeds().unwrap_or(self.seeds),
            listed,
            is_trial: self.further_seeds().is_some(),
            strict: self.strict,
            gate: self.gate.clone(),
            presentation: None,
        }
    }

    /// Restores a plan from [`Self::to_json`], as a remote worker does. Refuses a plan of another version of isrlab.
    pub(crate) fn from_json(json: &str) -> Result<Self, RunError> {
        let stored = StoredPlan::parse(json.as_bytes())?;
        if stored.version != VERSION {
            return Err(RunError::refused(format!(
                "the plan is of isrlab {}, and this is {VERSION}; install the same version on all workers",
                stored.version
            )));
        }
        Self::from_stored(stored, Provenance::default())
    }

    fn from_stored(stored: StoredPlan, provenance: Provenance) -> Result<Self, RunError> {
        let inputs = stored.inputs.into_iter();
        let inputs = inputs.map(|(name, text)| InputFile::new(name, text.into()));
        let scenario = provenance
            .restore(stored.layers, inputs.collect(), &stored.profiles)
            .map_err(invalid)?;

        let reference = scenario.layers()[0].origin().to_owned();
        let baseline = stored.baseline.map(|(folder, stored)| {
            let plan = Plan::from_stored(*stored, Provenance::default())?;
            Ok::<_, RunError>(Baseline { folder, plan })
        });
        let mode = match (stored.kind, stored.faults) {
            (CommandKind::Replay, _) if stored.is_trial => Mode::FurtherSeeds(stored.seeds),
            (CommandKind::Replay, _) => Mode::Replay,
            (CommandKind::Sweep, _) => Mode::Sweep,
            (CommandKind::Worst, Some(faults_max)) => Mode::Worst(FaultDimension::new(
                faults_max,
                stored.has_default_seeds,
                baseline.transpose()?,
            )),
            (CommandKind::Fuzz, _) => Mode::Fuzz(Shrinking::On),
            _ => return Err(invalid("it is not a plan of simulated runs")),
        };
        let count = if stored.is_trial {
            1
        } else {
            stored.seeds.count
        };
        let plan = Plan {
            mode,
            axes: stored
                .vary
                .iter()
                .map(|text| text.parse().map_err(invalid))
                .try_collect()?,
            seeds: Seeds {
                count,
                ..stored.seeds
            },
            listed: stored.listed.map(Arc::from),
            strict: stored.strict,
            gate: stored.gate,
            ..Plan::replay(scenario, &reference)
        };
        let condition = stored
            .condition
            .map(|text| plan.scenario.condition(&text, "--where"));
        let plan = match stored.find {
            Some(range) => plan.with_find(&range, condition.transpose().map_err(invalid)?)?,
            None => plan,
        };
        let plan = if stored.is_reduced {
            plan.into_reduced()?
        } else {
            plan
        };
        plan.check_options().map(|()| plan)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn plan() -> Plan {
        let scenario = Scenario::from_library("kafka-4485-stall").unwrap();
        Plan {
            profiles: scenario.profiles()[..2].to_vec(),
            axes: vec![
                "replica.lag.time.max.ms=5s,10s,30s".parse().unwrap(),
                "link.far.latency=1ms..50ms/8".parse().unwrap(),
            ],
            seeds: Seeds { first: 7, count: 3 },
            ..Plan::replay(scenario, "kafka-4485-stall")
        }
    }

    #[test]
    fn profiles_vary_fastest_and_then_the_last_axis() {
        let plan = plan();
        assert_eq!((plan.points(), plan.cells(), plan.runs()), (24, 48, 144));
        assert_eq!((plan.run(0), plan.run(5)), ((0, 7), (1, 9)));
        assert_eq!(
            plan.settings(0),
            ["replica.lag.time.max.ms=5s", "link.far.latency=1ms"]
        );
        assert_eq!(plan.settings(1), plan.settings(0));
        assert_eq!(
            plan.settings(2),
            ["replica.lag.time.max.ms=5s", "link.far.latency=8ms"]
        );
        assert_eq!(
            plan.settings(47),
            ["replica.lag.time.max.ms=30s", "link.far.latency=50ms"]
        );
        assert_eq!(
            plan.repeat_command(2, 8),
            "isrlab replay kafka-4485-stall --profile pre-4485 --set replica.lag.time.max.ms=5s --set \
             link.far.latency=8ms --seed 8"
        );
    }
}
