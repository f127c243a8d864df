//! Loads a [`Scenario`], and applies overrides such as `--set KEY=VALUE` to it.
//!
//! A scenario keeps the text of each [`Layer`], which is a file or an override. To add a layer, it loads all layers
//! again.

pub(crate) mod changes;
pub(crate) mod file_kind;
pub(crate) mod keys;
pub(crate) mod rule_file;
mod settings_files;

use std::path::Path;
use std::sync::{Arc, OnceLock};

use isrlab_protocol::Profile;
use isrlab_protocol::formula::OwnFormula;
use isrlab_protocol::properties::Property;
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::event::Cause;
use isrlab_sim::history::PartitionViolation;
use isrlab_sim::spec::ClusterSpec;
use isrlab_sim::spec::invariant::InvariantSpec;
use isrlab_sim::summary::{MetricId, RunSummary, Subset};
use itertools::Itertools;

use crate::allow::check_names::CheckNames;
use crate::allow::unused::UnusedSetting;
use crate::build::rules::{self, OwnRule, ProfileError};
use crate::build::{Blueprint, InputFile, InputFiles, Origin, check_formula_names, supported};
use crate::document::ScenarioDocument;
use crate::expect::{Expectation, ExpectationObserver, ExpectationResult, ExpectationTest};
use crate::file::ScenarioFile;
use crate::file::schema::SchemaNode;
use crate::import::Properties;
use crate::library::{RULE_TRIAL, library};
use crate::scenario::file_kind::FileKind;
use crate::scenario::rule_file::{InvariantFile, RuleFile};
use crate::sweep::{Axis, SweepSpec};
use crate::text::diagnostic::{LoadError, Problem};
use crate::text::layer::{Layer, LayerKind};
use crate::text::read::read_file;
use crate::text::source::Sources;
use crate::text::suggest::{nearest, quoted_list};

/// Keys that only select, sample or judge runs. Overriding them keeps the expectations of a built-in scenario.
const RUN_KEYS: [&str; 4] = ["allow", "seed", "sample.every", "compare"];

/// The maximum number of scenario names that an error suggests, so that the message stays short.
const SUGGESTIONS_MAX: usize = 3;

/// The minimum length of an unknown name for suggesting the scenarios that contain it. Shorter names match too many.
const NAME_PART_BYTES_MIN: usize = 3;

/// The top-level keys that the fuzzer replaces with random values if `fuzz.random.cluster` is set.
const DRAWN_KEYS: [&str; 7] = [
    "brokers",
    "broker",
    "topic",
    "producer",
    "consumer",
    "mirror",
    "share-group",
];

/// Whether new layers change what is simulated. If so, a [demonstration](Scenario::is_demonstration) drops its
/// expectations.
#[derive(Clone, Copy, PartialEq, Eq)]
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
    /// The settings from `--properties`, kept for the notes to the user. Runs depend only on the layers.
    pub properties: Arc<Properties>,
}

/// Whether a scenario may read [input files](Scenario::inputs) outside its own folder.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OutsideFiles {
    /// A file outside the folder is an error.
    Refuse,
    /// `--allow-outside-files`: the files may be anywhere.
    Allow,
}

impl Scenario {
    /// The first seed of a scenario without the key `seed`.
    pub const DEFAULT_SEED: u64 = 1;

    /// Reads a built-in scenario or a scenario file. `reference` is treated as a file if it is not a built-in name, and
    /// either exists on disk or looks like a path.
    ///
    /// # Errors
    /// As for [`Scenario::from_library`] and [`Scenario::from_path`].
    pub fn load(reference: &str, outside: OutsideFiles) -> Result<Scenario, LoadError> {
        let in_library = library().iter().any(|entry| entry.name == reference);
        let looks_like_path = reference.contains(['/', '\\']) || reference.ends_with(".toml");
        if in_library || !(looks_like_path || Path::new(reference).exists()) {
            Scenario::from_library(reference)
        } else {
            Scenario::from_path(reference, outside)
        }
    }

