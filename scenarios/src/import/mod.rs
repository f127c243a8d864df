//! Imports the settings of real brokers and clients into a scenario (`--properties`).
//!
//! [`Properties::read`] parses the files, and sorts each setting into one of four groups: simulated, not simulated, not
//! applicable, or unknown. A simulated setting overrides the scenario's value ([`Properties::layers`]). A setting that
//! could change the result, but does not take effect, is reported as an [`UnusedSetting`].
//!
//! A file contains either Java properties ([`java`]) or a [`dump`]: settings that Kafka has logged at startup, or that
//! `kafka-configs --describe` has printed.
//!
//! These files contain passwords. So no text of a file is kept or shown, except the name of a known setting, and the
//! value of a simulated setting if that value is a number or an accepted word.

mod cluster;
mod defaults;
mod dump;
mod export;
mod java;
mod librdkafka;
mod mirror;
mod quorum;
mod versioned;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

pub(crate) use cluster::VERSION;
pub(crate) use defaults::{broker_defaults, has_value};
pub(crate) use dump::is_dump;
use dump::{Refusal, Section};
use isrlab_protocol::Profile;
use isrlab_protocol::controller::ControllerKind;
use isrlab_protocol::profile::{ClientProfile, KafkaVersion};
use isrlab_sim::engine::SimDuration;
use isrlab_sim::spec::ClusterSpec;
use itertools::Itertools;
use java::{Entry, Source};
use mirror::Reader;
pub(crate) use quorum::UNPLACED;
use versioned::{BY_VERSION, Owner, VersionedSetting};

use crate::diagnostic::LoadError;
use crate::file::{ClientLibrary, ScenarioFile, parse_size};
use crate::kafka::{fixed_default, is_not_simulated, is_setting, is_setting_of, setting_names};
use crate::layer::{Layer, LayerKind};
use crate::read::{FILE_BYTES_MAX, read_bytes};
use crate::schema::SchemaNode;
use crate::suggest::{has_same_words, nearest};

const BROKER: &str = "broker";
const TOPIC: &str = "topic";
pub(crate) const CLIENTS: [&str; 2] = ["producer", "consumer"];

/// The maximum number of unknown names that get a "did you mean" suggestion. Each suggestion requires a comparison with
/// every known setting.
const SUGGESTIONS_MAX: usize = 256;

/// The maximum edit distance at which a name counts as a typo. A higher limit would also match unrelated names.
const TYPO_EDITS_MAX: usize = 2;

/// The [`Setting::rank`] of all settings except MirrorMaker 2's, which can appear under several prefixes.
const DEFAULT_RANK: usize = 0;

/// The name prefixes of the settings that affect data loss and availability.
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

/// The name prefixes of broker plugins. A plugin has its own clients and topics, so its settings can end with the name
/// of a Kafka setting without being meant for the broker.
const PLUGIN_PREFIXES: [&str; 4] = ["confluent.", "cruise.control.", "rlmm.", "rsm."];

/// The help text that shows how to convert YAML or JSON to Java properties.
pub(crate) const YAML_HELP: &str = "isrlab reads no YAML or JSON. Extract the settings of one broker or client, and pass \
    the result to --properties. For example, with Strimzi:\n    \
    yq -o props 'select(.kind == \"Kafka\") | .spec.kafka.config' kafka.yaml > server.properties";

const LOG_HELP: &str = "if it is a log, pass only the last block that starts with `Config values:`";

const DESCRIBE_HELP: &str = "pass the unchanged output of kafka-configs --bootstrap-server HOST --describe --entity-type brokers";

const TOPIC_HELP: &str =
    "isrlab reads no files of topics; put a topic's settings into its [[topic]] in the scenario";

// The reasons why a setting is unused.
const DIFFERS: &str = "it is not simulated, and differs from its default";
const MISSPELT: &str = "its name is misspelt";
const HIDDEN: &str = "Kafka has hidden its value";
const OTHER_NAME: &str = "the file has it under a name that Kafka lacks";

const AMBIGUOUS_HELP: &str = "the file fits both a broker and a client, and only the brokers got it; \
    add `node.id` to a broker's file, or the prefix `producer.` or `consumer.` to a client's settings";

/// Splits a name such as `producer.acks` into the kind of client and the setting; `None` without a client prefix.
fn split_client(name: &str) -> Option<(&str, &str)> {
    name.split_once('.')
        .filter(|(client, _)| CLIENTS.contains(client))
}

/// Whether a setting affects data loss or availability.
fn concerns_replication(name: &str) -> bool {
    REPLICATION_PREFIXES
        .iter()
        .any(|prefix| name.starts_with(prefix))
}

/// Whether `value` matches `default`, which has the format of `fixed_settings.txt`: `|` separates equivalent values,
/// and a final `*` matches any text.
fn is_default(default: &str, value: &str) -> bool {
    default
        .split('|')
        .any(|pattern| match pattern.strip_suffix('*') {
            Some(start) => value.starts_with(start),
            None => pattern.eq_ignore_ascii_case(value),
        })
}

/// A setting that the user gave and that could change the result, but that does not take effect in the simulation. It
/// contains no secret, so it is safe to print.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnusedSetting {
    /// The name of the setting. If the user misspelt the name, this is the correct spelling.
    pub name: String,
    /// Where the setting was given, as `FILE:LINE`; empty for a setting from the command line.
    pub place: String,
    /// Why the setting does not take effect, as a clause such as "it is not simulated".
    pub reason: String,
}

