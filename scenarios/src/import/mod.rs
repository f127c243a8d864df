//! Imports the settings of real brokers, controllers and clients into a scenario (`--properties`).
//!
//! Kafka resolves each setting on the node that reads it, and isrlab simulates that value. There are three steps:
//!
//! 1. [`read`] parses the files into nodes and clients.
//! 2. [`resolve`] finds the value of each setting that is in force on its [readers](crate::kafka::Readers).
//! 3. [`compare`] applies those values to the scenario, and reports the differences that keep a test from passing.
//!
//! A file contains Java properties ([`java`]), a container's [`variables`], or a [`dump`]: settings that Kafka has logged at startup, or that
//! `kafka-configs --describe` has printed.
//!
//! These files contain passwords. So no text of a file is shown or written, except the name of a known setting, and the
//! value of a simulated setting if that value is a number or an accepted word. Other values stay in memory.

mod account;
mod clients;
mod cluster;
mod compare;
mod defaults;
mod dump;
mod entry;
mod export;
mod format;
mod gaps;
mod java;
mod librdkafka;
mod mirror;
mod names;
mod nodes;
mod quorum;
mod read;
mod resolve;
mod value;
mod variables;
mod versioned;

use std::iter::zip;
use std::path::PathBuf;

pub(crate) use cluster::profile_names;
pub(crate) use compare::{Holder, Simulated, WrittenValue};
pub(crate) use defaults::{broker_defaults, has_value};
pub(crate) use dump::is_dump;
use format::KindCheck;
pub(crate) use format::{YAML_HELP, is_yaml, looks_like_settings};
use isrlab_protocol::Profile;
use isrlab_sim::spec::BrokerSpec;
use itertools::Itertools;
pub(crate) use names::table_names;
use read::Files;
use value::{Value, layers_for, property_layer};

use crate::allow::unused::{UnusedReason, UnusedSetting};
use crate::kafka::FACTOR;
use crate::text::diagnostic::LoadError;
use crate::text::layer::Layer;

/// A value that the files give to the scenario.
#[derive(Clone, Debug)]
struct Applied {
    value: Value,
    /// The overrides that apply the value: one for the brokers, or one for each `[[producer]]` or `[[consumer]]`.
    layers: Vec<Layer>,
}

/// The files of `--properties`, and the values that they give to one scenario.
#[derive(Clone, Debug, Default)]
pub(crate) struct Properties {
    /// The paths of the files, in the order of reading.
    pub(crate) paths: Vec<String>,
    files: Files,
    /// The settings of brokers come before those of clients.
    applied: Vec<Applied>,
    /// The overrides that select the version and the library of the clients.
    client_layers: Vec<Layer>,
    /// The losses that only the files allow, each with the overrides that allow it.
    allowed_losses: Vec<(UnusedSetting, Vec<Layer>)>,
}