    /// Reads a built-in scenario. See [`Scenario::is_demonstration`] for when its expectations apply.
    ///
    /// # Errors
    /// If no built-in scenario has that name. The message suggests similar names.
    pub fn from_library(name: &str) -> Result<Scenario, LoadError> {
        let Some(entry) = library().iter().find(|entry| entry.name == name) else {
            return Err(LoadError::in_file(
                name,
                "no scenario has this name",
                suggest_library_name(name),
            ));
        };
        let layer = Layer::new(
            LayerKind::BuiltIn,
            &format!("library/{name}.toml"),
            entry.text,
        );
        load_layer(layer, InputFiles::default())
    }

    /// Reads a scenario file. With [`OutsideFiles::Refuse`], its [input files](Scenario::inputs) must be in its folder.
    ///
    /// # Errors
    /// If the file cannot be read, is too large, is not UTF-8, or has mistakes.
    pub fn from_path(path: impl AsRef<Path>, outside: OutsideFiles) -> Result<Scenario, LoadError> {
        let path = path.as_ref();
        Scenario::from_path_in(path, path.parent().unwrap_or(path), outside)
    }

    /// Like [`Scenario::from_path`], but looks for the [input files](Scenario::inputs) in `folder`.
    ///
    /// # Errors
    /// As for [`Scenario::from_path`].
    pub fn from_path_in(
        path: &Path,
        folder: &Path,
        outside: OutsideFiles,
    ) -> Result<Scenario, LoadError> {
        let inputs = InputFiles {
            folder: Some(folder.to_owned()),
            allow_outside: outside == OutsideFiles::Allow,
            ..InputFiles::default()
        };
        read_file(path, "a scenario file", suggest_library_name)
            .and_then(|text| {
                load_layer(Layer::scenario(&path.display().to_string(), &text), inputs)
            })
            .map_err(|error| FileKind::Scenario.explain(path, error))
    }

    /// Parses a scenario from TOML text. `origin` names the text in messages. If `origin` is a path with a folder,
    /// [input files](Scenario::inputs) are looked up in that folder.
    ///
    /// # Errors
    /// If the text has a mistake.
    pub fn parse(text: &str, origin: &str) -> Result<Scenario, LoadError> {
        let folder = Path::new(origin)
            .parent()
            .filter(|folder| !folder.as_os_str().is_empty());
        let inputs = InputFiles {
            folder: folder.map(Path::to_owned),
            ..InputFiles::default()
        };
        load_layer(Layer::scenario(origin, text), inputs)
    }

    /// Restores a scenario from its [layers](Scenario::layers), its [inputs](Scenario::inputs) and
    /// the names of its [selected](Scenario::selected) profiles. It reads no file.
    ///
    /// # Errors
    /// If the first layer is not a scenario, a layer has a mistake, or a profile does not exist.
    pub fn from_layers(
        layers: &[Layer],
        files: Vec<InputFile>,
        profiles: &[String],
    ) -> Result<Scenario, LoadError> {
        let refuse = |message: String| LoadError::in_file("scenario", message, None);
        let (first, rest) = layers
            .split_first()
            .filter(|(first, _)| first.kind.is_scenario())
            .ok_or_else(|| refuse("its first layer is not a scenario".into()))?;
        let inputs = InputFiles {
            files,
            ..InputFiles::default()
        };

        // Load rules first, because a profile's name may refer to a rule. Apply overrides last, because they are
        // validated under the selected profiles.
        let (rules, overrides): (Vec<_>, Vec<_>) = rest
            .iter()
            .cloned()
            .partition(|layer| layer.key().is_none());
        let scenario = load_layer(first.clone(), inputs)?.with_layers(rules)?;
        let profiles: Result<_, _> = profiles.iter().map(|name| scenario.profile(name)).collect();
        let selection = Selection::Given(profiles.map_err(|error| refuse(error.to_string()))?);
        scenario.select(selection).with_layers(overrides)
    }

    /// Validates a scenario that was built in code. Messages use `name` as its file name.
    ///
    /// # Errors
    /// If it has a mistake. Positions refer to the text of [`ScenarioFile::to_toml`].
    pub fn from_values(file: ScenarioFile, name: &str) -> Result<Scenario, LoadError> {
        Scenario::parse(&file.to_toml()?, name)
    }