impl UnusedSetting {
    /// Returns the text that follows "the setting" in a message: the name, or "meant as NAME" for a wrong name.
    ///
    /// The distinction matters because a file can also contain the correct name, and that entry does take effect.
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

/// A file with any of these settings belongs to a broker, even if it also has settings of Connect or librdkafka.
const BROKER_MARKS: [&str; 4] = ["broker.id", "log.dirs", "node.id", "process.roles"];

/// A function that rejects a file which is meant for another isrlab command, such as a log without a [`dump`].
type KindCheck = fn(&Path) -> Result<(), LoadError>;

/// A simulated setting in a file.
#[derive(Clone, Debug)]
struct Setting {
    value: String,
    place: String,
    /// The precedence of the setting's prefix. MirrorMaker 2 accepts the same setting under several prefixes, and the
    /// value with the highest rank wins.
    rank: usize,
    /// Whether the value is just Kafka's default as listed in a [`dump`], and no file sets it explicitly.
    is_default: bool,
    /// The overrides that apply the value: one for the brokers, or one for each `[[producer]]` or `[[consumer]]`.
    layers: Vec<Layer>,
}

/// The settings from the files of `--properties`, grouped by whether isrlab uses them.
///
/// The owner of a setting is the component that reads it: `broker`, `producer` or `consumer`. The methods that add
/// settings return how many they have used, which means applied to the simulation or compared with it. That count only
/// serves to reject a file that contributes nothing.
#[derive(Clone, Debug, Default)]
pub(crate) struct Properties {
    /// The paths of the files, in the order of reading.
    pub(crate) files: Vec<String>,
    /// The simulated settings, by names such as `min.insync.replicas` or `producer.acks`.
    simulated: BTreeMap<String, Setting>,
    /// Settings of Kafka that are not simulated.
    not_simulated: BTreeSet<String>,
    /// Settings that have no effect in their file, such as `acks` in a broker's file, and settings for a kind of client
    /// that the scenario lacks.
    not_applicable: BTreeSet<String>,
    /// `FILE:LINE` of each name that Kafka does not have. The name itself might be a secret.
    unknown_places: Vec<String>,
    /// The number of names in dumps that only a vendor's build of Kafka has.
    foreign_count: usize,
    /// For each kind of controller, a file that configures it. The key is `true` for ZooKeeper and `false` for KRaft.
    controller_files: BTreeMap<bool, String>,
    /// The settings that are unused under every profile, and that could change the result.
    unused: Vec<UnusedSetting>,
    /// The settings that are in the wrong file, such as a controller or topic setting in a broker's file. Each comes
    /// with the overrides that would apply it to the components that do read it.
    misplaced: Vec<(UnusedSetting, Vec<Layer>)>,
    /// The Kafka release of the first broker whose dump shows its release.
    dumped_release: Option<KafkaVersion>,
    /// For `producer` and `consumer`, the release of the Java client that logged the settings, and the `FILE:LINE` that
    /// shows the release.
    client_releases: BTreeMap<&'static str, (KafkaVersion, String)>,
    /// Warnings that hold under every profile.
    file_notes: Vec<String>,
    /// Notes that tell the user how ambiguous parts of the files were interpreted.
    readings: Vec<String>,
    controllers: quorum::Controllers,
    /// A file whose producer settings have a name that only librdkafka has.
    librdkafka_file: Option<String>,
    /// The settings that are not simulated, and whose default depends on the Kafka version. They are compared with the
    /// default later, once the profile is known.
    versioned: Vec<VersionedSetting>,
    pub(crate) cluster: cluster::StatedCluster,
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

    /// Returns the overrides that would apply an unused setting to the clients, topics or controllers for which the
    /// user may have meant it. Returns `None` unless the setting was in the wrong file, or in a file that fits both a
    /// broker and a client.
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
        if let Some((_, layers)) = self.misplaced.iter().find(|(other, _)| other == unused) {
            return Some(layers.clone());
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

    /// Returns a note that lists the settings that are not simulated or not applicable; `None` if both lists are empty.
    pub(crate) fn other_settings_note(&self) -> Option<String> {
        let lists = [
            list("not simulated", &self.not_simulated),
            list("settings of topics or other clients", &self.not_applicable),
        ];
        let text = lists.into_iter().flatten().join("; ");
        (!text.is_empty()).then(|| format!("--properties: {text}"))
    }

    /// Returns the notes for the user: each warning, and then a summary of how many settings are used. Returns an empty
    /// list if no file was read.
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
            + self.unknown_places.len()
            + self.foreign_count;
        let lists = [
            list("not settings of Kafka", &self.unknown_places),
            list("overridden by the scenario, --set or --vary", overridden),
        ];
        let hint = match self.other_settings_note() {
            Some(_) => " (replay --verbose names the others)",
            None => "",
        };
        let total =
            (count > 0).then(|| format!("{} of {count} settings are used{hint}", used.count()));
        let readings = self.readings.iter().unique().cloned();
        let mut parts = total
            .into_iter()
            .chain(readings)
            .chain(lists.into_iter().flatten());
        let account = parts.join("; ");

        self.file_notes
            .iter()
            .cloned()
            .chain(
                self.other_controllers(profiles)
                    .map(|(_, unused)| unused.reason),
            )
            .chain((!account.is_empty()).then_some(account))
            .map(|note| format!("--properties: {note}"))
            .collect()
    }

