//! Loading a scenario, and applying overrides to it.
//!
//! An *override* replaces one value of the file, like `--set KEY=VALUE`. "As written" means that
//! overrides have not changed the cluster. A *cell* of a sweep is one value of each varied key.
//! *Recorded files* are CSV files with the times at which a producer sends, and reassignment plans.

use std::collections::HashSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use isrlab_sim::cluster::RunSummary;
use isrlab_sim::cluster::spec::ClusterSpec;
use isrlab_sim::engine::SimDuration;
use isrlab_sim::history::{Cause, Findings, Violation};
use isrlab_sim::invariant::Invariant;
use isrlab_sim::protocol::Profile;

use crate::build::rules::{self, OwnRule, ProfileError};
use crate::build::{self, Blueprint, InputFile, Recordings, Scope};
use crate::diagnostic::LoadError;
use crate::document::Document;
use crate::expect::{self, Check, Expectation, ExpectationObserver, RunLength, Verdict};
use crate::file::{self, ExpectationScope, Rate, ScenarioFile, array_of_tables};
use crate::file_kind::FileKind;
use crate::library::library;
use crate::properties::{
    Properties, UnusedSetting, concerns_replication, setting_key, to_kafka_settings,
};
use crate::read::read_file;
use crate::rule_file::{InvariantFile, RuleFile};
use crate::schema::SchemaNode;
use crate::source::Sources;
use crate::suggest::did_you_mean;
use crate::sweep::{Axis, Cells, SweepSpec};

/// Keys that can be set without changing the cluster that the expectations were written for.
const RUN_KEYS: [&str; 5] = [
    "seed",
    "sample.every",
    "duration",
    "compare",
    "expectations.scope",
];

/// The profiles that will run. Overrides are checked only under these.
#[derive(Clone, Debug, Default)]
pub enum Selection {
    /// All [profiles](Scenario::profiles) of the scenario.
    #[default]
    Compared,
    /// Its first profile.
    First,
    /// These profiles; all of the scenario if there are none.
    Given(Vec<Profile>),
}

impl Selection {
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
#[derive(Clone, Debug)]
pub struct Scenario {
    input: Input,
    overrides: Vec<(String, String)>,
    /// Warnings about the overrides; see [`Scenario::notes`].
    notes: Vec<String>,
    /// The overrides that a more specific value of the file hides.
    hidden: Vec<UnusedSetting>,
    /// The texts of the file and of the overrides, for positions in error messages.
    sources: Sources,
    /// The validated file, from which the cluster for each profile is built.
    blueprint: Blueprint,
    /// The duration in the file, before overrides.
    written_duration: SimDuration,
    /// The profiles that the file compares, before overrides.
    written_compare: Vec<Profile>,
}

/// Everything that is needed to load a scenario again with other overrides.
#[derive(Clone, Debug)]
struct Input {
    name: String,
    /// The name of the file in messages.
    origin: String,
    text: String,
    recordings: Recordings,
    selection: Selection,
    /// See [`Scenario::additions`].
    additions: Vec<(String, String)>,
    /// The offset in `text` at which each addition starts.
    addition_starts: Vec<usize>,
    /// The files of `--properties`, for [`Scenario::unused_settings`]. Runs depend only on the overrides.
    properties: Arc<Properties>,
}

impl Scenario {
    /// Reads a scenario of the library.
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
        Input::new(entry.origin(), entry.text, Recordings::default()).load(&[], Scope::FILE)
    }

    /// Reads a scenario file. Recorded files must be in its folder.
    ///
    /// # Errors
    /// If the file cannot be read, is too large, is not UTF-8, or has mistakes.
    pub fn from_path(path: impl AsRef<Path>) -> Result<Scenario, LoadError> {
        Scenario::from_file(path.as_ref(), false)
    }

    /// Like [`Scenario::from_path`], but recorded files may be anywhere.
    ///
    /// # Errors
    /// As for [`Scenario::from_path`].
    pub fn from_path_with_outside_files(path: impl AsRef<Path>) -> Result<Scenario, LoadError> {
        Scenario::from_file(path.as_ref(), true)
    }

