//! The settings of real brokers and clients (`--properties`).
//!
//! [`Properties::read`] parses the files, and sorts each setting into one of four groups: simulated, not simulated,
//! not applicable, or unknown. A simulated setting becomes overrides of the scenario ([`Properties::layers`]).
//!
//! - An *entry* is a name and its value, and its *place* is `FILE:LINE`.
//! - A *section* is the entries of one broker or application. A YAML file can have many.
//! - An *owner* reads a setting: `broker`, `producer` or `consumer`.
//! - An [`UnusedSetting`] could change the result, but does not take effect.
//!
//! The methods that add settings count those that they have *used*: applied, or compared with the simulation.
//! The count only serves to refuse a file that contributes nothing.
//!
//! These files hold passwords. So no text of a file is kept or shown, except the name of a known
//! setting, and the value of a simulated one if it is a number or an accepted word.

mod deployment;
mod export;
mod java;
mod librdkafka;
mod mirror;
mod overlay;
mod quorum;
mod release;
mod versioned;
mod yaml;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use isrlab_sim::engine::SimDuration;
use isrlab_sim::protocol::Profile;
use isrlab_sim::protocol::controller::ControllerKind;
use isrlab_sim::spec::ClusterSpec;
use itertools::Itertools;
use java::Entry;
use mirror::Reader;
use overlay::Content;
pub(crate) use quorum::UNPLACED;
use versioned::{BY_VERSION, Owner, VersionedSetting};
pub(crate) use yaml::looks_like_yaml;

use crate::diagnostic::LoadError;
use crate::file::{ClientLibrary, ScenarioFile, Topic, parse_size};
use crate::kafka::{fixed_default, is_not_simulated, is_setting, is_setting_of, setting_names};
use crate::layer::{Layer, LayerKind};
use crate::schema::SchemaNode;
use crate::suggest::nearest;

const BROKER: &str = "broker";
pub(crate) const CLIENTS: [&str; 2] = ["producer", "consumer"];

/// Number of unknown names that get a suggestion. Finding one takes a comparison with every setting.
const SUGGESTIONS_MAX: usize = 256;

/// The most edits between a name and a typo of it. A higher limit would also match unrelated names.
const TYPO_EDITS_MAX: usize = 2;

/// The rank of a [`Setting`] that is not a mirror's, and so has no competing prefixes.
const DEFAULT_RANK: usize = 0;

/// The beginnings of the names of the settings that decide about losses and outages.
const REPLICATION_PREFIXES: [&str; 14] = [
    "acks",
    "broker.heartbeat.",
    "broker.session.",
    "controlled.shutdown.enable",
    "default.replication.factor",
    "eligible.leader.",
    "enable.idempotence",
    "flush.",
    "log.flush.interval.",
    "min.insync.replicas",
    "replica.",
    "replication.factor",
    "unclean.leader.",
    "zookeeper.session.",
];

/// Plugins of brokers have their own clients and topics, whose settings end with Kafka's names.
const PLUGIN_PREFIXES: [&str; 4] = ["confluent.", "cruise.control.", "rlmm.", "rsm."];

/// Files that a Compose file names are not opened, because it may come from a stranger.
const ENV_FILE_HELP: &str =
    "`env_file` is not read; pass the output of `docker compose config` instead";

// The reasons why a setting is unused.
const DIFFERS: &str = "it is not simulated, and differs from its default";
const MISSPELT: &str = "its name is misspelt";
const OTHER_NAME: &str = "the file has it under a name that Kafka lacks";

const AMBIGUOUS_HELP: &str = "the file fits both a broker and a client, and only the brokers got it; \
    add `node.id` to a broker's file, or the prefix `producer.` or `consumer.` to a client's settings";

/// Splits a name such as `producer.acks`.
fn split_client(name: &str) -> Option<(&str, &str)> {
    name.split_once('.')
        .filter(|(client, _)| CLIENTS.contains(client))
}

/// Whether a setting decides about losses and outages.
pub(crate) fn concerns_replication(name: &str) -> bool {
    REPLICATION_PREFIXES
        .iter()
        .any(|prefix| name.starts_with(prefix))
}

/// Whether a value equals a default in the format of `fixed_settings.txt`.
fn is_default(default: &str, value: &str) -> bool {
    default
        .split('|')
        .any(|pattern| match pattern.strip_suffix('*') {
            Some(start) => value.starts_with(start),
            None => pattern.eq_ignore_ascii_case(value),
        })
}

/// The key of Docker Compose that names another file with settings.
const ENV_FILE: &str = "env_file";
const VERSION: &str = "version";
const BROKERS: &str = "brokers";

/// The names of unused settings that Kafka lacks, because they describe a deployment.
pub(crate) const DEPLOYMENT_NAMES: [&str; 3] = [ENV_FILE, VERSION, BROKERS];

/// A setting of the user that could change the result, and does not take effect. It holds no secret.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnusedSetting {
    /// The name of the setting. For a misspelt name, this is the correct one.
    pub name: String,
    /// `FILE:LINE`; empty for a setting from the command line.
    pub place: String,
    /// A clause, such as "it is not simulated".
    pub reason: String,
}

impl UnusedSetting {
    /// Returns the words that follow "the setting". A file can have both a wrong name and the
    /// correct one, and then the correct one is used.
    pub fn label(&self) -> String {
        match self.reason.as_str() {
            MISSPELT | OTHER_NAME => format!("meant as {}", self.name),
            _ => self.name.clone(),
        }
    }