    /// Returns the settings that could change the result, but are not applied under these `profiles`.
    pub(crate) fn unused(&self, profiles: &[Profile]) -> impl Iterator<Item = UnusedSetting> {
        let is_simulated = |has_zookeeper| {
            profiles
                .iter()
                .any(|profile| profile.controller.has_zookeeper() == has_zookeeper)
        };
        let controller =
            self.other_controllers(profiles)
                .filter_map(move |(has_zookeeper, unused)| {
                    (!is_simulated(has_zookeeper)).then_some(unused)
                });
        let misplaced = self.misplaced.iter().map(|(setting, _)| setting);
        let unused = self.unused.iter().chain(misplaced);
        let versions = self.cluster.other_versions(profiles, self.has_zookeeper());
        unused.cloned().chain(controller).chain(versions)
    }

    /// Returns the settings that are not simulated, and differ from Kafka's default in the version of any of the
    /// `specs`.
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

    /// Whether the brokers use ZooKeeper instead of KRaft; `None` if the files do not say, or disagree.
    fn has_zookeeper(&self) -> Option<bool> {
        self.controller_files.keys().copied().exactly_one().ok()
    }

    /// Calls [`Self::other_controller`] for each kind of controller in the files. Returns each mismatch, paired with
    /// `true` if its file configures ZooKeeper.
    fn other_controllers(
        &self,
        profiles: &[Profile],
    ) -> impl Iterator<Item = (bool, UnusedSetting)> {
        self.controller_files
            .iter()
            .filter_map(|(&has_zookeeper, file)| {
                Some((
                    has_zookeeper,
                    self.other_controller(has_zookeeper, file, profiles)?,
                ))
            })
    }

    /// Reports a mismatch if `file` configures ZooKeeper and any of the `profiles` simulates KRaft, or the reverse.
    ///
    /// The report suggests the profile for the brokers' release or `inter.broker.protocol.version`, or else the newest
    /// profile with the file's kind of controller.
    fn other_controller(
        &self,
        has_zookeeper: bool,
        file: &str,
        profiles: &[Profile],
    ) -> Option<UnusedSetting> {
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

        let controller = if has_zookeeper {
            ControllerKind::ZooKeeper
        } else {
            ControllerKind::Kraft
        };
        let suggested = match self.cluster.profile(Some(has_zookeeper)) {
            Some(profile) if profile.controller.has_zookeeper() == has_zookeeper => profile,
            _ => Profile::latest(self.dumped_release, Some(controller)),
        };

        let reason = format!(
            "the settings are for {wanted}, but {simulated} is simulated under {others}; use a profile such as --profile {}",
            suggested.name()
        );
        Some(UnusedSetting::new(name, file, &reason))
    }