    fn from_file(path: &Path, allow_outside: bool) -> Result<Scenario, LoadError> {
        let recordings = Recordings {
            folder: path.parent().map(Path::to_owned),
            allow_outside,
            files: vec![],
        };
        let load = |text: String| {
            Input::new(path.display().to_string(), &text, recordings).load(&[], Scope::FILE)
        };
        read_file(path, "a scenario file", suggest_library_name)
            .and_then(load)
            .map_err(|error| FileKind::Scenario.explain(path, error))
    }

    /// Reads a scenario from a text. `origin` is its name in messages. If that is a path with a
    /// folder, recorded files are looked up there.
    ///
    /// # Errors
    /// If the text has a mistake.
    pub fn parse(text: &str, origin: &str) -> Result<Scenario, LoadError> {
        Scenario::parse_with(text, origin, vec![])
    }

    /// Like [`Scenario::parse`], with recorded files that were read before.
    ///
    /// # Errors
    /// If the text has a mistake.
    pub fn parse_with(
        text: &str,
        origin: &str,
        inputs: Vec<InputFile>,
    ) -> Result<Scenario, LoadError> {
        let folder = Path::new(origin)
            .parent()
            .filter(|folder| !folder.as_os_str().is_empty());
        let recordings = Recordings {
            folder: folder.map(Path::to_owned),
            allow_outside: false,
            files: inputs,
        };
        Input::new(origin.to_owned(), text, recordings).load(&[], Scope::FILE)
    }

    /// Checks a scenario that a program has built. `name` stands for its file in messages.
    ///
    /// # Errors
    /// If it has a mistake. Positions refer to the text of [`ScenarioFile::to_toml`].
    pub fn from_values(file: ScenarioFile, name: &str) -> Result<Scenario, LoadError> {
        Scenario::parse(&file.to_toml(), name)
    }

    /// Like [`Scenario::from_values`], with the name and the recorded files of this scenario.
    ///
    /// # Errors
    /// If `file` has a mistake.
    pub fn with_file(&self, file: ScenarioFile) -> Result<Scenario, LoadError> {
        let Input {
            origin, recordings, ..
        } = &self.input;
        Input::new(origin.clone(), &file.to_toml(), recordings.clone()).load(&[], Scope::FILE)
    }

    /// Appends a rule to its text, like `--rule`. Call this before applying overrides.
    ///
    /// # Errors
    /// If the scenario has a rule with the same name.
    pub fn with_rule(&self, rule: &RuleFile) -> Result<Scenario, LoadError> {
        let (table, reference) = (rule.table(), rule.reference());
        if self
            .file()
            .rules
            .iter()
            .any(|own| own.name() == table.name())
        {
            let message = format!("there is already a rule \"{}\"", table.name());
            let help = "give it another `name`".to_owned();
            return Err(LoadError::in_file(reference, message, Some(help)));
        }
        let own = self.file().invariants.iter().map(|it| it.name.as_str());
        check_new_invariants(own, &table.invariants, reference)?;
        self.with_addition("--rule", reference, &array_of_tables("rule", &[table]))
    }

    /// Appends the invariants of a file to its text, like `--invariants`. Call this before applying overrides.
    ///
    /// # Errors
    /// If the file cannot be read or has a mistake.
    pub fn with_invariants(&self, path: &str) -> Result<Scenario, LoadError> {
        let tables = InvariantFile::load(path, &self.blueprint.faults)?.tables;
        check_new_invariants(self.file().invariant_names(), &tables, path)?;
        self.with_addition("--invariants", path, &array_of_tables("invariant", &tables))
    }

    /// Appends the `tables` that an option has read from the file `reference`.
    fn with_addition(
        &self,
        option: &str,
        reference: &str,
        tables: &str,
    ) -> Result<Scenario, LoadError> {
        let mut input = self.input.clone();
        input.addition_starts.push(input.text.len());
        input.text = format!("{}\n{tables}", input.text);
        input
            .additions
            .push((option.to_owned(), reference.to_owned()));
        input.load(&[], Scope::FILE)
    }

    /// Returns the options that added tables to its text, such as `--rule`, each with its file.
    pub fn additions(&self) -> &[(String, String)] {
        &self.input.additions
    }

