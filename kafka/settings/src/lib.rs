//! Imports the settings of real brokers, controllers and clients into a scenario (`--properties`).
//!
//! Kafka resolves each setting on the node that reads it, and isrlab simulates that value. [`import`] has three steps:
//!
//! 1. `read` parses the files into nodes and clients.
//! 2. `resolve` finds the value of each setting that is in force on its readers.
//! 3. `compare` applies those values to the scenario, and reports the differences that keep a test from passing.
//!
//! A file contains Java properties (`java`), a container's `variables`, or a `dump`: settings that Kafka has logged at startup, or that
//! `kafka-configs --describe` has printed.
//!
//! These files contain passwords. So no text of a file is shown or written, except the name of a known setting, and the
//! value of a simulated setting if that value is a number or an accepted word. Other values stay in memory.

mod account;
mod apply;
mod clients;
mod cluster;
mod compare;
mod defaults;
mod dump;
mod entry;
mod file_kind;
mod format;
mod gaps;
mod java;
mod kafka;
mod librdkafka;
mod mirror;
mod names;
mod nodes;
mod quorum;
mod read;
mod resolve;
mod simulated;
mod value;
mod variables;
mod versioned;

use std::iter::zip;
use std::path::PathBuf;

pub use apply::import;
pub use file_kind::FileKind;
use file_kind::{load_invariants, load_rule};
use format::KindCheck;
use isrlab_protocol::Profile;
use isrlab_scenarios::importer::{Loaders, SettingsFiles, ignores};
use isrlab_scenarios::{Layer, LoadError, Scenario, UnusedReason, UnusedSetting};
use itertools::Itertools;
use read::Files;
use simulated::{applies, clusters};
use value::{Value, layers_for};

use crate::kafka::FACTOR;

/// The functions with which the commands read the files of `--rule`, `--invariants` and `--properties`.
pub const LOADERS: Loaders = Loaders {
    rule: load_rule,
    invariants: load_invariants,
    properties: import,
};

/// A value that the files give to the scenario.
#[derive(Clone, Debug)]
struct Applied {
    value: Value,
    /// The overrides that apply the value: one for the brokers, or one for each `[[producer]]` or `[[consumer]]`.
    layers: Vec<Layer>,
}

/// The files of `--properties`, and the values that they give to one scenario.
#[derive(Debug)]
struct Properties {
    /// The paths of the files, in the order of reading.
    paths: Vec<String>,
    files: Files,
    /// The settings of brokers come before those of clients.
    applied: Vec<Applied>,
    /// The overrides that select the version and the library of the clients.
    client_layers: Vec<Layer>,
    /// The losses that only the files allow, each with the overrides that allow it.
    allowed_losses: Vec<(UnusedSetting, Vec<Layer>)>,
}

impl Properties {
    /// Reads the files at `paths` for a `scenario`, which will run under its selected profiles.
    ///
    /// # Errors
    /// If a file cannot be read, is damaged, or has no setting that the scenario uses. Also if two files of one node, or
    /// of one kind of client, disagree.
    fn read(
        paths: &[PathBuf],
        check_kind: KindCheck,
        scenario: &Scenario,
    ) -> Result<Self, LoadError> {
        let tables = scenario.file();
        let brokers = scenario.brokers();
        let mut files = read::read(
            paths,
            check_kind,
            tables,
            scenario.selected(),
            brokers.len(),
        )?;

        resolve::check_retention(&files.nodes)?;
        resolve::check_fetch_wait(&files.nodes)?;
        resolve::check_fixed_settings(&files.nodes, &mut files.account);
        let of_clients = resolve::client_values(&files.clients, &mut files.account)?;

        // The feature levels come first, because the ELR decides whose `min.insync.replicas` is in force.
        let layer_of = |value: &Value| Layer::property(&value.name, &value.text, &value.place);
        let levels = files.cluster.feature_levels(scenario.selected());
        let with_levels = scenario.try_layers(levels.iter().map(layer_of).collect())?;

        let mut applied = Vec::new();
        let of_brokers = compare::values_to_simulate(&files, &with_levels);
        for value in levels.into_iter().chain(of_brokers) {
            // The factor is only compared with the topics.
            let layer = (value.name != FACTOR).then(|| layer_of(&value));
            let layers = layer.into_iter().collect();
            applied.push(Applied { value, layers });
        }
        let voters = quorum::place_voters(&files.nodes, tables, brokers, &mut files.account);
        let has_voters = voters.is_some() || !tables.voters.is_empty();
        let dynamic = has_voters.then(|| quorum::dynamic_quorum(&files.nodes, &mut files.account));
        for value in of_clients
            .into_iter()
            .chain(voters)
            .chain(dynamic.flatten())
        {
            let layers = layers_for(&value.name, &value.text, &value.place, tables);
            applied.push(Applied { value, layers });
        }

        Ok(Properties {
            paths: paths
                .iter()
                .map(|path| path.display().to_string())
                .collect(),
            client_layers: files.clients.library_layers(tables),
            files,
            applied,
            allowed_losses: Vec::new(),
        })
    }

