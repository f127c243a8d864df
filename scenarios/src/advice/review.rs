//! Finds the settings and overrides that have no effect, or another one than the user may expect.
//!
//! An override is *useless* if the runs are the same without it. It is *hidden* if a more specific value, such as a
//! topic's, takes precedence. It is *ignored* if a profile lacks the setting or never reads it.
//! In a sweep, an *axis* is a varied key, and a *cell* is the scenario with one value of each axis.
//!
//! Loading does none of this work, so the cells of a sweep do not pay for it.

use isrlab_protocol::Profile;
use isrlab_protocol::controller::ControllerKind;
use isrlab_protocol::profile::ClientProfile;
use isrlab_protocol::timestamp::Compression;
use itertools::Itertools;

use super::many_sends;
use crate::allow::unused::UnusedSetting;
use crate::build::clients::client_profile;
use crate::build::range_notes;
use crate::build::supported::{client_reads, has_setting, ignores};
use crate::file::schema::SchemaNode;
use crate::file::{ClientLibrary, Mirror, ScenarioFile, Settings};
use crate::kafka::defaults::has_value;
use crate::kafka::versions::{profile_names, versions_with};
use crate::kafka::{CLIENTS, table_names};
use crate::scenario::Scenario;
use crate::scenario::keys::ScenarioKey;
use crate::sweep::Axis;
use crate::text::layer::{Layer, LayerKind, TableKey};

/// A value of the file can equal only one value of an axis, so two cells find each override that it hides.
const SAMPLED_VALUES: usize = 2;

impl Scenario {
    /// Returns warnings for a command that varies `axes` under the selected profiles, each a lower-case phrase.
    ///
    /// They name the overrides that change nothing, are ignored or hidden, replace another key, or
    /// could mean either brokers or clients. They also account for the files of
    /// `--properties`, and name surprising values of the scenario itself.
    pub fn notes(&self, axes: &[Axis]) -> Vec<String> {
        if self.is_reduced() {
            return [self.full().notes(axes), self.reduction_notes()].concat();
        }
        let mut notes = Vec::new();
        let mut useless = Vec::new();
        for (index, cell) in self.sample_cells(axes).enumerate() {
            if index == 0 {
                notes.extend(cell.override_notes());
                useless.extend(cell.useless_overrides().cloned());
            } else {
                // An override is useless only if that holds in every sampled cell.
                useless.retain(|layer| cell.useless_overrides().any(|other| other == layer));
            }
            notes.extend(range_notes(cell.file()));
            notes.extend(compression_note(cell.file()));
            notes.extend(cell.load_notes);
        }

        notes.extend(useless.iter().map(|layer| {
            format!(
                "{} changes nothing: the runs are the same without it",
                layer.text
            )
        }));
        notes.extend(self.file_notes());
        notes.into_iter().unique().collect()
    }

    /// Names the settings of `--properties` that [`Self::notes`] only counts; `None` if there are none.
    pub fn other_settings_note(&self) -> Option<String> {
        self.imported()?.other_settings_note()
    }

    /// Returns the user's settings that could change the result and do not take effect, so that
    /// a test cannot pass. `axes` are those of a sweep.
    pub fn unused_settings(&self, axes: &[Axis]) -> Vec<UnusedSetting> {
        // Each cell is a whole scenario, so it is kept only for a comparison with files of settings.
        let mut cells = Vec::new();
        let mut unused_arrivals = Vec::new();
        for mut cell in self.diagonal(axes, |axis| axis.values().len()) {
            unused_arrivals.append(&mut cell.unused_arrivals);
            if !self.settings_files().is_empty() {
                cells.push(cell);
            }
        }

        let mut unused = self
            .imported()
            .map_or_else(Vec::new, |files| files.unused(&cells));
        unused.extend(unused_arrivals);
        for cell in self.sample_cells(axes) {
            unused.extend(cell.hidden_settings());
            unused.extend(cell.ignored_settings());
        }
        unused
            .into_iter()
            .unique_by(|setting| (setting.name.clone(), setting.place.clone()))
            .collect()
    }