    /// Returns its `[[rule]]` tables.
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

    /// Overrides the settings of brokers and clients with those in Java properties, environment or
    /// YAML files. A profile ignores the settings that it lacks. Also returns the settings of the
    /// files, including the names of those that are not simulated.
    ///
    /// # Errors
    /// If a file cannot be read or has no setting that is used, if two have different values, or if
    /// a value is wrong.
    pub fn with_properties(&self, files: &[PathBuf]) -> Result<(Scenario, Properties), LoadError> {
        let mut properties = Properties::default();
        for file in files {
            FileKind::Settings.check(file)?;
            properties.read(file, self.file())?;
        }
        let mut all = self.overrides.clone();
        all.extend(properties.overrides(self.file()));
        let mut scenario = self.reload(&all, None)?;
        scenario.input.properties = Arc::new(properties.clone());
        Ok((scenario, properties))
    }

    /// Returns the user's settings that could change the result and do not take effect, so that
    /// `--strict` cannot pass. `axes` are those of a sweep. docs/guides/settings.md lists the cases.
    pub fn unused_settings(&self, axes: &[Axis]) -> Vec<UnusedSetting> {
        let cells = self.sample_cells(axes);
        let mut unused = self.input.properties.unused.clone();
        unused.extend(self.input.properties.unused_controller(self.selected()));
        for scenario in cells.iter().chain(cells.is_empty().then_some(self)) {
            for setting in scenario.unused_overrides() {
                if !unused
                    .iter()
                    .any(|it| (&it.name, &it.place) == (&setting.name, &setting.place))
                {
                    unused.push(setting);
                }
            }
        }
        unused
    }

    /// Returns enough cells of a sweep to find its hidden settings.
    fn sample_cells(&self, axes: &[Axis]) -> Vec<Scenario> {
        // A value of the file can equal only one value of an axis, so two cells are enough.
        let cells = (0..2).filter(|_| !axes.is_empty()).filter_map(|index| {
            let point = axes
                .iter()
                .map(|axis| (axis, index.min(axis.values().len() - 1)));
            self.at(&Vec::from_iter(point)).ok()
        });
        cells.collect()
    }

    /// Returns the overrides that the file hides, or that all selected profiles ignore.
    fn unused_overrides(&self) -> Vec<UnusedSetting> {
        let is_property = |name: &str| self.blueprint.properties.iter().any(|it| it == name);
        let (mut unused, settings) = (self.hidden.clone(), self.blueprint.root.entry("settings"));
        for name in settings.keys() {
            let is_used =
                |profile| build::has_setting(name, profile) && build::has_effect(name, profile);
            if settings.entry(name).span.is_override()
                && !self.selected().iter().any(is_used)
                && (!is_property(name) || concerns_replication(name))
            {
                let profiles = Vec::from_iter(self.selected().iter().map(|it| it.name)).join(", ");
                unused.push(UnusedSetting::new(
                    name,
                    "",
                    &format!("it has no effect under {profiles}"),
                ));
            }
        }
        for setting in unused.iter_mut().filter(|it| is_property(&it.name)) {
            setting.place = self.input.properties.place_of(&setting.name);
        }
        unused
    }

    /// Returns the settings that [`Scenario::with_properties`] has read, if any.
    pub fn given_properties(&self) -> Option<&Properties> {
        Some(&*self.input.properties).filter(|it| **it != Properties::default())
    }

    /// Returns the simulated settings of `--properties` that the file or a later override replaces.
    pub fn replaced_properties(&self) -> Vec<String> {
        let is_replaced = |name: &&String| {
            !self.blueprint.properties.contains(name)
                || self.hidden.iter().any(|it| it.name == **name)
        };
        let Properties {
            used, of_tables, ..
        } = &*self.input.properties;
        let is_set = |name: &&String| {
            let (section, key) = name.split_once('.').unwrap_or_default();
            self.overrides.iter().any(|(it, _)| {
                let setting = it.trim_start_matches("settings.");
                it.starts_with(section) && it.ends_with(&format!(".{key}"))
                    || section == "topic"
                        && key.ends_with(&format!(".{}", setting.trim_start_matches("log.")))
            })
        };
        let of_tables = of_tables.iter().map(|(name, _)| name).filter(is_set);
        used.iter()
            .map(|(name, _)| name)
            .filter(is_replaced)
            .chain(of_tables)
            .cloned()
            .collect()
    }