impl Properties {
    /// Reads the files at `paths` for a `scenario` with these `brokers`, which will run under `profiles`.
    ///
    /// # Errors
    /// If a file cannot be read, is damaged, or has no setting that the scenario uses. Also if two files of one node, or
    /// of one kind of client, disagree.
    pub(crate) fn import(
        paths: &[PathBuf],
        check_kind: KindCheck,
        scenario: &impl Simulated,
        brokers: &[BrokerSpec],
        profiles: &[Profile],
    ) -> Result<Self, LoadError> {
        let tables = scenario.values();
        let mut files = read::read(paths, check_kind, tables, profiles, brokers.len())?;

        resolve::check_retention(&files.nodes)?;
        resolve::check_fixed_settings(&files.nodes, &mut files.account);
        let of_clients = resolve::client_values(&files.clients, &mut files.account)?;

        let mut applied = Vec::new();
        for value in compare::values_to_simulate(&files, scenario) {
            // The factor is only compared with the topics.
            let layer = (value.name != FACTOR)
                .then(|| property_layer(&value.name, &value.text, &value.place));
            let layers = layer.into_iter().collect();
            applied.push(Applied { value, layers });
        }
        let voters = quorum::place_voters(&files.nodes, tables, brokers, &mut files.account);
        for value in of_clients.into_iter().chain(voters) {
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
    pub(crate) fn find_allowed_losses<S: Simulated>(&mut self, own: &S, with_files: &S) {
        let clusters = zip(own.clusters(), with_files.clusters()).collect_vec();
        for Applied { value, layers } in &self.applied {
            let Some(loss) = compare::allowed_loss(value, &clusters) else {
                continue;
            };
            if !own.is_from_library() {
                self.allowed_losses.push((loss, layers.clone()));
            } else if !value.is_default {
                let note = format!("{}: {}", loss.place, loss.reason);
                self.files.account.warnings.push(note);
            }
        }
    }

    /// Returns the overrides that apply the settings to the scenario.
    pub(crate) fn layers(&self) -> Vec<Layer> {
        let layers = self.applied.iter().flat_map(|applied| &applied.layers);
        layers.chain(&self.client_layers).cloned().collect()
    }

    /// Returns the overrides that apply Kafka's defaults, grouped by the name of their setting.
    pub(crate) fn default_layers(&self) -> Vec<(String, Vec<Layer>)> {
        let defaults = self
            .applied
            .iter()
            .filter(|applied| applied.value.is_default);
        defaults
            .map(|applied| (applied.value.name.clone(), applied.layers.clone()))
            .collect()
    }

    /// Leaves out the overrides of a setting. The setting still counts as used.
    pub(crate) fn drop_layers(&mut self, name: &str) {
        for applied in self
            .applied
            .iter_mut()
            .filter(|applied| applied.value.name == name)
        {
            applied.layers.clear();
        }
    }

    /// Returns the settings and the differences that could change the result. `cells` has the scenario for each value of
    /// each varied key.
    pub(crate) fn unused(&self, cells: &[impl Simulated]) -> Vec<UnusedSetting> {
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
            let is_applied = |layer| cells.iter().any(|cell| cell.applies(layer));
            let is_new = unused
                .iter()
                .all(|other| other.name != loss.name || other.difference.is_none());
            if is_new && (layers.is_empty() || layers.iter().any(is_applied)) {
                unused.push(loss.clone());
            }
        }
        unused
    }

    /// Returns a sentence about what the files cannot prove for a `cell`; `None` if there is nothing to say.
    pub(crate) fn caveat(&self, cell: &impl Simulated) -> Option<String> {
        compare::unproven_min_isr(&self.files.nodes, cell)
    }

    /// Adds a warning that holds under every profile.
    pub(crate) fn add_note(&mut self, note: String) {
        self.files.account.warnings.push(note);
    }

    /// Returns the notes for the user: each warning, and then a summary of how many settings are used. Returns an empty
    /// list if no file was read.
    pub(crate) fn notes(
        &self,
        profiles: &[Profile],
        is_overridden: impl Fn(&Layer) -> bool,
        is_ignored: impl Fn(&str) -> bool,
    ) -> Vec<String> {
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
            !(layers.iter().any(&is_overridden)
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

    /// Returns a note that lists the settings that are not simulated or not applicable; `None` if there are none.
    pub(crate) fn other_settings_note(&self) -> Option<String> {
        self.files.account.other_settings_note()
    }

    /// Whether a setting comes from a file that fits both a broker and a client.
    pub(crate) fn is_ambiguous(&self, name: &str) -> bool {
        let mut misplaced = self.files.account.misplaced.iter();
        misplaced
            .any(|(unused, _)| unused.name == name && unused.reason == UnusedReason::AmbiguousFile)
    }

    /// Whether the setting at `place` is a client's, and has no prefix such as `producer.`.
    pub(crate) fn is_unprefixed(&self, place: &str) -> bool {
        self.files.clients.unprefixed.contains(place)
    }
}
