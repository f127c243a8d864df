//! A validated [`Scenario`], and the ways to load, change and export it.
//!
//! A scenario keeps the text of each [`Layer`], which is a file or an override. To add a layer, it loads all layers
//! again.

mod cells;
pub(crate) mod changes;
pub(crate) mod differences;
mod expected;
mod export;
pub(crate) mod imported;
pub(crate) mod keys;
mod layers;
mod listed;
pub(crate) mod load;
pub(crate) mod provenance;
pub(crate) mod reduction;
pub(crate) mod rule_file;

use std::path::Path;
use std::sync::{Arc, OnceLock};

use isrlab_protocol::Profile;
use isrlab_protocol::formula::OwnFormula;
use isrlab_sim::engine::SimDuration;
use isrlab_sim::spec::ClusterSpec;
use isrlab_sim::spec::invariant::InvariantSpec;
use isrlab_sim::summary::Subset;
use itertools::Itertools;

use self::cells::Cells;
use self::imported::SettingsFiles;
use crate::allow::unused::UnusedSetting;
use crate::build::rules::{self, OwnRule, ProfileError};
use crate::build::{Blueprint, InputFile, InputFiles, check_formula_names};
use crate::expect::Expectation;
use crate::file::ScenarioFile;
use crate::library::RULE_TRIAL;
use crate::sweep::{Axis, SweepSpec};
use crate::text::diagnostic::LoadError;
use crate::text::layer::{Layer, LayerKind};
use crate::text::source::Sources;

/// Whether new layers change what is simulated. If so, a [demonstration](Scenario::is_demonstration) drops its
/// expectations.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Runs {
    Changed,
    Unchanged,
}

/// The profiles (simulated Kafka versions) that will run. Overrides are validated only under these profiles.
#[derive(Clone, Debug)]
pub enum Selection {
    /// The first of the [profiles](Scenario::profiles) of the scenario.
    First,
    /// The listed profiles. An empty list selects all profiles of the scenario.
    Given(Vec<Profile>),
}

impl Selection {
    /// All profiles of the scenario.
    pub(crate) const ALL: Selection = Selection::Given(Vec::new());

    fn among<'a>(&'a self, compared: &'a [Profile]) -> &'a [Profile] {
        match self {
            Selection::First => &compared[..1],
            Selection::Given(profiles) if !profiles.is_empty() => profiles,
            _ => compared,
        }
    }
}

/// A validated scenario: a cluster, its load, its faults and the expected outcome. It can be simulated under each of
/// its [profiles](Scenario::profiles), unless a [`Selection`] names other profiles.
///
/// A scenario consists of [layers](Scenario::layers), which are files and overrides. Each method that adds a layer
/// returns a new scenario. Layers apply in the order of their [`LayerKind`], and within one kind in the order in which
/// they were added.
#[derive(Clone, Debug)]
pub struct Scenario {
    pub(crate) input: ScenarioInput,
    /// The warnings that arose while the layers were merged.
    pub(crate) load_notes: Vec<String>,
    /// The overrides that have no effect, because the file has a more specific value that takes precedence.
    pub(crate) hidden: Vec<UnusedSetting>,
    /// The columns and rows that the runs ignore in CSV files with a producer's send times.
    pub(crate) unused_arrivals: Vec<UnusedSetting>,
    /// The validated file, from which the cluster for each profile is built.
    pub(crate) blueprint: Arc<Blueprint>,
    /// The last cluster that was built during validation, with its profile. Most runs need no other cluster.
    cached_cluster: Option<Arc<(Profile, ClusterSpec)>>,
    /// The profiles in the file's `compare` key, before any overrides.
    written_compare: Vec<Profile>,
    /// The profiles that the file runs without any option: those of `compare`, and those of its own rules.
    own_profiles: Vec<Profile>,
    /// The results of [`Scenario::at`] so far.
    cells: Cells,
    /// The scenario of which this is a [small copy](Scenario::reduced).
    full: Option<Arc<Scenario>>,
}

/// Everything that is needed to load a scenario again with other layers.
#[derive(Clone, Debug)]
pub(crate) struct ScenarioInput {
    pub sources: Sources,
    /// The only layer of a scenario from [`Scenario::with_file`], which has no text in `sources`. The layer's TOML is
    /// generated when it is first needed. `None` for other scenarios.
    generated_layer: Option<OnceLock<[Layer; 1]>>,
    inputs: InputFiles,
    selection: Selection,
    /// `None` without `--properties`.
    settings_files: Option<Arc<dyn SettingsFiles>>,
}