    /// Replaces values, like `--set KEY=VALUE`. Earlier overrides stay. Values need no quotes.
    ///
    /// # Errors
    /// If a key cannot be set, or if the scenario has mistakes with the new value.
    pub fn with_overrides(&self, overrides: &[(String, String)]) -> Result<Scenario, LoadError> {
        let all: Vec<(String, String)> = self.overrides.iter().chain(overrides).cloned().collect();
        let mut scenario = self.reload(&all, None)?;
        // Warn about each new override that can be left out without changing the runs.
        for left_out in self.overrides.len()..all.len() {
            let mut others = all.clone();
            let (key, value) = others.remove(left_out);
            if self
                .reload(&others, None)
                .is_ok_and(|without| without.runs_like(&scenario))
            {
                scenario.notes.push(format!(
                    "{key}={value} changes nothing: the runs are the same without it"
                ));
            }
        }
        Ok(scenario)
    }

    /// Whether both scenarios produce the same runs and have the same `expectations.scope`.
    fn runs_like(&self, other: &Scenario) -> bool {
        let as_written = |scenario: &Scenario| {
            scenario.file().expectations_scope == Some(ExpectationScope::AsWritten)
        };
        let (file, other_file) = (self.file(), other.file());
        // In a random cluster, even a default value replaces a random one.
        let is_random = (file.fuzz.as_ref()).is_some_and(|fuzz| fuzz.random_cluster == Some(true));
        (self.seed(), self.sample_every(), self.profiles())
            == (other.seed(), other.sample_every(), other.profiles())
            && as_written(self) == as_written(other)
            && file.fuzz == other_file.fuzz
            && (!is_random || file.settings == other_file.settings)
            && self
                .selected()
                .iter()
                .all(|profile| self.cluster_spec(profile) == other.cluster_spec(profile))
    }

    /// Returns the scenario for one cell of a sweep. `point` has each axis with the index of its
    /// value. Only expectations about this cell apply. Earlier overrides stay.
    ///
    /// # Errors
    /// If a key cannot be set, or if the scenario has mistakes with the values.
    ///
    /// # Panics
    /// If an axis has no value with that index.
    pub fn at(&self, point: &[(&Axis, usize)]) -> Result<Scenario, LoadError> {
        let values = point.iter().map(|(axis, value)| {
            (
                axis.key().to_owned(),
                axis.values()[*value].text().to_owned(),
            )
        });
        let all: Vec<(String, String)> = self.overrides.iter().cloned().chain(values).collect();
        self.reload(&all, Some(point))
    }

    /// Returns its `[sweep]` table, if it has one.
    pub fn sweep(&self) -> Option<&SweepSpec> {
        self.blueprint.sweep.as_ref()
    }

    /// Checks that every value of its own `[sweep]` table can be set, each by itself.
    ///
    /// # Errors
    /// For the first value that cannot be set.
    pub fn check_sweep(&self) -> Result<(), LoadError> {
        let axes = self.sweep().map_or(&[][..], |sweep| &sweep.axes);
        for axis in axes {
            for value in 0..axis.values().len() {
                self.at(&[(axis, value)])?;
            }
        }
        Ok(())
    }

    /// Loads the same text with other overrides. `point` is a cell of a sweep, or `None` for a replay.
    fn reload(
        &self,
        overrides: &[(String, String)],
        point: Option<&[(&Axis, usize)]>,
    ) -> Result<Scenario, LoadError> {
        let read = |overrides: &[(String, String)], as_written| {
            let scope = Scope {
                point,
                as_written,
                compare: Some(&self.written_compare),
            };
            let scenario = self.input.clone().load(overrides, scope)?;
            let written_compare = self.written_compare.clone();
            Ok(Scenario {
                written_duration: self.written_duration,
                written_compare,
                ..scenario
            })
        };
        let mut run_overrides = overrides.to_vec();
        run_overrides.retain(|(key, _)| RUN_KEYS.contains(&key.trim()));
        if run_overrides.len() == overrides.len() {
            return read(overrides, true);
        }
        let changed = read(overrides, false)?;
        // Overrides that repeat the values of the file leave the cluster as written.
        let needs_as_written = changed
            .expectations()
            .iter()
            .any(|expectation| expectation.cells == Cells::AsWritten);
        if needs_as_written
            && read(&run_overrides, false).is_ok_and(|written| written.runs_like(&changed))
        {
            return read(overrides, true);
        }
        Ok(changed)
    }