    /// Validates `file` like [`Scenario::from_values`], but without converting it to TOML and back. The new scenario
    /// keeps this scenario's name and [input files](Scenario::inputs).
    ///
    /// # Errors
    /// If `file` has a mistake. The error has its key, but no position.
    pub fn with_file(&self, file: ScenarioFile) -> Result<Scenario, LoadError> {
        let input = ScenarioInput {
            generated_layer: Some(OnceLock::new()),
            ..ScenarioInput::new(
                Layer::scenario(self.origin(), ""),
                self.input.inputs.clone(),
            )
        };
        let document = ScenarioDocument::check(file.to_value()?, None, SchemaNode::root());
        input.build(document, Origin::File)
    }

    /// Adds a user-defined ISR rule or formula, like `--rule`.
    ///
    /// # Errors
    /// If the scenario has a rule or an invariant with the same name.
    pub fn with_rule(&self, rule: &RuleFile) -> Result<Scenario, LoadError> {
        self.with_layers([rule.layer.clone()])
    }

    /// Adds the invariants of a file, like `--invariants`.
    ///
    /// # Errors
    /// If the file cannot be read, has a mistake, or repeats the name of an invariant.
    pub(crate) fn with_invariants(&self, path: &str) -> Result<Scenario, LoadError> {
        self.with_layers([InvariantFile::load(path, &self.blueprint.faults)?.layer])
    }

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
        let has_own_expectations = !self.is_built_in() && !self.expectations().is_empty();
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

    /// Replaces values, like `--set KEY=VALUE`. Earlier overrides stay. Values need no quotes.
    ///
    /// # Errors
    /// If a key cannot be set, or if the scenario has mistakes with the new value.
    pub fn with_overrides<T: AsRef<str>>(
        &self,
        overrides: &[(T, T)],
    ) -> Result<Scenario, LoadError> {
        let layer = |(key, value): &(T, T)| {
            Layer::of_override(LayerKind::Set, key.as_ref(), value.as_ref())
        };
        self.with_layers(overrides.iter().map(layer))
    }

    /// Checks the overrides for fuzzing with `fuzz.random.cluster`, which generates its own brokers, topics and
    /// clients.
    ///
    /// # Errors
    /// If an override changes a broker, a topic or a client, because the fuzzer would discard that change.
    pub fn refuse_overrides_of_drawn_tables(&self) -> Result<(), LoadError> {
        let root = &self.blueprint.root;
        let drawn = DRAWN_KEYS.into_iter().filter(|key| root.has(key));
        let Some(span) = drawn
            .flat_map(|key| root.entry(key).override_spans())
            .next()
        else {
            return Ok(());
        };

        let key = self.input.sources.layer(span).key().unwrap_or_default();
        let message = "has no effect, because the search draws random brokers, topics and clients";
        let accepted = "this key in a search of your own scenario, without fuzz.random.cluster";
        let problem = Problem::new(span, key, message).accepted(accepted);
        Err(self.input.resolve(problem))
    }

    /// Whether a scenario made of `layers` would have the same runs as this scenario, and allow the same violations.
    pub(crate) fn runs_like(&self, layers: Vec<Layer>) -> bool {
        // Expectations are not compared. `Runs::Changed` drops a built-in scenario's expectations, so it loads even if
        // they no longer fit the new layers.
        let Ok(other) = &self.reload(layers, Runs::Changed) else {
            return false;
        };
        let file = self.file();
        let other_file = other.file();

        // If the fuzzer generates the cluster, even setting a key to its default is a change, because the key would
        // otherwise get a random value.
        let is_random = file
            .fuzz
            .as_ref()
            .is_some_and(|fuzz| fuzz.random_cluster == Some(true));
        let has_same_drawable_values = file.settings == other_file.settings
            && file.links == other_file.links
            && file.sample_every == other_file.sample_every
            && file.partition_packets == other_file.partition_packets;
        // With a user-defined ISR rule, the fuzzer has its own default for `fixed`. So even `fixed = "none"` is a
        // change.
        let has_rule = !self.rules().is_empty();
        self.seed() == other.seed()
            && self.sample_every() == other.sample_every()
            && self.profiles() == other.profiles()
            && file.allow == other_file.allow
            && file.open_ended.unwrap_or_default() == other_file.open_ended.unwrap_or_default()
            && file.fuzz == other_file.fuzz
            && (!is_random || has_same_drawable_values)
            && (!has_rule || file.fixed.is_empty() == other_file.fixed.is_empty())
            && self.has_clusters_of(other)
    }