    /// Returns the overrides that apply the settings to a scenario. Broker settings come before client settings.
    pub(crate) fn layers(&self, scenario: &ScenarioFile) -> Vec<Layer> {
        let mut layers: Vec<_> = self
            .simulated
            .values()
            .flat_map(|setting| setting.layers.clone())
            .collect();
        // Broker settings get the sort key `false`, which sorts first.
        layers.sort_by_key(|layer| !layer.key().is_some_and(is_settings_key));
        for (client, (release, place)) in &self.client_releases {
            let key = format!("{client}.client.version");
            layers.extend(layers_for(&key, &release.to_string(), place, scenario));
        }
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

    /// Returns the overrides that apply the defaults in dumps, grouped by the name of their setting.
    pub(crate) fn default_layers(&self) -> Vec<(String, Vec<Layer>)> {
        let defaults = self.simulated.iter();
        let defaults = defaults.filter(|(_, setting)| setting.is_default);
        defaults
            .map(|(name, setting)| (name.clone(), setting.layers.clone()))
            .collect()
    }

    /// Leaves out the overrides of a simulated setting. The setting still counts as used.
    pub(crate) fn drop_layers(&mut self, name: &str) {
        if let Some(setting) = self.simulated.get_mut(name) {
            setting.layers.clear();
        }
    }

    /// Adds a warning that holds under every profile.
    pub(crate) fn add_note(&mut self, note: String) {
        self.file_notes.push(note);
    }

    /// Reads the files at `paths`, and adds their settings for `scenario`, which will run under `profiles`.
    ///
    /// Fails if a file cannot be read, contains a topic's settings, or has no setting that `scenario` uses.
    pub(crate) fn read(
        &mut self,
        paths: &[PathBuf],
        check_kind: KindCheck,
        scenario: &ScenarioFile,
        profiles: &[Profile],
    ) -> Result<(), LoadError> {
        // A dynamic broker config (KIP-226) overrides a static value even in another file, so parse all files first.
        let mut sections_by_file: Vec<_> = paths
            .iter()
            .map(|path| read_sections(path, check_kind))
            .try_collect()?;
        dump::mark_replaced(&mut sections_by_file.iter_mut().flatten().collect_vec());

        for (path, sections) in paths.iter().zip(sections_by_file) {
            let file = path.display().to_string();
            self.files.push(file.clone());
            let earlier_unused_count = self.unused.len();

            let mut used = 0;
            let mut entries = Vec::new();
            for mut section in sections {
                used += match section.dump {
                    Some(_) => self.add_dump(&mut section, &file, scenario, profiles)?,
                    None => self.add_written(&mut section, &file, scenario)?,
                };
                entries.append(&mut section.entries);
            }

            if used == 0 {
                let help = spelling_help(&self.unused[earlier_unused_count..])
                    .unwrap_or_else(|| self.help_for_unused_file(&entries).to_owned());
                let message = "has no setting that isrlab uses";
                return Err(LoadError::in_file(&file, message, Some(help)));
            }
        }
        Ok(())
    }

    /// Adds the settings of a properties file, and returns how many of them are used.
    fn add_written(
        &mut self,
        section: &mut Section,
        file: &str,
        scenario: &ScenarioFile,
    ) -> Result<usize, LoadError> {
        let entries = &mut section.entries;
        let has_release = self.cluster.take_release(entries, file);
        for Entry { name, line, .. } in ambiguous_entries(entries, scenario) {
            self.note_unused(name, &format!("{file}:{line}"), AMBIGUOUS_HELP);
        }

        let is_broker = entries
            .iter()
            .any(|entry| BROKER_MARKS.contains(&setting_name(&entry.name).as_str()));
        let used = match Reader::of(entries, scenario).filter(|_| !is_broker) {
            Some(reader) => self.add_connect(reader, entries, file, scenario)?,
            None if is_topic_file(entries) => return Err(topic_error(file)),
            None => {
                self.translate_names(entries, is_broker, file);
                let readers = readers(entries);
                self.add_entries(section, &readers, file, scenario)?
            }
        };
        Ok(used + usize::from(has_release))
    }

    /// Adds the settings that Kafka has printed for one broker or client, and returns how many of them are used.
    fn add_dump(
        &mut self,
        section: &mut Section,
        file: &str,
        scenario: &ScenarioFile,
        profiles: &[Profile],
    ) -> Result<usize, LoadError> {
        let dump = section.dump.clone().unwrap_or_default();
        if is_topic_file(&section.entries) {
            return Err(topic_error(file));
        }

        // Without a heading such as `ProducerConfig values:`, the user may have written these lines by hand. So check
        // their names for typos, as in a properties file.
        let Some(owner) = dump.owner else {
            let readers = readers(&section.entries);
            defaults::mark_defaults(section, readers[0], profiles);
            defaults::correct_overruled_defaults(section);
            return self.add_entries(section, &readers, file, scenario);
        };

        // Kafka prints only settings that it knows. So an unknown name comes from a vendor's build, and is not a typo.
        let has_owner = owner == BROKER || !table_names(scenario, owner).is_empty();
        let is_read = |name: &str| {
            has_owner && (is_setting_of(owner, name) || (owner == BROKER && is_settings_key(name)))
        };
        for entry in section
            .entries
            .extract_if(.., |entry| !is_read(&entry.name))
        {
            if is_known(&entry.name) {
                self.not_applicable.insert(entry.name);
            } else {
                self.foreign_count += 1;
            }
        }
        if !has_owner {
            return Ok(0);
        }

        for Entry { name, line, .. } in &dump.hidden {
            let matters = !is_not_simulated(name) || fixed_default(owner, name).is_some();
            if is_read(name) && matters {
                self.note_unused(name, &format!("{file}:{line}"), HIDDEN);
            }
        }

        defaults::mark_defaults(section, owner, profiles);
        defaults::correct_overruled_defaults(section);
        self.add_release(section, owner, file, scenario, profiles);

        if dump.omits_clients {
            let reading = format!("{file}: the settings of clients in a broker's log are left out");
            self.readings.push(reading);
        }
        for Entry {
            name, line, source, ..
        } in &section.entries
        {
            if *source == Source::DynamicForBroker && is_settings_key(name) {
                self.readings.push(format!(
                    "{file}:{line}: {name} is set for one broker, but all simulated brokers get it"
                ));
            }
        }

        // `kafka-configs --describe` prints an empty section for a broker without dynamic configs. Count that section
        // as used, so that the file is not rejected.
        let used = self.add_entries(section, &[owner], file, scenario)?;
        Ok(used + usize::from(dump.is_described && section.entries.is_empty()))
    }

    /// Applies the Kafka release that a dump shows. A Java client is simulated in that release. A broker's release only
    /// leads to a note, because the user may want to try the same settings under another version.
    fn add_release(
        &mut self,
        section: &Section,
        owner: &'static str,
        file: &str,
        scenario: &ScenarioFile,
        profiles: &[Profile],
    ) {
        let Some(release) = defaults::own_version(section) else {
            return;
        };

        if owner == BROKER {
            let own = Profile::latest(Some(release), None);
            self.dumped_release.get_or_insert(release);
            let has_zookeeper = section.value("zookeeper.connect").is_some();
            let series = |profile: &Profile| profile.version?.series();
            if profiles
                .iter()
                .all(|profile| series(profile) != series(&own))
            {
                let suggested = cluster::with_controller(&own, Some(has_zookeeper));
                self.file_notes.push(format!(
                    "{file} is from Kafka {release}; to simulate that version, use --profile {}",
                    suggested.name()
                ));
            }
            return;
        }

        let is_known_client = release.to_string().parse::<ClientProfile>().is_ok();
        let mut libraries = scenario.producers.iter().map(|table| table.client_library);
        let is_java = owner != "producer" || !libraries.contains(&Some(ClientLibrary::Librdkafka));
        let logged = section.dump.as_ref().and_then(|dump| dump.release.as_ref());
        if let Some((_, line)) = logged
            && is_known_client
            && is_java
        {
            let place = format!("{file}:{line}");
            self.readings
                .push(format!("{place}: client {release} is simulated"));
            self.client_releases.insert(owner, (release, place));
        }
    }

    /// Converts environment variables such as `KAFKA_NODE_ID`, and librdkafka's names, to the setting names of brokers
    /// and Java clients.
    fn translate_names(&mut self, entries: &mut [Entry], is_broker: bool, file: &str) {
        for entry in entries.iter_mut() {
            entry.name = setting_name(&entry.name);
        }
        if is_broker {
            return;
        }

        let is_librdkafka_producer = librdkafka::translate(entries);
        if is_librdkafka_producer {
            self.librdkafka_file = Some(file.to_owned());
            self.readings.push(format!(
                "{file}: the names are librdkafka's, so its producer is simulated"
            ));
        }
    }

    /// Returns the help text for the error that a file has no setting that isrlab uses.
    fn help_for_unused_file(&self, entries: &[Entry]) -> &'static str {
        if self
            .unused
            .iter()
            .any(|unused| unused.reason == mirror::WRONG_PREFIX)
        {
            return mirror::WRONG_PREFIX;
        }

        let has_known_setting = entries.iter().any(is_known_entry)
            || !self.not_simulated.is_empty()
            || !self.not_applicable.is_empty();
        if has_known_setting {
            "its settings are not simulated, or are for a kind of client that the scenario lacks; leave the file out"
        } else {
            "--properties reads lines such as min.insync.replicas=2 or KAFKA_MIN_INSYNC_REPLICAS=2"
        }
    }