    /// Returns a sentence about a value that the files of `--properties` cannot prove, and that the runs
    /// assume; `None` if there is none. `axes` are those of a sweep.
    pub fn settings_caveat(&self, axes: &[Axis]) -> Option<String> {
        let files = self.imported().filter(|files| !files.paths().is_empty())?;
        self.sample_cells(axes).find_map(|cell| files.caveat(&cell))
    }

    /// Returns the hidden overrides that count as unused.
    fn hidden_settings(&self) -> Vec<UnusedSetting> {
        // Real files often spell out defaults. `--set` and `--vary` ask to test their value.
        let is_spelt_out = |name: &str| {
            self.blueprint.root.entry("settings").has_imported(name) && self.has_default(name)
        };
        self.hidden
            .iter()
            .filter(|setting| !is_spelt_out(&setting.name))
            .cloned()
            .collect()
    }

    /// Returns the user's settings that differ from their default, and that Kafka ignores under every selected profile.
    fn ignored_settings(&self) -> Vec<UnusedSetting> {
        let mut ignored = Vec::new();
        for entry in self.users_entries() {
            let reason = if CLIENTS.contains(&entry.path.section) {
                self.ignored_by_client(&entry)
            } else {
                self.ignored_by_brokers(&entry)
            };
            let Some(reason) = reason else {
                continue;
            };

            // The command line is no place that a message needs to name.
            let layer = &self.layers()[entry.layer];
            let place = match entry.value.place {
                Some(place) if layer.kind == LayerKind::File => place,
                _ => layer.place.clone(),
            };
            // A violation that the scenario demonstrates shows that its own file did what it should.
            if layer.kind == LayerKind::File && self.expects_a_violation() {
                continue;
            }
            ignored.push(UnusedSetting::overruled(
                &entry.path.key,
                &place,
                format!("it {reason}"),
            ));
        }
        ignored
    }

    /// Returns a clause if every selected profile ignores a setting of brokers or topics, and simulates another value.
    fn ignored_by_brokers(&self, entry: &ScenarioKey) -> Option<String> {
        let name = &entry.path.key;
        let profiles = self.selected();
        let is_for_brokers = ["settings", "topic"].contains(&entry.path.section);
        let is_ignored = is_for_brokers && profiles.iter().all(|profile| ignores(profile, name));
        if !is_ignored || self.is_default(name, &entry.value.text) {
            return None;
        }
        no_effect(name, profiles)
    }

    /// Returns a clause if a client lacks a setting under every selected profile, and the value is not the default.
    fn ignored_by_client(&self, entry: &ScenarioKey) -> Option<String> {
        let TableKey {
            section,
            table,
            key,
        } = &entry.path;
        let file = self.file();
        let (version, defaults) = if *section == "producer" {
            let producer = file
                .producers
                .iter()
                .find(|producer| producer.name == *table)?;
            if producer.client_library == Some(ClientLibrary::Librdkafka) {
                return None;
            }
            (
                producer.client_version,
                Settings::of(&ClientProfile::NEWEST.producer),
            )
        } else {
            let consumer = file
                .consumers
                .iter()
                .find(|consumer| consumer.name == *table)?;
            (
                consumer.client_version,
                Settings::of(&ClientProfile::NEWEST.consumer),
            )
        };

        let profiles = self.selected().iter();
        let mut clients = profiles.map(|profile| client_profile(version, profile));
        let is_read = clients.any(|client| client_reads(key, client.producer.rules));
        if is_read || has_value(&defaults, key, &entry.value.text) {
            return None;
        }

        let first = ClientProfile::VERSIONS
            .into_iter()
            .find(|client| client_reads(key, client.producer.rules))?;
        Some(format!("has no effect before client {}", first.name))
    }

