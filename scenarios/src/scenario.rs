//! Loading a scenario, and applying overrides to it.
//!
//! An *override* replaces one value of the file, like `--set KEY=VALUE`.
//! A *cell* of a sweep is one value of each varied key.
//! *Recorded files* are CSV files with the times at which a producer sends, and reassignment plans.
//!
//! A [`Scenario`] keeps the texts of its *layers*, which are its files and overrides. To add a layer, it loads all
//! of them again. The expectations of a built-in scenario describe its original runs, so it *drops* them if an
//! override changes those runs.

use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use isrlab_protocol::Profile;
use isrlab_protocol::formula::OwnFormula;
use isrlab_protocol::properties::Property;
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::event::Cause;
use isrlab_sim::history::Violation;
use isrlab_sim::spec::ClusterSpec;
use isrlab_sim::spec::invariant::Invariant;
use isrlab_sim::summary::{MetricId, RunSummary, Subset};
use itertools::Itertools;

use crate::build::rules::{self, OwnRule, ProfileError};
use crate::build::{Blueprint, InputFile, InputFiles, Origin, check_formula_names, supported};
use crate::check_names::CheckNames;
use crate::diagnostic::{LoadError, Problem};
use crate::document::Document;
use crate::expect::{Check, Expectation, ExpectationObserver, Verdict};
use crate::file::ScenarioFile;
use crate::file_kind::FileKind;
use crate::import::{Properties, UnusedSetting};
use crate::layer::{Layer, LayerKind};
use crate::library::{RULE_TRIAL, library};
use crate::read::read_file;
use crate::rule_file::{InvariantFile, RuleFile};
use crate::schema::SchemaNode;
use crate::source::Sources;
use crate::suggest::{nearest, quoted_list};
use crate::sweep::{Axis, SweepSpec};

/// Keys that select or judge the runs of a built-in scenario, and do not change them.
const RUN_KEYS: [&str; 4] = ["allow", "seed", "sample.every", "compare"];

/// The most scenarios that an error suggests, so that it stays short.
const SUGGESTIONS_MAX: usize = 3;

/// A shorter text is a part of too many names to suggest them.
const NAME_PART_BYTES_MIN: usize = 3;

/// The top-level keys whose values `fuzz.random.cluster` replaces.
const DRAWN_KEYS: [&str; 7] = [
    "brokers",
    "broker",
    "topic",
    "producer",
    "consumer",
    "mirror",
    "share-group",
];

/// Whether new layers count as a change of the runs. A changed built-in scenario drops its expectations.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Runs {
    Changed,
    Unchanged,
}

/// The profiles that will run. Overrides are checked only under these.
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

/// A checked scenario. Its cluster can be simulated under each of its [profiles](Scenario::profiles),
/// unless it has a [`Selection`] of other profiles.
///
/// It consists of [layers](Scenario::layers). Each method that adds one returns a new scenario.
/// Layers apply in the order of their [`LayerKind`], and within one kind in the order of the calls.
#[derive(Clone, Debug)]
pub struct Scenario {
    pub(crate) input: Input,
    /// The warnings that arose while the layers were merged.
    pub(crate) load_notes: Vec<String>,
    /// The overrides that a more specific value of the file hides.
    pub(crate) hidden: Vec<UnusedSetting>,
    /// The columns and rows of recorded arrivals that its runs do not use.
    pub(crate) unused_arrivals: Vec<UnusedSetting>,
    /// The validated file, from which the cluster for each profile is built.
    pub(crate) blueprint: Arc<Blueprint>,
    /// The last cluster that loading has checked. Most runs need just this one.
    cached_cluster: Option<Arc<(Profile, ClusterSpec)>>,
    /// The profiles that the file compares, before overrides.
    written_compare: Vec<Profile>,
}

/// Everything that is needed to load a scenario again with other layers.
#[derive(Clone, Debug)]
pub(crate) struct Input {
    pub sources: Sources,
    /// The only layer of a scenario from [`Scenario::with_file`], whose `sources` have no text.
    /// The layer is written when it is first needed. `None` for other scenarios.
    generated_layer: Option<OnceLock<[Layer; 1]>>,
    inputs: InputFiles,
    selection: Selection,
    /// The files of `--properties`, for notes. Runs depend only on the layers.
    pub properties: Arc<Properties>,
}