impl Scenario {
    /// The first seed of a scenario without the key `seed`.
    pub const DEFAULT_SEED: u64 = 1;

    /// Returns the user-defined formulas in the scenario's `[[rule]]` tables. Mirrors and share groups compute them.
    pub fn formulas(&self) -> &[Arc<OwnFormula>] {
        &self.blueprint.lag.own_formulas
    }

    /// Checks that every formula named in an expectation is computed. Call this after the last [`Scenario::with_rule`].
    ///
    /// # Errors
    /// If no mirror or share group computes a named formula. The error lists the accepted names.
    pub fn check_formula_names(&self) -> Result<(), LoadError> {
        check_formula_names(&self.blueprint).map_err(|problem| self.input.resolve(problem))
    }

    /// Returns the names for which [`Scenario::check_formula_names`] fails.
    pub fn missing_formulas(&self) -> Vec<&str> {
        let in_use = self.blueprint.lag.formulas_in_use();
        let names =
            self.expectations()
                .iter()
                .filter_map(|expectation| match expectation.subset() {
                    Some(Subset::Formula(name)) => Some(name.as_str()),
                    _ => None,
                });
        names
            .filter(|name| in_use.iter().all(|formula| formula.name() != *name))
            .unique()
            .collect()
    }

    /// Returns the user-defined ISR rules in the scenario's `[[rule]]` tables.
    pub fn rules(&self) -> &[OwnRule] {
        &self.blueprint.rules
    }

    /// Whether the user's files have an expectation or an invariant. No built-in scenario or rule has an invariant.
    pub fn has_users_checks(&self) -> bool {
        let has_own_expectations = !self.is_built_in() && !self.full().expectations().is_empty();
        has_own_expectations || self.file().invariant_names().next().is_some()
    }

    /// Returns the invariants that are checked in runs under `profile`.
    pub fn invariants_under(&self, profile: &Profile) -> Vec<InvariantSpec> {
        self.blueprint.invariants_under(profile)
    }

    /// Returns the profile for `name`, which is a built-in profile, one of the scenario's [rules](Scenario::rules), or
    /// `PROFILE+RULE`.
    ///
    /// # Errors
    /// If the profile or the rule does not exist.
    pub fn profile(&self, name: &str) -> Result<Profile, ProfileError> {
        rules::profile(name, self.rules())
    }

    /// Returns the built-in profile below the custom rule of `profile`, with the scenario's `defects` and `fixed`.
    pub fn without_rule(&self, profile: &Profile) -> Profile {
        // The rule's `base` may have changed the profile, so removing the rule is not enough.
        let name = profile.base_name();
        let built_in: Profile = name
            .parse()
            .expect("the name is that of a built-in profile");
        self.blueprint.with_defects(&built_in)
    }

    /// Selects the profiles under which later overrides are checked.
    #[must_use]
    pub fn select(mut self, selection: Selection) -> Scenario {
        self.input.selection = selection;
        self.cells = Cells::default();
        self
    }

    /// Returns the profiles that the scenario's [`Selection`] chooses. The list is never empty.
    pub fn selected(&self) -> &[Profile] {
        self.input.selection.among(self.profiles())
    }

    /// Whether the scenario's file runs this profile. Otherwise an option such as `--profile` or `--rule` has added it.
    pub fn is_own_profile(&self, profile: &Profile) -> bool {
        self.own_profiles
            .iter()
            .any(|own| own.name() == profile.name())
    }

    /// Whether the scenario was selected from the library by its name.
    pub fn is_built_in(&self) -> bool {
        self.input.sources.own_file().kind == LayerKind::BuiltIn
    }

    /// Whether this is a demonstration: a built-in scenario whose expectations describe only its original runs.
    ///
    /// All built-in scenarios except `rule-trial` are demonstrations. A demonstration drops (does not check) its
    /// expectations if an override changes its runs, and under profiles that it does not compare.
    pub fn is_demonstration(&self) -> bool {
        is_demonstration(self.input.sources.own_file())
    }