    pub(crate) fn new(name: &str, place: &str, reason: &str) -> Self {
        UnusedSetting {
            name: name.to_owned(),
            place: place.to_owned(),
            reason: reason.to_owned(),
        }
    }
}

/// A file with one of these names is a broker's, even if it has a name of Connect or librdkafka.
const BROKER_MARKS: [&str; 4] = ["broker.id", "log.dirs", "node.id", "process.roles"];

/// A simulated setting in a file.
#[derive(Clone, Debug)]
struct Setting {
    value: String,
    /// A mirror gets a setting under several prefixes. The one with the highest rank counts.
    rank: usize,
    /// One override for each table that gets the value.
    layers: Vec<Layer>,
}

/// The settings of some files, grouped by whether isrlab uses them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Properties {
    /// The paths of the files, in the order of reading.
    pub(crate) files: Vec<String>,
    /// The simulated settings, by names such as `min.insync.replicas`, `producer.acks` or `topic.NAME.partitions`.
    simulated: BTreeMap<String, Setting>,
    /// Settings of Kafka that are not simulated.
    not_simulated: BTreeSet<String>,
    /// Settings that their reader ignores, such as `acks` in a broker's file, and settings of a kind
    /// of client that the scenario lacks.
    not_applicable: BTreeSet<String>,
    /// `FILE:LINE` of each name that Kafka does not have. The name itself might be a secret.
    unknown_places: Vec<String>,
    /// Whether the brokers use ZooKeeper instead of KRaft; `None` if the files do not say.
    has_zookeeper: Option<bool>,
    /// The first two numbers of `inter.broker.protocol.version`.
    protocol_version: Option<(u8, u8)>,
    /// The settings that are unused under every profile, and that could change the result.
    unused: Vec<UnusedSetting>,
    /// The settings of controllers in the files of other nodes, each with its value.
    skipped_on_brokers: Vec<(UnusedSetting, String)>,
    /// Notes that hold under every profile.
    file_notes: Vec<String>,
    /// The file that decided `has_zookeeper`.
    controller_file: String,
    controllers: quorum::Controllers,
    /// A file whose producer settings have a name that only librdkafka has.
    librdkafka_file: Option<String>,
    /// The settings whose default depends on the version, and so on the profile.
    versioned: Vec<VersionedSetting>,
    pub(crate) deployment: deployment::Deployment,
    /// `FILE:LINE` of each client setting without the prefix `producer.` or `consumer.`.
    pub(crate) unprefixed: BTreeSet<String>,
}

impl Properties {
    /// Whether a setting comes from a file that fits both a broker and a client.
    pub(crate) fn is_ambiguous(&self, name: &str) -> bool {
        self.unused
            .iter()
            .any(|unused| unused.name == name && unused.reason == AMBIGUOUS_HELP)
    }

    /// Returns the overrides that would give a setting to its other possible owner: the clients, or the
    /// controllers. `None` if its owner is not the reason why it is unused.
    pub(crate) fn other_owner_layers(
        &self,
        unused: &UnusedSetting,
        scenario: &ScenarioFile,
    ) -> Option<Vec<Layer>> {
        let UnusedSetting {
            name,
            place,
            reason,
        } = unused;
        if let Some((_, value)) = self
            .skipped_on_brokers
            .iter()
            .find(|(skipped, _)| skipped == unused)
        {
            return Some(layers_for(name, value, place, scenario));
        }
        if reason != AMBIGUOUS_HELP {
            return None;
        }

        let setting = self.simulated.get(name)?;
        let clients = CLIENTS
            .iter()
            .filter(|client| SchemaNode::section(client).key(name).is_some());
        let layers =
            |client| layers_for(&format!("{client}.{name}"), &setting.value, place, scenario);
        Some(clients.flat_map(layers).collect())
    }

    /// Returns the notes that account for all settings of the files; none if there are no files.
    pub(crate) fn notes(
        &self,
        profiles: &[Profile],
        is_overridden: impl Fn(&Layer) -> bool,
        is_ignored: impl Fn(&str) -> bool,
    ) -> Vec<String> {
        if self.files.is_empty() {
            return Vec::new();
        }

        let layers = self.simulated.values().flat_map(|setting| &setting.layers);
        let overridden = layers
            .filter(|layer| is_overridden(layer))
            .filter_map(Layer::key);
        let used = self.simulated.iter().filter(|(name, setting)| {
            !(setting.layers.iter().any(&is_overridden)
                || is_ignored(name)
                || self.is_ambiguous(name))
        });

        let count = self.simulated.len()
            + self.not_simulated.len()
            + self.not_applicable.len()
            + self.unknown_places.len();
        let lists = [
            list("not simulated", &self.not_simulated),
            list("settings of topics or other clients", &self.not_applicable),
            list("not settings of Kafka", &self.unknown_places),
            list("overridden by the scenario, --set or --vary", overridden),
        ];
        let total = (count > 0).then(|| format!("{} of {count} settings are used", used.count()));
        let account = [total].into_iter().chain(lists).flatten().join("; ");

        self.file_notes
            .iter()
            .cloned()
            .chain(self.other_controller(profiles).map(|unused| unused.reason))
            .chain((!account.is_empty()).then_some(account))
            .map(|note| format!("--properties: {note}"))
            .collect()
    }

