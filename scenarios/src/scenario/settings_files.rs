//! Applies the files of `--properties` to a scenario. `import` reads the files, and resolves their settings.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use isrlab_sim::spec::ClusterSpec;
use itertools::Itertools;

use crate::build::supported::ignores;
use crate::document::stronger_keys;
use crate::file::ScenarioFile;
use crate::file::schema::SchemaNode;
use crate::import::{Holder, Properties, Simulated, WrittenValue};
use crate::kafka::{BROKER, Readers, is_setting_of};
use crate::scenario::file_kind::FileKind;
use crate::scenario::keys::{ScenarioKey, display_key, is_default_of};
use crate::scenario::{Runs, Scenario};
use crate::text::diagnostic::LoadError;
use crate::text::layer::{Layer, TableKey};

impl Scenario {
    /// Gives the brokers and clients the settings that are in force with `files`. A file can hold Java properties,
    /// `KAFKA_*` variables, a log, or the output of `kafka-configs --describe`.
    ///
    /// The files are resolved against the scenario as it is, so apply overrides first. A profile ignores
    /// the settings that its Kafka version lacks. [`Scenario::unused_settings`] lists what is not simulated.
    ///
    /// # Errors
    /// If a file cannot be read, is damaged, has another format or an invalid value, or has no setting that is used.
    /// Also if two files of one node or of one kind of client disagree, or if the scenario already has such files.
    pub fn with_properties(&self, files: &[PathBuf]) -> Result<Scenario, LoadError> {
        if let Some(earlier) = self.settings_files().first() {
            let help = "pass the files of all nodes and clients together".to_owned();
            return Err(LoadError::in_file(
                earlier,
                "was already applied",
                Some(help),
            ));
        }

        let check_kind = |path: &Path| FileKind::Settings.check(path);
        let brokers = &self.blueprint.brokers;
        let mut properties = Properties::import(files, check_kind, self, brokers, self.selected())?;
        self.drop_idle_defaults(&mut properties)?;

        let mut scenario = self.with_layers(properties.layers())?;
        for note in self.replaced_value_notes(&scenario, &properties) {
            properties.add_note(note);
        }
        properties.find_allowed_losses(self, &scenario);
        scenario.input.properties = Arc::new(properties);
        Ok(scenario)
    }

    /// Returns the paths that were passed to [`Scenario::with_properties`].
    pub fn settings_files(&self) -> &[String] {
        match &self.input.restored {
            Some(provenance) => &provenance.settings_files,
            None => &self.input.properties.paths,
        }
    }

    /// Drops the overrides that restore Kafka's defaults, unless they change a simulated cluster.
    ///
    /// A config dump, such as the `KafkaConfig values:` block of a log, lists hundreds of defaults. As overrides they
    /// would cause notes, and the experiments that explain a result would try to undo them.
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

        let mut layers = self.layers_with(properties.layers());
        let with_all = self.reload(layers.clone(), Runs::Changed)?;

        // Few defaults change a cluster, so bisect: try to drop a whole group, and split it if a cluster changes.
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

    /// Whether an override of a key of `[settings]` is certain to change nothing: all selected profiles ignore the key, or
    /// they have this default and the scenario has no other value.
    fn is_idle(&self, layer: &Layer, own_entries: &[ScenarioKey]) -> bool {
        let Some((name, value)) = layer.text().split_once('=') else {
            return false;
        };
        let is_ignored = self.selected().iter().all(|profile| ignores(profile, name));
        let has_own = own_entries
            .iter()
            .any(|entry| is_default_of(name, &entry.path.key));
        let is_removal = value.is_empty() && SchemaNode::section("settings").key(name).is_some();
        is_ignored || (!has_own && (is_removal || self.is_default(name, value)))
    }