    /// Adds the settings of one broker or application, and returns how many of them are used. `readers` says who reads
    /// the file: the broker, the producer, the consumer, or both clients.
    fn add_entries(
        &mut self,
        section: &Section,
        readers: &[&str],
        file: &str,
        scenario: &ScenarioFile,
    ) -> Result<usize, LoadError> {
        // If a name appears twice, the last value wins, as in Kafka.
        let entries = &section.entries;
        let last: BTreeMap<_, _> = entries
            .iter()
            .map(|entry| (entry.name.as_str(), entry))
            .collect();

        let mut used = usize::from(self.record_controller(&last, file));
        if readers == [BROKER] {
            let describes_controllers = self.controllers.add_node(&last, file);
            let describes_cluster = self.cluster.add_node(section.node_id(), &last, file);
            if describes_controllers || describes_cluster {
                used += 1;
            }
        }

        for entry in entries {
            let is_last = std::ptr::eq(last[entry.name.as_str()], entry);
            if !is_last {
                continue;
            }

            let place = format!("{file}:{}", entry.line);
            if !is_known(&entry.name) {
                self.add_unknown(&entry.name, &place);
                continue;
            }

            let is_replaced = entry.is_replaced && readers == [BROKER];
            if is_replaced || self.skip_for_roles(entry, &last, &place, scenario) {
                used += 1;
            } else {
                used += self.add_known(entry, readers, &place, scenario)?;
            }
        }
        Ok(used)
    }