    /// Returns the settings that could change the result, and that have no layer.
    pub(crate) fn unused(&self, profiles: &[Profile]) -> impl Iterator<Item = UnusedSetting> {
        let fits =
            |profile: &Profile| Some(profile.controller.has_zookeeper()) == self.has_zookeeper;
        let controller = if profiles.iter().any(fits) {
            None
        } else {
            self.other_controller(profiles)
        };
        let skipped = self.skipped_on_brokers.iter().map(|(setting, _)| setting);
        let unused = self.unused.iter().chain(skipped);
        let versions = self.deployment.other_versions(profiles, self.has_zookeeper);
        unused.cloned().chain(controller).chain(versions)
    }

    /// Returns the override that selects the version of the files; `None` if they name none.
    pub(crate) fn profile_layer(&self) -> Option<Layer> {
        let (profile, place) = self.deployment.profile(self.has_zookeeper)?;
        Some(Layer {
            place: place.to_owned(),
            ..Layer::of_override(LayerKind::Property, "compare", profile.name())
        })
    }

    /// Reports the settings that differ from their default in the version of one of the `specs`.
    pub(crate) fn other_defaults(
        &self,
        specs: impl Iterator<Item = ClusterSpec>,
    ) -> Vec<UnusedSetting> {
        if self.versioned.is_empty() {
            return Vec::new();
        }

        let mut unused = Vec::new();
        for spec in specs {
            for setting in &self.versioned {
                unused.extend(setting.unused_in(&spec));
            }
        }
        unused
    }

    /// Reports the brokers' kind of controller if one of the `profiles` has the other kind. It
    /// suggests the profile of the brokers' version or protocol version, or else the newest.
    fn other_controller(&self, profiles: &[Profile]) -> Option<UnusedSetting> {
        let has_zookeeper = self.has_zookeeper?;
        let name = if has_zookeeper {
            "zookeeper.connect"
        } else {
            "process.roles"
        };
        let wanted = if has_zookeeper { "ZooKeeper" } else { "KRaft" };
        let simulated = if has_zookeeper { "KRaft" } else { "ZooKeeper" };
        let others = profile_names(profiles, |profile| {
            profile.controller.has_zookeeper() != has_zookeeper
        })?;

        // A protocol version such as 2.8 includes every patch release.
        let version_max = self
            .protocol_version
            .map(|(major, minor)| vec![major.into(), minor.into(), u32::MAX]);
        let controller = if has_zookeeper {
            ControllerKind::ZooKeeper
        } else {
            ControllerKind::Kraft
        };
        let suggested = match self.deployment.profile(self.has_zookeeper) {
            Some((profile, _)) if profile.controller.has_zookeeper() == has_zookeeper => profile,
            _ => Profile::latest(version_max.as_deref(), Some(controller)),
        };

        let reason = format!(
            "the settings are for {wanted}, but {simulated} is simulated under {others}; use a profile such as --profile {}",
            suggested.name()
        );
        Some(UnusedSetting::new(name, &self.controller_file, &reason))
    }

    /// Returns the overrides that apply the settings to a scenario, first those of the brokers.
    pub(crate) fn layers(&self, scenario: &ScenarioFile) -> Vec<Layer> {
        let mut layers = Vec::from_iter(
            self.simulated
                .values()
                .flat_map(|setting| setting.layers.clone()),
        );
        // `false` sorts first.
        layers.sort_by_key(|layer| !layer.key().is_some_and(is_settings_key));
        if let Some(file) = &self.librdkafka_file {
            layers.extend(layers_for(
                "producer.client.library",
                "librdkafka",
                file,
                scenario,
            ));
        }
        layers
    }

    /// Adds the settings of more files. Fails if `scenario` uses nothing of one file.
    pub(crate) fn read(
        &mut self,
        paths: &[PathBuf],
        scenario: &ScenarioFile,
    ) -> Result<(), LoadError> {
        let mut files = Vec::new();
        for path in paths {
            files.push((path.display().to_string(), Content::read(path)?));
        }

        overlay::replace_entries(&mut files);
        self.deployment.add(&overlay::take_components(&mut files));
        for (file, content) in files {
            self.add_file(file, content, scenario)?;
        }
        Ok(())
    }

    /// Adds the settings of one file. Fails if none of them is used.
    fn add_file(
        &mut self,
        file: String,
        content: Content,
        scenario: &ScenarioFile,
    ) -> Result<(), LoadError> {
        self.files.push(file.clone());
        let earlier_unused_count = self.unused.len();
        let had_zookeeper = self.has_zookeeper;
        // `read` has already taken the version and the number of brokers from all files. That counts as a use.
        let describes_deployment = self.deployment.files.contains(&file);
        let mut used = if describes_deployment { 1 } else { 0 };

        let is_yaml = matches!(content, Content::Yaml(_));
        let mut yaml_help = None;
        let mut sections = match content {
            Content::Yaml(found) => {
                yaml_help = help_for_unused_yaml(&found, scenario);
                used += self.add_resources(&found, &file, scenario)?;
                found.sections
            }
            Content::Java(entries) => {
                for Entry { name, line, .. } in ambiguous_entries(&entries, scenario) {
                    self.note_unused(name, &format!("{file}:{line}"), AMBIGUOUS_HELP);
                }
                vec![entries]
            }
        };

        for entries in &mut sections {
            used += self.prepare_section(entries, &file, scenario)?;
        }
        if is_yaml {
            // Most sections of a YAML file are about other things.
            sections.retain(|entries| entries.iter().any(|entry| resembles_setting(&entry.name)));
        }

        for entries in &sections {
            used += self.add_section(entries, &file, scenario)?;
        }
        if self.has_zookeeper != had_zookeeper {
            self.controller_file.clone_from(&file);
        }
        if used > 0 {
            return Ok(());
        }

        let help = spelling_help(&self.unused[earlier_unused_count..])
            .or(yaml_help.map(str::to_owned))
            .unwrap_or_else(|| self.help_for_unused_file(&sections).to_owned());
        let message = "has no setting that isrlab uses";
        Err(LoadError::in_file(&file, message, Some(help)))
    }