    /// Returns a note for each value of this scenario that a default of Kafka has replaced in `changed`.
    fn replaced_value_notes(&self, changed: &Scenario, properties: &Properties) -> Vec<String> {
        let defaults = properties.default_layers();
        let layers = defaults.iter().flat_map(|(_, layers)| layers).collect_vec();
        if layers.is_empty() {
            return Vec::new();
        }

        let remaining = changed.entries();
        let mut replaced = self.entries();
        replaced.retain(|old| {
            let mut same = remaining.iter().filter(|new| new.path == old.path);
            same.all(|new| new.value.text != old.value.text)
        });

        let mut notes = Vec::new();
        for ScenarioKey { path, value, .. } in replaced {
            let own_key = display_key(std::slice::from_ref(&path));
            // In a built-in scenario, a setting of brokers also replaces the values of topics.
            let is_inherited = |key| path.section == "topic" && is_default_of(key, &path.key);
            let replacing = layers.iter().find(|layer| {
                layer
                    .key()
                    .is_some_and(|key| key == own_key || is_inherited(key))
            });
            let Some(layer) = replacing else {
                continue;
            };

            // A layer without a value removes the key.
            let default = if layer.text.ends_with('=') {
                String::new()
            } else {
                format!(" {}", layer.text)
            };
            notes.push(format!(
                "{}: Kafka's default{default} replaces {}={} ({})",
                layer.place,
                path.key,
                value.text,
                value.place.unwrap_or_default()
            ));
        }
        notes
    }
}

impl Simulated for Scenario {
    fn values(&self) -> &ScenarioFile {
        self.file()
    }

    fn clusters(&self) -> Vec<ClusterSpec> {
        let profiles = self.selected().iter();
        profiles
            .filter_map(|profile| self.cluster_spec(profile).ok())
            .collect()
    }

    fn is_from_library(&self) -> bool {
        self.is_built_in()
    }

    fn written_values(&self) -> Vec<WrittenValue> {
        let entries = self.entries().into_iter();
        let own = entries.filter(|entry| self.layers()[entry.layer].kind.is_scenario());
        own.filter_map(|ScenarioKey { path, value, .. }| {
            Some(WrittenValue {
                holder: holder(&path)?,
                key: display_key(std::slice::from_ref(&path)),
                name: path.key,
                text: value.text,
                place: value.place.unwrap_or_default(),
            })
        })
        .collect()
    }

    fn is_overridden(&self, name: &str) -> bool {
        self.applied_overrides()
            .any(|(key, layer)| key == name && layer.kind.is_set_or_vary())
    }

    fn applies(&self, layer: &Layer) -> bool {
        self.applied_overrides()
            .any(|(_, applied)| applied == layer)
    }

    fn has_values(&self, added: Vec<Layer>) -> bool {
        let other = self.reload(self.layers_with(added), Runs::Changed);
        other.is_ok_and(|other| self.has_clusters_of(&other))
    }
}

/// Returns the setting of a real file that stands for a key of the scenario; `None` if no file can hold it.
fn holder(
    TableKey {
        section,
        table,
        key,
    }: &TableKey,
) -> Option<Holder> {
    let settings = SchemaNode::section("settings");
    let is_in_files =
        |name: &str| is_setting_of(BROKER, name) && Readers::of(name) != Readers::NoFile;
    match *section {
        "settings" | "broker" => {
            (settings.key(key).is_some() && is_in_files(key)).then_some(Holder::Nodes)
        }
        "topic" | "share-group" => {
            let mut names = settings.key_names().iter().filter(|name| is_in_files(name));
            let default =
                names.find(|name| stronger_keys(section, name).contains(&key.as_str()))?;
            Some(Holder::DefaultOfNodes(default))
        }
        "mirror" => Some(Holder::Clients(format!("mirror.{table}.{key}"))),
        // In a scenario, the rack only places the client.
        _ if key == "client.rack" => None,
        client => is_setting_of(client, key).then(|| Holder::Clients(format!("{client}.{key}"))),
    }
}