    /// Applies a known setting to each component that reads it, and returns for how many components it is used.
    /// `readers` says who reads the setting's file.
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
            return Ok(self.add_misplaced(entry, place, scenario));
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
                self.insert(&key, DEFAULT_RANK, entry, schema, place, scenario)?;
                let has_prefix = name != entry.name;
                if owner != BROKER && !has_prefix && entry.source == Source::Written {
                    self.unprefixed.insert(place.to_owned());
                }
                is_simulated = true;
                used += 1;
            } else if entry.source != Source::Default {
                let default = self.default_of(owner, name, scenario);
                used += self.check_default(Owner::named(owner), name, &entry.value, default, place);
            }
        }
        if !is_simulated {
            self.not_simulated.insert(name.to_owned());
        }
        Ok(used)
    }

    /// Handles a setting that is in the wrong file, such as `acks` in a broker's file.
    ///
    /// The setting may be meant for the scenario's topics, producers or consumers, so it can be recorded as unused for
    /// each of these three kinds. Returns for how many kinds the setting could change the result.
    fn add_misplaced(&mut self, entry: &Entry, place: &str, scenario: &ScenarioFile) -> usize {
        let [producer, consumer] = CLIENTS;
        let (sections, name) = match split_client(&entry.name) {
            Some((client, name)) => (vec![client], name),
            None => (vec![TOPIC, producer, consumer], entry.name.as_str()),
        };

        let mut used = 0;
        for section in sections {
            let tables = table_names(scenario, section);
            if tables.is_empty() || !is_setting_of(section, name) {
                continue;
            }
            let Some(schema) = SchemaNode::section(section).key(name) else {
                let default = fixed_default(section, name);
                used +=
                    self.check_default(Owner::named(section), name, &entry.value, default, place);
                continue;
            };

            let reason = format!(
                "it is a setting of {section}s, so Kafka ignores it in this file; put it into the scenario's [[{section}]]"
            );
            let unused = UnusedSetting::new(name, place, &reason);
            match plain_value(name, &entry.value, schema) {
                Some(value) => {
                    let layer =
                        |table| property_layer(&format!("{section}.{table}.{name}"), &value, place);
                    self.misplaced
                        .push((unused, tables.iter().map(layer).collect()));
                }
                None => self.unused.push(unused),
            }
            used += 1;
        }

        // The setting may be meant for MirrorMaker 2's clients, which do not read this file. So still report it.
        if used == 0 && concerns_replication(name) {
            let reason = "no broker or client of the scenario reads it from this file";
            self.unused.push(UnusedSetting::new(name, place, reason));
        }
        used
    }

    /// Returns the [`fixed_default`] of a broker or client setting. A producer's default depends on whether it uses the
    /// Java client or librdkafka.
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
        self.librdkafka_file.is_some()
            || scenario
                .producers
                .iter()
                .map(|producer| producer.client_library)
                .all(|library| library == Some(ClientLibrary::Librdkafka))
    }

    /// Compares a setting that is not simulated with its [`fixed_default`], and records it as unused if they differ.
    ///
    /// Returns the number of compared settings, for the caller's total: 1, or 0 if the setting has no listed `default`.
    /// Only settings that could change the result have a listed default.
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

    /// Records a name that Kafka lacks. It may be a typo, or belong to a plugin or a container image.
    fn add_unknown(&mut self, name: &str, place: &str) {
        let name = split_client(name).map_or(name, |(_, name)| name);
        let names = setting_names()
            .chain(librdkafka::NAMES.map(|(synonym, _)| synonym))
            .chain([mirror::TASKS_MAX]);
        let is_plugin = PLUGIN_PREFIXES
            .iter()
            .any(|prefix| name.starts_with(prefix));

        // `meant` is a known setting that the name abbreviates or ends with. `near` is that setting, or else a setting
        // with a similar spelling.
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

    /// Records a simulated setting. Fails if its value is invalid, or if the setting was already given with the same
    /// [`Setting::rank`] and a different value.
    fn insert(
        &mut self,
        key: &str,
        rank: usize,
        entry: &Entry,
        schema: SchemaNode,
        place: &str,
        scenario: &ScenarioFile,
    ) -> Result<(), LoadError> {
        let value = plain_value(key, &entry.value, schema)
            .ok_or_else(|| invalid_value(place, key, &entry.value, schema))?;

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
                "{name} is {value}, and {} in {}",
                earlier.value, earlier.place
            );
            let help = if is_setting_of(TOPIC, name) {
                format!(
                    "all brokers share their settings, so keep one value. If it is a topic's: {TOPIC_HELP}"
                )
            } else {
                "all brokers share their settings, and so do all clients; keep one value".to_owned()
            };
            return Err(LoadError::in_file(place, message, Some(help)));
        }

        let is_default =
            entry.source == Source::Default && earlier.is_none_or(|earlier| earlier.is_default);
        let layers = layers_for(name, &value, place, scenario);
        self.simulated.insert(
            name.to_owned(),
            Setting {
                value,
                place: place.to_owned(),
                rank,
                is_default,
                layers,
            },
        );
        Ok(())
    }

    /// Records whether a file configures ZooKeeper or KRaft. Returns `false` if it configures neither.
    ///
    /// Follows `KafkaConfig.requiresZookeeper` in Kafka 3.9: a node with `process.roles` uses KRaft.
    fn record_controller(&mut self, entries: &BTreeMap<&str, &Entry>, file: &str) -> bool {
        let has = |name| {
            entries
                .get(name)
                .is_some_and(|entry| !entry.value.is_empty())
        };
        let names_one = has("process.roles") || has("zookeeper.connect");
        if names_one {
            let has_zookeeper = !has("process.roles");
            self.controller_files.insert(has_zookeeper, file.to_owned());
        }
        names_one
    }
}

/// Returns the components of the scenario that read a known setting, and the setting's name without a client prefix.
///
/// The candidates are the `readers` of the file. But a name such as `producer.acks` selects that client, and a key that
/// only the scenario's `[settings]` table has selects the broker.
fn owners_and_name<'a>(
    entry: &'a Entry,
    readers: &[&'a str],
    scenario: &ScenarioFile,
) -> (Vec<&'a str>, &'a str) {
    let (mut owners, name) = match split_client(&entry.name) {
        // Some settings of brokers only look prefixed, such as `producer.id.expiration.ms`.
        Some((client, name)) if !is_setting(&entry.name) => (vec![client], name),
        // The scenario's `[settings]` table also has keys that `server.properties` lacks, such as a share consumer's.
        _ if is_only_in_settings(&entry.name) => (vec![BROKER], entry.name.as_str()),
        _ => (readers.to_vec(), entry.name.as_str()),
    };
    owners.retain(|&owner| match owner {
        BROKER => is_broker_setting(name) || is_settings_key(name),
        client => is_setting_of(client, name) && !table_names(scenario, client).is_empty(),
    });
    (owners, name)
}