    /// Converts the names of a section to those of brokers and Java clients.
    ///
    /// A section of Kafka Connect is added immediately instead, and left empty. Returns how many settings that used.
    fn prepare_section(
        &mut self,
        entries: &mut Vec<Entry>,
        file: &str,
        scenario: &ScenarioFile,
    ) -> Result<usize, LoadError> {
        let is_broker = entries
            .iter()
            .any(|entry| BROKER_MARKS.contains(&setting_name(&entry.name).as_str()));
        if !is_broker && let Some(reader) = Reader::of(entries, scenario) {
            return self.add_connect(reader, &std::mem::take(entries), file, scenario);
        }

        for entry in entries.iter_mut() {
            entry.name = setting_name(&entry.name);
        }
        if !is_broker {
            let is_librdkafka_producer = librdkafka::translate(entries);
            if is_librdkafka_producer {
                self.librdkafka_file = Some(file.to_owned());
                self.file_notes.push(format!(
                    "{file}: the names are librdkafka's, so its producer is simulated"
                ));
            }
        }
        Ok(0)
    }

    /// Returns the general advice for a file of which nothing is used.
    fn help_for_unused_file(&self, sections: &[Vec<Entry>]) -> &'static str {
        if self
            .unused
            .iter()
            .any(|unused| unused.reason == mirror::WRONG_PREFIX)
        {
            return mirror::WRONG_PREFIX;
        }