    /// Whether this is a [demonstration](Scenario::is_demonstration) that drops its expectations, because of its
    /// overrides or a sweep over `axes`. The axes of the scenario's own `[sweep]` table keep the expectations.
    pub fn drops_expectations<'a>(&self, axes: impl IntoIterator<Item = &'a Axis>) -> bool {
        let is_own = |axis| self.sweep().is_some_and(|sweep| sweep.axes.contains(axis));
        self.has_dropped_expectations()
            || (self.is_demonstration() && !axes.into_iter().all(is_own))
    }

    fn has_dropped_expectations(&self) -> bool {
        self.expectations()
            .iter()
            .any(|expectation| expectation.is_dropped)
    }

    /// Returns its `[sweep]` table, if it has one.
    pub fn sweep(&self) -> Option<&SweepSpec> {
        self.blueprint.sweep.as_ref()
    }

    /// Returns its name in the library, or the name of the file without its extension.
    pub fn name(&self) -> &str {
        let file = self.origin();
        Path::new(file)
            .file_stem()
            .and_then(|stem| stem.to_str())
            .unwrap_or(file)
    }

    fn origin(&self) -> &str {
        &self.input.sources.own_file().file
    }

    /// Returns the scenario's files and overrides, in the order in which they apply. The scenario file comes first.
    pub fn layers(&self) -> &[Layer] {
        match &self.input.generated_layer {
            Some(layer) => layer.get_or_init(|| {
                let text = self.file().to_toml().expect("the values came from TOML");
                [Layer::scenario(self.origin(), &text)]
            }),
            None => &self.input.sources.layers,
        }
    }

    /// Returns the text of the scenario file, without the other layers.
    pub fn source_text(&self) -> &str {
        &self.layers()[0].text
    }

    /// Returns the scenario's input files: CSV files with the times at which a producer sends, and reassignment plans.
    /// Each file is read once, so that all runs of a sweep get the same content.
    pub fn inputs(&self) -> &[InputFile] {
        &self.input.inputs.files
    }

    /// Whether the scenario was loaded with permission to read [input files](Scenario::inputs) outside its folder.
    pub fn allows_outside_files(&self) -> bool {
        self.input.inputs.allow_outside
    }

    /// Returns the values of all layers, merged.
    pub fn file(&self) -> &ScenarioFile {
        &self.blueprint.file
    }

    /// Returns its title, which is not empty.
    pub fn title(&self) -> &str {
        &self.file().title
    }

    /// Returns the virtual time of one run.
    pub fn duration(&self) -> SimDuration {
        self.file().duration.0
    }

    /// Returns the seed of its first run.
    pub fn seed(&self) -> u64 {
        self.file().seed.unwrap_or(Scenario::DEFAULT_SEED)
    }

    /// Returns the time between two samples of the timeline; above 0.
    pub fn sample_every(&self) -> SimDuration {
        self.blueprint.sample_every
    }

    /// Returns the profiles that the scenario compares (its `compare` key). The list is never empty.
    pub fn profiles(&self) -> &[Profile] {
        &self.blueprint.compare
    }

    /// Returns all its `[[expect]]` tables, in the order of the file.
    pub fn expectations(&self) -> &[Expectation] {
        &self.blueprint.expectations
    }

    /// Returns where an expectation is defined, as `file:line`. A scenario from [`Scenario::with_file`] has no lines,
    /// so the result is then a key such as `expect.1`.
    pub fn location_of(&self, expectation: &Expectation) -> String {
        if self.input.is_from_values() {
            return format!("expect.{}", expectation.index() + 1);
        }
        let line = self.input.sources.line(expectation.span);
        format!("{}:{}", self.origin(), line.unwrap_or(0))
    }

    /// Counts the work of a run of `cluster`, which is this scenario's: a step for each send, fetch and timer.
    pub fn steps(&self, cluster: &ClusterSpec) -> f64 {
        crate::build::work::steps(&self.blueprint, cluster)
    }

    /// Returns the cluster under a profile, with all defaults.
    ///
    /// # Errors
    /// If the scenario's settings contradict the defaults of `profile`. This cannot happen for a
    /// [selected](Scenario::selected) profile that was validated when the scenario was loaded.
    pub fn cluster_spec(&self, profile: &Profile) -> Result<ClusterSpec, LoadError> {
        if let Some((checked_profile, spec)) = self.cached_cluster.as_deref()
            && checked_profile == profile
        {
            return Ok(spec.clone());
        }
        self.blueprint
            .cluster(profile)
            .map_err(|problem| self.input.resolve(problem))
    }
}

/// Whether `own_file` is a built-in scenario other than [`RULE_TRIAL`]. See [`Scenario::is_demonstration`].
fn is_demonstration(own_file: &Layer) -> bool {
    let name = Path::new(&own_file.file).file_stem();
    own_file.kind == LayerKind::BuiltIn && name != Some(RULE_TRIAL.as_ref())
}