/// Returns a "did you mean" hint for the first of the `unused` settings that has a wrong name.
fn spelling_help(unused: &[UnusedSetting]) -> Option<String> {
    let misnamed = unused
        .iter()
        .find(|setting| [MISSPELT, OTHER_NAME].contains(&setting.reason.as_str()))?;
    Some(format!(
        "{} is not a setting of Kafka; did you mean \"{}\"?",
        misnamed.place, misnamed.name
    ))
}

/// Returns the error for a file with the settings of a topic.
fn topic_error(file: &str) -> LoadError {
    let message = "looks like the settings of a topic";
    LoadError::in_file(file, message, Some(TOPIC_HELP.to_owned()))
}

/// Parses a file as a dump, or else as Java properties. Fails if it cannot be read, or has another format.
fn read_sections(path: &Path, check_kind: KindCheck) -> Result<Vec<Section>, LoadError> {
    let file = path.display().to_string();
    // Java reads properties files as Latin-1. All text that matters here is ASCII, so decoding it as UTF-8 is safe.
    let bytes = read_bytes(path, "a file with settings", |_| None).map_err(|mut error| {
        if path
            .metadata()
            .is_ok_and(|file| file.len() > FILE_BYTES_MAX)
        {
            error.0.help = Some(LOG_HELP.to_owned());
        }
        error
    })?;
    let text = String::from_utf8_lossy(&bytes);
    let text = text.trim_start_matches('\u{FEFF}');

    let sections = dump::sections(text).map_err(|refusal| match refusal {
        Refusal::AboutTopic => topic_error(&file),
        Refusal::AboutOthers => LoadError::in_file(
            &file,
            "describes no brokers",
            Some(DESCRIBE_HELP.to_owned()),
        ),
        Refusal::OtherForm(line) => {
            let message = "has a setting in a form that isrlab does not read";
            LoadError::in_file(
                &format!("{file}:{line}"),
                message,
                Some(DESCRIBE_HELP.to_owned()),
            )
        }
    })?;
    if !sections.is_empty() {
        return Ok(sections);
    }

    check_kind(path)?;
    if is_yaml(path, text) || text.trim_start().starts_with('{') {
        let message = "looks like YAML or JSON";
        return Err(LoadError::in_file(
            &file,
            message,
            Some(YAML_HELP.to_owned()),
        ));
    }
    Ok(vec![Section {
        entries: java::entries(text),
        dump: None,
    }])
}

/// Whether a file has the name of a YAML file, or a key whose value is nested on the next line.
///
/// Java would parse most lines of such a file as properties, and so mix the settings of unrelated programs.
pub(crate) fn is_yaml(path: &Path, text: &str) -> bool {
    let extension = path.extension().unwrap_or_default();
    if extension == "yaml" || extension == "yml" {
        return true;
    }

    let indent = |line: &str| line.len() - line.trim_start().len();
    let opens_block = |line: &str| {
        let Some((key, value)) = line.split_once(':') else {
            return false;
        };
        // A block of text, an anchor or a comment may follow the colon.
        let value = value.trim_start();
        !key.contains('=') && (value.is_empty() || value.starts_with(['|', '>', '&', '#']))
    };

    let lines = text.lines().filter(|line| {
        let line = line.trim_start();
        !line.is_empty() && !line.starts_with(['#', '!'])
    });
    lines.tuple_windows().any(|(line, next)| {
        opens_block(line) && (indent(next) > indent(line) || next.trim_start().starts_with("- "))
    })
}

/// Returns an override that sets `key` to `value`. `place` is the `FILE:LINE` of the setting.
fn property_layer(key: &str, value: &str, place: &str) -> Layer {
    Layer {
        place: place.to_owned(),
        ..Layer::of_override(LayerKind::Property, key, value)
    }
}

/// Returns the overrides that apply a setting: one for a broker setting, or one for each `[[producer]]` or
/// `[[consumer]]` of the scenario for a client setting.
fn layers_for(name: &str, value: &str, place: &str, scenario: &ScenarioFile) -> Vec<Layer> {
    match split_client(name) {
        Some((client, name)) => table_names(scenario, client)
            .iter()
            .map(|table| property_layer(&format!("{client}.{table}.{name}"), value, place))
            .collect(),
        None => vec![property_layer(name, value, place)],
    }
}

/// Formats names as `title: a, b, c`; `None` if `names` is empty.
fn list(title: &str, names: impl IntoIterator<Item: std::fmt::Display>) -> Option<String> {
    // Real configurations have fewer names. The limit only keeps a wrong file from flooding the terminal.
    const NAMES_MAX: usize = 500;
    let mut names = names.into_iter();
    let shown = names.by_ref().take(NAMES_MAX).join(", ");
    (!shown.is_empty()).then(|| match names.count() {
        0 => format!("{title}: {shown}"),
        more => format!("{title}: {shown} and {more} more"),
    })
}

/// Returns the comma-separated names of the profiles that meet `condition`; `None` if no profile does.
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
    java::entries(text).iter().any(is_known_entry)
}