    /// Whether both scenarios have the same cluster under each selected profile.
    pub(crate) fn has_clusters_of(&self, other: &Scenario) -> bool {
        self.selected()
            .iter()
            .all(|profile| self.cluster_spec(profile) == other.cluster_spec(profile))
    }

    /// Returns the scenario for one cell of a sweep, which is one value for each varied key. `point` pairs each
    /// [`Axis`] with the index of its value. Earlier overrides stay.
    ///
    /// # Errors
    /// If a key cannot be set, or if the scenario has mistakes with the values.
    ///
    /// # Panics
    /// If an axis has no value with that index.
    pub fn at(&self, point: &[(&Axis, usize)]) -> Result<Scenario, LoadError> {
        let layers = point.iter().map(|(axis, value)| {
            Layer::of_override(LayerKind::Vary, axis.key(), axis.values()[*value].text())
        });
        let runs = if self.drops_expectations(point.iter().map(|(axis, _)| *axis)) {
            Runs::Changed
        } else {
            Runs::Unchanged
        };
        self.reload(self.layers_with(layers), runs)
    }

    /// Returns the index of the value of `axis` that the scenario has without a sweep.
    /// Returns `None` unless exactly one value leaves its runs unchanged.
    pub fn own_value(&self, axis: &Axis) -> Option<usize> {
        let unchanged = axis.values().iter().positions(|value| {
            let layer = Layer::of_override(LayerKind::Vary, axis.key(), value.text());
            self.runs_like(self.layers_with([layer]))
        });
        unchanged.exactly_one().ok()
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

    /// Returns the current and the `added` layers, in the order in which they apply.
    pub(crate) fn layers_with(&self, added: impl IntoIterator<Item = Layer>) -> Vec<Layer> {
        let mut layers = self.layers().to_vec();
        layers.extend(added);
        layers.sort_by_key(Layer::kind);
        layers
    }

    /// Adds layers. A built-in scenario keeps its expectations if its runs stay the same.
    pub(crate) fn with_layers(
        &self,
        added: impl IntoIterator<Item = Layer>,
    ) -> Result<Scenario, LoadError> {
        let layers = self.layers_with(added);
        let keeps_runs = |layer: &Layer| layer.key().is_none_or(|key| RUN_KEYS.contains(&key));
        if self.is_demonstration() && !layers.iter().all(keeps_runs) {
            let changed = self.reload(layers.clone(), Runs::Changed)?;
            // An override that repeats a value or a default is no change.
            let unchanged = layers.iter().filter(|layer| keeps_runs(layer)).cloned();
            if !changed.runs_like(unchanged.collect()) {
                return Ok(changed);
            }
        }
        self.reload(layers, Runs::Unchanged)
    }

    /// Replaces all layers. Dropped expectations stay dropped, and active expectations stay active.
    pub(crate) fn with_other_layers(&self, layers: Vec<Layer>) -> Result<Scenario, LoadError> {
        let runs = if self.has_dropped_expectations() {
            Runs::Changed
        } else {
            Runs::Unchanged
        };
        self.reload(layers, runs)
    }

    /// Loads a scenario from `layers`, and reuses this scenario's input files and selected profiles.
    pub(crate) fn reload(&self, layers: Vec<Layer>, runs: Runs) -> Result<Scenario, LoadError> {
        let origin = if self.is_demonstration() {
            Origin::BuiltIn {
                is_changed: runs == Runs::Changed,
                compare: Some(&self.written_compare),
            }
        } else {
            Origin::File
        };
        let input = ScenarioInput {
            sources: Sources(layers),
            generated_layer: None,
            ..self.input.clone()
        };
        Ok(Scenario {
            written_compare: self.written_compare.clone(),
            own_profiles: self.own_profiles.clone(),
            ..input.load(origin)?
        })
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
            None => &self.input.sources.0,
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

    /// Returns the merged values, without the settings of `--properties` that the profile lacks.
    pub fn file_under(&self, profile: &Profile) -> ScenarioFile {
        let mut file = self.file().clone();
        file.settings = file
            .settings
            .map(|_| supported::settings_under(&self.blueprint, profile));
        file
    }

    /// Merges its layers into one TOML text that has the same runs under the selected profiles.
    ///
    /// The text lists only the selected profiles in `compare`, and keeps only the expectations that apply. If
    /// expectations were dropped, the violations that they expected are added to `allow`.
    ///
    /// # Errors
    /// If only some of the profiles have a setting of `--properties`. A file cannot express that.
    pub fn merged_text(&self) -> Result<String, LoadError> {
        let mut file = self.file().clone();
        let profiles = self.selected();
        file.compare = profiles
            .iter()
            .map(|profile| profile.name().into())
            .collect();
        if self.has_dropped_expectations() {
            file.allow = self.allowed_without_expectations();
        }

        self.retain_applying_expectations(&mut file);

        // Each profile ignores the `--properties` settings that its version lacks. Look for a profile whose remaining
        // settings reproduce the cluster of every selected profile.
        let has_same_cluster = |merged: &Scenario, name: &str| {
            merged
                .profile(name)
                .is_ok_and(|profile| merged.cluster_spec(&profile) == self.cluster_spec(&profile))
        };
        for candidate in profiles {
            file.settings = self.file_under(candidate).settings;
            if let Ok(merged) = self.with_file(file.clone())
                && profiles
                    .iter()
                    .all(|profile| has_same_cluster(&merged, profile.name()))
            {
                return file.to_toml();
            }
        }

        let message = "only some of the profiles have these settings, so one text cannot hold them";
        Err(LoadError::in_file(
            self.name(),
            message,
            Some("choose one with --profile".into()),
        ))
    }

    /// Restricts each `[[expect]]` table in `file`, a copy of the scenario's file, to the selected profiles. Removes
    /// the tables that apply to no selected profile.
    fn retain_applying_expectations(&self, file: &mut ScenarioFile) {
        let tables = std::mem::take(&mut file.expectations);
        for (mut table, expectation) in tables.into_iter().zip(self.expectations()) {
            let applying = self
                .selected()
                .iter()
                .filter(|profile| expectation.applies_to(profile));
            let under: Vec<_> = applying.map(|profile| profile.name().into()).collect();
            if under.is_empty() {
                continue;
            }

            let is_for_all_profiles = expectation.profiles().is_empty();
            if !is_for_all_profiles {
                table.under = under;
            }
            file.expectations.push(table);
        }
    }

    /// Returns the value of `allow` for a copy of the scenario that has no expectations: the current value, plus the
    /// violations that the expectations predict under the selected profiles.
    pub fn allowed_without_expectations(&self) -> Vec<String> {
        let names = CheckNames::of_scenario(self.file());
        let expected = self
            .expectations()
            .iter()
            .filter(|expectation| {
                self.selected()
                    .iter()
                    .any(|profile| expectation.is_under(profile))
            })
            .filter_map(Expectation::allowed_name)
            .filter(|name| names.check_allowed(name).is_ok());
        self.file()
            .allow
            .iter()
            .cloned()
            .chain(expected)
            .unique()
            .collect()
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
        let position = self.input.sources.position(expectation.span);
        format!(
            "{}:{}",
            self.origin(),
            position.map_or(0, |position| position.line)
        )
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

    /// Whether the scenario expects `violation`, which occurred in the run that `summary` describes. An expectation
    /// counts even if a [demonstration](Scenario::is_demonstration) has dropped it.
    ///
    /// One Kafka bug often violates several properties. So `violation` also counts as expected if the run has an
    /// expected violation with the same known cause. There are two exceptions:
    ///
    /// - A violation that a setting such as `acks=1` allows (`allowed_by`) does not excuse a broken guarantee.
    /// - A violation of `candidates-complete` only shows a risk of data loss, so it excuses no other violation.
    pub fn expects(
        &self,
        profile: &Profile,
        violation: &PartitionViolation,
        summary: &RunSummary,
    ) -> bool {
        let is_expected = |violation: &PartitionViolation| {
            self.in_force(profile, summary)
                .any(|expectation| expectation.expects(violation))
        };
        if is_expected(violation) || self.expects_loss(profile, violation, summary) {
            return true;
        }
        if violation.cause == Cause::Unknown {
            return false;
        }

        let implies = |other: &PartitionViolation| {
            other.cause == violation.cause
                && other.property != Property::CandidatesComplete
                && (other.allowed_by.is_none() || violation.allowed_by.is_some())
        };
        summary
            .history
            .violations
            .iter()
            .any(|other| implies(other) && is_expected(other))
    }

    /// Whether a setting such as `acks=1` allows `violation`, and the scenario expects to lose the affected records.
    fn expects_loss(
        &self,
        profile: &Profile,
        violation: &PartitionViolation,
        summary: &RunSummary,
    ) -> bool {
        if violation.allowed_by.is_none() {
            return false;
        }

        let expecting = self
            .in_force(profile, summary)
            .filter(|expectation| expectation.expects_loss());
        let subsets: Option<Vec<&Subset>> = expecting.map(Expectation::subset).collect();
        // An expectation that names no subset of the records covers all records.
        subsets.is_none_or(|subsets| Subset::own_loss(&subsets, violation, &summary.history))
    }

    /// Returns the expectations for `profile` whose preconditions (the `given` key) are all proven by the run.
    fn in_force(
        &self,
        profile: &Profile,
        summary: &RunSummary,
    ) -> impl Iterator<Item = &Expectation> {
        self.expectations().iter().filter(move |expectation| {
            expectation.is_under(profile)
                && expectation
                    .given
                    .iter()
                    .all(|condition| condition.is_proven(summary))
        })
    }

    /// Whether the scenario expects this run to violate the invariant `name`. See [`Scenario::expects`].
    pub fn expects_invariant(&self, profile: &Profile, name: &str, summary: &RunSummary) -> bool {
        self.in_force(profile, summary)
            .any(|expectation| matches!(&expectation.check, ExpectationTest::ViolatesInvariant(invariant) if invariant == name))
    }

    /// Whether the scenario demonstrates a violation under some profile, even if it has dropped that expectation.
    pub fn expects_a_violation(&self) -> bool {
        let mut expectations = self.expectations().iter();
        expectations.any(Expectation::expects_a_violation)
    }

    /// Whether an expectation says that records fail in this run, as `records_failed >= 1` does.
    pub fn expects_failed_records(&self, profile: &Profile, summary: &RunSummary) -> bool {
        self.in_force(profile, summary)
            .any(|expectation| match &expectation.check {
                ExpectationTest::Metrics { condition, .. } => {
                    condition.requires_any(MetricId::FAILURES)
                }
                _ => false,
            })
    }

    /// Returns a metric that meets an expectation's limit only because it was read when the load ended, although it
    /// kept rising afterwards.
    pub fn rising_metric(&self, profile: &Profile, summary: &RunSummary) -> Option<MetricId> {
        self.in_force(profile, summary)
            .filter(|expectation| expectation.applies_to(profile))
            .find_map(|expectation| match &expectation.check {
                ExpectationTest::Metrics {
                    condition,
                    subset: None,
                } => condition.rising_metric(summary),
                _ => None,
            })
    }

    /// Checks the expectations that apply to `profile` after a run that `observer` watched.
    pub fn evaluate(
        &self,
        profile: &Profile,
        observer: &ExpectationObserver,
        summary: &RunSummary,
    ) -> Vec<ExpectationResult> {
        let applying = self
            .expectations()
            .iter()
            .filter(|expectation| expectation.applies_to(profile));
        applying
            .map(|expectation| expectation.evaluate(summary, observer))
            .collect()
    }
}

impl ExpectationObserver {
    /// Returns an observer for one run of `scenario` under `profile`.
    pub fn new(scenario: &Scenario, profile: &Profile) -> Self {
        Self::for_expectations(
            scenario.expectations(),
            profile,
            SimTime::ZERO + scenario.duration(),
        )
    }
}

/// Whether `own_file` is a built-in scenario other than [`RULE_TRIAL`]. See [`Scenario::is_demonstration`].
fn is_demonstration(own_file: &Layer) -> bool {
    let name = Path::new(&own_file.file).file_stem();
    own_file.kind == LayerKind::BuiltIn && name != Some(RULE_TRIAL.as_ref())
}

/// Loads a scenario that consists only of its own file.
fn load_layer(first: Layer, inputs: InputFiles) -> Result<Scenario, LoadError> {
    let origin = if is_demonstration(&first) {
        Origin::BuiltIn {
            is_changed: false,
            compare: None,
        }
    } else {
        Origin::File
    };
    ScenarioInput::new(first, inputs).load(origin)
}

impl ScenarioInput {
    fn new(first: Layer, inputs: InputFiles) -> Self {
        ScenarioInput {
            sources: Sources(vec![first]),
            generated_layer: None,
            inputs,
            selection: Selection::ALL,
            properties: Arc::default(),
        }
    }

    /// Whether the scenario comes from [`Scenario::with_file`], so that its values have no positions.
    pub(crate) fn is_from_values(&self) -> bool {
        self.generated_layer.is_some()
    }

    /// Converts a problem to an error with its position in the file. A scenario built in code has no position to show.
    fn resolve(&self, problem: Problem) -> LoadError {
        let mut error = problem.resolve(&self.sources);
        if self.is_from_values() {
            error.0.position = None;
            error.0.snippet = None;
        }
        error
    }

    fn load(self, origin: Origin<'_>) -> Result<Scenario, LoadError> {
        let document = ScenarioDocument::read(&self.sources, SchemaNode::root());
        self.build(document, origin)
    }

    /// Resolves the names and defaults of a document, and checks its cluster under each selected profile.
    fn build(
        mut self,
        document: Result<ScenarioDocument<ScenarioFile>, Problem>,
        origin: Origin<'_>,
    ) -> Result<Scenario, LoadError> {
        let ScenarioDocument {
            file,
            root,
            notes,
            imported_keys,
            hidden,
        } = document.map_err(|problem| self.resolve(problem))?;

        let blueprint = Blueprint::new(file, root, imported_keys, &mut self.inputs, origin);
        let unused_arrivals = std::mem::take(&mut self.inputs.unused);
        let resolve = |problem| self.resolve(problem);
        let blueprint = blueprint.map_err(resolve)?;
        supported::check_properties(&blueprint).map_err(resolve)?;

        let mut cached_cluster = None;
        for profile in self.selection.among(&blueprint.compare) {
            let spec = blueprint.cluster(profile).map_err(resolve)?;
            cached_cluster = Some(Arc::new((profile.clone(), spec)));
        }

        Ok(Scenario {
            input: self,
            cached_cluster,
            load_notes: notes,
            hidden,
            unused_arrivals,
            written_compare: blueprint.listed.clone(),
            own_profiles: blueprint.compare.clone(),
            blueprint: Arc::new(blueprint),
        })
    }
}

/// Returns the hint for an unknown scenario name. It suggests the file `NAME.toml` if that exists, and the built-in
/// names that contain `name`, or else the most similar built-in name.
fn suggest_library_name(name: &str) -> Option<String> {
    let file = format!("{name}.toml");
    let names = || library().iter().map(|entry| entry.name);

    let mut similar: Vec<&str> = Vec::new();
    if name.len() >= NAME_PART_BYTES_MIN {
        let containing = names().filter(|known| known.contains(name));
        similar = containing.take(SUGGESTIONS_MAX).collect();
    }
    if similar.is_empty() {
        similar.extend(nearest(name, names()));
    }
    if Path::new(&file).is_file() {
        similar.insert(0, &file);
    }

    Some(match similar[..] {
        [] => "`isrlab list` shows all scenarios".into(),
        _ => format!("did you mean {}?", quoted_list(&similar)),
    })
}