        let has_known_setting = sections.iter().flatten().any(is_known_entry)
            || !self.not_simulated.is_empty()
            || !self.not_applicable.is_empty();
        if has_known_setting {
            "its settings are not simulated, or are for a kind of client that the scenario lacks; leave the file out"
        } else {
            "--properties reads Java properties, KAFKA_* variables, Compose files, Helm values and Strimzi resources"
        }
    }

    /// Adds all of a YAML file but its `sections`, and returns how many settings are used.
    fn add_resources(
        &mut self,
        found: &yaml::Found,
        file: &str,
        scenario: &ScenarioFile,
    ) -> Result<usize, LoadError> {
        self.has_zookeeper = self.has_zookeeper.or(found.has_zookeeper);
        if found.has_env_file {
            self.file_notes.push(format!("{file}: {ENV_FILE_HELP}"));
            self.unused
                .push(UnusedSetting::new(ENV_FILE, file, ENV_FILE_HELP));
        }

        let mut used = self.add_topics(&found.topics, file, scenario)?;
        if found.changes_earlier_file {
            used += 1;
        }
        for pool in &found.pools {
            self.controllers.add_pool(pool, file);
            used += 1;
        }
        for (reader, entries) in &found.connect {
            used += self.add_connect(*reader, entries, file, scenario)?;
        }
        Ok(used)
    }

    /// Adds the settings of one broker or application, and returns how many of them are used.
    fn add_section(
        &mut self,
        entries: &[Entry],
        file: &str,
        scenario: &ScenarioFile,
    ) -> Result<usize, LoadError> {
        // The last value counts, as in Kafka.
        let last = BTreeMap::from_iter(entries.iter().map(|entry| (entry.name.as_str(), entry)));
        let readers = readers(&Vec::from_iter(last.keys().copied()));

        let mut used = 0;
        if readers == [BROKER] {
            self.record_controller(&last);
            let describes_controllers = self.controllers.add_node(&last, file);
            if describes_controllers {
                used += 1;
            }
        }

        for entry in entries {
            let is_last = std::ptr::eq(last[entry.name.as_str()], entry);
            if !is_last {
                continue;
            }
            // A later file has replaced the entry (see `overlay`). That is no reason to refuse this file.
            if entry.is_replaced {
                used += 1;
                continue;
            }

            let place = format!("{file}:{}", entry.line);
            if !is_known(&entry.name) {
                self.add_unknown(&entry.name, &place);
                continue;
            }
            if entry.name == "inter.broker.protocol.version" {
                self.deployment.add_feature_level(&entry.value, &place);
            }

            let is_skipped = self.skip_on_broker(entry, &last, &place);
            if is_skipped {
                used += 1;
            } else {
                used += self.add_known(entry, &readers, &place, scenario)?;
            }
        }
        Ok(used)
    }

    /// Gives a known setting to its owners, and returns how often it is used. `readers` are those of its section.
    fn add_known(
        &mut self,
        entry: &Entry,
        readers: &[&str],
        place: &str,
        scenario: &ScenarioFile,
    ) -> Result<usize, LoadError> {
        let (owners, name) = owners_and_name(entry, readers, scenario);
        if owners.is_empty() {
            self.not_applicable.insert(entry.name.clone());
            let reason = "no broker or client of the scenario reads it from this file";
            self.add_unused_if_critical(name, place, reason);
            return Ok(0);
        }

        let mut used = 0;
        let mut is_simulated = false;
        for owner in owners {
            let section = if owner == BROKER { "settings" } else { owner };
            let applies = match name {
                // In Kafka this selects a follower to fetch from, which is not simulated.
                "client.rack" => false,
                // The Java producer lacks this setting.
                "socket.timeout.ms" => self.is_librdkafka(scenario),
                _ => true,
            };
            if applies && let Some(schema) = SchemaNode::section(section).key(name) {
                let key = format!("{section}.{name}");
                self.insert(&key, DEFAULT_RANK, &entry.value, schema, place, scenario)?;
                let has_prefix = name != entry.name;
                if owner != BROKER && !has_prefix {
                    self.unprefixed.insert(place.to_owned());
                }
                is_simulated = true;
                used += 1;
            } else {
                let default = self.default_of(owner, name, scenario);
                used += self.check_default(Owner::named(owner), name, &entry.value, default, place);
            }
        }
        if !is_simulated {
            self.not_simulated.insert(name.to_owned());
        }

        // This default changes no topic of the scenario, so it is only compared with them.
        // A value of 1 just repeats Kafka's own default.
        if name == "default.replication.factor" {
            used += 1;
            let fits = |topic| has_factor(topic, &entry.value);
            if entry.value != "1" && !scenario.topics.iter().all(fits) {
                let reason = "a topic of the scenario has another number of replicas";
                self.add_unused_if_critical(name, place, reason);
            }
        }
        Ok(used)
    }

    /// Adds the settings of single topics, and returns how many of them are used.
    fn add_topics(
        &mut self,
        topics: &[(String, Vec<Entry>)],
        file: &str,
        scenario: &ScenarioFile,
    ) -> Result<usize, LoadError> {
        // Other topics do not matter if the file describes all those of the scenario.
        let is_complete = scenario
            .topics
            .iter()
            .all(|own| topics.iter().any(|(name, _)| *name == own.name));

        let mut used = 0;
        for (topic, entries) in topics {
            for Entry {
                name,
                value,
                line,
                is_replaced,
                ..
            } in entries
            {
                if *is_replaced {
                    used += 1;
                    continue;
                }

                let place = format!("{file}:{line}");
                // These lists are not imported, because `plain_value` accepts only numbers and known words.
                let schema = if name.ends_with(".throttled.replicas") {
                    None
                } else {
                    SchemaNode::section("topic").key(name)
                };
                let default = fixed_default("topic", name);

                if !is_setting(name) && schema.is_none() {
                    self.add_unknown(name, &place);
                } else if !scenario.topics.iter().any(|own| own.name == *topic) {
                    self.not_applicable.insert(name.clone());
                    if !is_complete && !default.is_some_and(|default| is_default(default, value)) {
                        self.add_unused_if_critical(
                            name,
                            &place,
                            "the scenario has no topic of this name",
                        );
                    }
                } else if let Some(schema) = schema {
                    let key = format!("topic.{topic}.{name}");
                    self.insert(&key, DEFAULT_RANK, value, schema, &place, scenario)?;
                    used += 1;
                } else {
                    self.not_simulated.insert(name.clone());
                    used += self.check_default(Owner::Brokers, name, value, default, &place);
                    if default.is_none() {
                        self.add_unused_if_critical(
                            name,
                            &place,
                            "it is not simulated for a single topic",
                        );
                    }
                }
            }
        }
        Ok(used)
    }

    /// Returns [`fixed_default`] for a broker or client. That of a producer depends on its library.
    fn default_of(&self, owner: &str, name: &str, scenario: &ScenarioFile) -> Option<&'static str> {
        if owner == "producer"
            && self.is_librdkafka(scenario)
            && let Some(default) = fixed_default("librdkafka", name)
        {
            return Some(default);
        }
        fixed_default(owner, name)
    }

    /// Whether all producers use librdkafka.
    fn is_librdkafka(&self, scenario: &ScenarioFile) -> bool {
        let mut libraries = scenario
            .producers
            .iter()
            .map(|producer| producer.client_library);
        self.librdkafka_file.is_some()
            || libraries.all(|library| library == Some(ClientLibrary::Librdkafka))
    }

    /// Records a setting that is not simulated as unused, if it differs from its [`fixed_default`].
    /// Returns 1 if it has one, because its file then matters to the result, and else 0.
    fn check_default(
        &mut self,
        owner: Owner,
        name: &str,
        value: &str,
        default: Option<&str>,
        place: &str,
    ) -> usize {
        let Some(default) = default else {
            return 0;
        };

        if default == BY_VERSION {
            self.versioned
                .push(VersionedSetting::new(owner, name, value, place));
        } else if !is_default(default, value) {
            let shown = default.split('|').next().filter(|text| !text.is_empty());
            let reason = format!("{DIFFERS} ({})", shown.unwrap_or("not set"));
            self.unused.push(UnusedSetting::new(name, place, &reason));
        }
        1
    }

    /// Records an unused setting, with a note for the user.
    fn note_unused(&mut self, name: &str, place: &str, reason: &str) {
        self.file_notes.push(format!("{place}: {name}: {reason}"));
        self.unused.push(UnusedSetting::new(name, place, reason));
    }

    /// Records an unused setting if it decides about losses and outages.
    fn add_unused_if_critical(&mut self, name: &str, place: &str, reason: &str) {
        if concerns_replication(name) {
            self.unused.push(UnusedSetting::new(name, place, reason));
        }
    }

    /// Records a name that Kafka lacks. It may be a typo, or belong to a plugin or a container image.
    fn add_unknown(&mut self, name: &str, place: &str) {
        let name = split_client(name).map_or(name, |(_, name)| name);
        let names = setting_names()
            .chain(librdkafka::NAMES.map(|(synonym, _)| synonym))
            .chain([mirror::TASKS_MAX]);
        let is_plugin = PLUGIN_PREFIXES
            .iter()
            .any(|prefix| name.starts_with(prefix));

        // `meant` is a setting that the name abbreviates or contains. `near` may also be just similar.
        let mut meant = None;
        let mut near = None;
        if !is_plugin && self.unknown_places.len() < SUGGESTIONS_MAX {
            meant = setting_in(name);
            near = meant.or_else(|| nearest(name, names));
        }

        if let Some(meant) = meant {
            self.unused
                .push(UnusedSetting::new(meant, place, OTHER_NAME));
        } else if let Some(near) =
            near.filter(|near| is_typo_of(name, near) || !is_not_simulated(near))
        {
            let has_prefix = name.ends_with(&format!(".{near}"));
            let reason = if has_prefix { OTHER_NAME } else { MISSPELT };
            self.unused.push(UnusedSetting::new(near, place, reason));
        } else if self.unknown_places.len() == SUGGESTIONS_MAX {
            // Only the first name beyond the limit is reported. It stands for all later ones.
            self.unused.push(UnusedSetting::new(
                "an unknown name",
                place,
                "there are too many to check their spelling",
            ));
        }

        let hint = near.map(|near| format!(" (did you mean \"{near}\"?)"));
        self.unknown_places
            .push(format!("{place}{}", hint.unwrap_or_default()));
    }

    /// Records a simulated setting. Fails if its value is invalid, or differs from one of the same rank.
    fn insert(
        &mut self,
        key: &str,
        rank: usize,
        value: &str,
        schema: SchemaNode,
        place: &str,
        scenario: &ScenarioFile,
    ) -> Result<(), LoadError> {
        let value = plain_value(key, value, schema)
            .ok_or_else(|| invalid_value(place, key, value, schema))?;

        let name = key.trim_start_matches("settings.");
        let earlier = self.simulated.get(name);
        if let Some(earlier) = earlier.filter(|earlier| earlier.rank != rank) {
            self.file_notes.push(format!(
                "{name} is given twice; the more specific prefix counts"
            ));
            if earlier.rank > rank {
                return Ok(());
            }
        } else if let Some(earlier) = earlier.filter(|earlier| earlier.value != value) {
            let message = format!(
                "{name} is {value}, and {} in another file or section",
                earlier.value
            );
            let help = "all brokers share their settings, and so do all clients; keep one value";
            return Err(LoadError::in_file(place, message, Some(help.to_owned())));
        }

        let layers = layers_for(name, &value, place, scenario);
        self.simulated.insert(
            name.to_owned(),
            Setting {
                value,
                rank,
                layers,
            },
        );
        Ok(())
    }

    /// Records a broker's kind of controller and its protocol version.
    ///
    /// Follows `KafkaConfig.requiresZookeeper` in Kafka 3.9: a node with `process.roles` uses KRaft.
    fn record_controller(&mut self, entries: &BTreeMap<&str, &Entry>) {
        let value = |name| Some(entries.get(name)?.value.as_str()).filter(|text| !text.is_empty());
        if value("process.roles").is_some() {
            self.has_zookeeper = Some(false);
        } else if value("zookeeper.connect").is_some() {
            self.has_zookeeper = Some(true);
        }

        let version = value("inter.broker.protocol.version").and_then(|version| {
            let mut numbers = version.split(['.', '-']).map(|number| number.parse().ok());
            let major = numbers.next()??;
            let minor = numbers.next()??;
            Some((major, minor))
        });
        self.protocol_version = version.or(self.protocol_version);
    }
}