    /// Returns its name in the library, or the name of the file without its extension.
    pub fn name(&self) -> &str {
        &self.input.name
    }

    /// Returns the name of its file in messages.
    pub fn origin(&self) -> &str {
        &self.input.origin
    }

    /// Returns the text of its file, unchanged.
    pub fn source_text(&self) -> &str {
        &self.input.text
    }

    /// Returns the recorded files that it reads. Each is read once, so that all cells of a sweep get the
    /// same content.
    pub fn inputs(&self) -> &[InputFile] {
        &self.input.recordings.files
    }

    /// Returns the overrides as keys and values, in the order in which they were applied.
    pub fn overrides(&self) -> &[(String, String)] {
        &self.overrides
    }

    /// Returns warnings about the overrides and the keys that `axes` vary. A key gets one if it has
    /// no effect under one of the `profiles`, if it replaces another key of the file, or if a more
    /// specific key takes precedence. A setting of share groups also gets one if Kafka refuses it,
    /// and so do a coarse load and a tiny limit without a unit.
    pub fn notes(&self, axes: &[Axis], profiles: &[Profile]) -> Vec<String> {
        let mut notes = self.notes.clone();
        let varied = axes.iter().filter_map(|axis| self.at(&[(axis, 0)]).ok());
        notes.extend(varied.flat_map(|scenario| scenario.notes));
        // A varied value can apply where the value that it replaces was hidden.
        if !axes.is_empty() {
            let cells = self.sample_cells(axes);
            notes.retain(|note| {
                !note.contains(" does not apply to ")
                    || cells.iter().any(|it| it.notes.contains(note))
            });
        }
        notes.extend(build::range_notes(self.file()));
        let specs = profiles.iter().filter_map(|it| self.cluster_spec(it).ok());
        if specs.flat_map(|spec| spec.producers).any(|it| it.scale > 1) {
            notes.push("the load is coarse, so latencies and counts of lost and failed records are not exact; see load.scale".to_owned());
        }
        let ScenarioFile {
            settings, rules, ..
        } = self.file();
        if settings
            .as_ref()
            .is_some_and(|it| it.isr_check_period.is_some())
        {
            let replaced = rules.iter().filter(|rule| rule.check_period.is_some());
            notes.extend(replaced.map(|rule| {
                format!(
                    "isr.check.period replaces check.period of the rule {}",
                    rule.name()
                )
            }));
        }
        for axis in axes.iter().filter(|axis| axis.key().contains("share.")) {
            let varied =
                (0..axis.values().len()).filter_map(|value| self.at(&[(axis, value)]).ok());
            notes.extend(varied.flat_map(|scenario| build::range_notes(scenario.file())));
        }
        let keys = self
            .overrides
            .iter()
            .map(|(key, _)| setting_key(key).unwrap_or_else(|| key.clone()))
            .chain(axes.iter().map(|axis| axis.key().to_owned()));
        for key in keys {
            let is_ignored = |profile: &&Profile| !build::has_effect(&key, profile);
            let ignoring: Vec<&str> = profiles
                .iter()
                .filter(is_ignored)
                .map(|profile| profile.name)
                .collect();
            if !ignoring.is_empty() {
                notes.push(format!("{key} has no effect under {}", ignoring.join(", ")));
            }
        }
        let mut seen = HashSet::new();
        notes.retain(|note| seen.insert(note.clone()));
        notes
    }