/// Whether a scenario may read recorded files outside its folder.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OutsideFiles {
    /// A file outside the folder is an error.
    Refuse,
    /// `--allow-outside-files`: the files may be anywhere.
    Allow,
}

impl Scenario {
    /// Reads a scenario from the library or from a file. A reference that exists or looks like a path is a file.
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

    /// Reads a scenario of the library. Unlike a file, it drops its expectations if overrides
    /// change its runs, and under profiles that it does not compare.
    ///
    /// # Errors
    /// If the library has no scenario of that name; the message suggests a similar one.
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

    /// Reads a scenario file. With [`OutsideFiles::Refuse`], recorded files must be in its folder.
    ///
    /// # Errors
    /// If the file cannot be read, is too large, is not UTF-8, or has mistakes.
    pub fn from_path(path: impl AsRef<Path>, outside: OutsideFiles) -> Result<Scenario, LoadError> {
        let path = path.as_ref();
        Scenario::from_path_in(path, path.parent().unwrap_or(path), outside)
    }

    /// Reads a scenario file whose recorded files are in another `folder`. See [`Scenario::from_path`].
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

    /// Reads a scenario from a text. `origin` is its name in messages. If that is a path with a
    /// folder, recorded files are looked up there.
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

        // Rules come first, because a profile may name one. Overrides come last, because the profiles check them.
        let (rules, overrides): (Vec<_>, Vec<_>) = rest
            .iter()
            .cloned()
            .partition(|layer| layer.key().is_none());
        let scenario = load_layer(first.clone(), inputs)?.with_layers(rules)?;
        let profiles: Result<_, _> = profiles.iter().map(|name| scenario.profile(name)).collect();
        let selection = Selection::Given(profiles.map_err(|error| refuse(error.to_string()))?);
        scenario.select(selection).with_layers(overrides)
    }

    /// Checks a scenario that a program has built. `name` stands for its file in messages.
    ///
    /// # Errors
    /// If it has a mistake. Positions refer to the text of [`ScenarioFile::to_toml`].
    pub fn from_values(file: ScenarioFile, name: &str) -> Result<Scenario, LoadError> {
        Scenario::parse(&file.to_toml()?, name)
    }

    /// Checks `file` like [`Scenario::from_values`], but neither writes nor parses a text.
    /// The result has the name and the recorded files of this scenario.
    ///
    /// # Errors
    /// If `file` has a mistake. The error has its key, but no position.
    pub fn with_file(&self, file: ScenarioFile) -> Result<Scenario, LoadError> {
        let input = Input {
            generated_layer: Some(OnceLock::new()),
            ..Input::new(
                Layer::scenario(self.origin(), ""),
                self.input.inputs.clone(),
            )
        };
        let document = Document::check(file.to_value()?, None, SchemaNode::root());
        input.build(document, Origin::File)
    }

    /// Adds a rule, like `--rule`.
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

    /// Returns the formulas among its `[[rule]]` tables.
    pub fn formulas(&self) -> &[Arc<OwnFormula>] {
        &self.blueprint.lag.own_formulas
    }

    /// Checks the formulas that its expectations name. Call it after the last [`Scenario::with_rule`].
    ///
    /// # Errors
    /// If no mirror or share group computes one of them. The error lists the accepted names.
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

    /// Returns the ISR rules among its `[[rule]]` tables.
    pub fn rules(&self) -> &[OwnRule] {
        &self.blueprint.rules
    }

    /// Returns the invariants that the runs under a profile check.
    pub fn invariants_under(&self, profile: &Profile) -> Vec<Invariant> {
        self.blueprint.invariants_under(profile)
    }

    /// Resolves the name of a built-in profile, of one of its [rules](Scenario::rules), or `PROFILE+RULE`.
    ///
    /// # Errors
    /// If the profile or the rule does not exist.
    pub fn profile(&self, name: &str) -> Result<Profile, ProfileError> {
        rules::profile(name, self.rules())
    }

    /// Selects the profiles under which later overrides are checked.
    #[must_use]
    pub fn select(mut self, selection: Selection) -> Scenario {
        self.input.selection = selection;
        self
    }

    /// Returns the profiles of its [`Selection`]; at least one.
    pub fn selected(&self) -> &[Profile] {
        self.input.selection.among(self.profiles())
    }

    /// Overrides the settings of brokers and clients with those in files of Java properties or `KAFKA_*` variables,
    /// in logs, or in the output of `kafka-configs --describe`. A profile ignores the settings that it lacks.
    /// [`Scenario::notes`] lists those that are not used.
    ///
    /// # Errors
    /// If a file cannot be read, has another format, or has no setting that is used. Also if two files have different
    /// values, or if a value is wrong.
    pub fn with_properties(&self, files: &[PathBuf]) -> Result<Scenario, LoadError> {
        let mut properties = Properties::clone(&self.input.properties);
        let check_kind = |path: &Path| FileKind::Settings.check(path);
        properties.read(files, check_kind, self.file(), self.selected())?;
        properties.place_voters(self.file(), &self.blueprint.brokers);
        self.drop_idle_defaults(&mut properties)?;

        let mut scenario = self.with_layers(properties.layers(self.file()))?;
        for note in self.replaced_value_notes(&scenario, &properties) {
            properties.add_note(note);
        }
        scenario.input.properties = Arc::new(properties);
        Ok(scenario)
    }

    /// Leaves out the overrides for the defaults in a dump that do not change the simulated clusters.
    ///
    /// A dump has hundreds of defaults. As overrides, they would get notes, and experiments would try to undo them.
    fn drop_idle_defaults(&self, properties: &mut Properties) -> Result<(), LoadError> {
        let mut defaults = properties.default_layers();
        let entries = self.entries();
        let is_idle = |layers: &[Layer]| layers.iter().all(|layer| self.is_idle(layer, &entries));
        for (name, _) in defaults.extract_if(.., |(_, layers)| is_idle(layers)) {
            properties.drop_layers(&name);
        }
        if defaults.is_empty() {
            return Ok(());
        }

        let mut layers = self.layers_with(properties.layers(self.file()));
        let with_all = self.reload(layers.clone(), Runs::Changed)?;

        // Few defaults matter, so this tries to drop many at a time, and halves a group that has one of the few.
        let mut groups = vec![&defaults[..]];
        while let Some(group) = groups.pop() {
            let mut others = layers.clone();
            others.retain(|layer| group.iter().all(|(_, own)| !own.contains(layer)));
            let without_group = self.reload(others.clone(), Runs::Changed);

            if without_group.is_ok_and(|other| with_all.has_clusters_of(&other)) {
                layers = others;
                for (name, _) in group {
                    properties.drop_layers(name);
                }
            } else if group.len() > 1 {
                let (first, second) = group.split_at(group.len() / 2);
                groups.extend([first, second]);
            }
        }
        Ok(())
    }

    /// Returns the paths of the files of [`Scenario::with_properties`].
    pub fn settings_files(&self) -> &[String] {
        &self.input.properties.files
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

    /// Checks the overrides for a search of random clusters, which draws its own brokers, topics and clients.
    ///
    /// # Errors
    /// If an override changes one of those, and so would have no effect.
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

    /// Whether other layers produce the same runs and have the same `allow`.
    pub(crate) fn runs_like(&self, layers: Vec<Layer>) -> bool {
        // Expectations are not compared. With `Changed`, a built-in scenario loads even if its own no longer fit.
        let Ok(other) = &self.reload(layers, Runs::Changed) else {
            return false;
        };
        let file = self.file();
        let other_file = other.file();

        // In a random cluster, even a default value replaces a random one.
        let is_random = file
            .fuzz
            .as_ref()
            .is_some_and(|fuzz| fuzz.random_cluster == Some(true));
        let has_same_drawable_values = file.settings == other_file.settings
            && file.links == other_file.links
            && file.sample_every == other_file.sample_every
            && file.partition_packets == other_file.partition_packets;
        // With an ISR rule, even `fixed = "none"` replaces the fuzzer's default.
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

    /// Whether its clusters already have the values of these layers, as written or by default.
    pub(crate) fn has_values(&self, added: Vec<Layer>) -> bool {
        let other = self.reload(self.layers_with(added), Runs::Changed);
        other.is_ok_and(|other| self.has_clusters_of(&other))
    }

    /// Whether both scenarios have the same cluster under each selected profile.
    fn has_clusters_of(&self, other: &Scenario) -> bool {
        self.selected()
            .iter()
            .all(|profile| self.cluster_spec(profile) == other.cluster_spec(profile))
    }

    /// Returns the scenario for one cell of a sweep. `point` has each axis with the index of its
    /// value. Earlier overrides stay.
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

    /// Whether its expectations describe only its own runs.
    pub fn is_demonstration(&self) -> bool {
        is_demonstration(self.input.sources.own_file())
    }

    /// Whether this is a demonstration that overrides or `axes` change. Its own `[sweep]` is no change.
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
    fn layers_with(&self, added: impl IntoIterator<Item = Layer>) -> Vec<Layer> {
        let mut layers = self.layers().to_vec();
        layers.extend(added);
        layers.sort_by_key(Layer::kind);
        layers
    }

    /// Adds layers. A built-in scenario keeps its expectations if its runs stay the same.
    fn with_layers(&self, added: impl IntoIterator<Item = Layer>) -> Result<Scenario, LoadError> {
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

    /// Replaces its layers. It keeps the expectations that it has now.
    pub(crate) fn with_other_layers(&self, layers: Vec<Layer>) -> Result<Scenario, LoadError> {
        let runs = if self.has_dropped_expectations() {
            Runs::Changed
        } else {
            Runs::Unchanged
        };
        self.reload(layers, runs)
    }

    /// Loads other layers with the recorded files and the selection of this scenario.
    fn reload(&self, layers: Vec<Layer>, runs: Runs) -> Result<Scenario, LoadError> {
        let origin = if self.is_demonstration() {
            Origin::BuiltIn {
                is_changed: runs == Runs::Changed,
                compare: Some(&self.written_compare),
            }
        } else {
            Origin::File
        };
        let input = Input {
            sources: Sources(layers),
            generated_layer: None,
            ..self.input.clone()
        };
        Ok(Scenario {
            written_compare: self.written_compare.clone(),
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

    /// Returns its files and overrides, in the order in which they apply. The first is its own file.
    pub fn layers(&self) -> &[Layer] {
        match &self.input.generated_layer {
            Some(layer) => layer.get_or_init(|| {
                let text = self.file().to_toml().expect("the values came from TOML");
                [Layer::scenario(self.origin(), &text)]
            }),
            None => &self.input.sources.0,
        }
    }

    /// Returns the text of its own file, without the other layers.
    pub fn source_text(&self) -> &str {
        &self.layers()[0].text
    }

    /// Returns the recorded files that it reads. Each is read once, so that all cells of a sweep get the
    /// same content.
    pub fn inputs(&self) -> &[InputFile] {
        &self.input.inputs.files
    }

    /// Whether [`Scenario::load`] has allowed recorded files outside its folder.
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
    /// The text compares only those profiles, and has only the expectations that apply.
    /// It allows the violations that dropped ones expected.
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

        // Profiles may keep different settings. Look for one whose settings reproduce the clusters of all.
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

    /// Limits the `[[expect]]` tables in a copy of its file to the selected profiles, and removes those that
    /// apply to none.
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

    /// Returns the key `allow` for a copy without expectations. It adds the violations that they
    /// expect under the selected profiles.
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

    /// Returns the seed of its first run; 1 by default.
    pub fn seed(&self) -> u64 {
        self.file().seed.unwrap_or(1)
    }

    /// Returns the time between two samples of the timeline; above 0.
    pub fn sample_every(&self) -> SimDuration {
        self.blueprint.sample_every
    }

    /// Returns the profiles that it compares; at least one.
    pub fn profiles(&self) -> &[Profile] {
        &self.blueprint.compare
    }

    /// Returns all its `[[expect]]` tables, in the order of the file.
    pub fn expectations(&self) -> &[Expectation] {
        &self.blueprint.expectations
    }

    /// Returns `file:line` of one of its expectations; after [`Scenario::with_file`], a key such as `expect.1`.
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
    /// If the scenario's settings contradict the defaults of the profile. Never for one of
    /// [`Scenario::profiles`], unless other profiles are selected.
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

    /// Whether the scenario expects a violation of this run under `profile`. An expectation counts even if
    /// a built-in scenario has dropped it.
    ///
    /// One defect often violates several properties. So a violation also counts as expected if an
    /// expected violation has the same known cause. The exception: the settings allow the expected
    /// violation (`allowed_by`), but not this one. An expected risk (`candidates-complete`) implies no harm.
    pub fn expects(&self, profile: &Profile, violation: &Violation, summary: &RunSummary) -> bool {
        let is_expected = |violation: &Violation| {
            self.in_force(profile, summary)
                .any(|expectation| expectation.expects(violation))
        };
        if is_expected(violation) || self.expects_loss(profile, violation, summary) {
            return true;
        }
        if violation.cause == Cause::Unknown {
            return false;
        }

        let implies = |other: &Violation| {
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

    /// Whether the settings allow a violation, and expectations require a loss of the records that it affects.
    fn expects_loss(&self, profile: &Profile, violation: &Violation, summary: &RunSummary) -> bool {
        if violation.allowed_by.is_none() {
            return false;
        }

        let expecting = self
            .in_force(profile, summary)
            .filter(|expectation| expectation.expects_loss());
        let subsets: Option<Vec<&Subset>> = expecting.map(Expectation::subset).collect();
        // An expectation without a subject is about all records.
        subsets.is_none_or(|subsets| Subset::own_loss(&subsets, violation, &summary.history))
    }

    /// Returns the expectations under this profile whose `given` certainly holds in the run.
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
            .any(|expectation| matches!(&expectation.check, Check::ViolatesInvariant(invariant) if invariant == name))
    }

    /// Whether an expectation says that records fail in this run, as `records_failed >= 1` does.
    pub fn expects_failed_records(&self, profile: &Profile, summary: &RunSummary) -> bool {
        self.in_force(profile, summary)
            .any(|expectation| match &expectation.check {
                Check::Metrics { condition, .. } => condition.requires_any(MetricId::FAILURES),
                _ => false,
            })
    }

    /// Returns a metric that meets a limit only because it was read at the end of the load, while it was still
    /// rising.
    pub fn rising_metric(&self, profile: &Profile, summary: &RunSummary) -> Option<MetricId> {
        self.in_force(profile, summary)
            .filter(|expectation| expectation.applies_to(profile))
            .find_map(|expectation| match &expectation.check {
                Check::Metrics {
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
    ) -> Vec<Verdict> {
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

/// Whether a scenario's own file is a built-in one, other than [`RULE_TRIAL`].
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
    Input::new(first, inputs).load(origin)
}

impl Input {
    fn new(first: Layer, inputs: InputFiles) -> Self {
        Input {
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

    /// Converts a problem to an error. Values that a program has built have no position to show.
    fn resolve(&self, problem: Problem) -> LoadError {
        let mut error = problem.resolve(&self.sources);
        if self.is_from_values() {
            error.0.position = None;
            error.0.snippet = None;
        }
        error
    }

    fn load(self, origin: Origin<'_>) -> Result<Scenario, LoadError> {
        let document = Document::read(&self.sources, SchemaNode::root());
        self.build(document, origin)
    }

    /// Resolves the names and defaults of a document, and checks its cluster under each selected profile.
    fn build(
        mut self,
        document: Result<Document<ScenarioFile>, Problem>,
        origin: Origin<'_>,
    ) -> Result<Scenario, LoadError> {
        let Document {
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
            blueprint: Arc::new(blueprint),
        })
    }
}

/// Suggests a file with this stem, a similar name, and names that contain it.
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