    /// Records each loss that a scenario allows only `with_files`. A built-in scenario gets a note instead.
    fn find_allowed_losses(&mut self, own: &Scenario, with_files: &Scenario) {
        let clusters = zip(clusters(own), clusters(with_files)).collect_vec();
        for Applied { value, layers } in &self.applied {
            let Some(loss) = compare::allowed_loss(value, &clusters) else {
                continue;
            };
            if !own.is_built_in() {
                self.allowed_losses.push((loss, layers.clone()));
            } else if !value.is_default {
                let note = format!("{}: {}", loss.place, loss.reason);
                self.files.account.warnings.push(note);
            }
        }
    }

    /// Returns the overrides that apply the settings to the scenario.
    fn layers(&self) -> Vec<Layer> {
        let layers = self.applied.iter().flat_map(|applied| &applied.layers);
        layers.chain(&self.client_layers).cloned().collect()
    }

    /// Returns the overrides that apply Kafka's defaults, grouped by the name of their setting.
    fn default_layers(&self) -> Vec<(String, Vec<Layer>)> {
        let defaults = self
            .applied
            .iter()
            .filter(|applied| applied.value.is_default);
        defaults
            .map(|applied| (applied.value.name.clone(), applied.layers.clone()))
            .collect()
    }

    /// Leaves out the overrides of a setting. The setting still counts as used.
    fn drop_layers(&mut self, name: &str) {
        for applied in self
            .applied
            .iter_mut()
            .filter(|applied| applied.value.name == name)
        {
            applied.layers.clear();
        }
    }
}

impl SettingsFiles for Properties {
    fn paths(&self) -> &[String] {
        &self.paths
    }

    fn unused(&self, cells: &[Scenario]) -> Vec<UnusedSetting> {
        if self.paths.is_empty() {
            return Vec::new();
        }
        let simulated = self
            .applied
            .iter()
            .map(|applied| &applied.value)
            .collect_vec();
        let mut unused = compare::unused_settings(&self.files, &simulated, cells);

        // A varied key replaces the files' value. A default can take effect without an override.
        for (loss, layers) in &self.allowed_losses {
            let is_applied = |layer| cells.iter().any(|cell| applies(cell, layer));
            let is_new = unused
                .iter()
                .all(|other| other.name != loss.name || other.difference.is_none());
            if is_new && (layers.is_empty() || layers.iter().any(is_applied)) {
                unused.push(loss.clone());
            }
        }
        unused
    }

    fn caveat(&self, cell: &Scenario) -> Option<String> {
        compare::unproven_min_isr(&self.files.nodes, cell)
    }

    /// Returns each warning, and then a summary of how many settings are used.
    fn notes(&self, profiles: &[Profile], is_overridden: &dyn Fn(&Layer) -> bool) -> Vec<String> {
        let is_ignored = |name: &str| profiles.iter().all(|profile| ignores(profile, name));
        let account = &self.files.account;
        let given = || {
            self.applied
                .iter()
                .filter(|applied| !applied.value.text.is_empty())
        };
        let layers = given().flat_map(|applied| &applied.layers);
        let overridden = layers
            .filter(|layer| is_overridden(layer))
            .filter_map(Layer::key);
        let used = given().filter(|Applied { value, layers }| {
            !(layers.iter().any(is_overridden)
                || is_ignored(&value.name)
                || self.is_ambiguous(&value.name))
        });

        let controllers = self.files.cluster.other_controllers(profiles);
        let warnings = account.warnings.iter().cloned();
        warnings
            .chain(controllers.map(|(_, unused)| unused.reason.to_string()))
            .chain(account.summary(used.count(), overridden.collect()))
            .chain(account.unknown_names_note())
            .map(|note| format!("--properties: {note}"))
            .collect()
    }

    fn other_settings_note(&self) -> Option<String> {
        self.files.account.other_settings_note()
    }

    fn is_ambiguous(&self, name: &str) -> bool {
        let mut misplaced = self.files.account.misplaced.iter();
        misplaced
            .any(|(unused, _)| unused.name == name && unused.reason == UnusedReason::AmbiguousFile)
    }

    fn is_unprefixed(&self, place: &str) -> bool {
        self.files.clients.unprefixed.contains(place)
    }
}