/// Returns the owners in the scenario that read a known setting, and its name without a client's prefix.
/// The owners are among the `readers` of its section, unless the name itself says otherwise.
fn owners_and_name<'a>(
    entry: &'a Entry,
    readers: &[&'a str],
    scenario: &ScenarioFile,
) -> (Vec<&'a str>, &'a str) {
    let (mut owners, name) = match split_client(&entry.name) {
        // Some settings of brokers only look prefixed, such as `producer.id.expiration.ms`.
        Some((client, name)) if !is_setting(&entry.name) => (vec![client], name),
        // `[settings]` also has a setting of share consumers.
        _ if is_only_in_settings(&entry.name) => (vec![BROKER], entry.name.as_str()),
        _ => (readers.to_vec(), entry.name.as_str()),
    };
    owners.retain(|&owner| match owner {
        BROKER => is_broker_setting(name) || is_settings_key(name),
        client => is_setting_of(client, name) && !client_names(scenario, client).is_empty(),
    });
    (owners, name)
}

/// Suggests the correct name for the first of the settings that is unused because of its name.
fn spelling_help(unused: &[UnusedSetting]) -> Option<String> {
    let misnamed = unused
        .iter()
        .find(|setting| [MISSPELT, OTHER_NAME].contains(&setting.reason.as_str()))?;
    Some(format!(
        "{} is not a setting of Kafka; did you mean \"{}\"?",
        misnamed.place, misnamed.name
    ))
}

/// Returns the advice in case nothing of a YAML file is used; `None` if its content suggests no reason.
fn help_for_unused_yaml(found: &yaml::Found, scenario: &ScenarioFile) -> Option<&'static str> {
    if found.has_env_file {
        return Some(ENV_FILE_HELP);
    }

    let is_own = |name: &str| scenario.topics.iter().any(|topic| topic.name == name);
    let has_only_other_topics =
        !found.topics.is_empty() && !found.topics.iter().any(|(name, _)| is_own(name));
    let help = "no topic of the scenario has the name of a topic in this file; rename the scenario's topic";
    has_only_other_topics.then_some(help)
}