    /// Whether `[settings]` gives a key the value that each selected profile has without it.
    fn has_default(&self, name: &str) -> bool {
        let settings = self.file().settings.as_ref();
        let given = settings.and_then(|settings| settings.to_properties().remove(name));
        given.is_some_and(|given| self.is_default(name, &given))
    }

    /// Returns enough cells of a sweep to find all notes; without axes, the scenario itself.
    fn sample_cells(&self, axes: &[Axis]) -> impl Iterator<Item = Scenario> {
        // `range_notes` must see every value of a share group's setting, because Kafka may refuse any of them.
        let needed = |axis: &Axis| {
            if axis.key().contains("share.") {
                axis.values().len()
            } else {
                SAMPLED_VALUES
            }
        };
        self.diagonal(axes, needed)
    }

    /// Returns cells that have the first `needed` values of each axis; without axes, the scenario itself.
    ///
    /// Cell N has value N of each axis, or its last value. So the axes `1,2,3` and `a,b` give `1 a`, `2 b` and `3 b`.
    /// Cells that fail to load are left out. They have the full cluster, because that is the user's input.
    fn diagonal(
        &self,
        axes: &[Axis],
        needed: fn(&Axis) -> usize,
    ) -> impl Iterator<Item = Scenario> {
        let reviewed = axes
            .iter()
            .map(|axis| (axis, axis.reviewed()))
            .collect_vec();
        let counts = reviewed
            .iter()
            .map(|(axis, values)| needed(axis).min(values.len()));
        let cell_count = counts.max().unwrap_or(0);
        let cells = (0..cell_count).filter_map(move |index| {
            let point = reviewed
                .iter()
                .map(|(axis, values)| (*axis, values[index.min(values.len() - 1)]));
            self.full().at(&point.into_iter().collect::<Vec<_>>()).ok()
        });
        cells.chain(axes.is_empty().then(|| self.full().clone()))
    }

    /// Returns the layers of `--set` without which the specifications are the same.
    fn useless_overrides(&self) -> impl Iterator<Item = &Layer> {
        self.layers()
            .iter()
            .enumerate()
            .filter(|(_, layer)| layer.kind == LayerKind::Set)
            .filter_map(|(index, layer)| {
                let mut others = self.layers().to_vec();
                others.remove(index);
                self.runs_like(others).then_some(layer)
            })
    }

    /// Returns the notes about the files of `--properties`, and about each applied override.
    fn override_notes(&self) -> Vec<String> {
        let profiles = self.selected();
        let applied: Vec<_> = self.applied_overrides().collect();
        let is_overridden = |layer: &Layer| {
            !applied.iter().any(|(_, other)| *other == layer)
                || self
                    .hidden
                    .iter()
                    .any(|setting| layer.key() == Some(&setting.name))
        };
        let mut notes = self
            .imported()
            .map_or_else(Vec::new, |files| files.notes(profiles, &is_overridden));

        for &(name, layer) in &applied {
            notes.extend(no_effect(name, profiles).map(|reason| format!("{name} {reason}")));
            notes.extend(self.owner_note(layer, &applied));
        }
        notes
    }

    /// Says who got a setting that both brokers and clients have, unless the user has named the table or set both.
    fn owner_note(&self, layer: &Layer, applied: &[(&str, &Layer)]) -> Option<String> {
        let key = layer.key()?;
        // An ambiguous file has its own note.
        if layer.kind == LayerKind::Property
            && self.imported().is_some_and(|files| files.is_ambiguous(key))
        {
            return None;
        }

        let is_set = |key: &str| applied.iter().any(|&(applied_key, _)| applied_key == key);
        for &name in SchemaNode::section("settings").key_names() {
            let client_keys = self.client_keys(name);
            let keys_for_all =
                CLIENTS.map(|client| [format!("{client}.{name}"), format!("{client}.*.{name}")]);
            let is_set_for_both = is_set(name)
                && client_keys
                    .iter()
                    .chain(keys_for_all.as_flattened())
                    .any(|key| is_set(key));
            if is_set_for_both {
                continue;
            }

            if key == name && !client_keys.is_empty() {
                let others = client_keys.join(" or ");
                return Some(format!(
                    "{name} was changed for the brokers; for a client, use {others} with --set or --vary"
                ));
            }
            if let Some((client, _)) = key.split_once('.')
                && self
                    .imported()
                    .is_some_and(|files| files.is_unprefixed(&layer.place))
                && client_keys.iter().any(|client_key| client_key == key)
            {
                return Some(format!(
                    "{name} was changed for the {client}s; for the brokers, use settings.{name} with --set or --vary"
                ));
            }
        }
        None
    }