    /// Returns the values of the file, with the overrides applied.
    /// Returns a sentence for each producer with clones and a rate in bytes. It gives their total rate.
    pub fn clone_rates(&self) -> impl Iterator<Item = String> {
        self.file().producers.iter().filter_map(|table| {
            let count = table.count.filter(|&count| count > 1)?;
            let Rate::Bytes(bytes) = table.rate.or_else(|| table.arrivals.as_ref()?.rate)? else {
                return None;
            };
            let [each, total] = [1, count].map(|clones| bytes as f64 * clones as f64 / 1e6);
            Some(format!(
                "Each of the {count} clones of producer {} sends {each} MB/s, which is {total} MB/s in total.",
                table.name
            ))
        })
    }

    pub fn file(&self) -> &ScenarioFile {
        &self.blueprint.file
    }

    pub fn title(&self) -> &str {
        &self.file().title
    }

    /// Returns the background, in several lines; may be empty.
    pub fn about(&self) -> &str {
        self.file().about.as_deref().unwrap_or_default().trim()
    }

    /// Returns the lines that explain the results in a short report; may be empty.
    pub fn summary(&self) -> &str {
        self.file().summary.as_deref().unwrap_or_default().trim()
    }

    pub fn duration(&self) -> SimDuration {
        self.file().duration.0
    }

    pub fn seed(&self) -> u64 {
        self.file().seed.unwrap_or(1)
    }

    /// Returns the time between two samples of the timeline; above 0.
    pub fn sample_every(&self) -> SimDuration {
        self.blueprint.sample_every
    }

    /// Returns the profiles and ISR rules that it compares; at least one.
    pub fn profiles(&self) -> &[Profile] {
        &self.blueprint.compare
    }

    /// Returns `[settings]` as a `server.properties` file. Keys that Kafka lacks become comments.
    pub fn server_properties(&self) -> String {
        let settings = to_kafka_settings(self.file().settings.as_ref());
        let comments = settings
            .other_keys
            .iter()
            .map(|name| format!("# {name} is not a broker setting of Kafka\n"));
        comments.chain([settings.lines]).collect()
    }

    /// Returns the Kafka settings of a `producer`, `consumer`, `share-group` or `topic` table as
    /// Java properties. The text is empty if there is no such table.
    pub fn properties_of(&self, section: &str, name: &str) -> String {
        let file = self.file();
        match section {
            "producer" => {
                to_kafka_settings(file.producers.iter().find(|table| table.name == name)).lines
            }
            "consumer" => {
                to_kafka_settings(file.consumers.iter().find(|table| table.name == name)).lines
            }
            "share-group" => {
                to_kafka_settings(file.share_groups.iter().find(|table| table.name == name)).lines
            }
            "topic" => to_kafka_settings(file.topics.iter().find(|table| table.name == name)).lines,
            _ => String::new(),
        }
    }

    pub fn expectations(&self) -> &[Expectation] {
        &self.blueprint.expectations
    }

    /// Returns `file:line` of one of its expectations.
    pub fn location_of(&self, expectation: &Expectation) -> String {
        let line = self
            .sources
            .position(expectation.span)
            .map_or(0, |position| position.line);
        format!("{}:{line}", self.origin())
    }

    /// Returns the cluster under a profile, with all defaults.
    ///
    /// # Errors
    /// If the scenario's settings contradict the defaults of the profile. Never for one of
    /// [`Scenario::profiles`], unless other profiles are selected.
    pub fn cluster_spec(&self, profile: &Profile) -> Result<ClusterSpec, LoadError> {
        self.blueprint
            .cluster(profile)
            .map_err(|problem| problem.resolve(&self.sources))
    }

    /// Whether an expectation that applies to `profile` expects a violation among `findings`.
    ///
    /// One defect often violates several properties. So a violation also counts as expected if an
    /// expected violation has the same known cause. The exception: the settings allow the expected
    /// violation (`allowed_by`), but not this one.
    pub fn expects(&self, profile: &Profile, violation: &Violation, findings: &Findings) -> bool {
        let is_expected = |violation: &Violation| {
            self.expectations()
                .iter()
                .any(|expect| expect.applies_to(profile) && expect.expects(violation))
        };
        let implies = |other: &Violation| {
            other.cause == violation.cause
                && (other.allowed_by.is_none() || violation.allowed_by.is_some())
        };
        is_expected(violation)
            || violation.cause != Cause::Unknown
                && findings
                    .violations
                    .iter()
                    .any(|other| implies(other) && is_expected(other))
    }