/// Whether a name is a setting, or an abbreviation or typo of a key of `[settings]`.
fn resembles_setting(name: &str) -> bool {
    let simulated = SchemaNode::section("settings").key_names();
    is_known(name) || name == "min.isr" || simulated.iter().any(|known| is_typo_of(name, known))
}

/// Returns one override for each table of the scenario that gets a setting.
fn layers_for(name: &str, value: &str, place: &str, scenario: &ScenarioFile) -> Vec<Layer> {
    let layer = |key: &str| Layer {
        place: place.to_owned(),
        ..Layer::of_override(LayerKind::Property, key, value)
    };
    // A topic that already has this many replicas keeps their brokers.
    let is_same = |topic: &Topic| {
        name == format!("topic.{}.replication.factor", topic.name) && has_factor(topic, value)
    };
    match split_client(name) {
        Some((client, name)) => client_names(scenario, client)
            .iter()
            .map(|table| layer(&format!("{client}.{table}.{name}")))
            .collect(),
        None if scenario.topics.iter().any(is_same) => vec![],
        None => vec![layer(name)],
    }
}

/// Lists names after a title; `None` if there are none.
fn list(title: &str, names: impl IntoIterator<Item: std::fmt::Display>) -> Option<String> {
    // Enough for a real file. It only keeps a wrong file from flooding the terminal.
    const NAMES_MAX: usize = 500;
    let mut names = names.into_iter();
    let shown = names.by_ref().take(NAMES_MAX).join(", ");
    (!shown.is_empty()).then(|| match names.count() {
        0 => format!("{title}: {shown}"),
        more => format!("{title}: {shown} and {more} more"),
    })
}

/// Lists the profiles that meet a condition; `None` if none does.
pub(crate) fn profile_names(
    profiles: &[Profile],
    condition: impl Fn(&Profile) -> bool,
) -> Option<String> {
    let names = profiles
        .iter()
        .filter(|profile| condition(profile))
        .map(Profile::name)
        .join(", ");
    (!names.is_empty()).then_some(names)
}

/// Whether a text, read as Java properties, has a setting of Kafka.
pub(crate) fn looks_like_settings(text: &str) -> bool {
    java::entries(text, 1).iter().any(is_known_entry)
}

/// Returns the setting that an unknown name abbreviates, or has after a prefix
/// such as `spring.kafka.producer.`. `None` if the setting cannot change the result.
fn setting_in(name: &str) -> Option<&'static str> {
    if name == "min.isr" {
        return Some("min.insync.replicas");
    }

    let name = name
        .trim_end_matches(']')
        .to_lowercase()
        .replace(['-', '_', '['], ".");
    // Other libraries also have names such as `retries`.
    let is_spring =
        name.starts_with("spring.") && name.contains(".kafka.") && !name.contains(".admin.");

    // Plugins have a `replication.factor` for their own topics.
    setting_names()
        .filter(|known| *known != "replication.factor")
        .filter(|known| concerns_replication(known) || is_spring && !is_not_simulated(known))
        .filter(|known| {
            name.strip_suffix(known)
                .is_some_and(|rest| rest.ends_with('.'))
        })
        .max_by_key(|known| known.len())
}

/// Returns the simulated client settings of a file that fits both a broker and a client of the scenario.
fn ambiguous_entries<'a>(entries: &'a [Entry], scenario: &ScenarioFile) -> Vec<&'a Entry> {
    let known = || entries.iter().filter(|entry| is_known_entry(entry));
    let fits = |owner| known().all(|entry| is_setting_of(owner, &entry.name));
    let ambiguous = CLIENTS
        .into_iter()
        .filter(|&client| {
            fits(BROKER) && fits(client) && !client_names(scenario, client).is_empty()
        })
        .flat_map(|client| {
            known().filter(move |entry| SchemaNode::section(client).key(&entry.name).is_some())
        })
        .filter(|entry| entry.name != "compression.type");
    let last = BTreeMap::from_iter(ambiguous.map(|entry| (&entry.name, entry)));
    last.into_values().collect()
}

fn is_typo_of(name: &str, known: &str) -> bool {
    name.len().abs_diff(known.len()) <= TYPO_EDITS_MAX
        && strsim::osa_distance(name, known) <= TYPO_EDITS_MAX
}

/// Whether `value` is the topic's number of replicas.
fn has_factor(topic: &Topic, value: &str) -> bool {
    let factor = topic
        .replication_factor
        .or(topic.replicas.first().map(Vec::len));
    factor == value.parse().ok()
}

/// Converts the name of a container's variable, and drops the prefix of one listener's setting.
/// For example, `KAFKA_CFG_NODE_ID` becomes `node.id`.
fn setting_name(name: &str) -> String {
    let variable = name
        .strip_prefix("KAFKA_CFG_")
        .or(name.strip_prefix("KAFKA_"));
    let name = variable.map_or(name.to_owned(), |variable| {
        variable.to_lowercase().replace('_', ".")
    });
    let of_listener = name.strip_prefix("listener.name.").and_then(|rest| {
        let mut endings = rest.match_indices('.').map(|(dot, _)| &rest[dot + 1..]);
        endings.find(|ending| is_setting(ending) && !is_settings_key(ending))
    });
    of_listener.unwrap_or(&name).to_owned()
}