    /// Returns the keys that set `name` for the first producer and the first consumer, if they have this setting.
    fn client_keys(&self, name: &str) -> Vec<String> {
        let mut keys = Vec::new();
        for client in CLIENTS {
            if SchemaNode::section(client).key(name).is_some()
                && let Some(table) = table_names(self.file(), client).first()
            {
                keys.push(format!("{client}.{table}.{name}"));
            }
        }
        keys
    }

    /// Returns the notes about values of the scenario itself: a slow run, and keys without an effect.
    fn file_notes(&self) -> Vec<String> {
        let mut notes = Vec::new();
        let file = self.file();
        notes.extend(
            self.selected()
                .iter()
                .filter_map(|profile| self.cluster_spec(profile).ok())
                .find_map(|spec| many_sends::note(file, &spec)),
        );

        let has_zookeeper = |profile: &Profile| profile.controller.has_zookeeper();
        if !file.voters.is_empty()
            && let Some(names) = profile_names(self.selected(), has_zookeeper)
        {
            notes.push(format!("controller.voters has no effect under {names}"));
        }

        let has_period = file
            .settings
            .iter()
            .any(|settings| settings.has("isr.check.period"));
        for rule in file
            .rules
            .iter()
            .filter(|rule| has_period && rule.check_period.is_some())
        {
            notes.push(format!(
                "isr.check.period replaces check.period of the rule {}",
                rule.name()
            ));
        }
        notes
    }
}

/// Warns that compression does not change sizes, if a producer or mirror turns it on.
fn compression_note(file: &ScenarioFile) -> Option<String> {
    let producers = file
        .producers
        .iter()
        .map(|producer| ("", &producer.settings));
    let mirrors = file
        .mirrors
        .iter()
        .map(|mirror| (Mirror::PRODUCER, &mirror.settings));
    let note = "compression.type does not shrink records here: size limits, batches and bandwidth \
        count record.bytes, so set that to the compressed size";
    producers
        .chain(mirrors)
        .filter_map(|(prefix, settings)| settings.get(&format!("{prefix}compression.type")))
        .any(|codec: Compression| codec != Compression::None)
        .then(|| note.to_owned())
}

/// Returns a clause about the profiles that ignore a setting; `None` if none does.
fn no_effect(name: &str, profiles: &[Profile]) -> Option<String> {
    let ignoring = profile_names(profiles, |profile| ignores(profile, name))?;
    let all_have_setting = profiles.iter().all(|profile| has_setting(name, profile));
    let owners = versions_with(|profile| has_setting(name, profile)).filter(|_| !all_have_setting);
    if let Some(owners) = owners {
        return Some(format!(
            "has no effect under {ignoring}; it exists under {owners}"
        ));
    }

    // A managed cluster can use ZooKeeper without showing `zookeeper.connect`.
    let with_zookeeper = profiles
        .iter()
        .filter(|profile| ignores(profile, name))
        .filter_map(|profile| Profile::covering(profile.version?, Some(ControllerKind::ZooKeeper)))
        .find(|profile| !ignores(profile, name));
    Some(match with_zookeeper {
        Some(profile) => format!(
            "has no effect under {ignoring}; if your cluster has ZooKeeper, use --profile {}",
            profile.name()
        ),
        None => format!("has no effect under {ignoring}"),
    })
}