/// Returns the Kafka setting that an unknown name abbreviates (`min.isr`), or that follows a prefix such as
/// `spring.kafka.producer.`. Returns `None` unless that setting affects replication, or is a simulated setting under a
/// Spring prefix.
fn setting_in(name: &str) -> Option<&'static str> {
    if name == "min.isr" {
        return Some("min.insync.replicas");
    }

    let name = name
        .trim_end_matches(']')
        .to_lowercase()
        .replace(['-', '_', '['], ".");
    // Other libraries also have settings such as `retries`, so accept such names only under Spring's Kafka prefix.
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
        .filter(|&client| fits(BROKER) && fits(client) && !table_names(scenario, client).is_empty())
        .flat_map(|client| {
            known().filter(move |entry| SchemaNode::section(client).key(&entry.name).is_some())
        })
        .filter(|entry| entry.name != "compression.type");
    let last: BTreeMap<_, _> = ambiguous.map(|entry| (&entry.name, entry)).collect();
    last.into_values().collect()
}

/// Whether a file holds a topic's configuration: all its known settings are topic settings, and at least one of them
/// exists for neither brokers nor clients.
fn is_topic_file(entries: &[Entry]) -> bool {
    let known = || entries.iter().filter(|entry| is_known_entry(entry));
    let has_other_owner = |name: &str| {
        is_broker_setting(name)
            || is_settings_key(name)
            || CLIENTS.iter().any(|client| is_setting_of(client, name))
    };
    known().all(|entry| is_setting_of(TOPIC, &entry.name))
        && known().any(|entry| !has_other_owner(&entry.name))
}

fn is_typo_of(name: &str, known: &str) -> bool {
    let has_few_edits = name.len().abs_diff(known.len()) <= TYPO_EDITS_MAX
        && strsim::osa_distance(name, known) <= TYPO_EDITS_MAX;
    has_few_edits || has_same_words(name, known)
}

/// Converts a container's environment variable to a setting name, and drops a `listener.name.NAME.` prefix. For
/// example, `KAFKA_CFG_NODE_ID` becomes `node.id`.
fn setting_name(name: &str) -> String {
    let variable = name
        .strip_prefix("KAFKA_CFG_")
        .or(name.strip_prefix("KAFKA_"));
    let name = variable.map_or(name.to_owned(), |variable| {
        variable.to_lowercase().replace('_', ".")
    });
    let of_listener = name.strip_prefix("listener.name.").and_then(|rest| {
        rest.match_indices('.')
            .map(|(dot, _)| &rest[dot + 1..])
            .find(|ending| is_setting(ending) && !is_settings_key(ending))
    });
    of_listener.unwrap_or(&name).to_owned()
}

/// Whether a scenario's `[settings]` table, which configures the brokers, accepts a key of this name.
fn is_settings_key(name: &str) -> bool {
    SchemaNode::section("settings").key(name).is_some()
}

/// Whether an entry is a known setting under Kafka's name, librdkafka's name, or as a `KAFKA_*` environment variable.
fn is_known_entry(entry: &Entry) -> bool {
    is_known(&setting_name(&entry.name)) || librdkafka::java_name(entry).is_some()
}

/// Whether `name` is a Kafka setting or a key of a scenario's `[settings]` table. A client setting may have the prefix
/// `producer.` or `consumer.`.
fn is_known(name: &str) -> bool {
    is_setting(name)
        || is_settings_key(name)
        || split_client(name).is_some_and(|(client, name)| is_setting_of(client, name))
}

fn is_broker_setting(name: &str) -> bool {
    is_setting_of(BROKER, name) || is_setting_of("group", name)
}

/// Whether a scenario's `[settings]` table accepts this key, although it is not a setting of `server.properties`.
fn is_only_in_settings(name: &str) -> bool {
    is_settings_key(name) && !is_setting_of(BROKER, name)
}

/// Guesses who reads a file with these entries: a broker, a producer, a consumer, or both clients.
///
/// Brokers and clients share some settings, such as `request.timeout.ms`. So the file is a broker's unless a client
/// knows more of its settings than a broker does.
fn readers(entries: &[Entry]) -> Vec<&'static str> {
    let names = entries.iter().map(|entry| entry.name.as_str());
    let names = names.unique().collect_vec();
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

/// Returns the names of the scenario's tables in a `section`: `topic`, or one of [`CLIENTS`].
pub(crate) fn table_names<'a>(scenario: &'a ScenarioFile, section: &str) -> Vec<&'a str> {
    match section {
        TOPIC => scenario
            .topics
            .iter()
            .map(|topic| &*topic.name)
            .collect::<Vec<_>>(),
        "producer" => scenario
            .producers
            .iter()
            .map(|producer| &*producer.name)
            .collect::<Vec<_>>(),
        _ => scenario
            .consumers
            .iter()
            .map(|consumer| &*consumer.name)
            .collect::<Vec<_>>(),
    }
}

/// Normalises a value for use in an override; `None` unless it is an integer or a word that the key accepts.
///
/// Kafka accepts no units (`ConfigDef.parseType`), so a unit is allowed only for isrlab's own keys.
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

/// Whether `key` is in the scenario's `[settings]` table, but is isrlab's own key and not a Kafka setting.
fn is_own_key(key: &str) -> bool {
    key.strip_prefix("settings.")
        .is_some_and(|name| !is_setting(name))
}

/// Returns the error for a value that [`plain_value`] refuses. It does not quote the value, which may be a secret.
fn invalid_value(place: &str, key: &str, value: &str, schema: SchemaNode) -> LoadError {
    let help = "replace its placeholder with the value";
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