/// Returns the first `node.id` or `broker.id`, in any spelling.
fn node_id<'a>(entries: impl IntoIterator<Item = &'a Entry>) -> Option<String> {
    entries
        .into_iter()
        .filter(|entry| !entry.value.is_empty())
        .find(|entry| matches!(setting_name(&entry.name).as_str(), "node.id" | "broker.id"))
        .map(|entry| entry.value.clone())
}

/// Whether `[settings]` has a key of this name.
fn is_settings_key(name: &str) -> bool {
    SchemaNode::section("settings").key(name).is_some()
}

/// Whether an entry is a known setting in any spelling: Kafka's, a container's or librdkafka's.
fn is_known_entry(entry: &Entry) -> bool {
    is_known(&setting_name(&entry.name)) || librdkafka::java_name(entry).is_some()
}

/// Whether Kafka or `[settings]` has this name. A client's setting may have its prefix.
fn is_known(name: &str) -> bool {
    is_setting(name)
        || is_settings_key(name)
        || split_client(name).is_some_and(|(client, name)| is_setting_of(client, name))
}

/// Whether a setting marks its owner as a broker. Clients lack it, and tools also connect to ZooKeeper.
fn is_only_for_brokers(name: &str) -> bool {
    is_setting_of(BROKER, name)
        && !name.starts_with("zookeeper.")
        && !CLIENTS.iter().any(|client| is_setting_of(client, name))
}

fn is_broker_setting(name: &str) -> bool {
    is_setting_of(BROKER, name) || is_setting_of("group", name)
}

/// Whether `[settings]` has this key, although `server.properties` does not.
fn is_only_in_settings(name: &str) -> bool {
    is_settings_key(name) && !is_setting_of(BROKER, name)
}

/// Returns who reads a file with these names: a broker, or one or both kinds of client. They share
/// some names, such as `request.timeout.ms`, so the other names decide.
fn readers(names: &[&str]) -> Vec<&'static str> {
    let count = |owner: &str| {
        names
            .iter()
            .filter(|name| is_setting_of(owner, name))
            .count()
    };
    let [producer, consumer] = CLIENTS;
    let client_count = count(producer).max(count(consumer));
    let broker_count = count(BROKER)
        + names
            .iter()
            .filter(|name| is_only_in_settings(name))
            .count();
    if broker_count >= client_count {
        return vec![BROKER];
    }

    // An application may give one file to its producer and its consumer.
    let has_own = |client: &str, other: &str| {
        names
            .iter()
            .any(|name| is_setting_of(client, name) && !is_setting_of(other, name))
    };
    match (has_own(producer, consumer), has_own(consumer, producer)) {
        (true, false) => vec![producer],
        (false, true) => vec![consumer],
        _ => CLIENTS.to_vec(),
    }
}

/// Returns the names of the scenario's producers or consumers. `client` is one of [`CLIENTS`].
pub(crate) fn client_names<'a>(scenario: &'a ScenarioFile, client: &str) -> Vec<&'a str> {
    match client {
        "producer" => Vec::from_iter(
            scenario
                .producers
                .iter()
                .map(|producer| producer.name.as_str()),
        ),
        _ => Vec::from_iter(
            scenario
                .consumers
                .iter()
                .map(|consumer| consumer.name.as_str()),
        ),
    }
}

/// Returns a value as an override needs it; `None` unless it is an integer or an accepted word.
/// Kafka takes no units (`ConfigDef.parseType`), so only our own keys may have one.
fn plain_value(key: &str, value: &str, schema: SchemaNode) -> Option<String> {
    let words: &[&str] = if schema.has_type("boolean") {
        &["true", "false"]
    } else {
        schema.choices()
    };
    if !words.is_empty() {
        let word = words.iter().find(|word| word.eq_ignore_ascii_case(value));
        return word.map(|&word| word.to_owned());
    }

    let size = value.strip_suffix("/s").unwrap_or(value);
    let has_unit = value.parse::<SimDuration>().is_ok() || parse_size(size).is_ok();
    let number = value.parse::<i64>().ok().map(|number| number.to_string());
    number.or((has_unit && is_own_key(key)).then(|| value.to_owned()))
}

/// Whether this is a key of `[settings]` that Kafka lacks.
fn is_own_key(key: &str) -> bool {
    key.strip_prefix("settings.")
        .is_some_and(|name| !is_setting(name))
}

/// Returns the error for a value that [`plain_value`] refuses. It does not quote the value, which may be a secret.
fn invalid_value(place: &str, key: &str, value: &str, schema: SchemaNode) -> LoadError {
    let help = "replace its placeholder with the value, as `docker compose config` does";
    let help = (value.is_empty() || value.contains(['$', '{'])).then(|| help.to_owned());
    let mut error = LoadError::in_file(place, "has a value that is not accepted", help);
    error.0.key = key.to_owned();
    let is_word = schema.has_type("boolean") || !schema.choices().is_empty();
    error.0.accepted = Some(if is_word || is_own_key(key) {
        schema.accepts()
    } else {
        "an integer without a unit, as in Kafka".to_owned()
    });
    error
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_setting_that_could_be_unused_has_a_default() {
        let names =
            setting_names().filter(|name| is_not_simulated(name) && concerns_replication(name));
        for name in names.filter(|&name| name != "default.replication.factor") {
            let default = fixed_default(BROKER, name).or(fixed_default("topic", name));
            assert!(default.is_some(), "{name}");
        }
    }
}