    /// Whether an expectation that applies to `profile` expects a violation of this invariant.
    pub fn expects_invariant(&self, profile: &Profile, name: &str) -> bool {
        self.expectations().iter().any(|expect| {
            expect.applies_to(profile)
                && matches!(&expect.check, Check::ViolatesInvariant(it) if it == name)
        })
    }

    /// Checks the expectations that apply to `profile` after a run that `observer` watched.
    ///
    /// Expectations assume the `duration` in the file. If an override changed it, and that alone
    /// can explain a mismatch, the verdict is "premise did not hold" instead of a failure.
    pub fn evaluate(
        &self,
        profile: &Profile,
        observer: &ExpectationObserver,
        summary: &RunSummary,
    ) -> Vec<Verdict> {
        let length = RunLength {
            written: self.written_duration,
            actual: self.duration(),
        };
        let applying = self
            .expectations()
            .iter()
            .filter(|expectation| expectation.applies_to(profile));
        applying
            .map(|expectation| expect::evaluate(expectation, length, observer, summary))
            .collect()
    }
}

/// Refuses an invariant of the file `reference` whose name is among the `taken` ones.
fn check_new_invariants<'a>(
    mut taken: impl Iterator<Item = &'a str>,
    tables: &[file::Invariant],
    reference: &str,
) -> Result<(), LoadError> {
    let duplicate = taken.find(|name| tables.iter().any(|table| table.name == *name));
    duplicate.map_or(Ok(()), |name| {
        let message = format!("there is already an invariant \"{name}\"");
        let help = "give it another `name`".to_owned();
        Err(LoadError::in_file(reference, message, Some(help)))
    })
}

impl ExpectationObserver {
    /// Returns an observer for one run of `scenario` under `profile`.
    pub fn new(scenario: &Scenario, profile: &Profile) -> Self {
        Self::for_expectations(scenario.expectations(), profile)
    }
}

impl Input {
    fn new(origin: String, text: &str, recordings: Recordings) -> Self {
        let name = Path::new(&origin)
            .file_stem()
            .map_or(origin.clone(), |stem| stem.display().to_string());
        Input {
            name,
            origin,
            text: text.to_owned(),
            recordings,
            selection: Selection::Compared,
            additions: Vec::new(),
            addition_starts: Vec::new(),
            properties: Arc::default(),
        }
    }

    fn load(
        mut self,
        overrides: &[(String, String)],
        scope: Scope<'_>,
    ) -> Result<Scenario, LoadError> {
        let text = self.text.strip_prefix('\u{FEFF}').unwrap_or(&self.text);
        let mut sources = Sources::new(&self.origin, text);
        for (start, (_, file)) in self.addition_starts.iter().zip(&self.additions) {
            sources.mark_appended(self.text.len() - start, file);
        }
        for (axis, _) in scope.point.unwrap_or_default() {
            sources.mark_varied(axis.key());
        }
        let Document {
            file,
            root,
            notes,
            properties,
            hidden,
        } = Document::read(text, SchemaNode::root(), overrides, &mut sources)
            .map_err(|problem| problem.resolve(&sources))?;
        let blueprint = Blueprint::new(file, root, properties, &mut self.recordings, scope)
            .map_err(|problem| problem.resolve(&sources))?;
        for profile in self.selection.among(&blueprint.compare) {
            blueprint
                .cluster(profile)
                .map_err(|problem| problem.resolve(&sources))?;
        }
        Ok(Scenario {
            input: self,
            overrides: overrides.to_vec(),
            notes,
            sources,
            hidden,
            written_duration: blueprint.file.duration.0,
            written_compare: blueprint.listed.clone(),
            blueprint,
        })
    }
}

fn suggest_library_name(name: &str) -> Option<String> {
    did_you_mean(name, library().iter().map(|entry| entry.name))
        .or(Some("`isrlab list` shows all scenarios".into()))
}
